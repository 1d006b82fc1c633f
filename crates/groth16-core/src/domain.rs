//! The evaluation domain of a `.zkey`, mapped to the order of our NTTs.

use ark_ff::{Field, PrimeField};
use zkpnet_algebra::Instructions;
use zkpnet_algebra::field::{Integer, SimdPrimeField};
use zkpnet_algebra::ntt::{self, Scalar, bit_reverse};
use zkpnet_algebra::wiped::Wiped;

/// The n-th roots of unity, on which the rows of the constraints are, and the odd 2n-th roots. Both
/// are powers of the root that snarkjs uses. The NTTs may use another one, which changes the
/// order of the rows: each root of snarkjs is a fixed odd power of theirs.
pub struct Domain<V: Scalar> {
    ntt: ntt::Domain<V>,
    log: u32,
    /// The number g with ψ' = ψ^g, for the 2n-th roots ψ' of snarkjs and ψ of the NTTs.
    power: usize,
    /// 1/g modulo 2n.
    inverse: usize,
}

impl<V: Scalar<Prime: PrimeField>> Domain<V> {
    /// `size` is a power of two. Returns `None` if the field has no 2n-th roots of unity.
    pub fn new(size: usize, instructions: Instructions) -> Option<Self> {
        let ntt = ntt::Domain::for_rows(size, instructions)?;
        let log = size.ilog2();
        let root = V::Prime::from_words(V::psi(log).words());
        let power = logarithm(psi(log), root, log + 1);
        // Each step doubles the number of correct bits, of which an odd number has three.
        let inverse = (0..5).fold(power, |inverse, _| {
            inverse.wrapping_mul(2usize.wrapping_sub(power.wrapping_mul(inverse)))
        });
        Some(Self { ntt, log, power, inverse })
    }
}

impl<V: Scalar> Domain<V> {
    /// Bytes of the tables for each element.
    pub(crate) const TABLE_BYTES: u64 = 32;
    /// Upper bound of the memory that [`Self::quotient_numerator_on_coset`] or
    /// [`Self::product_derivative`] takes for each element, in bytes: three polynomials in vectors.
    pub(crate) const NTT_BYTES: u64 = 3 * 40;

    pub fn size(&self) -> usize {
        self.ntt.size()
    }

    /// The row whose value the NTTs expect at this place.
    pub(crate) fn row_at(&self, index: usize) -> usize {
        index.wrapping_mul(self.inverse) & (self.size() - 1)
    }

    /// The reverse of [`Self::row_at`].
    pub(crate) fn index_of_row(&self, row: usize) -> usize {
        row.wrapping_mul(self.power) & (self.size() - 1)
    }

    /// Where [`Self::derivative`] puts the value for a place. This is its own reverse.
    pub(crate) fn leaf_of(&self, index: usize) -> usize {
        bit_reverse(index, self.log)
    }

    /// The values of n·X·p'(X), from those of p.
    pub(crate) fn derivative(&self, values: &[V]) -> Wiped<V> {
        self.ntt.derivative(values)
    }

    /// n times the values of p at the odd roots, from those in the rows. See [`Self::index_of`].
    pub(crate) fn coset_extension(&self, values: &[V]) -> Wiped<V> {
        self.ntt.coset_extension(values)
    }

    /// The values of h·(X^n − 1) at the odd roots, from the values of n²·h in the rows.
    pub(crate) fn numerator_from_quotient(&self, mut h: Vec<V>) -> Wiped<V> {
        // X^n − 1 is −2 there, and extending multiplies by n.
        let factor =
            (0..3 * self.log).fold(V::ZERO - V::ONE - V::ONE, |product, _| product * V::half());
        h.iter_mut().for_each(|value| *value *= factor);
        self.ntt.coset_extension(&h)
    }

    /// Where [`Self::quotient_numerator_on_coset`] puts the value at the odd root with this number.
    pub(crate) fn index_of(&self, odd_root: usize) -> usize {
        // ψ'^(2i + 1) = ψ^(2e + 1).
        let odd = (2 * odd_root + 1).wrapping_mul(self.power) & (2 * self.size() - 1);
        bit_reverse(odd >> 1, self.log)
    }

    /// The values of a·b − c at the odd roots, from the rows' values of a and b.
    pub fn quotient_numerator_on_coset(&self, factors: [Wiped<V>; 2]) -> Wiped<Integer> {
        self.ntt.quotient_numerator_on_coset(factors)
    }

    /// The values of Da·b + a·Db in the rows, where D is [`Self::derivative`], in its order.
    pub(crate) fn product_derivative(&self, factors: [Wiped<V>; 2]) -> Wiped<Integer> {
        self.ntt.product_derivative(factors)
    }
}

/// The e below 2^bits with root^e = power, for a root of order 2^bits.
fn logarithm<F: Field>(power: F, root: F, bits: u32) -> usize {
    let mut found = 0;
    let mut rest = power;
    let mut factor = root.inverse().unwrap_or(F::ONE);
    for bit in 0..bits {
        // This is 1 if the lowest bit of what is left is 0, and −1 otherwise.
        if (bit + 1..bits).fold(rest, |rest, _| rest.square()) != F::ONE {
            found |= 1 << bit;
            rest *= factor;
        }
        factor = factor.square();
    }
    found
}

/// The root of unity of order 2n from which snarkjs derives all others: a power of the smallest
/// quadratic non-residue, which is 5 in both fields. `log` is that of n.
pub fn psi<F: PrimeField>(log: u32) -> F {
    let root = F::from(5u64).pow(F::TRACE);
    (log + 1..F::TWO_ADICITY).fold(root, |root, _| root.square())
}
