//! Tests the answers of `/health` and `/readyz` for different states of a node.

use super::probes::view_checks;
use super::*;
use serde_json::{Value, json};
use zkpnet_actors::coordinator::disk_space::Shortage;
use zkpnet_actors::coordinator::tasks::{
    ArchiveView, CapacityView, HealthView, Members, Pauses, RaftView, Refusal, Stalls, WorkersView,
};
use zkpnet_ledger::{CircuitId, Counters, TaskStatus, TenantId, WaitingFor};

pub(crate) fn healthy() -> HealthView {
    HealthView {
        coordinator_id: "coordinator-1".into(),
        raft: RaftView {
            state: "Leader",
            is_leader: true,
            leader_address: Some("coordinator-1:7000".into()),
            node_id: "coordinator-1".into(),
            cluster_id: Some("c1".into()),
            term: 3,
            commit_index: 812,
            applied_index: 812,
            members_missing: 0,
            fatal_error: None,
            is_hanging: false,
        },
        workers: WorkersView { total: 2, active: 2, suspect: 1, paused: 0, draining: 0, dead: 0 },
        capacity: CapacityView { total: 8, used: 1 },
        scheduler_enabled: true,
        counters: Counters {
            leases_granted: 41,
            leases_lost: 2,
            attempts_failed: 3,
            ..Counters::default()
        },
        tasks: TaskStatus::ALL.iter().map(|status| (*status, 1)).collect(),
        open_input_bytes: 0,
        archive: ArchiveView::default(),
        shortage: None,
        unserved: Vec::new(),
    }
}

pub(crate) fn untroubled() -> Condition {
    Condition {
        view: healthy(),
        queued_input_bytes: 0,
        refusals: Vec::new(),
        pauses: Pauses { usable_leases: 7, ..Pauses::default() },
        faulty_gpus: 0,
        are_tasks_failing: false,
        stalls: Stalls::default(),
        keys: Vec::new(),
        members: Members::default(),
        hanging: Vec::new(),
        leader: Some("coordinator-1".into()),
        advice_to_move: None,
        is_bucket_down: false,
    }
}

/// The answer of `/health` after a change of a healthy node.
fn health_after(change: impl FnOnce(&mut Condition)) -> Value {
    let mut condition = untroubled();
    change(&mut condition);
    serde_json::to_value(HealthDocument::new(condition, 0)).unwrap()
}

#[test]
fn health_is_the_compact_document_of_the_contract() {
    let document = serde_json::to_string(&HealthDocument::new(untroubled(), 9)).unwrap();
    assert_eq!(
        document,
        concat!(
            r#"{"status":"healthy","coordinator_id":"coordinator-1","raft":{"state":"Leader","is_leader":true,"#,
            r#""leader_address":"coordinator-1:7000","node_id":"coordinator-1","term":3,"commit_index":812,"applied_index":812,"cluster_id":"c1"},"#,
            r#""workers":{"total":2,"active":2,"suspect":1,"draining":0,"dead":0,"paused":0},"capacity":{"total":8,"used":1,"available":7,"usable":7},"#,
            r#""scheduler":{"enabled":true,"tasks_assigned":41,"assignments_failed":5},"archive":{"kind":"none","lag":0},"files_checked_ms_ago":9}"#
        )
    );
}

#[test]
fn a_node_without_a_leader_is_unhealthy_and_not_ready() {
    let health = health_after(|condition| {
        condition.view.raft.leader_address = None;
        condition.refusals = vec![Refusal::OpenTasks];
        let lines: String = view_checks(&condition.view).iter().map(Check::line).collect();
        assert_eq!(lines, "[+]raft ok\n[-]leader failed: no leader is known\n[+]scheduler ok\n");
    });
    assert_eq!(health["status"], "unhealthy");
    assert_eq!(health["problems"], json!(["no leader is known"]));
}

#[test]
fn a_node_that_hangs_is_not_ready() {
    health_after(|condition| {
        condition.view.raft.is_hanging = true;
        assert_eq!(view_checks(&condition.view)[0].line(), "[-]raft failed: this node hangs\n");
    });
}

#[test]
fn a_node_that_misses_a_member_is_degraded() {
    let health = health_after(|condition| condition.members.missing = vec!["c2".into()]);
    assert_eq!(health["status"], "degraded");
    assert_eq!(health["problems"], json!(["c2 does not answer"]));
}

#[test]
fn voters_are_missing_if_the_configuration_lists_more_or_their_number_is_even() {
    let are_missing = |voters, listed: &[usize]| {
        let members = Members { voters, listed: listed.to_vec(), ..Members::default() };
        health_after(|condition| condition.members = members)["findings"][0]["code"]
            == "voters_missing"
    };
    assert!(are_missing(2, &[3, 3]) && are_missing(1, &[3]) && are_missing(3, &[3, 3, 5]));
    assert!(are_missing(2, &[1, 2]) && are_missing(4, &[3, 3, 3, 4]), "these have grown");
    assert!(!are_missing(1, &[1]) && !are_missing(2, &[2, 2]) && !are_missing(5, &[3; 5]));
    assert!(!are_missing(3, &[3, 3, 4]), "a replacement lists its predecessor");
}

#[test]
fn a_lost_log_makes_its_member_unhealthy_and_the_others_degraded() {
    for (member, status) in [("coordinator-1", "unhealthy"), ("c2", "degraded")] {
        let health = health_after(|condition| condition.members.without_log = vec![member.into()]);
        assert_eq!([&health["status"], &health["findings"][0]["member"]], [status, member]);
    }
}

#[test]
fn a_refused_key_degrades_and_advice_about_keys_does_not() {
    let with = |finding| health_after(|condition| condition.keys = vec![finding])["status"].take();
    assert_eq!(with(Finding::fault("key_refused", "")), "degraded");
    assert_eq!(with(Finding::warning("built_in_key_refused", "")), "healthy");
}

#[test]
fn a_hanging_leader_makes_every_node_unhealthy_and_a_hanging_follower_degraded() {
    let with_leader = |leader: &str| {
        health_after(|condition| {
            (condition.leader, condition.hanging) = (Some(leader.into()), vec!["c2".into()])
        })
    };
    let leads = with_leader("c2");
    let follows = with_leader("c3");
    assert_eq!((&leads["status"], &follows["status"]), (&json!("unhealthy"), &json!("degraded")));
    let finding = json!({
        "code": "leader_hangs", "detail": "the leader hangs", "member": "c2",
        "affects_clients": true,
    });
    assert_eq!(leads["findings"], json!([finding]));
    assert_eq!(follows["problems"], json!(["c2: the member hangs"]));
}

#[test]
fn tasks_without_a_worker_are_reported_without_their_tenants() {
    let of_tenant = |tenant| CircuitId::of_tenant(TenantId(tenant), "rollup").unwrap();
    let needed_bytes = 9 << 30;
    let largest_bytes = (8 << 30) - 1;
    let too_large = |circuit| WaitingFor::WorkerWithMemory { circuit, needed_bytes, largest_bytes };
    let health = health_after(|condition| {
        condition.view.unserved = vec![
            (WaitingFor::WorkerForCircuit(CircuitId::new("merkle-poseidon-4").unwrap()), 7),
            (too_large(CircuitId::users("rollup").unwrap()), 1),
            (WaitingFor::WorkerForCircuit(of_tenant(7)), 1),
            (WaitingFor::WorkerForCircuit(of_tenant(8)), 2),
            (too_large(of_tenant(9)), 3),
        ];
    });
    assert_eq!(health["status"], "degraded");
    let expected = [
        "7 tasks wait, and no active worker proves merkle-poseidon-4",
        "1 task waits for a worker with 9216 MiB of memory for circuit rollup:latest; the largest \
         worker has 8191 MiB",
    ];
    assert_eq!(health["problems"], json!(expected));
    let of_tenants = health_after(|condition| {
        let lacking = WaitingFor::WorkerForCircuit(of_tenant(7));
        condition.view.unserved = vec![(lacking, 1), (too_large(of_tenant(9)), 3)];
    });
    let expected = [Finding::SOME_LACK_A_WORKER, Finding::SOME_LACK_MEMORY];
    assert_eq!(of_tenants["problems"], json!(expected));
}

#[test]
fn a_thousand_circuits_with_one_cause_make_one_finding() {
    let circuits = || (0..996).map(|number| CircuitId::users(&format!("c{number}")).unwrap());
    let names = "c0:latest, c1:latest, c2:latest and 993 more";
    let lacking = health_after(|condition| {
        condition.view.unserved =
            circuits().map(|id| (WaitingFor::WorkerForCircuit(id), 2)).collect();
    });
    let expected = format!("1992 tasks wait, and no active worker proves {names}");
    assert_eq!(lacking["problems"], json!([expected]));
    let stalled = health_after(|condition| condition.stalls.queues = circuits().collect());
    let expected = format!("tasks of {names} wait and are not proved, although there are workers");
    assert_eq!(stalled["problems"], json!([expected]));
}

#[test]
fn an_effect_is_not_reported_beside_its_cause() {
    let health = health_after(|condition| {
        let of = |code, member| Finding::warning(code, "").of(member);
        condition.members.findings = vec![
            of("member_stalled", "c2"),
            of("disk_unwritable", "c2"),
            of("member_stalled", "c3"),
        ];
        condition.hanging = vec!["c2".into()];
        condition.stalls.queues = vec![CircuitId::users("age").unwrap()];
        condition.pauses = Pauses { workers: 2, has_stalled: true, ..Pauses::default() };
    });
    let codes =
        Vec::from_iter(health["findings"].as_array().unwrap().iter().map(|one| &one["code"]));
    assert_eq!(codes, ["workers_paused", "disk_unwritable", "member_stalled"]);
}

#[test]
fn stalled_webhooks_archives_and_backups_hold_up_no_restart() {
    let mut condition = untroubled();
    condition.stalls =
        Stalls { webhooks: 2, is_archive_stalled: true, is_backup_old: true, ..Stalls::default() };
    let (status, findings) = judge(&condition);
    let codes = Vec::from_iter(findings.iter().map(|finding| finding.code.as_str()));
    assert_eq!(
        (status, codes),
        (HealthStatus::Degraded, vec!["webhooks_stalled", "backup_old", "archive"])
    );
    assert!(!findings.iter().any(Finding::fails_strict_check));
    assert!(view_checks(&condition.view).iter().all(|check| check.failure.is_none()));
}

#[test]
fn paused_workers_affect_clients_when_no_other_worker_can_do_their_work() {
    let finding = |workers, stalls_tasks| {
        let pauses = Pauses { workers, stalls_tasks, has_failed: true, ..Pauses::default() };
        let finding = health_after(|condition| condition.pauses = pauses)["findings"][0].take();
        (finding["detail"].as_str().unwrap().to_owned(), finding["affects_clients"] == true)
    };
    let one = "1 of 2 workers is paused after failed attempts";
    assert_eq!(finding(1, false), (one.to_owned(), false));
    assert_eq!(finding(1, true), (format!("some tasks are not proved: {one}"), true));
    let all = "no task is proved: all 2 workers are paused after failed attempts";
    assert_eq!(finding(2, false), (all.to_owned(), true));
}

#[test]
fn an_archive_that_does_not_work_or_is_far_behind_is_told_and_degrades() {
    let working = ArchiveView { is_configured: true, lag: 5, lag_max: 10, ..Default::default() };
    let with = |archive| health_after(|condition| condition.view.archive = archive);
    assert_eq!(with(working.clone())["status"], "healthy");
    let late = with(ArchiveView { lag: 7, ..working.clone() });
    assert_eq!(late["status"], "degraded", "more than half of what may wait");
    let away = with(ArchiveView { error: Some("it is away".into()), ..working.clone() });
    assert_eq!(away["status"], "degraded");
    assert_eq!(away["archive"], json!({"kind": "postgres", "lag": 5, "error": "it is away"}));
    let untidy =
        with(ArchiveView { maintenance_error: Some("it may not delete".into()), ..working });
    assert_eq!(untidy["status"], "degraded");
    let expected = json!({"kind": "postgres", "lag": 5, "upkeep_error": "it may not delete"});
    assert_eq!(untidy["archive"], expected);
}

#[test]
fn a_disk_with_too_little_room_is_told_and_degrades() {
    let health = health_after(|condition| {
        condition.view.shortage =
            Some(Shortage { free_bytes: 100 << 20, free_bytes_min: 256 << 20 });
        condition.members.low_disks = vec!["c2".into()];
    });
    assert_eq!(health["status"], "degraded");
    let own = "100 MiB are free on this node's disk, less than 256 MiB (storage.free_bytes_min)";
    assert_eq!(health["storage"], json!({"error": own}));
    let other = "c2: the disk is nearly full (storage.free_bytes_min)";
    assert_eq!(health["problems"], json!([own, other]));
    let affects_clients = |position: usize| health["findings"][position]["affects_clients"] == true;
    assert!(affects_clients(0) && !affects_clients(1), "only the leader's disk does");
}

#[test]
fn a_leader_that_does_not_schedule_is_degraded_and_a_follower_is_not() {
    let without_scheduler = |is_leader| {
        health_after(|condition| {
            (condition.view.scheduler_enabled, condition.view.raft.is_leader) = (false, is_leader)
        })
    };
    assert_eq!(without_scheduler(true)["status"], "degraded");
    assert_eq!(without_scheduler(false)["status"], "healthy");
}

#[test]
fn workers_beyond_their_capacity_leave_nothing_available() {
    let health =
        health_after(|condition| condition.view.capacity = CapacityView { total: 1, used: 2 });
    assert_eq!(health["capacity"]["available"], 0);
}

#[test]
fn of_each_kind_the_findings_of_the_first_node_count() {
    let waiting = |detail: &str| Finding::fault("no_worker", detail);
    let disk = |member: &str| Finding::warning("disk_low", "low").of(member);
    let first = vec![waiting("2 of a"), waiting("1 of b"), disk("c1")];
    let merged = Finding::merge([first.clone(), vec![waiting("3 of a"), disk("c1"), disk("c2")]]);
    assert_eq!(merged, [first, vec![disk("c2")]].concat());
}
