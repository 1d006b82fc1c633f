//! The versions of users' circuits. A name can move to another version while tasks use it.
//!
//! A task belongs to the version that had its circuit's name when it was submitted. So a version is
//! a range of sequence numbers, and moving a name changes no task. A former version keeps its files
//! while it has open tasks, and its description while any task may be read. `kept_versions` may
//! keep the files longer.

use super::command::PutCircuit;
use super::ids::{CircuitId, TenantId, owned_by};
use super::outcome::{Decision, Effects, Event, LimitedResource, Rejection, Reply};
use super::programs::WitnessProgram;
use super::record::{
    Circuit, CircuitVersion, FormerVersion, OutboxItem, Policy, RecordKey, Revision, UserCircuit,
    Worker,
};
use super::restricted::Access;
use super::state::Ledger;
use super::submit::public_signals_max;
use super::task::{Task, TaskState};
use super::version_name::VersionName;
use std::collections::BTreeMap;

/// The most memory for the descriptions and keys of all versions, in bytes.
const VERSION_BYTES_MAX: u64 = 256 << 20;

impl Ledger {
    /// Adds a user's circuit, or moves its name to a new version.
    pub(super) fn put_circuit(&mut self, put: &PutCircuit, effects: &mut Effects) -> Decision {
        let PutCircuit { circuit: new, key, replace, .. } = put;
        self.check_form_of(put)?;
        let known = self.user_circuits.get(&new.id);
        let known_key = self.circuits.get(&new.id);
        if known == Some(new)
            && (key.is_none() || known_key.is_none_or(|known| Some(known) == key.as_ref()))
        {
            return key.as_ref().map_or(Ok(Reply::Done), |key| self.register_circuit(key, effects));
        }
        // An outdated deployment script would otherwise undo `replace-key`.
        let is_returning = |key: &Circuit| {
            self.is_withdrawn(key)
                && known_key.is_none_or(|known| known.verifying_key != key.verifying_key)
        };
        match known {
            Some(_) if !replace => return Err(Rejection::CircuitConflict),
            Some(_) if key.as_ref().is_some_and(is_returning) => {
                return Err(Rejection::KeyWithdrawn);
            }
            Some(_) => self.check_replaceable(&new.id)?,
            None => {
                self.check_count(self.user_circuits.keys(), &new.id, Policy::USER_CIRCUITS_MAX)?;
                self.check_count(self.circuits.keys(), &new.id, Policy::CIRCUITS_MAX)?;
            }
        }
        if self.rules.records_blobs() {
            self.check_stored_files(
                new.id.tenant(),
                new.files().map(|file| (file.digest, file.bytes)),
            )?;
            if key.is_none() {
                self.check_capacity_for_keys(new.id.tenant())?;
            }
        } else {
            // The files of the version that is replaced stop counting when its open tasks end.
            let bytes = |circuit: &UserCircuit| circuit.files().map(|file| file.bytes).sum::<u64>();
            let more = bytes(new).saturating_sub(known.map_or(0, bytes));
            self.check_stored_bytes(new.id.tenant(), more)?;
        }
        self.check_capacity_for_version(put)?;
        let keeps = self.rules.keeps_revisions();
        let revision = keeps.then(|| self.next_revision(&new.id, new.fingerprint(), effects));
        self.install_version(put, revision, effects);
        Ok(Reply::Done)
    }

    /// Checks that the name may move to another version.
    pub(super) fn check_replaceable(&self, id: &CircuitId) -> Result<(), Rejection> {
        if !self.circuits.contains_key(id)
            && self.has_open_tasks(id, self.current_after(id), u64::MAX)
        {
            return Err(Rejection::CircuitInUse("open tasks wait for its key".into()));
        }
        self.check_key_count(id)
    }

    /// Makes a version the current one. Earlier rules give it no entry in a history.
    pub(super) fn install_version(
        &mut self,
        put: &PutCircuit,
        revision: Option<Revision>,
        effects: &mut Effects,
    ) {
        let PutCircuit { circuit: new, key, public_signals, needs_newer_worker, .. } = put;
        if self.user_circuits.contains_key(&new.id) {
            self.retire(&new.id, effects);
        }
        self.forget_versions(effects);
        let version = CircuitVersion {
            id: new.id.clone(),
            after: self.meta.sequence,
            public_signals: *public_signals,
            needs_newer_worker: *needs_newer_worker,
            former: None,
        };
        self.store_version(version, effects);
        self.user_circuits.insert(new.id.clone(), new.clone());
        effects.touched.insert(RecordKey::UserCircuit(new.id.clone()));
        self.start_circuit_fields(new, effects);
        if let Some(key) = key {
            self.put_in_force(key, effects);
        }
        if let Some(revision) = revision {
            self.version_names.insert((new.id.clone(), self.meta.sequence), revision.version);
            effects.touched.insert(RecordKey::VersionName(new.id.clone(), self.meta.sequence));
            self.begin_revision(revision, effects);
            self.bound_kept(&new.id, effects);
        }
        effects.events.push(Event::CircuitAdded(new.id.clone()));
    }

    fn check_form_of(&self, put: &PutCircuit) -> Result<(), Rejection> {
        let PutCircuit { circuit, key, public_signals, .. } = put;
        let is_its_key = |key: &Circuit| {
            key.id == circuit.id && key.constraint_digest == circuit.constraints.digest
        };
        if !self.rules.has_circuit_versions()
            || !circuit.id.conventions().has_files
            || !key.as_ref().is_none_or(is_its_key)
            || circuit.details.len() > PutCircuit::DETAILS_BYTES_MAX
            || *public_signals as usize > public_signals_max(self.rules)
        {
            return Err(Rejection::Malformed("this is no circuit of a user".into()));
        }
        Ok(())
    }

    /// Checks the limits for the versions that cannot be deleted. Each tenant always has its share.
    pub(super) fn check_capacity_for_version(&self, put: &PutCircuit) -> Result<(), Rejection> {
        let id = &put.circuit.id;
        let needed = || self.all_versions().filter(|version| self.is_needed(version));
        self.check_count(needed().map(|version| &version.id), id, Policy::CIRCUITS_MAX)?;
        let more = bytes_of(&put.circuit, put.key.as_ref());
        let mut all = more;
        let mut of_tenant = more;
        for version in needed() {
            all += self.bytes_of_version(version);
            if version.id.tenant() == id.tenant() {
                of_tenant += self.bytes_of_version(version);
            }
        }
        if all > VERSION_BYTES_MAX && !self.is_within_share(of_tenant, VERSION_BYTES_MAX) {
            let what = LimitedResource::CircuitBytes;
            return Err(Rejection::LimitReached { what, limit: VERSION_BYTES_MAX });
        }
        Ok(())
    }

    fn bytes_of_version(&self, version: &CircuitVersion) -> u64 {
        self.content_of(version).map_or(0, |(circuit, key)| bytes_of(circuit, key))
    }

    /// Deletes the records of a circuit's current files and key, and returns them.
    pub(super) fn take_circuit(
        &mut self,
        id: &CircuitId,
        effects: &mut Effects,
    ) -> Option<(UserCircuit, Option<Circuit>)> {
        let circuit = self.user_circuits.remove(id)?;
        let key = self.circuits.remove(id);
        effects
            .touched
            .extend([RecordKey::UserCircuit(id.clone()), RecordKey::Circuit(id.clone())]);
        self.note_forgotten(&OutboxItem::Circuit(id.clone()), 0, effects);
        Some((circuit, key))
    }

    /// Takes the name from the current version of a circuit, which keeps its tasks.
    pub(super) fn retire(&mut self, id: &CircuitId, effects: &mut Effects) {
        let Some((circuit, key)) = self.take_circuit(id, effects) else { return };
        // A circuit that was added under earlier rules has no record of its version.
        let mut version = self.current_version(id).cloned().unwrap_or_else(|| CircuitVersion {
            id: id.clone(),
            after: 0,
            public_signals: key.as_ref().map_or(0, |key| key.public_inputs),
            needs_newer_worker: false,
            former: None,
        });
        let until = self.meta.sequence;
        let has_open_tasks = self.has_open_tasks(id, version.after, until);
        version.former = Some(FormerVersion { circuit, key: key.clone(), until, has_open_tasks });
        if let Some(key) = key.filter(|key| has_open_tasks || self.may_have_proofs(key)) {
            self.keep_former(key, effects);
        }
        self.store_version(version, effects);
    }

    /// Deletes former versions that no task of the ledger refers to. With an archive, which may
    /// have their tasks, only the oldest are deleted, and only when a limit is reached.
    pub(super) fn forget_versions(&mut self, effects: &mut Effects) {
        let mut count = 0;
        let mut bytes = 0;
        let mut unused = Vec::new();
        for version in self.all_versions() {
            let size = self.bytes_of_version(version);
            (count, bytes) = (count + 1, bytes + size);
            if !self.is_needed(version) {
                unused.push((version.after, version.id.clone(), size));
            }
        }
        unused.sort();
        for (after, id, size) in unused.into_iter().take(Policy::SWEEP_MAX) {
            let has_capacity = count < Policy::CIRCUITS_MAX && bytes < VERSION_BYTES_MAX;
            if has_capacity && self.outbox.state.policy.is_some() {
                return;
            }
            (count, bytes) = (count - 1, bytes - size);
            self.forget_version(id, after, effects);
        }
    }

    pub(super) fn forget_version(&mut self, id: CircuitId, after: u64, effects: &mut Effects) {
        if let Some(versions) = self.versions.get_mut(&id) {
            versions.remove(&after);
            if versions.is_empty() {
                self.versions.remove(&id);
            }
        }
        if self.version_names.remove(&(id.clone(), after)).is_some() {
            effects.touched.insert(RecordKey::VersionName(id.clone(), after));
        }
        effects.touched.insert(RecordKey::CircuitVersion(id, after));
    }

    /// Lets a former version release its files if this task, which has ended, was its last open
    /// one.
    pub(super) fn note_ended(&mut self, id: &CircuitId, sequence: u64, effects: &mut Effects) {
        let Some(version) = self.version_at(id, sequence) else { return };
        let Some(former) = version.former.as_ref().filter(|former| former.has_open_tasks) else {
            return;
        };
        if !self.has_open_tasks(id, version.after, former.until) {
            let former = Some(FormerVersion { has_open_tasks: false, ..former.clone() });
            let version = CircuitVersion { id: id.clone(), former, ..*version };
            self.store_version(version, effects);
        }
    }

    /// A version without tasks has the same place as the next one, which then replaces it.
    fn store_version(&mut self, version: CircuitVersion, effects: &mut Effects) {
        effects.touched.insert(RecordKey::CircuitVersion(version.id.clone(), version.after));
        self.versions.entry(version.id.clone()).or_default().insert(version.after, version);
    }

    fn all_versions(&self) -> impl Iterator<Item = &CircuitVersion> {
        self.versions.values().flat_map(BTreeMap::values)
    }

    fn current_version(&self, id: &CircuitId) -> Option<&CircuitVersion> {
        self.versions.get(id)?.values().next_back().filter(|version| version.former.is_none())
    }

    /// The sequence number after which tasks belong to the circuit's current version.
    pub(super) fn current_after(&self, id: &CircuitId) -> u64 {
        self.current_version(id).map_or(0, |version| version.after)
    }

    fn version_at(&self, id: &CircuitId, sequence: u64) -> Option<&CircuitVersion> {
        let (_, version) = self.versions.get(id)?.range(..sequence).next_back()?;
        version.former.as_ref().is_none_or(|former| sequence <= former.until).then_some(version)
    }

    fn content_of<'a>(
        &'a self,
        version: &'a CircuitVersion,
    ) -> Option<(&'a UserCircuit, Option<&'a Circuit>)> {
        match &version.former {
            Some(former) => Some((&former.circuit, former.key.as_ref())),
            None => Some((self.user_circuits.get(&version.id)?, self.circuits.get(&version.id))),
        }
    }

    /// Whether the version is the current one, or the ledger has one of its tasks.
    fn is_needed(&self, version: &CircuitVersion) -> bool {
        let tasks = &self.index.of_circuits.all;
        version
            .former
            .as_ref()
            .is_none_or(|former| tasks.has(&version.id, version.after, former.until))
    }

    fn has_open_tasks(&self, id: &CircuitId, after: u64, until: u64) -> bool {
        self.index.of_circuits.open.has(id, after, until)
    }

    /// The version of a user's circuit to which a task was submitted. The task may come from the
    /// archive. `None` if the ledger no longer knows that version.
    #[must_use]
    pub fn circuit_of(&self, task: &Task) -> Option<&UserCircuit> {
        let (circuit, key) = match self.version_at(&task.circuit, task.sequence) {
            Some(version) => self.content_of(version)?,
            None if self.current_version(&task.circuit).is_some() => return None,
            None => (self.user_circuits.get(&task.circuit)?, self.circuits.get(&task.circuit)),
        };
        // Earlier rules record no versions, and a restored backup uses sequence numbers again. So
        // the proof's key must belong to the same constraints, too.
        let TaskState::Completed { verifying_key, .. } = task.state else {
            return (task.is_open() || !self.may_be_of_another(task, circuit)).then_some(circuit);
        };
        let is_its_key = |key: &Circuit| {
            key.verifying_key == verifying_key
                && key.constraint_digest == circuit.constraints.digest
        };
        let former = || self.former_keys.get(&Circuit::position_of(verifying_key, &task.circuit));
        (key.is_some_and(is_its_key) || former().is_some_and(is_its_key)).then_some(circuit)
    }

    /// Whether the task may belong to another circuit that had the name under earlier rules. Only
    /// its former key shows that there was one.
    fn may_be_of_another(&self, task: &Task, circuit: &UserCircuit) -> bool {
        let is_recorded = |key: &Circuit| {
            let mut versions = self.versions.get(&key.id).into_iter().flat_map(BTreeMap::values);
            versions.any(|version| {
                let content = self.content_of(version);
                content
                    .is_some_and(|(circuit, _)| circuit.constraints.digest == key.constraint_digest)
            })
        };
        let is_of_another = |key: &Circuit| {
            key.id == task.circuit
                && key.constraint_digest != circuit.constraints.digest
                && !is_recorded(key)
        };
        self.version_at(&task.circuit, task.sequence).is_none_or(|version| version.after == 0)
            && self.former_keys.values().any(is_of_another)
    }

    /// The latest version of a user's circuit that has this key, or else the same constraints.
    #[must_use]
    pub fn circuit_with_key(&self, key: &Circuit) -> Option<&UserCircuit> {
        let current =
            self.user_circuits.get(&key.id).map(|circuit| (circuit, self.circuits.get(&key.id)));
        let former = self.versions.get(&key.id).into_iter().flat_map(|all| all.values().rev());
        let former = former.filter_map(|version| version.former.as_ref());
        let all = current
            .into_iter()
            .chain(former.map(|version| (&version.circuit, version.key.as_ref())));
        let is_present =
            |own: Option<&Circuit>| own.is_some_and(|own| own.verifying_key == key.verifying_key);
        let fitting = all.filter(|(circuit, own)| {
            is_present(*own) || circuit.constraints.digest == key.constraint_digest
        });
        fitting.min_by_key(|(_, own)| !is_present(*own)).map(|(circuit, _)| circuit)
    }

    /// Names the version of a task, or without one the circuit's current version.
    #[must_use]
    pub fn version_name(&self, id: &CircuitId, task: Option<&Task>) -> Option<VersionName> {
        let circuit = task.map_or(self.user_circuit(id), |task| self.circuit_of(task))?;
        let sequence = task.map_or(u64::MAX, |task| task.sequence);
        let after = self.version_at(id, sequence).map(|version| version.after);
        let stored = after.and_then(|after| self.version_names.get(&(id.clone(), after)));
        let derived = || VersionName::new(circuit.fingerprint(), &[after.unwrap_or(0)]);
        Some(stored.copied().unwrap_or_else(derived))
    }

    /// The greatest sequence number of the task's version. `None` if that is the current one.
    pub(super) fn version_end(&self, task: &Task) -> Option<u64> {
        Some(self.version_at(&task.circuit, task.sequence)?.former.as_ref()?.until)
    }

    /// The key with which an open task is proved.
    #[must_use]
    pub fn key_of(&self, task: &Task) -> Option<&Circuit> {
        match self
            .version_at(&task.circuit, task.sequence)
            .and_then(|version| version.former.as_ref())
        {
            Some(former) => former.key.as_ref(),
            None => self.circuits.get(&task.circuit),
        }
    }

    /// The former versions of one tenant, or of all, that have open tasks and so need their files.
    pub fn former_versions_in_use(
        &self,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = &FormerVersion> {
        let versions = owned_by(&self.versions, tenant).flat_map(|(_, all)| all.values());
        let former = versions.filter_map(|version| version.former.as_ref());
        former.filter(|former| former.has_open_tasks)
    }

    /// The versions of a circuit that open tasks or new tasks can have.
    pub(super) fn versions_in_use(&self, id: &CircuitId) -> impl Iterator<Item = &CircuitVersion> {
        let versions = self.versions.get(id).into_iter().flat_map(BTreeMap::values);
        versions
            .filter(|version| version.former.as_ref().is_none_or(|former| former.has_open_tasks))
    }

    /// What a worker needs for the owner's tasks of a circuit.
    #[must_use]
    pub fn needs_of(&self, id: &CircuitId) -> Needs<'_> {
        self.needs_for(id.tenant(), id)
    }

    /// What a worker needs for a tenant's tasks of a circuit. They share one queue, so it must be
    /// able to prove every version in use.
    pub(super) fn needs_for(&self, tenant: TenantId, id: &CircuitId) -> Needs<'_> {
        let memory_bytes = self.user_circuits.get(id).map_or(0, |circuit| circuit.memory_bytes);
        let former = self.versions_in_use(id).filter_map(|version| version.former.as_ref());
        let memory_bytes =
            former.map(|former| former.circuit.memory_bytes).fold(memory_bytes, u64::max);
        Needs { memory_bytes, program: None, access: self.access(tenant) }
    }

    /// What a worker needs for this task.
    #[must_use]
    pub fn needs_of_task(&self, task: &Task) -> Needs<'_> {
        Needs { program: self.witness_program(task), ..self.needs_for(task.tenant, &task.circuit) }
    }
}

/// What a worker needs to prove a tenant's tasks of a circuit.
#[derive(Clone, Copy, Debug)]
pub struct Needs<'a> {
    /// For the key and one proof.
    pub memory_bytes: u64,
    pub program: Option<WitnessProgram>,
    pub(super) access: Access<'a>,
}

impl Needs<'_> {
    /// Whether the worker can prove the tasks, and may. Its memory is not compared.
    #[must_use]
    pub fn suit(self, worker: &Worker, circuit: &CircuitId) -> bool {
        worker.can_prove(circuit)
            && self.program.is_none_or(|program| program.is_on(worker))
            && self.access.admits(&worker.id, circuit)
    }

    /// Whether a worker without a restriction may get the tasks.
    #[must_use]
    pub const fn allow_shared_workers(self) -> bool {
        !self.access.is_dedicated
    }
}

fn bytes_of(circuit: &UserCircuit, key: Option<&Circuit>) -> u64 {
    (circuit.details.len() + key.map_or(0, |key| key.verifying_key_bytes.len())) as u64
}
