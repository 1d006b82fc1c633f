//! Submissions that name the verifying key which their caller expects.

use super::as_shipped::{fixture, read_json};
use super::origins::{says, shown, word};
use super::*;
use zkpnet_test_support::Response;

const OTHER: &str = "abababababababababababababababababababababababababababababababab";

fn key_of(client: &Client, name: &str) -> String {
    shown(client, name)["verifying_key"].as_str().unwrap().to_owned()
}

#[track_caller]
fn assert_mismatch(response: &Response, present: &str) {
    assert_eq!((response.status, response.problem_code().as_str()), (409, "key_mismatch"));
    assert!(response.text.contains(present), "{}", response.text);
}

#[test]
fn every_route_takes_the_circuits_key_and_refuses_another() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let age = |file| age_check("bn128", file);
    succeeded(&mut add(client, "age", "bn128", Some(&age("circuit.zkey"))));
    says(client, 0, "circuit add square.r1cs honest.zkey", &[]);
    let key = key_of(client, "age");
    let api_key = succeeded(&mut command(client, &["keys", "create", "url", "--circuit", "age"]));
    let inputs = read_json(&age("input.json"));
    let send = |pin: &str| {
        let task = json!({"circuit": "age", "inputs": inputs, "verifying_key": pin});
        let single = json!({"inputs": inputs, "verifying_key": pin});
        let input = format!("age/input?key={}&verifying_key={pin}", api_key.trim());
        [
            client.post("/api/v1/circuits/age/prove?wait=60s", &[], &single).unwrap(),
            client.post("/api/v1/tasks/batch", &[], &json!({"tasks": [task]})).unwrap(),
            client.post(&format!("/api/v1/circuits/{input}"), &[], &inputs).unwrap(),
        ]
    };
    send(OTHER).iter().for_each(|response| assert_mismatch(response, &key));
    for response in send("0xAB") {
        assert!(response.status == 400 && response.text.contains("verifying_key"), "{response:?}");
    }
    let merkle = json!({"leaves": ["0x1"], "leaf_index": 0, "verifying_key": OTHER});
    assert_mismatch(&client.post("/api/v1/tasks/merkle", &[], &merkle).unwrap(), "merkle-poseidon");
    let binary = "task prove square square.wtns --wait 60s --verifying-key";
    says(client, 1, &format!("{binary} {key}"), &["key_mismatch"]);
    // Inputs for another version are not blamed.
    let wrong = format!("task prove age {} --verifying-key {OTHER}", word(&age("bad_input.json")));
    says(client, 1, &wrong, &["key_mismatch", &key]);
    assert_eq!(client.get("/api/v1/tasks").unwrap().body["tasks"], json!([]));

    let responses = send(&key);
    assert_eq!(responses.each_ref().map(|response| response.status), [200, 202, 200]);
    assert_eq!(responses[0].body["verifying_key"], key);
    let tasks = client.get("/api/v1/tasks").unwrap().body["tasks"].take();
    let pins = tasks.as_array().unwrap().iter().map(|task| &task["pinned_verifying_key"]);
    assert_eq!(pins.collect::<Vec<_>>(), [&json!(key); 3]);
    says(client, 0, &format!("{binary} {}", key_of(client, "square")), &["completed", "pinned"]);
}

#[test]
fn replace_key_fails_a_pinned_task_and_its_retry_keeps_the_pin() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let token = format!("--token-file {}", word(&lab.path("token")));
    says(client, 0, &format!("circuit add square.r1cs honest.zkey {token}"), &[]);
    let old = key_of(client, "square");
    let mut prove = command(client, &["task", "prove", "square", "--output", "json"]);
    prove.arg(fixture("trust/square.wtns")).args(["--verifying-key", &old]);
    let pinned = task(&prove.bounded_output().unwrap())["task_id"].as_str().unwrap().to_owned();
    let replace = format!("circuit replace-key square --zkey erased.zkey {token} --output json");
    let said = says(client, 0, &replace, &[&format!(r#""previous_verifying_key": "{old}""#)]);
    let new = key_of(client, "square");
    assert!(said.contains(&format!("has changed from {old} to {new}")), "{said}");
    assert_eq!(ended(client, &pinned)["error_code"], "key_withdrawn");
    says(client, 1, &format!("task retry {pinned}"), &["key_mismatch", &new]);
}
