//! Decides which points are added to which bucket, by a counting sort of all digits of all scalars.
//!
//! Buckets are numbered across all sets: set s has the `2^(c-1)` numbers from `s · 2^(c-1)` on. A
//! digit of magnitude m belongs to bucket m - 1 of its set. Without tables, each window has its own
//! set. With tables of `2^(c S j)` times the bases, window `j S + s` belongs to set s and uses the
//! points of table j. If scalars are split into parts, a table holds an image of each base for each
//! part, and all parts use the same sets.
//!
//! The digits and their order reveal the scalars. They are overwritten when they are dropped.

use std::sync::atomic::{AtomicU32, Ordering};

use super::adder::Operand;
use super::digits::{Biased, Cutter, Signed};
use super::endomorphism::Glv;
use super::parts::Parts;
use super::scalars::{ScalarView, Scalars};
use crate::pool::{self, prelude::*};
use crate::prefetch::prefetch_start;
use crate::wiped::{Wiped, wipe};
use crate::{MemoryBound, parallel};

/// Minimum number of scalars in the chunk of a task. Smaller chunks are not worth a task.
const CHUNK_SCALARS_MIN: usize = 1024;
/// Scalars whose digits are written together, window by window.
const BLOCK: usize = 64;
/// For so many buckets, the second-level cache holds the lines that take their next operands. In
/// tests, small MSMs take both ways.
const CACHED_BUCKETS_MAX: usize = if cfg!(test) { 1 << 6 } else { 1 << 13 };
/// With more buckets, the places of so many operands are prefetched before any is written.
const PREFETCHED: usize = 256;

/// How digits are assigned to buckets and tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Layout {
    /// Bits of a digit, c.
    pub(super) digit_bits: u32,
    /// The parts into which scalars are split.
    pub(super) parts: Parts,
    /// Number of digits of the longest part.
    pub(super) windows: u32,
    /// Number of sets of buckets, S.
    pub(super) sets: u32,
    /// Number of bases. A table contains each base once for every image.
    pub(super) bases: u32,
    /// Number of images of a base in a table: the number of parts or a multiple of it.
    pub(super) images: u32,
}

/// The buckets and points for the digits of one window in one part.
#[derive(Clone, Copy)]
struct Column {
    /// The first bucket.
    bucket: usize,
    /// The index of the first base's image.
    point: u32,
}

impl Layout {
    pub(super) fn buckets_per_set(&self) -> usize {
        1 << (self.digit_bits - 1)
    }

    pub(super) fn buckets(&self) -> usize {
        self.buckets_per_set() * self.sets as usize
    }

    /// The layout for some windows of one that has a set for each window.
    pub(super) fn with_windows(&self, windows: u32) -> Layout {
        Layout { windows, sets: windows, ..*self }
    }

    /// Number of digits of the longest scalar, in all parts.
    pub(super) fn digits(&self) -> usize {
        (self.parts.count() * self.windows) as usize
    }

    /// The columns in the order of [`Members::digits`].
    fn columns(&self) -> impl Iterator<Item = Column> + use<> {
        let layout = *self;
        let windows =
            move |part: u32| (0..layout.windows).map(move |window| layout.column(part, window));
        (0..self.parts.count()).flat_map(windows)
    }

    fn column(&self, part: u32, window: u32) -> Column {
        let table = window / self.sets;
        let set = window % self.sets;
        let image = table * self.images + part * (self.images / self.parts.count());
        Column { bucket: set as usize * self.buckets_per_set(), point: image * self.bases }
    }
}

/// The bucket of a digit within its set. That of zero is beyond all sets.
#[inline(always)]
fn bucket_of(digit: i32) -> usize {
    digit.unsigned_abs().wrapping_sub(1) as usize
}

/// All operands in the order of their buckets, and the number of operands in each bucket.
pub(super) struct Sorted {
    pub(super) operands: Wiped<Operand>,
    pub(super) counts: Wiped<u32>,
}

/// The scalars of one task.
struct Chunk {
    members: Members,
    /// First the number of members in each bucket. Later the position for the chunk's next member
    /// of that bucket.
    positions: Wiped<u32>,
}

/// The digits of one task's scalars.
struct Members {
    /// The bases whose scalars may have more than one digit.
    long: Wiped<u32>,
    /// The digits of their scalars, part by part and window by window.
    digits: Wiped<i32>,
    /// The bases whose scalars have only one digit.
    short: Wiped<u32>,
    short_digits: Wiped<i32>,
}

/// Upper bound of the memory for sorting `scalars` scalars, including the result. Each thread sorts
/// one chunk.
pub(super) fn sort_bound(layout: &Layout, scalars: usize) -> MemoryBound {
    let of_scalar = size_of::<u8>() + size_of::<u32>();
    let of_digit = size_of::<i32>() + size_of::<Operand>();
    let whole = scalars as u64 * (of_scalar + layout.digits() * of_digit) as u64
        + (layout.buckets() * size_of::<u32>()) as u64;
    let block = layout.parts.count() as usize * BLOCK * size_of::<Biased>();
    let each_thread = layout.buckets() * size_of::<u32>() + block;
    MemoryBound { whole, each_thread: each_thread as u64 }
}

/// Sorts the digits of as many windows as the layout has, from the window `lowest` on.
pub(super) fn sort<C: Glv>(layout: &Layout, lowest: u32, scalars: &Scalars<'_>) -> Sorted {
    let Scalars { values, bits } = scalars;
    let size = values.len().div_ceil(chunks_max(layout, values.len())).max(CHUNK_SCALARS_MIN);
    let chunks = bits.par_chunks(size).enumerate();
    let mut chunks: Vec<Chunk> = chunks
        .map(|(chunk, bits)| {
            let members = Members::cut::<C>(layout, lowest, (chunk * size) as u32, values, bits);
            let mut positions = Wiped::blanks(0, layout.buckets());
            for list in members.lists(layout) {
                list.count(&mut positions[list.column.bucket..][..layout.buckets_per_set()]);
            }
            Chunk { members, positions }
        })
        .collect();
    let counts = assign_positions(layout, &mut chunks);
    let total: u32 = counts.iter().sum();
    // Every chunk writes to its own positions. Atomics allow this without `unsafe` and cost no more
    // than plain stores.
    let operands: Vec<AtomicU32> =
        vec![0; total as usize].into_iter().map(AtomicU32::new).collect();
    parallel::each(chunks, |chunk| chunk.scatter(layout, &operands));
    // The conversion reuses the memory of the vector, so no copy stays behind. `tests/wiping.rs`
    // would find one.
    let operands = operands.into_iter().map(|word| Operand(word.into_inner())).collect();
    Sorted { operands: Wiped::large(operands, Operand::default()), counts }
}

/// The most chunks that are worth their cost. Threads share the work on digits, but one thread
/// alone visits each bucket once for every chunk. The sum of both is smallest near this square
/// root.
fn chunks_max(layout: &Layout, scalars: usize) -> usize {
    let digits_per_bucket = scalars * layout.digits() / layout.buckets().max(1);
    digits_per_bucket.isqrt().clamp(1, pool::current_num_threads())
}

/// Replaces each chunk's counts by its first positions. Returns the number of members in each
/// bucket.
fn assign_positions(layout: &Layout, chunks: &mut [Chunk]) -> Wiped<u32> {
    let mut next = 0u32;
    let mut counts = Wiped::blanks(0u32, layout.buckets());
    for (bucket, count) in counts.iter_mut().enumerate() {
        let first = next;
        for chunk in &mut *chunks {
            next += std::mem::replace(&mut chunk.positions[bucket], next);
        }
        *count = next - first;
    }
    counts
}

/// The bases whose scalars have certain lengths. `bits` belong to those from `first` on.
fn chosen(first: u32, bits: &[u8], is_chosen: impl Fn(&u8) -> bool) -> Wiped<u32> {
    // This counts in bytes, which the compiler does many at a time.
    let count =
        |bits: &[u8]| usize::from(bits.iter().map(|bit| u8::from(is_chosen(bit))).sum::<u8>());
    let mut bases = Wiped::blanks(0, bits.chunks(128).map(count).sum());
    let mut len = 0;
    let chunks = (first..).step_by(128).zip(bits.chunks(128));
    for (first, bits) in chunks.filter(|(_, bits)| count(bits) > 0) {
        // Bits of a witness are unpredictable, so each base is written, and some are kept.
        for (base, bits) in (first..).zip(bits) {
            let Some(index) = bases.get_mut(len) else { break };
            *index = base;
            len += usize::from(is_chosen(bits));
        }
    }
    bases
}

impl Chunk {
    fn scatter(mut self, layout: &Layout, operands: &[AtomicU32]) {
        for list in self.members.lists(layout) {
            let positions = &mut self.positions[list.column.bucket..][..layout.buckets_per_set()];
            list.scatter(positions, operands);
        }
    }
}

/// Digits of one column, and their bases.
struct List<'a> {
    column: Column,
    bases: &'a [u32],
    digits: &'a [i32],
}

impl List<'_> {
    /// `counts` are those of the column's set.
    #[inline(never)]
    fn count(&self, counts: &mut [u32]) {
        for digit in self.digits {
            if let Some(count) = counts.get_mut(bucket_of(*digit)) {
                *count += 1;
            }
        }
    }

    /// `positions` are those of the column's set.
    #[inline(never)]
    fn scatter(&self, positions: &mut [u32], operands: &[AtomicU32]) {
        let first = self.column.point;
        let put = |index: u32, base: &u32, digit: &i32| {
            let operand = Operand::new(first + base, *digit < 0);
            operands[index as usize].store(operand.0, Ordering::Relaxed);
        };
        if positions.len() <= CACHED_BUCKETS_MAX {
            for (base, digit) in self.bases.iter().zip(self.digits) {
                if let Some(position) = positions.get_mut(bucket_of(*digit)) {
                    put(std::mem::replace(position, *position + 1), base, digit);
                }
            }
            return;
        }
        // Stores that miss the cache wait for each other. Prefetches do not.
        let mut indices = [0; PREFETCHED];
        for (bases, digits) in self.bases.chunks(PREFETCHED).zip(self.digits.chunks(PREFETCHED)) {
            for (index, digit) in indices.iter_mut().zip(digits) {
                if let Some(position) = positions.get_mut(bucket_of(*digit)) {
                    *index = std::mem::replace(position, *position + 1);
                    prefetch_start(operands, *index as usize);
                }
            }
            for ((index, base), digit) in indices.iter().zip(bases).zip(digits) {
                if *digit != 0 {
                    put(*index, base, digit);
                }
            }
        }
        wipe(&mut indices, 0);
    }
}

impl Members {
    /// `bits` belong to the bases from `first` on.
    fn cut<C: Glv>(
        layout: &Layout,
        lowest: u32,
        first: u32,
        scalars: &ScalarView<'_>,
        bits: &[u8],
    ) -> Self {
        // A carry can give a scalar a digit in the window above its highest bit, if that is the
        // highest of its window or the one below.
        let long_bits = layout.digit_bits.max((lowest * layout.digit_bits).saturating_sub(1));
        let long_bits = long_bits.min(u8::MAX.into()) as u8;
        let shorts = if lowest == 0 { layout.digit_bits as u8 - 1 } else { 0 };
        let is_long = |bits: &u8| *bits >= long_bits;
        let is_short = |bits: &u8| bits.wrapping_sub(1) < shorts;
        // All vectors have their final size from the start, because growing would leave copies
        // behind.
        let long = chosen(first, bits, is_long);
        let short = chosen(first, bits, is_short);
        let digit = |base: &u32| {
            let scalar = scalars.signed::<C>(*base as usize);
            scalar.magnitude[0] as i32 * if scalar.negative { -1 } else { 1 }
        };
        let short_digits = Wiped::of(short.iter().map(digit).collect(), 0);
        let mut digits = Wiped::blanks(0, long.len() * layout.digits());
        let cutter = Cutter::new(layout.digit_bits, lowest + layout.windows);
        let mut block = Wiped::blanks([Biased::default(); BLOCK], layout.parts.count() as usize);
        for (done, bases) in (0..).step_by(BLOCK).zip(long.chunks(BLOCK)) {
            let signed = bases.iter().map(|base| scalars.signed::<C>(*base as usize));
            // The frequent case is apart, so that it is inlined.
            if layout.parts == Parts::One {
                signed
                    .zip(&mut block[0])
                    .for_each(|(scalar, biased)| *biased = cutter.biased(&scalar));
            } else {
                // Parts that are zero are left out.
                block.as_flattened_mut().fill(cutter.biased(&Signed::from_i128(0, false)));
                for (index, scalar) in signed.enumerate() {
                    C::split(layout.parts, &scalar, |part, scalar| {
                        block[part as usize][index] = cutter.biased(scalar);
                    });
                }
            }
            for (column, digits) in (0..).zip(digits.chunks_mut(long.len())) {
                let part = column / layout.windows;
                let window = lowest + column % layout.windows;
                cutter.digits(&block[part as usize], window, &mut digits[done..]);
            }
        }
        Members { long, digits, short, short_digits }
    }

    /// All digits, column by column.
    fn lists(&self, layout: &Layout) -> impl Iterator<Item = List<'_>> {
        let short =
            List { column: layout.column(0, 0), bases: &self.short, digits: &self.short_digits };
        let long = layout.columns().zip(self.digits.chunks(self.long.len().max(1)));
        let long = long.map(|(column, digits)| List { column, bases: &self.long, digits });
        std::iter::once(short).chain(long)
    }
}
