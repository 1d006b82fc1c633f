//! The operations. The functions are safe, but only code compiled for AVX512-IFMA may call them.
//!
//! Carries are delayed. *Carried* limbs are below 2^52, as the multiplier needs them. Other limbs
//! may have any value of magnitude below 2^62, also a negative one, as long as the whole number is
//! within its bounds.

use std::arch::x86_64::{
    __m512i, _mm512_add_epi64, _mm512_and_si512, _mm512_cmplt_epi64_mask, _mm512_madd52hi_epu64,
    _mm512_madd52lo_epu64, _mm512_mask_blend_epi64, _mm512_permutexvar_epi64, _mm512_set_epi64,
    _mm512_set1_epi64, _mm512_setzero_si512, _mm512_srai_epi64, _mm512_srli_epi64,
    _mm512_sub_epi64,
};

use super::Limbed;
use crate::field::negated_inverse;
use crate::simd::to_limbs;

/// Bits of a limb.
pub(super) const LIMB_BITS: u32 = 52;
/// Mask of the bits of a limb.
pub(super) const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;

/// Eight elements, limb by limb.
pub(crate) type Lanes<const L: usize> = [__m512i; L];
/// The sums of a product's parts that have the same weight: the lower ones, and the upper ones.
type Columns<const L: usize> = [Lanes<L>; 2];
/// A factor times each of the [`folding_factors`], and then the factor itself.
pub(crate) type Fixed<const L: usize> = [Lanes<L>; L];

/// A loop over the limbs below a bound. The compiler would not unroll those of a wide product.
macro_rules! unrolled {
    ($i:ident < $end:expr => $body:block) => { unrolled!($i, $end, $body, 0 1 2 3 4 5 6 7) };
    ($i:ident, $end:expr, $body:block, $($index:literal)*) => {$(
        let $i: usize = $index;
        if $i < $end $body
    )*};
}

/// 2^62 times the weight of the top limb, divided by p and rounded down. The top limb times this
/// factor, divided by 2^62, is the number's quotient by p or one less.
const fn quotient_factor<F: Limbed<L>, const L: usize>() -> u64 {
    let top = F::WORDS.len() - 1;
    let exponent = 62 + LIMB_BITS as usize * (L - 1) - 64 * top;
    ((1u128 << exponent) / (F::WORDS[top] as u128 + 1)) as u64
}

/// `factor` times p in limbs. It must be below R.
const fn multiple_of<F: Limbed<L>, const L: usize>(factor: u64) -> [u64; L] {
    let mut words = [0u64; L];
    let mut carry = 0u128;
    let mut i = 0;
    while i < F::WORDS.len() {
        let wide = F::WORDS[i] as u128 * factor as u128 + carry;
        words[i] = wide as u64;
        carry = wide >> 64;
        i += 1;
    }
    words[i] = carry as u64;
    to_limbs(&words, LIMB_BITS)
}

/// Number of the lowest columns of a product that are reduced with [`folding_factors`].
const fn folded(limbs: usize) -> usize {
    limbs - 2
}

/// Negative powers of 2^52 modulo p. With these factors, each of the lowest columns moves to the
/// weight of the first one that is not [`folded`].
const fn folding_factors<F: Limbed<L>, const L: usize>() -> [[u64; L]; L] {
    let p = multiple_of::<F, L>(1);
    let inverse = negated_inverse(F::WORDS[0]);
    let mut factors = [[0; L]; L];
    let mut power = [0u64; L];
    power[0] = 1;
    let mut column = folded(L);
    while column > 0 {
        // One step of Montgomery's reduction divides by 2^52.
        let m = (power[0].wrapping_mul(inverse) & LIMB_MASK) as u128;
        let mut sum = (power[0] as u128 + m * p[0] as u128) >> LIMB_BITS;
        let mut i = 1;
        while i < L {
            sum += power[i] as u128 + m * p[i] as u128;
            power[i - 1] = sum as u64 & LIMB_MASK;
            sum >>= LIMB_BITS;
            i += 1;
        }
        power[L - 1] = sum as u64;
        column -= 1;
        factors[column] = power;
    }
    factors
}

#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn all(word: u64) -> __m512i {
    _mm512_set1_epi64(word.cast_signed())
}

/// Copies one element to every lane.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn splat<const L: usize>(element: &[u64; L]) -> Lanes<L> {
    let mut lanes = [_mm512_setzero_si512(); L];
    for (lane, limb) in lanes.iter_mut().zip(element) {
        *lane = all(*limb);
    }
    lanes
}

/// Propagates the carries upwards. The number must not be negative.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn carried<const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    let mut limbs = *a;
    for i in 0..L - 1 {
        let carry = _mm512_srai_epi64::<LIMB_BITS>(limbs[i]);
        limbs[i] = _mm512_and_si512(limbs[i], all(LIMB_MASK));
        limbs[i + 1] = _mm512_add_epi64(limbs[i + 1], carry);
    }
    limbs
}

/// Adds `limb · row` to the column sums, from column `first` on.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn add_row<const L: usize>(columns: &mut Columns<L>, first: usize, limb: __m512i, row: &Lanes<L>) {
    let columns = columns.as_flattened_mut();
    for j in 0..L {
        columns[first + j] = _mm512_madd52lo_epu64(columns[first + j], limb, row[j]);
        columns[first + j + 1] = _mm512_madd52hi_epu64(columns[first + j + 1], limb, row[j]);
    }
}

/// Adds a·b to the column sums.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn accumulate<const L: usize>(columns: &mut Columns<L>, a: &Lanes<L>, b: &Lanes<L>) {
    unrolled!(i < L => { add_row(columns, i, a[i], b) });
}

/// One step of Montgomery's reduction: adds the multiple of p that clears column `i`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn clear<F: Limbed<L>, const L: usize>(columns: &mut Columns<L>, i: usize) {
    let columns = columns.as_flattened_mut();
    let p = const { multiple_of::<F, L>(1) };
    let factor = const { negated_inverse(F::WORDS[0]) & LIMB_MASK };
    // The multiplier reads only the lower 52 bits of its operands.
    let m = _mm512_madd52lo_epu64(_mm512_setzero_si512(), columns[i], all(factor));
    // Adding m·p makes the lower 52 bits zero. This carries 1 unless they were zero before.
    let carry = _mm512_srli_epi64::<LIMB_BITS>(_mm512_add_epi64(columns[i], all(LIMB_MASK)));
    columns[i + 1] = _mm512_madd52hi_epu64(_mm512_add_epi64(columns[i + 1], carry), m, all(p[0]));
    for j in 1..L {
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
fn divided<F: Limbed<L>, const L: usize>(mut columns: Columns<L>) -> Lanes<L> {
    let factors = const { &folding_factors::<F, L>() };
    unrolled!(i < folded(L) => {
        let [lower, _] = &mut columns;
        let low = _mm512_and_si512(lower[i], all(LIMB_MASK));
        lower[i + 1] = _mm512_add_epi64(lower[i + 1], _mm512_srli_epi64::<LIMB_BITS>(lower[i]));
        add_row(&mut columns, folded(L), low, &splat(&factors[i]));
    });
    folded_divided::<F, L>(columns)
}

/// Divides the number in the columns that are not [`folded`] by R. That includes the multiples of p
/// that folding has added, which leaves less than 2^-50 p of them.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn folded_divided<F: Limbed<L>, const L: usize>(mut columns: Columns<L>) -> Lanes<L> {
    clear::<F, L>(&mut columns, folded(L));
    clear::<F, L>(&mut columns, folded(L) + 1);
    columns[1]
}

/// Prepares a factor with carried limbs for [`fixed_product`].
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn fixed<F: Limbed<L>, const L: usize>(factor: &Lanes<L>) -> Fixed<L> {
    let mut rows = [*factor; L];
    for row in (0..folded(L)).rev() {
        let mut columns = [rows[row + 1], [_mm512_setzero_si512(); L]];
        clear::<F, L>(&mut columns, 0);
        rows[row] = carried(&std::array::from_fn(|i| columns.as_flattened()[i + 1]));
    }
    rows
}

/// As [`mul`]. The lowest columns stay empty, so they need no folding.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn fixed_product<F: Limbed<L>, const L: usize>(
    a: &Lanes<L>,
    factor: &Fixed<L>,
) -> Lanes<L> {
    let mut columns = [[_mm512_setzero_si512(); L]; 2];
    for (i, limb) in a.iter().enumerate() {
        add_row(&mut columns, i.max(folded(L)), *limb, &factor[i]);
    }
    folded_divided::<F, L>(columns)
}

/// `a · b`, from carried limbs. For factors below `A p` and `B p`, the result is below
/// `p + (A B / 35) p`. It is below 2 p if A or B is 1. The result's limbs are not carried, but
/// below 2^58.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn mul<F: Limbed<L>, const L: usize>(a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
    let mut columns = [[_mm512_setzero_si512(); L]; 2];
    accumulate(&mut columns, a, b);
    divided::<F, L>(columns)
}

/// As [`mul`] with equal factors. Products of different limbs are computed once.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn square<F: Limbed<L>, const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    let mut columns = [[_mm512_setzero_si512(); L]; 2];
    let sums = columns.as_flattened_mut();
    unrolled!(i < L => {
        unrolled!(j < i => {
            sums[i + j] = _mm512_madd52lo_epu64(sums[i + j], a[i], a[j]);
            sums[i + j + 1] = _mm512_madd52hi_epu64(sums[i + j + 1], a[i], a[j]);
        });
    });
    for ([even, odd], limb) in sums.as_chunks_mut().0.iter_mut().zip(a) {
        *even = _mm512_madd52lo_epu64(_mm512_add_epi64(*even, *even), *limb, *limb);
        *odd = _mm512_madd52hi_epu64(_mm512_add_epi64(*odd, *odd), *limb, *limb);
    }
    divided::<F, L>(columns)
}

/// `a · b + c · d`, from carried limbs, with one reduction. The result is below
/// `p + ((A B + C D) / 35) p`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
fn mul_add<F: Limbed<L>, const L: usize>(
    a: &Lanes<L>,
    b: &Lanes<L>,
    c: &Lanes<L>,
    d: &Lanes<L>,
) -> Lanes<L> {
    let mut columns = [[_mm512_setzero_si512(); L]; 2];
    accumulate(&mut columns, a, b);
    accumulate(&mut columns, c, d);
    divided::<F, L>(columns)
}

/// `a + b`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn add<const L: usize>(a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
    let mut sum = *a;
    for i in 0..L {
        sum[i] = _mm512_add_epi64(sum[i], b[i]);
    }
    sum
}

/// `a - b + K p`. `K` must be at least the bound of `b`.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn sub<F: Limbed<L>, const L: usize, const K: u64>(
    a: &Lanes<L>,
    b: &Lanes<L>,
) -> Lanes<L> {
    let multiple = const { multiple_of::<F, L>(K) };
    let mut difference = *a;
    for i in 0..L {
        difference[i] = _mm512_sub_epi64(_mm512_add_epi64(difference[i], all(multiple[i])), b[i]);
    }
    difference
}

/// Reduces an element below 35 p to one below 1.01 p with carried limbs. The quotient is estimated
/// from the top limb. The estimate is at most one too small, and only just above a multiple of p.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn weakly_reduced<F: Limbed<L>, const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    let (p, factor) = const { (multiple_of::<F, L>(1), quotient_factor::<F, L>()) };
    let zero = _mm512_setzero_si512();
    // Without the carries from below, the top limb may be negative. The factor was rounded down by
    // far more than this margin adds, unless the top limb of p is short.
    let (a, margin) = if p[L - 1] >> 32 == 0 { (&carried(a), 0) } else { (a, 1 << 11) };
    let top = _mm512_add_epi64(a[L - 1], all(margin));
    let quotient = _mm512_srli_epi64::<10>(_mm512_madd52hi_epu64(zero, top, all(factor)));
    // The multiplier only adds. So this adds the complements of the lower limbs of p, and the top
    // limb makes up for it. p is odd, so the lowest complement fits into a limb.
    let mut limbs = *a;
    limbs[L - 1] =
        _mm512_sub_epi64(a[L - 1], _mm512_madd52lo_epu64(zero, quotient, all(p[L - 1] + 1)));
    for i in 0..L - 1 {
        let complement = all(LIMB_MASK - p[i] + u64::from(i == 0));
        limbs[i] = _mm512_madd52lo_epu64(limbs[i], quotient, complement);
        limbs[i + 1] = _mm512_madd52hi_epu64(limbs[i + 1], quotient, complement);
    }
    carried(&limbs)
}

/// Reduces an element below 2 p to one below p with carried limbs.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn reduced<F: Limbed<L>, const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    let limbs = carried(a);
    let less = carried(&sub::<F, L, 0>(&limbs, &splat(&const { multiple_of::<F, L>(1) })));
    // The top limb has the sign of the number.
    let negative = _mm512_cmplt_epi64_mask(less[L - 1], _mm512_setzero_si512());
    let mut reduced = less;
    for i in 0..L {
        reduced[i] = _mm512_mask_blend_epi64(negative, less[i], limbs[i]);
    }
    reduced
}

/// `K p - a` in the lanes that `mask` selects, and `a` in the others.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn negate_where<F: Limbed<L>, const L: usize, const K: u64>(
    a: &Lanes<L>,
    mask: u8,
) -> Lanes<L> {
    let multiple = const { multiple_of::<F, L>(K) };
    let mut limbs = *a;
    for i in 0..L {
        let negated = _mm512_sub_epi64(all(multiple[i]), a[i]);
        limbs[i] = _mm512_mask_blend_epi64(mask, a[i], negated);
    }
    limbs
}

/// Moves each element down by `BY` lanes, wrapping around.
#[inline]
#[target_feature(enable = "avx512f,avx512ifma")]
pub(crate) fn rotated<const BY: i64, const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    let order = _mm512_set_epi64(7 + BY, 6 + BY, 5 + BY, 4 + BY, 3 + BY, 2 + BY, 1 + BY, BY);
    let mut limbs = *a;
    for limb in &mut limbs {
        // The instruction reads only three bits of each index.
        *limb = _mm512_permutexvar_epi64(order, *limb);
    }
    limbs
}

/// Defines functions that are not inlined, because they are used in many places. They write to the
/// place of their result, which saves a copy.
macro_rules! apart {
    ($($(#[$doc:meta])* fn $name:ident<F, L>($($argument:ident: $kind:ty),*) $body:block)*) => {$(
        $(#[$doc])*
        #[inline]
        #[target_feature(enable = "avx512f,avx512ifma")]
        pub(crate) fn $name<F: Limbed<L>, const L: usize>($($argument: $kind),*) {
            // The compiler ignores `inline(never)` if the caller is compiled for other
            // instructions. This wrapper is compiled for the same ones.
            #[inline(never)]
            #[target_feature(enable = "avx512f,avx512ifma")]
            fn apart<F: Limbed<L>, const L: usize>($($argument: $kind),*) $body
            apart::<F, L>($($argument),*);
        }
    )*};
}

apart! {
    /// [`mul`] with carried limbs.
    fn set_product<F, L>(out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>) {
        *out = carried(&mul::<F, L>(a, b));
    }

    /// As [`set_product`], in place.
    fn mul_assign<F, L>(a: &mut Lanes<L>, b: &Lanes<L>) {
        *a = carried(&mul::<F, L>(a, b));
    }

    /// [`mul`].
    fn set_loose_product<F, L>(out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>) {
        *out = mul::<F, L>(a, b);
    }

    /// [`square`].
    fn set_square<F, L>(out: &mut Lanes<L>, a: &Lanes<L>) {
        *out = square::<F, L>(a);
    }

    /// [`mul_add`] with carried limbs.
    fn set_mul_add<F, L>(out: &mut Lanes<L>, a: &Lanes<L>, b: &Lanes<L>, c: &Lanes<L>, d: &Lanes<L>) {
        *out = carried(&mul_add::<F, L>(a, b, c, d));
    }
}
