//! Workers that leave the list: they have stopped in order, or were lost long ago.
//!
//! Such a worker's record stays while the archive lacks it, or while no other record names one of
//! its witness programs. So a fleet that is turned off still gets tasks for its programs.

use super::ids::WorkerId;
use super::outcome::{Decision, Effects, Event, Rejection, Reply, require};
use super::record::{OutboxItem, Policy, RecordKey, Worker, WorkerState};
use super::state::Ledger;
use super::task::AttemptEnd;
use std::collections::BTreeSet;

impl Ledger {
    pub(super) fn retire_worker(
        &mut self,
        id: &WorkerId,
        session: u64,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_shutdowns())?;
        let incarnation = match self.workers.get(id).filter(|worker| !worker.has_left()) {
            Some(worker) if worker.session == session => worker.incarnation,
            Some(_) => return Err(Rejection::StaleIncarnation(id.clone())),
            None => return Ok(Reply::Done),
        };
        for task in self.leased_to(id) {
            self.meta.counters.leases_returned += 1;
            self.put_back(task, AttemptEnd::Returned, effects);
        }
        self.return_preparation((id, session), effects);
        self.unlist_worker(id, effects);
        effects.events.push(Event::WorkerLost { worker: id.clone(), incarnation });
        self.tell_archive(OutboxItem::Worker(id.clone()), effects);
        self.forget_departed(effects);
        Ok(Reply::Done)
    }

    pub(super) fn unlist_worker(&mut self, id: &WorkerId, effects: &mut Effects) {
        if let Some(worker) = self.workers.get_mut(id) {
            (worker.state, worker.lost_at) = (WorkerState::Left, None);
            effects.touched.insert(RecordKey::Worker(id.clone()));
        }
    }

    /// Deletes the records of workers that have left, unless they are still needed.
    pub(super) fn forget_departed(&mut self, effects: &mut Effects) {
        if !self.workers.values().any(Worker::has_left) {
            return;
        }
        let mut named: BTreeSet<&str> = self.workers().flat_map(Worker::programs).collect();
        let mut unneeded = Vec::new();
        for worker in self.workers.values().filter(|worker| worker.has_left()) {
            let count = named.len();
            named.extend(worker.programs());
            if named.len() == count && self.may_forget_worker(&worker.id) {
                unneeded.push(worker.id.clone());
            }
        }
        unneeded.into_iter().take(Policy::SWEEP_MAX).for_each(|id| self.forget_worker(id, effects));
    }
}
