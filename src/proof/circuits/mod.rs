//! The circuits: their private inputs, their catalogue and their constraint systems.
//!
//! An input that no circuit accepts is rejected before any expensive work. A witness is secret. Its
//! `Debug` output is redacted, and it is wiped on drop.

pub mod built_in;
pub mod catalog;
pub mod constraints;
pub mod membership;
pub mod merkle_poseidon;
pub mod range;

#[cfg(test)]
#[path = "recording_tests.rs"]
pub(crate) mod recording;

use super::Bytes32;
use super::Digest32;
use super::merkle::{self, MerkleError, MerkleTree};
use super::poseidon::ProofField;
use bellman::{Circuit, ConstraintSystem, SynthesisError};
use catalog::{CircuitKind, CircuitSpec};
use merkle_poseidon::MerklePoseidon;
use serde::{Deserialize, Serialize};
use std::fmt;
use thiserror::Error;
use zeroize::{Zeroize, ZeroizeOnDrop};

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
    pub constraints: Digest32,
    #[zeroize(skip)]
    pub generator: Option<Digest32>,
    #[zeroize(skip)]
    pub symbols: Option<Digest32>,
    /// JSON, or a finished witness.
    pub inputs: Vec<u8>,
}

/// A leaf, its index, and the siblings on the path to the root.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Zeroize, ZeroizeOnDrop)]
#[serde(deny_unknown_fields)]
pub struct MerkleWitness {
    /// Any 32 bytes.
    pub leaf: Bytes32,
    /// The position of the leaf. Bit `i` is set if the node at height `i` is a right child.
    pub index: u64,
    /// The siblings, starting with that of the leaf. The length is the depth of the tree, not that
    /// of the circuit.
    pub path: Vec<Bytes32>,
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

impl MerkleWitness {
    /// Opens the leaf at `index` of the tree of `leaves`.
    ///
    /// # Errors
    /// Fails if the number of leaves is not allowed, or if there is no leaf at `index`.
    pub fn open(leaves: &[Bytes32], index: u64) -> Result<MerkleWitness, MerkleError> {
        Ok(Self::open_with_root(leaves, index)?.0)
    }

    /// Like [`Self::open`], but also returns the tree's root. The root is known at this point, and
    /// it would be expensive to compute it again.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_with_root(
        leaves: &[Bytes32],
        index: u64,
    ) -> Result<(MerkleWitness, Bytes32), MerkleError> {
        Self::open_in(&MerkleTree::new(leaves)?, leaves, index)
    }

    /// Like [`Self::open_with_root`], for several trees at once. Each has its own result. See
    /// [`MerkleTree::new_all`].
    pub fn open_all(
        all: &[(&[Bytes32], u64)],
    ) -> Vec<Result<(MerkleWitness, Bytes32), MerkleError>> {
        let leaves: Vec<&[Bytes32]> = all.iter().map(|(leaves, _)| *leaves).collect();
        let trees = MerkleTree::new_all(&leaves).into_iter().zip(all);
        trees.map(|(tree, (leaves, index))| Self::open_in(&tree?, leaves, *index)).collect()
    }

    fn open_in(
        tree: &MerkleTree,
        leaves: &[Bytes32],
        index: u64,
    ) -> Result<(MerkleWitness, Bytes32), MerkleError> {
        let path = tree.path(index)?;
        let leaf = usize::try_from(index).ok().and_then(|place| leaves.get(place)).copied();
        let leaf = leaf.ok_or(MerkleError::IndexOutOfRange { index, leaves: leaves.len() })?;
        Ok((MerkleWitness { leaf, index, path }, tree.root()))
    }

    pub fn root(&self) -> Result<Bytes32, MerkleError> {
        merkle::root_of(&self.leaf, self.index, &self.path)
    }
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
                let (len, depth) = (witness.path.len(), circuit.depth);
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

impl fmt::Debug for MerkleWitness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MerkleWitness(redacted)")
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
mod gadget_tests;
#[cfg(test)]
#[path = "input_tests.rs"]
mod tests;
