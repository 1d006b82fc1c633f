//! A member moves to a new address with its data, over real sockets. No other process takes its
//! place.

use crate::raft::network::{assert_equal_ledgers, commit};
use crate::raft::network_support::{NetNode, plain, repeat_until};
use crate::raft::restarts::crash_copy;
use crate::raft::support::{WAIT_LIMIT, config, has_task, poll_until, register, submit};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use zkpnet_raft::{
    AdminError, JoinError, JoinReply, JoinRequest, MemberRole, NodeAbout, NodeId, PeerReply,
    PeerRequest, RaftService, StoreIdentity, TcpTransport,
};
use zkpnet_test_support::free_port;

/// An address that no other test gets, even after its node has left it.
fn new_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Another name of the same port.
fn alias(address: &str) -> String {
    address.replace("127.0.0.1", "localhost")
}

/// Starts a node that advertises `address`.
async fn start(id: NodeId, directory: TempDir, address: String) -> NetNode {
    let transport = TcpTransport::bind(plain(&address.replace("localhost", "127.0.0.1"))).unwrap();
    let config = config(id, directory.path());
    let (raft, _) =
        RaftService::start_at(config, transport.clone(), address.clone()).await.unwrap();
    raft.set_about(NodeAbout { name: format!("node-{id}"), ..NodeAbout::default() });
    transport.set_store(raft.store_id());
    NetNode { id, directory, address, transport, raft }
}

/// Voters with equal ledgers.
async fn cluster(size: u64) -> Vec<NetNode> {
    let mut nodes = Vec::new();
    for id in 1..=size {
        nodes.push(start(NodeId(id), tempfile::tempdir().unwrap(), new_address()).await);
    }
    let members = nodes.iter().map(|node| (node.id, node.member())).collect();
    nodes[0].raft.initialize(members).await.unwrap();
    commit(&nodes, register()).await;
    assert_equal_ledgers(&nodes).await;
    nodes
}

/// Stops all nodes, and starts each at the address that `place` makes of its own.
async fn restart_all(nodes: Vec<NetNode>, position: fn(&str) -> String) -> Vec<NetNode> {
    let mut stopped = Vec::new();
    for node in nodes {
        stopped.push(node.stop().await);
    }
    let mut nodes = Vec::new();
    for (id, directory, address) in stopped {
        nodes.push(start(id, directory, position(&address)).await);
    }
    nodes
}

/// Stops a node, and starts it at a new address.
async fn relocate(nodes: &mut Vec<NetNode>, index: usize) {
    let (id, directory, _) = nodes.remove(index).stop().await;
    nodes.insert(index, start(id, directory, new_address()).await);
}

fn leading(nodes: &[NetNode]) -> Option<usize> {
    nodes.iter().position(|node| node.raft.status().is_leading())
}

/// Asks the leader, or else the first node, until one of them decides. A refusal is its text.
async fn ask_to_move(
    nodes: &[NetNode],
    id: NodeId,
    address: &str,
    is_forced: bool,
) -> Result<(), String> {
    let deadline = Instant::now() + WAIT_LIMIT;
    loop {
        let asked = &nodes[leading(nodes).unwrap_or(0)];
        match asked.raft.move_member(id, address, is_forced).await {
            Err(JoinError::Change(error)) if !matches!(error, AdminError::Refused(_)) => {
                assert!(Instant::now() < deadline, "no node decides: {error}");
            }
            decided => return decided.map_err(|error| error.to_string()),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn record(nodes: &[NetNode], index: usize) {
    ask_to_move(nodes, nodes[index].id, &nodes[index].address, false).await.unwrap();
}

async fn refusal(nodes: &[NetNode], id: NodeId, address: &str) -> String {
    ask_to_move(nodes, id, address, false).await.unwrap_err()
}

/// Checks that all nodes get a new task, and that each knows where all of them are.
async fn assert_whole(nodes: &[NetNode], number: u64) {
    commit(nodes, submit(number, 100)).await;
    assert_equal_ledgers(nodes).await;
    let positions: Vec<_> = nodes.iter().map(|node| (node.id, node.address.clone())).collect();
    for node in nodes {
        let recorded = node.raft.members().into_iter().map(|member| (member.id, member.address));
        assert_eq!(recorded.collect::<Vec<_>>(), positions, "at node {}", node.id);
        assert!(has_task(&node.raft, number));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_moves_and_keeps_its_number_and_its_vote() {
    let mut nodes = cluster(3).await;
    let moved = poll_until("a leader", || leading(&nodes)).await;
    relocate(&mut nodes, moved).await;
    commit(&nodes, submit(1, 100)).await;
    assert!(!has_task(&nodes[moved].raft, 1), "it moved by itself");
    record(&nodes, moved).await;
    record(&nodes, moved).await;
    assert_whole(&nodes, 2).await;
    let mut nodes = restart_all(nodes, str::to_owned).await;
    assert_whole(&nodes, 3).await;
    nodes.remove((moved + 1) % 3).stop().await;
    commit(&nodes, submit(4, 100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_at_a_new_address_takes_no_seat_while_the_original_is_down_or_runs() {
    let mut nodes = cluster(3).await;
    let (id, original, address) = nodes.pop().unwrap().stop().await;
    let copy = start(id, crash_copy(original.path()), new_address()).await;
    for other in &nodes {
        assert!(copy.raft.probe(other.id, None).await.is_err(), "it spoke as the member");
    }
    nodes.push(start(id, original, address).await);
    assert_whole(&nodes, 1).await;
    let refused = ask_to_move(&nodes, id, &copy.address, true).await.unwrap_err();
    assert!(refused.contains("node-3 still runs at"), "{refused}");
    assert_whole(&nodes, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_process_is_refused_when_it_comes_back() {
    let mut nodes = cluster(3).await;
    let (id, left_behind, old_address) = nodes.pop().unwrap().stop().await;
    nodes.push(start(id, crash_copy(left_behind.path()), new_address()).await);
    record(&nodes, 2).await;
    let old = start(id, left_behind, old_address).await;
    let fatal = poll_until("it is refused", || old.raft.status().fatal).await;
    assert!(fatal.contains("a copy, or an older state"), "{fatal}");
    assert_whole(&nodes, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_state_is_not_moved_and_the_newest_one_still_is() {
    let mut nodes = cluster(3).await;
    let id = nodes[2].id;
    let older = crash_copy(nodes[2].directory.path());
    assert_whole(&nodes, 1).await;
    let applied = nodes[2].raft.report().applied;
    poll_until("the others know how far it is", || {
        let knows = |node: &NetNode| Some(node.raft.peer_reports().get(&id)?.0.applied >= applied);
        nodes[..2].iter().all(|node| knows(node) == Some(true)).then_some(())
    })
    .await;
    let (_, newest, _) = nodes.pop().unwrap().stop().await;
    let older = start(id, older, new_address()).await;
    let refused = refusal(&nodes, id, &older.address).await;
    assert!(refused.contains("an older state of the data of node-3"), "{refused}");
    let (_, _, address) = older.stop().await;
    nodes.push(start(id, newest, address).await);
    record(&nodes, 2).await;
    assert_whole(&nodes, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_missed_a_start_is_refused_by_the_handshake() {
    let mut nodes = cluster(3).await;
    let (id, original, address) = nodes.pop().unwrap().stop().await;
    commit(&nodes, submit(1, 100)).await;
    let copy = crash_copy(original.path());
    // The original meets the others at an address where it receives no entries.
    let original =
        crate::raft::network_support::start(id, original, plain(&new_address()), |_| ()).await;
    for other in &nodes {
        let probe = async || original.raft.probe(other.id, None).await.is_ok();
        repeat_until("the original meets a member", probe, |has_met| *has_met).await;
    }
    let (_, original, _) = original.stop().await;
    let copy = start(id, copy, new_address()).await;
    let refused = ask_to_move(&nodes, id, &copy.address, true).await.unwrap_err();
    assert!(refused.contains("another process was started with the same data"), "{refused}");
    nodes.push(start(id, original, address).await);
    assert_whole(&nodes, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_address_is_recorded_at_which_another_process_answers() {
    let mut nodes = cluster(3).await;
    let (id, directory, address) = nodes.pop().unwrap().stop().await;
    let taken = refusal(&nodes, id, &nodes[1].address).await;
    assert!(taken.contains("is the address of node-2"), "{taken}");
    let spelt_otherwise = refusal(&nodes, id, &alias(&nodes[1].address)).await;
    assert!(spelt_otherwise.contains(r#"named "node-2", not "node-3""#), "{spelt_otherwise}");
    let empty = start(id, tempfile::tempdir().unwrap(), new_address()).await;
    let without_data = refusal(&nodes, id, &empty.address).await;
    assert!(without_data.contains("does not have the data of node-3"), "{without_data}");
    let silent = refusal(&nodes, id, &new_address()).await;
    assert!(silent.contains("no member can be reached"), "{silent}");
    let moved = start(id, directory, new_address()).await;
    let not_advertised = refusal(&nodes, id, &alias(&moved.address)).await;
    assert!(not_advertised.contains("raft.advertise_address"), "{not_advertised}");
    let (_, directory, _) = moved.stop().await;
    nodes.push(start(id, directory, address).await);
    assert_whole(&nodes, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_must_be_forced_if_a_silent_voter_could_follow_the_old_process() {
    let mut nodes = cluster(3).await;
    let (id, directory, address) = nodes.remove(1).stop().await;
    relocate(&mut nodes, 1).await;
    let refused = refusal(&nodes, nodes[1].id, &nodes[1].address).await;
    assert!(refused.contains("start node-2") && refused.contains("--force"), "{refused}");
    ask_to_move(&nodes, nodes[1].id, &nodes[1].address, true).await.unwrap();
    nodes.insert(1, start(id, directory, address).await);
    assert_whole(&nodes, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_moves_although_no_leader_can_be_elected_without_it() {
    let mut nodes = cluster(2).await;
    let (id, directory, _) = nodes.pop().unwrap().stop().await;
    // If this entry is appended, only the member that stays can be elected.
    let unconfirmed = nodes[0].raft.propose(submit(1, 100));
    let _ = tokio::time::timeout(Duration::from_millis(100), unconfirmed).await;
    let mut nodes = restart_all(nodes, str::to_owned).await;
    nodes.push(start(id, directory, new_address()).await);
    record(&nodes, 1).await;
    assert_whole(&nodes, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_member_moves_and_so_do_its_learner_and_the_only_voter() {
    let mut nodes = cluster(1).await;
    relocate(&mut nodes, 0).await;
    // It has no other member to wait for.
    commit(&nodes, submit(1, 100)).await;
    record(&nodes, 0).await;

    let folder = tempfile::tempdir().unwrap();
    let address = new_address();
    let store = StoreIdentity::prepare(folder.path()).unwrap().store;
    let id = nodes[0].raft.join("learner", &address, store).await.unwrap();
    nodes.push(start(id, folder, address).await);
    assert_whole(&nodes, 2).await;
    relocate(&mut nodes, 1).await;
    nodes[1].raft.set_about(NodeAbout { name: "learner".to_owned(), ..NodeAbout::default() });
    let added = nodes[0].raft.join_address("learner", &nodes[1].address, MemberRole::Learner).await;
    let added = added.unwrap_err().to_string();
    assert!(
        added.contains(&format!("zkpnet cluster move learner {}", nodes[1].address)),
        "{added}"
    );
    record(&nodes, 1).await;
    assert_whole(&nodes, 3).await;
    assert_eq!(nodes[0].raft.members()[1].role, MemberRole::Learner);

    relocate(&mut nodes, 0).await;
    record(&nodes, 0).await;
    assert_whole(&nodes, 4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_members_move_at_once() {
    let nodes = restart_all(cluster(3).await, |_| new_address()).await;
    let refused = refusal(&nodes, nodes[1].id, &nodes[1].address).await;
    assert!(refused.contains("If all have moved") && refused.contains("--force"), "{refused}");
    for node in [&nodes[1], &nodes[0]] {
        ask_to_move(&nodes, node.id, &node.address, true).await.unwrap();
    }
    record(&nodes, 2).await;
    assert_whole(&nodes, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_whose_recorded_addresses_still_lead_to_them_do_not_wait() {
    let nodes = restart_all(cluster(2).await, alias).await;
    commit(&nodes, submit(1, 100)).await;
    // One of the two leads while it is moved.
    record(&nodes, 0).await;
    record(&nodes, 1).await;
    assert_whole(&nodes, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_to_join_changes_no_address() {
    let nodes = cluster(1).await;
    let folder = tempfile::tempdir().unwrap();
    let address = new_address();
    let store = StoreIdentity::prepare(folder.path()).unwrap().store;
    nodes[0].raft.join("learner", &address, store).await.unwrap();
    // A copy from before the member had its number.
    let request = JoinRequest { name: "learner".to_owned(), address: new_address(), store };
    let copy = TcpTransport::bind(plain(&request.address)).unwrap();
    let reply = copy.call_address(&nodes[0].address, PeerRequest::Join(request), WAIT_LIMIT).await;
    assert!(matches!(reply, Ok(PeerReply::Join(JoinReply::Refused(_)))), "{reply:?}");
    assert_eq!(nodes[0].raft.members()[1].address, address);
}
