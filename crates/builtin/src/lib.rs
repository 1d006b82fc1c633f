//! The circuits that zkpnet has built in, and the Merkle trees that they are about.
//!
//! They belong to the prover, because their exported files prove without a service, like those of
//! any other circuit.

pub mod built_in;
mod bytes32;
pub mod catalog;
pub mod constraints;
mod digest;
#[cfg(test)]
mod gadget_tests;
pub mod membership;
pub mod merkle;
pub mod merkle_poseidon;
mod merkle_witness;
pub mod range;
#[cfg(test)]
#[path = "recording_tests.rs"]
mod recording;

pub use bytes32::{Bytes32, HexError, NotCanonical};
pub use digest::{Digest32, DigestError};
pub use merkle::{MerkleError, MerkleTree};
pub use merkle_witness::MerkleWitness;
