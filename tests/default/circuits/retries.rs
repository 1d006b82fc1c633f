//! A repeated request finds its task, whatever has become of its circuit.

use super::as_shipped::{add_files, read_json};
use super::*;

#[test]
fn a_retry_finds_its_task_after_the_circuit_was_replaced_or_removed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let files = |curve| ["own.wasm", "circuit.zkey"].map(|it| age_check(curve, it));
    succeeded(&mut add_files(client, "pay", &files("bn128")));
    let inputs = read_json(&age_check("bn128", "input.json"));
    let requests = [
        ("circuits/pay/prove", "one", json!({"inputs": inputs})),
        ("tasks/batch", "many", json!({"tasks": [{"circuit": "pay", "inputs": inputs}]})),
    ];
    let send = |is_replay: bool| {
        requests.each_ref().map(|(path, key, body)| {
            let headers = [("idempotency-key", *key)];
            let response = client.post(&format!("/api/v1/{path}"), &headers, body).unwrap();
            assert_eq!(response.status, 202, "{}", response.text);
            assert_eq!(response.header("idempotent-replayed"), is_replay.then_some("true"));
            assert_eq!(response.text.contains("an earlier request"), is_replay && *key == "one");
            let id = response.body.get("task_id").unwrap_or(&response.body["task_ids"][0]);
            id.as_str().unwrap().to_owned()
        })
    };
    let tasks = send(false);
    let version = |task: &String| proved(client, task)["circuit_version"].clone();
    let versions = tasks.each_ref().map(version);
    assert_eq!(send(true), tasks);
    let mut other = json!({"inputs": inputs});
    other["inputs"]["years"] = json!(17);
    let path = "/api/v1/circuits/pay/prove";
    let refused = client.post(path, &[("idempotency-key", "one")], &other).unwrap();
    assert_eq!(refused.problem_code(), "idempotency_conflict");

    // The same inputs have other outputs on the other curve.
    succeeded(add_files(client, "pay", &files("bls12381")).args(["--replace", "--yes"]));
    assert_eq!(send(true), tasks);
    let current = client.get("/api/v1/circuits/pay").unwrap().body["version"].take();
    assert!(versions.iter().all(|it| it.is_string() && *it != current), "{versions:?}");
    // This version takes no JSON at all.
    succeeded(add_files(client, "pay", &files("bn128")[1..]).arg("--replace"));
    assert_eq!(send(true), tasks);
    succeeded(&mut command(client, &["circuit", "remove", "pay"]));
    assert_eq!(send(true), tasks);
}
