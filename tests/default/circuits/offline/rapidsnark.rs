//! The program under the names of rapidsnark's programs.

use super::{Folder, json_in};
use crate::circuits::{CURVES, age_check, fixtures};
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::link_program;
use zkpnet_test_support::{said_with, without_settings, zkpnet};

const PROVE: &str = "prover circuit_final.zkey good.wtns proof.json public.json";
const VERIFY: &str = "verifier verification_key.json public.json proof.json";

fn with_links(curve: &str) -> Folder {
    let folder = Folder::with_circuit(curve);
    for name in ["prover", "verifier"] {
        link_program(zkpnet().get_program().as_ref(), &folder.path(name));
    }
    folder
}

fn link(folder: &Folder, line: &str) -> Command {
    let mut words = line.split(' ');
    let mut command = Command::new(folder.path(words.next().unwrap()));
    without_settings(command.args(words).current_dir(folder.path("")));
    command
}

/// Checks the exit code, and returns the messages. rapidsnark prints nothing to standard output.
fn ends(code: i32, command: &mut Command) -> String {
    let output = command.bounded_output().unwrap();
    assert_eq!(output.stdout, b"");
    said_with(code, &output)
}

#[test]
fn the_links_write_and_check_the_files_of_rapidsnark() {
    for (curve, _) in CURVES {
        let folder = with_links(curve);
        assert_eq!(ends(0, &mut link(&folder, PROVE)), "");
        let public = json_in(&age_check(curve, "public.json")).to_string();
        assert_eq!(folder.text("public.json"), public);
        let proof = folder.json("proof.json");
        assert_eq!(folder.text("proof.json"), proof.to_string());
        assert_eq!(proof["protocol"], "groth16");
        assert_eq!(proof.get("curve").is_none(), curve == "bn128");
        // Some builds of rapidsnark write their whole buffer.
        for name in ["proof.json", "public.json"] {
            folder.write(name, folder.text(name) + "\0\0\0");
        }
        folder.ends(0, "proof verify verification_key.json public.json proof.json");
        assert_eq!(ends(0, &mut link(&folder, VERIFY)), "Result: Valid proof\n");
        folder.says(0, "groth16 verify", "OK!");
        folder.write("public.json", public.replace("\"18\"", "\"19\""));
        assert_eq!(ends(1, &mut link(&folder, VERIFY)), "Result: Invalid proof\n");
    }
}

#[test]
fn the_links_fail_with_1_and_write_no_invalid_proof() {
    let folder = with_links("bn128");
    let wrong = PROVE.replace("good", "bad");
    let over_witness = PROVE.replace("proof.json", "good.wtns");
    for line in [
        &wrong,
        &over_witness,
        "verifier \u{1b}[2J b c",
        "prover",
        "prover --help",
        "verifier a b",
        VERIFY,
    ] {
        let said = ends(1, &mut link(&folder, line));
        assert!(said.starts_with("Error: ") && !said.contains('\u{1b}'), "{line}: {said}");
    }
    folder.copy(&fixtures().join("bad/no_contribution_bn128.zkey"), "circuit_final.zkey");
    assert!(ends(1, &mut link(&folder, PROVE)).contains("ZKPNET_ALLOW_TEST_KEY=1"));
    assert!(!folder.path("proof.json").exists() && !folder.path("public.json").exists());
    let said = ends(0, link(&folder, PROVE).env("ZKPNET_ALLOW_TEST_KEY", "1"));
    assert!(said.starts_with("warning: ") && folder.path("proof.json").exists(), "{said}");
}
