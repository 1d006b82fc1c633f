//! The quotient equals its definition, in every size and with every implementation.

#![allow(clippy::unwrap_used)]

use bellman::domain::{EvaluationDomain, Scalar as Element};
use bellman::multicore::Worker;
use ff::{Field, PrimeField};
use rand_chacha::ChaCha20Rng;
use rand_core::{RngCore, SeedableRng};

use super::Scalar as _;
use super::*;
use crate::wiped::Wiped;
use blstrs::Scalar;

const ZERO: Scalar = <Scalar as Field>::ZERO;
const ONE: Scalar = <Scalar as Field>::ONE;

fn random(rng: &mut impl RngCore, len: usize) -> Vec<Scalar> {
    // Witnesses contain many zeros and ones. Carries fail most easily at the ends of the range.
    let edges = [ZERO, ONE, -ONE, Scalar::TWO_INV];
    (0..len)
        .map(|_| match rng.next_u32() % 8 {
            edge @ 0..4 => edges[edge as usize],
            _ => Scalar::random(&mut *rng),
        })
        .collect()
}

fn products(a: &[Scalar], b: &[Scalar]) -> Products {
    let [mut wa, mut wb, mut wc] = [(); 3].map(|()| Wiped::zeros(a.len()));
    wa.copy_from_slice(a);
    wb.copy_from_slice(b);
    for (c, (a, b)) in wc.iter_mut().zip(a.iter().zip(b)) {
        *c = *a * b;
    }
    Products { a: wa, b: wb, c: wc }
}

/// Computes the quotient with all instructions. The results must agree.
fn quotient(a: &[Scalar], b: &[Scalar]) -> Vec<Integer> {
    let by = |instructions| {
        Domain::<Scalar>::for_rows(a.len(), instructions).unwrap().quotient(products(a, b)).to_vec()
    };
    let portable = by(Instructions::Portable);
    assert!(portable == by(Instructions::Best), "the fast quotient of {} values differs", a.len());
    portable
}

fn power(base: Scalar, exponent: usize) -> Scalar {
    base.pow_vartime([exponent as u64])
}

/// Coefficients from values, computed one by one from the definition.
fn naive_coefficients(values: &[Scalar]) -> Vec<Scalar> {
    let n = values.len();
    let inverse = Scalar::from(n as u64).invert().unwrap();
    let omega = Scalar::psi(n.ilog2()).square();
    let at = |j: usize| {
        (0..n).map(|i| values[i] * power(omega, (n - i) * j % n)).sum::<Scalar>() * inverse
    };
    (0..n).map(at).collect()
}

/// The upper half of a·b, by plain multiplication of the polynomials.
fn naive_quotient(a: &[Scalar], b: &[Scalar]) -> Vec<Integer> {
    let n = a.len();
    let (a, b) = (naive_coefficients(a), naive_coefficients(b));
    let mut product = vec![ZERO; 2 * n];
    for i in 0..n {
        for j in 0..n {
            product[i + j] += a[i] * b[j];
        }
    }
    product[n..2 * n - 1].iter().map(super::Scalar::integer).collect()
}

/// The quotient as bellman's prover computes it.
fn bellmans_quotient(a: &[Scalar], b: &[Scalar]) -> Vec<Integer> {
    let worker = Worker::new();
    let on_coset = |values: Vec<Scalar>| {
        let values = values.into_iter().map(Element).collect();
        let mut domain = EvaluationDomain::<Scalar, Element<Scalar>>::from_coeffs(values).unwrap();
        domain.ifft(&worker);
        domain.coset_fft(&worker);
        domain
    };
    let c = a.iter().zip(b).map(|(a, b)| *a * b).collect();
    let mut h = on_coset(a.to_vec());
    h.mul_assign(&worker, &on_coset(b.to_vec()));
    h.sub_assign(&worker, &on_coset(c));
    h.divide_by_z_on_coset(&worker);
    h.icoset_fft(&worker);
    let h = h.into_coeffs();
    h[..h.len() - 1].iter().map(|element| element.0.integer()).collect()
}

#[test]
fn the_quotient_is_the_upper_half_of_the_product_in_small_sizes() {
    let mut rng = ChaCha20Rng::seed_from_u64(11);
    for log in 0..8 {
        let (a, b) = (random(&mut rng, 1 << log), random(&mut rng, 1 << log));
        assert_eq!(quotient(&a, &b), naive_quotient(&a, &b), "2^{log}");
    }
}

#[test]
fn the_quotient_is_bellmans_in_all_sizes_up_to_65536() {
    let mut rng = ChaCha20Rng::seed_from_u64(12);
    for log in 0..=16 {
        let (a, b) = (random(&mut rng, 1 << log), random(&mut rng, 1 << log));
        assert!(quotient(&a, &b) == bellmans_quotient(&a, &b), "2^{log}");
    }
}

#[test]
fn the_largest_values_everywhere_give_the_right_quotient() {
    for log in [1, 6, 9, 13] {
        let largest = vec![-ONE; 1 << log];
        assert!(quotient(&largest, &largest) == bellmans_quotient(&largest, &largest));
    }
}

#[test]
fn a_domain_is_the_smallest_power_of_two_with_room() {
    for (rows, size) in [(1, 1), (2, 2), (3, 4), (4, 4), (5, 8), (1024, 1024), (1025, 2048)] {
        assert_eq!(Domain::<Scalar>::for_rows(rows, Instructions::Best).unwrap().size(), size);
    }
}

#[test]
fn a_domain_beyond_the_fields_roots_of_unity_is_refused() {
    assert!(
        Domain::<Scalar>::for_rows((1 << Scalar::LOG_SIZE_MAX) + 1, Instructions::Best).is_none()
    );
    assert!(Domain::<Scalar>::for_rows(usize::MAX, Instructions::Best).is_none());
}

#[test]
fn an_integer_is_the_canonical_one() {
    assert_eq!(ZERO.integer(), [0; 4]);
    assert_eq!(Scalar::from(7).integer(), [7, 0, 0, 0]);
    let largest: Vec<u8> = (-ONE).integer().iter().flat_map(|word| word.to_le_bytes()).collect();
    assert_eq!(largest, (-ONE).to_repr());
}

/// The value of the polynomial that has these values on the n-th roots of unity, from the
/// definition of the Lagrange polynomials.
fn value_at<F: super::Scalar>(values: &[F], root: F) -> F {
    let power = |base: F, exponent: usize| (0..exponent).fold(F::ONE, |power, _| power * base);
    let n = values.len();
    let omega = F::psi(n.ilog2()) * F::psi(n.ilog2());
    let inverse = (0..n.ilog2()).fold(F::ONE, |power, _| power * F::half());
    // Σ_i v_i Σ_j (root / ω^i)^j / n.
    (0..n).fold(F::ZERO, |sum, i| {
        let quotient = root * power(omega, (n - i) % n);
        let powers = (0..n).fold(F::ZERO, |sum, j| sum + power(quotient, j));
        sum + values[i] * powers * inverse
    })
}

fn values_at_odd_roots_are_right<F: super::Scalar>(scalar: impl Fn(u64) -> F) {
    let mut rng = ChaCha20Rng::seed_from_u64(4);
    for log in [0, 1, 3, 5, 6, 7, 9, 12, 15] {
        let size = 1 << log;
        let [a, b] = [(); 2].map(|()| {
            let mut values = Wiped::with_capacity(F::ZERO, size);
            (0..size).for_each(|_| values.push(scalar(rng.next_u64())));
            values
        });
        let mut c = a.clone();
        c.iter_mut().zip(&*b).for_each(|(c, b)| *c *= *b);
        let by = |instructions| {
            let domain = Domain::<F>::for_rows(size, instructions).unwrap();
            domain.on_odd_roots([a.clone(), b.clone()]).to_vec()
        };
        let portable = by(Instructions::Portable);
        for instructions in [Instructions::Avx2, Instructions::Best] {
            assert!(portable == by(instructions), "{size} odd roots, {instructions:?}");
        }
        for instructions in [Instructions::Portable, Instructions::Avx2, Instructions::Best] {
            let domain = Domain::<F>::for_rows(size, instructions).unwrap();
            let [x, y, z] = [&a, &b, &c].map(|values| domain.extended(values));
            let inverse = (0..log).fold(F::ONE, |power, _| power * F::half());
            let odd = (0..size).map(|it| ((x[it] * y[it] * inverse - z[it]) * inverse).integer());
            assert!(odd.eq(portable.iter().copied()), "{size} extended, {instructions:?}");
            let [x, y] = [&a, &b].map(|values| domain.derivative(values));
            let own = |leaf| x[leaf] * b[exponent(leaf, log)] + a[exponent(leaf, log)] * y[leaf];
            let found = domain.on_own_roots([a.clone(), b.clone()]);
            let expected = (0..size).map(|leaf| own(leaf).integer());
            assert!(expected.eq(found.iter().copied()), "{size} own roots, {instructions:?}");
        }
        for (place, value) in portable.iter().enumerate().take(if log > 6 { 0 } else { size }) {
            let odd = 2 * exponent(place, log) + 1;
            let root = (0..odd).fold(F::ONE, |root, _| root * F::psi(log));
            let [a, b, c] = [&a, &b, &c].map(|values| value_at(values, root));
            assert_eq!(*value, (a * b - c).integer());
        }
    }
}

#[test]
fn the_values_at_odd_roots_are_those_of_the_polynomials_on_both_curves() {
    // Every fourth value is at an end of the range.
    values_at_odd_roots_are_right(|seed| match seed % 8 {
        0 => ZERO,
        1 => -ONE,
        _ => Scalar::from(seed).square().square(),
    });
    values_at_odd_roots_are_right(|seed| match seed % 8 {
        0 => ark_bn254::Fr::from(0u64),
        1 => ark_bn254::Fr::from(-1i64),
        _ => ark_ff::Field::pow(&ark_bn254::Fr::from(seed), [5]),
    });
}

fn derivatives_are_right<F: super::Scalar>(scalar: impl Fn(u64) -> F) {
    let mut rng = ChaCha20Rng::seed_from_u64(5);
    for log in [0, 1, 5, 6, 7, 12, 17] {
        // The polynomial has three terms, so that its values are cheap in every size.
        let size = 1usize << log;
        let terms = [0, size / 3, size - 1].map(|degree| (degree, scalar(rng.next_u64())));
        let omega = F::psi(log) * F::psi(log);
        let powers = std::iter::successors(Some(F::ONE), |power| Some(*power * omega));
        let powers: Vec<F> = powers.take(size).collect();
        let at = |place: usize, factor: &dyn Fn(usize) -> F| {
            let term = |(k, it): (usize, F)| it * factor(k) * powers[place * k % size];
            terms.into_iter().map(term).fold(F::ZERO, |sum, term| sum + term)
        };
        let values: Vec<F> = (0..size).map(|place| at(place, &|_| F::ONE)).collect();
        let times = |degree: usize| F::of_prime(((size * degree) as u64).into());
        let expected: Vec<_> = (0..size).map(|it| at(exponent(it, log), &times).words()).collect();
        for instructions in [Instructions::Portable, Instructions::Avx2, Instructions::Best] {
            let found = Domain::<F>::for_rows(size, instructions).unwrap().derivative(&values);
            assert!(found.iter().map(F::words).eq(expected.clone()), "2^{log}, {instructions:?}");
        }
    }
}

#[test]
fn the_derivative_multiplies_each_coefficient_by_its_degree_on_both_curves() {
    derivatives_are_right(|seed| -Scalar::from(seed).square().square());
    derivatives_are_right(|seed| ark_ff::Field::pow(&ark_bn254::Fr::from(seed), [5]));
}
