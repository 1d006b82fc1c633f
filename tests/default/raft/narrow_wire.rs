//! A follower that catches up over a slow network.

use crate::raft::support::{WAIT_LIMIT, register, submit};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use zkpnet_raft::{
    AddressError, InProcessNetwork, Member, NodeId, PeerEndpoint, PeerReply, PeerRequest,
    PeerTransport, RaftConfig, RaftService, Role, TransportError,
};

/// Size of each entry that the follower lacks.
const ENTRY_BYTES: usize = 300_000;
/// 24 Mbit/s. A full message to a follower takes more than a second, while the heartbeat interval
/// is 100 ms.
const BYTES_PER_MS: u64 = 3_000;

/// A transport on which entries for one member take the time that their bytes need. All other
/// messages overtake them.
struct Wire {
    below: Arc<dyn PeerTransport>,
    /// The member behind the slow network; 0 for none.
    slow: Arc<AtomicU64>,
    free_at: Mutex<Instant>,
}

impl PeerTransport for Wire {
    fn serve(&self, endpoint: PeerEndpoint) {
        self.below.serve(endpoint);
    }

    fn call(
        &self,
        to: NodeId,
        member: &Member,
        request: PeerRequest,
        limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>> {
        let entries = match &request {
            PeerRequest::AppendEntries(request) => request.entries.len(),
            _ => 0,
        };
        if entries == 0 || self.slow.load(Ordering::SeqCst) != to.0 {
            return self.below.call(to, member, request, limit);
        }
        let arrives = {
            let mut free_at = self.free_at.lock().unwrap();
            let takes = Duration::from_millis((entries * ENTRY_BYTES) as u64 / BYTES_PER_MS);
            *free_at = (*free_at).max(Instant::now()) + takes;
            *free_at
        };
        // A sent message arrives even if the sender no longer waits for the answer.
        let call = self.below.call(to, member, request, WAIT_LIMIT);
        let sent = tokio::spawn(async move {
            tokio::time::sleep_until(arrives.into()).await;
            call.await
        });
        Box::pin(async move {
            let answered = tokio::time::timeout(limit, sent).await;
            answered.map_or(Err(TransportError::TimedOut { to, time_limit: limit }), Result::unwrap)
        })
    }

    fn call_address(
        &self,
        address: String,
        request: PeerRequest,
        limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>> {
        self.below.call_address(address, request, limit)
    }

    fn close(&self) {
        self.below.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is slow"]
async fn a_follower_behind_a_slow_network_catches_up_and_hears_its_leader_meanwhile() {
    let network = InProcessNetwork::default();
    let slow = Arc::new(AtomicU64::new(0));
    let folders: BTreeMap<NodeId, _> =
        (1..=3).map(|id| (NodeId(id), tempfile::tempdir().unwrap())).collect();
    let start = async |id: NodeId| {
        let below = network.transport(id);
        let wire =
            Arc::new(Wire { below, slow: slow.clone(), free_at: Mutex::new(Instant::now()) });
        RaftService::start(RaftConfig::new(id, folders[&id].path()), wire).await.unwrap().0
    };
    let mut nodes = BTreeMap::new();
    for &id in folders.keys() {
        nodes.insert(id, start(id).await);
    }
    let members =
        (1..=3).map(|id| (NodeId(id), Member::new(format!("node-{id}"), format!("mem:{id}"))));
    nodes[&NodeId(1)].initialize(members.collect()).await.unwrap();
    let leader = crate::raft::support::poll_until("a leader", || {
        nodes.values().find(|raft| raft.status().role == Role::Leader).cloned()
    })
    .await;
    leader.propose(register()).await.unwrap().reply.unwrap();
    let away = nodes.keys().copied().find(|id| *id != leader.node()).unwrap();
    nodes.remove(&away).unwrap().shutdown().await.unwrap();
    for number in 0..40 {
        leader.propose(submit(number, ENTRY_BYTES)).await.unwrap().reply.unwrap();
    }
    let target = leader.status().last_log;
    let term = leader.status().term;

    slow.store(away.0, Ordering::SeqCst);
    let back = start(away).await;
    let began = Instant::now();
    let mut longest_silence = Duration::ZERO;
    while back.status().applied < target {
        assert!(began.elapsed() < WAIT_LIMIT, "it has {:?} of {target:?}", back.status().last_log);
        longest_silence = longest_silence.max(back.leader_heard_ago().unwrap_or_default());
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    println!(
        "level after {:?}; the leader was silent for {longest_silence:?} at most",
        began.elapsed()
    );
    // A follower that hears nothing for a second regards its leader as lost.
    assert!(
        longest_silence < Duration::from_secs(1),
        "the leader was silent for {longest_silence:?}"
    );
    assert_eq!(leader.status().term, term, "there was an election");
}
