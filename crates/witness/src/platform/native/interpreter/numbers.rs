//! Arithmetic on numbers of 256 bits. Each function ends for any operands, also unreduced ones.

use std::array::from_fn;

use crate::rewrite::constants::Constants;

/// The lowest 64 bits are the first.
pub(super) type Number = [u64; 4];

pub(super) const ZERO: Number = [0; 4];
pub(super) const ONE: Number = [1, 0, 0, 0];

/// The sum modulo 2^256.
#[inline]
pub(super) fn add(mut a: Number, b: Number) -> Number {
    let mut carry = false;
    (0..4).for_each(|limb| (a[limb], carry) = a[limb].carrying_add(b[limb], carry));
    a
}

/// The difference modulo 2^256, and whether it is negative.
#[inline]
pub(super) fn subtract(mut a: Number, b: Number) -> (Number, bool) {
    let mut borrow = false;
    (0..4).for_each(|limb| (a[limb], borrow) = a[limb].borrowing_sub(b[limb], borrow));
    (a, borrow)
}

#[inline]
pub(super) fn subtract_modulo(a: Number, b: Number, field: &Constants) -> Number {
    let (difference, is_negative) = subtract(a, b);
    add(difference, field.modulus.map(|limb| limb & u64::from(is_negative).wrapping_neg()))
}

/// `sum + number * factor`, with its fifth limb apart.
#[inline]
fn row(mut sum: Number, number: Number, factor: u64) -> (Number, u64) {
    let mut carry = 0;
    (0..4).for_each(|it| (sum[it], carry) = number[it].carrying_mul_add(factor, sum[it], carry));
    (sum, carry)
}

/// Montgomery's product: `a * b / 2^256` modulo the prime.
pub(super) fn product(a: Number, b: Number, field: &Constants) -> Number {
    let mut sum = ZERO;
    for limb in b {
        let (low, high) = row(sum, a, limb);
        let ([_, x, y, z], carry) = row(low, field.modulus, low[0].wrapping_mul(field.inverse));
        sum = [x, y, z, high.wrapping_add(carry)];
    }
    subtract_modulo(sum, field.modulus, field)
}

/// The number of bits.
pub(super) fn length(number: Number) -> i32 {
    let last = number.iter().rposition(|limb| *limb != 0);
    last.map_or(0, |last| 64 * (last as i32 + 1) - number[last].leading_zeros() as i32)
}

/// Shifts to the right, or to the left by a negative distance.
pub(super) fn shift_right(number: Number, distance: i32) -> Number {
    let limb =
        |index: i32| u128::from(*number.get((index + (distance >> 6)) as usize).unwrap_or(&0));
    from_fn(|it| ((limb(it as i32 + 1) << 64 | limb(it as i32)) >> (distance & 63)) as u64)
}

/// The quotient and the remainder. The divisor is not zero.
pub(super) fn divide(mut rest: Number, divisor: Number) -> (Number, Number) {
    let (mut quotient, bits) = (ZERO, length(divisor));
    // This is rounded up, so that no step takes too much.
    let high = u128::from(shift_right(divisor, bits - 64)[0]) + 1;
    while !subtract(rest, divisor).1 {
        let distance = (length(rest) - bits - 63).max(0);
        let [a, b, ..] = shift_right(rest, distance + bits - 64);
        let factor = ((u128::from(b) << 64 | u128::from(a)) / high).max(1) as u64;
        rest = subtract(rest, row(ZERO, shift_right(divisor, -distance), factor).0).0;
        quotient = add(quotient, shift_right([factor, 0, 0, 0], -distance));
    }
    (quotient, rest)
}

/// A number whose limbs have [`STEPS`] bits. The last one has the rest, and the sign.
type Signed = [i64; 5];

const STEPS: u32 = 60;
const MASK: i64 = (1 << STEPS) - 1;

/// The inverse modulo the prime, or 0 for 0. `rewrite/inverse.rs` explains the method.
pub(super) fn invert(number: Number, field: &Constants) -> Number {
    let position = |limb: usize| STEPS as i32 * limb as i32;
    let signed = |number| from_fn(|limb| shift_right(number, position(limb))[0] as i64 & MASK);
    let [prime, mut g, mut d, mut e] = [field.modulus, number, ZERO, ONE].map(signed);
    let (mut f, mut delta) = (prime, 1);
    while g != [0; 5] {
        let matrix = batch(f[0], g[0], &mut delta);
        [f, g] = matrix.map(|[u, v]| combine([(u, f), (v, g)]));
        [d, e] = matrix.map(|[u, v]| {
            let low = u.wrapping_mul(d[0]).wrapping_add(v.wrapping_mul(e[0]));
            combine([(u, d), (v, e), (low.wrapping_mul(field.inverse as i64) & MASK, prime)])
        });
    }
    // Each batch has added at most the prime to the magnitude.
    d = combine([((f[4] >> 63 | 1) << STEPS, d)]);
    for sign in [-1, 1] {
        while (d[4] < 0) == (sign == 1) {
            d = combine([(1 << STEPS, d), (sign << STEPS, prime)]);
        }
    }
    (0..5).fold(ZERO, |sum, it| add(sum, shift_right([d[it] as u64, 0, 0, 0], -position(it))))
}

/// Makes steps with the lowest bits of `f` and `g`. Returns their matrix, times 2^STEPS.
fn batch(f: i64, g: i64, delta: &mut i64) -> [[i64; 2]; 2] {
    let (mut f, mut g, mut left) = ([f, 1, 0], [g, 0, 1], STEPS);
    loop {
        let zeros = (g[0] | 1 << left).trailing_zeros();
        (g[0], f[1], f[2]) = (g[0] >> zeros, f[1] << zeros, f[2] << zeros);
        (*delta, left) = (*delta + i64::from(zeros), left - zeros);
        if left == 0 {
            return [[f[1], f[2]], [g[1], g[2]]];
        } else if *delta > 0 {
            (*delta, f, g) = (-*delta, g, f.map(i64::wrapping_neg));
        }
        let (count, low) = ((1 - *delta).min(left.min(6).into()), f[0] & 63);
        let factor = ((low * low - 2) * low).wrapping_mul(g[0]) & ((1 << count) - 1);
        g = from_fn(|it| g[it].wrapping_add(f[it].wrapping_mul(factor)));
    }
}

/// The sum of these products, divided by 2^STEPS.
#[inline]
fn combine<const N: usize>(terms: [(i64, Signed); N]) -> Signed {
    let column =
        |limb: usize| terms.iter().map(move |it| i128::from(it.0) * i128::from(it.1[limb]));
    let (mut result, mut sum) = ([0; 5], column(0).sum::<i128>());
    for limb in 1..5 {
        sum = (sum >> STEPS) + column(limb).sum::<i128>();
        result[limb - 1] = sum as i64 & MASK;
    }
    result[4] = (sum >> STEPS) as i64;
    result
}
