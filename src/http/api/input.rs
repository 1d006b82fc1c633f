//! `POST /api/v1/circuits/{id}/input`: bare inputs in, a bare proof out. This is the protocol of
//! the server in MystenLabs' rapidsnark, which Sui's zkLogin front end calls.
//!
//! Such callers can set only a URL, so their API key is in the query. They cannot come back for a
//! task either, so this handler sends it again if its inputs are lost, and ends it if they leave.

use super::call::{ApiResult, Call};
use super::prove::order;
use super::tasks::document::{failure, with_last_cause};
use super::tasks::idempotency_key;
use super::tasks::submission::pinned_key;
use super::tasks::wait::{Wait, ended};
use super::user_circuits::circuit;
use crate::access::{INPUT_PATH, circuit_of_key};
use crate::api::snarkjs::snarkjs_result;
use crate::problem::{Problem, ProblemCode};
use crate::request::{Query, read_body};
use actix_web::HttpResponse;
use actix_web::dev::ServiceRequest;
use actix_web::http::header::{AUTHORIZATION, HeaderValue};
use actix_web::http::{StatusCode, Uri};
use actix_web::web::{Path, Payload};
use std::time::Instant;
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::tasks::{CancelOnDrop, TaskView};
use zkpnet_api::SnarkjsProof;
use zkpnet_base::common::millis;
use zkpnet_ledger::{
    FailureKind, FailureReason, FaultSource, IdempotencyKey, RETRY_KEY_PREFIX, Task, TaskId,
    TaskOptions, TaskState,
};

/// How many tasks one call goes through, whose inputs were lost or whose callers have left.
const TASKS_MAX: usize = 16;

/// Moves the API key from the query into `Authorization`, so that no later step sees it in a URL.
pub(crate) fn adopt_key(request: &mut ServiceRequest, route: &str) {
    if route != INPUT_PATH {
        return;
    }
    let key = request.query_string().split('&').find_map(|pair| pair.strip_prefix("key="));
    if let Some(Ok(header)) = key.map(|key| HeaderValue::from_str(&format!("Bearer {key}"))) {
        request.headers_mut().insert(AUTHORIZATION, header);
    }
    // Other parameters stay, so that they are refused.
    let others = request.query_string().split('&').filter(|pair| !pair.starts_with("key="));
    let target = match others.collect::<Vec<_>>().join("&").as_str() {
        "" => request.uri().path().to_owned(),
        query => format!("{}?{query}", request.uri().path()),
    };
    if let Ok(uri) = Uri::try_from(target) {
        request.match_info_mut().get_mut().update(&uri);
        request.head_mut().uri = uri;
    }
}

/// Prove and wait, with bare inputs and a bare proof
///
/// The body is the circuit's `input.json`, and the response is its `proof.json`. The inputs are not
/// kept. The request needs an API key that was created for this circuit, and waits for at most
/// `http.wait_max`. It is refused at once if the proof would come later. If the caller disconnects,
/// its task is cancelled.
#[utoipa::path(
    post, path = "/api/v1/circuits/{id}/input", tag = "tasks", operation_id = "proveInput",
    request_body(content = Object, description = "A value for each input of the circuit, by name"),
    params(
        ("id" = String, Path, description = "The circuit's name"),
        ("key" = Option<String>, Query, description = "The API key, instead of `Authorization`"),
        ("verifying_key" = Option<String>, Query,
            description = "The digest of the only verifying key that the proof may be made for"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key with the same inputs waits for the same task")
    ),
    responses(
        (status = 200, description = "The verified proof", body = SnarkjsProof),
        (status = 400, description = "The inputs are wrong, or do not satisfy the circuit"),
        (status = 404, description = "The circuit was removed"),
        (status = 409, description = "The task has failed for another reason, or the circuit's \
                                      key is not accepted or not the one named"),
        (status = 429, description = "A limit is reached"),
        (status = 503, description = "There is no proof in time; try again after `Retry-After`")
    )
)]
pub(crate) async fn prove(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let circuit = circuit(&call.caller, &path)?;
    if circuit_of_key(&call.state, call.caller).as_ref() != Some(&circuit) {
        let detail = "this path needs a key for this circuit: `zkpnet keys create --circuit`";
        let code = if call.caller.is_identified {
            ProblemCode::Forbidden
        } else {
            ProblemCode::Unauthorized
        };
        return Err(Problem::new(code, detail));
    }
    let pin = Query::of(&call.request, &["verifying_key"])?.take("verifying_key");
    let pinned_key = pin.as_deref().map(pinned_key).transpose()?;
    let wait_max = call.limits.wait_max;
    let wait = Wait::new(wait_max, &call.limits);
    let mut key = idempotency_key(call.request.headers())?;
    let copy = |body: &[u8]| Ok(Zeroizing::new(body.to_vec()));
    let (inputs, _reservation) = read_body(&call.request, payload, &call.limits, copy).await?;
    let arrived = Instant::now();
    for _ in 0..TASKS_MAX {
        // The caller cannot fetch a later proof, so the task ends with the wait.
        let deadline_ms = Some(millis(wait_max));
        let options =
            TaskOptions { deadline_ms, pinned_key, keeps_inputs: false, ..TaskOptions::default() };
        let order = order(&circuit, (inputs.clone(), options), key.clone());
        let left = wait_max.saturating_sub(arrived.elapsed());
        let receipt = call.submit_in_time(&circuit, order, left).await.map_err(wrong_is_400)?;
        // The call that has created a task may still wait for it.
        let task = (call.caller.tenant, receipt.accepted.task);
        let awaited =
            (!receipt.is_replay).then(|| call.state.tasks.awaited(task, &circuit, arrived));
        let began = Instant::now();
        let view = ended(&call, &receipt.accepted, wait).await;
        // A gateway repeats an interrupted call, and a worker may finish its task meanwhile.
        awaited.into_iter().for_each(CancelOnDrop::release);
        let Some(view) = view else {
            let is_over = began.elapsed() >= wait_max;
            return Err(if is_over { too_late(&call, task.1) } else { interrupted() });
        };
        if !needs_successor(&view.task, receipt.is_replay, arrived.elapsed() < wait_max / 2) {
            return respond(&call, &view);
        }
        key = key.as_ref().and_then(successor);
    }
    let detail = "too many tasks of this call have ended without a proof; try again as a new call";
    Err(Problem::new(ProblemCode::Overloaded, detail))
}

/// Whether the call should send its task again. A repeated call finds the task of an earlier one,
/// which has ended with that call.
fn needs_successor(task: &Task, is_replay: bool, has_time: bool) -> bool {
    match &task.state {
        TaskState::Failed { reason: FailureReason::Permanent(cause), .. } => {
            cause.kind == FailureKind::InputsLost
        }
        TaskState::Failed { reason: FailureReason::DeadlinePassed, .. } => is_replay && has_time,
        TaskState::Cancelled { .. } => is_replay,
        _ => false,
    }
}

/// The key under which a task is sent again. A gateway that repeats the request finds the same one.
fn successor(key: &IdempotencyKey) -> Option<IdempotencyKey> {
    let prefix = if key.is_for_repetition() { RETRY_KEY_PREFIX } else { "after-" };
    let hash = blake3::derive_key("zkpnet 2027 successor of a key", key.as_str().as_bytes());
    IdempotencyKey::new(&format!("{prefix}{}", hex::encode(&hash[..16]))).ok()
}

fn respond(call: &Call, TaskView { task, proof, .. }: &TaskView) -> ApiResult {
    if let Some(result) = proof.as_ref().and_then(|proof| snarkjs_result(task, proof)) {
        return Ok(HttpResponse::Ok().json(result.proof));
    }
    let detail = failure(task).map_or("the task was cancelled".to_owned(), |(text, _)| text);
    let problem = match &task.state {
        TaskState::Failed { reason: FailureReason::DeadlinePassed, .. } => too_late(call, task.id),
        TaskState::Failed { reason: FailureReason::Permanent(cause), .. }
            if cause.kind.owner(false) == FaultSource::Input =>
        {
            wrong_is_400(Problem::new(ProblemCode::InvalidInputs, detail))
        }
        _ => Problem::new(ProblemCode::NoProof, detail),
    };
    Err(Problem { task: Some(task.id.into()), ..problem })
}

fn wrong_is_400(problem: Problem) -> Problem {
    match problem.code {
        ProblemCode::InvalidInputs => Problem { status: Some(StatusCode::BAD_REQUEST), ..problem },
        _ => problem,
    }
}

/// A gateway passes this on.
fn too_late(call: &Call, id: TaskId) -> Problem {
    let mut detail = "there was no proof within http.wait_max".to_owned();
    if let Some((task, pause)) = call.state.tasks.with_pause(call.caller.tenant, id) {
        if let Some(reason) = pause {
            detail = format!("{detail}, and the circuit's workers are paused after {reason}");
        }
        detail = with_last_cause(&detail, &task);
    }
    Problem::new(ProblemCode::Overloaded, detail)
}

/// A gateway repeats the request after this, at the next leader.
fn interrupted() -> Problem {
    Problem::new(ProblemCode::OutcomeUnknown, "this node cannot wait for the proof; try again")
}
