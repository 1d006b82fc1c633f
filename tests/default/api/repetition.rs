//! Repeated requests, with and without an idempotency key, from the same client and from another
//! one.

use crate::api::http::Response;
use crate::api::service::{Service, new_leaf, tree};
use serde_json::json;
use std::collections::BTreeSet;

#[test]
fn the_same_key_with_the_same_body_gives_the_first_answer_again() {
    let service = Service::shared();
    let key = [("idempotency-key", "first answer again")];
    let body = tree(&new_leaf());
    let first = service.submit(&key, &body);
    assert_eq!(first.status, 202, "{}", first.text);
    service.completed(first.json()["task_id"].as_str().unwrap());
    let again = service.submit(&key, &body);
    assert_eq!(again.status, 202, "{}", again.text);
    assert_eq!(again.json()["task_id"], first.json()["task_id"]);
    assert_eq!(again.json()["status"], "pending");
    assert_eq!(again.header("location"), first.header("location"));
}

#[test]
fn the_same_key_with_another_body_is_422_and_stores_nothing() {
    let service = Service::fresh();
    let key = [("idempotency-key", "k")];
    assert_eq!(service.submit(&key, &tree("0x1")).status, 202);
    let other = service.submit(&key, &tree("0x2"));
    let problem = other.problem();
    assert_eq!((other.status, &problem["code"]), (422, &json!("idempotency_conflict")));
    assert_eq!(problem["field"], "Idempotency-Key");
    let other_options =
        service.submit(&key, &json!({"leaves": ["0x1"], "leaf_index": 0, "priority": "high"}));
    assert_eq!(other_options.status, 422, "{}", other_options.text);
    assert_eq!(service.stored(), 1);
}

#[test]
fn a_key_that_is_none_is_refused_by_name() {
    let service = Service::shared();
    for wrong in [" ", &"k".repeat(129), "k\u{e9}"] {
        let response = service.submit(&[("idempotency-key", wrong)], &tree(&new_leaf()));
        assert_eq!(
            (response.status, &response.problem()["field"]),
            (400, &json!("Idempotency-Key")),
            "{wrong:?}"
        );
    }
}

/// A submission for some leaf of a fixed tree. Which leaf it is, is the victim's secret.
fn of_tree(leaf_index: usize) -> serde_json::Value {
    let leaves: Vec<String> = (0..16).map(|leaf| format!("0x{:x}", 0xabc_000 + leaf)).collect();
    json!({"leaves": leaves, "leaf_index": leaf_index})
}

/// An answer without the parts that differ between any two requests.
fn told(response: &Response) -> (u16, serde_json::Value, Vec<String>) {
    let mut body = response.json();
    for of_the_request in ["request_id", "task_id"] {
        body.as_object_mut().unwrap().remove(of_the_request);
    }
    let of_the_request = ["x-request-id", "x-commit-index", "location", "date"];
    let headers =
        response.headers.iter().filter(|(name, _)| !of_the_request.contains(&name.as_str()));
    (response.status, body, headers.map(|(name, value)| format!("{name}: {value:?}")).collect())
}

#[test]
fn asking_for_every_leaf_does_not_tell_which_one_another_client_proved() {
    let service = Service::fresh();
    let victim = service.submit(&[], &of_tree(11));
    let mut ids = BTreeSet::from([victim.json()["task_id"].to_string()]);
    for guess in 0..16 {
        let response = service.submit(&[], &of_tree(guess));
        assert_eq!(told(&response), told(&victim), "leaf {guess}");
        assert!(
            ids.insert(response.json()["task_id"].to_string()),
            "leaf {guess} is answered with an earlier task"
        );
    }
}

/// A node whose cluster uses the newest rules. The first task with a key waits for them.
pub(crate) fn settled() -> Service {
    let service = Service::fresh();
    assert_eq!(service.submit(&[("idempotency-key", "first")], &of_tree(0)).status, 202);
    service
}

#[test]
fn a_shared_idempotency_key_tells_of_only_a_few_guesses_at_its_leaf() {
    let service = Service::fresh();
    let key = [("idempotency-key", "order-4711")];
    let victim = service.submit(&key, &of_tree(11));
    let mismatch = service.submit(&key, &of_tree(0));
    assert_eq!(mismatch.problem_code(), "idempotency_conflict");
    assert_eq!(service.submit(&key, &of_tree(11)).json()["task_id"], victim.json()["task_id"]);
    for guess in 1..16 {
        assert_eq!(told(&service.submit(&key, &of_tree(guess))), told(&mismatch), "leaf {guess}");
    }
    assert_eq!(service.stored(), 1, "a guess stored a task");
}

#[test]
fn a_quoted_key_is_the_same_as_a_bare_one() {
    let service = Service::shared();
    let body = tree(&new_leaf());
    let first = service.submit(&[("idempotency-key", r#"a "quoted\" key"#)], &body).json();
    let again = service.submit(&[("idempotency-key", r#""a \"quoted\\\" key""#)], &body).json();
    assert_eq!(again["task_id"], first["task_id"]);
}
