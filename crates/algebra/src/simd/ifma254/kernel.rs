//! The operations. The functions are safe, but only code compiled for AVX512-IFMA may call them.
//!
//! Carries are delayed. *Carried* limbs are below 2^52, as the multiplier needs them. Other limbs
//! may have any value of magnitude below 2^62, also a negative one, as long as the whole number is
//! within its bounds.

use std::arch::x86_64::{
    __m512i, _mm512_add_epi64, _mm512_and_si512, _mm512_cmplt_epi64_mask, _mm512_madd52hi_epu64,
    _mm512_madd52lo_epu64, _mm512_mask_blend_epi64, _mm512_set1_epi64, _mm512_setzero_si512,
    _mm512_srai_epi64, _mm512_srli_epi64, _mm512_sub_epi64,
};

use crate::field::{Prime254, negated_inverse};

/// Limbs of an element.
pub(crate) const LIMBS: usize = 5;
/// Bits of a limb.
const LIMB_BITS: u32 = 52;
/// Mask of the bits of a limb.
const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;

/// Eight elements, limb by limb.
pub(crate) type Lanes = [__m512i; LIMBS];
/// The sums of a product's parts that have the same weight.
type Columns = [__m512i; 2 * LIMBS];
/// A factor times each of the [`folding_factors`], and the factor itself.
pub(crate) type Fixed = [Lanes; FOLDED + 1];

/// 2^270 / p, rounded down. The top limb has the weight 2^208. The top limb times this factor,
/// divided by 2^62, is the number's quotient by p or one less.
const fn quotient_factor<F: Prime254>() -> u64 {
    ((1u128 << (270 - 192)) / (F::MODULUS[3] as u128 + 1)) as u64
}

/// `factor` times p in limbs of 52 bits. `factor` is at most 32.
const fn multiple_of<F: Prime254>(factor: u64) -> [u64; LIMBS] {
    let mut words = [0u64; LIMBS];
    let mut carry = 0u128;
    let mut i = 0;
    while i < 4 {
        let wide = F::MODULUS[i] as u128 * factor as u128 + carry;
        words[i] = wide as u64;
        carry = wide >> 64;
        i += 1;
    }
    words[4] = carry as u64;
    to_limbs(&words)
}

/// Number of the lowest columns of a product that are reduced with [`folding_factors`].
const FOLDED: usize = 3;

/// 2^-156, 2^-104 and 2^-52 modulo p. With these factors, each of the lowest columns moves to the
/// weight of column [`FOLDED`].
const fn folding_factors<F: Prime254>() -> [[u64; LIMBS]; FOLDED] {
    let p = multiple_of::<F>(1);
    let inverse = negated_inverse(F::MODULUS[0]);
    let mut factors = [[0; LIMBS]; FOLDED];
    let mut power = [1u64, 0, 0, 0, 0];
    let mut column = FOLDED;
    while column > 0 {
        // One step of Montgomery's reduction divides by 2^52.
        let m = (power[0].wrapping_mul(inverse) & LIMB_MASK) as u128;
        let mut sum = (power[0] as u128 + m * p[0] as u128) >> LIMB_BITS;
        let mut i = 1;
        while i < LIMBS {
            sum += power[i] as u128 + m * p[i] as u128;
            power[i - 1] = sum as u64 & LIMB_MASK;
            sum >>= LIMB_BITS;
            i += 1;
        }
        power[LIMBS - 1] = sum as u64;
        column -= 1;
        factors[column] = power;
    }
    factors
}

/// Splits a number of up to 260 bits into limbs of 52 bits.
const fn to_limbs(words: &[u64; LIMBS]) -> [u64; LIMBS] {
    let mut limbs = [0u64; LIMBS];
    let mut i = 0;
    while i < LIMBS {
        let bit = i * LIMB_BITS as usize;
        let (word, shift) = (bit / 64, bit % 64);
        let mut value = words[word] >> shift;
        if shift > 12 && word + 1 < LIMBS {
            value |= words[word + 1] << (64 - shift);
        }
        limbs[i] = value & LIMB_MASK;
        i += 1;
    }
    limbs
}

#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn all(word: u64) -> __m512i {
    _mm512_set1_epi64(word.cast_signed())
}

/// Copies one element to every lane.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn splat(element: &[u64; LIMBS]) -> Lanes {
    let mut lanes = [_mm512_setzero_si512(); LIMBS];
    for (lane, limb) in lanes.iter_mut().zip(element) {
        *lane = all(*limb);
    }
    lanes
}

/// Propagates the carries upwards. The number must not be negative.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn carried(a: &Lanes) -> Lanes {
    let mut limbs = *a;
    for i in 0..LIMBS - 1 {
        let carry = _mm512_srai_epi64::<LIMB_BITS>(limbs[i]);
        limbs[i] = _mm512_and_si512(limbs[i], all(LIMB_MASK));
        limbs[i + 1] = _mm512_add_epi64(limbs[i + 1], carry);
    }
    limbs
}

/// Adds `limb · row` to the column sums, from column `first` on.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn add_row(columns: &mut Columns, first: usize, limb: __m512i, row: &Lanes) {
    for j in 0..LIMBS {
        columns[first + j] = _mm512_madd52lo_epu64(columns[first + j], limb, row[j]);
        columns[first + j + 1] = _mm512_madd52hi_epu64(columns[first + j + 1], limb, row[j]);
    }
}

/// Adds a·b to the column sums.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn accumulate(columns: &mut Columns, a: &Lanes, b: &Lanes) {
    for (i, limb) in a.iter().enumerate() {
        add_row(columns, i, *limb, b);
    }
}

/// One step of Montgomery's reduction: adds the multiple of p that clears column `i`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn clear<F: Prime254>(columns: &mut Columns, i: usize) {
    let p = const { multiple_of::<F>(1) };
    let factor = const { negated_inverse(F::MODULUS[0]) & LIMB_MASK };
    // The multiplier reads only the lower 52 bits of its operands.
    let m = _mm512_madd52lo_epu64(_mm512_setzero_si512(), columns[i], all(factor));
    // Adding m·p makes the lower 52 bits zero. This carries 1 unless they were zero before.
    let carry = _mm512_srli_epi64::<LIMB_BITS>(_mm512_add_epi64(columns[i], all(LIMB_MASK)));
    columns[i + 1] = _mm512_madd52hi_epu64(_mm512_add_epi64(columns[i + 1], carry), m, all(p[0]));
    for j in 1..LIMBS {
        columns[i + j] = _mm512_madd52lo_epu64(columns[i + j], m, all(p[j]));
        columns[i + j + 1] = _mm512_madd52hi_epu64(columns[i + j + 1], m, all(p[j]));
    }
}

/// Divides the number in the columns by R.
///
/// Each step of Montgomery's reduction waits for two multiplications of the step before. So the
/// lowest columns are multiplied by constants instead, which takes as many instructions.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn divided<F: Prime254>(mut columns: Columns) -> Lanes {
    for (i, factor) in const { folding_factors::<F>() }.iter().enumerate() {
        let low = _mm512_and_si512(columns[i], all(LIMB_MASK));
        let carry = _mm512_srli_epi64::<LIMB_BITS>(columns[i]);
        columns[i + 1] = _mm512_add_epi64(columns[i + 1], carry);
        add_row(&mut columns, FOLDED, low, &splat(factor));
    }
    folded_divided::<F>(columns)
}

/// Divides the number in the columns from [`FOLDED`] on by R. That includes the multiples of p that
/// folding has added, which leaves less than 2^-50 p of them.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn folded_divided<F: Prime254>(mut columns: Columns) -> Lanes {
    clear::<F>(&mut columns, FOLDED);
    clear::<F>(&mut columns, FOLDED + 1);
    [columns[5], columns[6], columns[7], columns[8], columns[9]]
}

/// Prepares a factor with carried limbs for [`fixed_product`].
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn fixed<F: Prime254>(factor: &Lanes) -> Fixed {
    let mut rows = [*factor; FOLDED + 1];
    for row in (0..FOLDED).rev() {
        let mut columns = [_mm512_setzero_si512(); 2 * LIMBS];
        columns[..LIMBS].copy_from_slice(&rows[row + 1]);
        clear::<F>(&mut columns, 0);
        rows[row] = carried(&[columns[1], columns[2], columns[3], columns[4], columns[5]]);
    }
    rows
}

/// As [`mul`]. The lowest columns stay empty, so they need no folding.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn fixed_product<F: Prime254>(a: &Lanes, factor: &Fixed) -> Lanes {
    let mut columns = [_mm512_setzero_si512(); 2 * LIMBS];
    for (i, limb) in a.iter().enumerate() {
        add_row(&mut columns, i.max(FOLDED), *limb, &factor[i.min(FOLDED)]);
    }
    folded_divided::<F>(columns)
}

/// `a · b`, from carried limbs. For factors below `A p` and `B p`, the result is below
/// `p + (A B / 35) p`. It is below 2 p if A or B is 1. The result's limbs are not carried, but
/// below 2^57.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn mul<F: Prime254>(a: &Lanes, b: &Lanes) -> Lanes {
    let mut columns = [_mm512_setzero_si512(); 2 * LIMBS];
    accumulate(&mut columns, a, b);
    divided::<F>(columns)
}

/// As [`mul`] with equal factors. Products of different limbs are computed once.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn square<F: Prime254>(a: &Lanes) -> Lanes {
    let mut columns = [_mm512_setzero_si512(); 2 * LIMBS];
    for i in 0..LIMBS {
        for j in (0..LIMBS).filter(|j| *j > i) {
            columns[i + j] = _mm512_madd52lo_epu64(columns[i + j], a[i], a[j]);
            columns[i + j + 1] = _mm512_madd52hi_epu64(columns[i + j + 1], a[i], a[j]);
        }
    }
    for column in &mut columns {
        *column = _mm512_add_epi64(*column, *column);
    }
    for i in 0..LIMBS {
        columns[2 * i] = _mm512_madd52lo_epu64(columns[2 * i], a[i], a[i]);
        columns[2 * i + 1] = _mm512_madd52hi_epu64(columns[2 * i + 1], a[i], a[i]);
    }
    divided::<F>(columns)
}

/// `a · b + c · d`, from carried limbs, with one reduction. The result is below
/// `p + ((A B + C D) / 35) p`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn mul_add<F: Prime254>(a: &Lanes, b: &Lanes, c: &Lanes, d: &Lanes) -> Lanes {
    let mut columns = [_mm512_setzero_si512(); 2 * LIMBS];
    accumulate(&mut columns, a, b);
    accumulate(&mut columns, c, d);
    divided::<F>(columns)
}

/// `a + b`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn add(a: &Lanes, b: &Lanes) -> Lanes {
    let mut sum = *a;
    for i in 0..LIMBS {
        sum[i] = _mm512_add_epi64(sum[i], b[i]);
    }
    sum
}

/// `a - b + K p`. `K` must be at least the bound of `b`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn sub<F: Prime254, const K: u64>(a: &Lanes, b: &Lanes) -> Lanes {
    let multiple = const { multiple_of::<F>(K) };
    let mut difference = *a;
    for i in 0..LIMBS {
        difference[i] = _mm512_sub_epi64(_mm512_add_epi64(difference[i], all(multiple[i])), b[i]);
    }
    difference
}

/// Reduces an element below 35 p to one below 1.01 p with carried limbs. The quotient is estimated
/// from the top limb. The estimate is at most one too small, and only just above a multiple of p.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn weakly_reduced<F: Prime254>(a: &Lanes) -> Lanes {
    let (p, factor) = const { (multiple_of::<F>(1), quotient_factor::<F>()) };
    let zero = _mm512_setzero_si512();
    // Without the carries from below, the top limb may be negative. The factor was rounded down by
    // far more than this margin adds.
    let top = _mm512_add_epi64(a[4], all(1 << 11));
    let quotient = _mm512_srli_epi64::<10>(_mm512_madd52hi_epu64(zero, top, all(factor)));
    // The multiplier only adds. So this adds the complements of the lower limbs of p, and the top
    // limb makes up for it. p is odd, so the lowest complement fits into a limb.
    let mut limbs = *a;
    limbs[4] = _mm512_sub_epi64(a[4], _mm512_madd52lo_epu64(zero, quotient, all(p[4] + 1)));
    for i in 0..LIMBS - 1 {
        let complement = all(LIMB_MASK - p[i] + u64::from(i == 0));
        limbs[i] = _mm512_madd52lo_epu64(limbs[i], quotient, complement);
        limbs[i + 1] = _mm512_madd52hi_epu64(limbs[i + 1], quotient, complement);
    }
    carried(&limbs)
}

/// Reduces an element below 2 p to one below p with carried limbs.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn reduced<F: Prime254>(a: &Lanes) -> Lanes {
    let limbs = carried(a);
    let less = carried(&sub::<F, 0>(&limbs, &splat(&const { multiple_of::<F>(1) })));
    // The top limb has the sign of the number.
    let negative = _mm512_cmplt_epi64_mask(less[4], _mm512_setzero_si512());
    let mut reduced = less;
    for i in 0..LIMBS {
        reduced[i] = _mm512_mask_blend_epi64(negative, less[i], limbs[i]);
    }
    reduced
}

/// `K p - a` in the lanes that `mask` selects, and `a` in the others.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn negate_where<F: Prime254, const K: u64>(a: &Lanes, mask: u8) -> Lanes {
    let multiple = const { multiple_of::<F>(K) };
    let mut limbs = *a;
    for i in 0..LIMBS {
        let negated = _mm512_sub_epi64(all(multiple[i]), a[i]);
        limbs[i] = _mm512_mask_blend_epi64(mask, a[i], negated);
    }
    limbs
}

/// Defines functions that are not inlined, because they are used in many places. They write to the
/// place of their result, which saves a copy.
macro_rules! apart {
    ($($(#[$doc:meta])* fn $name:ident<F>($($argument:ident: $kind:ty),*) $body:block)*) => {$(
        $(#[$doc])*
        #[inline]
        #[target_feature(enable = "avx512f,avx512ifma")]
        pub(crate) fn $name<F: Prime254>($($argument: $kind),*) {
            // The compiler ignores `inline(never)` if the caller is compiled for other
            // instructions. This wrapper is compiled for the same ones.
            #[inline(never)]
            #[target_feature(enable = "avx512f,avx512ifma")]
            fn apart<F: Prime254>($($argument: $kind),*) $body
            apart::<F>($($argument),*);
        }
    )*};
}

apart! {
    /// [`mul`] with carried limbs.
    fn set_product<F>(out: &mut Lanes, a: &Lanes, b: &Lanes) {
        *out = carried(&mul::<F>(a, b));
    }

    /// As [`set_product`], in place.
    fn mul_assign<F>(a: &mut Lanes, b: &Lanes) {
        *a = carried(&mul::<F>(a, b));
    }

    /// [`mul`].
    fn set_loose_product<F>(out: &mut Lanes, a: &Lanes, b: &Lanes) {
        *out = mul::<F>(a, b);
    }

    /// [`square`].
    fn set_square<F>(out: &mut Lanes, a: &Lanes) {
        *out = square::<F>(a);
    }

    /// [`mul_add`] with carried limbs.
    fn set_mul_add<F>(out: &mut Lanes, a: &Lanes, b: &Lanes, c: &Lanes, d: &Lanes) {
        *out = carried(&mul_add::<F>(a, b, c, d));
    }
}
