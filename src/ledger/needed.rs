//! Which blobs the ledger needs. Fetching, deleting, health, backups and quotas all read this.

use super::blob_records::{BlobId, BlobKey, BlobRecord, PreparationState, Purpose};
use super::digest::Digest;
use super::ids::{CircuitId, TaskId, TenantId, owned_by};
use super::outcome::Rejection;
use super::record::{Circuit, UserCircuit};
use super::state::Ledger;
use super::task::{Task, TaskStatus};
use std::collections::BTreeMap;

/// How much a blob is needed. A later variant is a stronger need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// It must not be deleted, but may be incomplete or gone.
    Kept,
    /// Every coordinator should have it, but no task depends on it: an unused upload, the input
    /// of a failed task, prepared points, or a circuit's file whose loss was accepted.
    Spare,
    /// A circuit or an open task depends on it.
    Required,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeededBlob {
    pub id: BlobId,
    /// `None` for a key whose size is not recorded.
    pub bytes: Option<u64>,
    pub need: Need,
}

/// A file or the key of a circuit's version.
pub(super) struct CircuitBlob<'a> {
    pub(super) circuit: &'a CircuitId,
    pub(super) id: BlobId,
    pub(super) bytes: Option<u64>,
}

impl Ledger {
    /// Every blob that must not be deleted. One that is needed for several reasons appears several
    /// times. The list lacks the inputs of [`Self::tasks_with_unknown_inputs`].
    pub fn needed_blobs(&self) -> impl Iterator<Item = NeededBlob> {
        let of_circuits = self.circuit_blobs(None).map(|CircuitBlob { id, bytes, .. }| {
            // The members go on asking each other for a lost file, because it may come back.
            let need = if self.blobs.is_lost(id.digest) { Need::Spare } else { Need::Required };
            NeededBlob { id, bytes, need }
        });
        let others = self.blobs.records().filter_map(|record| {
            let (blob, need) = match record {
                BlobRecord::Input(input) => (input.blob, Need::Required),
                BlobRecord::Staged(staged) => match staged.blob.key.purpose {
                    Purpose::Uploaded | Purpose::FailedInput => (staged.blob, Need::Spare),
                    _ => (staged.blob, Need::Kept),
                },
                _ => return None,
            };
            let id = BlobId::file(blob.key.digest);
            let need = if self.blobs.is_lost(id.digest) { Need::Kept } else { need };
            Some(NeededBlob { id, bytes: Some(blob.bytes), need })
        });
        let points = self.blobs.preparations().filter_map(|preparation| {
            let id = BlobId::file(preparation.points()?);
            Some(NeededBlob { id, bytes: Some(preparation.bytes), need: Need::Spare })
        });
        of_circuits.chain(others).chain(points)
    }

    /// Whether [`Self::needed_blobs`] is the whole list, so that every other blob is released.
    #[must_use]
    pub fn knows_all_blobs(&self) -> bool {
        self.blobs.get(&BlobKey::Complete).is_some()
    }

    /// The open and failed tasks whose input may be a blob that no record names. Only the sealed
    /// input then has the digest.
    pub fn tasks_with_unknown_inputs(&self) -> impl Iterator<Item = &Task> {
        let tasks = (!self.knows_all_blobs()).then(|| self.tasks.values()).into_iter().flatten();
        tasks.map(|task| &**task).filter(|task| {
            task.circuit.conventions().input_may_be_blob
                && (task.is_open() || task.status() == TaskStatus::Failed)
                && self.blobs.input(task.id).is_none()
        })
    }

    /// The digest of an open task's input, if that is a blob.
    #[must_use]
    pub fn input_blob(&self, task: TaskId) -> Option<Digest> {
        self.blobs.input(task).map(|blob| blob.key.digest)
    }

    /// What requires each of these blobs: a circuit, or an open task of a circuit. One user is
    /// named for each.
    #[must_use]
    pub fn users_of_blobs(
        &self,
        is_asked: impl Fn(Digest) -> bool,
    ) -> BTreeMap<BlobId, (CircuitId, Option<TaskId>)> {
        let circuits = self.circuit_blobs(None).map(|blob| (blob.id, blob.circuit, None));
        let inputs = self.blobs.inputs();
        let inputs = inputs
            .map(|input| (BlobId::file(input.blob.key.digest), &input.circuit, Some(input.task)));
        let asked = inputs.chain(circuits).filter(|(id, ..)| is_asked(id.digest));
        asked.map(|(id, circuit, task)| (id, (circuit.clone(), task))).collect()
    }

    /// The files and keys of the current circuits, and of former versions with open tasks: those of
    /// one tenant, or of all.
    pub(super) fn blobs_in_use(
        &self,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = CircuitBlob<'_>> {
        let former = || self.former_versions_in_use(tenant);
        let circuits = owned_by(&self.user_circuits, tenant).map(|(_, circuit)| circuit);
        let circuits = circuits.chain(former().map(|version| &version.circuit));
        let keys = owned_by(&self.circuits, tenant).map(|(_, key)| key);
        let keys = keys.chain(former().filter_map(|version| version.key.as_ref()));
        self.blobs_of(circuits, keys)
    }

    /// [`Self::blobs_in_use`], and those of kept versions.
    pub(super) fn circuit_blobs(
        &self,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = CircuitBlob<'_>> {
        let circuits = self.kept_versions_of(tenant).map(|kept| &kept.circuit);
        let kept = self.blobs_of(circuits, self.kept_versions_of(tenant).map(|kept| &kept.key));
        // `users_of_blobs` names the last user, and that should be one in use.
        kept.chain(self.blobs_in_use(tenant))
    }

    fn blobs_of<'a>(
        &'a self,
        circuits: impl Iterator<Item = &'a UserCircuit>,
        keys: impl Iterator<Item = &'a Circuit>,
    ) -> impl Iterator<Item = CircuitBlob<'a>> {
        let keys = keys.map(|key: &Circuit| CircuitBlob {
            circuit: &key.id,
            id: BlobId::key_of(&key.id, key.proving_key),
            bytes: self.blobs.key_bytes(key.proving_key),
        });
        let files = circuits.flat_map(|circuit: &UserCircuit| {
            circuit.files().map(|file| CircuitBlob {
                circuit: &circuit.id,
                id: BlobId::file(file.digest),
                bytes: Some(file.bytes),
            })
        });
        keys.chain(files)
    }

    /// What the tenant stores: the files, keys and prepared points of its circuits, their kept
    /// versions, its unused uploads, and the inputs of its open tasks. Its quota limits this total.
    #[must_use]
    pub fn stored_bytes(&self, tenant: TenantId) -> u64 {
        self.bytes_with(tenant, self.circuit_blobs(Some(tenant)))
    }

    /// [`Self::stored_bytes`] without the kept versions, which would make room.
    pub(super) fn bytes_in_use(&self, tenant: TenantId) -> u64 {
        self.bytes_with(tenant, self.blobs_in_use(Some(tenant)))
    }

    fn bytes_with<'a>(
        &self,
        tenant: TenantId,
        blobs: impl Iterator<Item = CircuitBlob<'a>>,
    ) -> u64 {
        let files = self.stored_files(Some(tenant), blobs).into_values();
        files.fold(self.input_bytes_of(tenant), u64::saturating_add)
    }

    /// [`Self::stored_bytes`] of all tenants. Each circuit is read once.
    #[must_use]
    pub fn stored_bytes_of_all(&self) -> BTreeMap<TenantId, u64> {
        let tenants = self.tenants.keys().copied().chain([TenantId::DEFAULT]);
        let mut all: BTreeMap<_, _> = tenants.map(|id| (id, self.input_bytes_of(id))).collect();
        for ((tenant, ..), bytes) in self.stored_files(None, self.circuit_blobs(None)) {
            let sum = all.entry(tenant).or_default();
            *sum = sum.saturating_add(bytes);
        }
        all
    }

    fn input_bytes_of(&self, tenant: TenantId) -> u64 {
        let in_blobs = self.blobs.total(Purpose::Input, tenant).bytes;
        self.usage(tenant).input_bytes.saturating_add(in_blobs)
    }

    /// The files that count for one tenant, or for each. A file counts once if the rules record
    /// blobs. Otherwise it counts for each use, which the number in the key tells apart.
    fn stored_files<'a>(
        &self,
        tenant: Option<TenantId>,
        blobs: impl Iterator<Item = CircuitBlob<'a>>,
    ) -> BTreeMap<(TenantId, Digest, usize), u64> {
        let counts_once = self.rules.records_blobs();
        let used =
            blobs.filter_map(|blob| Some((blob.circuit.tenant(), blob.id.digest, blob.bytes?)));
        let uploads = [Purpose::Upload, Purpose::Uploaded].into_iter();
        let uploads = uploads.flat_map(|purpose| self.blobs.staged_for(purpose, tenant));
        let uploads = uploads
            .map(|upload| (upload.blob.key.tenant, upload.blob.key.digest, upload.blob.bytes));
        let mut files = BTreeMap::new();
        for (position, (tenant, digest, bytes)) in used.chain(uploads).enumerate() {
            // An unfinished upload has the size that its sender claims.
            let known = files.entry((tenant, digest, if counts_once { 0 } else { position }));
            let known: &mut u64 = known.or_default();
            *known = bytes.max(*known);
        }
        // Points count before they have a digest, so each circuit's have a place of their own.
        for (position, preparation) in (1..).zip(self.blobs.preparations()) {
            let owner = preparation.job.circuit.tenant();
            if preparation.state != PreparationState::Failed
                && tenant.is_none_or(|tenant| tenant == owner)
            {
                files.insert((owner, preparation.job.key, position), preparation.bytes);
            }
        }
        files
    }

    /// Checks the tenant's quota before the leader makes one more key for it. A key counts when it
    /// exists. Until then the size of its constraints stands in for it.
    pub(super) fn check_capacity_for_keys(&self, tenant: TenantId) -> Result<(), Rejection> {
        let is_waiting = |circuit: &&UserCircuit| {
            circuit.id.tenant() == tenant && !self.circuits.contains_key(&circuit.id)
        };
        let waiting =
            self.user_circuits.values().filter(is_waiting).map(|circuit| circuit.constraints.bytes);
        self.check_stored_bytes(tenant, waiting.fold(0, u64::saturating_add))
    }

    /// Checks the tenant's quota for those of the files that it does not store yet.
    pub(super) fn check_stored_files(
        &self,
        tenant: TenantId,
        files: impl IntoIterator<Item = (Digest, u64)>,
    ) -> Result<(), Rejection> {
        let stored = self.stored_files(Some(tenant), self.blobs_in_use(Some(tenant)));
        let more = files.into_iter().map(|(digest, bytes)| {
            bytes.saturating_sub(stored.get(&(tenant, digest, 0)).copied().unwrap_or(0))
        });
        match more.fold(0, u64::saturating_add) {
            0 => Ok(()),
            more => self.check_stored_bytes(tenant, more),
        }
    }
}
