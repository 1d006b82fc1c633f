//! Runs the commands of the manual as they are written. They make every file that they need.

use super::Folder;
use super::ceremony::{Tool, node_that_requires_a_ceremony, proves_for_the_exported_key};
use super::stand_ins::{CIRCOM, Circuit};
use crate::circuits::{CURVES, DevNode, command, prove};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::{said_with, succeeded, without_settings, zkpnet};

const QUICK_START: &str = include_str!("../../../../docs/quickstart.md");
const README: &str = include_str!("../../../../README.md");
const CEREMONY: &str = include_str!("../../../../docs/ceremony.md");

/// The tests' program is not installed, and their nodes do not have port 8080.
const PROGRAMS: &str = r#"
zkpnet() { "$PROGRAM" "$@"; }
curl() { command curl --noproxy '*' --connect-to "localhost:8080:$ZKPNET_SERVER" "$@"; }
"#;

/// The `sh` blocks under this heading, up to the next one.
fn blocks<'a>(page: &'a str, heading: &str) -> Vec<&'a str> {
    let section = page.split("\n## ").find(|section| section.starts_with(heading));
    all_blocks(section.unwrap_or_else(|| panic!("the page has no section {heading}")))
}

pub(super) fn all_blocks(text: &str) -> Vec<&str> {
    text.split("```sh\n").skip(1).map(|block| block.split_once("```").unwrap().0).collect()
}

/// Runs commands that must all succeed. Returns their output.
pub(super) fn run(node: &DevNode, folder: &Path, blocks: &[&str]) -> String {
    assert!(!blocks.is_empty());
    let script = format!("{PROGRAMS}{}", blocks.concat());
    let mut shell = Command::new("sh");
    without_settings(&mut shell);
    shell.args(["-euc", &script]).current_dir(folder);
    shell.env("PROGRAM", zkpnet().get_program());
    let home = tempfile::tempdir().unwrap();
    shell.env("XDG_CONFIG_HOME", home.path()).env("XDG_CACHE_HOME", home.path());
    shell.envs([("FIRST_BLOCK", "0x00c0ffee"), ("SECOND_BLOCK", "0x00decade")]);
    succeeded(shell.env("ZKPNET_SERVER", node.client.address()))
}

/// The pages tell in words to write `prime` in place of `bls12381`. `circom` is a shell function,
/// or empty.
fn prove_factors_and_run_a_ceremony(folder: &Folder, (prime, curve): (&str, &str), circom: &str) {
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let follow = |page, headings: &[&str]| {
        let script: String = headings.iter().flat_map(|heading| blocks(page, heading)).collect();
        run(&node, &folder.path(""), &[circom, &script.replace("bls12381", prime)])
    };
    let said = follow(QUICK_START, &["Write a circuit", "Prove it"]);
    assert!(said.contains(&format!("factors:latest  {curve}")), "{said}");
    let response: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
    for task in [folder.json("task.json"), response] {
        assert_eq!(task["snarkjs"]["publicSignals"], json!(["33"]), "{task}");
    }

    let said = follow(CEREMONY, &["Get a", "Make the", "Verify both", "Add the"]);
    assert!(said.contains("Powers of Tau Ok!") && said.contains("contribution #2 Ben"), "{said}");
    proves_for_the_exported_key(&node.client, folder, "factors", Tool::Zkpnet);
    assert_eq!(folder.json("proof.json")["curve"], prime);
    folder.write("wrong.json", r#"{"a": 3, "b": 12, "product": 33}"#);
    said_with(1, &prove(&node.client, "factors", &folder.path("wrong.json")));
}

#[test]
#[ignore = "needs circom and curl"]
fn the_quick_start_leads_from_source_to_a_proof_and_on_to_a_ceremony_with_circom() {
    for curve in CURVES {
        prove_factors_and_run_a_ceremony(&Folder::new(), curve, "");
    }
}

#[test]
#[ignore = "needs curl"]
fn the_quick_start_leads_from_a_compiled_circuit_to_a_ceremony_on_both_curves() {
    for (prime, curve) in CURVES {
        let folder = Folder::new();
        let inputs = ["product", "a", "b"].map(|name| (name, &[][..], None));
        let (mut factors, [product, a, b]) = Circuit::new(&inputs, 1);
        factors.require_product(a, b, product);
        factors.write(&[], &folder, "factors", prime);
        prove_factors_and_run_a_ceremony(&folder, (prime, curve), CIRCOM);
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: sh")]
fn the_readme_and_the_quick_start_lead_in_sequence_to_the_files_of_a_proof() {
    let (home, data) = (Folder::new(), tempfile::tempdir().unwrap());
    let node = DevNode::start(data.path(), &[]);
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    // The pages copy the example to the home folder.
    let set_home = format!("export HOME='{}'\n", home.path("").display());
    let in_checkout = |page: &str, headings: &[&str]| {
        let mut all = vec![set_home.as_str()];
        all.extend(headings.iter().flat_map(|heading| blocks(page, heading)));
        // The test has its own binary, and its own service.
        all.retain(|block| !block.starts_with("cargo install") && !block.starts_with("zkpnet dev"));
        run(&node, checkout, &all)
    };
    let exported = || {
        let [proof, public] = ["proof", "public"].map(|name| format!("exported/{name}.json"));
        let example = |name: &str| home.json(&format!("zkpnet-example/{name}"));
        assert_eq!(example(&public), example("public.json"));
        example(&proof)
    };
    assert!(in_checkout(README, &["A first proof"]).ends_with("OK!\n"));
    let first = exported();

    let said = in_checkout(QUICK_START, &["Make a first proof"]);
    assert!(said.contains("OK!") && QUICK_START.contains(said.trim()), "{said}");
    let service = ["Start the service", "Get a proof from the service"];
    let said = in_checkout(QUICK_START, &["Make a first proof", service[0], service[1]]);
    assert!(said.contains("key imported") && said.ends_with("OK!\n"), "{said}");
    assert_ne!(exported(), first);

    succeeded(&mut command(&node.client, &["circuit", "remove", "age-check"]));
    std::fs::remove_dir_all(home.path("zkpnet-example")).unwrap();
    let other_curve = QUICK_START.replace("bn128", "bls12381");
    let said = in_checkout(&other_curve, &["Make a first proof", service[1]]);
    assert!(said.contains("age-check:latest  bls12-381") && said.ends_with("OK!\n"), "{said}");
    assert_eq!(exported()["curve"], "bls12381");
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn the_ceremonies_for_built_in_circuits_lead_to_the_origin_ceremony() {
    let (folder, data) = (Folder::new(), tempfile::tempdir().unwrap());
    let (node, here) = (node_that_requires_a_ceremony(data.path()), folder.path(""));
    let inputs = json!({"min": 18, "max": 150, "message": 1, "value": 34, "blinding": 5});
    folder.write("input.json", inputs.to_string());
    let refusal = said_with(1, &prove(&node.client, "range", &folder.path("input.json")));
    assert!(refusal.contains("409"), "{refusal}");

    run(&node, &here, &blocks(CEREMONY, "Get a"));
    folder.says(0, "powersoftau verify pot.ptau", "Powers of Tau Ok!");
    run(&node, &here, &blocks(CEREMONY, "Built-in circuits"));
    folder.ends(0, "zkey export verificationkey range.zkey verification_key.json");
    proves_for_the_exported_key(&node.client, &folder, "range", Tool::Zkpnet);
    let leaf = json!({"leaf_halves": [0, 4660], "index": 0, "depth": 0, "path": [0, 0, 0, 0]});
    folder.write("input.json", leaf.to_string());
    folder.ends(0, "zkey export verificationkey tree.zkey verification_key.json");
    proves_for_the_exported_key(&node.client, &folder, "tree", Tool::Zkpnet);
}
