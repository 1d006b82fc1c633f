//! Secret values that are overwritten on drop: parts of a witness, or the secrets of a key.
//!
//! This is best effort. Copies that the compiler made in registers or on the stack cannot be
//! overwritten. Neither can the memory that a vector leaves behind when it grows, so these vectors
//! never grow.
//!
//! Use this for types without `Zeroize`, and for large vectors: `zeroize` overwrites the whole
//! capacity of a vector byte by byte.

use std::ops::{Deref, DerefMut};

use blstrs::Scalar;
use ff::Field;

use crate::parallel;
use crate::pool::{self, prelude::*};

/// The bytes of a large vector that one task writes.
const TASK_BYTES: usize = 256 << 10;

/// How many bytes of its stack a thread's loop uses in the calls that it makes, except for rare
/// ones.
const STACK_BYTES: usize = 32 << 10;

/// Overwrites the part of this thread's stack below the caller. Calls that have ended may have left
/// copies of witnesses there. This takes about a microsecond. Call it between two jobs of a thread.
#[inline(never)]
pub fn wipe_stack() {
    let mut below = [0_u8; STACK_BYTES];
    // The compiler must assume that this reads the array, so it cannot remove the writes.
    std::hint::black_box(&mut below);
}

/// As [`wipe_stack`], for this thread and for all threads of its pool, after work whose calls went
/// much deeper.
pub fn wipe_deep_stacks() {
    #[inline(never)]
    fn wipe_deep_stack() {
        std::hint::black_box(&mut [0_u8; 16 * STACK_BYTES]);
    }
    wipe_deep_stack();
    pool::broadcast(|_| wipe_deep_stack());
}

/// A vector of secret values with a fixed capacity.
pub struct Wiped<T: Copy = Scalar> {
    values: Vec<T>,
    /// The value that overwrites the secrets.
    blank: T,
    wipe: fn(&mut [T], T),
}

impl<F: Field> Wiped<F> {
    /// `len` zeros.
    pub fn zeros(len: usize) -> Wiped<F> {
        Wiped::blanks(F::ZERO, len)
    }
}

impl<T: Copy> Wiped<T> {
    /// `len` times `blank`.
    pub fn blanks(blank: T, len: usize) -> Wiped<T> {
        Wiped::of(vec![blank; len], blank)
    }

    /// An empty vector with room for `capacity` values.
    pub fn with_capacity(blank: T, capacity: usize) -> Wiped<T> {
        Wiped::of(Vec::with_capacity(capacity), blank)
    }

    /// Takes ownership of the values.
    pub fn of(values: Vec<T>, blank: T) -> Wiped<T> {
        Wiped { values, blank, wipe }
    }

    /// Appends a value.
    ///
    /// # Panics
    /// Panics if the capacity is used up, because growing would leave a copy behind.
    pub fn push(&mut self, value: T) {
        assert!(
            self.values.len() < self.values.capacity(),
            "room for {} values",
            self.values.capacity()
        );
        self.values.push(value);
    }
}

/// With many cores, one thread would take longer to fill and wipe a proof's lists than all take to
/// compute them.
impl<T: Copy + Send + Sync> Wiped<T> {
    /// As [`Self::blanks`], written and wiped by all threads of the pool.
    pub fn large_blanks(blank: T, len: usize) -> Wiped<T> {
        let blanks = pool::iter::repeat_n(blank, len).with_min_len(TASK_BYTES / size_of::<T>());
        Self::large(blanks.collect(), blank)
    }

    /// As [`Self::of`], wiped by all threads of the pool.
    pub fn large(values: Vec<T>, blank: T) -> Wiped<T> {
        let wipe = |values: &mut [T], blank| {
            parallel::each(values.chunks_mut(TASK_BYTES / size_of::<T>()), |chunk| {
                wipe(chunk, blank)
            });
        };
        Wiped { values, blank, wipe }
    }
}

impl<T: Copy> Clone for Wiped<T> {
    fn clone(&self) -> Wiped<T> {
        Wiped { values: self.values.clone(), ..*self }
    }
}

impl<T: Copy> Deref for Wiped<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.values
    }
}

impl<T: Copy> DerefMut for Wiped<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.values
    }
}

impl<T: Copy> Drop for Wiped<T> {
    fn drop(&mut self) {
        (self.wipe)(&mut self.values, self.blank);
    }
}

pub fn wipe<T: Copy>(values: &mut [T], blank: T) {
    values.fill(blank);
    // Without this read, the compiler could remove the writes.
    std::hint::black_box(values);
}

/// Empties a vector and overwrites its whole capacity, because it may have held more values before.
pub(crate) fn wipe_spare_capacity<T: Copy>(values: &mut Vec<T>, blank: T) {
    values.clear();
    values.resize(values.capacity(), blank);
    std::hint::black_box(&mut *values);
    values.clear();
}

/// Makes sure that the vector has room for `len` values. If it is too small, it is wiped and
/// replaced. Growing it would leave a copy in freed memory that is never wiped, and might reserve
/// twice the size.
pub(crate) fn make_space<T: Copy>(values: &mut Vec<T>, len: usize, blank: T) {
    if values.capacity() < len {
        wipe_spare_capacity(values, blank);
        *values = Vec::new();
        values.reserve_exact(len);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wiping_leaves_blanks_where_values_were() {
        let mut values = vec![1u8, 2, 3];
        wipe(&mut values, 0);
        assert_eq!(values, [0, 0, 0]);
    }

    #[test]
    #[should_panic(expected = "room for 2 values")]
    fn secret_values_never_grow_beyond_their_room() {
        let mut values = Wiped::with_capacity(0u8, 2);
        (1..=3).for_each(|value| values.push(value));
    }
}
