//! The start page: one sentence about the service, then proofs, waiting tasks, failures, workers
//! and circuits.

use super::Viewer;
use super::circuit_pages::table;
use super::markup::{Html, html};
use super::plot::{End, Ending, Plot, percentile};
use super::words::{ago, count, duration, failure_text, number, sentence};
use crate::actors::tasks::{Activity, ArchiveView, HealthView, WorkerView};
use crate::http::api::circuits::known;
use crate::http::api::tasks::read::waiting_for_text;
use crate::http::problem::Problem;
use crate::http::state::AppState;
use crate::ledger::{
    AttemptEnd, AttemptRecord, CircuitId, FailureReason, FleetMember, Queue, Task, TaskState,
    UnixMillis, WaitingFor, WorkerState,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time that the plots show.
const PERIOD: Duration = Duration::from_secs(3600);
/// How many of the latest proofs say how long the next one takes.
const SAMPLES: usize = 15;
/// How many workers and circuits are shown.
const WORKERS_MAX: usize = 40;
const CIRCUITS_MAX: usize = 8;
/// A larger capacity of a worker is shown in numbers only.
const SLOTS_DRAWN_MAX: u64 = 16;
/// How long a lost worker is shown.
const LOST_SHOWN_MS: u64 = 3_600_000;

pub(super) async fn main(viewer: &Viewer, state: &AppState) -> Result<Html, Problem> {
    let mut activity = state.tasks.activity(viewer.caller.tenant, PERIOD, ending).await?;
    activity.ended.sort_unstable_by_key(|ending| Reverse(ending.at));
    let health = state.tasks.health().await?;
    let (mut workers, mut last) = (None, None);
    if viewer.sees_cluster() {
        let fleet = match &state.workers {
            Some(workers) if health.raft.is_leader => workers.fleet().await.unwrap_or_default(),
            _ => Vec::new(),
        };
        workers = Some(shown_workers(activity.now, state.tasks.workers().await?, &fleet));
        let leader = state.raft.as_ref().and_then(|raft| raft.status().leader);
        let leader = leader.filter(|_| health.raft.leader_address.is_some());
        let members = state.cluster.member_count() as u64;
        last = Some(members_line(members, leader.map(|leader| leader.name), &health));
    }
    let mut circuits = known(state, &viewer.caller).await?;
    let all = circuits.len() as u64;
    circuits.retain(|circuit| circuit.has_key || circuit.circuit_type == "circom");
    circuits.truncate(CIRCUITS_MAX);
    let none = html!("<p class='empty'>A circuit gets its key with its first task.</p>");
    let circuits = if circuits.is_empty() { none } else { table(&circuits) };
    Ok(html!(
        "{}{}<div class='pair' id='now'>{}{}</div>{}\
         <section id='circuits' class='brief'><div class='head'><h2>Circuits</h2>\
         <a href='/circuits'>All {}</a></div>{}</section>{}",
        first(&activity, &health),
        plots(&activity),
        waiting(&activity),
        failures(&activity),
        workers,
        all,
        circuits,
        last
    ))
}

fn ending(task: &Task) -> Ending {
    let (end, proving_ms) = match &task.state {
        TaskState::Completed { timings, .. } => {
            (End::Proved, timings.proving_ms.saturating_add(timings.verifying_ms))
        }
        TaskState::Failed { reason, .. } => (End::Failed(cause(reason, &task.attempts)), 0),
        _ => (End::Cancelled, 0),
    };
    let at = task.finished_at().unwrap_or(task.created_at);
    Ending { at, end, took_ms: at.0.saturating_sub(task.created_at.0), proving_ms }
}

/// The kind of a failure. If all attempts failed, that of the latest.
fn cause(reason: &FailureReason, attempts: &[AttemptRecord]) -> &'static str {
    let of_attempt = |attempt: &AttemptRecord| match &attempt.end {
        Some((_, AttemptEnd::Failed(cause))) => Some(cause.kind.as_str()),
        Some((_, AttemptEnd::WorkerLost)) => Some("worker_lost"),
        Some((_, AttemptEnd::LeaseExpired)) => Some("lease_expired"),
        _ => None,
    };
    match reason {
        FailureReason::Permanent(cause) => cause.kind.as_str(),
        FailureReason::DeadlinePassed => "deadline_passed",
        FailureReason::AttemptsExhausted => {
            attempts.iter().rev().find_map(of_attempt).unwrap_or("attempts_exhausted")
        }
    }
}

/// The sentence that says how things are.
fn first(activity: &Activity<Ending>, health: &HealthView) -> Html {
    let queued: u64 = activity.queues.iter().map(|queue| queue.tasks).sum();
    let running = activity.usage.running;
    let waiting = activity.usage.open_tasks.saturating_sub(running);
    let has_recent = activity.ended.iter().any(|ending| {
        ending.end == End::Proved && activity.now.0.saturating_sub(ending.at.0) < 60_000
    });
    let is_stuck = queued > 0 && activity.queues.iter().all(|queue| needs_help(&queue.waiting_for));
    let usual = usual_ms(&activity.ended);
    let next = activity.queue_ends_in_ms.or(usual.filter(|_| queued == 0));
    let next = next.map(|ms| format!("A new one takes about {}.", duration(ms)));
    let (state, more) = if health.raft.leader_address.is_none() {
        ("The cluster has no leader.", "It elects one, usually within seconds.".to_owned())
    } else if health.workers.active == 0 {
        ("No worker is connected.", "Tasks wait until there is one.".to_owned())
    } else if is_stuck && running == 0 {
        ("Tasks wait, and no worker can prove them.", String::new())
    } else if running > 0 || has_recent {
        ("Proofs are being made.", next.unwrap_or_default())
    } else {
        ("Ready for the next proof.", usual_text(usual))
    };
    let tasks = match running + waiting {
        0 => "Nothing is waiting.".to_owned(),
        _ => format!("{} with workers, {} waiting.", count(running, "task"), number(waiting)),
    };
    html!(
        "<section class='first' id='first'><h1>{} <span>{}</span></h1><p>{}</p></section>",
        state,
        more,
        tasks
    )
}

fn needs_help(reason: &WaitingFor) -> bool {
    matches!(reason, WaitingFor::WorkerForCircuit(_) | WaitingFor::WorkerWithMemory { .. })
}

/// The median time of the latest proofs, without their time in the queue. The latest come first.
fn usual_ms(ended: &[Ending]) -> Option<u64> {
    let proved = ended.iter().filter(|ending| ending.end == End::Proved).take(SAMPLES);
    let mut times: Vec<u64> = proved.map(|ending| ending.proving_ms).collect();
    times.sort_unstable();
    percentile(&times, 50)
}

fn usual_text(usual: Option<u64>) -> String {
    usual.map(|ms| format!("The last ones took about {}.", duration(ms))).unwrap_or_default()
}

/// The proofs and their times during the last hour.
fn plots(activity: &Activity<Ending>) -> Html {
    let plot = Plot::new(&activity.ended, activity.since, activity.now);
    let proved = activity.ended.iter().filter(|ending| ending.end == End::Proved);
    let mut times: Vec<u64> = proved.clone().map(|ending| ending.took_ms).collect();
    times.sort_unstable();
    let minute = proved.filter(|ending| activity.now.0.saturating_sub(ending.at.0) < 60_000);
    let period = duration(activity.now.0.saturating_sub(activity.since.0));
    let period = if period == "1 h" { "hour".to_owned() } else { period };
    let began = if period == "hour" { "an hour" } else { period.as_str() };
    let axis = |top: String| {
        let (began, top) = (began, html!("<span>up to {}</span>", top));
        html!("<div class='axis'><span>{} ago</span>{}<span>now</span></div>", began, top)
    };
    let time = |percent| percentile(&times, percent).map_or("–".to_owned(), duration);
    html!(
        "<div class='pair' id='plots'><section class='plot'><h2 class='unseen'>Proofs</h2>\
         <div class='figures'><span><b>{}</b>proofs in the last {}</span>\
         <span><b>{}</b>in the last minute</span></div>\
         {}{}</section><section class='plot'><h2 class='unseen'>Time to a proof</h2>\
         <div class='figures'><span><b>{}</b>median time to a proof</span>\
         <span><b>{}</b>95th percentile</span></div>{}{}</section></div>",
        number(times.len() as u64),
        period,
        number(minute.count() as u64),
        plot.counts("Proved and failed tasks over time"),
        axis(format!("{} in {}", number(plot.highest()), duration(plot.step_ms()))),
        time(50),
        time(95),
        plot.durations("Time from submission to proof, over time"),
        axis(duration(plot.longest_ms()))
    )
}

/// What waits, and for what.
fn waiting(activity: &Activity<Ending>) -> Html {
    let queue = |queue: &Queue| {
        let class = if needs_help(&queue.waiting_for) { "grow bad" } else { "grow" };
        html!(
            "<li><span class='count'>{}</span><span class='{}'>{}<br>\
             <a class='quiet' href='/tasks?status=pending&amp;circuit={}'>{}</a></span>\
             <span class='aside'>first one {}</span></li>",
            number(queue.tasks),
            class,
            sentence(&waiting_for_text(&queue.waiting_for)),
            queue.circuit.name(),
            queue.circuit.name(),
            ago(activity.now, queue.since)
        )
    };
    let rows: Vec<Html> = activity.queues.iter().map(queue).collect();
    let queued: u64 = activity.queues.iter().map(|queue| queue.tasks).sum();
    let all = activity.usage.open_tasks.saturating_sub(activity.usage.running);
    let delayed = all.saturating_sub(queued);
    let delayed = (delayed > 0).then(|| {
        html!(
            "<li><span class='count'>{}</span><span class='grow'>Another attempt, after a failure\
             </span></li>",
            number(delayed)
        )
    });
    let link =
        (all > 0).then(|| html!("<a href='/tasks?status=pending'>{}</a>", count(all, "task")));
    let none = (all == 0).then(|| html!("<li class='empty'>Nothing waits.</li>"));
    html!(
        "<section><div class='head'><h2>Waiting</h2>{}</div><ul class='rows'>{}{}{}</ul></section>",
        link,
        rows,
        delayed,
        none
    )
}

/// The failures, by cause, the most frequent first.
fn failures(activity: &Activity<Ending>) -> Html {
    let mut causes: BTreeMap<&str, (u64, UnixMillis)> = BTreeMap::new();
    for ending in &activity.ended {
        if let End::Failed(cause) = ending.end {
            let (failures, latest) = causes.entry(cause).or_default();
            *failures += 1;
            *latest = ending.at.max(*latest);
        }
    }
    let all: u64 = causes.values().map(|(failures, _)| failures).sum();
    let mut causes: Vec<_> = causes.into_iter().collect();
    causes.sort_by_key(|(_, (failures, _))| Reverse(*failures));
    let row = |(cause, (failures, latest)): (&str, (u64, UnixMillis))| {
        html!(
            "<li><span class='count bad'>{}</span><span class='grow'>{}</span>\
             <span class='aside'>{}</span></li>",
            number(failures),
            failure_text(cause),
            ago(activity.now, latest)
        )
    };
    let rows: Vec<Html> = causes.into_iter().map(row).collect();
    let link =
        (all > 0).then(|| html!("<a href='/tasks?status=failed'>{}</a>", count(all, "task")));
    let none = (all == 0).then(|| html!("<li class='empty'>No failure in this time.</li>"));
    html!(
        "<section><div class='head'><h2>Failures</h2>{}</div><ul class='rows'>{}{}</ul></section>",
        link,
        rows,
        none
    )
}

/// The workers, the busiest first.
fn shown_workers(now: UnixMillis, mut workers: Vec<WorkerView>, fleet: &[FleetMember]) -> Html {
    let is_gone = |at: UnixMillis| now.0.saturating_sub(at.0) > LOST_SHOWN_MS;
    workers.retain(|view| !view.worker.lost_at.is_some_and(is_gone));
    workers.sort_by_key(|view| Reverse(view.held));
    let hidden = workers.len().saturating_sub(WORKERS_MAX);
    let rows: Vec<Html> =
        workers.iter().take(WORKERS_MAX).map(|view| worker(now, view, fleet)).collect();
    let more = (hidden > 0)
        .then(|| html!("<p class='empty'>{} with less to do</p>", count(hidden as u64, "worker")));
    let none = workers.is_empty().then(|| html!("<p class='empty'>No worker has registered.</p>"));
    let head = (!rows.is_empty()).then(|| {
        html!(
            "<thead><tr><th>Worker</th><th>Load</th><th>Keys in memory</th>\
             <th class='wide'>Version</th></tr></thead>"
        )
    });
    html!(
        "<section id='workers'><div class='head'><h2>Workers</h2></div>\
         <table>{}<tbody>{}</tbody></table>{}{}</section>",
        head,
        rows,
        more,
        none
    )
}

fn worker(now: UnixMillis, view: &WorkerView, fleet: &[FleetMember]) -> Html {
    let WorkerView { worker, held, paused } = view;
    let trouble = match (worker.state, paused) {
        (WorkerState::Lost, _) => {
            let at = worker.lost_at.unwrap_or(now);
            Some(html!("<span class='more bad'>lost {}</span>", ago(now, at)))
        }
        (WorkerState::Draining, _) => {
            Some(html!("<span class='more'>finishes its tasks and takes no new ones</span>"))
        }
        (WorkerState::Active, Some(paused)) => Some(html!(
            "<span class='more bad'>paused for {} after {}: {}</span>",
            duration(paused.until.0.saturating_sub(now.0)),
            count(paused.failures.into(), "failure"),
            paused.reason
        )),
        (WorkerState::Active, None) => None,
    };
    let capacity = u64::from(worker.capacity);
    let slot = |place: u64| match place < *held {
        true => html!("<i class='on'></i>"),
        false => html!("<i></i>"),
    };
    let slots: Option<Vec<Html>> =
        (capacity <= SLOTS_DRAWN_MAX).then(|| (0..capacity).map(slot).collect());
    let member = fleet.iter().find(|member| member.worker == worker.id);
    // Operators see here that a tenant's key is loaded, but not which one.
    let keys: BTreeSet<_> = member
        .into_iter()
        .flat_map(|member| member.held_keys.iter().map(CircuitId::public_name))
        .collect();
    let keys: Vec<&str> = keys.iter().map(|key| &**key).collect();
    html!(
        "<tr><td class='name'>{}{}</td><td class='load'><span aria-hidden='true'>{}</span>\
         {} of {}</td><td class='quiet'>{}</td><td class='wide quiet'>{}</td></tr>",
        worker.id.as_str(),
        trouble,
        slots,
        *held,
        capacity,
        keys.join(", "),
        &*worker.version
    )
}

/// The members, the leader and the archive, in one line.
fn members_line(members: u64, leader: Option<String>, health: &HealthView) -> Html {
    let leader = match leader {
        Some(leader) => html!("<b class='name'>{}</b> leads", leader),
        None => html!("<b class='bad'>none leads</b>"),
    };
    let missing = health.raft.members_missing;
    let missing = (missing > 0)
        .then(|| html!("<span class='bad'>{} without an answer</span>", count(missing, "member")));
    html!(
        "<p class='last' id='last'><span>{}, {}</span>{}<span>{}</span><span>version {}</span></p>",
        count(members, "member"),
        leader,
        missing,
        archive(&health.archive),
        env!("CARGO_PKG_VERSION")
    )
}

fn archive(view: &ArchiveView) -> Html {
    let ArchiveView { is_configured, lag, error, .. } = view;
    match (error, is_configured, lag) {
        (Some(error), ..) => html!("<span class='bad'>archive: {}</span>", error),
        (None, false, _) => html!("no archive"),
        (None, true, 0) => html!("the archive is up to date"),
        (None, true, lag) => html!("the archive still lacks {}", count(*lag, "item")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::api::health::tests::healthy;
    use crate::ledger::Usage;

    fn proof(at: u64) -> Ending {
        Ending { at: UnixMillis(at), end: End::Proved, took_ms: 9_000, proving_ms: 1_500 }
    }

    /// The first sentence after a change of a quiet and healthy service.
    fn told(change: impl FnOnce(&mut Activity<Ending>, &mut HealthView)) -> String {
        let mut activity = Activity {
            now: UnixMillis(3_600_000),
            since: UnixMillis(0),
            ended: vec![proof(60_000)],
            queues: Vec::new(),
            usage: Usage::default(),
            queue_ends_in_ms: None,
        };
        let mut health = healthy();
        change(&mut activity, &mut health);
        let page = first(&activity, &health).into_text();
        let sentence = page.split("<h1>").nth(1).and_then(|rest| rest.split("</h1>").next());
        sentence.unwrap_or_default().replace("<span>", "").replace("</span>", "")
    }

    #[test]
    fn the_first_sentence_says_how_things_are() {
        let busy = |activity: &mut Activity<Ending>, _: &mut HealthView| {
            activity.usage = Usage { open_tasks: 3, running: 1, input_bytes: 0 };
            activity.queue_ends_in_ms = Some(4_100);
        };
        assert_eq!(told(|_, _| {}), "Ready for the next proof. The last ones took about 1.5 s.");
        assert_eq!(told(|it, _| it.ended.clear()), "Ready for the next proof. ");
        assert_eq!(told(busy), "Proofs are being made. A new one takes about 4.1 s.");
        let recent = told(|activity, _| activity.ended = vec![proof(3_590_000)]);
        assert_eq!(recent, "Proofs are being made. A new one takes about 1.5 s.");
        let alone = told(|_, health| health.workers.active = 0);
        assert_eq!(alone, "No worker is connected. Tasks wait until there is one.");
        let leaderless = told(|_, health| health.raft.leader_address = None);
        assert!(leaderless.starts_with("The cluster has no leader."), "{leaderless}");
    }
}
