//! `zkpnet cluster local` and its scripts. They must stop what they started, in order, and nothing
//! else.
//!
//! In most tests the nodes are a fake program that only records when it ended, which shows the
//! order. One test uses the real program, on every system.

use crate::durability::support::programs::write_program;
use crate::durability::support::{
    Client, poll_until, said_with, succeeded, without_settings, zkpnet,
};
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use zkpnet_test_support::Bounded as _;

/// The order in which the processes must end. Processes in one line may end in any order.
const ORDER: [&[&str]; 3] =
    [&["gateway"], &["worker-1", "worker-2"], &["coordinator-1", "coordinator-2", "coordinator-3"]];

/// A fake `zkpnet` for every role. It runs until SIGTERM, needs a moment to end, and then records
/// its name.
const ACTOR: &str = r#"#!/usr/bin/env bash
case $1 in
  cluster) exec "$REAL" "$@" ;;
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

/// This system's script of that name.
fn script(name: &str, data: &Path, port_base: u16) -> Command {
    let kind = if cfg!(windows) { "bat" } else { "sh" };
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts").join(kind);
    let mut command = Command::new(scripts.join(name).with_extension(kind));
    command.args(["--port-base", &port_base.to_string(), "--data"]).arg(data);
    without_settings(command.env("ZKP_BINARY", zkpnet().get_program()).stdin(Stdio::null()));
    command
}

/// The running script, in its own process group, as a shell starts it.
struct Script {
    child: Child,
    folder: tempfile::TempDir,
    port_base: u16,
}

impl Script {
    /// Starts the script with [`ACTOR`] as `zkpnet`.
    fn start_acted() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        let port_base = free_base();
        let output = fs::File::create(path.join("output")).unwrap();
        write_program(&path.join("zkpnet"), ACTOR);
        let mut command = script("start-local-cluster", &path.join("data"), port_base);
        command
            .env("ZKP_BINARY", path.join("zkpnet"))
            .env("REAL", zkpnet().get_program())
            .env("NOTES", path)
            .stdout(output.try_clone().unwrap())
            .stderr(output);
        crate::durability::support::system::in_own_group(&mut command);
        Self { child: command.spawn().unwrap(), folder, port_base }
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
        let gateway = TcpListener::bind(("127.0.0.1", self.port_base + 80)).unwrap();
        gateway.set_nonblocking(true).unwrap();
        poll_until("the script to say that they are ready", || {
            if let Ok((mut stream, _)) = gateway.accept() {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
            }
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
            .filter(|path| !path.ends_with(".gitignore"))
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
        let _ = script("stop-cluster", &self.path("data"), self.port_base).bounded_output();
    }
}

/// A cluster in the background. It is stopped when dropped.
struct Cluster {
    data: tempfile::TempDir,
    port_base: u16,
}

impl Cluster {
    fn new() -> Self {
        Self {
            data: crate::durability::support::folder_with_awkward_name(),
            port_base: free_base(),
        }
    }

    fn script(&self, name: &str) -> Command {
        script(name, self.data.path(), self.port_base)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.data.path().join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) -> PathBuf {
        let path = self.data.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.script("stop-cluster").bounded_output();
    }
}

fn signal(name: &str, to: &str) {
    let _ = crate::durability::support::process::kill(name, to).bounded_output();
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
    // Tests that run at once get bases that share no port.
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let mut bases = (0..33).map(|_| start + TAKEN.fetch_add(1, Ordering::Relaxed) % 33 * 30);
    let found = bases.find(|base| {
        let offsets = [70, 71, 80, 90, 91, 92, 1090, 1091, 1092];
        let raft = base - 1000..=base - 988;
        offsets.iter().map(|offset| base + offset).chain(raft).all(is_free)
    });
    found.expect("no free ports")
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: signals and /proc")]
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
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: signals and /proc")]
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
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: signals and /proc")]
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
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: signals and /proc")]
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
fn a_process_that_has_got_the_id_of_a_node_is_left_alone() {
    let cluster = Cluster::new();
    // It waits for the answer to its question.
    let mut other = cluster.script("bootstrap-raft");
    other.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let other = other.spawn().unwrap();
    for name in ["gateway", "worker-1"] {
        cluster.write(&format!("run/{name}.pid"), &other.id().to_string());
    }
    cluster.write("run/gateway.started", "1");
    assert_eq!(succeeded(&mut cluster.script("stop-cluster")), "");
    assert_eq!(fs::read_dir(cluster.data.path().join("run")).unwrap().count(), 0);
    assert!(
        said_with(1, &zkpnet_test_support::finish(other).unwrap()).contains("nothing was changed")
    );
}

#[test]
fn a_start_that_fails_says_why() {
    let cluster = Cluster::new();
    let start = || cluster.script("start-cluster");
    for wrong in [["--workers", "11"], ["--port-base", "2023"], ["--port", "1"]] {
        assert!(said_with(2, &start().args(wrong).bounded_output().unwrap()).contains(wrong[0]));
    }
    let said = said_with(1, &start().env("ZKPNET_LOG__LEVEL", "loud").bounded_output().unwrap());
    assert!(said.contains("has ended") && said.contains("ZKPNET_LOG__LEVEL"), "{said}");
    succeeded(&mut cluster.script("stop-cluster"));
    let _other = TcpListener::bind(("127.0.0.1", cluster.port_base + 80)).unwrap();
    assert!(
        said_with(1, &start().bounded_output().unwrap())
            .contains("--port-base selects other ports")
    );
}

#[test]
#[ignore = "is slow"]
fn a_real_cluster_has_one_admin_token_and_keeps_its_data_when_it_is_stopped() {
    let cluster = Cluster::new();
    // With either of these left, no cluster would be created.
    cluster.write("coordinator-1/cluster.id", "an earlier cluster");
    cluster.write("coordinator-1/raft/raft.redb", "damaged");
    // This reads both pipes to their end, so no node may hold one.
    succeeded(cluster.script("bootstrap-raft").arg("--yes").env("ZKPNET_AUTH__REQUIRED", "true"));
    let bearer = format!("Bearer {}", cluster.read("admin.token").trim());
    // The gateway and the three coordinators.
    for offset in [80, 90, 91, 92] {
        let client = Client::new(&format!("127.0.0.1:{}", cluster.port_base + offset));
        let response = poll_until("a leader", || {
            let response =
                client.send("GET", "/api/v1/tenants", &[("authorization", &bearer)], b"");
            response.ok().filter(|response| response.status != 503)
        });
        assert_eq!(response.status, 200, "{offset}: {}", response.text);
    }
    assert_eq!(succeeded(&mut cluster.script("start-cluster")).matches("runs already").count(), 6);
    assert_eq!(said_with(0, &cluster.script("stop-cluster").bounded_output().unwrap()), "");
    for name in ORDER[2] {
        assert!(cluster.read(&format!("log/{name}.log")).contains("shutting down"), "{name}");
        assert!(
            cluster.data.path().join(name).join("raft/raft.redb").exists(),
            "{name}'s data stays"
        );
    }
}
