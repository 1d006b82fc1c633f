//! No limb overflows in the vectorised adder, whatever the points are.

use ark_bn254::Fq;

use crate::curve::{Affine, Curve, bls12_381, bn254};
use crate::field::BaseField;
use crate::msm::adder::{Adder, Operand, Pair, RUN_MAX, Run};
use crate::msm::vector::Vectorised;
use crate::simd::bounds::{Fma254, Fma381, Ifma254, Ifma381, WorstCase};

/// Sums have the bounds of packed points. By induction, this covers sums of sums. `before`
/// runs before each batch.
fn assert_sums_keep_the_bounds<C: Curve, A: Adder<C, Point: PartialEq>>(adder: A, before: fn()) {
    let packed = A::pack(&Affine::default());
    let sources = [A::neg(&packed)];
    let operand = Operand::new(0, true);
    let pairs = (0..A::BATCH as u32).map(|out| Pair { a: operand, b: operand, out });
    let pairs: Vec<_> = pairs.collect();
    for len in (8..=A::BATCH).step_by(8) {
        for operation in [A::add, A::double] {
            let mut sums = vec![A::INFINITY; len];
            before();
            operation(adder, &mut A::scratch(), &sources, &pairs[..len], &mut sums);
            assert!(sums.iter().all(|sum| *sum == packed), "a sum is not reduced");
        }
    }
    let mut images = [packed; 8];
    assert!(adder.multiply_x(&mut images, &BaseField::ONE) && images == [packed; 8]);
    for count in [8, 16, 24, A::BATCH as u32] {
        let run =
            |out| Run { out, start: 0, len: RUN_MAX as u32 - out * (RUN_MAX as u32 - 1) / count };
        let runs = Vec::from_iter((0..count).map(run));
        let mut sums = vec![A::INFINITY; count as usize];
        before();
        adder.sum_runs(&mut A::scratch(), &sources, &[operand; RUN_MAX], &runs, &mut sums);
        assert!(sums.iter().all(|sum| *sum == packed), "the sum of a run is not reduced");
    }
}

macro_rules! both_groups {
    ($name:ident, $curve:ident, $kernel:ty) => {
        #[test]
        fn $name() {
            WorstCase::<$kernel>::check(|simd| {
                for before in [|| (), WorstCase::<$kernel>::pretend_zero] {
                    assert_sums_keep_the_bounds::<$curve::G1, _>(Vectorised::<_, 1>(simd), before);
                    assert_sums_keep_the_bounds::<$curve::G2, _>(Vectorised::<_, 2>(simd), before);
                }
            });
        }
    };
}

both_groups!(avx2_has_capacity_on_bls12_381, bls12_381, Fma381);
both_groups!(ifma_has_capacity_on_bls12_381, bls12_381, Ifma381);
both_groups!(avx2_has_capacity_on_bn254, bn254, Fma254<Fq>);
both_groups!(ifma_has_capacity_on_bn254, bn254, Ifma254<Fq>);
