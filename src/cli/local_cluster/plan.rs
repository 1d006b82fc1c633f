//! The nodes of a local cluster, with their ports and settings.

use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) const COORDINATORS: [Node; 3] =
    [Node::Coordinator(1), Node::Coordinator(2), Node::Coordinator(3)];
/// One more would get the gateway's port.
pub(super) const WORKERS_MAX: u16 = 10;
/// How far the first Raft port is below the base. On macOS, AirPlay listens on port 7000.
const RAFT_BELOW: u16 = if cfg!(target_os = "macos") { 990 } else { 1000 };

/// A process of the cluster. Numbers begin at 1.
#[derive(Clone, Copy)]
pub(super) enum Node {
    Coordinator(u16),
    Worker(u16),
    Gateway,
}

impl Node {
    pub(super) fn name(self) -> String {
        match self {
            Self::Coordinator(n) => format!("coordinator-{n}"),
            Self::Worker(n) => format!("worker-{n}"),
            Self::Gateway => "gateway".to_owned(),
        }
    }
}

#[derive(Debug, clap::Args)]
// The scripts pass their own folder first, and then the user's options.
#[command(args_override_self = true)]
pub(super) struct Plan {
    /// All ports follow from this number: the gateway has N+80, the coordinators N+90 to N+92,
    /// and their internal ports begin at N-1000 and N+1090
    #[arg(long, value_name = "N", default_value_t = 8000)]
    #[arg(value_parser = clap::value_parser!(u16).range(2024..=64000))]
    port_base: u16,
    /// Folder for the nodes' data, logs and process ids
    #[arg(long, value_name = "FOLDER", default_value = "data/cluster")]
    pub(super) data: PathBuf,
    /// How many workers to start, at most 10
    #[arg(long, value_name = "N", default_value_t = 2)]
    #[arg(value_parser = clap::value_parser!(u16).range(0..=i64::from(WORKERS_MAX)))]
    workers: u16,
    /// How many proofs each worker makes at a time
    #[arg(long, value_name = "N")]
    slots: Option<String>,
    /// Folder with further settings, in coordinator-cluster.yaml, worker.yaml and gateway.yaml
    #[arg(long, value_name = "FOLDER")]
    config_dir: Option<PathBuf>,
    /// The zkpnet that the nodes run; by default this one
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Plan {
    /// All nodes, in the order of their start.
    pub(super) fn nodes(&self) -> impl Iterator<Item = Node> {
        COORDINATORS.into_iter().chain((1..=self.workers).map(Node::Worker)).chain([Node::Gateway])
    }

    pub(super) fn folder(&self, node: Node) -> PathBuf {
        self.data.join(node.name())
    }

    pub(super) fn data_key(&self) -> PathBuf {
        self.data.join("data.key")
    }

    fn http_port(&self, node: Node) -> u16 {
        match node {
            Node::Coordinator(n) => self.port_base + 89 + n,
            Node::Worker(n) => self.port_base + 69 + n,
            Node::Gateway => self.port_base + 80,
        }
    }

    pub(super) fn http_address(&self, node: Node) -> String {
        address(self.http_port(node))
    }

    fn grpc_port(&self, n: u16) -> u16 {
        self.port_base + 1089 + n
    }

    fn raft_port(&self, n: u16) -> u16 {
        self.port_base - RAFT_BELOW + n - 1
    }

    /// The command that runs a node. Other settings in this process's environment apply, too.
    pub(super) fn command(&self, node: Node) -> std::io::Result<Command> {
        let mut command =
            Command::new(self.program.clone().map_or_else(std::env::current_exe, Ok)?);
        command
            .env("ZKPNET_HTTP__HOST", HOST)
            .env("ZKPNET_HTTP__PORT", self.http_port(node).to_string());
        let file = match node {
            Node::Coordinator(n) => {
                let peer = |n| format!("coordinator-{n}={}", address(self.raft_port(n)));
                command
                    .arg("coordinator")
                    .env("ZKPNET_COORDINATOR__ID", node.name())
                    .env("ZKPNET_RAFT__NODE_ID", node.name())
                    .env("ZKPNET_RAFT__PEERS", list(peer))
                    .env("ZKPNET_RAFT__HOST", HOST)
                    .env("ZKPNET_RAFT__RAFT_PORT", self.raft_port(n).to_string())
                    .env("ZKPNET_GRPC__HOST", HOST)
                    .env("ZKPNET_GRPC__PORT", self.grpc_port(n).to_string())
                    .env("ZKPNET_STORAGE__DATA_DIR", self.folder(node))
                    .env("ZKPNET_STORAGE__KEY_FILE", self.data_key());
                if self.config_dir.is_none() {
                    command.env("ZKPNET_RAFT__BOOTSTRAP", "true");
                    command.env("ZKPNET_CLUSTER__INSECURE", "true");
                    // The user's own `ZKPNET_…` variable overrides this spelling.
                    command.env("COORDINATOR_KEYS_BUILT_IN_DEV_KEYS", "true");
                }
                "coordinator-cluster.yaml"
            }
            Node::Worker(_) => {
                command
                    .arg("worker")
                    .env("ZKPNET_WORKER__ID", node.name())
                    .env("ZKPNET_WORKER__COORDINATOR_ADDRESS", list(|n| address(self.grpc_port(n))))
                    .env("ZKPNET_STORAGE__DATA_DIR", self.folder(node))
                    .envs(self.slots.iter().map(|slots| ("ZKPNET_PROVER__SLOTS", slots)));
                "worker.yaml"
            }
            Node::Gateway => {
                let coordinators = list(|n| self.http_address(Node::Coordinator(n)));
                command.arg("gateway").env("ZKPNET_GATEWAY__COORDINATORS", coordinators);
                "gateway.yaml"
            }
        };
        match &self.config_dir {
            Some(folder) => command.arg("--config").arg(folder.join(file)),
            None => command.env_remove("ZKPNET_CONFIG"),
        };
        Ok(command)
    }

    /// Where the user finds the nodes and their files.
    pub(super) fn addresses(&self) -> String {
        let url = |node: Node| format!("{:14} http://{}", node.name(), self.http_address(node));
        let mut lines = vec![format!("{}/api/v1/tasks", url(Node::Gateway))];
        lines.extend((1..=3).map(|n| {
            let grpc = address(self.grpc_port(n));
            let raft = address(self.raft_port(n));
            format!("{}/health   workers {grpc}   raft {raft}", url(Node::Coordinator(n)))
        }));
        lines.extend((1..=self.workers).map(|n| format!("{}/health", url(Node::Worker(n)))));
        lines.push(format!("admin token    {}", token_in(&self.data).display()));
        lines.push(format!("logs           {}", self.data.join("log").display()));
        lines.join("\n")
    }
}

pub(super) fn token_in(folder: &Path) -> PathBuf {
    folder.join("admin.token")
}

const HOST: &str = "127.0.0.1";

fn address(port: u16) -> String {
    format!("{HOST}:{port}")
}

/// A list with one entry for each coordinator.
fn list(entry: impl Fn(u16) -> String) -> String {
    [1, 2, 3].map(entry).join(",")
}
