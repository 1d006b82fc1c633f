//! The binary form of gnark: what `WriteRawTo` writes and `ReadFrom` reads, for
//! `groth16.Proof`, `groth16.VerifyingKey` and `witness.Witness`.
//!
//! The format is that of gnark 0.11 and later, which has a part for commitments. It is empty here.

use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, ProofPoints};

use crate::arkworks::zcash;
use crate::number::{Affine, width};

/// A `groth16.Proof`.
#[must_use]
pub fn proof(proof: &ProofPoints) -> Vec<u8> {
    let curve = proof.curve;
    let mut bytes = g1(curve, &proof.a);
    bytes.extend(g2(curve, &proof.b));
    bytes.extend(g1(curve, &proof.c));
    // No commitments, and the point at infinity as their proof of knowledge.
    bytes.extend(0u32.to_be_bytes());
    bytes.extend(infinity(curve));
    bytes
}

/// A `groth16.VerifyingKey`.
///
/// gnark's type also has `beta` and `delta` in G1. Its verifier does not use them, and other
/// programs do not publish them. They are the point at infinity here.
#[must_use]
pub fn verifying_key(key: &KeyPoints) -> Vec<u8> {
    let curve = key.curve;
    let mut bytes = g1(curve, &key.alpha);
    bytes.extend(infinity(curve));
    bytes.extend(g2(curve, &key.beta));
    bytes.extend(g2(curve, &key.gamma));
    bytes.extend(infinity(curve));
    bytes.extend(g2(curve, &key.delta));
    bytes.extend(length(key.ic.len()));
    for point in &key.ic {
        bytes.extend(g1(curve, point));
    }
    // No committed signals, and no keys for commitments.
    bytes.extend([0; 8]);
    bytes
}

/// A `witness.Witness` that has only public signals.
#[must_use]
pub fn public_witness(signals: &[[u8; 32]]) -> Vec<u8> {
    let mut bytes = length(signals.len()).to_vec();
    bytes.extend(0u32.to_be_bytes());
    bytes.extend(length(signals.len()));
    bytes.extend(signals.iter().flat_map(|signal| signal.iter().rev()));
    bytes
}

/// A key with 2^32 signals does not fit in memory.
fn length(length: usize) -> [u8; 4] {
    u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes()
}

fn g1(curve: Curve, point: &G1Point) -> Vec<u8> {
    raw(curve, &Affine::g1(curve, point))
}

fn g2(curve: Curve, point: &G2Point) -> Vec<u8> {
    raw(curve, &Affine::g2(curve, point))
}

/// The point at infinity of G1.
fn infinity(curve: Curve) -> Vec<u8> {
    let zero = vec![0; width(curve)];
    g1(curve, &G1Point { x: zero.clone(), y: zero })
}

fn raw(curve: Curve, point: &Affine) -> Vec<u8> {
    match curve {
        Curve::Bls12_381 => zcash(point, false),
        // There is no flag in this form, not even for the point at infinity.
        Curve::Bn254 => [point.x.as_slice(), &point.y].concat(),
    }
}

#[cfg(test)]
mod tests {
    use ark_ec::AffineRepr;
    use ark_serialize::CanonicalDeserialize;

    use super::*;
    use crate::fixtures;

    #[test]
    fn a_proof_has_the_layout_of_write_raw_to() {
        for curve in Curve::ALL {
            let example = fixtures::example(curve).proof;
            let bytes = proof(&example);
            let size = width(curve);
            assert_eq!(bytes.len(), 8 * size + 4 + 2 * size);
            assert_eq!(bytes[..size], example.a.x);
            // The coefficient of u comes first.
            assert_eq!(bytes[2 * size..3 * size], example.b.x[1]);
            assert_eq!(bytes[5 * size..6 * size], example.b.y[0]);
            assert_eq!(bytes[7 * size..8 * size], example.c.y);
            assert_eq!(bytes[8 * size..8 * size + 4], [0; 4]);
            let flag = if curve == Curve::Bls12_381 { 0x40 } else { 0 };
            assert_eq!(bytes[8 * size + 4], flag);
            assert!(bytes[8 * size + 5..].iter().all(|byte| *byte == 0));
        }
    }

    #[test]
    fn a_key_has_the_layout_of_write_raw_to() {
        for curve in Curve::ALL {
            let key = fixtures::example(curve).key;
            let bytes = verifying_key(&key);
            let size = width(curve);
            assert_eq!(bytes.len(), 18 * size + 4 + 4 * 2 * size + 8);
            assert_eq!(bytes[size..2 * size], key.alpha.y);
            assert_eq!(bytes[4 * size..5 * size], key.beta.x[1]);
            assert_eq!(bytes[8 * size..9 * size], key.gamma.x[1]);
            assert_eq!(bytes[14 * size..15 * size], key.delta.x[1]);
            assert_eq!(bytes[18 * size..18 * size + 4], [0, 0, 0, 4]);
            assert_eq!(bytes[18 * size + 4..19 * size + 4], key.ic[0].x);
            assert_eq!(bytes[bytes.len() - 8..], [0; 8]);
        }
    }

    /// On BLS12-381, gnark and arkworks both use the form of Zcash.
    #[test]
    fn arkworks_reads_the_points_on_bls12_381() {
        let example = fixtures::example(Curve::Bls12_381);
        let bytes = proof(&example.proof);
        let read = ark_groth16::Proof::<ark_bls12_381::Bls12_381>::deserialize_uncompressed(
            &bytes[..8 * 48],
        );
        assert!(read.is_ok());
        let infinity = ark_bls12_381::G1Affine::deserialize_uncompressed(&bytes[8 * 48 + 4..]);
        assert!(infinity.unwrap().is_zero());
    }

    #[test]
    fn a_witness_has_its_lengths_first_and_big_endian_signals() {
        let mut signal = [0; 32];
        signal[0] = 7;
        let bytes = public_witness(&[signal, signal]);
        assert_eq!(bytes[..12], [0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 2]);
        assert_eq!((bytes.len(), bytes[12], bytes[43], bytes[75]), (76, 0, 7, 7));
    }
}
