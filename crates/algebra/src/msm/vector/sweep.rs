//! The second pass over the steps of a batch, which finishes their additions.
//!
//! Each product of an addition needs the one before it, and the multiplier would wait for them. So
//! the slope of the next group of lanes is computed between the products of the current one.

use super::{Coordinate, Step, set_div, set_product, set_square};
use crate::simd::Simd;

/// Visits the steps in the reverse order of the products of their norms.
pub(super) struct Sweep<S: Simd, const K: usize> {
    simd: S,
    /// From a step to the next one: 1 or -1.
    stride: isize,
    /// The inverse of the product of the norms whose slopes are not computed yet.
    inverse: S::Lanes,
    /// The inverse of the latest norm.
    reciprocal: S::Lanes,
    /// The slope of the step that is added next.
    slope: Coordinate<S, K>,
    /// How much larger the x of the step's point is than that of the sum.
    run: Coordinate<S, K>,
    /// The x of the latest sum.
    pub(super) x: Coordinate<S, K>,
    /// Its y. In G1, whose formulas have more room, it is loose and not reduced. It does not grow
    /// along a run, because each step's point comes from memory.
    pub(super) y: Coordinate<S, K>,
}

impl<S: Simd, const K: usize> Sweep<S, K> {
    #[inline(always)]
    pub(super) fn new(simd: S) -> Self {
        let inverse = S::ZERO;
        let reciprocal = S::ZERO;
        let [slope, run, x, y] = [[S::ZERO; K]; 4];
        Self { simd, stride: 1, inverse, reciprocal, slope, run, x, y }
    }

    /// Begins at the step `first`, which has the product of all norms. `inverse` is its inverse.
    #[inline(always)]
    pub(super) fn start(
        &mut self,
        inverse: &S::Lanes,
        steps: &[Step<S::Lanes, K>],
        first: usize,
        stride: isize,
    ) {
        (self.inverse, self.stride) = (*inverse, stride);
        let step = &steps[first];
        self.set_reciprocal(steps, first);
        self.simd.mul_assign(&mut self.inverse, step.norm());
        set_div(self.simd, &mut self.slope, &step.rise, &step.difference, &self.reciprocal);
    }

    /// Sets x and y to the sum of step `i`. The caller may then overwrite that step.
    #[inline(always)]
    pub(super) fn add<const DOUBLES: bool>(&mut self, steps: &[Step<S::Lanes, K>], i: usize) {
        let simd = self.simd;
        let step = &steps[i];
        let next = i.wrapping_add_signed(self.stride);
        set_square(simd, &mut self.x, &self.slope);
        self.set_reciprocal(steps, next);
        for (k, (x, run)) in self.x.iter_mut().zip(&mut self.run).enumerate() {
            // x1 + x2 = 2 x1 + (x2 - x1), and the difference is below 3.01 p.
            let difference = if DOUBLES { &S::ZERO } else { &step.difference[k] };
            *x = simd.weakly_reduced(&simd.sub_twice::<6>(x, &step.x[k], difference));
            *run = simd.sub::<2>(&step.x[k], x);
        }
        if let Some(next) = steps.get(next) {
            simd.mul_assign(&mut self.inverse, next.norm());
        }
        set_product(simd, &mut self.y, &self.slope, &self.run);
        if let Some(next) = steps.get(next) {
            set_div(simd, &mut self.slope, &next.rise, &next.difference, &self.reciprocal);
        }
        for (y, first) in self.y.iter_mut().zip(&step.y) {
            let difference = simd.loose_sub::<2>(y, first);
            *y = if K == 1 { difference } else { simd.weakly_reduced(&difference) };
        }
    }

    /// A component of y as it is stored.
    #[inline(always)]
    pub(super) fn reduced_y(&self, k: usize) -> S::Lanes {
        if K == 1 { self.simd.weakly_reduced(&self.y[k]) } else { self.y[k] }
    }

    /// Inverts the norm of step `i`. The step after it has the product of all others that are left.
    #[inline(always)]
    fn set_reciprocal(&mut self, steps: &[Step<S::Lanes, K>], i: usize) {
        match steps.get(i.wrapping_add_signed(self.stride)) {
            Some(rest) => {
                self.simd.set_product(&mut self.reciprocal, &self.inverse, &rest.norms[0]);
            }
            None => self.reciprocal = self.inverse,
        }
    }
}
