//! The task endpoints. This file submits and cancels tasks, `wait` holds a submission until its
//! task has ended, `read` shows tasks, and `explain` says why they wait.

pub(crate) mod explain;
pub(crate) mod read;
pub(crate) mod wait;

use crate::access::{Caller, count_submissions};
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{
    Fields, Json, RequestId, bytes32, bytes32_array, read_json, read_nothing, shown_key, span_of,
    text, whole_number, whole_number_between,
};
use crate::state::{AppState, Limits, Phase};
use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, LOCATION};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, web};
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;
use utoipa::ToSchema;
use wait::{Wait, answer_after};
use zkpnet_actors::tasks::{Accepted, Cancel, Retry, Statement, Submit, TaskOptions};
use zkpnet_ledger::{IdempotencyKey, Labels, LogIndex, Policy, Priority, TaskId};
use zkpnet_proof::{Bytes32, catalog};

/// The header with the index of the log entry that committed a write.
pub(super) const X_COMMIT_INDEX: HeaderName = HeaderName::from_static("x-commit-index");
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
#[derive(Serialize, ToSchema)]
pub(super) struct SubmitAnswer {
    /// Always true.
    success: bool,
    /// The id of the new task.
    #[schema(format = Uuid)]
    task_id: String,
    /// Always `pending`, even if a submission is repeated.
    status: SubmitStatus,
    /// A text for people.
    message: &'static str,
    /// The request's id.
    request_id: String,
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
                           `500ms`, `30s`, `1m`. Cut to the server's limit. Any other text is \
                           ignored",
            example = "30s"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "1 to 128 printable ASCII characters. The same key with the same public \
                           request gives the first answer again, with another one 422. Choose a \
                           random one"),
        ("X-Request-ID" = Option<String>, Header,
            description = "1 to 128 visible ASCII characters; made when absent")
    ),
    responses(
        (status = 200, description = "The task has ended within `wait`: it is completed, has \
                                      failed or was cancelled",
            body = wait::EndedAnswer),
        (status = 202, description = "The task is taken and durable", body = SubmitAnswer,
            headers(
                ("Location" = String, description = "The task's path"),
                ("X-Commit-Index" = u64, description = "The log entry that took it")
            )),
        (status = 400, description = "A field is wrong; nothing is stored"),
        (status = 413, description = "The body is too large"),
        (status = 415, description = "The body is not application/json"),
        (status = 422, description = "The idempotency key was used for another request"),
        (status = 429, description = "A limit or the tenant's quota is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn submit_merkle(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    if state.readiness.phase() == Phase::Draining {
        return Err(Problem::new(
            ProblemCode::Unavailable,
            "the node is shutting down; nothing was stored",
        ));
    }
    let wait = Wait::requested(&request, &limits);
    let idempotency_key = idempotency_key(request.headers())?;
    let (statement, options) = read_json(&request, payload, &limits, decode_merkle).await?;
    count_submissions(&request, &state, &caller, 1)?;
    let submit = Submit { tenant: caller.tenant, statement, options, idempotency_key };
    let accepted = state.tasks.submit_traced(submit, span_of(&request)).await?;
    Ok(answer_after(wait, &state, caller, &accepted, id).await)
}

impl SubmitAnswer {
    fn of(accepted: &Accepted, RequestId(request_id): RequestId) -> Self {
        let (status, message) =
            (SubmitStatus::Pending, "the task is stored and waits for a worker");
        Self { success: true, task_id: accepted.task.to_string(), status, message, request_id }
    }
}

pub(super) fn answer(accepted: &Accepted, id: RequestId) -> HttpResponse {
    accepted_with(StatusCode::ACCEPTED, accepted).json(SubmitAnswer::of(accepted, id))
}

/// Begins a response with the headers of an accepted submission.
pub(super) fn accepted_with(status: StatusCode, accepted: &Accepted) -> HttpResponseBuilder {
    let mut response = HttpResponse::build(status);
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
#[derive(Serialize, ToSchema)]
pub(super) struct CancelAnswer {
    /// Always true.
    success: bool,
    /// The task's id.
    #[schema(format = Uuid)]
    task_id: String,
    /// Always `cancelled`.
    status: &'static str,
    /// A text for people.
    message: &'static str,
    /// The request's id.
    request_id: String,
}

/// Cancel a task
///
/// If a worker is proving the task, the proof is discarded. Cancelling a task twice is harmless. A
/// task that was completed or has failed is answered with 409.
#[utoipa::path(
    post, path = "/api/v1/tasks/{id}/cancel", tag = "tasks", operation_id = "cancelTask",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 200, description = "It is withdrawn", body = CancelAnswer,
            headers(("X-Commit-Index" = u64, description = "The log entry that decided it"))),
        (status = 400, description = "The id is not a UUID, or there is a body"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has ended another way"),
        (status = 503, description = "Try again, or `outcome_unknown`")
    )
)]
pub(crate) async fn cancel(
    request: HttpRequest,
    payload: web::Payload,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let task = task_id(&path)?;
    read_nothing(&request, payload, &limits).await?;
    let cancelled = state.tasks.cancel(Cancel { tenant: caller.tenant, task }).await?;
    Ok(HttpResponse::Ok().insert_header(commit_index_header(cancelled.commit_index)).json(
        CancelAnswer {
            success: true,
            task_id: cancelled.task.to_string(),
            status: "cancelled",
            message: "the task is withdrawn",
            request_id: id.0,
        },
    ))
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
        (status = 202, description = "The new task is taken and durable", body = SubmitAnswer,
            headers(
                ("Location" = String, description = "The new task's path"),
                ("X-Commit-Index" = u64, description = "The log entry that took it")
            )),
        (status = 400, description = "The id is not a UUID, or there is a body"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has not failed, or its input is deleted"),
        (status = 422, description = "The idempotency key was used for another request"),
        (status = 429, description = "A limit or the tenant's quota is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn retry(
    request: HttpRequest,
    payload: web::Payload,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let task = task_id(&path)?;
    let idempotency_key = idempotency_key(request.headers())?;
    read_nothing(&request, payload, &limits).await?;
    count_submissions(&request, &state, &caller, 1)?;
    let retry = Retry { tenant: caller.tenant, task, idempotency_key };
    Ok(answer(&state.tasks.retry(retry, span_of(&request)).await?, id))
}

// Decodes the body of a Merkle submission, in either form, into a message for the task service.
//
// This module checks the format only: types, hex digits, counts, ranges. Whether a path leads to
// its root needs hashing. The task service checks that on its bounded pool.

/// The most leaves in one submission. With 66 characters each they fit the default body limit. For
/// larger trees the client sends a path.
pub(super) const LEAVES_MAX: usize = 100_000;
/// The longest deadline, in seconds: one year.
const DEADLINE_SECONDS_MAX: u64 = 31_536_000;
const SUMMARY_LENGTH_MAX: usize = 200;

const LEAVES_FORM: &[&str] = &["leaves", "leaf_index", "hash"];
const PATH_FORM: &[&str] = &["leaf", "leaf_index", "path", "root", "hash"];
pub(super) const OPTIONS: &[&str] =
    &["priority", "deadline_seconds", "max_attempts", "summary", "meta", "webhook_url"];

/// Proves knowledge of one leaf of a tree. The service builds the tree from all `leaves`.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // Only for OpenAPI. Bodies are decoded by hand, so that errors name the field.
pub(super) struct MerkleLeavesRequest {
    /// All leaves of the tree, in order. Each is a big-endian number of at most 32 bytes: `0x` and
    /// 1 to 64 hex digits. Every 32-byte value is a valid leaf, even above the field's modulus.
    #[schema(
        min_items = 1, max_items = 100_000, pattern = "^0x[0-9a-fA-F]{1,64}$",
        example = json!([
            "0x1234567890abcdef1234567890abcdef1234567890abcdef1234567890abcdef",
            "0xfedcba0987654321fedcba0987654321fedcba0987654321fedcba0987654321",
        ])
    )]
    leaves: Vec<String>,
    /// The index of the leaf to prove, from 0.
    #[schema(minimum = 0)]
    leaf_index: u64,
    #[serde(flatten)]
    common: CommonOptions,
}

/// Proves knowledge of one leaf of a tree that the client has built. The tree may have any size.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // See above.
pub(super) struct MerklePathRequest {
    /// The leaf: `0x` and 1 to 64 hex digits.
    #[schema(pattern = "^0x[0-9a-fA-F]{1,64}$", example = "0x1234")]
    leaf: String,
    /// The leaf's index, from 0. Bit i is set if the node at height i is a right child.
    #[schema(minimum = 0)]
    leaf_index: u64,
    /// The siblings on the path, from the leaf's sibling up to the one below the root. Each is a
    /// field element.
    #[schema(max_items = 32, pattern = "^0x[0-9a-fA-F]{1,64}$")]
    path: Vec<String>,
    /// The root of the tree. The request is refused if the path leads to another root.
    #[schema(pattern = "^0x[0-9a-fA-F]{1,64}$")]
    root: String,
    #[serde(flatten)]
    common: CommonOptions,
}

/// Options that every task accepts.
#[derive(ToSchema)]
#[allow(dead_code)] // See above.
pub(super) struct CommonOptions {
    /// The tree's hash function. This version supports only `poseidon`.
    #[schema(required = false, nullable = false, pattern = "^poseidon$", default = "poseidon")]
    hash: Option<String>,
    /// The task's priority.
    #[schema(required = false, nullable = false)]
    priority: Option<PriorityName>,
    /// The task fails if it is not completed within this many seconds.
    #[schema(required = false, nullable = false, minimum = 1, maximum = 31_536_000)]
    deadline_seconds: Option<u64>,
    /// How many attempts may fail before the task fails.
    #[schema(required = false, nullable = false, minimum = 1, maximum = 16)]
    max_attempts: Option<u64>,
    /// A text for people. It must not contain secrets.
    #[schema(required = false, nullable = false, max_length = 200)]
    summary: Option<String>,
    /// Up to 16 labels, by which lists can be searched. A name has 1 to 40 letters, digits, `.`,
    /// `_` and `-`. A value has at most 200 characters, and must not contain secrets.
    #[schema(required = false, nullable = false, example = json!({"order": "4711"}))]
    meta: Option<BTreeMap<String, String>>,
}

/// The priority of a task.
#[derive(Serialize, ToSchema)]
#[serde(remote = "Priority", rename_all = "snake_case")]
pub(super) enum PriorityName {
    /// Scheduled after other tasks that were submitted at about the same time.
    Low,
    /// The default.
    Normal,
    /// Scheduled before other tasks that were submitted at about the same time.
    High,
}

/// A Merkle submission, in either form.
#[derive(ToSchema)]
#[schema(as = MerkleRequest)]
#[serde(untagged)]
#[allow(dead_code)] // See above.
pub(super) enum MerkleRequest {
    /// All leaves of the tree.
    Leaves(MerkleLeavesRequest),
    /// One leaf and its path.
    Path(MerklePathRequest),
}

pub(super) fn decode_merkle(body: Json) -> Result<(Statement, TaskOptions), FieldError> {
    let mut fields = Fields::of_body(body, &[LEAVES_FORM, PATH_FORM, OPTIONS])?;
    let options = decode_options(&mut fields)?;
    check_hash(&mut fields)?;
    let statement = if fields.has("leaves") {
        if let Some(other) = ["leaf", "path", "root"].into_iter().find(|name| fields.has(name)) {
            let reason = "does not go with `leaves`: send either leaves and leaf_index, or leaf, \
                          leaf_index, path and root";
            return Err(FieldError::new(other, reason));
        }
        decode_leaves(&mut fields)?
    } else if ["leaf", "path", "root"].into_iter().any(|name| fields.has(name)) {
        decode_path(&mut fields)?
    } else {
        // `leaves` may also be null here. `decode_leaves` then reports which type it must have.
        decode_leaves(&mut fields)?
    };
    Ok((statement, options))
}

fn decode_leaves(fields: &mut Fields) -> Result<Statement, FieldError> {
    let leaves = all_leaves(fields)?;
    let leaf_index = index_among(&leaves, &fields.required("leaf_index")?)?;
    Ok(Statement::MerkleLeaves { leaves, leaf_index })
}

pub(super) fn all_leaves(fields: &mut Fields) -> Result<Vec<Bytes32>, FieldError> {
    let leaves = bytes32_array("leaves", fields.required("leaves")?, LEAVES_MAX)?;
    if leaves.is_empty() {
        return Err(FieldError::new("leaves", "must not be empty"));
    }
    Ok(leaves)
}

pub(super) fn index_among(leaves: &[Bytes32], json: &Json) -> Result<u64, FieldError> {
    let leaf_index = whole_number("leaf_index", json)?;
    if leaf_index >= leaves.len() as u64 {
        let reason = format!("must be below the number of leaves, {}", leaves.len());
        return Err(FieldError::new("leaf_index", reason));
    }
    Ok(leaf_index)
}

fn decode_path(fields: &mut Fields) -> Result<Statement, FieldError> {
    let leaf = bytes32("leaf", &fields.required("leaf")?)?;
    let leaf_index = whole_number("leaf_index", &fields.required("leaf_index")?)?;
    let path = bytes32_array("path", fields.required("path")?, path_length_max())?;
    let root = bytes32("root", &fields.required("root")?)?;
    if u32::try_from(path.len())
        .is_ok_and(|length| leaf_index.checked_shr(length).unwrap_or(0) != 0)
    {
        let length = path.len();
        let reason = format!(
            "must be below 2^{length}: a path of {length} siblings leads to a tree of that many \
             leaves"
        );
        return Err(FieldError::new("leaf_index", reason));
    }
    Ok(Statement::MerklePath { leaf, leaf_index, path, root })
}

/// Length of the longest path: the depth of the deepest circuit.
fn path_length_max() -> usize {
    catalog::all().iter().map(|circuit| circuit.depth as usize).max().unwrap_or(0)
}

fn check_hash(fields: &mut Fields) -> Result<(), FieldError> {
    let Some(json) = fields.optional("hash") else { return Ok(()) };
    match text("hash", json)?.as_str() {
        "poseidon" => Ok(()),
        "sha256" => Err(FieldError::unsupported(
            "hash",
            "sha256 trees are not supported by this version; use poseidon",
        )),
        _ => Err(FieldError::new("hash", "must be poseidon")),
    }
}

pub(super) fn decode_options(fields: &mut Fields) -> Result<TaskOptions, FieldError> {
    if fields.optional("webhook_url").is_some() {
        let reason = "is not supported; POST /api/v1/webhooks adds a webhook for all tasks";
        return Err(FieldError::unsupported("webhook_url", reason));
    }
    let mut options = TaskOptions::default();
    if let Some(json) = fields.optional("priority") {
        options.priority = match text("priority", json)?.as_str() {
            "low" => Priority::Low,
            "normal" => Priority::Normal,
            "high" => Priority::High,
            _ => return Err(FieldError::new("priority", "must be low, normal or high")),
        };
    }
    if let Some(json) = fields.optional("deadline_seconds") {
        let seconds = whole_number_between("deadline_seconds", &json, 1, DEADLINE_SECONDS_MAX)?;
        options.deadline = Some(Duration::from_secs(seconds));
    }
    if let Some(json) = fields.optional("max_attempts") {
        let limit = u64::from(Policy::MAX_ATTEMPTS_LIMIT);
        let attempts = whole_number_between("max_attempts", &json, 1, limit)?;
        options.max_attempts = u32::try_from(attempts).ok();
    }
    options.summary = fields.optional("summary").map(decode_summary).transpose()?;
    options.labels = fields.optional("meta").map(decode_labels).transpose()?.unwrap_or_default();
    Ok(options)
}

fn decode_labels(json: Json) -> Result<Labels, FieldError> {
    let Json::Object(fields) = json else {
        return Err(FieldError::new("meta", format!("expected an object, got {}", json.kind())));
    };
    let mut labels = Labels::default();
    for (name, value) in fields {
        let field = shown_key(&name).map_or("meta".to_owned(), |name| format!("meta.{name}"));
        let value = text(&field, value)?;
        labels.insert(&name, &value).map_err(|reason| FieldError::new(field, reason))?;
    }
    Ok(labels)
}

fn decode_summary(json: Json) -> Result<Box<str>, FieldError> {
    let summary = text("summary", json)?;
    let length = summary.chars().count();
    if length > SUMMARY_LENGTH_MAX {
        let reason = format!("must have at most {SUMMARY_LENGTH_MAX} characters, got {length}");
        return Err(FieldError::new("summary", reason));
    }
    if summary.chars().any(char::is_control) {
        return Err(FieldError::new("summary", "must not hold control characters"));
    }
    Ok(summary.into())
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

#[cfg(test)]
mod submission_tests;
