//! Compares products with those of doubling and adding, in all groups and with every adder.

use crate::random::Sample;
use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ff::PrimeField;

use super::*;
use crate::Instructions;
use crate::groups::{Group, Groups, powers_of_three};
use crate::ntt::Scalar;
use crate::tests::cases;

/// Small numbers and powers of two times each twelfth root of unity, and random scalars. Their
/// parts have every length, and digits that are zero.
pub(in crate::msm) fn scalars<F: PrimeField>() -> Vec<F> {
    let half = F::from(2).inverse().unwrap();
    let lambda = ((-F::from(3)).sqrt().unwrap() - F::ONE) * half;
    let root = lambda * F::get_root_of_unity(4).unwrap();
    let mut rng = cases::rng(1);
    let mut scalars = vec![F::ZERO, half, -half];
    for turns in 0..12 {
        let others = [F::ONE, F::from(2 + turns), F::from(2).pow([21 * turns + 3]), F::ONE - root];
        scalars.extend(others.map(|other| other * root.pow([turns])));
        scalars.push(<F as Sample>::sample(&mut rng));
    }
    scalars
}

fn assert_products_are_right<F: Scalar<Prime: PrimeField>, C: Group<F>>() {
    let scalars: Vec<F> = scalars().into_iter().map(F::from_prime).collect();
    let integers: Vec<_> = scalars.iter().map(F::integer).collect();
    let mut points = powers_of_three::<F, C>(scalars.len());
    points[7] = Affine::INFINITY;
    let expected = points.iter().zip(&integers).map(|(point, scalar)| point.times(scalar));
    let expected: Vec<_> = expected.collect();
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let mut products = points.clone();
        C::backend(instructions).scale(&mut products, &integers);
        assert!(products == expected, "{instructions:?}");
    }
}

fn assert_both_groups<G: Groups<Fr: Scalar<Prime: PrimeField>>>() {
    assert_products_are_right::<G::Fr, G::Group1>();
    assert_products_are_right::<G::Fr, G::Group2>();
}

#[test]
fn products_are_right_in_all_groups() {
    assert_both_groups::<Bn254>();
    assert_both_groups::<Bls12_381>();
}

fn assert_parts_are_short<F: PrimeField, C: Split>() {
    let integer = |scalar: F| std::array::from_fn(|i| scalar.into_bigint().as_ref()[i]);
    let mut rng = cases::rng(2);
    let random = (0..2000).map(|_| <F as Sample>::sample(&mut rng));
    for scalar in scalars::<F>().into_iter().chain(random) {
        for part in C::parts(&integer(scalar)) {
            assert!(base::<C>().digits(part).count() <= if C::HAS_PSI { 33 } else { 43 });
        }
    }
    let [first, second] = C::parts(&integer(F::get_root_of_unity(4).unwrap()));
    assert_eq!(first == [0, 0] && base::<C>().unit(second).is_some(), C::HAS_PSI);
}

#[test]
fn parts_are_short_and_a_root_of_minus_one_is_a_unit_in_g2() {
    use crate::curve::{bls12_381, bn254};
    assert_parts_are_short::<ark_bn254::Fr, bn254::G1>();
    assert_parts_are_short::<ark_bn254::Fr, bn254::G2>();
    assert_parts_are_short::<ark_bls12_381::Fr, bls12_381::G1>();
    assert_parts_are_short::<ark_bls12_381::Fr, bls12_381::G2>();
}

#[test]
fn only_multiples_of_the_base_have_the_digit_zero() {
    for base in [Base::FOUR, Base::EIGHT] {
        for [a, b] in (-16..16).flat_map(|a| (-16..16).map(move |b| [a, b])) {
            let is_zero = base.digits([a, b]).next().is_none_or(Digit::is_zero);
            assert_eq!(is_zero, (a | b) % (1 << base.bits) == 0, "{a}, {b}");
            assert!(base.digits([a, b]).take(5).count() < 5, "{a}, {b}");
        }
    }
}
