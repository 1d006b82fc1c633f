//! Runs lines of the documents, and returns what they printed.

use crate::compose::project::Project;
use crate::compose::support::system::in_own_group;
use crate::compose::support::{Bounded as _, LIMIT, poll_every, said};
use serde_json::Value;
use std::process::Command;
use std::time::Duration;

/// Polls until `probe` finds something. The interval is long, because most probes start a shell and
/// other programs on a machine that already runs a cluster.
pub(crate) fn poll_until<T>(what: &str, probe: impl FnMut() -> Option<T>) -> T {
    poll_every(Duration::from_millis(250), what, probe)
}

/// Runs a command in the root of the project's tree, and returns its standard output. The exit code
/// is ignored, because many commands fail until a server answers.
pub(crate) fn line(project: &Project, command: &str) -> String {
    let mut shell = Command::new("bash");
    project.dress(shell.args(["-c", command]).current_dir(project.tree()));
    let output = in_own_group(&mut shell).output_within(LIMIT).unwrap();
    assert!(output.status.code().is_some(), "{command}: {}", said(&output));
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Runs a command that prints JSON. Returns `None` if it prints something else, for example while
/// no server answers.
pub(crate) fn json(project: &Project, command: &str) -> Option<Value> {
    serde_json::from_str(&line(project, command)).ok()
}
