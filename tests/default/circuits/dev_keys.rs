//! No circuit gets a development key by accident, and no contract is written for one.

use super::as_shipped::fixture;
use super::origins::{says, word};
use super::*;
use std::fs;

fn key_of(client: &Client, name: &str) -> Value {
    client.get(&format!("/api/v1/circuits/{name}")).unwrap().body["verifying_key"].take()
}

#[test]
fn a_cluster_makes_a_key_only_on_request() {
    let lab = Lab::new();
    let places = lab.places(1, "coordinator");
    let _coordinator = lab.coordinator(&places[0], &Entrance::Founds(&places));
    lab.ready(&places[0]);
    let client = &places[0].client();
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
