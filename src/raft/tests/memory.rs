//! Work that reads or writes all records needs little memory beside the ledger.

use super::support::{crash_copy, entries, log_id, open_machine, register, submit};
use crate::state_machine::StateMachine;
use crate::types::{Batch, Entry};
use openraft::{EntryPayload, RaftSnapshotBuilder as _};
use std::path::Path;
use zkpnet_ledger::{Command, RulesVersion, TaskStatus};

const TASKS: u64 = 8_000;
/// The buffer for a snapshot, and a tenth of what the tasks need.
const SPARE_BYTES: u64 = (1 << 20) + TASKS * 100;

fn entry(index: u64, commands: impl IntoIterator<Item = Command>) -> Entry {
    let logged = commands.into_iter().map(super::old_leader::under_rules_8);
    Entry { log_id: log_id(1, index), payload: EntryPayload::Normal(Batch::new(logged.collect())) }
}

fn raise(index: u64, to: u32) -> Entry {
    entry(index, [Command::RaiseRules { to: RulesVersion(to) }])
}

/// Checks that `work` frees little before it ends. What it keeps is what a running node needs.
fn assert_lean(what: &str, work: impl FnOnce()) {
    let used = allocation_counter::measure(work);
    let spare = used.bytes_max.saturating_sub(used.bytes_current.max(0).unsigned_abs());
    assert!(spare <= SPARE_BYTES, "{what} needs {spare} bytes more than it keeps: {used:?}");
}

fn assert_lean_start(what: &str, directory: &Path, like: &StateMachine) {
    let mut started = None;
    assert_lean(what, || started = Some(open_machine(directory).0));
    let started = started.unwrap().reader();
    assert_eq!(started.with(|ledger| ledger.count(TaskStatus::Pending)), TASKS);
    assert_eq!(started.state_hash(), like.reader().state_hash());
}

#[tokio::test]
async fn a_start_a_conversion_and_an_installation_stream_the_records() {
    let directory = tempfile::tempdir().unwrap();
    let (mut machine, _events) = open_machine(directory.path());
    let tasks = (0..TASKS).map(|number| submit(number, 8));
    let old = [entries(0..=0, 0), vec![raise(1, 8), entry(2, [register()]), entry(3, tasks)]];
    machine.apply_on_this_thread(&old.concat()).unwrap();
    machine.build_snapshot().await.unwrap();
    let behind = crash_copy(directory.path());
    assert_lean_start("a start under the old rules", behind.path(), &machine);

    let raise = [raise(4, 9)];
    assert_lean("the conversion", || machine.apply_on_this_thread(&raise).unwrap());
    machine.build_snapshot().await.unwrap();
    let current = crash_copy(directory.path());
    assert_lean_start("a start", current.path(), &machine);

    let snapshot = current.path().join("snapshots").read_dir().unwrap().next().unwrap().unwrap();
    let received = behind.path().join("snapshots").join(snapshot.file_name());
    std::fs::copy(snapshot.path(), received).unwrap();
    assert_lean_start("a start that installs a snapshot", behind.path(), &machine);
}
