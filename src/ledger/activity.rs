//! What the tasks of a tenant do now, and how the latest ones ended, for overviews.

use super::ids::{CircuitId, TaskId, TenantId, UnixMillis};
use super::query::WaitingFor;
use super::state::Ledger;
use super::task::Task;

/// How many ended tasks of each kind are examined at once. Reading more would block the ledger for
/// too long.
const EXAMINED_MAX: usize = 1_000;

/// The tasks of one circuit that wait for a worker. All of them wait for the same thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queue {
    pub tenant: TenantId,
    pub circuit: CircuitId,
    pub tasks: u64,
    /// When the first of them was submitted.
    pub since: UnixMillis,
    pub waiting_for: WaitingFor,
}

impl Ledger {
    /// The tasks of a tenant, or of all, that ended at or after `since` and before `until`. Also
    /// returns the time from which on none of them is missing. It is later than `since` if there
    /// are too many to read at once. Then a call with this time as `until` returns earlier ones.
    #[must_use]
    pub fn ended_between(
        &self,
        tenant: Option<TenantId>,
        since: UnixMillis,
        until: UnixMillis,
    ) -> (Vec<&Task>, UnixMillis) {
        let mut ended = Vec::new();
        let mut complete_since = since;
        let first = |at| (at, TaskId(uuid::Uuid::nil()));
        let by_tenant = self.index.finished_by_tenant().into_iter();
        let own = by_tenant.filter_map(|finished| finished.by_tenant.get(&tenant?));
        for tasks in own.chain(tenant.is_none().then_some(&self.index.finished)) {
            let latest = tasks.range(first(since)..first(until.max(since))).rev();
            for (count, (at, id)) in latest.enumerate() {
                if count >= EXAMINED_MAX {
                    complete_since = complete_since.max(at.plus(1));
                    break;
                }
                ended.extend(self.task(*id).map(|task| (*at, task)));
            }
        }
        ended.retain(|(at, task)| *at >= complete_since && !self.is_deleted(task.tenant));
        (ended.into_iter().map(|(_, task)| task).collect(), complete_since)
    }

    /// The tenant's tasks that wait for a worker, by circuit. `memory_max` is the memory of the
    /// largest live worker, if it is known.
    #[must_use]
    pub fn queues_of(&self, tenant: TenantId, memory_max: Option<u64>) -> Vec<Queue> {
        let queues = self.ready_of(tenant).filter_map(|tasks| {
            let first = self.tasks.get(&tasks.first()?.task)?;
            Some(Queue {
                tenant,
                circuit: first.circuit.clone(),
                tasks: tasks.len() as u64,
                since: first.created_at,
                waiting_for: self.waiting_for(first, self.meta.now, memory_max)?,
            })
        });
        let mut queues: Vec<Queue> = queues.collect();
        queues.sort_by(|a, b| a.circuit.cmp(&b.circuit));
        queues
    }

    /// The tenant's task that workers get last.
    #[must_use]
    pub fn last_in_queue(&self, tenant: TenantId) -> Option<&Task> {
        self.task(self.ready_of(tenant).filter_map(|tasks| tasks.last()).max()?.task)
    }
}
