//! Today's version opens the files of earlier versions: a coordinator's folder and a backup that
//! version 0.1.0 wrote (`tests/fixtures/formats-0.1.0/`), with every kind of record and every
//! command in them.
//!
//! A change that cannot read the fixture needs a new format version, not a new fixture.

use crate::operations::support::lab::{JoinMode, Lab, inspected, proved, submit_until_taken};
use crate::operations::support::{poll_until, said_with, zkpnet};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command as Process;
use zkpnet_test_support::Bounded as _;

pub(crate) fn fixture() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/formats-0.1.0")
}

pub(crate) fn expected() -> Value {
    serde_json::from_str(&std::fs::read_to_string(fixture().join("expected.json")).unwrap())
        .unwrap()
}

pub(crate) fn tar(args: &[&str], folder: &Path) {
    zkpnet_test_support::succeeded(Process::new("tar").args(args).current_dir(folder));
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_coordinators_folder_of_0_1_0_is_opened_and_worked_on() {
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "old");
    std::fs::create_dir_all(&host.data).unwrap();
    let archive = fixture().join("coordinator.tar.gz");
    tar(&["xzf", archive.to_str().unwrap()], &host.data);
    std::fs::rename(host.data.join("data.key"), lab.path("data.key")).unwrap();
    let expected = expected();
    let found = inspected(&host.raft_dir());
    for name in ["state_hash", "applied", "tasks", "circuits", "workers", "cluster", "store"] {
        assert_eq!(found[name], expected[name], "{name} of {found}");
    }
    let [snapshot] = &found["snapshots"].as_array().unwrap()[..] else { panic!("{found}") };
    assert_eq!(snapshot["error"], Value::Null, "{found}");

    let _process = lab.coordinator(&host, &JoinMode::Has);
    lab.ready(&host);
    let client = host.client();
    let done = expected["completed"].as_str().unwrap();
    assert_eq!(proved(&client, done)["proof"], expected["proof"], "the proof of an old task");
    for (task, status) in expected["ended"].as_object().unwrap() {
        let response = client.get(&format!("/api/v1/tasks/{task}")).unwrap();
        assert_eq!(response.body["status"], *status, "{response:?}");
    }
    let _worker = lab.worker(std::slice::from_ref(&host));
    // Five levels need a circuit that the old ledger does not know. The key of the old circuit is
    // not in the fixture.
    let leaves: Vec<String> = (0..32).map(|leaf| format!("0x{leaf:x}")).collect();
    let new = poll_until("a submission to be taken", || {
        let body = json!({"leaves": leaves, "leaf_index": 7});
        let response =
            client.post("/api/v1/tasks/merkle", &[("Idempotency-Key", "new")], &body).ok()?;
        response.body["task_id"].as_str().map(str::to_owned)
    });
    proved(&client, &new);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_backup_of_0_1_0_is_whole_and_is_restored() {
    let lab = Lab::new();
    let file = fixture().join("cluster.zkpbak");
    let verified =
        zkpnet().args(["cluster", "backup", "verify"]).arg(&file).bounded_output().unwrap();
    said_with(0, &verified);
    tar(
        &["xzf", fixture().join("coordinator.tar.gz").to_str().unwrap(), "./data.key"],
        &lab.path(""),
    );
    let new = lab.host("coordinator-1", "new");
    said_with(0, &lab.restore(&file, &new));
    let found = inspected(&new.raft_dir());
    let expected = expected();
    assert_eq!(
        (&found["state_hash"], &found["tasks"]),
        (&expected["state_hash"], &expected["tasks"])
    );
    let _process = lab.coordinator(&new, &JoinMode::Has);
    lab.ready(&new);
    let done = expected["completed"].as_str().unwrap();
    assert_eq!(proved(&new.client(), done)["proof"], expected["proof"]);
    submit_until_taken(&new.client(), 77);
}
