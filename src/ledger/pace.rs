//! How long the recent proofs of each circuit took.
//!
//! This is not replicated state: no command reads it, and it is not stored. Every replica keeps it
//! while it applies the log, and a restart derives it from the finished tasks.

use super::digest::Digest;
use super::ids::{CircuitId, UnixMillis, WorkerId};
use super::task::{AttemptEnd, FailureReason, Task, TaskState};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How many recent proofs of a circuit count.
const SAMPLES_MAX: usize = 15;
/// Longer proofs count as this long. Workers report the durations, so a sum of them must not
/// overflow.
const DURATION_MS_MAX: u64 = 24 * 3_600_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Paces(pub(super) BTreeMap<CircuitId, CircuitPaces>);

/// Ledgers with equal records are equal, whatever they have measured.
impl PartialEq for Paces {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Paces {}

/// The recent proofs of one circuit. A GPU can be a hundred times as fast as a CPU, so each kind of
/// worker also has a pace of its own.
#[derive(Clone, Debug)]
pub(super) struct CircuitPaces {
    /// The verifying key. Another version of the circuit may have another size.
    pub(super) key: Digest,
    pub(super) all: Pace,
    pub(super) on_cpu: Pace,
    pub(super) on_gpu: Pace,
    /// The workers whose latest proof was made on a GPU.
    pub(super) gpu_workers: BTreeSet<WorkerId>,
}

impl CircuitPaces {
    pub(super) fn new(key: Digest) -> Self {
        let [all, on_cpu, on_gpu] = Default::default();
        Self { key, all, on_cpu, on_gpu, gpu_workers: BTreeSet::new() }
    }

    pub(super) fn note(&mut self, task: &Task) {
        let Some(attempt) = task.deciding_attempt() else { return };
        self.all.note(task);
        match self.gpu_workers.contains(&attempt.worker) {
            true => self.on_gpu.note(task),
            false => self.on_cpu.note(task),
        }
    }
}

/// Recent proofs. The durations are 0 before the first one.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    /// Oldest first.
    samples_ms: VecDeque<u64>,
    pub fastest_ms: u64,
    /// The median.
    pub usual_ms: u64,
    pub slowest_ms: u64,
    /// The longest attempt that a deadline has cut short since the latest proof.
    pub(super) cut_ms: u64,
    /// When an attempt last began or ended.
    pub(super) tried_at: UnixMillis,
    pub proved_at: Option<UnixMillis>,
}

impl Pace {
    /// The median duration. `None` before the first proof.
    pub(super) fn usual(&self) -> Option<u64> {
        self.proved_at.map(|_| self.usual_ms)
    }

    fn note(&mut self, task: &Task) {
        let Some(latest) = task.attempts.last() else { return };
        match &task.state {
            TaskState::Leased(lease) => self.tried_at = lease.granted_at,
            TaskState::Completed { at, attempt, timings, .. } => {
                // The worker's timing includes the load of the circuit, and the ledger's includes
                // the way of the reports, so the smaller one counts.
                let reported_ms = timings.proving_ms.saturating_add(timings.verifying_ms);
                let record = task.attempts.iter().find(|record| record.attempt == *attempt);
                let started_at = record.and_then(|record| record.started_at);
                let seen_ms = started_at.map_or(u64::MAX, |start| at.0.saturating_sub(start.0));
                self.add(reported_ms.min(seen_ms).min(DURATION_MS_MAX));
                (self.cut_ms, self.tried_at, self.proved_at) = (0, *at, Some(*at));
            }
            TaskState::Failed { at, reason: FailureReason::DeadlinePassed }
                if matches!(latest.end, Some((_, AttemptEnd::Superseded))) =>
            {
                let ran_ms = at.0.saturating_sub(latest.started_at.unwrap_or(latest.granted_at).0);
                (self.cut_ms, self.tried_at) = (self.cut_ms.max(ran_ms.min(DURATION_MS_MAX)), *at);
            }
            _ => {}
        }
    }

    fn add(&mut self, took_ms: u64) {
        if self.samples_ms.len() == SAMPLES_MAX {
            self.samples_ms.pop_front();
        }
        self.samples_ms.push_back(took_ms);
        let mut sorted = Vec::from(self.samples_ms.clone());
        sorted.sort_unstable();
        let nth = |position: usize| sorted.get(position).copied().unwrap_or(took_ms);
        (self.fastest_ms, self.usual_ms, self.slowest_ms) =
            (nth(0), nth(sorted.len() / 2), nth(sorted.len() - 1));
    }
}
