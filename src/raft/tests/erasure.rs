//! The databases are rewritten while they are written, and only if something was deleted.

use super::support::{
    append, apply, crash_copy, entries, input, log_id, normal, open_log, open_machine, records,
    submit, task_id,
};
use crate::state_machine::StateMachine;
use openraft::RaftLogReader as _;
use openraft::storage::{RaftLogStorage as _, RaftStateMachine as _};
use std::sync::atomic::AtomicBool;
use zkpnet_ledger::{BodyKey, Command, TenantId, UnixMillis};

static GOES_ON: AtomicBool = AtomicBool::new(false);

fn cancel(number: u64) -> Command {
    Command::CancelTask { tenant: TenantId::DEFAULT, task: task_id(number), at: UnixMillis(9_000) }
}

fn deletions(machine: &StateMachine) -> u64 {
    machine.reader().unerased_with(0).unwrap().map_or(0, |unerased| unerased.deletions)
}

#[tokio::test]
async fn an_erasure_is_due_only_after_a_deletion_and_a_restart_changes_nothing_about_that() {
    let folder = tempfile::tempdir().unwrap();
    let reopened = |machine: StateMachine| {
        machine.flush().unwrap();
        drop(machine);
        open_machine(folder.path()).0
    };
    let mut machine = open_machine(folder.path()).0;
    apply(&mut machine, entries(0..=3, 100)).await;
    machine = reopened(machine);
    assert_eq!(deletions(&machine), 0);
    apply(&mut machine, vec![normal(1, 4, vec![cancel(2)])]).await;
    machine = reopened(machine);
    assert_eq!(deletions(&machine), 1);

    // A backup that has begun still reads the replaced file.
    let frozen = machine.freeze().unwrap();
    machine.reader().erase(1, &GOES_ON).unwrap();
    assert_eq!(frozen.body(BodyKey::Input(task_id(3))).unwrap(), Some(input(3, 100)));
    drop(frozen);
    machine = reopened(machine);
    assert_eq!(deletions(&machine), 0);

    // The ledger takes no second task with this id, but the log has its input.
    machine.apply([normal(1, 5, vec![submit(3, 50)])]).await.unwrap();
    assert_eq!(deletions(&machine), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rewritten_ledger_has_all_that_was_applied_meanwhile() {
    let folder = tempfile::tempdir().unwrap();
    let mut machine = open_machine(folder.path()).0;
    apply(&mut machine, entries(0..=201, 100)).await;
    let reader = machine.reader();
    let erasing = std::thread::spawn(move || (0..5).try_for_each(|_| reader.erase(0, &GOES_ON)));
    let mut last = 201;
    while !erasing.is_finished() {
        last += 1;
        let commands = vec![submit(last, 100), cancel(last - 200)];
        apply(&mut machine, vec![normal(1, last, commands)]).await;
        // This writes the entry to the file.
        machine.freeze().unwrap();
    }
    erasing.join().unwrap().unwrap();
    machine.flush().unwrap();
    let crashed = crash_copy(folder.path());
    let after = open_machine(crashed.path()).0;
    assert_eq!((after.applied(), records(&after)), (machine.applied(), records(&machine)));
    for number in 2..=last {
        let body = after.reader().body(BodyKey::Input(task_id(number))).unwrap();
        assert_eq!(body, (number > last - 200).then(|| input(number, 100)), "{number}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rewritten_log_has_all_that_was_appended_meanwhile() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open_log(folder.path());
    append(&mut log, entries(0..=50, 100)).await;
    log.purge(log_id(1, 9)).await.unwrap();
    let view = log.progress();
    let erasing = std::thread::spawn(move || (0..5).try_for_each(|_| view.rewrite(&GOES_ON)));
    let mut last = 50;
    while !erasing.is_finished() {
        last += 1;
        append(&mut log, entries(last..=last, 100)).await;
        // Unlike an entry, a vote goes past the journal.
        if last % 3 == 0 {
            log.save_vote(&openraft::Vote::new(last, crate::NodeId(2))).await.unwrap();
        }
    }
    erasing.join().unwrap().unwrap();
    assert!(!log.progress().check_files().await);
    let crashed = crash_copy(folder.path());
    let mut after = open_log(crashed.path());
    let found = after.try_get_log_entries(..).await.unwrap();
    assert!(found.iter().map(|entry| entry.log_id.index).eq(10..=last));
    assert_eq!(after.read_vote().await.unwrap(), log.read_vote().await.unwrap());
}

#[tokio::test]
#[cfg_attr(windows, ignore = "needs Unix: deletes an open file")]
async fn a_rewrite_does_not_hide_that_a_file_was_lost() {
    let folder = tempfile::tempdir().unwrap();
    let mut machine = open_machine(folder.path()).0;
    apply(&mut machine, entries(0..=3, 100)).await;
    std::fs::remove_file(folder.path().join("ledger.redb")).unwrap();
    machine.reader().erase(0, &GOES_ON).unwrap_err();
    assert!(machine.reader().is_file_lost() && !folder.path().join("ledger.copy").exists());
}
