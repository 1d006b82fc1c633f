//! Recognises circomlib's hashes by the highest 64 bits of a few of their constants.
//!
//! The lower bits can differ, because circom adds a constant key or input to a round's constant.

use super::Bn254Part;
use super::scalar::Scalar;

/// For 1 to 16 inputs: `C[1]` of the round constants, and `M[1][1]` of the matrix. `--O2` can hide
/// either of them.
const POSEIDON: [[u64; 2]; 16] = [
    [0x0c03_5653_0896_eec4, 0x1274_e649_a32e_d355],
    [0x00f1_4452_35f2_148c, 0x2e24_19f9_ec02_ec39],
    [0x265d_dfe1_27dd_51bd, 0x083a_bff5_e100_51f0],
    [0x0554_d736_315b_8662, 0x2811_5465_1c92_1e74],
    [0x0ab7_b291_388e_5c9e, 0x192e_16d1_7d95_6b25],
    [0x1322_f0ff_fc7e_4854, 0x0cc7_eabb_154a_a795],
    [0x2fa4_6f5d_ba99_09ce, 0x2089_c597_feaa_4ca9],
    [0x1b86_e639_08c4_b12a, 0x2591_580b_73e7_b5d5],
    [0x01e1_f45c_ff3e_7416, 0x0a5b_604c_958b_c900],
    [0x0695_03d4_17e2_5f45, 0x1495_af03_dc91_80c8],
    [0x2b10_9ae0_37ed_3036, 0x04c4_0618_20cd_a9bf],
    [0x29f9_fbda_3c99_9836, 0x09ef_3492_ad19_dd1d],
    [0x2b73_80d8_b25b_ca64, 0x237e_3998_0f90_07bb],
    [0x0b60_a288_0532_4295, 0x0793_0cd5_256f_8ab7],
    [0x1f60_381b_83b4_4a8f, 0x187a_ae26_1ef3_ee21],
    [0x12e9_f46c_d823_1bb0, 0x065e_134c_b8d8_4447],
];
/// The first two round constants after the 0.
const MIMC_7: [u64; 2] = [0x2e2e_bbb1_7829_6b63, 0x21bf_c154_b5b0_71d2];
const MIMC_SPONGE: [u64; 2] = [0x0fbe_43c3_6a80_e36d, 0x0b1b_e1e5_5d11_38dc];

/// The hash that has this constant.
#[inline]
pub(super) fn with([.., highest]: Scalar) -> Option<Bn254Part> {
    if POSEIDON.as_flattened().contains(&highest) {
        Some(Bn254Part::Poseidon)
    } else if MIMC_7.contains(&highest) {
        Some(Bn254Part::Mimc7)
    } else {
        MIMC_SPONGE.contains(&highest).then_some(Bn254Part::MimcSponge)
    }
}
