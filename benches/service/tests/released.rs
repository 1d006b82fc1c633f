//! The program still has the commands and flags that releases had (`tests/fixtures/surface/`).

#![allow(clippy::unwrap_used, missing_docs)]

use std::fs;
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::Bounded as _;

#[test]
fn no_released_command_or_flag_has_disappeared() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/surface");
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let text: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    let lines: Vec<&str> =
        text.lines().filter_map(|line| line.strip_prefix("command zkpnet-bench ")).collect();
    assert!(!lines.is_empty());
    for line in lines {
        let (command, flags) = line.split_once(':').unwrap();
        for flag in flags.split_whitespace() {
            // clap refuses an unknown command or flag before it comes to `--help`.
            let mut bench = Command::new(env!("CARGO_BIN_EXE_zkpnet-bench"));
            let said = bench.args([command, flag, "--help"]).bounded_output().unwrap().stderr;
            let said = String::from_utf8_lossy(&said);
            let is_known = said.is_empty() || said.contains("a value is required for");
            assert!(is_known, "{command} {flag}: {said}");
        }
    }
}
