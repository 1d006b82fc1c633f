//! Setups that snarkjs made, and changed copies of their files.

use std::fs;
use std::io::Cursor;
use std::path::PathBuf;

use ark_ec::CurveGroup;
use serde_json::Value;
use zkpnet_circom::{Curve, Powers, Ptau, R1cs, R1csFile, Zkey};
use zkpnet_groth16_core::points::{Point, from_zkey, write_zkey};
use zkpnet_groth16_core::{KeygenProgress, Stop, TestKeys};
use zkpnet_test_keys::{open, own_key, section};

use crate::{KeyCheck, Setup, SetupError, Step, verify_setup};

const CONTRIBUTIONS: u32 = 10;

pub(crate) fn file(curve: Curve, name: &str) -> Vec<u8> {
    let folder = match curve {
        Curve::Bls12_381 => "bls12381",
        Curve::Bn254 => "bn128",
    };
    let fixtures = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../groth16/fixtures/ceremony");
    fs::read(fixtures.join(folder).join(name)).unwrap()
}

pub(crate) fn r1cs(curve: Curve) -> R1cs {
    R1cs::read(Cursor::new(file(curve, "circuit.r1cs"))).unwrap()
}

/// Checks a setup against its constraints. The check against an honest first key must agree, so
/// every forged key of these tests meets both.
pub(crate) fn verify(r1cs: &R1cs, powers: &[u8], key: &[u8]) -> Result<Setup, SetupError> {
    let opened = Ptau::open(Cursor::new(powers)).map_err(SetupError::PowersFile)?;
    let verdict =
        verify_setup(r1cs, opened, Zkey::open(Cursor::new(key)).map_err(SetupError::key_file)?);
    // Some damaged powers give no first key.
    let Some(first) = first_key(r1cs, powers) else { return verdict };
    let other = from_first(&first, powers, key, TestKeys::Refuse);
    let kind = |error: &SetupError| (error.is_forgeable(), error.is_soundness_unverified());
    let is_same = verdict.as_ref().map_err(kind) == other.as_ref().map_err(kind);
    assert!(is_same, "{verdict:?} with constraints, and {other:?} with the first key");
    verdict
}

fn first_key(r1cs: &R1cs, powers: &[u8]) -> Option<Vec<u8>> {
    let [mut written, mut key] = [(); 2].map(|()| Cursor::new(Vec::new()));
    r1cs.write(&mut written).unwrap();
    let mut r1cs = R1csFile::open(written).ok()?;
    let mut powers = Ptau::open(Cursor::new(powers)).ok()?;
    Step::new(&KeygenProgress::default(), &Stop::new())
        .new_key(r1cs.as_any_file(), powers.as_any_file(), TestKeys::Allow, &mut key)
        .ok()?;
    Some(key.into_inner())
}

fn from_first(
    first: &[u8],
    powers: &[u8],
    key: &[u8],
    test_keys: TestKeys,
) -> Result<Setup, SetupError> {
    let progress = KeygenProgress::default();
    let mut powers = Ptau::open(Cursor::new(powers)).unwrap();
    let setup =
        KeyCheck::new(None::<&mut R1csFile<fs::File>>, &mut open(key), &progress, &Stop::new())?
            .setup_from_first(&mut open(first), &mut powers, test_keys)?;
    assert_eq!(progress.status().done, progress.status().total);
    Ok(setup)
}

#[test]
fn a_later_key_stands_for_the_first_only_in_tests() {
    let [powers, key] = ["powers.ptau", "circuit.zkey"].map(|name| file(Curve::Bn254, name));
    let refusal = from_first(&key, &powers, &key, TestKeys::Refuse).unwrap_err();
    assert!(matches!(refusal, SetupError::NotFirstKey) && refusal.is_forgeable(), "{refusal}");
    assert_eq!(from_first(&key, &powers, &key, TestKeys::Allow).unwrap().contributions.len(), 3);
}

#[test]
fn a_first_key_is_trusted_only_for_what_nothing_else_shows() {
    let [powers, key] = ["powers.ptau", "circuit.zkey"].map(|name| file(Curve::Bn254, name));
    let first = first_key(&r1cs(Curve::Bn254), &powers).unwrap();
    for (number, expected) in [(3, "circuit hash"), (5, "list A does not"), (8, "circuit hash")] {
        let [first, key] = [&first, &key].map(|honest| {
            let mut changed = honest.clone();
            let points = changed[section(honest, number)].chunks_mut(64);
            for point in points.filter(|point| point.iter().any(|byte| *byte != 0)) {
                scale::<ark_bn254::G1Affine>(point, 2.into());
            }
            changed
        });
        let refusal = from_first(&first, &powers, &key, TestKeys::Refuse).unwrap_err();
        assert!(refusal.to_string().contains(expected), "section {number}: {refusal}");
    }
}

/// Multiplies all points in these bytes.
pub(crate) fn scale<A: Point>(bytes: &mut [u8], factor: A::ScalarField) {
    for bytes in bytes.chunks_mut(A::BYTES) {
        let mut scaled = Vec::new();
        write_zkey(&(from_zkey::<A>(bytes, true).unwrap() * factor).into_affine(), &mut scaled);
        bytes.copy_from_slice(&scaled);
    }
}

/// Why a changed key is refused.
fn refused_key(curve: Curve, change: impl FnOnce(&mut Vec<u8>)) -> String {
    let mut key = file(curve, "circuit.zkey");
    change(&mut key);
    verify(&r1cs(curve), &file(curve, "powers.ptau"), &key).unwrap_err().to_string()
}

/// Why a changed file with powers of tau is refused.
fn refused_powers(curve: Curve, change: impl FnOnce(&mut Vec<u8>)) -> String {
    let mut powers = file(curve, "powers.ptau");
    change(&mut powers);
    verify(&r1cs(curve), &powers, &file(curve, "circuit.zkey")).unwrap_err().to_string()
}

/// Where the contributions begin in a key. All of the fixtures have names, and only the last has a
/// beacon.
fn contributions(curve: Curve, key: &[u8]) -> [usize; 4] {
    let points = 3 * curve.g1_bytes() + curve.g2_bytes();
    let mut indices = [section(key, CONTRIBUTIONS).start + 64 + 4; 4];
    for (index, parameters) in
        ["first".len() + 2, "second".len() + 2, "beacon".len() + 2 + 2 + 18].into_iter().enumerate()
    {
        indices[index + 1] = indices[index] + points + 64 + 4 + 4 + parameters;
    }
    assert_eq!(indices[3], key.len());
    indices
}

#[test]
fn a_setup_of_snarkjs_is_verified_with_the_hashes_that_contributors_saw() {
    for curve in Curve::ALL {
        let powers = file(curve, "powers.ptau");
        let key = file(curve, "circuit.zkey");
        let setup = verify(&r1cs(curve), &powers, &key).unwrap();
        let hashes: Value = serde_json::from_slice(&file(curve, "hashes.json")).unwrap();
        assert_eq!(hex::encode(setup.circuit_hash), hashes["circuit"]);
        let names = ["first", "second", "beacon"];
        assert_eq!(setup.contributions.len(), names.len());
        for (index, contribution) in setup.contributions.iter().enumerate() {
            assert_eq!(hex::encode(contribution.hash), hashes["contributions"][index]);
            assert_eq!(contribution.name.as_deref(), Some(names[index]));
            assert_eq!(contribution.beacon.is_some(), index == 2);
        }
        let beacon = setup.contributions[2].beacon.as_ref().unwrap();
        assert_eq!(hex::encode(&beacon.value), "0f0e0d0c0b0a09080706050403020100");
        assert_eq!(beacon.iterations_log, 10);
    }
}

#[test]
fn a_changed_contribution_is_refused() {
    for curve in Curve::ALL {
        let g1 = curve.g1_bytes();
        let g2 = curve.g2_bytes();
        // Takes a part of the second contribution for the first.
        let taken = |at: usize, length: usize| {
            refused_key(curve, |key| {
                let [first, second, ..] = contributions(curve, key);
                key.copy_within(second + at..second + at + length, first + at);
            })
        };
        assert_eq!(taken(0, g1), "contribution 1 to the key did not multiply delta by the secret");
        assert!(taken(g1, g1).contains("1 to the key does not follow from the record before"));
        assert!(taken(2 * g1, g1).contains("1 to the key does not follow from the record before"));
        assert!(taken(3 * g1, g2).contains("1 to the key has no proof that the contributor knew"));
        assert!(taken(3 * g1 + g2, 64).contains("does not follow from the record before"));
        let at_infinity = refused_key(curve, |key| {
            let second = contributions(curve, key)[1];
            key[second..second + g1].fill(0);
        });
        assert!(at_infinity.contains("2 to the key has a point that is not in its group"));
        let hash = refused_key(curve, |key| {
            let start = section(key, CONTRIBUTIONS).start;
            key[start] ^= 1;
        });
        assert!(hash.contains("1 to the key does not follow from the record before"), "{hash}");
    }
}

#[test]
fn a_removed_contribution_is_refused() {
    for curve in Curve::ALL {
        let removed = |index: usize| {
            refused_key(curve, |key| {
                let indices = contributions(curve, key);
                let section = section(key, CONTRIBUTIONS);
                key.drain(indices[index]..indices[index + 1]);
                key[section.start + 64] -= 1;
                let length = (key.len() - section.start) as u64;
                key[section.start - 8..section.start].copy_from_slice(&length.to_le_bytes());
            })
        };
        assert!(removed(0).contains("1 to the key does not follow from the record before it"));
        assert!(removed(1).contains("2 to the key does not follow from the record before it"));
        assert!(removed(2).contains("some are missing at the end"));
    }
}

#[test]
fn a_key_that_one_machine_made_has_no_setup() {
    for curve in Curve::ALL {
        let error = refused_key(curve, |key| *key = own_key(&r1cs(curve)));
        assert!(error.contains("some are missing at the end"), "{error}");
    }
}

#[test]
fn a_false_count_of_contributions_is_refused() {
    for curve in Curve::ALL {
        let claimed = |count: u32| {
            refused_key(curve, |key| {
                let count_at = section(key, CONTRIBUTIONS).start + 64;
                key[count_at..count_at + 4].copy_from_slice(&count.to_le_bytes());
            })
        };
        assert_eq!(claimed(u32::MAX), "the key claims to have 4294967295 contributions");
        assert_eq!(claimed(4), "the key section 10 ends too early");
        assert!(claimed(2).starts_with("the key section 10 has"));
    }
}

#[test]
fn a_false_beacon_is_refused_without_endless_work() {
    for curve in Curve::ALL {
        let value = refused_key(curve, |key| *key.last_mut().unwrap() ^= 1);
        assert!(value.contains("3 to the key does not have the secret that follows"), "{value}");
        for iterations in [11, 27, 63, 64, 255] {
            let error = refused_key(curve, |key| {
                let index = key.len() - 18 - 1;
                assert_eq!(key[index], 10);
                key[index] = iterations;
            });
            let expected =
                if iterations == 11 { "does not have the secret" } else { "2^26 hashes" };
            assert!(error.contains(expected), "{error}");
        }
    }
}

#[test]
fn a_key_for_other_constraints_is_refused() {
    for curve in Curve::ALL {
        let refused = |change: &dyn Fn(&mut R1cs)| {
            let mut r1cs = r1cs(curve);
            change(&mut r1cs);
            let powers = file(curve, "powers.ptau");
            let key = file(curve, "circuit.zkey");
            verify(&r1cs, &powers, &key).unwrap_err().to_string()
        };
        // No list of a key has the coefficients of C, so only the powers of tau show this.
        let c = refused(&|r1cs| {
            let mut c = zkpnet_circom::Matrix::default();
            r1cs.matrices[2].rows().for_each(|row| c.push(row.iter().rev().take(1).copied()));
            r1cs.matrices[2] = c;
        });
        assert!(c.contains("was made from other constraints, or was changed: its list"), "{c}");
        let a = refused(&|r1cs| r1cs.coefficients.swap(0, 1));
        assert!(a.contains("the key is for another circuit"), "{a}");
        let size = refused(&|r1cs| r1cs.wires += 1);
        assert!(size.contains("the key is for another circuit"), "{size}");
    }
}

#[test]
fn other_powers_of_tau_are_refused() {
    for curve in Curve::ALL {
        let other = refused_powers(curve, |powers| *powers = file(curve, "other.ptau"));
        assert!(other.contains("was made from another .ptau file"), "{other}");
    }
    let foreign = file(Curve::Bn254, "powers.ptau");
    let foreign = refused_powers(Curve::Bls12_381, |powers| *powers = foreign);
    assert!(foreign.contains("is for bn254, and the key is for bls12-381: use a .ptau"));
}

#[test]
fn powers_of_tau_with_a_trivial_point_are_refused() {
    for curve in Curve::ALL {
        let g1 = curve.g1_bytes();
        let g2 = curve.g2_bytes();
        let one = refused_powers(curve, |powers| {
            let from = section(powers, Powers::Tau2 as u32).start;
            powers.copy_within(from..from + g2, from + g2);
        });
        assert!(one.contains("nobody has contributed"), "{one}");
        let infinite = refused_powers(curve, |powers| {
            let start = section(powers, Powers::Alpha1 as u32).start;
            powers[start + 3 * g1..start + 4 * g1].fill(0);
        });
        assert!(infinite.contains("number 3 of section 4 of the .ptau file is the point at inf"));
    }
}

#[test]
fn powers_of_tau_that_are_too_few_or_not_prepared_are_refused() {
    for curve in Curve::ALL {
        let few = refused_powers(curve, |powers| {
            let end = section(powers, 1).end;
            powers[end - 8] = 3;
        });
        assert!(few.contains("up to 2^3, and the circuit needs 2^4"), "{few}");
        let unprepared = refused_powers(curve, |powers| {
            let start = section(powers, Powers::Lagrange as u32).start;
            powers.truncate(start - 12);
            powers[8] -= 4;
        });
        assert!(unprepared.contains("run `zkpnet powersoftau prepare phase2`"), "{unprepared}");
    }
}

#[test]
#[ignore = "is slow"]
fn damaged_files_are_refused_wherever_the_damage_is() {
    for curve in Curve::ALL {
        let powers = file(curve, "powers.ptau");
        let key = file(curve, "circuit.zkey");
        let r1cs = r1cs(curve);
        for index in (0..key.len()).step_by(211) {
            let mut changed = key.clone();
            changed[index] ^= 0x80;
            let result = verify(&r1cs, &powers, &changed);
            let [_, second, third, end] = contributions(curve, &key);
            let in_name =
                [second, third, end - 20].iter().any(|end| (end - 8..*end).contains(&index));
            assert!(result.is_err() || in_name, "{curve}, {index}");
            assert!(verify(&r1cs, &powers, &key[..index]).is_err(), "{curve}, {index}");
        }
        for index in (0..powers.len()).step_by(2003) {
            assert!(verify(&r1cs, &powers[..index], &key).is_err(), "{curve}, {index}");
        }
    }
}
