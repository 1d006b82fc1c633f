//! Follows the addresses that circom's code computes on the operand stack.

use wasmparser::Operator;

use crate::rewrite::code::{Code, Location, after};
use crate::rewrite::guards;
use crate::rewrite::patterns::{Frame, STACK_POINTER};

/// Where an address is meant to point. This only selects its guard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Region {
    Unknown,
    Signals,
    Frame,
}

/// A number of 32 bits. Its local keeps its value until the statement ends.
#[derive(Clone, Copy)]
pub(super) struct Address {
    pub(super) location: Location,
    pub(super) region: Region,
}

#[derive(Default)]
pub(super) struct Addresses {
    /// The top of the operand stack, which the new code has not pushed.
    pub(super) stack: Vec<Address>,
    /// The set of the locals that point to signals.
    of_signals: u128,
}

impl Addresses {
    pub(super) fn pop(&mut self, code: &mut Code<'_>) -> Address {
        self.stack.pop().unwrap_or_else(|| Address::pop(code, Region::Unknown))
    }

    /// Applies an instruction that cannot access an element. For any other, nothing changes.
    pub(super) fn apply(
        &mut self,
        code: &mut Code<'_>,
        frame: Option<Frame>,
        operator: &Operator<'_>,
    ) -> Option<()> {
        let is_fixed =
            |local| frame.is_some_and(|own| [own.variables, own.temporaries].contains(&local));
        let result = match *operator {
            Operator::I32Const { value } => Address {
                location: Location::Fixed(value.cast_unsigned()),
                region: Region::Unknown,
            },
            Operator::LocalGet { local_index: local } if is_fixed(local) => {
                Address { location: Location::After(local, 0), region: Region::Frame }
            }
            Operator::LocalGet { local_index: local } => {
                code.op().local_get(local);
                let is_signal = self.of_signals >> local & 1 == 1;
                Address::pop(code, if is_signal { Region::Signals } else { Region::Unknown })
            }
            Operator::LocalTee { local_index: local } if !is_fixed(local) => self.set(code, local),
            Operator::LocalSet { local_index: local } if !is_fixed(local) => {
                self.set(code, local);
                return Some(());
            }
            Operator::I32Add => self.pop(code).plus(self.pop(code), code),
            Operator::I32Mul => self.pop(code).times(self.pop(code), code),
            Operator::I32GeU => self.pop(code).is_at_most(self.pop(code), code),
            Operator::I32Load { memarg } => {
                let from = self.pop(code).location;
                guards::push_word(code, from, memarg.offset as u32);
                code.op().i32_load(after(memarg.offset));
                let is_stack = from == Location::Fixed(STACK_POINTER);
                Address::pop(code, if is_stack { Region::Unknown } else { Region::Signals })
            }
            Operator::I32Store { memarg } => {
                let word = self.pop(code).location;
                let to = self.pop(code).location;
                guards::push_word(code, to, memarg.offset as u32);
                code.push_location(word).op().i32_store(after(memarg.offset));
                return Some(());
            }
            _ => return None,
        };
        self.stack.push(result);
        Some(())
    }

    fn set(&mut self, code: &mut Code<'_>, local: u32) -> Address {
        let address = self.pop(code);
        code.push_location(address.location).op().local_set(local);
        self.of_signals &= !(1 << local);
        self.of_signals |= u128::from(address.region == Region::Signals) << local;
        address
    }
}

impl Address {
    /// Takes the number that the new code has pushed.
    pub(super) fn pop(code: &mut Code<'_>, region: Region) -> Self {
        Self { location: Location::After(code.pop_word(), 0), region }
    }

    fn plus(self, other: Self, code: &mut Code<'_>) -> Self {
        use Location::{After, Fixed};
        let region = self.region.max(other.region);
        let location = match [self.location, other.location] {
            [Fixed(a), Fixed(b)] => Fixed(a.wrapping_add(b)),
            [After(local, a), Fixed(b)] | [Fixed(a), After(local, b)] => {
                After(local, a.wrapping_add(b))
            }
            both => {
                code.pass(&both).op().i32_add();
                return Self::pop(code, region);
            }
        };
        Self { location, region }
    }

    fn is_at_most(self, other: Self, code: &mut Code<'_>) -> Self {
        if let [Location::Fixed(a), Location::Fixed(b)] = [self.location, other.location] {
            return Self { location: Location::Fixed((a <= b).into()), region: Region::Unknown };
        }
        code.pass(&[self.location, other.location]).op().i32_le_u();
        Self::pop(code, Region::Unknown)
    }

    fn times(self, other: Self, code: &mut Code<'_>) -> Self {
        match [self.location, other.location] {
            [Location::Fixed(a), Location::Fixed(b)] => {
                Self { location: Location::Fixed(a.wrapping_mul(b)), ..self }
            }
            [Location::Fixed(1), location] | [location, Location::Fixed(1)] => {
                Self { location, ..self }
            }
            both => {
                code.pass(&both).op().i32_mul();
                Self::pop(code, Region::Unknown)
            }
        }
    }
}
