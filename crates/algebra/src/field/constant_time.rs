//! Arithmetic without a branch or an address that depends on the operands.
//!
//! The compiler may turn the masks of the other field code into branches, and arkworks reduces its
//! products with one. Here, every mask is hidden from the compiler.

use ark_bn254::Fq;
use blst::blst_fp;
use rand_chacha::ChaCha20Rng;
use rand_core::Rng;

use super::{BaseField, Integer, SimdPrimeField, bls12_381, difference, negated_inverse, sum};

/// A secret condition, as a word of ones or of zeros.
#[derive(Clone, Copy)]
pub(crate) struct Mask(u64);

impl Mask {
    #[inline(always)]
    pub(crate) fn new(is_set: bool) -> Self {
        Self(std::hint::black_box(super::mask(is_set)))
    }

    /// Copies `from` if the mask is set.
    #[inline(always)]
    pub(crate) fn assign<const N: usize>(self, to: &mut [u64; N], from: &[u64; N]) {
        for (to, from) in to.iter_mut().zip(from) {
            *to ^= (*to ^ from) & self.0;
        }
    }

    /// `-value` if the mask is set.
    #[inline(always)]
    pub(crate) fn negate(self, value: i128) -> i128 {
        let ones = i128::from(self.0.cast_signed());
        (value ^ ones).wrapping_sub(ones)
    }
}

/// A secret condition for each of eight lanes.
#[derive(Clone, Copy)]
pub(crate) struct LaneMask(pub(crate) [u64; 8]);

impl LaneMask {
    #[inline(always)]
    pub(crate) fn new(are_set: [bool; 8]) -> Self {
        Self(std::hint::black_box(are_set.map(super::mask)))
    }
}

/// Eight elements.
pub(crate) trait Blend {
    /// Copies the lanes that the mask selects.
    fn assign_where(&mut self, other: &Self, mask: &LaneMask);
}

impl<F: ConstantTime> Blend for [F; 8] {
    #[inline(never)]
    fn assign_where(&mut self, other: &Self, mask: &LaneMask) {
        for (lane, element) in self.iter_mut().enumerate() {
            element.assign_if(&other[lane], Mask(mask.0[lane]));
        }
    }
}

/// A random number below the modulus. A refused number tells nothing about the next one.
fn random_below<const N: usize>(modulus: &[u64; N], rng: &mut ChaCha20Rng) -> [u64; N] {
    loop {
        let mut words = std::array::from_fn(|_| rng.next_u64());
        words[N - 1] >>= modulus[N - 1].leading_zeros();
        if let (_, true) = difference(&words, modulus) {
            return words;
        }
    }
}

/// Reduces a number below twice the modulus.
#[inline(always)]
fn reduced<const N: usize>(number: &[u64; N], modulus: &[u64; N]) -> [u64; N] {
    let (mut lowered, was_reduced) = difference(number, modulus);
    Mask::new(was_reduced).assign(&mut lowered, number);
    lowered
}

#[inline(always)]
pub(crate) fn modular_difference<const N: usize>(
    a: &[u64; N],
    b: &[u64; N],
    modulus: &[u64; N],
) -> [u64; N] {
    let (mut words, is_negative) = difference(a, b);
    let raised = sum(&words, modulus);
    Mask::new(is_negative).assign(&mut words, &raised);
    words
}

/// A prime below 2^255.
#[derive(Clone, Copy)]
struct Modulus {
    words: Integer,
    negated_inverse: u64,
}

impl Modulus {
    const fn of<F: SimdPrimeField>() -> Self {
        Self { words: F::MODULUS, negated_inverse: negated_inverse(F::MODULUS[0]) }
    }

    /// Montgomery's product. The sum stays below twice the modulus, so it needs no fifth word.
    #[inline]
    fn product(&self, a: &Integer, b: &Integer) -> Integer {
        let add_row = |sum: &mut Integer, row: &Integer, factor: u64| {
            let mut carry = 0;
            for (sum, word) in sum.iter_mut().zip(row) {
                (*sum, carry) = word.carrying_mul_add(factor, *sum, carry);
            }
            carry
        };
        let mut sum = [0; 4];
        for factor in b {
            let first_carry = add_row(&mut sum, a, *factor);
            let multiple = sum[0].wrapping_mul(self.negated_inverse);
            let second_carry = add_row(&mut sum, &self.words, multiple);
            sum = [sum[1], sum[2], sum[3], first_carry.wrapping_add(second_carry)];
        }
        reduced(&sum, &self.words)
    }
}

/// The bits of a public exponent, from the highest one.
pub(crate) fn bits_of(exponent: &[u64]) -> impl Iterator<Item = bool> {
    let bits = (0..64 * exponent.len()).rev().map(|bit| exponent[bit / 64] >> (bit % 64) & 1 == 1);
    bits.skip_while(|is_set| !is_set)
}

/// A prime field of coordinates.
pub(crate) trait ConstantTime: BaseField<Prime = Self> {
    fn random(rng: &mut ChaCha20Rng) -> Self;
    fn secret_sum(&self, other: &Self) -> Self;
    fn secret_difference(&self, other: &Self) -> Self;
    fn secret_product(&self, other: &Self) -> Self;
    fn assign_if(&mut self, other: &Self, mask: Mask);
}

impl ConstantTime for blst_fp {
    fn random(rng: &mut ChaCha20Rng) -> Self {
        blst_fp { l: random_below(&bls12_381::MODULUS, rng) }
    }

    #[inline]
    fn secret_sum(&self, other: &Self) -> Self {
        blst_fp { l: reduced(&sum(&self.l, &other.l), &bls12_381::MODULUS) }
    }

    #[inline]
    fn secret_difference(&self, other: &Self) -> Self {
        blst_fp { l: modular_difference(&self.l, &other.l, &bls12_381::MODULUS) }
    }

    /// The products of `blst` take constant time.
    #[inline]
    fn secret_product(&self, other: &Self) -> Self {
        self.mul(other)
    }

    #[inline]
    fn assign_if(&mut self, other: &Self, mask: Mask) {
        mask.assign(&mut self.l, &other.l);
    }
}

impl ConstantTime for Fq {
    fn random(rng: &mut ChaCha20Rng) -> Self {
        Self::from_words(random_below(&Self::MODULUS, rng))
    }

    #[inline]
    fn secret_sum(&self, other: &Self) -> Self {
        Self::from_words(reduced(&sum(&self.words(), &other.words()), &Self::MODULUS))
    }

    #[inline]
    fn secret_difference(&self, other: &Self) -> Self {
        Self::from_words(modular_difference(&self.words(), &other.words(), &Self::MODULUS))
    }

    #[inline]
    fn secret_product(&self, other: &Self) -> Self {
        Self::from_words(const { Modulus::of::<Self>() }.product(&self.words(), &other.words()))
    }

    #[inline]
    fn assign_if(&mut self, other: &Self, mask: Mask) {
        mask.assign(&mut self.0.0, &other.0.0);
    }
}

/// The scalars `factor · ratio^i`. Both numbers can be secret, and this allocates nothing.
#[derive(Clone, Copy)]
pub struct Powers {
    modulus: Modulus,
    one: Integer,
    factor: Integer,
    ratio: Integer,
}

impl Powers {
    /// The same scalar for every number.
    pub fn constant<F: SimdPrimeField>(factor: &F) -> Self {
        let one = F::ONE.words();
        Self { modulus: Modulus::of::<F>(), one, factor: factor.words(), ratio: one }
    }

    #[cfg(test)]
    pub(crate) fn new<F: SimdPrimeField>(factor: &F, ratio: &F) -> Self {
        Self::constant(factor).with_ratio(&Self::constant(ratio))
    }

    /// The sequence whose ratio is the first scalar of `ratio`, from the same field.
    #[must_use]
    pub const fn with_ratio(&self, ratio: &Self) -> Self {
        Self { ratio: ratio.factor, ..*self }
    }

    /// The sequence with the inverse of the factor.
    #[must_use]
    pub fn with_inverse_factor(&self) -> Self {
        let (exponent, _) = difference(&self.modulus.words, &[2, 0, 0, 0]);
        Self { factor: self.power(&self.factor, &exponent), ..*self }
    }

    /// The sequence without its first scalars.
    #[must_use]
    pub fn skip(&self, count: usize) -> Self {
        let power = self.power(&self.ratio, &[count as u64]);
        Self { factor: self.modulus.product(&self.factor, &power), ..*self }
    }

    /// Removes the first scalar, and returns it.
    pub fn take_first(&mut self) -> Integer {
        let first = self.modulus.product(&self.factor, &[1, 0, 0, 0]);
        self.factor = self.modulus.product(&self.factor, &self.ratio);
        first
    }

    fn power(&self, base: &Integer, exponent: &[u64]) -> Integer {
        bits_of(exponent).fold(self.one, |power, is_set| {
            let square = self.modulus.product(&power, &power);
            if is_set { self.modulus.product(&square, base) } else { square }
        })
    }
}

#[cfg(test)]
mod tests {
    use ark_ff::PrimeField;

    use super::*;
    use crate::tests::cases;

    fn assert_powers_are_those_of_arkworks<F: PrimeField + SimdPrimeField>() {
        let integer = |scalar: F| std::array::from_fn(|i| scalar.into_bigint().as_ref()[i]);
        for [factor, ratio] in cases::elements::<F>(&mut cases::rng(1), 400).as_chunks().0 {
            let mut powers = Powers::new(factor, ratio).skip(77);
            for exponent in 77..80 {
                assert_eq!(powers.take_first(), integer(*factor * ratio.pow([exponent])));
            }
            let inverse = Powers::constant(factor).with_inverse_factor().skip(5).take_first();
            assert_eq!(inverse, integer(factor.inverse().unwrap_or_default()));
        }
    }

    #[test]
    fn powers_and_inverses_are_right_in_all_three_fields() {
        assert_powers_are_those_of_arkworks::<ark_bls12_381::Fr>();
        assert_powers_are_those_of_arkworks::<ark_bn254::Fr>();
        assert_powers_are_those_of_arkworks::<Fq>();
    }
}
