//! Replaces `asm!` in the recompiled kernels by an interpreter of its text.

// Needed to read and write the memory that the real assembly would.
#![allow(unsafe_code)]

use std::collections::HashMap;

use super::intrinsics::*;
use super::register::Register;

macro_rules! asm {
    (@$machine:ident options(nostack)) => { $machine.run() };
    (@$machine:ident out($register:literal) _, $($rest:tt)*) => { asm!(@$machine $($rest)*) };
    (@$machine:ident out($register:literal) $index:expr, $($rest:tt)*) => {{
        asm!(@$machine $($rest)*);
        $index = $machine.registers[$register].into();
    }};
    (@$machine:ident $name:ident = in(reg) $value:expr, $($rest:tt)*) => {
        asm!(@$machine $name = const $value, $($rest)*)
    };
    (@$machine:ident $name:ident = const $value:expr, $($rest:tt)*) => {{
        $machine.operands.insert(concat!("{", stringify!($name), "}"), $value as usize);
        asm!(@$machine $($rest)*)
    }};
    (@$machine:ident $text:expr, $($rest:tt)*) => {{
        $machine.texts.push($text);
        asm!(@$machine $($rest)*)
    }};
    ($($all:tt)*) => {{
        let mut machine = $crate::simd::bounds::assembly::Machine::default();
        asm!(@machine $($all)*)
    }};
}
pub(super) use asm;

#[derive(Default)]
pub(super) struct Machine {
    pub(super) texts: Vec<&'static str>,
    pub(super) operands: HashMap<&'static str, usize>,
    pub(super) registers: HashMap<&'static str, Register>,
}

impl Machine {
    /// # Safety
    /// As for the real assembly: each address in the text must be valid and aligned.
    pub(super) unsafe fn run(&mut self) {
        let bits = self.operands["{bits}"] as u64;
        for line in self.texts.iter().flat_map(|text| text.lines()) {
            let (instruction, operands) = line.split_once(' ').unwrap();
            let operands: Vec<_> = operands.split(", ").collect();
            let read = |i: usize| match self.address(operands[i]) {
                // SAFETY: the caller guarantees the address, and all bits are a valid register.
                Some(address) => unsafe { *address },
                None => self.registers[operands[i]],
            };
            let result = match instruction {
                "vmovapd" | "vmovdqa" => read(1),
                "vfmadd231pd" => _mm256_fmadd_pd(read(1), read(2), read(0)),
                "vfmadd132pd" => _mm256_fmadd_pd(read(0), read(2), read(1)),
                "vfmadd213pd" => mul_cancel(read(0), read(1), read(2), bits),
                "vmulpd" => _mm256_fmadd_pd(read(1), read(2), Register::default()),
                "vaddpd" => _mm256_add_pd(read(1), read(2)),
                "vsubpd" => _mm256_sub_pd(read(1), read(2)),
                "vpaddq" => _mm256_add_epi64(read(1), read(2)),
                "vpand" => _mm256_and_si256(read(1), read(2)),
                "vpsrlq" if operands[2] == "{bits}" => read(1).unsigned(64).high_bits(bits).into(),
                _ => unimplemented!("{line}"),
            };
            match self.address(operands[0]) {
                // SAFETY: the caller guarantees the address.
                Some(address) => unsafe { address.write(result) },
                None => _ = self.registers.insert(operands[0], result),
            }
        }
    }

    /// Evaluates an operand such as `[{b} + 32*4 - 32*3]`.
    fn address(&self, operand: &str) -> Option<*mut Register> {
        let sum = operand.strip_prefix('[')?.strip_suffix(']')?.replace("- ", "+ -");
        let number = |text: &str| text.parse().unwrap_or_else(|_| self.operands[text] as isize);
        let terms = sum.split(" + ").map(|term| term.split('*').map(number).product::<isize>());
        Some(terms.sum::<isize>() as *mut Register)
    }
}
