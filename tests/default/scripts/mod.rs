//! Checks that scripts, documents and systemd units agree with the code.
//!
//! Each shell script has a matching batch file, which must call the same command. The program
//! must contain the messages that `docs/troubleshooting.md` quotes. The programs in
//! `docs/examples/` must compute the same roots as the service. systemd must accept the
//! units, and the script next to them must keep the right backups. A Git checkout must not change
//! any file. The linters must check new files. `scripts/release.rs` tests how releases are made.

mod benchmark;
mod release;

use getrandom::SysRng;
use rand_core::{Rng, UnwrapErr};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_proof::{Bytes32, MerkleTree};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{said_with, succeeded};

fn folder(kind: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts").join(kind)
}

fn names(kind: &str) -> BTreeSet<String> {
    let entries = std::fs::read_dir(folder(kind)).unwrap().map(|entry| entry.unwrap().path());
    let scripts =
        entries.filter(|path| path.extension().is_some_and(|extension| extension == kind));
    scripts.map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned()).collect()
}

fn text(kind: &str, name: &str) -> String {
    std::fs::read_to_string(folder(kind).join(format!("{name}.{kind}"))).unwrap()
}

#[test]
fn every_shell_script_has_its_twin_and_no_twin_is_alone() {
    assert_eq!(names("sh"), names("bat"));
    assert!(names("sh").contains("start-local-cluster"));
}

#[test]
fn twins_call_the_same_command() {
    for name in names("sh").into_iter().filter(|name| name != "lib") {
        let after = |kind, words| {
            text(kind, &name).split_once(words).unwrap().1.split(' ').next().map(str::to_owned)
        };
        assert_eq!(after("sh", "local_cluster "), after("bat", "cluster local "), "{name}");
    }
}

#[test]
fn batch_files_are_of_cmd_in_form_and_in_words() {
    for name in names("bat") {
        let text = text("bat", &name);
        assert!(text.starts_with("@echo off\r\nrem "), "{name} does not begin as the others");
        let wrong = text.split_inclusive('\n').find(|line| !line.ends_with("\r\n"));
        assert_eq!(wrong, None, "{name} has a line that does not end with CR LF");
        assert!(text.is_ascii(), "{name} has characters that are not ASCII");
        for (number, line) in
            text.lines().enumerate().filter(|(_, line)| !line.trim().starts_with("rem "))
        {
            let foreign =
                ["$(", "${", "/dev/null", "#!", "; then", "done", "export ", "set -e", "[[", "`"];
            let found = foreign.iter().find(|word| line.contains(**word));
            assert_eq!(found, None, "{name}.bat:{}: {line}", number + 1);
            let opened = line.matches('"').count();
            let closed = 2;
            assert_eq!(opened % closed, 0, "{name}.bat:{}: a quote is open: {line}", number + 1);
        }
    }
}

fn rust_text(folder: &Path, into: &mut String) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            rust_text(&path, into);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            into.push_str(&std::fs::read_to_string(&path).unwrap());
        }
    }
}

/// The whole source. String literals that continue on the next line are joined, as the compiler
/// does it.
fn source() -> String {
    let mut text = String::new();
    for folder in ["src", "crates"] {
        rust_text(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut text);
    }
    let mut joined = String::new();
    for line in text.split("\\\n").enumerate() {
        joined.push_str(if line.0 == 0 { line.1 } else { line.1.trim_start() });
    }
    joined
}

#[test]
fn messages_that_troubleshooting_quotes_are_said_by_the_program() {
    let guide = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/troubleshooting.md");
    let guide = std::fs::read_to_string(guide).unwrap();
    let source = source();
    let mut quoted = 0;
    for block in guide.split("```text\n").skip(1) {
        let block = block.split("```").next().unwrap();
        for part in block
            .lines()
            .flat_map(|line| line.split('…'))
            .map(str::trim)
            .filter(|part| part.len() > 4)
        {
            // `; ` joins texts from different places in the source, so each part is searched for.
            for part in part.split("; ").filter(|part| part.len() > 4) {
                quoted += 1;
                let part = part.trim_matches(|c| ":;., ()`".contains(c));
                assert!(source.contains(part), "no message of the program holds: {part}");
            }
        }
    }
    assert!(quoted > 30, "only {quoted} quotes were found");
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
#[ignore = "needs systemd-analyze"]
fn systemd_takes_the_units_without_a_word() {
    let folder = tempfile::tempdir().unwrap();
    let mut verify = Command::new("systemd-analyze");
    verify.arg("verify");
    for entry in fs::read_dir(root().join("config/systemd")).unwrap() {
        let path = entry.unwrap().path();
        let ours = ["service", "timer"]
            .map(|extension| path.extension().is_some_and(|own| own == extension));
        if ours.contains(&true) {
            // systemd-analyze checks that the programs exist, but zkpnet may not be installed here.
            let text = fs::read_to_string(&path).unwrap();
            let text = text.replace("/usr/local/bin/zkpnet-thin-backups", "/bin/true");
            let copy = folder.path().join(path.file_name().unwrap());
            fs::write(&copy, text.replace("/usr/local/bin/zkpnet", "/bin/true")).unwrap();
            verify.arg(copy);
        }
    }
    let output = verify
        .bounded_output()
        .unwrap_or_else(|error| panic!("systemd-analyze (package systemd): {error}"));
    let said = String::from_utf8_lossy(&output.stderr);
    // The output contains more about the machine's own units than about ours. These keys are newer
    // than Debian 12, whose systemd ignores them.
    let is_ignored = |line: &str| {
        ["RestartSteps", "RestartMaxDelaySec"]
            .iter()
            .any(|key| line.contains(&format!("Unknown key '{key}'")))
    };
    let about_ours: Vec<&str> =
        said.lines().filter(|line| line.contains("zkpnet") && !is_ignored(line)).collect();
    assert!(output.status.success() && about_ours.is_empty(), "{said}");
}

/// The value that systemd uses for a setting: the last one in its section.
fn setting<'a>(unit: &'a str, section: &str, name: &str) -> Option<&'a str> {
    let mut current = "";
    let mut found = None;
    for line in unit.lines() {
        if line.starts_with('[') {
            current = line.trim_matches(['[', ']']);
        } else if let Some((key, value)) = line.split_once('=')
            && current == section
            && key == name
        {
            found = Some(value);
        }
    }
    found
}

/// `tests/system/scenarios/disk_full.rs` checks that a full disk does not end a node with status 2.
#[test]
fn systemd_restarts_every_role_without_end_unless_a_person_must_act() {
    for role in ["coordinator", "gateway", "worker"] {
        let path = root().join(format!("config/systemd/zkpnet-{role}.service"));
        let unit = fs::read_to_string(path).unwrap();
        for (section, name, value) in [
            ("Unit", "StartLimitIntervalSec", "0"),
            ("Service", "Restart", "on-failure"),
            ("Service", "RestartSec", "2"),
            ("Service", "RestartMaxDelaySec", "60"),
            ("Service", "RestartPreventExitStatus", "2"),
        ] {
            assert_eq!(setting(&unit, section, name), Some(value), "{name} of {role}");
        }
    }
}

/// wasmtime makes the memory with a generator's machine code executable. systemd denies that with
/// `MemoryDenyWriteExecute=yes`, and a filter of system calls could deny it, too.
#[test]
fn systemd_gives_a_worker_the_longest_grace_that_can_be_set() {
    let read = |file: &str| std::fs::read_to_string(root().join(file)).unwrap();
    assert!(read("docs/configuration.md").contains("- `grace` (0ms to 1h,"));
    let unit = read("config/systemd/zkpnet-worker.service");
    let limit =
        setting(&unit, "Service", "TimeoutStopSec").and_then(|value| value.strip_suffix("min"));
    assert!(limit.unwrap().parse::<u32>().unwrap() > 60);
}

#[test]
fn systemd_allows_the_jit_for_the_roles_that_run_generators_and_for_no_other() {
    for (role, denied) in
        [("coordinator", "no"), ("worker", "no"), ("gateway", "yes"), ("backup", "yes")]
    {
        let path = root().join(format!("config/systemd/zkpnet-{role}.service"));
        let unit = fs::read_to_string(path).unwrap();
        assert_eq!(setting(&unit, "Service", "MemoryDenyWriteExecute"), Some(denied), "{role}");
        if denied == "no" {
            // wasmtime also reserves gigabytes of address space for each generator.
            for name in ["SystemCallFilter", "LimitAS"] {
                assert_eq!(setting(&unit, "Service", name), None, "{name} of {role}");
            }
        }
    }
}

#[test]
#[ignore = "needs the linters"]
fn the_linters_report_faults_in_new_files_and_leave_old_files_and_fixtures_alone() {
    let folder = tempfile::tempdir().unwrap();
    succeeded(Command::new("cp").arg("-r").arg(root().join("scripts")).arg(folder.path()));
    let write = |files: &[(&str, &str)]| {
        for (name, text) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    };
    let lint = || Command::new(folder.path().join("scripts/ci/lint.sh")).bounded_output().unwrap();
    let untyped_js = "export const same = (x) => x;\n";
    let untyped_py = "def same(x):\n    return x\n";
    write(&[
        ("clients/js/index.js", untyped_js),
        ("clients/js/imports_old.js", "export { same } from './index.js';\n"),
        ("clients/js/package.json", r#"{"type": "module"}"#),
        ("clients/python/zkpnet/errors.py", "import os\n"),
        ("tests/fixtures/data.py", "import os\n"),
        ("tests/untyped.js", untyped_js),
        ("tests/untyped.py", untyped_py),
    ]);
    said_with(0, &lint());
    let faulty = [
        ("tests/unused.py", "import os\n"),
        ("tests/unused.mjs", "const unused = 1;\n"),
        ("tests/unquoted.sh", "#!/bin/sh\nls $1\n"),
        ("docker/unquoted", "#!/usr/bin/env bash\nls $1\n"),
        ("clients/js/untyped.js", untyped_js),
        ("clients/untyped.py", untyped_py),
        (".github/workflows/no-jobs.yml", "on: push\n"),
    ];
    write(&faulty);
    let said = said_with(1, &lint());
    for (name, _) in faulty {
        assert!(said.contains(name), "{name} is not in:\n{said}");
    }
    assert_eq!(said.matches("FAILED").count(), 6, "{said}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: GNU date")]
fn of_hourly_backups_those_of_two_days_stay_and_then_one_a_day_for_two_weeks() {
    let folder = tempfile::tempdir().unwrap();
    // All times are half an hour away from the limits, so the test may take some time.
    let dates =
        "seq 0 480 | sed 's/.*/& hours ago 30 minutes ago/' | date -u -f - +%Y%m%dT%H%M%SZ.zkpbak";
    let told = succeeded(Command::new("bash").args(["-c", dates]));
    let backups: Vec<&str> = told.lines().collect();
    assert_eq!(backups.len(), 481);
    let others = [
        "before-upgrade.zkpbak",
        "20200101T000000Z.zkpbak.part",
        "20200101.zkpbak",
        "notes T1Z.zkpbak",
    ];
    for name in backups.iter().chain(&others) {
        fs::write(folder.path().join(name), "").unwrap();
    }
    let script = root().join("config/systemd/zkpnet-thin-backups.sh");
    let left = || -> BTreeSet<String> {
        assert_eq!(succeeded(Command::new(&script).arg(folder.path())), "");
        let entries = fs::read_dir(folder.path()).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    };
    let all_days: BTreeSet<&str> = backups.iter().map(|name| &name[..8]).collect();
    let oldest_day = *all_days.iter().nth_back(14).unwrap();
    let mut expected: BTreeSet<String> = others.iter().map(|name| (*name).to_owned()).collect();
    let (recent, older) = backups.split_at(48);
    expected.extend(recent.iter().map(|name| (*name).to_owned()));
    let days: BTreeSet<&str> =
        older.iter().map(|name| &name[..8]).filter(|day| *day >= oldest_day).collect();
    for day in &days {
        let first = older.iter().filter(|name| name.starts_with(day)).min().unwrap();
        expected.insert((*first).to_owned());
    }
    assert!((12..=14).contains(&days.len()), "{days:?}");
    assert_eq!(left(), expected);
    assert_eq!(left(), expected, "once more, nothing changes");
    assert!(!Command::new(&script).bounded_output().unwrap().status.success(), "it needs a folder");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: GNU date")]
fn the_newest_backups_stay_however_old_they_are() {
    let folder = tempfile::tempdir().unwrap();
    let of_day = |day| (0..24).map(move |hour| format!("202001{day:02}T{hour:02}0000Z.zkpbak"));
    let new = succeeded(Command::new("date").args(["-u", "+%Y%m%dT%H%M%SZ.zkpbak"]));
    let all: Vec<String> = (1..=20).flat_map(of_day).chain([new.trim().to_owned()]).collect();
    all.iter().for_each(|name| fs::write(folder.path().join(name), "").unwrap());
    succeeded(
        Command::new(root().join("config/systemd/zkpnet-thin-backups.sh")).arg(folder.path()),
    );
    let left = all.iter().filter(|name| folder.path().join(name).exists());
    let (older, newest) = all.split_at(all.len() - 48);
    let daily = older.iter().step_by(24).skip(6);
    assert_eq!(Vec::from_iter(left), Vec::from_iter(daily.chain(newest)));
}

#[test]
#[ignore = "needs Git"]
fn files_that_an_image_is_made_of_keep_their_line_ends_where_git_converts_them() {
    let folder = tempfile::tempdir().unwrap();
    let copied = ["docker", "config", "scripts", ".gitattributes", "Cargo.toml"]
        .map(|name| root().join(name));
    succeeded(Command::new("cp").arg("-r").args(copied).arg(folder.path()));
    let git = |arguments: &[&str]| {
        let mut command = Command::new("git");
        // Uses the settings of Git for Windows, whatever this machine's own settings are.
        command.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_CONFIG_NOSYSTEM", "1");
        // If a Git hook runs the tests, these variables name the hook's own repository.
        for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
            command.env_remove(name);
        }
        command
            .args(["-c", "core.autocrlf=true", "-c", "core.safecrlf=false", "-C"])
            .arg(folder.path());
        succeeded(command.args(["-c", "user.name=test", "-c", "user.email=test"]).args(arguments))
    };
    git(&["init", "-q"]);
    git(&["add", "-A"]);
    git(&["commit", "-q", "-m", "all"]);
    git(&["rm", "-q", "-r", "."]);
    git(&["checkout", "-q", "HEAD", "--", "."]);
    let files = git(&["ls-files"]);
    assert!(files.lines().count() > 30, "{files}");
    for file in files.lines() {
        let before = fs::read(root().join(file)).unwrap();
        let after = fs::read(folder.path().join(file)).unwrap();
        assert!(before == after, "{file} has changed after a checkout");
    }
}

/// Returns the program in this file, with its last line repeated for each of the trees. That
/// line prints the root of an example.
fn merkle_program(file: &str, number_suffix: &str, trees: &[Vec<Bytes32>]) -> String {
    let mut program = fs::read_to_string(root().join("docs/examples").join(file)).unwrap();
    let example = program.lines().last().unwrap().to_owned();
    let before = example.split('[').next().unwrap();
    let after = example.split(']').nth(1).unwrap();
    for leaves in trees {
        let leaves: Vec<String> =
            leaves.iter().map(|leaf| format!("{leaf}{number_suffix}")).collect();
        program += &format!("{before}[{}]{after}\n", leaves.join(", "));
    }
    program
}

#[test]
#[ignore = "needs Python and TypeScript"]
fn the_programs_in_the_documents_compute_the_same_merkle_roots_as_the_service() {
    let leaf = || {
        let mut bytes = [0; 32];
        UnwrapErr(SysRng).fill_bytes(&mut bytes);
        Bytes32::new(bytes)
    };
    let trees: Vec<Vec<Bytes32>> =
        (1..=20).map(|leaves| std::iter::repeat_with(leaf).take(leaves).collect()).collect();
    let example = ["0x1234", "0x5678", "0x9abc"].map(|leaf| leaf.parse().unwrap()).to_vec();
    let all = std::iter::once(&example).chain(&trees);
    let roots = all.map(|leaves| MerkleTree::new(leaves).unwrap().root());
    let expected: String = roots.map(|root| format!("{root}\n")).collect();

    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, program: String| {
        let path = folder.path().join(name);
        fs::write(&path, program).unwrap();
        path
    };
    let python = write("merkle.py", merkle_program("merkle.py", "", &trees));
    let printed = succeeded(Command::new("python3").arg(&python));
    assert_eq!(printed, expected, "{}", fs::read_to_string(python).unwrap());
    let typescript = write("merkle.ts", merkle_program("merkle.ts", "n", &trees));
    let options = ["--strict", "--target", "es2020", "--module", "commonjs"];
    succeeded(Command::new("tsc").args(options).arg(&typescript));
    let printed = succeeded(Command::new("node").arg(typescript.with_extension("js")));
    assert_eq!(printed, expected, "{}", fs::read_to_string(typescript).unwrap());
}
