//! A client of a gateway process learns the real reason of a failure, and nothing about tenants.

use crate::gateway::fake::{Fake, MockReply, Stored};
use crate::gateway::support::lab::Lab;
use crate::gateway::support::{Client, Process, Response, poll_until};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};

const BUSY: &str = "too many inputs wait to be checked";
const LEAVING: &str = "the node is shutting down; nothing was stored";

struct Gateway {
    process: Process,
    client: Client,
    _lab: Lab,
}

impl Gateway {
    fn before(coordinators: &[&Fake], failover_wait: &str) -> Self {
        let addresses: Vec<String> =
            coordinators.iter().map(|coordinator| coordinator.addr.to_string()).collect();
        let settings = [
            ("ZKPNET_GATEWAY__COORDINATORS", addresses.join(",")),
            ("ZKPNET_GATEWAY__FAILOVER_WAIT", failover_wait.to_owned()),
        ];
        let lab = Lab::new();
        let (mut process, client) = lab.gateway(&[], &settings);
        process.until_ready(&client);
        Self { process, client, _lab: lab }
    }

    fn submit(&self) -> Response {
        self.client.post("/api/v1/tasks/merkle", &[], &json!({"leaves": ["0x1"]})).unwrap()
    }

    fn health_with(&self, code: &str) -> Value {
        poll_until(code, || {
            let health = self.client.get("/health").unwrap().body;
            let is_there =
                health["findings"].as_array()?.iter().any(|finding| finding["code"] == code);
            is_there.then_some(health)
        })
    }
}

fn unavailable(detail: &str) -> MockReply {
    let headers = vec![("content-type", "application/json".into()), ("retry-after", "7".into())];
    MockReply::Http(503, headers, json!({"code": "unavailable", "detail": detail}).to_string())
}

fn assert_unavailable(response: &Response, detail: &str) {
    assert_eq!(response.body, json!({"code": "unavailable", "detail": detail}));
    assert_eq!((response.status, response.header("retry-after")), (503, Some("7")));
}

#[test]
fn the_reason_of_a_leader_that_is_well_is_passed_on_without_a_retry() {
    let leader = Fake::start(true, |_| unavailable(BUSY));
    let gateway = Gateway::before(&[&leader], "10s");
    assert_unavailable(&gateway.submit(), BUSY);
    assert_unavailable(&gateway.client.post("/api/v1/keys", &[], &json!({})).unwrap(), BUSY);
    for read in ["/api/v1/tasks", "/api/v1/tasks/1?wait=5s", "/api/v1/events"] {
        assert_unavailable(&gateway.client.get(read).unwrap(), BUSY);
    }
    assert_eq!(leader.seen().len(), 5, "a request was repeated");
    poll_until("the reason in the log", || gateway.process.said().contains(BUSY).then_some(()));
}

#[test]
fn a_leader_that_shuts_down_is_replaced_without_a_word_to_the_client() {
    let stored = Stored::default();
    let old = Fake::start(true, |_| unavailable(LEAVING));
    let new = Fake::start(false, move |seen| stored.submit(seen));
    let gateway = Gateway::before(&[&old, &new], "60s");
    old.begin_shutdown();
    std::thread::scope(|scope| {
        let asking = scope.spawn(|| gateway.submit());
        old.wait_for(2);
        new.set_leader(true, 2);
        assert_eq!(asking.join().unwrap().status, 202);
    });
}

#[test]
fn a_reason_does_not_hide_that_an_earlier_attempt_may_have_been_stored() {
    let times = AtomicUsize::new(0);
    let leader = Fake::start(true, move |_| match times.fetch_add(1, Ordering::SeqCst) {
        0 => MockReply::Break,
        _ => unavailable(BUSY),
    });
    assert_eq!(Gateway::before(&[&leader], "1s").submit().problem_code(), "outcome_unknown");
}

#[test]
fn health_names_no_tenant_and_no_circuit_whatever_a_coordinator_says() {
    let leader = Fake::start(true, |_| MockReply::Break);
    let problems = [
        "1 tasks of tenant-2 wait, and no worker can prove them",
        "7 tasks wait, and no active worker proves payroll:latest",
        "archive: it is away",
    ];
    let findings = std::iter::zip(["no_worker", "no_worker", "archive"], problems)
        .map(|(code, detail)| json!({"code": code, "affects_clients": true, "detail": detail}));
    let findings: Vec<_> = findings.collect();
    leader.report(json!({"status": "degraded", "problems": problems, "findings": findings}));
    let health = Gateway::before(&[&leader], "1s").client.get("/health").unwrap();
    let expected = ["some tasks wait, and no worker can prove them", "archive: it is away"];
    assert_eq!(health.body["coordinators"][0]["problems"], json!(expected));
    assert!(!health.text.contains("tenant") && !health.text.contains("payroll"), "{}", health.text);
}

#[test]
fn a_leader_that_reports_a_hang_makes_the_gateway_unhealthy_but_not_unready() {
    let [leader, follower] = [true, false].map(|leads| Fake::start(leads, |_| MockReply::Hang));
    let finding = json!({
        "code": "leader_hangs", "detail": "the leader hangs", "member": "c1",
        "affects_clients": true,
    });
    for fake in [&leader, &follower] {
        fake.report(json!({"status": "unhealthy", "findings": [finding]}));
    }
    let gateway = Gateway::before(&[&leader, &follower], "1s");
    let health = gateway.health_with("leader_hangs");
    assert_eq!(health["status"], "unhealthy");
    let is_hang = |problem: &&Value| **problem == "c1: the leader hangs";
    assert_eq!(health["problems"].as_array().unwrap().iter().filter(is_hang).count(), 1);
    assert_eq!(gateway.client.get("/livez").unwrap().status, 200);
    poll_until("readiness", || (gateway.client.get("/readyz").ok()?.status == 200).then_some(()));
}

#[test]
fn a_gateway_that_meets_a_restored_coordinator_says_that_it_needs_a_restart() {
    let all = [true, false, false].map(|leads| Fake::start(leads, |_| MockReply::Break));
    all.iter().for_each(|fake| fake.set_cluster("old"));
    let gateway = Gateway::before(&all.each_ref(), "1s");
    all[1..].iter().for_each(Fake::die);
    all[0].set_cluster("restored");
    let health = gateway.health_with("other_cluster");
    assert!(health["problems"].to_string().contains("after a restore, restart the gateway"));
    let restarted = Gateway::before(&all.each_ref(), "1s").client.get("/health").unwrap().body;
    assert_eq!(restarted["cluster_id"], "restored");
}

#[test]
fn a_member_without_a_leader_affects_no_client_while_the_gateway_has_one() {
    let [leader, cut_off] = [true, false].map(|leads| Fake::start(leads, |_| MockReply::Break));
    let finding =
        json!({"code": "no_leader", "detail": "", "member": "c2", "affects_clients": true});
    cut_off.report(json!({"status": "unhealthy", "findings": [finding]}));
    let gateway = Gateway::before(&[&leader, &cut_off], "1s");
    poll_until("a mere warning", || {
        let health = gateway.health_with("no_leader");
        (!health.to_string().contains(r#""affects_clients":true"#)).then_some(())
    });
}
