//! `/health`, `cluster status`, `doctor` and `explain` say what a client experiences.

use crate::monitoring::support::lab::{Host, JoinMode, Lab, proved, submit_until_taken};
use crate::monitoring::support::programs::digest;
use crate::monitoring::support::{
    Client, Process, Response, metric, poll_until, said, said_with, succeeded, zkpnet,
};
use serde_json::{Value, json};
use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::files::path;

pub(crate) const AGE_CHECK: &str = "tests/fixtures/circom/bn128/age_check";
/// Values of `zkpnet_finding_severity`.
pub(crate) const WARNING: u64 = 2;
pub(crate) const CRITICAL: u64 = 3;

/// One coordinator behind a gateway.
pub(crate) struct MonitoredNode {
    coordinator: Process,
    _gateway: Process,
    gateway: Client,
    pub(crate) hosts: Vec<Host>,
    pub(crate) lab: Lab,
}

impl MonitoredNode {
    pub(crate) fn start(settings: &[(&str, String)]) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(1, "data");
        let settings = [&[("ZKPNET_CLUSTER__WORKER_WAIT", "0ms".to_owned())], settings].concat();
        let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
        lab.ready(&hosts[0]);
        poll_until("rules that record large inputs", || {
            let page = hosts[0].client().get("/api/v1/cluster").ok()?.body;
            (page["ledger_rules"].as_u64()? >= 6).then_some(())
        });
        let (mut process, gateway) = lab.gateway(&hosts, &[]);
        process.until_ready(&gateway);
        Self { coordinator, _gateway: process, gateway, hosts, lab }
    }

    pub(crate) fn client(&self) -> Client {
        self.hosts[0].client()
    }

    pub(crate) fn run(&self, args: &[&str]) -> Output {
        command(&self.lab, &self.hosts[0], args).bounded_output().unwrap()
    }

    fn add_circuit(&self, credentials: &str) {
        add_circuit(&self.lab, &self.hosts[0], credentials);
    }

    /// Submits an input that has so many more bytes than it needs.
    fn submit(&self, headers: &[(&str, &str)], padding: usize) -> Response {
        let input = fs::read_to_string(path(AGE_CHECK).join("input.json")).unwrap();
        let input = input.replacen(',', &format!(",{}", " ".repeat(padding)), 1);
        let body = format!("{{\"inputs\":{input}}}");
        self.client().send("POST", "/api/v1/circuits/age/prove", headers, body.as_bytes()).unwrap()
    }

    /// Checks that everything reports the fault, and that no probe fails for it. Returns the
    /// coordinator's `/health`.
    fn assert_reported(&self, code: &str, text: &str) -> Value {
        let [health, _] = [&self.client(), &self.gateway].map(|client| {
            let health = degraded_but_ready(client, code, CRITICAL);
            assert!(health["problems"].to_string().contains(text), "{health}");
            health
        });
        let status = said_with(1, &self.run(&["cluster", "status", "--strict"]));
        assert!(status.split("NOT HEALTHY: ").nth(1).unwrap().contains(text), "{status}");
        let doctor = said(&self.run(&["doctor"]));
        assert!(
            doctor.lines().any(|line| line.starts_with("warning") && line.contains(text)),
            "{doctor}"
        );
        // The script of a rolling restart goes on.
        assert!(said_with(0, &self.run(&["cluster", "status"])).contains(text));
        said_with(0, &self.run(&["cluster", "wait", "--healthy", "--stable-for", "0ms"]));
        health
    }
}

/// Adds the circuit `age` with the credentials in this file.
pub(crate) fn add_circuit(lab: &Lab, host: &Host, credentials: &str) {
    let mut add = zkpnet();
    add.args(["circuit", "add", "--name", "age", "--server", &host.server()]);
    add.args(["circuit.zkey", "own.wasm"].map(|file| path(AGE_CHECK).join(file)));
    succeeded(add.arg("--token-file").arg(lab.path(credentials)));
}

/// Waits until a node reports the finding, and passes its probes. Returns its `/health`.
pub(crate) fn degraded_but_ready(client: &Client, code: &str, severity: u64) -> Value {
    poll_until(code, || {
        let health = client.get("/health").ok()?.body;
        let finding =
            health["findings"].as_array()?.iter().find(|finding| finding["code"] == code)?;
        let series = format!("zkpnet_finding_severity{{code=\"{code}\"}} ");
        let is_so = health["status"] == "degraded"
            && finding["affects_clients"] == (severity == CRITICAL)
            && metric(&client.get("/metrics").ok()?.text, &series) == severity
            && ["/livez", "/readyz"].iter().all(|probe| client.get(probe).unwrap().status == 200);
        is_so.then_some(health)
    })
}

pub(crate) fn until_healthy(client: &Client) {
    poll_until("health", || {
        (client.get("/health").ok()?.body["status"] == "healthy").then_some(())
    });
}

pub(crate) fn command(lab: &Lab, host: &Host, args: &[&str]) -> Command {
    let mut command = zkpnet();
    command.args(args).args(["--server", &host.server(), "--token-file"]).arg(lab.path("token"));
    command
}

#[test]
#[ignore = "is slow"]
fn a_worker_that_keeps_returning_tasks_does_not_count_as_available() {
    let monitored = MonitoredNode::start(&[]);
    monitored.add_circuit("token");
    let folder = monitored.lab.path("worker");
    let settings = [("ZKPNET_STORAGE__DATA_DIR", folder.display().to_string())];
    let (mut worker, of_worker) =
        monitored.lab.worker_with("worker-1", &monitored.hosts, &settings);
    worker.until_ready(&of_worker);
    // With a file in the place of its cache, the worker can store no circuit.
    let cache = folder.join("circuit-cache");
    let _ = fs::remove_dir_all(&cache);
    fs::write(&cache, "").unwrap();
    let task = monitored.submit(&[], 0).body["task_id"].as_str().unwrap().to_owned();

    let health = monitored.assert_reported("workers_paused", "paused after returning tasks");
    assert_eq!(
        (&health["workers"]["paused"], &health["capacity"]["usable"]),
        (&json!(1), &json!(0))
    );
    let explained = poll_until("the reason", || {
        let explained =
            monitored.gateway.get(&format!("/api/v1/tasks/{task}/explain")).unwrap().body;
        (explained["waiting_for"]["reason"] == "worker_paused").then_some(explained)
    });
    assert!(explained["starts_in_ms"].is_null(), "{explained}");

    fs::remove_file(&cache).unwrap();
    proved(&monitored.client(), &task);
    poll_until("health", || {
        monitored.run(&["cluster", "status", "--strict"]).status.success().then_some(())
    });
}

#[test]
fn a_full_queue_is_reported_and_the_log_names_the_reason_of_a_refusal() {
    let monitored = MonitoredNode::start(&[("ZKPNET_TASKS__QUEUED_TASKS_MAX", "1".into())]);
    monitored.add_circuit("token");
    assert_eq!([(); 2].map(|()| monitored.submit(&[], 0).status), [202, 429]);
    let health = monitored.assert_reported("queue_full", "(tasks.queued_tasks_max)");
    assert_eq!(health["problems"][1], "1 task waits, and no active worker proves age:latest");
    poll_until("the reason in the log", || {
        let is_named =
            |line: &str| line.contains("status=429") && line.contains("queued_tasks_max");
        monitored.coordinator.said().lines().any(is_named).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn a_fleet_that_is_scaled_to_zero_is_healthy_and_exports_its_work() {
    let monitored = MonitoredNode::start(&[("ZKPNET_CLUSTER__WORKER_WAIT", "1h".into())]);
    monitored.add_circuit("token");
    let has_work = || {
        let page = monitored.client().get("/metrics").unwrap().text;
        let series = "zkpnet_work_cpu_seconds{state=\"waiting\",memory_gib=\"1\"} ";
        page.lines().find_map(|line| line.strip_prefix(series)).unwrap() != "0"
    };
    for _ in 0..2 {
        assert!(!has_work());
        let task = monitored.submit(&[], 0).body["task_id"].as_str().unwrap().to_owned();
        assert!(has_work());
        said_with(0, &monitored.run(&["cluster", "status", "--strict"]));
        let doctor = said(&monitored.run(&["doctor"]));
        assert!(doctor.contains("warning  workers        none is active"), "{doctor}");
        let worker = monitored.lab.worker(&monitored.hosts);
        proved(&monitored.client(), &task);
        worker.stop();
        poll_until("an empty list", || {
            let workers = monitored.client().get("/api/v1/workers").unwrap().body["workers"].take();
            (workers == json!([])).then_some(())
        });
    }
}

#[test]
#[ignore = "is slow"]
fn large_inputs_that_fill_the_queue_are_reported_and_have_a_gauge() {
    let monitored =
        MonitoredNode::start(&[("ZKPNET_TASKS__QUEUED_INPUT_BYTES_MAX", "1MiB".into())]);
    monitored.add_circuit("token");
    assert_eq!([(); 3].map(|()| monitored.submit(&[], 400_000).status), [202, 202, 429]);
    let page = monitored.client().get("/metrics").unwrap().text;
    assert!(metric(&page, "zkpnet_queued_input_bytes ") > 800_000);
    assert!(metric(&page, "zkpnet_open_input_bytes ") < 10_000);
    monitored.assert_reported("inputs_full", "(tasks.queued_input_bytes_max)");
}

#[test]
#[ignore = "is slow"]
fn results_that_leave_no_room_for_tasks_are_reported() {
    let monitored = MonitoredNode::start(&[("ZKPNET_TASKS__RETENTION_COUNT", "1".into())]);
    monitored.add_circuit("token");
    let _worker = monitored.lab.worker(&monitored.hosts);
    proved(&monitored.client(), monitored.submit(&[], 0).body["task_id"].as_str().unwrap());
    assert_eq!(monitored.submit(&[], 0).status, 429);
    monitored.assert_reported("results_full", "(tasks.retention_count)");
}

#[test]
fn disks_that_take_no_tasks_are_reported() {
    let (free, _) = zkpnet_system::free_and_total_bytes(&std::env::temp_dir()).unwrap();
    if free >= 1 << 40 {
        return eprintln!("skipped: more than the largest storage.free_bytes_min is free");
    }
    let monitored = MonitoredNode::start(&[("ZKPNET_STORAGE__FREE_BYTES_MIN", "1TiB".into())]);
    let tree = json!({"leaves": ["0x1"], "leaf_index": 0});
    let refused = monitored.gateway.post("/api/v1/tasks/merkle", &[], &tree).unwrap();
    assert_eq!(refused.problem_code(), "storage_low");
    monitored.assert_reported("storage_low", "submissions are refused: the disks of coordinator-1");
}

#[test]
#[ignore = "is slow"]
fn health_says_nothing_about_the_tenant_whose_tasks_wait() {
    let monitored = MonitoredNode::start(&[]);
    let token =
        format!("Bearer {}", fs::read_to_string(monitored.lab.path("token")).unwrap().trim());
    let post = |path: &str, body: Value| {
        let response = monitored.client().post(path, &[("authorization", &token)], &body).unwrap();
        assert_eq!(response.status, 201, "{}", response.text);
        response.body
    };
    post("/api/v1/tenants", json!({"name": "payroll"}));
    let key = post("/api/v1/keys", json!({"name": "k", "role": "admin", "tenant": "payroll"}));
    let key = key["key"].as_str().unwrap();
    fs::write(monitored.lab.path("key"), key).unwrap();
    monitored.add_circuit("key");
    assert_eq!(monitored.submit(&[("authorization", &format!("Bearer {key}"))], 0).status, 202);
    let text = "some tasks wait, and no worker can prove them";
    assert_eq!(monitored.assert_reported("no_worker", text)["problems"], json!([text]));
    let health = monitored.gateway.get("/health").unwrap().text;
    assert!(!health.contains("tenant") && !health.contains("age:"), "{health}");
}

/// Three coordinators. Returns the place of the leader, and that of a follower.
pub(crate) fn three(lab: &Lab, settings: &[(&str, String)]) -> (Vec<Process>, Host, Host) {
    let hosts = lab.hosts(3, "data");
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), settings);
    let processes = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let leader = poll_until("three voters and a leader", || {
        let page = hosts[0].client().get("/api/v1/cluster").ok()?.body;
        let is_voter = |one: &&Value| one["kind"] == "voter" && one["leader"] == page["leader"];
        let voters = page["members"].as_array()?.iter().filter(is_voter).count();
        hosts.iter().position(|host| voters == 3 && page["leader"] == host.name.as_str())
    });
    (processes, hosts[leader].clone(), hosts[(leader + 1) % 3].clone())
}

#[test]
#[ignore = "is slow"]
fn commands_fail_and_say_so_when_the_leader_leads_but_does_not_answer() {
    // The members name a port that accepts connections and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let lab = Lab::new();
    let (_processes, _, follower) = three(&lab, &[("ZKPNET_HTTP__ADVERTISE_ADDRESS", address)]);
    std::thread::scope(|scope| {
        let transfer = scope.spawn(|| lab.operate(&follower, &["transfer-leader"]));
        let status = said_with(1, &lab.operate(&follower, &["status"]));
        assert!(status.contains(": the leader does not answer"), "{status}");
        let transfer = said_with(3, &transfer.join().unwrap());
        assert!(transfer.contains("the change was not sent"), "{transfer}");
    });
}

#[test]
#[ignore = "is slow"]
fn doctor_does_not_advise_restarting_a_removed_member() {
    let lab = Lab::new();
    let (_processes, leader, removed) = three(&lab, &[]);
    said_with(0, &lab.operate(&leader, &["remove", &removed.name, "--yes"]));
    poll_until("the removed member to miss the leader", || {
        let health = removed.client().get("/health").ok()?.body;
        health["raft"]["leader_address"].is_null().then_some(())
    });
    let doctor = said(&command(&lab, &removed, &["doctor"]).bounded_output().unwrap());
    assert!(doctor.contains(&format!("{}: it was removed", removed.name)), "{doctor}");
    assert!(doctor.contains("stop it for good") && !doctor.contains("restart"), "{doctor}");
}

#[test]
fn unusable_files_show_on_every_member_and_take_no_node_out_of_service() {
    let lab = Lab::new();
    let hosts = lab.hosts(2, "data");
    let token = lab.path("own-token");
    let original = lab.path("token");
    fs::copy(&original, &token).unwrap();
    let settings = [("ZKPNET_CLUSTER__TOKEN_FILE", token.display().to_string())];
    let _first = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    let _second = lab.coordinator_with(&hosts[1], &JoinMode::Founds(&hosts), &settings);
    let (_worker, worker) = lab.worker_with("worker-1", &hosts, &settings);
    let (_gateway, gateway) = lab.gateway(&hosts, &[]);
    let nodes = [hosts[0].client(), hosts[1].client(), worker, gateway];
    nodes.iter().for_each(until_healthy);

    fs::remove_file(&token).unwrap();
    for node in &nodes {
        degraded_but_ready(node, "file_unusable", WARNING);
    }
    succeeded(zkpnet().args(["healthcheck", "--ready", "--server", &hosts[1].server()]));
    submit_until_taken(&nodes[3], 1);
    for args in [&["cluster", "status", "--strict"][..], &["doctor"]] {
        let told = said_with(1, &command(&lab, &hosts[0], args).bounded_output().unwrap());
        let is_named = |output: &str| {
            output.contains("coordinator-2: ") && output.contains("cluster.token_file")
        };
        assert!(told.lines().any(is_named), "{told}");
    }
    fs::copy(&original, &token).unwrap();
    nodes.iter().for_each(until_healthy);
}

#[test]
#[ignore = "is slow"]
fn a_required_file_that_cannot_be_fetched_is_reported() {
    let monitored = MonitoredNode::start(&[]);
    monitored.add_circuit("token");
    let generator = digest(&path(AGE_CHECK).join("own.wasm"));
    let file = monitored.hosts[0].data.join("keys/circuits").join(generator);
    fs::rename(&file, monitored.lab.path("aside")).unwrap();
    degraded_but_ready(&monitored.client(), "files_missing", WARNING);
    fs::rename(monitored.lab.path("aside"), file).unwrap();
    until_healthy(&monitored.client());
}
