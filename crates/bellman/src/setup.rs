//! Key generation: Groth16's setup (eprint 2016/260, section 3.2) for a circuit and given toxic
//! values.
//!
//! The steps and their order are bellman's: the same values give the same key, byte for byte. Tests
//! check this. The errors are bellman's as well: a gamma or delta of 0, too many constraints, or a
//! private variable that occurs in no constraint.
//!
//! The toxic values and the scalars computed from them are wiped, also after an error. Copies that
//! the compiler makes in registers and on the stack cannot be wiped.

use std::ops::Range;
use std::sync::Arc;

use bellman::{Circuit, SynthesisError};
use bellman_groth16::{Parameters, VerifyingKey};
use blstrs::{Bls12, G1Projective, G2Projective, Scalar};
use ff::{Field, PrimeField};
use group::CurveAffine;
use group::{Curve as _, Group};
use rand_core::CryptoRng;
use zkpnet_algebra::curve::bls12_381::{BlstCurve, G1, G2};
use zkpnet_algebra::msm::MsmCurve;
use zkpnet_algebra::msm::fixed_base::{BATCH, FixedBase};
use zkpnet_algebra::wiped::{Wiped, wipe};
use zkpnet_algebra::{ntt, parallel};
use zkpnet_groth16_core::progress::{KeygenPhase, KeygenProgress};

use crate::lagrange::{lagrange, powers};
use crate::matrices::Matrices;

/// The secrets of a setup. Anyone who knows them can prove false statements. Wiped when dropped.
struct ToxicWaste {
    /// alpha, beta, gamma, delta and tau, in one array so that they are wiped together.
    scalars: [Scalar; 5],
}

impl ToxicWaste {
    fn random(rng: &mut impl CryptoRng) -> ToxicWaste {
        ToxicWaste { scalars: std::array::from_fn(|_| Scalar::random(&mut *rng)) }
    }
}

impl Drop for ToxicWaste {
    fn drop(&mut self) {
        wipe(&mut self.scalars, Scalar::ZERO);
    }
}

/// Generates the proving key of a circuit. Its field `vk` is the verifying key.
///
/// The circuit needs no witness. The work runs on the caller's rayon pool, or on the process's
/// global pool if the caller is in none. Another thread can watch `progress`.
///
/// Anyone who knows the random numbers of this call can prove false statements. They are wiped, but
/// all who rely on the proofs must still trust the machine that made the key.
///
/// # Errors
/// If the circuit has too many constraints, or a private variable that occurs in none.
pub fn generate_parameters(
    circuit: impl Circuit<Scalar>,
    rng: &mut impl CryptoRng,
    progress: &KeygenProgress,
) -> Result<Parameters<Bls12>, SynthesisError> {
    let generators = (G1Projective::generator(), G2Projective::generator());
    generate(circuit, generators, &ToxicWaste::random(rng), progress)
}

/// Generates the key for the given generators and secrets. The errors are those of bellman's
/// `generate_parameters`.
fn generate(
    circuit: impl Circuit<Scalar>,
    generators: (G1Projective, G2Projective),
    toxic: &ToxicWaste,
    progress: &KeygenProgress,
) -> Result<Parameters<Bls12>, SynthesisError> {
    progress.enter(KeygenPhase::Constraints);
    let matrices =
        Matrices::from_circuit(circuit)?.ok_or(SynthesisError::PolynomialDegreeTooLarge)?;
    generate_for(matrices, generators, toxic, progress)
}

/// Has no type parameters, so that this crate compiles the arithmetic.
#[inline(never)]
fn generate_for(
    matrices: Matrices,
    generators: (G1Projective, G2Projective),
    toxic: &ToxicWaste,
    progress: &KeygenProgress,
) -> Result<Parameters<Bls12>, SynthesisError> {
    progress.enter(KeygenPhase::Polynomials);
    let scalars = KeyScalars::new(&matrices, toxic)?;
    drop(matrices);

    progress.enter(KeygenPhase::Tables);
    let (in_g1, in_g2) = scalars.counts();
    progress.expect(in_g1 + in_g2);
    let (g1, g2) = rayon::join(
        || FixedBase::<G1>::new(&generators.0.to_affine(), in_g1),
        || FixedBase::<G2>::new(&generators.1.to_affine(), in_g2),
    );

    progress.enter(KeygenPhase::Points);
    let vk = scalars.verifying_key(toxic, &g1, &g2);
    let l = multiples(&g1, &scalars.l, progress);
    // The prover needs every private variable in L. A variable that occurs in no constraint could
    // have any value.
    if l.iter().any(|point| bool::from(point.is_identity())) {
        return Err(SynthesisError::UnconstrainedVariable);
    }
    let h = multiples(&g1, &scalars.h, progress);
    let a = multiples(&g1, &scalars.a, progress);
    let b_g1 = multiples(&g1, &scalars.b, progress);
    let b_g2 = multiples(&g2, &scalars.b, progress);
    progress.enter(KeygenPhase::Finished);
    let [h, l, a, b_g1] = [h, l, a, b_g1].map(Arc::new);
    Ok(Parameters { vk, h, l, a, b_g1, b_g2: Arc::new(b_g2) })
}

/// The scalars by which the generators are multiplied to get the key's points, in the key's order.
struct KeyScalars {
    h: Wiped,
    l: Wiped,
    ic: Wiped,
    /// Without zeros, because a query leaves out the identity.
    a: Wiped,
    /// As `a`, for B.
    b: Wiped,
}

impl KeyScalars {
    fn new(matrices: &Matrices, toxic: &ToxicWaste) -> Result<KeyScalars, SynthesisError> {
        let [alpha, beta, gamma, delta, tau] = toxic.scalars;
        let inputs = matrices.inputs();
        let bits = (matrices.constraints() + inputs).next_power_of_two().ilog2();
        // bellman rejects the largest domain as well.
        if bits >= Scalar::S {
            return Err(SynthesisError::PolynomialDegreeTooLarge);
        }
        let invert =
            |value: Scalar| Option::from(value.invert()).ok_or(SynthesisError::UnexpectedIdentity);
        let gamma_inverse: Scalar = invert(gamma)?;
        let delta_inverse: Scalar = invert(delta)?;
        let len = 1usize << bits;
        let vanishing = tau.pow_vartime([len as u64]) - Scalar::ONE;
        let h = powers(vanishing * delta_inverse, tau, len - 1);
        let weights = lagrange(tau, bits);
        let of = |matrix| matrices.columns(matrix, &weights);
        let (a, (b, c)) = rayon::join(|| of(0), || rayon::join(|| of(1), || of(2)));
        drop(weights);
        let combine = |variables: Range<usize>, factor: Scalar| {
            let mut combined = Wiped::with_capacity(Scalar::ZERO, variables.len());
            variables.for_each(|i| combined.push((a[i] * beta + b[i] * alpha + c[i]) * factor));
            combined
        };
        let ic = combine(0..inputs, gamma_inverse);
        let l = combine(inputs..a.len(), delta_inverse);
        let present = |values: &[Scalar]| {
            let mut found = Wiped::with_capacity(Scalar::ZERO, values.len());
            let nonzero = values.iter().filter(|value| !bool::from(value.is_zero()));
            nonzero.for_each(|value| found.push(*value));
            found
        };
        Ok(KeyScalars { h, l, ic, a: present(&a), b: present(&b) })
    }

    /// Numbers of multiples in G1 and in G2 that count as progress.
    fn counts(&self) -> (usize, usize) {
        let [h, l, a, b] = [&self.h, &self.l, &self.a, &self.b].map(|scalars| scalars.len());
        (h + l + a + b, b)
    }

    fn verifying_key(
        &self,
        toxic: &ToxicWaste,
        g1: &FixedBase<G1>,
        g2: &FixedBase<G2>,
    ) -> VerifyingKey<Bls12> {
        let [alpha, beta, gamma, delta, _] = &toxic.scalars;
        let ic = g1.multiply(self.ic.iter().map(ntt::Scalar::integer));
        VerifyingKey {
            alpha_g1: g1.multiply_one(alpha).to_affine(),
            beta_g1: g1.multiply_one(beta).to_affine(),
            beta_g2: g2.multiply_one(beta).to_affine(),
            gamma_g2: g2.multiply_one(gamma).to_affine(),
            delta_g1: g1.multiply_one(delta).to_affine(),
            delta_g2: g2.multiply_one(delta).to_affine(),
            ic,
        }
    }
}

/// The multiples by all scalars. Each task computes one batch.
fn multiples<C: BlstCurve + MsmCurve>(
    base: &FixedBase<C>,
    scalars: &[Scalar],
    progress: &KeygenProgress,
) -> Vec<C::Affine> {
    let mut points = vec![C::Affine::identity(); scalars.len()];
    parallel::each(points.chunks_mut(BATCH).zip(scalars.chunks(BATCH)), |(points, scalars)| {
        points.copy_from_slice(&base.multiply(scalars.iter().map(ntt::Scalar::integer)));
        progress.advance(points.len());
    });
    points
}

#[cfg(test)]
mod tests;
