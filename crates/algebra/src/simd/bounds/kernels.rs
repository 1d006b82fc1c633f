//! The source of both kernels, compiled against the model.

// The kernels' own `unsafe` blocks come with their source. Their reasons hold here, too.
#![allow(unsafe_code)]
#![allow(unused_unsafe, dead_code)]

use std::cell::RefCell;

use super::register::Register;
use crate::simd::{Lazy, Limbed, NARROW, Simd, WIDE, Work};

pub(crate) use self::fma::{Fma254, Fma381};
pub(crate) use self::ifma::{Ifma254, Ifma381};

pub(crate) trait Kernel: Simd + 'static {
    const NEW: Self;
    const MODULUS: &[u64];
    const LIMBS: usize;
    const LIMB_BITS: u64;
    /// Whether limbs are floating-point numbers, and elements have signs.
    const IS_SIGNED: bool = false;

    /// All limbs. With AVX2, those of the second half follow those of the first.
    fn registers(lanes: &mut Self::Lanes) -> &mut [Register];
}

thread_local! {
    /// What a kernel loads next, or has stored last.
    pub(super) static MEMORY: RefCell<Vec<Register>> = RefCell::default();
}

/// Replaces a kernel's loads and stores. They only move bits, which the model cannot follow.
macro_rules! memory {
    ($kernel:ident, $zero:expr, $registers:ident) => {
        mod memory {
            use super::super::{MEMORY, NARROW, Register};
            use super::Lanes;
            pub(super) use crate::simd::$kernel::memory::{Stored, narrow, wide};

            pub(super) fn gather<E, const L: usize>(_: [&E; 8]) -> Lanes<L> {
                let mut lanes: Lanes<L> = $zero;
                lanes.$registers().copy_from_slice(&MEMORY.take());
                lanes
            }

            pub(super) fn scattered<E: Stored<L>, const L: usize>(lanes: &Lanes<L>) -> [E; 8] {
                MEMORY.set({ *lanes }.$registers().to_vec());
                [E::BLANK; 8]
            }

            pub(super) fn transpose(_: &mut [Lanes<NARROW>; 8]) {
                unreachable!()
            }
        }
    };
}

mod fma {
    zkpnet_test_recompile::recompile!("src/simd/fma/mod.rs");
    memory!(fma, [[Register::default(); L]; 2], as_flattened_mut);

    /// Stands for the vectors of every instruction set, whose operations round alike.
    mod arch {
        use super::{Constants, Formula, Half, Lanes, halves, limb_bits, vector::Vector};
        use crate::simd::bounds::intrinsics::*;
        pub(super) use crate::simd::bounds::register::Register as Quad;

        #[derive(Clone, Copy, Debug)]
        pub(super) struct Multiplier;

        impl Multiplier {
            pub(super) fn detect() -> Option<Self> {
                None
            }

            pub(super) fn detect_avx512() -> Option<Self> {
                None
            }

            /// One half is that of AVX2's assembly, and the other that of the steps for NEON,
            /// WebAssembly and AVX-512. A bound covers both halves.
            pub(super) unsafe fn write<const N: usize, const L: usize>(
                self,
                out: *mut Lanes<L>,
                formula: impl Formula<N, L>,
                factors: [*const Lanes<L>; N],
                constants: &Constants<L>,
            ) {
                // SAFETY: the caller guarantees the pointers.
                unsafe {
                    let second = formula.limbs(halves(factors, 1), constants);
                    formula.write_avx2(out, factors, constants);
                    (*out)[1] = second;
                }
            }
        }

        macro_rules! operations {
            ($($vis:vis $name:ident($($other:ident),*) = $model:expr;)*) => {$(
                $vis fn $name(self $(, $other: Self)*) -> Self {
                    $model(self $(, $other)*)
                }
            )*};
        }

        impl Quad {
            operations!(pub(super) xor(sign) = _mm256_xor_pd;);

            /// The rows are equal.
            pub(super) fn transposed(rows: [Self; 4]) -> [Self; 4] {
                rows.map(other_lane)
            }
        }

        impl Vector for Quad {
            fn constant(number: &Quad) -> Self {
                *number
            }

            fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
                halves[0][limb]
            }

            fn mul_cancel<const L: usize>(self, factor: Self, addend: Self) -> Self {
                mul_cancel(self, factor, addend, limb_bits(L).into())
            }

            operations! {
                add(other) = _mm256_add_pd;
                sub(other) = _mm256_sub_pd;
                mul_add(factor, addend) = _mm256_fmadd_pd;
                add_bits(other) = _mm256_add_epi64;
                and(mask) = _mm256_and_si256;
                above_48_bits() = _mm256_srli_epi64::<48>;
                above_51_bits() = _mm256_srli_epi64::<51>;
            }
        }
    }

    impl<F: Limbed<L>, E: Stored<L, Field = F> + 'static, const L: usize> super::Kernel for Fma<E, L>
    where
        Self: Simd<Lanes = Lanes<L>>,
    {
        const NEW: Self = Self(Multiplier, PhantomData);
        const MODULUS: &[u64] = F::WORDS;
        const LIMBS: usize = L;
        const LIMB_BITS: u64 = limb_bits(L) as u64;
        const IS_SIGNED: bool = true;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes.as_flattened_mut()
        }
    }
}

mod ifma {
    zkpnet_test_recompile::recompile!("src/simd/ifma/mod.rs");
    memory!(ifma, [Register::default(); L], as_mut_slice);

    impl<F: Limbed<L>, E: Stored<L, Field = F> + 'static, const L: usize> super::Kernel for Ifma<E, L> {
        const NEW: Self = Self(PhantomData);
        const MODULUS: &[u64] = F::WORDS;
        const LIMBS: usize = L;
        const LIMB_BITS: u64 = 52;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes
        }
    }
}
