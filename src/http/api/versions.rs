//! Lists the recent versions of a circuit, and goes back to one.

use super::call::{ApiResult, Call};
use super::circuits::{self, CircuitResponse};
use super::user_circuits::circuit;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{FromFields as _, Json, rfc3339};
use actix_web::HttpResponse;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::circuits::{
    CircuitError, GoBack, HistoryEntry, Obstacle, owner_of,
};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_api::{CircuitHistoryResponse, RollbackRequest, VersionDocument};
use zkpnet_ledger::{CircuitId, VersionName};

/// List a circuit's recent versions
#[utoipa::path(
    get, path = "/api/v1/circuits/{id}/history", tag = "circuits",
    operation_id = "getCircuitHistory",
    params(("id" = String, Path, description = "The circuit's name")),
    responses(
        (status = 200, description = "The versions", body = CircuitHistoryResponse),
        (status = 400, description = "The name or a parameter is wrong"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The circuit is built in")
    )
)]
pub(crate) async fn history(call: Call, path: Path<String>) -> ApiResult {
    let id = own_circuit(&call, &path)?;
    let read = async || match call.state.circuits.history(&id) {
        history if history.is_empty() => Err(CircuitError::Unknown(id.clone()).into()),
        history => Ok(history),
    };
    let history = call.state.read_current(read).await?;
    Ok(HttpResponse::Ok().json(CircuitHistoryResponse {
        success: true,
        circuit: id.name().to_owned(),
        versions: history.into_iter().map(version_document).collect(),
        request_id: call.id.0,
    }))
}

/// Go back to an earlier version of a circuit
///
/// The circuit gets that version's files, key and `version` back, and keeps its present choices.
/// Open tasks finish with their own version. Repeating the request changes nothing. It needs an API
/// key with the role `admin`.
#[utoipa::path(
    post, path = "/api/v1/circuits/{id}/rollback", tag = "circuits",
    operation_id = "rollBackCircuit", request_body = RollbackRequest,
    params(("id" = String, Path, description = "The circuit's name")),
    responses(
        (status = 200, description = "The circuit has that version", body = CircuitResponse),
        (status = 400, description = "A field is wrong"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The version is not kept, or its key is not accepted"),
        (status = 503, description = "Ask the leader, or repeat the request")
    )
)]
pub(crate) async fn roll_back(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let id = own_circuit(&call, &path)?;
    let request = call.read_json(payload, move |body| decode(id, body)).await?;
    let service = &call.state.circuits;
    service.acting_for(QuotaOwner::Tenant(call.caller.tenant)).roll_back(&request).await?;
    let mut circuit = circuits::one(&call.state, &call.caller, &path).await?;
    circuit.previous_verifying_key =
        service.previous_key(&request.circuit).map(|key| key.to_string());
    Ok(HttpResponse::Ok().json(CircuitResponse::of(circuit, call.id)))
}

fn own_circuit(call: &Call, name: &str) -> Result<CircuitId, Problem> {
    let id = circuit(&call.caller, name)?;
    if owner_of(&id) == QuotaOwner::Node {
        let detail = format!("circuit {} is built in, and has no versions", id.name());
        return Err(Problem::new(ProblemCode::ChangeRefused, detail));
    }
    Ok(id)
}

fn decode(circuit: CircuitId, body: Json) -> Result<GoBack, FieldError> {
    let RollbackRequest { to, from, dev_key } = RollbackRequest::from_body(body)?;
    let version = |field: &str, text: String| {
        text.parse::<VersionName>().map_err(|error| FieldError::new(field, error.to_string()))
    };
    let to = version("to", to)?;
    let from = from.map(|from| version("from", from)).transpose()?;
    Ok(GoBack { circuit, to, from, dev_key: dev_key == Some(true) })
}

fn version_document(entry: HistoryEntry) -> VersionDocument {
    let problem = entry.obstacle.filter(|obstacle| *obstacle != Obstacle::Current);
    VersionDocument {
        version: entry.version.to_string(),
        since: entry.since.map(rfc3339),
        verifying_key: entry.key.as_ref().map(|key| key.verifying_key.to_string()),
        curve: entry.curve.map(|curve| curve.as_str().to_owned()),
        key_origin: entry.key.map(|key| key.origin.into()),
        state: entry.obstacle.map_or("kept", Obstacle::as_str).to_owned(),
        reason: problem.map(|obstacle| obstacle.to_string()),
        previous: entry.is_previous,
        needs_dev_key: entry.needs_dev_key,
    }
}
