//! Runs a generator within its limits, and again in its next [`Form`] if one gives up.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::engine::{Code, Form, Module, Runtime};
use crate::rewrite::{self, Wires};
use crate::sandbox::{Fault, Sandbox};
use crate::{CodeCache, GeneratorError, Limits, check, platform};

const STACK_OVERRUN: &str = "its stack runs past the end of its memory, as it does in snarkjs; \
    circom's code copies a function's arguments before it makes room for them, so pass smaller \
    arrays, recurse less deeply, or use circom's C++ generator";

pub(crate) struct Runner {
    wasm: Arc<[u8]>,
    cache: Option<Arc<CodeCache>>,
    pub(crate) first: Arc<Program>,
    /// Replaces an interpreted first form, once that has given up.
    compiled: Mutex<Option<Arc<Program>>>,
    /// Compiled when a run needs it, which few circuits ever do.
    pub(crate) unchanged: Mutex<Option<Arc<Program>>>,
}

impl Runner {
    pub(crate) fn new(
        code: Code,
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Self, GeneratorError> {
        let first = Program::compile(&code, limits.compilation, cache)?;
        let (compiled, unchanged) = Default::default();
        Ok(Self { wasm: code.original, cache: cache.cloned(), first, compiled, unchanged })
    }

    pub(crate) fn run<T: Send>(
        &self,
        limits: Limits,
        mut log: Option<&mut (dyn FnMut(&str) + Send)>,
        work: impl Fn(&mut Sandbox<'_>) -> Result<T, GeneratorError> + Sync,
    ) -> Result<T, GeneratorError> {
        let mut shown = 0;
        let mut attempt = |program: &Program| {
            let (mut lines, mut fault, shown) = (0, None, &mut shown);
            // A later run repeats the lines of an earlier one.
            let show = log.as_mut().map(|log| {
                move |line: &str| {
                    lines += 1;
                    if lines > *shown {
                        *shown = lines;
                        log(line);
                    }
                }
            });
            let result = program
                .run(limits, show, |sandbox| work(sandbox).inspect_err(|_| fault = sandbox.fault));
            (result, fault)
        };
        let mut program = self.current();
        let (mut result, mut fault) = attempt(&program);
        while fault.is_some() && program.is_rewritten() {
            program = self.next_form(&program, limits)?;
            (result, fault) = attempt(&program);
        }
        match fault {
            Some(Fault::AtEnd { stack_left })
                if stack_left < rewrite::largest_frame(&self.wasm) =>
            {
                Err(GeneratorError::Failed(STACK_OVERRUN.into()))
            }
            _ => result,
        }
    }

    /// The form in which a run begins.
    fn current(&self) -> Arc<Program> {
        let compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner).clone();
        compiled.unwrap_or_else(|| Arc::clone(&self.first))
    }

    pub(crate) fn uncompiled_bytes(&self) -> Option<u64> {
        self.current().module.is_interpreted().then_some(self.wasm.len() as u64)
    }

    /// A failure is not kept, because its cause may be a busy machine.
    fn next_form(&self, last: &Program, limits: Limits) -> Result<Arc<Program>, GeneratorError> {
        let elapsed = platform::stopwatch();
        let (form, kept) = match last.module.is_interpreted() {
            true => (Form::Rewritten, &self.compiled),
            false => (Form::Unchanged, &self.unchanged),
        };
        let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(program) = &*kept {
            return Ok(Arc::clone(program));
        }
        // The wait for another thread's attempt counts, too.
        let time = limits.compilation.saturating_sub(Duration::from_secs(elapsed().as_secs()));
        let code = Code { original: Arc::clone(&self.wasm), form };
        let program = Program::compile(&code, time, self.cache.as_ref())?;
        Ok(Arc::clone(kept.insert(program)))
    }
}

/// One form of a module, ready to run.
pub(crate) struct Program {
    pub(crate) module: Box<dyn Module>,
    templates: Arc<[String]>,
    /// Only a rewritten or interpreted module has these.
    wires: Option<Wires>,
}

impl Program {
    fn compile(
        code: &Code,
        timeout: Duration,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Arc<Self>, GeneratorError> {
        let module = platform::engine()?.compile(code, timeout, cache)?;
        // The original can have the mark, too.
        let is_rewritten = code.may_rewrite() && module.has_export(rewrite::MARK);
        let wires = is_rewritten.then(|| Wires::from_wasm(&code.original));
        let templates = check::templates(&code.original).into();
        Ok(Arc::new(Self { module, templates, wires: wires.flatten() }))
    }

    pub(crate) const fn is_rewritten(&self) -> bool {
        self.wires.is_some()
    }

    /// Calls `work` with a new sandbox.
    fn run<T: Send>(
        &self,
        limits: Limits,
        mut log: Option<impl FnMut(&str)>,
        mut work: impl FnMut(&mut Sandbox<'_>) -> Result<T, GeneratorError> + Send,
    ) -> Result<T, GeneratorError> {
        let runtime = Runtime::new(&*self.module, Arc::clone(&self.templates), limits.memory);
        let mut result = Err(GeneratorError::Failed("the engine did not run it".into()));
        self.module.run(runtime, limits, log.as_mut().map(|log| log as _), &mut |instance| {
            result = work(&mut Sandbox::new(&*self.module, instance, self.wires));
        })?;
        result
    }
}
