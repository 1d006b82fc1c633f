//! Gets the task of an idle tenant the next free slot.
//!
//! Workers hold more leases than they prove at once, and start them in the order of their grants.
//! A task that is first in the ledger's queue would still wait behind these. So it claims the
//! worker that will probably have a free slot first. The leases that wait there are recalled, if
//! their tenants have used more time. Other workers keep theirs.

use super::candidates::{Candidate, Candidates};
use super::ids::{Attempt, TaskId};
use super::shares::{Charge, UNKNOWN_MS};
use super::state::Ledger;
use super::task::Task;
use super::workers::RESTARTS_FREE;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A wait that is not worth a recall, which costs a commit and sends an input twice.
const SHORT_WAIT_MS: u64 = 100;
/// A worker that can start a task has reported the start after this time.
const START_MS: u64 = 1_000;
/// How many workers a claim compares. One of so many has a free slot soon.
const COMPARED_MAX: usize = 32;
/// How many tasks may claim a busy worker in one round. The limit keeps a round short.
pub(super) const CLAIMS_MAX: usize = 16;
/// How often in a row a task may be recalled. One more return is still free, so the task loses no
/// attempt if its next worker is lost.
const RECALLS_MAX: usize = RESTARTS_FREE - 1;

/// A lease to take back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recall {
    pub task: TaskId,
    pub attempt: Attempt,
}

/// What to do for an idle tenant's task. The numbers are places of candidates.
pub(super) enum WorkerClaim {
    Lease(usize),
    /// The task stays in the queue, and the worker gets no other task. The next round decides
    /// again, so a wrong estimate does not leave the task behind a long proof.
    Reserve(usize, Vec<Recall>),
}

/// What a worker does, and will do next.
struct Line<'a> {
    /// For each slot that the worker can use, the time until it is free.
    free_in_ms: Vec<u64>,
    /// The leases that wait, in their order, with their expected times.
    queued: Vec<(TaskId, &'a Charge, u64)>,
    /// The expected times of the leases of this round.
    placed_ms: &'a [u64],
}

impl Line<'_> {
    /// The time until another lease would start, if these leases were recalled.
    fn wait_ms(&self, is_recalled: impl Fn(TaskId, &Charge) -> bool) -> u64 {
        let mut slots: BinaryHeap<_> = self.free_in_ms.iter().copied().map(Reverse).collect();
        let kept = self.queued.iter().filter(|(id, charge, _)| !is_recalled(*id, charge));
        for expected_ms in kept.map(|(_, _, ms)| ms).chain(self.placed_ms) {
            if let Some(mut first) = slots.peek_mut() {
                first.0 += expected_ms;
            }
        }
        slots.peek().map_or(0, |first| first.0)
    }
}

impl Ledger {
    /// Whether leases may be recalled for a tenant at all.
    pub(super) fn has_rivals(&self) -> bool {
        self.index.usage.len() > 1 && self.rules.has_tenants()
    }

    /// Chooses the worker for an idle tenant's task. `best` is the one that any other task would
    /// get. `None` if no worker can be claimed.
    pub(super) fn claim(
        &self,
        task: &Task,
        candidates: &Candidates,
        best: Option<usize>,
        clock_ms: u64,
    ) -> Option<WorkerClaim> {
        let is_soon = |position: &usize| {
            let line =
                candidates.all.get(*position).map(|candidate| self.line(candidate, clock_ms));
            line.is_some_and(|line| line.wait_ms(|_, _| false) <= SHORT_WAIT_MS)
        };
        if let Some(position) = best.filter(is_soon) {
            return Some(WorkerClaim::Lease(position));
        }
        let used_ms = self.shares.used_ms(task.tenant, candidates.side, clock_ms);
        let offer = |position: usize| {
            let candidate = candidates.all.get(position)?;
            let (wait_ms, recalls) = self.make_way(&self.line(candidate, clock_ms), used_ms);
            // Loading a key is assumed to take as long as a proof.
            let is_loaded = candidate.member.held_keys.contains(&task.circuit);
            let load_ms = if is_loaded { 0 } else { self.shares.expected_ms(&task.circuit) };
            Some(((wait_ms + load_ms, recalls.len(), position), wait_ms, recalls, candidate))
        };
        let compared = candidates.claimable(task).take(COMPARED_MAX).chain(best);
        let ((_, _, position), wait_ms, recalls, candidate) =
            compared.filter_map(offer).min_by_key(|(rank, ..)| *rank)?;
        // A reserved slot is idle until its lease is committed. Only a long wait is worth that.
        let is_near = wait_ms < UNKNOWN_MS || candidate.has_free_slot();
        Some(if recalls.is_empty() && is_near && candidate.has_capacity() {
            WorkerClaim::Lease(position)
        } else {
            WorkerClaim::Reserve(position, recalls)
        })
    }

    /// The recalls for idle tenants' tasks that workers hold already. Such a lease may have been
    /// granted together with its submission, without a claim.
    pub(super) fn recalls_for_held(&self, candidates: &Candidates, clock_ms: u64) -> Vec<Recall> {
        let recalls = |id: TaskId| {
            let own = self.shares.charge(id)?;
            let lease = self.task(id)?.lease()?;
            let mut line = self.line(candidates.named(&lease.worker)?, clock_ms);
            line.queued.retain(|(_, charge, _)| charge.order < own.order);
            Some(self.make_way(&line, own.used_before_ms).1)
        };
        self.shares
            .leases_of_idle_tenants()
            .take(CLAIMS_MAX)
            .filter_map(recalls)
            .flatten()
            .collect()
    }

    /// Whether the lease of this task makes way for an idle tenant that has used this much.
    pub(super) fn is_recallable(&self, id: TaskId, charge: &Charge, used_ms: u64) -> bool {
        charge.yields_to(used_ms) && self.put_back_in_a_row(id) < RECALLS_MAX
    }

    /// How long an idle tenant that has used this much waits in the line, and the recalls for that.
    fn make_way(&self, line: &Line, used_ms: u64) -> (u64, Vec<Recall>) {
        let is_recalled = |id, charge: &Charge| self.is_recallable(id, charge, used_ms);
        let wait_ms = line.wait_ms(|_, _| false);
        let shortest_ms = line.wait_ms(is_recalled);
        if wait_ms <= shortest_ms + SHORT_WAIT_MS {
            return (wait_ms, Vec::new());
        }
        let recalled = line.queued.iter().filter(|(id, charge, _)| is_recalled(*id, charge));
        let recall = |(task, charge, _): &(TaskId, &Charge, u64)| Recall {
            task: *task,
            attempt: charge.attempt,
        };
        (shortest_ms, recalled.map(recall).collect())
    }

    /// The time until this worker would start one more lease.
    pub(super) fn wait_at(&self, candidate: &Candidate, clock_ms: u64) -> u64 {
        self.line(candidate, clock_ms).wait_ms(|_, _| false)
    }

    fn line<'a>(&'a self, candidate: &'a Candidate, clock_ms: u64) -> Line<'a> {
        let held = self.index.leased.get(&candidate.member.worker).into_iter().flatten();
        let held = held.filter_map(|id| Some((self.task(*id)?, self.shares.charge(*id)?)));
        let mut held: Vec<(&Task, &Charge)> = held.collect();
        held.sort_by_key(|(_, charge)| (charge.started_ms.is_none(), charge.order));
        let is_proving = held.first().is_some_and(|(_, charge)| charge.started_ms.is_some());
        let mut slots = usize::try_from(candidate.slots()).unwrap_or(1);
        let mut free_in_ms = Vec::new();
        let mut queued = Vec::new();
        for (task, charge) in held {
            let usual_ms = self.shares.usual_ms(&task.circuit);
            if charge.started_ms.is_none() {
                // With its key loaded, such a lease waits for the threads or the memory of the
                // running proofs. The worker's other slots are of no use then.
                let is_blocked = is_proving
                    && clock_ms >= charge.granted_ms + START_MS
                    && candidate.member.held_keys.contains(&task.circuit);
                if is_blocked || free_in_ms.len() >= slots {
                    slots = slots.min(free_in_ms.len());
                    queued.push((task.id, charge, usual_ms.unwrap_or(UNKNOWN_MS)));
                    continue;
                }
            }
            // The longer a proof is overdue, the longer it will probably go on.
            let elapsed_ms = charge.started_ms.map_or(0, |at| clock_ms.saturating_sub(at));
            free_in_ms.push(usual_ms.map_or(UNKNOWN_MS + elapsed_ms, |ms| ms.abs_diff(elapsed_ms)));
        }
        // A start may be reported before the end of the proof that had the slot.
        free_in_ms.sort_unstable_by_key(|ms| Reverse(*ms));
        free_in_ms.resize(slots, 0);
        Line { free_in_ms, queued, placed_ms: &candidate.placed_ms }
    }
}
