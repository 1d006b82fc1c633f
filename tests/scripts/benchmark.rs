//! The comparison of provers runs, and accepts no false proof. No time is checked here.

use std::fs;
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::{said_with, succeeded, zkpnet};

#[test]
fn the_comparison_of_provers_fills_its_table_and_verifies_the_proofs_of_peers() {
    let (root, folder) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    let (from, to) =
        (root.join("tests/fixtures/circom/bn128/age_check"), folder.path().join("age"));
    fs::create_dir(&to).unwrap();
    for (name, copy) in [("own.wasm", "circuit.wasm"), ("circuit.zkey", "circuit.zkey")] {
        fs::copy(from.join(name), to.join(copy)).unwrap();
    }
    fs::copy(from.join("input.json"), to.join("input.json")).unwrap();
    succeeded(zkpnet().args(["zkey", "prepare", "circuit.zkey", "prepared.zkey"]).current_dir(&to));
    let program = zkpnet().get_program().to_str().unwrap().to_owned();
    // The peer is zkpnet itself, followed by another shell command.
    let compare = |then: &str| {
        let peer = format!(r#"other 1.0=sh -c '"$0" groth16 prove "$@"; {then}' '{program}'"#);
        let mut command = Command::new("python3");
        command.arg("-B").arg(root.join("benches/provers/compare.py")).arg(folder.path());
        command.args(["--zkpnet", &program, "--rounds", "2", "--peer", &peer]).output().unwrap()
    };

    let table = said_with(0, &compare("true"));
    assert!(table.contains("| CPU time over other 1.0, and peak memory | age |"), "{table}");
    assert_eq!(table.lines().filter(|row| row.ends_with(" MiB |")).count(), 5, "{table}");
    let refusal = said_with(1, &compare("sed -i s/20261217/20261218/ public.json"));
    assert!(refusal.contains("Invalid proof"), "{refusal}");
}
