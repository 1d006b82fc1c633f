//! Circuits and their keys. Each circuit has one current key, which is used for new proofs.
//! Replaced keys are kept, because existing proofs refer to them.
//!
//! Some circuits are built into the service. Users add others as files. The ledger stores the
//! digests of these files, and a majority of the coordinators has stored the files before.

use super::digest::Digest;
use super::ids::{CircuitId, TaskId};
use super::outcome::{
    Decision, Effects, Event, LimitedResource, Rejection, Reply, check_limit, require,
};
use super::record::{Circuit, OutboxItem, Policy, RecordKey, UserCircuit};
use super::state::Ledger;
use super::task::{AttemptEnd, TaskState};

impl Ledger {
    /// Removes a user's circuit. Its verifying key is kept if proofs refer to it.
    pub(super) fn remove_circuit(&mut self, id: &CircuitId, effects: &mut Effects) -> Decision {
        if !self.user_circuits.contains_key(id) {
            return Err(Rejection::CircuitUnknown);
        }
        let leased = self.index.leased.values().flatten();
        let delayed = self.index.delayed.iter().map(|(_, task)| task);
        let is_of_circuit =
            |task: &TaskId| self.tasks.get(task).is_some_and(|task| task.circuit == *id);
        if self.index.ready.contains_key(id) || leased.chain(delayed).any(is_of_circuit) {
            return Err(Rejection::CircuitInUse("open tasks need it".into()));
        }
        if !self.may_forget_circuit(id) {
            return Err(Rejection::CircuitInUse("the archive does not have its key yet".into()));
        }
        self.forget_revisions(id, effects);
        if self.rules.has_circuit_versions() {
            self.spread_unkept(id, effects);
            self.retire(id, effects);
            self.forget_circuit_fields(id, effects);
            self.forget_versions(effects);
        } else {
            self.user_circuits.remove(id);
            effects.touched.insert(RecordKey::UserCircuit(id.clone()));
            if let Some(key) = self.circuits.remove(id) {
                effects.touched.insert(RecordKey::Circuit(id.clone()));
                if self.may_have_proofs(&key) {
                    self.keep_former(key, effects);
                }
            }
        }
        effects.events.push(Event::CircuitRemoved(id.clone()));
        Ok(Reply::Done)
    }

    /// Whether a proof refers to the key. The archive may have proofs that the ledger has deleted.
    pub(super) fn may_have_proofs(&self, key: &Circuit) -> bool {
        self.outbox.state.policy.is_some()
            || self.tasks.values().any(|task| {
                matches!(task.state, TaskState::Completed { verifying_key, .. }
                    if verifying_key == key.verifying_key)
            })
    }

    /// The circuits that users added, ordered by name.
    pub fn user_circuits(&self) -> impl Iterator<Item = &UserCircuit> {
        self.user_circuits.values()
    }

    #[must_use]
    pub fn user_circuit(&self, id: &CircuitId) -> Option<&UserCircuit> {
        self.user_circuits.get(id)
    }

    pub(super) fn give_first_key(&mut self, key: &Circuit, effects: &mut Effects) -> Decision {
        // A user may have removed the circuit while its key was made, and may have added another
        // one with the same name.
        let constraints = self.user_circuit(&key.id).map(|circuit| circuit.constraints.digest);
        if key.id.conventions().has_files && constraints != Some(key.constraint_digest) {
            return Err(Rejection::CircuitUnknown);
        }
        self.register_circuit(key, effects)
    }

    pub(super) fn register_circuit(
        &mut self,
        circuit: &Circuit,
        effects: &mut Effects,
    ) -> Decision {
        if let Some(known) = self.circuits.get(&circuit.id) {
            return if known == circuit {
                Ok(Reply::Done)
            } else {
                Err(Rejection::CircuitConflict)
            };
        }
        check_limit(self.circuits.len(), Policy::CIRCUITS_MAX, LimitedResource::Circuits)?;
        self.put_in_force(circuit, effects);
        Ok(Reply::Done)
    }

    /// Makes another key the circuit's current one. Tasks that are being proved with the old key
    /// are requeued, which uses up no attempt. Those that name the old key fail.
    pub(super) fn replace_key(
        &mut self,
        replaced: Digest,
        circuit: &Circuit,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.replaces_keys())?;
        let known = self.circuits.get(&circuit.id).ok_or(Rejection::CircuitUnknown)?;
        if known == circuit {
            return Ok(Reply::Done);
        }
        // Another tenant may use the same key, and this one must not learn of that.
        let is_taken = |known: &Circuit| {
            known.verifying_key == circuit.verifying_key && known.id.tenant() == circuit.id.tenant()
        };
        let fits = known.verifying_key == replaced
            && known.constraint_digest == circuit.constraint_digest
            && known.public_inputs == circuit.public_inputs
            && !self.circuits.values().chain(self.former_keys.values()).any(is_taken);
        if !fits {
            return Err(Rejection::CircuitConflict);
        }
        self.check_key_count(&circuit.id)?;
        let former = known.clone();
        if self.rules.keeps_revisions() {
            self.note_withdrawal(&former, effects);
        }
        self.keep_former(former, effects);
        self.put_in_force(circuit, effects);
        self.fail_withdrawn(effects);
        // Tasks of former versions keep their own keys.
        let after = self.current_after(&circuit.id);
        let is_of_circuit = |id: &TaskId| {
            self.tasks
                .get(id)
                .is_some_and(|task| task.circuit == circuit.id && task.sequence > after)
        };
        let leased: Vec<TaskId> =
            self.index.leased.values().flatten().copied().filter(is_of_circuit).collect();
        for id in leased {
            self.revoke_lease(id, effects);
            self.meta.counters.leases_returned += 1;
            self.put_back(id, AttemptEnd::Returned, effects);
        }
        Ok(Reply::Done)
    }

    /// Checks that there is room for one more former key of a circuit.
    pub(super) fn check_key_count(&self, id: &CircuitId) -> Result<(), Rejection> {
        // Each format has its own limit, so users' keys cannot prevent the replacement of others.
        let format = id.conventions().key_format;
        let is_alike = |known: &&Circuit| known.id.conventions().key_format == format;
        let keys = self.circuits.values().chain(self.former_keys.values()).filter(is_alike);
        self.check_count(keys.map(|key| &key.id), id, Policy::CIRCUITS_MAX)
    }

    /// Checks a limit for the circuits of all tenants together. Each tenant always has its share.
    pub(super) fn check_count<'c>(
        &self,
        known: impl Iterator<Item = &'c CircuitId>,
        new: &CircuitId,
        limit: usize,
    ) -> Result<(), Rejection> {
        let mut all = 0;
        let mut of_tenant = 0;
        for id in known {
            all += 1;
            of_tenant += u64::from(id.tenant() == new.tenant());
        }
        if self.is_within_share(of_tenant, limit as u64) {
            return Ok(());
        }
        check_limit(all, limit, LimitedResource::Circuits)
    }

    pub(super) fn keep_former(&mut self, circuit: Circuit, effects: &mut Effects) {
        let key_id = circuit.former_key_id();
        effects.touched.insert(RecordKey::FormerKey(key_id));
        self.former_keys.insert(key_id, circuit);
    }

    pub(super) fn put_in_force(&mut self, circuit: &Circuit, effects: &mut Effects) {
        self.circuits.insert(circuit.id.clone(), circuit.clone());
        effects.touched.insert(RecordKey::Circuit(circuit.id.clone()));
        effects.events.push(Event::CircuitRegistered(circuit.id.clone()));
        self.tell_archive(OutboxItem::Circuit(circuit.id.clone()), effects);
    }

    /// Finds the circuit that was registered with this verifying key, given by its digest. The key
    /// may be the current one or a replaced one.
    #[must_use]
    pub fn circuit_of_key(&self, verifying_key: Digest) -> Option<&Circuit> {
        let mut all = self.circuits.values().chain(self.former_keys.values());
        all.find(|circuit| circuit.verifying_key == verifying_key)
    }

    /// The circuits as they were registered with keys that have been replaced.
    pub fn former_keys(&self) -> impl Iterator<Item = &Circuit> {
        self.former_keys.values()
    }
}
