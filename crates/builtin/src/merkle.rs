//! Merkle trees of Poseidon hashes: building a tree, opening a leaf, and checking an opening.
//!
//! A leaf node is the hash of the leaf's two 128-bit halves with tag 1. So every 32-byte value can
//! be a leaf, and no two leaves have the same node. An inner node is the hash of two nodes with tag
//! 2. An absent leaf has node 0. The root of an absent subtree is the inner node of two absent
//! ones. The tree has the smallest depth that holds its leaves: one leaf is a tree of depth 0.
//!
//! Absent subtrees are not hashed for each tree. There is only one for each height, and all are
//! known in advance. A path element at or above the modulus is rejected, because it would be a
//! second encoding of another path.

use super::Bytes32;
use blstrs::Scalar;
use ff::Field;
use std::sync::OnceLock;
use thiserror::Error;
use zkpnet_groth16::wiped::Wiped;
use zkpnet_poseidon::{ProofField, hash_pair, hash_pairs};

/// The most leaves in one request. A tree of this size is built in seconds, not minutes.
pub const LEAVES_MAX: usize = 100_000;
/// The length of the longest path: the depth of the largest circuit.
pub const PATH_LEN_MAX: usize = 32;
pub const TAG_LEAF: u64 = 1;
pub const TAG_INNER: u64 = 2;

/// Why a tree or an opening is invalid. Errors contain positions, but never leaves or nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum MerkleError {
    #[error("a tree needs at least one leaf")]
    NoLeaves,
    #[error("{leaves} leaves are more than the limit of {LEAVES_MAX}")]
    TooManyLeaves { leaves: usize },
    #[error("index {index} is out of range for {leaves} leaves")]
    IndexOutOfRange { index: u64, leaves: usize },
    #[error("a path of {len} elements is longer than the limit of {PATH_LEN_MAX}")]
    PathTooLong { len: usize },
    /// A tree that is as deep as the path is long has no leaf with this index.
    #[error("index {index} is out of range for a path of {len} elements")]
    IndexBeyondPath { index: u64, len: usize },
    #[error("path element {position} is not below the field's modulus")]
    PathElementNotCanonical {
        /// Counted from 0, starting at the leaf.
        position: usize,
    },
}

pub fn leaf_node<F: ProofField>(leaf: &Bytes32) -> F {
    let [high, low] = halves(leaf);
    hash_pair(TAG_LEAF, high, low)
}

fn halves<F: ProofField>(leaf: &Bytes32) -> [F; 2] {
    // `ff` converts a 128-bit number to an element by 64 doublings. It is much faster to read the
    // number's encoding.
    let element = |half: u128| {
        let mut repr = [0; 32];
        repr[..16].copy_from_slice(&half.to_le_bytes());
        Option::from(F::from_repr(repr)).unwrap_or_else(|| F::from_u128(half))
    };
    let (high, low) = leaf.halves();
    [element(high), element(low)]
}

pub fn inner_node<F: ProofField>(left: F, right: F) -> F {
    hash_pair(TAG_INNER, left, right)
}

/// The root of an absent subtree for each height from 0 to [`PATH_LEN_MAX`].
fn absent() -> &'static [Scalar; PATH_LEN_MAX + 1] {
    static ABSENT: OnceLock<[Scalar; PATH_LEN_MAX + 1]> = OnceLock::new();
    ABSENT.get_or_init(|| {
        let mut nodes = [Scalar::ZERO; PATH_LEN_MAX + 1];
        for height in 1..nodes.len() {
            nodes[height] = inner_node(nodes[height - 1], nodes[height - 1]);
        }
        nodes
    })
}

/// A tree with all its nodes, from which any leaf can be opened.
///
/// The nodes reveal something about the leaves: they confirm a correct guess. So there is no
/// `Debug`, and the nodes are wiped on drop.
pub struct MerkleTree {
    /// The present nodes, level by level. The leaf nodes come first, and the root comes last.
    levels: Vec<Wiped>,
}

impl MerkleTree {
    /// Builds the tree on the current thread, with about two permutations for each leaf.
    ///
    /// # Errors
    /// Fails if there are no leaves, or more than [`LEAVES_MAX`].
    pub fn new(leaves: &[Bytes32]) -> Result<MerkleTree, MerkleError> {
        check_count(leaves)?;
        let mut trees = Self::build(&[leaves]);
        trees.pop().ok_or(MerkleError::NoLeaves)
    }

    /// Builds several trees together. If the processor hashes eight pairs at a time, small trees
    /// share its lanes.
    ///
    /// # Errors
    /// Each tree has its own result, as from [`Self::new`].
    pub fn new_all(all: &[&[Bytes32]]) -> Vec<Result<MerkleTree, MerkleError>> {
        let good: Vec<&[Bytes32]> =
            all.iter().copied().filter(|leaves| check_count(leaves).is_ok()).collect();
        let mut trees = Self::build(&good).into_iter();
        let tree = |leaves: &&[Bytes32]| {
            check_count(leaves).and_then(|()| trees.next().ok_or(MerkleError::NoLeaves))
        };
        all.iter().map(tree).collect()
    }

    /// Builds the trees level by level. The caller has checked the number of leaves of each.
    fn build(all: &[&[Bytes32]]) -> Vec<MerkleTree> {
        let mut pairs = pairs_for(all.iter().map(|leaves| leaves.len()).sum());
        all.iter().copied().flatten().for_each(|leaf| pairs.push(halves(leaf)));
        let nodes = hash_pairs(TAG_LEAF, &pairs);
        let mut rest = nodes.iter();
        let levels = |leaves: &&[Bytes32]| vec![first_of(&mut rest, leaves.len())];
        let mut trees: Vec<MerkleTree> =
            all.iter().map(levels).map(|levels| MerkleTree { levels }).collect();
        for absent in absent() {
            let mut pairs = pairs_for(trees.iter().filter_map(MerkleTree::above).sum());
            for below in trees.iter().filter_map(MerkleTree::unfinished) {
                let other = |pair: &[Scalar]| pair.get(1).copied().unwrap_or(*absent);
                below.chunks(2).for_each(|pair| pairs.push([pair[0], other(pair)]));
            }
            if pairs.is_empty() {
                break;
            }
            let nodes = hash_pairs(TAG_INNER, &pairs);
            let mut rest = nodes.iter();
            for tree in &mut trees {
                let Some(above) = tree.above() else { continue };
                tree.levels.push(first_of(&mut rest, above));
            }
        }
        trees
    }

    /// The topmost level so far, if the tree needs another level above it.
    fn unfinished(&self) -> Option<&[Scalar]> {
        self.levels.last().map(|level| &**level).filter(|level| level.len() > 1)
    }

    /// The number of nodes in the level above [`Self::unfinished`].
    fn above(&self) -> Option<usize> {
        self.unfinished().map(|level| level.len().div_ceil(2))
    }

    pub fn leaves(&self) -> usize {
        self.levels[0].len()
    }

    /// The number of levels above the leaves. This is also the length of every path.
    pub fn depth(&self) -> usize {
        self.levels.len() - 1
    }

    pub fn root(&self) -> Bytes32 {
        Bytes32::from_scalar(&self.levels[self.depth()][0])
    }

    /// The siblings on the path from a leaf to the root, starting with that of the leaf.
    ///
    /// # Errors
    /// Fails if the index is not below the number of leaves.
    pub fn path(&self, index: u64) -> Result<Vec<Bytes32>, MerkleError> {
        let out_of_range = MerkleError::IndexOutOfRange { index, leaves: self.leaves() };
        let mut position = usize::try_from(index).map_err(|_| out_of_range)?;
        if position >= self.leaves() {
            return Err(out_of_range);
        }
        let mut path = Vec::with_capacity(self.depth());
        for (height, level) in self.levels[..self.depth()].iter().enumerate() {
            let sibling = level.get(position ^ 1).unwrap_or(&absent()[height]);
            path.push(Bytes32::from_scalar(sibling));
            position >>= 1;
        }
        Ok(path)
    }
}

/// An empty vector with room for `count` pairs.
fn pairs_for(count: usize) -> Wiped<[Scalar; 2]> {
    Wiped::with_capacity([Scalar::ZERO; 2], count)
}

/// Takes the next `count` nodes.
fn first_of(nodes: &mut std::slice::Iter<'_, Scalar>, count: usize) -> Wiped {
    let mut first = Wiped::with_capacity(Scalar::ZERO, count);
    nodes.take(count).for_each(|node| first.push(*node));
    first
}

fn check_count(leaves: &[Bytes32]) -> Result<(), MerkleError> {
    match leaves.len() {
        0 => Err(MerkleError::NoLeaves),
        leaves if leaves > LEAVES_MAX => Err(MerkleError::TooManyLeaves { leaves }),
        _ => Ok(()),
    }
}

/// The root that an opening leads to. Bit `i` of the index is set if the node at height `i` is a
/// right child.
///
/// # Errors
/// Fails if the path is too long, if an element is not canonical, or if the index does not fit the
/// path.
pub fn root_of(leaf: &Bytes32, index: u64, path: &[Bytes32]) -> Result<Bytes32, MerkleError> {
    let siblings = parse_path::<Scalar>(index, path)?;
    let mut node = hash_pairs(TAG_LEAF, &[halves(leaf)]);
    for (height, sibling) in siblings.iter().enumerate() {
        let pair = if index >> height & 1 == 0 { [node[0], *sibling] } else { [*sibling, node[0]] };
        node = hash_pairs(TAG_INNER, &[pair]);
    }
    Ok(Bytes32::from_scalar(&node[0]))
}

/// Whether an opening leads to `root`. The result is `false` for a root at or above the modulus,
/// because no tree has it.
///
/// # Errors
/// As [`root_of`].
pub fn verify_path(
    leaf: &Bytes32,
    index: u64,
    path: &[Bytes32],
    root: &Bytes32,
) -> Result<bool, MerkleError> {
    Ok(root_of(leaf, index, path)? == *root)
}

/// Checks the length, the index and the elements of a path. Returns the elements.
///
/// # Errors
/// As [`root_of`].
pub fn parse_path<F: ProofField>(index: u64, path: &[Bytes32]) -> Result<Wiped<F>, MerkleError> {
    let len = path.len();
    if len > PATH_LEN_MAX {
        return Err(MerkleError::PathTooLong { len });
    }
    if index >> len != 0 {
        return Err(MerkleError::IndexBeyondPath { index, len });
    }
    let mut elements = Wiped::zeros(len);
    for (position, (element, bytes)) in elements.iter_mut().zip(path).enumerate() {
        *element =
            bytes.to_scalar().map_err(|_| MerkleError::PathElementNotCanonical { position })?;
    }
    Ok(elements)
}

#[cfg(test)]
mod tests;
