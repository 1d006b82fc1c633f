//! The blinding that makes a proof zero-knowledge.
//!
//! The paper's factors r and s would need an MSM for B in G1. This rerandomizes the unblinded proof
//! `(A', B', C')` instead: `A = A' / t`, `B = t (B' + u δ)` and `C = C' + u A'`, for random t and
//! u. It holds because `A B = A' B' + u δ A'`. A and B are uniform and independent, and C is the
//! only point that fits them, as in the paper (`docs/decisions/0008-a-prover-of-our-own.md`).

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use rand_core::CryptoRng;
use zkpnet_algebra::groups::{Group, Groups, Point1, Point2};
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::random::Sample;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Curve, ProofPoints};

use crate::curves::{ArkBridge, Engine, Points};
use crate::points::from_g2;
use crate::verifier::{KnownCurve, Proof, Verifier};

/// Draws t or u.
pub(crate) fn blinding_factor<E: Engine>(rng: &mut dyn CryptoRng) -> E::Fr {
    E::Fr::from_prime(E::ScalarField::sample(rng))
}

/// Draws t and u.
pub(crate) fn blinding_factors<E: Engine>(rng: &mut dyn CryptoRng) -> Wiped<E::Fr> {
    let mut factors = Wiped::blanks(<E::Fr as Scalar>::ZERO, 2);
    factors.fill_with(|| blinding_factor::<E>(rng));
    factors
}

type Projective1<G> = <<G as Groups>::Group1 as Group<<G as Groups>::Fr>>::Projective;
type Projective2<G> = <<G as Groups>::Group2 as Group<<G as Groups>::Fr>>::Projective;

/// Blinds `(A', B', C')`.
///
/// A' and B' stay projective, because the time of an inversion could reveal something about them.
pub(crate) fn blind<G: Groups>(
    a: Projective1<G>,
    b: Projective2<G>,
    c: Point1<G>,
    delta: Point2<G>,
    [t, u]: [&G::Fr; 2],
) -> Points<G> {
    // These are t, 1/t and t u. 1 replaces a t of 0: it is as rare as the others, and as good.
    let mut factors = Wiped::blanks(<G::Fr as Scalar>::ONE, 3);
    if let Some(inverse) = G::inverse(t) {
        factors[0] = *t;
        factors[1] = inverse;
    }
    factors[2] = factors[0] * *u;
    let factors = &factors[..];
    // Zero cannot be blinded. The generator and a B' of zero have the same product as it has with
    // any B'.
    let is_zero = a == G::Group1::identity();
    let a = if is_zero { G::Group1::generator() } else { a };
    let b = if is_zero { G::Group2::identity() } else { b };
    let in_g1 = move || -> [Point1<G>; 2] {
        let c = G::Group1::times(a, u) + G::Group1::projective(c);
        [G::Group1::times(a, &factors[1]).into(), c.into()]
    };
    let of_b = move || G::Group2::times(b, &factors[0]);
    let of_delta = move || G::Group2::times(delta.into(), &factors[2]);
    let ([a, c], (b, delta)) = rayon::join(in_g1, move || rayon::join(of_b, of_delta));
    Points { a, b: (b + delta).into(), c }
}

impl Verifier {
    /// A verified proof that is uniform among those for these public signals. Returns `None` if the
    /// given one does not hold. Another prover could have hidden the witness in its randomness.
    #[doc(hidden)]
    #[must_use]
    pub fn rerandomized(
        &self,
        proof: &Proof,
        signals: &[[u8; 32]],
        rng: &mut dyn CryptoRng,
    ) -> Option<Proof> {
        let points = match self.curve() {
            Curve::Bls12_381 => rerandomize::<Bls12_381>(self, proof, rng),
            Curve::Bn254 => rerandomize::<Bn254>(self, proof, rng),
        };
        self.accepted(&points?, signals)
    }
}

fn rerandomize<E: KnownCurve>(
    key: &Verifier,
    proof: &Proof,
    rng: &mut dyn CryptoRng,
) -> Option<ProofPoints> {
    let Points { a, b, c } = Points::from_ark(E::own(&proof.points)?);
    let delta = E::Group2::from_ark(&from_g2(&key.points().delta).ok()?);
    let factors = blinding_factors::<E>(rng);
    // A generator that returns only zeros would leave the other prover's randomness in place.
    E::inverse(&factors[0])?;
    let proof = blind::<E>(a.into(), b.into(), c, delta, [&factors[0], &factors[1]]);
    Some(proof.to_ark().coordinates())
}
