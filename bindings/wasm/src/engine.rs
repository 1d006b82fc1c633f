//! Runs witness generators in the host's WebAssembly engine, through `node/wasm/generator.js`.
//!
//! A call cannot be interrupted here. The page enforces the time limit by ending the worker.

#![allow(unsafe_code)]

use std::ffi::c_void;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use zeroize::Zeroizing;
use zkpnet_witness::engine::{
    Code, Engine, Export, Halt, Import, ImportedMemory, Instance, Module, Runtime,
};
use zkpnet_witness::{CodeCache, GeneratorError, Limits};

const PAGE_BYTES: u64 = 1 << 16;
/// The host's messages can quote names from the module, so their length is bounded.
const MESSAGE_BYTES: usize = 200;

/// Words in the browsers' messages, and the native engine's name for that trap. The first counts.
const TRAPS: [(&str, &str); 7] = [
    ("unreachable", "wasm `unreachable` instruction executed"),
    ("unrepresentable", "integer overflow"),
    ("overflow", "integer overflow"),
    ("table", "undefined element: out of bounds table access"),
    ("out of bounds", "out of bounds memory access"),
    ("null", "uninitialized element"),
    ("signature", "indirect call type mismatch"),
];

/// An unsigned number, or a negative one if the host has caught an exception.
#[repr(transparent)]
struct Reply(f64);

#[link(wasm_import_module = "generator")]
unsafe extern "C" {
    safe fn milliseconds() -> f64;
    fn validate(wasm: *const u8, len: usize) -> Reply;
    fn compile(wasm: *const u8, len: usize) -> Reply;
    safe fn release(handle: u32);
    fn has_name(handle: u32, is_import: bool, name: *const u8, len: usize) -> Reply;
    fn last_failure(to: *mut u8, capacity: usize) -> usize;
    /// Replies whether the instance exports its memory. Spaces separate the names of the imports.
    fn instantiate(
        run: *mut c_void,
        handle: u32,
        initial_pages: u32,
        maximum_pages: u32,
        imports: *const u8,
        len: usize,
    ) -> Reply;
    /// Gives an export its index, and replies whether it is a function with so many parameters.
    fn bind(index: usize, name: *const u8, len: usize, parameters: usize) -> Reply;
    fn call(run: *mut c_void, index: usize, a: u32, b: u32, c: u32) -> Reply;
    fn read_wires(run: *mut c_void, index: usize, shared: usize, to: *mut u32, len: usize)
    -> Reply;
    safe fn memory_len() -> f64;
    fn read_memory(address: usize, to: *mut u8, len: usize) -> Reply;
    fn write_memory(address: usize, from: *const u8, len: usize) -> Reply;
    /// Wipes the memory, and drops the instance.
    safe fn finish(handle: u32, may_reuse_memory: bool);
}

impl Reply {
    fn is_yes(&self) -> bool {
        self.0 > 0.0
    }

    fn into_result(self) -> Result<u32, Halt> {
        if self.0 >= 0.0 {
            return Ok(self.0 as u32);
        }
        let mut text = vec![0; MESSAGE_BYTES];
        // SAFETY: The host writes only within the buffer.
        let len = unsafe { last_failure(text.as_mut_ptr(), text.len()) };
        text.truncate(len);
        Err(halt(&String::from_utf8_lossy(&text)))
    }
}

/// Interprets an exception. No standard defines its message, and only that tells the cause.
fn halt(exception: &str) -> Halt {
    let (class, message) = exception.split_once(": ").unwrap_or(("", exception));
    let lowercase = message.to_ascii_lowercase();
    let says = |words: &str| lowercase.contains(words);
    let system = |reason: &str| GeneratorError::System(format!("{reason} ({message})")).into();
    match class {
        "LinkError" | "TypeError" => GeneratorError::Failed(message.into()).into(),
        _ if says("out of memory") || says("allocat") => system("it has too little memory"),
        "CompileError" => GeneratorError::NotCircom(message.into()).into(),
        _ if says("call stack") || says("recursion") => Halt::StackOverflow,
        _ if says("main thread") => {
            let reason = "this browser compiles a module of this size only in a worker; allow \
                workers, which need `worker-src blob:` in a Content-Security-Policy";
            GeneratorError::System(reason.into()).into()
        }
        _ if says("by zero") => Halt::DivisionByZero("wasm trap: integer divide by zero".into()),
        "RuntimeError" => {
            let name = TRAPS.iter().find(|(words, _)| says(words)).map_or(message, |trap| trap.1);
            Halt::Trap { text: format!("wasm trap: {name}"), address: None }
        }
        _ => system("its engine failed, perhaps for lack of memory"),
    }
}

pub(crate) struct HostEngine;

impl Engine for HostEngine {
    fn compile(
        &self,
        code: &Code,
        _timeout: Duration,
        _cache: Option<&Arc<CodeCache>>,
    ) -> Result<Box<dyn Module>, GeneratorError> {
        code.check()?;
        let original = &*code.original;
        // SAFETY: The host only reads the slice.
        if !unsafe { validate(original.as_ptr(), original.len()) }.is_yes() {
            // Only a compilation tells the reason.
            release(compile_in_host(original)?);
        }
        Ok(Box::new(match code.rewritten().map(|wasm| Compiled::new(&wasm)) {
            Some(Ok(module)) => module,
            Some(Err(error)) if error.is_of_system() => return Err(error),
            _ => Compiled::new(original)?,
        }))
    }

    fn now(&self) -> Duration {
        Duration::from_millis(milliseconds() as u64)
    }
}

fn compile_in_host(wasm: &[u8]) -> Result<u32, GeneratorError> {
    // SAFETY: The host only reads the slice.
    unsafe { compile(wasm.as_ptr(), wasm.len()) }.into_result().map_err(Halt::into_error)
}

fn no_memory() -> GeneratorError {
    GeneratorError::NotCircom("it exports no memory with the name `memory`".into())
}

struct Compiled {
    handle: u32,
    memory: ImportedMemory,
}

impl Compiled {
    fn new(wasm: &[u8]) -> Result<Self, GeneratorError> {
        let (wasm, memory) = ImportedMemory::split_from(wasm).ok_or_else(no_memory)?;
        Ok(Self { handle: compile_in_host(&wasm)?, memory })
    }

    fn has_name(&self, is_import: bool, name: &str) -> bool {
        // SAFETY: The host only reads the name.
        unsafe { has_name(self.handle, is_import, name.as_ptr(), name.len()) }.is_yes()
    }
}

impl Drop for Compiled {
    fn drop(&mut self) {
        release(self.handle);
    }
}

impl Module for Compiled {
    fn has_export(&self, name: &str) -> bool {
        self.has_name(false, name)
    }

    fn has_import(&self, import: Import) -> bool {
        self.has_name(true, import.name())
    }

    fn memory_bytes(&self) -> u64 {
        u64::from(self.memory.initial_pages) * PAGE_BYTES
    }

    fn run(
        &self,
        mut runtime: Runtime,
        limits: Limits,
        log: Option<&mut dyn FnMut(&str)>,
        work: &mut (dyn FnMut(&mut dyn Instance) + Send),
    ) -> Result<(), GeneratorError> {
        let line = Arc::new(Mutex::new(None));
        if log.is_some() {
            let line = Arc::clone(&line);
            runtime.log_to(move |text| {
                *line.lock().unwrap_or_else(PoisonError::into_inner) = Some(text)
            });
        }
        let log = log.map(|log| log as _);
        let mut run = Run { runtime, log, line, halt: None, is_bound: Default::default() };
        let result = run.start(self, limits.memory).map(|()| work(&mut run));
        // A memory cannot shrink. If it has grown, an access that should trap could succeed.
        finish(self.handle, memory_len() as u64 == self.memory_bytes());
        result.map_err(Halt::into_error)
    }
}

struct Run<'a> {
    runtime: Runtime,
    log: Option<&'a mut dyn FnMut(&str)>,
    /// The line that the runtime has just ended. The runtime cannot borrow `log`.
    line: Arc<Mutex<Option<Zeroizing<String>>>>,
    /// Why the runtime has ended the pending call.
    halt: Option<Halt>,
    is_bound: [bool; Export::SIGNATURES.len()],
}

impl Run<'_> {
    fn start(&mut self, module: &Compiled, memory_limit: usize) -> Result<(), Halt> {
        let initial = module.memory.initial_pages;
        let maximum = module.memory.maximum_pages.min((memory_limit as u64 / PAGE_BYTES) as u32);
        if initial > maximum {
            return Err(Halt::out_of_memory(memory_limit));
        }
        let names = Import::ALL.map(Import::name).join(" ");
        // SAFETY: The host only reads the names, and `run` comes from `enter`.
        let has_memory = self.enter(|run| unsafe {
            instantiate(run, module.handle, initial, maximum, names.as_ptr(), names.len())
        })?;
        self.is_bound = std::array::from_fn(|index| {
            let (name, parameters, _) = Export::SIGNATURES[index];
            // SAFETY: The host only reads the name.
            unsafe { bind(index, name.as_ptr(), name.len(), parameters) }.is_yes()
        });
        if has_memory == 0 { Err(no_memory().into()) } else { Ok(()) }
    }

    /// Lends this run to an import that runs the generator's code.
    fn enter(&mut self, import: impl FnOnce(*mut c_void) -> Reply) -> Result<u32, Halt> {
        let reply = import(std::ptr::from_mut(self).cast());
        self.halt.take().map_or_else(|| reply.into_result(), Err)
    }
}

/// Handles a generator's call of an import, and returns whether the generator may continue.
///
/// # Safety
/// `run` must come from the innermost pending [`Run::enter`].
#[unsafe(no_mangle)]
unsafe extern "C" fn generator_respond(run: *mut c_void, import: usize, argument: u32) -> bool {
    // SAFETY: `enter` does not use the run until its import returns.
    let run = unsafe { &mut *run.cast::<Run<'_>>() };
    if let Err(halt) = Runtime::respond(run, Import::ALL[import], argument) {
        run.halt = Some(halt);
    }
    let line = run.line.lock().unwrap_or_else(PoisonError::into_inner).take();
    if let (Some(log), Some(line)) = (&mut run.log, line) {
        log(&line);
    }
    run.halt.is_none()
}

impl Instance for Run<'_> {
    fn can_call(&self, function: Export) -> bool {
        self.is_bound[function as usize]
    }

    fn call(&mut self, function: Export, [a, b, c]: [u32; 3]) -> Result<u32, Halt> {
        if !self.can_call(function) {
            return Err(Halt::NoFunction(function.name()));
        }
        // SAFETY: `run` comes from `enter`.
        self.enter(|run| unsafe { call(run, function as usize, a, b, c) })
    }

    fn read_wires(&mut self, shared: usize, values: &mut [[u8; 32]]) -> Result<bool, Halt> {
        let to = values.as_mut_ptr().cast::<u32>();
        let index = Export::Witness as usize;
        // The host copies whole words.
        if !to.is_aligned() || !shared.is_multiple_of(size_of::<u32>()) {
            return Ok(false);
        }
        // SAFETY: The host writes only within `values`, and `run` comes from `enter`.
        self.enter(|run| unsafe { read_wires(run, index, shared, to, values.len()) }).map(|_| true)
    }

    fn memory_len(&self) -> usize {
        memory_len() as usize
    }

    fn read(&self, address: usize, bytes: &mut [u8]) -> Option<()> {
        // SAFETY: The host writes only within the slice.
        let reply = unsafe { read_memory(address, bytes.as_mut_ptr(), bytes.len()) };
        reply.into_result().ok().map(drop)
    }

    fn write(&mut self, address: usize, bytes: &[u8]) -> Option<()> {
        // SAFETY: The host only reads the slice.
        let reply = unsafe { write_memory(address, bytes.as_ptr(), bytes.len()) };
        reply.into_result().ok().map(drop)
    }

    fn mapped_memory(&self) -> &[u8] {
        &[]
    }

    fn runtime(&mut self) -> &mut Runtime {
        &mut self.runtime
    }
}
