//! Multiplies eight points of G1 by their scalars, in Jacobian coordinates.
//!
//! A doubling takes no more products than an affine one, and the points stay in their lanes. No
//! product needs the result of the one just before it, so the processor overlaps them.
//!
//! The formulas fail for equal or opposite points, and z is 0 from then on. In the subgroup, the
//! digits of a scalar never lead there. Otherwise the batch is left to the affine adder.

use super::{LANES, PackedPoint, Prime, Vectorised};
use crate::curve::Curve;
use crate::field::{BaseField, Components};
use crate::msm::adder::{Adder, Operand};
use crate::msm::scale::{Digit, Multiplier};
use crate::prefetch::prefetch_at;
use crate::simd::packed::Packed;
use crate::simd::{Simd, Work};

impl<S: Simd, const K: usize, C> Multiplier<C> for Vectorised<S, K>
where
    C: Curve<Field: Components<K> + BaseField<Prime = Prime<S>>>,
{
    /// In G1, only the table takes inversions, and it should fit into the second-level cache.
    const POINTS: usize = if K == 1 { 256 } else { <Self as Adder<C>>::BATCH };

    fn multiply(
        self,
        rows: &[Self::Point],
        digits: &[Digit],
        products: &mut [Self::Point],
    ) -> bool {
        K == 1 && self.0.with_instructions(Products { simd: self.0, rows, digits, products })
    }
}

/// Eight points (x / z², w / 2z³).
#[derive(Clone, Copy)]
struct Jacobian<L> {
    x: L,
    w: L,
    z: L,
}

struct Products<'a, S: Simd, const K: usize> {
    simd: S,
    rows: &'a [PackedPoint<S::Element, K>],
    digits: &'a [Digit],
    products: &'a mut [PackedPoint<S::Element, K>],
}

impl<S: Simd, const K: usize> Work for Products<'_, S, K> {
    /// Whether the products were written.
    type Output = bool;

    #[inline(always)]
    fn run(self) -> bool {
        let simd = self.simd;
        let groups = self.products.len().div_ceil(LANES);
        let one = simd.splat(&Packed::pack(&BaseField::ONE));
        let half = simd.splat(&Packed::pack(&Prime::<S>::ONE.add(&BaseField::ONE).invert()));
        let mut sums = vec![Jacobian { x: S::ZERO, w: S::ZERO, z: S::ZERO }; groups];
        let mut earlier = vec![S::ZERO; groups];
        let mut all = one;
        for group in 0..groups {
            sums[group] = self.product(group, &one);
            earlier[group] = all;
            simd.mul_assign(&mut all, &sums[group].z);
        }
        let Some(mut inverse) = simd.inverses(&all) else { return false };
        for (group, products) in self.products.chunks_mut(LANES).enumerate().rev() {
            let Jacobian { x, w, z } = &sums[group];
            let reciprocal = simd.mul(&inverse, &earlier[group]);
            simd.mul_assign(&mut inverse, z);
            let square = simd.mul(&reciprocal, &reciprocal);
            let y = simd.mul(&simd.mul(w, &half), &simd.mul(&square, &reciprocal));
            let x = simd.scattered(&simd.weakly_reduced(&simd.mul(x, &square)));
            let y = simd.scattered(&simd.weakly_reduced(&y));
            for (lane, product) in products.iter_mut().enumerate() {
                (product.x[0], product.y[0]) = (x[lane], y[lane]);
            }
        }
        true
    }
}

impl<S: Simd, const K: usize> Products<'_, S, K> {
    /// The products of one group. Unused lanes repeat the last point.
    #[inline(always)]
    fn product(&self, group: usize, one: &S::Lanes) -> Jacobian<S::Lanes> {
        let simd = self.simd;
        let len = self.products.len();
        let mut sum = Jacobian { x: *one, w: *one, z: *one };
        // The lanes whose sum is not at infinity.
        let mut begun = 0;
        for (window, digits) in self.digits.chunks(len).enumerate().rev() {
            // The doublings of each later window negate the sum.
            let mut negated = if window % 2 == 1 { u8::MAX } else { 0 };
            let mut operands = [Operand::default(); LANES];
            let mut nonzero = 0;
            for (lane, operand) in operands.iter_mut().enumerate() {
                let i = (LANES * group + lane).min(len - 1);
                *operand = digits[i].operand(len, i);
                nonzero |= u8::from(!digits[i].is_zero()) << lane;
                negated ^= u8::from(operand.is_negative()) << lane;
                prefetch_at(self.rows, operand.index());
            }
            for _ in 0..if begun == 0 { 0 } else { 3 } {
                double_and_negate(simd, &mut sum);
            }
            let points = operands.map(|operand| &self.rows[operand.index()]);
            let x = simd.gather(points.map(|point| &point.x[0]));
            let y = simd.negate_where::<2>(&simd.gather(points.map(|point| &point.y[0])), negated);
            // This also reduces the sum, so it runs even if all digits are zero.
            if begun != 0 {
                let next = plus(simd, &sum, &x, &y);
                replace(simd, &mut sum, nonzero, &next);
            }
            if nonzero & !begun != 0 {
                let w = simd.weakly_reduced(&simd.add(&y, &y));
                replace(simd, &mut sum, nonzero & !begun, &Jacobian { x, w, z: *one });
                begun |= nonzero;
            }
        }
        sum
    }
}

/// Replaces a point by −2 times itself. The sign saves a subtraction.
#[inline(always)]
fn double_and_negate<S: Simd>(simd: S, Jacobian { x, w, z }: &mut Jacobian<S::Lanes>) {
    let xx = simd.loose_square(x);
    let ww = simd.square(w);
    // −3x².
    let rise = simd.weakly_reduced(&simd.sub_twice::<6>(&S::ZERO, &xx, &xx));
    let square = simd.loose_square(&rise);
    let scaled = simd.mul(x, &ww);
    simd.mul_assign(z, w);
    *x = simd.weakly_reduced(&simd.sub_twice::<6>(&square, &scaled, &S::ZERO));
    simd.set_mul_add(w, [&simd.add(&rise, &rise), &simd.sub::<2>(&scaled, x), &ww, &ww]);
}

/// Adds the affine points (x, y). This is `madd-2007-bl` of the Explicit-Formulas Database.
#[inline(always)]
fn plus<S: Simd>(
    simd: S,
    sum: &Jacobian<S::Lanes>,
    x: &S::Lanes,
    y: &S::Lanes,
) -> Jacobian<S::Lanes> {
    let zz = simd.square(&sum.z);
    let yz = simd.mul(y, &sum.z);
    let other_x = simd.mul(x, &zz);
    let other_y = simd.mul(&yz, &zz);
    let h = simd.sub::<2>(&other_x, &sum.x);
    let run = simd.weakly_reduced(&simd.add(&h, &h));
    let i = simd.square(&run);
    let fall = simd.weakly_reduced(&simd.sub_twice::<6>(&sum.w, &other_y, &S::ZERO));
    let square = simd.loose_square(&fall);
    let j = simd.mul(&h, &i);
    let v = simd.mul(&sum.x, &i);
    let x = simd.weakly_reduced(&simd.sub_twice::<6>(&square, &v, &j));
    let negated_y = simd.mul_add(&fall, &simd.sub::<2>(&v, &x), &sum.w, &j);
    let z = simd.mul(&sum.z, &run);
    let w = simd.weakly_reduced(&simd.sub_twice::<6>(&S::ZERO, &negated_y, &S::ZERO));
    Jacobian { x, w, z }
}

/// Replaces the points in the lanes that `mask` selects. It nearly always selects all.
#[inline(always)]
fn replace<S: Simd>(simd: S, old: &mut Jacobian<S::Lanes>, mask: u8, new: &Jacobian<S::Lanes>) {
    if mask == u8::MAX {
        *old = *new;
        return;
    }
    for (old, new) in [(&mut old.x, &new.x), (&mut old.w, &new.w), (&mut old.z, &new.z)] {
        let both =
            [simd.scattered(&simd.weakly_reduced(old)), simd.scattered(&simd.weakly_reduced(new))];
        *old = simd.gather(std::array::from_fn(|lane| &both[usize::from(mask >> lane & 1)][lane]));
    }
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
mod tests {
    use ark_bn254::Fq;

    use super::*;
    use crate::curve::{Affine, bls12_381, bn254};
    use crate::simd::bounds::{Fma254, Fma381, Ifma254, Ifma381, WorstCase};

    /// Two points have digits that are zero, so that the first group takes every path.
    fn assert_products_keep_the_bounds<C: Curve, A: Multiplier<C, Point: PartialEq>>(adder: A) {
        let packed = A::pack(&Affine::default());
        let len = 2 * LANES + 1;
        let digit = |index: usize| match (index % len, index / len % 3) {
            (1, 0) | (2, 1) => Digit::default(),
            _ => Digit::new(1, true),
        };
        let digits: Vec<_> = (0..44 * len).map(digit).collect();
        let mut products = vec![A::INFINITY; len];
        assert!(adder.multiply(&vec![packed; 2 * len], &digits, &mut products));
        assert!(products.iter().all(|product| *product == packed), "a product is not reduced");
    }

    #[test]
    fn no_limb_overflows_in_any_kernel() {
        macro_rules! check {
            ($($curve:ident, $kernel:ty;)*) => {$(
                WorstCase::<$kernel>::check(|simd| {
                    assert_products_keep_the_bounds::<$curve::G1, _>(Vectorised::<_, 1>(simd));
                });
            )*};
        }
        check!(bls12_381, Fma381; bls12_381, Ifma381; bn254, Fma254<Fq>; bn254, Ifma254<Fq>;);
    }
}
