//! The library as an outside program uses it.

#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};
use zkpnet_prover::{
    Circuit, Loader, ProveError, Source, Stop, VerifyError, VerifyingKey, WitnessError,
};
use zkpnet_test_gpu::{Fault, Interpreter};

fn file(curve: &str, name: &str) -> PathBuf {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom");
    fixtures.join(curve).join("age_check").join(name)
}

fn text(curve: &str, name: &str) -> String {
    fs::read_to_string(file(curve, name)).unwrap()
}

fn in_memory(name: &str) -> Source {
    Source::bytes(fs::read(file("bn128", name)).unwrap())
}

#[test]
fn threads_share_a_circuit_and_the_key_of_snarkjs_accepts_their_proofs() {
    for curve in ["bn128", "bls12381"] {
        let circuit = Circuit::load(file(curve, "own.wasm"), file(curve, "circuit.zkey")).unwrap();
        let inputs = text(curve, "input.json");
        let proofs = std::thread::scope(|scope| {
            let other = scope.spawn(|| circuit.prove_witness(&circuit.witness(&inputs)?));
            [circuit.prove(&inputs).unwrap(), other.join().unwrap().unwrap()]
        });
        assert_ne!(proofs[0].as_bytes(), proofs[1].as_bytes());
        for key in [text(curve, "verification_key.json"), circuit.verification_key_json()] {
            let key = VerifyingKey::from_json(&format!("\u{feff}{key}")).unwrap();
            for proof in &proofs {
                key.verify(&text(curve, "public.json"), &proof.to_json()).unwrap();
                let other = proof.public_json().replace("\"18\"", "\"21\"");
                assert!(matches!(
                    key.verify(&other, &proof.to_json()),
                    Err(VerifyError::DoesNotHold)
                ));
            }
        }
    }
}

#[test]
fn errors_name_the_input_the_assertion_or_the_constraint() {
    let loader = Loader::new(in_memory("circuit.zkey")).wasm(in_memory("own.wasm"));
    let circuit =
        loader.r1cs(in_memory("circuit.r1cs")).sym(in_memory("circuit.sym")).load().unwrap();
    let inputs = text("bn128", "input.json");
    let error = circuit.prove(inputs.replace("20261217", "\"secret\"")).unwrap_err();
    assert_eq!((error.input(), error.assertion()), (Some("today"), None));
    assert!(!format!("{error} {error:?}").contains("secret"));

    let without_sym = Circuit::load(in_memory("own.wasm"), in_memory("circuit.zkey")).unwrap();
    for circuit in [&circuit, &without_sym] {
        let error = circuit.prove(inputs.replace("today", "tonight")).unwrap_err();
        assert_eq!(error.input(), Some("tonight"), "{error}");
    }

    let error = circuit.prove(text("bn128", "bad_input.json")).unwrap_err();
    assert!(error.assertion().is_some() && error.input().is_none(), "{error}");

    let error = circuit.prove(fs::read(file("bn128", "bad.wtns")).unwrap()).unwrap_err();
    assert!(
        matches!(&error, ProveError::Witness(WitnessError::Unsatisfied(reason)) if reason.contains("main.")),
        "{error}"
    );

    let stop = Stop::new();
    stop.stop();
    assert!(matches!(circuit.prove_with(inputs.as_bytes(), &stop, None), Err(ProveError::Stopped)));
}

#[test]
fn a_key_alone_proves_right_witnesses_only() {
    let circuit = Loader::new(in_memory("circuit.zkey")).load().unwrap();
    let prove = |name| circuit.prove(fs::read(file("bn128", name)).unwrap());
    prove("circuit.wtns").unwrap();
    assert!(matches!(prove("bad.wtns"), Err(ProveError::FalseProof)));
    assert!(matches!(prove("input.json"), Err(ProveError::Witness(WitnessError::NoGenerator))));
}

#[test]
fn a_file_that_cannot_be_used_is_named() {
    let wasm = in_memory("own.wasm");
    let zkey = in_memory("circuit.zkey");
    let swapped = Circuit::load(&zkey, &wasm).unwrap_err();
    assert_eq!((swapped.file, swapped.is_of_system()), ("zkey", false));
    let missing = Circuit::load("no such file", &zkey).unwrap_err();
    assert_eq!((missing.file, missing.is_of_system()), ("wasm", true));
    let other = Circuit::load(file("bls12381", "own.wasm"), &zkey).unwrap_err();
    let expected = "wasm: is for bls12-381, and the key is for bn254: compile with `--prime bn128`";
    assert!(other.to_string().starts_with(expected), "{other}");
}

#[test]
fn a_witness_on_another_curve_is_refused_with_both_curves_and_the_remedy() {
    let witness = fs::read(file("bls12381", "circuit.wtns")).unwrap();
    let key = Loader::new(in_memory("circuit.zkey"));
    for (loader, other) in
        [(key.clone(), "the key is"), (key.r1cs(in_memory("circuit.r1cs")), "the constraints are")]
    {
        let error = loader.load().unwrap().prove(&witness).unwrap_err();
        assert!(matches!(error, ProveError::Witness(WitnessError::OtherCurve(_))), "{error}");
        let said = error.to_string();
        let curves = format!("the witness is for bls12-381, and {other} for bn254");
        assert!(said.starts_with(&curves) && said.contains("--prime"), "{said}");
    }
}

#[test]
#[ignore = "is slow"]
fn a_card_proves_inputs_on_both_curves_and_its_fault_costs_no_proof() {
    for curve in ["bn128", "bls12381"] {
        let device = Interpreter::default();
        let loader = Loader::new(file(curve, "circuit.zkey")).wasm(file(curve, "own.wasm"));
        let circuit = loader.cards(device.cards()).load().unwrap();
        let key = VerifyingKey::from_json(&text(curve, "verification_key.json")).unwrap();
        // The self-test has the first upload. After its fault, the card gets no more.
        for (fault, uploads) in [(None, 2), (Some(Fault::Error), 3), (None, 3)] {
            device.set_fault(fault);
            let proof = circuit.prove(text(curve, "input.json")).unwrap();
            key.verify(&text(curve, "public.json"), &proof.to_json()).unwrap();
            assert_eq!(device.uploads(), uploads);
        }
    }
}
