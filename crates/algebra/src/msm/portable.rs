//! The adder for every processor: one element at a time.
//!
//! Both passes over a batch read the points in place, because copying them costs as much as a
//! multiplication.

use super::adder::{Adder, Operand, Pair, Sums};
use crate::curve::{Affine, Curve};
use crate::field::BaseField;
use crate::prefetch::prefetch;
use crate::wiped::{Wiped, wipe_spare_capacity};

/// How many pairs ahead a point is prefetched. It may come from main memory, and a batch does not
/// fit into the first-level cache.
const PREFETCH_AHEAD: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(super) struct Portable;

/// What the first pass over a batch stores about a pair for the second pass.
#[derive(Clone, Copy)]
pub(super) struct Step<F: BaseField> {
    /// The slope's denominator: the difference of the x coordinates, or 2y.
    denominator: F,
    /// The norm of the denominator.
    norm: F::Prime,
    /// The product of the norms of all earlier pairs. In the second pass it becomes the inverse of
    /// this pair's norm.
    product: F::Prime,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Add,
    Double,
    /// A sum of opposite points. Its denominator is set to one, so that no product is zero.
    Infinite,
}

impl<F: BaseField> Step<F> {
    /// The step before the first. It contributes the factor 1.
    const BLANK: Self =
        Step { denominator: F::ONE, norm: F::Prime::ONE, product: F::Prime::ONE, kind: Kind::Add };
}

/// Buffer for the steps of a batch.
pub(crate) struct Steps<F: BaseField>(pub(super) Vec<Step<F>>);

impl<F: BaseField> Drop for Steps<F> {
    fn drop(&mut self) {
        let norm = F::Prime::ZERO;
        let product = F::Prime::ZERO;
        wipe_spare_capacity(
            &mut self.0,
            Step { denominator: F::ZERO, norm, product, kind: Kind::Add },
        );
    }
}

impl<C: Curve> Adder<C> for Portable {
    type Point = Affine<C::Field>;
    type Scratch = Steps<C::Field>;

    const INFINITY: Self::Point = Affine::INFINITY;
    /// An inversion costs about sixty multiplications. In a batch of this size its share is
    /// negligible, and the batch still fits into the cache.
    const BATCH: usize = 512;
    const SCRATCH_BYTES: usize = <Self as Adder<C>>::BATCH * size_of::<Step<C::Field>>();

    fn pack(point: &Affine<C::Field>) -> Self::Point {
        *point
    }

    fn unpack(point: &Self::Point) -> Affine<C::Field> {
        *point
    }

    fn is_infinity(point: &Self::Point) -> bool {
        point.is_infinity()
    }

    fn neg(point: &Self::Point) -> Self::Point {
        point.neg()
    }

    fn scratch() -> Self::Scratch {
        Steps(Vec::with_capacity(<Self as Adder<C>>::BATCH))
    }

    fn add(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        add_batch(scratch, sources, pairs, sums)
    }
}

/// Bytes that [`add_points`] takes.
pub(super) const fn add_points_bytes<F: BaseField>(pairs: usize) -> usize {
    pairs
        * (3 * size_of::<Affine<F>>() + size_of::<Step<F>>() + size_of::<Pair>() + size_of::<u32>())
}

/// Adds `len` pairs of finite points. Calls `put` with each sum and the number of its pair.
pub(super) fn add_points<F: BaseField>(
    len: usize,
    pairs: impl Iterator<Item = (Affine<F>, Affine<F>, u32)>,
    mut put: impl FnMut(u32, Affine<F>),
) -> Sums {
    let mut sources = Wiped::with_capacity(Affine::INFINITY, 2 * len);
    let mut numbers = Wiped::with_capacity(0, len);
    let mut indices = Wiped::with_capacity(Pair::default(), len);
    for (position, (a, b, out)) in (0u32..).zip(pairs) {
        sources.push(a);
        sources.push(b);
        numbers.push(out);
        let operand = |index| Operand::new(index, false);
        indices.push(Pair {
            a: operand(2 * position),
            b: operand(2 * position + 1),
            out: position,
        });
    }
    let mut sums = Wiped::blanks(Affine::INFINITY, indices.len());
    let infinite =
        add_batch(&mut Steps(Vec::with_capacity(indices.len())), &sources, &indices, &mut sums);
    numbers.iter().zip(sums.iter()).for_each(|(out, sum)| put(*out, *sum));
    infinite
}

pub(super) fn add_batch<F: BaseField>(
    Steps(steps): &mut Steps<F>,
    sources: &[Affine<F>],
    pairs: &[Pair],
    sums: &mut [Affine<F>],
) -> Sums {
    if pairs.is_empty() {
        return Sums::AllFinite;
    }
    steps.clear();
    steps.resize(pairs.len(), Step::BLANK);
    let mut infinite = Sums::AllFinite;
    let mut before = &Step::BLANK;
    for (i, (pair, step)) in pairs.iter().zip(steps.iter_mut()).enumerate() {
        if let Some(pair) = pairs.get(i + PREFETCH_AHEAD) {
            prefetch(&sources[pair.a.index()]);
            prefetch(&sources[pair.b.index()]);
        }
        let a = &sources[pair.a.index()];
        let b = &sources[pair.b.index()];
        step.denominator = b.x.sub(&a.x);
        if step.denominator.is_zero() {
            (step.denominator, step.kind) = same_x(&y_of(sources, pair.a), &y_of(sources, pair.b));
            if step.kind == Kind::Infinite {
                infinite = Sums::SomeInfinite;
            }
        }
        step.norm = step.denominator.norm();
        step.product.set_product(&before.product, &before.norm);
        before = step;
    }
    let mut inverse = before.product.mul(&before.norm).invert();
    let mut slope = F::ZERO;
    let mut square = F::ZERO;
    for (i, (pair, step)) in pairs.iter().zip(steps.iter_mut()).enumerate().rev() {
        if let Some(pair) = i.checked_sub(PREFETCH_AHEAD).and_then(|i| pairs.get(i)) {
            prefetch(&sources[pair.a.index()]);
            prefetch(&sources[pair.b.index()]);
        }
        // From here on, `product` is the reciprocal of the norm.
        step.product.mul_assign(&inverse);
        inverse.mul_assign(&step.norm);
        let sum = &mut sums[pair.out as usize];
        if step.kind == Kind::Infinite {
            *sum = Affine::INFINITY;
            continue;
        }
        let a = &sources[pair.a.index()];
        let b = &sources[pair.b.index()];
        let y = y_of(sources, pair.a);
        let rise =
            if step.kind == Kind::Add { y_of(sources, pair.b).sub(&y) } else { tangent_rise(&a.x) };
        slope.set_div(&rise, &step.denominator, &step.product);
        square.set_square(&slope);
        sum.x = square.sub(&a.x).sub(&b.x);
        slope.mul_assign(&a.x.sub(&sum.x));
        sum.y = slope.sub(&y);
    }
    infinite
}

/// The y coordinate of an operand with its sign. It has no branch, because the sign is
/// unpredictable.
#[inline]
fn y_of<F: BaseField>(sources: &[Affine<F>], operand: Operand) -> F {
    sources[operand.index()].y.negated_if(operand.is_negative())
}

/// Decides how points with the same x are added. They are equal or opposite.
#[cold]
fn same_x<F: BaseField>(y: &F, other: &F) -> (F, Kind) {
    if y != other || y.is_zero() { (F::ONE, Kind::Infinite) } else { (y.add(y), Kind::Double) }
}

/// 3 x². Divided by 2 y it is the slope of the tangent.
#[cold]
fn tangent_rise<F: BaseField>(x: &F) -> F {
    let square = x.square();
    square.add(&square).add(&square)
}
