//! Faster versions of circom's field functions.
//!
//! An element has 40 bytes: a signed number of 32 bits, 32 bits of flags, and 256 bits. The flag
//! `LONG` says that the value is in the 256 bits, and not in the first number. The flag
//! `MONTGOMERY` says that the 256 bits have the value in Montgomery form, which a short element can
//! have too.
//!
//! circom's own functions keep a value in the long form once it has it. These ones go back to the
//! short form where that is cheap, because it saves much work later. So an element can have another
//! form than with the original functions, and always has the same value.

use wasm_encoder::{BlockType, ValType};

use super::code::{Code, Instruction, Location, Number, Value, ZERO, after};
use super::patterns::ELEMENT_BYTES;
use super::scratch::Scratch;
use super::slots::Slot;

pub(super) const LONG: Value = Value::Constant(1 << 63);
const MONTGOMERY: Value = Value::Constant(1 << 62);
pub(super) const LONG_MONTGOMERY: Value = Value::Constant(3 << 62);
/// What a short element that is not negative does not have.
pub(super) const LONG_OR_NEGATIVE: Value = Value::Constant(1 << 63 | 1 << 31);

/// The parameters of most functions: the place of the result, and the operands.
pub(super) const R: Location = Location::Parameter(0);
pub(super) const A: Location = Location::Parameter(1);
pub(super) const B: Location = Location::Parameter(2);

pub(super) const X: Location = Scratch::X.location();
pub(super) const Y: Location = Scratch::Y.location();
const FACTOR: Location = Scratch::Factor.location();

/// Fewer elements do not pay for the call with which the engine copies them.
const CHUNK_MIN: i32 = 8;
/// The most elements that the engine copies or clears at once. Above 2 KiB, glibc uses string
/// instructions, which on AMD's processors take twice as long for these addresses.
pub(super) const CHUNK_MAX: u32 = 50;

pub(super) type Write = fn(&mut Code<'_>);

/// The offsets of the 64-bit numbers in an element.
pub(super) const ELEMENT: [u64; 5] = [0, 8, 16, 24, 32];

/// Each function with the number of its parameters.
pub(super) const FUNCTIONS: &[(Slot, u32, Write)] = &[
    (Slot::CopyNumber, 2, |code| copy(code, A, R, &[0, 8, 16, 24])),
    (Slot::ZeroNumber, 1, |code| code.store_number(R, 0, [ZERO; 4])),
    (Slot::Copy, 2, |code| copy(code, R, A, &ELEMENT)),
    (Slot::CopyN, 3, copy_n),
    (Slot::IsTrue, 1, is_true),
    (Slot::ToInt, 1, to_int),
    (Slot::ToLongNormal, 1, to_long_normal),
    (Slot::Neg, 2, negate),
    (Slot::Add, 3, |code| short_or(code, Instruction::I64Add, Slot::LongAdd)),
    (Slot::Sub, 3, |code| short_or(code, Instruction::I64Sub, Slot::LongSub)),
    (Slot::Mul, 3, product),
    (Slot::EqR, 2, equal),
    (Slot::GtR, 2, greater),
    (Slot::Eq, 3, |code| compare(code, Instruction::I32Eq, Slot::EqR, (A, B), true)),
    (Slot::Neq, 3, |code| compare(code, Instruction::I32Ne, Slot::EqR, (A, B), false)),
    (Slot::Gt, 3, |code| compare(code, Instruction::I32GtS, Slot::GtR, (A, B), true)),
    (Slot::Geq, 3, |code| compare(code, Instruction::I32GeS, Slot::GtR, (B, A), false)),
    (Slot::Lt, 3, |code| compare(code, Instruction::I32LtS, Slot::GtR, (B, A), true)),
    (Slot::Leq, 3, |code| compare(code, Instruction::I32LeS, Slot::GtR, (A, B), false)),
    (Slot::And, 3, and),
    (Slot::Or, 3, |code| short_bits_or(code, Instruction::I64Or, Slot::LongOr)),
    (Slot::Xor, 3, |code| short_bits_or(code, Instruction::I64Xor, Slot::LongXor)),
    (Slot::Not, 2, not),
    (Slot::LogicalAnd, 3, |code| logical(code, &[A, B], Instruction::I32And)),
    (Slot::LogicalOr, 3, |code| logical(code, &[A, B], Instruction::I32Or)),
    (Slot::LogicalNot, 2, |code| logical(code, &[A], Instruction::I32Eqz)),
    (Slot::Guard, 2, super::guards::elements),
    (Slot::Set, 2, set),
    (Slot::Normal, 2, normal),
    (Slot::Montgomery, 2, montgomery),
    (Slot::Scale, 3, scale),
    (Slot::LongAdd, 3, |code| {
        long_sum(code, |code, x, y| {
            let sum = code.add(x, y);
            code.reduce(sum)
        })
    }),
    (Slot::LongSub, 3, |code| long_sum(code, |code, x, y| code.subtract_modulo(x, y))),
    (Slot::LongMul, 3, long_product),
    (Slot::Product, 3, |code| {
        let x = code.load_number(R, 0);
        let y = code.load_number(A, 0);
        let product = code.product(x, y);
        code.store_number(B, 0, product);
    }),
    (Slot::LongAnd, 3, |code| long_bits(code, Instruction::I64And)),
    (Slot::LongOr, 3, |code| long_bits(code, Instruction::I64Or)),
    (Slot::LongXor, 3, |code| long_bits(code, Instruction::I64Xor)),
];

/// The value of a short element.
pub(super) fn short(code: &mut Code<'_>, element: Value) -> Value {
    code.push(element).op().i64_extend32_s();
    code.pop()
}

/// The first eight bytes of both operands, and of both together.
pub(super) fn operands(code: &mut Code<'_>) -> (Value, Value, Value) {
    let a = code.load(A, 0);
    let b = code.load(B, 0);
    (a, b, code.any(&[a, b]))
}

/// The 256 bits of an element's value. They pass through `scratch` unless the element has them.
pub(super) fn normal_number(code: &mut Code<'_>, element: Location, scratch: Location) -> Number {
    let flags = code.load(element, 0);
    code.push(flags).push(LONG_MONTGOMERY).op().i64_and();
    code.push(LONG).op().i64_eq().if_(BlockType::Result(ValType::I32));
    code.push_location(element).op().i32_const(8).i32_add().else_();
    code.pass(&[element, scratch]).call(Slot::Normal);
    code.push_location(scratch).op().end();
    let address = code.pop_word();
    code.load_number(Location::After(address, 0), 0)
}

/// Writes a value that is below the prime, in the short form if it is small.
pub(super) fn write(code: &mut Code<'_>, to: Location, value: Number) {
    let high = code.with((value[0], Value::Constant(31)), Instruction::I64ShrU);
    let rest = code.any(&[high, value[1], value[2], value[3]]);
    code.push(rest).op().i64_eqz().if_(BlockType::Empty);
    code.store(to, 0, value[0]);
    code.op().else_();
    code.store_number(to, 8, value);
    code.store(to, 0, LONG);
    code.op().end();
}

/// Writes a value in the form that the flags tell.
fn write_as(code: &mut Code<'_>, flags: Value, to: Location, value: Number) {
    code.push(flags).push(MONTGOMERY).op().i64_and().i64_eqz().if_(BlockType::Empty);
    write(code, to, value);
    code.op().else_();
    code.store_number(to, 8, value);
    code.store(to, 0, LONG_MONTGOMERY);
    code.op().end();
}

/// Writes a signed number.
pub(super) fn write_signed(code: &mut Code<'_>, to: Location, value: Value) {
    let low = short(code, value);
    code.push(value).push(low).op().i64_eq().if_(BlockType::Empty);
    code.push_location(to).push(value);
    code.op().i32_wrap_i64().i64_extend_i32_u().i64_store(after(0)).else_();
    code.push_location(to).push(value).call(Slot::Set);
    code.op().end();
}

fn short_or(code: &mut Code<'_>, operation: Instruction, otherwise: Slot) {
    let (a, b, both) = operands(code);
    code.push(both).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let numbers = (short(code, a), short(code, b));
    let result = code.with(numbers, operation);
    write_signed(code, R, result);
    code.op().else_();
    code.pass(&[R, A, B]).call(otherwise);
    code.op().end();
}

fn short_bits_or(code: &mut Code<'_>, operation: Instruction, otherwise: Slot) {
    let (a, b, both) = operands(code);
    code.push(both).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz().if_(BlockType::Empty);
    let result = code.with((a, b), operation);
    // Without the flags.
    code.push_location(R).push(result);
    code.op().i32_wrap_i64().i64_extend_i32_u().i64_store(after(0)).else_();
    code.pass(&[R, A, B]).call(otherwise);
    code.op().end();
}

/// Circuits split long numbers with short masks.
fn and(code: &mut Code<'_>) {
    let (a, b, _) = operands(code);
    code.push(a).push(LONG_MONTGOMERY).op().i64_and();
    code.push(LONG).op().i64_eq();
    code.push(b).push(LONG_OR_NEGATIVE).op().i64_and().i64_eqz().i32_and().if_(BlockType::Empty);
    let numbers = (code.load(A, 8), short(code, b));
    let result = code.with(numbers, Instruction::I64And);
    code.store(R, 0, result);
    code.op().return_().end();
    short_bits_or(code, Instruction::I64And, Slot::LongAnd);
}

/// Compares short elements, or asks a function whose answer is `meaning`.
fn compare(
    code: &mut Code<'_>,
    operation: Instruction,
    otherwise: Slot,
    order: (Location, Location),
    meaning: bool,
) {
    let (a, b, both) = operands(code);
    code.push_location(R).push(both).push(ZERO).op().i64_ge_s();
    code.op().if_(BlockType::Result(ValType::I32));
    code.push(a).op().i32_wrap_i64();
    code.push(b).op().i32_wrap_i64();
    code.instruction(operation);
    code.op().else_();
    code.pass(&[order.0, order.1]).call(otherwise);
    if !meaning {
        code.op().i32_eqz();
    }
    code.op().end().i64_extend_i32_u().i64_store(after(0));
}

pub(super) fn copy(code: &mut Code<'_>, to: Location, from: Location, offsets: &[u64]) {
    for offset in offsets {
        let word = code.load(from, *offset);
        code.store(to, *offset, word);
    }
}

/// Copies elements as circom's loop does, from the first to the last.
fn copy_n(code: &mut Code<'_>) {
    let bytes = ELEMENT_BYTES.cast_signed();
    let most = CHUNK_MAX.cast_signed();
    code.op().block(BlockType::Empty).loop_(BlockType::Empty);
    code.op().local_get(2).i32_const(CHUNK_MIN).i32_lt_u().br_if(1);
    code.op().local_get(2).i32_const(most).local_get(2).i32_const(most).i32_lt_u().select();
    let count = code.pop_word();
    code.op().local_get(count).i32_const(bytes).i32_mul();
    let chunk = code.pop_word();
    // If the target begins within the source, that loop reads what it has written.
    code.pass(&[R, A]).op().i32_sub().local_get(chunk).i32_lt_u().br_if(1);
    code.pass(&[R, A]).op().local_get(chunk).memory_copy(0, 0);
    for parameter in [0, 1] {
        code.op().local_get(parameter).local_get(chunk).i32_add().local_set(parameter);
    }
    code.op().local_get(2).local_get(count).i32_sub().local_set(2).br(0).end().end();
    // The third parameter counts down, and the first two move on.
    code.op().block(BlockType::Empty).loop_(BlockType::Empty).local_get(2).i32_eqz().br_if(1);
    copy(code, R, A, &ELEMENT);
    for (parameter, step) in [(0, bytes), (1, bytes), (2, -1)] {
        code.op().local_get(parameter).i32_const(step).i32_add().local_set(parameter);
    }
    code.op().br(0).end().end();
}

fn is_true(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Result(ValType::I32));
    code.push(element).op().i32_wrap_i64().i32_const(0).i32_ne().else_();
    let value = code.load_number(R, 8);
    let any = code.any(&value);
    code.push(any).push(ZERO).op().i64_ne().end();
}

fn logical(code: &mut Code<'_>, operands: &[Location], operation: Instruction) {
    code.push_location(R);
    for operand in operands {
        code.push_location(*operand).call(Slot::IsTrue);
    }
    code.instruction(operation).op().i64_extend_i32_u().i64_store(after(0));
}

/// The lowest 32 bits of a signed number.
fn to_int(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Result(ValType::I32));
    code.push(element).op().i32_wrap_i64().else_();
    code.pass(&[R, X]).call(Slot::Normal);
    let value = code.load_number(X, 0);
    let half = code.half();
    let (_, negative) = code.subtract(half, value);
    let prime = Value::Constant(code.field.modulus[0]);
    let prime = code.with((prime, negative), Instruction::I64And);
    code.push(value[0]).push(prime).op().i64_sub().i32_wrap_i64().end();
}

/// The caller reads the 256 bits.
fn to_long_normal(code: &mut Code<'_>) {
    code.push_location(R).push_location(R).op().i32_const(8).i32_add();
    code.call(Slot::Normal);
    code.store(R, 0, LONG);
}

fn negate(code: &mut Code<'_>) {
    let element = code.load(A, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let number = short(code, element);
    let number = code.with((ZERO, number), Instruction::I64Sub);
    write_signed(code, R, number);
    code.op().else_();
    let number = code.load_number(A, 8);
    let number = code.subtract_modulo([ZERO; 4], number);
    write_as(code, element, R, number);
    code.op().end();
}

fn equal(code: &mut Code<'_>) {
    let a = code.load(R, 0);
    let b = code.load(A, 0);
    let both = code.any(&[a, b]);
    code.push(both).push(ZERO).op().i64_ge_s().if_(BlockType::Result(ValType::I32));
    code.push(a).op().i32_wrap_i64();
    code.push(b).op().i32_wrap_i64().i32_eq().else_();
    // Values in the same form can be compared directly.
    code.push(a).push(b).op().i64_xor().i64_const(62).i64_shr_u().i64_eqz();
    code.op().if_(BlockType::Empty);
    for parameter in [0, 1] {
        code.op().local_get(parameter).i32_const(8).i32_add().local_set(parameter);
    }
    code.op().else_();
    for (parameter, location) in [(0, X), (1, Y)] {
        code.pass(&[Location::Parameter(parameter), location]).call(Slot::Normal);
        code.push_location(location).op().local_set(parameter);
    }
    code.op().end();
    let left = code.load_number(R, 0);
    let right = code.load_number(A, 0);
    let difference = code.each(left, right, Instruction::I64Xor);
    let difference = code.any(&difference);
    code.push(difference).op().i64_eqz().end();
}

fn greater(code: &mut Code<'_>) {
    let a = code.load(R, 0);
    let b = code.load(A, 0);
    let both = code.any(&[a, b]);
    code.push(both).push(ZERO).op().i64_ge_s().if_(BlockType::Result(ValType::I32));
    code.push(a).op().i32_wrap_i64();
    code.push(b).op().i32_wrap_i64().i32_gt_s().else_();
    // Values above half the prime are negative. This addition makes them the smallest ones.
    let half = code.half();
    let [left, right] = [(R, X), (A, Y)].map(|(element, location)| {
        let value = normal_number(code, element, location);
        let moved = code.add(value, half);
        code.reduce(moved)
    });
    let (_, less) = code.subtract(right, left);
    code.push(less).push(ZERO).op().i64_ne().end();
}

fn not(code: &mut Code<'_>) {
    code.pass(&[A, X]).call(Slot::Normal);
    let value = code.load_number(X, 0);
    let ones = [Value::Constant(u64::MAX); 4];
    let flipped = code.each(value, ones, Instruction::I64Xor);
    let result = code.cut(flipped);
    write(code, R, result);
}

fn long_bits(code: &mut Code<'_>, operation: Instruction) {
    let [left, right] =
        [(A, X), (B, Y)].map(|(element, location)| normal_number(code, element, location));
    let result = code.each(left, right, operation);
    let result = code.cut(result);
    write(code, R, result);
}

fn set(code: &mut Code<'_>) {
    let value = code.signed(Value::Variable(1));
    write(code, R, value);
}

/// Writes the 256 bits of an element's value.
fn normal(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let number = short(code, element);
    let value = code.signed(number);
    code.store_number(A, 0, value);
    code.op().else_();
    let value = code.load_number(R, 8);
    code.push(element).push(MONTGOMERY).op().i64_and().i64_eqz().if_(BlockType::Empty);
    code.store_number(A, 0, value);
    code.op().else_();
    let value = code.leave_montgomery(value);
    code.store_number(A, 0, value);
    code.op().end().end();
}

/// Writes the 256 bits of the Montgomery form of an element's value.
fn montgomery(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    let [one, square, _] = code.field.powers.map(Code::constant);
    code.push(element).push(MONTGOMERY).op().i64_and().i64_eqz().if_(BlockType::Empty);
    code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let number = short(code, element);
    let value = code.scaled(one, number);
    code.store_number(A, 0, value);
    code.op().else_();
    code.store_number(FACTOR, 0, square);
    code.pass(&[Location::After(0, 8), FACTOR, A]).call(Slot::Product);
    code.op().end().else_();
    let value = code.load_number(R, 8);
    code.store_number(A, 0, value);
    code.op().end();
}

/// Multiplies the long element of the first parameter by the signed number of 32 bits that is the
/// second one.
fn scale(code: &mut Code<'_>) {
    let element = code.load(R, 0);
    let value = code.load_number(R, 8);
    let value = code.scaled(value, Value::Variable(1));
    write_as(code, element, B, value);
}

/// The sum has the Montgomery form if one of the operands has no other form.
fn long_sum(code: &mut Code<'_>, operation: fn(&mut Code<'_>, Number, Number) -> Number) {
    let (a, b, _) = operands(code);
    code.push(b).op().i64_eqz().if_(BlockType::Empty);
    copy(code, R, A, &ELEMENT);
    code.op().return_().end();
    code.push(a).push(LONG_MONTGOMERY).op().i64_ge_u();
    code.push(b).push(LONG_MONTGOMERY).op().i64_ge_u().i32_or().i64_extend_i32_u();
    let form = code.pop();
    code.push(MONTGOMERY).push(LONG).push(form).push(ZERO).op().i64_ne().select();
    let flag = code.pop();
    // The parameters are changed to the addresses of 256 bits in the same form.
    for (parameter, element, location) in [(1, a, X), (2, b, Y)] {
        code.push(element).push(flag).op().i64_and().i64_eqz().if_(BlockType::Empty);
        code.push(form).push(ZERO).op().i64_ne().if_(BlockType::Empty);
        code.pass(&[Location::Parameter(parameter), location]).call(Slot::Montgomery);
        code.op().else_();
        code.pass(&[Location::Parameter(parameter), location]).call(Slot::Normal);
        code.op().end();
        code.push_location(location).op().local_set(parameter).else_();
        code.op().local_get(parameter).i32_const(8).i32_add().local_set(parameter).end();
    }
    let x = code.load_number(A, 0);
    let y = code.load_number(B, 0);
    let sum = operation(code, x, y);
    write_as(code, flag, R, sum);
}

fn product(code: &mut Code<'_>) {
    let (a, b, both) = operands(code);
    code.push(both).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
    let numbers = (short(code, a), short(code, b));
    let result = code.with(numbers, Instruction::I64Mul);
    write_signed(code, R, result);
    code.op().return_().end();
    for (element, other) in [(a, B), (b, A)] {
        code.push(element).push(ZERO).op().i64_ge_s().if_(BlockType::Empty);
        let factor = short(code, element);
        code.push(factor).op().i64_const(2).i64_lt_u().if_(BlockType::Empty);
        // Bits are unpredictable, so they take no branch.
        let flags = code.load(other, 0);
        let mask = code.with((ZERO, factor), Instruction::I64Sub);
        let flags = code.with((flags, mask), Instruction::I64And);
        copy(code, R, other, &ELEMENT[1..]);
        code.store(R, 0, flags);
        code.op().else_();
        code.push_location(other).push(factor).push_location(R).call(Slot::Scale);
        code.op().end().return_().end();
    }
    code.pass(&[R, A, B]).call(Slot::LongMul);
}

/// Both operands are long.
fn long_product(code: &mut Code<'_>) {
    let (a, b, both) = operands(code);
    let x = code.load_number(A, 8);
    let y = code.load_number(B, 8);
    // Two normal values below 2^128, whose product is often below the prime.
    let flags = code.with((both, MONTGOMERY), Instruction::I64And);
    let high = code.any(&[flags, x[2], x[3], y[2], y[3]]);
    code.push(high).op().i64_eqz().if_(BlockType::Empty);
    let low = code.row(&[ZERO; 2], &x[..2], y[0]);
    let rest = code.row(&low[1..], &x[..2], y[1]);
    let product = [low[0], rest[0], rest[1], rest[2]];
    let (_, below) = code.subtract(product, Code::constant(code.field.modulus));
    code.push(below).push(ZERO).op().i64_ne().if_(BlockType::Empty);
    write(code, R, product);
    code.op().return_().end().end();

    code.pass(&[1, 2, 0].map(|element| Location::After(element, 8))).call(Slot::Product);
    let product = code.load_number(R, 8);
    // Of two normal values, this is the product divided by 2^256. Otherwise one of the two factors
    // of 2^256 or both are in it, and it has the normal or the Montgomery form.
    code.push(flags).op().i64_eqz().if_(BlockType::Empty);
    write_times_radix_squared(code, product);
    code.op().else_();
    let form = code.with((a, b), Instruction::I64And);
    write_as(code, form, R, product);
    code.op().end();
}

/// Writes `number * 2^512` as the Montgomery form of the result.
pub(super) fn write_times_radix_squared(code: &mut Code<'_>, number: Number) {
    code.store_number(R, 8, number);
    code.store_number(FACTOR, 0, Code::constant(code.field.powers[2]));
    code.pass(&[Location::After(0, 8), FACTOR, Location::After(0, 8)]).call(Slot::Product);
    code.store(R, 0, LONG_MONTGOMERY);
}
