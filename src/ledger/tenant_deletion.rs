//! The deletion of a tenant. Its name, API keys and webhooks go at once. A tenant may own very many
//! tasks and files, so sweeps clear those in steps.
//!
//! A record of the deletion stays. It keeps the number from being used again, because the rows of
//! the archive name their tenant by it.

use super::blob_records::{BlobKey, Purpose, StagedKey};
use super::command::Command;
use super::ids::{CircuitId, TaskId, TenantId, UnixMillis, owned_by};
use super::outcome::{Decision, Effects, Event, Rejection, Reply};
use super::record::{DeletedTenant, Policy, RecordKey, Retention};
use super::state::Ledger;
use super::task::Task;
use super::webhooks::WebhookCommand;

/// How many tasks one step examines to find the open ones.
const SCAN_MAX: usize = 16 * Policy::SWEEP_MAX;

/// What is cleared next of a deleted tenant.
enum Leftover {
    OpenTasks,
    Staged(StagedKey),
    Version(CircuitId, u64),
    Circuit(CircuitId),
    Task(TaskId),
    /// The records that no index finds by their tenant.
    Rest,
}

impl Ledger {
    pub(super) fn delete_tenant(
        &mut self,
        id: TenantId,
        cancel_tasks: bool,
        effects: &mut Effects,
    ) -> Decision {
        if !self.rules.deletes_tenants() || id == TenantId::DEFAULT {
            return Err(Rejection::Malformed("this tenant cannot be deleted".into()));
        }
        if self.is_deleted(id) {
            return Ok(Reply::Done);
        }
        let name = self.tenants.get(&id).ok_or(Rejection::UnknownTenant)?.name.clone();
        let open_tasks = self.usage(id).open_tasks;
        if open_tasks > 0 && !cancel_tasks {
            return Err(Rejection::TenantBusy { open_tasks });
        }
        for key in self.api_keys_of(id).map(|key| key.id).collect::<Vec<_>>() {
            self.forget_key(key, effects);
        }
        // Without webhooks, the cancellations cause no messages.
        for webhook in self.webhooks_of(id).map(|webhook| webhook.id).collect::<Vec<_>>() {
            self.change_webhooks(&WebhookCommand::Remove { tenant: id, webhook }, effects)?;
        }
        self.tenants.remove(&id);
        let open_before = Some(self.meta.sequence.saturating_add(1));
        let deleted = DeletedTenant { id, name, deleted_at: self.meta.now, open_before };
        self.deleted_tenants.insert(id, deleted);
        self.repartition_deleted_tenant(id, effects);
        self.update_turn(id);
        effects.touched.extend([RecordKey::Tenant(id), RecordKey::DeletedTenant(id)]);
        effects.events.push(Event::TenantDeleted(id));
        self.clear_tenant(id, effects);
        self.forget_oldest_deletion(effects);
        Ok(Reply::Done)
    }

    /// Bounds the records of deletions. That with the greatest number stays, because new numbers
    /// follow it.
    fn forget_oldest_deletion(&mut self, effects: &mut Effects) {
        if self.deleted_tenants.len() <= Policy::TENANTS_MAX {
            return;
        }
        let cleared =
            self.deleted_tenants.values().rev().skip(1).filter(|deleted| deleted.is_cleared());
        if let Some((_, oldest)) = cleared.map(|deleted| (deleted.deleted_at, deleted.id)).min() {
            self.deleted_tenants.remove(&oldest);
            effects.touched.insert(RecordKey::DeletedTenant(oldest));
            if self.tenant_settings.remove(&oldest).is_some() {
                self.index.set_retention(oldest, Retention::default());
                effects.touched.insert(RecordKey::TenantSettings(oldest));
            }
        }
    }

    /// Rejects a command that would give something to a deleted tenant. Its request was admitted
    /// before the deletion.
    pub(super) fn check_owner(&self, command: &Command) -> Result<(), Rejection> {
        owner_of(command).map_or(Ok(()), |tenant| self.require_tenant(tenant))
    }

    pub(super) fn require_tenant(&self, tenant: TenantId) -> Result<(), Rejection> {
        if self.is_deleted(tenant) { Err(Rejection::UnknownTenant) } else { Ok(()) }
    }

    /// The deleted tenant for which a sweep has work.
    pub(super) fn tenant_to_clear(&self) -> Option<TenantId> {
        let uncleared = self.deleted_tenants.values().filter(|deleted| !deleted.is_cleared());
        uncleared.map(|deleted| deleted.id).find(|id| self.next_leftover(*id).is_some())
    }

    /// `None` while all that is left waits for the archive, or for the sweep of messages.
    fn next_leftover(&self, tenant: TenantId) -> Option<Leftover> {
        if self.usage(tenant).open_tasks > 0 {
            return Some(Leftover::OpenTasks);
        }
        if let Some(key) =
            Purpose::ALL.iter().find_map(|purpose| self.blobs.oldest_of(*purpose, tenant))
        {
            return Some(Leftover::Staged(key));
        }
        if let Some((id, versions)) = owned_by(&self.versions, Some(tenant)).next() {
            return Some(Leftover::Version(id.clone(), *versions.keys().next()?));
        }
        let circuit = owned_by(&self.user_circuits, Some(tenant)).next().map(|(id, _)| id);
        if let Some(id) = circuit.filter(|id| self.may_forget_circuit(id)) {
            return Some(Leftover::Circuit(id.clone()));
        }
        let finished = self.index.finished_by_tenant();
        let oldest =
            finished.iter().filter_map(|index| index.by_tenant.get(&tenant)?.first()).min();
        if let Some(&(at, task)) = oldest {
            return self.may_forget_task((at, task)).then_some(Leftover::Task(task));
        }
        let waits = circuit.is_some() || self.index.deliveries.pending_of(tenant) > 0;
        (!waits).then_some(Leftover::Rest)
    }

    /// Does one step of clearing a deleted tenant.
    pub(super) fn clear_tenant(&mut self, tenant: TenantId, effects: &mut Effects) {
        self.cancel_open_tasks(tenant, effects);
        let mut has_freed_files = false;
        for _ in 0..Policy::SWEEP_MAX {
            match self.next_leftover(tenant) {
                None | Some(Leftover::OpenTasks) => break,
                Some(Leftover::Staged(key)) => self.drop_blob(BlobKey::Staged(key), effects),
                Some(Leftover::Version(id, after)) => {
                    self.forget_version(id, after, effects);
                    has_freed_files = true;
                }
                Some(Leftover::Circuit(id)) => {
                    self.take_circuit(&id, effects);
                    self.forget_revisions(&id, effects);
                    self.forget_circuit_fields(&id, effects);
                    effects.events.push(Event::CircuitRemoved(id));
                    has_freed_files = true;
                }
                Some(Leftover::Task(id)) => self.forget_task(id, effects),
                Some(Leftover::Rest) => {
                    self.clear_rest(tenant, effects);
                    break;
                }
            }
        }
        if has_freed_files {
            self.forget_unused_blobs(effects);
        }
    }

    /// Begins with the newest tasks, because most open ones are among them.
    fn cancel_open_tasks(&mut self, tenant: TenantId, effects: &mut Effects) {
        let before = self.deleted_tenants.get(&tenant).and_then(|deleted| deleted.open_before);
        let Some(mut before) = before.filter(|_| self.usage(tenant).open_tasks > 0) else { return };
        let mut open = Vec::new();
        let tasks = self.index.by_sequence.range((tenant, 0)..(tenant, before));
        for (&(_, sequence), id) in tasks.rev().take(SCAN_MAX) {
            before = sequence;
            open.extend(self.task(*id).is_some_and(Task::is_open).then_some(*id));
            if open.len() == Policy::SWEEP_MAX {
                break;
            }
        }
        open.into_iter().for_each(|id| self.cancel_open(id, effects));
        self.note_progress(tenant, Some(before), effects);
    }

    fn clear_rest(&mut self, tenant: TenantId, effects: &mut Effects) {
        let keys = self.former_keys.iter().filter(|(_, key)| key.id.tenant() == tenant);
        let keys: Vec<_> = keys.map(|(position, _)| *position).take(Policy::SWEEP_MAX).collect();
        let lost = self.blobs.lost().filter(|blob| blob.task.is_some());
        let lost = lost.filter(|blob| blob.circuit.tenant() == tenant).map(|blob| blob.id.digest);
        let lost: Vec<_> = lost.take(Policy::SWEEP_MAX).collect();
        let is_last_step = keys.len().max(lost.len()) < Policy::SWEEP_MAX;
        for position in keys {
            self.former_keys.remove(&position);
            effects.touched.insert(RecordKey::FormerKey(position));
            if self.withdrawn_keys.remove(&position) {
                effects.touched.insert(RecordKey::WithdrawnKey(position));
            }
        }
        lost.into_iter().for_each(|digest| self.drop_blob(BlobKey::Lost(digest), effects));
        if is_last_step {
            self.history.forget_tenant(tenant);
            effects.touched.insert(RecordKey::Forgotten(tenant));
            self.note_progress(tenant, None, effects);
        }
    }

    fn note_progress(&mut self, tenant: TenantId, open_before: Option<u64>, effects: &mut Effects) {
        if let Some(deleted) = self.deleted_tenants.get_mut(&tenant) {
            deleted.open_before = open_before;
            effects.touched.insert(RecordKey::DeletedTenant(tenant));
        }
    }

    /// Replaces dates later than `to` by `to`.
    pub(super) fn redate_deletions(&mut self, to: UnixMillis, effects: &mut Effects) {
        for deleted in self.deleted_tenants.values_mut().filter(|deleted| deleted.deleted_at > to) {
            deleted.deleted_at = to;
            effects.touched.insert(RecordKey::DeletedTenant(deleted.id));
        }
    }

    /// Whether a tenant had this number and was deleted.
    #[must_use]
    pub fn is_deleted(&self, id: TenantId) -> bool {
        // Numbers have no gaps. So this also holds if the record of the deletion is gone.
        self.deleted_tenants.last_key_value().is_some_and(|(greatest, _)| id <= *greatest)
            && id != TenantId::DEFAULT
            && !self.tenants.contains_key(&id)
    }

    /// The latest [`Policy::TENANTS_MAX`] deleted tenants, ordered by number.
    pub fn deleted_tenants(&self) -> impl Iterator<Item = &DeletedTenant> {
        self.deleted_tenants.values()
    }

    /// Describes a contradiction between the deletions and the rest of the ledger, if there is one.
    pub(super) fn deletion_problem(&self) -> Option<&'static str> {
        if self.deleted_tenants.is_empty() {
            return None;
        }
        let open_before =
            |tenant| self.deleted_tenants.get(&tenant).and_then(|deleted| deleted.open_before);
        let is_cleared = |tenant| self.is_deleted(tenant) && open_before(tenant).is_none();
        let is_skipped = |task: &Task| {
            task.is_open() && open_before(task.tenant).is_some_and(|first| task.sequence >= first)
        };
        let keys = self.api_keys.values().map(|key| key.tenant);
        let mut with_access = keys.chain(self.webhooks.keys().map(|(tenant, _)| *tenant));
        let circuits = self.circuits.keys().chain(self.user_circuits.keys());
        let circuits = circuits.chain(self.versions.keys());
        let circuits = circuits.chain(self.former_keys.values().map(|key| &key.id));
        let blobs = Purpose::ALL.into_iter().flat_map(|purpose| self.blobs.totals(purpose));
        let mut owners = (self.tasks.values().map(|task| task.tenant))
            .chain(circuits.map(CircuitId::tenant))
            .chain(blobs.map(|(tenant, _)| tenant))
            .chain(self.deliveries.keys().map(|id| id.tenant))
            .chain(self.history.all_forgotten().map(|(tenant, _)| tenant));
        if !self.deleted_tenants.keys().all(|id| self.is_deleted(*id)) {
            Some("a tenant has the number of a deleted one")
        } else if with_access.any(|tenant| self.is_deleted(tenant)) {
            Some("a deleted tenant has an API key or a webhook")
        } else if self.tasks.values().any(|task| is_skipped(task)) {
            Some("no sweep will cancel an open task of a deleted tenant")
        } else if owners.any(is_cleared) {
            Some("a deleted tenant is cleared, but still owns something")
        } else {
            None
        }
    }
}

/// The tenant that gets a circuit or a key by the command. Tasks, API keys, webhooks and staged
/// blobs check their tenant themselves.
fn owner_of(command: &Command) -> Option<TenantId> {
    match command {
        Command::PutCircuit(put) => Some(put.circuit.id.tenant()),
        Command::RollBack(rollback) => Some(rollback.circuit.tenant()),
        Command::CheckedKey(checked) => Some(checked.change.key()?.id.tenant()),
        Command::ReplaceKey { circuit, .. } => Some(circuit.id.tenant()),
        _ => None,
    }
}
