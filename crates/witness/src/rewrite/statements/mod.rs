//! Rewrites the code of a circuit's templates and functions, statement by statement.
//!
//! - Each address that is not known to be right gets a [guard](super::guards).
//! - circom fills a constant array with one call for each element. That is nearly all code of a
//!   circuit with Poseidon. Here it becomes one copy from a data segment. The guards let nothing
//!   overwrite a constant.
//! - A loop that copies an array becomes one call, which copies in the same order.
//! - Statements in loops first try [short](super::short) numbers.
//! - The [`checks`] of constant indices are left out, unless they fail.

mod addresses;
mod checks;
mod writer;

use std::collections::HashMap;

use wasmparser::{FunctionBody, Operator, OperatorsReader};

use self::writer::Writer;
use super::constants::Constants;
use super::parts::Parts;
use super::patterns::{ELEMENT_BYTES, Frame, locals};
use super::roles::Roles;
use super::short::Operand;
use super::slots::{COUNT, Slot};

/// The most operands that are computed inline, in a function and in a module. They take
/// several times as long to compile.
const INLINED_MAX: [usize; 2] = [1 << 12, 1 << 16];
/// circom's functions have about 20.
const LOCALS_MAX: u32 = 64;
/// The compiler's memory grows with the variables times the blocks of a function.
const WORK_PER_BYTE: u64 = 64;
/// The new code may be this many times as large as the old, and this many bytes more.
const GROWTH_MAX: usize = 4;
const GROWTH_ALWAYS: usize = 8 << 20;

/// What the functions of a module share.
pub(super) struct Rewriter<'a> {
    parts: &'a Parts<'a>,
    field: &'a Constants,
    roles: Roles,
    /// The new data segment.
    pub(super) arrays: Vec<u8>,
    /// Where it has the array of the constants with these addresses.
    offsets: HashMap<Vec<u32>, usize>,
    /// The set of the slots that are called.
    pub(super) called: u128,
    /// What is left of [`INLINED_MAX`].
    inlined_left: [usize; 2],
}

impl<'a> Rewriter<'a> {
    pub(super) fn new(parts: &'a Parts<'a>, field: &'a Constants) -> Option<Self> {
        let roles @ Roles { called, .. } = Roles::from_parts(parts, field.regions)?;
        let (arrays, offsets) = Default::default();
        Some(Self { parts, field, roles, arrays, offsets, called, inlined_left: INLINED_MAX })
    }

    /// The new bodies of all but the field functions. `None` unless all of the circuit's code can
    /// be guarded.
    pub(super) fn functions(&mut self) -> Option<Vec<Vec<u8>>> {
        let parts = self.parts;
        let mut new = Vec::new();
        let mut capacity = GROWTH_ALWAYS;
        let bodies = (parts.imports..).zip(&parts.bodies).zip(&parts.signatures);
        for ((index, body), signature) in bodies.skip(COUNT as usize) {
            capacity += GROWTH_MAX * body.as_bytes().len();
            let body = match index >= self.roles.first_of_circuit {
                true => self.circuit_function(body, signature.as_ref()?.parameters, capacity)?,
                false => body.as_bytes().to_vec(),
            };
            capacity = capacity.checked_sub(body.len())?;
            new.push(body);
        }
        Some(new)
    }

    fn circuit_function(
        &mut self,
        body: &FunctionBody<'_>,
        parameters: u32,
        capacity: usize,
    ) -> Option<Vec<u8>> {
        let locals = locals(body).filter(|locals| parameters + locals <= LOCALS_MAX)?;
        let mut operators = body.get_operators_reader().ok()?;
        let old = body.as_bytes();
        let position = |reader: &OperatorsReader<'_>| {
            (reader.original_position() - body.range().start) as usize
        };
        let start = position(&operators);
        let frame = Frame::read(&mut operators);
        self.inlined_left[0] = INLINED_MAX[0];
        let mut writer = Writer::new(self, frame, parameters + locals);
        writer.code.instructions.extend(&old[start..position(&operators)]);
        while !operators.eof() {
            let start = position(&operators);
            let operator = operators.read().ok()?;
            writer.take(&operator, &old[start..position(&operators)], &mut operators)?;
            let work = writer.code.variables.len() as u64 * writer.branches as u64;
            if work > WORK_PER_BYTE * old.len() as u64 || writer.code.instructions.len() > capacity
            {
                return None;
            }
        }
        let code = writer.code;
        self.called |= code.called;
        Some(code.finish(locals + 1).into_raw_body())
    }

    /// The field function that an instruction calls, if any. `None` if it must not be called.
    fn slot(&self, operator: &Operator<'_>) -> Option<Option<Slot>> {
        let Operator::Call { function_index } = operator else { return Some(None) };
        match function_index.wrapping_sub(self.parts.imports) {
            location @ ..COUNT => Slot::called_at(location).map(Some),
            _ => Some(None),
        }
    }

    fn constant(&self, address: u32) -> Option<&'a [u8; ELEMENT_BYTES as usize]> {
        let (first, bytes) = self.parts.constants();
        let offset =
            address.checked_sub(first).filter(|offset| offset.is_multiple_of(ELEMENT_BYTES))?;
        bytes.get(offset as usize..)?.first_chunk()
    }

    fn operand(&self, constant: u32) -> Operand {
        let short = self.constant(constant).and_then(|&[a, b, c, d, _, _, _, flags, ..]| {
            (flags >> 7 == 0).then_some(i32::from_le_bytes([a, b, c, d]))
        });
        Operand::Constant(constant, short)
    }

    /// The offset of these constants in the new data segment.
    fn array(&mut self, addresses: Vec<u32>) -> usize {
        if let Some(offset) = self.offsets.get(&addresses) {
            return *offset;
        }
        let offset = self.arrays.len();
        for address in &addresses {
            let element = self.constant(*address);
            self.arrays.extend_from_slice(element.map_or(&[], |bytes| bytes));
        }
        self.offsets.insert(addresses, offset);
        offset
    }
}
