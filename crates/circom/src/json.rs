//! Splits a client's JSON into named lists of values, in linear time and without copies of values.
//!
//! Objects are buses, and give names such as `point[1].x`. All other arrays are flattened, as in
//! snarkjs. This needs no knowledge of the circuit, so every reader sees the same names.

use std::fmt::Write;

use serde::de::IgnoredAny;
use zeroize::Zeroizing;

use crate::InputError;

/// How deep buses and arrays of buses are followed. A `.sym` file can have half as many levels.
const LEVELS_MAX: usize = 64;

/// The hash by which circom's witness generators know an input: FNV-1a with 64 bits.
#[must_use]
pub fn name_hash(name: &[u8]) -> u64 {
    extend_hash(0xcbf2_9ce4_8422_2325, name)
}

pub(crate) const HASH_PRIME: u64 = 0x100_0000_01b3;

pub(crate) fn extend_hash(hash: u64, more: &[u8]) -> u64 {
    more.iter().fold(hash, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(HASH_PRIME))
}

/// A name with its values.
pub(crate) struct Entry<'a> {
    pub(crate) name: &'a str,
    pub(crate) hash: u64,
    pub(crate) count: usize,
    /// The place of the first object among the values.
    pub(crate) object: Option<usize>,
    tokens: Tokens<'a>,
}

impl Entry<'_> {
    /// The JSON of each value.
    pub(crate) fn values(&self) -> impl Iterator<Item = &str> {
        self.tokens.clone().filter(|token| !matches!(*token, "[" | "]")).take(self.count)
    }
}

/// Calls `each` for all entries of a JSON object, in their order.
pub(crate) fn entries(
    json: &str,
    each: impl FnMut(Entry<'_>) -> Result<(), InputError>,
) -> Result<(), InputError> {
    let json = zkpnet_text::without_mark(json);
    // Errors of `serde_json` could quote a value, so only the place is kept.
    serde_json::from_str::<IgnoredAny>(json)
        .map_err(|error| InputError::NotJson { line: error.line(), column: error.column() })?;
    if !json.trim_start().starts_with('{') {
        return Err(InputError::NotAnObject);
    }
    Walk { tokens: Tokens(json), name: String::new(), each }.value(name_hash(b""), 0)
}

struct Walk<'a, F> {
    tokens: Tokens<'a>,
    name: String,
    each: F,
}

impl<F: FnMut(Entry<'_>) -> Result<(), InputError>> Walk<'_, F> {
    /// Reads the next value. `hash` is that of its name.
    fn value(&mut self, hash: u64, level: usize) -> Result<(), InputError> {
        let innermost = self.tokens.clone().take(LEVELS_MAX).find(|token| *token != "[");
        if innermost != Some("{") || level > LEVELS_MAX {
            return self.list(hash);
        }
        let is_object = self.tokens.next() == Some("{");
        let length = self.name.len();
        for index in 0usize.. {
            if matches!(self.tokens.clone().next(), Some("}" | "]") | None) {
                break;
            }
            if is_object {
                self.name.extend((level > 0).then_some('.'));
                self.name.push_str(&unquote(self.tokens.next().unwrap_or_default()));
            } else {
                let _ = write!(self.name, "[{index}]");
            }
            self.value(extend_hash(hash, &self.name.as_bytes()[length..]), level + 1)?;
            self.name.truncate(length);
        }
        self.tokens.next();
        Ok(())
    }

    /// Reads a single value, or arrays of values with any nesting.
    fn list(&mut self, hash: u64) -> Result<(), InputError> {
        let tokens = self.tokens.clone();
        let mut count = 0;
        let mut open = 0usize;
        let mut object = None;
        for token in self.tokens.by_ref() {
            match token {
                "[" => open += 1,
                "{" => {
                    open += 1;
                    object.get_or_insert(count);
                }
                "]" | "}" => open = open.saturating_sub(1),
                _ => {}
            }
            count += usize::from(!matches!(token, "[" | "]"));
            if open == 0 {
                break;
            }
        }
        (self.each)(Entry { name: &self.name, hash, count, object, tokens })
    }
}

/// The brackets, strings and other values of JSON. They are right up to its first error.
#[derive(Clone)]
pub(crate) struct Tokens<'a>(pub(crate) &'a str);

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let is_gap = |byte: u8| matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | b',' | b':');
        let rest = &self.0[self.0.bytes().position(|byte| !is_gap(byte))?..];
        let length = match rest.as_bytes()[0] {
            b'[' | b']' | b'{' | b'}' => Some(1),
            b'"' => string_length(rest.as_bytes()),
            _ => rest.bytes().position(|byte| is_gap(byte) || matches!(byte, b']' | b'}')),
        };
        let token;
        (token, self.0) = rest.split_at(length.unwrap_or(rest.len()));
        Some(token)
    }
}

/// The length of the string at the beginning of `json`, with both quotes.
fn string_length(json: &[u8]) -> Option<usize> {
    let mut length = 1;
    loop {
        let quote = length + find_quote(&json[length..])?;
        let backslashes = json[..quote].iter().rev().take_while(|byte| **byte == b'\\').count();
        length = quote + 1;
        if backslashes % 2 == 0 {
            return Some(length);
        }
    }
}

/// Looks at eight bytes at once. `str::find` takes longer to start than this takes for a number.
fn find_quote(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    let (words, rest) = bytes.as_chunks();
    for (index, word) in words.iter().enumerate() {
        let differences = u64::from_le_bytes(*word) ^ (ONES * u64::from(b'"'));
        // The lowest bit that this sets is in the first byte that is 0.
        let zeros = differences.wrapping_sub(ONES) & !differences & (ONES << 7);
        if zeros != 0 {
            return Some(8 * index + zeros.trailing_zeros() as usize / 8);
        }
    }
    rest.iter().position(|byte| *byte == b'"').map(|index| 8 * words.len() + index)
}

/// A JSON string without its quotes, and with its escapes.
pub(crate) fn between_quotes(string: &str) -> &str {
    string.get(1..string.len().saturating_sub(1)).unwrap_or_default()
}

/// The text of a JSON string. `serde_json` would leave a copy of it behind. No name and no number
/// has surrogates, so they are replaced.
pub(crate) fn unquote(string: &str) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(string.len()));
    let mut rest = between_quotes(string);
    while let Some((plain, escape)) = rest.split_once('\\') {
        text.push_str(plain);
        let (letter, length) = match escape.chars().next() {
            Some('u') => {
                let code = escape.get(1..5).and_then(|code| u32::from_str_radix(code, 16).ok());
                (code.and_then(char::from_u32), 5)
            }
            Some('b') => (Some('\u{8}'), 1),
            Some('f') => (Some('\u{c}'), 1),
            Some('n') => (Some('\n'), 1),
            Some('r') => (Some('\r'), 1),
            Some('t') => (Some('\t'), 1),
            itself => (itself, 1),
        };
        text.push(letter.unwrap_or(char::REPLACEMENT_CHARACTER));
        rest = escape.get(length..).unwrap_or_default();
    }
    text.push_str(rest);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_string_ends_at_its_first_quote_without_an_escape() {
        for length in 0..20 {
            for end in ["", "#", "¢", r#"\""#, r"\\", r#"\\\"]"#, r#"\"\"\\\\"#] {
                let string = format!(r#""{}{end}""#, "7".repeat(length));
                for rest in ["", r#","a""#, r##","#","more of it""##] {
                    let json = [&string, rest].concat();
                    assert_eq!(Tokens(&json).next(), Some(string.as_str()));
                }
                let open = &string[..string.len() - 1];
                assert_eq!(Tokens(open).collect::<Vec<_>>(), [open]);
            }
        }
    }
}
