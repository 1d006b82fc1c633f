//! A vector register with unknown contents. One [`Integer`] stands for any of its lanes.
//!
//! The functions panic if some value in the range would overflow, or lose bits by accident.

use num_bigint::BigInt;

use super::integer::{Integer, Name, Range, power};

/// Either four real lanes, or a tag and an unknown number. It has the layout of a real register,
/// because the kernels load their constants from memory.
#[derive(Clone, Copy, Default)]
#[repr(C, align(32))]
pub(crate) struct Register(pub(super) [u64; 4]);

/// Tags that no constant of the kernels equals.
const INTEGER: u64 = u64::from_be_bytes(*b"integer?");
const FLOAT: u64 = u64::from_be_bytes(*b"floating");

/// Significant bits of an `f64`.
const PRECISION: u64 = 53;
/// The stored exponent of an `f64` whose last bit weighs 1.
const BIAS: i64 = 1075;

/// The integer times 2 to this power.
#[derive(Clone, Copy)]
pub(super) struct Float(pub(super) Integer, pub(super) i64);

impl From<Integer> for Register {
    fn from(integer: Integer) -> Self {
        Register([INTEGER, integer.0 as u64, 0, 0])
    }
}

impl From<Float> for Register {
    fn from(Float(integer, exponent): Float) -> Self {
        Register([FLOAT, integer.0 as u64, exponent as u64, 0])
    }
}

impl From<Register> for [u64; 4] {
    fn from(register: Register) -> Self {
        register.0
    }
}

impl Register {
    pub(super) fn constant(self) -> u64 {
        assert_eq!(self.0, [self.0[0]; 4], "the model needs a constant here");
        self.0[0]
    }

    /// The bits, up to a multiple of 2^64. Sums may wrap around until they are interpreted.
    pub(super) fn wrapping(self) -> Integer {
        match self.0 {
            [INTEGER, index, ..] => Integer(index as usize),
            [FLOAT, ..] => self.float().bits(),
            _ => Integer::constant(self.constant()),
        }
    }

    pub(super) fn unsigned(self, bits: u64) -> Integer {
        self.within(&Range::from_bits(bits))
    }

    pub(super) fn signed(self) -> Integer {
        self.within(&Range::new(i64::MIN, i64::MAX))
    }

    fn within(self, allowed: &Range) -> Integer {
        let integer = self.wrapping();
        let Range { min, max } = integer.range();
        let wrapped: BigInt = (&max - &allowed.min) >> 64 << 64;
        let range = Range::new(min - &wrapped, max - &wrapped);
        assert!(allowed.contains(&range), "{range:?} overflows {allowed:?}");
        integer.offset(-wrapped)
    }

    pub(super) fn float(self) -> Float {
        match self.0 {
            [FLOAT, index, exponent, _] => Float(Integer(index as usize), exponent as i64),
            [INTEGER, ..] => Float::from_bits(self.unsigned(63)),
            lanes if lanes == [lanes[0]; 4] => Float::constant(lanes[0]),
            lanes => {
                let ranges = lanes.map(|lane| Float::constant(lane).integer().range());
                let range = ranges.into_iter().reduce(Range::or).unwrap();
                Float(Integer::named(Name::AnyOf(lanes), || Integer::within(range)), 0)
            }
        }
    }
}

impl Float {
    fn constant(bits: u64) -> Self {
        if bits << 1 == 0 {
            return Float(Integer::constant(0), 0);
        }
        let digits = (bits % (1 << 52) + (1 << 52)) as i64 * if bits >> 63 == 0 { 1 } else { -1 };
        let zeros = i64::from(digits.trailing_zeros());
        Float(Integer::constant(digits >> zeros), (bits << 1 >> 53) as i64 - BIAS + zeros)
    }

    fn from_bits(bits: Integer) -> Self {
        let exponent = i64::try_from(bits.range().min >> 52).unwrap();
        let digits = bits.offset(BigInt::from(1 - exponent) << 52);
        assert!(
            exponent > 0 && has_one_exponent(&digits.range()),
            "bits overflow into an exponent"
        );
        Float(digits, exponent - BIAS)
    }

    fn bits(self) -> Integer {
        let range = self.0.range();
        assert!(has_one_exponent(&range), "the exponent of {range:?} varies");
        let digits = Integer::sum(vec![(self.0, power(PRECISION))], range.min.bits());
        let exponent = self.1 + range.min.bits() as i64 - PRECISION as i64 + BIAS;
        digits.offset(BigInt::from(exponent - 1) << 52)
    }

    pub(super) fn integer(self) -> Integer {
        self.0.scaled(power(self.1.try_into().expect("a limb is no fraction")))
    }

    /// The exact product.
    pub(super) fn times(self, other: Self) -> Self {
        Float(self.0.times(other.0), self.1 + other.1)
    }

    /// `self + sign · other`, rounded.
    pub(super) fn plus(self, sign: i32, other: Self) -> Self {
        self.plus_exactly(sign, other).rounded()
    }

    pub(super) fn plus_exactly(self, sign: i32, other: Self) -> Self {
        let exponent = self.1.min(other.1);
        let weight = |term: Self| power(term.1.abs_diff(exponent));
        let terms = vec![(self.0, weight(self)), (other.0, sign * weight(other))];
        Float(Integer::sum(terms, 0), exponent)
    }

    fn rounded(self) -> Self {
        let range = self.0.range();
        if range.magnitude() <= power(PRECISION) {
            return self;
        }
        // The kernels round on purpose only by adding a large constant, and in estimates of
        // quotients, which are fractions.
        let (lost, shift) = if has_one_exponent(&range) {
            (range.min.bits() - PRECISION, range.min.bits() - PRECISION)
        } else {
            assert!(self.1 < 0, "{range:?} is neither exact nor rounded at a fixed bit");
            (range.magnitude().bits() - PRECISION, 0)
        };
        let error = Integer::within(Range::around_zero(power(lost - 1)));
        let range = Range::new(nearest(range.min) >> shift, nearest(range.max) >> shift);
        Float(self.0.without(error, shift, range), self.1 + shift as i64)
    }
}

/// The next power of two is included, because its bits follow those of the number before it.
fn has_one_exponent(range: &Range) -> bool {
    range.min > BigInt::ZERO && range.max <= power(range.min.bits())
}

/// The nearest `f64`. Ties go to the even one.
fn nearest(number: BigInt) -> BigInt {
    match number.bits().saturating_sub(PRECISION) {
        0 => number,
        lost => (power(lost - 1) - u8::from(!number.bit(lost)) + number) >> lost << lost,
    }
}
