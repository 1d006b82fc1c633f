//! A witness that takes minutes holds one thread, and stops when its task ends.

use super::checks::{accepted, add_with, inputs, slowed};
use super::*;
use num_bigint::BigUint;

/// A node with two threads for proofs, and with the circuit `age`.
fn node(folder: &Path, check_inputs: &str) -> DevNode {
    let settings = [
        ("ZKPNET_TASKS__CHECK_INPUTS", check_inputs),
        ("ZKPNET_PROVER__THREADS", "2"),
        ("ZKPNET_PROVER__GENERATOR_TIME_MAX", "1h"),
        ("ZKPNET_HTTP__REQUEST_TIMEOUT", "10m"),
    ];
    let node = DevNode::start(&folder.join("data"), &settings);
    let wasm = folder.join("slow.wasm");
    std::fs::write(&wasm, slowed()).unwrap();
    add_with(&node.client, wasm);
    node
}

/// Their witness takes more than two minutes, even at 6 GHz.
fn slow_inputs() -> Value {
    let mut slow = inputs("input.json");
    slow["salt"] = json!((BigUint::from(3_u8) << 252_u32).to_string());
    slow
}

#[test]
fn other_tasks_are_proved_beside_a_long_witness_and_after_a_cancelled_one() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path(), "worker");
    let client = &node.client;
    let submit = |inputs: Value| accepted(client, &inputs)["task_id"].as_str().unwrap().to_owned();
    let is_running = |id: &str| {
        client.get(&format!("/api/v1/tasks/{id}")).unwrap().body["status"] == "in_progress"
    };
    let begin = || {
        let id = submit(slow_inputs());
        poll_until("the witness to begin", || is_running(&id).then_some(id.clone()))
    };
    let first = begin();
    proved(client, &submit(inputs("input.json")));
    let second = begin();
    succeeded(&mut command(client, &["task", "cancel", &first]));
    proved(client, &submit(inputs("input.json")));
    assert!(is_running(&second));
}
