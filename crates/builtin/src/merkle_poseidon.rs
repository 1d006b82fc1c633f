//! `merkle-poseidon-<depth>`: proves the knowledge of a leaf of a Poseidon tree with a public root.
//!
//! The root is public. The leaf, its index and its path are private. So is one bit for each level,
//! which says whether the level is present. An absent level passes its node on unchanged. The
//! circuit therefore accepts trees of any depth up to its own, and each tree keeps its own root.
//!
//! | what | constraints |
//! |---|---|
//! | leaf: two halves of 128 bits each, so that what is opened is a 32-byte value | 256 |
//! | leaf node | 240 |
//! | each level: present bit, index bit, child order, inner node, passing | 1 + 1 + 1 + 240 + 1 |
//!
//! No present level is above an absent one, and the index bit of an absent level is 0. Neither rule
//! costs extra constraints. Every bit needs one constraint anyway. Here this is `p·(q − p) = 0`,
//! where `q` is a bit. It makes `p` a bit that is set only where `q` is set. The sibling of an
//! absent level is not constrained, because it does not affect any output.

use super::MerkleWitness;
use crate::Bytes32;
use crate::merkle::{self, MerkleError, TAG_INNER, TAG_LEAF};
use bellman::{Circuit, ConstraintSystem, SynthesisError, Variable};
use zeroize::Zeroize;
use zkpnet_groth16::wiped::Wiped;
use zkpnet_poseidon::ProofField;
use zkpnet_poseidon::gadget::{self, Num};

/// The number of bits in half a leaf.
const HALF_BITS: usize = 128;

/// The circuit for one depth.
#[derive(Clone)]
pub struct MerklePoseidon<F: ProofField> {
    depth: usize,
    witness: Option<Assignment<F>>,
}

/// A witness in the form that the constraints need. It is wiped on drop, as far as the type of the
/// field allows.
#[derive(Clone)]
struct Assignment<F: ProofField> {
    leaf: Bytes32,
    index: u64,
    siblings: Wiped<F>,
    root: F,
}

impl<F: ProofField> Drop for Assignment<F> {
    fn drop(&mut self) {
        self.leaf.zeroize();
        self.index.zeroize();
    }
}

impl<F: ProofField> MerklePoseidon<F> {
    /// The circuit without a witness.
    pub fn blank(depth: usize) -> MerklePoseidon<F> {
        MerklePoseidon { depth, witness: None }
    }

    /// The circuit with a witness.
    ///
    /// # Errors
    /// Fails if the opening is malformed. The caller must check that the
    /// path is not longer than `depth`.
    pub fn with_witness(
        depth: usize,
        witness: &MerkleWitness,
    ) -> Result<MerklePoseidon<F>, MerkleError> {
        let siblings = merkle::parse_path::<F>(witness.index, &witness.path)?;
        let mut node = merkle::leaf_node(&witness.leaf);
        for (height, sibling) in siblings.iter().enumerate() {
            let right = witness.index >> height & 1 == 1;
            node = if right {
                merkle::inner_node(*sibling, node)
            } else {
                merkle::inner_node(node, *sibling)
            };
        }
        let assignment =
            Assignment { leaf: witness.leaf, index: witness.index, siblings, root: node };
        Ok(MerklePoseidon { depth, witness: Some(assignment) })
    }

    /// Computes a value from the witness, if there is one.
    fn value<T>(&self, of: impl FnOnce(&Assignment<F>) -> T) -> Option<T> {
        self.witness.as_ref().map(of)
    }
}

impl<F: ProofField> Circuit<F> for MerklePoseidon<F> {
    fn synthesize<CS: ConstraintSystem<F>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let root = self.value(|w| w.root);
        let root = public(cs, "root", root)?;
        self.enforce_root(cs, &root).map(drop)
    }
}

impl<F: ProofField> MerklePoseidon<F> {
    /// Requires that the path leads from the leaf to `root`. Returns the two halves of the leaf,
    /// the high one first.
    pub(super) fn enforce_root<CS: ConstraintSystem<F>>(
        &self,
        cs: &mut CS,
        root: &Num<F>,
    ) -> Result<[Num<F>; 2], SynthesisError> {
        let halves = self.value(|w| w.leaf.halves());
        let half =
            |cs: &mut CS, name: &str, value| number(&mut cs.namespace(|| name), value, HALF_BITS);
        let high = half(cs, "high half", halves.map(|(high, _)| high))?;
        let low = half(cs, "low half", halves.map(|(_, low)| low))?;
        let mut node = gadget::hash_pair(&mut cs.namespace(|| "leaf node"), TAG_LEAF, &high, &low)?;

        // There is no level below the first one. It counts as present, so the first level's
        // constraint only requires a bit.
        let mut below = Num::constant(F::ONE);
        for height in 0..self.depth {
            let values = self.value(|w| LevelValues {
                present: height < w.siblings.len(),
                right: w.index >> height & 1 == 1,
                sibling: w.siblings.get(height).copied().unwrap_or(F::ZERO),
            });
            // The output of the last level is the root itself. This saves a variable and a
            // constraint.
            let output = (height + 1 == self.depth).then_some(root);
            let cs = &mut cs.namespace(|| format!("level {height}"));
            (node, below) = level(cs, &node, &below, values, output)?;
        }
        if self.depth == 0 {
            // No level has the root as its output.
            let one = Num::constant(F::ONE);
            Num::enforce_product(cs, "the leaf node is the root", &node, &one, root);
        }
        Ok([high, low])
    }
}

/// A public input.
pub(super) fn public<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    name: &'static str,
    value: Option<F>,
) -> Result<Num<F>, SynthesisError> {
    let input = cs.alloc_input(|| name, || value.ok_or(SynthesisError::AssignmentMissing))?;
    Ok(Num::variable(input, value))
}

/// The part of the witness for one level.
struct LevelValues<F> {
    present: bool,
    right: bool,
    sibling: F,
}

/// Adds the constraints of one level. Returns the node above `node`, or `node` itself if the level
/// is absent. Also returns the level's present bit.
fn level<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    node: &Num<F>,
    below: &Num<F>,
    values: Option<LevelValues<F>>,
    output: Option<&Num<F>>,
) -> Result<(Num<F>, Num<F>), SynthesisError> {
    let minus_one = -F::ONE;
    let bit = |set: bool| if set { F::ONE } else { F::ZERO };

    let present = alloc(cs, "present", values.as_ref().map(|v| bit(v.present)))?;
    let present = bit_under(cs, "present is a bit, set only above present levels", present, below);
    let right = alloc(cs, "right", values.as_ref().map(|v| bit(v.right)))?;
    let right = bit_under(cs, "right is a bit, set only in a present level", right, &present);
    let sibling_value = values.map(|v| v.sibling);
    let sibling = Num::variable(alloc(cs, "sibling", sibling_value)?.0, sibling_value);

    // If `node` is a right child, the two children must swap places. `moved` is then their
    // difference, and otherwise 0.
    let moved = Num::product(cs, "order of the children", &right, &sibling.plus(minus_one, node))?;
    let left_child = node.plus(F::ONE, &moved);
    let right_child = sibling.plus(minus_one, &moved);
    let inner = gadget::hash_pair(
        &mut cs.namespace(|| "inner node"),
        TAG_INNER,
        &left_child,
        &right_child,
    )?;

    let gain = inner.plus(minus_one, node);
    let above = match output {
        Some(output) => output.clone(),
        None => {
            let value = present
                .value()
                .zip(node.value())
                .zip(gain.value())
                .map(|((present, node), gain)| node + present * gain);
            Num::variable(alloc(cs, "above", value)?.0, value)
        }
    };
    let name = "a present level hashes and an absent one passes";
    Num::enforce_product(cs, name, &present, &gain, &above.plus(minus_one, node));
    Ok((above, present))
}

/// A private variable, with its value if there is a witness.
type Private<F> = (Variable, Option<F>);

pub(super) fn alloc<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    name: &'static str,
    value: Option<F>,
) -> Result<Private<F>, SynthesisError> {
    Ok((cs.alloc(|| name, || value.ok_or(SynthesisError::AssignmentMissing))?, value))
}

/// Constrains `variable` to be a bit that is set only if the bit `bound` is set. One constraint.
fn bit_under<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    name: &'static str,
    (variable, value): Private<F>,
    bound: &Num<F>,
) -> Num<F> {
    let bit = Num::variable(variable, value);
    Num::enforce_product(cs, name, &bit, &bound.plus(-F::ONE, &bit), &Num::constant(F::ZERO));
    bit
}

/// A number of at most 128 bits, as a linear combination of its bits. One constraint for each.
pub(super) fn number<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    value: Option<u128>,
    bits: usize,
) -> Result<Num<F>, SynthesisError> {
    let one = Num::constant(F::ONE);
    let mut terms = Vec::with_capacity(bits);
    let mut weight = F::ONE;
    for index in 0..bits {
        let cs = &mut cs.namespace(|| format!("bit {index}"));
        let bit_value = value.map(|v| if v >> index & 1 == 1 { F::ONE } else { F::ZERO });
        let bit = alloc(cs, "value", bit_value)?;
        bit_under(cs, "is a bit", bit, &one);
        terms.push((bit.0, weight));
        weight = weight.double();
    }
    Ok(Num::combination(terms, value.map(F::from_u128)))
}

#[cfg(test)]
mod tests;
