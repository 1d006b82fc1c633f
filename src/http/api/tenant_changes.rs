//! Reads what a request changes of a tenant. A field that is null differs from a missing one here.

use crate::problem::FieldError;
use crate::request::FromFields as _;
use zkpnet_api::fields::in_range;
use zkpnet_api::json::Json;
use zkpnet_api::{ChangeTenantRequest, NewTenantRequest, QuotaDocument, SettingsDocument};
use zkpnet_ledger::{Quota, SettingsChange, TenantName};

const DAY_SECONDS: u64 = 86_400;

pub(super) struct NewTenant {
    pub(super) name: TenantName,
    pub(super) quota: Quota,
    pub(super) settings: SettingsChange,
}

pub(super) struct TenantChange {
    /// `None` if the quota stays.
    pub(super) quota: Option<Quota>,
    pub(super) settings: SettingsChange,
}

pub(super) fn new_tenant(body: Json) -> Result<NewTenant, FieldError> {
    let NewTenantRequest { name, quota, settings } = NewTenantRequest::from_body(body)?;
    let name =
        TenantName::new(&name).map_err(|error| FieldError::new("name", error.to_string()))?;
    Ok(NewTenant { name, quota: quota.into(), settings: change(&settings, &[])? })
}

pub(super) fn tenant_change(body: Json) -> Result<TenantChange, FieldError> {
    let named = match &body {
        Json::Object(fields) => fields.keys().cloned().collect(),
        _ => Vec::new(),
    };
    let ChangeTenantRequest { quota, settings } = ChangeTenantRequest::from_body(body)?;
    let is_of_quota = |name: &String| QuotaDocument::names().contains(&name.as_str());
    let has_quota = named.is_empty() || named.iter().any(is_of_quota);
    Ok(TenantChange {
        quota: has_quota.then(|| quota.into()),
        settings: change(&settings, &named)?,
    })
}

/// `named` are the fields that the body has, including those that are null.
fn change(settings: &SettingsDocument, named: &[String]) -> Result<SettingsChange, FieldError> {
    let is_named = |field: &str| named.iter().any(|name| name == field);
    let time = |field, seconds, min, days_max: u64| {
        let seconds = in_range(field, seconds, min, days_max * DAY_SECONDS)?;
        let ms = seconds.map(|seconds| seconds * 1_000);
        Ok::<_, FieldError>((ms.is_some() || is_named(field)).then_some(ms))
    };
    let lifted = is_named("dedicated_workers").then_some(false);
    let archived = settings.archive_retention_seconds;
    Ok(SettingsChange {
        has_dedicated_workers: settings.dedicated_workers.or(lifted),
        retention_age_ms: time("retention_seconds", settings.retention_seconds, 60, 3_650)?,
        retention_min_ms: time("retention_min_seconds", settings.retention_min_seconds, 0, 30)?,
        archive_age_ms: time("archive_retention_seconds", archived, 60, 36_500)?,
    })
}
