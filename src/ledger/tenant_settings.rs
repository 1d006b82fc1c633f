//! What an operator sets for one tenant, besides its quota: its workers and its retention.

use super::command::SettingsChange;
use super::ids::{TenantId, UnixMillis};
use super::outcome::{Decision, Effects, Event, Rejection, Reply};
use super::record::{RecordKey, Retention, SettingsRecord, TenantSettings};
use super::state::Ledger;

impl SettingsChange {
    /// The settings after the change.
    #[must_use]
    pub fn applied_to(self, old: TenantSettings) -> TenantSettings {
        TenantSettings {
            has_dedicated_workers: self.has_dedicated_workers.unwrap_or(old.has_dedicated_workers),
            retention: Retention {
                age_ms: self.retention_age_ms.unwrap_or(old.retention.age_ms),
                min_ms: self.retention_min_ms.unwrap_or(old.retention.min_ms),
            },
            archive_age_ms: self.archive_age_ms.unwrap_or(old.archive_age_ms),
        }
    }
}

impl Ledger {
    pub(super) fn change_tenant(
        &mut self,
        tenant: TenantId,
        change: SettingsChange,
        effects: &mut Effects,
    ) -> Decision {
        let created_at = self.tenant(tenant).ok_or(Rejection::UnknownTenant)?.created_at;
        let settings = change.applied_to(self.settings_of(tenant));
        if settings == TenantSettings::default() {
            self.tenant_settings.remove(&tenant);
        } else {
            self.tenant_settings.insert(tenant, SettingsRecord { tenant, created_at, settings });
        }
        effects.touched.insert(RecordKey::TenantSettings(tenant));
        self.index.set_retention(tenant, settings.retention);
        self.recall_from_others(tenant, effects);
        self.update_turn(tenant);
        // This wakes the scheduler. Tasks may have other workers now, or be due for deletion.
        effects.events.push(Event::OutboxChanged);
        Ok(Reply::Done)
    }

    /// Replaces dates later than `to` by `to`.
    pub(super) fn redate_settings(&mut self, to: UnixMillis, effects: &mut Effects) {
        for record in self.tenant_settings.values_mut().filter(|record| record.created_at > to) {
            record.created_at = to;
            effects.touched.insert(RecordKey::TenantSettings(record.tenant));
        }
    }

    #[must_use]
    pub fn settings_of(&self, tenant: TenantId) -> TenantSettings {
        self.tenant_settings.get(&tenant).map(|record| record.settings).unwrap_or_default()
    }

    /// The settings that differ from the cluster's, including those of deleted tenants.
    pub fn all_settings(&self) -> impl Iterator<Item = &SettingsRecord> {
        self.tenant_settings.values()
    }

    /// Whether only workers that name the tenant get its work.
    #[must_use]
    pub fn is_dedicated(&self, tenant: TenantId) -> bool {
        self.settings_of(tenant).has_dedicated_workers
    }

    pub fn dedicated_tenants(&self) -> impl Iterator<Item = TenantId> {
        let dedicated = self.all_settings().filter(|record| record.settings.has_dedicated_workers);
        dedicated.map(|record| record.tenant)
    }

    /// How long the tenant's results stay at least.
    pub(super) fn retention_min_ms(&self, tenant: TenantId) -> u64 {
        self.settings_of(tenant).retention.min_ms.unwrap_or(self.meta.policy.retention_min_ms)
    }

    /// The age at which finished tasks are deleted. The cluster's times can change after a tenant's
    /// were set. The minimum then wins, because clients rely on it for their retries.
    pub(super) fn retention_age_ms(&self, own: Retention) -> u64 {
        let policy = &self.meta.policy;
        if own == Retention::default() {
            return policy.retention_age_ms;
        }
        let min_ms = own.min_ms.unwrap_or(policy.retention_min_ms);
        own.age_ms.unwrap_or(policy.retention_age_ms).max(min_ms)
    }
}
