//! Verifies many proofs for one key at once.
//!
//! A random linear combination of the proofs is checked instead of each proof. The method is the
//! small exponents test (Bellare, Garay, Rabin, EUROCRYPT '98). The Zcash protocol specification,
//! appendix B.2, describes it for Groth16. Each r_i is a random number of 128 bits that the makers
//! of the proofs cannot predict. The check computes
//!
//! ```text
//! (product over i of e(r_i A_i, B_i)) · e(sum r_i inputs_i, -gamma)
//!     · e(sum r_i C_i, -delta) · e((sum r_i) alpha, -beta)
//! ```
//!
//! This is 1 if every proof holds. If a proof does not hold, it is 1 for at most one value of that
//! proof's r_i. A false proof is therefore accepted with a probability of about 2^-128, and a true
//! proof is never rejected. The argument needs points in the prime-order subgroups, so every point
//! is checked when it is decoded.
//!
//! If the combination fails, the batch is split to find the false proofs. Each proof gets the same
//! verdict as from a single check.

use blstrs::{G1Affine, Scalar};
use ff::Field;
use group::Curve;
use rand_core::CryptoRng;
use rayon::prelude::*;
use zkpnet_algebra::curve::pairing::{
    Lines, MillerValue, Target, miller_loop, miller_loop_of_lines, short_multiple, sum_of_multiples,
};

use super::verifier::{Claim, PreparedKey};
use crate::curves::Points;

/// A failed part of a batch with at most this many proofs is checked one by one. Splitting it
/// further takes as long, and longer if most of its proofs are false.
const SEARCHED_ALONE_MAX: usize = 4;
/// Pairs whose Miller loops share their squarings. One task of the thread pool takes this many
/// proofs.
const LOOPS_SHARED: usize = 16;

/// What is known about a group of claims before it is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Suspicion {
    None,
    OneIsFalse,
}

impl PreparedKey {
    /// Returns for each claim whether it holds.
    pub fn verify_batch(&self, claims: &[Claim], rng: &mut dyn CryptoRng) -> Vec<bool> {
        self.verdicts(claims, Suspicion::None, rng)
    }

    fn verdicts(
        &self,
        claims: &[Claim],
        suspicion: Suspicion,
        rng: &mut dyn CryptoRng,
    ) -> Vec<bool> {
        if claims.len() > 1 && suspicion == Suspicion::None && self.all_hold(claims, rng) {
            return vec![true; claims.len()];
        }
        if claims.len() <= SEARCHED_ALONE_MAX {
            return claims.iter().map(|claim| self.verify(claim)).collect();
        }
        let (left, right) = claims.split_at(claims.len() / 2);
        let left = self.verdicts(left, Suspicion::None, rng);
        // If the left half holds, the right half contains the false proof. Its combination would
        // fail, so it is not computed.
        let suspicion = if left.contains(&false) { Suspicion::None } else { Suspicion::OneIsFalse };
        [left, self.verdicts(right, suspicion, rng)].concat()
    }

    /// Returns whether a random combination of the claims holds.
    fn all_hold(&self, claims: &[Claim], rng: &mut dyn CryptoRng) -> bool {
        let factors: Vec<u128> = claims.iter().map(|_| factor(rng)).collect();
        let scalars: Vec<Scalar> = factors.iter().map(|factor| to_scalar(*factor)).collect();
        let total: Scalar = scalars.iter().sum();
        let mut inputs = vec![Scalar::ZERO; self.public_inputs()];
        for (claim, factor) in claims.iter().zip(&scalars) {
            for (sum, input) in inputs.iter_mut().zip(&claim.inputs) {
                *sum += factor * input;
            }
        }
        let own = |(claims, factors): (&[Claim], &[u128])| {
            let scaled = |(claim, factor): (&Claim, &u128)| {
                let Points { a, b, .. } = &claim.proof;
                (short_multiple(a, *factor), *b)
            };
            miller_loop(&claims.iter().zip(factors).map(scaled).collect::<Vec<_>>())
        };
        let key_loop = || {
            let c: Vec<G1Affine> = claims.iter().map(|claim| claim.proof.c).collect();
            let bytes: Vec<_> = factors.iter().map(|factor| factor.to_le_bytes()).collect();
            let pairs: [(G1Affine, &Lines); 3] = [
                (self.prepare_inputs(total, &inputs).to_affine(), &self.neg_gamma),
                (sum_of_multiples(&c, &bytes).to_affine(), &self.neg_delta),
                ((self.alpha * total).to_affine(), &self.neg_beta),
            ];
            miller_loop_of_lines(&pairs)
        };
        let (own, key_loop) = if is_in_pool() {
            let chunks = claims.par_chunks(LOOPS_SHARED).zip(factors.par_chunks(LOOPS_SHARED));
            rayon::join(
                || chunks.map(own).reduce(MillerValue::one, |left, right| left.times(&right)),
                key_loop,
            )
        } else {
            (own((claims, &factors)), key_loop())
        };
        own.times(&key_loop).final_exponentiation() == Target::one()
    }
}

/// Returns whether the calling thread belongs to a rayon pool, whose other threads may then help.
/// Outside a pool, rayon would use the process's global pool, which may be busy with a proof for
/// seconds.
pub fn is_in_pool() -> bool {
    rayon::current_thread_index().is_some()
}

/// A random number of 128 bits. It is never 0, because 0 would leave out the proof.
fn factor(rng: &mut dyn CryptoRng) -> u128 {
    loop {
        let mut bytes = [0; 16];
        rng.fill_bytes(&mut bytes);
        match u128::from_le_bytes(bytes) {
            0 => {}
            factor => return factor,
        }
    }
}

fn to_scalar(factor: u128) -> Scalar {
    let high = Scalar::from((factor >> 64) as u64);
    let shift = Scalar::from(1 << 32).square();
    high * shift + Scalar::from(factor as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn factors_are_the_numbers_that_they_are_drawn_as() {
        for number in [1, u128::from(u64::MAX), 1 << 64, u128::MAX] {
            let mut bytes = to_scalar(number).to_bytes_le();
            assert_eq!(u128::from_le_bytes(bytes[..16].try_into().unwrap()), number);
            bytes[..16].fill(0);
            assert_eq!(bytes, [0; 32]);
        }
    }
}
