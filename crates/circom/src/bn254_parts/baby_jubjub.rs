//! Recognises the equations of Baby Jubjub.
//!
//! Its constants are so small that other circuits can have them, for example in a table, or to
//! compute on this curve with big integers. So only whole equations count.

use super::row::{Row, SmallTerm};

/// The curve is `A·x² + y² = 1 + D·x²·y²`.
pub(super) const A: u32 = 168_700;
pub(super) const D: u32 = 168_696;
/// In Montgomery's form, it is `v² = u³ + MONTGOMERY_A·u² + u`.
const MONTGOMERY_A: u32 = 168_698;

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
