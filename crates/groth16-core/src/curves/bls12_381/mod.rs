//! BLS12-381: the encoding of proofs, and their verification with the pairings of `blst`.
//!
//! arkworks and `blst` keep numbers in the same Montgomery form, so converting them is copying.

mod batch;
mod verifier;

pub use self::batch::is_in_pool;
pub use self::verifier::{Claim, PreparedKey};

use ark_bls12_381::{Bls12_381, Fq, Fq2, Fq6, Fq12, Fr, G1Affine, G2Affine};
use ark_ec::pairing::PairingOutput;
use ark_ff::BigInt;
use blst::{blst_fp, blst_fp2, blst_fr};
use blstrs::Scalar;
use group::CurveAffine;
use rand_core::CryptoRng;
use zkpnet_algebra::curve::bls12_381::{G1, G2};
use zkpnet_algebra::curve::pairing::miller_loop;
use zkpnet_algebra::curve::{Affine, Curve as _};
use zkpnet_circom::Curve;

use super::{ArkBridge, Engine, Points, PreparedVerifyingKey, Proof, VerifyingKey};
use crate::points::{Point, Subgroup};

impl Engine for Bls12_381 {
    const CURVE: Curve = Curve::Bls12_381;
    type PreparedVerifyingKey = PreparedKey;

    #[inline(never)]
    fn pairing_product(g1: &[G1Affine], g2: &[G2Affine]) -> PairingOutput<Self> {
        let pairs = g1.iter().map(G1::from_ark).zip(g2.iter().map(G2::from_ark));
        let product = miller_loop(&Vec::from_iter(pairs)).final_exponentiation();
        let [even, odd] = product.coefficients().map(|[a, b, c]| Fq6::new(fq2(a), fq2(b), fq2(c)));
        PairingOutput(Fq12::new(even, odd))
    }

    fn encode(proof: &Proof<Self>) -> Vec<u8> {
        let Points { a, b, c } = Points::from_ark(proof);
        [&a.to_compressed()[..], &b.to_compressed(), &c.to_compressed()].concat()
    }

    fn decode(bytes: &[u8]) -> Option<Result<Proof<Self>, &'static str>> {
        fn finite<P: CurveAffine>(point: impl Into<Option<P>>) -> Option<P> {
            point.into().filter(|point| !bool::from(point.is_identity()))
        }
        let (a, rest) = bytes.split_first_chunk()?;
        let (b, c) = rest.split_first_chunk()?;
        let c = c.try_into().ok()?;
        // `from_compressed` checks that a point is on the curve and in the subgroup.
        let proof = || {
            let a = finite(blstrs::G1Affine::from_compressed(a)).ok_or("a")?;
            let b = finite(blstrs::G2Affine::from_compressed(b)).ok_or("b")?;
            let c = finite(blstrs::G1Affine::from_compressed(c)).ok_or("c")?;
            Ok(Points::<Self> { a, b, c }.to_ark())
        };
        Some(proof())
    }
}

#[inline]
fn fp(number: Fq) -> blst_fp {
    blst_fp { l: number.0.0 }
}

#[inline]
fn fq(number: blst_fp) -> Fq {
    Fq::new_unchecked(BigInt(number.l))
}

#[inline]
fn fq2(blst_fp2 { fp: [c0, c1] }: blst_fp2) -> Fq2 {
    Fq2::new(fq(c0), fq(c1))
}

fn scalar(number: Fr) -> Scalar {
    Scalar::from(blst_fr { l: number.0.0 })
}

impl Subgroup for ark_bls12_381::g1::Config {
    fn contains(point: &G1Affine) -> bool {
        <G1 as ArkBridge>::is_in_subgroup(&G1::from_ark(point))
    }

    fn is_on_curve(point: &G1Affine) -> bool {
        G1::from_ark(point).is_on_curve().into()
    }
}

impl Subgroup for ark_bls12_381::g2::Config {
    fn contains(point: &G2Affine) -> bool {
        <G2 as ArkBridge>::is_in_subgroup(&G2::from_ark(point))
    }

    fn is_on_curve(point: &G2Affine) -> bool {
        G2::from_ark(point).is_on_curve().into()
    }
}

impl ArkBridge for G1 {
    type Point = G1Affine;

    #[inline]
    fn coordinates_from_ark(point: &G1Affine) -> Affine<blst_fp> {
        let [x, y] = point.coordinates().map(fp);
        Affine { x, y }
    }

    #[inline]
    fn to_ark(point: &blstrs::G1Affine) -> G1Affine {
        let Affine { x, y } = G1::coordinates(point);
        G1Affine::known(fq(x), fq(y))
    }

    fn is_in_subgroup(point: &blstrs::G1Affine) -> bool {
        point.is_torsion_free().into()
    }
}

impl ArkBridge for G2 {
    type Point = G2Affine;

    #[inline]
    fn coordinates_from_ark(point: &G2Affine) -> Affine<blst_fp2> {
        let [x, y] =
            point.coordinates().map(|Fq2 { c0, c1, .. }| blst_fp2 { fp: [fp(c0), fp(c1)] });
        Affine { x, y }
    }

    #[inline]
    fn to_ark(point: &blstrs::G2Affine) -> G2Affine {
        let Affine { x, y } = G2::coordinates(point);
        G2Affine::known(fq2(x), fq2(y))
    }

    fn is_in_subgroup(point: &blstrs::G2Affine) -> bool {
        point.is_torsion_free().into()
    }
}

impl PreparedVerifyingKey<Bls12_381> for PreparedKey {
    fn new(key: &VerifyingKey<Bls12_381>) -> Self {
        let in_g2 = [&key.beta2, &key.gamma2, &key.delta2].map(G2::from_ark);
        Self::from_points(
            G1::from_ark(&key.alpha1),
            in_g2,
            key.ic.iter().map(G1::from_ark).collect(),
        )
    }

    fn verify(&self, proof: &Proof<Bls12_381>, signals: &[Fr]) -> bool {
        PreparedKey::verify(self, &claim(proof, signals))
    }

    fn verify_batch(
        &self,
        claims: Vec<(Proof<Bls12_381>, Vec<Fr>)>,
        rng: &mut impl CryptoRng,
    ) -> Vec<bool> {
        let claims: Vec<_> = claims.iter().map(|(proof, signals)| claim(proof, signals)).collect();
        PreparedKey::verify_batch(self, &claims, rng)
    }
}

fn claim(proof: &Proof<Bls12_381>, signals: &[Fr]) -> Claim {
    Claim { proof: Points::from_ark(proof), inputs: signals.iter().copied().map(scalar).collect() }
}

#[cfg(test)]
mod tests;
