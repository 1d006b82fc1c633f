//! Replaces the key of a circuit on a running node.

use crate::api::repetition::settled;
use crate::api::service::new_leaf;
use serde_json::{Value, json};

#[test]
fn a_circuit_gets_another_key_and_old_proofs_keep_theirs() {
    let service = settled();
    let before = service.completed(&service.take(&new_leaf()));
    let circuit = before["circuit"].as_str().unwrap();
    let replace = |replaces: &Value| {
        let body = json!({"circuit": circuit, "replaces": replaces}).to_string();
        service.post("/api/v1/cluster/replace-key", &[], &body)
    };
    let response = replace(&before["verifying_key"]);
    assert_eq!(response.status, 200, "{}", response.text);
    let new_key = response.json()["verifying_key"].clone();
    assert_ne!(new_key, before["verifying_key"]);

    let after = service.completed(&service.take(&new_leaf()));
    assert_eq!(after["verifying_key"], new_key);
    let valid = |task: &Value, key: &Value| {
        let body = json!({"circuit": key, "proof": task["proof"], "public_inputs": task["snarkjs"]["publicSignals"]});
        let response = service.post("/api/v1/proofs/verify", &[], &body.to_string());
        response.json()["valid"].as_bool().unwrap_or_else(|| panic!("{}", response.text))
    };
    assert!(valid(&before, &before["verifying_key"]) && valid(&after, &new_key));
    assert!(valid(&after, &json!(circuit)) && !valid(&before, &json!(circuit)));
    let old = service.get(&format!(
        "/api/v1/circuits/{}/verifying-key",
        before["verifying_key"].as_str().unwrap()
    ));
    assert_eq!(old.json()["digest"], before["verifying_key"], "{}", old.text);

    let again = replace(&before["verifying_key"]);
    assert_eq!(
        (again.status, &again.problem()["code"]),
        (409, &json!("change_refused")),
        "{}",
        again.text
    );
}
