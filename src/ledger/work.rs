//! How much work the open tasks are, and whether workers can do it in time. No command reads these
//! estimates.

use super::blob_records::PreparationState;
use super::ids::{Attempt, CircuitId, TaskId, UnixMillis, WorkerId};
use super::record::{Worker, WorkerState};
use super::state::Ledger;
use super::task::{Task, TaskState};
use std::collections::BTreeMap;

/// The CPU time of a proof is about this, and one millisecond for so many bytes of its key. Both
/// follow from the circuits in `docs/performance.md`.
const PROOF_MS_MIN: u64 = 50;
const KEY_BYTES_PER_MS: u64 = 100_000;

/// The estimated CPU time of open tasks. A running task counts whole until it ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenWork {
    pub waiting_ms: u64,
    pub running_ms: u64,
}

impl Ledger {
    /// The work by the bytes of memory that a worker needs for it. The preparation of a key counts
    /// as one proof: it needs a worker, but only one thread.
    #[doc(hidden)]
    pub fn open_work(&self) -> BTreeMap<u64, OpenWork> {
        let (usual, mut all) = (self.usual_durations(proof_ms), BTreeMap::<_, OpenWork>::new());
        let mut add = |circuit, memory: Option<u64>, waiting: u64, running: u64| {
            // A busy worker gives each proof one thread, so the duration is the CPU time. An idle
            // one gives it all threads, and then the key says more.
            let each = self.cpu_ms_by_key(circuit).max(usual.get(circuit).copied().unwrap_or(0));
            let memory = memory.unwrap_or_else(|| self.needs_of(circuit).memory_bytes);
            let work = all.entry(memory).or_default();
            work.waiting_ms = work.waiting_ms.saturating_add(each.saturating_mul(waiting));
            work.running_ms = work.running_ms.saturating_add(each.saturating_mul(running));
        };
        // Every scrape does this while the ledger is locked, so each circuit is estimated once.
        let ready = self.index.ready.keys().map(|id| (id, (self.index.ready_count(id), 0)));
        let mut counts: BTreeMap<_, (u64, u64)> = ready.collect();
        for task in self.index.delayed.iter().filter_map(|(_, id)| self.task(*id)) {
            counts.entry(&task.circuit).or_default().0 += 1;
        }
        for task in self.leases().filter_map(|(id, _)| self.task(id)) {
            counts.entry(&task.circuit).or_default().1 += 1;
        }
        counts.into_iter().for_each(|(id, (waiting, running))| add(id, None, waiting, running));
        for preparation in self.preparations() {
            let (circuit, memory) = (&preparation.job.circuit, Some(preparation.memory_bytes));
            match preparation.state {
                PreparationState::Waiting => add(circuit, memory, 1, 0),
                PreparationState::Running { .. } => add(circuit, memory, 0, 1),
                PreparationState::Ready(_) | PreparationState::Failed => {}
            }
        }
        all
    }

    /// The leases that a worker with so many threads will probably not finish within `left_ms`.
    /// They include all that have not started, because their wait cannot be estimated.
    #[doc(hidden)]
    pub fn leases_beyond(
        &self,
        worker: &WorkerId,
        threads: u32,
        now: UnixMillis,
        left_ms: u64,
    ) -> Vec<(TaskId, Attempt)> {
        let usual = self.usual_durations(proof_ms);
        let too_long = self.leases_held_by(worker).filter_map(|(id, lease)| {
            let circuit = &self.task(id)?.circuit;
            let by_key = self.cpu_ms_by_key(circuit) / u64::from(threads.max(1));
            let takes_ms = usual.get(circuit).copied().unwrap_or(by_key);
            let is_late = lease.started_at.is_none_or(|at| at.plus(takes_ms) > now.plus(left_ms));
            is_late.then_some((id, lease.attempt))
        });
        too_long.collect()
    }

    /// Whether no worker is active, although none was lost after this time.
    #[doc(hidden)]
    pub fn is_fleet_off(&self, since: UnixMillis) -> bool {
        let is_off = |it: &Worker| it.state != WorkerState::Active && it.lost_at <= Some(since);
        self.workers.values().all(is_off)
    }

    fn cpu_ms_by_key(&self, id: &CircuitId) -> u64 {
        let bytes = self.circuits.get(id).and_then(|key| self.blobs.key_bytes(key.proving_key));
        // The key takes about half of the memory that a worker needs.
        let bytes = bytes.or_else(|| Some(self.user_circuits.get(id)?.memory_bytes / 2));
        PROOF_MS_MIN + bytes.unwrap_or(0) / KEY_BYTES_PER_MS
    }
}

/// How long a task's proof took. The worker's figure includes the load of the circuit, and the
/// ledger's includes the way of the reports, so the smaller one counts.
fn proof_ms(task: &Task) -> Option<u64> {
    let TaskState::Completed { at, attempt, timings, .. } = &task.state else { return None };
    let started_at = task.attempts.iter().find(|it| it.attempt == *attempt)?.started_at?;
    Some(at.0.saturating_sub(started_at.0).min(timings.proving_ms))
}
