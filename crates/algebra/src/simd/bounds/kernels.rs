//! The source of the four kernels, compiled against the model.

// The kernels' own `unsafe` blocks come with their source. Their reasons hold here, too.
#![allow(unsafe_code)]
#![allow(unused_unsafe, dead_code)]

use std::cell::RefCell;

use super::register::Register;
use crate::simd::{Lazy, Simd, Work, packed, simd_by_kernel};

pub(crate) use self::{fma::Fma, fma254::Fma254, ifma::Ifma, ifma254::Ifma254};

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
    ($($lanes:ident)::*, $registers:ident, $stored:ty $(, $kept:item)?) => {
        mod memory {
            use super::super::MEMORY;
            use super::$($lanes)::*;
            $($kept)?

            pub(super) fn gather(_: [&$stored; 8]) -> Lanes {
                let mut lanes = Lanes::default();
                lanes.$registers().copy_from_slice(&MEMORY.take());
                lanes
            }

            pub(super) fn scattered(lanes: &Lanes) -> [$stored; 8] {
                MEMORY.set({ *lanes }.$registers().to_vec());
                Default::default()
            }

            pub(super) fn transpose(_: &mut [Lanes; 8]) {
                unreachable!()
            }
        }
    };
}

mod fma {
    zkpnet_test_recompile::recompile!("src/simd/fma/mod.rs");
    memory!(kernel::Lanes, as_flattened_mut, super::Packed);

    impl super::Kernel for Fma {
        const NEW: Self = Self(());
        const MODULUS: &[u64] = &crate::field::bls12_381::MODULUS;
        const LIMBS: usize = 8;
        const LIMB_BITS: u64 = 51;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes.as_flattened_mut()
        }
    }
}

mod ifma {
    zkpnet_test_recompile::recompile!("src/simd/ifma/mod.rs");
    memory!(kernel::Lanes, as_mut_slice, super::Packed);

    impl super::Kernel for Ifma {
        const NEW: Self = Self(());
        const MODULUS: &[u64] = &crate::field::bls12_381::MODULUS;
        const LIMBS: usize = 8;
        const LIMB_BITS: u64 = 52;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes
        }
    }
}

mod fma254 {
    zkpnet_test_recompile::recompile!("src/simd/fma254/mod.rs");
    memory!(Lanes, as_flattened_mut, [u64; 4], pub(super) use crate::simd::fma254::memory::*;);

    /// Stands for the vectors of every instruction set, whose operations round alike.
    mod arch {
        use super::{Constants, Formula, Half, Lanes, halves, vector::Vector};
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
            pub(super) unsafe fn write<const N: usize>(
                self,
                out: *mut Lanes,
                formula: impl Formula<N>,
                factors: [*const Lanes; N],
                constants: &Constants,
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

            fn load(halves: &[Half], limb: usize) -> Self {
                halves[0][limb]
            }

            operations! {
                add(other) = _mm256_add_pd;
                sub(other) = _mm256_sub_pd;
                mul_add(factor, addend) = _mm256_fmadd_pd;
                mul_cancel(factor, addend) = mul_cancel;
                add_bits(other) = _mm256_add_epi64;
                and(mask) = _mm256_and_si256;
                carry() = _mm256_srli_epi64::<51>;
            }
        }
    }

    impl<F: Prime254> super::Kernel for Fma254<F> {
        const NEW: Self = Self(Multiplier, PhantomData);
        const MODULUS: &[u64] = &F::MODULUS;
        const LIMBS: usize = 5;
        const LIMB_BITS: u64 = 51;
        const IS_SIGNED: bool = true;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes.as_flattened_mut()
        }
    }
}

mod ifma254 {
    zkpnet_test_recompile::recompile!("src/simd/ifma254/mod.rs");
    memory!(kernel::Lanes, as_mut_slice, [u64; 4], pub(super) use crate::simd::ifma254::memory::*;);

    impl<F: Prime254> super::Kernel for Ifma254<F> {
        const NEW: Self = Self(PhantomData);
        const MODULUS: &[u64] = &F::MODULUS;
        const LIMBS: usize = 5;
        const LIMB_BITS: u64 = 52;

        fn registers(lanes: &mut Self::Lanes) -> &mut [super::Register] {
            lanes
        }
    }
}
