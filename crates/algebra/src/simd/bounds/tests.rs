//! The model computes what the kernels should, and it notices overflows.

use ark_bn254::{Fq, Fr};
use num_bigint::{BigInt, BigUint};

use super::bound::{Bound, modulus};
use super::integer::{Range, power};
use super::*;
use crate::simd::{Lazy, Simd};
use crate::tests::cases;

/// The bound that only this number has.
fn exactly<S: Kernel>(number: &BigInt) -> Bound {
    let half = if S::IS_SIGNED { power(S::LIMB_BITS - 1) } else { BigInt::ZERO };
    let mut rest = number.clone();
    let limbs = (1..S::LIMBS).map(|_| {
        let limb = ((&rest + &half) & (power(S::LIMB_BITS) - 1u8)) - &half;
        rest = (&rest - &limb) >> S::LIMB_BITS;
        Range::new(limb.clone(), limb)
    });
    Bound { limbs: limbs.collect(), number: Range::new(number.clone(), number.clone()) }
}

/// For single numbers, the model is an emulator. So this also tests IFMA on any processor.
fn assert_emulates<S: Kernel, F: ark_ff::PrimeField>() {
    let formula = |s: S, operands: &mut [S::Lanes]| {
        let negative = s.negate_where::<2>(&operands[1], 255);
        let difference = s.sub::<2>(&operands[0], &operands[1]);
        let products = s.mul_add(&operands[0], &negative, &operands[1], &operands[1]);
        let mut square = S::ZERO;
        s.set_square(&mut square, &operands[0]);
        s.weakly_reduced(&s.sub_twice::<6>(&products, &square, &s.mul(&difference, &operands[0])))
    };
    let worst = Bound::after(&[Bound::reduced::<S>(), Bound::reduced::<S>()], formula);
    let p = modulus::<S>();
    let radix = power(S::LIMB_BITS * S::LIMBS as u64);
    let mut rng = cases::rng(1);
    for _ in 0..cases::count(8) {
        let [a, b] = [(); 2].map(|()| {
            let number = BigInt::from(Into::<BigUint>::into(cases::number::<F>(&mut rng)));
            if S::IS_SIGNED && number > &p / 2 { number - &p } else { number }
        });
        let found = Bound::after(&[exactly::<S>(&a), exactly::<S>(&b)], formula);
        found.widened_to::<S>(worst.clone());
        assert_eq!(found.number.min, found.number.max);
        let error = found.number.min * &radix + 3 * &a * &a - &b * &b;
        assert_eq!(error % &p, BigInt::ZERO, "{a:x}, {b:x}");
    }
}

#[test]
fn single_numbers_give_exact_results_within_the_worst_case() {
    assert_emulates::<Fma381, ark_bls12_381::Fq>();
    assert_emulates::<Ifma381, ark_bls12_381::Fq>();
    assert_emulates::<Fma254<Fq>, Fq>();
    assert_emulates::<Ifma254<Fq>, Fq>();
    assert_emulates::<Fma254<Fr>, Fr>();
    assert_emulates::<Ifma254<Fr>, Fr>();
    assert_emulates::<Fma254<ark_bls12_381::Fr>, ark_bls12_381::Fr>();
    assert_emulates::<Ifma254<ark_bls12_381::Fr>, ark_bls12_381::Fr>();
}

fn square<S: Kernel>(factor: fn(S, &mut [S::Lanes]) -> S::Lanes) {
    let factor = Bound::after(&vec![Bound::reduced::<S>(); 2], factor);
    Bound::after::<S>(&[factor], |s, operands| s.mul(&operands[0], &operands[0]));
}

#[test]
#[should_panic = "overflows"]
fn a_factor_without_its_carries_is_noticed() {
    square::<Ifma254<Fq>>(|s, operands| s.lazy_add(&operands[0], &operands[1]));
}

#[test]
#[should_panic = "overflows"]
fn a_factor_that_may_be_negative_is_noticed() {
    square::<Ifma381>(|s, operands| s.sub::<1>(&operands[0], &operands[1]));
}

#[test]
#[should_panic = "neither exact nor rounded at a fixed bit"]
fn a_product_that_changes_the_exponent_is_noticed() {
    square::<Fma254<Fq>>(|s, operands| s.add(&s.add(&operands[0], &operands[1]), &operands[1]));
}
