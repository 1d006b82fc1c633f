//! A prepared key gives the proofs of the ordinary one, and its check misses no wrong point.

use std::io::Cursor;
use std::ops::Range;
use std::time::Duration;

use ark_ec::AffineRepr;
use zkpnet_algebra::Instructions;
use zkpnet_ceremony::KeyCheck;
use zkpnet_circom::{
    Curve, Matrix, Part, Preparation, PreparedPart, R1cs, R1csFile, Term, Witness, Zkey,
};
use zkpnet_groth16_core::points::{Point, from_zkey, write_zkey};
use zkpnet_groth16_core::prepared::convert::Job;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{
    KeygenPhase, KeygenProgress, LoadError, PointChecks, Proof, ProveError, Prover, Shortcuts,
    Stop, TestKeys, memory_to_prove_with, prepare, proving_key,
};
use zkpnet_test_keys::{key, mixed_circuit, open, own_key, r1cs, rng, small_circuit, witness};

const FOLDS: [[bool; 2]; 4] = [[false, false], [true, false], [false, true], [true, true]];

fn prepared_by(job: &Job<'_>, key: &[u8]) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    let progress = KeygenProgress::default();
    let watch = Watch { progress: &progress, stop: &Stop::new() };
    let points = job.run(&mut open(key).as_any_file(), watch).unwrap();
    points.write(&mut open(key), &mut file).unwrap();
    let status = progress.status();
    assert_eq!((status.phase, status.done), (KeygenPhase::Finished, status.total));
    file.into_inner()
}

fn prepared(r1cs: Option<&R1cs>, key: &[u8], constants: Option<[bool; 2]>) -> Vec<u8> {
    prepared_by(&Job { constants, eliminates_wires: true, ..Job::new(r1cs, TestKeys::Refuse) }, key)
}

fn checked(r1cs: Option<&R1cs>, key: &[u8]) -> Result<Prover, LoadError> {
    Prover::open(r1cs, Zkey::open(Cursor::new(key))?, PointChecks::Full, TestKeys::Refuse)
}

fn unchecked(r1cs: Option<&R1cs>, key: &[u8]) -> Prover {
    Prover::open(r1cs, open(key), PointChecks::AlreadyDone, TestKeys::Refuse).unwrap()
}

fn proof(prover: &Prover, witness: &Witness) -> Result<Proof, ProveError> {
    prover.prove(witness, &mut rng(), &Stop::new())
}

#[test]
#[ignore = "is slow"]
fn with_equal_randomness_every_preparation_gives_the_ordinary_proof() {
    for curve in Curve::ALL {
        // A padded domain with scalar NTTs, and a full one with vectors.
        for (r1cs, witness) in
            [small_circuit(curve, 0), mixed_circuit(curve, 17), mixed_circuit(curve, 60)]
        {
            let key = own_key(&r1cs);
            let ordinary = proof(&unchecked(Some(&r1cs), &key), &witness).unwrap();
            for (constants, given) in
                FOLDS.into_iter().flat_map(|fold| [(fold, Some(&r1cs)), (fold, None)])
            {
                let case = format!("{curve}, {}, {constants:?}, {}", r1cs.wires, given.is_some());
                let key = prepared(given, &key, Some(constants));
                let provers = [checked(given, &key), checked(Some(&r1cs), &key)];
                for prover in provers
                    .map(|loaded| loaded.map_err(|error| format!("{case}: {error}")).unwrap())
                    .iter()
                    .chain([&unchecked(None, &key)])
                {
                    assert!(prover.is_prepared());
                    assert_eq!(proof(prover, &witness), Ok(ordinary.clone()), "{case}");
                }
            }
        }
    }
}

#[test]
#[ignore = "is slow"]
fn prepared_keys_of_snarkjs_give_the_ordinary_proof_and_none_for_a_wrong_witness() {
    for curve in Curve::ALL {
        let r1cs = r1cs(curve);
        let key = key(curve);
        let good = witness(curve, "circuit.wtns");
        let bad = witness(curve, "bad.wtns");
        let ordinary = unchecked(Some(&r1cs), &key);
        assert!(!ordinary.is_prepared());
        let unsatisfied = ProveError::Unsatisfied { constraint: 406 };
        for (given, refusal) in [(Some(&r1cs), unsatisfied), (None, ProveError::InvalidKey)] {
            let prepared = prepared(given, &key, None);
            let prover = checked(given, &prepared).unwrap();
            assert_eq!(proof(&prover, &good), Ok(proof(&ordinary, &good).unwrap()), "{curve}");
            assert_eq!(proof(&prover, &bad), Err(refusal));
            let needed = prover.key_bytes() + prover.proof_bound().on(4);
            let estimate =
                memory_to_prove_with(&mut open(&prepared), given.map(R1cs::header).as_ref(), 4)
                    .unwrap();
            assert!((needed..4 * needed).contains(&estimate), "{curve}: {needed}, {estimate}");
        }
    }
}

#[test]
#[ignore = "is slow"]
fn instructions_and_an_earlier_preparation_do_not_change_the_file() {
    for curve in Curve::ALL {
        let (r1cs, _) = mixed_circuit(curve, 40);
        let key = own_key(&r1cs);
        let expected = prepared(None, &key, None);
        // The number of sections is in the first twelve bytes.
        assert!(expected[12..].starts_with(&key[12..]), "other provers read these sections");
        let earlier = prepared(Some(&r1cs), &key, Some([false; 2]));
        for instructions in [Instructions::Avx2, Instructions::Portable] {
            let job = Job { instructions, ..Job::new(None, TestKeys::Refuse) };
            assert!(prepared_by(&job, &earlier) == expected, "{curve}, {instructions:?}");
        }
    }
}

/// Where a section's content is in a key.
fn section(key: &[u8], number: u32) -> Range<usize> {
    let mut at = 12;
    loop {
        let length = u64::from_le_bytes(key[at + 4..at + 12].try_into().unwrap()) as usize;
        if key[at..at + 4] == number.to_le_bytes() {
            return at + 12..at + 12 + length;
        }
        at += 12 + length;
    }
}

#[test]
#[ignore = "is slow"]
fn every_changed_or_missing_point_is_refused() {
    let (r1cs, witness) = mixed_circuit(Curve::Bn254, 9);
    let mut other = Vec::new();
    write_zkey(&ark_bn254::G1Affine::generator(), &mut other);
    for given in [Some(&r1cs), None] {
        let key = prepared(given, &own_key(&r1cs), Some([true; 2]));
        let parts = [PreparedPart::Wires, PreparedPart::Rows, PreparedPart::Products];
        let sections = parts.map(|part| part as u32).into_iter().chain([Part::H as u32]);
        let mut refused = 0;
        // A linear constraint makes such a wire zero in every witness, so no proof uses its point.
        let wires = section(&key, PreparedPart::Wires as u32).step_by(64).zip(witness.values());
        let is_zero = |(at, value): &(usize, &[u8; 32])| {
            given.is_some() && **value == [0; 32] && key[*at..at + 64] == [0; 64]
        };
        let unused: Vec<usize> = wires.filter(is_zero).map(|(at, _)| at).collect();
        let indices = sections.flat_map(|number| section(&key, number).step_by(64));
        for at in indices.filter(|at| !unused.contains(at)) {
            for point in
                [&other[..], &[0; 64]].into_iter().filter(|point| **point != key[at..at + 64])
            {
                let mut key = key.clone();
                key[at..at + 64].copy_from_slice(point);
                let error = checked(given, &key).err();
                assert!(matches!(error, Some(LoadError::Inconsistent { .. })), "{at}: {error:?}");
                refused += 1;
            }
        }
        assert!(refused > 2 * 16 + r1cs.wires);
    }
}

#[test]
fn a_prepared_point_outside_of_the_subgroup_is_named() {
    let (r1cs, _) = mixed_circuit(Curve::Bls12_381, 9);
    let mut key = prepared(None, &own_key(&r1cs), None);
    let on_curve = (1u64..).filter_map(|x| ark_bls12_381::G1Affine::with_x(x.into(), true));
    let mut outside = Vec::new();
    write_zkey(&on_curve.take(9).find(|point| !point.is_in_subgroup()).unwrap(), &mut outside);
    let at = section(&key, PreparedPart::Rows as u32).start + 2 * 96;
    key[at..at + 96].copy_from_slice(&outside);
    assert_eq!(
        checked(None, &key).err().unwrap().to_string(),
        "point number 2 of section 102 of the key is not in the subgroup of prime order"
    );
}

#[test]
fn wrong_flags_are_refused_and_a_later_format_is_only_used_as_an_ordinary_key() {
    let (r1cs, witness) = mixed_circuit(Curve::Bn254, 17);
    let key = prepared(Some(&r1cs), &own_key(&r1cs), Some([true; 2]));
    let head = section(&key, 100).start;
    let changed = |at: usize, bit: u8| {
        let mut key = key.clone();
        key[head + at] ^= bit;
        key
    };
    let refusal = |key: &[u8]| checked(Some(&r1cs), key).err().unwrap().to_string();
    for flag in [1, 2] {
        assert!(refusal(&changed(4, flag)).ends_with("do not follow from the others"));
    }
    assert_eq!(refusal(&changed(4, 4)), "the key section 103 has 0 bytes instead of 2048");
    for later in [changed(0, 3), changed(4, 8)] {
        assert!(refusal(&later).contains("a later version"));
        let prover = unchecked(None, &later);
        assert!(!prover.is_prepared() && proof(&prover, &witness).is_ok());
    }
    assert!(matches!(checked(None, &key).err(), Some(LoadError::PreparedWithConstraints)));
}

#[test]
fn the_check_of_files_counts_and_compares_the_prepared_points() {
    let (r1cs, _) = mixed_circuit(Curve::Bn254, 17);
    let mut file = Cursor::new(Vec::new());
    r1cs.write(&mut file).unwrap();
    let check = |key: &[u8]| {
        let progress = KeygenProgress::default();
        let stop = Stop::new();
        let mut file = R1csFile::open(file.clone()).unwrap();
        let mut key = open(key);
        KeyCheck::new(Some(&mut file), &mut key, &progress, &stop)?.key(TestKeys::Refuse)?;
        Ok(progress.status().phase)
    };
    for given in [Some(&r1cs), None] {
        let mut key = prepared(given, &own_key(&r1cs), None);
        assert_eq!(check(&key).unwrap(), KeygenPhase::Finished);
        let wires = section(&key, PreparedPart::Wires as u32);
        key[wires].rotate_left(64);
        assert!(matches!(check(&key), Err(LoadError::Inconsistent { .. })));
    }
}

#[test]
fn only_small_constants_are_folded() {
    let (r1cs, _) = mixed_circuit(Curve::Bn254, 60);
    // These are 1, -1 and a large one.
    for (coefficient, is_folded) in [(0, true), (1, true), (4, false)] {
        let coefficients = vec![r1cs.coefficients[coefficient]; r1cs.coefficients.len()];
        let r1cs = R1cs { coefficients, ..r1cs.clone() };
        let key = prepared(None, &own_key(&r1cs), None);
        assert_eq!(open(&key).preparation().unwrap().unwrap().constants, [is_folded; 2]);
    }
}

/// With the public input x = 2: u = 2x, v = u + x, d = v − u − x, d·u = z and v·v = s. Only the
/// linear constraints make d zero. The last wire, t = s + u, occurs in no product.
fn with_linear_constraints() -> (R1cs, Witness) {
    let [x, u, v, d, z, s, t] = [1, 2, 3, 4, 5, 6, 7];
    let plus = |wire| Term { wire, coefficient: 0 };
    let minus = |wire| Term { wire, coefficient: 1 };
    let rows = [
        [vec![plus(d)], vec![plus(u)], vec![plus(z)]],
        [vec![], vec![], vec![plus(u), plus(x), minus(v)]],
        [vec![plus(v)], vec![plus(v)], vec![plus(s)]],
        [vec![], vec![], vec![plus(x), minus(u), plus(x)]],
        [vec![], vec![], vec![plus(v), minus(u), minus(x), minus(d)]],
        [vec![], vec![], vec![plus(s), plus(u), minus(t)]],
    ];
    let mut matrices = <[Matrix; 3]>::default();
    for row in rows {
        matrices.iter_mut().zip(row).for_each(|(matrix, terms)| matrix.push(terms));
    }
    let r1cs = R1cs { wires: 8, public_inputs: 1, matrices, ..mixed_circuit(Curve::Bn254, 0).0 };
    let value = |value: u8| std::array::from_fn(|index| if index == 0 { value } else { 0 });
    (r1cs, Witness::new(Curve::Bn254, [1, 2, 4, 6, 0, 0, 36, 40].map(value).to_vec()).unwrap())
}

#[test]
fn wires_that_linear_constraints_define_have_no_points_and_the_proof_is_the_same() {
    let (r1cs, witness) = with_linear_constraints();
    let ordinary = own_key(&r1cs);
    let key = prepared(Some(&r1cs), &ordinary, None);
    let wires = section(&key, PreparedPart::Wires as u32);
    let infinite = key[wires.clone()].chunks(64).map(|point| point == [0; 64]);
    // No constraint has the constant 1.
    assert_eq!(Vec::from_iter(infinite), [true, false, true, true, true, false, false, true]);
    let expected = proof(&unchecked(Some(&r1cs), &ordinary), &witness).unwrap();
    assert_eq!(proof(&checked(Some(&r1cs), &key).unwrap(), &witness), Ok(expected.clone()));

    // Earlier releases leave these wires their points. Any point may move from x to u = 2x.
    let with_points = |factors: [i64; 2]| {
        let mut key = key.clone();
        for (point, factor) in key[wires.clone()].chunks_mut(64).skip(1).zip(factors) {
            let old: ark_bn254::G1Affine = from_zkey(point, true).unwrap();
            let new = old + ark_bn254::G1Affine::generator() * ark_bn254::Fr::from(factor);
            let mut bytes = Vec::new();
            write_zkey(&ark_bn254::G1Affine::from(new), &mut bytes);
            point.copy_from_slice(&bytes);
        }
        checked(Some(&r1cs), &key)
    };
    assert_eq!(proof(&with_points([-2, 1]).unwrap(), &witness), Ok(expected));
    assert!(matches!(with_points([-1, 1]).err(), Some(LoadError::Inconsistent { .. })));
}

#[test]
fn a_key_prepared_for_any_prover_proves_no_wrong_wire_without_the_constraints() {
    let (r1cs, witness) = with_linear_constraints();
    let ordinary = own_key(&r1cs);
    let progress = KeygenProgress::default();
    let points =
        prepare(Some(&r1cs), &mut open(&ordinary), TestKeys::Refuse, &progress, &Stop::new());
    let mut file = Cursor::new(Vec::new());
    points.unwrap().write(&mut open(&ordinary), &mut file).unwrap();
    let prover = unchecked(None, file.get_ref());
    assert!(prover.is_prepared() && proof(&prover, &witness).is_ok());
    for wrong in 1..r1cs.wires as usize {
        let mut values = witness.values().to_vec();
        values[wrong][0] += 1;
        let witness = Witness::new(Curve::Bn254, values).unwrap();
        assert_eq!(proof(&prover, &witness), Err(ProveError::InvalidKey), "wire {wrong}");
    }
}

#[test]
fn a_deferred_check_gives_the_same_proof_and_names_the_same_constraint() {
    let (r1cs, witness) = with_linear_constraints();
    let ordinary = own_key(&r1cs);
    for key in [prepared(Some(&r1cs), &ordinary, None), ordinary] {
        let prover = unchecked(Some(&r1cs), &key);
        // The constant 1 stays, so the first case is the right witness.
        for wrong in 0..r1cs.wires as usize {
            let mut values = witness.values().to_vec();
            values[wrong][0] += u8::from(wrong > 0);
            let witness = Witness::new(Curve::Bn254, values).unwrap();
            let shortcuts = Shortcuts { defers_check: true, ..Shortcuts::default() };
            let stop = Stop::new();
            let job = proving_key::Job::new(&stop, &|| Duration::ZERO);
            let made =
                prover.prove_with(&witness, &mut rng(), proving_key::Job { shortcuts, ..job });
            assert_eq!(made.is_ok(), wrong == 0);
            assert_eq!(made.map(|(proof, _)| proof), proof(&prover, &witness), "wire {wrong}");
        }
    }
}

#[test]
fn preparing_refuses_what_proving_refuses_and_can_be_cancelled() {
    let (r1cs, _) = mixed_circuit(Curve::Bn254, 17);
    let key = own_key(&r1cs);
    let stop = Stop::new();
    let run = |r1cs: &R1cs| {
        prepare(Some(r1cs), &mut open(&key), TestKeys::Refuse, &KeygenProgress::default(), &stop)
    };
    let mut file = Cursor::new(Vec::new());
    run(&r1cs).unwrap().write(&mut open(&key), &mut file).unwrap();
    let preparation = open(file.get_ref()).preparation().unwrap();
    assert_eq!(preparation, Some(Preparation { constants: [true, false], has_c: true }));
    assert!(matches!(run(&mixed_circuit(Curve::Bn254, 18).0), Err(LoadError::OtherCircuit { .. })));
    stop.stop();
    assert!(matches!(run(&r1cs), Err(LoadError::Stopped)));
}
