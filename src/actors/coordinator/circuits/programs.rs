//! What the ledger says about the witness programs that workers have for a circuit.

use super::views::{details, has_r1cs};
use super::{CircuitService, big_endian};
use zkpnet_circom::Schema;
use zkpnet_ledger::{CircuitId, Digest, Ledger, Task, UserCircuit, WitnessProgram, WorkerId};
use zkpnet_proof::circom::{Details, InputNames};

/// Why a circuit refuses JSON, although a worker has a program for it.
pub(super) const UNLISTED: &str = "this circuit takes no JSON until its inputs are listed, because \
    nothing could be compared with its witness program's result: run `zkpnet circuit add \
    --replace` with the same files and --inputs (docs/programs.md), or send a finished witness";

impl CircuitService {
    pub fn has_witness_program(&self, circuit: &UserCircuit) -> bool {
        self.raft.with_ledger(|ledger| has_program(ledger, circuit))
    }

    /// What the owner must know about a circuit whose witness program gets unknown inputs.
    pub fn warning_about_inputs(&self, id: &CircuitId) -> Option<&'static str> {
        self.raft.with_ledger(|ledger| needs_input_list(ledger, id)).then_some(UNLISTED)
    }
}

fn capability(ledger: &Ledger, circuit: &UserCircuit) -> Option<CircuitId> {
    let tenant = ledger.tenant(circuit.id.tenant())?;
    WitnessProgram::new(&tenant.name, circuit.constraints.digest).capability()
}

pub(super) fn has_program(ledger: &Ledger, circuit: &UserCircuit) -> bool {
    capability(ledger, circuit).is_some_and(|program| ledger.knows_program(&program))
}

/// Whether the worker runs a program in place of the task's `.wasm`. Sound ones disagree on some
/// inputs, such as an index beyond an array.
pub(crate) fn replaces_generator(ledger: &Ledger, task: &Task, worker: &WorkerId) -> bool {
    let circuit = ledger.circuit_of(task).filter(|circuit| circuit.generator.is_some());
    let program = circuit.and_then(|circuit| capability(ledger, circuit));
    ledger
        .worker(worker)
        .zip(program)
        .is_some_and(|(record, program)| record.circuits.contains(&program))
}

/// Why a proof may lack the task's public signals without a fault of the worker, which could not
/// compare them. `None` if only the worker can be the cause.
pub(crate) fn excuse_for_other_signals(
    ledger: &Ledger,
    task: &Task,
    worker: &WorkerId,
) -> Option<&'static str> {
    if replaces_generator(ledger, task, worker) {
        return Some("the witness program computes other outputs than the circuit's .wasm");
    }
    let lacks_names = ledger.circuit_of(task).is_some_and(|circuit| circuit.symbols.is_none());
    (task.program.is_some() && lacks_names).then_some(
        "the witness program wrote a witness for other public inputs, or the circuit's list has \
         them in a wrong order",
    )
}

/// Whether the circuit has a witness program, and neither its files nor a list tell its inputs.
pub(crate) fn needs_input_list(ledger: &Ledger, id: &CircuitId) -> bool {
    ledger.user_circuit(id).is_some_and(|circuit| {
        let is_listed = || details(circuit).is_some_and(|details| listed(&details).is_some());
        circuit.generator.is_none()
            && !(circuit.symbols.is_some() && has_r1cs(circuit, ledger.circuit(id)))
            && has_program(ledger, circuit)
            && !is_listed()
    })
}

/// The inputs that the ledger has for a circuit.
pub(super) fn listed(details: &Details) -> Option<&Schema> {
    details.description.schema.as_ref().filter(|schema| !schema.inputs.is_empty())
}

/// Checks the inputs of an earlier task, which may be older than the circuit's list. `public` has
/// the signals that would bind the new proof.
pub(crate) fn check_listed(
    circuit: &UserCircuit,
    inputs: &[u8],
    public: &[Digest],
) -> Result<(), String> {
    let Some(details) = details(circuit) else { return Ok(()) };
    let Some(names) = listed(&details).cloned().map(InputNames::Listed) else { return Ok(()) };
    let own =
        names.public_inputs(inputs, &details.description).map_err(|error| error.to_string())?;
    if own.iter().map(big_endian).eq(public.iter().copied()) {
        return Ok(());
    }
    Err("its circuit's list of inputs has changed; submit it anew with its input".to_owned())
}
