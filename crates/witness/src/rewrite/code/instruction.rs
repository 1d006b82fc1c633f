//! The instructions that functions take as parameters. wasm-encoder's own type would link the code
//! for all of WebAssembly's into the module that pages download.

use wasm_encoder::InstructionSink;

#[derive(Clone, Copy)]
pub(in crate::rewrite) enum Instruction {
    I32And,
    I32Eq,
    I32Eqz,
    I32GeS,
    I32GtS,
    I32LeS,
    I32LtS,
    I32Ne,
    I32Or,
    I64Add,
    I64And,
    I64DivU,
    I64Eq,
    I64GeS,
    I64GtS,
    I64LeS,
    I64LtS,
    I64Mul,
    I64Ne,
    I64Or,
    I64RemU,
    I64Shl,
    I64ShrS,
    I64ShrU,
    I64Sub,
    I64Xor,
}

impl Instruction {
    pub(super) fn write(self, code: &mut InstructionSink<'_>) {
        match self {
            Self::I32And => code.i32_and(),
            Self::I32Eq => code.i32_eq(),
            Self::I32Eqz => code.i32_eqz(),
            Self::I32GeS => code.i32_ge_s(),
            Self::I32GtS => code.i32_gt_s(),
            Self::I32LeS => code.i32_le_s(),
            Self::I32LtS => code.i32_lt_s(),
            Self::I32Ne => code.i32_ne(),
            Self::I32Or => code.i32_or(),
            Self::I64Add => code.i64_add(),
            Self::I64And => code.i64_and(),
            Self::I64DivU => code.i64_div_u(),
            Self::I64Eq => code.i64_eq(),
            Self::I64GeS => code.i64_ge_s(),
            Self::I64GtS => code.i64_gt_s(),
            Self::I64LeS => code.i64_le_s(),
            Self::I64LtS => code.i64_lt_s(),
            Self::I64Mul => code.i64_mul(),
            Self::I64Ne => code.i64_ne(),
            Self::I64Or => code.i64_or(),
            Self::I64RemU => code.i64_rem_u(),
            Self::I64Shl => code.i64_shl(),
            Self::I64ShrS => code.i64_shr_s(),
            Self::I64ShrU => code.i64_shr_u(),
            Self::I64Sub => code.i64_sub(),
            Self::I64Xor => code.i64_xor(),
        };
    }
}
