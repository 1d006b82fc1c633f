//! Keeps the account of worker time (`shares.rs`) and the tenants' turns in step with the tasks.

use super::ids::{TaskId, TenantId, UnixMillis};
use super::record::Policy;
use super::shares::{Shares, Side};
use super::state::Ledger;
use super::task::Task;
use super::turns::{Turn, Turns};

/// The longest step of the account's clock. It keeps all sums of times far from overflow.
const STEP_MS_MAX: u64 = 24 * 3_600_000;

impl Ledger {
    /// The tenant's place in the order in which tenants get shared workers: the smallest value is
    /// next. Differences between busy tenants are milliseconds of worker time.
    #[must_use]
    pub fn used_ms(&self, tenant: TenantId, now: UnixMillis) -> u64 {
        self.shares.used_ms(tenant, Side::Shared, self.share_clock_ms(now))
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
        let lease = self.task(id).and_then(Task::lease);
        let side = lease.map_or(Side::Shared, |lease| self.side_of(&lease.worker));
        let Self { tenant_settings, tasks, shares, index, circuits, meta, .. } = self;
        let Some(task) = tasks.get(&id) else { return };
        let counted = shares.charge(id).map(|charge| charge.attempt);
        let current = task.lease().map(|lease| lease.attempt);
        if counted.is_some() && counted != current {
            shares.end(task, meta.sequence, |worker| index.leases_of(worker) == 0);
            if index.ready.is_empty() {
                shares.forgive(task.tenant, Side::Restricted);
            }
            let is_dedicated = |tenant| {
                tenant_settings.get(tenant).is_some_and(|own| own.settings.has_dedicated_workers)
            };
            if index.heads.keys().all(is_dedicated) {
                shares.forgive(task.tenant, Side::Shared);
            }
            // Tenants and circuits can be deleted, so their names have no bound.
            shares.trim_tenants(4 * Policy::TENANTS_MAX, |tenant| index.usage.contains_key(tenant));
            shares
                .trim_circuits(2 * Policy::CIRCUITS_MAX, |circuit| circuits.contains_key(circuit));
        }
        if let Some(lease) = task.lease() {
            if counted != current {
                let is_only = index.usage.get(&task.tenant).is_some_and(|usage| usage.running == 1);
                shares.grant(task, lease, side, is_only);
            }
            if lease.started_at.is_some() {
                shares.start(task);
            }
        } else if !task.is_open() {
            shares.forget_task(id);
        }
        let tenant = task.tenant;
        self.update_turn(tenant);
    }

    /// The account of a restored ledger: all tenants are level, except for their current leases.
    pub(super) fn shares_of_records(&self) -> Shares {
        let mut shares = Shares::begin(self.meta.now, self.meta.sequence);
        let leases = self.leases().filter_map(|(id, lease)| Some((self.task(id)?, lease)));
        let mut leases: Vec<_> = leases.collect();
        leases.sort_by_key(|(task, lease)| (lease.granted_at, task.sequence));
        for (task, lease) in leases {
            shares.hold(task, lease, self.side_of(&lease.worker), false);
            if lease.started_at.is_some() {
                shares.start(task);
            }
        }
        shares
    }

    /// The tenant's turn at the shared workers, and whether it is idle.
    fn turn_of(&self, tenant: TenantId) -> Option<(Turn, bool)> {
        let heads = self.index.heads.get(&tenant)?;
        let running = self.usage(tenant).running;
        let first = heads
            .first()
            .filter(|_| running < self.running_max(tenant) && !self.is_dedicated(tenant))?;
        let idle_after_sequence = self.shares.idle_after_sequence(tenant);
        let is_idle =
            running == 0 && heads.iter().rev().any(|head| head.sequence > idle_after_sequence);
        let used_ms = self.shares.used_ms(tenant, Side::Shared, self.shares.clock.0);
        Some(((used_ms, *first, tenant), is_idle))
    }

    /// Must follow every change of the tenant's open tasks, its account or its quota.
    pub(super) fn update_turn(&mut self, tenant: TenantId) {
        let turn = self.turn_of(tenant);
        self.shares.turns.set(tenant, turn);
    }

    /// Must follow a new index or a new account.
    pub(super) fn rebuild_turns(&mut self) {
        let mut turns = Turns::default();
        self.index.heads.keys().for_each(|tenant| turns.set(*tenant, self.turn_of(*tenant)));
        self.shares.turns = turns;
    }

    /// Whether no update was missed.
    pub(super) fn turns_fit(&self) -> bool {
        let turns = &self.shares.turns;
        let fits = |tenant: TenantId| match (turns.get(tenant), self.turn_of(tenant)) {
            (Some((noted, was_idle)), Some((turn, is_idle))) => {
                noted.0 <= turn.0 && noted.1 == turn.1 && was_idle == is_idle
            }
            (noted, turn) => noted.is_none() && turn.is_none(),
        };
        self.index.heads.keys().copied().chain(turns.in_order().map(|turn| turn.2)).all(fits)
    }
}
