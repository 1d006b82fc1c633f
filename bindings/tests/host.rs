//! A host in Rust that links the static library keeps its own allocator and panic hook.

use std::alloc::{GlobalAlloc, Layout, System};
use std::ffi::{c_char, c_int};
use std::panic;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

#[link(name = "rapidsnark", kind = "static")]
unsafe extern "C" {
    fn groth16_prover_create_zkey_file(
        prover: &mut usize,
        path: *const c_char,
        error: *mut c_char,
        size: u64,
    ) -> c_int;
}

struct Counting(AtomicUsize);

unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        self.0.fetch_add(1, SeqCst);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting(AtomicUsize::new(0));
static IS_HOOKED: AtomicBool = AtomicBool::new(false);

fn main() {
    panic::set_hook(Box::new(|_| IS_HOOKED.store(true, SeqCst)));
    let path = c"bn128/age_check/circuit.zkey".as_ptr();
    let before = ALLOCATOR.0.load(SeqCst);
    let code = unsafe { groth16_prover_create_zkey_file(&mut 0, path, std::ptr::null_mut(), 0) };
    let after = ALLOCATOR.0.load(SeqCst);
    let caught = panic::catch_unwind(|| panic!("of the host"));
    drop(panic::take_hook());
    assert_eq!((code, after), (0, before));
    assert!(caught.is_err() && IS_HOOKED.load(SeqCst) && ALLOCATOR.0.load(SeqCst) > after);
}
