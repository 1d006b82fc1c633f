//! The origins of forgeable keys, `keys.require`, and keys that are checked again
//! (`tests/fixtures/trust/`).

use super::as_shipped::{fixture, read_json};
use super::*;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{Response, said};

const REQUIRE: (&str, &str) = ("ZKPNET_KEYS__REQUIRE", "ceremony");

/// Runs a command among the fixtures.
fn run(client: &Client, line: &str) -> Output {
    let words = line.split(' ').map(|word| word.replace('\0', " "));
    command(client, &[]).args(words).current_dir(fixture("trust")).bounded_output().unwrap()
}

/// A path as one word of a line for [`says`], even if it has spaces.
pub(super) fn word(path: &Path) -> String {
    path.to_str().unwrap().replace(' ', "\0")
}

#[track_caller]
pub(super) fn says(client: &Client, code: i32, line: &str, expected: &[&str]) -> String {
    let said = said_with(code, &run(client, line));
    assert!(expected.iter().all(|part| said.contains(part)), "{line}: {said}");
    said
}

pub(super) fn shown(client: &Client, name: &str) -> Value {
    client.get(&format!("/api/v1/circuits/{name}")).unwrap().body
}

/// Asks whether 5 is a square.
fn verify_forgery(client: &Client, mut body: Value) -> Response {
    body["proof"] = read_json(&fixture("trust/forged-proof.json"));
    body["public_signals"] = json!(["5"]);
    client.post("/api/v1/proofs/verify", &[], &body).unwrap()
}

#[test]
#[ignore = "is slow"]
fn a_key_that_may_be_forgeable_proves_as_imported_and_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    for (ptau, key, reason) in [
        ("square", "erased", "spare point"),
        ("no-record", "known-powers", "records no contribution"),
        ("false-record", "known-powers", "contribution 1 to the .ptau file"),
    ] {
        let add = format!("circuit add --name {ptau} square.r1cs {key}.zkey {ptau}.ptau");
        for line in [&add, &add, &format!("circuit check {ptau}"), &format!("circuit show {ptau}")]
        {
            says(client, 0, line, &["key origin imported", reason]);
        }
        says(client, 0, &format!("task prove {ptau} square.wtns --wait 60s"), &["completed"]);
    }
    says(
        client,
        0,
        "circuit add --name planted square.r1cs planted.zkey",
        &["key origin imported"],
    );
    says(client, 1, "circuit check planted --ptau square.ptau", &["key origin dev", "list H"]);
    says(client, 0, "circuit check planted", &["key origin dev", "list H"]);
    says(client, 0, "circuit add --name made square.r1cs", &["key origin dev"]);
    says(client, 0, "circuit check made", &["key origin dev"]);
}

#[test]
fn a_beacon_above_the_bound_gives_imported_and_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let sound = "../../../crates/groth16/fixtures/ceremony/bn128";
    let mut ptau = std::fs::read(fixture(&format!("trust/{sound}/powers.ptau"))).unwrap();
    let name = ptau.windows(8).position(|window| window == b"beacon\x02\x0a").unwrap();
    ptau[name + 7] = 63;
    let slow = folder.path().join("slow.ptau");
    std::fs::write(&slow, ptau).unwrap();
    let files = format!("{sound}/circuit.r1cs {} {sound}/circuit.zkey", word(&slow));
    for (command, verdict) in [("circuit add", "key origin imported"), ("zkey verify", "ZKey Ok!")]
    {
        says(&node.client, 0, &format!("{command} {files}"), &[verdict, "more than 2^26 hashes"]);
    }
}

#[test]
#[ignore = "is slow"]
fn a_refused_key_verifies_nothing_replaces_nothing_and_is_shown() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[REQUIRE]);
    let client = &node.client;
    says(client, 0, "circuit add --name good square.r1cs honest.zkey", &["key origin imported"]);
    says(client, 0, "circuit check good --ptau square.ptau", &["key origin ceremony"]);
    // The header names another ceremony, so the record does not follow from it.
    let mut ptau = std::fs::read(fixture("trust/square.ptau")).unwrap();
    let damaged = folder.path().join("ptau");
    ptau[64] += 1;
    std::fs::write(&damaged, ptau).unwrap();
    says(client, 1, &format!("circuit check good --ptau {}", word(&damaged)), &["is unchanged"]);
    says(client, 0, "cluster status --strict", &[]);
    let before = shown(client, "good")["verifying_key"].take();
    for (line, reason) in [
        ("circuit replace-key good --zkey erased.zkey", "needs a ceremony's"),
        ("circuit replace-key good --zkey erased.zkey --ptau square.ptau", "spare point"),
        ("circuit add --name good --replace square.r1cs erased.zkey", "needs a ceremony's"),
        ("circuit add --name good --replace --dev-key sum.r1cs", "needs a ceremony's"),
    ] {
        says(client, 1, line, &["409", "keys.require", reason]);
    }
    assert_eq!(shown(client, "good")["verifying_key"], before);

    says(client, 0, "circuit add --name bad square.r1cs erased.zkey square.ptau", &["refused"]);
    let key = client.get("/api/v1/circuits/bad/verifying-key?format=snarkjs").unwrap().body;
    let zkp =
        json!({"proof": read_json(&fixture("trust/forged-proof.json")), "pub_signals": ["5"]});
    for response in [
        verify_forgery(client, json!({"circuit": "bad"})),
        verify_forgery(client, json!({"verifying_key": key["digest"]})),
        verify_forgery(client, json!({"circuit": "bad", "verifying_key": key["verifying_key"]})),
        client
            .post("/api/v1/proof/verify", &[], &json!({"circuit_name": "bad", "zkp": zkp}))
            .unwrap(),
    ] {
        assert!(
            response.status == 409 && response.text.contains("keys.require"),
            "{}",
            response.text
        );
    }
    // A second circuit with the same key must not stand in for the first.
    says(client, 0, "circuit add --name copy square.r1cs honest.zkey", &["key origin imported"]);
    assert_eq!(verify_forgery(client, json!({"circuit": "good"})).body["valid"], false);
    assert_eq!(verify_forgery(client, json!({"circuit": "copy"})).body["code"], "key_not_accepted");

    let finding = "keys.require refuses the key of bad:latest, copy:latest";
    says(client, 0, "cluster status", &[finding]);
    says(client, 1, "cluster status --strict", &[finding]);
    assert!(said(&run(client, "doctor")).contains(finding));
    assert_eq!(says(client, 0, "circuit list", &[]).matches("refused by keys.require").count(), 2);
}

#[test]
#[ignore = "is slow"]
fn a_merkle_circuit_gets_no_key_that_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let node =
        DevNode::start(folder.path(), &[REQUIRE, ("ZKPNET_PROVER__PRELOAD", "merkle-poseidon-4")]);
    let client = &node.client;
    let key =
        poll_until("the key", || shown(client, "merkle-poseidon-4").get("proving_key").cloned());
    for option in [String::new(), format!(" --key {}", key.as_str().unwrap())] {
        says(
            client,
            1,
            &format!("circuit replace-key merkle-poseidon-4{option}"),
            &["keys.require"],
        );
    }
    says(client, 0, "cluster status --strict", &["built-in key of merkle-poseidon-4"]);
}

#[test]
#[ignore = "is slow"]
fn an_open_task_is_not_proved_with_a_key_that_is_refused_by_then() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let as_operator = |code, line: &str, expected| {
        says(
            client,
            code,
            &format!("{line} --token-file {}", word(&lab.path("token"))),
            &[expected],
        )
    };
    as_operator(0, "circuit add --name square square.r1cs honest.zkey", "key origin imported");
    let open = task(&run(client, "task prove square square.wtns --output json"))["task_id"].take();
    coordinator.kill();
    let _coordinator =
        lab.coordinator_with(&hosts[0], &JoinMode::Has, &[(REQUIRE.0, REQUIRE.1.into())]);
    lab.ready(&hosts[0]);
    as_operator(0, "cluster status", "refuses the key of square");
    says(client, 0, "cluster status", &["refuses the key of some circuits"]);

    let _worker = lab.worker_with("worker", &hosts, &[]);
    let open = open.as_str().unwrap();
    let failed = poll_until("the task to fail", || {
        let task = client.get(&format!("/api/v1/tasks/{open}?wait=10s")).ok()?.body;
        (task["status"] == "failed").then_some(task)
    });
    assert_eq!(failed["error_code"], "circuit_unusable");
    assert!(failed["error"].to_string().contains("keys.require"), "{failed}");
    as_operator(0, "circuit check square --ptau square.ptau", "key origin ceremony");
    let again = task(&run(client, &format!("task retry {open} --output json")));
    proved(client, again["task_id"].as_str().unwrap());
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
#[cfg_attr(unix, ignore = "is slow")]
fn stored_keys_keep_proving_until_one_command_gives_them_their_origins() {
    let folder = tempfile::tempdir().unwrap();
    let stored = fixture("trust/rules-6.tar.gz");
    succeeded(Command::new("tar").arg("xzf").arg(stored).current_dir(folder.path()));
    let node = DevNode::start(folder.path(), &[REQUIRE]);
    let client = &node.client;
    says(client, 0, "task prove erased square.wtns --wait 60s", &["completed"]);
    assert_eq!(verify_forgery(client, json!({"circuit": "erased"})).body["valid"], true);
    let finding = "checked the ceremony of erased:latest, no-record:latest, prepared";
    says(client, 0, "cluster status --strict", &[finding]);
    assert!(said(&run(client, "doctor")).contains("zkpnet circuit check --ptau"));
    says(client, 1, "circuit check erased", &["ptau: is missing"]);
    says(client, 1, "circuit check --ptau ../ceremony/bn128-beacon.ptau", &["another .ptau file"]);
    assert_eq!(says(client, 0, "circuit list", &[]).matches("needs `circuit check`").count(), 3);
    says(
        client,
        1,
        "circuit check --ptau square.ptau",
        &["spare point", "no-record:latest is unchanged", "1, weaker origin: 1, not checked: 1"],
    );
    let add = "circuit add --name no-record square.r1cs known-powers.zkey no-record.ptau";
    says(client, 0, add, &["key origin ceremony", "circuit check"]);
    says(client, 1, "circuit replace-key no-record --zkey planted.zkey", &["it cannot be checked"]);
    let other = "circuit add --name no-record --replace square.r1cs planted.zkey";
    says(client, 1, other, &["it cannot be checked"]);
    let same = says(
        client,
        0,
        &format!("{add} --replace"),
        &["key origin imported", "records no contribution"],
    );
    assert!(!same.contains("it cannot be checked"), "{same}");
    node.kill();

    let node = DevNode::start(folder.path(), &[REQUIRE]);
    let client = &node.client;
    says(client, 0, "task prove prepared square.wtns --wait 60s", &["completed"]);
    says(client, 2, "circuit check --ptau none", &["cannot read none"]);
    says(client, 0, "circuit check", &["no key is marked"]);
    let origins =
        ["erased", "no-record", "prepared"].map(|name| shown(client, name)["key_origin"].take());
    assert_eq!(origins, ["imported", "imported", "ceremony"]);
    let said = says(client, 0, "circuit show prepared", &["key origin ceremony", "included"]);
    assert!(!said.contains("warning"), "{said}");
    assert_eq!(verify_forgery(client, json!({"circuit": "erased"})).status, 409);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_key_whose_delta_is_tau_loses_the_origin_that_a_release_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let stored = fixture("trust/repeated.tar.gz");
    succeeded(Command::new("tar").arg("xzf").arg(stored).current_dir(folder.path()));
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let reason = "repeats a secret of the .ptau file";
    says(client, 0, "circuit show repeated", &["key origin ceremony"]);
    says(client, 1, "circuit check repeated --ptau repeated.ptau", &["key origin dev", reason]);
    let add = "circuit add --name new square.r1cs repeated.zkey repeated.ptau";
    says(client, 1, add, &[reason]);
    says(client, 0, &format!("{add} --allow-test-key"), &["key origin dev"]);
}
