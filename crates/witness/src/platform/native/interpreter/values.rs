//! Follows WebAssembly's operand stack during a translation, and assigns registers.
//!
//! Most of circom's instructions compute addresses. They take no step here, because a value stays a
//! formula for as long as it can.

use super::steps::{Action, Operand, Step, ZERO};

/// Each change of a local searches the stack.
const DEPTH_MAX: usize = 1 << 10;

/// `register * factor + offset`. No two values share a register, unless that is a local or zero.
#[derive(Clone, Copy)]
struct Value {
    register: u8,
    factor: u32,
    offset: u32,
}

pub(super) struct Values {
    pub(super) steps: Vec<Step>,
    stack: Vec<Value>,
    /// So many values belong to outer blocks.
    pub(super) floor: usize,
    locals: u8,
    /// The set of the registers that are on the stack. It may have locals that no longer are.
    held: u64,
    /// The same when the current instruction began, with those that it has taken since.
    taken: u64,
    /// The last step that is the target of a jump.
    label: usize,
}

impl Values {
    pub(super) fn new(locals: u8) -> Self {
        Self { steps: Vec::new(), stack: Vec::new(), floor: 0, locals, held: 0, taken: 0, label: 0 }
    }

    #[inline]
    pub(super) fn begin_instruction(&mut self) -> Option<()> {
        self.taken = self.held;
        (self.stack.len() < DEPTH_MAX).then_some(())
    }

    pub(super) fn depth(&self) -> usize {
        self.stack.len()
    }

    #[inline]
    pub(super) fn local(&self, index: u32) -> Option<u8> {
        (index < self.locals.into()).then_some(index as u8)
    }

    pub(super) fn spare_register(&mut self) -> Option<u8> {
        let register = self.locals + (self.taken >> self.locals).trailing_ones() as u8;
        (register < ZERO).then(|| self.taken |= 1 << register).map(|()| register)
    }

    #[inline]
    pub(super) fn push(&mut self, Operand { register, offset }: Operand) {
        self.push_value(Value { register, factor: 1, offset });
    }

    #[inline]
    fn push_value(&mut self, value: Value) {
        self.held |= 1 << value.register;
        self.stack.push(value);
    }

    #[inline]
    fn pop_value(&mut self) -> Option<Value> {
        let value = (self.stack.len() > self.floor).then(|| self.stack.pop())??;
        self.held &= !(1 << value.register);
        Some(value)
    }

    #[inline]
    pub(super) fn pop(&mut self) -> Option<Operand> {
        let value = self.pop_value()?;
        self.operand(value)
    }

    /// Drops the values of the current block.
    pub(super) fn clear(&mut self) {
        while self.pop_value().is_some() {}
    }

    #[inline]
    fn operand(&mut self, value @ Value { register, factor, offset }: Value) -> Option<Operand> {
        match factor == 1 || register == ZERO {
            true => Some(Operand { register, offset }),
            false => self.sum(value, Operand::NONE),
        }
    }

    fn sum(&mut self, Value { register, factor, offset }: Value, b: Operand) -> Option<Operand> {
        let to = self.spare_register()?;
        let a = Operand::register(register);
        let (action, a) = match self.take_back(Action::Index, a) {
            Some(element) => (Action::Index, element),
            None => (Action::Linear, a),
        };
        let step =
            Step { action, to: Operand { register: to, offset: factor }, a, b: b.plus(offset) };
        self.steps.push(step);
        Some(Operand::register(to))
    }

    #[inline]
    pub(super) fn add(&mut self) -> Option<()> {
        let b = self.pop_value()?;
        let a = self.pop_value()?;
        if a.register == ZERO || b.register == ZERO {
            let other = if a.register == ZERO { b } else { a };
            self.push_value(Value { offset: a.offset.wrapping_add(b.offset), ..other });
        } else {
            let (scaled, other) = if b.factor == 1 { (a, b) } else { (b, a) };
            let sum = self.operand(other).and_then(|other| self.sum(scaled, other))?;
            self.push(sum);
        }
        Some(())
    }

    /// Takes one of the last two values, if it is a constant.
    #[inline]
    pub(super) fn take_constant(&mut self) -> Option<u32> {
        let [a, b] = self.stack.get_mut(self.floor..)?.last_chunk_mut()?;
        if b.register != ZERO {
            (a.register == ZERO).then(|| std::mem::swap(a, b))?;
        }
        Some(self.stack.pop()?.offset)
    }

    #[inline]
    pub(super) fn scale(&mut self, by: u32) -> Option<()> {
        let Value { factor, offset, .. } = self.stack.get_mut(self.floor..)?.last_mut()?;
        (*factor, *offset) = (factor.wrapping_mul(by), offset.wrapping_mul(by));
        Some(())
    }

    /// Writes a step, and pushes its result.
    pub(super) fn compute(&mut self, action: Action, n: u32, [a, b]: [Operand; 2]) -> Option<()> {
        let register = self.spare_register()?;
        self.steps.push(Step { action, to: Operand { register, offset: n }, a, b });
        self.push(Operand::register(register));
        Some(())
    }

    /// Pops a value into a register.
    pub(super) fn set(&mut self, register: u8) -> Option<()> {
        let a = self.pop()?;
        self.detach(|local| local == register)?;
        self.write_move(register, a);
        Some(())
    }

    fn write_move(&mut self, to: u8, a: Operand) {
        self.steps.push(Step {
            action: Action::Move,
            to: Operand::register(to),
            a,
            b: Operand::NONE,
        });
    }

    /// Copies the locals that may change while values on the stack still need them.
    pub(super) fn detach(&mut self, may_change: impl Fn(u8) -> bool) -> Option<()> {
        for index in self.floor..self.stack.len() {
            let old = self.stack[index].register;
            if old < self.locals && may_change(old) {
                let new = self.spare_register()?;
                self.write_move(new, Operand::register(old));
                self.stack[index].register = new;
                self.held |= 1 << new;
            }
        }
        Some(())
    }

    /// Makes the next step a target for jumps.
    pub(super) fn label(&mut self) -> u32 {
        self.label = self.steps.len();
        self.label as u32
    }

    /// The last step, unless a jump leads past it.
    pub(super) fn last(&mut self) -> Option<&mut Step> {
        self.steps[self.label..].last_mut()
    }

    /// Removes the last step if it has computed `result` from one operand, with an `n` of 1.
    /// Returns that operand, which the very next step must use.
    pub(super) fn take_back(&mut self, action: Action, result: Operand) -> Option<Operand> {
        let last = *self.last()?;
        let fits = (last.action, last.b) == (action, Operand::NONE)
            && result.offset == 0
            && last.to == result.plus(1);
        fits.then(|| self.steps.pop()).map(|_| last.a)
    }
}
