//! Registration, draining and loss of workers. The leader observes whether a worker is alive. Only
//! changes of its state are replicated.

use super::ids::{Incarnation, TaskId, WorkerId};
use super::outcome::{Decision, Effects, Event, LimitedResource, Rejection, Reply, check_limit};
use super::record::{OutboxItem, Policy, RecordKey, WORKER_CAPACITY_MAX, Worker, WorkerState};
use super::state::Ledger;
use super::task::AttemptEnd;

/// How many attempts of a task in a row may end for free because the worker restarted or never
/// started to prove. After that, each one is charged: a task that crashes its workers must fail in
/// the end.
pub(super) const RESTARTS_FREE: usize = 3;

impl Ledger {
    pub(super) fn register_worker(&mut self, record: Worker, effects: &mut Effects) -> Decision {
        check_registration(&record)?;
        let id = record.id.clone();
        let latest = match self.workers.get(&id) {
            Some(known)
                if known.incarnation == record.incarnation && known.session == record.session =>
            {
                return if known.is_gone() {
                    Err(Rejection::StaleIncarnation(id))
                } else {
                    self.end_drain(&id, effects);
                    Ok(Reply::Done)
                };
            }
            Some(known) => known.incarnation.0,
            None if !self.rules.replaces_lost_workers() => {
                check_limit(self.workers.len(), Policy::WORKERS_MAX, LimitedResource::Workers)?;
                0
            }
            None => 0,
        };
        if record.incarnation.0 != latest.saturating_add(1) {
            return Err(Rejection::StaleIncarnation(id));
        }
        if !self.workers.contains_key(&id) {
            self.make_space_for_worker(effects)?;
        }
        self.take_back_from_earlier_life(&id, effects);
        self.workers.insert(id.clone(), record);
        effects.touched.insert(RecordKey::Worker(id.clone()));
        effects.events.push(Event::WorkerRegistered(id.clone()));
        self.tell_archive(OutboxItem::Worker(id), effects);
        Ok(Reply::Done)
    }

    /// If the maximum number of workers is registered, deletes the worker that was lost first.
    /// Workers that have left, or whose latest change the archive does not have yet, are deleted
    /// only if there is no other. If no worker is lost, the new worker is rejected.
    fn make_space_for_worker(&mut self, effects: &mut Effects) -> Result<(), Rejection> {
        let Err(full) =
            check_limit(self.workers.len(), Policy::WORKERS_MAX, LimitedResource::Workers)
        else {
            return Ok(());
        };
        let lost = self.workers.values().filter(|worker| worker.is_gone());
        let lost = lost.map(|worker| {
            let is_needed = worker.has_left() || !self.may_forget_worker(&worker.id);
            (is_needed, worker.lost_at, &worker.id)
        });
        let (_, _, id) = lost.min().ok_or(full)?;
        self.forget_worker(id.clone(), effects);
        Ok(())
    }

    /// Lets a draining worker that registers again accept tasks again. A worker that is shutting
    /// down repeats its drain request after each registration.
    fn end_drain(&mut self, id: &WorkerId, effects: &mut Effects) {
        if !self.rules.ends_drains() {
            return;
        }
        let Some(worker) = self.workers.get_mut(id).filter(|w| w.state == WorkerState::Draining)
        else {
            return;
        };
        worker.state = WorkerState::Active;
        effects.touched.insert(RecordKey::Worker(id.clone()));
        effects.events.push(Event::WorkerRegistered(id.clone()));
        self.tell_archive(OutboxItem::Worker(id.clone()), effects);
    }

    /// Requeues the tasks that the worker's previous process held. The end of a process says
    /// nothing about its tasks, so this uses up no attempt. A task that was held at each of several
    /// restarts in a row may have caused them, and is charged.
    fn take_back_from_earlier_life(&mut self, worker: &WorkerId, effects: &mut Effects) {
        for task in self.leased_to(worker) {
            self.revoke_lease(task, effects);
            self.meta.counters.leases_lost += 1;
            if self.put_back_in_a_row(task) < RESTARTS_FREE {
                self.put_back(task, AttemptEnd::WorkerRestarted, effects);
            } else {
                self.use_up_attempt(task, AttemptEnd::WorkerLost, effects);
            }
        }
    }

    pub(super) fn leased_to(&self, worker: &WorkerId) -> Vec<TaskId> {
        self.index.leased.get(worker).into_iter().flatten().copied().collect()
    }

    fn live_worker(
        &mut self,
        id: &WorkerId,
        incarnation: Incarnation,
    ) -> Result<&mut Worker, Rejection> {
        let worker =
            self.workers.get_mut(id).ok_or_else(|| Rejection::UnknownWorker(id.clone()))?;
        if worker.incarnation != incarnation {
            return Err(Rejection::StaleIncarnation(id.clone()));
        }
        Ok(worker)
    }

    pub(super) fn drain_worker(
        &mut self,
        id: &WorkerId,
        incarnation: Incarnation,
        effects: &mut Effects,
    ) -> Decision {
        let worker = self.live_worker(id, incarnation)?;
        match worker.state {
            WorkerState::Lost | WorkerState::Left => {
                return Err(Rejection::WorkerUnavailable(id.clone()));
            }
            WorkerState::Draining => return Ok(Reply::Done),
            WorkerState::Active => worker.state = WorkerState::Draining,
        }
        effects.touched.insert(RecordKey::Worker(id.clone()));
        effects.events.push(Event::WorkerDraining(id.clone()));
        self.tell_archive(OutboxItem::Worker(id.clone()), effects);
        Ok(Reply::Done)
    }

    pub(super) fn lose_worker(
        &mut self,
        id: &WorkerId,
        incarnation: Incarnation,
        effects: &mut Effects,
    ) -> Decision {
        let now = self.meta.now;
        let worker = self.live_worker(id, incarnation)?;
        if worker.is_gone() {
            return Ok(Reply::Done);
        }
        let was_draining = worker.state == WorkerState::Draining;
        worker.state = WorkerState::Lost;
        worker.lost_at = Some(now);
        effects.touched.insert(RecordKey::Worker(id.clone()));
        effects.events.push(Event::WorkerLost { worker: id.clone(), incarnation });
        self.tell_archive(OutboxItem::Worker(id.clone()), effects);
        for task in self.leased_to(id) {
            self.revoke_lease(task, effects);
            self.meta.counters.leases_lost += 1;
            self.lose_lease(task, AttemptEnd::WorkerLost, was_draining, effects);
        }
        Ok(Reply::Done)
    }
}

fn check_registration(worker: &Worker) -> Result<(), Rejection> {
    let problem = if worker.capacity == 0 || worker.capacity > WORKER_CAPACITY_MAX {
        "a worker's capacity is 1 to 1024"
    } else if worker.circuits.len() > 1024 {
        "a worker names at most 1024 circuits"
    } else if worker.version.len() > 64 {
        "a worker's version has at most 64 bytes"
    } else {
        return Ok(());
    };
    Err(Rejection::Malformed(problem.into()))
}
