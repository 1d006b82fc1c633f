//! Many tasks with their proofs: `POST /api/v1/tasks/results` finds them by their ids, and `GET` by
//! their labels.

use super::call::{ApiResult, Call};
use super::formats::{Format, forgery_warning};
use super::page::{PAGE_BYTES, Page, requested_bytes};
use super::proofs::{exported, key_of_task};
use super::snarkjs::{little_endian, stored_proof};
use super::tasks::cursor::{decode, encode};
use super::tasks::document::result_document;
use super::tasks::read::take_filter;
use super::tasks::{note_received, task_id};
use crate::problem::{FieldError, Problem};
use crate::request::{FromFields as _, Json, Query, offload, quota_owner_of, text};
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::HttpResponse;
use actix_web::web::Payload;
use serde::Serialize;
use std::collections::BTreeSet;
use std::time::Duration;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetResults, ListTasks, TaskView};
use zkpnet_api::{ProofFormat, ResultPageResponse, StatusName, TaskDocument};
use zkpnet_config::parse_duration;
use zkpnet_ledger::{TaskId, TaskState};
use zkpnet_macros::{api_request, api_response};

/// How many results one request can get.
const RESULTS_MAX: usize = 100;

/// Which tasks to show.
#[api_request]
#[serde(deny_unknown_fields)]
pub(super) struct ResultsRequest {
    /// The ids of 1 to 100 tasks.
    #[schema(value_type = Vec<String>, min_items = 1, max_items = 100, format = Uuid)]
    task_ids: Vec<Json>,
}

/// The results of several tasks.
#[api_response(as = ResultsAnswer)]
pub(super) struct ResultsResponse {
    /// Whether all tasks have ended.
    status: ResultsStatus,
    /// The tasks in the order of the request, with their proofs.
    tasks: Vec<TaskDocument>,
    /// Send this as `cursor` to get the next page. Absent on the last page. Only requests with
    /// `Accept: application/json; pages=true` get pages.
    next_cursor: Option<String>,
    /// The ids of tasks that do not exist, or belong to another tenant.
    #[schema(format = Uuid)]
    unknown: Vec<String>,
    /// What users should know about the keys of these proofs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// Whether all tasks have ended.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum ResultsStatus {
    /// A task waits or is being proved. Gateways continue to wait after such an answer.
    InProgress,
    /// Every task is completed, has failed or was cancelled.
    Finished,
}

/// Get the results of several tasks
#[utoipa::path(
    post, path = "/api/v1/tasks/results", tag = "tasks", operation_id = "getResults",
    request_body = ResultsRequest,
    params(
        ("wait" = Option<String>, Query,
            description = "Hold the request until all tasks have ended, for at most this long: \
                           `500ms`, `30s`, `1m`. Cut to the server's limit",
            example = "30s"),
        ("format" = inline(Option<ProofFormat>), Query,
            description = "Adds each proof in this format as `export`, without its key"),
        ("cursor" = Option<String>, Query,
            description = "`next_cursor` of the previous page, with the same ids. `status` and \
                           `unknown` cover all ids on every page")
    ),
    responses(
        (status = 200, description = "The tasks that are known", body = ResultsResponse),
        (status = 400, description = "A field or parameter is wrong"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn by_id(call: Call, payload: Payload) -> ApiResult {
    let mut query = Query::of(&call.request, &["wait", "format", "cursor"])?;
    let format = take_format(&mut query)?;
    let wait = query.take_as("wait", parse_duration)?;
    let limit = wait.unwrap_or_default().min(call.limits.wait_max);
    let tasks = call.read_json(payload, decode_ids).await?;
    let first = query.take_as("cursor", |text| {
        let position = text.parse().ok().filter(|position| *position < tasks.len());
        position.ok_or("is not a cursor of these ids; begin again without one")
    })?;
    let tenant = call.caller.tenant;
    let state = &call.state;
    let get = |limit| GetResults { tenant, tasks: tasks.clone(), limit };
    let read = async |limit| state.tasks.results(get(limit)).await;
    let timing_visibility = call.timing_visibility();
    timing_visibility.until_tick(state, None).await;
    let views = tokio::select! {
        biased;
        views = timing_visibility.wait(state, None, limit, read) => views?,
        // Waiting requests must not delay the shutdown.
        () = state.readiness.until_draining() => state.tasks.results(get(Duration::ZERO)).await?,
    };
    let unknown = tasks.iter().filter(|id| views.iter().all(|view| view.task.id != **id));
    let unknown = unknown.map(TaskId::to_string).collect();
    let has_open = views.iter().any(|view| view.task.is_open());
    let mut placed = with_positions(views, &tasks, 0..RESULTS_MAX);
    placed.retain(|task| Some(task.position) >= first);
    let shown = show(&call, placed, format, requested_bytes(&call.request)).await?;
    Ok(HttpResponse::Ok().json(ResultsResponse {
        success: !shown.has_failure,
        status: if has_open { ResultsStatus::InProgress } else { ResultsStatus::Finished },
        tasks: shown.tasks,
        next_cursor: shown.next.map(|position| position.to_string()),
        unknown,
        warnings: shown.warnings,
        request_id: call.id.0,
    }))
}

fn decode_ids(body: Json) -> Result<Vec<TaskId>, FieldError> {
    let ids = ResultsRequest::from_body(body)?.task_ids;
    if !(1..=RESULTS_MAX).contains(&ids.len()) {
        let reason = format!("must have 1 to {RESULTS_MAX} elements, got {}", ids.len());
        return Err(FieldError::new("task_ids", reason));
    }
    let decode = |(position, json)| {
        let field = format!("task_ids[{position}]");
        let wrong = |_| FieldError::new(&field, "must be a UUID, as returned by the submission");
        task_id(&text(&field, json)?).map_err(wrong)
    };
    ids.into_iter().enumerate().map(decode).collect()
}

/// Get the results of a job
///
/// The tasks with these labels, newest first, with their proofs. A page may be short and still have
/// a `next_cursor`.
#[utoipa::path(
    get, path = "/api/v1/tasks/results", tag = "tasks", operation_id = "listResults",
    params(
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.job=payroll-7`. Repeat it for other labels; \
                           all of them must match"),
        ("status" = Option<StatusName>, Query, description = "Only tasks that have this status"),
        ("circuit" = Option<String>, Query, description = "Only tasks of this circuit"),
        ("format" = inline(Option<ProofFormat>), Query,
            description = "Adds each proof in this format as `export`, without its key"),
        ("cursor" = Option<String>, Query,
            description = "`next_cursor` of the previous page, with the same filters")
    ),
    responses(
        (status = 200, description = "A page", body = ResultPageResponse),
        (status = 400, description = "A parameter is wrong"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn by_label(call: Call) -> ApiResult {
    let mut query = Query::of(&call.request, &["meta.*", "status", "circuit", "format", "cursor"])?;
    let filter = take_filter(&mut query, &call.caller)?;
    let format = take_format(&mut query)?;
    let before = query.take_as("cursor", |text| decode(text, &filter))?;
    let tenant = call.caller.tenant;
    let consistency = Consistency::Linearizable;
    let limit = RESULTS_MAX as u16;
    let list = ListTasks { tenant, filter: filter.clone(), before, limit, consistency };
    let (list, positions) = call.state.tasks.list_with_positions(list).await?;
    let ids: Vec<TaskId> = list.tasks.iter().map(|task| task.id).collect();
    let get = GetResults { tenant, tasks: ids.clone(), limit: Duration::ZERO };
    let views = call.state.tasks.results(get).await?;
    let placed = with_positions(views, &ids, positions);
    let shown = show(&call, placed, format, PAGE_BYTES).await?;
    let is_whole_job = filter.status.is_none();
    let has_lost_failure =
        call.state.raft.with_ledger(|ledger| ledger.may_have_lost_failure(tenant, &filter.labels));
    Ok(HttpResponse::Ok().json(ResultPageResponse {
        success: !(shown.has_failure || is_whole_job && has_lost_failure),
        tasks: shown.tasks,
        next_cursor: shown.next.or(list.next_before).map(|before| encode(before, &filter)),
        warnings: shown.warnings,
        request_id: call.id.0,
    }))
}

fn take_format(query: &mut Query) -> Result<Option<Format>, Problem> {
    Ok(query.take_as("format", Format::parse)?.map(|(_, format)| format))
}

/// A task, with where a page begins that has it first.
struct Placed<P> {
    position: P,
    view: TaskView,
}

/// `views` has the order of `ids`, but lacks the unknown ones.
fn with_positions<P>(
    views: Vec<TaskView>,
    ids: &[TaskId],
    positions: impl IntoIterator<Item = P>,
) -> Vec<Placed<P>> {
    let mut views = views.into_iter().peekable();
    let next = |(id, position): (&TaskId, P)| {
        Some(Placed { position, view: views.next_if(|view| view.task.id == *id)? })
    };
    ids.iter().zip(positions).filter_map(next).collect()
}

struct Shown<P> {
    tasks: Vec<TaskDocument>,
    next: Option<P>,
    warnings: Vec<String>,
    has_failure: bool,
}

/// Fills a page, and notes that its proofs were received.
async fn show<P: Copy + Send + 'static>(
    call: &Call,
    all: Vec<Placed<P>>,
    format: Option<Format>,
    bytes_max: usize,
) -> Result<Shown<P>, Problem> {
    let state = call.state.clone();
    let timing_visibility = call.timing_visibility();
    let fill = move || {
        let mut page = Page::new(bytes_max);
        let documents = all
            .iter()
            .map(|task| (task.position, document(&state, &timing_visibility, &task.view, format)));
        let next = page.fill(documents);
        let views = all.into_iter().take(page.items.len()).map(|task| task.view);
        let views: Vec<TaskView> = views.collect();
        let has_failure = views.iter().any(|view| view.task.status().is_failure());
        (Shown { tasks: page.items, next, warnings: warnings(&state, &views), has_failure }, views)
    };
    // Decoding a hundred proofs would delay the other clients of this thread.
    let (shown, views) = offload(&call.limits, quota_owner_of(&call.request), fill).await?;
    views.iter().for_each(|view| note_received(&call.request, &call.state, view));
    Ok(shown)
}

fn document(
    state: &AppState,
    timing_visibility: &TimingVisibility,
    view: &TaskView,
    format: Option<Format>,
) -> TaskDocument {
    let export = format.and_then(|format| {
        let proof = stored_proof(view.proof.as_ref()?)?;
        let signals = view.task.public_inputs.iter().map(|input| little_endian(&input.0));
        Some(exported(format, &proof.points(), &signals.collect::<Vec<_>>()))
    });
    TaskDocument { export, ..result_document(state, timing_visibility, view) }
}

/// One warning for each circuit whose proofs can be forged.
fn warnings(state: &AppState, views: &[TaskView]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let tasks = views.iter().map(|view| &view.task);
    let firsts = tasks.filter(|task| match task.state {
        TaskState::Completed { verifying_key, .. } => {
            seen.insert((task.circuit.clone(), verifying_key))
        }
        _ => false,
    });
    let keys = firsts.filter_map(|task| key_of_task(state, task).ok()?);
    let all = keys.filter_map(|key| Some(format!("{}: {}", key.id.name(), forgery_warning(&key)?)));
    all.collect::<BTreeSet<_>>().into_iter().collect()
}
