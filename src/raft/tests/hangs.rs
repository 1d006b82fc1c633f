//! Three nodes in one process, of which some hang.

use super::support::{register, submit};
use crate::engine::until;
use crate::{AdminError, InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use std::time::{Duration, Instant};
use zkpnet_base::telemetry::liveness::LivenessProbes;

const WAIT_LIMIT: Duration = Duration::from_secs(2);
/// A lease that a loaded machine does not miss.
const LONG_LEASE: Duration = Duration::from_secs(4);

struct Cluster {
    network: InProcessNetwork,
    nodes: Vec<RaftService>,
    _folder: tempfile::TempDir,
}

impl Cluster {
    async fn start(lease: Duration) -> Self {
        let network = InProcessNetwork::default();
        let folder = tempfile::tempdir().unwrap();
        let mut nodes = Vec::new();
        for id in (1..=3).map(NodeId) {
            let config = RaftConfig {
                election_timeout_min: lease / 2,
                election_timeout_max: lease,
                ..RaftConfig::new(id, folder.path().join(id.to_string()))
            };
            nodes.push(RaftService::start(config, network.transport(id)).await.unwrap().0);
        }
        let members = nodes.iter().map(|node| (node.node(), Member::new(name(node), "memory:1")));
        nodes[0].initialize(members.collect()).await.unwrap();
        wait("all know the members", || nodes.iter().all(|node| node.members().len() == 3)).await;
        Self { network, nodes, _folder: folder }
    }

    /// The leader, and then the followers.
    async fn by_role(&self) -> [&RaftService; 3] {
        let mut found = None;
        wait("a leader", || {
            found = self.nodes.iter().position(is_leading);
            found.is_some()
        })
        .await;
        std::array::from_fn(|offset| &self.nodes[(found.unwrap() + offset) % 3])
    }
}

fn name(node: &RaftService) -> String {
    format!("node-{}", node.node())
}

fn is_leading(node: &RaftService) -> bool {
    node.status().is_leading()
}

async fn wait(what: &str, is_met: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(90);
    assert!(until(deadline, is_met).await, "waited in vain: {what}");
}

/// Gives the node a probe that does not answer. The node hangs until the result is dropped.
fn hang(node: &RaftService) -> BoxFuture<'static, ()> {
    let probes = LivenessProbes::default();
    let mut probe = probes.clone().respond_for_runtime("test").boxed();
    assert!(probe.as_mut().now_or_never().is_none());
    node.watch_for_hangs(probes, WAIT_LIMIT / 2);
    probe
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is slow"]
async fn a_leader_that_cannot_apply_hands_over_and_does_not_get_the_leadership_back() {
    let cluster = Cluster::start(LONG_LEASE).await;
    let [old, first, second] = cluster.by_role().await;
    old.propose(register()).await.unwrap();
    old.watch_for_hangs(LivenessProbes::default(), WAIT_LIMIT);
    let blocked = old.local().stores.ledger.block_writes().unwrap();
    let proposer = old.clone();
    // Applying blocks at the first entry that is due to be written to the file.
    tokio::spawn(async move {
        let mut number = 0;
        while proposer.propose(submit(number, 10)).await.is_ok() {
            number += 1;
        }
    });
    wait("another leader", || is_leading(first) || is_leading(second)).await;
    let new = if is_leading(first) { first } else { second };
    wait("all know of the hang", || {
        cluster.nodes.iter().all(|node| node.hanging_members() == [name(old)])
    })
    .await;
    new.propose(submit(1_000_000, 10)).await.unwrap().reply.unwrap();
    let hangs = AdminError::Unavailable(format!("node {} hangs", old.node()));
    assert_eq!(new.transfer_leadership(Some(old.node())).await, Err(hangs));
    drop(blocked);
    wait("the recovery", || old.hanging_members().is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is slow"]
async fn a_leader_that_hangs_goes_on_leading_while_the_others_hang_or_rest() {
    let cluster = Cluster::start(LONG_LEASE).await;
    let [leader, first, second] = cluster.by_role().await;
    let term = leader.status().term;
    let followers = [hang(first), hang(second)];
    wait("both followers hang", || leader.hanging_members().len() == 2).await;
    let _leader = hang(leader);
    wait("all hang", || leader.hanging_members().len() == 3).await;
    drop(followers);
    wait("the followers recover", || leader.hanging_members() == [name(leader)]).await;
    let has_changed = || leader.status().term != term;
    assert!(!until(Instant::now() + WAIT_LIMIT / 4, has_changed).await);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is slow"]
async fn nodes_that_hang_start_an_election_late_but_do_start_one() {
    let lease = Duration::from_millis(600);
    let cluster = Cluster::start(lease).await;
    cluster.by_role().await;
    let _hanging: Vec<_> = cluster.nodes.iter().map(hang).collect();
    wait("all hang", || cluster.nodes.iter().all(|node| node.hanging_members().len() == 3)).await;
    // The node that hung first may still be handing over, or load may have caused an election. An
    // entry that all have applied shows that both are over, and when all last heard of the leader.
    let began = Instant::now();
    let (heard_after, [old, first, second]) = loop {
        assert!(began.elapsed() < Duration::from_secs(90), "no leader stays");
        let now = Instant::now();
        let nodes = cluster.by_role().await;
        if nodes[0].propose(register()).await.is_ok() {
            let last = nodes[0].status();
            let is_settled = |node: &&RaftService| {
                let status = node.status();
                status.term == last.term && status.applied >= last.last_log
            };
            if until(now + lease, || nodes.iter().all(is_settled)).await {
                break (now, nodes);
            }
        }
        tokio::time::sleep(lease / 4).await;
    };
    cluster.network.isolate(old.node(), [first.node(), second.node()]);
    wait("another leader", || is_leading(first) || is_leading(second)).await;
    assert!(heard_after.elapsed() > lease * 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_runtime_hangs_tells_its_node_that_it_leads_no_more() {
    let cluster = Cluster::start(Duration::from_secs(1)).await;
    let [old, first, second] = cluster.by_role().await;
    let published = old.watch_status();
    wait("the published leadership", || published.borrow().is_leading()).await;
    let block = |_| {
        let (held, dropped) = std::sync::mpsc::channel::<()>();
        old.inner.runtime.spawn(async move { dropped.recv() });
        held
    };
    let blocked: Vec<_> = (0..old.inner.runtime.metrics().num_workers()).map(block).collect();
    wait("another leader", || is_leading(first) || is_leading(second)).await;
    // The watch must not need the runtime to begin.
    old.watch_for_hangs(LivenessProbes::default(), WAIT_LIMIT);
    wait("the published deposition", || !published.borrow().is_leading()).await;
    drop(blocked);
    for node in &cluster.nodes {
        node.shutdown().await.unwrap();
    }
}
