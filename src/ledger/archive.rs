//! The outbox: what the archive does not have yet, in order. Enabling an archive, and recording how
//! far it has come.

use super::ids::{CircuitId, TaskId, TenantId, Term, UnixMillis, WorkerId};
use super::outcome::{Decision, Effects, Event, LimitedResource, Rejection, Reply, check_term};
use super::record::{
    ArchivePolicy, ArchiveState, Backfill, Circuit, Outbox, OutboxItem, Policy, RecordKey, Worker,
};
use super::state::Ledger;
use super::task::Task;
use std::ops::Bound;

impl Outbox {
    pub(super) fn enter(&mut self, position: u64, item: OutboxItem) -> bool {
        self.positions.insert(item.clone(), position).is_none()
            && self.entries.insert(position, item).is_none()
    }
}

/// An outbox item with its current content from the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboxContent {
    /// The proof of the task is a body, and is not included.
    Task(Box<Task>),
    Circuit(Box<Circuit>),
    Worker(Box<Worker>),
    DeletedTask(TenantId, TaskId),
}

/// The state of the archive, for status pages and for the task that writes to the archive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ArchiveStatus {
    /// The current limits. `None` if there is no archive.
    pub policy: Option<ArchivePolicy>,
    /// The latest position that was assigned.
    pub last: u64,
    /// Everything up to this position is in the archive.
    pub archived: u64,
    /// The number of entries in the outbox.
    pub lag: u64,
    /// The largest sequence number of a task that was deleted while there was an archive.
    pub newest_forgotten: u64,
}

impl Outbox {
    /// Assigns the next position to the item, and removes its earlier entry.
    fn append(&mut self, item: OutboxItem, effects: &mut Effects) {
        self.withdraw(&item, effects);
        self.state.last += 1;
        effects.touched.insert(RecordKey::Outbox(self.state.last));
        effects.touched.insert(RecordKey::Archive);
        self.enter(self.state.last, item);
    }

    fn withdraw(&mut self, item: &OutboxItem, effects: &mut Effects) {
        if let Some(position) = self.positions.remove(item) {
            self.entries.remove(&position);
            effects.touched.insert(RecordKey::Outbox(position));
        }
    }
}

impl Ledger {
    /// Adds the item to the outbox, if there is an archive.
    pub(super) fn tell_archive(&mut self, item: OutboxItem, effects: &mut Effects) {
        if self.outbox.state.policy.is_some() {
            self.outbox.append(item, effects);
        }
    }

    /// Like [`Self::tell_archive`], for a change that no other event reports. An entry that this
    /// command has just made stays.
    pub(super) fn tell_archive_again(&mut self, item: OutboxItem, effects: &mut Effects) {
        let is_fresh = |position: &u64| effects.touched.contains(&RecordKey::Outbox(*position));
        if self.outbox.state.policy.is_some()
            && !self.outbox.positions.get(&item).is_some_and(is_fresh)
        {
            self.outbox.append(item, effects);
            effects.events.push(Event::OutboxChanged);
        }
    }

    /// Whether the ledger may delete the task. It may not while the archive still needs it.
    pub(super) fn may_forget_task(&self, finished: (UnixMillis, TaskId)) -> bool {
        let state = &self.outbox.state;
        state.policy.is_none()
            || !self.outbox.positions.contains_key(&OutboxItem::Task(finished.1))
                && state.backfill.is_none_or(|backfill| !backfill.covers(finished))
    }

    /// Like [`Self::may_forget_task`], for a lost worker.
    pub(super) fn may_forget_worker(&self, id: &WorkerId) -> bool {
        self.outbox.state.policy.is_none()
            || !self.outbox.positions.contains_key(&OutboxItem::Worker(id.clone()))
    }

    /// Like [`Self::may_forget_task`], for a circuit.
    pub(super) fn may_forget_circuit(&self, id: &CircuitId) -> bool {
        self.outbox.state.policy.is_none()
            || !self.outbox.positions.contains_key(&OutboxItem::Circuit(id.clone()))
    }

    /// Removes the outbox entry of an item that the ledger deletes, and updates `newest_forgotten`.
    pub(super) fn note_forgotten(
        &mut self,
        item: &OutboxItem,
        sequence: u64,
        effects: &mut Effects,
    ) {
        self.outbox.withdraw(item, effects);
        let state = &mut self.outbox.state;
        if state.policy.is_some() && sequence > state.newest_forgotten {
            state.newest_forgotten = sequence;
            effects.touched.insert(RecordKey::Archive);
        }
    }

    pub(super) fn set_archive(
        &mut self,
        policy: Option<ArchivePolicy>,
        effects: &mut Effects,
    ) -> Decision {
        if policy.is_some_and(|policy| policy.backlog_max == 0) {
            return Err(Rejection::Malformed("backlog_max is zero".into()));
        }
        let before = std::mem::replace(&mut self.outbox.state.policy, policy);
        if before == policy {
            return Ok(Reply::Done);
        }
        effects.touched.insert(RecordKey::Archive);
        match (before, policy) {
            (None, Some(_)) => self.begin_backfill(effects),
            (_, None) => {
                self.outbox.state.backfill = None;
                effects.events.push(Event::OutboxChanged);
            }
            (Some(_), Some(_)) => {}
        }
        Ok(Reply::Done)
    }

    /// Puts everything that the ledger still has into the outbox again, because the archive lost
    /// data or was replaced.
    pub(super) fn rearchive(&mut self, effects: &mut Effects) -> Decision {
        if self.outbox.state.policy.is_none() {
            return Err(Rejection::NoArchive);
        }
        self.begin_backfill(effects);
        Ok(Reply::Done)
    }

    /// Adds circuits and workers at once, because there are few. The sweeps add the tasks.
    fn begin_backfill(&mut self, effects: &mut Effects) {
        let circuits = self.circuits.keys().cloned().map(OutboxItem::Circuit);
        let workers = self.workers.keys().cloned().map(OutboxItem::Worker);
        let items: Vec<OutboxItem> = circuits.chain(workers).collect();
        items.into_iter().for_each(|item| self.outbox.append(item, effects));
        self.outbox.state.backfill = Some(Backfill { after: None, until: self.meta.now });
        effects.touched.insert(RecordKey::Archive);
        effects.events.push(Event::OutboxChanged);
    }

    /// Starts the backfill again after the dates of finished tasks have changed. Their order no
    /// longer shows which tasks are done.
    pub(super) fn restart_backfill(&mut self, effects: &mut Effects) {
        let now = self.meta.now;
        if let Some(backfill) = &mut self.outbox.state.backfill {
            *backfill = Backfill { after: None, until: now };
            effects.touched.insert(RecordKey::Archive);
        }
    }

    pub(super) fn archived(
        &mut self,
        proposed: Term,
        current: Term,
        position: u64,
        effects: &mut Effects,
    ) -> Decision {
        check_term(proposed, current)?;
        let outbox = &mut self.outbox;
        if outbox.state.policy.is_none() {
            return Err(Rejection::NoArchive);
        }
        if position > outbox.state.last {
            return Err(Rejection::Malformed("the position was never assigned".into()));
        }
        if position > outbox.state.archived {
            outbox.state.archived = position;
            effects.touched.insert(RecordKey::Archive);
            let rest = outbox.entries.split_off(&(position + 1));
            for (position, item) in std::mem::replace(&mut outbox.entries, rest) {
                self.outbox.positions.remove(&item);
                effects.touched.insert(RecordKey::Outbox(position));
                if let OutboxItem::Task(id) = item {
                    self.note_received(id, effects);
                }
            }
        }
        Ok(Reply::Done)
    }

    /// Does a bounded part of the work that follows when an archive was enabled or disabled.
    pub(super) fn sweep_outbox(&mut self, effects: &mut Effects) {
        if self.outbox.state.policy.is_none() {
            for _ in 0..Policy::SWEEP_MAX {
                let Some((position, item)) = self.outbox.entries.pop_first() else { return };
                self.outbox.positions.remove(&item);
                effects.touched.insert(RecordKey::Outbox(position));
            }
            return;
        }
        let Some(backfill) = self.outbox.state.backfill else { return };
        let from = backfill.after.map_or(Bound::Unbounded, Bound::Excluded);
        let range = self.index.finished.range((from, Bound::Unbounded));
        let due: Vec<(UnixMillis, TaskId)> = range
            .copied()
            .take_while(|finished| backfill.covers(*finished))
            .take(Policy::SWEEP_MAX)
            .collect();
        for (_, id) in &due {
            if !self.outbox.positions.contains_key(&OutboxItem::Task(*id)) {
                self.outbox.append(OutboxItem::Task(*id), effects);
            }
        }
        let is_done = due.len() < Policy::SWEEP_MAX;
        self.outbox.state.backfill =
            due.last().filter(|_| !is_done).map(|last| Backfill { after: Some(*last), ..backfill });
        effects.touched.insert(RecordKey::Archive);
        effects.events.push(Event::OutboxChanged);
    }

    pub(super) fn is_outbox_sweep_due(&self) -> bool {
        let outbox = &self.outbox;
        outbox.state.backfill.is_some()
            || outbox.state.policy.is_none() && !outbox.entries.is_empty()
    }

    pub(super) fn check_backlog(&self) -> Result<(), Rejection> {
        let Some(policy) = self.outbox.state.policy else { return Ok(()) };
        if self.outbox.entries.len() as u64 >= policy.backlog_max {
            let what = LimitedResource::ArchiveBacklog;
            return Err(Rejection::LimitReached { what, limit: policy.backlog_max });
        }
        Ok(())
    }

    /// The first `limit` entries of the outbox, with their positions.
    #[must_use]
    pub fn outbox(&self, limit: usize) -> Vec<(u64, OutboxContent)> {
        let entries = self.outbox.entries.iter().take(limit);
        entries.filter_map(|(position, item)| Some((*position, self.content(item)?))).collect()
    }

    fn content(&self, item: &OutboxItem) -> Option<OutboxContent> {
        Some(match item {
            OutboxItem::Task(id) => OutboxContent::Task(self.tasks.get(id)?.clone()),
            OutboxItem::Circuit(id) => {
                OutboxContent::Circuit(Box::new(self.circuits.get(id)?.clone()))
            }
            OutboxItem::Worker(id) => {
                OutboxContent::Worker(Box::new(self.workers.get(id)?.clone()))
            }
            OutboxItem::DeletedTask(tenant, id) => OutboxContent::DeletedTask(*tenant, *id),
        })
    }

    #[must_use]
    pub fn has_something_to_archive(&self) -> bool {
        !(self.circuits.is_empty() && self.workers.is_empty() && self.index.finished.is_empty())
    }

    #[must_use]
    pub fn archive(&self) -> ArchiveStatus {
        let ArchiveState { policy, last, archived, newest_forgotten, .. } = self.outbox.state;
        ArchiveStatus {
            policy,
            last,
            archived,
            lag: self.outbox.entries.len() as u64,
            newest_forgotten,
        }
    }

    /// Describes a contradiction between the outbox and the rest of the ledger, if there is one.
    pub(super) fn outbox_problem(&self) -> Option<&'static str> {
        let Outbox { state, entries, positions } = &self.outbox;
        let is_inverse = positions.len() == entries.len()
            && entries.iter().all(|(position, item)| positions.get(item) == Some(position));
        let is_known = |item: &OutboxItem| match item {
            OutboxItem::Task(id) => self.tasks.get(id).is_some_and(|task| !task.is_open()),
            OutboxItem::Circuit(id) => self.circuits.contains_key(id),
            OutboxItem::Worker(id) => self.workers.contains_key(id),
            OutboxItem::DeletedTask(_, id) => !self.tasks.contains_key(id),
        };
        if !is_inverse {
            Some("an item is in the outbox twice")
        } else if state.archived > state.last
            || entries.last_key_value().is_some_and(|(at, _)| *at > state.last)
        {
            Some("the outbox has a position that was never assigned")
        } else if entries.first_key_value().is_some_and(|(at, _)| *at <= state.archived) {
            Some("an entry of the outbox is archived already")
        } else if !entries.values().all(is_known) {
            Some("the outbox has an item that the ledger does not have, or an open task")
        } else {
            None
        }
    }
}
