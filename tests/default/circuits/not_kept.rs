//! Inputs that are not kept cannot be read from any file, even with the data key.

use super::witnesses::files;
use super::*;
use zkpnet_ledger::TaskId;
use zkpnet_proof::CircuitInput;
use zkpnet_sealing::{DataKey, InputFile};

/// The salts of tasks.
const NOT_KEPT: &str = "27182818284590452353602874713526624977";
const KEPT_SMALL: &str = "16180339887498948482045868343656381177";
const KEPT_LARGE: &str = "14142135623730950488016887242096980785";
/// Inputs with so many spaces are too long for the log, and become blobs.
const LARGE: usize = 100_000;

fn inputs(salt: &str, spaces: usize) -> String {
    let spaces = " ".repeat(spaces);
    format!(
        r#"{{"birth": [2004, 2, 29],{spaces}"salt": "{salt}", "today": 20261217, "years": 18}}"#
    )
}

fn post(client: &Client, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Value {
    poll_until("the request to be taken", || {
        let response = client.send("POST", &format!("/api/v1/{path}"), headers, body).ok()?;
        assert!(matches!(response.status, 202 | 503), "{}", response.text);
        (response.status == 202).then_some(response.body)
    })
}

fn send(client: &Client, circuit: &str, inputs: &str, option: &str) -> String {
    let body = format!(r#"{{{option}"inputs": {inputs}}}"#);
    let accepted = post(client, &format!("circuits/{circuit}/prove"), &[], body.as_bytes());
    accepted["task_id"].as_str().unwrap().to_owned()
}

/// Submits tasks in every way in which their inputs are not kept.
fn send_all(client: &Client) -> Vec<String> {
    let mut tasks = Vec::new();
    for inputs in [inputs(NOT_KEPT, 0), inputs(NOT_KEPT, LARGE)] {
        tasks.push(send(client, "age", &inputs, r#""keep_inputs": false, "#));
        // The choice of the circuit wins.
        tasks.push(send(client, "login", &inputs, r#""keep_inputs": true, "#));
        let item = format!(r#"{{"circuit": "age", "keep_inputs": false, "inputs": {inputs}}}"#);
        let batch =
            post(client, "tasks/batch", &[], format!(r#"{{"tasks": [{item}]}}"#).as_bytes());
        tasks.push(batch["task_ids"][0].as_str().unwrap().to_owned());
    }
    let witness = std::fs::read(age_check("bn128", "circuit.wtns")).unwrap();
    let binary = [("content-type", "application/octet-stream")];
    let accepted = post(client, "circuits/age/prove?keep_inputs=false", &binary, &witness);
    tasks.push(accepted["task_id"].as_str().unwrap().to_owned());
    tasks
}

/// All files, and all inputs in them that the data key opens, whichever key they name.
fn readable(lab: &Lab, tasks: &[String]) -> Vec<Vec<u8>> {
    let key = DataKey::load(&lab.path("data.key")).unwrap().unwrap();
    let tasks: Vec<TaskId> = tasks.iter().map(|id| TaskId(id.parse().unwrap())).collect();
    let sample = key.seal(tasks[0], b"", 0).unwrap();
    let mark = &sample[..4];
    let head = &sample[..12];
    let files: Vec<_> = files(&lab.path("")).into_iter().map(|(_, content)| content).collect();
    let mut sealed = std::collections::BTreeSet::new();
    for file in &files {
        for (start, capacity) in memchr::memmem::find_iter(file, mark)
            .flat_map(|start| (10..16).map(move |bits| (start, 1 << bits)))
        {
            let rest = file.get(start + head.len()..start + sample.len() + capacity);
            sealed.extend(rest.map(|rest| [head, rest].concat()));
        }
    }
    let mut opened = Vec::new();
    for (task, sealed) in
        tasks.iter().flat_map(|task| sealed.iter().map(move |sealed| (task, sealed)))
    {
        let Ok(CircuitInput::User(input)) = &key.open_input(*task, sealed) else { continue };
        let blob = InputFile::referred_to(&input.inputs);
        let content = blob.and_then(|blob| files.iter().find_map(|file| blob.open(file).ok()));
        opened.push(content.map_or(input.inputs.clone(), |content| content.to_vec()));
    }
    [files, opened].concat()
}

#[test]
#[cfg_attr(not(unix), ignore = "needs signals")]
#[cfg_attr(unix, ignore = "is slow")]
fn no_file_has_their_inputs_whatever_fails_and_only_a_lost_leader_fails_them() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    let zkey = age_check("bn128", "circuit.zkey");
    for (name, keeps) in [("age", "true"), ("login", "false")] {
        let mut add = add(&client, name, "bn128", Some(&zkey));
        let said =
            succeeded(add.args(["--keep-inputs", keeps, "--token-file"]).arg(lab.path("token")));
        assert_eq!(said.contains("are not kept"), name == "login", "{said}");
    }

    // A worker hangs with a lease, and dies.
    let (frozen, _) = lab.worker_with("frozen", &hosts, &[]);
    proved(&client, &send(&client, "login", &inputs(NOT_KEPT, 0), ""));
    frozen.signal("STOP");
    let survivors = send_all(&client);
    frozen.kill();
    let worker = lab.worker(&hosts);
    let survived: Vec<_> = survivors.iter().map(|task| proved(&client, task)).collect();
    assert!(survived.iter().all(|task| task["keep_inputs"] == false), "{survived:?}");
    worker.stop();

    let kept = [inputs(KEPT_SMALL, 0), inputs(KEPT_LARGE, LARGE)]
        .map(|json| send(&client, "age", &json, ""));
    let lost = send_all(&client);
    let backup = lab.path("backup");
    poll_until("a backup", || lab.backup(&hosts[0], &backup).status.success().then_some(()));
    coordinators[leader_of(&hosts)].take().unwrap().kill();
    // No worker is there, so the new leader ends them by itself.
    for task in &lost {
        assert_eq!(ended(&client, task)["error_code"], "inputs_lost");
    }
    let retried = command(&client, &["task", "retry", &lost[0]]).bounded_output().unwrap();
    assert!(said_with(1, &retried).contains("its inputs were not kept"));
    let open = send_all(&client);
    coordinators.into_iter().flatten().for_each(Process::kill);

    let found = readable(&lab, &[&survivors, &lost, &open, &kept[..]].concat());
    let has = |part: &[u8]| found.iter().any(|bytes| memchr::memmem::find(bytes, part).is_some());
    assert!(has(KEPT_SMALL.as_bytes()) && has(KEPT_LARGE.as_bytes()), "the search finds nothing");
    let witness = Witness::read(File::open(age_check("bn128", "circuit.wtns")).unwrap()).unwrap();
    assert!(!has(NOT_KEPT.as_bytes()) && !has(&witness.values()[10]), "an input can be read");

    let host = lab.host("coordinator-9", "restored");
    said_with(0, &lab.restore(&backup, &host));
    let _coordinator = lab.coordinator(&host, &JoinMode::Has);
    lab.ready(&host);
    let _worker = lab.worker(std::slice::from_ref(&host));
    kept.iter().for_each(|task| drop(proved(&host.client(), task)));
    assert!(lost.iter().all(|task| ended(&host.client(), task)["error_code"] == "inputs_lost"));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs signals")]
#[cfg_attr(unix, ignore = "is slow")]
fn a_handover_and_a_rolling_restart_fail_none_and_their_retries_are_still_compared() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    let zkey = age_check("bn128", "circuit.zkey");
    for (name, keeps) in [("age", "true"), ("login", "false")] {
        let mut add = add(&client, name, "bn128", Some(&zkey));
        succeeded(add.args(["--keep-inputs", keeps, "--token-file"]).arg(lab.path("token")));
    }
    let body = format!(r#"{{"inputs": {}}}"#, inputs(NOT_KEPT, 0));
    let keyed = || {
        let key = [("idempotency-key", "order-1")];
        post(&client, "circuits/login/prove", &key, body.as_bytes())["task_id"].take()
    };
    let first = keyed();
    let mut tasks = send_all(&client);
    said_with(0, &lab.operate(&hosts[leader_of(&hosts)], &["transfer-leader"]));
    for _ in &hosts {
        tasks.push(send(&client, "login", &inputs(NOT_KEPT, 0), ""));
        let leader = leader_of(&hosts);
        coordinators[leader].take().unwrap().stop();
        coordinators[leader] = Some(lab.coordinator(&hosts[leader], &JoinMode::Has));
        lab.ready(&hosts[leader]);
    }
    assert_eq!(keyed(), first);
    let _worker = lab.worker(&hosts);
    tasks.iter().for_each(|task| drop(proved(&client, task)));
    let found = readable(&lab, &tasks);
    assert!(found.iter().all(|bytes| memchr::memmem::find(bytes, NOT_KEPT.as_bytes()).is_none()));
}
