//! The number-theoretic transform (NTT, or FFT), and the operations on polynomials that use it.
//!
//! `portable` and `vector` each have an `ntt`, from coefficients to evaluations, and its inverse
//! `intt`. [`Domain`] offers whole sequences of them, so that the values stay in the kernel's
//! representation in between.
//!
//! The domain is the n-th roots of unity, where n is a power of two. Its coset ψ·⟨ψ²⟩ consists of
//! the odd powers of a 2n-th root of unity ψ. [`Domain`] takes evaluations in natural order, and
//! returns them in bit-reversed order. Coefficients are always in natural order.
//!
//! # The tree
//!
//! Both directions walk a binary tree (Bernstein, "Multidigit multiplication for mathematicians",
//! 2001, section 2). Node k stands for X^m − t², where t is its twiddle factor. Its children 2k and
//! 2k + 1 stand for the factors X^(m/2) − t and X^(m/2) + t. The tree of X^n − 1 has its root at
//! node 0, and that of X^n + 1 at node 1. [`Twiddles`] serves both.
//!
//! The NTT goes down the tree with Cooley–Tukey butterflies: (x, y) becomes (x + t y, x − t y). The
//! inverse goes up with Gentleman–Sande butterflies: (x, y) becomes (x + y, (x − y) / t). It leaves
//! a factor of n. The tree of X^n + 1 gives the coset NTT, with no extra product by powers of ψ.

mod portable;
mod twiddles;
mod vector;

use std::ops::{Add, AddAssign, Mul, MulAssign, Sub};

use self::portable::Portable;
use self::vector::Vectorised;
use crate::Instructions;
use crate::field::{Integer, SimdPrimeField, narrow};
use crate::kernels::with_kernel;
use crate::wiped::Wiped;

pub use self::twiddles::{Twiddles, bit_reverse};

/// The root of the tree of X^n − 1.
pub const CYCLIC: usize = 0;
/// The root of the tree of X^n + 1.
pub const NEGACYCLIC: usize = 1;

/// The scalars of a curve.
pub trait Scalar:
    Copy
    + Send
    + Sync
    + Add<Output = Self>
    + Sub<Output = Self>
    + Mul<Output = Self>
    + AddAssign
    + MulAssign
    + 'static
{
    /// Largest base-2 logarithm of a domain's size. The field must have 2n-th roots of unity.
    const LOG_SIZE_MAX: u32;
    const ZERO: Self;
    const ONE: Self;
    /// The field as the vector instructions know it. It has the same Montgomery form.
    type Prime: SimdPrimeField + From<u64>;

    /// 1/2.
    fn half() -> Self;
    /// A primitive root of unity of order 2^(log + 1).
    fn psi(log: u32) -> Self;
    /// The Montgomery form.
    fn words(&self) -> [u64; 4];
    /// The same scalar in the library of the NTTs.
    fn from_prime(scalar: Self::Prime) -> Self;
    /// A scalar as an integer below r.
    fn integer(&self) -> Integer;
    /// The fastest NTTs of this size. It is not generic, so that only this crate compiles them.
    fn backend(size: usize, instructions: Instructions) -> Box<dyn NttBackend<Self>>;

    /// The product. In WebAssembly, it is faster than the operator of arkworks.
    #[inline(always)]
    fn times(self, other: Self) -> Self {
        self * other
    }
}

/// The evaluations of three polynomials on the domain.
pub struct Evaluations<F: Copy = blstrs::Scalar> {
    pub a: Wiped<F>,
    pub b: Wiped<F>,
    pub c: Wiped<F>,
}

/// The NTTs of a domain, with their tables.
pub trait NttBackend<F: Scalar>: Send + Sync {
    /// Size of the tables in bytes.
    fn bytes(&self) -> u64;
    /// See [`Domain::quotient_numerator_on_coset`].
    fn quotient_numerator_on_coset(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer>;
    /// See [`Domain::product_derivative`].
    fn product_derivative(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer>;
    /// See [`Domain::quotient`].
    fn quotient(&self, evaluations: Evaluations<F>) -> Wiped<Integer>;
    /// See [`Domain::derivative`].
    fn derivative(&self, values: &[F]) -> Wiped<F>;
    /// See [`Domain::coset_extension`].
    fn coset_extension(&self, values: &[F]) -> Wiped<F>;
}

/// A domain of n-th roots of unity, with the tables of its NTTs.
pub struct Domain<F: Scalar> {
    size: usize,
    backend: Box<dyn NttBackend<F>>,
}

/// Final factors of the two results. They remove the factor n that each NTT from values to
/// coefficients leaves, and divide by 2 as in [`Domain::quotient`].
struct Scales<F> {
    /// 1 / 2n, for c.
    c: F,
    /// 1 / 2n³, for the product.
    product: F,
}

impl<F: Scalar> Domain<F> {
    /// The smallest domain with at least `rows` elements. Returns `None` if the field has no domain
    /// of that size.
    pub fn for_rows(rows: usize, instructions: Instructions) -> Option<Self> {
        let size =
            rows.checked_next_power_of_two().filter(|size| size.ilog2() <= F::LOG_SIZE_MAX)?;

        Some(Domain { size, backend: F::backend(size, instructions) })
    }

    /// Number of elements.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Size of the tables in bytes.
    pub fn bytes(&self) -> u64 {
        self.backend.bytes()
    }

    /// Upper bound of the memory that [`Self::quotient`] takes, in bytes. It includes the
    /// evaluations.
    pub fn quotient_bytes_max(&self) -> u64 {
        // a, b and c as scalars of 32 bytes and again as vectors of 40 bytes, then the
        // coefficients.
        (3 * 32 + 3 * 40 + 32) * self.size as u64
    }

    /// Returns the evaluations of a·b − c on the coset as integers. The one at position p belongs
    /// to ψ^(2e + 1), where e is the [`bit_reverse`] of p. The factors are the evaluations of a and
    /// b on the domain, where c is a·b.
    pub fn quotient_numerator_on_coset(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer> {
        self.backend.quotient_numerator_on_coset(factors)
    }

    /// Returns the values of Da·b + a·Db on the n-th roots of unity as integers, in the order of
    /// the leaves. D is [`Self::derivative`].
    pub fn product_derivative(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer> {
        self.backend.product_derivative(factors)
    }

    /// Returns the n − 1 coefficients of h = (a·b − c) / (X^n − 1) as integers. The caller has
    /// checked that c = a·b on the domain.
    ///
    /// Write `a·b = low + X^n · h`, where both parts have a degree below n. Modulo X^n − 1 this is
    /// `low + h`, which is c. Modulo X^n + 1 it is `low − h`. So h = (c − (a·b mod X^n + 1)) / 2,
    /// which takes six NTTs instead of seven, and no division.
    pub fn quotient(&self, evaluations: Evaluations<F>) -> Wiped<Integer> {
        self.backend.quotient(evaluations)
    }

    /// Takes the values of a polynomial p on the n-th roots of unity, and returns those of
    /// n·X·p'(X) in bit-reversed order.
    pub fn derivative(&self, values: &[F]) -> Wiped<F> {
        self.backend.derivative(values)
    }

    /// Takes the values of a polynomial on the n-th roots of unity, and returns n times those on
    /// the odd powers of ψ, in bit-reversed order.
    pub fn coset_extension(&self, values: &[F]) -> Wiped<F> {
        self.backend.coset_extension(values)
    }
}

impl<F: Scalar> Scales<F> {
    fn new(log: u32) -> Self {
        let half = F::half();
        let inverse = (0..log).fold(F::ONE, |power, _| power.times(half));
        let c = half.times(inverse);
        Scales { c, product: c.times(inverse).times(inverse) }
    }
}

fn backend<F: Scalar>(size: usize, instructions: Instructions) -> Box<dyn NttBackend<F>> {
    let instructions = if size < vector::SIZE_MIN { Instructions::Portable } else { instructions };
    with_kernel!(F::Prime, instructions, |simd, _| Box::new(Vectorised::new::<F>(size, simd)) as _)
        .unwrap_or_else(|| Portable::boxed(size))
}

impl Scalar for blstrs::Scalar {
    const LOG_SIZE_MAX: u32 = <Self as ff::PrimeField>::S - 1;
    const ZERO: Self = <Self as ff::Field>::ZERO;
    const ONE: Self = <Self as ff::Field>::ONE;
    type Prime = ark_bls12_381::Fr;

    fn half() -> Self {
        <Self as ff::PrimeField>::TWO_INV
    }

    fn psi(log: u32) -> Self {
        let root = <Self as ff::PrimeField>::ROOT_OF_UNITY;
        (log..Self::LOG_SIZE_MAX).fold(root, |root, _| root.times(root))
    }

    #[inline]
    fn words(&self) -> [u64; 4] {
        blst::blst_fr::from(*self).l
    }

    #[inline]
    fn from_prime(scalar: Self::Prime) -> Self {
        blst::blst_fr { l: scalar.words() }.into()
    }

    #[inline]
    fn integer(&self) -> Integer {
        let mut words = [0; 4];
        for (word, bytes) in words.iter_mut().zip(self.to_bytes_le().as_chunks::<8>().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        words
    }

    #[inline(never)]
    fn backend(size: usize, instructions: Instructions) -> Box<dyn NttBackend<Self>> {
        backend(size, instructions)
    }
}

impl Scalar for ark_bn254::Fr {
    const LOG_SIZE_MAX: u32 = <Self as ark_ff::FftField>::TWO_ADICITY - 1;
    const ZERO: Self = <Self as ark_ff::AdditiveGroup>::ZERO;
    const ONE: Self = <Self as ark_ff::Field>::ONE;
    type Prime = Self;

    fn half() -> Self {
        <Self as Scalar>::ONE.halved()
    }

    fn psi(log: u32) -> Self {
        let root = <Self as ark_ff::FftField>::TWO_ADIC_ROOT_OF_UNITY;
        (log..Self::LOG_SIZE_MAX).fold(root, |root, _| root.times(root))
    }

    #[inline]
    fn words(&self) -> [u64; 4] {
        self.0.0
    }

    #[inline]
    fn from_prime(scalar: Self) -> Self {
        scalar
    }

    #[inline]
    fn integer(&self) -> Integer {
        match narrow::IS_USED {
            true => self.times(Self::from_words([1, 0, 0, 0])).0.0,
            false => ark_ff::PrimeField::into_bigint(*self).0,
        }
    }

    #[inline(always)]
    fn times(self, other: Self) -> Self {
        if narrow::IS_USED { narrow::product(&self, &other) } else { self * other }
    }

    #[inline(never)]
    fn backend(size: usize, instructions: Instructions) -> Box<dyn NttBackend<Self>> {
        backend(size, instructions)
    }
}

#[cfg(test)]
mod tests;
