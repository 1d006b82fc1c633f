//! Translates one function of a valid module into steps.
//!
//! This reads opcodes itself, because building wasmparser's operators would take longer than the
//! rest of a small circuit's run. `None` always means code that circom does not write.

use wasmparser::{BinaryReader, FuncType};

use super::script::Script;
use super::steps::opcode::*;
use super::steps::{Action, Operand, Step, ZERO, integer};
use super::values::Values;
use crate::rewrite::patterns::{ELEMENT_BYTES, STACK_POINTER, copy_loop};
use crate::rewrite::slots::{COUNT, Slot};

/// The types of blocks.
const WITHOUT_RESULT: u8 = 0x40;
const WITH_I32: u8 = 0x7f;

struct Translator<'a> {
    script: &'a Script,
    reader: BinaryReader<'a>,
    /// Whether this is the circuit's code, which needs guards.
    is_circuit: bool,
    values: Values,
    blocks: Vec<Block>,
}

#[derive(Default)]
struct Block {
    /// Only a loop has this.
    start: Option<u32>,
    /// The jumps to its end, and the one to its `else`.
    exits: Vec<usize>,
    otherwise: Option<usize>,
    result: Option<u8>,
    outer_floor: usize,
}

pub(super) fn translate(script: &Script, function: u32) -> Option<Box<[Step]>> {
    function.checked_sub(script.imports.len() as u32 + COUNT)?;
    let body = script.body(function)?;
    let mut locals = script.type_of(function)?.params().len();
    for group in body.get_locals_reader().ok()? {
        locals = locals.checked_add(group.ok()?.0 as usize)?;
    }
    let mut translator = Translator {
        script,
        reader: body.get_operators_reader().ok()?.get_binary_reader(),
        is_circuit: function >= script.roles.first_of_circuit,
        values: (locals < ZERO.into()).then(|| Values::new(locals as u8))?,
        blocks: Vec::new(),
    };
    while !translator.reader.eof() {
        translator.instruction()?;
    }
    Some(translator.values.steps.into())
}

impl Translator<'_> {
    #[inline]
    fn instruction(&mut self) -> Option<()> {
        let Self { reader, values, .. } = self;
        values.begin_instruction()?;
        match reader.read_u8().ok()? {
            I32_CONST => values.push(Operand::constant(reader.read_var_i32().ok()? as u32)),
            LOCAL_GET => values.push(Operand::register(values.local(reader.read_var_u32().ok()?)?)),
            I32_ADD => values.add()?,
            I32_MUL if let Some(factor) = values.take_constant() => values.scale(factor)?,
            CALL => self.call()?,
            opcode => self.rare_instruction(opcode)?,
        }
        Some(())
    }

    #[inline(never)]
    fn rare_instruction(&mut self, opcode: u8) -> Option<()> {
        let Self { reader, values, .. } = self;
        match opcode {
            LOCAL_SET | LOCAL_TEE => {
                let local = values.local(reader.read_var_u32().ok()?)?;
                values.set(local)?;
                (opcode == LOCAL_TEE).then(|| values.push(Operand::register(local)));
                Some(())
            }
            I32_SUB => values.scale(u32::MAX).and_then(|()| values.add()),
            I64_CONST => {
                let number = reader.read_var_i64().ok()?;
                let halves = [number, number >> 32].map(|half| Operand::constant(half as u32));
                values.compute(Action::Join, 0, halves)
            }
            I32_WRAP_I64 | I64_EXTEND_I32_U => self.apply(Action::Join, 0, 1, true),
            I32_EQZ | I64_EQZ => self.apply(Action::IsZero, 1, 1, true),
            DROP => values.pop().map(drop),
            I32_LOAD | I32_STORE => self.access(4, opcode == I32_LOAD),
            I64_LOAD | I64_STORE => self.access(8, opcode == I64_LOAD),
            I32_LOAD8_U | I32_STORE8 => self.access(1, opcode == I32_LOAD8_U),
            MEMORY_SIZE | MEMORY_GROW => {
                reader.read_var_u32().ok()?;
                self.apply(Action::Grow, 0, (opcode == MEMORY_GROW).into(), true)
            }
            CALL_INDIRECT => {
                let index = reader.read_var_u32().ok()?;
                let _table = reader.read_var_u32().ok()?;
                let callee = self.script.types.get(index as usize);
                let callee = callee.filter(|signature| signature.params().len() == 1)?;
                self.apply(Action::CallIndirect, index, 2, has_result(callee))
            }
            BLOCK | LOOP | IF => self.open(opcode),
            ELSE | END if !self.blocks.is_empty() => self.close(opcode),
            BR | BR_IF => self.branch(opcode),
            RETURN | END => {
                // The caller of a function without a result ignores this value.
                let count = (values.depth() > values.floor).into();
                self.apply(Action::Return, 0, count, false).map(|()| self.values.clear())
            }
            _ => {
                integer(opcode, 1, 1).and_then(|_| self.apply(Action::Integer(opcode), 0, 2, true))
            }
        }
    }

    #[inline]
    fn operands(&mut self, count: usize) -> Option<[Operand; 2]> {
        let mut operands = [Operand::NONE; 2];
        for operand in operands.get_mut(..count)?.iter_mut().rev() {
            *operand = self.values.pop()?;
        }
        Some(operands)
    }

    /// Writes a step that takes `count` values from the stack.
    fn apply(&mut self, action: Action, n: u32, count: usize, has_result: bool) -> Option<()> {
        let operands = self.operands(count)?;
        self.values.compute(action, n, operands)?;
        if has_result { Some(()) } else { self.values.pop().map(drop) }
    }

    fn access(&mut self, bytes: u8, is_load: bool) -> Option<()> {
        let _alignment = self.reader.read_var_u32();
        let offset = self.reader.read_var_u32().ok()?;
        let action = if is_load { Action::Load(bytes) } else { Action::Store(bytes) };
        self.apply(action, offset, if is_load { 1 } else { 2 }, is_load)?;
        let step = self.values.last()?;
        if self.is_circuit && (step.a, offset, bytes) != (Operand::constant(STACK_POINTER), 0, 4) {
            let guarded = if is_load { Action::LoadGuarded } else { Action::StoreGuarded };
            step.action = (bytes == 4).then_some(guarded)?;
        }
        Some(())
    }

    #[inline]
    fn call(&mut self) -> Option<()> {
        let function = self.reader.read_var_u32().ok()?;
        let action = match function.wrapping_sub(self.script.imports.len() as u32) {
            index if index == Slot::Copy as u32 && self.is_circuit => {
                return self.assignments(function);
            }
            index @ ..COUNT if self.is_circuit => return self.operate(Slot::called_at(index)?),
            index @ ..COUNT => Action::Serve(Slot::called_at(index)?),
            _ => Action::Call,
        };
        if self.is_circuit && Some(function) == self.script.roles.log {
            // This step only guards the element.
            self.apply(Action::IsTrue, 0, 1, false)?;
            let element = self.values.last()?.a;
            self.values.push(element);
        }
        let callee = self.script.type_of(function)?;
        self.apply(action, function, callee.params().len(), has_result(callee))
    }

    fn operate(&mut self, slot: Slot) -> Option<()> {
        let [a, b] = match slot {
            Slot::ToInt => return self.apply(Action::Index, 1, 1, true),
            Slot::IsTrue => return self.apply(Action::IsTrue, 1, 1, true),
            _ if slot.operands()? == 1 => [self.values.pop()?; 2],
            _ => self.operands(2)?,
        };
        let to = self.values.pop()?;
        self.values.steps.push(Step { action: Action::Operator(slot), to, a, b });
        Some(())
    }

    /// Also takes the assignments of constants that follow, which are most of Poseidon's code.
    fn assignments(&mut self, copy: u32) -> Option<()> {
        let from = self.values.pop()?;
        let to = self.values.pop()?;
        self.assign(to, from);
        let mut rest = self.reader.clone();
        while let Some([local, index, constant]) = constant_assignment(&mut rest, copy) {
            let variables = Operand::register(self.values.local(local)?);
            self.assign(
                variables.plus(index.wrapping_mul(ELEMENT_BYTES)),
                Operand::constant(constant),
            );
            self.reader = rest.clone();
        }
        Some(())
    }

    /// Joins the copies of consecutive elements.
    #[inline]
    fn assign(&mut self, to: Operand, a: Operand) {
        let is_continued = |last: &Step| {
            let bytes = last.b.offset.wrapping_mul(ELEMENT_BYTES);
            matches!((last.action, last.b.register), (Action::Copy | Action::CopyArray, ZERO))
                && (last.to.plus(bytes), last.a.plus(bytes)) == (to, a)
        };
        match self.values.last().filter(|last| is_continued(last)) {
            Some(last) => (last.action, last.b) = (Action::CopyArray, last.b.plus(1)),
            None => self.values.steps.push(Step {
                action: Action::Copy,
                to,
                a,
                b: Operand::constant(1),
            }),
        }
    }

    fn open(&mut self, opcode: u8) -> Option<()> {
        let kind =
            self.reader.read_u8().ok().filter(|kind| [WITHOUT_RESULT, WITH_I32].contains(kind))?;
        let mut block = Block { outer_floor: self.values.floor, ..Block::default() };
        let [condition, _] = self.operands((opcode == IF).into())?;
        self.values.detach(|_| true)?;
        let copy = self.script.imports.len() as u32 + Slot::Copy as u32;
        match opcode {
            IF => block.otherwise = Some(self.jump(condition, true)),
            LOOP => block.start = Some(self.values.label()),
            _ if let Some(locals) = copy_loop(self.reader.clone(), copy) => {
                self.copy_array(locals)?
            }
            _ => {}
        }
        if kind == WITH_I32 {
            let register = *block.result.insert(self.values.spare_register()?);
            self.values.push(Operand::register(register));
        }
        self.values.floor = self.values.depth();
        self.blocks.push(block);
        Some(())
    }

    /// Does all the work of the loop that follows, which then ends at once.
    fn copy_array(&mut self, locals: [u32; 3]) -> Option<()> {
        let [to, from, count] = locals.map(|local| self.values.local(local).map(Operand::register));
        let to = to?;
        let from = from?;
        let count = count?;
        let advance =
            |b: Operand| Step { action: Action::Linear, to: b.plus(ELEMENT_BYTES), a: count, b };
        self.values.steps.extend([
            Step { action: Action::CopyArray, to, a: from, b: count },
            advance(to),
            advance(from),
            Step { action: Action::Move, to: count, a: Operand::NONE, b: Operand::NONE },
        ]);
        (to != from && to != count && from != count).then_some(())
    }

    fn close(&mut self, opcode: u8) -> Option<()> {
        let mut block = self.blocks.pop()?;
        if self.values.depth() > self.values.floor {
            self.values.set(block.result?)?;
        }
        let mut jumps = Vec::from_iter(block.otherwise.take());
        if opcode == ELSE {
            block.exits.push(self.jump(Operand::NONE, true));
            self.blocks.push(block);
        } else {
            jumps.extend(block.exits);
            self.values.floor = block.outer_floor;
        }
        let label = self.values.label();
        jumps.into_iter().for_each(|jump| self.values.steps[jump].to.offset = label);
        Some(())
    }

    fn branch(&mut self, opcode: u8) -> Option<()> {
        let depth = self.reader.read_var_u32().ok()? as usize;
        let [condition, _] = self.operands((opcode == BR_IF).into())?;
        let jump = self.jump(condition, opcode == BR);
        let block =
            self.blocks.iter_mut().nth_back(depth).filter(|block| block.result.is_none())?;
        match block.start {
            Some(start) => self.values.steps[jump].to.offset = start,
            None => block.exits.push(jump),
        }
        if opcode == BR {
            self.values.clear();
        }
        Some(())
    }

    /// Writes a jump without its target, and returns its position.
    fn jump(&mut self, mut condition: Operand, mut if_zero: bool) -> usize {
        if let Some(inner) = self.values.take_back(Action::IsZero, condition) {
            (condition, if_zero) = (inner, !if_zero);
        }
        let (action, a) = match (self.values.take_back(Action::IsTrue, condition), if_zero) {
            (Some(element), true) => (Action::JumpIfFalse, element),
            (Some(element), false) => (Action::JumpUnlessFalse, element),
            (None, true) if condition == Operand::NONE => (Action::Jump, condition),
            (None, true) => (Action::JumpIfZero, condition),
            (None, false) => (Action::JumpUnlessZero, condition),
        };
        self.values.steps.push(Step { action, to: Operand::NONE, a, b: Operand::NONE });
        self.values.steps.len() - 1
    }
}

/// Reads `variables[index] = constant`. Returns the local, the index and the constant's address.
#[inline]
fn constant_assignment(reader: &mut BinaryReader<'_>, copy: u32) -> Option<[u32; 3]> {
    let I32_CONST = reader.read_u8().ok()? else { return None };
    let index = reader.read_var_i32().ok()?;
    let [I32_CONST, 40, I32_MUL, LOCAL_GET, local @ ..0x80, I32_ADD, I32_CONST] =
        *reader.read_bytes(7).ok()?
    else {
        return None;
    };
    let constant = reader.read_var_i32().ok()?;
    (reader.read_u8().ok()? == CALL && reader.read_var_u32().ok()? == copy).then_some([
        local.into(),
        index as u32,
        constant as u32,
    ])
}

fn has_result(function: &FuncType) -> bool {
    !function.results().is_empty()
}
