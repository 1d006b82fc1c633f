//! Checks the inputs of a task before it is accepted, and finds the public inputs that bind its
//! proof to it.

use super::programs::{has_program, replaces_generator};
use super::views::{details, has_r1cs};
use super::{CircuitError, CircuitService, UserCircuitView, big_endian, owner_of, paths};
use crate::runtime::{Party, Usage};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zeroize::Zeroizing;
use zkpnet_base::log;
use zkpnet_circom::R1cs;
use zkpnet_ledger::{
    BlobId, Circuit, CircuitId, Digest, FileRef, Ledger, RulesVersion, Task, UserCircuit, WorkerId,
};
use zkpnet_proof::UserInput;
use zkpnet_proof::circom::{
    COMPILED_BYTES_MAX, Details, InputNames, LoadError, Sources, WitnessCalculator, WitnessError,
    is_witness,
};
use zkpnet_store::named;
use zkpnet_witness::Limits;

/// The coordinator computes the witnesses of circuits with at most this many constraints before it
/// accepts a task. For larger circuits, the worker finds out.
const CHECKED_CONSTRAINTS_MAX: u32 = 1 << 17;
/// The same for the size of the `.r1cs`, because few constraints can have many terms.
const CHECKED_R1CS_BYTES_MAX: u64 = 256 << 20;
/// What a witness generator may use on a coordinator.
const CHECK_LIMITS: Limits = Limits {
    module: COMPILED_BYTES_MAX as usize,
    compilation: Duration::from_secs(20),
    time: Duration::from_secs(5),
    memory: 512 << 20,
    wires: 1 << 20,
};
/// The memory that every loaded circuit is assumed to take, and a compiled generator for each byte
/// of its file.
const CHECKER_BYTES: u64 = 128 << 10;
const COMPILED_PER_BYTE: u64 = 4;
/// Inputs whose check has not begun within this time are refused. Their client may have left.
const CHECK_WAIT: Duration = Duration::from_secs(8);

/// Checks the inputs of one version of a circuit.
pub(super) struct Checker {
    pub(super) circuit: UserCircuit,
    pub(super) usage: Usage,
    details: Details,
    /// `None` for a large circuit, so only the form of its inputs is checked.
    calculator: Option<WitnessCalculator>,
    r1cs: Option<R1cs>,
    /// The inputs of a circuit without a generator. A worker's witness program gets them.
    names: Option<InputNames>,
}

impl CircuitService {
    /// Checks the inputs of a task: JSON, or a finished witness. Also returns the public inputs, as
    /// far as they are known. The outputs come first and may be missing.
    ///
    /// # Errors
    /// Says what is wrong with the inputs, but never a value.
    pub async fn check(
        &self,
        id: &CircuitId,
        inputs: Zeroizing<Vec<u8>>,
    ) -> Result<(UserInput, Vec<Digest>), CircuitError> {
        self.check_for(owner_of(id), id, Arc::new(inputs)).await
    }

    /// Like [`Self::check`], within a party's share of the threads. Waiting inputs are not copied.
    pub(crate) async fn check_for(
        &self,
        party: Party,
        id: &CircuitId,
        inputs: Arc<Zeroizing<Vec<u8>>>,
    ) -> Result<(UserInput, Vec<Digest>), CircuitError> {
        let checker = self.checker(party, id).await?;
        let ask = |ledger: &Ledger| (has_older_workers(ledger), checker.has_program(ledger));
        let (has_older_workers, has_program) = self.raft.with_ledger(ask);
        let check = move || {
            let refused = |error: WitnessError| match error.is_of_system() {
                true => CircuitError::System(error.to_string()),
                false => CircuitError::Inputs {
                    input: error.input().map(str::to_owned),
                    reason: error.to_string(),
                },
            };
            let rewritten = checker.rewritten(&inputs, has_older_workers).map_err(refused)?;
            let inputs = rewritten.as_ref().map_or(inputs.as_slice(), |text| text.as_bytes());
            let public_inputs = checker.check(inputs, has_program).map_err(refused)?;
            Ok((input_for(&checker.circuit, inputs.to_vec()), public_inputs))
        };
        self.checks.acting_for(party).run_soon(CHECK_WAIT, check).await?
    }

    async fn checker(&self, party: Party, id: &CircuitId) -> Result<Arc<Checker>, CircuitError> {
        let is_current = |checker: &Arc<Checker>| {
            self.raft.with_ledger(|ledger| ledger.user_circuit(id) == Some(&checker.circuit))
        };
        let known = self.loaded.borrow().get(id).cloned();
        if let Some(checker) = known.filter(is_current) {
            checker.usage.note();
            return Ok(checker);
        }
        let view = match self.added(id) {
            Some(view) => view,
            // A built-in circuit is added when its first task comes.
            None => match self.acting_for(party).store_built_in(id).await? {
                Some(new) => self.add(new).await?,
                None => return Err(CircuitError::Unknown(id.clone())),
            },
        };
        // Loads of one name take turns, so the first replies may be for other versions.
        for _ in 0..4 {
            let checker = self.loaded_version(view.clone()).await?;
            if checker.circuit == view.circuit || is_current(&checker) {
                return Ok(checker);
            }
        }
        Err(CircuitError::TryAgain("the circuit is being replaced".to_owned()))
    }

    /// Only the actor calls this.
    pub(super) async fn load(&self, view: UserCircuitView) -> Result<Checker, CircuitError> {
        let UserCircuitView { circuit, key, .. } = view;
        let details = details(&circuit).ok_or_else(|| CircuitError::Unknown(circuit.id.clone()))?;
        let names = self.input_names(&circuit, key.as_ref(), &details).await?;
        if !is_small(&circuit, key.as_ref(), &details) {
            return Ok(Checker::new(circuit, details, None, None, names));
        }
        let mut pins = Vec::new();
        for file in circuit.files() {
            pins.push(self.blobs.peers().open(BlobId::file(file.digest)).await?);
        }
        log::info!(circuit = %circuit.id, "loads a circuit to check its inputs");
        let (sources, key) = paths(&self.files, &circuit, key.map(|key| key.proving_key));
        let sources = Sources { compiled: self.compiled.clone(), ..sources };
        let load = move || {
            let checker = Checker::load(sources, circuit, key, details, names);
            pins.iter().try_for_each(zkpnet_store::Pin::confirm)?;
            checker
        };
        self.checks.run(load).await?
    }

    /// The names with which a circuit without a generator takes JSON. `None` if it takes none.
    async fn input_names(
        &self,
        circuit: &UserCircuit,
        key: Option<&Circuit>,
        details: &Details,
    ) -> Result<Option<InputNames>, CircuitError> {
        let (None, Some(sym)) = (circuit.generator, circuit.symbols) else { return Ok(None) };
        let schema = details.description.schema.as_ref();
        if has_r1cs(circuit, key) || schema.is_some_and(|listed| !listed.inputs.is_empty()) {
            return Ok(schema.cloned().map(InputNames::Listed));
        }
        let pin = self.blobs.peers().open(BlobId::file(sym.digest)).await?;
        let description = details.description.clone();
        match self
            .checks
            .run(move || InputNames::from_main(&pin.path().into(), &description))
            .await?
        {
            Err(refusal) if refusal.is_of_system() => Err(refusal.into()),
            // Finished witnesses work without these names.
            read => Ok(read.ok()),
        }
    }
}

/// Binds inputs to this version of a circuit.
pub(super) fn input_for(circuit: &UserCircuit, inputs: Vec<u8>) -> UserInput {
    let digest = |file: FileRef| named(file.digest);
    let (generator, symbols) = (circuit.generator.map(digest), circuit.symbols.map(digest));
    UserInput { constraints: digest(circuit.constraints), generator, symbols, inputs }
}

/// Whether a worker of an earlier release may get the task. It reads fewer spellings of inputs.
fn has_older_workers(ledger: &Ledger) -> bool {
    ledger.rules() < RulesVersion(5) || ledger.workers().any(|it| !it.is_newer())
}

/// Whether the coordinator computes the circuit's witnesses.
pub(super) fn is_small(circuit: &UserCircuit, key: Option<&Circuit>, details: &Details) -> bool {
    details.description.constraints <= CHECKED_CONSTRAINTS_MAX
        && circuit.generator.is_none_or(|wasm| wasm.bytes <= COMPILED_BYTES_MAX)
        && (circuit.constraints.bytes <= CHECKED_R1CS_BYTES_MAX || !has_r1cs(circuit, key))
        && details.wires.is_none_or(|wires| wires <= CHECK_LIMITS.wires)
}

/// Whether a coordinator has checked the witness that this worker should get for the task.
pub(crate) fn is_witness_checked(ledger: &Ledger, task: &Task, worker: &WorkerId) -> bool {
    if task.program().is_some() || replaces_generator(ledger, task, worker) {
        return false;
    }
    // Without files there is no generator: the coordinator has built the witness itself.
    !task.circuit.conventions().has_files
        || ledger.circuit_of(task).is_some_and(|circuit| {
            let key = ledger.key_of(task);
            has_r1cs(circuit, key) && details(circuit).is_some_and(|it| is_small(circuit, key, &it))
        })
}

impl Checker {
    fn new(
        circuit: UserCircuit,
        details: Details,
        calculator: Option<WitnessCalculator>,
        r1cs: Option<R1cs>,
        names: Option<InputNames>,
    ) -> Self {
        let wasm = circuit.generator.filter(|_| calculator.is_some()).map_or(0, |wasm| wasm.bytes);
        let constraints = r1cs.as_ref().map_or(0, |r1cs| {
            let rows = r1cs.matrices.iter().flat_map(|matrix| matrix.rows());
            let rows: usize = rows.map(|row| size_of::<u32>() + size_of_val(row)).sum();
            rows + size_of_val(r1cs.coefficients.as_slice())
        });
        // The details are here in three forms.
        let own = constraints + 3 * circuit.details.len();
        let own = (own + names.as_ref().map_or(0, InputNames::bytes)) as u64;
        let usage =
            Usage::new(owner_of(&circuit.id), CHECKER_BYTES + COMPILED_PER_BYTE * wasm + own);
        Self { circuit, usage, details, calculator, r1cs, names }
    }

    fn load(
        sources: Sources,
        circuit: UserCircuit,
        key: Option<PathBuf>,
        details: Details,
        names: Option<InputNames>,
    ) -> Result<Self, CircuitError> {
        let refused = |refusal: LoadError| match refusal.file {
            _ if refusal.is_of_system() => refusal.into(),
            // An earlier release took the names on trust.
            "sym" => CircuitError::Conflict(format!(
                "{refusal}; add the circuit again with its own .sym, or without one (`--replace`)"
            )),
            _ => CircuitError::TryAgain(refusal.to_string()),
        };
        let (calculator, r1cs) =
            WitnessCalculator::open(sources, key.map(Into::into).as_ref(), CHECK_LIMITS)
                .map_err(refused)?;
        Ok(Self::new(circuit, details, Some(calculator), r1cs, names))
    }

    /// The form in which the inputs are stored, if that is not the one in which they came.
    fn rewritten(
        &self,
        inputs: &[u8],
        has_older_workers: bool,
    ) -> Result<Option<Zeroizing<String>>, WitnessError> {
        let reduced = self
            .calculator
            .as_ref()
            .map(|calculator| calculator.reduced(inputs))
            .transpose()?
            .flatten();
        if !has_older_workers || self.circuit.generator.is_none() {
            return Ok(reduced);
        }
        let inputs = reduced.as_ref().map_or(inputs, |reduced| reduced.as_bytes());
        Ok(self.details.for_any_worker(inputs)?.or(reduced))
    }

    /// Whether JSON goes to a witness program. Without one, a missing `.wasm` is a mistake.
    fn has_program(&self, ledger: &Ledger) -> bool {
        self.names.is_some()
            && ledger.rules() >= RulesVersion::PROGRAMS
            && has_program(ledger, &self.circuit)
    }

    fn check(&self, inputs: &[u8], has_program: bool) -> Result<Vec<Digest>, WitnessError> {
        let for_program = has_program && !is_witness(inputs);
        if let Some(names) = self.names.as_ref().filter(|_| for_program) {
            let known = names.public_inputs(inputs, &self.details.description)?;
            return Ok(known.iter().map(big_endian).collect());
        }
        let Some(calculator) = &self.calculator else {
            let known = self.details.public_inputs(inputs, self.circuit.generator.is_some())?;
            return Ok(known.iter().map(big_endian).collect());
        };
        let witness = calculator.witness(inputs)?;
        if let Some(r1cs) = &self.r1cs {
            calculator.check(r1cs, &witness)?;
        }
        Ok(self.details.signals(&witness)?.iter().map(big_endian).collect())
    }
}
