//! The bounds that the limbs of five times 51 bits depend on.

#![allow(clippy::expect_used)]

use super::*;
use crate::arith::packed::Packed;
use ark_bn254::Fq;
use ark_ff::Field;

#[test]
#[ignore = "needs AVX2 and FMA"]
fn with_avx2_products_and_reduced_elements_are_as_small_as_their_users_need() {
    let simd = Fma254::<Fq>::detect().expect("needs AVX2 and FMA");
    let top = |lanes: &Lanes| {
        let limbs = lanes.map(|half| half[LIMBS - 1]);
        // SAFETY: four floating-point numbers have the size of the vector, and all bits are valid.
        let limbs = limbs.map(|limb| unsafe { std::mem::transmute::<_, [f64; 4]>(limb) });
        limbs.as_flattened().iter().fold(0.0, |most: f64, limb| most.max(limb.abs()))
    };
    let of_p = (<Fq as Prime254>::MODULUS[3] >> 12) as f64;
    let mut x: [Fq; 8] =
        std::array::from_fn(|i| Fq::from(i as u64 + 3).inverse().unwrap_or_default());
    for _ in 0..200 {
        let a = simd.gather(x.map(|element| Element::pack(&element)).each_ref());
        let (wide, other) = (simd.sub::<2>(&a, &simd.rotated::<1>(&a)), simd.rotated::<2>(&a));
        assert!(top(&simd.mul(&a, &other)) < 0.61 * of_p);
        assert!(top(&simd.mul_add(&wide, &wide, &wide, &wide)) < 1.27 * of_p);
        assert!(top(&simd.weakly_reduced(&simd.add(&wide, &wide))) < 0.502 * of_p);
        x = x.map(|element| Field::square(&element) + Fq::from(5));
    }
}
