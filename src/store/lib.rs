//! The store: this node's blobs. A blob is a proving key, a file of a circuit, or a large input. It
//! is named by its digest, so its sender need not be trusted.
//!
//! The store moves bytes and decides nothing. On a coordinator the ledger says which blobs are
//! needed (`src/actors/coordinator/files/`). On a worker the store is a cache. With a [`bucket`], a
//! coordinator's disk is one, too.
//!
//! | name | content |
//! |---|---|
//! | `DIGEST` | a complete blob, which was checked and fsynced before it got this name |
//! | `DIGEST.part`, `DIGEST.TENANT.part` | the beginning of a blob, where a transfer continues |
//! | `UUID.part` | a blob that this node is making |
//! | `DIGEST.damaged` | a blob that no longer has its digest |
//!
//! The store also reads the keys that the last release and operators put into `storage.keys_dir`
//! (`old_keys.rs`).
//!
//! All functions of [`Store`] do blocking file I/O, so callers need a thread of their own for them.

pub mod bucket;
mod checked;
mod claims;
mod copies;
mod free_space;
mod hash;
mod incoming;
mod key_file;
mod keys;
mod lacking;
mod old_keys;
mod outgoing;
mod presence;
mod sweep;
#[cfg(test)]
mod tests;

pub use self::checked::Holding;
pub use self::hash::sha256;
pub use self::incoming::Draft;
pub use self::keys::SENT_KEY_BYTES_MAX;
pub use self::old_keys::digest_of_sent_key;
pub use self::outgoing::Outgoing;
pub use self::presence::Presence;
pub use self::sweep::{Entry, Listing, Name};
pub use zkpnet_proof::{FILE_BYTES_CEILING, FILE_BYTES_MAX, FileError};

use parking_lot::{Condvar, Mutex};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::{Instant, SystemTime};
use zkpnet_ledger::{BlobId, Digest};

/// The size of the largest piece.
pub const CHUNK_BYTES_MAX: usize = 8 << 20;
/// The size of the largest piece that a client downloads. Many slow clients can have one each.
pub const DOWNLOAD_BYTES_MAX: usize = 256 << 10;

/// How much of a file is here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The next piece must begin at this byte.
    Partial(u64),
    /// The whole file is here, with this size.
    Complete(u64),
}

/// Clones share their state.
#[derive(Clone, Debug)]
pub struct Store {
    folder: PathBuf,
    /// `storage.keys_dir`.
    keys_dir: PathBuf,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    /// Signals that a path has left [`State::writing`].
    written: Condvar,
    /// Held while room is reserved, so that no two files count on the same free space.
    reserving: Mutex<()>,
    /// See [`Store::keep_free`].
    free_bytes_min: AtomicU64,
    margin_bytes: AtomicU64,
    /// See [`Store::limit_as_cache`]. `None` unless the store is a cache.
    cache_bytes_max: Mutex<Option<u64>>,
}

#[derive(Debug, Default)]
struct State {
    pins: BTreeMap<Digest, usize>,
    /// For each running [`sweep::Sweep`], the blobs that were pinned at some time since it began.
    sweeps: Vec<Weak<Mutex<BTreeSet<Digest>>>>,
    /// The incomplete files to which a thread is writing.
    writing: BTreeSet<PathBuf>,
    /// When this process last wrote to each incomplete file.
    written_at: BTreeMap<PathBuf, Instant>,
    /// See [`Store::is_recent`]: when each file was checked, and had last changed.
    checked: BTreeMap<BlobId, (Instant, SystemTime)>,
    /// See [`Store::reconsider`].
    reconsidered: BTreeSet<Digest>,
    /// See [`Store::hold`].
    held: Weak<()>,
    copies: copies::Copies,
}

/// Keeps a blob from being deleted, until it is dropped.
#[derive(Debug)]
pub struct Pin {
    store: Store,
    digest: Digest,
    /// The time of modification that the file had when it was known to be sound.
    sound: Option<std::time::SystemTime>,
}

impl Pin {
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// The path of a file. A key in bellman's format may be elsewhere.
    pub fn path(&self) -> PathBuf {
        self.store.path(&self.digest)
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        let mut state = self.store.shared.state.lock();
        state.note_use(self.digest());
        match state.pins.get_mut(&self.digest) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(state.pins.remove(&self.digest)),
        }
    }
}

impl Store {
    /// A store in this folder, which is created for the first file.
    #[must_use]
    pub fn at(folder: impl Into<PathBuf>) -> Store {
        let folder = folder.into();
        Store { keys_dir: folder.clone(), folder, shared: Arc::default() }
    }

    /// The store in a node's `storage.keys_dir`. Creates that folder if it does not exist.
    ///
    /// # Errors
    /// Fails if the folder cannot be created.
    pub fn in_keys_dir(keys_dir: impl Into<PathBuf>) -> Result<Store, FileError> {
        let keys_dir = keys_dir.into();
        zkpnet_system::git::create_ignored(&keys_dir, |folder| fs::create_dir_all(folder))
            .map_err(failed("create", &keys_dir))?;
        Ok(Store { folder: keys_dir.join("circuits"), keys_dir, shared: Arc::default() })
    }

    /// A store with the same `storage.keys_dir`, whose blobs are in another folder.
    #[must_use]
    pub fn moved_to(&self, folder: impl Into<PathBuf>) -> Store {
        Store { keys_dir: self.keys_dir.clone(), ..Store::at(folder) }
    }

    /// Keeps a blob from being deleted, whether it is here yet or not.
    pub fn pin(&self, digest: Digest) -> Pin {
        let mut state = self.shared.state.lock();
        *state.pins.entry(digest).or_default() += 1;
        state
            .sweeps
            .retain(|sweep| sweep.upgrade().map(|pinned| pinned.lock().insert(digest)).is_some());
        Pin { store: self.clone(), digest, sound: None }
    }

    /// Keeps all blobs from being deleted as released, until the result is dropped.
    #[must_use]
    pub fn hold(&self) -> Arc<()> {
        let mut state = self.shared.state.lock();
        let hold = state.held.upgrade().unwrap_or_default();
        state.held = Arc::downgrade(&hold);
        hold
    }

    /// The path of a file, whether it is here or not.
    #[must_use]
    pub fn path(&self, digest: &Digest) -> PathBuf {
        self.folder.join(digest.to_string())
    }

    /// Where the beginning of a file is. Each tenant sends a file itself, so that it does not learn
    /// which files others have.
    fn part(&self, digest: &Digest, tenant: u64) -> PathBuf {
        match tenant {
            0 => self.folder.join(format!("{digest}.part")),
            tenant => self.folder.join(format!("{digest}.{tenant}.part")),
        }
    }

    /// The file that has a blob's content.
    fn content_path(&self, id: BlobId) -> PathBuf {
        self.only_in_pair(id).unwrap_or_else(|| self.path(&id.digest))
    }

    /// Whether a complete file has this name. Its digest is not checked.
    #[must_use]
    pub fn has(&self, digest: &Digest) -> bool {
        self.path(digest).exists()
    }

    /// Opens a complete file. Its digest is not checked.
    ///
    /// # Errors
    /// Fails if the file is not here.
    pub fn file(&self, digest: &Digest) -> Result<File, FileError> {
        open_file(digest, &self.path(digest))
    }
}

fn open_file(digest: &Digest, path: &Path) -> Result<File, FileError> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(FileError::NotFound(*digest)),
        opened => opened.map_err(failed("open", path)),
    }
}

/// Gives a complete file its final name, durably.
fn install(file: &File, from: &Path, to: &Path) -> Result<(), FileError> {
    file.sync_all().map_err(failed("fsync", from))?;
    zkpnet_system::rename(from, to).map_err(failed("rename", from))?;
    zkpnet_system::sync_name(to).map_err(failed("fsync", to.parent().unwrap_or(to)))
}

/// Where a file goes that no longer has its digest.
fn damaged_path(path: &Path) -> PathBuf {
    path.with_extension("damaged")
}

fn length_of(path: &Path) -> Option<u64> {
    fs::metadata(path).ok().map(|about| about.len())
}

fn failed(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError + use<> {
    let path = path.to_owned();
    move |source| FileError::Io { operation, path, source }
}
