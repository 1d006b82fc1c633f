//! Nodes that return with an older state of their disk, or restart in the middle of an operation.
//! What a majority acknowledged must stay.

use crate::raft::support::{config, has_task, poll_until, register, submit};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use zkpnet_raft::{
    AddressError, InProcessNetwork, Member, NodeId, PeerEndpoint, PeerReply, PeerRequest,
    PeerTransport, RaftConfig, RaftService, Role, TransportError,
};
use zkpnet_test_support::system::read_locked;

/// Copies a folder as a crash at this moment would leave it.
pub(crate) fn crash_copy(from: &Path) -> TempDir {
    let to = tempfile::tempdir().unwrap();
    copy_folder(from, to.path());
    to
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let kind = entry.file_type().unwrap();
        if kind.is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()));
        } else if kind.is_file() {
            let content = read_locked(&entry.path()).unwrap();
            std::fs::write(to.join(entry.file_name()), content).unwrap();
        }
    }
}

/// A transport that loses entries to some nodes, but delivers heartbeats. A node that does not
/// serve can send requests, but receives none.
struct Lossy {
    below: Arc<dyn PeerTransport>,
    starved: Arc<Mutex<BTreeSet<NodeId>>>,
    serves: bool,
}

impl PeerTransport for Lossy {
    fn serve(&self, endpoint: PeerEndpoint) {
        if self.serves {
            self.below.serve(endpoint);
        }
    }

    fn call(
        &self,
        to: NodeId,
        member: &Member,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>> {
        let has_entries =
            matches!(&request, PeerRequest::AppendEntries(request) if !request.entries.is_empty());
        if has_entries && self.starved.lock().unwrap().contains(&to) {
            return Box::pin(async move {
                tokio::time::sleep(time_limit).await;
                Err(TransportError::TimedOut { to, time_limit })
            });
        }
        self.below.call(to, member, request, time_limit)
    }

    fn call_address(
        &self,
        address: String,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>> {
        self.below.call_address(address, request, time_limit)
    }

    fn close(&self) {
        if self.serves {
            self.below.close();
        }
    }
}

/// Three nodes whose folders can be exchanged.
struct Three {
    network: InProcessNetwork,
    starved: Arc<Mutex<BTreeSet<NodeId>>>,
    folders: BTreeMap<NodeId, TempDir>,
    nodes: BTreeMap<NodeId, RaftService>,
}

impl Three {
    async fn start() -> Self {
        let folders = (1..=3).map(|id| (NodeId(id), tempfile::tempdir().unwrap())).collect();
        let network = InProcessNetwork::default();
        let starved = Arc::default();
        let mut three = Self { network, starved, folders, nodes: BTreeMap::new() };
        three.run_all().await;
        let members =
            (1..=3).map(|id| (NodeId(id), Member::new(format!("node-{id}"), format!("mem:{id}"))));
        three.nodes[&NodeId(1)].initialize(members.collect()).await.unwrap();
        three
    }

    async fn run_all(&mut self) {
        for (id, folder) in &self.folders {
            if !self.nodes.contains_key(id) {
                let raft = self.process(*id, folder.path(), true).await;
                self.nodes.insert(*id, raft);
            }
        }
    }

    async fn process(&self, id: NodeId, folder: &Path, serves: bool) -> RaftService {
        let below = self.network.transport(id);
        let transport = Arc::new(Lossy { below, starved: self.starved.clone(), serves });
        let config = RaftConfig { hand_over_time_limit: Duration::ZERO, ..config(id, folder) };
        RaftService::start(config, transport).await.unwrap().0
    }

    /// Stops nodes. They are isolated first, so that a leader stops before it is deposed.
    async fn stop(&mut self, ids: &[NodeId]) {
        for id in ids {
            self.network.isolate(*id, self.folders.keys().copied());
        }
        for id in ids {
            self.nodes.remove(id).unwrap().shutdown().await.unwrap();
        }
        self.network.heal();
    }

    fn ids(&self) -> Vec<NodeId> {
        self.folders.keys().copied().collect()
    }

    fn others(&self, id: NodeId) -> Vec<NodeId> {
        self.ids().into_iter().filter(|other| *other != id).collect()
    }

    /// Waits for a leader that all nodes follow.
    async fn leader(&self) -> NodeId {
        poll_until("a leader that all follow", || {
            let leader =
                self.nodes.values().find(|raft| raft.status().role == Role::Leader)?.node();
            let follows =
                |raft: &RaftService| raft.status().leader.is_some_and(|known| known.id == leader);
            self.nodes.values().all(follows).then_some(leader)
        })
        .await
    }

    async fn level(&self) {
        poll_until("all have applied the same", || {
            let last = self.nodes.values().map(|raft| raft.status().last_log).max()?;
            self.nodes.values().all(|raft| raft.status().applied == last).then_some(())
        })
        .await;
    }

    /// Proposes tasks to one node. Returns the numbers of those that were acknowledged.
    async fn submit(raft: &RaftService, numbers: std::ops::Range<u64>) -> Vec<u64> {
        let mut acknowledged = Vec::new();
        for number in numbers {
            if raft.propose(submit(number, 10)).await.is_ok_and(|done| done.reply.is_ok()) {
                acknowledged.push(number);
            }
        }
        acknowledged
    }

    async fn assert_everywhere(&self, tasks: &[u64]) {
        self.level().await;
        for (id, raft) in &self.nodes {
            let lost: Vec<_> = tasks.iter().filter(|number| !has_task(raft, **number)).collect();
            assert!(lost.is_empty(), "node {id} lacks acknowledged tasks: {lost:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_leaders_folder_does_not_lead_beside_it() {
    let three = Three::start().await;
    let leader = three.leader().await;
    let raft = three.nodes[&leader].clone();
    raft.propose(register()).await.unwrap().reply.unwrap();
    three.level().await;
    let folder = crash_copy(three.folders[&leader].path());
    // The copy can send requests to the others, and they answer. Their own requests go to the
    // original.
    let copy = three.process(leader, folder.path(), false).await;
    let mut acknowledged = Vec::new();
    for number in 0..10 {
        acknowledged.extend(Three::submit(&raft, number..number + 1).await);
        acknowledged.extend(Three::submit(&copy, 100 + number..101 + number).await);
    }
    assert_eq!(acknowledged, (0..10).collect::<Vec<_>>(), "the copy acknowledged tasks");
    three.assert_everywhere(&acknowledged).await;
    copy.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_returns_on_an_older_state_of_its_disk_overwrites_nothing() {
    let mut three = Three::start().await;
    let leader = three.leader().await;
    three.nodes[&leader].propose(register()).await.unwrap().reply.unwrap();
    three.level().await;
    // According to the older state, the node leads its term.
    let older = crash_copy(three.folders[&leader].path());
    let mut acknowledged = Three::submit(&three.nodes[&leader], 0..10).await;
    assert_eq!(acknowledged.len(), 10);
    three.level().await;
    three.stop(&three.ids()).await;
    three.folders.insert(leader, older);
    three.run_all().await;
    let next = three.leader().await;
    let newer = Three::submit(&three.nodes[&next], 100..110).await;
    assert!(!newer.is_empty(), "nothing is acknowledged any more");
    acknowledged.extend(newer);
    three.assert_everywhere(&acknowledged).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_restarts_at_once_answers_no_read_from_the_past() {
    let mut three = Three::start().await;
    let leader = three.leader().await;
    let raft = three.nodes[&leader].clone();
    raft.propose(register()).await.unwrap().reply.unwrap();
    Three::submit(&raft, 0..5).await;
    three.level().await;
    // One follower has the newest task, and stops with the leader. The other one receives only
    // heartbeats.
    let [with, without] = three.others(leader)[..] else { panic!("three nodes") };
    three.starved.lock().unwrap().insert(without);
    raft.propose(submit(100, 10)).await.unwrap().reply.unwrap();
    // The index of the newest committed entry is only written with the next entry.
    let disk = crash_copy(three.folders[&leader].path());
    drop(raft);
    three.stop(&[leader, with]).await;
    three.folders.insert(leader, disk);
    let again = three.process(leader, three.folders[&leader].path(), true).await;
    three.nodes.insert(leader, again.clone());
    // Once a read barrier succeeds, the task must be there. That may take until the other follower
    // is back.
    let read = tokio::spawn(async move {
        while again.read_barrier().await.is_err() {}
        has_task(&again, 100)
    });
    for _ in 0..20 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        if read.is_finished() {
            break;
        }
    }
    three.starved.lock().unwrap().clear();
    three.run_all().await;
    assert!(read.await.unwrap(), "a linearizable read misses an acknowledged task");
}
