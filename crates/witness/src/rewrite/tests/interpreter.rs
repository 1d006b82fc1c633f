//! Connects the interpreter to the other tests, compares it with wasmtime, and checks its limits.

use std::sync::Arc;
use std::time::{Duration, Instant};

use wasm_encoder::{BlockType, InstructionSink};

use super::circom::{published, with_section};
use super::*;
use crate::platform::interpreter::{Machine, PAGE, Script, machine, memory};
use crate::rewrite::parts::span;
use crate::{CodeCache, Generator, GeneratorError, Limits};

const INPUTS: &str = r#"{"a": 3, "b": 11}"#;

pub(super) struct Interpreter {
    script: Script,
    pub(super) memory: Vec<u8>,
}

impl Interpreter {
    pub(super) fn new(wasm: &[u8], field: Constants) -> Self {
        let parts = Parts::read(wasm).unwrap().unwrap();
        Self {
            script: Script::from_parts(&wasm.into(), &parts, field).unwrap(),
            memory: vec![0; PAGE],
        }
    }

    pub(super) fn call(&mut self, function: u32, argument: i32) -> Option<i32> {
        let deadline = Instant::now() + Duration::from_secs(3600);
        let (runtime, stop) = Default::default();
        let mut machine =
            Machine::new(&self.script, &mut self.memory, runtime, 1 << 20, deadline, stop);
        machine
            .invoke(function, [argument.cast_unsigned().into(), 0, 0])
            .map(|number| number as i32)
    }
}

impl Functions {
    pub(super) fn interpret(
        &self,
        slot: Slot,
        is_one_location: bool,
        [a, b]: [&[u8; 40]; 2],
    ) -> Option<BigUint> {
        let mut bytes = [[0xff; 40], *a, *b];
        let field = &self.native;
        let mut memory = memory::Memory::new(bytes.as_flattened_mut(), field.regions);
        let indices = [0, 40, if is_one_location { 40 } else { 80 }];
        machine::operate(slot, indices, &mut memory, field, &mut None)?;
        assert!(bytes[0][7] == 0 || BigUint::from_bytes_le(&bytes[0][8..]) < self.field.prime);
        Some(self.field.value(&bytes[0]))
    }

    pub(super) fn interpret_to_int(&self, mut element: [u8; 40]) -> u32 {
        let memory = memory::Memory::new(&mut element, self.native.regions);
        memory.serve(Slot::ToInt, 0, 0, &self.native).unwrap()
    }
}

/// Pushes a number. Meanwhile, locals change under the values on the stack.
fn integer(drawn: &mut Operands, code: &mut InstructionSink<'_>, depth: u32) {
    let local = drawn.word() as u32 % 3;
    let kind = drawn.word() % if depth == 0 { 2 } else { 19 };
    let constant = drawn.pick(&[0, 0, 1, 1, 40, -1, i32::MIN, 0x1234_5679]);
    let mut inner = |code: &mut InstructionSink<'_>| integer(drawn, code, depth - 1);
    (0..[2, 7].partition_point(|first| *first <= kind)).for_each(|_| inner(code));
    match kind {
        0 => code.local_get(local),
        1 => code.i32_const(constant),
        2 => code.local_tee(local),
        3 => code.i32_eqz(),
        4 => code.i64_extend_i32_u().i64_const(7).i64_shl().i64_const(-99).i64_or().i32_wrap_i64(),
        5 => {
            inner(code.if_(BlockType::Result(ValType::I32)));
            inner(code.else_());
            code.end()
        }
        6 => {
            inner(code.block(BlockType::Empty));
            inner(code.br_if(0));
            if constant == 40 { code.return_().end() } else { code.local_set(local).end() }
        }
        7..10 => code.i32_add(),
        10..12 => code.i32_mul(),
        12 => code.i32_sub(),
        13 => code.i32_lt_u(),
        14 => code.i32_shl(),
        15 => code.i32_shr_u(),
        16 => code.i32_and(),
        17 => code.i32_eq(),
        _ => code.local_set(local),
    };
}

/// A module whose functions have one parameter and one result.
fn module_of(functions: &[Function]) -> (Vec<u8>, Interpreter) {
    let field = Constants::new(Curve::Bn254, Regions::default());
    let mut exports = ExportSection::new();
    exports.export("memory", ExportKind::Memory, 0);
    for index in 0..functions.len() as u32 {
        exports.export(&index.to_string(), ExportKind::Func, COUNT + index);
    }
    let wasm =
        module_with(super::functions(&field, 0, 0), functions, Slot::ToInt, &exports).finish();
    let interpreter = Interpreter::new(&wasm, field);
    (wasm, interpreter)
}

#[test]
fn drawn_integer_code_computes_what_it_does_in_wasmtime() {
    let (count, mut drawn) = drawn(400);
    let functions = Vec::from_iter((0..count).map(|_| {
        let mut function = Function::new([(2, ValType::I32)]);
        (0..2).for_each(|_| integer(&mut drawn, &mut function.instructions(), 5));
        function.instructions().i32_add().local_get(1).i32_add().end();
        function
    }));
    let (wasm, mut interpreter) = module_of(&functions);
    let mut compiled = Functions::new(&wasm, Curve::Bn254);
    for (index, function) in (COUNT..).zip(&compiled.functions) {
        let function = function.typed::<i32, i32>(&compiled.store).unwrap();
        for argument in [0, 1, -1, 77] {
            let expected = function.call(&mut compiled.store, argument).ok();
            assert_eq!(interpreter.call(index, argument), expected, "{index} with {argument}");
        }
    }
}

#[test]
fn the_interpreter_gives_up_on_endless_or_unknown_code_and_on_traps() {
    let cases: [fn(&mut InstructionSink<'_>); 6] = [
        |code| _ = code.loop_(BlockType::Empty).br(0).end(),
        |code| _ = code.call(COUNT),
        |code| _ = code.memory_grow(0),
        |code| _ = code.i32_popcnt(),
        |code| _ = code.i32_const(0).i32_div_u(),
        |code| _ = code.i32_load(code::after(u32::MAX.into())),
    ];
    for write in cases {
        let mut function = Function::new([]);
        write(function.instructions().local_get(0));
        function.instructions().end();
        assert_eq!(module_of(&[function]).1.call(COUNT, 1), None);
    }
}

/// A published module, with other instructions before those of its main template.
fn with_prologue(write: impl FnOnce(&mut InstructionSink<'_>)) -> Vec<u8> {
    let wasm = published("circuit2.wasm");
    let mut code = CodeSection::new();
    let mut bodies = known(&wasm).unwrap().0.bodies;
    let main = bodies.pop().unwrap();
    bodies.iter().for_each(|body| _ = code.raw(body.as_bytes()));
    let mut operators = main.get_operators_reader().unwrap();
    Frame::read(&mut operators).unwrap();
    let mut bytes = wasm[span(main.range().start..operators.original_position())].to_vec();
    write(&mut InstructionSink::new(&mut bytes));
    bytes.extend(&wasm[span(operators.original_position()..main.range().end)]);
    with_section(&wasm, code.raw(&bytes))
}

fn with_idle_loop(rounds: i32) -> Vec<u8> {
    with_prologue(|code| {
        code.local_get(0).i32_const(rounds).local_set(0).loop_(BlockType::Empty);
        code.local_get(0).i32_const(1).i32_sub().local_tee(0).br_if(0).end().local_set(0);
    })
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn a_generator_is_compiled_after_some_runs_also_if_each_has_its_own_process() {
    let wasm = with_idle_loop(500_000);
    let folder = tempfile::tempdir().unwrap();
    let limits = Limits::default();
    let expected =
        Generator::compile(&wasm, limits).unwrap().witness_of(INPUTS, None, None).unwrap();
    let compiles = |generator: &Generator| {
        assert_eq!(generator.witness_of(INPUTS, None, None).unwrap(), expected);
        generator.uncompiled_bytes().is_none()
    };
    let slow = Generator::compile_lazily(&with_idle_loop(2_000_000), limits, None).unwrap();
    assert!(slow.uncompiled_bytes().is_some() && compiles(&slow));
    let never = Generator::interpret(&with_idle_loop(2_000_000), limits).unwrap();
    assert_eq!(never.witness_of(INPUTS, None, None).unwrap(), expected);
    let trapping = Generator::interpret(&with_prologue(|code| _ = code.unreachable()), limits);
    let refusal = trapping.and_then(|generator| generator.witness_of(INPUTS, None, None));
    assert_eq!(refusal.unwrap_err(), crate::GeneratorError::needs_compiler());
    let kept = Generator::compile_lazily(&wasm, limits, None).unwrap();
    let runs = (0..50).position(|_| compiles(&kept));
    assert!(runs > Some(1), "{runs:?}");
    let cache = Arc::new(CodeCache::open(&folder.path().join("cache"), u64::MAX, [1; 32]).unwrap());
    let load = || Generator::compile_lazily(&wasm, limits, Some(&cache)).unwrap();
    assert_eq!((0..50).position(|_| compiles(&load())), runs);
    assert!(!load().runner().unwrap().first.module.is_interpreted());
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn a_service_compiles_a_generator_for_its_seventeenth_witness_and_never_to_describe_it() {
    let wasm = published("circuit2.wasm");
    let limits = Limits::default();
    let expected = Generator::compile(&wasm, limits).unwrap().witness_of(INPUTS, None, None);
    let folder = tempfile::tempdir().unwrap();
    let cache = Arc::new(CodeCache::open(&folder.path().join("cache"), u64::MAX, [1; 32]).unwrap());
    let load = |wasm: &[u8]| Generator::compile_on_demand(wasm, limits, Some(&cache));
    let generator = load(&wasm).unwrap();
    (0..20).for_each(|_| drop(generator.layout(1, None).unwrap()));
    let compiles = |_| {
        assert_eq!(generator.witness_of(INPUTS, None, None), expected);
        generator.uncompiled_bytes().is_none()
    };
    assert_eq!((0..50).position(compiles), Some(16));
    assert_eq!(load(&wasm).unwrap().uncompiled_bytes(), None, "the cache has the code");
    // Its witnesses would be too slow for the interpreter.
    let large = load(&published("keccak256_256_test.wasm")).unwrap();
    large.layout(256, None).unwrap();
    assert!(large.uncompiled_bytes().is_some());
    let invalid = with_prologue(|code| _ = code.i64_const(0).i32_eqz().drop());
    assert!((0..2).all(|_| matches!(load(&invalid), Err(GeneratorError::NotCircom(_)))));
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn an_interpreted_run_ends_at_its_signal_and_is_not_compiled_for_that() {
    let wasm = with_prologue(|code| _ = code.loop_(BlockType::Empty).br(0).end());
    let generator = Generator::compile_lazily(&wasm, Limits::default(), None).unwrap();
    let looks = std::sync::atomic::AtomicU32::new(0);
    let is_stopped = move || looks.fetch_add(1, std::sync::atomic::Ordering::Relaxed) >= 5;
    let run = crate::stoppable(is_stopped, || generator.witness_of(INPUTS, None, None));
    assert_eq!(run.unwrap_err(), GeneratorError::Stopped);
    assert!(generator.uncompiled_bytes().is_some());
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn a_lazy_generator_has_the_errors_of_a_compiled_one() {
    let usual = Limits::default();
    let cases: [(fn(&mut InstructionSink<'_>), _); 5] = [
        (|code| _ = code.i64_const(0).i32_eqz().drop(), usual),
        (|code| _ = code.unreachable(), usual),
        (|code| _ = code.i32_const(99).memory_grow(0).drop(), Limits { memory: 2 << 20, ..usual }),
        (|_| {}, Limits { memory: 1000, ..usual }),
        (
            |code| _ = code.loop_(BlockType::Empty).br(0).end(),
            Limits { time: Duration::from_millis(200), ..usual },
        ),
    ];
    for (write, limits) in cases {
        let wasm = with_prologue(write);
        let [lazy, on_demand, eager]: [GeneratorError; 3] =
            [Generator::compile_lazily, Generator::compile_on_demand, Generator::compile_with].map(
                |load| {
                    load(&wasm, limits, None)
                        .and_then(|generator| generator.witness_of(INPUTS, None, None))
                        .unwrap_err()
                },
            );
        assert_eq!([&lazy, &on_demand], [&eager; 2]);
    }
}
