//! The handlers of the JSON API, one file for each subject.
//!
//! `sindri` is for clients of Sindri, and `iden3` for clients of its prover-server.

pub(super) mod audit;
pub(super) mod backup;
pub(super) mod batch;
mod call;
pub(super) mod circuits;
pub(super) mod cluster;
mod contract_call;
pub(super) mod events;
pub(super) mod files;
pub(super) mod formats;
pub(super) mod health;
pub mod iden3;
pub(super) mod input;
pub(super) mod jobs;
pub(super) mod key_check;
pub(super) mod keys;
pub(super) mod merkle;
mod page;
pub(super) mod preparation;
pub(super) mod proofs;
pub(super) mod prove;
pub(super) mod replace_key;
pub(super) mod results;
pub(super) mod sindri;
mod snarkjs;
pub(super) mod tasks;
mod tenant_changes;
pub(super) mod tenants;
pub(super) mod uploads;
pub(super) mod usage;
pub(super) mod user_circuits;
pub(super) mod verify;
pub(super) mod versions;
pub(super) mod webhook_bodies;
pub(super) mod webhooks;
mod witness;
pub(super) mod workers;
