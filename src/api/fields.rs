//! Reads the fields of a JSON body one by one, so that each error names the field and the reason.
//!
//! Unknown fields are refused, with the most similar known name as a hint. Errors never repeat a
//! value, because leaves, indices and paths are secrets.

use crate::json::{Json, OtherNumber, RawJson, shown_key};
use std::collections::BTreeMap;
use zkpnet_config::nearest;
use zkpnet_proof::Bytes32;

/// An error in a field of a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {reason}")]
pub struct FieldError {
    /// The path of the field, such as `leaves[1]`.
    pub field: String,
    /// The reason. It never contains the value.
    pub reason: String,
    /// Whether the field is valid, but this version does not support it.
    pub unsupported: bool,
}

impl FieldError {
    pub fn new(field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { field: field.into(), reason: reason.into(), unsupported: false }
    }

    pub fn unsupported(field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { unsupported: true, ..Self::new(field, reason) }
    }
}

/// An object of a request. `#[api_request]` implements this.
pub trait FromFields: Sized {
    fn names() -> Vec<&'static str>;

    /// Takes the object's fields, and ignores any others.
    fn from_fields(fields: &mut Fields) -> Result<Self, FieldError>;

    /// Decodes a whole body, which must have no other fields.
    fn from_body(body: Json) -> Result<Self, FieldError> {
        Self::from_fields(&mut Fields::from_body(body, &[&Self::names()])?)
    }
}

/// The value of a request's field.
pub trait FromJson: Sized {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError>;
}

type Decode<T> = fn(&str, Json) -> Result<T, FieldError>;

/// The fields of an object that have not been read yet.
pub struct Fields {
    left: BTreeMap<String, Json>,
}

impl Fields {
    /// Returns the fields of a request's body. Fails if one of them is not in `known`.
    pub fn from_body(body: Json, known: &[&[&str]]) -> Result<Self, FieldError> {
        let Self { left } = Self::from_object("body", body)?;
        let known = || known.iter().copied().flatten().copied();
        if let Some(name) = left.keys().find(|name| !known().any(|known| known == *name)) {
            return Err(unknown("field", "body", name, known()));
        }
        Ok(Self { left })
    }

    /// Returns the fields of an object, whatever their names.
    pub fn from_object(field: &str, json: Json) -> Result<Self, FieldError> {
        match json {
            Json::Object(left) => Ok(Self { left }),
            other => Err(wrong_kind(field, "a JSON object", &other)),
        }
    }

    /// Whether the field is present and not null.
    pub fn has(&self, name: &str) -> bool {
        self.left.get(name).is_some_and(|json| !matches!(json, Json::Null))
    }

    /// Takes an optional field. Null counts as absent.
    pub fn optional<T>(&mut self, name: &str, decode: Decode<T>) -> Result<Option<T>, FieldError> {
        self.has(name).then(|| self.required(name, decode)).transpose()
    }

    /// Takes a required field.
    pub fn required<T>(&mut self, name: &str, decode: Decode<T>) -> Result<T, FieldError> {
        decode(name, self.left.remove(name).ok_or_else(|| FieldError::new(name, "is missing"))?)
    }
}

/// The error for a field or parameter that `parent` must not have.
pub fn unknown<'a>(
    what: &str,
    parent: &str,
    name: &str,
    known: impl Iterator<Item = &'a str>,
) -> FieldError {
    let Some(shown) = shown_key(name) else {
        return FieldError::new(parent, format!("has a {what} that is not known"));
    };
    let hint = nearest(shown, known).map(|nearest| format!("; did you mean `{nearest}`?"));
    FieldError::new(shown, format!("is not a known {what}{}", hint.unwrap_or_default()))
}

/// How an error names a member of an object. A name that could be a secret is left out.
pub fn member_path(field: &str, name: &str) -> String {
    shown_key(name).map_or_else(|| field.to_owned(), |name| format!("{field}.{name}"))
}

pub fn wrong_kind(field: &str, expected: &str, got: &Json) -> FieldError {
    FieldError::new(field, format!("expected {expected}, got {}", got.kind()))
}

pub fn text(field: &str, json: Json) -> Result<String, FieldError> {
    match json {
        Json::Text(text) => Ok(text),
        other => Err(wrong_kind(field, "a string", &other)),
    }
}

impl FromJson for Json {
    fn from_json(_: &str, json: Json) -> Result<Self, FieldError> {
        Ok(json)
    }
}

impl FromJson for String {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        text(field, json)
    }
}

impl FromJson for u64 {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        whole_number(field, &json)
    }
}

impl FromJson for Bytes32 {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        bytes32(field, &json)
    }
}

impl FromJson for bool {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        match json {
            Json::Bool(value) => Ok(value),
            other => Err(wrong_kind(field, "true or false", &other)),
        }
    }
}

impl<T: FromJson> FromJson for Vec<T> {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        array(field, json)?.into_iter().map(|item| T::from_json(field, item)).collect()
    }
}

impl FromJson for BTreeMap<String, String> {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        let Json::Object(members) = json else { return Err(wrong_kind(field, "an object", &json)) };
        let decode = |(name, json): (String, _)| {
            text(&member_path(field, &name), json).map(|value| (name, value))
        };
        members.into_iter().map(decode).collect()
    }
}

impl FromJson for RawJson {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        match json {
            Json::Verbatim(text) => Ok(Self(text)),
            _ => Err(FieldError::new(field, "is missing")),
        }
    }
}

pub fn array(field: &str, json: Json) -> Result<Vec<Json>, FieldError> {
    match json {
        Json::Array(items) => Ok(items),
        other => Err(wrong_kind(field, "an array", &other)),
    }
}

/// Reads a whole number that is not negative.
fn whole_number(field: &str, json: &Json) -> Result<u64, FieldError> {
    match json {
        Json::U64(number) => Ok(*number),
        Json::OtherNumber(OtherNumber::Negative) => {
            Err(FieldError::new(field, "must not be negative"))
        }
        Json::OtherNumber(OtherNumber::Inexact) => Err(FieldError::new(
            field,
            "expected a whole number below 2^64, written without a fraction or an exponent",
        )),
        other => Err(wrong_kind(field, "a whole number", other)),
    }
}

/// Returns an optional number, unless it is out of range.
pub fn in_range(
    field: &str,
    number: Option<u64>,
    min: u64,
    max: u64,
) -> Result<Option<u64>, FieldError> {
    if number.is_some_and(|number| !(min..=max).contains(&number)) {
        return Err(FieldError::new(field, format!("must be from {min} to {max}")));
    }
    Ok(number)
}

/// Reads a 32-byte value: a string of `0x` and 1 to 64 hex digits.
pub fn bytes32(field: &str, json: &Json) -> Result<Bytes32, FieldError> {
    match json {
        Json::Text(text) => {
            text.parse().map_err(|error| FieldError::new(field, format!("{error}")))
        }
        other => Err(wrong_kind(field, "a string of 0x and 1 to 64 hex digits", other)),
    }
}

/// Reads an array of at most `max` 32-byte values.
pub fn bytes32_array(field: &str, json: Json, max: usize) -> Result<Vec<Bytes32>, FieldError> {
    let items = array(field, json)?;
    if items.len() > max {
        let reason = format!("must have at most {max} elements, got {}", items.len());
        return Err(FieldError::new(field, reason));
    }
    items
        .iter()
        .enumerate()
        .map(|(position, item)| bytes32(&format!("{field}[{position}]"), item))
        .collect()
}
