//! The commands of snarkjs. The expected files are those that snarkjs wrote.

use super::{Folder, json_in, typed_file};
use crate::circuits::{CURVES, age_check, fixtures};
use num_bigint::BigUint;
use serde_json::json;
use std::io::Cursor;
use std::process::Command;
use zkpnet_circom::Witness;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::{assert_private, symlink};
use zkpnet_test_support::{said_with, succeeded};

#[test]
fn a_proof_needs_one_command_and_the_default_names() {
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        assert_eq!(folder.ends(0, "groth16 fullprove"), "");
        let public = std::fs::read_to_string(age_check(curve, "public.json")).unwrap();
        assert_eq!(folder.text("public.json"), public.trim_end());
        assert_eq!(folder.json("proof.json")["curve"], curve);
        assert_eq!(folder.ends(0, "groth16 verify"), "[INFO]  zkpnet: OK!\n");

        folder.write("public.json", public.replace("\"18\"", "\"19\""));
        folder.says(1, "groth16 verify", "Invalid proof");
        folder.write("public.json", "[]");
        folder.says(1, "g16v", "Invalid proof: expected 3 public signals, got 0");
        folder.copy(&age_check(curve, "proof.json"), "theirs.json");
        folder.write("public.json", public);
        folder.says(0, "VERIFY verification_key.json public.json theirs.json", "OK!");
    }
}

#[test]
fn a_witness_is_computed_for_its_owner_checked_and_proved() {
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        folder.write("witness.wtns", "wtns: an older file that anyone can read");
        assert_eq!(folder.ends(0, "wtns calculate"), "");
        assert_private(&folder.path("witness.wtns"));
        let [ours, theirs] = ["witness.wtns", "good.wtns"].map(|name| {
            Witness::read(Cursor::new(std::fs::read(folder.path(name)).unwrap())).unwrap()
        });
        assert!(ours.values() == theirs.values());
        folder.says(0, "wtns check", "WITNESS IS CORRECT");
        let wrong = "WITNESS IS NOT CORRECT: the witness does not satisfy constraint 406";
        folder.says(1, "wchk circuit.r1cs bad.wtns", wrong);
        folder.says(0, "Groth16 -v Prove", "MSM A: ");
        folder.says(0, "groth16 verify", "OK!");
    }
}

#[test]
#[ignore = "is slow"]
fn an_input_above_the_modulus_is_reduced_with_a_warning_unless_that_is_refused() {
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        let good = std::fs::read(folder.path("good.wtns")).unwrap();
        let modulus = Witness::read(Cursor::new(&good)).unwrap().curve().scalar_modulus();
        let mut input = folder.json("input.json");
        let salt: BigUint = input["salt"].to_string().trim_matches('"').parse().unwrap();
        input["salt"] = (salt + BigUint::from_bytes_le(modulus) * 7u8).to_string().into();
        folder.write("input.json", format!("\u{feff}{input}"));
        for line in ["wtns calculate", "wtns debug", "groth16 fullprove"] {
            let warning = "warning: the input `salt` is not below the field's modulus, and was \
                reduced as in snarkjs; ZKPNET_STRICT_INPUTS=1 refuses such inputs\n";
            assert_eq!(folder.ends(0, line), warning);
            let strict =
                folder.command(line).env("ZKPNET_STRICT_INPUTS", "1").bounded_output().unwrap();
            assert!(said_with(1, &strict).contains("`salt` is too large"));
        }
        assert!(std::fs::read(folder.path("witness.wtns")).unwrap() == good);
        assert_eq!(folder.json("public.json"), json_in(&age_check(curve, "public.json")));
    }
}

#[test]
fn a_failure_names_its_cause_and_leaves_the_files_as_they_are() {
    let folder = Folder::with_circuit("bn128");
    let older = r#"{"pi_a": []}"#;
    folder.write("proof.json", older);
    folder.copy(&fixtures().join("bad/truncated.zkey"), "short.zkey");
    // The fixture has a wrong x in a point at infinity. The kernels for AVX-512 IFMA know that
    // point by its y alone, and make a valid proof. So this damages its y, too.
    let mut damaged = std::fs::read(fixtures().join("bad/point_off_curve.zkey")).unwrap();
    damaged[67_928] ^= 0xff;
    folder.write("damaged.zkey", damaged);
    let files = || std::fs::read_dir(folder.path("")).unwrap().count();
    let before = files();
    for (line, cause) in [
        ("g16f bad_input.json", "an assertion failed"),
        ("wc circuit.wasm bad_input.json", "an assertion failed"),
        ("g16p circuit_final.zkey bad.wtns", "no proof for bad.wtns"),
        ("g16p damaged.zkey good.wtns", "key"),
        ("g16p short.zkey good.wtns", "short.zkey"),
        ("g16p circuit_final.zkey input.json", "input.json is not a witness"),
        ("g16f missing.json", "cannot read missing.json"),
        ("g16f input.json missing.wasm", "missing.wasm"),
        ("g16p circuit_final.zkey good.wtns proof.json missing/public.json", "no such folder"),
        ("g16p circuit_final.zkey good.wtns proof.json proof.json", "a file each"),
        ("g16v", "cannot read public.json"),
        ("zkev input.json", "input.json"),
    ] {
        folder.says(1, line, cause);
        assert_eq!((files(), folder.text("proof.json").as_str()), (before, older), "{line}");
    }
    for line in ["groth16", "g16s a b c d", "g16v a b c d", "zkey export", "wc --verbos"] {
        folder.says(99, line, "Usage:");
    }
    folder.says(0, "G16F -h", "[default: circuit_final.zkey]");
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: symbolic links and /dev/stdout")]
fn links_and_streams_are_written_through() {
    let folder = Folder::with_circuit("bn128");
    folder.write("target.json", r#"{"pi_a": []}"#);
    symlink("target.json", folder.path("link.json"));
    let mut prove = folder.command("g16p circuit_final.zkey - link.json /dev/stdout");
    let proved = prove.output_from(std::fs::File::open(folder.path("good.wtns")).unwrap()).unwrap();
    zkpnet_test_support::said_with(0, &proved);
    assert!(folder.path("link.json").is_symlink());
    folder.write("public.json", proved.stdout);
    folder.says(0, "g16v verification_key.json public.json target.json", "OK!");
}

#[test]
fn the_key_the_contract_and_its_arguments_are_exported() {
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        folder.ends(0, "zkey export verificationkey");
        assert_eq!(folder.json("circuit_vk.json"), folder.json("verification_key.json"));
        assert_eq!(folder.ends(0, "zkey export solidityverifier"), "");
        assert!(folder.text("verifier.sol").contains("contract Groth16Verifier "));
    }
    let folder = Folder::new();
    folder.copy(&age_check("bn128", "proof.json"), "proof.json");
    folder.write("public.json", r#"["18"]"#);
    let printed = folder.ends(0, "zkey export soliditycalldata");
    let call: serde_json::Value = serde_json::from_str(&format!("[{printed}]")).unwrap();
    let word = |decimal: &serde_json::Value| {
        json!(format!(
            "0x{:064x}",
            decimal.as_str().unwrap().parse::<num_bigint::BigUint>().unwrap()
        ))
    };
    let proof = json_in(&age_check("bn128", "proof.json"));
    assert_eq!(call[0], json!([word(&proof["pi_a"][0]), word(&proof["pi_a"][1])]));
    assert_eq!(call[1][0], json!([word(&proof["pi_b"][0][1]), word(&proof["pi_b"][0][0])]));
    assert_eq!(call[3], json!([word(&json!("18"))]));
}

#[test]
fn calldata_on_bls12_381_has_flat_lists_even_if_the_proof_names_no_curve() {
    let folder = Folder::new();
    let mut proof = json_in(&age_check("bls12381", "proof.json"));
    folder.write("proof.json", proof.to_string());
    folder.write("public.json", r#"["18"]"#);
    let printed = folder.ends(0, "zkey export soliditycalldata");
    let call: Vec<Vec<String>> = serde_json::from_str(&format!("[{printed}]")).unwrap();
    assert_eq!(call.iter().map(Vec::len).collect::<Vec<_>>(), [4, 8, 4, 1]);
    let real: BigUint = proof["pi_b"][0][0].as_str().unwrap().parse().unwrap();
    assert_eq!(call[1][..2].concat().replace("0x", ""), format!("{real:0128x}"));

    proof.as_object_mut().unwrap().remove("curve");
    folder.write("proof.json", proof.to_string());
    assert_eq!(folder.ends(0, "zkey export soliditycalldata"), printed);
}

#[test]
fn the_interface_of_snarkjs_is_one_public_function() {
    for (curve, b) in [("bls12381", "uint256[8] calldata b"), ("bn128", "uint256[2][2] calldata b")]
    {
        let folder = Folder::with_circuit(curve);
        for (option, count) in [("", 2), (" --interface snarkjs circuit_final.zkey", 1)] {
            folder.ends(0, &format!("zkey export solidityverifier{option}"));
            let source = folder.text("verifier.sol");
            let heads: Vec<_> =
                source.lines().filter(|line| line.contains("function verifyProof(")).collect();
            assert_eq!(heads.len(), count, "{source}");
            assert!(heads[0].contains(b) && heads[0].contains(") public "), "{source}");
        }
        folder.says(99, "zkesv --interface other", "full, snarkjs");
    }
}

#[test]
fn a_key_that_anyone_can_forge_with_needs_consent_and_gets_a_warning() {
    let folder = Folder::with_circuit("bn128");
    folder.copy(&fixtures().join("bad/no_contribution_bn128.zkey"), "circuit_final.zkey");
    for line in [
        "groth16 fullprove",
        "groth16 prove circuit_final.zkey good.wtns",
        "zkey export verificationkey circuit_final.zkey verification_key.json",
        "zkey export solidityverifier",
        "groth16 verify",
    ] {
        folder.says(1, line, "--allow-test-key");
        folder.says(0, &format!("{line} --allow-test-key"), "warning: this key is for tests only");
    }
    assert!(folder.text("verifier.sol").contains("anyone can forge proofs"));
    let verify = "proof verify verification_key.json public.json proof.json";
    folder.says(2, verify, "--allow-test-key");
    for (value, code) in [("1", 0), ("0", 2), ("", 2)] {
        said_with(
            code,
            &folder.command(verify).env("ZKPNET_ALLOW_TEST_KEY", value).bounded_output().unwrap(),
        );
    }
    // A node refuses variables that it does not know.
    succeeded(folder.command("config check").env("ZKPNET_ALLOW_TEST_KEY", "1"));
}

#[test]
#[ignore = "needs circom"]
fn the_output_of_log_is_shown_with_circom() {
    let folder = Folder::new();
    let mut circom = Command::new("circom");
    succeeded(
        circom.arg(typed_file("pay.circom")).args(["--r1cs", "--wasm", "-o"]).arg(folder.path("")),
    );
    folder.write("input.json", r#"{"balance":100,"amount":30,"urgent":1}"#);
    assert_eq!(folder.ends(0, "wtns calculate pay_js/pay.wasm"), "rest is 70\n");
    folder.says(0, "wtns check pay.r1cs", "WITNESS IS CORRECT");

    let key = std::fs::File::create(folder.path("pay.zkey")).unwrap();
    let (progress, stop) = Default::default();
    zkpnet_proof::circom::make_key(&folder.path("pay.r1cs"), key, &progress, &stop).unwrap();
    assert_eq!(folder.ends(0, "g16f input.json pay_js/pay.wasm pay.zkey"), "rest is 70\n");
    assert_eq!(folder.json("public.json"), json!(["30", "30"]));
    // The log helps most when there is no witness.
    folder.write("input.json", r#"{"balance":100,"amount":0,"urgent":1}"#);
    folder.says(1, "g16f input.json pay_js/pay.wasm pay.zkey", "rest is 100\n");
}
