//! Counts, awaits, cancels and deletes a job: the tasks that share a label.

use super::call::{ApiResult, Call};
use super::tasks::cursor::{decode, encode};
use super::tasks::read::take_filter;
use crate::problem::Problem;
use crate::request::{Query, read_empty_body, rfc3339};
use actix_web::HttpResponse;
use actix_web::web::Payload;
use std::time::Duration;
use zkpnet_actors::coordinator::tasks::JobChange;
use zkpnet_api::{JobChangeResponse, JobCountsResponse, StatusName};
use zkpnet_config::parse_duration;
use zkpnet_ledger::{TaskFilter, TaskStatus};

/// No omission may select all tasks.
fn take_job(query: &mut Query, call: &Call) -> Result<TaskFilter, Problem> {
    let filter = take_filter(query, &call.caller)?;
    if filter.labels.is_empty() {
        return Err(Problem::field("meta", "is missing: name a label, as in ?meta.job=payroll-7"));
    }
    Ok(filter)
}

/// Count the tasks of a job
///
/// The counts include the tasks in the archive.
#[utoipa::path(
    get, path = "/api/v1/tasks/count", tag = "tasks", operation_id = "countTasks",
    params(
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.job=payroll-7`. At least one is needed, \
                           and all must match"),
        ("circuit" = Option<String>, Query, description = "Only tasks of this circuit"),
        ("wait" = Option<String>, Query,
            description = "Hold the request until all tasks have ended, for at most this long: \
                           `500ms`, `30s`, `1m`. Cut to the server's limit",
            example = "30s")
    ),
    responses(
        (status = 200, description = "The counts", body = JobCountsResponse),
        (status = 400, description = "There is no label, or a parameter is wrong"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(crate) async fn count(call: Call) -> ApiResult {
    let mut query = Query::of(&call.request, &["meta.*", "circuit", "wait"])?;
    let filter = take_job(&mut query, &call)?;
    let wait = query.take_as("wait", parse_duration)?.unwrap_or_default().min(call.limits.wait_max);
    let count = |wait| call.state.tasks.count_job(call.caller.tenant, &filter, wait);
    let timing_visibility = call.timing_visibility();
    let counts = tokio::select! {
        biased;
        counts = timing_visibility.wait(&call.state, None, wait, count) => counts?,
        // Waiting requests must not delay the shutdown.
        () = call.state.readiness.until_draining() => count(Duration::ZERO).await?,
    };
    Ok(HttpResponse::Ok().json(JobCountsResponse {
        // A job without tasks may have lost them all.
        success: counts.total() > 0 && !counts.has_failure(),
        // Gateways continue to wait after the first of these.
        status: if counts.has_open() { "in_progress" } else { "finished" }.to_owned(),
        total: counts.total(),
        pending: counts.of(TaskStatus::Pending),
        assigned: counts.of(TaskStatus::Assigned),
        in_progress: counts.of(TaskStatus::InProgress),
        completed: counts.of(TaskStatus::Completed),
        failed: counts.of(TaskStatus::Failed),
        cancelled: counts.of(TaskStatus::Cancelled),
        incomplete_before: counts
            .incomplete_before
            .map(|at| rfc3339(timing_visibility.overall.end(at))),
        request_id: call.id.0,
    }))
}

/// Cancel the open tasks of a job
///
/// A large job takes several requests: repeat it while the response has a `next_cursor`.
#[utoipa::path(
    post, path = "/api/v1/tasks/cancel", tag = "tasks", operation_id = "cancelTasks",
    params(
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.job=payroll-7`. At least one is needed, \
                           and all must match"),
        ("status" = Option<StatusName>, Query, description = "Only tasks that have this status"),
        ("circuit" = Option<String>, Query, description = "Only tasks of this circuit"),
        ("cursor" = Option<String>, Query,
            description = "`next_cursor` of the previous response, with the same filters")
    ),
    responses(
        (status = 200, description = "What was cancelled", body = JobChangeResponse),
        (status = 400, description = "There is no label, a parameter is wrong, or there is a body"),
        (status = 503, description = "Try again, or `outcome_unknown`")
    )
)]
pub(crate) async fn cancel(call: Call, payload: Payload) -> ApiResult {
    change(call, payload, JobChange::Cancel).await
}

/// Delete the finished tasks of a job
///
/// This deletes their proofs, their kept inputs and their rows in the archive, and frees their
/// idempotency keys. A large job takes several requests: repeat it while the response has a
/// `next_cursor`.
#[utoipa::path(
    post, path = "/api/v1/tasks/delete", tag = "tasks", operation_id = "deleteTasks",
    params(
        ("meta.NAME" = Option<String>, Query,
            description = "The value of a label: `meta.job=payroll-7`. At least one is needed, \
                           and all must match"),
        ("status" = Option<StatusName>, Query, description = "Only tasks that have this status"),
        ("circuit" = Option<String>, Query, description = "Only tasks of this circuit"),
        ("cursor" = Option<String>, Query,
            description = "`next_cursor` of the previous response, with the same filters")
    ),
    responses(
        (status = 200, description = "What was deleted", body = JobChangeResponse),
        (status = 400, description = "There is no label, a parameter is wrong, or there is a body"),
        (status = 503, description = "Try again, or `outcome_unknown`")
    )
)]
pub(crate) async fn delete(call: Call, payload: Payload) -> ApiResult {
    change(call, payload, JobChange::Delete).await
}

async fn change(call: Call, payload: Payload, change: JobChange) -> ApiResult {
    let mut query = Query::of(&call.request, &["meta.*", "status", "circuit", "cursor"])?;
    let filter = take_job(&mut query, &call)?;
    let refusal = match (change, filter.status.map(TaskStatus::is_open)) {
        (JobChange::Cancel, Some(false)) => Some("must be pending, assigned or in_progress"),
        (JobChange::Delete, Some(true)) => Some("must be completed, failed or cancelled"),
        _ => None,
    };
    if let Some(reason) = refusal {
        return Err(Problem::field("status", reason));
    }
    let from = query.take_as("cursor", |text| decode(text, &filter))?;
    read_empty_body(&call.request, payload, &call.limits).await?;
    let progress = call.state.tasks.change_job(change, call.caller.tenant, &filter, from).await?;
    Ok(HttpResponse::Ok().json(JobChangeResponse {
        success: true,
        affected: progress.affected,
        skipped: progress.skipped,
        next_cursor: progress.next.map(|next| encode(next, &filter)),
        request_id: call.id.0,
    }))
}
