//! Runs commands with a time limit, and returns what they printed.

use crate::project::Project;
use crate::support::process::kill;
use crate::support::system::in_own_group;
use crate::support::{LIMIT, poll_every, poll_maybe, said};
use serde_json::Value;
use std::process::{Command, Output, Stdio};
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
    let output = output_within(LIMIT, &mut shell);
    assert!(output.status.code().is_some(), "{command}: {}", said(&output));
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Runs a command that must succeed, and returns its output. Docker's clients can wait for ever.
pub(crate) fn succeeded(command: &mut Command) -> String {
    let output = output_within(2 * LIMIT, command);
    assert!(output.status.success(), "{command:?}: {}", said(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Kills the command after the limit, and shows which processes were running. The output goes to
/// files, because a process that outlives the command would keep a pipe open.
pub(crate) fn output_within(limit: Duration, command: &mut Command) -> Output {
    let files = [(); 2].map(|()| tempfile::NamedTempFile::new().unwrap());
    command.stdout(files[0].reopen().unwrap()).stderr(files[1].reopen().unwrap());
    let child = in_own_group(command).stdin(Stdio::null()).spawn();
    let mut child = child.unwrap_or_else(|error| panic!("{command:?}: {error}"));
    if poll_maybe(limit, || child.try_wait().unwrap()).is_none() {
        let running = Command::new("ps").args(["axfo", "pid,stat,etime,wchan,args"]).output();
        let running = running.as_ref().map(said).unwrap_or_default();
        eprintln!("not done within {limit:?}: {command:?}\n{running}");
        let _ = kill("KILL", &format!("-{}", child.id())).status();
    }
    let status = child.wait().unwrap();
    let [stdout, stderr] = files.map(|file| std::fs::read(file).unwrap());
    Output { status, stdout, stderr }
}

/// Runs a command that prints JSON. Returns `None` if it prints something else, for example while
/// no server answers.
pub(crate) fn json(project: &Project, command: &str) -> Option<Value> {
    serde_json::from_str(&line(project, command)).ok()
}
