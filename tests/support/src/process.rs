//! Runs the program under test, and other programs.

use crate::Bounded as _;
use crate::{Client, LIMIT, NO_PRELOAD, poll_for, poll_until, system};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::Duration;

/// The last lines of a log that a failed test shows.
const LINES_SHOWN: usize = 20;

/// The program under test, without the settings of the tests themselves.
pub fn zkpnet() -> Command {
    // The second name is nextest's.
    let names = ["CARGO_BIN_EXE_zkpnet", "NEXTEST_BIN_EXE_zkpnet"];
    let program = names.into_iter().find_map(std::env::var_os);
    let program = program.expect("cargo names the program when it runs the tests");
    let mut command = Command::new(&program);
    without_settings(&mut command);
    // Tests leave nothing in the user's home, and do not use the contexts there.
    let no_settings = std::path::absolute(program).unwrap().with_file_name("no-settings");
    command.env("ZKPNET_NO_CACHE", "1").env("XDG_CONFIG_HOME", no_settings);
    command
}

/// Removes the `ZKPNET_` variables from a command's environment. A node refuses variables that it
/// does not know, and the tests have some of their own.
pub fn without_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ZKPNET_") {
            command.env_remove(name);
        }
    }
}

/// Sends a signal to a process, or to a group with a negative id. The shell does it, because small
/// systems have no program `kill`.
pub fn kill(signal: &str, id: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"kill -s "$0" -- "$1""#, signal, id]);
    shell
}

/// A process that writes to a log. It is killed when dropped. If a test fails, the end of the log
/// is shown.
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts the command. Its output is appended to the log.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        system::allow_open_files();
        if cfg!(windows) {
            system::in_own_group(command);
        }
        let file = File::options().create(true).append(true).open(log).unwrap();
        command.stdin(Stdio::null()).stdout(file.try_clone().unwrap()).stderr(file);
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        Self { child, log: log.to_owned() }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGTERM, or Ctrl-Break on Windows.
    pub fn ask_to_stop(&self) {
        system::ask_to_stop(self.id());
    }

    /// Sends a signal by its name. This needs Unix.
    pub fn signal(&self, name: &str) {
        succeeded(&mut kill(name, &self.id().to_string()));
    }

    /// SIGKILL: the process can neither flush nor log anything.
    pub fn kill(self) {
        drop(self);
    }

    /// Asks the process to stop, and waits for an orderly exit.
    pub fn stop(mut self) {
        self.ask_to_stop();
        assert_eq!(self.wait(LIMIT).code(), Some(0), "it said:\n{}", self.said());
    }

    /// Waits until the process has ended.
    pub fn wait(&mut self, limit: Duration) -> ExitStatus {
        let what = format!("the end of the process that writes to {}", self.log.display());
        poll_for(limit, &what, || self.ended())
    }

    /// The exit status, if the process has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// The whole log, with that of earlier processes.
    pub fn said(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Waits until the process answers that it is ready.
    pub fn until_ready(&mut self, client: &Client) {
        poll_until(&format!("{} to be ready", client.address()), || {
            assert_eq!(self.ended(), None, "it ended, and said:\n{}", self.said());
            client.get("/readyz").is_ok_and(|response| response.status == 200).then_some(())
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            let said = self.said();
            let lines: Vec<&str> = said.lines().collect();
            let last = &lines[lines.len().saturating_sub(LINES_SHOWN)..];
            eprintln!("-- the end of {}:\n{}", self.log.display(), last.join("\n"));
        }
    }
}

/// A running `zkpnet dev`. It is killed when dropped.
pub struct DevNode {
    pub client: Client,
    process: Process,
    _log: tempfile::TempPath,
}

impl std::ops::Deref for DevNode {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.process
    }
}

impl DevNode {
    /// Starts a node on the folder and waits until it serves. `settings` are environment variables.
    pub fn start(folder: &Path, settings: &[(&str, &str)]) -> Self {
        let log = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let mut command = zkpnet();
        command.arg("dev").env("ZKPNET_HTTP__PORT", "0").env("ZKPNET_STORAGE__DATA_DIR", folder);
        command.envs([NO_PRELOAD]).envs(settings.iter().copied());
        let mut process = Process::start(&mut command, &log);
        let address = poll_until("the node to say its address", || {
            assert_eq!(process.ended(), None, "it did not start, and said:\n{}", process.said());
            let said = process.said();
            let (address, _) = said.split_once("health   http://")?.1.split_once('/')?;
            // Windows cannot connect to 0.0.0.0.
            Some(address.replace("0.0.0.0", "127.0.0.1"))
        });
        Self { client: Client::new(&address), process, _log: log }
    }

    /// Sends SIGKILL, so the node writes nothing more.
    pub fn kill(self) {
        drop(self);
    }

    /// Waits until the process has ended.
    pub fn wait(&mut self, limit: Duration) -> ExitStatus {
        self.process.wait(limit)
    }
}

/// Runs a command that must succeed, and returns its output.
pub fn succeeded(command: &mut Command) -> String {
    let output = command.bounded_output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {}", said(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Checks the exit code of a command, and returns its output and its errors.
pub fn said_with(code: i32, output: &Output) -> String {
    let said = said(output);
    assert_eq!(output.status.code(), Some(code), "{said}");
    said
}

/// The output and the errors of a command.
pub fn said(output: &Output) -> String {
    let [output, errors] =
        [&output.stdout, &output.stderr].map(|said| String::from_utf8_lossy(said));
    format!("{output}{errors}")
}
