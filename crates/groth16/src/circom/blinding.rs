//! Replaces the randomness of a proof that another program made. That program could have hidden
//! the witness in it.

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::CurveGroup;
use ark_ff::{Field, UniformRand};
use rand_core::OsRng;
use zkpnet_circom::Curve;

use super::engine;
use super::points::from_g2;
use super::verifier::{Known, Proof, Verifier};

impl Verifier {
    /// A proof that holds exactly if this one does. It is uniform among those for its public
    /// signals. Returns `None` for a proof on another curve.
    #[doc(hidden)]
    #[must_use]
    pub fn rerandomized(&self, proof: &Proof) -> Option<Proof> {
        match self.curve() {
            Curve::Bls12_381 => blinded::<Bls12_381>(self, proof),
            Curve::Bn254 => blinded::<Bn254>(self, proof),
        }
    }
}

/// `A / t`, `t (B + u δ)` and `C + u A`, as in the last step of our own prover.
fn blinded<E: Known>(key: &Verifier, proof: &Proof) -> Option<Proof> {
    let engine::Proof { a, b, c } = *E::own(&proof.points)?;
    let delta: E::G2Affine = from_g2(&key.points().delta).ok()?;
    let [t, u] = [(); 2].map(|()| E::ScalarField::rand(&mut OsRng));
    Some(Proof::of::<E>(engine::Proof {
        a: (a * t.inverse()?).into_affine(),
        b: ((delta * u + b) * t).into_affine(),
        c: (a * u + c).into_affine(),
    }))
}
