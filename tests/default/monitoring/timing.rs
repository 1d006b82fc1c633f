//! Where API keys are required, the pages that need none do not time a proof.

use crate::monitoring::findings::AGE_CHECK;
use crate::monitoring::support::lab::{JoinMode, Lab};
use crate::monitoring::support::{Client, files, metric, poll_until, succeeded, zkpnet};
use serde_json::{Value, json};

/// What a stranger sees of a node, without the figures that may change between two samples.
fn seen_at(node: &Client) -> (Vec<String>, Value) {
    let page = node.get("/metrics").unwrap().text;
    let is_steady = |line: &&str| !line.contains("state=\"waiting\"");
    let mut lines: Vec<_> = page.lines().filter(is_steady).map(str::to_owned).collect();
    lines.sort();
    let health = node.get("/health").unwrap().body;
    let figures = ["raft", "capacity", "scheduler", "archive", "coordinators", "leases_held"];
    (lines, figures.iter().map(|name| health[name].clone()).collect())
}

#[test]
fn a_proof_changes_nothing_that_a_stranger_sees_and_a_credential_shows_it() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let required = [("ZKPNET_AUTH__REQUIRED", "true".to_owned())];
    let coordinator = hosts[0].client();
    let mut first = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &required);
    first.until_ready(&coordinator);
    // Neither of these is told that keys are required.
    let (mut second, worker) = lab.worker_with("worker-1", &hosts, &[]);
    let (mut third, gateway) = lab.gateway(&hosts, &[]);
    second.until_ready(&worker);
    third.until_ready(&gateway);
    let run = |args: &[&str]| {
        let mut command = zkpnet();
        command.current_dir(files::path(AGE_CHECK)).env("ZKPNET_SERVER", gateway.address());
        succeeded(command.env("ZKPNET_CLUSTER__TOKEN_FILE", lab.path("token")).args(args))
    };
    run(&["circuit", "add", "--name", "age", "--wasm", "own.wasm", "--zkey", "circuit.zkey"]);

    // On a slow machine, a sample can fall between the two looks.
    let nodes = [&coordinator, &worker, &gateway];
    let mut proofs = 0;
    let is_unnoticed = |_| {
        let before = nodes.map(seen_at);
        run(&["task", "prove", "age", "input.json", "--wait", "60s"]);
        proofs += 1;
        nodes.map(seen_at) == before
    };
    assert!((0..5).any(is_unnoticed));
    let cluster = coordinator.get("/api/v1/cluster").unwrap().body;
    let workers = coordinator.get("/api/v1/workers").unwrap().body;
    assert_eq!(cluster["members"][0]["commit_index"], 0, "{cluster}");
    assert_eq!(workers["workers"][0]["worker_id"], "worker-1");
    assert_eq!(workers["workers"][0]["held"], Value::Null);

    let bearer = format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
    let exact = |node: &Client, path| node.send("GET", path, &[("authorization", &bearer)], b"");
    let count = "zkpnet_prover_proof_duration_seconds_count{circuit=\"user-circuit-bn254\"}";
    poll_until("the worker's count", || {
        (metric(&exact(&worker, "/metrics").ok()?.text, count) == proofs).then_some(())
    });
    let health = exact(&coordinator, "/health").unwrap().body;
    assert!(health["scheduler"]["tasks_assigned"].as_u64().unwrap() >= proofs, "{health}");
    assert!(exact(&worker, "/health").unwrap().body["leases_held"].is_u64());
    assert_eq!(coordinator.get("/health").unwrap().body["sampled"], json!(true));
}
