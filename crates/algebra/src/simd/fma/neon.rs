//! The vectors of 128 bits: NEON, on aarch64. A port to other such vectors needs only this file.

// Needed to call the instructions, which every aarch64 processor with an operating system has.
#![allow(unsafe_code)]

use std::arch::aarch64::*;
use std::arch::{asm, is_aarch64_feature_detected};
use std::mem::transmute;

use super::constants::Constants;
use super::product::Formula;
use super::vector::Vector;
use super::{Half, Lanes, halves};

/// The instructions of the products.
#[derive(Clone, Copy, Debug)]
pub(super) struct Multiplier;

impl Multiplier {
    pub(super) fn detect() -> Option<Self> {
        is_aarch64_feature_detected!("neon").then_some(Self)
    }

    /// # Safety
    /// As for [`Fma::write`](super::Fma::write).
    #[inline(never)]
    pub(super) unsafe fn write<const N: usize, const L: usize>(
        self,
        out: *mut Lanes<L>,
        formula: impl Formula<N, L>,
        factors: [*const Lanes<L>; N],
        constants: &Constants<L>,
    ) {
        for half in 0..2 {
            // Otherwise the compiler copies all constants to the stack before the loop.
            let (formula, constants) = std::hint::black_box((formula, constants));
            // SAFETY: the pointers are valid, and a half is written after its last read.
            unsafe { (*out)[half] = formula.limbs(halves(factors, half), constants) };
        }
    }
}

/// Four lanes in two registers. The work on each fills the waits of the other.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Quad([float64x2_t; 2]);

/// Defines operations that are one instruction for each register.
macro_rules! operations {
    ($($vis:vis $name:ident $(<$by:ident>)? ($($other:ident),*) = $instruction:expr;)*) => {$(
        #[inline(always)]
        #[allow(clippy::missing_transmute_annotations, clippy::useless_transmute)]
        $vis fn $name $(<const $by: i32>)? (self $(, $other: Self)*) -> Self {
            // SAFETY: the processor has the instruction, and all bits are a valid vector.
            unsafe {
                transmute([
                    $instruction(transmute(self.0[0]) $(, transmute($other.0[0]))*),
                    $instruction(transmute(self.0[1]) $(, transmute($other.0[1]))*),
                ])
            }
        }
    )*};
}

impl Quad {
    operations! {
        pub(super) or(other) = vorrq_u64;
        pub(super) xor(other) = veorq_u64;
        pub(super) shl<BY>() = vshlq_n_u64::<BY>;
        pub(super) shr<BY>() = vshrq_n_u64::<BY>;
        even_lanes(other) = vzip1q_f64;
        odd_lanes(other) = vzip2q_f64;
        plus_product(a, b) = vfmaq_f64;
    }

    #[inline(always)]
    pub(super) fn transposed([a, b, c, d]: [Self; 4]) -> [Self; 4] {
        let Quad([ab0, ab2]) = a.even_lanes(b);
        let Quad([ab1, ab3]) = a.odd_lanes(b);
        let Quad([cd0, cd2]) = c.even_lanes(d);
        let Quad([cd1, cd3]) = c.odd_lanes(d);
        [Quad([ab0, cd0]), Quad([ab1, cd1]), Quad([ab2, cd2]), Quad([ab3, cd3])]
    }
}

impl Vector for Quad {
    #[inline(always)]
    fn constant(number: &Quad) -> Self {
        Quad([number.0[0]; 2])
    }

    #[inline(always)]
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
        halves[0][limb]
    }

    #[inline(always)]
    fn mul_add(self, factor: Self, addend: Self) -> Self {
        addend.plus_product(self, factor)
    }

    operations! {
        add(other) = vaddq_f64;
        sub(other) = vsubq_f64;
        add_bits(other) = vaddq_u64;
        and(mask) = vandq_u64;
        above_48_bits() = vshrq_n_u64::<48>;
        above_51_bits() = vshrq_n_u64::<51>;
        pinned() = pinned;
    }
}

#[inline(always)]
fn pinned(mut vector: float64x2_t) -> float64x2_t {
    // SAFETY: the assembly is empty.
    unsafe { asm!("/* {:v} */", inout(vreg) vector, options(nomem, nostack, preserves_flags)) };
    vector
}
