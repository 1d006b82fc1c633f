//! Verification by bellman, with any implementation of the curve. This module also reads verifying
//! keys for [`Verifier`](crate::Verifier), which is faster.
//!
//! With `bls12_381`, which shares no arithmetic with `blst`, this is an independent check of a
//! proof. With `blstrs` it is the reference for tests of the fast verifier.

use bellman::VerificationError;
use bellman_groth16::{PreparedVerifyingKey, VerifyingKey, prepare_verifying_key, verify_proof};
use group::CurveAffine;
use pairing::{Engine, MultiMillerLoop};
use thiserror::Error;

use crate::encoding::{ProofBytes, VerifyError};

/// Bytes of a verifying key before its `ic` points: three points of G1 and three of G2,
/// uncompressed, and a count.
pub(crate) const VK_FIXED_BYTES: usize = 3 * 96 + 3 * 192 + 4;
/// Bytes of each `ic` point.
pub(crate) const VK_IC_BYTES: usize = 96;

/// Why bytes are not a valid verifying key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum VerifyingKeyError {
    /// The length does not fit the number of `ic` points stated in the bytes.
    #[error("a verifying key of {got} bytes is truncated or has bytes left over")]
    Length {
        /// Number of bytes received.
        got: usize,
    },
    /// A point is off the curve, outside the subgroup, or not canonically encoded.
    #[error(
        "a point of the verifying key is not on the curve, not in the subgroup, or not canonically \
         encoded"
    )]
    Point,
    /// A point is the identity, which would allow forged proofs.
    #[error("point {point} of the verifying key is the identity")]
    Identity {
        /// Name of the point.
        point: &'static str,
    },
    /// Delta equals gamma or the generator. Anyone could then turn a proof into a proof of another
    /// statement.
    #[error("delta_g2 of the verifying key equals {point}, so that anybody could forge proofs")]
    OpenDelta {
        /// What delta equals.
        point: &'static str,
    },
}

/// A slower verifier that uses bellman, and `E` for the arithmetic of BLS12-381.
///
/// It accepts and rejects exactly what [`Verifier`](crate::Verifier) does. With the
/// engine of another library, such as that of the crate `bls12_381`, it checks proofs
/// independently.
pub struct ReferenceVerifier<E: MultiMillerLoop> {
    key: PreparedVerifyingKey<E>,
    public_inputs: usize,
}

impl<E: MultiMillerLoop> ReferenceVerifier<E> {
    /// Reads and prepares a verifying key in bellman's byte form.
    ///
    /// # Errors
    /// As [`Verifier::from_bytes`](crate::Verifier::from_bytes).
    pub fn from_bytes(bytes: &[u8]) -> Result<ReferenceVerifier<E>, VerifyingKeyError> {
        let key = read_key::<E>(bytes)?;
        let public_inputs = key.ic.len().saturating_sub(1);
        Ok(ReferenceVerifier { key: prepare_verifying_key(&key), public_inputs })
    }

    /// Number of public inputs, without the constant 1.
    pub fn public_inputs(&self) -> usize {
        self.public_inputs
    }

    /// Returns whether the proof holds for these public inputs.
    ///
    /// # Errors
    /// As [`Verifier::verify`](crate::Verifier::verify).
    pub fn verify(&self, proof: &ProofBytes, public_inputs: &[E::Fr]) -> Result<bool, VerifyError> {
        let expected = self.public_inputs;
        let got = public_inputs.len();
        if expected != got {
            return Err(VerifyError::InputCount { expected, got });
        }
        match verify_proof(&self.key, &proof.to_proof()?, public_inputs) {
            Ok(()) => Ok(true),
            Err(VerificationError::InvalidProof) => Ok(false),
            // bellman returns this only for a wrong number of inputs.
            Err(VerificationError::InvalidVerifyingKey) => {
                Err(VerifyError::InputCount { expected, got })
            }
        }
    }
}

/// Reads a verifying key in bellman's byte form and checks every point.
pub(crate) fn read_points<E: Engine>(bytes: &[u8]) -> Result<VerifyingKey<E>, VerifyingKeyError> {
    let length = VerifyingKeyError::Length { got: bytes.len() };
    let ic_bytes = bytes.len().checked_sub(VK_FIXED_BYTES).ok_or(length)?;
    if ic_bytes == 0 || ic_bytes % VK_IC_BYTES != 0 {
        return Err(length);
    }
    let ic_count = ic_bytes / VK_IC_BYTES;
    let announced = &bytes[VK_FIXED_BYTES - 4..VK_FIXED_BYTES];
    if u32::try_from(ic_count).ok().map(u32::to_be_bytes).as_ref().map(|count| &count[..])
        != Some(announced)
    {
        return Err(length);
    }
    let key = VerifyingKey::<E>::read(bytes).map_err(|_| VerifyingKeyError::Point)?;
    let mut again = Vec::with_capacity(bytes.len());
    key.write(&mut again).map_err(|_| VerifyingKeyError::Point)?;
    if again != bytes {
        return Err(VerifyingKeyError::Point);
    }
    // bellman rejects the identity only among the `ic` points.
    let identities = [
        ("alpha_g1", key.alpha_g1.is_identity()),
        ("beta_g1", key.beta_g1.is_identity()),
        ("beta_g2", key.beta_g2.is_identity()),
        ("gamma_g2", key.gamma_g2.is_identity()),
        ("delta_g1", key.delta_g1.is_identity()),
        ("delta_g2", key.delta_g2.is_identity()),
    ];
    if let Some((point, _)) = identities.into_iter().find(|(_, identity)| bool::from(*identity)) {
        return Err(VerifyingKeyError::Identity { point });
    }
    Ok(key)
}

/// As [`read_points`], and refuses a key whose delta is known.
pub(crate) fn read_key<E: Engine>(bytes: &[u8]) -> Result<VerifyingKey<E>, VerifyingKeyError> {
    let key = read_points::<E>(bytes)?;
    // A setup ceremony begins with delta = gamma = generator. A key with such a delta has had no
    // contribution, or -1 as its only contribution.
    let known = [("gamma_g2", key.gamma_g2), ("the generator", E::G2Affine::generator())];
    let is_known = |point| key.delta_g2 == point || -key.delta_g2 == point;
    match known.into_iter().find(|(_, point)| is_known(*point)) {
        Some((point, _)) => Err(VerifyingKeyError::OpenDelta { point }),
        None => Ok(key),
    }
}
