//! Compares every adder with the chord and the tangent, computed by arkworks.
//!
//! The formulas do not contain the curve's constant. So the coordinates can be edge values, which
//! those of real points never are.

use ark_bn254::Fq;
use rand_core::Rng;

use crate::Instructions;
use crate::curve::{Affine, bls12_381, bn254};
use crate::kernels::with_kernel;
use crate::msm::MsmCurve;
use crate::msm::adder::{Adder, Operand, Pair, Run, Sums};
use crate::msm::portable::Portable;
use crate::msm::vector::Vectorised;
use crate::tests::cases::{self, Reference};

/// Work that is generic over the adder.
trait ForAdder<C: MsmCurve> {
    type Output;
    fn make<A: Adder<C>>(self, adder: A) -> Self::Output;
}

trait WithAdder: MsmCurve {
    fn with_adder<W: ForAdder<Self>>(instructions: Instructions, work: W) -> W::Output;
}

macro_rules! with_adder {
    ($($group:ty, $field:tt, $degree:literal;)*) => {$(
        impl WithAdder for $group {
            fn with_adder<W: ForAdder<Self>>(instructions: Instructions, work: W) -> W::Output {
                let mut work = Some(work);
                let mut take = || work.take().unwrap();
                with_kernel!($field, instructions, |simd, _| take().make(Vectorised::<_, $degree>(simd)))
                    .unwrap_or_else(|| take().make(Portable))
            }
        }
    )*};
}

with_adder! {
    bls12_381::G1, blst_fp, 1;
    bls12_381::G2, blst_fp, 2;
    bn254::G1, Fq, 1;
    bn254::G2, Fq, 2;
}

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
    type Output = Vec<Affine<F::Ours>>;

    fn make<A: Adder<C>>(self, adder: A) -> Self::Output {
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

/// Sums runs of points.
struct Runs<'a, F>(&'a [[F; 2]], &'a [Operand], &'a [Run]);

impl<F: Reference, C: MsmCurve<Field = F::Ours>> ForAdder<C> for Runs<'_, F> {
    type Output = Vec<Affine<F::Ours>>;

    fn make<A: Adder<C>>(self, adder: A) -> Self::Output {
        let Self(points, operands, runs) = self;
        let sources: Vec<_> = points.iter().map(|point| A::pack(&ours(*point))).collect();
        let mut sums = vec![A::INFINITY; runs.len()];
        let finite = adder.sum_runs(&mut A::scratch(), &sources, operands, runs, &mut sums);
        assert_eq!(finite == Sums::SomeInfinite, sums.iter().any(A::is_infinity));
        sums.iter().map(A::unpack).collect()
    }
}

fn signed<F: Reference>(points: &[[F; 2]], operand: Operand) -> [F; 2] {
    let [x, y] = points[operand.index()];
    [x, if operand.is_negative() { -y } else { y }]
}

fn sum<F: Reference>(points: &[[F; 2]], operands: &[Operand]) -> Affine<F::Ours> {
    let members = operands.iter().map(|operand| signed(points, *operand));
    let plus = |sum: Option<_>, point| sum.map_or(Some(point), |sum| add(sum, point));
    members.fold(None, plus).map_or(Affine::INFINITY, ours)
}

fn add<F: Reference>([x1, y1]: [F; 2], [x2, y2]: [F; 2]) -> Option<[F; 2]> {
    let slope = match (x1 == x2, y1 == y2) {
        (false, _) => (y2 - y1) / (x2 - x1),
        (true, true) => F::from(3u8) * x1 * x1 / (y1 + y1),
        (true, false) => return None,
    };
    let x = slope * slope - x1 - x2;
    Some([x, slope * (x1 - x) - y1])
}

fn assert_is_arkworks<F: Reference, C: WithAdder<Field = F::Ours>>() {
    let mut rng = cases::rng(4);
    for case in 0..cases::count(200) {
        // As on our curves, no y is zero, and x determines y up to its sign.
        let mut points = cases::elements::<F>(&mut rng, 64).as_chunks::<2>().0.to_vec();
        points.retain(|[_, y]| *y != F::ZERO);
        points.sort();
        points.dedup_by_key(|[x, _]| *x);
        let doubles = case % 3 == 0;
        // About half of the batches have equal or opposite points.
        let pairs = (0..1 + rng.next_u32() % 40).map(|out| {
            let [a, b] = [(); 2].map(|()| Operand(rng.next_u32() % (2 * points.len() as u32)));
            Pair { a, b: if doubles { a } else { b }, out }
        });
        let pairs: Vec<_> = pairs.collect();
        let expected: Vec<_> = pairs.iter().map(|pair| sum(&points, &[pair.a, pair.b])).collect();
        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let batch = Batch { points: &points, pairs: &pairs, doubles };
            assert!(
                C::with_adder(instructions, batch) == expected,
                "case {case}, {instructions:?}"
            );
        }
        // Repeated points collide at any place of a run.
        let repeats = [1, 1, 2, 6][case as usize % 4];
        let operands =
            (0..points.len() as u32).map(|i| Operand::new(i / repeats, rng.next_u32() % 2 == 1));
        let operands = Vec::from_iter(operands);
        let count = pairs.len() as u32;
        let starts = operands.len() as u32 - 6;
        let run = |out| Run { out, start: rng.next_u32() % starts, len: 6 - 5 * out / count };
        let runs: Vec<_> = (0..count).map(run).collect();
        let of_run = |run: &Run| sum(&points, &operands[run.start as usize..][..run.len as usize]);
        let expected: Vec<_> = runs.iter().map(of_run).collect();
        for instructions in [Instructions::Best, Instructions::Avx2] {
            let sums = C::with_adder(instructions, Runs(&points, &operands, &runs));
            assert!(sums == expected, "runs of case {case}, {instructions:?}");
        }
    }
}

#[test]
#[ignore = "is slow"]
fn edge_coordinates_are_added_and_doubled_in_all_groups() {
    assert_is_arkworks::<ark_bn254::Fq, bn254::G1>();
    assert_is_arkworks::<ark_bn254::Fq2, bn254::G2>();
    assert_is_arkworks::<ark_bls12_381::Fq, bls12_381::G1>();
    assert_is_arkworks::<ark_bls12_381::Fq2, bls12_381::G2>();
}
