//! The groups of BN254, with the points of arkworks.

use ark_bn254::{Config, Fq, Fq2, G1Affine, G2Affine};
use ark_ec::AffineRepr;
use ark_ec::bn::BnConfig as _;
use ark_ff::MontConfig;

use super::{Affine, Curve};
use crate::field::BaseField as _;

/// The order of the groups.
const ORDER: [u64; 4] = ark_bn254::FrConfig::MODULUS.0;

/// The group of points over the base field.
pub enum G1 {}

/// The group of points over the quadratic extension.
pub enum G2 {}

impl Curve for G1 {
    const ORDER: [u64; 4] = ORDER;
    type Field = Fq;
    type Affine = G1Affine;

    #[inline]
    fn coordinates(point: &G1Affine) -> Affine<Fq> {
        point.xy().map_or(Affine::INFINITY, |(x, y)| Affine { x, y })
    }

    #[inline]
    fn point(coordinates: &Affine<Fq>) -> G1Affine {
        let Affine { x, y } = *coordinates;
        if coordinates.is_infinity() { G1Affine::zero() } else { G1Affine::new_unchecked(x, y) }
    }
}

impl Curve for G2 {
    const ORDER: [u64; 4] = ORDER;
    type Field = Fq2;
    type Affine = G2Affine;

    #[inline]
    fn coordinates(point: &G2Affine) -> Affine<Fq2> {
        point.xy().map_or(Affine::INFINITY, |(x, y)| Affine { x, y })
    }

    #[inline]
    fn point(coordinates: &Affine<Fq2>) -> G2Affine {
        let Affine { x, y } = *coordinates;
        if coordinates.is_infinity() { G2Affine::zero() } else { G2Affine::new_unchecked(x, y) }
    }
}

/// Untwists, applies the Frobenius map, and twists again. In G2, this multiplies by p.
pub fn psi(point: &Affine<Fq2>) -> Affine<Fq2> {
    Affine {
        x: conjugate(&point.x).mul(&Config::TWIST_MUL_BY_Q_X),
        y: conjugate(&point.y).mul(&Config::TWIST_MUL_BY_Q_Y),
    }
}

/// The Frobenius map of the quadratic extension.
pub fn conjugate(element: &Fq2) -> Fq2 {
    Fq2::new(element.c0, element.c1.neg())
}
