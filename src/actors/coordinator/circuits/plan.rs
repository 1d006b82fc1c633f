//! Decides whether the leader computes a circuit's witnesses before it accepts the tasks. That
//! follows from the owner's choice, the circuit's size and what its witnesses cost.

use super::programs::replaces_generator;
use super::views::{details, has_r1cs};
use super::{CircuitError, CircuitService, owner_of};
use crate::runtime::QuotaOwner;
use std::time::Duration;
use zkpnet_ledger::{
    CheckInputs, Checked, Circuit, CircuitField, CircuitId, Command, Ledger, Task, UserCircuit,
    WorkerId,
};
use zkpnet_proof::circom::{COMPILED_BYTES_MAX, Details};
use zkpnet_witness::Limits;

/// The most constraints against which the leader checks a witness.
const CHECKED_CONSTRAINTS_MAX: u32 = 1 << 17;
/// The same for the size of the `.r1cs`, because few constraints can have many terms.
const CHECKED_R1CS_BYTES_MAX: u64 = 256 << 20;
/// What a witness generator may use on a coordinator. Each check sets a shorter time.
pub(super) const CHECK_LIMITS: Limits = Limits {
    module: COMPILED_BYTES_MAX as usize,
    compilation: Duration::from_secs(20),
    time: Duration::from_secs(120),
    memory: 512 << 20,
    wires: 1 << 20,
};
/// Ends the errors that another choice would avoid.
pub(crate) const USE_WORKERS: &str =
    "`zkpnet circuit add --check-inputs worker` leaves the witnesses to the workers";

/// What the leader can do with a version of a circuit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Size {
    /// Compute witnesses, and check them against the constraints.
    Small,
    /// Only compute them.
    Medium,
    Large,
}

impl Size {
    pub(super) fn of(circuit: &UserCircuit, key: Option<&Circuit>, details: &Details) -> Self {
        let can_run = circuit.generator.is_none_or(|wasm| wasm.bytes <= COMPILED_BYTES_MAX)
            && details.wires.is_none_or(|wires| wires <= CHECK_LIMITS.wires);
        let can_check = details.description.constraints <= CHECKED_CONSTRAINTS_MAX
            && (circuit.constraints.bytes <= CHECKED_R1CS_BYTES_MAX || !has_r1cs(circuit, key));
        match (can_run, can_check) {
            (true, true) => Self::Small,
            (true, false) if circuit.generator.is_some() && details.wires.is_some() => Self::Medium,
            _ => Self::Large,
        }
    }
}

/// How the leader checks a circuit's inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    Form,
    /// It computes the witness, but leaves one that takes too long to the worker.
    Brief,
    /// It accepts no task whose witness it has not computed.
    Always,
}

/// Who checks a circuit's inputs, as the API shows it.
#[derive(Clone, Copy, Debug)]
pub struct Checking {
    pub choice: CheckInputs,
    /// Whether the outputs of a task with JSON are fixed before a worker gets it.
    pub are_outputs_checked: bool,
    /// Whether `auto` has moved the circuit to the workers.
    pub is_moved: bool,
}

impl CircuitService {
    pub(super) fn plan(
        &self,
        ledger: &Ledger,
        circuit: &UserCircuit,
        details: &Details,
        size: Size,
    ) -> Plan {
        // Without both, only the generator can find the public inputs.
        let has_form = details.layout.is_some() || details.description.schema.is_some();
        let has_choice =
            owner_of(&circuit.id) != QuotaOwner::Node && (has_form || circuit.generator.is_none());
        match (size, self.requirements.check_inputs(ledger, &circuit.id)) {
            (Size::Small | Size::Medium, CheckInputs::Coordinator) => Plan::Always,
            (Size::Small, _) if !has_choice => Plan::Always,
            (Size::Small, CheckInputs::Auto) if !ledger.is_costly(circuit) => Plan::Brief,
            _ => Plan::Form,
        }
    }

    pub fn checking(&self, circuit: &UserCircuit, key: Option<&Circuit>) -> Option<Checking> {
        let details = details(circuit)?;
        let size = Size::of(circuit, key, &details);
        Some(self.raft.with_ledger(|ledger| {
            let choice = self.requirements.check_inputs(ledger, &circuit.id);
            let are_outputs_checked = match circuit.generator {
                Some(_) => self.plan(ledger, circuit, &details, size) != Plan::Form,
                None => !super::programs::has_program(ledger, circuit),
            };
            Checking {
                choice,
                are_outputs_checked: are_outputs_checked || has_no_outputs(&details),
                is_moved: choice == CheckInputs::Auto && ledger.is_costly(circuit),
            }
        }))
    }

    /// Records choices of the owner, for all tags of the circuit. That of who checks also brings
    /// back a circuit that `auto` has moved.
    pub async fn choose(
        &self,
        id: &CircuitId,
        choices: &[CircuitField],
    ) -> Result<(), CircuitError> {
        for choice in choices {
            self.propose(Command::SetCircuitField(id.clone(), choice.clone()), id).await?;
        }
        Ok(())
    }

    /// Whoever adds one tag with `keep_inputs: true` may not think of the others, and storing their
    /// inputs could not be undone.
    pub fn require_other_tags_kept(&self, id: &CircuitId) -> Result<(), CircuitError> {
        if !self.raft.with_ledger(|ledger| ledger.has_other_unkept_tag(id)) {
            return Ok(());
        }
        Err(CircuitError::Conflict(format!(
            "another tag of {} keeps no inputs, and that choice holds for all tags; use another \
             name, or change it for all with `--keep-inputs true` and no files",
            id.name()
        )))
    }

    /// Whether the circuit's owner lets proofs merge equal values.
    pub fn merges_equal_values(&self, id: &CircuitId) -> bool {
        self.raft.with_ledger(|ledger| ledger.merges_equal_values(id))
    }

    /// Whether the circuit's owner lets the inputs of its tasks be kept.
    pub fn keeps_inputs(&self, id: &CircuitId) -> bool {
        self.raft.with_ledger(|ledger| ledger.keeps_inputs_of(id))
    }

    /// Whether all of a task's public signals were fixed before a worker got it. `None` if this
    /// node's ledger does not tell.
    pub fn are_outputs_checked(&self, task: &Task) -> Option<bool> {
        if !task.circuit.conventions().has_files {
            return Some(true);
        }
        if let Some(checked) = task.checked {
            return Some(checked != Checked::Form);
        }
        self.raft.with_ledger(|ledger| {
            // The task is of earlier rules, under which the size decides.
            let circuit = ledger.task(task.id).and(ledger.circuit_of(task))?;
            let details = details(circuit)?;
            let is_small = Size::of(circuit, ledger.key_of(task), &details) == Size::Small;
            if (is_small && task.program.is_none()) || has_no_outputs(&details) {
                return Some(true);
            }
            let has_all = task.public_inputs.len() >= details.description.public_signals as usize;
            (task.is_open() || !has_all).then_some(has_all)
        })
    }
}

fn has_no_outputs(details: &Details) -> bool {
    match (&details.layout, &details.description.schema) {
        (Some(layout), _) => layout.outputs() == 0,
        (None, Some(schema)) => schema.outputs.is_empty(),
        (None, None) => details.description.public_signals == 0,
    }
}

/// Whether a coordinator has checked the witness that this worker should get for the task.
pub(crate) fn is_witness_checked(ledger: &Ledger, task: &Task, worker: &WorkerId) -> bool {
    if task.program.is_some() || replaces_generator(ledger, task, worker) {
        return false;
    }
    if let Some(checked) = task.checked {
        return checked == Checked::Witness;
    }
    // Without files there is no generator: the coordinator has built the witness itself.
    !task.circuit.conventions().has_files
        || ledger.circuit_of(task).is_some_and(|circuit| {
            let key = ledger.key_of(task);
            let is_small = |details: Details| Size::of(circuit, key, &details) == Size::Small;
            has_r1cs(circuit, key) && details(circuit).is_some_and(is_small)
        })
}
