//! What the fuzzer does with the files that strangers send. Each target must return, whatever the
//! content is, and take little memory for a small file. What it accepts must keep its meaning.
//!
//! `main.rs` is the fuzzer, and `scripts/fuzz.sh` runs it.

#![allow(clippy::unwrap_used)]

use std::io::{Cursor, Read, Seek, Write};
use std::sync::LazyLock;
use std::time::Duration;

use zkpnet_circom::{
    ArkworksKey, Bn254Parts, Curve, FormatError, InputLayout, InputSlot, InputTable, Inputs, Part,
    Powers, Ptau, R1cs, R1csFile, Schema, Signal, Symbols, Term, Witness, Zkey, ZkeyWriter,
    foreign_kind, name_hash,
};
use zkpnet_witness::{Generator, Limits, is_graph};

/// A decoder that is fuzzed.
pub struct Target {
    /// The name for `scripts/fuzz.sh`.
    pub name: &'static str,
    /// Reads a file, and panics if it finds a defect of the decoder.
    pub read: fn(&[u8]),
    /// The bytes of memory that it may use at once, besides 64 for each byte of the file.
    pub memory: usize,
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target { name: "r1cs", read: r1cs, memory: 64 << 10 },
    Target { name: "wtns", read: wtns, memory: 64 << 10 },
    Target { name: "zkey", read: zkey, memory: 64 << 10 },
    Target { name: "arkzkey", read: arkzkey, memory: 64 << 10 },
    Target { name: "ptau", read: ptau, memory: 64 << 10 },
    Target { name: "sym", read: sym, memory: 64 << 10 },
    Target { name: "inputs", read: inputs, memory: 64 << 10 },
    // The compiler's tables.
    Target { name: "wasm", read: wasm, memory: 64 << 20 },
    Target { name: "interpreter", read: interpreter, memory: 64 << 20 },
    // The names of buses' fields.
    Target { name: "graph", read: graph, memory: 64 << 20 },
];

/// The constraints of a circuit.
fn r1cs(data: &[u8]) {
    let Ok(r1cs) = R1cs::read(Cursor::new(data)) else { return };
    let mut file = Cursor::new(Vec::new());
    r1cs.write(&mut file).unwrap();
    assert!(file.get_ref().len() <= data.len());
    assert!(R1cs::read(file).unwrap() == r1cs);
    let mut file = R1csFile::open(Cursor::new(data)).unwrap();
    Bn254Parts::of_constraints(file.as_any_file(), &|| false).unwrap();
}

/// A witness.
fn wtns(data: &[u8]) {
    let Ok(witness) = Witness::read(Cursor::new(data)) else { return };
    let mut file = Cursor::new(Vec::new());
    witness.write(&mut file).unwrap();
    assert!(file.get_ref().len() <= data.len());
    assert!(Witness::read(file).unwrap() == witness);
}

/// A proving key. This does not read its points.
fn zkey(data: &[u8]) {
    let Ok(mut zkey) = Zkey::open(Cursor::new(data)) else { return };
    let parts = parts(&mut zkey);
    let mut copy = ZkeyWriter::new(Cursor::new(Vec::new()), zkey.header()).unwrap();
    for (part, bytes) in PARTS.into_iter().zip(&parts) {
        copy.part(part, |file| file.write_all(bytes)).unwrap();
    }
    let mut copy = Zkey::open(copy.finish().unwrap()).unwrap();
    assert!(copy.header() == zkey.header() && self::parts(&mut copy) == parts);
    let _ = zkey.setup_record();
    let _ = Bn254Parts::of_key(zkey.as_any_file(), &|| false);
}

const PARTS: [Part; 7] =
    [Part::Ic, Part::Coefficients, Part::A, Part::B1, Part::B2, Part::L, Part::H];

fn parts(zkey: &mut Zkey<impl Read + Seek>) -> [Vec<u8>; 7] {
    PARTS.map(|part| {
        // The coefficients can be missing.
        let Ok(mut section) = zkey.part(part) else { return Vec::new() };
        let mut bytes = vec![0; section.left() as usize];
        section.fill(&mut bytes).unwrap();
        bytes
    })
}

/// A proving key of arkworks. This does not decode its points.
fn arkzkey(data: &[u8]) {
    let Ok(mut key) = ArkworksKey::open(Cursor::new(data)) else { return };
    let header = key.encoded_header().clone();
    let point_bytes = header.alpha1.len() as u64;
    assert_eq!(key.points(Part::A).unwrap().left(), u64::from(header.wires) * point_bytes);
    assert_eq!(key.points(Part::H).unwrap().left(), u64::from(header.domain) * point_bytes);
    let mut count = 0;
    let read = key.terms::<FormatError>(|term| {
        assert!(term.row < header.domain && term.wire < header.wires);
        count += 1;
        Ok(())
    });
    assert!(read.is_err() || count == key.term_count());
}

/// Powers of tau. This does not read the points.
fn ptau(data: &[u8]) {
    let Ok(mut ptau) = Ptau::open(Cursor::new(data)) else { return };
    let _ = ptau.after_powers(ptau.power().into());
    for list in [Powers::Tau1, Powers::Beta2, Powers::LagrangeBeta] {
        let Ok(mut section) = ptau.points_from(list, 1) else { continue };
        let mut bytes = vec![0; section.left() as usize];
        section.fill(&mut bytes).unwrap();
    }
}

/// The names of signals.
fn sym(data: &[u8]) {
    // All lines are about inputs and outputs, so the file can have arrays of any size.
    let lines = data.split_inclusive(|byte| *byte == b'\n').count() as u32;
    let mut r1cs = R1cs {
        curve: Curve::Bls12_381,
        wires: lines + 2,
        public_outputs: 1,
        public_inputs: 1,
        private_inputs: lines.saturating_sub(2),
        matrices: Default::default(),
        coefficients: Vec::new(),
    };
    r1cs.matrices.iter_mut().zip(1..).for_each(|(matrix, wire)| {
        matrix.push([Term { wire, coefficient: 0 }]);
    });
    if let Ok(text) = r1cs.explain(0, data) {
        assert!(text.starts_with("constraint 0 about "));
    }
    let Ok(Symbols { schema, .. }) = Symbols::read(data, &r1cs) else { return };
    if schema.inputs.iter().any(|signal| signal.name.ends_with('*')) {
        // A summary does not have the file's names.
        return;
    }
    let names = schema.outputs.iter().chain(&schema.inputs).flat_map(Signal::names);
    let lines = (1..).zip(names).map(|(label, name)| format!("{label},{label},0,main.{name}\n"));
    let again = Symbols::read(lines.collect::<String>().as_bytes(), &r1cs).unwrap();
    assert_eq!(again.schema, schema);
}

/// The inputs of a client.
fn inputs(data: &[u8]) {
    static SCHEMAS: LazyLock<[Schema; 2]> = LazyLock::new(|| {
        let arrays_and_buses = [("m", &[2, 2][..]), ("p[0].x", &[]), ("p[1].x", &[])];
        [schema(&AGE_CHECK), schema(&arrays_and_buses)]
    });
    let _ = foreign_kind(data);
    let Ok(json) = zkpnet_text::decode(data) else { return };
    let json = json.as_str();
    public_inputs(json, &SCHEMAS[1]);
    for (schema, curve) in SCHEMAS.iter().flat_map(|schema| Curve::ALL.map(|curve| (schema, curve)))
    {
        let Ok(inputs) = Inputs::parse(json, schema, curve) else { continue };
        let text = |value: &[u8; 32]| {
            assert!(curve.is_scalar(value));
            let digits = value.iter().rev().map(|byte| format!("{byte:02x}"));
            format!("\"0x{}\"", digits.collect::<String>())
        };
        let signals = inputs.signals().map(|(name, values)| {
            format!("\"{name}\": [{}]", values.iter().map(text).collect::<Vec<_>>().join(", "))
        });
        let again = format!("{{{}}}", signals.collect::<Vec<_>>().join(", "));
        assert!(Inputs::parse(&again, schema, curve).unwrap() == inputs);
    }
}

/// A layout takes the same inputs as its schema. Here all inputs are public.
fn public_inputs(json: &str, schema: &Schema) {
    let bus = InputSlot { hash: name_hash(b"p"), start: 5, size: 2 };
    let slots = schema.input_slots().map(|(_, slot)| slot).chain([bus]).collect();
    let layout = InputLayout::new(&InputTable::new(slots, 6), 6).unwrap();
    let values =
        |inputs: Inputs| inputs.signals().flat_map(|(_, values)| values.to_vec()).collect();
    let expected = Inputs::parse(json, schema, Curve::Bn254).map(values);
    assert_eq!(layout.public_inputs(json, None, Curve::Bn254).ok(), expected.ok());
}

/// The inputs of the circuit `age_check`, with their dimensions.
const AGE_CHECK: [(&str, &[u32]); 4] =
    [("birth", &[3]), ("salt", &[]), ("today", &[]), ("years", &[])];

fn schema(inputs: &[(&str, &[u32])]) -> Schema {
    let signal = |(name, dimensions): &(&str, &[u32])| Signal {
        name: (*name).into(),
        dimensions: (*dimensions).into(),
        public: false,
    };
    Schema { outputs: Vec::new(), inputs: inputs.iter().map(signal).collect() }
}

fn small_limits() -> Limits {
    Limits { time: Duration::from_millis(50), memory: 4 << 20, wires: 1 << 12, ..Limits::default() }
}

/// A witness generator.
fn wasm(data: &[u8]) {
    let Ok(generator) = Generator::compile(data, small_limits()) else { return };
    let json = r#"{"birth": [2000, 1, 2], "salt": 3, "today": 20261217, "years": 18}"#;
    let inputs = Inputs::parse(json, &schema(&AGE_CHECK), generator.curve()).unwrap();
    // A run leaves nothing behind for the next one.
    if let [Ok(first), Ok(second)] = [(); 2].map(|()| generator.witness(&inputs)) {
        assert!(first == second && first.values().len() == generator.wires() as usize);
    }
    let schema = schema(&AGE_CHECK);
    for schema in [None, Some(&schema)] {
        let _ =
            generator.witness_of(json, schema, Some(&mut |line| assert!(line.len() <= 8 << 10)));
        let Ok(layout) = generator.layout(2, schema) else { continue };
        if let Ok(values) = layout.public_inputs(json, schema, generator.curve()) {
            assert_eq!(layout.outputs() as usize + values.len(), 2);
        }
    }
}

/// A witness graph.
fn graph(data: &[u8]) {
    let outline = Generator::outline_of_graph(Cursor::new(data), small_limits());
    let Some(Ok(graph)) = is_graph(data).then(|| Generator::compile(data, small_limits())) else {
        return;
    };
    let public_signals = (graph.wires() - 1).min(3);
    let layout = graph.layout(public_signals, None);
    assert_eq!(layout, outline.unwrap().layout(public_signals, None));
    let Ok(layout) = layout else { return };
    let Some(schema) = graph.schema(&layout, public_signals) else { return };
    let input = |input: &Signal| {
        let values = (0..input.size()).map(|index| (2 - 3 * index as i64).to_string());
        format!("\"{}\": [{}]", input.name, values.collect::<Vec<_>>().join(","))
    };
    let json = format!("{{{}}}", schema.inputs.iter().map(input).collect::<Vec<_>>().join(","));
    let Ok(witness) = graph.witness_of(&json, None, None) else { return };
    // The layout binds a proof to its task, so it must tell the truth.
    let public = layout.public_inputs(&json, None, graph.curve()).unwrap();
    assert!(witness.values()[..=public_signals as usize].ends_with(&public));
}

/// The inputs of the generators with which `scripts/fuzz.sh` begins.
const FACTORS: &str = r#"{"a": 3, "b": 11}"#;

/// A witness generator with circom's field functions. The interpreter takes no other.
fn interpreter(data: &[u8]) {
    let Some(witness) = interpreted(data) else { return };
    // The original needs longer than the interpreter, and must not lose a race with the clock.
    let limits = Limits { time: Duration::from_secs(10), ..small_limits() };
    let original = Generator::compile_unchanged(data, limits, None).unwrap();
    assert!(original.witness_of(FACTORS, None, None).unwrap() == witness);
}

fn interpreted(data: &[u8]) -> Option<Witness> {
    // Where the interpreter gives up, there is no time to compile the module instead.
    let limits = Limits { compilation: Duration::ZERO, ..small_limits() };
    let generator = Generator::compile_lazily(data, limits, None).ok()?;
    let witness = generator.witness_of(FACTORS, None, None).ok()?;
    generator.uncompiled_bytes().map(|_| witness)
}

#[cfg(test)]
mod tests {
    #[test]
    #[ignore = "needs the generators that scripts/install-tools.sh downloads"]
    fn the_seeds_of_the_interpreter_reach_it() {
        let folder = std::path::PathBuf::from(std::env::var_os("CIRCOM_MODULES").unwrap());
        for name in ["mycircuit.wasm", "circuit2.wasm"] {
            let seed = std::fs::read(folder.join(name)).unwrap();
            assert_eq!(super::interpreted(&seed).unwrap().values()[1][0], 33, "{name}");
        }
    }
}
