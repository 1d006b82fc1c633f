//! What the interpreter knows of a module.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use wasmparser::{
    ElementItems, ElementKind, ExternalKind, FuncType, Operator, Parser, Payload, TypeRef, ValType,
};

use super::memory::PAGE;
use super::steps::Step;
use crate::abi::{Export, Import};
use crate::rewrite;
use crate::rewrite::constants::Constants;
use crate::rewrite::parts::{Parts, span};
use crate::rewrite::patterns::ELEMENT_BYTES;
use crate::rewrite::roles::Roles;

pub(crate) struct Script {
    pub(super) wasm: Arc<[u8]>,
    pub(super) field: Constants,
    pub(super) roles: Roles,
    pub(super) types: Vec<FuncType>,
    pub(crate) imports: Vec<Import>,
    /// The imports come first.
    pub(super) functions: Vec<Function>,
    pub(super) table: Vec<u32>,
    pub(crate) export_names: Vec<String>,
    /// The index of each [`Export`] that has the right type.
    pub(super) exports: [Option<u32>; Export::SIGNATURES.len()],
    pub(crate) memory_bytes: usize,
    /// The address of each data segment, and its place in the module.
    pub(super) data: Vec<(usize, Range<usize>)>,
}

#[derive(Default)]
pub(super) struct Function {
    pub(super) type_index: u32,
    pub(super) body: Range<usize>,
    /// Translated at the first call, because much of a module's code is never called.
    pub(super) steps: OnceLock<Option<Box<[Step]>>>,
}

impl Script {
    /// `None` unless the module is as circom makes them.
    pub(crate) fn new(wasm: &Arc<[u8]>) -> Option<Self> {
        let (parts, field) = rewrite::recognise(wasm)?;
        Self::from_parts(wasm, &parts, field)
    }

    pub(crate) fn from_parts(
        wasm: &Arc<[u8]>,
        parts: &Parts<'_>,
        field: Constants,
    ) -> Option<Self> {
        let regions = field.regions;
        let mut script = Self {
            wasm: Arc::clone(wasm),
            field,
            roles: Roles::from_parts(parts, regions)?,
            types: Vec::new(),
            imports: Vec::new(),
            functions: Vec::new(),
            table: Vec::new(),
            export_names: Vec::new(),
            exports: Default::default(),
            memory_bytes: 0,
            data: Vec::new(),
        };
        Parser::new(0).parse_all(wasm).try_for_each(|payload| script.read(payload.ok()?, parts))?;
        (regions.stack - regions.constants).is_multiple_of(ELEMENT_BYTES).then_some(script)
    }

    /// `None` for all that could make wasmtime refuse an instance.
    fn read(&mut self, payload: Payload<'_>, parts: &Parts<'_>) -> Option<()> {
        match payload {
            Payload::TypeSection(types) => {
                self.types = types.into_iter_err_on_gc_types().collect::<Result<_, _>>().ok()?;
            }
            Payload::ImportSection(all) => {
                all.into_imports().try_for_each(|import| self.import(import.ok()?))?
            }
            Payload::FunctionSection(types) => {
                for (index, body) in types.into_iter().zip(&parts.bodies) {
                    let type_index = index.ok()?;
                    let body = span(body.range());
                    self.functions.push(Function { type_index, body, steps: OnceLock::new() });
                }
            }
            Payload::TableSection(tables) => {
                let len = tables.into_iter().next()?.ok()?.ty.initial;
                self.table =
                    (len <= parts.bodies.len() as u64).then(|| vec![u32::MAX; len as usize])?;
            }
            Payload::MemorySection(memories) => {
                let memory =
                    memories.into_iter().next()?.ok().filter(|memory| memory.maximum.is_none())?;
                self.memory_bytes = usize::try_from(memory.initial).ok()?.checked_mul(PAGE)?;
            }
            Payload::ExportSection(all) => {
                let mut exports = all.clone().into_iter().map_while(Result::ok);
                exports.find(|export| {
                    (export.name, export.kind) == ("memory", ExternalKind::Memory)
                })?;
                all.into_iter().map_while(Result::ok).for_each(|export| self.export(export));
            }
            Payload::ElementSection(all) => {
                all.into_iter().try_for_each(|element| self.fill_table(element.ok()?))?
            }
            Payload::DataSection(segments) => {
                for (segment, (address, bytes)) in segments.into_iter().zip(&parts.data) {
                    let address = *address as usize;
                    let end = span(segment.ok()?.range).end;
                    self.memory_bytes.checked_sub(address)?.checked_sub(bytes.len())?;
                    self.data.push((address, end - bytes.len()..end));
                }
            }
            Payload::StartSection { .. } => return None,
            _ => {}
        }
        Some(())
    }

    fn import(&mut self, import: wasmparser::Import<'_>) -> Option<()> {
        let known = Import::ALL.into_iter().find(|known| known.name() == import.name)?;
        let TypeRef::Func(type_index) = import.ty else { return None };
        self.functions.push(Function { type_index, ..Function::default() });
        self.has_type(self.imports.len() as u32, known.has_parameter().into(), 0)
            .then(|| self.imports.push(known))
    }

    fn export(&mut self, wasmparser::Export { name, kind, index }: wasmparser::Export<'_>) {
        self.export_names.push(name.into());
        for (position, (known, parameters, results)) in Export::SIGNATURES.into_iter().enumerate() {
            if (name, kind) == (known, ExternalKind::Func) {
                self.exports[position] = self.has_type(index, parameters, results).then_some(index);
            }
        }
    }

    fn fill_table(&mut self, element: wasmparser::Element<'_>) -> Option<()> {
        let ElementKind::Active { offset_expr, .. } = element.kind else { return None };
        let ElementItems::Functions(functions) = element.items else { return None };
        let first = constant(offset_expr.get_operators_reader().read().ok()?)?;
        let mut entries = self.table.get_mut(first as usize..)?.iter_mut();
        for function in functions {
            *entries.next()? = function.ok()?;
        }
        Some(())
    }

    pub(super) fn type_of(&self, function: u32) -> Option<&FuncType> {
        self.types.get(self.functions.get(function as usize)?.type_index as usize)
    }

    fn has_type(&self, function: u32, parameters: usize, results: usize) -> bool {
        let [parameters, results] = [parameters, results].map(|len| vec![ValType::I32; len]);
        self.type_of(function) == Some(&FuncType::new(parameters, results))
    }

    pub(super) fn body(&self, function: u32) -> Option<wasmparser::FunctionBody<'_>> {
        let bytes = &self.wasm[self.functions.get(function as usize)?.body.clone()];
        Some(wasmparser::FunctionBody::new(wasmparser::BinaryReader::new(bytes, 0)))
    }

    pub(crate) fn wires(&self) -> Option<u32> {
        let body = self.body(self.exports[Export::WitnessSize as usize]?)?;
        constant(body.get_operators_reader().ok()?.read().ok()?)
    }

    pub(crate) fn code_bytes(&self) -> u64 {
        self.functions.iter().map(|function| function.body.len() as u64).sum()
    }
}

fn constant(operator: Operator<'_>) -> Option<u32> {
    let Operator::I32Const { value } = operator else { return None };
    Some(value.cast_unsigned())
}
