//! No invalid proof leaves the prover, wherever an unchecked key has a bad point.

use std::io::Cursor;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_circom::{Curve, Part, PreparedPart, Witness};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::points::{Point, from_zkey, to_zkey};
use zkpnet_groth16_core::{LoadError, PointChecks, ProveError, Prover, Stop, TestKeys, prepare};
use zkpnet_test_keys::{damaged, open, own_key, rng, section, small_circuit};

use crate::proofs::holds_elsewhere;

/// The key with each damage to the first finite point from `start` on.
fn damaged_keys<A: Point>(key: &[u8], start: usize) -> Vec<Vec<u8>> {
    let point = |at: usize| from_zkey::<A>(&key[at..at + A::BYTES], true).unwrap();
    let at = (start..key.len()).step_by(A::BYTES).find(|at| !point(*at).is_zero()).unwrap();
    let with = |point: A| [&key[..at], &to_zkey(&[point])[..], &key[at + A::BYTES..]].concat();
    damaged(point(at)).into_iter().map(with).collect()
}

fn load(key: &[u8], checks: PointChecks) -> Result<Prover, LoadError> {
    Prover::open(None, open(key), checks, TestKeys::Allow)
}

fn sound(curve: Curve) -> (Vec<u8>, Witness) {
    let (r1cs, witness) = small_circuit(curve, 0);
    (own_key(&r1cs), witness)
}

fn fixed_points_on<E: Engine>() {
    let key = sound(E::CURVE).0;
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    let in_g1 = damaged_keys::<E::G1Affine>;
    let in_g2 = damaged_keys::<E::G2Affine>;
    let alpha = section(&key, 2).end - 3 * (g1 + g2);
    let ic = section(&key, Part::Ic as u32).start;
    for (name, keys) in [
        ("alpha1", in_g1(&key, alpha)),
        ("beta1", in_g1(&key, alpha + g1)),
        ("beta2", in_g2(&key, alpha + 2 * g1)),
        ("gamma2", in_g2(&key, alpha + 2 * g1 + g2)),
        ("delta1", in_g1(&key, alpha + 2 * g1 + 2 * g2)),
        ("delta2", in_g2(&key, alpha + 3 * g1 + 2 * g2)),
        ("number 0 of section 3", in_g1(&key, ic)),
        ("number 1 of section 3", in_g1(&key, ic + g1)),
    ] {
        for key in keys {
            let error = load(&key, PointChecks::AlreadyDone).err().unwrap();
            assert!(matches!(&error, LoadError::Point { point, .. } if point == name), "{error}");
        }
    }
}

#[test]
fn a_bad_point_in_the_verifying_key_is_always_refused() {
    fixed_points_on::<Bls12_381>();
    fixed_points_on::<Bn254>();
}

fn lists_on<E: Engine>() {
    let (key, witness) = sound(E::CURVE);
    let (progress, stop) = Default::default();
    let mut prepared = Vec::new();
    let points = prepare(None, &mut open(&key), TestKeys::Refuse, &progress, &stop).unwrap();
    points.write(&mut open(&key), Cursor::new(&mut prepared)).unwrap();
    let ordinary = [Part::A, Part::B1, Part::B2, Part::L, Part::H].map(|part| (&key, part as u32));
    let added = [PreparedPart::Wires, PreparedPart::Rows, PreparedPart::Products];
    for (key, list) in ordinary.into_iter().chain(added.map(|part| (&prepared, part as u32))) {
        let start = section(key, list).start;
        let case = format!("{}, section {list}", E::CURVE);
        let keys = if list == Part::B2 as u32 {
            damaged_keys::<E::G2Affine>(key, start)
        } else {
            damaged_keys::<E::G1Affine>(key, start)
        };
        for key in keys {
            assert!(
                matches!(load(&key, PointChecks::Full), Err(LoadError::Point { .. })),
                "{case}"
            );
            let prover = load(&key, PointChecks::AlreadyDone).unwrap();
            let made = prover.prove(&witness, &mut rng(), &stop);
            // No proof uses this list.
            if list == Part::B1 as u32 {
                let key = prover.verifier().points();
                let proof = made.unwrap().points();
                assert!(holds_elsewhere(key, &proof, &witness.values()[1..2]), "{case}");
            } else {
                assert_eq!(made, Err(ProveError::InvalidKey), "{case}");
            }
        }
    }
}

#[test]
fn a_bad_point_in_a_list_gives_no_invalid_proof() {
    lists_on::<Bls12_381>();
    lists_on::<Bn254>();
}

#[test]
fn a_proof_of_another_program_is_blinded_again_and_verified() {
    for (key, witness) in Curve::ALL.map(sound) {
        let prover = load(&key, PointChecks::AlreadyDone).unwrap();
        let values = witness.values();
        let key = prover.verifier();
        let proof = prover.prove(&witness, &mut rng(), &Stop::new()).unwrap();
        let new = key.rerandomized(&proof, &values[1..2], &mut rng()).unwrap();
        assert!(new != proof && holds_elsewhere(key.points(), &new.points(), &values[1..2]));
        assert_eq!(key.rerandomized(&proof, &values[2..3], &mut rng()), None);
    }
}
