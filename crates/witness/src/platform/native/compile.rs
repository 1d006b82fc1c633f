//! Compiles a module to native code, rewritten or unchanged.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use wasmtime::{Config, Engine, Module, WasmFeatures};

use super::cache::{CodeCache, Name};
use super::interpreted::Interpreted;
use super::{Compiled, STACK, brief, failed, is_system_error, memories, no_thread};
use crate::GeneratorError;
use crate::engine::{self, Code, Form};

pub(crate) fn config() -> Config {
    let mut config = Config::new();
    // circom uses WebAssembly 1.0. The rest is what C compilers use by default.
    let features = WasmFeatures::WASM1
        | WasmFeatures::BULK_MEMORY
        | WasmFeatures::SIGN_EXTENSION
        | WasmFeatures::SATURATING_FLOAT_TO_INT;
    config.wasm_features(!features, false);
    // For the field functions.
    config.wasm_wide_arithmetic(true);
    config.async_stack_size(STACK);
    config.max_wasm_stack(STACK);
    config.epoch_interruption(true);
    // An image of the memory would span all signals, and have no huge pages.
    config.memory_init_cow(false);
    memories::supply(&mut config);
    // A thread would catch the traps there, and a host's `fork` would lose that thread.
    config.macos_use_mach_ports(false);
    // These only serve backtraces.
    config.generate_address_map(false);
    config.native_unwind_info(cfg!(windows));
    config.wasm_backtrace_max_frames(None);
    config
}

/// Takes the module from the cache, or else prepares it for the interpreter, or else compiles it.
pub(super) fn load(
    time: Duration,
    code: &Code,
    cache: Option<Arc<CodeCache>>,
) -> Result<Box<dyn engine::Module>, GeneratorError> {
    // Only our own field functions may use wide arithmetic, which is a new part of the sandbox that
    // circom does not need. So the module is validated without it, before they are put in.
    let [strict, engine] = [false, true].map(|is_wide| {
        Engine::new(config().wasm_wide_arithmetic(is_wide))
            .map_err(|error| GeneratorError::System(brief(&error)))
    });
    let strict = strict?;
    let engine = engine?;
    let entry =
        cache.map(|cache| (cache, Name::new(&engine, (&code.original, code.may_rewrite()))));
    // Only a module that has passed the checks below gets an entry.
    if let Some(module) = entry.as_ref().and_then(|(cache, name)| cache.load(&engine, *name)) {
        return Compiled::boxed(module);
    }
    if code.form == Form::OnlyInterpreted {
        code.check()?;
        let valid = Module::validate(&strict, &code.original);
        valid.map_err(|error| GeneratorError::NotCircom(brief(&error)))?;
        let module = Interpreted::for_ever(&code.original, &engine);
        return Ok(Box::new(module.ok_or_else(GeneratorError::needs_compiler)?));
    }
    let is_valid = || code.check().is_ok() && Module::validate(&strict, &code.original).is_ok();
    if code.form == Form::Interpreted
        && let Some(module) = Interpreted::new(&code.original, &engine, entry.as_ref(), is_valid)
    {
        return Ok(Box::new(module));
    }
    if code.form == Form::BrieflyInterpreted {
        // A machine that cannot compile must say so before it is given any work.
        memories::try_executable().map_err(|error| failed(&error))?;
        let is_valid = match &entry {
            Some((cache, name)) => cache.is_valid(*name, is_valid),
            None => is_valid(),
        };
        if is_valid && let Some(module) = Interpreted::briefly(&code.original, &engine) {
            return Ok(Box::new(module));
        }
    }
    Compiled::boxed(compile_within(time, code, [strict, engine], entry)?)
}

fn compile_within(
    time: Duration,
    code: &Code,
    [strict, engine]: [Engine; 2],
    entry: Option<(Arc<CodeCache>, Name)>,
) -> Result<Module, GeneratorError> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    code.check()?;
    let caller = Arc::new(());
    let code = code.clone();
    let waiting = Arc::downgrade(&caller);
    let (send, receive) = mpsc::sync_channel(1);
    let compile = move || {
        let module = Module::validate(&strict, &code.original).and_then(|()| {
            let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
            wasmtime::ensure!(waiting.upgrade().is_some(), "the caller has left");
            let module = first_that_compiles(&engine, || code.rewritten(), &code.original)?;
            drop(turn);
            // Without an entry, the next start compiles the module again.
            drop(entry.map(|(cache, name)| cache.store(name, &module)));
            Ok(module)
        });
        // The caller may have left in the meantime.
        let _ = send.send((module, super::meter::cpu_time()));
    };
    thread::Builder::new()
        .name("compile".into())
        .stack_size(STACK)
        .spawn(compile)
        .map_err(no_thread)?;
    let received = receive.recv_timeout(time).map(|(module, cpu_time)| {
        super::meter::charge(cpu_time);
        module
    });
    match received {
        Ok(Ok(module)) => Ok(module),
        Ok(Err(error)) if is_system_error(&error) => Err(failed(&error)),
        Ok(Err(error)) => Err(GeneratorError::NotCircom(brief(&error))),
        Err(mpsc::RecvTimeoutError::Timeout) => {
            Err(GeneratorError::Limit(format!("compiling it took more than {time:?}")))
        }
        Err(mpsc::RecvTimeoutError::Disconnected) => {
            Err(GeneratorError::Failed("the compiler has a defect".into()))
        }
    }
}

/// Compiles the original if the rewrite fails in any way, because the user's file is not at fault.
fn first_that_compiles(
    engine: &Engine,
    rewrite: impl FnOnce() -> Option<Vec<u8>>,
    original: &[u8],
) -> wasmtime::Result<Module> {
    match catch_unwind(AssertUnwindSafe(|| Some(Module::from_binary(engine, &rewrite()?)))) {
        Ok(Some(Ok(module))) => Ok(module),
        // The cache would keep the slower form after the machine has recovered.
        Ok(Some(Err(error))) if is_system_error(&error) => Err(error),
        _ => Module::from_binary(engine, original),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rewrite_that_fails_gives_way_to_the_original() {
        let engine = Engine::new(&config()).unwrap();
        let module = |name: &str, code: &str| {
            wat::parse_str(format!("(module (func (export {name:?}) {code}))")).ok()
        };
        let chosen = |rewrite: &dyn Fn() -> Option<Vec<u8>>| {
            let compiled = first_that_compiles(&engine, rewrite, &module("old", "").unwrap());
            compiled.unwrap().exports().next().unwrap().name().to_owned()
        };
        assert_eq!(chosen(&|| module("new", "")), "new");
        assert_eq!(chosen(&|| Some(module("new", "drop").unwrap())), "old");
        assert_eq!(chosen(&|| panic!("a defect of the rewriter")), "old");
    }
}
