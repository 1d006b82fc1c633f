//! The adder for processors with suitable vector instructions: eight additions at a time.
//!
//! Each lane keeps its own running product through the batch, and one inversion serves all eight.
//! In G2 the norms are multiplied and inverted. They are elements of the base field:
//! `1/d = d̄ / (d d̄)`, where d̄ is the conjugate of d.
//!
//! Pairs with equal x coordinates are not detected one by one. If there is such a pair, the product
//! of the differences is zero. The portable adder then repeats the batch, because it can double
//! points and handles the point at infinity. This does not happen in sums of points that were not
//! chosen to collide.

use super::super::arith::curve::{Affine, Curve};
use super::super::arith::field::{BaseField, Components};
use super::super::arith::memory::prefetch;
use super::super::arith::packed::Packed;
use super::super::arith::simd::{Simd, Work};
use super::adder::{Adder, Operand, Pair, Sums};
use super::portable;
use crate::wiped::wipe_room;
use zeroize::DefaultIsZeroes;

/// Number of additions at a time.
const LANES: usize = 8;

/// How many groups of lanes ahead a coordinate is prefetched into the first-level cache. A batch
/// does not fit into it.
const GROUPS_AHEAD: usize = 1;

/// The adder. `K` is the number of components of a coordinate: 1 in G1, 2 in G2.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Vectorised<S, const K: usize>(pub(crate) S);

/// An affine point. Its coordinates are below 1.001 p, but y may be up to 2 p if it was negated.
/// Infinity has a blank y, which no other point has.
#[derive(Clone, Copy, PartialEq, Debug)]
#[repr(C)]
pub(crate) struct PackedPoint<E, const K: usize> {
    x: [E; K],
    y: [E; K],
}

impl<E: Packed, const K: usize> Default for PackedPoint<E, K> {
    fn default() -> Self {
        PackedPoint { x: [E::default(); K], y: [E::default(); K] }
    }
}

impl<E: Packed, const K: usize> DefaultIsZeroes for PackedPoint<E, K> {}

/// A coordinate of eight points.
type Coordinate<S, const K: usize> = [<S as Simd>::Lanes; K];

/// What the first pass over a batch stores for the second.
#[derive(Clone, Copy)]
pub(crate) struct Step<L, const K: usize> {
    /// The x coordinates of the first operands.
    x: [L; K],
    /// The slope's denominator: the difference of the x coordinates, or 2y.
    difference: [L; K],
    /// First the product of the norms of all earlier differences. In G2, the last element is the
    /// norm of this difference. In G1, that norm is the difference itself.
    norms: [L; K],
}

/// Buffer for the steps of a batch.
pub(crate) struct Steps<S: Simd, const K: usize>(Vec<Step<S::Lanes, K>>);

impl<S: Simd, const K: usize> Drop for Steps<S, K> {
    fn drop(&mut self) {
        let zero = [S::ZERO; K];
        wipe_room(&mut self.0, Step { x: zero, difference: zero, norms: zero });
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
        PackedPoint { x: [S::Element::BLANK; K], y: [S::Element::BLANK; K] };
    /// The inversion is not vectorised and costs as much as some hundred additions, so batches are
    /// large. The scratch buffer still fits into the second-level cache.
    const BATCH: usize = 1024;
    const SCRATCH_BYTES: usize = <Self as Adder<C>>::BATCH / LANES * size_of::<Step<S::Lanes, K>>()
        + portable::add_points_bytes::<C::Field>(<Self as Adder<C>>::BATCH);

    fn pack(point: &Affine<C::Field>) -> Self::Point {
        let packed = |coordinate: &C::Field| coordinate.components().map(S::Element::pack);
        PackedPoint { x: packed(&point.x), y: packed(&point.y) }
    }

    fn unpack(point: &Self::Point) -> Affine<C::Field> {
        let unpacked = |coordinate: [S::Element; K]| {
            C::Field::from_components(coordinate.map(|component| component.unpack()))
        };
        Affine { x: unpacked(point.x), y: unpacked(point.y) }
    }

    fn is_infinity(point: &Self::Point) -> bool {
        point.y.iter().all(Packed::is_blank)
    }

    fn neg(point: &Self::Point) -> Self::Point {
        PackedPoint { x: point.x, y: std::array::from_fn(|k| point.y[k].negated()) }
    }

    fn scratch() -> Self::Scratch {
        Steps(Vec::with_capacity(<Self as Adder<C>>::BATCH / LANES))
    }

    fn add(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        let Some(last) = pairs.last() else { return Sums::AllFinite };
        if self.0.with_instructions(Batch::<S, K, false> {
            simd: self.0,
            steps: &mut scratch.0,
            sources,
            pairs,
            last,
            sums,
        }) {
            return Sums::AllFinite;
        }
        let pairs = pairs.iter().map(|pair| {
            let fetch = |operand: Operand| {
                let point = <Self as Adder<C>>::unpack(&sources[operand.index()]);
                if operand.is_negative() { point.neg() } else { point }
            };
            (fetch(pair.a), fetch(pair.b), pair.out)
        });
        portable::add_points(pairs, |out, sum| {
            sums[out as usize] = if sum.is_infinity() {
                <Self as Adder<C>>::INFINITY
            } else {
                <Self as Adder<C>>::pack(&sum)
            };
        })
    }

    fn double(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        let Some(last) = pairs.last() else { return Sums::AllFinite };
        let (simd, steps) = (self.0, &mut scratch.0);
        if simd.with_instructions(Batch::<S, K, true> { simd, steps, sources, pairs, last, sums }) {
            return Sums::AllFinite;
        }
        <Self as Adder<C>>::add(self, scratch, sources, pairs, sums)
    }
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
    type Made = bool;

    /// Adds all pairs and returns `true`. If a slope's denominator is zero, it returns `false`,
    /// and `sums` must not be used.
    #[inline(always)]
    fn run(self) -> bool {
        let Self { simd, steps, sources, pairs, last, sums } = self;

        steps.clear();
        // The unused lanes of an incomplete group repeat the last pair, so that their difference is
        // not zero either.
        let lane = |group: &[Pair], i: usize| *group.get(i).unwrap_or(last);
        let mut product: Option<S::Lanes> = None;
        for (i, group) in pairs.chunks(LANES).enumerate() {
            for pair in
                pairs.get((i + GROUPS_AHEAD) * LANES..).unwrap_or_default().iter().take(LANES)
            {
                prefetch(&sources[pair.a.index()].x);
                prefetch(&sources[pair.b.index()].x);
            }
            let lanes: [Pair; LANES] = std::array::from_fn(|i| lane(group, i));
            let x = gathered(simd, lanes.map(|pair| &sources[pair.a.index()].x));
            let mut difference = if DOUBLES {
                signed(simd, sources, |i| lanes[i].a)
            } else {
                gathered(simd, lanes.map(|pair| &sources[pair.b.index()].x))
            };
            for k in 0..K {
                let other = &difference[k];
                difference[k] =
                    if DOUBLES { simd.add(other, other) } else { simd.sub::<2>(other, &x[k]) };
            }
            // The first group has no product before it, so it uses its own norm. The total then
            // contains the norm squared, and norm / norm² is the reciprocal that the second pass
            // needs.
            let norm = norm(simd, &difference);
            let before = product.unwrap_or(norm);
            product = Some(simd.mul(&before, &norm));
            let mut norms = [norm; K];
            norms[0] = before;
            steps.push(Step { x, difference, norms });
        }
        let Some(mut inverse) = product.and_then(|product| simd.inverses(&product)) else {
            return false;
        };
        for (i, (group, step)) in pairs.chunks(LANES).zip(steps.iter()).enumerate().rev() {
            let first = i.saturating_sub(GROUPS_AHEAD) * LANES;
            for pair in pairs[first..].iter().take(LANES) {
                prefetch(&sources[pair.a.index()].y);
                prefetch(&sources[pair.b.index()].y);
            }
            let reciprocal = simd.mul(&inverse, &step.norms[0]);
            inverse =
                simd.mul(&inverse, if K == 1 { &step.difference[0] } else { &step.norms[K - 1] });
            let y = signed(simd, sources, |i| lane(group, i).a);
            let (x, y) = if DOUBLES {
                tangent(simd, step, &y, &reciprocal)
            } else {
                chord(simd, step, &y, &signed(simd, sources, |i| lane(group, i).b), &reciprocal)
            };
            scatter(simd, group, &x, &y, sums);
        }
        true
    }
}

/// The sum of two points: the third point on their chord, mirrored. `reciprocal` is the inverse of
/// the norm of the slope's denominator.
#[inline(always)]
fn chord<S: Simd, const K: usize>(
    simd: S,
    step: &Step<S::Lanes, K>,
    y: &Coordinate<S, K>,
    other: &Coordinate<S, K>,
    reciprocal: &S::Lanes,
) -> (Coordinate<S, K>, Coordinate<S, K>) {
    let mut rise = *other;
    for k in 0..K {
        rise[k] = simd.sub::<2>(&other[k], &y[k]);
    }
    let slope = quotient(simd, &rise, &step.difference, reciprocal);
    mirrored(simd, &slope, [&step.x, y], &step.difference)
}

/// Twice a point. `reciprocal` is the inverse of the norm of 2y.
#[inline(always)]
fn tangent<S: Simd, const K: usize>(
    simd: S,
    step: &Step<S::Lanes, K>,
    y: &Coordinate<S, K>,
    reciprocal: &S::Lanes,
) -> (Coordinate<S, K>, Coordinate<S, K>) {
    let mut rise = squared(simd, &step.x);
    for rise in &mut rise {
        *rise = simd.weakly_reduced(&simd.add(&simd.add(rise, rise), rise));
    }
    let slope = quotient(simd, &rise, &step.difference, reciprocal);
    mirrored(simd, &slope, [&step.x, y], &[S::ZERO; K])
}

/// The third point on the line through a point, mirrored. `difference` is how much larger the x of
/// the second point is.
#[inline(always)]
fn mirrored<S: Simd, const K: usize>(
    simd: S,
    slope: &Coordinate<S, K>,
    [first_x, y]: [&Coordinate<S, K>; 2],
    difference: &Coordinate<S, K>,
) -> (Coordinate<S, K>, Coordinate<S, K>) {
    let mut x = squared(simd, slope);
    let mut run = x;
    for k in 0..K {
        // x1 + x2 = 2 x1 + (x2 - x1), and the difference is below 3.01 p.
        x[k] = simd.weakly_reduced(&simd.sub_twice::<6>(&x[k], &first_x[k], &difference[k]));
        run[k] = simd.sub::<2>(&first_x[k], &x[k]);
    }
    let mut sum_y = times(simd, slope, &run);
    for k in 0..K {
        sum_y[k] = simd.weakly_reduced(&simd.sub::<2>(&sum_y[k], &y[k]));
    }
    (x, sum_y)
}

/// In G2 `a ā`, which is zero only for zero. In G1 `a` itself. `a` is below 4 p, and a norm in G2
/// is below 1.001 p.
#[inline(always)]
fn norm<S: Simd, const K: usize>(simd: S, a: &Coordinate<S, K>) -> S::Lanes {
    if K == 1 { a[0] } else { simd.mul_add(&a[0], &a[0], &a[K - 1], &a[K - 1]) }
}

/// `a / b`. `reciprocal` is the inverse of the norm of `b`. `a` and `b` are below 4 p, and the
/// result is below 1.001 p.
#[inline(always)]
fn quotient<S: Simd, const K: usize>(
    simd: S,
    a: &Coordinate<S, K>,
    b: &Coordinate<S, K>,
    reciprocal: &S::Lanes,
) -> Coordinate<S, K> {
    let mut quotient = *a;
    if K == 2 {
        // (a0 + a1 u)(b0 - b1 u).
        let negated = simd.negate_where::<4>(&a[0], u8::MAX);
        quotient[0] = simd.mul_add(&a[0], &b[0], &a[1], &b[1]);
        quotient[1] = simd.mul_add(&a[1], &b[0], &negated, &b[1]);
    }
    for component in &mut quotient {
        *component = simd.mul(component, reciprocal);
    }
    quotient
}

/// `a · b`. The factors are below 4 p, and the result is below 1.001 p.
#[inline(always)]
fn times<S: Simd, const K: usize>(
    simd: S,
    a: &Coordinate<S, K>,
    b: &Coordinate<S, K>,
) -> Coordinate<S, K> {
    let mut product = *a;
    if K == 1 {
        product[0] = simd.mul(&a[0], &b[0]);
    } else {
        // (a0 + a1 u)(b0 + b1 u), u² = -1.
        let negated = simd.negate_where::<4>(&a[1], u8::MAX);
        product[0] = simd.mul_add(&a[0], &b[0], &negated, &b[1]);
        product[1] = simd.mul_add(&a[0], &b[1], &a[1], &b[0]);
    }
    product
}

/// `a²`. `a` is below 2 p, and the result is below 1.001 p.
#[inline(always)]
fn squared<S: Simd, const K: usize>(simd: S, a: &Coordinate<S, K>) -> Coordinate<S, K> {
    let mut square = *a;
    if K == 1 {
        square[0] = simd.mul(&a[0], &a[0]);
    } else {
        // (a0 + a1)(a0 - a1) and 2 a0 a1.
        square[0] = simd.mul(&simd.add(&a[0], &a[1]), &simd.sub::<2>(&a[0], &a[1]));
        square[1] = simd.mul(&simd.add(&a[0], &a[0]), &a[1]);
    }
    square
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

/// The y coordinates of eight operands with their signs. They are at most 2 p.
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
            *component = simd.negate_where::<2>(component, mask);
        }
    }
    y
}

#[inline(always)]
fn scatter<S: Simd, const K: usize>(
    simd: S,
    group: &[Pair],
    x: &Coordinate<S, K>,
    y: &Coordinate<S, K>,
    sums: &mut [PackedPoint<S::Element, K>],
) {
    for k in 0..K {
        let (x, y) = (simd.scattered(&x[k]), simd.scattered(&y[k]));
        for (i, pair) in group.iter().enumerate() {
            let sum = &mut sums[pair.out as usize];
            sum.x[k] = x[i];
            sum.y[k] = y[i];
        }
    }
}
