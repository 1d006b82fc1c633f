//! The interface of each version of circom, with small modules of our own.

#![allow(clippy::unwrap_used)]

use std::fs;
use std::io::Cursor;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use zkpnet_circom::{Curve, InputError, R1cs, Schema, Shape, Symbols, name_hash};
use zkpnet_test_support::Bounded as _;
use zkpnet_witness::{Generator, GeneratorError, Limits};

const CURVE: Curve = Curve::Bn254;

/// The versions in which the interface changed, as (minor, patch).
type Version = (u32, u32);
const VERSIONS: [Version; 6] = [(0, 0), (0, 2), (0, 4), (0, 7), (2, 0), (2, 1)];
const NEWEST: Version = (2, 1);

/// A name, its first signal and its size. Signal 1 is the output.
type Input<'a> = (&'a str, u32, u32);
const PLAIN: [Input; 4] = [("b", 2, 1), ("a", 3, 2), ("none", 5, 0), ("secret", 5, 2)];
const BUS: [Input; 5] = [("p", 2, 3), ("p.x", 2, 1), ("p.y", 3, 2), ("s", 5, 2), ("s.v", 5, 2)];

fn bytes(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("\\{byte:02x}")).collect()
}

/// The imports and exports that differ between versions.
fn of_version(version: Version, values: u32) -> [String; 2] {
    let from =
        |first: Version, text: &str| if version >= first { text.into() } else { String::new() };
    let messages = r#"(import "runtime" "printErrorMessage" (func $print))
        (import "runtime" "writeBufferMessage" (func $write))"#;
    let debug = r#"(import "runtime" "printDebug" (func (param i32)))"#;
    let all = format!(r#"(func (export "getInputSize") (result i32) (i32.const {values}))"#);
    let one = r#"(func (export "getInputSignalSize") (param i32 i32) (result i32)
        (i32.load offset=12 (call $find (local.get 0) (local.get 1))))"#;
    [
        from((0, 7), messages) + if version == (2, 0) { debug } else { "" },
        from((0, 2), &all) + &from((0, 4), one),
    ]
}

/// A module whose output is the sum of its input values. `then` runs after that. Like circom's
/// oldest modules, it checks no length, and it computes when it has been given enough values.
fn module(version: Version, inputs: &[Input], then: &str) -> Vec<u8> {
    let values = inputs.iter().map(|(_, start, size)| start + size - 2).max().unwrap();
    let (entry, length) = match version >= (0, 4) {
        true => (16, 16 * inputs.len().next_power_of_two().max(256)),
        false => (12, 5120),
    };
    let encode = |(name, start, size): &Input| {
        let hash = name_hash(name.as_bytes()).to_le_bytes();
        bytes(&[&hash[..], &start.to_le_bytes(), &size.to_le_bytes()].concat()[..entry])
    };
    let table: String = inputs.iter().map(encode).collect();
    let prime = bytes(CURVE.scalar_modulus());
    let counter = 296 + length;
    let [imports, exports] = of_version(version, values);
    wat::parse_str(format!(
        r#"(module
        (import "runtime" "exceptionHandler" (func $exception (param i32)))
        (import "runtime" "showSharedRWMemory" (func $show)) {imports}
        (memory (export "memory") 2)
        (global $letter (mut i32) (i32.const 128))
        (data (i32.const 32) "{prime}") (data (i32.const 296) "{table}")
        (data (i32.const 128) "Error in template Sum_0 line: 7\00sum\1b is\00\0a\00")
        (data (i32.const 65536) "\01") {exports}
        (func (export "getVersion") (result i32) (i32.const 2))
        (func (export "getFieldNumLen32") (result i32) (i32.const 8))
        (func (export "getSharedRWMemoryStart") (result i32) (i32.const 256))
        (func (export "getRawPrime") (memory.copy (i32.const 256) (i32.const 32) (i32.const 32)))
        (func (export "getWitnessSize") (result i32) (i32.add (i32.const 2) (i32.const {values})))
        (func (export "init") (param i32) (i32.store (i32.const {counter}) (i32.const {values})))
        (func (export "getMessageChar") (result i32) (i32.load8_u (global.get $letter))
            (global.set $letter (i32.add (global.get $letter) (i32.const 1))))
        (func $signal (param i32) (result i32)
            (i32.add (i32.const 65536) (i32.shl (local.get 0) (i32.const 5))))
        (func $get (export "getWitness") (param i32)
            (memory.copy (i32.const 256) (call $signal (local.get 0)) (i32.const 32)))
        (func $sum (result i32) (i32.load (i32.const 65568)))
        (func $find (param i32 i32) (result i32) (local $at i32)
            (local.set $at (i32.const 296))
            (loop
                (if (i32.and (i32.eq (i32.load offset=4 (local.get $at)) (local.get 0))
                        (i32.eq (i32.load (local.get $at)) (local.get 1)))
                    (then (return (local.get $at))))
                (br_if 0 (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const {entry})))
                    (i32.const {counter}))))
            (i32.const 0))
        (func (export "setInputSignal") (param i32 i32 i32)
            (memory.copy (call $signal (i32.add (local.get 2)
                (i32.load offset=8 (call $find (local.get 0) (local.get 1)))))
                (i32.const 256) (i32.const 32))
            (i32.store (i32.const 64) (i32.add (i32.load (i32.const 64)) (i32.load (i32.const 256))))
            (i32.store (i32.const {counter}) (i32.sub (i32.load (i32.const {counter})) (i32.const 1)))
            (if (i32.eqz (i32.load (i32.const {counter}))) (then
                (i32.store (i32.const 65568) (i32.load (i32.const 64))) {then}))))"#
    ))
    .unwrap()
}

fn generator(version: Version, inputs: &[Input], then: &str) -> Generator {
    Generator::compile(&module(version, inputs, then), Limits::default()).unwrap()
}

fn low_bytes(values: &[[u8; 32]]) -> Vec<u8> {
    values.iter().map(|value| value[0]).collect()
}

fn witness(generator: &Generator, json: &str) -> Result<Vec<u8>, GeneratorError> {
    generator.witness_of(json, None, None).map(|witness| low_bytes(witness.values()))
}

const INPUTS: &str = r#"{"secret": [4, 5], "none": [], "a": [[2], [3]], "b": 1}"#;

#[test]
fn every_version_runs_and_shows_its_public_inputs() {
    for version in VERSIONS {
        let generator = generator(version, &PLAIN, "");
        assert_eq!(witness(&generator, INPUTS).unwrap(), [1, 15, 1, 2, 3, 4, 5], "{version:?}");
        assert_eq!(generator.input_values(), Some(5));
        let layout = generator.layout(4, None).unwrap();
        assert_eq!(layout.outputs(), 1);
        assert_eq!(low_bytes(&layout.public_inputs(INPUTS, None, CURVE).unwrap()), [1, 2, 3]);
        for public_signals in [0, 3, 7] {
            let error = generator.layout(public_signals, None).unwrap_err();
            assert!(matches!(error, GeneratorError::NoLayout(_)), "{error}");
        }
    }
}

#[test]
fn wrong_inputs_never_give_a_witness_or_public_inputs() {
    for version in VERSIONS {
        let generator = generator(version, &PLAIN, "");
        let layout = generator.layout(4, None).unwrap();
        for (json, message) in [
            (
                r#"{"a": [2, 3], "b": 1}"#,
                "the inputs have 3 values in all, and the circuit needs 5",
            ),
            (r#"{"a": [2], "b": [1, 2], "secret": [4, 5]}"#, "`a` has 1 value, 2 are expected"),
            (r#"{"a": [2, 3], "b": 1, "a": [4, 5]}"#, "the input `a` is given twice"),
            (r#"{"a": [2, 3], "b": 1, "c": [4, 5]}"#, "the circuit has no input `c`"),
            (
                r#"{"a": [{"_hex": "0x2"}, {"_hex": "0x3"}], "b": 1, "secret": [4, 5]}"#,
                "`a` is not an integer: write 12, \"12\" or \"0xc\"",
            ),
            (r#"{"a": [2, 3], "b": 1, "secret": []}"#, "`secret` has 0 values, 2 are expected"),
        ] {
            let error = witness(&generator, json).unwrap_err();
            assert!(error.is_of_inputs() && !error.is_of_system());
            assert_eq!(error.to_string(), message, "{version:?}");
            assert_eq!(layout.public_inputs(json, None, CURVE).unwrap_err().to_string(), message);
        }
    }
}

#[test]
fn the_layout_agrees_with_the_generator_for_every_spelling_of_a_bus() {
    let generator = generator(NEWEST, &BUS, "");
    let layout = generator.layout(4, None).unwrap();
    for json in [
        r#"{"p": [1, 2, 3], "s": [4, 5]}"#,
        r#"{"s": {"v": [4, 5]}, "p": {"y": [2, 3], "x": 1}}"#,
        r#"{"p.y": [2, 3], "s.v": [4, 5], "p": {"x": 1}}"#,
    ] {
        assert_eq!(witness(&generator, json).unwrap(), [1, 15, 1, 2, 3, 4, 5]);
        assert_eq!(low_bytes(&layout.public_inputs(json, None, CURVE).unwrap()), [1, 2, 3]);
    }
    // The count is right, so the module itself would compute with zeros for `s`.
    let overlap = r#"{"p": [1, 2, 3], "p.y": [8, 9]}"#;
    let twice = InputError::Twice("p.y".into());
    assert_eq!(layout.public_inputs(overlap, None, CURVE), Err(twice.clone()));
    assert_eq!(witness(&generator, overlap), Err(twice.into()));
}

#[test]
fn a_table_can_have_more_than_256_names() {
    let names: Vec<String> = (0..300).map(|location| format!("x{location}")).collect();
    let inputs: Vec<Input> = (2..).zip(&names).map(|(start, name)| (&**name, start, 1)).collect();
    let layout = generator(NEWEST, &inputs, "").layout(301, None).unwrap();
    let json = (0..300).rev().map(|location| format!(r#""x{location}": {}"#, location % 256));
    let json = format!("{{{}}}", json.collect::<Vec<_>>().join(","));
    let expected: Vec<u8> = (0..=255).chain(0..44).collect();
    assert_eq!(low_bytes(&layout.public_inputs(&json, None, CURVE).unwrap()), expected);
}

#[test]
fn a_stale_sym_file_is_refused_with_the_difference() {
    let generator = generator(NEWEST, &PLAIN, "");
    let check = |names: &str, outputs: u32| {
        let line = |(label, name)| format!("{label},{label},0,main.{name}\n");
        let sym: String = (1..).zip(names.split(' ')).map(line).collect();
        let public_inputs = 4 - outputs;
        let private_inputs = sym.lines().count() as u32 - 4;
        let shape = Shape { wires: 7, outputs, public_inputs, private_inputs };
        let schema = Symbols::read_with(sym.as_bytes(), &shape).unwrap().schema;
        generator.layout(4, Some(&schema))
    };
    assert_eq!(check("o b a[0] a[1] secret[0] secret[1]", 1), generator.layout(4, None));
    for (names, outputs, reason) in [
        ("o c a[0] a[1] secret[0] secret[1]", 1, "the generator has no input `c`"),
        ("o b[0] b[1] a secret[0] secret[1]", 1, "`b` has 2 values, and 1 in the generator"),
        (
            "o a[0] a[1] b secret[0] secret[1]",
            1,
            "the generator has the input `a` at another position",
        ),
        (
            "o b secret[0] secret[1] a[0] a[1]",
            1,
            "it has `secret` as a public input, which is private",
        ),
        ("o b a[0] a[1] secret[0] secret[1]", 2, "it has 4 input values, and the generator has 5"),
    ] {
        assert_eq!(check(names, outputs), Err(GeneratorError::OtherSymbols(reason.into())));
    }
}

fn logged(generator: &Generator) -> (Vec<String>, Result<(), GeneratorError>) {
    let mut lines = Vec::new();
    let result = generator.witness_of(INPUTS, None, Some(&mut |line| lines.push(line.to_owned())));
    (lines, result.map(drop))
}

/// Logs a string, the sum and the modulus.
const LOG: &str = "(global.set $letter (i32.const 160)) (call $write) (call $get (i32.const 1)) \
    (call $show) (memory.copy (i32.const 256) (i32.const 32) (i32.const 32)) (call $show) \
    (call $write)";

#[test]
fn logs_and_assertions_are_read_in_the_old_and_the_new_way() {
    let modulus = "21888242871839275222246405745257275088548364400416034343698204186575808495617";
    let fail = "(global.set $letter (i32.const 128)) (call $exception (i32.const 4))";
    let fail_new =
        "(global.set $letter (i32.const 128)) (call $print) (call $exception (i32.const 4))";
    for (version, then, expected) in [
        ((0, 4), format!("(call $get (i32.const 1)) (call $show) {fail}"), "15".to_owned()),
        ((0, 7), format!("{LOG} {fail_new}"), format!("sum is 15 {modulus}")),
    ] {
        let (lines, result) = logged(&generator(version, &PLAIN, &then));
        assert_eq!(lines, [expected]);
        assert!(result.unwrap_err().to_string().ends_with("failed in template Sum_0 line 7"));
    }
}

#[test]
fn an_endless_log_is_cut_and_stopped() {
    let rounds = "(br_if 0 (i32.lt_u (local.tee 2 (i32.add (local.get 2) (i32.const 1))) \
                  (i32.const 50000)))";
    let (lines, result) = logged(&generator(NEWEST, &PLAIN, &format!("(loop {LOG} {rounds})")));
    assert_eq!((result, &**lines.last().unwrap()), (Ok(()), "(the rest of the log is left out)"));
    assert!(lines.concat().len() <= 4 << 20);
    let limits = Limits { time: Duration::from_millis(500), ..Limits::default() };
    let endless = module(NEWEST, &PLAIN, &format!("(loop {LOG} (br 0))"));
    let (_, result) = logged(&Generator::compile(&endless, limits).unwrap());
    assert!(matches!(result, Err(GeneratorError::Limit(_))));
}

#[test]
fn a_division_by_zero_is_the_fault_of_the_inputs() {
    let divide = "(drop (i32.div_u (i32.const 1) (i32.sub (call $sum) (i32.const 15))))";
    let error = witness(&generator(NEWEST, &PLAIN, divide), INPUTS).unwrap_err();
    assert!(error.is_of_inputs() && error.to_string().ends_with("divides by zero"), "{error}");
    let unknown = generator(NEWEST, &PLAIN, "(call $exception (i32.const 10))");
    assert!(!witness(&unknown, INPUTS).unwrap_err().is_of_inputs());
}

#[test]
fn what_cannot_run_is_refused_by_name_when_it_is_compiled() {
    let refused =
        |wasm: &[u8]| Generator::compile(wasm, Limits::default()).unwrap_err().to_string();
    let old = r#"(module (import "env" "memory" (memory 1))
        (import "runtime" "logSetSignal" (func (param i32 i32))))"#;
    let old = refused(&wat::parse_str(old).unwrap());
    assert!(old.contains("circom 0.5") && old.contains("finished witness (.wtns) works"), "{old}");
    let page = refused(&fs::read(fixture("cases/not-wasm/circuit.wasm")).unwrap());
    assert!(page.contains("is not a .wasm file, but a web page"), "{page}");
    for name in ["init", "setInputSignal", "getWitness", "getInputSize"] {
        let mut wasm = module(NEWEST, &PLAIN, "");
        let export = [&[name.len() as u8], name.as_bytes()].concat();
        let location = wasm.windows(export.len()).position(|bytes| bytes == export).unwrap();
        wasm[location + 1] = b'_';
        assert!(refused(&wasm).contains(&format!("`{name}` is missing")), "{name}");
    }
}

/// The test runs itself with too few addresses for a module's memory.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: ulimit -v")]
fn a_failure_of_the_machine_is_not_blamed_on_the_file() {
    if std::env::var_os("IS_LIMITED").is_some() {
        let error = Generator::compile(&module(NEWEST, &PLAIN, ""), Limits::default()).unwrap_err();
        assert!(error.is_of_system() && !error.is_of_inputs(), "{error}");
        return println!("{error}");
    }
    let script =
        "ulimit -v 3000000 && IS_LIMITED=1 exec \"$0\" --nocapture a_failure_of_the_machine";
    let mut shell = Command::new("sh");
    let output =
        shell.args(["-c", script]).arg(std::env::current_exe().unwrap()).bounded_output().unwrap();
    let is_named = String::from_utf8_lossy(&output.stdout).contains("MemoryDenyWriteExecute");
    assert!(output.status.success() && is_named, "{output:?}");
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures").join(name)
}

fn schema(folder: &Path) -> Schema {
    let r1cs = R1cs::read(Cursor::new(fs::read(folder.join("circuit.r1cs")).unwrap())).unwrap();
    Symbols::read(&*fs::read(folder.join("circuit.sym")).unwrap(), &r1cs).unwrap().schema
}

#[test]
fn a_module_without_the_table_is_asked_by_name() {
    for folder in ["circom/bn128/age_check", "circom/bls12381/age_check"].map(fixture) {
        let read = |name: &str| fs::read(folder.join(name)).unwrap();
        let generator = Generator::compile(&read("own.wasm"), Limits::default()).unwrap();
        let json = String::from_utf8(read("input.json")).unwrap();
        let mut names = schema(&folder);
        for schema in [None, Some(&names)] {
            let witness = generator.witness_of(&json, schema, None).unwrap();
            let mut file = Cursor::new(Vec::new());
            witness.write(&mut file).unwrap();
            assert!(file.into_inner() == read("circuit.wtns"));
            let layout = generator.layout(3, schema).unwrap();
            let public = layout.public_inputs(&json, schema, generator.curve()).unwrap();
            assert_eq!((layout.outputs(), &*public), (1, &witness.values()[2..4]));
            let missing = generator.witness_of(r#"{"salt": 1}"#, schema, None).unwrap_err();
            assert!(missing.is_of_inputs());
        }
        names.inputs.swap(0, 1);
        assert!(matches!(generator.layout(3, Some(&names)), Err(GeneratorError::OtherSymbols(_))));
    }
}

/// From a seed that is refused, the fuzzer would never reach a run.
#[test]
fn the_seed_of_the_fuzzer_runs() {
    let seed = fs::read(fixture("../../crates/fuzz/seeds/witness.wasm")).unwrap();
    let generator = Generator::compile(&seed, Limits::default()).unwrap();
    let json = r#"{"birth": [3, 4, 5], "salt": 6, "today": 1, "years": 2}"#;
    assert_eq!(witness(&generator, json).unwrap(), [1, 1, 2, 3, 4, 5, 6]);
    assert_eq!(generator.layout(2, None).unwrap().outputs(), 0);
}
