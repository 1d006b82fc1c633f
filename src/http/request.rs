//! What handlers read from a request: the JSON body, the query, times, and the request's id.
//!
//! The framework's extractor for bodies is not used, for two reasons. Its errors name neither the
//! field nor the position in the text. And it limits each request alone, while this module also
//! limits the bodies of all requests together.

use super::access::{self, Caller};
use super::problem::{FieldError, Problem, ProblemCode, X_REQUEST_ID};
use super::state::{AppState, BODY_FREE_BYTES, BODY_UNIT_BYTES, Limits};
use crate::config::nearest;
use crate::ledger::UnixMillis;
use crate::proof::{Bytes32, wipe_stack};
use crate::telemetry::trace::TraceContext;
use actix_web::dev::Payload;
use actix_web::http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap};
use actix_web::{FromRequest, HttpMessage, HttpRequest, web};
use futures_util::StreamExt;
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use zeroize::Zeroizing;
use zkpnet_circom::{TextError, decode_text};

/// Bodies of at least this size are parsed on the pool for blocking work. Parsing a megabyte takes
/// milliseconds and would delay the other clients of the serving thread.
const PARSED_APART_FROM_BYTES: usize = 32 << 10;

/// A body in memory. Its share of [`Limits::body_room`] is released when this is dropped.
pub(crate) struct Received {
    bytes: Vec<u8>,
    _room: Room,
}

impl Received {
    /// Takes the bytes out. Their share of the memory stays reserved while `self` lives.
    pub(crate) fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }
}

pub(super) async fn read_json<T: Send + 'static>(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
    decode: impl FnOnce(Json) -> Result<T, FieldError> + Send + 'static,
) -> Result<T, Problem> {
    check_content_type(request)?;
    let decode = |body: &[u8]| Ok(decode(parse(body)?)?);
    Ok(read_body(request, payload, limits, decode).await?.0)
}

/// Reads and decodes a body of any `Content-Type`, because `curl -d` does not send that of JSON.
/// Also returns the body's share of the memory, for callers that keep large parts of it.
pub(super) async fn read_body<T: Send + 'static>(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
    decode: impl FnOnce(&[u8]) -> Result<T, Problem> + Send + 'static,
) -> Result<(T, Received), Problem> {
    let mut received = receive(request, payload, limits).await?;
    let body = Zeroizing::new(received.take_bytes());
    let is_large = body.len() >= PARSED_APART_FROM_BYTES;
    let run = move || Ok((decode(&body)?, received));
    if !is_large {
        return run();
    }
    let run_and_wipe = move || {
        let result = run();
        wipe_stack();
        result
    };
    match web::block(run_and_wipe).await {
        Ok(result) => result,
        Err(error) => Err(Problem::internal(format!("reading a body: {error}"))),
    }
}

/// Reads the body of a request that needs none: it must be empty or an empty object.
pub(super) async fn read_nothing(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
) -> Result<(), Problem> {
    let received = receive(request, payload, limits).await?;
    if received.bytes.is_empty() {
        return Ok(());
    }
    match parse(&received.bytes)? {
        Json::Object(fields) if fields.is_empty() => Ok(()),
        _ => Err(Problem::field("body", "must be empty or an empty object")),
    }
}

fn check_content_type(request: &HttpRequest) -> Result<(), Problem> {
    let refuse = |detail: &str| Err(Problem::new(ProblemCode::UnsupportedMediaType, detail));
    let header = |name| request.headers().get(name).map(|value| value.to_str().unwrap_or_default());
    match header(CONTENT_ENCODING) {
        None => {}
        Some(encoding) if encoding.trim().eq_ignore_ascii_case("identity") => {}
        Some(_) => return refuse("the body must not be compressed"),
    }
    let Some(content_type) = header(CONTENT_TYPE) else {
        return refuse("Content-Type is missing; send application/json");
    };
    let mut parts = content_type.split(';').map(str::trim);
    if !parts.next().is_some_and(|media| media.eq_ignore_ascii_case("application/json")) {
        return refuse("Content-Type must be application/json");
    }
    let charset = parts
        .find_map(|part| part.to_ascii_lowercase().strip_prefix("charset=").map(str::to_owned));
    match charset.as_deref().map(|charset| charset.trim_matches('"')) {
        // The first bytes tell which of these it is.
        None | Some("utf-8" | "utf8" | "utf-16" | "utf-16le" | "utf-16be") => Ok(()),
        Some(_) => refuse("the charset must be utf-8 or utf-16"),
    }
}

fn content_length(request: &HttpRequest) -> Option<u64> {
    request.headers().get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Reads the raw body within its limits.
pub(crate) async fn receive(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
) -> Result<Received, Problem> {
    if content_length(request).is_some_and(|length| length > limits.body_bytes_max as u64) {
        return Err(too_large(limits));
    }
    let reading = tokio::time::timeout(limits.request_timeout, receive_chunks(payload, limits));
    let received = reading.await.unwrap_or_else(|_| {
        Err(Problem::new(ProblemCode::RequestTimeout, "the body did not come in time"))
    })?;
    // A client that holds back its body must not be able to use a revoked key.
    let caller = request.extensions().get::<Caller>().copied();
    if let (Some(caller), Some(state)) = (caller, request.app_data::<web::Data<AppState>>()) {
        access::recheck(state, caller)?;
    }
    Ok(received)
}

async fn receive_chunks(mut payload: web::Payload, limits: &Limits) -> Result<Received, Problem> {
    let mut bytes = Vec::new();
    let mut room = Room { of: Arc::clone(&limits.body_room), taken: None, bytes: 0 };
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(|error| {
            Problem::new(ProblemCode::BadRequest, format!("the body could not be read: {error}"))
        })?;
        if bytes.len() + chunk.len() > limits.body_bytes_max {
            return Err(too_large(limits));
        }
        // Memory is reserved as bytes arrive. A client could otherwise reserve it with a large
        // `Content-Length` alone.
        room.grow_to(bytes.len() + chunk.len())?;
        bytes.extend_from_slice(&chunk);
    }
    Ok(Received { bytes, _room: room })
}

fn too_large(limits: &Limits) -> Problem {
    let max = limits.body_bytes_max;
    Problem::new(ProblemCode::BodyTooLarge, format!("the body may have at most {max} bytes"))
}

/// One request's share of the memory for bodies.
struct Room {
    of: Arc<Semaphore>,
    taken: Option<OwnedSemaphorePermit>,
    bytes: usize,
}

impl Room {
    fn grow_to(&mut self, bytes: usize) -> Result<(), Problem> {
        let in_units =
            |bytes: usize| bytes.saturating_sub(BODY_FREE_BYTES).div_ceil(BODY_UNIT_BYTES);
        let units = in_units(bytes) - in_units(self.bytes);
        if units == 0 {
            self.bytes = bytes;
            return Ok(());
        }
        let units = u32::try_from(units).unwrap_or(u32::MAX);
        let more = Arc::clone(&self.of).try_acquire_many_owned(units).map_err(|_| {
            Problem::new(
                ProblemCode::Overloaded,
                "too many large requests at once; nothing was stored",
            )
        })?;
        match &mut self.taken {
            Some(taken) => taken.merge(more),
            None => self.taken = Some(more),
        }
        self.bytes = bytes;
        Ok(())
    }
}

// Strict parsing of JSON bodies into a tree, with precise errors.
//
// This parser refuses three things that `serde_json::Value` accepts or hides. A duplicate key,
// because parsers disagree on which value counts. More values than any request needs, because a
// body of `[0,0,0,…` would grow thirtyfold in memory. And damaged text. `serde_json` itself
// limits nesting to 128. A body may hold secrets, so neither errors nor `Debug` show a value.

/// The most values in one body. This is ten times the most leaves of a tree, so that a tree that is
/// slightly too large gets an error about its size.
const VALUES_MAX: u32 = 1_000_000;
/// An object takes as much memory as this many other values.
const VALUES_PER_OBJECT: u32 = 20;
/// The longest unknown key that an error shows, in characters.
const SHOWN_KEY_LENGTH_MAX: usize = 40;

/// A JSON value. Other numbers than whole ones are not kept, because no request needs them. Only
/// the reason is.
pub(super) enum Json {
    Null,
    Bool(bool),
    Whole(u64),
    NotWhole(NotWhole),
    Text(String),
    Array(Vec<Json>),
    Object(BTreeMap<String, Json>),
    /// A value as the client wrote it. See [`parse_verbatim`].
    Verbatim(Zeroizing<Vec<u8>>),
}

/// Why a number is not a whole number of 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NotWhole {
    Negative,
    Fraction,
    /// Above `u64::MAX`, or written with an exponent or a zero fraction.
    Inexact,
}

impl Json {
    /// The type of the value, for errors. Never the value itself.
    pub(super) const fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::Whole(_) | Self::NotWhole(NotWhole::Inexact) => "a number",
            Self::NotWhole(NotWhole::Negative) => "a negative number",
            Self::NotWhole(NotWhole::Fraction) => "a fraction",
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

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum JsonError {
    #[error("the body is not UTF-8: byte {offset} is wrong")]
    NotUtf8 {
        /// The position of the first invalid byte, from 0.
        offset: usize,
    },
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

pub(super) fn parse(bytes: &[u8]) -> Result<Json, JsonError> {
    parse_with(bytes, None)
}

/// Like [`parse`], but keeps the values of `key` in objects at this depth as text. The body itself
/// is at depth 0. This is for the inputs of circuits: their own parser decides which numbers and
/// shapes are right, and has its own limits.
pub(super) fn parse_verbatim(
    bytes: &[u8],
    key: &'static str,
    depth: usize,
) -> Result<Json, JsonError> {
    parse_with(bytes, Some((key, depth)))
}

fn parse_with(bytes: &[u8], verbatim: Option<(&'static str, usize)>) -> Result<Json, JsonError> {
    let text = text_of(bytes)?;
    let left = Cell::new(VALUES_MAX);
    let mut reader = serde_json::Deserializer::from_str(&text);
    let reading = Reading { left: &left, depth: 0, verbatim };
    let json = reading.deserialize(&mut reader).map_err(|error| malformed(&error))?;
    reader.end().map_err(|error| malformed(&error))?;
    Ok(json)
}

/// The text of a body in UTF-8 or UTF-16, without its byte order mark.
pub(super) fn text_of(bytes: &[u8]) -> Result<Zeroizing<String>, JsonError> {
    decode_text(bytes).map_err(|error| match (error, str::from_utf8(bytes)) {
        (TextError::NotText, Err(wrong)) => JsonError::NotUtf8 { offset: wrong.valid_up_to() },
        _ => JsonError::NotText(error),
    })
}

fn malformed(error: &serde_json::Error) -> JsonError {
    let text = error.to_string();
    // serde_json appends the position to its message. Here the position has its own fields.
    let reason = text.rsplit_once(" at line ").map_or(text.as_str(), |(reason, _)| reason);
    JsonError::Malformed { line: error.line(), column: error.column(), reason: reason.to_owned() }
}

/// Returns a key if an error may show it. The key must look like a name, because anything else
/// could be a misplaced leaf.
pub(super) fn shown_key(key: &str) -> Option<&str> {
    let is_name = !key.is_empty()
        && key.len() <= SHOWN_KEY_LENGTH_MAX
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-')
        && !key.starts_with(|c: char| c.is_ascii_digit())
        && !(key.len() > 16 && key.bytes().all(|byte| byte.is_ascii_hexdigit()));
    is_name.then_some(key)
}

#[derive(Clone, Copy)]
struct Reading<'c> {
    left: &'c Cell<u32>,
    depth: usize,
    verbatim: Option<(&'static str, usize)>,
}

impl<'de> DeserializeSeed<'de> for Reading<'_> {
    type Value = Json;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        self.charge(1)?;
        deserializer.deserialize_any(self)
    }
}

impl Reading<'_> {
    const fn inner(self) -> Self {
        Self { depth: self.depth + 1, ..self }
    }

    fn charge<E: serde::de::Error>(self, values: u32) -> Result<(), E> {
        let left = self.left.get().checked_sub(values);
        let left = left.ok_or_else(|| E::custom(format_args!("more than {VALUES_MAX} values")))?;
        self.left.set(left);
        Ok(())
    }
}

impl<'de> Visitor<'de> for Reading<'_> {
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
        Ok(Json::Whole(number))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Json, E> {
        Ok(u64::try_from(number).map_or(Json::NotWhole(NotWhole::Negative), Json::Whole))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Json, E> {
        Ok(Json::NotWhole(if number.fract() != 0.0 {
            NotWhole::Fraction
        } else if number < 0.0 {
            NotWhole::Negative
        } else {
            NotWhole::Inexact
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
            let value = if self.verbatim == Some((key.as_str(), self.depth)) {
                let text = entries.next_value::<&RawValue>()?.get();
                Json::Verbatim(Zeroizing::new(text.as_bytes().to_vec()))
            } else {
                entries.next_value_seed(self.inner())?
            };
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

// Reads the fields of a JSON body and the parameters of a query string one by one, so that each
// error names the field and the reason.
//
// Unknown fields are refused, with the most similar known name as a hint. Errors never repeat a
// value, because leaves, indices and paths are secrets.

/// The fields of an object that have not been read yet.
pub(super) struct Fields {
    left: BTreeMap<String, Json>,
}

impl Fields {
    /// Returns the fields of a request's body. Fails if one of them is not in `known`.
    pub(super) fn of_body(body: Json, known: &[&[&str]]) -> Result<Self, FieldError> {
        let Self { left } = Self::of_any("body", body)?;
        let known = || known.iter().copied().flatten().copied();
        if let Some(name) = left.keys().find(|name| !known().any(|known| known == *name)) {
            return Err(unknown("field", "body", name, known()));
        }
        Ok(Self { left })
    }

    /// Returns the fields of an object, whatever their names.
    pub(super) fn of_any(field: &str, json: Json) -> Result<Self, FieldError> {
        match json {
            Json::Object(left) => Ok(Self { left }),
            other => Err(wrong_kind(field, "a JSON object", &other)),
        }
    }

    /// Takes the field that [`parse_verbatim`] has kept as text.
    pub(super) fn verbatim(&mut self, name: &str) -> Option<Zeroizing<Vec<u8>>> {
        match self.left.remove(name)? {
            Json::Verbatim(text) if *text != b"null" => Some(text),
            _ => None,
        }
    }

    /// Whether the field is present and not null.
    pub(super) fn has(&self, name: &str) -> bool {
        self.left.get(name).is_some_and(|json| !matches!(json, Json::Null))
    }

    /// Takes an optional field. Null counts as absent.
    pub(super) fn optional(&mut self, name: &str) -> Option<Json> {
        self.left.remove(name).filter(|json| !matches!(json, Json::Null))
    }

    /// Takes a required field.
    pub(super) fn required(&mut self, name: &str) -> Result<Json, FieldError> {
        self.left.remove(name).ok_or_else(|| FieldError::new(name, "is missing"))
    }
}

/// The error for a field or parameter that `parent` must not have.
fn unknown<'a>(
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

fn wrong_kind(field: &str, expected: &str, got: &Json) -> FieldError {
    FieldError::new(field, format!("expected {expected}, got {}", got.kind()))
}

pub(super) fn text(field: &str, json: Json) -> Result<String, FieldError> {
    match json {
        Json::Text(text) => Ok(text),
        other => Err(wrong_kind(field, "a string", &other)),
    }
}

pub(super) fn boolean(field: &str, json: &Json) -> Result<bool, FieldError> {
    match json {
        Json::Bool(value) => Ok(*value),
        other => Err(wrong_kind(field, "true or false", other)),
    }
}

pub(super) fn array(field: &str, json: Json) -> Result<Vec<Json>, FieldError> {
    match json {
        Json::Array(items) => Ok(items),
        other => Err(wrong_kind(field, "an array", &other)),
    }
}

/// Reads a whole number that is not negative.
pub(super) fn whole_number(field: &str, json: &Json) -> Result<u64, FieldError> {
    match json {
        Json::Whole(number) => Ok(*number),
        Json::NotWhole(NotWhole::Negative) => Err(FieldError::new(field, "must not be negative")),
        Json::NotWhole(NotWhole::Inexact) => Err(FieldError::new(
            field,
            "expected a whole number below 2^64, written without a fraction or an exponent",
        )),
        other => Err(wrong_kind(field, "a whole number", other)),
    }
}

pub(super) fn whole_number_between(
    field: &str,
    json: &Json,
    min: u64,
    max: u64,
) -> Result<u64, FieldError> {
    let number = whole_number(field, json)?;
    if !(min..=max).contains(&number) {
        return Err(FieldError::new(field, format!("must be from {min} to {max}")));
    }
    Ok(number)
}

/// Reads a 32-byte value: a string of `0x` and 1 to 64 hex digits.
pub(super) fn bytes32(field: &str, json: &Json) -> Result<Bytes32, FieldError> {
    match json {
        Json::Text(text) => {
            text.parse().map_err(|error| FieldError::new(field, format!("{error}")))
        }
        other => Err(wrong_kind(field, "a string of 0x and 1 to 64 hex digits", other)),
    }
}

/// Reads an array of at most `max` 32-byte values.
pub(super) fn bytes32_array(
    field: &str,
    json: Json,
    max: usize,
) -> Result<Vec<Bytes32>, FieldError> {
    let items = array(field, json)?;
    if items.len() > max {
        let reason = format!("must have at most {max} elements, got {}", items.len());
        return Err(FieldError::new(field, reason));
    }
    items
        .iter()
        .enumerate()
        .map(|(place, item)| bytes32(&format!("{field}[{place}]"), item))
        .collect()
}

/// The parameters that have not been read yet.
pub(super) struct Query {
    left: BTreeMap<String, String>,
}

impl Query {
    /// Returns the parameters of a request. Fails if one of them is not in `known`. There, `meta.*`
    /// stands for all names that begin with `meta.`.
    pub(super) fn of(request: &HttpRequest, known: &[&str]) -> Result<Self, Problem> {
        Self::parse(request.query_string(), known)
    }

    pub(super) fn parse(text: &str, known: &[&str]) -> Result<Self, Problem> {
        let pairs = web::Query::<Vec<(String, String)>>::from_query(text)
            .map_err(|_| Problem::field("query", "cannot be read"))?
            .into_inner();
        let mut left = BTreeMap::new();
        let is_known = |name: &str| {
            let is_it = |known: &&str| match known.strip_suffix('*') {
                Some(beginning) => name.starts_with(beginning),
                None => name == *known,
            };
            known.iter().any(is_it)
        };
        for (name, value) in pairs {
            if !is_known(&name) {
                return Err(unknown("parameter", "query", &name, known.iter().copied()).into());
            }
            if left.contains_key(&name) {
                // What follows `meta.` can be anything.
                let own = name.split_once('.').map_or(name.as_str(), |(_, own)| own);
                let is_short = shown_key(own).is_some();
                return Err(match is_short {
                    true => Problem::field(name, "occurs twice"),
                    false => Problem::field("query", "has a parameter twice"),
                });
            }
            left.insert(name, value);
        }
        Ok(Self { left })
    }

    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        self.left.remove(name)
    }

    /// Takes the parameters whose names begin with this text, and returns the rest of each name.
    pub(super) fn take_all(&mut self, beginning: &str) -> Vec<(String, String)> {
        let names = self.left.keys().filter(|name| name.starts_with(beginning));
        let names: Vec<String> = names.cloned().collect();
        let take = |name: String| {
            let value = self.left.remove(&name)?;
            Some((name.strip_prefix(beginning)?.to_owned(), value))
        };
        names.into_iter().filter_map(take).collect()
    }

    /// Takes a parameter and parses it. An error names the parameter.
    pub(super) fn take_as<T, E: ToString>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, Problem> {
        let Some(text) = self.take(name) else { return Ok(None) };
        read(&text).map(Some).map_err(|reason| Problem::field(name, reason.to_string()))
    }
}

// Times and durations in the API: RFC 3339 in UTC with milliseconds, and `500ms`, `30s`, `1m`,
// `1h`.

/// Formats a time like `2026-01-02T03:04:05.678Z`. RFC 3339 cannot express times after the year
/// 9999, so these become its last millisecond.
pub(super) fn rfc3339(at: UnixMillis) -> String {
    let Ok(time) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(at.0) * 1_000_000) else {
        return "9999-12-31T23:59:59.999Z".to_owned();
    };
    let (year, month, day) = time.to_calendar_date();
    let (hour, minute, second, millisecond) = time.to_hms_milli();
    format!(
        "{year:04}-{:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millisecond:03}Z",
        u8::from(month)
    )
}

/// Parses an RFC 3339 time with any offset.
pub(super) fn parse_rfc3339(text: &str) -> Result<UnixMillis, &'static str> {
    let time = OffsetDateTime::parse(text, &Rfc3339)
        .map_err(|_| "must be a time such as 2026-01-02T03:04:05Z (RFC 3339)")?;
    u64::try_from(time.unix_timestamp_nanos() / 1_000_000)
        .map(UnixMillis)
        .map_err(|_| "must not be before 1970")
}

/// Parses a duration: a whole number and a unit.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, &'static str> {
    const EXPECTED: &str = "must be a whole number and ms, s, m or h, such as 30s";
    let digits_end = text.find(|c: char| !c.is_ascii_digit()).ok_or(EXPECTED)?;
    let (digits, unit) = text.split_at(digits_end);
    let number: u64 = digits.parse().map_err(|_| EXPECTED)?;
    let milliseconds_each = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        _ => return Err(EXPECTED),
    };
    number.checked_mul(milliseconds_each).map(Duration::from_millis).ok_or("is too long")
}

pub(crate) const TRACEPARENT: &str = "traceparent";
const LENGTH_MAX: usize = 128;

/// The id of the current request. As an extractor it returns the id that the middleware in
/// `observe` has stored.
#[derive(Clone, Debug)]
pub(crate) struct RequestId(pub(crate) String);

impl RequestId {
    /// Returns the client's id if it has 1 to 128 visible ASCII characters, otherwise a new UUID.
    /// Spaces are not allowed, because they would break the fields of a log line.
    pub(super) fn of(header: Option<&[u8]>) -> Self {
        let is_sane = |id: &&[u8]| {
            (1..=LENGTH_MAX).contains(&id.len()) && id.iter().all(u8::is_ascii_graphic)
        };
        let taken = header.filter(is_sane).and_then(|id| std::str::from_utf8(id).ok());
        Self(taken.map_or_else(|| uuid::Uuid::now_v7().to_string(), str::to_owned))
    }

    pub(super) fn of_headers(headers: &HeaderMap) -> Self {
        Self::of(headers.get(X_REQUEST_ID).map(|value| value.as_bytes()))
    }
}

impl FromRequest for RequestId {
    type Error = Problem;
    type Future = Ready<Result<Self, Problem>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let id = request.extensions().get::<Self>().cloned();
        ready(Ok(id.unwrap_or_else(|| Self::of_headers(request.headers()))))
    }
}

/// Returns the request's trace. Starts a new one if the header is missing, invalid, or present more
/// than once.
pub(super) fn context_of(headers: &HeaderMap) -> TraceContext {
    brought(headers).unwrap_or_else(TraceContext::new_trace)
}

fn brought(headers: &HeaderMap) -> Option<TraceContext> {
    let mut values = headers.get_all(TRACEPARENT);
    let value = values.next()?;
    // The recommendation says to ignore the header if it occurs more than once.
    if values.next().is_some() { None } else { TraceContext::parse(value.as_bytes()) }
}

/// Returns the span of the current request, which the middleware in `observe` has stored.
pub(crate) fn span_of(request: &impl HttpMessage) -> TraceContext {
    let span = request.extensions().get::<TraceContext>().copied();
    span.unwrap_or_else(TraceContext::new_trace)
}

#[cfg(test)]
#[allow(clippy::panic, clippy::unwrap_used)]
#[path = "request_tests.rs"]
mod tests;
