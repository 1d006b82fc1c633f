//! The blocking call with bare inputs, for a caller that can set only a URL.

use super::as_shipped::read_json;
use super::*;
use std::fs;
use zkpnet_test_support::Response;

fn age(file: &str) -> PathBuf {
    age_check("bn128", file)
}

fn call(client: &Client, circuit: &str, key: &str, inputs: &str) -> Response {
    let path = format!("/api/v1/circuits/{circuit}/input?key={key}");
    client.send("POST", &path, &[], &fs::read(age(inputs)).unwrap()).unwrap()
}

fn assert_proof(client: &Client, response: &Response) {
    assert_eq!(response.status, 200, "{}", response.text);
    let signals = read_json(&age("public.json"));
    let claim =
        json!({"circuit_name": "age", "zkp": {"proof": response.body, "pub_signals": signals}});
    assert_eq!(client.post("/api/v1/proof/verify", &[], &claim).unwrap().body["valid"], true);
}

/// The part of an API key that its list does not show.
fn secret_of(key: &str) -> &str {
    key.rsplit('_').next().unwrap()
}

#[test]
fn the_key_of_a_url_proves_one_circuit_and_does_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_LOG__LEVEL", "debug")]);
    let client = &node.client;
    for name in ["age", "other"] {
        succeeded(&mut add(client, name, "bn128", Some(&age("circuit.zkey"))));
    }
    let keys = |args: &[&str]| succeeded(command(client, &["keys"]).args(args)).trim().to_owned();
    let key = keys(&["create", "front-end", "--circuit", "age"]);
    assert_proof(client, &call(client, "age", &key, "input.json"));
    assert_eq!(client.get("/api/v1/tasks").unwrap().body["tasks"][0]["keep_inputs"], false);
    for wrong in ["bad_input.json", "public.json", "circuit.circom"] {
        let refused = call(client, "age", &key, wrong);
        assert_eq!((refused.status, refused.problem_code()), (400, "invalid_inputs".to_owned()));
    }
    succeeded(&mut command(
        client,
        &["circuit", "add", "--name", "age", "--check-inputs", "worker"],
    ));
    let late = call(client, "age", &key, "bad_input.json");
    assert!(late.status == 400 && late.text.contains("an assertion failed"), "{}", late.text);

    assert_eq!(call(client, "other", &key, "input.json").status, 403);
    assert_eq!(call(client, "age", &keys(&["create", "all"]), "input.json").status, 403);
    let with_option = call(client, "age", &format!("{key}&priority=high"), "input.json");
    assert_eq!((with_option.status, &with_option.body["field"]), (400, &json!("priority")));
    assert_eq!(call(client, "age", "", "input.json").status, 401);
    let bearer = format!("Bearer {key}");
    for (method, path) in [("POST", "/api/v1/circuits/age/prove"), ("GET", "/api/v1/tasks")] {
        let refused = client.send(method, path, &[("authorization", &bearer)], b"").unwrap();
        assert_eq!(refused.status, 403, "{path}");
    }
    let unknown = command(client, &["keys", "create", "x", "--circuit", "none"]).bounded_output();
    assert!(said_with(1, &unknown.unwrap()).contains("unknown_circuit"));

    let id = key.split('_').nth(1).unwrap();
    let next = keys(&["rotate", id]);
    assert_eq!(keys(&["list"]).matches("only:age:latest").count(), 2);
    keys(&["revoke", id, "--yes"]);
    assert_eq!(call(client, "age", &key, "input.json").status, 401);
    assert_proof(client, &call(client, "age", &next, "input.json"));
    assert_eq!(call(client, "other", &next, "input.json").status, 403);
    assert_eq!(call(client, "age/typo", &next, "input.json").status, 404);
    let log = node.said();
    assert!(
        log.contains("/age/input") && ![key, next].iter().any(|key| log.contains(secret_of(key)))
    );
}

#[test]
#[ignore = "is slow"]
fn a_call_through_a_gateway_outlives_the_leader_that_held_its_inputs() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, gateway, client) = cluster(&lab, &hosts);
    let token = lab.path("token");
    succeeded(
        add(&client, "age", "bn128", Some(&age("circuit.zkey"))).arg("--token-file").arg(&token),
    );
    let mut create = command(&client, &["keys", "create", "front-end", "--circuit", "age"]);
    let key = succeeded(create.arg("--token-file").arg(&token)).trim().to_owned();
    let tasks = |count: usize| {
        poll_until("the call's task", || {
            let list = client.get("/api/v1/tasks").ok()?.body["tasks"].take();
            (list.as_array()?.len() == count).then_some(list)
        })
    };
    std::thread::scope(|scope| {
        let caller = scope.spawn(|| call(&client, "age", &key, "input.json"));
        tasks(1);
        coordinators[leader_of(&hosts)].take().unwrap().kill();
        assert_eq!(tasks(2)[1]["error_code"], "inputs_lost");
        let _worker = lab.worker(&hosts);
        assert_proof(&client, &caller.join().unwrap());
    });
    for process in coordinators.iter().flatten().chain([&gateway]) {
        assert!(!process.said().contains(secret_of(&key)));
    }
}

#[test]
#[ignore = "is slow"]
fn without_a_worker_the_call_ends_in_time_and_so_does_its_task() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_HTTP__WAIT_MAX", "1s".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let token = lab.path("token");
    succeeded(
        add(client, "age", "bn128", Some(&age("circuit.zkey"))).arg("--token-file").arg(&token),
    );
    let mut create = command(client, &["keys", "create", "front-end", "--circuit", "age"]);
    let late =
        call(client, "age", succeeded(create.arg("--token-file").arg(&token)).trim(), "input.json");
    assert!(late.status == 503 && late.text.contains("http.wait_max"), "{}", late.text);
    let list = client.get("/api/v1/tasks").unwrap().body;
    let task = ended(client, list["tasks"][0]["task_id"].as_str().unwrap());
    assert_eq!(task["error_code"], "deadline_passed");
}
