//! `GET /api/v1/tasks/{id}` and `GET /api/v1/tasks`, and how a task looks in an answer.

use super::{PriorityName, X_COMMIT_INDEX, task_id};
use crate::access::Caller;
use crate::api::snarkjs::SnarkjsResult;
use crate::problem::Problem;
use crate::request::{Query, RequestId, parse_rfc3339, rfc3339};
use crate::state::{AppState, Limits};
use actix_web::{HttpRequest, HttpResponse, web};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::{Either, select};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;
use utoipa::ToSchema;
use zkpnet_actors::circuits::CircuitService;
use zkpnet_actors::raft_node::{AsOf, Consistency};
use zkpnet_actors::tasks::{AwaitTask, GetTask, ListPlace, ListTasks, TaskView};
use zkpnet_actors::webhooks::EndedTask;
use zkpnet_config::parse_duration;
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, FailureCause, FailureReason, Labels, LogIndex, Priority, Task,
    TaskFilter, TaskState, TaskStatus, Timings, UnixMillis, WaitingFor,
};
use zkpnet_proof::catalog;

/// Tasks on a page if the request has no `limit`.
const LIMIT_DEFAULT: u16 = 50;
const LIMIT_MAX: u16 = 500;

/// Get a task
///
/// The answer includes the proof once the task is completed. It reflects every write that any
/// coordinator acknowledged before this request.
#[utoipa::path(
    get, path = "/api/v1/tasks/{id}", tag = "tasks", operation_id = "getTask",
    params(
        ("id" = String, Path, description = "The task's id"),
        ("wait" = Option<String>, Query,
            description = "Hold the request until the task has ended, for at most this long: \
                           `500ms`, `30s`, `1m`. Cut to the server's limit; then the task is \
                           answered as it is",
            example = "30s"),
        ("consistency" = Option<String>, Query,
            description = "`stale` answers from the local copy, also without a leader, and says in \
                           `as_of` how old it may be; `linearizable` is the default")
    ),
    responses(
        (status = 200, description = "The task", body = TaskDocument),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such task"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn get(
    request: HttpRequest,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let task = task_id(&path)?;
    let mut query = Query::of(&request, &["wait", "consistency"])?;
    let wait = query.take_as("wait", parse_duration)?.filter(|wait| !wait.is_zero());
    let consistency = query.take_as("consistency", parse_consistency)?.unwrap_or_default();
    let view = match wait {
        Some(_) if consistency == Consistency::Stale => {
            return Err(Problem::field("consistency", "stale does not go with `wait`"));
        }
        Some(wait) => {
            let limit = wait.min(limits.wait_max);
            wait_for(&state, AwaitTask { tenant: caller.tenant, task, limit }).await?
        }
        None => state.tasks.get(GetTask { tenant: caller.tenant, task, consistency }).await?,
    };
    let as_of = (consistency == Consistency::Stale).then(|| AsOfDocument::of(&view.as_of));
    Ok(HttpResponse::Ok().json(TaskDocument::of_view(
        &view,
        &input_names(state.circuits.as_ref(), &view.task),
        as_of,
        id.0,
    )))
}

/// Waits until the task has ended or the node shuts down.
async fn wait_for(state: &AppState, request: AwaitTask) -> Result<TaskView, Problem> {
    let AwaitTask { tenant, task, .. } = request;
    let ended = state.tasks.wait(request);
    match select(pin!(ended), pin!(state.readiness.until_draining())).await {
        Either::Left((view, _)) => Ok(view?),
        // Waiting requests must not delay the shutdown.
        Either::Right(_) => {
            let consistency = Consistency::Linearizable;
            Ok(state.tasks.get(GetTask { tenant, task, consistency }).await?)
        }
    }
}

/// Returns the `wait` parameter for the middleware's time limit. `None` if it is absent or invalid.
pub fn requested_wait(query: &str) -> Option<Duration> {
    query.split('&').find_map(|pair| parse_duration(pair.strip_prefix("wait=")?).ok())
}

/// List tasks
///
/// The newest tasks come first. A page may hold fewer tasks than `limit` and still have a
/// `next_cursor`. The last page has none.
#[utoipa::path(
    get, path = "/api/v1/tasks", tag = "tasks", operation_id = "listTasks",
    params(
        ("status" = Option<String>, Query,
            description = "pending, assigned, in_progress, completed, failed or cancelled"),
        ("circuit" = Option<String>, Query, description = "A circuit's name"),
        ("since" = Option<String>, Query,
            description = "Submitted at or after this time (RFC 3339)"),
        ("until" = Option<String>, Query, description = "Submitted before this time (RFC 3339)"),
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.order=4711`. Repeat it for other labels; \
                           all of them must match"),
        ("cursor" = Option<String>, Query,
            description = "`next_cursor` of the previous page, with the same filters"),
        ("limit" = Option<u16>, Query, description = "1 to 500; 50 when absent"),
        ("consistency" = Option<String>, Query,
            description = "`stale` answers from the local copy, also without a leader; \
                           `linearizable` is the default"),
        ("X-Commit-Index" = Option<u64>, Header,
            description = "Of an earlier write: the list reflects at least that entry, which is \
                           cheaper than the default")
    ),
    responses(
        (status = 200, description = "A page", body = TaskListAnswer),
        (status = 400, description = "A parameter is wrong"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn list(
    request: HttpRequest,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let list = list_request(&request, &caller)?;
    let filter = list.filter.clone();
    let answer = state.tasks.list(list).await?;
    Ok(HttpResponse::Ok().json(TaskListAnswer {
        success: true,
        tasks: answer
            .tasks
            .iter()
            .map(|task| TaskDocument {
                meta: answer.labels.get(&task.id).map(meta).unwrap_or_default(),
                ..TaskDocument::of_record(task, &input_names(state.circuits.as_ref(), task))
            })
            .collect(),
        next_cursor: answer.next_before.map(|before| encode(before, &filter)),
        as_of: AsOfDocument::of(&answer.as_of),
        request_id: id.0,
    }))
}

fn list_request(request: &HttpRequest, caller: &Caller) -> Result<ListTasks, Problem> {
    let known = ["status", "circuit", "since", "until", "meta.*", "cursor", "limit", "consistency"];
    let mut query = Query::of(request, &known)?;
    let mut labels = Labels::default();
    for (name, value) in query.take_all("meta.") {
        labels.insert(&name, &value).map_err(|reason| Problem::field("meta", reason))?;
    }
    let filter = TaskFilter {
        status: query.take_as("status", parse_status)?,
        circuit: query.take_as("circuit", |name| caller.circuit(name))?,
        since: query.take_as("since", parse_rfc3339)?,
        until: query.take_as("until", parse_rfc3339)?,
        labels,
    };
    let before = query.take_as("cursor", |text| decode(text, &filter))?;
    let limit = query.take_as("limit", parse_limit)?.unwrap_or(LIMIT_DEFAULT);
    let asked = query.take_as("consistency", parse_consistency)?;
    let consistency = match (asked, at_least(request)?) {
        (Some(consistency), _) => consistency,
        (None, Some(index)) => Consistency::AtLeast(index),
        (None, None) => Consistency::Linearizable,
    };
    Ok(ListTasks { tenant: caller.tenant, filter, before, limit, consistency })
}

fn at_least(request: &HttpRequest) -> Result<Option<LogIndex>, Problem> {
    let Some(value) = request.headers().get(X_COMMIT_INDEX) else { return Ok(None) };
    let index = value.to_str().ok().and_then(|text| text.parse().ok());
    index.map(|index| Some(LogIndex(index))).ok_or_else(|| {
        Problem::field("X-Commit-Index", "must be a whole number, as returned by a write")
    })
}

fn parse_status(text: &str) -> Result<TaskStatus, String> {
    TaskStatus::ALL.into_iter().find(|status| status.as_str() == text).ok_or_else(|| {
        let words: Vec<&str> = TaskStatus::ALL.iter().map(|status| status.as_str()).collect();
        format!("must be one of {}", words.join(", "))
    })
}

fn parse_limit(text: &str) -> Result<u16, String> {
    let limit = text.parse().ok().filter(|limit| (1..=LIMIT_MAX).contains(limit));
    limit.ok_or_else(|| format!("must be a whole number from 1 to {LIMIT_MAX}"))
}

fn parse_consistency(text: &str) -> Result<Consistency, &'static str> {
    match text {
        "stale" => Ok(Consistency::Stale),
        "linearizable" => Ok(Consistency::Linearizable),
        _ => Err("must be stale or linearizable"),
    }
}

// A task as the API shows it. Unknown values are absent. Inputs are never shown.

/// A task.
#[derive(Serialize, ToSchema)]
#[schema(as = Task)]
pub(crate) struct TaskDocument {
    /// Always true.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    success: Option<bool>,
    /// The task's id.
    #[schema(format = Uuid)]
    task_id: String,
    /// The task's status.
    #[serde(with = "StatusName")]
    #[schema(value_type = StatusName)]
    status: TaskStatus,
    /// The kind of statement that the circuit proves.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, example = "merkle_proof")]
    circuit_type: Option<&'static str>,
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    circuit: String,
    /// The Groth16 proof in hexadecimal: A, B and C, 256 bytes on BN254 and 192 on BLS12-381.
    /// Absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    proof: Option<String>,
    /// The proof and the public signals in the form of snarkjs. Absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    snarkjs: Option<SnarkjsResult>,
    /// The root of the Merkle tree.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    merkle_root: Option<String>,
    /// The public inputs by name, as canonical field elements.
    #[schema(value_type = std::collections::HashMap<String, String>)]
    public_inputs: BTreeMap<String, String>,
    /// The digest of the verifying key that verified the proof.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    verifying_key: Option<String>,
    /// How many times the task was assigned to a worker.
    attempts: u32,
    /// How many attempts may fail before the task fails.
    max_attempts: u32,
    /// The attempts that failed or were lost, and the latest ones that workers returned. Absent
    /// when there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    attempt_history: Vec<AttemptDocument>,
    /// Why the task failed, for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    error: Option<String>,
    /// Why the task failed, for programs: `attempts_exhausted`, `deadline_passed`, or the kind of a
    /// permanent failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    error_code: Option<&'static str>,
    /// The worker that proves the task or has proved it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    worker_id: Option<String>,
    /// The task's priority.
    #[serde(with = "PriorityName")]
    #[schema(value_type = PriorityName)]
    priority: Priority,
    /// The summary from the submission.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    summary: Option<String>,
    /// The labels from the submission.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(
        required = false,
        value_type = std::collections::HashMap<String, String>,
        example = json!({"order": "4711"})
    )]
    meta: BTreeMap<String, String>,
    /// When the task was submitted.
    #[schema(format = DateTime)]
    created_at: String,
    /// When the latest attempt began.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    started_at: Option<String>,
    /// When the task was completed, failed or was cancelled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    completed_at: Option<String>,
    /// The task fails if it is not completed by this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    deadline: Option<String>,
    /// How long each step took, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    timings_ms: Option<TimingsDocument>,
    /// Why a pending task waits. Absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(
        required = false,
        nullable = false,
        example = "no worker holds circuit merkle-poseidon-20"
    )]
    waiting_for: Option<String>,
    /// How many tasks are ahead of a pending task. Absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    queue_position: Option<u64>,
    /// How current a stale answer is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    as_of: Option<AsOfDocument>,
    /// The request's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    request_id: Option<String>,
}

/// One page of a list of tasks.
#[derive(Serialize, ToSchema)]
#[schema(as = TaskList)]
pub(crate) struct TaskListAnswer {
    /// Always true.
    pub(super) success: bool,
    /// The tasks, newest first.
    pub(super) tasks: Vec<TaskDocument>,
    /// Send this as `cursor` to get the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    next_cursor: Option<String>,
    /// How current the list is.
    pub(super) as_of: AsOfDocument,
    /// The request's id.
    pub(super) request_id: String,
}

/// How current an answer is.
#[derive(Serialize, ToSchema)]
#[schema(as = AsOf)]
pub(crate) struct AsOfDocument {
    /// The index of the last log entry that the answer reflects.
    index: u64,
    /// Milliseconds since the node last heard from a leader. Present only in stale answers of nodes
    /// that are not the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    age_ms: Option<u64>,
}

impl AsOfDocument {
    pub(super) fn of(as_of: &AsOf) -> Self {
        let age_ms = as_of.age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        Self { index: as_of.index.0, age_ms }
    }
}

/// How long each step of a completed task took, in milliseconds.
#[derive(Serialize, ToSchema)]
#[schema(as = Timings)]
pub(crate) struct TimingsDocument {
    /// From the submission to the lease that led to the proof.
    queued: u64,
    /// Making the proof.
    proving: u64,
    /// Verifying the proof. Included in `proving` if worker and coordinator run in one process.
    verifying: u64,
}

impl From<&Timings> for TimingsDocument {
    fn from(timings: &Timings) -> Self {
        Self {
            queued: timings.queued_ms,
            proving: timings.proving_ms,
            verifying: timings.verifying_ms,
        }
    }
}

/// An attempt to prove a task.
#[derive(Serialize, ToSchema)]
#[schema(as = Attempt)]
pub(crate) struct AttemptDocument {
    /// The attempt's number, from 1.
    attempt: u32,
    /// The worker that held the lease.
    worker_id: String,
    /// When the lease was granted.
    #[schema(format = DateTime)]
    granted_at: String,
    /// When the worker began to prove. Absent if it did not begin.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    started_at: Option<String>,
    /// When the attempt ended. Absent while it runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, format = DateTime)]
    ended_at: Option<String>,
    /// `running`, `completed`, `failed`, `worker_lost`, `lease_expired`, `returned`, `superseded`
    /// or `worker_restarted`.
    outcome: &'static str,
    /// The kind of failure, for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, example = "prover_error")]
    cause: Option<&'static str>,
    /// The failure, for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    message: Option<String>,
}

/// The status of a task.
#[derive(Serialize, ToSchema)]
#[serde(remote = "TaskStatus", rename_all = "snake_case")]
#[schema(as = TaskStatus)]
pub(crate) enum StatusName {
    /// Waiting in the queue.
    Pending,
    /// Assigned to a worker that has not begun.
    Assigned,
    /// A worker makes the proof.
    InProgress,
    /// A verified proof is stored.
    Completed,
    /// The task failed and will not be tried again.
    Failed,
    /// The task was cancelled.
    Cancelled,
}

impl TaskDocument {
    /// A single task, for an answer of its own.
    fn of_view(
        view: &TaskView,
        names: &[String],
        as_of: Option<AsOfDocument>,
        request_id: String,
    ) -> Self {
        Self {
            success: Some(true),
            proof: view.proof.as_ref().map(hex::encode),
            snarkjs: view.proof.as_ref().and_then(|proof| SnarkjsResult::of(&view.task, proof)),
            meta: meta(&view.labels),
            waiting_for: view.waiting_for.as_ref().map(waiting_for_text),
            queue_position: view.queue_position,
            as_of,
            request_id: Some(request_id),
            ..Self::of_record(&view.task, names)
        }
    }

    /// One of several tasks, with its proof.
    pub(crate) fn of_result(state: &AppState, view: &TaskView) -> Self {
        let names = input_names(state.circuits.as_ref(), &view.task);
        let document = Self::of_view(view, &names, None, String::new());
        Self { success: None, request_id: None, ..document }
    }

    /// The task that a submission has waited for.
    pub(super) fn of_answer(state: &AppState, view: &TaskView, id: RequestId) -> Self {
        Self { success: Some(true), request_id: Some(id.0), ..Self::of_result(state, view) }
    }

    /// A task as an element of a list, without its labels.
    fn of_record(task: &Task, names: &[String]) -> Self {
        let spec = catalog::find(task.circuit.as_str());
        let public_inputs: BTreeMap<_, _> = named_inputs(task, names).into_iter().collect();
        let (error, error_code) = failure(task).unzip();
        let latest = task.attempts.last();
        let started_at = task
            .lease()
            .map_or(latest.and_then(|attempt| attempt.started_at), |lease| lease.started_at);
        let (verifying_key, timings_ms) = match &task.state {
            TaskState::Completed { verifying_key, timings, .. } => {
                (Some(verifying_key.to_string()), Some(TimingsDocument::from(timings)))
            }
            _ => (None, None),
        };
        Self {
            success: None,
            task_id: task.id.to_string(),
            status: task.status(),
            circuit_type: spec.map(|spec| spec.kind.as_str()),
            circuit: task.circuit.name().to_owned(),
            proof: None,
            snarkjs: None,
            merkle_root: public_inputs.get("merkle_root").cloned(),
            public_inputs,
            verifying_key,
            attempts: task.latest_attempt.0,
            max_attempts: task.max_attempts,
            attempt_history: history(task),
            error,
            error_code,
            worker_id: worker(task),
            priority: task.priority,
            summary: task.summary.as_ref().map(ToString::to_string),
            meta: BTreeMap::new(),
            created_at: rfc3339(task.created_at),
            started_at: started_at.map(rfc3339),
            completed_at: task.finished_at().map(rfc3339),
            deadline: task.deadline.map(rfc3339),
            timings_ms,
            waiting_for: None,
            queue_position: None,
            as_of: None,
            request_id: None,
        }
    }
}

/// An ended task as webhooks show it: with the fields of an answer to a request for it.
pub(crate) fn ended_task(circuits: &CircuitService, ended: &EndedTask) -> Value {
    let EndedTask { task, labels, proof } = ended;
    let document = TaskDocument {
        proof: proof.as_ref().map(hex::encode),
        snarkjs: proof.as_ref().and_then(|proof| SnarkjsResult::of(task, proof)),
        meta: meta(labels),
        ..TaskDocument::of_record(task, &input_names(Some(circuits), task))
    };
    // Texts and numbers always serialise.
    serde_json::to_value(document).unwrap_or_default()
}

fn meta(labels: &Labels) -> BTreeMap<String, String> {
    labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The names of the public inputs. Empty if this node does not know the circuit.
pub(crate) fn input_names(circuits: Option<&CircuitService>, task: &Task) -> Vec<String> {
    if let Some(spec) = catalog::find(task.circuit.as_str()) {
        return spec.public_inputs.iter().map(|name| (*name).to_owned()).collect();
    }
    circuits.and_then(|circuits| circuits.public_names_of(task)).unwrap_or_default()
}

/// The names and the public inputs, in the circuit's order. Inputs of a circuit that this node does
/// not know are numbered. Until there is a proof, the outputs may be missing, which are the first.
pub(crate) fn named_inputs(task: &Task, names: &[String]) -> Vec<(String, String)> {
    let missing = names.len().saturating_sub(task.public_inputs.len());
    let inputs = task.public_inputs.iter().enumerate();
    inputs
        .map(|(place, input)| {
            let name = names.get(missing + place).cloned();
            (name.unwrap_or_else(|| format!("input_{place}")), format!("0x{input}"))
        })
        .collect()
}

fn worker(task: &Task) -> Option<String> {
    match &task.state {
        TaskState::Leased(lease) => Some(lease.worker.to_string()),
        TaskState::Completed { worker, .. } => Some(worker.to_string()),
        _ => None,
    }
}

pub(crate) fn failure(task: &Task) -> Option<(String, &'static str)> {
    let TaskState::Failed { reason, .. } = &task.state else { return None };
    Some(match reason {
        FailureReason::AttemptsExhausted => (
            format!("all {} attempts failed; attempt_history has their causes", task.attempts_used),
            "attempts_exhausted",
        ),
        FailureReason::DeadlinePassed => ("the deadline passed".to_owned(), "deadline_passed"),
        FailureReason::Permanent(cause) => (cause.message().to_owned(), cause.kind.as_str()),
    })
}

/// The attempts. Empty if every attempt is still running or has succeeded, because the task itself
/// then says enough.
fn history(task: &Task) -> Vec<AttemptDocument> {
    let is_plain =
        |attempt: &AttemptRecord| matches!(attempt.end, None | Some((_, AttemptEnd::Completed)));
    if task.attempts.iter().all(is_plain) {
        return Vec::new();
    }
    task.attempts.iter().map(attempt).collect()
}

pub(super) fn attempt(record: &AttemptRecord) -> AttemptDocument {
    let (ended_at, outcome, cause): (Option<UnixMillis>, _, Option<&FailureCause>) =
        match &record.end {
            None => (None, "running", None),
            Some((at, end)) => {
                let (outcome, cause) = match end {
                    AttemptEnd::Completed => ("completed", None),
                    AttemptEnd::Failed(cause) => ("failed", Some(cause)),
                    AttemptEnd::WorkerLost => ("worker_lost", None),
                    AttemptEnd::LeaseExpired => ("lease_expired", None),
                    AttemptEnd::Returned => ("returned", None),
                    AttemptEnd::Superseded => ("superseded", None),
                    AttemptEnd::WorkerRestarted => ("worker_restarted", None),
                };
                (Some(*at), outcome, cause)
            }
        };
    AttemptDocument {
        attempt: record.attempt.0,
        worker_id: record.worker.to_string(),
        granted_at: rfc3339(record.granted_at),
        started_at: record.started_at.map(rfc3339),
        ended_at: ended_at.map(rfc3339),
        outcome,
        cause: cause.map(|cause| cause.kind.as_str()),
        message: cause.map(|cause| cause.message().to_owned()),
    }
}

/// What a task waits for, for people.
pub(crate) fn waiting_for_text(reason: &WaitingFor) -> String {
    match reason {
        WaitingFor::CircuitKey(circuit) => {
            format!("the key of circuit {} is being made", circuit.name())
        }
        WaitingFor::WorkerForCircuit(circuit) => {
            format!("no worker holds circuit {}", circuit.name())
        }
        WaitingFor::WorkerWithMemory { circuit, needed_bytes, largest_bytes } => format!(
            "a worker with {} MiB of memory for circuit {}; the largest worker has {} MiB",
            needed_bytes.div_ceil(1 << 20),
            circuit.name(),
            largest_bytes >> 20
        ),
        WaitingFor::WorkerWithProgram(circuit) => format!(
            "a worker with a witness program for circuit {}, which has no .wasm",
            circuit.name()
        ),
        WaitingFor::Backoff { until } => {
            format!("the next attempt, not before {}", rfc3339(*until))
        }
        WaitingFor::FreeWorker => "a free worker".to_owned(),
        WaitingFor::Quota { running_max } => format!(
            "the end of another task, because workers may hold {running_max} of this tenant's tasks"
        ),
    }
}

// The position where the next page of a list begins, as opaque text.
//
// A cursor holds a version, the position, and a checksum over the position and the list's filters,
// in base64url. The checksum is not secret. It detects cursors that were cut, mistyped or used
// with other filters, because these would silently return a wrong page. The cursor does not decide
// whose tasks are listed, so a forged one gains nothing.

const VERSION: u8 = 2;
const CHECK_BYTES: usize = 8;
const PLACE_BYTES: usize = 8 + 8;
const CURSOR_BYTES: usize = 1 + PLACE_BYTES + CHECK_BYTES;

/// The text is not a cursor of a list with these filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not a cursor of a list with these filters; begin again without one")]
pub(crate) struct CursorError;

/// Encodes the cursor of the page that begins below `before`.
pub(crate) fn encode(before: ListPlace, filter: &TaskFilter) -> String {
    let place = place_bytes(before);
    let mut bytes = Vec::with_capacity(CURSOR_BYTES);
    bytes.push(VERSION);
    bytes.extend_from_slice(&place);
    bytes.extend_from_slice(&check(place, filter));
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The epoch and the sequence number. Epoch 0 stands for this cluster's own tasks, because the
/// archive counts from 1.
fn place_bytes(place: ListPlace) -> [u8; PLACE_BYTES] {
    let mut bytes = [0; PLACE_BYTES];
    let (epoch, sequence) = bytes.split_at_mut(8);
    epoch.copy_from_slice(&place.epoch.unwrap_or(0).to_be_bytes());
    sequence.copy_from_slice(&place.sequence.unwrap_or(u64::MAX).to_be_bytes());
    bytes
}

pub(crate) fn decode(text: &str, filter: &TaskFilter) -> Result<ListPlace, CursorError> {
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| CursorError)?;
    let bytes: [u8; CURSOR_BYTES] = bytes.try_into().map_err(|_| CursorError)?;
    let [version, rest @ ..] = bytes;
    let (place, found) = rest.split_at(PLACE_BYTES);
    let place: [u8; PLACE_BYTES] = place.try_into().map_err(|_| CursorError)?;
    if version != VERSION || found != check(place, filter) {
        return Err(CursorError);
    }
    let (epoch, sequence) = place.split_at(8);
    let epoch = i64::from_be_bytes(epoch.try_into().map_err(|_| CursorError)?);
    let sequence = u64::from_be_bytes(sequence.try_into().map_err(|_| CursorError)?);
    Ok(ListPlace { epoch: Some(epoch).filter(|epoch| *epoch != 0), sequence: Some(sequence) })
}

fn check(place: [u8; PLACE_BYTES], filter: &TaskFilter) -> [u8; CHECK_BYTES] {
    let mut hash = blake3::Hasher::new_derive_key("zkpnet task list cursor 2");
    hash.update(&place);
    let status = filter.status.map_or("", |status| status.as_str());
    let circuit = filter.circuit.as_ref().map_or("", |circuit| circuit.as_str());
    // Names and labels contain no line breaks, so the parts are always separate.
    hash.update(format!("{status}\n{circuit}\n{:?}", filter.since.map(|since| since.0)).as_bytes());
    if let Some(until) = filter.until {
        hash.update(format!("\nuntil {}", until.0).as_bytes());
    }
    for (name, value) in filter.labels.iter() {
        hash.update(format!("\n{name}={value}").as_bytes());
    }
    let mut check = [0; CHECK_BYTES];
    check.copy_from_slice(&hash.finalize().as_bytes()[..CHECK_BYTES]);
    check
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
#[path = "read_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "document_tests.rs"]
mod document_tests;
