//! What the ledger says about circuits, and which of them a tenant sees.

use super::CircuitService;
use super::built_ins::{built_in_views, exported_by};
use zkpnet_base::codec;
use zkpnet_ledger::{
    Circuit, CircuitId, Digest, IdError, Ledger, Task, TaskId, TenantId, UserCircuit,
};
use zkpnet_proof::circom::{Description, Details};
use zkpnet_proof::{KeyOrigin, catalog};

/// A circuit that a user added.
#[derive(Clone, Debug)]
pub struct UserCircuitView {
    pub circuit: UserCircuit,
    pub description: Description,
    pub key: Option<Circuit>,
}

impl CircuitService {
    /// The built-in circuits, and those that the tenant has added.
    #[must_use]
    pub fn list(&self, tenant: TenantId) -> Vec<UserCircuitView> {
        let mut circuits: Vec<_> = self.raft.with_ledger(|ledger| {
            let known = ledger.user_circuits().filter(|circuit| is_visible(tenant, &circuit.id));
            known.filter_map(|circuit| view(ledger, circuit)).collect()
        });
        let unused = built_in_views().iter().filter(|built_in| {
            !circuits.iter().any(|known| known.circuit.id == built_in.circuit.id)
        });
        let unused: Vec<_> = unused.cloned().collect();
        circuits.splice(0..0, unused);
        circuits
    }

    /// A circuit that a user added, or a built-in one.
    #[must_use]
    pub fn find(&self, id: &CircuitId) -> Option<UserCircuitView> {
        let is_wanted = |built_in: &&UserCircuitView| built_in.circuit.id == *id;
        self.added(id).or_else(|| built_in_views().iter().find(is_wanted).cloned())
    }

    /// Whether [`Self::find`] would find the circuit.
    pub(crate) fn knows(&self, id: &CircuitId) -> bool {
        self.raft.with_ledger(|ledger| ledger.user_circuit(id).is_some())
            || built_in_views().iter().any(|built_in| built_in.circuit.id == *id)
    }

    /// The version to which a task was submitted.
    pub(crate) fn version_of(&self, task: TaskId) -> Option<UserCircuitView> {
        self.raft.with_ledger(|ledger| {
            let task = ledger.task(task)?;
            let key = ledger.key_of(task).cloned();
            Some(UserCircuitView { key, ..view(ledger, ledger.circuit_of(task)?)? })
        })
    }

    /// Names the version of a task, or without one the circuit's current version.
    pub fn version_name(&self, id: &CircuitId, task: Option<&Task>) -> Option<String> {
        self.raft.with_ledger(|ledger| ledger.version_name(id, task)).map(|name| name.to_string())
    }

    /// The names of a task's public signals, as its own version of the circuit has them. `None` if
    /// that version is not known.
    pub fn public_names_of(&self, task: &Task) -> Option<Vec<String>> {
        let details = self.raft.with_ledger(|ledger| details(ledger.circuit_of(task)?))?;
        Some(details.description.public_names())
    }

    /// The version of a user's circuit that a current or former key belongs to, with that key.
    pub fn version_with_key(&self, key: &Circuit) -> Option<UserCircuitView> {
        let found = self.raft.with_ledger(|ledger| view(ledger, ledger.circuit_with_key(key)?))?;
        Some(UserCircuitView { key: Some(key.clone()), ..found })
    }

    pub(super) fn added(&self, id: &CircuitId) -> Option<UserCircuitView> {
        self.raft.with_ledger(|ledger| view(ledger, ledger.user_circuit(id)?))
    }

    /// The circuit that was registered with this verifying key.
    #[must_use]
    pub fn with_key(&self, verifying_key: Digest) -> Option<Circuit> {
        self.raft.with_ledger(|ledger| ledger.circuit_of_key(verifying_key).cloned())
    }
}

/// The circuit that a tenant calls by this name: a built-in one, or one of its own.
///
/// # Errors
/// Says why this is no name.
pub fn circuit_of(tenant: TenantId, name: &str) -> Result<CircuitId, IdError> {
    if catalog::find(name).is_some() {
        return CircuitId::new(name);
    }
    let id = CircuitId::users(name)?;
    if exported_by(&id).is_some() { Ok(id) } else { CircuitId::of_tenant(tenant, name) }
}

/// Whether a tenant knows the circuit: it is the tenant's own, or built in.
#[must_use]
pub fn is_visible(tenant: TenantId, id: &CircuitId) -> bool {
    id.tenant() == tenant || exported_by(id).is_some()
}

/// About the size of the key that is made for a circuit, and not less.
pub(crate) fn key_bytes(circuit: &UserCircuit) -> u64 {
    let known = details(circuit).and_then(|details| details.key_bytes(circuit.constraints.bytes));
    // A key takes at most about half of the memory that a worker needs for it.
    known.unwrap_or(circuit.memory_bytes / 2)
}

pub(super) fn details(circuit: &UserCircuit) -> Option<Details> {
    // The leader encoded this. A newer version may have done it differently.
    let earlier = || codec::decode::<Description>(&circuit.details).map(Details::from);
    codec::decode(&circuit.details).or_else(|_| earlier()).ok()
}

fn view(ledger: &Ledger, circuit: &UserCircuit) -> Option<UserCircuitView> {
    let description = details(circuit)?.description;
    let key = ledger.circuit(&circuit.id).cloned();
    Some(UserCircuitView { circuit: circuit.clone(), description, key })
}

/// Whether a circuit with this key has an `.r1cs`. Without one, the key stands in for it.
pub(super) fn has_r1cs(circuit: &UserCircuit, key: Option<&Circuit>) -> bool {
    key.is_none_or(|key| key.proving_key != circuit.constraints.digest)
}

/// Whether a current key claims something that no recorded check supports.
pub(crate) fn needs_check(ledger: &Ledger, key: &Circuit, has_points: bool) -> bool {
    (has_points || &*key.key_origin == KeyOrigin::Ceremony.as_str())
        && ledger.key_report(key).is_none()
        && ledger.circuit(&key.id) == Some(key)
}
