//! Runs the repository's scripts as tests, so that nextest schedules, bounds and counts them.

use std::process::Command;
use std::time::Duration;
use zkpnet_test_support::{Bounded as _, repository, said};

/// nextest's limits are shorter.
const LIMIT: Duration = Duration::from_secs(4 * 3600);

/// Runs a line of bash that must succeed. Prints its summaries, and what it has skipped.
pub(crate) fn passes(line: &str) {
    let mut bash = Command::new("bash");
    bash.args(["-ec", line]).current_dir(repository());
    // Some build scripts depend on these variables, so cargo would compile their crates again.
    let of_this_test =
        ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_EXE_", "LD_LIBRARY_PATH", "OUT_DIR"];
    for (name, _) in std::env::vars_os() {
        if of_this_test.iter().any(|start| name.to_string_lossy().starts_with(start)) {
            bash.env_remove(name);
        }
    }
    let output = bash.output_within(LIMIT).unwrap();
    let said = said(&output);
    assert!(output.status.success(), "{line}: {}\n{said}", output.status);
    let is_shown = |line: &&str| {
        ["skipped", "found ", "ok ", "test "].iter().any(|start| line.starts_with(start))
    };
    said.lines()
        .filter(is_shown)
        .filter(|line| !line.ends_with(" ok"))
        .for_each(|line| println!("{line}"));
}
