//! Sums the members of many buckets, in as many tasks as the threads need.

use std::ops::Range;

use super::adder::Adder;
use super::buckets::Sorted;
use super::sum::{GROUPS_MAX, Workspace, Workspaces};
use crate::curve::{Curve, Xyzz};
use crate::wiped::Wiped;
use crate::{MemoryBound, parallel, pool};

/// The most operands that one task sums. They fill the batches of every round. Runs need more of
/// them than pairs do, but keep few sums in the cache.
const fn task_operands_max<C: Curve, A: Adder<C>>() -> usize {
    if A::SUMS_RUNS { 128 << 10 } else { 16 << 10 }
}

/// Smaller tasks would spend too much of their time on inversions.
const TASK_OPERANDS_MIN: usize = 8 << 10;

/// Tasks are as large as they can be if all threads are to have equally many.
fn task_operands<C: Curve, A: Adder<C>>(operands: usize) -> usize {
    let share = operands.div_ceil(pool::current_num_threads());
    let max = task_operands_max::<C, A>();
    let even = share.div_ceil(share.div_ceil(max).max(1));
    // Tasks end with whole buckets. Without some room, a few buckets would be left over.
    (even + even / 64).clamp(TASK_OPERANDS_MIN, max)
}

/// Upper bound of the memory that [`sum_buckets`] takes, with its result.
pub(super) fn bound<C: Curve, A: Adder<C>>(operands: usize, buckets: usize) -> MemoryBound {
    // A large bucket ends the part before it, and its last chunk may be small.
    let parts = 3 * operands / TASK_OPERANDS_MIN + 1;
    let of_part = size_of::<A::Point>() + size_of::<Part>() + size_of::<(&Part, &mut [A::Point])>();
    MemoryBound {
        whole: (buckets * size_of::<A::Point>() + parts * of_part) as u64,
        each_thread: Workspace::<C, A>::bytes_max(operands.min(task_operands_max::<C, A>())),
    }
}

/// The sum of each bucket. Its operands name points of `sources`.
#[inline(never)]
pub(super) fn sum_buckets<C: Curve, A: Adder<C>>(
    adder: A,
    sources: &[A::Point],
    sorted: &Sorted,
    workspaces: &Workspaces<C, A>,
) -> Wiped<A::Point> {
    let parts = parts(&sorted.counts, task_operands::<C, A>(sorted.operands.len()));
    let mut buckets = Wiped::large_blanks(A::INFINITY, sorted.counts.len());
    let mut chunks = Wiped::blanks(A::INFINITY, parts.iter().filter(|part| part.chunk).count());
    let mut tasks = Vec::with_capacity(parts.len());
    let mut rest = &mut buckets[..];
    let mut rest_of_chunks = &mut chunks[..];
    let mut done = 0;
    for part in &parts {
        let sums = if part.chunk {
            let (sum, rest) = std::mem::take(&mut rest_of_chunks).split_at_mut(1);
            rest_of_chunks = rest;
            sum
        } else {
            let from_here = &mut std::mem::take(&mut rest)[part.buckets.start - done..];
            let (sums, after) = from_here.split_at_mut(part.buckets.len());
            (rest, done) = (after, part.buckets.end);
            sums
        };
        tasks.push((part, sums));
    }
    parallel::each(tasks, |(part, sums)| {
        let operands = &sorted.operands[part.operands.clone()];
        let counts = if part.chunk {
            &[operands.len() as u32]
        } else {
            &sorted.counts[part.buckets.clone()]
        };
        workspaces.enter(|workspace| workspace.sum_groups(adder, sources, operands, counts, sums));
    });
    join::<C, A>(&parts, &chunks, &mut buckets);
    buckets
}

/// Adds the sums of the chunks of large buckets.
fn join<C: Curve, A: Adder<C>>(parts: &[Part], chunks: &[A::Point], buckets: &mut [A::Point]) {
    for (part, chunk) in parts.iter().filter(|part| part.chunk).zip(chunks) {
        let bucket = &mut buckets[part.buckets.start];
        let of = |point: &A::Point| Xyzz::from_affine(&A::unpack(point));
        let sum = of(bucket).add(&of(chunk)).to_affine();
        *bucket = if sum.is_infinity() { A::INFINITY } else { A::pack(&sum) };
    }
}

/// The work of one task: whole buckets, or a chunk of a large one.
struct Part {
    operands: Range<usize>,
    buckets: Range<usize>,
    chunk: bool,
}

/// Divides the buckets into parts of at most `size` operands, and with at most [`GROUPS_MAX`]
/// buckets that need additions.
fn parts(counts: &[u32], size: usize) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut operands = 0..0;
    let mut buckets = 0..0;
    let mut groups = 0;
    for (bucket, count) in counts.iter().enumerate() {
        let first = operands.end;
        let end = operands.end + *count as usize;
        if end - operands.start > size || groups == GROUPS_MAX {
            parts.push(Part { operands, buckets, chunk: false });
            groups = 0;
            (operands, buckets) = (first..first, bucket..bucket);
        }
        (operands.end, buckets.end) = (end, bucket + 1);
        groups += usize::from(*count > 1);
        if operands.len() > size {
            for start in operands.step_by(size) {
                let operands = start..end.min(start + size);
                parts.push(Part { operands, buckets: buckets.clone(), chunk: true });
            }
            (operands, buckets) = (end..end, bucket + 1..bucket + 1);
            groups = 0;
        }
    }
    parts.push(Part { operands, buckets, chunk: false });
    parts
}

#[cfg(test)]
mod tests {
    use super::{GROUPS_MAX, parts};

    #[test]
    fn parts_cover_all_operands_within_both_limits() {
        let few = 2 * GROUPS_MAX + 5;
        let size = 10 * GROUPS_MAX;
        let counts = [[2, 0, 1].repeat(few), vec![2 * size as u32 + 1], vec![50; few]].concat();
        let parts = parts(&counts, size);
        let mut done = 0;
        for part in &parts {
            let counts = &counts[part.buckets.clone()];
            assert!(part.operands.start == done && part.operands.len() <= size);
            assert!(counts.iter().filter(|count| **count > 1).count() <= GROUPS_MAX);
            assert!(part.chunk || counts.iter().sum::<u32>() as usize == part.operands.len());
            done = part.operands.end;
        }
        assert_eq!(done, counts.iter().sum::<u32>() as usize);
        assert_eq!(parts.iter().filter(|part| part.chunk).count(), 3);
    }
}
