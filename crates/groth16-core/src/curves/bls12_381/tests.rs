//! `blst` gives the results of arkworks.

use ark_ec::pairing::Pairing;
use ark_ec::short_weierstrass::Affine;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::Field;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_algebra::random::Sample;

use super::*;

#[test]
fn products_of_pairings_are_those_of_arkworks() {
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    let g1 = [
        G1Affine::sample(&mut rng),
        G1Affine::zero(),
        G1Affine::sample(&mut rng),
        G1Affine::generator(),
    ];
    let g2 = [
        G2Affine::sample(&mut rng),
        G2Affine::sample(&mut rng),
        G2Affine::zero(),
        G2Affine::generator(),
    ];
    for len in 0..=4 {
        let expected = Bls12_381::multi_pairing(&g1[..len], &g2[..len]);
        assert_eq!(Bls12_381::pairing_product(&g1[..len], &g2[..len]), expected, "{len} pairs");
    }
}

fn assert_checks_are_those_of_arkworks<P: Subgroup>() {
    let mut rng = ChaCha20Rng::seed_from_u64(2);
    let on_curve = (0..16).filter_map(|_| Affine::<P>::with_x(Sample::sample(&mut rng), true));
    let outside: Vec<_> = on_curve.collect();
    assert!(outside.len() > 2);
    for point in outside {
        let inside = point.times_cofactor();
        assert!(Point::is_on_curve(&point) && !point.is_in_subgroup());
        assert!(Point::is_on_curve(&inside) && inside.is_in_subgroup());
        assert!(inside.is_in_correct_subgroup_assuming_on_curve());
        let [x, y] = inside.coordinates();
        assert!(!Point::is_on_curve(&Affine::<P>::known(x, y + P::BaseField::ONE)));
    }
    assert!(Point::is_on_curve(&Affine::<P>::zero()) && Affine::<P>::zero().is_in_subgroup());
}

#[test]
fn checks_of_points_are_those_of_arkworks() {
    assert_checks_are_those_of_arkworks::<ark_bls12_381::g1::Config>();
    assert_checks_are_those_of_arkworks::<ark_bls12_381::g2::Config>();
}

#[test]
fn the_inputs_give_the_same_point_alone_with_tables_and_with_buckets() {
    let mut rng = ChaCha20Rng::seed_from_u64(3);
    for len in [0, 1, 4, 5, 8, 9, 40] {
        let mut ic: Vec<_> = (0..=len).map(|_| G1Affine::sample(&mut rng)).collect();
        ic[len / 2] = G1Affine::zero();
        let mut inputs: Vec<_> = (0..len).map(|_| Fr::sample(&mut rng)).collect();
        inputs.iter_mut().zip([-1, 0]).for_each(|(input, edge)| *input = Fr::from(edge));
        let terms = ic[1..].iter().zip(&inputs).map(|(point, input)| *point * input);
        let expected = terms.fold(ic[0].into_group(), |sum, term| sum + term).into_affine();
        let in_g2 = [CurveAffine::generator(); 3];
        let ic = ic.iter().map(G1::from_ark).collect();
        let key = PreparedKey::from_points(CurveAffine::generator(), in_g2, ic);
        let inputs: Vec<_> = inputs.into_iter().map(scalar).collect();
        for _ in 0..2 {
            let found = key.prepare_inputs(Scalar::from(1), &inputs);
            assert_eq!(G1::to_ark(&found.into()), expected, "{len} inputs");
        }
    }
}
