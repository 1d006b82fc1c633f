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

use super::ledger_store::{ChangedRecords, LedgerStore, Progress, StateHash, WriteSet, frame_of};
use super::snapshot::{SnapshotDirectory, SnapshotReader, SnapshotWriter, file_error};
use super::types::{
    Applied, Entry, LogId, SnapshotMeta, StorageError, StoreError, StoredMembership, TypeConfig,
};
use crate::common::lock;
use crate::ledger::{
    BodyKey, Command, Digest, Event, Ledger, LogIndex, LogPosition, RulesVersion, Term,
};
use crate::telemetry::table;
use metrics::{Gauge, Histogram};
use openraft::storage::RaftStateMachine;
use openraft::{EntryPayload, ErrorVerb, OptionalSend, RaftSnapshotBuilder, Snapshot};
use redb::{Durability, ReadTransaction};
use std::collections::{BTreeSet, VecDeque};
use std::fs::File;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockWriteGuard, Weak};
use std::time::Instant;
use tokio::sync::Notify;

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
}

/// Everything that was applied at one moment, as it is stored in the file. Later writes do not
/// change it. It keeps the file open.
#[derive(Debug)]
pub(super) struct FrozenLedger {
    core: Arc<Core>,
    view: ReadTransaction,
    pub(super) progress: Progress,
}

impl FrozenLedger {
    pub(super) fn path(&self) -> &Path {
        &self.core.store.file.path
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
        let opened = LedgerStore::open(&directory.join("ledger.redb"))?;
        Self::with_store(opened, directory, snapshot_bytes_max, events)
    }

    /// Like [`Self::open`], for a store that is already open.
    pub(super) fn with_store(
        (store, ledger, progress): (LedgerStore, Ledger, Progress),
        directory: &Path,
        snapshot_bytes_max: u64,
        events: EventSink,
    ) -> Result<Self, StoreError> {
        let snapshots = SnapshotDirectory::open(&directory.join("snapshots"), snapshot_bytes_max)?;
        let hash = StateHash::of(&ledger, progress.applied.map(|id| LogIndex(id.index)))?;
        let machine = Self {
            core: Arc::new(Core {
                store,
                snapshots,
                ledger: Arc::new(RwLock::new(ledger)),
                hash: Arc::new(Mutex::new(hash)),
                pending: Arc::default(),
                received: Mutex::default(),
                membership: Arc::new(Mutex::new(progress.membership.clone())),
                state: Mutex::new(State { progress, ..State::default() }),
                events,
                has_failed: AtomicBool::new(false),
                failure: Arc::default(),
                times: Times::new(),
            }),
        };
        // A received snapshot is published before it is installed in the ledger's file. If the
        // process crashed in between, the snapshot is installed here.
        if let Some((meta, path)) = machine.core.snapshots.current()
            && meta.last_log_id > machine.applied()
        {
            machine.core.take_over(&path, SnapshotReader::open(&path)?.validate()?)?;
        }
        Ok(machine)
    }

    pub(super) fn reader(&self) -> LedgerReader {
        LedgerReader {
            ledger: self.core.ledger.clone(),
            hash: self.core.hash.clone(),
            pending: self.core.pending.clone(),
            membership: self.core.membership.clone(),
            store: Arc::downgrade(&self.core),
            failure: self.core.failure.clone(),
            path: self.core.store.file.path.clone(),
        }
    }

    pub(super) fn applied(&self) -> Option<LogId> {
        lock(&self.core.state).progress.applied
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
        let (path, failure) = (core.store.file.path.clone(), core.failure.clone());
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

impl Core {
    fn apply(&self, entries: &[Entry]) -> Result<Vec<Applied>, StoreError> {
        let began = Instant::now();
        let mut state = self.begin()?;
        let mut replies = Vec::with_capacity(entries.len());
        let mut rest = entries;
        while !rest.is_empty() {
            let ledger = self.ledger.write().unwrap_or_else(PoisonError::into_inner);
            let (events, applied) = self.apply_run(rest, &mut state, ledger)?;
            rest = rest.get(applied.len()..).unwrap_or_default();
            replies.extend(applied);
            if state.unwritten_entries >= WRITE_AFTER_ENTRIES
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
        for entry in entries.iter().take(RUN_ENTRIES_MAX) {
            if ledger.rules() > RulesVersion::NEWEST {
                return Err(StoreError::NewerRules { found: ledger.rules() });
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
                    lock(&self.membership).clone_from(&applied);
                    state.progress.membership = applied;
                }
                EntryPayload::Normal(batch) => {
                    for command in batch.commands.iter() {
                        let outcome = ledger.apply(LogPosition { term, index }, command);
                        touched.extend(outcome.touched);
                        outcome.bodies.into_iter().for_each(|operation| set.body(operation));
                        events.extend(outcome.events);
                        applied.replies.push(outcome.reply);
                    }
                }
            }
            // The encoded record is hashed and stored, so each record is encoded only once.
            let mut hash = lock(&self.hash);
            for key in touched {
                let frame = frame_of(ledger.record(&key).as_ref())?;
                hash.change(&key, frame.as_deref());
                state.unwritten.insert(key, frame);
            }
            hash.remember(index);
            drop(hash);
            state.progress.applied = Some(entry.log_id);
            state.unwritten_entries += 1;
            replies.push(applied);
            if !events.is_empty() {
                all_events.push(AppliedEvents { index, term, events });
            }
            if set.bytes() >= RUN_BYTES_MAX {
                break;
            }
        }
        // This comes before the ledger is unlocked, so that a reader that sees a completed task
        // also finds its proof.
        lock(&self.pending).push(Arc::new(set));
        drop(ledger);
        Ok((all_events, replies))
    }

    /// Bytes of the bodies that are not in the file yet.
    fn pending_bytes(&self) -> usize {
        lock(&self.pending).iter().map(|set| set.bytes()).sum()
    }

    /// Begins an operation after whose failure nothing more may be applied. It counts as failed
    /// until [`Self::note_end`] is called, so that a panic counts as a failure, too.
    fn begin(&self) -> Result<MutexGuard<'_, State>, StoreError> {
        let state = lock(&self.state);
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
        if state.unwritten_entries == 0 {
            return Ok(());
        }
        // Readers find these bodies in `pending` until they are in the file.
        let sets = lock(&self.pending).clone();
        state.entries_since_durable += state.unwritten_entries;
        state.bytes_since_durable += sets.iter().map(|set| set.bytes()).sum::<usize>();
        let is_due = state.entries_since_durable >= DURABLE_AFTER_ENTRIES
            || state.bytes_since_durable >= DURABLE_AFTER_BYTES;
        let durability = if is_due { Durability::Immediate } else { Durability::None };
        self.store.write(&state.unwritten, &sets, &state.progress, durability)?;
        if is_due {
            state.entries_since_durable = 0;
            state.bytes_since_durable = 0;
        }
        state.unwritten.clear();
        state.unwritten_entries = 0;
        lock(&self.pending).clear();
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
        let progress = lock(&self.core.state).progress.clone();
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
        let (meta, file) = (meta.clone(), snapshot.into_std().await);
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

// Applies small entries on the calling thread. Most entries have one or two commands, which take
// microseconds. To pass them to a blocking thread and to be woken by it takes longer. That would
// happen twice for every task while a client waits.
//
// A blocking thread applies everything that could wait for a file or for a reader of the ledger,
// and commands that touch more than one task.

/// Maximum number of commands that are applied on the calling thread. Each takes some ten
/// microseconds, so together they delay no heartbeat.
const COMMANDS_MAX: usize = 16;

/// Whether a command touches one task at most. A command that checks deadlines, takes all leases of
/// a worker or starts an archive may touch thousands.
const fn is_of_one_task(command: &Command) -> bool {
    match command {
        Command::SubmitTask(_)
        | Command::CancelTask { .. }
        | Command::GrantLease { .. }
        | Command::StartAttempt { .. }
        | Command::CompleteTask { .. }
        | Command::FailAttempt { .. }
        | Command::FailTask { .. }
        | Command::ReturnLease { .. }
        | Command::ExpireLease { .. }
        | Command::RecallLease { .. }
        | Command::ResealInput { .. } => true,
        Command::SubmitTasks(all) => all.len() == 1,
        Command::SetPolicy(_)
        | Command::RegisterCircuit(_)
        | Command::RegisterWorker { .. }
        | Command::DrainWorker { .. }
        | Command::LoseWorker { .. }
        | Command::AdvanceClock { .. }
        | Command::SetArchive(_)
        | Command::Archived { .. }
        | Command::Rearchive { .. }
        | Command::RaiseRules { .. }
        | Command::SetClockBack { .. }
        | Command::ReplaceKey { .. }
        | Command::AddCircuit { .. }
        | Command::PutCircuit(_)
        | Command::DemoteKey { .. }
        | Command::RemoveCircuit(_)
        | Command::AddTenant { .. }
        | Command::SetQuota { .. }
        | Command::AddKey(_)
        | Command::EndKey { .. }
        | Command::NoteKeyUses(_)
        | Command::Webhook(_) => false,
    }
}

fn is_small(entry: &Entry) -> bool {
    match &entry.payload {
        EntryPayload::Normal(batch) => {
            batch.commands.len() <= COMMANDS_MAX && batch.commands.iter().all(is_of_one_task)
        }
        EntryPayload::Blank | EntryPayload::Membership(_) => true,
    }
}

impl Core {
    /// Applies a single small entry if that cannot block. Otherwise returns `None`.
    fn apply_at_once(&self, entries: &[Entry]) -> Option<Result<Vec<Applied>, StoreError>> {
        let began = Instant::now();
        let [entry] = entries else { return None };
        if !is_small(entry) {
            return None;
        }
        // The thread that holds the lock may be writing the file. If a panic has poisoned the lock,
        // the blocking thread reports that.
        let mut state = self.state.try_lock().ok()?;
        // The last entry of a transaction triggers the write to the file, which must not happen
        // here. Bodies may fill only half of a transaction before, because this entry can add as
        // much as one entry holds.
        if state.unwritten_entries + 1 >= WRITE_AFTER_ENTRIES
            || self.pending_bytes() >= RUN_BYTES_MAX / 2
        {
            return None;
        }
        let ledger = self.ledger.try_write().ok()?;
        let apply = || {
            self.note_begin()?;
            let (events, applied) = self.apply_run(entries, &mut state, ledger)?;
            events.into_iter().for_each(|events| self.events.send(events));
            self.note_end();
            self.times.apply.record(began.elapsed());
            Ok(applied)
        };
        // A panic becomes an error, as on a blocking thread. openraft stops at that error.
        let failed = |_| Err(StoreError::Failed { file: self.store.file.path.clone() });
        Some(catch_unwind(AssertUnwindSafe(apply)).unwrap_or_else(failed))
    }
}

// Installs a snapshot from the leader as this node's ledger. The snapshot is published first. If
// the process crashes in between, the next start installs it.

impl Core {
    /// Checks a received snapshot and publishes it durably. Returns the snapshot that is then
    /// published, which may be a newer one.
    fn publish_received(
        &self,
        meta: &SnapshotMeta,
        received: &File,
    ) -> Result<(SnapshotMeta, PathBuf), StoreError> {
        let part = self.snapshots.copy(received)?;
        let checked = SnapshotReader::open(&part).and_then(SnapshotReader::validate);
        let checked = checked.and_then(|(found, ledger)| {
            if found == *meta {
                return Ok(ledger);
            }
            let detail = format!("it holds {found}, and was announced as {meta}");
            Err(StoreError::Snapshot { file: part.clone(), detail })
        });
        let ledger = checked.inspect_err(|_| drop(std::fs::remove_file(&part)))?;
        let published = self.snapshots.publish(&part, meta)?;
        if published.0 == *meta {
            *lock(&self.received) = Some((meta.clone(), ledger));
        }
        Ok(published)
    }

    /// Makes a received snapshot the ledger. The snapshot is published already, unless openraft
    /// itself has received it.
    fn install(&self, meta: &SnapshotMeta, received: &File) -> Result<(), StoreError> {
        let began = Instant::now();
        let published = self.snapshots.current().filter(|(published, _)| published == meta);
        let (_, path) = match published {
            Some(published) => published,
            None => self.publish_received(meta, received)?,
        };
        let checked = lock(&self.received).take().filter(|(checked, _)| checked == meta);
        let checked = match checked {
            Some(checked) => checked,
            None => SnapshotReader::open(&path)?.validate()?,
        };
        self.take_over(&path, checked)?;
        self.times.install.record(began.elapsed());
        Ok(())
    }

    /// Replaces the ledger, on disk and in memory, with a snapshot and the ledger that was read
    /// from it.
    fn take_over(
        &self,
        path: &Path,
        (meta, ledger): (SnapshotMeta, Ledger),
    ) -> Result<(), StoreError> {
        let progress = Progress { applied: meta.last_log_id, membership: meta.last_membership };
        let hash = StateHash::of(&ledger, progress.applied.map(|id| LogIndex(id.index)))?;
        let mut state = lock(&self.state);
        self.has_failed.store(true, Ordering::Release);
        self.store.replace(&mut SnapshotReader::open(path)?, &progress)?;
        lock(&self.pending).clear();
        *self.ledger.write().unwrap_or_else(PoisonError::into_inner) = ledger;
        *lock(&self.hash) = hash;
        lock(&self.membership).clone_from(&progress.membership);
        *state = State { progress, ..State::default() };
        self.note_end();
        drop(state);
        self.events.gap();
        Ok(())
    }
}

// Read access to the applied ledger from outside of the state machine: to the ledger in memory, to
// bodies that are not in the file yet, and to the file.

/// Reads the ledger from any thread. It keeps no file open, so bodies cannot be read after a
/// shutdown.
#[derive(Clone, Debug)]
pub(super) struct LedgerReader {
    ledger: Arc<RwLock<Ledger>>,
    hash: Arc<Mutex<StateHash>>,
    pending: Pending,
    membership: Arc<Mutex<StoredMembership>>,
    store: Weak<Core>,
    failure: Arc<OnceLock<String>>,
    path: std::path::PathBuf,
}

impl LedgerReader {
    pub(super) fn with<R>(&self, read: impl FnOnce(&Ledger) -> R) -> R {
        read(&self.ledger.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reads a body that belongs to the ledger that [`Self::with`] shows. Blocks.
    pub(super) fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        if let Some(body) = self.unwritten_body(key) {
            return Ok(body);
        }
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        core.store.body(key)
    }

    /// Like [`Self::body`], but only for changes that are not in the file yet. The ledger is ahead
    /// of its file, and the difference is in memory.
    pub(super) fn unwritten_body(&self, key: BodyKey) -> Option<Option<Vec<u8>>> {
        let pending = lock(&self.pending);
        let body = pending.iter().rev().find_map(|set| set.pending_body(key))?;
        Some(body.map(<[u8]>::to_vec))
    }

    /// A fixed view of everything that is applied now. Blocks.
    pub(super) fn freeze(&self) -> Result<FrozenLedger, StoreError> {
        self.store.upgrade().ok_or_else(|| self.closed())?.freeze()
    }

    /// Checks a received snapshot and publishes it durably. Returns the snapshot that is then
    /// published, which may be a newer one.
    pub(super) async fn publish(
        &self,
        meta: SnapshotMeta,
        received: File,
    ) -> Result<(SnapshotMeta, File), StoreError> {
        let reader = self.clone();
        let publish = move || {
            let core = reader.store.upgrade().ok_or_else(|| reader.closed())?;
            let (meta, path) = core.publish_received(&meta, &received)?;
            let file = File::open(&path).map_err(file_error(&path, "opening"))?;
            Ok((meta, file))
        };
        tokio::task::spawn_blocking(publish).await.unwrap_or_else(|_| Err(self.closed()))
    }

    /// The newest membership that was applied here, and so committed by a majority.
    pub(super) fn membership(&self) -> StoredMembership {
        lock(&self.membership).clone()
    }

    /// The newest applied entry, and the ledger's hash after it.
    pub(super) fn state_hash(&self) -> Option<(LogIndex, Digest)> {
        lock(&self.hash).newest()
    }

    /// The ledger's hash after an entry that was applied here recently.
    pub(super) fn state_hash_at(&self, index: LogIndex) -> Option<Digest> {
        lock(&self.hash).at(index)
    }

    /// Why applying stopped, if it failed.
    pub(super) fn failure(&self) -> Option<String> {
        self.failure.get().cloned()
    }

    /// The error for a read after the shutdown.
    pub(super) fn closed(&self) -> StoreError {
        StoreError::Closed { file: self.path.clone() }
    }

    /// Whether the files are no longer in use.
    pub(super) fn is_closed(&self) -> bool {
        self.store.strong_count() == 0
    }
}

#[cfg(test)]
impl LedgerReader {
    /// Makes the hash differ, as if there were a record that no other replica has.
    pub(super) fn disturb(&self) {
        lock(&self.hash).change(&crate::ledger::RecordKey::Outbox(u64::MAX), Some(b"wrong"));
    }
}

// Carries the events of applied entries to their single reader. Applying never waits for the
// reader. A reader that falls too far behind loses its unread events and receives
// `AppliedNotice::Gap`. It must then read the ledger's state instead.

/// The events that the commands of one entry caused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedEvents {
    pub index: LogIndex,
    /// The term of the leader that appended it.
    pub term: Term,
    /// In the order in which they happened.
    pub events: Vec<Event>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AppliedNotice {
    /// An entry that caused events was applied.
    Applied(AppliedEvents),
    /// Events are missing, because the reader was too slow or a snapshot replaced the ledger. Read
    /// the state.
    Gap,
}

/// The receiving end. There is only one.
#[derive(Debug)]
pub struct EventStream {
    shared: Arc<Shared>,
}

#[derive(Debug)]
pub(super) struct EventSink {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<Backlog>,
    changed: Notify,
    waiting_max: usize,
}

#[derive(Debug, Default)]
struct Backlog {
    waiting: VecDeque<AppliedEvents>,
    has_gap: bool,
    is_closed: bool,
}

/// A channel that holds the events of at most `waiting_max` entries.
pub(super) fn channel(waiting_max: usize) -> (EventSink, EventStream) {
    let shared = Arc::new(Shared {
        state: Mutex::new(Backlog::default()),
        changed: Notify::new(),
        waiting_max,
    });
    (EventSink { shared: shared.clone() }, EventStream { shared })
}

impl EventStream {
    /// Returns the next notice, or `None` once Raft has stopped and everything was read. Cancelling
    /// the future loses no notice.
    pub async fn recv(&mut self) -> Option<AppliedNotice> {
        loop {
            {
                let mut state = lock(&self.shared.state);
                if std::mem::take(&mut state.has_gap) {
                    return Some(AppliedNotice::Gap);
                }
                if let Some(events) = state.waiting.pop_front() {
                    return Some(AppliedNotice::Applied(events));
                }
                if state.is_closed {
                    return None;
                }
            }
            // There is only one reader, and `notify_one` stores a permit if the reader is not
            // waiting. So no wake-up is lost here.
            self.shared.changed.notified().await;
        }
    }
}

impl EventSink {
    pub(super) fn send(&self, events: AppliedEvents) {
        {
            let mut state = lock(&self.shared.state);
            if state.waiting.len() < self.shared.waiting_max {
                state.waiting.push_back(events);
            } else {
                // The reader will read the whole state, so the waiting events are redundant.
                state.waiting.clear();
                state.has_gap = true;
            }
        }
        self.shared.changed.notify_one();
    }

    /// Records that the state changed in a way that no events describe.
    pub(super) fn gap(&self) {
        {
            let mut state = lock(&self.shared.state);
            state.waiting.clear();
            state.has_gap = true;
        }
        self.shared.changed.notify_one();
    }
}

impl Drop for EventSink {
    fn drop(&mut self) {
        lock(&self.shared.state).is_closed = true;
        self.shared.changed.notify_one();
    }
}

#[cfg(test)]
#[allow(clippy::expect_used, clippy::panic, clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::ledger::CircuitId;

    fn events(index: u64) -> AppliedEvents {
        let event = Event::CircuitRegistered(CircuitId::new("c").unwrap());
        AppliedEvents { index: LogIndex(index), term: Term(1), events: vec![event] }
    }

    #[tokio::test]
    async fn a_reader_that_keeps_up_gets_everything_in_order() {
        let (sink, mut stream) = channel(2);
        for index in 1..=10 {
            sink.send(events(index));
            assert_eq!(stream.recv().await, Some(AppliedNotice::Applied(events(index))));
        }
        drop(sink);
        assert_eq!(stream.recv().await, None);
    }

    #[tokio::test]
    async fn a_reader_that_falls_behind_gets_one_gap_and_then_what_follows_it() {
        let (sink, mut stream) = channel(2);
        for index in 1..=3 {
            sink.send(events(index));
        }
        sink.send(events(4));
        assert_eq!(stream.recv().await, Some(AppliedNotice::Gap));
        assert_eq!(stream.recv().await, Some(AppliedNotice::Applied(events(4))));
        sink.gap();
        drop(sink);
        assert_eq!(stream.recv().await, Some(AppliedNotice::Gap));
        assert_eq!(stream.recv().await, None);
    }
}
