//! The fields of BN254. The same code serves the scalars of BLS12-381 in the vector kernels.
//!
//! Elements are those of arkworks, which computes their products: Montgomery form with R = 2^256,
//! reduced, in little-endian limbs of 64 bits. Sums and differences are computed here, because
//! arkworks reduces them with a branch that processors cannot predict. In WebAssembly, [`narrow`]
//! computes the products. Sums are long there, so they are not inlined. Elsewhere, [`wide`]
//! computes those of the extension.

use ark_bn254::{Fq, Fq2};
use ark_ff::{AdditiveGroup, BigInt, Field, Fp, MontBackend, MontConfig};

use super::{BaseField, Components, SimdPrimeField, difference, mask, narrow, select, sum, wide};

/// A prime field whose elements have four words.
type Prime<T> = Fp<MontBackend<T, 4>, 4>;

impl<T: MontConfig<4>> SimdPrimeField for Prime<T> {
    const MODULUS: [u64; 4] = T::MODULUS.0;

    #[inline]
    fn words(&self) -> [u64; 4] {
        self.0.0
    }

    #[inline]
    fn from_words(words: [u64; 4]) -> Self {
        Fp::new_unchecked(BigInt(words))
    }
}

impl<T: MontConfig<4>> BaseField for Prime<T> {
    type Prime = Self;
    const ZERO: Self = <Self as AdditiveGroup>::ZERO;
    const ONE: Self = <Self as Field>::ONE;

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn add(&self, other: &Self) -> Self {
        let sum = sum(&self.0.0, &other.0.0);
        let (reduced, is_reduced) = difference(&sum, &T::MODULUS.0);
        Self::from_words(select(is_reduced, &sum, &reduced))
    }

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn sub(&self, other: &Self) -> Self {
        let (difference, is_below) = difference(&self.0.0, &other.0.0);
        Self::from_words(sum(&difference, &T::MODULUS.0.map(|word| word & mask(is_below))))
    }

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn negated_if(&self, wanted: bool) -> Self {
        let (negative, _) = difference(&T::MODULUS.0, &self.0.0);
        Self::from_words(select(wanted & !BaseField::is_zero(self), &negative, &self.0.0))
    }

    #[inline]
    fn set_product(&mut self, a: &Self, b: &Self) {
        *self = if narrow::IS_USED { narrow::product(a, b) } else { *a * b };
    }

    #[inline]
    fn set_square(&mut self, a: &Self) {
        *self = if narrow::IS_USED { narrow::square(a) } else { Field::square(a) };
    }

    #[inline]
    fn mul_assign(&mut self, other: &Self) {
        if narrow::IS_USED { *self = narrow::product(self, other) } else { *self *= other }
    }

    #[inline]
    fn norm(&self) -> Self {
        *self
    }

    #[inline]
    fn set_div(&mut self, a: &Self, _b: &Self, reciprocal: &Self) {
        self.set_product(a, reciprocal);
    }

    fn invert(&self) -> Self {
        // R² / (x R) is 1/x in Montgomery form.
        Self::from_words(zkpnet_inverse::divide(&T::R2.0, &self.0.0, &T::MODULUS.0))
    }

    #[inline]
    fn is_zero(&self) -> bool {
        self.0.0.iter().fold(0, |all, word| all | word) == 0
    }
}

impl BaseField for Fq2 {
    type Prime = Fq;
    const ZERO: Self = <Self as AdditiveGroup>::ZERO;
    const ONE: Self = <Self as Field>::ONE;

    #[inline]
    fn add(&self, other: &Self) -> Self {
        Fq2::new(BaseField::add(&self.c0, &other.c0), BaseField::add(&self.c1, &other.c1))
    }

    #[inline]
    fn sub(&self, other: &Self) -> Self {
        Fq2::new(BaseField::sub(&self.c0, &other.c0), BaseField::sub(&self.c1, &other.c1))
    }

    #[inline]
    fn negated_if(&self, wanted: bool) -> Self {
        Fq2::new(self.c0.negated_if(wanted), self.c1.negated_if(wanted))
    }

    #[inline]
    fn set_product(&mut self, a: &Self, b: &Self) {
        *self = if narrow::IS_USED { narrow::fq2_product(a, b) } else { wide::fq2_product(a, b) };
    }

    #[inline]
    fn set_square(&mut self, a: &Self) {
        *self = if narrow::IS_USED { narrow::fq2_square(a) } else { wide::fq2_square(a) };
    }

    #[inline]
    fn mul_assign(&mut self, other: &Self) {
        *self = BaseField::mul(self, other);
    }

    #[inline]
    fn norm(&self) -> Fq {
        BaseField::add(&BaseField::square(&self.c0), &BaseField::square(&self.c1))
    }

    #[inline]
    fn set_div(&mut self, a: &Self, b: &Self, reciprocal: &Fq) {
        let product = a.mul(&Fq2::new(b.c0, b.c1.neg()));
        *self = Fq2::new(product.c0.mul(reciprocal), product.c1.mul(reciprocal));
    }

    fn invert(&self) -> Self {
        let reciprocal = BaseField::norm(self).invert();
        Fq2::new(self.c0.mul(&reciprocal), self.c1.neg().mul(&reciprocal))
    }

    #[inline]
    fn is_zero(&self) -> bool {
        BaseField::is_zero(&self.c0) & BaseField::is_zero(&self.c1)
    }
}

impl Components<1> for Fq {
    fn components(&self) -> [&Fq; 1] {
        [self]
    }

    fn from_components([element]: [Fq; 1]) -> Self {
        element
    }
}

impl Components<2> for Fq2 {
    fn components(&self) -> [&Fq; 2] {
        [&self.c0, &self.c1]
    }

    fn from_components([c0, c1]: [Fq; 2]) -> Self {
        Fq2::new(c0, c1)
    }
}

#[cfg(test)]
mod tests {
    use crate::field::BaseField;
    use crate::field::SimdPrimeField;
    use crate::random::Sample;
    use ark_ff::PrimeField;
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng;

    fn inverses_are_those_of_arkworks<F: PrimeField + SimdPrimeField>() {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        // The steps see the Montgomery form, so that is where the extremes are.
        let smallest = F::from_words([1, 0, 0, 0]);
        let powers = std::iter::successors(Some(smallest), |power| Some(power.double())).take(260);
        let extremes = powers.flat_map(|power| [power, -power, power - smallest, power + smallest]);
        for element in extremes.chain((0..2000).map(|_| F::sample(&mut rng))) {
            assert_eq!(BaseField::invert(&element), element.inverse().unwrap_or_default());
        }
    }

    #[test]
    fn inverses_are_right_in_all_three_fields() {
        inverses_are_those_of_arkworks::<ark_bn254::Fq>();
        inverses_are_those_of_arkworks::<ark_bn254::Fr>();
        inverses_are_those_of_arkworks::<ark_bls12_381::Fr>();
    }
}
