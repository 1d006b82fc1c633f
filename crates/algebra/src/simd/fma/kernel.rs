//! Operations on eight elements at a time, except for products. On x86-64, only code compiled for
//! AVX2 and FMA may call them. In WebAssembly, a function with a multiply-add enables relaxed SIMD.

use super::arch::Quad;
use super::constants::Constants;
use super::product::Fixed;
use super::vector::Vector;
use super::{Lanes, NARROW, limb_bits};

/// `a + b`.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn add<const L: usize>(a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
    limb_by_limb(|half, i| a[half][i].add(b[half][i]))
}

/// `a - b`.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn sub<const L: usize>(a: &Lanes<L>, b: &Lanes<L>) -> Lanes<L> {
    limb_by_limb(|half, i| a[half][i].sub(b[half][i]))
}

/// `-a` in the lanes that `mask` selects, and `a` in the others.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn negate_where<const L: usize>(a: &Lanes<L>, mask: u8) -> Lanes<L> {
    /// The sign bits of four lanes, for each mask.
    const SIGNS: [[u64; 4]; 16] = {
        let mut signs = [[0; 4]; 16];
        let mut index = 0;
        while index < 16 * 4 {
            if (index / 4) >> (index % 4) & 1 == 1 {
                signs[index / 4][index % 4] = 1 << 63;
            }
            index += 1;
        }
        signs
    };
    let signs = [mask & 15, mask >> 4].map(|mask| Quad::from_words(SIGNS[usize::from(mask)]));
    limb_by_limb(|half, i| a[half][i].xor(signs[half]))
}

/// Reduces an element to one between -0.501 p and 0.501 p with normalised limbs. Its magnitude must
/// be below 4.4 p, and that of its lower limbs at most 5 · 2^50.
#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "relaxed-simd"))]
pub(super) fn weakly_reduced<const L: usize>(a: &Lanes<L>, constants: &Constants<L>) -> Lanes<L> {
    // Adding and subtracting this number rounds to an integer.
    let rounding = constants.shift_low;
    let factor = constants.quotient_factor;
    let quotients = [0, 1].map(|half| a[half][L - 1].mul_add(factor, rounding).sub(rounding));
    // The quotient is at most 4, and the lower limbs of our four moduli are below 0.55 · 2^50. So
    // nothing exceeds 2^53, up to which integers are exact. Another modulus may not have this room.
    let mut lanes =
        limb_by_limb(|half, i| quotients[half].mul_add(constants.negated_p[i], a[half][i]));
    let down = Quad::splat(1.0 / (1u64 << limb_bits(L)) as f64);
    for half in &mut lanes {
        for i in 0..L - 1 {
            let carry = half[i].add(constants.shift_high).sub(constants.shift_high);
            half[i] = half[i].sub(carry);
            half[i + 1] = carry.mul_add(down, half[i + 1]);
        }
    }
    lanes
}

/// Prepares a factor that is in all lanes. `weighted` is its product with [`Constants::weights`].
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn fixed(weighted: &Lanes<NARROW>, constants: &Constants<NARROW>) -> Fixed {
    let [first, last] = weakly_reduced(weighted, constants);
    let mut rows = [last; NARROW];
    for (j, limb) in first.into_iter().enumerate() {
        [rows[0][j], rows[1][j], rows[2][j], rows[3][j]] = Quad::transposed([limb; 4]);
    }
    rows
}

/// Moves each element down by `BY` lanes, wrapping around. `BY` is 1, 2 or 4.
#[cfg_attr(target_arch = "wasm32", inline(never))]
#[cfg_attr(not(target_arch = "wasm32"), inline)]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
pub(super) fn rotated<const BY: i64, const L: usize>(a: &Lanes<L>) -> Lanes<L> {
    const { assert!(BY == 1 || BY == 2 || BY == 4) };
    limb_by_limb(|half, i| {
        let words = [a[half][i].words(), a[1 - half][i].words()];
        Quad::from_words(std::array::from_fn(|lane| words.as_flattened()[lane + BY as usize]))
    })
}

#[inline]
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2,fma"))]
fn limb_by_limb<const L: usize>(limb: impl Fn(usize, usize) -> Quad) -> Lanes<L> {
    let mut lanes = [[Quad::splat(0.0); L]; 2];
    for (half, limbs) in lanes.iter_mut().enumerate() {
        for (i, index) in limbs.iter_mut().enumerate() {
            *index = limb(half, i);
        }
    }
    lanes
}
