//! Elements of 254 and 255 bits in memory.

// Needed for loads from memory, which references keep valid, and to see vectors as numbers.
#![allow(unsafe_code)]

use std::arch::x86_64::{
    __m512i, _mm256_loadu_si256, _mm512_and_si512, _mm512_castsi256_si512, _mm512_inserti64x4,
    _mm512_or_si512, _mm512_permutex2var_epi64, _mm512_set_epi64, _mm512_set1_epi64,
    _mm512_slli_epi64, _mm512_srli_epi64, _mm512_unpackhi_epi64, _mm512_unpacklo_epi64,
};
use std::marker::PhantomData;

use zeroize::DefaultIsZeroes;

use super::{Lanes, Stored};
use crate::field::{Prime254, difference, sum};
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

impl<F: Prime254> DefaultIsZeroes for Element<F> {}

impl<F> Element<F> {
    pub(crate) fn words(&self) -> &[u64; 4] {
        &self.0
    }

    pub(crate) fn from_words(words: [u64; 4]) -> Self {
        Element(words, PhantomData)
    }
}

impl<F: Prime254> Packed for Element<F> {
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

impl<F: Prime254> Stored<NARROW> for Element<F> {
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn gather(numbers: [&Self; 8]) -> Lanes<NARROW> {
        let rows: [__m512i; 4] = std::array::from_fn(|row| {
            // SAFETY: both numbers are valid for reads of 32 bytes.
            let halves = [row, row + 4]
                .map(|at| unsafe { _mm256_loadu_si256(std::ptr::from_ref(numbers[at]).cast()) });
            _mm512_inserti64x4::<1>(_mm512_castsi256_si512(halves[0]), halves[1])
        });
        let [a, b, c, d] = transposed_words(&rows);
        let mask = _mm512_set1_epi64((1 << 52) - 1);
        let joined =
            |low: __m512i, high: __m512i| _mm512_and_si512(_mm512_or_si512(low, high), mask);
        [
            _mm512_and_si512(a, mask),
            joined(_mm512_srli_epi64::<52>(a), _mm512_slli_epi64::<12>(b)),
            joined(_mm512_srli_epi64::<40>(b), _mm512_slli_epi64::<24>(c)),
            joined(_mm512_srli_epi64::<28>(c), _mm512_slli_epi64::<36>(d)),
            _mm512_srli_epi64::<16>(d),
        ]
    }

    /// The numbers must be below 2^256.
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn scattered(lanes: &Lanes<NARROW>) -> [Self; 8] {
        let [a, b, c, d, e] = *lanes;
        let rows = transposed_words(&[
            _mm512_or_si512(a, _mm512_slli_epi64::<52>(b)),
            _mm512_or_si512(_mm512_srli_epi64::<12>(b), _mm512_slli_epi64::<40>(c)),
            _mm512_or_si512(_mm512_srli_epi64::<24>(c), _mm512_slli_epi64::<28>(d)),
            _mm512_or_si512(_mm512_srli_epi64::<36>(d), _mm512_slli_epi64::<16>(e)),
        ]);
        // SAFETY: a vector has the size of two numbers, and all bits are valid.
        let pairs = rows.map(|row| unsafe { std::mem::transmute::<__m512i, [[u64; 4]; 2]>(row) });
        std::array::from_fn(|lane| Self::from_words(pairs[lane % 4][lane / 4]))
    }
}

/// Transposes four by four words in both halves of the rows.
#[inline]
#[target_feature(enable = "avx512f")]
fn transposed_words([a, b, c, d]: &[__m512i; 4]) -> [__m512i; 4] {
    let even = _mm512_set_epi64(13, 12, 5, 4, 9, 8, 1, 0);
    let odd = _mm512_set_epi64(15, 14, 7, 6, 11, 10, 3, 2);
    let (low, low_next) = (_mm512_unpacklo_epi64(*a, *b), _mm512_unpacklo_epi64(*c, *d));
    let (high, high_next) = (_mm512_unpackhi_epi64(*a, *b), _mm512_unpackhi_epi64(*c, *d));
    [
        _mm512_permutex2var_epi64(low, even, low_next),
        _mm512_permutex2var_epi64(high, even, high_next),
        _mm512_permutex2var_epi64(low, odd, low_next),
        _mm512_permutex2var_epi64(high, odd, high_next),
    ]
}
