//! The vectors of x86-64.

// Needed for instructions that not every processor has. An `Fma` proves that this one does.
#![allow(unsafe_code)]

use std::arch::asm;
use std::arch::x86_64::*;
use std::mem::transmute;

use super::constants::Constants;
use super::product::Formula;
use super::vector::Vector;
use super::{Half, Lanes, halves};

/// The instructions of the products. They are chosen for each call, so that the formulas around
/// them are compiled only once.
#[derive(Clone, Copy, Debug)]
pub(super) struct Multiplier {
    has_avx512: bool,
}

impl Multiplier {
    pub(super) fn detect() -> Option<Self> {
        let has_avx2 = is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma");
        has_avx2.then_some(Self { has_avx512: false })
    }

    pub(super) fn detect_avx512() -> Option<Self> {
        Self::detect().and(is_x86_feature_detected!("avx512f").then_some(Self { has_avx512: true }))
    }

    /// # Safety
    /// As for [`Fma::write`](super::Fma::write).
    // The compiler ignores `inline(never)` if the caller is compiled for other instructions.
    #[inline]
    #[target_feature(enable = "avx2,fma")]
    pub(super) unsafe fn write<P: Formula<N, L>, const N: usize, const L: usize>(
        self,
        out: *mut Lanes<L>,
        formula: P,
        factors: [*const Lanes<L>; N],
        constants: &Constants<L>,
    ) {
        // SAFETY: `self` says which instructions the processor has.
        unsafe {
            match self.has_avx512 {
                true => write_avx512(out, formula, factors, constants),
                false => formula.write_avx2(out, factors, constants),
            }
        }
    }
}

#[inline(never)]
#[target_feature(enable = "avx512f")]
unsafe fn write_avx512<P: Formula<N, L>, const N: usize, const L: usize>(
    out: *mut Lanes<L>,
    formula: P,
    factors: [*const Lanes<L>; N],
    constants: &Constants<L>,
) {
    // SAFETY: the pointers are valid, and `out` is written after the last read.
    unsafe {
        let limbs = formula.limbs::<Octet>(halves(factors, 0), constants);
        for (i, limb) in limbs.into_iter().enumerate() {
            (*out)[0][i] = Quad(_mm512_castpd512_pd256(limb.0));
            (*out)[1][i] = Quad(_mm512_extractf64x4_pd::<1>(limb.0));
        }
    }
}

/// Four lanes, for AVX2 and FMA.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Quad(pub(super) __m256d);

/// Defines operations that are one instruction each.
macro_rules! operations {
    ($($vis:vis $name:ident $(<$by:ident>)? ($($other:ident),*) = $instruction:expr;)*) => {$(
        #[inline(always)]
        #[allow(clippy::missing_transmute_annotations, clippy::useless_transmute)]
        $vis fn $name $(<const $by: i32>)? (self $(, $other: Self)*) -> Self {
            // SAFETY: the processor has the instruction, and all bits are a valid vector.
            unsafe { transmute($instruction(transmute(self) $(, transmute($other))*)) }
        }
    )*};
}

impl Quad {
    operations! {
        pub(super) or(other) = _mm256_or_si256;
        pub(super) xor(other) = _mm256_xor_pd;
        pub(super) shl<BY>() = _mm256_slli_epi64::<BY>;
        pub(super) shr<BY>() = _mm256_srli_epi64::<BY>;
        even_lanes(other) = _mm256_unpacklo_epi64;
        odd_lanes(other) = _mm256_unpackhi_epi64;
        lower_pairs(other) = _mm256_permute2x128_si256::<0x20>;
        upper_pairs(other) = _mm256_permute2x128_si256::<0x31>;
    }

    #[inline(always)]
    pub(super) fn transposed([a, b, c, d]: [Self; 4]) -> [Self; 4] {
        let [ab_even, cd_even] = [a.even_lanes(b), c.even_lanes(d)];
        let [ab_odd, cd_odd] = [a.odd_lanes(b), c.odd_lanes(d)];
        [
            ab_even.lower_pairs(cd_even),
            ab_odd.lower_pairs(cd_odd),
            ab_even.upper_pairs(cd_even),
            ab_odd.upper_pairs(cd_odd),
        ]
    }
}

impl Vector for Quad {
    #[inline(always)]
    fn constant(number: &Quad) -> Self {
        *number
    }

    #[inline(always)]
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
        halves[0][limb]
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

/// Eight lanes, for AVX-512.
#[derive(Clone, Copy)]
#[repr(transparent)]
struct Octet(__m512d);

impl Vector for Octet {
    #[inline(always)]
    fn constant(number: &Quad) -> Self {
        // SAFETY: the processor has the instruction.
        Octet(unsafe { _mm512_set1_pd(f64::from_bits(number.words()[0])) })
    }

    #[inline(always)]
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self {
        let Quad(low) = halves[0][limb];
        let Quad(high) = halves[1][limb];
        // SAFETY: as above.
        Octet(unsafe { _mm512_insertf64x4::<1>(_mm512_castpd256_pd512(low), high) })
    }

    operations! {
        add(other) = _mm512_add_pd;
        sub(other) = _mm512_sub_pd;
        mul_add(factor, addend) = _mm512_fmadd_pd;
        add_bits(other) = _mm512_add_epi64;
        and(mask) = _mm512_and_si512;
        above_48_bits() = _mm512_srli_epi64::<48>;
        above_51_bits() = _mm512_srli_epi64::<51>;
        pinned() = pinned;
    }
}

#[inline]
#[target_feature(enable = "avx512f")]
fn pinned(mut vector: __m512d) -> __m512d {
    // SAFETY: the assembly is empty.
    unsafe { asm!("/* {} */", inout(zmm_reg) vector, options(nomem, nostack, preserves_flags)) };
    vector
}
