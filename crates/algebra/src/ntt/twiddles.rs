//! The twiddle factors: the t of every node in the tree. The same table gives −1/t.

use super::Scalar;

/// The t of the nodes in the trees of X^n − 1 and X^n + 1, where n = 2^log.
pub struct Twiddles<F>(Vec<F>);

impl<F: Scalar> Twiddles<F> {
    pub fn new(log: u32) -> Self {
        let psi = F::psi(log);
        let mut roots = vec![F::ONE; 1 << log];
        let mut power = F::ONE;
        for e in 0..roots.len() {
            // Reversing bits is its own inverse, so this is the node whose exponent is e.
            roots[bit_reverse(e, log)] = power;
            power = power.times(psi);
        }
        Twiddles(roots)
    }

    pub(super) fn bytes(&self) -> u64 {
        32 * self.0.len() as u64
    }

    /// The t of a node.
    pub fn get(&self, node: usize) -> F {
        self.0[node]
    }

    /// −1/t of a node.
    pub fn negated_inverse(&self, node: usize) -> F {
        mirror(node).map_or(F::ZERO - F::ONE, |node| self.0[node])
    }
}

/// The node whose t is −1/t of this one: its mirror image in the layer. A layer consists of the
/// nodes m to 2m − 1. The exponents of a node and its mirror image add up to n, and ψ^n = −1, so
/// −1/ψ^e = ψ^(n − e). Node 0 has t = 1 and no mirror image.
#[inline]
pub(super) fn mirror(node: usize) -> Option<usize> {
    node.checked_ilog2().map(|layer| (3 << layer) - 1 - node)
}

/// The exponent e of t = ψ^e at a node, in a domain of 2^log elements. It is the bits of the node's
/// number reversed: the children of a node with t = ψ^e have √t = ψ^(e/2) and √−t = ψ^(e/2 + n/2).
#[inline]
pub fn bit_reverse(node: usize, log: u32) -> usize {
    if log == 0 { 0 } else { node.reverse_bits() >> (usize::BITS - log) }
}
