//! Decides whether an answer is final or the request should be tried again, and for how long.
//!
//! Only errors of the server, 408 and 429 can lead to another attempt. Every other answer is final,
//! including refusals.

use crate::coordinators::Reply;
use hyper::StatusCode;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::common::Pause;
use zkpnet_http::{PROBLEM_CODE_HEADER, Problem, ProblemCode};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplyClass {
    /// Forward the answer to the client.
    Final,
    /// This coordinator cannot fulfil the request, but another one may. Nothing was stored.
    Elsewhere,
    /// This coordinator cannot fulfil the request now. Nothing was stored. A retry helps only if
    /// the reason is that the coordinator starts, stops or has lost its leadership.
    Unavailable,
    /// This coordinator has no capacity now. Nothing was stored.
    Busy,
    /// The request may have been fulfilled.
    Unknown,
    /// An internal error of this coordinator.
    Defect,
}

#[derive(Deserialize)]
struct Code<'a> {
    #[serde(borrow)]
    code: Option<&'a str>,
}

pub(super) fn classify(reply: &Reply) -> ReplyClass {
    match reply.status() {
        // The gateway had the whole request, so the delay was not the client's.
        StatusCode::REQUEST_TIMEOUT => ReplyClass::Elsewhere,
        StatusCode::TOO_MANY_REQUESTS => ReplyClass::Busy,
        StatusCode::SERVICE_UNAVAILABLE => match code(reply) {
            Some("no_leader") => ReplyClass::Elsewhere,
            Some("unavailable") => ReplyClass::Unavailable,
            Some("overloaded" | "archive_behind" | "storage_low" | "archive_unavailable") => {
                ReplyClass::Busy
            }
            // The client shows the progress, and repeats the request itself.
            Some("still_checking") => ReplyClass::Final,
            // Only the codes above guarantee that nothing was stored.
            _ => ReplyClass::Unknown,
        },
        StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT => ReplyClass::Unknown,
        status if status.is_server_error() => ReplyClass::Defect,
        _ => ReplyClass::Final,
    }
}

fn code(reply: &Reply) -> Option<&str> {
    // An error of the dashboard is a page.
    if let Some(code) = reply.headers().get(PROBLEM_CODE_HEADER) {
        return code.to_str().ok();
    }
    serde_json::from_slice::<Code<'_>>(reply.body()).ok()?.code
}

#[derive(Deserialize)]
struct Reason {
    code: ProblemCode,
    detail: String,
}

/// The coordinator's reason for an error of the service, for the gateway's log.
pub(super) fn problem_in(reply: &Reply) -> Option<Problem> {
    let status = reply.status();
    if !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS {
        return None;
    }
    let Reason { code, detail } = serde_json::from_slice(reply.body()).ok()?;
    Some(Problem::new(code, detail))
}

/// The pause between two attempts. After an election a client waits at most this much longer.
const PAUSE: Pause = Pause::new(Duration::from_millis(20), Duration::from_millis(250));

/// The retry policy of a request: how long to try again, and with which backoff. The time starts
/// with the first failure.
#[derive(Clone, Debug)]
pub(super) struct RetryPolicy {
    limit: Duration,
    until: Option<Instant>,
    pause: Pause,
}

impl RetryPolicy {
    pub(super) const fn new(limit: Duration) -> Self {
        Self { limit, until: None, pause: PAUSE }
    }

    /// Whether there is time left for another attempt.
    pub(super) fn lasts(&mut self) -> bool {
        let now = Instant::now();
        now < *self.until.get_or_insert(now + self.limit)
    }

    /// Waits until the next attempt is due. Returns `false` when the time is over. The first retry
    /// follows at once, because most failures affect only one coordinator.
    pub(super) async fn another(&mut self) -> bool {
        let Some(until) = self.until else { return self.lasts() };
        let now = Instant::now();
        if now >= until {
            return false;
        }
        tokio::time::sleep(self.pause.next_length().min(until - now)).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use hyper::header::HeaderValue;

    #[test]
    fn only_what_says_that_nothing_was_stored_is_believed_to_mean_it() {
        let cases = [
            (202, "", ReplyClass::Final),
            (409, r#"{"code":"task_finished"}"#, ReplyClass::Final),
            (429, r#"{"code":"limit_reached"}"#, ReplyClass::Busy),
            (500, r#"{"code":"internal"}"#, ReplyClass::Defect),
            (502, "", ReplyClass::Unknown),
            (503, r#"{"code":"no_leader"}"#, ReplyClass::Elsewhere),
            (503, r#"{"code":"unavailable"}"#, ReplyClass::Unavailable),
            (503, r#"{"code":"overloaded"}"#, ReplyClass::Busy),
            (503, r#"{"code":"archive_behind"}"#, ReplyClass::Busy),
            (503, r#"{"code":"storage_low"}"#, ReplyClass::Busy),
            (503, r#"{"code":"archive_unavailable"}"#, ReplyClass::Busy),
            (503, r#"{"code":"outcome_unknown"}"#, ReplyClass::Unknown),
            (503, r#"{"code":"still_checking"}"#, ReplyClass::Final),
            (503, r#"{"code":7}"#, ReplyClass::Unknown),
            (503, "<html>", ReplyClass::Unknown),
        ];
        for (status, body, expected) in cases {
            let mut reply = Reply::new(Bytes::from_static(body.as_bytes()));
            *reply.status_mut() = StatusCode::from_u16(status).unwrap_or_default();
            assert_eq!(classify(&reply), expected, "{status} {body}");
        }
        let mut page = Reply::new(Bytes::from_static(b"<html>"));
        *page.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        page.headers_mut().insert(PROBLEM_CODE_HEADER, HeaderValue::from_static("overloaded"));
        assert_eq!(classify(&page), ReplyClass::Busy);
    }
}
