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

use super::files::{DatabaseFile, guarded};
use super::snapshot::{Item, SnapshotReader, SnapshotWriter, body_key, record_key};
use super::types::{LogId, StoreError, StoredMembership};
use redb::{
    Durability, ReadTransaction, ReadableTable as _, StorageError, Table, TableDefinition,
    WriteTransaction,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use zkpnet_base::codec::{self, CodecError};
use zkpnet_ledger::{BodyKey, BodyOp, Digest, Ledger, LogIndex, Record, RecordKey, RestoreError};

/// Records by [`record_key`].
pub(super) const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");
/// Bodies by [`body_key`].
pub(super) const BODIES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("bodies");
/// [`Progress`] under [`PROGRESS`].
pub(super) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const PROGRESS: &str = "progress";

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
pub(super) type ChangedRecords = BTreeMap<RecordKey, Option<Vec<u8>>>;

/// Clones share the file.
#[derive(Clone, Debug)]
pub(super) struct LedgerStore {
    pub(super) file: Arc<DatabaseFile>,
}

impl LedgerStore {
    /// Opens or creates the file, and rebuilds the ledger from it. Blocks.
    pub(super) fn open(path: &Path) -> Result<(Self, Ledger, Progress), StoreError> {
        Self::with_file(DatabaseFile::open(path, DATABASE_CACHE_BYTES)?)
    }

    /// Like [`Self::open`], for a database that is already open.
    pub(super) fn with_file(file: DatabaseFile) -> Result<(Self, Ledger, Progress), StoreError> {
        let path = file.path.clone();
        let (ledger, progress) = guarded(&path, || {
            make_tables(&file)?;
            load(&file)
        })?;
        Ok((Self { file: Arc::new(file) }, ledger, progress))
    }

    /// Writes the changed records, the changed bodies and the applied index. The oldest of `sets`
    /// comes first. Blocks.
    pub(super) fn write(
        &self,
        records: &ChangedRecords,
        sets: &[Arc<WriteSet>],
        progress: &Progress,
        durability: Durability,
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let transaction = self.begin(durability)?;
        {
            let mut table = transaction.open_table(RECORDS).map_err(file.failed("writing"))?;
            for (key, frame) in records {
                put(&mut table, &record_key(key), frame.as_deref())
                    .map_err(file.failed("writing"))?;
            }
            let mut table = transaction.open_table(BODIES).map_err(file.failed("writing"))?;
            for (key, body) in sets.iter().flat_map(|set| &set.bodies) {
                let frame = body.as_deref().map(codec::frame_bytes);
                put(&mut table, &body_key(*key), frame.as_deref())
                    .map_err(file.failed("writing"))?;
            }
        }
        self.write_progress(&transaction, progress)?;
        transaction.commit().map_err(file.failed("writing"))
    }

    /// Makes everything written so far durable. Blocks.
    pub(super) fn flush(&self) -> Result<(), StoreError> {
        self.begin(Durability::Immediate)?.commit().map_err(self.file.failed("flushing"))
    }

    /// Reads a body. Blocks.
    pub(super) fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        guarded(&self.file.path, || self.body_in(&self.read()?, key))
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
        mut each: impl FnMut(&[u8], &[u8], Record),
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let table = view.open_table(RECORDS).map_err(file.failed("reading"))?;
        for item in table.iter().map_err(file.failed("reading"))? {
            let (key, value) = item.map_err(file.failed("reading"))?;
            let (key, value) = (key.value(), value.value());
            each(key, value, codec::decode(value).map_err(damaged(file, "records", key))?);
        }
        Ok(())
    }

    /// A consistent view of everything written so far. Later writes do not change it.
    pub(super) fn read(&self) -> Result<ReadTransaction, StoreError> {
        self.file.begin_read()
    }

    /// How far the log has been applied in the view.
    pub(super) fn progress(&self, view: &ReadTransaction) -> Result<Progress, StoreError> {
        let file = &*self.file;
        let table = view.open_table(META).map_err(file.failed("reading"))?;
        let Some(value) = table.get(PROGRESS).map_err(file.failed("reading"))? else {
            return Ok(Progress::default());
        };
        codec::decode(value.value()).map_err(damaged(file, "meta", PROGRESS.as_bytes()))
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

    /// Replaces everything with a snapshot's content, durably and in one transaction. A crash
    /// leaves either the old state or the new one. Blocks.
    pub(super) fn replace(
        &self,
        snapshot: &mut SnapshotReader,
        progress: &Progress,
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let transaction = self.begin(Durability::Immediate)?;
        transaction.delete_table(RECORDS).map_err(file.failed("replacing"))?;
        transaction.delete_table(BODIES).map_err(file.failed("replacing"))?;
        {
            let mut records = transaction.open_table(RECORDS).map_err(file.failed("replacing"))?;
            let mut bodies = transaction.open_table(BODIES).map_err(file.failed("replacing"))?;
            while let Some(item) = snapshot.next_item()? {
                let (table, key, value) = match &item {
                    Item::Record { key, value } => (&mut records, key, value),
                    Item::Body { key, value } => (&mut bodies, key, value),
                };
                table.insert(key.as_slice(), value.as_slice()).map_err(file.failed("replacing"))?;
            }
        }
        self.write_progress(&transaction, progress)?;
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
    ) -> Result<(), StoreError> {
        let file = &*self.file;
        let frame = codec::encode(progress)?;
        let mut table = transaction.open_table(META).map_err(file.failed("writing"))?;
        table.insert(PROGRESS, frame.as_slice()).map_err(file.failed("writing"))?;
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
    let table = transaction.open_table(META).map_err(file.failed("reading"))?;
    let progress = match table.get(PROGRESS).map_err(file.failed("reading"))? {
        Some(value) => {
            codec::decode(value.value()).map_err(damaged(file, "meta", PROGRESS.as_bytes()))?
        }
        None => Progress::default(),
    };
    let table = transaction.open_table(RECORDS).map_err(file.failed("reading"))?;
    let mut records = Vec::new();
    for item in table.iter().map_err(file.failed("reading"))? {
        let (key, value) = item.map_err(file.failed("reading"))?;
        let record: Record =
            codec::decode(value.value()).map_err(damaged(file, "records", key.value()))?;
        if record_key(&record.key()) != key.value() {
            let found = hex::encode(key.value());
            return Err(file.inconsistent(format!("record {found} holds {:?}", record.key())));
        }
        records.push(record);
    }
    let ledger = Ledger::restore(records).map_err(|source| match source {
        RestoreError::UnknownRules(found) => StoreError::NewerRules { found },
        source => StoreError::Restore { file: file.path.clone(), source },
    })?;
    Ok((ledger, progress))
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

// A hash of the whole applied ledger. It is updated entry by entry, so that replicas can be
// compared at an index without stopping any of them.
//
// The hash is the sum, modulo 2^256, of the BLAKE3 hashes of all records, each hashed with its
// key. A sum does not depend on the order of the records. So a replica that restarted, or received
// a snapshot, has the same hash as one that applied every entry. A changed record costs one
// subtraction and one addition. The hash detects replicas that diverged because of a bug or a
// failing disk. It is not collision-proof against an attacker who can choose records, and it
// authenticates nothing.

/// Number of entries whose hash is remembered. They cover some seconds of a busy log, so that a
/// replica that lags a little can still be compared.
const REMEMBERED_MAX: usize = 4096;

/// The current hash, the hash of each record, and the hashes after recent entries.
#[derive(Debug, Default)]
pub(super) struct StateHash {
    sum: Sum,
    records: BTreeMap<RecordKey, Sum>,
    remembered: VecDeque<(LogIndex, Digest)>,
}

impl StateHash {
    /// The hash of a ledger that was read from disk or from a snapshot, after entry `index`.
    pub(super) fn of(ledger: &Ledger, index: Option<LogIndex>) -> Result<Self, CodecError> {
        let mut hash = Self::default();
        for record in ledger.records() {
            let frame = codec::encode(&record)?;
            hash.change(&record.key(), Some(&frame));
        }
        if let Some(index) = index {
            hash.remember(index);
        }
        Ok(hash)
    }

    /// Updates the hash with a record's new content, encoded, or with its removal.
    pub(super) fn change(&mut self, key: &RecordKey, frame: Option<&[u8]>) {
        let before = match frame {
            Some(frame) => {
                let part = Sum::of(key, frame);
                self.sum.add(part);
                self.records.insert(key.clone(), part)
            }
            None => self.records.remove(key),
        };
        if let Some(before) = before {
            self.sum.subtract(before);
        }
    }

    /// Remembers the current hash as the one after entry `index`.
    pub(super) fn remember(&mut self, index: LogIndex) {
        if self.remembered.len() >= REMEMBERED_MAX {
            self.remembered.pop_front();
        }
        self.remembered.push_back((index, self.sum.digest()));
    }

    /// The hash after the newest entry.
    pub(super) fn newest(&self) -> Option<(LogIndex, Digest)> {
        self.remembered.back().copied()
    }

    /// The hash after this entry, if it is remembered.
    pub(super) fn at(&self, index: LogIndex) -> Option<Digest> {
        let found = self.remembered.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.remembered.get(found).map(|(_, digest)| *digest)
    }
}

/// The hash of stored records that are added one by one, in any order.
#[derive(Debug, Default)]
pub(super) struct StreamingStateHash(Sum);

impl StreamingStateHash {
    pub(super) fn add(&mut self, key: &[u8], frame: &[u8]) {
        self.0.add(Sum::of_stored(key, frame));
    }

    pub(super) fn digest(&self) -> Digest {
        self.0.digest()
    }
}

/// Encodes a record as it is stored and hashed.
pub(super) fn frame_of(record: Option<&Record>) -> Result<Option<Vec<u8>>, CodecError> {
    record.map(codec::encode).transpose()
}

/// A 256-bit number, with the lowest 64 bits first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sum([u64; 4]);

impl Sum {
    fn of(key: &RecordKey, frame: &[u8]) -> Self {
        Self::of_stored(&super::snapshot::record_key(key), frame)
    }

    fn of_stored(key: &[u8], frame: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        // The length marks where the key ends and the value begins.
        hasher.update(&(key.len() as u64).to_le_bytes());
        hasher.update(key);
        hasher.update(frame);
        let hash = hasher.finalize();
        let mut words = [0; 4];
        for (word, bytes) in words.iter_mut().zip(hash.as_bytes().as_chunks::<8>().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        Self(words)
    }

    fn add(&mut self, other: Self) {
        let mut carry = false;
        for (word, other) in self.0.iter_mut().zip(other.0) {
            let (sum, first) = word.overflowing_add(other);
            let (sum, second) = sum.overflowing_add(u64::from(carry));
            *word = sum;
            carry = first || second;
        }
    }

    fn subtract(&mut self, other: Self) {
        let mut borrow = false;
        for (word, other) in self.0.iter_mut().zip(other.0) {
            let (rest, first) = word.overflowing_sub(other);
            let (rest, second) = rest.overflowing_sub(u64::from(borrow));
            *word = rest;
            borrow = first || second;
        }
    }

    fn digest(self) -> Digest {
        let mut bytes = [0; 32];
        for (chunk, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(self.0) {
            *chunk = word.to_le_bytes();
        }
        Digest(bytes)
    }
}

#[cfg(test)]
#[allow(clippy::expect_used, clippy::panic, clippy::unwrap_used)]
mod tests {
    use super::*;
    use zkpnet_ledger::TaskId;

    fn key(number: u128) -> RecordKey {
        RecordKey::Task(TaskId(uuid::Uuid::from_u128(number)))
    }

    #[test]
    fn the_order_of_changes_does_not_matter_and_their_content_does() {
        let (mut one, mut other) = (StateHash::default(), StateHash::default());
        for number in 0..200 {
            one.change(&key(number), Some(&number.to_le_bytes()));
        }
        for number in (0..300).rev() {
            other.change(&key(number), Some(b"what it was before"));
            other.change(&key(number), Some(&number.to_le_bytes()));
        }
        assert_ne!(one.sum, other.sum, "100 records more");
        for number in 200..300 {
            other.change(&key(number), None);
        }
        assert_eq!(one.sum, other.sum);
        other.change(&key(7), Some(&8_u128.to_le_bytes()));
        assert_ne!(one.sum, other.sum, "one record differs");
    }

    #[test]
    fn the_content_of_two_records_cannot_be_swapped_unseen() {
        let (mut one, mut other) = (StateHash::default(), StateHash::default());
        one.change(&key(1), Some(b"a"));
        one.change(&key(2), Some(b"b"));
        other.change(&key(1), Some(b"b"));
        other.change(&key(2), Some(b"a"));
        assert_ne!(one.sum, other.sum);
    }

    #[test]
    fn carries_and_borrows_run_through_all_words() {
        let one = Sum([1, 0, 0, 0]);
        let mut sum = Sum([u64::MAX; 4]);
        sum.add(one);
        assert_eq!(sum, Sum::default());
        sum.subtract(one);
        assert_eq!(sum, Sum([u64::MAX; 4]));
    }

    #[test]
    fn a_hash_is_remembered_for_as_many_entries_as_promised() {
        let mut hash = StateHash::default();
        for index in 0..=REMEMBERED_MAX as u64 {
            hash.change(&key(u128::from(index)), Some(b"x"));
            hash.remember(LogIndex(index));
        }
        assert_eq!(hash.at(LogIndex(0)), None);
        assert!(hash.at(LogIndex(1)).is_some());
        assert_eq!(
            hash.newest().map(|(_, digest)| digest),
            hash.at(LogIndex(REMEMBERED_MAX as u64))
        );
        assert_ne!(hash.at(LogIndex(1)), hash.at(LogIndex(2)));
    }
}
