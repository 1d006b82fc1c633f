//! Decompresses a body with `Content-Encoding: zstd`, within limits on memory and work.
//!
//! The decoder keeps up to one window of the output, so the window's limit bounds its memory. Its
//! work follows from the size of the output and the number of blocks. The decoder's errors can
//! quote the body, so clients do not get them.

use crate::problem::{Problem, ProblemCode};
use ruzstd::decoding::errors::FrameDecoderError;
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use zeroize::Zeroizing;

/// The largest window that HTTP allows (RFC 9659). zstd's levels up to 19 stay within it.
const WINDOW_BYTES_MAX: u64 = 8 << 20;
/// A body may have one block for so many bytes of its limit. That is the smallest window, and usual
/// blocks are 128 times larger. A block costs time even if it yields nothing.
const BYTES_PER_BLOCK: usize = 1024;

/// Gives the content of all frames to `append`, piece by piece. It has at most `bytes_max` bytes.
pub(super) fn decompress(
    mut body: &[u8],
    bytes_max: usize,
    mut append: impl FnMut(&[u8]) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let too_large = |what: String| {
        let detail = format!("the body may have at most {what} (http.body_limit_bytes)");
        Problem::new(ProblemCode::BodyTooLarge, detail)
    };
    let blocks_max = bytes_max / BYTES_PER_BLOCK + 2;
    let mut bytes = 0;
    let mut blocks = 0;
    while !body.is_empty() {
        // A decoder that is used again reserves a whole window, even for an empty frame.
        let mut decoder = FrameDecoder::new();
        decoder.set_max_window_size(WINDOW_BYTES_MAX);
        decoder.init(&mut body).map_err(|error| unreadable(&error))?;
        while !decoder.is_finished() {
            blocks += 1;
            if blocks > blocks_max {
                return Err(too_large(format!("{blocks_max} blocks of zstd")));
            }
            let one = BlockDecodingStrategy::UptoBlocks(1);
            decoder.decode_blocks(&mut body, one).map_err(|error| unreadable(&error))?;
            let chunk = Zeroizing::new(decoder.collect().unwrap_or_default());
            bytes += chunk.len();
            if bytes > bytes_max {
                return Err(too_large(format!("{bytes_max} bytes when it is decompressed")));
            }
            append(&chunk)?;
        }
    }
    Ok(())
}

fn unreadable(error: &FrameDecoderError) -> Problem {
    let detail = match error {
        FrameDecoderError::WindowSizeTooBig { .. } => {
            "the body's zstd window is larger than 8 MiB; compress it with a level up to 19"
        }
        _ => "the body has Content-Encoding: zstd, but is not complete and valid zstd",
    };
    Problem::new(ProblemCode::BadRequest, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 1 << 20;
    const TEXT: &str =
        r#"{"proof_input": {"a": ["1000000007", "1000000009", "1000000021", "1000000033"]}}"#;
    /// [`TEXT`], as zstd's own program compresses it from a pipe. Like Sindri's client, it does not
    /// know the size then.
    const FRAME: &str = "\
        28b52ffd0058a5010074027b2270726f6f665f696e707574223a207b2261223a205b22313037222c20393231\
        3333225d7d7d04008043c059cc9dcdc018";

    fn content(body: &[u8]) -> Result<Vec<u8>, Problem> {
        let mut content = Vec::new();
        decompress(body, LIMIT, |chunk| {
            content.extend_from_slice(chunk);
            Ok(())
        })?;
        Ok(content)
    }

    /// A frame with a window of 2^`window` bytes, whose blocks each repeat one byte `length` times.
    fn runs(window: u8, blocks: usize, length: u32) -> Vec<u8> {
        let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, (window - 10) << 3];
        for block in 1..=blocks {
            let head = (length << 3) | 0b10 | u32::from(block == blocks);
            frame.extend_from_slice(&head.to_le_bytes()[..3]);
            frame.push(b' ');
        }
        frame
    }

    #[test]
    fn whole_frames_are_read_and_nothing_else() {
        let frame = hex::decode(FRAME).unwrap();
        assert_eq!(content(&frame).unwrap(), TEXT.as_bytes());
        assert_eq!(content(&frame.repeat(2)).unwrap(), TEXT.repeat(2).as_bytes());
        for length in 1..frame.len() {
            assert_eq!(content(&frame[..length]).unwrap_err().code, ProblemCode::BadRequest);
        }
        let followed = content(&[frame.as_slice(), TEXT.as_bytes()].concat()).unwrap_err();
        assert_eq!(followed.detail, content(&frame[..1]).unwrap_err().detail, "nothing is quoted");
    }

    #[test]
    fn the_output_the_window_and_the_blocks_have_limits() {
        assert_eq!(content(&runs(23, 8, 128 << 10)).unwrap().len(), LIMIT);
        assert_eq!(content(&runs(10, 1024, 1024)).unwrap().len(), LIMIT);
        for (body, code, reason) in [
            (runs(23, 9, 128 << 10), ProblemCode::BodyTooLarge, "decompressed"),
            (runs(17, 100_000, 128 << 10), ProblemCode::BodyTooLarge, "decompressed"),
            (runs(17, 1, 128 << 10).repeat(9), ProblemCode::BodyTooLarge, "decompressed"),
            (runs(17, 2000, 0), ProblemCode::BodyTooLarge, "blocks"),
            (runs(23, 1, 0).repeat(2000), ProblemCode::BodyTooLarge, "blocks"),
            (runs(24, 1, 1), ProblemCode::BadRequest, "window"),
        ] {
            let refused = content(&body).unwrap_err();
            assert!(refused.code == code && refused.detail.contains(reason), "{refused:?}");
        }
    }

    #[test]
    fn a_lack_of_memory_ends_the_work() {
        let mut chunks = 0;
        let refused = decompress(&runs(17, 8, 128 << 10), LIMIT, |_| {
            chunks += 1;
            Err(Problem::new(ProblemCode::Overloaded, "no share"))
        });
        assert_eq!((refused.unwrap_err().code, chunks), (ProblemCode::Overloaded, 1));
    }
}
