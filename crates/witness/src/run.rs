//! Runs a generator within its limits, and again unchanged if its rewritten form gives up.

use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::compile::{Form, Program};
use crate::log::{self, Log};
use crate::sandbox::{Fault, Sandbox};
use crate::{CodeCache, GeneratorError, Limits, STACK, field, no_thread};

/// What is left for the functions of this crate when a module has used all of its stack.
const STACK_OF_HOST: usize = 1 << 20;

const OF_STACK: &str = "its stack runs past the end of its memory, as it does in snarkjs; circom's \
    code copies a function's arguments before it makes room for them, so pass smaller arrays, \
    recurse less deeply, or use circom's C++ generator";

pub(crate) struct Runner {
    wasm: Arc<[u8]>,
    cache: Option<Arc<CodeCache>>,
    /// Each run begins with this one.
    pub(crate) first: Arc<Program>,
    /// Compiled when a run needs it, which few circuits ever do.
    pub(crate) unchanged: Mutex<Option<Arc<Program>>>,
}

impl Runner {
    pub(crate) fn new(
        wasm: &[u8],
        form: Form,
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Self, GeneratorError> {
        let wasm = wasm.into();
        let first = Program::compile(&wasm, form, limits.compilation, cache)?;
        Ok(Self { wasm, cache: cache.cloned(), first, unchanged: Mutex::default() })
    }

    pub(crate) fn run<T: Send>(
        &self,
        limits: Limits,
        mut log: Option<&mut (dyn FnMut(&str) + Send)>,
        work: impl Fn(&mut Sandbox) -> Result<T, GeneratorError> + Sync,
    ) -> Result<T, GeneratorError> {
        let mut shown = 0;
        let mut attempt = |program: &Program| {
            let (mut lines, mut fault, shown) = (0, None, &mut shown);
            // The second run repeats the lines of the first.
            let show = log.as_mut().map(|log| {
                move |line: &str| {
                    lines += 1;
                    if lines > *shown {
                        *shown = lines;
                        log(line);
                    }
                }
            });
            let result = run_once(program, limits, show, |sandbox| {
                work(sandbox).inspect_err(|_| fault = sandbox.fault)
            });
            (result, fault)
        };
        let (mut result, mut fault) = attempt(&self.first);
        if fault.is_some() && self.first.is_rewritten() {
            (result, fault) = attempt(&*self.unchanged(limits)?);
        }
        match fault {
            Some(Fault::AtEnd { stack_left }) if stack_left < field::largest_frame(&self.wasm) => {
                Err(GeneratorError::Failed(OF_STACK.into()))
            }
            _ => result,
        }
    }

    fn unchanged(&self, limits: Limits) -> Result<Arc<Program>, GeneratorError> {
        let began = Instant::now();
        let mut kept = self.unchanged.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = &*kept {
            return Ok(Arc::clone(program));
        }
        // The wait for another thread's attempt counts, too.
        let time =
            limits.compilation.saturating_sub(Duration::from_secs(began.elapsed().as_secs()));
        let program = Program::compile(&self.wasm, Form::Unchanged, time, self.cache.as_ref())?;
        Ok(Arc::clone(kept.insert(program)))
    }
}

/// Runs the module in a new sandbox, on a thread of its own. This thread watches the time, and
/// passes on the module's lines.
fn run_once<T: Send>(
    program: &Program,
    limits: Limits,
    mut log: Option<impl FnMut(&str)>,
    work: impl FnOnce(&mut Sandbox) -> Result<T, GeneratorError> + Send,
) -> Result<T, GeneratorError> {
    let deadline = Instant::now() + limits.time;
    thread::scope(|scope| {
        let (running, lines) = mpsc::sync_channel(log::WAITING);
        let output = log.is_some().then(|| Log::new(running.clone()));
        let run = move || {
            let _running = running;
            let Program { module, linker, wires } = program;
            work(&mut Sandbox::new(module, linker, *wires, limits, deadline, output)?)
        };
        let thread = thread::Builder::new()
            .name("witness".into())
            .stack_size(STACK + STACK_OF_HOST)
            .spawn_scoped(scope, run)
            .map_err(no_thread)?;
        loop {
            let patience = deadline.checked_duration_since(Instant::now());
            if patience.is_none() {
                // Each new epoch makes all sandboxes of this generator look at their deadlines.
                program.module.engine().increment_epoch();
            }
            match lines.recv_timeout(patience.unwrap_or(Duration::from_millis(10))) {
                Ok(line) => log.iter_mut().for_each(|log| log(&line)),
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => break,
            }
        }
        let panicked = |_| Err(GeneratorError::Failed("the sandbox has a defect".into()));
        thread.join().unwrap_or_else(panicked)
    })
}
