//! A circuit with its key, from inputs to a verified proof.

use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use thiserror::Error;
use zkpnet_circom::{InputError, Witness};
use zkpnet_export::snarkjs;
use zkpnet_groth16_core::{
    self as groth16, Job, MemoryBound, PhaseTimes, Prover, Shortcuts, Stop, Verifier,
};
use zkpnet_witness::{GeneratorError, Place, stoppable};

use crate::blinding::Blinding;
use crate::description::{Description, WitnessError};
use crate::environment::key_cache_bytes;
use crate::platform::{Fallback, KeyBudget, Offload};
use crate::proof::Proof;
use crate::witness::{Log, WitnessCalculator};

/// A binding reports a wrong value of the variable. In Rust, that only costs speed.
pub(crate) static KEY_BUDGET: LazyLock<KeyBudget> =
    LazyLock::new(|| KeyBudget::new(key_cache_bytes().unwrap_or(0)));

/// A circuit with its key, ready for proofs. Load it once: threads can share it.
pub struct Circuit {
    pub(crate) calculator: WitnessCalculator,
    pub(crate) prover: Arc<Prover>,
    pub(crate) offload: Offload,
    pub(crate) shortcuts: Shortcuts,
}

/// Why no proof was made. No message contains an input or another value of the witness.
#[derive(Debug, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ProveError {
    /// The inputs are wrong, or the generator has failed.
    #[error(transparent)]
    Witness(#[from] WitnessError),
    #[error(
        "the key and the constraints differ: the witness satisfies the .r1cs, but the proof is \
         invalid; the .zkey is stale or damaged"
    )]
    InvalidKey,
    #[error("the proof was given up")]
    Stopped,
    /// Without an `.r1cs`, a wrong witness and a wrong key have the same effect.
    #[error(
        "the proof is invalid: either the witness does not satisfy the circuit, or the key is \
         stale or damaged; an .r1cs would tell which"
    )]
    FalseProof,
}

impl ProveError {
    /// The input that is wrong, if it is a single one. The circuit may lack it.
    #[must_use]
    pub fn input(&self) -> Option<&str> {
        let Self::Witness(error) = self else { return None };
        match error {
            WitnessError::Inputs(InputError::Unknown { name, .. })
            | WitnessError::Generator(GeneratorError::Inputs(InputError::Unknown {
                name, ..
            })) => Some(name),
            _ => error.input(),
        }
    }

    /// If an assertion or one of circom's sanity checks failed: its place, and then those of its
    /// callers. The list is empty if the generator reports none.
    #[must_use]
    pub fn assertion(&self) -> Option<&[Place]> {
        match self {
            Self::Witness(WitnessError::Generator(
                GeneratorError::Assertion(locations) | GeneratorError::SanityCheck(_, locations),
            )) => Some(locations),
            _ => None,
        }
    }
}

impl Circuit {
    /// Proves inputs in JSON, or the content of a `.wtns` file. The proof is verified.
    ///
    /// This blocks, and computes on the current rayon pool.
    ///
    /// # Errors
    /// Fails if the inputs are wrong, or if the key does not belong to the circuit.
    pub fn prove(&self, inputs: impl AsRef<[u8]>) -> Result<Proof, ProveError> {
        self.prove_with(inputs.as_ref(), &Stop::new(), None)
    }

    /// As [`Self::prove`], and passes on the lines of circom's `log()`. Another thread can request
    /// `stop`, which ends a witness generator within a second, and the proof after its phase.
    ///
    /// # Errors
    /// As [`Self::prove`], or [`ProveError::Stopped`].
    pub fn prove_with(
        &self,
        inputs: &[u8],
        stop: &Stop,
        log: Log<'_>,
    ) -> Result<Proof, ProveError> {
        let _running = KEY_BUDGET.begin_proof(&self.prover);
        let elapsed = crate::platform::stopwatch();
        let signal = stop.clone();
        let compute = || self.calculator.witness_logged(inputs, log);
        let witness = match stoppable(move || signal.is_stopped(), compute) {
            Err(WitnessError::Generator(GeneratorError::Stopped)) => Err(ProveError::Stopped),
            witness => witness.map_err(ProveError::from),
        }?;
        let synthesis = elapsed();
        let mut proof = self.prove_anywhere(&witness, Job::new(stop, &elapsed))?;
        proof.times.synthesis = synthesis;
        Ok(proof)
    }

    /// Computes the witness, and makes no proof.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn witness(&self, inputs: impl AsRef<[u8]>) -> Result<Witness, ProveError> {
        Ok(self.calculator.witness(inputs.as_ref())?)
    }

    /// Proves a finished witness. The proof is verified.
    ///
    /// # Errors
    /// As [`Self::prove`].
    pub fn prove_witness(&self, witness: &Witness) -> Result<Proof, ProveError> {
        let _running = KEY_BUDGET.begin_proof(&self.prover);
        self.prove_anywhere(witness, Job::new(&Stop::new(), &|| Duration::ZERO))
    }

    /// Proves on a card where that is faster, and otherwise on the CPU.
    #[doc(hidden)]
    pub fn prove_anywhere(&self, witness: &Witness, job: Job<'_>) -> Result<Proof, ProveError> {
        let job = Job { shortcuts: self.shortcuts, ..job };
        self.prove_on_gpu(witness, job)
            .or_else(|fallback| self.prove_on_cpu(witness, job, fallback))
    }

    /// The circuit's curve, sizes and signals.
    #[must_use]
    pub const fn description(&self) -> &Description {
        self.calculator.description()
    }

    /// The content of snarkjs' `verification_key.json`.
    #[must_use]
    pub fn verification_key_json(&self) -> String {
        snarkjs::verification_key_json(self.verifier().points())
    }
}

// For zkpnet's workers, which plan their memory and can get witnesses from other programs.
#[doc(hidden)]
impl Circuit {
    pub const fn calculator(&self) -> &WitnessCalculator {
        &self.calculator
    }

    pub fn prover(&self) -> &Prover {
        &self.prover
    }

    pub fn verifier(&self) -> &Verifier {
        self.prover.verifier()
    }

    /// The memory that the circuit and its key take.
    pub fn memory_bytes(&self) -> u64 {
        self.prover.key_bytes() + self.calculator.graph_bytes()
    }

    /// The memory that a proof takes besides.
    pub fn proof_bound(&self) -> MemoryBound {
        let bound = self.prover.proof_bound();
        MemoryBound { whole: bound.whole.max(self.calculator.run_bytes()), ..bound }
    }

    /// Frees memory that only makes the least recently used circuit faster. False if none has any.
    pub fn release_spare_memory() -> bool {
        KEY_BUDGET.evict()
    }

    /// False if [`Self::prove_on_gpu`] would certainly decline.
    pub fn may_use_gpu(&self) -> bool {
        self.offload.may_use_gpu()
    }

    /// Needs only one thread. The error goes to [`Self::prove_on_cpu`].
    pub fn prove_on_gpu(&self, witness: &Witness, job: Job<'_>) -> Result<Proof, Fallback> {
        let (proof, times) =
            self.offload.prove(&self.prover, witness, job, || self.blinding(witness))?;
        Ok(self.with_signals(proof, witness, times))
    }

    pub fn prove_on_cpu(
        &self,
        witness: &Witness,
        job: Job<'_>,
        fallback: Fallback,
    ) -> Result<Proof, ProveError> {
        use groth16::ProveError::{InvalidKey, OtherCircuit, Stopped, Unsatisfied};
        let prove =
            |job: Job<'_>| self.prover.prove_with(witness, &mut self.blinding(witness), job);
        let made = self.offload.take_over(fallback, job, prove);
        let (proof, times) = made.map_err(|error| match error {
            Stopped => ProveError::Stopped,
            InvalidKey if self.calculator.has_constraints() => ProveError::InvalidKey,
            InvalidKey => ProveError::FalseProof,
            Unsatisfied { .. } | OtherCircuit => {
                self.calculator.explain(&error, witness, None).into()
            }
        })?;
        Ok(self.with_signals(proof, witness, times))
    }

    pub fn blinding(&self, witness: &Witness) -> Blinding {
        Blinding::new(self.verifier().as_bytes(), witness.values())
    }

    fn with_signals(&self, proof: groth16::Proof, witness: &Witness, times: PhaseTimes) -> Proof {
        let signals = witness.values()[1..=self.verifier().public_signals()].to_vec();
        Proof { proof, signals, times }
    }
}

impl fmt::Debug for Circuit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Circuit").field(self.description()).finish()
    }
}
