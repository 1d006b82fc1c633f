//! The steps of [`Sums`](super::sums::Sums) in assembly for AVX2. With only sixteen registers, the
//! compiler would keep some of the sums in memory.
//!
//! Registers 0 and 1 hold constants, 2 the number of a row, and 3 a term. The others hold sums.
//! With narrow elements, each step is done for half 0 and then for half 1, and each has six of
//! these registers. A `wide` half has all twelve.
//!
//! The products of a formula overflow Skylake's cache of decoded instructions, so the size of the
//! code counts. Low registers have shorter encodings. So have offsets from -128 to 127, which is
//! why each row has its own pointer, to its fifth limb.

/// The register of a sum, or with `above` that of the next one.
#[rustfmt::skip]
macro_rules! sum {
    (wide 0) => { "ymm4" };
    (wide 1) => { "ymm5" };
    (wide 2) => { "ymm6" };
    (wide 3) => { "ymm7" };
    (wide 4) => { "ymm8" };
    (wide 5) => { "ymm9" };
    (wide 6) => { "ymm10" };
    (wide 7) => { "ymm11" };
    (wide 8) => { "ymm12" };
    (wide 9) => { "ymm13" };
    (wide 10) => { "ymm14" };
    (wide 11) => { "ymm15" };
    (wide 12) => { sum!(wide 0) };
    (wide 13) => { sum!(wide 1) };
    (wide 14) => { sum!(wide 2) };
    (wide 15) => { sum!(wide 3) };
    ($half:tt 0) => { pick!($half "ymm4" "ymm10") };
    ($half:tt 1) => { pick!($half "ymm5" "ymm11") };
    ($half:tt 2) => { pick!($half "ymm6" "ymm12") };
    ($half:tt 3) => { pick!($half "ymm7" "ymm13") };
    ($half:tt 4) => { pick!($half "ymm8" "ymm14") };
    ($half:tt 5) => { pick!($half "ymm9" "ymm15") };
    ($half:tt 6) => { sum!($half 0) };
    ($half:tt 7) => { sum!($half 1) };
    ($half:tt 8) => { sum!($half 2) };
    ($half:tt 9) => { sum!($half 3) };
    ($half:tt above 0) => { sum!($half 1) };
    ($half:tt above 1) => { sum!($half 2) };
    ($half:tt above 2) => { sum!($half 3) };
    ($half:tt above 3) => { sum!($half 4) };
    ($half:tt above 4) => { sum!($half 5) };
    ($half:tt above 5) => { sum!($half 6) };
    ($half:tt above 6) => { sum!($half 7) };
    ($half:tt above 7) => { sum!($half 8) };
    ($half:tt above 8) => { sum!($half 9) };
    ($half:tt above 9) => { sum!($half 10) };
    ($half:tt above 10) => { sum!($half 11) };
    ($half:tt above 11) => { sum!($half 12) };
    ($half:tt above 12) => { sum!($half 13) };
    ($half:tt above 13) => { sum!($half 14) };
    ($half:tt above 14) => { sum!($half 15) };
}

#[rustfmt::skip]
macro_rules! pick {
    (1 $first:literal $second:literal) => { $second };
    ($half:tt $first:literal $second:literal) => { $first };
}

/// The address of a constant.
macro_rules! constant {
    ($name:literal) => {
        concat!("[{p} + {", $name, "}]")
    };
}

/// The address of the start value of a sum, or of the next one.
macro_rules! begin {
    ($i:tt $(+ $next:tt)?) => {
        concat!("[{p} + {begin} + 32*", $i, $(" + 32*", $next,)? "]")
    };
}

/// The address of a limb of a or c.
macro_rules! limb {
    ($factor:literal, $half:tt, $i:tt) => {
        concat!("[", $factor, pick!($half "" " + 160"), " + 32*", $i, " - 128]")
    };
}

/// The address of a digit, or of the quotient that cancels it.
macro_rules! kept {
    ($half:tt, digit $i:tt) => {
        concat!("[{kept} + 64*", $i, pick!($half "" " + 32"), "]")
    };
    ($half:tt, quotient $i:tt) => {
        concat!("[{kept} + 64*", $i, pick!($half "" " + 32"), " - 64*{folded} - 128]")
    };
}

/// Multiplies register 2 by limbs of a row, whose first limb belongs to the sum `$first`.
#[rustfmt::skip]
macro_rules! terms {
    ($half:tt, $row:expr, $first:tt, [$($i:tt)*] [$($new:tt)*]) => {
        concat!(
            $(terms!(@$half, $row, $first, $i, sum!($half above $i), "ymm3"),)*
            $(terms!(@$half, $row, $first, $new, "ymm3", begin!($new + 1)),)*
        )
    };
    (@$half:tt, $row:expr, $first:tt, $i:tt, $augend:expr, $addend:expr) => {
        concat!(
            "vmovapd ymm3, ymm0\n",
            "vfmadd231pd ymm3, ymm2, [", $row, " + 32*", $i, " - 32*", $first, " - 128]\n",
            "vpaddq ", sum!($half above $i), ", ", $augend, ", ", $addend, "\n",
            "vsubpd ymm3, ymm1, ymm3\n",
            "vfmadd231pd ymm3, ymm2, [", $row, " + 32*", $i, " - 32*", $first, " - 128]\n",
            "vpaddq ", sum!($half $i), ", ", sum!($half $i), ", ymm3\n",
        )
    };
}

/// Loads the number of a row, and adds its terms.
macro_rules! row {
    ($half:tt, $number:expr, $($terms:tt)*) => {
        concat!("vmovapd ymm2, ", $number, "\n", terms!($half, $($terms)*))
    };
}

/// One step for one half. In a square, b is a.
#[rustfmt::skip]
macro_rules! step {
    ($half:tt, $step:ident $i:tt $old:tt) => { step!($half, $step $i $old []) };
    ($half:tt, begin $i:tt) => { concat!("vmovdqa ", sum!($half $i), ", ", begin!($i), "\n") };
    ($half:tt, lowest) => {
        concat!(
            "vmovapd ymm2, ", limb!("{a}", $half, 0), "\n",
            "vmovapd ymm3, ymm0\n",
            "vfmadd231pd ymm3, ymm2, [", pick!($half "{b0}" "{b1}"), " - 128]\n",
            "vpaddq ", sum!($half 1), ", ymm3, ", begin!(1), "\n",
            "vsubpd ymm3, ymm0, ymm3\n",
            "vfmadd231pd ymm3, ymm2, [", pick!($half "{b0}" "{b1}"), " - 128]\n",
            "vmovapd ", kept!($half, digit 0), ", ymm3\n",
        )
    };
    ($half:tt, ab $i:tt $($sums:tt)*) => {
        row!($half, limb!("{a}", $half, $i), pick!($half "{b0}" "{b1}"), $i, $($sums)*)
    };
    ($half:tt, cd $i:tt $($sums:tt)*) => {
        row!($half, limb!("{c}", $half, $i), pick!($half "{d0}" "{d1}"), $i, $($sums)*)
    };
    ($half:tt, twice $i:tt $($sums:tt)*) => {
        concat!(
            "vmovapd ymm2, ", limb!("{a}", $half, $i), "\n",
            "vaddpd ymm2, ymm2, ymm2\n",
            terms!($half, pick!($half "{b0}" "{b1}"), $i, $($sums)*),
        )
    };
    ($half:tt, fixed $i:tt $($sums:tt)*) => {
        row!($half, limb!("{a}", $half, $i), concat!("{row", $i, "}"), "{folded}", $($sums)*)
    };
    ($half:tt, fold $i:tt $($sums:tt)*) => {
        row!($half, kept!($half, digit $i), concat!("{row", $i, "}"), "{folded}", $($sums)*)
    };
    ($half:tt, multiple $i:tt $($sums:tt)*) => {
        row!($half, kept!($half, quotient $i), "{p}", $i, $($sums)*)
    };
    // Only this step uses `vfmadd213pd`, which the model takes for `Vector::mul_cancel`.
    ($half:tt, cancel $i:tt $($sums:tt)*) => {
        concat!(
            "vmovapd ymm2, ", kept!($half, quotient $i), "\n",
            "vmovapd ymm3, ", constant!("scaled_p"), "\n",
            "vfmadd213pd ymm3, ymm2, ", kept!($half, digit $i), "\n",
            "vfmadd132pd ymm3, ymm0, ", constant!("unscale"), "\n",
            "vpaddq ", sum!($half above $i), ", ", sum!($half above $i), ", ymm3\n",
            terms!($half, "{p}", $i, $($sums)*),
        )
    };
    ($half:tt, digit $i:tt) => {
        concat!(
            "vpand ymm2, ", sum!($half $i), ", ", constant!("digit_mask"), "\n",
            "vsubpd ymm2, ymm2, ", constant!("scaled_centre"), "\n",
            "vpsrlq ymm3, ", sum!($half $i), ", {bits}\n",
            "vpaddq ", sum!($half above $i), ", ", sum!($half above $i), ", ymm3\n",
        )
    };
    ($half:tt, take 0) => {
        concat!(
            step!($half, digit 0),
            "vmulpd ymm2, ymm2, ", constant!("unscale"), "\n",
            "vmovapd ", kept!($half, digit 0), ", ymm2\n",
        )
    };
    ($half:tt, take $i:tt) => {
        concat!(step!($half, digit $i), "vmovapd ", kept!($half, digit $i), ", ymm2\n")
    };
    ($half:tt, quotient $i:tt) => {
        concat!(
            step!($half, take $i),
            "vmovapd ymm3, ymm0\n",
            "vfmadd231pd ymm3, ymm2, ", constant!("negated_inverse"), "\n",
            "vsubpd ymm3, ymm0, ymm3\n",
            "vfmadd231pd ymm3, ymm2, ", constant!("negated_inverse"), "\n",
            "vmovapd ", kept!($half, quotient $i), ", ymm3\n",
        )
    };
}

/// How far a constant is from the fifth limb of p.
macro_rules! offset {
    ($limbs:tt, $name:ident) => {
        std::mem::offset_of!(Constants<$limbs>, $name) as isize
            - std::mem::offset_of!(Constants<$limbs>, p) as isize
            - 128
    };
}

/// Runs the steps, and gives the upper sums of each half. Each operand points to a `Half`.
macro_rules! assembly {
    (5, $constants:ident . $begin:ident, $($operand:ident = $row:expr),*; $(($($step:tt)*))*) => {{
        let mut sums = [[Quad::splat(0.0); 5]; 2];
        let [[a0, a1, a2, a3, a4], [b0, b1, b2, b3, b4]] = &mut sums;
        assembly!(
            @5, $constants.$begin, $($operand = $row),*;
            concat!($(step!(0, $($step)*), step!(1, $($step)*),)*);
            out("ymm9") a0.0, out("ymm4") a1.0, out("ymm5") a2.0, out("ymm6") a3.0,
            out("ymm7") a4.0, out("ymm15") b0.0, out("ymm10") b1.0, out("ymm11") b2.0,
            out("ymm12") b3.0, out("ymm13") b4.0, out("ymm8") _, out("ymm14") _,
        );
        sums
    }};
    (8, $constants:ident . $begin:ident, $($operand:ident = $row:expr),*; $(($($step:tt)*))*) => {{
        let mut sums = [[Quad::splat(0.0); 8]];
        let [[a0, a1, a2, a3, a4, a5, a6, a7]] = &mut sums;
        assembly!(
            @8, $constants.$begin, $($operand = $row),*;
            concat!($(step!(wide, $($step)*),)*);
            out("ymm12") a0.0, out("ymm13") a1.0, out("ymm14") a2.0, out("ymm15") a3.0,
            out("ymm4") a4.0, out("ymm5") a5.0, out("ymm6") a6.0, out("ymm7") a7.0,
            out("ymm8") _, out("ymm9") _, out("ymm10") _, out("ymm11") _,
        );
        sums
    }};
    (
        @$limbs:tt, $constants:ident . $begin:ident, $($operand:ident = $row:expr),*;
        $steps:expr; $($outputs:tt)*
    ) => {{
        use std::arch::asm;
        let mut kept = std::mem::MaybeUninit::<[[Quad; 2]; 2 + $limbs]>::uninit();
        let all = std::ptr::from_ref($constants);
        asm!(
            "vmovapd ymm0, [{p} + {shift_high}]",
            "vmovapd ymm1, [{p} + {shifts}]",
            $steps,
            $($operand = in(reg) $row.byte_add(128),)*
            p = in(reg) &raw const (*all).p[4],
            kept = in(reg) kept.as_mut_ptr().byte_add(128),
            bits = const limb_bits($limbs),
            folded = const folded($limbs),
            begin = const offset!($limbs, $begin),
            scaled_p = const offset!($limbs, scaled_p),
            negated_inverse = const offset!($limbs, negated_inverse),
            digit_mask = const offset!($limbs, digit_mask),
            unscale = const offset!($limbs, unscale),
            scaled_centre = const offset!($limbs, scaled_centre),
            shift_high = const offset!($limbs, shift_high),
            shifts = const offset!($limbs, shifts),
            $($outputs)*
            out("ymm0") _, out("ymm1") _, out("ymm2") _, out("ymm3") _,
            options(nostack)
        );
    }};
}
