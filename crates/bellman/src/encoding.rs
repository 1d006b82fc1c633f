//! The binary and text form of proofs.
//!
//! Text must be exactly 384 hex digits. Decoding the points rejects each point that is off the
//! curve, outside the subgroup of order r, or the identity. The error names the point.

use std::fmt;
use std::str::FromStr;

use bellman_groth16::Proof;
use blstrs::Bls12;
use group::CurveAffine;
use group::GroupEncoding;
use pairing::Engine;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use thiserror::Error;

/// Why a proof or its inputs cannot be checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum VerifyError {
    /// A point cannot be decoded.
    #[error("point {point} is not on the curve or not in the subgroup")]
    Point {
        /// `a`, `b` or `c`.
        point: &'static str,
    },
    /// A point is the identity, which no honest prover sends.
    #[error("point {point} is the identity")]
    Identity {
        /// `a`, `b` or `c`.
        point: &'static str,
    },
    /// The number of public inputs differs from the key's.
    #[error("expected {expected} public inputs, got {got}")]
    InputCount {
        /// Number that the key requires.
        expected: usize,
        /// Number received.
        got: usize,
    },
}

/// Bytes of a compressed point of G1.
pub(crate) const G1_BYTES: usize = 48;
/// Bytes of a proof: A (G1), B (G2), C (G1), compressed.
pub const PROOF_BYTES: usize = 4 * G1_BYTES;
/// An encoded proof: 192 bytes, or 384 hex digits in text. The bytes may still be no valid points,
/// and the proof may be false.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ProofBytes([u8; PROOF_BYTES]);

/// Why text or bytes cannot be the encoding of a proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ProofFormatError {
    /// Not 192 bytes.
    #[error("a proof has {PROOF_BYTES} bytes, got {got}")]
    Length {
        /// Number of bytes received.
        got: usize,
    },
    /// The text is not hex.
    #[error(
        "a proof must be {} hex digits without 0x, got {got} bytes of other text",
        2 * PROOF_BYTES
    )]
    NotHex {
        /// Length of the received text in bytes.
        got: usize,
    },
}

impl ProofBytes {
    /// Wraps the bytes of a proof.
    pub const fn new(bytes: [u8; PROOF_BYTES]) -> ProofBytes {
        ProofBytes(bytes)
    }

    /// The compressed points A, B and C.
    pub const fn as_bytes(&self) -> &[u8; PROOF_BYTES] {
        &self.0
    }

    pub(crate) fn to_proof<E: Engine>(self) -> Result<Proof<E>, VerifyError> {
        Ok(Proof {
            a: point(&self.0[..G1_BYTES], "a")?,
            b: point(&self.0[G1_BYTES..3 * G1_BYTES], "b")?,
            c: point(&self.0[3 * G1_BYTES..], "c")?,
        })
    }
}

/// Decodes a compressed point. In both engines, `from_bytes` checks that it is on the curve and in
/// the subgroup.
fn point<P: CurveAffine + GroupEncoding>(
    bytes: &[u8],
    name: &'static str,
) -> Result<P, VerifyError> {
    let mut repr = <P as GroupEncoding>::Repr::default();
    if repr.as_mut().len() != bytes.len() {
        return Err(VerifyError::Point { point: name });
    }
    repr.as_mut().copy_from_slice(bytes);
    let decoded: Option<P> = Option::from(P::from_bytes(&repr));
    let decoded = decoded.ok_or(VerifyError::Point { point: name })?;
    if bool::from(decoded.is_identity()) {
        return Err(VerifyError::Identity { point: name });
    }
    Ok(decoded)
}

impl From<&Proof<Bls12>> for ProofBytes {
    fn from(proof: &Proof<Bls12>) -> Self {
        let mut bytes = [0; PROOF_BYTES];
        bytes[..G1_BYTES].copy_from_slice(&proof.a.to_compressed());
        bytes[G1_BYTES..3 * G1_BYTES].copy_from_slice(&proof.b.to_compressed());
        bytes[3 * G1_BYTES..].copy_from_slice(&proof.c.to_compressed());
        ProofBytes(bytes)
    }
}

impl TryFrom<&[u8]> for ProofBytes {
    type Error = ProofFormatError;

    fn try_from(bytes: &[u8]) -> Result<Self, ProofFormatError> {
        bytes.try_into().map(ProofBytes).map_err(|_| ProofFormatError::Length { got: bytes.len() })
    }
}

impl FromStr for ProofBytes {
    type Err = ProofFormatError;

    fn from_str(text: &str) -> Result<Self, ProofFormatError> {
        let mut bytes = [0u8; PROOF_BYTES];
        hex::decode_to_slice(text, &mut bytes)
            .map_err(|_| ProofFormatError::NotHex { got: text.len() })?;
        Ok(ProofBytes(bytes))
    }
}

impl fmt::Display for ProofBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for ProofBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ProofBytes({self})")
    }
}

impl Serialize for ProofBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0[..].serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for ProofBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
        } else {
            let bytes = Vec::<u8>::deserialize(deserializer)?;
            ProofBytes::try_from(bytes.as_slice()).map_err(de::Error::custom)
        }
    }
}
