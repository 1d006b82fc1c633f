//! Installs a snapshot from the leader as this node's ledger. The snapshot is published first. If
//! the process crashes in between, the next start installs it.

use super::{Core, State};
use crate::ledger_store::Progress;
use crate::snapshot::{SnapshotDirectory, SnapshotReader};
use crate::state_hash::StateHash;
use crate::types::{LogId, SnapshotMeta, StoreError};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Instant;
use zkpnet_ledger::{Ledger, LogIndex};

/// The snapshot that an earlier process has received and not installed, with its ledger. `applied`
/// is the newest entry in the ledger's file.
pub(super) fn unfinished(
    snapshots: &SnapshotDirectory,
    applied: Option<LogId>,
) -> Result<Option<(PathBuf, SnapshotMeta, Ledger)>, StoreError> {
    let newer = snapshots.current().filter(|(meta, _)| meta.last_log_id > applied);
    let Some((_, path)) = newer else { return Ok(None) };
    match SnapshotReader::open(&path).and_then(SnapshotReader::validate) {
        Ok((meta, ledger)) => Ok(Some((path, meta, ledger))),
        Err(error) => snapshots.set_aside(&path, &error).map(|()| None),
    }
}

impl Core {
    /// Checks a received snapshot and publishes it durably. Returns the snapshot that is then
    /// published, which may be a newer one.
    pub(super) fn publish_received(
        &self,
        meta: &SnapshotMeta,
        received: &File,
    ) -> Result<(SnapshotMeta, PathBuf), StoreError> {
        let part = self.snapshots.copy(received)?;
        let reader = SnapshotReader::open(&part).and_then(|reader| {
            if reader.meta() == meta {
                // The node serves its old ledger until the new one is built. If it is killed for
                // the memory of both, the next start installs the snapshot without the old one.
                return Ok((self.snapshots.keep(&part, meta)?, reader));
            }
            let detail = format!("it holds {}, and was announced as {meta}", reader.meta());
            Err(StoreError::Snapshot { file: part.clone(), detail })
        });
        let (file, reader) = reader.inspect_err(|_| drop(std::fs::remove_file(&part)))?;
        let (_, ledger) = reader.validate().inspect_err(|_| drop(std::fs::remove_file(&file)))?;
        let published = self.snapshots.publish(&file, meta)?;
        if published.0 == *meta {
            *self.received.lock() = Some((meta.clone(), ledger));
        }
        Ok(published)
    }

    /// Makes a received snapshot the ledger. The snapshot is published already, unless openraft
    /// itself has received it.
    pub(super) fn install(&self, meta: &SnapshotMeta, received: &File) -> Result<(), StoreError> {
        let began = Instant::now();
        let published = self.snapshots.current().filter(|(published, _)| published == meta);
        let (_, path) = match published {
            Some(published) => published,
            None => self.publish_received(meta, received)?,
        };
        let checked = self.received.lock().take().filter(|(checked, _)| checked == meta);
        let (meta, ledger) = match checked {
            Some(checked) => checked,
            None => SnapshotReader::open(&path)?.validate()?,
        };
        self.take_over(&path, meta, ledger)?;
        self.times.install.record(began.elapsed());
        Ok(())
    }

    /// Replaces the ledger, on disk and in memory, with a snapshot and the ledger that was read
    /// from it.
    pub(super) fn take_over(
        &self,
        path: &Path,
        meta: SnapshotMeta,
        ledger: Ledger,
    ) -> Result<(), StoreError> {
        let progress = Progress { applied: meta.last_log_id, membership: meta.last_membership };
        let mut state = self.state.lock();
        self.has_failed.store(true, Ordering::Release);
        let mut snapshot = SnapshotReader::open(path)?;
        self.store.replace(&mut || snapshot.next_item(), &progress)?;
        self.pending.lock().clear();
        self.rules.store(ledger.rules().0, Ordering::Release);
        // Freeing a large ledger takes long, so no lock is held for it. That comes before the new
        // hash takes its memory.
        let old = std::mem::replace(&mut *self.ledger.write(), ledger);
        drop(old);
        let index = progress.applied.map(|id| LogIndex(id.index));
        let hash = StateHash::compute(&self.ledger.read(), index)?;
        let old = std::mem::replace(&mut *self.hash.lock(), hash);
        drop(old);
        self.membership.lock().clone_from(&progress.membership);
        // The replaced ledger may have had inputs that are deleted in this one.
        *state = State { progress, deletions: state.deletions + 1, ..State::default() };
        self.note_end();
        drop(state);
        self.events.gap();
        Ok(())
    }
}
