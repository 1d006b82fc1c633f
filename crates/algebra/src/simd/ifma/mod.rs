//! Eight base-field elements at a time, with the 52-bit integer multiply-add of AVX-512
//! (AVX512-IFMA).
//!
//! An element is eight limbs of 52 bits, little-endian, in Montgomery form with R = 2^416. The
//! modulus p has 381 bits, so 35 bits are spare. Sums and differences need no reduction before they
//! are multiplied. Only their carries must be propagated, because the multiplier reads 52 bits of
//! each limb.
//!
//! In [`kernel`], a register holds one limb of eight elements.
//!
//! [`Ifma::detect`] checks the processor. The kernels can be called only with the [`Ifma`] that it
//! returns.

// Code compiled for the instructions is called only with an `Ifma`, which proves that the processor
// has them.
#![allow(unsafe_code)]

pub(super) mod kernel;
pub(crate) mod memory;

use super::packed::Limbs;
use super::{Simd, Work, simd_by_kernel};

/// Bits of a limb.
const LIMB_BITS: u32 = 52;
/// Mask of the bits of a limb.
const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;

/// An element in memory.
type Packed = Limbs<LIMB_BITS>;

/// Proof that this processor has the instructions of the kernels.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ifma(());

impl Ifma {
    /// Returns a value if the processor has the instructions.
    pub(crate) fn detect() -> Option<Ifma> {
        let has = is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512ifma");
        has.then_some(Ifma(()))
    }
}

simd_by_kernel!(Ifma, "avx512f,avx512ifma", square);
