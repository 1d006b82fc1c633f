//! circom's operators in native code. `rewrite/functions.rs` describes the forms of an element.

use std::array::from_fn;

use crate::numbers::{
    Number, ONE, ZERO, add, divide, divide_modulo, length, product, shift_right, subtract,
    subtract_modulo,
};
use crate::rewrite::constants::Constants;
use crate::rewrite::slots::Slot;

const LONG: u64 = 1 << 63;
const MONTGOMERY: u64 = 1 << 62;

#[derive(Clone, Copy)]
pub(super) struct Element {
    /// The flags and the short value.
    head: u64,
    number: Number,
}

impl Element {
    #[inline]
    pub(super) fn read(bytes: &[u8; 40]) -> Self {
        let [head, number @ ..]: [u64; 5] =
            from_fn(|index| u64::from_le_bytes(bytes.as_chunks().0[index]));
        Self { head, number }
    }

    #[inline]
    pub(super) fn write(self, bytes: &mut [u8; 40]) {
        let [a, b, c, d] = self.number;
        bytes.copy_from_slice([self.head, a, b, c, d].map(u64::to_le_bytes).as_flattened());
    }

    /// A small value gets the short form.
    fn from_normal(number @ [a, b, c, d]: Number) -> Self {
        Self { head: if a >> 31 | b | c | d == 0 { a } else { LONG }, number }
    }

    const fn from_montgomery(number: Number) -> Self {
        Self { head: LONG | MONTGOMERY, number }
    }

    #[inline]
    pub(super) fn short(self) -> Option<i32> {
        (self.head & LONG == 0).then_some(self.head as i32)
    }

    const fn has_montgomery(self) -> bool {
        self.head & MONTGOMERY != 0
    }

    const fn has_only_montgomery(self) -> bool {
        self.head >= LONG | MONTGOMERY
    }

    #[inline]
    pub(super) fn normal(self, field: &Constants) -> Number {
        match self.short() {
            Some(short @ 0..) => [short as u64, 0, 0, 0],
            Some(short) => subtract(field.modulus, [short.unsigned_abs().into(), 0, 0, 0]).0,
            None if self.has_montgomery() => product(self.number, ONE, field),
            None => self.number,
        }
    }

    #[inline]
    fn montgomery(self, field: &Constants) -> Number {
        match self.has_montgomery() {
            true => self.number,
            false => product(self.normal(field), field.powers[1], field),
        }
    }

    pub(super) fn to_long_normal(self, field: &Constants) -> Self {
        Self { head: LONG, number: self.normal(field) }
    }

    /// What circom's power takes for its base, if both operands are at one address.
    pub(super) fn mistaken_base(self, field: &Constants) -> Self {
        Self::from_montgomery(self.normal(field))
    }

    #[inline]
    pub(super) fn is_true(self) -> bool {
        self.short().map_or_else(|| self.number != ZERO, |short| short != 0)
    }

    /// The lowest 32 bits of the signed value.
    pub(super) fn to_int(self, field: &Constants) -> u32 {
        let (sign, magnitude) = self.signed(field);
        (magnitude[0] as u32).wrapping_mul(sign as u32)
    }

    /// Values above half of the prime are negative.
    fn signed(self, field: &Constants) -> (i32, Number) {
        let value = self.normal(field);
        let (negated, _) = subtract(field.modulus, value);
        if subtract(negated, value).1 { (-1, negated) } else { (1, value) }
    }
}

/// The result for short operands, if it is short and cheap.
#[inline(always)]
pub(super) fn operate_short(slot: Slot, a: i32, b: i32) -> Option<i32> {
    // The operators on bits and integers see a negative number as one next to the prime.
    let are_natural = a | b >= 0;
    Some(match slot {
        Slot::Add => a.checked_add(b)?,
        Slot::Sub => a.checked_sub(b)?,
        Slot::Mul => a.checked_mul(b)?,
        Slot::Neg => a.checked_neg()?,
        Slot::Div if (-1..=1).contains(&b) => a.checked_mul(b)?,
        Slot::Eq => (a == b).into(),
        Slot::Neq => (a != b).into(),
        Slot::Gt => (a > b).into(),
        Slot::Geq => (a >= b).into(),
        Slot::Lt => (a < b).into(),
        Slot::Leq => (a <= b).into(),
        Slot::And if are_natural => a & b,
        Slot::Or if are_natural => a | b,
        Slot::Xor if are_natural => a ^ b,
        Slot::Shr if are_natural => a >> b.min(31),
        Slot::Shl if are_natural && b < 32 => (i64::from(a) << b).try_into().ok()?,
        Slot::IntDiv if are_natural => a.checked_div(b)?,
        Slot::Mod if are_natural => a.checked_rem(b)?,
        _ => return None,
    })
}

/// An operator with one operand ignores `b`. `None` for an integer division by zero.
#[inline]
pub(super) fn operate(slot: Slot, a: Element, b: Element, field: &Constants) -> Option<Element> {
    let reduce = |number| subtract_modulo(number, field.modulus, field);
    let cut = |[a, b, c, d]: Number| reduce([a, b, c, d & u64::MAX >> (256 - field.bits)]);
    let bits = |operation: fn(u64, u64) -> u64| {
        let a = a.normal(field);
        let b = b.normal(field);
        cut(from_fn(|limb| operation(a[limb], b[limb])))
    };
    let difference = |a, b| linear(a, b, field, |a, b| subtract_modulo(a, b, field));
    let is_less = |a: Element, b: Element| {
        // This addition makes the negative values the smallest ones.
        let [a, b] =
            [a, b].map(|element| reduce(add(element.normal(field), shift_right(field.modulus, 1))));
        subtract(a, b).1
    };
    let truth = |is_true: bool| [is_true.into(), 0, 0, 0];
    Some(Element::from_normal(match slot {
        Slot::Add | Slot::Sub if b.short() == Some(0) => return Some(a),
        Slot::Add => return Some(linear(a, b, field, |a, b| reduce(add(a, b)))),
        Slot::Sub => return Some(difference(a, b)),
        Slot::Neg => return Some(linear(a, a, field, |a, _| subtract_modulo(ZERO, a, field))),
        Slot::Mul => return Some(multiply(a, b, field)),
        Slot::Div => {
            product(a.montgomery(field), divide_modulo(ONE, b.normal(field), field), field)
        }
        Slot::Inv => divide_modulo(ONE, a.normal(field), field),
        Slot::Pow => power(a, b.normal(field), field),
        Slot::IntDiv if b.is_true() => divide(a.normal(field), b.normal(field)).0,
        Slot::Mod if b.is_true() => divide(a.normal(field), b.normal(field)).1,
        Slot::Shl | Slot::Shr => match b.signed(field) {
            (sign, [distance @ ..256, 0, 0, 0]) => {
                let sign = if slot == Slot::Shr { sign } else { -sign };
                cut(shift_right(a.normal(field), sign * distance as i32))
            }
            _ => ZERO,
        },
        Slot::And => bits(|a, b| a & b),
        Slot::Or => bits(|a, b| a | b),
        Slot::Xor => bits(|a, b| a ^ b),
        Slot::Not => bits(|a, _| !a),
        Slot::Eq | Slot::Neq => truth(difference(a, b).is_true() == (slot == Slot::Neq)),
        Slot::Lt | Slot::Geq => truth(is_less(a, b) == (slot == Slot::Lt)),
        Slot::Gt | Slot::Leq => truth(is_less(b, a) == (slot == Slot::Gt)),
        Slot::LogicalAnd => truth(a.is_true() && b.is_true()),
        Slot::LogicalOr => truth(a.is_true() || b.is_true()),
        Slot::LogicalNot => truth(!a.is_true()),
        _ => return None,
    }))
}

/// About how many steps with short numbers take as long as [`operate`].
pub(super) fn cost(slot: Slot, b: Element) -> u64 {
    match slot {
        Slot::Pow if b.short().is_none_or(i32::is_negative) => 2000,
        Slot::Div | Slot::Inv => 300,
        Slot::Pow | Slot::IntDiv | Slot::Mod => 20,
        _ => 4,
    }
}

/// Applies an operation that is the same in both long forms.
#[inline]
fn linear(
    a: Element,
    b: Element,
    field: &Constants,
    operation: impl Fn(Number, Number) -> Number,
) -> Element {
    match a.has_only_montgomery() || b.has_only_montgomery() {
        true => Element::from_montgomery(operation(a.montgomery(field), b.montgomery(field))),
        false => Element::from_normal(operation(a.normal(field), b.normal(field))),
    }
}

#[inline]
fn multiply(a: Element, b: Element, field: &Constants) -> Element {
    let mixed = |a: Element, b: Element| product(a.montgomery(field), b.normal(field), field);
    match (a.short(), b.short()) {
        (Some(0), _) | (_, Some(1)) => a,
        (Some(1), _) | (_, Some(0)) => b,
        _ if !b.has_montgomery() => Element::from_normal(mixed(a, b)),
        _ if !a.has_montgomery() => Element::from_normal(mixed(b, a)),
        _ => Element::from_montgomery(product(a.number, b.number, field)),
    }
}

fn power(base: Element, exponent: Number, field: &Constants) -> Number {
    if let (Some(2), [distance @ ..254, 0, 0, 0]) = (base.short(), exponent) {
        return shift_right(ONE, -(distance as i32));
    }
    let base = base.montgomery(field);
    let mut power = field.powers[0];
    for bit in (0..length(exponent) as usize).rev() {
        power = product(power, power, field);
        if exponent[bit / 64] >> (bit % 64) & 1 == 1 {
            power = product(power, base, field);
        }
    }
    product(power, ONE, field)
}
