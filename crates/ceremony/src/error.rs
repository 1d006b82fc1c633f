//! Why a step of a ceremony fails, and why a setup is refused.

use std::io;

use thiserror::Error;
use zkpnet_circom::{Curve, CurveMismatch, FormatError};
use zkpnet_groth16_core::LoadError;

use crate::Exchange;

/// Why a step of a ceremony fails.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StepError {
    /// A file that the step reads is refused, or the caller has stopped the step.
    #[error(transparent)]
    Input(#[from] SetupError),
    /// The new file cannot be written.
    #[error("the new file cannot be written: {0}")]
    Output(#[from] io::Error),
    /// The curve has no domains for this power.
    #[error("the power must be from 1 to {max} on {curve}")]
    Power {
        /// The curve of the powers of tau.
        curve: Curve,
        /// The largest power.
        max: u32,
    },
    /// The powers of tau are for smaller circuits.
    #[error(
        "the .ptau file has the power {power}, which is too small for this circuit: use a file \
         with the power {needed} or more"
    )]
    TooSmall {
        /// The power of the file.
        power: u32,
        /// The logarithm of the circuit's domain.
        needed: u32,
    },
    /// The Lagrange polynomials do not have the length that the header demands.
    #[error(
        "the .ptau file is not fully prepared for the second phase ({0}): run `zkpnet powersoftau \
         prepare phase2`"
    )]
    PartlyPrepared(FormatError),
    /// Nobody can verify a contribution to a part of the powers.
    #[error(
        "the .ptau file was truncated from the power {from} to {to}, and takes no contribution: \
         contribute to the whole file, or use this one as it is"
    )]
    Truncated {
        /// The power of the ceremony.
        from: u32,
        /// The power of the file.
        to: u32,
    },
    /// A file from another participant is refused.
    #[error("the {kind} {defect}")]
    Exchange {
        /// The kind of the file.
        kind: Exchange,
        /// What is wrong with it.
        defect: String,
    },
    /// snarkjs would refuse this beacon.
    #[error("a beacon needs a value of 1 to 255 bytes, and an exponent from 10 to 63")]
    Beacon,
    /// No service would check this beacon.
    #[error(
        "the beacons of a key may take 2^26 hashes in all, so that a service can check them: use a \
         smaller exponent, such as 10"
    )]
    SlowBeacon,
    /// The system cannot keep the secret of a contribution out of swap.
    #[error("the secret could reach swap, because the system does not lock its memory: {0}")]
    MemoryNotLocked(io::Error),
    /// A contribution to the first phase is invalid.
    #[error("contribution {number} to the .ptau file {defect}")]
    Contribution {
        /// The number of the contribution, from 1 on.
        number: usize,
        /// What is wrong with it.
        defect: &'static str,
    },
}

impl StepError {
    /// Whether [`TestKeys::Allow`](zkpnet_groth16_core::TestKeys::Allow) prevents this error.
    #[must_use]
    pub const fn is_forgeable(&self) -> bool {
        matches!(self, Self::Input(error) if error.is_forgeable())
    }

    pub(crate) const fn powers_file(error: FormatError) -> Self {
        Self::Input(SetupError::PowersFile(error))
    }
}

impl From<LoadError> for StepError {
    fn from(error: LoadError) -> Self {
        Self::Input(error.into())
    }
}

/// Why a setup is refused.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SetupError {
    /// The key is refused, whatever its setup was.
    #[error(transparent)]
    Key(#[from] LoadError),
    /// The file with the powers of tau is damaged or cannot be read.
    #[error("the .ptau file {0}")]
    PowersFile(FormatError),
    /// A point of the powers of tau is not in its group, or at infinity.
    #[error("point number {index} of section {section} of the .ptau file {defect}")]
    PowersPoint {
        /// The section of the file.
        section: u32,
        /// The place in the section, from 0 on.
        index: usize,
        /// What is wrong with the point.
        defect: &'static str,
    },
    /// The powers of tau or the first key are for another curve than the circuit.
    #[error(transparent)]
    Curve(#[from] CurveMismatch),
    /// The powers of tau are for smaller circuits.
    #[error(
        "the .ptau file has powers of tau up to 2^{power}, and the circuit needs 2^{needed}: use \
         the file with which the key was made"
    )]
    TooFewPowers {
        /// The logarithm of the largest domain for which there are powers.
        power: u32,
        /// The logarithm of the circuit's domain.
        needed: u32,
    },
    /// The powers of tau have no Lagrange polynomials.
    #[error(
        "the .ptau file is not prepared for the second phase: run `zkpnet powersoftau prepare \
         phase2`"
    )]
    NotPrepared,
    /// Tau is 1.
    #[error(
        "nobody has contributed to the .ptau file, so anyone can forge proofs: make a new key from \
         a file with a contribution (`zkpnet powersoftau contribute`)"
    )]
    NoPowers,
    /// The points are not powers of one tau.
    #[error("section {section} of the .ptau file does not follow from the same tau as the others")]
    Powers {
        /// The section of the file.
        section: u32,
    },
    /// The key was made from other powers of tau.
    #[error("the key was made from another .ptau file: its {point} is another one")]
    OtherPowers {
        /// The point that differs.
        point: &'static str,
    },
    /// The key was made from other constraints.
    #[error(
        "the key was made from other constraints, or was changed: its list {list} does not follow \
         from the constraints and the .ptau file"
    )]
    OtherConstraints {
        /// The list that differs.
        list: &'static str,
    },
    /// A contribution is invalid.
    #[error("contribution {number} to the key {defect}")]
    Contribution {
        /// The number of the contribution, from 1 on.
        number: usize,
        /// What is wrong with it.
        defect: &'static str,
    },
    /// The last contribution has another delta than the key.
    #[error("the key's contributions do not lead to its delta, so some are missing at the end")]
    Delta,
    /// The contributions were made to another key.
    #[error(
        "the contributions were made for another circuit or with another .ptau file: the circuit \
         hash of the key is wrong"
    )]
    CircuitHash,
    /// All contributions to the first phase are beacons.
    #[error(
        "the only contributions to the .ptau file are beacons, so anyone could forge proofs: make \
         a new key from a file with a contribution (`zkpnet powersoftau contribute`)"
    )]
    OnlyBeacons,
    /// Tau, alpha or beta is a small number, a root of unity, or a product of public factors.
    #[error(
        "a secret of the .ptau file follows from public data, so anyone could forge proofs: make a \
         new key from a file with a contribution (`zkpnet powersoftau contribute`)"
    )]
    PublicPowers,
    /// The last contribution to the first phase has other secrets than the file.
    #[error(
        "the contributions that the .ptau file records do not lead to its powers, so its secrets \
         may be public: check it with `zkpnet powersoftau verify`"
    )]
    TranscriptMismatch,
    /// Only the constraints show what a key should be.
    #[error("the setup of a key cannot be checked without its constraints")]
    NoConstraints,
    /// The key looks like one from which a planted point was taken out.
    #[error(
        "the spare point of the key's list H is zero, so whoever passed the key on may be able to \
         forge proofs: repeat the second phase, without a contribution in bellman's format"
    )]
    SpareIsZero,
    /// Nothing shows where the secrets of the first phase come from.
    #[error(
        "the .ptau file records no contribution, so its secrets may be known: use a file with the \
         record of its ceremony"
    )]
    NoPowersRecord,
    /// A contribution to the first phase is invalid.
    #[error("contribution {number} to the .ptau file {defect}")]
    PowersContribution {
        /// The number of the contribution, from 1 on.
        number: usize,
        /// What is wrong with it.
        defect: &'static str,
    },
    /// The beacons of the first phase were not computed again.
    #[error(
        "the beacons of the .ptau file take more than 2^26 hashes, so only `zkpnet powersoftau \
         verify` checks them"
    )]
    SlowBeacons,
    /// Delta follows from a secret of the first phase. Both files are intact.
    #[error(
        "the key's secret delta repeats a secret of the .ptau file, so anyone could forge proofs: \
         run `zkpnet zkey contribute` with --r1cs and --ptau"
    )]
    RepeatedSecret,
    /// The key does not continue the first key that it was compared with.
    #[error("the key was not made from this first key, or was changed: its {part} differs")]
    OtherFirstKey {
        /// The part that differs.
        part: &'static str,
    },
    /// The first key is damaged or cannot be read.
    #[error("the first key cannot be used: {0}")]
    FirstKey(LoadError),
    /// Only a key without contributions has the points that the circuit hash covers.
    #[error(
        "the first key has contributions, which may hide a way to forge proofs: give the key that \
         `zkpnet groth16 setup` wrote"
    )]
    NotFirstKey,
}

impl SetupError {
    /// Whether the setup is refused because its secrets are public, and not for damage.
    #[must_use]
    pub const fn is_forgeable(&self) -> bool {
        match self {
            Self::Key(error) => error.is_forgeable(),
            Self::NoPowers
            | Self::OnlyBeacons
            | Self::PublicPowers
            | Self::TranscriptMismatch
            | Self::RepeatedSecret
            | Self::NotFirstKey => true,
            _ => false,
        }
    }

    /// Whether the key follows from its files, but they do not show that it is sound. Such a key
    /// makes valid proofs.
    #[must_use]
    pub const fn is_soundness_unverified(&self) -> bool {
        matches!(
            self,
            Self::SpareIsZero
                | Self::NoPowersRecord
                | Self::PowersContribution { .. }
                | Self::SlowBeacons
        )
    }

    pub(crate) fn key_file(error: FormatError) -> Self {
        Self::Key(LoadError::File(error))
    }
}
