//! The leader's changes to the members: a process joins as a learner, a learner gets a vote, a
//! voter loses it, a member is removed.
//!
//! A process may ask to join ([`handle_request`]). Or an operator names its address, and the leader
//! connects to it and asks the process to identify itself ([`join_address`]). Then the leader
//! refuses, with the reason, if:
//!
//! - no zkpnet node answers at the address;
//! - the node has another name than the operator gave;
//! - the node advertises another address than the operator gave;
//! - the node belongs to another cluster, or already has a node id that is not a member here with
//!   its storage;
//! - the node is a member with another recorded address ([`super::moving`]).
//!
//! So a typing mistake cannot add a wrong member. The request may be repeated: a storage that
//! joined before keeps its node id, and the process receives it again.

mod votes;

pub(super) use votes::{complete_changes, demote, promote, remove};

use super::{
    ASK_LIMIT, FOUNDERS_MAX, JoinError, MEMBERS_MAX, begin, change, find, identify,
    refuse_taken_address,
};
use crate::local_node::LocalNode;
use crate::transport::{Identity, JoinReply, JoinRequest, NodeAssignment, PeerReply, PeerRequest};
use crate::types::{AdminError, ClusterId, Member, MemberRole, NodeId, StoreId};
use futures_util::future::BoxFuture;
use openraft::ChangeMembers;
use std::collections::BTreeMap;

/// Maximum size of a name or an address. Every copy of the membership contains both.
const TEXT_BYTES_MAX: usize = 255;

/// Who asks that a storage joins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Requester {
    Operator,
    /// The process with that storage. It may run on a copy, so it changes no address.
    Process,
}

/// Adds the storage as a learner. A repeated call for the same storage returns the same node id. An
/// operator's call also records the new address of a learner.
///
/// Refuses a second member with the same name, and a second storage for one node id.
pub(super) async fn join(
    local: &LocalNode,
    name: String,
    address: String,
    store: StoreId,
    requester: Requester,
) -> Result<NodeId, AdminError> {
    for (what, text) in [("name", &name), ("address", &address)] {
        if text.is_empty() || text.len() > TEXT_BYTES_MAX || text.chars().any(char::is_control) {
            return Err(AdminError::Refused(format!(
                "a member's {what} has 1 to {TEXT_BYTES_MAX} printable characters"
            )));
        }
    }
    let _changing = begin(local).await?;
    let known = local.newest_membership();
    let members = known.nodes().map(|(id, member)| (*id, member.clone())).collect();
    match judge_storage(&members, &name, &address, store).map_err(AdminError::Refused)? {
        Storage::New => {}
        Storage::Known(id) => return Ok(id),
        Storage::Moved(id, member) => {
            if requester == Requester::Process || known.voter_ids().any(|voter| voter == id) {
                return Err(AdminError::Refused(format!(
                    "this storage belongs to member {id}, which has another address: start that \
                     member's newest data directory here, and run `zkpnet cluster move {name} \
                     {address}`. If the member has never run, remove it first"
                )));
            }
            refuse_taken_address(&members, &address).map_err(AdminError::Refused)?;
            change(local, ChangeMembers::SetNodes(BTreeMap::from([(id, member)])), true).await?;
            return Ok(id);
        }
    }
    let cluster = local.stores.log.cluster();
    let changed = known.log_id().map_or(0, |id| id.index);
    let last = local.metrics.borrow().last_log_index.unwrap_or(0).max(changed);
    // The entry that adds this member comes after `last`. So the next node id is larger, whichever
    // leader assigns it.
    let id = NodeId(FOUNDERS_MAX + last + 1);
    let member = Member { name, address, cluster, store: Some(store) };
    change(local, ChangeMembers::AddNodes(BTreeMap::from([(id, member)])), true).await?;
    tracing::info!(member = %id, "a process joined as a learner");
    Ok(id)
}

/// How the members know a storage that is to join.
#[derive(Debug, PartialEq, Eq)]
enum Storage {
    New,
    /// It has joined before.
    Known(NodeId),
    /// It has joined before, and has another address now.
    Moved(NodeId, Member),
}

/// Checks that the storage may join under this name. An error contains the reason and the remedy.
fn judge_storage(
    members: &BTreeMap<NodeId, Member>,
    name: &str,
    address: &str,
    store: StoreId,
) -> Result<Storage, String> {
    if let Some((&id, member)) = members.iter().find(|(_, member)| member.store == Some(store)) {
        return if member.name != name {
            Err(format!(
                "this storage belongs to member {id}, named {}: start it under that name, or with \
                 an empty data directory",
                member.name
            ))
        } else if member.address != address {
            Ok(Storage::Moved(id, Member { address: address.to_owned(), ..member.clone() }))
        } else {
            Ok(Storage::Known(id))
        };
    }
    if let Some((id, _)) = members.iter().find(|(_, member)| member.name == name) {
        return Err(format!(
            "the name {name} belongs to member {id}, which has another storage: if its disk was \
             lost, remove member {id} first, or choose another name"
        ));
    }
    if members.len() >= MEMBERS_MAX {
        return Err(format!("a cluster has {MEMBERS_MAX} members at most"));
    }
    Ok(Storage::New)
}

/// Handles the request of a process to join the cluster. The process becomes a learner now. It
/// becomes a voter when it has caught up, if this node still leads then. Otherwise the process
/// repeats its request until it is a voter, and the new leader promotes it.
pub(crate) async fn handle_request(local: &LocalNode, request: JoinRequest) -> JoinReply {
    let JoinRequest { name, address, store } = request;
    let joined = join(local, name, address, store, Requester::Process).await;
    match (joined, local.stores.log.cluster()) {
        (Ok(node), Some(cluster)) => {
            if is_learner(local, node) {
                local.future_voters.lock().insert(node);
            }
            JoinReply::Joined { node, cluster }
        }
        (Ok(_), None) => JoinReply::Refused("the cluster has no id yet; try again".to_owned()),
        (Err(AdminError::NotLeader { leader }), _) => {
            JoinReply::NotLeader { leader_address: leader.map(|leader| leader.address) }
        }
        // Without a leader's address the joining node tries again, at this node or at another one.
        (
            Err(AdminError::Unavailable(_) | AdminError::OutcomeUnknown(_) | AdminError::Stopped),
            _,
        ) => JoinReply::NotLeader { leader_address: None },
        (Err(error), _) => JoinReply::Refused(error.to_string()),
    }
}

/// Lets the process at `address` join, as an operator has asked. See
/// [`RaftService::join_address`](crate::RaftService::join_address).
pub(super) fn join_address(
    local: &LocalNode,
    name: String,
    address: String,
    role: MemberRole,
) -> BoxFuture<'_, Result<NodeId, JoinError>> {
    Box::pin(async move {
        // Only the leader can let a process join. Another node returns the leader's address.
        if !local.is_openraft_leader() {
            return Err(AdminError::NotLeader { leader: local.leader_info() }.into());
        }
        let cluster = local.stores.log.cluster();
        let unnamed = || AdminError::Unavailable("the cluster has no id yet; try again".to_owned());
        let cluster = cluster.ok_or_else(unnamed)?;
        let identity = identify(local, &address).await?;
        let (_, members) = local.membership();
        judge_identity(&identity, &name, &address, cluster, &members)?;
        let store = identity.store;
        let id = join(local, name, identity.address, store, Requester::Operator).await?;
        if role == MemberRole::Voter && is_learner(local, id) {
            local.future_voters.lock().insert(id);
        }
        if identity.node.is_none() {
            tell(local, &address, NodeAssignment { node: id, cluster, store, aim: role }).await?;
        }
        Ok(id)
    })
}

fn is_learner(local: &LocalNode, id: NodeId) -> bool {
    find(local, id).is_ok_and(|member| member.role == MemberRole::Learner)
}

/// Checks that this is the process that the operator meant, and that it may join or has joined
/// before.
fn judge_identity(
    identity: &Identity,
    name: &str,
    address: &str,
    cluster: ClusterId,
    members: &BTreeMap<NodeId, Member>,
) -> Result<(), JoinError> {
    let wrong = |reason: String| Err(JoinError::Address { reason });
    if identity.name != name {
        let address = address.to_owned();
        let named = name.to_owned();
        let found = identity.name.clone();
        return Err(JoinError::Name { address, named, found });
    }
    if let Some(theirs) = identity.cluster.filter(|theirs| *theirs != cluster) {
        return wrong(format!(
            "the node at {address} belongs to cluster {theirs}, and this is {cluster}"
        ));
    }
    let recorded =
        members.iter().find(|(_, member)| member.store == Some(identity.store)).map(|(id, _)| *id);
    if let Some(node) = identity.node.filter(|node| recorded != Some(*node)) {
        return wrong(format!(
            "the node at {address} has number {node} already, which is no member's here with its \
             storage: start it with an empty raft.data_dir, and without raft.bootstrap, raft.peers \
             and raft.join"
        ));
    }
    let member = identity.node.and_then(|node| members.get(&node));
    if let Some(member) = member.filter(|member| member.address != address) {
        return wrong(format!(
            "{name} is a member already, at {}: if it has moved, run `zkpnet cluster move {name} \
             {address}`",
            member.address
        ));
    }
    if identity.address != address {
        return wrong(format!(
            "the node at {address} says that the others reach it at {}: name that address, or \
             correct its raft.advertise_address",
            identity.address.escape_debug()
        ));
    }
    Ok(())
}

/// Sends the process its node id. The process is a member already, so the operator can repeat the
/// request if this fails.
async fn tell(
    local: &LocalNode,
    address: &str,
    node_assignment: NodeAssignment,
) -> Result<(), JoinError> {
    let id = node_assignment.node;
    let asked = PeerRequest::Assign(node_assignment);
    let reason = match local.transport.call_address(address.to_owned(), asked, ASK_LIMIT).await {
        Ok(PeerReply::Assigned(Ok(()))) => return Ok(()),
        Ok(PeerReply::Assigned(Err(reason))) => reason,
        Ok(_) => "it answered another kind of request".to_owned(),
        Err(error) => error.to_string(),
    };
    let unknown = format!(
        "it was added as member {id}, but did not confirm its node id: {reason}; repeat the command"
    );
    Err(AdminError::OutcomeUnknown(unknown).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: &str = "coordinator-4:7000";

    fn unjoined() -> Identity {
        let store = StoreId::random().unwrap();
        Identity { name: "four".into(), address: ADDRESS.into(), store, node: None, cluster: None }
    }

    fn reason(identity: &Identity, ours: ClusterId, members: &BTreeMap<NodeId, Member>) -> String {
        judge_identity(identity, "four", ADDRESS, ours, members).unwrap_err().to_string()
    }

    #[test]
    fn who_waits_under_the_name_and_address_that_were_meant_may_be_added_and_nobody_else() {
        let ours = ClusterId::random().unwrap();
        let none = BTreeMap::new();
        assert_eq!(judge_identity(&unjoined(), "four", ADDRESS, ours, &none), Ok(()));
        let five = Identity { name: "five".into(), ..unjoined() };
        assert!(matches!(
            judge_identity(&five, "four", ADDRESS, ours, &none),
            Err(JoinError::Name { .. })
        ));
        let elsewhere = Identity { cluster: Some(ClusterId::random().unwrap()), ..unjoined() };
        assert!(reason(&elsewhere, ours, &none).contains("belongs to cluster"));
        let numbered = Identity { node: Some(NodeId(1)), ..unjoined() };
        assert!(reason(&numbered, ours, &none).contains("number 1 already"));
        let other_address = Identity { address: "four:7000".into(), ..unjoined() };
        assert!(reason(&other_address, ours, &none).contains("four:7000"));
    }

    #[test]
    fn who_was_added_before_is_known_by_its_storage() {
        let ours = ClusterId::random().unwrap();
        let member = Identity { node: Some(NodeId(1007)), cluster: Some(ours), ..unjoined() };
        let recorded = Member { store: Some(member.store), ..Member::new("four", ADDRESS) };
        let members = BTreeMap::from([(NodeId(1007), recorded.clone())]);
        assert_eq!(judge_identity(&member, "four", ADDRESS, ours, &members), Ok(()));
        // It received its node id but did not store it. So it receives the same id again.
        assert_eq!(
            judge_identity(
                &Identity { node: None, ..member.clone() },
                "four",
                ADDRESS,
                ours,
                &members
            ),
            Ok(())
        );
        let other_disk = Identity { store: StoreId::random().unwrap(), ..member };
        assert!(reason(&other_disk, ours, &members).contains("number 1007 already"));
    }
    #[test]
    fn a_storage_keeps_its_node_id_and_its_name_and_no_other_storage_gets_them() {
        let store = StoreId::random().unwrap();
        let member = Member { store: Some(store), ..Member::new("four", ADDRESS) };
        let members = BTreeMap::from([(NodeId(1007), member.clone())]);
        let judge = |name, address, store| judge_storage(&members, name, address, store);
        assert_eq!(judge("four", ADDRESS, store), Ok(Storage::Known(NodeId(1007))));
        let moved = Member { address: "moved:7000".into(), ..member };
        assert_eq!(judge("four", "moved:7000", store), Ok(Storage::Moved(NodeId(1007), moved)));
        assert!(judge("five", ADDRESS, store).unwrap_err().contains("named four"));
        let other = StoreId::random().unwrap();
        assert!(judge("four", ADDRESS, other).unwrap_err().contains("another storage"));
        assert_eq!(judge("five", ADDRESS, other), Ok(Storage::New));
    }
}
