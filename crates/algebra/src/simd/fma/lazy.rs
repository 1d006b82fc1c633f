//! The operations that NTTs and Poseidon need, for fields of 254 and 255 bits.

// Code compiled for the instructions is called only with an `Fma`, which proves that the processor
// has them.
#![allow(unsafe_code)]

use super::memory::narrow::{Element, OFFSET};
use super::product::Fixed;
use super::{Fma254, NARROW, kernel, memory};
use crate::field::{SimdPrimeField, sum};
use crate::simd::{Lazy, Simd};

type Lanes = super::Lanes<NARROW>;

#[cfg(target_arch = "aarch64")]
impl<F: SimdPrimeField> Fma254<F> {
    /// Returns a value if the process has chosen NEON. That choice is made for BN254 only.
    #[inline]
    pub(crate) fn chosen_neon() -> Option<Self> {
        let is_chosen = crate::instructions::NEON.load(std::sync::atomic::Ordering::Relaxed);
        Self::detect().filter(|_| is_chosen && !Self::IS_FULL)
    }
}

/// Carries are never delayed here, but limbs of sums are larger than normalised ones.
impl<F: SimdPrimeField> Lazy for Fma254<F> {
    const RADIX_BITS: i32 = 255;
    const IS_TIGHT: bool = true;
    /// Whether the modulus has 255 bits. Then a product of two reduced elements is below 0.73 p,
    /// and the product of two factors' bounds must be below 0.65.
    const IS_FULL: bool = F::MODULUS[3] >> 62 != 0;
    type Fixed = Fixed;

    #[inline(always)]
    fn fixed(self, factor: &Element<F>) -> Self::Fixed {
        let weighted = self.mul(&Self::CONSTANTS.weights, &self.splat(factor));
        // SAFETY: `self` exists only where the processor has the instructions.
        unsafe { kernel::fixed(&weighted, Self::CONSTANTS) }
    }

    #[inline(always)]
    fn set_fixed_product(self, out: &mut Lanes, a: &Lanes, factor: &Self::Fixed) {
        // SAFETY: as above.
        unsafe { self.write(out, factor, [a]) }
    }

    #[inline(always)]
    fn set_lazy_product(self, out: &mut Lanes, a: &Lanes, factor: &Lanes) {
        if Self::IS_FULL {
            self.set_product(out, &self.weakly_reduced(a), factor);
        } else {
            self.set_product(out, a, factor);
        }
    }

    #[inline(always)]
    fn lanes_of(self, numbers: [&[u64; 4]; 8]) -> Lanes {
        self.gather(numbers.map(|number| Element::from_words(sum(number, &OFFSET))).each_ref())
    }

    #[inline(always)]
    fn numbers_of(self, lanes: &Lanes) -> [[u64; 4]; 8] {
        self.scattered(&self.carried(lanes)).map(|element| element.reduced())
    }

    #[inline(always)]
    fn lazy_mul(self, a: &Lanes, b: &Lanes) -> Lanes {
        self.mul(a, b)
    }

    #[inline(always)]
    fn lazy_add(self, a: &Lanes, b: &Lanes) -> Lanes {
        self.add(a, b)
    }

    #[inline(always)]
    fn lazy_sub<const K: u64>(self, a: &Lanes, b: &Lanes) -> Lanes {
        self.sub::<K>(a, b)
    }

    #[inline(always)]
    fn carried(self, a: &Lanes) -> Lanes {
        if Self::IS_FULL { self.weakly_reduced(a) } else { *a }
    }

    #[inline(always)]
    fn transpose(self, blocks: &mut [Lanes; 8]) {
        // SAFETY: as above.
        unsafe { memory::transpose(blocks) }
    }
}
