//! Takes a module apart, and puts it together with other code.

use std::iter::repeat_n;
use std::ops::Range;

use wasm_encoder::{
    CodeSection, ConstExpr, DataCountSection, DataSection, Encode as _, ExportKind, Module,
    RawSection, SectionId, ValType,
};
use wasmparser::{
    BinaryReader, BinaryReaderError, DataKind, DataSectionReader, ElementItems, ExternalKind,
    FuncType, FunctionBody, Operator, Parser, Payload, TypeRef,
};
use zkpnet_circom::name_hash as fnv1a;

use super::MARK;
use super::dedup::{Common, Signature};
use super::slots::COUNT;

/// Modules of circom have fewer sections than this, apart from custom ones.
const SECTIONS_MAX: usize = 16;
/// Large modules of circom have fewer functions for each byte than one in this many. Without these
/// limits, the lists below could take far more memory than the module.
const FUNCTION_BYTES_MIN: usize = 32;
const FUNCTIONS_ALWAYS: usize = 1000;
/// circom has a data segment for each message, and gives each 240 bytes.
const GAP_MAX: usize = 256;
/// The byte with which the type of a function begins.
const FUNCTION_TYPE: u8 = 0x60;

/// wasmparser counts in 64 bits. Every module here is in memory, so its offsets fit.
pub(crate) const fn span(range: Range<u64>) -> Range<usize> {
    range.start as usize..range.end as usize
}

/// The parts of a module that matter here. Custom sections do not.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    wasm: &'a [u8],
    pub(super) sections: Vec<(u8, Range<usize>)>,
    /// The number of imported functions, which is the index of the first field function.
    pub(super) imports: u32,
    pub(crate) bodies: Vec<FunctionBody<'a>>,
    /// One for each body.
    pub(super) signatures: Vec<Option<Signature>>,
    types: Vec<Option<Signature>>,
    /// The functions that are exported, in a table, or called when the module starts.
    pub(super) used: Vec<u32>,
    pub(super) get_witness: Option<u32>,
    /// The address and the bytes of each data segment.
    pub(crate) data: Vec<(u32, &'a [u8])>,
}

impl<'a> Parts<'a> {
    /// `None` for a module that circom would not make.
    pub(super) fn read(wasm: &'a [u8]) -> Result<Option<Self>, BinaryReaderError> {
        let mut parts = Parts { wasm, ..Parts::default() };
        for payload in Parser::new(0).parse_all(wasm) {
            let payload = payload?;
            let section = payload.as_section().map(|(id, range)| (id, span(range)));
            parts.sections.extend(section.filter(|(id, _)| *id != SectionId::Custom as u8));
            let functions_max = FUNCTIONS_ALWAYS + wasm.len() / FUNCTION_BYTES_MIN;
            if parts.sections.len() > SECTIONS_MAX || parts.bodies.len() > functions_max {
                return Ok(None);
            }
            match payload {
                Payload::TypeSection(section) => {
                    for function in section.into_iter_err_on_gc_types() {
                        parts.types.push(signature(&function?));
                    }
                }
                Payload::ImportSection(section) => {
                    for import in section.into_imports() {
                        parts.imports += u32::from(matches!(import?.ty, TypeRef::Func(_)));
                    }
                }
                Payload::FunctionSection(section) => {
                    for index in section {
                        parts.signatures.extend(parts.types.get(index? as usize));
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section {
                        let export = export?;
                        let function = (export.kind == ExternalKind::Func).then_some(export.index);
                        parts.used.extend(function);
                        if export.name == "getWitness" {
                            parts.get_witness = function;
                        }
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
                Payload::DataSection(section) => {
                    let Some(data) = segments(section) else { return Ok(None) };
                    parts.data = data;
                }
                // The code may name segments, whose numbers change.
                Payload::DataCountSection { .. } => return Ok(None),
                _ => {}
            }
        }
        Ok(Some(parts))
    }

    /// A hash of the field functions. Calls are counted from the first of them, because the number
    /// of imports depends on the version of circom. A module that is made to have the same hash
    /// only harms itself.
    pub(super) fn fingerprint(&self) -> Option<u64> {
        let mut bytes = Vec::new();
        for body in self.bodies.get(..COUNT as usize)? {
            let mut operators = body.get_operators_reader().ok()?;
            bytes.extend(&self.wasm[span(body.range().start..operators.original_position())]);
            while !operators.eof() {
                let start = operators.original_position();
                match operators.read().ok()? {
                    Operator::Call { function_index } => {
                        bytes.extend(function_index.wrapping_sub(self.imports).to_le_bytes());
                    }
                    _ => bytes.extend(&self.wasm[span(start..operators.original_position())]),
                }
            }
        }
        Some(fnv1a(&bytes))
    }

    /// The address and the bytes of the circuit's constants, which are the last data segment.
    pub(super) fn constants(&self) -> (u32, &'a [u8]) {
        self.data.last().copied().unwrap_or_default()
    }

    /// The first word of the data segment at this address.
    pub(super) fn word_at(&self, address: u32) -> Option<u32> {
        Some(u32::from_le_bytes(
            *self.data.iter().rfind(|segment| segment.0 == address)?.1.first_chunk()?,
        ))
    }

    /// The same module with other code, more functions, the [`MARK`], and no names. `arrays` become
    /// the data segment 0.
    pub(super) fn with(
        &self,
        mut code: CodeSection,
        common: &[Common],
        arrays: &[u8],
    ) -> Option<Vec<u8>> {
        let mut types = Vec::new();
        let mut functions = Vec::new();
        for (index, Common { signature, constants, body }) in (self.types.len()..).zip(common) {
            let own = repeat_n(ValType::I32, signature.parameters as usize);
            let all: Vec<_> = own.chain(repeat_n(ValType::I64, *constants as usize)).collect();
            types.push(FUNCTION_TYPE);
            [all, vec![ValType::I32; signature.results]]
                .iter()
                .for_each(|list| list.encode(&mut types));
            index.encode(&mut functions);
            code.raw(body);
        }
        let mut module = Module::new();
        let mut mark = Vec::new();
        MARK.encode(&mut mark);
        mark.extend([ExportKind::Memory as u8, 0]);
        for (id, range) in self.sections.iter().filter(|(id, _)| *id < SectionId::Code as u8) {
            let old = &self.wasm[range.clone()];
            let data = match *id {
                id if id == SectionId::Type as u8 => &extended(old, common.len(), &types)?,
                id if id == SectionId::Function as u8 => &extended(old, common.len(), &functions)?,
                id if id == SectionId::Export as u8 => &extended(old, 1, &mark)?,
                _ => old,
            };
            module.section(&RawSection { id: *id, data });
        }
        let mut data = DataSection::new();
        data.passive(arrays.iter().copied());
        for (address, bytes) in self.joined_data() {
            data.active(0, &ConstExpr::i32_const(address as i32), bytes);
        }
        module.section(&DataCountSection { count: data.len() }).section(&code).section(&data);
        Some(module.finish())
    }

    /// Joins segments that nearly touch, because wasmtime compiles code for each one.
    fn joined_data(&self) -> Vec<(usize, Vec<u8>)> {
        let mut joined = Vec::<(usize, Vec<u8>)>::new();
        let mut highest = 0;
        for (address, bytes) in self.data.iter().map(|(address, bytes)| (*address as usize, *bytes))
        {
            let is_next = address.checked_sub(highest).is_some_and(|gap| gap < GAP_MAX);
            match joined.last_mut() {
                Some((first, last)) if is_next && highest - *first == last.len() => {
                    last.resize(address - *first, 0);
                    last.extend(bytes);
                }
                _ => joined.push((address, bytes.to_vec())),
            }
            highest = highest.max(address.saturating_add(bytes.len()));
        }
        joined
    }
}

fn signature(function: &FuncType) -> Option<Signature> {
    let parameters = function.params();
    let results = function.results();
    let is_plain = parameters.iter().chain(results).all(|kind| *kind == wasmparser::ValType::I32);
    is_plain.then_some(Signature { parameters: parameters.len() as u32, results: results.len() })
}

/// `None` unless each has a fixed address.
fn segments(section: DataSectionReader<'_>) -> Option<Vec<(u32, &[u8])>> {
    let segments = section.into_iter().map(|segment| {
        let segment = segment.ok()?;
        let DataKind::Active { offset_expr, .. } = segment.kind else { return None };
        match offset_expr.get_operators_reader().read() {
            Ok(Operator::I32Const { value }) => Some((value.cast_unsigned(), segment.data)),
            _ => None,
        }
    });
    segments.collect()
}

/// The content of a section, with `count` more entries.
pub(crate) fn extended(section: &[u8], count: usize, entries: &[u8]) -> Option<Vec<u8>> {
    let mut reader = BinaryReader::new(section, 0);
    let mut new = Vec::new();
    (reader.read_var_u32().ok()? as usize + count).encode(&mut new);
    Some([&new, &section[reader.current_position()..], entries].concat())
}
