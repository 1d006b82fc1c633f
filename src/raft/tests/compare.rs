//! A replica detects by itself that its ledger differs.

use super::support::{register, submit};
use crate::membership::outdated::is_other_ledger;
use crate::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_ledger_differs_from_the_others_stops_and_stays_down() {
    let network = InProcessNetwork::default();
    let mut nodes = Vec::new();
    for id in (1..=3).map(NodeId) {
        let folder = tempfile::tempdir().unwrap();
        let config = RaftConfig::new(id, folder.path());
        let (raft, _) = RaftService::start(config, network.transport(id)).await.unwrap();
        nodes.push((raft, folder));
    }
    let members =
        (1..=3).map(|id| (NodeId(id), Member::new(format!("node-{id}"), format!("mem:{id}"))));
    nodes[0].0.initialize(members.collect()).await.unwrap();
    let commit = async |command: zkpnet_ledger::Command| {
        let mut committed = None;
        while committed.is_none() {
            for (raft, _) in &nodes {
                committed = raft.propose(command.clone()).await.ok().or(committed);
            }
        }
        let index = committed.map(|committed| committed.index);
        while nodes.iter().any(|(raft, _)| raft.status().applied < index) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    commit(register()).await;
    for (raft, _) in &nodes {
        assert!(!is_other_ledger(raft.local()).await, "the ledgers are the same");
    }
    let (wrong, folder) = &nodes[2];
    wrong.local().stores.ledger.disturb();
    commit(submit(1, 10)).await;
    // The members' latest reports may be older than the entry after which the ledgers differ.
    while !is_other_ledger(wrong.local()).await {
        assert!(!is_other_ledger(nodes[0].0.local()).await, "a node of the majority stopped");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let mut status = wrong.watch_status();
    let fatal =
        status.wait_for(|status| status.fatal.is_some()).await.unwrap().fatal.clone().unwrap();
    assert!(fatal.contains("its ledger differs"), "{fatal}");
    drop(status);
    wrong.shutdown().await.unwrap();
    let again =
        RaftService::start(RaftConfig::new(NodeId(3), folder.path()), network.transport(NodeId(3)));
    assert!(again.await.unwrap_err().to_string().contains("its ledger differs"));
}
