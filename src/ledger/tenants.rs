//! Tenants, their quotas and their API keys.
//!
//! A tenant is a party that must not learn of the others. The first tenant,
//! [`TenantId::DEFAULT`], always exists. It is that of the operators.

use super::ids::{CircuitId, KeyId, TenantId, TenantName, UnixMillis};
use super::index::Usage;
use super::outcome::{
    Decision, Effects, Event, LimitedResource, Rejection, Reply, check_limit, require,
};
use super::record::{ApiKey, Policy, Quota, RecordKey, Tenant};
use super::state::Ledger;

impl Ledger {
    pub(super) fn add_tenant(
        &mut self,
        name: &TenantName,
        quota: &Quota,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_tenants())?;
        if self.tenant_named(name.as_str()).is_some() {
            return Err(Rejection::TenantExists);
        }
        let uncleared =
            self.deleted_tenants.values().filter(|deleted| !deleted.is_cleared()).count();
        check_limit(self.tenants.len() + uncleared, Policy::TENANTS_MAX, LimitedResource::Tenants)?;
        self.check_capacity_for_usage()?;
        // No number is used again, because the archive refers to it.
        let latest = self.tenants.keys().next_back().max(self.deleted_tenants.keys().next_back());
        let id = TenantId(latest.unwrap_or(&TenantId::DEFAULT).0 + 1);
        self.bind_workers(id, name, effects);
        let name = name.clone();
        let quota = quota.clone();
        let created_at = self.meta.now;
        self.tenants.insert(id, Tenant { id, name, quota, created_at });
        self.update_turn(id);
        effects.touched.insert(RecordKey::Tenant(id));
        Ok(Reply::TenantAdded(id))
    }

    pub(super) fn set_quota(
        &mut self,
        id: TenantId,
        quota: &Quota,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_tenants())?;
        let mut tenant = self.tenant(id).ok_or(Rejection::UnknownTenant)?;
        tenant.quota = quota.clone();
        self.tenants.insert(id, tenant);
        self.update_turn(id);
        effects.touched.insert(RecordKey::Tenant(id));
        if self.rules.keeps_tenants_apart() && self.usage(id).open_tasks > 0 {
            // This wakes the scheduler, because the old quota may have held tasks back.
            effects.events.push(Event::OutboxChanged);
        }
        Ok(Reply::Done)
    }

    pub(super) fn add_key(&mut self, key: &ApiKey, effects: &mut Effects) -> Decision {
        require(self.rules.has_tenants())?;
        if self.tenant(key.tenant).is_none() {
            return Err(Rejection::UnknownTenant);
        }
        if self.api_keys.contains_key(&key.id) || key.name.chars().count() > ApiKey::NAME_LENGTH_MAX
        {
            return Err(Rejection::Malformed("the key's id is taken, or its name too long".into()));
        }
        let now = self.meta.now;
        let count = self.api_keys_of(key.tenant).count();
        let capacity = check_limit(count, Policy::KEYS_PER_TENANT_MAX, LimitedResource::ApiKeys);
        if let Err(full) = capacity {
            let ended = self.api_keys_of(key.tenant).filter(|key| !key.is_valid(now));
            let oldest = ended.min_by_key(|key| (key.created_at, key.id)).ok_or(full)?.id;
            self.forget_key(oldest, effects);
        }
        self.api_keys.insert(key.id, key.clone());
        effects.touched.insert(RecordKey::ApiKey(key.id));
        Ok(Reply::Done)
    }

    pub(super) fn add_circuit_key(
        &mut self,
        key: &ApiKey,
        circuit: &CircuitId,
        effects: &mut Effects,
    ) -> Decision {
        if circuit.tenant() != key.tenant || !self.user_circuits.contains_key(circuit) {
            return Err(Rejection::CircuitUnknown);
        }
        let reply = self.add_key(key, effects)?;
        self.circuits_of_keys.insert(key.id, circuit.clone());
        effects.touched.insert(RecordKey::CircuitOfKey(key.id));
        Ok(reply)
    }

    /// The only circuit that an API key can prove. `None` for a key that only its role limits.
    #[must_use]
    pub fn circuit_of_api_key(&self, id: KeyId) -> Option<&CircuitId> {
        self.circuits_of_keys.get(&id)
    }

    pub(super) fn forget_key(&mut self, id: KeyId, effects: &mut Effects) {
        if self.circuits_of_keys.remove(&id).is_some() {
            effects.touched.insert(RecordKey::CircuitOfKey(id));
        }
        self.api_keys.remove(&id);
        effects.touched.insert(RecordKey::ApiKey(id));
        if self.sign_outs.remove(&id).is_some() {
            effects.touched.insert(RecordKey::SignOuts(id));
        }
    }

    pub(super) fn end_key(
        &mut self,
        tenant: TenantId,
        id: KeyId,
        at: Option<UnixMillis>,
        effects: &mut Effects,
    ) -> Decision {
        let key = self.api_keys.get_mut(&id).filter(|key| key.tenant == tenant);
        let key = key.ok_or(Rejection::UnknownKey)?;
        match at {
            // A key never lives longer than it was made for.
            Some(at) => key.expires_at = Some(key.expires_at.map_or(at, |end| end.min(at))),
            None => key.is_revoked = true,
        }
        effects.touched.insert(RecordKey::ApiKey(id));
        Ok(Reply::Done)
    }

    pub(super) fn note_key_uses(&mut self, uses: &[(KeyId, UnixMillis)], effects: &mut Effects) {
        for (id, at) in uses {
            if let Some(key) = self.api_keys.get_mut(id)
                && key.last_used_at < Some(*at)
            {
                key.last_used_at = Some(*at);
                effects.touched.insert(RecordKey::ApiKey(*id));
            }
        }
    }

    /// The tenant with this number.
    #[must_use]
    pub fn tenant(&self, id: TenantId) -> Option<Tenant> {
        self.tenants.get(&id).cloned().or_else(|| {
            let name =
                TenantName::new(TenantId::DEFAULT_NAME).ok().filter(|_| id == TenantId::DEFAULT)?;
            Some(Tenant { id, name, quota: Quota::default(), created_at: UnixMillis(0) })
        })
    }

    #[must_use]
    pub fn tenant_named(&self, name: &str) -> Option<Tenant> {
        let is_wanted = |tenant: &Tenant| tenant.name.as_str() == name;
        let added = self.tenants.values().find(|tenant| is_wanted(tenant)).cloned();
        added.or_else(|| self.tenant(TenantId::DEFAULT).filter(is_wanted))
    }

    /// All tenants, ordered by number.
    #[must_use]
    pub fn all_tenants(&self) -> Vec<Tenant> {
        let others = self.tenants.values().filter(|tenant| tenant.id != TenantId::DEFAULT);
        self.tenant(TenantId::DEFAULT).into_iter().chain(others.cloned()).collect()
    }

    /// Whether there is a tenant besides that of the operators.
    #[must_use]
    pub fn has_other_tenants(&self) -> bool {
        self.tenants.keys().any(|id| *id != TenantId::DEFAULT)
    }

    #[must_use]
    pub fn api_key(&self, id: KeyId) -> Option<&ApiKey> {
        self.api_keys.get(&id)
    }

    pub fn api_keys_of(&self, tenant: TenantId) -> impl Iterator<Item = &ApiKey> {
        self.api_keys.values().filter(move |key| key.tenant == tenant)
    }

    /// What the open tasks of the tenant use.
    #[must_use]
    pub fn usage(&self, tenant: TenantId) -> Usage {
        self.index.usage.get(&tenant).copied().unwrap_or_default()
    }

    /// Whether a tenant that uses this much of a limit uses less than its share. Without other
    /// tenants there are no shares.
    pub(super) fn is_within_share(&self, used: u64, limit: u64) -> bool {
        used < self.share_of(limit)
    }

    /// Each tenant's share of a limit. It is 0 for a lone tenant.
    pub(super) fn share_of(&self, limit: u64) -> u64 {
        let has_first = self.tenants.contains_key(&TenantId::DEFAULT);
        let others = self.tenants.len() as u64 - u64::from(has_first);
        if others == 0 { 0 } else { limit / (others + 1) }
    }

    pub(super) fn check_quota(
        &self,
        tenant: TenantId,
        tasks: u64,
        input_bytes: u64,
    ) -> Result<(), Rejection> {
        let Some(Tenant { quota, .. }) = self.tenants.get(&tenant) else { return Ok(()) };
        let max = quota.open_tasks_max.unwrap_or(u64::MAX);
        if self.usage(tenant).open_tasks.saturating_add(tasks) > max {
            let what = LimitedResource::TenantTasks;
            return Err(Rejection::LimitReached { what, limit: max });
        }
        self.check_stored_bytes(tenant, input_bytes)
    }

    /// Whether the tenant may store this many more bytes. Its kept versions would make room.
    ///
    /// # Errors
    /// Names the tenant's quota.
    pub fn check_stored_bytes(&self, tenant: TenantId, more: u64) -> Result<(), Rejection> {
        let quota = self.tenants.get(&tenant).and_then(|tenant| tenant.quota.stored_bytes_max);
        match quota {
            Some(limit) if self.bytes_in_use(tenant).saturating_add(more) > limit => {
                Err(Rejection::LimitReached { what: LimitedResource::TenantBytes, limit })
            }
            _ => Ok(()),
        }
    }

    /// How many tasks of the tenant workers may hold.
    pub(super) fn running_max(&self, tenant: TenantId) -> u64 {
        if self.is_deleted(tenant) {
            return 0;
        }
        let quota = self.tenants.get(&tenant).and_then(|tenant| tenant.quota.running_tasks_max);
        quota.unwrap_or(u64::MAX)
    }

    pub(super) fn check_running(&self, tenant: TenantId) -> Result<(), Rejection> {
        let limit = self.running_max(tenant);
        if self.usage(tenant).running >= limit {
            let what = LimitedResource::TenantRunning;
            return Err(Rejection::LimitReached { what, limit });
        }
        Ok(())
    }
}
