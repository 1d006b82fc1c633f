//! Reads the body of a request within its limits.
//!
//! The framework's extractor for bodies is not used, for two reasons. Its errors name neither the
//! field nor the position in the text. And it limits each request alone, while this module also
//! limits the bodies of all requests together.
//!
//! A witness that is larger than other bodies may be is not read at once, but in chunks.

use super::json::{Json, parse};
use crate::http::access::{self, Caller};
use crate::http::problem::{FieldError, Problem, ProblemCode};
use crate::http::state::{AppState, BODY_FREE_BYTES, BODY_UNIT_BYTES, Limits};
use crate::proof::wipe_stack;
use actix_web::http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap};
use actix_web::{HttpMessage, HttpRequest, web};
use bytes::Bytes;
use futures_util::StreamExt;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use zeroize::Zeroizing;

/// Bodies of at least this size are parsed on the pool for blocking work. Parsing a megabyte takes
/// milliseconds and would delay the other clients of the serving thread.
const PARSED_APART_FROM_BYTES: usize = 32 << 10;

/// A body in memory. Its share of [`Limits::body_room`] is released when this is dropped.
pub(crate) struct Received {
    bytes: Vec<u8>,
    room: Room,
}

impl Received {
    pub(in crate::http) fn new(limits: &Limits) -> Self {
        let room = Room { of: Arc::clone(&limits.body_room), taken: None, bytes: 0 };
        Self { bytes: Vec::new(), room }
    }

    /// Memory is reserved as bytes arrive. A client could otherwise reserve it with a large
    /// `Content-Length` alone.
    pub(in crate::http) fn append(&mut self, chunk: &[u8]) -> Result<(), Problem> {
        self.room.grow_to(self.bytes.len() + chunk.len())?;
        self.bytes.extend_from_slice(chunk);
        Ok(())
    }

    /// Takes the bytes out. Their share of the memory stays reserved while `self` lives.
    pub(crate) fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }
}

pub(in crate::http) async fn read_json<T: Send + 'static>(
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
pub(in crate::http) async fn read_body<T: Send + 'static>(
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
pub(in crate::http) async fn read_nothing(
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

pub(in crate::http) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Whether the body is `application/octet-stream`.
pub(in crate::http) fn is_binary(headers: &HeaderMap) -> bool {
    let media = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
    media.is_some_and(|media| media.trim().eq_ignore_ascii_case("application/octet-stream"))
}

/// The size of a binary body that is too large to be read at once.
pub(crate) fn streamed_bytes(headers: &HeaderMap, limits: &Limits) -> Option<u64> {
    let is_large = |bytes: &u64| *bytes > limits.body_bytes_max as u64 && is_binary(headers);
    content_length(headers).filter(is_large)
}

/// The next bytes of a body that has not ended. They must arrive before `deadline`.
pub(crate) async fn next_chunk(
    payload: &mut web::Payload,
    deadline: tokio::time::Instant,
) -> Result<Bytes, Problem> {
    match tokio::time::timeout_at(deadline, payload.next()).await {
        Ok(Some(chunk)) => chunk.map_err(unreadable),
        Ok(None) => Err(unreadable("it ends too early")),
        Err(_) => {
            let detail = "the body made too little progress within http.request_timeout";
            Err(Problem::new(ProblemCode::RequestTimeout, detail))
        }
    }
}

fn unreadable(reason: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::BadRequest, format!("the body could not be read: {reason}"))
}

/// Reads the raw body within its limits.
pub(crate) async fn receive(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
) -> Result<Received, Problem> {
    if content_length(request.headers()).is_some_and(|length| length > limits.body_bytes_max as u64)
    {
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
    let mut received = Received::new(limits);
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(unreadable)?;
        if received.bytes.len() + chunk.len() > limits.body_bytes_max {
            return Err(too_large(limits));
        }
        received.append(&chunk)?;
    }
    Ok(received)
}

fn too_large(limits: &Limits) -> Problem {
    let max = limits.body_bytes_max;
    let detail = format!("the body may have at most {max} bytes (http.body_limit_bytes)");
    Problem::new(ProblemCode::BodyTooLarge, detail)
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

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn room(units: usize) -> Room {
        Room { of: Arc::new(Semaphore::new(units)), taken: None, bytes: 0 }
    }

    #[test]
    fn small_bodies_need_none_of_the_room_that_large_ones_share() {
        let mut small = room(0);
        small.grow_to(BODY_FREE_BYTES).unwrap();
        assert!(small.grow_to(BODY_FREE_BYTES + 1).is_err());
    }

    #[test]
    fn a_body_takes_what_it_has_beyond_that_however_it_comes() {
        let mut whole = room(3);
        whole.grow_to(BODY_FREE_BYTES + 3 * BODY_UNIT_BYTES).unwrap();
        assert_eq!(whole.of.available_permits(), 0);
        let mut pieces = room(3);
        for bytes in (0..=BODY_FREE_BYTES + 3 * BODY_UNIT_BYTES).step_by(100) {
            pieces.grow_to(bytes).unwrap();
        }
        assert_eq!(pieces.of.available_permits(), 0);
        assert!(pieces.grow_to(BODY_FREE_BYTES + 3 * BODY_UNIT_BYTES + 1).is_err());
    }
}
