//! What a circuit's version expects of a witness that arrives as a stream.

use super::checker::input_for;
use super::plan::{Plan, Size};
use super::views::{details, has_r1cs};
use super::{CircuitError, CircuitService, UserCircuitView};
use zkpnet_proof::UserInput;
use zkpnet_proof::circom::{Details, WitnessError, WitnessScan};

pub(crate) struct ExpectedWitness {
    pub(crate) scan: WitnessScan,
    /// Names the version's files. It has no inputs yet.
    pub(crate) input: UserInput,
    /// Whether the leader checks the circuit's witnesses against the constraints. The caller must
    /// then keep the witness, and have it checked before it becomes a task.
    pub(crate) needs_full_check: bool,
}

impl ExpectedWitness {
    /// Fails if the circuit has no witness of so many bytes.
    pub(crate) fn new(
        service: &CircuitService,
        view: &UserCircuitView,
        bytes: u64,
    ) -> Result<Self, CircuitError> {
        let UserCircuitView { circuit, key, .. } = view;
        let details = details(circuit).ok_or_else(|| CircuitError::Unknown(circuit.id.clone()))?;
        let scan = WitnessScan::new(&details, bytes).map_err(wrong_witness)?;
        let is_small = |details: &Details| Size::of(circuit, key.as_ref(), details) == Size::Small;
        let plan = || {
            service.raft.with_ledger(|ledger| service.plan(ledger, circuit, &details, Size::Small))
        };
        let needs_full_check =
            has_r1cs(circuit, key.as_ref()) && is_small(&details) && plan() != Plan::Form;
        // This bounds the witness of a small circuit whose number of wires is not stored.
        if needs_full_check && !is_small(&Details { wires: Some(scan.wires()), ..details }) {
            return Err(wrong_witness(WitnessError::OtherCircuit));
        }
        let input = input_for(circuit, Vec::new());
        Ok(Self { scan, input, needs_full_check })
    }
}

pub(crate) fn wrong_witness(error: WitnessError) -> CircuitError {
    CircuitError::Inputs { input: None, reason: error.to_string() }
}
