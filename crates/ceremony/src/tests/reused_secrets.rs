//! Ceremonies in which random numbers repeat.

use std::cell::Cell;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::Field;
use blake2::{Blake2b512, Digest};
use zkpnet_circom::{Curve, Part};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::{Point, to_zkey};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{KeygenProgress, Stop};
use zkpnet_test_keys::{open, section};

use super::setups::{r1cs, scale, verify};
use super::steps::{
    RANDOM, beacon, by, key_with_contribution, new_key, new_powers, prepared, with_contribution,
};
use crate::SetupError;
use crate::phase2::transcript::challenge_of;

thread_local! {
    /// Replaces the system's random bytes in this thread's contributions.
    pub(crate) static REPLAYED: Cell<Option<[u8; 64]>> = const { Cell::new(None) };
}

/// Replaces the last `len` bytes of a section.
fn replace_end(file: &mut Vec<u8>, number: u32, len: usize, new: &[u8]) {
    let old = section(file, number);
    let length = (old.len() - len + new.len()) as u64;
    file[old.start - 8..old.start].copy_from_slice(&length.to_le_bytes());
    file.splice(old.end - len..old.end, new.iter().copied());
}

/// A first phase with its tau, alpha and beta. Its only participant is a beacon without its mark.
fn known_powers<E: Engine>() -> (Vec<u8>, [E::ScalarField; 3]) {
    let mut ptau = with_contribution(&new_powers(E::CURVE, 4), by(&beacon(10))).unwrap().1;
    // The kind, a length, the name and the beacon.
    replace_end(&mut ptau, 7, 4 + 4 + 8 + 7, &[0; 8]);
    let watch = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
    let mut derived = HashRng::from_beacon(&beacon(10), watch).unwrap();
    (prepared(&ptau).unwrap(), [(); 3].map(|()| derived.scalar()))
}

/// A key with one valid contribution.
fn key_with<E: Engine>(ptau: &[u8], delta: E::ScalarField) -> Vec<u8> {
    let (hash, mut key) = new_key(E::CURVE, ptau).unwrap();
    let end = section(&key, 2).end;
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    scale::<E::G1Affine>(&mut key[end - g2 - g1..end - g2], delta);
    scale::<E::G2Affine>(&mut key[end - g2..end], delta);
    for list in [Part::L, Part::H].map(|part| section(&key, part as u32)) {
        scale::<E::G1Affine>(&mut key[list], delta.inverse().unwrap());
    }
    let one = E::G1Affine::generator();
    let delta1 = (one * delta).into_affine();
    let challenge = challenge_of(&Blake2b512::new_with_prefix(hash), [one, delta1]);
    let product2 = (HashRng::from_hash(&challenge).point::<E::G2Affine>() * delta).into_affine();
    let in_g1 = to_zkey(&[delta1, one, delta1]);
    let in_g2 = to_zkey(&[product2]);
    let record = [vec![1, 0, 0, 0], in_g1, in_g2, challenge.to_vec(), vec![0; 8]];
    replace_end(&mut key, 10, 4, &record.concat());
    key
}

fn repeated_on<E: Engine>() {
    let (ptau, [tau, alpha, beta]) = known_powers::<E>();
    let r1cs = r1cs(E::CURVE);
    let refused = |case: usize, ptau: &[u8], key: &[u8]| {
        let error = verify(&r1cs, ptau, key).unwrap_err();
        let is_right = matches!(error, SetupError::RepeatedSecret) && error.is_forgeable();
        assert!(is_right, "{}, {case}: {error}", E::CURVE);
    };
    // The last point of each list that a domain of 16 needs.
    let last = [-tau.pow([30]), alpha * tau.pow([15]), beta * tau.pow([15])];
    let others = [tau, tau * E::ScalarField::from(-3i64), tau.inverse().unwrap()];
    for (case, delta) in last.into_iter().chain(others).enumerate() {
        refused(case, &ptau, &key_with::<E>(&ptau, delta));
    }

    // Each phase ends with a beacon of its own, so no two points are equal.
    let ptau = prepared(&with_contribution(&ptau, by(&beacon(11))).unwrap().1).unwrap();
    let ended = |key: &[u8]| key_with_contribution(key, by(&beacon(12))).unwrap().1;
    for (case, delta) in (6..).zip([tau, -alpha, beta]) {
        refused(case, &ptau, &ended(&key_with::<E>(&ptau, delta)));
    }
    let repaired = key_with_contribution(&key_with::<E>(&ptau, tau), RANDOM).unwrap().1;
    verify(&r1cs, &ptau, &ended(&repaired)).unwrap();
}

#[test]
#[ignore = "is slow"]
fn a_delta_that_follows_from_the_first_phase_makes_a_test_key() {
    repeated_on::<Bn254>();
    repeated_on::<Bls12_381>();
}

#[test]
fn replayed_random_bytes_give_each_phase_and_each_input_its_own_secret() {
    REPLAYED.set(Some([7; 64]));
    let curve = Curve::Bn254;
    let powers = |power| with_contribution(&new_powers(curve, power), RANDOM).unwrap().1;
    let beta = |ptau: Vec<u8>| ptau[section(&ptau, 6)].to_vec();
    assert_eq!(beta(powers(1)), beta(powers(1)), "the bytes are not replayed");
    assert_ne!(beta(powers(1)), beta(powers(2)));

    let ptau = prepared(&powers(4)).unwrap();
    let first = new_key(curve, &ptau).unwrap().1;
    let key = key_with_contribution(&first, RANDOM).unwrap().1;
    verify(&r1cs(curve), &ptau, &key).unwrap();
    for list in [Part::L, Part::H] {
        let mut planted = first.clone();
        planted[section(&first, list as u32)].rotate_left(curve.g1_bytes());
        let other = key_with_contribution(&planted, RANDOM).unwrap().1;
        assert_ne!(open(&other).header().delta1, open(&key).header().delta1);
    }
    REPLAYED.set(None);
}
