//! Health says when accepted tasks are not proved, although none of them waits for long.

use crate::monitoring::findings::{
    AGE_CHECK, CRITICAL, MonitoredNode, add_circuit, command, degraded_but_ready, three,
    until_healthy,
};
use crate::monitoring::support::lab::Lab;
use crate::monitoring::support::programs::{digest, write_script};
use crate::monitoring::support::{Client, metric, poll_until, said_with, succeeded};
use serde_json::{Value, json};
use std::fs;
use zkpnet_test_support::files::path;

fn submit(client: &Client, deadline_seconds: u64) -> Option<String> {
    let inputs: Value =
        serde_json::from_slice(&fs::read(path(AGE_CHECK).join("input.json")).unwrap()).unwrap();
    let body = json!({"inputs": inputs, "deadline_seconds": deadline_seconds});
    let response = client.post("/api/v1/circuits/age/prove", &[], &body).ok()?;
    response.body["task_id"].as_str().map(str::to_owned)
}

/// Lets one task after the other expire, until `observer` has the finding while none waits.
fn expire_until(client: &Client, observer: &Client, code: &str) {
    poll_until(code, || {
        let task = client.get(&format!("/api/v1/tasks/{}?wait=30s", submit(client, 1)?)).ok()?;
        let health = observer.get("/health").ok()?.body;
        let is_found = health["findings"].as_array()?.iter().any(|finding| finding["code"] == code);
        (task.body["status"] == "failed" && is_found).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn every_member_reports_tasks_that_expire_without_a_worker_until_they_cease() {
    let lab = Lab::new();
    let (_processes, leader, follower) =
        three(&lab, &[("ZKPNET_CLUSTER__WORKER_WAIT", "3s".into())]);
    poll_until("the newest rules", || {
        let page = leader.client().get("/api/v1/cluster").ok()?.body;
        (page["ledger_rules"].as_u64()? >= 7).then_some(())
    });
    add_circuit(&lab, &leader, "token");
    let (_gateway, gateway) = lab.gateway(&[leader.clone(), follower.clone()], &[]);
    expire_until(&gateway, &follower.client(), "no_worker");
    expire_until(&gateway, &leader.client(), "no_worker");
    until_healthy(&gateway);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_worker_that_is_stuck_or_lacks_the_program_serves_no_task() {
    let monitored = MonitoredNode::start(&[("ZKPNET_CLUSTER__WORKER_WAIT", "3s".into())]);
    let lab = &monitored.lab;
    let client = monitored.client();
    let files = ["zkey", "r1cs", "sym"]
        .map(|extension| path(AGE_CHECK).join(format!("circuit.{extension}")));
    succeeded(command(lab, &monitored.hosts[0], &["circuit", "add", "--name", "age"]).args(&files));
    let program = lab.path("stuck");
    let digest = digest(&files[1]);
    // It ends with the test's folder.
    write_script(&program, "while [ -e \"$0\" ]; do sleep 1; done");
    let programs = format!("digest={digest};witness={};memory_bytes_max=200MiB", program.display());
    let settings = [("ZKPNET_WORKER__PROGRAMS", programs)];
    let workers = || {
        metric(
            &client.get("/metrics").unwrap().text,
            "zkpnet_circuit_workers{circuit=\"age:latest\"} ",
        )
    };

    let (mut without, of_worker) = lab.worker_with("without", &monitored.hosts, &[]);
    without.until_ready(&of_worker);
    let with = lab.worker_with("with", &monitored.hosts, &settings).0;
    poll_until("a task that occupies the worker", || submit(&client, 3_600));
    expire_until(&client, &client, "tasks_failing");

    // The first task now has a back-off, and no other request moves the ledger's clock.
    drop(with);
    poll_until("no suitable worker", || (workers() == 0).then_some(()));
    degraded_but_ready(&client, "no_worker", CRITICAL);
    assert!(
        said_with(1, &monitored.run(&["cluster", "status", "--strict"]))
            .contains("witness program")
    );
    let _with = lab.worker_with("with", &monitored.hosts, &settings);
    until_healthy(&client);
    poll_until("a suitable worker", || (workers() > 0).then_some(()));
}
