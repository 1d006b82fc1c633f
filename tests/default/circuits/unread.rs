//! A proof stays until a client has it, or deletes it.

use super::*;
use crate::durability::webhooks::Receiver;
use zkpnet_test_support::http::Response;

const ONE_RESULT: [(&str, &str); 2] =
    [("ZKPNET_TASKS__RETENTION_COUNT", "1"), ("ZKPNET_TASKS__RETENTION_MIN", "0s")];

fn send(client: &Client) -> Response {
    let inputs = as_shipped::read_json(&age_check("bn128", "input.json"));
    client.post("/api/v1/circuits/age/prove", &[], &json!({"inputs": inputs})).unwrap()
}

/// Submits a task as soon as there is room for it, and returns its path.
fn accepted(client: &Client) -> String {
    let accepted = poll_until("room", || Some(send(client)).filter(|sent| sent.status == 202));
    accepted.header("location").unwrap().to_owned()
}

/// Waits for the proof without receiving it.
fn unread(client: &Client) -> String {
    let path = accepted(client);
    assert_eq!(client.send("HEAD", &format!("{path}?wait=60s"), &[], b"").unwrap().status, 200);
    path
}

#[test]
fn unread_proofs_refuse_new_tasks_until_they_are_deleted_read_or_delivered() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &ONE_RESULT);
    let client = &node.client;
    succeeded(&mut add(client, "age", "bn128", Some(&age_check("bn128", "circuit.zkey"))));
    let first = unread(client);
    let refused = send(client);
    assert_eq!((refused.status, &*refused.problem_code()), (429, "results_unread"));
    assert!(refused.text.contains("zkpnet task delete"), "{}", refused.text);
    let id = first.rsplit('/').next().unwrap();
    assert_eq!(succeeded(&mut command(client, &["task", "delete", id])), format!("{id} deleted\n"));
    assert_eq!(client.get(&first).unwrap().status, 404);
    assert_eq!(client.send("DELETE", &first, &[], b"").unwrap().status, 404);

    let second = unread(client);
    assert_eq!(client.get(&second).unwrap().body["status"], "completed");
    let receiver = Receiver::start(|_| Some("204 No Content"));
    client.post("/api/v1/webhooks", &[], &json!({"url": receiver.url()})).unwrap();
    unread(client);
    accepted(client);
    assert_eq!(client.get(&second).unwrap().status, 404);
}

#[test]
#[ignore = "is slow"]
fn a_follower_reports_its_reads_and_a_deleted_task_takes_its_large_input_along() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let settings = ONE_RESULT.map(|(name, value)| (name, value.to_owned()));
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings);
    let _coordinators: Vec<_> = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || client.get("/readyz").ok().filter(|ready| ready.status == 200));
    let mut add = add(&client, "age", "bn128", Some(&age_check("bn128", "circuit.zkey")));
    succeeded(add.arg("--token-file").arg(lab.path("token")));

    let inputs = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    let inputs = inputs.replacen('{', &format!("{{{}", " ".repeat(100_000)), 1);
    let body = format!(r#"{{"deadline_seconds": 2, "inputs": {inputs}}}"#);
    let sent = client.send("POST", "/api/v1/circuits/age/prove", &[], body.as_bytes()).unwrap();
    let path = sent.header("location").unwrap();
    let delete = || client.send("DELETE", path, &[], b"").unwrap();
    assert_eq!(delete().problem_code(), "task_not_finished");
    let has_input = |host: &Host| {
        let files = witnesses::files(&host.data);
        files.iter().any(|(_, content)| content.starts_with(b"zkpnet input"))
    };
    assert_eq!(ended(&client, sent.body["task_id"].as_str().unwrap())["status"], "failed");
    assert!(hosts.iter().any(has_input));
    assert_eq!(delete().status, 204);
    poll_until("the input to go", || (!hosts.iter().any(has_input)).then_some(()));

    let _worker = lab.worker(&hosts);
    let leader = leader_of(&hosts);
    let path = unread(&hosts[leader].client());
    assert_eq!(send(&client).problem_code(), "results_unread");
    assert_eq!(hosts[(leader + 1) % 3].client().get(&path).unwrap().body["status"], "completed");
    accepted(&client);
}
