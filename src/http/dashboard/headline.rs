//! The first sentence of the overview: what a client can expect now. The problems that `/health`
//! reports follow it.

use super::Viewer;
use super::history::History;
use super::markup::{Html, html};
use super::words::{count, duration, number};
use crate::api::health::{HealthStatus, judge, problems};
use crate::problem::Problem;
use crate::state::AppState;
use zkpnet_actors::tasks::HealthView;
use zkpnet_ledger::{Queue, WaitingFor};

/// The most problems that are listed. Each circuit can have one.
const PROBLEMS_MAX: usize = 12;

/// What `/health` says.
pub(super) struct Health {
    pub(super) view: HealthView,
    status: HealthStatus,
    problems: Vec<String>,
}

impl Health {
    /// `own` are the queues of the viewer's tenant.
    pub(super) async fn read(
        viewer: &Viewer,
        state: &AppState,
        own: &[Queue],
    ) -> Result<Self, Problem> {
        let mut condition = state.tasks.condition().await?;
        hide_other_tenants(viewer, &mut condition.view, own);
        let (status, findings) = judge(&condition);
        Ok(Self { problems: problems(&condition.view, &findings), view: condition.view, status })
    }
}

/// Replaces the waiting tasks of all tenants by the viewer's own, unless it sees the cluster.
fn hide_other_tenants(viewer: &Viewer, view: &mut HealthView, own: &[Queue]) {
    if !viewer.sees_cluster() && !view.unserved.is_empty() {
        let own = own.iter().filter(|queue| needs_help(&queue.waiting_for));
        view.unserved = own.map(|queue| (queue.waiting_for.clone(), queue.tasks)).collect();
    }
}

/// Whether waiting does not end without an operator.
pub(super) fn needs_help(reason: &WaitingFor) -> bool {
    matches!(
        reason,
        WaitingFor::WorkerForCircuit(_)
            | WaitingFor::WorkerWithMemory { .. }
            | WaitingFor::WorkerWithProgram(_)
    )
}

/// Paused workers count as active, too.
pub(super) const fn are_all_paused(health: &HealthView) -> bool {
    health.workers.paused > 0 && health.workers.paused >= health.workers.active
}

pub(super) fn section(history: &History, health: &Health) -> Html {
    let Health { view, status, problems } = health;
    let usage = history.activity.usage;
    let waiting = usage.open_tasks.saturating_sub(usage.running);
    let trouble = trouble(history, view, *status, problems.len() as u64);
    let is_scaled_to_zero = view.workers.active == 0 && *status == HealthStatus::Healthy;
    let class = if trouble.is_some() && !is_scaled_to_zero { "first troubled" } else { "first" };
    let (state, more) = trouble.unwrap_or_else(|| progress(history, waiting));
    let hidden = problems.len().saturating_sub(PROBLEMS_MAX) as u64;
    let hidden = (hidden > 0).then(|| format!("and {}", count(hidden, "more problem")));
    let problems = problems.iter().take(PROBLEMS_MAX).chain(&hidden);
    let problems: Vec<Html> = problems.map(|text| html!("<li>{}</li>", text)).collect();
    let problems = (!problems.is_empty()).then(|| html!("<ul class='problems'>{}</ul>", problems));
    let tasks = match usage.open_tasks {
        0 => "Nothing is waiting.".to_owned(),
        _ => format!("{} with workers, {} waiting.", count(usage.running, "task"), number(waiting)),
    };
    html!(
        "<section class='{}' id='first'><h1>{} <span>{}</span></h1>{}<p>{}</p></section>",
        class,
        state,
        more,
        problems,
        tasks
    )
}

/// What is wrong, and what follows from it. This is never `None` if `/health` has a problem.
fn trouble(
    history: &History,
    health: &HealthView,
    status: HealthStatus,
    problems: u64,
) -> Option<(String, String)> {
    let queues = &history.activity.queues;
    let is_stuck = !queues.is_empty() && queues.iter().all(|it| needs_help(&it.waiting_for));
    let (state, more) = if health.raft.leader_address.is_none() {
        ("The cluster has no leader.", "It accepts no tasks until a majority elects one.")
    } else if status == HealthStatus::Unhealthy {
        ("The service cannot accept tasks.", "")
    } else if health.workers.active == 0 {
        ("No worker is connected.", "Tasks wait until there is one.")
    } else if are_all_paused(health) {
        ("All workers are paused.", "Tasks wait until a pause ends.")
    } else if is_stuck && history.activity.usage.running == 0 {
        ("Tasks wait, and no worker can prove them.", "")
    } else {
        let state = format!("The service has {}.", count(problems, "problem"));
        return (problems > 0).then(|| (state, String::new()));
    };
    Some((state.to_owned(), more.to_owned()))
}

/// What a service without problems does.
fn progress(history: &History, waiting: u64) -> (String, String) {
    let activity = &history.activity;
    let state = if activity.usage.running == 0 && waiting > 0 {
        "Tasks are waiting."
    } else if activity.usage.running > 0 || history.proofs_of_last_minute() > 0 {
        "Proofs are being made."
    } else {
        "Ready for the next proof."
    };
    let rest = activity.queue_ends_in_ms.map(duration);
    let rest = rest.map(|rest| format!("The queue takes about {rest}."));
    (state.to_owned(), rest.unwrap_or_default())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::super::history::tests::{NOW, hour_with, proof};
    use super::*;
    use crate::access::Caller;
    use crate::api::health::tests::healthy;
    use zkpnet_ledger::{CircuitId, KeyRole, TenantId, Usage};

    /// The first sentence after a change of a quiet and healthy service.
    fn headline(change: impl FnOnce(&mut History, &mut HealthView)) -> String {
        let (mut history, mut view) = (hour_with(vec![proof("a:b", 600_000, 1_500)]), healthy());
        change(&mut history, &mut view);
        let health = Health { view, status: HealthStatus::Healthy, problems: Vec::new() };
        let page = section(&history, &health).into_text();
        let sentence = page.split("<h1>").nth(1).unwrap().split("</h1>").next().unwrap();
        sentence.replace("<span>", "").replace("</span>", "").trim().to_owned()
    }

    fn unserved(circuit: &str) -> WaitingFor {
        WaitingFor::WorkerForCircuit(CircuitId::stored(circuit).unwrap())
    }

    #[test]
    fn the_first_sentence_says_how_things_are() {
        let busy = headline(|history, _| {
            history.activity.usage = Usage { open_tasks: 3, running: 1, input_bytes: 0 };
            history.activity.queue_ends_in_ms = Some(4_100);
        });
        assert_eq!(busy, "Proofs are being made. The queue takes about 4.1 s.");
        assert_eq!(headline(|_, _| {}), "Ready for the next proof.");
        let recent = headline(|history, _| history.activity.ended.push(proof("a:b", 9, 9)));
        assert_eq!(recent, "Proofs are being made.");
        let held_back = headline(|history, _| history.activity.usage.open_tasks = 2);
        assert_eq!(held_back, "Tasks are waiting.");
        let alone = headline(|_, health| health.workers.active = 0);
        assert_eq!(alone, "No worker is connected. Tasks wait until there is one.");
        let paused = headline(|_, health| health.workers.paused = health.workers.active);
        assert_eq!(paused, "All workers are paused. Tasks wait until a pause ends.");
        let leaderless = headline(|_, health| health.raft.leader_address = None);
        assert!(leaderless.starts_with("The cluster has no leader."), "{leaderless}");
    }

    #[test]
    fn problems_are_shown_as_text_and_replace_a_good_headline() {
        let page = |status, problems: usize| {
            let problems = vec!["no <b>room</b>".to_owned(); problems];
            let health = Health { view: healthy(), status, problems };
            section(&hour_with(vec![proof("a:b", 9, 9)]), &health).into_text()
        };
        let one = page(HealthStatus::Degraded, 1);
        assert!(one.contains("troubled' id='first'><h1>The service has 1 problem."), "{one}");
        assert!(one.contains("<li>no &lt;b&gt;room&lt;/b&gt;</li>"), "{one}");
        assert!(page(HealthStatus::Unhealthy, 1).contains("<h1>The service cannot accept tasks."));
        let many = page(HealthStatus::Degraded, 1_000);
        assert_eq!(many.matches("<li>").count(), PROBLEMS_MAX + 1);
        assert!(many.contains("and 988 more problems"), "{many}");
    }

    #[test]
    fn a_fleet_at_zero_is_trouble_only_if_health_says_so() {
        let troubled = [HealthStatus::Healthy, HealthStatus::Degraded].map(|status| {
            let mut health = Health { view: healthy(), status, problems: Vec::new() };
            health.view.workers.active = 0;
            section(&hour_with(Vec::new()), &health).into_text().contains("troubled")
        });
        assert_eq!(troubled, [false, true]);
    }

    #[test]
    fn a_tenant_sees_only_its_own_tasks_among_the_problems() {
        let (tenant, role) = (TenantId(7), KeyRole::Read);
        let caller = Caller {
            tenant,
            role,
            key: None,
            login: None,
            is_identified: true,
            is_operator: false,
        };
        let viewer = Viewer { caller, tenant: "team".into() };
        let mut health = healthy();
        health.unserved = vec![(unserved("secret:v1"), 41), (unserved("7/own:v1"), 3)];
        let circuit = CircuitId::stored("7/own:v1").unwrap();
        let own = Queue { circuit, tasks: 3, since: NOW, waiting_for: unserved("7/own:v1") };
        hide_other_tenants(&viewer, &mut health, &[own]);
        assert_eq!(health.unserved, [(unserved("7/own:v1"), 3)]);
    }
}
