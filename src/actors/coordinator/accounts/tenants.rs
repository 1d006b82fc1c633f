//! Creates and deletes tenants, and changes their quotas and settings.

use super::{Accounts, propose};
use crate::coordinator::request_error::RequestError;
use crate::coordinator::tasks::TaskError;
use zkpnet_ledger::{
    Command, Ledger, Quota, Rejection, Reply, SettingsChange, Tenant, TenantId, TenantName,
    TenantSettings,
};

impl Accounts<'_> {
    /// The tenant with this name. Without a name, that of the caller.
    pub async fn tenant_named(&self, name: Option<&str>) -> Result<Tenant, RequestError> {
        self.find(|ledger| self.tenant_in(ledger, name)).await
    }

    pub(super) fn tenant_in(
        &self,
        ledger: &Ledger,
        name: Option<&str>,
    ) -> Result<Tenant, Rejection> {
        let found = match name {
            Some(name) if self.is_operator => ledger.tenant_named(name),
            Some(name) => ledger.tenant(self.tenant).filter(|own| own.name.as_str() == name),
            None => ledger.tenant(self.tenant),
        };
        found.ok_or(Rejection::UnknownTenant)
    }

    pub async fn add_tenant(
        &self,
        name: TenantName,
        quota: Quota,
        change: SettingsChange,
    ) -> Result<TenantId, RequestError> {
        self.check_change(change, TenantSettings::default())?;
        let add = Command::AddTenant { name, quota, at: self.raft.now() };
        let Reply::TenantAdded(tenant) = propose(self.raft, add).await? else {
            return Err(TaskError::Internal("the ledger returned no tenant".into()).into());
        };
        // The tenant has no API key yet, so no task comes before its settings.
        self.propose_change(tenant, change).await.map(|()| tenant)
    }

    /// Without a `quota`, the present one stays.
    pub async fn change_tenant(
        &self,
        name: &str,
        quota: Option<Quota>,
        change: SettingsChange,
    ) -> Result<TenantId, RequestError> {
        let tenant = self.tenant_named(Some(name)).await?.id;
        self.check_change(change, self.raft.with_ledger(|ledger| ledger.settings_of(tenant)))?;
        self.propose_change(tenant, change).await?;
        if let Some(quota) = quota {
            propose(self.raft, Command::SetQuota { tenant, quota }).await?;
        }
        Ok(tenant)
    }

    fn check_change(
        &self,
        change: SettingsChange,
        old: TenantSettings,
    ) -> Result<(), RequestError> {
        let own = change.applied_to(old).retention;
        let policy = self.raft.with_ledger(|ledger| ledger.policy().clone());
        let min_ms = own.min_ms.unwrap_or(policy.retention_min_ms);
        if own != old.retention && own.age_ms.unwrap_or(policy.retention_age_ms) < min_ms {
            let reason = format!("must be at least the minimum of {} seconds", min_ms / 1_000);
            return Err(RequestError::invalid("retention_seconds", reason));
        }
        Ok(())
    }

    async fn propose_change(
        &self,
        tenant: TenantId,
        change: SettingsChange,
    ) -> Result<(), RequestError> {
        if change != SettingsChange::default() {
            let at = self.raft.now();
            propose(self.raft, Command::ChangeTenant { tenant, change, at }).await?;
        }
        Ok(())
    }

    pub async fn delete_tenant(
        &self,
        name: &str,
        cancel_tasks: bool,
    ) -> Result<TenantId, RequestError> {
        // A retry finds the tenant among the deleted ones.
        let find = |ledger: &Ledger| {
            let deleted = ledger.deleted_tenants().filter(|tenant| tenant.name.as_str() == name);
            ledger
                .tenant_named(name)
                .map(|tenant| tenant.id)
                .or(deleted.map(|tenant| tenant.id).max())
        };
        let tenant = self.find(|ledger| find(ledger).ok_or(Rejection::UnknownTenant)).await?;
        let refused = |reason| Err(RequestError::Conflict(reason));
        if tenant == TenantId::DEFAULT {
            return refused("the tenant `default` is that of the operators, and cannot be deleted");
        }
        let delete = Command::DeleteTenant { tenant, cancel_tasks, at: self.raft.now() };
        propose(self.raft, delete).await.map(|_| tenant)
    }
}
