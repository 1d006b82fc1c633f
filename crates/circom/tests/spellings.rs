//! Files and inputs as people type, save and mix them up.

#![allow(clippy::unwrap_used)]

use num_bigint::BigUint;
use std::fs;
use std::io::{BufReader, Cursor};
use std::path::Path;

use zkpnet_circom::{
    Curve, InputError, InputLayout, InputSlot, InputTable, Inputs, R1cs, Schema, Shape, Symbols,
    Witness, Zkey, foreign_kind, name_hash,
};
use zkpnet_text::{TextError, decode};

const CURVE: Curve = Curve::Bn254;

fn fixture(name: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures").join(name)).unwrap()
}

fn symbols(r1cs: &str, sym: &[u8]) -> Result<Schema, String> {
    let r1cs = R1cs::read(Cursor::new(fixture(r1cs))).unwrap();
    // The smallest buffer splits every mark and character.
    let symbols = Symbols::read(BufReader::with_capacity(1, sym), &r1cs);
    symbols.map(|symbols| symbols.schema).map_err(|error| error.to_string())
}

fn schema(folder: &str) -> Result<Schema, String> {
    symbols(&format!("{folder}/circuit.r1cs"), &fixture(&format!("{folder}/circuit.sym")))
}

/// The schema of these inputs, of which the first `public` are public.
fn schema_of(names: impl IntoIterator<Item = String>, public: u32) -> Schema {
    let lines = (1..).zip(names).map(|(label, name)| format!("{label},{label},0,main.{name}\n"));
    let lines: Vec<String> = lines.collect();
    let all = lines.len() as u32;
    let wires = all + 1;
    let private_inputs = all - public;
    let shape = Shape { wires, outputs: 0, public_inputs: public, private_inputs };
    Symbols::read_with(lines.concat().as_bytes(), &shape).unwrap().schema
}

/// What the inputs mean. A value is a small number with its sign, or else hex.
fn plain(json: &str, schema: &Schema) -> Result<String, InputError> {
    let inputs = Inputs::parse(json, schema, CURVE)?;
    let number = |value: &[u8; 32]| {
        let value = BigUint::from_bytes_le(value);
        let negative = BigUint::from_bytes_le(CURVE.scalar_modulus()) - &value;
        if value.bits() <= 64 {
            value.to_string()
        } else if negative.bits() <= 64 {
            format!("-{negative}")
        } else {
            let digits = format!("{value:x}");
            format!("\"0x{digits:0>width$}\"", width = digits.len().next_multiple_of(2))
        }
    };
    let signals = inputs.signals().map(|(name, values)| match values {
        [value] => format!("\"{name}\":{}", number(value)),
        _ => format!("\"{name}\":[{}]", values.iter().map(number).collect::<Vec<_>>().join(",")),
    });
    Ok(format!("{{{}}}", signals.collect::<Vec<_>>().join(",")))
}

fn utf16(text: &str) -> [Vec<u8>; 2] {
    [u16::to_le_bytes, u16::to_be_bytes].map(|order| text.encode_utf16().flat_map(order).collect())
}

/// The text in UTF-8, and in each encoding with a byte order mark.
fn encodings(text: &str) -> [Vec<u8>; 4] {
    let marked = format!("\u{feff}{text}");
    let [little, big] = utf16(&marked);
    [text.into(), marked.into(), little, big]
}

#[test]
fn every_encoding_gives_the_same_text() {
    let text = "{\"größe\": \"𝟙\"}\r\n";
    for bytes in encodings(text) {
        assert_eq!(*decode(&bytes).unwrap(), text);
    }
    assert_eq!(decode(b"{\xe4}"), Err(TextError::NotUtf8 { offset: 1 }));
    for damaged in [&b"\xff\xfe{\0}"[..], b"\xff\xfe\0\xd8", b"\xff\xfe\0\0{\0\0\0"] {
        assert_eq!(decode(damaged), Err(TextError::NotUtf16));
    }
}

#[test]
fn utf16_without_a_mark_is_refused_with_that_cause() {
    for bytes in utf16(&String::from_utf8(fixture("typed/blank-line.sym")).unwrap()) {
        assert_eq!(decode(&bytes), Err(TextError::Unmarked));
        assert_eq!(symbols("typed/pay.r1cs", &bytes), Err(TextError::Unmarked.to_string()));
    }
}

#[test]
fn a_sym_file_gives_the_same_names_however_it_was_saved() {
    let text = String::from_utf8(fixture("typed/blank-line.sym")).unwrap();
    let clean = symbols("typed/pay.r1cs", text.trim_end().as_bytes()).unwrap();
    assert_eq!(clean.inputs.len(), 3);
    for text in [text.clone(), format!("\r\n{}", text.replace('\n', " \r\n\r\n"))] {
        for bytes in encodings(&text) {
            assert_eq!(symbols("typed/pay.r1cs", &bytes).as_ref(), Ok(&clean));
        }
    }
}

#[test]
fn every_reader_names_a_wrong_file() {
    let pointer = b"version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 9\n".to_vec();
    for (file, kind) in [
        (pointer, "a Git LFS pointer (run `git lfs pull`)"),
        (
            b"wtns.cvm.001\x20".to_vec(),
            "bytecode of circom-witnesscalc (use the circuit's .wasm, or build a graph with \
             `build-circuit --O1`)",
        ),
        (b"wtns.graph.001\x01\x02".to_vec(), "a witness graph of circom-witnesscalc"),
        (b"\x1f\x8b\x08\x00".to_vec(), "a gzip file (unpack it first)"),
        (fixture("cases/not-wasm/circuit.wasm"), "a web page (download the raw file)"),
        (fixture("typed/u16-input.json"), "JSON"),
        (fixture("typed/pay.r1cs"), "a file of constraints (.r1cs)"),
        (Vec::new(), "an empty file"),
    ] {
        assert_eq!(foreign_kind(&file), Some(kind));
        let witness = Witness::read(Cursor::new(&file)).unwrap_err().to_string();
        assert_eq!(witness, format!("is not a .wtns file, but {kind}"));
        let key = Zkey::open(Cursor::new(&file)).err().unwrap().to_string();
        assert_eq!(key, format!("is not a .zkey file, but {kind}"));
        let names = symbols("typed/pay.r1cs", &file).unwrap_err();
        assert_eq!(names, format!("is not a .sym file, but {kind}"));
    }
    let old = schema("cases/circom-0-5").unwrap_err();
    assert!(old.contains("circom 0.5") && old.contains("finished witness"), "{old}");
}

#[test]
fn published_forms_are_named_with_their_remedy() {
    let unversioned_graph = [&[0x9f, 0xfb, 1, 2, 32, 1][..], &[0; 31], &[0, 3, 0, 4]].concat();
    // Many Brotli files begin with `[`, as JSON does. The points of a key look as random.
    let key = fixture("circom/bn128/age_check/circuit.zkey");
    let compressed = [b"[", &key[key.len() - 3000..]].concat();
    for (file, form, remedy) in [
        (b"zkyb\x01\0\0\0".to_vec(), "a chunk of a proving key", "join"),
        (b"CWGR\x04PZ\0".to_vec(), "graph of circom-witness-rs", "circom-witnesscalc"),
        (unversioned_graph, "graph of circom-witness-rs", "circom-witnesscalc"),
        (compressed, "Brotli", "brotli -d"),
    ] {
        let refusal = Zkey::open(Cursor::new(&file)).err().unwrap().to_string();
        assert!(refusal.contains(form) && refusal.contains(remedy), "{refusal}");
    }
    let raw_witness = &fixture("circom/bn128/age_check/circuit.wtns")[76..];
    for other in [&[0; 2000], raw_witness, "Zoë's notes\n".repeat(200).as_bytes()] {
        assert_eq!(foreign_kind(other), None);
    }
}

#[test]
fn the_inputs_of_the_fixtures_have_their_plain_forms() {
    let age = "circom/bn128/age_check";
    let read = |folder: &str, file: &str| {
        plain(&decode(&fixture(file)).unwrap(), &schema(folder).unwrap()).unwrap()
    };
    for (case, expected) in [
        ("number-forms", r#"{"fee":15,"price":[120,75],"count":[3,8]}"#),
        ("array-shape", r#"{"field":[2,3,5,7]}"#),
    ] {
        assert_eq!(read(&format!("cases/{case}"), &format!("cases/{case}/input.json")), expected);
    }
    let clean = read(age, &format!("{age}/input.json"));
    assert_eq!(read(age, "typed/bom-input.json"), clean);
    assert_eq!(read(age, "typed/u16-input.json"), clean);
    let expected = r#"{"today":20261217,"years":18,"birth":[2004,2,29],"salt":1}"#;
    assert_eq!(read(age, "typed/spaces.json"), expected);
    assert_eq!(read(age, "typed/point-zero.json"), expected);
    let empty = plain(r#"{"price": 9, "coupons": []}"#, &schema("cases/empty-array").unwrap());
    assert_eq!(empty.unwrap(), r#"{"price":9}"#);
}

#[test]
fn numbers_keep_their_value_or_are_refused() {
    let schema = schema_of(["x".into()], 0);
    let x = |value: &str| plain(&format!(r#"{{"\u0078": {value}}}"#), &schema);
    for (value, expected) in [
        ("1e3", "1000"),
        ("1.25E+2", "125"),
        ("1200e-2", "12"),
        ("-0.0", "0"),
        ("0e99999999999999999999", "0"),
        ("-5.0", "-5"),
        ("1e21", "\"0x3635c9adc5dea00000\""),
        ("9007199254740993", "9007199254740993"),
        ("18446744073709551616", "\"0x010000000000000000\""),
        (r#""\t\u0037\n""#, "7"),
        (r#"" -007 ""#, "-7"),
        (r#""0B101""#, "5"),
        ("[[true]]", "1"),
    ] {
        assert_eq!(x(value), Ok(format!(r#"{{"x":{expected}}}"#)), "{value}");
    }
    for rounded in ["1e23", "1e77", "9007199254740993.0", "1.2345678901234568e+29"] {
        assert_eq!(x(rounded), Err(InputError::Rounded("x".into())));
    }
    for large in ["1e78", "1e99999999999999999999"] {
        assert_eq!(x(large), Err(InputError::TooLarge { name: "x".into(), curve: CURVE }));
    }
    assert_eq!(x(r#""\"]\\""#), Err(InputError::NotAnInteger("x".into())));
}

#[test]
fn a_bus_is_flat_or_has_fields_and_no_value_is_given_twice() {
    let schema = schema_of(["p[0].x", "p[0].y", "p[1].x", "p[1].y"].map(String::from), 0);
    let expected = r#"{"p[0].x":1,"p[0].y":2,"p[1].x":3,"p[1].y":4}"#;
    for json in [
        expected,
        r#"{"p": [1, 2, 3, 4]}"#,
        r#"{"p": [[1, 2], [3, 4]]}"#,
        r#"{"p": [{"y": 2, "x": 1}], "p[1]": {"x": 3}, "p[1].y": 4}"#,
    ] {
        assert_eq!(plain(json, &schema).unwrap(), expected);
    }
    let twice = |json| plain(json, &schema).unwrap_err();
    assert_eq!(twice(r#"{"p[1].x": 9, "p": [1, 2, 3, 4]}"#), InputError::Twice("p".into()));
    assert_eq!(twice(r#"{"p": [1, 2, 3, 4], "p[1].y": 9}"#), InputError::Twice("p[1].y".into()));
}

#[test]
fn deep_nesting_and_long_names_need_no_stack_and_no_second_pass() {
    let schema = schema_of(["x".into()], 0);
    let nested = |open: &str, close: &str| {
        plain(&format!(r#"{{"x": {}7{}}}"#, open.repeat(200_000), close.repeat(200_000)), &schema)
    };
    assert_eq!(nested("[", "]").unwrap(), r#"{"x":7}"#);
    assert_eq!(nested(r#"{"x":"#, "}"), Err(InputError::NotAnInteger("x".into())));
    let name = "n".repeat(1 << 20);
    let fields = r#""a":[],"#.repeat(100_000);
    let long = format!(r#"{{"{name}": {{{fields}"b":[]}}, "x": 7}}"#);
    assert_eq!(plain(&long, &schema).unwrap(), r#"{"x":7}"#);
}

#[test]
fn too_many_private_names_are_summarised_and_public_ones_stay() {
    let public = || (0..4096).map(|index| format!("seen[{index}].x"));
    let private = (0..100_000).map(|index| format!("fix[{index}].lat"));
    let schema = schema_of(public().chain(private), 4096);
    assert!(schema.public_names().eq(public()));
    assert_eq!((schema.inputs.len(), schema.inputs[4096].size()), (4097, 100_000));

    let plain_names = schema_of((0..5000).map(|index| format!("x{index}")), 1);
    let rest = plain_names.inputs.last().unwrap();
    assert!(rest.is_rest() && rest.size() == 5000 - 4096);
    assert!(
        !schema_of((0..4096).map(|index| format!("x{index}")), 1).inputs.last().unwrap().is_rest()
    );

    let track = self::schema("cases/many-bus-fields").unwrap();
    assert_eq!(
        (track.inputs[0].name.as_str(), &*track.inputs[0].dimensions),
        ("fix.*", &[4200][..])
    );
    let flat = Inputs::parse(&format!(r#"{{"fix": {:?}}}"#, [1; 4200]), &track, CURVE).unwrap();
    assert_eq!(flat.signals().next().unwrap().0, "fix");
}

fn slot(name: &str, start: u32, size: u32) -> InputSlot {
    InputSlot { hash: name_hash(name.as_bytes()), start, size }
}

#[test]
fn a_layout_without_the_private_names_still_needs_every_public_input() {
    let private = (0..10_000).map(|index| slot(&format!("f[{index}].x"), 4 + index, 1));
    let others = [slot("p", 2, 2), slot("p.x", 2, 1), slot("p.y", 3, 1), slot("f", 4, 10_000)];
    let table = InputTable::new(private.chain(others).collect(), 10_002);
    let layout = InputLayout::new(&table, 3).unwrap();
    assert!(serde_json::to_string(&layout).unwrap().len() < 300);
    let public = |rest: &str| {
        let json = format!(r#"{{"f": {:?}, {rest}}}"#, vec![1; 10_000]);
        let values = layout.public_inputs(&json, None, CURVE)?;
        Ok(values.iter().map(|value| value[0]).collect::<Vec<u8>>())
    };
    assert_eq!(public(r#""p": {"y": 6, "x": 5}"#), Ok(vec![5, 6]));
    let one_of_two = InputError::PublicCount { given: 1, expected: 2 };
    assert_eq!(public(r#""p.x": 5, "other": 6"#), Err(one_of_two));
    assert_eq!(public(r#""p.x": 5, "p.x": 6"#), Err(InputError::Twice("p.x".into())));
    let too_many = InputError::Count { given: 10_003, expected: 10_002 };
    assert_eq!(public(r#""p": [5, 6], "other": 7"#), Err(too_many));
    // The public signals cannot end within an input.
    assert_eq!(InputLayout::new(&table, 2), None);
}

/// bincode writes the same fields in the same order.
#[test]
fn the_stored_fields_of_a_layout_stay() {
    let layout = InputLayout::new(&InputTable::new(vec![slot("a", 2, 3)], 3), 4).unwrap();
    let expected = concat!(
        r#"{"outputs":1,"public_inputs":3,"table":{"slots":"#,
        r#"[{"hash":12638187200555641996,"start":2,"size":3}],"values":3,"is_whole":true}}"#
    );
    assert_eq!(serde_json::to_string(&layout).unwrap(), expected);
}
