//! Writes one function anew, from its instructions.

use wasm_encoder::BlockType;
use wasmparser::{Operator, OperatorsReader};

use super::Rewriter;
use crate::field::code::{Code, Place, Value, after};
use crate::field::expression::{Pending, Sum, Term};
use crate::field::patterns::{COPY_LOOP_LEN, ELEMENT_BYTES, address, copy_loop};
use crate::field::short::Tree;
use crate::field::slots::Slot;

/// Fewer constants than this are assigned one by one.
const ARRAY_MIN: usize = 8;
/// The parameters of a circuit's function: the address of its result, and the elements of that.
const RESULT: [u32; 2] = [0, 1];

pub(super) struct Writer<'a, 'm> {
    pub(super) module: &'m mut Rewriter<'a>,
    pub(super) code: Code<'a>,
    temporaries: u32,
    pub(super) pending: Pending,
    /// Assignments that are not written yet: a local, an offset, and the addresses of the constants
    /// for the elements from there on.
    array: Option<(u32, u32, Vec<i32>)>,
    /// The variables that this statement has used as indices, with their values.
    indices: Vec<((u32, u32), Value)>,
    /// For each open block, whether it is a loop or in one.
    blocks: Vec<bool>,
    /// About how many blocks and branches are written.
    pub(super) branches: usize,
}

impl<'a, 'm> Writer<'a, 'm> {
    pub(super) fn new(module: &'m mut Rewriter<'a>, code: Code<'a>, temporaries: u32) -> Self {
        let (pending, indices, blocks) = Default::default();
        Self { module, code, temporaries, pending, array: None, indices, blocks, branches: 0 }
    }

    /// Takes an instruction that is part of an expression or an assignment.
    pub(super) fn take(
        &mut self,
        operator: &Operator<'_>,
        slot: Option<Slot>,
        following: &mut OperatorsReader<'_>,
    ) -> Option<()> {
        let stack = &mut self.pending.0;
        match slot {
            None if stack.is_empty() && matches!(operator, Operator::Block { .. }) => {
                let copy = self.module.parts.imports + Slot::Copy as u32;
                self.copy_array(copy_loop(following.get_binary_reader(), copy)?);
                (0..COPY_LOOP_LEN).for_each(|_| drop(following.read()));
            }
            None => self.pending.compute(operator)?,
            Some(question @ (Slot::ToInt | Slot::IsTrue)) => {
                let element = stack.pop()?;
                stack.push(Term::Answer(question, element).into());
            }
            Some(Slot::Copy) if stack.len() == 2 => {
                let (from, to) = (stack.pop()?, stack.pop()?);
                self.assign(&to, &from);
            }
            Some(slot) => {
                // A clone of the reader would copy its stack of blocks.
                let next = address(&mut OperatorsReader::new(following.get_binary_reader()));
                self.pending.operate(slot, next.filter(|it| it.0 == self.temporaries)?)?;
                address(following);
            }
        }
        Some(())
    }

    /// Writes all that is pending, and then an instruction as it is.
    pub(super) fn keep(&mut self, operator: &Operator<'_>, bytes: &[u8]) {
        self.begin_statement();
        for sum in std::mem::take(&mut self.pending.0) {
            self.push(&sum);
        }
        self.code.reuse_variables();
        self.code.instructions.extend(bytes);
        self.branches += crate::check::branches(operator) as usize;
        match operator {
            Operator::Loop { .. } => self.blocks.push(true),
            Operator::Block { .. } | Operator::If { .. } => self.blocks.push(self.is_in_loop()),
            Operator::End => _ = self.blocks.pop(),
            _ => {}
        }
    }

    /// Leaves the locals as circom's loop does.
    fn copy_array(&mut self, locals @ [to, from, count]: [u32; 3]) {
        self.begin_statement();
        if [to, count] == RESULT {
            self.pad_result(from, count);
        }
        self.code.pass(&locals.map(|local| Place::After(local, 0))).call(Slot::CopyN);
        let mut code = self.code.op();
        for local in [to, from] {
            code.local_get(count).i32_const(ELEMENT_BYTES.cast_signed()).i32_mul();
            code.local_get(local).i32_add().local_set(local);
        }
        code.i32_const(0).local_set(count);
    }

    /// A function copies as many elements as its caller has room for, even beyond its variables.
    /// circom's code finds old temporaries there, and its language defines zeros.
    fn pad_result(&mut self, from: u32, count: u32) {
        let mut code = self.code.op();
        code.local_get(count).i32_const(ELEMENT_BYTES.cast_signed()).i32_mul();
        code.local_get(from).i32_add().local_get(self.temporaries).i32_sub().i64_extend_i32_s();
        let beyond = self.code.pop();
        self.code.push(beyond).op().i64_const(0).i64_gt_s().if_(BlockType::Empty);
        self.code.op().local_get(self.temporaries).i32_const(0);
        self.code.push(beyond).op().i32_wrap_i64().memory_fill(0).end();
        self.branches += 1;
    }

    fn is_in_loop(&self) -> bool {
        self.blocks.last() == Some(&true)
    }

    fn inlines(&mut self, tree: &Tree) -> bool {
        let (size, left) = (tree.size(), self.module.inlined_left);
        let inlines = self.is_in_loop() && left.iter().all(|left| size <= *left);
        if inlines {
            self.module.inlined_left = left.map(|left| left - size);
            self.branches += size + 2;
        }
        inlines
    }

    fn assign(&mut self, to: &Sum, from: &Sum) {
        let is_constant = from.terms.is_empty() && self.module.constant(from.constant).is_some();
        match (to.after_local().filter(|_| is_constant), &mut self.array) {
            (Some(to), Some((local, first, constants)))
                if to == (*local, *first + ELEMENT_BYTES * constants.len() as u32) =>
            {
                constants.push(from.constant);
            }
            (Some((local, first)), _) => {
                self.begin_statement();
                self.array = Some((local, first, vec![from.constant]));
            }
            (None, _) => {
                self.begin_statement();
                let (to, tree) = (self.place(to), self.tree(from));
                let inline = self.inlines(&tree);
                tree.assign(&mut self.code, to, inline);
            }
        }
    }

    fn begin_statement(&mut self) {
        self.code.reuse_variables();
        self.indices.clear();
        let Some((local, first, mut constants)) = self.array.take() else { return };
        // Instances of a template often differ only in a few short values at the end.
        let is_short = |address: &&i32| self.module.short(**address).is_some();
        let together = match constants.iter().rev().take_while(is_short).count() {
            _ if constants.len() < ARRAY_MIN => 0,
            apart @ ..ARRAY_MIN => constants.len() - apart,
            _ => constants.len(),
        };
        for (index, constant) in (together as u32..).zip(constants.split_off(together)) {
            let to = Place::After(local, first + ELEMENT_BYTES * index);
            self.tree(&Sum { terms: Vec::new(), constant }).assign(&mut self.code, to, false);
        }
        if together > 0 {
            let bytes = ELEMENT_BYTES * constants.len() as u32;
            let offset = self.module.array(constants);
            let mut code = self.code.push_place(Place::After(local, first)).op();
            code.i32_const(offset as i32).i32_const(bytes.cast_signed());
            code.memory_init(0, 0);
        }
    }

    /// Computes the addresses of the operands.
    fn tree(&mut self, sum: &Sum) -> Tree {
        match (&sum.terms[..], self.module.constant(sum.constant)) {
            ([(Term::Operation(slot, offset, operands), 1)], _) if sum.constant == 0 => {
                self.operation(*slot, *offset, operands)
            }
            ([], Some(_)) => Tree::Constant(self.place(sum), self.module.short(sum.constant)),
            _ => Tree::Element(self.place(sum)),
        }
    }

    fn operation(&mut self, slot: Slot, offset: u32, operands: &[Sum]) -> Tree {
        let operands = operands.iter().map(|operand| self.tree(operand)).collect();
        Tree::Operation(slot, Place::After(self.temporaries, offset), operands)
    }

    fn place(&mut self, sum: &Sum) -> Place {
        match sum.after_local() {
            Some((local, offset)) => Place::After(local, offset),
            None if sum.terms.is_empty() => Place::Fixed(sum.constant.cast_unsigned()),
            None => {
                self.push(sum);
                self.code.op().i64_extend_i32_u();
                Place::Computed(self.code.pop())
            }
        }
    }

    fn push(&mut self, Sum { terms, constant }: &Sum) {
        for (position, (term, factor)) in terms.iter().enumerate() {
            self.push_term(term);
            if *factor != 1 {
                self.code.op().i32_const(*factor).i32_mul();
            }
            if position > 0 {
                self.code.op().i32_add();
            }
        }
        if terms.is_empty() {
            self.code.op().i32_const(*constant);
        } else if *constant != 0 {
            self.code.op().i32_const(*constant).i32_add();
        }
    }

    fn push_term(&mut self, term: &Term) {
        match term {
            Term::Local(local) => _ = self.code.op().local_get(*local),
            Term::Tee(local, sum) => {
                self.push(sum);
                self.code.op().local_tee(*local);
            }
            Term::Load(address, offset) => {
                self.push(address);
                self.code.op().i32_load(after(*offset));
            }
            Term::Answer(question, element) => self.push_answer(*question, element),
            Term::Operation(slot, offset, operands) => {
                let tree = self.operation(*slot, *offset, operands);
                let inline = self.inlines(&tree);
                let place = tree.place(&mut self.code, inline);
                self.code.push_place(place);
            }
        }
    }

    fn push_answer(&mut self, question: Slot, element: &Sum) {
        let variable = element.after_local().filter(|_| question == Slot::ToInt);
        if let Some((_, index)) = self.indices.iter().find(|it| Some(it.0) == variable) {
            self.code.push_place(Place::Computed(*index));
            return;
        }
        let tree = self.tree(element);
        let inline = self.inlines(&tree);
        tree.answer(&mut self.code, question, inline);
        if let Some(variable) = variable {
            self.code.op().i64_extend_i32_u();
            let index = self.code.pop();
            self.code.push_place(Place::Computed(index));
            self.indices.push((variable, index));
        }
    }
}
