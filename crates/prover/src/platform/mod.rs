//! All that differs between targets: clocks, allocator, cache, budget, GPUs and built-in circuits.
//!
//! Files and the environment need nothing here. Without an operating system, the standard library
//! fails to open any path, and finds no variable.

#[cfg_attr(not(target_arch = "wasm32"), path = "native.rs")]
#[cfg_attr(target_arch = "wasm32", path = "wasm32.rs")]
mod target;

#[cfg_attr(not(all(feature = "built-in", not(target_arch = "wasm32"))), path = "no_built_in.rs")]
mod built_in;

#[cfg(not(target_arch = "wasm32"))]
mod gpu;
#[cfg(not(target_arch = "wasm32"))]
mod key_budget;

pub(crate) use self::built_in::{BuiltIn, BuiltInError};
#[cfg(not(target_arch = "wasm32"))]
pub use self::gpu::cards;
pub(crate) use self::target::*;
#[cfg(not(target_arch = "wasm32"))]
pub(crate) use self::{
    gpu::{Devices, Fallback, Offload},
    key_budget::KeyBudget,
};
