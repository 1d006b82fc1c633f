//! What blocking callers get from a worker that is busy or hangs, and what health says then.

use crate::monitoring::findings::{
    AGE_CHECK, CRITICAL, add_circuit, command, degraded_but_ready, until_healthy,
};
use crate::monitoring::support::lab::{JoinMode, Lab};
use crate::monitoring::support::programs::{digest, write_script};
use crate::monitoring::support::{Client, Process, Response, poll_until, succeeded, zkpnet};
use serde_json::Value;
use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use zkpnet_test_support::files::path;

/// A coordinator behind a gateway, and a worker whose prover waits while the file `hold` exists.
struct Service {
    _processes: [Process; 3],
    doors: [Client; 2],
    /// The path and the body of the blocking call, and those of iden3's.
    calls: [(String, String); 2],
    lab: Lab,
}

impl Service {
    fn start(wait_max: &str, seconds_per_proof: &str) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(1, "data");
        let settings = [
            ("ZKPNET_HTTP__WAIT_MAX", wait_max.into()),
            ("ZKPNET_CLUSTER__WORKER_WAIT", "3s".into()),
        ];
        let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
        lab.ready(&hosts[0]);
        add_circuit(&lab, &hosts[0], "token");
        let key = succeeded(&mut command(
            &lab,
            &hosts[0],
            &["keys", "create", "front", "--circuit", "age"],
        ));
        let prover = lab.path("prover");
        let hold = lab.path("hold");
        let zkpnet = zkpnet();
        let hold = hold.display();
        let zkpnet = zkpnet.get_program().display();
        write_script(
            &prover,
            &format!(
                "while [ -e '{hold}' ]; do sleep 0.1; done\nsleep {seconds_per_proof}\n\
                 exec '{zkpnet}' groth16 prove --allow-test-key \"$@\""
            ),
        );
        let digest = digest(&path(AGE_CHECK).join("circuit.zkey"));
        let programs =
            [("ZKPNET_WORKER__PROGRAMS", format!("digest={digest};prover={}", prover.display()))];
        let worker = lab.worker_with("worker", &hosts, &programs).0;
        let (mut gateway, outer) = lab.gateway(&hosts, &settings[..1]);
        gateway.until_ready(&outer);
        let inputs = fs::read_to_string(path(AGE_CHECK).join("input.json")).unwrap();
        let calls = [
            (format!("/api/v1/circuits/age/input?key={}", key.trim()), inputs.clone()),
            (
                "/api/v1/proof/generate".into(),
                format!(r#"{{"circuit_name":"age","inputs":{inputs}}}"#),
            ),
        ];
        let service = Self {
            _processes: [coordinator, gateway, worker],
            doors: [hosts[0].client(), outer],
            calls,
            lab,
        };
        poll_until("a first proof", || (service.call(0, 0, &[]).status == 200).then_some(()));
        service
    }

    fn call(&self, door: usize, route: usize, headers: &[(&str, &str)]) -> Response {
        let (path, body) = &self.calls[route];
        self.doors[door].send("POST", path, headers, body.as_bytes()).unwrap()
    }

    /// Makes a call, and disconnects when its task exists. Returns when that is cancelled.
    fn leave(&self, door: usize, route: usize, header: &str) {
        let (path, body) = &self.calls[route];
        let address = self.doors[door].address();
        let mut stream = TcpStream::connect(address).unwrap();
        let head = format!("Host: {address}\r\n{header}Content-Length: {}", body.len());
        write!(stream, "POST {path} HTTP/1.1\r\n{head}\r\n\r\n{body}").unwrap();
        let newest = || self.doors[0].get("/api/v1/tasks").unwrap().body["tasks"][0].take();
        poll_until("the call's task", || newest()["completed_at"].is_null().then_some(()));
        drop(stream);
        poll_until("its end", || (newest()["status"] == "cancelled").then_some(()));
    }

    fn hold(&self, is_held: bool) {
        let hold = self.lab.path("hold");
        if is_held { fs::write(hold, "") } else { fs::remove_file(hold) }.unwrap();
    }

    fn finding(&self, codes: &[&str]) -> Option<Value> {
        let findings = self.doors[0].get("/health").unwrap().body["findings"].take();
        findings
            .as_array()?
            .iter()
            .find(|finding| codes.iter().any(|code| finding["code"] == *code))
            .cloned()
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_task_ends_with_its_caller_and_the_same_key_gets_a_proof_later() {
    let service = Service::start("1m", "0");
    service.hold(true);
    for (door, route) in [(0, 0), (1, 0), (0, 1), (1, 1)] {
        service.leave(door, route, "");
    }
    service.leave(1, 0, "Idempotency-Key: again\r\n");
    service.hold(false);
    let again = service.call(1, 0, &[("idempotency-key", "again")]);
    assert_eq!(again.status, 200, "{}", again.text);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn calls_behind_a_long_queue_are_refused_at_once_and_health_says_so() {
    let service = Service::start("10s", "0.5");
    let inputs: Value = serde_json::from_str(&service.calls[0].1).unwrap();
    let task = serde_json::json!({"circuit": "age", "inputs": inputs});
    let batch = serde_json::json!({"tasks": vec![task; 100]});
    let queued = service.doors[0].post("/api/v1/tasks/batch", &[], &batch).unwrap().body;
    poll_until("the finding", || {
        for (door, route) in [(0, 0), (1, 0), (0, 1), (1, 1)] {
            let refused = service.call(door, route, &[]);
            assert!(refused.status == 503 && refused.text.contains("too busy"), "{}", refused.text);
            assert!(refused.header("retry-after").unwrap().parse::<u32>().unwrap() > 5);
        }
        service.finding(&["overloaded"])
    });
    degraded_but_ready(&service.doors[1], "overloaded", CRITICAL);
    for task in queued["task_ids"].as_array().unwrap() {
        let cancel = format!("/api/v1/tasks/{}/cancel", task.as_str().unwrap());
        service.doors[0].send("POST", &cancel, &[], b"").unwrap();
    }
    assert_eq!(service.call(1, 0, &[]).status, 200);
    until_healthy(&service.doors[0]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn proofs_that_their_deadlines_cut_short_are_no_progress() {
    let service = Service::start("2s", "0");
    service.hold(true);
    poll_until("the finding", || {
        assert_eq!(service.call(0, 0, &[]).status, 503);
        service.finding(&["tasks_failing"])
    });
}
