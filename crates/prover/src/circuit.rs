//! A user's circuit with its key, from inputs to a verified proof. Workers and the commands without
//! a service both prove with it.

use std::io::{Read, Seek};
use std::path::Path;
use std::time::Duration;

use rand_core::OsRng;
use thiserror::Error;
use zkpnet_circom::{Witness, Zkey};
use zkpnet_witness::Limits;

use super::description::{Description, WitnessError};
use super::files::{CircuitPaths, FileRefused, Refusal, Sources, open_key};
use super::witness::{GENERATOR_LIMITS, Log, WitnessMaker};
use zkpnet_groth16::circom::{PointChecks, ProveError, Prover, TestKeys, Verifier};
use zkpnet_groth16::{MemoryBound, PhaseTimes, Stop};

/// A user's circuit with its key, ready for proofs.
pub struct CircomProver {
    maker: WitnessMaker,
    prover: Prover,
}

/// A proof with its public signals.
pub struct CircomProof {
    /// The canonical encoding.
    pub proof: Vec<u8>,
    /// Little-endian.
    pub signals: Vec<[u8; 32]>,
    pub times: PhaseTimes,
}

/// Why no proof was made.
#[derive(Debug, Error)]
pub enum CircomError {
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

impl CircomProver {
    /// Loads a circuit and its key.
    ///
    /// # Errors
    /// Names the file that cannot be used.
    pub fn load(paths: CircuitPaths, key: &Path, checks: PointChecks) -> Result<Self, FileRefused> {
        Ok(Self::open(paths.into(), key, checks, TestKeys::Refuse, GENERATOR_LIMITS)?)
    }

    /// Loads a key, and the other files that its circuit has.
    pub fn open(
        sources: Sources,
        key: &Path,
        checks: PointChecks,
        test_keys: TestKeys,
        limits: Limits,
    ) -> Result<Self, Refusal> {
        let maker = || WitnessMaker::without_constraints(sources, key, limits);
        // A key of another kind is named before anything is compiled.
        Self::open_file(open_key(key)?, maker, checks, test_keys)
    }

    pub fn open_file(
        file: Zkey<impl Read + Seek>,
        maker: impl FnOnce() -> Result<WitnessMaker, Refusal>,
        checks: PointChecks,
        test_keys: TestKeys,
    ) -> Result<Self, Refusal> {
        let mut maker = maker()?;
        let r1cs = maker.read_constraints()?;
        let prover = Prover::open(r1cs.as_ref(), file, checks, test_keys);
        let prover = prover.map_err(|error| Refusal::of_key(&error))?;
        maker.set_constraints(prover.constraints());
        Ok(Self { maker, prover })
    }

    #[must_use]
    pub const fn description(&self) -> &Description {
        self.maker.description()
    }

    #[must_use]
    pub const fn verifier(&self) -> &Verifier {
        self.prover.verifier()
    }

    /// The memory that the circuit and its key take.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.prover.key_bytes()
    }

    /// The memory that a proof takes besides.
    #[must_use]
    pub fn proof_bound(&self) -> MemoryBound {
        let bound = self.prover.proof_bound();
        MemoryBound { whole: bound.whole.max(self.maker.run_bytes()), ..bound }
    }

    /// Computes the witness and proves it. The proof is verified before it is returned.
    ///
    /// # Errors
    /// Fails if the inputs are wrong, or if `stop` was requested.
    pub fn prove(
        &self,
        inputs: &[u8],
        stop: &Stop,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Result<CircomProof, CircomError> {
        self.prove_logged(inputs, None, stop, clock)
    }

    /// As [`Self::prove`], and passes on the lines of circom's `log()`.
    pub fn prove_logged(
        &self,
        inputs: &[u8],
        log: Log<'_>,
        stop: &Stop,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Result<CircomProof, CircomError> {
        let began = clock();
        let witness = self.maker.witness_logged(inputs, log)?;
        let synthesis = clock().saturating_sub(began);
        let made = self.prove_witness(&witness, &MemoryBound::ANY, stop, clock)?;
        Ok(CircomProof { times: PhaseTimes { synthesis, ..made.times }, ..made })
    }

    pub const fn maker(&self) -> &WitnessMaker {
        &self.maker
    }

    /// Proves within an earlier result of [`Self::proof_bound`].
    pub fn prove_witness(
        &self,
        witness: &Witness,
        within: &MemoryBound,
        stop: &Stop,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Result<CircomProof, CircomError> {
        let made = self.prover.prove_within(witness, &mut OsRng, within, stop, clock);
        let (proof, times) = made.map_err(|error| match error {
            ProveError::Stopped => CircomError::Stopped,
            ProveError::InvalidKey if self.maker.has_constraints() => CircomError::InvalidKey,
            ProveError::InvalidKey => CircomError::FalseProof,
            ProveError::Unsatisfied { .. } | ProveError::OtherCircuit => {
                self.maker.explain(&error, None).into()
            }
        })?;
        let signals = witness.values()[1..=self.verifier().public_signals()].to_vec();
        Ok(CircomProof { proof: proof.as_bytes().to_vec(), signals, times })
    }
}
