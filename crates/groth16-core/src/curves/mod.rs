//! What this crate needs of a curve to prove, beyond the arithmetic of arkworks.

pub mod bls12_381;
mod bn254;

use ark_ec::pairing::{Pairing, PairingOutput};
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{PrimeField, Zero};
use rand_core::CryptoRng;
use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::groups::{Groups, Point1, Point2};
use zkpnet_algebra::msm::MsmCurve;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_circom::{Curve, ProofPoints};

use crate::points::{Element, Point, to_g1, to_g2};

/// A curve on which this crate proves.
pub trait Engine:
    Pairing<
        ScalarField: Element,
        G1Affine: Point<ScalarField = <Self as Pairing>::ScalarField>,
        G2Affine: Point<ScalarField = <Self as Pairing>::ScalarField>,
    > + Groups<
        Fr: Scalar<Prime = <Self as Pairing>::ScalarField>,
        Group1: ArkBridge<Point = <Self as Pairing>::G1Affine>,
        Group2: ArkBridge<Point = <Self as Pairing>::G2Affine>,
    >
{
    const CURVE: Curve;
    type PreparedVerifyingKey: PreparedVerifyingKey<Self>;

    /// The product of the pairings. It is not generic, so that only this crate compiles it.
    fn pairing_product(g1: &[Self::G1Affine], g2: &[Self::G2Affine]) -> PairingOutput<Self>;

    /// The bytes in which proofs are exchanged.
    fn encode(proof: &Proof<Self>) -> Vec<u8>;

    /// The reverse of [`Self::encode`]. Checks that all points are in their groups, and returns
    /// the name of a point that is not.
    fn decode(bytes: &[u8]) -> Option<Result<Proof<Self>, &'static str>>;
}

/// The points of a proof.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Proof<E: Pairing> {
    pub a: E::G1Affine,
    pub b: E::G2Affine,
    pub c: E::G1Affine,
}

impl<E: Engine> Proof<E> {
    pub fn coordinates(&self) -> ProofPoints {
        ProofPoints { curve: E::CURVE, a: to_g1(&self.a), b: to_g2(&self.b), c: to_g1(&self.c) }
    }
}

/// The three points of a proof, or the MSMs from which they are made, in the types of the MSM.
#[expect(clippy::exhaustive_structs)]
pub struct Points<G: Groups> {
    pub a: Point1<G>,
    pub b: Point2<G>,
    pub c: Point1<G>,
}

impl<E: Engine> Points<E> {
    pub fn from_ark(Proof { a, b, c }: &Proof<E>) -> Self {
        Self { a: E::Group1::from_ark(a), b: E::Group2::from_ark(b), c: E::Group1::from_ark(c) }
    }

    pub fn to_ark(&self) -> Proof<E> {
        let Self { a, b, c } = self;
        Proof { a: E::Group1::to_ark(a), b: E::Group2::to_ark(b), c: E::Group1::to_ark(c) }
    }
}

/// The verifying key: the points that do not depend on a witness.
#[derive(Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct VerifyingKey<E: Pairing> {
    pub alpha1: E::G1Affine,
    /// Verification does not need this point. It is at infinity if it is unknown.
    pub beta1: E::G1Affine,
    pub beta2: E::G2Affine,
    pub gamma2: E::G2Affine,
    /// As `beta1`.
    pub delta1: E::G1Affine,
    pub delta2: E::G2Affine,
    /// One point for the constant 1, and one for each public signal.
    pub ic: Vec<E::G1Affine>,
}

/// A group in the library of [`zkpnet_algebra::msm`] and in arkworks.
pub trait ArkBridge: MsmCurve {
    type Point: Point;
    fn coordinates_from_ark(point: &Self::Point) -> Affine<Self::Field>;
    fn to_ark(point: &Self::Affine) -> Self::Point;
    fn is_in_subgroup(point: &Self::Affine) -> bool;

    /// The point in the MSM's representation.
    fn from_ark(point: &Self::Point) -> Self::Affine {
        Self::point(&Self::coordinates_from_ark(point))
    }

    /// The reverse of [`Self::coordinates_from_ark`].
    fn coordinates_to_ark(point: &Affine<Self::Field>) -> Self::Point {
        Self::to_ark(&Self::point(point))
    }
}

/// Checks proofs for one key.
pub trait PreparedVerifyingKey<E: Pairing>: Sized + Send + Sync {
    fn new(key: &VerifyingKey<E>) -> Self;
    /// Whether the proof holds. There is one scalar for each public signal.
    fn verify(&self, proof: &Proof<E>, signals: &[E::ScalarField]) -> bool;
    /// Whether each proof holds.
    fn verify_batch(
        &self,
        claims: Vec<(Proof<E>, Vec<E::ScalarField>)>,
        rng: &mut impl CryptoRng,
    ) -> Vec<bool>;
}

/// A scalar as an integer below r.
pub fn integer<F: PrimeField>(scalar: F) -> Integer {
    let words = scalar.into_bigint();
    std::array::from_fn(|i| words.as_ref()[i])
}

/// Whether the second point of G1 is the same multiple of the first as in G2.
pub fn same_ratio<E: Engine>(in_g1: [E::G1Affine; 2], in_g2: [E::G2Affine; 2]) -> bool {
    let [first, second] = in_g1;
    let negated = (-second.into_group()).into_affine();
    E::pairing_product(&[first, negated], &[in_g2[1], in_g2[0]]).is_zero()
}

pub fn pairing<E: Engine>(g1: impl Into<E::G1Affine>, g2: E::G2Affine) -> PairingOutput<E> {
    E::pairing_product(&[g1.into()], &[g2])
}
