//! Keys in which several wires have equal or opposite points.

use ark_ff::{BigInteger, PrimeField};
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_groth16_core::{PointChecks, Prover, Stop};
use zkpnet_test_keys::{open, own_key, rng};

const ROWS: u32 = 16;

fn bytes<F: PrimeField>(value: F) -> [u8; 32] {
    value.into_bigint().to_bytes_le().try_into().unwrap()
}

/// Each row is `(f0·a + f1·b + f2·c)² = d`, with wires of its own.
fn circuit<F: PrimeField>(curve: Curve, factors: [i64; 3]) -> R1cs {
    let mut matrices = [(); 3].map(|()| Matrix::default());
    for first in (0..ROWS).map(|row| 1 + 4 * row) {
        let sum = (0..3).map(|i| Term { wire: first + i, coefficient: i });
        matrices[0].push(sum.clone());
        matrices[1].push(sum);
        matrices[2].push([Term { wire: first + 3, coefficient: 0 }]);
    }
    R1cs {
        curve,
        wires: 1 + 4 * ROWS,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 0,
        matrices,
        coefficients: factors.map(|factor| bytes(F::from(factor))).to_vec(),
    }
}

/// Proves with values that are equal, cancel, or exceed the modulus together. The prover verifies
/// each proof. Returns the size of the loaded key.
fn prove<F: PrimeField>(curve: Curve, factors: [i64; 3]) -> u64 {
    let r1cs = circuit::<F>(curve, factors);
    let prover = Prover::load(&r1cs, open(&own_key(&r1cs)), PointChecks::Full).unwrap();
    let choices = [F::ZERO, F::ONE, -F::ONE, F::sample(&mut rng())];
    for c in choices {
        let mut values = vec![F::ONE];
        for row in 0..ROWS as usize {
            let wires = [choices[row / 4], choices[row % 4], c];
            let sum: F = wires.iter().zip(factors).map(|(wire, by)| *wire * F::from(by)).sum();
            values.extend(wires.into_iter().chain([sum.square()]));
        }
        let witness = Witness::new(curve, values.into_iter().map(bytes).collect()).unwrap();
        prover.prove(&witness, &mut rng(), &Stop::new()).unwrap();
    }
    prover.key_bytes()
}

fn assert_merged<F: PrimeField>(curve: Curve) {
    // These points differ, but one is the sum of the others, so they collide in the buckets.
    let distinct = prove::<F>(curve, [1, 2, 3]);
    let [two, three] = [[1, -1, 2], [1, -1, 1]].map(|factors| prove::<F>(curve, factors));
    assert!(three < two && two < distinct, "{three}, {two}, {distinct}");
    assert_eq!(prove::<F>(curve, [1, 1, 1]), three);
}

#[test]
fn equal_and_opposite_points_are_kept_once_and_prove_all_values() {
    assert_merged::<ark_bn254::Fr>(Curve::Bn254);
    assert_merged::<ark_bls12_381::Fr>(Curve::Bls12_381);
}
