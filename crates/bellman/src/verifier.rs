//! The fast verifier, for bellman's keys and encoded proofs. It rejects exactly what
//! [`ReferenceVerifier`](crate::ReferenceVerifier) rejects, with the same errors.

use bellman_groth16::{Proof, VerifyingKey};
use blstrs::{Bls12, Scalar};
use rand_core::CryptoRng;
use zkpnet_algebra::parallel;
use zkpnet_groth16_core::TestKeys;
use zkpnet_groth16_core::curves::Points;
use zkpnet_groth16_core::curves::bls12_381::{Claim, PreparedKey, is_in_pool};

use crate::encoding::{ProofBytes, VerifyError};
use crate::reference_verifier::{VerifyingKeyError, read_key};

/// Checks proofs for one verifying key.
///
/// A false proof gives `Ok(false)`. Bytes that are no proof give an error. Nothing panics, whatever
/// the bytes are.
pub struct Verifier(pub(crate) PreparedKey);

impl Verifier {
    /// Checks and prepares a verifying key, such as the field `vk` of a proving key.
    ///
    /// # Errors
    /// As [`Verifier::from_bytes`].
    pub fn new(key: &VerifyingKey<Bls12>) -> Result<Verifier, VerifyingKeyError> {
        let mut bytes = Vec::new();
        key.write(&mut bytes).map_err(|_| VerifyingKeyError::Point)?;
        Verifier::from_bytes(&bytes)
    }

    /// Reads and prepares a verifying key in the form that bellman's `VerifyingKey::write` gives.
    /// This takes a few milliseconds.
    ///
    /// # Errors
    /// If a point is invalid, or if the key would allow forged proofs. Each key has only one valid
    /// encoding, so the bytes or their hash can identify it.
    pub fn from_bytes(bytes: &[u8]) -> Result<Verifier, VerifyingKeyError> {
        Ok(Self::prepare(read_key(bytes)?))
    }

    /// As [`Self::from_bytes`], and can admit keys that allow forged proofs.
    ///
    /// # Errors
    /// As [`Self::from_bytes`].
    pub fn from_bytes_with(bytes: &[u8], test_keys: TestKeys) -> Result<Self, VerifyingKeyError> {
        Self::from_bytes(bytes)
            .or_else(|error| PreparedKey::from_bytes(bytes, test_keys).map(Self).ok_or(error))
    }

    /// Prepares a key that has been checked.
    pub(crate) fn prepare(key: VerifyingKey<Bls12>) -> Self {
        Self(PreparedKey::from_points(
            key.alpha_g1,
            [key.beta_g2, key.gamma_g2, key.delta_g2],
            key.ic,
        ))
    }

    /// Number of public inputs, without the constant 1.
    pub fn public_inputs(&self) -> usize {
        self.0.public_inputs()
    }

    /// Returns whether the proof holds for these public inputs.
    ///
    /// # Errors
    /// If the proof cannot be decoded, or if the number of inputs differs from the key's.
    pub fn verify(
        &self,
        proof: &ProofBytes,
        public_inputs: &[Scalar],
    ) -> Result<bool, VerifyError> {
        Ok(self.0.verify(&self.read(proof, public_inputs)?))
    }

    pub(crate) fn read(
        &self,
        proof: &ProofBytes,
        public_inputs: &[Scalar],
    ) -> Result<Claim, VerifyError> {
        let expected = self.public_inputs();
        let got = public_inputs.len();
        if expected != got {
            return Err(VerifyError::InputCount { expected, got });
        }
        let Proof { a, b, c } = proof.to_proof::<Bls12>()?;
        Ok(Claim { proof: Points { a, b, c }, inputs: public_inputs.to_vec() })
    }

    /// Returns for each proof, in the given order, whether it holds for its public inputs. The work
    /// runs on the rayon pool of the calling thread. If that thread is in no pool, it does all the
    /// work itself.
    ///
    /// Proofs that cannot be decoded are left out of the combination. If the combination fails, its
    /// halves are checked, and the last few proofs one by one. A batch with a false proof therefore
    /// takes longer than one without. A batch of only false proofs takes about twice as long as
    /// checking them one by one.
    pub fn verify_batch(
        &self,
        proofs: &[(ProofBytes, Vec<Scalar>)],
        rng: &mut impl CryptoRng,
    ) -> Vec<Result<bool, VerifyError>> {
        self.verify_all(proofs, rng)
    }

    /// Has no type parameters, so that this crate compiles the arithmetic.
    #[inline(never)]
    fn verify_all(
        &self,
        proofs: &[(ProofBytes, Vec<Scalar>)],
        rng: &mut dyn CryptoRng,
    ) -> Vec<Result<bool, VerifyError>> {
        let read = |(proof, inputs): &(ProofBytes, Vec<Scalar>)| self.read(proof, inputs);
        let claims: Vec<Result<Claim, VerifyError>> = if is_in_pool() {
            parallel::map(proofs.iter(), read).collect()
        } else {
            proofs.iter().map(read).collect()
        };
        let mut readable = Vec::new();
        let decoded: Vec<_> =
            claims.into_iter().map(|read| read.map(|claim| readable.push(claim))).collect();
        let mut verdicts = self.0.verify_batch(&readable, rng).into_iter();
        decoded.into_iter().map(|read| read.map(|()| verdicts.next() == Some(true))).collect()
    }
}
