//! Sindri's paths that read and cancel proofs.

use super::team::Team;
use super::{ActionInfo, StatusInfo, known_circuit, name_and_tag, yes_or_no};
use crate::access::Caller;
use crate::api::call::{ApiResult, Call};
use crate::api::formats::json;
use crate::api::proofs::FinishedProof;
use crate::api::tasks::document::failure;
use crate::api::tasks::task_id;
use crate::problem::Problem;
use crate::request::Query;
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::HttpResponse;
use actix_web::web::Path;
use std::collections::BTreeMap;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{Cancel, GetTask, ListTasks, TaskError, TaskView};
use zkpnet_export::snarkjs;
use zkpnet_ledger::{Task, TaskFilter, TaskState, TaskStatus};
use zkpnet_macros::api_object;

/// How many proofs of a circuit a list has.
const PROOFS_MAX: u16 = 500;

/// A proof as Sindri shows it.
#[api_object(as = HostedProof)]
#[keep_nulls]
pub(super) struct ProofInfo {
    /// The task's id.
    #[schema(format = Uuid)]
    proof_id: String,
    /// The circuit's name with its tag.
    circuit_id: String,
    /// The circuit's name without its tag.
    circuit_name: String,
    /// The same.
    project_name: String,
    /// Always `circom`.
    circuit_type: &'static str,
    #[schema(format = DateTime)]
    date_created: String,
    /// The labels from the submission.
    meta: BTreeMap<String, String>,
    /// Always true: the service verifies every proof.
    perform_verify: bool,
    /// `Queued`, `In Progress`, `Ready` or `Failed`.
    status: &'static str,
    finished_processing: bool,
    /// True for a finished proof.
    verified: Option<bool>,
    #[serde(flatten)]
    team: Team,
    /// The tenant's name.
    circuit_team: String,
    /// The same.
    circuit_team_slug: String,
    /// Always empty.
    circuit_team_avatar_url: &'static str,
    /// Seconds in which the proof was made.
    compute_time_sec: Option<f64>,
    /// Seconds before that.
    queue_time_sec: Option<f64>,
    /// Seconds of each step on the worker, and of CPU time.
    compute_times: Option<BTreeMap<&'static str, f64>>,
    /// Why there is no proof.
    error: Option<String>,
    /// The proof for snarkjs.
    proof: Option<serde_json::Value>,
    /// The public signals for snarkjs.
    public: Option<Vec<String>>,
    /// The key for snarkjs.
    verification_key: Option<serde_json::Value>,
    /// The arguments of the contract's `verifyProof`, as snarkjs writes them.
    smart_contract_calldata: Option<String>,
    has_verification_key: bool,
    has_smart_contract_calldata: bool,
}

impl ProofInfo {
    pub(super) fn of(task: &Task, team: Team, timing_visibility: &TimingVisibility) -> Self {
        let precision = timing_visibility.of(task);
        let (name, _) = name_and_tag(task.circuit.name());
        let is_ready = task.status() == TaskStatus::Completed;
        let seconds = |milliseconds: u64| milliseconds as f64 / 1000.0;
        let timings = match &task.state {
            TaskState::Completed { timings, .. } if precision.is_exact() => Some(timings),
            _ => None,
        };
        let cancelled = || "the proof was cancelled".to_owned();
        let is_cancelled = task.status() == TaskStatus::Cancelled;
        Self {
            proof_id: task.id.to_string(),
            circuit_id: task.circuit.name().to_owned(),
            circuit_name: name.to_owned(),
            project_name: name.to_owned(),
            circuit_type: "circom",
            date_created: precision.text(task.created_at),
            meta: task
                .labels
                .iter()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            perform_verify: true,
            status: status_of(task),
            finished_processing: !task.is_open(),
            verified: is_ready.then_some(true),
            circuit_team: team.team.clone(),
            circuit_team_slug: team.team.clone(),
            circuit_team_avatar_url: "",
            team,
            compute_time_sec: timings.map(|timings| seconds(timings.proving_ms)),
            queue_time_sec: timings.map(|timings| seconds(timings.queued_ms)),
            compute_times: task.steps.filter(|_| precision.is_exact()).map(|steps| {
                BTreeMap::from([
                    ("fetching", seconds(steps.fetching_ms.into())),
                    ("loading", seconds(steps.loading_ms.into())),
                    ("witness", seconds(steps.witness_ms.into())),
                    ("proof", seconds(steps.proof_ms.into())),
                    ("cpu", seconds(task.cpu_us.unwrap_or(0) / 1000)),
                ])
            }),
            error: failure(task).map(|(text, _)| text).or_else(|| is_cancelled.then(cancelled)),
            proof: None,
            public: None,
            verification_key: None,
            smart_contract_calldata: None,
            has_verification_key: is_ready,
            has_smart_contract_calldata: false,
        }
    }
}

fn status_of(task: &Task) -> &'static str {
    match task.status() {
        TaskStatus::Pending => "Queued",
        TaskStatus::Assigned | TaskStatus::InProgress => "In Progress",
        TaskStatus::Completed => "Ready",
        TaskStatus::Failed | TaskStatus::Cancelled => "Failed",
    }
}

/// List a circuit's proofs, for clients of Sindri
///
/// The answer has at most 500 proofs, the newest first.
#[utoipa::path(
    get, path = "/api/v1/circuit/{id}/proofs", tag = "hosted", operation_id = "hostedListProofs",
    params(("id" = String, Path, description = "The circuit's name, with an optional tag")),
    responses(
        (status = 200, description = "The proofs", body = Vec<ProofInfo>),
        (status = 404, description = "There is no such circuit")
    )
)]
pub(crate) async fn list_proofs(call: Call, path: Path<String>) -> ApiResult {
    let circuit = known_circuit(&call.state, &call.caller, &path).await?.circuit.id;
    let list = ListTasks {
        tenant: call.caller.tenant,
        filter: TaskFilter { circuit: Some(circuit), ..TaskFilter::default() },
        before: None,
        limit: PROOFS_MAX,
        consistency: Consistency::Linearizable,
    };
    let found = call.state.tasks.list(list).await?;
    let team = Team::of(&call.state, &call.caller);
    let timing_visibility = call.timing_visibility();
    let info = |task: &Task| ProofInfo::of(task, team.clone(), &timing_visibility);
    Ok(HttpResponse::Ok().json(found.tasks.iter().map(info).collect::<Vec<_>>()))
}

/// Get a proof, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/proof/{id}/detail", tag = "hosted", operation_id = "hostedGetProof",
    params(
        ("id" = String, Path, description = "The task's id"),
        ("include_proof" = Option<bool>, Query, description = "True when absent"),
        ("include_public" = Option<bool>, Query, description = "True when absent"),
        ("include_smart_contract_calldata" = Option<bool>, Query,
            description = "True when absent"),
        ("include_verification_key" = Option<bool>, Query, description = "True when absent")
    ),
    responses(
        (status = 200, description = "The proof", body = ProofInfo),
        (status = 404, description = "There is no such task")
    )
)]
pub(crate) async fn get_proof(call: Call, path: Path<String>) -> ApiResult {
    let parts = [
        "include_proof",
        "include_public",
        "include_smart_contract_calldata",
        "include_verification_key",
    ];
    let mut query = Query::of(&call.request, &parts)?;
    let mut includes = |part| Ok::<_, Problem>(query.take_as(part, yes_or_no)?.unwrap_or(true));
    let [proof, public, calldata, key] = parts;
    let includes = (includes(proof)?, includes(public)?, includes(calldata)?, includes(key)?);
    let view = task(&call.state, &call.caller, &path).await?;
    let mut info =
        ProofInfo::of(&view.task, Team::of(&call.state, &call.caller), &call.timing_visibility());
    if let Some(finished) = FinishedProof::of(&call.state, &view)? {
        let FinishedProof { key, proof, signals } = &finished;
        info.has_smart_contract_calldata = true;
        info.proof = includes.0.then(|| json(&snarkjs::proof_json(proof)));
        let public = || serde_json::from_str(&snarkjs::public_json(signals)).unwrap_or_default();
        info.public = includes.1.then(public);
        info.smart_contract_calldata =
            includes.2.then(|| snarkjs::solidity_calldata(proof, signals));
        let key = || json(&snarkjs::verification_key_json(key.points()));
        info.verification_key = includes.3.then(key);
        if info.proof.is_some() && info.public.is_some() {
            crate::api::tasks::note_received(&call.request, &call.state, &view);
        }
    } else if view.proof.is_none() {
        crate::api::tasks::note_received(&call.request, &call.state, &view);
    }
    Ok(HttpResponse::Ok().json(info))
}

async fn task(state: &AppState, caller: &Caller, id: &str) -> Result<TaskView, Problem> {
    let tenant = caller.tenant;
    let consistency = Consistency::Linearizable;
    Ok(state.tasks.get(GetTask { tenant, task: task_id(id)?, consistency }).await?)
}

/// Get a proof's status, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/proof/{id}/status", tag = "hosted", operation_id = "hostedGetProofStatus",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 200, description = "The status", body = StatusInfo),
        (status = 404, description = "There is no such task")
    )
)]
pub(crate) async fn get_proof_status(call: Call, path: Path<String>) -> ApiResult {
    let TaskView { task, .. } = task(&call.state, &call.caller, &path).await?;
    Ok(HttpResponse::Ok().json(StatusInfo {
        circuit_id: None,
        proof_id: Some(task.id.to_string()),
        status: status_of(&task),
        finished_processing: !task.is_open(),
    }))
}

/// Delete a proof, for clients of Sindri
///
/// A task that has not ended is cancelled instead.
#[utoipa::path(
    delete, path = "/api/v1/proof/{id}/delete", tag = "hosted", operation_id = "hostedDeleteProof",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 200, description = "The proof is deleted, or will not be made", body = ActionInfo),
        (status = 404, description = "There is no such task")
    )
)]
pub(crate) async fn delete_proof(call: Call, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    let tenant = call.caller.tenant;
    match call.state.tasks.cancel(Cancel { tenant, task }).await {
        Err(TaskError::Finished { .. }) => drop(call.state.tasks.delete(tenant, task).await?),
        cancelled => drop(cancelled?),
    }
    Ok(HttpResponse::Ok().json(ActionInfo { success: true }))
}
