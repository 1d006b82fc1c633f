//! The base field of BLS12-381 and its quadratic extension, over which G1 and G2 are defined.
//!
//! `blst` computes products and inverses. Sums and differences are computed here, because they take
//! less time than calling a function. In WebAssembly they are long, so they are not inlined.
//!
//! Elements are in `blst`'s form: Montgomery form with R = 2^384, reduced, in little-endian limbs
//! of 64 bits.

// Needed to call `blst`'s field functions. Each takes valid, initialised elements by reference and
// writes one.
#![allow(unsafe_code)]

use blst::{
    blst_fp, blst_fp_eucl_inverse, blst_fp_mul, blst_fp_sqr, blst_fp2, blst_fp2_eucl_inverse,
    blst_fp2_mul, blst_fp2_sqr,
};

use super::{BaseField, Components, difference, mask, select, sum};

/// The modulus p.
pub const MODULUS: [u64; 6] = [
    0xb9fe_ffff_ffff_aaab,
    0x1eab_fffe_b153_ffff,
    0x6730_d2a0_f6b0_f624,
    0x6477_4b84_f385_12bf,
    0x4b1b_a7b6_434b_acd7,
    0x1a01_11ea_397f_e69a,
];

impl BaseField for blst_fp {
    type Prime = blst_fp;
    const ZERO: Self = blst_fp { l: [0; 6] };
    /// 2^384 modulo p.
    const ONE: Self = blst_fp {
        l: [
            0x7609_0000_0002_fffd,
            0xebf4_000b_c40c_0002,
            0x5f48_9857_53c7_58ba,
            0x77ce_5853_7052_5745,
            0x5c07_1a97_a256_ec6d,
            0x15f6_5ec3_fa80_e493,
        ],
    };

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn add(&self, other: &Self) -> Self {
        // The sum is below 2 p, which fits into 384 bits.
        let sum = sum(&self.l, &other.l);
        let (reduced, is_reduced) = difference(&sum, &MODULUS);
        blst_fp { l: select(is_reduced, &sum, &reduced) }
    }

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn sub(&self, other: &Self) -> Self {
        let (difference, is_below) = difference(&self.l, &other.l);
        blst_fp { l: sum(&difference, &MODULUS.map(|word| word & mask(is_below))) }
    }

    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    fn negated_if(&self, wanted: bool) -> Self {
        let (negative, _) = difference(&MODULUS, &self.l);
        blst_fp { l: select(wanted & !self.is_zero(), &negative, &self.l) }
    }

    #[inline]
    fn set_product(&mut self, a: &Self, b: &Self) {
        // SAFETY: all three are valid elements. Only the first is written, and it does not alias
        // the others.
        unsafe { blst_fp_mul(self, a, b) };
    }

    #[inline]
    fn set_square(&mut self, a: &Self) {
        // SAFETY: both are valid elements. Only the first is written, and it does not alias the
        // other.
        unsafe { blst_fp_sqr(self, a) };
    }

    #[inline]
    fn mul_assign(&mut self, other: &Self) {
        let this: *mut Self = self;
        // SAFETY: `this` and `other` are valid elements that do not alias. `blst` allows the result
        // to be the first factor as well.
        unsafe { blst_fp_mul(this, this, other) };
    }

    #[inline]
    fn norm(&self) -> blst_fp {
        *self
    }

    #[inline]
    fn set_div(&mut self, a: &Self, _b: &Self, reciprocal: &blst_fp) {
        self.set_product(a, reciprocal);
    }

    fn invert(&self) -> Self {
        let mut out = Self::ZERO;
        // SAFETY: both are valid elements. Only `out` is written, and it does not alias `self`.
        // `blst` returns zero for zero.
        unsafe { blst_fp_eucl_inverse(&mut out, self) };
        out
    }

    #[inline]
    fn is_zero(&self) -> bool {
        self.l.iter().fold(0, |all, word| all | word) == 0
    }
}

impl BaseField for blst_fp2 {
    type Prime = blst_fp;
    const ZERO: Self = blst_fp2 { fp: [blst_fp::ZERO, blst_fp::ZERO] };
    const ONE: Self = blst_fp2 { fp: [blst_fp::ONE, blst_fp::ZERO] };

    #[inline]
    fn add(&self, other: &Self) -> Self {
        blst_fp2 { fp: [self.fp[0].add(&other.fp[0]), self.fp[1].add(&other.fp[1])] }
    }

    #[inline]
    fn sub(&self, other: &Self) -> Self {
        blst_fp2 { fp: [self.fp[0].sub(&other.fp[0]), self.fp[1].sub(&other.fp[1])] }
    }

    #[inline]
    fn negated_if(&self, wanted: bool) -> Self {
        blst_fp2 { fp: [self.fp[0].negated_if(wanted), self.fp[1].negated_if(wanted)] }
    }

    #[inline]
    fn set_product(&mut self, a: &Self, b: &Self) {
        // SAFETY: all three are valid elements. Only the first is written, and it does not alias
        // the others.
        unsafe { blst_fp2_mul(self, a, b) };
    }

    #[inline]
    fn set_square(&mut self, a: &Self) {
        // SAFETY: both are valid elements. Only the first is written, and it does not alias the
        // other.
        unsafe { blst_fp2_sqr(self, a) };
    }

    #[inline]
    fn mul_assign(&mut self, other: &Self) {
        let this: *mut Self = self;
        // SAFETY: `this` and `other` are valid elements that do not alias. `blst` allows the result
        // to be the first factor as well.
        unsafe { blst_fp2_mul(this, this, other) };
    }

    #[inline]
    fn norm(&self) -> blst_fp {
        self.fp[0].square().add(&self.fp[1].square())
    }

    #[inline]
    fn set_div(&mut self, a: &Self, b: &Self, reciprocal: &blst_fp) {
        self.set_product(a, &blst_fp2 { fp: [b.fp[0], b.fp[1].neg()] });
        self.fp.iter_mut().for_each(|component| component.mul_assign(reciprocal));
    }

    fn invert(&self) -> Self {
        let mut out = Self::ZERO;
        // SAFETY: both are valid elements. Only `out` is written, and it does not alias `self`.
        // `blst` returns zero for zero.
        unsafe { blst_fp2_eucl_inverse(&mut out, self) };
        out
    }

    #[inline]
    fn is_zero(&self) -> bool {
        self.fp[0].is_zero() & self.fp[1].is_zero()
    }
}

impl Components<1> for blst_fp {
    fn components(&self) -> [&blst_fp; 1] {
        [self]
    }

    fn from_components([element]: [blst_fp; 1]) -> Self {
        element
    }
}

impl Components<2> for blst_fp2 {
    fn components(&self) -> [&blst_fp; 2] {
        self.fp.each_ref()
    }

    fn from_components(fp: [blst_fp; 2]) -> Self {
        blst_fp2 { fp }
    }
}
