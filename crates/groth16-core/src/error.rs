//! Why a key is refused, and why no proof was made.

use thiserror::Error;
use zkpnet_circom::{Artifact, Curve, CurveMismatch, FormatError};

/// Why a key is refused.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum LoadError {
    /// The key's file is damaged or cannot be read.
    #[error("the key {0}")]
    File(#[from] FormatError),
    /// The bytes of a verifying key do not have the length that their count of points demands.
    #[error("a verifying key of {got} bytes is truncated or has bytes left over")]
    KeyLength {
        /// The number of bytes received.
        got: usize,
    },
    /// The key is for another curve than the constraints.
    #[error(
        "{}",
        CurveMismatch::new((Artifact::Key, *.key), (Artifact::Constraints, *.constraints))
    )]
    Curve {
        /// The curve of the key.
        key: Curve,
        /// The curve of the constraints.
        constraints: Curve,
    },
    /// The key is for another circuit, as its sizes show.
    #[error("the key is for another circuit: it has {key} {what}, and the circuit has {circuit}")]
    OtherCircuit {
        /// What was counted.
        what: &'static str,
        /// The number in the key.
        key: usize,
        /// The number in the circuit.
        circuit: usize,
    },
    /// The key is for another circuit of the same size.
    #[error("the key is for another circuit: its coefficients are not those of the constraints")]
    OtherCoefficients,
    /// A list of points does not have a point for exactly those wires that need one.
    #[error("the points of list {list} in the key belong to other wires than those of the circuit")]
    OtherWires {
        /// `A`, `B1`, `B2` or `L`.
        list: &'static str,
    },
    /// The circuit is too large for the curve or for this program.
    #[error("the circuit is too large")]
    TooLarge,
    /// A coefficient of the constraints is not below the field's modulus.
    #[error("the constraints have a coefficient above the field's modulus")]
    Coefficient,
    /// A point is not in its group, or at infinity.
    #[error("point {point} of the key {defect}")]
    Point {
        /// The name or the place of the point.
        point: String,
        /// What is wrong with it.
        defect: &'static str,
    },
    /// Delta is the generator or gamma.
    #[error(
        "the key has no phase-2 contribution, so anyone could forge proofs for it: run `zkpnet \
         zkey contribute` with --r1cs and --ptau"
    )]
    NoContribution,
    /// Proofs would not bind a public signal.
    #[error(
        "point {index} of the key's public signals is at infinity or repeats another one, so \
         anyone can change public signals of a proof"
    )]
    FreeSignal {
        /// The place in the list of points, of which the first belongs to the constant 1.
        index: usize,
    },
    /// Parts of the key contradict each other.
    #[error("the key contradicts itself: {what}")]
    Inconsistent {
        /// The contradiction.
        what: &'static str,
    },
    /// The key is consistent, but its points are multiples of generators that its maker chose.
    #[error(
        "the key has other generators than snarkjs, as a setup of arkworks or bellman gives it. It \
         makes proofs, but cannot be part of a ceremony: for that, make a new key with `zkpnet \
         groth16 setup`"
    )]
    OtherGenerators,
    /// All contributions to the second phase are beacons.
    #[error(
        "the only phase-2 contributions to the key are beacons, whose secrets are public, so \
         anyone could forge proofs for it: run `zkpnet zkey contribute` with --r1cs and --ptau"
    )]
    OnlyBeacons,
    /// Delta is a small number, a small multiple of another secret, or a product of public factors.
    #[error(
        "the key's secret delta follows from public data, so anyone could forge proofs for it: run \
         `zkpnet zkey contribute` with --r1cs and --ptau"
    )]
    PublicDelta,
    /// Alpha or beta is a small number, or a small multiple of the other or of gamma.
    #[error(
        "the key has no secret phase-1 contribution, so anyone could forge proofs for it: make a \
         new key from a .ptau file with a contribution (`zkpnet powersoftau contribute`)"
    )]
    PublicPowers,
    /// The last contribution has another delta than the key, so the record vouches for nothing.
    #[error(
        "the contributions that the key records do not lead to its delta, so its secret may be \
         public: use the key that the last contributor wrote"
    )]
    TranscriptMismatch,
    /// The file of the constraints is damaged or cannot be read.
    #[error("the .r1cs file {0}")]
    Constraints(FormatError),
    /// The caller cancelled the check with [`Stop`](crate::Stop).
    #[error("the check was given up")]
    Stopped,
    /// Matrix C is in the prepared points of the key, and nothing else has it.
    #[error(
        "the key was prepared with its .r1cs, and cannot be checked without it: give the .r1cs \
         too, or prepare the key without it"
    )]
    PreparedWithConstraints,
}

impl LoadError {
    /// Whether the key is refused because its secrets are public, and not for damage.
    /// [`TestKeys::Allow`](crate::TestKeys::Allow) prevents exactly these errors.
    #[must_use]
    pub const fn is_forgeable(&self) -> bool {
        matches!(
            self,
            Self::NoContribution
                | Self::OnlyBeacons
                | Self::PublicDelta
                | Self::PublicPowers
                | Self::TranscriptMismatch
        )
    }
}

/// Why no proof was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ProveError {
    /// The witness breaks a constraint.
    #[error("the witness does not satisfy constraint {constraint}")]
    Unsatisfied {
        /// The number of the first constraint that fails, counted from 0.
        constraint: usize,
    },
    /// The witness is for another curve, or has another number of values.
    #[error("the witness is for another circuit")]
    OtherCircuit,
    /// The proof does not hold. For a prover with the constraints, the key is the cause. For one
    /// without them, the witness can be wrong as well.
    #[error("the proof is false, so the key is damaged or for another circuit")]
    InvalidKey,
    /// The caller cancelled the proof with [`Stop`](crate::Stop).
    #[error("the proof was given up")]
    Stopped,
}
