//! Multiplies each point of a list by its own scalar. An NTT over points spends its time here.
//!
//! All points of a batch double and add in step, so the adder's inversions serve all of them. A
//! scalar is split into two halves that share their doublings.
//!
//! Digits and intermediate points are wiped, because a contribution to a ceremony has secret
//! scalars. The time and the memory accesses depend on the digits.

use super::MsmCurve;
use super::adder::{Adder, Operand, Pair};
use super::digits::{Cutter, Signed, window_count};
use super::endomorphism::make_images;
use super::parts::Parts;
use crate::curve::Affine;
use crate::field::Integer;
use crate::parallel;
use crate::wiped::{Wiped, wipe_room};

/// Wider digits save fewer additions than their tables cost.
const DIGIT_BITS: u32 = 4;
const WINDOWS: usize = window_count(Parts::Two.bits(), DIGIT_BITS) as usize;
/// The largest magnitude of a digit.
const MULTIPLES: usize = 1 << (DIGIT_BITS - 1);

pub(super) fn scale<C: MsmCurve, A: Adder<C>>(
    adder: A,
    points: &mut [Affine<C::Field>],
    scalars: &[Integer],
) {
    let mut work = nontrivial_products::<C>(points, scalars);
    parallel::each(work.chunks_mut(A::BATCH), |work| multiply(adder, work));
}

/// Computes the products with 0, 1 and −1, and returns the others.
fn nontrivial_products<'a, C: MsmCurve>(
    points: &'a mut [Affine<C::Field>],
    scalars: &'a [Integer],
) -> Vec<Product<'a, C::Field>> {
    let mut work = Vec::new();
    for (point, scalar) in points.iter_mut().zip(scalars) {
        let signed = Signed::new::<C>(scalar);
        match signed.bits() {
            _ if point.is_infinity() => {}
            0 => *point = Affine::INFINITY,
            1 if signed.negative => *point = point.neg(),
            1 => {}
            bits => work.push((point, scalar, bits / 32)),
        }
    }
    // Scalars of similar length begin doubling together, which keeps the batches full.
    work.sort_by_key(|(.., length)| *length);
    work
}

/// A point, its scalar, and the rough length of that.
type Product<'a, F> = (&'a mut Affine<F>, &'a Integer, u32);

fn multiply<C: MsmCurve, A: Adder<C>>(adder: A, work: &mut [Product<'_, C::Field>]) {
    let (len, cutter) = (work.len(), Cutter::new(DIGIT_BITS, WINDOWS as u32));
    let mut digits = Wiped::blanks(0i8, WINDOWS * 2 * len);
    let mut has_second_half = false;
    for (i, (_, scalar, _)) in work.iter().enumerate() {
        C::split(Parts::Two, &Signed::new::<C>(scalar), |half, scalar| {
            has_second_half |= half == 1;
            let biased = cutter.biased(scalar);
            (0..WINDOWS as u32).for_each(|window| {
                let digit = cutter.digit(&biased, window);
                digits[(2 * window + half) as usize * len + i] = digit as i8;
            });
        });
    }
    let mut rows = Rows::<C, A>::with_multiples(adder, work.iter().map(|(point, ..)| &**point));
    if has_second_half {
        rows.append_images();
    }
    for window in digits.chunks(2 * len).rev() {
        (0..DIGIT_BITS).for_each(|_| rows.double(0, 0));
        for (half, digits) in window.chunks(len).enumerate() {
            rows.add_digits(half * MULTIPLES, digits);
        }
    }
    for ((point, ..), sum) in work.iter_mut().zip(&rows.points) {
        **point = A::unpack_any(sum);
    }
}

/// Rows with one point for each scalar. Row 0 has the running sums, and row m has m times the
/// points. The images of these multiples follow.
struct Rows<C: MsmCurve, A: Adder<C>> {
    adder: A,
    len: usize,
    points: Vec<A::Point>,
    pairs: Vec<Pair>,
    sums: Vec<A::Point>,
    scratch: A::Scratch,
}

impl<C: MsmCurve, A: Adder<C>> Drop for Rows<C, A> {
    /// The pairs show the last digits. The points are the factors and the products.
    fn drop(&mut self) {
        wipe_room(&mut self.pairs, Pair::default());
        wipe_room(&mut self.sums, A::INFINITY);
    }
}

impl<C: MsmCurve, A: Adder<C>> Rows<C, A> {
    fn with_multiples<'a>(
        adder: A,
        bases: impl ExactSizeIterator<Item = &'a Affine<C::Field>>,
    ) -> Self {
        let len = bases.len();
        let mut points = Vec::with_capacity((1 + 2 * MULTIPLES) * len);
        points.resize(len, A::INFINITY);
        points.extend(bases.map(A::pack));
        points.resize((1 + MULTIPLES) * len, A::INFINITY);
        let (pairs, sums) = (Vec::with_capacity(len), vec![A::INFINITY; len]);
        let scratch = A::scratch();
        let mut rows = Self { adder, len, points, pairs, sums, scratch };
        rows.double(1, 2);
        for row in 3..=MULTIPLES {
            let at = |row: usize, i: usize| Operand::new((row * len + i) as u32, false);
            let pair = |i| Pair { a: at(row - 1, i), b: at(1, i), out: i as u32 };
            rows.pairs.extend((0..len).map(pair));
            rows.add(row);
        }
        rows
    }

    fn append_images(&mut self) {
        let end = self.points.len();
        self.points.extend_from_within(self.len..);
        make_images(self.adder, Parts::Two, 1, &mut self.points[end..]);
    }

    /// Adds to each running sum the multiple that its digit names, counted from the row `before`.
    fn add_digits(&mut self, before: usize, digits: &[i8]) {
        for (i, digit) in digits.iter().enumerate().filter(|(_, digit)| **digit != 0) {
            let row = before + usize::from(digit.unsigned_abs());
            let b = Operand::new((row * self.len + i) as u32, *digit < 0);
            if A::is_infinity(&self.points[i]) {
                self.points[i] = A::fetch(&self.points, b);
            } else {
                self.pairs.push(Pair { a: Operand::new(i as u32, false), b, out: i as u32 });
            }
        }
        self.add(0);
    }

    /// Writes the sums of the collected pairs to a row.
    fn add(&mut self, to: usize) {
        self.adder.add(&mut self.scratch, &self.points, &self.pairs, &mut self.sums);
        self.store(to);
    }

    fn double(&mut self, from: usize, to: usize) {
        let first = from * self.len;
        for (out, point) in (0..).zip(&self.points[first..first + self.len]) {
            if !A::is_infinity(point) {
                let a = Operand::new(first as u32 + out, false);
                self.pairs.push(Pair { a, b: a, out });
            }
        }
        self.adder.double(&mut self.scratch, &self.points, &self.pairs, &mut self.sums);
        self.store(to);
    }

    fn store(&mut self, to: usize) {
        for Pair { out, .. } in self.pairs.drain(..) {
            self.points[to * self.len + out as usize] = self.sums[out as usize];
        }
    }
}
