//! The pairing of alpha and beta, which the verifying keys of snarkjs contain.

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::pairing::Pairing;
use ark_ec::short_weierstrass::{Affine, SWCurveConfig};
use ark_ff::{Field, PrimeField};
use zkpnet_circom::{Coordinate, Curve, KeyPoints};

/// An element of the field of degree 12, as decimal numbers: two coefficients of degree 6, each
/// with three of degree 2.
pub(crate) type Target = [[[String; 2]; 3]; 2];

/// `None` if alpha or beta is not in its group.
pub(crate) fn alpha_beta(key: &KeyPoints) -> Option<Target> {
    let alpha = [std::slice::from_ref(&key.alpha.x), std::slice::from_ref(&key.alpha.y)];
    let beta = [&key.beta.x[..], &key.beta.y];
    Some(match key.curve {
        Curve::Bls12_381 => pair::<Bls12_381>(point(alpha)?, point(beta)?),
        Curve::Bn254 => pair::<Bn254>(point(alpha)?, point(beta)?),
    })
}

fn pair<E: Pairing>(in_g1: E::G1Affine, in_g2: E::G2Affine) -> Target {
    let value = E::pairing(in_g1, in_g2).0;
    let mut numbers =
        value.to_base_prime_field_elements().map(|element| element.into_bigint().to_string());
    [(); 2].map(|()| [(); 3].map(|()| [(); 2].map(|()| numbers.next().unwrap_or_default())))
}

fn point<P: SWCurveConfig>(coordinates: [&[Coordinate]; 2]) -> Option<Affine<P>> {
    let [x, y] = coordinates.map(|parts| {
        let numbers = parts.iter().map(|part| PrimeField::from_be_bytes_mod_order(part));
        P::BaseField::from_base_prime_field_elems(numbers)
    });
    let point = Affine::<P>::new_unchecked(x?, y?);
    (point.is_on_curve() && point.is_in_correct_subgroup_assuming_on_curve()).then_some(point)
}
