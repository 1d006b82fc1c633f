//! Runs templates in circom's style unchanged, rewritten and interpreted, and compares the values.

use wasm_encoder::{BlockType, ConstExpr, DataSection, InstructionSink};

use super::interpreter::Interpreter;
use super::*;
use crate::rewrite::code::after;

const SIGNALS: i32 = 2000;
const COMPONENTS: i32 = 2400;
const CONSTANTS: i32 = 4000;
const STACK: i32 = CONSTANTS + 40 * ELEMENTS;
/// The number of constants, of variables, and of temporaries.
const ELEMENTS: i32 = 40;
/// The locals of a template, after its parameter.
const VARIABLES: u32 = 6;
const TEMPORARIES: u32 = 2;
const COPYING: [u32; 3] = [3, 4, 5];
/// This function stands for the one that reserves a frame. The templates follow it.
const RESERVE: u32 = COUNT;
/// The first constants. Short numbers overflow next to these.
const EDGES: [i32; 16] =
    [0, 1, 15, 2, 3, 30, 31, 32, 63, 64, 46_341, 1 << 30, i32::MAX, i32::MIN, -1, -7];

/// Writes a template.
struct Template<'a> {
    drawn: Operands,
    code: InstructionSink<'a>,
}

impl Template<'_> {
    fn below(&mut self, end: i32) -> i32 {
        (self.drawn.word() % end as u64) as i32
    }

    fn constant(&mut self, index: i32) {
        self.code.i32_const(CONSTANTS + 40 * index);
    }

    fn variable(&mut self, index: i32) {
        self.code.i32_const(index).i32_const(40).i32_mul().local_get(VARIABLES).i32_add();
    }

    fn operation(&mut self, slot: Slot, temporary: i32, operands: impl FnOnce(&mut Self)) {
        self.code.local_get(TEMPORARIES).i32_const(40 * temporary).i32_add();
        operands(self);
        self.code.call(slot as u32).local_get(TEMPORARIES).i32_const(40 * temporary).i32_add();
    }

    /// A variable, whose index may be computed. The last variable is always a small number.
    fn index(&mut self, depth: u32, temporary: i32) {
        match self.below(6) {
            0 => self.variable(ELEMENTS - 1),
            1 if depth > 0 => self.operation(Slot::And, temporary, |builder| {
                builder.expression(depth - 1, temporary + 1);
                builder.constant(2);
            }),
            _ => {
                let index = self.below(ELEMENTS - 1);
                return self.variable(index);
            }
        }
        self.code.call(Slot::ToInt as u32).i32_const(3).i32_add().i32_const(40).i32_mul();
        self.code.local_get(VARIABLES).i32_add();
    }

    fn expression(&mut self, depth: u32, temporary: i32) {
        let (slot, constant) = match self.below(if depth == 0 { 3 } else { 12 }) {
            0 => {
                let index = self.below(ELEMENTS);
                return self.constant(index);
            }
            1 | 2 => return self.index(depth, temporary),
            3 => (Slot::Shr, Some(1)),
            4..8 => (self.drawn.pick(&[Slot::Add, Slot::Sub, Slot::Mul, Slot::Mul]), None),
            _ => (self.drawn.pick(&OPERATORS[1..]), None),
        };
        let operation = |builder: &mut Self, temporary| {
            builder.operation(slot, temporary, |builder| {
                let indices = 1..=slot.operands().unwrap() as i32;
                indices.for_each(|position| builder.expression(depth - 1, temporary + position));
            });
        };
        let Some(constant) = constant else { return operation(self, temporary) };
        self.operation(Slot::And, temporary, |builder| {
            operation(builder, temporary + 1);
            builder.constant(constant);
        });
    }

    fn statement(&mut self) {
        let first = self.below(20);
        let len = self.below(20);
        let depth = self.below(4) as u32;
        match self.below(12) {
            0 => (first..first + len).for_each(|index| {
                let constant = if depth == 0 { index } else { self.below(ELEMENTS) };
                self.assign_constant(index, constant);
            }),
            1 => self.copy_array(first, len, COPYING),
            2 => {
                self.expression(depth, 0);
                self.code.call(Slot::IsTrue as u32).if_(BlockType::Empty);
                self.statement();
                self.code.end();
            }
            3 => self.assign_constant(ELEMENTS - 1, first % 5),
            kind => {
                self.index(1, 0);
                match kind {
                    // The result is an old temporary, as at the end of a short array.
                    4 => {
                        self.variable(ELEMENTS + first % 4);
                        self.code.local_set(1).local_get(1);
                    }
                    _ => self.expression(depth, 0),
                }
                self.code.call(Slot::Copy as u32);
            }
        }
    }

    fn assign_constant(&mut self, variable: i32, constant: i32) {
        self.variable(variable);
        self.constant(constant);
        self.code.call(Slot::Copy as u32);
    }

    fn copy_array(&mut self, first: i32, len: i32, locals @ [to, from, _]: [u32; 3]) {
        self.variable(first);
        self.variable(10);
        self.code.local_set(from).local_set(to);
        self.copy_loop(len, locals);
    }

    fn copy_loop(&mut self, len: i32, [to, from, count]: [u32; 3]) {
        let code = self.code.i32_const(len).local_set(count);
        code.block(BlockType::Empty).loop_(BlockType::Empty).local_get(count).i32_eqz().br_if(1);
        code.local_get(to).local_get(from).call(Slot::Copy as u32);
        code.local_get(count).i32_const(1).i32_sub().local_set(count);
        code.local_get(to).i32_const(40).i32_add().local_set(to);
        code.local_get(from).i32_const(40).i32_add().local_set(from).br(0).end().end();
    }
}

fn template(seed: u64, write: impl FnOnce(&mut Template<'_>)) -> Function {
    let mut function = Function::new([(6, ValType::I32)]);
    let drawn = Operands(blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof());
    let mut builder = Template { drawn, code: function.instructions() };
    builder.code.i32_const(0).i32_load(after(0)).local_set(VARIABLES);
    builder.code.local_get(VARIABLES).i32_const(40 * ELEMENTS).i32_add().local_set(TEMPORARIES);
    builder.code.i32_const(80 * ELEMENTS).call(RESERVE).drop();
    write(&mut builder);
    builder.code.local_get(0).local_get(COPYING[0]).i32_add().local_get(COPYING[2]).i32_add().end();
    function
}

/// Elements that are mostly short. They begin with `first`.
fn elements(drawn: &mut Operands, field: &Field, first: &[i32]) -> Vec<u8> {
    let signed = |number: i32| {
        (&field.prime + number.max(0) as u32 - number.min(0).unsigned_abs()) % &field.prime
    };
    let element = |index: i32| match (first.get(index as usize), drawn.word() % 6) {
        (None, 0) => {
            let forms = field.forms(&drawn.number(field));
            drawn.pick(&forms)
        }
        (given, form) => {
            field.forms(&signed(*given.unwrap_or(&drawn.pick(&EDGES))))[form as usize % 2]
        }
    };
    (0..ELEMENTS).flat_map(element).collect()
}

fn constants(curve: Curve) -> Constants {
    let [signals, components, constants, stack] =
        [SIGNALS, COMPONENTS, CONSTANTS, STACK].map(i32::cast_unsigned);
    Constants::new(curve, Regions { signals, components, constants, stack })
}

fn original(templates: &[Function], curve: Curve, drawn: &mut Operands) -> Vec<u8> {
    let field = Field::new(curve);
    let mut exports = ExportSection::new();
    let mut data = DataSection::new();
    exports.export("memory", ExportKind::Memory, 0);
    for index in 0..templates.len() as u32 {
        exports.export(&index.to_string(), ExportKind::Func, RESERVE + 1 + index);
    }
    // The gap after the second segment has the first one, and must not be filled.
    for (address, number) in [(8, 7), (0, STACK), (16, 9), (24, 11)] {
        data.active(0, &ConstExpr::i32_const(address), number.to_le_bytes());
    }
    data.active(0, &ConstExpr::i32_const(CONSTANTS), elements(drawn, &field, &EDGES));
    let mut reserve = Function::new([]);
    reserve.instructions().local_get(0).end();
    let others = [&[reserve], templates].concat();
    let mut module = module_with(all_functions(curve), &others, Slot::ToInt, &exports);
    module.section(&data);
    module.finish()
}

/// A module with the templates, and its rewritten form.
fn modules(templates: &[Function], curve: Curve, drawn: &mut Operands) -> Option<[Vec<u8>; 2]> {
    let original = original(templates, curve, drawn);
    let rewritten = rewrite(&Parts::read(&original).unwrap().unwrap(), &constants(curve))?;
    Some([original, rewritten])
}

/// Compares the templates on drawn variables and temporaries. Returns their new sizes.
fn compare(templates: &[Function], curve: Curve, drawn: &mut Operands) -> Vec<usize> {
    let field = Field::new(curve);
    let [original, rewritten] = modules(templates, curve, drawn).unwrap();
    let mut both = [&original, &rewritten].map(|wasm| Functions::new(wasm, curve));
    assert!(both[0].memory.data(&both[0].store) == both[1].memory.data(&both[1].store));
    let mut finished = 0;
    let mut third = Interpreter::new(&original, constants(curve));
    for _ in 0..24 {
        let variables = [(); 2].map(|()| elements(drawn, &field, &[])).concat();
        for index in 0..templates.len() {
            let [before, after] = both.each_mut().map(|instance| {
                instance.memory.write(&mut instance.store, STACK as usize, &variables).unwrap();
                let run = instance.functions[index].typed::<i32, i32>(&instance.store).unwrap();
                let result = run.call(&mut instance.store, 5).ok()?;
                Some((
                    result,
                    Vec::from_iter((0..2 * ELEMENTS).map(|i| instance.element(STACK + 40 * i))),
                ))
            });
            assert_eq!(before, after, "template {index}");
            third.memory[STACK as usize..][..variables.len()].copy_from_slice(&variables);
            let interpreted = third.call(RESERVE + 1 + index as u32, 5).map(|result| {
                let frame = third.memory[STACK as usize..][..variables.len()].chunks(40);
                (result, frame.map(|element| field.value(element)).collect())
            });
            assert_eq!(before, interpreted, "template {index}");
            finished += usize::from(before.is_some());
        }
    }
    assert!(finished > 12 * templates.len(), "most runs divide by zero");
    let sizes = Parser::new(0).parse_all(&rewritten).filter_map(|payload| match payload {
        Ok(wasmparser::Payload::CodeSectionEntry(body)) => Some(body.as_bytes().len()),
        _ => None,
    });
    sizes.skip(RESERVE as usize + 1).collect()
}

#[test]
#[ignore = "is slow"]
fn drawn_templates_compute_the_same_when_they_are_rewritten() {
    let (count, mut drawn) = drawn(2);
    for curve in Curve::ALL.into_iter().cycle().take(count) {
        let templates = (0..150).map(|_| {
            template(drawn.word(), |builder| {
                builder.assign_constant(ELEMENTS - 1, 3);
                builder.statement();
                builder.code.loop_(BlockType::Empty);
                (0..4).for_each(|_| builder.statement());
                builder.code.end();
            })
        });
        compare(&Vec::from_iter(templates), curve, &mut drawn);
    }
}

#[test]
fn arrays_take_little_code_and_instances_share_theirs() {
    let arrays = template(0, |builder| {
        (0..ELEMENTS).for_each(|index| builder.assign_constant(index, index % 7));
        builder.copy_array(0, 9, COPYING);
    });
    let instance = |round| {
        template(0, |builder| {
            builder.assign_constant(0, round);
            for index in 1..20 {
                builder.variable(index);
                builder.operation(Slot::Add, 0, |builder| {
                    builder.variable(index - 1);
                    builder.constant(if index == 5 { round } else { 1 });
                });
                builder.code.call(Slot::Copy as u32);
            }
        })
    };
    let templates = [arrays, instance(1), instance(2), instance(14)];
    let sizes = compare(&templates, Curve::Bn254, &mut drawn(1).1);
    assert!(matches!(sizes[..], [..150, ..20, ..20, ..20, 200..1000]), "{sizes:?}");
}

/// The checks of `--sanity_check 3`.
impl Template<'_> {
    fn fail(&mut self, exception: i32) {
        self.code.i32_const(exception).return_().end();
    }

    fn checked_index(&mut self, variable: i32, temporary: i32, len: i32) {
        let [index, result, _] = COPYING;
        self.variable(variable);
        self.code.local_set(index).local_get(TEMPORARIES).i32_const(40 * temporary).i32_add();
        self.code.local_tee(result);
        for (comparison, limit, next) in [(Slot::Geq, 13, result), (Slot::Leq, 12, index)] {
            self.code.local_get(index);
            self.constant(limit);
            self.code.call(comparison as u32).local_get(result).call(Slot::IsTrue as u32);
            self.code.i32_eqz().if_(BlockType::Empty);
            self.fail(9);
            self.code.local_get(next);
        }
        self.code.call(Slot::ToInt as u32);
        self.check_length(len);
    }

    fn check_length(&mut self, len: i32) {
        self.code.i32_const(len).i32_ge_u().if_(BlockType::Empty);
        self.fail(7);
    }

    fn checked_divisor(&mut self, variable: i32) {
        self.variable(variable);
        self.code.call(Slot::IsTrue as u32).if_(BlockType::Empty).else_();
        self.fail(8);
        self.variable(variable);
    }
}

#[test]
fn sanity_checks_in_the_middle_of_an_expression_are_rewritten() {
    let checked = |temporary, is_in_loop| {
        template(0, |writer| {
            match is_in_loop {
                true => writer.code.loop_(BlockType::Empty),
                false => writer.code.block(BlockType::Empty),
            };
            writer.variable(0);
            writer.operation(Slot::Add, 0, |writer| {
                writer.operation(Slot::Neg, 1, |writer| writer.variable(1));
                writer.checked_index(2, temporary, 32);
                writer.checked_divisor(3);
            });
            writer.code.call(Slot::Copy as u32).end();
        })
    };
    let filled = |len| {
        template(0, |writer| {
            for index in 0..ELEMENTS {
                writer.code.i32_const(index);
                writer.check_length(len);
                writer.assign_constant(index, index % 7);
            }
        })
    };
    let templates =
        [filled(ELEMENTS), filled(9), checked(2, false), checked(2, true), checked(ELEMENTS, true)];
    let sizes = compare(&templates, Curve::Bls12_381, &mut drawn(1).1);
    assert!(sizes[0] < 150, "{sizes:?}");
    assert!(modules(&[checked(ELEMENTS + 1, true)], Curve::Bn254, &mut drawn(1).1).is_none());
}

#[test]
fn an_endless_expression_takes_little_stack() {
    let long = template(0, |builder| {
        builder.code.i32_const(0);
        (0..100_000).for_each(|_| _ = builder.code.local_tee(0));
        builder.code.drop();
    });
    compare(&[long], Curve::Bn254, &mut drawn(1).1);
}

#[test]
fn a_result_that_is_shorter_than_its_target_ends_with_old_temporaries() {
    let returning = template(0, |builder| {
        builder.variable(0);
        builder.operation(Slot::Sub, 0, |builder| (1..3).for_each(|index| builder.variable(index)));
        builder.code.call(Slot::Copy as u32);
        builder.copy_array(0, ELEMENTS - 10 + 2, [0, 4, 1]);
    });
    compare(&[returning], Curve::Bn254, &mut drawn(1).1);
}

/// The numbers with which a rewritten template does not trap, if it gets them as its parameter.
fn allowed(write: impl FnOnce(&mut Template<'_>)) -> Vec<i32> {
    let [_, wasm] = modules(&[template(0, write)], Curve::Bn254, &mut drawn(1).1).unwrap();
    let mut machine = Functions::new(&wasm, Curve::Bn254);
    let run = machine.functions[0].typed::<i32, i32>(&machine.store).unwrap();
    let numbers = (-6000..66_000).step_by(4).chain([1, 41, i32::MIN]);
    numbers.filter(|number| run.call(&mut machine.store, *number).is_ok()).collect()
}

#[test]
#[ignore = "is slow"]
fn guards_admit_only_whole_elements_and_the_words_of_components() {
    let elements = |first: i32, end: i32| (first..=end - 40).step_by(40).collect::<Vec<_>>();
    let anywhere = |more| [elements(SIGNALS, COMPONENTS - more), elements(STACK, 65_536 - more)];
    let variables = elements(0, 40 * ELEMENTS);
    let signals = elements(SIGNALS, COMPONENTS);
    let addresses: [(fn(&mut InstructionSink<'_>), _); 3] = [
        (|code| _ = code.local_get(VARIABLES).i32_add(), variables),
        (|code| _ = code.i32_const(COMPONENTS).i32_load(after(0)).i32_add(), signals),
        (|_| {}, anywhere(0).concat()),
    ];
    for (address, expected) in addresses {
        let stores = allowed(|builder| {
            address(builder.code.local_get(0));
            builder.constant(1);
            builder.code.call(Slot::Copy as u32);
        });
        let loads = allowed(|builder| {
            address(builder.code.loop_(BlockType::Empty).local_get(0));
            builder.code.call(Slot::IsTrue as u32).drop().end();
        });
        assert_eq!([&stores, &loads], [&expected; 2]);
    }
    for locals in [[0, 4, 5], [4, 0, 5]] {
        let copies = allowed(|builder| {
            builder.code.local_get(VARIABLES).local_set(4);
            builder.copy_loop(3, locals);
        });
        assert_eq!(copies, anywhere(80).concat());
    }
    let words = Vec::from_iter((COMPONENTS - 8..CONSTANTS - 8).step_by(4));
    assert_eq!(allowed(|builder| _ = builder.code.local_get(0).i32_load(after(8)).drop()), words);
    assert_eq!(
        allowed(|builder| _ = builder.code.local_get(0).i32_const(0).i32_store(after(8))),
        words
    );
}

/// As [`allowed`], in the interpreter.
fn interpreted(write: impl FnOnce(&mut Template<'_>)) -> Vec<i32> {
    let wasm = original(&[template(0, write)], Curve::Bn254, &mut drawn(1).1);
    let mut machine = Interpreter::new(&wasm, constants(Curve::Bn254));
    (-6000..66_000).filter(|number| machine.call(RESERVE + 1, *number).is_some()).collect()
}

#[test]
fn the_interpreter_admits_only_whole_elements_and_the_words_of_components() {
    let elements = |rest: i32, count: i32| {
        let regions = [SIGNALS..=COMPONENTS - 40 * count, rest..=65_536 - 40 * count];
        Vec::from_iter(regions.into_iter().flat_map(|region| region.step_by(40)))
    };
    let other = STACK + 40;
    for slot in [Slot::Copy, Slot::Neg] {
        let stores =
            interpreted(|builder| _ = builder.code.local_get(0).i32_const(other).call(slot as u32));
        let loads =
            interpreted(|builder| _ = builder.code.i32_const(other).local_get(0).call(slot as u32));
        for (found, mut expected) in [(stores, elements(STACK, 1)), (loads, elements(CONSTANTS, 1))]
        {
            expected.retain(|address| slot == Slot::Copy || *address != other);
            assert_eq!(found, expected);
        }
    }
    for slot in [Slot::IsTrue, Slot::ToInt] {
        let loads = interpreted(|builder| _ = builder.code.local_get(0).call(slot as u32).drop());
        assert_eq!(loads, elements(CONSTANTS, 1));
    }
    for (locals, rest) in [([0, 4, 5], STACK), ([4, 0, 5], CONSTANTS)] {
        let copies = interpreted(|builder| {
            builder.code.local_get(VARIABLES).local_set(4);
            builder.copy_loop(3, locals);
        });
        assert_eq!(copies, elements(rest, 3));
    }
    let words = Vec::from_iter(COMPONENTS - 8..=CONSTANTS - 12);
    assert_eq!(
        interpreted(|builder| _ = builder.code.local_get(0).i32_load(after(8)).drop()),
        words
    );
    assert_eq!(
        interpreted(|builder| _ = builder.code.local_get(0).i32_const(0).i32_store(after(8))),
        words
    );
    assert!(
        interpreted(|builder| _ = builder.code.local_get(0).i32_load8_u(after(0)).drop())
            .is_empty()
    );
}

#[test]
fn code_that_would_lack_a_guard_is_not_rewritten() {
    let templates = [
        template(0, |builder| _ = builder.code.local_get(0).i32_load8_u(after(0)).drop()),
        template(0, |builder| _ = builder.code.local_get(0).local_set(VARIABLES)),
        template(0, |builder| {
            _ = builder.code.local_get(TEMPORARIES).local_get(0).call(Slot::Neg as u32)
        }),
    ];
    for template in templates {
        assert!(modules(&[template], Curve::Bn254, &mut drawn(1).1).is_none());
    }
}

#[test]
fn large_functions_do_not_become_much_harder_to_compile() {
    fn sum(builder: &mut Template<'_>, terms: i32) {
        builder.operation(Slot::Add, terms, |builder| {
            builder.variable(1);
            if terms == 0 { builder.variable(2) } else { sum(builder, terms - 1) }
        });
    }
    let long = template(0, |builder| {
        builder.code.loop_(BlockType::Empty);
        for _ in 0..500 {
            builder.variable(0);
            sum(builder, 30);
            builder.code.call(Slot::Copy as u32);
        }
        builder.code.end();
    });
    let [before, after] = modules(&[long], Curve::Bn254, &mut drawn(1).1).unwrap();
    assert!(after.len() < before.len() * 5 / 4, "{}, {}", before.len(), after.len());
    let branching = template(0, |builder| {
        (0..1000).for_each(|_| _ = builder.code.local_get(0));
        (0..1000).for_each(|_| _ = builder.code.if_(BlockType::Empty).end());
    });
    assert!(modules(&[branching], Curve::Bn254, &mut drawn(1).1).is_none());
}

#[test]
fn wires_are_read_from_memory_unless_they_need_arithmetic() {
    let known = |size: i32| {
        let mut function = Function::new([(1, ValType::I32)]);
        let mut exports = ExportSection::new();
        let mut code = function.instructions();
        code.i32_const(4).local_get(0).i32_const(2).i32_shl().i32_add().i32_load(after(0));
        code.i32_const(size).i32_mul().i32_const(12).i32_add().local_set(1);
        code.i32_const(1984).local_get(1).call(Slot::Copy as u32);
        code.i32_const(1984).call(Slot::ToLongNormal as u32).end();
        exports.export("getWitness", ExportKind::Func, COUNT);
        let code = all_functions(Curve::Bn254);
        let wasm = module_with(code, &[function], Slot::ToLongNormal, &exports).finish();
        Wires::from_parts(&Parts::read(&wasm).unwrap().unwrap())
    };
    assert!(known(48).is_none());
    let wires = known(40).unwrap();
    let field = Field::new(Curve::Bn254);
    for number in numbers(&field) {
        for form in field.forms(&number) {
            // Wire 1 is signal 1.
            let memory = [&[0; 8][..], &[1], &[0; 43], &form].concat();
            let mut value = [0; 32];
            let is_plain = form[7] == 0x80 || form[7] < 0x80 && !field.is_negative(&number);
            let read = wires.read(&memory, 1, &mut value).map(|()| BigUint::from_bytes_le(&value));
            assert_eq!(read, is_plain.then(|| number.clone()));
            assert!(wires.read(&memory[..55], 1, &mut value).is_none());
        }
    }
}
