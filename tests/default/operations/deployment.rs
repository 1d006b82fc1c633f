//! Hosts that are installed from bundles. Each is a folder (`--root`), and has a loopback address
//! of its own.

use crate::operations::support::process::Process;
use crate::operations::support::{NO_PRELOAD, said_with, zkpnet};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_test_support::Bounded as _;

/// The operator's machine and the hosts. `H1` in a command is the address of host 1.
pub(crate) struct Deployment {
    folder: tempfile::TempDir,
    network: String,
}

impl Deployment {
    pub(crate) fn new() -> Self {
        let [a, b, ..] = *uuid::Uuid::new_v4().as_bytes();
        Self { folder: tempfile::tempdir().unwrap(), network: format!("127.{}.{b}.", a | 0x80) }
    }

    /// Three coordinators, and a host with a worker and a gateway.
    pub(crate) fn planned() -> Self {
        let deployment = Self::new();
        deployment.run(0, PLAN);
        deployment
    }

    pub(crate) fn expand(&self, text: &str) -> String {
        (1..=9).fold(text.to_owned(), |text, host| {
            text.replace(&format!("H{host}"), &format!("{}{host}", self.network))
        })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(self.expand(name))
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = zkpnet();
        command.args(self.expand(line).split_whitespace()).current_dir(self.folder.path());
        command.env("XDG_CONFIG_HOME", self.path("home")).env("NO_PROXY", "*").env("no_proxy", "*");
        command
    }

    pub(crate) fn run(&self, code: i32, line: &str) -> String {
        said_with(code, &self.command(line).bounded_output().unwrap())
    }

    pub(crate) fn install(&self, host: &str) -> String {
        self.run(0, &format!("install cluster/{host}.bundle --root {host}"))
    }

    /// Starts a node as its unit would. It listens at its host's address alone.
    pub(crate) fn start(&self, host: &str, role: &str) -> Process {
        let mut command = self.command(&format!("{role} --config {host}/etc/zkp/{role}.yaml"));
        let ports: &[&str] =
            if role == "coordinator" { &["HTTP", "RAFT", "GRPC"] } else { &["HTTP"] };
        for port in ports {
            command.env(format!("ZKPNET_{port}__HOST"), self.expand(host));
        }
        Process::start(command.envs([NO_PRELOAD]), &self.path(&format!("{host}-{role}.log")))
    }

    /// Waits for the cluster, and adds the circuit `first`. Its inputs are in `input.json`.
    pub(crate) fn add_first_circuit(&self) {
        self.run(0, "context use cluster");
        self.run(0, "cluster wait --healthy --stable-for 1s --timeout 3m");
        let circuit =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom/bn128/age_check");
        for name in ["circuit.zkey", "own.wasm", "input.json"] {
            fs::copy(circuit.join(name), self.path(name)).unwrap();
        }
        self.run(0, "circuit add --name first --zkey circuit.zkey --wasm own.wasm");
    }

    /// All files below a folder, with their contents.
    pub(crate) fn files(&self, folder: &str) -> BTreeMap<String, String> {
        let top = self.path(folder);
        let mut found = BTreeMap::new();
        let mut open = vec![top.clone()];
        while let Some(path) = open.pop() {
            if path.is_dir() {
                open.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
            } else {
                let name = path.strip_prefix(&top).unwrap().display().to_string();
                found.insert(name, fs::read_to_string(&path).unwrap());
            }
        }
        found
    }
}

pub(crate) const PLAN: &str = "cluster init --coordinator H1 --coordinator H2 --coordinator H3 \
                               --worker H4 --gateway H4 --out cluster";
