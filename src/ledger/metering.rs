//! Keeps the account of worker time (`shares.rs`) in step with the leases.

use super::ids::{TaskId, TenantId, UnixMillis};
use super::record::Policy;
use super::shares::Shares;
use super::state::Ledger;

/// The longest step of the account's clock. It keeps all sums of times far from overflow.
const STEP_MS_MAX: u64 = 24 * 3_600_000;

impl Ledger {
    /// The tenant's place in the order in which tenants get workers: the smallest value is next.
    /// Differences between busy tenants are milliseconds of worker time.
    #[must_use]
    pub fn used_ms(&self, tenant: TenantId, now: UnixMillis) -> u64 {
        self.shares.used_ms(tenant, self.share_clock_ms(now))
    }

    /// The account's clock at this time. It leaves out gaps, so no tenant pays for an outage or a
    /// wrong clock.
    pub(super) fn share_clock_ms(&self, now: UnixMillis) -> u64 {
        let (clock_ms, at) = self.shares.clock;
        let step_ms = now.max(self.meta.now).0.saturating_sub(self.reaches_age_at(at, 0).0);
        clock_ms + step_ms.min(STEP_MS_MAX)
    }

    /// Enters the change of a task into the account.
    pub(super) fn meter(&mut self, id: TaskId) {
        self.shares.clock = (self.share_clock_ms(self.meta.now), self.meta.now);
        let Self { tasks, shares, index, circuits, meta, .. } = self;
        let Some(task) = tasks.get(&id) else { return };
        let counted = shares.charge(id).map(|charge| charge.attempt);
        let current = task.lease().map(|lease| lease.attempt);
        if counted.is_some() && counted != current {
            shares.end(task, meta.sequence, |worker| index.leases_of(worker) == 0);
            if index.ready.is_empty() {
                shares.forgive(task.tenant);
            }
            // Tenants and circuits can be deleted, so their names have no bound.
            shares.trim_tenants(2 * Policy::TENANTS_MAX, |it| index.usage.contains_key(it));
            shares.trim_circuits(2 * Policy::CIRCUITS_MAX, |it| circuits.contains_key(it));
        }
        if let Some(lease) = task.lease() {
            if counted != current {
                let is_only = index.usage.get(&task.tenant).is_some_and(|it| it.running == 1);
                shares.grant(task, lease, is_only);
            }
            if lease.started_at.is_some() {
                shares.start(task);
            }
        } else if !task.is_open() {
            shares.forget_task(id);
        }
    }

    /// The account of a restored ledger: all tenants are level, except for their current leases.
    pub(super) fn shares_of_records(&self) -> Shares {
        let mut shares = Shares::begin(self.meta.now, self.meta.sequence);
        let leases = self.leases().filter_map(|(id, lease)| Some((self.task(id)?, lease)));
        let mut leases: Vec<_> = leases.collect();
        leases.sort_by_key(|(task, lease)| (lease.granted_at, task.sequence));
        for (task, lease) in leases {
            shares.hold(task, lease, false);
            if lease.started_at.is_some() {
                shares.start(task);
            }
        }
        shares
    }
}
