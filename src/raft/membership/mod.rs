//! The life of a member:
//!
//! ```text
//!              creates a cluster
//!          ┌──────────────────────────┐
//!          │                          ▼
//!      unjoined ─── joins ──▶ learner ⇄ voter
//!          ▲                     └───┬───┘
//!          │                         ▼
//!          └── empty directory ── removed
//! ```
//!
//! - `unjoined`: a process without a node id. It creates a cluster, asks a member to let it join,
//!   or waits until an operator names its address to the leader.
//! - `member`: the leader lets the process join as a learner. It gets a node id, and receives the
//!   log. A learner that has caught up gets a vote. A member can lose its vote again, or be
//!   removed.
//! - `misplaced` and `moving`: a member that starts at a new address waits until an operator has
//!   that address recorded.
//! - `outdated`: a member whose data is a copy, or differs from the others', stops for good. It
//!   must be removed.
//!
//! In the types: an [`Identity`](super::Identity) describes a process that may join, a
//! [`NodeAssignment`](super::NodeAssignment) tells it that it has joined, and a [`MemberRole`] says
//! whether it is a learner or a voter. A removed member is missing in the membership.
//!
//! A node id is assigned only once. Initial members have small ids. A node that joins later gets
//! [`FOUNDERS_MAX`] plus the index of an entry that the log did not have before. So the id of a
//! removed member is never used again.
//!
//! **A change counts when it is committed.** So every change waits for a majority, but only for a
//! limited time. If a leader stops or gives up in the middle of a change of voters, any leader can
//! complete it ([`look_after`]).

mod member;
mod misplaced;
mod moving;
pub(super) mod outdated;
mod unjoined;

pub(super) use member::handle_request;
pub(super) use misplaced::introduce;
pub(super) use outdated::{
    compare_ledgers, is_new, remember, stops_for_lost_entries, was_found_outdated,
};
pub use unjoined::{
    InitialMembers, Joined, MemberSettings, UnjoinedError, become_voter, create_or_await_cluster,
    join, warn_of_differences,
};
pub(super) use unjoined::{initialize, learn_cluster};

use super::engine::MemberStatus;
use super::local_node::LocalNode;
use super::service::RaftService;
use super::transport::{Identity, PeerReply, PeerRequest};
use super::types::{AdminError, Member, MemberRole, NodeId, StoreId};
use futures_util::future::BoxFuture;
use member::Requester;
use openraft::ChangeMembers;
use openraft::error::{ChangeMembershipError, ClientWriteError, RaftError};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The largest node id that an initial member may have.
pub(super) const FOUNDERS_MAX: u64 = 1000;
/// Maximum number of members. Each member probes all others.
const MEMBERS_MAX: usize = 64;
/// Time limit of a request to an address. Each needs a connection, TLS and a handshake.
const ASK_LIMIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// *Refused*: no node that may join, or move there, answers at the address.
    #[error("{reason}")]
    Address {
        /// The reason and the remedy.
        reason: String,
    },
    /// *Refused*: the node at the address has another name than the operator gave.
    #[error("the node at {address} is named {found:?}, not {named:?}")]
    Name {
        address: String,
        /// The name that the operator gave.
        named: String,
        /// The name of the node at the address.
        found: String,
    },
    /// The change of members failed.
    #[error(transparent)]
    Change(#[from] AdminError),
}

impl RaftService {
    /// Lets a process join as a learner, and returns its node id. The same storage always gets the
    /// same id. A learner gets the new address, without any check of the process there.
    ///
    /// # Errors
    /// [`AdminError::NotLeader`] on another node. Refused, with the remedy, when the name belongs
    /// to another storage, or a voter has another address.
    pub async fn join(
        &self,
        name: impl Into<String>,
        address: impl Into<String>,
        store: StoreId,
    ) -> Result<NodeId, AdminError> {
        let local = self.inner.local.clone();
        let name = name.into();
        let address = address.into();
        let join =
            async move { member::join(&local, name, address, store, Requester::Operator).await };
        self.administer(join).await
    }

    /// Lets the process at `address` join, if its name is `name`, and returns its node id. A
    /// process that joined before gets the same id again. It becomes a voter when it has caught up,
    /// if that is the requested `role`.
    ///
    /// # Errors
    /// See [`JoinError`]. Only the leader can let a process join. Another node returns the leader.
    pub async fn join_address(
        &self,
        name: impl Into<String>,
        address: impl Into<String>,
        role: MemberRole,
    ) -> Result<NodeId, JoinError> {
        let local = self.inner.local.clone();
        let name = name.into();
        let address = address.into();
        let joined =
            self.on_runtime(async move { member::join_address(&local, name, address, role).await });
        joined.await.unwrap_or(Err(JoinError::Change(AdminError::Stopped)))
    }

    /// Records that a member runs at `address` with its data. Repeating the call is harmless.
    ///
    /// `is_forced` moves the member even if too few voters answer to shut its old process out. The
    /// caller must know that this process is stopped.
    ///
    /// # Errors
    /// See [`JoinError`]. Only the leader records the address, and another node returns
    /// [`AdminError::NotLeader`]. If there is no leader, this node first lets the member help to
    /// elect one.
    pub async fn move_member(
        &self,
        id: NodeId,
        address: impl Into<String>,
        is_forced: bool,
    ) -> Result<(), JoinError> {
        let local = self.inner.local.clone();
        let address = address.into();
        let moved = async move { moving::move_member(&local, id, &address, is_forced).await };
        self.on_runtime(moved).await.unwrap_or(Err(JoinError::Change(AdminError::Stopped)))
    }

    /// Gives a vote to a learner that has caught up.
    ///
    /// # Errors
    /// [`AdminError::NotLeader`] on another node. Unavailable while the learner lags or is
    /// unreachable.
    pub async fn promote(&self, id: NodeId) -> Result<(), AdminError> {
        let local = self.inner.local.clone();
        self.administer(async move { member::promote(&local, id).await }).await
    }

    /// Makes a voter a learner.
    ///
    /// # Errors
    /// [`AdminError::NotLeader`] on another node, and on a leader that is to demote itself. That
    /// leader has then transferred its leadership, and the caller must repeat the request at the
    /// new leader, which the error contains. Refused for the only voter.
    pub async fn demote(&self, id: NodeId) -> Result<(), AdminError> {
        let local = self.inner.local.clone();
        self.administer(async move { member::demote(&local, id).await }).await
    }

    /// Removes a member. Its node id is never used again.
    ///
    /// # Errors
    /// As for [`Self::demote`].
    pub async fn remove(&self, id: NodeId) -> Result<(), AdminError> {
        let local = self.inner.local.clone();
        self.administer(async move { member::remove(&local, id).await }).await
    }

    /// Records the storage of an initial member that has none recorded, so that another disk cannot
    /// take its place.
    ///
    /// # Errors
    /// [`AdminError::NotLeader`] on another node. Refused, with the remedy, when another storage is
    /// recorded.
    pub async fn record_store(&self, id: NodeId, store: StoreId) -> Result<(), AdminError> {
        let local = self.inner.local.clone();
        self.administer(async move { record_store(&local, id, store).await }).await
    }
}

/// Completes changes of members while this node leads, and watches this node's own address. Runs
/// until it is aborted.
pub(super) async fn look_after(local: Arc<LocalNode>) {
    tokio::join!(member::complete_changes(local.clone()), misplaced::watch_own_address(&local));
}

/// Records the storage of an initial member that has none recorded.
async fn record_store(local: &LocalNode, id: NodeId, store: StoreId) -> Result<(), AdminError> {
    let _changing = begin(local).await?;
    // An older record could bring back the address from which the member has just moved.
    let known = local.newest_membership();
    let member = known.membership().get_node(&id).ok_or_else(|| no_member(id))?;
    match member.store {
        Some(known) if known == store => Ok(()),
        Some(_) => Err(AdminError::Refused(format!(
            "member {id} has another storage: if its disk was lost, remove member {id} and let it \
             join again with an empty data directory"
        ))),
        None => {
            let member = Member { store: Some(store), ..member.clone() };
            change(local, ChangeMembers::SetNodes(BTreeMap::from([(id, member)])), true).await
        }
    }
}

fn find(local: &LocalNode, id: NodeId) -> Result<MemberStatus, AdminError> {
    local.members().into_iter().find(|member| member.id == id).ok_or_else(|| no_member(id))
}

fn no_member(id: NodeId) -> AdminError {
    AdminError::Refused(format!("there is no member {id}"))
}

async fn identify(local: &LocalNode, address: &str) -> Result<Identity, JoinError> {
    let asked =
        local.transport.call_address(address.to_owned(), PeerRequest::Identify, ASK_LIMIT).await;
    match asked {
        Ok(PeerReply::Identity(identity)) => Ok(*identity),
        Ok(_) => Err(JoinError::Address { reason: format!("{address} did not identify itself") }),
        Err(error) => Err(JoinError::Address { reason: error.to_string() }),
    }
}

/// Checks that a member may move to `address`. An error contains the reason and the remedy.
fn refuse_taken_address(members: &BTreeMap<NodeId, Member>, address: &str) -> Result<(), String> {
    match members.values().find(|member| member.address == address) {
        Some(other) => Err(format!(
            "{address} is the address of {}: name another one, or move or remove that member first",
            other.name
        )),
        None => Ok(()),
    }
}

/// Begins a change of members. Only the leader can do so, and only one change runs at a time.
async fn begin(local: &LocalNode) -> Result<tokio::sync::MutexGuard<'_, ()>, AdminError> {
    if !local.is_openraft_leader() {
        return Err(AdminError::NotLeader { leader: local.leader_info() });
    }
    let changing =
        tokio::time::timeout(local.timing.proposal_time_limit, local.changes.lock()).await;
    changing
        .map_err(|_| AdminError::Unavailable("another change of members is under way".to_owned()))
}

fn change(
    local: &LocalNode,
    members: ChangeMembers<NodeId, Member>,
    retain: bool,
) -> BoxFuture<'_, Result<(), AdminError>> {
    Box::pin(async move {
        let changed = local.raft.change_membership(members, retain);
        match tokio::time::timeout(local.timing.proposal_time_limit, changed).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                // It may have been appended before another node became leader.
                Err(AdminError::OutcomeUnknown("leadership moved meanwhile".to_owned()))
            }
            Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
                match error {
                    ChangeMembershipError::InProgress(_) => Err(AdminError::Unavailable(
                        "another change of members is under way".to_owned(),
                    )),
                    error => Err(AdminError::Refused(error.to_string())),
                }
            }
            Ok(Err(RaftError::Fatal(_))) => Err(AdminError::Stopped),
            Err(_) => {
                Err(AdminError::OutcomeUnknown("no majority confirmed it in time".to_owned()))
            }
        }
    })
}
