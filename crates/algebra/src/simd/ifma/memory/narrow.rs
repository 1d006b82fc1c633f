//! Elements of 254 and 255 bits in memory.

// Needed to define conversions that are compiled for the instructions.
#![allow(unsafe_code)]

use std::arch::x86_64::{
    _mm512_or_si512 as or, _mm512_slli_epi64 as shl, _mm512_srli_epi64 as shr,
};
use std::marker::PhantomData;

use zeroize::DefaultIsZeroes;

use super::{Lanes, Stored, limb, loaded, stored};
use crate::field::{SimdPrimeField, difference, sum};
use crate::simd::NARROW;
use crate::simd::packed::{CacheLine, Packed};

/// An element of `F` in 32 bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(C, align(32))]
pub(crate) struct Element<F>([u64; 4], PhantomData<F>);

impl<F> Default for Element<F> {
    fn default() -> Self {
        Element([0; 4], PhantomData)
    }
}

impl<F: SimdPrimeField> DefaultIsZeroes for Element<F> {}

impl<F> Element<F> {
    pub(crate) fn words(&self) -> &[u64; 4] {
        &self.0
    }

    pub(crate) fn from_words(words: [u64; 4]) -> Self {
        Element(words, PhantomData)
    }
}

impl<F: SimdPrimeField> Packed for Element<F> {
    type Field = F;
    type Alignment = CacheLine;

    const BLANK: Self = Element([0; 4], PhantomData);

    fn pack(element: &F) -> Self {
        // 16 times the element has R = 2^260 instead of 2^256.
        Self::from_words((0..4).fold(*element, |sum, _| sum.add(&sum)).words())
    }

    fn unpack(&self) -> F {
        let (less, is_below) = difference(&self.0, &F::MODULUS);
        let (less, is_below_two) = difference(&less, &F::MODULUS);
        let number = match (is_below, is_below_two) {
            (true, _) => self.0,
            (false, true) => sum(&less, &F::MODULUS),
            (false, false) => less,
        };
        F::from_words(number).halved().halved().halved().halved()
    }

    fn negated(&self) -> Self {
        Self::from_words(difference(&sum(&F::MODULUS, &F::MODULUS), &self.0).0)
    }

    fn is_blank(&self) -> bool {
        self.0 == [0; 4]
    }
}

impl<F: SimdPrimeField> Stored<NARROW> for Element<F> {
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn gather(elements: [&Self; 8]) -> Lanes<NARROW> {
        let [a, b, c, d] = loaded(elements.map(Self::words));
        [
            limb(a),
            limb(or(shr::<52>(a), shl::<12>(b))),
            limb(or(shr::<40>(b), shl::<24>(c))),
            limb(or(shr::<28>(c), shl::<36>(d))),
            shr::<16>(d),
        ]
    }

    /// The numbers must be below 2^256.
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn scattered(&[a, b, c, d, e]: &Lanes<NARROW>) -> [Self; 8] {
        let words = [
            or(a, shl::<52>(b)),
            or(shr::<12>(b), shl::<40>(c)),
            or(shr::<24>(c), shl::<28>(d)),
            or(shr::<36>(d), shl::<16>(e)),
        ];
        stored(&words).map(Self::from_words)
    }
}
