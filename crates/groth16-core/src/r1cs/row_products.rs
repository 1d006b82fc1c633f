//! Multiplies rows of the matrices by a witness, whose values stay integers.

use zkpnet_algebra::field::{BaseField, SimdPrimeField};
use zkpnet_algebra::msm::integer_from_bytes;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_circom::Term;

pub(crate) struct RowProducts<'a, V: Scalar> {
    coefficients: &'a [V::Prime],
    witness: &'a [[u8; 32]],
    /// R. An integer that is taken for a Montgomery form lacks this factor.
    radix: V::Prime,
    minus_one: V::Prime,
}

impl<'a, V: Scalar> RowProducts<'a, V> {
    /// The values of the witness are below the modulus.
    pub(super) fn new(coefficients: &'a [V::Prime], witness: &'a [[u8; 32]]) -> Self {
        let radix = V::Prime::from_words([1, 0, 0, 0]).invert();
        Self { coefficients, witness, radix, minus_one: V::Prime::ONE.neg() }
    }

    pub(super) fn wire(&self, wire: usize) -> V::Prime {
        V::Prime::from_words(integer_from_bytes(&self.witness[wire])).mul(&self.radix)
    }

    /// In the constraint of a bit, one of the factors is zero.
    #[inline]
    pub(super) fn product(&self, a: &V::Prime, b: &V::Prime) -> V::Prime {
        let any = |value: &V::Prime| value.words().iter().fold(0, |all, word| all | word);
        // Which one is unpredictable, so there is one branch for both.
        if std::hint::black_box(any(a).min(any(b))) == 0 { V::Prime::ZERO } else { a.mul(b) }
    }

    /// Subtracts the terms of the constant 1 from the value of a row.
    #[inline]
    pub(crate) fn remove_constants(&self, value: &mut V::Prime, terms: &[Term]) {
        for term in terms.iter().filter(|term| term.wire == 0) {
            *value = value.sub(&self.coefficients[term.coefficient as usize]);
        }
    }

    #[inline]
    pub(super) fn evaluate(&self, terms: &[Term]) -> V::Prime {
        let mut from_bits = V::Prime::ZERO;
        let mut of_others = V::Prime::ZERO;
        for term in terms {
            let value = integer_from_bytes(&self.witness[term.wire as usize]);
            let coefficient = &self.coefficients[term.coefficient as usize];
            if value[0] >> 1 | value[1] | value[2] | value[3] == 0 {
                // Bits are unpredictable, so they take no branch.
                let words = coefficient.words().map(|word| word & value[0].wrapping_neg());
                from_bits = from_bits.add(&V::Prime::from_words(words));
            } else if *coefficient == V::Prime::ONE {
                of_others = of_others.add(&V::Prime::from_words(value));
            } else if *coefficient == self.minus_one {
                of_others = of_others.sub(&V::Prime::from_words(value));
            } else {
                of_others = of_others.add(&V::Prime::from_words(value).mul(coefficient));
            }
        }
        if of_others.is_zero() { from_bits } else { from_bits.add(&of_others.mul(&self.radix)) }
    }
}
