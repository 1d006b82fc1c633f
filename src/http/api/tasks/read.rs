//! `GET /api/v1/tasks/{id}` and `GET /api/v1/tasks`.

use super::cursor::{decode, encode};
use super::document::input_names;
use super::scan::{parse_short_id, scan, short_id};
use super::{X_COMMIT_INDEX, task_id};
use crate::access::Caller;
use crate::api::call::{ApiResult, Call};
use crate::api::page::{PAGE_BYTES, Page};
use crate::api::tasks::document::{as_of_document, list_documents, view_document, with_facts};
use crate::oversight::Scope;
use crate::problem::Problem;
use crate::request::{Query, parse_rfc3339};
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::web::Path;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::{Either, select};
use std::pin::pin;
use std::time::Duration;
use zkpnet_actors::coordinator::raft_node::{AsOf, Consistency};
use zkpnet_actors::coordinator::tasks::{AwaitTask, GetTask, ListPosition, ListTasks, TaskView};
use zkpnet_api::{StatusName, TaskDocument, TaskListResponse};
use zkpnet_config::parse_duration;
use zkpnet_ledger::{Labels, LogIndex, TaskFilter, TaskStatus};

/// Tasks on a page if the request has no `limit`.
pub(crate) const LIMIT_DEFAULT: u16 = 50;
const LIMIT_MAX: u16 = 500;
/// How many tasks of a page are read at once. Each can have 64 KiB of signals.
const STEP_TASKS: u16 = 100;

/// Get a task
///
/// The answer includes the proof once the task is completed. It reflects every write that any
/// coordinator acknowledged before this request. An operator can get the task of any tenant.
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
        (status = 404, description = "There is no such task")
    )
)]
pub(crate) async fn get(call: Call, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    let mut query = Query::of(&call.request, &["wait", "consistency"])?;
    let wait = query.take_as("wait", parse_duration)?.filter(|wait| !wait.is_zero());
    let consistency = query.take_as("consistency", parse_consistency)?.unwrap_or_default();
    if wait.is_some() && consistency == Consistency::Stale {
        return Err(Problem::field("consistency", "stale does not go with `wait`"));
    }
    let scope = Scope::of_task(&call.request, &call.state, call.caller, task, consistency).await?;
    let tenant = scope.reader.tenant;
    let timing_visibility = call.timing_visibility();
    let view = match wait {
        Some(wait) => {
            let limit = wait.min(call.limits.wait_max);
            let read = async |limit| wait_for(&call.state, AwaitTask { tenant, task, limit }).await;
            timing_visibility.wait(&call.state, Some(task), limit, read).await?
        }
        None => call.state.tasks.get(GetTask { tenant, task, consistency }).await?,
    };
    let as_of = (consistency == Consistency::Stale)
        .then(|| as_of_document(&view.as_of, &timing_visibility));
    let circuits = &call.state.circuits;
    let names = input_names(circuits, &view.task);
    let task = view_document(&view, &names, timing_visibility.of(&view.task), as_of, call.id.0);
    let task =
        TaskDocument { tenant: scope.foreign_name(), ..with_facts(task, circuits, &view.task) };
    super::note_received(&call.request, &call.state, &view);
    Ok(HttpResponse::Ok().json(task))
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
/// The newest tasks come first. A page ends at 4 MiB. It may hold fewer tasks than `limit` and
/// still have a `next_cursor`. The last page has none.
#[utoipa::path(
    get, path = "/api/v1/tasks", tag = "tasks", operation_id = "listTasks",
    params(
        ("tenant" = Option<String>, Query,
            description = "A tenant's name; that of the request's own key when absent. Only \
                           operators can list the tasks of other tenants"),
        ("status" = Option<StatusName>, Query, description = "Only tasks that have this status"),
        ("circuit" = Option<String>, Query, description = "A circuit's name"),
        ("since" = Option<String>, Query,
            description = "Submitted at or after this time (RFC 3339)"),
        ("until" = Option<String>, Query, description = "Submitted before this time (RFC 3339)"),
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.order=4711`. Repeat it for other labels; \
                           all of them must match"),
        ("short_id" = Option<String>, Query,
            description = "The last 12 digits of a task's id, as the dashboard shows them. One \
                           page searches up to 20,000 tasks"),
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
        (status = 200, description = "A page", body = TaskListResponse),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such tenant")
    )
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let tenant = Query::of(&call.request, &["*"])?.take("tenant");
    let scope = Scope::of_list(&call.request, &call.state, call.caller, tenant.as_deref()).await?;
    let (mut list, short) = list_request(&call.request, &scope.reader)?;
    let filter = list.filter.clone();
    let timing_visibility = call.timing_visibility();
    // A search by exact times would find when a task was submitted. So the search covers whole
    // minutes, and the filter applies to the times that the caller sees.
    list.filter.since = filter.since.map(|since| timing_visibility.overall.time(since));
    list.filter.until = filter.until.map(|until| timing_visibility.overall.end(until));
    let (mut tasks, next, as_of) = match short {
        None => read_page(&call.state, &timing_visibility, list).await?,
        Some(short) => {
            let found = scan(&call.state, list, |task| short_id(task.id) == short).await?;
            (
                list_documents(&call.state, &timing_visibility, &found).collect(),
                found.next_before,
                found.as_of,
            )
        }
    };
    if !timing_visibility.overall.is_exact() {
        tasks.retain(|task| is_in_period(task, &filter));
    }
    Ok(HttpResponse::Ok().json(TaskListResponse {
        success: true,
        tasks,
        next_cursor: next.map(|before| encode(before, &filter)),
        as_of: as_of_document(&as_of, &timing_visibility),
        request_id: call.id.0,
    }))
}

fn is_in_period(task: &TaskDocument, filter: &TaskFilter) -> bool {
    parse_rfc3339(&task.created_at).is_ok_and(|at| {
        filter.since.is_none_or(|since| since <= at) && filter.until.is_none_or(|until| at < until)
    })
}

/// Reads in steps until the page is full. Also returns where the next page begins.
async fn read_page(
    state: &AppState,
    timing_visibility: &TimingVisibility,
    mut rest: ListTasks,
) -> Result<(Vec<TaskDocument>, Option<ListPosition>, AsOf), Problem> {
    let step = |rest: &ListTasks| {
        state
            .tasks
            .list_with_positions(ListTasks { limit: rest.limit.min(STEP_TASKS), ..rest.clone() })
    };
    let (mut found, mut positions) = step(&rest).await?;
    let mut page = Page::new(PAGE_BYTES);
    let as_of = found.as_of;
    // This node's copy is now as current as the request demands.
    rest.consistency = Consistency::Stale;
    loop {
        let left_out =
            page.fill(positions.into_iter().zip(list_documents(state, timing_visibility, &found)));
        rest.before = left_out.or(found.next_before);
        rest.limit = rest.limit.saturating_sub(STEP_TASKS);
        // A short step has searched as far as one request may.
        let is_short = found.tasks.len() < usize::from(STEP_TASKS);
        if left_out.is_some() || is_short || rest.before.is_none() || rest.limit == 0 {
            break;
        }
        // The request for the next page reports an error that lasts.
        let Ok(next) = step(&rest).await else { break };
        (found, positions) = next;
    }
    Ok((page.items, rest.before, as_of))
}

/// Also returns the short id, if the request has one.
fn list_request(
    request: &HttpRequest,
    caller: &Caller,
) -> Result<(ListTasks, Option<String>), Problem> {
    let known = [
        "tenant",
        "status",
        "circuit",
        "since",
        "until",
        "meta.*",
        "short_id",
        "cursor",
        "limit",
        "consistency",
    ];
    let mut query = Query::of(request, &known)?;
    let filter = take_filter(&mut query, caller)?;
    let before = query.take_as("cursor", |text| decode(text, &filter))?;
    let limit = query.take_as("limit", parse_limit)?.unwrap_or(LIMIT_DEFAULT);
    let asked = query.take_as("consistency", parse_consistency)?;
    let consistency = match (asked, at_least(request)?) {
        (None | Some(Consistency::Stale), Some(index)) => Consistency::AtLeast(index),
        (asked, _) => asked.unwrap_or(Consistency::Linearizable),
    };
    let short = query.take_as("short_id", parse_short_id)?;
    Ok((ListTasks { tenant: caller.tenant, filter, before, limit, consistency }, short))
}

pub(crate) fn take_filter(query: &mut Query, caller: &Caller) -> Result<TaskFilter, Problem> {
    let mut labels = Labels::default();
    for (name, value) in query.take_all("meta.") {
        labels.insert(&name, &value).map_err(|reason| Problem::field("meta", reason))?;
    }
    Ok(TaskFilter {
        status: query.take_as("status", parse_status)?,
        circuit: query.take_as("circuit", |name| caller.circuit(name))?,
        since: query.take_as("since", parse_rfc3339)?,
        until: query.take_as("until", parse_rfc3339)?,
        labels,
    })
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

pub(crate) fn parse_limit(text: &str) -> Result<u16, String> {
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

#[cfg(test)]
mod tests;
