//! zkpnet: a self-hosted, fault-tolerant service that makes Groth16 proofs of circom circuits, on
//! BN254 and BLS12-381.
//!
//! Clients add circuits and submit tasks over HTTP. A Raft log makes the tasks durable, and a
//! ledger decides about their state. Workers make the proofs. Every proof is verified before a
//! client can get it.
//!
//! The modules in reading order. A module may import only from the lines above its own
//! (`tests/tidy.rs` checks the details):
//!
//! - `programs`
//! - `ledger`, `proof`, `codec`, `tls`, `config`
//! - `sealing`, `store`, `raft`, `archive`
//! - `backup`, `actors`
//! - `http`, `rpc`
//! - `gateway`
//! - `cli`
//! - `node`
//! - `main`
//!
//! All modules may import `telemetry` (metrics, traces and common helpers), `client` (an HTTP
//! client and the coordinators' addresses), `net` (connections and name lookups), `strangers`
//! (slots for unauthenticated connections) and `planted` (deliberate defects for tests, empty in
//! normal builds).

pub mod actors;
#[doc(hidden)]
pub mod allocator;
pub mod archive;
pub mod backup;
pub mod cli;
pub mod client;
pub mod codec;
mod common;
pub mod config;
pub mod gateway;
pub mod http;
mod net;
pub mod node;
mod programs;
pub mod proof;
pub mod raft;
pub mod rpc;
pub mod sealing;
mod store;
pub mod strangers;
pub mod telemetry;
pub mod tls;

pub use zkpnet_ledger as ledger;
pub use zkpnet_planted as planted;
