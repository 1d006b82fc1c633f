//! Loads elements from memory into lanes and stores them.

// Needed for loads from and stores to aligned memory, which references keep valid.
#![allow(unsafe_code)]

use std::arch::x86_64::{
    _mm256_load_si256, _mm256_permute2x128_si256, _mm256_store_si256, _mm256_unpackhi_epi64,
    _mm256_unpacklo_epi64,
};

use super::kernel::Lanes;
use super::{Half, Limb, Packed};

/// Loads eight elements into lanes. This transposes four by four words at a time.
#[inline]
#[target_feature(enable = "avx2,fma")]
pub(super) fn gather(elements: [&Packed; 8]) -> Lanes {
    let [a, b, c, d, e, f, g, h] = elements;
    [gathered([a, b, c, d]), gathered([e, f, g, h])]
}

#[inline]
#[target_feature(enable = "avx2,fma")]
fn gathered(elements: [&Packed; 4]) -> Half {
    let [l0, l1, l2, l3] = transposed(elements.map(|element| load(element, 0)));
    let [l4, l5, l6, l7] = transposed(elements.map(|element| load(element, 4)));
    [l0, l1, l2, l3, l4, l5, l6, l7]
}

/// Stores lanes as eight elements.
#[inline]
#[target_feature(enable = "avx2,fma")]
pub(super) fn scattered(lanes: &Lanes) -> [Packed; 8] {
    let mut elements = [Packed::default(); 8];
    for (half, elements) in lanes.iter().zip(elements.as_chunks_mut::<4>().0) {
        let [l0, l1, l2, l3, l4, l5, l6, l7] = *half;
        let (lower, upper) = (transposed([l0, l1, l2, l3]), transposed([l4, l5, l6, l7]));
        for (element, (lower, upper)) in elements.iter_mut().zip(lower.into_iter().zip(upper)) {
            store(element, 0, lower);
            store(element, 4, upper);
        }
    }
    elements
}

/// Loads four limbs of an element, from limb 0 or limb 4.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn load(element: &Packed, from: usize) -> Limb {
    let limbs: &[u64] = &element.0[from..from + 4];
    // SAFETY: `limbs` is valid for reads of 32 bytes. The element is aligned to 64 bytes, and
    // callers pass 0 or 4 for `from`, so `limbs` is aligned to 32 bytes.
    unsafe { _mm256_load_si256(limbs.as_ptr().cast()) }
}

#[inline]
#[target_feature(enable = "avx2,fma")]
fn store(element: &mut Packed, from: usize, words: Limb) {
    let limbs: &mut [u64] = &mut element.0[from..from + 4];
    // SAFETY: as in `load`; `limbs` is borrowed mutably.
    unsafe { _mm256_store_si256(limbs.as_mut_ptr().cast(), words) };
}

/// Transposes four rows of four words.
#[inline]
#[target_feature(enable = "avx2,fma")]
pub(crate) fn transposed([a, b, c, d]: [Limb; 4]) -> [Limb; 4] {
    const LOWER: i32 = 0x20;
    const UPPER: i32 = 0x31;
    let (even, odd) = (_mm256_unpacklo_epi64(a, b), _mm256_unpackhi_epi64(a, b));
    let (next_even, next_odd) = (_mm256_unpacklo_epi64(c, d), _mm256_unpackhi_epi64(c, d));
    [
        _mm256_permute2x128_si256::<LOWER>(even, next_even),
        _mm256_permute2x128_si256::<LOWER>(odd, next_odd),
        _mm256_permute2x128_si256::<UPPER>(even, next_even),
        _mm256_permute2x128_si256::<UPPER>(odd, next_odd),
    ]
}
