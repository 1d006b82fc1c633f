//! BN254: the encoding of proofs, and their verification. A single proof is checked with the
//! pairings of arkworks, and a batch with [`miller`].

mod factor;
mod miller;
mod twist;

use ark_bn254::{Bn254, Fq, Fq2, Fr, G1Affine, G1Projective, G2Affine};
use ark_ec::pairing::{MillerLoopOutput, Pairing, PairingOutput};
use ark_ec::{CurveGroup, VariableBaseMSM};
use ark_ff::{AdditiveGroup, Field, Zero};
use rand_core::{CryptoRng, RngCore};
use zkpnet_algebra::curve::bn254::{G1, G2};
use zkpnet_algebra::curve::{Affine, Curve as _};
use zkpnet_circom::Curve;

use self::factor::{Factor, sum_of_multiples};
use self::miller::miller_loop;
use super::{ArkBridge, Engine, PreparedVerifyingKey, Proof, VerifyingKey};
use crate::points::{Point, Subgroup, read_uncompressed, write_uncompressed};

impl Engine for Bn254 {
    const CURVE: Curve = Curve::Bn254;
    type PreparedVerifyingKey = PreparedKey;

    #[inline(never)]
    fn pairing_product(g1: &[G1Affine], g2: &[G2Affine]) -> PairingOutput<Self> {
        Self::multi_pairing(g1, g2)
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

/// A key with everything computed that does not depend on a proof.
pub struct PreparedKey {
    alpha: G1Affine,
    neg_beta: <Bn254 as Pairing>::G2Prepared,
    neg_gamma: <Bn254 as Pairing>::G2Prepared,
    neg_delta: <Bn254 as Pairing>::G2Prepared,
    alpha_beta: PairingOutput<Bn254>,
    ic: Vec<G1Affine>,
}

/// Proofs whose pairings are computed together.
const BATCH: usize = 32;

impl PreparedVerifyingKey<Bn254> for PreparedKey {
    fn new(key: &VerifyingKey<Bn254>) -> Self {
        Self {
            alpha: key.alpha1,
            neg_beta: (-key.beta2).into(),
            neg_gamma: (-key.gamma2).into(),
            neg_delta: (-key.delta2).into(),
            alpha_beta: Bn254::pairing_product(&[key.alpha1], &[key.beta2]),
            ic: key.ic.clone(),
        }
    }

    fn verify(&self, proof: &Proof<Bn254>, signals: &[Fr]) -> bool {
        let inputs = self.prepare_inputs(Fr::ONE, signals);
        let key_lines = [self.neg_gamma.clone(), self.neg_delta.clone()];
        let (b, [gamma, delta]) = (proof.b.into(), key_lines);
        Bn254::multi_pairing([proof.a, inputs, proof.c], [b, gamma, delta]) == self.alpha_beta
    }

    /// Checks random combinations of proofs, as `bls12_381/batch.rs` explains. If one fails, its
    /// proofs are checked one by one.
    fn verify_batch(
        &self,
        claims: Vec<(Proof<Bn254>, Vec<Fr>)>,
        rng: &mut (impl RngCore + CryptoRng),
    ) -> Vec<bool> {
        let mut verdicts = Vec::with_capacity(claims.len());
        for claims in claims.chunks(BATCH) {
            if claims.len() > 1 && self.all_hold(claims, rng) {
                verdicts.extend(claims.iter().map(|_| true));
            } else {
                verdicts.extend(claims.iter().map(|(proof, signals)| self.verify(proof, signals)));
            }
        }
        verdicts
    }
}

impl PreparedKey {
    /// The public part of the equation: `one` times the constant's point, plus each signal times
    /// its own point.
    fn prepare_inputs(&self, one: Fr, signals: &[Fr]) -> G1Affine {
        let scalars: Vec<Fr> = std::iter::once(one).chain(signals.iter().copied()).collect();
        G1Projective::msm_unchecked(&self.ic, &scalars).into_affine()
    }

    fn all_hold(
        &self,
        claims: &[(Proof<Bn254>, Vec<Fr>)],
        rng: &mut (impl RngCore + CryptoRng),
    ) -> bool {
        let (mut total, mut signals) = (Fr::ZERO, vec![Fr::ZERO; self.ic.len() - 1]);
        let mut pairs = Vec::new();
        let mut terms = Vec::new();
        for (proof, own) in claims {
            let factor = Factor::random(rng);
            let scalar = factor.scalar();
            total += scalar;
            signals.iter_mut().zip(own).for_each(|(sum, signal)| *sum += scalar * signal);
            pairs.push((sum_of_multiples(&[(proof.a, factor)]), proof.b));
            terms.push((proof.c, factor));
        }
        let Some(of_proofs) = miller_loop(&pairs) else { return false };
        let sums = [
            self.prepare_inputs(total, &signals),
            sum_of_multiples(&terms).into_affine(),
            (self.alpha * total).into_affine(),
        ];
        let lines = [self.neg_gamma.clone(), self.neg_delta.clone(), self.neg_beta.clone()];
        let value = MillerLoopOutput(of_proofs * Bn254::multi_miller_loop(sums, lines).0);
        Bn254::final_exponentiation(value).is_some_and(|product| product.is_zero())
    }
}

#[cfg(test)]
mod tests;
