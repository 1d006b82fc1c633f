//! Recovers the ledger from the files of a stopped node, for a cluster that has lost its majority.
//!
//! The files are copied, and only the copies are opened. So the originals stay unchanged, even
//! those of a killed node, which must be repaired before they can be read. All entries of the log
//! are applied. The files of one member do not show which of the newest entries were committed. But
//! every acknowledged entry was stored by a majority, and what this member stored is in its log. So
//! leaving out any entry could lose an acknowledged one. The log may also contain entries that were
//! never acknowledged. Their clients received an unknown outcome, or no reply.

use super::image::{ImageError, LedgerImage};
use super::{NO_LIMITS, SNAPSHOT_BYTES_MAX};
use crate::files::{DatabaseFile, file_error, refuse_unfinished_restore};
use crate::log::{LogStore, StoreIdentity};
use crate::state_machine::{self, StateMachine};
use crate::types::{StartError, StoreError};
use openraft::storage::RaftStateMachine as _;
use openraft::{LogIdOptionExt as _, RaftLogReader as _};
use std::fs;
use std::path::Path;
use zkpnet_ledger::LogIndex;

/// Number of entries that are read and applied at a time.
const ENTRIES_AT_A_TIME: u64 = 256;
const CHECK_CACHE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub struct Salvaged {
    /// The ledger after the newest entry of the log.
    pub image: LedgerImage,
    /// The newest entry that the member had recorded as committed.
    pub committed: Option<LogIndex>,
}

#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    #[error(transparent)]
    Start(#[from] StartError),
    /// The files contain no ledger.
    #[error(transparent)]
    Image(#[from] ImageError),
}

impl From<StoreError> for SalvageError {
    fn from(error: StoreError) -> Self {
        Self::Start(error.into())
    }
}

/// Reads the files in `directory`, by way of copies in the empty directory `work`. Blocks.
///
/// # Errors
/// A node uses the files, they are damaged or missing, or they contain no ledger.
pub fn salvage(directory: &Path, work: &Path) -> Result<Salvaged, SalvageError> {
    refuse_unfinished_restore(directory)?;
    copy_files(directory, work)?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().build().map_err(StartError::Thread)?;
    let Some(node) = StoreIdentity::prepare(work)?.node else {
        return Err(ImageError::NoCluster.into());
    };
    let mut log = LogStore::open(&work.join("raft.redb"), node, NO_LIMITS)?;
    // Nothing reads the events.
    let (sink, _events) = state_machine::channel(1);
    let mut machine = StateMachine::open(work, SNAPSHOT_BYTES_MAX, sink)?;
    let progress = log.progress();
    let committed = progress.committed().map(|id| LogIndex(id.index));
    let stored = |error: openraft::StorageError<_>| StartError::Raft(error.to_string());
    runtime.block_on(async {
        loop {
            let next = machine.applied().next_index();
            if progress.purged().next_index() > next {
                let detail =
                    format!("it ends before entry {next}, but the log has purged what follows");
                let file = directory.join("ledger.redb");
                return Err(StartError::Store(StoreError::Inconsistent { file, detail }));
            }
            let entries =
                log.try_get_log_entries(next..next + ENTRIES_AT_A_TIME).await.map_err(stored)?;
            if entries.is_empty() {
                return Ok(());
            }
            machine.apply(entries).await.map_err(stored)?;
        }
    })?;
    let image = LedgerImage::new(machine.freeze()?, progress.cluster())?;
    Ok(Salvaged { image, committed })
}

fn copy_files(from: &Path, to: &Path) -> Result<(), StoreError> {
    let log = from.join("raft.redb");
    let changed = || fs::metadata(&log).and_then(|file| file.modified());
    let changed_before = changed().map_err(file_error(&log, "reading"))?;
    for name in ["raft.redb", "ledger.redb"] {
        let file = from.join(name);
        // The file stays open while it is copied, so that no node starts on it. This is impossible
        // for a file that was not closed properly. No node uses such a file, because then the error
        // would be `InUse`.
        let _held = match DatabaseFile::open_for_reading(&file, CHECK_CACHE_BYTES) {
            Err(StoreError::NotClosed { .. }) => None,
            opened => Some(opened?),
        };
        fs::copy(&file, to.join(name)).map_err(file_error(&file, "copying"))?;
    }
    // A data folder may have no journal.
    let journal = from.join("raft.journal");
    if journal.exists() {
        fs::copy(&journal, to.join("raft.journal")).map_err(file_error(&journal, "copying"))?;
    }
    // Every start of a node changes this file.
    if changed().map_err(file_error(&log, "reading"))? != changed_before {
        return Err(StoreError::InUse { file: log });
    }
    let snapshots = from.join("snapshots");
    if !snapshots.exists() {
        return Ok(());
    }
    let copies = to.join("snapshots");
    fs::create_dir_all(&copies).map_err(file_error(&copies, "creating"))?;
    for entry in fs::read_dir(&snapshots).map_err(file_error(&snapshots, "reading"))? {
        let entry = entry.map_err(file_error(&snapshots, "reading"))?;
        let file = entry.path();
        if file.extension().is_some_and(|extension| extension == "zkpsnap") {
            fs::copy(&file, copies.join(entry.file_name()))
                .map_err(file_error(&file, "copying"))?;
        }
    }
    Ok(())
}
