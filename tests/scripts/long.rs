//! The parts of `scripts/test.sh --long`, with stand-ins for all that the script starts.

use crate::release::{copy_with_stand_ins, read, run_in};
use serde_json::json;
use std::fs;
use std::path::Path;
use tempfile::TempDir;
use zkpnet_test_support::programs::write_script;

/// Selects among `$tests` as Rust's test programs do, and records each test that it runs.
const TEST_PROGRAM: &str = r#"
shift 3
while [ $# -gt 0 ]; do
    case $1 in
        --list) list=yes ;;
        --skip) shift; skips="$skips $1" ;;
        --skip=*) skips="$skips ${1#*=}" ;;
        *) filters="$filters $1" ;;
    esac
    shift
done
matches() { for word; do case $test in *$word*) return 0 ;; esac; done; return 1; }
for test in $tests; do
    if matches $skips || ! matches ${filters:-$test}; then continue; fi
    if [ -n "$list" ]; then echo "$test: test"; continue; fi
    case $test in
        with_release) : "${ZKPNET_RELEASED:?}" ;;
        with_solar) : "${ZKPNET_SOLAR:?}" ;;
        with_aarch64) : "${ZKPNET_AARCH64:?}" ;;
    esac
    echo "${0##*/} $test$ZKPNET_SCENARIO_ARCHIVE${ZKPNET_SCENARIO_EXTRAS:+ extras}" >> ran
    printf 'test %s ... ok\ntest result: ok. 1 passed; 0 failed;\n' "$test"
done"#;

const PROGRAMS: [(&str, &str); 5] = [
    ("compose", "usual with_aarch64 with_release"),
    ("durability", "usual"),
    ("kubernetes", "usual with_kubernetes with_release"),
    ("scenarios", "campaign:: variation"),
    ("zkpnet_export", "usual with_solar with_solc"),
];

fn checkout() -> TempDir {
    let copy = copy_with_stand_ins("x86_64", "none");
    let folder = copy.path();
    let script = |name: &str, text: &str| write_script(&folder.join(name), text);
    let record = r#"echo "${0##*/}" "$@" | tee -a ran"#;
    let names =
        "aarch64 bindings book check deny from-git fuzz planted rustdoc sanitize systems wasm";
    for name in names.split(' ') {
        script(&format!("scripts/{name}.sh"), record);
    }
    script("scripts/parts.sh", "");
    script("scripts/released.sh", "echo program");
    script("bin/solc", "");
    let programs = PROGRAMS.map(|(name, tests)| {
        script(name, &format!("tests='{tests}'{TEST_PROGRAM}"));
        let program = json!({
            "profile": {"test": true}, "target": {"name": name}, "filenames": [name],
            "manifest_path": folder.join("Cargo.toml"), "executable": folder.join(name),
        });
        program.to_string()
    });
    fs::write(folder.join("programs"), programs.concat()).unwrap();
    let cargo = format!("case $* in *json) cat programs ;; test* | build*) {record} ;; esac");
    script("bin/cargo", &cargo);
    fs::write(folder.join("scripts/variations.txt"), "variation campaign::\n").unwrap();
    copy
}

/// What the stand-ins have recorded since the last call, sorted.
fn take_record(folder: &Path) -> Vec<String> {
    let record = fs::read_to_string(folder.join("ran")).unwrap();
    fs::remove_file(folder.join("ran")).unwrap();
    let mut lines: Vec<_> = record.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[test]
#[ignore = "needs jq"]
fn the_parts_together_are_the_whole_and_the_workflow_has_a_job_for_each() {
    let copy = checkout();
    let folder = copy.path();
    let listed = run_in(folder, "scripts/test.sh --long --list", 0);
    let parts: Vec<_> = listed.split_whitespace().collect();
    let matrix = format!(" part: [{}]\n", parts.join(", "));
    assert!(read(".github/workflows/long.yml").contains(&matrix), "long.yml needs{matrix}");
    let mut together = Vec::new();
    for part in parts {
        run_in(folder, &format!("scripts/test.sh --long {part}"), 0);
        together.extend(take_record(folder));
    }
    together.sort();
    run_in(folder, "scripts/test.sh --long", 0);
    assert_eq!(together, take_record(folder));
    for (name, tests) in PROGRAMS {
        for test in tests.split(' ').map(|test| format!("{name} {test}")) {
            assert!(together.contains(&test), "{test} is not in {together:#?}");
        }
    }
    assert!(run_in(folder, "scripts/test.sh --long scenario", 2).contains("usage"));
}

#[test]
#[ignore = "needs jq"]
fn a_part_that_is_skipped_or_fails_does_not_pass() {
    let copy = checkout();
    let folder = copy.path();
    let offline = "[ $1 = --offline ] || { echo skipped: no database; exit 77; }";
    write_script(&folder.join("scripts/deny.sh"), offline);
    write_script(&folder.join("bin/solc"), "exit 127");
    write_script(&folder.join("scripts/sanitize.sh"), "exit 77");
    let whole = run_in(folder, "scripts/test.sh", 0);
    for part in ["advisories", "solc"] {
        for said in [&whole, &run_in(folder, &format!("scripts/test.sh --long {part}"), 77)] {
            let has = |start| said.lines().any(|it| it.starts_with(start) && it.contains(part));
            assert!(has("skipped: ") && !has("ok "), "{part}: {said}");
        }
    }
    assert!(run_in(folder, "scripts/test.sh --long sanitize", 1).contains("FAILED  sanitize"));
}
