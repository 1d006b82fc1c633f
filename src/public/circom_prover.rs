//! A released interface to proving, on top of [`zkpnet_prover::Circuit`].

use std::path::Path;
use std::time::Duration;
use zkpnet_groth16::circom::{PointChecks, Shortcuts, Verifier};
use zkpnet_groth16::{MemoryBound, PhaseTimes, Stop};
use zkpnet_prover::files::{CircuitPaths, FileRefused};
use zkpnet_prover::{Circuit, Description, LoadError, Loader, ProveError};

/// A circuit with its key. New programs use [`Circuit`], which builds without the service.
pub struct CircomProver(Circuit, Verifier);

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
        let circuit = loader.sources(paths.into()).point_checks(checks).load()?;
        // A `const fn` cannot reach the circuit's own verifier.
        let copy = Verifier::from_bytes(circuit.verifier().curve(), circuit.verifier().as_bytes());
        Ok(Self(circuit, copy.map_err(|error| LoadError::new("zkey", error.to_string()))?))
    }

    pub const fn description(&self) -> &Description {
        self.0.description()
    }

    pub const fn verifier(&self) -> &Verifier {
        &self.1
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
        let made =
            self.0.prove_within(&witness, &MemoryBound::ANY, Shortcuts::default(), stop, clock)?;
        let (proof, signals) = (made.as_bytes().to_vec(), made.public_signals().to_vec());
        Ok(CircomProof { proof, signals, times: PhaseTimes { synthesis, ..made.times() } })
    }
}
