//! zkpnet: a self-hosted, fault-tolerant service that makes Groth16 proofs of circom circuits, on
//! BN254 and BLS12-381.
//!
//! # Where to start
//!
//! - **To prove in your own process**, depend on [`zkpnet_prover`] instead of this crate. Load a
//!   [`Circuit`](zkpnet_prover::Circuit) once, and then prove with it.
//! - **To use the service**, run `zkpnet dev` or a cluster, and call its HTTP API. In the
//!   repository, `docs/quickstart.md` leads to a first proof, and `docs/api.md` lists the routes.
//! - **To work on the service**, read `ARCHITECTURE.md`.
//!
//! This crate starts the service's roles, and exports its internals for programs that already use
//! them. Those items keep working, but this documentation leaves them out.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![doc(hidden)]

pub mod node;
mod public;

pub use public::*;
pub use zkpnet_ledger as ledger;
pub use zkpnet_planted as planted;
