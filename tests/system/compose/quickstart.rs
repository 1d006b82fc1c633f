//! A new user's first hour: one coordinator without a container, then the cluster of containers.

use crate::compose::maintenance::{PORTS, one_leader, proved, raft};
use crate::compose::project::{Project, healthy};
use crate::compose::shell::{line, poll_until};
use crate::compose::support::{Client, Process, Response, metric, zkpnet};
use serde_json::{Value, json};

const FILE: &str = "compose.cluster.yml";
const ALL: [u16; 3] = [0, 1, 2];

const LEAVES: [&str; 2] = [
    "0x1234567890abcdef1234567890abcdef1234567890abcdef1234567890abcdef",
    "0xfedcba0987654321fedcba0987654321fedcba0987654321fedcba0987654321",
];
/// The root of [`LEAVES`], as another implementation computes it (tests/fixtures/merkle).
const ROOT: &str = "0x5b771c5b9cbcd829df4beff1124104d2b6f05906cb798475c0662658ddc68d18";

fn coordinator(position: u16) -> Client {
    Client::new(&format!("127.0.0.1:{}", 8090 + position))
}

fn health(position: u16) -> Option<Value> {
    coordinator(position).get("/health").ok().map(|response| response.body)
}

fn metrics(position: u16) -> String {
    coordinator(position).get("/metrics").unwrap().text
}

/// Submits a tree to the gateway. Returns `None` if the gateway does not answer.
fn submit(leaves: &[&str]) -> Option<Response> {
    let body = json!({"leaves": leaves, "leaf_index": 0});
    Client::new("127.0.0.1:8080").post("/api/v1/tasks/merkle", &[], &body).ok()
}

/// Repeats a submission while the gateway starts or looks for the leader.
fn submit_until_decided(leaves: &[&str]) -> Response {
    poll_until("the gateway to decide", || submit(leaves).filter(|response| response.status != 503))
}

#[test]
#[ignore = "needs Docker and root"]
fn one_coordinator_starts_alone_and_three_outlive_their_leader_and_prove_tasks() {
    // The coordinator without a container also listens on 7000 and 9090.
    let project = Project::new(&[&PORTS[..], &[7000, 9090]].concat());
    one_coordinator_leads_beside_a_database(&project);
    project.compose(FILE, &["up", "-d"]);
    a_stopped_leader_is_replaced_and_returns_as_a_follower(&project);
    a_task_is_proved_and_all_coordinators_count_the_workers(&project);
    a_hundred_tasks_at_once_are_assigned_and_proved();
    logs_and_files_are_where_an_operator_looks(&project);
    project.compose(FILE, &["restart", "coordinator-2"]);
    one_leader(&project, &ALL);
}

fn one_coordinator_leads_beside_a_database(project: &Project) {
    project.compose("compose.yml", &["up", "-d", "postgres"]);
    let mut command = zkpnet();
    command.args(["coordinator", "--config", "config/dev/coordinator-local.yaml"]);
    project.dress(command.current_dir(project.tree()));
    let mut process = Process::start(&mut command, &project.tree().join("coordinator-local.log"));
    process.until_ready(&coordinator(0));

    let health = health(0).unwrap();
    let expected = [
        ("/status", json!("healthy")),
        ("/coordinator_id", json!("coordinator-local")),
        ("/raft/state", json!("Leader")),
        ("/raft/is_leader", json!(true)),
        ("/raft/leader_address", json!("coordinator-local:7000")),
        ("/raft/node_id", json!("coordinator-local")),
    ];
    for (field, value) in expected {
        assert_eq!(health.pointer(field), Some(&value), "{field} of {health}");
    }
    assert!(health["workers"].is_object() && health["scheduler"].is_object(), "{health}");
    process.stop();
    healthy(&project.compose("compose.yml", &["ps", "-q", "postgres"]));
    project.compose("compose.yml", &["down", "-v"]);
}

fn a_stopped_leader_is_replaced_and_returns_as_a_follower(project: &Project) {
    let leader = one_leader(project, &ALL);
    let position = leader.strip_prefix("coordinator-").unwrap().parse::<u16>().unwrap() - 1;
    project.compose(FILE, &["stop", &leader]);
    assert_eq!(raft(project, position), None, "the leader was not stopped");
    let others: Vec<u16> = ALL.into_iter().filter(|other| *other != position).collect();
    one_leader(project, &others);

    let refused = submit_until_decided(&["0x123..."]);
    assert_eq!((refused.status, refused.problem_code().as_str()), (400, "invalid_field"));

    project.compose(FILE, &["start", &leader]);
    assert_ne!(one_leader(project, &ALL), leader);
}

fn a_task_is_proved_and_all_coordinators_count_the_workers(project: &Project) {
    let accepted = submit_until_decided(&LEAVES);
    let id = accepted.body["task_id"].as_str().unwrap_or_else(|| panic!("{accepted:?}"));
    let task = proved(project, id);
    assert_eq!((&task["task_id"], &task["merkle_root"]), (&json!(id), &json!(ROOT)));
    poll_until("all coordinators to see the same two workers", || {
        let workers =
            ALL.map(|position| health(position).map(|mut health| health["workers"].take()));
        let first = workers[0].as_ref()?;
        (first["active"] == 2 && workers.iter().all(|other| *other == workers[0])).then_some(())
    });
    poll_until("exactly one scheduler to run", || {
        let enabled = ALL.map(|position| metric(&metrics(position), "zkpnet_scheduler_enabled"));
        (enabled.iter().sum::<u64>() == 1).then_some(())
    });
}

fn a_hundred_tasks_at_once_are_assigned_and_proved() {
    let assigned = || metric(&metrics(0), "zkpnet_scheduler_tasks_assigned_total");
    let before = assigned();
    std::thread::scope(|scope| {
        for number in 1..=100 {
            scope.spawn(move || {
                let response = submit(&[&format!("0x{number}{number}{number}")]).unwrap();
                assert!(response.body["task_id"].is_string(), "{response:?}");
            });
        }
    });
    poll_until("a hundred more assignments", || (assigned() >= before + 100).then_some(()));
    poll_until("all of them to be proved", || (health(0)?["capacity"]["used"] == 0).then_some(()));
}

fn logs_and_files_are_where_an_operator_looks(project: &Project) {
    for name in ["coordinator-1", "coordinator-2", "coordinator-3"] {
        // Only standard output counts, because a pipe gets nothing else.
        let log = line(project, &format!("docker logs {name}")).to_lowercase();
        assert!(log.contains("leader") && log.contains("raft"), "{name}: {log}");
    }
    let inside = |command: &str| line(project, &format!("docker exec coordinator-1 {command}"));
    let settings = inside("cat /app/configs/coordinator-cluster.yaml");
    assert!(settings.lines().any(|line| line.trim() == "bootstrap: true"), "{settings}");
    let files = inside("ls /var/lib/zkp/raft");
    assert!(files.lines().any(|name| name == "raft.redb"), "{files}");
    assert!(inside("cat /var/lib/zkp/raft/raft.redb").contains("term"));
}
