//! The integer products of WebAssembly, on ranges instead of words.
//!
//! They take and return reduced elements. So one case of each covers all formulas.

use std::ops::{Add, Mul};

use num_bigint::BigInt;

use super::integer::{Integer, Range, power};
use crate::field::SimdPrimeField;
use crate::field::narrow::{Columns, LIMB_BITS, LIMBS, TOP_BITS, Word};

impl Integer {
    fn in_a_word(self) -> Self {
        assert!(Range::from_bits(64).contains(&self.range()), "{:?} overflows", self.range());
        self
    }
}

impl From<u64> for Integer {
    fn from(word: u64) -> Self {
        Self::constant(word)
    }
}

impl Add for Integer {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.plus(1, other).in_a_word()
    }
}

impl Mul for Integer {
    type Output = Self;

    fn mul(self, other: Self) -> Self {
        self.times(other).in_a_word()
    }
}

impl Word for Integer {
    fn split(self, bits: u32) -> (Self, Self) {
        (self.low_bits(bits.into()), self.high_bits(bits.into()))
    }

    fn low_product(self, factor: u64, bits: u32) -> Self {
        self.scaled(factor.into()).low_bits(bits.into())
    }
}

/// The limbs of any number up to `max`, and of a few larger ones.
fn any_up_to(max: &BigInt) -> [Integer; LIMBS] {
    let limb = |i| Range::new(0, max >> (LIMB_BITS as usize * i));
    std::array::from_fn(|i| Integer::within(limb(i).and(Range::from_bits(LIMB_BITS.into()))))
}

/// No word overflows, and one subtraction of p reduces the result.
fn assert_has_capacity<F: SimdPrimeField>() {
    let p = F::MODULUS.iter().rev().fold(BigInt::ZERO, |high, word| (high << 64) + word);
    let [a, b, c, d] = [&p; 4].map(any_up_to);
    let product = || Columns::zero().plus_product(&a, &b);
    for columns in [product(), product().plus_product(&c, &d), Columns::zero().plus_square(&a)] {
        let weights = (0..).step_by(LIMB_BITS as usize).map(power);
        let terms = columns.reduced::<F>().into_iter().zip(weights).collect();
        let result = Integer::sum(terms, TOP_BITS.into()).range();
        assert!(Range::new(0, &p * 2 - 1).contains(&result), "{result:?}");
    }
}

#[test]
fn narrow_limbs_have_room_in_all_three_fields() {
    assert_has_capacity::<ark_bn254::Fq>();
    assert_has_capacity::<ark_bn254::Fr>();
    assert_has_capacity::<ark_bls12_381::Fr>();
}

#[test]
#[should_panic = "overflows"]
fn too_many_products_in_a_column_are_noticed() {
    let a = any_up_to(&power(254));
    (0..9).fold(Columns::zero(), |columns, _| columns.plus_product(&a, &a));
}
