//! The tags of a circuit share the owner's choices, and can share a version.

use super::origins::{says, shown};
use super::*;

fn choices(client: &Client, name: &str) -> Value {
    let shown = client.get(&format!("/api/v1/circuits/{name}")).unwrap().body;
    json!([shown["keep_inputs"], shown["check_inputs"], shown["merge_equal_values"]])
}

#[test]
fn a_choice_holds_for_existing_and_new_tags_and_for_no_other_name() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let add = |name: &str| format!("circuit add square.r1cs honest.zkey --name {name}");
    for name in ["pay:v1", "pay", "pay-2"] {
        says(client, 0, &add(name), &[]);
    }
    let all = "--keep-inputs false --check-inputs coordinator --merge-equal-values true";
    says(client, 0, &format!("circuit add --name pay {all}"), &[]);
    says(client, 0, "circuit remove pay", &[]);
    says(client, 0, &add("pay:v2"), &["are not kept"]);
    says(client, 1, &add("pay:test --keep-inputs true"), &["holds for all tags"]);
    for name in ["pay:v1", "pay:v2"] {
        assert_eq!(choices(client, name), json!([false, "coordinator", true]), "{name}");
    }
    assert_eq!(choices(client, "pay-2"), json!([null, "auto", null]));
    says(client, 0, "circuit add --name pay:v2 --keep-inputs true", &[]);
    assert_eq!(choices(client, "pay:v1"), json!([null, "coordinator", true]));
}

#[test]
fn a_tag_gets_the_checked_version_of_another_and_can_go_back() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    says(client, 0, "circuit add --name pay sum.r1cs sum-restored.zkey", &["origin imported"]);
    says(client, 0, "circuit add --name pay:v2 square.r1cs honest.zkey square.ptau", &[]);
    says(client, 0, "circuit add --name pay:test square.r1cs", &["origin dev"]);
    let first = shown(client, "pay")["verifying_key"].take();
    for (line, reason) in [
        ("--name pay --from pay:v2", "`--replace`"),
        ("--name pay --from pay:v3 --replace", "404"),
        ("--name pay --from pay:test --replace", "`--dev-key`"),
        ("--name other --from pay:v2", "only in its tag"),
    ] {
        says(client, 1, &format!("circuit add {line}"), &[reason]);
    }
    assert_eq!(shown(client, "pay")["verifying_key"], first);

    let promote = "circuit add --name pay --from pay:v2 --replace";
    says(client, 0, promote, &["key origin ceremony", "the verifying key has changed"]);
    let promoted = shown(client, "pay");
    assert_eq!(promoted["verifying_key"], shown(client, "pay:v2")["verifying_key"]);
    assert_eq!(promoted["key_problem"], Value::Null);
    says(client, 0, promote, &[]);
    assert_eq!(shown(client, "pay")["version"], promoted["version"]);
    says(client, 0, "circuit remove pay:v2", &[]);
    says(client, 0, "task prove pay square.wtns --wait 60s", &["completed"]);
    says(client, 0, "circuit rollback pay", &[]);
    assert_eq!(shown(client, "pay")["verifying_key"], first);
}
