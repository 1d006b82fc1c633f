//! Writes one function anew, from its instructions.
//!
//! Operators wait in a batch until their statement ends, while addresses are computed at once.
//! That order cannot be observed: a waiting operator writes only a temporary, and the batch is
//! written before anything else can read one.

use wasm_encoder::BlockType;
use wasmparser::{Operator, OperatorsReader};

use super::Rewriter;
use super::addresses::{Address, Addresses, Region};
use super::checks::{Bound, Checks, Exit, IndexCheck};
use crate::rewrite::code::{Code, Location};
use crate::rewrite::functions::CHUNK_MAX;
use crate::rewrite::guards::{self, INVALID};
use crate::rewrite::patterns::{COPY_LOOP_LEN, ELEMENT_BYTES, Frame, copy_loop};
use crate::rewrite::short::{self, Operand, Step};
use crate::rewrite::slots::Slot;

/// Fewer constants than this are assigned one by one.
const ARRAY_MIN: usize = 8;
/// A longer array is cleared at once.
const CHUNKS_MAX: u32 = 4;
/// The most operators in a batch, and the most indices that are remembered.
const PENDING_MAX: usize = 64;

pub(super) struct Writer<'a, 'm> {
    module: &'m mut Rewriter<'a>,
    pub(super) code: Code<'a>,
    /// A function that creates a component has none.
    frame: Option<Frame>,
    /// The local with the number of the frame's variables. A constant would prevent merging.
    variable_count: u32,
    addresses: Addresses,
    /// Assignments that are not written yet: a local, an offset, and the addresses of the constants
    /// for the elements from there on.
    array: Option<(u32, u32, Vec<u32>)>,
    /// The operators that follow them.
    batch: Vec<Step>,
    /// The variables that this statement has used as indices, with their values.
    indices: Vec<(Location, Address)>,
    /// For each open block, whether it is a loop or in one.
    blocks: Vec<bool>,
    /// About how many blocks and branches are written.
    pub(super) branches: usize,
}

impl<'a, 'm> Writer<'a, 'm> {
    /// Adds one local to the function's own.
    pub(super) fn new(module: &'m mut Rewriter<'a>, frame: Option<Frame>, locals: u32) -> Self {
        let mut code = Code::new(module.field, module.parts.imports, locals + 1);
        let count = frame.map_or(0, |frame| frame.variable_bytes / ELEMENT_BYTES);
        code.op().i32_const(count.cast_signed()).local_set(locals);
        let (addresses, array, batch, indices, blocks, branches) = Default::default();
        let variable_count = locals;
        Self {
            module,
            code,
            frame,
            variable_count,
            addresses,
            array,
            batch,
            indices,
            blocks,
            branches,
        }
    }

    /// `None` for an instruction that circom does not write, because it could lack a guard.
    pub(super) fn take(
        &mut self,
        operator: &Operator<'_>,
        bytes: &[u8],
        following: &mut OperatorsReader<'_>,
    ) -> Option<()> {
        use Operator as Op;
        let copy = self.module.parts.imports + Slot::Copy as u32;
        let mut checks = Checks { module: self.module, reader: following.get_binary_reader() };
        match (self.module.slot(operator)?, operator) {
            (Some(Slot::Copy), _) => self.assign(),
            (Some(question @ (Slot::ToInt | Slot::IsTrue)), _) => self.ask(question),
            (Some(slot), _) => self.operate(slot)?,
            (_, Op::Call { function_index }) if Some(*function_index) == self.module.roles.log => {
                let address = self.pop();
                let location = self.operand(address).location();
                self.addresses.stack.push(Address { location, ..address });
                self.keep(operator, bytes);
            }
            (_, Op::Block { .. })
                if let Some(other) = copy_loop(following.get_binary_reader(), copy) =>
            {
                self.copy_array(other);
                (0..COPY_LOOP_LEN).for_each(|_| drop(following.read()));
            }
            (_, Op::If { blockty: wasmparser::BlockType::Empty })
                if !self.addresses.stack.is_empty()
                    && let Some(exit) = checks.exit() =>
            {
                skip_to(following, checks.reader.original_position())?;
                let condition = self.pop();
                self.exit_on(condition.location, exit);
            }
            (_, Op::LocalSet { local_index }) if let Some(check) = checks.index(*local_index) => {
                skip_to(following, checks.reader.original_position())?;
                self.check_index(check)?;
            }
            (_, Op::Block { .. } | Op::Loop { .. } | Op::If { .. } | Op::Else | Op::End)
            | (_, Op::Br { .. } | Op::BrIf { .. } | Op::Call { .. } | Op::CallIndirect { .. })
            | (_, Op::Return | Op::Drop | Op::I32Sub | Op::I32Eq | Op::I32Eqz | Op::I32LtU) => {
                self.keep(operator, bytes);
            }
            _ => self.addresses.apply(&mut self.code, self.frame, operator)?,
        }
        if self.addresses.stack.is_empty() && self.batch.is_empty() {
            self.indices.clear();
            self.code.reuse_variables();
        }
        Some(())
    }

    fn pop(&mut self) -> Address {
        self.addresses.pop(&mut self.code)
    }

    /// Writes all that is pending, and then an instruction as it is.
    fn keep(&mut self, operator: &Operator<'_>, bytes: &[u8]) {
        self.flush();
        for address in self.addresses.stack.drain(..) {
            self.code.push_location(address.location);
        }
        self.code.instructions.extend(bytes);
        self.branches += crate::check::branches(operator) as usize;
        match operator {
            Operator::Loop { .. } => self.blocks.push(true),
            Operator::Block { .. } | Operator::If { .. } => self.blocks.push(self.is_in_loop()),
            Operator::End => _ = self.blocks.pop(),
            _ => {}
        }
    }

    /// The addresses on the stack stay known, because no path joins this one again.
    fn exit_on(&mut self, condition: Location, exit: Exit<'_>) {
        if matches!(condition, Location::Fixed(number) if (number == 0) != exit.is_on_zero) {
            return;
        }
        self.flush();
        self.code.push_location(condition);
        self.exit(exit);
    }

    /// Takes the condition that the new code has pushed. Nothing may be pending.
    fn exit(&mut self, Exit { is_on_zero, body }: Exit<'_>) {
        if is_on_zero {
            self.code.op().i32_eqz();
        }
        self.code.op().if_(BlockType::Empty);
        self.code.instructions.extend(body);
        self.branches += 1;
        // Checks make a statement so long that its variables would exceed the compiler's budget.
        self.code.reuse_wide_variables();
    }

    /// Leaves the locals and the result as circom's code does, and the index on the stack.
    fn check_index(&mut self, check: IndexCheck<'_>) -> Option<()> {
        let index = self.pop();
        let frame = self.frame?;
        let result = Location::After(check.base_local, check.offset);
        // circom does not count this temporary, so it can be the first element after the frame.
        let capacity = (frame.bytes - frame.variable_bytes).saturating_add(ELEMENT_BYTES);
        if !is_element(result, frame.temporaries, capacity)
            || index.location == result
            || is_unknown(index)
        {
            return None;
        }
        let address = Address { location: result, region: Region::Frame };
        for (local_index, address) in [(check.index_local, index), (check.result_local, address)] {
            self.addresses.stack.push(address);
            self.addresses.apply(
                &mut self.code,
                self.frame,
                &Operator::LocalSet { local_index },
            )?;
        }
        let element = self.operand(index);
        for Bound { comparison, limit, exit } in check.bounds {
            let limit =
                self.operand(Address { location: Location::Fixed(limit), region: Region::Unknown });
            self.batch.extend([
                Step { slot: comparison, to: Some(result), operands: vec![element, limit] },
                Step { slot: Slot::IsTrue, to: None, operands: vec![Operand::Element(result)] },
            ]);
            self.flush();
            self.exit(exit);
        }
        self.addresses.stack.push(index);
        Some(())
    }

    /// Leaves the locals as circom's loop does.
    fn copy_array(&mut self, [to, from, count]: [u32; 3]) {
        self.flush();
        for local in [to, from] {
            self.code.op().local_get(local).local_get(count);
            self.code.call(Slot::Guard);
        }
        self.code.push_location(Location::After(count, 0)).call(Slot::CopyN);
        let mut code = self.code.op();
        for local in [to, from] {
            code.local_get(count).i32_const(ELEMENT_BYTES.cast_signed()).i32_mul();
            code.local_get(local).i32_add().local_set(local);
        }
        code.i32_const(0).local_set(count);
    }

    fn assign(&mut self) {
        let from = self.pop();
        let to = self.pop();
        let from = self.operand(from);
        let to = self.guarded(to);
        let joins_array = self.is_variable(to) && self.batch.is_empty();
        if let (Operand::Constant(constant, _), Location::After(local, offset), true) =
            (from, to, joins_array)
        {
            let end =
                self.array.as_ref().map(|array| array.1 + ELEMENT_BYTES * array.2.len() as u32);
            if end != Some(offset) {
                self.write_array();
            }
            self.array.get_or_insert((local, offset, Vec::new())).2.push(constant);
        } else {
            self.batch.push(Step { slot: Slot::Copy, to: Some(to), operands: vec![from] });
            self.flush();
        }
        self.indices.clear();
    }

    fn operate(&mut self, slot: Slot) -> Option<()> {
        let addresses: Vec<Address> = (0..slot.operands()?).map(|_| self.pop()).collect();
        let result = self.pop();
        let operands = addresses.iter().rev().map(|address| self.operand(*address)).collect();
        // Most of circom's functions fail if their result overwrites an operand. Its equality does
        // not, and only that gets unknown addresses, in the loop that compares arrays.
        let may_be_result =
            |operand: &Address| operand.location == result.location || is_unknown(*operand);
        let is_apart = self.is_temporary(result.location) && !addresses.iter().any(may_be_result);
        let to = if is_apart || slot == Slot::Eq { self.guarded(result) } else { return None };
        self.batch.push(Step { slot, to: Some(to), operands });
        if !is_apart || self.batch.len() >= PENDING_MAX {
            self.flush();
        }
        Some(())
    }

    fn ask(&mut self, question: Slot) {
        let address = self.pop();
        let is_index = question == Slot::ToInt && self.is_variable(address.location);
        if let Some((_, index)) =
            self.indices.iter().find(|entry| is_index && entry.0 == address.location)
        {
            return self.addresses.stack.push(*index);
        }
        let step = Step { slot: question, to: None, operands: vec![self.operand(address)] };
        if self.is_temporary(address.location) {
            self.batch.push(step);
            self.flush();
        } else {
            self.write(&[step]);
        }
        let response = Address::pop(&mut self.code, Region::Unknown);
        self.addresses.stack.push(response);
        if is_index && self.indices.len() < PENDING_MAX {
            self.indices.push((address.location, response));
        }
    }

    fn operand(&mut self, address: Address) -> Operand {
        match address.location {
            Location::Fixed(at) if self.module.constant(at).is_some() => self.module.operand(at),
            _ => Operand::Element(self.guarded(address)),
        }
    }

    /// The address of a whole element that is no constant, or else an invalid one.
    fn guarded(&mut self, Address { location, region }: Address) -> Location {
        match (region, self.frame) {
            _ if self.is_variable(location) || self.is_temporary(location) => location,
            _ if matches!(location, Location::Fixed(_)) => INVALID,
            (Region::Signals, _) => guards::signal(&mut self.code, location),
            (Region::Frame, Some(Frame { variables, .. })) => {
                let [first, count] =
                    [variables, self.variable_count].map(|local| Location::After(local, 0));
                guards::element(&mut self.code, location, first, count)
            }
            _ => {
                // It may be a temporary.
                self.flush();
                self.code.pass(&[location, Location::Fixed(1)]).call(Slot::Guard);
                Location::After(self.code.pop_word(), 0)
            }
        }
    }

    fn is_variable(&self, location: Location) -> bool {
        self.frame.is_some_and(|frame| is_element(location, frame.variables, frame.variable_bytes))
    }

    fn is_temporary(&self, location: Location) -> bool {
        self.frame.is_some_and(|frame| {
            is_element(location, frame.temporaries, frame.bytes - frame.variable_bytes)
        })
    }

    fn is_in_loop(&self) -> bool {
        self.blocks.last() == Some(&true)
    }

    fn flush(&mut self) {
        let batch = std::mem::take(&mut self.batch);
        self.write(&batch);
    }

    fn write(&mut self, steps: &[Step]) {
        self.write_array();
        let size = steps.iter().map(|step| step.operands.len()).sum();
        let left = self.module.inlined_left;
        if self.is_in_loop() && left.iter().all(|left| (1..=*left).contains(&size)) {
            self.module.inlined_left = left.map(|left| left - size);
            self.branches += size + 2;
            short::inline(&mut self.code, steps);
        } else {
            steps.iter().for_each(|step| step.call(&mut self.code));
        }
    }

    fn write_array(&mut self) {
        let Some((local, first, mut constants)) = self.array.take() else { return };
        // Instances of a template often differ only in a few short values at the end.
        let is_short = |address: &&u32| self.module.operand(**address).can_be_short();
        let together = match constants.iter().rev().take_while(is_short).count() {
            _ if constants.len() < ARRAY_MIN => 0,
            apart @ ..ARRAY_MIN => constants.len() - apart,
            _ => constants.len(),
        };
        for (index, constant) in (together as u32..).zip(constants.split_off(together)) {
            let to = Some(Location::After(local, first + ELEMENT_BYTES * index));
            let operands = vec![self.module.operand(constant)];
            Step { slot: Slot::Copy, to, operands }.call(&mut self.code);
        }
        if together == 0 {
            return;
        }
        let bytes = (ELEMENT_BYTES * constants.len() as u32).cast_signed();
        let is_zero =
            |address: &u32| matches!(self.module.operand(*address), Operand::Constant(_, Some(0)));
        // Each call of a function clears its arrays, and a fill needs no source in the cache.
        if constants.iter().all(is_zero) {
            return self.clear(local, first, constants.len() as u32);
        }
        let offset = self.module.array(constants);
        let mut code = self.code.push_location(Location::After(local, first)).op();
        code.i32_const(offset as i32).i32_const(bytes).memory_init(0, 0);
    }

    fn clear(&mut self, local: u32, first: u32, count: u32) {
        let chunk = if count <= CHUNKS_MAX * CHUNK_MAX { CHUNK_MAX } else { count };
        for done in (0..count).step_by(chunk as usize) {
            let bytes = ELEMENT_BYTES * chunk.min(count - done);
            let location = Location::After(local, first + ELEMENT_BYTES * done);
            self.code
                .push_location(location)
                .op()
                .i32_const(0)
                .i32_const(bytes.cast_signed())
                .memory_fill(0);
        }
    }
}

fn skip_to(operators: &mut OperatorsReader<'_>, position: u64) -> Option<()> {
    while operators.original_position() < position {
        operators.read().ok()?;
    }
    Some(())
}

fn is_unknown(address: Address) -> bool {
    address.region == Region::Unknown && !matches!(address.location, Location::Fixed(_))
}

/// Whether this is one of the elements in so many bytes after a local's address.
fn is_element(location: Location, local: u32, bytes: u32) -> bool {
    matches!(location, Location::After(base, offset)
        if base == local && offset < bytes && offset.is_multiple_of(ELEMENT_BYTES))
}
