//! Compares every adder with the chord and the tangent, computed by arkworks.
//!
//! The formulas do not contain the curve's constant. So the coordinates can be edge values, which
//! those of real points never are.

use super::adder::{Adder, Operand, Pair};
use super::{ForAdder, Instructions, MsmCurve};
use crate::arith::cases::{self, Reference};
use crate::arith::curve::Affine;
use crate::arith::{bn254, curve};
use rand_core::RngCore;

/// Adds pairs of points, or doubles points.
struct Batch<'a, F> {
    points: &'a [[F; 2]],
    pairs: &'a [Pair],
    doubles: bool,
}

fn ours<F: Reference>([x, y]: [F; 2]) -> Affine<F::Ours> {
    Affine { x: x.ours(), y: y.ours() }
}

impl<F: Reference, C: MsmCurve<Field = F::Ours>> ForAdder<C> for Batch<'_, F> {
    type Made = Vec<Affine<F::Ours>>;

    fn make<A: Adder<C>>(self, adder: A) -> Self::Made {
        // A point that was negated in memory has the largest y.
        let pack = |(i, &[x, y]): (usize, &[F; 2])| match i % 2 {
            0 => A::pack(&ours([x, y])),
            _ => A::neg(&A::pack(&ours([x, -y]))),
        };
        let sources: Vec<_> = self.points.iter().enumerate().map(pack).collect();
        let mut sums = vec![A::INFINITY; self.pairs.len()];
        let operation = if self.doubles { A::double } else { A::add };
        operation(adder, &mut A::scratch(), &sources, self.pairs, &mut sums);
        sums.iter().map(A::unpack).collect()
    }
}

fn sum<F: Reference>(points: &[[F; 2]], pair: &Pair) -> Affine<F::Ours> {
    let [[x1, y1], [x2, y2]] = [pair.a, pair.b].map(|operand| {
        let [x, y] = points[operand.index()];
        [x, if operand.is_negative() { -y } else { y }]
    });
    let slope = match (x1 == x2, y1 == y2) {
        (false, _) => (y2 - y1) / (x2 - x1),
        (true, true) => F::from(3u8) * x1 * x1 / (y1 + y1),
        (true, false) => return Affine::INFINITY,
    };
    let x = slope * slope - x1 - x2;
    ours([x, slope * (x1 - x) - y1])
}

fn assert_is_arkworks<F: Reference, C: MsmCurve<Field = F::Ours>>() {
    let mut rng = cases::rng(4);
    for case in 0..cases::count(200) {
        // As on our curves, no y is zero, and x determines y up to its sign.
        let mut points = cases::elements::<F>(&mut rng, 64).as_chunks::<2>().0.to_vec();
        points.retain(|[_, y]| *y != F::ZERO);
        points.sort();
        points.dedup_by_key(|[x, _]| *x);
        let doubles = case % 3 == 0;
        // About half of the batches have equal or opposite points, and take the slow path.
        let pairs = (0..1 + rng.next_u32() % 40).map(|out| {
            let [a, b] = [(); 2].map(|()| Operand(rng.next_u32() % (2 * points.len() as u32)));
            Pair { a, b: if doubles { a } else { b }, out }
        });
        let pairs: Vec<_> = pairs.collect();
        let expected: Vec<_> = pairs.iter().map(|pair| sum(&points, pair)).collect();
        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let batch = Batch { points: &points, pairs: &pairs, doubles };
            assert!(
                C::with_adder(instructions, batch) == expected,
                "case {case}, {instructions:?}"
            );
        }
    }
}

#[test]
fn edge_coordinates_are_added_and_doubled_in_all_groups() {
    assert_is_arkworks::<ark_bn254::Fq, bn254::G1>();
    assert_is_arkworks::<ark_bn254::Fq2, bn254::G2>();
    assert_is_arkworks::<ark_bls12_381::Fq, curve::G1>();
    assert_is_arkworks::<ark_bls12_381::Fq2, curve::G2>();
}
