//! The life of a blob: it is staged before it is copied, a task or a circuit takes it over, and it
//! is released when nothing names it any more (`docs/decisions/0037`).

use super::blob_records::{
    BlobKey, BlobKind, BlobRecord, Purpose, StagedBlob, StagedKey, Staging, TaskInput,
};
use super::blob_table::Total;
use super::command::{BlobCommand, NewTask};
use super::digest::Digest;
use super::ids::{CircuitId, TaskId, TenantId, Term, UnixMillis};
use super::outcome::{Decision, Effects, Event, LimitedResource, Rejection, Reply, require};
use super::record::{Policy, RecordKey};
use super::state::Ledger;
use super::task::{Task, TaskStatus};
use std::collections::BTreeSet;

/// How many unused uploads a tenant has at most, in each of their states. A further one
/// releases the oldest.
const UPLOADS_PER_TENANT_MAX: u64 = 1_000;
/// With streamed ones, the inputs of failed tasks take at most this many times the limit for other
/// open inputs. So the largest witness can be submitted again with default settings.
const FAILED_STREAMS_FACTOR: u64 = 4;

impl Ledger {
    pub(super) fn change_blobs(
        &mut self,
        term: Term,
        command: &BlobCommand,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.records_blobs())?;
        match command {
            BlobCommand::Stage { blob, tenant_input_bytes_max, at } => {
                self.advance_now(*at);
                self.check_staging(blob, *tenant_input_bytes_max)?;
                self.stage(*blob, term, effects);
            }
            BlobCommand::Release(keys) => {
                keys.iter().for_each(|key| self.drop_blob(BlobKey::Staged(*key), effects));
            }
            BlobCommand::Note { inputs, keys, others, at } => {
                self.advance_now(*at);
                inputs.iter().for_each(|(task, blob)| self.note_input(*task, *blob, effects));
                for (digest, bytes) in keys {
                    self.put_blob(BlobRecord::KeyBytes(*digest, *bytes), effects);
                }
                others.iter().for_each(|blob| self.stage(*blob, term, effects));
            }
            BlobCommand::Complete => self.put_blob(BlobRecord::Complete, effects),
            BlobCommand::AcceptLoss { blobs, at } => {
                self.advance_now(*at);
                self.accept_loss(blobs, effects);
            }
            BlobCommand::Regain(digest) => self.drop_blob(BlobKey::Lost(*digest), effects),
            BlobCommand::Prepare(step) => self.change_preparation(step, effects)?,
        }
        Ok(Reply::Done)
    }

    /// Whether the tenant's limits have room for a blob. A leader asks this before it receives one.
    ///
    /// # Errors
    /// Names the limit that is reached, or says that the tenant was deleted.
    pub fn check_staging(&self, blob: &Staging, input_bytes_max: u64) -> Result<(), Rejection> {
        let StagedKey { purpose, tenant, digest } = blob.key;
        match purpose {
            _ if self.is_deleted(tenant) => Err(Rejection::UnknownTenant),
            Purpose::Input if self.blobs.staged(blob.key).is_some() => Ok(()),
            Purpose::Input => {
                self.check_stored_bytes(tenant, blob.bytes)?;
                let whole_bytes = if blob.is_streamed { 0 } else { blob.bytes };
                self.check_capacity(tenant, 1, whole_bytes.into())?;
                let queued = self.blobs.total(Purpose::Input, tenant).bytes;
                if queued.saturating_add(blob.bytes) > input_bytes_max {
                    let what = LimitedResource::TenantInputBytes;
                    return Err(Rejection::LimitReached { what, limit: input_bytes_max });
                }
                Ok(())
            }
            Purpose::Upload => self.check_stored_files(tenant, [(digest, blob.bytes)]),
            // These exist already. They count from now on, and stop the tenant's next request.
            _ => Ok(()),
        }
    }

    fn stage(&mut self, blob: Staging, term: Term, effects: &mut Effects) {
        let StagedKey { purpose, tenant, digest } = blob.key;
        if self.is_deleted(tenant) {
            return;
        }
        let is_upload = matches!(purpose, Purpose::Upload | Purpose::Uploaded | Purpose::Used);
        if is_upload
            && self.blobs.staged(blob.key).is_none()
            && self.blobs.total(purpose, tenant).count >= UPLOADS_PER_TENANT_MAX
            && let Some(oldest) = self.blobs.oldest_of(purpose, tenant)
        {
            self.drop_blob(BlobKey::Staged(oldest), effects);
        }
        if matches!(purpose, Purpose::Uploaded | Purpose::Made) {
            let upload = StagedKey { purpose: Purpose::Upload, ..blob.key };
            self.drop_blob(BlobKey::Staged(upload), effects);
            self.drop_blob(BlobKey::Lost(digest), effects);
        }
        self.put_blob(BlobRecord::Staged(StagedBlob { blob, at: self.meta.now, term }), effects);
        let used_bytes = self.blobs.total(Purpose::Used, tenant).bytes;
        if purpose == Purpose::Upload && self.check_stored_bytes(tenant, used_bytes).is_err() {
            while let Some(used) = self.blobs.oldest_of(Purpose::Used, tenant) {
                self.drop_blob(BlobKey::Staged(used), effects);
            }
        }
        // The submission that follows a staged input wakes the scheduler anyway.
        if purpose != Purpose::Input {
            effects.events.push(Event::BlobStaged);
        }
    }

    /// The records with which new tasks take their staged inputs over.
    pub(super) fn staged_inputs<'a>(
        &self,
        tenant: TenantId,
        all: &[&NewTask],
        inputs: impl Iterator<Item = &'a (TaskId, Digest)>,
    ) -> Result<Vec<TaskInput>, Rejection> {
        let key = |purpose, digest| StagedKey { purpose, tenant, digest };
        let mut taken = Vec::new();
        for &(task, digest) in inputs {
            // Two retries of one failed task share its input, and the first one ends the staging.
            let kept = [Purpose::Input, Purpose::FailedInput].map(|purpose| key(purpose, digest));
            let staged = kept.iter().find_map(|key| self.blobs.staged(*key));
            let staged = staged.ok_or(Rejection::BlobUnknown)?;
            let mut with_id = all.iter().filter(|new| new.id == task);
            let new = with_id.find(|new| new.circuit.conventions().input_may_be_blob);
            let new = new.ok_or(Rejection::Malformed("an input belongs to no task".into()))?;
            let blob = Staging { key: key(Purpose::Input, digest), ..staged.blob };
            taken.push(TaskInput { task, circuit: new.circuit.clone(), blob });
        }
        Ok(taken)
    }

    pub(super) fn end_staging(
        &mut self,
        tenant: TenantId,
        inputs: &[(TaskId, Digest)],
        effects: &mut Effects,
    ) {
        for &(_, digest) in inputs {
            let key = StagedKey { purpose: Purpose::Input, tenant, digest };
            self.drop_blob(BlobKey::Staged(key), effects);
        }
    }

    /// Records the input of a task that was submitted under earlier rules.
    fn note_input(&mut self, id: TaskId, blob: Staging, effects: &mut Effects) {
        let Some(task) = self.tasks.get(&id) else { return };
        let key = StagedKey { purpose: Purpose::Input, tenant: task.tenant, ..blob.key };
        let blob = Staging { key, ..blob };
        let input = TaskInput { task: id, circuit: task.circuit.clone(), blob };
        let is_open = task.is_open();
        self.put_blob(BlobRecord::Input(input), effects);
        if !is_open {
            self.release_input(id, effects);
        }
    }

    /// Releases the input of a task that has ended. That of a failed task is kept for a retry.
    pub(super) fn release_input(&mut self, id: TaskId, effects: &mut Effects) {
        let Some(blob) = self.blobs.input(id).copied() else { return };
        self.drop_blob(BlobKey::Input(id), effects);
        let failed = self.tasks.get(&id).filter(|task| task.status() == TaskStatus::Failed);
        let Some(at) = failed.and_then(|task| task.finished_at()) else { return };
        let blob = Staging { key: StagedKey { purpose: Purpose::FailedInput, ..blob.key }, ..blob };
        self.put_blob(BlobRecord::Staged(StagedBlob { blob, at, term: Term(0) }), effects);
        if let Some(task) = self.tasks.get_mut(&id).filter(|_| self.rules.names_kept_inputs()) {
            self.index.remove_state(task);
            task.kept_input = Some(Box::new(blob.key.digest));
            self.index.insert_state(task, self.meta.now);
            effects.touched.insert(RecordKey::Task(id));
        }
    }

    /// Releases the input of a deleted task, unless another failed task shares it.
    pub(super) fn release_kept_input(&mut self, task: &Task, effects: &mut Effects) {
        if let Some(&digest) = task.kept_input.as_deref()
            && !self.index.kept_inputs.contains_key(&(task.tenant, digest))
        {
            let key = StagedKey { purpose: Purpose::FailedInput, tenant: task.tenant, digest };
            self.drop_blob(BlobKey::Staged(key), effects);
        }
    }

    /// Lets a circuit take over its staged files and its key, after a command has changed it.
    pub(super) fn take_over_blobs(&mut self, id: &CircuitId, effects: &mut Effects) {
        if !self.rules.records_blobs() {
            return;
        }
        let proving_key = self.circuits.get(id).map(|key| key.proving_key);
        let files = self.user_circuits.get(id).into_iter().flat_map(|circuit| circuit.files());
        let digests: Vec<Digest> = files.map(|file| file.digest).chain(proving_key).collect();
        for digest in digests {
            for purpose in [Purpose::Uploaded, Purpose::Made] {
                let key = StagedKey { purpose, tenant: id.tenant(), digest };
                let Some(StagedBlob { blob, term, .. }) = self.blobs.staged(key).copied() else {
                    continue;
                };
                self.drop_blob(BlobKey::Staged(key), effects);
                if purpose == Purpose::Uploaded {
                    let key = StagedKey { purpose: Purpose::Used, ..key };
                    self.stage(Staging { key, ..blob }, term, effects);
                }
                if proving_key == Some(digest) && id.conventions().key_format == BlobKind::File {
                    self.put_blob(BlobRecord::KeyBytes(digest, blob.bytes), effects);
                }
            }
        }
        self.forget_unused_blobs(effects);
    }

    /// Deletes the sizes, losses, checks and preparations of blobs that no circuit uses.
    pub(super) fn forget_unused_blobs(&mut self, effects: &mut Effects) {
        self.forget_outdated_preparations(effects);
        self.forget_outdated_checks(effects);
        let used: BTreeSet<Digest> = self.circuit_blobs(None).map(|blob| blob.id.digest).collect();
        let sizes =
            self.blobs.sized_keys().filter(|digest| !used.contains(digest)).map(BlobKey::KeyBytes);
        let lost =
            self.blobs.lost().filter(|blob| blob.task.is_none() && !used.contains(&blob.id.digest));
        let unused: Vec<_> = sizes.chain(lost.map(|blob| BlobKey::Lost(blob.id.digest))).collect();
        unused.into_iter().for_each(|key| self.drop_blob(key, effects));
    }

    /// The staged blob that is released next, and when.
    pub(super) fn next_to_release(&self) -> Option<(UnixMillis, StagedKey)> {
        // Inputs of failed tasks must not take the room of new ones.
        let failed = || self.blobs.totals(Purpose::FailedInput);
        let sum = |bytes: fn(Total) -> u64| {
            failed().map(|(_, total)| bytes(total)).fold(0, u64::saturating_add)
        };
        let limit = self.meta.policy.open_input_bytes_max;
        if sum(|total| total.whole_bytes) > limit / 2
            || sum(|total| total.bytes) > limit.saturating_mul(FAILED_STREAMS_FACTOR)
        {
            let (tenant, _) = failed().max_by_key(|(_, total)| total.bytes)?;
            return Some((self.meta.now, self.blobs.oldest_of(Purpose::FailedInput, tenant)?));
        }
        let oldest = Purpose::ALL.into_iter().filter_map(|purpose| self.blobs.oldest(purpose));
        oldest.map(|(at, key)| (self.reaches_age_at(at, key.purpose.kept_ms()), key)).min()
    }

    pub(super) fn sweep_blobs(&mut self, effects: &mut Effects) {
        for _ in 0..Policy::SWEEP_MAX {
            let due = self.next_to_release().filter(|(due, _)| *due <= self.meta.now);
            let Some((_, key)) = due else { return };
            self.drop_blob(BlobKey::Staged(key), effects);
        }
    }

    /// When the oldest staged blob was staged.
    pub(super) fn oldest_staging(&self) -> Option<UnixMillis> {
        Purpose::ALL.into_iter().filter_map(|purpose| Some(self.blobs.oldest(purpose)?.0)).min()
    }

    /// Replaces dates later than `to` by `to`.
    pub(super) fn redate_blobs(&mut self, to: UnixMillis, effects: &mut Effects) {
        let redated = self.blobs.records().filter_map(|record| {
            let mut record = record.clone();
            let at = match &mut record {
                BlobRecord::Staged(staged) => &mut staged.at,
                BlobRecord::Lost(lost) => &mut lost.at,
                _ => return None,
            };
            (std::mem::replace(at, to) > to).then_some(record)
        });
        for record in redated.collect::<Vec<_>>() {
            self.put_blob(record, effects);
        }
    }

    /// The inputs that leaders of terms before this one have staged and not submitted.
    #[must_use]
    pub fn abandoned_inputs(&self, term: Term) -> Vec<StagedKey> {
        let earlier =
            self.blobs.staged_for(Purpose::Input, None).filter(|staged| staged.term < term);
        earlier.map(|staged| staged.blob.key).take(Policy::SWEEP_MAX).collect()
    }

    #[must_use]
    pub fn staged(&self, key: StagedKey) -> Option<Staging> {
        self.blobs.staged(key).map(|staged| staged.blob)
    }

    /// Whether the tenant has sent this file. No tenant may use a file that only others have sent.
    #[must_use]
    pub fn has_uploaded(&self, tenant: TenantId, digest: Digest) -> bool {
        let has = |purpose| self.blobs.staged(StagedKey { purpose, tenant, digest }).is_some();
        has(Purpose::Uploaded)
            || has(Purpose::Used)
            || self.circuit_blobs(Some(tenant)).any(|blob| blob.id.digest == digest)
    }

    pub(super) fn put_blob(&mut self, record: BlobRecord, effects: &mut Effects) {
        effects.touched.insert(RecordKey::Blob(record.key()));
        self.blobs.insert(record);
    }

    pub(super) fn drop_blob(&mut self, key: BlobKey, effects: &mut Effects) {
        if self.blobs.remove(&key).is_some() {
            effects.touched.insert(RecordKey::Blob(key));
        }
    }
}
