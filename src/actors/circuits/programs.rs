//! What the ledger says about the witness programs that workers have for a circuit.

use super::CircuitService;
use super::views::{details, has_r1cs};
use zkpnet_ledger::{Circuit, CircuitId, Ledger, Task, UserCircuit, WitnessProgram, WorkerId};
use zkpnet_proof::circom::{Details, InputNames, WitnessError};

impl CircuitService {
    #[doc(hidden)]
    pub fn has_witness_program(&self, circuit: &UserCircuit) -> bool {
        self.raft.with_ledger(|ledger| has_program(ledger, circuit))
    }
}

fn capability(ledger: &Ledger, circuit: &UserCircuit) -> Option<CircuitId> {
    let tenant = ledger.tenant(circuit.id.tenant())?;
    WitnessProgram::new(&tenant.name, circuit.constraints.digest).capability()
}

pub(super) fn has_program(ledger: &Ledger, circuit: &UserCircuit) -> bool {
    capability(ledger, circuit).is_some_and(|it| ledger.knows_program(&it))
}

/// Whether the worker runs a program in place of the task's `.wasm`. Sound ones disagree on some
/// inputs, such as an index beyond an array.
pub(crate) fn replaces_generator(ledger: &Ledger, task: &Task, worker: &WorkerId) -> bool {
    let circuit = ledger.circuit_of(task).filter(|circuit| circuit.generator.is_some());
    let program = circuit.and_then(|circuit| capability(ledger, circuit));
    ledger.worker(worker).zip(program).is_some_and(|(it, program)| it.circuits.contains(&program))
}

/// Whether a program gets inputs of this key's circuit that may be incomplete.
pub(crate) fn needs_input_list(ledger: &Ledger, key: &Circuit) -> bool {
    ledger.user_circuit(&key.id).is_some_and(|circuit| {
        let schema = || details(circuit)?.description.schema;
        circuit.generator.is_none()
            && !has_r1cs(circuit, Some(key))
            && has_program(ledger, circuit)
            && schema().is_some_and(|schema| schema.inputs.is_empty())
    })
}

/// Checks the inputs of an earlier task, which may be older than the circuit's list.
pub(crate) fn check_listed(circuit: &UserCircuit, inputs: &[u8]) -> Result<(), WitnessError> {
    let Some(Details { description, .. }) = details(circuit) else { return Ok(()) };
    match description.schema.clone().filter(|schema| !schema.inputs.is_empty()) {
        Some(schema) => InputNames::Listed(schema).public_inputs(inputs, &description).map(drop),
        None => Ok(()),
    }
}
