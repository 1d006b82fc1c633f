//! The task endpoints. This file submits, cancels and deletes tasks, `wait` holds a submission
//! until its task has ended, `read` shows tasks, `scan` searches them, and `explain` says why they
//! wait. `submission`, `document` and `cursor` are the formats.

pub(crate) mod cursor;
pub(crate) mod document;
pub(crate) mod explain;
pub(crate) mod read;
pub(crate) mod scan;
pub(crate) mod submission;
pub(crate) mod wait;

use crate::access::Caller;
use crate::api::call::{ApiResult, Call};
use crate::problem::{Problem, ProblemCode};
use crate::request::{RequestId, read_empty_body, span_of};
use crate::state::{AppState, Phase};
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, LOCATION};
use actix_web::http::{Method, StatusCode};
use actix_web::web::{Path, Payload};
use actix_web::{HttpMessage as _, HttpRequest, HttpResponse, HttpResponseBuilder};
use serde::Serialize;
use std::borrow::Cow;
use submission::{MerkleRequest, decode_merkle};
use utoipa::ToSchema;
use wait::{Wait, respond_after};
use zkpnet_actors::coordinator::intake::{ProofRequest, RequestInput};
use zkpnet_actors::coordinator::tasks::{Cancel, Receipt, Retry, TaskView};
use zkpnet_ledger::{IdempotencyKey, LogIndex, TaskId};
use zkpnet_macros::api_response;

/// The header with the index of the log entry that committed a write.
pub(super) const X_COMMIT_INDEX: HeaderName = HeaderName::from_static("x-commit-index");
/// Marks the response to a request whose tasks an earlier request has created.
pub(crate) const REPLAYED: (&str, &str) = ("idempotent-replayed", "true");
/// Length of a hyphenated UUID.
const UUID_LENGTH: usize = 36;

pub(crate) fn task_id(text: &str) -> Result<TaskId, Problem> {
    // Other spellings of a UUID are refused, so that each task has exactly one path.
    let parsed = (text.len() == UUID_LENGTH).then(|| uuid::Uuid::try_parse(text).ok()).flatten();
    parsed
        .map(TaskId)
        .ok_or_else(|| Problem::field("id", "must be a UUID, as returned by the submission"))
}

pub(super) fn commit_index_header(index: LogIndex) -> (HeaderName, HeaderValue) {
    (X_COMMIT_INDEX, HeaderValue::from(index.0))
}

const IDEMPOTENCY_KEY: &str = "Idempotency-Key";

/// The answer to an accepted submission.
#[api_response(as = SubmitAnswer)]
pub(super) struct SubmitResponse {
    /// The id of the new task.
    #[schema(format = Uuid)]
    task_id: String,
    /// Always `pending`, even if a submission is repeated.
    status: SubmitStatus,
    /// A text for people.
    message: &'static str,
}

/// The status of an accepted submission.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum SubmitStatus {
    /// The task waits for a worker.
    Pending,
}

/// Submit a Merkle task
///
/// Proves knowledge of one leaf of a Poseidon Merkle tree with a public root. The client sends
/// either all leaves, or one leaf with its path. The answer is sent after the task is durable, or
/// with `wait` after it has ended.
#[utoipa::path(
    post, path = "/api/v1/tasks/merkle", tag = "tasks", operation_id = "submitMerkle",
    request_body = MerkleRequest,
    params(
        ("wait" = Option<String>, Query,
            description = "Hold the request until the task has ended, for at most this long: \
                           `500ms`, `30s`, `1m`. Cut to the server's limit",
            example = "30s"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "1 to 128 printable ASCII characters. The same key with the same \
                           request gives the first answer again, with another one 422. Choose a \
                           random one"),
        ("X-Request-ID" = Option<String>, Header,
            description = "1 to 128 visible ASCII characters; made when absent")
    ),
    responses(
        (status = 200, description = "The task has ended within `wait`: it is completed, has \
                                      failed or was cancelled",
            body = wait::EndedResponse),
        (status = 202, description = "The task is taken and durable", body = SubmitResponse,
            headers(
                ("Location" = String, description = "The task's path"),
                ("X-Commit-Index" = u64, description = "The log entry that took it"),
                ("Idempotent-Replayed" = bool,
                    description = "Present if an earlier request has created the task")
            )),
        (status = 400, description = "A field is wrong; nothing is stored"),
        (status = 409, description = "The circuit lacks the `verifying_key` that was named"),
        (status = 422, description = "The idempotency key was used for another request"),
        (status = 429, description = "A limit or the tenant's quota is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn submit_merkle(call: Call, payload: Payload) -> ApiResult {
    if call.state.readiness.phase() == Phase::Draining {
        return Err(Problem::new(
            ProblemCode::Unavailable,
            "the node is shutting down; nothing was stored",
        ));
    }
    let wait = Wait::requested(&call.request, &call.limits);
    let idempotency_key = idempotency_key(call.request.headers())?;
    let (statement, options) = call.read_json(payload, decode_merkle).await?;
    let order = ProofRequest { input: RequestInput::Merkle(statement), options, idempotency_key };
    let receipt = call.submit(order).await?;
    Ok(respond_after(wait, call, &receipt).await)
}

impl SubmitResponse {
    fn of(receipt: &Receipt, RequestId(request_id): RequestId) -> Self {
        let message = match receipt.is_replay {
            true => "an earlier request has stored the task; read it for its status",
            false => "the task is stored and waits for a worker",
        };
        let task_id = receipt.accepted.task.to_string();
        let status = SubmitStatus::Pending;
        Self { success: true, task_id, status, message, request_id }
    }
}

pub(super) fn respond_accepted(receipt: &Receipt, id: RequestId) -> HttpResponse {
    accepted_with(StatusCode::ACCEPTED, receipt).json(SubmitResponse::of(receipt, id))
}

/// Begins a response with the headers of an accepted submission.
pub(super) fn accepted_with(status: StatusCode, receipt: &Receipt) -> HttpResponseBuilder {
    let mut response = HttpResponse::build(status);
    let accepted = receipt.accepted;
    if receipt.is_replay {
        response.insert_header(REPLAYED);
    }
    response.insert_header((LOCATION, format!("/api/v1/tasks/{}", accepted.task)));
    response.insert_header(commit_index_header(accepted.commit_index));
    response
}

pub(super) fn idempotency_key(headers: &HeaderMap) -> Result<Option<IdempotencyKey>, Problem> {
    let mut values = headers.get_all(IDEMPOTENCY_KEY);
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(Problem::field(IDEMPOTENCY_KEY, "occurs twice"));
    }
    let refuse = |reason: String| Problem::field(IDEMPOTENCY_KEY, reason);
    let text = value
        .to_str()
        .map_err(|_| refuse("must consist of printable ASCII characters".to_owned()))?;
    IdempotencyKey::new(&unquoted(text)).map(Some).map_err(|error| refuse(error.to_string()))
}

/// Removes the quotes and escapes of a quoted string (RFC 9651). The header's standard requires
/// that form, but many clients send the bare value. Both forms mean the same key.
fn unquoted(text: &str) -> Cow<'_, str> {
    let Some(inner) = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) else {
        return Cow::Borrowed(text);
    };
    if !inner.contains('\\') {
        return Cow::Borrowed(inner);
    }
    let mut value = String::with_capacity(inner.len());
    let mut characters = inner.chars();
    while let Some(character) = characters.next() {
        value.push(if character == '\\' {
            characters.next().unwrap_or(character)
        } else {
            character
        });
    }
    Cow::Owned(value)
}

/// The answer to a cancelled task.
#[api_response(as = CancelAnswer)]
pub(super) struct CancelResponse {
    /// The task's id.
    #[schema(format = Uuid)]
    task_id: String,
    /// Always `cancelled`.
    status: &'static str,
    /// A text for people.
    message: &'static str,
}

/// Cancel a task
///
/// If a worker is proving the task, the proof is discarded. Cancelling a task twice is harmless. A
/// task that was completed or has failed is answered with 409.
#[utoipa::path(
    post, path = "/api/v1/tasks/{id}/cancel", tag = "tasks", operation_id = "cancelTask",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 200, description = "It is withdrawn", body = CancelResponse,
            headers(("X-Commit-Index" = u64, description = "The log entry that decided it"))),
        (status = 400, description = "The id is not a UUID, or there is a body"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has ended another way"),
        (status = 503, description = "Try again, or `outcome_unknown`")
    )
)]
pub(crate) async fn cancel(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    read_empty_body(&call.request, payload, &call.limits).await?;
    let cancelled = call.state.tasks.cancel(Cancel { tenant: call.caller.tenant, task }).await?;
    Ok(HttpResponse::Ok().insert_header(commit_index_header(cancelled.commit_index)).json(
        CancelResponse {
            success: true,
            task_id: cancelled.task.to_string(),
            status: "cancelled",
            message: "the task is withdrawn",
            request_id: call.id.0,
        },
    ))
}

/// Delete a finished task
///
/// This deletes its proof, its kept inputs and its row in the archive, and frees its idempotency
/// key.
#[utoipa::path(
    delete, path = "/api/v1/tasks/{id}", tag = "tasks", operation_id = "deleteTask",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 204, description = "It is deleted",
            headers(("X-Commit-Index" = u64, description = "The log entry that decided it"))),
        (status = 400, description = "The id is not a UUID, or there is a body"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has not ended"),
        (status = 503, description = "Try again, or `outcome_unknown`")
    )
)]
pub(crate) async fn delete(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    read_empty_body(&call.request, payload, &call.limits).await?;
    let index = call.state.tasks.delete(call.caller.tenant, task).await?;
    Ok(HttpResponse::NoContent().insert_header(commit_index_header(index)).finish())
}

/// Notes that the response to this request has the task's proof or failure. An operator who reads
/// it is not the client that waits for it.
pub(crate) fn note_received(request: &HttpRequest, state: &AppState, view: &TaskView) {
    let reader = request.extensions().get::<Caller>().map(|caller| caller.tenant);
    let has_result =
        view.proof.is_some() || view.task.status() == zkpnet_ledger::TaskStatus::Failed;
    if has_result && reader == Some(view.task.tenant) && request.method() != Method::HEAD {
        state.tasks.note_received(view.task.id);
    }
}

/// Submit a failed task again
///
/// The new task has the same input, options and labels. The input of a failed task is kept until
/// the cluster forgets the task, and an input of more than 64 KiB for a day. The input of a
/// cancelled task is deleted at once: submit such a task anew.
#[utoipa::path(
    post, path = "/api/v1/tasks/{id}/retry", tag = "tasks", operation_id = "retryTask",
    params(
        ("id" = String, Path, description = "The failed task's id"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key gives the same new task again")
    ),
    responses(
        (status = 202, description = "The new task is taken and durable", body = SubmitResponse,
            headers(
                ("Location" = String, description = "The new task's path"),
                ("X-Commit-Index" = u64, description = "The log entry that took it"),
                ("Idempotent-Replayed" = bool,
                    description = "Present if an earlier request has created the task")
            )),
        (status = 400, description = "The id is not a UUID, or there is a body"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has not failed, has no input, or is another's"),
        (status = 422, description = "The idempotency key was used for another request"),
        (status = 429, description = "A limit or the tenant's quota is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn retry(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    let idempotency_key = idempotency_key(call.request.headers())?;
    read_empty_body(&call.request, payload, &call.limits).await?;
    call.count(idempotency_key.as_ref()).await?;
    let retry = Retry {
        tenant: call.caller.tenant,
        task,
        idempotency_key: idempotency_key.clone(),
        submitted_by: call.caller_id(),
        only_own: !call.timing_visibility().overall.is_exact(),
    };
    let receipt = call.state.tasks.retry(retry, span_of(&call.request)).await?;
    Ok(respond_accepted(&receipt.for_key(idempotency_key.as_ref()), call.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_has_one_spelling_of_its_id() {
        let id = "01890a5d-ac96-774b-bcce-b302099a8057";
        assert_eq!(task_id(id).ok().map(|id| id.to_string()).as_deref(), Some(id));
        for wrong in [
            "",
            "1",
            "01890a5dac96774bbcceb302099a8057",
            "{01890a5d-ac96-774b-bcce-b302099a8057}",
            "é",
        ] {
            assert!(task_id(wrong).is_err(), "{wrong:?}");
        }
    }
}
