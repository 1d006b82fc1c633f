//! Compares the field functions with exact arithmetic, for operands in all forms.
//!
//! `ZKPNET_LONG` draws more operands, from a new seed. `PROPTEST_RNG_SEED` replays one.

mod circom;
mod interpreter;
mod programs;
mod statements;

use std::hash::{BuildHasher, RandomState};

use num_bigint::BigUint;
use wasm_encoder::{
    ExportKind, ExportSection, FunctionSection, MemorySection, MemoryType, Module, RawSection,
    TypeSection, ValType,
};
use wasmparser::Parser;
use wasmtime::{Engine, Func, Instance, Memory, Store, Val};

use super::*;

/// Where the result and the operands are.
const INDICES: [i32; 3] = [4096, 4136, 4176];

struct Functions {
    store: Store<()>,
    memory: Memory,
    functions: Vec<Func>,
    field: Field,
    native: Constants,
    /// The form without wide arithmetic. It repeats each call, and must leave the same bytes.
    narrow: Option<Box<Functions>>,
}

/// The reference: what circom defines.
struct Field {
    prime: BigUint,
    bits: u64,
    /// 2^256 and its inverse.
    montgomery: [BigUint; 2],
}

impl Field {
    fn new(curve: Curve) -> Self {
        let prime = BigUint::from_bytes_le(curve.scalar_modulus());
        let factor: BigUint = (BigUint::from(1u8) << 256) % &prime;
        let inverse = factor.modpow(&(&prime - 2u8), &prime);
        Field { bits: prime.bits(), prime, montgomery: [factor, inverse] }
    }

    fn is_negative(&self, value: &BigUint) -> bool {
        *value > &self.prime / 2u8
    }

    fn cut(&self, value: BigUint) -> BigUint {
        (value & ((BigUint::from(1u8) << self.bits) - 1u8)) % &self.prime
    }

    fn shift(&self, value: &BigUint, distance: &BigUint, left: bool) -> BigUint {
        let (distance, left) = match self.is_negative(distance) {
            true => (&self.prime - distance, !left),
            false => (distance.clone(), left),
        };
        match u64::try_from(distance) {
            Ok(distance) if distance < self.bits && left => self.cut(value << distance),
            Ok(distance) if distance < self.bits => value >> distance,
            _ => BigUint::ZERO,
        }
    }

    /// No result means that the module ends.
    fn result(&self, slot: Slot, a: &BigUint, b: &BigUint) -> Option<BigUint> {
        let prime = &self.prime;
        let zero = &BigUint::ZERO;
        let inverse = |value: &BigUint| value.modpow(&(prime - 2u8), prime);
        // Negative numbers are smaller than the others.
        let order = |value| (!self.is_negative(value), value.clone());
        Some(match slot {
            Slot::Copy => a.clone(),
            Slot::Neg => (prime - a) % prime,
            Slot::Not => self.cut((BigUint::from(1u8) << 256) - 1u8 - a),
            Slot::Inv => inverse(a),
            Slot::Add => (a + b) % prime,
            Slot::Sub => (a + prime - b) % prime,
            Slot::Mul => a * b % prime,
            Slot::Div => a * inverse(b) % prime,
            Slot::Pow => a.modpow(b, prime),
            Slot::IntDiv | Slot::Mod if b == zero => return None,
            Slot::IntDiv => a / b,
            Slot::Mod => a % b,
            Slot::Shl => self.shift(a, b, true),
            Slot::Shr => self.shift(a, b, false),
            Slot::And => a & b,
            Slot::Or => self.cut(a | b),
            Slot::Xor => self.cut(a ^ b),
            Slot::Eq => BigUint::from(a == b),
            Slot::Neq => BigUint::from(a != b),
            Slot::Gt => BigUint::from(order(a) > order(b)),
            Slot::Geq => BigUint::from(order(a) >= order(b)),
            Slot::Lt => BigUint::from(order(a) < order(b)),
            Slot::Leq => BigUint::from(order(a) <= order(b)),
            Slot::LogicalAnd => BigUint::from(a != zero && b != zero),
            Slot::LogicalOr => BigUint::from(a != zero || b != zero),
            Slot::LogicalNot => BigUint::from(a == zero),
            _ => unreachable!(),
        })
    }

    /// All elements with this value.
    fn forms(&self, value: &BigUint) -> Vec<[u8; 40]> {
        let mut forms = Vec::new();
        let negative = self.is_negative(value);
        let size = if negative { &self.prime - value } else { value.clone() };
        let short =
            i32::try_from(i64::try_from(size).unwrap_or(i64::MAX) * if negative { -1 } else { 1 });
        let montgomery = value * &self.montgomery[0] % &self.prime;
        let mut form = |short: i32, flags: u8, number: &BigUint| {
            let mut element = [0; 40];
            element[..4].copy_from_slice(&short.to_le_bytes());
            element[7] = flags;
            let number = number.to_bytes_le();
            element[8..8 + number.len()].copy_from_slice(&number);
            forms.push(element);
        };
        if let Ok(short) = short {
            form(short, 0, &BigUint::from(0x1234_5678u32));
            form(short, 0x40, &montgomery);
        }
        form(77, 0x80, value);
        form(77, 0xc0, &montgomery);
        forms
    }

    fn value(&self, element: &[u8]) -> BigUint {
        let number = BigUint::from_bytes_le(&element[8..]);
        let short = i32::from_le_bytes(element[..4].try_into().unwrap());
        match element[7] >> 6 {
            0 | 1 if short < 0 => &self.prime - short.unsigned_abs(),
            0 | 1 => BigUint::from(short.unsigned_abs()),
            2 => number,
            _ => number * &self.montgomery[1] % &self.prime,
        }
    }
}

impl Functions {
    /// The functions that a module exports with numbers as names.
    fn new(wasm: &[u8], curve: Curve) -> Self {
        let engine = Engine::new(&crate::platform::config()).unwrap();
        let module = wasmtime::Module::new(&engine, wasm).unwrap();
        let mut store = Store::new(&engine, ());
        store.set_epoch_deadline(1);
        let imports: Vec<_> = module
            .imports()
            .map(|import| {
                Func::new(&mut store, import.ty().unwrap_func().clone(), |_, _, _| Ok(())).into()
            })
            .collect();
        let instance = Instance::new(&mut store, &module, &imports).unwrap();
        let memory = instance.get_memory(&mut store, "memory").unwrap();
        let functions = (0..)
            .map_while(|index: u32| instance.get_func(&mut store, &index.to_string()))
            .collect();
        Functions {
            store,
            memory,
            functions,
            field: Field::new(curve),
            native: Constants::new(curve, Regions::default()),
            narrow: None,
        }
    }

    /// Our own functions, in both forms.
    fn ours(curve: Curve) -> Self {
        let mut field = Constants::new(curve, Regions::default());
        field.has_wide_arithmetic = false;
        let [wide, narrow] = [all_functions(curve), functions(&field, 0, u128::MAX)]
            .map(|code| module(code, Slot::Add, &exports(0)));
        let strict = Engine::new(crate::platform::config().wasm_wide_arithmetic(false)).unwrap();
        wasmtime::Module::validate(&strict, &narrow).unwrap();
        Self { narrow: Some(Box::new(Self::new(&narrow, curve))), ..Self::new(&wide, curve) }
    }

    /// Calls a function with addresses. No result means that it ended the module.
    fn call(&mut self, slot: Slot, parameters: &[i32]) -> Option<i32> {
        let Some(mut narrow) = self.narrow.take() else { return self.call_once(slot, parameters) };
        let before = self.elements();
        narrow.memory.write(&mut narrow.store, INDICES[0] as usize, &before).unwrap();
        let [ours, other] = [&mut *self, &mut *narrow]
            .map(|functions| (functions.call_once(slot, parameters), functions.elements()));
        assert_eq!(ours, other, "{slot:?} {parameters:?} {before:x?}");
        self.narrow = Some(narrow);
        ours.0
    }

    fn elements(&self) -> [u8; 40 * INDICES.len()] {
        *self.memory.data(&self.store)[INDICES[0] as usize..].first_chunk().unwrap()
    }

    fn call_once(&mut self, slot: Slot, parameters: &[i32]) -> Option<i32> {
        let function = self.functions[slot as usize];
        let parameters: Vec<Val> = parameters.iter().copied().map(Val::I32).collect();
        let mut results = vec![Val::I32(0); function.ty(&self.store).results().len()];
        function.call(&mut self.store, &parameters, &mut results).ok()?;
        Some(results.first().map_or(0, Val::unwrap_i32))
    }

    fn element(&self, index: i32) -> BigUint {
        let index = index as usize;
        self.field.value(&self.memory.data(&self.store)[index..index + 40])
    }

    /// Compares one operation. `places` are those of the result and of the operands.
    fn compare(&mut self, slot: Slot, indices: [i32; 3], elements: [&[u8; 40]; 2]) {
        let unary = [Slot::Copy, Slot::Neg, Slot::Not, Slot::Inv, Slot::LogicalNot].contains(&slot);
        for (index, element) in indices[1..].iter().zip(elements) {
            self.memory.write(&mut self.store, *index as usize, element).unwrap();
        }
        let [a, b] = [indices[1], indices[2]].map(|index| self.element(index));
        let expected = match slot {
            // A defect of circom: it takes the base for its own Montgomery form.
            Slot::Pow if indices[1] == indices[2] => {
                let base = &a * &self.field.montgomery[1] % &self.field.prime;
                self.field.result(slot, &base, &b)
            }
            _ => self.field.result(slot, &a, &b),
        };
        if slot != Slot::Copy && !indices[1..].contains(&indices[0]) {
            let native = self.interpret(slot, indices[1] == indices[2], elements);
            assert_eq!(native, expected, "{slot:?} {elements:x?}");
        }
        let ended = self.call(slot, &indices[..if unary { 2 } else { 3 }]).is_none();
        let context = || format!("{} {a:x} {b:x} {indices:?} {elements:x?}", slot as u32);
        assert_eq!(ended, expected.is_none(), "{}", context());
        let Some(expected) = expected else { return };
        assert_eq!(self.element(indices[0]), expected, "{}", context());
        // The next function relies on this, and the value of a Montgomery form does not show it.
        let result = &self.memory.data(&self.store)[indices[0] as usize..][..40];
        let is_reduced =
            result[7] >> 6 == 0 || BigUint::from_bytes_le(&result[8..]) < self.field.prime;
        assert!(is_reduced, "{}", context());
        for (index, value) in indices[1..].iter().zip([&a, &b]) {
            assert!(*index == indices[0] || self.element(*index) == *value, "{}", context());
        }
    }
}

#[test]
fn shifts_and_divisions_by_powers_of_two_are_right_at_every_distance() {
    for curve in Curve::ALL {
        let mut ours = Functions::ours(curve);
        let form = |ours: &Functions, value: BigUint, index: usize| {
            let forms = ours.field.forms(&value);
            forms[index % forms.len()]
        };
        for distance in 0..254 {
            let by = form(&ours, distance.into(), 0);
            for number in [0, 1, i32::MAX as u32] {
                let number = form(&ours, number.into(), 0);
                ours.compare(Slot::Shl, INDICES, [&number, &by]);
            }
            let number = form(&ours, &ours.field.prime - 1234567890123u64, distance);
            let power = form(&ours, BigUint::from(1u8) << distance, distance / 2);
            ours.compare(Slot::IntDiv, INDICES, [&number, &power]);
            ours.compare(Slot::Mod, INDICES, [&number, &power]);
        }
    }
}

#[test]
fn arrays_are_copied_from_the_first_element_on_however_they_overlap() {
    let mut ours = Functions::ours(Curve::Bn254);
    let first = 4096;
    let before = Vec::from_iter((0..10_000u32).map(|at| (at * at / 7) as u8));
    for count in [0, 1, 7, 8, 9, 20, 50, 51, 58, 120] {
        for target in 0..=130 {
            let to = 40 * target;
            let from = 40 * 60;
            ours.memory.write(&mut ours.store, first, &before).unwrap();
            ours.call_once(
                Slot::CopyN,
                &[first + to, first + from, count].map(|number| number as i32),
            );
            let mut expected = before.clone();
            (0..40 * count).for_each(|at| expected[to + at] = expected[from + at]);
            let after = &ours.memory.data(&ours.store)[first..][..before.len()];
            assert!(after == expected, "{count} elements to {target}");
        }
    }
    // A guard has refused an address. 40 times the last counts is 0, modulo 2^32.
    for count in [1, 8, 1 << 29, i32::MIN] {
        assert_eq!(ours.call_once(Slot::CopyN, &[-1, 4096, count]), None);
        assert_eq!(ours.call_once(Slot::CopyN, &[4096, -1, count]), None);
    }
}

fn all_functions(curve: Curve) -> CodeSection {
    functions(&Constants::new(curve, Regions::default()), 0, u128::MAX)
}

/// A module with the field functions in `code`, and a function that calls one of them.
fn module(code: CodeSection, called: Slot, exports: &ExportSection) -> Vec<u8> {
    let mut caller = Function::new([]);
    caller.instructions().local_get(0).local_get(1).local_get(2).call(called as u32).end();
    module_with(code, &[caller], Slot::Add, exports).finish()
}

/// The `others` have the type of the field function `like`.
fn module_with(
    mut code: CodeSection,
    others: &[Function],
    like: Slot,
    exports: &ExportSection,
) -> Module {
    let mut types = TypeSection::new();
    let mut functions = FunctionSection::new();
    for index in 0..COUNT {
        let mut new = functions::FUNCTIONS.iter().chain(integers::FUNCTIONS);
        let found = new.find(|(slot, ..)| *slot as u32 == index);
        let (slot, parameters) = found.map_or((None, 0), |found| (Some(found.0), found.1));
        let mut parameters = vec![ValType::I32; parameters as usize];
        if let Some(Slot::Set | Slot::Scale) = slot {
            parameters[1] = ValType::I64;
        }
        let responses =
            [Slot::IsTrue, Slot::ToInt, Slot::EqR, Slot::GtR, Slot::Distance, Slot::Guard]
                .map(Some);
        functions.function(types.len());
        types.ty().function(parameters, responses.contains(&slot).then_some(ValType::I32));
    }
    for other in others {
        functions.function(like as u32);
        code.function(other);
    }
    let mut memories = MemorySection::new();
    let minimum = 1;
    let maximum = None;
    let memory64 = false;
    let shared = false;
    let page_size_log2 = None;
    memories.memory(MemoryType { minimum, maximum, memory64, shared, page_size_log2 });
    let mut module = Module::new();
    module.section(&types).section(&functions).section(&memories).section(exports).section(&code);
    module
}

/// Exports the memory and all field functions. The first one has the index `first`.
fn exports(first: u32) -> ExportSection {
    let mut exports = ExportSection::new();
    exports.export("memory", ExportKind::Memory, 0);
    for slot in 0..COUNT {
        exports.export(&slot.to_string(), ExportKind::Func, first + slot);
    }
    exports
}

/// Numbers around each power of two and around half of the prime, and random ones of all lengths.
fn numbers(field: &Field) -> Vec<BigUint> {
    let half = &field.prime / 2u8;
    let mut numbers = vec![half.clone(), &half + 1u8, &half + 2u8, half - 1u8];
    for power in [0, 1, 3, 30, 31, 32, 62, 63, 64, 126, 127, 128, 192, 252, 253, 254] {
        let power = (BigUint::from(1u8) << power) % &field.prime;
        numbers.extend([&power - 1u8, &power + 1u8, &field.prime - &power, power]);
    }
    let mut state = 1u64;
    for length in 1..32 {
        let mut bytes = [0; 32];
        for byte in &mut bytes[..length] {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            *byte = (state >> 56) as u8;
        }
        numbers.push(BigUint::from_bytes_le(&bytes) % &field.prime);
    }
    numbers.sort();
    numbers.dedup();
    numbers
}

const OPERATORS: [Slot; 25] = [
    Slot::Copy,
    Slot::Neg,
    Slot::Not,
    Slot::Inv,
    Slot::Add,
    Slot::Sub,
    Slot::Mul,
    Slot::Div,
    Slot::Pow,
    Slot::IntDiv,
    Slot::Mod,
    Slot::Shl,
    Slot::Shr,
    Slot::And,
    Slot::Or,
    Slot::Xor,
    Slot::Eq,
    Slot::Neq,
    Slot::Gt,
    Slot::Geq,
    Slot::Lt,
    Slot::Leq,
    Slot::LogicalAnd,
    Slot::LogicalOr,
    Slot::LogicalNot,
];

/// Compares all operators. The result can have the place of an operand if `aliases` is set.
fn compare(mut functions: Functions, aliases: bool) {
    let numbers = numbers(&functions.field);
    let [result, a, b] = INDICES;
    let mut count = 0;
    for left in &numbers {
        let forms = functions.field.forms(left);
        for right in &numbers {
            count += 1;
            let others = functions.field.forms(right);
            for (form, element) in forms.iter().enumerate() {
                let other = &others[(form + count) % others.len()];
                for slot in OPERATORS {
                    let slow = [Slot::Inv, Slot::Div, Slot::Pow].contains(&slot);
                    if slow && count % 64 != 0 {
                        continue;
                    }
                    functions.compare(slot, [result, a, b], [element, other]);
                    if aliases && count % 8 == 0 {
                        functions.compare(slot, [a, a, b], [element, other]);
                        functions.compare(slot, [b, a, b], [element, other]);
                    }
                }
            }
        }
        for element in &forms {
            for slot in OPERATORS {
                functions.compare(slot, [result, a, a], [element, element]);
            }
            functions.memory.write(&mut functions.store, a as usize, element).unwrap();
            let is_true = functions.call(Slot::IsTrue, &[a]).unwrap();
            assert_eq!(is_true != 0, *left != BigUint::ZERO);
            let signed = match functions.field.is_negative(left) {
                true => {
                    (&functions.field.prime - left).iter_u32_digits().next().unwrap().wrapping_neg()
                }
                false => left.iter_u32_digits().next().unwrap_or(0),
            };
            assert_eq!(functions.interpret_to_int(*element), signed, "{left:x}");
            assert_eq!(functions.call(Slot::ToInt, &[a]).unwrap() as u32, signed, "{left:x}");
            functions.call(Slot::ToLongNormal, &[a]).unwrap();
            let data = &functions.memory.data(&functions.store)[a as usize..][..40];
            assert_eq!(BigUint::from_bytes_le(&data[8..]), *left);
            assert_eq!(data[7], 0x80);
        }
    }
}

#[test]
#[ignore = "is slow"]
fn all_functions_compute_what_circom_defines() {
    for curve in Curve::ALL {
        compare(Functions::ours(curve), true);
    }
}

/// Draws operands from a seed.
struct Operands(blake3::OutputReader);

impl Operands {
    fn word(&mut self) -> u64 {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.word() as usize % choices.len()].clone()
    }

    /// Carries fail at limbs that are empty or full, in the number or in its Montgomery form.
    fn number(&mut self, field: &Field) -> BigUint {
        let ends = [0, 1, u32::MAX.into(), 1 << 63, u64::MAX, u64::MAX, self.word(), self.word()];
        let limbs = (0..4).fold(BigUint::ZERO, |high, _| (high << 64) + self.pick(&ends));
        let number = match self.word() % 6 {
            // All distances of shifts.
            0 => BigUint::from(self.word() % 260),
            1 => BigUint::from(1u8) << (self.word() % 256),
            2 => limbs >> (self.word() % 256),
            3 => limbs >> self.pick(&[64, 128, 192, 224, 225]),
            4 => limbs % (BigUint::from(1u8) << 253),
            _ => limbs % (BigUint::from(1u8) << 253) * &field.montgomery[1],
        } % &field.prime;
        self.pick(&[&field.prime - &number, number.clone(), number]) % &field.prime
    }

    /// Often the sum, the difference or the remainder of the two is next to zero.
    fn pair(&mut self, field: &Field) -> [BigUint; 2] {
        let prime = &field.prime;
        let a = self.number(field);
        let b = self.number(field);
        let near = match self.word() % 8 {
            0 => b.clone(),
            1 => prime - &b,
            2 if b != BigUint::ZERO => a / &b * &b,
            // The quotient has empty or full limbs.
            3 => a * &b,
            _ => return [a, b],
        };
        [(near + prime + self.word() % 3 - 1u8) % prime, b]
    }
}

/// How many cases to draw, and their source.
fn drawn(usually: usize) -> (usize, Operands) {
    let (count, seed) = match std::env::var_os("ZKPNET_LONG") {
        Some(_) => (50 * usually, RandomState::new().hash_one(())),
        None => (usually, 1),
    };
    let seed = std::env::var("PROPTEST_RNG_SEED").unwrap_or(seed.to_string());
    println!("PROPTEST_RNG_SEED={seed}");
    (count, Operands(blake3::Hasher::new().update(seed.as_bytes()).finalize_xof()))
}

fn compare_drawn(mut functions: Functions, aliases: bool) {
    let (count, mut operands) = drawn(2000);
    for _ in 0..count {
        let forms = operands.pair(&functions.field).map(|operand| functions.field.forms(&operand));
        for slot in OPERATORS {
            let [a, b] = forms.each_ref().map(|forms| operands.pick(forms));
            let aliases = aliases || slot == Slot::Eq;
            let result = if aliases { operands.pick(&INDICES) } else { INDICES[0] };
            functions.compare(slot, [result, INDICES[1], INDICES[2]], [&a, &b]);
            if aliases && slot != Slot::Pow {
                functions.compare(slot, [INDICES[0]; 3], [&a, &a]);
            }
        }
    }
}

#[test]
#[ignore = "is slow"]
fn drawn_operands_give_what_circom_defines() {
    for curve in Curve::ALL {
        compare_drawn(Functions::ours(curve), true);
    }
}

#[test]
fn only_known_functions_are_replaced_and_only_if_the_others_keep_their_meaning() {
    let unknown = |called, exported| {
        let mut code = CodeSection::new();
        for _ in 0..COUNT {
            let mut function = Function::new([]);
            function.instructions().unreachable().end();
            code.function(&function);
        }
        let mut exports = ExportSection::new();
        exports.export("memory", ExportKind::Memory, 0).export("run", ExportKind::Func, exported);
        module(code, called, &exports)
    };
    let field = Constants::new(Curve::Bn254, Regions::default());
    let replace = |wasm: &[u8]| rewrite(&Parts::read(wasm).unwrap().unwrap(), &field);
    assert!(accelerate(&unknown(Slot::CopyN, COUNT)).is_none());
    // An operator outside of a frame would have no guards.
    assert!(replace(&unknown(Slot::Add, COUNT)).is_none());
    assert!(replace(&unknown(Slot::LongAdd, COUNT)).is_none());
    assert!(replace(&unknown(Slot::CopyN, Slot::LongAdd as u32)).is_none());

    let engine = Engine::new(&crate::platform::config()).unwrap();
    let faster = replace(&unknown(Slot::CopyN, COUNT)).unwrap();
    let module = wasmtime::Module::new(&engine, faster).unwrap();
    let mut store = Store::new(&engine, ());
    store.set_epoch_deadline(1);
    let instance = Instance::new(&mut store, &module, &[]).unwrap();
    let memory = instance.get_memory(&mut store, "memory").unwrap();
    memory.write(&mut store, 4096, &[3]).unwrap();
    let run = instance.get_typed_func::<(i32, i32, i32), ()>(&mut store, "run").unwrap();
    run.call(&mut store, (4136, 4096, 1)).unwrap();
    assert_eq!(memory.data(&store)[4136], 3);
}

#[test]
fn a_module_of_many_tiny_parts_takes_little_memory_and_stays_as_it_is() {
    let custom = [Module::HEADER.to_vec(), b"\0\x01\0".repeat(100_000)].concat();
    assert!(Parts::read(&custom).unwrap().unwrap().sections.is_empty());
    let mut module = Module::new();
    let mut functions = FunctionSection::new();
    let mut code = CodeSection::new();
    for _ in 0..100_000 {
        functions.function(0);
        // Without variables and instructions.
        code.raw(&[0, 0x0b]);
    }
    let mut types = TypeSection::new();
    types.ty().function([], []);
    module.section(&types).section(&functions).section(&code);
    assert!(Parts::read(&module.finish()).unwrap().is_none());
}
