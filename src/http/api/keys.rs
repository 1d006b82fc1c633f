//! API keys: `/api/v1/keys`.

use super::call::{ApiResult, Call};
use crate::access::{NewKey, id_text, parse_id};
use crate::problem::{FieldError, Problem};
use crate::request::{FromFields as _, Json, Query, RequestId, in_range, rfc3339};
use actix_web::HttpResponse;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::accounts::{Accounts, ApiKeySpec};
use zkpnet_api::{KeyDocument, KeyListResponse, NewKeyRequest, NewKeyResponse, RotateRequest};
use zkpnet_ledger::{ApiKey, KeyId, KeyRole, Tenant, UnixMillis};

/// A key can be valid for a hundred years at most.
const SECONDS_MAX: u64 = 100 * 365 * 86_400;

fn key_document(
    key: &ApiKey,
    tenant: &Tenant,
    now: UnixMillis,
    accounts: &Accounts<'_>,
) -> KeyDocument {
    let status = match key.is_valid(now) {
        true => "valid",
        false if key.is_revoked => "revoked",
        false => "expired",
    };
    KeyDocument {
        id: id_text(key.id),
        name: key.name.to_string(),
        role: key.role.as_str().to_owned(),
        tenant: tenant.name.to_string(),
        circuit: accounts.circuit_of(key.id).map(|circuit| circuit.name().to_owned()),
        status: status.to_owned(),
        created_at: rfc3339(key.created_at),
        expires_at: key.expires_at.map(rfc3339),
        last_used_at: key.last_used_at.map(rfc3339),
    }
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
        (status = 200, description = "The keys", body = KeyListResponse),
        (status = 404, description = "There is no such tenant")
    )
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let name = Query::of(&call.request, &["tenant"])?.take("tenant");
    let accounts = call.caller.accounts(&call.state);
    let (keys, tenant) = accounts.keys(name.as_deref()).await?;
    let now = accounts.raft.now();
    let keys = keys.iter().map(|key| key_document(key, &tenant, now, &accounts)).collect();
    Ok(HttpResponse::Ok().json(KeyListResponse { success: true, keys, request_id: call.id.0 }))
}

/// Create an API key
#[utoipa::path(
    post, path = "/api/v1/keys", tag = "keys", operation_id = "createKey",
    request_body = NewKeyRequest,
    responses(
        (status = 201, description = "The key. It is shown only once", body = NewKeyResponse),
        (status = 404, description = "There is no such tenant or circuit"),
        (status = 409, description = "The cluster does not know API keys yet"),
        (status = 429, description = "The tenant has too many keys")
    )
)]
pub(crate) async fn create(call: Call, payload: Payload) -> ApiResult {
    let wanted = call.read_json(payload, decode_key).await?;
    let new = NewKey::random();
    let accounts = call.caller.accounts(&call.state);
    let (key, tenant) = accounts.add_key(wanted, new.identity).await?;
    Ok(created(&new, key_document(&key, &tenant, key.created_at, &accounts), call.id))
}

fn created(new: &NewKey, document: KeyDocument, id: RequestId) -> HttpResponse {
    let key = new.text.to_string();
    HttpResponse::Created().json(NewKeyResponse { success: true, key, document, request_id: id.0 })
}

fn decode_key(body: Json) -> Result<ApiKeySpec, FieldError> {
    let NewKeyRequest { name, role, tenant, expires_in_seconds, circuit } =
        NewKeyRequest::from_body(body)?;
    let length = name.chars().count();
    if !(1..=ApiKey::NAME_LENGTH_MAX).contains(&length) || name.chars().any(char::is_control) {
        let reason = format!("must have 1 to {} printable characters", ApiKey::NAME_LENGTH_MAX);
        return Err(FieldError::new("name", reason));
    }
    let role = KeyRole::ALL.into_iter().find(|known| known.as_str() == role);
    let role = role.ok_or_else(|| FieldError::new("role", "must be read, prove or admin"))?;
    let seconds = in_range("expires_in_seconds", expires_in_seconds, 1, SECONDS_MAX)?;
    if circuit.is_some() && role != KeyRole::Prove {
        return Err(FieldError::new("role", "must be prove for a key with a `circuit`"));
    }
    let expires_in_ms = seconds.map(|s| s * 1000);
    Ok(ApiKeySpec { name: name.into(), role, tenant, expires_in_ms, circuit })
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
        (status = 409, description = "The cluster does not know API keys yet")
    )
)]
pub(crate) async fn revoke(call: Call, path: Path<String>) -> ApiResult {
    call.caller.accounts(&call.state).revoke_key(key_id(&path)?).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Replace an API key
///
/// The new key has the same name, role and circuit. The old one stays valid for a while, so that
/// programs can change to the new one without interruption.
#[utoipa::path(
    post, path = "/api/v1/keys/{id}/rotate", tag = "keys", operation_id = "rotateKey",
    params(("id" = String, Path, description = "The key's number, with 16 hex digits")),
    request_body = RotateRequest,
    responses(
        (status = 201, description = "The new key. It is shown only once", body = NewKeyResponse),
        (status = 404, description = "There is no such key"),
        (status = 409, description = "The key has ended"),
        (status = 429, description = "The tenant has too many keys")
    )
)]
pub(crate) async fn rotate(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let decode = |body| {
        in_range("overlap_seconds", RotateRequest::from_body(body)?.overlap_seconds, 0, SECONDS_MAX)
    };
    let overlap = call.read_json(payload, decode).await?;
    let accounts = call.caller.accounts(&call.state);
    let new = NewKey::random();
    let (key, tenant) = accounts.rotate_key(key_id(&path)?, overlap, new.identity).await?;
    Ok(created(&new, key_document(&key, &tenant, key.created_at, &accounts), call.id))
}
