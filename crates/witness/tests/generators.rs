//! Runs witness generators: two honest ones, and many that misbehave.

#![allow(clippy::unwrap_used)]

use std::fs::{self, File};
use std::io::{BufReader, Cursor};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use zkpnet_circom::{Curve, Inputs, R1cs, Schema, Signal, Symbols};
use zkpnet_witness::{Generator, GeneratorError, Limits, stoppable};

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom").join(name)
}

/// Little memory, so that hostile modules are stopped soon.
fn limits() -> Limits {
    Limits { memory: 16 << 20, ..Limits::default() }
}

/// Only for endless modules: on a busy machine, any other could exceed this time too.
fn little_time() -> Limits {
    Limits { time: Duration::from_millis(500), ..limits() }
}

fn schema(folder: &str) -> Schema {
    let open =
        |name: &str| BufReader::new(File::open(fixture(&format!("{folder}/{name}"))).unwrap());
    let r1cs = R1cs::read(open("circuit.r1cs")).unwrap();
    Symbols::read(open("circuit.sym"), &r1cs).unwrap().schema
}

fn inputs(folder: &str, name: &str, curve: Curve) -> Inputs {
    let json = fs::read_to_string(fixture(&format!("{folder}/{name}"))).unwrap();
    Inputs::parse(&json, &schema(folder), curve).unwrap()
}

fn generator(folder: &str) -> Generator {
    let wasm = fs::read(fixture(&format!("{folder}/own.wasm"))).unwrap();
    Generator::compile(&wasm, Limits::default()).unwrap()
}

const FOLDERS: [(&str, Curve); 2] =
    [("bn128/age_check", Curve::Bn254), ("bls12381/age_check", Curve::Bls12_381)];

#[test]
fn the_witness_is_that_of_snarkjs_on_eight_threads_at_once() {
    for (folder, curve) in FOLDERS {
        let generator = generator(folder);
        let inputs = inputs(folder, "input.json", curve);
        assert_eq!((generator.curve(), generator.wires()), (curve, 408));
        let expected = fs::read(fixture(&format!("{folder}/circuit.wtns"))).unwrap();
        let run = || {
            for _ in 0..4 {
                let mut file = Cursor::new(Vec::new());
                generator.witness(&inputs).unwrap().write(&mut file).unwrap();
                assert!(file.into_inner() == expected, "{folder}");
            }
        };
        thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(run))));
    }
}

#[test]
fn inputs_that_do_not_satisfy_the_circuit_fail_with_its_assertion() {
    for (folder, curve) in FOLDERS {
        let error = generator(folder).witness(&inputs(folder, "bad_input.json", curve));
        assert_eq!(error.unwrap_err(), GeneratorError::Assertion(Vec::new()));
    }
}

#[test]
fn inputs_that_the_generator_does_not_know_are_named() {
    let (folder, curve) = FOLDERS[0];
    let generator = generator(folder);
    let run = |json: &str, change: fn(&mut Schema)| {
        let mut schema = schema(folder);
        change(&mut schema);
        generator.witness(&Inputs::parse(json, &schema, curve).unwrap()).unwrap_err().to_string()
    };
    let unknown = run(r#"{"name": 1}"#, |schema| {
        schema.inputs = vec![Signal { name: "name".into(), dimensions: vec![], public: false }];
    });
    assert_eq!(unknown, "the witness generator has no input `name`");
    let short = run(r#"{"birth": [1, 2]}"#, |schema| {
        schema.inputs.retain(|signal| signal.name == "birth");
        schema.inputs[0].dimensions = vec![2];
    });
    assert_eq!(short, "the witness generator does not accept 2 values for the input `birth`");
    let missing = run(r#"{"salt": 1}"#, |schema| {
        schema.inputs.retain(|signal| signal.name == "salt");
    });
    assert_eq!(missing, "1 input values are given, and the witness generator needs 6");
    let other = inputs(FOLDERS[1].0, "input.json", FOLDERS[1].1);
    let other = generator.witness(&other).unwrap_err().to_string();
    assert_eq!(other, "the witness generator is for bn254, and the inputs are for bls12-381");
}

#[test]
fn hostile_files_are_refused_or_stopped() {
    let compile = |name: &str| {
        Generator::compile(&fs::read(fixture(&format!("bad/{name}"))).unwrap(), limits())
    };
    let import = compile("foreign_import.wasm").unwrap_err();
    let random = "wasi_snapshot_preview1.random_get";
    assert_eq!(import, GeneratorError::ForeignImport(random.into()));
    let memory = compile("huge_memory.wasm").unwrap_err().to_string();
    assert_eq!(memory, "the witness generator was stopped: it needs more than 16 MiB of memory");
    let endless = fs::read(fixture("bad/endless_loop.wasm")).unwrap();
    let endless = Generator::compile(&endless, little_time()).unwrap();
    let inputs = inputs("bn128/age_check", "input.json", endless.curve());
    let time = endless.witness(&inputs).unwrap_err().to_string();
    assert_eq!(time, "the witness generator was stopped: it ran for more than 500ms");
}

/// A module on BN254 with the input `x` and the witness `1, x`. `set` runs when it has its input,
/// and `more` is added to the module.
fn module(set: &str, more: &str) -> Vec<u8> {
    let prime: String =
        Curve::Bn254.scalar_modulus().iter().map(|byte| format!("\\{byte:02x}")).collect();
    let text = format!(
        r#"(module
        (import "runtime" "exceptionHandler" (func $exception (param i32)))
        (import "runtime" "printErrorMessage" (func $print))
        (memory (export "memory") 1)
        (global $next (mut i32) (i32.const 0))
        (data (i32.const 64) "{prime}")
        (data (i32.const 128) "Error in template Secret_0 line: 12\00")
        (func (export "getVersion") (result i32) (i32.const 2))
        (func (export "getFieldNumLen32") (result i32) (i32.const 8))
        (func (export "getRawPrime") (memory.copy (i32.const 0) (i32.const 64) (i32.const 32)))
        (func (export "getWitnessSize") (result i32) (i32.const 2))
        (func (export "getInputSize") (result i32) (i32.const 1))
        (func (export "getInputSignalSize") (param i32 i32) (result i32) (i32.const 1))
        (func (export "init") (param i32))
        (func (export "getSharedRWMemoryStart") (result i32) (i32.const 0))
        (func (export "setInputSignal") (param i32 i32 i32)
            (memory.copy (i32.const 96) (i32.const 0) (i32.const 32))
            {set})
        (func (export "getWitness") (param i32)
            (memory.copy (i32.const 0) (i32.const 96) (i32.const 32))
            (if (i32.eqz (local.get 0)) (then
                (memory.fill (i32.const 0) (i32.const 0) (i32.const 32))
                (i32.store (i32.const 0) (i32.const 1)))))
        (func (export "getMessageChar") (result i32)
            (global.set $next (i32.add (global.get $next) (i32.const 1)))
            (i32.load8_u (i32.add (i32.and (global.get $next) (i32.const 63)) (i32.const 127))))
        {more})"#
    );
    wat::parse_str(text).unwrap()
}

/// Runs a module with `x = 35`, which is the letter `#`.
fn run(set: &str, more: &str) -> Result<[u8; 32], GeneratorError> {
    run_within(limits(), set, more)
}

fn run_within(limits: Limits, set: &str, more: &str) -> Result<[u8; 32], GeneratorError> {
    let schema = Schema {
        outputs: vec![],
        inputs: vec![Signal { name: "x".into(), dimensions: vec![], public: false }],
    };
    let inputs = Inputs::parse(r#"{"x": 35}"#, &schema, Curve::Bn254).unwrap();
    let generator = Generator::compile(&module(set, more), limits)?;
    generator.witness(&inputs).map(|witness| witness.values()[1])
}

#[test]
fn a_module_is_stopped_whatever_it_does() {
    assert_eq!(run("", "").unwrap()[0], 35);
    let time = "it ran for more than 500ms";
    let start = "(func $start (loop (br 0))) (start $start)";
    for (set, more, reason) in [
        ("", start, time),
        ("(loop (call $print) (br 0))", "", time),
        ("(call $deep)", "(func $deep (call $deep))", "its functions call each other too deeply"),
        (
            "(loop (drop (memory.grow (i32.const 16))) (br 0))",
            "",
            "it needs more than 16 MiB of memory",
        ),
        ("", "(table 2000000 funcref)", "it needs more than 16 MiB of memory"),
    ] {
        let ended = run_within(if reason == time { little_time() } else { limits() }, set, more);
        assert_eq!(ended, Err(GeneratorError::Limit(reason.into())), "{set}{more}");
    }
    for set in ["(unreachable)", "(i32.store (i32.const -1) (i32.const 0))"] {
        assert!(matches!(run(set, ""), Err(GeneratorError::FailedOnInputs(_))), "{set}");
    }
    assert!(matches!(run("(call $exception (i32.const 3))", ""), Err(GeneratorError::Failed(_))));
}

#[test]
fn a_run_ends_at_its_own_signal_and_at_no_other() {
    let generator = Generator::compile(&module("(loop (br 0))", ""), little_time()).unwrap();
    let run = |is_stopped: bool| {
        stoppable(move || is_stopped, || generator.witness_of(r#"{"x": 1}"#, None, None))
    };
    thread::scope(|scope| {
        let wanted = scope.spawn(|| run(false));
        assert_eq!(run(true).unwrap_err(), GeneratorError::Stopped);
        assert!(wanted.join().unwrap().unwrap_err().is_of_limits());
    });
}

#[test]
fn a_trap_of_circoms_stack_is_not_blamed_on_the_inputs() {
    let with_frame = "(func $reserve (param i32)) (func (local i32 i32)
        (local.set 0 (i32.load (i32.const 0)))
        (local.set 1 (i32.add (local.get 0) (i32.const 400)))
        (call $reserve (i32.const 480)))";
    for (pointer, address, is_of_stack) in
        [(65_200, 65_536, true), (65_200, 70_000, false), (60_000, 65_536, false)]
    {
        let set = format!(
            "(i32.store (i32.const 0) (i32.const {pointer}))
            (i32.store (i32.const {address}) (i32.const 0))"
        );
        let error = run(&set, with_frame).unwrap_err();
        assert_eq!(error.is_of_inputs(), !is_of_stack, "{error}");
        assert_eq!(error.to_string().contains("its stack"), is_of_stack, "{error}");
    }
}

#[test]
fn an_assertion_tells_its_place_and_nothing_else() {
    let fail = "(call $print) (call $exception (i32.const 4))";
    let error = run(fail, "").unwrap_err().to_string();
    let expected = "the inputs do not satisfy the circuit: an assertion failed in template \
                    Secret_0 line 12";
    assert_eq!(error, expected);
    // The module writes its input into the name of the template.
    let leak = format!("(i32.store8 (i32.const 146) (i32.load8_u (i32.const 96))) {fail}");
    assert_eq!(run(&leak, ""), Err(GeneratorError::Assertion(Vec::new())));
}

#[test]
fn a_failed_sanity_check_is_a_wrong_input_with_its_cause_and_place() {
    let in_function = r#"(data (i32.const 128) "Error in function secret_0 line: 12\00")"#;
    for (code, cause) in [
        (4, "an assertion failed"),
        (7, "an index is out of bounds"),
        (8, "a divisor is zero"),
        (9, "an index is far out of bounds"),
    ] {
        let fail = format!("(call $print) (call $exception (i32.const {code}))");
        for (more, location) in [("", "template Secret_0"), (in_function, "function secret_0")] {
            let error = run(&fail, more).unwrap_err();
            let expected =
                format!("the inputs do not satisfy the circuit: {cause} in {location} line 12");
            assert_eq!((error.is_of_inputs(), error.to_string()), (true, expected));
        }
        // The module writes its input into the name of the function.
        let leak = format!("(i32.store8 (i32.const 146) (i32.load8_u (i32.const 96))) {fail}");
        assert!(run(&leak, in_function).unwrap_err().to_string().ends_with(cause));
    }
    assert!(!run("(call $exception (i32.const 10))", "").unwrap_err().is_of_inputs());
}

#[test]
fn modules_that_would_take_too_long_to_compile_are_refused() {
    // Each loop would need a copy of each variable.
    let count = 5000;
    let variables = "i32 ".repeat(40_000);
    let uses = "(local.set 0 (i32.add (local.get 0) (local.get 39999)))";
    let function = format!(
        "(func (local {variables}) {} {uses} {})",
        "(loop ".repeat(count),
        ")".repeat(count)
    );
    let error = run("", &function).unwrap_err().to_string();
    assert!(error.ends_with("far more variables and branches than circom makes"), "{error}");
    let size = Generator::compile(&module("", ""), Limits { module: 100, ..limits() });
    assert!(matches!(size, Err(GeneratorError::Limit(_))));
    let wires = Generator::compile(&module("", ""), Limits { wires: 1, ..limits() });
    let wires = wires.unwrap_err().to_string();
    assert!(wires.ends_with("its witness has 2 wires, and 1 are allowed"), "{wires}");
}

#[test]
fn a_module_may_not_use_wide_arithmetic_itself() {
    for (operator, operands) in [("add128", 4), ("sub128", 4), ("mul_wide_s", 2), ("mul_wide_u", 2)]
    {
        let set = format!("(i64.{operator} {}) (drop) (drop)", "(i64.const 1)".repeat(operands));
        let error = run(&set, "").unwrap_err();
        let is_refused = matches!(error, GeneratorError::NotCircom(_));
        assert!(is_refused && error.to_string().contains("wide arithmetic"), "{error}");
    }
}
