//! The newest log entries, in `raft.journal`.
//!
//! A commit of redb writes about seven pages in different places. So appended entries are first
//! written here, in one piece. The log store copies them to `raft.redb`, many at a time.
//!
//! The file has two halves, which are used in turn. While the entries of one half are copied, new
//! ones go to the other. Each half belongs to a [`Round`]. `raft.redb` stores the first round that
//! is not copied yet, in the same transaction as the entries. Records of earlier rounds do not
//! count.
//!
//! Each record begins in a new block. So a power failure during a write damages no earlier record.

use crate::files::{forget_cached, sync_directory};
use crate::open_file::OpenFile;
use crate::types::{LogId, ProcessId, StoreError};
use redb::StorageBackend;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use zkpnet_base::codec;

const BLOCK: usize = 4096;
const HALF_BYTES: usize = 2 << 20;
/// The file gets this size at the beginning, so that later writes change no metadata of the file
/// system. After a crash, a new release must find the halves where the old one has put them.
const FILE_BYTES: usize = 2 * HALF_BYTES;
/// The most bytes of entries in a record. Writing more of them twice costs more than it saves. An
/// empty half has room for each record: its head takes at most five bytes for each entry, and an
/// entry takes more.
pub(super) const ENTRY_BYTES_MAX: usize = HALF_BYTES / 8;

/// One use of one half of the file. No client knows the process id. So no client can submit data
/// that looks like a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Round {
    process: ProcessId,
    number: u64,
}

impl Round {
    pub(super) const fn next(self) -> Self {
        Self { number: self.number + 1, ..self }
    }

    /// The position of its half.
    const fn begin(self) -> usize {
        (self.number % 2) as usize * HALF_BYTES
    }
}

/// The beginning of a record. The entries follow it.
#[derive(Serialize, Deserialize)]
struct Head {
    round: Round,
    committed: Option<LogId>,
    entry_bytes: Vec<u32>,
}

/// Entries that became durable together.
#[derive(Debug)]
pub(super) struct Record {
    /// The newest entry that was known to be committed.
    pub(super) committed: Option<LogId>,
    /// The encoded entries.
    pub(super) entries: Vec<Vec<u8>>,
}

#[derive(Debug)]
pub(crate) struct Journal {
    file: Box<dyn StorageBackend>,
    /// The same, unless a test simulates the disk.
    pub(super) open_file: Option<OpenFile>,
    path: PathBuf,
    round: Round,
    /// The position of the next record.
    end: usize,
}

impl Journal {
    /// Opens the file. If there is none, creates an empty one.
    pub(crate) fn open(path: &Path, process: ProcessId) -> Result<Self, StoreError> {
        let failed = |source| StoreError::File { file: path.to_owned(), doing: "opening", source };
        let options =
            File::options().read(true).write(true).create(true).truncate(false).open(path);
        let file = options.map_err(failed)?;
        forget_cached(path)?;
        let file = OpenFile::new(file, path).map_err(failed)?;
        Ok(Self { open_file: Some(file.clone()), ..Self::new(file, path, process) })
    }

    pub(crate) fn new(file: impl StorageBackend, path: &Path, process: ProcessId) -> Self {
        let round = Round { process, number: 0 };
        Self { file: Box::new(file), open_file: None, path: path.to_owned(), round, end: 0 }
    }

    /// The records of a round.
    ///
    /// # Errors
    /// The file is too short or damaged. An unreadable record at the end is left out: it looks like
    /// a write that was cut short, whose entries were never confirmed.
    pub(super) fn records(&self, round: Round) -> Result<Vec<Record>, StoreError> {
        let length = self.file.len().map_err(self.failed("reading"))?;
        if length < FILE_BYTES as u64 {
            return Err(self.damaged(&format!("it has {length} bytes instead of {FILE_BYTES}")));
        }
        let mut half = vec![0; HALF_BYTES];
        self.file.read(round.begin() as u64, &mut half).map_err(self.failed("reading"))?;
        let mut records = Vec::new();
        let mut rest = &*half;
        while let Some((record, blocks)) = record(rest, round) {
            records.push(record);
            rest = rest.get(blocks * BLOCK..).unwrap_or_default();
        }
        let mut later = (BLOCK..rest.len()).step_by(BLOCK);
        if later.any(|at| rest.get(at..).is_some_and(|rest| head(rest, round).is_some())) {
            return Err(self.damaged("a record is unreadable, and others follow it"));
        }
        Ok(records)
    }

    /// Gives a new file its full size.
    pub(super) fn prepare(&self) -> Result<(), StoreError> {
        if self.file.len().map_err(self.failed("reading"))? < FILE_BYTES as u64 {
            self.file.write(0, &vec![0; FILE_BYTES]).map_err(self.failed("creating"))?;
            self.file.sync_data().map_err(self.failed("creating"))?;
        }
        self.open_file
            .iter()
            .try_for_each(OpenFile::sample_beginning)
            .map_err(self.failed("reading"))?;
        self.path.parent().map_or(Ok(()), sync_directory)
    }

    /// Overwrites both halves. `raft.redb` must contain all their entries.
    pub(super) fn wipe(&self) -> Result<(), StoreError> {
        self.file.write(0, &vec![0; FILE_BYTES]).map_err(self.failed("wiping"))?;
        self.file.sync_data().map_err(self.failed("wiping"))
    }

    pub(super) const fn process(&self) -> ProcessId {
        self.round.process
    }

    pub(super) const fn round(&self) -> Round {
        self.round
    }

    /// Begins the next round. `raft.redb` must contain the entries of the last but one.
    pub(super) const fn begin_next_round(&mut self) {
        self.round = self.round.next();
        self.end = self.round.begin();
    }

    /// Writes a record, and returns when it is on disk. `false` if the half has no room for it.
    pub(super) fn append(
        &mut self,
        committed: Option<LogId>,
        entries: &[(u64, Vec<u8>)],
    ) -> Result<bool, StoreError> {
        let Some(bytes) = self.write(committed, entries)? else { return Ok(false) };
        self.file.sync_data().map_err(self.failed("writing"))?;
        self.end += bytes;
        Ok(true)
    }

    /// Writes a record without entries, which the next one overwrites. It gets no fsync, so it
    /// outlives the process, but not always the machine.
    pub(super) fn note(&self, committed: Option<LogId>) -> Result<(), StoreError> {
        self.write(committed, &[]).map(drop)
    }

    /// Returns the record's size, if there is room for it.
    fn write(
        &self,
        committed: Option<LogId>,
        entries: &[(u64, Vec<u8>)],
    ) -> Result<Option<usize>, StoreError> {
        let entry_bytes = entries.iter().map(|(_, entry)| entry.len() as u32).collect();
        let head = codec::encode(&Head { round: self.round, committed, entry_bytes })?;
        let bytes: usize = entries.iter().map(|(_, entry)| entry.len()).sum();
        let mut record = Vec::with_capacity(head.len() + bytes + BLOCK);
        record.extend_from_slice(&(head.len() as u32).to_le_bytes());
        record.extend_from_slice(&head);
        entries.iter().for_each(|(_, entry)| record.extend_from_slice(entry));
        record.resize(record.len().next_multiple_of(BLOCK), 0);
        if self.end + record.len() > self.round.begin() + HALF_BYTES {
            return Ok(None);
        }
        self.file.write(self.end as u64, &record).map_err(self.failed("writing"))?;
        Ok(Some(record.len()))
    }

    fn failed<E: Into<io::Error>>(
        &self,
        doing: &'static str,
    ) -> impl FnOnce(E) -> StoreError + use<'_, E> {
        move |error| StoreError::File { file: self.path.clone(), doing, source: error.into() }
    }

    pub(super) fn damaged(&self, detail: &str) -> StoreError {
        StoreError::Unreadable { file: self.path.clone(), detail: detail.to_owned() }
    }
}

/// Reads the record at the beginning of `bytes`, and the number of its blocks.
fn record(bytes: &[u8], round: Round) -> Option<(Record, usize)> {
    let (Head { committed, entry_bytes, .. }, mut rest) = head(bytes, round)?;
    let mut entries = Vec::with_capacity(entry_bytes.len());
    for length in entry_bytes {
        let (entry, after) = rest.split_at_checked(length as usize)?;
        codec::open_frame(entry).ok()?;
        entries.push(entry.to_vec());
        rest = after;
    }
    let blocks = (bytes.len() - rest.len()).div_ceil(BLOCK);
    Some((Record { committed, entries }, blocks))
}

fn head(bytes: &[u8], round: Round) -> Option<(Head, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (frame, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    let head: Head = codec::decode(frame).ok()?;
    (head.round == round).then_some((head, rest))
}
