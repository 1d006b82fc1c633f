//! The file format of a backup. The file consists of parts, which are written and read as streams.
//! Neither side holds more than one piece of a part in memory.
//!
//! The file begins with `zkpbakup` and the format's number (4 bytes, little-endian). Then the parts
//! follow. A part begins with its kind: 1 ledger, 2 key, 3 manifest, 4 file, 5 input. Each of its
//! pieces has 4 bytes of length, and then the bytes. A length of 0 ends the pieces. The BLAKE3 hash
//! of the kind and the bytes follows.
//!
//! The manifest is the last part, and nothing follows it, so a file without a manifest was cut
//! short. The manifest lists the hashes of the other parts. No part can therefore be removed or
//! replaced by a part of another file. It also lists the blobs whose loss was accepted for this
//! backup.

use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use zkpnet_ledger::{CircuitId, Digest};
use zkpnet_proof::KeyError;
use zkpnet_raft::{SalvageError, StartError, StoreError};
use zkpnet_sealing::DataKeyError;

/// The number of the only format that is written and read.
pub const FORMAT: u32 = 1;
const MAGIC: &[u8; 8] = b"zkpbakup";
/// Maximum size of a piece, and so of the buffer of a reader or writer.
const CHUNK_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PartKind {
    Ledger,
    /// A proving key in bellman's format, as the store sends it.
    Key,
    /// The last part.
    Manifest,
    /// A file or the key of a circuit that a user added.
    File,
    /// The encrypted input of a task that is too large for the ledger, or an unused upload.
    Input,
}

impl PartKind {
    const fn byte(self) -> u8 {
        match self {
            Self::Ledger => 1,
            Self::Key => 2,
            Self::Manifest => 3,
            Self::File => 4,
            Self::Input => 5,
        }
    }

    const fn from_byte(byte: u8) -> Option<Self> {
        match byte {
            1 => Some(Self::Ledger),
            2 => Some(Self::Key),
            3 => Some(Self::Manifest),
            4 => Some(Self::File),
            5 => Some(Self::Input),
            _ => None,
        }
    }
}

/// A part as listed in the manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartDigest {
    pub kind: PartKind,
    /// Number of its bytes.
    pub bytes: u64,
    /// BLAKE3 hash of its kind and bytes.
    pub blake3: Digest,
}

/// Maximum size of a manifest. It has about 120 bytes for each blob.
const MANIFEST_BYTES_MAX: u64 = 256 << 20;

/// The contents of a backup, stored as JSON in its last part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    /// The version of zkpnet that wrote the backup.
    pub zkpnet: String,
    pub cluster: String,
    /// The index of the newest log entry that is in the backup.
    pub applied_index: u64,
    /// The term of that entry.
    pub applied_term: u64,
    /// The ledger's hash after that entry. A restored ledger has the same hash.
    pub state_hash: String,
    /// The fingerprint of the data key that encrypted the inputs.
    pub data_key_print: String,
    /// Number of the ledger's records.
    pub records: u64,
    /// Number of the ledger's bodies.
    pub bodies: u64,
    pub keys: Vec<KeyEntry>,
    /// All parts before the manifest, in order.
    pub parts: Vec<PartDigest>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyEntry {
    pub circuit: CircuitId,
    /// The digest that identifies the key.
    pub digest: Digest,
    pub included: bool,
}

/// Whether the key files are part of a backup. They are large, and do not change while a circuit
/// exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeysIncluded {
    Yes,
    /// Only the digests of the keys are in the backup.
    No,
}

pub(super) fn write_head(out: &mut dyn Write) -> io::Result<()> {
    out.write_all(MAGIC)?;
    out.write_all(&FORMAT.to_le_bytes())
}

pub(super) struct PartWriter<'a> {
    out: &'a mut dyn Write,
    kind: PartKind,
    chunk: Vec<u8>,
    bytes: u64,
    hasher: blake3::Hasher,
}

impl<'a> PartWriter<'a> {
    pub(super) fn begin(out: &'a mut dyn Write, kind: PartKind) -> io::Result<Self> {
        out.write_all(&[kind.byte()])?;
        let mut hasher = blake3::Hasher::new();
        hasher.update(&[kind.byte()]);
        Ok(Self { out, kind, chunk: Vec::with_capacity(CHUNK_BYTES), bytes: 0, hasher })
    }

    /// Ends the part, and returns its digest.
    pub(super) fn end(mut self) -> io::Result<PartDigest> {
        self.send()?;
        self.out.write_all(&0_u32.to_le_bytes())?;
        let hash = self.hasher.finalize();
        self.out.write_all(hash.as_bytes())?;
        Ok(PartDigest { kind: self.kind, bytes: self.bytes, blake3: Digest::from(hash) })
    }

    fn send(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }
        self.hasher.update(&self.chunk);
        self.bytes += self.chunk.len() as u64;
        self.out.write_all(&(self.chunk.len() as u32).to_le_bytes())?;
        self.out.write_all(&self.chunk)?;
        self.chunk.clear();
        Ok(())
    }
}

impl Write for PartWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let capacity = CHUNK_BYTES - self.chunk.len();
        let (taken, _) = bytes.split_at(bytes.len().min(capacity));
        self.chunk.extend_from_slice(taken);
        if self.chunk.len() == CHUNK_BYTES {
            self.send()?;
        }
        Ok(taken.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads a file part by part.
pub(super) struct ContainerReader<R> {
    source: R,
    path: PathBuf,
}

impl<R: Read> ContainerReader<R> {
    /// Opens a backup. Errors use `path` as its name.
    pub(super) fn open(source: R, path: &Path) -> Result<Self, BackupError> {
        let mut reader = Self { source, path: path.to_owned() };
        let mut magic = [0; MAGIC.len()];
        let is_whole = reader.source.read_exact(&mut magic);
        match is_whole {
            Ok(()) if magic == *MAGIC => {}
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                return Err(io_error("reading", path)(error));
            }
            _ => return Err(BackupError::NoBackup { path: path.to_owned() }),
        }
        let found = u32::from_le_bytes(reader.take()?);
        if found != FORMAT {
            return Err(BackupError::OtherFormat { path: path.to_owned(), found, known: FORMAT });
        }
        Ok(reader)
    }

    pub(super) fn next_part(&mut self) -> Result<PartReader<'_, R>, BackupError> {
        let [byte] = self.take()?;
        let Some(kind) = PartKind::from_byte(byte) else {
            return Err(BackupError::damaged(
                &self.path,
                format!("it has a part of unknown kind {byte}"),
            ));
        };
        let mut hasher = blake3::Hasher::new();
        hasher.update(&[byte]);
        Ok(PartReader {
            container: self,
            kind,
            left: 0,
            has_ended: false,
            bytes: 0,
            hasher,
            failure: None,
        })
    }

    /// Fails if the file continues after its last part.
    pub(super) fn end(mut self) -> Result<(), BackupError> {
        let mut more = [0];
        match self.source.read(&mut more) {
            Ok(0) => Ok(()),
            Ok(_) => Err(BackupError::damaged(&self.path, "something follows its manifest")),
            Err(error) => Err(io_error("reading", &self.path)(error)),
        }
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], BackupError> {
        let mut bytes = [0; N];
        match self.source.read_exact(&mut bytes) {
            Ok(()) => Ok(bytes),
            Err(error) => Err(self.failed(error)),
        }
    }

    fn failed(&self, error: io::Error) -> BackupError {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => BackupError::CutShort { path: self.path.clone() },
            _ => io_error("reading", &self.path)(error),
        }
    }
}

/// Reads one part as a stream. The data may be used only after [`PartReader::end`] has checked the
/// part.
pub(super) struct PartReader<'a, R> {
    container: &'a mut ContainerReader<R>,
    kind: PartKind,
    /// Remaining bytes of the current piece.
    left: usize,
    has_ended: bool,
    bytes: u64,
    hasher: blake3::Hasher,
    /// The original error. [`Read`] can return it only as an `io::Error`.
    failure: Option<BackupError>,
}

impl<R: Read> PartReader<'_, R> {
    pub(super) const fn kind(&self) -> PartKind {
        self.kind
    }

    /// Reads the rest of the part, and checks its hash.
    pub(super) fn end(mut self) -> Result<PartDigest, BackupError> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        let copied = io::copy(&mut self, &mut io::sink());
        copied
            .map_err(|error| self.failure_or(io_error("reading", &self.container.path)(error)))?;
        let stored: [u8; blake3::OUT_LEN] = self.container.take()?;
        let hash = *self.hasher.finalize().as_bytes();
        if stored != hash {
            let detail = format!("the hash of its {} part does not match", self.kind.word());
            return Err(BackupError::damaged(&self.container.path, detail));
        }
        Ok(PartDigest { kind: self.kind, bytes: self.bytes, blake3: Digest(hash) })
    }

    /// The original error of reading this part, if there was one, otherwise `error`. Callers that
    /// read the part as a stream convert the original error to one of their own.
    pub(super) fn failure_or(&mut self, error: impl Into<BackupError>) -> BackupError {
        self.failure.take().unwrap_or_else(|| error.into())
    }

    fn fail(&mut self, error: BackupError) -> io::Error {
        let text = error.to_string();
        self.failure.get_or_insert(error);
        io::Error::other(text)
    }
}

impl PartKind {
    const fn word(self) -> &'static str {
        match self {
            Self::Ledger => "ledger",
            Self::Key => "key",
            Self::Manifest => "manifest",
            Self::File => "file",
            Self::Input => "input",
        }
    }
}

impl<R: Read> Read for PartReader<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.left == 0 && !self.has_ended {
            let length = self.container.take().map(u32::from_le_bytes);
            let length = length.map_err(|error| self.fail(error))? as usize;
            if length > CHUNK_BYTES {
                let detail = format!("it has a piece of {length} bytes");
                let error = BackupError::damaged(&self.container.path, detail);
                return Err(self.fail(error));
            }
            self.left = length;
            self.has_ended = length == 0;
        }
        let wanted = into.len().min(self.left);
        let Some(into) = into.get_mut(..wanted).filter(|into| !into.is_empty()) else {
            return Ok(0);
        };
        let read = match self.container.source.read(into) {
            Ok(0) => Err(BackupError::CutShort { path: self.container.path.clone() }),
            Ok(read) => Ok(read),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Err(error),
            Err(error) => Err(self.container.failed(error)),
        };
        let read = read.map_err(|error| self.fail(error))?;
        self.hasher.update(into.get(..read).unwrap_or_default());
        self.left -= read;
        self.bytes += read as u64;
        Ok(read)
    }
}

const BUFFER_BYTES: usize = 1 << 20;

pub(super) fn open(path: &Path) -> Result<ContainerReader<BufReader<File>>, BackupError> {
    let file = File::open(path).map_err(io_error("opening", path))?;
    ContainerReader::open(BufReader::with_capacity(BUFFER_BYTES, file), path)
}

/// Writes the last part. `lost` has the required blobs that the backup was taken without.
pub(super) fn write_manifest(
    out: &mut dyn Write,
    manifest: &Manifest,
    lost: &[Digest],
) -> io::Result<()> {
    #[derive(Serialize)]
    struct Stored<'a> {
        #[serde(flatten)]
        manifest: &'a Manifest,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        lost: Vec<Digest>,
    }
    let mut part = PartWriter::begin(out, PartKind::Manifest)?;
    serde_json::to_writer(&mut part, &Stored { manifest, lost: lost.to_vec() })?;
    part.end().map(drop)
}

/// Reads what [`write_manifest`] wrote.
pub(super) fn read_manifest<R: Read>(
    mut part: PartReader<'_, R>,
    path: &Path,
) -> Result<(Manifest, Vec<Digest>), BackupError> {
    #[derive(Deserialize)]
    struct Losses {
        #[serde(default)]
        lost: Vec<Digest>,
    }
    let mut text = Vec::new();
    let read = (&mut part).take(MANIFEST_BYTES_MAX).read_to_end(&mut text);
    if let Err(error) = read {
        return Err(part.failure_or(io_error("reading", path)(error)));
    }
    part.end()?;
    let unreadable =
        |error: serde_json::Error| BackupError::damaged(path, format!("its manifest: {error}"));
    let Losses { lost } = serde_json::from_slice(&text).map_err(unreadable)?;
    Ok((serde_json::from_slice(&text).map_err(unreadable)?, lost))
}

/// A backup could not be taken, checked or restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    /// The file is not a backup.
    #[error("{} is no backup: it does not begin like one", path.display())]
    NoBackup { path: PathBuf },
    /// The file has a format that this version cannot read.
    #[error(
        "{} has format {found}, and this version of zkpnet ({}) reads format {known}: use the \
         version that wrote it, or a later one",
        path.display(),
        env!("CARGO_PKG_VERSION")
    )]
    OtherFormat {
        path: PathBuf,
        /// The format number in the file.
        found: u32,
        known: u32,
    },
    /// The file ends too early.
    #[error("{} is cut short: taking it was interrupted, or copying it", path.display())]
    CutShort { path: PathBuf },
    /// The file's content has changed since it was written.
    #[error("{} is damaged: {detail}", path.display())]
    Damaged { path: PathBuf, detail: String },
    #[error(transparent)]
    Ledger(#[from] StoreError),
    /// The new node's files could not be created.
    #[error(transparent)]
    Files(#[from] StartError),
    /// No ledger could be read from the stopped node's files.
    #[error(transparent)]
    Salvage(#[from] SalvageError),
    #[error("the key of {circuit}: {source}")]
    Key { circuit: CircuitId, source: KeyError },
    #[error(transparent)]
    DataKey(#[from] DataKeyError),
    /// There is no data key at the configured path.
    #[error(
        "there is no data key at {}: the inputs in this backup are sealed with the key of print \
         {}, which is in no backup; put the operator's copy of it there (storage.key_file), \
         or restore --without-data-key, which fails the open tasks",
        path.display(),
        short(expected)
    )]
    NoDataKey {
        path: PathBuf,
        /// The fingerprint of the correct data key.
        expected: String,
    },
    /// The data key is not the one that the backup needs.
    #[error(
        "the data key at {} is another one (print {}) than the inputs in this backup are sealed \
         with (print {}): name the right one in storage.key_file, or restore \
         --without-data-key, which fails the open tasks",
        path.display(),
        short(found),
        short(expected)
    )]
    OtherDataKey {
        path: PathBuf,
        /// The fingerprint of the data key that was found.
        found: String,
        /// The fingerprint of the correct data key.
        expected: String,
    },
    /// The stopped node's folder does not record the fingerprint of its data key.
    #[error(
        "{} is missing or holds no fingerprint of a data key: is this the raft.data_dir of a \
         coordinator?",
        path.display()
    )]
    NoPrint {
        /// The file that should contain it.
        path: PathBuf,
    },
    /// The backup lacks a file that its ledger requires, or would lack it. The text names the file.
    #[error("{0}")]
    Incomplete(String),
}

impl BackupError {
    pub(super) fn damaged(path: &Path, detail: impl Into<String>) -> Self {
        Self::Damaged { path: path.to_owned(), detail: detail.into() }
    }

    pub(super) fn other_state(path: &Path, found: Digest, expected: &str) -> Self {
        Self::damaged(
            path,
            format!("its ledger has the state hash {found}, and its manifest says {expected}"),
        )
    }
}

/// The beginning of a fingerprint, which is enough to tell two of them apart.
fn short(print: &str) -> &str {
    print.get(..12).unwrap_or(print)
}

pub(super) fn io_error(
    doing: &'static str,
    path: &Path,
) -> impl FnOnce(io::Error) -> BackupError + use<> {
    let path = path.to_owned();
    move |source| BackupError::Io { doing, path, source }
}
