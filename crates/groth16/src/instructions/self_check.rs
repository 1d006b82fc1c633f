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
/// Enough for every kind of layer of an NTT.
const ROWS: usize = 256;

pub(super) fn passes(instructions: Instructions) -> bool {
    instructions == Instructions::Portable
        || passes_on::<Bn254>(instructions) && passes_on::<Bls12_381>(instructions)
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
        Some(domain.on_odd_roots([values(F::psi(3)), values(F::psi(4))]).to_vec())
    };
    transformed(instructions) == transformed(Instructions::Portable)
}
