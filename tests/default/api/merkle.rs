//! `POST /api/v1/merkle/root` and `zkpnet merkle root`: their roots and paths are those that the
//! service proves.

use crate::api::http::Response;
use crate::api::service::Service;
use serde_json::{Value, json};

const LEAVES: [&str; 3] = ["0x1234", "0x5678", "0x9abc"];
const ROOT: &str = "0x11cd043d334d8b73621a953e0916dede325ff891c85af4e1fe7c76630bb2f3a3";

fn root(body: &Value) -> Response {
    Service::shared().post("/api/v1/merkle/root", &[], &body.to_string())
}

#[test]
fn a_root_is_answered_and_with_an_index_the_path_that_a_task_accepts() {
    let response = root(&json!({"leaves": LEAVES})).json();
    assert_eq!((&response["root"], &response["depth"]), (&json!(ROOT), &json!(2)));
    assert_eq!(response.get("path"), None);
    for (index, leaf) in LEAVES.iter().enumerate() {
        let response = root(&json!({"leaves": LEAVES, "leaf_index": index})).json();
        let root = &response["root"];
        let path = &response["path"];
        let task = json!({"leaf": leaf, "leaf_index": index, "path": path, "root": root});
        let submitted = Service::shared().submit(&[], &task);
        assert_eq!((submitted.status, root), (202, &json!(ROOT)), "{}", submitted.text);
    }
}

/// More leaves than the pool for small trees takes.
#[test]
fn a_large_tree_has_the_same_root_as_its_task() {
    let leaves: Vec<String> = (0..1000).map(|leaf| format!("{leaf:#x}")).collect();
    let response = root(&json!({"leaves": leaves})).json();
    assert_eq!(response["depth"], 10, "{response}");
    let task = Service::shared().submit(&[], &json!({"leaves": leaves, "leaf_index": 999})).json();
    let task =
        Service::shared().get(&format!("/api/v1/tasks/{}", task["task_id"].as_str().unwrap()));
    assert_eq!(task.json()["merkle_root"], response["root"]);
}

#[test]
fn wrong_leaves_are_named_and_not_repeated() {
    for (body, field) in [
        (json!({}), "leaves"),
        (json!({"leaves": []}), "leaves"),
        (json!({"leaves": ["0x1", "0x5ec2e7g"]}), "leaves[1]"),
        (json!({"leaves": LEAVES, "leaf_index": 3}), "leaf_index"),
        (json!({"leaves": LEAVES, "path": []}), "path"),
    ] {
        let response = root(&body);
        assert_eq!((response.status, &response.problem()["field"]), (400, &json!(field)));
        assert!(!response.text.contains("5ec2e7"), "{}", response.text);
    }
}
