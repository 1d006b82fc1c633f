//! Keys and proofs for circuits of [bellman], on BLS12-381.
//!
//! This crate is internal. `zkpnet-groth16` exports its items.
//!
//! `key` loads a circuit's `matrices` and its key into the prover of `zkpnet-groth16-core`.
//! `prover` gives that the circuit's `witness`, and `setup` generates the key.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

pub mod constraints;
mod encoding;
mod key;
mod key_points;
mod lagrange;
mod matrices;
mod prover;
mod reference_verifier;
mod setup;
mod verifier;
mod witness;

pub use self::encoding::{PROOF_BYTES, ProofBytes, ProofFormatError, VerifyError};
pub use self::key::PrepareError;
pub use self::key_points::has_valid_points;
pub use self::prover::{ProveError, Proven, Prover, witness_of};
pub use self::reference_verifier::{ReferenceVerifier, VerifyingKeyError};
pub use self::setup::generate_parameters;
pub use self::verifier::Verifier;
pub use self::witness::values_of;

#[cfg(test)]
mod tests;
