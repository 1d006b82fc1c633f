//! A cluster with an S3 server, and what users and operators do with it.

use crate::acceptance::{CANARY, age_check};
use crate::scenarios::support::blobs::is_merkle_key;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::fs::File;
use std::process::{Command, Output};
use zkpnet_test_support::lab::{Host, JoinMode, Lab};
use zkpnet_test_support::s3::S3Server;
use zkpnet_test_support::{Client, Process, Response, metric, poll_until, succeeded, zkpnet};

pub(crate) type Settings = Vec<(&'static str, String)>;

/// Several clusters would compete for the processor, and lose their leaders. The lock is a file,
/// because each test can have a process of its own.
const TURN: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/bucket.lock");

/// An input with so much white space is stored as a blob.
pub(crate) const LARGE: usize = 100_000;

pub(crate) struct BucketCluster {
    pub(crate) coordinators: Vec<Option<Process>>,
    pub(crate) hosts: Vec<Host>,
    pub(crate) s3: S3Server,
    pub(crate) lab: Lab,
    _turn: File,
}

pub(crate) fn digest(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

pub(crate) fn key_digest() -> String {
    digest(&std::fs::read(age_check("circuit.zkey")).unwrap())
}

/// The settings with one more, which may replace an earlier one.
pub(crate) fn with(mut settings: Settings, name: &'static str, value: &str) -> Settings {
    settings.push((name, value.to_owned()));
    settings
}

/// The files on a coordinator's disk, without the keys of Merkle circuits.
pub(crate) fn on_disk(host: &Host) -> BTreeSet<String> {
    let entries = std::fs::read_dir(host.data.join("keys/circuits")).into_iter().flatten();
    let files = entries.map(Result::unwrap).filter(|entry| !is_merkle_key(&entry.path()));
    files.map(|entry| entry.file_name().into_string().unwrap()).collect()
}

pub(crate) fn read_from_bucket(worker: &Client) -> u64 {
    let page = worker.get("/metrics").unwrap().text;
    let name = "zkpnet_bucket_read_bytes_total";
    if page.contains(name) { metric(&page, name) } else { 0 }
}

impl BucketCluster {
    /// No coordinator runs yet.
    pub(crate) fn prepare(count: usize, start_server: impl FnOnce(&Lab) -> S3Server) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(count, "coordinator");
        let s3 = start_server(&lab);
        // A server mostly waits while it starts, so that needs no turn.
        let turn = File::create(TURN).unwrap();
        turn.lock().unwrap();
        Self { coordinators: hosts.iter().map(|_| None).collect(), hosts, s3, lab, _turn: turn }
    }

    /// A cluster that uses the bucket. `settings` gets the usual ones.
    pub(crate) fn start(count: usize, settings: impl FnOnce(&Self, Settings) -> Settings) -> Self {
        let mut cluster = Self::prepare(count, |_| S3Server::start());
        let settings = settings(&cluster, cluster.s3.settings());
        cluster.found(&settings);
        cluster.until_in_bucket();
        cluster
    }

    /// A lone coordinator that keeps no copies of the bucket's files.
    pub(crate) fn without_cache() -> Self {
        Self::start(1, |cluster, _| cluster.no_cache())
    }

    pub(crate) fn no_cache(&self) -> Settings {
        with(self.s3.settings(), "ZKPNET_BUCKET__CACHE_BYTES_MAX", "0B")
    }

    pub(crate) fn found(&mut self, settings: &Settings) {
        let start =
            |host| Some(self.lab.coordinator_with(host, &JoinMode::Founds(&self.hosts), settings));
        self.coordinators = self.hosts.iter().map(start).collect();
        self.hosts.iter().for_each(|host| self.lab.ready(host));
    }

    /// Starts a coordinator again, and does not wait for it.
    pub(crate) fn restart(&mut self, number: usize, settings: &Settings) -> &mut Process {
        if let Some(running) = self.coordinators[number].take() {
            running.stop();
        }
        let process = self.lab.coordinator_with(&self.hosts[number], &JoinMode::Has, settings);
        self.coordinators[number].insert(process)
    }

    pub(crate) fn log(&self, number: usize) -> String {
        self.coordinators[number].as_ref().unwrap().said()
    }

    pub(crate) fn leader(&self) -> &Host {
        let leads = |host: &&Host| {
            host.client()
                .get("/health")
                .is_ok_and(|health| health.body["raft"]["is_leader"] == true)
        };
        poll_until("a leader", || self.hosts.iter().find(leads))
    }

    /// Runs `zkpnet cluster …`.
    pub(crate) fn operate(&self, args: &[&str]) -> Output {
        self.lab.operate(self.leader(), args)
    }

    /// What `zkpnet cluster files` says.
    pub(crate) fn replica_report(&self) -> Value {
        poll_until("a census", || {
            serde_json::from_slice(&self.operate(&["files", "--output", "json"]).stdout).ok()
        })
    }

    pub(crate) fn until_healthy(&self) {
        let output =
            self.operate(&["wait", "--healthy", "--timeout", "120s", "--stable-for", "100ms"]);
        assert!(output.status.success(), "{}", self.replica_report());
    }

    /// Waits until the cluster uses the bucket, and that has all files.
    pub(crate) fn until_in_bucket(&self) {
        poll_until("the bucket to be in use", || {
            let bucket = self.replica_report()["bucket"].take();
            let is_used = bucket["unused"].is_null() && bucket["error"].is_null();
            (is_used && bucket["missing"]["count"] == 0).then_some(())
        });
    }

    pub(crate) fn until_disks_are_empty(&self) {
        let are_empty = || self.hosts.iter().all(|host| on_disk(host).is_empty());
        poll_until("the copies to be evicted", || are_empty().then_some(()));
    }

    pub(crate) fn cluster_id(&self) -> String {
        let status = self.operate(&["status", "--output", "json"]);
        zkpnet_test_support::lab::field(&status, "cluster_id").as_str().unwrap().to_owned()
    }

    /// The path of a file below the prefix of the settings.
    pub(crate) fn object(&self, digest: &str) -> String {
        format!("{}/files/{digest}", self.cluster_id())
    }

    pub(crate) fn in_bucket(&self) -> BTreeSet<String> {
        self.s3.list(&self.object("")).into_iter().collect()
    }

    /// `zkpnet` as an operator's client of the leader.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = zkpnet();
        command.args(args).arg("--server").arg(self.leader().server());
        command.arg("--token-file").arg(self.lab.path("token"));
        command
    }

    pub(crate) fn add_circuit(&self) {
        let mut add = self.command(&["circuit", "add", "--name", "age"]);
        // With the leader's witness, a worker would not read a task's input from the bucket.
        add.args(["--check-inputs", "worker"]);
        succeeded(
            add.arg("--wasm")
                .arg(age_check("own.wasm"))
                .arg("--zkey")
                .arg(age_check("circuit.zkey")),
        );
    }

    /// Sends a task with about so many bytes of input. It has one attempt, so a fault that is
    /// counted against the task shows.
    pub(crate) fn send(&self, bytes: usize) -> Response {
        let inputs =
            json!({"birth": [2004, 2, 29], "salt": CANARY, "today": 20_261_217, "years": 18});
        let inputs = inputs.to_string().replacen(',', &(" ".repeat(bytes) + ","), 1);
        let body = format!(r#"{{"max_attempts": 1, "inputs": {inputs}}}"#);
        self.leader()
            .client()
            .send("POST", "/api/v1/circuits/age/prove", &[], body.as_bytes())
            .unwrap()
    }

    pub(crate) fn submit(&self, bytes: usize) -> String {
        poll_until("a task to be accepted", || {
            let response = self.send(bytes);
            assert!(matches!(response.status, 202 | 503), "{response:?}");
            Some(response.body["task_id"].as_str().filter(|_| response.status == 202)?.to_owned())
        })
    }

    /// Uploads a file in pieces, from where the leader says. Returns the last response.
    pub(crate) fn upload(&self, file: &[u8]) -> Response {
        let client = self.leader().client();
        let path = format!("/api/v1/uploads/{}", digest(file));
        let token =
            format!("Bearer {}", std::fs::read_to_string(self.lab.path("token")).unwrap().trim());
        let mut response = client.send("GET", &path, &[("authorization", &token)], b"").unwrap();
        while let (200, Some(received)) = (response.status, response.body["received"].as_u64()) {
            let first = (received as usize).min(file.len() - 1);
            let end = file.len().min(first + (4 << 20));
            let range = format!("bytes {first}-{}/{}", end - 1, file.len());
            let headers = [("authorization", token.as_str()), ("content-range", &range)];
            response = client.send("PUT", &path, &headers, &file[first..end]).unwrap();
        }
        response
    }

    pub(crate) fn worker(&self, name: &str, settings: &[(&str, String)]) -> (Process, Client) {
        self.lab.worker_with(name, &self.hosts, settings)
    }

    pub(crate) fn proved(&self, task: &str) -> Value {
        zkpnet_test_support::lab::proved(&self.leader().client(), task)
    }
}
