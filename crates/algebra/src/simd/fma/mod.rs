//! Eight elements of a prime field at a time, with fused multiply-adds.
//!
//! A fused multiply-add rounds only once. For a large constant `c`, `a · b + c` therefore contains
//! exactly the upper half of the product, and a second multiply-add gives the lower half. The
//! method is from Emmart, Zheng, Weems, "Faster Modular Exponentiation Using Double Precision
//! Floating Point Arithmetic on the GPU", ARITH 2018.
//!
//! The code is written for [`Quad`], a vector of four lanes. `x86.rs`, `neon.rs` and `wasm.rs` each
//! define it.
//!
//! An element is `L` limbs of B bits, in Montgomery form with R = 2^(L B):
//!
//! | field | L | B | R |
//! |---|---|---|---|
//! | the coordinates of BN254, and its scalars | 5 | 51 | 2.6 p |
//! | the scalars of BLS12-381 | 5 | 51 | 1.1 p |
//! | the coordinates of BLS12-381 | 8 | 48 | 9.8 p |
//!
//! Limbs are floating-point numbers with signs, as are the elements. This has three advantages:
//!
//! - Differences and negatives need no multiple of the modulus and no carries.
//! - The reduction of a product adds at most half of the modulus, so R can be so small.
//! - Limbs need not be converted before they are multiplied.
//!
//! The magnitude of *normalised* limbs is at most 2^(B - 1), except for the topmost one. A sum or
//! difference of two of them may be multiplied as it is. With 51 bits, a product of two such limbs
//! reaches 2^102, which is exactly the most that the multiply-adds can split.
//!
//! [`Fma::detect`] checks the processor. The kernels can be called only with the [`Fma`] that it
//! returns.

// Code compiled for the instructions is called only with an `Fma`, which proves that the processor
// has them.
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
mod lazy;
pub(super) mod memory;
#[macro_use]
mod product;
mod schedules;
mod sums;
mod vector;

use std::marker::PhantomData;
use std::mem::MaybeUninit;

use arch::{Multiplier, Quad};
use constants::Constants;
use memory::Stored;
use product::{Formula, Product, Square};

use super::{Limbed, NARROW, Simd, WIDE, Work};

/// Floating-point numbers with the exponent of this one have a last bit that weighs 1.
const EXPONENT: f64 = (1u64 << 52) as f64;

/// Bits of a limb. Wide elements have R = 2^384 as in `blst`, so packing them takes no product.
const fn limb_bits(limbs: usize) -> u32 {
    if limbs == WIDE { 48 } else { 51 }
}

/// Four elements, limb by limb.
type Half<const L: usize> = [Quad; L];
/// Eight elements.
type Lanes<const L: usize> = [Half<L>; 2];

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

/// Proof that this processor has the instructions of the kernels, for elements `E` with `L` limbs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fma<E, const L: usize>(Multiplier, PhantomData<E>);

pub(crate) type Fma254<F> = Fma<memory::narrow::Element<F>, NARROW>;
pub(crate) type Fma381 = Fma<memory::wide::Element, WIDE>;

impl<F: Limbed<L>, E: Stored<L, Field = F>, const L: usize> Fma<E, L> {
    const CONSTANTS: &'static Constants<L> = &Constants::new(F::WORDS);
    /// Both fields of BN254 have 254 bits.
    const IS_OF_BLS12_381: bool = L == WIDE || F::WORDS[3] >> 62 != 0;

    /// Returns a value if the processor has the instructions.
    pub(crate) fn detect() -> Option<Self> {
        Some(Self(Multiplier::detect()?, PhantomData))
    }

    /// As [`Self::detect`], with AVX-512 for the products.
    #[cfg(target_arch = "x86_64")]
    pub(crate) fn detect_avx512() -> Option<Self> {
        Some(Self(Multiplier::detect_avx512()?, PhantomData))
    }

    /// # Safety
    /// `out` must be valid for writes, and the factors for reads. They may be the same.
    #[inline(always)]
    unsafe fn write<const N: usize>(
        self,
        out: *mut Lanes<L>,
        formula: impl Formula<N, L>,
        factors: [*const Lanes<L>; N],
    ) {
        // SAFETY: `self` exists only where the processor has the instructions.
        unsafe { self.0.write(out, formula, factors, Self::CONSTANTS) }
    }
}

/// An operation that is inlined, except for BLS12-381 in WebAssembly. A call is slower, but pages
/// on BN254 download that code too.
macro_rules! inlined {
    ($operation:expr) => {
        match cfg!(target_arch = "wasm32") && Self::IS_OF_BLS12_381 {
            true => called(|| $operation),
            false => $operation,
        }
    };
}

#[inline(never)]
fn called<T>(operation: impl FnOnce() -> T) -> T {
    operation()
}

/// The halves of each factor, from `first` on.
///
/// # Safety
/// The factors must be valid for reads while the result is used.
#[inline(always)]
unsafe fn halves<'a, const N: usize, const L: usize>(
    factors: [*const Lanes<L>; N],
    first: usize,
) -> [&'a [Half<L>]; N] {
    let mut halves = [&[][..]; N];
    for i in 0..N {
        // SAFETY: the caller guarantees the pointer.
        halves[i] = &unsafe { &*factors[i] }[first..];
    }
    halves
}

/// The bounds are those of magnitudes, because elements have signs. Multiples of the modulus are
/// never added. A product is at most `a b / R + 0.501 p`, and must stay below R. Numbers up to
/// 4.4 p can be reduced.
impl<F: Limbed<L>, E: Stored<L, Field = F>, const L: usize> Simd for Fma<E, L>
where
    Product: Formula<2, L> + Formula<4, L>,
    Square: Formula<1, L>,
{
    type Element = E;
    type Lanes = Lanes<L>;

    const ZERO: Lanes<L> = [[Quad::splat(0.0); L]; 2];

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
    fn gather(self, elements: [&E; 8]) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { inlined!(memory::gather(elements)) }
    }

    #[inline(always)]
    fn scattered(self, lanes: &Lanes<L>) -> [E; 8] {
        // SAFETY: as above.
        unsafe { memory::scattered(lanes) }
    }

    #[inline(always)]
    fn mul(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        let mut out = MaybeUninit::uninit();
        // SAFETY: as above, and the product writes all of `out`.
        unsafe {
            self.write(out.as_mut_ptr(), Product, [a, b]);
            out.assume_init()
        }
    }

    #[inline(always)]
    fn set_product(self, out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>) {
        // SAFETY: as above. The pointers are references.
        unsafe { self.write(out, Product, [a, b]) }
    }

    #[inline(always)]
    fn mul_assign(self, a: &mut Lanes<L>, b: &Lanes<L>) {
        let a = std::ptr::from_mut(a);
        // SAFETY: as above.
        unsafe { self.write(a, Product, [a, b]) }
    }

    #[inline(always)]
    fn set_square(self, out: &mut Lanes<L>, a: &Lanes<L>) {
        // SAFETY: as above.
        unsafe { self.write(out, Square, [a]) }
    }

    #[inline(always)]
    fn loose_square(self, a: &Lanes<L>) -> Lanes<L> {
        let mut out = MaybeUninit::uninit();
        // SAFETY: as above, and the square writes all of `out`.
        unsafe {
            self.write(out.as_mut_ptr(), Square, [a]);
            out.assume_init()
        }
    }

    #[inline(always)]
    fn square(self, a: &Lanes<L>) -> Lanes<L> {
        self.loose_square(a)
    }

    #[inline(always)]
    fn set_mul_add(self, out: &mut Lanes<L>, factors: [&Lanes<L>; 4]) {
        // SAFETY: as above.
        unsafe { self.write(out, Product, factors.map(std::ptr::from_ref)) }
    }

    #[inline(always)]
    fn mul_add(self, a: &Lanes<L>, b: &Lanes<L>, c: &Lanes<L>, d: &Lanes<L>) -> Lanes<L> {
        let mut out = MaybeUninit::uninit();
        // SAFETY: as above, and the product writes all of `out`.
        unsafe {
            self.write(out.as_mut_ptr(), Product, [a, b, c, d]);
            out.assume_init()
        }
    }

    #[inline(always)]
    fn add(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { inlined!(kernel::add(a, b)) }
    }

    #[inline(always)]
    fn sub<const K: u64>(self, a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { inlined!(kernel::sub(a, b)) }
    }

    #[inline(always)]
    fn sub_twice<const K: u64>(self, a: &Lanes<L>, b: &Lanes<L>, c: &Lanes<L>) -> Lanes<L> {
        self.sub::<K>(&self.sub::<K>(a, b), &self.add(b, c))
    }

    #[inline(always)]
    fn negate_where<const K: u64>(self, a: &Lanes<L>, mask: u8) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { inlined!(kernel::negate_where(a, mask)) }
    }

    #[inline(always)]
    fn weakly_reduced(self, a: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::weakly_reduced(a, Self::CONSTANTS) }
    }

    #[inline(always)]
    fn rotated<const BY: i64>(self, a: &Lanes<L>) -> Lanes<L> {
        // SAFETY: as above.
        unsafe { kernel::rotated::<BY, L>(a) }
    }
}
