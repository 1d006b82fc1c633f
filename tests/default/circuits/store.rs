//! The one store: what is kept, what is deleted, and what is repaired.

use super::upgrade::{released, wait_until_healthy};
use super::{add, age_check, cluster, command, prove, task};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::lab::{Host, JoinMode, Lab, proved};
use zkpnet_test_support::{Client, DevNode, Response, metric, poll_until, succeeded};

const FILES: [&str; 4] = ["circuit.r1cs", "own.wasm", "circuit.sym", "circuit.zkey"];
const NO_MEMORY: (&str, &str) = ("ZKPNET_PROVER__CIRCUIT_MEMORY_BYTES_MAX", "1MiB");

fn digest(file: &str) -> String {
    hex::encode(Sha256::digest(std::fs::read(age_check("bn128", file)).unwrap()))
}

fn blobs(data: &Path) -> PathBuf {
    data.join("keys/circuits")
}

fn names(data: &Path) -> BTreeSet<String> {
    let entries = std::fs::read_dir(blobs(data)).into_iter().flatten();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

fn add_age_check(client: &Client) -> std::process::Command {
    add(client, "age-check", "bn128", Some(&age_check("bn128", "circuit.zkey")))
}

/// Submits inputs that are too long for the log.
fn submit(client: &Client, headers: &[(&str, &str)], options: &str) -> Response {
    let inputs = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    let inputs = inputs.replacen(',', &(" ".repeat(100_000) + ","), 1);
    let body = format!("{{{options}\"inputs\":{inputs}}}");
    client.send("POST", "/api/v1/circuits/age-check/prove", headers, body.as_bytes()).unwrap()
}

fn id(response: &Response) -> String {
    assert_eq!(response.status, 202, "{}", response.text);
    response.body["task_id"].as_str().unwrap().to_owned()
}

fn stored_bytes(client: &Client) -> u64 {
    client.get("/api/v1/usage").unwrap().body["stored_bytes"].as_u64().unwrap()
}

fn flip_a_bit(path: &Path) {
    let mut content = std::fs::read(path).unwrap();
    let middle = content.len() / 2;
    content[middle] ^= 1;
    std::fs::write(path, content).unwrap();
}

#[test]
fn retries_with_one_key_store_one_input_even_when_the_queue_is_full() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[NO_MEMORY, ("ZKPNET_TASKS__QUEUED_TASKS_MAX", "1")]);
    let client = &node.client;
    succeeded(&mut add_age_check(client));
    let once = || id(&submit(client, &[("idempotency-key", "once")], ""));
    let ids: BTreeSet<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..6).map(|_| scope.spawn(once)).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).chain([once()]).collect()
    });
    assert_eq!((ids.len(), names(folder.path()).len()), (1, FILES.len() + 1));
    let refused = submit(client, &[], "");
    assert!(
        refused.status == 429 && refused.text.contains("tasks.queued_tasks_max"),
        "{refused:?}"
    );
    let other = submit(client, &[("idempotency-key", "once")], "\"max_attempts\":2,");
    assert_eq!(other.problem_code(), "idempotency_conflict");
    assert_eq!(names(folder.path()).len(), FILES.len() + 1);
}

#[test]
fn the_figure_of_stored_bytes_is_what_the_disk_has_and_released_files_go() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[NO_MEMORY]);
    let client = &node.client;
    let on_disk = || -> u64 {
        let size = |name: &String| blobs(folder.path()).join(name).metadata().unwrap().len();
        names(folder.path()).iter().map(size).sum()
    };
    succeeded(&mut add_age_check(client));
    assert_eq!(stored_bytes(client), on_disk());
    let task = id(&submit(client, &[], ""));
    // The rest is the sealed reference in the ledger.
    assert!((1..2_000).contains(&(stored_bytes(client) - on_disk())));
    client.post(&format!("/api/v1/tasks/{task}/cancel"), &[], &json!({})).unwrap();
    let of_circuit = BTreeSet::from(FILES.map(digest));
    poll_until("the input to go", || (names(folder.path()) == of_circuit).then_some(()));
    succeeded(&mut command(client, &["circuit", "remove", "age-check"]));
    assert_eq!(stored_bytes(client), 0);
    // For a day, the files need not be sent again.
    let body = json!({"name": "again", "zkey": digest("circuit.zkey"), "wasm": digest("own.wasm")});
    assert_eq!(client.post("/api/v1/circuits", &[], &body).unwrap().status, 201);
}

#[test]
#[ignore = "is slow"]
fn a_failed_task_is_submitted_again_with_the_blob_that_it_had() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[NO_MEMORY]);
    succeeded(&mut add_age_check(&node.client));
    // The new task gets as much time, and must be proved in it.
    let failed = id(&submit(&node.client, &[], "\"deadline_seconds\":20,"));
    let path = format!("/api/v1/tasks/{failed}");
    assert_eq!(node.client.get(&format!("{path}?wait=50s")).unwrap().body["status"], "failed");
    let before = names(folder.path());
    node.kill();
    let node = DevNode::start(folder.path(), &[]);
    let again = id(&node.client.post(&format!("{path}/retry"), &[], &json!({})).unwrap());
    assert_eq!(names(folder.path()), before);
    proved(&node.client, &again);
}

#[test]
#[ignore = "is slow"]
fn a_tenants_large_inputs_are_bounded_and_the_refusal_names_the_setting() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(
        folder.path(),
        &[NO_MEMORY, ("ZKPNET_TASKS__TENANT_INPUT_BYTES_MAX", "1MiB")],
    );
    succeeded(&mut add_age_check(&node.client));
    // Each input is padded to 128 KiB, and has a head.
    let statuses: Vec<u16> = (0..8).map(|_| submit(&node.client, &[], "").status).collect();
    assert_eq!(statuses, [202, 202, 202, 202, 202, 202, 202, 429]);
    assert!(submit(&node.client, &[], "").text.contains("tasks.tenant_input_bytes_max"));
}

#[test]
fn the_only_copy_of_a_damaged_file_is_named_and_repaired_by_sending_it_again() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let r1cs = digest("circuit.r1cs");
    succeeded(&mut add_age_check(client));
    flip_a_bit(&blobs(folder.path()).join(&r1cs));
    let refused = submit(client, &[], "");
    assert!(refused.status == 503 && refused.text.contains(&r1cs), "{refused:?}");
    poll_until("the metric to count the file", || {
        let metrics = client.get("/metrics").unwrap().text;
        (metric(&metrics, "zkpnet_files{state=\"damaged\"}") == 1).then_some(())
    });
    succeeded(&mut add_age_check(client));
    task(&prove(client, "age-check", &age_check("bn128", "input.json")));
    assert_eq!(names(folder.path()), BTreeSet::from(FILES.map(digest)));
}

#[test]
#[ignore = "is slow"]
fn every_coordinator_fetches_files_that_were_deleted_or_damaged() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    succeeded(add_age_check(&client).arg("--token-file").arg(lab.path("token")));
    let task = id(&submit(&client, &[], ""));
    let is_whole = |host: &Host| {
        let is_sound = |name: &String| {
            let content = std::fs::read(blobs(&host.data).join(name)).unwrap_or_default();
            hex::encode(Sha256::digest(content)) == *name
        };
        let names = names(&host.data);
        (names.len() == FILES.len() + 1 && names.iter().all(is_sound)).then_some(())
    };
    let scrubs = [("ZKPNET_STORAGE__SCRUB_INTERVAL", "1s".to_owned())];
    hosts.iter().for_each(|host| poll_until("all copies", || is_whole(host)));
    for (host, process) in hosts.iter().zip(&mut coordinators) {
        process.take().unwrap().stop();
        for (number, name) in names(&host.data).iter().enumerate() {
            match blobs(&host.data).join(name) {
                path if number % 2 == 0 => flip_a_bit(&path),
                path => std::fs::remove_file(path).unwrap(),
            }
        }
        *process = Some(lab.coordinator_with(host, &JoinMode::Has, &scrubs));
        poll_until("the copies to be whole again", || is_whole(host));
    }
    let _worker = lab.worker(&hosts);
    proved(&client, &task);
}

/// Writes the constraints of a circuit, and returns a request with its witness. A coordinator may
/// shorten JSON for workers of a release, but not a witness.
fn wide_circuit(r1cs: &Path) -> Value {
    const WIRES: u32 = 2_100;
    let mut matrices: [Matrix; 3] = Default::default();
    for (matrix, wire) in matrices.iter_mut().zip([2, 2, 1]) {
        matrix.push([Term { wire, coefficient: 0 }]);
    }
    let curve = Curve::Bn254;
    let one = std::array::from_fn(|index| u8::from(index == 0));
    let public_outputs = 1;
    let public_inputs = 0;
    let private_inputs = 1;
    let coefficients = vec![one];
    R1cs {
        curve,
        wires: WIRES,
        public_outputs,
        public_inputs,
        private_inputs,
        matrices,
        coefficients,
    }
    .write(std::fs::File::create(r1cs).unwrap())
    .unwrap();
    let mut witness = std::io::Cursor::new(Vec::new());
    Witness::new(curve, vec![one; WIRES as usize]).unwrap().write(&mut witness).unwrap();
    json!({"witness": BASE64_STANDARD.encode(witness.into_inner())})
}

/// The released coordinators and their worker are replaced while large inputs wait.
#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_a_cluster_with_queued_large_inputs_upgrades_one_member_at_a_time() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let founds = JoinMode::Founds(&hosts);
    let mut coordinators: Vec<_> =
        hosts.iter().map(|node| Some(lab.coordinator_of(released(), node, &founds, &[]))).collect();
    wait_until_healthy(&hosts[0]);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || {
        client.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let request = wide_circuit(&lab.path("wide.r1cs"));
    let mut add = command(&client, &["circuit", "add", "--name", "wide", "--dev-key"]);
    succeeded(add.arg(lab.path("wide.r1cs")).arg("--token-file").arg(lab.path("token")));
    let mut tasks = Vec::new();
    let mut submit_two = || {
        let sent = || client.post("/api/v1/circuits/wide/prove", &[], &request).ok();
        let taken = || sent().filter(|response| response.status == 202);
        tasks.extend([(); 2].map(|()| id(&poll_until("a submission to be taken", taken))));
    };
    for (host, process) in hosts.iter().zip(&mut coordinators) {
        submit_two();
        process.take().unwrap().stop();
        // This member misses the next two inputs.
        submit_two();
        *process = Some(lab.coordinator(host, &JoinMode::Has));
        lab.ready(host);
        wait_until_healthy(host);
    }
    submit_two();
    // The circuit has its constraints and a key.
    let count = 2 + tasks.len();
    let all_have = |count: usize| hosts.iter().all(|node| names(&node.data).len() == count);
    poll_until("every member to have every file", || all_have(count).then_some(()));
    poll_until("the inputs to be noted", || {
        let usage = hosts.iter().find_map(|node| node.client().get("/api/v1/usage").ok())?;
        let bytes = usage.body["stored_bytes"].as_u64()?;
        (bytes > (tasks.len() as u64) << 17).then_some(())
    });
    let _worker = lab.worker_of(released(), "old-worker", &hosts, &[]);
    let ended: Vec<Value> = tasks.iter().map(|task| proved(&client, task)).collect();
    assert_eq!(ended.len(), 14);
    poll_until("the inputs to go", || all_have(2).then_some(()));
}
