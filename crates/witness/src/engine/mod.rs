//! The interface of the WebAssembly engine that runs witness generators.
//!
//! An [`Engine`] compiles a [`Module`], and each run of that has a new [`Instance`]. The engine
//! enforces the limits and forwards calls in both directions. It need not know what they mean.

mod log;
#[cfg(any(test, target_arch = "wasm32"))]
mod memory;
mod runtime;

use std::sync::Arc;
use std::time::Duration;

#[cfg(any(test, target_arch = "wasm32"))]
pub use self::memory::ImportedMemory;
pub use self::runtime::Runtime;
pub use crate::abi::{Export, Import};
use crate::{CodeCache, GeneratorError, Limits, check, rewrite};

pub trait Engine: Sync {
    /// Compiles [`Code::rewritten`] if it can, and otherwise the original. First, the original must
    /// pass [`Code::check`] and the engine's validation, unless the cache has the module.
    fn compile(
        &self,
        code: &Code,
        timeout: Duration,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Box<dyn Module>, GeneratorError>;

    /// The host's time since any fixed moment.
    #[cfg(target_arch = "wasm32")]
    fn now(&self) -> Duration;
}

pub trait Module: Send + Sync {
    fn has_export(&self, name: &str) -> bool;

    fn has_import(&self, import: Import) -> bool;

    /// The size of the memory with which each instance begins.
    fn memory_bytes(&self) -> u64;

    /// Whether a trap only means that the module must be compiled.
    fn is_interpreted(&self) -> bool {
        false
    }

    /// Counts a witness. `false` if it is time to compile the module instead.
    fn admit_witness(&self) -> bool {
        true
    }

    /// Calls `work` once with a new instance, and then wipes that instance's memory. Each import
    /// leads to [`Runtime::respond`]. The runtime's lines reach `log` on the caller's thread.
    fn run(
        &self,
        runtime: Runtime,
        limits: Limits,
        log: Option<&mut dyn FnMut(&str)>,
        work: &mut (dyn FnMut(&mut dyn Instance) + Send),
    ) -> Result<(), GeneratorError>;
}

pub trait Instance {
    /// Whether the function exists with the right type.
    fn can_call(&self, function: Export) -> bool;

    /// Ignores surplus arguments, and returns 0 for a function without a result.
    fn call(&mut self, function: Export, arguments: [u32; 3]) -> Result<u32, Halt>;

    /// Calls [`Export::Witness`] for each value, and copies it from `shared`. Returns `false` if
    /// the engine leaves this to the caller.
    fn read_wires(&mut self, _shared: usize, _values: &mut [[u8; 32]]) -> Result<bool, Halt> {
        Ok(false)
    }

    fn memory_len(&self) -> usize;

    /// Returns `None` if the range is outside of the memory.
    fn read(&self, address: usize, bytes: &mut [u8]) -> Option<()>;

    /// Returns `None` if the range is outside of the memory.
    fn write(&mut self, address: usize, bytes: &[u8]) -> Option<()>;

    /// The whole memory, which saves calls. It is empty if the memory is in another address space.
    fn mapped_memory(&self) -> &[u8];

    fn runtime(&mut self) -> &mut Runtime;
}

/// A user's module, and the first form in which it may run.
#[derive(Clone, Hash)]
#[non_exhaustive]
pub struct Code {
    pub original: Arc<[u8]>,
    pub(crate) form: Form,
}

/// If a module cannot run in one of these forms, it takes the next.
#[derive(Clone, Copy, Hash, PartialEq, Eq)]
pub(crate) enum Form {
    /// Where there is no interpreter, a small circuit's first runs are unchanged instead.
    Interpreted,
    /// For a process that runs for long, and must be able to compile.
    BrieflyInterpreted,
    Rewritten,
    Unchanged,
    /// No other form follows, because the process may not run generated code.
    OnlyInterpreted,
}

impl Code {
    pub(crate) fn may_rewrite(&self) -> bool {
        self.form != Form::Unchanged
    }

    /// Refuses foreign imports, and modules that would take too long to compile.
    pub fn check(&self) -> Result<(), GeneratorError> {
        check::check(&self.original)
    }

    /// The faster form, if there is one. It needs wide arithmetic, except on `wasm32`.
    pub fn rewritten(&self) -> Option<Vec<u8>> {
        self.may_rewrite().then(|| rewrite::accelerate(&self.original))?
    }
}

/// Why a call did not return. The texts of traps come from the engine, and are only shown.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Halt {
    /// The runtime, a limit or a failure of the machine has ended the run.
    #[error(transparent)]
    Error(#[from] GeneratorError),
    #[error("its function `{0}` is missing or has another type")]
    NoFunction(&'static str),
    #[error("{}", crate::TOO_DEEP)]
    StackOverflow,
    #[error("{0}")]
    DivisionByZero(String),
    /// Any other trap. It has the address of an access outside of the memory, if that is known.
    #[error("{text}")]
    Trap { text: String, address: Option<usize> },
}

impl Halt {
    pub fn out_of_time(limit: Duration) -> Self {
        GeneratorError::Limit(format!("it ran for more than {limit:?}")).into()
    }

    pub fn out_of_memory(limit: usize) -> Self {
        GeneratorError::Limit(format!("it needs more than {} MiB of memory", limit >> 20)).into()
    }

    pub fn into_error(self) -> GeneratorError {
        match self {
            Self::Error(error) => error,
            Self::NoFunction(_) => GeneratorError::NotCircom(self.to_string()),
            Self::StackOverflow => GeneratorError::Limit(self.to_string()),
            Self::DivisionByZero(text) | Self::Trap { text, .. } => GeneratorError::Failed(text),
        }
    }
}

pub(crate) fn outside_of_memory() -> GeneratorError {
    GeneratorError::NotCircom("the place for field elements is outside of its memory".into())
}
