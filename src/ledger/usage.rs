//! Usage: what each tenant has consumed, for bills. Nothing but age deletes it, so it outlasts
//! tasks, circuits and tenants.
//!
//! Age is counted in days that have usage. So a wrong clock cannot delete a year at once. A tenant
//! with too many rows loses only the division of its own oldest days by circuit.

use super::ids::{CircuitId, TaskId, TenantId, TenantName};
use super::outcome::{Effects, LimitedResource, Rejection, check_limit};
use super::record::{Policy, RecordKey};
use super::state::Ledger;
use super::task::{AttemptEnd, AttemptRecord, TaskStatus};
use super::usage_table::{Day, UsageKey, UsageRow, UsageTotals};
use std::ops::RangeInclusive;

/// How many days with usage are kept: a year, and the time to bill it.
pub const USAGE_DAYS_MAX: usize = 400;
/// The rows that all tenants share equally.
const ROWS_SHARED: usize = 400_000;
/// The largest share: a hundred circuits on every day.
const ROWS_OF_TENANT_MAX: usize = 100 * USAGE_DAYS_MAX;
/// The most tenants with usage, including deleted ones. No further tenant is then added.
const TENANTS_WITH_USAGE_MAX: usize = 100 * Policy::TENANTS_MAX;
/// How many rows are merged for each new one. It is more than one, because shares can shrink.
const MERGED_AT_ONCE: usize = 4;

impl Ledger {
    /// The rows of these days, oldest first: those of one tenant, or of all.
    pub fn usage_rows(
        &self,
        days: RangeInclusive<Day>,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = &UsageRow> {
        let tenants = tenant.map_or(TenantId::DEFAULT..=TenantId(u64::MAX), |only| only..=only);
        let kept = self.usage_table.days().skip(self.outdated_days());
        let wanted = kept.filter(move |day| days.contains(day));
        wanted.flat_map(move |day| self.usage_table.rows_of(day, tenants.clone()))
    }

    /// The first day whose usage is kept, if age may have deleted earlier ones.
    #[must_use]
    pub fn usage_kept_since(&self) -> Option<Day> {
        let mut days = self.usage_table.days();
        days.nth(days.len().checked_sub(USAGE_DAYS_MAX)?)
    }

    fn outdated_days(&self) -> usize {
        self.usage_table.days().len().saturating_sub(USAGE_DAYS_MAX)
    }

    /// Counts a task that has just ended.
    pub(super) fn count_ended(&mut self, id: TaskId, effects: &mut Effects) {
        let Some(task) = self.task(id).filter(|_| self.rules.records_usage()) else { return };
        let has_failed = |record: &&AttemptRecord| {
            use AttemptEnd::{Failed, LeaseExpired, WorkerLost};
            matches!(record.end, Some((_, Failed(_) | WorkerLost | LeaseExpired)))
        };
        let totals = UsageTotals {
            completed: u64::from(task.status() == TaskStatus::Completed),
            failed: u64::from(task.status() == TaskStatus::Failed),
            cancelled: u64::from(task.status() == TaskStatus::Cancelled),
            attempts: task.latest_attempt.0.into(),
            failed_attempts: task.attempts.iter().filter(has_failed).count() as u64,
            ..UsageTotals::default()
        };
        self.add_usage(task.tenant, task.circuit.clone(), totals, effects);
    }

    /// Adds to today's row.
    pub(super) fn add_usage(
        &mut self,
        tenant: TenantId,
        circuit: CircuitId,
        totals: UsageTotals,
        effects: &mut Effects,
    ) {
        let key = UsageKey { day: Day::of(self.meta.now), tenant, circuit: Some(circuit) };
        if let Some(known) = self.usage_table.totals_mut(&key) {
            *known += totals;
        } else {
            let tenant_name = self.name_of_any_tenant(tenant);
            self.usage_table.add(UsageRow { key: key.clone(), tenant_name, totals });
            self.forget_old_usage(effects);
            self.keep_within_share(tenant, effects);
        }
        effects.touched.insert(RecordKey::Usage(key));
    }

    fn name_of_any_tenant(&self, id: TenantId) -> Option<TenantName> {
        let of_deleted = || self.deleted_tenants.get(&id).map(|deleted| deleted.name.clone());
        self.tenant(id).map(|tenant| tenant.name).or_else(of_deleted)
    }

    fn forget_old_usage(&mut self, effects: &mut Effects) {
        let Some(since) = self.usage_kept_since() else { return };
        let old = self.usage_table.rows().take_while(|row| row.key.day < since);
        let old: Vec<_> = old.take(Policy::SWEEP_MAX).map(|row| row.key.clone()).collect();
        for key in old {
            self.usage_table.remove(&key);
            effects.touched.insert(RecordKey::Usage(key));
        }
    }

    fn keep_within_share(&mut self, tenant: TenantId, effects: &mut Effects) {
        let table = &self.usage_table;
        let tenants = table.tenants().max(self.tenants.len() + 1);
        // The merged rows take one place for each day.
        let share = USAGE_DAYS_MAX + (ROWS_SHARED / tenants).min(ROWS_OF_TENANT_MAX);
        if table.count_of(tenant) <= share {
            return;
        }
        let own = table.days().flat_map(|day| table.rows_of(day, tenant..=tenant));
        let oldest = own.filter(|row| row.key.circuit.is_some()).take(MERGED_AT_ONCE);
        for key in oldest.map(|row| row.key.clone()).collect::<Vec<_>>() {
            let merged = UsageKey { circuit: None, ..key };
            self.move_usage(key, merged, effects);
        }
    }

    fn move_usage(&mut self, from: UsageKey, to: UsageKey, effects: &mut Effects) {
        if let Some(row) = self.usage_table.remove(&from) {
            self.usage_table.add(UsageRow { key: to.clone(), ..row });
            effects.touched.extend([from, to].map(RecordKey::Usage));
        }
    }

    /// Moves what was counted by a clock that was ahead to today.
    pub(super) fn redate_usage(&mut self, effects: &mut Effects) {
        let today = Day::of(self.meta.now);
        let ahead = self.usage_table.rows().rev().take_while(|row| row.key.day > today);
        for key in ahead.map(|row| row.key.clone()).collect::<Vec<_>>() {
            let redated = UsageKey { day: today, ..key.clone() };
            self.move_usage(key, redated, effects);
        }
    }

    /// Rejects a new tenant if its usage would need the place of a deleted one's.
    pub(super) fn check_capacity_for_usage(&self) -> Result<(), Rejection> {
        check_limit(self.usage_table.tenants(), TENANTS_WITH_USAGE_MAX, LimitedResource::Tenants)
    }

    /// Describes a contradiction between the usage and the rest of the ledger, if there is one.
    pub(super) fn usage_problem(&self) -> Option<&'static str> {
        let mut all = UsageTotals::default();
        self.usage_table.rows().for_each(|row| all += row.totals);
        let counters = &self.meta.counters;
        if self.usage_table.days().any(|day| day > Day::of(self.meta.now)) {
            Some("there is usage of a future day")
        } else if all.completed > counters.tasks_completed
            || all.failed > counters.tasks_failed
            || all.cancelled > counters.tasks_cancelled
            || all.attempts > counters.leases_granted
        {
            Some("the usage has more tasks or attempts than there were")
        } else {
            None
        }
    }
}
