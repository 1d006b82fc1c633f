//! The banner of the overview. It shows the findings of `/health`, and judges nothing itself.
//! Without findings, it says what the service is doing.

use super::Viewer;
use super::circuit_names::is_own;
use super::history::History;
use super::words::{count, duration, number, sentence};
use crate::api::health::judge;
use crate::problem::Problem;
use crate::state::AppState;
use maud::{Html, html};
use zkpnet_actors::coordinator::tasks::{HealthView, Members};
use zkpnet_api::HealthStatus;
use zkpnet_base::finding::Finding;
use zkpnet_ledger::{CircuitId, Queue, TaskStatus, WaitingFor};

/// The most problems that are listed.
const PROBLEMS_MAX: usize = 12;
const MEMBERS_MISSING: &str = "members_missing";
const NO_LEADER: &str = "no_leader";

/// What `/health` says.
pub(super) struct Health {
    pub(super) view: HealthView,
    pub(super) members: Members,
    status: HealthStatus,
    findings: Vec<Finding>,
}

impl Health {
    pub(super) async fn read(
        viewer: &Viewer,
        state: &AppState,
        history: &History,
    ) -> Result<Self, Problem> {
        let mut condition = state.condition().await?;
        hide_other_tenants(viewer, &mut condition.view, &history.activity.queues);
        condition.are_tasks_failing &= viewer.sees_cluster() || history.failures().next().is_some();
        let has_tasks = |circuit: &CircuitId| {
            let is_theirs = is_own(circuit) && circuit.tenant() == viewer.caller.tenant;
            is_theirs || history.activity.queues.iter().any(|queue| queue.circuit == *circuit)
        };
        condition.stalls.queues.retain(|circuit| viewer.sees_cluster() || has_tasks(circuit));
        let (status, findings) = judge(&condition);
        let findings = shown(viewer, findings);
        Ok(Self { findings, view: condition.view, members: condition.members, status })
    }
}

/// Missing members come first. Tenants are not told what the warnings for operators say.
fn shown(viewer: &Viewer, mut findings: Vec<Finding>) -> Vec<Finding> {
    if !viewer.sees_cluster() && findings.iter().any(|finding| !finding.affects_clients) {
        findings.retain(|finding| finding.affects_clients);
        let detail = "there is a warning for the operators";
        findings.push(Finding::warning("other", detail));
    }
    findings.sort_by_key(|finding| (finding.code != MEMBERS_MISSING, !finding.affects_clients));
    findings
}

/// Keeps only the unserved circuits that concern the viewer, with the number of its own tasks.
fn hide_other_tenants(viewer: &Viewer, view: &mut HealthView, own: &[Queue]) {
    if viewer.sees_cluster() {
        return;
    }
    view.unserved.retain_mut(|(reason, tasks)| {
        let Some(circuit) = unserved_circuit(reason) else { return false };
        let own = own.iter().filter(|queue| unserved_circuit(&queue.waiting_for) == Some(circuit));
        *tasks = own.map(|queue| queue.tasks).sum();
        *tasks > 0 || (is_own(circuit) && circuit.tenant() == viewer.caller.tenant)
    });
}

const fn unserved_circuit(reason: &WaitingFor) -> Option<&CircuitId> {
    match reason {
        WaitingFor::WorkerForCircuit(circuit)
        | WaitingFor::WorkerWithMemory { circuit, .. }
        | WaitingFor::DedicatedWorker(circuit)
        | WaitingFor::WorkerWithProgram(circuit) => Some(circuit),
        _ => None,
    }
}

/// Whether waiting does not end without an operator.
pub(super) const fn needs_help(reason: &WaitingFor) -> bool {
    unserved_circuit(reason).is_some()
}

pub(super) fn section(viewer: &Viewer, history: &History, health: &Health) -> Html {
    let Health { view, findings, .. } = health;
    let usage = history.activity.usage;
    let waiting = usage.open_tasks.saturating_sub(usage.running);
    let (class, (state, more)) = match findings.iter().map(|finding| finding.affects_clients).max()
    {
        Some(true) => ("first troubled", trouble(health)),
        Some(false) => ("first warned", trouble(health)),
        None => ("first", progress(history, view, waiting)),
    };
    let hidden = findings.len().saturating_sub(PROBLEMS_MAX) as u64;
    let tasks = match usage.open_tasks {
        0 => "Nothing is waiting.".to_owned(),
        _ => format!("{} with workers, {} waiting.", count(usage.running, "task"), number(waiting)),
    };
    let tenants = history.activity.tenants.len() as u64;
    html! {
        section.(class) #first {
            h1 { (state) " " span { (more) } }
            @if !findings.is_empty() {
                ul.problems {
                    @for finding in findings.iter().take(PROBLEMS_MAX) { (item(viewer, finding)) }
                    @if hidden > 0 { li { "and " (count(hidden, "more problem")) } }
                }
            }
            p { (tasks) @if tenants > 0 { " This page counts all " (count(tenants, "tenant")) "." } }
        }
    }
}

/// Operators also get the remedy and the member, because a gateway hides which one serves the page.
fn item(viewer: &Viewer, finding: &Finding) -> Html {
    if !viewer.sees_cluster() {
        return html! { li { (finding.detail) } };
    }
    let text = match finding.code.as_str() {
        // Their member only observes the trouble.
        MEMBERS_MISSING | NO_LEADER => finding.detail.clone(),
        _ => finding.to_string(),
    };
    html! { li { (text) small { (sentence(finding.advice())) "." } } }
}

/// A summary of the findings, and what follows from them.
fn trouble(Health { status, findings, .. }: &Health) -> (String, String) {
    let has = |kind| format!("The service has {}.", count(findings.len() as u64, kind));
    let (state, more) = if findings.iter().any(|finding| finding.code == NO_LEADER) {
        ("The cluster has no leader.".into(), "It accepts no tasks until a majority elects one.")
    } else if *status == HealthStatus::Unhealthy {
        ("The service cannot accept tasks.".into(), "")
    } else if findings.iter().any(|finding| finding.affects_clients) {
        (has("problem"), "")
    } else {
        (has("warning"), "")
    };
    (state, more.to_owned())
}

/// What a service without findings does.
fn progress(history: &History, view: &HealthView, waiting: u64) -> (String, String) {
    if view.workers.active == 0 && history.activity.usage.running == 0 {
        return ("No worker is connected.".into(), "Tasks wait until there is one.".into());
    }
    let activity = &history.activity;
    // A task that is only assigned may never start.
    let has_started = view.tasks.iter().any(|tasks| matches!(tasks, (TaskStatus::InProgress, 1..)));
    let is_running = activity.usage.running > 0;
    let state = if !is_running && waiting > 0 {
        "Tasks are waiting."
    } else if is_running && has_started || history.proofs_of_last_minute() > 0 {
        "Proofs are being made."
    } else if is_running {
        "Workers have tasks, and have started none yet."
    } else {
        "Ready for the next proof."
    };
    let rest = activity.queue_ends_in_ms.map(duration);
    let rest = rest.map(|rest| format!("The queue takes about {rest}."));
    (state.to_owned(), rest.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::super::history::tests::{NOW, hour_with, proof};
    use super::*;
    use crate::access::Caller;
    use crate::api::health::tests::healthy;
    use zkpnet_ledger::{KeyRole, TenantId, Usage};

    /// The first sentence after a change of a quiet and healthy service.
    fn headline(change: impl FnOnce(&mut History, &mut HealthView)) -> String {
        let mut history = hour_with(vec![proof("a:b", 600_000, 1_500)]);
        let mut view = healthy();
        change(&mut history, &mut view);
        let health = Health {
            members: Members::default(),
            view,
            status: HealthStatus::Healthy,
            findings: Vec::new(),
        };
        let page = section(&viewer(true), &history, &health).into_string();
        assert!(page.contains(r#"class="first""#), "only a finding is trouble: {page}");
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
        let assigned = headline(|history, health| {
            history.activity.usage = Usage { open_tasks: 1, running: 1, input_bytes: 0 };
            health.tasks.clear();
        });
        assert_eq!(assigned, "Workers have tasks, and have started none yet.");
        assert_eq!(headline(|_, _| {}), "Ready for the next proof.");
        let recent = headline(|history, _| history.activity.ended.push(proof("a:b", 9, 9)));
        assert_eq!(recent, "Proofs are being made.");
        let held_back = headline(|history, _| history.activity.usage.open_tasks = 2);
        assert_eq!(held_back, "Tasks are waiting.");
        let alone = headline(|_, health| health.workers.active = 0);
        assert_eq!(alone, "No worker is connected. Tasks wait until there is one.");
    }

    #[test]
    fn problems_are_shown_as_text_and_replace_a_good_headline() {
        let page = |status, problems: usize| {
            let findings = vec![Finding::fault("other", "no <b>room</b>"); problems];
            let health = Health { members: Members::default(), view: healthy(), status, findings };
            section(&viewer(true), &hour_with(vec![proof("a:b", 9, 9)]), &health).into_string()
        };
        let one = page(HealthStatus::Degraded, 1);
        assert!(one.contains(r#"troubled" id="first"><h1>The service has 1 problem."#), "{one}");
        assert!(one.contains("<li>no &lt;b&gt;room&lt;/b&gt;<small>"), "{one}");
        assert!(page(HealthStatus::Unhealthy, 1).contains("<h1>The service cannot accept tasks."));
        let many = page(HealthStatus::Degraded, 1_000);
        assert_eq!(many.matches("<li>").count(), PROBLEMS_MAX + 1);
        assert!(many.contains("and 988 more problems"), "{many}");
    }

    fn viewer(is_operator: bool) -> Viewer {
        let tenant = TenantId(7);
        let role = KeyRole::Read;
        let caller =
            Caller { tenant, role, key: None, login: None, is_identified: true, is_operator };
        Viewer { caller, tenant: "team".into() }
    }

    #[test]
    fn a_missing_member_comes_first_and_only_operators_see_its_name() {
        let page = |is_operator| {
            let missing = Finding::warning(MEMBERS_MISSING, "c2 does not answer").of("c1");
            let findings = vec![Finding::fault("no_leader", "no leader is known"), missing];
            let findings = shown(&viewer(is_operator), findings);
            let health = Health {
                members: Members::default(),
                view: healthy(),
                status: HealthStatus::Unhealthy,
                findings,
            };
            section(&viewer(is_operator), &hour_with(Vec::new()), &health).into_string()
        };
        let [operators, tenants] = [true, false].map(page);
        assert!(operators.contains(r#""problems"><li>c2 does not answer"#), "{operators}");
        assert!(tenants.contains("has no leader.") && !tenants.contains("c2"), "{tenants}");
    }

    #[test]
    fn a_tenant_sees_only_its_own_tasks_among_the_problems() {
        let mut health = healthy();
        let [foreign, shared, expiring] = ["secret:v1", "range:latest", "7/own:v1"].map(unserved);
        health.unserved = vec![(foreign, 41), (shared.clone(), 9), (expiring.clone(), 0)];
        let circuit = CircuitId::stored("range:latest").unwrap();
        let own = Queue {
            tenant: TenantId(7),
            circuit,
            tasks: 3,
            since: NOW,
            waiting_for: shared.clone(),
        };
        hide_other_tenants(&viewer(false), &mut health, &[own]);
        assert_eq!(health.unserved, [(shared, 3), (expiring, 0)]);
    }
}
