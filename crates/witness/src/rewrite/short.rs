//! Computes a batch of operators with numbers of 64 bits, if all of its values are short.
//!
//! Counters, indices and bits nearly always are. The code checks that, and calls the field
//! functions if an operand is long or a result too large. Both ways store every temporary, because
//! a circuit can read one later, through a short result or a variable without a first value.

use wasm_encoder::{BlockType, ValType};

use super::code::{Code, Instruction, Location, Value, ZERO};
use super::functions::{ELEMENT, copy, short};
use super::slots::Slot;

/// The magnitude of a short element is at most 2 to this power.
const SHORT_BITS: u32 = 31;

#[derive(Clone, Copy)]
pub(super) enum Operand {
    Element(Location),
    /// Its address, and its value if that is short.
    Constant(u32, Option<i32>),
}

/// The call of a field function.
pub(super) struct Step {
    pub(super) slot: Slot,
    /// Without this, the step pushes its answer.
    pub(super) to: Option<Location>,
    pub(super) operands: Vec<Operand>,
}

/// A signed number, whose magnitude is at most 2^bits.
#[derive(Clone, Copy)]
struct Integer {
    value: Value,
    bits: u32,
}

impl Operand {
    pub(super) const fn location(self) -> Location {
        match self {
            Self::Element(location) => location,
            Self::Constant(address, _) => Location::Fixed(address),
        }
    }

    pub(super) const fn can_be_short(self) -> bool {
        !matches!(self, Self::Constant(_, None))
    }
}

impl Step {
    pub(super) fn call(&self, code: &mut Code<'_>) {
        if let (Slot::Copy, Some(to), [Operand::Constant(_, Some(value))]) =
            (self.slot, self.to, &self.operands[..])
        {
            return code.store(to, 0, Value::Constant(value.cast_unsigned().into()));
        }
        code.pass(self.to.as_slice());
        self.operands.iter().for_each(|operand| _ = code.push_location(operand.location()));
        code.call(self.slot);
    }

    fn can_be_short(&self) -> bool {
        !matches!(self.slot, Slot::Div | Slot::Inv | Slot::Pow | Slot::Not)
            && self.operands.iter().all(|operand| operand.can_be_short())
    }
}

/// Spends code to save calls. All steps but the last write to temporaries. An operand is the
/// result of an earlier step only if it names the same place.
pub(super) fn inline(code: &mut Code<'_>, steps: &[Step]) {
    match steps {
        [step @ Step { slot: Slot::Copy, to: Some(to), operands }] => match operands[..] {
            [Operand::Element(from)] => copy(code, *to, from, &ELEMENT),
            _ => step.call(code),
        },
        [.., last] if steps.iter().all(Step::can_be_short) => {
            let outer = last.to.map_or(BlockType::Result(ValType::I32), |_| BlockType::Empty);
            code.op().block(outer).block(BlockType::Empty);
            attempt(code, steps);
            code.op().br(1).end();
            steps.iter().for_each(|step| step.call(code));
            code.op().end();
        }
        _ => steps.iter().for_each(|step| step.call(code)),
    }
}

/// The code leaves its block if a value is not short, and has then stored nothing.
fn attempt(code: &mut Code<'_>, steps: &[Step]) {
    let mut known = Vec::new();
    let mut words = Vec::new();
    for (position, step) in steps.iter().enumerate() {
        for operand in &step.operands {
            if let Operand::Element(location) = *operand
                && steps[..position].iter().all(|earlier| earlier.to != Some(location))
            {
                let word = code.load(location, 0);
                known
                    .push((Some(location), Integer { value: short(code, word), bits: SHORT_BITS }));
                words.push(word);
            }
        }
    }
    leave_if_negative(code, &words);
    for step in steps {
        let operands = step.operands.iter().filter_map(|operand| match *operand {
            Operand::Element(location) => {
                Some(known.iter().rfind(|entry| entry.0 == Some(location))?.1)
            }
            Operand::Constant(_, value) => value.map(constant),
        });
        // An operator with one operand has a zero on its left.
        let operands = operands.fold([constant(0); 2], |[_, left], right| [left, right]);
        known.push((step.to, operate(code, step.slot, operands)));
    }
    let mut results = &known[words.len()..];
    while let [(to, result), later @ ..] = results {
        match to {
            Some(_) if later.iter().any(|result| result.0 == *to) => {}
            Some(to) => {
                let low = (result.value, Value::Constant(u32::MAX.into()));
                let element = code.with(low, Instruction::I64And);
                code.store(*to, 0, element);
            }
            None => _ = code.push(result.value).op().i32_wrap_i64(),
        }
        results = later;
    }
}

fn constant(value: i32) -> Integer {
    let bits = value.unsigned_abs().next_power_of_two().ilog2();
    Integer { value: Value::Constant(i64::from(value).cast_unsigned()), bits }
}

/// The operands and the result are short.
fn operate(code: &mut Code<'_>, slot: Slot, [a, b]: [Integer; 2]) -> Integer {
    let wider = a.bits.max(b.bits) + 1;
    let (instruction, bits) = match slot {
        Slot::Copy | Slot::ToInt => return b,
        Slot::Add => (Instruction::I64Add, wider),
        Slot::Sub | Slot::Neg => (Instruction::I64Sub, wider),
        Slot::Mul => (Instruction::I64Mul, a.bits + b.bits),
        Slot::And => (Instruction::I64And, a.bits.min(b.bits)),
        Slot::Or => (Instruction::I64Or, wider),
        Slot::Xor => (Instruction::I64Xor, wider),
        Slot::Shl => (Instruction::I64Shl, a.bits + SHORT_BITS),
        Slot::Shr => (Instruction::I64ShrU, a.bits),
        Slot::IntDiv => (Instruction::I64DivU, a.bits),
        Slot::Mod => (Instruction::I64RemU, b.bits),
        _ => return Integer { value: decide(code, slot, a.value, b.value), bits: 0 },
    };
    // Other operators see a negative number as one next to the prime. A division by zero ends the
    // module, as in the field functions.
    match slot {
        Slot::Add | Slot::Sub | Slot::Neg | Slot::Mul => {}
        Slot::Shl | Slot::Shr => {
            let most = Value::Constant(if slot == Slot::Shl { SHORT_BITS.into() } else { 63 });
            let capacity = code.with((most, b.value), Instruction::I64Sub);
            leave_if_negative(code, &[a.value, b.value, capacity]);
        }
        _ => leave_if_negative(code, &[a.value, b.value]),
    }
    let result = Integer { value: code.with((a.value, b.value), instruction), bits };
    let can_grow = matches!(slot, Slot::Add | Slot::Sub | Slot::Neg | Slot::Mul | Slot::Shl);
    if can_grow && bits >= SHORT_BITS {
        let low = short(code, result.value);
        code.push(low).push(result.value).op().i64_ne().br_if(0);
    }
    Integer { bits: bits.min(SHORT_BITS), ..result }
}

/// The operators whose result is 0 or 1.
fn decide(code: &mut Code<'_>, slot: Slot, a: Value, b: Value) -> Value {
    for operand in [a, b] {
        code.push(operand);
        if matches!(slot, Slot::LogicalAnd | Slot::LogicalOr) {
            code.push(ZERO).op().i64_ne();
        }
    }
    code.instruction(match slot {
        Slot::LogicalAnd => Instruction::I32And,
        Slot::LogicalOr => Instruction::I32Or,
        Slot::Neq | Slot::IsTrue => Instruction::I64Ne,
        Slot::Gt => Instruction::I64GtS,
        Slot::Geq => Instruction::I64GeS,
        Slot::Lt => Instruction::I64LtS,
        Slot::Leq => Instruction::I64LeS,
        // `LogicalNot` compares with the zero on its left.
        _ => Instruction::I64Eq,
    });
    code.op().i64_extend_i32_u();
    code.pop()
}

fn leave_if_negative(code: &mut Code<'_>, values: &[Value]) {
    if !values.is_empty() {
        let all = code.any(values);
        code.push(all).push(ZERO).op().i64_lt_s().br_if(0);
    }
}
