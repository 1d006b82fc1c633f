//! `membership`: proves that a public list contains the sender of a message, but not which member
//! that is.
//!
//! A member has a secret number, and the list has its commitment. The list is a Merkle tree like
//! those of `merkle-poseidon-<depth>`, with commitments as leaves. The nullifier is a hash of the
//! secret and the scope: the same for all proofs of a member in a scope, and unrelated to those in
//! other scopes. So an application that stores nullifiers accepts each member once.
//!
//! The message is in no constraint. As a public input it still belongs to the proof, because
//! Groth16 adds a constraint for each public input.

use bellman::{Circuit, ConstraintSystem, SynthesisError};

use super::MerkleWitness;
use super::merkle_poseidon::{MerklePoseidon, alloc, public};
use crate::Bytes32;
use crate::merkle::MerkleError;
use zkpnet_groth16::wiped::Wiped;
use zkpnet_poseidon::gadget::{self, Num};
use zkpnet_poseidon::{ProofField, hash_pair};

/// Levels of the deepest tree: room for a million members.
pub const DEPTH: usize = 20;
const TAG_COMMITMENT: u64 = 3;
const TAG_NULLIFIER: u64 = 4;

/// What the list contains of a member.
pub fn commitment<F: ProofField>(secret: F) -> F {
    hash_pair(TAG_COMMITMENT, secret, F::ZERO)
}

/// The circuit, with or without a witness.
#[derive(Clone)]
pub struct Membership<F: ProofField> {
    tree: MerklePoseidon<F>,
    /// The root, the nullifier, the scope, the message and the secret.
    values: Option<Wiped<F>>,
}

impl<F: ProofField> Membership<F> {
    pub fn blank() -> Self {
        Self { tree: MerklePoseidon::blank(DEPTH), values: None }
    }

    /// # Errors
    /// Fails if the path or the index is not possible.
    pub fn with_witness(
        [scope, message, secret]: [F; 3],
        index: u64,
        path: Vec<Bytes32>,
    ) -> Result<Self, MerkleError> {
        let witness =
            MerkleWitness { leaf: Bytes32::from_scalar(&commitment(secret)), index, path };
        let root = witness.root()?.to_scalar().unwrap_or(F::ZERO);
        let nullifier = hash_pair(TAG_NULLIFIER, secret, scope);
        let mut values = Wiped::with_capacity(F::ZERO, 5);
        [root, nullifier, scope, message, secret].into_iter().for_each(|value| values.push(value));
        let tree = MerklePoseidon::with_witness(DEPTH, &witness)?;
        Ok(Self { tree, values: Some(values) })
    }
}

impl<F: ProofField> Circuit<F> for Membership<F> {
    fn synthesize<CS: ConstraintSystem<F>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let value = |index: usize| self.values.as_ref().map(|values| values[index]);
        let root = public(cs, "root", value(0))?;
        let nullifier = public(cs, "nullifier", value(1))?;
        let scope = public(cs, "scope", value(2))?;
        public(cs, "message", value(3))?;
        let (variable, secret) = alloc(cs, "secret", value(4))?;
        let secret = Num::variable(variable, secret);
        let zero = Num::constant(F::ZERO);
        let one = Num::constant(F::ONE);

        let hash = gadget::hash_pair(
            &mut cs.namespace(|| "nullifier hash"),
            TAG_NULLIFIER,
            &secret,
            &scope,
        )?;
        Num::enforce_product(cs, "the nullifier is the hash", &hash, &one, &nullifier);

        let commitment =
            gadget::hash_pair(&mut cs.namespace(|| "commitment"), TAG_COMMITMENT, &secret, &zero)?;
        let [high, low] = self.tree.enforce_root(&mut cs.namespace(|| "tree"), &root)?;
        let leaf = low.plus(F::from_u128(1 << 127).double(), &high);
        Num::enforce_product(cs, "the leaf is the commitment", &commitment, &one, &leaf);
        Ok(())
    }
}
