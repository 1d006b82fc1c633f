//! Prefetching.

// Needed for the prefetch instruction, which has no effect that the program can observe.
#![allow(unsafe_code)]

/// Prefetches a value into the cache. This is only a hint, and some processors have no such
/// instruction.
#[inline]
pub(crate) fn prefetch<T>(value: &T) {
    prefetch_at(std::slice::from_ref(value), 0);
}

/// As [`prefetch`], for a value of a list. The index may be out of range.
#[inline(always)]
pub(crate) fn prefetch_at<T>(values: &[T], index: usize) {
    for line in 0..lines_of::<T>() {
        // A value that does not begin at the start of a line may reach into one more line. The last
        // byte covers it.
        let offset = (64 * line).min(size_of::<T>() - 1);
        prefetch_line(values.as_ptr().wrapping_add(index).cast::<i8>().wrapping_add(offset));
    }
}

/// As [`prefetch_at`], for a value that lies within one cache line.
#[inline(always)]
pub(crate) fn prefetch_start<T>(values: &[T], index: usize) {
    prefetch_line(values.as_ptr().wrapping_add(index).cast());
}

#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn prefetch_line(address: *const i8) {
    use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: a prefetch is not a memory access. It neither faults nor changes anything, whatever
    // the address is.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address) };
}

/// This is assembly because Rust's intrinsic is not stable.
#[cfg(target_arch = "aarch64")]
#[inline(always)]
fn prefetch_line(address: *const i8) {
    // SAFETY: a prefetch is not a memory access. It neither faults nor changes anything, whatever
    // the address is.
    unsafe {
        std::arch::asm!(
            "prfm pldl1keep, [{address}]",
            address = in(reg) address,
            options(nostack, readonly, preserves_flags),
        );
    }
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
#[inline(always)]
fn prefetch_line(_address: *const i8) {}

/// Maximum number of cache lines that a value can occupy.
const fn lines_of<T>() -> usize {
    (size_of::<T>() + 64usize.saturating_sub(align_of::<T>())).div_ceil(64)
}
