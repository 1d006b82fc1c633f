//! Submissions that wait for their task. Once the task is stored, no failure becomes an error.

use crate::gateway::fake::{Fake, MockReply, answer, problem};
use crate::gateway::test_gateway::TestGateway;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{LIMIT, Process, said_with, zkpnet};

const TASK: &str = "01890a5d-ac96-774b-bcce-b302099a8057";
const PROVE: &str = "/api/v1/circuits/age/prove";
const GENERATE: &str = "/api/v1/proof/generate";

/// A leader that accepts every submission. Its script gets the number of each read.
fn leader(read: impl Fn(usize) -> MockReply + Send + Sync + 'static) -> Fake {
    let reads = AtomicUsize::new(0);
    Fake::start(true, move |seen| {
        if seen.method == "GET" {
            return read(reads.fetch_add(1, Ordering::SeqCst));
        }
        let body = json!({"success": true, "task_id": TASK, "status": "pending"});
        MockReply::Http(202, vec![("x-commit-index", "7".to_owned())], body.to_string())
    })
}

fn task(status: &str) -> MockReply {
    answer(200, &json!({"success": true, "task_id": TASK, "status": status}))
}

#[test]
fn the_task_is_submitted_once_and_awaited_with_reads_that_may_fail() {
    for path in [PROVE, "/api/v1/tasks/merkle"] {
        let leader = leader(|read| match read {
            0 => MockReply::Break,
            1 => task("in_progress"),
            _ => task("failed"),
        });
        let key = [("authorization", "Bearer key")];
        let ended =
            TestGateway::before(&[leader.addr]).post(&format!("{path}?wait=1m"), &key, "{}");
        assert_eq!((ended.status, &ended.json()["status"]), (200, &json!("failed")));
        assert!(ended.json()["message"].is_string());
        assert_eq!(ended.header("x-commit-index"), Some("7"));
        let seen = leader.seen();
        assert_eq!((seen.len(), &seen[0].target), (4, &format!("{path}?wait=0ms")));
        assert!(seen[0].header("idempotency-key").is_some());
        for read in &seen[1..] {
            assert!(read.target.starts_with(&format!("/api/v1/tasks/{TASK}?wait=")));
            assert_eq!(read.header("authorization"), Some("Bearer key"));
        }
    }
}

#[test]
#[ignore = "is slow"]
fn a_wait_that_cannot_go_on_gives_the_response_to_the_submission() {
    let reads = [
        task("pending"),
        problem(503, "overloaded"),
        problem(401, "unauthorized"),
        problem(500, "internal"),
        MockReply::Break,
        MockReply::Hang,
    ];
    for read in reads {
        let reply = read.clone();
        let leader = leader(move |_| reply.clone());
        let gateway = TestGateway::with_wait_limit(&[leader.addr], Duration::from_secs(1));
        let stored = gateway.post(&format!("{PROVE}?wait=100ms"), &[], "{}");
        assert_eq!((stored.status, &stored.json()["task_id"]), (202, &json!(TASK)), "{read:?}");
    }
}

#[test]
fn a_gateway_that_shuts_down_tells_its_waiting_clients_their_tasks() {
    for (path, status) in [(format!("{PROVE}?wait=1m"), 202), (GENERATE.to_owned(), 503)] {
        let leader = leader(|_| MockReply::Hang);
        let gateway = TestGateway::before(&[leader.addr]);
        let stored = std::thread::scope(|scope| {
            let waiting = scope.spawn(|| gateway.post(&path, &[], "{}"));
            leader.wait_for(2);
            gateway.readiness.set_draining();
            waiting.join().unwrap()
        });
        assert_eq!((stored.status, &stored.json()["task_id"]), (status, &json!(TASK)));
    }
}

#[test]
fn a_gateway_that_stops_answers_a_waiting_read_with_the_open_task() {
    let leader = Fake::start(true, |seen| match seen.target.ends_with("wait=0ms") {
        true => task("pending"),
        false => MockReply::Hang,
    });
    let gateway = TestGateway::before(&[leader.addr]);
    let read = std::thread::scope(|scope| {
        let waiting = scope.spawn(|| gateway.get(&format!("/api/v1/tasks/{TASK}?wait=1m")));
        leader.wait_for(1);
        gateway.readiness.set_draining();
        waiting.join().unwrap()
    });
    assert_eq!((read.status, &read.json()["status"]), (200, &json!("pending")));
    assert_eq!(leader.seen().len(), 2);
}

fn command(server: &Fake, line: &str) -> std::process::Output {
    let server = ["--server", &server.addr.to_string()];
    zkpnet().args(line.split(' ')).args(server).bounded_output().unwrap()
}

#[test]
fn the_commands_wait_survives_broken_connections() {
    for line in ["task retry 1 --wait 1m", "task get 1 --wait 1m"] {
        let leader = leader(|read| match read {
            0 => task("pending"),
            1 => MockReply::Break,
            2 => problem(503, "no_leader"),
            _ => task("completed"),
        });
        assert!(said_with(0, &command(&leader, line)).contains("completed"));
    }
}

#[test]
#[ignore = "is slow"]
fn a_command_whose_wait_fails_tells_the_id() {
    for (code, read) in
        [(3, MockReply::Break), (3, MockReply::Hang), (1, problem(401, "unauthorized"))]
    {
        let output = command(&leader(move |_| read.clone()), "task retry 1 --wait 200ms -o json");
        assert!(said_with(code, &output).contains(&format!("task {TASK} is stored")));
        let printed: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(printed["task_id"], TASK);
    }
    let server = leader(|_| MockReply::Hang);
    let log = tempfile::NamedTempFile::new().unwrap();
    let line = format!("task retry 1 --wait 5m --server {}", server.addr);
    let mut waiting = Process::start(zkpnet().args(line.split(' ')), log.path());
    server.wait_for(2);
    waiting.ask_to_stop();
    assert_eq!(waiting.wait(LIMIT).code(), Some(143));
    assert!(waiting.said().contains(TASK));
}

#[test]
fn the_command_repeats_a_submission_whose_response_was_lost() {
    for (code, last) in [(0, task("pending")), (3, problem(500, "internal"))] {
        let tries = AtomicUsize::new(0);
        let leader = Fake::start(true, move |_| match tries.fetch_add(1, Ordering::SeqCst) {
            0 => MockReply::Break,
            _ => last.clone(),
        });
        let said = said_with(code, &command(&leader, "task retry 1"));
        let seen = leader.seen();
        let key = seen[0].header("idempotency-key").unwrap();
        assert_eq!((seen.len(), seen[1].header("idempotency-key")), (2, Some(key)));
        assert!(said.contains(if code == 0 { TASK } else { key }), "{said}");
    }
}

#[test]
fn a_waiting_command_follows_its_token_file_and_reads_a_pipe_once() {
    let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    std::fs::write(&file, "old").unwrap();
    let path = file.to_path_buf();
    let server = leader(move |read| {
        std::fs::write(&path, "new\nold").unwrap();
        if read == 0 { problem(401, "unauthorized") } else { task("completed") }
    });
    let line = "task retry 1 --wait 1m --token-file";
    let mut named = zkpnet();
    named.args(line.split(' ')).arg(&file).args(["--server", &server.addr.to_string()]);
    said_with(0, &named.bounded_output().unwrap());
    assert_eq!(server.seen()[2].header("authorization"), Some("Bearer new"));
    let mut piped = zkpnet();
    piped.args(line.split(' ')).args(["-", "--server", &server.addr.to_string()]);
    said_with(0, &piped.output_from(std::fs::File::open(&file).unwrap()).unwrap());
}
