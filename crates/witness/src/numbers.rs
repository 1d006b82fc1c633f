//! Arithmetic on numbers of 256 bits. Each function ends for any operands, also unreduced ones.

use std::array::from_fn;

use crate::rewrite::constants::Constants;

/// The lowest 64 bits are the first.
pub(crate) type Number = [u64; 4];

pub(crate) const ZERO: Number = [0; 4];
pub(crate) const ONE: Number = [1, 0, 0, 0];

/// The sum modulo 2^256.
#[inline]
pub(crate) fn add(mut a: Number, b: Number) -> Number {
    let mut carry = false;
    (0..4).for_each(|limb| (a[limb], carry) = a[limb].carrying_add(b[limb], carry));
    a
}

/// The difference modulo 2^256, and whether it is negative.
#[inline]
pub(crate) fn subtract(mut a: Number, b: Number) -> (Number, bool) {
    let mut borrow = false;
    (0..4).for_each(|limb| (a[limb], borrow) = a[limb].borrowing_sub(b[limb], borrow));
    (a, borrow)
}

#[inline]
pub(crate) fn subtract_modulo(a: Number, b: Number, field: &Constants) -> Number {
    let (difference, is_negative) = subtract(a, b);
    add(difference, field.modulus.map(|limb| limb & u64::from(is_negative).wrapping_neg()))
}

/// `sum + number * factor`, with its fifth limb apart.
#[inline]
fn row(mut sum: Number, number: Number, factor: u64) -> (Number, u64) {
    let mut carry = 0;
    (0..4).for_each(|index| {
        (sum[index], carry) = number[index].carrying_mul_add(factor, sum[index], carry)
    });
    (sum, carry)
}

/// Montgomery's product: `a * b / 2^256` modulo the prime.
pub(crate) fn product(a: Number, b: Number, field: &Constants) -> Number {
    let mut sum = ZERO;
    for limb in b {
        let (low, high) = row(sum, a, limb);
        let ([_, x, y, z], carry) = row(low, field.modulus, low[0].wrapping_mul(field.inverse));
        sum = [x, y, z, high.wrapping_add(carry)];
    }
    subtract_modulo(sum, field.modulus, field)
}

/// The number of bits.
pub(crate) fn length(number: Number) -> i32 {
    let last = number.iter().rposition(|limb| *limb != 0);
    last.map_or(0, |last| 64 * (last as i32 + 1) - number[last].leading_zeros() as i32)
}

/// Shifts to the right, or to the left by a negative distance.
pub(crate) fn shift_right(number: Number, distance: i32) -> Number {
    let limb =
        |index: i32| u128::from(*number.get((index + (distance >> 6)) as usize).unwrap_or(&0));
    from_fn(|index| ((limb(index as i32 + 1) << 64 | limb(index as i32)) >> (distance & 63)) as u64)
}

/// The quotient and the remainder. The divisor is not zero.
pub(crate) fn divide(mut rest: Number, divisor: Number) -> (Number, Number) {
    let mut quotient = ZERO;
    let bits = length(divisor);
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

/// The quotient modulo the prime, or 0 if the divisor is 0.
pub(crate) fn divide_modulo(number: Number, divisor: Number, field: &Constants) -> Number {
    zkpnet_inverse::divide(&number, &divisor, &field.modulus)
}
