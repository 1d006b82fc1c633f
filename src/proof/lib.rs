//! What only the service proves, and with which keys: tasks' inputs, stored keys, the checks of
//! added circuits, and the operator's programs.
//!
//! This crate does not depend on networks or clocks: nothing here is async, and nothing reads the
//! time. Every call blocks its thread, so callers need a thread of their own for it.
//! `docs/proofs.md` explains what a proof states and what it does not.

mod checked;
pub mod circom;
pub mod circuit;
pub mod circuits;
mod file_error;
pub mod keys;
pub mod loaded;
#[cfg(test)]
mod tests;
mod verifying_key;

pub use checked::CheckedProof;
pub use circuits::{CircuitInput, InputError, UserInput};
pub use file_error::{FILE_BYTES_CEILING, FILE_BYTES_MAX, FileError};
pub use keys::{KeyError, KeyOrigin, ProvingKey};
pub use verifying_key::{VerifyError, VerifyingKey, verify_independently};
pub use zkpnet_builtin::catalog::{self, CircuitKind, CircuitSpec};
pub use zkpnet_builtin::{Bytes32, HexError, MerkleError, MerkleTree, MerkleWitness, merkle};
pub use zkpnet_groth16::bls12_381::ProofBytes;
pub use zkpnet_groth16::wiped::wipe_stack;
pub use zkpnet_groth16::{MemoryBound, PhaseTimes, ProofFormatError, Stop};
