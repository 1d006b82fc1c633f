//! Tasks that only some workers can prove: those with inputs in JSON, for a circuit without a
//! witness generator. An operator installs a witness program for such a circuit on a worker.
//!
//! A worker names each of its programs among its capabilities.

use super::digest::Digest;
use super::ids::{CircuitId, TenantName};
use super::record::Worker;
use super::state::Ledger;
use super::task::Task;

const PREFIX: &str = "witness.";

/// The capability of a worker that has the witness program for a tenant's circuit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WitnessProgram([u8; CircuitId::LENGTH_MAX]);

impl WitnessProgram {
    /// `constraints` is the digest of the circuit's constraints. The name has room for at least 15
    /// of its digits. The worker compares all of them before it runs the program.
    #[must_use]
    pub fn new(tenant: &TenantName, constraints: Digest) -> Self {
        let name = format!("{PREFIX}{tenant}.{constraints}");
        Self(std::array::from_fn(|position| name.as_bytes().get(position).copied().unwrap_or(b'0')))
    }

    /// The name with which a worker registers.
    #[must_use]
    pub fn capability(&self) -> Option<CircuitId> {
        CircuitId::new(str::from_utf8(&self.0).ok()?).ok()
    }

    pub(super) fn is_on(&self, worker: &Worker) -> bool {
        worker.circuits.iter().any(|known| known.as_str().as_bytes() == self.0)
    }
}

impl Worker {
    /// The capabilities that stand for witness programs.
    pub(super) fn programs(&self) -> impl Iterator<Item = &str> {
        self.circuits.iter().map(CircuitId::as_str).filter(|name| name.starts_with(PREFIX))
    }
}

impl Ledger {
    /// Whether a worker has registered with this capability, even if it is lost or has left.
    pub fn knows_program(&self, capability: &CircuitId) -> bool {
        self.workers.values().any(|worker| worker.circuits.contains(capability))
    }

    /// `None` for a deleted tenant, whose tasks no worker gets.
    pub(super) fn witness_program(&self, task: &Task) -> Option<WitnessProgram> {
        let constraints = task.program?;
        Some(WitnessProgram::new(&self.tenant(task.circuit.tenant())?.name, constraints))
    }
}
