//! Tenants: `/api/v1/tenants` and `/api/v1/usage`.

use super::call::{ApiResult, Call};
use super::tenant_changes::{NewTenant, TenantChange, new_tenant, tenant_change};
use crate::problem::Problem;
use crate::request::{Query, RequestId, rfc3339};
use actix_web::HttpResponse;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::raft_node::{Consistency, RaftNodeHandle};
use zkpnet_actors::coordinator::tasks::read_error;
use zkpnet_api::{
    ChangeTenantRequest, DeletedTenantDocument, NewTenantRequest, TenantDocument,
    TenantListResponse,
};
use zkpnet_ledger::{DeletedTenant, Ledger, Rejection, Tenant, TenantId};
use zkpnet_macros::api_response;

fn tenant_document(tenant: &Tenant, ledger: &Ledger) -> TenantDocument {
    document_storing(ledger.stored_bytes(tenant.id), tenant, ledger)
}

/// All tenants. Each circuit is read once, and not once for each tenant.
fn tenant_documents(ledger: &Ledger) -> Vec<TenantDocument> {
    let stored = ledger.stored_bytes_of_all();
    let document = |tenant: &Tenant| {
        document_storing(stored.get(&tenant.id).copied().unwrap_or_default(), tenant, ledger)
    };
    ledger.all_tenants().iter().map(document).collect()
}

fn document_storing(stored_bytes: u64, tenant: &Tenant, ledger: &Ledger) -> TenantDocument {
    let usage = ledger.usage(tenant.id);
    TenantDocument {
        tenant: tenant.name.to_string(),
        number: Some(tenant.id.0),
        quota: tenant.quota.clone().into(),
        settings: ledger.settings_of(tenant.id).into(),
        open_tasks: usage.open_tasks,
        running_tasks: usage.running,
        stored_bytes,
    }
}

/// The quota and the usage of the request's tenant.
#[api_response(as = UsageAnswer)]
pub(super) struct UsageResponse {
    #[serde(flatten)]
    tenant: TenantDocument,
    /// The role of the request's key.
    role: &'static str,
}

/// Get the tenant's quota and usage
///
/// This also shows to which tenant an API key belongs.
#[utoipa::path(
    get, path = "/api/v1/usage", tag = "keys", operation_id = "getUsage",
    responses(
        (status = 200, description = "The quota and the usage", body = UsageResponse),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn usage(call: Call) -> ApiResult {
    let accounts = call.caller.accounts(&call.state);
    let tenant = accounts.tenant_named(None).await?;
    let tenant = accounts.raft.with_ledger(|ledger| tenant_document(&tenant, ledger));
    // The number would tell how many tenants were there first.
    let tenant = TenantDocument { number: None, ..tenant };
    let role = call.caller.role.as_str();
    Ok(HttpResponse::Ok().json(UsageResponse {
        success: true,
        tenant,
        role,
        request_id: call.id.0,
    }))
}

/// List the tenants
#[utoipa::path(
    get, path = "/api/v1/tenants", tag = "keys", operation_id = "listTenants",
    responses((status = 200, description = "The tenants", body = TenantListResponse))
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let read = |ledger: &Ledger| TenantListResponse {
        success: true,
        tenants: tenant_documents(ledger),
        deleted: ledger.deleted_tenants().map(deleted_tenant_document).collect(),
        request_id: call.id.0,
    };
    let response =
        call.caller.accounts(&call.state).raft.query(read, Consistency::Linearizable).await;
    Ok(HttpResponse::Ok().json(response.map_err(read_error)?.value))
}

/// A tenant that was created or changed.
#[api_response(as = TenantAnswer)]
pub(super) struct TenantResponse {
    #[serde(flatten)]
    tenant: TenantDocument,
}

fn tenant_response(
    raft: &RaftNodeHandle,
    id: TenantId,
    RequestId(request_id): RequestId,
) -> Result<TenantResponse, Problem> {
    let document = |ledger: &Ledger| Some(tenant_document(&ledger.tenant(id)?, ledger));
    let tenant = raft.with_ledger(document).ok_or(Rejection::UnknownTenant)?;
    Ok(TenantResponse { success: true, tenant, request_id })
}

/// Create a tenant
///
/// Tenants do not see each other's tasks, circuits and keys, and share the workers fairly.
#[utoipa::path(
    post, path = "/api/v1/tenants", tag = "keys", operation_id = "createTenant",
    request_body = NewTenantRequest,
    responses(
        (status = 201, description = "The tenant", body = TenantResponse),
        (status = 409, description = "There is another tenant with this name"),
        (status = 429, description = "There are too many tenants")
    )
)]
pub(crate) async fn create(call: Call, payload: Payload) -> ApiResult {
    let NewTenant { name, quota, settings } = call.read_json(payload, new_tenant).await?;
    let accounts = call.caller.accounts(&call.state);
    let tenant = accounts.add_tenant(name, quota, settings).await?;
    Ok(HttpResponse::Created().json(tenant_response(accounts.raft, tenant, call.id)?))
}

/// Change a tenant's quota or settings
///
/// The request replaces all four quotas, and one that is missing is no longer limited. A request
/// that has only settings keeps the quotas. A setting that is missing always stays.
#[utoipa::path(
    put, path = "/api/v1/tenants/{name}", tag = "keys", operation_id = "changeTenant",
    params(("name" = String, Path, description = "The tenant's name")),
    request_body = ChangeTenantRequest,
    responses(
        (status = 200, description = "The tenant", body = TenantResponse),
        (status = 404, description = "There is no such tenant"),
        (status = 409, description = "The cluster does not know tenants yet")
    )
)]
pub(crate) async fn change(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let TenantChange { quota, settings } = call.read_json(payload, tenant_change).await?;
    let accounts = call.caller.accounts(&call.state);
    let tenant = accounts.change_tenant(&path, quota, settings).await?;
    Ok(HttpResponse::Ok().json(tenant_response(accounts.raft, tenant, call.id)?))
}

fn deleted_tenant_document(deleted: &DeletedTenant) -> DeletedTenantDocument {
    DeletedTenantDocument {
        tenant: deleted.name.to_string(),
        number: deleted.id.0,
        deleted_at: rfc3339(deleted.deleted_at),
        cleared: deleted.is_cleared(),
    }
}

/// The answer after a tenant was deleted.
#[api_response(as = DeletedTenantAnswer)]
pub(super) struct DeletedTenantResponse {
    #[serde(flatten)]
    tenant: DeletedTenantDocument,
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
        (status = 200, description = "The tenant is deleted", body = DeletedTenantResponse),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such tenant"),
        (status = 409,
            description = "The tenant has open tasks or is `default`, or the cluster cannot \
                           delete tenants yet")
    )
)]
pub(crate) async fn delete(call: Call, path: Path<String>) -> ApiResult {
    let cancel_tasks = Query::of(&call.request, &["cancel_tasks"])?.take("cancel_tasks");
    let cancel_tasks = cancel_tasks.map_or(Ok(false), |text| text.parse());
    let cancel_tasks =
        cancel_tasks.map_err(|_| Problem::field("cancel_tasks", "must be true or false"))?;
    let accounts = call.caller.accounts(&call.state);
    let tenant = accounts.delete_tenant(&path, cancel_tasks).await?;
    let document = |ledger: &Ledger| {
        ledger.deleted_tenants().find(|deleted| deleted.id == tenant).map(deleted_tenant_document)
    };
    let tenant = accounts.raft.with_ledger(document).ok_or(Rejection::UnknownTenant)?;
    Ok(HttpResponse::Ok().json(DeletedTenantResponse {
        success: true,
        tenant,
        request_id: call.id.0,
    }))
}
