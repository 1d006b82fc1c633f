//! Recognises the equations and the long constants of Baby Jubjub.
//!
//! The equations' constants are so small that other circuits can have them, for example in a table,
//! or to compute on this curve with big integers. So only whole equations count.

use super::row::{Row, SmallTerm};
use super::scalar::{Field, Scalar};

/// The curve is `A·x² + y² = 1 + D·x²·y²`.
pub(super) const A: u32 = 168_700;
pub(super) const D: u32 = 168_696;
/// In Montgomery's form, it is `v² = u³ + MONTGOMERY_A·u² + u`.
const MONTGOMERY_A: u32 = 168_698;

/// Bits 64 to 127 of the subgroup's order, and of the coordinates of `BASE8`.
const LONG_CONSTANTS: [u64; 3] =
    [0xab3e_edb8_3920_ee0a, 0x2ab8_d801_0534_e0b6, 0xfce0_051f_b9e1_3377];

/// Whether this is a long constant. A comparison subtracts it from a high power of two, and may add
/// 1. That only inverts these bits.
#[inline]
pub(super) fn is_constant(field: &Field, value: Scalar) -> bool {
    let is_known = |bits: u64| LONG_CONSTANTS.contains(&bits) || LONG_CONSTANTS.contains(&!bits);
    is_known(value[1]) || is_known(field.negative(value)[1])
}

/// Whether a row's constant is a long one over a power of two. `--O2` divides by that when it
/// solves a sum of bits for one of them. This takes long, so only rows with such a sum are tried.
pub(super) fn is_scaled_constant(field: &Field, value: Scalar, row: &Row) -> bool {
    let multiples = std::iter::successors(Some(value), |value| Some(field.doubled(*value)));
    row.a.terms >= 250 && multiples.take(256).any(|value| is_constant(field, value))
}

/// Whether this row, which follows `before`, belongs to one of circomlib's templates.
pub(super) fn is_in(before: &Row, row: &Row) -> bool {
    adds_edwards_points(before, row) || checks_point(row) || adds_montgomery_points(row)
}

/// `BabyAdd` divides by `1 + D·t`, and then by `1 - D·t`.
fn adds_edwards_points(before: &Row, row: &Row) -> bool {
    let denominator = |row: &Row| {
        let term = row.a.only_term().filter(|term| term.size == D.into())?;
        let one = row.a.constant.filter(|constant| constant.size == 1)?;
        Some((term.wire, term.is_negative != one.is_negative))
    };
    let Some((wire, subtracts)) = denominator(row) else { return false };
    before.number + 1 == row.number && denominator(before) == Some((wire, !subtracts))
}

/// `BabyCheck` has `D·x² · y² = A·x² + y² - 1`.
fn checks_point(row: &Row) -> bool {
    let Some(term) = row.a.monomial().filter(|term| term.size == D.into()) else { return false };
    row.c.largest == Some(SmallTerm { size: A.into(), ..term })
        && row.c.constant.is_some_and(|constant| constant.size == 1)
}

/// `MontgomeryAdd` and `MontgomeryDouble` have `slope · slope = MONTGOMERY_A + u₁ + u₂ + u₃`.
fn adds_montgomery_points(row: &Row) -> bool {
    let is_square = |(a, b): (SmallTerm, SmallTerm)| a.wire == b.wire && a.size == b.size;
    row.c.constant.is_some_and(|constant| constant.size == MONTGOMERY_A.into())
        && row.c.terms >= 2
        && row.a.monomial().zip(row.b.monomial()).is_some_and(is_square)
}
