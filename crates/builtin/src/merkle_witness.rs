//! The private input of a Merkle circuit. Its `Debug` output is redacted, and it is wiped on drop.

use crate::Bytes32;
use crate::merkle::{self, MerkleError, MerkleTree};
use serde::{Deserialize, Serialize};
use std::fmt;
use zeroize::{Zeroize, ZeroizeOnDrop};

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
        let leaf = usize::try_from(index).ok().and_then(|position| leaves.get(position)).copied();
        let leaf = leaf.ok_or(MerkleError::IndexOutOfRange { index, leaves: leaves.len() })?;
        Ok((MerkleWitness { leaf, index, path }, tree.root()))
    }

    pub fn root(&self) -> Result<Bytes32, MerkleError> {
        merkle::root_of(&self.leaf, self.index, &self.path)
    }
}

impl fmt::Debug for MerkleWitness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MerkleWitness(redacted)")
    }
}
