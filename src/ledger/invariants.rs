//! Invariants of the ledger. They hold after any sequence of commands. The simulations check them
//! after each step, and every restore checks them too.

use super::ids::{Attempt, TaskId, UnixMillis, WorkerId};
use super::state::Ledger;
use super::task::{AttemptEnd, Task, TaskState};
use std::collections::BTreeSet;

/// An invariant does not hold. Either the ledger has a defect, or its records are damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvariantViolation {
    #[error("the indices do not match the records")]
    IndexDiffers,
    #[error("worker {worker} holds {leases} leases with a capacity of {capacity}")]
    WorkerOverloaded { worker: WorkerId, leases: u64, capacity: u32 },
    #[error("task {task} is leased to {worker}, which is lost, unknown or in another life")]
    OrphanedLease { task: TaskId, worker: WorkerId },
    #[error("task {task}: {what}")]
    Attempts { task: TaskId, what: &'static str },
    #[error("task {task} has a time {time} ahead of the ledger's clock {now}")]
    TimeAhead { task: TaskId, time: UnixMillis, now: UnixMillis },
    /// Two tasks share a sequence number or an idempotency key, or a sequence number was never
    /// assigned. Or a record has no owner.
    #[error("{0}")]
    Identity(&'static str),
    #[error("{0}")]
    Outbox(&'static str),
    #[error("the running totals do not add up: {0}")]
    Counters(&'static str),
}

impl Ledger {
    /// Checks every invariant, and returns the first violation. The time is linear in the number of
    /// tasks.
    pub fn check_invariants(&self) -> Result<(), InvariantViolation> {
        if self.indices_of_records() != self.index
            || !self.history.fits(&self.tasks)
            || !self.blobs.fits()
            || !self.turns_fit()
            || !self.partitions_are_consistent()
        {
            return Err(InvariantViolation::IndexDiffers);
        }
        self.check_records()
    }

    /// Checks every invariant but the first. The indices of a ledger that was just restored come
    /// from the same function with which they would be compared.
    pub(super) fn check_records(&self) -> Result<(), InvariantViolation> {
        for worker in self.workers.values() {
            let leases = self.index.leases_of(&worker.id);
            if leases > u64::from(worker.capacity) {
                let (worker, capacity) = (worker.id.clone(), worker.capacity);
                return Err(InvariantViolation::WorkerOverloaded { worker, leases, capacity });
            }
        }
        for task in self.tasks.values() {
            self.check_task(task)?;
        }
        self.check_identities()?;
        let problem = self.deletion_problem().or_else(|| self.history_problem());
        if let Some(problem) = problem.or_else(|| self.restriction_problem()) {
            return Err(InvariantViolation::Identity(problem));
        }
        if let Some(problem) = self.outbox_problem() {
            return Err(InvariantViolation::Outbox(problem));
        }
        if let Some(problem) = self.usage_problem() {
            return Err(InvariantViolation::Counters(problem));
        }
        self.check_counters()
    }

    fn check_task(&self, task: &Task) -> Result<(), InvariantViolation> {
        if let Some(lease) = task.lease() {
            let is_held = self
                .workers
                .get(&lease.worker)
                .is_some_and(|w| w.incarnation == lease.incarnation && !w.is_gone());
            if !is_held {
                return Err(InvariantViolation::OrphanedLease {
                    task: task.id,
                    worker: lease.worker.clone(),
                });
            }
        }
        let times = [Some(task.created_at), task.finished_at()];
        if let Some(time) = times.into_iter().flatten().find(|time| *time > self.meta.now) {
            return Err(InvariantViolation::TimeAhead { task: task.id, time, now: self.meta.now });
        }
        attempts_problem(task)
            .map_or(Ok(()), |what| Err(InvariantViolation::Attempts { task: task.id, what }))
    }

    /// If two tasks shared an index entry, removing one task would remove the other's entry.
    fn check_identities(&self) -> Result<(), InvariantViolation> {
        let sequences: BTreeSet<u64> = self.tasks.values().map(|task| task.sequence).collect();
        if sequences.len() != self.tasks.len() {
            return Err(InvariantViolation::Identity("two tasks have the same sequence number"));
        }
        if sequences.last().is_some_and(|latest| *latest > self.meta.sequence) {
            return Err(InvariantViolation::Identity(
                "a task has a sequence number that was never assigned",
            ));
        }
        let keys: usize = self.tasks.values().map(|task| task.idempotency_keys.len()).sum();
        if keys != self.index.keys.len() {
            return Err(InvariantViolation::Identity("an idempotency key belongs to two tasks"));
        }
        if !self.circuit_fields.keys().all(|id| self.user_circuits.contains_key(id))
            || !self.webhook_filters.keys().all(|key| self.webhooks.contains_key(key))
            || !self.circuits_of_keys.keys().all(|id| self.api_keys.contains_key(id))
        {
            return Err(InvariantViolation::Identity("there are fields without an owner"));
        }
        if !self.blobs.inputs().all(|input| self.task(input.task).is_some_and(Task::is_open)) {
            return Err(InvariantViolation::Identity("an input belongs to no open task"));
        }
        if !self.blobs.key_checks().all(|check| self.is_current(check)) {
            return Err(InvariantViolation::Identity("a check belongs to no current key"));
        }
        if !self.preparations().all(|preparation| self.has_files_of(&preparation.job)) {
            return Err(InvariantViolation::Identity("a preparation belongs to no current key"));
        }
        if !self.sign_outs.keys().all(|id| self.api_keys.contains_key(id)) {
            return Err(InvariantViolation::Identity("there are sign-outs of an unknown API key"));
        }
        Ok(())
    }

    fn check_counters(&self) -> Result<(), InvariantViolation> {
        // Damaged records may contain any number, so the sums must not overflow.
        let totals = &self.meta.counters;
        let sum = |parts: &[u64]| parts.iter().map(|part| u128::from(*part)).sum::<u128>();
        let finished = sum(&[totals.tasks_completed, totals.tasks_failed, totals.tasks_cancelled]);
        if u128::from(totals.tasks_submitted) != finished + u128::from(self.index.open_tasks) {
            return Err(InvariantViolation::Counters("submitted is not open plus finished"));
        }
        if finished != sum(&[self.index.finished.len() as u64, totals.tasks_forgotten]) {
            return Err(InvariantViolation::Counters("finished is not kept plus forgotten"));
        }
        if totals.tasks_submitted != self.meta.sequence {
            return Err(InvariantViolation::Counters(
                "submitted is not the latest sequence number",
            ));
        }
        Ok(())
    }
}

fn attempts_problem(task: &Task) -> Option<&'static str> {
    let running = task.attempts.iter().filter(|record| record.end.is_none()).count();
    let completed = task
        .attempts
        .iter()
        .filter(|record| matches!(record.end, Some((_, AttemptEnd::Completed))))
        .count();
    let is_ascending =
        task.attempts.windows(2).all(|pair| matches!(pair, [a, b] if a.attempt < b.attempt));
    let latest_recorded = task.attempts.last().map_or(Attempt(0), |record| record.attempt);
    if !is_ascending {
        Some("attempts are not in ascending order")
    } else if latest_recorded > task.latest_attempt {
        Some("a recorded attempt was never granted")
    } else if task.attempts_used > task.max_attempts {
        Some("more attempts were used than allowed")
    } else if running != usize::from(task.lease().is_some()) {
        Some("the running attempts do not match the lease")
    } else if task.lease().is_some_and(|lease| lease.attempt != task.latest_attempt) {
        Some("the lease is not the latest attempt")
    } else if completed != usize::from(matches!(task.state, TaskState::Completed { .. })) {
        Some("a completed task has exactly one completed attempt, and no other task has any")
    } else if task.attempts_used >= task.max_attempts && task.is_open() {
        Some("a task without attempts left is open")
    } else {
        None
    }
}
