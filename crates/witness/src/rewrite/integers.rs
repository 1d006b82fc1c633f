//! Shifts, divisions and powers.

use wasm_encoder::BlockType;

use super::code::{Code, Instruction, Location, Number, Value, ZERO, after};
use super::functions::{
    A, B, LONG, LONG_MONTGOMERY, LONG_OR_NEGATIVE, R, Write, X, Y, normal_number, operands, short,
    write, write_signed,
};
use super::scratch::Scratch;
use super::slots::Slot;

const BETWEEN_ZEROS: u32 = Scratch::Shifted.address();
const BASE: Location = Scratch::Base.location();
const BASE_NUMBER: Location = Location::Fixed(Scratch::Base.number());
const POWER: Location = Scratch::Power.location();
const EXPONENT_ELEMENT: Location = Scratch::Exponent.location();
const EXPONENT_ADDRESS: u32 = Scratch::Exponent.number();
const EXPONENT: Location = Location::Fixed(EXPONENT_ADDRESS);
const REST: u32 = Scratch::Rest.address();
const QUOTIENT: u32 = Scratch::Quotient.address();

pub(super) const FUNCTIONS: &[(Slot, u32, Write)] = &[
    (Slot::Distance, 1, distance),
    (Slot::Shift, 3, shift),
    (Slot::Shl, 3, shift_left),
    (Slot::Shr, 3, shift_right),
    (Slot::IntDiv, 3, |code| divide_short_or(code, Instruction::I64DivU, QUOTIENT)),
    (Slot::Mod, 3, |code| divide_short_or(code, Instruction::I64RemU, REST)),
    (Slot::Divide, 4, divide),
    (Slot::Pow, 3, power),
    (Slot::Raise, 2, raise),
    (Slot::Inv, 2, super::inverse::invert),
    (Slot::Div, 3, |code| {
        code.pass(&[BASE, B]).call(Slot::Inv);
        code.pass(&[R, BASE, A]).call(Slot::Mul);
    }),
];

/// The distance for a shift, or 1024 if it is larger than any number.
fn distance(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    code.push(element).op().i32_wrap_i64().return_().end();
    code.pass(&[R, X]).call(Slot::Normal);
    let value = code.load_number(X, 0);
    let negated = code.subtract_modulo([ZERO; 4], value);
    for (value, sign) in [(value, 1), (negated, -1)] {
        let high = code.with((value[0], Value::Constant(10)), Instruction::I64ShrU);
        let rest = code.any(&[high, value[1], value[2], value[3]]);
        code.push(rest).op().i64_eqz().if_(BlockType::Empty);
        code.push(value[0]).op().i32_wrap_i64().i32_const(sign).i32_mul().return_().end();
    }
    code.op().i32_const(1024);
}

fn shift(code: &mut Code<'_>) {
    let bits = code.field.bits.cast_signed();
    code.op().local_get(2).i32_const(bits - 1).i32_add().i32_const(2 * bits - 1).i32_ge_u();
    code.op().if_(BlockType::Empty);
    code.store(R, 0, ZERO);
    code.op().return_().end();

    code.push_location(A).push_location(Location::Fixed(BETWEEN_ZEROS)).call(Slot::Normal);
    code.op().i64_const(0).local_get(2).i64_extend_i32_s().i64_sub();
    let first = code.pop();
    let shifted = bits_from(code, first);
    let result = code.cut(shifted);
    write(code, R, result);
}

/// The bits of the number between the zeros, from a position on that may be negative.
fn bits_from(code: &mut Code<'_>, first: Value) -> Number {
    // Only a load of a whole limb gets its value straight from the store.
    let limb = code.with((first, Value::Constant(6)), Instruction::I64ShrS);
    let byte = code.with((limb, Value::Constant(3)), Instruction::I64Shl);
    let bit = code.with((first, Value::Constant(63)), Instruction::I64And);
    let other = code.with((bit, Value::Constant(63)), Instruction::I64Xor);
    let address = (byte, Value::Constant(BETWEEN_ZEROS.into()));
    let address = Location::Computed(code.with(address, Instruction::I64Add));
    let limbs = [0, 8, 16, 24, 32].map(|limb| code.load(address, limb));
    [0, 1, 2, 3].map(|limb| {
        let low = code.with((limbs[limb], bit), Instruction::I64ShrU);
        let high = code.with((limbs[limb + 1], other), Instruction::I64Shl);
        let high = code.with((high, Value::Constant(1)), Instruction::I64Shl);
        code.with((low, high), Instruction::I64Or)
    })
}

fn shift_left(code: &mut Code<'_>) {
    let (a, b, both) = operands(code);
    code.push(both).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz();
    code.push(b).op().i32_wrap_i64().i32_const(32).i32_lt_u().i32_and().if_(BlockType::Empty);
    let numbers = (short(code, a), short(code, b));
    let result = code.with(numbers, Instruction::I64Shl);
    write_signed(code, R, result);
    code.op().return_().end();
    // Big integers compute `1 << n` for each limb. Within three limbs, that is below the prime.
    code.push(both).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz();
    code.push(b).op().i32_wrap_i64().i32_const(3 * 64).i32_lt_u().i32_and().if_(BlockType::Empty);
    let number = short(code, a);
    let distance = short(code, b);
    let bit = code.with((distance, Value::Constant(63)), Instruction::I64And);
    let low = code.with((number, bit), Instruction::I64Shl);
    let high = next_bits(code, number, bit);
    code.store_number(R, 8, [ZERO; 4]);
    code.push_location(R).push(distance).op().i32_wrap_i64().i32_const(6).i32_shr_u();
    code.op().i32_const(3).i32_shl().i32_add();
    let limb = Location::After(code.pop_word(), 0);
    code.store(limb, 8, low);
    code.store(limb, 16, high);
    code.store(R, 0, LONG);
    code.op().else_();
    code.pass(&[R, A, B]).call(Slot::Distance);
    code.call(Slot::Shift);
    code.op().end();
}

fn shift_right(code: &mut Code<'_>) {
    let (a, b, both) = operands(code);
    code.push(both).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz();
    code.push(b).op().i32_wrap_i64().i32_const(32).i32_lt_u().i32_and().if_(BlockType::Empty);
    code.push_location(R).push(a).op().i32_wrap_i64();
    code.push(b).op().i32_wrap_i64().i32_shr_u().i64_extend_i32_u().i64_store(after(0));
    code.op().return_().end();
    // The operand keeps the normal form, because its other bits are usually next.
    code.push(a).push(LONG_MONTGOMERY).op().i64_ge_u().if_(BlockType::Empty);
    code.push_location(A).call(Slot::ToLongNormal);
    code.op().end();
    let distance = short(code, b);
    code.push(a).push(ZERO).op().i64_lt_s();
    code.push(b).push(ZERO).op().i64_ge_s().i32_and();
    code.push(distance).op().i64_const(256).i64_lt_u().i32_and().if_(BlockType::Empty);
    let number = code.load_number(A, 8);
    code.store_number(Location::Fixed(BETWEEN_ZEROS), 0, number);
    let result = bits_from(code, distance);
    write(code, R, result);
    code.op().else_();
    code.pass(&[R, A]).op().i32_const(0);
    code.pass(&[B]).call(Slot::Distance);
    code.op().i32_sub();
    code.call(Slot::Shift);
    code.op().end();
}

fn divide_short_or(code: &mut Code<'_>, operation: Instruction, result: u32) {
    let (a, b, both) = operands(code);
    code.push(both).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz().if_(BlockType::Empty);
    let numbers = (short(code, a), short(code, b));
    // A division by zero ends the module, as in the original.
    let result_value = code.with(numbers, operation);
    code.store(R, 0, result_value);
    code.op().else_();
    code.pass(&[R, A, B, Location::Fixed(result)]).call(Slot::Divide);
    code.op().end();
}

/// The last parameter tells which result is wanted.
fn divide(code: &mut Code<'_>) {
    let value = normal_number(code, A, X);
    let divisor = normal_number(code, B, Y);
    let any = code.any(&divisor);
    code.push(any).op().i64_eqz().if_(BlockType::Empty);
    code.push(ZERO).push(ZERO).op().i64_div_u().drop().end();

    // A power of two.
    let (less, _) = code.subtract(divisor, [Value::Constant(1), ZERO, ZERO, ZERO]);
    let common = code.each(divisor, less, Instruction::I64And);
    let common = code.any(&common);
    code.push(common).op().i64_eqz().if_(BlockType::Empty);
    code.op().local_get(3).i32_const(REST.cast_signed()).i32_eq().if_(BlockType::Empty);
    let rest = code.each(value, less, Instruction::I64And);
    write(code, R, rest);
    code.op().else_();
    code.store_number(Location::Fixed(BETWEEN_ZEROS), 0, value);
    code.push(ZERO);
    for limb in less {
        code.push(limb).op().i64_popcnt().i64_add();
    }
    let distance = code.pop();
    let quotient = bits_from(code, distance);
    write(code, R, quotient);
    code.op().end().return_().end();

    code.store_number(Location::Fixed(REST), 0, value);
    code.store_number(Location::Fixed(QUOTIENT), 0, [ZERO; 4]);
    let (high, exponent) = highest(code, divisor);
    let high = code.with((high, Value::Constant(32)), Instruction::I64ShrU);
    let high = code.with((high, Value::Constant(1)), Instruction::I64Add);
    let exponent = code.with((exponent, Value::Constant(32)), Instruction::I64Add);
    code.op().block(BlockType::Empty).loop_(BlockType::Empty);
    let rest = code.load_number(Location::Fixed(REST), 0);
    let (_, done) = code.subtract(rest, divisor);
    code.push(done).push(ZERO).op().i64_ne().br_if(1);
    divide_step(code, rest, divisor, (high, exponent));
    code.op().br(0).end().end();
    let result = code.load_number(Location::Parameter(3), 0);
    write(code, R, result);
}

/// The highest 64 bits of a number, and their position. It is negative for smaller numbers.
fn highest(code: &mut Code<'_>, number: Number) -> (Value, Value) {
    let mut high = number[0];
    let mut low = ZERO;
    let mut position = ZERO;
    for limb in 1..4 {
        let is_zero = number[limb];
        let at = Value::Constant(64 * limb as u64);
        let mut pick = |yes: Value, no: Value| {
            code.push(yes).push(no).push(is_zero).push(ZERO).op().i64_ne().select();
            code.pop()
        };
        (high, low, position) =
            (pick(number[limb], high), pick(number[limb - 1], low), pick(at, position));
    }
    code.push(high).op().i64_clz();
    let zeros = code.pop();
    let upper = code.with((high, zeros), Instruction::I64Shl);
    let lower = next_bits(code, low, zeros);
    let bits = code.with((upper, lower), Instruction::I64Or);
    (bits, code.with((position, zeros), Instruction::I64Sub))
}

/// What a shift to the left by less than 64 bits moves out of a limb.
fn next_bits(code: &mut Code<'_>, limb: Value, distance: Value) -> Value {
    let half = code.with((limb, Value::Constant(1)), Instruction::I64ShrU);
    let other = code.with((distance, Value::Constant(63)), Instruction::I64Xor);
    code.with((half, other), Instruction::I64ShrU)
}

/// Takes a multiple of the divisor from the rest: at least one, and almost all for 31 bits of the
/// quotient. The highest bits of the divisor are rounded up, so it is never too much.
fn divide_step(code: &mut Code<'_>, rest: Number, divisor: Number, rounded: (Value, Value)) {
    let (high, position) = highest(code, rest);
    let factor = code.with((high, rounded.0), Instruction::I64DivU);
    let distance = code.with((position, rounded.1), Instruction::I64Sub);
    // A negative distance shifts to the right.
    let sign = code.with((distance, Value::Constant(63)), Instruction::I64ShrS);
    let right = code.with((distance, sign), Instruction::I64And);
    let distance = code.with((distance, right), Instruction::I64Sub);
    let right = code.with((ZERO, right), Instruction::I64Sub);
    let factor = code.with((factor, right), Instruction::I64ShrU);
    code.push(factor).push(factor).op().i64_eqz().i64_extend_i32_u().i64_add();
    let factor = code.pop();
    let bit = code.with((distance, Value::Constant(63)), Instruction::I64And);
    let low = code.with((factor, bit), Instruction::I64Shl);
    let high = next_bits(code, factor, bit);
    let limb = code.with((distance, Value::Constant(6)), Instruction::I64ShrU);
    let at = Location::Computed(code.with((limb, Value::Constant(3)), Instruction::I64Shl));

    let first = code.row(&[ZERO; 4], &divisor, low);
    let second = code.row(&first[1..], &divisor, high);
    let product = [&first[..1], &second].concat();
    code.accumulate(at, REST.into(), &product, true);
    code.accumulate(at, QUOTIENT.into(), &[low, high, ZERO, ZERO], false);
}

fn power(code: &mut Code<'_>) {
    let (a, b, both) = operands(code);
    let one = Value::Constant(1);
    let bits = Value::Constant(code.field.bits.into());
    // A power of two that is below the prime.
    code.push(both).push(ZERO).op().i64_ge_s();
    code.push(a).op().i32_wrap_i64().i32_const(2).i32_eq().i32_and();
    code.op().local_get(1).local_get(2).i32_ne().i32_and();
    let exponent = short(code, b);
    code.push(exponent).push(bits).op().i64_lt_u().i32_and().if_(BlockType::Empty);
    code.store(BASE, 0, one);
    code.pass(&[R, BASE]).push(exponent).op().i32_wrap_i64();
    code.call(Slot::Shift);
    code.op().return_().end();

    code.pass(&[B, EXPONENT]).call(Slot::Normal);
    // For operands at one address, circom's function takes the base for its own Montgomery form.
    // That is a defect, which circom 2.2.3 avoids, but the result has to be the same.
    code.op().local_get(1).local_get(2).i32_eq().if_(BlockType::Empty);
    code.store(EXPONENT_ELEMENT, 0, LONG_MONTGOMERY);
    code.push_location(EXPONENT_ELEMENT).op().local_set(1).end();
    code.pass(&[A, R]).call(Slot::Raise);
}

/// Raises the first element to the power at `EXPONENT`, and writes the second one.
fn raise(code: &mut Code<'_>) {
    let base = code.load(R, 0);
    code.push(base).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    code.store(BASE, 0, base);
    code.op().else_();
    code.pass(&[R, BASE_NUMBER]).call(Slot::Montgomery);
    code.store(BASE, 0, LONG_MONTGOMERY);
    code.op().end();
    code.store(POWER, 0, Value::Constant(1));

    let exponent = code.load_number(EXPONENT, 0);
    let (_, position) = highest(code, exponent);
    let left = code.with((position, Value::Constant(64)), Instruction::I64Add);
    code.op().block(BlockType::Empty).loop_(BlockType::Empty);
    code.push(left).op().i64_eqz().br_if(1);
    code.push(left).push(Value::Constant(1)).op().i64_sub();
    code.set(left);
    code.pass(&[POWER, POWER, POWER]).call(Slot::Mul);
    let byte = code.with((left, Value::Constant(3)), Instruction::I64ShrU);
    let byte = code.load(Location::Computed(byte), EXPONENT_ADDRESS.into());
    let bit = code.with((left, Value::Constant(7)), Instruction::I64And);
    code.push(byte).push(bit).op().i64_shr_u().i32_wrap_i64().i32_const(1).i32_and();
    code.op().if_(BlockType::Empty);
    code.pass(&[POWER, POWER, BASE]).call(Slot::Mul);
    code.op().end().br(0).end().end();
    code.pass(&[A, POWER]).call(Slot::Copy);
}
