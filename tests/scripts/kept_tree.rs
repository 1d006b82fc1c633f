//! CI reuses a build only for the sources that it was made from.

use std::fs;
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::{said_with, succeeded};

const SCRIPT: &str = "scripts/in-kept-tree.sh";
const MANIFEST: &str = "[package]\nname = 'zkpnet-sample'\nedition = '2024'\n";

/// Makes a checkout of a program that prints `word`. Its commands share one build folder.
fn checkout(root: &Path, name: &str, word: &str) -> impl Fn(&str) -> Command + use<> {
    let (root, folder) = (root.to_owned(), root.join(name));
    for part in ["scripts", "src"] {
        fs::create_dir_all(folder.join(part)).unwrap();
    }
    fs::copy(Path::new(env!("CARGO_MANIFEST_DIR")).join(SCRIPT), folder.join(SCRIPT)).unwrap();
    fs::write(folder.join("Cargo.toml"), MANIFEST).unwrap();
    fs::write(folder.join("src/main.rs"), format!("fn main() {{ println!({word:?}); }}")).unwrap();
    move |line| {
        let mut shell = Command::new("bash");
        shell.args(["-c", &format!("{line} 2>&1")]).current_dir(&folder);
        shell.env("CARGO_TARGET_DIR", root.join("target")).env("ZKPNET_KEPT", root.join("kept"));
        shell
    }
}

#[test]
fn a_fresh_clone_is_built_only_if_the_last_build_had_other_sources() {
    let root = tempfile::tempdir().unwrap();
    let in_ci = |name: &str, word: &str| {
        let line = format!("bash {SCRIPT} cargo run --offline");
        let said = succeeded(&mut checkout(root.path(), name, word)(&line));
        assert_eq!(said.lines().last(), Some(word), "{said}");
        said.contains("Compiling")
    };
    assert!(in_ci("first", "one"));
    assert!(!in_ci("same", "one"));
    assert!(in_ci("changed", "two"));
    succeeded(&mut checkout(root.path(), "by-hand", "three")("cargo build --offline"));
    assert!(in_ci("changed-again", "two"));
    said_with(
        7,
        &checkout(root.path(), "failing", "two")(&format!("bash {SCRIPT} sh -c 'exit 7'"))
            .output()
            .unwrap(),
    );
}
