//! The random factors of a batch, in a form that needs half as many doublings.

use ark_bn254::{Fr, G1Affine, G1Projective, g1};
use ark_ec::scalar_mul::glv::GLVConfig as _;
use ark_ff::AdditiveGroup as _;
use rand_core::CryptoRng;

/// The scalar `low + high λ`, where λ is a cube root of unity. No two factors have the same scalar,
/// because each solution of `a + b λ = 0` has a part above 2^126. So there are 2^128 − 1 of them.
#[derive(Clone, Copy)]
pub(super) struct Factor {
    pub(super) low: u64,
    pub(super) high: u64,
}

impl Factor {
    /// It is never 0, because 0 would leave out what it multiplies.
    pub(super) fn random(rng: &mut impl CryptoRng) -> Self {
        loop {
            let factor = Self { low: rng.next_u64(), high: rng.next_u64() };
            if factor.low | factor.high != 0 {
                return factor;
            }
        }
    }

    pub(super) fn scalar(self) -> Fr {
        Fr::from(self.low) + Fr::from(self.high) * g1::Config::LAMBDA
    }
}

/// The sum of the points' multiples.
pub(super) fn sum_of_multiples(terms: &[(G1Affine, Factor)]) -> G1Projective {
    let table = |(point, _): &(G1Affine, Factor)| {
        let image = g1::Config::endomorphism_affine(point);
        // 1 + λ = −λ².
        [G1Affine::identity(), *point, image, -g1::Config::endomorphism_affine(&image)]
    };
    let tables: Vec<[G1Affine; 4]> = terms.iter().map(table).collect();
    let mut sum = G1Projective::ZERO;
    for bit in (0..u64::BITS).rev() {
        sum.double_in_place();
        for (table, (_, factor)) in tables.iter().zip(terms) {
            sum += table[(factor.low >> bit & 1 | (factor.high >> bit & 1) << 1) as usize];
        }
    }
    sum
}
