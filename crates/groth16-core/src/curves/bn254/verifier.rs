//! Verification of proofs. Everything that depends only on the key is computed once.

use ark_bn254::{Bn254, Fq12, Fr, G1Affine, G1Projective, G2Affine};
use ark_ec::VariableBaseMSM;
use ark_ff::{AdditiveGroup, Field};
use rand_core::CryptoRng;
use zkpnet_algebra::curve::bn254::G1;

use super::factor::{Factor, sum_of_multiples};
use super::miller::{Lines, miller_loop};
use super::tower;
use crate::curves::{PreparedVerifyingKey, Proof, VerifyingKey};

/// Proofs whose pairings are computed together.
const BATCH: usize = 32;
/// For more points, buckets are faster than a table for each point.
const TABLES_MAX: usize = 64;

/// A key with everything computed that does not depend on a proof.
pub struct PreparedKey {
    alpha: G1Affine,
    ic: Vec<G1Affine>,
    /// `None` if a point is outside of G2. No proof holds then.
    lines: Option<KeyLines>,
}

struct KeyLines {
    neg_beta: Lines,
    neg_gamma: Lines,
    neg_delta: Lines,
    /// The Miller loop of alpha and −beta. It shares each proof's final exponentiation.
    alpha_beta: Fq12,
}

impl KeyLines {
    fn new(key: &VerifyingKey<Bn254>) -> Option<Self> {
        let lines = Lines::of_each(&[-key.beta2, -key.gamma2, -key.delta2])?;
        let [neg_beta, neg_gamma, neg_delta]: [Lines; 3] = lines.try_into().ok()?;
        let alpha_beta = miller_loop(&[(key.alpha1.into(), &neg_beta)]);
        Some(Self { neg_beta, neg_gamma, neg_delta, alpha_beta })
    }
}

impl PreparedVerifyingKey<Bn254> for PreparedKey {
    fn new(key: &VerifyingKey<Bn254>) -> Self {
        Self { alpha: key.alpha1, ic: key.ic.clone(), lines: KeyLines::new(key) }
    }

    fn verify(&self, proof: &Proof<Bn254>, signals: &[Fr]) -> bool {
        let Some(key) = &self.lines else { return false };
        let key_pairs = || {
            let inputs = self.prepare_inputs(Fr::ONE, signals);
            [(inputs, &key.neg_gamma), (proof.c.into(), &key.neg_delta)]
        };
        let with_own_pair = |others: &[(G1Projective, &Lines)]| {
            let own = Lines::of_each(&[proof.b])?;
            Some(miller_loop(&[&[(proof.a.into(), &own[0])], others].concat()))
        };
        // A prover's other threads are idle by now. Two loops end sooner, but share no squarings.
        let loops = if rayon::current_thread_index().is_some() && rayon::current_num_threads() > 1 {
            let (own, others) = rayon::join(|| with_own_pair(&[]), || miller_loop(&key_pairs()));
            own.map(|own| tower::product(&own, &others))
        } else {
            with_own_pair(&key_pairs())
        };
        loops.is_some_and(|loops| is_one(&tower::product(&loops, &key.alpha_beta)))
    }

    /// Checks random combinations of proofs, as `bls12_381/batch.rs` explains. If one fails, its
    /// proofs are checked one by one.
    fn verify_batch(
        &self,
        claims: Vec<(Proof<Bn254>, Vec<Fr>)>,
        rng: &mut impl CryptoRng,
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

/// Whether the pairings with these Miller loops have the product 1.
fn is_one(loops: &Fq12) -> bool {
    tower::final_exponentiation(loops) == Some(tower::ONE)
}

impl PreparedKey {
    /// The public part of the equation: `one` times the constant's point, plus each signal times
    /// its own point.
    fn prepare_inputs(&self, one: Fr, signals: &[Fr]) -> G1Projective {
        let scalars = std::iter::once(one).chain(signals.iter().copied());
        // Few circuits need the buckets, but every page would download them.
        if self.ic.len() > TABLES_MAX && !cfg!(target_arch = "wasm32") {
            return G1Projective::msm_unchecked(&self.ic, &Vec::from_iter(scalars));
        }
        let points = self.ic.iter().map(|point| G1Projective::from(*point));
        G1::sum_of_multiples(&Vec::from_iter(points.zip(scalars)))
    }

    fn all_hold(&self, claims: &[(Proof<Bn254>, Vec<Fr>)], rng: &mut impl CryptoRng) -> bool {
        let in_g2: Vec<G2Affine> = claims.iter().map(|(proof, _)| proof.b).collect();
        let Some((key, lines)) = self.lines.as_ref().zip(Lines::of_each(&in_g2)) else {
            return false;
        };
        let mut total = Fr::ZERO;
        let mut signals = vec![Fr::ZERO; self.ic.len() - 1];
        let mut pairs = Vec::new();
        let mut terms = Vec::new();
        for ((proof, own), lines) in claims.iter().zip(&lines) {
            let factor = Factor::random(rng);
            let scalar = factor.scalar();
            total += scalar;
            signals.iter_mut().zip(own).for_each(|(sum, signal)| *sum += scalar * signal);
            pairs.push((sum_of_multiples(&[(proof.a, factor)]), lines));
            terms.push((proof.c, factor));
        }
        pairs.extend([
            (self.prepare_inputs(total, &signals), &key.neg_gamma),
            (sum_of_multiples(&terms), &key.neg_delta),
            (G1::sum_of_multiples(&[(self.alpha.into(), total)]), &key.neg_beta),
        ]);
        is_one(&miller_loop(&pairs))
    }
}
