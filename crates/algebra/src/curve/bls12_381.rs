//! The groups of BLS12-381, with the points of `blst`.

use blst::{blst_fp, blst_fp2, blst_p1_affine, blst_p2_affine};
use blstrs::{G1Affine, G1Projective, G2Affine, G2Projective, Scalar};
use group::CurveAffine;
use group::Group;
use group::prime::PrimeCurve;

use super::{Affine, Curve};

/// A group of BLS12-381, with the other types of `blstrs`.
pub trait BlstCurve: Curve<Affine: CurveAffine<Curve = Self::Projective, Scalar = Scalar>> {
    /// The library's projective point.
    type Projective: PrimeCurve<Affine = Self::Affine, Scalar = Scalar> + Group + Send + Sync;
}

/// The order of the groups of BLS12-381.
pub const ORDER: [u64; 4] =
    [0xffff_ffff_0000_0001, 0x53bd_a402_fffe_5bfe, 0x3339_d808_09a1_d805, 0x73ed_a753_299d_7d48];

/// The group of points over the base field.
pub enum G1 {}

/// The group of points over the quadratic extension.
pub enum G2 {}

impl Curve for G1 {
    const ORDER: [u64; 4] = ORDER;
    type Field = blst_fp;
    type Affine = G1Affine;

    #[inline]
    fn coordinates(point: &G1Affine) -> Affine<blst_fp> {
        let raw: &blst_p1_affine = point.as_ref();
        Affine { x: raw.x, y: raw.y }
    }

    #[inline]
    fn point(coordinates: &Affine<blst_fp>) -> G1Affine {
        let mut point = G1Affine::default();
        *point.as_mut() = blst_p1_affine { x: coordinates.x, y: coordinates.y };
        point
    }
}

impl BlstCurve for G1 {
    type Projective = G1Projective;
}

impl Curve for G2 {
    const ORDER: [u64; 4] = ORDER;
    type Field = blst_fp2;
    type Affine = G2Affine;

    #[inline]
    fn coordinates(point: &G2Affine) -> Affine<blst_fp2> {
        let raw: &blst_p2_affine = point.as_ref();
        Affine { x: raw.x, y: raw.y }
    }

    #[inline]
    fn point(coordinates: &Affine<blst_fp2>) -> G2Affine {
        let mut point = G2Affine::default();
        *point.as_mut() = blst_p2_affine { x: coordinates.x, y: coordinates.y };
        point
    }
}

impl BlstCurve for G2 {
    type Projective = G2Projective;
}
