//! API keys and tenants: `/api/v1/keys`, `/api/v1/tenants` and `/api/v1/usage`.

use crate::access::{Caller, NewKey, id_text, parse_id};
use crate::problem::{FieldError, Problem};
use crate::request::{Fields, Json, Query, RequestId, read_json, rfc3339, text, whole_number};
use crate::state::{AppState, Limits};
use actix_web::{HttpRequest, HttpResponse, web};
use serde::Serialize;
use utoipa::ToSchema;
use zkpnet_actors::accounts::WantedKey;
use zkpnet_actors::raft_node::{Consistency, RaftNodeHandle};
use zkpnet_actors::tasks::read_error;
use zkpnet_ledger::{
    ApiKey, DeletedTenant, KeyId, KeyRole, Ledger, Quota, Rejection, Tenant, TenantId, TenantName,
    UnixMillis,
};

/// A key can be valid for a hundred years at most.
const SECONDS_MAX: u64 = 100 * 365 * 86_400;

/// An API key. The key itself is not stored, so it cannot be shown again.
#[derive(Serialize, ToSchema)]
#[schema(as = ApiKey)]
pub(super) struct KeyDocument {
    /// The key's number. It is also a part of the key.
    #[schema(example = "3fa1c05b6d7e8f90")]
    id: String,
    /// What the key is for.
    name: String,
    /// `read`, `prove` or `admin`. Each includes the ones before it.
    role: &'static str,
    /// The tenant's name.
    tenant: String,
    /// `valid`, `expired` or `revoked`.
    status: &'static str,
    #[schema(format = DateTime)]
    created_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    expires_at: Option<String>,
    /// When the key was last used, to the hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    last_used_at: Option<String>,
}

impl KeyDocument {
    fn new(key: &ApiKey, tenant: &Tenant, now: UnixMillis) -> Self {
        let status = match key.is_valid(now) {
            true => "valid",
            false if key.is_revoked => "revoked",
            false => "expired",
        };
        Self {
            id: id_text(key.id),
            name: key.name.to_string(),
            role: key.role.as_str(),
            tenant: tenant.name.to_string(),
            status,
            created_at: rfc3339(key.created_at),
            expires_at: key.expires_at.map(rfc3339),
            last_used_at: key.last_used_at.map(rfc3339),
        }
    }
}

/// The API keys of a tenant.
#[derive(Serialize, ToSchema)]
pub(super) struct KeyListAnswer {
    /// Always true.
    success: bool,
    /// The keys, the newest last.
    keys: Vec<KeyDocument>,
    /// The request's id.
    request_id: String,
}

/// A new API key.
#[derive(Serialize, ToSchema)]
pub(super) struct NewKeyAnswer {
    /// Always true.
    success: bool,
    /// The key, for `Authorization: Bearer`. It is shown only once.
    #[schema(example = "zkp_3fa1c05b6d7e8f90_…")]
    key: String,
    #[serde(flatten)]
    document: KeyDocument,
    /// The request's id.
    request_id: String,
}

/// List the API keys
///
/// The keys themselves are not stored, and cannot be shown.
#[utoipa::path(
    get, path = "/api/v1/keys", tag = "keys", operation_id = "listKeys",
    params(
        ("tenant" = Option<String>, Query,
            description = "A tenant's name; that of the request's own key when absent. Only \
                           operators can see the keys of other tenants")
    ),
    responses(
        (status = 200, description = "The keys", body = KeyListAnswer),
        (status = 404, description = "There is no such tenant"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn list(
    request: HttpRequest,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let name = Query::of(&request, &["tenant"])?.take("tenant");
    let accounts = caller.accounts(&state)?;
    let (keys, tenant) = accounts.keys(name.as_deref()).await?;
    let now = accounts.raft.now();
    let keys = keys.iter().map(|key| KeyDocument::new(key, &tenant, now)).collect();
    Ok(HttpResponse::Ok().json(KeyListAnswer { success: true, keys, request_id: id.0 }))
}

/// The wanted API key.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // Only for OpenAPI.
pub(super) struct NewKeyRequest {
    /// What the key is for.
    #[schema(min_length = 1, max_length = 100, example = "shop backend")]
    name: String,
    /// `read`, `prove` or `admin`. Each includes the ones before it.
    #[schema(example = "prove")]
    role: String,
    /// The tenant's name; that of the request's own key when absent. Only operators can make keys
    /// for other tenants.
    #[schema(required = false, nullable = false)]
    tenant: Option<String>,
    /// After how many seconds the key expires. Without it, the key does not expire.
    #[schema(required = false, nullable = false, minimum = 1, maximum = 3_153_600_000_u64)]
    expires_in_seconds: Option<u64>,
}

/// Create an API key
#[utoipa::path(
    post, path = "/api/v1/keys", tag = "keys", operation_id = "createKey",
    request_body = NewKeyRequest,
    responses(
        (status = 201, description = "The key. It is shown only once", body = NewKeyAnswer),
        (status = 400, description = "A field is wrong"),
        (status = 404, description = "There is no such tenant"),
        (status = 409, description = "The cluster does not know API keys yet"),
        (status = 413, description = "The body is too large"),
        (status = 415, description = "The body is not application/json"),
        (status = 429, description = "The tenant has too many keys"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn create(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let wanted = read_json(&request, payload, &limits, decode_key).await?;
    let new = NewKey::random();
    let (key, tenant) = caller.accounts(&state)?.add_key(wanted, new.identity).await?;
    Ok(created(&new, &key, &tenant, id))
}

fn created(new: &NewKey, key: &ApiKey, tenant: &Tenant, id: RequestId) -> HttpResponse {
    let (key, document) = (new.text.to_string(), KeyDocument::new(key, tenant, key.created_at));
    HttpResponse::Created().json(NewKeyAnswer { success: true, key, document, request_id: id.0 })
}

fn decode_key(body: Json) -> Result<WantedKey, FieldError> {
    let mut fields = Fields::of_body(body, &[&["name", "role", "tenant", "expires_in_seconds"]])?;
    let name = text("name", fields.required("name")?)?;
    let length = name.chars().count();
    if !(1..=ApiKey::NAME_LENGTH_MAX).contains(&length) || name.chars().any(char::is_control) {
        let reason = format!("must have 1 to {} printable characters", ApiKey::NAME_LENGTH_MAX);
        return Err(FieldError::new("name", reason));
    }
    let role = text("role", fields.required("role")?)?;
    let role = KeyRole::ALL.into_iter().find(|known| known.as_str() == role);
    let role = role.ok_or_else(|| FieldError::new("role", "must be read, prove or admin"))?;
    let tenant = fields.optional("tenant").map(|json| text("tenant", json)).transpose()?;
    let expires_in_ms = seconds("expires_in_seconds", 1, &mut fields)?.map(|s| s * 1000);
    Ok(WantedKey { name: name.into(), role, tenant, expires_in_ms })
}

fn seconds(field: &str, min: u64, fields: &mut Fields) -> Result<Option<u64>, FieldError> {
    let Some(json) = fields.optional(field) else { return Ok(None) };
    crate::request::whole_number_between(field, &json, min, SECONDS_MAX).map(Some)
}

fn key_id(text: &str) -> Result<KeyId, Problem> {
    parse_id(text).ok_or_else(|| {
        Problem::field("id", "must have 16 hex digits, as `zkpnet keys list` shows them")
    })
}

/// Revoke an API key
///
/// The key is refused from now on. Revoking a key twice is harmless.
#[utoipa::path(
    delete, path = "/api/v1/keys/{id}", tag = "keys", operation_id = "revokeKey",
    params(("id" = String, Path, description = "The key's number, with 16 hex digits")),
    responses(
        (status = 204, description = "The key is revoked"),
        (status = 400, description = "The number is wrong"),
        (status = 404, description = "There is no such key"),
        (status = 409, description = "The cluster does not know API keys yet"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn revoke(
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    caller.accounts(&state)?.revoke_key(key_id(&path)?).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// How a key is replaced.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // Only for OpenAPI.
pub(super) struct RotateRequest {
    /// For how many seconds the old key stays valid; a day when absent.
    #[schema(required = false, nullable = false, minimum = 0, maximum = 3_153_600_000_u64)]
    overlap_seconds: Option<u64>,
}

/// Replace an API key
///
/// The new key has the same name and role. The old one stays valid for a while, so that programs
/// can change to the new one without interruption.
#[utoipa::path(
    post, path = "/api/v1/keys/{id}/rotate", tag = "keys", operation_id = "rotateKey",
    params(("id" = String, Path, description = "The key's number, with 16 hex digits")),
    request_body = RotateRequest,
    responses(
        (status = 201, description = "The new key. It is shown only once", body = NewKeyAnswer),
        (status = 400, description = "A field is wrong"),
        (status = 404, description = "There is no such key"),
        (status = 409, description = "The key has ended"),
        (status = 413, description = "The body is too large"),
        (status = 415, description = "The body is not application/json"),
        (status = 429, description = "The tenant has too many keys"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn rotate(
    request: HttpRequest,
    payload: web::Payload,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let decode = |body| {
        let mut fields = Fields::of_body(body, &[&["overlap_seconds"]])?;
        seconds("overlap_seconds", 0, &mut fields)
    };
    let overlap = read_json(&request, payload, &limits, decode).await?;
    let (accounts, new) = (caller.accounts(&state)?, NewKey::random());
    let (key, tenant) = accounts.rotate_key(key_id(&path)?, overlap, new.identity).await?;
    Ok(created(&new, &key, &tenant, id))
}

/// What a tenant may use. Without a number, only the limits of the cluster apply.
#[derive(Serialize, ToSchema)]
#[schema(as = Quota)]
pub(super) struct QuotaDocument {
    /// Tasks that wait or are being proved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    open_tasks_max: Option<u64>,
    /// Tasks that are being proved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    running_tasks_max: Option<u64>,
    /// Submissions in a minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    submissions_per_minute_max: Option<u64>,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    stored_bytes_max: Option<u64>,
}

const QUOTA: &[&str] =
    &["open_tasks_max", "running_tasks_max", "submissions_per_minute_max", "stored_bytes_max"];

impl From<Quota> for QuotaDocument {
    fn from(quota: Quota) -> Self {
        let Quota { open_tasks_max, running_tasks_max, .. } = quota;
        let Quota { submissions_per_minute_max, stored_bytes_max, .. } = quota;
        Self { open_tasks_max, running_tasks_max, submissions_per_minute_max, stored_bytes_max }
    }
}

fn decode_quota(fields: &mut Fields) -> Result<Quota, FieldError> {
    let mut number = |name: &str| -> Result<Option<u64>, FieldError> {
        fields.optional(name).map(|json| whole_number(name, &json)).transpose()
    };
    Ok(Quota {
        open_tasks_max: number("open_tasks_max")?,
        running_tasks_max: number("running_tasks_max")?,
        submissions_per_minute_max: number("submissions_per_minute_max")?,
        stored_bytes_max: number("stored_bytes_max")?,
    })
}

/// A tenant, and what it uses.
#[derive(Serialize, ToSchema)]
#[schema(as = Tenant)]
pub(super) struct TenantDocument {
    /// The tenant's name.
    #[schema(example = "shop")]
    tenant: String,
    /// The number by which logs, metrics and the archive name the tenant. It is never used again.
    /// `/api/v1/usage` does not show it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    number: Option<u64>,
    quota: QuotaDocument,
    /// Tasks that wait or are being proved.
    open_tasks: u64,
    /// Tasks that are being proved.
    running_tasks: u64,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    stored_bytes: u64,
}

impl TenantDocument {
    fn new(tenant: &Tenant, ledger: &Ledger) -> Self {
        Self::storing(ledger.stored_bytes(tenant.id), tenant, ledger)
    }

    /// All tenants. Each circuit is read once, and not once for each tenant.
    fn all(ledger: &Ledger) -> Vec<Self> {
        let stored = ledger.stored_bytes_of_all();
        let document = |tenant: &Tenant| {
            Self::storing(stored.get(&tenant.id).copied().unwrap_or_default(), tenant, ledger)
        };
        ledger.all_tenants().iter().map(document).collect()
    }

    fn storing(stored_bytes: u64, tenant: &Tenant, ledger: &Ledger) -> Self {
        let usage = ledger.usage(tenant.id);
        Self {
            tenant: tenant.name.to_string(),
            number: Some(tenant.id.0),
            quota: tenant.quota.clone().into(),
            open_tasks: usage.open_tasks,
            running_tasks: usage.running,
            stored_bytes,
        }
    }
}

/// The quota and the usage of the request's tenant.
#[derive(Serialize, ToSchema)]
pub(super) struct UsageAnswer {
    /// Always true.
    success: bool,
    #[serde(flatten)]
    tenant: TenantDocument,
    /// The role of the request's key.
    role: &'static str,
    /// The request's id.
    request_id: String,
}

/// Get the tenant's quota and usage
///
/// This also shows to which tenant an API key belongs.
#[utoipa::path(
    get, path = "/api/v1/usage", tag = "keys", operation_id = "getUsage",
    responses(
        (status = 200, description = "The quota and the usage", body = UsageAnswer),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn usage(
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let accounts = caller.accounts(&state)?;
    let tenant = accounts.tenant_named(None).await?;
    let tenant = accounts.raft.with_ledger(|ledger| TenantDocument::new(&tenant, ledger));
    // The number would tell how many tenants were there first.
    let tenant = TenantDocument { number: None, ..tenant };
    let role = caller.role.as_str();
    Ok(HttpResponse::Ok().json(UsageAnswer { success: true, tenant, role, request_id: id.0 }))
}

/// All tenants.
#[derive(Serialize, ToSchema)]
pub(super) struct TenantListAnswer {
    /// Always true.
    success: bool,
    tenants: Vec<TenantDocument>,
    /// The latest 1,000 deleted tenants.
    deleted: Vec<DeletedTenantDocument>,
    /// The request's id.
    request_id: String,
}

/// List the tenants
#[utoipa::path(
    get, path = "/api/v1/tenants", tag = "keys", operation_id = "listTenants",
    responses(
        (status = 200, description = "The tenants", body = TenantListAnswer),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn tenants(
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let read = |ledger: &Ledger| TenantListAnswer {
        success: true,
        tenants: TenantDocument::all(ledger),
        deleted: ledger.deleted_tenants().map(DeletedTenantDocument::new).collect(),
        request_id: id.0,
    };
    let answer = caller.accounts(&state)?.raft.query(read, Consistency::Linearizable).await;
    Ok(HttpResponse::Ok().json(answer.map_err(read_error)?.value))
}

/// A new tenant.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // Only for OpenAPI.
pub(super) struct NewTenantRequest {
    /// 1 to 40 lower-case letters, digits and `-`.
    #[schema(pattern = "^[a-z0-9-]{1,40}$", example = "shop")]
    name: String,
    #[serde(flatten)]
    quota: QuotaDocument,
}

/// A tenant that was created or changed.
#[derive(Serialize, ToSchema)]
pub(super) struct TenantAnswer {
    /// Always true.
    success: bool,
    #[serde(flatten)]
    tenant: TenantDocument,
    /// The request's id.
    request_id: String,
}

fn tenant_answer(
    raft: &RaftNodeHandle,
    id: TenantId,
    RequestId(request_id): RequestId,
) -> Result<TenantAnswer, Problem> {
    let document = |ledger: &Ledger| Some(TenantDocument::new(&ledger.tenant(id)?, ledger));
    let tenant = raft.with_ledger(document).ok_or(Rejection::UnknownTenant)?;
    Ok(TenantAnswer { success: true, tenant, request_id })
}

/// Create a tenant
///
/// Tenants do not see each other's tasks, circuits and keys, and share the workers fairly.
#[utoipa::path(
    post, path = "/api/v1/tenants", tag = "keys", operation_id = "createTenant",
    request_body = NewTenantRequest,
    responses(
        (status = 201, description = "The tenant", body = TenantAnswer),
        (status = 400, description = "A field is wrong"),
        (status = 409, description = "There is another tenant with this name"),
        (status = 413, description = "The body is too large"),
        (status = 415, description = "The body is not application/json"),
        (status = 429, description = "There are too many tenants"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn create_tenant(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let decode = |body| {
        let mut fields = Fields::of_body(body, &[&["name"], QUOTA])?;
        let name = TenantName::new(&text("name", fields.required("name")?)?);
        let name = name.map_err(|error| FieldError::new("name", error.to_string()))?;
        Ok((name, decode_quota(&mut fields)?))
    };
    let (name, quota) = read_json(&request, payload, &limits, decode).await?;
    let accounts = caller.accounts(&state)?;
    let tenant = accounts.add_tenant(name, quota).await?;
    Ok(HttpResponse::Created().json(tenant_answer(accounts.raft, tenant, id)?))
}

/// Change a tenant's quota
///
/// A number that is missing in the request is no longer limited.
#[utoipa::path(
    put, path = "/api/v1/tenants/{name}", tag = "keys", operation_id = "changeTenant",
    params(("name" = String, Path, description = "The tenant's name")),
    request_body = QuotaDocument,
    responses(
        (status = 200, description = "The tenant", body = TenantAnswer),
        (status = 400, description = "A field is wrong"),
        (status = 404, description = "There is no such tenant"),
        (status = 409, description = "The cluster does not know tenants yet"),
        (status = 413, description = "The body is too large"),
        (status = 415, description = "The body is not application/json"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn change_tenant(
    request: HttpRequest,
    payload: web::Payload,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let decode = |body| decode_quota(&mut Fields::of_body(body, &[QUOTA])?);
    let quota = read_json(&request, payload, &limits, decode).await?;
    let accounts = caller.accounts(&state)?;
    let tenant = accounts.set_quota(&path, quota).await?;
    Ok(HttpResponse::Ok().json(tenant_answer(accounts.raft, tenant, id)?))
}

/// A tenant that was deleted.
#[derive(Serialize, ToSchema)]
#[schema(as = DeletedTenant)]
pub(super) struct DeletedTenantDocument {
    /// The name that it had. Another tenant may have it now.
    #[schema(example = "shop")]
    tenant: String,
    /// The number by which the archive names it.
    number: u64,
    #[schema(format = DateTime)]
    deleted_at: String,
    /// Whether the ledger has deleted all its tasks and circuits, and released its files. With an
    /// archive, this waits until the archive has the tasks.
    cleared: bool,
}

impl DeletedTenantDocument {
    fn new(deleted: &DeletedTenant) -> Self {
        Self {
            tenant: deleted.name.to_string(),
            number: deleted.id.0,
            deleted_at: rfc3339(deleted.deleted_at),
            cleared: deleted.is_cleared(),
        }
    }
}

/// The answer after a tenant was deleted.
#[derive(Serialize, ToSchema)]
pub(super) struct DeletedTenantAnswer {
    /// Always true.
    success: bool,
    #[serde(flatten)]
    tenant: DeletedTenantDocument,
    /// The request's id.
    request_id: String,
}

/// Delete a tenant
///
/// Its API keys and webhooks end at once. Its tasks, proofs, circuits and files are deleted soon
/// after. An archive keeps its rows, which no tenant can read. Deleting a tenant twice is harmless.
#[utoipa::path(
    delete, path = "/api/v1/tenants/{name}", tag = "keys", operation_id = "deleteTenant",
    params(
        ("name" = String, Path, description = "The tenant's name"),
        ("cancel_tasks" = Option<bool>, Query,
            description = "Whether open tasks are cancelled. Otherwise they prevent the deletion")
    ),
    responses(
        (status = 200, description = "The tenant is deleted", body = DeletedTenantAnswer),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such tenant"),
        (status = 409,
            description = "The tenant has open tasks or is `default`, or the cluster cannot \
                           delete tenants yet"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(crate) async fn delete_tenant(
    request: HttpRequest,
    path: web::Path<String>,
    RequestId(request_id): RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let cancel_tasks = Query::of(&request, &["cancel_tasks"])?.take("cancel_tasks");
    let cancel_tasks = cancel_tasks.map_or(Ok(false), |text| text.parse());
    let cancel_tasks =
        cancel_tasks.map_err(|_| Problem::field("cancel_tasks", "must be true or false"))?;
    let accounts = caller.accounts(&state)?;
    let tenant = accounts.delete_tenant(&path, cancel_tasks).await?;
    let document = |ledger: &Ledger| {
        ledger.deleted_tenants().find(|it| it.id == tenant).map(DeletedTenantDocument::new)
    };
    let tenant = accounts.raft.with_ledger(document).ok_or(Rejection::UnknownTenant)?;
    Ok(HttpResponse::Ok().json(DeletedTenantAnswer { success: true, tenant, request_id }))
}
