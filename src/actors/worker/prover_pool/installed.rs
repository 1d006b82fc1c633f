//! The programs that the operator has installed, and the circuits that they are bound to.

use super::CurrentCircuit;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use zkpnet_actors::coordinator::worker_registry::is_built_in;
use zkpnet_ledger::{CircuitId, Digest, TenantId, TenantName};
use zkpnet_programs::Program;
use zkpnet_proof::circom::Programs;
use zkpnet_proof::circuit::CircuitDef;

/// The programs for one circuit of one tenant.
pub struct Binding {
    pub tenant: TenantName,
    /// The digest of the circuit's `.r1cs`, or of its `.zkey` if it has none.
    pub digest: Digest,
    pub witness: Option<Program>,
    pub prover: Option<Program>,
}

/// Looks a circuit up by `TENANT/NAME:TAG`. May block.
type Find = dyn Fn(&str) -> Option<CurrentCircuit> + Send + Sync;

#[derive(Default)]
pub struct Installed {
    bindings: Vec<Binding>,
    find: Option<Box<Find>>,
    /// A task names its tenant by number. A number keeps its name, and is never used again.
    names: Mutex<BTreeMap<TenantId, TenantName>>,
}

impl Installed {
    pub fn new(
        bindings: Vec<Binding>,
        find: impl Fn(&str) -> Option<CurrentCircuit> + Send + Sync + 'static,
    ) -> Self {
        let find = (!bindings.is_empty()).then(|| Box::new(find) as Box<Find>);
        Self { bindings, find, names: Mutex::default() }
    }

    /// The programs for a circuit. This may ask a coordinator, and blocks. If none answers, the
    /// circuit has no programs this time.
    pub(super) fn programs_for(&self, circuit: &CircuitId, def: &CircuitDef) -> Programs<'_> {
        let digest = def.constraints.unwrap_or(def.key);
        let mut programs = Programs::default();
        let is_shared = is_built_in(circuit);
        let fitting = self.bindings.iter().filter(|binding| binding.digest == digest && !is_shared);
        for binding in fitting.filter(|binding| self.owns(&binding.tenant, circuit)) {
            programs.witness = programs.witness.or(binding.witness.as_ref());
            programs.prover = programs.prover.or(binding.prover.as_ref());
        }
        programs
    }

    fn owns(&self, tenant: &TenantName, circuit: &CircuitId) -> bool {
        let is_default = tenant.as_str() == TenantId::DEFAULT_NAME;
        if is_default || circuit.tenant() == TenantId::DEFAULT {
            return is_default && circuit.tenant() == TenantId::DEFAULT;
        }
        if let Some(name) = self.names.lock().get(&circuit.tenant()) {
            return name == tenant;
        }
        let found =
            self.find.as_ref().and_then(|find| find(&format!("{tenant}/{}", circuit.name())));
        let owns = found.is_some_and(|found| found.id == *circuit);
        if owns {
            self.names.lock().insert(circuit.tenant(), tenant.clone());
        }
        owns
    }
}
