//! The subgroup check of the twisted curve, which is built on its endomorphism ψ.

use ark_bn254::{Config, G2Affine, G2Projective};
use ark_ec::bn::BnConfig as _;
use ark_ff::AdditiveGroup as _;
use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::curve::bn254::{conjugate, psi};

fn projective_psi(point: &G2Projective) -> G2Projective {
    let Affine { x, y } = psi(&Affine { x: point.x, y: point.y });
    G2Projective::new_unchecked(x, y, conjugate(&point.z))
}

/// Whether `(u + 1) Q + ψ(u Q) + ψ²(u Q) = ψ³(2u Q)`, with the curve's parameter u. This is the
/// test of Dai, Lin, Zhao and Zhou (ePrint 2022/348). Its scalar is half as long as arkworks'.
pub(super) fn is_in_subgroup(point: &G2Affine) -> bool {
    let once = u128::from(Config::X[0]);
    let negative = -*point;
    // The bits in which 3u and u differ are the digits of u's non-adjacent form.
    let plus = (3 * once) & !once;
    let minus = once & !(3 * once);
    let mut product = G2Projective::ZERO;
    for bit in (1..=plus.ilog2()).rev() {
        product.double_in_place();
        if plus >> bit & 1 == 1 {
            product += point;
        } else if minus >> bit & 1 == 1 {
            product += negative;
        }
    }
    let first = projective_psi(&product);
    let second = projective_psi(&first);
    product + point + first + second == projective_psi(&second).double()
}
