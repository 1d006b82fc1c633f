//! The id and the trace of a request.

use crate::problem::{Problem, X_REQUEST_ID};
use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::{FromRequest, HttpMessage, HttpRequest};
use std::future::{Ready, ready};
use zkpnet_base::telemetry::trace::TraceContext;

pub const TRACEPARENT: &str = "traceparent";
const LENGTH_MAX: usize = 128;

/// The id of the current request. As an extractor it returns the id that the middleware in
/// `observe` has stored.
#[derive(Clone, Debug)]
pub struct RequestId(pub String);

impl RequestId {
    /// Returns the client's id if it has 1 to 128 visible ASCII characters, otherwise a new UUID.
    /// Spaces are not allowed, because they would break the fields of a log line.
    pub(crate) fn of(header: Option<&[u8]>) -> Self {
        let is_sane = |id: &&[u8]| {
            (1..=LENGTH_MAX).contains(&id.len()) && id.iter().all(u8::is_ascii_graphic)
        };
        let taken = header.filter(is_sane).and_then(|id| std::str::from_utf8(id).ok());
        Self(taken.map_or_else(|| uuid::Uuid::now_v7().to_string(), str::to_owned))
    }

    pub(crate) fn from_headers(headers: &HeaderMap) -> Self {
        Self::of(headers.get(X_REQUEST_ID).map(|value| value.as_bytes()))
    }
}

impl FromRequest for RequestId {
    type Error = Problem;
    type Future = Ready<Result<Self, Problem>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let id = request.extensions().get::<Self>().cloned();
        ready(Ok(id.unwrap_or_else(|| Self::from_headers(request.headers()))))
    }
}

/// Returns the request's trace. Starts a new one if the header is missing, invalid, or present more
/// than once.
pub(crate) fn context_of(headers: &HeaderMap) -> TraceContext {
    brought(headers).unwrap_or_else(TraceContext::new_trace)
}

fn brought(headers: &HeaderMap) -> Option<TraceContext> {
    let mut values = headers.get_all(TRACEPARENT);
    let value = values.next()?;
    // The recommendation says to ignore the header if it occurs more than once.
    if values.next().is_some() { None } else { TraceContext::parse(value.as_bytes()) }
}

/// Returns the span of the current request, which the middleware in `observe` has stored.
pub fn span_of(request: &impl HttpMessage) -> TraceContext {
    let span = request.extensions().get::<TraceContext>().copied();
    span.unwrap_or_else(TraceContext::new_trace)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::{HeaderName, HeaderValue};

    #[test]
    fn an_id_that_could_spoil_a_log_is_replaced() {
        for wrong in [&b""[..], b"two words", b"line\nbreak", b"\xff\xfe", &[b'a'; 129]] {
            let made = RequestId::of(Some(wrong));
            assert!(uuid::Uuid::try_parse(&made.0).is_ok(), "{wrong:?} gave {made:?}");
        }
        assert_eq!(RequestId::of(Some(&[b'a'; 128])).0.len(), 128);
        assert_eq!(RequestId::of(Some(b"abc/1:2")).0, "abc/1:2");
    }

    #[test]
    fn two_requests_without_an_id_get_different_ones() {
        assert_ne!(RequestId::of(None).0, RequestId::of(None).0);
    }

    #[test]
    fn two_parents_are_as_good_as_none() {
        let text = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let name = HeaderName::from_static(TRACEPARENT);
        let value = HeaderValue::from_static(text);
        let mut headers = HeaderMap::new();
        assert_eq!(brought(&headers), None);
        headers.append(name.clone(), value.clone());
        assert_eq!(brought(&headers).unwrap().traceparent().unwrap(), text);
        headers.append(name, value);
        assert_eq!(brought(&headers), None);
        assert_ne!(context_of(&headers).trace().to_string(), text[3..35]);
    }
}
