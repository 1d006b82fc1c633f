//! With an operating system, a module runs in wasmtime or in the interpreter, on its own thread.

mod cache;
mod compile;
mod instance;
mod interpreted;
pub(crate) mod interpreter;
#[cfg(target_os = "linux")]
mod memories;
mod meter;
mod pages;

use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use std::{io, thread};

pub use self::cache::CodeCache;
#[cfg(test)]
pub(crate) use self::compile::config;
use self::instance::Host;
pub use self::meter::metered;
pub(crate) use self::meter::timer;
use crate::engine::{Code, Engine, Import, Instance, Module, Runtime};
use crate::stop::Signal;
use crate::{GeneratorError, Limits};

/// Other systems have wasmtime's own memories.
#[cfg(not(target_os = "linux"))]
mod memories {
    pub(super) const fn supply(_: &mut wasmtime::Config) {}

    pub(super) const fn try_executable() -> wasmtime::Result<()> {
        Ok(())
    }
}

/// The stack of a module. Circuits call one function for each level of nested templates.
const STACK: usize = 8 << 20;
/// What is left for the functions of this crate when a module has used all of its stack.
const HOST_STACK: usize = 1 << 20;
/// How many lines of the log can wait for the caller before the module waits too.
const QUEUED_LINES: usize = 64;
/// How often a run's [`Signal`] is read.
const STOP_CHECK: Duration = Duration::from_millis(100);

/// Ends the message of [`GeneratorError::System`].
pub(crate) const SYSTEM_HINT: &str = ". It needs threads, memory and the right to run generated \
    code, which systemd's MemoryDenyWriteExecute=yes takes away";

pub(crate) fn engine() -> Result<&'static dyn Engine, GeneratorError> {
    Ok(&Wasmtime)
}

pub(crate) fn stopwatch() -> impl Fn() -> Duration {
    let began = Instant::now();
    move || began.elapsed()
}

struct Wasmtime;

impl Engine for Wasmtime {
    fn compile(
        &self,
        code: &Code,
        timeout: Duration,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Box<dyn Module>, GeneratorError> {
        compile::load(timeout, code, cache.cloned())
    }
}

struct Compiled {
    module: wasmtime::Module,
    linker: wasmtime::Linker<Host>,
}

impl Compiled {
    fn boxed(module: wasmtime::Module) -> Result<Box<dyn Module>, GeneratorError> {
        let linker = instance::linker(module.engine()).map_err(|error| failed(&error))?;
        Ok(Box::new(Self { module, linker }))
    }
}

impl Module for Compiled {
    fn has_export(&self, name: &str) -> bool {
        self.module.get_export(name).is_some()
    }

    fn has_import(&self, import: Import) -> bool {
        self.module.imports().any(|known| known.name() == import.name())
    }

    fn memory_bytes(&self) -> u64 {
        let memory = self.module.get_export("memory");
        memory
            .and_then(|export| {
                export.memory().map(|memory_type| memory_type.minimum() * memory_type.page_size())
            })
            .unwrap_or(0)
    }

    fn run(
        &self,
        runtime: Runtime,
        limits: Limits,
        log: Option<&mut dyn FnMut(&str)>,
        work: &mut (dyn FnMut(&mut dyn Instance) + Send),
    ) -> Result<(), GeneratorError> {
        let limits = meter::limited(limits);
        // The CPU time cannot reach the limit before this.
        let deadline = Instant::now() + limits.time;
        run_on_thread(self.module.engine(), runtime, deadline, log, |runtime, stop| {
            instance::run(self, Host { runtime, limits, stop }, work)
        })
    }
}

/// The caller's thread watches the time, and passes on the module's lines.
fn run_on_thread(
    engine: &wasmtime::Engine,
    mut runtime: Runtime,
    deadline: Instant,
    mut log: Option<&mut dyn FnMut(&str)>,
    run: impl FnOnce(Runtime, Signal) -> Result<(), GeneratorError> + Send,
) -> Result<(), GeneratorError> {
    let stop = &Signal::current();
    thread::scope(|scope| {
        let (running, lines) = mpsc::sync_channel(QUEUED_LINES);
        if log.is_some() {
            let output = running.clone();
            // The caller is gone only if it panicked.
            runtime.log_to(move |line| drop(output.send(line)));
        }
        let run = move || {
            let _running = running;
            (run(runtime, stop.clone()), meter::cpu_time())
        };
        let thread = thread::Builder::new()
            .name("witness".into())
            .stack_size(STACK + HOST_STACK)
            .spawn_scoped(scope, run)
            .map_err(no_thread)?;
        // Most runs end before they need a thread that watches their signal.
        let mut unwatched = stop.0.is_some().then(|| Instant::now() + STOP_CHECK);
        let mut _watching = None;
        loop {
            let now = Instant::now();
            if unwatched.take_if(|until| *until <= now).is_some() {
                _watching = Some(watch_signal(scope, engine, stop));
            }
            let wait_limit =
                unwatched.unwrap_or(deadline).min(deadline).checked_duration_since(now);
            if wait_limit.is_none() {
                // Each new epoch makes all sandboxes of this generator look at their deadlines.
                engine.increment_epoch();
            }
            match lines.recv_timeout(wait_limit.unwrap_or(Duration::from_millis(10))) {
                Ok(line) => log.iter_mut().for_each(|log| log(&line)),
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => break,
            }
        }
        let panicked = |_| GeneratorError::Failed("the sandbox has a defect".into());
        let (result, cpu_time) = thread.join().map_err(panicked)?;
        meter::charge(cpu_time);
        result
    })
}

/// Interrupts the run after its signal, until the result is dropped. The caller's thread must not
/// wake up for this, because a worker would take that for the progress of a run that hangs.
fn watch_signal<'scope>(
    scope: &'scope thread::Scope<'scope, '_>,
    engine: &'scope wasmtime::Engine,
    stop: &'scope Signal,
) -> mpsc::Sender<()> {
    let (watching, ended) = mpsc::channel();
    let watch = move || {
        while ended.recv_timeout(STOP_CHECK) == Err(mpsc::RecvTimeoutError::Timeout) {
            if stop.check().is_err() {
                engine.increment_epoch();
            }
        }
    };
    // Without this thread, the run still ends at its time limit.
    drop(thread::Builder::new().name("stop-check".into()).spawn_scoped(scope, watch));
    watching
}

fn failed(error: &wasmtime::Error) -> GeneratorError {
    match is_system_error(error) {
        true => GeneratorError::System(format!("{error:#}")),
        false => GeneratorError::Failed(brief(error)),
    }
}

/// Whether a system call or an allocation failed. Only the type tells: a module can choose text.
fn is_system_error(error: &wasmtime::Error) -> bool {
    error.is::<rustix::io::Errno>()
        || error.is::<io::Error>()
        || error.is::<wasmtime::OutOfMemory>()
}

fn no_thread(error: io::Error) -> GeneratorError {
    GeneratorError::System(format!("it has no thread for it: {error}"))
}

/// The innermost cause. It can quote names from the module, so its length is bounded.
fn brief(error: &wasmtime::Error) -> String {
    error.root_cause().to_string().chars().filter(|letter| !letter.is_control()).take(200).collect()
}
