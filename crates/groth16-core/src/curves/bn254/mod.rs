//! BN254: the encoding of proofs, and their verification.

mod factor;
mod miller;
mod tower;
mod twist;
mod verifier;

use ark_bn254::{Bn254, Fq, Fq2, G1Affine, G2Affine};
use ark_ec::pairing::{Pairing, PairingOutput};
use zkpnet_algebra::curve::bn254::{G1, G2};
use zkpnet_algebra::curve::{Affine, Curve as _};
use zkpnet_circom::Curve;

use self::verifier::PreparedKey;
use super::{ArkBridge, Engine, Proof};
use crate::points::{Point, Subgroup, read_uncompressed, write_uncompressed};

impl Engine for Bn254 {
    const CURVE: Curve = Curve::Bn254;
    type PreparedVerifyingKey = PreparedKey;

    #[inline(never)]
    fn pairing_product(g1: &[G1Affine], g2: &[G2Affine]) -> PairingOutput<Self> {
        miller::pairing_product(g1, g2).map_or_else(|| Self::multi_pairing(g1, g2), PairingOutput)
    }

    fn encode(proof: &Proof<Self>) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_uncompressed(Self::CURVE, &proof.a, &mut bytes);
        write_uncompressed(Self::CURVE, &proof.b, &mut bytes);
        write_uncompressed(Self::CURVE, &proof.c, &mut bytes);
        bytes
    }

    fn decode(mut bytes: &[u8]) -> Option<Result<Proof<Self>, &'static str>> {
        let expected = 2 * G1Affine::BYTES + G2Affine::BYTES;
        if bytes.len() != expected {
            return None;
        }
        fn read<A: Point>(bytes: &mut &[u8], name: &'static str) -> Result<A, &'static str> {
            let point = read_uncompressed::<A>(Curve::Bn254, bytes).map_err(|_| name)?;
            if point.is_zero() { Err(name) } else { Ok(point) }
        }
        let mut proof = || {
            let a = read(&mut bytes, "a")?;
            let b = read(&mut bytes, "b")?;
            Ok(Proof { a, b, c: read(&mut bytes, "c")? })
        };
        Some(proof())
    }
}

impl Subgroup for ark_bn254::g1::Config {}

impl Subgroup for ark_bn254::g2::Config {
    fn contains(point: &G2Affine) -> bool {
        twist::is_in_subgroup(point)
    }
}

impl ArkBridge for G1 {
    type Point = G1Affine;

    #[inline]
    fn coordinates_from_ark(point: &G1Affine) -> Affine<Fq> {
        G1::coordinates(point)
    }

    #[inline]
    fn to_ark(point: &G1Affine) -> G1Affine {
        *point
    }

    fn is_in_subgroup(point: &G1Affine) -> bool {
        Point::is_in_subgroup(point)
    }
}

impl ArkBridge for G2 {
    type Point = G2Affine;

    #[inline]
    fn coordinates_from_ark(point: &G2Affine) -> Affine<Fq2> {
        G2::coordinates(point)
    }

    #[inline]
    fn to_ark(point: &G2Affine) -> G2Affine {
        *point
    }

    fn is_in_subgroup(point: &G2Affine) -> bool {
        Point::is_in_subgroup(point)
    }
}

#[cfg(test)]
mod tests;
