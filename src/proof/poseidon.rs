//! The Poseidon permutation x5_255_3 over the scalar field of BLS12-381, as a normal function and
//! as constraints.

pub(super) use zkpnet_poseidon::hash_pairs;
pub use zkpnet_poseidon::{
    Constants, FULL_ROUNDS, PARTIAL_ROUNDS, ProofField, WIDTH, gadget, hash_pair, permute,
};
