//! The device's sums are the CPU's, for every kind of key and witness.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use num_bigint::BigUint;
use rand_core::Rng;
use zkpnet_circom::{Curve, Matrix, Part, R1cs, Term, Witness};
use zkpnet_gpu::backend::{Failure, Program, Resident, Tuning};
use zkpnet_gpu::check::{DenseCircuit, check_operations, compare};
use zkpnet_groth16_core::backend::Backend;
use zkpnet_groth16_core::prepared::convert;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{Job, KeygenProgress, PointChecks, Prover, Stop, TestKeys};
use zkpnet_test_gpu::{Interpreter, TINY};
use zkpnet_test_keys::{
    key, mixed_circuit, open, own_key, r1cs, rng, section, small_circuit, witness,
};

pub(crate) fn load(r1cs: Option<&R1cs>, key: &[u8]) -> Prover {
    Prover::open(r1cs, open(key), PointChecks::AlreadyDone, TestKeys::Refuse).unwrap()
}

struct Bench {
    device: Interpreter,
    program: Arc<Program>,
}

impl Bench {
    fn new(curve: Curve, tuning: Tuning) -> Self {
        let device = Interpreter::default();
        Self { program: Arc::new(Program::load(device.device(), curve, tuning).unwrap()), device }
    }

    /// One resident key serves all witnesses, so none may see what another has left.
    fn assert_equal_sums(&self, prover: &Prover, witnesses: &[&Witness]) {
        let resident = Resident::new(&self.program, prover).unwrap();
        for (index, witness) in witnesses.iter().enumerate() {
            let expected = sums(prover, witness).unwrap();
            assert_eq!(sums(&resident, witness), Ok(expected), "witness {index}");
            assert_eq!(self.device.secret_words(), 0);
        }
        assert!(resident.resident_bytes().abs_diff(self.device.used_bytes() as u64) <= 64);
        drop(resident);
        assert_eq!(self.device.used_bytes(), 0);
    }
}

fn sums<B: Backend>(backend: &B, witness: &Witness) -> Result<Vec<u8>, B::Error> {
    let sums = backend.sums(witness, Job::new(&Stop::new(), &|| Duration::ZERO))?;
    Ok(sums.points.to_vec())
}

fn scalar(number: &BigUint) -> [u8; 32] {
    let mut bytes = number.to_bytes_le();
    bytes.resize(32, 0);
    bytes.try_into().unwrap()
}

/// Wire i is in A and B with the factor `factor(i)`. Without C, every witness has sums.
fn open_circuit(curve: Curve, wires: u32, rows: u32, factor: impl Fn(u32) -> u32) -> R1cs {
    let modulus = BigUint::from_bytes_le(curve.scalar_modulus());
    let mut matrices = [(); 3].map(|()| Matrix::default());
    for row in 0..rows {
        let own = (1..wires).filter(|wire| wire % rows == row);
        let terms = own.map(|wire| Term { wire, coefficient: factor(wire) });
        matrices[0].push(terms.clone());
        matrices[1].push(terms);
        matrices[2].push([]);
    }
    let numbers = [1u32.into(), modulus - 1u32, 2u32.into(), 3u32.into()];
    let coefficients = numbers.iter().map(scalar).collect();
    R1cs {
        curve,
        wires,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 0,
        matrices,
        coefficients,
    }
}

fn witness_of(curve: Curve, wires: u32, mut value: impl FnMut(u32) -> BigUint) -> Witness {
    let values = (0..wires).map(|wire| scalar(&if wire == 0 { 1u32.into() } else { value(wire) }));
    Witness::new(curve, values.collect()).unwrap()
}

#[test]
fn every_operation_is_right_at_its_edges() {
    check_operations(&Interpreter::default().device()).unwrap();
}

#[test]
fn with_fixed_blinding_the_proof_is_the_cpus() {
    for curve in Curve::ALL {
        let circuit = DenseCircuit::new(curve, 3).unwrap();
        let program = Bench::new(curve, TINY).program;
        let times =
            compare(&program, &circuit.prover().unwrap(), &circuit.witness, [1, 1]).unwrap();
        assert!(times.phases.contains_key("G2"), "{times:?}");
    }
}

#[test]
fn every_kind_of_row_gives_the_same_sums_with_and_without_constraints() {
    for curve in Curve::ALL {
        let bench = Bench::new(curve, TINY);
        let (r1cs, witness) = mixed_circuit(curve, 17);
        bench.assert_equal_sums(&load(Some(&r1cs), &own_key(&r1cs)), &[&witness]);
        let (r1cs, witness) = small_circuit(curve, 0);
        bench.assert_equal_sums(&load(None, &own_key(&r1cs)), &[&witness]);
    }
}

#[test]
#[ignore = "is slow"]
fn every_preparation_gives_the_same_sums() {
    for curve in Curve::ALL {
        let bench = Bench::new(curve, TINY);
        let (r1cs, witness) = mixed_circuit(curve, 17);
        let ordinary = own_key(&r1cs);
        for constants in [[false, false], [true, false], [false, true], [true, true]] {
            for given in [Some(&r1cs), None] {
                let job = convert::Job::new(given, TestKeys::Refuse);
                let job =
                    convert::Job { constants: Some(constants), eliminates_wires: true, ..job };
                let watch = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
                let points = job.run(&mut open(&ordinary).as_any_file(), watch).unwrap();
                let mut file = Cursor::new(Vec::new());
                points.write(&mut open(&ordinary), &mut file).unwrap();
                bench.assert_equal_sums(&load(given, file.get_ref()), &[&witness]);
            }
        }
    }
}

#[test]
#[ignore = "is slow"]
fn bits_repeated_values_and_edges_give_the_same_sums() {
    const WIRES: u32 = 150;
    for curve in Curve::ALL {
        let modulus = &BigUint::from_bytes_le(curve.scalar_modulus());
        let mut rng = rng();
        let edges = [modulus / 2u32, modulus / 2u32 + 1u32, modulus - 1u32, modulus - 2u32];
        let witnesses = [
            witness_of(curve, WIRES, |_| 0u32.into()),
            witness_of(curve, WIRES, |_| (rng.next_u32() % 2).into()),
            witness_of(curve, WIRES, |_| 2u32.into()),
            witness_of(
                curve,
                WIRES,
                |wire| if wire % 8 == 0 { modulus / 3u32 } else { 3u32.into() },
            ),
            witness_of(curve, WIRES, |wire| {
                edges.get(wire as usize % 40).cloned().unwrap_or_default()
            }),
            witness_of(curve, WIRES, |wire| (BigUint::from(1u32) << (wire % 50)) - wire % 2),
        ];
        // Each row has two wires, whose points are distinct, equal or opposite.
        let r1cs = open_circuit(curve, WIRES, 75, |wire| if wire < 75 { 0 } else { wire % 16 % 4 });
        let prover = load(None, &own_key(&r1cs));
        // The second has more slices than buckets.
        for block_slices in [8, 256] {
            let bench = Bench::new(curve, Tuning { block_slices, ..TINY });
            bench.assert_equal_sums(&prover, &witnesses.each_ref());
        }
    }
}

#[test]
fn equal_opposite_and_infinite_points_are_added_rightly() {
    for curve in Curve::ALL {
        // Wires 1 to 4 have the points P, 2P, −P and 3P. The first and the third are merged.
        let r1cs = open_circuit(curve, 5, 1, |wire| [0, 0, 2, 1, 3][wire as usize]);
        let mut key = own_key(&r1cs);
        let h = section(&key, Part::H as u32);
        let size = h.len() / 4;
        key.copy_within(h.start..h.start + size, h.start + size);
        key[h.end - size..h.end].fill(0);
        let modulus = &BigUint::from_bytes_le(curve.scalar_modulus());
        let signed = |value: i32| (modulus + 8u32 - (8 - value) as u32) % modulus;
        let cases = [[2, 2, 0, 2], [2, 2, 0, -2], [3, 0, 3, 0], [2, -1, 0, 0], [2, 1, 0, 0]];
        let witnesses =
            cases.map(|values| witness_of(curve, 5, |wire| signed(values[wire as usize - 1])));
        for slice_len_min in [1, 4] {
            let bench = Bench::new(curve, Tuning { slice_len_min, ..TINY });
            bench.assert_equal_sums(
                &load(None, &key),
                &witnesses.each_ref()[..if slice_len_min == 1 { 5 } else { 2 }],
            );
        }
    }
}

#[test]
fn a_wrong_witness_is_rejected_and_wiped() {
    let (r1cs, witness) = small_circuit(Curve::Bn254, 0);
    let bench = Bench::new(Curve::Bn254, TINY);
    let resident = Resident::new(&bench.program, &load(Some(&r1cs), &own_key(&r1cs))).unwrap();
    let mut values = witness.values().to_vec();
    values[1][0] += 1;
    let too_short = Witness::new(Curve::Bn254, values[..4].to_vec()).unwrap();
    let other_curve = small_circuit(Curve::Bls12_381, 0).1;
    for wrong in [Witness::new(Curve::Bn254, values).unwrap(), too_short, other_curve] {
        assert_eq!(sums(&resident, &wrong), Err(Failure::Rejected));
        assert_eq!(bench.device.secret_words(), 0);
    }
    assert!(sums(&resident, &witness).is_ok());
}

#[test]
#[ignore = "is slow"]
fn keys_of_snarkjs_give_the_same_sums_with_the_sizes_of_a_card() {
    for curve in Curve::ALL {
        let prover = load(Some(&r1cs(curve)), &key(curve));
        Bench::new(curve, Tuning::default())
            .assert_equal_sums(&prover, &[&witness(curve, "circuit.wtns")]);
    }
}
