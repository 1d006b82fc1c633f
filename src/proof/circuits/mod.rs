//! The private input of a task, and the circuit of the catalogue that it belongs to.
//!
//! An input that no circuit accepts is rejected before any expensive work. A witness is secret. Its
//! `Debug` output is redacted, and it is wiped on drop.

use bellman::{Circuit, ConstraintSystem, SynthesisError};
use serde::{Deserialize, Serialize};
use std::fmt;
use thiserror::Error;
use zeroize::{Zeroize, ZeroizeOnDrop};
use zkpnet_builtin::catalog::{self, CircuitKind, CircuitSpec};
use zkpnet_builtin::merkle::{self, MerkleError};
use zkpnet_builtin::merkle_poseidon::MerklePoseidon;
use zkpnet_builtin::{Bytes32, MerkleWitness};
use zkpnet_ledger::Digest;
use zkpnet_poseidon::ProofField;

/// The private input of a task. There is one variant for each kind of circuit.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Zeroize, ZeroizeOnDrop)]
#[serde(rename_all = "snake_case")]
pub enum CircuitInput {
    /// For `merkle-poseidon-<depth>`.
    MerklePoseidon(MerkleWitness),
    /// For a circuit that a user added.
    User(UserInput),
}

/// A client's inputs for a circuit that a user added, with the digests of the circuit's files. The
/// files cannot change while a task needs them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Zeroize, ZeroizeOnDrop)]
#[serde(deny_unknown_fields)]
pub struct UserInput {
    #[zeroize(skip)]
    pub constraints: Digest,
    #[zeroize(skip)]
    pub generator: Option<Digest>,
    #[zeroize(skip)]
    pub symbols: Option<Digest>,
    /// JSON, or a finished witness.
    pub inputs: Vec<u8>,
}

/// Why a circuit rejects an input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum InputError {
    #[error(transparent)]
    Merkle(#[from] MerkleError),
    #[error("a path of {len} elements does not fit {circuit}, which has {depth} levels")]
    PathExceedsDepth { len: usize, circuit: &'static str, depth: u32 },
    #[error("the input is for a circuit that a user added")]
    ForUserCircuit,
}

impl CircuitInput {
    /// The public inputs of the proof, in the order of the circuit.
    pub fn public_inputs(&self) -> Result<Vec<Bytes32>, InputError> {
        match self {
            CircuitInput::MerklePoseidon(witness) => Ok(vec![witness.root()?]),
            CircuitInput::User(_) => Err(InputError::ForUserCircuit),
        }
    }

    /// Checks that `circuit` accepts this input. This does not hash anything.
    pub fn check(&self, circuit: &CircuitSpec) -> Result<(), InputError> {
        match (self, circuit.kind) {
            (CircuitInput::MerklePoseidon(witness), CircuitKind::MerkleProof) => {
                merkle::parse_path::<blstrs::Scalar>(witness.index, &witness.path)?;
                let len = witness.path.len();
                let depth = circuit.depth;
                if len > depth as usize {
                    return Err(InputError::PathExceedsDepth { len, circuit: circuit.name, depth });
                }
                Ok(())
            }
            (CircuitInput::User(_), _) => Err(InputError::ForUserCircuit),
        }
    }

    /// The smallest circuit that can prove this input, if there is one.
    pub fn smallest_circuit(&self) -> Option<&'static CircuitSpec> {
        match self {
            CircuitInput::MerklePoseidon(witness) => {
                catalog::smallest_depth_for(witness.path.len())
            }
            CircuitInput::User(_) => None,
        }
    }
}

impl fmt::Debug for CircuitInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CircuitInput::MerklePoseidon(_) => f.write_str("MerklePoseidon(redacted)"),
            CircuitInput::User(_) => f.write_str("User(redacted)"),
        }
    }
}

/// A circuit of the catalogue, with or without a witness, ready for synthesis.
#[derive(Clone)]
pub enum AnyCircuit<F: ProofField> {
    MerklePoseidon(MerklePoseidon<F>),
}

impl<F: ProofField> AnyCircuit<F> {
    /// The circuit without a witness, for key generation.
    pub fn blank(circuit: &CircuitSpec) -> AnyCircuit<F> {
        match circuit.kind {
            CircuitKind::MerkleProof => {
                AnyCircuit::MerklePoseidon(MerklePoseidon::blank(circuit.depth as usize))
            }
        }
    }

    /// The circuit with a witness.
    ///
    /// # Errors
    /// Fails if the circuit does not accept this input.
    pub fn with_input(
        circuit: &CircuitSpec,
        input: &CircuitInput,
    ) -> Result<AnyCircuit<F>, InputError> {
        input.check(circuit)?;
        match input {
            CircuitInput::MerklePoseidon(witness) => {
                let circuit = MerklePoseidon::with_witness(circuit.depth as usize, witness)?;
                Ok(AnyCircuit::MerklePoseidon(circuit))
            }
            CircuitInput::User(_) => Err(InputError::ForUserCircuit),
        }
    }
}

impl<F: ProofField> Circuit<F> for AnyCircuit<F> {
    fn synthesize<CS: ConstraintSystem<F>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        match self {
            AnyCircuit::MerklePoseidon(circuit) => circuit.synthesize(cs),
        }
    }
}

#[cfg(test)]
mod tests;
