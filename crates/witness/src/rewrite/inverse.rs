//! Inverses by Bernstein and Yang's steps of division ("Fast constant-time gcd computation and
//! modular inversion"), in batches, and in variable time.
//!
//! `f` and `g` begin as the prime and the value. Each step makes one of them smaller by a bit, and
//! only looks at their lowest bits. So a batch of steps is computed with 64-bit numbers, as a
//! matrix that is then applied to the whole numbers. `d` and `e` tell which multiples of the value
//! `f` and `g` are. At the end `g` is 0, `f` is 1 or -1, and `d` is the inverse or its negation.

use wasm_encoder::BlockType;

use super::code::{Code, Instruction, Number, Value, ZERO};
use super::functions::{
    A, LONG_MONTGOMERY, R, short, write, write_signed, write_times_radix_squared,
};

/// The steps of a batch. The numbers of a matrix are at most 2^60.
const STEPS: u64 = 60;

/// A signed number of 320 bits.
type Signed = [Value; 5];

pub(super) fn invert(code: &mut Code<'_>) {
    let element = code.load(A, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let number = short(code, element);
    // 1, 0 and -1 are their own inverses. For 0 this is what circom defines.
    code.push(number).push(Value::Constant(1)).op().i64_add().i64_const(3).i64_lt_u();
    code.op().if_(BlockType::Empty);
    write_signed(code, R, number);
    code.op().return_().end();
    let of_short = short_inverse(code, number);
    write(code, R, of_short);
    code.op().return_().end();

    let inverse = inverse(code);
    // The inverse of a long Montgomery form lacks two factors.
    code.push(element).push(LONG_MONTGOMERY).op().i64_ge_u().if_(BlockType::Empty);
    write_times_radix_squared(code, inverse);
    code.op().else_();
    write(code, R, inverse);
    code.op().end();
}

/// The inverse of a short number n, with which circuits compare bytes. It is (1 + t p) / |n| or its
/// negation, for the t that leaves no remainder.
fn short_inverse(code: &mut Code<'_>, number: Value) -> Number {
    let modulus @ [a, b, c, d] = Code::constant(code.field.modulus);
    let sign = code.with((number, Value::Constant(63)), Instruction::I64ShrS);
    let flipped = code.with((number, sign), Instruction::I64Xor);
    let size = code.with((flipped, sign), Instruction::I64Sub);
    let (_, rest) = divide_short(code, &[a, b, c, d, ZERO], size);
    // Euclid's algorithm. Each remainder is -p times its factor, modulo |n|.
    let remainders = [size, rest].map(|value| code.variable(value));
    let factors = [ZERO, Value::Constant(u64::MAX)].map(|value| code.variable(value));
    code.op().loop_(BlockType::Empty);
    let quotient = code.with((remainders[0], remainders[1]), Instruction::I64DivU);
    for [old, new] in [remainders, factors] {
        code.push(new).push(old).push(new).push(quotient).op().i64_mul().i64_sub();
        code.set(new);
        code.set(old);
    }
    code.push(remainders[1]).push(ZERO).op().i64_ne().br_if(0).end();
    let positive = code.with((factors[0], size), Instruction::I64Add);
    let factor = code.with((positive, size), Instruction::I64RemU);
    let multiple = code.row(&[Value::Constant(1), ZERO, ZERO, ZERO], &modulus, factor);
    let (inverse, _) = divide_short(code, &multiple, size);
    let (negated, _) = code.subtract(modulus, inverse);
    code.choose(sign, negated, inverse)
}

/// The quotient and the remainder of five limbs. The divisor is short, and exceeds the last one.
fn divide_short(code: &mut Code<'_>, limbs: &[Value], divisor: Value) -> (Number, Value) {
    let mut quotient = [ZERO; 4];
    let mut rest = limbs[4];
    for (limb, shift) in (0..4).rev().flat_map(|limb| [(limb, 32), (limb, 0)]) {
        code.push(limbs[limb]).op().i64_const(shift).i64_shr_u().i32_wrap_i64().i64_extend_i32_u();
        code.push(rest).op().i64_const(32).i64_shl().i64_or();
        let part = code.pop();
        let digit = code.with((part, divisor), Instruction::I64DivU);
        code.push(part).push(digit).push(divisor).op().i64_mul().i64_sub();
        rest = code.pop();
        code.push(quotient[limb]).push(digit).op().i64_const(shift).i64_shl().i64_or();
        quotient[limb] = code.pop();
    }
    (quotient, rest)
}

/// The inverse of the operand's 256 bits.
fn inverse(code: &mut Code<'_>) -> Number {
    let [a, b, c, d] = Code::constant(code.field.modulus);
    let f = [a, b, c, d, ZERO].map(|limb| code.variable(limb));
    let [a, b, c, d] = code.load_number(A, 8);
    let g = [a, b, c, d, ZERO].map(|limb| code.variable(limb));
    let d = [ZERO; 5].map(|limb| code.variable(limb));
    let e = [Value::Constant(1), ZERO, ZERO, ZERO, ZERO].map(|limb| code.variable(limb));
    let delta = code.variable(Value::Constant(1));

    code.op().block(BlockType::Empty).loop_(BlockType::Empty);
    let rest = code.any(&g);
    code.push(rest).op().i64_eqz().br_if(1);
    let matrix = batch(code, f[0], g[0], delta);
    let results = matrix.map(|row| {
        let numbers = combine(code, row, f, g);
        let multiples = combine(code, row, d, e);
        (divide(code, numbers), divide_modulo(code, multiples))
    });
    let new = [results[0].0, results[0].1, results[1].0, results[1].1];
    for (variable, value) in [f, d, g, e].as_flattened().iter().zip(new.as_flattened()) {
        code.push(*value).set(*variable);
    }
    code.op().br(0).end().end();

    // With the sign of f, which is 1 or -1. A negative result then gets the prime.
    let sign = [f[4]; 4];
    let flipped = code.each([d[0], d[1], d[2], d[3]], sign, Instruction::I64Xor);
    let (number, _) = code.subtract(flipped, sign);
    let negative = code.with((d[4], f[4]), Instruction::I64Xor);
    let prime = code.each(Code::constant(code.field.modulus), [negative; 4], Instruction::I64And);
    code.add(number, prime)
}

/// Makes steps with the lowest bits of `f` and `g`. Returns the matrix of all steps, times 2^STEPS.
fn batch(code: &mut Code<'_>, f: Value, g: Value, delta: Value) -> [[Value; 2]; 2] {
    let one = Value::Constant(1);
    let [f, g, left] = [f, g, Value::Constant(STEPS)].map(|value| code.variable(value));
    let [u, v, q, r] = [one, ZERO, ZERO, one].map(|value| code.variable(value));
    code.op().block(BlockType::Empty).loop_(BlockType::Empty);
    // All steps until g is odd.
    code.push(one).push(left).op().i64_shl();
    code.push(g).op().i64_or().i64_ctz();
    let zeros = code.pop();
    code.push(g).push(zeros).op().i64_shr_u();
    code.set(g);
    code.push(u).push(zeros).op().i64_shl();
    code.set(u);
    code.push(v).push(zeros).op().i64_shl();
    code.set(v);
    code.push(delta).push(zeros).op().i64_add();
    code.set(delta);
    code.push(left).push(zeros).op().i64_sub();
    code.set(left);
    code.push(left).op().i64_eqz().br_if(1);
    // If delta is positive, f becomes g, and g becomes -f.
    code.push(delta).push(ZERO).op().i64_gt_s().if_(BlockType::Empty);
    code.push(ZERO).push(delta).op().i64_sub();
    code.set(delta);
    for (first, second) in [(f, g), (u, q), (v, r)] {
        code.push(second).push(ZERO).push(first).op().i64_sub();
        code.set(second);
        code.set(first);
    }
    code.op().end();
    // Adds a multiple of f to g, so that up to six of the next steps only halve g. Modulo 64,
    // f (2 - f²) is the inverse of f. Delta stays at most 0 before each of these steps.
    code.push(one).push(delta).op().i64_sub();
    let mut count = code.pop();
    for most in [left, Value::Constant(6)] {
        code.push(count).push(most).push(count).push(most).op().i64_lt_s().select();
        count = code.pop();
    }
    code.push(f).push(f).op().i64_mul().i64_const(2).i64_sub();
    code.push(f).op().i64_mul();
    code.push(g).op().i64_mul();
    code.push(Value::Constant(u64::MAX))
        .push(count)
        .op()
        .i64_shl()
        .i64_const(-1)
        .i64_xor()
        .i64_and();
    let factor = code.pop();
    for (from, to) in [(f, g), (u, q), (v, r)] {
        code.push(from).push(factor).op().i64_mul();
        code.push(to).op().i64_add();
        code.set(to);
    }
    code.op().br(0).end().end();
    [[u, v], [q, r]]
}

/// `row[0] * x + row[1] * y`.
fn combine(code: &mut Code<'_>, row: [Value; 2], x: Signed, y: Signed) -> Signed {
    let mut sum = vec![ZERO; 5];
    for (factor, number) in row.into_iter().zip([x, y]) {
        sum = code.row(&sum[..5], &number, factor);
        // The factor is signed, and was taken as a number that is 2^64 larger if it is negative.
        let sign = code.with((factor, Value::Constant(63)), Instruction::I64ShrS);
        let [a, b, c, d, _] = number;
        let excess = code.each([a, b, c, d], [sign; 4], Instruction::I64And);
        let (high, _) = code.subtract([sum[1], sum[2], sum[3], sum[4]], excess);
        sum[1..5].copy_from_slice(&high);
    }
    [sum[0], sum[1], sum[2], sum[3], sum[4]]
}

/// Divides by 2^STEPS.
fn divide(code: &mut Code<'_>, number: Signed) -> Signed {
    let steps = Value::Constant(STEPS);
    [0, 1, 2, 3, 4].map(|limb| {
        let Some(next) = number.get(limb + 1) else {
            return code.with((number[limb], steps), Instruction::I64ShrS);
        };
        let low = code.with((number[limb], steps), Instruction::I64ShrU);
        let high = code.with((*next, Value::Constant(64 - STEPS)), Instruction::I64Shl);
        code.with((low, high), Instruction::I64Or)
    })
}

/// Divides by 2^STEPS modulo the prime. The result is at least -prime and below the prime, if the
/// number is the sum of two such results with the factors of a matrix.
fn divide_modulo(code: &mut Code<'_>, number: Signed) -> Signed {
    let modulus = Code::constant(code.field.modulus);
    let inverse = Value::Constant(code.field.inverse);
    let factor = code.with((number[0], inverse), Instruction::I64Mul);
    let mask = Value::Constant((1 << STEPS) - 1);
    let factor = code.with((factor, mask), Instruction::I64And);
    let sum = code.row(&number[..4], &modulus, factor);
    let last = code.with((sum[4], number[4]), Instruction::I64Add);
    let [a, b, c, d, last] = divide(code, [sum[0], sum[1], sum[2], sum[3], last]);
    // Minus the prime, unless it is negative.
    let sign = code.with((last, Value::Constant(63)), Instruction::I64ShrS);
    let other = code.with((sign, Value::Constant(u64::MAX)), Instruction::I64Xor);
    let prime = code.each(modulus, [other; 4], Instruction::I64And);
    let ([a, b, c, d], borrow) = code.subtract([a, b, c, d], prime);
    [a, b, c, d, code.with((last, borrow), Instruction::I64Add)]
}
