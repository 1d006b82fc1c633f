//! The page of one task.

use super::task_list::name;
use super::timeline::{Part, Timeline};
use super::words::{ago, attempt_end, count, decimal, duration, exact_duration, sentence};
use super::{Section, Viewer, copy_button, download, page, steps, value};
use crate::access::Caller;
use crate::api::formats::{DevKey, contract, is_dev};
use crate::api::proofs::{FinishedProof, key_of_task};
use crate::api::tasks::document::{failure, input_names, named_inputs, waiting_for_text, whole_ms};
use crate::api::tasks::task_id;
use crate::oversight::Scope;
use crate::problem::{Problem, ProblemCode};
use crate::request::rfc3339;
use crate::state::AppState;
use crate::timing::{Precision, TimingVisibility};
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use serde_json::json;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetTask, TaskView};
use zkpnet_export::{evm, snarkjs};
use zkpnet_ledger::{Forecast, KeyRole, Task, TaskState, TaskStatus, UnixMillis};

pub(crate) async fn one(
    request: HttpRequest,
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let task = task_id(&path)?;
    let consistency = Consistency::Linearizable;
    let scope = Scope::of_task(&request, &state, caller, task, consistency).await?;
    let get = GetTask { tenant: scope.reader.tenant, task, consistency };
    let view = state.tasks.get(get).await?;
    let forecast = match view.task.is_open() {
        true => state.tasks.explain(get).await?.1,
        false => Forecast::default(),
    };
    // The page has all of a failure, but a proof must be downloaded.
    if view.proof.is_none() {
        crate::api::tasks::note_received(&request, &state, &view);
    }
    let now = state.raft.now();
    let viewer = Viewer::new(caller, &state);
    let timing_visibility = TimingVisibility::new(&request, &state, caller);
    let precision = timing_visibility.of(&view.task);
    let names = input_names(&state.circuits, &view.task);
    let signals = named_inputs(&view.task, &names);
    let has_contract =
        key_of_task(&state, &view.task).ok().flatten().is_some_and(|key| !is_dev(&key));
    let main = html! {
        (head(&view, &forecast, now, &scope, &timing_visibility))
        p.said #said role="status" data-keep {}
        @if precision.is_exact() {
            (course(&view.task, now))
            (steps::section(&view.task))
        } @else {
            (attempts(&view.task))
        }
        @if !signals.is_empty() { (public_signals(&signals)) }
        @if scope.foreign.is_none() { (proof(&view, &signals, has_contract)) }
        (details(&view, precision))
    };
    Ok(page(&name(&view.task), Section::Tasks, &viewer, main))
}

/// What has become of the task, and what can be done with it.
fn head(
    view: &TaskView,
    forecast: &Forecast,
    now: UnixMillis,
    scope: &Scope,
    timing_visibility: &TimingVisibility,
) -> Html {
    let task = &view.task;
    let took = exact_duration(Timeline::from_task(task, now).total_ms);
    let precision = timing_visibility.of(task);
    let ended = |word: &str, link: &str| match precision {
        Precision::Exact => format!("{word} {link} {took}"),
        Precision::Coarse => word.to_owned(),
    };
    let (title, why) = match &task.state {
        TaskState::Completed { .. } => (ended("Completed", "in"), None),
        TaskState::Failed { .. } => {
            (ended("Failed", "after"), failure(task).map(|failure| failure.0))
        }
        TaskState::Cancelled { .. } => (ended("Cancelled", "after"), None),
        TaskState::Leased(lease) if lease.started_at.is_none() => {
            (format!("Assigned to {}", lease.worker), None)
        }
        TaskState::Leased(lease) => (format!("{} makes the proof", lease.worker), None),
        TaskState::Pending { .. } => {
            let reason = forecast.waiting_for.as_ref().map(|reason| precision.waiting_for(reason));
            ("Waiting".to_owned(), reason.as_ref().map(waiting_for_text))
        }
    };
    let ahead = forecast.tasks_ahead.filter(|ahead| *ahead > 0);
    let ahead = ahead.map(|ahead| format!("{} before it. ", count(ahead, "task")));
    let soon = forecast.ends_in_ms.map(|ms| timing_visibility.overall.estimate_ms(ms));
    let soon = soon.map(|ms| format!("Probably completed in {}.", duration(ms)));
    let class = if task.status() == TaskStatus::Failed { "bad" } else { "quiet" };
    let button = |class: &str, action: &str, text: &str| {
        html! { button.(class) data-do=(action) data-task=(task.id) { (text) } }
    };
    let can_change = scope.reader.role >= KeyRole::Prove;
    let button = match task.status() {
        TaskStatus::Completed if scope.foreign.is_none() => button("main", "verify", "Verify here"),
        TaskStatus::Failed if can_change => button("", "retry", "Submit again"),
        status if status.is_open() && can_change => button("danger", "cancel", "Cancel"),
        _ => html! {},
    };
    html! {
        .title #title {
            div {
                h1 { (title) }
                @if let Some(why) = why { p.(class) { (sentence(&why)) "." } }
                p { (ahead.unwrap_or_default()) (soon.unwrap_or_default()) }
                p {
                    (name(task)) ", "
                    @if let Some(tenant) = &scope.foreign {
                        (task.circuit.name()) " of the tenant "
                        a href={ "/tasks?tenant=" (tenant) } { (tenant) }
                    } @else {
                        a href={ "/circuits/" (task.circuit.name()) } { (task.circuit.name()) }
                    }
                    ", submitted " (ago(now, precision.time(task.created_at)))
                }
            }
            .do.needs-js { (button) }
        }
    }
}

/// The task's steps, as a bar with a legend and as a list.
fn course(task: &Task, now: UnixMillis) -> Html {
    let timeline = Timeline::from_task(task, now);
    let position = |ms: u64| ms * 1000 / timeline.total_ms.max(1);
    let total = if task.is_open() { "Total so far " } else { "Total " };
    let bar = html! {
        figcaption {
            span { (total) b { (exact_duration(timeline.total_ms)) } }
            @for part in Part::ALL {
                @let ms = timeline.sum_ms(part);
                @if ms > 0 {
                    span.key.(part.class()) { (part.name()) " " b { (exact_duration(ms)) } }
                }
            }
        }
        svg viewBox="0 0 1000 10" preserveAspectRatio="none" aria-hidden="true" {
            @for step in &timeline.steps {
                @let from = position(step.begin_ms);
                @let to = position(step.begin_ms + step.length_ms);
                rect.(step.part.class()) x=(from) width=(to - from) height="10" {}
            }
        }
    };
    html! {
        section.course #course {
            .head { h2 { "What happened" } span { "submitted " (clock(task.created_at)) } }
            figure.plot { (bar) }
            ol.events { @for step in &timeline.steps { li {
                span { (exact_duration(step.length_ms)) }
                div {
                    (step.part.name())
                    @if let Some(attempt) = step.attempt {
                        @let (text, class) = attempt_end(attempt);
                        p.(class) { (attempt.worker) ": " (text) }
                    }
                }
            } } }
        }
    }
}

/// What happened, for a viewer who may not see how long it took.
fn attempts(task: &Task) -> Html {
    html! {
        section.course #course {
            .head { h2 { "What happened" } }
            @for attempt in &task.attempts {
                @let (text, class) = attempt_end(attempt);
                p.(class) { (attempt.worker) ": " (text) }
            }
            p.empty { "Only the task's submitter and admins see how long it took." }
        }
    }
}

/// A date and time, to the second.
fn clock(at: UnixMillis) -> Html {
    let exact = rfc3339(at);
    let time = exact.split('.').next().unwrap_or_default().replace('T', " ");
    html! { time datetime=(exact) title=(exact) { (time) " UTC" } }
}

/// Signals in decimal, as in `public.json`. Large ones are hashes, which people also know in hex.
fn public_signals(signals: &[(String, String)]) -> Html {
    html! {
        section #signals {
            .head { h2 { "Public signals" } }
            dl.facts { @for (name, signal) in signals {
                @let number = decimal(signal).unwrap_or_else(|| signal.clone());
                dt { (name) }
                dd { (value(&number)) @if number.parse::<u64>().is_err() { (value(signal)) } }
            } }
        }
    }
}

/// The files of the proof, and what the script needs to verify it.
fn proof(view: &TaskView, signals: &[(String, String)], has_contract: bool) -> Html {
    let (TaskState::Completed { verifying_key, .. }, Some(proof)) = (&view.task.state, &view.proof)
    else {
        return html! {};
    };
    let values = Vec::from_iter(signals.iter().map(|(_, value)| decimal(value)));
    let request = json!({
        "circuit": verifying_key.to_string(),
        "proof": hex::encode(proof),
        "public_inputs": values,
    });
    let command = "snarkjs groth16 verify verification_key.json public.json proof.json";
    let files = FILES.into_iter().filter(|file| has_contract || *file != "Verifier.sol");
    html! {
        section #proof data-verify=(request) {
            .head { h2 { "Proof" } }
            .files { @for file in files {
                a.button href={ "/tasks/" (view.task.id) "/" (file) } { (file) }
            } }
            .command { code { (command) } (copy_button()) }
        }
    }
}

fn details(view: &TaskView, precision: Precision) -> Html {
    let task = &view.task;
    html! {
        section #details {
            .head { h2 { "Details" } }
            dl.facts {
                dt { "Task" } dd { (value(&task.id.to_string())) }
                @for (name, label) in view.task.labels.iter() { dt { (name) } dd { (label) } }
                @if let TaskState::Completed { verifying_key, .. } = &task.state {
                    dt { "Verifying key" } dd { (value(&verifying_key.to_string())) }
                }
                @if let Some(key) = task.pinned_key {
                    dt { "Pinned to key" } dd { (value(&key.to_string())) }
                }
                @if let Some(at) = task.deadline {
                    dt { "Deadline" } dd { (clock(precision.time(at))) }
                }
                @if let Some(caller) = &task.submitted_by { dt { "Submitted by" } dd { (caller) } }
                @if let Some(us) = task.cpu_us.filter(|_| precision.is_exact()) {
                    dt { "CPU time" } dd { (exact_duration(whole_ms(us))) }
                }
                @if precision.is_exact() && task.gpu_us > 0 {
                    dt { "GPU time" } dd { (exact_duration(whole_ms(task.gpu_us))) }
                }
                dt { "Failed attempts" }
                dd { (task.attempts_used) " of at most " (task.max_attempts) }
            }
        }
    }
}

/// The files of a proof, for snarkjs and for Ethereum.
const FILES: [&str; 5] =
    ["proof.json", "public.json", "verification_key.json", "Verifier.sol", "calldata.txt"];

pub(crate) async fn file(
    request: HttpRequest,
    path: web::Path<(String, String)>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let (task, file) = path.into_inner();
    let task = task_id(&task)?;
    let consistency = Consistency::Linearizable;
    let view = state.tasks.get(GetTask { tenant: caller.tenant, task, consistency }).await?;
    let no_proof = || Problem::new(ProblemCode::NoProof, "the task has no proof");
    let FinishedProof { key, proof, signals } =
        FinishedProof::of(&state, &view)?.ok_or_else(no_proof)?;
    let (kind, content) = match file.as_str() {
        "proof.json" => ("application/json", snarkjs::proof_json(&proof)),
        "public.json" => ("application/json", snarkjs::public_json(&signals)),
        "verification_key.json" => {
            ("application/json", snarkjs::verification_key_json(key.points()))
        }
        "Verifier.sol" => {
            let registered = key_of_task(&state, &view.task)?.ok_or_else(no_proof)?;
            ("text/plain", contract(key.points(), &registered, DevKey::from_request(&request)?)?)
        }
        "calldata.txt" => {
            ("text/plain", format!("0x{}", hex::encode(evm::calldata(&proof, &signals))))
        }
        _ => return Err(Problem::new(ProblemCode::UnknownPath, "the proof has no such file")),
    };
    if ["proof.json", "calldata.txt"].contains(&file.as_str()) {
        crate::api::tasks::note_received(&request, &state, &view);
    }
    Ok(download(&file, kind, content))
}
