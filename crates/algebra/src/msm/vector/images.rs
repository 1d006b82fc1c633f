//! Multiplies the x of many points by one factor. This gives their images, up to the sign of y.

use super::{LANES, PackedPoint};
use crate::simd::{Simd, Work};

pub(super) struct Images<'a, S: Simd, const K: usize> {
    pub(super) simd: S,
    pub(super) points: &'a mut [PackedPoint<S::Element, K>],
    pub(super) factor: S::Element,
}

impl<S: Simd, const K: usize> Work for Images<'_, S, K> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, points, factor } = self;
        let factor = simd.splat(&factor);
        for group in points.chunks_mut(LANES) {
            for k in 0..K {
                let x = simd.gather(std::array::from_fn(|i| &group[i.min(group.len() - 1)].x[k]));
                let products = simd.scattered(&simd.weakly_reduced(&simd.mul(&x, &factor)));
                for (point, x) in
                    group.iter_mut().zip(products).filter(|pair| !pair.0.is_infinity())
                {
                    point.x[k] = x;
                }
            }
        }
    }
}
