//! The steps of a [product](super::product).
//!
//! A *term* is a product of two limbs, at most 2^(B + 51) in magnitude. A multiply-add with a large
//! constant rounds it to its upper half, and a second one gives the lower half. The bits of both
//! are added to 2 L sums as integers. The start values of the sums cancel the exponents.
//!
//! Every index is a constant after inlining, so the sums are registers.

use super::Half;
use super::arch::Quad;
use super::constants::{Begin, Constants, folded};
use super::vector::Vector;

/// An unfinished product of `N` factors, which are called a, b, c and d. In a square, b is a.
pub(super) struct Sums<'a, V, const N: usize, const L: usize> {
    sums: [[V; L]; 2],
    /// The lower bits of the finished sums. All but the first are multiplied by `DIGIT_SCALE`.
    digits: [V; L],
    quotients: [V; 2],
    /// The current row: a number, the limbs to multiply it by, and the sum of its first term.
    row: (V, Limbs<'a, L>, usize),
    factors: [&'a [Half<L>]; N],
    /// The limbs of the folds, or of a fixed factor.
    rows: &'a [Half<L>],
    begin: &'a Begin<L>,
    constants: &'a Constants<L>,
}

#[derive(Clone, Copy)]
enum Limbs<'a, const L: usize> {
    Factor(&'a [Half<L>]),
    /// The same in all lanes.
    Constant(&'a Half<L>),
}

impl<'a, V: Vector, const N: usize, const L: usize> Sums<'a, V, N, L> {
    #[inline(always)]
    pub(super) fn new(
        factors: [&'a [Half<L>]; N],
        rows: &'a [Half<L>],
        begin: &'a Begin<L>,
        constants: &'a Constants<L>,
    ) -> Self {
        let unset = V::constant(&begin[0][0]);
        let sums = [[unset; L]; 2];
        let digits = [unset; L];
        let quotients = [unset; 2];
        let row = (unset, Limbs::Factor(&[]), 0);
        Sums { sums, digits, quotients, row, factors, rows, begin, constants }
    }

    #[inline(always)]
    fn sum(&mut self, i: usize) -> &mut V {
        &mut self.sums[i / L][i % L]
    }

    /// Gives sum i its start value.
    #[inline(always)]
    pub(super) fn begin(&mut self, i: usize) {
        *self.sum(i) = V::constant(&self.begin[i / L][i % L]);
    }

    #[inline(always)]
    fn add_bits(&mut self, i: usize, bits: V) {
        *self.sum(i) = self.sum(i).add_bits(bits).pinned();
    }

    /// The upper half of `a · b` plus `SHIFT_HIGH`, and the lower half plus the rest of `shifts`.
    #[inline(always)]
    fn split(&self, a: V, b: V, shifts: &Quad) -> (V, V) {
        let high = a.mul_add(b, V::constant(&self.constants.shift_high));
        (high, a.mul_add(b, V::constant(shifts).sub(high)))
    }

    /// Adds the current row's term for sum i. Its upper half goes to the next sum.
    #[inline(always)]
    pub(super) fn term(&mut self, i: usize) {
        let (number, limbs, first) = self.row;
        let limb = match limbs {
            Limbs::Factor(halves) => V::load(halves, i - first),
            Limbs::Constant(limbs) => V::constant(&limbs[i - first]),
        };
        let (high, low) = self.split(number, limb, &self.constants.shifts);
        let above = self.sum(i + 1).add_bits(high);
        // Within a row, the next term pins that sum anyway.
        let is_pinned = V::PINS_ARE_FREE || i - first == L - 1;
        *self.sum(i + 1) = if is_pinned { above.pinned() } else { above };
        self.add_bits(i, low);
    }

    /// Adds the only term of sum 0. Its lower half is the digit.
    #[inline(always)]
    pub(super) fn lowest(&mut self) {
        let a = V::load(self.factors[0], 0);
        let b = V::load(self.factors[1 % N], 0);
        let (high, low) = self.split(a, b, &self.constants.shift_high);
        self.begin(1);
        self.add_bits(1, high);
        self.digits[0] = low.pinned();
    }

    /// Selects a row: limb i of a, times b.
    #[inline(always)]
    pub(super) fn ab(&mut self, i: usize) {
        self.row = (V::load(self.factors[0], i), Limbs::Factor(self.factors[1 % N]), i);
    }

    /// Limb i of c, times d.
    #[inline(always)]
    pub(super) fn cd(&mut self, i: usize) {
        self.row = (V::load(self.factors[2], i), Limbs::Factor(self.factors[3]), i);
    }

    /// Twice [`Self::ab`].
    #[inline(always)]
    pub(super) fn twice(&mut self, i: usize) {
        self.ab(i);
        self.row.0 = self.row.0.add(self.row.0);
    }

    /// Limb i of a, times its row of a fixed factor.
    #[inline(always)]
    pub(super) fn fixed(&mut self, i: usize) {
        self.row = (V::load(self.factors[0], i), Limbs::Constant(&self.rows[i]), folded(L));
    }

    /// Digit i, times what it weighs in the first sum that is not folded.
    #[inline(always)]
    pub(super) fn fold(&mut self, i: usize) {
        self.row = (self.digits[i], Limbs::Constant(&self.rows[i]), folded(L));
    }

    /// The multiple of p that makes sum i zero.
    #[inline(always)]
    pub(super) fn multiple(&mut self, i: usize) {
        self.row = (self.quotients[i - folded(L)], Limbs::Constant(&self.constants.p), i);
    }

    /// Selects [`Self::multiple`] and adds its first term, whose lower half cancels the digit.
    #[inline(always)]
    pub(super) fn cancel(&mut self, i: usize) {
        let Constants { scaled_p, unscale, shift_high, .. } = self.constants;
        self.multiple(i);
        let sum = self.row.0.mul_cancel::<L>(V::constant(scaled_p), self.digits[i]);
        self.add_bits(i + 1, sum.mul_add(V::constant(unscale), V::constant(shift_high)));
    }

    /// Finishes sum i: keeps its digit, and adds its carry to the next sum.
    #[inline(always)]
    pub(super) fn take(&mut self, i: usize) {
        let Constants { digit_mask, scaled_centre, .. } = self.constants;
        let digit = match i {
            0 => digit(self.sums[0][0], self.constants),
            _ => self.sum(i).and(V::constant(digit_mask)).sub(V::constant(scaled_centre)),
        };
        self.digits[i] = digit.pinned();
        let carry = self.sum(i).carry::<L>();
        self.add_bits(i + 1, carry);
    }

    /// Finishes sum i, and keeps the lower half of its digit times -1/p.
    #[inline(always)]
    pub(super) fn quotient(&mut self, i: usize) {
        let Constants { negated_inverse, shift_high, .. } = self.constants;
        self.take(i);
        let (_, low) = self.split(self.digits[i], V::constant(negated_inverse), shift_high);
        self.quotients[i - folded(L)] = low.pinned();
    }

    #[inline(always)]
    pub(super) fn upper(&self) -> [V; L] {
        self.sums[1]
    }
}

/// The lower bits of a finished sum, as a number with a sign.
#[inline(always)]
fn digit<V: Vector, const L: usize>(sum: V, constants: &Constants<L>) -> V {
    let bits = sum.and(V::constant(&constants.digit_mask));
    bits.mul_add(V::constant(&constants.unscale), V::constant(&constants.negated_centre))
}

/// Turns the upper sums into normalised limbs.
#[inline(always)]
pub(super) fn normalised<V: Vector, const L: usize>(
    mut sums: [V; L],
    constants: &Constants<L>,
) -> [V; L] {
    for i in 0..L - 1 {
        sums[i + 1] = sums[i + 1].add_bits(sums[i].carry::<L>());
        sums[i] = digit(sums[i], constants);
    }
    sums[L - 1] = sums[L - 1].sub(V::constant(&constants.shift_low));
    sums
}
