//! Converts the ledger's values to PostgreSQL and back. Every value can be converted, and comes
//! back unchanged. This is essential: the outbox is written in order, so a single value that the
//! server refuses would block the archive forever.

use super::ArchiveError;
use std::borrow::Cow;
use tokio_postgres::Row;
use tokio_postgres::types::FromSql;
use uuid::Uuid;
use zkpnet_ledger::stored::cause_from_old;
use zkpnet_ledger::{
    Attempt, AttemptEnd, AttemptRecord, CallerId, Checked, CircuitId, Digest, FailureCause,
    FailureKind, FailureReason, Priority, StepTimes, Task, TaskId, TaskState, TaskStatus, TenantId,
    Timings, UnixMillis, WorkerId, WorkerState,
};

/// Escape character for characters that PostgreSQL cannot store, and for itself. A letter follows
/// it. It comes from a private use plane, so it hardly ever occurs in texts.
const ESCAPE: char = '\u{F0000}';

/// Converts a number by its bits. Numbers below 2^63 stay the same, and others do not occur.
pub(super) const fn number(value: u64) -> i64 {
    value.cast_signed()
}

/// The inverse of [`number`].
pub(super) const fn from_number(value: i64) -> u64 {
    value.cast_unsigned()
}

/// Escapes NUL characters, which PostgreSQL's texts cannot contain.
pub(super) fn text(text: &str) -> String {
    if !text.contains(['\0', ESCAPE]) {
        return text.to_owned();
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        match character {
            '\0' => escaped.extend([ESCAPE, '0']),
            ESCAPE => escaped.extend([ESCAPE, 'e']),
            other => escaped.push(other),
        }
    }
    escaped
}

/// The inverse of [`text`]. `None` if `text` cannot have written this.
pub(super) fn from_text(stored: &str) -> Option<Cow<'_, str>> {
    if !stored.contains(ESCAPE) {
        return Some(Cow::Borrowed(stored));
    }
    let mut text = String::with_capacity(stored.len());
    let mut characters = stored.chars();
    while let Some(character) = characters.next() {
        match character {
            ESCAPE => text.push(match characters.next()? {
                '0' => '\0',
                'e' => ESCAPE,
                _ => return None,
            }),
            other => text.push(other),
        }
    }
    Some(Cow::Owned(text))
}

pub(super) const fn priority(priority: Priority) -> &'static str {
    match priority {
        Priority::Low => "low",
        Priority::Normal => "normal",
        Priority::High => "high",
    }
}

fn from_priority(word: &str) -> Option<Priority> {
    [Priority::Low, Priority::Normal, Priority::High]
        .into_iter()
        .find(|value| priority(*value) == word)
}

pub(super) const fn worker_state(state: WorkerState) -> &'static str {
    match state {
        WorkerState::Active => "active",
        WorkerState::Draining => "draining",
        WorkerState::Lost | WorkerState::Left => "lost",
    }
}

fn from_status(word: &str) -> Option<TaskStatus> {
    TaskStatus::ALL.into_iter().find(|status| status.as_str() == word)
}

fn from_failure_kind(word: &str) -> Option<FailureKind> {
    let mut stored = FailureKind::REPORTED.into_iter().chain([FailureKind::KeyWithdrawn]);
    stored.find(|kind| kind.as_str() == word)
}

pub(super) const fn attempt_end(end: &AttemptEnd) -> &'static str {
    match end {
        AttemptEnd::Completed => "completed",
        AttemptEnd::Failed(_) => "failed",
        AttemptEnd::WorkerLost => "worker_lost",
        AttemptEnd::LeaseExpired => "lease_expired",
        AttemptEnd::Returned => "returned",
        AttemptEnd::Superseded => "superseded",
        AttemptEnd::WorkerRestarted => "worker_restarted",
    }
}

/// A task's position in the archive's order. This is the order of submission: by cluster, then by
/// sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ArchivePosition {
    /// The epoch, which identifies the cluster.
    pub epoch: i64,
    pub sequence: u64,
}

/// A task that was read from the archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedTask {
    /// The task as it was in the ledger, as far as clients see it. Of its checks, only that of its
    /// outputs is known.
    pub task: Task,
    /// The proof in compressed encoding. `None` in lists, and if the task has none.
    pub proof: Option<Vec<u8>>,
    /// Its position in lists.
    pub position: ArchivePosition,
}

/// The columns of a task, without the proof. `t` is the task's row. `a` holds its attempts, and `l`
/// its labels, as arrays in order.
pub(super) const TASK_COLUMNS: &str = "\
    t.id, t.tenant, t.epoch, t.sequence, t.circuit, t.status, t.priority, \
    t.created_ms, t.finished_ms, t.deadline_ms, t.max_attempts, t.attempts_used, t.latest_attempt, \
    t.input_bytes, t.worker, t.attempt, t.verifying_key, t.queued_ms, t.proving_ms, \
    t.verifying_ms, t.failure_reason, t.failure_kind, t.failure_message, t.summary, \
    t.public_inputs, \
    a.attempts, a.workers, a.granted, a.started, a.ended, a.outcomes, a.kinds, a.messages, \
    l.label_names, l.label_values";

/// The further columns of a task.
pub(super) const TIME_COLUMNS: &str = "t.submitted_by, t.cpu_us, t.waiting_ms, t.fetching_ms, \
    t.loading_ms, t.witness_ms, t.proof_ms, t.gpu_us";
/// What stands for them during an upgrade, while the schema has version 4.
pub(super) const OLD_TIME_COLUMNS: &str = "t.submitted_by, t.cpu_us, t.waiting_ms, t.fetching_ms, \
    t.loading_ms, t.witness_ms, t.proof_ms, NULL::bigint AS gpu_us";

/// The attempts and labels of `t`. They are read in the task's own statement, so that all are from
/// the same moment.
pub(super) const PARTS_OF_TASK: &str = "CROSS JOIN LATERAL (SELECT \
    array_agg(attempt ORDER BY attempt) AS attempts, \
    array_agg(worker ORDER BY attempt) AS workers, \
    array_agg(granted_ms ORDER BY attempt) AS granted, \
    array_agg(started_ms ORDER BY attempt) AS started, \
    array_agg(ended_ms ORDER BY attempt) AS ended, \
    array_agg(outcome ORDER BY attempt) AS outcomes, \
    array_agg(failure_kind ORDER BY attempt) AS kinds, \
    array_agg(failure_message ORDER BY attempt) AS messages \
    FROM attempts WHERE task_id = t.id) AS a \
    CROSS JOIN LATERAL (SELECT array_agg(name ORDER BY name) AS label_names, \
    array_agg(value ORDER BY name) AS label_values FROM labels \
    WHERE task_id = t.id) AS l";

/// A row of `labels` that no client can make.
pub(super) const OUTPUTS_CHECKED: &str = ":outputs_checked";

/// What is wrong with a row.
type Defect = String;

/// Converts a row of [`TASK_COLUMNS`] to a task. The caller adds the proof if it needs one.
pub(super) fn archived_task(row: &Row) -> Result<ArchivedTask, ArchiveError> {
    let id = get::<Uuid>(row, "id")
        .map_err(|detail| ArchiveError::Damaged { row: "a task".to_owned(), detail })?;
    read(row, TaskId(id))
        .map_err(|detail| ArchiveError::Damaged { row: format!("task {id}"), detail })
}

fn read(row: &Row, id: TaskId) -> Result<ArchivedTask, Defect> {
    let position =
        ArchivePosition { epoch: get(row, "epoch")?, sequence: from_number(get(row, "sequence")?) };
    let inputs: Vec<Vec<u8>> = get(row, "public_inputs")?;
    let tenant = TenantId(from_number(get(row, "tenant")?));
    let circuit = named("circuit", CircuitId::stored(get(row, "circuit")?))?;
    let mut task = Task {
        sequence: position.sequence,
        public_inputs: inputs
            .iter()
            .map(|input| digest("public_inputs", input))
            .collect::<Result<_, _>>()?,
        summary: read_text(row, "summary")?,
        priority: known("priority", from_priority(get(row, "priority")?))?,
        deadline: get::<Option<i64>>(row, "deadline_ms")?.map(millis),
        max_attempts: small("max_attempts", get(row, "max_attempts")?)?,
        input_bytes: small("input_bytes", get(row, "input_bytes")?)?,
        state: state(row)?,
        latest_attempt: Attempt(small("latest_attempt", get(row, "latest_attempt")?)?),
        attempts_used: small("attempts_used", get(row, "attempts_used")?)?,
        attempts: attempts(row)?,
        submitted_by: read_text(row, "submitted_by")?
            .map(|text| known("submitted_by", CallerId::parse(&text)))
            .transpose()?,
        cpu_us: get::<Option<i64>>(row, "cpu_us")?.map(from_number),
        gpu_us: get::<Option<i64>>(row, "gpu_us")?.map_or(0, from_number),
        steps: steps(row)?,
        ..Task::new(id, tenant, circuit, millis(get(row, "created_ms")?))
    };
    add_labels(row, &mut task)?;
    Ok(ArchivedTask { task, proof: None, position })
}

fn steps(row: &Row) -> Result<Option<StepTimes>, Defect> {
    let Some(waiting_ms) = get(row, "waiting_ms")? else { return Ok(None) };
    let ms = |column| small(column, get(row, column)?);
    Ok(Some(StepTimes {
        waiting_ms: small("waiting_ms", waiting_ms)?,
        fetching_ms: ms("fetching_ms")?,
        loading_ms: ms("loading_ms")?,
        witness_ms: ms("witness_ms")?,
        proof_ms: ms("proof_ms")?,
    }))
}

fn add_labels(row: &Row, task: &mut Task) -> Result<(), Defect> {
    let Some(names) = get::<Option<Vec<&str>>>(row, "label_names")? else { return Ok(()) };
    let values: Vec<&str> = get(row, "label_values")?;
    for (name, value) in names.into_iter().zip(values) {
        if name == OUTPUTS_CHECKED {
            task.checked = Some(if value == "true" { Checked::Signals } else { Checked::Form });
        } else {
            let value = known("labels.value", from_text(value))?;
            task.labels.insert(name, &value).map_err(|reason| format!("labels: {reason}"))?;
        }
    }
    Ok(())
}

fn state(row: &Row) -> Result<TaskState, Defect> {
    let at = millis(get(row, "finished_ms")?);
    match known("status", from_status(get(row, "status")?))? {
        TaskStatus::Completed => Ok(TaskState::Completed {
            at,
            worker: named("worker", WorkerId::new(get(row, "worker")?))?,
            attempt: Attempt(small("attempt", get(row, "attempt")?)?),
            verifying_key: digest("verifying_key", get(row, "verifying_key")?)?,
            timings: Timings {
                queued_ms: from_number(get(row, "queued_ms")?),
                proving_ms: from_number(get(row, "proving_ms")?),
                verifying_ms: from_number(get(row, "verifying_ms")?),
            },
        }),
        TaskStatus::Failed => {
            let reason = match get(row, "failure_reason")? {
                "attempts_exhausted" => FailureReason::AttemptsExhausted,
                "deadline_passed" => FailureReason::DeadlinePassed,
                "permanent" => {
                    let message: &str = get(row, "failure_message")?;
                    FailureReason::Permanent(cause(get(row, "failure_kind")?, message)?)
                }
                _ => return Err(unknown("failure_reason")),
            };
            Ok(TaskState::Failed { at, reason })
        }
        TaskStatus::Cancelled => Ok(TaskState::Cancelled { at }),
        TaskStatus::Pending | TaskStatus::Assigned | TaskStatus::InProgress => {
            Err(unknown("status"))
        }
    }
}

fn attempts(row: &Row) -> Result<Vec<AttemptRecord>, Defect> {
    let Some(numbers) = get::<Option<Vec<i64>>>(row, "attempts")? else { return Ok(Vec::new()) };
    let workers: Vec<&str> = get(row, "workers")?;
    let granted: Vec<i64> = get(row, "granted")?;
    let started: Vec<Option<i64>> = get(row, "started")?;
    let ended: Vec<Option<i64>> = get(row, "ended")?;
    let outcomes: Vec<Option<&str>> = get(row, "outcomes")?;
    let kinds: Vec<Option<&str>> = get(row, "kinds")?;
    let messages: Vec<Option<&str>> = get(row, "messages")?;
    let ends = ended.into_iter().zip(outcomes).zip(kinds.into_iter().zip(messages));
    let begins = numbers.into_iter().zip(workers).zip(granted.into_iter().zip(started));
    let mut records = Vec::with_capacity(begins.len());
    for (((attempt, worker), (granted, started)), ((ended, outcome), (kind, message))) in
        begins.zip(ends)
    {
        let end = match (ended, outcome) {
            (Some(at), Some(word)) => Some((millis(at), read_attempt_end(word, kind, message)?)),
            _ => None,
        };
        records.push(AttemptRecord {
            attempt: Attempt(small("attempts.attempt", attempt)?),
            worker: named("attempts.worker", WorkerId::new(worker))?,
            granted_at: millis(granted),
            started_at: started.map(millis),
            end,
        });
    }
    Ok(records)
}

fn read_attempt_end(
    word: &str,
    kind: Option<&str>,
    message: Option<&str>,
) -> Result<AttemptEnd, Defect> {
    Ok(match word {
        "completed" => AttemptEnd::Completed,
        "failed" => {
            AttemptEnd::Failed(cause(kind.unwrap_or_default(), message.unwrap_or_default())?)
        }
        "worker_lost" => AttemptEnd::WorkerLost,
        "lease_expired" => AttemptEnd::LeaseExpired,
        "returned" => AttemptEnd::Returned,
        "superseded" => AttemptEnd::Superseded,
        "worker_restarted" => AttemptEnd::WorkerRestarted,
        _ => return Err(unknown("attempts.outcome")),
    })
}

fn cause(kind: &str, message: &str) -> Result<FailureCause, Defect> {
    let kind = known("failure_kind", from_failure_kind(kind))?;
    let message = known("failure_message", from_text(message))?;
    Ok(cause_from_old(FailureCause::new(kind, &message)))
}

fn read_text(row: &Row, column: &str) -> Result<Option<Box<str>>, Defect> {
    let Some(stored) = get::<Option<&str>>(row, column)? else { return Ok(None) };
    Ok(Some(known(column, from_text(stored))?.into()))
}

/// Reads a column. If the type does not fit, the driver's error names the types but not the value.
pub(super) fn get<'a, T: FromSql<'a>>(row: &'a Row, column: &str) -> Result<T, Defect> {
    row.try_get(column).map_err(|error| error.to_string())
}

fn millis(stored: i64) -> UnixMillis {
    UnixMillis(from_number(stored))
}

fn small(column: &str, stored: i64) -> Result<u32, Defect> {
    u32::try_from(stored).map_err(|_| format!("{column} is no number of 32 bits"))
}

fn digest(column: &str, stored: &[u8]) -> Result<Digest, Defect> {
    stored
        .try_into()
        .map(Digest)
        .map_err(|_| format!("{column} has {} bytes instead of 32", stored.len()))
}

fn named<T, E: std::fmt::Display>(column: &str, name: Result<T, E>) -> Result<T, Defect> {
    name.map_err(|error| format!("{column} {error}"))
}

fn known<T>(column: &str, value: Option<T>) -> Result<T, Defect> {
    value.ok_or_else(|| unknown(column))
}

fn unknown(column: &str) -> Defect {
    format!("{column} has an unknown value")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn every_number_comes_back(value: u64) {
            prop_assert_eq!(from_number(number(value)), value);
        }

        #[test]
        fn every_text_comes_back_and_holds_no_nul(
            parts in proptest::collection::vec("[\0\u{F0000}0e a-f\u{2400}é]{0,4}", 0..6),
        ) {
            let whole = parts.concat();
            let stored = text(&whole);
            prop_assert!(!stored.contains('\0'));
            prop_assert_eq!(from_text(&stored).unwrap(), whole);
        }
    }

    #[test]
    fn a_text_that_was_never_written_is_noticed() {
        assert_eq!(from_text("a\u{F0000}"), None);
        assert_eq!(from_text("a\u{F0000}x"), None);
    }
}
