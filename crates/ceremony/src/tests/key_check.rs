//! The checks of files that are not loaded, and tables for the keys of snarkjs.

use std::fs;
use std::io::Cursor;
use std::path::PathBuf;

use zkpnet_circom::{Curve, Matrix, Part, Ptau, R1cs, R1csFile, Term, Zkey};
use zkpnet_groth16_core::KeygenPhase;
use zkpnet_groth16_core::*;
use zkpnet_test_keys::{key, open, own_key, prove, r1cs, section, small_circuit};

use crate::{CheckedKey, KeyCheck, SetupError};

fn written(r1cs: &R1cs) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    r1cs.write(&mut file).unwrap();
    file.into_inner()
}

fn checked(r1cs: Option<&[u8]>, key: &[u8], stop: &Stop) -> Result<CheckedKey, LoadError> {
    let mut r1cs = r1cs.map(|bytes| R1csFile::open(Cursor::new(bytes)).unwrap());
    let mut key = open(key);
    let progress = KeygenProgress::default();
    let checked = KeyCheck::new(r1cs.as_mut(), &mut key, &progress, stop)?.key(TestKeys::Refuse)?;
    let status = progress.status();
    assert_eq!((status.phase, status.done), (KeygenPhase::Finished, status.total));
    Ok(checked)
}

#[test]
fn a_check_gives_what_a_prover_knows() {
    for curve in Curve::ALL {
        let r1cs = r1cs(curve);
        let key = key(curve);
        let prover = Prover::load(&r1cs, open(&key), PointChecks::AlreadyDone).unwrap();
        let file = written(&r1cs);
        assert_eq!(*R1csFile::open(Cursor::new(&file)).unwrap().header(), r1cs.header());
        for file in [Some(&file[..]), None] {
            let checked = checked(file, &key, &Stop::new()).unwrap();
            assert_eq!(checked.constraints, prover.constraints());
            assert_eq!(checked.verifier.as_bytes(), prover.verifier().as_bytes());
        }
    }
}

#[test]
fn a_check_can_be_cancelled_and_compares_sizes_before_it_begins() {
    let stop = Stop::new();
    stop.stop();
    let key = key(Curve::Bn254);
    let refused = |r1cs: &R1cs| checked(Some(&written(r1cs)), &key, &stop).err().unwrap();
    assert!(matches!(refused(&r1cs(Curve::Bn254)), LoadError::Stopped));
    assert!(matches!(refused(&r1cs(Curve::Bls12_381)), LoadError::Curve { .. }));
    assert!(matches!(refused(&small_circuit(Curve::Bn254, 0).0), LoadError::OtherCircuit { .. }));
}

#[test]
fn damaged_constraints_are_not_blamed_on_the_key() {
    let r1cs = small_circuit(Curve::Bn254, 0).0;
    let mut file = written(&r1cs);
    let first_wire = section(&file, 2).start + 4;
    file[first_wire] = 9;
    let error = checked(Some(&file), &own_key(&r1cs), &Stop::new()).err().unwrap();
    assert_eq!(error.to_string(), "the .r1cs file constraint 0 uses wire 9, and there are only 5");
}

#[test]
fn a_wire_whose_terms_cancel_needs_no_point() {
    let mut r1cs = small_circuit(Curve::Bn254, 0).0;
    let mut minus_one = *r1cs.curve.scalar_modulus();
    minus_one[0] -= 1;
    r1cs.coefficients.push(minus_one);
    r1cs.matrices[0] = Matrix::default();
    let terms = [(4, 0), (2, 0), (4, 1)].map(|(wire, coefficient)| Term { wire, coefficient });
    r1cs.matrices[0].push(terms);
    let file = written(&r1cs);
    let key = own_key(&r1cs);
    for file in [Some(&file[..]), None] {
        assert_eq!(checked(file, &key, &Stop::new()).unwrap().constraints, 1);
    }
}

#[test]
fn the_first_damaged_point_is_named_in_any_piece() {
    let r1cs = small_circuit(Curve::Bn254, 1 << 14).0;
    let mut key = own_key(&r1cs);
    let start = section(&key, Part::H as u32).start;
    [30_000, 32_000].into_iter().for_each(|index| key[start + 64 * index] ^= 1);
    let pool = rayon::ThreadPoolBuilder::new().num_threads(2).build().unwrap();
    let error = pool.install(|| checked(None, &key, &Stop::new()).err().unwrap());
    assert_eq!(error.to_string(), "point number 30000 of section 9 of the key is not on the curve");
}

#[test]
fn the_progress_of_a_setup_counts_every_point_once() {
    let folder =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../groth16/fixtures/ceremony/bn128");
    let file = |name| fs::File::open(folder.join(name)).unwrap();
    let mut r1cs = R1csFile::open(file("circuit.r1cs")).unwrap();
    let mut key = Zkey::open(file("circuit.zkey")).unwrap();
    let mut ptau = Ptau::open(file("powers.ptau")).unwrap();
    let progress = KeygenProgress::default();
    let stop = Stop::new();
    let mut check = KeyCheck::new(Some(&mut r1cs), &mut key, &progress, &stop).unwrap();
    let other = check.compare_powers(&mut Ptau::open(file("other.ptau")).unwrap());
    assert!(matches!(other, Err(SetupError::OtherPowers { .. })));
    check.compare_powers(&mut ptau).unwrap();
    let total = progress.status().total;
    assert_eq!(progress.status().done, 0);
    check.key(TestKeys::Refuse).unwrap();
    assert_eq!(progress.status().phase, KeygenPhase::Points);
    assert_eq!(check.setup(&mut ptau).unwrap().contributions.len(), 3);
    let status = progress.status();
    assert_eq!((status.phase, status.done, status.total), (KeygenPhase::Finished, total, total));
}

#[test]
#[ignore = "is slow"]
fn tables_do_not_change_a_proof() {
    for curve in Curve::ALL {
        let key = key(curve);
        let prover = Prover::load(&r1cs(curve), open(&key), PointChecks::AlreadyDone).unwrap();
        let expected = prove(&prover);
        let bytes = prover.key_bytes();
        prover.make_tables(16 << 20, &|| {});
        assert!((1..=16 << 20).contains(&prover.tables_bytes()));
        assert_eq!(prover.tables_bytes(), prover.tables_bytes_for(16 << 20));
        assert_eq!(prover.key_bytes(), bytes + prover.tables_bytes());
        assert_eq!(prove(&prover), expected);
        prover.drop_tables();
        assert_eq!(prover.key_bytes(), bytes);
    }
}
