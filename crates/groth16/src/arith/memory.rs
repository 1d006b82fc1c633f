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
    #[cfg(target_arch = "x86_64")]
    for line in 0..lines_of::<T>() {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // A value that does not begin at the start of a line may reach into one more line. The last
        // byte covers it.
        let offset = (64 * line).min(size_of::<T>() - 1);
        let address = values.as_ptr().wrapping_add(index).cast::<i8>().wrapping_add(offset);
        // SAFETY: a prefetch is not a memory access. It neither faults nor changes anything,
        // whatever the address is.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(address) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = (values, index);
}

/// Maximum number of cache lines that a value can occupy.
#[cfg(target_arch = "x86_64")]
const fn lines_of<T>() -> usize {
    (size_of::<T>() + 64usize.saturating_sub(align_of::<T>())).div_ceil(64)
}
