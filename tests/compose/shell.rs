//! Runs a command in a shell with a time limit, and returns what it printed.

use crate::project::Project;
use crate::support::{LIMIT, poll_every};
use serde_json::Value;
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Polls until `probe` finds something. The interval is long, because most probes start a shell and
/// other programs on a machine that already runs a cluster.
pub(crate) fn poll_until<T>(what: &str, probe: impl FnMut() -> Option<T>) -> T {
    poll_every(Duration::from_millis(250), what, probe)
}

/// Runs a command in the root of the project's tree, and returns its standard output. The exit code
/// is ignored, because many commands fail until a server answers.
pub(crate) fn line(project: &Project, command: &str) -> String {
    let (output, errors) = (project.tree().join("output"), project.tree().join("errors"));
    let mut shell = Command::new("bash");
    shell.args(["-c", command]).current_dir(project.tree()).process_group(0);
    project.dress(&mut shell);
    shell
        .stdin(Stdio::null())
        .stdout(File::create(&output).unwrap())
        .stderr(File::create(&errors).unwrap());
    let mut shell = shell.spawn().unwrap();
    let deadline = Instant::now() + LIMIT;
    while shell.try_wait().unwrap().is_none() {
        if Instant::now() >= deadline {
            let _ = Command::new("kill").args(["-9", "--", &format!("-{}", shell.id())]).status();
            panic!("not done within {LIMIT:?}: {command}");
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    let output = String::from_utf8_lossy(&std::fs::read(&output).unwrap()).into_owned();
    eprint!("{}", String::from_utf8_lossy(&std::fs::read(&errors).unwrap()));
    output.trim().to_owned()
}

/// Runs a command that prints JSON. Returns `None` if it prints something else, for example while
/// no server answers.
pub(crate) fn json(project: &Project, command: &str) -> Option<Value> {
    serde_json::from_str(&line(project, command)).ok()
}
