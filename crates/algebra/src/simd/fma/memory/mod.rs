//! Elements in memory, and their conversion to and from lanes.
//!
//! An element in memory is a number with a sign, plus an offset: half of the range of each limb.
//! Groups of its bits are then the limbs. No element is all zeros.
//!
//! WebAssembly has one copy of the rarer conversions, because each page downloads them.

pub(crate) mod narrow;
pub(crate) mod wide;

use super::arch::Quad;
use super::vector::Vector;
use super::{EXPONENT, Half, Lanes, NARROW, limb_bits};
use crate::field::constant_time::{Blend, LaneMask};
use crate::field::{difference, mask, select, sum};
use crate::simd::packed::Packed;

/// An element with `L` limbs. The conversions must always be inlined, so that they are compiled for
/// their caller's instructions.
pub(crate) trait Stored<const L: usize>: Packed {
    /// The bits of the topmost limb.
    const TOP_BITS: u32;

    /// The bits of each limb of four elements. Other bits may be set above those of a lower limb.
    fn limbs(elements: [&Self; 4]) -> Half<L>;
    /// The reverse of [`Self::limbs`], for limbs without other bits.
    fn from_limbs(limbs: Half<L>) -> [Self; 4];
}

/// Half of the range of limb `i`.
const fn half_range<const L: usize>(i: usize, top_bits: u32) -> u64 {
    1 << (if i < L - 1 { limb_bits(L) } else { top_bits } - 1)
}

/// Half of the range in each limb.
const fn offset<const W: usize, const L: usize>(top_bits: u32) -> [u64; W] {
    let mut words = [0; W];
    let mut i = 0;
    while i < L {
        let bit = limb_bits(L) as usize * i + half_range::<L>(i, top_bits).ilog2() as usize;
        words[bit / 64] |= 1 << (bit % 64);
        i += 1;
    }
    words
}

/// The number below the modulus that an element keeps as `words`. Its magnitude must be below
/// 1.5 p.
#[inline(always)]
fn reduced<const W: usize>(words: &[u64; W], offset: &[u64; W], modulus: &[u64; W]) -> [u64; W] {
    let (number, _) = difference(words, offset);
    // Twice, because a number between -1.5 p and -p is still negative after the first time.
    let number = (0..2).fold(number, |number, _| {
        let is_negative = mask(number[W - 1] >> 63 == 1);
        sum(&number, &modulus.map(|word| word & is_negative))
    });
    let (less, is_below) = difference(&number, modulus);
    select(is_below, &number, &less)
}

#[inline(always)]
fn all(word: u64) -> Quad {
    Quad::from_words([word; 4])
}

/// Loads eight elements into lanes.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn gather<E: Stored<L>, const L: usize>(elements: [&E; 8]) -> Lanes<L> {
    let [a, b, c, d, e, f, g, h] = elements;
    [gathered([a, b, c, d]), gathered([e, f, g, h])]
}

#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
fn gathered<E: Stored<L>, const L: usize>(elements: [&E; 4]) -> Half<L> {
    let mut limbs = E::limbs(elements);
    for (i, limb) in limbs.iter_mut().enumerate() {
        let bits = if i < L - 1 { limb.and(all((1 << limb_bits(L)) - 1)) } else { *limb };
        let centre = EXPONENT + half_range::<L>(i, E::TOP_BITS) as f64;
        *limb = bits.or(Quad::splat(EXPONENT)).sub(Quad::splat(centre));
    }
    limbs
}

/// The reverse of [`gather`]. The limbs must be normalised.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn scattered<E: Stored<L>, const L: usize>(lanes: &Lanes<L>) -> [E; 8] {
    let mut elements = [E::BLANK; 8];
    for (mut limbs, elements) in lanes.iter().copied().zip(elements.as_chunks_mut::<4>().0) {
        for (i, limb) in limbs.iter_mut().enumerate() {
            let centre = EXPONENT + half_range::<L>(i, E::TOP_BITS) as f64;
            *limb = limb.add(Quad::splat(centre)).and(all((1 << 52) - 1));
        }
        // A normalised limb may be 2^(B - 1), which has one bit too many here.
        for i in 0..L - 1 {
            limbs[i + 1] = limbs[i + 1].add_bits(limbs[i].carry::<L>());
            limbs[i] = limbs[i].and(all((1 << limb_bits(L)) - 1));
        }
        *elements = E::from_limbs(limbs);
    }
    elements
}

/// Transposes eight blocks: lane i of block j moves to lane j of block i.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn transpose(blocks: &mut [Lanes<NARROW>; 8]) {
    for limb in 0..NARROW {
        // The four quarters of eight by eight numbers, of which two change places.
        let quarter = |from: usize, half: usize| {
            Quad::transposed([0, 1, 2, 3].map(|row| blocks[from + row][half][limb]))
        };
        let quarters = [[quarter(0, 0), quarter(4, 0)], [quarter(0, 1), quarter(4, 1)]];
        for (index, block) in blocks.iter_mut().enumerate() {
            let [low, high] = quarters[index / 4];
            (block[0][limb], block[1][limb]) = (low[index % 4], high[index % 4]);
        }
    }
}

impl<const L: usize> Blend for Lanes<L> {
    #[inline(always)]
    fn assign_where(&mut self, other: &Self, mask: &LaneMask) {
        for (half, mask) in mask.0.as_chunks().0.iter().enumerate() {
            for (limb, other) in self[half].iter_mut().zip(&other[half]) {
                *limb = limb.xor(limb.xor(*other).and(Quad::from_words(*mask)));
            }
        }
    }
}
