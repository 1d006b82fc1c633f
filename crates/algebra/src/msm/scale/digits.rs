//! Writes Eisenstein integers in base 4 or 8. Each digit is a unit times one of a few multiples.
//!
//! One addition so takes three bits of both coefficients, from a table that needs ten additions.

use super::split::Eisenstein;
use crate::msm::adder::Operand;

/// Times the units, these give every remainder modulo 8 but zero. The first three do so modulo 4.
/// Neighbours differ by a unit, so each takes one addition.
const MULTIPLES: [[i8; 2]; 11] =
    [[1, 0], [2, 1], [2, 0], [3, 0], [4, 0], [4, 1], [3, 1], [3, 2], [4, 3], [4, 2], [5, 2]];

/// The rows of a table for each multiple: it is multiplied by 1, λ and λ².
pub(super) const ROTATIONS: usize = 3;

/// No part has more digits: neither 128 bits in base 8, nor 65 bits in base 4.
pub(super) const WINDOWS_MAX: usize = 44;

/// A row of a table, counted from 1, and a sign. The default is the digit 0.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::msm) struct Digit(u8);

impl Digit {
    pub(in crate::msm) const fn new(row: usize, is_negative: bool) -> Self {
        Self((row as u8) << 1 | is_negative as u8)
    }

    pub(in crate::msm) const fn is_zero(self) -> bool {
        self.0 == 0
    }

    pub(super) const fn row(self) -> usize {
        (self.0 >> 1) as usize
    }

    pub(super) const fn is_negative(self) -> bool {
        self.0 & 1 == 1
    }

    /// The same digit in a table that begins so many rows later.
    pub(super) const fn after(self, rows: usize) -> Self {
        if self.is_zero() { self } else { Self::new(self.row() + rows, self.is_negative()) }
    }

    /// The digit's multiple of point `i`, in rows of `len` points. The digit 0 gives the point
    /// itself, so that every lane can load a finite point.
    #[inline]
    pub(in crate::msm) fn operand(self, len: usize, i: usize) -> Operand {
        Operand::new((self.row().max(1) * len + i) as u32, self.is_negative())
    }
}

#[derive(Clone, Copy)]
struct Remainder {
    digit: Digit,
    value: [i8; 2],
}

/// The digits of one base.
pub(super) struct Base {
    pub(super) bits: u32,
    pub(super) multiples: usize,
    remainders: [Remainder; 64],
}

impl Base {
    pub(super) const FOUR: Self = Self::new(2, 3);
    pub(super) const EIGHT: Self = Self::new(3, MULTIPLES.len());

    const fn new(bits: u32, multiples: usize) -> Self {
        let zero = Remainder { digit: Digit(0), value: [0, 0] };
        let mut base = Self { bits, multiples, remainders: [zero; 64] };
        let mut multiple = 0;
        while multiple < multiples {
            let [mut a, mut b] = MULTIPLES[multiple];
            let mut turns = 0;
            while turns < 2 * ROTATIONS {
                let digit =
                    Digit::new(1 + ROTATIONS * multiple + turns % ROTATIONS, turns % 2 == 1);
                base.remainders[base.index([a as i128, b as i128])] =
                    Remainder { digit, value: [a, b] };
                // Times −λ, where λ² = −1 − λ.
                (a, b, turns) = (b, b - a, turns + 1);
            }
            multiple += 1;
        }
        base
    }

    #[inline]
    const fn index(&self, [a, b]: Eisenstein) -> usize {
        let mask = (1 << self.bits) - 1;
        (a as usize & mask) << 3 | b as usize & mask
    }

    /// The digits, lowest first. The last one is not 0.
    #[inline]
    pub(super) fn digits(&self, mut number: Eisenstein) -> impl Iterator<Item = Digit> {
        std::iter::from_fn(move || {
            (number != [0, 0]).then(|| {
                let Remainder { digit, value } = self.remainders[self.index(number)];
                number = [0, 1].map(|i| (number[i] - i128::from(value[i])) >> self.bits);
                digit
            })
        })
    }

    /// The digit of a unit. Other numbers give `None`.
    pub(super) fn unit(&self, number: Eisenstein) -> Option<Digit> {
        let Remainder { digit, value } = self.remainders[self.index(number)];
        ((1..=ROTATIONS).contains(&digit.row()) && value.map(i128::from) == number).then_some(digit)
    }

    /// The unit that must be added to the multiple before this one.
    pub(super) fn step_to(&self, multiple: usize) -> Digit {
        let step = [0, 1].map(|i| i128::from(MULTIPLES[multiple][i] - MULTIPLES[multiple - 1][i]));
        self.remainders[self.index(step)].digit
    }
}
