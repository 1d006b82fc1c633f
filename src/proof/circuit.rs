//! One definition of a circuit, and one form of it in memory. Code that uses them does not ask
//! whether a circuit is built in or was added by a user.

use super::circom::{
    CircomError, CircomProver, GENERATOR_LIMITS, Refusal, Sources, memory_of_files,
};
use super::groth16::circom::{PointChecks, TestKeys};
use super::{
    CheckedProof, CircuitInput, Digest32, MemoryBound, PhaseTimes, ProveError, ProvingKey, Stop,
    catalog,
};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_circom::Curve;
use zkpnet_witness::CodeCache;

/// What a prover needs for a circuit. The key states the curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CircuitDef {
    pub(crate) key: Digest32,
    pub(crate) witness: WitnessSource,
    /// The `.r1cs`.
    pub(crate) constraints: Option<Digest32>,
    /// The `.sym`.
    pub(crate) symbols: Option<Digest32>,
    /// The prepared points of the key, if they are a file of their own.
    pub(crate) points: Option<Digest32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WitnessSource {
    /// The circuit of the catalog with this name. Its key has bellman's format.
    Native(&'static str),
    /// A `.wasm`, or a file that names a built-in generator.
    Generator(Digest32),
    /// Each task brings its witness.
    Supplied,
}

/// The files of a circuit besides its key, as the ledger and assignments name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NamedFiles {
    /// The key stands in for a missing `.r1cs`.
    pub(crate) constraints: Digest32,
    pub(crate) generator: Option<Digest32>,
    pub(crate) symbols: Option<Digest32>,
}

impl NamedFiles {
    pub(crate) const fn of(input: &CircuitInput) -> Option<Self> {
        let CircuitInput::User(it) = input else { return None };
        Some(Self { constraints: it.constraints, generator: it.generator, symbols: it.symbols })
    }
}

impl CircuitDef {
    /// `None` for a circuit without files that this version does not have.
    pub(crate) fn new(name: &str, key: Digest32, files: Option<NamedFiles>) -> Option<Self> {
        let Some(NamedFiles { constraints, generator, symbols }) = files else {
            let witness = WitnessSource::Native(catalog::find(name)?.name);
            return Some(Self { key, witness, constraints: None, symbols: None, points: None });
        };
        let witness = generator.map_or(WitnessSource::Supplied, WitnessSource::Generator);
        let constraints = Some(constraints).filter(|it| *it != key);
        Some(Self { key, witness, constraints, symbols, points: None })
    }

    const fn generator(&self) -> Option<Digest32> {
        match self.witness {
            WitnessSource::Generator(file) => Some(file),
            WitnessSource::Native(_) | WitnessSource::Supplied => None,
        }
    }

    /// Its files besides the key. Circuits can share some of them.
    pub(crate) fn files(&self) -> impl Iterator<Item = Digest32> + use<> {
        [self.constraints, self.generator(), self.symbols, self.points].into_iter().flatten()
    }

    fn sources(&self, path: impl Fn(Digest32) -> PathBuf) -> Sources {
        let [r1cs, wasm, sym] =
            [self.constraints, self.generator(), self.symbols].map(|file| file.map(&path));
        Sources { r1cs, wasm, sym, compiled: None }
    }

    /// The memory for loading a circuit whose key is a `.zkey`, and for one proof.
    pub(crate) fn memory(&self, path: impl Fn(Digest32) -> PathBuf) -> Result<u64, Refusal> {
        memory_of_files(&self.sources(&path), &path(self.key), self.points.map(&path).as_deref())
    }

    pub(crate) fn shares_a_file_with(&self, other: &Self) -> bool {
        self.key == other.key || self.files().any(|file| other.files().any(|it| it == file))
    }
}

/// A circuit with its key in memory. The variants are the two formats of keys.
pub(crate) enum LoadedCircuit {
    Bellman(Arc<ProvingKey>),
    Zkey(Box<CircomProver>),
}

/// A proof that this process has verified.
#[allow(clippy::large_enum_variant, reason = "there is one for each running proof")]
pub(crate) enum Proof {
    /// The task has all its public inputs.
    Checked(CheckedProof),
    /// The proof, and then its public signals. The task may lack the outputs.
    WithSignals(Vec<u8>),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ProofError {
    #[error(transparent)]
    Bellman(#[from] ProveError),
    #[error(transparent)]
    Zkey(#[from] CircomError),
}

impl LoadedCircuit {
    /// Loads a circuit whose key is a `.zkey`. A coordinator has checked the key's points, and has
    /// decided whether a test key may be used.
    pub(crate) fn of_files(
        def: &CircuitDef,
        path: impl Fn(Digest32) -> PathBuf,
        compiled: Option<Arc<CodeCache>>,
    ) -> Result<Self, Refusal> {
        let (sources, key) = (Sources { compiled, ..def.sources(&path) }, path(def.key));
        let (checks, limits) = (PointChecks::AlreadyDone, GENERATOR_LIMITS);
        let prover = match def.points {
            Some(points) => CircomProver::with_points(sources, &key, &path(points))?,
            None => CircomProver::open(sources, &key, checks, TestKeys::Allow, limits)?,
        };
        Ok(Self::Zkey(Box::new(prover)))
    }

    /// The circuit as a metric's label. Users' circuits share one for each curve, because their
    /// number has no small bound.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Bellman(key) => key.circuit().name,
            Self::Zkey(prover) => match prover.description().curve {
                Curve::Bls12_381 => "user-circuit-bls12-381",
                Curve::Bn254 => "user-circuit-bn254",
            },
        }
    }

    /// The memory that the circuit takes, including its tables.
    pub(crate) fn memory_bytes(&self) -> u64 {
        match self {
            Self::Bellman(key) => key.memory_bytes(),
            Self::Zkey(prover) => prover.memory_bytes(),
        }
    }

    /// The memory that a proof takes besides.
    pub(crate) fn proof_bound(&self) -> MemoryBound {
        match self {
            // The key was prepared when it was loaded.
            Self::Bellman(key) => key.prover().map(|it| it.proof_bound()).unwrap_or_default(),
            Self::Zkey(prover) => prover.proof_bound(),
        }
    }

    /// The key, if it gets tables. A `.zkey` gets none: for a real circuit, making them takes the
    /// time of many proofs, and delays all others meanwhile.
    fn key_with_tables(&self) -> Option<&ProvingKey> {
        match self {
            Self::Bellman(key) => Some(key),
            Self::Zkey(_) => None,
        }
    }

    /// Computes tables of at most `bytes_max` bytes, which make proofs cheaper. Calls `pause` every
    /// few milliseconds.
    pub(crate) fn make_tables(&self, bytes_max: u64, pause: &(dyn Fn() + Sync)) {
        // Only a key that cannot be prepared fails, and such a key is not loaded.
        drop(self.key_with_tables().map(|key| key.make_tables_in_pieces(bytes_max, pause)));
    }

    /// The size of the tables that [`Self::make_tables`] would make.
    pub(crate) fn tables_bytes_for(&self, bytes_max: u64) -> u64 {
        self.key_with_tables().map_or(0, |key| key.tables_bytes_for(bytes_max))
    }

    pub(crate) fn tables_bytes(&self) -> u64 {
        self.key_with_tables().map_or(0, ProvingKey::tables_bytes)
    }

    pub(crate) fn drop_tables(&self) {
        if let Some(key) = self.key_with_tables() {
            key.drop_tables();
        }
    }

    /// Proves, and verifies the proof. `large` is the content of the file that the input refers to.
    /// `within` is an earlier result of [`Self::proof_bound`].
    pub(crate) fn prove(
        &self,
        (input, large): (&CircuitInput, Option<&[u8]>),
        within: &MemoryBound,
        stop: &Stop,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Result<(Proof, PhaseTimes), ProofError> {
        match self {
            Self::Bellman(key) => {
                let made = key.prove_until(input, within, stop, clock)?;
                Ok((Proof::Checked(made.proof), made.times))
            }
            Self::Zkey(prover) => {
                let inputs = large.unwrap_or_else(|| input_bytes(input));
                let made = prover.prove_within(inputs, None, within, stop, clock)?;
                let proof = [made.proof.as_slice(), made.signals.as_flattened()].concat();
                Ok((Proof::WithSignals(proof), made.times))
            }
        }
    }
}

/// An input's JSON, witness, or reference to a file. Empty for an input of another form.
pub(crate) fn input_bytes(input: &CircuitInput) -> &[u8] {
    match input {
        CircuitInput::User(input) => &input.inputs,
        CircuitInput::MerklePoseidon(_) => &[],
    }
}
