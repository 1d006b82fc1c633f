//! Compares the operations on single elements with arkworks, in all fields of both curves.

use super::{BaseField, SimdPrimeField, narrow};
use crate::tests::cases::{self, Reference};

fn assert_is_arkworks<F: Reference>() {
    let mut rng = cases::rng(2);
    for _ in 0..cases::count(100) {
        let elements = cases::elements::<F>(&mut rng, 8);
        for &y in &elements {
            let b = y.ours();
            let inverse = y.inverse().unwrap_or_default();
            assert_eq!(b.invert(), inverse.ours(), "{y}");
            assert_eq!(b.square(), y.square().ours(), "{y}");
            assert_eq!([b.negated_if(false), b.negated_if(true)], [b, (-y).ours()]);
            assert_eq!(b.is_zero(), y == F::ZERO, "{y}");
            let reciprocal = b.norm().invert();
            for &x in elements.iter().chain([&-y]) {
                let [a, mut product, mut quotient] = [x.ours(); 3];
                product.mul_assign(&b);
                quotient.set_div(&a, &b, &reciprocal);
                let expected = [x + y, x - y, x * y, x * y, x * inverse].map(F::ours);
                assert_eq!(
                    [a.add(&b), a.sub(&b), a.mul(&b), product, quotient],
                    expected,
                    "{x}, {y}"
                );
            }
        }
    }
}

#[test]
fn all_fields_compute_what_arkworks_does() {
    assert_is_arkworks::<ark_bn254::Fq>();
    assert_is_arkworks::<ark_bn254::Fq2>();
    assert_is_arkworks::<ark_bn254::Fr>();
    assert_is_arkworks::<ark_bls12_381::Fq>();
    assert_is_arkworks::<ark_bls12_381::Fq2>();
    assert_is_arkworks::<ark_bls12_381::Fr>();
}

fn assert_narrow_is_arkworks<F: Reference + SimdPrimeField>() {
    let mut rng = cases::rng(3);
    for _ in 0..cases::count(100) {
        let elements = cases::elements::<F>(&mut rng, 8);
        for (&a, &c) in elements.iter().zip(elements.iter().rev()) {
            assert_eq!(narrow::square(&a), a * a, "{a}");
            for &b in &elements {
                assert_eq!(narrow::product(&a, &b), a * b, "{a}, {b}");
                // The second sum is p before its last subtraction.
                for c in [c, -a] {
                    assert_eq!(narrow::sum_of_products(&a, &b, &b, &c), a * b + b * c, "{a}, {b}");
                }
            }
        }
    }
}

#[test]
fn the_products_for_webassembly_are_those_of_arkworks() {
    assert_narrow_is_arkworks::<ark_bn254::Fq>();
    assert_narrow_is_arkworks::<ark_bn254::Fr>();
    assert_narrow_is_arkworks::<ark_bls12_381::Fr>();
    let elements = cases::elements::<ark_bn254::Fq2>(&mut cases::rng(4), 64);
    for a in &elements {
        assert_eq!(narrow::fq2_square(a), *a * a, "{a}");
        elements.iter().for_each(|b| assert_eq!(narrow::fq2_product(a, b), *a * b, "{a}, {b}"));
    }
}
