//! Proves with a generator that circom made, rewritten and unchanged.

use crate::circuits::{DevNode, command, prove, succeeded, task};
use std::fs;
use std::path::{Path, PathBuf};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{said_with, zkpnet};

const REWRITE: &str = "ZKPNET_WITNESS__REWRITE";

fn published(name: &str) -> PathBuf {
    Path::new(&std::env::var_os("CIRCOM_MODULES").unwrap()).join(name)
}

/// How many compiled generators in a cache are rewritten, and how many are not.
fn forms(cache: &Path) -> (usize, usize) {
    let files = fs::read_dir(cache).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter(|path| !path.ends_with(".gitignore"));
    let entries =
        files.filter(|path| !path.ends_with("secret")).map(|path| fs::read(path).unwrap());
    let (rewritten, others): (Vec<_>, Vec<_>) =
        entries.partition(|entry| String::from_utf8_lossy(entry).contains("zkpnet:rewritten"));
    (rewritten.len(), others.len())
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn commands_give_the_published_witness_and_a_proof_in_both_forms() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    for name in ["circuit2.wasm", "mycircuit.wasm", "test.zkey", "verification_key.json"] {
        fs::copy(published(name), path(name)).unwrap();
    }
    fs::write(path("input.json"), r#"{"a": 3, "b": 11}"#).unwrap();
    let run = |code, rewrite: &str, line: &str| {
        let mut command = zkpnet();
        command.env_remove("ZKPNET_NO_CACHE").env("XDG_CACHE_HOME", folder.path());
        command.env(REWRITE, rewrite).env("ZKPNET_ALLOW_TEST_KEY", "1").current_dir(&folder);
        said_with(code, &command.args(line.split(' ')).bounded_output().unwrap())
    };
    // Such small circuits are interpreted, unless they must run unchanged.
    for (rewrite, cached) in [("true", (0, 0)), ("false", (0, 2))] {
        run(0, rewrite, "wtns calculate circuit2.wasm");
        assert!(
            fs::read(path("witness.wtns")).unwrap() == fs::read(published("witness.wtns")).unwrap()
        );
        run(0, rewrite, "groth16 fullprove input.json mycircuit.wasm test.zkey");
        run(0, rewrite, "groth16 verify");
        assert!(fs::read_to_string(path("public.json")).unwrap().contains("\"33\""));
        assert_eq!(forms(&path("zkpnet")), cached);
    }
    let said = run(1, "off", "wtns calculate circuit2.wasm");
    assert!(said.contains(&format!("{REWRITE}: expected true or false")), "{said}");
}

#[test]
#[ignore = "needs the generators that scripts/install-tools.sh downloads"]
fn the_service_proves_in_the_form_that_its_file_chooses() {
    for (rewrite, first, later) in [(true, (0, 0), (1, 0)), (false, (0, 1), (0, 1))] {
        let data = tempfile::tempdir().unwrap();
        let files = tempfile::tempdir().unwrap();
        let [config, inputs] = ["node.yaml", "input.json"].map(|name| files.path().join(name));
        fs::write(&config, format!("witness:\n  rewrite: {rewrite}\n")).unwrap();
        fs::write(&inputs, r#"{"a": 3, "b": 11}"#).unwrap();
        let node = DevNode::start(data.path(), &[("ZKPNET_CONFIG", config.to_str().unwrap())]);
        let mut add = command(&node.client, &["circuit", "add", "--name", "product"]);
        succeeded(
            add.arg(published("circuit2.r1cs")).arg("--wasm").arg(published("circuit2.wasm")),
        );
        let forms_after = |tasks| {
            for _ in 0..tasks {
                let task = task(&prove(&node.client, "product", &inputs));
                assert!(task.to_string().contains(r#"["33"]"#), "{task}");
            }
            forms(&data.path().join("generator-cache"))
        };
        // The first 16 witnesses are interpreted, unless they must run unchanged.
        assert_eq!([forms_after(1), forms_after(16)], [first, later]);
    }
}
