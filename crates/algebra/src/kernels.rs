//! Selects a vector kernel. The MSM, the NTT, Poseidon and the self-check all choose here.
//!
//! To add a kernel, write a module in `simd` with a type that implements `Simd` and has a function
//! `detect`. A kernel for 254 bits also implements `Lazy`. Then give it a line below, and cover it
//! in the model of `simd/bounds`. Other vectors with fused multiply-adds need only a file in
//! `simd/fma`.

/// `with_kernel!(field, instructions, |kernel, name| result)` gives the result for the first listed
/// kernel that the instructions admit and the processor has, or `None`.
macro_rules! with_kernel {
    (blst_fp, $($call:tt)*) => {
        $crate::kernels::first_available!([
            "x86_64", Best, "AVX-512 IFMA", $crate::simd::ifma::Ifma381::detect();
            "x86_64", Best, "AVX-512", $crate::simd::fma::Fma381::detect_avx512();
            "x86_64", Avx2, "AVX2 and FMA", $crate::simd::fma::Fma381::detect();
            "wasm32" + "simd128", Best, "relaxed SIMD", $crate::simd::fma::Fma381::detect();
        ] $($call)*)
    };
    ($prime254:ty, $($call:tt)*) => {
        $crate::kernels::first_available!([
            "x86_64", Best, "AVX-512 IFMA", $crate::simd::ifma::Ifma254::<$prime254>::detect();
            "x86_64", Best, "AVX-512", $crate::simd::fma::Fma254::<$prime254>::detect_avx512();
            "x86_64", Avx2, "AVX2 and FMA", $crate::simd::fma::Fma254::<$prime254>::detect();
            "aarch64", Avx2, "NEON", $crate::simd::fma::Fma254::<$prime254>::chosen_neon();
            "wasm32" + "simd128", Best, "relaxed SIMD", $crate::simd::fma::Fma254::<$prime254>::detect();
        ] $($call)*)
    };
}

macro_rules! first_available {
    (
        [$($arch:literal $(+ $feature:literal)?, $level:ident, $label:literal, $detected:expr;)*]
        $instructions:expr, |$kernel:pat_param, $name:pat_param| $result:expr
    ) => {
        'found: {
            $(#[cfg(all(target_arch = $arch $(, target_feature = $feature)?))]
            if $instructions.admit($crate::Instructions::$level)
                && let (Some($kernel), $name) = ($detected, $label)
            {
                break 'found Some($result);
            })*
            None
        }
    };
}

pub(crate) use {first_available, with_kernel};
