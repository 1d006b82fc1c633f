//! Replaces a circuit's key. `POST /api/v1/circuits/{id}/replace-key` takes a `.zkey`, and gateways
//! forward it. `POST /api/v1/cluster/replace-key` also replaces the keys of the Merkle circuits.

use super::call::{ApiResult, Call};
use super::circuits::digest;
use super::user_circuits::{checked, wait_for_check};
use crate::access::Caller;
use crate::problem::FieldError;
use crate::request::{FromFields as _, Json};
use actix_web::HttpResponse;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::key_replacement::{KeyReplacement, takes_zkey};
use zkpnet_api::{ReplaceKeyRequest, ReplaceKeyResponse, ReplaceZkeyRequest};
use zkpnet_ledger::CircuitId;

/// Replace a circuit's key
///
/// Open tasks continue with the new key, or fail if they name the old one. Finished tasks keep the
/// key that made their proofs. That key stays available by its digest, so that these proofs can be
/// verified.
#[utoipa::path(
    post, path = "/api/v1/cluster/replace-key", tag = "cluster", operation_id = "replaceKey",
    request_body = ReplaceKeyRequest,
    params(
        ("wait" = Option<String>, Query,
            description = "How long to wait for the check before 503 `still_checking` tells its \
                           progress; `http.request_timeout` when absent",
            example = "2s")
    ),
    responses(
        (status = 200, description = "The circuit has another key", body = ReplaceKeyResponse),
        (status = 404, description = "The circuit has no key"),
        (status = 409, description = "The key or the cluster does not allow it")
    )
)]
pub(crate) async fn replace(call: Call, payload: Payload) -> ApiResult {
    let decode = move |body| decode_key_replacement(&call.caller, body);
    let new = call.read_json(payload, decode).await?;
    replace_with(new, call).await
}

/// Replace a circuit's key by a .zkey
///
/// Open tasks continue with the new key, or fail if they name the old one. Finished tasks keep the
/// key that made their proofs.
#[utoipa::path(
    post, path = "/api/v1/circuits/{id}/replace-key", tag = "circuits",
    operation_id = "replaceCircuitKey", request_body = ReplaceZkeyRequest,
    params(
        ("id" = String, Path, description = "The circuit's name"),
        ("wait" = Option<String>, Query,
            description = "How long to wait for the check before 503 `still_checking` tells its \
                           progress; `http.request_timeout` when absent",
            example = "2s")
    ),
    responses(
        (status = 200, description = "The circuit has another key", body = ReplaceKeyResponse),
        (status = 400, description = "A field is wrong, or the circuit takes no .zkey"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The key or the cluster does not allow it"),
        (status = 429, description = "A limit or the tenant's quota is reached")
    )
)]
pub(crate) async fn replace_zkey(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let name = path.into_inner();
    let decode = move |body| {
        let digests = ReplaceZkeyRequest::from_body(body)?;
        let circuit = call.caller.circuit(&name);
        let circuit = circuit.map_err(|error| FieldError::new("id", error.to_string()))?;
        if !takes_zkey(&circuit) {
            let reason = "takes no .zkey; use /api/v1/cluster/replace-key at a coordinator";
            return Err(FieldError::new("id", reason));
        }
        decode_digests(circuit, digests)
    };
    let new = call.read_json(payload, decode).await?;
    replace_with(new, call).await
}

async fn replace_with(new: KeyReplacement, call: Call) -> ApiResult {
    let Call { request, id, caller, state, limits } = call;
    let wait = wait_for_check(&request, &limits);
    let replaces = new.replaces;
    let step = new.run(caller.tenant, &state.circuits, &state.keys, wait).await?;
    let circuit = checked(step)?;
    let previous = replaces.filter(|previous| *previous != circuit.verifying_key);
    let mut message = "the circuit now uses this key, also for its open tasks".to_owned();
    if previous.is_some() {
        message.push_str("; those that name the previous key fail");
    }
    Ok(HttpResponse::Ok().json(ReplaceKeyResponse {
        success: true,
        circuit: circuit.id.name().to_owned(),
        verifying_key: circuit.verifying_key.to_string(),
        previous_verifying_key: previous.map(|key| key.to_string()),
        message,
        request_id: id.0,
    }))
}

fn decode_key_replacement(caller: &Caller, body: Json) -> Result<KeyReplacement, FieldError> {
    let ReplaceKeyRequest { circuit, replaces, key, ptau } = ReplaceKeyRequest::from_body(body)?;
    let circuit =
        caller.circuit(&circuit).map_err(|error| FieldError::new("circuit", error.to_string()))?;
    decode_digests(circuit, ReplaceZkeyRequest { key, replaces, ptau })
}

fn decode_digests(
    circuit: CircuitId,
    new: ReplaceZkeyRequest,
) -> Result<KeyReplacement, FieldError> {
    let replaces = digest("replaces", new.replaces)?;
    let key = digest("key", new.key)?;
    Ok(KeyReplacement { circuit, replaces, key, ptau: digest("ptau", new.ptau)? })
}
