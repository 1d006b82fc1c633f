//! The commands that prove without a service, and the files that people give to commands.

mod cache;
mod ceremony;
mod ceremony_exchanges;
mod ceremony_folders;
mod ceremony_mistakes;
mod contents;
mod contributing;
mod file_names;
mod manual;
mod moving;
mod options;
mod planted_points;
mod prepared;
mod proof_files;
mod rapidsnark;
mod released;
mod replacing;
mod snarkjs;
mod stand_ins;
mod typed;

use crate::circuits::age_check;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{said_with, zkpnet};

/// A folder in which commands run, and one for what they remember of their user.
struct Folder(tempfile::TempDir, tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap())
    }

    /// With the files of `age_check`. Those that commands read have snarkjs' default names.
    fn with_circuit(curve: &str) -> Self {
        let folder = Self::new();
        for (from, to) in [
            ("own.wasm", "circuit.wasm"),
            ("circuit.zkey", "circuit_final.zkey"),
            ("circuit.r1cs", "circuit.r1cs"),
            ("input.json", "input.json"),
            ("bad_input.json", "bad_input.json"),
            ("circuit.wtns", "good.wtns"),
            ("bad.wtns", "bad.wtns"),
            ("verification_key.json", "verification_key.json"),
        ] {
            folder.copy(&age_check(curve, from), to);
        }
        folder
    }

    /// With the files that people typed.
    fn with_typed_files() -> Self {
        let folder = Self::new();
        for entry in std::fs::read_dir(typed_file("")).unwrap() {
            let path = entry.unwrap().path();
            if path.is_file() {
                folder.copy(&path, path.file_name().unwrap().to_str().unwrap());
            }
        }
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn copy(&self, from: &Path, name: &str) {
        std::fs::copy(from, self.path(name)).unwrap();
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path(name), content).unwrap();
    }

    fn text(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    fn json(&self, name: &str) -> Value {
        json_in(&self.path(name))
    }

    /// `zkpnet` with the words of this line.
    fn command(&self, line: &str) -> Command {
        let mut command = zkpnet();
        command.args(line.split(' ')).current_dir(self.0.path());
        command.env("XDG_CONFIG_HOME", self.1.path());
        command
    }

    fn run(&self, line: &str) -> Output {
        self.command(line).bounded_output().unwrap()
    }

    /// Checks the exit code, and returns what the command printed.
    #[track_caller]
    fn ends(&self, code: i32, line: &str) -> String {
        said_with(code, &self.run(line))
    }

    /// Checks the exit code, and that the command printed `expected`.
    #[track_caller]
    fn says(&self, code: i32, line: &str, expected: &str) {
        let said = self.ends(code, line);
        assert!(said.contains(expected), "{line}: {said}");
    }
}

fn typed_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/typed").join(name)
}

fn json_in(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}
