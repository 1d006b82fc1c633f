//! Maps the memories of compiled modules on Linux, and keeps small ones for later runs.
//!
//! A small circuit's run would spend much of its time on getting new pages and returning them. So a
//! small memory is wiped after its run, and kept as a *spare*. A module cannot tell a spare from
//! new memory: it has only zeros, and every address after its size traps.

// Needed to map memory, and to give it to wasmtime.
#![allow(unsafe_code)]

use std::ptr::{null_mut, with_exposed_provenance_mut};
use std::sync::{Arc, Mutex};

use rustix::io::Errno;
use rustix::mm::{self, MapFlags, MprotectFlags, ProtFlags};
use wasmtime::{Config, LinearMemory, MemoryCreator, MemoryRequest};

use super::pages;

/// The most memory that all spares have together, and their greatest number.
const SPARE_BYTES_MAX: usize = 32 << 20;
const SPARES_MAX: usize = 16;

type Spares = Mutex<Vec<Mapping>>;

static SPARES: Spares = Mutex::new(Vec::new());

pub(super) fn supply(config: &mut Config) {
    config.with_host_memory(Arc::new(Supplier(&SPARES)));
}

/// Fails if the process may not run generated code.
pub(super) fn try_executable() -> wasmtime::Result<()> {
    const BYTES: usize = 64 << 10;
    let mapping = Mapping::new(BYTES, 0)?;
    let access = MprotectFlags::READ | MprotectFlags::EXEC;
    // SAFETY: nothing else knows this mapping, and nothing in it is run.
    Ok(unsafe { mm::mprotect(mapping.start().cast(), BYTES, access) }?)
}

/// Addresses between two guards. Only the first `len` bytes can be accessed.
struct Mapping {
    first_guard: usize,
    guard: usize,
    capacity: usize,
    len: usize,
    /// The greatest `len` so far. The bytes up to here may have pages.
    peak: usize,
}

impl Mapping {
    fn new(capacity: usize, guard: usize) -> Result<Self, Errno> {
        let all = capacity + 2 * guard;
        let flags = MapFlags::PRIVATE | MapFlags::NORESERVE;
        // SAFETY: the system chooses addresses that nothing uses.
        let first = unsafe { mm::mmap_anonymous(null_mut(), all, ProtFlags::empty(), flags) }?;
        Ok(Self { first_guard: first.expose_provenance(), guard, capacity, len: 0, peak: 0 })
    }

    fn start(&self) -> *mut u8 {
        with_exposed_provenance_mut(self.first_guard + self.guard)
    }

    /// `len` is a number of WebAssembly's pages, so no page of the system is larger.
    fn resize(&mut self, len: usize) -> Result<(), Errno> {
        if len > self.capacity {
            return Err(Errno::NOMEM);
        }
        let access = match len > self.len {
            true => MprotectFlags::READ | MprotectFlags::WRITE,
            false => MprotectFlags::empty(),
        };
        if len != self.len {
            let first = self.start().wrapping_add(len.min(self.len));
            // SAFETY: the range is within the mapping. Only a spare shrinks, and nothing uses that.
            unsafe { mm::mprotect(first.cast(), len.abs_diff(self.len), access) }
                // The system may have changed a part of the range, so this cannot be a spare.
                .inspect_err(|_| self.peak = usize::MAX)?;
        }
        self.len = len;
        self.peak = self.peak.max(len);
        Ok(())
    }

    fn bytes(&mut self) -> &mut [u8] {
        // SAFETY: these bytes can be accessed, and no instance has the mapping.
        unsafe { std::slice::from_raw_parts_mut(self.start(), self.len) }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        let first = with_exposed_provenance_mut(self.first_guard);
        // SAFETY: `new` has mapped this, and nothing uses it any more. A failure only wastes it.
        let _ = unsafe { mm::munmap(first, self.capacity + 2 * self.guard) };
    }
}

struct Supplier(&'static Spares);

impl Supplier {
    fn lend(&self, len: usize, capacity: usize, guard: usize) -> Result<Lent, Errno> {
        // After a host's `fork`, the lock may never be released. So nothing waits for it.
        let spare =
            self.0.try_lock().ok().filter(|_| len <= SPARE_BYTES_MAX).and_then(|mut all| {
                let fits = |spare: &Mapping| (spare.capacity, spare.guard) == (capacity, guard);
                let index = all.iter().rposition(fits)?;
                Some(all.remove(index))
            });
        let mut mapping = spare.map_or_else(|| Mapping::new(capacity, guard), Ok)?;
        mapping.resize(len)?;
        Ok(Lent { mapping: Some(mapping), spares: self.0 })
    }
}

// SAFETY: a memory has only zeros, the capacity that wasmtime asks for, and a guard on both sides.
// Nothing else uses it until wasmtime drops it.
unsafe impl MemoryCreator for Supplier {
    fn new_memory(&self, request: &MemoryRequest<'_>) -> wasmtime::Result<Box<dyn LinearMemory>> {
        let capacity = request.reserved_size_in_bytes();
        Ok(Box::new(self.lend(request.minimum(), capacity, request.guard_size_in_bytes())?))
    }
}

/// The memory of one instance.
struct Lent {
    /// `None` only during the drop.
    mapping: Option<Mapping>,
    spares: &'static Spares,
}

// SAFETY: the memory never moves, and all addresses from its size to the end of its guard trap.
unsafe impl LinearMemory for Lent {
    fn byte_size(&self) -> usize {
        self.mapping.as_ref().map_or(0, |mapping| mapping.len)
    }

    fn byte_capacity(&self) -> usize {
        self.mapping.as_ref().map_or(0, |mapping| mapping.capacity)
    }

    fn grow_to(&mut self, len: usize) -> wasmtime::Result<()> {
        Ok(self.mapping.as_mut().ok_or(Errno::NOMEM)?.resize(len)?)
    }

    fn as_ptr(&self) -> *mut u8 {
        self.mapping.as_ref().map_or(null_mut(), Mapping::start)
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        let is_small = |mapping: &Mapping| mapping.peak <= SPARE_BYTES_MAX;
        let Some(mut mapping) = self.mapping.take().filter(is_small) else { return };
        // A run wipes its memory. An instance that has failed to start has had no run.
        pages::wipe(mapping.bytes());
        let Ok(mut spares) = self.spares.try_lock() else { return };
        spares.push(mapping);
        while spares.len() > SPARES_MAX
            || spares.iter().map(|spare| spare.peak).sum::<usize>() > SPARE_BYTES_MAX
        {
            spares.remove(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use wasmtime::{Engine, Instance, Module, Store};

    use super::*;

    const PAGE: usize = 1 << 16;

    fn instance(spares: &'static Spares, fields: &str) -> wasmtime::Result<(Store<()>, Instance)> {
        let mut config = crate::platform::config();
        config.epoch_interruption(false).with_host_memory(Arc::new(Supplier(spares)));
        let engine = Engine::new(&config)?;
        let load = r#"(func (export "load") (param i32) (result i32) (i32.load (local.get 0)))"#;
        let wasm = wat::parse_str(format!(r#"{fields} (export "memory" (memory 0)) {load}"#));
        let mut store = Store::new(&engine, ());
        let instance = Instance::new(&mut store, &Module::new(&engine, wasm.unwrap())?, &[])?;
        Ok((store, instance))
    }

    #[test]
    fn a_spare_has_only_zeros_and_traps_after_its_new_size() {
        static SPARES: Spares = Mutex::new(Vec::new());
        let mut starts = Vec::new();
        for pages in [3, 1, 8] {
            let (mut store, instance) = instance(&SPARES, &format!("(memory {pages})")).unwrap();
            let load = instance.get_typed_func::<u32, u32>(&mut store, "load").unwrap();
            let end = (pages * PAGE) as u32;
            assert_eq!(load.call(&mut store, end - 4).unwrap(), 0);
            assert!([end - 3, end, u32::MAX].iter().all(|at| load.call(&mut store, *at).is_err()));
            let memory = instance.get_memory(&mut store, "memory").unwrap();
            memory.grow(&mut store, 1).unwrap();
            assert_eq!(memory.data(&store), vec![0; (pages + 1) * PAGE]);
            memory.data_mut(&mut store).fill(7);
            starts.push(memory.data_ptr(&store));
        }
        assert_eq!(starts, [starts[0]; 3]);
        let start = "(func $start (i32.store (i32.const 8) (i32.const 7)) unreachable)";
        assert!(instance(&SPARES, &format!("(memory 9) {start} (start $start)")).is_err());
        assert_eq!(SPARES.lock().unwrap()[0].bytes(), vec![0; 9 * PAGE]);
    }

    #[test]
    fn the_spares_are_bounded_in_number_and_size() {
        static SPARES: Spares = Mutex::new(Vec::new());
        let spares_after = |count: usize, len: usize| {
            let lend = |_| Supplier(&SPARES).lend(len, 2 * SPARE_BYTES_MAX, PAGE).unwrap();
            drop(Vec::from_iter((0..count).map(lend)));
            SPARES.lock().unwrap().len()
        };
        assert_eq!(spares_after(1, SPARE_BYTES_MAX + PAGE), 0);
        assert_eq!(spares_after(SPARES_MAX + 1, PAGE), SPARES_MAX);
        assert_eq!(spares_after(3, SPARE_BYTES_MAX / 2), 2);
    }
}
