//! The only thread that writes the log's files. It takes all waiting jobs, writes them with one
//! fsync, and then answers all of them. So a vote and an append keep their order, and neither needs
//! an fsync of its own.
//!
//! Appends are written to the journal. When one half of it is full, another thread copies its
//! entries to `raft.redb`. All other jobs are written to `raft.redb`, after the journal's entries.

use super::fence::Fence;
use super::journal::{ENTRY_BYTES_MAX, Journal, Round};
use super::{LOG, LogMemory, META, meta};
use crate::files::{DatabaseFile, guarded};
use crate::types::{LogId, StoreError, TypeConfig};
use metrics::Histogram;
use openraft::storage::LogFlushed;
use parking_lot::Mutex;
use redb::{Durability, Table};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};
use zkpnet_base::codec;
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};

/// Maximum number of waiting jobs. openraft awaits each job, so a handful suffices. The limit only
/// prevents unbounded growth.
pub(super) const QUEUE_MAX: usize = 256;

pub(super) enum Job {
    /// Encoded entries by index. openraft's callback `flushed` is called once they are on disk.
    Append { entries: Vec<(u64, Vec<u8>)>, flushed: LogFlushed<TypeConfig> },
    /// More entries are committed. Every other job records that, too.
    Committed,
    /// Records of the meta table, by key.
    Meta { records: Vec<(&'static str, Vec<u8>)>, done: Done },
    /// Drop the entries from this index on.
    Truncate { from: u64, done: Done },
    /// Drop the entries up to and including this one, and record that.
    Purge { upto: LogId, done: Done },
    /// Move the journal's entries to `raft.redb`, and overwrite it.
    WipeJournal { done: Done },
}

impl Job {
    /// The size of the entries. `None` for other jobs.
    fn entry_bytes(&self) -> Option<usize> {
        match self {
            Self::Append { entries, .. } => {
                Some(entries.iter().map(|(_, frame)| frame.len()).sum())
            }
            Self::Committed => Some(0),
            _ => None,
        }
    }
}

pub(super) type Done = oneshot::Sender<Result<(), Arc<StoreError>>>;

pub(super) struct Writer {
    pub(super) file: Arc<DatabaseFile>,
    pub(super) fence: Arc<Fence>,
    pub(super) keep: Arc<Mutex<LogMemory>>,
    pub(super) jobs: mpsc::Receiver<Job>,
    /// The duration of writes with their fsync.
    pub(super) fsync_seconds: Histogram,
    pub(super) journal: Journal,
    /// The entries of the journal's current round.
    pub(super) journaled: Vec<(u64, Vec<u8>)>,
    /// Copies the entries of the round before.
    pub(super) copying: Option<JoinHandle<Result<(), StoreError>>>,
}

impl Writer {
    /// Runs until all senders are dropped.
    pub(super) fn run(mut self) {
        let mut waiting = Vec::with_capacity(QUEUE_MAX);
        let mut has_failed = false;
        while self.jobs.blocking_recv_many(&mut waiting, QUEUE_MAX) > 0 {
            let result = if has_failed {
                // After a failed write the file's state is unknown, so nothing more may be
                // acknowledged.
                Err(StoreError::Failed { file: self.file.path.clone() })
            } else {
                self.write(&mut waiting).and_then(|()| self.pass_fence(&waiting))
            };
            if let Err(error) = &result {
                has_failed = true;
                self.keep.lock().fail(error);
                tracing::error!(%error, "the Raft log cannot be written");
            }
            self.keep.lock().jobs_done += waiting.len() as u64;
            self.answer(waiting.drain(..), result.map_err(Arc::new));
        }
        let copied = self.await_copy();
        if has_failed {
            return;
        }
        // A clean shutdown saves the exact committed index.
        let complete = || commit(&self.file, &self.keep, &self.journaled, &[], None);
        if let Err(error) = copied.and_then(|()| complete()) {
            tracing::warn!(%error, "the journal was not copied to the log");
        }
    }

    /// Returns when the next start would find what the jobs have written.
    fn pass_fence(&self, jobs: &[Job]) -> Result<(), StoreError> {
        let confirms_nothing = jobs.iter().all(|job| matches!(job, Job::Committed));
        if confirms_nothing || self.fence.pass() { Ok(()) } else { Err(self.file.closed()) }
    }

    /// Returns when the jobs are on disk.
    fn write(&mut self, jobs: &mut [Job]) -> Result<(), StoreError> {
        if self.copying.as_ref().is_some_and(JoinHandle::is_finished) {
            self.await_copy()?;
        }
        let may_use_journal = self.keep.lock().may_use_journal;
        if jobs.iter().all(|job| matches!(job, Job::Committed)) {
            let committed = self.keep.lock().committed;
            let has_entries =
                may_use_journal && !is_failpoint_enabled(Failpoint::AcknowledgeBeforeDisk);
            return if has_entries { self.journal.note(committed) } else { Ok(()) };
        }
        let bytes: Option<usize> = jobs.iter().map(Job::entry_bytes).sum();
        if !may_use_journal || bytes.is_none_or(|bytes| bytes > ENTRY_BYTES_MAX) {
            return self.commit(jobs);
        }
        let mut new = Vec::new();
        for job in jobs {
            if let Job::Append { entries, .. } = job {
                new.append(entries);
            }
        }
        // An empty half has room for every record.
        while !self.journal(&new)? {
            self.copy()?;
        }
        self.journaled.append(&mut new);
        Ok(())
    }

    /// Writes entries to the journal. `false` if its current half has no room for them.
    fn journal(&mut self, entries: &[(u64, Vec<u8>)]) -> Result<bool, StoreError> {
        if is_failpoint_enabled(Failpoint::AcknowledgeBeforeDisk) {
            return Ok(true);
        }
        let committed = self.keep.lock().committed;
        let began = Instant::now();
        let is_written = self.journal.append(committed, entries)?;
        if is_written {
            self.fsync_seconds.record(began.elapsed());
        }
        Ok(is_written)
    }

    /// Writes the journal's entries and the jobs to `raft.redb`.
    pub(super) fn commit(&mut self, jobs: &[Job]) -> Result<(), StoreError> {
        self.await_copy()?;
        let began = Instant::now();
        let round = self.journal.round().next();
        commit(&self.file, &self.keep, &self.journaled, jobs, Some(round))?;
        self.fsync_seconds.record(began.elapsed());
        self.journal.begin_next_round();
        self.journaled.clear();
        if jobs.iter().any(|job| matches!(job, Job::WipeJournal { .. })) {
            self.journal.wipe()?;
        }
        Ok(())
    }

    /// Begins to copy the journal's entries to `raft.redb`. New ones go to its other half.
    fn copy(&mut self) -> Result<(), StoreError> {
        self.await_copy()?;
        let file = self.file.clone();
        let keep = self.keep.clone();
        let round = self.journal.round().next();
        let entries = Arc::new(std::mem::take(&mut self.journaled));
        let copied = entries.clone();
        let copy = move || {
            guarded(&file.path, || commit(&file, &keep, &copied, &[], Some(round)))
                .inspect_err(|error| keep.lock().fail(error))
        };
        match std::thread::Builder::new().name("raft-log-copy".into()).spawn(copy) {
            Ok(thread) => self.copying = Some(thread),
            // The system has no thread left.
            Err(_) => commit(&self.file, &self.keep, &entries, &[], Some(round))?,
        }
        self.journal.begin_next_round();
        Ok(())
    }

    fn await_copy(&mut self) -> Result<(), StoreError> {
        let Some(copying) = self.copying.take() else { return Ok(()) };
        copying.join().unwrap_or_else(|_| Err(self.file.closed()))
    }

    fn answer(&self, jobs: impl Iterator<Item = Job>, result: Result<(), Arc<StoreError>>) {
        for job in jobs {
            match job {
                Job::Append { flushed, .. } => {
                    flushed.log_io_completed(result.clone().map_err(std::io::Error::other));
                }
                Job::Committed => {}
                Job::Meta { done, .. }
                | Job::Truncate { done, .. }
                | Job::Purge { done, .. }
                | Job::WipeJournal { done } => {
                    // The caller may have been cancelled. The write remains valid.
                    let _ = done.send(result.clone());
                }
            }
        }
    }
}

/// Writes entries of the journal, and then jobs, to `raft.redb`. `round` is the first round of the
/// journal that this leaves out.
fn commit(
    file: &DatabaseFile,
    keep: &Mutex<LogMemory>,
    journaled: &[(u64, Vec<u8>)],
    jobs: &[Job],
    round: Option<Round>,
) -> Result<(), StoreError> {
    let committed = keep.lock().committed;
    let transaction = file.begin_write(Durability::Immediate)?;
    let mut end = 0;
    {
        let mut log = transaction.open_table(LOG).map_err(file.failed("writing"))?;
        let mut records = transaction.open_table(META).map_err(file.failed("writing"))?;
        let mut insert = |log: &mut Table<'_, u64, &[u8]>, entries: &[(u64, Vec<u8>)]| {
            for (index, frame) in entries {
                log.insert(*index, frame.as_slice()).map_err(file.failed("writing"))?;
                end = index + 1;
            }
            Ok::<_, StoreError>(())
        };
        insert(&mut log, journaled)?;
        for job in jobs {
            match job {
                Job::Append { entries, .. } => insert(&mut log, entries)?,
                Job::Committed | Job::WipeJournal { .. } => {}
                Job::Meta { records: changed, .. } => {
                    for (key, value) in changed {
                        records.insert(*key, value.as_slice()).map_err(file.failed("writing"))?;
                    }
                }
                Job::Truncate { from, .. } => {
                    log.retain_in(*from.., |_, _| false).map_err(file.failed("writing"))?;
                }
                Job::Purge { upto, .. } => {
                    log.retain_in(..=upto.index, |_, _| false).map_err(file.failed("writing"))?;
                    let frame = codec::encode(upto)?;
                    records
                        .insert(meta::PURGED, frame.as_slice())
                        .map_err(file.failed("writing"))?;
                }
            }
        }
        if let Some(committed) = committed {
            let frame = codec::encode(&committed)?;
            records.insert(meta::COMMITTED, frame.as_slice()).map_err(file.failed("writing"))?;
        }
        match round {
            Some(round) => records.insert(meta::ROUND, codec::encode(&round)?.as_slice()),
            None => records.remove(meta::ROUND),
        }
        .map_err(file.failed("writing"))?;
    }
    transaction.commit().map_err(file.failed("writing"))?;
    keep.lock().tail.flushed(end);
    Ok(())
}
