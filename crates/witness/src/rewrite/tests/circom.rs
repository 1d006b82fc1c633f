//! Runs modules that circom made, in each form, and compares all that they leave behind.
//!
//! `CIRCOM_MODULES` names a folder with published ones, which `scripts/install-tools.sh` downloads.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use wasm_encoder::InstructionSink;
use wasmparser::Operator;

use super::*;
use crate::engine::{self, Form};
use crate::rewrite::parts::span;
use crate::run::Runner;
use crate::{Generator, GeneratorError, Limits};

pub(super) struct Pair {
    regions: Regions,
    wasm: Vec<u8>,
    rewritten: Generator,
    unchanged: Generator,
    /// The rewrite that browsers get.
    narrow: Option<Generator>,
}

pub(super) struct Run {
    pub(super) wires: Result<Vec<[u8; 32]>, GeneratorError>,
    /// Whether the rewritten module ran to the end.
    pub(super) is_rewritten: bool,
    lines: Vec<String>,
    memory: Vec<u8>,
}

impl Pair {
    pub(super) fn new(wasm: &[u8]) -> Self {
        let rewritten = Generator::compile(wasm, Limits::default()).unwrap();
        let unchanged = Generator::compile_unchanged(wasm, Limits::default(), None).unwrap();
        assert!(
            rewritten.runner().unwrap().first.is_rewritten(),
            "the rewriter does not know the module"
        );
        assert!(!unchanged.runner().unwrap().first.is_rewritten());
        Self {
            regions: Regions::from_parts(&known(wasm).unwrap().0).unwrap(),
            wasm: wasm.into(),
            rewritten,
            unchanged,
            narrow: None,
        }
    }

    /// Also compares the form without wide arithmetic.
    pub(super) fn with_narrow(self) -> Self {
        let (parts, mut field) = recognise(&self.wasm).unwrap();
        field.has_wide_arithmetic = false;
        let code = rewrite(&parts, &field).unwrap();
        let limits = Limits::default();
        let mut compiled = Generator::compile_unchanged(&code, limits, None).unwrap();
        // Only the original tells where the wires are, so its generator gets the narrow code.
        let mut narrow = Generator::compile(&self.wasm, limits).unwrap();
        let [old, new] = [&mut narrow, &mut compiled].map(|generator| {
            &mut std::sync::Arc::get_mut(&mut runner_mut(generator).first).unwrap().module
        });
        std::mem::swap(old, new);
        *narrow.runner().unwrap().unchanged.lock().unwrap() =
            Some(self.unchanged.runner().unwrap().first.clone());
        Self { narrow: Some(narrow), ..self }
    }

    /// Saves the compilation for a second run.
    pub(super) fn sharing(self) -> Self {
        *self.rewritten.runner().unwrap().unchanged.lock().unwrap() =
            Some(self.unchanged.runner().unwrap().first.clone());
        self
    }

    pub(super) fn compare(&self, json: &str) -> Run {
        let [new, old] = [&self.rewritten, &self.unchanged].map(|generator| run(generator, json));
        // If the interpreter gives up, it fails for lack of time to compile.
        let limits = Limits { compilation: Duration::ZERO, ..Limits::default() };
        match Generator::compile_lazily(&self.wasm, limits, None)
            .map(|generator| run(&generator, json))
        {
            Ok(Run { wires: Err(GeneratorError::Limit(_)), .. }) if !new.is_rewritten => {}
            Ok(interpreted) => self.assert_same(&interpreted, &old, json),
            Err(_) => assert!(self.unchanged.wires > 100_000, "a small circuit is compiled"),
        }
        if let Some(narrow) = &self.narrow {
            let narrow = run(narrow, json);
            assert_eq!(narrow.is_rewritten, new.is_rewritten, "{json}");
            self.assert_same(&narrow, &old, json);
        }
        self.assert_same(&new, &old, json);
        new
    }

    fn assert_same(&self, new: &Run, old: &Run, json: &str) {
        assert_eq!(new.wires.as_ref().err(), old.wires.as_ref().err(), "{json}");
        assert!(new.wires == old.wires, "{json}");
        assert_eq!((&new.lines, new.memory.len()), (&old.lines, old.memory.len()), "{json}");
        // A division by zero can end a batch whose temporaries are not stored.
        if matches!(new.wires, Err(GeneratorError::Failed(_) | GeneratorError::FailedOnInputs(_))) {
            return;
        }
        let Regions { signals, components, constants, .. } = self.regions;
        let words = components as usize..constants as usize;
        assert!(new.memory[words.clone()] == old.memory[words.clone()], "{json}");
        let field = Field::new(self.rewritten.curve());
        for range in [signals as usize..words.start, words.end..old.memory.len() - 39] {
            for at in range.step_by(40) {
                let [a, b] = [&new, &old].map(|instance| &instance.memory[at..at + 40]);
                assert!(a == b || field.value(a) == field.value(b), "at {at} with {json}");
            }
        }
    }
}

fn run(generator: &Generator, json: &str) -> Run {
    let inputs = generator.inputs_of(json, None).unwrap();
    let end = Mutex::default();
    let mut lines = Vec::new();
    let log = &mut |line: &str| lines.push(line.to_owned());
    let wires = generator.runner().unwrap().run(generator.limits, Some(log), |sandbox| {
        let ended = sandbox.set(&inputs, &[], generator.table.as_ref(), generator.values);
        *end.lock().unwrap() = (sandbox.is_rewritten(), sandbox.instance.mapped_memory().to_vec());
        ended.and_then(|()| sandbox.values(generator.wires))
    });
    let (is_rewritten, memory) = end.into_inner().unwrap();
    Run { wires, is_rewritten, lines, memory }
}

pub(super) fn published(name: &str) -> Vec<u8> {
    std::fs::read(Path::new(&std::env::var_os("CIRCOM_MODULES").unwrap()).join(name)).unwrap()
}

/// The module with another section in the place of one.
pub(super) fn with_section(wasm: &[u8], new: &impl wasm_encoder::Section) -> Vec<u8> {
    let mut module = Module::new();
    for (id, range) in
        Parser::new(0).parse_all(wasm).filter_map(|payload| payload.unwrap().as_section())
    {
        match id == new.id() {
            true => module.section(new),
            false => module.section(&RawSection { id, data: &wasm[span(range)] }),
        };
    }
    module.finish()
}

/// Puts circom's own field functions through the comparison with exact arithmetic.
pub(super) fn compare_functions(wasm: &[u8]) {
    let (parts, curve) = known(wasm).unwrap();
    let exporting = with_section(wasm, &exports(parts.imports));
    compare(Functions::new(&exporting, curve), false);
    compare_drawn(Functions::new(&exporting, curve), false);
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn the_original_functions_compute_what_ours_do() {
    compare_functions(&published("circuit2.wasm"));
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn the_scratch_space_has_none_of_circoms_data() {
    let wasm = published("circuit2.wasm");
    let scratch = scratch::Scratch::all();
    let (parts, field) = recognise(&wasm).unwrap();
    assert!(scratch.end <= field.regions.signals);
    for (first, bytes) in parts.data {
        assert!(first >= scratch.end || first + bytes.len() as u32 <= scratch.start, "{first}");
    }
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn published_generators_are_rewritten_and_leave_the_same_values() {
    let bits =
        format!(r#"{{"in": {:?}}}"#, Vec::from_iter((0..256).map(|index| index * index / 7 % 2)));
    let small = r#"{"a": 3, "b": 11}"#;
    let long = r#"{"a": "18446744073709551615", "b": 5}"#;
    for (name, good, bad) in [
        ("mycircuit", &[small, long][..], &[][..]),
        ("multiplier2", &[small, long], &[]),
        ("circuit2", &[small, long], &[r#"{"a": 1, "b": 2}"#, r#"{"a": -1, "b": 2}"#]),
        ("keccak256_256_test", &[&bits], &[]),
    ] {
        let mut pair = Pair::new(&published(&format!("{name}.wasm")));
        if name == "circuit2" {
            pair = pair.with_narrow();
        }
        for json in good.iter().chain(bad) {
            let run = pair.compare(json);
            assert!(run.is_rewritten, "{name} had to run unchanged");
            assert_eq!(run.wires.is_ok(), good.contains(json), "{name} with {json}");
        }
    }
    let fifth =
        Generator::compile(&published("complex-circuit-10000-10000.wasm"), Limits::default());
    assert!(fifth.unwrap_err().to_string().contains("circom 0.5"));
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn a_deferred_rewrite_comes_after_the_first_runs() {
    let wasm = published("multiplier2.wasm");
    let limits = Limits::default();
    let mut generator = Generator::compile_lazily(&wasm, limits, None).unwrap();
    let json = r#"{"a": -3, "b": "18446744073709551615"}"#;
    let expected = run(&generator, json).wires.unwrap();
    let code = engine::Code { original: wasm.into(), form: Form::Interpreted };
    for (deferral, ends) in [(Duration::from_nanos(1), true), (Duration::MAX, false)] {
        *runner_mut(&mut generator) =
            Runner::with_deferral(Some(deferral), code.clone(), limits, None).unwrap();
        for is_rewritten in [false, ends, ends] {
            let run = run(&generator, json);
            assert_eq!((run.is_rewritten, &run.wires.unwrap()), (is_rewritten, &expected));
        }
    }
}

/// The module, with a distance added to one of the indices that its templates compute.
fn with_wrong_index(wasm: &[u8], chosen: usize, distance: i32) -> Vec<u8> {
    let parts = known(wasm).unwrap().0;
    let mut code = CodeSection::new();
    let mut seen = 0;
    let to_int = Operator::Call { function_index: parts.imports + Slot::ToInt as u32 };
    for body in &parts.bodies {
        let mut bytes = body.as_bytes().to_vec();
        let mut operators = body.get_operators_reader().unwrap();
        let is_template = Frame::read(&mut operators).is_some();
        while is_template && !operators.eof() && seen <= chosen {
            seen += usize::from(operators.read().unwrap() == to_int);
            if seen > chosen {
                let rest =
                    bytes.split_off((operators.original_position() - body.range().start) as usize);
                InstructionSink::new(&mut bytes).i32_const(distance).i32_add();
                bytes.extend(rest);
            }
        }
        code.raw(&bytes);
    }
    assert!(seen > chosen);
    with_section(wasm, &code)
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn a_wrong_index_has_the_effect_that_it_has_in_the_original() {
    let wasm = published("circuit2.wasm");
    // The first index is that of a store, and the fourth that of a load. 40 times the last distance
    // is 8, modulo 2^32.
    for (index, distance, is_harmless) in [
        (3, -1, true),
        (3, -150, false),
        (0, 140, false),
        (3, 1 << 20, false),
        (3, 0x0ccc_cccd, false),
    ] {
        let run =
            Pair::new(&with_wrong_index(&wasm, index, distance)).compare(r#"{"a": 3, "b": 11}"#);
        assert_eq!(run.is_rewritten, is_harmless, "{distance}");
        assert!(run.wires.is_err_and(|error| error.is_of_inputs()), "{distance}");
    }
}

fn runner_mut(generator: &mut Generator) -> &mut crate::Runner {
    let crate::Kind::Module(runner) = &mut generator.kind else { panic!("this is a graph") };
    runner
}
