//! The service's one verifier, for keys of both formats and curves, and for claims as bytes.

use super::{Bytes32, ProofBytes};
use getrandom::SysRng;
use rand_core::UnwrapErr;
use std::fmt;
use thiserror::Error;
use zkpnet_circom::Curve;
use zkpnet_groth16::VerifyingKeyError;
use zkpnet_groth16::bls12_381::ReferenceVerifier;
use zkpnet_groth16::circom::{self, Claim, LoadError, Proof, ProofError, TestKeys, Verifier};
use zkpnet_ledger::Digest;

/// Begins a verifying key on BN254. The points of a key on BLS12-381 cannot begin like this,
/// because only compressed points have the highest bit.
const BN254_MARK: u8 = 0xfe;

/// Why a proof or its inputs cannot be checked.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum VerifyError {
    #[error(transparent)]
    Proof(#[from] ProofError),
    #[error(transparent)]
    Signals(#[from] circom::VerifyError),
    #[error("{0}")]
    Key(String),
    /// The same causes, in the words of the independent verifier.
    #[error(transparent)]
    Independent(#[from] zkpnet_groth16::VerifyError),
}

/// A verifying key that is prepared for verification.
pub struct VerifyingKey {
    digest: Digest,
    verifier: Verifier,
}

impl VerifyingKey {
    /// What the API calls the encoding of keys on BN254. It is that of the ledger without the mark.
    pub const BN254_ENCODING: &str = "groth16-bn254-bellman";

    /// Reads a key of the ledger. That may be a test key, which the ledger has only on request.
    ///
    /// # Errors
    /// Fails if a point is invalid, or if the length is wrong.
    pub fn from_ledger(bytes: &[u8]) -> Result<Self, VerifyError> {
        let verifier = Self::read(bytes).map_err(|error| VerifyError::Key(error.to_string()))?;
        Ok(Self { digest: Digest::of(bytes), verifier })
    }

    /// Reads the key of a circuit of the catalog, which must have all of bellman's points.
    ///
    /// # Errors
    /// As [`Self::from_ledger`], or if the key's delta is known.
    pub fn from_bellman(bytes: &[u8]) -> Result<Self, VerifyError> {
        ReferenceVerifier::<blstrs::Bls12>::from_bytes(bytes)?;
        Self::from_ledger(bytes)
    }

    /// As [`Self::from_ledger`], without the digest.
    ///
    /// # Errors
    /// As [`Self::from_ledger`].
    pub fn read(bytes: &[u8]) -> Result<Verifier, LoadError> {
        let key = bytes.strip_prefix(&[BN254_MARK]).unwrap_or(bytes);
        Verifier::from_bytes_with(Self::curve_of(bytes), key, TestKeys::Allow)
    }

    /// The curve of a key from the ledger.
    pub const fn curve_of(bytes: &[u8]) -> Curve {
        if matches!(bytes, [BN254_MARK, ..]) { Curve::Bn254 } else { Curve::Bls12_381 }
    }

    /// The bytes that the ledger has for a key.
    #[must_use]
    pub fn bytes_of(key: &Verifier) -> Vec<u8> {
        match key.curve() {
            Curve::Bls12_381 => key.as_bytes().to_vec(),
            Curve::Bn254 => [&[BN254_MARK], key.as_bytes()].concat(),
        }
    }

    /// The key in bellman's byte format, without the ledger's mark.
    pub fn as_bytes(&self) -> &[u8] {
        self.verifier.as_bytes()
    }

    /// The BLAKE3 digest of the ledger's bytes. It identifies the key.
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    pub fn public_inputs(&self) -> usize {
        self.verifier.public_signals()
    }

    /// Whether the proof is valid for these public inputs. Takes one or two milliseconds.
    ///
    /// # Errors
    /// Fails if the proof or an input cannot be decoded, or if the number of inputs is wrong.
    pub fn verify(&self, proof: &[u8], public_inputs: &[Bytes32]) -> Result<bool, VerifyError> {
        let (proof, signals) = self.decode(proof, public_inputs)?;
        Ok(self.verifier.verify(&proof, &signals)?)
    }

    /// The results of [`Self::verify`], in less time. An invalid proof passes with a probability of
    /// 2^-128. The randomness comes from the operating system.
    #[must_use]
    pub fn verify_batch(&self, proofs: &[(&[u8], &[Bytes32])]) -> Vec<Result<bool, VerifyError>> {
        let decoded: Vec<_> =
            proofs.iter().map(|(proof, inputs)| self.decode(proof, inputs)).collect();
        let claims: Vec<Claim<'_>> =
            decoded.iter().flatten().map(|(proof, signals)| (proof, signals.as_slice())).collect();
        let mut verdicts = self.verifier.verify_batch(&claims, &mut UnwrapErr(SysRng)).into_iter();
        // There is one verdict for each proof that was decoded.
        let verdict = |decoded: Result<_, _>| match decoded {
            Ok(_) => Ok(verdicts.next().unwrap_or(Ok(false))?),
            Err(error) => Err(error),
        };
        decoded.into_iter().map(verdict).collect()
    }

    fn decode(
        &self,
        proof: &[u8],
        inputs: &[Bytes32],
    ) -> Result<(Proof, Vec<[u8; 32]>), VerifyError> {
        let signals = inputs.iter().map(|input| reversed(*input.as_bytes())).collect();
        Ok((Proof::from_bytes(self.verifier.curve(), proof)?, signals))
    }
}

impl fmt::Debug for VerifyingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "VerifyingKey({})", self.digest)
    }
}

impl From<VerifyingKeyError> for VerifyError {
    fn from(error: VerifyingKeyError) -> Self {
        Self::Key(error.to_string())
    }
}

/// The service has field elements as big-endian numbers, and the prover as little-endian ones.
pub(crate) fn reversed(mut bytes: [u8; 32]) -> [u8; 32] {
    bytes.reverse();
    bytes
}

/// Verifies with bellman and `bls12_381`, which share no arithmetic with our prover. This is slower
/// than [`VerifyingKey::verify`], and it prepares the key on every call.
///
/// # Errors
/// As [`VerifyingKey::verify`] and [`VerifyingKey::from_bellman`].
pub fn verify_independently(
    key: &VerifyingKey,
    proof: &ProofBytes,
    public_inputs: &[Bytes32],
) -> Result<bool, VerifyError> {
    let verifier = ReferenceVerifier::<bls12_381::Bls12>::from_bytes(key.as_bytes())?;
    let decode = |(signal, input): (usize, &Bytes32)| {
        input.to_scalar().map_err(|_| circom::VerifyError::Signal { signal })
    };
    let inputs: Vec<_> = public_inputs.iter().enumerate().map(decode).collect::<Result<_, _>>()?;
    Ok(verifier.verify(proof, &inputs)?)
}
