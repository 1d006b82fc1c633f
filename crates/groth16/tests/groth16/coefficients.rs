//! Keys without their constraints, and files in the forms that other programs write.

use std::fs;
use std::io::Cursor;

use zkpnet_circom::{Curve, Matrix, Part, R1cs, Term, Witness, Zkey};
use zkpnet_groth16_core::*;
use zkpnet_test_keys::{fixtures, key, open, own_key, r1cs, rng, section, small_circuit, witness};

const COEFFICIENTS: u32 = Part::Coefficients as u32;

fn load(r1cs: Option<&R1cs>, key: &[u8]) -> Result<Prover, LoadError> {
    Prover::open(r1cs, open(key), PointChecks::Full, TestKeys::Refuse)
}

fn prove(prover: &Prover, witness: &Witness) -> Result<Proof, ProveError> {
    prover.prove(witness, &mut rng(), &Stop::new())
}

/// The same randomness gives the same proof with and without the constraints.
fn assert_same_proof(r1cs: &R1cs, key: &[u8], witness: &Witness) {
    let with = load(Some(r1cs), key).unwrap();
    let expected = prove(&with, witness).unwrap();
    for checks in [PointChecks::Full, PointChecks::AlreadyDone] {
        let alone = Prover::open(None, open(key), checks, TestKeys::Refuse).unwrap();
        assert_eq!(prove(&alone, witness).unwrap(), expected);
        assert_eq!([alone.constraints(), with.constraints()], [r1cs.constraints(); 2]);
        // The key has the coefficient 1 even if no constraint does.
        assert!(alone.key_bytes() <= with.key_bytes() + 32);
    }
}

fn case(name: &str, file: &str) -> Option<Vec<u8>> {
    fs::read(fixtures().join("../cases").join(name).join(file)).ok()
}

fn case_r1cs(name: &str) -> Option<R1cs> {
    case(name, "circuit.r1cs").map(|bytes| R1cs::read(Cursor::new(bytes)).unwrap())
}

fn case_witness() -> Witness {
    Witness::read(Cursor::new(case("zkey-and-witness-only", "circuit.wtns").unwrap())).unwrap()
}

fn numbers(curve: Curve, values: impl IntoIterator<Item = u8>) -> Witness {
    let value = |value| std::array::from_fn(|index| if index == 0 { value } else { 0 });
    Witness::new(curve, values.into_iter().map(value).collect()).unwrap()
}

#[test]
fn a_key_alone_gives_the_same_proof() {
    for curve in Curve::ALL {
        assert_same_proof(&r1cs(curve), &key(curve), &witness(curve, "circuit.wtns"));
        for more in [0, 1, 30] {
            let (r1cs, witness) = small_circuit(curve, more);
            assert_same_proof(&r1cs, &own_key(&r1cs), &witness);
        }
    }
}

#[test]
#[ignore = "is slow"]
fn the_keys_of_all_cases_work_alone() {
    let mut proved = 0;
    for folder in fs::read_dir(fixtures().join("../cases")).unwrap() {
        let name = folder.unwrap().file_name().into_string().unwrap();
        let Some(key) = case(&name, "circuit.zkey") else { continue };
        let alone = load(None, &key).unwrap();
        let r1cs = case_r1cs(&name);
        let wires = open(&key).header().wires;
        // Several cases share the circuit of the one witness.
        let witness = match name.as_str() {
            "stale-key" => continue,
            _ if wires == 8 => case_witness(),
            _ => numbers(Curve::Bn254, (0..wires).map(|wire| u8::from(wire == 0))),
        };
        match r1cs {
            Some(r1cs) if check_witness(&r1cs, &witness).is_ok() => {
                assert_same_proof(&r1cs, &key, &witness);
            }
            Some(r1cs) => {
                assert_eq!(load(Some(&r1cs), &key).unwrap().constraints(), alone.constraints());
                assert_eq!(prove(&alone, &witness), Err(ProveError::InvalidKey), "{name}");
                continue;
            }
            None => drop(prove(&alone, &witness).unwrap()),
        }
        proved += 1;
    }
    assert!(proved >= 15, "{proved}");
}

#[test]
fn a_circuit_without_constraints_proves_on_a_domain_of_two() {
    let r1cs = case_r1cs("nothing-left").unwrap();
    let key = case("nothing-left", "circuit.zkey");
    let witness = numbers(Curve::Bn254, [1]);
    assert_same_proof(&r1cs, &key.unwrap(), &witness);
    assert_same_proof(&r1cs, &own_key(&r1cs), &witness);
}

#[test]
fn a_wrong_witness_or_a_stale_key_gives_no_proof() {
    for curve in Curve::ALL {
        let prover = load(None, &key(curve)).unwrap();
        assert_eq!(prove(&prover, &witness(curve, "bad.wtns")), Err(ProveError::InvalidKey));
        assert_eq!(prove(&prover, &numbers(curve, [1, 2])), Err(ProveError::OtherCircuit));
    }
    let key = case("stale-key", "circuit.zkey").unwrap();
    for r1cs in [case_r1cs("stale-key"), None] {
        let prover = load(r1cs.as_ref(), &key).unwrap();
        assert_eq!(prove(&prover, &case_witness()), Err(ProveError::InvalidKey));
    }
}

/// The same file with its sections in the reverse order.
fn reversed(file: &[u8]) -> Vec<u8> {
    let mut sections = Vec::new();
    let mut rest = &file[12..];
    while !rest.is_empty() {
        let length = u64::from_le_bytes(rest[4..12].try_into().unwrap());
        sections.insert(0, rest.split_off(..12 + length as usize).unwrap());
    }
    [&file[..12], &sections.concat()].concat()
}

#[test]
fn the_order_of_sections_and_entries_does_not_matter() {
    let mut key = case("no-sym", "circuit.zkey").unwrap();
    let entries = section(&key, COEFFICIENTS);
    key[entries.start + 4..entries.end].as_chunks_mut::<44>().0.reverse();
    let r1cs = reversed(&case("no-sym", "circuit.r1cs").unwrap());
    let mut witness = reversed(&case("zkey-and-witness-only", "circuit.wtns").unwrap());
    // The older version of the format.
    witness[4] = 1;
    let witness = Witness::read(Cursor::new(witness)).unwrap();
    assert_same_proof(&R1cs::read(Cursor::new(r1cs)).unwrap(), &reversed(&key), &witness);
}

#[test]
fn damaged_coefficients_and_points_are_refused_without_the_constraints() {
    let good = case("no-sym", "circuit.zkey").unwrap();
    let entries = section(&good, COEFFICIENTS);
    let refused = |at: usize, bytes: &[u8]| {
        let mut key = good.clone();
        key[at..at + bytes.len()].copy_from_slice(bytes);
        load(None, &key).err().unwrap().to_string()
    };
    assert!(refused(entries.start, &[0xff; 4]).contains("section 4 ends too early"));
    assert!(refused(entries.start, &[1]).contains("bytes too many"));
    for field in [4, 8, 12] {
        assert!(refused(entries.start + field, &[8]).contains("outside of its matrices"));
    }
    assert!(refused(entries.start + 16, &[0xff; 32]).contains("above the modulus"));
    // The last entry is that of a public signal.
    for (field, byte) in [(0, 1), (8, 0), (12, 0)] {
        let error = refused(entries.end - 44 + field, &[byte]);
        assert!(error.contains("do not end with the public signals"), "{error}");
    }
    let whole = |part: Part| {
        let points = section(&good, part as u32);
        refused(points.start, &vec![0; points.len()])
    };
    for (part, list) in [(Part::A, "A"), (Part::B1, "B1"), (Part::B2, "B2"), (Part::L, "L")] {
        assert!(whole(part).contains(&format!("list {list} in")), "{list}");
    }
    assert!(whole(Part::H).contains("section 9"));
}

#[test]
fn keys_of_other_proof_systems_are_refused_by_name() {
    for (protocol, name) in [(2, "is a PLONK key"), (10, "is a FFLONK key"), (3, "is no key")] {
        let mut key = case("no-sym", "circuit.zkey").unwrap();
        let index = section(&key, 1).start;
        key[index] = protocol;
        assert!(Zkey::open(Cursor::new(key)).err().unwrap().to_string().starts_with(name));
    }
}

#[test]
#[ignore = "is slow"]
fn a_circuit_with_4096_public_signals_proves() {
    for curve in Curve::ALL {
        let mut matrices = [(); 3].map(|()| Matrix::default());
        matrices.iter_mut().for_each(|matrix| matrix.push([Term { wire: 1, coefficient: 0 }]));
        let small = small_circuit(curve, 0).0;
        let r1cs = R1cs { wires: 4097, public_outputs: 4096, private_inputs: 0, matrices, ..small };
        let key = own_key(&r1cs);
        let witness = numbers(curve, [1; 4097]);
        let prover = Prover::open(None, open(&key), PointChecks::AlreadyDone, TestKeys::Refuse);
        let prover = prover.unwrap();
        let proof = prove(&prover, &witness).unwrap();
        let verifier = Verifier::from_bytes(curve, prover.verifier().as_bytes()).unwrap();
        assert_eq!(verifier.verify(&proof, &witness.values()[1..]), Ok(true));
    }
}
