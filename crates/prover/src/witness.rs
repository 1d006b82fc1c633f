//! Checks that the files of a circuit belong together, and turns a client's inputs into a witness.

use std::io::{BufReader, ErrorKind, Read as _, Seek as _};
use std::sync::Arc;
use std::time::Duration;

use zeroize::Zeroizing;
use zkpnet_circom::{
    Artifact, Curve, CurveMismatch, InputLayout, Inputs, R1cs, R1csHeader, Schema, Shape, Symbols,
    Witness, ZkeyHeader,
};
use zkpnet_witness::{CodeCache, Generator, GeneratorError, Limits, is_graph};

use super::description::{Description, Details, Given, WitnessError};
use super::environment::{NO_COMPILE, is_set};
use super::files::{
    CircuitPaths, FileRefused, LoadError, Sources, open, open_key, open_r1cs, read_r1cs,
};
use super::input_names::{Expected, InputNames, read_wires};
use super::outline::outline;
use super::platform::{self, BuiltIn};
use super::source::{Reader, Source};
use zkpnet_groth16_core::{ProveError, check_witness};

/// What a witness generator may use by default. Compiling takes up to 5 µs for each byte.
pub const GENERATOR_LIMITS: Limits = Limits {
    module: 256 << 20,
    compilation: Duration::from_secs(30 * 60),
    time: Duration::from_secs(120),
    memory: 2 << 30,
    wires: 1 << 24,
};
/// The largest generator that a coordinator compiles. Of larger ones, it compiles the outline.
pub const COMPILED_BYTES_MAX: u64 = 8 << 20;
/// How long a coordinator waits for that.
const INSPECTION_TIME: Duration = Duration::from_secs(300);

/// Receives the lines of circom's `log()`. They can contain secrets, so no service reads them.
pub type Log<'a> = Option<&'a mut (dyn FnMut(&str) + Send)>;

#[allow(clippy::large_enum_variant, reason = "a circuit has one, and its size varies by system")]
pub(super) enum WitnessGenerator {
    Circom(Generator),
    BuiltIn(BuiltIn),
}

/// The sizes on which all files of a circuit must agree.
#[derive(Clone, Copy)]
struct Sizes {
    curve: Curve,
    wires: u32,
    public_signals: u32,
    /// How many of the public signals are outputs. A key does not tell.
    outputs: Option<u32>,
    /// The file that has them, for messages.
    source: Artifact,
}

/// Turns a client's inputs into a witness.
pub struct WitnessCalculator {
    details: Details,
    generator: Option<WitnessGenerator>,
    sources: Sources,
    sizes: Sizes,
    /// Set if a program computes the witnesses. The generator may then be only an outline.
    for_program: Option<ProgramInputs>,
}

/// What is needed to check the inputs for a witness program, and to find them in its witness.
struct ProgramInputs {
    /// `None` if the generator reads the inputs.
    names: Option<InputNames>,
    wires: Vec<u32>,
}

impl WitnessCalculator {
    /// Reads the files of a circuit, and checks that they belong together. Also returns the
    /// constraints, which the witness calculator does not keep.
    ///
    /// # Errors
    /// Names the file that cannot be used.
    pub fn load(paths: CircuitPaths, limits: Limits) -> Result<(Self, R1cs), FileRefused> {
        let r1cs = read_r1cs(&paths.constraints)?;
        let compile = |path: &Source| load_generator(path, limits, None, false);
        Ok((Self::with_header(paths.into(), Some(r1cs.header()), None, compile)?, r1cs))
    }

    /// As [`Self::open`], and leaves the constraints in their file.
    pub(super) fn without_constraints(
        sources: Sources,
        key: &Source,
        limits: Limits,
        is_lazy: bool,
    ) -> Result<Self, LoadError> {
        let header = header_of(&sources)?;
        let cache = sources.compiled.clone();
        Self::with_header(sources, header, Some(key), |path| {
            load_generator(path, limits, cache.as_ref(), is_lazy)
        })
    }

    /// Takes only finished witnesses.
    pub(super) fn from_key(header: &ZkeyHeader) -> Self {
        Self::with_sizes(Sizes::from_key(header))
    }

    /// As [`Self::from_key`], for a loaded key.
    #[cfg(not(target_arch = "wasm32"))]
    pub(super) fn from_prover(prover: &zkpnet_groth16_core::Prover) -> Self {
        let mut calculator = Self::with_sizes(Sizes {
            curve: prover.curve(),
            wires: prover.shape().wires as u32,
            public_signals: prover.verifier().public_signals() as u32,
            outputs: None,
            source: Artifact::Key,
        });
        calculator.set_constraints(prover.constraints());
        calculator
    }

    fn with_sizes(sizes: Sizes) -> Self {
        let description = Description::new(sizes.curve, 0, sizes.public_signals, None);
        let details = Details { wires: Some(sizes.wires), ..description.into() };
        Self { details, generator: None, sources: Sources::default(), sizes, for_program: None }
    }

    pub(super) fn check_fit(&self, generator: &WitnessGenerator) -> Result<(), LoadError> {
        generator.check_fit(self.sizes, None)
    }

    /// As [`Self::without_constraints`]. With a witness program, the generator only has to describe
    /// the inputs.
    pub(crate) fn for_program(
        sources: Sources,
        key: &Source,
        limits: Limits,
    ) -> Result<Self, LoadError> {
        let header = header_of(&sources)?;
        let cache = sources.compiled.clone();
        let compile = |path: &Source| match open_generator(path, limits)? {
            (_, ..=COMPILED_BYTES_MAX) => compile(path, limits, cache.as_ref()),
            (file, length) => compile_outline(file, length, limits),
        };
        let mut calculator = Self::with_header(sources, header, Some(key), compile)?;
        // A built-in generator takes forms of inputs that no program knows.
        if !matches!(calculator.generator, Some(WitnessGenerator::BuiltIn(_))) {
            calculator.details = calculator.details()?;
            calculator.for_program = match calculator.program_inputs() {
                Err(refusal) if refusal.is_of_system() => return Err(refusal),
                // Finished witnesses work without these names.
                read => read.ok(),
            };
        }
        Ok(calculator)
    }

    fn program_inputs(&self) -> Result<ProgramInputs, LoadError> {
        let (Some(sym), Some(schema)) = (&self.sources.sym, &self.description().schema) else {
            let names = self.generator.is_none().then_some(InputNames::Unknown);
            return Ok(ProgramInputs { names, wires: Vec::new() });
        };
        let names = match &self.generator {
            None if !self.has_constraints() => {
                Some(InputNames::from_main(sym, self.description())?)
            }
            Some(_) if schema.inputs.iter().any(|input| input.is_rest()) => None,
            _ => Some(InputNames::Listed(schema.clone())),
        };
        Ok(ProgramInputs { names, wires: read_wires(sym)? })
    }

    pub(super) fn read_constraints(&self) -> Result<Option<R1cs>, LoadError> {
        self.sources.r1cs.as_ref().map(read_r1cs).transpose()
    }

    /// As [`Self::open`], without reading the constraints. `r1cs` is the header of their file.
    fn with_header(
        mut sources: Sources,
        r1cs: Option<R1csHeader>,
        key: Option<&Source>,
        compile: impl FnOnce(&Source) -> Result<WitnessGenerator, LoadError>,
    ) -> Result<Self, LoadError> {
        let sizes = match (&r1cs, key) {
            (Some(r1cs), _) => Sizes::from_r1cs(r1cs),
            (None, Some(key)) => Sizes::from_key(open_key(key)?.header()),
            (None, None) => return Err(LoadError::new("zkey", "is missing")),
        };
        // The generator comes first, because its refusal names a compiler that is too old.
        let generator = sources.wasm.take().as_ref().map(compile).transpose()?;
        if let Some(generator) = &generator {
            generator.check_fit(sizes, r1cs.zip(sources.r1cs.as_ref()))?;
        }
        let circom = generator.as_ref().and_then(WitnessGenerator::circom);
        let symbols = sources.sym.as_ref().map(|path| read_symbols(path, sizes, r1cs, circom));
        let symbols = symbols.transpose()?;
        let constraints = r1cs.map_or(0, |r1cs| r1cs.constraints as usize);
        let mut description =
            Description::new(sizes.curve, constraints, sizes.public_signals, symbols);
        // A stored circuit may never have had this comparison, so every load makes it.
        let layout = match (circom, &description.schema) {
            (Some(generator), Some(schema)) => layout_by_names(generator, sizes, schema)?,
            (Some(graph), None) if graph.is_graph() => {
                let layout = layout(graph, sizes).ok();
                let names = |layout| graph.schema(layout, sizes.public_signals);
                description.schema = layout.as_ref().and_then(names);
                layout
            }
            _ => None,
        };
        let details = Details { wires: Some(sizes.wires), layout, ..description.into() };
        Ok(Self { details, generator, sources, sizes, for_program: None })
    }

    #[must_use]
    pub const fn description(&self) -> &Description {
        &self.details.description
    }

    pub(super) const fn set_constraints(&mut self, count: usize) {
        self.details.description.constraints = count as u32;
    }

    /// Computes the witness from inputs in JSON, or reads a finished witness. It is not checked
    /// against the constraints.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn witness(&self, inputs: &[u8]) -> Result<Witness, WitnessError> {
        self.witness_logged(inputs, None)
    }

    pub(super) fn witness_logged(
        &self,
        inputs: &[u8],
        log: Log<'_>,
    ) -> Result<Witness, WitnessError> {
        match (Given::read(inputs)?, &self.generator) {
            (Given::Witness(witness), _) => Ok(witness),
            (Given::Json(text), Some(generator)) => {
                generator.witness(&text, self.description().schema.as_ref(), log)
            }
            (Given::Json(_), None) => Err(WitnessError::NoGenerator),
        }
    }

    /// A shorter form of the inputs, if there is one.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn reduced(&self, inputs: &[u8]) -> Result<Option<Zeroizing<String>>, WitnessError> {
        let Some(WitnessGenerator::BuiltIn(circuit)) = &self.generator else { return Ok(None) };
        let Some(text) = Given::json(inputs) else { return Ok(None) };
        Ok(circuit.reduced(&text)?)
    }

    /// Checks a witness against the constraints.
    ///
    /// # Errors
    /// Names the first constraint that the witness breaks.
    pub fn check(&self, r1cs: &R1cs, witness: &Witness) -> Result<(), WitnessError> {
        check_witness(r1cs, witness).map_err(|error| self.explain(&error, witness, Some(r1cs)))
    }

    pub(super) const fn has_constraints(&self) -> bool {
        self.sources.r1cs.is_some()
    }

    /// Describes why a witness was refused. Reads the constraints again if `r1cs` is `None`.
    pub(super) fn explain(
        &self,
        error: &ProveError,
        witness: &Witness,
        r1cs: Option<&R1cs>,
    ) -> WitnessError {
        let ProveError::Unsatisfied { constraint } = error else {
            let compared = self.sizes.check_curve(Artifact::Witness, witness.curve());
            return compared.err().map_or(WitnessError::OtherCircuit, WitnessError::from);
        };
        let named = self.sources.sym.as_ref().and_then(|path| {
            let symbols = BufReader::new(open("sym", path).ok()?);
            match r1cs {
                Some(r1cs) => r1cs.explain(*constraint, symbols).ok(),
                None => {
                    read_r1cs(self.sources.r1cs.as_ref()?).ok()?.explain(*constraint, symbols).ok()
                }
            }
        });
        WitnessError::Unsatisfied(named.unwrap_or_else(|| format!("constraint {constraint}")))
    }
}

/// For the service and the bindings. It is no part of the public interface.
#[doc(hidden)]
impl WitnessCalculator {
    /// As [`Self::load`]. Without an `.r1cs`, the key has the circuit's sizes, and the description
    /// lacks the number of constraints.
    pub fn open(
        sources: Sources,
        key: Option<&Source>,
        limits: Limits,
    ) -> Result<(Self, Option<R1cs>), LoadError> {
        let r1cs = sources.r1cs.as_ref().map(read_r1cs).transpose()?;
        let cache = sources.compiled.clone();
        let compile = |path: &Source| compile(path, limits, cache.as_ref());
        Ok((Self::with_header(sources, r1cs.as_ref().map(R1cs::header), key, compile)?, r1cs))
    }

    /// As [`Self::open`], and reads only the header of the constraints.
    pub fn for_inputs(
        sources: Sources,
        key: Option<&Source>,
        limits: Limits,
    ) -> Result<Self, LoadError> {
        let header = header_of(&sources)?;
        let cache = sources.compiled.clone();
        Self::with_header(sources, header, key, |path| compile(path, limits, cache.as_ref()))
    }

    /// Checks the inputs for a witness program. Also returns what its witness must contain. `None`
    /// if no program is to run.
    pub fn inputs_for_program(
        &self,
        inputs: &[u8],
    ) -> Result<Option<(Inputs, Expected)>, WitnessError> {
        let (Some(known), Some(text)) = (&self.for_program, Given::json(inputs)) else {
            return Ok(None);
        };
        let description = self.description();
        if let Some(names) = &known.names {
            let (first, inputs) = names.read(&text, description.curve)?;
            let expected =
                Expected::on_wires(&inputs, known.wires.get(first..).unwrap_or_default());
            return Ok(Some((inputs, expected)));
        }
        let generator = self.generator.as_ref().and_then(WitnessGenerator::circom);
        let generator = generator.ok_or(WitnessError::NoGenerator)?;
        let public = self.details.public_inputs(inputs, true)?;
        let inputs = generator.inputs_of(&text, description.schema.as_ref())?;
        let indices = match generator.inputs_on_wires(&inputs, description.public_signals) {
            // The names of such a generator were taken on trust, and bind the public inputs.
            Err(GeneratorError::NoLayout(_)) => Vec::new(),
            indices => indices?,
        };
        let expected = Expected::located(&public, description.public_signals, &inputs, &indices);
        Ok(Some((inputs, expected)))
    }

    pub const fn wires(&self) -> u32 {
        self.sizes.wires
    }

    /// The public signals of a witness, if it has the circuit's curve and size.
    pub fn signals<'w>(&self, witness: &'w Witness) -> Result<&'w [[u8; 32]], WitnessError> {
        self.details.signals(witness)
    }

    /// The field of the inputs, if circom's generator reads them. A built-in one has other forms.
    pub fn input_field(&self) -> Option<Curve> {
        self.generator.as_ref()?.circom().map(Generator::curve)
    }

    /// Whether a file tells which signals are inputs.
    pub const fn knows_its_inputs(&self) -> bool {
        (self.has_constraints() && self.sources.sym.is_some()) || self.generator.is_some()
    }

    /// Checks that the files belong together, and returns what the ledger stores about them. The
    /// memory does not depend on their sizes. `r1cs` is the header of the constraints.
    pub fn inspect(
        sources: Sources,
        r1cs: Option<R1csHeader>,
        key: Option<&Source>,
        limits: Limits,
    ) -> Result<Details, LoadError> {
        let limits = Limits { compilation: INSPECTION_TIME, ..limits };
        let cache = sources.compiled.clone();
        let calculator = Self::with_header(sources, r1cs, key, |path| {
            let (file, length) = open_generator(path, limits)?;
            match length <= COMPILED_BYTES_MAX {
                true => compile(path, limits, cache.as_ref()),
                false => compile_outline(file, length, limits),
            }
        })?;
        calculator.details()
    }

    /// What the ledger stores about the circuit. This asks the generator for the positions of the
    /// public inputs.
    pub fn details(&self) -> Result<Details, LoadError> {
        let schema = &self.description().schema;
        let circom = self.generator.as_ref().and_then(WitnessGenerator::circom);
        let layout = match (circom, schema) {
            (Some(generator), None) => Some(layout(generator, self.sizes)?),
            _ => self.details.layout.clone(),
        };
        if layout
            .as_ref()
            .zip(self.sizes.outputs)
            .is_some_and(|(layout, count)| layout.outputs() != count)
        {
            return Err(self.sizes.refuse_generator());
        }
        Ok(Details { layout, ..self.details.clone() })
    }

    /// The memory that a witness graph takes between its runs.
    pub fn graph_bytes(&self) -> u64 {
        self.generator.as_ref().and_then(WitnessGenerator::circom).map_or(0, Generator::graph_bytes)
    }

    /// The memory of one run of the generator, with its witness.
    pub fn run_bytes(&self) -> u64 {
        let circom = self.generator.as_ref().and_then(WitnessGenerator::circom);
        circom.map_or(0, |generator| generator.memory_bytes() + 32 * u64::from(generator.wires()))
    }
}

impl Sizes {
    fn from_r1cs(r1cs: &R1csHeader) -> Self {
        let curve = r1cs.curve;
        let wires = r1cs.wires;
        let public_signals = r1cs.public_signals();
        Self {
            curve,
            wires,
            public_signals,
            outputs: Some(r1cs.public_outputs),
            source: Artifact::Constraints,
        }
    }

    const fn from_key(header: &ZkeyHeader) -> Self {
        let curve = header.curve;
        let wires = header.wires;
        let public_signals = header.public_signals;
        Self { curve, wires, public_signals, outputs: None, source: Artifact::Key }
    }

    fn source_name(self) -> &'static str {
        if self.source == Artifact::Key { "key" } else { "constraints" }
    }

    fn check_curve(self, file: Artifact, curve: Curve) -> Result<(), CurveMismatch> {
        CurveMismatch::check((file, curve), (self.source, self.curve))
    }

    fn check_wires(self, generator: &Generator) -> Result<(), LoadError> {
        let wires = self.wires;
        let source = self.source_name();
        if generator.wires() == wires {
            return Ok(());
        }
        let remedy = match generator.is_graph() {
            true => {
                "circom simplifies with --O1 by default, and build-circuit with --O2: build the \
                 graph from the same source and with the same level, such as `build-circuit --O1`"
            }
            false => "one of them is stale, or was compiled with another of --O0, --O1 and --O2",
        };
        let own = generator.wires();
        let reason = format!(
            "is for another circuit than the {source}: it has {own} wires, and the {source} \
             {wires}; {remedy}"
        );
        Err(LoadError::new("wasm", reason))
    }

    fn refuse_generator(self) -> LoadError {
        let source = self.source_name();
        LoadError::new(
            "wasm",
            format!("is for another circuit than the {source}; one of them is stale"),
        )
    }
}

impl WitnessGenerator {
    pub(super) const fn circom(&self) -> Option<&Generator> {
        match self {
            Self::Circom(generator) => Some(generator),
            Self::BuiltIn(_) => None,
        }
    }

    fn curve(&self) -> Curve {
        self.circom().map_or(Curve::Bls12_381, Generator::curve)
    }

    fn check_fit(
        &self,
        sizes: Sizes,
        r1cs: Option<(R1csHeader, &Source)>,
    ) -> Result<(), LoadError> {
        let compared = sizes.check_curve(Artifact::Generator, self.curve());
        compared.map_err(|mismatch| LoadError::new("wasm", mismatch.predicate()))?;
        let own = match self {
            Self::Circom(generator) => return sizes.check_wires(generator),
            Self::BuiltIn(circuit) => circuit.r1cs().ok_or_else(|| sizes.refuse_generator())?,
        };
        let fits = match r1cs {
            // With an equal header, the file is as small as the built-in circuit.
            Some((header, path)) => header == own.header() && read_r1cs(path)? == own,
            None => own.wires == sizes.wires,
        };
        fits.ok_or_else(|| sizes.refuse_generator())
    }

    pub(super) fn witness(
        &self,
        json: &str,
        schema: Option<&Schema>,
        log: Log<'_>,
    ) -> Result<Witness, WitnessError> {
        match self {
            Self::Circom(generator) => {
                platform::make_way_for(generator.memory_bytes());
                Ok(generator.witness_of(json, schema, log)?)
            }
            Self::BuiltIn(circuit) => Ok(circuit.witness(json)?),
        }
    }
}

fn header_of(sources: &Sources) -> Result<Option<R1csHeader>, LoadError> {
    Ok(sources.r1cs.as_ref().map(open_r1cs).transpose()?.map(|file| *file.header()))
}

/// Refuses a generator by its size.
pub fn check_generator_size(bytes: u64, limits: Limits) -> Result<(), LoadError> {
    if bytes <= limits.module as u64 {
        return Ok(());
    }
    let reason = format!(
        "has {bytes} bytes, and a witness generator may have at most {} MiB; leave it out, and send \
         finished witnesses",
        limits.module >> 20
    );
    Err(LoadError::from_limit(reason))
}

/// Also returns the size of the file.
fn open_generator(path: &Source, limits: Limits) -> Result<(Reader, u64), LoadError> {
    let file = open("wasm", path)?;
    let bytes = file.length;
    check_generator_size(bytes, limits)?;
    Ok((file, bytes))
}

/// The result describes the circuit, and computes no witness.
fn compile_outline(
    mut file: Reader,
    bytes: u64,
    limits: Limits,
) -> Result<WitnessGenerator, LoadError> {
    let mut head = [0; 16];
    let read = file.read_exact(&mut head).and_then(|()| file.rewind());
    read.map_err(|error| LoadError::from_system("wasm", error))?;
    if is_graph(&head) {
        let graph = Generator::outline_of_graph(file, limits);
        return graph
            .map(WitnessGenerator::Circom)
            .map_err(|error| LoadError::from_generator(&error));
    }
    let module = outline(file, bytes).map_err(|error| match error.kind() {
        ErrorKind::InvalidData | ErrorKind::UnexpectedEof => {
            LoadError::from_generator(&GeneratorError::NotCircom(error.to_string()))
        }
        _ => LoadError::from_system("wasm", error),
    })?;
    let generator = Generator::compile_unchanged(&module, limits, None);
    generator.map(WitnessGenerator::Circom).map_err(|error| LoadError::from_generator(&error))
}

/// Loads a generator for the service. Only a worker runs a larger one, and does so for every task.
fn compile(
    path: &Source,
    limits: Limits,
    cache: Option<&Arc<CodeCache>>,
) -> Result<WitnessGenerator, LoadError> {
    read_generator(path, limits, |module, rewrites| match rewrites {
        false => Generator::compile_unchanged(module, limits, cache),
        true if module.len() as u64 > COMPILED_BYTES_MAX => {
            Generator::compile_with(module, limits, cache)
        }
        true => Generator::compile_on_demand(module, limits, cache),
    })
}

pub(super) fn load_generator(
    path: &Source,
    limits: Limits,
    cache: Option<&Arc<CodeCache>>,
    is_lazy: bool,
) -> Result<WitnessGenerator, LoadError> {
    read_generator(path, limits, |module, rewrites| match rewrites {
        _ if is_lazy && is_set(NO_COMPILE) => Generator::interpret(module, limits),
        true if is_lazy => Generator::compile_lazily(module, limits, cache),
        true => Generator::compile_with(module, limits, cache),
        false => Generator::compile_unchanged(module, limits, cache),
    })
}

/// `load` gets the module, and whether it may be rewritten.
fn read_generator(
    path: &Source,
    limits: Limits,
    load: impl FnOnce(&[u8], bool) -> Result<Generator, GeneratorError>,
) -> Result<WitnessGenerator, LoadError> {
    let (file, bytes) = open_generator(path, limits)?;
    let mut module = Vec::with_capacity(bytes as usize);
    // A pipe tells no size. One byte more than allowed lets the compiler refuse it.
    let read = file.take((limits.module as u64).saturating_add(1)).read_to_end(&mut module);
    read.map_err(|error| LoadError::from_system("wasm", error))?;
    if let Some(circuit) = BuiltIn::from_generator(&module) {
        return Ok(WitnessGenerator::BuiltIn(circuit));
    }
    let rewrites = crate::environment::rewrites();
    let generator =
        load(&module, rewrites.map_err(|reason| LoadError::from_system("wasm", reason))?);
    generator.map(WitnessGenerator::Circom).map_err(|error| LoadError::from_generator(&error))
}

fn layout(generator: &Generator, sizes: Sizes) -> Result<InputLayout, LoadError> {
    let layout = generator.layout_with(sizes.public_signals, sizes.outputs, None);
    layout.map_err(|error| LoadError::from_generator(&error))
}

/// Compares the names with the generator. `None` for a generator that does not show the positions
/// of its inputs. The names then have to be trusted.
fn layout_by_names(
    generator: &Generator,
    sizes: Sizes,
    schema: &Schema,
) -> Result<Option<InputLayout>, LoadError> {
    let is_of_files = |error: &GeneratorError| {
        generator.is_graph() || matches!(error, GeneratorError::OtherSymbols(_))
    };
    match generator.layout_with(sizes.public_signals, sizes.outputs, Some(schema)) {
        Ok(layout) => Ok(Some(layout)),
        Err(error) if error.is_of_system() || is_of_files(&error) => {
            Err(LoadError::from_generator(&error))
        }
        Err(_) => Ok(None),
    }
}

fn read_symbols(
    path: &Source,
    sizes: Sizes,
    r1cs: Option<R1csHeader>,
    generator: Option<&Generator>,
) -> Result<Symbols, LoadError> {
    let file = BufReader::new(open("sym", path)?);
    let Sizes { wires, public_signals, .. } = sizes;
    let read = match (r1cs, generator) {
        (Some(R1csHeader { public_outputs: outputs, public_inputs, private_inputs, .. }), _) => {
            Symbols::read_with(file, &Shape { wires, outputs, public_inputs, private_inputs })
        }
        (None, Some(generator)) => {
            let outputs = layout(generator, sizes)?.outputs();
            let public_inputs = public_signals - outputs;
            let private_inputs =
                generator.input_values().unwrap_or(0).saturating_sub(public_inputs);
            let shape = Shape { wires, outputs, public_inputs, private_inputs };
            Symbols::read_with(file, &shape)
        }
        // A key does not tell inputs from outputs. With finished witnesses, only the names matter.
        (None, None) => {
            let outputs = public_signals;
            let shape = Shape { wires, outputs, public_inputs: 0, private_inputs: 0 };
            Symbols::read_with(file, &shape)
        }
    };
    read.map_err(|error| LoadError::from_format("sym", &error))
}
