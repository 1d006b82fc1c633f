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

/// In a browser, rewriting a circuit with fewer signals takes longer than several of its runs.
const SMALL_SIGNALS: u32 = 1 << 16;
/// How long such a circuit runs unchanged, in total. Rewriting it takes about as long.
const DEFERRAL: Duration = Duration::from_millis(200);

pub(crate) struct Runner {
    wasm: Arc<[u8]>,
    cache: Option<Arc<CodeCache>>,
    may_compile: bool,
    pub(crate) first: Arc<Program>,
    /// The running time that is left before a deferred rewrite.
    deferral: Mutex<Option<Duration>>,
    /// Replaces a first form that is interpreted or deferred.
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
        let may_defer = crate::IS_HOSTED && code.form == Form::Interpreted;
        Self::with_deferral(may_defer.then_some(DEFERRAL), code, limits, cache)
    }

    pub(crate) fn with_deferral(
        deferral: Option<Duration>,
        mut code: Code,
        limits: Limits,
        cache: Option<&Arc<CodeCache>>,
    ) -> Result<Self, GeneratorError> {
        let is_small =
            || rewrite::signals(&code.original).is_some_and(|signals| signals < SMALL_SIGNALS);
        let deferral = deferral.filter(|_| is_small());
        if deferral.is_some() {
            code.form = Form::Unchanged;
        }
        let first = Program::compile(&code, limits.compilation, cache)?;
        let unchanged = Mutex::new(deferral.map(|_| Arc::clone(&first)));
        let deferral = Mutex::new(deferral);
        let compiled = Mutex::default();
        Ok(Self {
            wasm: code.original,
            cache: cache.cloned(),
            may_compile: code.form != Form::OnlyInterpreted,
            first,
            deferral,
            compiled,
            unchanged,
        })
    }

    pub(crate) fn run<T: Send>(
        &self,
        limits: Limits,
        mut log: Option<&mut (dyn FnMut(&str) + Send)>,
        work: impl Fn(&mut Sandbox<'_>) -> Result<T, GeneratorError> + Sync,
    ) -> Result<T, GeneratorError> {
        let mut shown = 0;
        let mut attempt = |program: &Program| {
            let mut lines = 0;
            let mut fault = None;
            let shown = &mut shown;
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
        let deferral = || self.deferral.lock().unwrap_or_else(PoisonError::into_inner);
        if deferral().take_if(|left| left.is_zero()).is_some() {
            // If this fails, the first form still works.
            program = self.next_form(&program, limits).unwrap_or(program);
        }
        let elapsed = platform::stopwatch();
        let (mut result, mut fault) = attempt(&program);
        if let Some(left) = &mut *deferral() {
            *left = left.saturating_sub(elapsed());
        }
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

    /// Call this before each witness. It compiles a module that has been interpreted often enough.
    pub(crate) fn compile_if_due(&self, limits: Limits) -> Result<(), GeneratorError> {
        let program = self.current();
        if !program.module.admit_witness() {
            self.next_form(&program, limits)?;
        }
        Ok(())
    }

    /// The form in which a run begins.
    fn current(&self) -> Arc<Program> {
        let compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner).clone();
        compiled.unwrap_or_else(|| Arc::clone(&self.first))
    }

    pub(crate) fn uncompiled_bytes(&self) -> Option<u64> {
        let is_due = self.may_compile && self.current().module.is_interpreted();
        is_due.then_some(self.wasm.len() as u64)
    }

    /// A failure is not kept, because its cause may be a busy machine.
    fn next_form(&self, last: &Program, limits: Limits) -> Result<Arc<Program>, GeneratorError> {
        if !self.may_compile {
            return Err(GeneratorError::needs_compiler());
        }
        let elapsed = platform::stopwatch();
        let (form, kept) = match last.module.is_interpreted() || !last.is_rewritten() {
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
