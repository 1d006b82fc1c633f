//! A name that moves to another version under traffic, and workers of the last release.

use super::as_shipped::{add_files, fixture, names, read_json};
use super::*;
use std::sync::atomic::{AtomicBool, Ordering};

const PROVE: &str = "/api/v1/circuits/login/prove";

/// The two versions differ in curve, key, files and names.
fn version(number: usize) -> Vec<PathBuf> {
    let (curve, _) = CURVES[number % 2];
    let files: &[&str] = match number % 2 {
        0 => &["own.wasm", "circuit.zkey", "circuit.r1cs", "circuit.sym"],
        _ => &["own.wasm", "circuit.zkey"],
    };
    files.iter().map(|file| age_check(curve, file)).collect()
}

fn submit(client: &Client) -> String {
    let body = json!({"inputs": read_json(&age_check("bn128", "input.json"))});
    let response = client.post(PROVE, &[], &body).unwrap();
    assert_eq!(response.status, 202, "{}", response.body);
    response.body["task_id"].as_str().unwrap().to_owned()
}

/// The number of the version that proved the task. Its names must be those of the same version.
fn version_of(client: &Client, task: &str) -> usize {
    let task = poll_until("a proof", || {
        let task = client.get(&format!("/api/v1/tasks/{task}?wait=5s")).ok()?.body;
        assert_ne!(task["status"], "failed", "{task}");
        (task["status"] == "completed").then_some(task)
    });
    let key = &task["verifying_key"];
    let proof = &task["proof"];
    let body =
        json!({"circuit": key, "proof": proof, "public_inputs": task["snarkjs"]["publicSignals"]});
    assert_eq!(client.post("/api/v1/proofs/verify", &[], &body).unwrap().body["valid"], true);
    let path = format!("/api/v1/tasks/{}/proof", task["task_id"].as_str().unwrap());
    let number = usize::from(client.get(&path).unwrap().body["curve"] == "bls12-381");
    let expected = [["commitment", "today", "years"], ["signal_0", "signal_1", "signal_2"]];
    assert_eq!(names(&task), expected[number]);
    number
}

#[test]
#[ignore = "is slow"]
fn a_name_moves_under_traffic_and_every_task_keeps_its_version() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let replace = |number| succeeded(add_files(client, "login", &version(number)).arg("--replace"));
    replace(0);
    let first = submit(client);
    let is_done = AtomicBool::new(false);
    let tasks = std::thread::scope(|scope| {
        let traffic = || {
            let more = |_: &usize| !is_done.load(Ordering::Relaxed);
            (0..30).take_while(more).map(|_| submit(client)).collect::<Vec<_>>()
        };
        let clients = [scope.spawn(traffic), scope.spawn(traffic)];
        (1..=3).for_each(|number| drop(replace(number)));
        is_done.store(true, Ordering::Relaxed);
        clients.map(|client| client.join().unwrap()).concat()
    });
    let last = submit(client);
    for task in &tasks {
        version_of(client, task);
    }
    assert_eq!([&first, &last].map(|task| version_of(client, task)), [0, 1]);
    succeeded(&mut command(client, &["circuit", "remove", "login"]));
    assert_eq!([&first, &last].map(|task| version_of(client, task)), [0, 1]);
}

#[test]
#[ignore = "is slow"]
fn open_tasks_of_a_former_version_are_in_a_backup_with_their_files() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let (coordinators, _gateway, client) = cluster(&lab, &hosts);
    let tasks = [0, 1].map(|number| {
        let mut add = add_files(&client, "login", &version(number));
        succeeded(add.arg("--replace").arg("--token-file").arg(lab.path("token")));
        submit(&client)
    });
    let backup = lab.path("backup");
    said_with(0, &lab.backup(&hosts[0], &backup));
    drop(coordinators);
    let host = lab.host("coordinator-9", "restored");
    said_with(0, &lab.restore(&backup, &host));
    let _coordinator = lab.coordinator(&host, &JoinMode::Has);
    lab.ready(&host);
    let _worker = lab.worker(std::slice::from_ref(&host));
    assert_eq!(tasks.map(|task| version_of(&host.client(), &task)), [0, 1]);
}

#[test]
#[ignore = "needs the program of the last release"]
fn an_old_worker_proves_every_version_with_release() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let (_coordinators, _gateway, client) = cluster(&lab, &hosts);
    let released = PathBuf::from(std::env::var_os("ZKPNET_RELEASED").unwrap());
    let _old = lab.worker_of(Command::new(released), "old", &hosts, &[]);
    let replace = |number| {
        let mut add = add_files(&client, "login", &version(number));
        succeeded(add.arg("--replace").arg("--token-file").arg(lab.path("token")));
    };
    replace(0);
    for inputs in ["typed/point-zero.json", "typed/spaces.json", "typed/bom-input.json"] {
        assert_eq!(task(&prove(&client, "login", &fixture(inputs)))["worker_id"], "old");
    }
    replace(1);
    let shown = proved(&client, &submit(&client));
    assert!(shown["worker_id"] == "old" && shown["attempts"] == 1, "{shown}");
}
