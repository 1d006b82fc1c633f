//! A JSON value of a request. It may hold secrets, so neither errors nor `Debug` show it.

use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;
use zeroize::Zeroizing;

/// The longest unknown key that an error shows, in characters.
const SHOWN_KEY_LENGTH_MAX: usize = 40;

/// A JSON value. Other numbers than whole ones are not kept, because no request needs them. Only
/// the reason is.
pub enum Json {
    Null,
    Bool(bool),
    U64(u64),
    OtherNumber(OtherNumber),
    Text(String),
    Array(Vec<Json>),
    Object(BTreeMap<String, Json>),
    /// A value as the client wrote it. See [`parse_verbatim`].
    Verbatim(Zeroizing<Vec<u8>>),
}

/// A field of a request that stays text, such as a circuit's inputs. It is wiped when dropped.
pub struct RawJson(pub Zeroizing<Vec<u8>>);

impl Serialize for RawJson {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let json: &RawValue = serde_json::from_slice(&self.0).map_err(serde::ser::Error::custom)?;
        json.serialize(serializer)
    }
}

/// Why a number is not a whole number of 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherNumber {
    Negative,
    Fraction,
    /// Above `u64::MAX`, or written with an exponent or a zero fraction.
    Inexact,
}

impl Json {
    /// The type of the value, for errors. Never the value itself.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::U64(_) | Self::OtherNumber(OtherNumber::Inexact) => "a number",
            Self::OtherNumber(OtherNumber::Negative) => "a negative number",
            Self::OtherNumber(OtherNumber::Fraction) => "a fraction",
            Self::Text(_) => "a string",
            Self::Array(_) => "an array",
            Self::Object(_) => "an object",
            Self::Verbatim(_) => "inputs",
        }
    }
}

impl fmt::Debug for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind())
    }
}

/// Returns a key if an error may show it. The key must look like a name, because anything else
/// could be a misplaced leaf.
pub fn shown_key(key: &str) -> Option<&str> {
    let is_name = !key.is_empty()
        && key.len() <= SHOWN_KEY_LENGTH_MAX
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-')
        && !key.starts_with(|c: char| c.is_ascii_digit())
        && !(key.len() > 16 && key.bytes().all(|byte| byte.is_ascii_hexdigit()));
    is_name.then_some(key)
}
