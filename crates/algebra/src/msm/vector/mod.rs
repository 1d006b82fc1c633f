//! The adder for processors with suitable vector instructions: eight additions at a time.
//!
//! Each lane keeps its own running product through the batch, and one inversion serves all eight.
//! In G2 the norms are multiplied and inverted. They are elements of the base field:
//! `1/d = d̄ / (d d̄)`, where d̄ is the conjugate of d.
//!
//! Lanes with equal or opposite points are left to scalar code (`collisions`).
//!
//! The bounds in the comments are those of IFMA on BLS12-381. Products can be larger in the other
//! cases, which have fewer spare bits. `msm/tests/bounds.rs` checks all of them.

mod collisions;
mod images;
mod jacobian;
mod runs;
mod sweep;

use zeroize::DefaultIsZeroes;

use self::collisions::{Collided, inverse_of_norms};
use self::images::Images;
use self::runs::Runs;
use self::sweep::Sweep;
use super::adder::{Adder, Operand, Pair, RUN_MAX, Run, Sums, sum_one_by_one};
use super::portable;
use crate::curve::{Affine, Curve};
use crate::field::{BaseField, Components};
use crate::prefetch::prefetch_at;
use crate::simd::coordinate::{Coordinate, set_div, set_product, set_square};
use crate::simd::packed::Packed;
use crate::simd::{Simd, Work};
use crate::wiped::{make_space, wipe_spare_capacity};

/// Number of additions at a time.
const LANES: usize = 8;

/// The inversion is not vectorised and costs as much as some hundred additions, so batches are
/// large. The scratch buffer still fits into the second-level cache.
const BATCH_IN_G1: usize = 1024;

/// How many groups of lanes ahead the first pass prefetches points. They may come from main memory.
const GROUPS_AHEAD: usize = 4;

/// The adder. `K` is the number of components of a coordinate: 1 in G1, 2 in G2.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Vectorised<S, const K: usize>(pub S);

/// An affine point. Its coordinates are below 1.001 p, but y may be up to 2 p if it was negated.
/// Infinity has a blank y, which no other point has.
#[derive(Clone, Copy, PartialEq, Debug)]
#[repr(C)]
pub(crate) struct PackedPoint<E: Packed, const K: usize> {
    alignment: [E::Alignment; 0],
    x: [E; K],
    y: [E; K],
}

impl<E: Packed, const K: usize> PackedPoint<E, K> {
    fn is_infinity(&self) -> bool {
        self.y.iter().all(Packed::is_blank)
    }
}

impl<E: Packed, const K: usize> Default for PackedPoint<E, K> {
    fn default() -> Self {
        PackedPoint { alignment: [], x: [E::default(); K], y: [E::default(); K] }
    }
}

impl<E: Packed, const K: usize> DefaultIsZeroes for PackedPoint<E, K> {}

/// What the first pass over a batch stores for the second.
#[derive(Clone, Copy)]
pub(super) struct Step<L, const K: usize> {
    /// The first operands. Fetching them again would miss the TLB again.
    x: [L; K],
    y: [L; K],
    /// The slope's numerator: the difference of the y coordinates, or 3x².
    rise: [L; K],
    /// The slope's denominator: the difference of the x coordinates, or 2y.
    difference: [L; K],
    /// First the product of the norms of all differences up to this one. In G2, the last element is
    /// the norm of this difference. In G1, that norm is the difference itself.
    norms: [L; K],
}

impl<L: Copy, const K: usize> Step<L, K> {
    fn blank(zero: L) -> Self {
        let zero = [zero; K];
        Self { x: zero, y: zero, rise: zero, difference: zero, norms: zero }
    }

    #[inline(always)]
    fn norm(&self) -> &L {
        if K == 1 { &self.difference[0] } else { &self.norms[K - 1] }
    }
}

/// Buffers for the steps of a batch, and for the operands of its runs.
pub(crate) struct Steps<S: Simd, const K: usize>(Vec<Step<S::Lanes, K>>, Vec<[Operand; LANES]>);

impl<S: Simd, const K: usize> Drop for Steps<S, K> {
    fn drop(&mut self) {
        wipe_spare_capacity(&mut self.0, Step::blank(S::ZERO));
        wipe_spare_capacity(&mut self.1, Default::default());
    }
}

/// Makes sure that there are so many steps. A small MSM does not pay for those of a full batch.
fn make_steps<S: Simd, const K: usize>(steps: &mut Vec<Step<S::Lanes, K>>, count: usize) {
    if steps.len() < count {
        make_space(steps, count.next_power_of_two(), Step::blank(S::ZERO));
        steps.resize(count, Step::blank(S::ZERO));
    }
}

/// The prime field of the instructions.
type Prime<S> = <<S as Simd>::Element as Packed>::Field;

impl<S: Simd, const K: usize, C> Adder<C> for Vectorised<S, K>
where
    C: Curve<Field: Components<K> + BaseField<Prime = Prime<S>>>,
{
    type Point = PackedPoint<S::Element, K>;
    type Scratch = Steps<S, K>;

    const INFINITY: Self::Point =
        PackedPoint { alignment: [], x: [S::Element::BLANK; K], y: [S::Element::BLANK; K] };
    const BATCH: usize = BATCH_IN_G1 / K;
    const SCRATCH_BYTES: usize = <Self as Adder<C>>::BATCH / LANES * size_of::<Step<S::Lanes, K>>()
        + <Self as Adder<C>>::BATCH * RUN_MAX * size_of::<Operand>()
        + portable::add_points_bytes::<C::Field>(<Self as Adder<C>>::BATCH);
    const SUMS_RUNS: bool = true;

    #[inline]
    fn pack(point: &Affine<C::Field>) -> Self::Point {
        let mut packed = PackedPoint::default();
        let x = point.x.components();
        let y = point.y.components();
        for k in 0..K {
            (packed.x[k], packed.y[k]) = (S::Element::pack(x[k]), S::Element::pack(y[k]));
        }
        packed
    }

    fn unpack(point: &Self::Point) -> Affine<C::Field> {
        let unpacked = |coordinate: [S::Element; K]| {
            C::Field::from_components(coordinate.map(|component| component.unpack()))
        };
        Affine { x: unpacked(point.x), y: unpacked(point.y) }
    }

    fn is_infinity(point: &Self::Point) -> bool {
        point.is_infinity()
    }

    fn neg(point: &Self::Point) -> Self::Point {
        PackedPoint { alignment: [], x: point.x, y: std::array::from_fn(|k| point.y[k].negated()) }
    }

    fn multiply_x(self, points: &mut [Self::Point], factor: &Prime<S>) -> bool {
        self.0.with_instructions(Images { simd: self.0, points, factor: Packed::pack(factor) });
        true
    }

    fn scratch() -> Self::Scratch {
        Steps(Vec::new(), Vec::new())
    }

    fn add(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        let Some(last) = pairs.last() else { return Sums::AllFinite };
        let simd = self.0;
        let steps = &mut scratch.0;
        let batch = Batch::<S, K, false> { simd, steps, sources, pairs, last, sums };
        add_collided::<C, Self>(&simd.with_instructions(batch), sources, pairs, sums)
    }

    fn sum_runs(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        operands: &[Operand],
        runs: &[Run],
        sums: &mut [Self::Point],
    ) -> Sums {
        let simd = self.0;
        let Steps(steps, members) = scratch;
        runs::transpose(operands, runs, members);
        let collided = simd.with_instructions(Runs { simd, steps, sources, members, runs, sums });
        sum_one_by_one::<C, Self>(sources, operands, &mut collided.among(runs), sums)
    }

    fn double(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        let Some(last) = pairs.last() else { return Sums::AllFinite };
        let simd = self.0;
        let steps = &mut scratch.0;
        let batch = Batch::<S, K, true> { simd, steps, sources, pairs, last, sums };
        add_collided::<C, Self>(&simd.with_instructions(batch), sources, pairs, sums)
    }
}

/// Gives the marked pairs to the portable adder.
#[inline(never)]
fn add_collided<C: Curve, A: Adder<C>>(
    collided: &Collided,
    sources: &[A::Point],
    pairs: &[Pair],
    sums: &mut [A::Point],
) -> Sums {
    let pairs = collided.among(pairs);
    let fetch = |operand| A::unpack_operand(sources, operand);
    let points = pairs.clone().map(|pair| (fetch(pair.a), fetch(pair.b), pair.out));
    portable::add_points(pairs.count(), points, |out, sum| sums[out as usize] = A::pack_any(&sum))
}

/// Pairs to be added. With `DOUBLES`, both operands of each pair are the same.
struct Batch<'a, S: Simd, const K: usize, const DOUBLES: bool> {
    simd: S,
    steps: &'a mut Vec<Step<S::Lanes, K>>,
    sources: &'a [PackedPoint<S::Element, K>],
    pairs: &'a [Pair],
    last: &'a Pair,
    sums: &'a mut [PackedPoint<S::Element, K>],
}

impl<S: Simd, const K: usize, const DOUBLES: bool> Work for Batch<'_, S, K, DOUBLES> {
    /// The pairs whose sums are wrong.
    type Output = Collided;

    #[inline(always)]
    fn run(self) -> Collided {
        let Self { simd, steps, sources, pairs, last, sums } = self;
        // The unused lanes of an incomplete group repeat the last pair, so that their difference is
        // not zero either.
        let (whole, rest) = pairs.as_chunks::<LANES>();
        let padded: [Pair; LANES] = std::array::from_fn(|i| *rest.get(i).unwrap_or(last));
        let groups = pairs.len().div_ceil(LANES);
        make_steps::<S, K>(steps, groups);
        for i in 0..groups {
            // A processor drops prefetches if many more come at once.
            for pair in whole.get(i + GROUPS_AHEAD).into_iter().flatten() {
                prefetch_at(sources, pair.a.index());
                prefetch_at(sources, pair.b.index());
            }
            let (before, from_here) = steps.split_at_mut(i);
            let group = whole.get(i).unwrap_or(&padded);
            let step = &mut from_here[0];
            begin::<S, K, DOUBLES>(simd, step, before.last(), sources, group);
        }
        let mut collided = Collided::NONE;
        let steps = &mut steps[..groups];
        let inverse = inverse_of_norms(simd, steps, false, &mut collided);
        let mut sweep = Sweep::new(simd);
        sweep.start(&inverse, steps, groups - 1, -1);
        for i in (0..groups).rev() {
            sweep.add::<DOUBLES>(steps, i);
            let group = whole.get(i).unwrap_or(&padded);
            for k in 0..K {
                let x = simd.scattered(&sweep.x[k]);
                let y = simd.scattered(&sweep.reduced_y(k));
                for (lane, pair) in group.iter().enumerate() {
                    let sum = &mut sums[pair.out as usize];
                    (sum.x[k], sum.y[k]) = (x[lane], y[lane]);
                }
            }
        }
        collided
    }
}

/// The first pass for a group: the slopes as fractions, and the running product of the norms of
/// their denominators. In G2 the norm is `a ā`, which is zero only for zero. Numerators and
/// denominators are below 4 p.
#[inline(always)]
fn begin<S: Simd, const K: usize, const DOUBLES: bool>(
    simd: S,
    step: &mut Step<S::Lanes, K>,
    before: Option<&Step<S::Lanes, K>>,
    sources: &[PackedPoint<S::Element, K>],
    group: &[Pair; LANES],
) {
    let x = gathered(simd, std::array::from_fn(|i| &sources[group[i].a.index()].x));
    let y = signed(simd, sources, |i| group[i].a);
    for k in 0..K {
        (step.x[k], step.y[k]) = (x[k], y[k]);
    }
    if DOUBLES {
        set_square(simd, &mut step.rise, &step.x);
        for (k, rise) in step.rise.iter_mut().enumerate() {
            *rise = simd.weakly_reduced(&simd.add(&simd.add(rise, rise), rise));
            step.difference[k] = simd.add(&y[k], &y[k]);
        }
    } else {
        let other = gathered(simd, std::array::from_fn(|i| &sources[group[i].b.index()].x));
        for (k, other) in other.iter().enumerate() {
            step.difference[k] = simd.sub::<2>(other, &step.x[k]);
        }
        for (k, other) in signed(simd, sources, |i| group[i].b).iter().enumerate() {
            step.rise[k] = simd.sub::<2>(other, &step.y[k]);
        }
    }
    multiply_norms(simd, step, before);
}

#[inline(always)]
fn multiply_norms<S: Simd, const K: usize>(
    simd: S,
    step: &mut Step<S::Lanes, K>,
    before: Option<&Step<S::Lanes, K>>,
) {
    let d = &step.difference;
    let (product, rest) = step.norms.split_at_mut(1);
    let norm = match rest.first_mut() {
        Some(norm) => {
            simd.set_mul_add(norm, [&d[0], &d[0], &d[K - 1], &d[K - 1]]);
            &*norm
        }
        None => &d[0],
    };
    match before {
        Some(before) => simd.set_product(&mut product[0], &before.norms[0], norm),
        None => product[0] = *norm,
    }
}

#[inline(always)]
fn gathered<S: Simd, const K: usize>(
    simd: S,
    coordinates: [&[S::Element; K]; LANES],
) -> Coordinate<S, K> {
    let mut lanes = [simd.gather(coordinates.map(|components| &components[0])); K];
    if K == 2 {
        lanes[1] = simd.gather(coordinates.map(|components| &components[1]));
    }
    lanes
}

/// The y coordinates of eight operands with their signs. They are loose, and at most 2 p.
#[inline(always)]
fn signed<S: Simd, const K: usize>(
    simd: S,
    sources: &[PackedPoint<S::Element, K>],
    operand: impl Fn(usize) -> Operand,
) -> Coordinate<S, K> {
    let operands: [Operand; LANES] = std::array::from_fn(operand);
    let mask = (0..LANES).fold(0u8, |mask, i| mask | (u8::from(operands[i].is_negative()) << i));
    let mut y = gathered(simd, operands.map(|operand| &sources[operand.index()].y));
    if mask != 0 {
        for component in &mut y {
            *component = simd.loose_negate_where::<2>(component, mask);
        }
    }
    y
}
