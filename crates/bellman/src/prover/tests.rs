//! Compares the prover with bellman's. The same key, witness and randomness must give the same
//! bytes, and invalid input must give no proof.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ark_bls12_381::Bls12_381;
use bellman::{ConstraintSystem, LinearCombination, SynthesisError, Variable};
use bellman_groth16::{
    create_proof, generate_random_parameters, prepare_verifying_key, verify_proof,
};
use blstrs::{G1Affine, G2Affine};
use ff::Field;
use group::{Curve as _, CurveAffine};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_groth16_core::proving_key::{Job, ProvingKey};
use zkpnet_groth16_core::tables::{Coverage, Tables};
use zkpnet_test_keys::{damaged_g1, damaged_g2};

use super::*;
use crate::key::{BellmanReduction, lay_out};

/// A circuit with all kinds of constraints: products, sums with different coefficients, booleans,
/// and inputs in every matrix. It also has an empty constraint, terms with coefficient zero,
/// variables that occur only in C, and an input that occurs nowhere.
#[derive(Clone)]
struct MixedCircuit {
    constraints: usize,
    /// Number of inputs without the constant 1.
    inputs: usize,
    /// Seed of the witness. A blank circuit has none.
    seed: Option<u64>,
    /// The constraint that the witness breaks.
    broken: Option<usize>,
}

impl MixedCircuit {
    fn new(constraints: usize, inputs: usize) -> MixedCircuit {
        MixedCircuit { constraints, inputs, seed: Some(1), broken: None }
    }

    fn blank(&self) -> MixedCircuit {
        MixedCircuit { seed: None, broken: None, ..self.clone() }
    }
}

impl Circuit<Scalar> for MixedCircuit {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let mut rng = self.seed.map(ChaCha20Rng::seed_from_u64);
        let mut draw = || rng.as_mut().map(Scalar::random);
        let given = |value: Option<Scalar>| move || value.ok_or(SynthesisError::AssignmentMissing);
        let one = (CS::one(), Some(Scalar::ONE));
        let mut inputs = vec![one];
        for _ in 0..self.inputs {
            let value = draw();
            inputs.push((cs.alloc_input(|| "input", given(value))?, value));
        }
        let mut last = *inputs.last().unwrap();
        for location in 0..self.constraints {
            let input = inputs[location % inputs.len()];
            let big = Scalar::from(0x1234_5678).square();
            let small = Scalar::from(3);
            // Linear combinations of (variable, coefficient), and the value of C's own variable.
            let (a, b, constant) = match location % 6 {
                0 => (vec![(last, Scalar::ONE)], vec![(last, Scalar::ONE)], false),
                1 => (
                    vec![(last, small), (input, -Scalar::ONE), (one, big)],
                    vec![(one, Scalar::ONE)],
                    false,
                ),
                2 => (vec![], vec![], true),
                3 => (vec![(input, big), (last, Scalar::ZERO)], vec![(last, -Scalar::ONE)], false),
                4 => (
                    vec![(last, small), (last, small)],
                    vec![(input, Scalar::ONE), (one, small)],
                    false,
                ),
                _ => (vec![(one, Scalar::ONE)], vec![(input, big), (one, Scalar::ONE)], false),
            };
            type Terms = Vec<((Variable, Option<Scalar>), Scalar)>;
            let value = |terms: &Terms| {
                terms.iter().try_fold(Scalar::ZERO, |sum, ((_, value), factor)| {
                    Some(sum + (*value)? * factor)
                })
            };
            let combination = |terms: &Terms| {
                terms.iter().fold(LinearCombination::zero(), |sum, ((variable, _), factor)| {
                    sum + (*factor, *variable)
                })
            };
            let mut product = value(&a).zip(value(&b)).map(|(a, b)| a * b);
            if self.broken == Some(location) {
                product = product.map(|product| product + Scalar::ONE);
            }
            if constant {
                cs.enforce(|| "nothing", |lc| lc, |lc| lc, |lc| lc);
            } else {
                let result = cs.alloc(|| "result", given(product))?;
                cs.enforce(
                    || format!("motley {location}"),
                    |_| combination(&a),
                    |_| combination(&b),
                    |lc| lc + result,
                );
                last = (result, product);
            }
        }
        Ok(())
    }
}

fn key(circuit: &MixedCircuit, seed: u64) -> Parameters<Bls12> {
    generate_random_parameters(circuit.blank(), &mut ChaCha20Rng::seed_from_u64(seed)).unwrap()
}

fn bytes(proof: &Proof<Bls12>) -> Vec<u8> {
    let mut bytes = Vec::new();
    proof.write(&mut bytes).unwrap();
    bytes
}

type Key = ProvingKey<Bls12_381, BellmanReduction>;

fn laid_out(blank: impl Circuit<Scalar>, key: &Parameters<Bls12>, with: Instructions) -> Key {
    lay_out(Matrices::from_circuit(blank).unwrap().unwrap(), key, with).unwrap()
}

/// The proof with these factors of the blinding. It is not verified.
fn blinded(key: &Key, circuit: impl Circuit<Scalar> + Clone, t: Scalar, u: Scalar) -> Proof<Bls12> {
    let values = crate::values_of(circuit).unwrap().iter().map(Scalar::to_bytes_le).collect();
    let witness = Witness::new(zkpnet_circom::Curve::Bls12_381, values).unwrap();
    let (sums, _) = key.sums(&witness, Job::new(&Stop::new(), &|| Duration::ZERO)).unwrap();
    let Points { a, b, c } = key.blind(sums, [&t, &u]);
    Proof { a, b, c }
}

/// Panics unless our proof equals bellman's before it is blinded, with and without vector
/// instructions.
fn assert_bellmans<C: Circuit<Scalar> + Clone + Sync>(
    name: &str,
    circuit: C,
    blank: C,
    parameters: &Parameters<Bls12>,
) {
    let best = laid_out(blank.clone(), parameters, Instructions::Best);
    let portable = laid_out(blank, parameters, Instructions::Portable);
    // With these, the proof is not blinded.
    let t = Scalar::ONE;
    let u = Scalar::ZERO;
    let expected = create_proof(circuit.clone(), parameters, u, u).unwrap();
    for (prover, tables) in [(&best, false), (&best, true), (&portable, false), (&portable, true)] {
        if tables {
            prover.make(Coverage::All, 16 << 20, &|| {});
        } else {
            prover.clear();
        }
        for threads in [1, 2] {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
            let proof = pool.install(|| blinded(prover, circuit.clone(), t, u));
            let how = (prover.instructions, threads, tables);
            assert_eq!(
                bytes(&proof),
                bytes(&expected),
                "{name}: instructions, threads, tables {how:?}"
            );
        }
    }
}

#[test]
#[ignore = "is slow"]
fn proofs_of_motley_circuits_are_bellmans() {
    // From no constraint at all to domains that are exactly full, have one free row, or were just
    // outgrown.
    let sizes = [
        (0, 0),
        (0, 1),
        (0, 3),
        (1, 0),
        (1, 2),
        (2, 1),
        (3, 0),
        (5, 2),
        (13, 2),
        (14, 2),
        (12, 4),
        (60, 3),
        (61, 3),
        (127, 0),
        (128, 0),
        (500, 11),
        (512, 511),
    ];
    for (constraints, inputs) in sizes {
        let circuit = MixedCircuit::new(constraints, inputs);
        let name = format!("{constraints} constraints, {inputs} inputs");
        assert_bellmans(&name, circuit.clone(), circuit.blank(), &key(&circuit, 3));
    }
}

#[test]
fn the_first_constraint_that_a_witness_breaks_is_named() {
    let honest = MixedCircuit::new(30, 2);
    let prover = Prover::new(honest.blank(), &key(&honest, 4)).unwrap();
    for broken in [0, 1, 7, 16, 29] {
        let circuit = MixedCircuit { broken: Some(broken), ..honest.clone() };
        let refused =
            prover.prove(circuit, &mut ChaCha20Rng::seed_from_u64(5), &Stop::new()).unwrap_err();
        let expected = format!("the witness does not satisfy constraint motley {broken}");
        assert_eq!(refused.to_string(), expected);
    }
}

#[test]
fn a_witness_without_values_is_an_error() {
    let circuit = MixedCircuit::new(10, 1);
    let prover = Prover::new(circuit.blank(), &key(&circuit, 6)).unwrap();
    let refused = prover.prove(circuit.blank(), &mut ChaCha20Rng::seed_from_u64(7), &Stop::new());
    assert!(matches!(refused, Err(ProveError::Synthesis(SynthesisError::AssignmentMissing))));
}

#[test]
fn a_circuit_with_other_variables_than_the_keys_is_refused() {
    let circuit = MixedCircuit::new(10, 2);
    let prover = Prover::new(circuit.blank(), &key(&circuit, 8)).unwrap();
    for other in [
        MixedCircuit::new(9, 2),
        MixedCircuit::new(12, 2),
        MixedCircuit::new(10, 1),
        MixedCircuit::new(10, 3),
        MixedCircuit::new(0, 0),
    ] {
        let refused = prover.prove(other, &mut ChaCha20Rng::seed_from_u64(9), &Stop::new());
        assert!(matches!(refused, Err(ProveError::OtherCircuit)));
    }
}

#[test]
fn a_key_without_the_points_of_the_circuit_is_refused_by_the_name_of_the_query() {
    let circuit = MixedCircuit::new(10, 2);
    let made = key(&circuit, 10);
    type Change = fn(&mut Parameters<Bls12>);
    fn shorten<T: Clone>(points: &mut Arc<Vec<T>>) {
        Arc::make_mut(points).pop();
    }
    let changes: [(&str, Change); 6] = [
        ("ic", |key| key.vk.ic.truncate(2)),
        ("h", |key| shorten(&mut key.h)),
        ("l", |key| shorten(&mut key.l)),
        ("a", |key| shorten(&mut key.a)),
        ("b_g1", |key| shorten(&mut key.b_g1)),
        ("b_g2", |key| shorten(&mut key.b_g2)),
    ];
    for (name, change) in changes {
        let mut changed = made.clone();
        change(&mut changed);
        match Prover::new(circuit.blank(), &changed) {
            Err(PrepareError::OtherCircuit { query, found, expected }) => {
                assert_eq!((query, found + 1), (name, expected));
            }
            _ => panic!("{name} is not refused"),
        }
    }
}

#[test]
fn a_key_whose_delta_is_the_identity_is_refused() {
    let circuit = MixedCircuit::new(3, 1);
    let mut made = key(&circuit, 11);
    made.vk.delta_g1 = G1Affine::identity();
    assert!(matches!(
        Prover::new(circuit.blank(), &made),
        Err(PrepareError::Identity { point: "delta_g1" })
    ));
}

#[test]
fn a_bad_point_in_a_key_of_bellman_gives_no_proof() {
    type Location<P> = fn(&mut Parameters<Bls12>) -> &mut P;
    let in_g1: [Location<G1Affine>; 7] = [
        |key| &mut key.vk.alpha_g1,
        |key| &mut key.vk.beta_g1,
        |key| &mut key.vk.delta_g1,
        |key| &mut key.vk.ic[1],
        |key| &mut Arc::make_mut(&mut key.a)[0],
        |key| &mut Arc::make_mut(&mut key.l)[0],
        |key| &mut Arc::make_mut(&mut key.h)[0],
    ];
    let in_g2: [Location<G2Affine>; 4] = [
        |key| &mut key.vk.beta_g2,
        |key| &mut key.vk.gamma_g2,
        |key| &mut key.vk.delta_g2,
        |key| &mut Arc::make_mut(&mut key.b_g2)[0],
    ];
    fn each<P>(locations: &[Location<P>], damaged: impl Fn(&P) -> Vec<P>) {
        let circuit = MixedCircuit::new(5, 1);
        let sound = key(&circuit, 18);
        for (number, location) in locations.iter().enumerate() {
            let mut key = sound.clone();
            let rng = &mut ChaCha20Rng::seed_from_u64(19);
            for point in damaged(location(&mut key)) {
                *location(&mut key) = point;
                let prover = Prover::new(circuit.blank(), &key).unwrap();
                let made = prover.prove(circuit.clone(), rng, &Stop::new());
                assert!(matches!(made, Err(ProveError::OtherCircuit)), "{number}");
            }
        }
    }
    each(&in_g1, damaged_g1);
    each(&in_g2, damaged_g2);
}

#[test]
fn a_proof_can_be_given_up_before_every_phase_and_not_after_the_last() {
    let circuit = MixedCircuit::new(40, 2);
    let prover = Prover::new(circuit.blank(), &key(&circuit, 12)).unwrap();
    let one_thread = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
    // The prover reads the clock at the beginning and at the end of each of seven chunks of work.
    let stopped_at = |wanted: usize| {
        let stop = Stop::new();
        let asked = AtomicUsize::new(0);
        let clock = || {
            if asked.fetch_add(1, Ordering::Relaxed) == wanted {
                stop.stop();
            }
            Duration::ZERO
        };
        let mut rng = ChaCha20Rng::seed_from_u64(13);
        let result =
            one_thread.install(|| prover.prove_timed(circuit.clone(), &mut rng, &stop, &clock));
        (matches!(result, Err(ProveError::Stopped)), result.is_ok(), asked.into_inner())
    };
    let (_, finished, all) = stopped_at(usize::MAX);
    assert!(finished);
    let stop = Stop::new();
    let mut rng = ChaCha20Rng::seed_from_u64(13);
    stop.stop();
    let never_asked = || -> Duration { panic!("the first phase has begun") };
    let result =
        one_thread.install(|| prover.prove_timed(circuit.clone(), &mut rng, &stop, &never_asked));
    assert!(matches!(result, Err(ProveError::Stopped)));
    for wanted in 0..all {
        let (stopped, finished, asked) = stopped_at(wanted);
        // The check follows the last phase, and is not given up either.
        let in_the_last_phase = wanted + 4 >= all;
        assert_eq!(
            (stopped, finished),
            (!in_the_last_phase, in_the_last_phase),
            "stopped at {wanted} of {all}"
        );
        assert!(asked <= all);
    }
}

#[test]
fn the_times_of_all_phases_are_those_of_the_callers_clock() {
    let circuit = MixedCircuit::new(40, 2);
    let prover = Prover::new(circuit.blank(), &key(&circuit, 14)).unwrap();
    let asked = AtomicUsize::new(0);
    let clock = || Duration::from_secs(asked.fetch_add(1, Ordering::Relaxed) as u64);
    let one_thread = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
    let mut rng = ChaCha20Rng::seed_from_u64(15);
    let proven =
        one_thread.install(|| prover.prove_timed(circuit, &mut rng, &Stop::new(), &clock)).unwrap();
    let second = Duration::from_secs(1);
    let PhaseTimes { synthesis, products, fft, msm_a, msm_b, msm_c, check } = proven.times;
    assert_eq!([synthesis, products, fft, msm_a, msm_b, msm_c, check], [second; 7]);
}

#[test]
fn a_blinded_proof_holds_and_has_other_points() {
    let circuit = MixedCircuit::new(20, 2);
    let parameters = key(&circuit, 16);
    let key = laid_out(circuit.blank(), &parameters, Instructions::Best);
    let with = |t, u| blinded(&key, circuit.clone(), t, u);
    let public_inputs = crate::values_of(circuit.clone()).unwrap()[1..=2].to_vec();
    let one = Scalar::ONE;
    let zero = Scalar::ZERO;
    let plain = with(one, zero);
    let verifier = prepare_verifying_key(&parameters.vk);
    let two = one.double();
    for (t, u) in [(one, zero), (two, zero), (one, one), (-one, two), (two, -one)] {
        let Proof { a, b, c } = with(t, u);
        assert!(verify_proof(&verifier, &Proof { a, b, c }, &public_inputs).is_ok());
        assert_eq!((a == plain.a, c == plain.c), (t == one, u == zero), "{t}, {u}");
        assert_eq!(b == plain.b, t == one && u == zero, "{t}, {u}");
    }
}

#[test]
fn a_first_sum_of_zero_is_blinded_like_others() {
    let circuit = MixedCircuit::new(3, 1);
    let parameters = key(&circuit, 17);
    let mut prover = laid_out(circuit.blank(), &parameters, Instructions::Best);
    let with = |key: &Key, t, u| blinded(key, circuit.clone(), t, u);
    let one = Scalar::ONE;
    let Proof { a, c, .. } = with(&prover, one, Scalar::ZERO);
    prover.alpha1 = (parameters.vk.alpha_g1.to_curve() - a).to_affine();
    for (t, u) in [(one, one), (one.double(), one), (-one, one.double())] {
        let proof = with(&prover, t, u);
        assert!(!bool::from(proof.a.is_identity() | proof.b.is_identity()));
        // Before it is blinded, the product of A and B is zero, and C is the sum.
        let added = (proof.c.to_curve() - c).to_affine();
        assert_eq!(
            blstrs::pairing(&proof.a, &proof.b),
            blstrs::pairing(&added, &parameters.vk.delta_g2)
        );
    }
}
