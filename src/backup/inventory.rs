//! The blobs that belong into the backup of a ledger's image.
//!
//! The records are read one at a time, so that a coordinator does not hold a second ledger in
//! memory. `check` compares the result with the needs of the whole ledger.

use super::container::KeysIncluded;
use std::collections::{BTreeMap, BTreeSet};
use zkpnet_ledger::{
    BlobId, BlobRecord, CircuitId, Digest, Purpose, Record, Task, TaskId, TaskStatus, UsedBlob,
};
use zkpnet_raft::{LedgerImage, StoreError};
use zkpnet_sealing::{DataKey, InputFile};

#[derive(Debug)]
pub(super) struct Inventory {
    /// The inputs of open tasks, and then the circuits' blobs in the order of the manifest.
    /// Accepted losses are left out.
    pub(super) required: Vec<UsedBlob>,
    /// Unused uploads, and the inputs of failed tasks.
    pub(super) spare: BTreeSet<Digest>,
    /// Every blob of a circuit or an open task, whether it is copied or not.
    pub(super) named: BTreeSet<Digest>,
    /// Whether an open task may have an input whose digest is sealed, and could not be read.
    pub(super) has_unknown_inputs: bool,
}

#[derive(Default)]
struct Records {
    inputs: BTreeMap<Digest, UsedBlob>,
    spare: BTreeSet<Digest>,
    lost: BTreeSet<Digest>,
    /// The tasks that may hide an input under earlier rules, and whether each is open.
    may_hide: BTreeMap<TaskId, (CircuitId, bool)>,
    knows_all_blobs: bool,
}

/// Whether a task's sealed input can be a reference to a blob.
pub(super) fn may_hide_input(task: &Task) -> bool {
    task.circuit.conventions().input_may_be_blob
        && task.input_bytes <= InputFile::SEALED_REFERENCE_BYTES_MAX
}

impl Records {
    fn note(&mut self, record: &Record) {
        match record {
            Record::Task(task) => self.note_task(task),
            Record::Blob(blob) => self.note_blob(blob),
            _ => {}
        }
    }

    fn note_task(&mut self, task: &Task) {
        if may_hide_input(task) && (task.is_open() || task.status() == TaskStatus::Failed) {
            self.may_hide.insert(task.id, (task.circuit.clone(), task.is_open()));
        }
    }

    fn note_blob(&mut self, record: &BlobRecord) {
        match record {
            BlobRecord::Input(input) => {
                self.note_input(input.blob.key.digest, input.circuit.clone(), input.task);
            }
            BlobRecord::Staged(staged) => {
                let key = staged.blob.key;
                if matches!(key.purpose, Purpose::Uploaded | Purpose::FailedInput) {
                    self.spare.insert(key.digest);
                }
            }
            BlobRecord::Lost(lost) => {
                self.lost.insert(lost.id.digest);
            }
            BlobRecord::Complete => self.knows_all_blobs = true,
            // A restored cluster makes prepared points again.
            BlobRecord::KeyBytes(..) | BlobRecord::Preparation(_) | BlobRecord::KeyCheck(_) => {}
        }
    }

    fn note_input(&mut self, digest: Digest, circuit: CircuitId, task: TaskId) {
        let id = BlobId::file(digest);
        self.inputs.insert(digest, UsedBlob { id, circuit, task: Some(task) });
    }
}

impl Inventory {
    /// Blocks while the image's records are read.
    pub(super) fn from_image(
        image: &LedgerImage,
        data_key: Option<&DataKey>,
        keys: KeysIncluded,
    ) -> Result<Self, StoreError> {
        let mut found = Records::default();
        let circuits = image.scan(|record| found.note(&record))?;
        let mut has_unknown_inputs = false;
        if found.knows_all_blobs {
            found.may_hide.clear();
        }
        for (task, (circuit, is_open)) in std::mem::take(&mut found.may_hide) {
            let Some(sealed) = image.input(task)? else { continue };
            match data_key.and_then(|key| key.hidden_input(task, &sealed).ok()) {
                Some(Some(digest)) if is_open => found.note_input(digest, circuit, task),
                Some(digest) => found.spare.extend(digest),
                None => has_unknown_inputs |= is_open,
            }
        }
        let Records { inputs, mut spare, lost, .. } = found;
        let of_circuits = circuits.into_iter().map(|(circuit, digest)| UsedBlob {
            id: BlobId::key_of(&circuit, digest),
            circuit,
            task: None,
        });
        let mut required: Vec<UsedBlob> = inputs.into_values().chain(of_circuits).collect();
        let named: BTreeSet<Digest> = required.iter().map(|blob| blob.id.digest).collect();
        spare.retain(|digest| !named.contains(digest));
        required.retain(|blob| {
            !lost.contains(&blob.id.digest) && (blob.task.is_some() || keys == KeysIncluded::Yes)
        });
        Ok(Self { required, spare, named, has_unknown_inputs })
    }
}
