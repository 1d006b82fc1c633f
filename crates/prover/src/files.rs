//! Where the files of a circuit are, and why one is refused.

use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use thiserror::Error;
use zkpnet_circom::{FormatError, Ptau, R1cs, R1csFile, Zkey};
use zkpnet_witness::{CodeCache, GeneratorError};

use zkpnet_groth16_core as groth16;

pub use crate::source::Reader;
use crate::source::Source;

/// Where the files of a circuit with an `.r1cs` are.
#[derive(Clone, Debug)]
#[expect(clippy::exhaustive_structs)]
pub struct CircuitPaths {
    pub constraints: PathBuf,
    pub generator: Option<PathBuf>,
    pub symbols: Option<PathBuf>,
}

/// The files that a circuit has besides its key.
#[derive(Clone, Debug, Default)]
#[expect(clippy::exhaustive_structs)]
pub struct Sources {
    pub r1cs: Option<Source>,
    pub wasm: Option<Source>,
    pub sym: Option<Source>,
    /// Where the `.wasm` may be found compiled.
    pub compiled: Option<Arc<CodeCache>>,
}

impl Sources {
    /// The files as the ledger names them. There, the key stands in for a missing `.r1cs`.
    pub fn from_stored(paths: CircuitPaths, key: Option<&Path>) -> Self {
        let has_r1cs = Some(paths.constraints.as_path()) != key;
        let all = Self::from(paths);
        Self { r1cs: all.r1cs.filter(|_| has_r1cs), ..all }
    }
}

impl From<CircuitPaths> for Sources {
    fn from(CircuitPaths { constraints, generator, symbols }: CircuitPaths) -> Self {
        let [r1cs, wasm, sym] =
            [Some(constraints), generator, symbols].map(|path| path.map(Source::from));
        Self { r1cs, wasm, sym, compiled: None }
    }
}

/// Why a file of a circuit is refused.
#[derive(Debug, Error)]
#[error("{file}: {reason}")]
#[expect(clippy::exhaustive_structs)]
pub struct FileRefused {
    /// `r1cs`, `wasm`, `sym`, `zkey` or `ptau`.
    pub file: &'static str,
    pub reason: String,
}

impl FileRefused {
    #[doc(hidden)]
    pub fn new(file: &'static str, reason: impl ToString) -> Self {
        Self { file, reason: reason.to_string() }
    }
}

/// Why a file of a circuit cannot be used, and whose fault that is.
#[derive(Debug, Error)]
#[error("{file}: {reason}")]
pub struct LoadError {
    /// The kind of file: `zkey`, `wasm`, `r1cs`, `sym` or `ptau`.
    pub file: &'static str,
    /// For people.
    pub reason: String,
    fault: Fault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    File,
    Forgeable,
    System,
    Limit,
    Unsupported,
}

#[doc(hidden)]
impl LoadError {
    pub fn new(file: &'static str, reason: impl ToString) -> Self {
        Self { file, reason: reason.to_string(), fault: Fault::File }
    }

    pub fn from_system(file: &'static str, reason: impl ToString) -> Self {
        Self { fault: Fault::System, ..Self::new(file, reason) }
    }

    pub(super) fn from_limit(reason: impl ToString) -> Self {
        Self { fault: Fault::Limit, ..Self::new("wasm", reason) }
    }

    /// Whether the generator might be loaded with other limits.
    pub fn is_of_limits(&self) -> bool {
        self.fault == Fault::Limit
    }

    fn unsupported(file: &'static str, reason: impl ToString) -> Self {
        Self { fault: Fault::Unsupported, ..Self::new(file, reason) }
    }

    /// Whether the file may be intact, but is of a kind that zkpnet cannot use.
    pub fn is_unsupported(&self) -> bool {
        self.fault == Fault::Unsupported
    }

    pub fn from_format(file: &'static str, error: &FormatError) -> Self {
        match error {
            FormatError::Io(_) => Self::from_system(file, error),
            FormatError::Unsupported(_) => Self::unsupported(file, error),
            FormatError::CutShort(_) => {
                Self::new(file, format!("is cut short ({error}): download or copy it again"))
            }
            FormatError::Malformed(_) => Self::new(file, error),
        }
    }

    pub fn from_key(error: &groth16::LoadError) -> Self {
        match error {
            groth16::LoadError::File(FormatError::Io(_)) | groth16::LoadError::Stopped => {
                Self::from_system("zkey", error)
            }
            groth16::LoadError::Constraints(error) => Self::from_format("r1cs", error),
            _ => Self::new("zkey", error).forgeable_if(error.is_forgeable()),
        }
    }

    pub(super) fn from_generator(error: &GeneratorError) -> Self {
        match error {
            GeneratorError::OtherSymbols(_) => Self::new("sym", error),
            _ if error.is_of_system() => Self::from_system("wasm", error),
            _ if error.is_of_limits() => Self::from_limit(error),
            GeneratorError::Unsupported(_) => Self::unsupported("wasm", error),
            _ => Self::new("wasm", error),
        }
    }

    pub fn forgeable_if(self, is_forgeable: bool) -> Self {
        Self { fault: if is_forgeable { Fault::Forgeable } else { self.fault }, ..self }
    }
}

impl LoadError {
    /// Whether the file could not be read, or this machine has failed. Its content may be right.
    pub fn is_of_system(&self) -> bool {
        self.fault == Fault::System
    }

    /// Whether anyone can forge proofs with the key. It may work as a test key.
    pub fn is_forgeable(&self) -> bool {
        self.fault == Fault::Forgeable
    }
}

impl From<LoadError> for FileRefused {
    fn from(LoadError { file, reason, .. }: LoadError) -> Self {
        Self { file, reason }
    }
}

pub fn open(kind: &'static str, path: impl Into<Source>) -> Result<Reader, LoadError> {
    path.into().open().map_err(|error| LoadError::from_system(kind, error))
}

pub fn open_key(path: impl Into<Source>) -> Result<Zkey<Reader>, LoadError> {
    Zkey::open(open("zkey", path)?).map_err(|error| LoadError::from_format("zkey", &error))
}

pub fn open_ptau(path: impl Into<Source>) -> Result<Ptau<Reader>, LoadError> {
    Ptau::open(open("ptau", path)?).map_err(|error| LoadError::from_format("ptau", &error))
}

pub fn open_r1cs(path: impl Into<Source>) -> Result<R1csFile<Reader>, LoadError> {
    R1csFile::open(open("r1cs", path)?).map_err(|error| LoadError::from_format("r1cs", &error))
}

pub fn read_r1cs(path: impl Into<Source>) -> Result<R1cs, LoadError> {
    R1cs::read(BufReader::new(open("r1cs", path)?))
        .map_err(|error| LoadError::from_format("r1cs", &error))
}

/// Reads the constraints.
///
/// # Errors
/// Fails if the file is damaged or has features that Groth16 does not have.
pub fn read_constraints(path: &Path) -> Result<R1cs, FileRefused> {
    Ok(read_r1cs(path)?)
}
