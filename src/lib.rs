//! zkpnet: a self-hosted, fault-tolerant service that makes Groth16 proofs of circom circuits, on
//! BN254 and BLS12-381.
//!
//! Clients add circuits and submit tasks over HTTP. A Raft log makes the tasks durable, and a
//! ledger decides about their state. Workers make the proofs. Every proof is verified before a
//! client can get it.
//!
//! This crate starts the service's roles ([`node`]), and re-exports the public items of the crates
//! that `ARCHITECTURE.md` describes. To prove without a service, use the crate `zkpnet-prover`.

pub mod node;
mod public;

pub use public::*;
pub use zkpnet_ledger as ledger;
pub use zkpnet_planted as planted;
