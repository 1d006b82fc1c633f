//! The first phase: the powers of tau, which serve all circuits up to a size.

mod blake2b;
pub(crate) mod bounded_check;
pub(crate) mod challenge;
pub(crate) mod contribute;
pub(crate) mod lagrange;
mod published;
pub(crate) mod random_combinations;
pub(crate) mod response;
mod successor;
pub(crate) mod transcript;
pub(crate) mod truncate;
pub(crate) mod verify;
