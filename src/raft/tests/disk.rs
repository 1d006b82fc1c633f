//! When a disk begins to fail, nothing more is acknowledged or applied.

use super::support::{LIMITS, NODE, SNAPSHOT_BYTES_MAX, append, apply, entries, log_id, open_log};
use crate::files::DatabaseFile;
use crate::ledger_store::LedgerStore;
use crate::log::{Journal, LogStore};
use crate::state_machine::{self, StateMachine};
use crate::types::ProcessId;
use openraft::Vote;
use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _};
use redb::backends::FileBackend;
use redb::{BackendError, Database, StorageBackend};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A file whose writes and fsyncs fail while `fails` is set.
#[derive(Debug)]
struct FailingDisk {
    file: FileBackend,
    fails: Arc<AtomicBool>,
}

impl FailingDisk {
    fn check(&self) -> io::Result<()> {
        if self.fails.load(Ordering::SeqCst) {
            Err(io::Error::other("no space left on device"))
        } else {
            Ok(())
        }
    }
}

impl StorageBackend for FailingDisk {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.check()?;
        self.file.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.check()?;
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.check()?;
        self.file.write(offset, data)
    }
}

fn failing(path: &Path) -> (FailingDisk, Arc<AtomicBool>) {
    let fails = Arc::new(AtomicBool::new(false));
    let options = std::fs::File::options().read(true).write(true).create_new(true).open(path);
    let file = FileBackend::new(options.unwrap());
    (FailingDisk { file, fails: fails.clone() }, fails)
}

fn database(disk: FailingDisk, path: &Path) -> DatabaseFile {
    DatabaseFile::new(Database::builder().create_with_backend(disk).unwrap(), path)
}

#[tokio::test]
async fn no_append_or_vote_is_acknowledged_once_the_disk_has_failed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("raft.redb");
    let journal = directory.path().join("raft.journal");
    let (disk, _) = failing(&path);
    let (journal_disk, fails) = failing(&journal);
    let process = ProcessId::random().unwrap();
    let journal = Journal::new(journal_disk, &journal, process);
    let mut log = LogStore::with_files(database(disk, &path), journal, NODE, LIMITS).unwrap();
    log.progress().use_journal();
    append(&mut log, entries(0..=3, 100)).await;
    fails.store(true, Ordering::SeqCst);
    let error = log.blocking_append(entries(4..=4, 100)).await.unwrap_err().to_string();
    assert!(error.contains("raft.journal"), "{error}");
    assert!(log.save_vote(&Vote::new(9, NODE)).await.is_err());
    // The disk works again, but the content of the files is unknown until they are reopened.
    fails.store(false, Ordering::SeqCst);
    assert!(log.save_vote(&Vote::new(10, NODE)).await.is_err());
    assert_eq!(log.read_vote().await.unwrap(), None);
    drop(log);

    let mut log = open_log(directory.path());
    append(&mut log, entries(4..=4, 100)).await;
}

#[tokio::test]
async fn no_vote_or_append_is_acknowledged_once_the_database_has_failed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("raft.redb");
    let (disk, fails) = failing(&path);
    let process = ProcessId::random().unwrap();
    let journal = Journal::open(&directory.path().join("raft.journal"), process).unwrap();
    let mut log = LogStore::with_files(database(disk, &path), journal, NODE, LIMITS).unwrap();
    log.progress().use_journal();
    append(&mut log, entries(0..=3, 100)).await;
    fails.store(true, Ordering::SeqCst);
    let error = log.save_vote(&Vote::new(9, NODE)).await.unwrap_err().to_string();
    assert!(error.contains("raft.redb"), "{error}");
    assert!(log.blocking_append(entries(4..=4, 100)).await.is_err());
    fails.store(false, Ordering::SeqCst);
    assert!(log.blocking_append(entries(4..=4, 100)).await.is_err());
}

#[tokio::test]
async fn nothing_is_applied_after_a_failed_write() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ledger.redb");
    let (disk, fails) = failing(&path);
    let store = LedgerStore::with_file(database(disk, &path)).unwrap();
    let (sink, _events) = state_machine::channel(16);
    let mut machine =
        StateMachine::with_store(store, directory.path(), SNAPSHOT_BYTES_MAX, sink).unwrap();
    apply(&mut machine, entries(0..=3, 100)).await;
    fails.store(true, Ordering::SeqCst);
    // Commits without an fsync may stay in redb's cache. Enough of them reach the disk.
    let mut next = 4;
    let error = loop {
        let applied = machine.apply(entries(next..=next, 1 << 20)).await;
        match applied {
            Ok(_) => next += 1,
            Err(error) => break error.to_string(),
        }
        assert!(next < 200, "200 MiB were applied onto a disk that takes nothing");
    };
    assert!(error.contains("ledger.redb"), "{error}");
    fails.store(false, Ordering::SeqCst);
    let after = machine.apply(entries(next + 1..=next + 1, 10)).await;
    assert!(after.unwrap_err().to_string().contains("an earlier write"));
    assert_eq!(
        machine.applied(),
        Some(log_id(1, next)),
        "in memory it got as far as the entry that failed"
    );
}
