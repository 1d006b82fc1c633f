//! Circuits, keys and damaged points for the tests of the prover's crates.

#![allow(clippy::unwrap_used)]

use std::fs;
use std::io::Cursor;
use std::ops::Range;
use std::path::PathBuf;

use ark_ec::{CurveConfig, CurveGroup};
use ark_ff::{Field, PrimeField};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use zkpnet_algebra::curve::bls12_381::{G1, G2};
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness, Zkey};
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::points::{Element, Point};
use zkpnet_groth16_core::{KeygenPhase, KeygenProgress, Proof, Prover, Stop, generate};

pub fn path(curve: Curve, name: &str) -> PathBuf {
    let folder = match curve {
        Curve::Bls12_381 => "bls12381",
        Curve::Bn254 => "bn128",
    };
    fixtures().join(folder).join("age_check").join(name)
}

pub fn fixtures() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../../tests/fixtures/circom")
}

pub fn r1cs(curve: Curve) -> R1cs {
    R1cs::read(fs::File::open(path(curve, "circuit.r1cs")).unwrap()).unwrap()
}

pub fn witness(curve: Curve, name: &str) -> Witness {
    Witness::read(fs::File::open(path(curve, name)).unwrap()).unwrap()
}

pub fn key(curve: Curve) -> Vec<u8> {
    fs::read(path(curve, "circuit.zkey")).unwrap()
}

pub fn open(key: &[u8]) -> Zkey<Cursor<&[u8]>> {
    Zkey::open(Cursor::new(key)).unwrap()
}

pub fn rng() -> ChaCha20Rng {
    ChaCha20Rng::seed_from_u64(7)
}

pub fn prove(prover: &Prover) -> Proof {
    let witness = witness(prover.curve(), "circuit.wtns");
    prover.prove(&witness, &mut rng(), &Stop::new()).unwrap()
}

/// A key from our own setup.
pub fn own_key(r1cs: &R1cs) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    let progress = KeygenProgress::default();
    generate(r1cs, &mut file, &mut rng(), &progress, &Stop::new()).unwrap();
    let status = progress.status();
    assert_eq!((status.phase, status.done), (KeygenPhase::Finished, status.total));
    file.into_inner()
}

/// A circuit with a public output `a · b`, a wire without constraints, and `more` constraints that
/// are always satisfied.
pub fn small_circuit(curve: Curve, more: u32) -> (R1cs, Witness) {
    let mut one = [0; 32];
    one[0] = 1;
    let term = |wire| Some(Term { wire, coefficient: 0 });
    let mut matrices = [(); 3].map(|()| Matrix::default());
    for (matrix, wire) in matrices.iter_mut().zip([2, 3, 1]) {
        matrix.push(term(wire));
        (0..more).for_each(|_| matrix.push(term(0)));
    }
    let r1cs = R1cs {
        curve,
        wires: 5,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 3,
        matrices,
        coefficients: vec![one],
    };
    let value = |value: u8| {
        let mut bytes = [0; 32];
        bytes[0] = value;
        bytes
    };
    (r1cs, Witness::new(curve, [1, 35, 5, 7, 9].map(value).to_vec()).unwrap())
}

/// A circuit with every kind of row, and a witness that has zeros, ones and large values. Each row
/// defines a new wire.
pub fn mixed_circuit(curve: Curve, rows: usize) -> (R1cs, Witness) {
    match curve {
        Curve::Bls12_381 => mixed::<ark_bls12_381::Fr>(curve, rows),
        Curve::Bn254 => mixed::<ark_bn254::Fr>(curve, rows),
    }
}

fn mixed<F: Element>(curve: Curve, rows: usize) -> (R1cs, Witness) {
    let mut rng = rng();
    let large = F::sample(&mut rng);
    let coefficients = [F::ONE, -F::ONE, F::from(2u64), F::from(1u128 << 100), large, F::ZERO];
    let mut values = vec![F::ONE, F::ZERO, F::ONE, F::sample(&mut rng)];
    let mut matrices = [(); 3].map(|()| Matrix::default());
    for _ in 0..rows {
        let [a, b, mut c] = [(); 3].map(|()| {
            let count = rng.next_u32() % 4;
            let mut below = |len: usize| rng.next_u32() % len as u32;
            let term = |_| {
                let wire = if below(3) == 0 { 0 } else { below(values.len()) };
                Term { wire, coefficient: below(coefficients.len()) }
            };
            (0..count).map(term).collect::<Vec<_>>()
        });
        let value = |terms: &[Term]| -> F {
            let term =
                |term: &Term| values[term.wire as usize] * coefficients[term.coefficient as usize];
            terms.iter().map(term).sum()
        };
        let new = value(&a) * value(&b) - value(&c);
        c.push(Term { wire: values.len() as u32, coefficient: 0 });
        values.push(new);
        matrices.iter_mut().zip([a, b, c]).for_each(|(matrix, terms)| matrix.push(terms));
    }
    let bytes = |value: &F| {
        let mut bytes = Vec::new();
        value.write_le(&mut bytes);
        bytes.try_into().unwrap()
    };
    let r1cs = R1cs {
        curve,
        wires: values.len() as u32,
        public_outputs: 0,
        public_inputs: 3,
        private_inputs: 0,
        matrices,
        coefficients: coefficients.iter().map(bytes).collect(),
    };
    (r1cs, Witness::new(curve, values.iter().map(bytes).collect()).unwrap())
}

/// Where a section's content is in a file.
pub fn section(file: &[u8], part: u32) -> Range<usize> {
    let mut offset = 12;
    loop {
        let number = u32::from_le_bytes(file[offset..offset + 4].try_into().unwrap());
        let length = u64::from_le_bytes(file[offset + 4..offset + 12].try_into().unwrap());
        offset += 12;
        if number == part {
            return offset..offset + length as usize;
        }
        offset += length as usize;
    }
}

/// The point moved off the curve, and out of the subgroup. G1 of BN254 is its whole curve.
pub fn damaged<A: Point>(point: A) -> Vec<A> {
    let [x, y] = point.coordinates();
    let mut points = vec![A::known(x, y + A::BaseField::ONE)];
    if !A::Config::cofactor_is_one() {
        let any = (5..99u64).find_map(|x| A::with_x(x.into(), false)).unwrap();
        // The component in the subgroup stays, and in G1 the pairing sees no other.
        let outside = (any.mul_bigint(A::ScalarField::MODULUS) + point).into_affine();
        assert!(outside.is_on_curve() && !outside.is_in_subgroup());
        points.push(outside);
    }
    points
}

pub fn damaged_g1(point: &blstrs::G1Affine) -> Vec<blstrs::G1Affine> {
    damaged(G1::to_ark(point)).iter().map(G1::from_ark).collect()
}

pub fn damaged_g2(point: &blstrs::G2Affine) -> Vec<blstrs::G2Affine> {
    damaged(G2::to_ark(point)).iter().map(G2::from_ark).collect()
}
