//! The prover: everything in the crate `zkpnet-groth16`, and names that an earlier release had.

pub use zkpnet_groth16::*;

#[doc(hidden)]
#[deprecated(note = "use `groth16::bls12_381::ReferenceVerifier`")]
pub type PreparedKey<E> = bls12_381::ReferenceVerifier<E>;
#[doc(hidden)]
#[deprecated(note = "use `groth16::bls12_381::ProofBytes`")]
pub type ProofBytes = bls12_381::ProofBytes;
#[doc(hidden)]
#[deprecated(note = "use `groth16::bls12_381::Proven`")]
pub type Proven = bls12_381::Proven;
#[doc(hidden)]
#[deprecated(note = "use `groth16::bls12_381::Prover`")]
pub type Prover = bls12_381::Prover;
