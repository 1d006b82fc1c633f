//! Room on the disk. A file's whole size is reserved before its first byte is written. So one that
//! cannot fit is refused at once, and no file takes the space that the log needs.

use super::sweep::{Entry, Name};
use super::{CHUNK_BYTES_MAX, FileError, Store};
use std::fs::File;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};
use zkpnet_base::telemetry::disk_space;
use zkpnet_ledger::Digest;
use zkpnet_system::{allocate, allocated_bytes};

/// An incomplete file that got no piece for this long is deleted when room is short.
const IDLE_AFTER: Duration = Duration::from_secs(60);

impl Store {
    /// Makes the store leave this many bytes of its disk free. Uploads leave `margin` more, so that
    /// they do not stop the submission of tasks.
    pub fn keep_free(&self, bytes: u64, margin: u64) {
        self.shared.margin_bytes.store(margin, Ordering::Relaxed);
        self.shared.free_bytes_min.store(bytes, Ordering::Relaxed);
    }

    /// Makes the store a cache of at most so many bytes. Before it takes a file, it evicts the
    /// least recently used ones that are not pinned. Pinned files may exceed the limit.
    pub fn limit_as_cache(&self, bytes_max: u64) {
        *self.shared.cache_bytes_max.lock() = Some(bytes_max);
    }

    pub fn is_cache(&self) -> bool {
        self.shared.cache_bytes_max.lock().is_some()
    }

    /// Marks a file as used now, so that a cache evicts it last.
    pub fn renew(&self, digest: &Digest) {
        let file = File::options().append(true).open(self.path(digest));
        // If this fails, the file keeps its age, and is only evicted sooner.
        let _ = file.and_then(|file| file.set_modified(SystemTime::now()));
    }

    /// How many more bytes the disk takes.
    fn free_bytes(&self) -> u64 {
        let space = self.folder.ancestors().find_map(disk_space);
        let kept_free = self.shared.free_bytes_min.load(Ordering::Relaxed);
        space.map_or(u64::MAX, |space| space.free_bytes.saturating_sub(kept_free))
    }

    /// The size of the largest upload that the disk takes.
    pub fn upload_free_bytes(&self) -> u64 {
        self.free_bytes().saturating_sub(self.shared.margin_bytes.load(Ordering::Relaxed))
    }

    /// Like [`Self::make_space`], for an upload.
    pub fn make_space_for_upload(&self, bytes: u64) -> Result<(), FileError> {
        let margin = self.shared.margin_bytes.load(Ordering::Relaxed);
        self.make_space(bytes.saturating_add(margin)).map_err(|error| match error {
            FileError::NoSpace { free_bytes, keeps_reserve, .. } => FileError::NoSpace {
                bytes,
                free_bytes: free_bytes.saturating_sub(margin),
                keeps_reserve,
            },
            other => other,
        })
    }

    /// Deletes what can be spared until the disk takes so many more bytes: incomplete files that
    /// are not being sent, blobs that the bucket has, and in a cache every file that is not pinned.
    pub fn make_space(&self, bytes: u64) -> Result<(), FileError> {
        let cache_bytes_max = *self.shared.cache_bytes_max.lock();
        if cache_bytes_max.is_none() && self.free_bytes() >= bytes {
            return Ok(());
        }
        let sweep = self.begin_sweep();
        let mut entries = self.entries()?;
        entries.retain(|entry| {
            let is_incomplete = matches!(entry.name, Name::Part(..) | Name::Draft);
            cache_bytes_max.is_some()
                || is_incomplete && self.is_idle(entry)
                || self.copy(entry).is_some()
        });
        let about = |entry: &Entry| entry.path.metadata().ok();
        entries
            .sort_by_cached_key(|entry| about(entry).and_then(|metadata| metadata.modified().ok()));
        let size = |entry: &Entry| about(entry).map_or(0, |about| about.len());
        let mut total = entries.iter().map(size).fold(bytes, u64::saturating_add);
        for entry in &entries {
            if self.free_bytes() >= bytes && cache_bytes_max.is_none_or(|max| total <= max) {
                break;
            }
            let entry_bytes = size(entry);
            if sweep.delete(entry)? {
                total = total.saturating_sub(entry_bytes);
            }
        }
        let keeps_reserve = self.shared.free_bytes_min.load(Ordering::Relaxed) > 0;
        match self.free_bytes() {
            free_bytes if free_bytes < bytes => {
                Err(FileError::NoSpace { bytes, free_bytes, keeps_reserve })
            }
            _ => Ok(()),
        }
    }

    fn is_idle(&self, entry: &Entry) -> bool {
        let state = self.shared.state.lock();
        state.written_at.get(&entry.path).is_none_or(|at| at.elapsed() > IDLE_AFTER)
    }

    /// Makes sure that the file can grow to `total` bytes.
    pub(super) fn reserve(&self, file: &File, total: u64) -> Result<(), FileError> {
        let more = total.saturating_sub(allocated_bytes(file));
        if more == 0 {
            return Ok(());
        }
        let _one_at_a_time = self.shared.reserving.lock();
        self.make_space(more)?;
        // A smaller file is written at once.
        if total > CHUNK_BYTES_MAX as u64 {
            // The file system then counts the reservation, also across restarts. Where it cannot,
            // the room is checked again for every piece.
            allocate(file, total);
        }
        Ok(())
    }
}
