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
    let answer = root(&json!({"leaves": LEAVES})).json();
    assert_eq!((&answer["root"], &answer["depth"]), (&json!(ROOT), &json!(2)));
    assert_eq!(answer.get("path"), None);
    for (index, leaf) in LEAVES.iter().enumerate() {
        let answer = root(&json!({"leaves": LEAVES, "leaf_index": index})).json();
        let (root, path) = (&answer["root"], &answer["path"]);
        let task = json!({"leaf": leaf, "leaf_index": index, "path": path, "root": root});
        let submitted = Service::shared().submit(&[], &task);
        assert_eq!((submitted.status, root), (202, &json!(ROOT)), "{}", submitted.text);
    }
}

/// More leaves than the pool for small trees takes.
#[test]
fn a_large_tree_has_the_same_root_as_its_task() {
    let leaves: Vec<String> = (0..1000).map(|leaf| format!("{leaf:#x}")).collect();
    let answer = root(&json!({"leaves": leaves})).json();
    assert_eq!(answer["depth"], 10, "{answer}");
    let task = Service::shared().submit(&[], &json!({"leaves": leaves, "leaf_index": 999})).json();
    let task =
        Service::shared().get(&format!("/api/v1/tasks/{}", task["task_id"].as_str().unwrap()));
    assert_eq!(task.json()["merkle_root"], answer["root"]);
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
        let answer = root(&body);
        assert_eq!((answer.status, &answer.problem()["field"]), (400, &json!(field)));
        assert!(!answer.text.contains("5ec2e7"), "{}", answer.text);
    }
}
