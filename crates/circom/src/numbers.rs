//! Field elements as JSON has them.
//!
//! Text follows JavaScript's `BigInt`, which snarkjs uses. Values that snarkjs changes silently are
//! refused: empty text, numbers from the modulus on, and floating-point numbers that it rounds.

use std::fmt;

use zeroize::Zeroizing;

use crate::Curve;
use crate::json::{between_quotes, unquote};

/// The bits of a floating-point number's significand.
const EXACT_BITS: usize = 53;

pub(crate) enum ParseError {
    NotAnInteger,
    TooLarge,
    Rounded,
}

/// Reads a JSON value into `number`, which must be 0. Values that move leave copies behind.
pub(crate) fn read(json: &str, curve: Curve, number: &mut [u8; 32]) -> Result<(), ParseError> {
    let is_negative = read_magnitude(json, number)?;
    if !curve.is_scalar(number) {
        return Err(ParseError::TooLarge);
    }
    if is_negative {
        negate(number, curve);
    }
    Ok(())
}

/// As [`read`], for any field. Returns whether the number is negative.
pub(crate) fn read_magnitude(json: &str, number: &mut [u8; 32]) -> Result<bool, ParseError> {
    match json {
        "true" | "false" => {
            number[0] = u8::from(json == "true");
            Ok(false)
        }
        _ if !json.starts_with('"') => read_bare(json, number),
        // No number has a backslash, so only a refused text can need a copy without escapes.
        _ => match split(between_quotes(json)) {
            Ok((digits, base, is_negative)) => append(number, digits, base).map(|()| is_negative),
            Err(_) => read_text(&unquote(json), number),
        },
    }
}

/// As [`read`], for a quoted integer that is too large. Returns false for any other value.
pub(crate) fn read_remainder(json: &str, curve: Curve, number: &mut [u8; 32]) -> bool {
    let Err(ParseError::TooLarge) = read(json, curve, number) else { return false };
    // snarkjs rounds a number without quotes, and so gets another remainder.
    let Some(text) = json.starts_with('"').then(|| unquote(json)) else { return false };
    let Ok((digits, base, is_negative)) = split(&text) else { return false };
    number.fill(0);
    for digit in digits {
        let mut excess = multiply_add(number, base.into(), value_of(*digit).into());
        while excess > 0 || !curve.is_scalar(number) {
            let mut borrow = false;
            for (byte, modulus) in number.iter_mut().zip(curve.scalar_modulus()) {
                (*byte, borrow) = byte.borrowing_sub(*modulus, borrow);
            }
            excess -= u64::from(borrow);
        }
    }
    if is_negative {
        negate(number, curve);
    }
    true
}

/// Reads the magnitude, and returns whether the number is negative.
fn read_text(text: &str, number: &mut [u8; 32]) -> Result<bool, ParseError> {
    let (digits, base, is_negative) = split(text)?;
    append(number, digits, base).map(|()| is_negative)
}

/// The digits of an integer, their base, and whether it is negative.
fn split(text: &str) -> Result<(&[u8], u8, bool), ParseError> {
    let text = text.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
    let (digits, base) = match text.as_bytes() {
        [b'0', b'x' | b'X', digits @ ..] => (digits, 16),
        [b'0', b'o' | b'O', digits @ ..] => (digits, 8),
        [b'0', b'b' | b'B', digits @ ..] => (digits, 2),
        [b'+' | b'-', digits @ ..] | digits => (digits, 10),
    };
    // Without an early exit, the compiler checks many digits at once.
    let largest = digits.iter().fold(0, |largest, digit| value_of(*digit).max(largest));
    if digits.is_empty() || largest >= base {
        return Err(ParseError::NotAnInteger);
    }
    Ok((digits, base, text.starts_with('-')))
}

/// As [`read_text`], for a value without quotes. Integers are exact, whatever their size.
fn read_bare(json: &str, number: &mut [u8; 32]) -> Result<bool, ParseError> {
    let magnitude = json.trim_prefix('-');
    if !magnitude.starts_with(|letter: char| letter.is_ascii_digit()) {
        return Err(ParseError::NotAnInteger);
    }
    if magnitude.bytes().all(|digit| digit.is_ascii_digit()) {
        append(number, magnitude.as_bytes(), 10)?;
    } else {
        read_float(magnitude, number)?;
    }
    Ok(json.starts_with('-'))
}

/// Reads a number with a fraction or an exponent, such as `120.0` or `1e3`.
fn read_float(json: &str, number: &mut [u8; 32]) -> Result<(), ParseError> {
    let (digits, exponent) = json.split_once(['e', 'E']).unwrap_or((json, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let digits = Zeroizing::new([whole, fraction].concat());
    let significant = digits.trim_end_matches('0');
    if significant.is_empty() {
        return Ok(());
    }
    let endless = if exponent.starts_with('-') { i64::MIN } else { i64::MAX };
    let exponent = exponent.parse().unwrap_or(endless);
    let zeros = exponent.saturating_add(whole.len() as i64 - significant.len() as i64);
    if zeros < 0 {
        return Err(ParseError::NotAnInteger);
    }
    append(number, significant.as_bytes(), 10)?;
    // The number is not 0, so it overflows after 78 rounds at most.
    (0..zeros).try_for_each(|_| append(number, b"0", 10))?;
    let mut ones = (0..256).filter(|bit| number[bit / 8] >> (bit % 8) & 1 == 1);
    match (ones.next(), ones.next_back()) {
        (Some(lowest), Some(highest)) if highest - lowest >= EXACT_BITS => Err(ParseError::Rounded),
        _ => Ok(()),
    }
}

/// The value of a digit. It is at least 16 for any byte that is no hex digit.
const fn value_of(digit: u8) -> u8 {
    match digit {
        b'0'..=b'9' => digit - b'0',
        _ => (digit | 0x20).wrapping_sub(b'a').saturating_add(10),
    }
}

/// The value of eight valid digits. Each step joins neighbours, in all parts of a word at once.
const fn value_of_eight(digits: [u8; 8], base: u64) -> u64 {
    let text = u64::from_le_bytes(digits);
    // Only letters have bit 6, and the low bits of `a` and `A` are 1.
    let ones = (text & 0x0f0f_0f0f_0f0f_0f0f) + 9 * (text >> 6 & 0x0101_0101_0101_0101);
    let twos = (ones * base + (ones >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (twos * base.pow(2) + (twos >> 16)) & 0x0000_ffff_0000_ffff;
    (fours * base.pow(4) + (fours >> 32)) & 0xffff_ffff
}

/// Appends valid digits to a little-endian number.
fn append(number: &mut [u8; 32], digits: &[u8], base: u8) -> Result<(), ParseError> {
    let base = u64::from(base);
    let (first, eights) = digits.as_rchunks();
    let value = first.iter().fold(0, |sum, digit| sum * base + u64::from(value_of(*digit)));
    let mut excess = multiply_add(number, base.pow(first.len() as u32), value);
    for digits in eights {
        excess |= multiply_add(number, base.pow(8), value_of_eight(*digits, base));
    }
    if excess == 0 { Ok(()) } else { Err(ParseError::TooLarge) }
}

/// Returns the part of the result above 256 bits.
fn multiply_add(number: &mut [u8; 32], factor: u64, mut carry: u64) -> u64 {
    for word in number.as_chunks_mut().0 {
        let low;
        (low, carry) = u64::from_le_bytes(*word).carrying_mul(factor, carry);
        *word = low.to_le_bytes();
    }
    carry
}

fn negate(number: &mut [u8; 32], curve: Curve) {
    if number.iter().all(|byte| *byte == 0) {
        return;
    }
    let mut borrow = 0;
    for (byte, modulus) in number.iter_mut().zip(curve.scalar_modulus()) {
        let rest = i32::from(*modulus) - i32::from(*byte) - borrow;
        *byte = rest as u8;
        borrow = i32::from(rest < 0);
    }
}

/// Writes a number in its shortest form, so that it fits where the original stood.
pub(crate) fn write(json: &mut dyn fmt::Write, number: &[u8; 32], curve: Curve) -> fmt::Result {
    let small = |number: &[u8; 32]| {
        let (low, high) = number.split_first_chunk()?;
        high.iter().all(|byte| *byte == 0).then(|| Zeroizing::new(u64::from_le_bytes(*low)))
    };
    if let Some(small) = small(number) {
        return write!(json, "{}", *small);
    }
    let mut negative = Zeroizing::new(*number);
    negate(&mut negative, curve);
    if let Some(small) = small(&negative) {
        return write!(json, "-{}", *small);
    }
    json.write_str("\"0x")?;
    let mut bytes = number.iter().rev().skip_while(|byte| **byte == 0);
    bytes.try_for_each(|byte| write!(json, "{byte:02x}"))?;
    json.write_char('"')
}

#[cfg(test)]
mod tests {
    use super::*;
    use num_bigint::BigUint;

    fn magnitude(json: &str) -> Option<BigUint> {
        let mut number = [0; 32];
        match read_magnitude(json, &mut number) {
            Ok(_) => Some(BigUint::from_bytes_le(&number)),
            Err(ParseError::TooLarge) => None,
            Err(_) => panic!("{json}"),
        }
    }

    #[test]
    fn numbers_of_every_length_and_base_have_their_value() {
        let mixed = BigUint::from(7u8).pow(120);
        for bits in 1..=300u32 {
            let power = BigUint::from(1u8) << bits;
            for value in [&power - 1u8, &mixed % &power, power] {
                let expected = (value.bits() <= 256).then(|| value.clone());
                let escaped = format!("\"\\u0030{value}\\n\"");
                let bases = [
                    format!("\"0x{value:x}\""),
                    format!("\"0X{value:X}\""),
                    format!("\"0o{value:o}\""),
                    format!("\"0b{value:b}\""),
                ];
                let decimal = [value.to_string(), format!("\" {value:0100}\""), escaped];
                for json in decimal.iter().chain(&bases) {
                    assert_eq!(magnitude(json), expected, "{json}");
                }
            }
        }
    }

    #[test]
    fn only_digits_have_a_value_below_a_base() {
        for byte in 0..=u8::MAX {
            let value = Some(u32::from(value_of(byte))).filter(|value| *value < 16);
            assert_eq!(value, char::from(byte).to_digit(16), "{byte}");
        }
    }
}
