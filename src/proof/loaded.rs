//! A circuit in memory, and its proofs. Only the two functions that load one know its key's format.

use super::circom::{
    CircomError, ExternalProver, LoadError, ProgramError, Programs, Sources, WitnessCalculator,
    open_with_points,
};
use super::circuit::{CircuitDef, Job, Witness, input_bytes};
use super::circuits::AnyCircuit;
use super::verifying_key::reversed;
use super::{
    Bytes32, CheckedProof, CircuitInput, CircuitSpec, InputError, MemoryBound, PhaseTimes,
    ProofBytes, ProvingKey, Stop,
};
use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_circom::Curve;
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};
use zkpnet_gpu::cards::{Cards, Fallback};
use zkpnet_groth16::PrepareError;
use zkpnet_groth16::bls12_381::witness_of;
use zkpnet_groth16::circom::{Backend as _, Proof, Prover};
use zkpnet_ledger::Digest;
use zkpnet_prover::{Circuit, Loader, TestKeys};
use zkpnet_witness::{CodeCache, Limits};

/// A circuit that is ready for proofs.
pub struct LoadedCircuit {
    prover: AnyProver,
    native: Option<Native>,
}

/// A circuit of the catalog, whose code computes the witnesses.
#[derive(Clone, Copy)]
struct Native {
    spec: &'static CircuitSpec,
    verifying_key: Digest,
}

enum AnyProver {
    InProcess(Box<Circuit>),
    /// The `.zkey` stays in its file, for a prover program.
    External(Box<ExternalProver>),
}

/// A proof that this process has verified.
#[allow(clippy::large_enum_variant, reason = "there is one for each running proof")]
pub enum TaskProof {
    /// The task has all its public inputs.
    Checked(CheckedProof),
    /// The proof, and then its public signals. The task may lack the outputs.
    WithSignals(Vec<u8>),
}

/// Why a task's attempt has made no proof.
#[derive(Debug, thiserror::Error)]
pub enum AttemptError {
    /// The input does not fit the circuit of the catalog.
    #[error(transparent)]
    Input(#[from] InputError),
    #[error(transparent)]
    Synthesis(#[from] zkpnet_groth16::ProveError),
    #[error(transparent)]
    Key(#[from] PrepareError),
    #[error(transparent)]
    Prover(#[from] CircomError),
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// Our own circuit and key have given a false proof, so the hardware or this program is faulty.
    #[error("the finished proof does not verify and is withheld")]
    WrongProof,
}

impl LoadedCircuit {
    /// Loads a circuit whose key is a `.zkey`. A coordinator has checked the key's points, and has
    /// decided whether a test key may be used.
    pub fn from_files(
        def: &CircuitDef,
        path: impl Fn(Digest) -> PathBuf,
        compiled: Option<Arc<CodeCache>>,
        limits: Limits,
        cards: Arc<Cards>,
    ) -> Result<Self, LoadError> {
        let sources = Sources { compiled, ..def.sources(&path) };
        let key = path(def.key);
        let loader = Loader::new(&key).sources(sources).test_keys(TestKeys::Allow);
        let loader = loader.limits(limits).cards(cards).witness_program(def.external.witness);
        let prover = match def.points.map(path) {
            _ if def.external.prover => {
                AnyProver::External(Box::new(ExternalProver::open(loader, &key)?))
            }
            Some(points) => {
                AnyProver::InProcess(Box::new(loader.load_from(open_with_points(&key, &points)?)?))
            }
            None => AnyProver::InProcess(Box::new(loader.load()?)),
        };
        Ok(Self { prover, native: None })
    }

    /// Loads a circuit of the catalog, whose key has bellman's format.
    pub fn from_catalog(key: &ProvingKey) -> Result<Self, PrepareError> {
        let circuit = Box::new(Circuit::from_prover(key.prover()?));
        let verifying_key = Digest::of(circuit.verifier().as_bytes());
        let native = Some(Native { spec: key.circuit(), verifying_key });
        Ok(Self { prover: AnyProver::InProcess(circuit), native })
    }

    const fn in_process(&self) -> Option<&Circuit> {
        match &self.prover {
            AnyProver::InProcess(circuit) => Some(circuit),
            AnyProver::External(_) => None,
        }
    }

    fn calculator(&self) -> &WitnessCalculator {
        match &self.prover {
            AnyProver::InProcess(circuit) => circuit.calculator(),
            AnyProver::External(prover) => prover.calculator(),
        }
    }

    /// The circuit as a metric's label. Users' circuits share one for each curve, because their
    /// number has no small bound.
    pub fn label(&self) -> &'static str {
        match (self.native.map(|native| native.spec), self.calculator().description().curve) {
            (Some(spec), _) => spec.name,
            (None, Curve::Bls12_381) => "user-circuit-bls12-381",
            (None, Curve::Bn254) => "user-circuit-bn254",
        }
    }

    /// The memory that the circuit takes at present.
    pub fn memory_bytes(&self) -> u64 {
        match &self.prover {
            AnyProver::InProcess(circuit) => circuit.memory_bytes(),
            AnyProver::External(prover) => prover.memory_bytes(),
        }
    }

    /// The memory that a proof takes besides, without its programs.
    pub fn proof_bound(&self) -> MemoryBound {
        match &self.prover {
            AnyProver::InProcess(circuit) => circuit.proof_bound(),
            AnyProver::External(prover) => prover.proof_bound(),
        }
    }

    /// `None` if a program proves.
    pub fn prover(&self) -> Option<&Prover> {
        self.in_process().map(Circuit::prover)
    }

    /// Computes the witness, which needs only one thread. `large` is the content of the file that
    /// the input refers to. `programs` are those for which the circuit was loaded.
    pub fn witness(
        &self,
        input: &CircuitInput,
        large: Option<&[u8]>,
        programs: Programs<'_>,
        stop: &Stop,
    ) -> Result<Witness, AttemptError> {
        if let Some((Native { spec, .. }, circuit)) = self.native.zip(self.in_process()) {
            return Ok(witness_of(AnyCircuit::with_input(spec, input)?, circuit.prover())?);
        }
        programs.witness(self.calculator(), large.unwrap_or_else(|| input_bytes(input)), stop)
    }

    /// False if [`Self::prove_on_gpu`] would certainly decline.
    pub fn may_use_gpu(&self) -> bool {
        self.in_process().is_some_and(Circuit::may_use_gpu)
    }

    /// Proves on a card, and verifies the proof. The error goes to [`Self::prove`].
    pub fn prove_on_gpu(
        &self,
        witness: &Witness,
        job: Job<'_>,
    ) -> Result<(TaskProof, PhaseTimes), Fallback> {
        let proof = self.in_process().ok_or_else(Fallback::default)?.prove_on_gpu(witness, job)?;
        Ok((self.for_task(proof.as_bytes(), proof.public_signals(), proof.times()), proof.times()))
    }

    /// Proves without a card, and verifies the proof.
    pub fn prove(
        &self,
        witness: Cow<'_, Witness>,
        programs: Programs<'_>,
        job: Job<'_>,
        fallback: Fallback,
    ) -> Result<(TaskProof, PhaseTimes), AttemptError> {
        let circuit = match &self.prover {
            AnyProver::InProcess(circuit) => circuit,
            AnyProver::External(prover) => {
                let witness = witness.into_owned();
                let proof = prover.prove::<AttemptError>(programs.prover, witness, job.stop)?;
                return Ok((TaskProof::WithSignals(proof), PhaseTimes::default()));
            }
        };
        if is_failpoint_enabled(Failpoint::UncheckedProof)
            && let Some(proof) = self.unverified(circuit, &witness, job)
        {
            return Ok((proof, PhaseTimes::default()));
        }
        let proof = circuit.prove_on_cpu(&witness, job, fallback).map_err(|error| match error {
            CircomError::FalseProof if self.native.is_some() => AttemptError::WrongProof,
            error => error.into(),
        })?;
        Ok((self.for_task(proof.as_bytes(), proof.public_signals(), proof.times()), proof.times()))
    }

    /// Proves an input on the current rayon pool, without programs, limits or a way to stop it.
    pub fn prove_input(&self, input: &CircuitInput) -> Result<TaskProof, AttemptError> {
        let stop = Stop::new();
        let witness = Cow::Owned(self.witness(input, None, Programs::default(), &stop)?);
        let job = Job::new(&stop, &|| Duration::ZERO);
        Ok(self.prove(witness, Programs::default(), job, Fallback::default())?.0)
    }

    fn for_task(&self, proof: &[u8], signals: &[[u8; 32]], times: PhaseTimes) -> TaskProof {
        let Some((native, proof)) = self.native.zip(ProofBytes::try_from(proof).ok()) else {
            return TaskProof::WithSignals([proof, signals.as_flattened()].concat());
        };
        let inputs = signals.iter().map(|signal| Bytes32::new(reversed(*signal))).collect();
        TaskProof::Checked(CheckedProof::new(proof, native.verifying_key, inputs, times.check))
    }

    /// The defect [`Failpoint::UncheckedProof`].
    fn unverified(&self, circuit: &Circuit, witness: &Witness, job: Job<'_>) -> Option<TaskProof> {
        let sums = circuit.prover().sums(witness, job).ok()?;
        let points = circuit.prover().unverified(&sums, &mut circuit.blinding(witness))?;
        let signals = &witness.values()[1..=circuit.verifier().public_signals()];
        Some(self.for_task(Proof::from_points(&points).ok()?.as_bytes(), signals, sums.times))
    }
}

impl ProvingKey {
    /// Loads the key for this one proof, which is verified.
    pub fn prove(&self, input: &CircuitInput) -> Result<ProofBytes, AttemptError> {
        match LoadedCircuit::from_catalog(self)?.prove_input(input)? {
            TaskProof::Checked(checked) => Ok(*checked.proof()),
            TaskProof::WithSignals(_) => Err(AttemptError::WrongProof),
        }
    }
}
