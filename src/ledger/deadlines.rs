//! Keeps workers from tasks that would miss their deadlines. No command reads these estimates, and
//! none of them fails a task: it stays in the queue until its deadline, in case they change.
//!
//! Under overload, the oldest task is always one that barely fits. So a task that would *probably*
//! be late gives way to all others, and one that would *certainly* be late does not start.

use super::candidates::{Candidate, FleetMember};
use super::claims::Recall;
use super::fair_queue::FairQueue;
use super::ids::{CircuitId, UnixMillis, WorkerId};
use super::state::Ledger;
use super::task::Task;

/// The time for the commits and messages around a proof.
const HAND_OFFS_MS: u64 = 100;
/// A circuit's durations count until it has not been tried for so many times a task's allowed
/// time. So a wrong estimate ends, and the trials of a right one take a fifth of the time at most.
const TRIAL_AFTER_TIMES: u64 = 4;
const TRIAL_AFTER_MS_MIN: u64 = 10_000;
/// How many late tasks a round passes over. After that, it leaves out the queues that have more.
const LATE_MAX: usize = 4_096;

/// How much time a task should have left when its proof starts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TimeNeeded {
    /// No recent proof was faster.
    pub(super) least_ms: u64,
    /// With less, it would probably be late.
    pub(super) safe_ms: u64,
    /// How long `least_ms` holds, unless the circuit is tried again.
    pub(super) trial_in_ms: u64,
}

impl Ledger {
    /// What a task of the circuit needs, if it has `allowed_ms` from submission to deadline.
    /// Without a `worker`, that is on the faster kind of worker.
    pub(super) fn time_needed(
        &self,
        circuit: &CircuitId,
        worker: Option<&FleetMember>,
        allowed_ms: u64,
        now: UnixMillis,
    ) -> TimeNeeded {
        let Some(pace) = self.expected_pace(circuit, worker) else { return TimeNeeded::default() };
        let trusted_ms = allowed_ms.saturating_mul(TRIAL_AFTER_TIMES).max(TRIAL_AFTER_MS_MIN);
        // The clock may have been set back.
        let trial_in_ms = trusted_ms.saturating_sub(now.0.abs_diff(pace.tried_at.0));
        let least_ms = if trial_in_ms > 0 { pace.fastest_ms } else { 0 };
        // Proofs that have become slower are only seen as attempts that were cut short.
        let slow_ms = (pace.slowest_ms + pace.slowest_ms / 10).max(2 * pace.cut_ms) + HAND_OFFS_MS;
        // One slow proof must not make every new task give way.
        let safe_ms = slow_ms.min(allowed_ms - allowed_ms / 4).max(least_ms);
        TimeNeeded { least_ms, safe_ms, trial_in_ms }
    }

    /// The time that a task has left, and what it needs. `None` if it has no deadline.
    pub(super) fn time_left(
        &self,
        task: &Task,
        worker: Option<&FleetMember>,
        now: UnixMillis,
    ) -> Option<(u64, TimeNeeded)> {
        let deadline = task.deadline?;
        let now = now.max(self.meta.now);
        let allowed_ms = deadline.0.saturating_sub(task.created_at.0);
        let needed = self.time_needed(&task.circuit, worker, allowed_ms, now);
        Some((deadline.0.saturating_sub(now.0), needed))
    }

    /// Whether a task would miss its deadline even if it started now.
    pub(super) fn is_hopeless(
        &self,
        task: &Task,
        worker: Option<&FleetMember>,
        now: UnixMillis,
    ) -> bool {
        self.time_left(task, worker, now).is_some_and(|(left_ms, needed)| left_ms < needed.least_ms)
    }

    /// Whether a new task with this much time would miss its deadline on an idle worker.
    #[must_use]
    pub fn is_too_short(&self, circuit: &CircuitId, allowed_ms: u64, now: UnixMillis) -> bool {
        allowed_ms < self.time_needed(circuit, None, allowed_ms, now.max(self.meta.now)).least_ms
    }

    /// The leases that have become hopeless while they waited in their workers, and when the next
    /// one will.
    #[must_use]
    pub fn late_leases(&self, now: UnixMillis) -> (Vec<Recall>, Option<UnixMillis>) {
        let mut late = Vec::new();
        let mut next = None::<UnixMillis>;
        if self.index.deadlines.is_empty() {
            return (late, next);
        }
        for (id, lease) in self.leases().filter(|(_, lease)| lease.started_at.is_none()) {
            let Some(task) = self.task(id) else { continue };
            let Some((left_ms, needed)) = self.time_left(task, None, now) else { continue };
            // A lease that was hopeless from the start is a trial of the estimate.
            if task.deadline < Some(lease.granted_at.plus(needed.least_ms)) {
                continue;
            }
            match left_ms.checked_sub(needed.least_ms) {
                None => late.push(Recall { task: id, attempt: lease.attempt }),
                Some(spare_ms) => next = next.into_iter().chain([now.plus(spare_ms + 1)]).min(),
            }
        }
        (late, next)
    }
}

/// Sorts out the late tasks of one round of placement.
pub(super) struct Lateness<'a> {
    ledger: &'a Ledger,
    now: UnixMillis,
    passed_over: usize,
    /// Those that would probably be late, in the order of the queue.
    doubtful: Vec<&'a Task>,
    /// The latest wait that was computed: a worker, its leases of this round, and the time.
    wait: Option<(&'a WorkerId, usize, u64)>,
}

impl<'a> Lateness<'a> {
    pub(super) const fn new(ledger: &'a Ledger, now: UnixMillis) -> Self {
        Self { ledger, now, passed_over: 0, doubtful: Vec::new(), wait: None }
    }

    /// Whether the task must give way. With `worker`, that counts the wait in its queue.
    pub(super) fn passes_over(
        &mut self,
        task: &'a Task,
        worker: Option<&Candidate<'a>>,
        queue: &mut FairQueue<'a>,
    ) -> bool {
        let member = worker.map(|worker| worker.member);
        let Some((left_ms, needed)) = self.ledger.time_left(task, member, self.now) else {
            return false;
        };
        let wait_ms = worker.map_or(0, |worker| self.wait_ms(worker));
        if left_ms >= wait_ms.saturating_add(needed.safe_ms) {
            return false;
        }
        self.passed_over += 1;
        self.doubtful.extend((left_ms >= needed.least_ms).then_some(task));
        if self.passed_over >= LATE_MAX {
            queue.skip(task, Some(task.tenant));
        }
        true
    }

    /// The tasks that may take the slots that nothing else wants, with the best chances first.
    pub(super) fn into_doubtful(mut self) -> Vec<&'a Task> {
        self.doubtful.sort_by_key(|task| std::cmp::Reverse(task.deadline));
        self.doubtful
    }

    fn wait_ms(&mut self, candidate: &Candidate<'a>) -> u64 {
        if candidate.has_free_slot() {
            return 0;
        }
        let worker = &candidate.member.worker;
        let placed = candidate.placed_ms.len();
        let known = self.wait.filter(|(of, count, _)| (*of, *count) == (worker, placed));
        let wait = known.unwrap_or_else(|| {
            (worker, placed, self.ledger.wait_at(candidate, self.ledger.share_clock_ms(self.now)))
        });
        self.wait = Some(wait);
        wait.2
    }
}
