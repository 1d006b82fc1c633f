//! Witness graphs: their operators, their inputs, and files that are damaged or exceed a limit.

#![allow(clippy::unwrap_used)]

use std::fs::{self, File};
use std::io::Cursor;
use std::time::Duration;

use num_bigint::BigUint;
use zkpnet_circom::{Curve, Witness};
use zkpnet_test_support::graphs::{ADD, Declared, Graph, MUL};
use zkpnet_test_support::repository;
use zkpnet_witness::{Generator, GeneratorError, Limits, memory_of_graph, stoppable};

fn load(graph: &Graph, version: u8) -> Generator {
    Generator::compile(&graph.file(version), Limits::default()).unwrap()
}

fn refusal(file: &[u8], limits: Limits) -> String {
    let error = Generator::compile(file, limits).unwrap_err();
    assert!(!error.is_of_inputs() && !error.is_of_system(), "{error}");
    error.to_string()
}

fn wires(generator: &Generator, json: &str) -> Vec<BigUint> {
    let witness = generator.witness_of(json, None, None).unwrap();
    witness.values().iter().map(|value| BigUint::from_bytes_le(value)).collect()
}

/// Its wires are the constant 1 and the input values.
fn copying(inputs: &[Declared], values: u32) -> Graph {
    let mut graph = Graph::default();
    graph.inputs = inputs.into();
    graph.wires = (0..=values).map(|value| graph.input(value)).collect();
    graph
}

fn age_check() -> Graph {
    Graph::age_check(&repository().join("tests/fixtures/circom/bn128/age_check/circuit.sym"))
}

#[test]
fn both_versions_give_the_witness_of_circom_on_both_curves() {
    for (folder, curve) in [("bn128", Curve::Bn254), ("bls12381", Curve::Bls12_381)] {
        let files = repository().join("tests/fixtures/circom").join(folder).join("age_check");
        let mut graph = Graph::age_check(&files.join("circuit.sym"));
        graph.prime = (curve != Curve::Bn254).then_some(*curve.scalar_modulus());
        let expected = Witness::read(File::open(files.join("circuit.wtns")).unwrap()).unwrap();
        let json = fs::read_to_string(files.join("input.json")).unwrap();
        for version in [1, 2] {
            assert!(load(&graph, version).witness_of(&json, None, None).unwrap() == expected);
        }
    }
}

/// What circom's manual defines, except that `/` by zero gives zero.
fn binary(operator: u32, a: &BigUint, b: &BigUint, prime: &BigUint) -> BigUint {
    let half = prime >> 1;
    let mask = (BigUint::from(1u8) << prime.bits()) - 1u8;
    let order = |number: &BigUint| (number + &half) % prime;
    let shift = |is_left: bool| {
        let distance = if *b > half { prime - b } else { b.clone() };
        let distance = usize::try_from(distance.min(300u32.into())).unwrap();
        if is_left != (*b > half) { (a << distance) & &mask } else { a >> distance }
    };
    let result = match operator {
        1 | 5 | 6 if *b == BigUint::ZERO => BigUint::ZERO,
        0 => a * b,
        1 => a * b.modinv(prime).unwrap(),
        2 => a + b,
        3 => a + prime - b,
        4 => a.modpow(b, prime),
        5 => a / b,
        6 => a % b,
        7 => (a == b).into(),
        8 => (a != b).into(),
        9 => (order(a) < order(b)).into(),
        10 => (order(a) > order(b)).into(),
        11 => (order(a) <= order(b)).into(),
        12 => (order(a) >= order(b)).into(),
        13 => (*a != BigUint::ZERO && *b != BigUint::ZERO).into(),
        14 => (*a != BigUint::ZERO || *b != BigUint::ZERO).into(),
        15 => shift(true),
        16 => shift(false),
        17 => a | b,
        18 => a & b,
        _ => a ^ b,
    };
    result % prime
}

fn operands(prime: &BigUint) -> Vec<BigUint> {
    let small = [0u64, 1, 2, 5, 63, 64, 200, 253, 254, 255, 256, u64::MAX].map(BigUint::from);
    let negative = small[1..].iter().map(|number| prime - number);
    let powers = [64, 128, 253].map(|bits| BigUint::from(1u8) << bits);
    let mixed = [7u8, 11].map(|base| BigUint::from(base).modpow(&999u32.into(), prime));
    let halves = [prime >> 1, (prime >> 1) + 1u8];
    negative.chain(small.clone()).chain(powers).chain(mixed).chain(halves).collect()
}

#[test]
fn each_operator_computes_what_circom_defines() {
    for curve in Curve::ALL {
        let prime = BigUint::from_bytes_le(curve.scalar_modulus());
        let all = operands(&prime);
        let mut graph = copying(&[("a", &[], None)], 1);
        graph.prime = Some(*curve.scalar_modulus());
        let a = graph.wires[1];
        for operator in 0..5 {
            let node = graph.operation(operator, &[a]);
            graph.wires.push(node);
        }
        for b in &all {
            let constant = graph.constant(&b.to_bytes_le());
            // A product with a constant is computed in another way.
            let variable = graph.operation(1, &[constant]);
            let mut nodes: Vec<_> = (0..20).map(|n| graph.operation(n, &[a, variable])).collect();
            if *b == BigUint::ZERO {
                // These would fail the whole run.
                nodes[5..=6].fill(constant);
            }
            nodes.push(graph.operation(MUL, &[constant, a]));
            nodes.push(graph.operation(0, &[a, constant, graph.wires[0]]));
            graph.wires.extend(nodes);
        }
        let generator = load(&graph, 1);
        for a in &all {
            let wires = wires(&generator, &format!(r#"{{"a": "{a}"}}"#));
            let is_zero = *a == BigUint::ZERO;
            let complement = ((BigUint::from(1u8) << prime.bits()) - 1u8 - a) % &prime;
            assert_eq!(wires[2..6], [(&prime - a) % &prime, a.clone(), is_zero.into(), complement]);
            let is_square = a.modpow(&(&prime >> 1), &prime) == 1u8.into();
            let square = if is_square { a.clone() } else { BigUint::ZERO };
            assert!(wires[6].pow(2) % &prime == square && wires[6] <= &prime >> 1, "root of {a}");
            for (b, results) in all.iter().zip(wires[7..].chunks(22)) {
                for (operator, result) in (0..20).chain([MUL]).zip(results) {
                    assert_eq!(*result, binary(operator, a, b, &prime), "{operator}: {a}, {b}");
                }
                assert_eq!(results[21], if is_zero { 1u8.into() } else { b.clone() });
            }
        }
    }
}

#[test]
fn an_integer_division_by_zero_fails_only_if_it_reaches_a_wire() {
    for operator in [5, 6] {
        let mut graph = copying(&[("a", &[], None), ("b", &[], None), ("take", &[], None)], 3);
        let divided = graph.operation(operator, &[1, 2]);
        // The mark must outlast many steps, and must not stay with a place that is used again.
        let result = (0..9000).fold(divided, |sum, _| graph.operation(ADD, &[sum, 0]));
        let chosen = graph.operation(0, &[3, result, 1]);
        let twice = graph.operation(ADD, &[chosen, chosen]);
        graph.wires.push(twice);
        let generator = load(&graph, 1);
        let expected = if operator == 5 { 18_014_u32 } else { 18_002 };
        assert_eq!(wires(&generator, r#"{"a": 50, "b": 7, "take": 1}"#)[4], expected.into());
        assert_eq!(wires(&generator, r#"{"a": 50, "b": 0, "take": 0}"#)[4], 100u8.into());
        let fails = |graph: &Graph, json| {
            let error = load(graph, 1).witness_of(json, None, None).unwrap_err();
            assert!(error.is_of_inputs() && error.to_string().ends_with("by zero"), "{error}");
        };
        fails(&graph, r#"{"a": 50, "b": 0, "take": 1}"#);
        let zero = graph.number(0);
        let condition = graph.operation(0, &[divided, 1, 1]);
        for node in [divided, condition, graph.operation(MUL, &[divided, zero])] {
            graph.wires[4] = node;
            fails(&graph, r#"{"a": 0, "b": 0, "take": 0}"#);
        }
    }
}

#[test]
fn wires_can_share_a_node_and_a_constant_can_exceed_the_prime() {
    let mut graph = copying(&[("a", &[], None)], 1);
    let large = graph.constant(&[0xff; 32]);
    let twice = graph.operation(ADD, &[1, 1]);
    graph.operation(MUL, &[twice, twice]);
    graph.wires.extend([twice, large, twice, 1]);
    let prime = BigUint::from_bytes_le(Curve::Bn254.scalar_modulus());
    let reduced = BigUint::from_bytes_le(&[0xff; 32]) % prime;
    let expected = [1u8.into(), 3u8.into(), 6u8.into(), reduced, 6u8.into(), 3u8.into()];
    assert_eq!(wires(&load(&graph, 1), r#"{"a": 3}"#), expected);
}

#[test]
fn missing_and_unknown_inputs_are_named() {
    for version in [1, 2] {
        let generator = load(&age_check(), version);
        for (json, reason) in [
            (r#"{"today": 1, "years": 2, "birth": [3, 4, 5]}"#, "the input `salt` is missing"),
            (r#"{"brith": [3, 4, 5]}"#, "has no input `brith`; did you mean `birth`?"),
            (r#"{"birth": [3, 4]}"#, "`birth` has 2 values, 3 are expected"),
        ] {
            let error = generator.witness_of(json, None, None).unwrap_err();
            assert!(error.is_of_inputs() && error.to_string().contains(reason), "{error}");
        }
    }
}

#[test]
fn a_bus_is_an_object_or_a_flat_list() {
    let mut graph = Graph::default();
    graph.buses = vec![
        vec![("x", &[], None), ("y", &[2], None)],
        vec![("tag", &[], None), ("ends", &[2], Some(0))],
    ];
    graph.inputs = vec![("line", &[], Some(1)), ("none", &[0], None), ("last", &[], None)];
    graph.wires = (0..=8).map(|value| graph.input(value)).collect();
    let generator = load(&graph, 2);
    let nested = r#"{"ends": [{"y": [3, 4], "x": 2}, {"x": 5, "y": [6, 7]}], "tag": 1}"#;
    let inner = r#"{"ends": [[2, 3, 4], [5, 6, 7]], "tag": 1}"#;
    for line in [nested, inner, "[1, 2, 3, 4, 5, 6, 7]"] {
        let found = wires(&generator, &format!(r#"{{"last": 8, "line": {line}, "none": []}}"#));
        assert_eq!(found, [1u8, 1, 2, 3, 4, 5, 6, 7, 8].map(BigUint::from));
    }
    let error = generator.witness_of(r#"{"last": 8, "line": {"tag": 1}}"#, None, None);
    assert!(error.unwrap_err().to_string().contains("`line.ends[0].x` is missing"));
}

#[test]
fn the_public_inputs_are_found_also_without_loading_the_nodes() {
    let file = age_check().file(1);
    let outline = Generator::outline_of_graph(Cursor::new(&file), Limits::default()).unwrap();
    let layout = outline.layout(3, None).unwrap();
    assert_eq!(layout, load(&age_check(), 2).layout(3, None).unwrap());
    let json = r#"{"salt": 9, "birth": [3, 4, 5], "years": 18, "today": 7}"#;
    let public = layout.public_inputs(json, None, Curve::Bn254).unwrap();
    assert_eq!(public.iter().map(|value| value[0]).collect::<Vec<_>>(), [7, 18]);
    let names: Vec<_> = outline.schema(&layout, 3).unwrap().public_names().collect();
    assert_eq!(names, ["signal_0", "today", "years"]);
    assert!(outline.witness_of(json, None, None).is_err());
    // The constraints of another circuit have other outputs.
    assert!(matches!(outline.layout_with(3, Some(2), None), Err(GeneratorError::NoLayout(_))));
}

#[test]
fn an_output_that_copies_an_input_is_one_if_the_constraints_say_so() {
    let generator = load(&copying(&[("a", &[], None), ("b", &[], None)], 2), 1);
    let outputs = |known| generator.layout_with(1, known, None).unwrap().outputs();
    assert_eq!([outputs(None), outputs(Some(0)), outputs(Some(1))], [0, 0, 1]);
}

#[test]
fn a_damaged_file_is_refused_with_its_cause() {
    let changed = |version: u8, change: fn(&mut Graph)| {
        let mut graph = copying(&[("a", &[], None)], 1);
        change(&mut graph);
        refusal(&graph.file(version), Limits::default())
    };
    for (error, cause) in [
        (changed(3, |_| {}), "neither 001 nor 002"),
        (changed(1, |graph| _ = graph.operation(ADD, &[0, 2])), "no earlier node"),
        (changed(1, |graph| _ = graph.operation(20, &[0, 1])), "unknown operation"),
        (changed(1, |graph| _ = graph.input(2)), "no input has"),
        (changed(1, |graph| _ = graph.constant(&[1; 33])), "constant is too large"),
        (changed(1, |graph| graph.wires.push(2)), "a wire has no node"),
        (changed(1, |graph| graph.prime = Some([7; 32])), "its prime"),
        (changed(2, |graph| graph.inputs.push(("a", &[], None))), "the same name"),
        (changed(1, |graph| graph.inputs[0].0 = "<b>\n"), "none of circom's"),
    ] {
        assert!(error.contains(cause), "{cause}: {error}");
    }
    let file = copying(&[("a", &[2], None)], 2).file(2);
    for length in "wtns.graph".len()..file.len() {
        assert!(refusal(&file[..length], Limits::default()).contains("graph cannot be used"));
    }
    let mut claims_more = file;
    claims_more[14..22].fill(0xff);
    assert!(refusal(&claims_more, Limits::default()).contains("fewer nodes than it claims"));
}

#[test]
fn size_memory_and_time_are_bounded() {
    let file = age_check().file(1);
    let usual = Limits::default();
    assert!(refusal(&file, Limits { module: 1000, ..usual }).contains("1000 are allowed"));
    assert!(refusal(&file, Limits { wires: 400, ..usual }).contains("400 wires"));
    assert!(refusal(&file, Limits { memory: 1000, ..usual }).contains("MiB of memory"));
    let many_values = copying(&[("a", &[1 << 15, 1 << 15], None)], 0);
    assert!(refusal(&many_values.file(1), usual).contains("MiB of memory"));
    let mut many_names = copying(&[("a", &[1 << 10], Some(1))], 0);
    many_names.buses = vec![vec![("x", &[], None)], vec![("y", &[1 << 10], Some(0))]];
    assert!(refusal(&many_names.file(2), usual).contains("131,072 names"));

    let mut slow = copying(&[], 0);
    let base = slow.number(3);
    let last = (0..20_000).fold(base, |exponent, _| slow.operation(4, &[base, exponent]));
    slow.wires.push(last);
    let generator = Generator::compile(&slow.file(1), Limits { time: Duration::ZERO, ..usual });
    let stopped = generator.unwrap().witness_of("{}", None, None);
    assert!(matches!(stopped, Err(GeneratorError::Limit(_))), "{stopped:?}");
}

#[test]
fn a_run_ends_at_its_signal() {
    let generator = load(&copying(&[], 0), 1);
    let run = || generator.witness_of("{}", None, None);
    assert_eq!(stoppable(|| true, run).unwrap_err(), GeneratorError::Stopped);
    run().unwrap();
}

#[test]
fn constants_and_repeated_wires_count_as_memory() {
    const COUNT: u64 = 30_000;
    let with = |add: fn(&mut Graph)| {
        let mut graph = copying(&[], 0);
        (0..COUNT).for_each(|_| add(&mut graph));
        graph.file(1)
    };
    let limits = Limits { memory: 1 << 20, ..Limits::default() };
    Generator::compile(&with(|graph| _ = graph.operation(ADD, &[0, 0])), limits).unwrap();
    for file in [with(|graph| _ = graph.number(0)), with(|graph| graph.wires.push(0))] {
        assert!(refusal(&file, limits).contains("MiB of memory"));
        assert!(Generator::outline_of_graph(Cursor::new(file), limits).unwrap_err().is_of_limits());
    }
    let file = with(|graph| _ = graph.number(0));
    let kept = Generator::compile(&file, Limits::default()).unwrap().graph_bytes();
    let (estimate, _) = memory_of_graph(file.as_slice(), file.len() as u64).unwrap();
    assert!((52 * COUNT..=estimate).contains(&kept), "{kept} and {estimate}");
}

#[test]
fn the_seeds_of_the_fuzzer_are_current() {
    let mut graph = copying(&[("a", &[], None), ("b", &[2], None)], 3);
    let constant = graph.number(77);
    let binary = (0..20).fold(constant, |last, operator| graph.operation(operator, &[2, last]));
    let unary = (0..5).fold(binary, |last, operator| graph.operation(operator, &[last]));
    let output = graph.operation(0, &[unary, binary, 3]);
    graph.wires.insert(1, output);
    graph.prime = Some(*Curve::Bn254.scalar_modulus());
    for version in [1, 2] {
        let path = repository().join(format!("crates/fuzz/seeds/version-{version}.graph"));
        if std::env::var_os("REGENERATE").is_some() {
            fs::write(&path, graph.file(version)).unwrap();
        }
        assert!(fs::read(&path).unwrap() == graph.file(version), "set REGENERATE=1");
        assert_eq!(load(&graph, version).wires(), 5);
        graph.buses = vec![vec![("x", &[], None)], vec![("ends", &[2], Some(0))]];
        graph.inputs[1] = ("b", &[], Some(1));
    }
}
