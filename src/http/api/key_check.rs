//! Checks the key that a circuit has again.

use super::call::{ApiResult, Call};
use super::circuits::{CircuitResponse, digest, respond_with};
use super::user_circuits::{checked, circuit, wait_for_check};
use crate::request::FromFields as _;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::key_replacement::check_again;
use zkpnet_api::CheckKeyRequest;

/// Check a circuit's key again
///
/// The key gets the origin that it earns, which can be a weaker one; `warnings` then says why. A
/// `.ptau` of another ceremony changes nothing. The request needs an API key with the role `admin`.
#[utoipa::path(
    post, path = "/api/v1/circuits/{id}/check", tag = "circuits",
    operation_id = "checkCircuitKey", request_body = CheckKeyRequest,
    params(
        ("id" = String, Path, description = "The circuit's name"),
        ("wait" = Option<String>, Query,
            description = "How long to wait for the check before 503 `still_checking` tells its \
                           progress; `http.request_timeout` when absent",
            example = "2s")
    ),
    responses(
        (status = 200, description = "The circuit after the check", body = CircuitResponse),
        (status = 400, description = "A file or a field is wrong"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The circuit has no .zkey, or an upgrade is not complete"),
        (status = 429, description = "A limit or the tenant's quota is reached")
    )
)]
pub(crate) async fn check(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let decode = |body| digest("ptau", CheckKeyRequest::from_body(body)?.ptau);
    let ptau = call.read_json(payload, decode).await?;
    let circuit = circuit(&call.caller, &path)?;
    let wait = wait_for_check(&call.request, &call.limits);
    checked(check_again(&call.state.circuits, call.caller.tenant, circuit, ptau, wait).await?)?;
    respond_with(call, &path).await
}
