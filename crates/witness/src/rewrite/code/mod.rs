//! Writes WebAssembly functions that compute with 256-bit numbers.
//!
//! Each intermediate value has a variable of its own, so that a function can be written like a
//! calculation. The compiler finds out which of them it keeps in registers.

mod instruction;
mod narrow;

use wasm_encoder::{Function, InstructionSink, MemArg, MemArgTarget, ValType};

pub(super) use self::instruction::Instruction;
use super::constants::Constants;
use super::slots::Slot;

/// A 64-bit number.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Value {
    Variable(u32),
    Constant(u64),
}

pub(super) const ZERO: Value = Value::Constant(0);

/// A number of 256 bits. The lowest 64 bits are the first.
pub(super) type Number = [Value; 4];

/// An address in the module's memory.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Location {
    /// The address is the parameter with this index.
    Parameter(u32),
    Fixed(u32),
    Computed(Value),
    /// So many bytes after the address in a local of 32 bits.
    After(u32, u32),
}

/// The access to an address and what follows it.
pub(super) const fn after(offset: u64) -> MemArg {
    MemArg { offset, align: 0, target: MemArgTarget::Memory(0), ordering: None }
}

/// One function.
pub(super) struct Code<'a> {
    pub(super) field: &'a Constants,
    /// The index of the first field function in the module.
    first: u32,
    /// The number of parameters and of other locals that come before the variables.
    parameters: u32,
    /// The type of each variable.
    pub(super) variables: Vec<ValType>,
    /// The variables of 64 and of 32 bits, and how many of them are in use.
    pools: [(Vec<u32>, usize); 2],
    /// The set of the slots that it calls.
    pub(super) called: u128,
    pub(super) instructions: Vec<u8>,
}

impl<'a> Code<'a> {
    pub(super) fn new(field: &'a Constants, first: u32, parameters: u32) -> Self {
        let (variables, pools, instructions) = Default::default();
        Code { field, first, parameters, variables, pools, called: 0, instructions }
    }

    /// `locals` of 32 bits are declared before the variables.
    pub(super) fn finish(self, locals: u32) -> Function {
        let locals = std::iter::repeat_n(ValType::I32, locals as usize);
        let mut function = Function::new_with_locals_types(locals.chain(self.variables));
        function.raw(self.instructions);
        function
    }

    /// Ends the life of all values. The compiler's work grows with the number of variables.
    pub(super) fn reuse_variables(&mut self) {
        self.pools.iter_mut().for_each(|(_, used)| *used = 0);
    }

    /// As [`Self::reuse_variables`], only for those of 64 bits. No address is in one of these.
    pub(super) fn reuse_wide_variables(&mut self) {
        self.pools[0].1 = 0;
    }

    pub(super) fn op(&mut self) -> InstructionSink<'_> {
        InstructionSink::new(&mut self.instructions)
    }

    pub(super) fn instruction(&mut self, instruction: Instruction) -> &mut Self {
        instruction.write(&mut self.op());
        self
    }

    /// Calls another field function.
    pub(super) fn call(&mut self, function: Slot) {
        let index = self.first + function as u32;
        self.called |= function.bit();
        self.op().call(index);
    }

    /// Pushes the addresses that a function gets.
    pub(super) fn pass(&mut self, locations: &[Location]) -> &mut Self {
        for location in locations {
            self.push_location(*location);
        }
        self
    }

    pub(super) fn push(&mut self, value: Value) -> &mut Self {
        match value {
            Value::Variable(index) => self.op().local_get(index),
            Value::Constant(number) => self.op().i64_const(number.cast_signed()),
        };
        self
    }

    pub(super) fn push_location(&mut self, location: Location) -> &mut Self {
        match location {
            Location::Parameter(index) => _ = self.op().local_get(index),
            Location::Fixed(address) => _ = self.op().i32_const(address.cast_signed()),
            Location::Computed(value) => _ = self.push(value).op().i32_wrap_i64(),
            Location::After(local, 0) => _ = self.op().local_get(local),
            Location::After(local, bytes) => {
                self.op().local_get(local).i32_const(bytes.cast_signed()).i32_add();
            }
        }
        self
    }

    /// Pushes an address for a load or a store, which adds the constant part itself.
    fn access(&mut self, location: Location, offset: u64) -> MemArg {
        let (base, bytes) = match location {
            Location::After(local, bytes) => (Location::After(local, 0), bytes),
            _ => (location, 0),
        };
        self.push_location(base);
        after(offset + u64::from(bytes))
    }

    /// Takes the number on the stack.
    pub(super) fn pop(&mut self) -> Value {
        Value::Variable(self.pop_as(ValType::I64))
    }

    /// Takes a number of 32 bits, and returns its local.
    pub(super) fn pop_word(&mut self) -> u32 {
        self.pop_as(ValType::I32)
    }

    fn pop_as(&mut self, kind: ValType) -> u32 {
        let (pool, used) = &mut self.pools[usize::from(kind == ValType::I32)];
        if *used == pool.len() {
            pool.push(self.parameters + self.variables.len() as u32);
            self.variables.push(kind);
        }
        let index = pool[*used];
        *used += 1;
        self.op().local_set(index);
        index
    }

    /// A variable that can change, with its first value.
    pub(super) fn variable(&mut self, value: Value) -> Value {
        self.push(value).pop()
    }

    /// Changes a variable to the number on the stack.
    pub(super) fn set(&mut self, value: Value) {
        if let Value::Variable(index) = value {
            self.op().local_set(index);
        }
    }

    /// Computes one number from two.
    pub(super) fn with(&mut self, (left, right): (Value, Value), operation: Instruction) -> Value {
        self.push(left).push(right);
        self.instruction(operation);
        self.pop()
    }

    pub(super) fn load(&mut self, location: Location, offset: u64) -> Value {
        let access = self.access(location, offset);
        self.op().i64_load(access);
        self.pop()
    }

    pub(super) fn store(&mut self, location: Location, offset: u64, value: Value) {
        let access = self.access(location, offset);
        self.push(value).op().i64_store(access);
    }

    pub(super) fn load_number(&mut self, location: Location, offset: u64) -> Number {
        [0, 8, 16, 24].map(|limb| self.load(location, offset + limb))
    }

    pub(super) fn store_number(&mut self, location: Location, offset: u64, number: Number) {
        for (limb, value) in (0..).zip(number) {
            self.store(location, offset + 8 * limb, value);
        }
    }

    /// Adds to the numbers from an address on, or subtracts from them.
    pub(super) fn accumulate(
        &mut self,
        to: Location,
        offset: u64,
        values: &[Value],
        subtract: bool,
    ) {
        let mut carry = ZERO;
        for (offset, value) in (offset..).step_by(8).zip(values) {
            let old = self.load(to, offset);
            let new = match subtract {
                true => self.subtract_limb(old, *value, &mut carry),
                false => self.add_limb(old, *value, &mut carry),
            };
            self.store(to, offset, new);
        }
    }

    pub(super) fn constant(number: [u64; 4]) -> Number {
        number.map(Value::Constant)
    }

    /// Pushes a number of 128 bits.
    fn push_wide(&mut self, value: Value) -> &mut Self {
        self.push(value).push(ZERO)
    }

    fn add_wide(&mut self, value: Value) {
        if !matches!(value, Value::Constant(0)) {
            self.push_wide(value).op().i64_add128();
        }
    }

    /// Takes a number of 128 bits, and returns its low half.
    fn pop_wide(&mut self, high: &mut Value) -> Value {
        *high = self.pop();
        self.pop()
    }

    /// The carry is 0 or 1.
    fn add_limb(&mut self, left: Value, right: Value, carry: &mut Value) -> Value {
        if self.field.has_wide_arithmetic {
            self.push_wide(left).push_wide(right).op().i64_add128();
            self.add_wide(*carry);
        } else {
            narrow::push_sum(self, left, right, *carry);
        }
        self.pop_wide(carry)
    }

    /// The borrow is 0 or -1.
    fn subtract_limb(&mut self, left: Value, right: Value, borrow: &mut Value) -> Value {
        if self.field.has_wide_arithmetic {
            self.push_wide(left).push_wide(right).op().i64_sub128();
            if *borrow != ZERO {
                self.push(*borrow).push(*borrow).op().i64_add128();
            }
        } else {
            narrow::push_difference(self, left, right, *borrow);
        }
        self.pop_wide(borrow)
    }

    /// The sum modulo 2^256.
    pub(super) fn add(&mut self, left: Number, right: Number) -> Number {
        let mut carry = ZERO;
        [0, 1, 2, 3].map(|limb| self.add_limb(left[limb], right[limb], &mut carry))
    }

    /// The difference modulo 2^256, and whether it is negative: then the second value is not zero.
    pub(super) fn subtract(&mut self, left: Number, right: Number) -> (Number, Value) {
        let mut borrow = ZERO;
        let difference =
            [0, 1, 2, 3].map(|limb| self.subtract_limb(left[limb], right[limb], &mut borrow));
        (difference, borrow)
    }

    /// `yes` if the condition is not zero, otherwise `no`.
    pub(super) fn choose(&mut self, condition: Value, yes: Number, no: Number) -> Number {
        [0, 1, 2, 3].map(|limb| {
            self.push(yes[limb]).push(no[limb]).push(condition).push(ZERO).op().i64_ne().select();
            self.pop()
        })
    }

    /// Combines two numbers limb by limb.
    pub(super) fn each(&mut self, left: Number, right: Number, operation: Instruction) -> Number {
        [0, 1, 2, 3].map(|limb| self.with((left[limb], right[limb]), operation))
    }

    /// All of these bits in one number, which is zero if all of them are.
    pub(super) fn any(&mut self, values: &[Value]) -> Value {
        let mut all = values[0];
        for value in &values[1..] {
            all = self.with((all, *value), Instruction::I64Or);
        }
        all
    }

    /// `sum + number * factor`, with one more limb. `sum` is as long as `number`.
    pub(super) fn row(&mut self, sum: &[Value], number: &[Value], factor: Value) -> Vec<Value> {
        let mut carry = ZERO;
        let mut result = Vec::with_capacity(number.len() + 1);
        for (limb, more) in number.iter().zip(sum) {
            if self.field.has_wide_arithmetic {
                self.push(*limb).push(factor).op().i64_mul_wide_u();
                self.add_wide(*more);
                self.add_wide(carry);
            } else {
                narrow::push_multiply_add(self, [*limb, factor, *more, carry]);
            }
            result.push(self.pop_wide(&mut carry));
        }
        result.push(carry);
        result
    }

    /// The same modulo the prime, for a number below twice the prime.
    pub(super) fn reduce(&mut self, number: Number) -> Number {
        let (less, negative) = self.subtract(number, Self::constant(self.field.modulus));
        self.choose(negative, number, less)
    }

    pub(super) fn subtract_modulo(&mut self, left: Number, right: Number) -> Number {
        let (difference, negative) = self.subtract(left, right);
        let modulus = Self::constant(self.field.modulus);
        let prime = modulus.map(|limb| self.with((limb, negative), Instruction::I64And));
        self.add(difference, prime)
    }

    /// Half of the prime. Larger values stand for negative numbers.
    pub(super) fn half(&self) -> Number {
        let [a, b, c, d] = self.field.modulus;
        Self::constant([a >> 1 | b << 63, b >> 1 | c << 63, c >> 1 | d << 63, d >> 1])
    }

    /// Leaves out the bits above the length of the prime, and makes an element of the rest.
    pub(super) fn cut(&mut self, number: Number) -> Number {
        let mask = Value::Constant((1 << (self.field.bits - 192)) - 1);
        let [a, b, c, d] = number;
        let highest = self.with((d, mask), Instruction::I64And);
        self.reduce([a, b, c, highest])
    }

    /// One step of Montgomery's reduction: adds a multiple of the prime, and divides by 2^64.
    fn fold(&mut self, sum: &[Value]) -> Number {
        let inverse = Value::Constant(self.field.inverse);
        let factor = self.with((sum[0], inverse), Instruction::I64Mul);
        let multiple = self.row(&sum[..4], &Self::constant(self.field.modulus), factor);
        let last = self.with((multiple[4], sum[4]), Instruction::I64Add);
        [multiple[1], multiple[2], multiple[3], last]
    }

    /// Montgomery's product: `left * right / 2^256` modulo the prime.
    pub(super) fn product(&mut self, left: Number, right: Number) -> Number {
        if !self.field.has_wide_arithmetic {
            let product = narrow::product(self, left, right);
            return self.reduce(product);
        }
        let mut sum = [ZERO; 4];
        for limb in right {
            let row = self.row(&sum, &left, limb);
            sum = self.fold(&row);
        }
        self.reduce(sum)
    }

    /// `number / 2^256` modulo the prime.
    pub(super) fn leave_montgomery(&mut self, number: Number) -> Number {
        if !self.field.has_wide_arithmetic {
            return narrow::product(self, number, Self::constant([1, 0, 0, 0]));
        }
        (0..4).fold(number, |[a, b, c, d], _| self.fold(&[a, b, c, d, ZERO]))
    }

    /// `number * factor` modulo the prime, for a signed factor of 32 bits.
    ///
    /// The quotient is estimated from the highest bits, and is at most one too low.
    pub(super) fn scaled(&mut self, number: Number, factor: Value) -> Number {
        let modulus = Self::constant(self.field.modulus);
        let high = self.field.bits - 32 - 192;
        let sign = self.with((factor, Value::Constant(63)), Instruction::I64ShrS);
        let (negated, _) = self.subtract(modulus, number);
        let number = self.choose(sign, negated, number);
        let flipped = self.with((factor, sign), Instruction::I64Xor);
        let size = self.with((flipped, sign), Instruction::I64Sub);
        let row = self.row(&[ZERO; 4], &number, size);
        let upper = self.with((row[4], Value::Constant(64 - u64::from(high))), Instruction::I64Shl);
        let lower = self.with((row[3], Value::Constant(high.into())), Instruction::I64ShrU);
        let highest = self.with((upper, lower), Instruction::I64Or);
        let quotient = self.row(&[ZERO], &[highest], Value::Constant(self.field.reciprocal))[1];
        let multiple = self.row(&[ZERO; 4], &modulus, quotient);
        let (rest, _) = self.subtract(
            [row[0], row[1], row[2], row[3]],
            [multiple[0], multiple[1], multiple[2], multiple[3]],
        );
        self.reduce(rest)
    }

    /// A signed number modulo the prime.
    pub(super) fn signed(&mut self, value: Value) -> Number {
        let sign = self.with((value, Value::Constant(63)), Instruction::I64ShrS);
        let modulus = Self::constant(self.field.modulus);
        let prime = modulus.map(|limb| self.with((limb, sign), Instruction::I64And));
        self.add([value, sign, sign, sign], prime)
    }
}
