//! Strict parsing of JSON bodies into a tree, with precise errors.
//!
//! This parser refuses three things that `serde_json::Value` accepts or hides. A duplicate key,
//! because parsers disagree on which value counts. More values than any request needs, because a
//! body of `[0,0,0,…` would grow thirtyfold in memory. And damaged text. `serde_json` itself
//! limits nesting to 128. A body may hold secrets, so neither errors nor `Debug` show a value.

use crate::problem::{Problem, ProblemCode};
use serde::Deserialize as _;
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use zeroize::Zeroizing;
use zkpnet_api::json::{Json, OtherNumber, shown_key};
use zkpnet_text::{Text, TextError};

/// The most values in one body. This is ten times the most leaves of a tree, so that a tree that is
/// slightly too large gets an error about its size.
const VALUES_MAX: u32 = 1_000_000;
/// An object takes as much memory as this many other values.
const VALUES_PER_OBJECT: u32 = 20;
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum JsonError {
    #[error("the body {0}")]
    NotText(TextError),
    /// The text is not JSON, or this parser refuses it.
    #[error("the body is not valid JSON: {reason} at line {line}, column {column}")]
    Malformed {
        /// Line of the error, from 1.
        line: usize,
        /// Column of the error, from 1.
        column: usize,
        reason: String,
    },
}

impl From<JsonError> for Problem {
    fn from(error: JsonError) -> Self {
        Self::new(ProblemCode::InvalidJson, error.to_string())
    }
}

pub(crate) fn parse(bytes: &[u8]) -> Result<Json, JsonError> {
    parse_with(bytes, None)
}

/// Like [`parse`], but keeps the values of `key` in objects at this depth as text. The body itself
/// is at depth 0. This is for the inputs of circuits: their own parser decides which numbers and
/// shapes are right, and has its own limits.
pub(crate) fn parse_verbatim(
    bytes: &[u8],
    key: &'static str,
    depth: usize,
) -> Result<Json, JsonError> {
    parse_with(bytes, Some(VerbatimKeys { keys: &[key], depth, text_depth: depth + 1 }))
}

/// Like [`parse_verbatim`], for each element of the arrays or objects under these keys. This is for
/// public signals, whose numbers a tree would round.
pub(crate) fn parse_with_signals(
    bytes: &[u8],
    keys: &[&str],
    depth: usize,
) -> Result<Json, JsonError> {
    parse_with(bytes, Some(VerbatimKeys { keys, depth, text_depth: depth + 2 }))
}

/// The values that stay text.
#[derive(Clone, Copy)]
struct VerbatimKeys<'c> {
    keys: &'c [&'c str],
    /// The depth of the objects with these keys.
    depth: usize,
    /// The depth of the values.
    text_depth: usize,
}

fn parse_with(bytes: &[u8], kept: Option<VerbatimKeys<'_>>) -> Result<Json, JsonError> {
    let text = text_of(bytes)?;
    let left = Cell::new(VALUES_MAX);
    let mut reader = serde_json::Deserializer::from_str(&text);
    let reading = JsonSeed { left: &left, depth: 0, kept, text_depth: None };
    let json = reading.deserialize(&mut reader).map_err(|error| malformed(&error))?;
    reader.end().map_err(|error| malformed(&error))?;
    Ok(json)
}

/// The text of a body in UTF-8 or UTF-16, without its byte order mark.
pub(crate) fn text_of(bytes: &[u8]) -> Result<Text<'_>, JsonError> {
    zkpnet_text::view(bytes).map_err(JsonError::NotText)
}

fn malformed(error: &serde_json::Error) -> JsonError {
    let text = error.to_string();
    // serde_json appends the position to its message. Here the position has its own fields.
    let reason = text.rsplit_once(" at line ").map_or(text.as_str(), |(reason, _)| reason);
    JsonError::Malformed { line: error.line(), column: error.column(), reason: reason.to_owned() }
}

#[derive(Clone, Copy)]
struct JsonSeed<'c> {
    left: &'c Cell<u32>,
    depth: usize,
    kept: Option<VerbatimKeys<'c>>,
    /// Set below one of the kept keys.
    text_depth: Option<usize>,
}

impl<'de> DeserializeSeed<'de> for JsonSeed<'_> {
    type Value = Json;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        self.charge(1)?;
        if self.text_depth != Some(self.depth) {
            return deserializer.deserialize_any(self);
        }
        Ok(match <&RawValue>::deserialize(deserializer)?.get() {
            "null" => Json::Null,
            text => Json::Verbatim(Zeroizing::new(text.as_bytes().to_vec())),
        })
    }
}

impl JsonSeed<'_> {
    const fn inner(self) -> Self {
        Self { depth: self.depth + 1, ..self }
    }

    fn under(self, key: &str) -> Self {
        let kept = self.kept.filter(|kept| kept.depth == self.depth && kept.keys.contains(&key));
        Self { text_depth: kept.map(|kept| kept.text_depth).or(self.text_depth), ..self.inner() }
    }

    fn charge<E: serde::de::Error>(self, values: u32) -> Result<(), E> {
        let left = self.left.get().checked_sub(values);
        let left = left.ok_or_else(|| E::custom(format_args!("more than {VALUES_MAX} values")))?;
        self.left.set(left);
        Ok(())
    }
}

impl<'de> Visitor<'de> for JsonSeed<'_> {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Json, E> {
        Ok(Json::U64(number))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Json, E> {
        Ok(u64::try_from(number).map_or(Json::OtherNumber(OtherNumber::Negative), Json::U64))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Json, E> {
        Ok(Json::OtherNumber(if number.fract() != 0.0 {
            OtherNumber::Fraction
        } else if number < 0.0 {
            OtherNumber::Negative
        } else {
            OtherNumber::Inexact
        }))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(Json::Text(text.to_owned()))
    }

    fn visit_string<E>(self, text: String) -> Result<Json, E> {
        Ok(Json::Text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        let mut array = Vec::new();
        while let Some(item) = items.next_element_seed(self.inner())? {
            array.push(item);
        }
        Ok(Json::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Json, A::Error> {
        self.charge(VALUES_PER_OBJECT)?;
        let mut object = BTreeMap::new();
        while let Some(key) = entries.next_key::<String>()? {
            let value = entries.next_value_seed(self.under(&key))?;
            if object.contains_key(&key) {
                let shown = shown_key(&key)
                    .map_or_else(|| "a key".to_owned(), |key| format!("key `{key}`"));
                return Err(A::Error::custom(format_args!("{shown} occurs twice in one object")));
            }
            object.insert(key, value);
        }
        Ok(Json::Object(object))
    }
}

#[cfg(test)]
mod tests;
