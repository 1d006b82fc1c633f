//! Decides how long a module is interpreted, and gives each such run its memory.
//!
//! A module is interpreted until its runs have taken about as long as compiling it would. The cache
//! carries their number from one process to the next. Their work would tell about the inputs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use wasmtime::{Engine, Memory, MemoryType, Store};

use super::cache::{CodeCache, Name};
use super::interpreter::{Machine, PAGE, Script};
use super::{failed, meter, pages, run_on_thread};
use crate::engine::{Halt, Import, Instance, Module, Runtime};
use crate::{GeneratorError, Limits, rewrite};

/// The time of a compilation in steps: for any module, and for each byte of its code.
const COMPILATION_ALWAYS: u64 = 17_000_000;
const COMPILATION_PER_BYTE: u64 = 50;
/// A compilation that takes no more steps for each wire adds little to the first proof.
const AFFORDABLE_PER_WIRE: u64 = 450;
/// A generator that is too slow for so many runs is compiled in its first, before much is wasted.
const RUNS_MIN: u64 = 8;
/// A run with less work is not counted, such as one that only asks for the circuit's sizes.
const COUNTED_MIN: u64 = 50_000;
/// A circuit with so many tasks is likely to get many more, so the service then compiles it.
const BRIEF_WITNESSES: u64 = 16;
/// The service compiles a larger circuit while it loads it, so that preloading includes that.
const BRIEF_WIRES_MAX: u32 = 1 << 18;
/// How far the memory can grow, for circom's stack.
const GROWTH_MAX: usize = 64 << 20;
/// The system frees the stack of an ended thread, but can keep this much of its top.
const KEPT_STACK: usize = 32 << 10;

pub(super) struct Interpreted {
    script: Script,
    engine: Engine,
    /// The estimated time of a compilation, in steps. `None` if there will be none.
    compilation: Option<u64>,
    runs: AtomicU64,
    /// How many more witnesses are interpreted, however quick they are.
    witnesses_left: AtomicU64,
    entry: Option<(Arc<CodeCache>, Name)>,
}

impl Interpreted {
    /// `None` if the module should be compiled. `entry` is where its code would be cached.
    pub(super) fn new(
        wasm: &Arc<[u8]>,
        engine: &Engine,
        entry: Option<&(Arc<CodeCache>, Name)>,
        is_valid: impl FnOnce() -> bool,
    ) -> Option<Self> {
        // Only a valid module gets a count.
        let count = entry.and_then(|(cache, name)| cache.load_count(*name));
        let runs = count.or_else(|| is_valid().then_some(0))?.into();
        let module = Self::for_ever(wasm, engine)?;
        let compilation = compilation_steps(&module.script);
        if compilation <= AFFORDABLE_PER_WIRE * u64::from(module.script.wires()?) {
            return None;
        }
        Some(Self { compilation: Some(compilation), runs, entry: entry.cloned(), ..module })
    }

    /// For a valid module in the service. `None` if it should be compiled now.
    pub(super) fn briefly(wasm: &Arc<[u8]>, engine: &Engine) -> Option<Self> {
        let module = Self::for_ever(wasm, engine)?;
        let compilation = compilation_steps(&module.script);
        let wires = module.script.wires().filter(|wires| *wires <= BRIEF_WIRES_MAX)?;
        let is_affordable = compilation <= AFFORDABLE_PER_WIRE * u64::from(wires);
        let witnesses_left = if is_affordable { 0 } else { BRIEF_WITNESSES }.into();
        Some(Self { compilation: Some(compilation), witnesses_left, ..module })
    }

    /// For a valid module that is never compiled. `None` if it has code that circom does not write.
    pub(super) fn for_ever(wasm: &Arc<[u8]>, engine: &Engine) -> Option<Self> {
        // As with a rewrite, a defect here must not fail the user's file.
        let script = std::panic::catch_unwind(|| Script::new(wasm)).ok()??;
        Some(Self {
            script,
            engine: engine.clone(),
            compilation: None,
            runs: 0.into(),
            witnesses_left: u64::MAX.into(),
            entry: None,
        })
    }

    fn count_run(&self) {
        let runs = self.runs.fetch_add(1, Ordering::Relaxed) + 1;
        if let Some((cache, name)) = &self.entry {
            // Other processes may have counted meanwhile.
            let runs = runs.max(cache.load_count(*name).map_or(0, |stored| stored + 1));
            // Without the count, the module is only compiled later.
            let _ = cache.store_count(*name, runs);
        }
    }
}

fn compilation_steps(script: &Script) -> u64 {
    COMPILATION_ALWAYS + COMPILATION_PER_BYTE * script.code_bytes()
}

impl Module for Interpreted {
    fn has_export(&self, name: &str) -> bool {
        name == rewrite::MARK || self.script.export_names.iter().any(|export| export == name)
    }

    fn has_import(&self, import: Import) -> bool {
        self.script.imports.iter().any(|known| known.name() == import.name())
    }

    fn memory_bytes(&self) -> u64 {
        self.script.memory_bytes as u64
    }

    fn is_interpreted(&self) -> bool {
        true
    }

    fn admit_witness(&self) -> bool {
        let one_less = |left: u64| left.checked_sub(1);
        self.witnesses_left.try_update(Ordering::Relaxed, Ordering::Relaxed, one_less).is_ok()
    }

    fn run(
        &self,
        runtime: Runtime,
        limits: Limits,
        log: Option<&mut dyn FnMut(&str)>,
        work: &mut (dyn FnMut(&mut dyn Instance) + Send),
    ) -> Result<(), GeneratorError> {
        let deadline = Instant::now() + meter::limited(limits).time;
        let len = self.script.memory_bytes;
        if len > limits.memory {
            return Err(Halt::out_of_memory(limits.memory).into_error());
        }
        run_on_thread(&self.engine, runtime, deadline, log, |runtime, stop| {
            let pages = (len.saturating_add(GROWTH_MAX).min(limits.memory) / PAGE).min(1 << 16);
            let mut store = Store::new(&self.engine, ());
            let memory =
                MemoryType::new(pages as u32, None).and_then(|kind| Memory::new(&mut store, kind));
            let capacity = memory.map_err(|error| failed(&error))?.data_mut(&mut store);
            pages::prefer_huge(&mut capacity[..len]);
            let runs = (self.runs.load(Ordering::Relaxed) + 1).max(RUNS_MIN);
            let share = self.compilation.map_or(u64::MAX, |steps| steps / runs);
            let mut machine =
                WipeOnDrop(Machine::new(&self.script, capacity, runtime, share, deadline, stop));
            work(&mut machine.0);
            if machine.0.work >= COUNTED_MIN {
                self.count_run();
            }
            Ok(())
        })
    }
}

struct WipeOnDrop<'a>(Machine<'a>);

impl Drop for WipeOnDrop<'_> {
    #[inline(never)]
    fn drop(&mut self) {
        pages::wipe(self.0.memory());
        std::hint::black_box(&mut [0u8; KEPT_STACK]);
    }
}
