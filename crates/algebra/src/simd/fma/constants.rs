//! What the operations need to know of a modulus.

use super::arch::Quad;
use super::{EXPONENT, Half, Lanes, limb_bits};
use crate::field::negated_inverse;
use crate::simd::to_limbs;

/// Number of the lowest sums of a product that are folded into the others.
pub(super) const fn folded(limbs: usize) -> usize {
    limbs - 2
}

/// Its last bit weighs 2^B, and still does when a product is added.
const fn shift_high(limbs: usize) -> f64 {
    SHIFT_LOW * (1u64 << limb_bits(limbs)) as f64
}

/// Its last bit weighs 1, and still does when the lower half of a product is added.
const SHIFT_LOW: f64 = 3.0 * (1u64 << 51) as f64;

/// A finished sum has these bits above its lowest 58. They are the exponent of 2^65, so one mask
/// turns its digit into a floating-point number.
const SUM_EXPONENT: u64 = (EXPONENT * DIGIT_SCALE).to_bits();
/// What the last bit of that number weighs. The constants that meet a digit make up for it.
const DIGIT_SCALE: f64 = (1 << 13) as f64;

/// The start value of each sum of a product.
pub(super) type Begin<const L: usize> = [Half<L>; 2];

/// All but `weights` have four equal lanes.
#[repr(C)]
pub(super) struct Constants<const L: usize> {
    pub(super) begin_product: Begin<L>,
    pub(super) begin_two_products: Begin<L>,
    pub(super) begin_square: Begin<L>,
    pub(super) begin_fixed: Begin<L>,
    /// What sum i weighs in the first sum that is not folded, modulo p. The last two are unused.
    pub(super) folds: [Half<L>; L],
    pub(super) p: Half<L>,
    pub(super) digit_mask: Quad,
    /// The lowest limb of p.
    pub(super) scaled_p: Quad,
    /// `-1/p` modulo 2^B.
    pub(super) negated_inverse: Quad,
    pub(super) unscale: Quad,
    /// The centre is 2^52 and half of a limb's range.
    pub(super) scaled_centre: Quad,
    pub(super) negated_centre: Quad,
    pub(super) shift_high: Quad,
    pub(super) shifts: Quad,
    pub(super) shift_low: Quad,
    /// Lane i has 2^(B i + 2 B) modulo p, up to lane L - 1. The other lanes repeat that one.
    pub(super) weights: Lanes<L>,
    /// -p with normalised limbs.
    pub(super) negated_p: Half<L>,
    /// The weight of the topmost limb, divided by p.
    pub(super) quotient_factor: Quad,
}

/// Like `std::array::from_fn`, which constants cannot call.
macro_rules! array {
    (|$index:ident| $value:expr) => {{
        let mut $index = 0;
        let mut array = [$value; _];
        while $index + 1 < array.len() {
            $index += 1;
            array[$index] = $value;
        }
        array
    }};
}

impl<const L: usize> Constants<L> {
    pub(super) const fn new(modulus: &[u64]) -> Self {
        let bits = limb_bits(L);
        let mask = (1 << bits) - 1;
        let centre = EXPONENT + (1u64 << (bits - 1)) as f64;
        let p = to_limbs::<L>(modulus, bits);
        let mut folds = [[0; L]; L];
        let mut weights = [[0.0; L]; 8];
        let mut i = 0;
        while i < L {
            if i < folded(L) {
                folds[i] = power_of_two(bits as i32 * (i as i32 - folded(L) as i32), p);
            }
            weights[i] = normalised(power_of_two(bits as i32 * (i as i32 + 2), p));
            i += 1;
        }
        while i < 8 {
            weights[i] = weights[L - 1];
            i += 1;
        }
        let inverse = negated_inverse(modulus[0]) & mask;
        let top_limbs = p[L - 1] as f64 + p[L - 2] as f64 / (1u64 << bits) as f64;
        Constants {
            begin_product: begin(Terms::Products(1)),
            begin_two_products: begin(Terms::Products(2)),
            begin_square: begin(Terms::Square),
            begin_fixed: begin(Terms::Fixed),
            folds: array!(|i| array!(|j| {
                Quad::splat(folds[i][j] as f64 / if i == 0 { 1.0 } else { DIGIT_SCALE })
            })),
            p: array!(|j| Quad::splat(p[j] as f64)),
            scaled_p: Quad::splat(p[0] as f64 * DIGIT_SCALE),
            negated_inverse: Quad::splat(inverse as f64 / DIGIT_SCALE),
            digit_mask: Quad::from_words([SUM_EXPONENT | mask; 4]),
            unscale: Quad::splat(1.0 / DIGIT_SCALE),
            scaled_centre: Quad::splat(centre * DIGIT_SCALE),
            negated_centre: Quad::splat(-centre),
            shift_high: Quad::splat(shift_high(L)),
            shifts: Quad::splat(shift_high(L) + SHIFT_LOW),
            shift_low: Quad::splat(SHIFT_LOW),
            weights: array!(|half| array!(|j| {
                Quad::from_words(array!(|lane| weights[4 * half + lane][j].to_bits()))
            })),
            negated_p: array!(|j| Quad::splat(-normalised(p)[j])),
            quotient_factor: Quad::splat(1.0 / top_limbs),
        }
    }
}

/// The products of limbs that are summed before the reduction.
#[derive(Clone, Copy)]
enum Terms {
    Products(u64),
    /// Each pair of limbs once.
    Square,
    /// One row for each limb. They begin at the same sum as the folds.
    Fixed,
}

/// The start values cancel what the exponents of all terms add to each limb.
const fn begin<const L: usize>(terms: Terms) -> Begin<L> {
    let mut halves = [[0u64; L]; 2];
    let begin = halves.as_flattened_mut();
    let mut j = 0;
    while j < L {
        let mut i = 0;
        while i < L {
            match terms {
                Terms::Products(count) => subtract_exponents::<L>(begin, i + j, count),
                Terms::Square => subtract_exponents::<L>(begin, i + j, (i <= j) as u64),
                Terms::Fixed => subtract_exponents::<L>(begin, folded(L) + j, 1),
            }
            // The row that takes limb i away.
            match terms {
                _ if i >= folded(L) => subtract_exponents::<L>(begin, i + j, 1),
                Terms::Fixed => {}
                _ => subtract_exponents::<L>(begin, folded(L) + j, 1),
            }
            i += 1;
        }
        j += 1;
    }
    // The cancelled sums get no lower half from p, and the topmost sum is read as a number.
    begin[L - 2] = begin[L - 2].wrapping_add(SHIFT_LOW.to_bits());
    begin[L - 1] = begin[L - 1].wrapping_add(SHIFT_LOW.to_bits());
    begin[2 * L - 1] = begin[2 * L - 1].wrapping_add(SHIFT_LOW.to_bits());
    // Each sum with a digit gets half of a limb's range, which gives the digit its sign. It borrows
    // its exponent from the next sum, and 2^57 to be positive.
    let borrowed = SUM_EXPONENT + (1 << 57);
    let mut i = match terms {
        Terms::Products(1) | Terms::Square => 1,
        Terms::Products(_) => 0,
        Terms::Fixed => folded(L),
    };
    while i < 2 * L - 1 {
        begin[i] = begin[i].wrapping_add((1 << (limb_bits(L) - 1)) + borrowed);
        begin[i + 1] = begin[i + 1].wrapping_sub(borrowed >> limb_bits(L));
        i += 1;
    }
    array!(|half| array!(|i| Quad::from_words([halves[half][i]; 4])))
}

/// Subtracts what the exponents of so many terms add to sum `i` and the next.
const fn subtract_exponents<const L: usize>(begin: &mut [u64], i: usize, terms: u64) {
    begin[i] = begin[i].wrapping_sub(terms.wrapping_mul(SHIFT_LOW.to_bits()));
    begin[i + 1] = begin[i + 1].wrapping_sub(terms.wrapping_mul(shift_high(L).to_bits()));
}

/// 2^exponent modulo p, by doubling or halving.
const fn power_of_two<const L: usize>(mut exponent: i32, p: [u64; L]) -> [u64; L] {
    let mut power = array!(|i| (i == 0) as u64);
    while exponent > 0 {
        let (doubled, _) = plus(power, 1, power);
        let (reduced, carry) = plus(doubled, -1, p);
        power = if carry < 0 { doubled } else { reduced };
        exponent -= 1;
    }
    while exponent < 0 {
        let (even, _) = plus(power, (power[0] & 1) as i64, p);
        let mut i = 0;
        while i < L {
            let above = if i + 1 < L { even[i + 1] & 1 } else { 0 };
            power[i] = even[i] >> 1 | above << (limb_bits(L) - 1);
            i += 1;
        }
        exponent += 1;
    }
    power
}

/// `a + factor · b`, and its topmost limb with a sign. That limb may have more than B bits.
const fn plus<const L: usize>(mut a: [u64; L], factor: i64, b: [u64; L]) -> ([u64; L], i64) {
    let mut sum = 0i64;
    let mut i = 0;
    while i < L {
        sum = (sum >> limb_bits(L)) + a[i].cast_signed() + factor * b[i].cast_signed();
        a[i] = sum.cast_unsigned() & if i + 1 < L { (1 << limb_bits(L)) - 1 } else { u64::MAX };
        i += 1;
    }
    (a, sum)
}

const fn normalised<const L: usize>(mut limbs: [u64; L]) -> [f64; L] {
    let mut numbers = [0.0; L];
    let mut i = 0;
    while i < L {
        numbers[i] = limbs[i] as f64;
        if i < L - 1 && limbs[i] >= 1 << (limb_bits(L) - 1) {
            numbers[i] -= (1u64 << limb_bits(L)) as f64;
            limbs[i + 1] += 1;
        }
        i += 1;
    }
    numbers
}
