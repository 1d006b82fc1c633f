//! Whole ceremonies: beside snarkjs, and in turns with it.

use super::{Folder, json_in};
use crate::circuits::{CURVES, DevNode, command, prove, task};
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_test_support::{Client, succeeded, zkpnet};

pub(super) fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/ceremony").join(name)
}

#[derive(Clone, Copy)]
pub(super) enum Tool {
    Zkpnet,
    Snarkjs,
}

impl Tool {
    /// Runs a command that must succeed. Returns its output.
    fn run(self, folder: &Folder, line: &str) -> String {
        let mut command = match self {
            Self::Zkpnet => zkpnet(),
            Self::Snarkjs => Command::new("snarkjs"),
        };
        succeeded(command.args(line.split(' ')).current_dir(folder.path("")))
    }
}

/// The hashes in the output of either tool.
fn hashes_in(output: &str) -> Vec<String> {
    let lines = output.lines().filter_map(|line| line.strip_prefix("\t\t"));
    let lines: Vec<String> =
        lines.map(|line| line.replace(' ', "").chars().take(32).collect()).collect();
    lines.chunks(4).map(<[String]>::concat).collect()
}

/// Runs the steps that snarkjs ran for the fixture, as far as `is_chosen` accepts their commands.
fn repeats_the_recorded_steps(is_chosen: fn(&str) -> bool, run: impl Fn(&Folder, &str) -> String) {
    let steps = json_in(&fixture("steps.json"));
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        folder.copy(&fixture(&format!("{curve}.r1cs")), "small.r1cs");
        for step in steps[curve].as_array().unwrap() {
            let text = |field: &str| step[field].as_str().unwrap();
            if !is_chosen(text("command")) {
                continue;
            }
            let printed = hashes_in(&run(&folder, text("command")));
            let written = std::fs::read(folder.path(text("file"))).unwrap();
            assert_eq!(hex::encode(Sha256::digest(written)), text("sha256"), "{curve}: {step}");
            let expected: Vec<String> = serde_json::from_value(step["hashes"].clone()).unwrap();
            assert!(printed.ends_with(&expected), "{curve}: {step} printed {printed:?}");
        }
    }
}

/// Only beacons make a contribution deterministic.
fn with_beacons(folder: &Folder, line: &str) -> String {
    succeeded(folder.command(line).env("ZKPNET_ALLOW_TEST_KEY", "1"))
}

#[test]
#[ignore = "is slow"]
fn deterministic_steps_write_the_files_and_print_the_hashes_of_snarkjs() {
    repeats_the_recorded_steps(|line| !line.contains("large"), with_beacons);
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn deterministic_steps_on_large_files_agree_with_those_of_snarkjs() {
    repeats_the_recorded_steps(|line| line.contains("large"), with_beacons);
}

#[test]
#[ignore = "needs snarkjs on the PATH"]
fn the_recorded_steps_are_repeated_with_snarkjs() {
    repeats_the_recorded_steps(|_| true, |folder, line| Tool::Snarkjs.run(folder, line));
}

pub(super) fn node_that_requires_a_ceremony(data: &Path) -> DevNode {
    DevNode::start(data, &[("ZKPNET_KEYS__REQUIRE", "ceremony")])
}

/// Proves a task, and verifies the proof with the folder's `verification_key.json`.
pub(super) fn proves_for_the_exported_key(
    client: &Client,
    folder: &Folder,
    name: &str,
    tool: Tool,
) {
    assert_eq!(
        client.get(&format!("/api/v1/circuits/{name}")).unwrap().body["key_origin"],
        "ceremony"
    );
    let proved = task(&prove(client, name, &folder.path("input.json")));
    folder.write("proof.json", proved["snarkjs"]["proof"].to_string());
    folder.write("public.json", proved["snarkjs"]["publicSignals"].to_string());
    let said = tool.run(folder, "groth16 verify verification_key.json public.json proof.json");
    assert!(said.contains("OK!"), "{said}");
}

/// Three contributions to one phase, from `0.KIND` to `3.KIND`. Returns their hashes.
fn contribute_in_turns(
    folder: &Folder,
    tools: [Tool; 2],
    command: &str,
    kind: &str,
) -> Vec<String> {
    let contribute = |(turn, tool): (usize, Tool)| {
        let mut line =
            format!("{command} contribute {turn}.{kind} {}.{kind} -n=p{turn} -e=a", turn + 1);
        if matches!((tool, kind), (Tool::Zkpnet, "zkey")) {
            line += " --r1cs circuit.r1cs --ptau pot.ptau";
        }
        hashes_in(&tool.run(folder, &line))
    };
    tools.into_iter().cycle().take(3).enumerate().flat_map(contribute).collect()
}

#[test]
#[ignore = "needs snarkjs on the PATH"]
fn a_ceremony_in_turns_verifies_in_both_tools_and_its_key_proves_with_snarkjs() {
    let data = tempfile::tempdir().unwrap();
    let node = node_that_requires_a_ceremony(data.path());
    let orders = [[Tool::Zkpnet, Tool::Snarkjs], [Tool::Snarkjs, Tool::Zkpnet]];
    for ((curve, _), (number, tools)) in
        CURVES.iter().flat_map(|curve| (0..).zip(orders).map(move |order| (curve, order)))
    {
        let folder = Folder::with_circuit(curve);
        let both_show = |line: &str, verdict: &str, hashes: &[String]| {
            for said in tools.map(|tool| tool.run(&folder, line)) {
                let shown = hashes_in(&said);
                assert!(said.contains(verdict) && hashes.len() == 6, "{said}");
                assert!(hashes.iter().all(|hash| shown.contains(hash)), "{hashes:?}: {said}");
            }
        };
        tools[1].run(&folder, &format!("powersoftau new {curve} 9 0.ptau"));
        let hashes = contribute_in_turns(&folder, tools, "powersoftau", "ptau");
        tools[1].run(&folder, "powersoftau prepare phase2 3.ptau pot.ptau");
        both_show("powersoftau verify pot.ptau", "Powers of Tau Ok!", &hashes);
        tools[1].run(&folder, "groth16 setup circuit.r1cs pot.ptau 0.zkey");
        let hashes = contribute_in_turns(&folder, tools, "zkey", "zkey");
        both_show("zkey verify circuit.r1cs pot.ptau 3.zkey", "ZKey Ok!", &hashes);

        let name = format!("{curve}-{number}");
        let mut add = command(&node.client, &["circuit", "add", "--name", &name]);
        let files = ["circuit.r1cs", "circuit.wasm", "3.zkey", "pot.ptau"];
        succeeded(add.args(files.map(|file| folder.path(file))));
        folder.ends(0, "zkey export verificationkey 3.zkey verification_key.json");
        proves_for_the_exported_key(&node.client, &folder, &name, Tool::Snarkjs);
    }
}
