//! A process without a node number waits on its port until an operator has the leader add it, over
//! real sockets.

use crate::raft::network_support::{Line, NetNode, lone, plain};
use crate::raft::support::{config, has_task, poll_until, register, submit};
use std::sync::Arc;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use zkpnet_raft::{
    AdminError, Identity, JoinError, MemberRole, NodeAbout, NodeAssignment, NodeId, RaftService,
    StoreIdentity, TcpOptions, TcpTransport, TransportError,
};

const NAME: &str = "four";

/// A process that waits to join.
struct Waiting {
    folder: TempDir,
    transport: Arc<TcpTransport>,
    identity: Identity,
}

impl Waiting {
    fn new(data_key: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let transport = TcpTransport::bind(TcpOptions::new("127.0.0.1:0", NAME, data_key)).unwrap();
        let StoreIdentity { store, node, cluster } = StoreIdentity::prepare(folder.path()).unwrap();
        let name = NAME.to_owned();
        let address = transport.address().to_string();
        Self { folder, transport, identity: Identity { name, address, store, node, cluster } }
    }

    fn address(&self) -> String {
        self.identity.address.clone()
    }

    fn wait(&self) -> JoinHandle<NodeAssignment> {
        let transport = self.transport.clone();
        let identity = self.identity.clone();
        tokio::spawn(async move { transport.wait_to_join(identity).await.unwrap() })
    }

    async fn start(&self, node: NodeId) -> RaftService {
        let config = config(node, self.folder.path());
        let (raft, _) = RaftService::start(config, self.transport.clone()).await.unwrap();
        raft.set_about(NodeAbout { name: NAME.to_owned(), ..NodeAbout::default() });
        self.transport.set_store(raft.store_id());
        raft
    }
}

async fn cluster_of_one() -> NetNode {
    let node = lone(1, plain("127.0.0.1:0")).await;
    node.found().await;
    for command in [register(), submit(7, 10)] {
        node.raft.propose(command).await.unwrap().reply.unwrap();
    }
    node
}

fn role(raft: &RaftService, id: NodeId) -> Option<MemberRole> {
    raft.members().into_iter().find(|member| member.id == id).map(|member| member.role)
}

fn reason(refused: Result<NodeId, JoinError>) -> String {
    match refused {
        Err(JoinError::Address { reason }) => reason,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_waits_is_added_as_a_learner_and_gets_a_vote_when_that_is_asked_for() {
    let one = cluster_of_one().await;
    let four = Waiting::new("the data key");
    let waits = four.wait();
    let id = one.raft.join_address(NAME, four.address(), MemberRole::Learner).await.unwrap();
    let node_assignment = waits.await.unwrap();
    let cluster = one.raft.cluster_id().unwrap();
    let store = four.identity.store;
    assert_eq!(
        node_assignment,
        NodeAssignment { node: id, cluster, store, aim: MemberRole::Learner }
    );
    let raft = four.start(id).await;
    poll_until("it has what was committed before", || has_task(&raft, 7).then_some(())).await;
    poll_until("it knows that it is a member", || {
        (role(&raft, id) == Some(MemberRole::Learner)).then_some(())
    })
    .await;
    let elsewhere = raft.join_address("five", "127.0.0.1:1", MemberRole::Learner).await;
    assert!(
        matches!(elsewhere, Err(JoinError::Change(AdminError::NotLeader { leader: Some(_) }))),
        "{elsewhere:?}"
    );
    // Repeating the request adds no member, but it can ask for a vote.
    assert_eq!(one.raft.join_address(NAME, four.address(), MemberRole::Learner).await, Ok(id));
    assert_eq!(role(&one.raft, id), Some(MemberRole::Learner), "nobody asked for a vote");
    assert_eq!(one.raft.join_address(NAME, four.address(), MemberRole::Voter).await, Ok(id));
    poll_until("it has a vote", || (role(&raft, id) == Some(MemberRole::Voter)).then_some(()))
        .await;
    assert_eq!(one.raft.members().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_is_added_whom_the_operator_did_not_mean() {
    let one = cluster_of_one().await;
    let four = Waiting::new("the data key");
    let _waits = four.wait();
    let other_name = one.raft.join_address("five", four.address(), MemberRole::Voter).await;
    assert!(
        matches!(&other_name, Err(JoinError::Name { found, .. }) if found == NAME),
        "a process was added under another name than its own: {other_name:?}"
    );
    let nobody =
        std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let silent = reason(one.raft.join_address(NAME, &nobody, MemberRole::Voter).await);
    assert!(silent.contains(&nobody), "{silent}");
    let elsewhere = cluster_of_one().await;
    let other_cluster =
        reason(one.raft.join_address(NAME, &elsewhere.address, MemberRole::Voter).await);
    assert!(other_cluster.contains("belongs to cluster"), "{other_cluster}");
    // This node has chosen its own number, and belongs to no cluster yet.
    let founder = lone(2, plain("127.0.0.1:0")).await;
    founder.raft.set_about(NodeAbout { name: "two".to_owned(), ..NodeAbout::default() });
    let numbered = reason(one.raft.join_address("two", &founder.address, MemberRole::Voter).await);
    assert!(numbered.contains("number 2 already"), "{numbered}");
    let other_key = Waiting::new("another data key");
    let _waits_too = other_key.wait();
    let sealed = reason(one.raft.join_address(NAME, other_key.address(), MemberRole::Voter).await);
    assert!(sealed.contains("storage.key_file"), "{sealed}");
    let port = four.transport.address().port();
    let other_address =
        reason(one.raft.join_address(NAME, format!("localhost:{port}"), MemberRole::Voter).await);
    assert!(other_address.contains(&four.address()), "{other_address}");
    assert_eq!(one.raft.members().len(), 1, "somebody was added");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_forgot_its_number_waits_again_and_is_told_the_same_one() {
    let one = cluster_of_one().await;
    let four = Waiting::new("the data key");
    let waits = four.wait();
    let id = one.raft.join_address(NAME, four.address(), MemberRole::Learner).await.unwrap();
    // The process ends before it has stored its number.
    assert_eq!(waits.await.unwrap().node, id);
    let waits = four.wait();
    // The leader contacts the member and learns that it has no number. The leader does not regard
    // that as a refusal of itself.
    let called = one.ask_at(id, &four.address()).await;
    assert!(
        matches!(
            &called,
            Err(TransportError::Unreachable { reason, .. })
                if reason.contains("zkpnet cluster add")
        ),
        "{called:?}"
    );
    assert!(one.transport.refusers().is_empty() && one.transport.refusals().borrow().is_none());
    assert_eq!(one.raft.join_address(NAME, four.address(), MemberRole::Learner).await, Ok(id));
    assert_eq!(waits.await.unwrap().node, id);
    let raft = four.start(id).await;
    poll_until("it has what was committed before", || has_task(&raft, 7).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_in_the_middle_of_its_handshake_is_told_why_though_the_waiting_ends() {
    let one = cluster_of_one().await;
    let four = Waiting::new("the data key");
    let waits = four.wait();
    // The first ten bytes pass, and the rest of the handshake is held back.
    let line = Line::to(four.address(), 10).await;
    let mut held = line.held.clone();
    let address = line.address.clone();
    let member = NodeId(9);
    let (called, id) = tokio::join!(one.ask_at(member, &address), async {
        held.wait_for(|held| *held > 0).await.unwrap();
        let id = one.raft.join_address(NAME, four.address(), MemberRole::Learner).await.unwrap();
        assert_eq!(waits.await.unwrap().node, id);
        line.release();
        id
    });
    assert_ne!(id, member);
    assert!(
        matches!(
            &called,
            Err(TransportError::Unreachable { reason, .. })
                if reason.contains("zkpnet cluster add")
        ),
        "{called:?}"
    );
}
