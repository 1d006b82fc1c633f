//! A lone node has no other member that could notice its troubles, so it reports them itself.

use super::support::{register, submit};
use crate::engine::until;
use crate::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::RwLock;
use zkpnet_base::telemetry::liveness::LivenessProbes;

const WAIT_LIMIT: Duration = Duration::from_millis(200);

async fn wait(what: &str, is_met: impl FnMut() -> bool) {
    assert!(until(Instant::now() + Duration::from_secs(60), is_met).await, "in vain: {what}");
}

async fn start(folder: &tempfile::TempDir) -> RaftService {
    let id = NodeId(1);
    let config = RaftConfig { behind_max: WAIT_LIMIT, ..RaftConfig::new(id, folder.path()) };
    let transport = InProcessNetwork::default().transport(id);
    let node = RaftService::start(config, transport).await.unwrap().0;
    node.watch_for_hangs(LivenessProbes::default(), WAIT_LIMIT);
    node.initialize([(id, Member::new("lone", "memory:1"))].into()).await.unwrap();
    wait("it leads", || node.status().is_leading()).await;
    node.propose(register()).await.unwrap();
    node
}

async fn hangs_until_dropped(node: &RaftService, what: &str, cause: impl Sized) {
    wait(what, || node.hanging_members() == ["lone"]).await;
    drop(cause);
    wait("the recovery", || !node.is_hanging()).await;
}

#[tokio::test]
async fn it_hangs_while_its_threads_its_core_or_its_proposals_stand_still() {
    let folder = tempfile::tempdir().unwrap();
    let node = start(&folder).await;
    let gate = Arc::new(RwLock::new(()));
    let blocker = || {
        let gate = gate.clone();
        move || {
            while gate.try_read().is_err() {
                std::thread::park_timeout(Duration::from_millis(5));
            }
        }
    };

    let closed = gate.write().await;
    for _ in 0..node.inner.runtime.metrics().num_workers() {
        let block = blocker();
        node.inner.runtime.spawn(async move { block() });
    }
    hangs_until_dropped(&node, "all threads", closed).await;

    let closed = gate.write().await;
    let block = blocker();
    node.local().raft.external_request(move |_| block());
    hangs_until_dropped(&node, "the core", closed).await;

    let proposal = node.local().proposal_capacity.reserve(1).unwrap();
    hangs_until_dropped(&node, "a proposal", proposal).await;
    node.propose(submit(1, 10)).await.unwrap().reply.unwrap();
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_compaction_excuses_it_only_for_a_while() {
    let folder = tempfile::tempdir().unwrap();
    let node = start(&folder).await;
    node.local().is_compacting.store(true, Ordering::Relaxed);
    let blocked = node.local().stores.ledger.block_writes().unwrap();
    let proposer = node.clone();
    // Applying blocks at the first entry that is due to be written to the file.
    let proposals = tokio::spawn(async move {
        for number in 0..=u64::MAX {
            let _ = proposer.propose(submit(number, 10)).await;
        }
    });
    let is_stalled =
        || node.report().facts.findings.iter().any(|finding| finding.code == "member_stalled");
    wait("both findings", || is_stalled() && node.is_hanging()).await;
    proposals.abort();
    drop(blocked);
    wait("the recovery", || !is_stalled() && !node.is_hanging()).await;
    node.shutdown().await.unwrap();
}
