//! Runs the witness generators that circom makes: WebAssembly modules that compute the value of
//! every wire from the inputs. The witness graphs of iden3's circom-witnesscalc are accepted
//! wherever a module is. They have no assertions, so they also give witnesses for wrong inputs.
//!
//! To make proofs, use the crate `zkpnet-prover`, which calls this one. For witnesses alone, start
//! with [`Generator::compile`] and [`Generator::witness_of`].
//!
//! A module comes from a stranger. It runs in a sandbox that gives it nothing but memory, and
//! each run is limited in time, memory, stack and output.
//!
//! What is wiped after a run: the whole memory of the module, and the buffers of this crate. The
//! module's code also keeps parts of values in processor registers and on its stack. Each run has a
//! thread of its own, whose stack goes back to the operating system when the run ends, but is not
//! overwritten before. A graph runs on the caller's thread.
//!
//! The sandbox is wasmtime, or an interpreter in safe Rust. On `wasm32` this crate has no engine,
//! so compiling fails with [`GeneratorError::System`] unless a binding has supplied one.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

#[doc(hidden)]
mod abi;
mod check;
// zkpnet's bindings can implement this. It is no public interface.
#[doc(hidden)]
pub mod engine;
mod graph;
mod layout;
mod numbers;
mod platform;
mod rewrite;
mod run;
mod sandbox;
mod stop;
mod table;

use std::io::{Cursor, Read, Seek};
use std::sync::Arc;
use std::time::Duration;

use zkpnet_circom::{Curve, InputError, InputTable, Inputs, Schema, Witness};

use self::engine::{Code, Form};
use self::graph::Graph;
pub use self::graph::{is_graph, memory_of_graph};
pub use self::platform::*;
use self::run::Runner;
use self::sandbox::Sandbox;
pub use self::stop::stoppable;

/// Whether modules run in a JavaScript host's engine.
const IS_HOSTED: bool = cfg!(target_arch = "wasm32");

/// How much a module can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Limits {
    /// The size of a module in bytes. Compiling it takes up to 700 times as much memory, if all of
    /// its code is one function with many branches, and usually far less.
    pub module: usize,
    /// How long a caller waits until a module is compiled.
    pub compilation: Duration,
    /// How long one run takes. Compiled code is charged only its CPU time.
    pub time: Duration,
    /// The memory of one run in bytes. WebAssembly itself allows 4 GiB. A graph's nodes, constants
    /// and names count, too.
    pub memory: usize,
    /// The wires of a witness, each of which has 32 bytes.
    pub wires: u32,
}

impl Default for Limits {
    /// Enough for a witness generator of 14 MB, as that of zkEmail, with 2.6 million constraints.
    fn default() -> Self {
        Self {
            module: 32 << 20,
            compilation: Duration::from_secs(300),
            time: Duration::from_secs(120),
            memory: 2 << 30,
            wires: 1 << 24,
        }
    }
}

/// Why there is no witness. No message contains an input or another value of the witness.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum GeneratorError {
    /// The inputs do not satisfy the circuit.
    #[error("the inputs do not satisfy the circuit: an assertion failed{}", locations(.0))]
    Assertion(Vec<Place>),
    /// The inputs fail one of the checks that circom adds with `--sanity_check 3`.
    #[error("the inputs do not satisfy the circuit: {0}{locations}", locations = locations(.1))]
    SanityCheck(Violation, Vec<Place>),
    /// The generator has no input with this name.
    #[error("the witness generator has no input `{0}`")]
    UnknownInput(String),
    /// An input has another number of values.
    #[error("the witness generator does not accept {given} values for the input `{name}`")]
    WrongLength {
        /// The input.
        name: String,
        /// How many values were given.
        given: usize,
    },
    /// Not all inputs were given.
    #[error("{given} input values are given, and the witness generator needs {expected}")]
    MissingInputs {
        /// How many values were given.
        given: u32,
        /// How many are needed.
        expected: u32,
    },
    /// The inputs are for another curve.
    #[error("the witness generator is for {generator}, and the inputs are for {inputs}")]
    OtherCurve {
        /// The curve of the generator.
        generator: Curve,
        /// The curve of the inputs.
        inputs: Curve,
    },
    /// The module is not one that circom made, or it is damaged.
    #[error("this is no witness generator of circom 2: {0}")]
    NotCircom(String),
    /// The module may be intact, and another program may be able to run it.
    #[error("this is no witness generator of circom 2: {0}")]
    Unsupported(&'static str),
    /// The module wants more than circom's modules do.
    #[error(
        "the module imports `{0}`, which no witness generator of circom does; it is not run, \
         because it may not come from circom"
    )]
    ForeignImport(String),
    /// A limit was reached.
    #[error("the witness generator was stopped: {0}")]
    Limit(String),
    /// The generator ended in another way than with a witness.
    #[error("the witness generator failed: {0}")]
    Failed(String),
    /// The values made the generator trap, or divide by zero.
    #[error("the witness generator failed: with these inputs, the circuit {0}")]
    FailedOnInputs(String),
    /// The client's JSON does not fit the generator's inputs.
    #[error(transparent)]
    Inputs(#[from] InputError),
    /// The names of a `.sym` file are not those of the generator.
    #[error("the .sym file is of another circuit than the witness generator: {0}")]
    OtherSymbols(String),
    /// The generator does not show which inputs are the public signals.
    #[error("the public inputs of the witness generator cannot be found: {0}")]
    NoLayout(String),
    /// The machine failed. The module and the inputs may be right.
    #[error(
        "this machine cannot run the witness generator, and the file is not at fault: {0}{hint}",
        hint = SYSTEM_HINT
    )]
    System(String),
    /// The file is a witness graph that is damaged, or of an unknown kind.
    #[error("the witness graph cannot be used: {0}")]
    Graph(String),
    /// The caller did not want the witness any more.
    #[error("the witness was given up")]
    Stopped,
}

/// The reason for the only [`GeneratorError::Limit`] that no caller can raise.
const TOO_DEEP: &str = "its functions call each other too deeply";

impl GeneratorError {
    fn needs_compiler() -> Self {
        Self::Limit(
            "compiling is turned off, and the interpreter gives up on a trap, at a limit, and on \
             code that circom does not write"
                .into(),
        )
    }

    /// Whether the machine failed, and neither the module nor the inputs.
    #[must_use]
    pub const fn is_of_system(&self) -> bool {
        matches!(self, Self::System(_))
    }

    /// Whether other [`Limits`] might give a witness.
    #[doc(hidden)]
    #[must_use]
    pub fn is_of_limits(&self) -> bool {
        matches!(self, Self::Limit(reason) if reason != TOO_DEEP)
    }

    /// Whether the inputs caused this. Other inputs may work, and these fail on every machine.
    #[must_use]
    pub fn is_of_inputs(&self) -> bool {
        matches!(
            self,
            Self::Assertion(_)
                | Self::SanityCheck(..)
                | Self::UnknownInput(_)
                | Self::WrongLength { .. }
                | Self::MissingInputs { .. }
                | Self::FailedOnInputs(_)
                | Self::Inputs(_)
        )
    }
}

/// What one of circom's sanity checks has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Violation {
    /// An index is negative, or beyond the end of its array.
    #[error("an index is out of bounds")]
    IndexOutOfBounds,
    /// The right operand of `/`, `\` or `%` is zero.
    #[error("a divisor is zero")]
    DivisionByZero,
    /// An index does not fit into 32 bits. For a positive one, circom reports only the callers.
    #[error("an index is far out of bounds")]
    IndexOverflow,
}

/// Where an assertion or a sanity check failed, as circom reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Place {
    /// The template or function, with the number that circom gives to each of its instances.
    pub template: String,
    /// The line in its source file.
    pub line: u32,
    /// Whether [`Self::template`] names a function.
    pub is_function: bool,
}

impl Place {
    /// circom's word for it: `template` or `function`.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        if self.is_function { "function" } else { "template" }
    }
}

fn locations(locations: &[Place]) -> String {
    let text = |location: &Place| {
        format!(" in {} {} line {}", location.kind(), location.template, location.line)
    };
    locations.iter().map(text).collect::<Vec<_>>().join(", called")
}

/// A compiled witness generator. Threads can share it: each run has memory of its own.
pub struct Generator {
    kind: Kind,
    limits: Limits,
    curve: Curve,
    wires: u32,
    /// The number of all input values.
    values: u32,
    /// The module's table of inputs. A module that circom did not make may keep none.
    table: Option<InputTable>,
}

enum Kind {
    Module(Runner),
    Graph(Box<Graph>),
}

impl Generator {
    /// Compiles a module, which takes seconds if it is large, and checks that it is a witness
    /// generator of circom 2. Keep the result as long as its circuit is in use.
    ///
    /// A compilation cannot be interrupted. If it takes too long, this function returns, and the
    /// compilation ends in the background. Modules that would take much more time than others of
    /// their size are refused before. Only one module is compiled at a time, which bounds the
    /// memory.
    ///
    /// # Errors
    /// Fails if the module is none of circom's, or exceeds a limit.
    pub fn compile(wasm: &[u8], limits: Limits) -> Result<Generator, GeneratorError> {
        Self::compile_with(wasm, limits, None)
    }

    /// As [`Self::compile`]. The code comes from the cache if that has it, and is stored there
    /// otherwise.
    ///
    /// # Errors
    /// As [`Self::compile`]. A cache that fails is only ignored.
    pub fn compile_with(
        wasm: &[u8],
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Generator, GeneratorError> {
        Self::new(wasm, Form::Rewritten, limits, cache)
    }

    /// As [`Self::compile_with`], with a quicker first witness. Unless the circuit is large, its
    /// module is interpreted until that has taken about as long as compiling it would. The call
    /// that reaches this point compiles it. The witnesses are the same.
    ///
    /// # Errors
    /// As [`Self::compile_with`]. A later compilation reports its errors to the call that needs it.
    pub fn compile_lazily(
        wasm: &[u8],
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Generator, GeneratorError> {
        Self::new(wasm, Form::Interpreted, limits, cache)
    }

    /// As [`Self::compile_lazily`], for a service. Loading compiles only a very large circuit, so a
    /// module that computes no witness stays uncompiled. At most 16 witnesses are interpreted.
    ///
    /// # Errors
    /// As [`Self::compile_lazily`], and if this process may not run generated code.
    pub fn compile_on_demand(
        wasm: &[u8],
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Generator, GeneratorError> {
        Self::new(wasm, Form::BrieflyInterpreted, limits, cache)
    }

    /// Makes no machine code. A run fails wherever the interpreter gives up.
    ///
    /// # Errors
    /// As [`Self::compile`], and if the module has code that circom does not write.
    pub fn interpret(wasm: &[u8], limits: Limits) -> Result<Generator, GeneratorError> {
        Self::new(wasm, Form::OnlyInterpreted, limits, None)
    }

    /// As [`Self::compile_with`], without the rewrites that make circom's modules faster. The
    /// witnesses are the same.
    ///
    /// # Errors
    /// As [`Self::compile_with`].
    pub fn compile_unchanged(
        wasm: &[u8],
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Generator, GeneratorError> {
        Self::new(wasm, Form::Unchanged, limits, cache)
    }

    fn new(
        wasm: &[u8],
        form: Form,
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Generator, GeneratorError> {
        if wasm.len() > limits.module {
            let size = wasm.len();
            let most = limits.module;
            return Err(GeneratorError::Limit(format!(
                "its module has {size} bytes, and {most} are allowed"
            )));
        }
        if is_graph(wasm) {
            return Ok(Self::from_graph(Graph::read(Cursor::new(wasm), limits, true)?, limits));
        }
        let runner = Runner::new(Code { original: wasm.into(), form }, limits, cache)?;
        // The module only has to return constants, so a short limit is enough.
        let brief = Limits { time: limits.time.min(DESCRIPTION), ..limits };
        let ((curve, wires), (values, table)) = runner.run(brief, None, |sandbox| {
            Ok((sandbox.describe(limits.wires)?, table::read(sandbox)?))
        })?;
        Ok(Generator { kind: Kind::Module(runner), limits, curve, wires, values, table })
    }

    fn from_graph(graph: Graph, limits: Limits) -> Generator {
        Generator {
            limits,
            curve: graph.curve,
            wires: graph.wires,
            values: graph.table.values(),
            table: Some(graph.table.clone()),
            kind: Kind::Graph(Box::new(graph)),
        }
    }

    /// Checks a witness graph in little memory. The result describes the circuit, and computes no
    /// witness.
    pub fn outline_of_graph(
        file: impl Read + Seek,
        limits: Limits,
    ) -> Result<Generator, GeneratorError> {
        Ok(Self::from_graph(Graph::read(file, limits, false)?, limits))
    }

    /// Whether this is a witness graph, which checks no assertions.
    #[must_use]
    pub const fn is_graph(&self) -> bool {
        matches!(self.kind, Kind::Graph(_))
    }

    fn runner(&self) -> Option<&Runner> {
        match &self.kind {
            Kind::Module(runner) => Some(runner),
            Kind::Graph(_) => None,
        }
    }

    fn graph(&self) -> Option<&Graph> {
        match &self.kind {
            Kind::Module(_) => None,
            Kind::Graph(graph) => Some(graph),
        }
    }

    /// The curve of the circuit.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.curve
    }

    /// How many wires a witness has, with the constant 1.
    #[must_use]
    pub const fn wires(&self) -> u32 {
        self.wires
    }

    /// The memory with which each run begins, in bytes. It may grow up to its limit.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        match &self.kind {
            Kind::Module(runner) => runner.first.module.memory_bytes(),
            Kind::Graph(graph) => graph.memory_bytes(),
        }
    }

    /// The memory that a graph takes between its runs. 0 for a module.
    #[must_use]
    pub fn graph_bytes(&self) -> u64 {
        self.graph().map_or(0, |graph| graph.kept_bytes)
    }

    /// The module's size, as long as a later run may have to compile it.
    #[must_use]
    pub fn uncompiled_bytes(&self) -> Option<u64> {
        self.runner()?.uncompiled_bytes()
    }

    /// The number of all input values, public and private. Every generator that compiles has one.
    #[must_use]
    pub const fn input_values(&self) -> Option<u32> {
        Some(self.values)
    }

    /// Computes the witness from a client's JSON, in the forms that [`Inputs::parse`] lists. It is
    /// not checked against the constraints.
    ///
    /// The generator decides which inputs exist, and `schema` only improves the messages. `log`
    /// gets each line of circom's `log()`, which can show secret values.
    ///
    /// # Errors
    /// Fails if the inputs do not fit or satisfy the circuit, or if the module does not work.
    pub fn witness_of(
        &self,
        json: &str,
        schema: Option<&Schema>,
        log: Option<&mut (dyn FnMut(&str) + Send)>,
    ) -> Result<Witness, GeneratorError> {
        self.compute(&self.inputs_of(json, schema)?, Some(json), log)
    }

    /// Reads a client's JSON as [`Self::witness_of`] does, and computes nothing.
    ///
    /// # Errors
    /// Fails if the inputs do not fit, or if the module does not work.
    pub fn inputs_of(&self, json: &str, schema: Option<&Schema>) -> Result<Inputs, GeneratorError> {
        let schema = schema.or(self.graph().map(|graph| &graph.names));
        Ok(match &self.table {
            Some(table) => table.read(json, schema, self.curve)?,
            None => {
                let mut hashes = InputTable::hashes_with_outer_in(json)?;
                hashes.extend(schema.into_iter().flat_map(table::hashes));
                let table = self.run(|sandbox| table::ask(sandbox, hashes.clone(), self.values))?;
                table.read(json, schema, self.curve)?
            }
        })
    }

    /// Computes the witness. It is not checked against the constraints.
    ///
    /// # Errors
    /// Fails if the inputs do not satisfy the circuit, or if the module does not work.
    pub fn witness(&self, inputs: &Inputs) -> Result<Witness, GeneratorError> {
        let generator = self.curve;
        let inputs_curve = inputs.curve();
        if generator != inputs_curve {
            return Err(GeneratorError::OtherCurve { generator, inputs: inputs_curve });
        }
        self.compute(inputs, None, None)
    }

    fn compute(
        &self,
        inputs: &Inputs,
        json: Option<&str>,
        log: Option<&mut (dyn FnMut(&str) + Send)>,
    ) -> Result<Witness, GeneratorError> {
        self.runner().map_or(Ok(()), |runner| runner.compile_if_due(self.limits))?;
        let values = match &self.kind {
            Kind::Graph(graph) => graph.run(inputs, self.limits)?,
            Kind::Module(runner) => runner.run(self.limits, log, |sandbox| {
                // Only code without guards can see which input came last.
                let order = json.filter(|_| !sandbox.is_rewritten()).map(InputTable::hashes_in);
                let order = order.transpose()?.unwrap_or_default();
                sandbox.set(inputs, &order, self.table.as_ref(), self.values)?;
                sandbox.values(self.wires)
            })?,
        };
        Witness::new(self.curve, values)
            .map_err(|error| GeneratorError::Failed(format!("its witness {error}")))
    }

    fn run<T: Send>(
        &self,
        work: impl Fn(&mut Sandbox<'_>) -> Result<T, GeneratorError> + Sync,
    ) -> Result<T, GeneratorError> {
        let no_module = || GeneratorError::Failed("it has no module".to_owned());
        self.runner().ok_or_else(no_module)?.run(self.limits, None, work)
    }
}

impl std::fmt::Debug for Generator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Generator({}, {} wires)", self.curve, self.wires)
    }
}

/// How long a module can take to say what it is.
const DESCRIPTION: Duration = Duration::from_secs(10);
