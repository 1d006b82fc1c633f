//! A file name in the wrong place destroys nothing, and a strange one is printed as text.

use super::Folder;
use super::ceremony_mistakes::files_in;
use std::fs::File;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::symlink;
use zkpnet_test_support::{DevNode, said, said_with};

#[test]
fn an_output_replaces_no_input_and_no_other_output() {
    let folder = Folder::with_circuit("bn128");
    std::fs::hard_link(folder.path("input.json"), folder.path("hard")).unwrap();
    folder.write("a.circom", "// A circuit.");
    folder.write("graph.bin", "wtns.graph.001");
    let before = files_in(&folder);
    // The work would fail for the missing files, so these refusals come before it.
    let prove = "g16f input.json none.wasm none.zkey new.json";
    for (command, output, cause) in [
        (prove, "./input.json", "it is the input input.json"),
        (prove, "hard", "it is the input input.json"),
        (prove, "input.json/", "it is a folder"),
        (prove, "./new.json", "a file each"),
        (prove, "circuit.wasm", "is a .wasm file"),
        ("g16p none.zkey good.wtns", "good.wtns", "is a .wtns file"),
        ("wd none.wasm input.json", "graph.bin", "is a .graph file"),
        ("wej good.wtns", "good.wtns", "is a .wtns file"),
        ("rej circuit.r1cs", "circuit.r1cs", "is a .r1cs file"),
        ("zkev none.zkey", "circuit.r1cs", "is a .r1cs file"),
        ("zkesv none.zkey", "a.circom", "is a .circom file"),
    ] {
        folder.says(1, &format!("{command} {output}"), cause);
    }
    let mut redirected = folder.command("wc circuit.wasm - input.json");
    let input = File::open(folder.path("input.json")).unwrap();
    assert!(said_with(1, &redirected.output_from(input).unwrap()).contains("it is the input -"));
    assert!(files_in(&folder) == before);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: symbolic links")]
fn a_symbolic_link_hides_no_input_and_no_other_output() {
    let folder = Folder::with_circuit("bn128");
    let other = Folder::new();
    symlink("input.json", folder.path("soft"));
    symlink(folder.path(""), other.path("link"));
    let before = files_in(&folder);
    let prove = "g16f input.json none.wasm none.zkey new.json";
    folder.says(1, &format!("{prove} soft"), "it is the input input.json");
    folder.says(1, &format!("{prove} {}", other.path("link/new.json").display()), "a file each");
    folder.says(1, "wc none.wasm soft input.json", "it is the input soft");
    assert!(files_in(&folder) == before);
}

#[test]
fn a_script_runs_again_over_its_outputs() {
    let folder = Folder::with_circuit("bn128");
    for line in ["wc", "wej", "rej", "g16p", "zkev", "zkesv"].repeat(2) {
        folder.ends(0, line);
    }
    folder.says(0, "g16v circuit_vk.json", "OK!");
}

#[test]
fn a_download_replaces_only_a_file_of_its_kind_and_only_with_force() {
    let folder = Folder::with_circuit("bn128");
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    let export = format!("circuit export range --server {}", node.client.address());
    folder.ends(0, &export);
    folder.ends(0, &export);
    let names = folder.text("range.sym");
    std::fs::remove_file(folder.path("range.r1cs")).unwrap();
    folder.write("range.sym", "the user's own");
    folder.says(2, &export, "range.sym: it exists, and has other contents; --force overwrites it");
    assert!(folder.text("range.sym") == "the user's own" && !folder.path("range.r1cs").exists());
    let export = format!("{export} --force");
    folder.ends(0, &export);
    assert_eq!(folder.text("range.sym"), names);
    let server = node.client.address();
    assert_eq!(
        folder.ends(0, &format!("complete -- task prove --server {server} ran")),
        "range\t\n"
    );
    folder.copy(&folder.path("circuit_final.zkey"), "range.r1cs");
    folder.says(2, &export, "it exists, and is a .zkey file");
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: control characters in file names")]
fn control_characters_in_names_are_escaped() {
    const NAME: &str = "a\u{1b}[2J\u{7}\r\n\t\u{9b}\u{202e}z";
    const SHOWN: &str = r"a\u001b[2J\u0007\u000d\u000a\u0009\u009b\u202ez";
    let folder = Folder::new();
    folder.copy(&super::ceremony::fixture("bn128.zkey"), "key.zkey");
    let is_text =
        |said: &str| said.chars().all(|character| matches!(character, ' '..='~' | '\n' | '\t'));
    for line in [
        "groth16 fullprove NAME",
        "zkey prepare key.zkey NAME.zkey",
        "zkey contribute NAME.zkey new.zkey",
        "proof verify NAME b c",
        "merkle root NAME",
        "cluster backup verify NAME",
        "config check --config=NAME",
        "tls token --out NAME.token",
    ] {
        let said = said(&folder.run(&line.replace("NAME", NAME)));
        assert!(is_text(&said) && said.contains(SHOWN), "{line}: {said:?}");
    }
    for (code, line) in [(99, "r1cs info a"), (2, "merkle root a")] {
        let mut command = folder.command(line);
        let said = said_with(
            code,
            &command.arg(NAME).env("CLICOLOR_FORCE", "1").bounded_output().unwrap(),
        );
        assert!(is_text(&said) && said.contains("unexpected argument"), "{said:?}");
    }
}

#[test]
fn swapped_files_of_a_verifier_are_named() {
    let folder = Folder::with_circuit("bn128");
    folder.ends(0, "g16f");
    folder.ends(0, "zkev circuit_final.zkey key.json");
    for (files, found) in [
        ("key.json proof.json public.json", "is a proof"),
        ("key.json public.json key.json", "is a verification key"),
        ("proof.json public.json key.json", "is a proof"),
        ("public.json key.json proof.json", "is a list of public signals"),
    ] {
        for command in ["groth16 verify", "proof verify"] {
            let output = folder.run(&format!("{command} {files}"));
            let said = said(&output);
            let is_named = said.contains(&format!("{found}: the arguments are swapped"));
            assert!(is_named && !output.status.success(), "{command} {files}: {said}");
        }
    }
    folder.says(1, "zkesc proof.json public.json", "the arguments are swapped");
}

#[test]
fn the_errors_for_an_unquoted_number_and_for_a_generator_that_needs_a_compiler_name_the_cause() {
    let folder = Folder::with_circuit("bn128");
    let mut forbidden = folder.command("wc");
    let output = forbidden.env("ZKPNET_NO_COMPILE", "1").bounded_output().unwrap();
    assert!(said_with(1, &output).contains("compiling is turned off"));
    let inputs = format!(
        r#"{{"birth": [2004, 2, 29], "today": 1, "years": 1, "salt": {}}}"#,
        "9".repeat(78)
    );
    folder.write("input.json", inputs);
    for command in ["wc", "g16f"] {
        folder.says(1, command, "or put the number in quotes");
    }
}
