//! The configuration files of a cluster's processes, as an operator would write them. Heartbeats
//! and election timeouts have their defaults.

use std::fs;
use std::path::{Path, PathBuf};
use zkpnet_test_support::system::set_mode;

/// So low that a witness of moderate size is streamed.
const BODY_LIMIT: &str = "128KiB";

/// What the configuration files have in common.
pub(crate) struct Configs<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) founders: &'a [String],
    pub(crate) lease: &'a str,
    /// The value of `worker.programs`.
    pub(crate) programs: Option<String>,
}

impl Configs<'_> {
    /// The folder for a host's data.
    pub(crate) fn data(&self, host: &str) -> PathBuf {
        self.folder.join("data").join(host)
    }

    /// Writes the key that the coordinators encrypt inputs with.
    pub(crate) fn write_data_key(&self) {
        let path = self.folder.join("data.key");
        fs::write(&path, "42".repeat(32)).unwrap();
        set_mode(&path, 0o600);
    }

    /// A founding member. The first one in the list creates the cluster.
    pub(crate) fn founder(&self, host: &str) -> PathBuf {
        let bootstrap = self.founders.first().is_some_and(|first| first == host);
        let mut members = format!("  bootstrap: {bootstrap}\n  peers:\n");
        for founder in self.founders {
            members
                .push_str(&format!("    - id: \"{founder}\"\n      address: \"{founder}:7000\"\n"));
        }
        self.coordinator(host, &members)
    }

    /// A coordinator that joins a running cluster.
    pub(crate) fn joiner(&self, host: &str) -> PathBuf {
        let mut members = format!("  advertise_address: \"{host}:7000\"\n  join:\n");
        for founder in self.founders.iter().filter(|founder| *founder != host) {
            members.push_str(&format!("    - \"{founder}:7000\"\n"));
        }
        self.coordinator(host, &members)
    }

    /// A coordinator that waits until an operator adds it.
    pub(crate) fn waiter(&self, host: &str) -> PathBuf {
        self.coordinator(host, &format!("  advertise_address: \"{host}:7000\"\n"))
    }

    fn coordinator(&self, host: &str, members: &str) -> PathBuf {
        let data = self.data(host);
        let key = self.folder.join("data.key");
        let lease = self.lease;
        fs::create_dir_all(&data).unwrap();
        let text = format!(
            "coordinator:
  id: \"{host}\"
cluster:
  insecure: true
  allow_plaintext: true
auth:
  required: false
http:
  workers: 2
  body_limit_bytes: {BODY_LIMIT}
raft:
  node_id: \"{host}\"
{members}storage:
  data_dir: \"{}\"
  key_file: \"{}\"
keys:
  built_in_dev_keys: true
tasks:
  lease_duration: {lease}
  retry_backoff_base: 50ms
  retry_backoff_max: 1s
verifier:
  threads: 1
shutdown:
  grace: 5s
",
            data.display(),
            key.display(),
        );
        self.write(host, &text)
    }

    /// A worker that knows every founding coordinator.
    pub(crate) fn worker(&self, host: &str) -> PathBuf {
        let data = self.data(host);
        fs::create_dir_all(&data).unwrap();
        let coordinators: Vec<String> =
            self.founders.iter().map(|founder| format!("\"{founder}:9090\"")).collect();
        let text = format!(
            "worker:
  id: \"{host}\"
  coordinator_address: [{}]
  programs: {}
cluster:
  insecure: true
  allow_plaintext: true
storage:
  data_dir: \"{}\"
prover:
  slots: 1
  threads: 1
shutdown:
  grace: 10s
",
            coordinators.join(", "),
            self.programs.as_deref().unwrap_or("[]"),
            data.display(),
        );
        self.write(host, &text)
    }

    /// The gateway for these coordinators.
    pub(crate) fn gateway(&self, host: &str, coordinators: &[String]) -> PathBuf {
        let coordinators: Vec<String> =
            coordinators.iter().map(|host| format!("\"{host}:8090\"")).collect();
        let text = format!(
            "gateway:
  coordinators: [{}]
cluster:
  insecure: true
  allow_plaintext: true
auth:
  required: false
http:
  body_limit_bytes: {BODY_LIMIT}
shutdown:
  grace: 5s
",
            coordinators.join(", ")
        );
        self.write(host, &text)
    }

    fn write(&self, host: &str, text: &str) -> PathBuf {
        let path = self.folder.join(format!("{host}.yaml"));
        fs::write(&path, text).unwrap();
        path
    }
}
