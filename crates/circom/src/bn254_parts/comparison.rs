//! Recognises `AliasCheck` and `Sign`, by the constant that their `CompConstant` compares with.
//!
//! That template has 127 steps in consecutive rows, one for each pair of bits. The product of step
//! `i` has the factor `2^128 - 2^i` if bit `2i` of the constant is 0, and otherwise `2^i`. The rows
//! that follow split the sum of the steps into 135 bits, one of which is the result.
//!
//! The `AliasCheck` of circomlib 3 has the same steps. It differs only in a product after them,
//! for the 255th bit. That product vanishes if this bit is constant, so its absence is not enough.

use super::Bn254Part;
use super::row::Row;
use super::scalar::{Field, Scalar};
use crate::Curve;

const STEPS: u32 = 127;
const SUM_BITS: u32 = 135;
/// With `--O0`, so many linear rows lie between the steps and the bits of their sum.
const LINEAR_ROWS: u64 = 3;
/// The optimiser can put a long sum in the place of a bit, which hides that step.
const HIDDEN_STEPS_MAX: u32 = 3;

/// Follows the rows of a circuit.
pub(super) struct Comparisons {
    /// [`Steps::zeros`] of the two templates.
    of_alias_check: u128,
    of_sign: u128,
    steps: Steps,
    /// Set after the steps of an `AliasCheck`.
    bits: Option<Bits>,
}

#[derive(Default)]
struct Steps {
    /// The row of the last step, as the steps so far predict it.
    last_row: u64,
    has_last: bool,
    /// The steps at which the constant has a 0.
    zeros: u128,
}

/// The rows that say that a wire is a bit.
struct Bits {
    /// The row after the steps.
    begin: u64,
    /// How many linear rows come first.
    skipped: u64,
    count: u32,
    last_wire: Option<u32>,
}

impl Comparisons {
    pub(super) fn new(field: &Field) -> Self {
        let minus_one = |field: &Field| field.negative([1, 0, 0, 0]);
        Self {
            of_alias_check: zeros_of(minus_one(field), 0),
            of_sign: zeros_of(minus_one(&Field::of(Curve::Bn254)), 1),
            steps: Steps::default(),
            bits: None,
        }
    }

    /// Returns the part that has ended before this row.
    pub(super) fn take(&mut self, row: &Row) -> Option<Bn254Part> {
        if row.is_linear() {
            return None;
        }
        let mut found = None;
        if self.steps.zeros != 0 && row.number > self.steps.last_row {
            found = self.end_steps();
        }
        if self.bits.as_mut().is_some_and(|bits| !bits.continue_with(row)) {
            found = self.end_bits();
        }
        self.steps.take(row);
        found
    }

    /// Returns the part that ends with the file.
    pub(super) fn finish(mut self) -> Option<Bn254Part> {
        self.end_bits().or_else(|| self.end_steps())
    }

    fn end_steps(&mut self) -> Option<Bn254Part> {
        let Steps { last_row, has_last, zeros } = std::mem::take(&mut self.steps);
        let is_near = |known: u128| (zeros ^ known).count_ones() <= HIDDEN_STEPS_MAX;
        // Without its last step, the bits would be counted from the wrong row.
        if has_last && is_near(self.of_alias_check) {
            self.bits = Some(Bits { begin: last_row + 1, skipped: 0, count: 0, last_wire: None });
        }
        is_near(self.of_sign).then_some(Bn254Part::Sign)
    }

    /// `--O0` keeps every product, so all bits must follow. Otherwise the result must be missing
    /// from them, because the 254 bits alone have forced it to 0.
    fn end_bits(&mut self) -> Option<Bn254Part> {
        let Bits { skipped, count, .. } = self.bits.take()?;
        let has_254_bits = [(LINEAR_ROWS, SUM_BITS), (0, SUM_BITS - 1)].contains(&(skipped, count));
        has_254_bits.then_some(Bn254Part::AliasCheck)
    }
}

impl Steps {
    fn take(&mut self, row: &Row) {
        // A step on two constant bits has no row, so the bits of the sum can begin earlier.
        self.has_last |= row.number == self.last_row && !is_bit(row);
        let Some(factor) = row.a.monomial().map(|term| term.size) else { return };
        let step = factor.trailing_zeros();
        if step >= STEPS || !factor.wrapping_neg().is_power_of_two() {
            return;
        }
        let last_row = row.number + u64::from(STEPS - 1 - step);
        if last_row != self.last_row {
            *self = Self { last_row, ..Self::default() };
        }
        self.zeros |= 1 << step;
    }
}

impl Bits {
    /// Whether the row is about the next bit. Their wires have consecutive numbers.
    fn continue_with(&mut self, row: &Row) -> bool {
        if self.count == 0 {
            self.skipped = row.number - self.begin;
        }
        let is_next_row = row.number == self.begin + self.skipped + u64::from(self.count);
        let is_next_wire = row.b.only_term().is_none_or(|term| {
            self.last_wire.replace(term.wire).is_none_or(|last| last == term.wire - 1)
        });
        let continues = is_next_row && is_next_wire && is_bit(row) && self.count <= SUM_BITS;
        self.count += u32::from(continues);
        continues
    }
}

/// Whether the row is `(x - 1) · x = 0`, for a wire or for the long sum that replaces one.
fn is_bit(Row { a, b, .. }: &Row) -> bool {
    match a.only_term().zip(b.monomial()) {
        Some((first, second)) => first.wire == second.wire && a.has_constant,
        None => a.terms > STEPS && a.terms == b.terms,
    }
}

/// [`Steps::zeros`] for the constant `number >> shift`.
fn zeros_of(number: Scalar, shift: u32) -> u128 {
    let is_zero = |bit: u32| number[bit as usize / 64] >> (bit % 64) & 1 == 0;
    (0..STEPS).map(|step| u128::from(is_zero(2 * step + shift)) << step).sum()
}
