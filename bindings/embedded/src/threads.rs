//! Runs each call on a new thread, so that it depends on nothing of the caller's: not on its stack
//! size, rounding mode or signal mask. The prover's other threads inherit from these.

// Needed to set the rounding mode.
#![allow(unsafe_code)]

use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Mutex, PoisonError};
use std::{io, process, thread};

use crate::Error;
use crate::system;

/// The process that made the first call, or 0.
static OWNER: AtomicU32 = AtomicU32::new(0);
/// The place of the last panic. Its message could contain a value.
static DEFECT: Mutex<String> = Mutex::new(String::new());

/// A child of `fork` lacks the prover's threads, and may find any lock taken for ever. So this must
/// come before anything that can wait.
pub(crate) fn check_process() -> Result<(), Error> {
    // A descendant can get the owner's id, as in a new PID namespace.
    extern "C" fn in_child() {
        OWNER.store(u32::MAX, SeqCst);
    }
    match OWNER.compare_exchange(0, process::id(), SeqCst, SeqCst) {
        Ok(_) => {
            // The library's threads and handlers outlive every call.
            system::stay_loaded();
            system::after_fork(in_child);
        }
        Err(owner) if owner == process::id() => {}
        Err(_) => return Err(Error::Forked),
    }
    Ok(())
}

/// A binding has its own copy of Rust's runtime, so a host in Rust keeps its hook.
pub(crate) fn silence_panics() {
    panic::set_hook(Box::new(|panic| {
        let index = panic.location().map(ToString::to_string).unwrap_or_default();
        *DEFECT.lock().unwrap_or_else(PoisonError::into_inner) = index;
    }));
}

pub(crate) fn run<T: Send>(work: impl FnOnce() -> Result<T, Error> + Send) -> Result<T, Error> {
    thread::scope(|scope| {
        let thread = builder().spawn_scoped(scope, || isolated(work)).map_err(no_thread)?;
        thread.join().unwrap_or_else(|_| Err(defect()))
    })
}

pub(crate) fn spawn<T>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    then: impl FnOnce(Result<T, Error>) + Send + 'static,
) -> Result<(), Error> {
    builder().spawn(|| then(isolated(work))).map(drop).map_err(no_thread)
}

fn builder() -> thread::Builder {
    thread::Builder::new().name("zkpnet".into()).stack_size(2 << 20)
}

fn isolated<T>(work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    // The kernels for AVX2 compute with doubles. They need rounding to nearest, and no exceptions.
    #[cfg(target_arch = "x86_64")]
    // SAFETY: this sets the default state, which Rust assumes.
    unsafe {
        std::arch::asm!("ldmxcsr [{}]", in(reg) &0x1f80_u32, options(nostack));
    }
    system::block_signals();
    let result = caught(work);
    // The C library reuses the stack for the host's next thread.
    zkpnet_groth16::wiped::wipe_stack();
    result
}

/// Inlined, the work's variables would be above the part of the stack that is wiped.
#[inline(never)]
pub(crate) fn caught<T>(work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err(defect()))
}

fn defect() -> Error {
    let index = DEFECT.lock().unwrap_or_else(PoisonError::into_inner);
    Error::Other(format!("zkpnet has a defect at {index}: please report it"))
}

fn no_thread(error: io::Error) -> Error {
    Error::Other(format!("cannot start a thread: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_becomes_an_error_with_its_place_and_without_its_message() {
        let usual = panic::take_hook();
        let (send, receive) = std::sync::mpsc::channel();
        silence_panics();
        spawn(|| panic!("secret"), move |result| send.send(result).unwrap()).unwrap();
        let results: [Result<(), _>; 2] = [receive.recv().unwrap(), run(|| panic!("secret"))];
        panic::set_hook(usual);
        for message in results.map(|result| result.unwrap_err().to_string()) {
            assert!(message.contains(file!()) && !message.contains("secret"), "{message}");
        }
    }
}
