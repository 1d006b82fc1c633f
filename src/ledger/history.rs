//! The order in which tasks changed. Streams of events are read from it, and can go on at any
//! coordinator.
//!
//! A task has one place in this order: that of its latest change. A client that was away therefore
//! gets the latest state of each task that changed, and not the states in between. The place is
//! stored with the task, so it is the same on all replicas, and after a restart.

use super::ids::{LogIndex, TaskId, TenantId};
use super::task::Task;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// Identifies a change of a task. Later changes have greater ids.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ChangeId {
    /// The log entry that caused the change.
    pub index: LogIndex,
    /// The task's sequence number. One log entry can change several tasks.
    pub sequence: u64,
}

impl ChangeId {
    const MAX: Self = Self { index: LogIndex(u64::MAX), sequence: u64::MAX };
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    by_tenant: BTreeMap<(TenantId, ChangeId), TaskId>,
    /// The greatest change of each tenant's deleted tasks.
    forgotten: BTreeMap<TenantId, ChangeId>,
}

impl History {
    /// Records that the task was changed by this log entry.
    pub(super) fn note(&mut self, task: &mut Task, index: LogIndex) {
        self.remove(task);
        task.changed_in = Some(index);
        self.insert(task);
    }

    pub(super) fn insert(&mut self, task: &Task) {
        self.by_tenant.extend(task.latest_change().map(|change| ((task.tenant, change), task.id)));
    }

    /// Removes a task that the ledger deletes. Returns whether [`Self::forgotten`] has changed.
    pub(super) fn forget(&mut self, task: &mut Task) -> bool {
        self.remove(task).is_some_and(|change| self.note_forgotten(task.tenant, change))
    }

    /// Records the change of a deleted task. Returns whether it is the greatest so far.
    pub(super) fn note_forgotten(&mut self, tenant: TenantId, change: ChangeId) -> bool {
        let greatest = self.forgotten.entry(tenant).or_default();
        let is_greater = change > *greatest;
        *greatest = change.max(*greatest);
        is_greater
    }

    /// Removes the last trace of a tenant that has no tasks.
    pub(super) fn forget_tenant(&mut self, tenant: TenantId) {
        self.forgotten.remove(&tenant);
    }

    pub(super) fn remove(&mut self, task: &mut Task) -> Option<ChangeId> {
        let change = task.latest_change()?;
        task.changed_in = None;
        self.by_tenant.remove(&(task.tenant, change));
        Some(change)
    }

    /// The greatest change of the tenant's deleted tasks. What came before it is incomplete.
    pub(super) fn forgotten(&self, tenant: TenantId) -> Option<ChangeId> {
        self.forgotten.get(&tenant).copied()
    }

    pub(super) fn all_forgotten(&self) -> impl Iterator<Item = (TenantId, ChangeId)> {
        self.forgotten.iter().map(|(tenant, change)| (*tenant, *change))
    }

    /// The tenant's tasks whose latest change came after `after`, in the order of these changes.
    pub(super) fn since(
        &self,
        tenant: TenantId,
        after: ChangeId,
    ) -> impl Iterator<Item = (ChangeId, TaskId)> {
        let later = (Bound::Excluded((tenant, after)), Bound::Included((tenant, ChangeId::MAX)));
        self.by_tenant.range(later).map(|((_, change), task)| (*change, *task))
    }

    /// Whether the order has exactly the places of tasks that exist.
    pub(super) fn fits(&self, tasks: &BTreeMap<TaskId, Box<Task>>) -> bool {
        let positions = || tasks.values().filter_map(|task| Some((task, task.latest_change()?)));
        positions().count() == self.by_tenant.len()
            && positions()
                .all(|(task, change)| self.by_tenant.get(&(task.tenant, change)) == Some(&task.id))
    }
}

impl Task {
    pub(super) fn latest_change(&self) -> Option<ChangeId> {
        Some(ChangeId { index: self.changed_in?, sequence: self.sequence })
    }
}
