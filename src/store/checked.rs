//! Checks stored blobs against their digests. A damaged one is set aside, so that it counts as
//! missing and is fetched again.

use super::hash::{Hasher, hash_file};
use super::key_file::KEY_BYTES_MAX;
use super::{FileError, Pin, Store, damaged_path, failed, length_of, open_file};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{BlobId, BlobKind};
use zkpnet_system::{BAD_SECTOR, FileId};

/// See [`Store::is_recent`].
const RECENT: Duration = Duration::from_secs(60);
/// After so many blobs, all checks are forgotten. That only costs another read of each.
const RECENT_MAX: usize = 4096;

/// What the store has of a blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holding {
    /// It is complete, with this size. Its digest was right when it was last checked.
    Here(u64),
    Missing,
    Damaged,
}

/// A check that proceeds in steps, so that it can be slow.
pub struct Scrub {
    id: BlobId,
    pin: Pin,
    path: PathBuf,
    file: File,
    hasher: Hasher,
}

impl Store {
    pub fn holding(&self, id: BlobId) -> Holding {
        let path = self.content_path(id);
        match length_of(&path) {
            Some(bytes) => Holding::Here(bytes),
            None if damaged_path(&path).exists() || self.has_pair_aside(id) => Holding::Damaged,
            None => Holding::Missing,
        }
    }

    /// Checks a blob against its digest, and pins it.
    pub fn open(&self, id: BlobId) -> Result<Pin, FileError> {
        let mut scrub = self.scrub(id)?;
        scrub.pin.note_sound();
        while !scrub.step(u64::MAX)? {}
        Ok(scrub.pin)
    }

    /// Whether a blob is here and has its digest. Unlike [`Self::open`], this changes nothing.
    pub fn has_sound(&self, id: BlobId) -> bool {
        let found = hash_file(id.kind, &self.content_path(id));
        found.is_ok_and(|found| found == id.digest) && !self.has_damaged_manifest(id)
    }

    /// Like [`Self::open`], but a file that [`Self::is_recent`] is not read again. Otherwise each
    /// step from an upload to the first task would hash it, as would each repeated request.
    pub fn open_unless_recent(&self, id: BlobId) -> Result<Pin, FileError> {
        let mut pin = self.pin(id.digest);
        pin.note_sound();
        if !self.is_recent(id) {
            let changed = modified(&self.content_path(id));
            self.open(id)?;
            self.note_checked(id, changed);
        }
        Ok(pin)
    }

    /// Whether a blob had its digest within the last minute, and has not changed since.
    pub fn is_recent(&self, id: BlobId) -> bool {
        let checked = self.shared.state.lock().checked.get(&id).copied();
        checked.is_some_and(|(at, changed)| {
            at.elapsed() < RECENT && Some(changed) == modified(&self.content_path(id))
        })
    }

    /// `changed` is the time of modification that the blob had before it was read.
    pub(super) fn note_checked(&self, id: BlobId, changed: Option<SystemTime>) {
        let checked = &mut self.shared.state.lock().checked;
        if checked.len() >= RECENT_MAX {
            checked.clear();
        }
        checked.extend(changed.map(|changed| (id, (Instant::now(), changed))));
    }

    /// Checks a file that was set aside once more, and puts it back if it is sound. This happens
    /// once for each file and process. Returns whether the file is back.
    pub fn reconsider(&self, id: BlobId) -> bool {
        let path = damaged_path(&self.path(&id.digest));
        self.shared.state.lock().reconsidered.insert(id.digest)
            && hash_file(id.kind, &path).is_ok_and(|found| found == id.digest)
            && zkpnet_system::open_for_maintenance(&path)
                .is_ok_and(|file| self.put_in_place(id.digest, &path, &file).is_ok())
    }

    pub fn scrub(&self, id: BlobId) -> Result<Scrub, FileError> {
        let pin = self.pin(id.digest);
        let path = self.content_path(id);
        if self.has_damaged_manifest(id) {
            return Err(self.set_aside(id, &path));
        }
        let file = open_file(&id.digest, &path)?;
        Ok(Scrub { id, pin, path, file, hasher: Hasher::new(id.kind) })
    }

    /// Whether a blob is sound as one of the other kind. Clients can name any digest, and a name
    /// does not show its kind.
    fn is_of_other_kind(&self, id: BlobId, path: &Path) -> bool {
        let other = match id.kind {
            BlobKind::File => BlobKind::BellmanKey,
            BlobKind::BellmanKey => BlobKind::File,
        };
        let may_be = other == BlobKind::File || length_of(path) <= Some(KEY_BYTES_MAX);
        may_be && hash_file(other, path).is_ok_and(|found| found == id.digest)
    }

    /// The file is kept until a sound copy arrives, because the fault may be in the memory or the
    /// cable, and this may be the last copy.
    fn set_aside(&self, id: BlobId, path: &Path) -> FileError {
        tracing::error!(file = %path.display(), "a file is damaged, and is set aside");
        self.shared.state.lock().reconsidered.remove(&id.digest);
        table::FILES_DAMAGED.counter(&[]).increment(1);
        if path != self.path(&id.digest) {
            self.set_manifest_aside(&id.digest);
        }
        match zkpnet_system::rename(path, &damaged_path(path)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => failed("rename", path)(error),
            _ => FileError::Damaged(id.digest),
        }
    }
}

impl Pin {
    /// Notes that the file is sound as it is now, for [`Self::confirm`].
    pub fn note_sound(&mut self) {
        self.sound = modified(&self.path());
    }

    /// Checks a file again if it may have changed since its last check. Call this after a read
    /// whose result is kept, because the file can be damaged between the check and the read.
    pub fn confirm(&self) -> Result<(), FileError> {
        if self.sound.is_some() && self.sound == modified(&self.path()) {
            return Ok(());
        }
        self.store.open(BlobId::file(self.digest())).map(drop)
    }
}

impl Scrub {
    /// Reads up to so many more bytes. Returns whether the blob is now known to be sound.
    pub fn step(&mut self, bytes_max: u64) -> Result<bool, FileError> {
        let store = &self.pin.store;
        let name = self.id.digest;
        match self.hasher.read((&self.file).take(bytes_max)) {
            Ok(read) if read == bytes_max => return Ok(false),
            Ok(_) if self.hasher.digest() == name => return Ok(true),
            Ok(_) if store.is_of_other_kind(self.id, &self.path) => {
                return Err(FileError::NotFound(name));
            }
            Ok(_) => {}
            // A sector that the disk cannot read is damage, too.
            Err(error) if error.raw_os_error() == Some(BAD_SECTOR) => {}
            Err(error) => return Err(failed("read", &self.path)(error)),
        }
        match is_at(&self.file, &self.path) {
            true => Err(store.set_aside(self.id, &self.path)),
            // It was repaired while this check read the earlier copy.
            false => Err(FileError::Damaged(name)),
        }
    }
}

pub(super) fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|about| about.modified()).ok()
}

/// Whether the path still names this open file.
fn is_at(file: &File, path: &Path) -> bool {
    FileId::of(file).ok() == FileId::at(path).ok()
}
