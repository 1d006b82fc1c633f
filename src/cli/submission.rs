//! Submits a task and waits for it. Neither a broken connection nor a follower's address loses it.

mod short_id;

pub(super) use short_id::whole_id;

use super::client::{
    CallError, Client, EXCHANGE_TIMEOUT, Page, Uploaded, decode, encode, percent_encode,
};
use super::leader::REQUEST_TIMEOUT;
use super::output::cell;
use super::{Failure, ServiceArgs, print_note, printable};
use serde_json::Value;
use std::io::IsTerminal as _;
use std::thread::sleep;
use std::time::{Duration, Instant};
use zkpnet_api::TaskDocument;
use zkpnet_base::common::Pause;
use zkpnet_offline::waiting::Waiting;

/// The pause before each further attempt of a submission. Together they outlast an election.
const PAUSES_MS: [u64; 5] = [500, 1_000, 2_000, 4_000, 8_000];
/// Longest `wait` of one request. The server's own limit may be shorter.
const WAIT_STEP_MAX: Duration = Duration::from_secs(30);
/// The same while a terminal shows the task's place in the queue.
const SHOWN_STEP_MAX: Duration = Duration::from_secs(1);
/// The least time between two reads. A server that stops responds without waiting.
const READ_PAUSE: Pause = Pause::new(Duration::from_millis(100), Duration::from_secs(1));

/// Submits JSON. It is retried only if it may have been stored, or if the leader was busy.
pub(super) fn submit_json(
    service: &ServiceArgs,
    key: Option<&str>,
    path: &str,
    body: &impl serde::Serialize,
) -> Result<Value, Failure> {
    let body = encode(body);
    let began = Instant::now();
    let goes_on = |is_unsettled| is_unsettled && began.elapsed() < EXCHANGE_TIMEOUT;
    submit(service, key, goes_on, |client, key, _| Ok(client.submit(path, key, body.clone())))
}

/// Repeats `send` at the leader or a gateway after errors that may pass, under one idempotency
/// key. `goes_on` decides, and is told whether the task may be stored or the leader was busy.
pub(super) fn submit(
    service: &ServiceArgs,
    key: Option<&str>,
    goes_on: impl Fn(bool) -> bool,
    mut send: impl FnMut(&Client, &str, &Waiting) -> Result<Uploaded, Failure>,
) -> Result<Value, Failure> {
    let generate = || format!("{}{}", zkpnet_ledger::RETRY_KEY_PREFIX, uuid::Uuid::new_v4());
    let key = key.map_or_else(generate, str::to_owned);
    let waiting = Waiting::new("submitting the task");
    let mut pauses = PAUSES_MS.into_iter();
    let mut has_connected = false;
    let mut may_be_stored = false;
    loop {
        let sent = service.at_leader(|client| match send(client, &key, &waiting)? {
            Uploaded::NotSent(error) => Err(error.into()),
            Uploaded::Sent(response) => {
                has_connected = true;
                may_be_stored |= response.as_ref().is_err_and(is_unknown);
                Ok(response?)
            }
        });
        let Err(Failure::Call(error)) = sent else { return sent };
        let may_pass =
            is_unknown(&error) || matches!(error, CallError::Problem { status: 408 | 503, .. });
        // A wrong address is reported at once.
        let is_retried =
            has_connected && may_pass && goes_on(may_be_stored || error.has_code("overloaded"));
        let Some(pause) = pauses.next().filter(|_| is_retried) else {
            drop(waiting);
            // A service that cannot parse the request has stored no attempt of it.
            if may_be_stored && !error.has_code("invalid_json") {
                print_note(&format!(
                    "the task may be stored: repeat the command with `--idempotency-key {key}`"
                ));
            }
            return Err(error.into());
        };
        waiting.say(format!("trying again after: {error}"));
        sleep(Duration::from_millis(pause));
    }
}

fn is_unknown(error: &CallError) -> bool {
    error.has_code("outcome_unknown")
        || matches!(error, CallError::NoResponse { .. }) && !error.is_https_port()
}

/// Returns a task when it has ended, or after `wait`. `has_answered` says that the address is known
/// to be right; a wrong one is reported at once.
pub(super) fn wait_for(
    service: &ServiceArgs,
    id: &str,
    wait: Duration,
    has_answered: bool,
) -> Result<Page, Failure> {
    let awaited = CancelOnDrop {
        activity: "waiting for the task",
        path: task_path(id),
        shown_step_max: SHOWN_STEP_MAX,
        progress: |task| Ok(Some(decode(task)?).filter(|task| !has_ended(task)).map(progress)),
    };
    poll(service, &awaited, wait, has_answered)
}

/// A page that takes `wait`.
pub(super) struct CancelOnDrop {
    pub(super) activity: &'static str,
    /// It may have a query.
    pub(super) path: String,
    /// The longest `wait` of one request while a terminal shows the progress.
    pub(super) shown_step_max: Duration,
    /// Says how far it is. `None` ends the wait.
    pub(super) progress: fn(&Value) -> Result<Option<String>, CallError>,
}

/// As [`wait_for`], for any page.
pub(super) fn poll(
    service: &ServiceArgs,
    awaited: &CancelOnDrop,
    wait: Duration,
    mut has_answered: bool,
) -> Result<Page, Failure> {
    let began = Instant::now();
    let waiting = Waiting::new(awaited.activity);
    let mark = if awaited.path.contains('?') { '&' } else { '?' };
    let step_max = if waiting.is_shown() { awaited.shown_step_max } else { WAIT_STEP_MAX };
    let left = || wait.saturating_sub(began.elapsed());
    let mut pause = READ_PAUSE;
    loop {
        let asked = Instant::now();
        let step = left().min(step_max) * u32::from(has_answered);
        let path = format!("{}{mark}wait={}ms", awaited.path, step.as_millis());
        let limit = (step + EXCHANGE_TIMEOUT).min(left() + REQUEST_TIMEOUT);
        let mut read = service.client()?.get_page(&path, limit);
        if matches!(read, Err(CallError::Problem { status: 401, .. })) && has_answered {
            // The token's file may have changed during the request.
            read = service.client()?.get_page(&awaited.path, REQUEST_TIMEOUT);
        }
        match read {
            Ok(page) => match (awaited.progress)(&page.json)? {
                Some(progress) if !left().is_zero() => waiting.say(progress),
                _ => return Ok(page),
            },
            Err(error) if error.is_refusal() || left().is_zero() => return Err(error.into()),
            Err(error @ CallError::NoResponse { .. }) if !has_answered => return Err(error.into()),
            Err(error) => waiting.say(format!("trying again after: {error}")),
        }
        if std::mem::replace(&mut has_answered, true) {
            sleep(pause.next_length().saturating_sub(asked.elapsed()).min(left()));
        }
    }
}

/// A terminal gets the note at once. A script gets it at SIGTERM, which `timeout` and CI systems
/// send, because it may take any other text on standard error for a failure.
pub(super) fn note_if_interrupted(note: String) {
    const SIGTERM: i32 = 15;
    if std::io::stderr().is_terminal() {
        return print_note(&note);
    }
    if let Ok(runtime) = super::client::runtime() {
        // This runs while a request is open, so at most a pause later.
        runtime.spawn(async move {
            if let Ok(mut signal) = super::system::termination()
                && signal.recv().await.is_some()
            {
                print_note(&note);
                std::process::exit(128 + SIGTERM);
            }
        });
    }
}

pub(super) fn task_path(id: &str) -> String {
    format!("/api/v1/tasks/{}", percent_encode(id))
}

/// How far an open task is, such as `pending, tasks ahead: 3, waits for: a free worker`.
fn progress(task: TaskDocument) -> String {
    let ahead = cell(&task.queue_position.map(|ahead| format!(", tasks ahead: {ahead}")));
    let reason = cell(&task.waiting_for.map(|reason| format!(", waits for: {reason}")));
    printable(&task.status.0) + &ahead + &reason
}

fn has_ended(task: &TaskDocument) -> bool {
    matches!(task.status.0.as_str(), "completed" | "failed" | "cancelled")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_task_that_waits_says_for_what() {
        let progress = |task: &Value| progress(decode(task).unwrap());
        let pending =
            json!({"status": "pending", "queue_position": 3, "waiting_for": "a free worker"});
        assert_eq!(progress(&pending), "pending, tasks ahead: 3, waits for: a free worker");
        assert_eq!(progress(&json!({"status": "in_progress"})), "in_progress");
    }
}
