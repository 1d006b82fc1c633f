//! Snapshot files: how they are written, checked, published and found.
//!
//! A snapshot consists of these parts. Integers are little-endian:
//!
//! - `zkpsnap1`.
//! - The length (4 bytes) and the frame of its openraft metadata.
//! - The items. Each has a kind (1 record, 2 body), the lengths of key and value (4 bytes each),
//!   the key and the value. Key and value are the same as in `ledger.redb`, so a value has its own
//!   version and checksum.
//! - Kind 0, the numbers of records and bodies (8 bytes each), and the BLAKE3 hash of everything
//!   before it.
//!
//! A file is read as a stream, and what was built from it is used only after all of it was checked.
//!
//! A file becomes a snapshot by being renamed, after its content was fsynced. The directory is
//! fsynced after that. Only the newest snapshot is kept. A transfer that still reads an older one
//! has that file open.

use super::batching_hasher::BatchingHasher;
use super::files::{file_error, sync_directory};
use super::types::{SnapshotMeta, StoreError};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{BufReader, BufWriter, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use zkpnet_base::codec;
use zkpnet_ledger::stored::StoredRecord;
use zkpnet_ledger::{BodyKey, Ledger, RestoreError};

const MAGIC: &[u8; 8] = b"zkpsnap1";
const KIND_END: u8 = 0;
const KIND_RECORD: u8 = 1;
const KIND_BODY: u8 = 2;
/// A key is a kind and an id. The longest id has 128 characters.
const KEY_BYTES_MAX: u32 = 1024;
const VALUE_BYTES_MAX: u32 = (codec::DECODE_BYTES_MAX + codec::HEADER_BYTES) as u32;
const BUFFER_BYTES: usize = 1 << 20;

/// Writes a snapshot that is not published yet, to a file of its own or into another writer.
#[derive(Debug)]
pub(super) struct SnapshotWriter<W = BufWriter<File>> {
    path: PathBuf,
    out: W,
    hasher: BatchingHasher,
    records: u64,
    bodies: u64,
}

impl SnapshotWriter {
    pub(super) fn create(path: &Path, meta: &SnapshotMeta) -> Result<Self, StoreError> {
        let file = File::create(path).map_err(file_error(path, "creating"))?;
        Self::new(BufWriter::with_capacity(BUFFER_BYTES, file), path, meta)
    }

    /// Completes the file, waits until it is on disk, and returns its size.
    pub(super) fn finish(self) -> Result<u64, StoreError> {
        let path = self.path.clone();
        let out = self.end()?;
        let file =
            out.into_inner().map_err(|error| file_error(&path, "writing")(error.into_error()))?;
        file.sync_all().map_err(file_error(&path, "syncing"))?;
        file.metadata().map(|metadata| metadata.len()).map_err(file_error(&path, "reading"))
    }
}

impl<W: Write> SnapshotWriter<W> {
    /// Begins a snapshot. Errors call it `path`.
    pub(super) fn new(out: W, path: &Path, meta: &SnapshotMeta) -> Result<Self, StoreError> {
        let mut writer = Self {
            path: path.to_owned(),
            out,
            hasher: BatchingHasher::default(),
            records: 0,
            bodies: 0,
        };
        let frame = codec::encode(meta)?;
        writer.put(MAGIC)?;
        writer.put(&(frame.len() as u32).to_le_bytes())?;
        writer.put(&frame)?;
        Ok(writer)
    }

    pub(super) fn record(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.records += 1;
        self.item(KIND_RECORD, key, value)
    }

    pub(super) fn body(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.bodies += 1;
        self.item(KIND_BODY, key, value)
    }

    /// Writes the end, and returns the underlying writer.
    pub(super) fn end(mut self) -> Result<W, StoreError> {
        let records = self.records.to_le_bytes();
        let bodies = self.bodies.to_le_bytes();
        self.put(&[KIND_END])?;
        self.put(&records)?;
        self.put(&bodies)?;
        let hash = self.hasher.finalize();
        self.put(hash.as_bytes())?;
        Ok(self.out)
    }

    /// The numbers of records and bodies so far.
    pub(super) const fn counts(&self) -> (u64, u64) {
        (self.records, self.bodies)
    }

    fn item(&mut self, kind: u8, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.put(&[kind])?;
        self.put(&(key.len() as u32).to_le_bytes())?;
        self.put(&(value.len() as u32).to_le_bytes())?;
        self.put(key)?;
        self.put(value)
    }

    fn put(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.hasher.update(bytes);
        self.out.write_all(bytes).map_err(|error| file_error(&self.path, "writing")(error))
    }
}

/// One item of a snapshot. Key and value are the same as in `ledger.redb`.
#[derive(Debug)]
pub(super) enum Item {
    Record { key: Vec<u8>, value: Vec<u8> },
    Body { key: Vec<u8>, value: Vec<u8> },
}

/// Reads a snapshot from its beginning. Its content is valid only if the end is reached without an
/// error.
#[derive(Debug)]
pub(super) struct SnapshotReader<R = File> {
    path: PathBuf,
    source: BufReader<R>,
    hasher: BatchingHasher,
    meta: SnapshotMeta,
    records: u64,
    bodies: u64,
    has_ended: bool,
}

impl SnapshotReader {
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        Self::new(File::open(path).map_err(file_error(path, "opening"))?, path)
    }
}

impl<R: Read> SnapshotReader<R> {
    /// Begins to read a snapshot. Errors call it `path`.
    pub(super) fn new(source: R, path: &Path) -> Result<Self, StoreError> {
        let mut reader = Self {
            path: path.to_owned(),
            source: BufReader::with_capacity(BUFFER_BYTES, source),
            hasher: BatchingHasher::default(),
            meta: SnapshotMeta::default(),
            records: 0,
            bodies: 0,
            has_ended: false,
        };
        if reader.array::<{ MAGIC.len() }>()? != *MAGIC {
            return Err(reader.refused("it does not begin like a snapshot of this version"));
        }
        let length = reader.length(VALUE_BYTES_MAX)?;
        let frame = reader.take(length)?;
        reader.meta = codec::decode(&frame)
            .map_err(|error| reader.refused(format!("its header is {error}")))?;
        Ok(reader)
    }

    /// The metadata for openraft.
    pub(super) const fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    /// The numbers of records and bodies that were read.
    pub(super) const fn counts(&self) -> (u64, u64) {
        (self.records, self.bodies)
    }

    /// The next item. `None` when the end has been reached and all checks have passed.
    pub(super) fn next_item(&mut self) -> Result<Option<Item>, StoreError> {
        if self.has_ended {
            return Ok(None);
        }
        let kind: [u8; 1] = self.array()?;
        if kind == [KIND_END] {
            self.end()?;
            return Ok(None);
        }
        let key = self.length(KEY_BYTES_MAX)?;
        let value = self.length(VALUE_BYTES_MAX)?;
        let key = self.take(key)?;
        let value = self.take(value)?;
        codec::open_frame(&value).map_err(|error| {
            self.refused(format!("item {} is damaged: {error}", hex::encode(&key)))
        })?;
        match kind {
            [KIND_RECORD] => {
                self.records += 1;
                Ok(Some(Item::Record { key, value }))
            }
            [KIND_BODY] => {
                self.bodies += 1;
                Ok(Some(Item::Body { key, value }))
            }
            other => Err(self.refused(format!("it has an item of unknown kind {other:?}"))),
        }
    }

    /// Checks that the file is complete and undamaged, and returns its metadata. Builds no ledger.
    pub(super) fn check(mut self) -> Result<SnapshotMeta, StoreError> {
        while self.next_item()?.is_some() {}
        Ok(self.meta)
    }

    /// Reads and checks the whole snapshot. Returns its metadata and the ledger that its records
    /// form.
    pub(super) fn validate(mut self) -> Result<(SnapshotMeta, Ledger), StoreError> {
        let ledger = self.validate_each(|_| {})?;
        Ok((self.meta, ledger))
    }

    /// Like [`Self::validate`]. `each` receives every record's key and value as they are stored.
    pub(super) fn validate_each(
        &mut self,
        mut each: impl FnMut(&Item),
    ) -> Result<Ledger, StoreError> {
        restore(|| self.next_record(&mut each))?
            .map_err(|error| self.refused(format!("its records make no ledger: {error}")))
    }

    fn next_record(
        &mut self,
        each: &mut dyn FnMut(&Item),
    ) -> Result<Option<StoredRecord>, StoreError> {
        while let Some(item) = self.next_item()? {
            each(&item);
            if let Item::Record { key, value } = item {
                let record: StoredRecord = codec::decode(&value).map_err(|error| {
                    self.refused(format!("record {} is damaged: {error}", hex::encode(&key)))
                })?;
                if record.key() != key {
                    let found = hex::encode(&key);
                    let own = hex::encode(record.key());
                    return Err(self.refused(format!("record {found} holds {own}")));
                }
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    fn end(&mut self) -> Result<(), StoreError> {
        let records = self.count()?;
        let bodies = self.count()?;
        if (records, bodies) != (self.records, self.bodies) {
            return Err(self.refused(format!(
                "it claims {records} records and {bodies} bodies, and has {} and {}",
                self.records, self.bodies
            )));
        }
        let computed = self.hasher.finalize();
        if self.array::<{ blake3::OUT_LEN }>()? != *computed.as_bytes() {
            return Err(self.refused("its hash does not match its content"));
        }
        let mut more = [0];
        match self.source.read(&mut more) {
            Ok(0) => {
                self.has_ended = true;
                Ok(())
            }
            Ok(_) => Err(self.refused("something follows its end")),
            Err(error) => Err(file_error(&self.path, "reading")(error)),
        }
    }

    fn length(&mut self, max: u32) -> Result<usize, StoreError> {
        let length = u32::from_le_bytes(self.array()?);
        if length > max {
            return Err(
                self.refused(format!("it has a part of {length} bytes, at most {max} are allowed"))
            );
        }
        Ok(length as usize)
    }

    fn count(&mut self) -> Result<u64, StoreError> {
        self.array().map(u64::from_le_bytes)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], StoreError> {
        let mut bytes = [0; N];
        self.fill(&mut bytes).map(|()| bytes)
    }

    /// The length may be damaged, so the memory grows only with what is there.
    fn take(&mut self, length: usize) -> Result<Vec<u8>, StoreError> {
        let mut bytes = Vec::new();
        for start in (0..length).step_by(BUFFER_BYTES) {
            bytes.resize(length.min(start + BUFFER_BYTES), 0);
            self.fill(&mut bytes[start..])?;
        }
        Ok(bytes)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), StoreError> {
        self.source.read_exact(bytes).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => self.refused("it is cut short"),
            _ => file_error(&self.path, "reading")(error),
        })?;
        self.hasher.update(bytes);
        Ok(())
    }

    fn refused(&self, detail: impl Into<String>) -> StoreError {
        StoreError::Snapshot { file: self.path.clone(), detail: detail.into() }
    }
}

/// Builds a ledger from the records that `next` reads one by one. The outer error comes from it.
pub(super) fn restore(
    mut next: impl FnMut() -> Result<Option<StoredRecord>, StoreError>,
) -> Result<Result<Ledger, RestoreError>, StoreError> {
    let mut failure = None;
    let records = std::iter::from_fn(|| next().map_err(|error| failure = Some(error)).ok()?);
    let ledger = Ledger::from_stored(records);
    failure.map_or(Ok(ledger), Err)
}

/// A body's key: one byte for the kind, then the task id.
pub(super) fn body_key(key: BodyKey) -> Vec<u8> {
    let (kind, task) = match key {
        BodyKey::Input(task) => (0, task),
        BodyKey::Proof(task) => (1, task),
    };
    [&[kind], task.0.as_bytes().as_slice()].concat()
}

/// The task of a body that [`body_key`] names, if that body is an input.
pub(super) fn task_of_input(key: &[u8]) -> Option<zkpnet_ledger::TaskId> {
    uuid::Uuid::from_slice(key.strip_prefix(&[0])?).ok().map(zkpnet_ledger::TaskId)
}

const PUBLISHED: &str = "zkpsnap";
const PART: &str = "part";
const DAMAGED: &str = "damaged";

#[derive(Debug)]
pub(super) struct SnapshotDirectory {
    path: PathBuf,
    bytes_max: u64,
    current: Mutex<Option<(SnapshotMeta, PathBuf)>>,
    /// A received snapshot that is being checked. Only a later start takes it for a published one.
    kept: Mutex<Option<PathBuf>>,
    parts: AtomicU64,
}

impl SnapshotDirectory {
    /// Opens or creates the directory, removes unfinished parts, and finds the newest complete
    /// snapshot. Blocks.
    ///
    /// A damaged snapshot is renamed, and is no error: the ledger's own file does not depend on it,
    /// and openraft requests a new snapshot where it needs one.
    pub(super) fn open(path: &Path, bytes_max: u64) -> Result<Self, StoreError> {
        fs::create_dir_all(path).map_err(file_error(path, "creating"))?;
        let directory = Self {
            path: path.to_owned(),
            bytes_max,
            current: Mutex::new(None),
            kept: Mutex::new(None),
            parts: AtomicU64::new(0),
        };
        let mut published = Vec::new();
        for file in directory.files()? {
            match file.extension().and_then(|extension| extension.to_str()) {
                Some(PART) => fs::remove_file(&file).map_err(file_error(&file, "removing"))?,
                Some(PUBLISHED) => published.push(file),
                _ => {}
            }
        }
        // Names begin with the index in twenty digits, so their order is that of the log.
        published.sort();
        if let Some(file) = published.pop() {
            match SnapshotReader::open(&file).and_then(SnapshotReader::check) {
                Ok(meta) => *directory.current.lock() = Some((meta, file)),
                Err(error) => directory.set_aside(&file, &error)?,
            }
        }
        Ok(directory)
    }

    /// Gives up the newest snapshot while the node starts. Blocks.
    pub(super) fn set_aside(&self, file: &Path, error: &StoreError) -> Result<(), StoreError> {
        tracing::warn!(%error, "a damaged snapshot is set aside");
        *self.current.lock() = None;
        let aside = file.with_extension(DAMAGED);
        zkpnet_system::rename(file, &aside).map_err(file_error(file, "renaming"))
    }

    pub(super) fn current(&self) -> Option<(SnapshotMeta, PathBuf)> {
        self.current.lock().clone()
    }

    /// The file of the current snapshot, if it was deleted. Blocks.
    pub(super) fn missing(&self) -> Option<PathBuf> {
        let current = self.current.lock();
        let file = current.as_ref().map(|(_, file)| file);
        file.filter(|file| matches!(file.try_exists(), Ok(false))).cloned()
    }

    /// A new file name for a part. Blocks.
    pub(super) fn part(&self) -> PathBuf {
        // The directory may have been deleted. If it cannot be made, neither can the part.
        let _ = fs::create_dir(&self.path);
        let number = self.parts.fetch_add(1, Ordering::Relaxed);
        self.path.join(format!("{number}.{PART}"))
    }

    /// Copies a received file, from its beginning, to a part in this directory, and waits until it
    /// is on disk. The received file has no name that could be renamed.
    pub(super) fn copy(&self, received: &fs::File) -> Result<PathBuf, StoreError> {
        let part = self.part();
        // The leader retries, so failed copies would keep a full disk full.
        self.copy_to(received, &part).inspect_err(|_| drop(fs::remove_file(&part)))?;
        Ok(part)
    }

    fn copy_to(&self, mut received: &fs::File, part: &Path) -> Result<(), StoreError> {
        received.seek(SeekFrom::Start(0)).map_err(file_error(part, "reading"))?;
        let mut file = fs::File::create(part).map_err(file_error(part, "creating"))?;
        let limit = self.bytes_max.saturating_add(1);
        let copied = std::io::copy(&mut received.take(limit), &mut file)
            .map_err(file_error(part, "writing"))?;
        if copied > self.bytes_max {
            let detail = format!("it has more than {} bytes", self.bytes_max);
            return Err(StoreError::Snapshot { file: part.to_owned(), detail });
        }
        file.sync_all().map_err(file_error(part, "syncing"))
    }

    /// Gives a received part the name under which the next start finds it. This process does not
    /// use it before [`Self::publish`].
    pub(super) fn keep(&self, part: &Path, meta: &SnapshotMeta) -> Result<PathBuf, StoreError> {
        let file = self.name_for(meta);
        *self.kept.lock() = Some(file.clone());
        zkpnet_system::rename(part, &file).map_err(file_error(part, "renaming"))?;
        Ok(file)
    }

    fn name_for(&self, meta: &SnapshotMeta) -> PathBuf {
        let index = meta.last_log_id.map_or(0, |id| id.index);
        self.path.join(format!("{index:020}-{}.{PUBLISHED}", uuid::Uuid::now_v7().simple()))
    }

    /// Publishes a finished part durably, and removes the snapshots that it replaces. If a newer
    /// snapshot was received and published while the part was built, removes the part instead.
    /// Returns the snapshot that is then published.
    pub(super) fn publish(
        &self,
        part: &Path,
        meta: &SnapshotMeta,
    ) -> Result<(SnapshotMeta, PathBuf), StoreError> {
        let mut current = self.current.lock();
        let kept = self.kept.lock().take_if(|kept| kept == part);
        if let Some(newer) =
            current.as_ref().filter(|(published, _)| published.last_log_id > meta.last_log_id)
        {
            fs::remove_file(part).map_err(file_error(part, "removing"))?;
            return Ok(newer.clone());
        }
        let file = kept.unwrap_or_else(|| self.name_for(meta));
        if file != part {
            zkpnet_system::rename(part, &file).map_err(file_error(part, "renaming"))?;
        }
        sync_directory(&self.path)?;
        *current = Some((meta.clone(), file.clone()));
        for other in self.files()? {
            let is_old =
                other != file && other.extension().is_some_and(|extension| extension == PUBLISHED);
            if is_old && let Err(error) = fs::remove_file(&other) {
                // Some systems refuse this while the file is being sent. The next publication tries
                // again.
                tracing::warn!(file = %other.display(), %error, "an old snapshot was not removed");
            }
        }
        Ok((meta.clone(), file))
    }

    /// Removes the damaged snapshots, and old ones that a publication could not remove. Blocks.
    pub(super) fn remove_others(&self) -> Result<(), StoreError> {
        let current = self.current.lock();
        for file in self.files()? {
            let is_snapshot = file
                .extension()
                .is_some_and(|extension| extension == PUBLISHED || extension == DAMAGED);
            if is_snapshot && current.as_ref().is_none_or(|(_, kept)| *kept != file) {
                fs::remove_file(&file).map_err(file_error(&file, "removing"))?;
            }
        }
        Ok(())
    }

    /// All files but the one that is kept.
    fn files(&self) -> Result<Vec<PathBuf>, StoreError> {
        let entries = fs::read_dir(&self.path).map_err(file_error(&self.path, "reading"))?;
        let files = entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>();
        let mut files: Vec<PathBuf> = files.map_err(file_error(&self.path, "reading"))?;
        let kept = self.kept.lock();
        files.retain(|file| Some(file) != kept.as_ref());
        Ok(files)
    }
}
