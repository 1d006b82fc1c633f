//! [Groth16](https://eprint.iacr.org/2016/260) on BN254 and BLS12-381, with the keys of snarkjs.
//!
//! This crate is internal, and can change in any release. Use `zkpnet-prover` to make proofs. It
//! opens no file, reads no clock and starts no thread.
//!
//! | in the paper | module |
//! |---|---|
//! | Setup, by a single party | `setup`; ceremonies are in `zkpnet-ceremony` |
//! | Prove | [`Prover`] is the entry; a [`backend`] computes the sums, from a [`plain_key`] |
//! | Prove, on the CPU | [`proving_key`] has the steps, and its MSMs can use [`tables`] |
//! | Prove, without shared memory | [`shard`] |
//! | a, b and c for a witness | [`r1cs`] |
//! | the quotient h | `qap`, with the NTTs of [`domain`]; [`prepared`] keys need fewer NTTs |
//! | the blinding, r and s | `blinding` |
//! | Vfy | [`Verifier`] is the entry; [`curves`] has the pairing equation for each curve |
//!
//! [`zkey`] checks the keys that others made. The MSM and the NTT are in [`zkpnet_algebra`].

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![allow(clippy::new_without_default, reason = "the crate has only what the prover calls")]

pub mod backend;
pub mod batched;
mod blinding;
pub mod cpu_key;
pub mod curves;
pub mod domain;
mod error;
mod estimate;
pub mod hash_rng;
pub mod lists;
pub mod plain_key;
pub mod points;
pub mod prepared;
pub mod progress;
mod prover;
pub mod proving_key;
mod qap;
pub mod query;
pub mod r1cs;
mod setup;
pub mod shard;
pub mod tables;
pub mod verifier;
pub mod zkey;

pub use zkpnet_algebra::{Instructions, MemoryBound};

pub use self::error::{LoadError, ProveError};
pub use self::estimate::{
    memory_to_check_prepared, memory_to_prove, memory_to_prove_terms, memory_to_prove_with,
};
pub use self::prepared::convert::{PreparedPoints, prepare, prepare_eliminating};
pub use self::progress::{KeygenPhase, KeygenProgress, KeygenStatus, Stop};
pub use self::prover::Prover;
pub use self::proving_key::{Job, PhaseTimes, Shortcuts};
pub use self::r1cs::check_witness;
pub use self::setup::{GenerateError, generate};
pub use self::verifier::{Claim, Proof, ProofError, Verifier, VerifyError, check_secret};
pub use self::zkey::from_arkworks::{ConvertError, convert_arkworks};
pub use self::zkey::{PointChecks, TestKeys};
