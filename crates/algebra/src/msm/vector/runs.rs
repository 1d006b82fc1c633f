//! Sums runs of points. Each lane adds one point after the other to its sum.
//!
//! A sum stays in its lane until its run ends. So an addition loads one point and stores none,
//! where that of a pair loads two and stores one. A sweep over the groups of lanes finishes one
//! addition and begins the next. The inverses come in the reverse order of the products, so sweeps
//! go back and forth.

use super::collisions::{Collided, inverse_of_norms};
use super::sweep::Sweep;
use super::{Coordinate, LANES, PackedPoint, Step, make_steps, multiply_norms};
use crate::msm::adder::{Operand, Run};
use crate::prefetch::prefetch_at;
use crate::simd::{Simd, Work};
use crate::wiped::make_space;

/// How many groups of lanes ahead a sweep prefetches points.
const GROUPS_AHEAD: isize = 2;

/// See [`Adder::sum_runs`](super::Adder::sum_runs).
pub(super) struct Runs<'a, S: Simd, const K: usize> {
    pub(super) simd: S,
    pub(super) steps: &'a mut Vec<Step<S::Lanes, K>>,
    pub(super) sources: &'a [PackedPoint<S::Element, K>],
    /// The result of [`transpose`].
    pub(super) members: &'a [[Operand; LANES]],
    pub(super) runs: &'a [Run],
    pub(super) sums: &'a mut [PackedPoint<S::Element, K>],
}

impl<S: Simd, const K: usize> Work for Runs<'_, S, K> {
    /// The runs whose sums are wrong.
    type Output = Collided;

    #[inline(always)]
    fn run(self) -> Collided {
        let Self { simd, steps, sources, members, runs, sums } = self;
        let mut collided = Collided::NONE;
        let Some(longest) = runs.first() else { return collided };
        let row = |i: usize, index: u32| {
            i.wrapping_mul(longest.len as usize).wrapping_add(index as usize)
        };
        let none = [Operand::default(); LANES];
        let members_of = |i: usize, index: u32| members.get(row(i, index)).unwrap_or(&none);
        let mut groups = runs.len().div_ceil(LANES);
        make_steps::<S, K>(steps, groups);
        let mut sweep = Sweep::new(simd);
        // After its additions, this sweep has the sums of `summed` points.
        for summed in 1.. {
            let (mut i, stride) = if summed % 2 == 1 { (0, 1) } else { (groups - 1, -1) };
            let mut begun = 0;
            let mut latest = None;
            while i < groups {
                let group = &runs[LANES * i..runs.len().min(LANES * (i + 1))];
                let ahead = i.wrapping_add_signed(stride * GROUPS_AHEAD);
                prefetch_at(members, row(ahead.wrapping_add_signed(2 * stride), summed));
                // Prefetches may miss the TLB. Together, they wait only once.
                prefetch(sources, members_of(ahead, summed));
                if summed == 1 {
                    prefetch(sources, members_of(ahead, 0));
                    load(simd, [&mut sweep.x, &mut sweep.y], sources, members_of(i, 0));
                } else {
                    sweep.add::<false>(&steps[..groups], i);
                    if group[group.len() - 1].len <= summed {
                        store(simd, &sweep, group, summed, sums);
                    }
                }
                if group[0].len > summed {
                    let sum = [&sweep.x, &sweep.y];
                    begin(simd, &mut steps[i], sum, sources, members_of(i, summed));
                    match latest.and_then(|latest| steps.get_disjoint_mut([i, latest]).ok()) {
                        Some([step, before]) => multiply_norms(simd, step, Some(before)),
                        None => multiply_norms(simd, &mut steps[i], None),
                    }
                    (begun, latest) = (begun + 1, Some(i));
                }
                i = i.wrapping_add_signed(stride);
            }
            let Some(latest) = latest else { break };
            groups = begun;
            // The next sweep begins where this one ended.
            for back in 0..GROUPS_AHEAD {
                let early = latest.wrapping_add_signed(-stride * back);
                prefetch(sources, members_of(early, summed + 1));
            }
            let inverse = inverse_of_norms(simd, &mut steps[..groups], stride < 0, &mut collided);
            sweep.start(&inverse, &steps[..groups], latest, -stride);
        }
        collided
    }
}

/// Lists the first operands of eight runs, then their second ones, and so on. Each group gets room
/// for the longest run. Unused lanes repeat the last run, and a run that has ended its last point.
pub(super) fn transpose(operands: &[Operand], runs: &[Run], members: &mut Vec<[Operand; LANES]>) {
    let longest = runs.first().map_or(1, |run| run.len as usize);
    let len = longest * runs.len().div_ceil(LANES);
    make_space(members, len, Default::default());
    members.resize(len.max(members.len()), Default::default());
    for (i, (group, members)) in runs.chunks(LANES).zip(members.chunks_mut(longest)).enumerate() {
        for run in runs.iter().skip(LANES * (i + 2)).take(LANES) {
            prefetch_at(operands, run.start as usize);
            prefetch_at(operands, (run.start + run.len) as usize - 1);
        }
        let own: [&[Operand]; LANES] = std::array::from_fn(|lane| {
            let run = group[lane.min(group.len() - 1)];
            &operands[run.start as usize..][..run.len as usize]
        });
        let (common, rest) = members[..own[0].len()].split_at_mut(own[LANES - 1].len());
        let heads = own.map(|own| &own[..common.len()]);
        for (index, members) in common.iter_mut().enumerate() {
            *members = std::array::from_fn(|lane| heads[lane][index]);
        }
        for (index, members) in (common.len()..).zip(rest) {
            *members = own.map(|own| own[index.min(own.len() - 1)]);
        }
    }
}

#[inline(always)]
fn prefetch<P>(sources: &[P], operands: &[Operand]) {
    for operand in operands {
        prefetch_at(sources, operand.index());
    }
}

/// Loads eight operands with their signs. `y` is loose, and at most 2 p.
#[inline(always)]
fn load<S: Simd, const K: usize>(
    simd: S,
    [x, y]: [&mut Coordinate<S, K>; 2],
    sources: &[PackedPoint<S::Element, K>],
    operands: &[Operand; LANES],
) {
    let mut points = [&sources[0]; LANES];
    let mut mask = 0;
    for (lane, operand) in operands.iter().enumerate() {
        points[lane] = &sources[operand.index()];
        mask |= u8::from(operand.is_negative()) << lane;
    }
    for k in 0..K {
        x[k] = simd.gather(std::array::from_fn(|lane| &points[lane].x[k]));
        let unsigned = simd.gather(std::array::from_fn(|lane| &points[lane].y[k]));
        y[k] = simd.loose_negate_where::<2>(&unsigned, mask);
    }
}

/// Begins to add the points (x, y) to the operands.
#[inline(always)]
fn begin<S: Simd, const K: usize>(
    simd: S,
    step: &mut Step<S::Lanes, K>,
    [x, y]: [&Coordinate<S, K>; 2],
    sources: &[PackedPoint<S::Element, K>],
    operands: &[Operand; LANES],
) {
    load(simd, [&mut step.x, &mut step.y], sources, operands);
    for k in 0..K {
        step.difference[k] = simd.sub::<2>(&x[k], &step.x[k]);
        step.rise[k] = simd.sub::<2>(&y[k], &step.y[k]);
    }
}

/// Stores the sums of the runs with this length.
#[inline(always)]
fn store<S: Simd, const K: usize>(
    simd: S,
    sweep: &Sweep<S, K>,
    group: &[Run],
    len: u32,
    sums: &mut [PackedPoint<S::Element, K>],
) {
    for k in 0..K {
        let x = simd.scattered(&sweep.x[k]);
        let y = simd.scattered(&sweep.reduced_y(k));
        for (lane, run) in group.iter().enumerate().filter(|(_, run)| run.len == len) {
            let sum = &mut sums[run.out as usize];
            (sum.x[k], sum.y[k]) = (x[lane], y[lane]);
        }
    }
}
