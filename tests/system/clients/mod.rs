//! Programs of others against a running node: schemathesis, which derives requests from the API's
//! description, and Sindri's own client. And the manifests for Kubernetes against its schemas.
//!
//! `ZKPNET_PYTHON` names a Python with the packages of `requirements.txt`. `scripts/test.sh`
//! installs them.

mod installed;
mod ours;

use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::{proved, submit_until_taken};
use zkpnet_test_support::{Client, DevNode, said, succeeded, usual_or_long, zkpnet};

fn python() -> PathBuf {
    let python = std::env::var_os("ZKPNET_PYTHON");
    python.expect("ZKPNET_PYTHON names no Python; scripts/test.sh sets it").into()
}

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/clients").join(name)
}

fn url(client: &Client) -> String {
    format!("http://{}", client.address())
}

/// Starts a node that requires API keys. Also returns a key for each role.
fn node(folder: &Path) -> (DevNode, [(&'static str, String); 3]) {
    let settings = [("ZKPNET_AUTH__REQUIRED", "true"), ("ZKPNET_HTTP__WAIT_MAX", "1s")];
    let node = DevNode::start(folder, &settings);
    let token = std::fs::read_to_string(folder.join("admin.token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let keys = ["read", "prove", "admin"].map(|role| {
        let body = json!({"name": "a test", "role": role});
        let headers = [("authorization", bearer.as_str())];
        let response = node.client.post("/api/v1/keys", &headers, &body).unwrap();
        assert_eq!(response.status, 201, "{}", response.text);
        (role, response.body["key"].as_str().unwrap().to_owned())
    });
    (node, keys)
}

/// Adds the circuit `age-check`. Returns the folder with its files.
fn add_age_check(node: &DevNode, key: &str) -> PathBuf {
    let circuit =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom/bn128/age_check");
    let mut add = zkpnet();
    add.env("ZKPNET_SERVER", url(&node.client)).env("ZKPNET_API_KEY", key);
    add.args(["circuit", "add", "--name", "age-check"]).arg(circuit.join("circuit.r1cs"));
    add.arg("--wasm").arg(circuit.join("own.wasm")).arg("--sym").arg(circuit.join("circuit.sym"));
    succeeded(add.arg("--zkey").arg(circuit.join("circuit.zkey")));
    circuit
}

#[test]
#[ignore = "needs Python and Node.js"]
fn the_api_answers_as_its_description_says() {
    let folder = tempfile::tempdir().unwrap();
    let reports = tempfile::tempdir().unwrap();
    let (node, keys) = node(folder.path());
    let mut failed = Vec::new();
    // The last role may do all that the others may.
    for ((role, key), seconds) in keys.iter().zip(["20", "30", "40"]).skip(usual_or_long(2, 0)) {
        let mut command = Command::new(python().with_file_name("schemathesis"));
        command.current_dir(reports.path()).env("NO_PROXY", "*");
        command.arg("--config-file").arg(file("schemathesis.toml"));
        command.arg("run").arg(format!("{}/openapi.json", url(&node.client)));
        command.args(["--phases", "examples,coverage,fuzzing", "--max-time", seconds]);
        command.args(["--no-color", "--generation-database", "none", "--warnings", "off"]);
        // These do not end.
        command.args(["--exclude-path-regex", "/events$"]);
        command.arg("--header").arg(format!("Authorization: Bearer {key}"));
        let output = command.bounded_output().expect("schemathesis is beside ZKPNET_PYTHON");
        println!("== with the role {role}\n{}", said(&output));
        if !output.status.success() {
            failed.push(role);
        }
    }
    assert!(failed.is_empty(), "see above, for the roles {failed:?}");
    assert!(!node.said().contains("panicked"), "{}", node.said());
    node.kill();
    // The node still has everything that it needs.
    let node = DevNode::start(folder.path(), &[]);
    proved(&node.client, &submit_until_taken(&node.client, 1));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn kubernetes_would_accept_the_manifests() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("config/kubernetes");
    succeeded(Command::new(python()).arg(file("kubernetes_manifests.py")).arg(folder));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn sindris_own_client_proves_with_another_address_and_another_key() {
    let folder = tempfile::tempdir().unwrap();
    let (node, [_, _, (_, key)]) = node(folder.path());
    let circuit = add_age_check(&node, &key);
    let mut prove = Command::new(python());
    prove.env("NO_PROXY", "*").arg(file("prove_with_sindri.py")).arg(url(&node.client));
    let public = succeeded(prove.args([key.as_str(), "age-check"]).arg(circuit.join("input.json")));
    let expected = std::fs::read(circuit.join("public.json")).unwrap();
    let expected: Vec<String> = serde_json::from_slice(&expected).unwrap();
    assert_eq!(public.trim(), expected.join(","));
}
