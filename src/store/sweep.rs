//! Lists the files of the store, and deletes those that a caller found to be unneeded.

use super::{FileError, Store, damaged_path, failed};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::Arc;
use zkpnet_ledger::{Digest, TenantId};

/// What a file's name says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    Complete(Digest),
    /// The beginning of a blob, with its sender.
    Part(Digest, TenantId),
    Damaged(Digest),
    Draft,
}

impl Name {
    /// `None` for a file that the store did not write.
    fn parse(name: &str) -> Option<Self> {
        let digest = |text: &str| text.parse::<Digest>().ok();
        Some(match *name.split('.').collect::<Vec<_>>() {
            [name] => Self::Complete(digest(name)?),
            [name, "damaged"] => Self::Damaged(digest(name)?),
            [name, "part"] => match digest(name) {
                Some(digest) => Self::Part(digest, TenantId::DEFAULT),
                None => uuid::Uuid::try_parse(name).ok().map(|_| Self::Draft)?,
            },
            [name, tenant, "part"] => Self::Part(digest(name)?, TenantId(tenant.parse().ok()?)),
            _ => return None,
        })
    }

    pub const fn digest(self) -> Option<Digest> {
        match self {
            Self::Complete(digest) | Self::Part(digest, _) | Self::Damaged(digest) => Some(digest),
            Self::Draft => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub name: Name,
    pub(super) path: PathBuf,
}

/// The files of the store at one time, with the right to delete them.
pub struct Listing {
    pub sweep: Sweep,
    pub entries: Vec<Entry>,
}

/// Deletes files, except those that were pinned at any time since it began.
///
/// A blob can be staged again after a caller has read that it is released. Its copy is pinned while
/// it is acknowledged. So that either happened before the sweep began and the caller has read the
/// staging, or the sweep knows of it.
pub struct Sweep {
    store: Store,
    pinned: Arc<Mutex<BTreeSet<Digest>>>,
}

impl Store {
    /// Lists the files. Read the ledger afterwards to decide about them.
    pub fn list(&self) -> Result<Listing, FileError> {
        Ok(Listing { sweep: self.begin_sweep(), entries: self.entries()? })
    }

    pub(super) fn begin_sweep(&self) -> Sweep {
        let mut state = self.shared.state.lock();
        let pinned = Arc::new(Mutex::new(state.pins.keys().copied().collect()));
        state.sweeps.retain(|sweep| sweep.strong_count() > 0);
        state.sweeps.push(Arc::downgrade(&pinned));
        Sweep { store: self.clone(), pinned }
    }

    pub(super) fn entries(&self) -> Result<Vec<Entry>, FileError> {
        let found = match fs::read_dir(&self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            found => found.map_err(failed("list", &self.folder))?,
        };
        let mut entries = Vec::new();
        for entry in found {
            let entry = entry.map_err(failed("list", &self.folder))?;
            let name = entry.file_name().to_str().and_then(Name::parse);
            entries.extend(name.map(|name| Entry { name, path: entry.path() }));
        }
        Ok(entries)
    }

    /// Deletes what a cache has of a blob that will not be needed again, unless it is pinned. Does
    /// nothing in a coordinator's store.
    pub fn evict(&self, digest: Digest) -> Result<(), FileError> {
        if !self.is_cache() {
            return Ok(());
        }
        let path = self.path(&digest);
        let from = TenantId::DEFAULT;
        let entries = [
            Entry { name: Name::Part(digest, from), path: self.part(&digest, from.0) },
            Entry { name: Name::Damaged(digest), path: damaged_path(&path) },
            Entry { name: Name::Complete(digest), path },
        ];
        let sweep = self.begin_sweep();
        entries.iter().try_for_each(|entry| sweep.delete(entry).map(drop))
    }

    /// Evicts the blobs, complete or not, whose first bytes are accepted.
    pub fn evict_by_head(&self, accepts: impl Fn(&[u8]) -> bool) -> Result<(), FileError> {
        for entry in self.entries()? {
            let mut head = Vec::new();
            let read =
                File::open(&entry.path).and_then(|file| file.take(64).read_to_end(&mut head));
            if let Some(digest) = entry.name.digest().filter(|_| read.is_ok() && accepts(&head)) {
                self.evict(digest)?;
            }
        }
        Ok(())
    }
}

impl Sweep {
    /// Whether a blob was pinned at any time since the sweep began.
    fn has_seen_pinned(&self, digest: Digest) -> bool {
        self.pinned.lock().contains(&digest)
    }

    /// Returns whether the file was deleted.
    pub fn delete(&self, entry: &Entry) -> Result<bool, FileError> {
        // Deleting a large file takes long. An open file keeps its blocks until it is closed, which
        // happens after the lock is released.
        let file = File::open(&entry.path).ok();
        let is_locked =
            |file: &File| matches!(zkpnet_system::try_lock(file), Err(TryLockError::WouldBlock));
        let is_cache = self.store.is_cache();
        let mut state = self.store.shared.state.lock();
        let is_in_use = state.writing.contains(&entry.path)
            || match entry.name {
                Name::Draft => file.as_ref().is_some_and(is_locked),
                // In a cache it is never the last copy, and its replacement may need the room.
                Name::Damaged(_) if is_cache => false,
                Name::Complete(_) if state.held.strong_count() > 0 => true,
                name => name.digest().is_some_and(|digest| self.has_seen_pinned(digest)),
            };
        if is_in_use {
            return Ok(false);
        }
        state.written_at.remove(&entry.path);
        match fs::remove_file(&entry.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            removed => removed.map(|()| true).map_err(failed("delete", &entry.path)),
        }
    }
}
