//! The scalars and the two groups of a pairing-friendly curve.
//!
//! `blst` does their arithmetic on BLS12-381. On BN254, arkworks adds, and `msm` multiplies.

use std::ops::{Add, Mul};

use crate::curve::{Affine, Curve, Xyzz, bls12_381, bn254};
use crate::msm::MsmCurve;
use crate::ntt::Scalar;

/// The groups of a pairing.
pub trait Groups {
    /// A scalar in the form that the NTTs take.
    type Fr: Scalar;
    type Group1: Group<Self::Fr>;
    type Group2: Group<Self::Fr>;

    /// `None` for 0.
    fn inverse(value: &Self::Fr) -> Option<Self::Fr>;
}

/// A point of G1.
pub type Point1<G> = <<G as Groups>::Group1 as Curve>::Affine;
/// A point of G2.
pub type Point2<G> = <<G as Groups>::Group2 as Curve>::Affine;

/// A group whose scalars are `F`.
pub trait Group<F>: MsmCurve {
    type Projective: Copy
        + Send
        + PartialEq
        + Add<Output = Self::Projective>
        + From<Self::Affine>
        + Into<Self::Affine>;

    fn generator() -> Self::Projective;

    /// A multiple of a point of the group. Both can be secret.
    fn times(point: Self::Projective, scalar: &F) -> Self::Projective;

    fn projective(point: Self::Affine) -> Self::Projective {
        point.into()
    }

    fn identity() -> Self::Projective {
        Self::projective(Self::point(&Affine::INFINITY))
    }
}

/// The generator times 1, 3, 9 and so on. No two sums of different ones are equal or opposite, so a
/// kernel leaves none of their additions to the portable code.
pub(crate) fn powers_of_three<F, C: Group<F>>(len: usize) -> Vec<Affine<C::Field>> {
    let first = Xyzz::from_affine(&C::coordinates(&C::generator().into()));
    let powers = std::iter::successors(Some(first), |point| Some(point.double().add(point)));
    Xyzz::all_to_affine(&Vec::from_iter(powers.take(len)))
}

/// Implements [`Group`] with a library's projective point, its trait that has the generator, and a
/// multiplication.
macro_rules! group {
    ($group:ty, $scalar:ty, $projective:ty, $library:path, $times:expr) => {
        impl Group<$scalar> for $group {
            type Projective = $projective;

            fn generator() -> $projective {
                <$projective as $library>::generator()
            }

            fn times(point: $projective, scalar: &$scalar) -> $projective {
                let times: fn($projective, $scalar) -> $projective = $times;
                times(point, *scalar)
            }
        }
    };
}

group!(bls12_381::G1, blstrs::Scalar, blstrs::G1Projective, group::Group, Mul::mul);
group!(bls12_381::G2, blstrs::Scalar, blstrs::G2Projective, group::Group, Mul::mul);
group!(bn254::G1, ark_bn254::Fr, ark_bn254::G1Projective, ark_ec::PrimeGroup, |point, scalar| {
    Self::sum_of_multiples(&[(point, scalar)])
});
group!(bn254::G2, ark_bn254::Fr, ark_bn254::G2Projective, ark_ec::PrimeGroup, |point, scalar| {
    Self::sum_of_multiples(&[(point, scalar)])
});

impl Groups for ark_bls12_381::Bls12_381 {
    type Fr = blstrs::Scalar;
    type Group1 = bls12_381::G1;
    type Group2 = bls12_381::G2;

    fn inverse(value: &Self::Fr) -> Option<Self::Fr> {
        ff::Field::invert(value).into()
    }
}

impl Groups for ark_bn254::Bn254 {
    type Fr = ark_bn254::Fr;
    type Group1 = bn254::G1;
    type Group2 = bn254::G2;

    fn inverse(value: &Self::Fr) -> Option<Self::Fr> {
        ark_ff::Field::inverse(value)
    }
}
