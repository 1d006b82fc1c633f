//! `GET /api/v1/events` and `GET /api/v1/tasks/{id}/events`: changes of tasks, as server-sent
//! events.
//!
//! The id of an event names the cluster and a place in its ledger. All coordinators know the same
//! places, so a client that sends its last id can go on at any of them.
//!
//! A stream lasts longer than a request may otherwise take. It ends when the caller's API key does,
//! when the node shuts down, and when the node has lost the cluster. The client then connects
//! again.

use super::call::{ApiResult, Call};
use super::tasks::document::meta;
use super::tasks::read::take_filter;
use super::tasks::task_id;
use crate::access::{self, Caller};
use crate::event_source::EVENT_STREAM;
use crate::problem::Problem;
use crate::request::Query;
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::http::Method;
use actix_web::http::header::HeaderName;
use actix_web::web::Path;
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::tasks::{AttemptUpdate, Changes, TaskChange};
use zkpnet_api::{EventDocument, StatusName};
use zkpnet_ledger::{ChangeId, LogIndex, TaskFilter, TaskStatus};

const LAST_EVENT_ID: &str = "Last-Event-ID";
/// Tells nginx to pass on each event at once.
const X_ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");
/// Browsers wait this long before they connect again.
const RETRY_MS: u32 = 1000;
/// A comment is sent when nothing else was sent for this long. It shows both sides that the
/// connection is alive, and keeps proxies from closing it.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// How often a stream checks whether it may go on.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A stream ends when its node has had no leader for this long. Another coordinator may have one.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// The longest stream of a caller with a token of the identity provider. Its next request shows
/// whether it still has a valid one.
const TOKEN_STREAM_MAX: Duration = Duration::from_secs(300);
/// How many characters of the cluster's id are in the ids of events.
const CLUSTER_LENGTH: usize = 8;
/// The most reads of a paced stream at one tick. One read has at most 100 changes.
const READS_PER_TICK: usize = 10;

fn event_document(change: &TaskChange, timing_visibility: &TimingVisibility) -> EventDocument {
    EventDocument {
        task_id: change.task.to_string(),
        status: change.status.into(),
        change: match change.status {
            TaskStatus::Pending if change.attempt.0 == 0 => "submitted",
            TaskStatus::Pending => "requeued",
            TaskStatus::InProgress => "started",
            other => other.as_str(),
        }
        .to_owned(),
        circuit: change.circuit.name().to_owned(),
        attempts: change.attempt.0,
        time: timing_visibility.of_submitter(change.submitted_by.as_ref()).text(change.at),
        meta: BTreeMap::new(),
    }
}

/// Follow all tasks
///
/// Server-sent events about the tasks of the API key's tenant, from now on, or after
/// `Last-Event-ID`. A task that changed several times since then has one event with its latest
/// state. If the changes since then are no longer known, there is an event `reset`: read the list
/// of tasks. The stream goes on after that event.
///
/// In place of 429 and 503, a browser's `EventSource` gets a stream that ends at once.
#[utoipa::path(
    get, path = "/api/v1/events", tag = "tasks", operation_id = "followTasks",
    params(
        ("status" = Option<StatusName>, Query, description = "Only tasks that have this status now"),
        ("circuit" = Option<String>, Query, description = "Only tasks of this circuit"),
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.order=4711`. Repeat it for other labels; \
                           all of them must match"),
        ("Last-Event-ID" = Option<String>, Header,
            description = "The id of the last event that the client received, from any coordinator")
    ),
    responses(
        (status = 200, description = "Events `task` and `reset`", body = EventDocument,
            content_type = "text/event-stream"),
        (status = 400, description = "`Last-Event-ID` is not the id of an event"),
        (status = 429, description = "The tenant has too many streams at this node")
    )
)]
pub(crate) async fn follow_tasks(call: Call) -> ApiResult {
    let mut query = Query::of(&call.request, &["status", "circuit", "meta.*"])?;
    let filter = take_filter(&mut query, &call.caller)?;
    let cluster = cluster(&call.state);
    let after = last_event_id(&call.request, &cluster)?;
    let changes = call.state.tasks.changes(call.caller.tenant, after).await?;
    let stream = Stream::new(changes, &call, cluster);
    Ok(respond(&call.request, Stream { filter, ..stream }))
}

/// Follow a task
///
/// Server-sent events about one task. The first event has the task's present state, and the stream
/// ends after the task has ended. If the client has seen that already, the answer is 204, which
/// keeps browsers from connecting again.
///
/// In place of 429 and 503, a browser's `EventSource` gets a stream that ends at once.
#[utoipa::path(
    get, path = "/api/v1/tasks/{id}/events", tag = "tasks", operation_id = "followTask",
    params(
        ("id" = String, Path, description = "The task's id"),
        ("Last-Event-ID" = Option<String>, Header,
            description = "The id of the last event that the client received, from any coordinator")
    ),
    responses(
        (status = 200, description = "Events `task`", body = EventDocument,
            content_type = "text/event-stream"),
        (status = 204, description = "The task has ended, and `Last-Event-ID` is its last event"),
        (status = 400, description = "`Last-Event-ID` is not the id of an event"),
        (status = 404, description = "There is no such task"),
        (status = 429, description = "The tenant has too many streams at this node")
    )
)]
pub(crate) async fn follow_task(call: Call, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    Query::of(&call.request, &[])?;
    let cluster = cluster(&call.state);
    let after = last_event_id(&call.request, &cluster)?;
    let changes = call.state.tasks.changes_of(call.caller.tenant, task, after).await?;
    Ok(respond(&call.request, Stream::new(changes, &call, cluster)))
}

/// The cluster's name within the ids of events. A cluster that was restored from a backup has
/// another one, because its ledger may lack changes that clients have seen.
fn cluster(state: &AppState) -> String {
    let id = state.raft.cluster_id();
    id.map(|id| id.to_string().chars().take(CLUSTER_LENGTH).collect()).unwrap_or_default()
}

fn id_text(cluster: &str, ChangeId { index, sequence }: ChangeId) -> String {
    format!("{cluster}-{index}-{sequence}")
}

/// The change after which the client wants to go on.
fn last_event_id(request: &HttpRequest, cluster: &str) -> Result<Option<ChangeId>, Problem> {
    let mut values = request.headers().get_all(LAST_EVENT_ID);
    let Some(value) = values.next() else { return Ok(None) };
    let found = value.to_str().ok().filter(|_| values.next().is_none()).and_then(parse_id);
    let (of, change) = found.ok_or_else(|| {
        Problem::field(LAST_EVENT_ID, "must be the id of one event, as it was received")
    })?;
    // No change of this cluster is as late as this one. So the client is told to begin again.
    let elsewhere = ChangeId { index: LogIndex(u64::MAX), sequence: 0 };
    Ok(Some(if of == cluster { change } else { elsewhere }))
}

fn parse_id(text: &str) -> Option<(&str, ChangeId)> {
    let (cluster, position) = text.split_once('-')?;
    let (index, sequence) = position.split_once('-')?;
    let number = |text: &str| -> Option<u64> {
        // `parse` also accepts a plus sign.
        text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok()).flatten()
    };
    let change = ChangeId { index: LogIndex(number(index)?), sequence: number(sequence)? };
    cluster.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some((cluster, change))
}

fn respond(request: &HttpRequest, mut stream: Stream) -> HttpResponse {
    if !stream.begin() {
        return HttpResponse::NoContent().finish();
    }
    let mut response = HttpResponse::Ok();
    response.content_type(EVENT_STREAM).insert_header((X_ACCEL_BUFFERING, "no"));
    if request.method() == Method::HEAD {
        return response.finish();
    }
    response.streaming(futures_util::stream::unfold(stream, next_chunk))
}

/// An open stream.
struct Stream {
    changes: Changes,
    filter: TaskFilter,
    caller: Caller,
    timing_visibility: TimingVisibility,
    state: web::Data<AppState>,
    cluster: String,
    opened_at: Instant,
    /// When the node last had a leader.
    led_at: Instant,
    sent_at: Instant,
    /// What is sent next.
    text: String,
}

impl Stream {
    fn new(changes: Changes, call: &Call, cluster: String) -> Self {
        let now = Instant::now();
        let text = String::new();
        let filter = TaskFilter::default();
        Self {
            changes,
            filter,
            caller: call.caller,
            timing_visibility: call.timing_visibility(),
            state: call.state.clone(),
            cluster,
            opened_at: now,
            led_at: now,
            sent_at: now,
            text,
        }
    }

    /// Prepares the first piece. Returns false if there will be no event.
    fn begin(&mut self) -> bool {
        self.text = format!("retry: {RETRY_MS}\n");
        if let Some(after) = self.changes.after() {
            // Without an event, this only tells the client where the stream begins.
            self.text.push_str(&format!("id: {}\n", id_text(&self.cluster, after)));
        }
        self.text.push('\n');
        self.read()
    }

    /// As [`Self::read`]. A paced stream reads more at once, or it would fall behind.
    fn catch_up(&mut self) -> bool {
        let reads = if self.timing_visibility.is_paced() { READS_PER_TICK } else { 1 };
        for _ in 0..reads {
            let length = self.text.len();
            if !self.read() {
                return !self.text.is_empty();
            }
            if self.text.len() == length {
                break;
            }
        }
        true
    }

    /// Adds what is new to the text. Returns false at the end of the stream.
    fn read(&mut self) -> bool {
        match self.changes.read() {
            AttemptUpdate::Changed(changes) => {
                let mut skipped = None;
                for change in &changes {
                    skipped = (!self.show(change)).then_some(change.id);
                }
                // A client that connects again must not go back to what its filter has left out.
                if let Some(id) = skipped {
                    self.text.push_str(&format!("id: {}\n\n", id_text(&self.cluster, id)));
                }
            }
            AttemptUpdate::Missed(now) => {
                let detail = "the changes after your last event are no longer known: read the \
                              list of tasks, then go on from this id";
                self.add(now, "reset", &serde_json::json!({ "detail": detail }));
            }
            AttemptUpdate::Over => return false,
        }
        true
    }

    /// Returns false if the filter leaves the change out.
    fn show(&mut self, change: &TaskChange) -> bool {
        let labels = self.changes.labels(change);
        let is_wanted = self.filter.admits(change.status, &change.circuit, &labels);
        if is_wanted {
            self.add(
                change.id,
                "task",
                &EventDocument {
                    meta: meta(&labels),
                    ..event_document(change, &self.timing_visibility)
                },
            );
        }
        is_wanted
    }

    fn add(&mut self, id: ChangeId, event: &str, data: &impl Serialize) {
        // Strings and numbers always serialise, on one line.
        let data = serde_json::to_string(data).unwrap_or_default();
        let id = id_text(&self.cluster, id);
        self.text.push_str(&format!("id: {id}\nevent: {event}\ndata: {data}\n\n"));
    }

    fn may_go_on(&mut self) -> bool {
        if self.changes.has_leader() {
            self.led_at = Instant::now();
        }
        self.led_at.elapsed() < LEADERLESS_MAX && self.is_authenticated()
    }

    fn is_authenticated(&self) -> bool {
        let has_token = self.caller.is_identified && self.caller.key.is_none();
        access::recheck(&self.state, self.caller).is_ok()
            && (!has_token || self.opened_at.elapsed() < TOKEN_STREAM_MAX)
    }
}

/// Waits for the next piece. The server asks for it when the client has taken the one before.
async fn next_chunk(mut stream: Stream) -> Option<(io::Result<Bytes>, Stream)> {
    loop {
        if stream.text.is_empty() {
            stream.timing_visibility.until_tick(&stream.state, None).await;
        }
        if !stream.may_go_on() {
            return None;
        }
        if stream.text.is_empty() && !stream.catch_up() {
            return None;
        }
        if stream.text.is_empty() && stream.sent_at.elapsed() >= KEEP_ALIVE {
            stream.text.push_str(": still here\n\n");
        }
        if !stream.text.is_empty() {
            stream.sent_at = Instant::now();
            let chunk = Bytes::from(std::mem::take(&mut stream.text));
            return Some((Ok(chunk), stream));
        }
        tokio::select! {
            () = stream.changes.woken() => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
            () = stream.state.readiness.until_draining() => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_as_it_was_written() {
        let change = ChangeId { index: LogIndex(4711), sequence: 12 };
        assert_eq!(id_text("0a1b2c3d", change), "0a1b2c3d-4711-12");
        assert_eq!(parse_id("0a1b2c3d-4711-12"), Some(("0a1b2c3d", change)));
        for wrong in
            ["", "12", "0a1b2c3d-4711", "0a1b2c3d-4711-", "0a1b2c3d-+1-2", "x-1-2", "a-1-2-3"]
        {
            assert_eq!(parse_id(wrong), None, "{wrong:?}");
        }
    }
}
