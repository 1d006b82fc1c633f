//! Multiplications on BN254 with every adder, with and without tables, and the parts of scalars.
//! They are compared with arkworks.

use crate::random::Sample;
use ark_bn254::{Fr, G1Affine, G1Projective, G2Affine, G2Projective};
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, Field, PrimeField};
use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;

use super::{FIRST, G1, G2, Glv, Parts, SECOND, SMALL, Signed};
use crate::Instructions;
use crate::curve::Curve;
use crate::field::Integer;
use crate::msm::{Bases, MsmCurve};
use crate::tests::cases;

fn lambda() -> Fr {
    // -(6u² + 4u + 1) λ = 2u + 1.
    -Fr::from(SMALL) / Fr::from(SECOND)
}

/// Scalars at which digits, signs, windows or parts change.
fn edge_scalar() -> impl Strategy<Value = Fr> {
    let power = (0u64..254).prop_map(|exponent| Fr::from(2).pow([exponent]));
    let half = Fr::from(2).inverse().unwrap();
    let edges = [SMALL, FIRST, SECOND, FIRST + SMALL, SECOND + SMALL].map(Fr::from);
    let near_part = (0..edges.len(), any::<bool>(), any::<bool>(), 0u64..3).prop_map(
        move |(edge, is_half, is_second, more)| {
            let edge = if is_half { edges[edge] * half } else { edges[edge] };
            let edge = edge + Fr::from(more) - Fr::ONE;
            if is_second { edge * lambda() } else { edge }
        },
    );
    prop_oneof![
        near_part.clone(),
        near_part.prop_map(|scalar| -scalar),
        Just(Fr::ZERO),
        Just(Fr::ONE),
        Just(-Fr::ONE),
        Just(half),
        Just(-half),
        power.clone(),
        power.clone().prop_map(|power| power - Fr::ONE),
        power.prop_map(|power| -power),
        any::<u16>().prop_map(Fr::from),
        any::<u64>().prop_map(|word| -Fr::from(word)),
        any::<[u8; 32]>().prop_map(|bytes| Fr::from_le_bytes_mod_order(&bytes)),
    ]
}

fn points<P: CurveGroup<ScalarField = Fr>>(count: usize, seed: u64) -> Vec<P::Affine> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut point = P::sample(&mut rng);
    let step = P::sample(&mut rng);
    let next = |i: usize| {
        point = if i.is_multiple_of(7) { point.double() } else { point + step };
        point.into_affine()
    };
    (0..count).map(next).collect()
}

/// Bases that collide: repeated, opposite and infinite points, and images of other points.
fn colliding<P: CurveGroup<ScalarField = Fr>>(choices: &[u8]) -> Vec<P::Affine> {
    let few = points::<P>(4, 5);
    let pick = |choice: &u8| match choice % 12 {
        i @ 0..=3 => few[usize::from(i)],
        i @ 4..=7 => (-few[usize::from(i - 4)].into_group()).into_affine(),
        8 => P::Affine::zero(),
        9 => (few[0] * lambda()).into_affine(),
        10 => (few[0] * -lambda()).into_affine(),
        _ => few[0],
    };
    choices.iter().map(pick).collect()
}

/// Compares the result for all instructions, with and without tables, with the sum of single
/// products.
fn assert_is_naive<P: CurveGroup<ScalarField = Fr>, C: MsmCurve<Affine = P::Affine>>(
    points: &[P::Affine],
    scalars: &[Fr],
) {
    let expected: P = points.iter().zip(scalars).map(|(point, scalar)| *point * scalar).sum();
    let integers: Vec<Integer> = scalars.iter().map(|scalar| scalar.into_bigint().0).collect();
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let bases = Bases::<C>::new(points, instructions);
        let sum = || bases.snapshot().msm(&integers).into_group();
        assert_eq!(sum(), expected, "{instructions:?}");
        for bytes_max in [1 << 13, 1 << 26] {
            bases.make_tables(instructions, bytes_max, &|| {});
            assert_eq!(sum(), expected, "{instructions:?}, tables of {bytes_max} bytes");
        }
    }
}

proptest! {
    #![proptest_config(cases::config(24))]

    #[test]
    fn edge_scalars_in_g1(scalars in prop::collection::vec(edge_scalar(), 0..70)) {
        assert_is_naive::<G1Projective, G1>(&points::<G1Projective>(scalars.len(), 1), &scalars);
    }

    #[test]
    fn edge_scalars_in_g2(scalars in prop::collection::vec(edge_scalar(), 0..40)) {
        assert_is_naive::<G2Projective, G2>(&points::<G2Projective>(scalars.len(), 2), &scalars);
    }

    #[test]
    #[ignore = "is slow"]
    fn repeated_opposite_and_infinite_points(
        terms in prop::collection::vec((any::<u8>(), edge_scalar()), 0..100)
    ) {
        let (choices, scalars): (Vec<u8>, Vec<Fr>) = terms.into_iter().unzip();
        assert_is_naive::<G1Projective, G1>(&colliding::<G1Projective>(&choices), &scalars);
        assert_is_naive::<G2Projective, G2>(&colliding::<G2Projective>(&choices), &scalars);
    }

    #[test]
    fn parts_add_up_to_the_scalar_and_stay_within_their_bounds(
        scalars in prop::collection::vec(edge_scalar(), 200)
    ) {
        for scalar in scalars {
            let signed = Signed::new::<G1>(&scalar.into_bigint().0);
            let mut sum = Fr::ZERO;
            G1::split(Parts::Two, &signed, |number, part| {
                let [low, high, none, none_too] = part.magnitude;
                let magnitude = u128::from(high) << 64 | u128::from(low);
                assert_eq!([none, none_too], [0, 0]);
                assert!(magnitude <= FIRST.midpoint(SECOND + SMALL) + 2, "{scalar}: {magnitude:x}");
                let value = Fr::from(magnitude) * [Fr::ONE, lambda()][number as usize];
                sum += if part.negative { -value } else { value };
            });
            assert_eq!(sum, scalar);
        }
    }
}

#[test]
fn images_are_multiples_by_a_root_of_unity() {
    assert_eq!(lambda() * lambda() * lambda(), Fr::ONE);
    for point in points::<G1Projective>(9, 3).into_iter().chain([G1Affine::zero()]) {
        let image = G1::point(&G1::image(&G1::coordinates(&point)));
        assert_eq!(image, (point * lambda()).into_affine());
    }
    for point in points::<G2Projective>(9, 4).into_iter().chain([G2Affine::zero()]) {
        let image = G2::point(&G2::image(&G2::coordinates(&point)));
        assert_eq!(image, (point * lambda()).into_affine());
    }
}
