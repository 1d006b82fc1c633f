//! Keys, proofs and verification for circuits of circom.
//!
//! These tests use all crates behind `zkpnet-groth16`. As unit tests, they would compile the prover
//! a second time.

#![allow(clippy::unwrap_used)]

mod bad_points;
mod coefficients;
mod equal_points;
mod pinned;
mod prepared;
mod proofs;
