//! Wraps the allocator of a process, so that every block is overwritten with zeros before it is
//! freed. On Linux, large blocks come from `mapped` instead.
//!
//! Witnesses pass through request bodies, parsed JSON, messages and futures, in buffers of many
//! libraries. All of these buffers are freed here. `docs/proofs.md` lists the memory that is not.

#[cfg(target_os = "linux")]
mod mapped;

use std::alloc::{GlobalAlloc, Layout};
use std::sync::atomic::{Ordering, compiler_fence};

/// Only a program or a binding installs this, and never a library for Rust.
pub struct Wiping<A>(pub A);

/// Returns unused memory to the system, up to so many bytes. Call it before memory is mapped
/// without this allocator, and before free memory is measured.
pub fn make_way_for(bytes: u64) {
    #[cfg(target_os = "linux")]
    mapped::release(usize::try_from(bytes).unwrap_or(usize::MAX));
    #[cfg(not(target_os = "linux"))]
    let _ = bytes;
}

/// Returns the memory to the system that was not needed since the last call.
pub fn release_unneeded() {
    #[cfg(target_os = "linux")]
    mapped::release_unneeded();
}

// SAFETY: every call is forwarded with the caller's own guarantees, and the layout alone decides
// where to. A block is overwritten before it is freed, while it still belongs to the caller, and
// only within its layout. `realloc` is the default of the trait, which uses `alloc`, a copy, and
// `dealloc`. The inner `realloc` would not overwrite the old block.
#[allow(unsafe_code)]
unsafe impl<A: GlobalAlloc> GlobalAlloc for Wiping<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        #[cfg(target_os = "linux")]
        if mapped::takes(layout) {
            return mapped::zeros(layout.size());
        }
        // SAFETY: as above.
        unsafe { self.0.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        #[cfg(target_os = "linux")]
        if mapped::takes(layout) {
            return mapped::zeros(layout.size());
        }
        // SAFETY: as above.
        unsafe { self.0.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        #[cfg(target_os = "linux")]
        if mapped::takes(layout) {
            // SAFETY: as above.
            return unsafe { mapped::wipe_and_free(pointer, layout.size()) };
        }
        // SAFETY: as above.
        unsafe { pointer.write_bytes(0, layout.size()) };
        // Nothing reads the zeros, so without these two lines the compiler could remove the write.
        // It knows what the system's `free` does.
        std::hint::black_box(pointer);
        compiler_fence(Ordering::SeqCst);
        // SAFETY: as above.
        unsafe { self.0.dealloc(pointer, layout) }
    }
}
