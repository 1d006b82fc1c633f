//! The state machine: the applied [`Ledger`] in memory, its copy on disk ([`LedgerStore`]), and its
//! snapshots.
//!
//! This module has the only lock on the ledger. The lock is held for writing only while a run of
//! entries is applied in memory. All file work happens on blocking threads, outside of that lock.
//! The file is always some entries behind. After a crash the log restores them, as well as what
//! redb had not made durable.
//!
//! Nothing is applied after a failed write. The entry is committed, but this node cannot follow. So
//! the node stops with an error, instead of continuing with a state that its disk does not have.

mod at_once;
mod conversion;
mod deletions;
mod events;
mod install;
mod reader;

pub(super) use deletions::Unerased;
pub use events::{AppliedEvents, AppliedNotice, EventStream};
pub(super) use events::{EventSink, channel};
pub(super) use reader::LedgerReader;

use super::files::{View, file_error, guarded};
use super::ledger_store::{self, ChangedRecords, LedgerStore, Progress, RecordChanges, WriteSet};
use super::snapshot::{SnapshotDirectory, SnapshotWriter};
use super::state_hash::StateHash;
use super::types::{
    Applied, Entry, LogId, SnapshotMeta, StorageError, StoreError, StoredMembership, TypeConfig,
};
use metrics::{Gauge, Histogram};
use openraft::storage::RaftStateMachine;
use openraft::{EntryPayload, ErrorVerb, OptionalSend, RaftSnapshotBuilder, Snapshot};
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockWriteGuard};
use redb::Durability;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use zkpnet_base::codec;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::stored::StoredRecord;
use zkpnet_ledger::{Ledger, LogIndex, LogPosition, Term};

/// Maximum number of entries that are applied under one lock of the ledger.
const RUN_ENTRIES_MAX: usize = 512;
/// Maximum size of the bodies in one transaction. A single entry may exceed it.
const RUN_BYTES_MAX: usize = 8 << 20;
/// Number of entries that share a transaction of `ledger.redb`, unless their bodies fill it before.
/// They share the fixed cost of a transaction, and records that change with every entry are written
/// only once. With a larger number, the entry that triggers the write would wait longer.
const WRITE_AFTER_ENTRIES: usize = 64;
/// After this many entries, or bytes of bodies, a commit is made durable. That limits how much a
/// restart applies again, and how much redb keeps in memory. It is rare enough to cost nothing.
const DURABLE_AFTER_ENTRIES: usize = 4096;
const DURABLE_AFTER_BYTES: usize = 32 << 20;
/// redb reuses a changed page only after a durable commit, so even deletions make the file grow
/// until then. On a disk that is nearly full, this limit holds instead.
const DURABLE_AFTER_BYTES_IF_LOW: usize = 1 << 20;
/// What a changed record counts as, and how many of them fill a transaction.
const RECORD_BYTES: usize = 512;
const RUN_RECORDS_MAX: usize = 2048;

/// The state machine. Clones share everything.
#[derive(Clone, Debug)]
pub(super) struct StateMachine {
    core: Arc<Core>,
}

#[derive(Debug)]
struct Core {
    store: LedgerStore,
    snapshots: SnapshotDirectory,
    ledger: Arc<RwLock<Ledger>>,
    /// A copy of the ledger's version of the rules, which each proposal reads without a lock.
    rules: Arc<AtomicU32>,
    hash: Arc<Mutex<StateHash>>,
    pending: Pending,
    /// A received snapshot that was checked and published, and is installed next. It is kept here
    /// so that it is read only once.
    received: Mutex<Option<(SnapshotMeta, Ledger)>>,
    /// A copy of the membership in `state`, for readers. `state` is locked while files are written.
    membership: Arc<Mutex<StoredMembership>>,
    state: Mutex<State>,
    events: EventSink,
    has_failed: AtomicBool,
    is_disk_low: AtomicBool,
    /// The first error that was returned to openraft. openraft stops at it, and may later report
    /// only a consequence of it.
    failure: Arc<OnceLock<String>>,
    times: Times,
}

/// The state machine's metrics.
#[derive(Debug)]
struct Times {
    apply: Histogram,
    build: Histogram,
    install: Histogram,
    snapshot_bytes: Gauge,
}

impl Times {
    fn new() -> Self {
        let snapshot = |kind| table::RAFT_SNAPSHOT_DURATION.histogram(&[kind]);
        Self {
            apply: table::RAFT_APPLY_DURATION.histogram(&[]),
            build: snapshot("build"),
            install: snapshot("install"),
            snapshot_bytes: table::RAFT_SNAPSHOT_BYTES.gauge(&[]),
        }
    }
}

/// Bodies that are applied but not in the file yet, the newest last.
type Pending = Arc<Mutex<Vec<Arc<WriteSet>>>>;

#[derive(Debug, Default)]
struct State {
    progress: Progress,
    /// Records that are applied but not in the file yet.
    unwritten: ChangedRecords,
    unwritten_entries: usize,
    entries_since_durable: usize,
    bytes_since_durable: usize,
    /// How often something has left a deleted input in the node's files. Only zero is stored.
    deletions: u64,
}

/// Everything that was applied at one moment, as it is stored in the file. Later writes do not
/// change it. It keeps the file open.
#[derive(Debug)]
pub(super) struct FrozenLedger {
    core: Arc<Core>,
    view: View,
    pub(super) progress: Progress,
}

impl FrozenLedger {
    pub(super) fn path(&self) -> &Path {
        &self.core.store.file.path
    }

    /// See [`LedgerStore::records_in`].
    pub(super) fn records(
        &self,
        each: impl FnMut(&[u8], &[u8], StoredRecord),
    ) -> Result<(), StoreError> {
        self.core.store.records_in(&self.view, each)
    }

    pub(super) fn body(&self, key: zkpnet_ledger::BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        self.core.store.body_in(&self.view, key)
    }

    /// See [`LedgerStore::export`].
    pub(super) fn export<W: Write>(
        &self,
        writer: &mut SnapshotWriter<W>,
        each: impl FnMut(&[u8], &[u8]),
    ) -> Result<(), StoreError> {
        self.core.store.export(&self.view, writer, each)
    }
}

impl StateMachine {
    /// Opens the files in `directory`. Blocks.
    pub(super) fn open(
        directory: &Path,
        snapshot_bytes_max: u64,
        events: EventSink,
    ) -> Result<Self, StoreError> {
        let store = LedgerStore::open(&directory.join("ledger.redb"))?;
        Self::with_store(store, directory, snapshot_bytes_max, events)
    }

    /// Like [`Self::open`], for a store that is already open.
    pub(super) fn with_store(
        store: LedgerStore,
        directory: &Path,
        snapshot_bytes_max: u64,
        events: EventSink,
    ) -> Result<Self, StoreError> {
        let snapshots = SnapshotDirectory::open(&directory.join("snapshots"), snapshot_bytes_max)?;
        let file = &store.file;
        let applied = guarded(&file.path, || store.progress(&*store.read()?))?.applied;
        let received = install::unfinished(&snapshots, applied)?;
        // The file's ledger would need memory beside the one that replaces it.
        let (ledger, progress) = match received {
            Some(_) => Default::default(),
            None => guarded(&file.path, || ledger_store::load(file))?,
        };
        let hash = StateHash::compute(&ledger, progress.applied.map(|id| LogIndex(id.index)))?;
        let deletions = u64::from(!store.is_erased()?);
        let machine = Self {
            core: Arc::new(Core {
                store,
                snapshots,
                rules: Arc::new(AtomicU32::new(ledger.rules().0)),
                ledger: Arc::new(RwLock::new(ledger)),
                hash: Arc::new(Mutex::new(hash)),
                pending: Arc::default(),
                received: Mutex::default(),
                membership: Arc::new(Mutex::new(progress.membership.clone())),
                state: Mutex::new(State { progress, deletions, ..State::default() }),
                events,
                has_failed: AtomicBool::new(false),
                is_disk_low: AtomicBool::new(false),
                failure: Arc::default(),
                times: Times::new(),
            }),
        };
        if let Some((path, meta, ledger)) = received {
            machine.core.take_over(&path, meta, ledger)?;
        }
        Ok(machine)
    }

    pub(super) fn reader(&self) -> LedgerReader {
        LedgerReader {
            ledger: self.core.ledger.clone(),
            rules: self.core.rules.clone(),
            hash: self.core.hash.clone(),
            pending: self.core.pending.clone(),
            membership: self.core.membership.clone(),
            store: Arc::downgrade(&self.core),
            failure: self.core.failure.clone(),
            path: self.core.store.file.path.clone(),
        }
    }

    pub(super) fn applied(&self) -> Option<LogId> {
        self.core.state.lock().progress.applied
    }

    /// Makes everything applied durable. Blocks.
    pub(super) fn flush(&self) -> Result<(), StoreError> {
        self.core.catch_up()?;
        self.core.store.flush()
    }

    /// See [`LedgerReader::freeze`].
    pub(super) fn freeze(&self) -> Result<FrozenLedger, StoreError> {
        self.core.clone().freeze()
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Core) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let core = self.core.clone();
        let path = core.store.file.path.clone();
        let failure = core.failure.clone();
        let done = tokio::task::spawn_blocking(move || {
            let result = work(&core);
            drop(core);
            result
        });
        // A panic in the work arrives here as an error, and so does the shutdown of the runtime.
        let result = done.await.unwrap_or(Err(StoreError::Failed { file: path }));
        result.inspect_err(|error| drop(failure.set(error.to_string())))
    }
}

#[cfg(test)]
impl StateMachine {
    pub(super) fn apply_on_this_thread(&self, entries: &[Entry]) -> Result<(), StoreError> {
        self.core.apply(entries).map(drop)
    }
}

impl Core {
    fn apply(&self, entries: &[Entry]) -> Result<Vec<Applied>, StoreError> {
        let began = Instant::now();
        let mut state = self.begin()?;
        let mut replies = Vec::with_capacity(entries.len());
        let mut rest = entries;
        while !rest.is_empty() {
            let ledger = self.ledger.write();
            let (events, applied) = self.apply_run(rest, &mut state, ledger)?;
            rest = rest.get(applied.len()..).unwrap_or_default();
            replies.extend(applied);
            if state.unwritten_entries >= WRITE_AFTER_ENTRIES
                || state.unwritten.len() >= RUN_RECORDS_MAX
                || self.pending_bytes() >= RUN_BYTES_MAX
            {
                self.write_out(&mut state)?;
            }
            for events in events {
                self.events.send(events);
            }
        }
        self.note_end();
        self.times.apply.record(began.elapsed());
        Ok(replies)
    }

    /// Applies as many entries in memory as fit into one transaction.
    fn apply_run(
        &self,
        entries: &[Entry],
        state: &mut State,
        mut ledger: RwLockWriteGuard<'_, Ledger>,
    ) -> Result<(Vec<AppliedEvents>, Vec<Applied>), StoreError> {
        let mut set = WriteSet::default();
        let mut replies = Vec::new();
        let mut all_events = Vec::new();
        let mut conversion = None;
        for entry in entries.iter().take(RUN_ENTRIES_MAX) {
            let rules = ledger.rules();
            if rules.is_unknown() {
                return Err(StoreError::NewerRules { found: rules });
            }
            let term = Term(entry.log_id.leader_id.term);
            let index = LogIndex(entry.log_id.index);
            let mut applied = Applied::default();
            let mut events = Vec::new();
            let mut touched = BTreeSet::new();
            match &entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Membership(membership) => {
                    let applied = StoredMembership::new(Some(entry.log_id), membership.clone());
                    self.membership.lock().clone_from(&applied);
                    state.progress.membership = applied;
                }
                EntryPayload::Normal(batch) => {
                    for command in batch.commands.iter() {
                        let outcome = ledger.apply_logged(LogPosition { term, index }, command);
                        touched.extend(outcome.touched);
                        state.deletions += u64::from(command.leaves_input(&outcome.bodies));
                        outcome.bodies.into_iter().for_each(|operation| set.body(operation));
                        events.extend(outcome.events);
                        applied.replies.push(outcome.reply);
                    }
                }
            }
            if conversion::tasks_to_convert(&ledger, rules) > 0 {
                conversion = Some((touched, rules, index));
            } else {
                self.note_changes(ledger.stored_changes(touched, rules), index, state)?;
            }
            state.progress.applied = Some(entry.log_id);
            state.unwritten_entries += 1;
            replies.push(applied);
            if !events.is_empty() {
                all_events.push(AppliedEvents { index, term, events });
            }
            let is_full = set.bytes() >= RUN_BYTES_MAX || state.unwritten.len() >= RUN_RECORDS_MAX;
            if is_full || conversion.is_some() {
                break;
            }
        }
        // This comes before the ledger is unlocked, so that a reader that sees a completed task
        // also finds its proof.
        self.pending.lock().push(Arc::new(set));
        self.rules.store(ledger.rules().0, Ordering::Release);
        if let Some((touched, before, index)) = conversion {
            self.convert(&RwLockWriteGuard::downgrade(ledger), touched, before, index, state)?;
        }
        Ok((all_events, replies))
    }

    /// Adds the changes of an entry to the hash and to the next write. Each record is encoded once.
    fn note_changes(
        &self,
        changes: impl Iterator<Item = (Vec<u8>, Option<StoredRecord>)>,
        index: LogIndex,
        state: &mut State,
    ) -> Result<(), StoreError> {
        let mut hash = self.hash.lock();
        for (key, record) in changes {
            let frame = record.as_ref().map(codec::encode).transpose()?;
            hash.change(&key, frame.as_deref());
            state.unwritten.insert(key, frame);
        }
        hash.remember(index);
        Ok(())
    }

    /// Bytes of the bodies that are not in the file yet.
    fn pending_bytes(&self) -> usize {
        self.pending.lock().iter().map(|set| set.bytes()).sum()
    }

    /// Begins an operation after whose failure nothing more may be applied. It counts as failed
    /// until [`Self::note_end`] is called, so that a panic counts as a failure, too.
    fn begin(&self) -> Result<MutexGuard<'_, State>, StoreError> {
        let state = self.state.lock();
        self.note_begin()?;
        Ok(state)
    }

    /// Like [`Self::begin`], for a caller that holds the state's lock. Without the lock, another
    /// operation in progress would look like a failed one.
    fn note_begin(&self) -> Result<(), StoreError> {
        if self.has_failed.swap(true, Ordering::AcqRel) {
            return Err(StoreError::Failed { file: self.store.file.path.clone() });
        }
        Ok(())
    }

    fn note_end(&self) {
        self.has_failed.store(false, Ordering::Release);
    }

    /// Writes everything that is applied in memory to the file.
    fn catch_up(&self) -> Result<(), StoreError> {
        let mut state = self.begin()?;
        self.write_out(&mut state)?;
        self.note_end();
        Ok(())
    }

    fn write_out(&self, state: &mut State) -> Result<(), StoreError> {
        self.write_out_with(state, &mut std::iter::empty())
    }

    /// Writes `later` in the same transaction.
    fn write_out_with(
        &self,
        state: &mut State,
        later: RecordChanges<'_>,
    ) -> Result<(), StoreError> {
        if state.unwritten_entries == 0 {
            return Ok(());
        }
        // Readers find these bodies in `pending` until they are in the file.
        let sets = self.pending.lock().clone();
        state.entries_since_durable += state.unwritten_entries;
        state.bytes_since_durable += sets.iter().map(|set| set.bytes()).sum::<usize>();
        state.bytes_since_durable += state.unwritten.len() * RECORD_BYTES;
        let is_low = self.is_disk_low.load(Ordering::Relaxed);
        let bytes_max = if is_low { DURABLE_AFTER_BYTES_IF_LOW } else { DURABLE_AFTER_BYTES };
        let is_due = state.entries_since_durable >= DURABLE_AFTER_ENTRIES
            || state.bytes_since_durable >= bytes_max;
        let durability = if is_due { Durability::Immediate } else { Durability::None };
        self.store.write(
            &mut std::mem::take(&mut state.unwritten).into_iter().map(Ok).chain(later),
            &sets,
            &state.progress,
            state.deletions == 0,
            durability,
        )?;
        if is_due {
            state.entries_since_durable = 0;
            state.bytes_since_durable = 0;
        }
        state.unwritten_entries = 0;
        self.pending.lock().clear();
        Ok(())
    }

    fn freeze(self: Arc<Self>) -> Result<FrozenLedger, StoreError> {
        self.catch_up()?;
        let view = self.store.read()?;
        let progress = self.store.progress(&view)?;
        Ok(FrozenLedger { core: self, view, progress })
    }

    fn build_snapshot(&self) -> Result<(SnapshotMeta, File), StoreError> {
        let began = Instant::now();
        self.catch_up()?;
        let view = self.store.read()?;
        // The view was taken before. A published snapshot allows the log to be purged, so its
        // content must be durable first.
        self.store.flush()?;
        let progress = self.store.progress(&view)?;
        let index = progress.applied.map_or(0, |id| id.index);
        let meta = SnapshotMeta {
            last_log_id: progress.applied,
            last_membership: progress.membership,
            snapshot_id: format!("{index}-{}", uuid::Uuid::now_v7().simple()),
        };
        let part = self.snapshots.part();
        let mut writer = SnapshotWriter::create(&part, &meta)?;
        self.store.export(&view, &mut writer, |_, _| {})?;
        let bytes = writer.finish()?;
        drop(view);
        // The file is opened under its first name, because `publish` removes it if a newer snapshot
        // was received meanwhile. openraft must not receive the newer one here, because it has yet
        // to install it.
        let file = File::open(&part).map_err(file_error(&part, "opening"))?;
        self.snapshots.publish(&part, &meta)?;
        self.times.build.record(began.elapsed());
        self.times.snapshot_bytes.set(bytes as f64);
        tracing::info!(index, bytes, "built a snapshot of the ledger");
        Ok((meta, file))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        let built = self.run(Core::build_snapshot).await;
        let (meta, file) = built.map_err(|error| error.in_snapshot(ErrorVerb::Write))?;
        Ok(Snapshot { meta, snapshot: Box::new(tokio::fs::File::from_std(file)) })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let progress = self.core.state.lock().progress.clone();
        Ok((progress.applied, progress.membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let applied = match self.core.apply_at_once(&entries) {
            Some(applied) => {
                applied.inspect_err(|error| drop(self.core.failure.set(error.to_string())))
            }
            None => self.run(move |core| core.apply(&entries)).await,
        };
        applied.map_err(StoreError::writing_ledger)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<tokio::fs::File>, StorageError> {
        let created = self.run(|core| {
            let part = core.snapshots.part();
            let options = File::options().read(true).write(true).create_new(true).open(&part);
            let file = options.map_err(file_error(&part, "creating"))?;
            // Only the handle is needed. Without a name, an abandoned transfer leaves nothing
            // behind. Where the name of an open file cannot be removed, the next start removes the
            // file.
            let _ = std::fs::remove_file(&part);
            Ok(file)
        });
        let file = created.await.map_err(|error| error.in_snapshot(ErrorVerb::Write))?;
        Ok(Box::new(tokio::fs::File::from_std(file)))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<tokio::fs::File>,
    ) -> Result<(), StorageError> {
        let meta = meta.clone();
        let file = snapshot.into_std().await;
        let installed = self.run(move |core| core.install(&meta, &file)).await;
        installed.map_err(|error| error.in_snapshot(ErrorVerb::Write))
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let found = self.run(|core| {
            let Some((meta, path)) = core.snapshots.current() else { return Ok(None) };
            let file = File::open(&path).map_err(file_error(&path, "opening"))?;
            Ok(Some((meta, file)))
        });
        let found = found.await.map_err(|error| error.in_snapshot(ErrorVerb::Read))?;
        Ok(found.map(|(meta, file)| Snapshot {
            meta,
            snapshot: Box::new(tokio::fs::File::from_std(file)),
        }))
    }
}
