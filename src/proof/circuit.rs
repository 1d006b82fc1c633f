//! One definition of a circuit, whether it is built in or was added by a user.

use super::circom::{LoadError, Programs, Sources, memory_beside_program, memory_of_files};
use super::{CircuitInput, catalog};
use std::path::PathBuf;
pub use zkpnet_circom::Witness;
pub use zkpnet_groth16::circom::{Job, Shortcuts};
use zkpnet_ledger::Digest;

/// What a prover needs for a circuit. The key states the curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CircuitDef {
    pub key: Digest,
    pub witness: WitnessSource,
    /// The `.r1cs`.
    pub constraints: Option<Digest>,
    /// The `.sym`.
    pub symbols: Option<Digest>,
    /// The prepared points of the key, if they are a file of their own.
    pub points: Option<Digest>,
    pub external: External,
}

/// The steps that programs of the operator take over. What only such a step needs is not loaded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct External {
    pub(crate) witness: bool,
    pub(crate) prover: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WitnessSource {
    /// The circuit of the catalog with this name. Its key has bellman's format.
    Native(&'static str),
    /// A `.wasm`, or a file that names a built-in generator.
    Generator(Digest),
    /// Each task brings its witness.
    Supplied,
}

/// The files of a circuit besides its key, as the ledger and assignments name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedFiles {
    /// The key stands in for a missing `.r1cs`.
    pub constraints: Digest,
    pub generator: Option<Digest>,
    pub symbols: Option<Digest>,
}

impl NamedFiles {
    pub const fn from_input(input: &CircuitInput) -> Option<Self> {
        let CircuitInput::User(user) = input else { return None };
        Some(Self {
            constraints: user.constraints,
            generator: user.generator,
            symbols: user.symbols,
        })
    }
}

impl CircuitDef {
    /// `None` for a circuit without files that this version does not have.
    pub fn new(name: &str, key: Digest, files: Option<NamedFiles>) -> Option<Self> {
        let (points, external) = Default::default();
        let Some(NamedFiles { constraints, generator, symbols }) = files else {
            let witness = WitnessSource::Native(catalog::find(name)?.name);
            return Some(Self { key, witness, constraints: None, symbols: None, points, external });
        };
        let witness = generator.map_or(WitnessSource::Supplied, WitnessSource::Generator);
        let constraints = Some(constraints).filter(|digest| *digest != key);
        Some(Self { key, witness, constraints, symbols, points, external })
    }

    /// The same circuit, for proofs with these programs. A prover program reads no prepared points.
    pub fn with(self, programs: Programs<'_>) -> Self {
        let witness = programs.witness.is_some();
        let prover = programs.prover.is_some();
        let points = self.points.filter(|_| !prover);
        Self { points, external: External { witness, prover }, ..self }
    }

    const fn generator(&self) -> Option<Digest> {
        match self.witness {
            WitnessSource::Generator(file) => Some(file),
            WitnessSource::Native(_) | WitnessSource::Supplied => None,
        }
    }

    /// Its files besides the key. Circuits can share some of them.
    pub fn files(&self) -> impl Iterator<Item = Digest> + use<> {
        [self.constraints, self.generator(), self.symbols, self.points].into_iter().flatten()
    }

    pub(crate) fn sources(&self, path: impl Fn(Digest) -> PathBuf) -> Sources {
        let [r1cs, wasm, sym] = [self.constraints, self.generator(), self.symbols]
            .map(|file| file.map(|digest| path(digest).into()));
        Sources { r1cs, wasm, sym, compiled: None }
    }

    /// The memory for loading a circuit whose key is a `.zkey`, and for one proof.
    pub fn memory(&self, path: impl Fn(Digest) -> PathBuf) -> Result<u64, LoadError> {
        let mut sources = self.sources(&path);
        let key = path(self.key);
        sources.wasm.take_if(|_| self.external.witness);
        match self.external.prover {
            true => memory_beside_program(&sources, &key),
            false => memory_of_files(&sources, &key, self.points.map(&path).as_deref()),
        }
    }

    pub fn shares_a_file_with(&self, other: &Self) -> bool {
        self.key == other.key
            || self.files().any(|file| other.files().any(|other_file| other_file == file))
    }
}

/// An input's JSON, witness, or reference to a file. Empty for an input of another form.
pub fn input_bytes(input: &CircuitInput) -> &[u8] {
    match input {
        CircuitInput::User(input) => &input.inputs,
        CircuitInput::MerklePoseidon(_) => &[],
    }
}
