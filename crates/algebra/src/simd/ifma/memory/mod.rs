//! Elements in memory, and their conversion to and from lanes.

// Needed to call the conversions, for loads from memory, which references keep valid, and to see
// vectors as numbers.
#![allow(unsafe_code)]

pub(crate) mod narrow;
pub(crate) mod wide;

use std::arch::x86_64::{
    __m512i, _mm256_loadu_si256, _mm512_and_si512, _mm512_castsi256_si512, _mm512_inserti64x4,
    _mm512_permutex2var_epi64, _mm512_set_epi64, _mm512_set1_epi64, _mm512_shuffle_i64x2,
    _mm512_ternarylogic_epi64, _mm512_unpackhi_epi64, _mm512_unpacklo_epi64,
};

use super::kernel::{LIMB_MASK, Lanes};
use crate::field::constant_time::{Blend, LaneMask};
use crate::simd::NARROW;
use crate::simd::packed::Packed;

/// An element with `L` limbs.
pub(crate) trait Stored<const L: usize>: Packed {
    /// # Safety
    /// The processor must have AVX512F and AVX512-IFMA.
    unsafe fn gather(elements: [&Self; 8]) -> Lanes<L>;
    /// # Safety
    /// As for [`Self::gather`].
    unsafe fn scattered(lanes: &Lanes<L>) -> [Self; 8];
}

/// Loads eight elements into lanes.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(super) fn gather<E: Stored<L>, const L: usize>(elements: [&E; 8]) -> Lanes<L> {
    // SAFETY: this function is compiled for the same instructions.
    unsafe { E::gather(elements) }
}

/// Stores carried limbs as eight elements.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(super) fn scattered<E: Stored<L>, const L: usize>(lanes: &Lanes<L>) -> [E; 8] {
    // SAFETY: as above.
    unsafe { E::scattered(lanes) }
}

/// The bits of a limb.
#[inline]
#[target_feature(enable = "avx512f")]
fn limb(bits: __m512i) -> __m512i {
    _mm512_and_si512(bits, _mm512_set1_epi64(LIMB_MASK.cast_signed()))
}

/// Loads four words of eight numbers, word by word.
#[inline]
#[target_feature(enable = "avx512f")]
fn loaded(numbers: [&[u64; 4]; 8]) -> [__m512i; 4] {
    transposed_words(&std::array::from_fn(|row| {
        // SAFETY: both numbers are valid for reads of 32 bytes.
        let halves = [row, row + 4]
            .map(|at| unsafe { _mm256_loadu_si256(std::ptr::from_ref(numbers[at]).cast()) });
        _mm512_inserti64x4::<1>(_mm512_castsi256_si512(halves[0]), halves[1])
    }))
}

/// The reverse of [`loaded`].
#[inline]
#[target_feature(enable = "avx512f")]
fn stored(words: &[__m512i; 4]) -> [[u64; 4]; 8] {
    // SAFETY: a vector has the size of two numbers, and all bits are valid.
    let pairs = transposed_words(words)
        .map(|row| unsafe { std::mem::transmute::<__m512i, [[u64; 4]; 2]>(row) });
    std::array::from_fn(|lane| pairs[lane % 4][lane / 4])
}

/// Transposes four by four words in both halves of the rows.
#[inline]
#[target_feature(enable = "avx512f")]
fn transposed_words([a, b, c, d]: &[__m512i; 4]) -> [__m512i; 4] {
    let even = _mm512_set_epi64(13, 12, 5, 4, 9, 8, 1, 0);
    let odd = _mm512_set_epi64(15, 14, 7, 6, 11, 10, 3, 2);
    let low = _mm512_unpacklo_epi64(*a, *b);
    let low_next = _mm512_unpacklo_epi64(*c, *d);
    let high = _mm512_unpackhi_epi64(*a, *b);
    let high_next = _mm512_unpackhi_epi64(*c, *d);
    [
        _mm512_permutex2var_epi64(low, even, low_next),
        _mm512_permutex2var_epi64(high, even, high_next),
        _mm512_permutex2var_epi64(low, odd, low_next),
        _mm512_permutex2var_epi64(high, odd, high_next),
    ]
}

/// Transposes eight blocks: lane i of block j moves to lane j of block i. Doing it twice restores
/// them.
#[inline]
#[target_feature(enable = "avx512f")]
pub(super) fn transpose(blocks: &mut [Lanes<NARROW>; 8]) {
    for limb in 0..NARROW {
        let turned = transposed(&blocks.map(|lanes| lanes[limb]));
        for (block, row) in blocks.iter_mut().zip(turned) {
            block[limb] = row;
        }
    }
}

/// Transposes eight rows of eight words.
#[inline]
#[target_feature(enable = "avx512f")]
fn transposed(rows: &[__m512i; 8]) -> [__m512i; 8] {
    // First transposes within pairs of rows, then 4 by 4 blocks of 128 bits.
    let even = [0, 2, 4, 6].map(|i| _mm512_unpacklo_epi64(rows[i], rows[i + 1]));
    let odd = [0, 2, 4, 6].map(|i| _mm512_unpackhi_epi64(rows[i], rows[i + 1]));
    let [c0, c2, c4, c6] = blocks_transposed(&even);
    let [c1, c3, c5, c7] = blocks_transposed(&odd);
    [c0, c1, c2, c3, c4, c5, c6, c7]
}

#[inline]
#[target_feature(enable = "avx512f")]
fn blocks_transposed(rows: &[__m512i; 4]) -> [__m512i; 4] {
    const EVEN: i32 = 0x88;
    const ODD: i32 = 0xdd;
    let low = _mm512_shuffle_i64x2::<EVEN>(rows[0], rows[1]);
    let low_next = _mm512_shuffle_i64x2::<EVEN>(rows[2], rows[3]);
    let high = _mm512_shuffle_i64x2::<ODD>(rows[0], rows[1]);
    let high_next = _mm512_shuffle_i64x2::<ODD>(rows[2], rows[3]);
    [
        _mm512_shuffle_i64x2::<EVEN>(low, low_next),
        _mm512_shuffle_i64x2::<EVEN>(high, high_next),
        _mm512_shuffle_i64x2::<ODD>(low, low_next),
        _mm512_shuffle_i64x2::<ODD>(high, high_next),
    ]
}

impl<const L: usize> Blend for Lanes<L> {
    #[inline(always)]
    fn assign_where(&mut self, other: &Self, mask: &LaneMask) {
        // SAFETY: only an `Ifma` makes lanes. The mask has the size of a vector.
        unsafe {
            let mask = std::mem::transmute::<[u64; 8], __m512i>(mask.0);
            for (limb, other) in self.iter_mut().zip(other) {
                *limb = _mm512_ternarylogic_epi64::<0xca>(mask, *other, *limb);
            }
        }
    }
}
