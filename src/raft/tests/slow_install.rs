//! A member needs long for a snapshot, or gets only a part of one.

use super::support::{log_id, register, submit};
use crate::engine::until;
use crate::transport::PeerHandler as _;
use crate::types::SnapshotMeta;
use crate::{
    AddressError, InProcessNetwork, Member, NodeId, PeerEndpoint, PeerReply, PeerRequest,
    PeerTransport, RaftConfig, RaftService, TransportError,
};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use openraft::Vote;
use openraft::raft::InstallSnapshotRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

#[derive(Default)]
struct Chunks {
    /// The first chunks that were accepted.
    first: AtomicU32,
    /// The last chunks that were sent.
    last: AtomicU32,
}

/// A transport that counts the chunks of snapshots.
struct Counting(Arc<dyn PeerTransport>, Arc<Chunks>);

impl PeerTransport for Counting {
    fn serve(&self, endpoint: PeerEndpoint) {
        self.0.serve(endpoint);
    }

    fn call(
        &self,
        to: NodeId,
        member: &Member,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>> {
        let (is_first, is_last) = match &request {
            PeerRequest::InstallSnapshot(chunk) => (chunk.offset == 0, chunk.done),
            _ => (false, false),
        };
        let chunks = self.1.clone();
        chunks.last.fetch_add(is_last.into(), Ordering::Relaxed);
        let count = move |reply: &Result<_, _>| {
            chunks.first.fetch_add((is_first && reply.is_ok()).into(), Ordering::Relaxed);
        };
        self.0.call(to, member, request, time_limit).inspect(count).boxed()
    }

    fn call_address(
        &self,
        address: String,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>> {
        self.0.call_address(address, request, time_limit)
    }

    fn close(&self) {
        self.0.close();
    }
}

async fn wait(what: &str, is_met: impl FnMut() -> bool) {
    assert!(until(Instant::now() + Duration::from_secs(60), is_met).await, "in vain: {what}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_installation_is_reported_and_is_not_repeated() {
    let network = InProcessNetwork::default();
    let folder = tempfile::tempdir().unwrap();
    let ids = [1, 2, 3].map(NodeId);
    let mut nodes = Vec::new();
    let chunks = Arc::<Chunks>::default();
    for id in ids {
        let config = RaftConfig {
            snapshot_time_limit: Duration::from_millis(400),
            behind_max: Duration::from_millis(400),
            snapshot_after_entries: 20,
            snapshot_chunk_bytes: 512,
            log_entries_kept: 0,
            // A loaded machine must not cause an election.
            election_timeout_max: Duration::from_secs(4),
            ..RaftConfig::new(id, folder.path().join(id.to_string()))
        };
        let transport = Arc::new(Counting(network.transport(id), chunks.clone()));
        nodes.push(RaftService::start(config, transport).await.unwrap().0);
    }
    let members = ids.map(|id| (id, Member::new(format!("node-{id}"), "memory:1")));
    nodes[0].initialize(members.into()).await.unwrap();
    wait("all know the members", || nodes.iter().all(|node| node.members().len() == 3)).await;
    wait("a leader", || nodes.iter().any(|node| node.status().is_leading())).await;
    nodes.sort_by_key(|node| !node.status().is_leading());
    let leader = &nodes[0];
    let slow = &nodes[2];
    network.isolate(slow.node(), ids);
    for command in [register(), submit(1, 10), submit(2, 10)] {
        leader.propose(command).await.unwrap().reply.unwrap();
    }
    leader.trigger_snapshot().await.unwrap();
    wait("the purge", || leader.status().purged > slow.status().last_log).await;

    let blocked = slow.local().stores.ledger.block_writes().unwrap();
    network.heal();
    let is_reported =
        || slow.report().facts.findings.iter().any(|finding| finding.detail.contains("snapshot"));
    wait("the finding", is_reported).await;
    wait("the installation", || slow.local().is_rewriting_ledger()).await;
    wait("its report", || {
        let reports = leader.peer_reports();
        reports.get(&slow.node()).is_some_and(|(report, _)| !report.facts.findings.is_empty())
    })
    .await;
    // The next snapshot becomes due, and the member needs longer than openraft would wait.
    let sent = leader.status().snapshot;
    let asked = chunks.last.load(Ordering::Relaxed);
    for number in 3..30 {
        leader.propose(submit(number, 10)).await.unwrap().reply.unwrap();
    }
    wait("the leader's questions", || chunks.last.load(Ordering::Relaxed) > asked + 5).await;
    assert!(is_reported());
    drop(blocked);
    let last = leader.propose(submit(30, 10)).await.unwrap().index;
    wait("it catches up", || slow.status().applied >= Some(last) && !is_reported()).await;
    assert_eq!(chunks.first.load(Ordering::Relaxed), 1);
    wait("the next snapshot", || leader.status().snapshot > sent).await;
    for node in &nodes {
        node.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn the_part_of_a_snapshot_is_deleted_when_no_more_comes() {
    let id = NodeId(2);
    let folder = tempfile::tempdir().unwrap();
    let config = RaftConfig {
        snapshot_time_limit: Duration::from_millis(200),
        ..RaftConfig::new(id, folder.path())
    };
    let transport = InProcessNetwork::default().transport(id);
    let node = RaftService::start(config, transport).await.unwrap().0;
    let chunk = InstallSnapshotRequest {
        vote: Vote::new_committed(1, NodeId(1)),
        meta: SnapshotMeta { last_log_id: Some(log_id(1, 9)), ..SnapshotMeta::default() },
        offset: 0,
        data: vec![7; 100],
        done: false,
    };
    node.local().handle(Some(NodeId(1)), PeerRequest::InstallSnapshot(chunk)).await.unwrap();
    let has_part = || !node.local().receiving.try_lock().is_ok_and(|part| part.is_none());
    assert!(has_part());
    wait("its deletion", || !has_part()).await;
    node.shutdown().await.unwrap();
}
