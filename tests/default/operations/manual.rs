//! Every block of commands on the manual's pages about recoveries belongs to a test.

use crate::operations::support::lab::{Host, Lab};
use crate::operations::support::{manual_blocks, repository, without_settings, zkpnet};
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;

const PAGES: [&str; 5] =
    ["archive.md", "backup.md", "cluster.md", "files.md", "troubleshooting.md"];
/// The sections whose one block is no recovery.
const OTHERS: [&str; 2] = ["## What it needs", "# Troubleshooting"];

/// Runs a block that needs only `zkpnet`. The manual's contexts lead to this place.
pub(crate) fn follow(lab: &Lab, host: &Host, block: &str) -> Output {
    let contexts = r#"zkpnet() { "$0" "$@"; }
        rm -f zkpnet/contexts.json
        zkpnet context add cluster/coordinator-1 --server "$1" --token-file token
        zkpnet context use cluster/coordinator-1"#;
    let mut bash = Command::new("bash");
    without_settings(&mut bash);
    bash.arg("-ec").arg(format!("{contexts}\n{block}")).arg(zkpnet().get_program());
    bash.arg(host.server()).current_dir(lab.path("")).env("XDG_CONFIG_HOME", lab.path(""));
    bash.bounded_output().unwrap()
}

/// The text of all files below a path, without white space.
fn squeezed(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| squeezed(&entry.unwrap().path())).collect(),
        Err(_) => fs::read_to_string(path).unwrap().split_whitespace().collect(),
    }
}

/// Reads the tests' source, because some run only at night. The compiler reports an unused block.
#[test]
fn a_test_names_every_block_of_every_recovery() {
    let tests = ["tests/default/operations", "tests/system/compose"]
        .map(|folder| squeezed(&repository().join(folder)));
    let tests = tests.concat();
    for page in PAGES {
        let text = fs::read_to_string(repository().join("docs").join(page)).unwrap();
        let mut tested = 0;
        for heading in text.lines().filter(|line| line.starts_with('#')) {
            let call = format!("]=manual_steps({page:?},{heading:?})").replace(' ', "");
            if let Some((before, _)) = tests.split_once(&call) {
                let names = before.rsplit('[').next().unwrap().split_terminator(',');
                let used = names.filter(|name| !name.starts_with(['_', '.'])).count();
                assert_eq!(used, manual_blocks(page, heading).len(), "{page}: {heading}");
                tested += used;
            }
            tested += usize::from(OTHERS.contains(&heading));
        }
        let count = |fence| text.matches(fence).count();
        let blocks = count("```") / 2 - count("```text") - count("```yaml");
        assert_eq!(tested, blocks, "run each block of {page} in a test, with `manual_steps`");
    }
}
