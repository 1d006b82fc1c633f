//! Runs the commands of the manual as they are written. They make every file that they need.

use super::Folder;
use super::ceremony::{Tool, node_that_requires_a_ceremony, proves_for_the_exported_key};
use super::stand_ins::{CIRCOM, Circuit};
use crate::circuits::{CURVES, DevNode, age_check, prove};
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
cargo() { test "$1 $2 $3" = "run -q --" && shift 3 && zkpnet "$@"; }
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
    succeeded(shell.env("ZKPNET_SERVER", node.client.address()))
}

/// The pages tell in words to write `prime` in place of `bls12381`. `circom` is a shell function,
/// or empty.
fn prove_factors_and_run_a_ceremony(folder: &Folder, (prime, curve): (&str, &str), circom: &str) {
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let follow = |page, headings: &[&str]| {
        let script: String = headings.iter().flat_map(|heading| blocks(page, heading)).collect();
        let script = script.replace("bls12381", prime).replace("~/zkpnet-factors", ".");
        run(&node, &folder.path(""), &[circom, &script])
    };
    let said = follow(QUICK_START, &["Write a circuit", "Prove it"]);
    assert!(said.contains(&format!("factors:latest  {curve}")), "{said}");
    assert!(said.ends_with("OK!\n"), "{said}");
    assert_eq!(folder.json("proof/public.json"), json!(["33"]));

    let said = follow(CEREMONY, &["Get a", "Make the", "Verify both", "Several", "Add the"]);
    assert!(said.contains("round #1 Ann"), "{said}");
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
    let home = Folder::new();
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    let said = run(&node, checkout, &blocks(README, "A first proof"));
    let task: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
    let [commitment, today, years] =
        [0, 1, 2].map(|position| &task["snarkjs"]["publicSignals"][position]);
    let shown = format!("[{}…\", {today}, {years}]", &commitment.to_string()[..11]);
    assert!(task["status"] == "completed" && README.contains(&shown), "{shown}: {task}");

    // The page copies the example to the home folder.
    let set_home = format!("export HOME='{}'\n", home.path("").display());
    let [first, service] =
        ["Make a first proof", "Get a proof from"].map(|heading| blocks(QUICK_START, heading));
    let said = run(&node, checkout, &[&set_home, &first.concat()]);
    assert!(said.contains("OK!") && QUICK_START.contains(said.trim()), "{said}");
    let said = run(&node, &home.path("zkpnet-example"), &service);
    let (added, proved) = said.split_once("task_id").unwrap();
    assert!(QUICK_START.contains(added) && proved.ends_with("OK!\n"), "{said}");
    let example = |name: &str| home.json(&format!("zkpnet-example/{name}"));
    assert_eq!(example("exported/public.json"), example("public.json"));
    assert_ne!(example("exported/proof.json"), example("proof.json"));
}

/// With a proof in the folder, `groth16 verify` would print `OK!` after a failure too.
#[test]
fn the_example_is_the_fixture_without_a_proof() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/examples/age-check");
    let files: Vec<_> = example.read_dir().unwrap().map(|file| file.unwrap()).collect();
    assert_eq!(files.len(), 7);
    for file in files {
        let name = file.file_name().into_string().unwrap();
        assert!(!["proof.json", "public.json"].contains(&name.as_str()), "{name}");
        let [own, fixture] = [file.path(), age_check("bls12381", &name)].map(std::fs::read);
        assert!(own.unwrap() == fixture.unwrap(), "{name} differs from the fixture");
    }
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn the_ceremonies_for_built_in_circuits_lead_to_the_origin_ceremony() {
    let folder = Folder::new();
    let data = tempfile::tempdir().unwrap();
    let node = node_that_requires_a_ceremony(data.path());
    let here = folder.path("");
    let inputs = json!({"min": 18, "max": 150, "message": 1, "value": 34, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
    folder.write("input.json", inputs.to_string());
    let refusal = said_with(1, &prove(&node.client, "range", &folder.path("input.json")));
    assert!(refusal.contains("409"), "{refusal}");

    run(&node, &here, &blocks(CEREMONY, "Built-in circuits"));
    folder.ends(0, "zkey export verificationkey range.zkey verification_key.json");
    proves_for_the_exported_key(&node.client, &folder, "range", Tool::Zkpnet);
    let leaf = json!({"leaf_halves": [0, 4660], "index": 0, "depth": 0, "path": [0, 0, 0, 0]});
    folder.write("input.json", leaf.to_string());
    folder.ends(0, "zkey export verificationkey tree.zkey verification_key.json");
    proves_for_the_exported_key(&node.client, &folder, "tree", Tool::Zkpnet);
}
