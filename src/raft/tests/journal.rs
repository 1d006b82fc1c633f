//! Entries that are only in `raft.journal` survive a crash, and its damage is noticed.

use super::support::{LIMITS, NODE, append, crash_copy, entries, log_id, open_log};
use crate::log::LogStore;
use crate::types::{LogId, StartError};
use openraft::RaftLogReader as _;
use openraft::storage::RaftLogStorage as _;
use std::path::Path;

const BLOCK: usize = 4096;

async fn ids(directory: &Path) -> Vec<LogId> {
    let found = open_log(directory).try_get_log_entries(..).await.unwrap();
    found.into_iter().map(|entry| entry.log_id).collect()
}

fn expected(end: u64) -> Vec<LogId> {
    (0..end).map(|index| log_id(1, index)).collect()
}

/// The files of a killed process that has appended three records.
async fn killed() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let mut log = open_log(directory.path());
    for index in 0..3 {
        append(&mut log, entries(index..=index, 2 * BLOCK)).await;
    }
    crash_copy(directory.path())
}

/// Changes the part of the journal that begins with the first record.
fn change(directory: &Path, change: impl FnOnce(&mut [u8])) {
    let file = directory.join("raft.journal");
    let mut bytes = std::fs::read(&file).unwrap();
    let first = bytes.iter().position(|byte| *byte != 0).unwrap();
    change(&mut bytes[first..]);
    std::fs::write(file, bytes).unwrap();
}

fn refusal(directory: &Path) -> String {
    let opened: Result<_, StartError> = LogStore::open(&directory.join("raft.redb"), NODE, LIMITS);
    opened.expect_err("the log opened").to_string()
}

#[tokio::test]
async fn acknowledged_entries_survive_several_crashes() {
    let mut directory = killed().await;
    for end in 3..6 {
        let mut log = open_log(directory.path());
        append(&mut log, entries(end..=end, 10)).await;
        directory = crash_copy(directory.path());
        assert_eq!(ids(directory.path()).await, expected(end + 1));
    }
}

#[tokio::test]
async fn a_killed_process_knows_its_last_commit_and_the_note_displaces_no_entry() {
    let directory = tempfile::tempdir().unwrap();
    let mut log = open_log(directory.path());
    for index in 0..4 {
        append(&mut log, entries(index..=index, 2 * BLOCK)).await;
        log.save_committed(Some(log_id(1, index))).await.unwrap();
        while log.progress().writes_if_waiting().is_some() {
            tokio::task::yield_now().await;
        }
        let crashed = crash_copy(directory.path());
        assert_eq!(open_log(crashed.path()).progress().committed(), Some(log_id(1, index)));
        assert_eq!(ids(crashed.path()).await, expected(index + 1));
    }
}

#[tokio::test]
async fn a_record_that_was_cut_short_is_left_out_and_its_place_is_used_again() {
    let directory = killed().await;
    // The first two entries take one block each, and the last one takes three.
    change(directory.path(), |bytes| bytes[3 * BLOCK..].fill(0));
    assert_eq!(ids(directory.path()).await, expected(2));
    let mut log = open_log(directory.path());
    append(&mut log, entries(2..=2, 10)).await;
    let crashed = crash_copy(directory.path());
    assert_eq!(ids(crashed.path()).await, expected(3));
}

#[tokio::test]
async fn damage_before_the_end_and_a_missing_or_torn_journal_are_errors_that_name_the_file() {
    let damaged = killed().await;
    change(damaged.path(), |bytes| bytes[20] ^= 1);
    for _ in 0..2 {
        let text = refusal(damaged.path());
        assert!(text.contains("raft.journal") && text.contains("restore"), "{text}");
    }

    let missing = killed().await;
    std::fs::remove_file(missing.path().join("raft.journal")).unwrap();
    for _ in 0..2 {
        let text = refusal(missing.path());
        assert!(text.contains("raft.journal") && text.contains("0 bytes"), "{text}");
    }

    let torn = killed().await;
    let file = std::fs::File::options().write(true).open(torn.path().join("raft.journal"));
    file.unwrap().set_len(3 << 20).unwrap();
    let text = refusal(torn.path());
    assert!(text.contains("raft.journal") && text.contains("bytes instead of"), "{text}");
}

#[tokio::test]
async fn after_a_clean_end_the_database_has_everything() {
    let directory = tempfile::tempdir().unwrap();
    let mut log = open_log(directory.path());
    append(&mut log, entries(0..=4, 100)).await;
    drop(log);
    std::fs::remove_file(directory.path().join("raft.journal")).unwrap();
    assert_eq!(ids(directory.path()).await, expected(5));
}

#[tokio::test]
async fn a_full_journal_goes_on_in_the_database() {
    let directory = tempfile::tempdir().unwrap();
    let mut log = open_log(directory.path());
    // Of 12 MiB, the journal holds four. Every tenth entry is too large for it. So is the last one,
    // which waits until nothing is copied any more.
    for index in 0..150 {
        let bytes = if index % 10 == 9 { 300_000 } else { 60_000 };
        append(&mut log, entries(index..=index, bytes)).await;
    }
    let crashed = crash_copy(directory.path());
    assert_eq!(ids(crashed.path()).await, expected(150));
    log.truncate(log_id(1, 140)).await.unwrap();
    log.purge(log_id(1, 9)).await.unwrap();
    let crashed = crash_copy(directory.path());
    assert_eq!(ids(crashed.path()).await, expected(140).split_off(10));
}

#[tokio::test]
async fn until_the_journal_is_allowed_all_entries_go_to_the_database() {
    let directory = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(&directory.path().join("raft.redb"), NODE, LIMITS).unwrap();
    append(&mut log, entries(0..=4, 100)).await;
    let crashed = crash_copy(directory.path());
    let journal = std::fs::read(crashed.path().join("raft.journal")).unwrap();
    assert!(journal.iter().all(|byte| *byte == 0));
    assert_eq!(ids(crashed.path()).await, expected(5));
}
