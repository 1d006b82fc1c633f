//! Honest proofs verify with both engines. Everything else is `false` or an error.

mod batch;
pub(crate) mod synthetic;

use std::sync::OnceLock;

use ::bls12_381::Bls12 as Other;
use bellman_groth16::Parameters;
use blstrs::{Bls12, G1Affine, G2Affine, Scalar};
use ff::PrimeField;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_groth16_core::{KeygenProgress, Stop, TestKeys};
use zkpnet_test_keys::{fixtures, open};

use crate::encoding::G1_BYTES;
use crate::reference_verifier::{VK_FIXED_BYTES, VK_IC_BYTES};
use crate::tests::synthetic::Synthetic;
use crate::*;

const CIRCUIT: Synthetic = Synthetic { inputs: 1, steps: 20, unconstrained: 0, seed: 1 };

fn parameters(seed: u64) -> Parameters<Bls12> {
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    generate_parameters(CIRCUIT, &mut rng, &KeygenProgress::default()).unwrap()
}

/// The verifying key that all tests share.
fn key_bytes() -> &'static [u8] {
    static KEY: OnceLock<Vec<u8>> = OnceLock::new();
    KEY.get_or_init(|| {
        let mut bytes = Vec::new();
        parameters(0).vk.write(&mut bytes).unwrap();
        bytes
    })
}

fn verifier() -> &'static Verifier {
    static VERIFIER: OnceLock<Verifier> = OnceLock::new();
    VERIFIER.get_or_init(|| Verifier::from_bytes(key_bytes()).unwrap())
}

fn prove(seed: u64) -> ProofBytes {
    let prover = Prover::new(CIRCUIT, &parameters(0)).unwrap();
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    ProofBytes::from(&prover.prove(CIRCUIT, &mut rng, &Stop::new()).unwrap())
}

/// An honest proof, shared by all tests that modify it.
fn honest() -> (ProofBytes, Vec<Scalar>) {
    static HONEST: OnceLock<ProofBytes> = OnceLock::new();
    (*HONEST.get_or_init(|| prove(1)), CIRCUIT.public_inputs())
}

fn verify(proof: &ProofBytes, inputs: &[Scalar]) -> Result<bool, VerifyError> {
    let verdict = verifier().verify(proof, inputs);
    // Both engines must agree on everything, the errors included.
    let convert = |input: &Scalar| ::bls12_381::Scalar::from_repr(input.to_repr()).unwrap();
    let inputs: Vec<_> = inputs.iter().map(convert).collect();
    let independent = ReferenceVerifier::<Other>::from_bytes(key_bytes()).unwrap();
    assert_eq!(verdict, independent.verify(proof, &inputs));
    verdict
}

#[test]
fn two_proofs_of_one_witness_differ_and_both_verify() {
    let (first, inputs) = honest();
    let second = prove(2);
    assert_ne!(first, second);
    assert_eq!(verify(&first, &inputs), Ok(true));
    assert_eq!(verify(&second, &inputs), Ok(true));
}

#[test]
fn a_proof_does_not_verify_for_another_input() {
    let (proof, inputs) = honest();
    assert_eq!(verify(&proof, &[inputs[0] + Scalar::from(1)]), Ok(false));
    assert_eq!(verify(&proof, &[Scalar::from(0)]), Ok(false));
}

#[test]
fn a_proof_does_not_verify_under_another_key() {
    let (proof, inputs) = honest();
    let other = Verifier::new(&parameters(6).vk).unwrap();
    assert_eq!(other.verify(&proof, &inputs), Ok(false));
}

#[test]
fn a_proof_with_any_one_bit_flipped_is_false_or_an_error() {
    let (proof, inputs) = honest();
    let mut refused = 0;
    for bit in 0..8 * PROOF_BYTES {
        let mut bytes = *proof.as_bytes();
        bytes[bit / 8] ^= 1 << (bit % 8);
        match verifier().verify(&ProofBytes::new(bytes), &inputs) {
            Ok(true) => panic!("bit {bit} does not matter"),
            Ok(false) => {}
            Err(_) => refused += 1,
        }
    }
    // Flipping a sign bit negates the point, which stays in the subgroup. These three proofs are
    // decoded and are false.
    assert_eq!(refused, 8 * PROOF_BYTES - 3);
}

/// The documentation says this. Callers must not identify a proof by its bytes.
#[test]
fn negating_a_and_b_gives_other_bytes_that_verify() {
    let (proof, inputs) = honest();
    let mut bytes = *proof.as_bytes();
    // The third bit of a compressed point is the sign of y.
    bytes[0] ^= 0x20;
    bytes[G1_BYTES] ^= 0x20;
    assert_eq!(verify(&ProofBytes::new(bytes), &inputs), Ok(true));
}

/// The first compressed point of G1, counting x up, for which `choose` returns `true`.
fn g1_where(choose: impl Fn(Option<G1Affine>) -> bool) -> [u8; G1_BYTES] {
    for x in 0u16.. {
        let mut bytes = [0u8; G1_BYTES];
        bytes[0] = 0x80;
        bytes[G1_BYTES - 2..].copy_from_slice(&x.to_be_bytes());
        if choose(Option::from(G1Affine::from_compressed_unchecked(&bytes))) {
            return bytes;
        }
    }
    unreachable!("half of all x are on the curve")
}

/// As [`g1_where`], for G2.
fn g2_where(choose: impl Fn(Option<G2Affine>) -> bool) -> [u8; 2 * G1_BYTES] {
    for x in 0u16.. {
        let mut bytes = [0u8; 2 * G1_BYTES];
        bytes[0] = 0x80;
        bytes[2 * G1_BYTES - 2..].copy_from_slice(&x.to_be_bytes());
        if choose(Option::from(G2Affine::from_compressed_unchecked(&bytes))) {
            return bytes;
        }
    }
    unreachable!("half of all x are on the curve")
}

/// Copies of the honest proof in which A, B or C is replaced by the given point, with the name of
/// that point.
fn with_points(g1: [u8; G1_BYTES], g2: [u8; 2 * G1_BYTES]) -> [(ProofBytes, &'static str); 3] {
    let honest = *honest().0.as_bytes();
    let replaced = |from: usize, point: &[u8]| {
        let mut bytes = honest;
        bytes[from..from + point.len()].copy_from_slice(point);
        ProofBytes::new(bytes)
    };
    [(replaced(0, &g1), "a"), (replaced(48, &g2), "b"), (replaced(144, &g1), "c")]
}

#[test]
fn a_point_off_the_curve_is_refused_by_name() {
    let off_curve = with_points(g1_where(|p| p.is_none()), g2_where(|p| p.is_none()));
    for (proof, point) in off_curve {
        assert_eq!(verify(&proof, &honest().1), Err(VerifyError::Point { point }));
    }
}

#[test]
fn a_point_on_the_curve_but_outside_the_subgroup_is_refused_by_name() {
    let g1 = g1_where(|p| p.is_some_and(|p| bool::from(p.is_on_curve() & !p.is_torsion_free())));
    let g2 = g2_where(|p| p.is_some_and(|p| bool::from(p.is_on_curve() & !p.is_torsion_free())));
    for (proof, point) in with_points(g1, g2) {
        let refused = verify(&proof, &honest().1).unwrap_err();
        assert_eq!(refused, VerifyError::Point { point });
        assert_eq!(
            refused.to_string(),
            format!("point {point} is not on the curve or not in the subgroup")
        );
    }
}

#[test]
fn a_coordinate_at_or_above_the_base_fields_modulus_is_refused() {
    let mut g1 = [0xff; G1_BYTES];
    g1[0] = 0x9f;
    let mut g2 = [0xff; 2 * G1_BYTES];
    g2[0] = 0x9f;
    for (proof, point) in with_points(g1, g2) {
        assert_eq!(verify(&proof, &honest().1), Err(VerifyError::Point { point }));
    }
}

#[test]
fn the_identity_is_refused_by_name() {
    let mut g1 = [0; G1_BYTES];
    g1[0] = 0xc0;
    let mut g2 = [0; 2 * G1_BYTES];
    g2[0] = 0xc0;
    for (proof, point) in with_points(g1, g2) {
        assert_eq!(verify(&proof, &honest().1), Err(VerifyError::Identity { point }));
    }
}

#[test]
fn zeros_and_ones_are_no_proof() {
    for byte in [0, 0xff] {
        let proof = ProofBytes::new([byte; PROOF_BYTES]);
        assert_eq!(verify(&proof, &honest().1), Err(VerifyError::Point { point: "a" }));
    }
}

#[test]
fn a_wrong_number_of_inputs_is_refused_with_both_numbers() {
    let (proof, inputs) = honest();
    for got in [0, 2, 3] {
        let inputs = vec![inputs[0]; got];
        let refused = verify(&proof, &inputs).unwrap_err();
        assert_eq!(refused, VerifyError::InputCount { expected: 1, got });
        assert_eq!(refused.to_string(), format!("expected 1 public inputs, got {got}"));
    }
}

#[test]
fn a_proofs_text_and_binary_forms_read_back() {
    let (proof, _) = honest();
    assert_eq!(proof.to_string().len(), 384);
    assert_eq!(proof.to_string().parse(), Ok(proof));
    let json = serde_json::to_string(&proof).unwrap();
    assert_eq!(serde_json::from_str::<ProofBytes>(&json).unwrap(), proof);
    let config = bincode::config::standard();
    let binary = bincode::serde::encode_to_vec(proof, config).unwrap();
    let (again, _): (ProofBytes, usize) =
        bincode::serde::decode_from_slice(&binary, config).unwrap();
    assert_eq!(again, proof);
    assert_eq!("ab".parse::<ProofBytes>(), Err(ProofFormatError::NotHex { got: 2 }));
    assert_eq!("z".repeat(384).parse::<ProofBytes>(), Err(ProofFormatError::NotHex { got: 384 }));
    assert_eq!(ProofBytes::try_from(&[0u8; 191][..]), Err(ProofFormatError::Length { got: 191 }));
}

fn key_error(change: impl FnOnce(&mut Vec<u8>)) -> Option<VerifyingKeyError> {
    let mut bytes = key_bytes().to_vec();
    change(&mut bytes);
    let ours = Verifier::from_bytes(&bytes).err();
    assert_eq!(ours, ReferenceVerifier::<Bls12>::from_bytes(&bytes).err());
    assert_eq!(ours, ReferenceVerifier::<Other>::from_bytes(&bytes).err());
    ours
}

#[test]
fn a_verifying_key_of_the_wrong_length_is_refused() {
    assert_eq!(key_error(|_| {}), None);
    let len = key_bytes().len();
    for got in [0, 100, VK_FIXED_BYTES, len - 1, len + 1, len + VK_IC_BYTES] {
        assert_eq!(
            key_error(|bytes| bytes.resize(got, 0)),
            Some(VerifyingKeyError::Length { got })
        );
    }
    let counted = key_error(|bytes| bytes[VK_FIXED_BYTES - 4..VK_FIXED_BYTES].fill(0xff));
    assert_eq!(counted, Some(VerifyingKeyError::Length { got: len }));
}

#[test]
fn a_verifying_key_with_an_identity_point_is_refused_by_name() {
    let indices = [
        ("alpha_g1", 0, 96),
        ("beta_g2", 192, 192),
        ("gamma_g2", 384, 192),
        ("delta_g2", 672, 192),
    ];
    for (point, from, len) in indices {
        let found = key_error(|bytes| {
            bytes[from..from + len].fill(0);
            bytes[from] = 0x40;
        });
        assert_eq!(found, Some(VerifyingKeyError::Identity { point }));
    }
}

#[test]
fn a_second_spelling_of_a_verifying_keys_point_is_refused() {
    // The decoder of `blst` for uncompressed points also accepts a compressed point followed by any
    // bytes.
    let found = key_error(|bytes| {
        let alpha: [u8; 96] = bytes[..96].try_into().unwrap();
        let alpha = G1Affine::from_uncompressed(&alpha).unwrap();
        bytes[..48].copy_from_slice(&alpha.to_compressed());
    });
    assert_eq!(found, Some(VerifyingKeyError::Point));
}

#[test]
fn a_verifying_key_with_any_changed_byte_is_refused() {
    let len = key_bytes().len();
    for index in (0..len).step_by(13) {
        assert!(key_error(|bytes| bytes[index] ^= 1).is_some(), "byte {index}");
    }
}

#[test]
fn a_key_without_a_contribution_is_read_only_as_a_test_key() {
    let key = std::fs::read(fixtures().join("bad/no_contribution_bls12381.zkey")).unwrap();
    let key =
        zkpnet_groth16_core::Verifier::from_zkey_with(&mut open(&key), TestKeys::Allow).unwrap();
    let read = |test_keys| Verifier::from_bytes_with(key.as_bytes(), test_keys);
    assert!(read(TestKeys::Refuse).is_err() && read(TestKeys::Allow).is_ok());
}
