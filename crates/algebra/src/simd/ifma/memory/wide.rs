//! Elements of 381 bits in memory.

// Needed for loads from and stores to aligned memory, which references keep valid.
#![allow(unsafe_code)]

use std::arch::x86_64::{_mm512_load_si512, _mm512_setzero_si512, _mm512_store_si512};

use blst::blst_fp;
use zeroize::DefaultIsZeroes;

use super::{Lanes, Stored, transposed};
use crate::field::BaseField;
use crate::field::bls12_381::MODULUS;
use crate::simd::ifma::kernel::{LIMB_BITS, LIMB_MASK, multiple_of};
use crate::simd::packed::{CacheLine, Packed};
use crate::simd::{WIDE, to_limbs};

/// A coordinate of BLS12-381: its limbs, in one cache line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[repr(C, align(64))]
pub(crate) struct Element(pub(crate) [u64; WIDE]);

impl DefaultIsZeroes for Element {}

const TWO_P: [u64; WIDE] = multiple_of::<blst_fp, WIDE>(2);
/// The factors that convert from `blst`'s Montgomery form (R = 2^384) to this one and back:
/// `R / 2^384` and its inverse, both in `blst`'s form.
const TO_PACKED: blst_fp = power_of_two(8 * LIMB_BITS);
const FROM_PACKED: blst_fp = power_of_two(2 * 384 - 8 * LIMB_BITS);

impl Packed for Element {
    type Field = blst_fp;
    type Alignment = CacheLine;

    const BLANK: Self = Element([0; 8]);

    fn pack(element: &blst_fp) -> Self {
        Element(to_limbs(&element.mul(&TO_PACKED).l, LIMB_BITS))
    }

    fn unpack(&self) -> blst_fp {
        let mut words = [0u64; 7];
        for (limb, i) in self.0.iter().zip(0u32..) {
            assert!(!cfg!(test) || *limb <= LIMB_MASK, "limbs are carried");
            let (word, shift) = ((i * LIMB_BITS / 64) as usize, i * LIMB_BITS % 64);
            words[word] |= limb << shift;
            if shift + LIMB_BITS > 64 {
                words[word + 1] |= limb >> (64 - shift);
            }
        }
        let [a, b, c, d, e, f, _] = words;
        blst_fp { l: subtract_p_once([a, b, c, d, e, f]) }.mul(&FROM_PACKED)
    }

    fn negated(&self) -> Self {
        let mut limbs = [0; 8];
        let mut borrow = 0;
        for (limb, (minuend, subtrahend)) in limbs.iter_mut().zip(TWO_P.iter().zip(&self.0)) {
            let difference = minuend.wrapping_sub(*subtrahend).wrapping_sub(borrow);
            *limb = difference & LIMB_MASK;
            borrow = difference >> 63;
        }
        Element(limbs)
    }

    fn is_blank(&self) -> bool {
        // The first limb alone nearly always decides.
        self.0[0] == 0 && *self == Self::BLANK
    }
}

impl Stored<WIDE> for Element {
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn gather(elements: [&Self; 8]) -> Lanes<WIDE> {
        let mut rows = [_mm512_setzero_si512(); 8];
        for (row, element) in rows.iter_mut().zip(elements) {
            // SAFETY: `element` is valid for reads of 64 bytes. Its type is aligned to 64 bytes.
            *row = unsafe { _mm512_load_si512(element.0.as_ptr().cast()) };
        }
        transposed(&rows)
    }

    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    unsafe fn scattered(lanes: &Lanes<WIDE>) -> [Self; 8] {
        let mut elements = [Self::BLANK; 8];
        for (element, row) in elements.iter_mut().zip(transposed(lanes)) {
            // SAFETY: `element` is valid for writes of 64 bytes. Its type is aligned to 64 bytes.
            unsafe { _mm512_store_si512(element.0.as_mut_ptr().cast(), row) };
        }
        elements
    }
}

/// 2^exponent modulo p, in limbs of 64 bits.
const fn power_of_two(exponent: u32) -> blst_fp {
    let mut value = [1u64, 0, 0, 0, 0, 0];
    let mut step = 0;
    while step < exponent {
        let mut carry = 0;
        let mut i = 0;
        while i < 6 {
            let top = value[i] >> 63;
            value[i] = value[i] << 1 | carry;
            carry = top;
            i += 1;
        }
        value = subtract_p_once(value);
        step += 1;
    }
    blst_fp { l: value }
}

/// Reduces a number below 2 p to one below p.
const fn subtract_p_once(value: [u64; 6]) -> [u64; 6] {
    let mut less = [0u64; 6];
    let mut borrow = false;
    let mut i = 0;
    while i < 6 {
        let (difference, below) = value[i].overflowing_sub(MODULUS[i]);
        let (difference, below_too) = difference.overflowing_sub(borrow as u64);
        less[i] = difference;
        borrow = below || below_too;
        i += 1;
    }
    if borrow { value } else { less }
}
