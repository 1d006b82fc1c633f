//! Runs steps. `None` means that the interpreter gives up, unless a [`Halt`] is noted.

use std::time::Instant;

use super::elements::{self, Element};
use super::memory::{Memory, PAGE};
use super::script::Script;
use super::steps::{Action, Operand, REGISTERS, Step, integer};
use super::translate::translate;
use crate::engine::{Export, Halt, Instance, Runtime};
use crate::rewrite::constants::Constants;
use crate::rewrite::slots::Slot;
use crate::stop::Signal;

/// So many nested calls fit on the thread's stack, here and in compiled code.
const DEPTH_MAX: u32 = 1000;
/// The clock and the signal are read after so many steps.
const SLICE: u64 = 1 << 16;

pub(crate) struct Machine<'a> {
    script: &'a Script,
    /// The module's memory, and zeros into which it can grow.
    capacity: &'a mut [u8],
    memory_len: usize,
    runtime: Runtime,
    depth: u32,
    /// The work so far, in steps with short numbers.
    pub(crate) work: u64,
    next_check: u64,
    work_max: u64,
    deadline: Instant,
    stop: Signal,
    halt: Option<Halt>,
}

struct Registers([u64; REGISTERS]);

impl Registers {
    #[inline(always)]
    fn word(&self, operand: Operand) -> u32 {
        (self.0[usize::from(operand.register) % REGISTERS] as u32).wrapping_add(operand.offset)
    }

    /// A value of 32 or 64 bits.
    #[inline(always)]
    fn any(&self, operand: Operand) -> u64 {
        let high = self.0[usize::from(operand.register) % REGISTERS] >> 32;
        high << 32 | u64::from(self.word(operand))
    }

    #[inline(always)]
    fn set(&mut self, to: Operand, value: impl Into<u64>) {
        self.0[usize::from(to.register) % REGISTERS] = value.into();
    }
}

impl<'a> Machine<'a> {
    /// `room` has at least [`Script::memory_bytes`] zeros.
    pub(crate) fn new(
        script: &'a Script,
        capacity: &'a mut [u8],
        runtime: Runtime,
        work_max: u64,
        deadline: Instant,
        stop: Signal,
    ) -> Self {
        for (address, bytes) in &script.data {
            capacity[*address..][..bytes.len()].copy_from_slice(&script.wasm[bytes.clone()]);
        }
        let memory_len = script.memory_bytes;
        let (depth, work, next_check, halt) = Default::default();
        Self {
            script,
            capacity,
            memory_len,
            runtime,
            depth,
            work,
            next_check,
            work_max,
            deadline,
            stop,
            halt,
        }
    }

    pub(crate) fn memory(&mut self) -> &mut [u8] {
        &mut self.capacity[..self.memory_len]
    }

    pub(crate) fn invoke(&mut self, function: u32, arguments: [u64; 3]) -> Option<u64> {
        let script = self.script;
        if let Some(import) = script.imports.get(function as usize) {
            // The reader of the log may have taken any time.
            self.next_check = 0;
            self.halt = Runtime::respond(self, *import, arguments[0] as u32).err();
            return self.halt.is_none().then_some(0);
        }
        let steps = &script.functions.get(function as usize)?.steps;
        let steps = steps.get_or_init(|| translate(script, function)).as_deref()?;
        let mut registers = Registers([0; REGISTERS]);
        registers.0[..3].copy_from_slice(&arguments);
        self.depth += 1;
        let result = (self.depth <= DEPTH_MAX).then(|| self.run(steps, &mut registers));
        self.depth -= 1;
        result?
    }

    fn run(&mut self, steps: &[Step], registers: &mut Registers) -> Option<u64> {
        let script = self.script;
        let mut next = 0;
        loop {
            if self.work >= self.next_check {
                if let Err(stopped) = self.stop.check() {
                    self.halt = Some(stopped.into());
                    return None;
                }
                (self.work < self.work_max && Instant::now() < self.deadline).then_some(())?;
                self.next_check = (self.work + SLICE).min(self.work_max);
            }
            next = self.run_simple(steps, next, registers)?;
            let Step { action, to, a, b } = *steps.get(next)?;
            let a = registers.any(a);
            let b = registers.any(b);
            let result = match action {
                Action::Return => return Some(a),
                Action::Call => self.invoke(to.offset, [a, b, 0])?,
                Action::CallIndirect => {
                    let function = *script.table.get(b as usize)?;
                    let fits = script.functions.get(function as usize)?.type_index == to.offset;
                    fits.then(|| self.invoke(function, [a, 0, 0]))??
                }
                Action::Grow => {
                    let len = (a as usize).checked_mul(PAGE)?.checked_add(self.memory_len)?;
                    self.capacity.get(..len)?;
                    (std::mem::replace(&mut self.memory_len, len) / PAGE) as u64
                }
                Action::Serve(slot) => Memory::new(self.memory(), script.field.regions)
                    .serve(slot, a as u32, b as u32, &script.field)?
                    .into(),
                _ => continue,
            };
            registers.set(to, result);
            next += 1;
        }
    }

    /// Runs until a check is due, or a step needs [`Self::run`]. Returns the next position.
    #[inline(never)]
    fn run_simple(&mut self, steps: &[Step], mut next: usize, r: &mut Registers) -> Option<usize> {
        let field = &self.script.field;
        let mut memory = Memory::new(&mut self.capacity[..self.memory_len], field.regions);
        let mut left = (self.next_check - self.work) as i64 - 1;
        while left >= 0 {
            let step = steps.get(next)?;
            let a = r.word(step.a);
            let n = step.to.offset;
            match step.action {
                Action::Operator(slot) => {
                    let indices = [r.word(step.to), a, r.word(step.b)];
                    left -= operate(slot, indices, &mut memory, field, &mut self.halt)? as i64;
                }
                Action::Copy => {
                    Element::read(memory.operand(a)?).write(memory.result(r.word(step.to))?)
                }
                Action::CopyArray => {
                    memory.copy(r.word(step.to), a, r.word(step.b))?;
                    left -= i64::from(r.word(step.b) / 4);
                }
                Action::Linear => r.set(step.to, a.wrapping_mul(n).wrapping_add(r.word(step.b))),
                Action::Index => {
                    let bytes = memory.operand(a)?;
                    let short = Element::read(bytes).short().map(i32::cast_unsigned);
                    let index = short.unwrap_or_else(|| Element::read(bytes).to_int(field));
                    r.set(step.to, index.wrapping_mul(n).wrapping_add(r.word(step.b)));
                }
                Action::IsTrue => r.set(step.to, Element::read(memory.operand(a)?).is_true()),
                Action::IsZero => r.set(step.to, r.any(step.a) == 0),
                Action::Move => r.set(step.to, r.any(step.a)),
                Action::Join => r.set(step.to, r.any(step.b) << 32 | u64::from(a)),
                Action::Integer(operation) => {
                    r.set(step.to, integer(operation, r.any(step.a), r.any(step.b))?)
                }
                Action::LoadGuarded => {
                    r.set(step.to, u32::from_le_bytes(*memory.word(a.checked_add(n)?)?))
                }
                Action::StoreGuarded => {
                    *memory.word(a.checked_add(n)?)? = r.word(step.b).to_le_bytes()
                }
                Action::Load(len) => r.set(step.to, memory.load(a.checked_add(n)?, len)?),
                Action::Store(len) => memory.store(a.checked_add(n)?, len, r.any(step.b))?,
                Action::JumpIfZero if r.any(step.a) != 0 => {}
                Action::JumpUnlessZero if r.any(step.a) == 0 => {}
                Action::JumpIfFalse if Element::read(memory.operand(a)?).is_true() => {}
                Action::JumpUnlessFalse if !Element::read(memory.operand(a)?).is_true() => {}
                Action::Jump
                | Action::JumpIfZero
                | Action::JumpUnlessZero
                | Action::JumpIfFalse
                | Action::JumpUnlessFalse => {
                    (next, left) = (n as usize, left - 1);
                    continue;
                }
                Action::Call
                | Action::CallIndirect
                | Action::Return
                | Action::Grow
                | Action::Serve(_) => break,
            }
            (next, left) = (next + 1, left - 1);
        }
        self.work = self.next_check.saturating_add_signed(-left);
        Some(next)
    }
}

/// Returns the work beyond that of one step.
#[inline(always)]
pub(crate) fn operate(
    slot: Slot,
    indices @ [to, a, b]: [u32; 3],
    memory: &mut Memory<'_>,
    field: &Constants,
    halt: &mut Option<Halt>,
) -> Option<u64> {
    // Apart from equality, circom's functions can fail if their result overwrites an operand.
    if (to == a || to == b) && slot != Slot::Eq {
        return None;
    }
    let a = Element::read(memory.operand(a)?).short();
    let b = Element::read(memory.operand(b)?).short();
    let result = memory.result(to)?;
    if let (Some(a), Some(b)) = (a, b)
        && let Some(short) = elements::operate_short(slot, a, b)
    {
        result[..8].copy_from_slice(&u64::from(short.cast_unsigned()).to_le_bytes());
        return Some(0);
    }
    operate_long(slot, indices, memory.bytes, field, halt)
}

/// The addresses have passed their guards.
#[inline(never)]
fn operate_long(
    slot: Slot,
    [to, a, b]: [u32; 3],
    memory: &mut [u8],
    field: &Constants,
    halt: &mut Option<Halt>,
) -> Option<u64> {
    let read = |address: u32| Some(Element::read(memory.get(address as usize..)?.first_chunk()?));
    let a = if slot == Slot::Pow && a == b { read(a)?.mistaken_base(field) } else { read(a)? };
    let b = read(b)?;
    let Some(result) = elements::operate(slot, a, b, field) else {
        *halt = Some(Halt::DivisionByZero(wasmtime::Trap::IntegerDivisionByZero.to_string()));
        return None;
    };
    result.write(memory.get_mut(to as usize..)?.first_chunk_mut()?);
    Some(elements::cost(slot, b))
}

impl Instance for Machine<'_> {
    fn can_call(&self, function: Export) -> bool {
        self.script.exports[function as usize].is_some()
    }

    fn call(&mut self, function: Export, mut arguments: [u32; 3]) -> Result<u32, Halt> {
        let (name, parameters, results) = Export::SIGNATURES[function as usize];
        let index = self.script.exports[function as usize].ok_or(Halt::NoFunction(name))?;
        arguments[parameters..].fill(0);
        let gave_up = || Halt::Trap { text: "the interpreter gave up".into(), address: None };
        match self.invoke(index, arguments.map(u64::from)) {
            Some(result) => Ok(if results == 0 { 0 } else { result as u32 }),
            None => Err(self.halt.take().unwrap_or_else(gave_up)),
        }
    }

    fn memory_len(&self) -> usize {
        self.memory_len
    }

    fn read(&self, address: usize, bytes: &mut [u8]) -> Option<()> {
        self.mapped_memory()
            .get(address..)?
            .get(..bytes.len())
            .map(|source| bytes.copy_from_slice(source))
    }

    fn write(&mut self, address: usize, bytes: &[u8]) -> Option<()> {
        self.memory()
            .get_mut(address..)?
            .get_mut(..bytes.len())
            .map(|target| target.copy_from_slice(bytes))
    }

    fn mapped_memory(&self) -> &[u8] {
        &self.capacity[..self.memory_len]
    }

    fn runtime(&mut self) -> &mut Runtime {
        &mut self.runtime
    }
}
