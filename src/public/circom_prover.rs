//! A released interface to proving, on top of [`zkpnet_prover::Circuit`].

use std::path::Path;
use std::time::Duration;
use zkpnet_groth16::circom::{PointChecks, Verifier};
use zkpnet_groth16::{MemoryBound, PhaseTimes, Stop};
use zkpnet_prover::files::{CircuitPaths, FileRefused};
use zkpnet_prover::{Circuit, Description, Loader, ProveError};

/// A circuit with its key. New programs use [`Circuit`], which builds without the service.
pub struct CircomProver(Circuit);

/// A proof with its public signals.
#[expect(clippy::exhaustive_structs)]
pub struct CircomProof {
    /// The canonical encoding.
    pub proof: Vec<u8>,
    /// Little-endian.
    pub signals: Vec<[u8; 32]>,
    pub times: PhaseTimes,
}

impl CircomProver {
    pub fn load(paths: CircuitPaths, key: &Path, checks: PointChecks) -> Result<Self, FileRefused> {
        let loader = Loader::new(key).test_keys(zkpnet_prover::TestKeys::Refuse);
        Ok(Self(loader.sources(paths.into()).point_checks(checks).load()?))
    }

    pub const fn description(&self) -> &Description {
        self.0.description()
    }

    pub const fn verifier(&self) -> &Verifier {
        self.0.verifier()
    }

    /// The memory that the circuit and its key take.
    pub fn memory_bytes(&self) -> u64 {
        self.0.memory_bytes()
    }

    /// The memory that a proof takes besides.
    pub fn proof_bound(&self) -> MemoryBound {
        self.0.proof_bound()
    }

    /// Computes the witness and proves it. The proof is verified before it is returned.
    pub fn prove(
        &self,
        inputs: &[u8],
        stop: &Stop,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Result<CircomProof, ProveError> {
        let began = clock();
        let witness = self.0.witness(inputs)?;
        let synthesis = clock().saturating_sub(began);
        let made = self.0.prove_within(&witness, &MemoryBound::ANY, stop, clock)?;
        let (proof, signals) = (made.as_bytes().to_vec(), made.public_signals().to_vec());
        Ok(CircomProof { proof, signals, times: PhaseTimes { synthesis, ..made.times() } })
    }
}
