//! Compares the vector kernels with the portable code, on both curves.

use std::iter::successors;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;

use super::Instructions;
use crate::arith::curve::Sum;
use crate::domain::{Domain, Scalar};
use crate::groups::{Group, Groups};
use crate::msm::{Bases, Integer};
use crate::wiped::Wiped;

/// Enough for several vectors in a batch.
const POINTS: usize = 48;
/// Enough for four layers above the leaves of an NTT, whose bounds differ.
const ROWS: usize = 1024;

/// Without a thread for the check, the kernels are trusted.
pub(super) fn passes(instructions: Instructions) -> bool {
    let check = || passes_on::<Bn254>(instructions) && passes_on::<Bls12_381>(instructions);
    // Outside of a pool, the check would start the global one before the program has configured it.
    let pool = || rayon::ThreadPoolBuilder::new().num_threads(1).build();
    instructions == Instructions::Portable || pool().map_or(true, |pool| pool.install(check))
}

fn passes_on<G: Groups>(instructions: Instructions) -> bool {
    sums_agree::<G::Value, G::First>(instructions)
        && sums_agree::<G::Value, G::Second>(instructions)
        && transforms_agree::<G::Value>(instructions)
}

fn sums_agree<F, C: Group<F>>(instructions: Instructions) -> bool {
    // No two sums of different powers of 3 are equal or opposite. Such a pair would leave its batch
    // to the portable adder.
    let first = Sum::of(&C::coordinates(&C::generator().into()));
    let powers = successors(Some(first), |point| Some(point.double().add(point)));
    let points: Vec<_> = powers.take(POINTS).map(Sum::to_affine).collect();
    // Some of these have negative digits.
    let scalars: Vec<Integer> =
        (0..POINTS as u64).map(|i| [[3, 29, 5][i as usize % 3], 0, 0, 0]).collect();
    let sum = |instructions| {
        let bases = Bases::<C>::from_coordinates(POINTS, &|i| points[i], instructions);
        C::coordinates(&bases.of_now().multiply(&scalars))
    };
    sum(instructions) == sum(Instructions::Portable)
}

fn transforms_agree<F: Scalar>(instructions: Instructions) -> bool {
    let values = |first: F| {
        let values = successors(Some(first), |value| Some(*value * *value + F::half()));
        Wiped::of(values.take(ROWS).collect(), F::ZERO)
    };
    let transformed = |instructions| {
        let domain = Domain::<F>::for_rows(ROWS, instructions)?;
        let factors = [values(F::psi(3)), values(F::psi(4))];
        Some([domain.on_odd_roots(factors.clone()).to_vec(), domain.on_own_roots(factors).to_vec()])
    };
    transformed(instructions) == transformed(Instructions::Portable)
}
