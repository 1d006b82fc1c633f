//! `GET /api/v1/tasks/{id}/explain`: what happened to a task, what it waits for, and when it will
//! probably be proved.

use super::document::{attempt, waiting_for_text};
use super::task_id;
use crate::api::call::{ApiResult, Call};
use crate::oversight::Scope;
use crate::request::{Query, RequestId, rfc3339};
use crate::timing::{Precision, TimingVisibility};
use actix_web::HttpResponse;
use actix_web::web::Path;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{Explanation, GetTask, Obstacle};
use zkpnet_api::{ExplainResponse, WaitingDocument};
use zkpnet_ledger::{Forecast, WaitingFor};

fn waiting_document(waiting_for: &WaitingFor, tasks_ahead: Option<u64>) -> WaitingDocument {
    let reason = match waiting_for {
        WaitingFor::CircuitKey(_) => "circuit_key",
        WaitingFor::WorkerForCircuit(_) => "worker",
        WaitingFor::WorkerWithMemory { .. } => "worker_memory",
        WaitingFor::WorkerWithProgram(_) => "worker_program",
        WaitingFor::DedicatedWorker(_) => "worker_dedicated",
        WaitingFor::Backoff { .. } => "backoff",
        WaitingFor::Quota { .. } => "quota",
        WaitingFor::FreeWorker if tasks_ahead == Some(0) => "free_worker",
        WaitingFor::FreeWorker => {
            let count = tasks_ahead.map_or("many".to_owned(), |ahead| ahead.to_string());
            let detail = format!("its turn; tasks that go first: {count}");
            return WaitingDocument { reason: "tasks_ahead".to_owned(), detail };
        }
    };
    WaitingDocument { reason: reason.to_owned(), detail: waiting_for_text(waiting_for) }
}

fn obstacle_document(obstacle: Obstacle, precision: Precision) -> WaitingDocument {
    match obstacle {
        Obstacle::PausedWorkers { until } => {
            let until = until.map(|at| precision.end(at));
            let trial = until.map(|at| format!("; the next trial is at {}", rfc3339(at)));
            let detail = "a worker: all that can prove it are paused, because they fail or \
                          return their tasks";
            let detail = format!("{detail}{}", trial.unwrap_or_default());
            WaitingDocument { reason: "worker_paused".to_owned(), detail }
        }
        Obstacle::HangingLeader => WaitingDocument {
            reason: "leader".to_owned(),
            detail: "the leader, which hangs".to_owned(),
        },
    }
}

fn explain_response(
    explanation: &Explanation,
    timing_visibility: &TimingVisibility,
    RequestId(request_id): RequestId,
) -> ExplainResponse {
    let Explanation { task, forecast, obstacle } = explanation;
    let Forecast { waiting_for, tasks_ahead, starts_in_ms, ends_in_ms } = forecast;
    let precision = timing_visibility.of(task);
    let waiting_for = waiting_for.as_ref().map(|reason| precision.waiting_for(reason));
    let waiting_for = waiting_for.map(|reason| waiting_document(&reason, *tasks_ahead));
    // The obstacle and the estimates come from other tasks.
    let obstacle = obstacle.map(|obstacle| obstacle_document(obstacle, timing_visibility.overall));
    ExplainResponse {
        success: !task.status().is_failure(),
        task_id: task.id.to_string(),
        status: task.status().into(),
        tenant: None,
        circuit: task.circuit.name().to_owned(),
        submitted_at: precision.text(task.created_at),
        attempts: task.attempts.iter().map(|record| attempt(record, precision)).collect(),
        ended_at: task.finished_at().map(|at| precision.text(at)),
        waiting_for: obstacle.or(waiting_for),
        tasks_ahead: *tasks_ahead,
        starts_in_ms: starts_in_ms.map(|ms| timing_visibility.overall.estimate_ms(ms)),
        ends_in_ms: ends_in_ms.map(|ms| timing_visibility.overall.estimate_ms(ms)),
        request_id,
    }
}

/// Explain a task
///
/// The answer has everything that happened to the task. For an open task, it also says what the
/// task waits for, and estimates when it will be proved. An operator can ask about the task of any
/// tenant.
#[utoipa::path(
    get, path = "/api/v1/tasks/{id}/explain", tag = "tasks", operation_id = "explainTask",
    params(("id" = String, Path, description = "The task's id")),
    responses(
        (status = 200, description = "The explanation", body = ExplainResponse),
        (status = 400, description = "The id is not a UUID"),
        (status = 404, description = "There is no such task")
    )
)]
pub(crate) async fn get(call: Call, path: Path<String>) -> ApiResult {
    Query::of(&call.request, &[])?;
    let task = task_id(&path)?;
    let consistency = Consistency::Linearizable;
    let scope = Scope::of_task(&call.request, &call.state, call.caller, task, consistency).await?;
    let get = GetTask { tenant: scope.reader.tenant, task, consistency };
    let explanation = call.state.tasks.explanation(get).await?;
    let response = explain_response(&explanation, &call.timing_visibility(), call.id);
    Ok(HttpResponse::Ok().json(ExplainResponse { tenant: scope.foreign_name(), ..response }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::UnixMillis;

    #[test]
    fn the_reason_says_whether_other_tasks_go_first() {
        let reason = |waiting_for, ahead| waiting_document(&waiting_for, ahead).reason;
        assert_eq!(reason(WaitingFor::FreeWorker, Some(0)), "free_worker");
        assert_eq!(reason(WaitingFor::FreeWorker, Some(3)), "tasks_ahead");
        assert_eq!(reason(WaitingFor::FreeWorker, None), "tasks_ahead");
        assert_eq!(reason(WaitingFor::Backoff { until: UnixMillis(1) }, None), "backoff");
    }
}
