//! The arithmetic of zkpnet's prover, on BN254 and BLS12-381. It knows no proof system.
//!
//! This crate is internal, and can change in any release. Use `zkpnet-prover` to make proofs.
//!
//! - [`field`] and [`curve`] have elements and points, one at a time. They call `blst` for
//!   BLS12-381, and arkworks for BN254. In WebAssembly, BN254 has its own products.
//! - `simd` has the vector kernels, which compute eight elements at a time. `kernels` selects one,
//!   and `self_check` compares it with the portable code. On ARM, `neon` also times both.
//! - [`msm`] is the multi-scalar multiplication, and [`ntt`] the number-theoretic transform.
//!
//! Every call blocks, and computes on the rayon pool in which it is made. Only
//! [`msm::secret`] and [`field::Powers`] run in constant time.

#![allow(clippy::len_without_is_empty, reason = "the crate has only what the prover calls")]
#![cfg_attr(not(target_arch = "x86_64"), allow(unused, reason = "only x86-64 has all kernels"))]

pub mod curve;
pub mod field;
pub mod groups;
mod instructions;
mod kernels;
mod memory;
pub mod msm;
mod neon;
pub mod ntt;
pub mod parallel;
mod prefetch;
pub mod random;
pub mod scalars;
mod self_check;
#[cfg(target_arch = "wasm32")]
mod serial;
mod simd;
pub mod wiped;

#[cfg(not(target_arch = "wasm32"))]
use rayon as pool;
#[cfg(target_arch = "wasm32")]
use serial as pool;

pub use self::instructions::Instructions;
pub use self::memory::MemoryBound;

#[cfg(test)]
mod tests {
    pub(crate) mod cases;
    pub(crate) mod taint;
}
