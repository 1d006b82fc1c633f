//! Compares fixed-base multiples with those of doubling and adding, for many window widths and for
//! extreme scalars.

use std::iter::successors;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;

use super::*;
use crate::curve::bls12_381::G1;
use crate::groups::{self, Groups};
use crate::{Instructions, ntt};

const ALL: [Instructions; 3] = [Instructions::Best, Instructions::Avx2, Instructions::Portable];

/// 0, both sides of half the order, scalars that look random, every `step`-th power of two with its
/// neighbours, and the negatives of all.
fn scalars<F: ntt::Scalar>(step: usize) -> Vec<F> {
    let mut scalars = vec![F::ZERO];
    scalars.extend(successors(Some(F::half()), |last| Some(last.times(*last) + *last)).take(8));
    for power in successors(Some(F::ONE), |power| Some(*power + *power)).take(255).step_by(step) {
        scalars.extend([power - F::ONE, power, power + F::ONE]);
    }
    scalars.iter().flat_map(|scalar| [*scalar, F::ZERO - *scalar]).collect()
}

fn check<F: ntt::Scalar, C: groups::Group<F>>(
    base: C::Projective,
    widths: &[usize],
    scalars: &[F],
) {
    let base = C::coordinates(&base.into());
    let expected = Vec::from_iter(scalars.iter().map(|scalar| base.times(&scalar.integer())));
    for (bits, instructions) in widths.iter().flat_map(|bits| ALL.map(|each| (*bits, each))) {
        let tables = C::backend(instructions).fixed_base(&base, bits);
        let multiples = tables.multiply(scalars.iter().map(F::integer));
        let is_right = multiples.iter().map(C::coordinates).eq(expected.iter().copied());
        assert!(is_right, "windows of {bits} bits, {instructions:?}");
    }
}

fn check_both_groups<G: Groups>() {
    use groups::Group;
    let scalars = scalars::<G::Fr>(23);
    check::<_, G::Group1>(G::Group1::generator(), &[2, 3, 4, 5, 8], &scalars);
    check::<_, G::Group2>(G::Group2::generator(), &[2, 7], &scalars);
    check::<_, G::Group1>(G::Group1::identity(), &[4], &scalars);
}

#[test]
fn multiples_are_right_in_all_groups_with_every_adder() {
    check_both_groups::<Bn254>();
    check_both_groups::<Bls12_381>();
}

#[test]
fn the_widest_windows_take_more_scalars_than_a_batch() {
    let scalars = scalars::<Scalar>(1);
    assert!(scalars.len() > BATCH);
    check::<_, G1>(blstrs::G1Projective::generator(), &[WINDOW_BITS_MAX], &scalars);
}

#[test]
fn a_single_multiple_is_that_of_the_curve_library() {
    for base in [blstrs::G1Projective::generator(), blstrs::G1Projective::identity()] {
        let tables = FixedBase::<G1>::with_window(&base, 4);
        for scalar in scalars::<Scalar>(11) {
            assert_eq!(tables.multiply_one(&scalar), base * scalar);
        }
    }
}

#[test]
fn the_width_grows_with_the_number_of_multiples() {
    let widths: Vec<usize> = [0, 10, 1_000, 100_000, 10_000_000].map(window_bits_for).to_vec();
    assert!(widths.is_sorted() && widths[0] < 5 && widths[4] == WINDOW_BITS_MAX, "{widths:?}");
}
