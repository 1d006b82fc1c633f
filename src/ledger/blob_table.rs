//! The records of blobs, with the indices that follow from them.

use super::blob_records::{
    BlobKey, BlobRecord, KeyCheck, LostBlob, Preparation, Purpose, StagedBlob, StagedKey, Staging,
    TaskInput,
};
use super::digest::Digest;
use super::ids::{CircuitId, TaskId, TenantId, UnixMillis};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

const LAST_DIGEST: Digest = Digest([0xff; 32]);

/// The blobs of one tenant with one purpose. The inputs of open tasks count as
/// [`Purpose::Input`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Total {
    pub(super) count: u64,
    pub(super) bytes: u64,
    /// The bytes of those that are not streamed.
    pub(super) whole_bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct BlobTable {
    records: BTreeMap<BlobKey, BlobRecord>,
    by_age: BTreeSet<(Purpose, UnixMillis, TenantId, Digest)>,
    by_tenant: BTreeSet<(Purpose, TenantId, UnixMillis, Digest)>,
    totals: BTreeMap<(Purpose, TenantId), Total>,
    /// The open tasks with a streamed input.
    streamed: BTreeMap<CircuitId, u64>,
}

impl BlobTable {
    pub(super) fn get(&self, key: &BlobKey) -> Option<&BlobRecord> {
        self.records.get(key)
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &BlobRecord> {
        self.records.values()
    }

    /// Returns whether the record is new.
    pub(super) fn insert(&mut self, record: BlobRecord) -> bool {
        let is_new = self.remove(&record.key()).is_none();
        self.index(&record, true);
        self.records.insert(record.key(), record);
        is_new
    }

    pub(super) fn remove(&mut self, key: &BlobKey) -> Option<BlobRecord> {
        let record = self.records.remove(key)?;
        self.index(&record, false);
        Some(record)
    }

    /// Adds a record to the indices, or removes it.
    fn index(&mut self, record: &BlobRecord, is_added: bool) {
        // A damaged record may have any size. Wrapping keeps the two directions inverse.
        let change = |sum: &mut u64, part: u64| {
            *sum = if is_added { sum.wrapping_add(part) } else { sum.wrapping_sub(part) };
        };
        let blob = match record {
            BlobRecord::Staged(StagedBlob { blob, at, .. }) => {
                let StagedKey { purpose, tenant, digest } = blob.key;
                if is_added {
                    self.by_age.insert((purpose, *at, tenant, digest));
                    self.by_tenant.insert((purpose, tenant, *at, digest));
                } else {
                    self.by_age.remove(&(purpose, *at, tenant, digest));
                    self.by_tenant.remove(&(purpose, tenant, *at, digest));
                }
                blob
            }
            BlobRecord::Input(TaskInput { circuit, blob, .. }) => {
                if blob.is_streamed {
                    change(self.streamed.entry(circuit.clone()).or_default(), 1);
                    self.streamed.retain(|_, tasks| *tasks > 0);
                }
                blob
            }
            BlobRecord::KeyBytes(..)
            | BlobRecord::Lost(_)
            | BlobRecord::Complete
            | BlobRecord::Preparation(_)
            | BlobRecord::KeyCheck(_) => return,
        };
        let position = (blob.key.purpose, blob.key.tenant);
        let total = self.totals.entry(position).or_default();
        change(&mut total.count, 1);
        change(&mut total.bytes, blob.bytes);
        change(&mut total.whole_bytes, if blob.is_streamed { 0 } else { blob.bytes });
        if total.count == 0 {
            self.totals.remove(&position);
        }
    }

    /// Whether the indices are those that a restored ledger would have.
    pub(super) fn fits(&self) -> bool {
        let mut restored = Self::default();
        self.records().all(|record| restored.insert(record.clone())) && restored == *self
    }

    pub(super) fn staged(&self, key: StagedKey) -> Option<&StagedBlob> {
        match self.get(&BlobKey::Staged(key))? {
            BlobRecord::Staged(staged) => Some(staged),
            _ => None,
        }
    }

    /// The blobs that are staged for a purpose, of one tenant or of all.
    pub(super) fn staged_for(
        &self,
        purpose: Purpose,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = &StagedBlob> {
        let key = |tenant, digest| BlobKey::Staged(StagedKey { purpose, tenant, digest });
        let first = key(tenant.unwrap_or(TenantId(0)), Digest::ZERO);
        let last = key(tenant.unwrap_or(TenantId(u64::MAX)), LAST_DIGEST);
        self.records.range(first..=last).filter_map(|(_, record)| match record {
            BlobRecord::Staged(staged) => Some(staged),
            _ => None,
        })
    }

    pub(super) fn oldest(&self, purpose: Purpose) -> Option<(UnixMillis, StagedKey)> {
        let first = (purpose, UnixMillis(0), TenantId(0), Digest::ZERO);
        let &(found, at, tenant, digest) = self.by_age.range(first..).next()?;
        (found == purpose).then_some((at, StagedKey { purpose, tenant, digest }))
    }

    pub(super) fn oldest_of(&self, purpose: Purpose, tenant: TenantId) -> Option<StagedKey> {
        let first = (purpose, tenant, UnixMillis(0), Digest::ZERO);
        let &(found, owner, _, digest) = self.by_tenant.range(first..).next()?;
        ((found, owner) == (purpose, tenant)).then_some(StagedKey { purpose, tenant, digest })
    }

    pub(super) fn total(&self, purpose: Purpose, tenant: TenantId) -> Total {
        self.totals.get(&(purpose, tenant)).copied().unwrap_or_default()
    }

    pub(super) fn totals(&self, purpose: Purpose) -> impl Iterator<Item = (TenantId, Total)> {
        let all = self.totals.range((purpose, TenantId(0))..=(purpose, TenantId(u64::MAX)));
        all.map(|((_, tenant), total)| (*tenant, *total))
    }

    pub(super) fn input(&self, task: TaskId) -> Option<&Staging> {
        match self.get(&BlobKey::Input(task))? {
            BlobRecord::Input(input) => Some(&input.blob),
            _ => None,
        }
    }

    pub(super) fn inputs(&self) -> impl Iterator<Item = &TaskInput> {
        let all = self.records.range(BlobKey::Input(TaskId(uuid::Uuid::nil()))..);
        all.map_while(|(_, record)| match record {
            BlobRecord::Input(input) => Some(input),
            _ => None,
        })
    }

    pub(super) fn has_streamed_input(&self, circuit: &CircuitId) -> bool {
        self.streamed.contains_key(circuit)
    }

    pub(super) fn key_bytes(&self, digest: Digest) -> Option<u64> {
        match self.get(&BlobKey::KeyBytes(digest))? {
            BlobRecord::KeyBytes(_, bytes) => Some(*bytes),
            _ => None,
        }
    }

    /// The keys whose size is recorded.
    pub(super) fn sized_keys(&self) -> impl Iterator<Item = Digest> {
        self.records.range(BlobKey::KeyBytes(Digest::ZERO)..).map_while(|(key, _)| match key {
            BlobKey::KeyBytes(digest) => Some(*digest),
            _ => None,
        })
    }

    pub(super) fn lost(&self) -> impl Iterator<Item = &LostBlob> {
        self.records.range(BlobKey::Lost(Digest::ZERO)..).map_while(|(_, record)| match record {
            BlobRecord::Lost(lost) => Some(lost),
            _ => None,
        })
    }

    pub(super) fn preparations(&self) -> impl Iterator<Item = &Preparation> {
        let all = self.records.range((Bound::Excluded(BlobKey::Complete), Bound::Unbounded));
        all.map_while(|(_, record)| match record {
            BlobRecord::Preparation(preparation) => Some(&**preparation),
            _ => None,
        })
    }

    pub(super) fn key_checks(&self) -> impl Iterator<Item = &KeyCheck> {
        self.records.range(BlobKey::Complete..).filter_map(|(_, record)| match record {
            BlobRecord::KeyCheck(check) => Some(&**check),
            _ => None,
        })
    }

    pub(super) fn is_lost(&self, digest: Digest) -> bool {
        self.records.contains_key(&BlobKey::Lost(digest))
    }
}
