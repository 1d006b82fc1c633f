//! Reads the body of a request within its limits.
//!
//! The framework's extractor for bodies is not used, for two reasons. Its errors name neither the
//! field nor the position in the text. And it limits each request alone, while this module also
//! gives each tenant a share of the memory for all bodies.
//!
//! A witness that is larger than other bodies may be is not read at once, but in chunks.

use super::Json;
use super::json::parse;
use super::quota_owner::quota_owner_of;
use super::zstd;
use crate::access::{self, Caller};
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::state::{AppState, BODY_UNMETERED_BYTES, Limits};
use actix_web::http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap};
use actix_web::{HttpMessage, HttpRequest, web};
use bytes::Bytes;
use futures_util::StreamExt;
use std::time::Duration;
use zeroize::{Zeroize as _, Zeroizing};
use zkpnet_actors::runtime::{JobError, QuotaOwner, Share, Turn};
use zkpnet_proof::wipe_stack;

/// Bodies of at least this size are parsed on threads of their own. Parsing a megabyte takes
/// milliseconds and would delay the other clients of the serving thread.
const OFFLOAD_FROM_BYTES: usize = 32 << 10;
/// How long such work may wait for a thread. Its client may have left by then.
const THREAD_WAIT: Duration = Duration::from_secs(8);

/// A body in memory. It holds a share of [`Limits::body_capacity`], and a large one a turn.
pub struct Received {
    bytes: Vec<u8>,
    reservation: Share,
    /// The size that the body is expected to reach.
    expected: usize,
    turn: Option<Turn>,
}

impl Received {
    pub(crate) fn new(limits: &Limits, quota_owner: QuotaOwner, expected: usize) -> Self {
        Self {
            bytes: Vec::new(),
            reservation: limits.body_capacity.empty(quota_owner),
            expected,
            turn: None,
        }
    }

    /// Memory is reserved as bytes arrive. A client could otherwise reserve it with a large
    /// `Content-Length` alone.
    pub(crate) fn append(&mut self, chunk: &[u8]) -> Result<(), Problem> {
        let length = self.bytes.len() + chunk.len();
        self.reservation.grow_to(length.saturating_sub(BODY_UNMETERED_BYTES)).map_err(|_| {
            let detail = "too many large requests at once; nothing was stored";
            Problem::new(ProblemCode::Overloaded, detail)
        })?;
        if length > self.bytes.capacity() {
            // Spare capacity costs memory, too, because it is wiped when it is freed.
            let capacity = (2 * self.bytes.capacity()).min(self.expected).max(length);
            self.bytes.reserve_exact(capacity - self.bytes.len());
        }
        self.bytes.extend_from_slice(chunk);
        Ok(())
    }

    /// Waits for a turn to compute with this body. A large one has its turn already.
    pub async fn await_turn(&mut self, limits: &Limits, quota_owner: QuotaOwner) {
        if self.turn.is_none() {
            self.turn = limits.throttle.turn_to_compute(quota_owner).await;
        }
    }

    pub(crate) fn into_parts(self) -> (Vec<u8>, Share) {
        (self.bytes, self.reservation)
    }

    /// Takes the bytes out. Their share of the memory stays reserved while `self` lives.
    pub fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }
}

pub(crate) async fn read_json<T: Send + 'static>(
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
pub(crate) async fn read_body<T: Send + 'static>(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
    decode: impl FnOnce(&[u8]) -> Result<T, Problem> + Send + 'static,
) -> Result<(T, Received), Problem> {
    decode_body(request, receive(request, payload, limits).await?, limits, decode).await
}

/// Like [`read_body`], but the body may have `Content-Encoding: zstd`. Its content has the limit of
/// a body, and takes a share of the memory like one.
pub(crate) async fn read_compressed_body<T: Send + 'static>(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
    decode: impl FnOnce(&[u8]) -> Result<T, Problem> + Send + 'static,
) -> Result<(T, Received), Problem> {
    let mut received = receive(request, payload, limits).await?;
    let encoding = request.headers().get(CONTENT_ENCODING);
    if encoding.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"zstd")) {
        received = decompressed(received, limits, quota_owner_of(request)).await?;
        recheck(request)?;
    }
    decode_body(request, received, limits, decode).await
}

/// Even a short body is decompressed on another thread, because its content can be large.
async fn decompressed(
    mut compressed: Received,
    limits: &Limits,
    quota_owner: QuotaOwner,
) -> Result<Received, Problem> {
    compressed.await_turn(limits, quota_owner).await;
    let bytes_max = limits.body_bytes_max;
    let mut content = Received::new(limits, quota_owner, bytes_max);
    content.turn = compressed.turn.take();
    let work = move || {
        let body = Zeroizing::new(compressed.take_bytes());
        let result = zstd::decompress(&body, bytes_max, |chunk| content.append(chunk));
        if result.is_err() {
            content.bytes.zeroize();
        }
        wipe_stack();
        result.map(|()| content)
    };
    let content = offload(limits, quota_owner, work).await?;
    // A large content makes its party busy, as a large body does. A refused one may be large.
    let bytes = content.as_ref().map_or(bytes_max, |content| content.bytes.len());
    limits.throttle.note(quota_owner, bytes as u64);
    content
}

async fn decode_body<T: Send + 'static>(
    request: &HttpRequest,
    mut received: Received,
    limits: &Limits,
    decode: impl FnOnce(&[u8]) -> Result<T, Problem> + Send + 'static,
) -> Result<(T, Received), Problem> {
    let mut body = Zeroizing::new(received.take_bytes());
    let is_large = body.len() >= OFFLOAD_FROM_BYTES;
    let run = move || {
        let decoded = decode(&body);
        // `zeroize` wipes spare capacity at once, but elements one by one.
        body.clear();
        Ok((decoded?, received))
    };
    if !is_large {
        return run();
    }
    let run_and_wipe = move || {
        let result = run();
        wipe_stack();
        result
    };
    offload(limits, quota_owner_of(request), run_and_wipe).await?
}

/// Runs work that would delay the other clients of the serving thread, within a party's share of
/// [`Limits::threads`].
pub(crate) async fn offload<T: Send + 'static>(
    limits: &Limits,
    quota_owner: QuotaOwner,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    offload_within(limits, quota_owner, THREAD_WAIT, work).await
}

/// Like [`offload`], with another limit for the time until the work starts.
pub(crate) async fn offload_within<T: Send + 'static>(
    limits: &Limits,
    quota_owner: QuotaOwner,
    wait: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    let result = limits.threads.acting_for(quota_owner).run_soon(wait, work).await;
    result.map_err(|error| match error {
        JobError::QueueFull(_) => {
            let detail = "too many costly requests at once; nothing was stored";
            Problem::new(ProblemCode::Overloaded, detail)
        }
        JobError::Ended(_) | JobError::Panicked(_) => Problem::internal(error.to_string()),
    })
}

/// Reads the body of a request that needs none: it must be empty or an empty object.
pub(crate) async fn read_empty_body(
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

pub(crate) fn check_content_type(request: &HttpRequest) -> Result<(), Problem> {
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
        // The byte order mark tells which of these it is.
        None | Some("utf-8" | "utf8" | "utf-16" | "utf-16le" | "utf-16be") => Ok(()),
        Some(_) => refuse("the charset must be utf-8 or utf-16"),
    }
}

pub(crate) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Whether the body is `application/octet-stream`.
pub(crate) fn is_binary(headers: &HeaderMap) -> bool {
    let media = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
    media.is_some_and(|media| media.trim().eq_ignore_ascii_case("application/octet-stream"))
}

/// The size of a binary body that is too large to be read at once.
pub fn streamed_bytes(headers: &HeaderMap, limits: &Limits) -> Option<u64> {
    let is_large = |bytes: &u64| *bytes > limits.body_bytes_max as u64 && is_binary(headers);
    content_length(headers).filter(is_large)
}

/// The next bytes of a body that has not ended. They must arrive before `deadline`.
pub async fn next_chunk(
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
pub async fn receive(
    request: &HttpRequest,
    payload: web::Payload,
    limits: &Limits,
) -> Result<Received, Problem> {
    let expected = content_length(request.headers()).unwrap_or(limits.body_bytes_max as u64);
    if expected > limits.body_bytes_max as u64 {
        return Err(too_large(limits));
    }
    let quota_owner = quota_owner_of(request);
    let received = Received::new(limits, quota_owner, expected as usize);
    let announced = content_length(request.headers()).unwrap_or(0);
    let reading = receive_chunks(payload, received, quota_owner, announced, limits);
    let reading = tokio::time::timeout(limits.request_timeout, reading);
    let mut received = reading.await.unwrap_or_else(|_| {
        Err(Problem::new(ProblemCode::RequestTimeout, "the body did not come in time"))
    })?;
    received.turn = limits.throttle.turn(quota_owner, received.bytes.len() as u64).await;
    recheck(request)?;
    Ok(received)
}

/// A client that holds back its body must not be able to use a revoked key.
fn recheck(request: &HttpRequest) -> Result<(), Problem> {
    let caller = request.extensions().get::<Caller>().copied();
    match (caller, request.app_data::<web::Data<AppState>>()) {
        (Some(caller), Some(state)) => access::recheck(state, caller),
        _ => Ok(()),
    }
}

async fn receive_chunks(
    mut payload: web::Payload,
    mut received: Received,
    quota_owner: QuotaOwner,
    announced: u64,
    limits: &Limits,
) -> Result<Received, Problem> {
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(unreadable)?;
        if received.bytes.len() + chunk.len() > limits.body_bytes_max {
            return Err(too_large(limits));
        }
        received.append(&chunk)?;
        limits.throttle.pace(quota_owner, announced.max(received.bytes.len() as u64)).await;
    }
    Ok(received)
}

fn too_large(limits: &Limits) -> Problem {
    let max = limits.body_bytes_max;
    let detail = format!("the body may have at most {max} bytes (http.body_limit_bytes)");
    Problem::new(ProblemCode::BodyTooLarge, detail)
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_actors::runtime::Shares;
    use zkpnet_ledger::TenantId;

    const CAPACITY: usize = 4_000;

    fn limits() -> Limits {
        let limits = Limits::new(1 << 20, Duration::ZERO, Duration::ZERO);
        Limits { body_capacity: Shares::with_reserve(CAPACITY), ..limits }
    }

    fn body(limits: &Limits, tenant: u64, bytes: usize) -> Option<Received> {
        let mut received = Received::new(limits, QuotaOwner::Tenant(TenantId(tenant)), bytes);
        vec![0; bytes].chunks(100).try_for_each(|chunk| received.append(chunk)).ok()?;
        Some(received)
    }

    #[test]
    fn a_body_takes_what_it_has_beyond_the_free_bytes_and_no_spare_capacity() {
        let limits = limits();
        assert!(body(&limits, 1, BODY_UNMETERED_BYTES + CAPACITY + 1).is_none());
        let received = body(&limits, 1, BODY_UNMETERED_BYTES + CAPACITY).unwrap();
        assert_eq!(received.bytes.capacity(), BODY_UNMETERED_BYTES + CAPACITY);
    }

    #[tokio::test]
    async fn the_content_of_a_compressed_body_takes_a_share() {
        let limits = limits();
        let quota_owner = QuotaOwner::Tenant(TenantId(1));
        let content = async |bytes: usize| {
            let level = ruzstd::encoding::CompressionLevel::Fastest;
            let frame = ruzstd::encoding::compress_to_vec(vec![b' '; bytes].as_slice(), level);
            let mut compressed = Received::new(&limits, quota_owner, frame.len());
            compressed.append(&frame).unwrap();
            decompressed(compressed, &limits, quota_owner).await
        };
        let refused = content(BODY_UNMETERED_BYTES + CAPACITY + 1).await.err().unwrap();
        assert_eq!(refused.code, ProblemCode::Overloaded);
        let held = content(BODY_UNMETERED_BYTES + CAPACITY).await.unwrap();
        assert_eq!(held.bytes.len(), BODY_UNMETERED_BYTES + CAPACITY);
        assert!(body(&limits, 1, BODY_UNMETERED_BYTES + 1).is_none());
    }

    #[test]
    fn a_tenant_that_has_its_share_leaves_room_for_its_small_bodies_and_for_other_tenants() {
        let limits = limits();
        let _held = body(&limits, 1, BODY_UNMETERED_BYTES + CAPACITY).unwrap();
        assert!(body(&limits, 1, BODY_UNMETERED_BYTES + 1).is_none());
        assert!(body(&limits, 1, BODY_UNMETERED_BYTES).is_some());
        assert!(body(&limits, 2, BODY_UNMETERED_BYTES + CAPACITY / 2).is_some());
    }
}
