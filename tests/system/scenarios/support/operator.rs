//! What an operator does to a running cluster: commands, and changes of its members.

use super::cluster::Cluster;
use super::poll_until;
use serde_json::json;
use std::process::Command;
use std::time::Duration;
use zkpnet_test_support::{succeeded, without_settings, zkpnet};

const WAIT_LIMIT: Duration = Duration::from_secs(5);

impl Cluster {
    /// `zkpnet cluster …` on a host, where the names of all hosts resolve.
    pub(crate) fn command(&self, host: &str, args: &[&str]) -> Command {
        let mut command = self.lab.command(host, zkpnet().get_program());
        without_settings(&mut command);
        command.arg("cluster").args(args).env("ZKPNET_SERVER", format!("http://{host}:8090"));
        command
    }

    /// Runs `zkpnet cluster wait --healthy`. It ends as soon as the cluster is healthy.
    pub(crate) fn wait_healthy(&self) {
        let args = ["wait", "--healthy", "--timeout", "60s", "--stable-for", "100ms"];
        succeeded(&mut self.command(&self.leader(), &args));
    }

    /// Asks the leader once to remove a member. Succeeds if it is no member any more.
    pub(crate) fn try_remove(&self, host: &str) -> Option<()> {
        let client = self.client(&self.leader_now(&self.others(host))?, WAIT_LIMIT);
        let response = client.post("/api/v1/cluster/remove", &[], &json!({"member": host})).ok()?;
        // 409 says that another change is running, or that too few members are in reach.
        assert!(matches!(response.status, 200 | 404 | 409 | 503), "{response:?}");
        matches!(response.status, 200 | 404).then_some(())
    }

    /// Whether the leader says now that the host votes and answers.
    pub(crate) fn is_voter(&self, host: &str) -> bool {
        let leader = self.leader_now(&self.coordinators);
        let reply = leader
            .and_then(|address| self.client(&address, WAIT_LIMIT).get("/api/v1/cluster").ok());
        reply.as_ref().and_then(|response| response.body["members"].as_array()).is_some_and(
            |members| {
                let mut voters = members.iter().filter(|member| member["kind"] == "voter");
                voters.any(|member| member["name"] == host && member["reachable"] == true)
            },
        )
    }

    /// Makes a voter the leader.
    pub(crate) fn lead_with(&self, host: &str) {
        poll_until(&format!("{host} to lead"), || {
            let client = self.client(&self.leader(), Duration::from_secs(10));
            let _ = client.post("/api/v1/cluster/transfer-leader", &[], &json!({"to": host}));
            self.view(host)?.is_leader.then_some(())
        });
    }
}
