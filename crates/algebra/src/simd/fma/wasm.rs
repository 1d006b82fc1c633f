//! The vectors of WebAssembly, with the multiply-add of relaxed SIMD.
//!
//! The module is compiled without relaxed SIMD, and a few functions enable it for themselves. The
//! compiler cannot inline these into other code. For an engine without relaxed SIMD, the loader
//! removes their bodies. So they may run only if the process admits `Instructions::Best`.

// Needed for products that may overwrite a factor, and for volatile stores.
#![allow(unsafe_code)]

use std::arch::wasm32::*;
use std::hint::black_box;
use std::mem::MaybeUninit;

use super::constants::Constants;
use super::product::Formula;
use super::vector::Vector;
use super::{Half, Lanes};

/// The instructions of the products.
#[derive(Clone, Copy, Debug)]
pub(super) struct Multiplier;

impl Multiplier {
    /// An engine may round a multiply-add twice. The standard demands that it always does the same.
    #[inline(never)]
    #[target_feature(enable = "relaxed-simd")]
    pub(super) fn detect() -> Option<Self> {
        // The product is 1 − ε², which rounds to 1.
        static OPERANDS: [f64; 3] = [1.0 + f64::EPSILON, 1.0 - f64::EPSILON, -1.0];
        // They come from memory, so that the engine's compiler cannot compute the result either.
        let [a, b, c] = black_box(&OPERANDS).map(|number| Pair(f64x2_splat(number)));
        let exact = f64x2_splat(-f64::EPSILON * f64::EPSILON);
        i64x2_all_true(f64x2_eq(a.mul_add(b, c).0, exact)).then_some(Self)
    }

    /// # Safety
    /// As for [`Fma::write`](super::Fma::write).
    #[inline(never)]
    #[target_feature(enable = "relaxed-simd")]
    pub(super) unsafe fn write<const N: usize, const L: usize>(
        self,
        out: *mut Lanes<L>,
        formula: impl Formula<N, L>,
        factors: [*const Lanes<L>; N],
        constants: &Constants<L>,
    ) {
        // Engines have too few registers for more than two lanes at a time.
        for pair in 0..4 {
            let half = pair / 2;
            let side = pair % 2;
            // Engines load a vector faster than they build a constant one.
            let (formula, constants) = black_box((formula, constants));
            let mut own = [[[Quad::splat(0.0); L]]; N];
            for ([own], factor) in own.iter_mut().zip(factors) {
                for (i, limb) in own.iter_mut().enumerate() {
                    // SAFETY: the pointer is valid.
                    limb.0[0] = unsafe { (*factor)[half][i].0[side] };
                }
            }
            let limbs = formula.limbs::<Pair>(own.each_ref().map(|limbs| &limbs[..]), constants);
            for (i, limb) in limbs.into_iter().enumerate() {
                // SAFETY: the pointer is valid, and these lanes of the factors have been read.
                unsafe { (*out)[half][i].0[side] = limb.0 };
            }
        }
    }
}

/// Two lanes. It loads the first two of a [`Quad`].
#[derive(Clone, Copy)]
struct Pair(v128);

/// Four lanes in two registers.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Quad([v128; 2]);

/// Defines operations that are one instruction for each register.
macro_rules! operations {
    (Pair: $($name:ident($($other:ident),*) = $instruction:expr;)*) => {$(
        #[inline(always)]
        fn $name(self $(, $other: Self)*) -> Self {
            Pair($instruction(self.0 $(, $other.0)*))
        }
    )*};
    (Quad: $($vis:vis $name:ident $(<$by:ident>)? ($($other:ident),*) = $instruction:expr;)*) => {$(
        #[inline(always)]
        $vis fn $name $(<const $by: u32>)? (self $(, $other: Self)*) -> Self {
            Quad([
                $instruction(self.0[0] $(, $other.0[0])* $(, $by)?),
                $instruction(self.0[1] $(, $other.0[1])* $(, $by)?),
            ])
        }
    )*};
}

impl Quad {
    operations! {
        Quad:
        pub(super) or(other) = v128_or;
        pub(super) xor(other) = v128_xor;
        pub(super) shl<BY>() = u64x2_shl;
        pub(super) shr<BY>() = u64x2_shr;
        even_lanes(other) = u64x2_shuffle::<0, 2>;
        odd_lanes(other) = u64x2_shuffle::<1, 3>;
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

macro_rules! vector {
    ($type:ident) => {
        operations! {
            $type:
            add(other) = f64x2_add;
            sub(other) = f64x2_sub;
            mul_add(factor, addend) = f64x2_relaxed_madd;
            add_bits(other) = u64x2_add;
            and(mask) = v128_and;
            above_48_bits() = |bits| u64x2_shr(bits, 48);
            above_51_bits() = |bits| u64x2_shr(bits, 51);
        }
    };
}

impl Vector for Quad {
    vector!(Quad);

    #[inline(always)]
    fn constant(number: &Quad) -> Self {
        Quad([number.0[0]; 2])
    }

    #[inline(always)]
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
        halves[0][limb]
    }
}

impl Vector for Pair {
    const PINS_ARE_FREE: bool = false;

    vector!(Pair);

    #[inline(always)]
    fn constant(number: &Quad) -> Self {
        Pair(number.0[0])
    }

    #[inline(always)]
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
        Pair(halves[0][limb].0[0])
    }

    /// Stable Rust has no assembly for this target. A store costs less than the spills it avoids.
    #[inline(always)]
    fn pinned(self) -> Self {
        let mut index = MaybeUninit::<v128>::uninit();
        // SAFETY: the place is a local variable of this type.
        unsafe { index.as_mut_ptr().write_volatile(self.0) };
        self
    }
}
