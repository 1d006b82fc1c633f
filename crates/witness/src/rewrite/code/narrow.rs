//! Carries and products for engines without WebAssembly's wide arithmetic, which browsers lack.
//!
//! Each function has the same result as the wide instructions that it stands for.

use super::Instruction::{I64Add, I64And, I64ShrU, I64Sub};
use super::{Code, Number, Value, ZERO};

/// A Montgomery product uses digits of this size, so that a column of 18 products cannot overflow.
const DIGIT_BITS: i64 = 29;
const DIGIT_MASK: i64 = (1 << DIGIT_BITS) - 1;
const DIGITS: usize = 9;
/// The reduction divides by 2^261 and not by 2^256, so one factor is shifted to the left.
const EXCESS_BITS: i64 = DIGIT_BITS * DIGITS as i64 - 256;

/// Pushes the sum, and its carry of 0 or 1.
pub(super) fn push_sum(code: &mut Code<'_>, left: Value, right: Value, carry: Value) {
    let partial = code.with((left, right), I64Add);
    let sum = code.with((partial, carry), I64Add);
    code.push(sum).push(partial).push(left).op().i64_lt_u();
    code.push(sum).push(partial).op().i64_lt_u().i32_or().i64_extend_i32_u();
}

/// Pushes the difference, and its borrow of 0 or -1.
pub(super) fn push_difference(code: &mut Code<'_>, left: Value, right: Value, borrow: Value) {
    let partial = code.with((left, right), I64Sub);
    let difference = code.with((partial, borrow), I64Add);
    code.push(difference).push(ZERO).push(left).push(right).op().i64_lt_u();
    code.push(partial).push(difference).op().i64_lt_u().i32_or().i64_extend_i32_u().i64_sub();
}

/// Pushes the low and the high limb of `a * b + c + d`.
pub(super) fn push_multiply_add(code: &mut Code<'_>, operands: [Value; 4]) {
    let [a, b, c, d] = operands.map(|limb| halves(code, limb));
    // With halves, the same expression fits into one limb.
    let mut step = |a, b, c, d| {
        code.push(a).push(b).op().i64_mul();
        code.push(c).push(d).op().i64_add().i64_add();
        let sum = code.pop();
        (halves(code, sum), sum)
    };
    let ([lowest, carry], _) = step(a[0], b[0], c[0], d[0]);
    let ([middle, upper], _) = step(a[1], b[0], c[1], carry);
    let ([_, carry], middle) = step(a[0], b[1], d[1], middle);
    let (_, high) = step(a[1], b[1], upper, carry);
    code.push(lowest).push(middle).op().i64_const(32).i64_shl().i64_or();
    code.push(high);
}

fn halves(code: &mut Code<'_>, limb: Value) -> [Value; 2] {
    let low = code.with((limb, Value::Constant(u32::MAX.into())), I64And);
    [low, code.with((limb, Value::Constant(32)), I64ShrU)]
}

/// `left * right / 2^256` modulo the prime, and below twice the prime.
pub(super) fn product(code: &mut Code<'_>, left: Number, right: Number) -> Number {
    let left = digits(code, left, EXCESS_BITS);
    let right = digits(code, right, 0);
    let modulus = digits(code, Code::constant(code.field.modulus), 0);
    let inverse = code.field.inverse.cast_signed() & DIGIT_MASK;
    let mut factors = Vec::new();
    let mut result = Vec::new();
    let mut carry = ZERO;
    for column in 0..2 * DIGITS {
        code.push(carry);
        for (first, second) in [(&left, &right), (&factors, &modulus)] {
            for (index, digit) in first.iter().enumerate().take(column + 1) {
                if let Some(other) = second.get(column - index).filter(|limb| **limb != ZERO) {
                    code.push(*digit).push(*other).op().i64_mul().i64_add();
                }
            }
        }
        let sum = code.pop();
        code.push(sum).push(sum);
        if column < DIGITS {
            code.op().i64_const(inverse).i64_mul().i64_const(DIGIT_MASK).i64_and();
            factors.push(code.pop());
            code.push(factors[column]).push(modulus[0]).op().i64_mul().i64_add();
        } else {
            code.op().i64_const(DIGIT_MASK).i64_and();
            result.push(code.pop());
        }
        code.op().i64_const(DIGIT_BITS).i64_shr_u();
        carry = code.pop();
    }
    [0, 64, 128, 192].map(|first| bits(code, &result, DIGIT_BITS, first, 64))
}

/// The digits of a number after a shift to the left.
fn digits(code: &mut Code<'_>, number: Number, shift: i64) -> Vec<Value> {
    let digit = |index| bits(code, &number, 64, DIGIT_BITS * index - shift, DIGIT_BITS);
    (0..DIGITS as i64).map(digit).collect()
}

/// Takes `count` bits from a number whose parts have `width` bits. Constants give a constant.
fn bits(code: &mut Code<'_>, parts: &[Value], width: i64, first: i64, count: i64) -> Value {
    let mask = u64::MAX >> (64 - count);
    let mut constant = 0;
    let mut variables = 0;
    for (index, part) in (0..).zip(parts) {
        match (*part, index * width - first) {
            (_, shift) if shift <= -width || shift >= count => continue,
            (Value::Constant(part), shift @ 0..) => constant |= part << shift,
            (Value::Constant(part), shift) => constant |= part >> -shift,
            (part, shift @ 0..) => _ = code.push(part).op().i64_const(shift).i64_shl(),
            (part, shift) => _ = code.push(part).op().i64_const(-shift).i64_shr_u(),
        }
        variables += usize::from(matches!(part, Value::Variable(_)));
    }
    if variables == 0 {
        return Value::Constant(constant & mask);
    }
    code.push(Value::Constant(constant));
    (0..variables).for_each(|_| _ = code.op().i64_or());
    code.push(Value::Constant(mask)).op().i64_and();
    code.pop()
}
