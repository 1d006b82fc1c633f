//! The model of tenants: quotas, shares of the cluster's limits, API keys, and deletion.

use super::{Decision, Model, ModelTask, State};
use zkpnet_ledger::*;

impl Model {
    pub(super) fn add_tenant(&mut self, name: &TenantName, quota: &Quota) -> Decision {
        if name.as_str() == "default" || self.tenants.iter().flatten().any(|known| known == name) {
            return Err(Rejection::TenantExists);
        }
        self.tenants.push(Some(name.clone()));
        let tenant = TenantId(self.tenants.len() as u64);
        self.quotas.insert(tenant, quota.clone());
        Ok(Reply::TenantAdded(tenant))
    }

    pub(super) fn is_tenant(&self, tenant: TenantId) -> bool {
        tenant.0 <= self.tenants.len() as u64 && !self.is_deleted(tenant)
    }

    pub(super) fn is_deleted(&self, tenant: TenantId) -> bool {
        tenant.0 > 0 && self.tenants.get(tenant.0 as usize - 1) == Some(&None)
    }

    /// No history has so many tasks that the ledger needs a second step.
    pub(super) fn delete_tenant(&mut self, tenant: TenantId, cancel_tasks: bool) -> Decision {
        let open_tasks = self.usage(tenant).open_tasks;
        if tenant == TenantId::DEFAULT {
            return Err(Rejection::Malformed("".into()));
        } else if tenant.0 > self.tenants.len() as u64 {
            return Err(Rejection::UnknownTenant);
        } else if open_tasks > 0 && !cancel_tasks {
            return Err(Rejection::TenantBusy { open_tasks });
        }
        self.tenants[tenant.0 as usize - 1] = None;
        self.api_keys.retain(|key| key.tenant != tenant);
        self.sign_outs.retain(|(id, _)| self.api_keys.iter().any(|key| key.id == *id));
        self.counters.tasks_cancelled += open_tasks;
        for task in self.tasks.iter_mut().filter(|task| task.tenant == tenant && !task.is_forgotten)
        {
            if task.is_open() {
                task.state = State::Cancelled { at: self.now };
            }
            task.is_forgotten = true;
            self.counters.tasks_forgotten += 1;
        }
        Ok(Reply::Done)
    }

    /// No history has as many logins as the ledger tells apart.
    pub(super) fn sign_out(&mut self, id: KeyId, ends_at: UnixMillis) -> Decision {
        if !self.api_keys.iter().any(|key| key.id == id) {
            return Err(Rejection::UnknownKey);
        }
        self.sign_outs.push((id, ends_at));
        Ok(Reply::Done)
    }

    pub(super) fn set_quota(&mut self, tenant: TenantId, quota: &Quota) -> Decision {
        if !self.is_tenant(tenant) {
            return Err(Rejection::UnknownTenant);
        }
        self.quotas.insert(tenant, quota.clone());
        Ok(Reply::Done)
    }

    pub(super) fn quota(&self, tenant: TenantId) -> Quota {
        self.quotas.get(&tenant).cloned().unwrap_or_default()
    }

    /// No history has as many keys as a tenant may have.
    pub(super) fn add_key(&mut self, key: &ApiKey) -> Decision {
        if !self.is_tenant(key.tenant) {
            return Err(Rejection::UnknownTenant);
        }
        if self.api_keys.iter().any(|known| known.id == key.id) {
            return Err(Rejection::Malformed("".into()));
        }
        self.api_keys.push(key.clone());
        Ok(Reply::Done)
    }

    pub(super) fn end_key(
        &mut self,
        tenant: TenantId,
        id: KeyId,
        at: Option<UnixMillis>,
    ) -> Decision {
        let mut keys = self.api_keys.iter_mut();
        let Some(key) = keys.find(|key| key.id == id && key.tenant == tenant) else {
            return Err(Rejection::UnknownKey);
        };
        match (at, key.expires_at) {
            (None, _) => key.is_revoked = true,
            (Some(at), Some(end)) if end <= at => {}
            (Some(_), _) => key.expires_at = at,
        }
        Ok(Reply::Done)
    }

    pub(super) fn note_key_uses(&mut self, uses: &[(KeyId, UnixMillis)]) {
        for (id, at) in uses {
            for key in self.api_keys.iter_mut().filter(|key| key.id == *id) {
                key.last_used_at = key.last_used_at.max(Some(*at));
            }
        }
    }

    /// A key that was made at a wrong time lives as long as it was meant to.
    pub(super) fn redate_keys(&mut self, to: UnixMillis) {
        for key in &mut self.api_keys {
            if key.created_at > to {
                let lives_ms = |end: UnixMillis| end.0.saturating_sub(key.created_at.0);
                key.expires_at = key.expires_at.map(|end| to.plus(lives_ms(end)));
                key.created_at = to;
            }
            key.last_used_at = key.last_used_at.map(|at| at.min(to));
        }
    }

    pub(super) fn usage(&self, tenant: TenantId) -> Usage {
        let open = || {
            let of_tenant = self.tasks.iter().filter(|task| task.tenant == tenant);
            of_tenant.filter(|task| !task.is_forgotten && task.is_open())
        };
        Usage {
            open_tasks: open().count() as u64,
            running: open().filter(|task| task.state == State::Leased).count() as u64,
            input_bytes: open().map(|task| task.sealed.len() as u64).sum(),
        }
    }

    pub(super) fn check_running(&self, tenant: TenantId) -> Result<(), Rejection> {
        match self.quota(tenant).running_tasks_max {
            Some(limit) if self.usage(tenant).running >= limit => {
                Err(Rejection::LimitReached { what: LimitedResource::TenantRunning, limit })
            }
            _ => Ok(()),
        }
    }

    /// The limits for a submission: first those of the tenant, then those of the cluster. A tenant
    /// that uses less than its share of a limit is not refused because of the others.
    pub(super) fn check_capacity(
        &self,
        tenant: TenantId,
        input_bytes: u64,
    ) -> Result<(), Rejection> {
        let quota = self.quota(tenant);
        let mine = self.usage(tenant);
        let policy = &self.policy;
        let open = self.tasks.iter().filter(|task| !task.is_forgotten && task.is_open());
        let all_bytes: u64 = open.clone().map(|task| task.sealed.len() as u64).sum();
        let results = |task: &&ModelTask| !task.is_forgotten && task.is_result();
        let my_results = self.tasks.iter().filter(results).filter(|task| task.tenant == tenant);
        let unread = self.tasks.iter().filter(|task| !task.is_forgotten && task.is_unread());
        // What is limited, its limit, whether it is exceeded, and what the tenant uses of it.
        let cluster = [
            (
                LimitedResource::OpenTasks,
                policy.open_tasks_max,
                open.count() as u64 >= policy.open_tasks_max,
                mine.open_tasks,
            ),
            (
                LimitedResource::UnreadProofs,
                policy.retention_count,
                unread.clone().count() as u64 >= policy.retention_count.max(1),
                unread.filter(|task| task.tenant == tenant).count() as u64,
            ),
            (
                LimitedResource::RecentResults,
                policy.retention_count,
                self.is_full_of_results(),
                my_results.count() as u64,
            ),
            (
                LimitedResource::OpenInputBytes,
                policy.open_input_bytes_max,
                all_bytes + input_bytes > policy.open_input_bytes_max,
                mine.input_bytes + input_bytes,
            ),
        ];
        let tasks_max = quota.open_tasks_max;
        let bytes_max = quota.stored_bytes_max;
        if let Some(limit) = tasks_max.filter(|limit| mine.open_tasks >= *limit) {
            return Err(Rejection::LimitReached { what: LimitedResource::TenantTasks, limit });
        }
        if let Some(limit) = bytes_max.filter(|limit| mine.input_bytes + input_bytes > *limit) {
            return Err(Rejection::LimitReached { what: LimitedResource::TenantBytes, limit });
        }
        let others = self.tenants.iter().flatten().count() as u64;
        for (what, limit, is_exceeded, used) in cluster {
            if is_exceeded && (others == 0 || used >= limit / (others + 1)) {
                return Err(Rejection::LimitReached { what, limit });
            }
        }
        Ok(())
    }
}
