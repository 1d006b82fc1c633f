//! Bounds on the memory of a computation, which are known before it starts.

use std::ops::Add;

/// A bound on memory. One part is fixed, and another part is needed for each thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryBound {
    /// In bytes, for any number of threads.
    pub whole: u64,
    /// In bytes for each thread.
    pub each_thread: u64,
}

impl MemoryBound {
    /// No limit.
    pub const ANY: Self = Self { whole: u64::MAX, each_thread: u64::MAX };

    /// Whether the other bound is within this one.
    #[must_use]
    pub const fn covers(&self, other: &Self) -> bool {
        other.whole <= self.whole && other.each_thread <= self.each_thread
    }

    /// The total in bytes for this number of threads.
    #[must_use]
    pub const fn on(&self, threads: usize) -> u64 {
        self.whole.saturating_add(self.each_thread.saturating_mul(threads as u64))
    }

    /// The bound for two computations that do not run at the same time.
    #[must_use]
    #[doc(hidden)]
    pub fn or(self, other: Self) -> Self {
        let whole = self.whole.max(other.whole);
        let each_thread = self.each_thread.max(other.each_thread);
        Self { whole, each_thread }
    }
}

impl Add for MemoryBound {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        let whole = self.whole + other.whole;
        let each_thread = self.each_thread + other.each_thread;
        Self { whole, each_thread }
    }
}
