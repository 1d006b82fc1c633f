//! Inputs for the tests that compare our arithmetic with a library's. They are the same in every
//! run, except with `ZKPNET_LONG`, which makes them many and new. `PROPTEST_RNG_SEED` replays the
//! seed that a failed test has printed, and `PROPTEST_CASES` sets the number of cases.

use crate::random::Sample;
use ark_ff::{Field, PrimeField};
use blst::{blst_fp, blst_fp2};
use getrandom::SysRng;
use num_bigint::BigUint;
use proptest::test_runner::{Config, RngSeed};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng, UnwrapErr};

use crate::field::BaseField;

pub(crate) fn usual_or_long<T>(usual: T, long: T) -> T {
    if std::env::var_os("ZKPNET_LONG").is_some() { long } else { usual }
}

fn setting<T: std::str::FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.parse().ok()
}

fn seed(usual: u64) -> u64 {
    let seed =
        setting("PROPTEST_RNG_SEED").unwrap_or(usual_or_long(usual, UnwrapErr(SysRng).next_u64()));
    println!("PROPTEST_RNG_SEED={seed}");
    seed
}

pub(crate) fn count(usual: u32) -> u32 {
    setting("PROPTEST_CASES").unwrap_or(usual_or_long(usual, 20 * usual))
}

pub(crate) fn rng(usual_seed: u64) -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(seed(usual_seed))
}

pub(crate) fn config(usual_count: u32) -> Config {
    Config { rng_seed: RngSeed::Fixed(seed(33)), ..Config::with_cases(count(usual_count)) }
}

/// A number that is often next to 0, p/2, p or a power of two, or has limbs at the ends of their
/// range. Carries fail there, and uniform numbers never get there.
pub(crate) fn number<F: PrimeField>(rng: &mut ChaCha8Rng) -> F {
    let one = BigUint::from(1u8);
    let centre = match rng.next_u32() % 8 {
        0 => F::ZERO,
        1 => F::from(F::MODULUS_MINUS_ONE_DIV_TWO),
        2 => F::from(one << (rng.next_u32() % F::MODULUS_BIT_SIZE)),
        3..6 => {
            let bits = pick(rng, &[51, 52, 64]);
            let full = u64::MAX >> (64 - bits);
            let ends = [0, 1, full / 2, full / 2 + 1, full, rng.next_u64() & full];
            let ends = [pick(rng, &ends), pick(rng, &ends)];
            let limbs = (0..8).fold(BigUint::ZERO, |high, _| (high << bits) + pick(rng, &ends));
            F::from(limbs % (one << (F::MODULUS_BIT_SIZE - pick(rng, &[1, 2]))))
        }
        _ => F::sample(rng),
    };
    pick(rng, &[centre, centre, -centre]) + pick(rng, &[F::ZERO, F::ZERO, F::ONE, -F::ONE])
}

/// Elements whose components are a [`number`], as they are or in one of our Montgomery forms.
pub(crate) fn elements<F: Field>(rng: &mut ChaCha8Rng, len: usize) -> Vec<F> {
    let is_wide = F::BasePrimeField::MODULUS_BIT_SIZE > 256;
    let radix_bits = pick(rng, if is_wide { &[0, 384, 408, 416] } else { &[0, 255, 256, 260] });
    let factor = F::ONE / F::from(2u8).pow([radix_bits]);
    let element =
        |_| F::from_base_prime_field_elems((0..F::extension_degree()).map(|_| number(rng)));
    (0..len).filter_map(element).map(|element| element * factor).collect()
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    choices[rng.next_u32() as usize % choices.len()]
}

/// A field of arkworks, and the type with which we compute in it.
pub(crate) trait Reference: Field {
    type Ours: BaseField + std::fmt::Debug;
    fn ours(self) -> Self::Ours;
}

macro_rules! references {
    ($($field:ty => $ours:ty, |$value:ident| $converted:expr;)*) => {$(
        impl Reference for $field {
            type Ours = $ours;
            fn ours(self) -> $ours {
                let $value = self;
                $converted
            }
        }
    )*};
}

references! {
    ark_bn254::Fq => Self, |value| value;
    ark_bn254::Fq2 => Self, |value| value;
    ark_bn254::Fr => Self, |value| value;
    ark_bls12_381::Fq => blst_fp, |value| blst_fp { l: value.0.0 };
    ark_bls12_381::Fq2 => blst_fp2, |value| blst_fp2 { fp: [value.c0.ours(), value.c1.ours()] };
    ark_bls12_381::Fr => Self, |value| value;
}
