//! The memory of a binding.

use std::alloc::System;

use zkpnet_allocator::Wiping;

use crate::Error;
use crate::system::is_granted;

/// This serves only the binding's own code, and takes small blocks from the host's `malloc`.
#[global_allocator]
static ALLOCATOR: Wiping<System> = Wiping(System);

/// Rust ends the process when an allocation fails, as under `ulimit -v`. So large work first asks
/// for its estimated memory, without touching it.
/// `evict` drops tables or a cached key, and tells whether there were any.
pub(crate) fn make_space(bytes: u64, evict: impl Fn() -> bool) -> Result<(), Error> {
    // Large blocks are rounded up, and `malloc` reserves this much for a new thread.
    let size = usize::try_from(bytes).unwrap_or(usize::MAX).saturating_add(64 << 20);
    if is_granted(size) {
        return Ok(());
    }
    zkpnet_allocator::make_way_for(u64::MAX);
    while !is_granted(size) {
        if !evict() {
            let mib = size.div_ceil(1 << 20);
            return Err(Error::Other(format!("out of memory: the system refuses {mib} MiB more")));
        }
    }
    Ok(())
}

/// Returns the allocator's spare blocks to the system when it is dropped.
pub(crate) struct Release;

impl Drop for Release {
    fn drop(&mut self) {
        zkpnet_allocator::make_way_for(u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn keys_are_evicted_only_if_the_system_refuses_and_before_the_call_fails() {
        let keys = Cell::new(3_u8);
        let evict = || keys.replace(keys.get().saturating_sub(1)) > 0;
        assert_eq!((make_space(1, evict).is_ok(), keys.get()), (true, 3));
        assert_eq!((make_space(1 << 60, evict).is_ok(), keys.get()), (false, 0));
    }
}
