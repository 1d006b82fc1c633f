//! Computes a whole expression with numbers of 64 bits, if all of its operands are short.
//!
//! Counters, indices and bits nearly always are. The code checks that, and calls the field
//! functions if an operand is long or a result too large.

use wasm_encoder::{BlockType, Instruction, ValType};

use super::code::{Code, Place, Value, ZERO};
use super::functions::{ELEMENT, copy, short};
use super::slots::Slot;

/// The magnitude of a short element is at most 2 to this power.
const SHORT_BITS: u32 = 31;
/// The same for any number in a calculation.
const BITS_MAX: u32 = 62;

/// An expression whose addresses are computed.
pub(super) enum Tree {
    Element(Place),
    /// With its value, if that is short.
    Constant(Place, Option<i32>),
    /// With its temporary.
    Operation(Slot, Place, Vec<Tree>),
}

/// A signed number, whose magnitude is at most 2^bits.
#[derive(Clone, Copy)]
struct Integer {
    value: Value,
    bits: u32,
}

impl Tree {
    /// Writes the value to an element. `inline` spends code to save calls.
    pub(super) fn assign(&self, code: &mut Code<'_>, to: Place, inline: bool) {
        match self {
            Self::Constant(_, Some(value)) => {
                code.store(to, 0, Value::Constant(value.cast_unsigned().into()));
            }
            Self::Element(from) if inline => copy(code, to, *from, &ELEMENT),
            Self::Element(from) | Self::Constant(from, None) => {
                code.pass(&[to, *from]).call(Slot::Copy);
            }
            Self::Operation(..) if inline && self.can_be_short() => {
                let result = self.attempt(code, BlockType::Empty);
                let value = narrowed(code, result).value;
                let low = (value, Value::Constant(u32::MAX.into()));
                let element = code.with(low, &Instruction::I64And);
                code.store(to, 0, element);
                code.op().br(1).end();
                self.assign(code, to, false);
                code.op().end();
            }
            Self::Operation(slot, _, operands) => {
                let (slot, operands) = match (slot, &operands[..]) {
                    (
                        Slot::And,
                        [Self::Operation(Slot::Shr, _, of), Self::Constant(_, Some(1))],
                    ) => (Slot::Bit, of),
                    _ => (*slot, operands),
                };
                let places: Vec<Place> = operands.iter().map(|it| it.place(code, inline)).collect();
                code.push_place(to).pass(&places).call(slot);
            }
        }
    }

    /// Computes the value, and returns where it is.
    pub(super) fn place(&self, code: &mut Code<'_>, inline: bool) -> Place {
        match self {
            Self::Element(place) | Self::Constant(place, _) => *place,
            Self::Operation(_, temporary, _) => {
                self.assign(code, *temporary, inline);
                *temporary
            }
        }
    }

    /// Pushes what [`Slot::ToInt`] or [`Slot::IsTrue`] says of the value.
    pub(super) fn answer(&self, code: &mut Code<'_>, question: Slot, inline: bool) {
        if !inline || !self.can_be_short() {
            let place = self.place(code, inline);
            return code.push_place(place).call(question);
        }
        let result = self.attempt(code, BlockType::Result(ValType::I32));
        match question {
            Slot::ToInt => _ = code.push(result.value).op().i32_wrap_i64(),
            _ => _ = code.push(result.value).push(ZERO).op().i64_ne(),
        }
        code.op().br(1).end();
        self.answer(code, question, false);
        code.op().end();
    }

    /// The number of operators and operands.
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Operation(.., operands) => 1 + operands.iter().map(Self::size).sum::<usize>(),
            _ => 1,
        }
    }

    fn can_be_short(&self) -> bool {
        match self {
            Self::Element(_) => true,
            Self::Constant(_, value) => value.is_some(),
            Self::Operation(Slot::Div | Slot::Inv | Slot::Pow | Slot::Not, ..) => false,
            Self::Operation(.., operands) => operands.iter().all(Self::can_be_short),
        }
    }

    /// Opens two blocks, and computes the value. The code leaves the inner block if it cannot.
    fn attempt(&self, code: &mut Code<'_>, outer: BlockType) -> Integer {
        code.op().block(outer).block(BlockType::Empty);
        let mut words = Vec::new();
        self.load(code, &mut words);
        leave_if_negative(code, &words);
        self.compute(code, &mut &words[..])
    }

    /// Loads the first word of each element.
    fn load(&self, code: &mut Code<'_>, words: &mut Vec<Value>) {
        match self {
            Self::Element(place) => words.push(code.load(*place, 0)),
            Self::Constant(..) => {}
            Self::Operation(.., operands) => operands.iter().for_each(|it| it.load(code, words)),
        }
    }

    fn compute(&self, code: &mut Code<'_>, words: &mut &[Value]) -> Integer {
        match self {
            Self::Element(_) => {
                let value = short(code, words[0]);
                *words = &words[1..];
                Integer { value, bits: SHORT_BITS }
            }
            Self::Constant(_, value) => constant(value.unwrap_or_default()),
            Self::Operation(slot, _, operands) => {
                // An operator with one operand has a zero on its left.
                let next = |[_, left]: [Integer; 2], it: &Self| [left, it.compute(code, words)];
                let operands = operands.iter().fold([constant(0); 2], next);
                operate(code, *slot, operands)
            }
        }
    }
}

fn constant(value: i32) -> Integer {
    let bits = value.unsigned_abs().next_power_of_two().ilog2();
    Integer { value: Value::Constant(i64::from(value).cast_unsigned()), bits }
}

fn operate(code: &mut Code<'_>, slot: Slot, [a, b]: [Integer; 2]) -> Integer {
    let wider = a.bits.max(b.bits) + 1;
    let (instruction, bits) = match slot {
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
    if bits > BITS_MAX {
        let operands = [a, b].map(|it| narrowed(code, it));
        return operate(code, slot, operands);
    }
    // Other operators see a negative number as one next to the prime. A division by zero ends the
    // module, as in the field functions.
    match slot {
        Slot::Add | Slot::Sub | Slot::Neg | Slot::Mul => {}
        Slot::Shl | Slot::Shr => {
            let most = Value::Constant(if slot == Slot::Shl { SHORT_BITS.into() } else { 63 });
            let room = code.with((most, b.value), &Instruction::I64Sub);
            leave_if_negative(code, &[a.value, b.value, room]);
        }
        _ => leave_if_negative(code, &[a.value, b.value]),
    }
    Integer { value: code.with((a.value, b.value), &instruction), bits }
}

/// The operators whose result is 0 or 1.
fn decide(code: &mut Code<'_>, slot: Slot, a: Value, b: Value) -> Value {
    for operand in [a, b] {
        code.push(operand);
        if matches!(slot, Slot::LogicalAnd | Slot::LogicalOr) {
            code.push(ZERO).op().i64_ne();
        }
    }
    code.instruction(&match slot {
        Slot::LogicalAnd => Instruction::I32And,
        Slot::LogicalOr => Instruction::I32Or,
        Slot::Neq => Instruction::I64Ne,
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

/// Leaves the block unless the number is short.
fn narrowed(code: &mut Code<'_>, number: Integer) -> Integer {
    if number.bits >= SHORT_BITS {
        let low = short(code, number.value);
        code.push(low).push(number.value).op().i64_ne().br_if(0);
    }
    Integer { bits: number.bits.min(SHORT_BITS), ..number }
}

fn leave_if_negative(code: &mut Code<'_>, values: &[Value]) {
    if !values.is_empty() {
        let all = code.any(values);
        code.push(all).push(ZERO).op().i64_lt_s().br_if(0);
    }
}
