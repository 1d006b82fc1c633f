//! Compares the product's prover with arkworks': the same key and assignment must give the same
//! bytes, before the proof is blinded.
//!
//! That is possible because both reduce rows to polynomials in the same way. After the circuit's
//! rows comes one row `input · 0 = 0` for the constant 1 and for each public input. The domain is
//! the next power of two, and its root of unity is the same power of 7. Only the key's form
//! differs: bellman leaves out points at infinity, while arkworks has a point for every variable.

#![allow(clippy::unwrap_used)]

use ark_bls12_381::{Bls12_381, Fr, G1Affine as ArkG1, G2Affine as ArkG2};
use ark_ff::PrimeField;
use ark_groth16::{Groth16, Proof, ProvingKey, VerifyingKey, prepare_verifying_key};
use ark_serialize::{CanonicalDeserialize, CanonicalSerialize};
use bellman::groth16::{Parameters, generate_random_parameters};
use blstrs::{Bls12, G1Affine, G2Affine, Scalar};
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, Error, RngCore, SeedableRng};
use zkpnet_groth16::bls12_381::Prover;
use zkpnet_groth16::{Instructions, Stop};

use crate::circuits::{AnyCircuit, Witness, boolean, field_heavy, merkle, sha256};
use crate::provers::{Matrices, Replay};
use crate::recording::{Recording, Wire};

/// With this generator, a proof is not blinded. It is then the proof for `r = s = 0`.
struct Zeros;

impl RngCore for Zeros {
    fn next_u32(&mut self) -> u32 {
        0
    }

    fn next_u64(&mut self) -> u64 {
        0
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        bytes.fill(0);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}

impl CryptoRng for Zeros {}

fn g1(point: &G1Affine) -> ArkG1 {
    ArkG1::deserialize_uncompressed(&point.to_uncompressed()[..]).unwrap()
}

fn g2(point: &G2Affine) -> ArkG2 {
    ArkG2::deserialize_uncompressed(&point.to_uncompressed()[..]).unwrap()
}

fn fr(scalar: &Scalar) -> Fr {
    Fr::from_le_bytes_mod_order(&scalar.to_bytes_le())
}

fn verifying_key(of: &Parameters<Bls12>) -> VerifyingKey<Bls12_381> {
    VerifyingKey {
        alpha_g1: g1(&of.vk.alpha_g1),
        beta_g2: g2(&of.vk.beta_g2),
        gamma_g2: g2(&of.vk.gamma_g2),
        delta_g2: g2(&of.vk.delta_g2),
        gamma_abc_g1: of.vk.ic.iter().map(g1).collect(),
    }
}

/// Converts bellman's key to arkworks' form, which has a point for each variable in each query.
fn proving_key(of: &Parameters<Bls12>, recording: &Recording<Scalar>) -> ProvingKey<Bls12_381> {
    let (inputs, all) = (recording.inputs.len(), recording.inputs.len() + recording.aux.len());
    let place = |wire: Wire| match wire {
        Wire::Input(place) => place as usize,
        Wire::Aux(place) => inputs + place as usize,
    };
    let [mut in_a, mut in_b] = [vec![false; all], vec![false; all]];
    // The rows after the circuit's have every input in A.
    in_a[..inputs].fill(true);
    for [a, b, _] in recording.rows() {
        a.iter().for_each(|(_, wire)| in_a[place(*wire)] = true);
        b.iter().for_each(|(_, wire)| in_b[place(*wire)] = true);
    }
    ProvingKey {
        vk: verifying_key(of),
        beta_g1: g1(&of.vk.beta_g1),
        delta_g1: g1(&of.vk.delta_g1),
        a_query: filled_up(&in_a, of.a.iter().map(g1)),
        b_g1_query: filled_up(&in_b, of.b_g1.iter().map(g1)),
        b_g2_query: filled_up(&in_b, of.b_g2.iter().map(g2)),
        h_query: of.h.iter().map(g1).collect(),
        l_query: of.l.iter().map(g1).collect(),
    }
}

/// Puts the points at the marked places, and the point at infinity elsewhere.
fn filled_up<P: Default>(marked: &[bool], mut points: impl Iterator<Item = P>) -> Vec<P> {
    let filled = marked
        .iter()
        .map(|marked| if *marked { points.next().unwrap() } else { P::default() })
        .collect();
    assert!(points.next().is_none(), "the key has points of variables that are in no row");
    filled
}

fn arkworks_bytes(proof: &Proof<Bls12_381>) -> Vec<u8> {
    let mut bytes = Vec::new();
    proof.serialize_compressed(&mut bytes).unwrap();
    bytes
}

/// Panics unless our proofs equal arkworks', and arkworks' verifier accepts them for their own
/// inputs only.
fn assert_arkworks(name: &str, circuit: &AnyCircuit<Scalar>, blank: AnyCircuit<Scalar>) {
    let parameters: Parameters<Bls12> =
        generate_random_parameters(blank.clone(), &mut ChaCha20Rng::seed_from_u64(1)).unwrap();
    let recording = Recording::of(circuit.clone()).unwrap();
    let key = proving_key(&parameters, &recording);
    let verifier = prepare_verifying_key(&key.vk);
    let replay = Replay::new(&recording);
    let matrices = Matrices::of(&replay).unwrap();
    let inputs: Vec<Fr> = recording.inputs[1..].iter().map(fr).collect();
    let [best, avx2, portable] = [Instructions::Best, Instructions::Avx2, Instructions::Portable]
        .map(|instructions| {
            Prover::with_instructions(blank.clone(), &parameters, instructions).unwrap()
        });
    let zero = Fr::from(0);
    for (prover, tables) in [
        (&best, false),
        (&best, true),
        (&avx2, false),
        (&avx2, true),
        (&portable, false),
        (&portable, true),
    ] {
        if tables {
            prover.make_tables(&parameters, 16 << 20);
        } else {
            prover.drop_tables();
        }
        let proof = prover.prove(circuit.clone(), &mut Zeros, &Stop::new()).unwrap();
        let mut ours = Vec::new();
        proof.write(&mut ours).unwrap();
        let synthesised =
            Groth16::<Bls12_381>::create_proof_with_reduction(&replay, &key, zero, zero).unwrap();
        assert_eq!(ours, arkworks_bytes(&synthesised), "{name}, tables {tables}");
        assert_eq!(
            ours,
            arkworks_bytes(&matrices.prove(&key, zero, zero).unwrap()),
            "{name}, tables {tables}"
        );

        let read = Proof::deserialize_compressed(&ours[..]).unwrap();
        let verify =
            |inputs: &[Fr]| Groth16::<Bls12_381>::verify_proof(&verifier, &read, inputs).unwrap();
        assert!(verify(&inputs), "{name}: arkworks refuses a proof of ours");
        for place in 0..inputs.len() {
            let mut other = inputs.clone();
            other[place] += Fr::from(1);
            assert!(!verify(&other), "{name}: the proof holds for another input {place} too");
        }
    }
}

#[test]
fn field_heavy_proofs_are_arkworks() {
    // With one public input and the constant 1 these are 6 to 1,026 rows. With 20 and 340 rounds
    // one root of unity has no row.
    for rounds in [1, 4, 20, 21, 340, 341] {
        let circuit = |witness| field_heavy(rounds, witness);
        assert_arkworks(
            &format!("{rounds} rounds"),
            &circuit(Witness::Known),
            circuit(Witness::Blank),
        );
    }
}

#[test]
fn boolean_proofs_are_arkworks() {
    for groups in [1, 8, 24] {
        let circuit = |witness| boolean(groups, witness);
        assert_arkworks(
            &format!("{groups} groups"),
            &circuit(Witness::Known),
            circuit(Witness::Blank),
        );
    }
}

#[test]
fn proofs_of_merkle_paths_are_arkworks() {
    for depth in [1, 4, 12] {
        let circuit = |witness| merkle(depth, witness).unwrap();
        assert_arkworks(
            &format!("depth {depth}"),
            &circuit(Witness::Known),
            circuit(Witness::Blank),
        );
    }
}

#[test]
fn proofs_of_sha256_are_arkworks() {
    let circuit = |witness| sha256(1, witness);
    assert_arkworks("SHA-256 of one byte", &circuit(Witness::Known), circuit(Witness::Blank));
}
