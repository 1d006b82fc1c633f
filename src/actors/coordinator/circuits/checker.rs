//! A version of a circuit that is loaded to check inputs.

use super::costs::Costs;
use super::plan::{CHECK_LIMITS, Plan, Size};
use super::programs::{UNLISTED, has_program, listed};
use super::views::{details, has_r1cs};
use super::{AddOptions, Step};
use super::{CircuitError, CircuitService, UserCircuitView, big_endian, owner_of, paths};
use crate::runtime::{QuotaOwner, Usage};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_circom::{R1cs, Witness};
use zkpnet_ledger::{BlobId, Checked, Circuit, CircuitId, Digest, FileRef, Ledger, UserCircuit};
use zkpnet_proof::UserInput;
use zkpnet_proof::circom::{
    Details, InputNames, LoadError, Sources, WitnessCalculator, WitnessError, is_witness,
};

/// The memory that every loaded circuit is assumed to take, and a compiled generator for each byte
/// of its file.
const CHECKER_BYTES: u64 = 128 << 10;
const COMPILED_PER_BYTE: u64 = 4;

/// Checks the inputs of one version of a circuit.
pub(super) struct Checker {
    pub(super) circuit: UserCircuit,
    pub(super) usage: Usage,
    pub(super) costs: Mutex<Costs>,
    details: Details,
    size: Size,
    /// `None` if only the form of inputs was checked when the circuit was loaded.
    calculator: Option<WitnessCalculator>,
    r1cs: Option<R1cs>,
    /// The inputs of a circuit without a generator. A worker's witness program gets them.
    names: Option<InputNames>,
}

/// Inputs that are fit for a task.
pub(crate) struct CheckedInputs {
    pub(crate) input: UserInput,
    /// As far as they are known. The outputs come first, and may be missing.
    pub(crate) public_inputs: Vec<Digest>,
    pub(crate) checked: Checked,
    /// The witness, if the check has computed it from JSON.
    pub(crate) witness: Option<Witness>,
}

impl CircuitService {
    /// The circuit's current version, with all that its plan needs.
    pub(super) async fn checker(
        &self,
        quota_owner: QuotaOwner,
        id: &CircuitId,
    ) -> Result<Arc<Checker>, CircuitError> {
        let is_current = |checker: &Checker| {
            self.raft.with_ledger(|ledger| ledger.user_circuit(id) == Some(&checker.circuit))
        };
        let known = self.loaded.borrow().get(id).cloned();
        if let Some(checker) = known.filter(|checker| is_current(checker) && self.suffices(checker))
        {
            checker.usage.note();
            return Ok(checker);
        }
        let view = match self.added(id) {
            Some(view) => view,
            // A built-in circuit is added when its first task comes.
            None => match self.acting_for(quota_owner).store_built_in(id).await? {
                Some(new) => match self.add(new, AddOptions::default(), Duration::MAX).await? {
                    Step::Done(view) => view,
                    Step::Running(_) => {
                        return Err(CircuitError::TryAgain(
                            "the circuit is still being checked".to_owned(),
                        ));
                    }
                },
                None => return Err(CircuitError::Unknown(id.clone())),
            },
        };
        // Loads of one name take turns, so the first replies may be for other versions.
        for _ in 0..4 {
            let checker = self.loaded_version(view.clone()).await?;
            if (checker.circuit == view.circuit || is_current(&checker)) && self.suffices(&checker)
            {
                return Ok(checker);
            }
        }
        Err(CircuitError::TryAgain("the circuit is being replaced".to_owned()))
    }

    pub(super) fn plan_of(&self, checker: &Checker) -> Plan {
        let Checker { circuit, details, size, calculator, .. } = checker;
        // A built-in generator takes forms of inputs that nothing else reads.
        if circuit.generator.is_some()
            && calculator.as_ref().is_some_and(|calculator| calculator.input_field().is_none())
        {
            return Plan::Always;
        }
        self.raft.with_ledger(|ledger| self.plan(ledger, circuit, details, *size))
    }

    pub(super) fn suffices(&self, checker: &Checker) -> bool {
        checker.calculator.is_some() || self.plan_of(checker) == Plan::Form
    }

    /// Whether JSON goes to a witness program. Without one, a missing `.wasm` is a mistake.
    pub(super) fn has_program(&self, checker: &Checker) -> bool {
        checker.names.is_some()
            && checker.circuit.generator.is_none()
            && self.raft.with_ledger(|ledger| has_program(ledger, &checker.circuit))
    }

    /// Refuses JSON with which a witness program's result could not be compared.
    pub(super) fn require_known_inputs(
        &self,
        checker: &Checker,
        inputs: &[u8],
    ) -> Result<(), CircuitError> {
        let is_unknown = matches!(checker.names, Some(InputNames::Unknown | InputNames::OfMain(_)));
        let waits = |ledger: &Ledger| has_program(ledger, &checker.circuit);
        if is_unknown && !is_witness(inputs) && self.raft.with_ledger(waits) {
            return Err(CircuitError::Inputs { input: None, reason: UNLISTED.to_owned() });
        }
        Ok(())
    }

    /// Only the actor calls this.
    pub(super) async fn load(&self, view: UserCircuitView) -> Result<Checker, CircuitError> {
        let UserCircuitView { circuit, key, .. } = view;
        let details = details(&circuit).ok_or_else(|| CircuitError::Unknown(circuit.id.clone()))?;
        let names = self.input_names(&circuit, key.as_ref(), &details).await?;
        let size = Size::of(&circuit, key.as_ref(), &details);
        let may_be_built_in =
            size == Size::Small && circuit.generator.is_some() && details.layout.is_none();
        let usage = Usage::new(owner_of(&circuit.id), 0);
        let costs = Mutex::default();
        let calculator = None;
        let r1cs = None;
        let checker = Checker { circuit, usage, costs, details, size, calculator, r1cs, names };
        if self.suffices(&checker) && !may_be_built_in {
            return Ok(checker.measured());
        }
        let circuit = &checker.circuit;
        let mut pins = Vec::new();
        for file in circuit.files() {
            pins.push(self.blobs.peers().open(BlobId::file(file.digest)).await?);
        }
        tracing::info!(circuit = %circuit.id, "loads a circuit to check its inputs");
        let (sources, key) = paths(&self.files, circuit, key.map(|key| key.proving_key));
        let sources = Sources { compiled: self.compiled.clone(), ..sources };
        let load = move || {
            let checker = checker.with_calculator(sources, key);
            pins.iter().try_for_each(zkpnet_store::Pin::confirm)?;
            checker.map(Checker::measured)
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
        let sym = match (circuit.generator, circuit.symbols) {
            (Some(_), _) => return Ok(None),
            (None, None) => {
                let names = listed(details).cloned();
                return Ok(Some(names.map_or(InputNames::Unknown, InputNames::Listed)));
            }
            (None, Some(sym)) => sym,
        };
        let schema = details.description.schema.as_ref();
        if has_r1cs(circuit, key) || listed(details).is_some() {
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
    let digest = |file: FileRef| file.digest;
    let generator = circuit.generator.map(digest);
    let symbols = circuit.symbols.map(digest);
    UserInput { constraints: digest(circuit.constraints), generator, symbols, inputs }
}

impl Checker {
    fn measured(self) -> Self {
        let generator = self.circuit.generator.filter(|_| self.calculator.is_some());
        let constraints = self.r1cs.as_ref().map_or(0, |r1cs| {
            let rows = r1cs.matrices.iter().flat_map(|matrix| matrix.rows());
            let rows: usize = rows.map(|row| size_of::<u32>() + size_of_val(row)).sum();
            rows + size_of_val(r1cs.coefficients.as_slice())
        });
        // The details are here in three forms.
        let own = constraints + 3 * self.circuit.details.len();
        let own = (own + self.names.as_ref().map_or(0, InputNames::bytes)) as u64;
        let compiled = COMPILED_PER_BYTE * generator.map_or(0, |file| file.bytes);
        let graph = self.calculator.as_ref().map_or(0, WitnessCalculator::graph_bytes);
        let bytes = CHECKER_BYTES + compiled.max(graph) + own;
        Self { usage: Usage::new(owner_of(&self.circuit.id), bytes), ..self }
    }

    fn with_calculator(self, sources: Sources, key: Option<PathBuf>) -> Result<Self, CircuitError> {
        let refused = |refusal: LoadError| match refusal.file {
            _ if refusal.is_of_system() => refusal.into(),
            // A stored circuit's names may never have been checked.
            "sym" => CircuitError::Conflict(format!(
                "{refusal}; add the circuit again with its own .sym, or without one (`--replace`)"
            )),
            _ => CircuitError::TryAgain(refusal.to_string()),
        };
        let key = key.map(Into::into);
        let opened = match self.size {
            Size::Small => WitnessCalculator::open(sources, key.as_ref(), CHECK_LIMITS),
            _ => WitnessCalculator::for_inputs(sources, key.as_ref(), CHECK_LIMITS)
                .map(|calculator| (calculator, None)),
        };
        let (calculator, r1cs) = opened.map_err(refused)?;
        Ok(Self { calculator: Some(calculator), r1cs, ..self })
    }

    /// Checks the form of the inputs. With `computes`, this also computes and checks the witness.
    pub(super) fn check(
        &self,
        inputs: &[u8],
        has_program: bool,
        computes: bool,
    ) -> Result<CheckedInputs, WitnessError> {
        let reduced = self.calculator.as_ref().map(|calculator| calculator.reduced(inputs));
        let rewritten = reduced.transpose()?.flatten();
        let inputs = rewritten.as_ref().map_or(inputs, |text| text.as_bytes());
        let names = self.names.as_ref().filter(|_| has_program && !is_witness(inputs));
        let mut checked = Checked::Signals;
        let mut computed = None;
        let known = match (names, self.calculator.as_ref().filter(|_| computes)) {
            (Some(names), _) => names.public_inputs(inputs, &self.details.description)?,
            (None, None) => self.details.public_inputs(inputs, self.circuit.generator.is_some())?,
            (None, Some(calculator)) => {
                let witness = calculator.witness(inputs)?;
                if let Some(r1cs) = &self.r1cs {
                    calculator.check(r1cs, &witness)?;
                    checked = Checked::Witness;
                }
                let signals = self.details.signals(&witness)?.to_vec();
                computed = (!is_witness(inputs)).then_some(witness);
                signals
            }
        };
        if known.len() < self.details.description.public_signals as usize {
            checked = Checked::Form;
        }
        let public_inputs = known.iter().map(big_endian).collect();
        Ok(CheckedInputs {
            input: input_for(&self.circuit, inputs.to_vec()),
            public_inputs,
            checked,
            witness: computed,
        })
    }

    /// Runs the generator, and tells only whether it has found a witness.
    pub(super) fn try_inputs(&self, inputs: &[u8]) -> bool {
        self.calculator.as_ref().is_some_and(|calculator| calculator.witness(inputs).is_ok())
    }
}
