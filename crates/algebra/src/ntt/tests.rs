//! The NTTs give what arkworks and bellman compute, with every implementation.

use ark_ff::PrimeField;
use ark_poly::{EvaluationDomain as _, Radix2EvaluationDomain};
use bellman::domain::{EvaluationDomain, Scalar as Element};
use bellman::multicore::Worker;
use blstrs::Scalar;
use ff::PrimeField as _;
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

use super::Scalar as _;
use super::*;
use crate::tests::cases;

/// Edge values that repeat with the period. A short period makes the terms of butterflies equal, so
/// that sums grow fastest and differences are multiples of the modulus.
fn values<P: PrimeField>(rng: &mut ChaCha8Rng, size: usize, period: usize) -> Vec<P> {
    cases::elements(rng, period.min(size)).into_iter().cycle().take(size).collect()
}

fn wiped<F: super::Scalar>(values: &[F::Prime]) -> Wiped<F> {
    Wiped::of(values.iter().copied().map(F::from_prime).collect(), F::ZERO)
}

/// The results of all NTTs, from their definitions.
fn by_arkworks<P: PrimeField>(a: &[P], b: &[P], c: &[P]) -> [Vec<P>; 5] {
    let size = a.len();
    let n = P::from(a.len() as u64);
    let [own, twice] = [size, 2 * size].map(|len| Radix2EvaluationDomain::<P>::new(len).unwrap());
    let coefficients = [a, b, c].map(|values| own.ifft(values));
    let [x, y, z] = coefficients.each_ref().map(|polynomial| twice.fft(polynomial));
    let product: Vec<P> = x.iter().zip(&y).map(|(x, y)| *x * y).collect();
    let [da, db] = [0, 1].map(|i| {
        let terms = (0u64..)
            .zip(&coefficients[i])
            .map(|(degree, coefficient)| n * P::from(degree) * coefficient);
        own.fft(&terms.collect::<Vec<P>>())
    });
    let by_leaf = |at: &dyn Fn(usize) -> P| {
        (0..size).map(|index| at(bit_reverse(index, size.ilog2()))).collect()
    };
    [
        twice.ifft(&product)[size..2 * size - 1].to_vec(),
        by_leaf(&|i| product[2 * i + 1] - z[2 * i + 1]),
        by_leaf(&|i| da[i] * b[i] + a[i] * db[i]),
        by_leaf(&|i| da[i]),
        by_leaf(&|i| n * x[2 * i + 1]),
    ]
}

fn assert_is_arkworks<F: super::Scalar<Prime: PrimeField>>(a: &[F::Prime], b: &[F::Prime]) {
    let c: Vec<_> = a.iter().zip(b).map(|(a, b)| *a * b).collect();
    let integers = |values: Wiped<F>| values.iter().map(F::integer).collect::<Vec<_>>();
    let expected = by_arkworks(a, b, &c).map(|values| integers(wiped(&values)));
    for instructions in [Instructions::Portable, Instructions::Avx2, Instructions::Best] {
        let domain = Domain::<F>::for_rows(a.len(), instructions).unwrap();
        let products = Evaluations { a: wiped(a), b: wiped(b), c: wiped(&c) };
        let found = [
            ("quotient", domain.quotient(products).to_vec()),
            ("odd roots", domain.quotient_numerator_on_coset([a, b].map(wiped)).to_vec()),
            ("own roots", domain.product_derivative([a, b].map(wiped)).to_vec()),
            ("derivative", integers(domain.derivative(&wiped(a)))),
            ("extended", integers(domain.coset_extension(&wiped(a)))),
        ];
        for ((name, found), expected) in found.iter().zip(&expected) {
            assert!(found == expected, "{name} of {} values, {instructions:?}", a.len());
        }
    }
}

fn assert_sizes_are_arkworks<F: super::Scalar<Prime: PrimeField>>() {
    let mut rng = cases::rng(11);
    for size in (0..=cases::usual_or_long(13, 18)).map(|log| 1 << log) {
        assert_is_arkworks::<F>(&values(&mut rng, size, size), &values(&mut rng, size, size));
    }
    for _ in 0..cases::count(24) {
        let size = 32 << (rng.next_u32() % 6);
        let periods = [(); 2].map(|()| [1, 2, 8, size][rng.next_u32() as usize % 4]);
        let [a, b] = periods.map(|period| values(&mut rng, size, period));
        assert_is_arkworks::<F>(&a, &b);
    }
}

#[test]
#[ignore = "is slow"]
fn all_transforms_give_what_arkworks_gives_on_both_curves() {
    assert_sizes_are_arkworks::<ark_bn254::Fr>();
    assert_sizes_are_arkworks::<Scalar>();
}

fn products(a: &[Scalar], b: &[Scalar]) -> Evaluations {
    let [mut wa, mut wb, mut wc] = [(); 3].map(|()| Wiped::zeros(a.len()));
    wa.copy_from_slice(a);
    wb.copy_from_slice(b);
    for (c, (a, b)) in wc.iter_mut().zip(a.iter().zip(b)) {
        *c = *a * b;
    }
    Evaluations { a: wa, b: wb, c: wc }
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
fn the_quotient_is_bellmans_in_all_sizes_up_to_65536() {
    let mut rng = cases::rng(12);
    for log in 0..=16 {
        let [a, b] = [(); 2].map(|()| wiped(&cases::elements(&mut rng, 1 << log)));
        assert!(quotient(&a, &b) == bellmans_quotient(&a, &b), "2^{log}");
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
    assert_eq!(Scalar::ZERO.integer(), [0; 4]);
    assert_eq!(Scalar::from(7).integer(), [7, 0, 0, 0]);
    let largest: Vec<u8> =
        (-Scalar::ONE).integer().iter().flat_map(|word| word.to_le_bytes()).collect();
    assert_eq!(largest, (-Scalar::ONE).to_repr());
}

fn derivatives_are_right<F: super::Scalar>(scalar: impl Fn(u64) -> F) {
    let mut rng = cases::rng(5);
    for log in [0, 1, 5, 6, 7, 12, 17] {
        // The polynomial has three terms, so that its values are cheap in every size.
        let size = 1usize << log;
        let terms = [0, size / 3, size - 1].map(|degree| (degree, scalar(rng.next_u64())));
        let omega = F::psi(log) * F::psi(log);
        let powers = std::iter::successors(Some(F::ONE), |power| Some(*power * omega));
        let powers: Vec<F> = powers.take(size).collect();
        let at = |position: usize, factor: &dyn Fn(usize) -> F| {
            let term = |(k, value): (usize, F)| value * factor(k) * powers[position * k % size];
            terms.into_iter().map(term).fold(F::ZERO, |sum, term| sum + term)
        };
        let values: Vec<F> = (0..size).map(|position| at(position, &|_| F::ONE)).collect();
        let times = |degree: usize| F::from_prime(((size * degree) as u64).into());
        let expected: Vec<_> =
            (0..size).map(|index| at(bit_reverse(index, log), &times).words()).collect();
        for instructions in [Instructions::Portable, Instructions::Avx2, Instructions::Best] {
            let found = Domain::<F>::for_rows(size, instructions).unwrap().derivative(&values);
            assert!(found.iter().map(F::words).eq(expected.clone()), "2^{log}, {instructions:?}");
        }
    }
}

#[test]
fn the_derivative_multiplies_each_coefficient_by_its_degree_on_both_curves() {
    derivatives_are_right(|seed| -ff::Field::pow(&Scalar::from(seed), [4]));
    derivatives_are_right(|seed| ark_ff::Field::pow(&ark_bn254::Fr::from(seed), [5]));
}
