//! How a release is made: its version, its gates, its workflows, and what the package holds.
//! `tests/compose/` installs the package, and `tests/clients/installed.rs` the clients.

use crate::root;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::{said_with, succeeded, without_settings, zkpnet};

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

#[test]
fn every_file_with_the_version_has_the_same() {
    let locked = |name: &str| format!("name = \"{name}\"\nversion = \"{VERSION}\"");
    let mut files = vec![
        ("package.json", format!("\"version\": \"{VERSION}\"")),
        ("clients/js/package.json", format!("\"version\": \"{VERSION}\"")),
        ("clients/python/pyproject.toml", format!("\nversion = \"{VERSION}\"")),
        ("config/kubernetes/kustomization.yaml", format!("newTag: \"{VERSION}\"")),
        ("benches/circom/Cargo.lock", locked("zkpnet-circom")),
        ("benches/cores/Cargo.lock", locked("zkpnet-groth16")),
        ("benches/peers/Cargo.lock", locked("zkpnet")),
    ];
    files.retain(|(file, text)| !read(file).contains(text));
    assert!(files.is_empty(), "these files lack these texts: {files:#?}");
}

/// Writes a shell script. Another process makes the file: a program cannot start while a child of
/// another thread has inherited it, open for writing.
fn write_script(path: &Path, text: &str) {
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" > "$0" && chmod +x "$0""#;
    succeeded(Command::new("sh").args(["-c", write]).arg(path).arg(text));
}

/// Runs a script in a copy of the scripts, where the gates that take minutes only print their names
/// and cargo only its arguments. Each of them fails if that line matches the pattern `failing`.
fn with_failing(failing: &str, line: &str, code: i32) -> String {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    succeeded(
        Command::new("cp").current_dir(root()).args(["-r", "scripts", "Cargo.toml"]).arg(folder),
    );
    fs::create_dir(folder.join("bin")).unwrap();
    let stand_in =
        format!("echo \"ran ${{0##*/}} $*\"\ncase \"${{0##*/}} $*\" in {failing}) exit 1 ;; esac");
    for name in ["sanitize", "contracts", "from-git"] {
        write_script(&folder.join(format!("scripts/{name}.sh")), &stand_in);
    }
    for name in ["cargo", "micromamba"] {
        write_script(&folder.join("bin").join(name), &stand_in);
    }
    let path = format!("{}/bin:{}", folder.display(), std::env::var("PATH").unwrap());
    let mut script = Command::new("bash");
    script.current_dir(folder).env("PATH", path).env("XDG_CACHE_HOME", folder);
    said_with(code, &script.args(line.split(' ')).output().unwrap())
}

#[test]
fn nothing_is_built_for_a_tag_unless_every_gate_has_passed() {
    let said = with_failing("none", "scripts/release.sh --tag v0.0.1", 1);
    assert!(
        said.contains(&format!("needs the tag v{VERSION}")) && !said.contains("ran "),
        "{said}"
    );

    let release = format!("scripts/release.sh --tag v{VERSION}");
    let unreachable = "*advisories | *fetch";
    for gate in ["*licenses*", "*advisories", unreachable, "sanitize*", "contracts*", "from-git*"] {
        let said = with_failing(gate, &release, 1);
        assert!(!said.contains("ran cargo build"), "{gate}: {said}");
    }
    let said = with_failing("*build*", &release, 1);
    assert!(said.contains("ran cargo build"), "{said}");

    // The tests go on without the database, but not with an advisory.
    assert!(with_failing(unreachable, "scripts/deny.sh", 0).contains("NOT checked"));
    assert!(!with_failing("*advisories", "scripts/deny.sh", 1).contains("NOT checked"));
}

#[test]
fn the_workflows_only_call_our_scripts_and_publish_last() {
    let release = read(".github/workflows/release.yml");
    let both = read(".github/workflows/test.yml") + &release;
    let commands: Vec<&str> =
        both.lines().filter_map(|line| Some(line.split_once(" run: ")?.1)).collect();
    assert_eq!(
        commands,
        [
            "scripts/on-github.sh scripts/test.sh",
            "scripts/on-github.sh scripts/release.sh --tag \"$GITHUB_REF_NAME\"",
            "scripts/publish.sh \"$GITHUB_REF_NAME\"",
        ]
    );
    for script in both.split_whitespace().filter(|word| word.starts_with("scripts/")) {
        let mode = fs::metadata(root().join(script)).unwrap().permissions().mode();
        assert_ne!(mode & 0o100, 0, "{script} is not executable");
    }
    assert!(release.contains("  publish:\n    needs: [test, build]\n"));
}

#[test]
fn the_package_is_made_from_relative_paths_has_the_manual_and_says_what_a_purge_leaves() {
    let folder = tempfile::tempdir().unwrap();
    let run = |program: &Path, line: &str| {
        let mut command = Command::new(program);
        without_settings(&mut command);
        command.current_dir(folder.path()).args(line.split(' ')).output().unwrap()
    };
    let release = root().join("scripts/release.sh");
    let said = said_with(1, &run(&release, "--deb zkpnet out -Znone"));
    assert!(said.contains("/zkpnet is no program"), "{said}");
    symlink(zkpnet().get_program(), folder.path().join("zkpnet")).unwrap();
    said_with(0, &run(&release, "--deb zkpnet out -Znone"));
    let unpack = format!("--raw-extract out/zkpnet_{VERSION}_amd64.deb files");
    said_with(0, &run(Path::new("dpkg-deb"), &unpack));

    let docs = folder.path().join("files/usr/share/doc/zkpnet/docs");
    let summary = read("docs/SUMMARY.md");
    let pages = summary.split("](").skip(1).map(|rest| rest.split(')').next().unwrap());
    assert!(pages.clone().count() > 20);
    for page in pages {
        assert!(docs.join(page).is_file(), "the package lacks {page}");
    }
    let postrm = folder.path().join("files/DEBIAN/postrm");
    let said = said_with(0, &run(&postrm, "purge"));
    for left in ["/etc/zkp", "token", "data key", "private keys", "/var/lib/zkp", "/var/backups"] {
        assert!(said.contains(left), "{left} is not in:\n{said}");
    }
    assert_eq!(said_with(0, &run(&postrm, "upgrade")), "");
}
