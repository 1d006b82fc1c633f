//! Tenants, their quotas and their API keys.

use zkpnet_ledger::{Quota, TenantSettings};
use zkpnet_macros::{api_object, api_request, api_response};

/// An API key. The key itself is not stored, so it cannot be shown again.
#[api_object(as = ApiKey)]
pub struct KeyDocument {
    /// The key's number. It is also a part of the key.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub id: String,
    /// What the key is for.
    pub name: String,
    /// `read`, `prove` or `admin`. Each includes the ones before it.
    pub role: String,
    /// The tenant's name.
    pub tenant: String,
    /// Present if the key can only call `/api/v1/circuits/{id}/input` of this circuit.
    pub circuit: Option<String>,
    /// `valid`, `expired` or `revoked`.
    pub status: String,
    #[schema(format = DateTime)]
    pub created_at: String,
    #[schema(format = DateTime)]
    pub expires_at: Option<String>,
    /// When the key was last used, to the hour.
    #[schema(format = DateTime)]
    pub last_used_at: Option<String>,
}

/// The API keys of a tenant.
#[api_response(as = KeyListAnswer)]
pub struct KeyListResponse {
    /// The keys, the newest last.
    pub keys: Vec<KeyDocument>,
}

/// A new API key.
#[api_response(as = NewKeyAnswer)]
pub struct NewKeyResponse {
    /// The key, for `Authorization: Bearer`. It is shown only once.
    #[schema(example = "zkp_3fa1c05b6d7e8f90_…")]
    pub key: String,
    #[serde(flatten)]
    pub document: KeyDocument,
}

/// The wanted API key.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct NewKeyRequest {
    /// What the key is for.
    #[schema(min_length = 1, max_length = 100, example = "shop backend")]
    pub name: String,
    /// `read`, `prove` or `admin`. Each includes the ones before it.
    #[schema(example = "prove")]
    pub role: String,
    /// The tenant's name; that of the request's own key when absent. Only operators can make keys
    /// for other tenants.
    pub tenant: Option<String>,
    /// After how many seconds the key expires. Without it, the key does not expire.
    #[schema(minimum = 1, maximum = 3_153_600_000_u64)]
    pub expires_in_seconds: Option<u64>,
    /// The name of one of the tenant's circuits. The key can then only call its
    /// `/api/v1/circuits/{id}/input`, and needs the role `prove`.
    pub circuit: Option<String>,
}

/// How a key is replaced.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct RotateRequest {
    /// For how many seconds the old key stays valid; a day when absent.
    #[schema(minimum = 0, maximum = 3_153_600_000_u64)]
    pub overlap_seconds: Option<u64>,
}

/// What a tenant may use. Without a number, only the limits of the cluster apply.
#[api_request(as = Quota)]
#[derive(serde::Deserialize)]
pub struct QuotaDocument {
    /// Tasks that wait or are being proved.
    pub open_tasks_max: Option<u64>,
    /// Tasks that are being proved.
    pub running_tasks_max: Option<u64>,
    /// Submissions in a minute.
    pub submissions_per_minute_max: Option<u64>,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    pub stored_bytes_max: Option<u64>,
}

/// How a tenant is kept apart. A request changes only the fields that it has. With null, the
/// cluster's setting applies.
#[api_request(as = TenantSettings)]
#[keep_nulls]
#[derive(serde::Deserialize)]
pub struct SettingsDocument {
    /// Whether only workers that name the tenant get its tasks and files.
    pub dedicated_workers: Option<bool>,
    /// Replaces `tasks.retention_age`.
    #[schema(minimum = 60, maximum = 315_360_000)]
    pub retention_seconds: Option<u64>,
    /// Replaces `tasks.retention_min`.
    #[schema(minimum = 0, maximum = 2_592_000)]
    pub retention_min_seconds: Option<u64>,
    /// How long the archive keeps the tenant's tasks, whatever their status.
    #[schema(minimum = 60, maximum = 3_153_600_000_u64)]
    pub archive_retention_seconds: Option<u64>,
}

/// A change of a tenant.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct ChangeTenantRequest {
    #[serde(flatten)]
    pub quota: QuotaDocument,
    #[serde(flatten)]
    pub settings: SettingsDocument,
}

/// A tenant, and what it uses.
#[api_object(as = Tenant)]
pub struct TenantDocument {
    /// The tenant's name.
    #[schema(example = "shop")]
    pub tenant: String,
    /// The number by which logs, metrics and the archive name the tenant. It is never used again.
    /// `/api/v1/usage` does not show it.
    pub number: Option<u64>,
    pub quota: QuotaDocument,
    pub settings: SettingsDocument,
    /// Tasks that wait or are being proved.
    pub open_tasks: u64,
    /// Tasks that are being proved.
    pub running_tasks: u64,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    pub stored_bytes: u64,
}

/// All tenants.
#[api_response(as = TenantListAnswer)]
pub struct TenantListResponse {
    pub tenants: Vec<TenantDocument>,
    /// The latest 1,000 deleted tenants.
    pub deleted: Vec<DeletedTenantDocument>,
}

/// A new tenant.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct NewTenantRequest {
    /// 1 to 40 lower-case letters, digits and `-`.
    #[schema(pattern = "^[a-z0-9-]{1,40}$", example = "shop")]
    pub name: String,
    #[serde(flatten)]
    pub quota: QuotaDocument,
    #[serde(flatten)]
    pub settings: SettingsDocument,
}

/// A tenant that was deleted.
#[api_object(as = DeletedTenant)]
pub struct DeletedTenantDocument {
    /// The name that it had. Another tenant may have it now.
    #[schema(example = "shop")]
    pub tenant: String,
    /// The number by which the archive names it.
    pub number: u64,
    #[schema(format = DateTime)]
    pub deleted_at: String,
    /// Whether the ledger has deleted all its tasks and circuits, and released its files. With an
    /// archive, this waits until the archive has the tasks.
    pub cleared: bool,
}

impl From<TenantSettings> for SettingsDocument {
    fn from(settings: TenantSettings) -> Self {
        let seconds = |ms: Option<u64>| ms.map(|ms| ms / 1_000);
        Self {
            dedicated_workers: Some(settings.has_dedicated_workers),
            retention_seconds: seconds(settings.retention.age_ms),
            retention_min_seconds: seconds(settings.retention.min_ms),
            archive_retention_seconds: seconds(settings.archive_age_ms),
        }
    }
}

impl From<Quota> for QuotaDocument {
    fn from(quota: Quota) -> Self {
        let Quota { open_tasks_max, running_tasks_max, .. } = quota;
        let Quota { submissions_per_minute_max, stored_bytes_max, .. } = quota;
        Self { open_tasks_max, running_tasks_max, submissions_per_minute_max, stored_bytes_max }
    }
}

impl From<QuotaDocument> for Quota {
    fn from(quota: QuotaDocument) -> Self {
        let QuotaDocument { open_tasks_max, running_tasks_max, .. } = quota;
        let QuotaDocument { submissions_per_minute_max, stored_bytes_max, .. } = quota;
        Self { open_tasks_max, running_tasks_max, submissions_per_minute_max, stored_bytes_max }
    }
}
