//! `zkpnet task watch` and `zkpnet task explain`: what happens to tasks, and what they wait for.

use super::client::decode;
use super::output::{cell, printable_lines};
use super::submission::{task_path, whole_id};
use super::{
    ExitStatus, Failure, Format, ServiceArgs, print_line, print_note, print_text, printable,
};
use serde_json::Value;
use std::io::{BufRead, BufReader, Read as _};
use std::time::{Duration, Instant};
use zkpnet_api::{AttemptDocument, EventDocument, ExplainResponse};
use zkpnet_base::common::Pause;
use zkpnet_circom::parse_json;

/// How long a stream that was interrupted is tried again.
const RECONNECT_MAX: Duration = Duration::from_secs(300);
const RECONNECT_PAUSE: Pause = Pause::new(Duration::from_millis(500), Duration::from_secs(5));
/// The longest line of a stream. Events are far shorter.
const LINE_BYTES_MAX: u64 = 64 << 10;

/// Arguments of `zkpnet task watch`.
#[derive(Debug, clap::Args)]
pub(super) struct WatchArgs {
    /// The task's id or short id; without it, all tasks are shown until the command is interrupted
    id: Option<String>,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Arguments of `zkpnet task explain`.
#[derive(Debug, clap::Args)]
pub(super) struct ExplainArgs {
    /// The task's id or short id
    id: String,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Shows the events of a task until it has ended, or those of all tasks.
pub(super) fn watch(args: &WatchArgs) -> Result<ExitStatus, Failure> {
    let path = match &args.id {
        Some(id) => task_path(&whole_id(&args.service, id)?) + "/events",
        None => "/api/v1/events".to_owned(),
    };
    let mut last_id = String::new();
    let mut heard_at = None;
    let mut pause = RECONNECT_PAUSE;
    loop {
        match args.service.client()?.events(&path, &last_id) {
            Ok(Some(stream)) => {
                let mut stream = BufReader::new(stream);
                while let Some(event) = next_event(&mut stream) {
                    let data: EventDocument = decode(&event.data).unwrap_or_default();
                    show(&event, &data, args.service.output)?;
                    last_id = event.id.unwrap_or(last_id);
                    match data.status.0.as_str() {
                        "completed" if args.id.is_some() => return Ok(ExitStatus::Done),
                        "failed" | "cancelled" if args.id.is_some() => return Ok(ExitStatus::No),
                        _ => {}
                    }
                }
                (heard_at, pause) = (Some(Instant::now()), RECONNECT_PAUSE);
            }
            // The task's last event was shown.
            Ok(None) => return Ok(ExitStatus::Done),
            Err(error) => {
                let is_lost = heard_at.is_none_or(|at: Instant| at.elapsed() > RECONNECT_MAX);
                if error.is_refusal() || is_lost {
                    return Err(error.into());
                }
            }
        }
        std::thread::sleep(pause.next_length());
    }
}

/// One block of a stream of server-sent events.
#[derive(Debug, Default, PartialEq)]
struct Event {
    id: Option<String>,
    kind: String,
    data: Value,
}

/// Reads the next block. `None` when the stream ends or breaks, also within a block.
fn next_event(stream: &mut impl BufRead) -> Option<Event> {
    let mut event = Event::default();
    let mut line = String::new();
    loop {
        line.clear();
        stream.by_ref().take(LINE_BYTES_MAX).read_line(&mut line).ok()?;
        let text = line.strip_suffix('\n')?;
        if text.is_empty() {
            return Some(event);
        }
        let (name, value) = text.split_once(": ").unwrap_or((text, ""));
        match name {
            "id" => event.id = Some(value.to_owned()),
            "event" => value.clone_into(&mut event.kind),
            "data" => event.data = parse_json(value.as_bytes()).unwrap_or_default(),
            _ => {}
        }
    }
}

fn show(event: &Event, data: &EventDocument, format: Format) -> Result<(), Failure> {
    match (event.kind.as_str(), format) {
        ("", _) => {}
        (_, Format::Json) => print_line(&event.data.to_string())?,
        ("reset", Format::Text) => {
            print_note("some events were missed; `zkpnet task list` shows all")
        }
        (_, Format::Text) => {
            let EventDocument { time, task_id, change, circuit, .. } = data;
            print_text(&printable(&format!("{time}  {task_id}  {change:9}  {circuit}")))?;
        }
    }
    Ok(())
}

pub(super) fn explain(args: &ExplainArgs) -> Result<ExitStatus, Failure> {
    let client = args.service.client()?;
    let path = task_path(&whole_id(&args.service, &args.id)?) + "/explain";
    args.service.printer().show(&client.get(&path, Duration::ZERO)?, describe)?;
    Ok(ExitStatus::Done)
}

/// How an attempt has ended, with its cause and message.
pub(super) fn outcome(AttemptDocument { outcome, cause, message, .. }: &AttemptDocument) -> String {
    format!("{outcome} {} {}", cell(cause), cell(message)).trim_end().to_owned()
}

fn describe(task: ExplainResponse) -> String {
    let facts =
        [("task_id", &task.task_id), ("status", &task.status.0), ("circuit", &task.circuit)];
    let mut lines = facts.map(|(name, value)| format!("{name:12} {value}")).to_vec();
    lines.extend(task.tenant.map(|tenant| format!("{:12} {tenant}", "tenant")));
    lines.push(format!("{}  submitted", task.submitted_at));
    for attempt in &task.attempts {
        let step = |time: &str, what: &str| format!("{time}  attempt {}: {what}", attempt.attempt);
        lines.push(step(&attempt.granted_at, &format!("assigned to {}", attempt.worker_id)));
        lines.extend(attempt.started_at.iter().map(|time| step(time, "started")));
        lines.extend(attempt.ended_at.iter().map(|time| step(time, &outcome(attempt))));
    }
    if let Some(time) = task.ended_at {
        lines.push(format!("{time}  {}", task.status.0));
        lines.push(format!("`zkpnet task get {}` shows its steps, and any error", task.task_id));
    }
    lines.extend(task.waiting_for.map(|reason| format!("{:12} {}", "waits for", reason.detail)));
    for (ms, what) in [(task.starts_in_ms, "starts in"), (task.ends_in_ms, "ends in")] {
        let tenths = ms.map(|ms| ms.div_ceil(100).max(1));
        let rounded = tenths.map(|tenths| Duration::from_millis(tenths.saturating_mul(100)));
        lines.extend(rounded.map(|time| format!("{what:12} about {time:?}")));
    }
    printable_lines(&lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_whole_events_are_read() {
        let text = "retry: 1000\nid: a-1-0\n\n: still here\n\nid: a-2-1\nevent: task\n\
                    data: {\"status\":\"failed\"}\n\nid: a-3-1\nevent: ta";
        let mut stream = text.as_bytes();
        let mut events = Vec::new();
        while let Some(event) = next_event(&mut stream) {
            events.push((event.id, event.kind, event.data));
        }
        let id = |text: &str| Some(text.to_owned());
        assert_eq!(
            events,
            [
                (id("a-1-0"), String::new(), Value::Null),
                (None, String::new(), Value::Null),
                (id("a-2-1"), "task".to_owned(), json!({"status": "failed"})),
            ]
        );
    }

    #[test]
    fn an_explanation_is_a_timeline_with_prospects() {
        let mut task = json!({
            "task_id": "t", "status": "pending", "circuit": "c", "submitted_at": "10:00",
            "attempts": [{"attempt": 1, "worker_id": "w", "granted_at": "10:01", "ended_at": "10:02",
                          "outcome": "failed", "cause": "prover_error", "message": "no memory"}],
            "waiting_for": {"reason": "tasks_ahead", "detail": "its turn"}, "starts_in_ms": 1500,
        });
        let expected = "task_id      t\nstatus       pending\ncircuit      c\n10:00  submitted\n\
                        10:01  attempt 1: assigned to w\n\
                        10:02  attempt 1: failed prover_error no memory\n\
                        waits for    its turn\nstarts in    about 1.5s";
        assert_eq!(describe(decode(&task).unwrap()), expected);
        task["starts_in_ms"] = json!(0);
        assert_eq!(describe(decode(&task).unwrap()), expected.replace("1.5s", "100ms"));
    }
}
