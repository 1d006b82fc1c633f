//! What the commands with snarkjs' names do to a file that is already in an output's place.

use super::Folder;
use super::ceremony::fixture;
use super::ceremony_mistakes::{files_in, with_powers};
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::{link_program, mode, set_mode};
use zkpnet_test_support::{repository, said_with, succeeded};

#[test]
fn an_output_replaces_no_file_of_another_kind() {
    let folder = Folder::with_circuit("bn128");
    folder.ends(0, "g16p circuit_final.zkey good.wtns");
    folder.ends(0, "tls data-key --out data.key");
    folder.write("Vote.sol", "pragma solidity ^0.8.20; contract Vote {}");
    let prover = folder.path(&format!("prover{}", std::env::consts::EXE_SUFFIX));
    link_program(Path::new(folder.command("").get_program()), &prover);
    let mut prove = Command::new(&prover);
    prove.args(["none.zkey", "good.wtns", "input.json", "public.json"]);
    let said = said_with(1, &prove.current_dir(folder.path("")).bounded_output().unwrap());
    assert!(said.contains("input.json: it exists, and is no proof"), "{said}");
    fs::remove_file(prover).unwrap();
    let before = files_in(&folder);
    // The work would fail for the missing files, so these refusals come before it.
    for (line, kind) in [
        ("g16p none.zkey good.wtns input.json", "proof"),
        ("g16p none.zkey good.wtns verification_key.json", "proof"),
        ("g16p none.zkey good.wtns public.json proof.json", "proof"),
        ("g16f input.json none.wasm none.zkey new.json proof.json", "list of public signals"),
        ("wc none.wasm input.json bad_input.json", "witness"),
        ("wej none.wtns input.json", "witness as JSON"),
        ("zkev none.zkey data.key", "verification key"),
        ("zkej none.zkey verification_key.json", "proving key as JSON"),
        ("zkesv none.zkey Vote.sol", "verifier contract"),
        ("rej none.r1cs input.json", ".r1cs file as JSON"),
        ("ptej none.ptau input.json", ".ptau file as JSON"),
    ] {
        folder.says(1, line, &format!("it exists, and is no {kind}; name another file"));
    }
    assert!(files_in(&folder) == before);
}

#[test]
fn the_exports_of_a_ceremony_replace_an_empty_file_and_their_own_output() {
    let folder = with_powers();
    folder.copy(&fixture("bn128.zkey"), "key.zkey");
    for line in ["ptej powersoftau.ptau", "zkej key.zkey", "zkesv key.zkey --interface snarkjs"] {
        folder.write("out", "");
        folder.ends(0, &format!("{line} out"));
        let first = folder.text("out");
        folder.ends(0, &format!("{line} out"));
        assert!(!first.is_empty() && folder.text("out") == first);
    }
}

#[test]
fn each_run_of_a_build_script_keeps_the_contributions_that_it_replaces() {
    let folder = with_powers();
    let bytes = |name: &str| fs::read(folder.path(name)).unwrap();
    for (kind, begin, contribute) in
        [("zkey", "g16s circuit.r1cs powersoftau.ptau", "zkc"), ("ptau", "ptn bn128 2", "ptc")]
    {
        let name = format!("a.{kind}");
        let own = format!("a.{kind}.2.bak");
        let build = format!("{contribute} 0.{kind} {name}");
        let begin = format!("{begin} 0.{kind}");
        let go_on = format!("{contribute} {name} {name}");
        for line in [&begin, &begin, &build, &go_on] {
            assert!(!folder.ends(0, line).contains(".bak"), "{line}");
        }
        folder.write(&own, "the user's own");
        let copies = ["bak", "3.bak", "4.bak"].map(|end| {
            let copy = format!("{name}.{end}");
            let deployed = bytes(&name);
            folder.says(0, &build, &format!("{copy}; the copies in that folder take 0.0 MiB"));
            (copy, deployed)
        });
        assert!(copies.iter().all(|(copy, deployed)| bytes(copy) == *deployed));
        assert_eq!(folder.text(&own), "the user's own");
        let count = files_in(&folder).len();
        succeeded(folder.command(&build).env("ZKPNET_NO_BAK", "1"));
        assert_eq!(files_in(&folder).len(), count);
    }
    // Not even `--force` destroys a contribution, but a key and its prepared form are the same.
    let deployed = bytes("a.zkey");
    folder.ends(0, "zkc 0.zkey b.zkey");
    folder.says(0, "zkey prepare b.zkey a.zkey --force", "a.zkey.5.bak");
    assert!(bytes("a.zkey.5.bak") == deployed);
    assert!(!folder.ends(0, "zkey prepare b.zkey b.zkey").contains(".bak"));
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: modes")]
fn a_write_protected_file_stays_and_another_keeps_its_mode() {
    let folder = Folder::with_circuit("bn128");
    folder.ends(0, "ptn bn128 2 a.ptau");
    for (name, mode) in
        [("a.ptau", 0o444), ("proof.json", 0o444), ("public.json", 0o600), ("witness.wtns", 0o644)]
    {
        File::options().create(true).append(true).open(folder.path(name)).unwrap();
        set_mode(folder.path(name), mode);
    }
    let before = files_in(&folder);
    for line in ["ptb a.ptau a.ptau 01 55", "g16p none.zkey"] {
        folder.says(1, line, "it is write-protected");
    }
    assert!(files_in(&folder) == before);
    set_mode(folder.path("proof.json"), 0o664);
    folder.ends(0, "wc");
    folder.ends(0, "g16p");
    let modes = ["proof.json", "public.json", "witness.wtns"].map(|name| mode(folder.path(name)));
    assert_eq!(modes, [0o664, 0o600, 0o600]);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs root"]
fn a_file_keeps_its_owner_and_a_mounted_one_gets_a_copy() {
    use std::os::unix::fs::{MetadataExt as _, chown};
    let folder = Folder::with_circuit("bn128");
    let host = Folder::new();
    folder.write("public.json", "");
    chown(folder.path("public.json"), Some(1234), Some(4321)).unwrap();
    folder.write("proof.json", "");
    let run = |script: &str| {
        let mut mounted = Command::new("unshare");
        mounted.args(["--mount", "sh", "-ec", script]).arg(folder.command("").get_program());
        zkpnet_test_support::succeeded(mounted.arg(host.path("file")).current_dir(folder.path("")));
    };
    // The second folder is like that of a container with a read-only image.
    for first in ["", r#"mount --bind -o ro . .; cd "$PWD";"#] {
        host.write("file", format!(r#"{{"pi_a": "{}"}}"#, "1".repeat(5000)));
        let public = if first.is_empty() { "public.json" } else { "/dev/null" };
        let prove = format!(r#""$0" g16p circuit_final.zkey good.wtns proof.json {public}"#);
        run(&format!(r#"{first} mount --bind "$1" proof.json; {prove}"#));
        assert_eq!(host.json("file")["protocol"], "groth16");
    }
    let public = folder.path("public.json").metadata().unwrap();
    assert!(public.len() > 0 && (public.uid(), public.gid()) == (1234, 4321));

    // Whoever makes a file in a shared folder does not get the witness.
    folder.write("witness.wtns", "");
    chown(folder.path("witness.wtns"), Some(1234), None).unwrap();
    for (folder_mode, owner) in [(0o700, 1234), (0o1777, 0)] {
        set_mode(folder.path(""), folder_mode);
        folder.ends(0, "wc");
        assert_eq!(folder.path("witness.wtns").metadata().unwrap().uid(), owner);
    }

    host.copy(&fixture("bn128.ptau"), "file");
    folder.write("a.ptau", "");
    run(r#"mount --bind "$1" a.ptau; "$0" ptn bn128 2 a.ptau"#);
    let finished = fs::read(fixture("bn128.ptau")).unwrap();
    assert!(fs::read(host.path("file")).unwrap() != finished);
    assert!(fs::read(folder.path("a.ptau.bak")).unwrap() == finished);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: /dev/stdout")]
fn the_log_leaves_standard_output_to_a_witness() {
    let folder = Folder::new();
    folder.copy(&repository().join("crates/fuzz/seeds/witness.wasm"), "circuit.wasm");
    folder.write("input.json", r#"{"today": 1, "years": 2, "birth": [3, 4, 5], "salt": 6}"#);
    let plain = folder.run("wc");
    assert!(plain.status.success() && !plain.stdout.is_empty(), "{plain:?}");
    let piped = folder.run("wc circuit.wasm input.json /dev/stdout --verbose");
    assert!(piped.stdout == fs::read(folder.path("witness.wtns")).unwrap(), "{piped:?}");
    assert!(piped.stderr.starts_with(&plain.stdout), "{piped:?}");
}
