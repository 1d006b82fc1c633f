//! The steps, compared with the files of snarkjs, and with inputs that they must refuse.

use std::io::Cursor;

use ark_ec::CurveGroup;
use serde_json::Value;
use zkpnet_circom::{Beacon, Curve, Part, PowersList as List, Ptau, R1cs, R1csFile, Zkey};
use zkpnet_groth16_core::points::{from_zkey, to_zkey};
use zkpnet_groth16_core::progress::{KeygenPhase, KeygenProgress, Stop};
use zkpnet_groth16_core::{LoadError, TestKeys, prepare};
use zkpnet_test_keys::section;

use super::setups::{file, r1cs, verify};
use crate::{Contributor, KeyCheck, Response, Secret, SetupError, Step, StepError};

pub(crate) const RANDOM: Contributor<'_> = Contributor { name: None, secret: Secret::Random(b"a") };

pub(crate) fn beacon(iterations_log: u8) -> Beacon {
    Beacon { value: vec![1, 2, 3], iterations_log }
}

pub(crate) fn by(beacon: &Beacon) -> Contributor<'_> {
    Contributor { name: Some("beacon"), secret: Secret::Beacon(beacon) }
}

type Written<T> = Result<(T, Vec<u8>), StepError>;

/// Runs a step. If it succeeds, its progress must have come close to its end.
fn run<T>(work: impl FnOnce(Step<'_>, &mut Cursor<Vec<u8>>) -> Result<T, StepError>) -> Written<T> {
    let progress = KeygenProgress::default();
    let mut file = Cursor::new(Vec::new());
    // Many tests at once can exceed the limit of locked memory.
    let stop = Stop::new();
    let step = Step::new(&progress, &stop).with_unlocked_memory(crate::UnlockedMemory::Allow);
    let made = work(step, &mut file)?;
    let status = progress.status();
    assert_eq!(status.phase, KeygenPhase::Finished);
    assert!(status.done <= status.total && status.total - status.done < 16, "{status:?}");
    Ok((made, file.into_inner()))
}

fn powers(bytes: &[u8]) -> Result<Ptau<Cursor<&[u8]>>, StepError> {
    Ptau::open(Cursor::new(bytes)).map_err(StepError::powers_file)
}

pub(crate) fn new_powers(curve: Curve, power: u32) -> Vec<u8> {
    run(|step, file| step.new_powers(curve, power, file)).unwrap().1
}

pub(crate) fn with_contribution(old: &[u8], by: Contributor<'_>) -> Written<Response> {
    run(|step, file| step.contribute_to_powers(powers(old)?.as_any_file(), file, by))
}

pub(crate) fn prepared(old: &[u8]) -> Result<Vec<u8>, StepError> {
    Ok(run(|step, file| step.prepare_powers(powers(old)?.as_any_file(), file))?.1)
}

pub(crate) fn verified(bytes: &[u8]) -> Result<Vec<Response>, StepError> {
    Ok(run(|step, _| step.verify_powers(powers(bytes)?.as_any_file(), TestKeys::Refuse))?.0)
}

pub(crate) fn new_key(curve: Curve, ptau: &[u8]) -> Written<[u8; 64]> {
    let mut r1cs = R1csFile::open(Cursor::new(file(curve, "circuit.r1cs"))).unwrap();
    run(|step, key| {
        step.new_key(r1cs.as_any_file(), powers(ptau)?.as_any_file(), TestKeys::Refuse, key)
    })
}

pub(crate) fn key_with_contribution(old: &[u8], by: Contributor<'_>) -> Written<[u8; 64]> {
    let mut old = Zkey::open(Cursor::new(old)).unwrap();
    run(|step, file| Ok(step.contribute_to_key(old.as_any_file(), file, by)?.hash))
}

fn refusal<T>(result: Result<T, StepError>) -> String {
    result.err().unwrap().to_string()
}

#[test]
fn the_lagrange_polynomials_and_the_first_key_are_those_of_snarkjs() {
    for curve in Curve::ALL {
        let ptau = file(curve, "powers.ptau");
        let theirs = file(curve, "circuit.zkey");
        assert!(prepared(&ptau).unwrap() == ptau, "{curve}");
        let (hash, key) = new_key(curve, &ptau).unwrap();
        let hashes: Value = serde_json::from_slice(&file(curve, "hashes.json")).unwrap();
        assert_eq!(hex::encode(hash), hashes["circuit"]);
        for part in
            [Part::Ic, Part::Coefficients, Part::A, Part::B1, Part::B2].map(|part| part as u32)
        {
            assert!(key[section(&key, part)] == theirs[section(&theirs, part)], "{curve}, {part}");
        }
    }
}

#[test]
#[ignore = "is slow"]
fn both_phases_of_snarkjs_are_continued_and_show_the_hashes_that_contributors_saw() {
    for curve in Curve::ALL {
        let ptau = file(curve, "powers.ptau");
        let key = file(curve, "circuit.zkey");
        let mut expected = verified(&ptau).unwrap();
        let (response, longer) = with_contribution(&ptau, RANDOM).unwrap();
        expected.push(response);
        assert_eq!(verified(&longer).unwrap(), expected);
        assert!(!powers(&longer).unwrap().is_prepared());

        let (hash, longer) = key_with_contribution(&key, RANDOM).unwrap();
        let contributions = verify(&r1cs(curve), &ptau, &longer).unwrap().contributions;
        assert_eq!((contributions.len(), contributions[3].hash), (4, hash));
    }
}

#[test]
#[ignore = "is slow"]
fn a_ceremony_of_snarkjs_0_6_11_is_verified_and_continued() {
    for curve in Curve::ALL {
        let ptau = file(curve, "powers.ptau");
        for name in ["circuit", "unused_wire"] {
            let r1cs = R1cs::read(Cursor::new(file(curve, &format!("{name}.r1cs")))).unwrap();
            let old = file(curve, &format!("{name}_0_6_11.zkey"));
            let (_, continued) = key_with_contribution(&old, RANDOM).unwrap();
            for (key, contributions) in [(old, 1), (continued, 2)] {
                let setup = verify(&r1cs, &ptau, &key).unwrap();
                assert_eq!(setup.contributions.len(), contributions, "{curve}, {name}");
            }
        }
    }
}

#[test]
fn the_same_entropy_gives_other_secrets() {
    let ptau = new_powers(Curve::Bn254, 1);
    let key = file(Curve::Bn254, "circuit.zkey");
    let [first, second] = [(); 2].map(|()| with_contribution(&ptau, RANDOM).unwrap().1);
    let alpha = section(&first, List::Alpha1 as u32);
    assert_ne!(first[alpha.clone()], second[alpha]);
    let [first, second] = [(); 2].map(|()| key_with_contribution(&key, RANDOM).unwrap().1);
    assert_ne!(first[section(&first, 2)], second[section(&second, 2)]);
}

#[test]
fn powers_and_keys_without_a_secret_pass_only_as_test_keys() {
    let curve = Curve::Bn254;
    let beacon = beacon(10);
    let (progress, stop) = Default::default();
    let ones = new_powers(curve, 4);
    for ptau in [with_contribution(&ones, by(&beacon)).unwrap().1, ones] {
        let ptau = prepared(&ptau).unwrap();
        assert!(verified(&ptau).unwrap_err().is_forgeable());
        assert!(new_key(curve, &ptau).unwrap_err().is_forgeable());
        let mut ptau = powers(&ptau).unwrap();
        let allow = TestKeys::Allow;
        run(|step, _| step.verify_powers(ptau.as_any_file(), allow)).unwrap();
        let mut r1cs = R1csFile::open(Cursor::new(file(curve, "circuit.r1cs"))).unwrap();
        let made =
            run(|step, key| step.new_key(r1cs.as_any_file(), ptau.as_any_file(), allow, key));
        let (hash, key) = made.unwrap();
        let mut key = Zkey::open(Cursor::new(key)).unwrap();
        let mut check = KeyCheck::new(Some(&mut r1cs), &mut key, &progress, &stop).unwrap();
        assert!(check.setup(&mut ptau).unwrap_err().is_forgeable());
        assert_eq!(check.setup_with(&mut ptau, allow).unwrap().circuit_hash, hash);
    }
}

#[test]
fn no_contribution_builds_on_other_points_than_the_last_one_recorded() {
    let new = new_powers(Curve::Bls12_381, 2);
    let [first, other] = [(); 2].map(|()| with_contribution(&new, RANDOM).unwrap().1);
    let with_points = |record: &[u8], points: &[u8]| {
        let mut mixed = record.to_vec();
        for list in List::CONTRIBUTED {
            let range = section(record, list as u32);
            mixed[range].copy_from_slice(&points[section(points, list as u32)]);
        }
        mixed
    };
    for (record, points) in [(&first, &new), (&first, &other), (&new, &first)] {
        for contributor in [RANDOM, by(&beacon(10))] {
            let error = refusal(with_contribution(&with_points(record, points), contributor));
            assert!(error.contains("the powers were changed"), "{error}");
        }
    }
}

#[test]
fn no_secret_is_applied_to_a_point_outside_of_its_group() {
    use ark_bls12_381::{Fq, G1Affine};
    let curve = Curve::Bls12_381;
    let with_order_three = |mut bytes: Vec<u8>, number: u32| {
        let index = section(&bytes, number).end - curve.g1_bytes()..section(&bytes, number).end;
        let point: G1Affine = from_zkey(&bytes[index.clone()], true).unwrap();
        let outside = (point + G1Affine::new_unchecked(Fq::from(0), Fq::from(2))).into_affine();
        bytes[index].copy_from_slice(&to_zkey(&[outside]));
        bytes
    };
    let ptau = with_order_three(file(curve, "powers.ptau"), List::Beta1 as u32);
    let key = with_order_three(file(curve, "circuit.zkey"), Part::H as u32);
    for error in [
        refusal(with_contribution(&ptau, RANDOM)),
        refusal(prepared(&ptau)),
        refusal(verified(&ptau)),
        refusal(key_with_contribution(&key, RANDOM)),
    ] {
        assert!(error.contains("is not in the subgroup of prime order"), "{error}");
    }
}

#[test]
fn unusable_beacons_powers_and_files_are_refused_with_the_remedy() {
    let curve = Curve::Bn254;
    let ptau = file(curve, "powers.ptau");
    let key = file(curve, "circuit.zkey");
    for beacon in [beacon(9), beacon(64), Beacon { value: vec![1; 256], ..beacon(10) }] {
        assert!(refusal(with_contribution(&ptau, by(&beacon))).contains("a beacon needs"));
    }
    // The key has a beacon already.
    assert!(refusal(key_with_contribution(&key, by(&beacon(26)))).contains("smaller exponent"));
    assert!(refusal(run(|step, file| step.new_powers(curve, 28, file))).contains("from 1 to 27"));
    let with_powers = |power: u8, of_ceremony: u8| {
        let (mut ptau, end) = (ptau.clone(), section(&ptau, 1).end);
        (ptau[end - 8], ptau[end - 4]) = (power, of_ceremony);
        ptau
    };
    assert!(refusal(with_contribution(&with_powers(4, 5), RANDOM)).contains("was truncated"));
    for (power, of_ceremony) in [(0, 0), (4, 3), (4, 29), (255, 255)] {
        let ptau = with_powers(power, of_ceremony);
        for error in [refusal(verified(&ptau)), refusal(prepared(&ptau))] {
            assert!(error.contains("claims to have the power"), "{error}");
        }
    }
    assert!(refusal(new_key(curve, &with_powers(5, 5))).contains("section 2 has"));
}

#[test]
fn a_setup_notices_a_damaged_point() {
    for list in List::PREPARED.map(|(_, prepared)| prepared) {
        let mut ptau = file(Curve::Bn254, "powers.ptau");
        let bytes = if list.is_in_g2() { 128 } else { 64 };
        let first_row = section(&ptau, list as u32).start + 15 * bytes;
        ptau[first_row] ^= 1;
        let expected = format!("15 of section {} of the .ptau file is not on the", list as u32);
        assert!(refusal(new_key(Curve::Bn254, &ptau)).contains(&expected), "{list:?}");
    }
    // Only the circuit hash covers this point.
    let mut ptau = file(Curve::Bn254, "powers.ptau");
    let power = section(&ptau, List::Tau1 as u32).start + 5 * 64;
    ptau[power] ^= 1;
    assert!(refusal(new_key(Curve::Bn254, &ptau)).contains("5 of section 2 of the .ptau file"));
}

#[test]
fn a_contribution_drops_the_points_of_a_prepared_key() {
    let curve = Curve::Bn254;
    let (progress, stop) = Default::default();
    let mut key = Zkey::open(Cursor::new(file(curve, "circuit.zkey"))).unwrap();
    let mut old = Cursor::new(Vec::new());
    let points = prepare(None, &mut key, TestKeys::Refuse, &progress, &stop).unwrap();
    points.write(&mut key, &mut old).unwrap();
    let (_, new) = key_with_contribution(old.get_ref(), RANDOM).unwrap();
    assert!(!Zkey::open(Cursor::new(&new)).unwrap().is_prepared());
    verify(&r1cs(curve), &file(curve, "powers.ptau"), &new).unwrap();
}

#[test]
fn a_step_ends_when_it_is_stopped_even_within_an_endless_beacon() {
    let progress = KeygenProgress::default();
    let stop = Stop::new();
    let beacon = beacon(63);
    stop.stop();
    let ptau = file(Curve::Bn254, "powers.ptau");
    let mut ptau = powers(&ptau).unwrap();
    let new = &mut Cursor::new(Vec::new());
    let step = || Step::new(&progress, &stop);
    for result in [
        step().contribute_to_powers(ptau.as_any_file(), new, by(&beacon)).map(drop),
        step().prepare_powers(ptau.as_any_file(), new),
        step().verify_powers(ptau.as_any_file(), TestKeys::Refuse).map(drop),
    ] {
        assert!(matches!(result, Err(StepError::Input(SetupError::Key(LoadError::Stopped)))));
    }
}
