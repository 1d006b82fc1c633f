//! The start page. Trouble comes first: the findings, waiting tasks, failures and workers. The
//! charts follow.

use super::circuit_names::{CircuitNames, first_step, is_own};
use super::headline::{self, Health, needs_help};
use super::history::History;
use super::tenants::{self, tasks_link};
use super::time_range::TimeRange;
use super::words::{ago, count, duration, failure_text, number, sentence};
use super::{Viewer, coordinators, times};
use crate::api::tasks::document::waiting_for_text;
use crate::api::workers::{gpu_document, restriction_document};
use crate::problem::Problem;
use crate::state::AppState;
use crate::timing::TimingVisibility;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use zkpnet_actors::coordinator::tasks::{ArchiveView, HealthView, WorkerView};
use zkpnet_ledger::{
    CircuitId, FleetMember, Ledger, Queue, TenantId, UnixMillis, WaitingFor, WorkerState,
};

/// How many workers are shown, and how many keys of each.
const WORKERS_MAX: usize = 40;
const KEYS_MAX: usize = 6;
/// How many queues are shown, and how many kinds of failures.
const ROWS_MAX: usize = 8;
/// A larger capacity of a worker is shown in numbers only.
const SLOTS_DRAWN_MAX: u64 = 16;
/// How long a lost worker is shown.
const LOST_SHOWN_MS: u64 = 3_600_000;
/// How long the page waits for the keys that workers hold. It must still appear if the leader's
/// actors hang.
const FLEET_LIMIT: Duration = Duration::from_secs(1);

pub(super) async fn main(
    viewer: &Viewer,
    timing_visibility: &TimingVisibility,
    state: &AppState,
    range: TimeRange,
) -> Result<Html, Problem> {
    let sees_all = viewer.caller.is_operator && state.raft.with_ledger(Ledger::has_other_tenants);
    let tenant = (!sees_all).then_some(viewer.caller.tenant);
    let (history, _guard) = History::read(state, timing_visibility, tenant, range).await?;
    let health = Health::read(viewer, state, &history).await?;
    let mut workers = html! {};
    let mut last = html! {};
    if viewer.sees_cluster() {
        let fleet = if health.view.raft.is_leader {
            let fleet = tokio::time::timeout(FLEET_LIMIT, state.workers.fleet()).await;
            fleet.ok().and_then(Result::ok).unwrap_or_default()
        } else {
            Vec::new()
        };
        workers = shown_workers(history.activity.now, state.tasks.workers().await?, &fleet);
        let leader = state.raft.status().leader;
        let leader = leader.filter(|_| health.view.raft.leader_address.is_some());
        let members = state.cluster.member_count() as u64;
        let leader = leader.map(|leader| leader.name);
        workers = html! { (workers) (coordinators::section(&health.members, leader.as_deref())) };
        last = members_line(members, leader, &health.view);
    }
    let names = CircuitNames::read(state, viewer.caller.tenant);
    Ok(html! {
        (headline::section(viewer, &history, &health))
        .pair #now { (waiting(&history, are_all_paused(&health.view))) (failures(&history)) }
        (tenants::section(&history))
        (workers)
        (times::throughput(&history))
        section #circuits {
            .head { h2 { "Times by circuit" } a href="/circuits" { "All circuits" } }
            @if names.own.is_empty() && !sees_all { (first_step(viewer)) }
            (times::circuit_table(&history, &names.own))
        }
        (last)
    })
}

/// Paused workers count as active, too.
const fn are_all_paused(health: &HealthView) -> bool {
    health.workers.paused > 0 && health.workers.paused >= health.workers.active
}

/// What waits, and for what. The queues that need an operator come first, then users' circuits.
fn waiting(history: &History, are_all_paused: bool) -> Html {
    let activity = &history.activity;
    let row = |queue: &Queue| {
        let (reason, is_bad) = match &queue.waiting_for {
            WaitingFor::FreeWorker if are_all_paused => ("All workers are paused".into(), true),
            reason => (sentence(&waiting_for_text(reason)), needs_help(reason)),
        };
        html! {
            span.count { (number(queue.tasks)) }
            span.grow.bad[is_bad] {
                (reason) br; (tasks_link(history, queue.tenant, "pending", &queue.circuit))
            }
            span.aside { "first one " (ago(activity.now, queue.since)) }
        }
    };
    let mut queues: Vec<&Queue> = activity.queues.iter().collect();
    queues.sort_by_cached_key(|queue| {
        (!needs_help(&queue.waiting_for), !is_own(&queue.circuit), Reverse(queue.tasks))
    });
    let hidden = queues.iter().skip(ROWS_MAX).map(|queue| queue.tasks).sum();
    let queued: u64 = queues.iter().map(|queue| queue.tasks).sum();
    let all = activity.usage.open_tasks.saturating_sub(activity.usage.running);
    html! {
        section {
            .head {
                h2 { "Waiting now" }
                @if all > 0 { a href=(all_tasks(history, "pending")) { (count(all, "task")) } }
            }
            ul.rows {
                @for queue in queues.iter().take(ROWS_MAX) { li { (row(queue)) } }
                (rest(hidden, "In the queues of other circuits"))
                (rest(all.saturating_sub(queued), "Another attempt, after a failure"))
                @if all == 0 { li.empty { "The queue is empty." } }
            }
        }
    }
}

/// The failures by circuit and cause. Users' circuits come first, then the most frequent.
fn failures(history: &History) -> Html {
    let mut causes: BTreeMap<(&CircuitId, TenantId, &str), (u64, UnixMillis)> = BTreeMap::new();
    for (ending, cause) in history.failures() {
        let (failures, latest) = causes.entry((&ending.circuit, ending.tenant, cause)).or_default();
        *failures += 1;
        *latest = ending.at.max(*latest);
    }
    let all: u64 = causes.values().map(|(failures, _)| failures).sum();
    let mut causes: Vec<_> = causes.into_iter().collect();
    causes.sort_by_cached_key(|((circuit, ..), (count, _))| (!is_own(circuit), Reverse(*count)));
    let hidden = causes.iter().skip(ROWS_MAX).map(|(_, (failures, _))| failures).sum();
    causes.truncate(ROWS_MAX);
    html! {
        section {
            .head {
                h2 { "Failures in the last " (history.range.words) }
                @if all > 0 { a href=(all_tasks(history, "failed")) { (count(all, "task")) } }
            }
            ul.rows {
                @for ((circuit, tenant, cause), (failures, latest)) in causes {
                    li {
                        span.count.bad { (number(failures)) }
                        span.grow {
                            (failure_text(cause)) br;
                            (tasks_link(history, tenant, "failed", circuit))
                        }
                        span.aside { (ago(history.activity.now, latest)) }
                    }
                }
                (rest(hidden, "Other circuits and causes"))
                @if all == 0 { li.empty { "No failure in this time." } }
            }
        }
    }
}

/// A list has the tasks of one tenant. So a total of all tenants leads to their rows.
fn all_tasks(history: &History, status: &str) -> String {
    match history.activity.tenants.is_empty() {
        true => format!("/tasks?status={status}"),
        false => "#tenants".to_owned(),
    }
}

/// A row for the tasks that have no row of their own.
fn rest(tasks: u64, text: &str) -> Html {
    html! { @if tasks > 0 { li { span.count { (number(tasks)) } span.grow { (text) } } } }
}

/// The workers: the paused ones first, then the lost ones, then the busiest.
fn shown_workers(now: UnixMillis, mut workers: Vec<WorkerView>, fleet: &[FleetMember]) -> Html {
    let is_gone = |at: UnixMillis| now.0.saturating_sub(at.0) > LOST_SHOWN_MS;
    workers.retain(|view| !view.worker.lost_at.is_some_and(is_gone));
    workers.sort_by_key(|view| {
        (view.paused.is_none(), view.worker.state != WorkerState::Lost, Reverse(view.held))
    });
    let hidden = workers.len().saturating_sub(WORKERS_MAX);
    html! {
        section #workers {
            .head { h2 { "Workers" } }
            table {
                @if !workers.is_empty() {
                    thead { tr {
                        th { "Worker" } th { "Load" } th { "Keys in memory" } th.wide { "Version" }
                    } }
                }
                tbody { @for other in workers.iter().take(WORKERS_MAX) { (worker(now, other, fleet)) } }
            }
            @if hidden > 0 { p.empty { "and " (count(hidden as u64, "more worker")) } }
            @if workers.is_empty() { p.empty { "No worker has registered." } }
        }
    }
}

fn worker(now: UnixMillis, view: &WorkerView, fleet: &[FleetMember]) -> Html {
    let WorkerView { worker, restriction, held, paused, paused_circuits, gpus } = view;
    let trouble = match (worker.state, paused) {
        (WorkerState::Lost | WorkerState::Left, _) => {
            let at = worker.lost_at.unwrap_or(now);
            Some(("lost", html! { span.more.bad { "lost " (ago(now, at)) } }))
        }
        (WorkerState::Draining, _) => {
            Some(("draining", html! { span.more { "finishes its tasks, takes no new ones" } }))
        }
        (WorkerState::Active, Some(paused)) => {
            let rest = duration(paused.until.0.saturating_sub(now.0));
            let failures = count(paused.failures.into(), "failure");
            let why = format!("gets no tasks for {rest}, after {failures}: {}", paused.reason);
            Some(("paused", html! { span.more.bad { (why) } }))
        }
        (WorkerState::Active, None) => None,
    };
    let capacity = u64::from(worker.capacity);
    let slots = if capacity <= SLOTS_DRAWN_MAX { capacity } else { 0 };
    let member = fleet.iter().find(|member| member.worker == worker.id);
    html! {
        tr {
            td.name { (worker.id) @if let Some((_, why)) = &trouble { (why) }
                @if let Some(view) = restriction {
                    span.more.bad[!view.missing_tenants.is_empty()] {
                        "only for " (restriction_document(view))
                    }
                }
                @for (circuit, paused) in paused_circuits {
                    span.more.bad { "paused for " (circuit.public_name()) ": " (paused.reason) }
                }
                @for gpu in gpus { span.more.bad[gpu.fault.is_some()] { (gpu_document(gpu)) } }
            }
            td.load {
                // Empty slots would say that the worker takes tasks.
                @if let Some((state, _)) = &trouble {
                    b.tag.(state) { (state) }
                    @if *held > 0 { " " (count(*held, "task")) }
                } @else {
                    span aria-hidden="true" { @for slot in 0..slots { i.on[slot < *held] {} } }
                    (held) " of " (capacity)
                }
            }
            td.quiet { (member.map(held_keys).unwrap_or_default()) }
            td.wide.quiet { (worker.version) }
        }
    }
}

/// Users' circuits come first. Operators see that a tenant's key is loaded, but not which one.
fn held_keys(member: &FleetMember) -> String {
    let keys = member.held_keys.iter().map(|circuit| (!is_own(circuit), circuit.public_name()));
    let keys: BTreeSet<_> = keys.collect();
    let shown: Vec<&str> = keys.iter().take(KEYS_MAX).map(|(_, name)| &**name).collect();
    match keys.len() - shown.len() {
        0 => shown.join(", "),
        hidden => format!("{} and {hidden} more", shown.join(", ")),
    }
}

/// The members, the leader and the archive, in one line.
fn members_line(members: u64, leader: Option<String>, health: &HealthView) -> Html {
    let leader = match leader {
        Some(leader) => html! { b.name { (leader) } " leads" },
        None => html! { b.bad { "none leads" } },
    };
    html! {
        p.last #last {
            span { (count(members, "member")) ", " (leader) }
            span { (archive(&health.archive)) }
            span { "version " (env!("CARGO_PKG_VERSION")) }
        }
    }
}

fn archive(view: &ArchiveView) -> Html {
    let ArchiveView { is_configured, lag, error, .. } = view;
    match (error, is_configured, lag) {
        (Some(error), ..) => html! { span.bad { "archive: " (error) } },
        (None, false, _) => html! { "no archive" },
        (None, true, 0) => html! { "the archive is up to date" },
        (None, true, lag) => html! { "the archive still lacks " (count(*lag, "item")) },
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::tests::{NOW, hour_with, proof};
    use super::super::history::{End, Ending};
    use super::*;
    use zkpnet_ledger::{Incarnation, Worker, WorkerId};
    use zkpnet_raft::{GpuFacts, PausedWorker};

    fn busy_worker(number: usize) -> WorkerView {
        let worker = Worker {
            id: WorkerId::new(&format!("worker-{number}")).unwrap(),
            incarnation: Incarnation(1),
            session: 1,
            capacity: 4,
            circuits: Vec::new(),
            version: "0.2.0".into(),
            state: WorkerState::Active,
            registered_at: NOW,
            lost_at: None,
        };
        WorkerView {
            worker,
            restriction: None,
            held: 2,
            paused: None,
            paused_circuits: Vec::new(),
            gpus: Vec::new(),
        }
    }

    #[test]
    fn a_paused_worker_comes_first_and_shows_no_free_slots() {
        let mut workers: Vec<WorkerView> = (0..=WORKERS_MAX).map(busy_worker).collect();
        let last = workers.last_mut().unwrap();
        let worker = last.worker.id.clone();
        let until = NOW.plus(40_000);
        last.paused = Some(PausedWorker { worker, failures: 3, reason: "<disk>".into(), until });
        last.held = 0;
        let fault = Some("hang".into());
        last.gpus.push(GpuFacts { name: "<T4>".into(), faults: 1, fault, ..GpuFacts::default() });
        let page = shown_workers(NOW, workers, &[]).into_string();
        let first = page.split("<tbody>").nth(1).unwrap().split("</tr>").next().unwrap();
        assert!(first.contains("no tasks for 40 s, after 3 failures: &lt;disk&gt;"), "{first}");
        assert!(first.contains("(&lt;T4&gt;), 0.0 of 0 GiB, 1 fault, failing: hang"), "{first}");
        assert!(first.contains(">paused</b>") && !first.contains("</i>"), "{first}");
    }

    #[test]
    fn the_lists_of_queues_and_failures_are_short_and_begin_with_users_circuits() {
        let mut names: Vec<String> = (0..1_000).map(|number| format!("z{number}:v1")).collect();
        names.push("merkle-poseidon-4".into());
        let failed =
            |name: &String| Ending { end: End::Failed("worker_lost"), ..proof(name, 5, 5) };
        let mut history = hour_with(names.iter().map(failed).collect());
        let queue = |name: &String| {
            let circuit = CircuitId::new(name).unwrap();
            Queue {
                tenant: TenantId::DEFAULT,
                circuit,
                tasks: 1,
                since: NOW,
                waiting_for: WaitingFor::FreeWorker,
            }
        };
        history.activity.queues = names.iter().rev().map(queue).collect();
        history.activity.usage.open_tasks = 1_001;
        for list in [waiting(&history, false), failures(&history)].map(Html::into_string) {
            assert_eq!(list.matches("<li>").count(), ROWS_MAX + 1);
            assert!(list.contains(">993<") && !list.contains("merkle"), "{list}");
        }
        let paused = waiting(&history, true).into_string();
        assert!(paused.contains("All workers are paused") && !paused.contains("free"), "{paused}");
    }
}
