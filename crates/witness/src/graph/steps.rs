//! Turns the nodes of a graph into steps over a few places in memory, and runs them.
//!
//! The first places are the wires, so the witness is never copied. The other nodes share the rest:
//! a place is free again after the last use of its value.
//!
//! circom's generators fail on `\` or `%` by zero. A graph also computes the branches that are not
//! taken, so it marks such a result, and fails only if the mark reaches a wire.

use std::array::from_fn;
use std::slice::from_ref;

use zeroize::Zeroizing;

use super::operators::{Operator, multiply, reduced};
use crate::GeneratorError;
use crate::numbers::{Number, ONE, ZERO, add, product};
use crate::rewrite::constants::Constants;

/// The place of a node that no wire depends on.
const UNUSED: u32 = u32::MAX;
/// How many steps run between two looks at the clock. The slowest ones take half a second together.
const STEPS_PER_LOOK: usize = 1 << 13;

/// Before [`Steps::new`], the operands are nodes instead of places.
#[derive(Clone, Copy)]
pub(super) struct Step {
    operator: Operator,
    operands: [u32; 3],
    result: u32,
}

impl Step {
    /// Whether the result depends on an integer division by zero. `marks` tells that of each place.
    fn is_marked(&self, indices: &[[u8; 32]], marks: &[bool]) -> bool {
        let [a, b, c] = self.operands.map(|index| index as usize);
        match self.operator {
            Operator::Select => marks[a] || marks[if indices[a] == [0; 32] { c } else { b }],
            Operator::Quotient | Operator::Remainder if indices[b] == [0; 32] => true,
            operator => [a, b][..operator.arity()].iter().any(|index| marks[*index]),
        }
    }
}

/// The nodes that were read so far.
#[derive(Default)]
pub(super) struct Nodes {
    steps: Vec<Step>,
    /// In Montgomery form.
    constants: Vec<Number>,
}

impl Nodes {
    /// The memory for each node while a graph loads.
    pub(super) const BYTES_EACH: u64 = (size_of::<Step>() + size_of::<u32>()) as u64;
    /// What a constant takes besides. While their list doubles, the old one is there, too.
    pub(super) const BYTES_PER_CONSTANT: u64 = 3 * size_of::<Number>() as u64;

    pub(super) fn with_capacity(count: usize) -> Self {
        Self { steps: Vec::with_capacity(count), constants: Vec::new() }
    }

    /// The operands are earlier nodes, or the number of an input value.
    pub(super) fn push(&mut self, operator: Operator, operands: [u32; 3]) {
        let constant = |node: u32| {
            let step = self.steps.get(node as usize)?;
            (step.operator == Operator::Constant).then_some(step.operands[0])
        };
        let [a, b, _] = operands;
        let scaled =
            |value: u32, factor: u32| Some((Operator::Scale, [value, constant(factor)?, 0]));
        let special = (operator == Operator::Multiply).then(|| scaled(a, b).or(scaled(b, a)));
        let (operator, operands) = special.flatten().unwrap_or((operator, operands));
        self.steps.push(Step { operator, operands, result: UNUSED });
    }

    pub(super) fn push_constant(&mut self, montgomery: Number) {
        self.push(Operator::Constant, [self.constants.len() as u32, 0, 0]);
        self.constants.push(montgomery);
    }
}

pub(super) struct Steps {
    steps: Vec<Step>,
    constants: Vec<Number>,
    /// Pairs of a wire and an earlier one with the same node.
    repeated: Vec<(u32, u32)>,
    wires: usize,
    pub(super) indices: usize,
}

impl Steps {
    /// `wires` has the node of each wire.
    pub(super) fn new(Nodes { mut steps, constants }: Nodes, wires: &[u32]) -> Self {
        let mut index_of = vec![UNUSED; steps.len()];
        let mut repeated = Vec::new();
        for (wire, node) in (0..).zip(wires) {
            match &mut index_of[*node as usize] {
                index @ &mut UNUSED => *index = wire,
                earlier => repeated.push((wire, *earlier)),
            }
        }
        let mut indices = wires.len() as u32;
        let mut free = Vec::new();
        // Backwards, a value's first use is its last one.
        for (node, step) in steps.iter_mut().enumerate().rev() {
            step.result = index_of[node];
            if step.result == UNUSED {
                continue;
            }
            free.extend((step.result as usize >= wires.len()).then_some(step.result));
            for operand in &mut step.operands[..step.operator.arity()] {
                let index = &mut index_of[*operand as usize];
                if *index == UNUSED {
                    *index = free.pop().unwrap_or(indices);
                    indices = indices.max(*index + 1);
                }
                *operand = *index;
            }
        }
        steps.retain(|step| step.result != UNUSED);
        repeated.shrink_to_fit();
        Self { steps, constants, repeated, wires: wires.len(), indices: indices as usize }
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        let of_steps = self.steps.capacity() * size_of::<Step>();
        let of_constants = self.constants.capacity() * size_of::<Number>();
        (of_steps + of_constants + size_of_val(self.repeated.as_slice())) as u64
    }

    /// The value of each wire. `inputs` begins with the constant 1.
    pub(super) fn run(
        &self,
        inputs: &[[u8; 32]],
        field: &Constants,
        check_time: impl Fn() -> Result<(), GeneratorError>,
    ) -> Result<Vec<[u8; 32]>, GeneratorError> {
        let mut indices = Zeroizing::new(vec![[0; 32]; self.indices]);
        // Most runs never divide by zero, and need no marks.
        let mut marks = Vec::new();
        for mut steps in self.steps.chunks(STEPS_PER_LOOK) {
            check_time()?;
            if marks.is_empty() {
                steps = self.run_until_division_by_zero(steps, inputs, &mut indices, field);
            }
            for step in steps {
                marks.resize(self.indices, false);
                let is_marked = step.is_marked(&indices, &marks);
                if is_marked && (step.result as usize) < self.wires {
                    return Err(GeneratorError::FailedOnInputs("divides by zero".into()));
                }
                marks[step.result as usize] = is_marked;
                // No wire depends on a marked value, so it is not computed.
                if !is_marked {
                    self.run_until_division_by_zero(from_ref(step), inputs, &mut indices, field);
                }
            }
        }
        for (wire, earlier) in &self.repeated {
            indices[*wire as usize] = indices[*earlier as usize];
        }
        // A witness wipes its whole capacity, and much faster.
        let mut wires = std::mem::take(&mut *indices);
        wires.truncate(self.wires);
        Ok(wires)
    }

    /// Returns the steps that have not run.
    fn run_until_division_by_zero<'a>(
        &self,
        steps: &'a [Step],
        inputs: &[[u8; 32]],
        indices: &mut [[u8; 32]],
        field: &Constants,
    ) -> &'a [Step] {
        for (done, &Step { operator, operands: [a, b, c], result }) in steps.iter().enumerate() {
            let at = |index: u32| number(&indices[index as usize]);
            let value = match operator {
                Operator::Input => number(&inputs[a as usize]),
                Operator::Constant => product(self.constants[a as usize], ONE, field),
                Operator::Scale => product(at(a), self.constants[b as usize], field),
                Operator::Select => at(if at(a) == ZERO { c } else { b }),
                Operator::Multiply => multiply(at(a), at(b), field),
                Operator::Add => reduced(add(at(a), at(b)), field),
                Operator::Quotient | Operator::Remainder if at(b) == ZERO => return &steps[done..],
                // The second operand of a unary operator is the place 0.
                _ => operator.apply(at(a), at(b), field),
            };
            for (bytes, limb) in indices[result as usize].as_chunks_mut().0.iter_mut().zip(value) {
                *bytes = limb.to_le_bytes();
            }
        }
        &[]
    }
}

#[inline]
pub(super) fn number(bytes: &[u8; 32]) -> Number {
    from_fn(|limb| u64::from_le_bytes(bytes.as_chunks().0[limb]))
}
