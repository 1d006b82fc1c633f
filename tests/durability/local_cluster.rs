//! Interrupts `scripts/sh/start-local-cluster.sh`. The script must stop what it started, in order,
//! and leave nothing behind.
//!
//! In most tests the script runs a fake program that only records when it ended, which shows the
//! order. One test uses the real program.

use crate::support::programs::write_program;
use crate::support::{Client, poll_until, without_settings, zkpnet};
use std::fs;
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

/// The order in which the processes must end. Processes in one line may end in any order.
const ORDER: [&[&str]; 3] =
    [&["gateway"], &["worker-1", "worker-2"], &["coordinator-1", "coordinator-2", "coordinator-3"]];

/// A fake `zkpnet` for every role. It runs until SIGTERM, needs a moment to end, and then records
/// its name.
const ACTOR: &str = r#"#!/usr/bin/env bash
case $1 in
  tls) : >"$4" ;;
  healthcheck) [ -e "$NOTES/ready" ] ;;
  *)
    name=${ZKPNET_COORDINATOR__ID:-${ZKPNET_WORKER__ID:-gateway}}
    trap 'kill "$idle"; sleep 0.2; echo "$name" >>"$NOTES/ended"; exit 0' TERM
    sleep 600 &
    idle=$!
    echo "$$" >"$NOTES/$name.started"
    wait "$idle"
    ;;
esac
"#;

/// The running script, in its own process group, as a shell starts it.
struct Script {
    child: Child,
    folder: tempfile::TempDir,
    port_base: u16,
}

impl Script {
    /// Starts the script with this program as `zkpnet`.
    fn start(binary: impl FnOnce(&Path) -> PathBuf) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (path, port_base) = (folder.path(), free_base());
        let output = fs::File::create(path.join("output")).unwrap();
        // A shell cannot trap signals that were ignored when it started. Processes that a script
        // starts in the background ignore SIGINT.
        let mut command = Command::new("env");
        command
            .args(["--default-signal=INT", "bash"])
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/sh/start-local-cluster.sh"))
            .args(["--port-base", &port_base.to_string(), "--data"])
            .arg(path.join("data"))
            .env("ZKP_BINARY", binary(path))
            .env("NOTES", path)
            .stdin(Stdio::null())
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .process_group(0);
        without_settings(&mut command);
        command.env("ZKPNET_AUTH__REQUIRED", "true");
        Self { child: command.spawn().unwrap(), folder, port_base }
    }

    /// Starts the script with [`ACTOR`] as `zkpnet`.
    fn start_acted() -> Self {
        Self::start(|folder| {
            let actor = folder.join("zkpnet");
            write_program(&actor, ACTOR);
            actor
        })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn output(&self) -> String {
        fs::read_to_string(self.path("output")).unwrap()
    }

    /// Waits until all six processes have started, and returns the process ids from their files.
    fn processes(&self) -> Vec<u32> {
        let names = ORDER.concat();
        let pid = |name: &&str| {
            let text = fs::read_to_string(self.path(&format!("data/run/{name}.pid"))).ok()?;
            text.trim().parse().ok()
        };
        poll_until("all six to be started", || names.iter().map(pid).collect())
    }

    /// Waits until the fake processes are ready to handle SIGTERM.
    fn acted(&self) -> Vec<u32> {
        let names = ORDER.concat();
        poll_until("all six fake processes to run", || {
            names.iter().all(|name| self.path(&format!("{name}.started")).exists()).then_some(())
        });
        self.processes()
    }

    fn becomes_ready(&self) {
        fs::write(self.path("ready"), "").unwrap();
        poll_until("the script to say that they are ready", || {
            self.output().contains("Ctrl-C stops them.").then_some(())
        });
    }

    /// Signals only the script, as a service manager or `kill` does.
    fn terminate(&self) {
        signal("TERM", &self.child.id().to_string());
    }

    /// Signals the whole process group, as a terminal does.
    fn interrupt(&self) {
        signal("INT", &format!("-{}", self.child.id()));
    }

    fn ended(&mut self) -> ExitStatus {
        poll_until("the script to end", || self.child.try_wait().unwrap())
    }

    /// Checks that no process of the script runs and that no file of a process is left.
    fn has_left_nothing(&self, processes: &[u32]) {
        let running: Vec<&u32> = processes.iter().filter(|pid| is_running(**pid)).collect();
        assert!(running.is_empty(), "{running:?} still run; it said:\n{}", self.output());
        let left: Vec<_> = fs::read_dir(self.path("data/run"))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        assert!(left.is_empty(), "{left:?} is left");
    }

    /// Checks that the fake processes ended by themselves, in the order of [`ORDER`].
    fn ended_in_order(&self) {
        let text = fs::read_to_string(self.path("ended")).unwrap();
        let mut names: Vec<&str> = text.lines().collect();
        assert_eq!(names.len(), 6, "{names:?}");
        let mut from = 0;
        for together in ORDER {
            names[from..from + together.len()].sort_unstable();
            from += together.len();
        }
        assert_eq!(names, ORDER.concat());
    }
}

impl Drop for Script {
    /// Stops everything, also when a test has failed.
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        for entry in fs::read_dir(self.path("data/run")).into_iter().flatten().flatten() {
            if let Ok(pid) = fs::read_to_string(entry.path()) {
                signal("KILL", pid.trim());
            }
        }
    }
}

fn signal(name: &str, to: &str) {
    let _ = crate::support::process::kill(name, to).stderr(Stdio::null()).status();
}

/// Whether the process runs. A zombie does not.
fn is_running(pid: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let state = status.lines().find_map(|line| line.strip_prefix("State:"));
    state.is_some_and(|state| !state.trim().starts_with(['Z', 'X']))
}

/// A port base whose ports are all free now.
fn free_base() -> u16 {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    // All ports are below those of `free_port`, and below those that the documents name.
    let start = 3_100 + (std::process::id() % 100) as u16 * 10;
    let mut bases = (start..start + 1_000).step_by(10);
    let found = bases.find(|base| {
        let offsets = [70, 71, 80, 90, 91, 92, 1090, 1091, 1092];
        let raft = [base - 1000, base - 999, base - 998];
        offsets.iter().map(|offset| base + offset).chain(raft).all(is_free)
    });
    found.expect("no free ports")
}

#[test]
fn sigterm_ends_everything_that_the_script_started_in_order() {
    let mut script = Script::start_acted();
    let processes = script.acted();
    script.becomes_ready();
    script.terminate();
    assert_eq!(script.ended().code(), Some(143), "it said:\n{}", script.output());
    script.ended_in_order();
    script.has_left_nothing(&processes);
}

#[test]
fn ctrl_c_ends_everything_that_the_script_started_in_order() {
    let mut script = Script::start_acted();
    let processes = script.acted();
    script.becomes_ready();
    script.interrupt();
    assert_eq!(script.ended().code(), Some(130), "it said:\n{}", script.output());
    script.ended_in_order();
    script.has_left_nothing(&processes);
}

#[test]
fn a_second_ctrl_c_does_not_keep_the_script_from_stopping_the_rest() {
    let mut script = Script::start_acted();
    let processes = script.acted();
    script.becomes_ready();
    script.interrupt();
    poll_until("the first to have ended", || fs::metadata(script.path("ended")).ok());
    script.interrupt();
    script.terminate();
    assert_eq!(script.ended().code(), Some(130), "it said:\n{}", script.output());
    script.ended_in_order();
    script.has_left_nothing(&processes);
}

#[test]
fn an_interruption_before_they_are_ready_ends_everything_too() {
    for code in [130, 143] {
        let mut script = Script::start_acted();
        let processes = script.acted();
        if code == 130 {
            script.interrupt()
        } else {
            script.terminate()
        }
        assert_eq!(script.ended().code(), Some(code), "it said:\n{}", script.output());
        assert!(!script.output().contains("Ctrl-C stops them."));
        script.ended_in_order();
        script.has_left_nothing(&processes);
    }
}

#[test]
fn a_real_cluster_has_one_admin_token_and_keeps_its_data_when_it_is_interrupted() {
    let mut script = Script::start(|folder| {
        fs::write(folder.join("ready"), "").unwrap();
        zkpnet().get_program().into()
    });
    let processes = script.processes();
    script.becomes_ready();
    let token = fs::read_to_string(script.path("data/admin.token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    // The gateway and the three coordinators.
    for offset in [80, 90, 91, 92] {
        let client = Client::new(&format!("127.0.0.1:{}", script.port_base + offset));
        let answer = poll_until("a leader", || {
            let answer = client.send("GET", "/api/v1/tenants", &[("authorization", &bearer)], b"");
            answer.ok().filter(|answer| answer.status != 503)
        });
        assert_eq!(answer.status, 200, "{offset}: {}", answer.text);
    }
    script.interrupt();
    assert_eq!(script.ended().code(), Some(130), "it said:\n{}", script.output());
    script.has_left_nothing(&processes);
    assert!(!script.output().contains("killed"), "it said:\n{}", script.output());
    for name in ["coordinator-1", "coordinator-2", "coordinator-3"] {
        assert!(
            script.path(&format!("data/{name}/raft/raft.redb")).exists(),
            "{name}'s data stays"
        );
    }
}
