//! The callers that block until their proof is made. One that would get none in time is refused at
//! once, and the task of one that leaves is cancelled.

use super::stalls::Episode;
use super::{Cancel, TaskError, TasksHandle};
use crate::coordinator::raft_node::{RaftNodeHandle, leading_term};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::common::millis;
use zkpnet_ledger::{Arrival, CircuitId, Ledger, Policy, TaskId, TenantId, TooLate, UnixMillis};

/// So many callers must have left before their patience counts as that of the next ones.
const DISCONNECTS: usize = 3;
/// It counts for this long.
const DISCONNECTS_COUNT_FOR: Duration = Duration::from_secs(60);

/// Only the leader has callers. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Callers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    circuits: BTreeMap<CircuitId, OfCircuit>,
    /// The refusals of all circuits.
    refusals: Episode,
    /// `cluster.worker_wait`.
    wait: Duration,
}

#[derive(Default)]
struct OfCircuit {
    on_their_way: u64,
    /// When the latest callers left, and how long they had waited.
    disconnects: VecDeque<(Instant, Duration)>,
    /// The refusals since `proved_at`.
    refusals: Episode,
    proved_at: Option<UnixMillis>,
}

impl OfCircuit {
    /// How long callers wait, if they give up before the service does. Otherwise the queue would
    /// grow until each proof starts just before its caller leaves.
    fn wait_limit(&self, now: Instant) -> Option<Duration> {
        let recent = self.disconnects.iter().filter(|(at, _)| now - *at < DISCONNECTS_COUNT_FOR);
        let is_known = recent.clone().count() >= DISCONNECTS;
        recent.map(|(_, waited)| *waited).max().filter(|_| is_known)
    }

    fn note_disconnect(&mut self, waited: Duration, now: Instant) {
        if self.disconnects.len() == DISCONNECTS {
            self.disconnects.pop_front();
        }
        self.disconnects.push_back((now, waited));
    }
}

impl Callers {
    /// Begins to tell the members whether this node turns callers away.
    pub(super) fn announce(&self, raft: &RaftNodeHandle, wait: Duration) {
        self.0.lock().wait = wait;
        let callers = self.clone();
        raft.service().add_facts(move |facts| {
            let state = callers.0.lock();
            let now = Instant::now();
            // Rare calls count too, if their circuit gets no proof.
            facts.turns_callers_away = state.refusals.lasts(Episode::brief(wait), now)
                || state.circuits.values().any(|calls| calls.refusals.lasts(wait, now));
        });
    }

    fn with<R>(&self, circuit: &CircuitId, change: impl FnOnce(&mut OfCircuit) -> R) -> R {
        let mut state = self.0.lock();
        // Circuits can be removed, so their names have no bound.
        if state.circuits.len() > 2 * Policy::CIRCUITS_MAX {
            state.circuits.retain(|_, calls| calls.on_their_way > 0);
        }
        change(state.circuits.entry(circuit.clone()).or_default())
    }

    fn note_refusal(&self, circuit: &CircuitId, proved_at: Option<UnixMillis>) {
        let wait = self.0.lock().wait;
        let now = Instant::now();
        self.0.lock().refusals.note(Episode::brief(wait), now);
        self.with(circuit, |calls| {
            if std::mem::replace(&mut calls.proved_at, proved_at) != proved_at {
                calls.refusals = Episode::default();
            }
            calls.refusals.note(wait, now);
        });
    }
}

/// A call that was admitted. Its task counts as queued until this is dropped.
pub struct Admitted {
    callers: Callers,
    circuit: CircuitId,
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.callers
            .with(&self.circuit, |calls| calls.on_their_way = calls.on_their_way.saturating_sub(1));
    }
}

/// A task that only its caller can get. Dropping this cancels it.
pub struct CancelOnDrop {
    tasks: TasksHandle,
    circuit: CircuitId,
    cancel: Option<Cancel>,
    since: Instant,
}

impl CancelOnDrop {
    /// The caller has stayed for its response, so the task is left as it is.
    pub fn release(mut self) {
        let waited = self.since.elapsed();
        self.cancel = None;
        self.tasks.callers.with(&self.circuit, |calls| {
            calls.disconnects.retain(|disconnect| disconnect.1 >= waited)
        });
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        let Some(cancel) = self.cancel else { return };
        let tasks = self.tasks.clone();
        let waited = self.since.elapsed();
        let slowest = |ledger: &Ledger| Some(ledger.pace(&self.circuit)?.slowest_ms);
        // A shorter queue would not have helped a caller that left sooner.
        if tasks.parts.raft.with_ledger(slowest).is_some_and(|ms| millis(waited) > 2 * ms) {
            tasks
                .callers
                .with(&self.circuit, |calls| calls.note_disconnect(waited, Instant::now()));
        }
        // A server that stops drops its requests outside of their runtime.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(async move {
            if let Err(error) = tasks.cancel(cancel).await {
                tracing::debug!(task = %cancel.task, %error, "an abandoned task was not cancelled");
            }
        });
    }
}

impl TasksHandle {
    /// Admits a call whose caller waits for at most `limit`.
    ///
    /// # Errors
    /// If its proof would come later.
    pub fn admit_call(
        &self,
        tenant: TenantId,
        circuit: &CircuitId,
        limit: Duration,
    ) -> Result<Admitted, TaskError> {
        let raft = &self.parts.raft;
        let callers = &self.callers;
        let (on_their_way, wait_limit) = callers.with(circuit, |calls| {
            calls.on_their_way += 1;
            (calls.on_their_way - 1, calls.wait_limit(Instant::now()))
        });
        let admitted = Admitted { callers: callers.clone(), circuit: circuit.clone() };
        let allowed_ms = millis(wait_limit.map_or(limit, |wait_limit| wait_limit.min(limit)));
        let arrival = Arrival { tenant, circuit, allowed_ms, on_their_way };
        // Another node than the leader stores no task, and names the leader.
        let slots = leading_term(&raft.leadership()).map_or(0, |_| raft.fleet().slots);
        let now = raft.now();
        let (late, proved_at) = raft.with_ledger(|ledger| {
            (
                ledger.too_late(arrival, now, slots),
                ledger.pace(circuit).and_then(|pace| pace.proved_at),
            )
        });
        let (reason, retry_in_ms) = match late {
            None => return Ok(admitted),
            Some(TooLate::Queue { retry_in_ms }) => {
                ("the workers are too busy to make the proof in time", retry_in_ms)
            }
            Some(TooLate::Proof { retry_in_ms }) => {
                ("recent proofs of this circuit took longer than http.wait_max", retry_in_ms)
            }
        };
        callers.note_refusal(circuit, proved_at);
        Err(TaskError::NotInTime { reason, retry_in: Duration::from_millis(retry_in_ms) })
    }

    /// Ties a task to the caller that has waited for it since `since`.
    #[must_use]
    pub fn awaited(
        &self,
        (tenant, task): (TenantId, TaskId),
        circuit: &CircuitId,
        since: Instant,
    ) -> CancelOnDrop {
        let cancel = Some(Cancel { tenant, task });
        CancelOnDrop { tasks: self.clone(), circuit: circuit.clone(), cancel, since }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patience_of_callers_counts_for_a_minute_after_three_have_left() {
        let mut circuit = OfCircuit::default();
        let now = Instant::now();
        let seconds = Duration::from_secs;
        let wait_limit = [20, 15, 14, 13].map(|waited| {
            circuit.note_disconnect(seconds(waited), now);
            circuit.wait_limit(now)
        });
        assert_eq!(wait_limit, [None, None, Some(seconds(20)), Some(seconds(15))]);
        assert_eq!(circuit.wait_limit(now + DISCONNECTS_COUNT_FOR), None);
    }
}
