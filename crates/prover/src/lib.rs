//! Groth16 proofs of circom circuits, on BN254 and BLS12-381.
//!
//! Start with [`Circuit::load`] and [`Circuit::prove`]. A [`Loader`] takes more files and options,
//! and a [`VerifyingKey`] checks proofs.
//!
#![doc = include_str!("../README.md")]
#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]

mod circuit;
mod loader;
mod outline;
mod pinned;
mod platform;
mod proof;
mod source;
mod verify;

// zkpnet's service, commands and bindings use these. They are no public interface.
#[doc(hidden)]
pub mod binding;
#[doc(hidden)]
pub mod blinding;
#[doc(hidden)]
pub mod calculator;
#[doc(hidden)]
pub mod description;
#[doc(hidden)]
pub mod environment;
#[doc(hidden)]
pub mod files;
#[doc(hidden)]
pub mod input_names;
#[doc(hidden)]
pub mod rapidsnark;
#[doc(hidden)]
pub mod witness;

pub use circuit::{Circuit, ProveError};
#[doc(inline)]
pub use description::{Description, WitnessError};
#[doc(inline)]
pub use files::LoadError;
pub use loader::Loader;
#[cfg(not(target_arch = "wasm32"))]
#[doc(hidden)]
pub use platform::cards;
pub use proof::Proof;
pub use source::Source;
pub use verify::{VerifyError, VerifyingKey};
#[doc(hidden)]
pub use verify::{read_proof, read_signals};
#[doc(inline)]
pub use witness::Log;
pub use zkpnet_circom::{Curve, CurveMismatch, InputError, Witness};
pub use zkpnet_groth16_core::{Instructions, Stop, TestKeys};
pub use zkpnet_witness::{GeneratorError, Limits, Place, Violation};
