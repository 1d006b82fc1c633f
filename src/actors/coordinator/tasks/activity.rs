//! What the tasks of a tenant or of all do now, and how the latest ones ended, for overviews.

use super::{TaskError, TasksHandle};
use std::time::Duration;
use zkpnet_ledger::{Ledger, Queue, Task, Tenant, TenantId, TenantSettings, UnixMillis, Usage};

/// About how many ended tasks are read. If there are more, the period is shorter.
const ENDED_MAX: usize = 50_000;

pub struct Activity<T> {
    pub now: UnixMillis,
    /// No task is missing in `ended` that ended since this time.
    pub since: UnixMillis,
    pub ended: Vec<T>,
    /// The tasks that wait for a worker. Those that wait for another attempt are only in `usage`.
    pub queues: Vec<Queue>,
    pub usage: Usage,
    /// The estimated time until the last task in the queue is completed. `None` if no task waits,
    /// or if there is no estimate.
    pub queue_ends_in_ms: Option<u64>,
    /// Each tenant's part, if this is the activity of all. Otherwise empty.
    pub tenants: Vec<TenantActivity>,
}

pub struct TenantActivity {
    pub tenant: Tenant,
    pub settings: TenantSettings,
    pub usage: Usage,
}

/// This tenant, or else all.
fn tenants_in(ledger: &Ledger, tenant: Option<TenantId>) -> Vec<Tenant> {
    tenant.map_or_else(|| ledger.all_tenants(), |tenant| Vec::from_iter(ledger.tenant(tenant)))
}

impl TasksHandle {
    /// Reads what a tenant's tasks do, or with `None` those of all. `view` takes what is needed of
    /// each ended task, because there may be thousands.
    pub async fn activity<T>(
        &self,
        tenant: Option<TenantId>,
        period: Duration,
        view: impl Fn(&Task) -> T,
    ) -> Result<Activity<T>, TaskError> {
        let now = self.parts.raft.now();
        let fleet = self.parts.raft.fleet();
        let began = UnixMillis(now.0.saturating_sub(zkpnet_base::common::millis(period)));
        let mut ended = Vec::new();
        let mut since = UnixMillis(u64::MAX);
        // Commands wait while the ledger is read, so this reads a part at a time.
        while since > began && ended.len() < ENDED_MAX {
            let until = since;
            since = self
                .read(|ledger| {
                    let (tasks, complete_since) = ledger.ended_between(tenant, began, until);
                    ended.extend(tasks.into_iter().map(&view));
                    complete_since
                })
                .await?;
            if since == until {
                break;
            }
            // The other requests of this thread must not wait for all parts.
            tokio::task::yield_now().await;
        }
        self.read(|ledger| {
            let part = |tenant: Tenant| TenantActivity {
                settings: ledger.settings_of(tenant.id),
                usage: ledger.usage(tenant.id),
                tenant,
            };
            let parts: Vec<_> = tenants_in(ledger, tenant).into_iter().map(part).collect();
            let total = |of: fn(&Usage) -> u64| parts.iter().map(|part| of(&part.usage)).sum();
            let queues_of =
                |part: &TenantActivity| ledger.queues_of(part.tenant.id, fleet.worker_memory_max);
            // Tenants take turns, so the longest queue usually ends last.
            let busiest = parts.iter().max_by_key(|part| part.usage.open_tasks);
            let last = busiest.and_then(|part| ledger.last_in_queue(part.tenant.id));
            let forecast = last.map(|task| {
                ledger.forecast(
                    task,
                    now,
                    fleet.worker_memory_max,
                    fleet.slots,
                    &fleet.stopped_circuits,
                )
            });
            Activity {
                now,
                since,
                ended,
                queues: parts.iter().flat_map(queues_of).collect(),
                usage: Usage {
                    open_tasks: total(|usage| usage.open_tasks),
                    running: total(|usage| usage.running),
                    input_bytes: total(|usage| usage.input_bytes),
                },
                queue_ends_in_ms: forecast.and_then(|forecast| forecast.ends_in_ms),
                tenants: if tenant.is_none() { parts } else { Vec::new() },
            }
        })
        .await
    }

    /// The ledger may have deleted tasks of the tenant, or of any, that ended until this time.
    /// `None` if it has deleted none.
    pub async fn deleted_until(
        &self,
        tenant: Option<TenantId>,
    ) -> Result<Option<UnixMillis>, TaskError> {
        self.read(|ledger| {
            let tenants = tenants_in(ledger, tenant);
            tenants.iter().filter_map(|tenant| ledger.deleted_until(tenant.id)).max()
        })
        .await
    }
}
