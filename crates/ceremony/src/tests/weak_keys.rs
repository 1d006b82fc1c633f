//! Keys whose secrets are public, and sound keys that resemble them.

use std::fs;
use std::io::Cursor;
use std::path::PathBuf;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::Field;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Curve, Part, R1cs};
use zkpnet_groth16_core::curves::{Engine, VerifyingKey};
use zkpnet_groth16_core::domain::psi;
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::{Point, write_zkey};
use zkpnet_groth16_core::zkey::verifying_key::{check_key, read_verifying_key};
use zkpnet_groth16_core::zkey::weak_keys::check_record;
use zkpnet_groth16_core::*;
use zkpnet_test_keys::{open, own_key, rng, section, small_circuit};

use super::setups::{self, scale};
use crate::weak_powers::check_powers;
use crate::{Setup, SetupError};

const CONTRIBUTIONS: u32 = 10;

pub(crate) fn file(curve: Curve, end: &str) -> Vec<u8> {
    let start = match curve {
        Curve::Bls12_381 => "bls12381",
        Curve::Bn254 => "bn128",
    };
    let fixtures = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/ceremony");
    fs::read(fixtures.join(format!("{start}{end}"))).unwrap()
}

pub(crate) fn r1cs(curve: Curve) -> R1cs {
    R1cs::read(Cursor::new(file(curve, ".r1cs"))).unwrap()
}

fn verify(curve: Curve, powers: &[u8], key: &[u8]) -> Result<Setup, SetupError> {
    setups::verify(&r1cs(curve), powers, key)
}

/// Every way to load the key refuses it as forgeable, and admits it as a test key.
fn forgeable(r1cs: &R1cs, key: &[u8]) -> LoadError {
    let error = check_secret(&mut open(key)).unwrap_err();
    assert!(error.is_forgeable(), "{error}");
    for r1cs in [Some(r1cs), None] {
        for checks in [PointChecks::Full, PointChecks::AlreadyDone] {
            let refused = Prover::open(r1cs, open(key), checks, TestKeys::Refuse).err().unwrap();
            assert_eq!(refused.to_string(), error.to_string());
            Prover::open(r1cs, open(key), checks, TestKeys::Allow).unwrap();
        }
    }
    Verifier::from_zkey_with(&mut open(key), TestKeys::Allow).unwrap();
    error
}

#[test]
fn a_key_with_only_beacons_is_refused_with_and_without_its_powers() {
    for curve in Curve::ALL {
        let key = file(curve, "-beacon.zkey");
        assert!(matches!(forgeable(&r1cs(curve), &key), LoadError::OnlyBeacons));
        let error = verify(curve, &file(curve, ".ptau"), &key).unwrap_err();
        assert!(error.is_forgeable() && matches!(error, SetupError::Key(LoadError::OnlyBeacons)));
    }
}

#[test]
fn sound_keys_are_accepted() {
    for curve in Curve::ALL {
        let key = file(curve, ".zkey");
        check_secret(&mut open(&key)).unwrap();
        assert_eq!(verify(curve, &file(curve, ".ptau"), &key).unwrap().contributions.len(), 3);
        let mut own = own_key(&r1cs(curve));
        check_secret(&mut open(&own)).unwrap();
        // Without the section of contributions.
        own.truncate(section(&own, CONTRIBUTIONS).start - 12);
        own[8] -= 1;
        Prover::load(&r1cs(curve), open(&own), PointChecks::Full).unwrap();
    }
}

#[test]
fn a_key_without_a_first_phase_proves_only_as_a_test_key() {
    for curve in Curve::ALL {
        let (r1cs, witness) = small_circuit(curve, 0);
        let key = file(curve, "-no-powers.zkey");
        assert!(matches!(forgeable(&r1cs, &key), LoadError::PublicPowers));
        let prover = Prover::open(None, open(&key), PointChecks::Full, TestKeys::Allow).unwrap();
        let proof = prover.prove(&witness, &mut rng(), &Stop::new()).unwrap();
        let bytes = prover.verifier().as_bytes();
        let points = prover.verifier().points();
        assert!(Verifier::from_bytes(curve, bytes).unwrap_err().is_forgeable());
        assert!(Verifier::from_points(points).unwrap_err().is_forgeable());
        for verifier in [
            Verifier::from_bytes_with(curve, bytes, TestKeys::Allow).unwrap(),
            Verifier::from_points_with(points, TestKeys::Allow).unwrap(),
        ] {
            assert_eq!(verifier.verify(&proof, &witness.values()[1..2]), Ok(true));
            assert_eq!(verifier.verify(&proof, &witness.values()[2..3]), Ok(false));
        }
    }
}

#[test]
fn a_key_without_a_second_phase_proves_only_as_a_test_key() {
    for name in ["bn128", "bls12381"] {
        let path = zkpnet_test_keys::fixtures().join(format!("bad/no_contribution_{name}.zkey"));
        let key = fs::read(path).unwrap();
        assert!(matches!(check_secret(&mut open(&key)), Err(LoadError::NoContribution)));
        let prover = Prover::open(None, open(&key), PointChecks::Full, TestKeys::Allow).unwrap();
        zkpnet_test_keys::prove(&prover);
    }
}

#[test]
fn a_test_key_with_another_fault_is_refused() {
    for curve in Curve::ALL {
        let mut key = file(curve, "-beacon.zkey");
        let g1 = curve.g1_bytes();
        let ic = section(&key, Part::Ic as u32).start;
        key.copy_within(ic..ic + g1, ic + g1);
        let error = Verifier::from_zkey_with(&mut open(&key), TestKeys::Allow).unwrap_err();
        assert!(matches!(error, LoadError::FreeSignal { index: 1 }) && !error.is_forgeable());
    }
}

/// A verifying key with alpha, beta, gamma and delta.
fn points<E: Engine>([alpha, beta, gamma, delta]: [E::ScalarField; 4]) -> VerifyingKey<E> {
    let in_g1 = |secret: E::ScalarField| (E::G1Affine::generator() * secret).into_affine();
    let in_g2 = |secret: E::ScalarField| (E::G2Affine::generator() * secret).into_affine();
    VerifyingKey {
        alpha1: in_g1(alpha),
        beta1: in_g1(beta),
        beta2: in_g2(beta),
        gamma2: in_g2(gamma),
        delta1: in_g1(delta),
        delta2: in_g2(delta),
        ic: vec![in_g1(alpha * beta)],
    }
}

fn small_secrets_on<E: Engine>() {
    let mut rng = rng();
    let [a, b, g, d] = [(); 4].map(|()| E::ScalarField::sample(&mut rng));
    let n = |number: i64| E::ScalarField::from(number);
    let refused = |secrets| {
        check_key(&points::<E>(secrets), TestKeys::Allow).unwrap();
        format!("{:?}", check_key(&points::<E>(secrets), TestKeys::Refuse))
    };
    for gamma in [n(1), g] {
        assert_eq!(refused([a, b, gamma, d]), "Ok(())");
        for delta in [n(1), n(-1), gamma, -gamma] {
            assert_eq!(refused([a, b, gamma, delta]), "Err(NoContribution)");
        }
        let small = [n(2), n(-64), n(65), n(128), n(12_345), n(-16_384), n(16_384), n(3) / n(64)];
        for delta in small.into_iter().chain([gamma * n(7), b, -a, a / n(2)]) {
            assert_eq!(refused([a, b, gamma, delta]), "Err(PublicDelta)");
        }
        for [alpha, beta] in [[n(1), b], [n(-5), b], [a, n(1)], [a, gamma], [a, a], [a, a * n(-3)]]
        {
            assert_eq!(refused([alpha, beta, gamma, d]), "Err(PublicPowers)");
        }
    }
    // A `verification_key.json` has beta only in G2.
    let zero = E::G1Affine::zero();
    let json = |beta| VerifyingKey { beta1: zero, delta1: zero, ..points::<E>([a, beta, g, d]) };
    assert!(matches!(check_key(&json(a), TestKeys::Refuse), Err(LoadError::PublicPowers)));
    check_key(&json(b), TestKeys::Refuse).unwrap();

    let in_g1 = |secret: E::ScalarField| (E::G1Affine::generator() * secret).into_affine();
    let powers = |[tau, alpha, beta]: [E::ScalarField; 3]| {
        let tau: Vec<_> = (0..7u64).map(|power| in_g1(tau.pow([power]))).collect();
        check_powers::<E::Group1>(&tau, in_g1(alpha), in_g1(beta))
    };
    powers([d, a, b]).unwrap();
    for secrets in [[n(-1), a, b], [n(42), a, b], [psi(2), a, b], [d, n(2), b], [d, a, d * d]] {
        assert!(powers(secrets).unwrap_err().is_forgeable());
    }
}

#[test]
#[ignore = "is slow"]
fn small_secrets_and_small_ratios_of_secrets_are_refused() {
    small_secrets_on::<Bls12_381>();
    small_secrets_on::<Bn254>();
}

/// Checks a record that begins with `delta`, and has these factors. `true` marks a beacon.
fn record<E: Engine>(mut delta: E::ScalarField, factors: &[(E::ScalarField, bool)]) -> String {
    let mut key = file(E::CURVE, "-beacon.zkey");
    let mut fixed = read_verifying_key::<E>(&mut open(&key), TestKeys::Allow).unwrap();
    let start = section(&key, CONTRIBUTIONS).start;
    key.truncate(start + 64);
    key.extend((factors.len() as u32).to_le_bytes());
    let base = fixed.alpha1;
    let challenge = [7; 64];
    let base2: E::G2Affine = HashRng::from_hash(&challenge).point();
    for (factor, is_beacon) in factors {
        delta *= factor;
        fixed.delta1 = (E::G1Affine::generator() * delta).into_affine();
        for point in [fixed.delta1, base, (base * factor).into_affine()] {
            write_zkey(&point, &mut key);
        }
        write_zkey(&(base2 * factor).into_affine(), &mut key);
        key.extend(challenge);
        let beacon = [1, 0, 0, 0, 5, 0, 0, 0, 2, 10, 3, 1, 9];
        key.extend(if *is_beacon { &beacon[..] } else { &[0; 8] });
    }
    let length = (key.len() - start) as u64;
    key[start - 8..start].copy_from_slice(&length.to_le_bytes());
    format!("{:?}", check_record(&fixed, &mut open(&key)))
}

fn records_on<E: Engine>() {
    let mut rng = rng();
    let [x, y, z] = [(); 3].map(|()| E::ScalarField::sample(&mut rng));
    let n = |number: i64| E::ScalarField::from(number);
    let one = n(1);
    let beacon = (y, true);
    let secret = (x, false);
    assert_eq!(record::<E>(one, &[secret, beacon, (one, false)]), "Ok(())");
    assert_eq!(record::<E>(one, &[beacon, secret]), "Ok(())");
    // A beacon on a key that one machine made.
    assert_eq!(record::<E>(z, &[beacon]), "Ok(())");
    assert_eq!(record::<E>(one, &[beacon, (z, true)]), "Err(OnlyBeacons)");
    assert_eq!(record::<E>(one, &[beacon; 70]), "Err(OnlyBeacons)");
    for factor in [one, n(-1), n(1234)] {
        assert_eq!(record::<E>(one, &[beacon, (factor, false)]), "Err(PublicDelta)");
        assert_eq!(record::<E>(one, &[(factor, false), beacon]), "Err(PublicDelta)");
    }
    let undone = (x.inverse().unwrap(), false);
    assert_eq!(record::<E>(one, &[secret, undone, beacon]), "Err(PublicDelta)");
}

#[test]
fn a_record_needs_a_factor_that_is_not_public() {
    records_on::<Bls12_381>();
    records_on::<Bn254>();
}

#[test]
fn the_record_of_another_key_vouches_for_nothing() {
    for curve in Curve::ALL {
        let mut key = file(curve, "-beacon.zkey");
        let sound = file(curve, ".zkey");
        key.truncate(section(&key, CONTRIBUTIONS).start - 12);
        let record = section(&sound, CONTRIBUTIONS);
        key.extend(&sound[record.start - 12..record.end]);
        assert!(matches!(forgeable(&r1cs(curve), &key), LoadError::TranscriptMismatch));
    }
}

#[test]
fn a_damaged_record_is_damage() {
    for curve in Curve::ALL {
        let mut key = file(curve, "-beacon.zkey");
        let challenge = section(&key, CONTRIBUTIONS).start + 68 + 5 * curve.g1_bytes();
        key[challenge] ^= 1;
        let error = check_secret(&mut open(&key)).unwrap_err();
        assert_eq!(error.to_string(), "the key has a damaged record of contributions");
        assert!(!error.is_forgeable());
    }
}

#[test]
fn powers_of_tau_with_only_beacons_are_refused() {
    for curve in Curve::ALL {
        let mut powers = file(curve, "-beacon.ptau");
        let key = file(curve, "-beacon-powers.zkey");
        check_secret(&mut open(&key)).unwrap();
        let error = verify(curve, &powers, &key).unwrap_err();
        assert!(error.is_forgeable() && matches!(error, SetupError::OnlyBeacons), "{error}");
        // A sound key with the wrong file is not forgeable.
        assert!(!verify(curve, &powers, &file(curve, ".zkey")).unwrap_err().is_forgeable());
        let sound = file(curve, ".ptau");
        let own = section(&powers, 7);
        let other = section(&sound, 7);
        powers.splice(own.start - 12..own.end, sound[other.start - 12..other.end].iter().copied());
        assert!(matches!(verify(curve, &powers, &key), Err(SetupError::TranscriptMismatch)));
    }
}

fn other_generators_on<E: Engine>() {
    let (r1cs, witness) = small_circuit(E::CURVE, 0);
    let mut key = own_key(&r1cs);
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    let factor = E::ScalarField::sample(&mut rng()).square();
    let end = section(&key, 2).end;
    let lists =
        [Part::Ic, Part::A, Part::B1, Part::L, Part::H].map(|part| section(&key, part as u32));
    // alpha1 and beta1, and delta1.
    let fixed = [end - 3 * (g1 + g2)..end - g1 - 3 * g2, end - g1 - g2..end - g2];
    for points in lists.into_iter().chain(fixed) {
        scale::<E::G1Affine>(&mut key[points], factor);
    }
    let prover = Prover::load(&r1cs, open(&key), PointChecks::Full).unwrap();
    prover.prove(&witness, &mut rng(), &Stop::new()).unwrap();
}

/// As in keys that were converted from bellman or arkworks.
#[test]
fn a_key_with_other_generators_proves() {
    other_generators_on::<Bls12_381>();
    other_generators_on::<Bn254>();
}
