//! Commands that run each role alone, for tests that choose its standard error or its signals.

use crate::durability::support::{Client, free_port, zkpnet};
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

pub(crate) const ROLES: [&str; 4] = ["dev", "coordinator", "worker", "gateway"];

/// What one process needs around it.
pub(crate) struct RoleFixture {
    pub(crate) client: Client,
    pub(crate) folder: tempfile::TempDir,
    /// A server that never answers. Workers and gateways take it for their coordinator.
    pub(crate) silent: TcpListener,
    port: u16,
}

impl RoleFixture {
    pub(crate) fn new() -> Self {
        let port = free_port();
        let limit = Duration::from_secs(30);
        Self {
            client: Client::with_limits(&format!("127.0.0.1:{port}"), limit, limit),
            folder: tempfile::tempdir().unwrap(),
            silent: TcpListener::bind("127.0.0.1:0").unwrap(),
            port,
        }
    }

    pub(crate) fn command(&self, role: &str) -> Command {
        let mut command = zkpnet();
        command.arg(role).current_dir(self.folder.path());
        let mut set = |name: &str, value: &str| {
            command.env(format!("ZKPNET_{name}"), value);
        };
        set("HTTP__HOST", "127.0.0.1");
        set("HTTP__PORT", &self.port.to_string());
        set("STORAGE__DATA_DIR", self.folder.path().join("data").to_str().unwrap());
        set("SHUTDOWN__GRACE", "1s");
        // Keys would only cost time.
        set("PROVER__PRELOAD", "");
        let silent = self.silent.local_addr().unwrap().to_string();
        match role {
            "worker" => {
                set("WORKER__ID", "worker-1");
                set("WORKER__COORDINATOR_ADDRESS", &silent);
            }
            "gateway" => set("GATEWAY__COORDINATORS", &silent),
            "coordinator" => {
                let [raft, grpc] = [free_port(), free_port()];
                set("COORDINATOR__ID", "coordinator-1");
                set("RAFT__BOOTSTRAP", "true");
                set("RAFT__HOST", "127.0.0.1");
                set("RAFT__RAFT_PORT", &raft.to_string());
                set("RAFT__ADVERTISE_ADDRESS", &format!("127.0.0.1:{raft}"));
                set("GRPC__HOST", "127.0.0.1");
                set("GRPC__PORT", &grpc.to_string());
            }
            _ => {}
        }
        command
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.client.get("/livez").is_ok_and(|response| response.status == 200)
    }
}
