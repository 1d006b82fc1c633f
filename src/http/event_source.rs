//! What a browser's `EventSource` needs and programs do not.
//!
//! It cannot set headers, so its login cookie must count without `X-Requested-With`. And it gives
//! up for good after any status but 200, so an outage must look like a stream that ends at once.
//!
//! The node that the browser talks to does both. A gateway does not pass `Cache-Control` on, so it
//! still gets the real status from a coordinator, and can try another one.

use actix_web::HttpResponse;
use actix_web::body::BoxBody;
use actix_web::dev::ServiceRequest;
use actix_web::http::header::{
    ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, RETRY_AFTER, USER_AGENT,
};
use actix_web::http::{Method, StatusCode};

/// The type of an answer that is a stream of events.
pub(super) const EVENT_STREAM: &str = "text/event-stream";

/// Whether an `EventSource` of a browser has sent this request. `Sec-Fetch-*` cannot tell, because
/// browsers omit it over plain HTTP. Ask before a login has become an `Authorization` header.
pub(super) fn is_sender(request: &ServiceRequest, route: &str) -> bool {
    let headers = request.headers();
    let value = |name| headers.get(name).map(HeaderValue::as_bytes).unwrap_or_default();
    matches!(route, "/api/v1/events" | "/api/v1/tasks/{id}/events")
        && request.method() == Method::GET
        && value(ACCEPT) == EVENT_STREAM.as_bytes()
        && value(CACHE_CONTROL) == b"no-cache"
        && value(USER_AGENT).starts_with(b"Mozilla/")
        && !headers.contains_key(AUTHORIZATION)
        && !headers.contains_key("x-requested-with")
}

/// Whether the same request may succeed later.
pub(super) fn is_temporary(status: StatusCode) -> bool {
    matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS)
}

/// Turns a temporary refusal into a stream without events, after which the browser connects again.
pub(super) fn come_again(mut refusal: HttpResponse) -> HttpResponse {
    let status = std::mem::replace(refusal.status_mut(), StatusCode::OK).as_u16();
    let headers = refusal.headers_mut();
    let pause = headers.remove(RETRY_AFTER).next();
    let seconds: u32 = pause.and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(1);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(EVENT_STREAM));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // No empty line follows. By the HTML standard, it could clear the id of the last event.
    let text = format!(": status {status}\nretry: {}\n", seconds.saturating_mul(1000));
    refusal.set_body(BoxBody::new(text))
}
