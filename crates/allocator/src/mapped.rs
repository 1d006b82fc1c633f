//! Blocks of a huge page or more, which come straight from the system.
//!
//! In mimalloc, the gaps between the prover's buffers add half to its peak memory. Returning each
//! buffer to the system costs a tenth of a proof on a virtual machine, whose host takes free pages
//! back. So a freed block is wiped and kept as a *spare*. A request that fits no spare first unmaps
//! as many spare bytes as it needs, so large blocks and spares together stay within the peak of the
//! large blocks.
//!
//! Spares are not marked with `MADV_FREE`. The system would count them as available even after they
//! are in use again.

// Needed to map memory, and to wipe it.
#![allow(unsafe_code)]

use rustix::mm::{self, MapFlags, ProtFlags};
use std::alloc::Layout;
use std::ops::Range;
use std::ptr::{null_mut, with_exposed_provenance_mut};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// Blocks are whole huge pages, because an MSM reads its points in random order.
const HUGE_PAGE: usize = 2 << 20;
/// The smallest page of any system.
const PAGE: usize = 4 << 10;

/// Addresses of mapped zeros that nothing uses. No two ranges touch, and unused ones are empty.
static SPARES: Mutex<[Range<usize>; 32]> = Mutex::new([const { 0..0 }; 32]);
/// The fewest spare bytes that there were since [`release_unneeded`].
static FEWEST: AtomicUsize = AtomicUsize::new(0);

#[inline]
pub(super) const fn takes(layout: Layout) -> bool {
    layout.size() >= HUGE_PAGE && layout.align() <= HUGE_PAGE
}

/// A block of zeros, or null if the system has no memory.
pub(super) fn zeros(size: usize) -> *mut u8 {
    let size = size.next_multiple_of(HUGE_PAGE);
    let mut spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
    let fitting = spares.iter_mut().filter(|spare| spare.len() >= size);
    if let Some(spare) = fitting.min_by_key(|spare| spare.len()) {
        let start = spare.start;
        spare.start += size;
        FEWEST.fetch_min(bytes_of(&*spares), Ordering::Relaxed);
        return with_exposed_provenance_mut(start);
    }
    drop(spares);
    release(size);
    map(size)
}

/// Unmaps up to so many bytes of the spares, in whole huge pages.
pub(super) fn release(bytes: usize) {
    let mut owed = bytes / HUGE_PAGE * HUGE_PAGE;
    let mut spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
    for spare in spares.iter_mut() {
        let taken = spare.len().min(owed);
        // SAFETY: nothing uses a spare, and this part of it is forgotten next.
        unsafe { unmap(spare.start..spare.start + taken) };
        spare.start += taken;
        owed -= taken;
    }
    FEWEST.fetch_min(bytes_of(&*spares), Ordering::Relaxed);
}

/// Unmaps as many bytes as were spare all the time since the last call.
pub(super) fn release_unneeded() {
    release(FEWEST.load(Ordering::Relaxed));
    let spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
    FEWEST.store(bytes_of(&*spares), Ordering::Relaxed);
}

fn bytes_of(spares: &[Range<usize>]) -> usize {
    spares.iter().map(Range::len).sum()
}

/// # Safety
/// The block is a result of [`zeros`] for this size, and nothing uses it any more.
pub(super) unsafe fn wipe_and_free(pointer: *mut u8, size: usize) {
    static ZEROS: [u8; PAGE] = [0; PAGE];
    // Padding is uninitialised to the compiler, and reading that is undefined. Assembly that gets
    // the pointer may have written every byte. `black_box` gives no such guarantee.
    // SAFETY: there is no instruction.
    unsafe { std::arch::asm!("/* {} */", in(reg) pointer, options(nostack, preserves_flags)) };
    // SAFETY: the caller gives up the block.
    let block = unsafe { std::slice::from_raw_parts_mut(pointer, size) };
    // The prover wipes its own buffers, and writing to an unused page would allocate it.
    for page in block.chunks_mut(PAGE).filter(|page| **page != ZEROS[..page.len()]) {
        page.fill(0);
    }
    let start = pointer.expose_provenance();
    let size = size.next_multiple_of(HUGE_PAGE);
    let mut spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
    let mut freed = start..start + size;
    for spare in spares.iter_mut().filter(|spare| spare.start < spare.end) {
        if spare.end == freed.start {
            freed.start = std::mem::take(spare).start;
        } else if spare.start == freed.end {
            freed.end = std::mem::take(spare).end;
        }
    }
    match spares.iter_mut().find(|spare| spare.start == spare.end) {
        Some(unused) => *unused = freed,
        // SAFETY: the caller gives up the block, and no spare has a part of it.
        None => unsafe { unmap(freed) },
    }
}

fn map(size: usize) -> *mut u8 {
    let capacity = size + HUGE_PAGE;
    let access = ProtFlags::READ | ProtFlags::WRITE;
    // SAFETY: the system chooses addresses that nothing uses.
    let Ok(first) =
        (unsafe { mm::mmap_anonymous(null_mut(), capacity, access, MapFlags::PRIVATE) })
    else {
        return null_mut();
    };
    let first = first.expose_provenance();
    let start = first.next_multiple_of(HUGE_PAGE);
    for outside in [first..start, start + size..first + capacity] {
        // SAFETY: this was just mapped, and is not part of the block.
        unsafe { unmap(outside) };
    }
    let block = with_exposed_provenance_mut::<u8>(start);
    // SAFETY: this changes no content. Without huge pages, the block works all the same.
    let _ = unsafe { mm::madvise(block.cast(), size, mm::Advice::LinuxHugepage) };
    block
}

/// # Safety
/// The addresses were mapped here, and nothing uses them any more.
unsafe fn unmap(range: Range<usize>) {
    if !range.is_empty() {
        // SAFETY: the caller guarantees it. A failure only wastes the pages.
        let _ = unsafe { mm::munmap(with_exposed_provenance_mut(range.start), range.len()) };
    }
}
