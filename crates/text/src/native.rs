//! Decoding with `encoding_rs`.

use std::io::{self, Read};

use encoding_rs::{DecoderResult, Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;
use zeroize::Zeroizing;

use crate::{Text, TextError, from_utf8};

const BUFFER_BYTES: usize = 1024;

pub(crate) fn view(bytes: &[u8]) -> Result<Text<'_>, TextError> {
    let mut decoder = match Encoding::for_bom(bytes) {
        Some((encoding, _)) if encoding != UTF_8 => encoding.new_decoder_with_bom_removal(),
        _ => return from_utf8(bytes),
    };
    // A string that grows leaves copies behind.
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = Zeroizing::new(String::with_capacity(capacity.ok_or(TextError::NotUtf16)?));
    match decoder.decode_to_string_without_replacement(bytes, &mut text, true) {
        // The mark of UTF-32 begins with that of UTF-16, and its text then has many zeros.
        (DecoderResult::InputEmpty, _) if !text.contains('\0') => Ok(Text::Converted(text)),
        _ => Err(TextError::NotUtf16),
    }
}

/// Gives UTF-8 without a mark, for a file that is too large for [`crate::decode`]. Damage is left
/// for the parser to find: wrong UTF-8 stays as it is, and wrong UTF-16 becomes U+FFFD.
///
/// # Errors
/// Fails only if the library refuses the buffer.
pub fn reader(file: impl Read) -> io::Result<impl Read> {
    DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build_with_buffer(file, Zeroizing::new([0; BUFFER_BYTES]))
}
