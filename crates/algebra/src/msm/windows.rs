//! Multiplies chunks of a list with random scalars, and keeps the sum of each window.
//!
//! All chunks get the same scalars. So their digits are sorted once, and the buffers are reused.
//!
//! If a cofactor has only large divisors, the windows also check the subgroup. For a point outside
//! of it, at most one digit lets the sum of a window be inside. So at most one scalar hides the
//! point from all windows. That holds for G2 of BN254.

use std::cell::OnceCell;

use super::MsmCurve;
use super::adder::Adder;
use super::buckets::{self, Layout, Sorted};
use super::digits::Lengths;
use super::parts::Parts;
use super::pippenger::Tables;
use super::scalars::{ScalarView, Scalars};
use super::subgroup::has_divisor;
use super::sum::Workspaces;
use crate::curve::{Affine, Xyzz};
use crate::field::Integer;

/// The length of the scalars in [`Factors`].
pub const RANDOM_BITS: u32 = 126;
/// Two digits of this width differ by 2^13 at most. The smallest divisor of the cofactor of BN254's
/// G2 is 10069.
const WINDOW_BITS_MAX: u32 = 13;

/// Whether points of a curve with this cofactor are in the subgroup if their windows are.
pub fn windows_check_subgroup(cofactor: &[u64]) -> bool {
    !has_divisor(cofactor, 1 << WINDOW_BITS_MAX)
}

/// Random scalars of [`RANDOM_BITS`], one for each point of a chunk.
pub struct Factors {
    scalars: Vec<Integer>,
    /// The digits for a whole chunk without points at infinity. They are the same in every group.
    sorted: OnceCell<Sorted>,
}

impl Factors {
    pub fn new(scalars: Vec<Integer>) -> Self {
        Self { scalars, sorted: OnceCell::new() }
    }

    pub fn len(&self) -> usize {
        self.scalars.len()
    }

    fn sort<C: MsmCurve>(&self, layout: &Layout, infinite: &[u32]) -> Sorted {
        let values =
            ScalarView { rest: &self.scalars[..layout.bases as usize], ..ScalarView::default() };
        buckets::sort::<C>(layout, 0, &Scalars::new::<C>(&values, infinite))
    }
}

/// An MSM, and the sums of its windows.
pub struct WindowSums<C: MsmCurve> {
    pub total: Affine<C::Field>,
    pub windows: Vec<Affine<C::Field>>,
}

/// Takes the points of one chunk after the other. They must be on the curve.
pub trait ChunkedMsm<C: MsmCurve> {
    fn push(&mut self, point: &Affine<C::Field>);

    /// Multiplies the points that came since the last call.
    ///
    /// # Panics
    /// If there are more points than factors.
    fn msm(&mut self, factors: &Factors) -> WindowSums<C>;
}

pub(super) fn chunked_msm<C: MsmCurve, A: Adder<C> + 'static>(
    adder: A,
    len: usize,
) -> Box<dyn ChunkedMsm<C>> {
    Box::new(Packed { adder, points: Vec::with_capacity(len), workspaces: Workspaces::default() })
}

struct Packed<C: MsmCurve, A: Adder<C>> {
    adder: A,
    points: Vec<A::Point>,
    workspaces: Workspaces<C, A>,
}

impl<C: MsmCurve, A: Adder<C>> ChunkedMsm<C> for Packed<C, A> {
    fn push(&mut self, point: &Affine<C::Field>) {
        self.points.push(A::pack_any(point));
    }

    fn msm(&mut self, factors: &Factors) -> WindowSums<C> {
        let len = self.points.len();
        // The endomorphism is correct only in the subgroup, so the scalars stay whole.
        let tables = Tables::<C, A>::plain(self.adder, std::mem::take(&mut self.points), false);
        let infinite = tables.infinite();
        let mut sums = Vec::new();
        let lengths = Lengths::uniform(len - infinite.len(), RANDOM_BITS);
        let bits = lengths.cheapest(Parts::One).1.min(WINDOW_BITS_MAX);
        if !lengths.are_all_zero() {
            let layout = tables.plain_layout(&lengths, (Parts::One, bits));
            let sort = || factors.sort::<C>(&layout, infinite);
            let once = OnceCell::new();
            let is_whole = len == factors.len() && infinite.is_empty();
            let sorted = if is_whole { &factors.sorted } else { &once }.get_or_init(sort);
            let buckets = tables.fill(sorted, &self.workspaces);
            tables.reduce(&layout, &buckets, &self.workspaces, &mut |sum| sums.push(*sum));
        }
        self.points = tables.into_points();
        self.points.clear();
        let shifted = |total: Xyzz<C::Field>| (0..bits).fold(total, |total, _| total.double());
        let total = sums.iter().fold(Xyzz::INFINITY, |total, sum| shifted(total).add(sum));
        let windows = sums.iter().map(|sum| sum.to_affine()).collect();
        WindowSums { total: total.to_affine(), windows }
    }
}
