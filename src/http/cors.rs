//! Lets web pages of `http.cors_origins` use the API from a browser (CORS).
//!
//! A browser shows an answer to a page of another origin only if headers of the answer allow it.
//! Before it sends an unusual method or header for such a page, it asks for permission with a
//! request of its own, the preflight. A preflight has no API key, so it is answered before
//! authentication.

use actix_web::HttpResponse;
use actix_web::dev::ServiceRequest;
use actix_web::http::Method;
use actix_web::http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_METHOD, HeaderMap, HeaderName, HeaderValue, ORIGIN, VARY,
};

/// The methods of the API.
const METHODS: &str = "GET, HEAD, POST, PUT, DELETE";
/// The request headers that a page may set.
const REQUEST_HEADERS: &str = "authorization, content-range, content-type, idempotency-key, last-event-id, prefer, \
     sindri-client, x-commit-index";
/// The headers of answers that a page may read, besides those that it may always read.
const ANSWER_HEADERS: &str = "ratelimit, ratelimit-policy, retry-after, location, x-commit-index, x-request-id, \
     idempotent-replayed";
/// For how many seconds a browser may remember the answer to a preflight.
const REMEMBERED_SECONDS: &str = "3600";

/// The headers that tell the browser whether the page may read the answer.
pub(super) type CorsHeaders = Vec<(HeaderName, HeaderValue)>;

/// The origins of the pages that may use the API. `*` stands for all.
pub(super) struct Cors(Vec<String>);

impl Cors {
    pub(super) fn new(origins: &[String]) -> Self {
        Self(origins.to_vec())
    }

    /// The headers for every answer to a request with these headers.
    pub(super) fn answer_to(&self, request: &HeaderMap) -> CorsHeaders {
        if self.0.is_empty() {
            return Vec::new();
        }
        // A cache must not give one page the answer for another.
        let mut headers = vec![(VARY, HeaderValue::from_static("Origin"))];
        let Some(origin) = request.get(ORIGIN) else { return headers };
        if self.0.iter().any(|allowed| allowed == "*") {
            headers.push((ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*")));
        } else if self.0.iter().any(|allowed| allowed.as_bytes() == origin.as_bytes()) {
            headers.push((ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone()));
            headers.push((ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true")));
        } else {
            return headers;
        }
        headers.push((ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(ANSWER_HEADERS)));
        headers
    }
}

/// Whether the request comes from a page that may use the API.
pub(super) fn is_allowed(response: &[(HeaderName, HeaderValue)]) -> bool {
    response.iter().any(|(name, _)| *name == ACCESS_CONTROL_ALLOW_ORIGIN)
}

/// The answer to the request if it is the preflight of a page that may use the API.
pub(super) fn preflight(
    request: &ServiceRequest,
    response: &[(HeaderName, HeaderValue)],
) -> Option<HttpResponse> {
    let is_preflight = request.method() == Method::OPTIONS
        && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    (is_preflight && is_allowed(response)).then(|| {
        HttpResponse::NoContent()
            .insert_header((ACCESS_CONTROL_ALLOW_METHODS, METHODS))
            .insert_header((ACCESS_CONTROL_ALLOW_HEADERS, REQUEST_HEADERS))
            .insert_header((ACCESS_CONTROL_MAX_AGE, REMEMBERED_SECONDS))
            .finish()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The allowed origin of an answer, and whether the page may send credentials.
    fn response(origins: &[&str], page: &'static str) -> (String, bool) {
        let origins: Vec<String> = origins.iter().map(|&origin| origin.to_owned()).collect();
        let mut request = HeaderMap::new();
        request.insert(ORIGIN, HeaderValue::from_static(page));
        let headers = Cors::new(&origins).answer_to(&request);
        let value = |wanted: HeaderName| {
            let found = headers.iter().find(|(name, _)| *name == wanted);
            found.map(|(_, value)| String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        assert_eq!(value(VARY).is_some(), !origins.is_empty());
        let credentials = value(ACCESS_CONTROL_ALLOW_CREDENTIALS);
        (value(ACCESS_CONTROL_ALLOW_ORIGIN).unwrap_or_default(), credentials.is_some())
    }

    #[test]
    fn only_pages_of_the_listed_origins_may_read_answers() {
        let app = "https://app.example.com";
        assert_eq!(response(&[], app), (String::new(), false));
        assert_eq!(response(&["http://localhost:3000", app], app), (app.to_owned(), true));
        assert_eq!(response(&["*"], app), ("*".to_owned(), false));
        assert_eq!(response(&["*", app], app), ("*".to_owned(), false));
        for other in [
            "http://app.example.com",
            "https://app.example.com:8443",
            "https://app.example.com.evil.example",
            "https://evil.example",
            "null",
        ] {
            assert_eq!(response(&[app], other), (String::new(), false), "{other}");
        }
    }
}
