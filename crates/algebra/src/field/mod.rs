//! The traits of the fields, and the operations on words from which both curves build theirs.

pub mod bls12_381;
mod bn254;
pub(crate) mod constant_time;
pub(crate) mod narrow;
mod wide;

pub use self::constant_time::Powers;
pub use zkpnet_inverse::negated_inverse;

/// A scalar as a canonical little-endian integer below the order r.
pub type Integer = [u64; 4];

/// A field of coordinates. No operation can fail.
pub trait BaseField: Copy + PartialEq + Send + Sync + 'static {
    /// The prime field: this field, or that of its components.
    type Prime: BaseField;
    /// The neutral element of addition.
    const ZERO: Self;
    /// The neutral element of multiplication.
    const ONE: Self;
    fn add(&self, other: &Self) -> Self;
    fn sub(&self, other: &Self) -> Self;
    /// `-self` if `wanted`, otherwise `self`. There is no branch that depends on `wanted`.
    fn negated_if(&self, wanted: bool) -> Self;
    /// Sets `self` to the product of `a` and `b`. Returning the product instead would move it, and
    /// a move has to wait for the memory that was just written.
    fn set_product(&mut self, a: &Self, b: &Self);
    /// Sets `self` to the square of `a`.
    fn set_square(&mut self, a: &Self);
    /// Multiplies `self` by `other`.
    fn mul_assign(&mut self, other: &Self);
    /// The product of the element and its conjugate, which is zero only for zero. In the base
    /// field, the element itself.
    fn norm(&self) -> Self::Prime;
    /// Sets `self` to `a / b`. `reciprocal` is the inverse of the norm of `b`.
    fn set_div(&mut self, a: &Self, b: &Self, reciprocal: &Self::Prime);
    /// The inverse, or zero for zero. The running time depends on the element.
    fn invert(&self) -> Self;
    fn is_zero(&self) -> bool;

    #[inline]
    fn neg(&self) -> Self {
        self.negated_if(true)
    }

    #[inline]
    fn mul(&self, other: &Self) -> Self {
        let mut out = Self::ZERO;
        out.set_product(self, other);
        out
    }

    #[inline]
    fn square(&self) -> Self {
        let mut out = Self::ZERO;
        out.set_square(self);
        out
    }
}

/// A field whose elements have `K` components in the prime field.
pub trait Components<const K: usize>: BaseField {
    fn components(&self) -> [&Self::Prime; K];
    fn from_components(components: [Self::Prime; K]) -> Self;
}

/// A prime field of 254 or 255 bits, of which vector instructions compute eight elements at a time.
pub trait SimdPrimeField: BaseField<Prime = Self> {
    const MODULUS: [u64; 4];
    /// The Montgomery form.
    fn words(&self) -> [u64; 4];
    /// The reverse of [`Self::words`]. The number must be below the modulus.
    fn from_words(words: [u64; 4]) -> Self;

    /// Half of the element.
    #[inline]
    fn halved(&self) -> Self {
        let words = self.words();
        let odd = mask(words[0] & 1 == 1);
        let [a, b, c, d] = sum(&words, &Self::MODULUS.map(|word| word & odd));
        Self::from_words([a >> 1 | b << 63, b >> 1 | c << 63, c >> 1 | d << 63, d >> 1])
    }
}

/// `a - b` modulo 2^(64 N), and whether the true difference is negative.
#[inline]
pub fn difference<const N: usize>(a: &[u64; N], b: &[u64; N]) -> ([u64; N], bool) {
    let mut words = *a;
    let mut borrow = false;
    for (word, b) in words.iter_mut().zip(b) {
        (*word, borrow) = word.borrowing_sub(*b, borrow);
    }
    (words, borrow)
}

/// `a + b` modulo 2^(64 N).
#[inline]
pub fn sum<const N: usize>(a: &[u64; N], b: &[u64; N]) -> [u64; N] {
    let mut words = *a;
    let mut carry = false;
    for (word, b) in words.iter_mut().zip(b) {
        (*word, carry) = word.carrying_add(*b, carry);
    }
    words
}

/// All ones for true.
#[inline]
pub(crate) fn mask(is_set: bool) -> u64 {
    u64::from(is_set).wrapping_neg()
}

/// `a` if `takes_a`, otherwise `b`.
#[inline]
pub(crate) fn select<const N: usize>(takes_a: bool, a: &[u64; N], b: &[u64; N]) -> [u64; N] {
    let mask = mask(takes_a);
    std::array::from_fn(|i| a[i] & mask | b[i] & !mask)
}

#[cfg(test)]
mod tests;
