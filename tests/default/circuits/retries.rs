//! A repeated request finds its task, whatever has become of its circuit. No other request does.

use super::as_shipped::{add_files, read_json};
use super::*;
use zkpnet_test_support::http::Response;
use zkpnet_test_support::occurs_in;

#[test]
fn a_retry_finds_its_task_after_the_circuit_was_replaced_or_removed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let files = |curve| ["own.wasm", "circuit.zkey"].map(|name| age_check(curve, name));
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
    assert!(
        versions.iter().all(|version| version.is_string() && *version != current),
        "{versions:?}"
    );
    // This version takes no JSON at all.
    succeeded(add_files(client, "pay", &files("bn128")[1..]).arg("--replace"));
    assert_eq!(send(true), tasks);
    succeeded(&mut command(client, &["circuit", "remove", "pay"]));
    assert_eq!(send(true), tasks);
}

fn born(year: u32) -> Value {
    json!({"birth": [year, 1, 1], "salt": 111, "today": 20_261_217, "years": 18})
}

fn ask(client: &Client, path: &str, key: &str, body: &Value) -> Response {
    poll_until("a leader", || {
        let response = client.post(&format!("/api/v1/{path}"), &[("idempotency-key", key)], body);
        response.ok().filter(|response| response.status != 503)
    })
}

/// The leader computes no witness of this circuit, so no output tells two requests apart.
fn add_unchecked(client: &Client) {
    let files = ["own.wasm", "circuit.zkey"].map(|file| age_check("bn128", file));
    succeeded(add_files(client, "age", &files).args(["--check-inputs", "worker"]));
}

const PROVE: &str = "circuits/age/prove";

#[test]
fn other_private_inputs_never_get_the_first_task() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    add_unchecked(client);
    let item = |year, key: Option<&str>| json!({"circuit": "age", "inputs": born(year), "idempotency_key": key});
    let requests: [(&str, &dyn Fn(u32) -> Value); 4] = [
        (PROVE, &|year| json!({"inputs": born(year)})),
        (PROVE, &|year| json!({"inputs": born(year), "keep_inputs": false})),
        ("tasks/batch", &|year| json!({"tasks": [item(1980, None), item(year, None)]})),
        (
            "tasks/batch",
            &|year| json!({"tasks": [item(year, Some(&year.to_string())), item(year, Some("own"))]}),
        ),
    ];
    for (number, (path, body)) in requests.into_iter().enumerate() {
        let send = |year| ask(client, path, &format!("order-{number}"), &body(year));
        assert_eq!(send(2004).status, 202);
        assert_eq!(send(1990).problem_code(), "idempotency_conflict", "request {number}");
        assert_eq!(send(2004).header("idempotent-replayed"), Some("true"), "request {number}");
    }
    let tasks = client.get("/api/v1/tasks").unwrap().body["tasks"].take();
    assert_eq!(tasks.as_array().unwrap().len(), 6, "a refused batch stored a task");
    let spelled =
        json!({"years": "18", "today": 20_261_217, "salt": "0x6f", "birth": [[2004, 1], 1]});
    assert_eq!(ask(client, PROVE, "order-0", &json!({"inputs": spelled})).status, 202);
    let not_kept = json!({"inputs": born(2004), "keep_inputs": false});
    assert_eq!(ask(client, PROVE, "order-0", &not_kept).status, 422);

    // Of first requests that come at the same time, one is accepted.
    let statuses: Vec<u16> = std::thread::scope(|scope| {
        let send = |year| ask(client, PROVE, "race", &json!({"inputs": born(year)})).status;
        let all: Vec<_> = (1990..1998).map(|year| scope.spawn(move || send(year))).collect();
        all.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    assert_eq!(statuses.iter().filter(|status| **status == 422).count(), 7, "{statuses:?}");
}

#[test]
fn another_process_compares_kept_inputs_and_names_the_task_of_others() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    add_unchecked(&node.client);
    let body = |year, keeps: bool| json!({"inputs": born(year), "keep_inputs": keeps});
    let random = format!("zkpnet-retry:{}", uuid::Uuid::now_v7());
    // The prefix alone does not make a key one of ours.
    let requests = [("a-secret-key", true), ("zkpnet-retry:1", false), (&*random, false)];
    let [kept, not_kept, generated] = requests.map(|(key, keeps)| {
        ask(&node.client, PROVE, key, &body(2004, keeps)).body["task_id"].take()
    });
    node.kill();
    for (path, content) in super::witnesses::files(folder.path()) {
        assert!(!occurs_in(b"a-secret-key", &content), "{}", path.display());
    }

    let node = DevNode::start(folder.path(), &[]);
    let send = |key, year, keeps| ask(&node.client, PROVE, key, &body(year, keeps));
    assert_eq!(send("a-secret-key", 2004, true).body["task_id"], kept);
    assert_eq!(send("a-secret-key", 1990, true).status, 422);
    for year in [2004, 1990] {
        let refused = send("zkpnet-retry:1", year, false);
        assert_eq!((refused.status, &refused.body["task_id"]), (422, &not_kept));
    }
    let repeated = send(&random, 2004, false);
    assert_eq!((repeated.status, &repeated.body["task_id"]), (202, &generated));
}
