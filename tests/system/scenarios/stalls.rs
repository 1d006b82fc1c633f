//! Faults that end no process and leave the heartbeats alone. Health reports them, and the cluster
//! heals what it can.

use crate::scenarios::support::circuits::Circuit;
use crate::scenarios::support::{
    Cluster, Kind, LIMIT, Plan, checks, hold_for, poll_maybe, poll_until,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use zkpnet_test_support::{Bounded as _, said_with};

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_queue_whose_orders_are_lost_is_reported_until_it_moves_again() {
    let cluster = Cluster::start(&Plan { coordinators: 1, ..Plan::impatient() });
    cluster.lab.lose_large("worker-1", true);
    // No single task waits long enough, because its client gives up.
    let client = cluster.client("coordinator-1", LIMIT);
    poll_until("a finding", || {
        let task = cluster.submit_one("given-up", Kind::Large);
        let has_finding = || (!cluster.all_findings().is_empty()).then_some(());
        let finding = poll_maybe(Duration::from_millis(1_500), has_finding);
        client.cancel(&task);
        hold_for(Duration::from_millis(600), || {});
        finding
    });
    cluster.submit_one("stalled", Kind::Large);
    // A brief pause of the worker explains it for a while.
    cluster.until_reported("gateway", "queue_stalled");
    hold_for(Duration::from_secs(3), || assert!(!cluster.all_findings().is_empty()));
    let strict = cluster.command("coordinator-1", &["status", "--strict"]).bounded_output();
    said_with(1, &strict.unwrap());
    cluster.lab.lose_large("worker-1", false);
    cluster.until_healthy();
    cluster.prove_one("after");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_worker_whose_disk_hangs_loses_its_task_to_one_that_works() {
    let machines = Plan { has_machines: true, has_worker_machines: true, ..Plan::impatient() };
    let mut cluster = Cluster::start(&Plan { coordinators: 1, workers: 2, ..machines });
    cluster.kill("worker-2");
    let hung = cluster.machine("worker-1").hang();
    let task = cluster.submit_one("held", Kind::Large);
    poll_until("the lease", || cluster.held_by("worker-1").contains(&task).then_some(()));
    cluster.start_host("worker-2");
    let (_, proved) = cluster.client("gateway", LIMIT).look(&task, "?wait=30s");
    assert_eq!([&proved["status"], &proved["worker_id"]], ["completed", "worker-2"], "{proved}");
    cluster.until_reported("gateway", "workers_paused");
    cluster.until_reported("worker-1", "disk_unwritable");
    drop(hung);
    cluster.until_healthy();
    cluster.prove_one("after");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_follower_that_stores_nothing_is_reported_and_holds_up_a_rolling_restart() {
    let cluster = Cluster::start(&Plan::impatient());
    let leader = cluster.leader_among(&cluster.coordinators);
    let follower = cluster.others(&leader).remove(0);
    let client = cluster.client(&leader, LIMIT);
    let circuit = Circuit { name: "in-the-log", wires: 1_500 };
    poll_until("the circuit", || circuit.try_add(&client));
    cluster.wait_healthy();
    cluster.lab.lose_large(&follower, true);
    // A large backlog takes the second connection, and probes then pass on the first one again.
    let task = json!({"witness": STANDARD.encode(circuit.witness(3))});
    for _ in 0..12 {
        assert_eq!(
            client.post("/api/v1/circuits/in-the-log/prove", &[], &task).unwrap().status,
            202
        );
    }
    cluster
        .others(&follower)
        .iter()
        .for_each(|host| cluster.until_reported(host, "member_stalled"));
    assert_ne!(cluster.findings(&follower), Some(BTreeSet::new()));
    let wait = ["wait", "--healthy", "--timeout", "3s", "--stable-for", "0s"];
    said_with(3, &cluster.command(&leader, &wait).bounded_output().unwrap());
    cluster.lab.lose_large(&follower, false);
    let committed = cluster.view(&leader).unwrap().applied;
    cluster.wait_healthy();
    assert!(cluster.view(&follower).unwrap().applied >= committed);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_whose_disk_hangs_hands_over_although_it_has_no_entry_to_write() {
    let cluster = Cluster::start(&Plan { has_machines: true, ..Plan::impatient() });
    let leader = cluster.leader_among(&cluster.coordinators);
    cluster.caught_up(&leader);
    let hung = cluster.machine(&leader).hang();
    let others = cluster.others(&leader);
    poll_until("another leader", || cluster.leader_now(&others));
    cluster.prove_one("meanwhile");
    drop(hung);
    cluster.until_healthy();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_that_the_workers_or_the_gateways_cannot_reach_hands_over() {
    let mut cluster = Cluster::start(&Plan::impatient());
    for port in [9090, 8090] {
        let leader = cluster.leader_among(&cluster.coordinators);
        cluster.lab.close_port(&leader, port, true);
        // The second transfer has to wait for the end of the pause.
        poll_until("another leader", || (cluster.leader() != leader).then_some(()));
        cluster.prove_one("after");
        cluster.lab.close_port(&leader, port, false);
    }
    cluster.until_healthy();
    checks::conclude(&mut cluster);
}
