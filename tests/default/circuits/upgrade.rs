//! A cluster of the last release is upgraded while its users go on proving.

use super::as_shipped::{add_files, read_json};
use super::*;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

pub(super) fn released() -> Command {
    Command::new(std::env::var_os("ZKPNET_RELEASED").unwrap())
}

pub(super) fn wait_until_healthy(host: &Host) {
    let mut wait = zkpnet();
    wait.args(["cluster", "wait", "--healthy", "--stable-for", "1s", "--timeout", "2m"]);
    said_with(0, &wait.args(["--server", &host.server()]).bounded_output().unwrap());
}

/// Repeats a submission until it is acknowledged. Its number is its idempotency key.
fn submit(client: &Client, number: usize) -> String {
    let body = json!({"inputs": read_json(&age_check("bn128", "input.json")), "max_attempts": 9});
    let key = format!("task-{number}");
    poll_until("an acknowledgement", || {
        let path = "/api/v1/circuits/age/prove";
        let response = client.post(path, &[("idempotency-key", &key)], &body).ok()?;
        let names_task = response.status == 202;
        assert!(names_task || response.status == 503, "{}", response.text);
        names_task.then(|| response.body["task_id"].as_str().unwrap().to_owned())
    })
}

#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_an_upgrade_under_load_loses_no_task() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let token = lab.path("token");
    let start = |host| lab.coordinator_of(released(), host, &JoinMode::Founds(&hosts), &[]);
    let old: Vec<Process> = hosts.iter().map(start).collect();
    wait_until_healthy(&hosts[0]);
    let (old_worker, _) = lab.worker_of(released(), "old-worker", &hosts, &[]);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || {
        client.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let files = ["own.wasm", "circuit.zkey", "circuit.r1cs"].map(|name| age_check("bn128", name));
    succeeded(add_files(&client, "age", &files).arg("--token-file").arg(&token));

    let tasks = Mutex::new(Vec::<String>::new());
    let is_over = AtomicBool::new(false);
    let count = || tasks.lock().unwrap().len();
    let see_progress = || {
        let next = count() + 3;
        let task = poll_until("further tasks", || tasks.lock().unwrap().get(next).cloned());
        proved(&client, &task)
    };
    let began = std::time::Instant::now();
    let _processes = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::SeqCst) && began.elapsed() < 4 * LIMIT {
                let task = submit(&client, count());
                tasks.lock().unwrap().push(task);
                std::thread::sleep(std::time::Duration::from_millis(50));
            }
        });
        let mut new = Vec::new();
        for (host, process) in hosts.iter().zip(old) {
            see_progress();
            process.stop();
            see_progress();
            new.push(lab.coordinator(host, &JoinMode::Has));
            lab.ready(host);
            wait_until_healthy(host);
        }
        let arguments = ["circuit", "add", "--name", "age", "--check-inputs", "worker"];
        poll_until("the new choice", || {
            let output =
                command(&client, &arguments).arg("--token-file").arg(&token).bounded_output();
            output.unwrap().status.success().then_some(())
        });
        poll_until("the new rules", || {
            let status = succeeded(&mut command(&client, &["cluster", "status"]));
            status.contains("rules 10").then_some(())
        });
        let by_old_worker = see_progress();
        assert_eq!(by_old_worker["outputs_checked"], false, "{by_old_worker}");
        new.push(lab.worker(&hosts));
        old_worker.stop();
        see_progress();
        is_over.store(true, Ordering::SeqCst);
        new
    });

    let tasks = tasks.into_inner().unwrap();
    assert_eq!(tasks.iter().collect::<BTreeSet<_>>().len(), tasks.len());
    let signals = read_json(&age_check("bn128", "public.json"));
    for (number, task) in tasks.iter().enumerate() {
        assert_eq!(proved(&client, task)["snarkjs"]["publicSignals"], signals);
        assert_eq!(submit(&client, number), *task);
    }
    assert_eq!(proved(&client, &tasks[0])["outputs_checked"], true);
}

#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_a_cluster_goes_back_with_all_its_tasks_until_the_rules_are_raised() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let token = lab.path("token");
    let held = [("ZKPNET_RAFT__LEDGER_RULES_MAX", "9".to_owned())];
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &held);
    let new: Vec<Process> = hosts.iter().map(start).collect();
    wait_until_healthy(&hosts[0]);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || client.get("/readyz").ok().filter(|ready| ready.status == 200));
    let files = ["own.wasm", "circuit.zkey", "circuit.r1cs"].map(|name| age_check("bn128", name));
    succeeded(add_files(&client, "age", &files).arg("--token-file").arg(&token));
    let inputs = read_json(&age_check("bn128", "input.json"));
    let accepted = |path: &str, body: Value| {
        let send = || client.post(path, &[], &body).ok().filter(|response| response.status == 202);
        poll_until("an acknowledgement", send).body["task_id"].as_str().unwrap().to_owned()
    };
    let of_age = |more: (&str, Value)| {
        accepted("/api/v1/circuits/age/prove", json!({"inputs": inputs, more.0: more.1}))
    };
    let of_tree = || accepted("/api/v1/tasks/merkle", json!({"leaves": ["0x1"], "leaf_index": 0}));
    // The new leader makes the tree's key.
    let worker = lab.worker(&hosts);
    let mut tasks = vec![of_tree(), of_age(("keep_inputs", json!(false)))];
    tasks.iter().for_each(|task| drop(proved(&client, task)));
    worker.stop();
    let lost = of_age(("keep_inputs", json!(false)));

    let mut old = Vec::new();
    for (host, process) in hosts.iter().zip(new) {
        tasks.extend([of_tree(), of_age(("meta", json!({"order": "4711"})))]);
        process.kill();
        old.push(lab.coordinator_of(released(), host, &JoinMode::Has, &[]));
        lab.ready(host);
        lab.has_three_voters(host);
    }
    let _worker = lab.worker_of(released(), "old-worker", &hosts, &[]);
    let shown: Vec<Value> = tasks.iter().map(|task| proved(&client, task)).collect();
    assert_eq!(
        (&shown[1]["keep_inputs"], &shown[3]["meta"]["order"]),
        (&json!(false), &json!("4711"))
    );
    let ended = client.get(&format!("/api/v1/tasks/{lost}?wait=30s")).unwrap().body;
    assert_eq!(ended["error_code"], "inputs_lost", "{ended}");
}
