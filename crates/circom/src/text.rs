//! Text as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark.

use std::io::{self, BufRead, BufReader, Read};

use zeroize::Zeroizing;

/// Why bytes are no text. The message quotes none of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TextError {
    /// The bytes do not begin like UTF-16, and are no UTF-8.
    #[error("is neither UTF-8 nor UTF-16 text")]
    NotText,
    /// The bytes begin like UTF-16.
    #[error("begins like UTF-16 text, but is damaged or has another encoding; save it as UTF-8")]
    NotUtf16,
}

/// Turns two bytes into a unit of UTF-16.
type ByteOrder = fn([u8; 2]) -> u16;

/// The byte order if the text is UTF-16, and the length of its mark. Without a mark, the first
/// character decides: all of our formats begin with one of ASCII.
fn encoding(head: &[u8]) -> (Option<ByteOrder>, usize) {
    match head {
        [0xef, 0xbb, 0xbf, ..] => (None, 3),
        [0xff, 0xfe, ..] => (Some(u16::from_le_bytes), 2),
        [0xfe, 0xff, ..] => (Some(u16::from_be_bytes), 2),
        [1..=0x7f, 0, ..] => (Some(u16::from_le_bytes), 0),
        [0, 1..=0x7f, ..] => (Some(u16::from_be_bytes), 0),
        _ => (None, 0),
    }
}

/// Decodes UTF-8 or UTF-16, and removes the byte order mark. The text may be secret, so no other
/// copy of it is made.
///
/// # Errors
/// Fails if the bytes have another encoding.
pub fn decode_text(bytes: &[u8]) -> Result<Zeroizing<String>, TextError> {
    let (order, mark) = encoding(bytes);
    let bytes = &bytes[mark..];
    let Some(order) = order else {
        let text = str::from_utf8(bytes).map_err(|_| TextError::NotText)?;
        return Ok(Zeroizing::new(text.to_owned()));
    };
    let (units, []) = bytes.as_chunks() else { return Err(TextError::NotUtf16) };
    let mut text = Zeroizing::new(String::with_capacity(3 * units.len()));
    for letter in char::decode_utf16(units.iter().copied().map(order)) {
        // UTF-32 and binary files look like UTF-16 with many zeros.
        text.push(letter.ok().filter(|letter| *letter != '\0').ok_or(TextError::NotUtf16)?);
    }
    Ok(text)
}

/// Reads a file of ASCII text in any of the encodings, with one byte for each character. `head` has
/// its first bytes, and `rest` the others.
pub(crate) fn ascii<'a>(head: &'a [u8], rest: impl BufRead + 'a) -> Box<dyn BufRead + 'a> {
    let (order, mark) = encoding(head);
    let file = head[mark..].chain(rest);
    match order {
        Some(order) => Box::new(BufReader::new(Narrowed { file, order })),
        None => Box::new(file),
    }
}

/// UTF-16 with one byte for each unit. What is no ASCII stays no ASCII.
struct Narrowed<R> {
    file: R,
    order: ByteOrder,
}

impl<R: BufRead> Read for Narrowed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        for (count, byte) in buffer.iter_mut().enumerate() {
            let mut unit = [0; 2];
            match self.file.read_exact(&mut unit) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(count),
                other => other?,
            }
            *byte = u8::try_from((self.order)(unit)).unwrap_or(u8::MAX);
        }
        Ok(buffer.len())
    }
}
