//! Whether accepted work gets done.
//!
//! The queue alone does not tell, because tasks with short deadlines leave it unproved. So this
//! remembers since when each circuit's tasks have ended that way. Every coordinator sees the same
//! tasks end, so a new leader continues the measurement.

use crate::coordinator::raft_node::{Committed, Completeness, RaftNodeHandle};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, Checked, CircuitId, Digest, Event, FailureReason, FaultSource,
    Ledger, Task, TaskId, TaskState, UnixMillis, WaitingFor,
};

/// Failures that are further apart than this, and than `cluster.worker_wait`, are unrelated.
const GAP_MAX_MS: u64 = 3_600_000;
/// While a circuit has workers, fewer failures in a row may be bad luck.
const FAILURES_MIN: u64 = 3;
const STREAKS_MAX: usize = 1_024;

/// The tasks that need the same of a worker: a circuit, and perhaps a witness program.
type Group = (CircuitId, Option<Digest>);

fn group(task: &Task) -> Group {
    (task.circuit.clone(), task.program)
}

/// The task that the event has ended, if any.
pub(super) const fn ended(event: &Event) -> Option<TaskId> {
    match event {
        Event::TaskCompleted(task)
        | Event::TaskCancelled(task)
        | Event::TaskFailed { task, .. } => Some(*task),
        _ => None,
    }
}

#[derive(Default)]
pub(super) struct Demand {
    /// `cluster.worker_wait`.
    pub(super) wait_ms: u64,
    /// Each streak with its latest task, which the ledger may delete.
    streaks: BTreeMap<Group, (Streak, Task)>,
}

/// What the end of a task says about the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Proved,
    /// That is no valid demand. It does not show that other tasks are proved either.
    WrongInput,
    Failed,
    /// The client gave up before a worker came. That shows demand, but is no failure.
    Cancelled,
}

/// `None` if the end says nothing.
pub(super) fn outcome(task: &Task) -> Option<Outcome> {
    let is_checked = task.checked == Some(Checked::Witness);
    let blames_input = |attempt: &AttemptRecord| match &attempt.end {
        Some((_, AttemptEnd::Failed(cause))) => cause.kind.owner(is_checked) == FaultSource::Input,
        _ => false,
    };
    match &task.state {
        TaskState::Pending { .. } | TaskState::Leased(_) => None,
        TaskState::Completed { .. } => Some(Outcome::Proved),
        _ if task.attempts.iter().any(blames_input) => Some(Outcome::WrongInput),
        TaskState::Failed { .. } => Some(Outcome::Failed),
        // A blocking call is cancelled when its caller's own time is over.
        TaskState::Cancelled { .. } if task.deadline.is_some() => Some(Outcome::Failed),
        TaskState::Cancelled { .. } => task.attempts.is_empty().then_some(Outcome::Cancelled),
    }
}

/// Whether the task has missed its deadline, and has spent most of its time waiting.
pub(super) fn has_expired_in_queue(task: &Task) -> bool {
    let TaskState::Failed { at, reason: FailureReason::DeadlinePassed } = &task.state else {
        return false;
    };
    let halfway = UnixMillis(task.created_at.0.midpoint(at.0));
    task.attempts.iter().all(|attempt| attempt.started_at.is_none_or(|started| started > halfway))
}

/// Tasks that have ended one after the other without being served. Times are in milliseconds.
#[derive(Clone, Copy, Debug)]
struct Streak {
    /// When the first was submitted.
    since: u64,
    /// When the first has ended. Others may have been served while it waited.
    first_end: u64,
    /// When the last has ended.
    until: u64,
    /// The longest time in which none of them waited.
    gap: u64,
    failures: u64,
}

impl Streak {
    /// Whether the demand has not ceased. Tasks that came rarely are expected to do so again.
    fn lasts(self, now: u64, wait: u64) -> bool {
        now.saturating_sub(self.until) <= self.gap.saturating_mul(2).min(GAP_MAX_MS).max(wait)
    }

    fn followed_by(self, next: Self, wait: u64) -> Self {
        let gap = next.since.saturating_sub(self.until);
        let fails_again = self.failures > 0 && next.failures > 0 && gap <= GAP_MAX_MS;
        if !fails_again && !self.lasts(next.since, wait) {
            return next;
        }
        Self {
            since: self.since.min(next.since),
            first_end: self.first_end,
            until: self.until.max(next.until),
            gap: self.gap.max(gap),
            failures: self.failures + next.failures,
        }
    }

    /// Whether this is more than bad luck, or the end of a batch that was mostly proved.
    const fn is_persistent(self, wait: u64) -> bool {
        self.failures >= FAILURES_MIN && self.until.saturating_sub(self.first_end) >= wait
    }

    /// Whether tasks have failed, and the circuit has had no proof since the first was submitted.
    /// A batch fails all at once, so this outlasts the demand.
    fn is_unanswered(self, proved_at: Option<UnixMillis>, now: u64, wait: u64) -> bool {
        self.failures >= FAILURES_MIN
            && proved_at < Some(UnixMillis(self.since))
            && now.saturating_sub(self.since) >= wait
            && now.saturating_sub(self.until) <= wait.saturating_mul(2)
    }

    fn is_overdue(self, now: u64, wait: u64) -> bool {
        self.failures > 0 && self.until.saturating_sub(self.since) >= wait && self.lasts(now, wait)
    }
}

/// Takes in the events of a log entry.
pub(super) fn note(demand: &Mutex<Demand>, raft: &RaftNodeHandle, entry: &Committed) {
    if entry.completeness == Completeness::AfterGap {
        // A missed event may have ended any streak.
        demand.lock().streaks.clear();
    }
    // While all tasks are proved, the ledger need not be read.
    let is_unproved =
        |event: &Event| matches!(event, Event::TaskFailed { .. } | Event::TaskCancelled(_));
    if demand.lock().streaks.is_empty() && !entry.events.iter().any(is_unproved) {
        return;
    }
    raft.with_ledger(|ledger| {
        let mut demand = demand.lock();
        entry.events.iter().for_each(|event| demand.note(ledger, event));
    });
}

impl Demand {
    fn note(&mut self, ledger: &Ledger, event: &Event) {
        match event {
            Event::CircuitRemoved(removed) => {
                self.streaks.retain(|(circuit, _), _| circuit != removed)
            }
            Event::WorkerRegistered(id) => {
                let Some(worker) = ledger.worker(id) else { return };
                // A worker that each task crashes registers again and again, and cures nothing.
                self.streaks.retain(|(circuit, _), (_, task)| {
                    task.attempts_used > 0 || !ledger.needs_of_task(task).suit(worker, circuit)
                });
            }
            _ => {
                if let Some(task) = ended(event).and_then(|id| ledger.task(id)) {
                    self.note_end(task);
                }
            }
        }
    }

    fn note_end(&mut self, task: &Task) {
        let (Some(outcome), Some(at)) = (outcome(task), task.finished_at()) else { return };
        if outcome == Outcome::WrongInput {
            return;
        }
        let earlier = self.streaks.remove(&group(task));
        if outcome == Outcome::Proved {
            return;
        }
        let failures = u64::from(outcome == Outcome::Failed);
        let own =
            Streak { since: task.created_at.0, first_end: at.0, until: at.0, gap: 0, failures };
        let streak = earlier.map_or(own, |(earlier, _)| earlier.followed_by(own, self.wait_ms));
        if self.streaks.len() >= STREAKS_MAX {
            let oldest = self.streaks.values().map(|(streak, _)| streak.until).min();
            self.streaks.retain(|_, (streak, _)| Some(streak.until) != oldest);
        }
        self.streaks.insert(group(task), (streak, task.clone()));
    }

    fn overdue(&self, now: UnixMillis) -> impl Iterator<Item = &(Streak, Task)> {
        self.streaks.values().filter(move |(streak, _)| streak.is_overdue(now.0, self.wait_ms))
    }

    /// Since when a waiting task, or those before it, have gone unserved.
    fn unserved_since(&self, task: &Task) -> u64 {
        let own = task.created_at.0;
        let streak =
            self.streaks.get(&group(task)).filter(|(streak, _)| streak.lasts(own, self.wait_ms));
        streak.map_or(own, |(streak, _)| streak.since.min(own))
    }

    /// The workers that are missing, and how many tasks wait for each right now. A fleet that is
    /// turned off has `cluster.worker_wait` to start.
    pub(super) fn unserved(
        &self,
        ledger: &Ledger,
        memory_max: Option<u64>,
        now: UnixMillis,
    ) -> Vec<(WaitingFor, u64)> {
        let recent = now.0.saturating_sub(self.wait_ms);
        let missing = |task| ledger.missing_worker_for(task, memory_max);
        let is_off = |task: &Task| ledger.is_fleet_off(task, UnixMillis(recent));
        let mut off = ledger.waiting_groups().filter(|(task, _)| is_off(task));
        let may_start = off.all(|(task, _)| self.unserved_since(task) > recent);
        let waiting = ledger.waiting_groups().filter(|(task, _)| !(may_start && is_off(task)));
        let mut all: Vec<_> =
            waiting.filter_map(|(task, tasks)| Some((missing(task)?, tasks))).collect();
        for worker in self.overdue(now).filter_map(|(_, task)| missing(task)) {
            if all.iter().all(|(known, _)| *known != worker) {
                all.push((worker, 0));
            }
        }
        all
    }

    /// Whether all tasks of some circuit fail, although it has workers.
    pub(super) fn is_failing(
        &self,
        ledger: &Ledger,
        memory_max: Option<u64>,
        now: UnixMillis,
    ) -> bool {
        let wait = self.wait_ms;
        self.streaks.values().any(|(streak, task)| {
            let proved_at = ledger.pace(&task.circuit).and_then(|pace| pace.proved_at);
            (streak.is_overdue(now.0, wait) && streak.is_persistent(wait)
                || streak.is_unanswered(proved_at, now.0, wait))
                && ledger.missing_worker_for(task, memory_max).is_none()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::{Attempt, FailureCause, FailureKind, TenantId, WorkerId};

    const fn second(seconds: u64) -> UnixMillis {
        UnixMillis(seconds * 1_000)
    }

    /// A task that was submitted at this second, and has expired ten seconds later.
    fn expired(at: u64) -> Task {
        Task {
            sequence: 1,
            deadline: Some(second(at + 10)),
            max_attempts: 1,
            state: TaskState::Failed { at: second(at + 10), reason: FailureReason::DeadlinePassed },
            ..Task::new(
                TaskId(uuid::Uuid::nil()),
                TenantId::DEFAULT,
                CircuitId::users("age").unwrap(),
                second(at),
            )
        }
    }

    fn cancelled(at: u64) -> Task {
        Task { state: TaskState::Cancelled { at: second(at + 10) }, deadline: None, ..expired(at) }
    }

    fn attempted(started: u64, end: AttemptEnd) -> Task {
        let attempt = AttemptRecord {
            attempt: Attempt(1),
            worker: WorkerId::new("w").unwrap(),
            granted_at: second(0),
            started_at: Some(second(started)),
            end: Some((second(10), end)),
        };
        Task { attempts: vec![attempt], ..expired(0) }
    }

    fn after(tasks: impl IntoIterator<Item = Task>) -> Demand {
        let mut demand = Demand { wait_ms: 300_000, ..Demand::default() };
        tasks.into_iter().for_each(|task| demand.note_end(&task));
        demand
    }

    fn is_reported(demand: &Demand, now: u64) -> bool {
        !demand.unserved(&Ledger::default(), None, second(now)).is_empty()
    }

    #[test]
    fn expiring_tasks_are_reported_from_the_end_of_the_wait_until_they_cease() {
        let at = |submitted: &[u64], now| {
            is_reported(&after(submitted.iter().map(|at| expired(*at))), now)
        };
        assert!(!at(&[0], 305) && !at(&[0, 100, 200], 305), "the demand was shorter than the wait");
        assert_eq!([310, 610, 611].map(|now| at(&[0, 100, 200, 300], now)), [true, true, false]);
        assert_eq!([1_020, 3_020, 3_021].map(|now| at(&[0, 1_010], now)), [true, true, false]);
        assert!(!at(&[0, 4_000], 4_010), "these are unrelated");
    }

    #[test]
    fn the_stragglers_of_a_batch_do_not_mean_that_all_tasks_fail() {
        let persists = |demand: Demand| {
            demand.streaks.values().any(|entry| entry.0.is_persistent(demand.wait_ms))
        };
        let straggler = |at| Task { created_at: second(0), ..expired(at) };
        assert!(!persists(after([600, 601, 602].map(straggler))));
        assert!(persists(after([0, 150, 300].map(expired))));
    }

    #[test]
    fn a_new_task_inherits_only_a_wait_that_has_not_ceased() {
        for demand in [after([expired(0)]), after([cancelled(0)])] {
            assert_eq!([310, 311].map(|at| demand.unserved_since(&expired(at))), [0, 311_000]);
        }
        assert!(!is_reported(&after([0, 200, 400].map(cancelled)), 410), "no task is wanted now");
    }

    #[test]
    fn a_batch_that_fails_at_once_is_reported_unless_a_part_of_it_was_proved() {
        let demand = after([0; 3].map(expired));
        let (streak, _) = demand.streaks.values().next().unwrap();
        let at = |proved_at, now| streak.is_unanswered(proved_at, second(now).0, demand.wait_ms);
        assert_eq!([299, 300, 610, 611].map(|now| at(None, now)), [false, true, true, false]);
        assert!(!at(Some(second(5)), 300));
    }

    #[test]
    fn only_a_wrong_input_is_no_failure_of_the_service_and_it_hides_none() {
        let failed = |kind| attempted(0, AttemptEnd::Failed(FailureCause::new(kind, "")));
        let wrong = failed(FailureKind::WitnessUnsatisfied);
        assert!(!is_reported(
            &after([wrong.clone(), Task { created_at: second(300), ..wrong.clone() }]),
            310
        ));
        assert!(is_reported(&after([expired(0), expired(300), wrong.clone()]), 310));
        let cut_short = attempted(1, AttemptEnd::Superseded);
        let late = attempted(9, AttemptEnd::Superseded);
        assert_eq!([&cut_short, &late, &expired(0)].map(has_expired_in_queue), [false, true, true]);
        let contradicted = Task { checked: Some(Checked::Witness), ..wrong };
        let abandoned = Task { deadline: Some(second(60)), ..cancelled(0) };
        let [lost, broken] =
            [attempted(0, AttemptEnd::WorkerLost), failed(FailureKind::GeneratorFailed)];
        for task in [cut_short, late, contradicted, abandoned, lost, broken] {
            assert_eq!(outcome(&task), Some(Outcome::Failed));
        }
    }
}
