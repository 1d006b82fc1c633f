//! The keys of the catalog's circuits.
//!
//! This module generates key pairs and defines their byte format. A key is identified by the BLAKE3
//! digest of its bytes. It is bound to the digest of the constraints that it was made for. A key
//! for other constraints than those of this version is rejected, even if the name of the circuit is
//! the same.
//!
//! A key that is generated here has the origin [`KeyOrigin::Dev`]. One machine knew the toxic
//! values, and anyone who knows them can forge proofs. These values, and everything computed from
//! them, are wiped. The compiler may have copied them to registers and to the stack, where they
//! cannot be wiped. So wiping reduces the risk, but does not remove it. Only a ceremony of several
//! parties would.

mod error;
mod parameters;

pub use error::KeyError;

use super::catalog::CircuitSpec;
use super::circuits::AnyCircuit;
use super::verifying_key::VerifyingKey;
use bellman::SynthesisError;
use bellman_groth16::Parameters;
use blstrs::Bls12;
use rand_core::CryptoRng;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io::{self, Read, Seek, Write};
use zkpnet_groth16::bls12_381::{Prover, generate_parameters};
use zkpnet_groth16::{KeygenProgress, PrepareError, circom};
use zkpnet_ledger::Digest;

/// How a key was made, and so how far it can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyOrigin {
    /// Made with the randomness of one machine. Suitable for trying things out, but not where
    /// forged proofs would do harm.
    Dev,
    /// Made elsewhere, and imported by a user.
    Imported,
    /// Imported, and the record of its ceremony was checked.
    Ceremony,
}

impl KeyOrigin {
    /// The label for users.
    pub const fn as_str(self) -> &'static str {
        match self {
            KeyOrigin::Dev => "dev",
            KeyOrigin::Imported => "imported",
            KeyOrigin::Ceremony => "ceremony",
        }
    }

    /// The origin with this label. An unknown label promises nothing.
    pub fn of_label(label: &str) -> Self {
        let mut known = [Self::Imported, Self::Ceremony].into_iter();
        known.find(|origin| origin.as_str() == label).unwrap_or(Self::Dev)
    }

    /// Whether a key with this label has at least this origin. `None` stands for no key.
    pub fn is_met_by(self, label: Option<&str>) -> bool {
        label.map_or(Self::Dev, Self::of_label) >= self
    }
}

/// The key of a circuit of the catalog in bellman's format, with its verifying key.
pub struct ProvingKey {
    circuit: &'static CircuitSpec,
    origin: KeyOrigin,
    parameters: Parameters<Bls12>,
    digest: Digest,
    bytes_len: u64,
    verifying_key: VerifyingKey,
}

impl ProvingKey {
    /// Generates a key pair with the origin [`KeyOrigin::Dev`]. This takes about a second for the
    /// deep circuits. It uses the threads of the caller's rayon pool, or of the global pool if the
    /// caller is in none.
    ///
    /// # Errors
    /// Fails if no key can be made for the circuit, or with this randomness.
    pub fn generate(
        circuit: &'static CircuitSpec,
        rng: &mut impl CryptoRng,
    ) -> Result<ProvingKey, KeyError> {
        Self::generate_with(circuit, rng, &KeygenProgress::default())
    }

    /// Like [`ProvingKey::generate`], and reports its progress.
    ///
    /// # Errors
    /// As [`ProvingKey::generate`].
    pub fn generate_with(
        circuit: &'static CircuitSpec,
        rng: &mut impl CryptoRng,
        progress: &KeygenProgress,
    ) -> Result<ProvingKey, KeyError> {
        let made = generate_parameters(AnyCircuit::blank(circuit), rng, progress);
        let generated = |source| KeyError::Generate { circuit: circuit.name, source };
        ProvingKey::new(circuit, KeyOrigin::Dev, made.map_err(generated)?)
            .map_err(|source| generated(SynthesisError::IoError(source)))
    }

    pub fn new(
        circuit: &'static CircuitSpec,
        origin: KeyOrigin,
        parameters: Parameters<Bls12>,
    ) -> io::Result<ProvingKey> {
        let mut vk_bytes = Vec::new();
        parameters.vk.write(&mut vk_bytes)?;
        let verifying_key = VerifyingKey::from_bellman(&vk_bytes).map_err(io::Error::other)?;
        let mut hash = blake3::Hasher::new();
        parameters.write(&mut hash)?;
        let digest = Digest::from(hash.finalize());
        let bytes_len = hash.count();
        Ok(ProvingKey { circuit, origin, parameters, digest, bytes_len, verifying_key })
    }

    /// Reads the byte form of a key pair. The caller has checked its digest.
    pub fn parse(
        circuit: &'static CircuitSpec,
        origin: KeyOrigin,
        bytes: &[u8],
        points: PointChecks,
    ) -> io::Result<ProvingKey> {
        let parameters = parameters::read(bytes, &circuit.shape(), points)?;
        ProvingKey::new(circuit, origin, parameters)
    }

    /// Whether a file has the lists of points that a key for the circuit has. Reads only their
    /// lengths.
    pub fn fits(circuit: &CircuitSpec, file: impl Read + Seek) -> bool {
        parameters::check_sizes(file, &circuit.shape()).is_ok()
    }

    pub fn circuit(&self) -> &'static CircuitSpec {
        self.circuit
    }

    pub fn origin(&self) -> KeyOrigin {
        self.origin
    }

    /// The BLAKE3 digest of the byte form. It identifies the key.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The length of the byte form.
    pub fn bytes_len(&self) -> u64 {
        self.bytes_len
    }

    pub fn verifying_key(&self) -> &VerifyingKey {
        &self.verifying_key
    }

    /// Writes the byte form. It begins with that of the verifying key.
    ///
    /// # Errors
    /// Fails if the writer fails.
    pub fn write(&self, writer: impl Write) -> io::Result<()> {
        self.parameters.write(writer)
    }

    /// Lays the key out for proofs, which takes about the time of one.
    ///
    /// # Errors
    /// Fails if the key does not fit its circuit.
    pub fn prover(&self) -> Result<circom::Prover, PrepareError> {
        Prover::new(AnyCircuit::blank(self.circuit), &self.parameters).map(Prover::into_inner)
    }
}

impl fmt::Debug for ProvingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ProvingKey({} {})", self.circuit.name, self.digest)
    }
}

/// Whether to check that every point of a proving key lies in its subgroup when the key is read.
///
/// This check takes seconds for the deep circuits. It is not needed again for bytes whose digest
/// belongs to a key that zkpnet made or checked before. So it is done when a key comes from another
/// node, and when an operator puts one in force, but not at every start. The points of the
/// verifying key are always checked.
///
/// The prover relies on this check. It replaces some multiples of points by an endomorphism, which
/// gives the same result only in the subgroups (`crates/algebra/src/msm/endomorphism.rs`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PointChecks {
    Full,
    AlreadyDone,
}

#[cfg(test)]
pub(crate) mod tests;
