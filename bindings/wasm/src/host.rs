//! What the module asks of JavaScript: arguments, results, random bytes, and an end after a panic.

#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout, System};

use zkpnet_algebra::wiped::Wiped;

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    safe fn argument_len() -> usize;
    /// Writes at most `len` bytes of the next argument, and removes it.
    fn take_argument(to: *mut u8, len: usize);
    fn output(channel: Channel, from: *const u8, len: usize);
    fn fill_random(to: *mut u8, len: usize);
    safe fn out_of_memory() -> !;
}

#[repr(u32)]
pub(crate) enum Channel {
    Result,
    /// A line of circom's `log()`.
    Log,
    /// The call has failed, and the instance stays usable.
    Error,
    /// The code of that error.
    Code,
    /// The place of a panic, which a trap follows.
    Panic,
    /// The name of an input that was reduced.
    Reduced,
}

pub(crate) fn send(channel: Channel, bytes: impl AsRef<[u8]>) {
    let bytes = bytes.as_ref();
    // SAFETY: the host copies this range before it returns.
    unsafe { output(channel, bytes.as_ptr(), bytes.len()) }
}

pub(crate) fn respond(bytes: impl AsRef<[u8]>) {
    send(Channel::Result, bytes);
}

fn argument<const N: usize>() -> Vec<[u8; N]> {
    let mut items = vec![[0; N]; argument_len() / N];
    let bytes = items.as_flattened_mut();
    // SAFETY: the host writes only to this range.
    unsafe { take_argument(bytes.as_mut_ptr(), bytes.len()) };
    items
}

/// The next argument. So are the results of the next three functions.
pub(crate) fn bytes() -> Vec<u8> {
    argument::<1>().into_flattened()
}

pub(crate) fn text() -> String {
    String::from_utf8_lossy(&bytes()).into_owned()
}

pub(crate) fn secret() -> Wiped<u8> {
    Wiped::of(bytes(), 0)
}

pub(crate) fn scalars() -> Wiped<[u8; 32]> {
    Wiped::of(argument(), [0; 32])
}

/// getrandom's custom back end. A host without a generator throws, which ends the instance.
#[unsafe(no_mangle)]
unsafe fn __getrandom_v03_custom(to: *mut u8, len: usize) -> Result<(), getrandom::Error> {
    // SAFETY: getrandom passes a range that may be written, and the host writes only to it.
    unsafe { fill_random(to, len) };
    Ok(())
}

/// A panic's message could contain a secret, so the host gets only its place.
pub(crate) fn report_panics() {
    std::panic::set_hook(Box::new(|panic| {
        send(Channel::Panic, panic.location().map(ToString::to_string).unwrap_or_default());
    }));
}

/// Without this, a failed allocation would be a trap like any other.
struct Reporting;

#[global_allocator]
static ALLOCATOR: Reporting = Reporting;

fn checked(block: *mut u8) -> *mut u8 {
    if block.is_null() { out_of_memory() } else { block }
}

// SAFETY: each call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for Reporting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        checked(unsafe { System.alloc(layout) })
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        checked(unsafe { System.realloc(block, layout, size) })
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { System.dealloc(block, layout) }
    }
}
