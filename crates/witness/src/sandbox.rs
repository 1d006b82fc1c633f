//! One run of a witness generator, through the interface that circom gives to its modules.
//!
//! The host and the module exchange field elements through 32 bytes in the module's memory. The
//! least significant byte is the first. Inputs are named by a hash.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use wasmtime::{
    Caller, Instance, Linker, Memory, MemoryAccessError, Module, ResourceLimiter, Store, Trap,
    TypedFunc, UpdateDeadline, WasmParams, WasmResults,
};
use zeroize::Zeroizing;
use zkpnet_circom::{Curve, InputTable, Inputs, name_hash};

use crate::field::{ELEMENT_BYTES, STACK_POINTER, Wires};
use crate::log::Log;
use crate::pages;
use crate::{GeneratorError, Limits, ON_INPUTS, Place, check};

/// The function that tells the number of all input values, from circom 2.0.2 on.
pub(crate) const INPUT_VALUES: &str = "getInputSize";
/// The function that tells the number of values of one input, from circom 2.0.4 on.
pub(crate) const INPUT_SIZE: &str = "getInputSignalSize";

/// The words of a field element.
const WORDS: u32 = 8;
/// The elements of a table. circom's modules have one for each instance of a template.
const TABLE: usize = 1 << 20;
/// The longest message that is read, and how many of them. One comes from each nested template.
const MESSAGE: usize = 512;
const MESSAGES: usize = 16;

/// Why the host stops a module.
#[derive(Debug, thiserror::Error)]
enum Stop {
    #[error("it ran out of time")]
    Time,
    #[error("it wants too much memory")]
    Memory,
    #[error("it reports the exception {0}")]
    Exception(u32),
}

/// What the host knows while a module runs.
pub(crate) struct Host {
    memory: usize,
    places: Vec<Place>,
    /// Where the output of circom's `log` goes. It can show secret values, so without this nothing
    /// is kept.
    log: Option<Log>,
    /// The address of the 32 bytes for field elements, once the inputs are being set.
    shared: usize,
}

impl ResourceLimiter for Host {
    fn memory_growing(
        &mut self,
        _: usize,
        desired: usize,
        _: Option<usize>,
    ) -> wasmtime::Result<bool> {
        if desired > self.memory { Err(Stop::Memory.into()) } else { Ok(true) }
    }

    /// Otherwise the module would report that it needs too much memory.
    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        if crate::is_of_system(&error) { Err(error) } else { Ok(()) }
    }

    fn table_growing(
        &mut self,
        _: usize,
        desired: usize,
        _: Option<usize>,
    ) -> wasmtime::Result<bool> {
        if desired > TABLE { Err(Stop::Memory.into()) } else { Ok(true) }
    }
}

/// The functions that a module can call. `templates` are the names that its messages may contain.
pub(crate) fn linker(module: &Module, templates: Arc<[String]>) -> wasmtime::Result<Linker<Host>> {
    let mut linker = Linker::new(module.engine());
    let [exception, error, write, show, debug] = check::IMPORTS;
    // Up to circom 2.0.6, the host fetches the message of an assertion, and `log` has one value.
    let is_early = !module.imports().any(|import| [error, write].contains(&import.name()));
    let note_place = move |caller: &mut Caller<'_, Host>| {
        let message = message(caller)?;
        let places = &mut caller.data_mut().places;
        if places.len() < MESSAGES {
            places.extend(str::from_utf8(&message).ok().and_then(|text| place(text, &templates)));
        }
        wasmtime::Result::Ok(())
    };
    let note_early = note_place.clone();
    linker.func_wrap("runtime", exception, move |mut caller: Caller<'_, Host>, code: u32| {
        if is_early && code == 4 {
            note_early(&mut caller)?;
        }
        wasmtime::Result::<()>::Err(Stop::Exception(code).into())
    })?;
    linker
        .func_wrap("runtime", error, move |mut caller: Caller<'_, Host>| note_place(&mut caller))?;
    linker.func_wrap("runtime", write, |mut caller: Caller<'_, Host>| {
        // Reading moves a counter in the module's memory, which a wrong index can show.
        let message = message(&mut caller)?;
        if caller.data().log.as_ref().is_some_and(Log::has_room) {
            caller.data_mut().log.iter_mut().for_each(|log| log.text(&message));
        }
        wasmtime::Result::Ok(())
    })?;
    linker.func_wrap("runtime", show, move |mut caller: Caller<'_, Host>| {
        if caller.data().log.as_ref().is_some_and(Log::has_room)
            && let Some(memory) =
                caller.get_export("memory").and_then(wasmtime::Extern::into_memory)
        {
            let mut value = Zeroizing::new([0; 32]);
            memory.read(&caller, caller.data().shared, &mut *value)?;
            caller.data_mut().log.iter_mut().for_each(|log| log.number(&mut value, is_early));
        }
        wasmtime::Result::Ok(())
    })?;
    // circom 2.2.0 imports this, and never calls it.
    linker.func_wrap("runtime", debug, |_: u32| {})?;
    Ok(linker)
}

/// Reads the module's message, letter by letter.
fn message(caller: &mut Caller<'_, Host>) -> wasmtime::Result<Zeroizing<Vec<u8>>> {
    let mut message = Zeroizing::new(Vec::with_capacity(MESSAGE));
    let function = caller.get_export("getMessageChar").and_then(wasmtime::Extern::into_func);
    let Some(function) = function else { return Ok(message) };
    let next = function.typed::<(), u32>(&*caller)?;
    while message.len() < MESSAGE {
        match u8::try_from(next.call(&mut *caller, ())?) {
            Ok(letter @ 1..) => message.push(letter),
            _ => break,
        }
    }
    Ok(message)
}

/// Understands "Error in template NAME line: NUMBER". A hostile module could put an input into its
/// message, so nothing else is kept, and only names that the module's file contains.
fn place(message: &str, templates: &[String]) -> Option<Place> {
    let (name, line) = message.trim().strip_prefix("Error in template ")?.split_once(" line: ")?;
    let template = templates.iter().find(|template| *template == name)?.clone();
    let line = if line.len() <= 6 { line.parse().ok()? } else { return None };
    Some(Place { template, line })
}

/// A trap other than a division by zero.
#[derive(Clone, Copy)]
pub(crate) enum Fault {
    /// An access to the first element after the memory, when the stack had so many bytes left.
    AtEnd {
        stack_left: usize,
    },
    Elsewhere,
}

/// An instance of a module. Its memory is wiped on drop.
pub(crate) struct Sandbox {
    store: Store<Host>,
    instance: Instance,
    memory: Memory,
    limits: Limits,
    wires: Option<Wires>,
    pub(crate) fault: Option<Fault>,
}

impl Sandbox {
    /// Makes an instance, which must be done by `deadline`.
    pub(crate) fn new(
        module: &Module,
        linker: &Linker<Host>,
        wires: Option<Wires>,
        limits: Limits,
        deadline: Instant,
        log: Option<Log>,
    ) -> Result<Self, GeneratorError> {
        let host = Host { memory: limits.memory, places: Vec::new(), log, shared: 0 };
        let mut store = Store::new(module.engine(), host);
        store.limiter(|host| host);
        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(move |_| match Instant::now() < deadline {
            true => Ok(UpdateDeadline::Continue(1)),
            false => Err(Stop::Time.into()),
        });
        let instance = linker
            .instantiate(&mut store, module)
            .map_err(|error| stopped(&error, &mut store, &limits))?;
        let memory = instance.get_memory(&mut store, "memory").ok_or_else(|| {
            GeneratorError::NotCircom("it exports no memory with the name `memory`".into())
        })?;
        pages::prefer_huge(memory.data_mut(&mut store));
        Ok(Self { store, instance, memory, limits, wires, fault: None })
    }

    pub(crate) const fn is_rewritten(&self) -> bool {
        self.wires.is_some()
    }

    fn stopped(&mut self, error: &wasmtime::Error) -> GeneratorError {
        let trap = error.downcast_ref::<Trap>().filter(|it| **it != Trap::IntegerDivisionByZero);
        self.fault = trap.map(|_| fault_at_end(error, self.memory()).unwrap_or(Fault::Elsewhere));
        stopped(error, &mut self.store, &self.limits)
    }

    fn function<P: WasmParams, R: WasmResults>(
        &mut self,
        name: &str,
    ) -> Result<TypedFunc<P, R>, GeneratorError> {
        self.instance.get_typed_func(&mut self.store, name).map_err(|_| {
            let reason = format!("its function `{name}` is missing or has another type");
            GeneratorError::NotCircom(reason)
        })
    }

    fn call<P: WasmParams, R: WasmResults>(
        &mut self,
        function: &TypedFunc<P, R>,
        parameters: P,
    ) -> Result<R, GeneratorError> {
        function.call(&mut self.store, parameters).map_err(|error| self.stopped(&error))
    }

    pub(crate) fn has(&mut self, name: &str) -> bool {
        self.instance.get_export(&mut self.store, name).is_some()
    }

    pub(crate) fn ask(&mut self, name: &str) -> Result<u32, GeneratorError> {
        let function = self.function::<(), u32>(name)?;
        self.call(&function, ())
    }

    /// The curve, and the number of wires.
    pub(crate) fn describe(&mut self) -> Result<(Curve, u32), GeneratorError> {
        let version = self.ask("getVersion")?;
        if version != 2 {
            let reason = format!("it has version {version} of the interface");
            return Err(GeneratorError::NotCircom(reason));
        }
        let other_field = || {
            let reason = "its field is neither that of bn254 nor that of bls12-381";
            GeneratorError::NotCircom(reason.into())
        };
        if self.ask("getFieldNumLen32")? != WORDS {
            return Err(other_field());
        }
        let (prime, shared) = (self.function::<(), ()>("getRawPrime")?, self.shared()?);
        self.call(&prime, ())?;
        let mut modulus = [0; 32];
        self.read(shared, &mut modulus)?;
        let curve = Curve::with_scalar_modulus(&modulus).ok_or_else(other_field)?;
        let (wires, most) = (self.ask("getWitnessSize")?, self.limits.wires);
        if wires > most {
            let reason = format!("its witness has {wires} wires, and {most} are allowed");
            return Err(GeneratorError::Limit(reason));
        }
        self.function::<u32, ()>("init")?;
        self.function::<(u32, u32, u32), ()>("setInputSignal")?;
        self.function::<u32, ()>("getWitness")?;
        if self.has(INPUT_SIZE) {
            self.function::<(u32, u32), u32>(INPUT_SIZE)?;
        }
        if self.has("getMessageChar") {
            self.function::<(), u32>("getMessageChar")?;
        }
        Ok((curve, wires))
    }

    /// Prepares the module for its inputs. A circuit without inputs computes all signals now.
    pub(crate) fn init(&mut self) -> Result<(), GeneratorError> {
        self.store.data_mut().shared = self.shared()?;
        let init = self.function::<u32, ()>("init")?;
        self.call(&init, 0)
    }

    /// The number of values of the input with this hash.
    pub(crate) fn input_size(&mut self, hash: u64) -> Result<u32, GeneratorError> {
        let size = self.function::<(u32, u32), u32>(INPUT_SIZE)?;
        self.call(&size, ((hash >> 32) as u32, hash as u32))
    }

    /// Gives values to one input, each with its place. The module computes all signals when it has
    /// the last value of the last input.
    pub(crate) fn set_input(
        &mut self,
        hash: u64,
        values: impl Iterator<Item = (u32, impl AsRef<[u8]>)>,
    ) -> Result<(), GeneratorError> {
        let set = self.function::<(u32, u32, u32), ()>("setInputSignal")?;
        let shared = self.store.data().shared;
        for (place, value) in values {
            self.memory.write(&mut self.store, shared, value.as_ref()).map_err(outside)?;
            set.call(&mut self.store, ((hash >> 32) as u32, hash as u32, place)).map_err(
                |error| match (self.stopped(&error), error.downcast_ref::<Trap>()) {
                    (stopped, Some(Trap::StackOverflow) | None) => stopped,
                    (_, Some(trap)) => trapped(*trap),
                },
            )?;
        }
        Ok(())
    }

    /// Gives all inputs to the module, which has `expected` values. The module itself would compute
    /// nothing if one is missing, and old ones check no length. `order` has hashes of names.
    pub(crate) fn set(
        &mut self,
        inputs: &Inputs,
        order: &[u64],
        table: Option<&InputTable>,
        expected: u32,
    ) -> Result<(), GeneratorError> {
        let signals = || inputs.signals().filter(|(_, values)| !values.is_empty());
        let (mut slots, mut given) = (Vec::new(), 0u32);
        for (name, values) in signals() {
            let hash = name_hash(name.as_bytes());
            let slot = table.and_then(|table| table.find(hash));
            let size = match table {
                Some(_) => slot.map_or(0, |slot| slot.size),
                None => self.input_size(hash)?,
            };
            if size as usize != values.len() {
                let unknown = GeneratorError::UnknownInput(String::new());
                let error = if size == 0 { unknown } else { wrong_length() };
                return Err(of_input(error, name, values.len()));
            }
            slots.extend(slot);
            given = given.saturating_add(size);
        }
        slots.sort_by_key(|slot| slot.start);
        for pair in slots.windows(2) {
            given = given.saturating_sub(pair[0].end().saturating_sub(pair[1].start));
        }
        if given < expected {
            return Err(GeneratorError::MissingInputs { given, expected });
        }
        let positions: HashMap<u64, usize> = order.iter().copied().zip(0..).collect();
        let mut signals: Vec<_> = signals().collect();
        signals.sort_by_cached_key(|(name, _)| positions.get(&name_hash(name.as_bytes())));
        self.init()?;
        for (name, values) in signals {
            self.set_input(name_hash(name.as_bytes()), (0..).zip(values))
                .map_err(|error| of_input(error, name, values.len()))?;
        }
        Ok(())
    }

    /// Reads the values of the first wires.
    pub(crate) fn values(&mut self, wires: u32) -> Result<Vec<[u8; 32]>, GeneratorError> {
        let (show, shared) = (self.function::<u32, ()>("getWitness")?, self.shared()?);
        let mut values = Zeroizing::new(Vec::new());
        values
            .try_reserve_exact(wires as usize)
            .map_err(|_| GeneratorError::System("it has no memory for the witness".into()))?;
        values.resize(wires as usize, [0; 32]);
        let mut memory = self.memory();
        for (wire, value) in (0..).zip(values.iter_mut()) {
            if self.wires.and_then(|known| known.read(memory, wire, value)).is_none() {
                self.call(&show, wire)?;
                self.read(shared, value)?;
                memory = self.memory();
            }
        }
        Ok(std::mem::take(&mut *values))
    }

    pub(crate) fn memory(&self) -> &[u8] {
        self.memory.data(&self.store)
    }

    /// The address of the 32 bytes for field elements.
    pub(crate) fn shared(&mut self) -> Result<usize, GeneratorError> {
        Ok(self.ask("getSharedRWMemoryStart")? as usize)
    }

    fn read(&self, address: usize, value: &mut [u8; 32]) -> Result<(), GeneratorError> {
        self.memory.read(&self.store, address, value).map_err(outside)
    }
}

fn outside(_: MemoryAccessError) -> GeneratorError {
    GeneratorError::NotCircom("the place for field elements is outside of its memory".into())
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        pages::wipe(self.memory.data_mut(&mut self.store));
    }
}

/// The same error with the name of the input that the module was given.
fn of_input(error: GeneratorError, name: &str, given: usize) -> GeneratorError {
    match error {
        GeneratorError::UnknownInput(_) => GeneratorError::UnknownInput(name.into()),
        GeneratorError::WrongLength { .. } => {
            GeneratorError::WrongLength { name: name.into(), given }
        }
        other => other,
    }
}

/// Why a module ended before it had returned.
fn stopped(error: &wasmtime::Error, store: &mut Store<Host>, limits: &Limits) -> GeneratorError {
    let failed = |reason: &str| GeneratorError::Failed(reason.into());
    match (error.downcast_ref::<Stop>(), error.downcast_ref::<Trap>()) {
        (Some(Stop::Time), _) => {
            GeneratorError::Limit(format!("it ran for more than {:?}", limits.time))
        }
        (Some(Stop::Memory), _) | (Some(Stop::Exception(5)), _) => {
            let most = limits.memory >> 20;
            GeneratorError::Limit(format!("it needs more than {most} MiB of memory"))
        }
        (Some(Stop::Exception(1)), _) => GeneratorError::UnknownInput(String::new()),
        (Some(Stop::Exception(6)), _) => wrong_length(),
        (Some(Stop::Exception(4)), _) => {
            GeneratorError::Assertion(std::mem::take(&mut store.data_mut().places))
        }
        // The module chose the number, so it could contain an input.
        (Some(Stop::Exception(_)), _) => failed("it reports an unknown exception"),
        (_, Some(Trap::StackOverflow)) => {
            GeneratorError::Limit("its functions call each other too deeply".into())
        }
        (_, Some(trap)) => failed(&trap.to_string()),
        _ => crate::failed(error),
    }
}

fn fault_at_end(error: &wasmtime::Error, memory: &[u8]) -> Option<Fault> {
    // wasmtime has no public type with the address.
    let text = error.to_string();
    let (address, _) = text.strip_prefix("memory fault at wasm address 0x")?.split_once(' ')?;
    let distance = usize::from_str_radix(address, 16).ok()?.abs_diff(memory.len());
    let pointer = u32::from_le_bytes(*memory.get(STACK_POINTER as usize..)?.first_chunk()?);
    let stack_left = memory.len().checked_sub(pointer as usize)?;
    (distance < ELEMENT_BYTES as usize).then_some(Fault::AtEnd { stack_left })
}

const fn wrong_length() -> GeneratorError {
    GeneratorError::WrongLength { name: String::new(), given: 0 }
}

/// A trap while the module computes. Apart from its stack, only values make circom's code trap.
fn trapped(trap: Trap) -> GeneratorError {
    GeneratorError::Failed(match trap {
        Trap::IntegerDivisionByZero => format!("{ON_INPUTS}the circuit divides by zero"),
        _ => format!("{ON_INPUTS}the circuit ends with a {trap}"),
    })
}
