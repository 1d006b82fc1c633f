//! The paths of iden3's prover-server, so that its clients need only another address.
//!
//! Requests and successful responses are those of prover-server. Errors are problem documents, as
//! on every other path.

use super::call::{ApiResult, Call};
use super::prove;
use super::tasks::wait::{Wait, ended};
use super::tasks::{accepted_with, idempotency_key, respond_accepted};
use super::verify::{TextOrObject, decode_proof, decode_signals};
use crate::access::Caller;
use crate::api::tasks::document::result_document;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{
    Fields, FromFields as _, FromJson as _, RawJson, parse_verbatim, parse_with_signals, read_body,
};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::ContentType;
use actix_web::web::Payload;
use serde_json::Value;
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::intake::Inputs;
use zkpnet_actors::coordinator::tasks::{CancelOnDrop, TaskError, VerifyProof};
use zkpnet_api::{SnarkjsProof, SnarkjsResult};
use zkpnet_ledger::{CircuitId, TaskId, TaskOptions};
use zkpnet_macros::{api_object, api_request};
use zkpnet_proof::Bytes32;

/// The path that waits for a proof even without `wait`.
pub const GENERATE_PATH: &str = "/api/v1/proof/generate";
/// With this header, a gateway says that it waits for the proof on behalf of a caller that blocks.
pub const CALLER_BLOCKING_HEADER: &str = "x-caller-blocks";

/// That the process answers.
#[api_object(as = Iden3Status)]
pub(super) struct Status {
    /// Always `up and running`.
    status: &'static str,
}

/// Ask whether the service runs, for clients of iden3's prover-server
#[utoipa::path(
    get, path = "/api/v1/status", tag = "iden3", operation_id = "iden3Status",
    responses((status = 200, description = "The process answers", body = Status))
)]
pub async fn status() -> HttpResponse {
    HttpResponse::Ok().json(Status { status: "up and running" })
}

/// A circuit and its inputs.
#[api_request(as = Iden3GenerateRequest)]
#[serde(deny_unknown_fields)]
pub(super) struct GenerateRequest {
    /// The circuit's name, with an optional tag.
    #[schema(example = "age-check")]
    circuit_name: String,
    /// A value for each input of the circuit, by name.
    #[schema(value_type = Object)]
    inputs: RawJson,
}

/// A proof with its public signals.
#[api_object(as = Iden3Proof)]
pub(super) struct FullProof {
    proof: SnarkjsProof,
    /// Decimal numbers in the circuit's order.
    pub_signals: Vec<String>,
}

/// Prove and wait, for clients of iden3's prover-server
///
/// Submits a task, and waits for its proof for at most `http.wait_max`. Without `wait`, the request
/// is refused at once if the proof would come later.
#[utoipa::path(
    post, path = "/api/v1/proof/generate", tag = "iden3", operation_id = "iden3Generate",
    request_body = GenerateRequest,
    params(
        ("wait" = Option<String>, Query,
            description = "Wait for at most this long, and then get 202 instead of 503",
            example = "30s"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key with the same public request waits for the same task")
    ),
    responses(
        (status = 200, description = "The verified proof", body = FullProof,
            headers(("Location" = String, description = "The task's path"))),
        (status = 202, description = "The time of `wait` is over. The task is durable",
            body = super::tasks::SubmitResponse),
        (status = 400, description = "A field is wrong, or there is no such circuit"),
        (status = 409, description = "The task has failed or was cancelled, or the circuit's key \
                                      is not accepted"),
        (status = 422, description = "The inputs are wrong, or do not satisfy the circuit; nothing \
                                      is stored"),
        (status = 429, description = "A limit is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: the task `task_id` may \
                                      still be proved")
    )
)]
pub(crate) async fn generate(call: Call, payload: Payload) -> ApiResult {
    let requested = Wait::requested(&call.request, &call.limits);
    let wait = requested.unwrap_or_else(|| Wait::new(Duration::MAX, &call.limits));
    let idempotency_key = idempotency_key(call.request.headers())?;
    let decode = move |body: &[u8]| decode_generation(&call.caller, body);
    let ((circuit, inputs), reservation) =
        read_body(&call.request, payload, &call.limits, decode).await?;
    call.intake().require(&circuit, idempotency_key.as_ref()).await.map_err(unknown_is_400)?;
    let order = prove::order(&circuit, (inputs, TaskOptions::default()), idempotency_key.clone());
    let arrived = Instant::now();
    let receipt =
        if requested.is_none() || call.request.headers().contains_key(CALLER_BLOCKING_HEADER) {
            call.submit_in_time(&circuit, order, call.limits.wait_max).await
        } else {
            call.submit(order).await
        };
    let receipt = receipt.map_err(unknown_is_400)?.for_key(idempotency_key.as_ref());
    let accepted = receipt.accepted;
    drop(reservation);
    // A caller that leaves has no task id, and can come back only with its idempotency key.
    let awaited = (requested.is_none() && idempotency_key.is_none())
        .then(|| call.state.tasks.awaited((call.caller.tenant, accepted.task), &circuit, arrived));
    let view = ended(&call, &accepted, wait).await;
    awaited.into_iter().for_each(CancelOnDrop::release);
    let Some(view) = view else {
        return requested
            .map(|_| respond_accepted(&receipt, call.id))
            .ok_or_else(|| unfinished(accepted.task));
    };
    let task = result_document(&call.state, &call.timing_visibility(), &view);
    let task = serde_json::to_value(task).unwrap_or_default();
    let body = generated(accepted.task, task)?;
    Ok(accepted_with(StatusCode::OK, &receipt).content_type(ContentType::json()).body(body))
}

/// The body of the response for a task that has ended. It takes the task's document, because
/// gateways have nothing else.
pub fn generated(id: TaskId, mut task: Value) -> Result<String, Problem> {
    let mut take = |field: &str| task.get_mut(field).map(Value::take).unwrap_or_default();
    if take("status") != "completed" {
        let detail = match take("error").as_str() {
            Some(error) => format!("the task has failed: {error}"),
            None => "the task was cancelled".to_owned(),
        };
        return Err(Problem {
            task: Some(id.into()),
            ..Problem::new(ProblemCode::NoProof, detail)
        });
    }
    // A coordinator that is not upgraded yet shows the task without this field.
    let SnarkjsResult { proof, public_signals } =
        serde_json::from_value(take("snarkjs")).map_err(|_| unfinished(id))?;
    serde_json::to_string(&FullProof { proof, pub_signals: public_signals })
        .map_err(|error| Problem::internal(error.to_string()))
}

/// These clients take every success for a proof, so a wait that is over must be an error.
pub fn unfinished(task: TaskId) -> Problem {
    let detail = format!("the task is stored, but has no proof yet; ask for /api/v1/tasks/{task}");
    Problem { task: Some(task.into()), ..Problem::new(ProblemCode::OutcomeUnknown, detail) }
}

/// The name is a field here, and prover-server answers an unknown one with 400.
fn unknown_is_400(error: impl Into<Problem>) -> Problem {
    let problem = error.into();
    match problem.code {
        ProblemCode::UnknownCircuit => Problem::field("circuit_name", problem.detail),
        _ => problem,
    }
}

fn decode_generation(caller: &Caller, body: &[u8]) -> Result<(CircuitId, Inputs), Problem> {
    let body = parse_verbatim(body, "inputs", 0)?;
    let GenerateRequest { circuit_name, inputs } = GenerateRequest::from_body(body)?;
    Ok((decode_circuit(caller, &circuit_name)?, inputs.0))
}

fn decode_circuit(caller: &Caller, name: &str) -> Result<CircuitId, FieldError> {
    caller.circuit(name).map_err(|error| FieldError::new("circuit_name", error.to_string()))
}

/// A circuit and a proof of it.
#[api_request(as = Iden3VerifyRequest)]
#[serde(deny_unknown_fields)]
pub(super) struct VerifyRequest {
    /// The circuit's name, with an optional tag.
    #[schema(example = "age-check")]
    circuit_name: String,
    /// The response of `/api/v1/proof/generate`: `proof` and `pub_signals`.
    #[schema(value_type = Object)]
    #[decode(Fields::from_object)]
    zkp: Fields,
}

/// Whether the proof is valid.
#[api_object(as = Iden3Verdict)]
pub(super) struct Verdict {
    /// Also false if `zkp` is not an encoding of a proof.
    valid: bool,
}

/// Verify a proof, for clients of iden3's prover-server
#[utoipa::path(
    post, path = "/api/v1/proof/verify", tag = "iden3", operation_id = "iden3Verify",
    request_body = VerifyRequest,
    responses(
        (status = 200, description = "It was checked", body = Verdict),
        (status = 400, description = "A field is wrong, or there is no such circuit"),
        (status = 409, description = "The circuit has no key yet, or `keys.require` refuses it"),
        (status = 503, description = "Too much at once, or there is no leader")
    )
)]
pub(crate) async fn verify(call: Call, payload: Payload) -> ApiResult {
    let decode = move |body: &[u8]| {
        let body = parse_with_signals(body, &["pub_signals"], 1)?;
        let VerifyRequest { circuit_name, zkp } = VerifyRequest::from_body(body)?;
        Ok((decode_circuit(&call.caller, &circuit_name)?, decode_claim(zkp)))
    };
    let ((circuit, claim), _reservation) =
        read_body(&call.request, payload, &call.limits, decode).await?;
    let tenant = call.caller.tenant;
    let find = async || Ok(call.state.tasks.circuit_with_key(tenant, circuit.name())?);
    let key = call.state.read_current(find).await.map_err(unknown_is_400)?;
    call.state.tasks.require_accepted(&key)?;
    let Some((proof, public_inputs)) = claim else {
        return Ok(HttpResponse::Ok().json(Verdict { valid: false }));
    };
    let check =
        VerifyProof { tenant, circuit: key.verifying_key.to_string(), proof, public_inputs };
    let valid = match call.state.tasks.verify(check).await {
        Err(TaskError::BadProof(_)) => false,
        verdict => verdict?,
    };
    Ok(HttpResponse::Ok().json(Verdict { valid }))
}

fn decode_claim(mut zkp: Fields) -> Option<(Vec<u8>, Vec<Bytes32>)> {
    let proof = decode_proof(zkp.required("proof", TextOrObject::from_json).ok()?).ok()?;
    // Go writes an empty list as null.
    Some((proof, zkp.optional("pub_signals", decode_signals).ok()?.unwrap_or_default()))
}
