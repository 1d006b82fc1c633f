//! Eight elements of a prime field of 254 or 255 bits at a time, with the 52-bit integer
//! multiply-add of AVX-512 (AVX512-IFMA): the base field of BN254, and the scalars of both curves.
//!
//! An element is five limbs of 52 bits in Montgomery form with R = 2^260. For each of these moduli
//! p, 35 p < R. So sums and differences need not be reduced at once. Every function states the
//! bounds that it needs and keeps, in multiples of p.
//!
//! [`Ifma254::detect`] checks the processor. The kernels can be called only with the [`Ifma254`]
//! that it returns.

// Code compiled for the instructions is called only with an `Ifma254`, which proves that the
// processor has them.
#![allow(unsafe_code)]

pub(crate) mod kernel;
pub(crate) mod memory;

use std::marker::PhantomData;

use kernel::{Lanes, carried};
use memory::Element;

use super::ifma::Ifma;
use super::{Lazy, Simd, Work};
use crate::field::Prime254;

/// Proof that this processor has the instructions of the kernels, for elements of `F`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ifma254<F>(PhantomData<F>);

impl<F: Prime254> Ifma254<F> {
    /// Returns a value if the processor has the instructions.
    pub(crate) fn detect() -> Option<Self> {
        Ifma::detect().map(|_| Self(PhantomData))
    }
}

/// Other bounds hold than for wider limbs. On BN254, a product is below 1.2 p if both factors are
/// below 4 p, and a sum of two such products is below 1.4 p.
impl<F: Prime254> Simd for Ifma254<F> {
    type Element = Element<F>;
    type Lanes = Lanes;

    crate::simd::integer_lanes!("avx512f,avx512ifma");

    #[inline(always)]
    fn gather(self, elements: [&Element<F>; 8]) -> Lanes {
        // SAFETY: `self` exists only where the processor has AVX512F and AVX512-IFMA.
        unsafe { memory::gather(elements.map(Element::words)) }
    }

    #[inline(always)]
    fn scattered(self, lanes: &Lanes) -> [Element<F>; 8] {
        // SAFETY: as above.
        unsafe { memory::scattered(lanes) }.map(Element::from_words)
    }

    #[inline(always)]
    fn mul(self, a: &Lanes, b: &Lanes) -> Lanes {
        let mut out = Self::ZERO;
        self.set_product(&mut out, a, b);
        out
    }

    #[inline(always)]
    fn mul_add(self, a: &Lanes, b: &Lanes, c: &Lanes, d: &Lanes) -> Lanes {
        let mut out = Self::ZERO;
        self.set_mul_add(&mut out, [a, b, c, d]);
        out
    }

    #[inline(always)]
    fn set_product(self, out: &mut Lanes, a: &Lanes, b: &Lanes) {
        // SAFETY: as above.
        unsafe { kernel::set_product::<F>(out, a, b) }
    }

    #[inline(always)]
    fn mul_assign(self, a: &mut Lanes, b: &Lanes) {
        // SAFETY: as above.
        unsafe { kernel::mul_assign::<F>(a, b) }
    }

    #[inline(always)]
    fn set_mul_add(self, out: &mut Lanes, [a, b, c, d]: [&Lanes; 4]) {
        // SAFETY: as above.
        unsafe { kernel::set_mul_add::<F>(out, a, b, c, d) }
    }

    #[inline(always)]
    fn set_loose_product(self, out: &mut Lanes, a: &Lanes, b: &Lanes) {
        // SAFETY: as above.
        unsafe { kernel::set_loose_product::<F>(out, a, b) }
    }

    #[inline(always)]
    fn set_square(self, out: &mut Lanes, a: &Lanes) {
        // SAFETY: as above.
        unsafe { kernel::set_square::<F>(out, a) }
    }

    #[inline(always)]
    fn loose_sub<const K: u64>(self, a: &Lanes, b: &Lanes) -> Lanes {
        self.lazy_sub::<K>(a, b)
    }

    #[inline(always)]
    fn loose_negate_where<const K: u64>(self, a: &Lanes, mask: u8) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::negate_where::<F, K>(a, mask) }
    }

    #[inline(always)]
    fn add(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { carried(&kernel::add(a, b)) }
    }

    #[inline(always)]
    fn sub<const K: u64>(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { carried(&kernel::sub::<F, K>(a, b)) }
    }

    #[inline(always)]
    fn sub_twice<const K: u64>(self, a: &Lanes, b: &Lanes, c: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::sub::<F, K>(a, &kernel::add(&kernel::add(b, b), c)) }
    }

    #[inline(always)]
    fn negate_where<const K: u64>(self, a: &Lanes, mask: u8) -> Lanes {
        // SAFETY: as above.
        unsafe { carried(&kernel::negate_where::<F, K>(a, mask)) }
    }

    #[inline(always)]
    fn weakly_reduced(self, a: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::weakly_reduced::<F>(a) }
    }

    #[inline(always)]
    fn rotated<const BY: i64>(self, a: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { super::ifma::kernel::turned::<BY, 5>(a) }
    }
}

impl<F: Prime254> Lazy for Ifma254<F> {
    const RADIX_BITS: i32 = 260;
    const IS_TIGHT: bool = false;
    type Fixed = kernel::Fixed;

    #[inline(always)]
    fn fixed(self, factor: &Element<F>) -> Self::Fixed {
        // SAFETY: as above.
        unsafe { kernel::fixed::<F>(&self.splat(factor)) }
    }

    #[inline(always)]
    fn set_fixed_product(self, out: &mut Lanes, a: &Lanes, factor: &Self::Fixed) {
        // SAFETY: as above.
        *out = unsafe { kernel::fixed_product::<F>(&carried(a), factor) };
    }

    #[inline(always)]
    fn set_lazy_product(self, out: &mut Lanes, a: &Lanes, factor: &Lanes) {
        *out = self.lazy_mul(&self.carried(a), factor);
    }

    #[inline(always)]
    fn lanes_of(self, numbers: [&[u64; 4]; 8]) -> Lanes {
        // SAFETY: as above.
        unsafe { memory::gather(numbers) }
    }

    #[inline(always)]
    fn numbers_of(self, lanes: &Lanes) -> [[u64; 4]; 8] {
        // SAFETY: as above.
        unsafe { memory::scattered(&kernel::reduced::<F>(lanes)) }
    }

    #[inline(always)]
    fn lazy_mul(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::mul::<F>(a, b) }
    }

    #[inline(always)]
    fn lazy_add(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::add(a, b) }
    }

    #[inline(always)]
    fn lazy_sub<const K: u64>(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::sub::<F, K>(a, b) }
    }

    #[inline(always)]
    fn carried(self, a: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { carried(a) }
    }

    #[inline(always)]
    fn transpose(self, blocks: &mut [Lanes; 8]) {
        // SAFETY: as above.
        unsafe { memory::transpose(blocks) }
    }
}
