//! Stores Raft's log, the vote and the node's ids in `raft.redb`, and the newest entries in
//! `raft.journal`.
//!
//! Data is on disk before this node confirms it to another node. One writer thread fsyncs every
//! append, vote, truncation and purge before it is acknowledged ([`Writer`]). Every record has a
//! checksum, which is verified when the store is opened and again when the record is read. Reads
//! are served from memory where possible ([`Tail`]). Otherwise they run on a blocking thread, never
//! on the runtime that heartbeats depend on.
//!
//! The store refuses a file that another process has open, a file of another node, and a log with a
//! gap. For a damaged record, the error names file, table and key. After a failed write, it refuses
//! every further one. While its files are lost, it acknowledges none ([`Fence`]).

mod fence;
mod identity;
mod index;
mod journal;
mod rewrite;
mod writer;

pub use identity::StoreIdentity;
pub(super) use identity::{LogContents, contents};
pub(super) use journal::Journal;

use super::copies::Start;
use super::files::{DatabaseFile, guarded};
use super::types::{
    ClusterId, Entry, LogId, NodeId, ProcessId, StartError, StorageError, StoreError, StoreId,
    TypeConfig,
};
use fence::Fence;
use identity::claim;
use index::Tail;
use journal::Round;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{LogIdOptionExt as _, LogState, OptionalSend, RaftLogReader, Vote};
use parking_lot::Mutex;
use redb::{ReadableTable as _, TableDefinition};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use tokio::sync::{mpsc, oneshot, watch};
use writer::{Job, QUEUE_MAX, Writer};
use zkpnet_base::codec;
use zkpnet_base::telemetry::table;

/// Entries by index.
pub(super) const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
/// Single values. The keys are in [`meta`].
pub(super) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");

pub(super) mod meta {
    pub(super) const VOTE: &str = "vote";
    /// The vote as text, so that people can read it with `strings`, as the cluster's documents do.
    /// zkpnet never reads it.
    pub(super) const VOTE_IN_WORDS: &str = "vote in words";
    pub(super) const COMMITTED: &str = "committed";
    pub(super) const PURGED: &str = "purged";
    pub(crate) const NODE: &str = "node";
    pub(super) const STORE: &str = "store";
    pub(crate) const CLUSTER: &str = "cluster";
    /// How often a process was started on this file.
    pub(super) const STARTS: &str = "starts";
    /// The newest known start of each other member's storage.
    pub(super) const STARTS_SEEN: &str = "starts seen";
    /// Why this file must not be used again, if so.
    pub(super) const OUTDATED: &str = "outdated";
    /// The first round of the journal that this log lacks. Missing after a clean end.
    pub(super) const ROUND: &str = "journal";
}

/// Size of redb's cache for this file. The newest entries are in [`Tail`], so the cache serves
/// little but the tree's inner pages.
pub(super) const DATABASE_CACHE_BYTES: usize = 16 << 20;

#[derive(Clone, Copy, Debug)]
pub(super) struct LogLimits {
    /// Maximum size of the entries that are kept in memory.
    pub(super) cache_bytes_max: u64,
    /// Maximum size of the entries in one message to a follower. A single entry is always sent.
    pub(super) message_bytes_max: u64,
}

/// The part of the file's content that is kept in memory.
#[derive(Debug)]
pub(super) struct LogMemory {
    tail: Tail,
    vote: Option<Vote<NodeId>>,
    purged: Option<LogId>,
    committed: Option<LogId>,
    cluster: Option<ClusterId>,
    start: Start,
    starts_seen: BTreeMap<StoreId, Start>,
    outdated: Option<String>,
    /// Whether every release that may still be started on these files knows the journal.
    may_use_journal: bool,
    /// How many jobs were queued for the writer, and how many it has finished.
    jobs_queued: u64,
    jobs_done: u64,
    /// See [`LogView::take_truncations`].
    truncations: u64,
    /// The first error that made this store unusable.
    failure: Option<String>,
}

impl LogMemory {
    fn fail(&mut self, error: &StoreError) {
        self.failure.get_or_insert_with(|| error.to_string());
    }
}

/// The log store. Clones share one file and one writer thread.
#[derive(Clone, Debug)]
pub(super) struct LogStore {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    file: Arc<DatabaseFile>,
    fence: Arc<Fence>,
    keep: Arc<Mutex<LogMemory>>,
    store: StoreId,
    limits: LogLimits,
    /// Dropped with the last clone, so that the writer thread ends. Then `thread` is joined.
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        // Joining the thread guarantees that the file can be opened again once the last clone is
        // dropped.
        drop(self.jobs.take());
        self.fence.stop_waiting();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl LogStore {
    /// Opens or creates the file and checks all of it. Blocks.
    pub(super) fn open(path: &Path, node: NodeId, limits: LogLimits) -> Result<Self, StartError> {
        let file = DatabaseFile::open(path, DATABASE_CACHE_BYTES)?;
        let process =
            ProcessId::random().map_err(|error| StartError::Randomness(error.to_string()))?;
        let journal = Journal::open(&path.with_extension("journal"), process)?;
        Self::with_files(file, journal, node, limits)
    }

    /// Like [`Self::open`], for files that are already open.
    pub(super) fn with_files(
        file: DatabaseFile,
        journal: Journal,
        node: NodeId,
        limits: LogLimits,
    ) -> Result<Self, StartError> {
        let path = file.path.clone();
        let store = claim(&file, Some(node))?.store;
        let (mut keep, journaled) = guarded(&path, || {
            let mut keep = load(&file, limits)?;
            let journaled = replay(&file, &journal, &mut keep)?;
            Ok((keep, journaled))
        })?;
        keep.vote = keep.vote.map(|vote| without_leadership(vote, node));
        keep.start.process = journal.process();
        let file = Arc::new(file);
        let keep = Arc::new(Mutex::new(keep));
        let (jobs, receiver) = mpsc::channel(QUEUE_MAX);
        let fsync_seconds = table::RAFT_FSYNC_DURATION.histogram(&[]);
        let of_journal = journal.open_file.clone().map(|file| Arc::new(Mutex::new(file)));
        let files = file.open_file.clone().into_iter().chain(of_journal);
        let fence = Arc::new(Fence::new(files.collect()));
        let mut writer = Writer {
            fence: fence.clone(),
            file: file.clone(),
            keep: keep.clone(),
            jobs: receiver,
            fsync_seconds,
            journal,
            journaled,
            copying: None,
        };
        writer.journal.prepare()?;
        guarded(&path, || writer.commit(&[]))?;
        let thread = std::thread::Builder::new()
            .name(format!("raft-{node}-log"))
            .spawn(move || writer.run())
            .map_err(StartError::Thread)?;
        Ok(Self {
            inner: Arc::new(Inner {
                fence,
                file,
                keep,
                store,
                limits,
                jobs: Some(jobs),
                thread: Some(thread),
            }),
        })
    }

    /// Makes a write fail that waits for lost files, so that Raft can stop.
    pub(super) fn stop_waiting(&self) {
        self.inner.fence.stop_waiting();
    }

    pub(super) fn store_id(&self) -> StoreId {
        self.inner.store
    }

    /// Records the cluster that this node belongs to. It cannot be changed later.
    pub(super) async fn join_cluster(&self, cluster: ClusterId) -> Result<(), StoreError> {
        match self.progress().cluster() {
            Some(known) if known == cluster => Ok(()),
            Some(known) => Err(self.inner.file.inconsistent(format!(
                "it belongs to cluster {known}, but the configuration that it received is of \
                 cluster {cluster}"
            ))),
            None => {
                self.write_meta(meta::CLUSTER, &cluster).await?;
                self.inner.keep.lock().cluster = Some(cluster);
                Ok(())
            }
        }
    }

    /// A view of the log that does not keep the file open.
    pub(super) fn progress(&self) -> LogView {
        let keep = self.inner.keep.clone();
        let log = Arc::downgrade(&self.inner);
        let is_lost = self.inner.fence.is_lost.subscribe();
        let fence = Arc::downgrade(&self.inner.fence);
        LogView { keep, store: self.inner.store, log, fence, is_lost }
    }

    async fn write_meta<T: Serialize>(
        &self,
        key: &'static str,
        value: &T,
    ) -> Result<(), StoreError> {
        let records = vec![(key, codec::encode(value)?)];
        self.write(|done| Job::Meta { records, done }).await
    }

    async fn write_vote(&self, vote: &Vote<NodeId>) -> Result<(), StoreError> {
        let term = vote.leader_id.term;
        let node = vote.leader_id.node_id;
        let words = format!(
            "term {term}, {} node {node}",
            if vote.committed { "led by" } else { "voted for" }
        );
        let records =
            vec![(meta::VOTE, codec::encode(vote)?), (meta::VOTE_IN_WORDS, codec::encode(&words)?)];
        self.write(|done| Job::Meta { records, done }).await
    }

    /// Queues a job and waits until it is on disk.
    async fn write(
        &self,
        job: impl FnOnce(oneshot::Sender<Result<(), Arc<StoreError>>>) -> Job,
    ) -> Result<(), StoreError> {
        let (done, response) = oneshot::channel();
        self.queue(job(done)).await?;
        match response.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(Arc::try_unwrap(error).unwrap_or_else(|shared| {
                // Several jobs of one transaction failed together. Each receives the cause as text.
                StoreError::File {
                    file: self.inner.file.path.clone(),
                    doing: "writing",
                    source: std::io::Error::other(shared.to_string()),
                }
            })),
            Err(_) => Err(self.inner.file.closed()),
        }
    }

    async fn queue(&self, job: Job) -> Result<(), StoreError> {
        let jobs = self.inner.jobs.as_ref().ok_or_else(|| self.inner.file.closed())?;
        jobs.send(job).await.map_err(|_| self.inner.file.closed())?;
        self.inner.keep.lock().jobs_queued += 1;
        Ok(())
    }

    /// The entries of `[start, end)`, as far as they exist.
    async fn entries(&self, start: u64, end: u64) -> Result<Vec<Entry>, StoreError> {
        let (mut next, end) = {
            let keep = self.inner.keep.lock();
            (start.max(keep.tail.first()), end.min(keep.tail.end()))
        };
        let mut entries = Vec::new();
        while next < end {
            let (cached, cold_end) = {
                let keep = self.inner.keep.lock();
                (keep.tail.cached(next, end), keep.tail.cached_first().min(end))
            };
            // The cache may have dropped more entries meanwhile. Then the next iteration reads them
            // from the file.
            let found = match cached {
                Some(found) => found,
                None => self.read(next, cold_end.max(next + 1)).await?,
            };
            let Some(last) = found.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(found);
        }
        Ok(entries)
    }

    async fn read(&self, start: u64, end: u64) -> Result<Vec<Entry>, StoreError> {
        let file = self.inner.file.clone();
        let path = file.path.clone();
        let read = move || guarded(&file.path, || read_entries(&file, start, end));
        tokio::task::spawn_blocking(read).await.unwrap_or(Err(StoreError::Closed { file: path }))
    }
}

/// What is known about the log without its file. It remains usable after the store is dropped.
#[derive(Clone, Debug)]
pub(super) struct LogView {
    keep: Arc<Mutex<LogMemory>>,
    store: StoreId,
    log: Weak<Inner>,
    fence: Weak<Fence>,
    is_lost: watch::Receiver<bool>,
}

impl LogView {
    pub(super) fn store_id(&self) -> StoreId {
        self.store
    }

    pub(super) fn cluster(&self) -> Option<ClusterId> {
        self.keep.lock().cluster
    }

    /// Whether the log's files were deleted, moved or replaced, as of the latest check.
    pub(super) fn is_lost(&self) -> bool {
        *self.is_lost.borrow()
    }

    /// Brings [`Self::is_lost`] up to date, and returns it.
    pub(super) async fn check_files(&self) -> bool {
        let fence = self.fence.clone();
        let check = move || fence.upgrade().is_some_and(|fence| fence.check());
        tokio::task::spawn_blocking(check).await.unwrap_or(false)
    }

    /// Waits until [`Self::is_lost`] has this value.
    pub(super) async fn until_lost_is(mut self, wanted: bool) {
        if self.is_lost.wait_for(|is_lost| *is_lost == wanted).await.is_err() {
            std::future::pending().await
        }
    }

    /// `raft.redb`, unless the store is closed.
    pub(super) fn database(&self) -> Option<Arc<DatabaseFile>> {
        Some(self.log.upgrade()?.file.clone())
    }

    /// Allows the journal. Call this only under rules that are served. With older ones, the node
    /// may go back to a program that ignores the journal and would lack its entries.
    pub(super) fn use_journal(&self) {
        self.keep.lock().may_use_journal = true;
    }

    /// Why the log can no longer be written or used, if so.
    pub(super) fn failure(&self) -> Option<String> {
        self.keep.lock().failure.clone()
    }

    pub(super) fn fail(&self, error: &StoreError) {
        self.keep.lock().fail(error);
    }

    /// Records why Raft stops, when the cause is not in the files.
    pub(super) fn note_failure(&self, reason: String) {
        self.keep.lock().failure.get_or_insert(reason);
    }

    /// The number of finished writes, if another one waits for the disk.
    pub(super) fn writes_if_waiting(&self) -> Option<u64> {
        let keep = self.keep.lock();
        (keep.jobs_queued > keep.jobs_done).then_some(keep.jobs_done)
    }

    /// The newest entry that this node knows to be committed.
    pub(super) fn committed(&self) -> Option<LogId> {
        self.keep.lock().committed
    }

    /// The newest committed entry, if the leader with this vote must have it.
    pub(super) fn committed_before(&self, leader: &Vote<NodeId>) -> Option<LogId> {
        let keep = self.keep.lock();
        keep.committed.filter(|_| leader.committed && keep.vote.is_some_and(|own| own <= *leader))
    }

    /// The newest entry, even if it was purged.
    pub(super) fn last(&self) -> Option<LogId> {
        let keep = self.keep.lock();
        keep.tail.last().or(keep.purged)
    }

    /// The newest entry that was purged.
    pub(super) fn purged(&self) -> Option<LogId> {
        self.keep.lock().purged
    }

    /// How often entries were truncated since the last call. They may have had inputs.
    pub(super) fn take_truncations(&self) -> u64 {
        std::mem::take(&mut self.keep.lock().truncations)
    }

    /// Bytes of the entries after `index`.
    pub(super) fn bytes_after(&self, index: Option<u64>) -> u64 {
        self.keep.lock().tail.bytes_after(index)
    }

    /// The entry up to which the log can be purged, so that at most `bytes_max` of the entries up
    /// to `snapshot` remain. `None` if there are no more than that.
    pub(super) fn purge_point(&self, snapshot: u64, bytes_max: u64) -> Option<u64> {
        self.keep.lock().tail.purge_point(snapshot, bytes_max)
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let start = match range.start_bound() {
            Bound::Included(&index) => index,
            Bound::Excluded(&index) => index.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(&index) => index.saturating_add(1),
            Bound::Excluded(&index) => index,
            Bound::Unbounded => u64::MAX,
        };
        self.entries(start, end).await.map_err(StoreError::reading_logs)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        let end =
            self.inner.keep.lock().tail.limit(start, end, self.inner.limits.message_bytes_max);
        self.entries(start, end).await.map_err(StoreError::reading_logs)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let keep = self.inner.keep.lock();
        Ok(LogState {
            last_purged_log_id: keep.purged,
            last_log_id: keep.tail.last().or(keep.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<NodeId>) -> Result<(), StorageError> {
        let error = |error: StoreError| {
            error.into_raft(openraft::ErrorSubject::Vote, openraft::ErrorVerb::Write)
        };
        self.write_vote(vote).await.map_err(error)?;
        self.inner.keep.lock().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<NodeId>>, StorageError> {
        Ok(self.inner.keep.lock().vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        // Raft does not need this on disk, so nothing waits for it. It lets a restarted node notice
        // a leader that lacks acknowledged entries.
        self.inner.keep.lock().committed = committed;
        self.queue(Job::Committed).await.map_err(StoreError::writing_logs)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        Ok(self.inner.keep.lock().committed)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        flushed: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut frames = Vec::new();
        for entry in entries {
            if let openraft::EntryPayload::Normal(batch) = &entry.payload {
                batch.mark.set();
            }
            let index = entry.log_id.index;
            let frame =
                codec::encode(&entry).map_err(|error| StoreError::from(error).writing_logs())?;
            let mut keep = self.inner.keep.lock();
            if !keep.tail.accepts(index) {
                let detail =
                    format!("entry {index} cannot follow: the log ends before {}", keep.tail.end());
                return Err(self.inner.file.inconsistent(detail).writing_logs());
            }
            keep.tail.push(entry, frame.len() as u64);
            frames.push((index, frame));
        }
        self.queue(Job::Append { entries: frames, flushed }).await.map_err(StoreError::writing_logs)
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let from = log_id.index;
        let entries = self.inner.keep.lock().tail.end().saturating_sub(from);
        if entries > 0 {
            tracing::warn!(
                from,
                entries,
                "dropping log entries that the leader lacks; they were never acknowledged, unless \
                 a member was started from a copy or an older disk image"
            );
        }
        let before = from.saturating_sub(1);
        let previous = self.entries(before, from).await.map_err(StoreError::reading_logs)?;
        self.inner.keep.lock().tail.truncate(from, previous.last().map(|entry| entry.log_id));
        self.write(|done| Job::Truncate { from, done }).await.map_err(StoreError::writing_logs)?;
        self.inner.keep.lock().truncations += u64::from(entries > 0);
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), StorageError> {
        self.write(|done| Job::Purge { upto, done }).await.map_err(StoreError::writing_logs)?;
        let mut keep = self.inner.keep.lock();
        keep.tail.purge(upto.index);
        keep.purged = Some(upto);
        Ok(())
    }
}

/// The vote with which a process starts. After a restart openraft would let the leader of a term go
/// on leading, without asking the other members. But its files may be a copy or an older state.
/// Besides, the committed index that it recorded may be behind the real one. So the node must win
/// an election before it leads again.
fn without_leadership(vote: Vote<NodeId>, node: NodeId) -> Vote<NodeId> {
    let was_leader = vote.committed && vote.leader_id.voted_for() == Some(node);
    Vote { committed: vote.committed && !was_leader, ..vote }
}

/// Reads the whole file once and checks every entry. The newest entries stay in memory.
fn load(file: &DatabaseFile, limits: LogLimits) -> Result<LogMemory, StoreError> {
    let transaction = file.begin_read()?;
    let records = transaction.open_table(META).map_err(file.failed("reading"))?;
    let purged: Option<LogId> = decode_meta(file, &records, meta::PURGED)?;
    let mut tail = Tail::new(limits.cache_bytes_max);
    if let Some(purged) = purged {
        tail.purge(purged.index);
    }
    let log = transaction.open_table(LOG).map_err(file.failed("reading"))?;
    for item in log.iter().map_err(file.failed("reading"))? {
        let (key, value) = item.map_err(file.failed("reading"))?;
        let index = key.value();
        let frame = value.value();
        let entry = decode_entry(file, index, frame)?;
        if !tail.accepts(index) {
            return Err(file
                .inconsistent(format!("its log has no entry {}, but entry {index}", tail.end())));
        }
        tail.push(entry, frame.len() as u64);
        tail.flushed(index + 1);
    }
    Ok(LogMemory {
        tail,
        vote: decode_meta(file, &records, meta::VOTE)?,
        purged,
        committed: decode_meta(file, &records, meta::COMMITTED)?,
        cluster: decode_meta(file, &records, meta::CLUSTER)?,
        start: Start {
            number: decode_meta(file, &records, meta::STARTS)?.unwrap_or_default(),
            process: ProcessId::default(),
        },
        starts_seen: decode_meta(file, &records, meta::STARTS_SEEN)?.unwrap_or_default(),
        outdated: decode_meta(file, &records, meta::OUTDATED)?,
        may_use_journal: false,
        jobs_queued: 0,
        jobs_done: 0,
        truncations: 0,
        failure: None,
    })
}

/// Adds the entries that an earlier process has written only to the journal, and returns them.
fn replay(
    file: &DatabaseFile,
    journal: &Journal,
    keep: &mut LogMemory,
) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
    let transaction = file.begin_read()?;
    let records = transaction.open_table(META).map_err(file.failed("reading"))?;
    let Some(round) = decode_meta::<Round>(file, &records, meta::ROUND)? else {
        return Ok(Vec::new());
    };
    let mut replayed = Vec::new();
    let mut records = journal.records(round)?;
    records.extend(journal.records(round.next())?);
    for record in records {
        for frame in record.entries {
            let entry: Entry =
                codec::decode(&frame).map_err(|error| journal.damaged(&error.to_string()))?;
            let index = entry.log_id.index;
            let next = keep.tail.last().or(keep.purged).next_index();
            if index != next {
                return Err(
                    journal.damaged(&format!("entry {next} is missing before entry {index}"))
                );
            }
            keep.tail.push(entry, frame.len() as u64);
            replayed.push((index, frame));
        }
        keep.committed = keep.committed.max(record.committed);
    }
    Ok(replayed)
}

fn read_entries(file: &DatabaseFile, start: u64, end: u64) -> Result<Vec<Entry>, StoreError> {
    let transaction = file.begin_read()?;
    let log = transaction.open_table(LOG).map_err(file.failed("reading"))?;
    let mut entries = Vec::new();
    for item in log.range(start..end).map_err(file.failed("reading"))? {
        let (key, value) = item.map_err(file.failed("reading"))?;
        entries.push(decode_entry(file, key.value(), value.value())?);
    }
    Ok(entries)
}

fn decode_entry(file: &DatabaseFile, index: u64, frame: &[u8]) -> Result<Entry, StoreError> {
    let entry: Entry = codec::decode(frame).map_err(|source| StoreError::Record {
        file: file.path.clone(),
        table: "log",
        key: index.to_string(),
        source,
    })?;
    if entry.log_id.index == index {
        Ok(entry)
    } else {
        Err(file.inconsistent(format!(
            "the record of entry {index} holds entry {}",
            entry.log_id.index
        )))
    }
}

fn decode_meta<T: DeserializeOwned>(
    file: &DatabaseFile,
    records: &impl redb::ReadableTable<&'static str, &'static [u8]>,
    key: &'static str,
) -> Result<Option<T>, StoreError> {
    let Some(value) = records.get(key).map_err(file.failed("reading"))? else { return Ok(None) };
    codec::decode(value.value()).map(Some).map_err(|source| StoreError::Record {
        file: file.path.clone(),
        table: "meta",
        key: key.to_owned(),
        source,
    })
}
