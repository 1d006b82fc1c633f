//! Refuses the options that a route of the API would otherwise ignore.
//!
//! The OpenAPI description says which parameters, headers and body each operation takes. So a
//! handler gets an option only if it declares it. Probes and the dashboard's pages are exempt,
//! because monitors and links add parameters of their own.

use super::openapi::openapi_json;
use crate::access::{self, Permission};
use crate::api::tasks::read::requested_wait;
use crate::problem::{Problem, ProblemCode};
use crate::request::{Query, content_length};
use crate::state::AppState;
use actix_web::dev::ServiceRequest;
use actix_web::http::Method;
use actix_web::http::header::CONTENT_ENCODING;
use actix_web::web;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Headers that change what a request means.
const OPTION_HEADERS: [&str; 3] = ["Content-Range", "If-Match", "X-Commit-Index"];
const IDEMPOTENCY_KEY: &str = "Idempotency-Key";
/// Writes with POST whose repetition has no further effect. They need not read an idempotency key
/// to obey it.
const IDEMPOTENT: [&str; 9] = [
    "/api/v1/tasks/cancel",
    "/api/v1/tasks/delete",
    "/api/v1/tasks/{id}/cancel",
    "/api/v1/circuits",
    "/api/v1/circuits/{id}/check",
    "/api/v1/circuits/{id}/replace-key",
    "/api/v1/circuits/{id}/rollback",
    "/api/v1/cluster/files/accept-loss",
    "/api/v1/webhooks/{id}/deliveries/{message}/redeliver",
];
/// Some HTTP libraries send `{}` or `null` where there is no body.
const EMPTY_BODY_BYTES_MAX: u64 = 4;

/// What an operation declares.
struct Operation {
    parameters: Vec<String>,
    headers: Vec<String>,
    has_body: bool,
}

/// By route, and then by method.
static OPERATIONS: LazyLock<BTreeMap<String, BTreeMap<String, Operation>>> = LazyLock::new(|| {
    let description: Value = serde_json::from_str(openapi_json()).unwrap_or_default();
    let by_method = |path: &Value| {
        let operations = path.as_object().into_iter().flatten();
        operations.map(|(method, json)| (method.to_uppercase(), Operation::new(json))).collect()
    };
    let paths = description["paths"].as_object().into_iter().flatten();
    paths.map(|(route, path)| (route.clone(), by_method(path))).collect()
});

/// Fails if the request has an option that its route does not take.
pub(super) fn check(request: &ServiceRequest, route: &str) -> Result<(), Problem> {
    let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
    if access::rule(method, route) == Some(Permission::None) {
        return Ok(());
    }
    let Some(operation) = OPERATIONS.get(route).and_then(|path| path.get(method)) else {
        return Ok(());
    };
    operation.check_query(request)?;
    operation.check_headers(request, route)?;
    operation.check_body(request)
}

impl Operation {
    fn new(json: &Value) -> Self {
        let names = |position: &str| {
            let all = json["parameters"].as_array().into_iter().flatten();
            let own = all.filter(|parameter| parameter["in"] == position);
            let names = own.filter_map(|parameter| parameter["name"].as_str());
            names.map(|name| name.replace(".NAME", ".*")).collect()
        };
        let has_body = json.get("requestBody").is_some();
        Self { parameters: names("query"), headers: names("header"), has_body }
    }

    fn check_query(&self, request: &ServiceRequest) -> Result<(), Problem> {
        // A gateway reads only `wait`. It passes the rest on to a coordinator, which may be newer.
        let is_gateway = request.app_data::<web::Data<AppState>>().is_none();
        let known = self.parameters.iter().map(String::as_str).chain(is_gateway.then_some("*"));
        let mut query = Query::of(request.request(), &known.collect::<Vec<_>>())?;
        let has_wait = query.take("wait").is_some();
        if has_wait && requested_wait(request.query_string()).is_none() {
            return Err(Problem::field("wait", "must be a duration such as 500ms, 30s or 1m"));
        }
        Ok(())
    }

    fn check_headers(&self, request: &ServiceRequest, route: &str) -> Result<(), Problem> {
        let is_unread = |name: &str| request.headers().contains_key(name) && !self.reads(name);
        if let Some(name) = OPTION_HEADERS.into_iter().find(|name| is_unread(name)) {
            return Err(Problem::field(name, "has no meaning for this path; leave it out"));
        }
        let is_idempotent = request.method() != Method::POST
            || access::is_read(request.method(), route)
            || IDEMPOTENT.contains(&route);
        if !is_idempotent && is_unread(IDEMPOTENCY_KEY) {
            let reason = "cannot make this request safe to repeat; leave it out";
            return Err(Problem::field(IDEMPOTENCY_KEY, reason));
        }
        Ok(())
    }

    fn check_body(&self, request: &ServiceRequest) -> Result<(), Problem> {
        if !self.has_body {
            // The handlers of POST read their body, even if it must be empty.
            let bytes = content_length(request.headers()).unwrap_or(0);
            return match request.method() != Method::POST && bytes > EMPTY_BODY_BYTES_MAX {
                true => Err(Problem::field("body", "must be empty or an empty object")),
                false => Ok(()),
            };
        }
        let takes_zstd = self.reads(CONTENT_ENCODING.as_str());
        let is_known = |name: &[u8]| {
            name.eq_ignore_ascii_case(b"identity")
                || (takes_zstd && name.eq_ignore_ascii_case(b"zstd"))
        };
        if request.headers().get_all(CONTENT_ENCODING).all(|name| is_known(name.as_bytes())) {
            return Ok(());
        }
        let detail = match takes_zstd {
            true => "the body must be compressed with zstd, or not at all",
            false => "the body must not be compressed",
        };
        Err(Problem::new(ProblemCode::UnsupportedMediaType, detail))
    }

    fn reads(&self, header: &str) -> bool {
        self.headers.iter().any(|name| name.eq_ignore_ascii_case(header))
    }
}
