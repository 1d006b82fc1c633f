//! What `circuit add` says about the files that it is given, and about those that it drops.

use super::as_shipped::{add_files, fixture};
use super::origins::{says, word};
use super::*;
use std::fs;

#[test]
#[ignore = "is slow"]
fn a_replacement_names_what_it_drops_and_succeeds() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let replace = |name: &str, files: &str, dropped: &[&str]| {
        let files = files.replace("AGE", "../circom/bn128/age_check");
        let said = says(client, 0, &format!("circuit add --replace --name {name} {files}"), &[]);
        let losses = said
            .lines()
            .filter_map(|line| line.split_once("has dropped the ")?.1.split(':').next());
        assert_eq!(losses.collect::<Vec<_>>(), dropped, "{said}");
        said
    };
    let all = "AGE/circuit.zkey AGE/circuit.r1cs AGE/circuit.sym AGE/own.wasm";
    assert!(replace("age", all, &[]).contains("nothing to replace, so age is a new circuit"));
    assert!(!replace("age", all, &[]).contains("nothing to replace"));
    replace("age", "AGE/circuit.zkey", &[".wasm", ".r1cs", ".sym"]);
    replace("age", all, &[]);

    let ceremony = "square.r1cs honest.zkey square.ptau";
    replace("square", ceremony, &[]);
    says(client, 0, "circuit prepare square --wait", &[]);
    replace("square", ceremony, &[]);
    replace("square", "square.r1cs erased.zkey", &["origin `ceremony`", "prepared points"]);
    replace("square", "sum.r1cs --dev-key", &[".zkey"]);
}

#[test]
fn a_file_without_its_extension_is_known_by_its_first_bytes() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    let renamed = |file: PathBuf| {
        let copy = folder.path().join(file.file_name().unwrap()).with_added_extension("bin");
        fs::copy(file, &copy).unwrap();
        copy
    };
    let age = ["circuit.zkey", "circuit.sym", "own.wasm", "circuit.r1cs"];
    succeeded(&mut add_files(client, "age", &age.map(|name| renamed(age_check("bn128", name)))));
    let shown = client.get("/api/v1/circuits/age").unwrap().body;
    assert_eq!(shown["files"], json!(["r1cs", "wasm", "sym", "zkey"]));
    let square = ["square.ptau", "honest.zkey", "square.r1cs"]
        .map(|name| renamed(fixture("trust").join(name)));
    assert!(succeeded(&mut add_files(client, "square", &square)).contains("key origin ceremony"));

    for (content, kind) in [("{}", "extra is JSON"), ("\u{1}\u{2}", "extra is of an unknown kind")]
    {
        let extra = folder.path().join("extra");
        fs::write(&extra, content).unwrap();
        let line = format!("circuit add square.r1cs honest.zkey {}", word(&extra));
        says(client, 2, &line, &[kind, "--zkey and --ptau"]);
    }
    says(client, 2, "circuit add square.r1cs none", &["cannot read none"]);
}

#[test]
fn damage_in_the_powers_of_tau_is_not_blamed_on_the_key() {
    let [mut ptau, r1cs, zkey] = ["trust/square.ptau", "trust/square.r1cs", "trust/honest.zkey"]
        .map(|name| fs::read(fixture(name)).unwrap());
    // This is in the third power of tau.
    ptau[80 + 2 * 64] ^= 1;
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let mut body = json!({"name": "refused"});
    for (field, bytes) in [("ptau", ptau), ("r1cs", r1cs), ("zkey", zkey)] {
        body[field] = super::adding::upload(&node.client, &bytes).into();
    }
    let response = node.client.post("/api/v1/circuits", &[], &body).unwrap();
    assert_eq!(response.body["field"], "ptau", "{}", response.text);
}
