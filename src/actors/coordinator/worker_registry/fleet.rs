//! What the leader knows about its workers, and what follows from that.
//!
//! [`Fleet`] has no clock, no runtime and no connections. Its functions take an event and the time,
//! and return the [`Action`]s that the registry must carry out. The ledger checks every command
//! that follows.

mod futile;
mod leases;
mod pauses;

pub(super) use leases::{Leased, Recorded, Stage};
pub(super) use pauses::{Ended, GIVEN_BACK, ORDER_LOST, Pause, SELF_TEST_FAILED, Scope};

use super::messages::{Heartbeat, LeaseName, LeaseTimes, WorkerError, WorkerLink, WorkerStatus};
use leases::{Leases, Over, Told};
use pauses::{Eligibility, FailureTracker, NO_PROGRESS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;
use zkpnet_ledger::{
    CircuitId, Event, FleetMember, Incarnation, Placement, Rejection, TaskId, Term, WorkerId,
};
use zkpnet_raft::GpuFacts;

/// The most cards that the leader tells of. Its report is sent ten times a second.
const GPUS_TOLD_MAX: usize = 256;

/// One incarnation of a worker.
pub(super) type Life = (WorkerId, Incarnation);

/// `L` is the link to a worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action<L> {
    /// Tell the worker to register again. It gets no tasks until then.
    Reregister(L),
    /// Tell the worker that it no longer holds this lease.
    Revoke(L, LeaseName),
    /// Propose the end of these leases.
    Expire(Term, WorkerId, Vec<LeaseName>),
    /// Propose that these tasks return to the queue without losing an attempt. The worker is not
    /// told, and the first proof wins.
    Move(WorkerId, Vec<LeaseName>),
    /// Propose that these workers are lost. The registry reports the ledger's answer with
    /// [`Fleet::losses_decided`].
    Lose(Term, Vec<Life>),
    /// Tell the scheduler that a worker can get tasks again, or must not get any.
    FleetChanged,
}

/// Which process sent a message in a worker's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sender {
    /// The process that is registered here, and its session.
    Registered(u64),
    /// Another process.
    OtherProcess,
    /// No process is registered here, so the ledger must be asked.
    Unknown,
}

/// Whether one of these workers could take over a task, or others like it if it has ended.
pub(super) type CanRelieve<'a> = &'a dyn Fn(&[FleetMember], TaskId) -> bool;

pub(super) struct Fleet<L = WorkerLink> {
    times: LeaseTimes,
    term: Option<Term>,
    live: BTreeMap<WorkerId, Live<L>>,
    /// Workers in the ledger from which this leader has not heard, and since when it waits for
    /// them.
    awaited: BTreeMap<Life, Instant>,
    failures: FailureTracker,
    /// Whether the ledger still has to decide on an [`Action::Lose`].
    is_losing: bool,
    /// When liveness was last checked.
    ticked: Instant,
}

/// The process that has registered under a worker's name.
pub(super) struct Process<L> {
    pub(super) incarnation: Incarnation,
    pub(super) session: u64,
    pub(super) slots: u32,
    pub(super) memory_bytes: u64,
    pub(super) link: L,
    pub(super) held_keys: Arc<BTreeSet<CircuitId>>,
    pub(super) gpus: Vec<GpuFacts>,
}

fn has_gpu(gpus: &[GpuFacts]) -> bool {
    gpus.iter().any(|gpu| !gpu.is_paused)
}

/// A worker that has registered with this node.
struct Live<L> {
    process: Process<L>,
    seen: Instant,
    is_draining: bool,
    leases: Leases,
}

impl<L: Clone> Fleet<L> {
    pub(super) fn new(times: LeaseTimes, term: Option<Term>, now: Instant) -> Self {
        Self {
            times: LeaseTimes { stall_max: times.stall_max.min(times.attempt_max), ..times },
            term,
            live: BTreeMap::new(),
            awaited: BTreeMap::new(),
            failures: FailureTracker::default(),
            is_losing: false,
            ticked: now,
        }
    }

    /// Follows a change of leadership. `term` is the term that this node leads.
    pub(super) fn set_term(&mut self, term: Option<Term>, now: Instant) -> Vec<Action<L>> {
        if term != self.term {
            // A new leader restarts the time of every lease. A worker is not lost because this node
            // received no heartbeats as a follower.
            self.live.values_mut().for_each(|live| {
                live.seen = now;
                live.leases = Leases::default();
            });
            self.awaited.clear();
        }
        self.term = term;
        if term.is_some() {
            return Vec::new();
        }
        // The workers then look for the new leader at once, instead of after a heartbeat.
        std::mem::take(&mut self.live)
            .into_values()
            .map(|live| Action::Reregister(live.process.link))
            .collect()
    }

    /// Begins a worker's registration. From now on the worker gets no tasks until it is registered,
    /// because it no longer reads from its old link.
    ///
    /// # Errors
    /// When another process is working under this name: its link is open, and it was heard from
    /// recently.
    pub(super) fn begin_registration(
        &mut self,
        worker: &WorkerId,
        session: u64,
        is_open: impl FnOnce(&L) -> bool,
        now: Instant,
    ) -> Result<(), WorkerError> {
        let Some(live) = self.live.get(worker) else { return Ok(()) };
        let is_recent = now.duration_since(live.seen) <= self.times.lease / 2;
        if live.process.session != session && is_recent && is_open(&live.process.link) {
            return Err(WorkerError::NameInUse(worker.clone()));
        }
        let incarnation = live.process.incarnation;
        self.live.remove(worker);
        self.awaited.insert((worker.clone(), incarnation), now);
        Ok(())
    }

    /// The ledger has registered the worker.
    pub(super) fn registered(
        &mut self,
        worker: WorkerId,
        process: Process<L>,
        now: Instant,
    ) -> Vec<Action<L>> {
        self.awaited.remove(&(worker.clone(), process.incarnation));
        self.failures.register(&worker, process.session);
        let live = Live { process, seen: now, is_draining: false, leases: Leases::default() };
        self.live.insert(worker, live);
        vec![Action::FleetChanged]
    }

    fn sender(&self, worker: &WorkerId, session: u64) -> Sender {
        match self.live.get(worker) {
            None => Sender::Unknown,
            Some(live) if session == live.process.session => Sender::Registered(session),
            Some(_) => Sender::OtherProcess,
        }
    }

    /// Notes a message about a lease.
    pub(super) fn hear(&mut self, worker: &WorkerId, session: u64, now: Instant) -> Sender {
        let sender = self.sender(worker, session);
        if let (Sender::Registered(_), Some(live)) = (sender, self.live.get_mut(worker)) {
            live.seen = now;
        }
        sender
    }

    /// The worker accepts no new tasks.
    pub(super) fn drain(&mut self, worker: &WorkerId, session: u64) -> Sender {
        let sender = self.sender(worker, session);
        if let (Sender::Registered(_), Some(live)) = (sender, self.live.get_mut(worker)) {
            live.is_draining = true;
        }
        sender
    }

    /// Handles a heartbeat.
    ///
    /// Leases end that the worker has not mentioned for a lease's time, that stand still, or that
    /// take too long. If it still holds such a lease, its prover hangs, and it is paused.
    pub(super) fn heartbeat(
        &mut self,
        message: Heartbeat,
        recorded: &Recorded,
        can_relieve: CanRelieve<'_>,
        now: Instant,
    ) -> Result<(WorkerStatus, Vec<Action<L>>), WorkerError> {
        let Heartbeat { worker, session, incarnation, holds, held_keys, gpus, idle } = message;
        // A node that does not lead, or was cut off, must not confirm heartbeats. The worker then
        // looks for another coordinator.
        let term = self.term.ok_or(WorkerError::NotLeader { leader_address: None })?;
        let sender = self.sender(&worker, session);
        let live =
            self.live.get_mut(&worker).filter(|live| live.process.incarnation == incarnation);
        let Some(live) = live.filter(|_| matches!(sender, Sender::Registered(_))) else {
            return Err(Rejection::UnknownWorker(worker).into());
        };
        // An idle scheduler has the fleet of its last round.
        let mut has_changed = *live.process.held_keys != held_keys;
        has_changed |= has_gpu(&live.process.gpus) != has_gpu(&gpus);
        live.process.gpus = gpus;
        (live.seen, live.process.held_keys) = (now, Arc::new(held_keys));
        // The worker may have asked for it while the ledger had not decided yet.
        live.is_draining |= recorded.is_draining;
        let is_draining = live.is_draining;
        let told = Told { holds: &holds, idle: &idle };
        let mut over = live.leases.compare(recorded, &told, self.times, now);
        let moved = self.relieve(&worker, &mut over, can_relieve, now);
        has_changed |= self.pause_for(&worker, session, &over, now);
        let mut actions = Vec::from_iter(has_changed.then_some(Action::FleetChanged));
        // No event tells a worker of the end of a task that has moved.
        actions.extend(recorded.ended.iter().filter_map(|lease| self.revoke(&worker, *lease)));
        let status = if is_draining {
            WorkerStatus::Draining
        } else if self.failures.eligibility(&worker, now) == Eligibility::Paused {
            WorkerStatus::Paused
        } else {
            WorkerStatus::Active
        };
        if !moved.is_empty() {
            actions.push(Action::Move(worker.clone(), moved));
        }
        if !over.leases.is_empty() {
            actions.push(Action::Expire(term, worker, over.leases));
        }
        Ok((status, actions))
    }

    /// Chooses the leases of a slow or stuck worker that go to other workers. If no other worker
    /// can take them, it keeps them, and is not paused for being slow.
    fn relieve(
        &mut self,
        worker: &WorkerId,
        over: &mut Over,
        can_relieve: CanRelieve<'_>,
        now: Instant,
    ) -> Vec<LeaseName> {
        let is_hindered = self.live.get(worker).is_some_and(|live| live.leases.blocker().is_some());
        if over.slow.is_empty() && over.futile.is_empty() && !is_hindered {
            return Vec::new();
        }
        let mut others = self.members(now);
        others.retain(|other| {
            let is_starved =
                self.live.get(&other.worker).is_some_and(|live| live.leases.is_starved());
            other.worker != *worker && !other.is_on_trial && !is_starved
        });
        over.slow.retain(|(task, _)| can_relieve(&others, *task));
        over.futile.retain(|(_, task)| can_relieve(&others, *task));
        let Some(Live { leases, .. }) = self.live.get_mut(worker) else { return Vec::new() };
        over.slow.iter().for_each(|lease| leases.outrun(*lease));
        let whole = leases.blocker().map(|_| &Scope::Worker);
        let scopes = over.futile.iter().map(|(scope, _)| scope).chain(whole);
        let mut moved: BTreeSet<_> = scopes.flat_map(|scope| leases.stuck(scope)).collect();
        moved.retain(|lease| !over.leases.contains(lease) && can_relieve(&others, lease.0));
        moved.extend(&over.slow);
        moved.iter().for_each(|lease| leases.settle(*lease));
        Vec::from_iter(moved)
    }

    /// Pauses what a heartbeat has shown to fail. Returns whether a pause begins.
    fn pause_for(&mut self, worker: &WorkerId, session: u64, over: &Over, now: Instant) -> bool {
        let blocker = self.live.get(worker).and_then(|live| live.leases.blocker());
        let failed = over.failed.iter().map(|(id, reason)| (Scope::Circuit(id.clone()), *reason));
        let futile = over.futile.iter().map(|(scope, _)| (scope.clone(), NO_PROGRESS));
        let time = (now, now + self.times.lease);
        let mut has_begun = false;
        for (scope, reason) in
            failed.chain(futile).chain(blocker.map(|reason| (Scope::Worker, reason)))
        {
            has_begun |= self.failures.pause(worker, session, &scope, reason, time);
        }
        if blocker.is_none() && over.has_lost_order {
            has_begun |= self.failures.fail(worker, session, &Scope::Worker, ORDER_LOST, now);
        }
        has_begun
    }

    /// Notes that the worker has something to report on a lease other than its start.
    pub(super) fn answered(&mut self, worker: &WorkerId, lease: LeaseName, result: Option<&Scope>) {
        match (self.live.get_mut(worker), result) {
            (Some(live), Some(scope)) => live.leases.finished(lease, scope.circuit()),
            (Some(live), None) => live.leases.settle(lease),
            (None, _) => {}
        }
    }

    /// The ledger has recorded the end of an attempt.
    pub(super) fn attempt_ended(
        &mut self,
        worker: &WorkerId,
        session: u64,
        scope: &Scope,
        ended: Ended,
        now: Instant,
    ) -> Vec<Action<L>> {
        let is_draining = self.live.get(worker).is_some_and(|live| live.is_draining);
        let has_changed = match ended {
            // The worker is leaving and returns what it has not begun. That is no failure.
            Ended::Badly(GIVEN_BACK) if is_draining => false,
            Ended::Well => self.failures.succeed(worker, scope),
            Ended::Badly(reason) => self.failures.fail(worker, session, scope, reason, now),
        };
        // The scheduler may have chosen this worker for the next task already.
        Vec::from_iter(has_changed.then_some(Action::FleetChanged))
    }

    /// Follows the ledger's events.
    pub(super) fn committed(&mut self, events: &[Event]) -> Vec<Action<L>> {
        // A task that returns to the queue is still open, and its former worker may finish the
        // proof first. So that worker is not stopped.
        let is_open = |task: &TaskId| {
            events.iter().any(
                |event| matches!(event, Event::TaskRequeued { task: open, .. } if open == task),
            )
        };
        let mut actions = Vec::new();
        for event in events {
            match event {
                Event::LeaseRevoked { task, .. } if is_open(task) => {}
                Event::LeaseRevoked { task, attempt, worker }
                | Event::LeaseRecalled { task, attempt, worker } => {
                    actions.extend(self.revoke(worker, (*task, *attempt)));
                }
                Event::WorkerLost { worker, incarnation } => {
                    actions.extend(self.forget(&(worker.clone(), *incarnation)));
                }
                _ => {}
            }
        }
        actions
    }

    fn revoke(&self, worker: &WorkerId, lease: LeaseName) -> Option<Action<L>> {
        Some(Action::Revoke(self.live.get(worker)?.process.link.clone(), lease))
    }

    /// Gives a worker no more tasks until it registers again.
    pub(super) fn forget(&mut self, life: &Life) -> Option<Action<L>> {
        // If the order does not arrive, the worker learns it from its next heartbeat.
        self.is_live(life)
            .then(|| self.live.remove(&life.0))?
            .map(|live| Action::Reregister(live.process.link))
    }

    fn is_live(&self, (worker, incarnation): &Life) -> bool {
        self.live.get(worker).is_some_and(|live| live.process.incarnation == *incarnation)
    }

    /// The link for a placement's order. `None` if the worker cannot be reached here.
    pub(super) fn link(&self, placement: &Placement) -> Option<L> {
        let live = self.live.get(&placement.worker);
        live.filter(|live| live.process.incarnation == placement.incarnation)
            .map(|live| live.process.link.clone())
    }

    /// Checks liveness. `there` are the workers that the ledger does not count as lost.
    ///
    /// Workers are lost that were silent for longer than their lease. Workers must register again
    /// that are lost in the ledger while they are known here, because that event may have been
    /// dropped.
    pub(super) fn tick(&mut self, there: &BTreeSet<Life>, now: Instant) -> Vec<Action<L>> {
        self.leave_out_own_absence(now);
        let mut actions = Vec::new();
        if self.failures.tick(now) {
            actions.push(Action::FleetChanged);
        }
        let Some(term) = self.term else { return actions };
        let lease = self.times.lease;
        let is_over = |since: Instant| now.duration_since(since) > lease;
        let silent = self.live.extract_if(.., |_, live| is_over(live.seen));
        let silent = silent.map(|(worker, live)| ((worker, live.process.incarnation), live.seen));
        self.awaited.extend(silent);
        let unknown =
            self.live.iter().map(|(worker, live)| (worker.clone(), live.process.incarnation));
        let unknown: Vec<Life> = unknown.filter(|life| !there.contains(life)).collect();
        actions.extend(unknown.iter().filter_map(|life| self.forget(life)));
        self.awaited.retain(|life, _| there.contains(life));
        for life in there {
            if !self.is_live(life) {
                self.awaited.entry(life.clone()).or_insert(now);
            }
        }
        let lost = self.awaited.iter().filter(|(_, since)| is_over(**since));
        let lost: Vec<Life> = lost.map(|(life, _)| life.clone()).collect();
        if !lost.is_empty() && !std::mem::replace(&mut self.is_losing, true) {
            actions.push(Action::Lose(term, lost));
        }
        actions
    }

    /// The ledger has decided on an [`Action::Lose`], or could not. What is left of it follows at
    /// the next tick.
    pub(super) fn losses_decided(&mut self) {
        self.is_losing = false;
    }

    /// Corrects the recorded times if this process did not run for a while, because it or its
    /// machine was stopped. That time does not count as silence of the workers: their messages
    /// still wait to be read.
    fn leave_out_own_absence(&mut self, now: Instant) {
        let since_the_last = now.duration_since(std::mem::replace(&mut self.ticked, now));
        let absence = since_the_last.saturating_sub(self.times.liveness_tick() * 2);
        if absence.is_zero() {
            return;
        }
        let later = |since: &mut Instant| *since = (*since + absence).min(now);
        for live in self.live.values_mut() {
            later(&mut live.seen);
            live.leases.adjust(later);
        }
        self.awaited.values_mut().for_each(later);
    }

    /// The live workers that are not paused.
    pub(super) fn members(&self, now: Instant) -> Vec<FleetMember> {
        let members = self.live.iter().filter_map(|(worker, live)| {
            let eligibility = self.failures.eligibility(worker, now);
            (eligibility != Eligibility::Paused).then(|| FleetMember {
                worker: worker.clone(),
                incarnation: live.process.incarnation,
                slots: live.process.slots,
                is_on_trial: eligibility == Eligibility::OnTrial,
                held_keys: Arc::clone(&live.process.held_keys),
                pauses: Arc::new(self.failures.circuits(worker, now)),
                memory_bytes: live.process.memory_bytes,
                has_gpu: has_gpu(&live.process.gpus),
            })
        });
        members.collect()
    }

    /// The workers that are not paused: the live ones, and those of `there` that have not
    /// registered with this leader yet. The memory of these is not known.
    pub(super) fn expected_members(&self, there: BTreeSet<Life>, now: Instant) -> Vec<FleetMember> {
        let awaited = there.into_iter().filter(|life| {
            !self.is_live(life) && self.failures.eligibility(&life.0, now) != Eligibility::Paused
        });
        let awaited = awaited.map(|(worker, incarnation)| FleetMember {
            pauses: Arc::new(self.failures.circuits(&worker, now)),
            worker,
            incarnation,
            slots: 1,
            is_on_trial: false,
            held_keys: Arc::default(),
            memory_bytes: u64::MAX,
            has_gpu: false,
        });
        awaited.chain(self.members(now)).collect()
    }

    /// The memory of the largest shared worker that takes tasks, or would without its pause. `None`
    /// if one does not say how much it has.
    pub(super) fn memory_max(&self, is_shared: impl Fn(&WorkerId) -> bool) -> Option<u64> {
        let workers = self.live.iter().filter(|(id, live)| !live.is_draining && is_shared(id));
        workers.map(|(_, live)| live.process.memory_bytes).max().filter(|bytes| *bytes < u64::MAX)
    }

    /// How many tasks the workers together prove at once. Paused ones prove none.
    pub(super) fn slots(&self, now: Instant) -> u64 {
        let workers = self.live.iter().filter(|(worker, live)| {
            !live.is_draining && self.failures.eligibility(worker, now) != Eligibility::Paused
        });
        workers.map(|(_, live)| u64::from(live.process.slots)).sum()
    }

    /// The live workers' cards, with the faulty ones first.
    pub(super) fn gpus(&self) -> Vec<(WorkerId, GpuFacts)> {
        let all = self
            .live
            .iter()
            .flat_map(|(worker, live)| live.process.gpus.iter().map(move |gpu| (worker, gpu)));
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(_, gpu)| gpu.fault.is_none());
        all.truncate(GPUS_TOLD_MAX);
        all.into_iter().map(|(worker, gpu)| (worker.clone(), gpu.clone())).collect()
    }

    pub(super) fn slots_of(&self, worker: &WorkerId) -> u32 {
        self.live.get(worker).map_or(1, |live| live.process.slots)
    }

    /// How many workers are connected, and have been heard recently.
    pub(super) fn connected(&self, is_open: impl Fn(&L) -> bool, now: Instant) -> usize {
        let is_heard = |live: &&Live<L>| now.duration_since(live.seen) <= self.times.lease / 2;
        self.live.values().filter(is_heard).filter(|live| is_open(&live.process.link)).count()
    }

    /// How many workers have been silent for more than half their lease. Only the leader receives
    /// heartbeats.
    pub(super) fn suspects(&self, now: Instant) -> u64 {
        if self.term.is_none() {
            return 0;
        }
        let unheard =
            self.live.values().map(|live| live.seen).chain(self.awaited.values().copied());
        unheard.filter(|since| now.duration_since(*since) > self.times.lease / 2).count() as u64
    }

    /// What this leader has paused, by worker.
    pub(super) fn pauses(&self, now: Instant) -> Vec<Pause<'_>> {
        self.term.map(|_| self.failures.pauses(now)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests;
