//! Unknown integers, of which only ranges and linear relations are known.
//!
//! Ranges alone are too coarse: they do not show that a number minus its upper bits is small. So
//! each integer is either free within its range, or a linear combination of earlier ones. Only
//! inputs, products and remainders are free. [`Integer::range`] substitutes the combinations, in
//! which equal terms cancel. All arithmetic is exact.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use num_bigint::BigInt;

pub(super) fn power(bits: u64) -> BigInt {
    BigInt::from(1) << bits
}

/// Both ends are included.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Range {
    pub(super) min: BigInt,
    pub(super) max: BigInt,
}

impl Range {
    pub(super) fn new(min: impl Into<BigInt>, max: impl Into<BigInt>) -> Self {
        Range { min: min.into(), max: max.into() }
    }

    pub(super) fn around_zero(max: BigInt) -> Self {
        Range::new(-&max, max)
    }

    pub(super) fn from_bits(bits: u64) -> Self {
        Range::new(0, power(bits) - 1)
    }

    pub(super) fn contains(&self, other: &Self) -> bool {
        self.min <= other.min && other.max <= self.max
    }

    pub(super) fn or(self, other: Self) -> Self {
        Range::new(self.min.min(other.min), self.max.max(other.max))
    }

    pub(super) fn and(self, other: Self) -> Self {
        Range::new(self.min.max(other.min), self.max.min(other.max))
    }

    pub(super) fn magnitude(&self) -> BigInt {
        self.max.clone().max(-&self.min)
    }

    fn times(&self, factor: &BigInt) -> Self {
        let a = &self.min * factor;
        let b = &self.max * factor;
        if a <= b { Range::new(a, b) } else { Range::new(b, a) }
    }

    fn plus(self, other: Self) -> Self {
        Range::new(self.min + other.min, self.max + other.max)
    }

    /// The integers in this range divided by 2^`shift`.
    fn shifted(self, shift: u64) -> Self {
        Range::new(-(-self.min >> shift), self.max >> shift)
    }
}

/// An index into this thread's [`NODES`].
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Integer(pub(super) usize);

/// The sum of the terms, divided by 2^`shift`. A free integer has no terms.
struct Node {
    terms: Vec<(Integer, BigInt)>,
    shift: u64,
    range: Range,
    is_substituted: bool,
}

/// What must be the same integer each time that it is computed, so that it can cancel.
#[derive(PartialEq, Eq, Hash)]
pub(super) enum Name {
    Constant(BigInt),
    Sum(Integer, BigInt),
    Product(Integer, Integer),
    Remainder(Integer, u64),
    AnyOf([u64; 4]),
}

thread_local! {
    static NODES: RefCell<Vec<Node>> = RefCell::default();
    static NAMED: RefCell<HashMap<Name, Integer>> = RefCell::default();
}

impl Integer {
    /// Ends the life of all integers of this thread.
    pub(super) fn forget_all() {
        NODES.take();
        NAMED.take();
    }

    fn new(terms: Vec<(Integer, BigInt)>, shift: u64, range: Range) -> Self {
        NODES.with_borrow_mut(|nodes| {
            let is_substituted = terms.is_empty() || range.min == range.max;
            nodes.push(Node { terms, shift, range, is_substituted });
            Integer(nodes.len() - 1)
        })
    }

    pub(super) fn named(name: Name, make: impl FnOnce() -> Self) -> Self {
        NAMED.with_borrow(|named| named.get(&name).copied()).unwrap_or_else(|| {
            let made = make();
            NAMED.with_borrow_mut(|named| named.insert(name, made));
            made
        })
    }

    pub(super) fn within(range: Range) -> Self {
        Self::new(Vec::new(), 0, range)
    }

    pub(super) fn constant(value: impl Into<BigInt>) -> Self {
        let value = value.into();
        let name = Name::Constant(value.clone());
        Self::named(name, || Self::within(Range::new(value.clone(), value)))
    }

    /// The sum of the terms, divided by 2^`shift`. The caller knows that this leaves no remainder.
    pub(super) fn sum(terms: Vec<(Integer, BigInt)>, shift: u64) -> Self {
        let range = NODES.with_borrow(|nodes| {
            let ranges = terms.iter().map(|(term, factor)| nodes[term.0].range.times(factor));
            ranges.fold(Range::new(0, 0), Range::plus)
        });
        Self::new(terms, shift, range.shifted(shift))
    }

    pub(super) fn plus(self, factor: i32, other: Self) -> Self {
        Self::sum(vec![(self, 1.into()), (other, factor.into())], 0)
    }

    pub(super) fn offset(self, by: BigInt) -> Self {
        if by == BigInt::ZERO {
            return self;
        }
        Self::named(Name::Sum(self, by.clone()), || self.plus(1, Self::constant(by)))
    }

    pub(super) fn scaled(self, factor: BigInt) -> Self {
        Self::sum(vec![(self, factor)], 0)
    }

    pub(super) fn times(self, other: Self) -> Self {
        Self::named(Name::Product(self, other), || match (self.range(), other.range()) {
            (a, _) if a.min == a.max => other.scaled(a.min),
            (_, b) if b.min == b.max => self.scaled(b.min),
            (a, b) => Self::within(a.times(&b.min).or(a.times(&b.max))),
        })
    }

    pub(super) fn low_bits(self, bits: u64) -> Self {
        Self::named(Name::Remainder(self, bits), || {
            let Range { min, max } = self.range();
            if &min >> bits == max >> bits {
                return self.offset(-(min >> bits << bits));
            }
            Self::within(Range::from_bits(bits))
        })
    }

    pub(super) fn high_bits(self, bits: u64) -> Self {
        let Range { min, max } = self.range();
        self.without(self.low_bits(bits), bits, Range::new(min >> bits, max >> bits))
    }

    /// `(self - rest) / 2^shift`, which the caller knows to be an integer in the range.
    pub(super) fn without(self, rest: Self, shift: u64, range: Range) -> Self {
        if range.min == range.max {
            return Self::constant(range.min);
        }
        Self::new(vec![(self, 1.into()), (rest, (-1).into())], shift, range)
    }

    /// Contains all values that the integer can have.
    pub(super) fn range(self) -> Range {
        NODES.with_borrow_mut(|nodes| {
            if !std::mem::replace(&mut nodes[self.0].is_substituted, true) {
                nodes[self.0].range = self.substituted(nodes).and(nodes[self.0].range.clone());
            }
            let range = nodes[self.0].range.clone();
            assert!(range.min <= range.max, "the model contradicts itself");
            range
        })
    }

    fn substituted(self, nodes: &[Node]) -> Range {
        const FRACTION_BITS: u64 = 1536;
        let mut factors = BTreeMap::from([(self.0, power(FRACTION_BITS))]);
        let mut sum = Range::new(0, 0);
        while let Some((index, factor)) = factors.pop_last() {
            let Node { terms, shift, range, .. } = &nodes[index];
            let Some(zeros) = factor.trailing_zeros() else { continue };
            assert!(zeros >= *shift, "the model needs more bits for fractions");
            if terms.is_empty() {
                sum = sum.plus(range.times(&factor));
            }
            let factor = factor >> shift;
            for (term, weight) in terms {
                *factors.entry(term.0).or_default() += &factor * weight;
            }
        }
        sum.shifted(FRACTION_BITS)
    }
}
