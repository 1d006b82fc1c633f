//! Multiplies each point of a list by its own scalar. An NTT over points spends its time here.
//!
//! A scalar is `split` into short parts that share their doublings. Their `digits` name the rows of
//! a table of the point's multiples. All points of a batch double and add in step, so the adder's
//! inversions serve all of them. Vector kernels use Jacobian coordinates in G1 instead.
//!
//! The time and the memory accesses depend on the digits, so the scalars must be public.

mod digits;
mod split;

pub(super) use self::digits::Digit;
pub(super) use self::split::Split;

use self::digits::{Base, ROTATIONS, WINDOWS_MAX};
use super::adder::{Adder, Operand, Pair};
use super::portable::Portable;
use crate::curve::{Affine, Curve};
use crate::field::Integer;
use crate::parallel;

/// An adder that may have a faster way than batches to double and add many times in a row.
pub(super) trait Multiplier<C: Curve>: Adder<C> {
    /// The best number of points to multiply together.
    const POINTS: usize = Self::BATCH;

    /// Computes one product for each place of `products`. `digits` has a row for each window of
    /// three bits, lowest first. Returns `false` if the products are left to the batches.
    fn multiply(
        self,
        _rows: &[Self::Point],
        _digits: &[Digit],
        _products: &mut [Self::Point],
    ) -> bool {
        false
    }
}

impl<C: Curve> Multiplier<C> for Portable {}

/// In G2, the parts are too short to pay for the larger table.
const fn base<C: Split>() -> &'static Base {
    if C::HAS_PSI { &Base::FOUR } else { &Base::EIGHT }
}

pub(super) fn scale<C: Split, A: Multiplier<C>>(
    adder: A,
    points: &mut [Affine<C::Field>],
    scalars: &[Integer],
) {
    let tasks = points.chunks_mut(A::POINTS).zip(scalars.chunks(A::POINTS));
    let left = parallel::map(tasks, |(points, scalars)| nontrivial_products::<C>(points, scalars));
    let mut work: Vec<_> = left.flatten().collect();
    // Scalars of similar length begin doubling together, which keeps the batches full.
    work.sort_by_key(|product| product.length);
    parallel::each(work.chunks_mut(A::POINTS), |work| multiply(adder, work));
}

struct Product<'a, F> {
    point: &'a mut Affine<F>,
    scalar: &'a Integer,
    /// The rough length of the parts. It is the same for nearly all random scalars.
    length: u32,
}

/// Computes the products with 0 and with the roots of unity that the maps give, and returns the
/// others. In G2, these roots include the square roots of −1.
fn nontrivial_products<'a, C: Split>(
    points: &'a mut [Affine<C::Field>],
    scalars: &'a [Integer],
) -> Vec<Product<'a, C::Field>> {
    let times = |point, unit: Digit| {
        let rotated = (1..unit.row()).fold(point, |point, _| C::rotated(&point));
        if unit.is_negative() { rotated.neg() } else { rotated }
    };
    let mut work = Vec::with_capacity(points.len());
    for (point, scalar) in points.iter_mut().zip(scalars) {
        let parts = C::parts(scalar);
        match (parts, parts.map(|part| base::<C>().unit(part))) {
            _ if point.is_infinity() => {}
            ([[0, 0], [0, 0]], _) => *point = Affine::INFINITY,
            ([_, [0, 0]], [Some(unit), _]) => *point = times(*point, unit),
            ([[0, 0], _], [_, Some(unit)]) => *point = times(C::psi(point), unit),
            _ => {
                let all =
                    parts.as_flattened().iter().fold(1, |all, part| all | part.unsigned_abs());
                work.push(Product { point, scalar, length: (all.ilog2() + 8) / 16 });
            }
        }
    }
    work
}

fn multiply<C: Split, A: Multiplier<C>>(adder: A, work: &mut [Product<'_, C::Field>]) {
    let len = work.len();
    let base = base::<C>();
    let parts = 1 + usize::from(C::HAS_PSI);
    let mut digits = vec![Digit::default(); WINDOWS_MAX * parts * len];
    let mut windows = 0;
    for (i, product) in work.iter().enumerate() {
        for (part, number) in C::parts(product.scalar).into_iter().enumerate().take(parts) {
            for (window, digit) in base.digits(number).enumerate() {
                digits[(window * parts + part) * len + i] =
                    digit.after(part * ROTATIONS * base.multiples);
                windows = windows.max(window + 1);
            }
        }
    }
    let digits = &digits[..windows * parts * len];
    let mut rows = Rows::<C, A>::new(adder, len, parts * ROTATIONS * base.multiples);
    rows.append_table(work.iter().map(|product| *product.point));
    if C::HAS_PSI {
        rows.append_table(work.iter().map(|product| C::psi(product.point)));
    }
    if C::HAS_PSI || !adder.multiply(&rows.points, digits, &mut rows.sums) {
        for window in digits.chunks(parts * len).rev() {
            (0..base.bits).for_each(|_| rows.double());
            window.chunks(len).for_each(|digits| rows.add_digits(digits));
        }
        rows.sums.copy_from_slice(&rows.points[..len]);
    }
    for (product, sum) in work.iter_mut().zip(&rows.sums) {
        *product.point = A::unpack_any(sum);
    }
}

/// Rows with one point for each scalar. Row 0 has the running sums. A table for each part follows.
struct Rows<C: Split, A: Adder<C>> {
    adder: A,
    len: usize,
    points: Vec<A::Point>,
    pairs: Vec<Pair>,
    sums: Vec<A::Point>,
    scratch: A::Scratch,
}

impl<C: Split, A: Adder<C>> Rows<C, A> {
    /// Has room for tables of so many rows.
    fn new(adder: A, len: usize, rows: usize) -> Self {
        let mut points = Vec::with_capacity((1 + rows) * len);
        points.resize(len, A::INFINITY);
        let pairs = Vec::with_capacity(len);
        let sums = vec![A::INFINITY; len];
        Self { adder, len, points, pairs, sums, scratch: A::scratch() }
    }

    fn append_table(&mut self, bases: impl Iterator<Item = Affine<C::Field>>) {
        let len = self.len;
        let before = self.points.len() / self.len - 1;
        self.points.extend(bases.map(|point| A::pack(&point)));
        self.append_rotations();
        for multiple in 1..base::<C>().multiples {
            let last = self.points.len() - ROTATIONS * len;
            let step = base::<C>().step_to(multiple).after(before);
            self.pairs.extend((0..len).map(|i| Pair {
                a: Operand::new((last + i) as u32, false),
                b: step.operand(len, i),
                out: i as u32,
            }));
            self.adder.add(&mut self.scratch, &self.points, &self.pairs, &mut self.sums);
            self.pairs.clear();
            self.points.extend_from_slice(&self.sums);
            self.append_rotations();
        }
    }

    /// Appends the last row times λ and λ².
    fn append_rotations(&mut self) {
        for _ in 1..ROTATIONS {
            let end = self.points.len();
            self.points.extend_from_within(end - self.len..);
            let row = &mut self.points[end..];
            if !self.adder.multiply_x(row, &C::X_FACTOR) {
                row.iter_mut().for_each(|point| *point = A::pack(&C::rotated(&A::unpack(point))));
            }
        }
    }

    /// Adds to each running sum the multiple that its digit names.
    fn add_digits(&mut self, digits: &[Digit]) {
        for (i, digit) in digits.iter().enumerate().filter(|(_, digit)| !digit.is_zero()) {
            let b = digit.operand(self.len, i);
            if A::is_infinity(&self.points[i]) {
                self.points[i] = A::fetch(&self.points, b);
            } else {
                self.pairs.push(Pair { a: Operand::new(i as u32, false), b, out: i as u32 });
            }
        }
        self.adder.add(&mut self.scratch, &self.points, &self.pairs, &mut self.sums);
        self.store();
    }

    fn double(&mut self) {
        for (out, point) in (0..).zip(&self.points[..self.len]) {
            if !A::is_infinity(point) {
                let a = Operand::new(out, false);
                self.pairs.push(Pair { a, b: a, out });
            }
        }
        self.adder.double(&mut self.scratch, &self.points, &self.pairs, &mut self.sums);
        self.store();
    }

    fn store(&mut self) {
        for Pair { out, .. } in self.pairs.drain(..) {
            self.points[out as usize] = self.sums[out as usize];
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
