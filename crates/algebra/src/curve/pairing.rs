//! Products of pairings over `blst`: Miller loops that share their squarings, and one final
//! exponentiation.
//!
//! There are two kinds of Miller loop. [`miller_loop_of_lines`] takes points of G2 that are known
//! beforehand and whose lines are computed once. [`miller_loop`] takes points of G2 that come with
//! a proof. The module also sums multiples of points of G1.
//!
//! A pair that contains the identity contributes the factor 1. The caller must have checked that
//! all points lie in their groups.
//!
//! `unsafe` is used only to call `blst`, which has no safe interface for these functions.
#![allow(unsafe_code)]

use blst::{
    blst_final_exp, blst_fp, blst_fp_add, blst_fp_cneg, blst_fp_mul, blst_fp2, blst_fp6, blst_fp12,
    blst_fp12_conjugate, blst_fp12_mul, blst_fp12_mul_by_xy00z0, blst_fp12_sqr, blst_miller_loop_n,
    blst_p1_affine, blst_p1_mult, blst_p1s_mult_pippenger, blst_p1s_mult_pippenger_scratch_sizeof,
    blst_p2_affine, blst_precompute_lines,
};
use blstrs::{G1Affine, G1Projective, G2Affine};
use group::CurveAffine;
use group::{Curve, Group};

/// Lines of a Miller loop over the parameter of BLS12-381: one for each of its 63 doublings and 5
/// additions.
const LINES: usize = 68;
/// Doublings after each of the 5 additions, from the top bit. The parameter is -0xd201000000010000.
const DOUBLINGS: [usize; 5] = [2, 3, 9, 32, 16];
/// Bits of the scalars that combine proofs.
pub(crate) const SHORT_BITS: usize = 128;

/// The precomputed lines of a point of G2. `None` stands for the identity.
pub struct Lines(Option<Box<[blst_fp6; LINES]>>);

impl Lines {
    pub fn new(point: &G2Affine) -> Lines {
        if bool::from(point.is_identity()) {
            return Lines(None);
        }
        let mut lines = Box::new([blst_fp6::default(); LINES]);
        // SAFETY: `blst` reads one valid point and writes exactly 68 lines. The array has room for
        // 68.
        unsafe { blst_precompute_lines(lines.as_mut_ptr(), point.as_ref()) };
        Lines(Some(lines))
    }
}

impl Drop for Lines {
    /// They can be those of a false proof, which is as secret as its witness.
    fn drop(&mut self) {
        if let Some(lines) = &mut self.0 {
            crate::wiped::wipe(&mut lines[..], blst_fp6::default());
        }
    }
}

/// The result of a Miller loop, before the final exponentiation. The two kinds of loop give
/// different values for the same pairing product. The values are equal after the final
/// exponentiation.
#[derive(Clone, Copy)]
pub struct MillerValue(blst_fp12);

/// A value of a pairing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Target(blst_fp12);

impl Target {
    /// The neutral element.
    pub fn one() -> Target {
        Target(blst_fp12::default())
    }

    /// The coefficients of the extension of degree 12, over those of degrees 6 and 2.
    pub fn coefficients(&self) -> [[blst_fp2; 3]; 2] {
        self.0.fp6.map(|half| half.fp2)
    }
}

impl MillerValue {
    /// The value of an empty product.
    pub fn one() -> MillerValue {
        MillerValue(blst_fp12::default())
    }

    pub fn times(&self, other: &MillerValue) -> MillerValue {
        let mut out = blst_fp12::default();
        // SAFETY: three valid references; `blst` reads two, writes one, and keeps none.
        unsafe { blst_fp12_mul(&mut out, &self.0, &other.0) };
        MillerValue(out)
    }

    pub fn final_exponentiation(&self) -> Target {
        let mut out = blst_fp12::default();
        // SAFETY: two valid references; `blst` reads one, writes the other, and keeps none.
        unsafe { blst_final_exp(&mut out, &self.0) };
        Target(out)
    }
}

/// Computes the Miller loops of all pairs together. Each squaring is shared by all pairs.
pub fn miller_loop_of_lines(pairs: &[(G1Affine, &Lines)]) -> MillerValue {
    let ready: Vec<(Scaled, &[blst_fp6; LINES])> = pairs
        .iter()
        .filter(|(point, _)| !bool::from(point.is_identity()))
        .filter_map(|(point, lines)| Some((Scaled::new(point), lines.0.as_deref()?)))
        .collect();
    if ready.is_empty() {
        return MillerValue::one();
    }
    let mut value = blst_fp12::default();
    let mut step = 0;
    let mut multiply = |value: &mut blst_fp12| {
        for (point, lines) in &ready {
            let line = point.on(&lines[step]);
            let before = *value;
            // SAFETY: three valid references, none of which `blst` keeps.
            unsafe { blst_fp12_mul_by_xy00z0(value, &before, &line) };
        }
        step += 1;
    };
    // The first doubling would square 1, so only its line is multiplied.
    multiply(&mut value);
    for doublings in DOUBLINGS {
        multiply(&mut value);
        for _ in 0..doublings {
            let before = value;
            // SAFETY: two valid references, none of which `blst` keeps.
            unsafe { blst_fp12_sqr(&mut value, &before) };
            multiply(&mut value);
        }
    }
    // The curve's parameter is negative.
    // SAFETY: a valid reference.
    unsafe { blst_fp12_conjugate(&mut value) };
    MillerValue(value)
}

/// A point of G1 in the form in which lines are evaluated: (-2x, 2y). `blst` leaves this factor out
/// of its lines, so the point must contain it.
struct Scaled {
    x: blst_fp,
    y: blst_fp,
}

impl Scaled {
    fn new(point: &G1Affine) -> Scaled {
        let raw = point.as_ref();
        let mut double = blst_fp::default();
        let mut x = blst_fp::default();
        let mut y = blst_fp::default();
        // SAFETY: valid references, none of which `blst` keeps.
        unsafe {
            blst_fp_add(&mut double, &raw.x, &raw.x);
            blst_fp_cneg(&mut x, &double, true);
            blst_fp_add(&mut y, &raw.y, &raw.y);
        }
        Scaled { x, y }
    }

    fn on(&self, line: &blst_fp6) -> blst_fp6 {
        let scale = |element: &blst_fp2, factor: &blst_fp| {
            let mut out = blst_fp2::default();
            for (out, part) in out.fp.iter_mut().zip(&element.fp) {
                // SAFETY: valid references, none of which `blst` keeps.
                unsafe { blst_fp_mul(out, part, factor) };
            }
            out
        };
        blst_fp6 { fp2: [line.fp2[0], scale(&line.fp2[1], &self.x), scale(&line.fp2[2], &self.y)] }
    }
}

/// Computes the Miller loops of pairs whose points of G2 are used only once. Each squaring is
/// shared by up to 16 pairs.
pub fn miller_loop(pairs: &[(G1Affine, G2Affine)]) -> MillerValue {
    let mut in_g1 = Vec::with_capacity(pairs.len());
    let mut in_g2 = Vec::with_capacity(pairs.len());
    for (left, right) in pairs {
        // `blst` handles an identity only in a product of a single pair.
        if !bool::from(left.is_identity() | right.is_identity()) {
            let left: &blst_p1_affine = left.as_ref();
            let right: &blst_p2_affine = right.as_ref();
            in_g1.push(std::ptr::from_ref(left));
            in_g2.push(std::ptr::from_ref(right));
        }
    }
    if in_g1.is_empty() {
        return MillerValue::one();
    }
    let mut out = blst_fp12::default();
    // SAFETY: both arrays hold `in_g1.len()` pointers, each to a point that `pairs` keeps alive
    // during the call.
    unsafe { blst_miller_loop_n(&mut out, in_g2.as_ptr(), in_g1.as_ptr(), in_g1.len()) };
    MillerValue(out)
}

/// A point times a number below 2^128.
pub fn short_multiple(point: &G1Affine, scalar: u128) -> G1Affine {
    let point = G1Projective::from(point);
    let mut out = G1Projective::identity();
    // SAFETY: `blst` reads a point and 16 bytes, writes a point, and keeps no reference.
    unsafe {
        blst_p1_mult(out.as_mut(), point.as_ref(), scalar.to_le_bytes().as_ptr(), SHORT_BITS)
    };
    out.to_affine()
}

/// The sum of the points' multiples by little-endian numbers of `BYTES` bytes.
pub fn sum_of_multiples<const BYTES: usize>(
    points: &[G1Affine],
    scalars: &[[u8; BYTES]],
) -> G1Projective {
    let finite = points.iter().zip(scalars).filter(|(point, _)| !bool::from(point.is_identity()));
    let (in_g1, scalars): (Vec<*const blst_p1_affine>, Vec<*const u8>) =
        finite.map(|(point, bytes)| (std::ptr::from_ref(point.as_ref()), bytes.as_ptr())).unzip();
    let len = in_g1.len();
    if len == 0 {
        return G1Projective::identity();
    }
    let mut out = G1Projective::identity();
    // SAFETY: both arrays hold `len` pointers. They point to valid points and to `BYTES` bytes
    // each, which outlive the call. The scratch space has at least the size, in bytes, that `blst`
    // requires.
    unsafe {
        let mut scratch = vec![0u64; blst_p1s_mult_pippenger_scratch_sizeof(len).div_ceil(8)];
        blst_p1s_mult_pippenger(
            out.as_mut(),
            in_g1.as_ptr(),
            len,
            scalars.as_ptr(),
            8 * BYTES,
            scratch.as_mut_ptr(),
        );
    }
    out
}

#[cfg(test)]
mod tests;
