//! No circuit gets a development key by accident, and no contract is written for one.

use super::as_shipped::fixture;
use super::origins::{says, shown, word};
use super::*;
use std::fs;
use zkpnet_test_support::BUILT_IN_DEV_KEYS;

fn key_of(client: &Client, name: &str) -> Value {
    client.get(&format!("/api/v1/circuits/{name}")).unwrap().body["verifying_key"].take()
}

#[test]
fn a_cluster_makes_a_key_only_on_request() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let add = format!("circuit add square.r1cs --token-file {}", word(&lab.path("token")));
    says(client, 1, &add, &["zkey: is missing", "--dev-key"]);
    assert_eq!(client.get("/api/v1/circuits/square").unwrap().status, 404);
    says(client, 2, &format!("{add} --dev-key honest.zkey"), &["honest.zkey"]);
    says(client, 0, &format!("{add} --dev-key"), &["key origin dev"]);
    // A deployment that repeats its command from before the flag makes no key.
    let made = key_of(client, "square");
    says(client, 0, &add, &["key origin dev"]);
    assert_eq!(key_of(client, "square"), made);
}

#[test]
fn a_cluster_makes_the_key_of_a_built_in_circuit_only_on_request() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let host = &hosts[0];
    let client = &host.client();
    let start = |join_mode: &JoinMode<'_>, settings: &[(&str, String)]| {
        let process = lab.coordinator_with(host, join_mode, settings);
        lab.ready(host);
        process
    };
    let unasked = [
        (BUILT_IN_DEV_KEYS.0, "false".to_owned()),
        ("ZKPNET_PROVER__PRELOAD", "merkle-poseidon-4".to_owned()),
    ];
    let blinding = "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1";
    let inputs = json!({"min": 1, "max": 3, "message": 0, "value": 2, "blinding": blinding});
    let post = |path: &str, body: Value| client.post(path, &[], &body).unwrap();
    let prove_range = || post("/api/v1/circuits/range/prove", json!({"inputs": inputs}));
    let tree = json!({"leaves": ["0x1", "0x2"], "leaf_index": 0});

    let coordinator = start(&JoinMode::Founds(&hosts), &unasked);
    for refused in [
        post("/api/v1/tasks/merkle", tree.clone()),
        post("/api/v1/tasks/batch", json!({"tasks": [tree]})),
        post("/api/v1/tasks/batch", json!({"tasks": [{"circuit": "range", "inputs": inputs}]})),
        prove_range(),
    ] {
        assert_eq!((refused.status, refused.problem_code().as_str()), (409, "no_key_yet"));
        assert!(refused.text.contains("keys.built_in_dev_keys"), "{refused:?}");
    }
    assert_eq!(says(client, 0, "circuit list", &["no key yet"]).matches(" dev ").count(), 0);
    coordinator.stop();

    let coordinator = start(&JoinMode::Has, &[]);
    let accepted = prove_range();
    assert_eq!(accepted.status, 202, "{accepted:?}");
    coordinator.stop();

    // The accepted task is proved, and its circuit keeps working.
    let _coordinator = start(&JoinMode::Has, &unasked);
    let _worker = lab.worker(&hosts);
    proved(client, accepted.body["task_id"].as_str().unwrap());
    assert_eq!(prove_range().status, 202);
    assert_eq!(shown(client, "merkle-poseidon-4")["has_key"], false);
    says(client, 0, "cluster status --strict", &[]);
}

#[test]
fn a_replacement_neither_drops_a_better_key_unasked_nor_keeps_it_silently() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    says(client, 0, "circuit add square.r1cs honest.zkey", &["key origin imported"]);
    let key = key_of(client, "square");
    let release = folder.path().join("release");
    fs::create_dir(&release).unwrap();
    fs::copy(fixture("trust/square.r1cs"), release.join("square.r1cs")).unwrap();
    fs::write(release.join("square.zkey.gz"), b"\x1f\x8b\x08").unwrap();
    for (code, rest, reason) in [
        (1, "sum.r1cs", "--dev-key"),
        (1, "square.r1cs", "has these files already"),
        (1, "square.r1cs --dev-key", "has these files already"),
        (1, "--keep-inputs false", "r1cs: is missing"),
        (2, &word(&release), "square.zkey.gz is a gzip file"),
    ] {
        says(client, code, &format!("circuit add --name square --replace {rest}"), &[reason]);
        assert_eq!(key_of(client, "square"), key, "{rest}");
    }
    says(client, 0, "circuit add --name square --replace sum.r1cs --dev-key", &["key origin dev"]);
    // One development key is as good as another.
    says(client, 0, "circuit add --name square --replace square.r1cs", &["key origin dev"]);
}

#[test]
fn every_way_to_a_contract_for_a_dev_key_needs_the_flag() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    says(client, 0, "circuit add square.r1cs", &["key origin dev"]);
    let task = submit(client, "square", &fixture("trust/square.wtns"));
    proved(client, &task);
    let mut paths = vec![
        "/api/v1/circuit/square/smart_contract_verifier?".to_owned(),
        "/circuits/square/Verifier.sol?".to_owned(),
        format!("/tasks/{task}/Verifier.sol?"),
    ];
    for format in ["evm", "evm-snarkjs", "evm-general"] {
        paths.push(format!("/api/v1/tasks/{task}/proof?format={format}&"));
        paths.push(format!("/api/v1/circuits/square/verifying-key?format={format}&"));
    }
    for path in paths {
        let refused = client.get(path.trim_end_matches(['?', '&'])).unwrap();
        assert!(refused.status == 400 && refused.text.contains("--dev-key"), "{path}: {refused:?}");
        assert_eq!(client.get(&format!("{path}dev_key=false")).unwrap().status, 400, "{path}");
        let given = client.get(&format!("{path}dev_key=true")).unwrap();
        assert!(given.status == 200 && given.text.contains("can forge proofs"), "{path}");
    }
    for page in ["/circuits/square".to_owned(), format!("/tasks/{task}")] {
        let page = client.get(&page).unwrap().text;
        assert!(page.contains("verification_key.json") && !page.contains("Verifier.sol"), "{page}");
    }
    let to = folder.path().join("exported");
    let export = format!("proof export {task} --format evm --to {}", word(&to));
    says(client, 1, &export, &["--dev-key"]);
    assert!(!to.exists());
    says(client, 0, &format!("{export} --dev-key"), &["Verifier.sol", "can forge proofs"]);
}
