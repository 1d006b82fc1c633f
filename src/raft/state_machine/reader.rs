//! Read access to the applied ledger from outside of the state machine: to the ledger in memory, to
//! bodies that are not in the file yet, and to the file.

use super::{Core, FrozenLedger, Pending};
use crate::files::file_error;
use crate::state_hash::StateHash;
use crate::types::{SnapshotMeta, StoreError, StoredMembership};
use parking_lot::{Mutex, RwLock};
use std::fs::File;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use zkpnet_ledger::{BodyKey, Digest, Ledger, LogIndex, RulesVersion};

/// Reads the ledger from any thread. It keeps no file open, so bodies cannot be read after a
/// shutdown.
#[derive(Clone, Debug)]
pub(crate) struct LedgerReader {
    pub(super) ledger: Arc<RwLock<Ledger>>,
    pub(super) rules: Arc<AtomicU32>,
    pub(super) hash: Arc<Mutex<StateHash>>,
    pub(super) pending: Pending,
    pub(super) membership: Arc<Mutex<StoredMembership>>,
    pub(super) store: Weak<Core>,
    pub(super) failure: Arc<OnceLock<String>>,
    pub(super) path: std::path::PathBuf,
}

impl LedgerReader {
    pub(crate) fn with<R>(&self, read: impl FnOnce(&Ledger) -> R) -> R {
        read(&self.ledger.read())
    }

    pub(crate) fn rules(&self) -> RulesVersion {
        RulesVersion(self.rules.load(Ordering::Acquire))
    }

    /// Reads a body that belongs to the ledger that [`Self::with`] shows. Blocks.
    pub(crate) fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        if let Some(body) = self.unwritten_body(key) {
            return Ok(body);
        }
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        core.store.body(key)
    }

    /// Like [`Self::body`], but only for changes that are not in the file yet. The ledger is ahead
    /// of its file, and the difference is in memory.
    pub(crate) fn unwritten_body(&self, key: BodyKey) -> Option<Option<Vec<u8>>> {
        let pending = self.pending.lock();
        let body = pending.iter().rev().find_map(|set| set.pending_body(key))?;
        Some(body.map(<[u8]>::to_vec))
    }

    /// A fixed view of everything that is applied now. Blocks.
    pub(crate) fn freeze(&self) -> Result<FrozenLedger, StoreError> {
        self.store.upgrade().ok_or_else(|| self.closed())?.freeze()
    }

    /// Checks a received snapshot and publishes it durably. Returns the snapshot that is then
    /// published, which may be a newer one.
    pub(crate) async fn publish(
        &self,
        meta: SnapshotMeta,
        received: File,
    ) -> Result<(SnapshotMeta, File), StoreError> {
        let reader = self.clone();
        let publish = move || {
            let core = reader.store.upgrade().ok_or_else(|| reader.closed())?;
            let (meta, path) = core.publish_received(&meta, &received)?;
            let file = File::open(&path).map_err(file_error(&path, "opening"))?;
            Ok((meta, file))
        };
        tokio::task::spawn_blocking(publish).await.unwrap_or_else(|_| Err(self.closed()))
    }

    /// The newest membership that was applied here, and so committed by a majority.
    pub(crate) fn membership(&self) -> StoredMembership {
        self.membership.lock().clone()
    }

    /// The newest applied entry, and the ledger's hash after it.
    pub(crate) fn state_hash(&self) -> Option<(LogIndex, Digest)> {
        self.hash.lock().newest()
    }

    /// The ledger's hash after an entry that was applied here recently.
    pub(crate) fn state_hash_at(&self, index: LogIndex) -> Option<Digest> {
        self.hash.lock().at(index)
    }

    /// See [`crate::open_file::OpenFile::is_lost`].
    pub(crate) fn is_file_lost(&self) -> bool {
        let core = self.store.upgrade();
        core.is_some_and(|core| core.store.file.open_file.iter().any(|file| file.lock().is_lost()))
    }

    /// The file of the current snapshot, if it was deleted. Blocks.
    pub(crate) fn missing_snapshot(&self) -> Option<std::path::PathBuf> {
        self.store.upgrade()?.snapshots.missing()
    }

    /// The size of the current snapshot, or 0. Blocks.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        let current = self.store.upgrade().and_then(|core| core.snapshots.current());
        current.and_then(|(_, file)| file.metadata().ok()).map_or(0, |file| file.len())
    }

    /// Makes the file grow less, at the cost of more fsyncs.
    pub(crate) fn set_disk_low(&self, is_low: bool) {
        self.store.upgrade().inspect(|core| core.is_disk_low.store(is_low, Ordering::Relaxed));
    }

    /// The part of the file that everything applied uses. Blocks.
    pub(crate) fn used_bytes(&self) -> Result<u64, StoreError> {
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        core.catch_up()?;
        core.store.file.used_bytes()
    }

    /// Shrinks the file to that part. Returns whether it could. Blocks.
    pub(crate) fn compact(&self) -> Result<bool, StoreError> {
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        let is_done = core.store.file.compact()?;
        // This saves the allocator's state again.
        core.store.flush()?;
        Ok(is_done)
    }

    /// Why applying stopped, if it failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.get().cloned()
    }

    /// The error for a read after the shutdown.
    pub(crate) fn closed(&self) -> StoreError {
        StoreError::Closed { file: self.path.clone() }
    }

    /// Whether the files are no longer in use.
    pub(crate) fn is_closed(&self) -> bool {
        self.store.strong_count() == 0
    }
}

#[cfg(test)]
impl LedgerReader {
    /// Blocks all other writes to the file until the result is dropped.
    pub(crate) fn block_writes(&self) -> Option<redb::WriteTransaction> {
        self.store.upgrade()?.store.file.begin_write(redb::Durability::None).ok()
    }

    /// Makes the hash differ, as if there were a record that no other replica has.
    pub(crate) fn disturb(&self) {
        self.hash.lock().change(b"no key", Some(b"wrong"));
    }
}
