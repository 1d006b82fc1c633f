//! How a process without a node id joins a cluster.
//!
//! The process finds its node id and its cluster on its disk, or in the list of initial members.
//! Otherwise it asks a cluster to join, or waits until an operator tells the leader its address.

mod founding;
mod warnings;

pub use founding::create_or_await_cluster;
pub(crate) use founding::{initialize, learn_cluster};
pub use warnings::warn_of_differences;

use crate::log::StoreIdentity;
use crate::service::RaftService;
use crate::transport::{
    AddressError, BindError, Identity, JoinReply, JoinRequest, PeerReply, PeerRequest, TcpTransport,
};
use crate::types::{Member, MemberRole, NodeId, StartError, StoreId};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_ledger::Digest;

/// The pause between two rounds of requests.
const PAUSE: Duration = Duration::from_millis(250);
/// Time limit for a request to join. A change of the membership waits for a majority.
const JOIN_LIMIT: Duration = Duration::from_secs(15);
/// The interval between log messages about what the node waits for.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// The same while the node waits for a command of an operator, which takes longer.
const TELL_OPERATOR_EVERY: Duration = Duration::from_secs(60);
/// The interval at which a learner checks whether it has become a voter.
const VOTER_EVERY: Duration = Duration::from_secs(2);

/// An operator's settings for this node's membership.
#[derive(Clone, Debug)]
pub struct MemberSettings {
    pub name: String,
    /// The address at which the other members reach this node's Raft port.
    pub address: String,
    /// `raft.peers`.
    pub initial_members: InitialMembers,
    /// `raft.join`: members of a running cluster.
    pub join: Vec<String>,
    /// `raft.bootstrap`: whether this node may create a cluster.
    pub may_create_cluster: bool,
    /// `raft.data_dir`.
    pub directory: PathBuf,
    /// A file outside of that directory for the id of this node's cluster.
    pub cluster_file: PathBuf,
}

/// The list of a cluster's initial members (`raft.peers`), by node id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InitialMembers(pub(super) BTreeMap<NodeId, Member>);

impl InitialMembers {
    /// Numbers the members in the order of their names, so that every node with the same list gets
    /// the same node ids.
    #[must_use]
    pub fn new(mut members: Vec<Member>) -> Self {
        members.sort_by(|a, b| a.name.cmp(&b.name));
        Self((1..).map(NodeId).zip(members).collect())
    }

    /// A digest of the list. Nodes compare it to detect different lists.
    #[must_use]
    pub fn digest(&self) -> Option<Digest> {
        if self.0.is_empty() {
            return None;
        }
        let line = |member: &Member| format!("{}={}\n", member.name, member.address);
        let lines: Vec<String> = self.0.values().map(line).collect();
        Some(Digest::of(lines.concat().as_bytes()))
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn id_of(&self, name: &str) -> Option<NodeId> {
        self.0.iter().find(|(_, member)| member.name == name).map(|(id, _)| *id)
    }
}

/// Why a process gets no node id.
#[derive(Debug, thiserror::Error)]
pub enum UnjoinedError {
    /// The settings contradict each other.
    #[error("{0}")]
    Settings(String),
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Bind(#[from] BindError),
}

/// A process that has its node id, so that its Raft can start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Joined {
    pub node: NodeId,
    /// Whether a running cluster has just accepted the process as a learner that is to become a
    /// voter. See [`become_voter`].
    pub awaits_vote: bool,
}

impl Joined {
    const fn member(node: NodeId) -> Self {
        Self { node, awaits_vote: false }
    }
}

/// Determines this node's id: from its disk, from its place in the list of initial members, or from
/// a running cluster that it joins.
///
/// # Errors
/// If the disk is unreadable, the settings contradict each other, or the cluster refuses the node.
pub async fn join(
    settings: &MemberSettings,
    transport: &TcpTransport,
) -> Result<Joined, UnjoinedError> {
    let directory = settings.directory.clone();
    let identity = tokio::task::spawn_blocking(move || StoreIdentity::prepare(&directory)).await;
    let identity = identity.map_err(|error| UnjoinedError::Settings(error.to_string()))??;
    if let Some(node) = identity.node {
        return Ok(Joined::member(node));
    }
    if let Some(node) = settings.initial_members.id_of(&settings.name) {
        return Ok(Joined::member(node));
    }
    if !settings.join.is_empty() {
        let node = ask_to_join(settings, identity.store, transport).await?;
        return Ok(Joined { node, awaits_vote: true });
    }
    if !settings.initial_members.is_empty() {
        return Err(UnjoinedError::Settings(format!(
            "raft.node_id {} is not in raft.peers: write it there on every first member, or set \
             raft.join to enter a cluster that runs",
            settings.name
        )));
    }
    if settings.may_create_cluster {
        return Ok(Joined::member(NodeId(1)));
    }
    wait_for_operator(settings, identity.store, transport).await
}

/// Asks the members in `raft.join`, and the leader that they name, until one of them lets this node
/// join.
async fn ask_to_join(
    settings: &MemberSettings,
    store: StoreId,
    transport: &TcpTransport,
) -> Result<NodeId, UnjoinedError> {
    let request = settings.request(store);
    let ask = async |address: String| {
        let asked = PeerRequest::Join(request.clone());
        (transport.call_address(&address, asked, JOIN_LIMIT).await, address)
    };
    let mut told = None::<tokio::time::Instant>;
    loop {
        let reason = match ask_each(&settings.join, &ask).await? {
            Round::Joined(node) => return Ok(node),
            Round::NotYet(reason) => reason,
        };
        if told.is_none_or(|told| told.elapsed() >= TELL_EVERY) {
            told = Some(tokio::time::Instant::now());
            tracing::warn!(reason, "waits to join the cluster");
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The result of one round of requests to join.
#[derive(Debug, PartialEq, Eq)]
enum Round {
    Joined(NodeId),
    /// The reason, according to the last node that was asked.
    NotYet(String),
}

/// One round of requests. Asks each address in `given`, and once the leader that it names. Members
/// name a lost leader until there is a new one. The caller therefore always pauses before the next
/// round.
async fn ask_each(
    given: &[String],
    ask: &impl AsyncFn(String) -> (Result<PeerReply, AddressError>, String),
) -> Result<Round, UnjoinedError> {
    let mut last = "raft.join names no member".to_owned();
    for address in given {
        let mut named = Some(address.clone());
        while let Some(member) = named.take() {
            let (asked, member) = ask(member).await;
            match asked {
                Ok(PeerReply::Join(JoinReply::Joined { node, cluster })) => {
                    tracing::info!(%node, %cluster, "joined the cluster");
                    return Ok(Round::Joined(node));
                }
                Ok(PeerReply::Join(JoinReply::NotLeader { leader_address })) => {
                    last = leader_address.as_ref().map_or_else(
                        || format!("{member} is not the leader and knows of none"),
                        |leader| format!("{member} says that the node at {leader} leads"),
                    );
                    named = leader_address.filter(|leader| member == *address && leader != address);
                }
                Ok(PeerReply::Join(JoinReply::Refused(reason))) => {
                    return Err(UnjoinedError::Refused(format!(
                        "the cluster does not let this node join: {reason}"
                    )));
                }
                Err(error @ AddressError::Refused { .. }) => {
                    return Err(UnjoinedError::Refused(error.to_string()));
                }
                Ok(_) => last = format!("{member} answered another kind of request"),
                Err(error) => last = error.to_string(),
            }
        }
    }
    Ok(Round::NotYet(last))
}

/// Waits until an operator has the leader of a running cluster let this node join.
async fn wait_for_operator(
    settings: &MemberSettings,
    store: StoreId,
    transport: &TcpTransport,
) -> Result<Joined, UnjoinedError> {
    let MemberSettings { name, address, .. } = settings;
    let tell = async {
        loop {
            tracing::warn!(
                %store,
                "this node belongs to no cluster, and waits to be added to one that runs: `zkpnet \
                 cluster add {name} {address}`; or set raft.bootstrap for a cluster of its own, \
                 raft.peers for the list of the first members, or raft.join"
            );
            tokio::time::sleep(TELL_OPERATOR_EVERY).await;
        }
    };
    let name = name.clone();
    let address = address.clone();
    let identity = Identity { name, address, store, node: None, cluster: None };
    let assigned = tokio::select! {
        assigned = transport.wait_to_join(identity) => assigned?,
        never = tell => never,
    };
    tracing::info!(node = %assigned.node, cluster = %assigned.cluster, "joined the cluster");
    Ok(Joined { node: assigned.node, awaits_vote: assigned.aim == MemberRole::Voter })
}

/// Repeats the request to join until this node is a voter. The leader that let the node join should
/// make it a voter when it has caught up, but that leader may have failed in the meantime.
pub async fn become_voter(
    settings: Arc<MemberSettings>,
    raft: RaftService,
    transport: Arc<TcpTransport>,
) {
    let request = settings.request(raft.store_id());
    let is =
        |role| raft.members().iter().any(|member| member.id == raft.node() && member.role == role);
    // An operator may take the vote away a moment later. A further request would undo that.
    let has_vote = async {
        let mut status = raft.watch_status();
        while !is(MemberRole::Voter) && status.changed().await.is_ok() {}
    };
    let ask = async {
        loop {
            tokio::time::sleep(VOTER_EVERY).await;
            // The leader would take the request of a removed member for that of a new one.
            if raft.read_barrier().await.is_err() || !is(MemberRole::Learner) {
                continue;
            }
            let Some(leader) = raft.status().leader else { continue };
            let asked = PeerRequest::Join(request.clone());
            if let Err(error) = transport.call_address(&leader.address, asked, JOIN_LIMIT).await {
                tracing::debug!(%error, "not a voter yet");
            }
        }
    };
    tokio::select! {
        biased;
        () = has_vote => {}
        () = ask => {}
    }
}

impl MemberSettings {
    fn request(&self, store: StoreId) -> JoinRequest {
        JoinRequest { name: self.name.clone(), address: self.address.clone(), store }
    }
}

#[cfg(test)]
mod tests;
