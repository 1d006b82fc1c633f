//! Computes the weighted sum of buckets, Σ m B_m. Bucket m holds the points whose digit is m.
//!
//! With m = h 2^k + l, the sum is `2^k Σ h R_h + Σ l C_l`. R_h is the sum of the row of buckets
//! with the same h, and C_l that of the column with the same l. Rows and columns are summed as
//! groups, which takes two batched additions for each bucket. Only the weighted sums of rows and of
//! columns need projective additions in sequence. The number of rows and of columns is about the
//! square root of the number of buckets.

use super::adder::{Adder, Operand};
use super::buckets::Sorted;
use super::fill::sum_buckets;
use super::sum::Workspaces;
use crate::curve::{Curve, Xyzz};
use crate::wiped::Wiped;

/// Number of rows and columns that have a weight, in a set of buckets.
pub(super) fn groups(buckets_per_set: usize) -> usize {
    let (rows, columns, _) = shape(buckets_per_set);
    rows + columns - 1
}

/// The number of rows (counted from 1), the number of columns (counted from 0), and the base-2
/// logarithm of the latter. Column 0 has weight 0.
fn shape(buckets_per_set: usize) -> (usize, usize, u32) {
    let low_bits = buckets_per_set.ilog2().div_ceil(2);
    (buckets_per_set >> low_bits, 1 << low_bits, low_bits)
}

/// The weighted sum of each set of buckets, in order.
pub(super) fn weighted_sums<C: Curve, A: Adder<C>>(
    adder: A,
    workspaces: &Workspaces<C, A>,
    buckets: &[A::Point],
    buckets_per_set: usize,
) -> Wiped<Xyzz<C::Field>> {
    let (rows, columns, low_bits) = shape(buckets_per_set);
    let sets = buckets.len() / buckets_per_set;
    // Which buckets are empty, and the sums of the others, reveal information about the scalars.
    let mut operands = Wiped::with_capacity(Operand::default(), 2 * buckets.len());
    let mut counts = Wiped::with_capacity(0u32, sets * groups(buckets_per_set));
    // Read column by column, the buckets would evict each other from the cache.
    let is_filled = Wiped::of(buckets.iter().map(|sum| !A::is_infinity(sum)).collect(), false);
    for set in 0..sets {
        // Magnitudes run from 1 to the number of buckets. Row 0 and column 0 have weight 0.
        let mut group = |magnitudes: &mut dyn Iterator<Item = usize>| {
            let before = operands.len();
            for magnitude in
                magnitudes.filter(|magnitude| (1..=buckets_per_set).contains(magnitude))
            {
                let bucket = set * buckets_per_set + magnitude - 1;
                if is_filled[bucket] {
                    operands.push(Operand::new(bucket as u32, false));
                }
            }
            counts.push((operands.len() - before) as u32);
        };
        (1..=rows).for_each(|row| group(&mut (row * columns..(row + 1) * columns)));
        (1..columns).for_each(|column| group(&mut (0..rows).map(|row| row * columns + column)));
    }
    let sums = sum_buckets(adder, buckets, &Sorted { operands, counts }, workspaces);
    let mut weighted = Wiped::with_capacity(Xyzz::INFINITY, sets);
    for sums in sums.chunks(groups(buckets_per_set)) {
        let (rows, columns) = sums.split_at(rows);
        let mut of_rows = ascending::<C, A>(rows);
        (0..low_bits).for_each(|_| of_rows = of_rows.double());
        weighted.push(of_rows.add(&ascending::<C, A>(columns)));
    }
    weighted
}

/// `1 S_1 + 2 S_2 + …`, computed with running sums.
fn ascending<C: Curve, A: Adder<C>>(sums: &[A::Point]) -> Xyzz<C::Field> {
    let mut running = Xyzz::INFINITY;
    let mut total = Xyzz::INFINITY;
    for sum in sums.iter().rev() {
        if !A::is_infinity(sum) {
            running = running.add(&Xyzz::from_affine(&A::unpack(sum)));
        }
        total = total.add(&running);
    }
    total
}
