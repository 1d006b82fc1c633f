//! The audit lines of the log, and the members in the audit record.

use crate::monitoring::support::lab::{Host, JoinMode, Lab};
use crate::monitoring::support::{DevNode, poll_until, said_with};
use serde_json::{Value, json};

#[test]
fn the_log_names_each_change_and_an_operators_reading() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_AUTH__REQUIRED", "true")]);
    let token = std::fs::read_to_string(folder.path().join("admin.token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let operator = [("authorization", bearer.as_str())];
    let tenant = json!({"name": "webshop", "running_tasks_max": 0});
    node.client.post("/api/v1/tenants", &operator, &tenant).unwrap();
    let wanted = json!({"name": "deployer", "role": "admin", "tenant": "webshop"});
    let key = node.client.post("/api/v1/keys", &operator, &wanted).unwrap().body;
    let key = key["key"].as_str().unwrap();
    let bearer = format!("Bearer {key}");
    let tree = json!({"leaves": ["0x1"], "leaf_index": 0});
    let sent = node.client.post("/api/v1/tasks/merkle", &[("authorization", &bearer)], &tree);
    let task = sent.unwrap().body["task_id"].as_str().unwrap().to_owned();
    for path in [format!("/api/v1/tasks/{task}"), "/api/v1/tasks?tenant=webshop".to_owned()] {
        assert_eq!(node.client.send("GET", &path, &operator, b"").unwrap().status, 200);
    }
    for words in [
        ["action=\"added\" kind=\"key\"", "name=\"deployer\" changes=\"role: none -> admin"],
        ["action=\"read\"", &task],
        ["action=\"listed\"", "kind=\"task\""],
    ] {
        let is_wanted = |line: &str| {
            let always = ["zkpnet::audit", "by=\"cluster-token\"", "owner=\"webshop\""];
            always.iter().chain(&words).all(|word| line.contains(word))
        };
        poll_until(words[0], || node.said().lines().any(is_wanted).then_some(()));
    }
    assert!(!node.said().contains(key));
}

#[test]
#[ignore = "is slow"]
fn changes_of_members_are_recorded_with_their_author_and_outlast_the_leader() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let start = |host| lab.coordinator(host, &JoinMode::Founds(&hosts));
    let mut processes: Vec<_> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let latest = |at: &Host, member: &Host| -> Option<Value> {
        let path = format!("/api/v1/audit?kind=member&object={}", member.name);
        let response = at.client().send("GET", &path, &[("authorization", &bearer)], b"").ok()?;
        response.body["entries"].get(0).cloned()
    };
    let role = |entry: &Value| {
        let mut changes = entry["changes"].as_array().unwrap().iter();
        changes.find(|change| change["field"] == "role").unwrap().clone()
    };
    let fourth = lab.host("fourth", "fourth");
    let _joined = lab.coordinator(&fourth, &JoinMode::Joins(&hosts[0]));
    let is_voter = |entry: &Value| role(entry)["to"] == "voter";
    let joined = poll_until("its vote", || latest(&hosts[0], &fourth).filter(is_voter));
    assert_eq!(joined["by"], "cluster");

    said_with(0, &lab.operate(&hosts[0], &["demote", &fourth.name]));
    let leads = |host: &Host| {
        host.client().get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == true)
    };
    let leader = poll_until("a leader", || hosts.iter().position(leads));
    processes.remove(leader).kill();
    let demoted = poll_until("a new leader", || latest(&hosts[(leader + 1) % 3], &fourth));
    assert_eq!(demoted["by"], "cluster-token");
    assert_eq!(role(&demoted), json!({"field": "role", "from": "voter", "to": "learner"}));
}
