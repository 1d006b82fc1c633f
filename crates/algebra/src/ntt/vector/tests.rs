//! No limb overflows in the vectorised NTTs, whatever the values are.

use super::*;
use crate::simd::bounds::{Fma254, Ifma254, Kernel, WorstCase};
use crate::tests::cases::usual_or_long;

/// The model asserts the bounds of each operation, and of each number that is stored.
fn assert_has_capacity<F: Scalar, S: Kernel + Lazy<Element: Packed<Field = F::Prime>>>() {
    // Layers above the leaves. The way up repeats after four. On the way down, delayed reductions
    // have their longest run, and then one layer more.
    let mut layers = vec![0, 1, 2, 3, 4, 5, 6, 7];
    if !S::IS_TIGHT {
        layers.extend([NTT_LAYERS, NTT_LAYERS + 1]);
    }
    WorstCase::<S>::check(|simd| {
        for size in usual_or_long(layers, (0..=14).collect()).iter().map(|shift| SIZE_MIN << shift)
        {
            let domain = Vectorised::new::<F>(size, simd);
            let any = || Wiped::blanks(F::ZERO, size);
            domain.quotient(Evaluations { a: any(), b: any(), c: any() });
            domain.quotient_numerator_on_coset([any(), any()]);
            domain.product_derivative([any(), any()]);
            domain.derivative(&any());
            domain.coset_extension(&any());
        }
    });
}

#[test]
#[ignore = "is slow"]
fn avx2_has_room_on_both_curves() {
    assert_has_capacity::<ark_bn254::Fr, Fma254<_>>();
    assert_has_capacity::<blstrs::Scalar, Fma254<_>>();
}

#[test]
#[ignore = "is slow"]
fn ifma_has_room_on_both_curves() {
    assert_has_capacity::<ark_bn254::Fr, Ifma254<_>>();
    assert_has_capacity::<blstrs::Scalar, Ifma254<_>>();
}
