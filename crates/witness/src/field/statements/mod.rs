//! Rewrites the code of a circuit's templates and functions, statement by statement.
//!
//! - circom fills a constant array with one call for each element. That is nearly all code of a
//!   circuit with Poseidon. Here it becomes one copy from a data segment.
//! - A loop that copies an array becomes one call.
//! - The last operator of an assignment writes to the target, and not to a temporary.
//! - Statements in loops first try [short](super::short) numbers.
//!
//! This relies on two habits of circom: constants keep their values, and each temporary has one
//! reader. Only a circuit that reads beyond an array can tell the difference. Up to circom 2.0.6,
//! any variable can begin with an old temporary. Those templates return nothing, and stay as they
//! are.

mod writer;

use std::collections::HashMap;

use wasmparser::{FunctionBody, Operator};

use self::writer::Writer;
use super::code::Code;
use super::constants::Constants;
use super::parts::Parts;
use super::patterns::{ELEMENT_BYTES, locals, temporaries};
use super::slots::{COUNT, Slot};

/// The most instructions in one expression. This bounds the recursion, and the new variables.
const PENDING_MAX: u32 = 512;
/// The most operators and operands that are computed inline, in a function and in a module. They
/// take several times as long to compile.
const INLINED_MAX: [usize; 2] = [1 << 12, 1 << 16];
/// circom's functions have about 20.
const LOCALS_MAX: u32 = 64;
/// The compiler's memory grows with the variables times the blocks of a function.
const WORK_PER_BYTE: usize = 64;
/// WebAssembly allows few more.
const BODY_BYTES_MAX: usize = 7_000_000;

/// What the functions of a module share.
pub(super) struct Rewriter<'a> {
    parts: &'a Parts<'a>,
    field: &'a Constants,
    constants: (u32, &'a [u8]),
    /// The new data segment.
    pub(super) arrays: Vec<u8>,
    /// Where it has the array of the constants with these addresses.
    offsets: HashMap<Vec<i32>, usize>,
    /// The set of the slots that are called.
    pub(super) called: u128,
    /// What is left of [`INLINED_MAX`].
    inlined_left: [usize; 2],
}

impl<'a> Rewriter<'a> {
    pub(super) fn new(parts: &'a Parts<'a>, field: &'a Constants) -> Self {
        let (constants, offsets) = (parts.constants(), HashMap::new());
        let inlined_left = INLINED_MAX;
        Self { parts, field, constants, arrays: Vec::new(), offsets, called: 0, inlined_left }
    }

    /// `None` if the function calls a field function whose index gets another meaning.
    pub(super) fn function(
        &mut self,
        body: &FunctionBody<'_>,
        parameters: Option<u32>,
    ) -> Option<Vec<u8>> {
        let (mut operators, locals) = (body.get_operators_reader().ok()?, locals(body));
        let frame = (parameters, locals, temporaries(operators.clone()));
        let (Some(parameters @ ..=2), Some(locals @ ..LOCALS_MAX), Some(temporaries)) = frame
        else {
            for operator in operators {
                self.called |= self.slot(&operator.ok()?)?.map_or(0, Slot::bit);
            }
            return Some(body.as_bytes().to_vec());
        };
        self.inlined_left[0] = INLINED_MAX[0];
        let code = Code::new(self.field, self.parts.imports, parameters + locals);
        let (mut writer, mut taken) = (Writer::new(self, code, temporaries), 0);
        while !operators.eof() {
            let start = operators.original_position() - body.range().start;
            let operator = operators.read().ok()?;
            let slot = writer.module.slot(&operator)?;
            taken = if writer.pending.0.is_empty() { 0 } else { taken + 1 };
            if taken > PENDING_MAX || writer.take(&operator, slot, &mut operators).is_none() {
                let end = operators.original_position() - body.range().start;
                writer.keep(&operator, &body.as_bytes()[start..end]);
            }
            writer.code.called |= slot.map_or(0, Slot::bit);
        }
        let (Writer { code, branches, .. }, old) = (writer, body.as_bytes());
        self.called |= code.called;
        let fits = code.variables_max as usize * branches <= WORK_PER_BYTE * old.len()
            && code.instructions.len() <= BODY_BYTES_MAX;
        Some(if fits { code.finish(locals).into_raw_body() } else { old.to_vec() })
    }

    /// The field function that an instruction calls, if any. `None` if it must not be called.
    fn slot(&self, operator: &Operator<'_>) -> Option<Option<Slot>> {
        let Operator::Call { function_index } = operator else { return Some(None) };
        match function_index.wrapping_sub(self.parts.imports) {
            place @ ..COUNT => Slot::called_at(place).map(Some),
            _ => Some(None),
        }
    }

    fn constant(&self, address: i32) -> Option<&'a [u8; ELEMENT_BYTES as usize]> {
        let (first, bytes) = self.constants;
        bytes.get(address.cast_unsigned().wrapping_sub(first) as usize..)?.first_chunk()
    }

    fn short(&self, address: i32) -> Option<i32> {
        let &[a, b, c, d, _, _, _, flags, ..] = self.constant(address)?;
        (flags >> 7 == 0).then_some(i32::from_le_bytes([a, b, c, d]))
    }

    /// The offset of these constants in the new data segment.
    fn array(&mut self, addresses: Vec<i32>) -> usize {
        if let Some(offset) = self.offsets.get(&addresses) {
            return *offset;
        }
        let offset = self.arrays.len();
        for address in &addresses {
            let element = self.constant(*address);
            self.arrays.extend_from_slice(element.map_or(&[], |it| it));
        }
        self.offsets.insert(addresses, offset);
        offset
    }
}
