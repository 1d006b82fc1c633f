//! The history of a circuit, and going back without its files.

use super::as_shipped::fixture;
use super::origins::{says, shown, word};
use super::*;

const ROLLBACK: &str = "/api/v1/circuits/square/rollback";

fn history(client: &Client) -> Vec<Value> {
    let mut response = client.get("/api/v1/circuits/square/history").unwrap().body;
    serde_json::from_value(response["versions"].take()).unwrap()
}

fn states(client: &Client) -> Vec<Value> {
    history(client).iter().map(|entry| entry["state"].clone()).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

#[test]
fn a_replacement_names_both_keys_and_one_command_undoes_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    says(client, 0, "circuit add square.r1cs honest.zkey square.ptau", &["key origin ceremony"]);
    says(client, 1, "circuit rollback square", &["no previous version"]);
    let first = shown(client, "square");
    let version = text(&first["version"]);
    let key = text(&first["verifying_key"]);
    let replace = "circuit add square.r1cs erased.zkey --replace --keep-inputs false -o json";
    let said = says(client, 0, replace, &[&format!(r#""previous_verifying_key": "{key}""#)]);
    let second = shown(client, "square");
    let new_key = text(&second["verifying_key"]);
    assert!(said.contains(&format!("has changed from {key} to {new_key}")), "{said}");
    assert!(!says(client, 0, replace, &[]).contains("has changed"));
    let pinned = format!("task prove square square.wtns --wait 60s --verifying-key {key}");
    says(client, 1, &pinned, &["key_mismatch"]);
    says(client, 0, "circuit history square", &[version, key, "ceremony", "yes (previous)"]);
    let page = client.get("/circuits/square").unwrap().text;
    for part in [text(&second["version"]), "Not kept", &format!("--to {version}")] {
        assert!(page.contains(part), "{part}: {page}");
    }

    says(client, 0, "circuit rollback square", &[&format!("from {new_key} to {key}"), version]);
    let back = shown(client, "square");
    for field in ["version", "verifying_key", "key_origin", "key_problem"] {
        assert_eq!(back[field], first[field], "{field}");
    }
    assert_eq!(back["keep_inputs"], false);
    says(client, 0, &pinned, &["completed", version]);
    let again = client.post(ROLLBACK, &[], &json!({"to": version, "from": second["version"]}));
    let again = again.unwrap().body;
    assert_eq!([&again["version"], &again["previous_verifying_key"]], [version, new_key]);
    says(client, 1, "circuit rollback square", &["no previous version", "--to"]);
    for (body, status) in [
        (json!({}), 400),
        (json!({"to": "v1"}), 400),
        (json!({"to": "0".repeat(16)}), 409),
        (json!({"to": second["version"], "from": "0".repeat(16)}), 409),
    ] {
        assert_eq!(client.post(ROLLBACK, &[], &body).unwrap().status, status, "{body}");
    }
    assert_eq!(states(client), ["current", "kept"]);
    assert_audited_once(client, &second, &first);
}

/// The latest entry of the audit record has the change, and its repetition has left none.
fn assert_audited_once(client: &Client, from: &Value, to: &Value) {
    let entries = client.get("/api/v1/audit").unwrap().body["entries"].take();
    assert!(entries[0]["request_id"].is_string(), "{entries}");
    for field in ["version", "verifying_key"] {
        let change = json!({"field": field, "from": from[field], "to": to[field]});
        let is_present = |entry: &Value| entry["changes"].as_array().unwrap().contains(&change);
        assert!(is_present(&entries[0]) && !is_present(&entries[1]), "{entries}");
    }
}

#[test]
fn going_back_needs_consent_for_a_development_key_and_never_restores_a_withdrawn_one() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    says(client, 0, "circuit add --name square sum.r1cs", &["key origin dev"]);
    let made = shown(client, "square");
    says(client, 0, "circuit add square.r1cs honest.zkey --replace", &["key origin imported"]);
    says(client, 1, "circuit rollback square", &["409", "--dev-key"]);
    says(client, 0, "circuit replace-key square --zkey erased.zkey", &[]);
    assert_eq!(states(client), ["current", "withdrawn", "kept"]);
    says(client, 1, "circuit rollback square --dev-key", &["withdrawn", "--to"]);
    let back = format!("circuit rollback square --dev-key --to {}", text(&made["version"]));
    says(client, 0, &back, &["key origin dev"]);
    says(client, 0, &back, &["has this version already"]);
    assert_eq!(shown(client, "square")["verifying_key"], made["verifying_key"]);
}

#[test]
fn going_back_obeys_keys_require() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_KEYS__REQUIRE", "ceremony")]);
    let client = &node.client;
    says(client, 0, "circuit add square.r1cs erased.zkey", &["key origin imported"]);
    says(
        client,
        0,
        "circuit add square.r1cs honest.zkey square.ptau --replace",
        &["key origin ceremony"],
    );
    says(client, 1, "circuit rollback square --dev-key", &["key_not_accepted", "`imported`"]);
    assert_eq!(states(client), ["current", "refused"]);
}

#[test]
#[ignore = "is slow"]
fn a_restored_backup_goes_back_through_a_gateway_and_proves() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let (coordinators, _gateway, client) = cluster(&lab, &hosts);
    let token = format!("--token-file {}", word(&lab.path("token")));
    says(&client, 0, &format!("circuit add square.r1cs honest.zkey {token}"), &[]);
    let first = shown(&client, "square");
    let other = format!("circuit add --name square --replace sum.r1cs sum-restored.zkey {token}");
    says(&client, 0, &other, &[]);
    let backup = lab.path("backup");
    said_with(0, &lab.backup(&hosts[0], &backup));
    drop(coordinators);
    let hosts = [lab.host("coordinator-9", "restored")];
    said_with(0, &lab.restore(&backup, &hosts[0]));
    let _coordinator = lab.coordinator(&hosts[0], &JoinMode::Has);
    lab.ready(&hosts[0]);
    let _worker = lab.worker(&hosts);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || client.get("/readyz").ok().filter(|ready| ready.status == 200));
    says(&client, 0, &format!("circuit rollback square {token}"), &[text(&first["version"])]);
    let task = proved(&client, &submit(&client, "square", &fixture("trust/square.wtns")));
    assert_eq!(task["verifying_key"], first["verifying_key"]);
}
