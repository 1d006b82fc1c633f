//! Draws the steps that a task's worker has measured, each in a row of one time axis.

use super::words::exact_duration;
use crate::api::tasks::document::steps_document;
use maud::{Html, html};
use zkpnet_api::StepsDocument;
use zkpnet_ledger::Task;

/// The width of the time axis. A step that took any time is at least one part wide.
const WHOLE: u64 = 500;

/// A row of the timeline.
struct Row {
    name: &'static str,
    class: &'static str,
    begin_ms: u64,
    length_ms: u64,
}

/// The steps, one after the other, until the end of their attempt. The worker's clock has measured
/// most of them, so the last ones are cut if the ledger saw an earlier end.
fn rows(task: &Task) -> Option<Vec<Row>> {
    let StepsDocument { queued, waiting, fetching, loading, witness, proof } =
        steps_document(task)?;
    let attempt = task.deciding_attempt()?;
    let end_ms = attempt.end.as_ref()?.0.0.saturating_sub(task.created_at.0);
    let is_first = task.attempts.first().is_some_and(|first| first.attempt == attempt.attempt);
    let steps = [
        (if is_first { "In the queue" } else { "Queue and earlier attempts" }, "waiting", queued),
        ("Waiting in the worker", "waiting", waiting),
        ("Fetching files", "loading", fetching),
        ("Loading the circuit", "loading", loading),
        ("Witness", "proving", witness),
        ("Proof", "proving", proof),
        ("Sending, checking and storing", "waiting", u64::MAX),
    ];
    let mut begin_ms = 0;
    let row = |(name, class, ms): (&'static str, &'static str, u64)| {
        let row = Row { name, class, begin_ms, length_ms: ms.min(end_ms - begin_ms) };
        begin_ms += row.length_ms;
        row
    };
    Some(steps.into_iter().map(row).collect())
}

pub(super) fn section(task: &Task) -> Html {
    let Some(rows) = rows(task) else { return html! {} };
    let total_ms = rows.iter().map(|row| row.length_ms).sum::<u64>().max(1);
    let position = |ms: u64| ms.saturating_mul(WHOLE - 1) / total_ms;
    html! {
        section.course #steps {
            .head { h2 { "Timeline" } }
            ol.steps { @for row in &rows { li.(row.class) {
                span { (row.name) }
                svg viewBox={ "0 0 " (WHOLE) " 10" } preserveAspectRatio="none" aria-hidden="true" {
                    @if row.length_ms > 0 {
                        rect x=(position(row.begin_ms)) width=(position(row.length_ms).max(1)) height="10" {}
                    }
                }
                b { (exact_duration(row.length_ms)) }
            } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tasks::document::tests::{ended, task};
    use zkpnet_ledger::{AttemptEnd, AttemptRecord, StepTimes, TaskState, UnixMillis};

    #[test]
    fn the_steps_add_up_to_the_end_of_their_attempt() {
        let lengths = |proof_ms| {
            let at = UnixMillis(1_000);
            let attempt = AttemptRecord {
                granted_at: UnixMillis(100),
                end: Some((at, AttemptEnd::Superseded)),
                ..ended(1, AttemptEnd::Superseded)
            };
            let steps = StepTimes {
                waiting_ms: 5,
                fetching_ms: 400,
                loading_ms: 90,
                witness_ms: 7,
                proof_ms,
            };
            let task = Task {
                attempts: vec![attempt],
                steps: Some(steps),
                ..task(TaskState::Cancelled { at })
            };
            rows(&task).unwrap().iter().map(|row| row.length_ms).collect::<Vec<_>>()
        };
        assert_eq!(lengths(300), [100, 5, 400, 90, 7, 300, 98]);
        assert_eq!(lengths(u32::MAX), [100, 5, 400, 90, 7, 398, 0]);
    }
}
