//! A member whose release is too old to run beside this one.

use crate::transport::PeerRequest;
use crate::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use std::time::{Duration, Instant};
use zkpnet_ledger::RulesVersion;

const LIMIT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_rules_before_8_is_told_to_stop_all_nodes_once() {
    let network = InProcessNetwork::default();
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for (id, rules_max) in [(NodeId(1), RulesVersion::NEWEST), (NodeId(2), RulesVersion(8))] {
        let config =
            RaftConfig { rules_max, ..RaftConfig::new(id, folder.path().join(id.to_string())) };
        nodes.push(RaftService::start(config, network.transport(id)).await.unwrap().0);
    }
    let member = |id| Member::new(format!("node-{id}"), format!("mem:{id}"));
    nodes[0].initialize([1, 2].map(|id| (NodeId(id), member(id))).into()).await.unwrap();
    let from_older = network.transport(NodeId(2));
    let began = Instant::now();
    loop {
        let reply = from_older.call(NodeId(1), &member(1), PeerRequest::ReadIndex, LIMIT).await;
        if reply.is_err_and(|error| error.to_string().contains("Stop all nodes once")) {
            break;
        }
        assert!(began.elapsed() < LIMIT, "it was never refused");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for node in nodes {
        node.shutdown().await.unwrap();
    }
}
