//! Runs templates in circom's style before and after they are rewritten, and compares the values.

use wasm_encoder::{BlockType, ConstExpr, DataSection, InstructionSink};

use super::*;
use crate::field::code::after;

const CONSTANTS: i32 = 4000;
const STACK: i32 = 8000;
/// The number of constants, and of variables.
const ELEMENTS: i32 = 40;
/// The locals of a template, after its parameter.
const VARIABLES: u32 = 6;
const TEMPORARIES: u32 = 2;
const COPYING: [u32; 3] = [3, 4, 5];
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
    fn place(&mut self, depth: u32, temporary: i32) {
        match self.below(6) {
            0 => self.variable(ELEMENTS - 1),
            1 if depth > 0 => self.operation(Slot::And, temporary, |it| {
                it.expression(depth - 1, temporary + 1);
                it.constant(2);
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
            1 | 2 => return self.place(depth, temporary),
            3 => (Slot::Shr, Some(1)),
            4..8 => (self.drawn.pick(&[Slot::Add, Slot::Sub, Slot::Mul, Slot::Mul]), None),
            _ => (self.drawn.pick(&OPERATORS[1..]), None),
        };
        let operation = |it: &mut Self, temporary| {
            it.operation(slot, temporary, |it| {
                let places = 1..=slot.operands().unwrap() as i32;
                places.for_each(|place| it.expression(depth - 1, temporary + place));
            });
        };
        let Some(constant) = constant else { return operation(self, temporary) };
        self.operation(Slot::And, temporary, |it| {
            operation(it, temporary + 1);
            it.constant(constant);
        });
    }

    fn statement(&mut self) {
        let (first, len, depth) = (self.below(20), self.below(20), self.below(4) as u32);
        match self.below(12) {
            0 => (first..first + len).for_each(|index| {
                let constant = self.below(ELEMENTS);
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
                self.place(1, 0);
                match kind {
                    // An unknown instruction comes while operands are pending.
                    4 => self.operation(Slot::Sub, 0, |it| {
                        it.expression(depth, 1);
                        it.code.nop();
                        it.expression(depth, 2);
                    }),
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

    fn copy_array(&mut self, first: i32, len: i32, [to, from, count]: [u32; 3]) {
        self.variable(first);
        self.variable(10);
        let code = self.code.local_set(from).local_set(to).i32_const(len).local_set(count);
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
    let mut it = Template { drawn, code: function.instructions() };
    it.code.i32_const(0).i32_load(after(0)).local_set(VARIABLES);
    it.code.local_get(VARIABLES).i32_const(40 * ELEMENTS).i32_add().local_set(TEMPORARIES);
    write(&mut it);
    it.code.local_get(0).local_get(COPYING[0]).i32_add().local_get(COPYING[2]).i32_add().end();
    function
}

/// Elements that are mostly short. They begin with `first`.
fn elements(drawn: &mut Operands, field: &Field, first: &[i32]) -> Vec<u8> {
    let signed =
        |it: i32| (&field.prime + it.max(0) as u32 - it.min(0).unsigned_abs()) % &field.prime;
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

/// A module with the templates, and its rewritten form.
fn modules(templates: &[Function], curve: Curve, drawn: &mut Operands) -> [Vec<u8>; 2] {
    let (field, mut exports, mut data) =
        (Field::new(curve), ExportSection::new(), DataSection::new());
    exports.export("memory", ExportKind::Memory, 0);
    for index in 0..templates.len() as u32 {
        exports.export(&index.to_string(), ExportKind::Func, COUNT + index);
    }
    // The gap after the second segment has the first one, and must not be filled.
    for (address, number) in [(8, 7), (0, STACK), (16, 9), (24, 11)] {
        data.active(0, &ConstExpr::i32_const(address), number.to_le_bytes());
    }
    data.active(0, &ConstExpr::i32_const(CONSTANTS), elements(drawn, &field, &EDGES));
    let mut module = module_with(all_functions(curve), templates, Slot::ToInt, &exports);
    module.section(&data);
    let original = module.finish();
    let rewritten = rewrite(&Parts::read(&original).unwrap().unwrap(), curve).unwrap();
    [original, rewritten]
}

/// Compares the templates on drawn variables. Returns the sizes of their new bodies.
fn compare(templates: &[Function], curve: Curve, drawn: &mut Operands) -> Vec<usize> {
    let (field, [original, rewritten]) = (Field::new(curve), modules(templates, curve, drawn));
    let mut both = [&original, &rewritten].map(|wasm| Functions::new(wasm, curve));
    assert!(both[0].memory.data(&both[0].store) == both[1].memory.data(&both[1].store));
    let mut finished = 0;
    for _ in 0..24 {
        let variables = elements(drawn, &field, &[]);
        for index in 0..templates.len() {
            let [before, after] = both.each_mut().map(|it| {
                it.memory.write(&mut it.store, STACK as usize, &variables).unwrap();
                let run = it.functions[index].typed::<i32, i32>(&it.store).unwrap();
                let result = run.call(&mut it.store, 5).ok()?;
                Some((result, Vec::from_iter((0..ELEMENTS).map(|i| it.element(STACK + 40 * i)))))
            });
            assert_eq!(before, after, "template {index}");
            finished += usize::from(before.is_some());
        }
    }
    assert!(finished > 12 * templates.len(), "most runs divide by zero");
    let sizes = Parser::new(0).parse_all(&rewritten).filter_map(|payload| match payload {
        Ok(wasmparser::Payload::CodeSectionEntry(body)) => Some(body.as_bytes().len()),
        _ => None,
    });
    sizes.skip(COUNT as usize).collect()
}

#[test]
fn drawn_templates_compute_the_same_when_they_are_rewritten() {
    let (count, mut drawn) = drawn(2);
    for curve in Curve::ALL.into_iter().cycle().take(count) {
        let templates = (0..150).map(|_| {
            template(drawn.word(), |it| {
                it.assign_constant(ELEMENTS - 1, 3);
                it.statement();
                it.code.loop_(BlockType::Empty);
                (0..4).for_each(|_| it.statement());
                it.code.end();
            })
        });
        compare(&Vec::from_iter(templates), curve, &mut drawn);
    }
}

#[test]
fn arrays_take_little_code_and_instances_share_theirs() {
    let arrays = template(0, |it| {
        (0..ELEMENTS).for_each(|index| it.assign_constant(index, index % 7));
        it.copy_array(0, 9, COPYING);
    });
    let instance = |round| {
        template(0, |it| {
            it.assign_constant(0, round);
            for index in 1..20 {
                it.variable(index);
                it.operation(Slot::Add, 0, |it| {
                    it.variable(index - 1);
                    it.constant(if index == 5 { round } else { 1 });
                });
                it.code.call(Slot::Copy as u32);
            }
        })
    };
    let templates = [arrays, instance(1), instance(2), instance(14)];
    let sizes = compare(&templates, Curve::Bn254, &mut drawn(1).1);
    assert!(matches!(sizes[..], [..100, ..20, ..20, ..20, 200..1000]), "{sizes:?}");
}

#[test]
fn an_endless_expression_takes_little_stack() {
    let long = template(0, |it| {
        it.code.i32_const(0);
        (0..100_000).for_each(|_| _ = it.code.local_tee(0));
        it.code.drop();
    });
    compare(&[long], Curve::Bn254, &mut drawn(1).1);
}

#[test]
fn a_result_that_is_shorter_than_its_target_ends_with_zeros() {
    let returning = template(0, |it| it.copy_array(-50, ELEMENTS - 10 + 2, [0, 4, 1]));
    let [_, rewritten] = modules(&[returning], Curve::Bn254, &mut drawn(1).1);
    let mut it = Functions::new(&rewritten, Curve::Bn254);
    let seven = it.field.forms(&7u8.into())[0];
    it.memory.write(&mut it.store, STACK as usize - 40 * 50, &seven.repeat(100)).unwrap();
    it.functions[0].typed::<i32, i32>(&it.store).unwrap().call(&mut it.store, 0).unwrap();
    let last = [29, 30, 31, 32].map(|index| it.element(STACK + 40 * (index - 50)));
    assert_eq!(last, [7u8, 0, 0, 7].map(BigUint::from));
}

#[test]
fn large_functions_do_not_become_much_harder_to_compile() {
    fn sum(it: &mut Template<'_>, terms: i32) {
        it.operation(Slot::Add, terms, |it| {
            it.variable(1);
            if terms == 0 { it.variable(2) } else { sum(it, terms - 1) }
        });
    }
    let [long, branching] = [(500, 0), (1, 100_000)].map(|(statements, branches)| {
        template(0, |it| {
            it.code.loop_(BlockType::Empty).i32_const(0).br_table(vec![0; branches], 0);
            for _ in 0..statements {
                it.variable(0);
                sum(it, 30);
                it.code.call(Slot::Copy as u32);
            }
            it.code.end();
        })
    });
    let [before, after] = modules(&[long], Curve::Bn254, &mut drawn(1).1).map(|it| it.len());
    assert!(after < before, "{before}, {after}");
    let body = branching.clone().into_raw_body();
    let [_, rewritten] = modules(&[branching], Curve::Bn254, &mut drawn(1).1);
    assert!(memchr::memmem::find(&rewritten, &body).is_some());
}

#[test]
fn wires_are_read_from_memory_unless_they_need_arithmetic() {
    let known = |size: i32| {
        let (mut function, mut exports) =
            (Function::new([(1, ValType::I32)]), ExportSection::new());
        let mut code = function.instructions();
        code.i32_const(4).local_get(0).i32_const(2).i32_shl().i32_add().i32_load(after(0));
        code.i32_const(size).i32_mul().i32_const(12).i32_add().local_set(1);
        code.i32_const(1984).local_get(1).call(Slot::Copy as u32);
        code.i32_const(1984).call(Slot::ToLongNormal as u32).end();
        exports.export("getWitness", ExportKind::Func, COUNT);
        let code = all_functions(Curve::Bn254);
        let wasm = module_with(code, &[function], Slot::ToLongNormal, &exports).finish();
        Wires::in_parts(&Parts::read(&wasm).unwrap().unwrap())
    };
    assert!(known(48).is_none());
    let (wires, field) = (known(40).unwrap(), Field::new(Curve::Bn254));
    for number in numbers(&field) {
        for form in field.forms(&number) {
            // Wire 1 is signal 1.
            let (memory, mut value) = ([&[0; 8][..], &[1], &[0; 43], &form].concat(), [0; 32]);
            let is_plain = form[7] == 0x80 || form[7] < 0x80 && !field.is_negative(&number);
            let read = wires.read(&memory, 1, &mut value).map(|()| BigUint::from_bytes_le(&value));
            assert_eq!(read, is_plain.then(|| number.clone()));
            assert!(wires.read(&memory[..55], 1, &mut value).is_none());
        }
    }
}
