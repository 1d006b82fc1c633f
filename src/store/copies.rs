//! A coordinator's disk as a cache of the bucket. Only a blob that the bucket has is evicted.

use super::sweep::{Entry, Name};
use super::{FileError, State, Store, length_of};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zkpnet_ledger::Digest;

/// The blobs that the bucket has.
#[derive(Debug, Default)]
pub(super) struct Copies {
    bytes: BTreeMap<Digest, u64>,
    /// When each blob on the disk was last pinned, or first seen.
    used_at: BTreeMap<Digest, Instant>,
}

impl State {
    pub(super) fn note_use(&mut self, digest: Digest) {
        if let Some(at) = self.copies.used_at.get_mut(&digest) {
            *at = Instant::now();
        }
    }
}

impl Store {
    /// Learns which blobs the bucket has, with their sizes. Then evicts the least recently used of
    /// them, until at most `bytes_max` are left. A blob that was used within `idle` stays, because
    /// a download asks for it piece by piece.
    pub fn trim_copies(
        &self,
        in_bucket: BTreeMap<Digest, u64>,
        bytes_max: u64,
        idle: Duration,
    ) -> Result<(), FileError> {
        self.shared.state.lock().copies.bytes = in_bucket;
        let sweep = self.begin_sweep();
        let entries = self.entries()?;
        let copies = entries.iter().filter_map(|entry| Some((entry, self.copy(entry)?)));
        let mut copies: Vec<(&Entry, (Digest, u64))> = copies.collect();
        let used_at = {
            let mut state = self.shared.state.lock();
            let earlier = std::mem::take(&mut state.copies.used_at);
            let at = |digest| (digest, earlier.get(&digest).copied().unwrap_or_else(Instant::now));
            state.copies.used_at = copies.iter().map(|(_, (digest, _))| at(*digest)).collect();
            state.copies.used_at.clone()
        };
        copies.sort_by_key(|(_, (digest, _))| used_at.get(digest).copied());
        let mut total: u64 = copies.iter().map(|(_, (_, bytes))| bytes).sum();
        for (entry, (digest, bytes)) in copies {
            let is_idle = used_at.get(&digest).is_some_and(|at| at.elapsed() >= idle);
            if total > bytes_max && is_idle && sweep.delete(entry)? {
                total -= bytes;
            }
        }
        Ok(())
    }

    /// No blob is evicted from now on.
    pub fn forget_copies(&self) {
        self.shared.state.lock().copies = Copies::default();
    }

    /// The digest and the size, if this is a blob that the bucket has, too.
    pub(super) fn copy(&self, entry: &Entry) -> Option<(Digest, u64)> {
        let Name::Complete(digest) = entry.name else { return None };
        let bytes = self.shared.state.lock().copies.bytes.get(&digest).copied()?;
        (length_of(&entry.path) == Some(bytes)).then_some((digest, bytes))
    }
}
