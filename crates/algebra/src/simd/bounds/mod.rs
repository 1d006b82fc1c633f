//! Carries the worst case of each limb through the vector kernels and the formulas that use them.
//! Only tests have this module. It needs no vector instructions.
//!
//! 1. [`kernels`] compiles the kernels' source a second time, against modelled [`intrinsics`] and
//!    an interpreter of their [`assembly`].
//! 2. These compute with ranges ([`integer`]), and panic if a value may overflow ([`register`]).
//! 3. [`WorstCase`] implements `Simd` and `Lazy` with such a kernel. Its lanes are a [`bound`].
//! 4. The tests of `msm`, `ntt` and `scalars` run their real formulas on it.
//!
//! [`narrow`] runs the integer products of WebAssembly on the same ranges.
//!
//! Loads, stores and packing are not modelled. [`bound`] states what they take and return.
//! `--nocapture` prints the bounds that reach each operation.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod assembly;
mod bound;
mod integer;
mod intrinsics;
mod kernels;
mod known;
mod narrow;
mod register;
mod tests;
mod worst;

pub(crate) use kernels::{Fma254, Fma381, Ifma254, Ifma381, Kernel};
pub(crate) use worst::WorstCase;
