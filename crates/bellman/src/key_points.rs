//! Checks all points of a key at once.

use bellman_groth16::Parameters;
use blstrs::Bls12;
use zkpnet_algebra::curve::bls12_381::{G1, G2};
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::lists::are_in_subgroup;

/// Whether the points in a key's lists are on their curves, and in the subgroups of prime order.
///
/// `Parameters::read` checks the same if it is asked to, one point at a time. This checks a few
/// random sums, which miss a wrong point with a probability of at most 2^-126.
#[must_use]
pub fn has_valid_points(key: &Parameters<Bls12>) -> bool {
    let in_g1 = || [&key.h, &key.l, &key.a, &key.b_g1].into_iter().flat_map(|list| list.iter());
    in_g1().all(|point| point.is_on_curve().into())
        && key.b_g2.iter().all(|point| point.is_on_curve().into())
        && are_in_subgroup::<G1>(&in_g1().map(G1::to_ark).collect::<Vec<_>>())
        && are_in_subgroup::<G2>(&key.b_g2.iter().map(G2::to_ark).collect::<Vec<_>>())
}
