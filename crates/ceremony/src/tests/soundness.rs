//! The rows of `docs/decisions/0040-sound-keys.md`. Each case breaks one row of a sound setup.

use std::collections::BTreeSet;
use std::fs;
use std::io::Cursor;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::Field;
use zkpnet_circom::{Curve, Ptau, R1cs};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::lists::geometric;
use zkpnet_groth16_core::points::{Point, from_zkey, to_zkey};
use zkpnet_groth16_core::progress::Stop;
use zkpnet_groth16_core::{TestKeys, prepare};
use zkpnet_test_keys::{open, section};

use super::setups::{file, r1cs, verify};
use super::weak_keys;
use crate::phase1::bounded_check;
use crate::ptau::{Powers, PowersFile, root_of_unity};
use crate::{SetupError, check_beacon_work};

/// The domain of the fixtures.
const N: usize = 16;

/// The row, the files, and a part of the message.
type Case = (&'static str, Files, &'static str);

#[derive(Clone)]
struct Files {
    r1cs: R1cs,
    ptau: Vec<u8>,
    key: Vec<u8>,
}

impl Files {
    fn sound(curve: Curve) -> Self {
        Self {
            r1cs: r1cs(curve),
            ptau: file(curve, "powers.ptau"),
            key: file(curve, "circuit.zkey"),
        }
    }

    fn named(curve: Curve, ptau: &str, key: &str) -> Self {
        let [ptau, key] = [ptau, key].map(|end| weak_keys::file(curve, end));
        Self { r1cs: weak_keys::r1cs(curve), ptau, key }
    }

    fn in_key(&self, number: u32, change: impl FnOnce(&mut [u8])) -> Self {
        let mut files = self.clone();
        change(&mut files.key[section(&self.key, number)]);
        files
    }

    fn in_ptau(&self, number: u32, change: impl FnOnce(&mut [u8])) -> Self {
        let mut files = self.clone();
        change(&mut files.ptau[section(&self.ptau, number)]);
        files
    }

    /// What the origin `ceremony` needs.
    fn check(&self) -> Result<(), SetupError> {
        verify(&self.r1cs, &self.ptau, &self.key)?;
        check_beacon_work(&mut Ptau::open(Cursor::new(&self.ptau)).unwrap())
    }
}

fn change<A: Point>(bytes: &mut [u8], how: impl Fn(A) -> A::Group) {
    let changed = how(from_zkey(bytes, true).unwrap()).into_affine();
    bytes.copy_from_slice(&to_zkey(&[changed]));
}

/// Doubles the first finite point.
fn double<A: Point>(list: &mut [u8]) {
    let is_finite = |bytes: &&mut [u8]| bytes.iter().any(|byte| *byte != 0);
    change::<A>(list.chunks_mut(A::BYTES).find(is_finite).unwrap(), |point| point + point);
}

fn of_the_first_phase<E: Engine>(sound: &Files) -> Vec<Case> {
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    let in_g1 =
        |list, at: usize| sound.in_ptau(list, |bytes| double::<E::G1Affine>(&mut bytes[at * g1..]));
    let in_g2 =
        |list, at: usize| sound.in_ptau(list, |bytes| double::<E::G2Affine>(&mut bytes[at * g2..]));
    let mut no_record = sound.clone();
    no_record.ptau[section(&sound.ptau, 7).start - 12] = 70;
    let false_proof =
        sound.in_ptau(7, |bytes| double::<E::G2Affine>(&mut bytes[4 + 9 * g1 + 2 * g2..]));
    let other_start = sound.in_ptau(1, |bytes| bytes[bytes.len() - 4] += 1);
    let slow_beacon = sound.in_ptau(7, |bytes| {
        let at = bytes.windows(3).rposition(|parameters| parameters == [2, 10, 3]).unwrap();
        bytes[at + 1] = 63;
    });
    vec![
        ("P1", in_g1(2, 0), "section 2 of"),
        ("P1", in_g2(3, 0), "section 3 of"),
        ("P2", in_g1(2, 1), "section 2 of"),
        ("P2", in_g1(2, 2 * N - 2), "section 2 of"),
        ("P2", in_g2(3, 1), "section 2 of"),
        ("P3", in_g1(4, N - 1), "section 4 of"),
        ("P3", in_g1(5, N - 1), "section 5 of"),
        ("P4", in_g2(6, 0), "section 6 of"),
        ("P5", in_g1(12, N + 2), "section 12 of"),
        ("P5", in_g1(14, N - 1), "section 14 of"),
        ("P5", in_g1(15, 2 * N - 2), "section 15 of"),
        ("P6", no_record, "records no contribution"),
        ("P6", false_proof, "1 to the .ptau file has no proof"),
        ("P6", other_start, "1 to the .ptau file has no proof"),
        ("P7", sound.in_ptau(7, |bytes| bytes[bytes.len() - 1] ^= 1), "follow from its beacon"),
        ("P7", slow_beacon, "more than 2^26 hashes"),
        ("P8", Files::named(E::CURVE, "-beacon.ptau", "-beacon-powers.zkey"), "are beacons"),
    ]
}

fn of_the_key<E: Engine>(sound: &Files) -> Vec<Case> {
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    let in_g1 = double::<E::G1Affine>;
    let in_g2 = double::<E::G2Affine>;
    let alpha = section(&sound.key, 2).len() - 3 * (g1 + g2);
    let beta = alpha + g1;
    let delta = alpha + 2 * (g1 + g2);
    let fixed1 = |at: usize| sound.in_key(2, |bytes| in_g1(&mut bytes[at..]));
    let fixed2 = |files: &Files, at: usize| files.in_key(2, |bytes| in_g2(&mut bytes[at..]));
    // This changes what one coefficient of the quotient stands for, counted from the highest.
    let wave = |turns: u64| {
        let step = root_of_unity::<E::ScalarField>(N.ilog2() + 1).pow([turns]);
        sound.in_key(9, |list| {
            for (bytes, factor) in list.chunks_mut(g1).zip(geometric(step, step.square())) {
                change::<E::G1Affine>(bytes, |point| point + E::G1Affine::generator() * factor);
            }
        })
    };
    let mut prepared = Files { key: Vec::new(), ..sound.clone() };
    let (progress, stop) = Default::default();
    let points = prepare(None, &mut open(&sound.key), TestKeys::Refuse, &progress, &stop).unwrap();
    points.write(&mut open(&sound.key), Cursor::new(&mut prepared.key)).unwrap();
    prepared.check().unwrap();
    let mut more_wires = sound.clone();
    more_wires.r1cs.wires += 1;
    vec![
        ("K1", more_wires, "wires, and the circuit has"),
        ("K1", sound.in_key(4, |bytes| bytes[16] ^= 1), "its coefficients are not those"),
        ("K2", fixed1(alpha), "its alpha is another"),
        ("K2", fixed2(&fixed1(beta), beta + g1), "its beta is another"),
        ("K2", fixed2(sound, beta + g1), "beta1 and beta2 differ"),
        ("K3", fixed2(sound, beta + g1 + g2), "its gamma is another"),
        ("K4", fixed2(sound, delta + g1), "delta1 and delta2 differ"),
        ("K4", fixed2(&fixed1(delta), delta + g1), "do not lead to its delta"),
        ("K5", sound.in_key(3, in_g1), "list IC does not follow"),
        ("K6", sound.in_key(5, in_g1), "list A does not follow"),
        ("K6", sound.in_key(6, in_g1).in_key(7, in_g2), "list B1 does not follow"),
        ("K7", sound.in_key(7, in_g2), "sections 6 and 7 differ"),
        ("K8", sound.in_key(8, in_g1), "list L does not follow"),
        ("K9", wave(2), "list H does not follow"),
        ("K9", wave(N as u64), "list H does not follow"),
        ("K10", wave(1), "list H does not follow"),
        ("K10", Files::named(E::CURVE, ".ptau", "-bellman.zkey"), "spare point"),
        ("K11", sound.in_key(10, |bytes| in_g2(&mut bytes[68 + 3 * g1..])), "knew the secret"),
        ("K11", Files { key: file(E::CURVE, "other_hash.zkey"), ..sound.clone() }, "circuit hash"),
        ("K12", Files::named(E::CURVE, ".ptau", "-beacon.zkey"), "are beacons"),
        ("K13", prepared.in_key(102, in_g1), "prepared points do not follow"),
    ]
}

fn rows_on<E: Engine>() {
    let sound = Files::sound(E::CURVE);
    // The spare point has one value with an exactly sized `.ptau`, and another with a larger one.
    // These records are remembered from here on, and must not vouch for changed ones.
    sound.check().unwrap();
    Files::named(E::CURVE, ".ptau", ".zkey").check().unwrap();
    let mut tested = BTreeSet::new();
    for (row, files, expected) in
        [of_the_first_phase::<E>(&sound), of_the_key::<E>(&sound)].concat()
    {
        let error = files.check().expect_err(row);
        assert!(error.to_string().contains(expected), "{}, {row}: {error}", E::CURVE);
        let still_proves = matches!(row, "P6" | "P7") || expected == "spare point";
        assert_eq!(error.is_soundness_unverified(), still_proves, "{row}: {error}");
        assert_eq!(error.is_forgeable(), matches!(row, "P8" | "K12"), "{row}: {error}");
        tested.insert(row);
    }
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/decisions/0040-sound-keys.md");
    let page = fs::read_to_string(page).unwrap();
    let cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(' ').next());
    assert_eq!(tested, cells.filter(|cell| cell.starts_with(['P', 'K'])).collect());
}

#[test]
#[ignore = "is slow"]
fn a_setup_that_breaks_one_row_fails_with_the_reason() {
    rows_on::<Bn254>();
    rows_on::<Bls12_381>();
}

#[test]
#[ignore = "needs the paths of published .ptau files in PUBLIC_PTAU"]
fn the_first_phase_is_admitted_with_public_ptau() {
    fn admit<E: Engine>(file: &mut PowersFile<'_>) {
        let powers = Powers::<E>::read(file, 2, TestKeys::Refuse).unwrap();
        bounded_check::check(powers.tau1.unwrap(), &powers, file, &Stop::new()).unwrap();
    }
    for path in std::env::split_paths(&std::env::var_os("PUBLIC_PTAU").unwrap()) {
        let mut file = Ptau::open(fs::File::open(path).unwrap()).unwrap();
        check_beacon_work(&mut file).unwrap();
        match file.curve() {
            Curve::Bn254 => admit::<Bn254>(&mut file.as_any_file()),
            Curve::Bls12_381 => admit::<Bls12_381>(&mut file.as_any_file()),
        }
    }
}
