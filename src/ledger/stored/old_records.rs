//! The records in which releases stored a task: up to three.

use super::causes::{cause_from_old, cause_to_old};
use super::numbered::numbered;
use super::old_commands::OldTaskField;
use crate::digest::Digest;
use crate::first_rules::Request;
use crate::ids::{Attempt, CircuitId, IdempotencyKey, LogIndex, TaskId, TenantId, UnixMillis};
use crate::labels::Labels;
use crate::task::{
    AttemptEnd, AttemptRecord, FailureCause, FailureReason, Priority, Task, TaskState,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum OldRecord {
    /// A task that has not changed since version 4 of the rules.
    Task(Box<OldTask>),
    /// With the log entry of its latest change.
    ChangedTask(Box<OldTask>, LogIndex),
    /// A task's labels and its batch, if it has either.
    Extra(TaskId, Labels, Box<[TaskId]>),
    Fields(TaskId, Vec<OldTaskField>),
}

numbered! {
    OldRecord:
    [3] Task(task),
    [12] Extra(task, labels, batch),
    [13] ChangedTask(task, changed_in),
    [250, 0] Fields(task, fields),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OldTask {
    pub(super) id: TaskId,
    tenant: TenantId,
    sequence: u64,
    circuit: CircuitId,
    public_inputs: Vec<Digest>,
    /// For a user's circuit [`Task::program`], and otherwise [`Request::hash`]. Zero means none.
    fingerprint: Digest,
    /// Each with whether the cache has answered its request.
    idempotency_keys: Vec<(IdempotencyKey, bool)>,
    summary: Option<Box<str>>,
    priority: Priority,
    created_at: UnixMillis,
    deadline: Option<UnixMillis>,
    max_attempts: u32,
    input_bytes: u32,
    state: TaskState,
    latest_attempt: Attempt,
    attempts_used: u32,
    attempts: Vec<AttemptRecord>,
}

impl OldRecord {
    pub(super) fn of_task(mut task: Task, request: Request) -> Self {
        convert_causes(&mut task, cause_to_old);
        let is_cached = |position| position > 0 || request.is_first_key_cached;
        let keys = task.idempotency_keys.into_iter().enumerate();
        let old = Box::new(OldTask {
            id: task.id,
            tenant: task.tenant,
            sequence: task.sequence,
            circuit: task.circuit,
            public_inputs: task.public_inputs,
            fingerprint: task.program.unwrap_or(request.hash),
            idempotency_keys: keys.map(|(position, key)| (key, is_cached(position))).collect(),
            summary: task.summary,
            priority: task.priority,
            created_at: task.created_at,
            deadline: task.deadline,
            max_attempts: task.max_attempts,
            input_bytes: task.input_bytes,
            state: task.state,
            latest_attempt: task.latest_attempt,
            attempts_used: task.attempts_used,
            attempts: task.attempts,
        });
        match task.changed_in {
            Some(index) => Self::ChangedTask(old, index),
            None => Self::Task(old),
        }
    }

    pub(super) fn extra_of(task: &Task) -> Option<Self> {
        let has_any = !task.labels.is_empty() || !task.batch.is_empty();
        has_any.then(|| Self::Extra(task.id, task.labels.clone(), task.batch.clone()))
    }

    pub(super) fn fields_of(task: &Task) -> Option<Self> {
        let fields: Vec<_> = OldTaskField::all(task.checked, task.keeps_inputs).collect();
        (!fields.is_empty()).then_some(Self::Fields(task.id, fields))
    }
}

impl OldTask {
    /// The task without what its other records add.
    pub(super) fn into_task(self, changed_in: Option<LogIndex>) -> (Box<Task>, Request) {
        let has_files = self.circuit.conventions().has_files;
        let request = Request {
            hash: if has_files { Digest::ZERO } else { self.fingerprint },
            is_first_key_cached: matches!(self.idempotency_keys.first(), Some((_, true))),
        };
        let mut task = Box::new(Task {
            sequence: self.sequence,
            public_inputs: self.public_inputs,
            program: (has_files && self.fingerprint != Digest::ZERO).then_some(self.fingerprint),
            idempotency_keys: self.idempotency_keys.into_iter().map(|(key, _)| key).collect(),
            summary: self.summary,
            priority: self.priority,
            deadline: self.deadline,
            max_attempts: self.max_attempts,
            input_bytes: self.input_bytes,
            state: self.state,
            latest_attempt: self.latest_attempt,
            attempts_used: self.attempts_used,
            attempts: self.attempts,
            changed_in,
            ..Task::new(self.id, self.tenant, self.circuit, self.created_at)
        });
        convert_causes(&mut task, cause_from_old);
        (task, request)
    }
}

fn convert_causes(task: &mut Task, convert: fn(FailureCause) -> FailureCause) {
    if let TaskState::Failed { reason: FailureReason::Permanent(cause), .. } = &mut task.state {
        *cause = convert(cause.clone());
    }
    for attempt in &mut task.attempts {
        if let Some((_, AttemptEnd::Failed(cause))) = &mut attempt.end {
            *cause = convert(cause.clone());
        }
    }
}
