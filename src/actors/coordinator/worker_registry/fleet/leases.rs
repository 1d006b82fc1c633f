//! The leases that a worker has in the ledger, compared with its heartbeats. This finds orders that
//! never reached the worker, and attempts that stand still, starve or take too long.
//!
//! An attempt that advances is never stopped, because no time limit suits all circuits. If it is
//! too slow, another worker gets the task as well, and the first proof wins.

use super::super::messages::{Idle, IdleTimes, LeaseName, LeaseTimes};
use super::futile::{Futile, Wasted};
use super::pauses::{NO_PROGRESS, Scope, TOO_LONG, TOO_SLOW};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use zkpnet_ledger::{CircuitId, TaskId};

/// How long a worker may need to start a task that waits for no earlier one. It fetches and loads
/// the circuit in this time, and compiling a generator alone may take 30 minutes.
pub(super) const START_TIME_MAX: Duration = Duration::from_secs(3600);
/// A proof is too slow if it takes this many times as long as the circuit's usual one.
pub(super) const SLOWNESS_MAX: u32 = 20;

/// How far a lease is, according to the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::coordinator::worker_registry) enum Stage {
    /// It waits in the worker: for a slot, for files, or for threads and memory.
    Waiting,
    Proving,
}

/// A lease in the ledger.
#[derive(Clone, Debug)]
pub(in crate::coordinator::worker_registry) struct Leased {
    pub(in crate::coordinator::worker_registry) stage: Stage,
    pub(in crate::coordinator::worker_registry) circuit: CircuitId,
    /// How long a proof of the circuit usually takes.
    pub(in crate::coordinator::worker_registry) usual: Option<Duration>,
}

/// What the ledger says about a worker.
#[derive(Default)]
pub(in crate::coordinator::worker_registry) struct Recorded {
    pub(in crate::coordinator::worker_registry) leases: BTreeMap<LeaseName, Leased>,
    /// What the worker holds although the task has ended.
    pub(in crate::coordinator::worker_registry) ended: BTreeSet<LeaseName>,
    pub(in crate::coordinator::worker_registry) is_draining: bool,
}

/// What a heartbeat says about the worker's leases.
pub(super) struct Told<'a> {
    pub(super) holds: &'a BTreeSet<LeaseName>,
    pub(super) idle: &'a IdleTimes,
}

/// A lease that a worker's heartbeats mention.
struct Held {
    circuit: CircuitId,
    /// When it was first mentioned.
    arrived: Instant,
    stage: Stage,
    /// When this stage began, or when the lease last waited behind an earlier one.
    began: Instant,
    /// The same, or when it was last seen to advance.
    since: Instant,
    wasted: Option<Wasted>,
    /// Whether its end is accounted for: the worker has reported it, or the leader has caused it.
    is_settled: bool,
}

/// What a heartbeat has shown.
#[derive(Default)]
pub(super) struct Over {
    /// The leases that must end.
    pub(super) leases: Vec<LeaseName>,
    /// The circuits of those that stood still or took too long, with the reason.
    pub(super) failed: Vec<(CircuitId, &'static str)>,
    pub(super) has_lost_order: bool,
    /// The leases that another worker should get, if there is one.
    pub(super) slow: Vec<LeaseName>,
    /// What has wasted too much time on leases that were cut short, with the latest of their tasks.
    pub(super) futile: Vec<(Scope, TaskId)>,
}

#[derive(Default)]
pub(super) struct Leases {
    /// Leases that its heartbeats do not mention, and since when. Their order was lost on the way.
    unspoken: BTreeMap<LeaseName, Instant>,
    held: BTreeMap<LeaseName, Held>,
    /// Leases that were taken from it while it still holds them, with the reason.
    overdue: BTreeMap<LeaseName, &'static str>,
    /// What it holds of tasks that have ended, and since when.
    ended: BTreeMap<LeaseName, Instant>,
    /// Whether it cannot let go of one of those.
    is_clogged: bool,
    is_starved: bool,
    futile: Futile,
}

impl Held {
    fn new(Leased { stage, circuit, .. }: &Leased, now: Instant) -> Self {
        let circuit = circuit.clone();
        let stage = *stage;
        let arrived = now;
        let began = now;
        let since = now;
        Self { circuit, arrived, stage, began, since, wasted: None, is_settled: false }
    }

    /// Why the lease must end, if it must.
    fn fault(&self, idle: Option<&Idle>, times: LeaseTimes, now: Instant) -> Option<&'static str> {
        let time = now.duration_since(self.since);
        match (idle, self.stage) {
            // The worker may have waited for this leader, so only the time since then counts.
            (Some(idle), _) => (now.duration_since(self.arrived).min(idle.still) > times.stall_max)
                .then_some(NO_PROGRESS),
            (None, Stage::Waiting) => (time > times.start_max()).then_some(TOO_LONG),
            (None, Stage::Proving) => (time > times.attempt_max).then_some(TOO_LONG),
        }
    }

    fn is_slow(
        &self,
        idle: Idle,
        usual: Option<Duration>,
        times: LeaseTimes,
        now: Instant,
    ) -> bool {
        let limit = match (self.stage, usual) {
            (Stage::Proving, Some(usual)) => {
                usual.saturating_mul(SLOWNESS_MAX).max(times.attempt_max)
            }
            (Stage::Proving, None) | (Stage::Waiting, _) => times.start_max(),
        };
        idle.starved > times.stall_max || now.duration_since(self.began) > limit
    }

    fn note_waste(&mut self, idle: Option<&Idle>, times: LeaseTimes, now: Instant) {
        // The lease may have arrived at any time since the heartbeat before its first.
        let age = now.duration_since(self.arrived) + times.lease;
        let time = idle.map_or(now - self.since, |idle| idle.still.max(idle.starved).min(age));
        let from = now.checked_sub(time).filter(|from| *from < now);
        self.wasted = from.map(|from| Wasted { during: from..now, is_measured: idle.is_some() });
    }
}

impl LeaseTimes {
    fn start_max(self) -> Duration {
        self.attempt_max.max(START_TIME_MAX)
    }
}

impl Leases {
    /// Applies `change` to all recorded times.
    pub(super) fn adjust(&mut self, change: impl FnMut(&mut Instant)) {
        let held = self.held.values_mut();
        let held = held.flat_map(|held| [&mut held.arrived, &mut held.began, &mut held.since]);
        self.unspoken.values_mut().chain(self.ended.values_mut()).chain(held).for_each(change);
    }

    /// Why the worker's prover counts as stuck, if it does.
    pub(super) fn blocker(&self) -> Option<&'static str> {
        self.overdue.values().next().copied().or(self.is_clogged.then_some(NO_PROGRESS))
    }

    /// Whether one of its leases hardly got a CPU at the latest heartbeat.
    pub(super) const fn is_starved(&self) -> bool {
        self.is_starved
    }

    /// The worker has reported a proof or a failure.
    pub(super) fn finished(&mut self, lease: LeaseName, circuit: Option<&CircuitId>) {
        self.futile.clear(circuit);
        self.settle(lease);
    }

    pub(super) fn settle(&mut self, lease: LeaseName) {
        if let Some(held) = self.held.get_mut(&lease) {
            held.is_settled = true;
        }
    }

    /// A slow lease goes to another worker. This one is busy with it until the task ends.
    pub(super) fn outrun(&mut self, lease: LeaseName) {
        self.overdue.insert(lease, TOO_SLOW);
    }

    /// Records a heartbeat. A measured lease ends when it has stood still for `times.stall_max`.
    ///
    /// The time of any other attempt runs from the start of its proof. A wait does not count while
    /// the worker proves leases that it got earlier. These are few, so every wait ends.
    pub(super) fn compare(
        &mut self,
        Recorded { leases, ended, .. }: &Recorded,
        Told { holds, idle }: &Told<'_>,
        times: LeaseTimes,
        now: Instant,
    ) -> Over {
        let is_waiting =
            |lease: &LeaseName| leases.get(lease).is_some_and(|held| held.stage == Stage::Waiting);
        let moved = self.held.iter().filter(|(lease, _)| !is_waiting(lease));
        let first_moved = moved.map(|(_, held)| held.arrived).min();
        self.unspoken.retain(|lease, _| leases.contains_key(lease) && !holds.contains(lease));
        let is_kept = |lease: &LeaseName| leases.contains_key(lease) && holds.contains(lease);
        let mut over = Over { futile: self.remove_held(is_kept, times), ..Over::default() };
        let advances =
            |lease: &LeaseName| idle.get(lease).is_some_and(|idle| idle.still <= times.stall_max);
        self.overdue
            .retain(|lease, why| holds.contains(lease) && (*why == TOO_SLOW || !advances(lease)));
        self.watch_ended(ended, idle, times, now);
        self.is_starved = idle.values().any(|idle| !idle.starved.is_zero());
        for (&lease, leased) in leases {
            if !holds.contains(&lease) {
                if now.duration_since(*self.unspoken.entry(lease).or_insert(now)) > times.lease {
                    over.leases.push(lease);
                    over.has_lost_order = true;
                }
                continue;
            }
            let held = self.held.entry(lease).or_insert_with(|| Held::new(leased, now));
            let is_behind = first_moved.is_some_and(|first| first <= held.arrived);
            if held.stage != leased.stage || (leased.stage == Stage::Waiting && is_behind) {
                (held.stage, held.began, held.since) = (leased.stage, now, now);
            } else if advances(&lease) {
                held.since = now;
            }
            let idle = idle.get(&lease);
            held.note_waste(idle, times, now);
            if let Some(reason) = held.fault(idle, times, now) {
                over.leases.push(lease);
                over.failed.push((leased.circuit.clone(), reason));
                self.overdue.insert(lease, reason);
            } else if idle.is_some_and(|idle| held.is_slow(*idle, leased.usual, times, now)) {
                over.slow.push(lease);
            }
        }
        if self.overdue.values().any(|why| *why != TOO_SLOW) {
            // The prover hangs, so the leases behind it may never start. They lose no attempt.
            let behind = self.held.iter().filter(|(lease, held)| {
                held.stage == Stage::Waiting
                    && !self.overdue.contains_key(*lease)
                    && !advances(lease)
            });
            over.leases.extend(behind.map(|(lease, _)| *lease));
        }
        over.leases.iter().for_each(|lease| self.settle(*lease));
        over
    }

    /// The leases of `scope` that have not started, or are not seen to advance.
    pub(super) fn stuck<'a>(&'a self, scope: &'a Scope) -> impl Iterator<Item = LeaseName> + 'a {
        let stuck = self.held.iter().filter(move |(_, held)| {
            let is_idle = |wasted: &Wasted| wasted.is_measured || *scope != Scope::Worker;
            scope.circuit().is_none_or(|circuit| *circuit == held.circuit)
                && (held.stage == Stage::Waiting || held.wasted.as_ref().is_some_and(is_idle))
        });
        stuck.map(|(lease, _)| *lease)
    }

    /// Forgets the leases that are over, and counts those that were cut short.
    fn remove_held(
        &mut self,
        is_kept: impl Fn(&LeaseName) -> bool,
        times: LeaseTimes,
    ) -> Vec<(Scope, TaskId)> {
        let gone = self.held.extract_if(.., |lease, _| !is_kept(lease));
        let cut_short = gone.filter(|(_, held)| !held.is_settled);
        let mut cut_short: Vec<_> = cut_short
            .filter_map(|((task, _), lease)| Some((task, lease.circuit, lease.wasted?)))
            .collect();
        cut_short.sort_by_key(|(_, _, wasted)| wasted.during.start);
        let add = |(task, circuit, wasted): (TaskId, CircuitId, Wasted)| {
            Some((self.futile.add(circuit, &wasted, times.stall_max)?, task))
        };
        cut_short.into_iter().filter_map(add).collect()
    }

    /// A worker drops an ended task within a second, unless it is in a step that cannot be stopped.
    fn watch_ended(
        &mut self,
        ended: &BTreeSet<LeaseName>,
        idle: &IdleTimes,
        times: LeaseTimes,
        now: Instant,
    ) {
        self.ended.retain(|lease, _| ended.contains(lease));
        // The worker has been told about these since its last heartbeat.
        self.is_clogged = self.ended.iter().any(|(lease, since)| match idle.get(lease) {
            Some(idle) => {
                idle.still > times.stall_max.min(times.lease)
                    || idle.starved > times.stall_max
                    || now.duration_since(*since) > times.start_max()
            }
            None => now.duration_since(*since) > times.stall_max,
        });
        for lease in ended {
            self.ended.entry(*lease).or_insert(now);
        }
    }
}
