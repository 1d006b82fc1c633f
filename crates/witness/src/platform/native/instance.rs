//! An instance in wasmtime: its limits, its imports, and calls of its functions.

use std::ops::RangeBounds;

use wasmtime::{
    AsContextMut, Caller, Engine, Extern, Linker, Memory, ResourceLimiter, Store, StoreContextMut,
    Trap, TypedFunc, UpdateDeadline,
};

use super::{Compiled, failed, is_system_error, meter, pages};
use crate::engine::{Export, Halt, Import, Instance, Runtime};
use crate::stop::Signal;
use crate::{GeneratorError, Limits};

/// The elements of a table. circom's modules have one for each instance of a template.
const TABLE: usize = 1 << 20;

pub(super) struct Host {
    pub(super) runtime: Runtime,
    pub(super) limits: Limits,
    pub(super) stop: Signal,
}

impl Host {
    fn grant_if(&self, fits: bool) -> wasmtime::Result<bool> {
        if fits { Ok(true) } else { Err(Halt::out_of_memory(self.limits.memory).into()) }
    }
}

impl ResourceLimiter for Host {
    fn memory_growing(&mut self, _: usize, to: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        self.grant_if(to <= self.limits.memory)
    }

    /// Otherwise the module would report that it needs too much memory.
    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        if is_system_error(&error) { Err(error) } else { Ok(()) }
    }

    fn table_growing(&mut self, _: usize, to: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        self.grant_if(to <= TABLE)
    }
}

pub(super) fn linker(engine: &Engine) -> wasmtime::Result<Linker<Host>> {
    let mut linker = Linker::new(engine);
    for import in Import::ALL {
        let respond = move |mut caller: Caller<'_, Host>, argument: u32| -> wasmtime::Result<()> {
            let needed = Export::MessageChar as usize;
            let mut running = Running::new(&mut caller, needed..=needed, Caller::get_export);
            Ok(Runtime::respond(&mut running, import, argument)?)
        };
        let without_argument = move |caller: Caller<'_, Host>| respond(caller, 0);
        match import.has_parameter() {
            true => linker.func_wrap("runtime", import.name(), respond)?,
            false => linker.func_wrap("runtime", import.name(), without_argument)?,
        };
    }
    Ok(linker)
}

/// Calls `work` with a new instance, on a new thread. It stops at the first epoch after the thread
/// has used up its CPU time, so a busy machine stops no run, or after its signal.
pub(super) fn run(
    Compiled { module, linker }: &Compiled,
    host: Host,
    work: &mut dyn FnMut(&mut dyn Instance),
) -> Result<(), GeneratorError> {
    let mut store = Store::new(module.engine(), host);
    store.limiter(|host| host);
    store.set_epoch_deadline(1);
    store.epoch_deadline_callback(|store| {
        store.data().stop.check().map_err(Halt::from)?;
        match meter::cpu_time() < store.data().limits.time {
            true => Ok(UpdateDeadline::Continue(1)),
            false => Err(Halt::out_of_time(store.data().limits.time).into()),
        }
    });
    let instance = linker.instantiate(&mut store, module);
    let instance = instance.map_err(|error| halt(&error).into_error())?;
    let memory = instance.get_memory(&mut store, "memory").ok_or_else(|| {
        GeneratorError::NotCircom("it exports no memory with the name `memory`".into())
    })?;
    pages::prefer_huge(memory.data_mut(&mut store));
    let mut wiped = WipeOnDrop(store, memory);
    work(&mut Running::new(&mut wiped.0, .., |store, name| instance.get_export(store, name)));
    Ok(())
}

struct WipeOnDrop(Store<Host>, Memory);

impl Drop for WipeOnDrop {
    fn drop(&mut self) {
        pages::wipe(self.1.data_mut(&mut self.0));
    }
}

/// A function whose type is checked once, because a large witness takes millions of calls.
enum Function {
    Nullary(TypedFunc<(), ()>),
    Getter(TypedFunc<(), u32>),
    Unary(TypedFunc<u32, ()>),
    Binary(TypedFunc<(u32, u32), u32>),
    Ternary(TypedFunc<(u32, u32, u32), ()>),
}

struct Running<'a> {
    store: StoreContextMut<'a, Host>,
    /// A start function can call an import before a module without memory is refused.
    memory: Option<Memory>,
    functions: [Option<Function>; Export::SIGNATURES.len()],
}

impl<'a> Running<'a> {
    /// Looks up the memory, and the `needed` part of [`Export::SIGNATURES`].
    fn new<S: AsContextMut<Data = Host>>(
        store: &'a mut S,
        needed: impl RangeBounds<usize>,
        export: impl Fn(&mut S, &str) -> Option<Extern>,
    ) -> Self {
        let functions = std::array::from_fn(|index| {
            let (name, parameters, results) = Export::SIGNATURES[index];
            let function = needed.contains(&index).then(|| export(store, name))??.into_func()?;
            let store = store.as_context();
            match (parameters, results) {
                (0, 0) => function.typed(store).ok().map(Function::Nullary),
                (0, 1) => function.typed(store).ok().map(Function::Getter),
                (1, 0) => function.typed(store).ok().map(Function::Unary),
                (2, 1) => function.typed(store).ok().map(Function::Binary),
                (3, 0) => function.typed(store).ok().map(Function::Ternary),
                _ => None,
            }
        });
        let memory = export(store, "memory").and_then(Extern::into_memory);
        Self { store: store.as_context_mut(), memory, functions }
    }
}

impl Instance for Running<'_> {
    fn can_call(&self, function: Export) -> bool {
        self.functions[function as usize].is_some()
    }

    fn call(&mut self, function: Export, [a, b, c]: [u32; 3]) -> Result<u32, Halt> {
        let store = &mut self.store;
        let result = match &self.functions[function as usize] {
            Some(Function::Nullary(typed)) => typed.call(store, ()).map(|()| 0),
            Some(Function::Getter(typed)) => typed.call(store, ()),
            Some(Function::Unary(typed)) => typed.call(store, a).map(|()| 0),
            Some(Function::Binary(typed)) => typed.call(store, (a, b)),
            Some(Function::Ternary(typed)) => typed.call(store, (a, b, c)).map(|()| 0),
            None => return Err(Halt::NoFunction(function.name())),
        };
        result.map_err(|error| halt(&error))
    }

    fn memory_len(&self) -> usize {
        self.mapped_memory().len()
    }

    fn read(&self, address: usize, bytes: &mut [u8]) -> Option<()> {
        self.memory?.read(&self.store, address, bytes).ok()
    }

    fn write(&mut self, address: usize, bytes: &[u8]) -> Option<()> {
        self.memory?.write(&mut self.store, address, bytes).ok()
    }

    fn mapped_memory(&self) -> &[u8] {
        self.memory.map_or(&[], |memory| memory.data(&self.store))
    }

    fn runtime(&mut self) -> &mut Runtime {
        &mut self.store.data_mut().runtime
    }
}

#[cold]
fn halt(error: &wasmtime::Error) -> Halt {
    match (error.downcast_ref::<Halt>(), error.downcast_ref::<Trap>()) {
        (Some(halt), _) => halt.clone(),
        (_, Some(Trap::StackOverflow)) => Halt::StackOverflow,
        (_, Some(trap @ Trap::IntegerDivisionByZero)) => Halt::DivisionByZero(trap.to_string()),
        (_, Some(trap)) => Halt::Trap { text: trap.to_string(), address: fault_address(error) },
        (None, None) => failed(error).into(),
    }
}

/// Only the text has the address, because wasmtime does not export its type `WasmFault`.
fn fault_address(error: &wasmtime::Error) -> Option<usize> {
    let text = error.to_string();
    let (address, _) = text.strip_prefix("memory fault at wasm address 0x")?.split_once(' ')?;
    usize::from_str_radix(address, 16).ok()
}
