//! "Lost entries" in `docs/cluster.md`: a member returns with an older disk image while no member
//! that knows better is running.

use crate::operations::hosts::{Hosts, KILL, START, until};
use crate::operations::support::{Process, manual_steps};
use zkpnet_test_support::Bounded as _;

/// The tasks that were acknowledged on each side. The second coordinator is the minority.
struct Histories {
    minority: Vec<String>,
    majority: Vec<String>,
}

/// Makes this coordinator the leader, and returns its term.
fn lead(hosts: &Hosts, number: u8) -> u64 {
    let name = format!("coordinator-{number}");
    until("a transfer", || {
        hosts.answer(&format!("zkpnet cluster transfer-leader {name} --context cluster/{name}"));
        let status = hosts.answer(&format!("zkpnet cluster status --context cluster/{name}"));
        let own =
            status["members"].as_array()?.iter().find(|member| member["name"] == name.as_str())?;
        own["term"].as_u64().filter(|_| own["state"] == "Leader")
    })
}

/// When the sides meet, the one with the lower term stops.
fn diverge(hosts: &Hosts, majority_stops: bool) -> Histories {
    // Each side must prove its tasks after the recovery.
    hosts.on(&["H4"], "systemctl stop zkpnet-worker");
    hosts.on(&["H3"], KILL);
    let common = hosts.submit();
    hosts.on(&["H1"], "p=$(< coordinator.pid); kill -STOP $p; cp -a var image; kill -CONT $p");
    for _ in 0..if majority_stops { 10 } else { 0 } {
        lead(hosts, 2);
        lead(hosts, 1);
    }
    lead(hosts, 2);
    let minority = [common.clone(), hosts.submit()].concat();
    let term = lead(hosts, 2);
    hosts.on(&["H2", "H1"], KILL);

    hosts.on(&["H1"], "rm -r var; mv image var");
    hosts.on(&["H1", "H3"], START);
    let majority = [common, hosts.submit()].concat();
    if !majority_stops {
        until("a later term", || (lead(hosts, 3).max(lead(hosts, 1)) > term).then_some(()));
    }
    hosts.on(&["H2"], START);
    for host in if majority_stops { &["H1", "H3"][..] } else { &["H2"] } {
        assert_ne!(hosts.exit_code(host), 0);
        let log = hosts.deployment.read(&format!("{host}/coordinator.log"));
        assert!(log.contains("the cluster has lost acknowledged entries"), "{log}");
        hosts.on(&[host], START);
        assert_eq!(hosts.exit_code(host), 2);
    }
    assert!(
        !hosts.shell("zkpnet cluster status --strict").bounded_output().unwrap().status.success()
    );
    Histories { minority, majority }
}

fn recover(majority_stops: bool) {
    let hosts = Hosts::start();
    let tasks = diverge(&hosts, majority_stops);
    let [minority, running, stopped, rescue, list] = manual_steps("cluster.md", "## Lost entries");
    hosts.run(&minority);
    hosts.on(&["H4"], "systemctl start zkpnet-worker");
    if majority_stops {
        hosts.run(&stopped);
        hosts.restore(&tasks.majority);
    } else {
        hosts.run(&running);
        hosts.replace_the_second();
        hosts.assert_proves(&tasks.majority);
    }
    assert!(
        !hosts.shell(&minority).bounded_output().unwrap().status.success(),
        "it was overwritten"
    );
    let _rescue = Process::start(&mut hosts.shell(&rescue), &hosts.deployment.path("rescue.log"));
    hosts.assert_lists_proofs(&list, &tasks.minority);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn one_coordinator_stops_and_the_manual_saves_the_tasks_of_both_sides() {
    recover(false);
}

#[test]
#[ignore = "is slow; scripts/test.sh --long runs it"]
fn the_majority_stops_and_the_manual_saves_the_tasks_of_both_sides() {
    recover(true);
}
