//! The scalars of an MSM, read where the caller has them.

use std::ops::Range;

use super::digits::Signed;
use crate::curve::Curve;
use crate::field::Integer;
use crate::pool::prelude::*;
use crate::wiped::Wiped;

/// Number of scalars whose lengths one task counts.
const TASK_LEN: usize = 4096;

/// Selected values of a list, followed by further scalars.
#[derive(Clone, Default)]
pub struct ScalarView<'a> {
    /// The list, little-endian.
    pub values: &'a [[u8; 32]],
    /// Continues the list, for the indices in `listed`.
    pub sums: &'a [[u8; 32]],
    /// The indices of the first scalars.
    pub run: Range<usize>,
    /// The indices of the next scalars.
    pub listed: &'a [u32],
    pub rest: &'a [Integer],
    /// Whether equal values are merged even among many long ones. The time then reveals how many
    /// of those are equal.
    pub merges_equal_values: bool,
}

/// Reads a little-endian integer.
#[inline(always)]
pub fn integer_from_bytes(bytes: &[u8; 32]) -> Integer {
    let words = bytes.as_chunks::<8>().0;
    std::array::from_fn(|i| u64::from_le_bytes(words[i]))
}

/// The reverse of [`integer_from_bytes`].
#[inline]
pub fn integer_to_bytes(integer: &Integer) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(integer.map(u64::to_le_bytes).as_flattened());
    bytes
}

impl ScalarView<'_> {
    pub(super) fn len(&self) -> usize {
        self.run.len() + self.listed.len() + self.rest.len()
    }

    #[inline(always)]
    pub(super) fn signed<C: Curve>(&self, position: usize) -> Signed {
        let run = self.run.len();
        let listed = self.listed.len();
        let value = match position.checked_sub(run + listed) {
            Some(position) => return Signed::new::<C>(&self.rest[position]),
            None if position < run => integer_from_bytes(&self.values[self.run.start + position]),
            None => {
                let index = self.listed[position - run] as usize;
                let sum = || &self.sums[index - self.values.len()];
                integer_from_bytes(self.values.get(index).unwrap_or_else(sum))
            }
        };
        // Neighbouring values are often of one kind, so this branch is predicted.
        match value[1] | value[2] | value[3] {
            0 => Signed { magnitude: [value[0], 0, 0, 0], negative: false },
            _ => Signed::new::<C>(&value),
        }
    }
}

/// The scalars of an MSM, and the bits of their magnitudes.
pub struct Scalars<'a> {
    pub(super) values: &'a ScalarView<'a>,
    pub(super) bits: Wiped<u8>,
}

impl<'a> Scalars<'a> {
    /// Scalar i belongs to base i. Those of the bases `skipped` count as zero.
    pub(super) fn new<C: Curve>(values: &'a ScalarView<'a>, skipped: &[u32]) -> Self {
        let mut bits = Wiped::blanks(0, values.len());
        bits.par_chunks_mut(TASK_LEN).enumerate().for_each(|(task, bits)| {
            for (index, bits) in (task * TASK_LEN..).zip(bits) {
                *bits = values.signed::<C>(index).bits() as u8;
            }
        });
        let skipped = skipped.iter().map(|base| *base as usize).filter(|base| *base < values.len());
        skipped.for_each(|base| bits[base] = 0);
        Self { values, bits }
    }
}
