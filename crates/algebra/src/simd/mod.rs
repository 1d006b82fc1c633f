//! The vector kernels, and their interface: operations on eight field elements at a time.
//!
//! There are two kernels: `ifma` multiplies integers, and `fma` floating-point numbers. Each is
//! written for any number of limbs. Five limbs hold the scalars of both curves and the coordinates
//! of BN254, and eight hold the coordinates of BLS12-381.
//!
//! Elements are in Montgomery form. The limbs have spare bits, so a sum or a difference needs no
//! reduction before it is multiplied. Every function states the bounds that it needs and keeps, in
//! multiples of the modulus p. The bounds in this file are those of `ifma` with eight limbs. The
//! other cases have less room, and `bounds` checks the formulas in all of them.
//!
//! A kernel may skip the carries of a result that is called *loose*. Only sums, differences and
//! [`Simd::weakly_reduced`] take such a value.
//!
//! A value of a type that implements [`Simd`] proves that the processor has the instructions,
//! because only a check of the processor can create one.

pub(crate) mod coordinate;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64", target_feature = "simd128"))]
pub(crate) mod fma;
#[cfg(target_arch = "x86_64")]
pub(crate) mod ifma;
pub(crate) mod packed;
pub(crate) mod plain;

use crate::field::{BaseField, SimdPrimeField, bls12_381};
use crate::simd::packed::Packed;

/// The limbs of a field of 254 or 255 bits.
const NARROW: usize = 5;
/// The limbs of a field of 381 bits.
const WIDE: usize = 8;

/// A field whose elements have `L` limbs.
pub(crate) trait Limbed<const L: usize> {
    /// The modulus, in words of 64 bits.
    const WORDS: &[u64];
}

impl<F: SimdPrimeField> Limbed<NARROW> for F {
    const WORDS: &[u64] = &F::MODULUS;
}

impl Limbed<WIDE> for blst::blst_fp {
    const WORDS: &[u64] = &bls12_381::MODULUS;
}

/// Code that uses the operations. [`Work::run`] must always be inlined. This is a trait because
/// closures cannot have that attribute.
pub(crate) trait Work {
    type Output;
    fn run(self) -> Self::Output;
}

/// The operations on eight elements. All but the products are inlined into the work that
/// [`Self::with_instructions`] runs. Elsewhere they are slow, but correct.
pub(crate) trait Simd: Copy + Send + Sync {
    /// An element in memory.
    type Element: Packed;
    /// Eight elements, limb by limb. Carries are propagated in every value that is not loose.
    type Lanes: Copy + Send + Sync;

    /// Eight zeros.
    const ZERO: Self::Lanes;

    /// Runs work compiled for the instructions. This covers only code that is inlined into it.
    fn with_instructions<W: Work>(self, work: W) -> W::Output;

    /// Loads eight elements into lanes.
    fn gather(self, elements: [&Self::Element; 8]) -> Self::Lanes;
    /// Stores lanes as eight elements.
    fn scattered(self, lanes: &Self::Lanes) -> [Self::Element; 8];

    /// `a · b`, below 1.001 p. The product of the factors' bounds must be below 2^16.
    fn mul(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a · b + c · d` with one reduction, below 1.001 p. Each product of bounds must be below
    /// 2^15.
    fn mul_add(
        self,
        a: &Self::Lanes,
        b: &Self::Lanes,
        c: &Self::Lanes,
        d: &Self::Lanes,
    ) -> Self::Lanes;
    /// `a + b`.
    fn add(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a - b + K · p`, which must not be negative. `K` is at least the bound of `b`.
    fn sub<const K: u64>(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a - 2 · b - c + K · p`, which must not be negative. The result is loose.
    fn sub_twice<const K: u64>(
        self,
        a: &Self::Lanes,
        b: &Self::Lanes,
        c: &Self::Lanes,
    ) -> Self::Lanes;
    /// `K · p - a` in the lanes that `mask` selects, and `a` in the others.
    fn negate_where<const K: u64>(self, a: &Self::Lanes, mask: u8) -> Self::Lanes;
    /// Reduces an element below 2^10 p to one below 1.001 p.
    fn weakly_reduced(self, a: &Self::Lanes) -> Self::Lanes;
    /// Moves each element down by `BY` lanes, wrapping around. `BY` is 1, 2 or 4.
    fn rotated<const BY: i64>(self, a: &Self::Lanes) -> Self::Lanes;

    /// [`Self::mul`], written to its place. A copy of the result can take a tenth as long again.
    #[inline(always)]
    fn set_product(self, out: &mut Self::Lanes, a: &Self::Lanes, b: &Self::Lanes) {
        *out = self.mul(a, b);
    }

    /// Replaces `a` by `a · b`.
    #[inline(always)]
    fn mul_assign(self, a: &mut Self::Lanes, b: &Self::Lanes) {
        *a = self.mul(a, b);
    }

    /// [`Self::set_product`] with a loose result.
    #[inline(always)]
    fn set_loose_product(self, out: &mut Self::Lanes, a: &Self::Lanes, b: &Self::Lanes) {
        self.set_product(out, a, b);
    }

    /// [`Self::sub`] with a loose result.
    #[inline(always)]
    fn loose_sub<const K: u64>(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes {
        self.sub::<K>(a, b)
    }

    /// [`Self::negate_where`] with a loose result.
    #[inline(always)]
    fn loose_negate_where<const K: u64>(self, a: &Self::Lanes, mask: u8) -> Self::Lanes {
        self.negate_where::<K>(a, mask)
    }

    /// The square of a product, or of an element from memory. The result is loose.
    #[inline(always)]
    fn set_square(self, out: &mut Self::Lanes, a: &Self::Lanes) {
        *out = self.mul(a, a);
    }

    /// [`Self::set_square`], returned.
    #[inline(always)]
    fn loose_square(self, a: &Self::Lanes) -> Self::Lanes {
        let mut out = Self::ZERO;
        self.set_square(&mut out, a);
        out
    }

    /// A square that can be multiplied. The addition propagates its carries.
    #[inline(always)]
    fn square(self, a: &Self::Lanes) -> Self::Lanes {
        self.add(&self.loose_square(a), &Self::ZERO)
    }

    /// [`Self::mul_add`], written to its place.
    #[inline(always)]
    fn set_mul_add(self, out: &mut Self::Lanes, [a, b, c, d]: [&Self::Lanes; 4]) {
        *out = self.mul_add(a, b, c, d);
    }

    /// Copies one element to every lane.
    #[inline(always)]
    fn splat(self, element: &Self::Element) -> Self::Lanes {
        self.gather([element; 8])
    }

    /// The inverse of each lane, by one inversion of the product of all lanes. Returns `None` if a
    /// lane is zero.
    #[inline(always)]
    fn inverses(self, lanes: &Self::Lanes) -> Option<Self::Lanes> {
        // For each lane, the products of one, two and four other lanes. Together they are all seven
        // others.
        let one = self.rotated::<1>(lanes);
        let pair = self.mul(lanes, &one);
        let two = self.rotated::<2>(&pair);
        let quad = self.mul(&pair, &two);
        let four = self.rotated::<4>(&quad);
        let [product, ..] = self.scattered(&self.mul(&quad, &four));
        let inverse = inverse(&product)?;
        Some(self.mul(&self.mul(&self.splat(&inverse), &one), &self.mul(&two, &four)))
    }
}

/// The inverse of a packed element, or `None` for zero.
fn inverse<E: Packed>(element: &E) -> Option<E> {
    #[cfg(test)]
    let element = &crate::tests::taint::removed(*element);
    let element = element.unpack();
    (!element.is_zero()).then(|| E::pack(&element.invert()))
}

/// Splits a number into limbs. The topmost limb keeps the bits that are left.
const fn to_limbs<const L: usize>(words: &[u64], bits: u32) -> [u64; L] {
    let mut limbs = [0; L];
    let mut i = 0;
    while i < L {
        let word = i * bits as usize / 64;
        let next = if word + 1 < words.len() { words[word + 1] } else { 0 };
        let both = (next as u128) << 64 | words[word] as u128;
        let mask = if i < L - 1 { (1 << bits) - 1 } else { u64::MAX };
        limbs[i] = (both >> (i * bits as usize % 64)) as u64 & mask;
        i += 1;
    }
    limbs
}

/// Operations with delayed carries, for long sequences of sums and products. Factors of a product
/// need carried limbs. All other functions take any limbs, as long as the whole number is within
/// its bounds.
pub(crate) trait Lazy: Simd {
    /// Base-2 logarithm of R in the Montgomery form.
    const RADIX_BITS: i32;
    /// Whether the limbs have room only for sums of a few elements.
    const IS_TIGHT: bool;
    /// Whether each sum must even be reduced before more is added.
    const IS_FULL: bool = false;

    /// A factor that is prepared for many products.
    type Fixed;

    fn fixed(self, factor: &Self::Element) -> Self::Fixed;
    /// As [`Self::set_lazy_product`], with a prepared factor.
    fn set_fixed_product(self, out: &mut Self::Lanes, a: &Self::Lanes, factor: &Self::Fixed);
    /// `a · factor`, below 2 p. `a` is below 35 p and needs no carried limbs. The factor is below
    /// 1.01 p.
    fn set_lazy_product(self, out: &mut Self::Lanes, a: &Self::Lanes, factor: &Self::Lanes);
    /// Loads eight numbers below p.
    fn lanes_of(self, numbers: [&[u64; 4]; 8]) -> Self::Lanes;
    /// Stores eight elements below 2 p as numbers below p.
    fn numbers_of(self, lanes: &Self::Lanes) -> [[u64; 4]; 8];
    /// `a · b`, below 2 p if one factor is below 1.01 p and the other below 35 p.
    fn lazy_mul(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a + b`.
    fn lazy_add(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a - b + K · p`. `K` is at least the bound of `b`.
    fn lazy_sub<const K: u64>(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// Propagates the carries upwards.
    fn carried(self, a: &Self::Lanes) -> Self::Lanes;
    /// Transposes eight blocks: lane i of block j moves to lane j of block i.
    fn transpose(self, blocks: &mut [Self::Lanes; 8]);
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
pub(crate) mod bounds;
#[cfg(test)]
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod tests;
