//! What the operations need to know of a modulus.

use super::arch::Quad;
use super::{EXPONENT, HALF, Half, LIMB_BITS, LIMB_MASK, LIMBS, Lanes};
use crate::field::negated_inverse;
use crate::simd::doubles::{SHIFT_HIGH, SHIFT_LOW, less};

/// Number of the lowest sums of a product that are folded into the others.
pub(super) const FOLDED: usize = 3;

/// A finished sum has these bits above its lowest 58. They are the exponent of 2^65, so one mask
/// turns its digit into a floating-point number.
const SUM_EXPONENT: u64 = (EXPONENT * DIGIT_SCALE).to_bits();
/// What the last bit of that number weighs. The constants that meet a digit make up for it.
const DIGIT_SCALE: f64 = (1 << 13) as f64;

/// The start value of each sum of a product.
pub(super) type Begin = [Quad; 2 * LIMBS];

/// All but `weights` have four equal lanes.
#[repr(C)]
pub(super) struct Constants {
    pub(super) begin_product: Begin,
    pub(super) begin_two_products: Begin,
    pub(super) begin_square: Begin,
    pub(super) begin_fixed: Begin,
    /// 2^(51 i − 153) modulo p, for each folded sum i.
    pub(super) folds: [Half; FOLDED],
    pub(super) p: Half,
    pub(super) digit_mask: Quad,
    /// The lowest limb of p.
    pub(super) scaled_p: Quad,
    /// `-1/p` modulo 2^51.
    pub(super) negated_inverse: Quad,
    pub(super) unscale: Quad,
    /// The centre is 2^52 and half of a limb's range.
    pub(super) scaled_centre: Quad,
    pub(super) negated_centre: Quad,
    pub(super) shift_high: Quad,
    pub(super) shifts: Quad,
    pub(super) shift_low: Quad,
    /// Lane i has 2^(51 i + 102) modulo p, up to lane 4. The other lanes repeat that one.
    pub(super) weights: Lanes,
    /// -p with normalised limbs.
    pub(super) negated_p: Half,
    /// 2^204 / p, where 2^204 is the weight of the topmost limb.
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

impl Constants {
    pub(super) const fn new(modulus: &[u64; 4]) -> Constants {
        let p = to_limbs(modulus);
        let folds: [_; FOLDED] = array!(|i| power_of_two(51 * i as i32 - 153, p));
        let scales = [1.0, DIGIT_SCALE, DIGIT_SCALE];
        let [a, b, c, d, e] = array!(|i| normalised(power_of_two(51 * i as i32 + 102, p)));
        let inverse = negated_inverse(modulus[0]) & LIMB_MASK;
        let upper_words = modulus[3] as f64 * (1u128 << 64) as f64 + modulus[2] as f64;
        Constants {
            begin_product: begin(Terms::Products(1)),
            begin_two_products: begin(Terms::Products(2)),
            begin_square: begin(Terms::Square),
            begin_fixed: begin(Terms::Fixed),
            folds: array!(|i| array!(|j| Quad::splat(folds[i][j] as f64 / scales[i]))),
            p: array!(|j| Quad::splat(p[j] as f64)),
            scaled_p: Quad::splat(p[0] as f64 * DIGIT_SCALE),
            negated_inverse: Quad::splat(inverse as f64 / DIGIT_SCALE),
            digit_mask: Quad::from_words([SUM_EXPONENT | LIMB_MASK; 4]),
            unscale: Quad::splat(1.0 / DIGIT_SCALE),
            scaled_centre: Quad::splat((EXPONENT + HALF as f64) * DIGIT_SCALE),
            negated_centre: Quad::splat(-EXPONENT - HALF as f64),
            shift_high: Quad::splat(SHIFT_HIGH),
            shifts: Quad::splat(SHIFT_HIGH + SHIFT_LOW),
            shift_low: Quad::splat(SHIFT_LOW),
            weights: [
                array!(|j| Quad::from_words(array!(|i| [a, b, c, d][i][j].to_bits()))),
                array!(|j| Quad::splat(e[j])),
            ],
            negated_p: array!(|j| Quad::splat(-normalised(p)[j])),
            quotient_factor: Quad::splat((1u128 << 76) as f64 / upper_words),
        }
    }
}

/// The products of limbs that are summed before the reduction.
#[derive(Clone, Copy)]
enum Terms {
    Products(u64),
    /// Each pair of limbs once.
    Square,
    /// Five rows that begin at the same limb as the folds.
    Fixed,
}

/// The start values cancel what the exponents of all terms add to each limb.
const fn begin(terms: Terms) -> Begin {
    let mut begin = [0u64; 2 * LIMBS];
    let mut j = 0;
    while j < LIMBS {
        let mut i = 0;
        while i < LIMBS {
            begin = match terms {
                Terms::Products(count) => less(begin, i + j, count),
                Terms::Square => less(begin, i + j, (i <= j) as u64),
                Terms::Fixed => less(begin, FOLDED + j, 1),
            };
            // The row that takes limb i away.
            begin = match terms {
                _ if i >= FOLDED => less(begin, i + j, 1),
                Terms::Fixed => begin,
                _ => less(begin, FOLDED + j, 1),
            };
            i += 1;
        }
        j += 1;
    }
    // The cancelled sums get no lower half from p, and the topmost sum is read as a number.
    begin = array!(|i| match i {
        3 | 4 | 9 => begin[i].wrapping_add(SHIFT_LOW.to_bits()),
        _ => begin[i],
    });
    // Each sum with a digit gets half of a limb's range, which gives the digit its sign. It borrows
    // its exponent from the next sum, and 2^57 to be positive.
    let borrowed = SUM_EXPONENT + (1 << 57);
    let mut i = match terms {
        Terms::Products(1) | Terms::Square => 1,
        Terms::Products(_) => 0,
        Terms::Fixed => FOLDED,
    };
    while i < 2 * LIMBS - 1 {
        begin[i] = begin[i].wrapping_add(HALF + borrowed);
        begin[i + 1] = begin[i + 1].wrapping_sub(borrowed >> LIMB_BITS);
        i += 1;
    }
    array!(|i| Quad::from_words([begin[i]; 4]))
}

/// 2^exponent modulo p, by doubling or halving.
const fn power_of_two(mut exponent: i32, p: [u64; LIMBS]) -> [u64; LIMBS] {
    let mut power = [1, 0, 0, 0, 0];
    while exponent > 0 {
        let (doubled, _) = plus(power, 1, power);
        let (reduced, carry) = plus(doubled, -1, p);
        power = if carry < 0 { doubled } else { reduced };
        exponent -= 1;
    }
    while exponent < 0 {
        let ((even, _), mut i) = (plus(power, (power[0] & 1) as i64, p), 0);
        while i < LIMBS {
            let above = if i + 1 < LIMBS { even[i + 1] & 1 } else { 0 };
            power[i] = even[i] >> 1 | above << (LIMB_BITS - 1);
            i += 1;
        }
        exponent += 1;
    }
    power
}

/// `a + factor · b`, and its topmost limb with a sign. That limb may have more than 51 bits.
const fn plus(mut a: [u64; LIMBS], factor: i64, b: [u64; LIMBS]) -> ([u64; LIMBS], i64) {
    let (mut sum, mut i) = (0i64, 0);
    while i < LIMBS {
        sum = (sum >> LIMB_BITS) + a[i].cast_signed() + factor * b[i].cast_signed();
        a[i] = sum.cast_unsigned() & if i + 1 < LIMBS { LIMB_MASK } else { u64::MAX };
        i += 1;
    }
    (a, sum)
}

/// Splits a number into limbs.
const fn to_limbs(words: &[u64; 4]) -> [u64; LIMBS] {
    let [a, b, c, d] = *words;
    let limbs = [a, a >> 51 | b << 13, b >> 38 | c << 26, c >> 25 | d << 39];
    let [a, b, c, e] = limbs;
    [a & LIMB_MASK, b & LIMB_MASK, c & LIMB_MASK, e & LIMB_MASK, d >> 12]
}

const fn normalised(mut limbs: [u64; LIMBS]) -> [f64; LIMBS] {
    let mut numbers = [0.0; LIMBS];
    let mut i = 0;
    while i < LIMBS {
        numbers[i] = limbs[i] as f64;
        if i < LIMBS - 1 && limbs[i] >= HALF {
            numbers[i] -= 2.0 * HALF as f64;
            limbs[i + 1] += 1;
        }
        i += 1;
    }
    numbers
}
