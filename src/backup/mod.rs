//! Backups: one file with everything that a new cluster needs to continue with the old cluster's
//! tasks, except the data key.
//!
//! This file takes and restores backups. `container` has the file's format, and checks a whole
//! file.
//!
//! This module defines the contents of a backup. It uses nothing from a file before the whole file
//! was checked. The data key is never part of a backup, so the file alone is not enough to decrypt
//! the inputs. A restore is refused if the node's data key is not the one that encrypted them.

mod container;

pub use container::{BackupError, FORMAT, KeyEntry, KeysIncluded, Manifest, check};

use crate::ledger::{CircuitId, Digest, Ledger, LogIndex, Record, TaskStatus};
use crate::proof::{BUNDLE_BYTES_MAX, Digest32, KeyStore};
use crate::raft::{Founder, ImageError, LedgerImage, RaftService, RestorePlan, salvage};
use crate::sealing::{DataKey, InputFile};
use container::{PartDigest, PartKind, PartWriter, io_error, open, write_head};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

// Takes backups of a running node, one at a time, as a stream of pieces.
//
// A blocking thread produces the pieces, and a short queue holds them. If the receiver is too
// slow, the backup is aborted: during a backup the ledger's file cannot reuse the space of deleted
// data, and grows.
//
// `BackupService` records when a backup was last delivered completely. It does not know whether
// the receiver stored it. The receiver must check the backup.

/// Size of a piece.
const PIECE_BYTES: usize = 256 << 10;
/// Length of the queue of pieces.
const PIECES_WAITING: usize = 8;
/// The receiver must accept a piece within this time. This corresponds to some tens of kB per
/// second.
const PIECE_LIMIT: Duration = Duration::from_secs(10);

/// Why no backup can be taken now.
#[derive(Debug, thiserror::Error)]
pub enum BackupRefusal {
    /// *Unavailable*: another backup is in progress.
    #[error("another backup of this node is under way; one at a time")]
    Busy,
    /// *Unavailable*: this node does not have the file of a key.
    #[error(
        "this node does not hold the key of {0} yet: try another coordinator, or leave the keys out"
    )]
    NoKey(CircuitId),
    #[error(transparent)]
    Image(#[from] ImageError),
}

/// Takes backups of the node. Clones share the limit of one backup at a time.
#[derive(Clone)]
pub struct BackupService {
    raft: RaftService,
    store: KeyStore,
    data_key_print: String,
    room: Arc<Semaphore>,
    latest: Latest,
}

/// When the latest backup was delivered completely, in seconds since 1970. 0 before the first one.
#[derive(Clone, Debug, Default)]
struct Latest(Arc<AtomicU64>);

impl Latest {
    fn is_now(&self) {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.0.store(since_epoch.as_secs(), Ordering::Relaxed);
    }
}

/// A backup in progress. Dropping it aborts the backup.
#[derive(Debug)]
pub struct BackupPieces {
    pieces: mpsc::Receiver<Piece>,
    has_ended: bool,
    latest: Latest,
}

#[derive(Debug)]
enum Piece {
    Bytes(Vec<u8>),
    /// The backup is complete. A stream that ends without this was aborted.
    End,
}

impl BackupPieces {
    /// Aborts the backup.
    pub fn give_up(&mut self) {
        self.has_ended = true;
        self.pieces.close();
    }

    /// The next piece. `None` after the last piece of a complete backup, or after an error.
    pub async fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        if self.has_ended {
            return None;
        }
        match self.pieces.recv().await {
            Some(Piece::Bytes(bytes)) => Some(Ok(bytes)),
            Some(Piece::End) => {
                self.has_ended = true;
                self.latest.is_now();
                None
            }
            None => {
                self.has_ended = true;
                Some(Err(io::Error::other("the backup was given up")))
            }
        }
    }
}

impl BackupService {
    /// Creates the service for a node with this ledger, these keys, and this fingerprint of the
    /// data key.
    #[must_use]
    pub fn new(raft: RaftService, store: KeyStore, data_key_print: String) -> Self {
        Self {
            raft,
            store,
            data_key_print,
            room: Arc::new(Semaphore::new(1)),
            latest: Latest::default(),
        }
    }

    /// When the latest backup of this node was delivered completely, in seconds since 1970. 0
    /// before the first one since the process started.
    #[must_use]
    pub fn latest_unix_seconds(&self) -> u64 {
        self.latest.0.load(Ordering::Relaxed)
    }

    /// Starts a backup of everything that was acknowledged until now.
    ///
    /// # Errors
    /// See [`BackupRefusal`].
    pub async fn begin(&self, keys: KeysIncluded) -> Result<BackupPieces, BackupRefusal> {
        let permit = self.room.clone().try_acquire_owned().map_err(|_| BackupRefusal::Busy)?;
        // This comes first, so that no input of the image's open tasks is deleted.
        let inputs_held = self.store.files().hold();
        let image = self.raft.image().await?;
        if keys == KeysIncluded::Yes {
            self.require_keys().await?;
        }
        let (sender, pieces) = mpsc::channel(PIECES_WAITING);
        let service = self.clone();
        let work = Work { service, image, inputs_held, keys, sender, _permit: permit };
        // The thread runs detached. If the receiver disconnects, the thread notices when it sends
        // the next piece.
        drop(self.raft.run_blocking(move || work.run()));
        Ok(BackupPieces { pieces, has_ended: false, latest: self.latest.clone() })
    }

    /// Fails before the first byte if a key or a file is missing, instead of at the end.
    async fn require_keys(&self) -> Result<(), BackupRefusal> {
        let wanted: Vec<(CircuitId, Digest32)> = self.raft.with_ledger(|ledger| {
            let keys = ledger.circuits().map(|circuit| (circuit.id.clone(), circuit.proving_key));
            let files = ledger
                .user_circuits()
                .flat_map(|circuit| circuit.files().map(|file| (circuit.id.clone(), file.digest)));
            let former = ledger.former_versions_in_use();
            let former =
                former.flat_map(|it| it.digests().map(|file| (it.circuit.id.clone(), file)));
            keys.chain(files)
                .chain(former)
                .map(|(id, digest)| (id, Digest32::new(digest.0)))
                .collect()
        });
        let store = self.store.clone();
        let look = move || wanted.into_iter().find(|(_, digest)| !store.has(digest));
        match self.raft.run_blocking(look).await.flatten() {
            Some((circuit, _)) => Err(BackupRefusal::NoKey(circuit)),
            None => Ok(()),
        }
    }
}

struct Work {
    service: BackupService,
    image: LedgerImage,
    /// Keeps the files of large inputs.
    inputs_held: Arc<()>,
    keys: KeysIncluded,
    sender: mpsc::Sender<Piece>,
    _permit: OwnedSemaphorePermit,
}

impl Work {
    fn run(self) {
        let applied = self.image.applied().index;
        let mut out =
            Pieces { sender: self.sender, piece: Vec::with_capacity(PIECE_BYTES), bytes: 0 };
        let sources = Sources {
            image: &self.image,
            store: Some(&self.service.store),
            inputs_held: Some(self.inputs_held),
            keys: self.keys,
            data_key_print: self.service.data_key_print.clone(),
        };
        // `Piece::End` is sent last. Without it the receiver does not treat the stream as a
        // complete backup.
        match write(&mut out, Path::new("the backup"), sources) {
            Ok(manifest) if out.hand_on(Piece::End).is_ok() => {
                let keys = manifest.keys.iter().filter(|key| key.included).count();
                tracing::info!(applied = applied.0, bytes = out.bytes, keys, "a backup was taken");
            }
            Ok(_) => tracing::warn!(bytes = out.bytes, "a backup was not taken to its end"),
            Err(error) => tracing::warn!(%error, bytes = out.bytes, "a backup was given up"),
        }
    }
}

/// Sends pieces to the receiver.
struct Pieces {
    sender: mpsc::Sender<Piece>,
    piece: Vec<u8>,
    bytes: u64,
}

impl Pieces {
    fn hand_on(&mut self, piece: Piece) -> io::Result<()> {
        let handed = Handle::current()
            .block_on(async { tokio::time::timeout(PIECE_LIMIT, self.sender.send(piece)).await });
        match handed {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => {
                Err(io::Error::new(io::ErrorKind::BrokenPipe, "the receiver has closed the stream"))
            }
            Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "the receiver is too slow")),
        }
    }
}

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (taken, _) = bytes.split_at(bytes.len().min(PIECE_BYTES - self.piece.len()));
        self.piece.extend_from_slice(taken);
        if self.piece.len() == PIECE_BYTES {
            self.flush()?;
        }
        Ok(taken.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.piece.is_empty() {
            return Ok(());
        }
        let piece = std::mem::replace(&mut self.piece, Vec::with_capacity(PIECE_BYTES));
        self.bytes += piece.len() as u64;
        self.hand_on(Piece::Bytes(piece))
    }
}

/// Maximum number of bytes of a key in memory.
const KEY_PIECE_BYTES: usize = 4 << 20;
/// Length of a data key's fingerprint in hexadecimal digits.
const PRINT_DIGITS: usize = 64;

/// The sources of a backup.
struct Sources<'a> {
    image: &'a LedgerImage,
    /// The folder with the key files, and with the files of large inputs.
    store: Option<&'a KeyStore>,
    /// Dropped when the inputs are written.
    inputs_held: Option<Arc<()>>,
    keys: KeysIncluded,
    data_key_print: String,
}

/// Writes a whole backup to `out`. Errors use `path` as its name. Blocks.
fn write(out: &mut dyn Write, path: &Path, sources: Sources<'_>) -> Result<Manifest, BackupError> {
    let failed = || io_error("writing", path);
    write_head(out).map_err(failed())?;
    let mut part = PartWriter::begin(out, PartKind::Ledger).map_err(failed())?;
    let summary = sources.image.write_to(&mut part)?;
    let mut parts = vec![part.end().map_err(failed())?];
    if let Some(store) = sources.store {
        write_inputs(out, path, store, &mut parts)?;
        drop(sources.inputs_held);
        let keys = summary.circuits.iter().filter(|_| sources.keys == KeysIncluded::Yes);
        for (circuit, digest) in keys {
            parts.push(write_key(out, path, store, circuit, *digest)?);
        }
    }
    let keys = sources.keys;
    let cluster = sources.image.cluster().to_string();
    let manifest = Manifest::new(cluster, summary, sources.data_key_print, keys, parts);
    let mut part = PartWriter::begin(out, PartKind::Manifest).map_err(failed())?;
    serde_json::to_writer(&mut part, &manifest).map_err(|error| failed()(error.into()))?;
    part.end().map_err(failed())?;
    out.flush().map_err(failed())?;
    Ok(manifest)
}

/// Writes the files of large inputs. Some may belong to tasks that have just ended.
fn write_inputs(
    out: &mut dyn Write,
    path: &Path,
    store: &KeyStore,
    parts: &mut Vec<PartDigest>,
) -> Result<(), BackupError> {
    let failed = || io_error("writing", path);
    let heads = store.files().heads(InputFile::HEAD_BYTES);
    let heads = heads.map_err(|error| failed()(io::Error::other(error)))?;
    for file in heads.iter().filter(|file| InputFile::task_of(&file.head).is_some()) {
        // The file of an ended task may have been deleted in the meantime.
        let Ok(mut file) = store.files().file(&file.digest) else { continue };
        let mut part = PartWriter::begin(out, PartKind::Input).map_err(failed())?;
        io::copy(&mut file, &mut part).map_err(failed())?;
        parts.push(part.end().map_err(failed())?);
    }
    Ok(())
}

fn write_key(
    out: &mut dyn Write,
    path: &Path,
    store: &KeyStore,
    circuit: &CircuitId,
    digest: Digest,
) -> Result<PartDigest, BackupError> {
    let failed = || io_error("writing", path);
    let kind = if circuit.is_users() { PartKind::File } else { PartKind::Key };
    let mut part = PartWriter::begin(out, kind).map_err(failed())?;
    let mut offset = 0;
    loop {
        let read = store.read_piece(&Digest32::new(digest.0), offset, KEY_PIECE_BYTES);
        let (piece, total) =
            read.map_err(|source| BackupError::Key { circuit: circuit.clone(), source })?;
        part.write_all(&piece).map_err(failed())?;
        offset += piece.len() as u64;
        // A file that shrinks in the meantime also ends the loop. A check of the backup then finds
        // the damaged key.
        if piece.is_empty() || offset >= total {
            return part.end().map_err(failed());
        }
    }
}

/// The files of a stopped coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoppedNode {
    /// Its `raft.data_dir`.
    pub raft_dir: PathBuf,
    /// Its `storage.keys_dir`, which also has the files of large inputs. `None` if it is lost.
    pub keys_dir: Option<PathBuf>,
    pub keys: KeysIncluded,
}

/// Writes a backup of a stopped node to `part`. It copies the node's files to `work`, a folder that
/// must not exist yet. The caller has to clean up both. Also returns the newest entry that the node
/// had recorded as committed. Blocks.
///
/// # Errors
/// If a node uses the files, or they are damaged.
pub fn take_from_stopped(
    node: &StoppedNode,
    part: &Path,
    work: &Path,
) -> Result<(Manifest, Option<LogIndex>), BackupError> {
    let print = stored_print(&node.raft_dir.join("data-key.id"))?;
    fs::create_dir(work).map_err(io_error("creating", work))?;
    let salvaged = salvage(&node.raft_dir, work)?;
    let store = node.keys_dir.as_ref().map(open_keys).transpose()?;
    let sources = Sources {
        image: &salvaged.image,
        store: store.as_ref(),
        inputs_held: None,
        keys: node.keys,
        data_key_print: print,
    };
    let mut out = BufWriter::new(create(part)?);
    let manifest = write(&mut out, part, sources)?;
    let file = out.into_inner().map_err(|error| io_error("writing", part)(error.into_error()))?;
    file.sync_all().map_err(io_error("syncing", part))?;
    Ok((manifest, salvaged.committed))
}

fn open_keys(folder: &PathBuf) -> Result<KeyStore, BackupError> {
    // `KeyStore::open` creates a missing folder, but here a missing folder means a wrong path.
    fs::read_dir(folder).map_err(io_error("reading", folder))?;
    KeyStore::open(folder).map_err(|error| io_error("reading", folder)(io::Error::other(error)))
}

fn stored_print(path: &Path) -> Result<String, BackupError> {
    let text =
        fs::read_to_string(path).map_err(|_| BackupError::NoPrint { path: path.to_owned() })?;
    let print = text.trim();
    if print.len() == PRINT_DIGITS && print.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(print.to_owned());
    }
    Err(BackupError::NoPrint { path: path.to_owned() })
}

/// Creates a file that only its owner can read, since a backup contains the tasks of all users.
/// Empties the file that an interrupted backup left.
///
/// # Errors
/// If the operating system refuses.
pub fn create(path: &Path) -> Result<File, BackupError> {
    let mut options = fs::OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path).map_err(io_error("creating", path))
}

// Restores a backup as the first member of a new cluster. The whole file is checked before
// anything is written, and so is the data key. The restored ledger must have the state hash from
// the manifest before a node can start with it.

/// The target of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreRequest {
    /// The new member's `raft.data_dir`. It must be empty or not exist.
    pub raft_dir: PathBuf,
    /// Its `storage.keys_dir`. It may already hold keys.
    pub keys_dir: PathBuf,
    /// Its data key, which must be the one that encrypted the backup's inputs.
    pub key_file: PathBuf,
    pub founder: Founder,
}

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    pub manifest: Manifest,
    /// The id of the new cluster.
    pub cluster: String,
    /// Number of tasks by status.
    pub tasks: BTreeMap<TaskStatus, u64>,
    /// Keys that are neither in the backup nor in the folder of keys. Tasks of their circuits wait
    /// until these keys are there.
    pub missing: Vec<KeyEntry>,
}

/// Restores a backup. Blocks while the backup is read twice and written twice.
///
/// # Errors
/// If the file is not a complete backup, the data key is not the correct one, or the folder is not
/// empty. The next attempt removes what a failed one left behind.
pub fn restore(path: &Path, request: &RestoreRequest) -> Result<Restored, BackupError> {
    let (manifest, ledger) = check(path)?;
    let data_key_print = check_data_key(&request.key_file, &manifest)?;
    let state_hash = digest(&manifest.state_hash)
        .ok_or_else(|| BackupError::damaged(path, "its manifest has no state hash"))?;
    let begun = RestorePlan::begin(&request.raft_dir)?;
    let store = KeyStore::open(&request.keys_dir)
        .map_err(|error| io_error("opening", &request.keys_dir)(io::Error::other(error)))?;
    let mut container = open(path)?;
    let mut cluster = None;
    let mut keys = manifest.keys.iter().filter(|key| key.included);
    for _ in &manifest.parts {
        let mut part = container.next_part()?;
        match part.kind() {
            PartKind::Ledger => {
                let made = begun.write(&mut part, state_hash, &request.founder);
                cluster = Some(made.map_err(|error| part.failure_or(error))?);
            }
            PartKind::Key => {
                if let Some(key) = keys.next() {
                    let mut bundle = Vec::new();
                    let read = (&mut part).take(BUNDLE_BYTES_MAX).read_to_end(&mut bundle);
                    read.map_err(|error| part.failure_or(io_error("reading", path)(error)))?;
                    let stored = store.import_bundle(&key.digest, &bundle);
                    stored.map_err(|source| BackupError::Key {
                        circuit: key.circuit.clone(),
                        source,
                    })?;
                }
            }
            PartKind::File => {
                if let Some(key) = keys.next() {
                    let stored = store.files().store(&mut part);
                    stored.map_err(|source| {
                        let (circuit, source) = (key.circuit.clone(), source.into());
                        part.failure_or(BackupError::Key { circuit, source })
                    })?;
                }
            }
            PartKind::Input => {
                let stored = store.files().store(&mut part);
                let failed = io_error("writing", &request.keys_dir);
                stored.map_err(|error| part.failure_or(failed(io::Error::other(error))))?;
            }
            PartKind::Manifest => break,
        }
        part.end()?;
    }
    let cluster = cluster.ok_or_else(|| BackupError::damaged(path, "it has no ledger"))?;
    bind_data_key(&request.raft_dir.join("data-key.id"), &data_key_print)?;
    begun.finish()?;
    let is_missing = |key: &&KeyEntry| !store.has(&key.digest);
    let missing = manifest.keys.iter().filter(is_missing).cloned().collect();
    Ok(Restored { cluster: cluster.to_string(), tasks: tasks_of(&ledger), missing, manifest })
}

/// Checks that the data key is the correct one and includes the earlier keys that the backup needs.
/// Returns its fingerprint. Never creates a data key, since a new one could not decrypt anything.
fn check_data_key(path: &Path, manifest: &Manifest) -> Result<String, BackupError> {
    let expected = manifest.data_key_print.clone();
    let Some(key) = DataKey::load(path)? else {
        return Err(BackupError::NoDataKey { path: path.to_owned(), expected });
    };
    let found = key.key_fingerprint();
    match expected.split(',').find(|print| !key.has(print)) {
        None => Ok(found),
        Some(missing) => Err(BackupError::OtherDataKey {
            path: path.to_owned(),
            found,
            expected: missing.to_owned(),
        }),
    }
}

/// Records the fingerprint of the data key in the new storage, as a normal first start does.
fn bind_data_key(path: &Path, print: &str) -> Result<(), BackupError> {
    let mut file = File::create(path).map_err(io_error("writing", path))?;
    file.write_all(print.as_bytes()).map_err(io_error("writing", path))?;
    file.sync_all().map_err(io_error("syncing", path))
}

fn digest(text: &str) -> Option<Digest> {
    let mut bytes = [0; 32];
    hex::decode_to_slice(text, &mut bytes).ok()?;
    Some(Digest(bytes))
}

fn tasks_of(ledger: &Ledger) -> BTreeMap<TaskStatus, u64> {
    let mut tasks = BTreeMap::new();
    for record in ledger.records() {
        if let Record::Task(task) | Record::ChangedTask(task, _) = record {
            *tasks.entry(task.status()).or_default() += 1;
        }
    }
    tasks
}
