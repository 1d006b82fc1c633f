//! The requests that Sindri's clients send, and what they read in the responses.

use crate::circuits::{add, age_check};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};
use zkpnet_export::snarkjs;
use zkpnet_groth16::circom::{Proof, Verifier};
use zkpnet_test_support::lab::{Lab, proved};
use zkpnet_test_support::{DevNode, poll_until, succeeded};

#[test]
#[ignore = "is slow"]
fn a_client_of_sindri_gets_proofs_with_its_own_requests() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    succeeded(&mut add(client, "age-check", "bn128", Some(&age_check("bn128", "circuit.zkey"))));
    let get = |path: &str| {
        let response = client.get(&format!("/api/v1/{path}")).unwrap();
        assert_eq!(response.status, 200, "{path}: {}", response.text);
        response.body
    };
    let circuit = get("circuit/age-check/detail");
    assert_eq!(
        (&circuit["circuit_id"], &circuit["status"]),
        (&json!("age-check:latest"), &json!("Ready"))
    );
    assert_eq!(
        (&circuit["num_public_inputs"], &circuit["num_private_inputs"]),
        (&json!(2), &json!(4))
    );

    let input = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    let body = json!({"proof_input": input, "perform_verify": true, "meta": {"order": "4711"}});
    let path = "/api/v1/circuit/age-check:latest/prove";
    let created = client.post(path, &[], &body).unwrap();
    assert_eq!(created.status, 201, "{}", created.text);
    let id = created.body["proof_id"].as_str().unwrap();
    poll_until("the proof to be finished", || {
        let status = get(&format!("proof/{id}/status"));
        (status["finished_processing"] == true).then_some(())
    });
    let proof = get(&format!("proof/{id}/detail?include_proof=True"));
    assert_eq!((&proof["status"], &proof["meta"]), (&json!("Ready"), &json!({"order": "4711"})));
    is_accepted_by_snarkjs(&proof);
    let calldata: Value =
        serde_json::from_str(&format!("[{}]", proof["smart_contract_calldata"].as_str().unwrap()))
            .unwrap();
    let years: u64 = proof["public"][2].as_str().unwrap().parse().unwrap();
    assert_eq!(calldata[3][2], format!("0x{years:064x}"));
    let short = get(&format!("proof/{id}/detail?include_proof=false"));
    assert_eq!((&short["proof"], &short["public"]), (&Value::Null, &proof["public"]));
    assert_eq!(get("circuit/age-check/proofs")[0]["proof_id"], id);
    let contract = get("circuit/age-check/smart_contract_verifier");
    assert!(contract["contract_code"].as_str().unwrap().contains("contract AgeCheckVerifier"));

    let refused = |method: &str, path: &str, status: u16, reason: &str| {
        let response = client.send(method, &format!("/api/v1/{path}"), &[], b"").unwrap();
        assert_eq!(response.status, status, "{path}: {}", response.text);
        assert!(
            response.problem()["detail"].as_str().unwrap().contains(reason),
            "{}",
            response.text
        );
    };
    refused("POST", "circuit/create", 400, "zkpnet circuit add");
    for path in [&format!("proof/{id}"), "circuit/age-check"] {
        let deleted = client.send("DELETE", &format!("/api/v1/{path}/delete"), &[], b"").unwrap();
        assert_eq!((deleted.status, deleted.body), (200, json!({"success": true})));
    }
    refused("GET", &format!("proof/{id}/detail"), 404, id);
    refused("GET", "circuit/age-check/detail", 404, "is not known");
}

/// The fields without which the client for Rust cannot decode a circuit or a team. Those before the
/// bar must not be null.
const CIRCUIT_FIELDS: &str = "circuit_id circuit_name project_name circuit_type date_created meta \
    proving_scheme public status finished_processing tags team team_avatar_url team_name team_slug \
    uploaded_file_name has_smart_contract_verifier has_verification_key curve | homepage \
    num_proofs repository compute_time compute_time_sec compute_times file_size queue_time \
    queue_time_sec verification_key warnings error num_constraints num_outputs num_private_inputs \
    num_public_inputs";
const TEAM_FIELDS: &str = "avatar_url date_created description github_url id is_personal name \
    num_projects sindri_corporate slug twitter_url url | num_proofs";

fn has_fields(object: &Value, fields: &str) {
    let (valued, nullable) = fields.split_once('|').unwrap();
    valued.split_whitespace().for_each(|name| assert!(!object[name].is_null(), "{name}"));
    nullable.split_whitespace().for_each(|name| assert!(object.get(name).is_some(), "{name}"));
}

#[test]
#[ignore = "is slow"]
fn sindris_client_for_rust_is_understood_directly_and_through_a_gateway() {
    let lab = Lab::new();
    let node = DevNode::start(&lab.path("dev"), &[("ZKPNET_HTTP__BODY_LIMIT_BYTES", "2MiB")]);
    let key = age_check("bn128", "circuit.zkey");
    succeeded(&mut add(&node.client, "age-check", "bn128", Some(&key)));
    let coordinators = [("ZKPNET_GATEWAY__COORDINATORS", node.client.address().to_owned())];
    let (_gateway, gateway) = lab.gateway(&[], &coordinators);
    poll_until("the gateway", || {
        gateway.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let input = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    let body = json!({"proof_input": input}).to_string();
    let compressed = |spaces: usize| {
        let padded = format!("{body}{}", " ".repeat(spaces));
        compress_to_vec(padded.as_bytes(), CompressionLevel::Fastest)
    };
    let right = compressed(100_000);
    let too_large = compressed(2 << 20);
    for client in [&node.client, &gateway] {
        has_fields(&client.get("/api/v1/circuit/age-check/detail").unwrap().body, CIRCUIT_FIELDS);
        let team = client.get("/api/v1/team/me").unwrap().body;
        has_fields(&team["team"], TEAM_FIELDS);
        assert_eq!(team["team"]["slug"], "default");

        let prove = |body: &[u8]| {
            let headers = [("content-type", "application/json"), ("content-encoding", "zstd")];
            client.send("POST", "/api/v1/circuit/age-check/prove", &headers, body).unwrap()
        };
        let created = prove(&right);
        assert_eq!(created.status, 201, "{}", created.text);
        proved(client, created.body["proof_id"].as_str().unwrap());
        assert_eq!(prove(&too_large).problem_code(), "body_too_large");
        assert_eq!(prove(&right[..right.len() / 2]).problem_code(), "bad_request");
    }
}

fn is_accepted_by_snarkjs(info: &Value) {
    let file = |name: &str| info[name].to_string().into_bytes();
    let key = snarkjs::read_verification_key(&file("verification_key")).unwrap();
    let proof = Proof::from_points(&snarkjs::read_proof(&file("proof")).unwrap()).unwrap();
    let public = snarkjs::read_public(&file("public"), key.curve).unwrap();
    assert_eq!(Verifier::from_points(&key).unwrap().verify(&proof, &public), Ok(true));
}
