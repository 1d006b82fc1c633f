//! The table of claims against the Rust library, both commands and the service.

#[path = "../../fixtures/claims/table.rs"]
mod table;

use crate::api::service::Service;
use table::{Claim, claims};
use zkpnet_prover::{TestKeys, VerifyingKey};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::zkpnet;

fn key_verdict(error: &str) -> &'static str {
    if error.contains("forge") { "test-key" } else { "bad-key" }
}

#[test]
#[ignore = "is slow"]
fn the_library_agrees_with_the_table() {
    for Claim { name, files: [key, public, proof], allows_test_key, verdict } in claims("rust") {
        let choice = if allows_test_key { TestKeys::Allow } else { TestKeys::Refuse };
        let found = match VerifyingKey::from_json_with(&key, choice) {
            Ok(key) => key.verify(&public, &proof).map_or("invalid", |()| "valid"),
            Err(error) if error.is_forgeable() => "test-key",
            Err(_) => "bad-key",
        };
        assert_eq!(found, verdict, "{name}");
    }
}

#[test]
#[ignore = "is slow"]
fn the_commands_agree_with_the_table() {
    let folder = tempfile::tempdir().unwrap();
    let paths = ["key.json", "public.json", "proof.json"].map(|name| folder.path().join(name));
    for (verifier, group, no) in
        [("command", "groth16", "Invalid proof"), ("proof", "proof", "not valid")]
    {
        for Claim { name, files, allows_test_key, verdict } in claims(verifier) {
            paths.iter().zip(files).for_each(|(path, text)| std::fs::write(path, text).unwrap());
            let option = allows_test_key.then_some("--allow-test-key");
            let output = zkpnet()
                .args([group, "verify"])
                .args(&paths)
                .args(option)
                .bounded_output()
                .unwrap();
            let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            let found = match output.status.code() {
                Some(0) => "valid",
                Some(1) if said.contains(no) => "invalid",
                Some(1 | 2) => key_verdict(&said),
                _ => "a crash",
            };
            assert_eq!(found, verdict, "{name}: {said}");
        }
    }
}

/// A request that brings its own key cannot allow test keys.
#[test]
fn the_service_agrees_with_the_table() {
    for claim in claims("service").into_iter().filter(|claim| !claim.allows_test_key) {
        let [key, public, proof] = claim.files;
        let body = format!(r#"{{"verifying_key":{key},"publicSignals":{public},"proof":{proof}}}"#);
        let response = Service::shared().post("/api/v1/proofs/verify", &[], &body);
        let field = response.body["field"].as_str().unwrap_or_default();
        let found = match response.status {
            200 if response.body["valid"] == true => "valid",
            400 if field.starts_with("verifying_key") => key_verdict(&response.text),
            200 | 400 => "invalid",
            _ => "a failure",
        };
        assert_eq!(found, claim.verdict, "{}: {}", claim.name, response.text);
    }
}
