//! Points outside of the subgroup are found by the sums that compare the lists.

use ark_bn254::{Fq, Fq2, Fr, G2Affine, g2};
use ark_ec::{AffineRepr, CurveConfig, CurveGroup, PrimeGroup};
use ark_ff::{PrimeField, Zero};
use zkpnet_algebra::curve::bn254::G2;
use zkpnet_algebra::msm::{Factors, MsmCurve as _};
use zkpnet_circom::{Curve, Part, PowersList as List};
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::lists::{ShortFactors, checked_msm};
use zkpnet_groth16_core::points::{OUTSIDE_SUBGROUP, Point, from_zkey, to_zkey};
use zkpnet_test_keys::section;

use super::setups::{file, r1cs, verify};
use super::steps::{RANDOM, beacon, by, verified, with_contribution};

/// The smallest prime that divides the cofactor of G2 on BN254.
const ORDER: u64 = 10069;

/// A point of that order. No other escapes a sum more easily.
fn of_small_order() -> G2Affine {
    let mut quotient = g2::Config::COFACTOR.to_vec();
    let mut rest = 0;
    for word in quotient.iter_mut().rev() {
        let wide = rest << 64 | u128::from(*word);
        (*word, rest) = ((wide / u128::from(ORDER)) as u64, wide % u128::from(ORDER));
    }
    let with_x =
        |x: u64| G2Affine::get_point_from_x_unchecked(Fq2::new(x.into(), Fq::from(1)), false);
    let multiple = |point: G2Affine| point.mul_bigint(Fr::MODULUS).mul_bigint(&quotient);
    let point = (1..).filter_map(with_x).map(multiple).find(|point| !point.is_zero()).unwrap();
    assert!(rest == 0 && point.mul_bigint([ORDER]).is_zero());
    point.into_affine()
}

#[test]
fn a_checked_sum_is_right_and_names_the_first_point_outside() {
    // Short lists are checked point by point.
    for len in [9, 700] {
        let multiples = (0..len).map(|index| index % 7);
        let point = |multiple: u64| G2Affine::generator().mul_bigint([multiple]).into_affine();
        let mut points: Vec<_> = multiples.clone().map(point).collect();
        let factors = ShortFactors::random();
        let scalars = factors.iter().map(|words| Fr::from(ark_ff::BigInt(words)));
        let total: Fr =
            multiples.zip(scalars).map(|(multiple, scalar)| Fr::from(multiple) * scalar).sum();
        let expected = (G2Affine::generator() * total).into_affine();
        assert_eq!(checked_msm::<G2>(&points, &mut factors.iter()), Ok(expected));
        // These two would cancel each other in a plain sum.
        let last = points.len() - 1;
        let torsion = of_small_order();
        (points[5], points[last]) = ((points[5] + torsion).into(), (points[last] - torsion).into());
        assert_eq!(checked_msm::<G2>(&points, &mut factors.iter()), Err(5));
        let nothing = vec![G2Affine::zero(); points.len()];
        assert_eq!(checked_msm::<G2>(&nothing, &mut factors.iter()), Ok(G2Affine::zero()));
    }
}

#[test]
fn a_window_shows_a_point_that_the_total_hides() {
    // The second list is long enough for windows that would be too wide.
    for len in [300, 200_000] {
        let mut points = vec![G2Affine::generator(); len];
        let mut scalars = vec![[0; 4]; len];
        (points[0], scalars[0][0]) = (of_small_order(), ORDER);
        let mut chunk = G2::best_backend().chunked_msm(len);
        points.iter().for_each(|point| chunk.push(&G2::coordinates_from_ark(point)));
        let sums = chunk.msm(&Factors::new(scalars));
        assert!(sums.total.is_infinity() && sums.windows.iter().any(|sum| !sum.is_infinity()));
    }
}

#[test]
fn pieces_share_their_factors_also_if_they_are_short_or_have_gaps() {
    let scalars: Vec<_> = ShortFactors::random().iter().take(300).collect();
    let factors = Factors::new(scalars.clone());
    let mut chunk = G2::best_backend().chunked_msm(scalars.len());
    // The first multiple of the generator, and the length. Zero gives points at infinity.
    for (first, len) in [(0, 300), (1, 300), (2, 300), (0, 300), (1, 299), (0, 1), (3, 300)] {
        let mut total = Fr::zero();
        for (multiple, scalar) in (0..len).map(|index| first + index % 5).zip(&scalars) {
            chunk.push(&G2::coordinates_from_ark(
                &G2Affine::generator().mul_bigint([multiple]).into_affine(),
            ));
            total += Fr::from(multiple) * Fr::from(ark_ff::BigInt(*scalar));
        }
        let found = G2::coordinates_to_ark(&chunk.msm(&factors).total);
        assert_eq!(found, (G2Affine::generator() * total).into_affine(), "{first}, {len}");
    }
}

#[test]
fn a_cofactor_with_small_divisors_gets_sums_of_its_own() {
    use ark_bls12_381::{Fq, G1Affine};
    let mut points = vec![G1Affine::generator(); 600];
    // This point has order 3.
    points[599] = G1Affine::new_unchecked(Fq::from(0), Fq::from(2));
    let mut factors = ShortFactors::random().iter();
    assert_eq!(
        checked_msm::<zkpnet_algebra::curve::bls12_381::G1>(&points, &mut factors),
        Err(599)
    );
}

#[test]
fn every_list_in_g2_is_checked() {
    let ptau = file(Curve::Bn254, "powers.ptau");
    let key = file(Curve::Bn254, "circuit.zkey");
    let changed = |file: &[u8], number: u32| {
        let (mut file, start) = (file.to_vec(), section(file, number).start + 3 * G2Affine::BYTES);
        let bytes = &mut file[start..start + G2Affine::BYTES];
        let point = from_zkey::<G2Affine>(bytes, true).unwrap() + of_small_order();
        bytes.copy_from_slice(&to_zkey(&[point.into_affine()]));
        file
    };
    let of_powers = |list| (list, verified(&changed(&ptau, list)).unwrap_err().to_string());
    let of_key = verify(&r1cs(Curve::Bn254), &ptau, &changed(&key, Part::B2 as u32)).unwrap_err();
    let refusals = [List::Tau2 as u32, List::Lagrange2 as u32].map(of_powers);
    for (number, error) in refusals.into_iter().chain([(Part::B2 as u32, of_key.to_string())]) {
        let index = format!("number 3 of section {number}");
        assert!(error.contains(&index) && error.ends_with(OUTSIDE_SUBGROUP), "{error}");
    }
}

/// Replaces the last point of a list by one of the curve that is outside of the subgroup.
fn assert_no_contribution_takes_it<A: Point>(list: List) {
    let mut ptau = file(Curve::Bls12_381, "powers.ptau");
    let with_x = |x: u64| A::with_x(x.into(), false).filter(|point| !point.is_in_subgroup());
    let end = section(&ptau, list as u32).end;
    ptau[end - A::BYTES..end].copy_from_slice(&to_zkey(&[(1..).find_map(with_x).unwrap()]));
    for contributor in [RANDOM, by(&beacon(10))] {
        let error = with_contribution(&ptau, contributor).unwrap_err().to_string();
        let index = format!("of section {}", list as u32);
        assert!(error.contains(&index) && error.ends_with(OUTSIDE_SUBGROUP), "{error}");
    }
}

#[test]
fn no_secret_is_applied_to_a_point_outside_in_any_list() {
    for list in List::CONTRIBUTED {
        match list.is_in_g2() {
            true => assert_no_contribution_takes_it::<ark_bls12_381::G2Affine>(list),
            false => assert_no_contribution_takes_it::<ark_bls12_381::G1Affine>(list),
        }
    }
}
