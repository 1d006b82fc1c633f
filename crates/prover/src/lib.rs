//! Groth16 proofs of circom circuits.

pub mod circuit;
pub mod description;
pub mod files;
pub mod input_names;
mod outline;
pub mod witness;
