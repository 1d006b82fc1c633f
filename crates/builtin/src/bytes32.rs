//! Canonical encodings of 32-byte values and of scalar field elements.
//!
//! Leaves, nodes, roots and public inputs are always passed as `Bytes32`, which converts to and
//! from field elements. Every element has exactly one encoding. 32 bytes at or above the modulus
//! are an error, and are never reduced. Otherwise two different strings could stand for the same
//! statement.
//!
//! Leaves are secret and pass through this module, so errors and `Debug` never show a value. Errors
//! contain only counts and positions. Only `Display` prints the digits, because it is not called by
//! accident.

use ff::PrimeField;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;
use thiserror::Error;
use zeroize::Zeroize;

/// The number of hex digits of a 32-byte value.
const DIGITS_MAX: usize = 64;

/// A big-endian number of 32 bytes: a leaf, a tree node, a root or a public input.
///
/// The text form is `0x` and 64 hex digits. Parsing accepts 1 to 64 digits, and pads them on the
/// left. `Debug` is redacted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Zeroize)]
pub struct Bytes32([u8; 32]);

/// Why a text is not a 32-byte value. The error never contains the text, which may be secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum HexError {
    #[error("must begin with 0x (a hexadecimal number, such as a SHA-256 hash)")]
    MissingPrefix,
    #[error("has no digits after 0x")]
    Empty,
    #[error("character {position} after 0x is not a hex digit")]
    NotADigit {
        /// Counted from 1 after `0x`.
        position: usize,
    },
    #[error("has {digits} hex digits, at most {DIGITS_MAX} fit in 32 bytes")]
    TooLong { digits: usize },
}

/// The value is not below the scalar field's modulus, so it does not encode any element.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("is not below the field's modulus")]
pub struct NotCanonical;

impl Bytes32 {
    pub const ZERO: Bytes32 = Bytes32([0; 32]);

    /// Takes 32 big-endian bytes.
    pub const fn new(bytes: [u8; 32]) -> Bytes32 {
        Bytes32(bytes)
    }

    /// The 32 bytes, big-endian.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The high and the low 128 bits. Each half is below the modulus, whatever the 32 bytes are.
    pub fn halves(&self) -> (u128, u128) {
        let half = |from: usize| {
            self.0[from..from + 16]
                .iter()
                .fold(0u128, |number, byte| (number << 8) | u128::from(*byte))
        };
        (half(0), half(16))
    }

    /// The canonical encoding of a field element.
    pub fn from_scalar<F: PrimeField<Repr = [u8; 32]>>(scalar: &F) -> Bytes32 {
        let mut bytes = scalar.to_repr();
        bytes.reverse();
        Bytes32(bytes)
    }

    /// The field element that these bytes encode.
    ///
    /// # Errors
    /// [`NotCanonical`] when the number is not below the modulus.
    pub fn to_scalar<F: PrimeField<Repr = [u8; 32]>>(&self) -> Result<F, NotCanonical> {
        // Both curve crates use little-endian representations.
        let mut repr = self.0;
        repr.reverse();
        Option::from(F::from_repr(repr)).ok_or(NotCanonical)
    }
}

impl From<[u8; 32]> for Bytes32 {
    fn from(bytes: [u8; 32]) -> Self {
        Bytes32(bytes)
    }
}

impl FromStr for Bytes32 {
    type Err = HexError;

    fn from_str(text: &str) -> Result<Self, HexError> {
        let digits = text.strip_prefix("0x").ok_or(HexError::MissingPrefix)?;
        if digits.is_empty() {
            return Err(HexError::Empty);
        }
        // Check the characters before the length. The length of a text that is not a number does
        // not help the user.
        if let Some(index) = digits.chars().position(|c| !c.is_ascii_hexdigit()) {
            return Err(HexError::NotADigit { position: index + 1 });
        }
        if digits.len() > DIGITS_MAX {
            return Err(HexError::TooLong { digits: digits.len() });
        }
        let mut bytes = [0u8; 32];
        for (own_index, digit) in digits.bytes().rev().enumerate() {
            bytes[31 - own_index / 2] |= hex_value(digit) << (4 * (own_index % 2));
        }
        Ok(Bytes32(bytes))
    }
}

/// The value of a hex digit. The caller has checked that `digit` is one.
fn hex_value(digit: u8) -> u8 {
    match digit {
        b'0'..=b'9' => digit - b'0',
        b'a'..=b'f' => digit - b'a' + 10,
        _ => digit.wrapping_sub(b'A').wrapping_add(10) & 0x0f,
    }
}

impl fmt::Display for Bytes32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("0x")?;
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Bytes32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Bytes32(redacted)")
    }
}

impl Serialize for Bytes32 {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Bytes32 {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(HexVisitor)
        } else {
            <[u8; 32]>::deserialize(deserializer).map(Bytes32)
        }
    }
}

/// Reads the text form. The other `visit_` methods are needed because serde's own "invalid type"
/// messages contain the value. A leaf that is sent as a number is as secret as one that is sent as
/// text.
struct HexVisitor;

impl HexVisitor {
    fn refuse<E: de::Error>(found: &str) -> Result<Bytes32, E> {
        Err(E::custom(format_args!("must be a string of 0x and 1 to 64 hex digits, not {found}")))
    }
}

impl<'de> de::Visitor<'de> for HexVisitor {
    type Value = Bytes32;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string of 0x and 1 to 64 hex digits")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Bytes32, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_bool<E: de::Error>(self, _: bool) -> Result<Bytes32, E> {
        Self::refuse("a boolean")
    }

    fn visit_i64<E: de::Error>(self, _: i64) -> Result<Bytes32, E> {
        Self::refuse("a number")
    }

    fn visit_u64<E: de::Error>(self, _: u64) -> Result<Bytes32, E> {
        Self::refuse("a number")
    }

    fn visit_f64<E: de::Error>(self, _: f64) -> Result<Bytes32, E> {
        Self::refuse("a number")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Bytes32, E> {
        Self::refuse("null")
    }
}

#[cfg(test)]
mod tests;
