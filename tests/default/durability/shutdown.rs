//! SIGTERM: the node reports that it is not ready, finishes or returns its leases, writes its
//! state, and exits with 0 within a limited time.

use crate::durability::support::{Client, DevNode, free_port, poll_until, zkpnet};
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;
use zkpnet_test_support::programs::{digest, write_script};
use zkpnet_test_support::{Bounded as _, files, succeeded};

#[test]
#[ignore = "is slow"]
fn sigterm_ends_the_node_in_order_and_the_next_start_finishes_what_was_open() {
    let folder = tempfile::tempdir().unwrap();
    let settings = [("ZKPNET_SHUTDOWN__GRACE", "5s")];
    let mut node = DevNode::start(folder.path(), &settings);
    let tasks: Vec<String> = (1..=16)
        .map(|number| {
            let body = json!({"leaves": [format!("0x{number:x}")], "leaf_index": 0});
            let response = node.client.post("/api/v1/tasks/merkle", &[], &body).unwrap();
            assert_eq!(response.status, 202, "{response:?}");
            response.body["task_id"].as_str().unwrap().to_owned()
        })
        .collect();
    node.ask_to_stop();
    let status = node.wait(Duration::from_secs(20));
    assert_eq!(status.code(), Some(0), "it said:\n{}", node.said());

    let node = DevNode::start(folder.path(), &settings);
    for task in &tasks {
        let ended = poll_until("the task to end", || {
            let response = node.client.get(&format!("/api/v1/tasks/{task}?wait=30s")).unwrap();
            assert_eq!(response.status, 200, "{response:?}");
            (response.body["status"] == "completed").then_some(response.body)
        });
        // The leases were returned in order, so no attempt was lost with the process.
        assert!(ended["attempts"].as_u64().unwrap() <= 2, "{ended}");
    }
}

/// The log may be on a full disk, or go to a process that has ended.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /dev/full")]
fn a_node_whose_log_cannot_be_written_serves_on() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_port();
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut node = zkpnet()
        .arg("dev")
        .env("ZKPNET_HTTP__PORT", port.to_string())
        .env("ZKPNET_STORAGE__DATA_DIR", folder.path())
        .stderr(full)
        .spawn()
        .unwrap();
    let client = Client::new(&format!("127.0.0.1:{port}"));
    let taken = poll_until("an answer, or the node's end", || {
        // Each request writes a line.
        let responses = [client.get("/api/v1/tasks"), client.get("/api/v1/tasks")];
        let has_ended = node.try_wait().unwrap().is_some();
        (has_ended || responses.iter().all(Result::is_ok)).then_some(!has_ended)
    });
    let _ = node.kill();
    node.wait().unwrap();
    assert!(taken, "the node ended, since it could not write its log");
}

#[test]
fn a_second_process_on_the_same_folder_is_refused_and_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let _first = DevNode::start(folder.path(), &[]);
    let second = zkpnet()
        .arg("dev")
        .env("ZKPNET_HTTP__PORT", "0")
        .env("ZKPNET_STORAGE__DATA_DIR", folder.path())
        .bounded_output()
        .unwrap();
    let said = String::from_utf8_lossy(&second.stderr).into_owned();
    assert_ne!(second.status.code(), Some(0));
    assert!(said.contains("another") && said.contains("redb"), "{said}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_node_that_drains_is_not_ready_takes_nothing_and_answers_who_waits() {
    let folder = tempfile::tempdir().unwrap();
    let [data, prover, release] =
        ["data", "prover", "release"].map(|name| folder.path().join(name));
    // The drain waits for this proof, and the proof waits for the test.
    let awaited = release.display();
    let program = PathBuf::from(zkpnet().get_program());
    let wait = format!("until [ -e '{awaited}' ]; do sleep 0.02; done");
    write_script(&prover, &format!(r#"{wait}; exec '{}' groth16 prove "$@""#, program.display()));
    let [key, witness] = ["honest.zkey", "square.wtns"]
        .map(|name| files::path(&format!("tests/fixtures/trust/{name}")));
    let programs = format!("digest={};prover={}", digest(&key), prover.display());
    let mut node = DevNode::start(&data, &[("ZKPNET_WORKER__PROGRAMS", &programs)]);
    let client = node.client.clone();
    let add = ["circuit", "add", "--name", "square", "--server", client.address()];
    succeeded(zkpnet().args(add).arg(key));
    let binary = [("content-type", "application/octet-stream")];
    let witness = fs::read(witness);
    let submitted =
        client.send("POST", "/api/v1/circuits/square/prove", &binary, &witness.unwrap()).unwrap();
    let task = submitted.body["task_id"].as_str().unwrap().to_owned();
    let waiting = std::thread::spawn({
        let client = client.clone();
        let path = format!("/api/v1/tasks/{task}?wait=60s");
        move || client.get(&path)
    });
    // The node has received the waiting request once this metric counts it.
    poll_until("the request to be held", || {
        let page = client.get("/metrics").ok()?;
        let page = page.body.as_str()?.to_owned();
        page.lines().any(|line| line == "zkpnet_http_requests_in_flight 2").then_some(())
    });
    poll_until("the proof to be begun", || {
        let task = client.get(&format!("/api/v1/tasks/{task}")).unwrap();
        (task.body["status"] == "in_progress").then_some(())
    });
    node.ask_to_stop();
    poll_until("the node to say that it is not ready", || match client.get("/readyz") {
        Ok(response) => (response.status == 503).then_some(()),
        Err(error) => panic!("it ended before it was seen to drain: {error}"),
    });
    let refused =
        client.post("/api/v1/tasks/merkle", &[], &json!({"leaves": ["0x7"], "leaf_index": 0}));
    assert_eq!(refused.unwrap().status, 503);
    let response = waiting.join().unwrap().unwrap();
    assert_eq!((response.status, &response.body["status"]), (200, &json!("in_progress")));
    fs::write(release, "").unwrap();
    assert_eq!(node.wait(Duration::from_secs(40)).code(), Some(0));
}
