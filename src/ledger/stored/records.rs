//! The bytes of records, in the layout of the rules in force.

use super::gpu_time::{self, HasGpuTime as _};
use super::keys::{self, EXTRA, FIELDS};
use super::numbered::{Numbered, numbered, with_serde};
use super::old_records::OldRecord;
use crate::ids::TaskId;
use crate::invariants::InvariantViolation;
use crate::record::{Record, RecordKey, WorkerState};
use crate::restore::RestoreError;
use crate::rules::RulesVersion;
use crate::state::Ledger;
use crate::task::Task;
use serde::de::SeqAccess;
use serde::ser::SerializeTuple;
use std::collections::{BTreeMap, BTreeSet};

// The missing numbers are those of `OldRecord`, and that of GPU time.
numbered! {
    Record:
    [0] Meta(meta),
    [1] Circuit(circuit),
    [2] Worker(worker),
    [4] Archive(state),
    [5] Outbox(entry),
    [6] Rules(version),
    [7] Gaps(gaps),
    [8] FormerKey(circuit),
    [9] UserCircuit(circuit),
    [10] Tenant(tenant),
    [11] ApiKey(key),
    [14] Forgotten(tenant, change),
    [15] Webhook(webhook),
    [16] Delivery(delivery),
    [17] CircuitVersion(version),
    [18] Blob(record),
    [19] DeletedTenant(tenant),
    [20] SignOuts(ended),
    [21] Task(task),
    [22] Usage(row),
    [23] Unmeasured(attempt),
    [30] Revision(revision),
    [31] VersionName(circuit, after, name),
    [32] WithdrawnKey(position),
    [26] Audit(entry),
    [27] KnownMember(number, member),
    [34] WebhookFilter(tenant, webhook, filter),
    [38] WorkerRestriction(record),
    [39] TenantSettings(record),
    [40] LostFailure(tenant, label),
    [250, 1] CircuitFields(circuit, fields),
    [250, 2] CircuitOfKey(key, circuit),
}

/// A record as disks and snapshots hold it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord(Layout);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Layout {
    Current(Record),
    Old(OldRecord),
}

impl Numbered for StoredRecord {
    fn write<S: SerializeTuple>(&self, to: &mut S) -> Result<(), S::Error> {
        match &self.0 {
            Layout::Current(record) => record.write_with_gpu_time(to),
            Layout::Old(record) => record.write(to),
        }
    }

    fn read<'de, A: SeqAccess<'de>>(
        numbers: &[u32],
        from: &mut A,
    ) -> Result<Option<Self>, A::Error> {
        if numbers == [gpu_time::NUMBER] {
            return Ok(Some(Self(Layout::Current(Record::read_with_gpu_time(from)?))));
        }
        Ok(match Record::read(numbers, from)? {
            Some(record) => Some(Self(Layout::Current(record))),
            None => OldRecord::read(numbers, from)?.map(Self::old),
        })
    }
}
with_serde!(StoredRecord);

impl StoredRecord {
    const fn old(record: OldRecord) -> Self {
        Self(Layout::Old(record))
    }

    /// The key under which it is stored.
    #[must_use]
    pub fn key(&self) -> Vec<u8> {
        match &self.0 {
            Layout::Current(record) => keys::of_record(&record.key()),
            Layout::Old(OldRecord::Task(task) | OldRecord::ChangedTask(task, _)) => {
                keys::of_record(&RecordKey::Task(task.id))
            }
            Layout::Old(OldRecord::Extra(task, ..)) => keys::of_task(EXTRA, *task),
            Layout::Old(OldRecord::Fields(task, _)) => keys::of_task(FIELDS, *task),
        }
    }

    /// The record, for a reader that builds no ledger. An old task then lacks its labels and how
    /// its inputs were checked and kept, and the records with these give `None`.
    #[must_use]
    pub fn into_record(self) -> Option<Record> {
        Some(match self.0 {
            Layout::Current(Record::Worker(mut worker))
                if worker.state == WorkerState::Lost && worker.lost_at.is_none() =>
            {
                worker.state = WorkerState::Left;
                Record::Worker(worker)
            }
            Layout::Current(record) => record,
            Layout::Old(OldRecord::Task(task)) => Record::Task(task.into_task(None).0),
            Layout::Old(OldRecord::ChangedTask(task, at)) => {
                Record::Task(task.into_task(Some(at)).0)
            }
            Layout::Old(OldRecord::Extra(..) | OldRecord::Fields(..)) => return None,
        })
    }
}

impl Ledger {
    fn stored(&self, record: Record) -> StoredRecord {
        StoredRecord(match record {
            record if self.rules.has_one_task_record() => Layout::Current(record),
            Record::Task(task) => {
                let request = self.first_rules.request(task.id);
                Layout::Old(OldRecord::of_task(*task, request))
            }
            Record::Worker(mut worker) if worker.state == WorkerState::Left => {
                worker.state = WorkerState::Lost;
                Layout::Current(Record::Worker(worker))
            }
            record => Layout::Current(record),
        })
    }

    /// All records, as they are stored.
    pub fn stored_records(&self) -> impl Iterator<Item = StoredRecord> + '_ {
        let old_tasks = self.tasks.values().take_while(|_| !self.rules.has_one_task_record());
        let beside = old_tasks.flat_map(|task| records_beside(task));
        self.records().map(|record| self.stored(record)).chain(beside)
    }

    /// Whether the rules have another layout than those `before` a log entry.
    #[must_use]
    pub const fn converts_records(&self, before: RulesVersion) -> bool {
        !before.has_one_task_record() && self.rules.has_one_task_record()
    }

    /// What a log entry has changed on disk: each key with its new record, or with `None` if that
    /// is deleted. `before` are the rules before the entry. If the entry has raised them to another
    /// layout, the changes convert all old records, and must be written in one transaction.
    pub fn stored_changes(
        &self,
        mut touched: BTreeSet<RecordKey>,
        before: RulesVersion,
    ) -> impl Iterator<Item = (Vec<u8>, Option<StoredRecord>)> + '_ {
        let was_old = !before.has_one_task_record();
        let is_old = !self.rules.has_one_task_record();
        let converts = self.converts_records(before);
        if converts {
            touched
                .retain(|key| !matches!(key, RecordKey::Task(id) if self.tasks.contains_key(id)));
            touched.extend(self.workers.keys().cloned().map(RecordKey::Worker));
        }
        let converted = self.tasks.keys().take_while(move |_| converts).copied();
        touched.into_iter().chain(converted.map(RecordKey::Task)).flat_map(move |key| {
            let beside = match key {
                RecordKey::Task(task) if was_old => self.changes_beside(task, is_old),
                _ => Vec::new(),
            };
            let record = self.record(&key).map(|record| self.stored(record));
            std::iter::once((keys::of_record(&key), record)).chain(beside)
        })
    }

    fn changes_beside(&self, id: TaskId, are_kept: bool) -> Vec<(Vec<u8>, Option<StoredRecord>)> {
        let Some(task) = self.task(id) else {
            return [EXTRA, FIELDS].map(|kind| (keys::of_task(kind, id), None)).into();
        };
        records_beside(task).map(|record| (record.key(), are_kept.then_some(record))).collect()
    }

    /// Builds a ledger from stored records, in any order and any layout. In the order of their
    /// keys, they need no memory beside the ledger.
    ///
    /// # Errors
    /// As [`Self::restore`].
    pub fn from_stored(
        stored: impl IntoIterator<Item = StoredRecord>,
    ) -> Result<Self, RestoreError> {
        Self::from_stream(&mut stored.into_iter())
    }

    /// Not generic, so that it is compiled with this crate's settings.
    fn from_stream(stored: &mut dyn Iterator<Item = StoredRecord>) -> Result<Self, RestoreError> {
        let mut ledger = Self::default();
        let mut has_meta = false;
        let mut has_parts = false;
        let mut before_their_tasks = Vec::new();
        for record in stored {
            let (task, request) = match record.0 {
                Layout::Old(OldRecord::Task(task)) => task.into_task(None),
                Layout::Old(OldRecord::ChangedTask(task, index)) => task.into_task(Some(index)),
                Layout::Old(part) => {
                    has_parts = true;
                    before_their_tasks.extend(add_to_its_task(part, &mut ledger.tasks));
                    continue;
                }
                Layout::Current(_) => {
                    if let Some(record) = record.into_record() {
                        ledger.restore_record(record, &mut has_meta)?;
                    }
                    continue;
                }
            };
            ledger.first_rules.set_request(task.id, request);
            ledger.restore_record(Record::Task(task), &mut has_meta)?;
        }
        let is_orphan = |part| add_to_its_task(part, &mut ledger.tasks).is_some();
        let has_orphans = before_their_tasks.into_iter().any(is_orphan);
        let mut ledger = ledger.with_indices(has_meta)?;
        if has_orphans || (has_parts && ledger.rules.has_one_task_record()) {
            let orphan = "there are labels or fields of an unknown task";
            return Err(InvariantViolation::Identity(orphan).into());
        }
        if !ledger.rules.has_no_request_cache() {
            ledger.tasks.values().for_each(|task| ledger.first_rules.add_to_cache(task));
        }
        Ok(ledger)
    }
}

/// The further records of a task in the old layout.
fn records_beside(task: &Task) -> impl Iterator<Item = StoredRecord> + use<> {
    [OldRecord::extra_of(task), OldRecord::fields_of(task)]
        .into_iter()
        .flatten()
        .map(StoredRecord::old)
}

/// Returns the part if its task is missing.
fn add_to_its_task(part: OldRecord, tasks: &mut BTreeMap<TaskId, Box<Task>>) -> Option<OldRecord> {
    let (OldRecord::Extra(id, ..) | OldRecord::Fields(id, _)) = &part else { return Some(part) };
    let Some(task) = tasks.get_mut(id) else { return Some(part) };
    match part {
        OldRecord::Extra(_, labels, batch) => (task.labels, task.batch) = (labels, batch),
        OldRecord::Fields(_, fields) => {
            fields
                .into_iter()
                .for_each(|field| field.set(&mut task.checked, &mut task.keeps_inputs));
        }
        OldRecord::Task(_) | OldRecord::ChangedTask(..) => {}
    }
    None
}
