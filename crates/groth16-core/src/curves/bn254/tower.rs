//! Products in the field of the pairing's values, and the final exponentiation.
//!
//! The tower is that of arkworks: `w² = v` and `v³ = ξ = 9 + i`. Its own products spend much of
//! their time on the branches of their sums.

use ark_bn254::{Config, Fq2, Fq6, Fq12};
use ark_ec::bn::BnConfig as _;
use zkpnet_algebra::field::BaseField;

pub(super) const ONE: Fq12 = <Fq12 as ark_ff::Field>::ONE;

/// The product with ξ.
#[inline(never)]
fn times_xi(element: &Fq2) -> Fq2 {
    let eight = (0..3).fold(*element, |sum, _| sum.add(&sum));
    let nine = eight.add(element);
    Fq2::new(nine.c0.sub(&element.c1), nine.c1.add(&element.c0))
}

fn times_v(element: &Fq6) -> Fq6 {
    Fq6::new(times_xi(&element.c2), element.c0, element.c1)
}

#[inline(never)]
fn sum(a: &Fq6, b: &Fq6) -> Fq6 {
    Fq6::new(a.c0.add(&b.c0), a.c1.add(&b.c1), a.c2.add(&b.c2))
}

#[inline(never)]
fn difference(a: &Fq6, b: &Fq6) -> Fq6 {
    Fq6::new(a.c0.sub(&b.c0), a.c1.sub(&b.c1), a.c2.sub(&b.c2))
}

/// Karatsuba's `a0 b1 + a1 b0`, from the products `a0 b0` and `a1 b1`.
#[inline(never)]
fn cross(a: [&Fq2; 2], b: [&Fq2; 2], products: [&Fq2; 2]) -> Fq2 {
    a[0].add(a[1]).mul(&b[0].add(b[1])).sub(products[0]).sub(products[1])
}

#[inline(never)]
fn cubic_product(a: &Fq6, b: &Fq6) -> Fq6 {
    let [low, middle, high] = [a.c0.mul(&b.c0), a.c1.mul(&b.c1), a.c2.mul(&b.c2)];
    Fq6::new(
        low.add(&times_xi(&cross([&a.c1, &a.c2], [&b.c1, &b.c2], [&middle, &high]))),
        cross([&a.c0, &a.c1], [&b.c0, &b.c1], [&low, &middle]).add(&times_xi(&high)),
        cross([&a.c0, &a.c2], [&b.c0, &b.c2], [&low, &high]).add(&middle),
    )
}

/// The product with `a + b v`.
#[inline(never)]
fn times_linear(Fq6 { c0, c1, c2 }: &Fq6, a: &Fq2, b: &Fq2) -> Fq6 {
    let [low, high] = [c0.mul(a), c1.mul(b)];
    let middle = cross([c0, c1], [a, b], [&low, &high]);
    Fq6::new(low.add(&times_xi(&c2.mul(b))), middle, high.add(&c2.mul(a)))
}

/// The product with `1 + (a + b v) w`.
pub(super) fn times_line(value: &Fq12, a: &Fq2, b: &Fq2) -> Fq12 {
    let even = sum(&value.c0, &times_v(&times_linear(&value.c1, a, b)));
    Fq12::new(even, sum(&value.c1, &times_linear(&value.c0, a, b)))
}

#[inline(never)]
pub(super) fn product(a: &Fq12, b: &Fq12) -> Fq12 {
    let [low, high] = [cubic_product(&a.c0, &b.c0), cubic_product(&a.c1, &b.c1)];
    let all = cubic_product(&sum(&a.c0, &a.c1), &sum(&b.c0, &b.c1));
    Fq12::new(sum(&low, &times_v(&high)), difference(&all, &sum(&low, &high)))
}

pub(super) fn square(Fq12 { c0, c1 }: &Fq12) -> Fq12 {
    let mixed = cubic_product(c0, c1);
    let all = cubic_product(&sum(c0, c1), &sum(c0, &times_v(c1)));
    Fq12::new(difference(&all, &sum(&mixed, &times_v(&mixed))), sum(&mixed, &mixed))
}

/// The inverse, within the cyclotomic subgroup.
fn conjugate(value: &Fq12) -> Fq12 {
    Fq12::new(value.c0, Fq6::new(value.c1.c0.neg(), value.c1.c1.neg(), value.c1.c2.neg()))
}

/// The square of `a + b s`, where `s² = ξ`.
#[inline(never)]
fn quartic_square(a: &Fq2, b: &Fq2) -> [Fq2; 2] {
    let [low, high] = [a.square(), b.square()];
    [low.add(&times_xi(&high)), a.add(b).square().sub(&low).sub(&high)]
}

/// The square within the cyclotomic subgroup, by Granger and Scott (ePrint 2009/565).
#[inline(never)]
fn cyclotomic_square(Fq12 { c0: even, c1: odd }: &Fq12) -> Fq12 {
    let [a0, a1] = quartic_square(&even.c0, &odd.c1);
    let [b0, b1] = quartic_square(&odd.c0, &even.c2);
    let [c0, c1] = quartic_square(&even.c1, &odd.c2);
    // Three times the new value, and twice the old one with a sign.
    let combined = |new: &Fq6, both: Fq6| sum(&sum(&both, &both), new);
    let [new_even, new_odd] = [Fq6::new(a0, b0, c0), Fq6::new(times_xi(&c1), a1, b1)];
    Fq12::new(
        combined(&new_even, difference(&new_even, even)),
        combined(&new_odd, sum(&new_odd, odd)),
    )
}

/// Raises an element of the cyclotomic subgroup to the curve's parameter u.
fn to_the_u(base: &Fq12) -> Fq12 {
    // Odd digits between -7 and 7, each followed by at least three zeros. The least comes first.
    const DIGITS: [i8; 63] = {
        let mut digits = [0; 63];
        let mut rest = Config::X[0] as i64;
        let mut index = 0;
        while rest != 0 {
            if rest & 1 == 1 {
                digits[index] = ((rest + 8) % 16 - 8) as i8;
            }
            rest = (rest - digits[index] as i64) / 2;
            index += 1;
        }
        digits
    };
    let squared = cyclotomic_square(base);
    let mut odd_powers = [*base; 4];
    for index in 1..odd_powers.len() {
        odd_powers[index] = product(&odd_powers[index - 1], &squared);
    }
    let power = |digit: i8| {
        let power = &odd_powers[usize::from(digit.unsigned_abs() / 2)];
        if digit < 0 { conjugate(power) } else { *power }
    };
    let [lower @ .., highest] = DIGITS;
    lower.iter().rfold(power(highest), |value, &digit| match digit {
        0 => cyclotomic_square(&value),
        _ => product(&cyclotomic_square(&value), &power(digit)),
    })
}

fn frobenius(value: &Fq12, power: usize) -> Fq12 {
    ark_ff::Field::frobenius_map(value, power)
}

/// Turns the value of Miller loops into that of their pairings. `None` for zero.
///
/// The exponent is that of arkworks and snarkjs, by Fuentes-Castañeda, Knapp and
/// Rodríguez-Henríquez: `(p⁶ − 1)(p² + 1)(λ0 + λ1 p + λ2 p² + λ3 p³)`.
pub(super) fn final_exponentiation(value: &Fq12) -> Option<Fq12> {
    let unitary = product(&conjugate(value), &ark_ff::Field::inverse(value)?);
    let base = product(&frobenius(&unitary, 2), &unitary);
    // Each of these is named after its exponent.
    let two_u = cyclotomic_square(&to_the_u(&base));
    let six_u = product(&cyclotomic_square(&two_u), &two_u);
    let six_uu = to_the_u(&six_u);
    let twelve_uuu = to_the_u(&cyclotomic_square(&six_uu));
    let lambda2 = product(&product(&twelve_uuu, &six_uu), &six_u);
    let lambda1 = product(&lambda2, &conjugate(&two_u));
    let lambda0 = product(&product(&lambda2, &six_uu), &base);
    let lambda3 = product(&lambda1, &conjugate(&base));
    let higher = [lambda1, lambda2, lambda3].into_iter().zip(1..);
    Some(higher.fold(lambda0, |all, (part, power)| product(&all, &frobenius(&part, power))))
}
