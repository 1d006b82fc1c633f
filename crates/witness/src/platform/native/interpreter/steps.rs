//! The interpreter's own instructions. One stands for about ten of WebAssembly's.

use crate::rewrite::slots::Slot;

/// A function's registers hold its locals, then intermediate values, and last a zero.
pub(super) const REGISTERS: usize = 64;
pub(super) const ZERO: u8 = REGISTERS as u8 - 1;

/// A register plus an offset, modulo 2^32. Without an offset, it can have 64 bits.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(Rust, packed)]
pub(super) struct Operand {
    pub(super) register: u8,
    pub(super) offset: u32,
}

impl Operand {
    pub(super) const NONE: Self = Self::constant(0);

    pub(super) const fn constant(offset: u32) -> Self {
        Self { register: ZERO, offset }
    }

    pub(super) const fn register(register: u8) -> Self {
        Self { register, offset: 0 }
    }

    pub(super) const fn plus(self, offset: u32) -> Self {
        Self { offset: self.offset.wrapping_add(offset), ..self }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) action: Action,
    /// The address of an element, or else the register for the result and a number `n`.
    pub(super) to: Operand,
    pub(super) a: Operand,
    pub(super) b: Operand,
}

#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Action {
    // These write elements.
    Operator(Slot),
    Copy,
    /// Copies `b` elements.
    CopyArray,

    /// `a * n + b`.
    Linear,
    /// The same, with the value of the element at `a`.
    Index,
    IsTrue,
    IsZero,
    Move,
    /// The number whose low and high halves are `a` and `b`.
    Join,
    /// The WebAssembly instruction with this opcode.
    Integer(u8),
    /// A field function that circom's runtime calls.
    Serve(Slot),

    // These access the address `a + n`.
    LoadGuarded,
    StoreGuarded,
    /// Loads so many bytes.
    Load(u8),
    Store(u8),
    /// Adds `a` pages to the memory.
    Grow,

    // These continue with the step `n`.
    Jump,
    JumpIfZero,
    JumpUnlessZero,
    JumpIfFalse,
    JumpUnlessFalse,

    /// Calls the function `n`.
    Call,
    /// Calls the table's entry `b`, which must have the type `n`.
    CallIndirect,
    Return,
}

/// The opcodes of the instructions that circom writes.
pub(super) mod opcode {
    pub(crate) const BLOCK: u8 = 0x02;
    pub(crate) const LOOP: u8 = 0x03;
    pub(crate) const IF: u8 = 0x04;
    pub(crate) const ELSE: u8 = 0x05;
    pub(crate) const END: u8 = 0x0b;
    pub(crate) const BR: u8 = 0x0c;
    pub(crate) const BR_IF: u8 = 0x0d;
    pub(crate) const RETURN: u8 = 0x0f;
    pub(crate) const CALL: u8 = 0x10;
    pub(crate) const CALL_INDIRECT: u8 = 0x11;
    pub(crate) const DROP: u8 = 0x1a;
    pub(crate) const LOCAL_GET: u8 = 0x20;
    pub(crate) const LOCAL_SET: u8 = 0x21;
    pub(crate) const LOCAL_TEE: u8 = 0x22;
    pub(crate) const I32_LOAD: u8 = 0x28;
    pub(crate) const I64_LOAD: u8 = 0x29;
    pub(crate) const I32_LOAD8_U: u8 = 0x2d;
    pub(crate) const I32_STORE: u8 = 0x36;
    pub(crate) const I64_STORE: u8 = 0x37;
    pub(crate) const I32_STORE8: u8 = 0x3a;
    pub(crate) const MEMORY_SIZE: u8 = 0x3f;
    pub(crate) const MEMORY_GROW: u8 = 0x40;
    pub(crate) const I32_CONST: u8 = 0x41;
    pub(crate) const I64_CONST: u8 = 0x42;
    pub(crate) const I32_EQZ: u8 = 0x45;
    pub(crate) const I32_EQ: u8 = 0x46;
    pub(crate) const I32_LT_U: u8 = 0x49;
    pub(crate) const I32_GT_U: u8 = 0x4b;
    pub(crate) const I32_GE_U: u8 = 0x4f;
    pub(crate) const I64_EQZ: u8 = 0x50;
    pub(crate) const I64_EQ: u8 = 0x51;
    pub(crate) const I32_ADD: u8 = 0x6a;
    pub(crate) const I32_SUB: u8 = 0x6b;
    pub(crate) const I32_MUL: u8 = 0x6c;
    pub(crate) const I32_DIV_U: u8 = 0x6e;
    pub(crate) const I32_REM_U: u8 = 0x70;
    pub(crate) const I32_AND: u8 = 0x71;
    pub(crate) const I32_SHL: u8 = 0x74;
    pub(crate) const I32_SHR_U: u8 = 0x76;
    pub(crate) const I64_OR: u8 = 0x84;
    pub(crate) const I64_SHL: u8 = 0x86;
    pub(crate) const I32_WRAP_I64: u8 = 0xa7;
    pub(crate) const I64_EXTEND_I32_U: u8 = 0xad;
}

/// Applies an instruction with two operands. `None` if it is unknown, or traps.
#[inline]
pub(super) fn integer(opcode: u8, a: u64, b: u64) -> Option<u64> {
    Some(match opcode {
        opcode::I32_EQ | opcode::I64_EQ => (a == b).into(),
        opcode::I32_LT_U => (a < b).into(),
        opcode::I32_GT_U => (a > b).into(),
        opcode::I32_GE_U => (a >= b).into(),
        opcode::I32_MUL => (a as u32).wrapping_mul(b as u32).into(),
        opcode::I32_DIV_U => a.checked_div(b)?,
        opcode::I32_REM_U => a.checked_rem(b)?,
        opcode::I32_AND => a & b,
        opcode::I32_SHL => ((a as u32) << (b % 32)).into(),
        opcode::I32_SHR_U => a >> (b % 32),
        opcode::I64_OR => a | b,
        opcode::I64_SHL => a << (b % 64),
        _ => return None,
    })
}
