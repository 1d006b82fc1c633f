//! Products in the quadratic extension of BN254's base field, with words of 64 bits.
//!
//! Products are combined at double width, so each component is reduced only once. The modulus p is
//! below R/4, which leaves room for sums that are not reduced.

use ark_bn254::{Fq, Fq2, FqConfig};
use ark_ff::MontConfig;

use super::{SimdPrimeField, difference, mask, select, sum};

const MODULUS: [u64; 4] = <Fq as SimdPrimeField>::MODULUS;

/// Karatsuba's three products.
#[inline(never)]
pub(super) fn fq2_product(a: &Fq2, b: &Fq2) -> Fq2 {
    let [a0, a1, b0, b1] = [&a.c0.0.0, &a.c1.0.0, &b.c0.0.0, &b.c1.0.0];
    let low = product(a0, b0);
    let high = product(a1, b1);
    let all = product(&sum(a0, a1), &sum(b0, b1));
    let (imaginary, _) = difference(&all, &sum(&low, &high));
    let (real, is_negative) = difference(&low, &high);
    // Adding p R makes it positive.
    let [p0, p1, p2, p3] = MODULUS.map(|word| word & mask(is_negative));
    Fq2::new(reduced(sum(&real, &[0, 0, 0, 0, p0, p1, p2, p3])), reduced(imaginary))
}

#[inline(never)]
pub(super) fn fq2_square(a: &Fq2) -> Fq2 {
    let [a0, a1] = [&a.c0.0.0, &a.c1.0.0];
    let (apart, _) = difference(&sum(a0, &MODULUS), a1);
    Fq2::new(reduced(product(&sum(a0, a1), &apart)), reduced(product(&sum(a0, a0), a1)))
}

/// `addend + a · factor`.
#[inline(always)]
fn row(addend: [u64; 4], a: &[u64; 4], factor: u64) -> [u64; 5] {
    let [(l0, h0), (l1, h1), (l2, h2), (l3, h3)] = a.map(|word| word.carrying_mul(factor, 0));
    let [c0, c1, c2, c3] = addend;
    let [first, s1, s2, s3, s4] = sum(&[c0, c1, c2, c3, 0], &[l0, l1, l2, l3, 0]);
    let [t1, t2, t3, t4] = sum(&[s1, s2, s3, s4], &[h0, h1, h2, h3]);
    [first, t1, t2, t3, t4]
}

#[inline(always)]
fn product(a: &[u64; 4], b: &[u64; 4]) -> [u64; 8] {
    let [w0, rest @ ..] = row([0; 4], a, b[0]);
    let [w1, rest @ ..] = row(rest, a, b[1]);
    let [w2, rest @ ..] = row(rest, a, b[2]);
    let [w3, w4, w5, w6, w7] = row(rest, a, b[3]);
    [w0, w1, w2, w3, w4, w5, w6, w7]
}

/// Montgomery's reduction of a number below p R.
#[inline(always)]
fn reduced([w0, w1, w2, w3, high @ ..]: [u64; 8]) -> Fq {
    let below_twice = sum(&shifted(shifted(shifted(shifted([w0, w1, w2, w3])))), &high);
    let (lowered, is_reduced) = difference(&below_twice, &MODULUS);
    Fq::from_words(select(is_reduced, &below_twice, &lowered))
}

/// The number over 2^64, modulo p.
#[inline(always)]
fn shifted(number: [u64; 4]) -> [u64; 4] {
    let factor = number[0].wrapping_mul(<FqConfig as MontConfig<4>>::INV);
    let [_, rest @ ..] = row(number, &MODULUS, factor);
    rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Sample;
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng;

    #[test]
    fn products_and_squares_are_those_of_arkworks() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        // The steps see the Montgomery form, so that is where the extremes are.
        let words = [[0; 4], [1, 0, 0, 0], [u64::MAX, u64::MAX, u64::MAX, 0], [0, 0, 0, 1 << 61]];
        let extremes = words.map(Fq::from_words).into_iter().flat_map(|part| [part, -part]);
        let parts: Vec<Fq> = extremes.chain((0..8).map(|_| Fq::sample(&mut rng))).collect();
        let elements = parts.iter().flat_map(|c0| parts.iter().map(|c1| Fq2::new(*c0, *c1)));
        for a in elements.clone() {
            assert_eq!(fq2_square(&a), a * a);
            elements.clone().for_each(|b| assert_eq!(fq2_product(&a, &b), a * b));
        }
    }
}
