//! Whether a task that is not submitted yet would be proved in time. No command reads this.
//!
//! Every blocking call asks, so this adds up the sizes of the queues and does not go through them.
//! Work whose duration is unknown counts as none, because a refusal needs a reason.

use super::ids::{CircuitId, TenantId, UnixMillis};
use super::index::QueueKey;
use super::record::{Policy, Worker, WorkerState};
use super::state::Ledger;
use super::task::Task;
use std::collections::{BTreeMap, BTreeSet};

/// A task of normal priority that a caller would wait for.
#[derive(Clone, Copy, Debug)]
pub struct Arrival<'a> {
    pub tenant: TenantId,
    pub circuit: &'a CircuitId,
    pub allowed_ms: u64,
    /// The tasks of the circuit that were admitted, and that the ledger does not have yet.
    pub on_their_way: u64,
}

/// Why a task would be late, with the time after which another one may not be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TooLate {
    /// Too much work is ahead of it.
    Queue { retry_in_ms: u64 },
    /// Its proof alone takes too long.
    Proof { retry_in_ms: u64 },
}

/// The workers that could prove a task.
struct Pool<'a> {
    ledger: &'a Ledger,
    active: Vec<&'a Worker>,
    own: Vec<&'a Worker>,
    /// The slots and the capacity of all workers. The ledger knows only each one's capacity.
    slots: u64,
    capacity: u64,
}

impl Pool<'_> {
    fn slots_of<'w>(&self, workers: impl Iterator<Item = &'w Worker>) -> u64 {
        let capacity: u64 = workers.map(|worker| u64::from(worker.capacity)).sum();
        (self.slots.saturating_mul(capacity) / self.capacity.max(1)).max(1)
    }

    /// The slots that take such a task. `None` if it uses none of this pool's.
    fn slots_for(&self, task: &Task) -> Option<u64> {
        let needs = self.ledger.needs_of_task(task);
        let suits = |worker: &&Worker| needs.suit(worker, &task.circuit);
        self.own.iter().any(suits).then(|| self.slots_of(self.active.iter().copied().filter(suits)))
    }
}

impl Ledger {
    /// Why the task would miss its time, if it would. `slots` is how many tasks all live workers
    /// together prove at once. Without workers nothing is known, because some may be starting.
    #[must_use]
    pub fn too_late(&self, arrival: Arrival, now: UnixMillis, slots: u64) -> Option<TooLate> {
        let Arrival { circuit, allowed_ms, .. } = arrival;
        let now = now.max(self.meta.now);
        let active = self.workers.values().filter(|worker| worker.state == WorkerState::Active);
        let active = Vec::from_iter(active);
        let needs = self.needs_for(arrival.tenant, circuit);
        let own =
            Vec::from_iter(active.iter().copied().filter(|worker| needs.suit(worker, circuit)));
        if slots == 0 || own.is_empty() {
            return None;
        }
        let needed = self.time_needed(circuit, None, allowed_ms, now);
        if allowed_ms < needed.least_ms {
            return Some(TooLate::Proof { retry_in_ms: needed.trial_in_ms });
        }
        let capacity = active.iter().map(|worker| u64::from(worker.capacity)).sum();
        let wait_ms =
            self.wait_of(arrival, &Pool { ledger: self, active, own, slots, capacity }, now);
        // A tenth of the time is left for the errors of the estimate.
        let spare_ms = (allowed_ms - allowed_ms / 10).saturating_sub(needed.safe_ms);
        (wait_ms > spare_ms).then(|| TooLate::Queue { retry_in_ms: wait_ms - spare_ms })
    }

    /// The time until the task would start.
    fn wait_of(&self, arrival: Arrival, pool: &Pool, now: UnixMillis) -> u64 {
        let usual_ms = |circuit| self.usual_proof_ms(circuit).unwrap_or(0);
        let slots = pool.slots_of(pool.own.iter().copied());
        let proof_ms = usual_ms(arrival.circuit);
        let mut tasks = arrival.on_their_way;
        let mut held_ms = 0;
        for (id, lease) in pool.own.iter().flat_map(|worker| self.leases_held_by(&worker.id)) {
            let spent_ms = lease.started_at.map_or(0, |at| now.0.saturating_sub(at.0));
            tasks += 1;
            held_ms +=
                self.task(id).map_or(0, |task| usual_ms(&task.circuit)).saturating_sub(spent_ms);
        }
        // The time of each tenant's queue if it had the workers alone, in microseconds.
        let alone_us = |tenant, count: u64, each_ms: u64, slots: u64| {
            count.saturating_mul(each_ms * 1_000) / slots.min(self.running_max(tenant)).max(1)
        };
        let mut own_us = alone_us(arrival.tenant, arrival.on_their_way, proof_ms, slots);
        let mut others_us = BTreeMap::<TenantId, u64>::new();
        for ((tenant, _), queue) in self.index.ready.values().flatten() {
            let Some(first) = queue.first().and_then(|key| self.task(key.task)) else { continue };
            let Some(slots) = pool.slots_for(first) else { continue };
            let is_own = *tenant == arrival.tenant;
            let count = if is_own { ahead_in(queue, now) } else { queue.len() as u64 };
            let sum = if is_own { &mut own_us } else { others_us.entry(*tenant).or_default() };
            *sum = sum.saturating_add(alone_us(*tenant, count, usual_ms(&first.circuit), slots));
            tasks += count;
        }
        if tasks < slots.min(self.running_max(arrival.tenant)) {
            return 0;
        }
        // Tenants take turns, so each other one gets at most as much time as this one.
        let share_us = |(tenant, us): (TenantId, u64)| {
            us.min(own_us.saturating_mul(self.running_max(tenant).min(slots)) / slots)
        };
        let queued_us = others_us.into_iter().map(share_us).fold(own_us, u64::saturating_add);
        held_ms / slots + queued_us / 1_000
    }
}

/// How many tasks of a queue are served before one of normal priority that is submitted now.
fn ahead_in(queue: &BTreeSet<QueueKey>, now: UnixMillis) -> u64 {
    let rank = now.0.saturating_add(Policy::PRIORITY_HEAD_START_MS);
    // This counts from both ends at once, and stops at the shorter one.
    let mut front = queue.iter();
    let mut back = queue.iter().rev();
    for counted in 0..queue.len() {
        if front.next().is_none_or(|key| key.rank > rank) {
            return counted as u64;
        }
        if back.next().is_none_or(|key| key.rank <= rank) {
            return (queue.len() - counted) as u64;
        }
    }
    0
}
