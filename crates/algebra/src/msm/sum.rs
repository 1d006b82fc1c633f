//! Sums many groups of points at once. A multi-scalar multiplication spends most of its time here.
//!
//! Every group is summed as a tree. Each round adds neighbours in all groups at once. The additions
//! of a round are therefore independent, and the adder gets full batches. Rounds read one array and
//! write another, both in order. Only the first round reads its sources in random order.
//!
//! An adder that can sum whole runs does that in the first round. Little is left then.

use std::sync::{Mutex, PoisonError};

use super::adder::{Adder, Operand, Pair, RUN_MAX, Run, Sums};
use crate::curve::Curve;
use crate::wiped::{make_space, wipe_spare_capacity};

/// Buffers that are reused for sums of groups.
pub(super) struct Workspace<C: Curve, A: Adder<C>> {
    scratch: A::Scratch,
    pairs: Vec<Pair>,
    current: Vec<A::Point>,
    next: Vec<A::Point>,
    /// The groups that have more than one point left.
    groups: Vec<Run>,
    runs: Vec<Run>,
}

/// Runs are shortened until there are about this many.
const RUNS_MIN: usize = 640;

/// The most groups of two operands or more for which [`Workspace::bytes_max`] holds.
pub(super) const GROUPS_MAX: usize = 8 << 10;

impl<C: Curve, A: Adder<C>> Drop for Workspace<C, A> {
    /// Partial sums and the order of additions reveal information about the scalars, so they are
    /// wiped. The scratch buffer wipes itself.
    fn drop(&mut self) {
        wipe_spare_capacity(&mut self.current, A::INFINITY);
        wipe_spare_capacity(&mut self.next, A::INFINITY);
        wipe_spare_capacity(&mut self.pairs, Pair::default());
        wipe_spare_capacity(&mut self.groups, Run::default());
        wipe_spare_capacity(&mut self.runs, Run::default());
    }
}

impl<C: Curve, A: Adder<C>> Workspace<C, A> {
    pub(super) fn new() -> Self {
        Workspace {
            scratch: A::scratch(),
            pairs: Vec::new(),
            current: Vec::new(),
            next: Vec::new(),
            groups: Vec::new(),
            runs: Vec::new(),
        }
    }

    /// The most bytes of a workspace that sums so many operands.
    ///
    /// No round has more results than the first. The rounds swap the arrays, so both grow to that
    /// size.
    pub(super) fn bytes_max(operands: usize) -> u64 {
        let groups = (operands / 2).min(GROUPS_MAX);
        // Each run has two operands or more. Of pairs, groups of three leave the most results.
        let runs = (operands / 2).min(groups + (operands / RUN_MAX).max(2 * RUNS_MIN));
        let points = if A::SUMS_RUNS { runs } else { (2 * operands).div_ceil(3) };
        let of_points = points * (2 * size_of::<A::Point>() + size_of::<Pair>());
        (of_points + (groups + runs) * size_of::<Run>() + A::SCRATCH_BYTES) as u64
    }

    /// Sums groups of finite points. The first `counts[0]` of `operands` are summed into `sums[0]`,
    /// the next `counts[1]` into `sums[1]`, and so on. The sum of an empty group is infinity.
    ///
    /// # Panics
    /// If `counts` and `sums` differ in length, if the counts do not add up to the number of
    /// operands, or if an operand is out of range.
    pub(super) fn sum_groups(
        &mut self,
        adder: A,
        sources: &[A::Point],
        operands: &[Operand],
        counts: &[u32],
        sums: &mut [A::Point],
    ) {
        assert_eq!(counts.len(), sums.len());
        self.groups.clear();
        make_space(
            &mut self.groups,
            counts.iter().filter(|count| **count > 1).count(),
            Run::default(),
        );
        let mut start = 0u32;
        let mut halves = 0usize;
        for (out, (count, sum)) in counts.iter().zip(sums.iter_mut()).enumerate() {
            match *count {
                0 => *sum = A::INFINITY,
                1 => *sum = A::fetch(sources, operands[start as usize]),
                len => {
                    self.groups.push(Run { out: out as u32, start, len });
                    halves += len.div_ceil(2) as usize;
                }
            }
            start += count;
        }
        assert_eq!(start as usize, operands.len());
        let mut finite = if A::SUMS_RUNS {
            self.round_of_runs(adder, sources, operands)
        } else {
            self.make_space_for(halves);
            self.first_round(adder, sources, operands)
        };
        while !self.groups.is_empty() {
            self.collect(sums);
            finite = self.later_round(adder, finite);
        }
    }

    /// Makes room for a first round with so many results, and for the later rounds.
    fn make_space_for(&mut self, results: usize) {
        // A group with one result is done, and each other group loses one in the next round.
        let groups = self.groups.len();
        let later = (results.div_ceil(2) + groups).min(results - groups);
        for (points, len) in [(&mut self.current, results), (&mut self.next, later)] {
            make_space(points, len, A::INFINITY);
            points.resize(len.max(points.len()), A::INFINITY);
        }
        make_space(&mut self.pairs, results, Pair::default());
    }

    /// Sums the operands in runs, from the sources to `current`.
    fn round_of_runs(&mut self, adder: A, sources: &[A::Point], operands: &[Operand]) -> Sums {
        let len_max = (operands.len() / RUNS_MIN).clamp(4, RUN_MAX) as u32;
        // A counting sort, which puts the longest first.
        let mut indices = [0; RUN_MAX + 1];
        let mut count = 0;
        for_runs(&self.groups, len_max, |run| indices[run.len as usize] += 1);
        for index in indices.iter_mut().rev() {
            count += std::mem::replace(index, count);
        }
        self.make_space_for(count);
        make_space(&mut self.runs, count, Run::default());
        self.runs.resize(count, Run::default());
        for_runs(&self.groups, len_max, |run| {
            self.runs[indices[run.len as usize]] = run;
            indices[run.len as usize] += 1;
        });
        let sum =
            |runs| adder.sum_runs(&mut self.scratch, sources, operands, runs, &mut self.current);
        let finite = self.runs.chunks(A::BATCH).map(sum).fold(Sums::AllFinite, Sums::max);
        let mut position = 0;
        for group in &mut self.groups {
            (group.start, group.len) = (position, group.len.div_ceil(len_max));
            position += group.len;
        }
        finite
    }

    /// Adds the operands in pairs. Reads from the sources and writes to `current`.
    fn first_round(&mut self, adder: A, sources: &[A::Point], operands: &[Operand]) -> Sums {
        let mut position = 0u32;
        // In a loop of their own, the cache misses of the members without a partner overlap.
        for Run { start, len, .. } in &self.groups {
            position += len.div_ceil(2);
            if len % 2 == 1 {
                let single = operands[(start + len - 1) as usize];
                self.current[position as usize - 1] = A::fetch(sources, single);
            }
        }
        position = 0;
        for group in &mut self.groups {
            let members = &operands[group.start as usize..(group.start + group.len) as usize];
            let pairs = members.as_chunks::<2>().0;
            let pair = |(i, [a, b]): (usize, &[Operand; 2])| Pair {
                a: *a,
                b: *b,
                out: position + i as u32,
            };
            self.pairs.extend(pairs.iter().enumerate().map(pair));
            (group.start, group.len) = (position, group.len.div_ceil(2));
            position += group.len;
        }
        add_all(adder, &mut self.scratch, sources, &mut self.pairs, &mut self.current)
    }

    /// Copies the sums of groups that have only one point left to the results, and removes these
    /// groups.
    fn collect(&mut self, sums: &mut [A::Point]) {
        let current = &self.current;
        self.groups.retain(|group| {
            if group.len == 1 {
                sums[group.out as usize] = current[group.start as usize];
            }
            group.len > 1
        });
    }

    /// Adds neighbours in `current`, writes the sums to `next`, and swaps the two.
    fn later_round(&mut self, adder: A, sums: Sums) -> Sums {
        let current = &self.current;
        let next = &mut self.next;
        let mut position = 0u32;
        for group in &mut self.groups {
            let Run { start, len, .. } = *group;
            // If the last member has a partner, their sum replaces it. A branch would cost more.
            next[(position + (len - 1) / 2) as usize] = current[(start + len - 1) as usize];
            let member = |number: u32| Operand::new(start + number, false);
            let pair = |i: u32| Pair { a: member(2 * i), b: member(2 * i + 1), out: position + i };
            self.pairs.extend((0..len / 2).map(pair));
            (group.start, group.len) = (position, len.div_ceil(2));
            position += group.len;
        }
        // Infinite points are rare. They are earlier sums of opposite points.
        if sums == Sums::SomeInfinite {
            self.pairs.retain(|Pair { a, b, out }| {
                let a = &current[a.index()];
                let b = &current[b.index()];
                next[*out as usize] = if A::is_infinity(a) { *b } else { *a };
                !A::is_infinity(a) && !A::is_infinity(b)
            });
        }
        let new = add_all(adder, &mut self.scratch, current, &mut self.pairs, next);
        std::mem::swap(&mut self.current, &mut self.next);
        sums.max(new)
    }
}

/// Divides each group into runs of nearly equal length, and numbers all runs.
fn for_runs(groups: &[Run], len_max: u32, mut take: impl FnMut(Run)) {
    let mut out = 0;
    for &Run { mut start, len: mut left, .. } in groups {
        while left > 0 {
            let len = if left <= len_max { left } else { left.div_ceil(left.div_ceil(len_max)) };
            take(Run { out, start, len });
            (out, start, left) = (out + 1, start + len, left - len);
        }
    }
}

/// A pool of unused [`Workspace`]s. Tasks reuse them, because a new one costs page faults.
pub(super) struct Workspaces<C: Curve, A: Adder<C>>(Mutex<Vec<Workspace<C, A>>>);

impl<C: Curve, A: Adder<C>> Default for Workspaces<C, A> {
    fn default() -> Self {
        Workspaces(Mutex::new(Vec::new()))
    }
}

impl<C: Curve, A: Adder<C>> Workspaces<C, A> {
    pub(super) fn enter<T>(&self, work: impl FnOnce(&mut Workspace<C, A>) -> T) -> T {
        let free = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let capacity = free().pop();
        let mut capacity = capacity.unwrap_or_else(Workspace::new);
        let result = work(&mut capacity);
        free().push(capacity);
        result
    }
}

/// Adds the pairs in batches of equal size, and removes them.
fn add_all<C: Curve, A: Adder<C>>(
    adder: A,
    scratch: &mut A::Scratch,
    sources: &[A::Point],
    pairs: &mut Vec<Pair>,
    sums: &mut [A::Point],
) -> Sums {
    let batches = pairs.len().div_ceil(A::BATCH).max(1);
    // Vectors have eight lanes.
    let size = pairs.len().div_ceil(batches).next_multiple_of(8).max(1);
    let add = |batch| adder.add(scratch, sources, batch, sums);
    let all = pairs.chunks(size).map(add).fold(Sums::AllFinite, Sums::max);
    pairs.clear();
    all
}
