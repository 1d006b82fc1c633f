//! Numbers, times and sentences, as people read them.

use crate::request::rfc3339;
use maud::{Html, html};
use zkpnet_export::snarkjs;
use zkpnet_ledger::{AttemptEnd, AttemptRecord, TaskStatus, UnixMillis};

pub(super) const SECOND: u64 = 1000;
pub(super) const MINUTE: u64 = 60 * SECOND;
pub(super) const HOUR: u64 = 60 * MINUTE;
pub(super) const DAY: u64 = 24 * HOUR;

/// A duration, with two digits at least.
pub(super) fn duration(ms: u64) -> String {
    match ms {
        0..100 => format!("{ms} ms"),
        100..SECOND => format!("0.{:02} s", ms / 10),
        SECOND..10_000 => format!("{}.{} s", ms / SECOND, ms % SECOND / 100),
        10_000..MINUTE => format!("{} s", ms / SECOND),
        MINUTE..HOUR => format!("{} min", units(ms, MINUTE)),
        HOUR..DAY => format!("{} h", units(ms, HOUR)),
        _ => count(ms / DAY, "day"),
    }
}

/// A duration to the millisecond, because rounded parts would not add up to their total.
pub(super) fn exact_duration(ms: u64) -> String {
    let seconds = format!("{}.{:03} s", ms % MINUTE / SECOND, ms % SECOND);
    match ms {
        0..MINUTE => seconds,
        MINUTE..HOUR => format!("{} min {seconds}", ms / MINUTE),
        _ => format!("{} h {} min {seconds}", ms / HOUR, ms % HOUR / MINUTE),
    }
}

/// Below ten units, the tenths are shown too. Otherwise 119 s would be 1 min.
fn units(ms: u64, unit: u64) -> String {
    match (ms / unit, ms % unit * 10 / unit) {
        (whole @ 0..10, tenths @ 1..) => format!("{whole}.{tenths}"),
        (whole, _) => whole.to_string(),
    }
}

/// How long ago something was. The exact time appears under the pointer.
pub(super) fn ago(now: UnixMillis, at: UnixMillis) -> Html {
    let text = match now.0.saturating_sub(at.0) {
        0..SECOND => "now".to_owned(),
        // Tenths would change all the time.
        ms @ SECOND..MINUTE => format!("{} s ago", ms / SECOND),
        ms @ MINUTE..HOUR => format!("{} min ago", ms / MINUTE),
        ms => format!("{} ago", duration(ms - ms % HOUR)),
    };
    let exact = rfc3339(at);
    html! { time datetime=(exact) title=(exact) { (text) } }
}

/// A number with a comma between thousands.
pub(super) fn number(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A public signal in decimal. The API writes it as `0x` and 64 hex digits.
pub(super) fn decimal(signal: &str) -> Option<String> {
    let mut bytes = [0; 32];
    hex::decode_to_slice(signal.strip_prefix("0x")?, &mut bytes).ok()?;
    bytes.reverse();
    let [number]: [String; 1] = serde_json::from_str(&snarkjs::public_json(&[bytes])).ok()?;
    Some(number)
}

/// A number of things: `1 task`, `2 tasks`.
pub(super) fn count(count: u64, thing: &str) -> String {
    format!("{} {thing}{}", number(count), if count == 1 { "" } else { "s" })
}

/// The API's texts begin with a small letter.
pub(super) fn sentence(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map(|first| first.to_uppercase().chain(rest).collect()).unwrap_or_default()
}

pub(super) const fn status_word(status: TaskStatus) -> &'static str {
    match status {
        TaskStatus::Pending => "waiting",
        TaskStatus::Assigned => "assigned",
        TaskStatus::InProgress => "being proved",
        TaskStatus::Completed => "completed",
        TaskStatus::Failed => "failed",
        TaskStatus::Cancelled => "cancelled",
    }
}

/// How an attempt ended, and the class of that end: `good`, `bad` or `quiet`.
pub(super) fn attempt_end(attempt: &AttemptRecord) -> (String, &'static str) {
    let Some((_, end)) = &attempt.end else { return ("Making the proof".to_owned(), "quiet") };
    match end {
        AttemptEnd::Completed => ("Made the proof".to_owned(), "good"),
        AttemptEnd::Failed(cause) => {
            let message = cause.message();
            let text = failure_text(cause.kind.as_str());
            let text = if message.is_empty() { text.into() } else { format!("{text}: {message}") };
            (text, "bad")
        }
        AttemptEnd::WorkerLost => (failure_text("worker_lost").to_owned(), "bad"),
        AttemptEnd::LeaseExpired => (failure_text("lease_expired").to_owned(), "bad"),
        AttemptEnd::Returned => ("The worker gave it back".to_owned(), "quiet"),
        AttemptEnd::Superseded => ("Ended with the task".to_owned(), "quiet"),
        AttemptEnd::WorkerRestarted => ("The worker restarted".to_owned(), "quiet"),
    }
}

/// A kind of failure, for people.
pub(super) fn failure_text(cause: &str) -> &str {
    match cause {
        "prover_panicked" => "The prover crashed",
        "prover_error" => "The prover reported an error",
        "invalid_proof" => "The proof was not valid",
        "key_unavailable" => "A worker could not load the key",
        "input_unreadable" => "The stored inputs could not be read",
        "inputs_lost" => "The inputs were lost with the leader",
        "key_withdrawn" => "The key that the task names was withdrawn",
        "witness_unsatisfied" => "The inputs do not satisfy the circuit",
        "generator_failed" => "The witness generator failed",
        "circuit_unusable" => "The circuit's files do not work together",
        "witness_or_key_wrong" => "The witness or the key is wrong",
        "file_unavailable" => "A stored file is lost or damaged",
        "self_test_failed" => "The worker failed its self-test",
        "deadline_passed" => "The deadline passed",
        "worker_lost" => "The worker was lost",
        "lease_expired" => "The worker did not answer in time",
        "attempts_exhausted" => "All attempts failed",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_numbers_are_short() {
        let shown = [7, 340, 1_849, 42_900, 61_000, 7_200_000, 200_000_000].map(duration);
        assert_eq!(shown, ["7 ms", "0.34 s", "1.8 s", "42 s", "1 min", "2 h", "2 days"]);
        assert_eq!([119_000, 630_000, 5_400_000].map(duration), ["1.9 min", "10 min", "1.5 h"]);
        let exact = [7, 59_999, 60_000, 3_723_040].map(exact_duration);
        assert_eq!(exact, ["0.007 s", "59.999 s", "1 min 0.000 s", "1 h 2 min 3.040 s"]);
        assert_eq!([0, 999, 1_000, 1_234_567].map(number), ["0", "999", "1,000", "1,234,567"]);
        assert_eq!([0, 1, 1_000].map(|n| count(n, "task")), ["0 tasks", "1 task", "1,000 tasks"]);
        assert_eq!([sentence("a free worker"), sentence("")], ["A free worker", ""]);
        let later = ago(UnixMillis(130_000), UnixMillis(40_000)).into_string();
        assert!(later.ends_with(">1 min ago</time>"), "{later}");
        assert!(ago(UnixMillis(1), UnixMillis(2)).into_string().ends_with(">now</time>"));
    }
}
