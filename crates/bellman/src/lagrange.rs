//! Powers of a secret point, and the Lagrange polynomials there, for the keys of bellman.

use blstrs::Scalar;
use ff::{Field, PrimeField};
use zkpnet_algebra::parallel;
use zkpnet_algebra::wiped::Wiped;

/// Elements of the domain that one task computes. There are enough of them to make the task's
/// single inversion negligible.
const CHUNK: usize = 4096;

/// `first · ratio^i` for each i below `len`.
pub(crate) fn powers(first: Scalar, ratio: Scalar, len: usize) -> Wiped {
    let mut values = Wiped::zeros(len);
    parallel::each(values.chunks_mut(CHUNK).enumerate(), |(chunk, values)| {
        let mut value = first * ratio.pow_vartime([(chunk * CHUNK) as u64]);
        for index in values {
            *index = value;
            value *= ratio;
        }
    });
    values
}

/// The values at `tau` of the Lagrange polynomials of the domain of 2^bits roots of unity.
///
/// L_j(tau) = (tau^m - 1) / m · w^j / (tau - w^j), where m = 2^bits. The divisions of a chunk share
/// one inversion.
pub(crate) fn lagrange(tau: Scalar, bits: u32) -> Wiped {
    let len = 1usize << bits;
    let mut omega = Scalar::ROOT_OF_UNITY;
    for _ in bits..Scalar::S {
        omega = omega.square();
    }
    let len_inverse = (0..bits).fold(Scalar::ONE, |value, _| value * Scalar::TWO_INV);
    let vanishing = tau.pow_vartime([len as u64]) - Scalar::ONE;
    let mut values = powers(Scalar::ONE, omega, len);
    if bool::from(vanishing.is_zero()) {
        // `tau` is in the domain: one polynomial is 1 there, and all others are 0.
        values
            .iter_mut()
            .for_each(|root| *root = if *root == tau { Scalar::ONE } else { Scalar::ZERO });
        return values;
    }
    let scale = vanishing * len_inverse;
    parallel::each(values.chunks_mut(CHUNK), |roots| {
        let mut prefixes = Wiped::with_capacity(Scalar::ZERO, roots.len());
        let mut inverse = Scalar::ONE;
        for root in roots.iter() {
            prefixes.push(inverse);
            inverse *= tau - root;
        }
        // No factor is 0, because the vanishing polynomial is not 0 at `tau`.
        inverse = inverse.invert().unwrap_or(Scalar::ZERO);
        for (root, prefix) in roots.iter_mut().zip(&*prefixes).rev() {
            let difference = tau - *root;
            *root *= inverse * prefix * scale;
            inverse *= difference;
        }
    });
    values
}
