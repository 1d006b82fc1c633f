//! Replaces the field functions in circom's modules by faster ones.
//!
//! circom writes the same functions into each module: arithmetic in the field with numbers of 32
//! bits, in which most modules spend most of their time. The functions here use 64 bits and the
//! instructions for products of 128 bits, and they are WebAssembly too. So they run in the same
//! sandbox, and a hostile module gains nothing when its functions are replaced.

mod code;
mod constants;
mod functions;
mod integers;
mod inverse;
mod slots;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::borrow::Cow;
use std::ops::Range;

use wasm_encoder::{CodeSection, Function, Module, RawSection, SectionId};
use wasmparser::{
    BinaryReaderError, ElementItems, ExternalKind, FunctionBody, Operator, Parser, Payload, TypeRef,
};
use zkpnet_circom::{Curve, name_hash as fnv1a};

use self::code::Code;
use self::constants::Constants;
use self::slots::{CALLED, COUNT};

/// The fingerprints of circom's field functions, which have not changed since circom 2.0.
const KNOWN: [(u64, Curve); 2] =
    [(0x3f30_e2de_b872_8cb5, Curve::Bn254), (0x5bee_cf41_cd70_2eb4, Curve::Bls12_381)];

/// The same module with faster field functions, or the module itself if its functions are unknown.
pub(crate) fn accelerate(wasm: &[u8]) -> Cow<'_, [u8]> {
    match replace(wasm, curve_of) {
        Ok(Some(faster)) => Cow::Owned(faster),
        // The compiler reports errors.
        Ok(None) | Err(_) => Cow::Borrowed(wasm),
    }
}

fn curve_of(fingerprint: u64) -> Option<Curve> {
    KNOWN.iter().find(|(known, _)| *known == fingerprint).map(|(_, curve)| *curve)
}

/// Modules of circom have fewer sections than this, apart from custom ones.
const SECTIONS_MAX: usize = 16;
/// Large modules of circom have fewer functions for each byte than one in this many. Without these
/// limits, the lists below could take far more memory than the module.
const FUNCTION_BYTES_MIN: usize = 32;
const FUNCTIONS_ALWAYS: usize = 1000;

/// The parts of a module that matter here. Custom sections do not.
#[derive(Default)]
struct Parts<'a> {
    sections: Vec<(u8, Range<usize>)>,
    /// The number of imported functions, which is the index of the first field function.
    imports: u32,
    bodies: Vec<FunctionBody<'a>>,
    /// The functions that are exported, in a table, or called when the module starts.
    used: Vec<u32>,
}

impl<'a> Parts<'a> {
    fn read(wasm: &'a [u8]) -> Result<Option<Self>, BinaryReaderError> {
        let mut parts = Parts::default();
        for payload in Parser::new(0).parse_all(wasm) {
            let payload = payload?;
            let section = payload.as_section();
            parts.sections.extend(section.filter(|(id, _)| *id != SectionId::Custom as u8));
            let functions_max = FUNCTIONS_ALWAYS + wasm.len() / FUNCTION_BYTES_MIN;
            if parts.sections.len() > SECTIONS_MAX || parts.bodies.len() > functions_max {
                return Ok(None);
            }
            match payload {
                Payload::ImportSection(section) => {
                    for import in section.into_imports() {
                        parts.imports += u32::from(matches!(import?.ty, TypeRef::Func(_)));
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section {
                        let export = export?;
                        let is_function = export.kind == ExternalKind::Func;
                        parts.used.extend(is_function.then_some(export.index));
                    }
                }
                Payload::StartSection { func, .. } => parts.used.push(func),
                Payload::ElementSection(section) => {
                    for element in section {
                        let ElementItems::Functions(functions) = element?.items else {
                            return Ok(None);
                        };
                        for function in functions {
                            parts.used.push(function?);
                        }
                    }
                }
                Payload::CodeSectionEntry(body) => parts.bodies.push(body),
                _ => {}
            }
        }
        Ok(Some(parts))
    }
}

/// `curve_of` knows the curve from the fingerprint of the field functions.
fn replace(
    wasm: &[u8],
    curve_of: impl Fn(u64) -> Option<Curve>,
) -> Result<Option<Vec<u8>>, BinaryReaderError> {
    let Some(Parts { sections, imports, bodies, mut used }) = Parts::read(wasm)? else {
        return Ok(None);
    };
    let Some((field, others)) = bodies.split_at_checked(COUNT as usize) else { return Ok(None) };
    let Some(curve) = curve_of(fingerprint(wasm, field, imports)?) else { return Ok(None) };
    for body in others {
        for operator in body.get_operators_reader()? {
            if let Operator::Call { function_index } = operator? {
                used.push(function_index);
            }
        }
    }
    // Some functions are replaced by others that do something else.
    let keeps_its_meaning = |index: &u32| match index.checked_sub(imports) {
        Some(slot) if slot < COUNT => CALLED.iter().any(|called| *called as u32 == slot),
        _ => true,
    };
    if !used.iter().all(keeps_its_meaning) {
        return Ok(None);
    }
    let mut code = functions(curve, imports);
    for body in others {
        code.raw(body.as_bytes());
    }
    Ok(Some(with_code(wasm, &sections, &code)))
}

/// A hash of the functions. Calls are counted from the first of them, because the number of imports
/// depends on the version of circom. A module that is made to have the same hash only harms itself.
fn fingerprint(
    wasm: &[u8],
    functions: &[FunctionBody<'_>],
    imports: u32,
) -> Result<u64, BinaryReaderError> {
    let mut bytes = Vec::new();
    for body in functions {
        let mut operators = body.get_operators_reader()?;
        bytes.extend(&wasm[body.range().start..operators.original_position()]);
        while !operators.eof() {
            let start = operators.original_position();
            match operators.read()? {
                Operator::Call { function_index } => {
                    bytes.extend(function_index.wrapping_sub(imports).to_le_bytes());
                }
                _ => bytes.extend(&wasm[start..operators.original_position()]),
            }
        }
    }
    Ok(fnv1a(&bytes))
}

/// The new field functions. `imports` is the index of the first one.
fn functions(curve: Curve, imports: u32) -> CodeSection {
    let (field, mut section) = (Constants::of(curve), CodeSection::new());
    let new = || functions::FUNCTIONS.iter().chain(integers::FUNCTIONS);
    for index in 0..COUNT {
        if let Some((_, parameters, write)) = new().find(|(slot, ..)| *slot as u32 == index) {
            let mut code = Code::new(&field, imports, *parameters);
            write(&mut code);
            section.function(&code.finish());
        } else {
            let mut unused = Function::new([]);
            unused.instructions().unreachable().end();
            section.function(&unused);
        }
    }
    section
}

/// The same module with other code, and without names.
fn with_code(wasm: &[u8], sections: &[(u8, Range<usize>)], code: &CodeSection) -> Vec<u8> {
    let mut module = Module::new();
    for (id, range) in sections {
        if *id == SectionId::Code as u8 {
            module.section(code);
        } else {
            module.section(&RawSection { id: *id, data: &wasm[range.clone()] });
        }
    }
    module.finish()
}
