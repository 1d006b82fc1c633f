//! Writes proofs, verifying keys and public signals in the formats of other programs.
//!
//! This crate only converts representations. It refuses no point that is off its curve, and it
//! verifies no proof. To make or verify proofs, use the crate `zkpnet-prover`.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

pub mod arkworks;
pub mod evm;
pub mod gnark;
mod number;
mod pairing;
pub mod snarkjs;

#[cfg(test)]
mod fixtures;
