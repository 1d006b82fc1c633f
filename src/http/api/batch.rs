//! `POST /api/v1/tasks/batch`: several submissions in one request.

use super::call::{ApiResult, Call};
use super::tasks::submission::Validate as _;
use super::tasks::submission::{LEAVES_MAX, decode_merkle};
use super::tasks::{REPLAYED, SubmitStatus, commit_index_header, idempotency_key};
use crate::access::count_submissions;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{Fields, FromFields as _, Json, parse_verbatim, read_body, span_of, text};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use std::collections::BTreeSet;
use std::sync::Arc;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::intake::{Batch, BatchRefusal, ProofRequest, RequestInput};
use zkpnet_actors::coordinator::tasks::Statement;
use zkpnet_api::{CommonOptions, ProveRequest};
use zkpnet_ledger::{IdempotencyKey, Policy, TaskOptions};
use zkpnet_macros::{api_request, api_response};
use zkpnet_proof::catalog;

/// Several submissions.
#[api_request]
#[serde(deny_unknown_fields)]
pub(super) struct BatchRequest {
    /// 1 to 100 submissions.
    #[schema(
        value_type = Vec<BatchItem>, min_items = 1, max_items = 100,
        example = json!([
            {"circuit": "age-check", "inputs": {"today": 20261217, "years": 18}},
            {"leaves": ["0x1234"], "leaf_index": 0, "meta": {"order": "4711"}},
        ])
    )]
    tasks: Vec<Json>,
}

/// One submission of a batch: `circuit` with `inputs` or `witness`, or the body of
/// `/api/v1/tasks/merkle`.
#[derive(ToSchema)]
#[expect(dead_code, reason = "only describes what `decode_order` reads")]
struct BatchItem {
    /// The circuit's name.
    circuit: Option<String>,
    /// A value for each input of the circuit, by name.
    #[schema(value_type = Option<Object>)]
    inputs: Option<()>,
    /// A finished witness (`.wtns`) in base64, instead of `inputs`.
    witness: Option<String>,
    /// With `false`, the inputs or the witness are not kept.
    keep_inputs: Option<bool>,
    /// All leaves of a Merkle tree.
    leaves: Option<Vec<String>>,
    /// One leaf of a Merkle tree, with `path` and `root`.
    leaf: Option<String>,
    /// The index of the leaf to prove, from 0.
    leaf_index: Option<u64>,
    /// The siblings of the leaf, from its level upwards.
    path: Option<Vec<String>>,
    /// The root to which the path leads.
    root: Option<String>,
    /// The task's own key. It finds the task again in any batch, and as the `Idempotency-Key` of a
    /// single submission.
    #[schema(min_length = 1, max_length = 128)]
    idempotency_key: Option<String>,
    #[serde(flatten)]
    options: CommonOptions,
}

/// The answer to an accepted batch.
#[api_response(as = BatchAnswer)]
pub(super) struct BatchResponse {
    /// The ids of the new tasks, in the order of the submissions.
    #[schema(format = Uuid)]
    task_ids: Vec<String>,
    /// Those of them that an earlier request has created. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = Uuid)]
    replayed_task_ids: Vec<String>,
    /// Always `pending`, even if a batch is repeated.
    status: SubmitStatus,
    /// A text for people.
    message: &'static str,
}

/// Submit several tasks
///
/// All tasks are accepted, or none. If a submission is wrong, `field` names it: `tasks[3].leaves`.
/// `errors` then lists the `code`, `field` and `detail` of all that fail at the same step.
#[utoipa::path(
    post, path = "/api/v1/tasks/batch", tag = "tasks", operation_id = "submitBatch",
    request_body = BatchRequest,
    params(
        ("Idempotency-Key" = Option<String>, Header,
            description = "For all tasks without a key of their own. The same key with the same \
                           request gives the same tasks again, with another one 422")
    ),
    responses(
        (status = 202, description = "All tasks are taken and durable", body = BatchResponse,
            headers(
                ("X-Commit-Index" = u64, description = "The log entry that took them"),
                ("Idempotent-Replayed" = bool,
                    description = "Present if earlier requests have created all of them")
            )),
        (status = 400, description = "A field is wrong; nothing is stored"),
        (status = 404, description = "There is no such circuit; nothing is stored"),
        (status = 409, description = "The key of a circuit is not accepted, or the leader cannot \
                                      check so many inputs in time; nothing is stored"),
        (status = 422, description = "Inputs are wrong, or the idempotency key was used for \
                                      another request; nothing is stored"),
        (status = 429, description = "A limit or the tenant's quota has no room for all of them; \
                                      nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: all may have been taken")
    )
)]
pub(crate) async fn submit(call: Call, payload: Payload) -> ApiResult {
    let idempotency_key = idempotency_key(call.request.headers())?;
    let (mut orders, _reservation) =
        read_body(&call.request, payload, &call.limits, decode_batch).await?;
    orders.iter_mut().for_each(|order| order.options.submitted_by = Some(call.caller_id()));
    if let Some(position) = orders.iter().position(|order| {
        order.idempotency_key.is_some() && order.idempotency_key == idempotency_key
    }) {
        return Err(at(
            position,
            Problem::field("idempotency_key", "is also the key of the batch"),
        ));
    }
    let batch = Batch { requests: orders, idempotency_key };
    let new =
        call.intake().earlier_of(&batch).await.iter().filter(|earlier| earlier.is_none()).count();
    count_submissions(&call.request, &call.state, &call.caller, new as u64)?;
    let submitted = call.intake().submit(&batch, span_of(&call.request)).await;
    let receipt = submitted.map_err(|refusal| match refusal {
        BatchRefusal::Whole(error) => error.into(),
        BatchRefusal::Requests(all) => together(
            all.into_iter()
                .map(|(position, error)| {
                    let mut problem = Problem::from(error);
                    if problem.code == ProblemCode::IdempotencyConflict {
                        let has_key = batch.requests[position].idempotency_key.is_some();
                        if !has_key {
                            return problem;
                        }
                        problem.field = Some("idempotency_key".to_owned());
                    }
                    at(position, problem)
                })
                .collect(),
        ),
    })?;
    let is_told = |order: &ProofRequest| {
        let key = order.idempotency_key.as_ref().or(batch.idempotency_key.as_ref());
        key.is_some_and(|key| !key.is_for_repetition())
    };
    let replayed = receipt.tasks.iter().zip(&batch.requests);
    let replayed = replayed.filter(|((_, is_replay), order)| *is_replay && is_told(order));
    let replayed_task_ids: Vec<_> = replayed.map(|((id, _), _)| id.to_string()).collect();
    let mut response = HttpResponse::Accepted();
    if replayed_task_ids.len() == receipt.tasks.len() {
        response.insert_header(REPLAYED);
    }
    Ok(response.insert_header(commit_index_header(receipt.commit_index)).json(BatchResponse {
        success: true,
        task_ids: receipt.tasks.iter().map(|(id, _)| id.to_string()).collect(),
        replayed_task_ids,
        status: SubmitStatus::Pending,
        message: "the tasks are stored and wait for workers",
        request_id: call.id.0,
    }))
}

fn leaves_of(order: &ProofRequest) -> usize {
    match &order.input {
        RequestInput::Merkle(Statement::MerkleLeaves { leaves, .. }) => leaves.len(),
        _ => 0,
    }
}

fn decode_batch(body: &[u8]) -> Result<Vec<ProofRequest>, Problem> {
    // A submission is inside the body and its list.
    let BatchRequest { tasks } = BatchRequest::from_body(parse_verbatim(body, "inputs", 2)?)?;
    if !(1..=Policy::BATCH_MAX).contains(&tasks.len()) {
        let reason = format!("must have 1 to {} elements, got {}", Policy::BATCH_MAX, tasks.len());
        return Err(Problem::field("tasks", reason));
    }
    let mut orders = Vec::new();
    let mut wrong = Vec::new();
    let mut keys = BTreeSet::new();
    for (position, json) in tasks.into_iter().enumerate() {
        match decode_order(json) {
            Ok(order) if order.idempotency_key.clone().is_some_and(|key| !keys.insert(key)) => {
                wrong.push(at(position, Problem::field("idempotency_key", "occurs twice")));
            }
            Ok(order) => orders.push(order),
            Err(problem) => wrong.push(at(position, problem)),
        }
    }
    if !wrong.is_empty() {
        return Err(together(wrong));
    }
    let leaves: usize = orders.iter().map(leaves_of).sum();
    if leaves > LEAVES_MAX {
        let reason = format!("must have at most {LEAVES_MAX} leaves together, got {leaves}");
        return Err(Problem::field("tasks", reason));
    }
    Ok(orders)
}

fn decode_order(mut json: Json) -> Result<ProofRequest, Problem> {
    const KEY: &str = "idempotency_key";
    let key = match &mut json {
        Json::Object(fields) => fields.remove(KEY).filter(|value| !matches!(value, Json::Null)),
        _ => None,
    };
    let decode = |json| {
        IdempotencyKey::new(&text(KEY, json)?)
            .map_err(|error| FieldError::new(KEY, error.to_string()))
    };
    let idempotency_key = key.map(decode).transpose()?;
    let (input, options) = decode_submission(json)?;
    Ok(ProofRequest { input, options, idempotency_key })
}

fn decode_submission(json: Json) -> Result<(RequestInput, TaskOptions), Problem> {
    if let Json::Object(fields) = &json
        && let Some(Json::Text(circuit)) = fields.get("circuit")
        && catalog::find(circuit).is_some()
    {
        let reason = "is for Merkle trees: leave `circuit` out, and send `leaves` or a `path`";
        return Err(Problem::field("circuit", reason));
    }
    let is_for_circuit = matches!(&json, Json::Object(fields)
        if ["circuit", "inputs", "witness"].iter().any(|name| fields.contains_key(*name)));
    if !is_for_circuit {
        let (statement, options) = decode_merkle(json)?;
        return Ok((RequestInput::Merkle(statement), options));
    }
    let mut fields = Fields::from_body(json, &[&["circuit"], &ProveRequest::names()])?;
    let (inputs, options) = ProveRequest::from_fields(&mut fields)?.validate()?;
    let name = fields.required("circuit", text)?;
    Ok((RequestInput::Circuit { name, inputs: Arc::new(inputs) }, options))
}

/// The first problem, with a list of all that name a wrong task.
fn together(mut all: Vec<Problem>) -> Problem {
    let Some(first) = all.first().cloned() else { return Problem::internal("no task is wrong") };
    all.retain(|error| error.field.as_ref().is_some_and(|field| field.starts_with("tasks[")));
    Problem { errors: Some(Arc::new(all)), ..first }
}

/// Adds to a refusal which submission of the batch is wrong.
fn at(position: usize, problem: Problem) -> Problem {
    let status = problem.status();
    if !status.is_client_error() || status == StatusCode::TOO_MANY_REQUESTS {
        return problem;
    }
    let named = problem.field.as_deref();
    let field = match named.filter(|field| *field != "body") {
        Some(inner) => format!("tasks[{position}].{inner}"),
        None => format!("tasks[{position}]"),
    };
    // Most details begin with the name of the field.
    let reason = named.and_then(|named| problem.detail.strip_prefix(named)?.strip_prefix(": "));
    let detail = format!("{field}: {}", reason.unwrap_or(&problem.detail));
    Problem { field: Some(field), detail, ..problem }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(body: &str) -> (Option<String>, String) {
        let problem = decode_batch(body.as_bytes()).err().unwrap();
        (problem.field, problem.detail)
    }

    #[test]
    fn the_wrong_submission_and_field_are_named() {
        let merkle = r#"{"leaves":["0x1"],"leaf_index":0}"#;
        for (second, field, detail) in [
            (r#"{"leaves":["0x1"],"leaf_index":1}"#, "tasks[1].leaf_index", "must be below"),
            (r#"{"inputs":{}}"#, "tasks[1].circuit", "is missing"),
            (r#"{"circuit":"a"}"#, "tasks[1].inputs", "is missing"),
            (
                r#"{"circuit":"merkle-poseidon-4","leaves":["0x1"],"leaf_index":0}"#,
                "tasks[1].circuit",
                "is for Merkle trees: leave `circuit` out",
            ),
            (r#"{"circuit":"a","inputs":{},"priority":1}"#, "tasks[1].priority", "expected"),
            ("7", "tasks[1]", "expected a JSON object, got a number"),
        ] {
            let (named, said) = refusal(&format!(r#"{{"tasks":[{merkle},{second}]}}"#));
            assert_eq!(named.as_deref(), Some(field), "{said}");
            assert!(said.starts_with(&format!("{field}: {detail}")), "{said}");
        }
        assert_eq!(refusal(r#"{"tasks":[]}"#).0.as_deref(), Some("tasks"));
        let many = vec![merkle; 101].join(",");
        assert_eq!(refusal(&format!(r#"{{"tasks":[{many}]}}"#)).0.as_deref(), Some("tasks"));
        let leaves = vec![r#""0x1""#; LEAVES_MAX / 2 + 1].join(",");
        let tree = format!(r#"{{"leaves":[{leaves}],"leaf_index":0}}"#);
        let (named, said) = refusal(&format!(r#"{{"tasks":[{tree},{tree}]}}"#));
        assert_eq!(named.as_deref(), Some("tasks"), "{said}");
    }

    #[test]
    fn the_inputs_of_a_circuit_stay_as_they_were_written() {
        let body =
            r#"{"tasks": [{"circuit": "a", "inputs": {"n": 123456789012345678901234567890}}]}"#;
        let ProofRequest { input, .. } = decode_batch(body.as_bytes()).ok().unwrap().pop().unwrap();
        let RequestInput::Circuit { inputs, .. } = input else { unreachable!() };
        assert_eq!(**inputs, br#"{"n": 123456789012345678901234567890}"#);
    }
}
