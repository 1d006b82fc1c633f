//! Recovers the expressions of a circuit from the stack code that circom makes of them.
//!
//! circom passes elements by their addresses. An operator gets the address of a temporary for its
//! result, and that address is pushed again for the one function that reads it.

use wasmparser::Operator;

use super::slots::Slot;

/// A number of 32 bits, usually an address. Its terms are evaluated in their order.
#[derive(Clone, PartialEq, Default)]
pub(super) struct Sum {
    /// Each with its factor.
    pub(super) terms: Vec<(Term, i32)>,
    pub(super) constant: i32,
}

#[derive(Clone, PartialEq)]
pub(super) enum Term {
    Local(u32),
    /// A number that is also kept in a local.
    Tee(u32, Sum),
    /// The number at an address and an offset.
    Load(Sum, u64),
    /// What [`Slot::ToInt`] or [`Slot::IsTrue`] says of an element.
    Answer(Slot, Sum),
    /// The address of an operator's result. It has the temporary's offset, and the operands.
    Operation(Slot, u32, Vec<Sum>),
}

impl From<Term> for Sum {
    fn from(term: Term) -> Self {
        Sum { terms: vec![(term, 1)], constant: 0 }
    }
}

impl Sum {
    /// The local and the offset, if this is so simple.
    pub(super) fn after_local(&self) -> Option<(u32, u32)> {
        match self.terms[..] {
            [(Term::Local(local), 1)] => Some((local, self.constant.try_into().ok()?)),
            _ => None,
        }
    }

    fn times(mut self, factor: i32) -> Self {
        self.terms.iter_mut().for_each(|(_, own)| *own = own.wrapping_mul(factor));
        Sum { constant: self.constant.wrapping_mul(factor), ..self }
    }
}

/// The top of the stack, for which no code is written yet.
#[derive(Default)]
pub(super) struct Pending(pub(super) Vec<Sum>);

impl Pending {
    /// Applies an instruction that only computes an address. Otherwise nothing changes.
    pub(super) fn compute(&mut self, operator: &Operator<'_>) -> Option<()> {
        let stack = &mut self.0;
        let result = match (operator, &stack[..]) {
            (Operator::I32Const { value }, _) => Sum { terms: Vec::new(), constant: *value },
            (Operator::LocalGet { local_index }, _) => Term::Local(*local_index).into(),
            (Operator::LocalTee { local_index }, _) => Term::Tee(*local_index, stack.pop()?).into(),
            (Operator::I32Load { memarg }, _) => Term::Load(stack.pop()?, memarg.offset).into(),
            (Operator::I32Add, [.., _, _]) => {
                let (mut right, left) = (stack.pop()?, stack.pop()?);
                left.terms.into_iter().rev().for_each(|term| right.terms.insert(0, term));
                Sum { constant: left.constant.wrapping_add(right.constant), ..right }
            }
            (Operator::I32Mul, [.., a, b]) if a.terms.is_empty() || b.terms.is_empty() => {
                let (b, a) = (stack.pop()?, stack.pop()?);
                if a.terms.is_empty() { b.times(a.constant) } else { a.times(b.constant) }
            }
            _ => return None,
        };
        stack.push(result);
        Some(())
    }

    /// Applies an operator, if it writes to this temporary. Otherwise nothing changes.
    pub(super) fn operate(&mut self, slot: Slot, temporary: (u32, u32)) -> Option<()> {
        let result = self.0.len().checked_sub(slot.operands()? + 1)?;
        (self.0[result].after_local()? == temporary).then(|| {
            let operands = self.0.split_off(result + 1);
            self.0[result] = Term::Operation(slot, temporary.1, operands).into();
        })
    }
}
