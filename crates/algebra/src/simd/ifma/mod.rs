//! Eight elements of a prime field at a time, with the 52-bit integer multiply-add of AVX-512
//! (AVX512-IFMA).
//!
//! An element is `L` limbs of 52 bits in Montgomery form with R = 2^(52 L). With five limbs, R is
//! at least 35 p for each of our moduli. With eight, it is 2^35 p. So sums and differences need not
//! be reduced at once. Every function states the bounds that it needs and keeps, in multiples of p.
//!
//! [`Ifma::detect`] checks the processor. The kernels can be called only with the [`Ifma`] that it
//! returns.

// Code compiled for the instructions is called only with an `Ifma`, which proves that the processor
// has them.
#![allow(unsafe_code)]

pub(crate) mod kernel;
pub(crate) mod memory;

use std::marker::PhantomData;

use kernel::{Lanes, carried};
use memory::narrow::Element;
use memory::{Stored, wide};

use super::{Lazy, Limbed, NARROW, Simd, WIDE, Work};
use crate::field::SimdPrimeField;

/// Proof that this processor has the instructions of the kernels, for elements `E` with `L` limbs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ifma<E, const L: usize>(PhantomData<E>);

pub(crate) type Ifma254<F> = Ifma<Element<F>, NARROW>;
pub(crate) type Ifma381 = Ifma<wide::Element, WIDE>;

impl<E, const L: usize> Ifma<E, L> {
    /// Returns a value if the processor has the instructions.
    pub(crate) fn detect() -> Option<Self> {
        let has = is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512ifma");
        has.then_some(Self(PhantomData))
    }
}

/// On BN254, a product is below 1.2 p if both factors are below 4 p, and a sum of two such products
/// is below 1.4 p.
impl<F: Limbed<L>, E: Stored<L, Field = F>, const L: usize> Simd for Ifma<E, L> {
    type Element = E;
    type Lanes = Lanes<L>;

    // SAFETY: all-zero bits are a valid value for vectors of integers.
    const ZERO: Lanes<L> = unsafe { std::mem::zeroed() };

    #[inline(always)]
    fn with_instructions<W: Work>(self, work: W) -> W::Output {
        #[target_feature(enable = "avx512f,avx512ifma")]
        fn run<W: Work>(work: W) -> W::Output {
            work.run()
        }
        // SAFETY: `self` exists only where the processor has AVX512F and AVX512-IFMA.
        unsafe { run(work) }
    }

    #[inline(always)]
    fn gather(self, elements: [&E; 8]) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { memory::gather(elements) }
    }

    #[inline(always)]
    fn scattered(self, lanes: &Lanes<L>) -> [E; 8] {
        // SAFETY: as above.
        unsafe { memory::scattered(lanes) }
    }

    #[inline(always)]
    fn mul(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        let mut out = Self::ZERO;
        self.set_product(&mut out, a, b);
        out
    }

    #[inline(always)]
    fn mul_add(self, a: &Lanes<L>, b: &Lanes<L>, c: &Lanes<L>, d: &Lanes<L>) -> Lanes<L> {
        let mut out = Self::ZERO;
        self.set_mul_add(&mut out, [a, b, c, d]);
        out
    }

    #[inline(always)]
    fn set_product(self, out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>) {
        // SAFETY: as above.
        unsafe { kernel::set_product::<F, L>(out, a, b) }
    }

    #[inline(always)]
    fn mul_assign(self, a: &mut Lanes<L>, b: &Lanes<L>) {
        // SAFETY: as above.
        unsafe { kernel::mul_assign::<F, L>(a, b) }
    }

    #[inline(always)]
    fn set_mul_add(self, out: &mut Lanes<L>, [a, b, c, d]: [&Lanes<L>; 4]) {
        // SAFETY: as above.
        unsafe { kernel::set_mul_add::<F, L>(out, a, b, c, d) }
    }

    #[inline(always)]
    fn set_loose_product(self, out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>) {
        // SAFETY: as above.
        unsafe { kernel::set_loose_product::<F, L>(out, a, b) }
    }

    #[inline(always)]
    fn set_square(self, out: &mut Lanes<L>, a: &Lanes<L>) {
        // SAFETY: as above.
        unsafe { kernel::set_square::<F, L>(out, a) }
    }

    #[inline(always)]
    fn loose_sub<const K: u64>(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::sub::<F, L, K>(a, b) }
    }

    #[inline(always)]
    fn loose_negate_where<const K: u64>(self, a: &Lanes<L>, mask: u8) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::negate_where::<F, L, K>(a, mask) }
    }

    #[inline(always)]
    fn add(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { carried(&kernel::add(a, b)) }
    }

    #[inline(always)]
    fn sub<const K: u64>(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { carried(&kernel::sub::<F, L, K>(a, b)) }
    }

    #[inline(always)]
    fn sub_twice<const K: u64>(self, a: &Lanes<L>, b: &Lanes<L>, c: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::sub::<F, L, K>(a, &kernel::add(&kernel::add(b, b), c)) }
    }

    #[inline(always)]
    fn negate_where<const K: u64>(self, a: &Lanes<L>, mask: u8) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { carried(&kernel::negate_where::<F, L, K>(a, mask)) }
    }

    #[inline(always)]
    fn weakly_reduced(self, a: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::weakly_reduced::<F, L>(a) }
    }

    #[inline(always)]
    fn rotated<const BY: i64>(self, a: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::rotated::<BY, L>(a) }
    }
}

impl<F: SimdPrimeField> Lazy for Ifma254<F> {
    const RADIX_BITS: i32 = 260;
    const IS_TIGHT: bool = false;
    type Fixed = kernel::Fixed<NARROW>;

    #[inline(always)]
    fn fixed(self, factor: &Element<F>) -> Self::Fixed {
        // SAFETY: as above.
        unsafe { kernel::fixed::<F, NARROW>(&self.splat(factor)) }
    }

    #[inline(always)]
    fn set_fixed_product(self, out: &mut Lanes<NARROW>, a: &Lanes<NARROW>, factor: &Self::Fixed) {
        // SAFETY: as above.
        *out = unsafe { kernel::fixed_product::<F, NARROW>(&carried(a), factor) };
    }

    #[inline(always)]
    fn set_lazy_product(self, out: &mut Lanes<NARROW>, a: &Lanes<NARROW>, factor: &Lanes<NARROW>) {
        *out = self.lazy_mul(&self.carried(a), factor);
    }

    #[inline(always)]
    fn lanes_of(self, numbers: [&[u64; 4]; 8]) -> Lanes<NARROW> {
        self.gather(numbers.map(|number| Element::from_words(*number)).each_ref())
    }

    #[inline(always)]
    fn numbers_of(self, lanes: &Lanes<NARROW>) -> [[u64; 4]; 8] {
        // SAFETY: as above.
        self.scattered(&unsafe { kernel::reduced::<F, NARROW>(lanes) })
            .map(|number| *number.words())
    }

    #[inline(always)]
    fn lazy_mul(self, a: &Lanes<NARROW>, b: &Lanes<NARROW>) -> Lanes<NARROW> {
        // SAFETY: as above.
        unsafe { kernel::mul::<F, NARROW>(a, b) }
    }

    #[inline(always)]
    fn lazy_add(self, a: &Lanes<NARROW>, b: &Lanes<NARROW>) -> Lanes<NARROW> {
        // SAFETY: as above.
        unsafe { kernel::add(a, b) }
    }

    #[inline(always)]
    fn lazy_sub<const K: u64>(self, a: &Lanes<NARROW>, b: &Lanes<NARROW>) -> Lanes<NARROW> {
        self.loose_sub::<K>(a, b)
    }

    #[inline(always)]
    fn carried(self, a: &Lanes<NARROW>) -> Lanes<NARROW> {
        // SAFETY: as above.
        unsafe { carried(a) }
    }

    #[inline(always)]
    fn transpose(self, blocks: &mut [Lanes<NARROW>; 8]) {
        // SAFETY: as above.
        unsafe { memory::transpose(blocks) }
    }
}
