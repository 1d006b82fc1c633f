//! The ledger as records, and the ledger from records. Indices are not stored but derived, so that
//! a restored ledger cannot contradict itself. Also the version of the rules, which decides what a
//! ledger can restore.

use super::first_rules::FirstRules;
use super::invariants::InvariantViolation;
use super::outcome::{Decision, Effects, Reply};
use super::record::{ArchiveState, Meta, OutboxEntry, Record, RecordKey};
use super::rules::RulesVersion;
use super::state::Ledger;

/// Why records do not form a ledger.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    #[error("record {0:?} appears twice")]
    Duplicate(RecordKey),
    #[error("there is no meta record")]
    MetaMissing,
    /// A newer build wrote the records.
    #[error("version {0} of the rules is not known")]
    UnknownRules(RulesVersion),
    /// The records contradict each other.
    #[error(transparent)]
    Inconsistent(#[from] InvariantViolation),
}

impl Ledger {
    /// The current content of a record. `None` if the ledger does not have it.
    #[must_use]
    pub fn record(&self, key: &RecordKey) -> Option<Record> {
        Some(match key {
            RecordKey::Meta => Record::Meta(self.meta.clone()),
            RecordKey::Circuit(id) => Record::Circuit(self.circuits.get(id)?.clone()),
            RecordKey::Worker(id) => Record::Worker(self.workers.get(id)?.clone()),
            RecordKey::Task(id) => Record::Task(self.tasks.get(id)?.clone()),
            RecordKey::Archive => {
                let state = &self.outbox.state;
                (*state != ArchiveState::default()).then(|| Record::Archive(state.clone()))?
            }
            RecordKey::Outbox(position) => {
                let item = self.outbox.entries.get(position).cloned()?;
                Record::Outbox(OutboxEntry { position: *position, item })
            }
            RecordKey::Rules => {
                (self.rules != RulesVersion::FIRST).then_some(Record::Rules(self.rules))?
            }
            RecordKey::Gaps => (!self.gaps.is_empty()).then(|| Record::Gaps(self.gaps.clone()))?,
            RecordKey::FormerKey(index) => Record::FormerKey(self.former_keys.get(index)?.clone()),
            RecordKey::UserCircuit(id) => {
                Record::UserCircuit(Box::new(self.user_circuits.get(id)?.clone()))
            }
            RecordKey::Tenant(id) => Record::Tenant(self.tenants.get(id)?.clone()),
            RecordKey::ApiKey(id) => Record::ApiKey(self.api_keys.get(id)?.clone()),
            RecordKey::Forgotten(id) => Record::Forgotten(*id, self.history.forgotten(*id)?),
            RecordKey::Webhook(tenant, id) => {
                Record::Webhook(self.webhooks.get(&(*tenant, *id))?.clone())
            }
            RecordKey::WebhookFilter(tenant, id) => {
                let filter = self.webhook_filters.get(&(*tenant, *id))?;
                Record::WebhookFilter(*tenant, *id, filter.clone())
            }
            RecordKey::Delivery(id) => Record::Delivery(self.deliveries.get(id)?.clone()),
            RecordKey::CircuitVersion(id, after) => {
                Record::CircuitVersion(Box::new(self.versions.get(id)?.get(after)?.clone()))
            }
            RecordKey::Blob(key) => Record::Blob(self.blobs.get(key)?.clone()),
            RecordKey::DeletedTenant(id) => {
                Record::DeletedTenant(self.deleted_tenants.get(id)?.clone())
            }
            RecordKey::Audit(number) => Record::Audit(self.audit.entries.get(number)?.clone()),
            RecordKey::KnownMember(number) => {
                Record::KnownMember(*number, self.known_members.get(number)?.clone())
            }
            RecordKey::SignOuts(id) => Record::SignOuts(self.sign_outs.get(id)?.clone()),
            RecordKey::Usage(key) => Record::Usage(self.usage_table.get(key)?.clone()),
            RecordKey::Unmeasured(id) => Record::Unmeasured(self.unmeasured.get(id)?.clone()),
            RecordKey::CircuitFields(id) => {
                Record::CircuitFields(id.clone(), self.circuit_fields.get(id)?.clone())
            }
            RecordKey::CircuitOfKey(key) => {
                Record::CircuitOfKey(*key, self.circuits_of_keys.get(key)?.clone())
            }
            RecordKey::Revision(id, number) => {
                Record::Revision(self.revisions.get(id)?.get(number)?.clone())
            }
            RecordKey::VersionName(id, after) => {
                let name = self.version_names.get(&(id.clone(), *after))?;
                Record::VersionName(id.clone(), *after, *name)
            }
            RecordKey::WithdrawnKey(id) => Record::WithdrawnKey(*self.withdrawn_keys.get(id)?),
            RecordKey::WorkerRestriction(id) => {
                Record::WorkerRestriction(Box::new(self.restrictions.get(id)?.clone()))
            }
            RecordKey::TenantSettings(id) => Record::TenantSettings(*self.tenant_settings.get(id)?),
            RecordKey::LostFailure(tenant, label) => {
                self.lost_failures.get(&(*tenant, label.clone())).map(lost_failure)?
            }
        })
    }

    /// All records, in the order of their keys.
    pub fn records(&self) -> impl Iterator<Item = Record> + '_ {
        let versions = self.versions.values().flat_map(|versions| versions.values());
        let fields = self.circuit_fields.keys().cloned().map(RecordKey::CircuitFields);
        let of_keys = self.circuits_of_keys.keys().copied().map(RecordKey::CircuitOfKey);
        std::iter::once(Record::Meta(self.meta.clone()))
            .chain(self.circuits.values().cloned().map(Record::Circuit))
            .chain(self.workers.values().cloned().map(Record::Worker))
            .chain(self.tasks.keys().filter_map(|id| self.record(&RecordKey::Task(*id))))
            .chain(self.record(&RecordKey::Archive))
            .chain(self.outbox.entries.iter().map(|(position, item)| {
                Record::Outbox(OutboxEntry { position: *position, item: item.clone() })
            }))
            .chain(self.record(&RecordKey::Rules))
            .chain(self.record(&RecordKey::Gaps))
            .chain(self.former_keys.values().cloned().map(Record::FormerKey))
            .chain(self.user_circuits.values().cloned().map(Box::new).map(Record::UserCircuit))
            .chain(self.tenants.values().cloned().map(Record::Tenant))
            .chain(self.api_keys.values().cloned().map(Record::ApiKey))
            .chain(self.history.all_forgotten().map(|(of, change)| Record::Forgotten(of, change)))
            .chain(self.webhooks.values().cloned().map(Record::Webhook))
            .chain(self.deliveries.values().cloned().map(Record::Delivery))
            .chain(versions.cloned().map(Box::new).map(Record::CircuitVersion))
            .chain(self.blobs.records().cloned().map(Record::Blob))
            .chain(self.deleted_tenants.values().cloned().map(Record::DeletedTenant))
            .chain(self.sign_outs.values().cloned().map(Record::SignOuts))
            .chain(fields.chain(of_keys).filter_map(|key| self.record(&key)))
            .chain(self.usage_table.rows().cloned().map(Record::Usage))
            .chain(self.unmeasured.values().cloned().map(Record::Unmeasured))
            .chain(self.history_records())
            .chain(self.audit.entries.values().cloned().map(Record::Audit))
            .chain(self.known_members().map(|(id, member)| Record::KnownMember(id, member.clone())))
            .chain(
                self.webhook_filters.iter().map(|((tenant, id), filter)| {
                    Record::WebhookFilter(*tenant, *id, filter.clone())
                }),
            )
            .chain(self.restrictions.values().cloned().map(Box::new).map(Record::WorkerRestriction))
            .chain(self.tenant_settings.values().copied().map(Record::TenantSettings))
            .chain(self.lost_failures.iter().map(lost_failure))
    }

    /// Builds a ledger from its records, in any order. Without records, the result is a new ledger.
    ///
    /// # Errors
    /// Fails if a record appears twice, if the meta record is missing, if this build does not know
    /// the version of the rules, or if the records break an invariant.
    pub fn restore(records: impl IntoIterator<Item = Record>) -> Result<Self, RestoreError> {
        Self::restore_from(&mut records.into_iter())
    }

    /// Not generic, so that each caller does not compile the code of all maps again.
    fn restore_from(records: &mut dyn Iterator<Item = Record>) -> Result<Self, RestoreError> {
        let mut ledger = Self::default();
        let mut has_meta = false;
        for record in records {
            ledger.restore_record(record, &mut has_meta)?;
        }
        ledger.with_indices(has_meta)
    }

    /// Adds a record to a ledger that is being restored.
    pub(super) fn restore_record(
        &mut self,
        record: Record,
        has_meta: &mut bool,
    ) -> Result<(), RestoreError> {
        let key = record.key();
        let is_new = match record {
            Record::Meta(meta) => {
                self.meta = meta;
                !std::mem::replace(has_meta, true)
            }
            Record::Circuit(circuit) => self.circuits.insert(circuit.id.clone(), circuit).is_none(),
            Record::Worker(worker) => self.workers.insert(worker.id.clone(), worker).is_none(),
            Record::Task(task) => {
                self.history.insert(&task);
                self.tasks.insert(task.id, task).is_none()
            }
            Record::Forgotten(tenant, change) => self.history.note_forgotten(tenant, change),
            Record::Archive(state) => {
                std::mem::replace(&mut self.outbox.state, state) == ArchiveState::default()
            }
            Record::Outbox(entry) => self.outbox.enter(entry.position, entry.item),
            Record::Rules(version) => {
                std::mem::replace(&mut self.rules, version) == RulesVersion::FIRST
            }
            Record::Gaps(gaps) => std::mem::replace(&mut self.gaps, gaps).is_empty(),
            Record::FormerKey(circuit) => {
                self.former_keys.insert(circuit.former_key_id(), circuit).is_none()
            }
            Record::UserCircuit(circuit) => {
                self.user_circuits.insert(circuit.id.clone(), *circuit).is_none()
            }
            Record::Tenant(tenant) => self.tenants.insert(tenant.id, tenant).is_none(),
            Record::ApiKey(key) => self.api_keys.insert(key.id, key).is_none(),
            Record::Webhook(webhook) => {
                self.webhooks.insert((webhook.tenant, webhook.id), webhook).is_none()
            }
            Record::WebhookFilter(tenant, id, filter) => {
                self.webhook_filters.insert((tenant, id), filter).is_none()
            }
            Record::Delivery(delivery) => self.deliveries.insert(delivery.id, delivery).is_none(),
            Record::CircuitVersion(version) => {
                let versions = self.versions.entry(version.id.clone()).or_default();
                versions.insert(version.after, *version).is_none()
            }
            Record::Blob(record) => self.blobs.insert(record),
            Record::DeletedTenant(gone) => self.deleted_tenants.insert(gone.id, gone).is_none(),
            Record::Audit(entry) => self.audit.entries.insert(entry.number, entry).is_none(),
            Record::KnownMember(id, member) => self.known_members.insert(id, member).is_none(),
            Record::SignOuts(ended) => self.sign_outs.insert(ended.key, ended).is_none(),
            Record::Usage(row) => self.usage_table.add(row),
            Record::Unmeasured(due) => self.unmeasured.insert(due.task, due).is_none(),
            Record::CircuitFields(id, all) => self.circuit_fields.insert(id, all).is_none(),
            Record::CircuitOfKey(key, id) => self.circuits_of_keys.insert(key, id).is_none(),
            Record::Revision(revision) => {
                let history = self.revisions.entry(revision.circuit.clone()).or_default();
                history.insert(revision.number, revision).is_none()
            }
            Record::VersionName(id, after, name) => {
                self.version_names.insert((id, after), name).is_none()
            }
            Record::WithdrawnKey(position) => self.withdrawn_keys.insert(position),
            Record::WorkerRestriction(own) => {
                self.restrictions.insert(own.worker.clone(), *own).is_none()
            }
            Record::TenantSettings(own) => self.tenant_settings.insert(own.tenant, own).is_none(),
            Record::LostFailure(tenant, label) => self.lost_failures.insert((tenant, label)),
        };
        if is_new { Ok(()) } else { Err(RestoreError::Duplicate(key)) }
    }

    /// Checks the restored records, and derives the rest from them.
    pub(super) fn with_indices(mut self, has_meta: bool) -> Result<Self, RestoreError> {
        if self.rules.is_unknown() {
            return Err(RestoreError::UnknownRules(self.rules));
        }
        if !has_meta && self != Self::default() {
            return Err(RestoreError::MetaMissing);
        }
        self.index = self.indices_of_records();
        self.check_records()?;
        self.shares = self.shares_of_records();
        self.restore_paces();
        self.rebuild_partitions();
        self.rebuild_turns();
        Ok(self)
    }
}

impl Ledger {
    #[must_use]
    pub const fn rules(&self) -> RulesVersion {
        self.rules
    }

    /// Whether no command has been applied yet.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.meta == Meta::default()
    }

    /// Also adopts a version that this build does not know. The state machine then stops, because
    /// this build cannot decide about the commands that follow.
    pub(super) fn raise_rules(&mut self, to: RulesVersion, effects: &mut Effects) -> Decision {
        if to > self.rules {
            self.rules = to;
            self.first_rules.end_cache();
            if to.has_one_task_record() {
                self.first_rules = FirstRules::default();
            }
            effects.touched.insert(RecordKey::Rules);
        }
        Ok(Reply::Done)
    }
}

fn lost_failure((tenant, label): &(crate::TenantId, crate::Label)) -> Record {
    Record::LostFailure(*tenant, label.clone())
}
