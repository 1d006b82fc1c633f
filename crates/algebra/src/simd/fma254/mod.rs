//! Eight elements of a prime field of 254 bits at a time, with fused multiply-adds: the coordinates
//! and the scalars of BN254, and the scalars of BLS12-381.
//!
//! The code is written for [`Quad`], a vector of four lanes. `x86.rs`, `neon.rs` and `wasm.rs` each
//! define it.
//!
//! An element is five limbs of 51 bits, in Montgomery form with R = 2^255. Limbs are floating-point
//! numbers with signs, as are the elements. This has three advantages over the limbs of
//! `fma`, which has the wider field of BLS12-381:
//!
//! - Differences and negatives need no multiple of the modulus and no carries.
//! - The reduction of a product adds at most half of the modulus. So 2^255 is large enough for R,
//!   although it is only 2.6 times the modulus.
//! - Limbs need not be converted before they are multiplied.
//!
//! *Normalised* limbs are between -2^50 and 2^50, except for the topmost one. A sum or difference
//! of two of them may be multiplied as it is. A product of two such limbs reaches 2^102, which is
//! exactly the most that the multiply-adds can split.
//!
//! [`Fma254::detect`] checks the processor. The kernels can be called only with the [`Fma254`] that
//! it returns.

// Code compiled for the instructions is called only with an `Fma254`, which proves that the
// processor has them.
#![allow(unsafe_code)]

#[cfg_attr(target_arch = "x86_64", path = "x86.rs")]
#[cfg_attr(target_arch = "aarch64", path = "neon.rs")]
#[cfg_attr(target_arch = "wasm32", path = "wasm.rs")]
mod arch;
#[cfg(target_arch = "x86_64")]
#[macro_use]
mod assembly;
mod constants;
mod kernel;
pub(super) mod memory;
mod product;
mod sums;
mod vector;

use std::marker::PhantomData;
use std::mem::MaybeUninit;

use arch::{Multiplier, Quad};
use constants::Constants;
use memory::Element;
use product::{Formula, Product, Square};

use super::{Lazy, Simd, Work};
use crate::field::{Prime254, sum};

/// Number of limbs.
const LIMBS: usize = 5;
/// Bits of a limb.
const LIMB_BITS: u32 = 51;
/// Mask of the bits of a limb.
const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;
/// Half the range of a limb.
const HALF: u64 = 1 << (LIMB_BITS - 1);
/// Floating-point numbers with the exponent of this one have a last bit that weighs 1.
const EXPONENT: f64 = (1u64 << 52) as f64;

/// Four elements, limb by limb.
type Half = [Quad; LIMBS];
/// Eight elements.
type Lanes = [Half; 2];

impl Quad {
    #[inline(always)]
    const fn from_words(words: [u64; 4]) -> Self {
        // SAFETY: all bits are a valid vector.
        unsafe { std::mem::transmute(words) }
    }

    #[inline(always)]
    fn words(self) -> [u64; 4] {
        // SAFETY: a vector has no padding.
        unsafe { std::mem::transmute(self) }
    }

    #[inline(always)]
    const fn splat(number: f64) -> Self {
        Self::from_words([number.to_bits(); 4])
    }
}

/// Proof that this processor has the instructions of the kernels, for elements of `F`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fma254<F>(Multiplier, PhantomData<F>);

impl<F: Prime254> Fma254<F> {
    const CONSTANTS: &'static Constants = &Constants::new(&F::MODULUS);
    /// Whether the modulus has 255 bits. Then 2^255 is only 1.1 p, and a product of two reduced
    /// elements is below 0.73 p. The product of two factors' bounds must be below 0.65.
    const IS_WIDE: bool = F::MODULUS[3] >> 62 != 0;

    /// Returns a value if the processor has the instructions.
    pub(crate) fn detect() -> Option<Self> {
        Some(Self(Multiplier::detect()?, PhantomData))
    }

    /// As [`Self::detect`], with AVX-512 for the products.
    #[cfg(target_arch = "x86_64")]
    pub(crate) fn detect_avx512() -> Option<Self> {
        Some(Self(Multiplier::detect_avx512()?, PhantomData))
    }

    /// Returns a value if the process has chosen NEON. That choice is made for BN254 only.
    #[cfg(target_arch = "aarch64")]
    #[inline]
    pub(crate) fn chosen_neon() -> Option<Self> {
        let is_chosen = crate::instructions::NEON.load(std::sync::atomic::Ordering::Relaxed);
        Self::detect().filter(|_| is_chosen && !Self::IS_WIDE)
    }

    /// As [`Self::detect`], for BN254 only. A second curve would make each page's download larger.
    #[cfg(target_arch = "wasm32")]
    #[inline(always)]
    pub(crate) fn detect_bn254() -> Option<Self> {
        if Self::IS_WIDE { None } else { Self::detect() }
    }

    /// # Safety
    /// `out` must be valid for writes, and the factors for reads. They may be the same.
    #[inline(always)]
    unsafe fn write<const N: usize>(
        self,
        out: *mut Lanes,
        formula: impl Formula<N>,
        factors: [*const Lanes; N],
    ) {
        // SAFETY: `self` exists only where the processor has the instructions.
        unsafe { self.0.write(out, formula, factors, Self::CONSTANTS) }
    }
}

/// The halves of each factor, from `first` on.
///
/// # Safety
/// The factors must be valid for reads while the result is used.
#[inline(always)]
unsafe fn halves<'a, const N: usize>(factors: [*const Lanes; N], first: usize) -> [&'a [Half]; N] {
    let mut halves = [&[][..]; N];
    for i in 0..N {
        // SAFETY: the caller guarantees the pointer.
        halves[i] = &unsafe { &*factors[i] }[first..];
    }
    halves
}

/// Other bounds hold than for wider limbs, and for magnitudes, because elements have signs.
/// Multiples of the modulus are never added. A product or a sum of two products must stay below
/// 2^255, which is 2.6 p: the products of the factors' bounds must add up to less than 5.6. Numbers
/// up to 4.4 p can be reduced.
impl<F: Prime254> Simd for Fma254<F> {
    type Element = Element<F>;
    type Lanes = Lanes;

    const ZERO: Lanes = [[Quad::splat(0.0); LIMBS]; 2];

    #[inline(always)]
    fn with_instructions<W: Work>(self, work: W) -> W::Output {
        #[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
        fn run<W: Work>(work: W) -> W::Output {
            work.run()
        }
        // SAFETY: `self` exists only where the processor has the instructions.
        unsafe { run(work) }
    }

    #[inline(always)]
    fn gather(self, elements: [&Element<F>; 8]) -> Lanes {
        // SAFETY: as above.
        unsafe { memory::gather(elements.map(Element::words)) }
    }

    #[inline(always)]
    fn scattered(self, lanes: &Lanes) -> [Element<F>; 8] {
        // SAFETY: as above.
        unsafe { memory::scattered(lanes) }.map(Element::from_words)
    }

    #[inline(always)]
    fn mul(self, a: &Lanes, b: &Lanes) -> Lanes {
        let mut out = MaybeUninit::uninit();
        // SAFETY: as above, and the product writes all of `out`.
        unsafe {
            self.write(out.as_mut_ptr(), Product, [a, b]);
            out.assume_init()
        }
    }

    #[inline(always)]
    fn set_product(self, out: &mut Lanes, a: &Lanes, b: &Lanes) {
        // SAFETY: as above. The pointers are references.
        unsafe { self.write(out, Product, [a, b]) }
    }

    #[inline(always)]
    fn mul_assign(self, a: &mut Lanes, b: &Lanes) {
        let a = std::ptr::from_mut(a);
        // SAFETY: as above.
        unsafe { self.write(a, Product, [a, b]) }
    }

    #[inline(always)]
    fn set_square(self, out: &mut Lanes, a: &Lanes) {
        // SAFETY: as above.
        unsafe { self.write(out, Square, [a]) }
    }

    #[inline(always)]
    fn set_mul_add(self, out: &mut Lanes, factors: [&Lanes; 4]) {
        // SAFETY: as above.
        unsafe { self.write(out, Product, factors.map(std::ptr::from_ref)) }
    }

    #[inline(always)]
    fn mul_add(self, a: &Lanes, b: &Lanes, c: &Lanes, d: &Lanes) -> Lanes {
        let mut out = MaybeUninit::uninit();
        // SAFETY: as above, and the product writes all of `out`.
        unsafe {
            self.write(out.as_mut_ptr(), Product, [a, b, c, d]);
            out.assume_init()
        }
    }

    #[inline(always)]
    fn add(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::add(a, b) }
    }

    #[inline(always)]
    fn sub<const K: u64>(self, a: &Lanes, b: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::sub(a, b) }
    }

    #[inline(always)]
    fn sub_twice<const K: u64>(self, a: &Lanes, b: &Lanes, c: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::sub(&kernel::sub(a, b), &kernel::add(b, c)) }
    }

    #[inline(always)]
    fn negate_where<const K: u64>(self, a: &Lanes, mask: u8) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::negate_where(a, mask) }
    }

    #[inline(always)]
    fn weakly_reduced(self, a: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::weakly_reduced(a, Self::CONSTANTS) }
    }

    #[inline(always)]
    fn rotated<const BY: i64>(self, a: &Lanes) -> Lanes {
        // SAFETY: as above.
        unsafe { kernel::rotated::<BY>(a) }
    }
}

/// Carries are never delayed here, but limbs of sums are larger than normalised ones.
impl<F: Prime254> Lazy for Fma254<F> {
    const RADIX_BITS: i32 = 255;
    const IS_TIGHT: bool = true;
    const IS_FULL: bool = Self::IS_WIDE;
    type Fixed = product::Fixed;

    #[inline(always)]
    fn fixed(self, factor: &Element<F>) -> Self::Fixed {
        let weighted = self.mul(&Self::CONSTANTS.weights, &self.splat(factor));
        // SAFETY: as above.
        unsafe { kernel::fixed(&weighted, Self::CONSTANTS) }
    }

    #[inline(always)]
    fn set_fixed_product(self, out: &mut Lanes, a: &Lanes, factor: &Self::Fixed) {
        // SAFETY: as above.
        unsafe { self.write(out, factor, [a]) }
    }

    #[inline(always)]
    fn set_lazy_product(self, out: &mut Lanes, a: &Lanes, factor: &Lanes) {
        if Self::IS_WIDE {
            self.set_product(out, &self.weakly_reduced(a), factor);
        } else {
            self.set_product(out, a, factor);
        }
    }

    #[inline(always)]
    fn lanes_of(self, numbers: [&[u64; 4]; 8]) -> Lanes {
        let numbers = numbers.map(|number| sum(number, &memory::OFFSET));
        // SAFETY: as above.
        unsafe { memory::gather(numbers.each_ref()) }
    }

    #[inline(always)]
    fn numbers_of(self, lanes: &Lanes) -> [[u64; 4]; 8] {
        let lanes = self.carried(lanes);
        // SAFETY: as above.
        unsafe { memory::scattered(&lanes) }.map(|number| memory::reduced::<F>(&number))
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
        if Self::IS_WIDE { self.weakly_reduced(a) } else { *a }
    }

    #[inline(always)]
    fn transpose(self, blocks: &mut [Lanes; 8]) {
        // SAFETY: as above.
        unsafe { memory::transpose(blocks) }
    }
}
