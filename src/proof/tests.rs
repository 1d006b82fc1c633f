//! The prover with the service's circuits and encodings. Keys and proofs are bellman's, byte for
//! byte. Honest proofs verify with both engines, and everything else is `false` or an error.

use bellman_groth16::{Parameters, create_proof, generate_parameters};
use bls12_381::Bls12 as Other;
use blstrs::{Bls12, G1Projective, G2Projective, Scalar};
use ff::{Field, PrimeField};
use group::Group;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_test_support::Zeros;

use super::circuits::AnyCircuit;
use super::keys::tests::shared_key;
use super::*;
use zkpnet_groth16::Instructions;
use zkpnet_groth16::bls12_381::Prover;

fn input(count: u8, index: u64) -> CircuitInput {
    let leaves: Vec<Bytes32> = (0..count).map(|i| Bytes32::new([0xf0 ^ i; 32])).collect();
    CircuitInput::MerklePoseidon(MerkleWitness::open(&leaves, index).unwrap())
}

/// The shared key in bellman's form.
fn key_bytes() -> Vec<u8> {
    let mut bytes = Vec::new();
    shared_key().write(&mut bytes).unwrap();
    bytes
}

/// All three ways to verify must agree. Only the words of the independent one's errors differ.
fn verify(proof: &ProofBytes, inputs: &[Bytes32]) -> Result<bool, VerifyError> {
    let key = shared_key().verifying_key();
    let verdict = key.verify(proof.as_bytes(), inputs);
    assert_eq!(verdict.clone().ok(), verify_independently(key, proof, inputs).ok());
    let honest_proof = shared_key().prove(&input(2, 1)).unwrap();
    let honest_inputs = input(2, 1).public_inputs().unwrap();
    let honest = (&honest_proof.as_bytes()[..], &honest_inputs[..]);
    let batch = [honest, (proof.as_bytes(), inputs), honest];
    assert_eq!(key.verify_batch(&batch), [Ok(true), verdict.clone(), Ok(true)]);
    verdict
}

#[test]
fn a_proof_of_every_tree_size_verifies_on_both_engines() {
    for (count, index) in [(1, 0), (2, 1), (5, 4), (16, 15)] {
        let input = input(count, index);
        let proof = shared_key().prove(&input).unwrap();
        let public = input.public_inputs().unwrap();
        assert_eq!(verify(&proof, &public), Ok(true), "leaf {index} of {count}");
    }
}

#[test]
fn the_key_of_a_merkle_circuit_is_bellmans_byte_for_byte() {
    let circuit = catalog::find("merkle-poseidon-4").unwrap();
    let ours = ProvingKey::generate(circuit, &mut ChaCha20Rng::seed_from_u64(1)).unwrap();
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    let [alpha, beta, gamma, delta, tau] = std::array::from_fn(|_| Scalar::random(&mut rng));
    let g1 = G1Projective::generator();
    let g2 = G2Projective::generator();
    let blank = AnyCircuit::blank(circuit);
    let theirs: Parameters<Bls12> =
        generate_parameters(blank, g1, g2, alpha, beta, gamma, delta, tau).unwrap();
    let mut our_bytes = Vec::new();
    let mut their_bytes = Vec::new();
    ours.write(&mut our_bytes).unwrap();
    theirs.write(&mut their_bytes).unwrap();
    assert!(our_bytes.len() > 100_000);
    assert!(our_bytes == their_bytes, "the keys differ");
}

#[test]
#[ignore = "is slow"]
fn both_engines_and_our_prover_make_the_same_bytes_before_they_are_blinded() {
    let circuit = shared_key().circuit();
    let ours = Parameters::<Bls12>::read(&key_bytes()[..], true).unwrap();
    let theirs = Parameters::<Other>::read(&key_bytes()[..], true).unwrap();
    let convert = |x: Scalar| bls12_381::Scalar::from_repr(x.to_repr()).unwrap();
    for index in [0, 4] {
        let input = input(5, index);
        let r = Scalar::ZERO;
        let s = Scalar::ZERO;
        let our_circuit = AnyCircuit::with_input(circuit, &input).unwrap();
        let expected = create_proof(our_circuit.clone(), &ours, r, s).unwrap();
        let expected = ProofBytes::from(&expected);
        let their_circuit = AnyCircuit::with_input(circuit, &input).unwrap();
        let mut their_bytes = Vec::new();
        let their_proof = create_proof(their_circuit, &theirs, convert(r), convert(s)).unwrap();
        their_proof.write(&mut their_bytes).unwrap();
        assert_eq!(their_bytes, expected.as_bytes());
        assert_eq!(verify(&expected, &input.public_inputs().unwrap()), Ok(true));

        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let blank = AnyCircuit::blank(circuit);
            let prover = Prover::with_instructions(blank, &ours, instructions).unwrap();
            for table_bytes in [0, 16 << 20] {
                prover.make_tables(&ours, table_bytes);
                let proof = prover.prove(our_circuit.clone(), &mut Zeros, &Stop::new()).unwrap();
                let how = (index, instructions, table_bytes);
                assert_eq!(ProofBytes::from(&proof), expected, "{how:?}");
            }
        }
    }
}

#[test]
fn a_proof_does_not_verify_for_another_root() {
    let proof = shared_key().prove(&input(3, 2)).unwrap();
    assert_eq!(verify(&proof, &input(4, 2).public_inputs().unwrap()), Ok(false));
    assert_eq!(verify(&proof, &[Bytes32::ZERO]), Ok(false));
}

#[test]
fn an_input_plus_the_modulus_is_refused_although_it_is_congruent() {
    let modulus: Bytes32 = Scalar::MODULUS.parse().unwrap();
    let proof = shared_key().prove(&input(3, 2)).unwrap();
    for input in [modulus, Bytes32::new([0xff; 32])] {
        let refused = verify(&proof, &[input]).unwrap_err();
        assert_eq!(refused.to_string(), "public signal 0 is not below the field's modulus");
    }
}

#[test]
fn a_wrong_number_of_inputs_is_refused_with_both_numbers_whatever_they_are() {
    let proof = shared_key().prove(&input(3, 2)).unwrap();
    for got in [0, 2, 3] {
        let refused = verify(&proof, &vec![Bytes32::new([0xff; 32]); got]).unwrap_err();
        assert_eq!(refused.to_string(), format!("expected 1 public signals, got {got}"));
    }
}
