//! Several tasks in one request, labels, and failed tasks that are submitted again.

use crate::api::http::Response;
use crate::api::service::{Service, tree};
use serde_json::{Value, json};

fn submit(service: &Service, headers: &[(&str, &str)], tasks: &Value) -> Response {
    service.post("/api/v1/tasks/batch", headers, &json!({"tasks": tasks}).to_string())
}

fn results(service: &Service, headers: &[(&str, &str)], ids: &Value) -> Value {
    let body = json!({"task_ids": ids}).to_string();
    let response = service.post("/api/v1/tasks/results?wait=60s", headers, &body);
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

fn listed(service: &Service, query: &str) -> Vec<String> {
    let page = service.get(&format!("/api/v1/tasks?{query}")).json();
    let tasks = page["tasks"].as_array().unwrap_or_else(|| panic!("{page}"));
    tasks.iter().map(|task| task["task_id"].as_str().unwrap().to_owned()).collect()
}

/// The headers of a client of a new tenant.
fn tenant(service: &Service, name: &str, quota: &Value) -> String {
    let mut body = quota.clone();
    body["name"] = json!(name);
    let made = service.post("/api/v1/tenants", &[], &body.to_string());
    assert_eq!(made.status, 201, "{}", made.text);
    let body = json!({"name": "test", "role": "prove", "tenant": name}).to_string();
    let made = service.post("/api/v1/keys", &[], &body);
    assert_eq!(made.status, 201, "{}", made.text);
    format!("Bearer {}", made.json()["key"].as_str().unwrap())
}

#[test]
fn a_batch_is_proved_and_its_key_gives_the_same_tasks_again() {
    let service = Service::fresh();
    let tasks = json!([tree("0x1"), tree("0x2"), tree("0x1")]);
    let key = [("idempotency-key", "a batch")];
    let accepted = submit(&service, &key, &tasks);
    assert_eq!(accepted.status, 202, "{}", accepted.text);
    let ids = accepted.json()["task_ids"].clone();
    let found = results(&service, &[], &ids);
    assert_eq!((&found["status"], &found["unknown"]), (&json!("finished"), &json!([])));
    let found = found["tasks"].as_array().unwrap();
    let shown: Vec<&Value> = found.iter().map(|task| &task["task_id"]).collect();
    assert_eq!(json!(shown), ids);
    assert!(found.iter().all(|task| task["proof"].is_string()), "{found:?}");
    assert_eq!(found[0]["merkle_root"], found[2]["merkle_root"]);

    assert_eq!(submit(&service, &key, &tasks).json()["task_ids"], ids);
    let other = submit(&service, &key, &json!([tree("0x1"), tree("0x2")]));
    assert_eq!((other.status, other.problem_code()), (422, "idempotency_conflict".to_owned()));
    assert_eq!(service.stored(), 3);
}

#[test]
fn a_wrong_submission_is_named_and_nothing_of_its_batch_is_stored() {
    let service = Service::fresh();
    let range = json!({"min": 1, "max": 3, "message": 0, "value": 2});
    let path = json!({"leaf": "0x1", "leaf_index": 0, "path": [], "root": "0x2"});
    for (wrong, status, field) in [
        (json!({"circuit": "range", "inputs": range}), 422, "tasks[1].inputs.blinding"),
        (json!({"circuit": "none", "inputs": {}}), 404, "tasks[1]"),
        (json!({"circuit": "merkle-poseidon-4", "inputs": {}}), 400, "tasks[1].circuit"),
        (path, 400, "tasks[1].path"),
    ] {
        let response = submit(&service, &[], &json!([tree("0x1"), wrong]));
        let problem = response.problem();
        assert_eq!((response.status, &problem["field"]), (status, &json!(field)), "{problem}");
        assert!(problem["detail"].as_str().unwrap().starts_with(&format!("{field}: ")));
    }
    assert_eq!(service.stored(), 0);
}

#[test]
fn a_quota_refuses_the_whole_batch_and_tenants_see_only_their_own_tasks() {
    let service = Service::fresh();
    let of_operators = service.take("0x1");
    let shop = tenant(&service, "shop", &json!({"submissions_per_minute_max": 4}));
    let bank = tenant(&service, "bank", &json!({"open_tasks_max": 2}));
    let shop = [("authorization", &*shop)];
    let bank = [("authorization", &*bank)];
    let three = json!([tree("0x1"), tree("0x2"), tree("0x3")]);
    let never = submit(&service, &bank, &three);
    assert!(never.status == 400 && never.text.contains("at most 2"), "{}", never.text);
    let taken = submit(&service, &shop, &three);
    assert_eq!(taken.status, 202, "{}", taken.text);
    let refused = submit(&service, &shop, &three);
    assert_eq!((refused.status, refused.problem_code()), (429, "quota_exceeded".to_owned()));
    assert!(refused.header("ratelimit").unwrap().contains("r=1"), "a refused batch counts");

    let mut ids = taken.json()["task_ids"].clone();
    ids.as_array_mut().unwrap().push(json!(of_operators));
    let found = results(&service, &shop, &ids);
    assert_eq!(found["unknown"], json!([of_operators]));
    assert_eq!(found["tasks"].as_array().unwrap().len(), 3);
    assert_eq!(results(&service, &bank, &ids)["unknown"], ids);
    let retry = format!("/api/v1/tasks/{of_operators}/retry");
    assert_eq!(service.post(&retry, &shop, "").problem_code(), "unknown_task");
}

#[test]
fn tasks_are_found_by_their_labels_and_the_time_of_their_submission() {
    let service = Service::fresh();
    let with = |leaf: &str, meta: Value| {
        let mut body = tree(leaf);
        body["meta"] = meta;
        let response = service.submit(&[], &body);
        assert_eq!(response.status, 202, "{}", response.text);
        response.json()["task_id"].as_str().unwrap().to_owned()
    };
    let first = with("0x1", json!({"order": "4711", "env": "a b"}));
    let second = with("0x2", json!({"order": "4712", "env": "a b"}));
    service.take("0x3");
    assert_eq!(listed(&service, "meta.order=4711"), std::slice::from_ref(&first));
    assert_eq!(listed(&service, "meta.env=a%20b"), [second.clone(), first.clone()]);
    assert_eq!(listed(&service, "meta.env=a%20b&meta.order=4712"), std::slice::from_ref(&second));
    assert!(listed(&service, "meta.order=4713").is_empty());
    let task = service.get(&format!("/api/v1/tasks/{second}")).json();
    assert_eq!(task["meta"], json!({"order": "4712", "env": "a b"}));
    let until = task["created_at"].as_str().unwrap();
    let before = listed(&service, &format!("until={until}"));
    assert!(before.iter().all(|task| *task == first), "{before:?}");
    assert_eq!(
        listed(&service, &format!("since={until}&meta.order=4712")),
        std::slice::from_ref(&second)
    );

    let page = service.get("/api/v1/tasks?meta.env=a%20b&limit=1").json();
    assert_eq!(page["tasks"][0]["meta"]["order"], "4712");
    let cursor = page["next_cursor"].as_str().unwrap();
    assert_eq!(listed(&service, &format!("meta.env=a%20b&limit=1&cursor={cursor}")), [first]);
    assert_eq!(service.get(&format!("/api/v1/tasks?meta.env=a&cursor={cursor}")).status, 400);
}

#[test]
fn a_failed_task_can_be_submitted_again_with_its_input_and_others_say_why_not() {
    let service = Service::without_memory();
    let prove = |padding: usize, options: &str| {
        let inputs = r#"{"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1" "#;
        let body = format!(r#"{{"inputs": {inputs}{}}}, {options}}}"#, " ".repeat(padding));
        let response = service.post("/api/v1/circuits/range/prove", &[], &body);
        assert_eq!(response.status, 202, "{}", response.text);
        response.json()["task_id"].as_str().unwrap().to_owned()
    };
    let retry = |id: &str| {
        let key = [("idempotency-key", &*format!("again {id}"))];
        service.post(&format!("/api/v1/tasks/{id}/retry"), &key, "")
    };
    // The second input is stored in a file.
    for padding in [0, 100_000] {
        let id = prove(padding, r#""deadline_seconds": 1, "meta": {"order": "4711"}"#);
        let failed = service.get(&format!("/api/v1/tasks/{id}?wait=60s")).json();
        assert_eq!(failed["error_code"], "deadline_passed", "{failed}");
        let again = retry(&id);
        assert_eq!(again.status, 202, "{}", again.text);
        let new = again.json()["task_id"].as_str().unwrap().to_owned();
        assert_ne!(new, id);
        assert_eq!(retry(&id).json()["task_id"], new.as_str());
        let task = service.get(&format!("/api/v1/tasks/{new}")).json();
        for same in ["circuit", "public_inputs", "meta", "max_attempts"] {
            assert_eq!(task[same], failed[same], "{same}");
        }
    }

    let waiting = prove(0, r#""priority": "low""#);
    let refusal = |id: &str| {
        let response = retry(id);
        assert_eq!((response.status, response.problem_code()), (409, "not_retryable".to_owned()));
        response.json()["detail"].as_str().unwrap().to_owned()
    };
    assert!(refusal(&waiting).contains("it has not ended"));
    service.post(&format!("/api/v1/tasks/{waiting}/cancel"), &[], "");
    assert!(refusal(&waiting).contains("submit it anew"));
}

#[test]
fn a_task_with_its_own_key_is_found_in_any_batch_and_a_replay_needs_no_quota() {
    let service = Service::fresh();
    let bearer = tenant(&service, "shop", &json!({"submissions_per_minute_max": 3}));
    let headers = [("authorization", bearer.as_str())];
    let order = |number: u8| {
        let mut task = tree(&format!("0x{number}"));
        task["idempotency_key"] = json!(format!("order-{number}"));
        task
    };
    let send =
        |numbers: &[u8]| submit(&service, &headers, &numbers.iter().copied().map(order).collect());
    let never = send(&[1, 2, 3, 4]);
    assert!(never.status == 400 && never.text.contains("at most 3"), "{}", never.text);
    let first = send(&[1, 2]).json()["task_ids"].take();
    let mixed = send(&[3, 1]);
    assert_eq!(mixed.header("idempotent-replayed"), None);
    assert_eq!(mixed.body["task_ids"][1], first[0]);
    assert_eq!(mixed.body["replayed_task_ids"], json!([first[0]]));
    let again = send(&[2, 1]);
    assert_eq!(again.body["task_ids"], json!([first[1], first[0]]), "{}", again.text);
    assert_eq!(again.header("idempotent-replayed"), Some("true"));
    let alone = [headers[0], ("idempotency-key", "order-2")];
    let alone = service.post("/api/v1/tasks/merkle", &alone, &tree("0x2").to_string());
    assert_eq!(alone.body["task_id"], first[1], "{}", alone.text);
    assert_eq!(send(&[1, 1]).problem()["field"], "tasks[1].idempotency_key");
    let stored = service.send("GET", "/api/v1/tasks", &headers, b"").json();
    assert_eq!(stored["tasks"].as_array().unwrap().len(), 3);
}

#[test]
fn every_wrong_submission_of_a_batch_is_named() {
    let service = Service::fresh();
    let wrong = json!({"circuit": "none", "inputs": {}});
    let refused = submit(&service, &[], &json!([wrong, tree("0x1"), wrong])).problem();
    let fields: Vec<_> =
        refused["errors"].as_array().unwrap().iter().map(|error| &error["field"]).collect();
    assert_eq!(fields, ["tasks[0]", "tasks[2]"]);
}
