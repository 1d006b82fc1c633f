//! The one prover behind the types of bellman: it takes circuits, and returns bellman's proofs.
//!
//! Before it is blinded, the proof is byte for byte the one that bellman makes with `r = s =
//! 0`. A key without the points that the circuit needs is rejected. So is a witness that breaks a
//! constraint, because its proof would be false. The error names the constraint.

use std::time::Duration;

use bellman::{Circuit, SynthesisError};
use bellman_groth16::{Parameters, Proof};
use blstrs::{Bls12, Scalar};
use rand_core::CryptoRng;
use thiserror::Error;
use zkpnet_algebra::{Instructions, MemoryBound};
use zkpnet_circom::Witness;
use zkpnet_groth16_core as groth16;
use zkpnet_groth16_core::curves::Points;
use zkpnet_groth16_core::progress::Stop;
use zkpnet_groth16_core::proving_key::{Clock, PhaseTimes, timed};

use crate::constraints::name_of;
use crate::key::{self, PrepareError};
use crate::matrices::Matrices;
use crate::reference_verifier::read_points;
use crate::witness::{AssignError, Assignment};

/// Why no proof was made.
#[derive(Debug, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ProveError {
    /// The witness breaks a constraint, so its proof would be false.
    #[error("the witness does not satisfy constraint {constraint}")]
    Unsatisfied {
        /// Name of the first constraint that fails.
        constraint: String,
    },
    /// The circuit could not compute a variable's value.
    #[error("the witness cannot be computed")]
    Synthesis(#[from] SynthesisError),
    /// The circuit's variables differ from those of the circuit for which the key was prepared.
    /// Or the finished proof is invalid, so the key's points are not those of the circuit.
    #[error("the circuit is not the one for which the key was prepared, or the key is damaged")]
    OtherCircuit,
    /// The caller cancelled the proof with [`Stop`].
    #[error("the proof was given up")]
    Stopped,
}

/// The key of one circuit, prepared for proving.
pub struct Prover {
    prover: groth16::Prover,
    /// No proof is valid if the verifying key has an invalid point.
    has_valid_verifying_key: bool,
}

/// A proof, with its public inputs and the time it took.
#[expect(clippy::exhaustive_structs)]
pub struct Proven {
    /// The proof.
    pub proof: Proof<Bls12>,
    /// The public inputs of the proof, without the constant 1.
    pub public_inputs: Vec<Scalar>,
    /// The time of each phase.
    pub times: PhaseTimes,
}

impl Prover {
    /// Prepares a key: records the circuit's constraints and converts the points to the form that
    /// the sums need.
    ///
    /// # Errors
    /// If the circuit is too large or states no constraints, or if the key is for another circuit.
    pub fn new<C: Circuit<Scalar>>(
        blank: C,
        parameters: &Parameters<Bls12>,
    ) -> Result<Prover, PrepareError> {
        Self::with_instructions(blank, parameters, Instructions::Best)
    }

    /// As [`Prover::new`], with the given instructions. They change the time of a proof and nothing
    /// else.
    ///
    /// # Errors
    /// As [`Prover::new`].
    pub fn with_instructions<C: Circuit<Scalar>>(
        blank: C,
        parameters: &Parameters<Bls12>,
        instructions: Instructions,
    ) -> Result<Prover, PrepareError> {
        let matrices = Matrices::from_circuit(blank)?.ok_or(PrepareError::TooLarge)?;
        let prover = key::load(matrices, parameters, instructions)?;
        let has_valid_verifying_key = read_points::<Bls12>(prover.verifier().as_bytes()).is_ok();
        Ok(Prover { prover, has_valid_verifying_key })
    }

    /// For zkpnet's workers, which check the verifying key themselves.
    #[doc(hidden)]
    pub fn into_inner(self) -> groth16::Prover {
        self.prover
    }

    /// Proves that the circuit's witness satisfies its constraints, and checks the proof as any
    /// verifier would. `rng` alone blinds the proof, and must never repeat itself.
    ///
    /// # Errors
    /// If the witness breaks a constraint or cannot be computed, if the circuit is not the key's,
    /// or if the proof was cancelled.
    pub fn prove<C: Circuit<Scalar> + Clone>(
        &self,
        circuit: C,
        rng: &mut impl CryptoRng,
        stop: &Stop,
    ) -> Result<Proof<Bls12>, ProveError> {
        self.prove_timed(circuit, rng, stop, &|| Duration::ZERO).map(|proven| proven.proof)
    }

    /// As [`Prover::prove`], and returns the public inputs and the time of each phase as well.
    ///
    /// # Errors
    /// As [`Prover::prove`].
    pub fn prove_timed<C: Circuit<Scalar> + Clone>(
        &self,
        circuit: C,
        rng: &mut impl CryptoRng,
        stop: &Stop,
        clock: Clock<'_>,
    ) -> Result<Proven, ProveError> {
        self.prove_within(circuit, rng, &MemoryBound::ANY, stop, clock)
    }

    /// As [`Prover::prove_timed`], but uses no more memory than `within`, an earlier result of
    /// [`Prover::proof_bound`]. If tables made since then would need more, the proof uses no
    /// tables.
    ///
    /// # Errors
    /// As [`Prover::prove`].
    pub fn prove_within<C: Circuit<Scalar> + Clone>(
        &self,
        circuit: C,
        rng: &mut impl CryptoRng,
        within: &MemoryBound,
        stop: &Stop,
        clock: Clock<'_>,
    ) -> Result<Proven, ProveError> {
        if stop.is_stopped() {
            return Err(ProveError::Stopped);
        }
        if !self.has_valid_verifying_key {
            return Err(ProveError::OtherCircuit);
        }
        let mut synthesis = Duration::ZERO;
        let (witness, public_inputs) =
            timed(clock, &mut synthesis, || assign(circuit.clone(), &self.prover))?;
        match self.prover.prove_within(&witness, rng, within, stop, clock) {
            Ok((proof, times)) => {
                let Points { a, b, c } = proof.in_blstrs().ok_or(ProveError::OtherCircuit)?;
                let times = PhaseTimes { synthesis, ..times };
                Ok(Proven { proof: Proof { a, b, c }, public_inputs, times })
            }
            Err(groth16::ProveError::Unsatisfied { constraint }) => {
                Err(ProveError::Unsatisfied { constraint: name_of(&circuit, constraint)? })
            }
            Err(groth16::ProveError::Stopped) => Err(ProveError::Stopped),
            Err(groth16::ProveError::InvalidKey | groth16::ProveError::OtherCircuit) => {
                Err(ProveError::OtherCircuit)
            }
        }
    }

    /// Computes tables of multiples of the key's points, of at most `bytes_max` bytes. They make
    /// later proofs cheaper. This takes as long as some proofs do. Proofs that run meanwhile
    /// continue with the tables they have. The points come from the prover, so `parameters` is not
    /// read.
    pub fn make_tables(&self, parameters: &Parameters<Bls12>, bytes_max: u64) {
        self.make_tables_in_pieces(parameters, bytes_max, &|| {});
    }

    /// As [`Prover::make_tables`], and calls `pause` after every few milliseconds of a thread's
    /// work.
    pub fn make_tables_in_pieces(
        &self,
        _parameters: &Parameters<Bls12>,
        bytes_max: u64,
        pause: &dyn Fn(),
    ) {
        self.prover.make_tables(bytes_max, pause);
    }

    /// Size in bytes of the tables that [`Prover::make_tables`] would make.
    pub fn tables_bytes_for(&self, bytes_max: u64) -> u64 {
        self.prover.tables_bytes_for(bytes_max)
    }

    /// Drops the tables. Running proofs keep them until they end.
    pub fn drop_tables(&self) {
        self.prover.drop_tables();
    }

    /// An upper bound of the memory that one proof takes in addition to the key. It holds with the
    /// current tables and without tables.
    pub fn proof_bound(&self) -> MemoryBound {
        self.prover.proof_bound()
    }

    /// Memory that the key takes, in bytes, including its tables.
    pub fn key_bytes(&self) -> u64 {
        self.prover.key_bytes()
    }

    /// The part of [`Prover::key_bytes`] that the tables take.
    pub fn tables_bytes(&self) -> u64 {
        self.prover.tables_bytes()
    }
}

/// The witness of a circuit for this key, and its public inputs.
fn assign(
    circuit: impl Circuit<Scalar>,
    key: &groth16::Prover,
) -> Result<(Witness, Vec<Scalar>), ProveError> {
    let inputs = key.verifier().public_signals() + 1;
    let assigned = Assignment::from_circuit(circuit, inputs, key.shape().wires - inputs);
    let assignment = assigned.map_err(|error| match error {
        AssignError::Synthesis(source) => ProveError::Synthesis(source),
        AssignError::OtherCircuit => ProveError::OtherCircuit,
    })?;
    let witness = assignment.to_witness().ok_or(ProveError::OtherCircuit)?;
    Ok((witness, assignment.public()[1..].to_vec()))
}

/// For zkpnet's workers, which compute a witness before they take the threads for its proof.
#[doc(hidden)]
pub fn witness_of(
    circuit: impl Circuit<Scalar>,
    key: &groth16::Prover,
) -> Result<Witness, ProveError> {
    assign(circuit, key).map(|(witness, _)| witness)
}

#[cfg(test)]
mod tests;
