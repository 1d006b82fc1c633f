//! A backup of the ledger at one applied entry, as a stream of bytes. It has the format of a
//! snapshot (`crate::snapshot`), so the same code reads backups and the snapshots that
//! members send.
//!
//! Taking an image does not block the node. It reads a view of the ledger's file that later writes
//! do not change. Meanwhile redb cannot reuse the pages of that view, so the file grows by what is
//! written.

use super::position;
use crate::snapshot::{Item, SnapshotReader, SnapshotWriter, task_of_input};
use crate::state_hash::StreamingStateHash;
use crate::state_machine::FrozenLedger;
use crate::types::{ClusterId, LogId, ReadError, SnapshotMeta, StoreError};
use std::io::{Read, Write};
use std::path::Path;
use zkpnet_base::codec;
use zkpnet_ledger::stored::{StoredRecord, is_about_circuit};
use zkpnet_ledger::{
    BodyKey, Circuit, CircuitId, Digest, FormerVersion, KeptVersion, Ledger, LogPosition, Record,
    TaskId,
};

#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// *Unavailable*: this node cannot confirm that it holds everything that was acknowledged.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// *Refused*: there is no ledger yet.
    #[error("this node belongs to no cluster yet")]
    NoCluster,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The ledger at one moment. It keeps the ledger's file open.
#[derive(Debug)]
pub struct LedgerImage {
    frozen: FrozenLedger,
    cluster: ClusterId,
    applied: LogId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageSummary {
    /// The newest entry in the image.
    pub applied: LogPosition,
    /// The ledger's hash after that entry.
    pub state_hash: Digest,
    pub records: u64,
    /// Number of bodies (sealed inputs and proofs).
    pub bodies: u64,
    /// The digest of each proving key and of each user's file, with the circuit's name.
    pub circuits: Vec<(CircuitId, Digest)>,
}

impl LedgerImage {
    pub(crate) fn new(
        frozen: FrozenLedger,
        cluster: Option<ClusterId>,
    ) -> Result<Self, ImageError> {
        let applied = frozen.progress.applied;
        match (cluster, applied) {
            (Some(cluster), Some(applied)) => Ok(Self { frozen, cluster, applied }),
            _ => Err(ImageError::NoCluster),
        }
    }

    #[must_use]
    pub const fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// The newest entry in the image.
    #[must_use]
    pub fn applied(&self) -> LogPosition {
        position(self.applied)
    }

    /// Passes on the records of the released kinds. Returns [`ImageSummary::circuits`]. Blocks.
    pub fn scan(
        &self,
        mut each: impl FnMut(Record),
    ) -> Result<Vec<(CircuitId, Digest)>, StoreError> {
        let mut seen = Seen::default();
        self.frozen.records(|key, value, record| {
            seen.record(key, value);
            record.into_record().into_iter().for_each(&mut each);
        })?;
        Ok(seen.circuits)
    }

    /// The sealed input of a task. Blocks.
    pub fn input(&self, task: TaskId) -> Result<Option<Vec<u8>>, StoreError> {
        self.frozen.body(BodyKey::Input(task))
    }

    /// Writes the image to `out`. Blocks until `out` has accepted all of it.
    ///
    /// # Errors
    /// A record is damaged, or the disk or `out` fails.
    pub fn write_to(&self, out: &mut dyn Write) -> Result<ImageSummary, StoreError> {
        let progress = &self.frozen.progress;
        let meta = SnapshotMeta {
            last_log_id: progress.applied,
            last_membership: progress.membership.clone(),
            snapshot_id: format!("image-{}", self.applied.index),
        };
        let mut writer = SnapshotWriter::new(out, self.frozen.path(), &meta)?;
        let mut seen = Seen::default();
        self.frozen.export(&mut writer, |key, value| seen.record(key, value))?;
        let (records, bodies) = writer.counts();
        writer.end()?;
        Ok(seen.summary(self.applied, records, bodies))
    }
}

/// Reads an image to its end and checks all of it. Errors call it `name`. Passes on the
/// sealed input of each task.
///
/// # Errors
/// The image is damaged, or its records do not form a valid ledger.
pub fn read_image(
    source: &mut dyn Read,
    name: &Path,
    each_input: &mut dyn FnMut(TaskId, &[u8]),
) -> Result<(ImageSummary, Ledger), StoreError> {
    let mut reader = SnapshotReader::new(source, name)?;
    let mut seen = Seen::default();
    let ledger = reader.validate_each(|item| match item {
        Item::Record { key, value } => seen.record(key, value),
        Item::Body { key, value } => {
            if let (Some(task), Ok(sealed)) = (task_of_input(key), codec::open_frame(value)) {
                each_input(task, sealed);
            }
        }
    })?;
    let (records, bodies) = reader.counts();
    let refused = || StoreError::Snapshot {
        file: name.to_owned(),
        detail: "it has no applied entry".to_owned(),
    };
    let applied = reader.meta().last_log_id.ok_or_else(refused)?;
    Ok((seen.summary(applied, records, bodies), ledger))
}

/// The state hash that a node computes for this ledger, from the records as this version stores
/// them.
pub fn state_hash_of(ledger: &Ledger) -> Result<Digest, StoreError> {
    let mut hash = StreamingStateHash::default();
    for record in ledger.stored_records() {
        hash.add(&record.key(), &codec::encode(&record)?);
    }
    Ok(hash.digest())
}

/// Collects the summary while records are written or read.
#[derive(Default)]
struct Seen {
    hash: StreamingStateHash,
    circuits: Vec<(CircuitId, Digest)>,
    listed: std::collections::BTreeSet<(CircuitId, Digest)>,
}

impl Seen {
    fn record(&mut self, key: &[u8], value: &[u8]) {
        self.hash.add(key, value);
        // Only the few circuits are decoded. A damaged one is detected when the image is read.
        if !is_about_circuit(key) {
            return;
        }
        match codec::decode(value).ok().and_then(StoredRecord::into_record) {
            Some(Record::Circuit(Circuit { id, proving_key, .. })) => {
                self.needs(&id, proving_key);
            }
            Some(Record::UserCircuit(circuit)) => {
                circuit.files().for_each(|file| self.needs(&circuit.id, file.digest));
            }
            Some(Record::Revision(revision)) => {
                let files = revision.kept().into_iter().flat_map(KeptVersion::digests);
                files.for_each(|file| self.needs(&revision.circuit, file));
            }
            Some(Record::CircuitVersion(version)) => {
                let in_use = version.former.iter().filter(|former| former.has_open_tasks);
                in_use
                    .flat_map(FormerVersion::digests)
                    .for_each(|digest| self.needs(&version.id, digest));
            }
            _ => {}
        }
    }

    /// A key can stand in for the constraints, and versions can share files.
    fn needs(&mut self, circuit: &CircuitId, file: Digest) {
        if self.listed.insert((circuit.clone(), file)) {
            self.circuits.push((circuit.clone(), file));
        }
    }

    fn summary(self, applied: LogId, records: u64, bodies: u64) -> ImageSummary {
        let applied = position(applied);
        let state_hash = self.hash.digest();
        ImageSummary { applied, state_hash, records, bodies, circuits: self.circuits }
    }
}
