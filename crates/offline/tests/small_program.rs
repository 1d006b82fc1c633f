//! The program `zkpnet-offline`. `tests/default/circuits/offline/` tests the commands in detail.

#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::Bounded as _;

const PROGRAM: &str = env!("CARGO_BIN_EXE_zkpnet-offline");

#[test]
fn it_has_the_commands_and_exit_codes_of_snarkjs_and_no_service() {
    let folder = tempfile::TempDir::with_prefix("Zoë Ж ").unwrap();
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom");
    fs::create_dir(folder.path().join("age")).unwrap();
    for file in fixtures.join("bn128/age_check").read_dir().unwrap().map(Result::unwrap) {
        fs::copy(file.path(), folder.path().join("age").join(file.file_name())).unwrap();
    }
    let run = |program: &Path, line: &str, code, expected: &str| {
        let mut command = Command::new(program);
        command.args(line.split(' ')).current_dir(&folder).env("XDG_CACHE_HOME", folder.path());
        let output = command.bounded_output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && said.contains(expected), "{line}: {said}");
    };
    for (line, code, expected) in [
        ("g16f age/input.json age/own.wasm age/circuit.zkey", 0, ""),
        ("zkey export verificationkey age/circuit.zkey verification_key.json", 0, ""),
        ("groth16 verify", 0, "OK!"),
        ("wtns check age/circuit.r1cs age/bad.wtns", 1, "NOT CORRECT"),
        ("groth16 prove age/circuit.zkey age/input.json", 1, "`zkpnet-offline wtns calculate`"),
        ("r1cs info age/circuit.r1cs", 0, "Constraints"),
        ("powersoftau new bn128 2 pot.ptau", 0, ""),
        ("--help", 0, "Compute and check witnesses"),
        ("completion bash", 0, "-F _zkpnet-offline zkpnet-offline"),
        ("complete -- powersoftau new bl", 0, "bls12-381"),
        ("complete -- zkey verify i", 0, "init"),
        ("dev", 99, "unrecognized subcommand"),
    ] {
        run(Path::new(PROGRAM), line, code, expected);
    }
    let link = folder.path().join("verifier").with_extension(std::env::consts::EXE_EXTENSION);
    #[cfg(unix)]
    std::os::unix::fs::symlink(PROGRAM, &link).unwrap();
    #[cfg(windows)]
    fs::copy(PROGRAM, &link).unwrap();
    run(&link, "verification_key.json public.json proof.json", 0, "Valid proof");
}
