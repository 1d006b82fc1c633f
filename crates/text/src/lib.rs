//! Text as editors and shells save it: UTF-8, or UTF-16 with a byte order mark. Only the mark
//! selects an encoding, and nothing is guessed.
//!
//! This is a part of `zkpnet-prover`, and can change in any release.

#[cfg_attr(not(target_arch = "wasm32"), path = "native.rs")]
#[cfg_attr(target_arch = "wasm32", path = "wasm32.rs")]
mod target;

use std::io;
use std::ops::Deref;

use zeroize::Zeroizing;

pub use self::target::reader;

/// Why bytes are no text. The message follows the name of a file, and quotes none of the bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The offset counts from 0.
    #[error("is not UTF-8: byte {offset} is wrong")]
    NotUtf8 { offset: usize },
    #[error("begins like UTF-16 text, but is damaged or has another encoding; save it as UTF-8")]
    NotUtf16,
    #[error("begins like UTF-16 text, but has no byte order mark; save it as UTF-8")]
    Unmarked,
}

impl From<TextError> for io::Error {
    fn from(error: TextError) -> Self {
        Self::new(io::ErrorKind::InvalidData, format!("it {error}"))
    }
}

/// The text of some bytes. It may be secret.
pub enum Text<'a> {
    Utf8(&'a str),
    Converted(Zeroizing<String>),
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Utf8(text) => text,
            Self::Converted(text) => text,
        }
    }
}

/// Decodes the bytes, and removes their byte order mark. The text may be secret, so no other copy
/// of it is made.
///
/// # Errors
/// Fails if the bytes have another encoding.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, TextError> {
    Ok(match view(bytes)? {
        Text::Utf8(text) => Zeroizing::new(text.to_owned()),
        Text::Converted(text) => text,
    })
}

/// As [`decode`], without a copy of UTF-8.
pub fn view(bytes: &[u8]) -> Result<Text<'_>, TextError> {
    // This can be valid UTF-8, and a parser would then complain about an invisible character.
    if let [1..=0x7f, 0, ..] | [0, 1..=0x7f, ..] = bytes {
        return Err(TextError::Unmarked);
    }
    target::view(bytes)
}

/// For a string from a library's caller. Rust and Node.js keep the mark when they read a file.
#[must_use]
pub fn without_mark(text: &str) -> &str {
    text.trim_prefix('\u{feff}')
}

pub(crate) fn from_utf8(bytes: &[u8]) -> Result<Text<'_>, TextError> {
    match str::from_utf8(bytes) {
        Ok(text) => Ok(Text::Utf8(without_mark(text))),
        Err(error) => Err(TextError::NotUtf8 { offset: error.valid_up_to() }),
    }
}
