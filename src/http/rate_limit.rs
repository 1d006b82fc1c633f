//! What a tenant has left of its submissions, and the headers that tell it.

use actix_web::http::header::{HeaderName, HeaderValue};
use std::time::Duration;

/// The time for which submissions are counted.
pub(super) const WINDOW: Duration = Duration::from_secs(60);

/// How many submissions a tenant has left, for the answer's `RateLimit` headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RateLimit {
    pub(super) per_minute: u64,
    pub(super) left: u64,
    pub(super) resets_in: Duration,
}

impl RateLimit {
    /// The headers of draft-ietf-httpapi-ratelimit-headers.
    pub(super) fn headers(&self) -> [(HeaderName, HeaderValue); 2] {
        let Self { per_minute, left, resets_in } = self;
        let policy = format!("\"submissions\";q={per_minute};w={}", WINDOW.as_secs());
        let limit = format!("\"submissions\";r={left};t={}", resets_in.as_secs() + 1);
        // Numbers and quotes are valid in a header.
        let value =
            |text: String| HeaderValue::from_str(&text).unwrap_or(HeaderValue::from_static(""));
        [
            (HeaderName::from_static("ratelimit-policy"), value(policy)),
            (HeaderName::from_static("ratelimit"), value(limit)),
        ]
    }
}
