//! The sums and differences of an NTT over points.

use super::MsmCurve;
use super::adder::{Adder, Operand, Pair};
use crate::curve::Affine;
use crate::parallel;

pub(super) fn butterflies<C: MsmCurve, A: Adder<C>>(
    adder: A,
    xs: &mut [Affine<C::Field>],
    ys: &mut [Affine<C::Field>],
) {
    let batches = xs.chunks_mut(A::BATCH / 2).zip(ys.chunks_mut(A::BATCH / 2));
    parallel::each(batches, |(xs, ys)| {
        let both = xs.iter().zip(&*ys).flat_map(|(x, y)| [x, y]);
        let sources: Vec<A::Point> = both.map(A::pack_any).collect();
        let mut sums = sources.clone();
        let mut pairs = Vec::with_capacity(sources.len());
        for (first, [x, y]) in (0..).step_by(2).zip(sources.as_chunks().0) {
            for (out, is_difference) in [(first, false), (first + 1, true)] {
                let a = Operand::new(first, false);
                let b = Operand::new(first + 1, is_difference);
                if A::is_infinity(y) {
                    sums[out as usize] = *x;
                } else if A::is_infinity(x) {
                    sums[out as usize] = A::fetch(&sources, b);
                } else {
                    pairs.push(Pair { a, b, out });
                }
            }
        }
        adder.add(&mut A::scratch(), &sources, &pairs, &mut sums);
        for ((x, y), [sum, difference]) in xs.iter_mut().zip(ys).zip(sums.as_chunks().0) {
            (*x, *y) = (A::unpack_any(sum), A::unpack_any(difference));
        }
    });
}
