//! Splits scalars of BN254 into two parts, as [`endomorphism`](super::endomorphism) does for
//! BLS12-381.
//!
//! In each group, the map from (x, y) to (βx, y) multiplies points by a cube root of unity λ, where
//! β is a cube root of unity in the base field. With the curve's parameter u, the pairs `(2u + 1,
//! 6u² + 4u + 1)` and `(6u² + 2u, -(2u + 1))` are a basis of the pairs (a, b) with a + b λ = 0
//! modulo r. Subtracting the combination next to (m, 0) from it leaves two short parts of m.

use ark_bn254::{Fq, Fq2};
use ark_ff::BigInt;

use super::digits::Signed;
use super::endomorphism::{Glv, rounded_product};
use super::parts::Parts;
use crate::curve::Affine;
use crate::curve::bn254::{G1, G2};
use crate::field::BaseField;

/// 2u + 1.
const SMALL: u128 = 0x89d3_2568_94d2_13e3;
/// 6u² + 2u.
const FIRST: u128 = 0x6f4d_8248_eeb8_59fc_8211_bbeb_7d4f_1128;
/// 6u² + 4u + 1.
const SECOND: u128 = 0x6f4d_8248_eeb8_59fd_0be4_e154_1221_250b;

/// 2^318 (2u + 1) / r, rounded down.
const SMALL_PER_ORDER: [u64; 3] = [0xdbae_71c5_1dce_9bbc, 0xb647_48cb_b1f8_2cf5, 0];
/// 2^318 (6u² + 4u + 1) / r, rounded down.
const SECOND_PER_ORDER: [u64; 3] =
    [0x4527_5503_f579_2573, 0x94e6_3f40_c03f_d959, 0x9333_bc05_29dc_f4b4];

/// β in G1, in Montgomery form.
pub(super) const BETA: Fq = Fq::new_unchecked(BigInt([
    0x3350_c88e_13e8_0b9c,
    0x7dce_557c_db5e_56b9,
    0x6001_b4b8_b615_564a,
    0x2682_e617_0202_17e0,
]));
/// β in G2, the other cube root.
pub(super) const OTHER_BETA: Fq = Fq::new_unchecked(BigInt([
    0x7193_0c11_d782_e155,
    0xa6bb_947c_ffbe_3323,
    0xaa30_3344_d474_1444,
    0x2c3b_3f0d_2659_4943,
]));

/// Splits m = h0 + h1 λ. Each part is at most half of `FIRST + SMALL`, plus a little for the
/// rounded quotients: less than 0.436 · 2^127.
#[inline]
fn halves(scalar: &Signed) -> [i128; 4] {
    let [a, b, c, d] = scalar.magnitude;
    let first = rounded_product::<62>([b, c, d], SMALL_PER_ORDER);
    let second = rounded_product::<62>([b, c, d], SECOND_PER_ORDER);
    let times = |a: u128, b: u128| a.wrapping_mul(b);
    let low = (u128::from(b) << 64 | u128::from(a))
        .wrapping_sub(times(first, SMALL))
        .wrapping_sub(times(second, FIRST));
    let high = times(second, SMALL).wrapping_sub(times(first, SECOND));
    [low.cast_signed(), high.cast_signed(), 0, 0]
}

impl Glv for G1 {
    const PARTS: Parts = Parts::Two;
    const X_FACTOR: Fq = BETA;
    const NEGATES_Y: bool = false;

    fn image(point: &Affine<Fq>) -> Affine<Fq> {
        Affine { x: point.x.mul(&BETA), y: point.y }
    }

    #[inline]
    fn decompose(_: Parts, scalar: &Signed) -> [i128; 4] {
        halves(scalar)
    }
}

impl Glv for G2 {
    const PARTS: Parts = Parts::Two;
    const X_FACTOR: Fq = OTHER_BETA;
    const NEGATES_Y: bool = false;

    fn image(point: &Affine<Fq2>) -> Affine<Fq2> {
        let Affine { x, y } = *point;
        Affine { x: Fq2::new(x.c0.mul(&OTHER_BETA), x.c1.mul(&OTHER_BETA)), y }
    }

    #[inline]
    fn decompose(_: Parts, scalar: &Signed) -> [i128; 4] {
        halves(scalar)
    }
}

#[cfg(test)]
mod tests;
