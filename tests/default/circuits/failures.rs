//! Wrong inputs, a stale key and lost or damaged files. Each task ends with its real cause, and no
//! worker is paused for it.

use crate::circuits::{add, age_check, command, prove, submit, task};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::lab::{Host, JoinMode, Lab};
use zkpnet_test_support::{Client, DevNode, Process, poll_until, succeeded, zkpnet};

/// One more than coordinators check.
const UNCHECKED_CONSTRAINTS: usize = (1 << 17) + 1;

fn element(value: u64) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&value.to_le_bytes());
    bytes
}

fn write_witness(path: &Path, values: &[u64]) {
    let witness = Witness::new(Curve::Bn254, values.iter().copied().map(element).collect());
    witness.unwrap().write(File::create(path).unwrap()).unwrap();
}

/// Writes a large circuit whose last constraint says that its output is the square of its input.
fn write_large_circuit(path: &Path) {
    let mut matrices = <[Matrix; 3]>::default();
    for (matrix, wire) in matrices.iter_mut().zip([2, 2, 1]) {
        (1..UNCHECKED_CONSTRAINTS).for_each(|_| matrix.push([]));
        matrix.push([Term { wire, coefficient: 0 }]);
    }
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: 3,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 1,
        matrices,
        coefficients: vec![element(1)],
    };
    r1cs.write(BufWriter::new(File::create(path).unwrap())).unwrap();
}

/// Waits until the task has failed with this cause. Returns the workers of its failed attempts.
fn failed(client: &Client, id: &str, code: &str, text: &str) -> Vec<String> {
    let ended = poll_until("the task to end", || {
        let task = client.get(&format!("/api/v1/tasks/{id}?wait=10s")).ok()?.body;
        ["completed", "failed"].contains(&task["status"].as_str()?).then_some(task)
    });
    assert_eq!(ended["error_code"], code, "{ended}");
    assert!(ended["error"].as_str().unwrap().contains(text), "{ended}");
    let attempts = ended["attempt_history"].as_array().unwrap().iter();
    let failed = attempts.filter(|attempt| attempt["outcome"] == "failed");
    failed.map(|attempt| attempt["worker_id"].as_str().unwrap().to_owned()).collect()
}

fn assert_no_pause(log: &str) {
    assert!(log.contains("leased a task") && !log.contains("is paused"), "{log}");
}

/// A coordinator with the circuit `good`, and its workers.
struct TestCluster {
    lab: Lab,
    hosts: Vec<Host>,
    client: Client,
    coordinator: Process,
    workers: Vec<Process>,
}

impl TestCluster {
    fn start() -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(1, "coordinator");
        let settings = [
            // A worker that a busy machine delays must not be lost.
            ("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned()),
            ("ZKPNET_TASKS__MAX_ATTEMPTS", "1".to_owned()),
        ];
        let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
        lab.ready(&hosts[0]);
        let client = hosts[0].client();
        let mut add = add(&client, "good", "bn128", Some(&age_check("bn128", "circuit.zkey")));
        succeeded(add.arg("--token-file").arg(lab.path("token")));
        Self { lab, hosts, client, coordinator, workers: Vec::new() }
    }

    fn leave_witnesses_to_workers(&self) {
        let mut choose = command(&self.client, &["circuit", "add", "--name", "good"]);
        choose.args(["--check-inputs", "worker", "--token-file"]).arg(self.lab.path("token"));
        succeeded(&mut choose);
    }

    fn add_worker(&mut self, program: Command) {
        let count = self.workers.len() + 1;
        let name = format!("worker-{count}");
        self.workers.push(self.lab.worker_of(program, &name, &self.hosts, &[]).0);
        poll_until("the worker to register", || {
            let workers = self.client.get("/api/v1/workers").ok()?.body;
            (workers["workers"].as_array()?.len() == count).then_some(())
        });
    }

    fn proves_a_good_task(&self) -> Value {
        task(&prove(&self.client, "good", &age_check("bn128", "input.json")))
    }
}

#[test]
#[ignore = "is slow"]
fn twenty_wrong_inputs_pause_neither_one_worker_nor_two() {
    let mut cluster = TestCluster::start();
    let [r1cs, wrong] = ["large.r1cs", "wrong.wtns"].map(|name| cluster.lab.path(name));
    write_large_circuit(&r1cs);
    write_witness(&wrong, &[1, 10, 3]);
    let mut add = command(&cluster.client, &["circuit", "add", "--name", "large", "--dev-key"]);
    succeeded(add.arg(r1cs).arg("--token-file").arg(cluster.lab.path("token")));
    for workers in 1..=2 {
        cluster.add_worker(zkpnet());
        let tasks: Vec<String> =
            (0..20).map(|_| submit(&cluster.client, "large", &wrong)).collect();
        assert_eq!(cluster.proves_a_good_task()["status"], "completed");
        for task in tasks {
            let judges = failed(&cluster.client, &task, "witness_unsatisfied", "constraint 131072");
            assert_eq!(judges.len(), workers);
            assert_eq!(BTreeSet::from_iter(judges).len(), workers);
        }
    }
    assert_no_pause(&cluster.coordinator.said());
}

#[test]
#[ignore = "is slow"]
fn a_workers_own_limit_is_no_verdict_and_sends_the_task_to_another_worker() {
    let mut cluster = TestCluster::start();
    cluster.leave_witnesses_to_workers();
    let limit = [("ZKPNET_PROVER__GENERATOR_WIRES_MAX", "100".to_owned())];
    cluster.workers.push(cluster.lab.worker_with("a-limited", &cluster.hosts, &limit).0);
    let inputs = age_check("bn128", "input.json");
    let alone = submit(&cluster.client, "good", &inputs);
    failed(&cluster.client, &alone, "attempts_exhausted", "has 408 wires, and 100 are allowed");

    let mut prove = command(&cluster.client, &["task", "prove", "good", "--max-attempts", "16"]);
    let patient: Value =
        serde_json::from_str(&succeeded(prove.args(["--output", "json"]).arg(inputs))).unwrap();
    let id = patient["task_id"].as_str().unwrap();
    poll_until("the first attempt to fail", || {
        let task = cluster.client.get(&format!("/api/v1/tasks/{id}")).ok()?.body;
        (task["attempt_history"][0]["cause"] == "prover_error").then_some(())
    });
    cluster.add_worker(zkpnet());
    assert_eq!(zkpnet_test_support::lab::proved(&cluster.client, id)["worker_id"], "worker-2");
}

/// Adds the case `stale-key`, and submits the witness of its `input.json` several times.
fn submit_with_stale_key(client: &Client, folder: &Path, token: Option<&Path>) -> Vec<String> {
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/cases/stale-key");
    let mut add = command(client, &["circuit", "add", "--name", "stale"]);
    add.arg(case.join("circuit.r1cs")).arg("--zkey").arg(case.join("circuit.zkey"));
    if let Some(token) = token {
        add.arg("--token-file").arg(token);
    }
    succeeded(&mut add);
    let price = [120, 75];
    let count = [3, 8];
    let fee = 15;
    let first = price[0] * count[0];
    let total = first + price[1] * count[1] + fee;
    let witness = folder.join("stale.wtns");
    write_witness(&witness, &[1, total, fee, price[0], price[1], count[0], count[1], first]);
    (0..4).map(|_| submit(client, "stale", &witness)).collect()
}

fn stale_key_is_named(client: &Client, folder: &Path, token: Option<&Path>, workers: usize) {
    for task in submit_with_stale_key(client, folder, token) {
        let judges = failed(client, &task, "circuit_unusable", "key and the constraints differ");
        assert_eq!(judges.len(), workers);
    }
}

#[test]
fn a_stale_key_fails_its_tasks_at_once_in_a_single_process() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    stale_key_is_named(&node.client, folder.path(), None, 1);
    assert_no_pause(&node.said());
}

#[test]
#[ignore = "is slow"]
fn a_stale_key_pauses_neither_one_worker_nor_two() {
    let mut cluster = TestCluster::start();
    for workers in 1..=2 {
        cluster.add_worker(zkpnet());
        let folder = cluster.lab.path("");
        let token = cluster.lab.path("token");
        stale_key_is_named(&cluster.client, &folder, Some(&token), workers);
        assert_eq!(cluster.proves_a_good_task()["status"], "completed");
    }
    assert_no_pause(&cluster.coordinator.said());
}

#[test]
#[ignore = "needs the program of the last release"]
fn an_older_worker_takes_part_in_a_verdict_with_release() {
    let mut cluster = TestCluster::start();
    cluster.add_worker(Command::new(std::env::var_os("ZKPNET_RELEASED").unwrap()));
    cluster.add_worker(zkpnet());
    let folder = cluster.lab.path("");
    let token = cluster.lab.path("token");
    for task in submit_with_stale_key(&cluster.client, &folder, Some(&token)) {
        assert_eq!(failed(&cluster.client, &task, "circuit_unusable", "key").len(), 2);
    }
    assert_no_pause(&cluster.coordinator.said());
}

#[test]
fn without_constraints_a_wrong_witness_names_both_causes_and_the_circuit_stays_in_use() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let mut add = command(&node.client, &["circuit", "add", "--name", "bare", "--zkey"]);
    succeeded(add.arg(age_check("bn128", "circuit.zkey")));
    for _ in 0..4 {
        let task = submit(&node.client, "bare", &age_check("bn128", "bad.wtns"));
        let text = "either the witness does not satisfy the circuit, or the key";
        assert_eq!(failed(&node.client, &task, "witness_or_key_wrong", text).len(), 1);
    }
    let proved = task(&prove(&node.client, "bare", &age_check("bn128", "circuit.wtns")));
    assert_eq!(proved["status"], "completed");
    assert_no_pause(&node.said());
}

/// The files below a folder that are named by a digest.
fn stored_files(folder: &Path) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            files.extend(stored_files(&path));
        } else if path.file_name().unwrap().len() == 64 {
            files.insert(path);
        }
    }
    files
}

#[test]
#[ignore = "is slow"]
fn a_lost_input_is_the_clusters_fault_and_a_damaged_copy_is_fetched_again() {
    let mut cluster = TestCluster::start();
    // With the leader's witness, a worker would not need the input.
    cluster.leave_witnesses_to_workers();
    let of_circuit = stored_files(&cluster.hosts[0].data);
    let inputs = fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    // This is too long for the log, so it is stored in a file.
    let body = format!("{{\"inputs\":{}}}", inputs.replace(',', &(" ".repeat(100_000) + ",")));
    let submit = |_| {
        let response =
            cluster.client.send("POST", "/api/v1/circuits/good/prove", &[], body.as_bytes());
        response.unwrap().body["task_id"].as_str().unwrap().to_owned()
    };
    let tasks: Vec<String> = (0..4).map(submit).collect();
    for input in stored_files(&cluster.hosts[0].data).difference(&of_circuit) {
        fs::remove_file(input).unwrap();
    }
    // The worker finds these copies in its folder, and each has a changed byte.
    let data = cluster.lab.path("damaged");
    fs::create_dir_all(data.join("circuit-cache")).unwrap();
    for file in &of_circuit {
        let mut content = fs::read(file).unwrap();
        content[0] ^= 1;
        fs::write(data.join("circuit-cache").join(file.file_name().unwrap()), content).unwrap();
    }
    let settings = [("ZKPNET_STORAGE__DATA_DIR", data.display().to_string())];
    cluster.workers.push(cluster.lab.worker_with("worker-1", &cluster.hosts, &settings).0);
    for task in tasks {
        failed(&cluster.client, &task, "file_unavailable", "input cannot be fetched");
    }
    assert_eq!(cluster.proves_a_good_task()["status"], "completed");
    assert!(cluster.workers[0].said().contains("a file is damaged, and is set aside"));
    assert_no_pause(&cluster.coordinator.said());
}
