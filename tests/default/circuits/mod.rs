//! Circuits that users add, with real processes: both curves, wrong files and inputs, and failures
//! while files are uploaded and proofs are made.

mod adding;
mod as_shipped;
mod bn254_parts;
mod cases;
mod checks;
mod dev_keys;
mod failures;
mod fairness;
mod given_files;
mod graphs;
mod handover;
mod input_url;
mod large_generators;
mod limits;
mod long_witnesses;
mod main_job;
mod merkle_keys;
mod not_kept;
mod offline;
mod origins;
mod pins;
mod preparation;
mod programs;
mod prover_settings;
mod published;
mod responses;
mod restricted;
mod retries;
mod rollback;
mod shortcuts;
mod sindri;
mod store;
mod tags;
mod tenants;
mod transfers;
mod unread;
mod upgrade;
mod versions;
mod witnesses;
mod workers;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_export::snarkjs;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::{self, Host, JoinMode, Lab, proved};
use zkpnet_test_support::{
    Client, DevNode, LIMIT, Process, metric, poll_until, said_with, succeeded, zkpnet,
};

const CURVES: [(&str, &str); 2] = [("bn128", "bn254"), ("bls12381", "bls12-381")];
/// So many that two cores take some seconds to make the key.
const SLOW_CONSTRAINTS: usize = (1 << 19) - 8;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom")
}

/// A file of the circuit `age_check`.
fn age_check(curve: &str, file: &str) -> PathBuf {
    fixtures().join(curve).join("age_check").join(file)
}

/// `zkpnet` as a client of this service.
fn command(client: &Client, args: &[&str]) -> Command {
    let mut command = zkpnet();
    command.args(args).env("ZKPNET_SERVER", format!("http://{}", client.address()));
    command
}

/// Adds `age_check` under this name, without a key if there is no `zkey`.
fn add(client: &Client, name: &str, curve: &str, zkey: Option<&Path>) -> Command {
    let mut command = command(client, &["circuit", "add", "--name", name]);
    command.arg(age_check(curve, "circuit.r1cs"));
    command.arg("--wasm").arg(age_check(curve, "own.wasm"));
    command.arg("--sym").arg(age_check(curve, "circuit.sym"));
    if let Some(zkey) = zkey {
        command.arg("--zkey").arg(zkey);
    }
    command
}

fn prove(client: &Client, name: &str, inputs: &Path) -> Output {
    let mut command = command(client, &["task", "prove", name, "--wait", "120s"]);
    command.args(["--output", "json"]).arg(inputs).bounded_output().unwrap()
}

fn task(output: &Output) -> Value {
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn a_circuit_of_either_curve_is_added_proved_and_accepted_elsewhere() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    for (fixture, curve) in CURVES {
        let zkey = age_check(fixture, "circuit.zkey");
        let imported =
            succeeded(&mut add(client, &format!("imported-{curve}"), fixture, Some(&zkey)));
        assert!(imported.contains(curve) && imported.contains("key origin imported"), "{imported}");
        // Without a key, the service makes one.
        let made = succeeded(&mut add(client, &format!("made-{curve}"), fixture, None));
        assert!(made.contains("key origin dev") && made.contains("can forge proofs"), "{made}");
        for origin in ["imported", "made"] {
            let name = format!("{origin}-{curve}");
            let input = age_check(fixture, "input.json");
            let proved = task(&prove(client, &name, &input));
            let expected: Vec<String> =
                serde_json::from_slice(&std::fs::read(age_check(fixture, "public.json")).unwrap())
                    .unwrap();
            verify_export(client, proved["task_id"].as_str().unwrap(), &expected);
            let witness = age_check(fixture, "circuit.wtns");
            let again = task(&prove(client, &name, &witness));
            assert_eq!(again["public_inputs"], proved["public_inputs"]);
            assert_eq!(again["circuit"], format!("{name}:latest"));
        }
    }
}

/// Reads the files for snarkjs back, and verifies the proof with them.
fn verify_export(client: &Client, task: &str, signals: &[String]) {
    let to = tempfile::tempdir().unwrap();
    succeeded(command(client, &["proof", "export", task, "--to"]).arg(to.path()));
    let read = |name: &str| std::fs::read(to.path().join(name)).unwrap();
    let key = snarkjs::read_verification_key(&read("verification_key.json")).unwrap();
    let proof = snarkjs::read_proof(&read("proof.json")).unwrap();
    let public = snarkjs::read_public(&read("public.json"), key.curve).unwrap();
    assert_eq!(serde_json::from_slice::<Vec<String>>(&read("public.json")).unwrap(), signals);
    let verifier = zkpnet_groth16::circom::Verifier::from_points(&key).unwrap();
    let proof = zkpnet_groth16::circom::Proof::from_points(&proof).unwrap();
    assert_eq!(verifier.verify(&proof, &public), Ok(true));
    let mut changed = public;
    changed[1][0] ^= 1;
    assert_eq!(verifier.verify(&proof, &changed), Ok(false));
}

#[test]
fn wrong_files_and_inputs_are_refused_with_the_reason_and_nothing_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let zkey = age_check("bn128", "circuit.zkey");
    succeeded(&mut add(client, "age-check", "bn128", Some(&zkey)));
    let inputs = folder.path().join("inputs.json");
    let secret = "31415926535897932384626433832795028841";
    for (json, reason) in [
        (format!(r#"{{"birth":[2004,2],"salt":{secret},"today":1,"years":1}}"#), "`birth` has 2"),
        (
            format!(r#"{{"birth":[1,2,3],"salt":{secret},"today":1,"yeers":1}}"#),
            "did you mean `years`",
        ),
        (format!(r#"{{"birth":[1,2,3],"salt":{secret},"today":1}}"#), "`years` is missing"),
        (format!(r#"{{"birth":[1,2,3],"salt":"{secret}x","today":1,"years":1}}"#), "`salt` is no"),
    ] {
        std::fs::write(&inputs, json).unwrap();
        let said = said_with(1, &prove(client, "age-check", &inputs));
        assert!(said.contains(reason) && said.contains("422") && !said.contains(secret), "{said}");
    }
    let said = said_with(1, &prove(client, "age-check", &age_check("bn128", "bad_input.json")));
    assert!(said.contains("an assertion failed"), "{said}");
    let said = said_with(1, &prove(client, "age-check", &age_check("bn128", "bad.wtns")));
    assert!(said.contains("constraint 406 about main.old_enough.number"), "{said}");
    assert!(!node.said().contains(secret), "an input is in the log");

    let bad = |name: &str| fixtures().join("bad").join(name);
    for (name, reason) in [
        ("no_contribution_bn128.zkey", "anyone could forge proofs"),
        ("truncated.zkey", "end of the file"),
        ("point_off_curve.zkey", "not on the curve"),
    ] {
        let said =
            said_with(1, &add(client, "bad", "bn128", Some(&bad(name))).bounded_output().unwrap());
        assert!(said.contains("zkey: ") && said.contains(reason), "{said}");
    }
    for name in ["section_past_end", "two_billion_constraints", "wire_out_of_range"] {
        let file = bad(&format!("{name}.r1cs"));
        let output =
            command(client, &["circuit", "add", "--name", "bad"]).arg(file).bounded_output();
        let said = said_with(1, &output.unwrap());
        assert!(said.contains("r1cs: "), "{said}");
    }
    // The same name with other files.
    let other = add(client, "age-check", "bls12381", None).bounded_output().unwrap();
    assert!(said_with(1, &other).contains("use another tag"));
    let circuits = client.get("/api/v1/circuits").unwrap().body;
    let users = circuits["circuits"].as_array().unwrap().iter();
    assert_eq!(users.filter(|circuit| circuit["circuit_type"] == "circom").count(), 1);
    let tasks = client.get("/api/v1/tasks").unwrap().body;
    assert_eq!(tasks["tasks"], json!([]));
}

#[test]
fn circuits_with_the_same_key_keep_their_own_witness_generators() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let zkey = age_check("bn128", "circuit.zkey");
    let r1cs = age_check("bn128", "circuit.r1cs");
    let mut without = command(client, &["circuit", "add", "--name", "without"]);
    succeeded(without.arg(r1cs).arg("--zkey").arg(&zkey));
    succeeded(&mut add(client, "with", "bn128", Some(&zkey)));
    let without = task(&prove(client, "without", &age_check("bn128", "circuit.wtns")));
    let proved = task(&prove(client, "with", &age_check("bn128", "input.json")));

    // The command line also checks proofs on BN254.
    let key = client.get("/api/v1/circuits/with/verifying-key").unwrap().body;
    let files = ["task.json", "key.json"].map(|name| folder.path().join(name));
    std::fs::write(&files[1], key.to_string()).unwrap();
    let verify = |task: &Value| {
        std::fs::write(&files[0], task.to_string()).unwrap();
        let mut verify = command(client, &["proof", "verify", "--task-file"]);
        verify.arg(&files[0]).arg("--verifying-key").arg(&files[1]).bounded_output().unwrap()
    };
    said_with(0, &verify(&proved));
    let mut two_proofs = proved.clone();
    two_proofs["snarkjs"]["proof"]["pi_a"] = proved["snarkjs"]["proof"]["pi_c"].clone();
    assert!(said_with(1, &verify(&two_proofs)).contains("`snarkjs.proof` is not its `proof`"));
    // Both circuits have the same key, and each contract has the name of its own circuit.
    let export = format!("/api/v1/tasks/{}/proof?format=evm", without["task_id"].as_str().unwrap());
    let exported = client.get(&export).unwrap().body;
    let contract = &exported["verifying_key"];
    // snarkjs' contracts take the imaginary part of a coordinate first.
    let imaginary = without["snarkjs"]["proof"]["pi_b"][0][1].as_str().unwrap();
    let imaginary: num_bigint::BigUint = imaginary.parse().unwrap();
    assert_eq!(exported["snarkjs_arguments"][1][0][0], format!("0x{imaginary:064x}"));
    assert!(contract.as_str().unwrap().contains("contract Without"), "{contract}");
    assert_fits_contracts(client, &export, &without["snarkjs"]);
    let mut changed = proved;
    changed["public_inputs"]["years"] = json!(format!("0x{:064x}", 99));
    assert!(said_with(1, &verify(&changed)).contains("does not hold"));
}

#[test]
#[ignore = "is slow"]
fn a_service_that_demands_a_ceremony_accepts_tasks_only_for_checked_keys() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_KEYS__REQUIRE", "ceremony")]);
    let client = &node.client;
    let mut import = add(client, "imported", "bn128", Some(&age_check("bn128", "circuit.zkey")));
    let said = said_with(0, &import.bounded_output().unwrap());
    assert!(said.contains("warning: tasks are refused until"), "{said}");
    let said = said_with(1, &prove(client, "imported", &age_check("bn128", "input.json")));
    assert!(said.contains("keys.require"), "{said}");
    // A replacement keeps no file, so advice that names only some would lose the generator.
    assert!(said.contains("all of its files again with `zkpnet circuit add --replace`"), "{said}");

    let ceremony = |file: &str| {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/groth16/fixtures/ceremony");
        folder.join("bn128").join(file)
    };
    let add = |powers: &str| {
        let mut add = command(client, &["circuit", "add", "--name", "checked"]);
        add.arg(ceremony("circuit.r1cs")).arg("--zkey").arg(ceremony("circuit.zkey"));
        add.arg("--ptau").arg(ceremony(powers)).bounded_output().unwrap()
    };
    said_with(1, &add("other.ptau"));
    let said = said_with(0, &add("powers.ptau"));
    let of_key = said.replace("warning: BN254", "");
    assert!(said.contains("key origin ceremony") && !of_key.contains("warning"), "{said}");
    let listed = client.get("/api/v1/circuits").unwrap().body;
    for (name, is_refused) in [("imported", true), ("merkle-poseidon-4", true), ("checked", false)]
    {
        let alone = client.get(&format!("/api/v1/circuits/{name}")).unwrap().body;
        let in_list = listed["circuits"]
            .as_array()
            .unwrap()
            .iter()
            .find(|circuit| circuit["circuit"] == alone["circuit"]);
        for circuit in [&alone, in_list.unwrap()] {
            assert_eq!(
                circuit["warnings"].to_string().contains("keys.require"),
                is_refused,
                "{circuit}"
            );
        }
    }
    let proved = task(&prove(client, "checked", &ceremony("circuit.wtns")));
    assert_eq!(proved["status"], "completed");
}

#[test]
#[ignore = "is slow"]
fn built_in_circuits_are_proved_and_take_keys_from_elsewhere() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let nodes = folders.each_ref().map(|folder| DevNode::start(folder.path(), &[]));
    let [client, other] = nodes.each_ref().map(|node| &node.client);
    let files = tempfile::tempdir().unwrap();
    let in_file = |name: &str, content: &Value| {
        let path = files.path().join(name);
        std::fs::write(&path, content.to_string()).unwrap();
        path
    };
    let proved = |client: &Client, circuit: &str, inputs: Value| {
        let proved = task(&prove(client, circuit, &in_file("inputs.json", &inputs)));
        assert_eq!(proved["status"], "completed", "{proved}");
        proved
    };
    let shown = |client: &Client, circuit: &str| {
        client.get(&format!("/api/v1/circuits/{circuit}")).unwrap().body
    };
    let replace_key = |circuit: &str, key: &str, file: &Path| {
        let mut replace = command(client, &["circuit", "replace-key", circuit, key]);
        // This command asks a coordinator, which has another address by default.
        let server = format!("http://{}", client.address());
        succeeded(replace.arg(file).arg("--server").arg(server));
        assert_eq!(shown(client, circuit)["key_origin"], "imported");
    };

    let member = succeeded(&mut command(client, &["merkle", "member", "--output", "json"]));
    let member: Value = serde_json::from_str(&member).unwrap();
    let members = json!(["0x1", member["leaf"], "0x2"]);
    let list = in_file("members.json", &members);
    let root = succeeded(command(client, &["merkle", "root"]).arg(&list));
    let vote = |client: &Client, scope: u64, message: u64| {
        let secret = &member["secret"];
        let inputs =
            json!({"scope": scope, "message": message, "secret": secret, "members": members});
        let public = proved(client, "membership", inputs)["public_inputs"].clone();
        assert_eq!(public["root"], root.trim());
        assert_eq!(public["message"], format!("0x{message:064x}"));
        public["nullifier"].clone()
    };
    let first = vote(client, 1, 7);
    assert_eq!((vote(client, 1, 8), vote(other, 1, 7)), (first.clone(), first.clone()));
    assert_ne!(vote(client, 2, 7), first);
    let stranger = json!({"scope": 1, "message": 1, "secret": 5, "members": members});
    let refused = prove(client, "membership", &in_file("inputs.json", &stranger));
    assert!(said_with(1, &refused).contains("`members` does not contain"));

    // The other node's key is one that was made elsewhere for the same constraints.
    let age = |years: u64| json!({"min": 18, "max": 150, "message": 1, "value": years, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
    let made_elsewhere = proved(other, "range", age(18))["public_inputs"].clone();
    let export = |circuit: &str| {
        let mut export = command(other, &["circuit", "export", circuit, "--key", "--to"]);
        succeeded(export.arg(files.path()));
        files.path().join(format!("{circuit}.zkey"))
    };
    assert_eq!(shown(client, "range")["has_key"], false);
    replace_key("range", "--zkey", &export("range"));
    assert_eq!(proved(client, "range", age(18))["public_inputs"], made_elsewhere);
    let refused = prove(client, "range", &in_file("inputs.json", &age(17)));
    assert!(said_with(1, &refused).contains("`value` is not between"));
    replace_key("membership", "--zkey", &export("membership"));
    assert_eq!(vote(client, 1, 9), first);

    // A Merkle circuit takes a key in bellman's form.
    for client in [client, other] {
        lab::proved(client, &lab::submit_until_taken(client, 1));
    }
    let circuit = "merkle-poseidon-4";
    let key = shown(other, circuit)["proving_key"].as_str().unwrap().to_owned();
    let key = folders[1].path().join("keys/circuits").join(key);
    replace_key(circuit, "--bellman", &key);
    lab::proved(client, &lab::submit_until_taken(client, 2));
    // Its exported constraints can be added with any key that fits them, or without one.
    succeeded(command(client, &["circuit", "export", circuit, "--to"]).arg(files.path()));
    let file = |kind: &str| files.path().join(format!("{circuit}.{kind}"));
    let mut add = command(client, &["circuit", "add", "--name", "own-tree"]);
    add.arg(file("r1cs")).arg("--wasm").arg(file("wasm")).arg("--sym").arg(file("sym"));
    succeeded(&mut add);
    let path = vec![0; 4];
    let leaf = json!({"leaf_halves": [0, 4660], "index": 0, "depth": 0, "path": path});
    let root = succeeded(
        command(client, &["merkle", "root"]).arg(in_file("leaf.json", &json!(["0x1234"]))),
    );
    assert_eq!(proved(client, "own-tree", leaf)["public_inputs"]["root"], root.trim());
}

#[test]
#[ignore = "is slow"]
fn hostile_requests_about_circuits_are_refused_with_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    // The first tasks of a built-in circuit may come together.
    let range = json!({"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
    let body = json!({"inputs": range});
    std::thread::scope(|scope| {
        let prove = || client.post("/api/v1/circuits/range/prove", &[], &body).unwrap();
        let first: Vec<_> = (0..4).map(|_| scope.spawn(prove)).collect();
        for response in first {
            let response = response.join().unwrap();
            assert_eq!(response.status, 202, "{}", response.body);
        }
    });

    for circuit in ["range", "membership"] {
        succeeded(command(client, &["circuit", "export", circuit, "--to"]).arg(files.path()));
    }
    let file = |name: &str| files.path().join(name);
    let mut mixed = command(client, &["circuit", "add", "--name", "mixed"]);
    mixed.arg(file("range.r1cs")).arg("--sym").arg(file("range.sym"));
    let said =
        said_with(1, &mixed.arg("--wasm").arg(file("membership.wasm")).bounded_output().unwrap());
    assert!(said.contains("wasm: is for another circuit than the constraints"), "{said}");
    let removed = command(client, &["circuit", "remove", "range"]).bounded_output().unwrap();
    assert!(said_with(1, &removed).contains("is built in"));
    let beyond = format!("/api/v1/circuits/range/files/r1cs?offset={}", u64::MAX / 2 + 1);
    assert_eq!(client.get(&beyond).unwrap().status, 400);

    // It would be kept as long as the task that it names.
    let input = b"zkpnet input 1\r\n of another task";
    let path = format!("/api/v1/uploads/{}", hex::encode(Sha256::digest(input)));
    assert_eq!(client.send("PUT", &path, &[], input).unwrap().status, 400);
}

#[test]
fn large_inputs_count_against_the_limit_of_the_queue() {
    let folder = tempfile::tempdir().unwrap();
    let settings = [
        ("ZKPNET_PROVER__CIRCUIT_MEMORY_BYTES_MAX", "1MiB"),
        ("ZKPNET_TASKS__QUEUED_INPUT_BYTES_MAX", "1MiB"),
    ];
    let node = DevNode::start(folder.path(), &settings);
    let client = &node.client;
    let body = format!(
        r#"{{"inputs": {{"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"{}}}}}"#,
        " ".repeat(700_000)
    );
    let submit =
        || client.send("POST", "/api/v1/circuits/range/prove", &[], body.as_bytes()).unwrap();
    let first = submit();
    assert_eq!((first.status, submit().status), (202, 429), "{}", first.body);
    let task = first.body["task_id"].as_str().unwrap();
    client.post(&format!("/api/v1/tasks/{task}/cancel"), &[], &json!({})).unwrap();
    poll_until("there is room again", || (submit().status == 202).then_some(()));
}

#[test]
fn a_task_waits_for_a_worker_with_enough_memory_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let limit = ("ZKPNET_PROVER__CIRCUIT_MEMORY_BYTES_MAX", "16MiB");
    let node = DevNode::start(folder.path(), &[limit]);
    let client = &node.client;
    succeeded(&mut add(
        client,
        "age-check",
        "bls12381",
        Some(&age_check("bls12381", "circuit.zkey")),
    ));
    let input = std::fs::read(age_check("bls12381", "input.json")).unwrap();
    let body = json!({"inputs": serde_json::from_slice::<Value>(&input).unwrap()});
    let response = client.post("/api/v1/circuits/age-check/prove", &[], &body).unwrap();
    let task = response.body["task_id"].as_str().unwrap();
    let reason = "MiB of memory for circuit age-check:latest; the largest worker has 16 MiB";
    poll_until("the reason", || {
        let task = client.get(&format!("/api/v1/tasks/{task}")).ok()?.body;
        assert_eq!(task["status"], "pending");
        task["waiting_for"].as_str()?.ends_with(reason).then_some(())
    });
    let health = client.get("/health").unwrap().body;
    assert!(health["problems"][0].as_str().unwrap().ends_with(reason), "{health}");
    let shows = |client: &Client, line: &str| {
        let metrics = client.get("/metrics").unwrap().text;
        assert!(metrics.lines().any(|found| found == line), "{line} is not in\n{metrics}");
    };
    shows(client, "zkpnet_circuit_workers{circuit=\"age-check:latest\"} 0");
    node.kill();

    let node = DevNode::start(folder.path(), &[]);
    proved(&node.client, task);
    shows(&node.client, "zkpnet_circuit_workers{circuit=\"age-check:latest\"} 1");
    let proofs =
        "zkpnet_prover_proofs_total{circuit=\"user-circuit-bls12-381\",outcome=\"proved\"} 1";
    shows(&node.client, proofs);
}

#[test]
fn an_upload_continues_after_the_node_was_killed() {
    let folder = tempfile::tempdir().unwrap();
    let file = std::fs::read(age_check("bn128", "circuit.zkey")).unwrap();
    let path = format!("/api/v1/uploads/{}", hex::encode(Sha256::digest(&file)));
    let put = |client: &Client, first: usize, end: usize| {
        let range = format!("bytes {first}-{}/{}", end - 1, file.len());
        client.send("PUT", &path, &[("content-range", &range)], &file[first..end]).unwrap()
    };
    let node = DevNode::start(folder.path(), &[]);
    assert_eq!(put(&node.client, 0, 100_000).body["received"], 100_000);
    assert_eq!(put(&node.client, 0, 100_000).status, 400, "it does not continue the file");
    node.kill();
    let node = DevNode::start(folder.path(), &[]);
    let state = node.client.get(&path).unwrap();
    assert_eq!((state.status, &state.body["received"]), (200, &json!(100_000)));
    let rest = put(&node.client, 100_000, file.len());
    assert_eq!((rest.status, &rest.body["complete"]), (201, &json!(true)));
    let other = format!("/api/v1/uploads/{}", "0".repeat(64));
    assert_eq!(node.client.send("PUT", &other, &[], b"other").unwrap().status, 400);
}

/// Starts a cluster of these coordinators, and a gateway. Returns a client for the gateway, too.
fn cluster(lab: &Lab, hosts: &[Host]) -> (Vec<Option<Process>>, Process, Client) {
    let founds = JoinMode::Founds(hosts);
    let coordinators = hosts.iter().map(|host| Some(lab.coordinator(host, &founds))).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let (gateway, client) = lab.gateway(hosts, &[]);
    poll_until("the gateway to be ready", || {
        client.get("/readyz").is_ok_and(|response| response.status == 200).then_some(())
    });
    (coordinators, gateway, client)
}

fn leader_of(hosts: &[Host]) -> usize {
    let leads = |host: &Host| {
        host.client().get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == true)
    };
    poll_until("a leader", || hosts.iter().position(leads))
}

fn ended(client: &Client, task: &str) -> Value {
    poll_until("the task to end", || {
        let task = client.get(&format!("/api/v1/tasks/{task}?wait=10s")).ok()?.body;
        ["completed", "failed", "cancelled"].contains(&task["status"].as_str()?).then_some(task)
    })
}

fn submit(client: &Client, circuit: &str, inputs: &Path) -> String {
    let mut submit = command(client, &["task", "prove", circuit, "--output", "json"]);
    task(&submit.arg(inputs).bounded_output().unwrap())["task_id"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "is slow"]
fn a_circuit_and_large_inputs_survive_the_loss_of_the_leader_and_a_restored_backup() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    let zkey = age_check("bn128", "circuit.zkey");
    let mut add = add(&client, "age-check", "bn128", Some(&zkey));
    succeeded(add.arg("--token-file").arg(lab.path("token")));

    let submit = || {
        let inputs = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
        // This is too long for the log, so it is stored in a file.
        let body = format!("{{\"inputs\":{}}}", inputs.replace(',', &(" ".repeat(100_000) + ",")));
        poll_until("a submission to be taken", || {
            let path = "/api/v1/circuits/age-check/prove";
            let response = client.send("POST", path, &[], body.as_bytes()).ok()?;
            (response.status == 202).then(|| response.body["task_id"].as_str().unwrap().to_owned())
        })
    };
    let waiting = submit();
    let in_log = |host: &Host| {
        metric(&host.client().get("/metrics").unwrap().text, "zkpnet_open_input_bytes")
    };
    let bytes = poll_until("the task in the metrics", || {
        hosts.iter().map(in_log).max().filter(|bytes| *bytes > 0)
    });
    assert!(bytes < 10_000, "{bytes} bytes are in the log");

    // The coordinator that took the files is gone for good. No worker has them yet.
    let lost = leader_of(&hosts);
    coordinators[lost].take().unwrap().kill();
    let worker = lab.worker(&hosts);
    assert_eq!(proved(&client, &waiting)["circuit"], "age-check:latest");
    drop(worker);
    let waiting = submit();

    let backup = lab.path("backup");
    let left = &hosts[(lost + 1) % 3];
    poll_until("a backup", || lab.backup(left, &backup).status.success().then_some(()));
    drop(coordinators);
    let host = lab.host("coordinator-9", "restored");
    said_with(0, &lab.restore(&backup, &host));
    let _coordinator = lab.coordinator(&host, &JoinMode::Has);
    lab.ready(&host);
    let _worker = lab.worker(std::slice::from_ref(&host));
    proved(&host.client(), &waiting);
}

/// The constraints of a circuit whose key takes seconds to make, and its witness.
fn circuit_with_slow_key(lab: &Lab) -> [PathBuf; 2] {
    let [mut a, mut b, mut c]: [Matrix; 3] = Default::default();
    // The private wire 2 is the square root of the output, which is wire 1.
    let term = |wire| [Term { wire, coefficient: 0 }];
    a.push(term(2));
    b.push(term(2));
    c.push(term(1));
    // The key has a point for each constraint, even for those without terms.
    for _ in 0..SLOW_CONSTRAINTS {
        for matrix in [&mut a, &mut b, &mut c] {
            matrix.push([]);
        }
    }
    let mut one = [0; 32];
    one[0] = 1;
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: 3,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 1,
        matrices: [a, b, c],
        coefficients: vec![one],
    };
    let files = ["slow.r1cs", "slow.wtns"].map(|name| lab.path(name));
    let [constraints, witness] = files.each_ref().map(|path| File::create(path).unwrap());
    r1cs.write(BufWriter::new(constraints)).unwrap();
    Witness::new(Curve::Bn254, vec![one; 3]).unwrap().write(witness).unwrap();
    files
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn another_coordinator_makes_the_key_if_the_leader_is_killed_while_it_does() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (mut coordinators, _gateway, client) = cluster(&lab, &hosts);
    let [constraints, witness] = circuit_with_slow_key(&lab);
    let mut add = command(&client, &["circuit", "add", "--name", "slow", "--dev-key"]);
    add.arg(constraints).arg("--token-file").arg(lab.path("token"));
    let mut adding = Process::start(&mut add, &lab.path("add.log"));

    // Only the coordinator that makes the key says how much of it is made.
    let makes_key = |host: &Host| {
        let circuit = host.client().get("/api/v1/circuits/slow");
        circuit.is_ok_and(|response| response.body["key_progress"].is_u64())
    };
    let leader = poll_until("the leader to make a key", || hosts.iter().position(makes_key));
    let mut prove = command(&client, &["task", "prove", "slow", "--output", "json"]);
    let submitted = task(&prove.arg(witness).bounded_output().unwrap());
    assert!(makes_key(&hosts[leader]), "the key was finished before the leader was killed");
    coordinators[leader].take().unwrap().kill();

    assert!(adding.wait(LIMIT).success(), "{}", adding.said());
    assert!(adding.said().contains("key origin dev"), "{}", adding.said());
    let _worker = lab.worker(&hosts);
    proved(&client, submitted["task_id"].as_str().unwrap());
}

/// Compares the exports for Ethereum with the proof and the key in snarkjs' forms.
fn assert_fits_contracts(client: &Client, evm_export: &str, claim: &Value) {
    let [ours, snarkjs, general] = ["", "-snarkjs", "-general"]
        .map(|suffix| client.get(&format!("{evm_export}{suffix}")).unwrap().body);
    let word = |decimal: &Value| {
        format!("0x{:064x}", decimal.as_str().unwrap().parse::<num_bigint::BigUint>().unwrap())
    };
    let [a, b, c] = ["pi_a", "pi_b", "pi_c"].map(|point| &claim["proof"][point]);
    let points = [&a[0], &a[1], &b[0][1], &b[0][0], &b[1][1], &b[1][0], &c[0], &c[1]].map(word);
    let signals: Vec<_> = claim["publicSignals"].as_array().unwrap().iter().map(word).collect();
    let types = |export: &Value| -> Value {
        let [function] = &export["abi"].as_array().unwrap()[..] else { panic!("{export}") };
        function["inputs"].as_array().unwrap().iter().map(|input| input["type"].clone()).collect()
    };
    for export in [&ours, &general] {
        let proof = format!("0x{}", points.concat().replace("0x", ""));
        assert_eq!(export["arguments"], json!([proof, signals]));
        assert_eq!(types(export), json!(["bytes", "uint256[]"]));
    }
    let arguments = json!([points[..2], [points[2..4], points[4..6]], points[6..], signals]);
    assert_eq!([&snarkjs["arguments"], &ours["snarkjs_arguments"]], [&arguments; 2]);
    assert_eq!(types(&snarkjs), json!(["uint256[2]", "uint256[2][2]", "uint256[2]", "uint256[3]"]));
    let source = snarkjs["verifying_key"].as_str().unwrap();
    assert!(source.contains("contract Groth16Verifier") && source.contains(">=0.7.0"), "{source}");
    assert_eq!(source.matches("function verifyProof").count(), 1);
    // On BN254, the general contract's key begins with IC[0] and IC[1].
    let key = client.get(&evm_export.replace("=evm", "=snarkjs")).unwrap().body;
    let ic = &key["verifying_key"]["IC"];
    let first = [&ic[0][0], &ic[0][1], &ic[1][0], &ic[1][1]].map(word).concat().replace("0x", "");
    assert!(general["verifying_key"].as_str().unwrap().starts_with(&format!("0x{first}")));
}
