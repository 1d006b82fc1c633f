//! Elements in memory, and their conversion to and from lanes.
//!
//! WebAssembly has one copy of the rarer conversions, because each page downloads them.

use std::marker::PhantomData;

use zeroize::DefaultIsZeroes;

use super::arch::Quad;
use super::vector::Vector;
use super::{EXPONENT, HALF, Half, LIMB_BITS, LIMB_MASK, LIMBS, Lanes};
use crate::field::{Prime254, difference, mask, select, sum};
use crate::simd::packed::Packed;

/// Half the range of the topmost limb, which has the remaining 52 bits.
const TOP_HALF: u64 = 1 << LIMB_BITS;

/// An element of `F` in 32 bytes. The number has a sign, and [`OFFSET`] is added to it. Groups of
/// 51 bits are then the limbs, each with half of its range added. No element is all zeros.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(C, align(32))]
pub(crate) struct Element<F>([u64; 4], PhantomData<F>);

impl<F> Default for Element<F> {
    fn default() -> Self {
        Element([0; 4], PhantomData)
    }
}

/// Half of the range in each limb.
pub(crate) const OFFSET: [u64; 4] = {
    let mut words = [0u64; 4];
    let mut limb = 0;
    while limb < LIMBS {
        let bit = 51 * limb + if limb < LIMBS - 1 { 50 } else { 51 };
        words[bit / 64] |= 1 << (bit % 64);
        limb += 1;
    }
    words
};

impl<F: Prime254> DefaultIsZeroes for Element<F> {}

impl<F> Element<F> {
    pub(crate) fn words(&self) -> &[u64; 4] {
        &self.0
    }

    pub(crate) fn from_words(words: [u64; 4]) -> Self {
        Element(words, PhantomData)
    }
}

/// The number below the modulus that [`Element`] keeps as `words`. Its magnitude must be below 1.5
/// p, and below 2^255.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
pub(crate) fn reduced<F: Prime254>(words: &[u64; 4]) -> [u64; 4] {
    let (number, _) = difference(words, &OFFSET);
    // Twice, because a number between -1.5 p and -p is still negative after the first time.
    let number = (0..2).fold(number, |number, _| {
        let is_negative = mask(number[3] >> 63 == 1);
        sum(&number, &F::MODULUS.map(|word| word & is_negative))
    });
    let (less, is_below) = difference(&number, &F::MODULUS);
    select(is_below, &number, &less)
}

impl<F: Prime254> Packed for Element<F> {
    type Field = F;

    const BLANK: Self = Element([0; 4], PhantomData);

    #[inline(always)]
    fn pack(element: &F) -> Self {
        // Half of the element has R = 2^255 instead of 2^256. An odd one first loses the modulus,
        // so the magnitude of each half is below p/2.
        let words = element.words();
        // The compiler would turn a mask into a branch, which is mispredicted half of the time.
        let subtrahend = &const { &[[0; 4], F::MODULUS] }[words[0] as usize & 1];
        let ([a, b, c, d], _) = difference(&words, subtrahend);
        let highest = (d.cast_signed() >> 1).cast_unsigned();
        Self::from_words(sum(
            &[a >> 1 | b << 63, b >> 1 | c << 63, c >> 1 | d << 63, highest],
            &OFFSET,
        ))
    }

    fn unpack(&self) -> F {
        if self.is_blank() {
            return F::ZERO;
        }
        let half = F::from_words(reduced::<F>(&self.0));
        half.add(&half)
    }

    fn negated(&self) -> Self {
        Self::from_words(difference(&sum(&OFFSET, &OFFSET), &self.0).0)
    }

    fn is_blank(&self) -> bool {
        self.0 == [0; 4]
    }
}

#[inline(always)]
fn all(word: u64) -> Quad {
    Quad::from_words([word; 4])
}

/// Loads eight numbers, to which [`OFFSET`] is added, into lanes.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn gather(numbers: [&[u64; 4]; 8]) -> Lanes {
    let [a, b, c, d, e, f, g, h] = numbers;
    [gathered([a, b, c, d]), gathered([e, f, g, h])]
}

#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
fn gathered(numbers: [&[u64; 4]; 4]) -> Half {
    let [a, b, c, d] = Quad::transposed(numbers.map(|number| Quad::from_words(*number)));
    let number = |bits: Quad, half: u64| {
        bits.or(Quad::splat(EXPONENT)).sub(Quad::splat(EXPONENT + half as f64))
    };
    let limb = |bits: Quad| number(bits.and(all(LIMB_MASK)), HALF);
    [
        limb(a),
        limb(a.shr::<51>().or(b.shl::<13>())),
        limb(b.shr::<38>().or(c.shl::<26>())),
        limb(c.shr::<25>().or(d.shl::<39>())),
        number(d.shr::<12>(), TOP_HALF),
    ]
}

/// The reverse of [`gather`]. The limbs must be normalised.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn scattered(lanes: &Lanes) -> [[u64; 4]; 8] {
    let mut numbers = [[0; 4]; 8];
    for (half, numbers) in lanes.iter().zip(numbers.as_chunks_mut::<4>().0) {
        for (number, words) in numbers.iter_mut().zip(Quad::transposed(words(half))) {
            *number = words.words();
        }
    }
    numbers
}

#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
fn words(limbs: &Half) -> [Quad; 4] {
    let bits = |i: usize, half: u64| {
        let number = limbs[i].add(Quad::splat(EXPONENT + half as f64));
        number.and(all((1 << 52) - 1))
    };
    let mut limbs = [bits(0, HALF), bits(1, HALF), bits(2, HALF), bits(3, HALF), bits(4, TOP_HALF)];
    // A normalised limb may be 2^50, which has one bit too many here.
    for i in 0..LIMBS - 1 {
        limbs[i + 1] = limbs[i + 1].add_bits(limbs[i].shr::<51>());
        limbs[i] = limbs[i].and(all(LIMB_MASK));
    }
    let [a, b, c, d, e] = limbs;
    [
        a.or(b.shl::<51>()),
        b.shr::<13>().or(c.shl::<38>()),
        c.shr::<26>().or(d.shl::<25>()),
        d.shr::<39>().or(e.shl::<12>()),
    ]
}

/// Transposes eight blocks: lane i of block j moves to lane j of block i.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn transpose(blocks: &mut [Lanes; 8]) {
    for limb in 0..LIMBS {
        // The four quarters of eight by eight numbers, of which two change places.
        let quarter = |from: usize, half: usize| {
            Quad::transposed([0, 1, 2, 3].map(|row| blocks[from + row][half][limb]))
        };
        let quarters = [[quarter(0, 0), quarter(4, 0)], [quarter(0, 1), quarter(4, 1)]];
        for (place, block) in blocks.iter_mut().enumerate() {
            let [low, high] = quarters[place / 4];
            (block[0][limb], block[1][limb]) = (low[place % 4], high[place % 4]);
        }
    }
}
