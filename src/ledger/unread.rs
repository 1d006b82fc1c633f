//! Proofs and failures that have reached no client, webhook or archive. Only their age or a request
//! deletes them, so a tenant that has too many is refused instead.

use super::ids::{TaskId, TenantId};
use super::outcome::{Decision, Effects, Event, LimitedResource, Rejection, Reply};
use super::record::{OutboxItem, RecordKey};
use super::state::Ledger;

impl Ledger {
    pub(super) fn note_received(&mut self, id: TaskId, effects: &mut Effects) {
        if let Some(task) = self.tasks.get_mut(&id).filter(|task| task.is_unread) {
            self.index.remove_state(task);
            task.is_unread = false;
            self.index.insert_state(task, self.meta.now);
            effects.touched.insert(RecordKey::Task(id));
        }
    }

    /// Whether the ledger holds as many unread proofs as it may.
    #[must_use]
    pub fn is_full_of_unread_proofs(&self) -> bool {
        let unread = self.index.unread.count;
        unread > 0 && unread >= self.meta.policy.retention_count
    }

    /// Whether this task's tenant is at least halfway to being refused for its unread proofs.
    #[must_use]
    pub fn is_short_of_capacity_for_unread(&self, id: TaskId) -> bool {
        let unread = &self.index.unread;
        let limit = self.meta.policy.retention_count;
        let is_short = |tenant| !self.is_within_share(2 * unread.count_of(tenant), limit);
        2 * unread.count >= limit && self.tasks.get(&id).is_some_and(|task| is_short(task.tenant))
    }

    pub(super) fn check_unread(&self, tenant: TenantId) -> Result<(), Rejection> {
        let own = self.index.unread.count_of(tenant);
        let limit = self.meta.policy.retention_count;
        if self.is_full_of_unread_proofs() && !self.is_within_share(own, limit) {
            return Err(Rejection::LimitReached { what: LimitedResource::UnreadProofs, limit });
        }
        Ok(())
    }

    /// A task that the ledger does not have may be in the archive.
    pub(super) fn delete_task(
        &mut self,
        tenant: TenantId,
        id: TaskId,
        effects: &mut Effects,
    ) -> Decision {
        if let Some(task) = self.tasks.get_mut(&id) {
            if task.tenant != tenant {
                return Err(Rejection::UnknownTask(id));
            }
            if task.is_open() {
                return Err(Rejection::Malformed("the task has not ended".into()));
            }
            // Streams of events have missed nothing that their tenant still wants.
            self.history.remove(task);
            self.forget_task(id, effects);
        }
        self.tell_archive(OutboxItem::DeletedTask(tenant, id), effects);
        effects.events.push(Event::OutboxChanged);
        Ok(Reply::Done)
    }

    /// Whether a task was deleted, although the archive may still have it.
    #[must_use]
    pub fn is_being_deleted(&self, tenant: TenantId, id: TaskId) -> bool {
        self.outbox.positions.contains_key(&OutboxItem::DeletedTask(tenant, id))
    }
}
