//! `POST /api/v1/circuits/{id}/prove`, and the inputs of a task in a request.

use super::call::{ApiResult, Call};
use super::tasks::idempotency_key;
use super::tasks::submission::Validate;
use super::tasks::wait::{Wait, respond_after};
use super::user_circuits::circuit;
use super::witness;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{
    FromFields as _, Json, Query, RawJson, is_binary, parse_verbatim, read_body, streamed_bytes,
};
use actix_web::HttpRequest;
use actix_web::web::{Path, Payload};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::intake::{Inputs, ProofRequest, RequestInput};
use zkpnet_api::{CommonOptions, PriorityName, ProveRequest};
use zkpnet_ledger::{CircuitId, IdempotencyKey, TaskOptions};

pub const PROVE_PATH: &str = "/api/v1/circuits/{id}/prove";

/// Prove with a circuit that a user added
///
/// The answer is sent after the task is durable, or with `wait` after it has ended. The circuit's
/// `check_inputs` says how far the inputs are checked before.
///
/// With `Content-Type: application/octet-stream`, the body is a finished witness (`.wtns`) of up to
/// `http.witness_bytes_max`, and the task's options are in the query.
#[utoipa::path(
    post, path = "/api/v1/circuits/{id}/prove", tag = "tasks", operation_id = "prove",
    request_body(content(
        (ProveRequest = "application/json"), (Vec<u8> = "application/octet-stream")
    )),
    params(
        ("id" = String, Path, description = "The circuit's name"),
        ("wait" = Option<String>, Query,
            description = "Hold the request until the task has ended, for at most this long: \
                           `500ms`, `30s`, `1m`. Cut to the server's limit",
            example = "30s"),
        ("priority" = Option<String>, Query, description = "Only with a binary witness"),
        ("deadline_seconds" = Option<String>, Query, description = "Only with a binary witness"),
        ("max_attempts" = Option<String>, Query, description = "Only with a binary witness"),
        ("summary" = Option<String>, Query, description = "Only with a binary witness"),
        ("keep_inputs" = Option<String>, Query, description = "Only with a binary witness"),
        ("verifying_key" = Option<String>, Query, description = "Only with a binary witness"),
        ("meta.NAME" = Option<String>, Query, description = "A label; only with a binary witness"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key with the same request gives the first answer again")
    ),
    responses(
        (status = 200, description = "The task has ended within `wait`: it is completed, has \
                                      failed or was cancelled",
            body = super::tasks::wait::EndedResponse),
        (status = 202, description = "The task is taken and durable",
            body = super::tasks::SubmitResponse,
            headers(("Idempotent-Replayed" = bool,
                description = "Present if an earlier request has created the task"))),
        (status = 400, description = "A field is wrong; nothing is stored"),
        (status = 404, description = "There is no such circuit"),
        (status = 408, description = "The body arrives too slowly; nothing is stored"),
        (status = 409, description = "The circuit's key is not accepted or not the one named, or \
                                      the leader cannot compute the witness"),
        (status = 411, description = "A binary witness has no `Content-Length`"),
        (status = 422, description = "The inputs are wrong, or do not satisfy the circuit; nothing \
                                      is stored"),
        (status = 429, description = "A limit is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn prove(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    if zkpnet_proof::catalog::find(&path).is_some() {
        let detail = "this circuit is built in: submit its tasks to /api/v1/tasks/merkle";
        return Err(Problem::new(ProblemCode::UnknownCircuit, detail));
    }
    let wait = Wait::requested(&call.request, &call.limits);
    let circuit = circuit(&call.caller, &path)?;
    let idempotency_key = idempotency_key(call.request.headers())?;
    if streamed_bytes(call.request.headers(), &call.limits).is_some() {
        let accepted = witness::stream(&call, payload, &circuit, idempotency_key).await?;
        let wait = wait.map(|wait| wait.restarted(&call.limits));
        return Ok(respond_after(wait, call, &accepted).await);
    }
    let of_witness =
        is_binary(call.request.headers()).then(|| witness::head(&call.request, &call.limits));
    // An unknown circuit is reported before a wrong field. JSON may have any `Content-Type`.
    let misplaced = option_in_query(&call.request);
    let decode = |body: &[u8]| match of_witness.filter(|_| body.starts_with(witness::MAGIC)) {
        Some(head) => Ok(head.map(|(_, options)| (Zeroizing::new(body.to_vec()), options))),
        None => Ok(misplaced.map_or_else(|| decode_task(body), Err)),
    };
    let read = read_body(&call.request, payload, &call.limits, decode).await;
    let (decoded, reservation) =
        read.map_err(|problem| witness::explained(&call.request, problem))?;
    call.intake().require(&circuit, idempotency_key.as_ref()).await?;
    let request = order(&circuit, decoded?, idempotency_key);
    let inputs = match &request.input {
        RequestInput::Circuit { inputs, .. } => Some(Arc::clone(inputs)),
        RequestInput::Merkle(_) => None,
    };
    let receipt = call.submit(request).await?;
    if let Some(mut inputs) = inputs.and_then(Arc::into_inner) {
        // `zeroize` wipes spare capacity at once, but elements one by one.
        inputs.clear();
    }
    drop(reservation);
    Ok(respond_after(wait, call, &receipt).await)
}

pub(super) fn order(
    circuit: &CircuitId,
    (inputs, options): (Inputs, TaskOptions),
    idempotency_key: Option<IdempotencyKey>,
) -> ProofRequest {
    let name = circuit.name().to_owned();
    let input = RequestInput::Circuit { name, inputs: inputs.into() };
    ProofRequest { input, options, idempotency_key }
}

/// The refusal for a body in JSON, if the query has an option that is for a binary witness.
fn option_in_query(request: &HttpRequest) -> Option<Problem> {
    let field = Query::of(request, &["wait"]).err()?.field?;
    Some(Problem::field(
        field,
        "is in the query, but a request in JSON has its options in the body",
    ))
}

fn decode_task(body: &[u8]) -> Result<(Inputs, TaskOptions), Problem> {
    let body = parse_verbatim(body, "inputs", 0)?;
    let lacks_inputs = matches!(&body, Json::Object(fields)
        if !fields.contains_key("inputs") && !fields.contains_key("witness"));
    let request = ProveRequest::from_body(body).map_err(|mut error| {
        if lacks_inputs && error.reason.ends_with("is not a known field") {
            error.reason += r#"; the circuit's inputs belong in `inputs`: {"inputs": {…}}"#;
        }
        error
    });
    Ok(request?.validate()?)
}

impl Validate for ProveRequest {
    type Valid = (Inputs, TaskOptions);

    fn validate(self) -> Result<(Inputs, TaskOptions), FieldError> {
        let inputs = match (self.inputs, self.witness) {
            (Some(RawJson(inputs)), None) => Ok(inputs),
            (None, Some(text)) => STANDARD
                .decode(&*text)
                .map(Zeroizing::new)
                .map_err(|_| FieldError::new("witness", "must be base64")),
            (None, None) => Err(FieldError::new("inputs", "is missing")),
            (Some(_), Some(_)) => Err(FieldError::new("witness", "does not go with `inputs`")),
        };
        let options = CommonOptions {
            priority: self.priority.map(PriorityName),
            deadline_seconds: self.deadline_seconds,
            max_attempts: self.max_attempts,
            summary: self.summary,
            meta: self.meta,
            verifying_key: self.verifying_key,
            ..CommonOptions::default()
        };
        let keeps_inputs = self.keep_inputs != Some(false);
        Ok((inputs?, TaskOptions { keeps_inputs, ..options.validate()? }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inputs_reach_their_own_parser_as_they_were_written() {
        let huge = "9".repeat(400);
        let deep = format!("{}1{}", "[".repeat(500), "]".repeat(500));
        let buses = vec![r#"{"x":1,"y":2}"#; 400_000].join(",");
        for value in ["120.0", "1e3", "1e999", &huge, &deep, &format!("[{buses}]")] {
            let inputs = format!(r#"{{"a": {value}}}"#);
            let body = format!(r#"{{"meta": {{"inputs": "a label"}}, "inputs": {inputs}}}"#);
            let (kept, options) = decode_task(body.as_bytes()).unwrap();
            assert!(*kept == inputs.as_bytes());
            assert_eq!(options.labels.iter().collect::<Vec<_>>(), [("inputs", "a label")]);
        }
        for wrong in [r#"{"inputs": {"a": 1,}}"#, r#"{"inputs": {}, "inputs": {}}"#] {
            assert_eq!(decode_task(wrong.as_bytes()).unwrap_err().code, ProblemCode::InvalidJson);
        }
    }
}
