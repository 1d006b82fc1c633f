//! Converts scalars to signed digits and chooses the width of the digits.
//!
//! A scalar s above half the order is replaced by -(r - s), so that -1 costs as little as 1. Then
//! `s = Σ d_w 2^(c w)`, with digits between -2^(c-1) and 2^(c-1). The magnitude of a digit is the
//! number of a bucket. Its sign is the sign of the point that is added to this bucket.
//!
//! A scalar is converted as a whole or in parts. Each part belongs to another multiple of the point
//! ([`endomorphism`](super::endomorphism)).

use std::hint::select_unpredictable;

use super::parts::Parts;
use crate::curve::Curve;
use crate::field::{Integer, difference, select};
use crate::pool::prelude::*;

/// Number of bits of the largest magnitude, which is half the order. On BN254 there is one less.
const MAGNITUDE_BITS: u32 = Parts::One.bits();

/// The narrowest digit. The bound of [`full_windows`] on the topmost digit holds only from this
/// width on.
pub(super) const DIGIT_BITS_MIN: u32 = 5;
/// The widest digit. With wider ones the buckets no longer fit into the caches, and nothing is
/// gained for up to 2^24 scalars.
pub(super) const DIGIT_BITS_MAX: u32 = 17;

/// A scalar's magnitude and sign.
#[derive(Clone, Copy)]
pub struct Signed {
    pub(crate) magnitude: Integer,
    pub negative: bool,
}

impl Signed {
    #[inline]
    pub fn new<C: Curve>(scalar: &Integer) -> Signed {
        // The sign is unpredictable, so this has no branch.
        let (negated, _) = difference(&C::ORDER, scalar);
        let (_, negative) = difference(&negated, scalar);
        Signed { magnitude: select(negative, &negated, scalar), negative }
    }

    /// A part of a scalar: `value`, or its negative if `is_negated`.
    #[inline]
    pub(super) fn from_i128(value: i128, is_negated: bool) -> Signed {
        let magnitude = value.unsigned_abs();
        Signed {
            magnitude: [magnitude as u64, (magnitude >> 64) as u64, 0, 0],
            negative: (value < 0) != is_negated,
        }
    }

    /// Number of bits of the magnitude, from 0 (for zero) to 254.
    #[inline]
    pub(super) fn bits(&self) -> u32 {
        // Zeros are unpredictable, so this has no branch.
        let mut highest = (self.magnitude[0], 0);
        for (word, below) in self.magnitude[1..].iter().zip([64, 128, 192]) {
            highest = select_unpredictable(*word != 0, (*word, below), highest);
        }
        highest.1 + (highest.0 | 1).ilog2() + u32::from(highest.0 != 0)
    }
}

/// The numbers of bits that occur, each with its number of scalars. They ascend, and begin above 0.
pub struct Lengths(Vec<(u32, u32)>);

impl Lengths {
    /// Takes the bits of each scalar.
    pub(super) fn from_bits(bits: &[u8]) -> Lengths {
        let counted = |bits: &[u8]| {
            let mut counts = [0; 1 << u8::BITS];
            bits.iter().for_each(|bits| counts[usize::from(*bits)] += 1);
            counts
        };
        let counts = bits
            .par_chunks(1 << 14)
            .map(counted)
            .reduce_with(|a, b| std::array::from_fn(|i| a[i] + b[i]));
        let counts = (0..).zip(counts.into_iter().flatten()).skip(1);
        Lengths(counts.filter(|(_, count)| *count > 0).collect())
    }

    /// `scalars` scalars of full length. With a few long scalars among many short ones, there may
    /// be more digits for each scalar. There are then fewer buckets, which more than makes up for
    /// it.
    pub(super) fn full(scalars: usize) -> Lengths {
        Lengths::uniform(scalars, MAGNITUDE_BITS)
    }

    /// For each possible length, `scalars` scalars of that length.
    pub(super) fn uniforms(scalars: usize) -> impl Iterator<Item = Lengths> {
        (1..=MAGNITUDE_BITS).map(move |bits| Lengths::uniform(scalars, bits))
    }

    pub(super) fn uniform(scalars: usize, bits: u32) -> Lengths {
        Lengths((scalars > 0).then_some((bits, scalars as u32)).into_iter().collect())
    }

    /// Number of bits of the longest scalar.
    fn longest(&self) -> u32 {
        self.0.last().map_or(0, |(bits, _)| *bits)
    }

    pub(super) fn are_all_zero(&self) -> bool {
        self.longest() == 0
    }

    /// The number of additions to buckets, about one for each digit of each scalar. All parts below
    /// the topmost one count as full.
    fn additions(&self, parts: Parts, digit_bits: u32) -> u64 {
        let of_full = u64::from((parts.bits() + 1).div_ceil(digit_bits));
        let digits = |bits: u32| {
            let bits = bits.min(parts.count() * parts.bits());
            let rest = bits % parts.bits();
            let of_rest = if rest == 0 { 0 } else { (rest + 1).div_ceil(digit_bits) };
            u64::from(bits / parts.bits()) * of_full + u64::from(of_rest)
        };
        self.0.iter().map(|(bits, count)| u64::from(*count) * digits(*bits)).sum()
    }

    /// The cost of an MSM, counted in batched additions. It uses `sets` sets of buckets,
    /// or one set for each window if there are fewer windows.
    pub(super) fn cost(&self, parts: Parts, digit_bits: u32, sets: u32) -> u64 {
        let sets = u64::from(sets.min(self.windows(parts, digit_bits)));
        self.additions(parts, digit_bits) + sets * bucket_cost(digit_bits)
    }

    /// The cheapest number of parts, at most `parts_max`, and the cheapest width of digits. Every
    /// window has its own set of buckets.
    pub(super) fn cheapest(&self, parts_max: Parts) -> (Parts, u32) {
        // The first of equally cheap choices wins. It has fewer parts, which suits scalars that
        // need only one.
        let ways = Parts::ALL.into_iter().filter(|parts| parts.count() <= parts_max.count());
        let ways =
            ways.flat_map(|parts| (DIGIT_BITS_MIN..=DIGIT_BITS_MAX).map(move |bits| (parts, bits)));
        ways.min_by_key(|(parts, bits)| self.cost(*parts, *bits, u32::MAX))
            .unwrap_or((Parts::One, DIGIT_BITS_MIN))
    }

    /// Number of windows that the longest part needs.
    pub(super) fn windows(&self, parts: Parts, digit_bits: u32) -> u32 {
        let longest = self.longest();
        if longest < parts.bits() {
            window_count(longest, digit_bits)
        } else {
            full_windows(parts, digit_bits)
        }
    }
}

/// The cost of summing up the buckets of one window, counted in batched additions. Each bucket
/// takes two: for its row and for its column. The running sums over rows and columns take
/// projective additions, which cost about ten each.
fn bucket_cost(digit_bits: u32) -> u64 {
    let buckets = 1u64 << (digit_bits - 1);
    2 * buckets + 4 * 10 * (1 << (digit_bits / 2))
}

/// Number of windows for any magnitudes of `bits` bits. The topmost digit must not exceed 2^(c-1)
/// after the carry from below. Two spare bits are enough for that.
pub(super) const fn window_count(bits: u32, digit_bits: u32) -> u32 {
    if bits == 0 { 0 } else { (bits + 2).div_ceil(digit_bits) }
}

/// Number of windows for all parts of all scalars. W windows can hold magnitudes below
/// `2^(cW-1) (1 - 1/(2^c - 1))`. With c = 5 this is 0.967 · 2^(cW-1). The magnitudes are at most
/// 0.906 · 2^254, 0.673 · 2^127 and 0.821 · 2^63, so one spare bit is enough.
pub(super) const fn full_windows(parts: Parts, digit_bits: u32) -> u32 {
    (parts.bits() + 1).div_ceil(digit_bits)
}

/// Splits scalars into digits. It first adds `Σ 2^(c-1) 2^(c w)` to the scalar, and then subtracts
/// 2^(c-1) from every group of c bits. This needs no carry from digit to digit.
pub(super) struct Cutter {
    digit_bits: u32,
    offset: [u64; 5],
}

/// A scalar with the offset of a [`Cutter`], little-endian.
pub(super) type Biased = [[u8; 8]; 5];

impl Cutter {
    /// Gives the digits of the lowest `windows`. Those above them do not change them.
    pub(super) fn new(digit_bits: u32, windows: u32) -> Cutter {
        let mut offset = [0u64; 5];
        for window in 0..windows {
            let bit = window * digit_bits + digit_bits - 1;
            offset[(bit / 64) as usize] |= 1 << (bit % 64);
        }
        Cutter { digit_bits, offset }
    }

    #[inline(always)]
    pub(super) fn biased(&self, scalar: &Signed) -> Biased {
        let [a, b, c, d] = scalar.magnitude;
        let sign = u64::from(scalar.negative).wrapping_neg();
        let mut carry = scalar.negative;
        let mut words = [a ^ sign, b ^ sign, c ^ sign, d ^ sign, sign];
        for (word, offset) in words.iter_mut().zip(self.offset) {
            (*word, carry) = word.carrying_add(offset, carry);
        }
        words.map(u64::to_le_bytes)
    }

    /// The magnitude of a digit is at most 2^(c-1).
    #[inline(always)]
    pub(super) fn digit(&self, scalar: &Biased, window: u32) -> i32 {
        let bit = window * self.digit_bits;
        let mut bytes = [0; 4];
        bytes.copy_from_slice(&scalar.as_flattened()[bit as usize / 8..][..4]);
        let bits = i32::from_le_bytes(bytes) >> (bit % 8) & ((1 << self.digit_bits) - 1);
        bits - (1 << (self.digit_bits - 1))
    }

    /// Writes the digit of each scalar.
    #[inline(never)]
    pub(super) fn digits(&self, scalars: &[Biased], window: u32, digits: &mut [i32]) {
        digits
            .iter_mut()
            .zip(scalars)
            .for_each(|(digit, scalar)| *digit = self.digit(scalar, window));
    }
}
