//! Tenants that share workers, and tasks that wait inside a worker.

use crate::operations::support::lab::{Host, JoinMode, Lab};
use crate::operations::support::{Client, Process, poll_until, succeeded, zkpnet};
use serde_json::{Value, json};
use zkpnet_test_support::Bounded as _;

/// A coordinator without workers, so that all tasks are queued before the first proof.
fn coordinator(lab: &Lab, hosts: &[Host]) -> Process {
    // A worker that a busy machine delays must not be lost.
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned())];
    let process = lab.coordinator_with(&hosts[0], &JoinMode::Founds(hosts), &settings);
    lab.ready(&hosts[0]);
    process
}

struct Tenant {
    client: Client,
    authorization: String,
}

impl Tenant {
    fn add(lab: &Lab, host: &Host, name: &str) -> Self {
        let operator = |args: &[&str]| {
            let mut command = zkpnet();
            command.args(args).arg("--server").arg(host.server());
            command.arg("--token-file").arg(lab.path("token"));
            command
        };
        // Tenants need rules that come into force shortly after the start.
        poll_until("the tenant to be added", || {
            operator(&["tenant", "add", name])
                .bounded_output()
                .unwrap()
                .status
                .success()
                .then_some(())
        });
        let said = succeeded(&mut operator(&["keys", "create", "app", "--tenant", name]));
        let key = said.split_whitespace().find(|word| word.starts_with("zkp_")).unwrap();
        Self { client: host.client(), authorization: format!("Bearer {key}") }
    }

    fn submit(&self) -> String {
        let body = json!({"leaves": ["0x1", "0x2"], "leaf_index": 0});
        let headers = [("authorization", self.authorization.as_str())];
        let response = self.client.post("/api/v1/tasks/merkle", &headers, &body).unwrap();
        assert_eq!(response.status, 202, "{response:?}");
        response.body["task_id"].as_str().unwrap().to_owned()
    }

    fn get(&self, path: &str) -> Value {
        let headers = [("authorization", self.authorization.as_str())];
        self.client.send("GET", &format!("/api/v1/tasks/{path}"), &headers, &[]).unwrap().body
    }

    fn completed(&self, task: &str) -> Value {
        poll_until("the task to be completed", || {
            Some(self.get(&format!("{task}?wait=2s"))).filter(|task| task["status"] == "completed")
        })
    }
}

/// Times in this format sort as text.
fn time<'a>(document: &'a Value, field: &str) -> Option<&'a str> {
    document[field].as_str()
}

#[test]
#[ignore = "is slow"]
fn a_fifth_tenants_task_does_not_wait_for_the_backlogs_of_four() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = coordinator(&lab, &hosts);
    let busy = ["a", "b", "c", "d"].map(|name| Tenant::add(&lab, &hosts[0], name));
    let quiet = Tenant::add(&lab, &hosts[0], "quiet");
    let backlogs = busy.each_ref().map(|tenant| [(); 8].map(|()| tenant.submit()));
    let single = quiet.submit();
    // Behind slow proofs, the task reserves one worker. A second one could get other leases first.
    let _worker = lab.worker_with("worker-1", &hosts, &[]);
    quiet.completed(&single);
    let explained = quiet.get(&format!("{single}/explain"));
    let granted = time(&explained["attempts"][0], "granted_at").unwrap();
    for (tenant, backlog) in busy.iter().zip(backlogs) {
        let explained = tenant.get(&format!("{}/explain", backlog[1]));
        let second = time(&explained["attempts"][0], "granted_at");
        assert!(second.is_none_or(|second| second >= granted), "{granted}: {explained}");
    }
}

#[test]
#[ignore = "is slow"]
fn an_attempt_starts_when_the_worker_has_a_thread_for_it() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = coordinator(&lab, &hosts);
    let tenant = Tenant::add(&lab, &hosts[0], "shop");
    let tasks = [(); 24].map(|()| tenant.submit());
    let settings =
        [("ZKPNET_PROVER__SLOTS", "24".to_owned()), ("ZKPNET_PROVER__THREADS", "1".to_owned())];
    let _worker = lab.worker_with("worker-1", &hosts, &settings);
    let tasks = tasks.map(|task| tenant.completed(&task));
    let last_start = tasks.iter().map(|task| time(task, "started_at").unwrap()).max();
    let first_end = tasks.iter().map(|task| time(task, "completed_at").unwrap()).min();
    assert!(last_start > first_end, "all had started at {last_start:?}, before {first_end:?}");
}
