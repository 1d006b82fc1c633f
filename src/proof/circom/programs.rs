//! The two steps of a proof that an operator's program can take over: computing the witness, and
//! proving it. Nothing that a program returns is trusted.

use std::fmt::{self, Write as _};
use std::io::{self, Cursor};
use std::path::{Path, PathBuf};

use num_bigint::BigUint;
use thiserror::Error;
use zeroize::Zeroizing;
use zkpnet_circom::{Inputs, Witness};
use zkpnet_export::snarkjs;

use zkpnet_groth16::circom::{Proof, TestKeys, Verifier};
use zkpnet_groth16::{MemoryBound, Stop};
use zkpnet_programs::{Argument, Diagnostic, Ending, Limit, Program, ReadMark, Run};
use zkpnet_prover::blinding::Blinding;
use zkpnet_prover::description::WitnessError;
use zkpnet_prover::files::{LoadError, open_key};
use zkpnet_prover::witness::WitnessCalculator;
use zkpnet_prover::{Loader, ProveError as CircomError};
use zkpnet_witness::stoppable;

/// The default memory of a witness program. A `.wasm` may use as much.
const WITNESS_MEMORY_BYTES: u64 = 2 << 30;
/// The default memory of a prover program: a part for the process, and a part for each byte of the
/// `.zkey`.
const PROVER_MEMORY_BYTES: u64 = 1 << 30;
const PROVER_MEMORY_PER_KEY_BYTE: u64 = 4;
/// More than a `.wtns` has besides its values.
const WITNESS_HEAD_BYTES: u64 = 4096;
/// More than the largest `proof.json`.
const PROOF_BYTES_MAX: u64 = 64 << 10;
/// A witness is in memory as values and as a file, and once more while it is converted.
const WITNESS_COPIES: u64 = 3;
/// The exit code with which any program can say that the inputs are wrong: `EX_DATAERR`.
const WRONG_INPUTS: i32 = 65;
/// `SIGFPE`. circom's C++ generators get it when the inputs lead to an integer division by zero.
const DIVISION_BY_ZERO: i32 = 8;
/// `SIGABRT`, also as a shell reports it. circom's C++ generators end so without their `.dat` file.
/// Their message about that stays in their buffer.
const ABORTED: [Ending; 2] = [Ending::Killed(6), Ending::Exited(128 + 6)];
const DAT_HINT: &str = "; a C++ generator of circom needs its .dat file beside it, as PROGRAM.dat";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Witness,
    Prover,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Witness => "witness program",
            Self::Prover => "prover program",
        })
    }
}

/// Why a program has given no result. The message has nothing that the program wrote.
#[derive(Debug, Error)]
#[error("the {step} {fault}")]
pub struct ProgramError {
    pub step: Step,
    pub fault: Fault,
}

#[derive(Debug, Error)]
pub enum Fault {
    #[error("found that the inputs do not satisfy the circuit: {0}")]
    WrongInputs(&'static str),
    /// It disagrees with the circuit's `.sym` or `.wasm`. A tenant chooses those, so this must not
    /// pause the worker.
    #[error("{0}")]
    Names(&'static str),
    #[error("cannot be run: {0}")]
    NotRun(String),
    #[error("was stopped")]
    Stopped,
    /// It has reached its `time_max` or `memory_bytes_max`, which may be higher on another worker.
    #[error("{0}")]
    Exceeded(Limit),
    /// It has crashed, or its output is wrong. The inputs may be the cause.
    #[error("{0}")]
    Failed(String),
    /// The same, but the inputs cannot be the cause.
    #[error("{how}, without reading its inputs{hint}")]
    Broken { how: String, hint: &'static str },
}

impl From<Ending> for Fault {
    fn from(ending: Ending) -> Self {
        match ending {
            Ending::Exited(code) => Self::Failed(format!("exited with code {code}")),
            Ending::Killed(signal) => Self::Failed(format!("was ended by signal {signal}")),
            Ending::Exceeded(limit @ (Limit::Time(_) | Limit::Memory(_))) => Self::Exceeded(limit),
            Ending::Exceeded(limit) => Self::Failed(limit.to_string()),
            Ending::Stopped => Self::Stopped,
            Ending::NotRun(reason) => Self::NotRun(reason),
        }
    }
}

/// The programs for one circuit.
#[derive(Clone, Copy, Default)]
pub struct Programs<'a> {
    pub witness: Option<&'a Program>,
    pub prover: Option<&'a Program>,
}

impl Programs<'_> {
    /// The most memory that the programs take. They run one after the other.
    pub fn memory_bytes(self, key_bytes: impl FnOnce() -> u64) -> u64 {
        let of_prover = self.prover.map(|program| prover_memory(program, key_bytes()));
        self.witness.map(witness_memory).max(of_prover).unwrap_or(0)
    }

    /// The witness for a client's inputs: the one that it sent, or that of the program, or that of
    /// the circuit's generator.
    pub(crate) fn witness<E: From<CircomError> + From<ProgramError>>(
        self,
        calculator: &WitnessCalculator,
        inputs: &[u8],
        stop: &Stop,
    ) -> Result<Witness, E> {
        let signal = stop.clone();
        stoppable(move || signal.is_stopped(), || self.compute(calculator, inputs, stop))
    }

    fn compute<E: From<CircomError> + From<ProgramError>>(
        self,
        calculator: &WitnessCalculator,
        inputs: &[u8],
        stop: &Stop,
    ) -> Result<Witness, E> {
        let checked = calculator.inputs_for_program(inputs).map_err(CircomError::from)?;
        let Some((program, (inputs, expected))) = self.witness.zip(checked) else {
            return Ok(calculator.witness(inputs).map_err(CircomError::from)?);
        };
        let mut mark = None;
        let witness =
            compute_witness(program, calculator, &inputs, &mut mark, stop).and_then(|witness| {
                let other = || match calculator.knows_its_inputs() {
                    true => Fault::Failed("wrote a witness for other inputs".to_owned()),
                    false => Fault::Names(
                        "wrote a witness for other inputs: a given signal may be no input",
                    ),
                };
                expected.is_in(&witness).then_some(witness).ok_or_else(other)
            });
        let witness = witness.map_err(|fault| match fault {
            Fault::Failed(how) if mark.as_ref().is_some_and(ReadMark::is_unread) => {
                Fault::Broken { how, hint: "" }
            }
            fault => fault,
        });
        Ok(witness.map_err(|fault| ProgramError { step: Step::Witness, fault })?)
    }
}

fn witness_memory(program: &Program) -> u64 {
    program.memory_bytes_max.unwrap_or(WITNESS_MEMORY_BYTES)
}

fn prover_memory(program: &Program, key_bytes: u64) -> u64 {
    program.memory_bytes_max.unwrap_or(PROVER_MEMORY_BYTES + PROVER_MEMORY_PER_KEY_BYTE * key_bytes)
}

/// Sets `mark` on the file of the inputs.
fn compute_witness(
    program: &Program,
    calculator: &WitnessCalculator,
    inputs: &Inputs,
    mark: &mut Option<ReadMark>,
    stop: &Stop,
) -> Result<Witness, Fault> {
    let json = encode(inputs);
    let write = |file: &mut std::fs::File| {
        io::Write::write_all(file, json.as_bytes()).map(|()| *mark = ReadMark::set(file))
    };
    let bytes_max = 32 * u64::from(calculator.wires()) + WITNESS_HEAD_BYTES;
    let run = Run {
        arguments: vec![
            ("input.json", Argument::Input(Box::new(write))),
            ("witness.wtns", Argument::Result { bytes_max }),
        ],
        memory_bytes_max: witness_memory(program),
        threads: rayon::current_num_threads(),
    };
    let file = program.run(run, &|| stop.is_stopped()).map_err(|failure| {
        Fault::WrongInputs(match (failure.ending, failure.diagnostic) {
            (Ending::Exited(_) | Ending::Killed(_), Some(Diagnostic::Assertion)) => {
                "an assertion failed"
            }
            (Ending::Exited(_) | Ending::Killed(_), Some(Diagnostic::Index)) => {
                "an index is out of bounds"
            }
            (Ending::Exited(_) | Ending::Killed(_), Some(Diagnostic::Names))
                if !calculator.knows_its_inputs() =>
            {
                "an input is missing, unknown, or of the wrong size"
            }
            (Ending::Exited(_) | Ending::Killed(_), Some(Diagnostic::Names)) => {
                return Fault::Names("expects other inputs than the circuit's files name");
            }
            (Ending::Exited(WRONG_INPUTS), _) => "it refused them",
            (Ending::Exited(_) | Ending::Killed(_), Some(Diagnostic::Divisor))
            | (Ending::Killed(DIVISION_BY_ZERO), _) => "they lead to a division by zero",
            (ending, _)
                if ABORTED.contains(&ending) && mark.as_ref().is_some_and(ReadMark::is_unread) =>
            {
                return Fault::Broken { how: Fault::from(ending).to_string(), hint: DAT_HINT };
            }
            (ending, _) => return ending.into(),
        })
    })?;
    let witness = Witness::read(Cursor::new(file.as_slice()));
    let witness = witness.map_err(|_| Fault::Failed("wrote no valid .wtns file".to_owned()))?;
    match calculator.signals(&witness) {
        Ok(_) => Ok(witness),
        Err(WitnessError::OtherCurve(mismatch)) => {
            Err(Fault::Failed(format!("wrote a witness that {}", mismatch.predicate())))
        }
        Err(_) => Err(Fault::Failed("wrote a witness for another circuit".to_owned())),
    }
}

/// Writes the inputs as flat arrays of decimal strings. circom's C++ generators round bare numbers,
/// and refuse negative ones in strings.
fn encode(inputs: &Inputs) -> Zeroizing<String> {
    let mut json = Zeroizing::new(String::from("{"));
    // Writing to a `String` cannot fail.
    for (position, (name, values)) in inputs.signals().enumerate() {
        let comma = if position == 0 { "" } else { "," };
        let (open, close) = if values.len() == 1 { ("", "") } else { ("[", "]") };
        let _ = write!(json, "{comma}{}:{open}", serde_json::Value::from(name));
        for (position, value) in values.iter().enumerate() {
            let comma = if position == 0 { "" } else { "," };
            let _ = write!(json, "{comma}\"{}\"", BigUint::from_bytes_le(value));
        }
        json.push_str(close);
    }
    json.push('}');
    json
}

/// A user's circuit whose proofs a program makes.
pub struct ExternalProver {
    calculator: WitnessCalculator,
    verifier: Verifier,
    key: PathBuf,
    key_bytes: u64,
}

impl ExternalProver {
    /// Reads only the verifying key from the `.zkey`, which a coordinator has checked.
    pub(crate) fn open(loader: Loader, key: &Path) -> Result<Self, LoadError> {
        let verifier = Verifier::from_zkey_with(&mut open_key(key)?, TestKeys::Allow);
        let verifier = verifier.map_err(|error| LoadError::from_key(&error))?;
        let calculator = loader.witness_calculator()?;
        let unreadable = |error| LoadError::from_system("zkey", error);
        let key_bytes = key.metadata().map_err(unreadable)?.len();
        Ok(Self {
            calculator,
            verifier,
            key: std::path::absolute(key).map_err(unreadable)?,
            key_bytes,
        })
    }

    pub(crate) const fn calculator(&self) -> &WitnessCalculator {
        &self.calculator
    }

    /// About the memory that the circuit takes. It is never 0, so that the cache stays bounded.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let of_generator = self.calculator.graph_bytes() + self.calculator.run_bytes();
        self.verifier.as_bytes().len() as u64 + of_generator.max(1 << 20)
    }

    /// The memory that a proof takes besides, without the program's own.
    pub(crate) fn proof_bound(&self) -> MemoryBound {
        let witness = WITNESS_COPIES * 32 * u64::from(self.calculator.wires());
        MemoryBound { whole: witness.max(self.calculator.run_bytes()), each_thread: 0 }
    }

    /// Runs the program, re-randomises its proof, and verifies that with the public signals of the
    /// witness. Those that the program writes are not read. Returns the proof and the signals.
    pub(crate) fn prove<E: From<CircomError> + From<ProgramError>>(
        &self,
        program: Option<&Program>,
        witness: Witness,
        stop: &Stop,
    ) -> Result<Vec<u8>, E> {
        let signals = self.calculator.signals(&witness).map_err(CircomError::Witness)?.to_vec();
        let program = program.ok_or_else(|| Fault::NotRun("there is none".to_owned()));
        let mut blinding = Blinding::new(self.verifier.as_bytes(), witness.values());
        let proof =
            program.and_then(|program| self.run(program, witness, stop)).and_then(|proof| {
                let verified = self.verifier.rerandomized(&proof, &signals, &mut blinding);
                verified
                    .ok_or_else(|| Fault::Failed("wrote a proof that does not verify".to_owned()))
            });
        let proof = proof.map_err(|fault| ProgramError { step: Step::Prover, fault })?;
        Ok([proof.as_bytes(), signals.as_flattened()].concat())
    }

    fn run(&self, program: &Program, witness: Witness, stop: &Stop) -> Result<Proof, Fault> {
        let write = move |file: &mut std::fs::File| witness.write(file);
        let run = Run {
            arguments: vec![
                ("circuit.zkey", Argument::File(&self.key)),
                ("witness.wtns", Argument::Input(Box::new(write))),
                ("proof.json", Argument::Result { bytes_max: PROOF_BYTES_MAX }),
                ("public.json", Argument::Ignored),
            ],
            memory_bytes_max: prover_memory(program, self.key_bytes),
            threads: rayon::current_num_threads(),
        };
        let file = program.run(run, &|| stop.is_stopped()).map_err(|failure| failure.ending)?;
        // Some versions of rapidsnark write their whole buffer, with the zeros after the text.
        let text = file.split(|byte| *byte == 0).next().unwrap_or_default();
        let points = snarkjs::read_proof_on(text, self.verifier.curve()).ok();
        let proof = points.and_then(|points| Proof::from_points(&points).ok());
        proof.ok_or_else(|| Fault::Failed("wrote no valid proof.json".to_owned()))
    }
}
