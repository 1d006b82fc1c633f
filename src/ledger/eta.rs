//! What an open task waits for, and when it will probably be proved.

use super::ids::{CircuitId, TaskId, UnixMillis};
use super::query::WaitingFor;
use super::record::{Worker, WorkerState};
use super::shares::Side;
use super::state::Ledger;
use super::task::{Lease, Task, TaskState};

/// The prospects of a task. The estimates assume that proofs take as long as recent ones of the
/// same circuit. They are missing if there was none, if the task waits for something else than its
/// turn, or if it has too little time left to start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// Why the task is not being proved. `None` if it is not pending.
    pub waiting_for: Option<WaitingFor>,
    /// How many tasks workers get before this one. `None` if the task is not in the queue, or if
    /// there are too many to count quickly.
    pub tasks_ahead: Option<u64>,
    /// The estimated time until a worker starts to prove the task.
    pub starts_in_ms: Option<u64>,
    /// The estimated time until the task is completed.
    pub ends_in_ms: Option<u64>,
}

impl Ledger {
    /// The prospects of a task. `memory_max` is the memory of the largest live worker, if it is
    /// known. `slots` is how many tasks all live workers together prove at once. `stopped` are
    /// the [`Self::stopped_circuits`].
    #[must_use]
    pub fn forecast(
        &self,
        task: &Task,
        now: UnixMillis,
        memory_max: Option<u64>,
        slots: u64,
        stopped: &[CircuitId],
    ) -> Forecast {
        let now = now.max(self.meta.now);
        let waiting_for = self.waiting_for(task, now, memory_max);
        let estimate = Estimate { ledger: self, now };
        let on_worker = |lease: &Lease| self.usual_proof_ms_on(&task.circuit, &lease.worker);
        let usual = task.lease().and_then(on_worker).or_else(|| self.usual_proof_ms(&task.circuit));
        let mut tasks_ahead = None;
        let starts_in_ms = match &task.state {
            TaskState::Pending { .. } => {
                let ahead = self.ahead_of(task, now, memory_max, stopped);
                tasks_ahead = ahead.as_ref().map(|ahead| ahead.len() as u64);
                let is_queued = waiting_for == Some(WaitingFor::FreeWorker)
                    && !self.is_hopeless(task, None, now);
                let ahead = ahead.filter(|_| is_queued);
                ahead.and_then(|ahead| {
                    let slots = self.slots_for(task, slots);
                    estimate.wait_ms(self.leases_before(task, now), &ahead, slots)
                })
            }
            TaskState::Leased(lease) if lease.started_at.is_none() => {
                // The worker proves what it got earlier first.
                let held = || self.leases_held_by(&lease.worker);
                let earlier = held().filter(|(_, other)| other.granted_at < lease.granted_at);
                let slots = held().filter(|(_, other)| other.started_at.is_some()).count();
                estimate.wait_ms(earlier, &[], slots.max(1) as u64)
            }
            _ => None,
        };
        let ends_in_ms = match task.lease().and_then(|lease| lease.started_at) {
            // Nothing is known about a proof that takes longer than usual.
            Some(started_at) => usual.and_then(|usual| started_at.plus(usual).0.checked_sub(now.0)),
            None => starts_in_ms.zip(usual).map(|(wait, usual)| wait + usual),
        };
        Forecast { waiting_for, tasks_ahead, starts_in_ms, ends_in_ms }
    }

    /// The leases that start before a pending task. An idle tenant's task overtakes some.
    fn leases_before(
        &self,
        task: &Task,
        now: UnixMillis,
    ) -> impl Iterator<Item = (TaskId, &Lease)> {
        let is_idle = self.usage(task.tenant).running == 0
            && task.sequence > self.shares.idle_after_sequence(task.tenant);
        let side = self.only_restricted_for(task).map_or(Side::Shared, |_| Side::Restricted);
        let used_ms = self.shares.used_ms(task.tenant, side, self.share_clock_ms(now));
        let access = self.access(task.tenant);
        self.leases().filter(move |(id, lease)| {
            let charge = is_idle.then(|| self.shares.charge(*id)).flatten();
            access.admits(&lease.worker, &task.circuit)
                && !charge.is_some_and(|charge| self.is_recallable(*id, charge, used_ms))
        })
    }

    /// The part of all `slots` that restrictions leave to the task. The ledger knows only each
    /// worker's capacity.
    fn slots_for(&self, task: &Task, slots: u64) -> u64 {
        let access = self.access(task.tenant);
        let active = || self.workers().filter(|worker| worker.state == WorkerState::Active);
        let capacity = |worker: &Worker| u64::from(worker.capacity);
        let own = active().filter(|worker| access.admits(&worker.id, &task.circuit));
        let all: u64 = active().map(capacity).sum();
        slots.saturating_mul(own.map(capacity).sum()).div_ceil(all.max(1))
    }
}

struct Estimate<'a> {
    ledger: &'a Ledger,
    now: UnixMillis,
}

impl Estimate<'_> {
    /// The time until one of the slots is free, after the tasks that workers hold and those that
    /// are ahead. `None` if the duration of one of them is unknown.
    fn wait_ms<'l>(
        &self,
        held: impl Iterator<Item = (TaskId, &'l Lease)>,
        ahead: &[&Task],
        slots: u64,
    ) -> Option<u64> {
        let held: Vec<(TaskId, &Lease)> = held.collect();
        if ((held.len() + ahead.len()) as u64) < slots {
            return Some(0);
        }
        let rest = |(id, lease): (TaskId, &Lease)| {
            let usual = self.ledger.usual_proof_ms(&self.ledger.task(id)?.circuit)?;
            let spent = lease.started_at.map_or(0, |at| self.now.0.saturating_sub(at.0));
            Some(usual.saturating_sub(spent))
        };
        let rest: Option<u64> = held.into_iter().map(rest).sum();
        let usual = |task: &&Task| self.ledger.usual_proof_ms(&task.circuit);
        let of_ahead: Option<u64> = ahead.iter().map(usual).sum();
        (rest? + of_ahead?).checked_div(slots)
    }
}
