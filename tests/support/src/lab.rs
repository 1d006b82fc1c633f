//! Clusters of processes on free ports of this machine, and the commands of an operator.

use crate::Bounded as _;
use crate::{
    BUILT_IN_DEV_KEYS, Client, LIMIT, NO_PRELOAD, Process, free_port, poll_until, said, succeeded,
    without_settings, zkpnet,
};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// The folder that all processes of a test share.
pub struct Lab {
    folder: tempfile::TempDir,
}

/// A coordinator's name, ports and folder. After a restart another process uses them.
#[derive(Clone)]
pub struct Host {
    pub name: String,
    pub http: u16,
    pub grpc: u16,
    pub raft: u16,
    pub data: PathBuf,
}

/// How a coordinator gets into its cluster.
pub enum JoinMode<'a> {
    Founds(&'a [Host]),
    Joins(&'a Host),
    /// Its folder already belongs to one.
    Has,
}

impl Host {
    pub fn client(&self) -> Client {
        Client::new(&local(self.http))
    }

    pub fn server(&self) -> String {
        format!("http://{}", local(self.http))
    }

    pub fn raft_dir(&self) -> PathBuf {
        self.data.join("raft")
    }
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// The addresses of one kind of port, as settings take them.
fn addresses(hosts: &[Host], port: fn(&Host) -> u16) -> String {
    hosts.iter().map(|host| local(port(host))).collect::<Vec<_>>().join(",")
}

impl Lab {
    #[allow(clippy::new_without_default, reason = "it creates files")]
    pub fn new() -> Self {
        Self::within(tempfile::tempdir().unwrap())
    }

    pub fn within(folder: tempfile::TempDir) -> Self {
        let lab = Self { folder };
        succeeded(zkpnet().args(["tls", "token", "--out"]).arg(lab.path("token")));
        succeeded(zkpnet().args(["tls", "data-key", "--out"]).arg(lab.path("data.key")));
        lab
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn host(&self, name: &str, folder: &str) -> Host {
        let [http, grpc, raft] = std::array::from_fn(|_| free_port());
        Host { name: name.to_owned(), http, grpc, raft, data: self.path(folder) }
    }

    /// Places for `coordinator-1` and so on, in folders `PREFIX-1` and so on.
    pub fn hosts(&self, count: usize, prefix: &str) -> Vec<Host> {
        let host = |n| self.host(&format!("coordinator-{n}"), &format!("{prefix}-{n}"));
        (1..=count).map(host).collect()
    }

    /// The environment variables for this place's coordinator.
    fn settings(&self, host: &Host) -> Vec<(&'static str, String)> {
        vec![
            ("ZKPNET_COORDINATOR__ID", host.name.clone()),
            ("ZKPNET_RAFT__NODE_ID", host.name.clone()),
            ("ZKPNET_RAFT__HOST", "127.0.0.1".into()),
            ("ZKPNET_RAFT__RAFT_PORT", host.raft.to_string()),
            ("ZKPNET_RAFT__ADVERTISE_ADDRESS", local(host.raft)),
            ("ZKPNET_HTTP__HOST", "127.0.0.1".into()),
            ("ZKPNET_HTTP__PORT", host.http.to_string()),
            ("ZKPNET_HTTP__ADVERTISE_ADDRESS", local(host.http)),
            ("ZKPNET_GRPC__HOST", "127.0.0.1".into()),
            ("ZKPNET_GRPC__PORT", host.grpc.to_string()),
            ("ZKPNET_GRPC__ADVERTISE_ADDRESS", local(host.grpc)),
            ("ZKPNET_STORAGE__DATA_DIR", host.data.display().to_string()),
            ("ZKPNET_STORAGE__KEY_FILE", self.path("data.key").display().to_string()),
            ("ZKPNET_CLUSTER__TOKEN_FILE", self.path("token").display().to_string()),
            ("ZKPNET_TASKS__LEASE_DURATION", "2s".into()),
        ]
    }

    pub fn coordinator(&self, host: &Host, join_mode: &JoinMode<'_>) -> Process {
        self.coordinator_with(host, join_mode, &[])
    }

    pub fn coordinator_with(
        &self,
        host: &Host,
        join_mode: &JoinMode<'_>,
        settings: &[(&str, String)],
    ) -> Process {
        self.coordinator_of(zkpnet(), host, join_mode, settings)
    }

    /// As [`Self::coordinator_with`], with another program, such as that of an earlier release.
    pub fn coordinator_of(
        &self,
        mut command: Command,
        host: &Host,
        join_mode: &JoinMode<'_>,
        settings: &[(&str, String)],
    ) -> Process {
        without_settings(&mut command);
        command.arg("coordinator").envs([NO_PRELOAD, BUILT_IN_DEV_KEYS]).envs(self.settings(host));
        command.envs(settings.iter().cloned());
        match join_mode {
            JoinMode::Founds(peers) => {
                let peer = |peer: &Host| format!("{}={}", peer.name, local(peer.raft));
                let peers: Vec<String> = peers.iter().map(peer).collect();
                command.env("ZKPNET_RAFT__BOOTSTRAP", "true");
                command.env("ZKPNET_RAFT__PEERS", peers.join(","));
            }
            JoinMode::Joins(member) => {
                command.env("ZKPNET_RAFT__JOIN", local(member.raft));
            }
            JoinMode::Has => {}
        }
        Process::start(&mut command, &self.path(&format!("{}-{}.log", host.name, host.http)))
    }

    pub fn worker(&self, coordinators: &[Host]) -> Process {
        self.worker_with("worker-1", coordinators, &[]).0
    }

    /// Starts a worker of this name. Returns a client for its pages, too.
    pub fn worker_with(
        &self,
        name: &str,
        coordinators: &[Host],
        settings: &[(&str, String)],
    ) -> (Process, Client) {
        self.worker_of(zkpnet(), name, coordinators, settings)
    }

    /// As [`Self::worker_with`], with another program, such as that of an earlier release.
    pub fn worker_of(
        &self,
        program: Command,
        name: &str,
        coordinators: &[Host],
        settings: &[(&str, String)],
    ) -> (Process, Client) {
        let port = free_port();
        let own = [
            ("ZKPNET_WORKER__ID", name.to_owned()),
            ("ZKPNET_WORKER__COORDINATOR_ADDRESS", addresses(coordinators, |host| host.grpc)),
            (
                "ZKPNET_STORAGE__DATA_DIR",
                self.path(&format!("worker-{port}")).display().to_string(),
            ),
            ("ZKPNET_CLUSTER__TOKEN_FILE", self.path("token").display().to_string()),
            ("ZKPNET_PROVER__SLOTS", "1".to_owned()),
            (NO_PRELOAD.0, NO_PRELOAD.1.to_owned()),
        ];
        self.serve(program, "worker", port, &[&own, settings].concat())
    }

    /// Starts a gateway, and returns a client for it, too.
    pub fn gateway(&self, coordinators: &[Host], settings: &[(&str, String)]) -> (Process, Client) {
        let own = [("ZKPNET_GATEWAY__COORDINATORS", addresses(coordinators, |host| host.http))];
        self.serve(zkpnet(), "gateway", free_port(), &[&own, settings].concat())
    }

    fn serve(
        &self,
        mut command: Command,
        role: &str,
        port: u16,
        settings: &[(&str, String)],
    ) -> (Process, Client) {
        without_settings(&mut command);
        command.arg(role).envs(settings.iter().cloned());
        command.env("ZKPNET_HTTP__HOST", "127.0.0.1").env("ZKPNET_HTTP__PORT", port.to_string());
        let process = Process::start(&mut command, &self.path(&format!("{role}-{port}.log")));
        (process, Client::new(&local(port)))
    }

    /// Runs `zkpnet cluster …` against this place's coordinator, with the cluster's token.
    pub fn operate(&self, host: &Host, args: &[&str]) -> Output {
        let mut command = zkpnet();
        command.arg("cluster").args(args);
        command.arg("--server").arg(host.server()).arg("--token-file").arg(self.path("token"));
        command.bounded_output().unwrap()
    }

    pub fn backup(&self, host: &Host, out: &Path) -> Output {
        self.operate(host, &["backup", "--out", out.to_str().unwrap()])
    }

    /// Runs `zkpnet cluster restore` with this place's configuration.
    pub fn restore(&self, file: &Path, host: &Host) -> Output {
        self.restore_command(file, host).bounded_output().unwrap()
    }

    pub fn restore_command(&self, file: &Path, host: &Host) -> Command {
        let mut command = zkpnet();
        command.args(["cluster", "restore"]).arg(file).envs(self.settings(host));
        command
    }

    /// Waits until this place's coordinator accepts tasks.
    pub fn ready(&self, host: &Host) {
        let client = host.client();
        poll_until("the coordinator to be ready", || {
            client.get("/readyz").is_ok_and(|response| response.status == 200).then_some(())
        });
    }

    /// Waits for a cluster of three voters that all have the same state.
    pub fn has_three_voters(&self, host: &Host) {
        poll_until("three voters with one state", || {
            let status = self.operate(host, &["status", "--output", "json"]);
            if !status.status.success() {
                return None;
            }
            let members = field(&status, "members");
            let is_voter = |member: &&Value| member["kind"] == "voter";
            let voters = members.as_array()?.iter().filter(is_voter).count();
            (voters == 3 && field(&status, "state_hashes") == "agree").then_some(())
        });
    }
}

/// Sends one submission. The number makes its leaf and its idempotency key unique.
pub fn submit(client: &Client, number: u64) -> Option<String> {
    let leaves = [format!("0x{number:x}"), "0xfe".to_owned()];
    let body = json!({"leaves": leaves, "leaf_index": 0, "max_attempts": 5});
    client.submit(&format!("request-{number}"), &body)
}

/// Repeats the submission until it is accepted.
pub fn submit_until_taken(client: &Client, number: u64) -> String {
    poll_until("a submission to be taken", || submit(client, number))
}

/// Repeats the submission to all places until the leader accepts it.
pub fn submit_to_leader(hosts: &[Host], number: u64) -> String {
    poll_until("the leader to take a submission", || {
        hosts.iter().find_map(|host| submit(&host.client(), number))
    })
}

/// Waits until a task is completed, and checks that its proof verifies. Returns the task.
pub fn proved(client: &Client, task: &str) -> Value {
    let ended = poll_until("the task to end", || {
        let response = client.get(&format!("/api/v1/tasks/{task}?wait=10s")).ok()?;
        let status = response.body["status"].as_str()?;
        ["completed", "failed", "cancelled"].contains(&status).then_some(response.body)
    });
    assert_eq!(ended["status"], "completed", "{ended}");
    let body = json!({
        "circuit": ended["circuit"],
        "proof": ended["proof"],
        "public_inputs": ended["snarkjs"]["publicSignals"],
    });
    let verified = client.post("/api/v1/proofs/verify", &[], &body).unwrap();
    assert_eq!(verified.body["valid"], true, "{verified:?}");
    ended
}

/// A client that submits one task after the other until it is stopped.
pub struct Load {
    stop: Arc<AtomicBool>,
    taken: Arc<Mutex<Vec<(u64, String)>>>,
    thread: std::thread::JoinHandle<()>,
}

impl Load {
    pub fn start(clients: Vec<Client>) -> Self {
        static NUMBER: AtomicU64 = AtomicU64::new(1_000);
        let stop = Arc::new(AtomicBool::new(false));
        let taken = Arc::new(Mutex::new(Vec::new()));
        let stopped = Arc::clone(&stop);
        let takes = Arc::clone(&taken);
        let thread = std::thread::spawn(move || {
            let began = Instant::now();
            while !stopped.load(Ordering::SeqCst) && began.elapsed() < LIMIT {
                let number = NUMBER.fetch_add(1, Ordering::SeqCst);
                if let Some(task) = clients.iter().find_map(|client| submit(client, number)) {
                    takes.lock().unwrap().push((number, task));
                }
            }
        });
        Self { stop, taken, thread }
    }

    /// The tasks that were acknowledged so far.
    pub fn taken(&self) -> Vec<(u64, String)> {
        self.taken.lock().unwrap().clone()
    }

    pub fn stop(self) -> Vec<(u64, String)> {
        self.stop.store(true, Ordering::SeqCst);
        self.thread.join().unwrap();
        self.taken.lock().unwrap().clone()
    }
}

/// The JSON that a command printed.
fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", said(output)))
}

/// A field of the JSON object that a command printed.
pub fn field(output: &Output, name: &str) -> Value {
    json_of(output)[name].take()
}

/// What `zkpnet raft inspect` prints for a folder.
pub fn inspected(folder: &Path) -> Value {
    json_of(
        &zkpnet()
            .args(["raft", "inspect", "--output", "json"])
            .arg(folder)
            .bounded_output()
            .unwrap(),
    )
}
