//! The main job, as a user does it on a cluster of processes.

use crate::circuits::{age_check, cluster, command, prove, task, verify_export};
use zkpnet_test_support::lab::{Host, Lab};
use zkpnet_test_support::{folder_with_awkward_name, poll_until, said_with, succeeded};

#[test]
fn three_coordinators_and_a_worker_prove_before_and_after_the_leader_is_killed() {
    let lab = Lab::within(folder_with_awkward_name());
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    let _worker = lab.worker(&hosts);
    let file = |name| {
        std::fs::copy(age_check("bn128", name), lab.path(name)).unwrap();
        lab.path(name)
    };
    let mut add = command(&client, &["circuit", "add", "--name", "age"]);
    add.arg("--wasm").arg(file("own.wasm")).arg("--zkey").arg(file("circuit.zkey"));
    succeeded(add.arg("--token-file").arg(lab.path("token")));

    let public = std::fs::read(file("public.json")).unwrap();
    let public: Vec<String> = serde_json::from_slice(&public).unwrap();
    let prove_and_refuse = || {
        let proved = task(&prove(&client, "age", &file("input.json")));
        let said = said_with(1, &prove(&client, "age", &file("bad_input.json")));
        assert!(said.contains("an assertion failed"), "{said}");
        proved["task_id"].as_str().unwrap().to_owned()
    };
    let before = prove_and_refuse();
    let leads = |host: &Host| {
        host.client().get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == true)
    };
    let leader = poll_until("a leader", || hosts.iter().position(leads));
    coordinators[leader].take().unwrap().kill();
    let after = prove_and_refuse();
    for task in [before, after] {
        verify_export(&client, &task, &public);
    }
}
