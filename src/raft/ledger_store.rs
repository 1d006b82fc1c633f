//! Stores the applied ledger in `ledger.redb`: its records, the bodies that are too large for
//! records (sealed inputs and proofs), and how far the log has been applied. One transaction
//! changes all three.
//!
//! **Why most commits here need no fsync.** The Raft log is the source of truth and is fsynced
//! before anything is applied. After a crash redb opens its last durable commit. That is an earlier
//! but complete state with its own applied index. openraft then applies the later entries again.
//! Applying is deterministic, so the result is the same state. This requires that the log still has
//! those entries. The log is purged only up to a snapshot, and a snapshot is published only after a
//! durable commit that contains it ([`LedgerStore::flush`]). So no entry is purged that the durable
//! state lacks.
//!
//! Damaged records and bodies are refused with an error that names the file, the table and the key.
//! Records that do not form a valid ledger are refused, too.

mod rewrite;

use self::rewrite::ChangedKeys;
use super::files::{DatabaseFile, View, guarded};
use super::snapshot::{self, Item, SnapshotWriter, body_key};
use super::types::{LogId, StoreError, StoredMembership};
use parking_lot::Mutex;
use redb::{
    Durability, ReadTransaction, ReadableTable as _, StorageError, Table, TableDefinition,
    WriteTransaction,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use zkpnet_base::codec;
use zkpnet_ledger::stored::StoredRecord;
use zkpnet_ledger::{BodyKey, BodyOp, Ledger, RestoreError};

/// Records by [`StoredRecord::key`].
pub(super) const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");
/// Bodies by [`body_key`].
pub(super) const BODIES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("bodies");
/// [`Progress`] under [`PROGRESS`] and [`ERASED`].
pub(super) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const PROGRESS: &str = "progress";
/// The latest progress at which the node's files had no deleted input. The last release ignores
/// this row, so it is behind after that release has applied anything.
const ERASED: &str = "erased";

/// Size of redb's cache for this file. The records are in memory as the ledger, so the cache serves
/// writes and reads of bodies.
const DATABASE_CACHE_BYTES: usize = 64 << 20;

/// How far the log has been applied, and the newest membership applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Progress {
    pub(super) applied: Option<LogId>,
    pub(super) membership: StoredMembership,
}

/// The changes of bodies in a run of applied entries. Only the last change of each body is kept.
#[derive(Debug, Default)]
pub(super) struct WriteSet {
    bodies: BTreeMap<BodyKey, Option<Vec<u8>>>,
    bytes: usize,
}

impl WriteSet {
    pub(super) fn body(&mut self, operation: BodyOp) {
        match operation {
            BodyOp::Put(key, body) => {
                self.bytes += body.len();
                self.bodies.insert(key, Some(body));
            }
            BodyOp::Drop(key) => {
                self.bodies.insert(key, None);
            }
        }
    }

    /// The pending change of a body, if there is one: its new content, or `None` if it will be
    /// deleted.
    pub(super) fn pending_body(&self, key: BodyKey) -> Option<Option<&[u8]>> {
        self.bodies.get(&key).map(Option::as_deref)
    }

    /// The size of the bodies to write.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Changed records by key: the new content, encoded, or `None` if the record is to be deleted.
pub(super) type ChangedRecords = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// Such changes, encoded while they are written.
pub(super) type RecordChanges<'a> =
    &'a mut dyn Iterator<Item = Result<(Vec<u8>, Option<Vec<u8>>), StoreError>>;

/// Clones share the file.
#[derive(Clone, Debug)]
pub(super) struct LedgerStore {
    pub(super) file: Arc<DatabaseFile>,
    /// `None` unless the file is being rewritten.
    changed: Arc<Mutex<Option<ChangedKeys>>>,
}

impl LedgerStore {
    /// Opens or creates the file. Blocks.
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        Self::with_file(DatabaseFile::open(path, DATABASE_CACHE_BYTES)?)
    }

    /// Like [`Self::open`], for a database that is already open.
    pub(super) fn with_file(file: DatabaseFile) -> Result<Self, StoreError> {
        guarded(&file.path, || make_tables(&file))?;
        Ok(Self { file: Arc::new(file), changed: Arc::default() })
    }

    /// Writes the changed records, the changed bodies and the applied index. The oldest of `sets`
    /// comes first. `is_erased` says that the node's files have no deleted input. Blocks.
    pub(super) fn write(
        &self,
        records: RecordChanges<'_>,
        sets: &[Arc<WriteSet>],
        progress: &Progress,
        is_erased: bool,
        durability: Durability,
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let transaction = self.begin(durability)?;
        let mut changed = self.changed.lock();
        {
            let mut table = transaction.open_table(RECORDS).map_err(file.failed("writing"))?;
            for change in records {
                let (key, frame) = change?;
                put(&mut table, &key, frame.as_deref()).map_err(file.failed("writing"))?;
                if let Some(changed) = &mut *changed {
                    changed.records.insert(key);
                }
            }
            let mut table = transaction.open_table(BODIES).map_err(file.failed("writing"))?;
            for (key, body) in sets.iter().flat_map(|set| &set.bodies) {
                let frame = body.as_deref().map(codec::frame_bytes);
                put(&mut table, &body_key(*key), frame.as_deref())
                    .map_err(file.failed("writing"))?;
            }
        }
        if let Some(changed) = &mut *changed {
            changed
                .bodies
                .extend(sets.iter().flat_map(|set| set.bodies.keys().copied().map(body_key)));
        }
        drop(changed);
        self.write_progress(&transaction, progress, is_erased)?;
        transaction.commit().map_err(file.failed("writing"))
    }

    /// Whether the node's files had no deleted input at the last write. Blocks.
    pub(super) fn is_erased(&self) -> Result<bool, StoreError> {
        let file = &*self.file;
        guarded(&file.path, || {
            let view = self.read()?;
            let table = view.open_table(META).map_err(file.failed("reading"))?;
            let row = |key| table.get(key).map(|row| row.map(|value| value.value().to_vec()));
            Ok(row(ERASED).map_err(file.failed("reading"))?
                == row(PROGRESS).map_err(file.failed("reading"))?)
        })
    }

    /// Makes everything written so far durable. Blocks.
    pub(super) fn flush(&self) -> Result<(), StoreError> {
        self.begin(Durability::Immediate)?.commit().map_err(self.file.failed("flushing"))
    }

    /// Reads a body. Blocks.
    pub(super) fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        guarded(&self.file.path, || self.body_in(&*self.read()?, key))
    }

    /// Like [`Self::body`], as of a view.
    pub(super) fn body_in(
        &self,
        view: &ReadTransaction,
        key: BodyKey,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let file = &*self.file;
        guarded(&file.path, || {
            let table = view.open_table(BODIES).map_err(file.failed("reading"))?;
            let name = body_key(key);
            let Some(value) = table.get(name.as_slice()).map_err(file.failed("reading"))? else {
                return Ok(None);
            };
            let body = codec::open_frame(value.value()).map_err(damaged(file, "bodies", &name))?;
            Ok(Some(body.to_vec()))
        })
    }

    /// Passes on each record of a view, as it is stored and decoded. Blocks.
    pub(super) fn records_in(
        &self,
        view: &ReadTransaction,
        mut each: impl FnMut(&[u8], &[u8], StoredRecord),
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let table = view.open_table(RECORDS).map_err(file.failed("reading"))?;
        for item in table.iter().map_err(file.failed("reading"))? {
            let (key, value) = item.map_err(file.failed("reading"))?;
            let key = key.value();
            let value = value.value();
            each(key, value, codec::decode(value).map_err(damaged(file, "records", key))?);
        }
        Ok(())
    }

    /// A consistent view of everything written so far. Later writes do not change it.
    pub(super) fn read(&self) -> Result<View, StoreError> {
        self.file.begin_read()
    }

    /// How far the log has been applied in the view.
    pub(super) fn progress(&self, view: &ReadTransaction) -> Result<Progress, StoreError> {
        read_progress(&self.file, view)
    }

    /// Copies all records and bodies of the view to `writer`. `each` receives every record's key
    /// and value. Blocks.
    pub(super) fn export<W: Write>(
        &self,
        view: &ReadTransaction,
        writer: &mut SnapshotWriter<W>,
        mut each: impl FnMut(&[u8], &[u8]),
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let table = view.open_table(RECORDS).map_err(file.failed("reading"))?;
        for item in table.iter().map_err(file.failed("reading"))? {
            let (key, value) = item.map_err(file.failed("reading"))?;
            codec::open_frame(value.value()).map_err(damaged(file, "records", key.value()))?;
            each(key.value(), value.value());
            writer.record(key.value(), value.value())?;
        }
        let table = view.open_table(BODIES).map_err(file.failed("reading"))?;
        for item in table.iter().map_err(file.failed("reading"))? {
            let (key, value) = item.map_err(file.failed("reading"))?;
            codec::open_frame(value.value()).map_err(damaged(file, "bodies", key.value()))?;
            writer.body(key.value(), value.value())?;
        }
        Ok(())
    }

    /// Replaces everything with a snapshot's items, durably and in one transaction. A crash
    /// leaves either the old state or the new one. Blocks.
    pub(super) fn replace(
        &self,
        next_item: &mut dyn FnMut() -> Result<Option<Item>, StoreError>,
        progress: &Progress,
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let transaction = self.begin(Durability::Immediate)?;
        *self.changed.lock() = None;
        transaction.delete_table(RECORDS).map_err(file.failed("replacing"))?;
        transaction.delete_table(BODIES).map_err(file.failed("replacing"))?;
        {
            let mut records = transaction.open_table(RECORDS).map_err(file.failed("replacing"))?;
            let mut bodies = transaction.open_table(BODIES).map_err(file.failed("replacing"))?;
            while let Some(item) = next_item()? {
                let (table, key, value) = match &item {
                    Item::Record { key, value } => (&mut records, key, value),
                    Item::Body { key, value } => (&mut bodies, key, value),
                };
                table.insert(key.as_slice(), value.as_slice()).map_err(file.failed("replacing"))?;
            }
        }
        self.write_progress(&transaction, progress, false)?;
        transaction.commit().map_err(file.failed("replacing"))
    }

    fn begin(&self, durability: Durability) -> Result<WriteTransaction, StoreError> {
        let mut transaction = self.file.begin_write(durability)?;
        // Durable commits are rare here, and the file may be large. Saving the allocator's state
        // with them avoids a scan of the whole file after a crash.
        transaction.set_quick_repair(matches!(durability, Durability::Immediate));
        Ok(transaction)
    }

    fn write_progress(
        &self,
        transaction: &WriteTransaction,
        progress: &Progress,
        is_erased: bool,
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let frame = codec::encode(progress)?;
        let mut table = transaction.open_table(META).map_err(file.failed("writing"))?;
        table.insert(PROGRESS, frame.as_slice()).map_err(file.failed("writing"))?;
        match is_erased {
            true => table.insert(ERASED, frame.as_slice()),
            false => table.remove(ERASED),
        }
        .map_err(file.failed("writing"))?;
        Ok(())
    }
}

/// Writes the content of a key, or deletes the key if there is none.
fn put(
    table: &mut Table<'_, &'static [u8], &'static [u8]>,
    key: &[u8],
    frame: Option<&[u8]>,
) -> Result<(), StorageError> {
    match frame {
        Some(frame) => table.insert(key, frame).map(drop),
        None => table.remove(key).map(drop),
    }
}

fn make_tables(file: &DatabaseFile) -> Result<(), StoreError> {
    let transaction = file.begin_write(Durability::Immediate)?;
    transaction.open_table(RECORDS).map_err(file.failed("opening"))?;
    transaction.open_table(BODIES).map_err(file.failed("opening"))?;
    transaction.open_table(META).map_err(file.failed("opening"))?;
    transaction.commit().map_err(file.failed("opening"))
}

/// Rebuilds the ledger from the file. Blocks.
pub(super) fn load(file: &DatabaseFile) -> Result<(Ledger, Progress), StoreError> {
    let transaction = file.begin_read()?;
    let progress = read_progress(file, &transaction)?;
    let table = transaction.open_table(RECORDS).map_err(file.failed("reading"))?;
    let mut rows = table.iter().map_err(file.failed("reading"))?;
    let next = || {
        let Some(row) = rows.next() else { return Ok(None) };
        let (key, value) = row.map_err(file.failed("reading"))?;
        let record: StoredRecord =
            codec::decode(value.value()).map_err(damaged(file, "records", key.value()))?;
        if record.key() != key.value() {
            let found = hex::encode(key.value());
            let own = hex::encode(record.key());
            return Err(file.inconsistent(format!("record {found} holds {own}")));
        }
        Ok(Some(record))
    };
    let ledger = snapshot::restore(next)?.map_err(|source| match source {
        RestoreError::UnknownRules(found) => StoreError::NewerRules { found },
        source => StoreError::Restore { file: file.path.clone(), source },
    })?;
    Ok((ledger, progress))
}

fn read_progress(file: &DatabaseFile, view: &ReadTransaction) -> Result<Progress, StoreError> {
    let table = view.open_table(META).map_err(file.failed("reading"))?;
    let Some(value) = table.get(PROGRESS).map_err(file.failed("reading"))? else {
        return Ok(Progress::default());
    };
    codec::decode(value.value()).map_err(damaged(file, "meta", PROGRESS.as_bytes()))
}

fn damaged<'a>(
    file: &'a DatabaseFile,
    table: &'static str,
    key: &'a [u8],
) -> impl FnOnce(codec::CodecError) -> StoreError + use<'a> {
    move |source| {
        let key = match std::str::from_utf8(key) {
            Ok(text) if text.chars().all(|c| c.is_ascii_graphic()) => text.to_owned(),
            _ => hex::encode(key),
        };
        StoreError::Record { file: file.path.clone(), table, key, source }
    }
}
