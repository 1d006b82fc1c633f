//! Replaces `std::arch::x86_64` in the recompiled kernels. A mask selects all lanes or none.

use super::integer::{Integer, power};
use super::register::{Float, Register};

pub(super) use super::register::Register as __m512i;
pub(super) use {_mm256_add_epi64 as _mm512_add_epi64, _mm256_and_si256 as _mm512_and_si512};

pub(super) fn _mm512_setzero_si512() -> Register {
    Register([0; 4])
}

pub(super) fn _mm512_set1_epi64(lane: i64) -> Register {
    Register([lane as u64; 4])
}

pub(super) fn _mm256_add_epi64(a: Register, b: Register) -> Register {
    a.wrapping().plus(1, b.wrapping()).into()
}

pub(super) fn _mm512_sub_epi64(a: Register, b: Register) -> Register {
    a.wrapping().plus(-1, b.wrapping()).into()
}

/// The mask has the lowest bits. It may have high ones too, if these are the high bits of `a`.
pub(super) fn _mm256_and_si256(a: Register, mask: Register) -> Register {
    let bits = mask.constant().trailing_ones();
    let high = mask.constant() >> bits << bits;
    if high != 0 {
        _mm512_sub_epi64(a, Register([high; 4])).unsigned(high.trailing_zeros().into());
    }
    a.signed().low_bits(bits.into()).offset(high.into()).into()
}

pub(super) fn _mm256_srli_epi64<const BY: i32>(a: Register) -> Register {
    a.unsigned(64).high_bits(BY as u64).into()
}

pub(super) fn _mm512_srli_epi64<const BY: u32>(a: Register) -> Register {
    a.unsigned(64).high_bits(BY.into()).into()
}

pub(super) fn _mm512_srai_epi64<const BY: u32>(a: Register) -> Register {
    a.signed().high_bits(BY.into()).into()
}

/// Upper bits of `a` do no harm here. Montgomery's reduction relies on that.
pub(super) fn _mm512_madd52lo_epu64(sum: Register, a: Register, b: Register) -> Register {
    sum.wrapping().plus(1, a.signed().low_bits(52).times(b.unsigned(52)).low_bits(52)).into()
}

pub(super) fn _mm512_madd52hi_epu64(sum: Register, a: Register, b: Register) -> Register {
    sum.wrapping().plus(1, a.unsigned(52).times(b.unsigned(52)).high_bits(52)).into()
}

pub(super) fn _mm512_cmplt_epi64_mask(a: Register, b: Register) -> u8 {
    let a = a.signed().range();
    let b = b.signed().range();
    assert!(a.max < b.min || a.min >= b.max, "the model needs one case for each outcome");
    if a.max < b.min { u8::MAX } else { 0 }
}

pub(super) fn _mm512_mask_blend_epi64(mask: u8, a: Register, b: Register) -> Register {
    if mask == 0 { a } else { b }
}

pub(super) fn _mm256_xor_pd(a: Register, sign: Register) -> Register {
    assert_eq!(sign.constant() << 1, 0);
    if sign.constant() == 0 { a } else { _mm256_sub_pd(sign, a) }
}

pub(super) fn _mm256_add_pd(a: Register, b: Register) -> Register {
    a.float().plus(1, b.float()).into()
}

pub(super) fn _mm256_sub_pd(a: Register, b: Register) -> Register {
    a.float().plus(-1, b.float()).into()
}

pub(super) fn _mm256_fmadd_pd(a: Register, b: Register, c: Register) -> Register {
    a.float().times(b.float()).plus(1, c.float()).into()
}

/// `a · b + c`, whose lowest `bits` cancel. So it is exact if it has at most 53 more.
pub(super) fn mul_cancel(a: Register, b: Register, c: Register, bits: u64) -> Register {
    let sum = a.float().times(b.float()).plus_exactly(1, c.float());
    let range = sum.0.range();
    assert!(range.magnitude() <= power(bits + 53), "{range:?} is rounded");
    assert!(range.min < range.max || range.min.trailing_zeros().is_none_or(|zeros| zeros >= bits));
    sum.into()
}

/// Another lane has the same range, but an unrelated value.
pub(super) fn other_lane(a: Register) -> Register {
    let Float(digits, exponent) = a.float();
    Float(Integer::within(digits.range()), exponent).into()
}

// Only `rotated` names the rest. It changes no bound, so it is never called.
pub(super) fn _mm512_permutexvar_epi64(_: Register, _: Register) -> Register {
    unreachable!()
}

#[allow(non_upper_case_globals, clippy::type_complexity)]
pub(super) const _mm512_set_epi64: fn(i64, i64, i64, i64, i64, i64, i64, i64) -> Register =
    |_, _, _, _, _, _, _, _| unreachable!();
