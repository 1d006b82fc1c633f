//! The second phase: the key of one circuit.

pub(crate) mod bellman;
mod circuit_hash;
mod columns;
pub(crate) mod contribute;
pub(crate) mod first_key;
pub(crate) mod new_key;
pub(crate) mod parameters;
pub(crate) mod reused_secrets;
pub(crate) mod transcript;
pub(crate) mod verify;
