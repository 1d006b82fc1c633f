//! The interface of the adders, which add pairs of affine points in batches.
//!
//! An affine addition needs one inversion. With Montgomery's trick, a whole batch shares one
//! inversion, which costs three more multiplications for each addition. An addition then takes
//! about six multiplications, less than with any projective formula. In return, the additions of a
//! batch must not depend on each other.

use zeroize::DefaultIsZeroes;

use crate::curve::{Affine, Curve, Xyzz};
use crate::field::BaseField;

/// One addition: two operands from the sources, and the place of the sum.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pair {
    pub a: Operand,
    pub b: Operand,
    pub out: u32,
}

/// Consecutive operands, and the place of their sum.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Run {
    pub out: u32,
    pub start: u32,
    pub len: u32,
}

/// The longest run. Each further point costs an inversion, however few runs are that long.
pub(crate) const RUN_MAX: usize = 48;

/// The index of a source times two, plus one if its negative is meant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Operand(pub(super) u32);

/// Indices of sources must be below this.
pub(crate) const SOURCES_MAX: usize = 1 << 31;

impl DefaultIsZeroes for Operand {}

impl Operand {
    pub(crate) const fn new(index: u32, negative: bool) -> Operand {
        Operand(index << 1 | negative as u32)
    }

    #[inline]
    pub(crate) const fn index(self) -> usize {
        (self.0 >> 1) as usize
    }

    #[inline]
    pub(crate) const fn is_negative(self) -> bool {
        self.0 & 1 == 1
    }
}

/// Whether a batch of sums contains the point at infinity.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Sums {
    AllFinite,
    SomeInfinite,
}

pub(crate) trait Adder<C: Curve>: Copy + Send + Sync {
    /// An affine point or infinity. Infinity is all zeros and the default, so wiped memory still
    /// holds valid points.
    type Point: Copy + Send + Sync + DefaultIsZeroes;
    /// Buffer for the intermediate values of a batch. It is wiped when it is dropped.
    type Scratch: Send;

    const INFINITY: Self::Point;
    /// The best number of pairs in a batch.
    const BATCH: usize;
    /// Size of [`Self::Scratch`] in bytes.
    const SCRATCH_BYTES: usize;
    /// Whether [`Self::sum_runs`] is faster than adding pairs.
    const SUMS_RUNS: bool = false;

    fn pack(point: &Affine<C::Field>) -> Self::Point;
    fn unpack(point: &Self::Point) -> Affine<C::Field>;
    fn is_infinity(point: &Self::Point) -> bool;
    fn neg(point: &Self::Point) -> Self::Point;
    fn scratch() -> Self::Scratch;

    /// Adds at most [`Self::BATCH`] pairs of finite points. The points of a pair may be equal or
    /// opposite.
    ///
    /// # Panics
    /// If an index is out of range.
    fn add(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums;

    /// As [`Self::add`], for pairs whose two operands are the same.
    fn double(
        self,
        scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        pairs: &[Pair],
        sums: &mut [Self::Point],
    ) -> Sums {
        self.add(scratch, sources, pairs, sums)
    }

    /// Sums at most [`Self::BATCH`] runs of two or more finite points. The longest come first.
    fn sum_runs(
        self,
        _scratch: &mut Self::Scratch,
        sources: &[Self::Point],
        operands: &[Operand],
        runs: &[Run],
        sums: &mut [Self::Point],
    ) -> Sums {
        sum_one_by_one::<C, Self>(sources, operands, &mut runs.iter(), sums)
    }

    /// Multiplies the x of each point. Returns `false` if the adder has no fast way to do that.
    fn multiply_x(self, _: &mut [Self::Point], _: &<C::Field as BaseField>::Prime) -> bool {
        false
    }

    /// As [`Self::pack`], also for the point at infinity.
    #[inline]
    fn pack_any(point: &Affine<C::Field>) -> Self::Point {
        if point.is_infinity() { Self::INFINITY } else { Self::pack(point) }
    }

    /// As [`Self::unpack`], also for the point at infinity.
    fn unpack_any(point: &Self::Point) -> Affine<C::Field> {
        if Self::is_infinity(point) { Affine::INFINITY } else { Self::unpack(point) }
    }

    /// The point that an operand stands for.
    #[inline]
    fn fetch(sources: &[Self::Point], operand: Operand) -> Self::Point {
        let point = &sources[operand.index()];
        if operand.is_negative() { Self::neg(point) } else { *point }
    }

    /// As [`Self::fetch`], unpacked.
    fn unpack_operand(sources: &[Self::Point], operand: Operand) -> Affine<C::Field> {
        let point = Self::unpack(&sources[operand.index()]);
        if operand.is_negative() { point.neg() } else { point }
    }
}

/// Sums runs in projective coordinates, which take any points.
pub(super) fn sum_one_by_one<C: Curve, A: Adder<C>>(
    sources: &[A::Point],
    operands: &[Operand],
    runs: &mut dyn Iterator<Item = &Run>,
    sums: &mut [A::Point],
) -> Sums {
    let mut all = Sums::AllFinite;
    for run in runs {
        let members = operands[run.start as usize..][..run.len as usize].iter();
        let points = members.map(|member| Xyzz::from_affine(&A::unpack_operand(sources, *member)));
        let sum = points.fold(Xyzz::INFINITY, |sum, point| sum.add(&point)).to_affine();
        if sum.is_infinity() {
            all = Sums::SomeInfinite;
        }
        sums[run.out as usize] = A::pack_any(&sum);
    }
    all
}
