//! A change to any point or any hash of a ceremony is refused.
//!
//! Points are changed to other points of their group, so only the relations between them show the
//! change. Each list and each field of a record gets its own cases. `ZKPNET_LONG` makes them many.

use std::ops::Range;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::Field as _;
use proptest::prelude::any;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use zkpnet_circom::{Part, PowersList as List};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::lists::geometric;
use zkpnet_groth16_core::points::{Point, from_zkey, to_zkey};
use zkpnet_test_keys::section;

use super::setups::{file, r1cs, verify};
use super::steps::{
    RANDOM, beacon, by, key_with_contribution, new_key, new_powers, prepared, verified,
    with_contribution,
};
use crate::phase1::random_combinations::ListSums;
use crate::ptau::root_of_unity;

#[derive(Clone, Copy, Debug)]
enum Kind {
    G1,
    G2,
    Hash,
}

/// A list of points or a hash, and its place in the file.
type Field = (Kind, Range<usize>);

/// The parameters of the contribution of [`by`].
const BEACON_BYTES: usize = 2 + "beacon".len() + 2 + 2 + 3;

/// Fields that follow each other. Moves `at` to their end.
fn fields<E: Engine>(at: &mut usize, kinds: &[Kind]) -> Vec<Field> {
    let field = |kind: &Kind| {
        let start = *at;
        *at += [E::G1Affine::BYTES, E::G2Affine::BYTES, 64][*kind as usize];
        (*kind, start..*at)
    };
    kinds.iter().map(field).collect()
}

fn change_point<A: Point>(list: &mut [u8], index: Index, how: u8) {
    let start = index.index(list.len() / A::BYTES) * A::BYTES;
    let bytes = &mut list[start..start + A::BYTES];
    let point: A = from_zkey(bytes, true).unwrap();
    let changed = match how % 4 {
        0 if !point.is_zero() => A::Group::default(),
        1 if !point.is_zero() => -point.into_group(),
        _ => point + A::generator().mul_bigint([u64::from(how) + 1]),
    };
    bytes.copy_from_slice(&to_zkey(&[changed.into_affine()]));
}

fn is_long() -> bool {
    std::env::var_os("ZKPNET_LONG").is_some()
}

fn check_changes<E: Engine>(file: &[u8], fields: Vec<Field>, is_noticed: impl Fn(&[u8]) -> bool) {
    assert!(!is_noticed(file));
    let cases = if is_long() { 40 } else { 1 };
    for (seed, (kind, bytes)) in (0..).zip(fields) {
        let rng_seed = RngSeed::Fixed(seed);
        let failure_persistence = None;
        let config = Config { rng_seed, failure_persistence, ..Config::with_cases(cases) };
        let property = |(index, how): (Index, u8)| {
            let mut changed = file.to_vec();
            let field = &mut changed[bytes.clone()];
            match kind {
                Kind::G1 => change_point::<E::G1Affine>(field, index, how),
                Kind::G2 => change_point::<E::G2Affine>(field, index, how),
                Kind::Hash => *index.get_mut(field) ^= 1 << (how % 8),
            }
            assert!(is_noticed(&changed), "{}: {kind:?} in {bytes:?}", E::CURVE);
            Ok(())
        };
        TestRunner::new(config).run(&any::<(Index, u8)>(), property).unwrap();
    }
}

fn changes_to_powers<E: Engine>() {
    use Kind::{G1, G2, Hash};
    let (_, first) = with_contribution(&new_powers(E::CURVE, 2), RANDOM).unwrap();
    let ptau = prepared(&with_contribution(&first, by(&beacon(10))).unwrap().1).unwrap();
    let lists = List::CONTRIBUTED.into_iter().chain(List::PREPARED.map(|(_, list)| list));
    let list = |list: List| (if list.is_in_g2() { G2 } else { G1 }, section(&ptau, list as u32));
    let mut all: Vec<_> = lists.map(list).collect();
    let mut states = Vec::new();
    let mut at = section(&ptau, 7).start + 4;
    for parameters in [0, BEACON_BYTES] {
        all.extend(fields::<E>(&mut at, &[G1, G2, G1, G1, G2, G1, G1, G1, G1, G1, G1, G2, G2, G2]));
        // The state of the response's hash lies between its block and its counters.
        states.push((Hash, at + 128..at + 192));
        at += 216;
        all.extend(fields::<E>(&mut at, &[Hash]));
        at += 8 + parameters;
    }
    assert_eq!(at, section(&ptau, 7).end);
    all.extend(states.pop());
    check_changes::<E>(&ptau, all, |changed| verified(changed).is_err());
    // The points that an earlier response covered are gone. Its contributor misses their hash.
    let seen = verified(&ptau).unwrap()[0].contribution.hash;
    check_changes::<E>(&ptau, states, |changed| {
        verified(changed).unwrap()[0].contribution.hash != seen
    });
}

fn changes_to_keys<E: Engine>() {
    use Kind::{G1, G2, Hash};
    let r1cs = r1cs(E::CURVE);
    let ptau = file(E::CURVE, "powers.ptau");
    let (_, first) = key_with_contribution(&new_key(E::CURVE, &ptau).unwrap().1, RANDOM).unwrap();
    let (_, key) = key_with_contribution(&first, by(&beacon(10))).unwrap();
    let parts = [Part::Ic, Part::A, Part::B1, Part::B2, Part::L, Part::H];
    let list = |part| (if part == Part::B2 { G2 } else { G1 }, section(&key, part as u32));
    let mut all = parts.map(list).to_vec();
    let mut at = section(&key, 2).end - 3 * (E::G1Affine::BYTES + E::G2Affine::BYTES);
    all.extend(fields::<E>(&mut at, &[G1, G1, G2, G2, G1, G2]));
    at = section(&key, 10).start;
    all.extend(fields::<E>(&mut at, &[Hash]));
    at += 4;
    for parameters in [0, BEACON_BYTES] {
        all.extend(fields::<E>(&mut at, &[G1, G1, G1, G2, Hash]));
        at += 8 + parameters;
    }
    assert_eq!(at, key.len());
    check_changes::<E>(&key, all, |changed| verify(&r1cs, &ptau, changed).is_err());
}

#[test]
#[ignore = "is slow"]
fn a_change_to_the_first_phase_is_refused() {
    changes_to_powers::<Bn254>();
    changes_to_powers::<Bls12_381>();
}

#[test]
#[ignore = "is slow"]
fn a_change_to_the_second_phase_is_refused() {
    changes_to_keys::<Bn254>();
    changes_to_keys::<Bls12_381>();
}

#[test]
fn damage_to_the_first_points_is_not_taken_for_a_public_secret() {
    let ptau = with_contribution(&new_powers(Bn254::CURVE, 2), RANDOM).unwrap().1;
    let g1 = ark_bn254::G1Affine::BYTES;
    let g2 = ark_bn254::G2Affine::BYTES;
    for (list, size, index, expected) in [
        (List::Tau1, g1, 0, "section 2"),
        (List::Tau2, g2, 0, "section 3"),
        (List::Tau1, g1, 1, "the powers were changed"),
        (List::Alpha1, g1, 0, "the powers were changed"),
    ] {
        let mut changed = ptau.clone();
        let start = section(&ptau, list as u32).start;
        changed[start + index * size..][..2 * size].rotate_left(size);
        let error = verified(&changed).unwrap_err();
        assert!(!error.is_forgeable() && error.to_string().contains(expected), "{error}");
    }
}

/// Doubles these points of a list.
fn double<A: Point>(ptau: &mut [u8], list: List, indices: impl IntoIterator<Item = usize>) {
    let start = section(ptau, list as u32).start;
    for index in indices {
        let bytes = &mut ptau[start + index * A::BYTES..][..A::BYTES];
        let point: A = from_zkey(bytes, true).unwrap();
        bytes.copy_from_slice(&to_zkey(&[(point + point).into_affine()]));
    }
}

/// A dishonest contributor writes hashes that match. So the refusal must come from the sums. The
/// next participant must not apply a secret to such points.
fn assert_contradicts(ptau: &[u8], list: List, case: impl std::fmt::Debug) {
    let expected = format!("section {} of the .ptau file does not follow", list as u32);
    for error in [verified(ptau).unwrap_err(), with_contribution(ptau, RANDOM).unwrap_err()] {
        assert!(error.to_string().contains(&expected), "{list:?}, {case:?}: {error}");
    }
}

#[test]
#[ignore = "is slow"]
fn each_false_power_is_found_without_the_hashes() {
    // One chunk, and four.
    for power in [2, 5] {
        let ptau = with_contribution(&new_powers(Bn254::CURVE, power), RANDOM).unwrap().1;
        // The record has the points before these.
        for (list, first) in [(List::Tau1, 2), (List::Tau2, 2), (List::Alpha1, 1), (List::Beta1, 1)]
        {
            // The places around the ends of chunks and lists.
            let is_chosen =
                |index: &usize| is_long() || *index < 8 || matches!(index % 16, 0 | 14 | 15);
            for index in (first..list.points(power)).filter(is_chosen) {
                let mut changed = ptau.clone();
                match list {
                    List::Tau2 => double::<ark_bn254::G2Affine>(&mut changed, list, [index]),
                    _ => double::<ark_bn254::G1Affine>(&mut changed, list, [index]),
                }
                assert_contradicts(&changed, list, (power, index));
            }
        }
    }
}

fn false_powers_in_all_lists<E: Engine>() {
    const N: usize = 32;
    assert_eq!(ListSums::chunk_len(N.ilog2()), 8);
    let ptau = with_contribution(&new_powers(E::CURVE, N.ilog2()), RANDOM).unwrap().1;
    let same_index_of_each_chunk = (2..N).step_by(8).collect();
    let whole_chunk = (16..24).collect();
    let other_stride = (8..N).chain(16..N).chain(24..N).collect();
    for indices in [vec![9], vec![N - 1], same_index_of_each_chunk, whole_chunk, other_stride] {
        let mut changed = ptau.clone();
        for &index in &indices {
            double::<E::G2Affine>(&mut changed, List::Tau2, [index]);
            for list in [List::Tau1, List::Alpha1, List::Beta1] {
                double::<E::G1Affine>(&mut changed, list, [index]);
            }
            // The high powers remain the low ones times the last of those.
            let all = (N..2 * N - 1).filter(|_| index == N - 1);
            double::<E::G1Affine>(&mut changed, List::Tau1, all.chain([N - 1 + index]));
        }
        assert_contradicts(&changed, List::Tau1, (E::CURVE, indices));
    }
}

#[test]
#[ignore = "is slow"]
fn lists_that_agree_on_false_powers_are_refused() {
    false_powers_in_all_lists::<Bn254>();
    false_powers_in_all_lists::<Bls12_381>();
}

/// Points at the same place of two chunks have the same short factor.
#[test]
#[ignore = "is slow"]
fn changes_that_cancel_each_other_are_refused() {
    type A = ark_bn254::G1Affine;
    let ptau = with_contribution(&new_powers(Bn254::CURVE, 4), RANDOM).unwrap().1;
    let ptau = prepared(&ptau).unwrap();
    // No hash covers this list.
    let start = section(&ptau, List::LagrangeAlpha as u32).start;
    for distance in 1..=16 {
        let mut changed = ptau.clone();
        for (index, change) in [(1, A::generator()), (1 + distance, -A::generator())] {
            let bytes = &mut changed[start + index * A::BYTES..][..A::BYTES];
            let point = from_zkey::<A>(bytes, true).unwrap() + change;
            bytes.copy_from_slice(&to_zkey(&[point.into_affine()]));
        }
        let error = verified(&changed).unwrap_err().to_string();
        assert!(error.contains("section 14"), "{distance}: {error}");
    }
}

/// Adds the generator's multiples by `first · ratio^j` to the points j of a list.
fn add_wave<E: Engine>(list: &mut [u8], first: E::ScalarField, ratio: E::ScalarField) {
    for (bytes, factor) in list.chunks_mut(E::G1Affine::BYTES).zip(geometric(first, ratio)) {
        let point: E::G1Affine = from_zkey(bytes, true).unwrap();
        bytes.copy_from_slice(&to_zkey(&[
            (point + E::G1Affine::generator() * factor).into_affine()
        ]));
    }
}

/// Each wave changes what one coefficient of a polynomial stands for. Proofs stay valid if it is
/// the highest one. But the contributors would divide that point by delta for a forger.
fn waves_in_the_quotient<E: Engine>() {
    const DOMAIN: u64 = 16;
    let r1cs = r1cs(E::CURVE);
    let root = root_of_unity::<E::ScalarField>(DOMAIN.ilog2() + 1);
    let ptau = with_contribution(&new_powers(E::CURVE, DOMAIN.ilog2()), RANDOM).unwrap().1;
    let ptau = prepared(&ptau).unwrap();
    let mut refusals = Vec::new();
    let (_, first) = new_key(E::CURVE, &ptau).unwrap();
    for turns in [None, Some(0), Some(1), Some(2), Some(DOMAIN - 1)] {
        let mut key = first.clone();
        let mut powers = ptau.clone();
        if let Some(step) = turns.map(|turns| root.pow([turns])) {
            let list = section(&key, Part::H as u32);
            let end = section(&ptau, 12).end;
            let largest_domain = end - 2 * list.len()..end;
            add_wave::<E>(&mut key[list], step, step.square());
            add_wave::<E>(&mut powers[largest_domain], E::ScalarField::ONE, step);
        }
        let (_, key) = key_with_contribution(&key, RANDOM).unwrap();
        let of_key =
            verify(&r1cs, &ptau, &key).map_err(|error| error.to_string().contains("list H"));
        let of_powers = verified(&powers).map_err(|error| error.to_string().contains("section 12"));
        refusals.push([of_key.err(), of_powers.err()]);
    }
    assert_eq!(refusals[0], [None; 2], "{}", E::CURVE);
    assert_eq!(refusals[1..], [[Some(true); 2]; 4], "{}", E::CURVE);
}

#[test]
#[ignore = "is slow"]
fn a_point_that_is_hidden_where_proofs_do_not_look_is_refused() {
    waves_in_the_quotient::<Bn254>();
    waves_in_the_quotient::<Bls12_381>();
}
