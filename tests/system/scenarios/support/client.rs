//! Sends requests to one server, and interprets its answers.

use super::statements;
use crate::scenarios::history::{Phase, Reply};
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::time::Duration;
use zkpnet_test_support::{self as shared, Response};

/// Why there is no answer.
#[derive(Debug)]
#[expect(dead_code, reason = "the causes are shown when a test fails")]
pub(crate) enum NoResponse {
    /// No connection was established, so nothing was sent.
    NotAsked(String),
    /// The request was sent, perhaps in part, and no answer arrived in time.
    Lost(String),
}

/// A client of one address. It does not retry.
#[derive(Clone)]
pub(crate) struct Client(shared::Client);

impl Client {
    /// Each request fails after `limit`.
    pub(crate) fn new(address: &str, limit: Duration) -> Self {
        let connect = Duration::from_millis(500).min(limit);
        Self(shared::Client::with_limits(address, connect, limit))
    }

    pub(crate) fn get(&self, path: &str) -> Result<Response, NoResponse> {
        self.0.get(path).map_err(NoResponse::from)
    }

    pub(crate) fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: &Value,
    ) -> Result<Response, NoResponse> {
        self.0.post(path, headers, body).map_err(NoResponse::from)
    }

    /// Sends the piece that begins at byte `first` of a file of `total` bytes.
    pub(crate) fn upload(
        &self,
        digest: &str,
        (first, total): (usize, usize),
        chunk: &[u8],
    ) -> Result<Response, NoResponse> {
        let range = format!("bytes {first}-{}/{total}", first + chunk.len() - 1);
        let path = format!("/api/v1/uploads/{digest}");
        self.0.send("PUT", &path, &[("content-range", &range)], chunk).map_err(NoResponse::from)
    }

    /// Submits the task of this number, which no other submission has, under this key.
    pub(crate) fn submit(&self, key: &str, number: u64) -> Reply {
        let request = statements::request(number);
        // The service caches no results, so only the key connects a repetition with the first
        // submission.
        let headers = [("Idempotency-Key", key), ("content-type", request.content_type)];
        let response = match self.0.send("POST", &request.path, &headers, &request.body) {
            Ok(response) => response,
            Err(error) => return NoResponse::from(error).into(),
        };
        match response.status {
            200 | 202 => Reply::Taken(text(&response.body["task_id"])),
            _ => not_done(&response),
        }
    }

    /// Submits several tasks at once, each under its key. Returns the reply for each.
    pub(crate) fn submit_batch(&self, batch: &[(String, u64)]) -> Vec<Reply> {
        let item = |(key, number): &(String, u64)| statements::batch_item(key, *number);
        let body = json!({"tasks": Vec::from_iter(batch.iter().map(item))});
        match self.post("/api/v1/tasks/batch", &[], &body) {
            Ok(response) if response.status == 202 => {
                let ids = &response.body["task_ids"];
                (0..batch.len()).map(|position| Reply::Taken(text(&ids[position]))).collect()
            }
            Ok(response) => vec![not_done(&response); batch.len()],
            Err(none) => vec![none.into(); batch.len()],
        }
    }

    /// Makes a blocking call. Returns its proof, if it gets one.
    pub(super) fn call(&self, path: &str, inputs: &Value) -> Option<Value> {
        let response = self.post(path, &[], inputs).ok()?;
        if response.status != 200 {
            not_done(&response);
        }
        (response.status == 200).then_some(response.body)
    }

    /// Asks for a task's status. `query` is appended to the path.
    pub(crate) fn look(&self, task: &str, query: &str) -> (Reply, Value) {
        let response = match self.get(&format!("/api/v1/tasks/{task}{query}")) {
            Ok(response) => response,
            Err(none) => return (none.into(), Value::Null),
        };
        let reply = match (response.status, response.body["status"].as_str()) {
            (200, Some("pending" | "assigned" | "in_progress")) => {
                Reply::Seen(task.to_owned(), Phase::Open)
            }
            (200, Some("completed")) => {
                Reply::Seen(task.to_owned(), Phase::Completed(Some(text(&response.body["proof"]))))
            }
            (200, Some("failed")) => Reply::Seen(task.to_owned(), Phase::Failed),
            (200, Some("cancelled")) => Reply::Seen(task.to_owned(), Phase::Cancelled),
            (404, _) if response.body["code"] == "unknown_task" => Reply::NotThere,
            _ => not_done(&response),
        };
        (reply, response.body)
    }

    pub(crate) fn cancel(&self, task: &str) -> Reply {
        let response = match self.post(&format!("/api/v1/tasks/{task}/cancel"), &[], &json!({})) {
            Ok(response) => response,
            Err(none) => return none.into(),
        };
        match (response.status, response.body["code"].as_str()) {
            (200 | 202, _) => Reply::Withdrawn,
            (409, Some("task_finished")) => Reply::TooLate,
            (404, Some("unknown_task")) => Reply::NotThere,
            _ => not_done(&response),
        }
    }
}

/// Interprets an answer that is not a success. It must be one that `docs/api.md` tells clients to
/// retry. The history then shows whether a refused request has really done nothing.
fn not_done(response: &Response) -> Reply {
    match (response.status, response.body["code"].as_str()) {
        (503, Some("outcome_unknown" | "still_checking")) => Reply::Unknown,
        (429 | 503, Some(_)) if response.header("retry-after").is_some() => Reply::Refused,
        // A node was frozen while the body arrived.
        (408, Some("request_timeout")) => Reply::Refused,
        _ => panic!("an error that clients do not retry: {} {}", response.status, response.text),
    }
}

impl From<NoResponse> for Reply {
    fn from(none: NoResponse) -> Self {
        match none {
            NoResponse::NotAsked(_) => Reply::Refused,
            NoResponse::Lost(_) => Reply::Unknown,
        }
    }
}

impl From<ureq::Error> for NoResponse {
    fn from(error: ureq::Error) -> Self {
        let is_refused = |cause: &std::io::Error| cause.kind() == ErrorKind::ConnectionRefused;
        match &error {
            ureq::Error::ConnectionFailed | ureq::Error::Timeout(ureq::Timeout::Connect) => {
                Self::NotAsked(error.to_string())
            }
            ureq::Error::Io(cause) if is_refused(cause) => Self::NotAsked(error.to_string()),
            _ => Self::Lost(error.to_string()),
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}")).to_owned()
}
