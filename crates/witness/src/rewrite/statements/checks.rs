//! Recognises the checks of indices and divisors that circom writes with `--sanity_check 3`.
//!
//! They stand in the middle of expressions. As ordinary branches, they would make the writer forget
//! the addresses on the operand stack, without which it cannot guard an operator.

use wasm_encoder::{BlockType, InstructionSink};
use wasmparser::{BinaryReader, Operator, OperatorsReader};

use super::Rewriter;
use crate::rewrite::slots::Slot;

const ELSE: u8 = 0x05;

/// The rest of an `if` that only reports an error and returns its code.
#[derive(Clone, Copy)]
pub(super) struct Exit<'b> {
    /// Whether a condition of zero leads to the error.
    pub(super) is_on_zero: bool,
    /// The instructions, with the block's `end`. They access no element.
    pub(super) body: &'b [u8],
}

/// Two comparisons which show that an element fits into 32 bits, before it becomes an index.
pub(super) struct IndexCheck<'b> {
    /// The local with the address of the element.
    pub(super) index_local: u32,
    /// The local with the address of the comparisons' result.
    pub(super) result_local: u32,
    /// That address is so many bytes after the one in `base_local`.
    pub(super) offset: u32,
    pub(super) base_local: u32,
    pub(super) bounds: [Bound<'b>; 2],
}

pub(super) struct Bound<'b> {
    pub(super) comparison: Slot,
    /// The address of the constant.
    pub(super) limit: u32,
    pub(super) exit: Exit<'b>,
}

/// Reads ahead in a function. Its position has no meaning after a `None`.
pub(super) struct Checks<'b, 'm, 'a> {
    pub(super) module: &'m Rewriter<'a>,
    pub(super) reader: BinaryReader<'b>,
}

impl<'b> Checks<'b, '_, '_> {
    /// Begins after an `if`.
    pub(super) fn exit(&mut self) -> Option<Exit<'b>> {
        let is_on_zero = self.reader.clone().read_u8().ok()? == ELSE;
        self.reader.read_bytes(is_on_zero.into()).ok()?;
        let mut operators = OperatorsReader::new(self.reader.clone());
        loop {
            match operators.read().ok()? {
                Operator::I32Const { .. } => {}
                call @ Operator::Call { function_index }
                    if matches!(self.module.slot(&call), Some(None))
                        && Some(function_index) != self.module.roles.log => {}
                Operator::Return => break,
                _ => return None,
            }
        }
        let Operator::End = operators.read().ok()? else { return None };
        let len = operators.original_position() - self.reader.original_position();
        Some(Exit { is_on_zero, body: self.reader.read_bytes(len as usize).ok()? })
    }

    /// Begins after the `local.set` of `index_local`, and ends after its last `local.get`.
    pub(super) fn index(&mut self, index_local: u32) -> Option<IndexCheck<'b>> {
        let Operator::LocalGet { local_index: base_local } = self.operator()? else { return None };
        let offset = self.constant()?;
        self.expect(|code| _ = code.i32_add())?;
        let Operator::LocalTee { local_index: result_local } = self.operator()? else {
            return None;
        };
        let lower = self.bound(Slot::Geq, index_local, result_local)?;
        self.expect(|code| _ = code.local_get(result_local))?;
        let upper = self.bound(Slot::Leq, index_local, result_local)?;
        self.expect(|code| _ = code.local_get(index_local))?;
        let bounds = [lower, upper];
        let check = IndexCheck { index_local, result_local, offset, base_local, bounds };
        (index_local != result_local).then_some(check)
    }

    fn bound(&mut self, comparison: Slot, index: u32, result: u32) -> Option<Bound<'b>> {
        let first = self.module.parts.imports;
        self.expect(|code| _ = code.local_get(index))?;
        let limit = self.constant()?;
        self.expect(|code| {
            code.call(first + comparison as u32).local_get(result);
            code.call(first + Slot::IsTrue as u32).i32_eqz().if_(BlockType::Empty);
        })?;
        let Exit { is_on_zero, body } = self.exit()?;
        // The writer leaves out the `i32.eqz`.
        Some(Bound { comparison, limit, exit: Exit { is_on_zero: !is_on_zero, body } })
    }

    fn operator(&mut self) -> Option<Operator<'b>> {
        let mut operators = OperatorsReader::new(self.reader.clone());
        let operator = operators.read().ok()?;
        self.reader = operators.get_binary_reader();
        Some(operator)
    }

    fn constant(&mut self) -> Option<u32> {
        let Operator::I32Const { value } = self.operator()? else { return None };
        Some(value.cast_unsigned())
    }

    fn expect(&mut self, write: impl FnOnce(&mut InstructionSink<'_>)) -> Option<()> {
        let mut expected = Vec::new();
        write(&mut InstructionSink::new(&mut expected));
        (self.reader.read_bytes(expected.len()).ok()? == expected).then_some(())
    }
}
