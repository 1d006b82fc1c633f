//! A task as the API shows it. Unknown values are absent. Inputs are never shown.

use crate::api::snarkjs::snarkjs_result;
use crate::request::{RequestId, rfc3339};
use crate::state::AppState;
use crate::timing::{Precision, TimingVisibility};
use indexmap::IndexMap;
use serde_json::Value;
use std::collections::BTreeMap;
use zkpnet_actors::coordinator::circuits::CircuitService;
use zkpnet_actors::coordinator::raft_node::AsOf;
use zkpnet_actors::coordinator::tasks::{TaskList, TaskView};
use zkpnet_actors::coordinator::webhooks::EndedTask;
use zkpnet_api::{AsOfDocument, AttemptDocument, StepsDocument, TaskDocument, TimingsDocument};
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, FailureCause, FailureReason, Labels, Task, TaskState, Timings,
    UnixMillis, WaitingFor,
};
use zkpnet_proof::catalog;

pub(super) fn as_of_document(as_of: &AsOf, timing_visibility: &TimingVisibility) -> AsOfDocument {
    let age_ms = as_of.age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
    AsOfDocument { index: timing_visibility.log_index(as_of.index), age_ms }
}

fn timings_document(timings: &Timings) -> TimingsDocument {
    TimingsDocument {
        queued: timings.queued_ms,
        proving: timings.proving_ms,
        verifying: timings.verifying_ms,
    }
}

pub(crate) fn steps_document(task: &Task) -> Option<StepsDocument> {
    let steps = task.steps?;
    Some(StepsDocument {
        queued: task.deciding_attempt()?.granted_at.0.saturating_sub(task.created_at.0),
        waiting: steps.waiting_ms.into(),
        fetching: steps.fetching_ms.into(),
        loading: steps.loading_ms.into(),
        witness: steps.witness_ms.into(),
        proof: steps.proof_ms.into(),
    })
}

/// Rounds down, so that no bill has more than was used.
pub(crate) const fn whole_ms(us: u64) -> u64 {
    us / 1000
}

pub(super) fn list_documents(
    state: &AppState,
    timing_visibility: &TimingVisibility,
    list: &TaskList,
) -> impl Iterator<Item = TaskDocument> {
    let document = |task: &Task| {
        let document =
            record_document(task, &input_names(&state.circuits, task), timing_visibility.of(task));
        with_facts(document, &state.circuits, task)
    };
    list.tasks.iter().map(document)
}

/// A single task, for an answer of its own.
pub(super) fn view_document(
    view: &TaskView,
    names: &[String],
    precision: Precision,
    as_of: Option<AsOfDocument>,
    request_id: String,
) -> TaskDocument {
    let waiting_for = view.waiting_for.as_ref().map(|reason| precision.waiting_for(reason));
    TaskDocument {
        success: Some(!view.task.status().is_failure()),
        proof: view.proof.as_ref().map(hex::encode),
        snarkjs: view.proof.as_ref().and_then(|proof| snarkjs_result(&view.task, proof)),
        waiting_for: waiting_for.as_ref().map(waiting_for_text),
        queue_position: view.queue_position,
        as_of,
        request_id: Some(request_id),
        ..record_document(&view.task, names, precision)
    }
}

/// One of several tasks, with its proof.
pub(crate) fn result_document(
    state: &AppState,
    timing_visibility: &TimingVisibility,
    view: &TaskView,
) -> TaskDocument {
    let names = input_names(&state.circuits, &view.task);
    let document =
        view_document(view, &names, timing_visibility.of(&view.task), None, String::new());
    TaskDocument {
        success: None,
        request_id: None,
        ..with_facts(document, &state.circuits, &view.task)
    }
}

/// Adds what the ledger knows about a task besides its record.
pub(super) fn with_facts(
    document: TaskDocument,
    circuits: &CircuitService,
    task: &Task,
) -> TaskDocument {
    let circuit_version = circuits.version_name(&task.circuit, Some(task));
    let outputs_checked = circuits.are_outputs_checked(task);
    TaskDocument { circuit_version, outputs_checked, ..document }
}

/// The task that a submission has waited for.
pub(super) fn submission_document(
    state: &AppState,
    timing_visibility: &TimingVisibility,
    view: &TaskView,
    id: RequestId,
) -> TaskDocument {
    let success = Some(!view.task.status().is_failure());
    TaskDocument {
        success,
        request_id: Some(id.0),
        ..result_document(state, timing_visibility, view)
    }
}

/// A task as an element of a list.
fn record_document(task: &Task, names: &[String], precision: Precision) -> TaskDocument {
    let is_exact = precision.is_exact();
    let spec = catalog::find(task.circuit.as_str());
    let public_inputs: IndexMap<_, _> = named_inputs(task, names).into_iter().collect();
    let (error, error_code) = failure(task).unzip();
    let latest = task.attempts.last();
    let started_at = task
        .lease()
        .map_or(latest.and_then(|attempt| attempt.started_at), |lease| lease.started_at);
    let (verifying_key, timings_ms) = match &task.state {
        TaskState::Completed { verifying_key, timings, .. } => {
            (Some(verifying_key.to_string()), Some(timings_document(timings)))
        }
        _ => (None, None),
    };
    TaskDocument {
        task_id: task.id.to_string(),
        status: task.status().into(),
        circuit_type: spec.map(|spec| spec.kind.as_str().to_owned()),
        circuit: task.circuit.name().to_owned(),
        merkle_root: public_inputs.get("merkle_root").cloned(),
        public_inputs,
        verifying_key,
        pinned_verifying_key: task.pinned_key.map(|key| key.to_string()),
        attempts: task.latest_attempt.0,
        max_attempts: task.max_attempts,
        attempt_history: history(task, precision),
        error,
        error_code: error_code.map(str::to_owned),
        worker_id: worker(task),
        priority: task.priority.into(),
        summary: task.summary.as_ref().map(ToString::to_string),
        created_at: precision.text(task.created_at),
        started_at: started_at.map(|at| precision.text(at)),
        completed_at: task.finished_at().map(|at| precision.text(at)),
        deadline: task.deadline.map(|at| precision.text(at)),
        timings_ms: timings_ms.filter(|_| is_exact),
        steps_ms: steps_document(task).filter(|_| is_exact),
        cpu_ms: task.cpu_us.filter(|_| is_exact).map(whole_ms),
        gpu_ms: (is_exact && task.gpu_us > 0).then_some(whole_ms(task.gpu_us)),
        submitted_by: task.submitted_by.as_ref().map(ToString::to_string),
        meta: meta(&task.labels),
        keep_inputs: (!task.keeps_inputs).then_some(false),
        ..TaskDocument::default()
    }
}

/// An ended task as webhooks show it: with the fields that an admin gets, because only admins
/// add webhooks.
pub(crate) fn ended_task(circuits: &CircuitService, ended: &EndedTask) -> Value {
    let EndedTask { task, proof } = ended;
    let record = record_document(task, &input_names(circuits, task), Precision::Exact);
    let document = TaskDocument {
        proof: proof.as_ref().map(hex::encode),
        snarkjs: proof.as_ref().and_then(|proof| snarkjs_result(task, proof)),
        ..with_facts(record, circuits, task)
    };
    // Texts and numbers always serialise.
    serde_json::to_value(document).unwrap_or_default()
}

pub(crate) fn meta(labels: &Labels) -> BTreeMap<String, String> {
    labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The names of the public inputs. Empty if this node does not know the circuit.
pub(crate) fn input_names(circuits: &CircuitService, task: &Task) -> Vec<String> {
    if let Some(spec) = catalog::find(task.circuit.as_str()) {
        return spec.public_inputs.iter().map(|name| (*name).to_owned()).collect();
    }
    circuits.public_names_of(task).unwrap_or_default()
}

/// The names and the public inputs, in the circuit's order. Inputs of a circuit that this node does
/// not know are numbered. Until there is a proof, the outputs may be missing, which are the first.
pub(crate) fn named_inputs(task: &Task, names: &[String]) -> Vec<(String, String)> {
    let missing = names.len().saturating_sub(task.public_inputs.len());
    let inputs = task.public_inputs.iter().enumerate();
    inputs
        .map(|(position, input)| {
            let name = names.get(missing + position).cloned();
            (name.unwrap_or_else(|| format!("input_{position}")), format!("0x{input}"))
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
        FailureReason::AttemptsExhausted => {
            let text = match task.attempts_used {
                1 => "the only attempt failed".to_owned(),
                count => format!("all {count} attempts failed"),
            };
            (with_last_cause(&text, task), "attempts_exhausted")
        }
        FailureReason::DeadlinePassed => {
            (with_last_cause("the deadline passed", task), "deadline_passed")
        }
        FailureReason::Permanent(cause) => (cause.message().to_owned(), cause.kind.as_str()),
    })
}

/// Adds why the latest failed attempt has failed. Many callers get only this text, and no history.
pub(crate) fn with_last_cause(text: &str, task: &Task) -> String {
    let cause = task.attempts.iter().rev().find_map(|attempt| match &attempt.end.as_ref()?.1 {
        AttemptEnd::Failed(cause) => Some((cause.kind.as_str(), cause.message())),
        AttemptEnd::WorkerLost => Some(("worker_lost", "the worker was lost")),
        AttemptEnd::LeaseExpired => Some(("lease_expired", "the worker did not answer in time")),
        _ => None,
    });
    match cause {
        Some((code, message)) => format!("{text}; the last cause was {code}: {message}"),
        None => text.to_owned(),
    }
}

/// The attempts. Empty if every attempt is still running or has succeeded, because the task itself
/// then says enough.
fn history(task: &Task, precision: Precision) -> Vec<AttemptDocument> {
    let is_plain =
        |attempt: &AttemptRecord| matches!(attempt.end, None | Some((_, AttemptEnd::Completed)));
    if task.attempts.iter().all(is_plain) {
        return Vec::new();
    }
    task.attempts.iter().map(|record| attempt(record, precision)).collect()
}

pub(super) fn attempt(record: &AttemptRecord, precision: Precision) -> AttemptDocument {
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
        granted_at: precision.text(record.granted_at),
        started_at: record.started_at.map(|at| precision.text(at)),
        ended_at: ended_at.map(|at| precision.text(at)),
        outcome: outcome.to_owned(),
        cause: cause.map(|cause| cause.kind.as_str().to_owned()),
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
        WaitingFor::DedicatedWorker(circuit) => format!(
            "a worker that is dedicated to this tenant and proves circuit {}; none is active",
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

#[cfg(test)]
pub(crate) mod tests;
