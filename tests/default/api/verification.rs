//! `POST /api/v1/proofs/verify`: valid proofs, invalid proofs, and values that are not proofs.

use crate::api::http::Response;
use crate::api::service::Service;
use bls12_381::G1Affine;
use serde_json::{Value, json};

const MODULUS: &str =
    "52435875175126190479447740508185965837690552500527637822603658699938581184513";

/// The request that verifies the shared completed task.
fn request() -> Value {
    let task = Service::shared().a_completed_task();
    json!({
        "circuit": task["circuit"],
        "proof": task["proof"],
        "public_inputs": {"merkle_root": task["snarkjs"]["publicSignals"][0]},
    })
}

fn verify(request: &Value) -> Response {
    Service::shared().post("/api/v1/proofs/verify", &[], &request.to_string())
}

fn proof() -> Vec<u8> {
    hex::decode(request()["proof"].as_str().unwrap()).unwrap()
}

fn verify_bytes(bytes: &[u8]) -> Response {
    let mut request = request();
    request["proof"] = json!(hex::encode(bytes));
    verify(&request)
}

fn is_refused(response: &Response, code: &str) -> bool {
    response.status == 400 && response.problem()["code"] == code
}

#[test]
fn a_true_proof_is_valid_by_name_and_digest_with_inputs_as_object_and_array() {
    let mut request = request();
    let root = request["public_inputs"]["merkle_root"].clone();
    for circuit in
        [request["circuit"].clone(), Service::shared().a_completed_task()["verifying_key"].clone()]
    {
        for inputs in [json!({"merkle_root": root}), json!([root])] {
            (request["circuit"], request["public_inputs"]) = (circuit.clone(), inputs);
            let response = verify(&request);
            assert_eq!(
                (response.status, &response.json()["valid"]),
                (200, &json!(true)),
                "{}",
                response.text
            );
        }
    }
}

#[test]
fn a_proof_with_one_flipped_bit_is_never_valid_and_never_a_crash() {
    let proof = proof();
    // Each byte has one flipped bit, at changing positions.
    for byte in 0..proof.len() {
        let mut flipped = proof.clone();
        flipped[byte] ^= 1 << (byte % 8);
        let response = verify_bytes(&flipped);
        let is_false = response.status == 200 && response.json()["valid"] == false;
        assert!(
            is_false || is_refused(&response, "invalid_proof"),
            "byte {byte}: {} {}",
            response.status,
            response.text
        );
    }
}

#[test]
fn a_point_off_the_curve_is_400() {
    let x = (0_u8..).find(|x| point(*x).is_none()).unwrap();
    let mut proof = proof();
    proof[..48].copy_from_slice(&compressed(x));
    assert!(is_refused(&verify_bytes(&proof), "invalid_proof"));
}

#[test]
fn a_point_outside_the_subgroup_is_400() {
    let outside = |x: &u8| point(*x).is_some_and(|point| !bool::from(point.is_torsion_free()));
    let x = (0_u8..).find(outside).unwrap();
    let mut proof = proof();
    proof[..48].copy_from_slice(&compressed(x));
    assert!(is_refused(&verify_bytes(&proof), "invalid_proof"));
}

/// The compressed form of the point with this x coordinate, if there is one.
fn compressed(x: u8) -> [u8; 48] {
    let mut bytes = [0; 48];
    bytes[0] = 0x80;
    bytes[47] = x;
    bytes
}

fn point(x: u8) -> Option<G1Affine> {
    Option::from(G1Affine::from_compressed_unchecked(&compressed(x)))
}

#[test]
fn the_identity_is_400() {
    let mut proof = proof();
    proof[..48].copy_from_slice(&[&[0xc0][..], &[0; 47]].concat());
    assert!(is_refused(&verify_bytes(&proof), "invalid_proof"));
}

#[test]
fn an_input_at_or_above_the_modulus_is_400_and_another_root_is_false() {
    let with_root = |root: &str| {
        let mut request = request();
        request["public_inputs"]["merkle_root"] = json!(root);
        verify(&request)
    };
    for root in [MODULUS, &format!("1{}", "0".repeat(77))] {
        let response = with_root(root);
        assert!(
            response.status == 400 && response.text.contains("merkle_root"),
            "{}",
            response.text
        );
    }
    for respelled in ["0x1", "01"].map(with_root) {
        assert!(respelled.status == 400 && respelled.text.contains("without leading zeros"));
    }
    let other = with_root("1");
    assert_eq!((other.status, &other.json()["valid"]), (200, &json!(false)));
    assert_eq!(other.json()["success"], false);
}

#[test]
fn an_invalid_proof_comes_with_the_reason() {
    let task = Service::shared().a_completed_task();
    let reason = |changes: Value| {
        let mut request = request();
        request.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let response = verify(&request).json();
        assert_eq!(response["valid"], response.get("reason").is_none(), "{response}");
        response["reason"].as_str().unwrap_or_default().to_owned()
    };
    let id = &task["task_id"];
    let key = &task["verifying_key"];
    let root = &task["merkle_root"];
    assert_eq!(reason(json!({"task_id": id, "verifying_key": key})), "");

    let other_root = json!({"merkle_root": "1"});
    let fails = reason(json!({"public_inputs": other_root}));
    assert!(fails.contains("does not hold") && fails.contains(key.as_str().unwrap()), "{fails}");
    let of_task = reason(json!({"public_inputs": other_root, "task_id": id}));
    assert!(of_task.ends_with(&format!("merkle_root is {}", root.as_str().unwrap())), "{of_task}");
    let other_key = "f".repeat(64);
    let of_key = reason(json!({"verifying_key": other_key}));
    assert!(of_key.contains(&other_key) && of_key.contains(key.as_str().unwrap()), "{of_key}");

    let mut unknown = request();
    unknown["task_id"] = json!("01890a5d-ac96-774b-bcce-b302099a8057");
    assert_eq!(verify(&unknown).problem_code(), "unknown_task");
}

#[test]
fn one_input_too_many_or_too_few_is_400() {
    let mut request = request();
    let root = request["public_inputs"]["merkle_root"].clone();
    for inputs in [json!([root, root]), json!([])] {
        request["public_inputs"] = inputs;
        assert!(is_refused(&verify(&request), "invalid_proof"));
    }
    request["public_inputs"] = json!({"merkle_root": root, "nullifier": root});
    let response = verify(&request);
    assert_eq!(
        (response.status, &response.problem()["field"]),
        (400, &json!("public_inputs.nullifier"))
    );
    request["public_inputs"] = json!({});
    let response = verify(&request);
    assert_eq!(
        (response.status, &response.problem()["field"]),
        (400, &json!("public_inputs.merkle_root"))
    );
}

#[test]
fn what_is_no_proof_is_named() {
    for (name, value) in [
        ("proof", json!("ab")),
        ("proof", json!("zz".repeat(192))),
        ("proof", json!(7)),
        ("circuit", json!("")),
        ("public_inputs", json!("0x1")),
        ("verifying_key", json!("ab")),
        ("task_id", json!("7")),
    ] {
        let mut request = request();
        request[name] = value;
        let response = verify(&request);
        assert_eq!(
            (response.status, &response.problem()["field"]),
            (400, &json!(name)),
            "{}",
            response.text
        );
    }
}

#[test]
fn an_unknown_circuit_is_404_and_one_without_a_key_409() {
    let mut request = request();
    for (circuit, status, code) in
        [("sudoku", 404, "unknown_circuit"), ("merkle-poseidon-32", 409, "no_key_yet")]
    {
        request["circuit"] = json!(circuit);
        let response = verify(&request);
        assert_eq!((response.status, &response.problem()["code"]), (status, &json!(code)));
    }
}

#[test]
fn a_merkle_submission_waits_for_a_proof_in_the_form_of_snarkjs() {
    let service = Service::shared();
    // This makes the key, which may take longer than a request can wait.
    service.a_completed_task();
    let body = crate::api::service::tree(&crate::api::service::new_leaf()).to_string();
    let response = service.post("/api/v1/tasks/merkle?wait=1m", &[], &body);
    let task = response.json();
    assert_eq!((response.status, &task["status"]), (200, &json!("completed")), "{task}");
    let mut request = task["snarkjs"].clone();
    request["circuit"] = task["circuit"].clone();
    let verdict = verify(&request).json();
    assert_eq!(verdict["valid"], true, "{verdict}");
    assert_eq!(verdict["public_inputs"], task["public_inputs"]);
}
