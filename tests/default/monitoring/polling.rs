//! A client that asks for the progress of a circuit's check fills no log.

use crate::monitoring::support::lab::{JoinMode, Lab};
use crate::monitoring::support::poll_until;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::fs;
use zkpnet_test_support::files::path;

/// A module whose start function never ends. Its check takes ten seconds.
const ENDLESS: &[u8] =
    b"\0asm\x01\0\0\0\x01\x04\x01\x60\0\0\x03\x02\x01\0\x08\x01\0\x0a\x09\x01\x07\0\x03\x40\x0c\0\x0b\x0b";

#[test]
fn an_addition_is_audited_once_and_its_progress_is_no_warning() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let (mut gateway, client) = lab.gateway(&hosts, &[]);
    gateway.until_ready(&client);
    let token = format!("Bearer {}", fs::read_to_string(lab.path("token")).unwrap().trim());
    let headers = [("authorization", token.as_str())];
    let upload = |content: &[u8]| {
        let digest = hex::encode(Sha256::digest(content));
        let response = client.send("PUT", &format!("/api/v1/uploads/{digest}"), &headers, content);
        assert_eq!(response.unwrap().status, 201);
        digest
    };
    let zkey = fs::read(path("tests/fixtures/circom/bn128/age_check/circuit.zkey")).unwrap();
    let body = json!({"name": "slow", "wasm": upload(ENDLESS), "zkey": upload(&zkey)});
    for _ in 0..3 {
        let response = client.post("/api/v1/circuits?wait=0ms", &headers, &body).unwrap();
        assert_eq!(response.body["code"], "still_checking");
    }
    // The logs are complete up to the line of this request.
    client.get("/api/v1/usage").unwrap();
    for (process, audited) in [(&coordinator, 1), (&gateway, 0)] {
        let is_complete = |log: &String| log.contains("/api/v1/usage");
        let log = poll_until("the log", || Some(process.said()).filter(is_complete));
        let lines = || log.lines().filter(|line| line.contains("\"/api/v1/circuits\""));
        assert!(lines().all(|line| !line.contains("WARN")), "{log}");
        assert_eq!(lines().filter(|line| line.contains("zkpnet::audit")).count(), audited, "{log}");
    }
}
