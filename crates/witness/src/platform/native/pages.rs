//! The pages of a module's memory, which has hundreds of megabytes for a large circuit.

// Needed to advise the system.
#![allow(unsafe_code)]

/// The smallest page of any system.
const PAGE: usize = 4 << 10;

/// Asks for huge pages. circom's modules fill their memory, and small pages take several times as
/// long to get.
#[cfg(target_os = "linux")]
pub(crate) fn prefer_huge(memory: &mut [u8]) {
    const HUGE_PAGE: usize = 2 << 20;
    let skipped = memory.as_ptr().align_offset(HUGE_PAGE);
    let pages = memory.get_mut(skipped..).unwrap_or_default();
    let start = pages.as_mut_ptr().cast();
    let len = pages.len() / HUGE_PAGE * HUGE_PAGE;
    // SAFETY: the range is within the memory, and this advice changes no content. A refusal only
    // leaves the pages small.
    let _ = unsafe { rustix::mm::madvise(start, len, rustix::mm::Advice::LinuxHugepage) };
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn prefer_huge(_: &mut [u8]) {}

pub(crate) fn wipe(memory: &mut [u8]) {
    // Short arrays are compared without `memcmp`, which reads single bytes in musl.
    let is_used = |page: &[u8]| {
        let (rows, rest) = page.as_chunks();
        !rest.is_empty() || rows.iter().any(|row| *row != [0; 32])
    };
    // Writing to a page that was never used would allocate it, and reading does not.
    for page in memory.chunks_mut(PAGE).filter(|page| is_used(page)) {
        page.fill(0);
        // Without this read, the compiler could remove the writes.
        std::hint::black_box(page);
    }
}
