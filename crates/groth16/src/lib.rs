//! Groth16 key generation, proving and verification on BLS12-381 and BN254.
//!
#![doc = include_str!("../README.md")]
//!
//! # A circuit of bellman
//!
#![doc = concat!("```\n", include_str!("../examples/cubic.rs"), "```")]
//!
//! # Inside the crate
//!
//! There is no async code here, and no clock. Every call blocks, and computes on the threads of the
//! rayon pool in which it is made.
//!
//! - Proofs: `prover` has the steps of every proof. It uses a curve (`groups`), the transforms
//!   (`domain`) and the large sums (`msm`).
//! - Circuits of bellman: `bellman_key` connects them to the prover, with their constraints
//!   (`matrices`) and witnesses (`witness`). `generator` computes their keys, with `lagrange` and
//!   with tables of multiples of the generators (`fixed_base`).
//! - Verification: `verifier` checks one proof, `batch` many. Both use `miller`.
//! - Circuits of circom with keys of snarkjs: [`circom`], on both curves.
//! - Hashes over the scalar field of BLS12-381, eight at a time: [`scalars`] has their arithmetic.
//!
//! Circuits of bellman are proved in the module [`bls12_381`], whose types belong to that curve.
//!
//! Both curves share the sums (`msm`), the transforms (`domain`) and the arithmetic for vectors of
//! elements (`arith`). They work on groups and fields behind traits. `arith` and `msm` say which
//! parts belong to one curve. `self_check` chooses among their kernels.

#![warn(missing_docs)]

mod arith;
mod batch;
mod bellman_key;
pub mod circom;
pub mod constraints;
mod domain;
mod encoding;
mod fixed_base;
mod generator;
mod groups;
mod instructions;
mod lagrange;
mod matrices;
mod memory;
mod miller;
mod msm;
mod parallel;
#[cfg(test)]
mod pinned_tests;
mod progress;
mod prover;
pub mod scalars;
mod self_check;
#[cfg(test)]
mod synthetic;
#[cfg(test)]
mod tests;
mod verifier;
mod verify;
pub mod wiped;
mod witness;

pub use self::bellman_key::{PrepareError, ProveError};
pub use self::encoding::{ProofFormatError, VerifyError};
pub use self::instructions::Instructions;
pub use self::memory::MemoryBound;
pub use self::progress::{KeygenPhase, KeygenProgress, KeygenStatus};
pub use self::prover::{PhaseTimes, Stop};
pub use self::verify::VerifyingKeyError;

/// Keys, proofs and verification on BLS12-381.
pub mod bls12_381 {
    pub use crate::bellman_key::{Proven, Prover};
    pub use crate::encoding::{PROOF_BYTES, ProofBytes};
    pub use crate::generator::generate_parameters;
    pub use crate::verifier::Verifier;
    pub use crate::verify::ReferenceVerifier;
    pub use crate::witness::values_of;
}
