//! The memory of a binding.

use std::alloc::System;

use zkpnet_allocator::Wiping;

use crate::error::Error;

/// This serves only the binding's own code, and takes small blocks from the host's `malloc`.
#[global_allocator]
static ALLOCATOR: Wiping<System> = Wiping(System);

/// Rust ends the process when an allocation fails, as under `ulimit -v`. So large work first asks
/// for its estimated memory, without touching it.
pub(crate) fn check_room(bytes: u64) -> Result<(), Error> {
    if !is_granted(bytes) {
        zkpnet_allocator::make_way_for(u64::MAX);
        if !is_granted(bytes) {
            let mib = bytes.div_ceil(1 << 20);
            return Err(Error::Other(format!("out of memory: the system refuses {mib} MiB")));
        }
    }
    Ok(())
}

#[allow(unsafe_code)]
fn is_granted(bytes: u64) -> bool {
    // Large blocks are rounded up, and threads need stacks.
    let size = usize::try_from(bytes).unwrap_or(usize::MAX).saturating_add(64 << 20);
    let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANON);
    // SAFETY: the system chooses addresses that nothing uses, and only those are unmapped.
    unsafe {
        let block = libc::mmap(std::ptr::null_mut(), size, access, kind, -1, 0);
        block != libc::MAP_FAILED && libc::munmap(block, size) == 0
    }
}

/// Returns the allocator's spare blocks to the system when it is dropped.
pub(crate) struct Release;

impl Drop for Release {
    fn drop(&mut self) {
        zkpnet_allocator::make_way_for(u64::MAX);
    }
}
