//! The factors of the vectorised NTTs.

use crate::field::{BaseField, SimdPrimeField};
use crate::ntt::twiddles::{bit_reverse, mirror};
use crate::ntt::{Scalar, Scales};
use crate::pool::prelude::*;
use crate::prefetch::prefetch_at;
use crate::simd::Lazy;
use crate::simd::packed::Packed;

pub(super) struct Tables<S: Lazy> {
    /// t of all nodes in both trees.
    roots: Vec<S::Element>,
    minus_one: S::Element,
    /// The factors for the coefficients of c and of the product.
    pub(super) scales: [S::Element; 2],
    /// The factors for the values of c and of the product on the odd powers of ψ. There, c comes
    /// from a product, too.
    pub(super) odd_scales: [S::Element; 2],
    /// The factor that turns a product of two values into an integer.
    pub(super) from_product: S::Element,
}

/// The factors of a node of 64 values and of the nodes below it, for one direction.
pub(super) struct Leaf<'a, S: Lazy, const IS_INVERSE: bool> {
    pub(super) tables: &'a Tables<S>,
    pub(super) node: usize,
}

impl<S: Lazy> Tables<S> {
    pub(super) fn new<F>(log: u32) -> Self
    where
        F: Scalar,
        S::Element: Packed<Field = F::Prime>,
    {
        let prime = |scalar: F| F::Prime::from_words(scalar.words());
        // Scalars are numbers here, so the coefficients of c carry the factor 2^256 from their
        // Montgomery form. Those of the product carry 2^512 / R, because multiplying divides by R.
        // These factors cancel all that.
        let from_c = F::Prime::from_words([1, 0, 0, 0]);
        let from_product = (0..S::RADIX_BITS).fold(from_c.square(), |power, _| power.add(&power));
        let factor = |scale: F, from: &F::Prime| S::Element::pack(&prime(scale).mul(from));
        let scales = Scales::<F>::new(log);
        let inverse = scales.c + scales.c;
        // The exponent of a node is the sum of the exponents of its lower and its upper bits.
        let low_bits = log / 2;
        let from_bits = |bits: u32, base: F| {
            let powers: Vec<F> =
                std::iter::successors(Some(F::ONE), |power| Some(power.times(base)))
                    .take(1 << bits)
                    .collect();
            (0..1 << bits).map(|node| powers[bit_reverse(node, bits)]).collect::<Vec<F>>()
        };
        let low = from_bits(low_bits, F::psi(low_bits));
        let high = from_bits(log - low_bits, F::psi(log));
        let root = |node: usize| low[node % low.len()].times(high[node >> low_bits]);
        let nodes = (0..1usize << log).into_par_iter().with_min_len(1 << 10);
        Tables {
            roots: nodes.map(|node| S::Element::pack(&prime(root(node)))).collect(),
            minus_one: S::Element::pack(&prime(F::ZERO - F::ONE)),
            scales: [factor(scales.c, &from_c), factor(F::ZERO - scales.product, &from_product)],
            odd_scales: [F::ZERO - inverse, inverse.times(inverse)]
                .map(|value| factor(value, &from_product)),
            from_product: factor(F::ONE, &from_product),
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        size_of_val(&*self.roots) as u64
    }

    /// Number of blocks in a polynomial.
    pub(super) fn blocks(&self) -> usize {
        self.roots.len() / 8
    }

    /// t of a node.
    #[inline(always)]
    pub(super) fn twiddle(&self, node: usize) -> &S::Element {
        &self.roots[node]
    }

    /// −1/t of a node.
    #[inline(always)]
    pub(super) fn inverse_twiddle(&self, node: usize) -> &S::Element {
        mirror(node).map_or(&self.minus_one, |node| &self.roots[node])
    }
}

impl<S: Lazy, const IS_INVERSE: bool> Leaf<'_, S, IS_INVERSE> {
    #[inline(always)]
    fn factor(&self, node: usize) -> &S::Element {
        if IS_INVERSE { self.tables.inverse_twiddle(node) } else { self.tables.twiddle(node) }
    }

    /// Prefetches the factors of the next leaf. They are in six places of a large table.
    #[inline(always)]
    pub(super) fn prefetch_next(&self) {
        let next = if IS_INVERSE { mirror(self.node + 1).unwrap_or(0) } else { self.node + 1 };
        for layers in 0..6 {
            // A cache line has two factors.
            for node in (next << layers..(next + 1) << layers).step_by(2) {
                prefetch_at(&self.tables.roots, node);
            }
        }
    }

    /// In every lane, the factor of a descendant that is up to two layers below the leaf's node.
    #[inline(always)]
    pub(super) fn node(&self, simd: S, layers: u32, descendant: usize) -> S::Lanes {
        simd.splat(self.factor((self.node << layers) + descendant))
    }

    /// Each lane belongs to one node of eight values, and has the factor of a descendant that is up
    /// to two layers below that node.
    #[inline(always)]
    pub(super) fn lanes(&self, simd: S, layers: u32, descendant: usize) -> S::Lanes {
        let node = |lane: usize| ((8 * self.node + lane) << layers) + descendant;
        let mut factors = [&self.tables.minus_one; 8];
        for (lane, factor) in factors.iter_mut().enumerate() {
            *factor = self.factor(node(lane));
        }
        simd.gather(factors)
    }
}
