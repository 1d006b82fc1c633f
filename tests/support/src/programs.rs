//! Programs for `worker.programs`. They wrap zkpnet's offline commands, and count their runs.

use crate::succeeded;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The programs of one worker, or of several that share a folder.
pub struct Programs {
    folder: PathBuf,
    zkpnet: PathBuf,
    entries: Vec<Value>,
}

impl Programs {
    /// Both paths are absolute, and the worker must see them under the same names.
    pub fn new(folder: &Path, zkpnet: &Path) -> Self {
        fs::create_dir_all(folder).unwrap();
        Self { folder: folder.to_owned(), zkpnet: zkpnet.to_owned(), entries: Vec::new() }
    }

    /// Gives a tenant's circuit a prover program, and with a `wasm` also a witness program.
    /// `constraints` is the circuit's `.r1cs`, or its `.zkey` if it is added without one.
    pub fn bind(&mut self, tenant: &str, constraints: &Path, wasm: Option<&Path>) -> &mut Self {
        let digest = digest(constraints);
        let prover = self.wrapper("prover", &digest, "groth16 prove --allow-test-key");
        let mut entry = json!({"tenant": tenant, "digest": digest, "prover": prover});
        if let Some(wasm) = wasm {
            let copy = self.folder.join(format!("{digest}.wasm"));
            fs::copy(wasm, &copy).unwrap();
            let command = format!("wtns calculate '{}'", copy.display());
            entry["witness"] = self.wrapper("witness", &digest, &command);
        }
        self.entries.push(entry);
        self
    }

    fn wrapper(&self, step: &str, digest: &str, command: &str) -> Value {
        let path = self.folder.join(format!("{step}-{digest}"));
        let runs = self.runs_file(step);
        let runs = runs.display();
        let zkpnet = self.zkpnet.display();
        write_script(&path, &format!("echo >> '{runs}'\nexec '{zkpnet}' {command} \"$@\""));
        json!([path])
    }

    /// The value of `worker.programs`, as YAML in one line.
    pub fn yaml(&self) -> String {
        json!(self.entries).to_string()
    }

    /// Writes a configuration file that has only the programs. Returns its path.
    pub fn write_configuration(&self) -> PathBuf {
        let path = self.folder.join("worker.yaml");
        fs::write(&path, format!("worker:\n  programs: {}\n", self.yaml())).unwrap();
        path
    }

    /// How often the witness programs and the prover programs were started.
    pub fn runs(&self) -> [usize; 2] {
        ["witness", "prover"]
            .map(|step| fs::read(self.runs_file(step)).map_or(0, |content| content.len()))
    }

    fn runs_file(&self, step: &str) -> PathBuf {
        self.folder.join(format!("{step}.runs"))
    }
}

/// The SHA-256 digest of a file.
pub fn digest(file: &Path) -> String {
    hex::encode(Sha256::digest(fs::read(file).unwrap()))
}

/// Writes an executable shell script.
pub fn write_script(path: &Path, commands: &str) {
    write_program(
        path,
        &format!(
            "#!/bin/sh
{commands}
"
        ),
    );
}

/// Writes an executable file. Another process makes it: a program cannot start while a child of
/// another thread has inherited it, open for writing.
pub fn write_program(path: &Path, text: &str) {
    let write = r#"printf %s "$1" > "$0" && chmod 755 "$0""#;
    succeeded(Command::new("sh").args(["-c", write]).arg(path).arg(text));
}
