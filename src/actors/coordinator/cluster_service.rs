//! Shows the members of the cluster, and passes an operator's changes on to the Raft node.
//!
//! Raft's leader accepts or refuses each change. Raft's own thread makes it, even if the operator
//! disconnects. Every query asks all members again, because scripts stop the next member when this
//! node reports that all are there. A member that does not answer is shown as unreachable, with its
//! last report.
//!
//! A member is not removed while it may hold the last copy of a required file, unless the operator
//! accepts the loss.

use super::files::{AcceptedLoss, BlobError, Blobs, ReplicaReport};
use super::raft_node::{Administer, RaftNodeHandle};
use super::visitors::Visitors;
use crate::runtime::{AskError, RequestLimit};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_ledger::{Command, Digest, Ledger, LogIndex, RulesVersion, UsedBlob};
use zkpnet_raft::{
    AdminError, JoinError, MemberRole, NodeId, PeerReport, ProposeError, RaftService,
};

/// How long a query may take: two probes of each member, one after the other.
const STATUS_LIMIT: Duration = Duration::from_secs(5);
/// A member that does not answer a probe within this time is unreachable.
const PROBE_LIMIT: Duration = Duration::from_secs(1);
/// How long a census of the files may take.
const REPLICA_REPORT_LIMIT: Duration = Duration::from_secs(12);
/// How long a change may take. A new voter must catch up first.
const CHANGE_LIMIT: Duration = Duration::from_secs(60);
/// The most requests at once.
const REQUESTS_MAX: usize = 64;

/// The cluster, as this node knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterView {
    /// The cluster's id. `None` before the cluster is created.
    pub cluster: Option<String>,
    /// The node that answers.
    pub node: NodeId,
    /// The name of the member that now reports that it leads and has a majority.
    pub leader: Option<String>,
    /// This node's term.
    pub term: u64,
    /// The version of the rules that the ledger follows.
    pub rules: RulesVersion,
    /// All members, by number.
    pub members: Vec<MemberView>,
    pub states: StateComparison,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    pub node: NodeId,
    pub name: String,
    /// The address of its Raft port.
    pub raft_address: String,
    /// Whether it votes.
    pub role: MemberRole,
    /// Whether it answered this query.
    pub is_reachable: bool,
    /// Its last report, if there was ever one.
    pub report: Option<PeerReport>,
    /// The name of the leader that it follows. A leader names itself.
    pub leader: Option<String>,
    /// How many log entries it has not applied that the most advanced member has.
    pub lag: Option<u64>,
    /// The hash of its state after the entry of [`ClusterView::states`].
    pub state_hash: Option<Digest>,
}

/// Whether the members' ledgers are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateComparison {
    /// After this entry, all members that answered have the same hash.
    Agree(LogIndex),
    /// After this entry the hashes differ, so some replica is wrong.
    Differ(LogIndex),
    /// There were no two hashes for the same entry.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeCluster {
    /// Transfer the leadership to another voter: the most advanced one if none is named.
    TransferLeader {
        /// The member's name or number.
        to: Option<String>,
    },
    /// Add the process that waits to join at an address.
    Add {
        member: String,
        /// The address of its Raft port.
        address: String,
        aim: MemberRole,
    },
    /// Make a member a voter, once it has caught up.
    Promote {
        /// The member's name or number.
        member: String,
    },
    /// Make a voter a learner.
    Demote {
        /// The member's name or number.
        member: String,
    },
    /// Remove a member permanently. Its number is not used again.
    Remove {
        /// The member's name or number.
        member: String,
    },
    /// Stop keeping finished tasks for an archive.
    TurnArchiveOff,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// *Refused*: there is no such member.
    #[error("there is no member {0:?}")]
    UnknownMember(String),
    /// *Refused*: there is no node at the given address that could be added or moved.
    #[error("{0}")]
    Address(String),
    /// *Refused*: the node at the address has another name.
    #[error("{0}")]
    Name(String),
    /// *Refused*, *unavailable* or *outcome unknown*: see [`AdminError`].
    #[error(transparent)]
    Change(#[from] AdminError),
    /// *Unavailable* or *outcome unknown*: the cluster service did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

impl From<JoinError> for ClusterError {
    fn from(error: JoinError) -> Self {
        let text = error.to_string();
        match error {
            JoinError::Address { .. } => Self::Address(text),
            JoinError::Name { .. } => Self::Name(text),
            JoinError::Change(error) => Self::Change(error),
        }
    }
}

#[derive(Clone)]
pub struct ClusterService {
    raft: RaftService,
    node: RaftNodeHandle,
    requests: RequestLimit,
    blobs: Blobs,
    /// Held from a census to the change that relies on it. Two removals must not each count on the
    /// other member's copy.
    deciding: Arc<tokio::sync::Mutex<()>>,
    gateways: Arc<Mutex<Visitors<u64>>>,
}

/// A gateway calls every member each second. One that has not called for this long is cut off, if
/// it has called another member for as long, and still does.
const GATEWAY_GAP_MAX: Duration = Duration::from_secs(5);
const GATEWAY_STEADY_GAP_MAX: Duration = Duration::from_millis(2_500);

/// The removal of a member, with the files that went with it.
pub struct Removal {
    pub member: NodeId,
    /// The error says why the loss is not recorded. The member is removed all the same.
    pub loss: Result<AcceptedLoss, ClusterError>,
}

impl ClusterService {
    #[must_use]
    pub fn new(node: RaftNodeHandle, blobs: Blobs) -> Self {
        let raft = node.service().clone();
        let requests = RequestLimit::new("cluster service", REQUESTS_MAX);
        let gateways = Arc::new(Mutex::new(Visitors::new(GATEWAY_GAP_MAX)));
        let told = Arc::clone(&gateways);
        let status = raft.watch_status();
        let role = Mutex::new((false, Instant::now()));
        raft.add_facts(move |facts| {
            let count = |span, within| told.lock().count(span, within, Instant::now());
            // An idle gateway may not have known this member until it started or began to lead.
            let is_leading = status.borrow().is_leading();
            let (was_leading, since) = &mut *role.lock();
            if !std::mem::replace(was_leading, is_leading) && is_leading {
                *since = Instant::now();
            }
            let could_know = since.elapsed() >= GATEWAY_GAP_MAX;
            facts.reach.gateways = could_know.then(|| count(Duration::ZERO, GATEWAY_GAP_MAX));
            facts.reach.steady_gateways = count(GATEWAY_GAP_MAX, GATEWAY_STEADY_GAP_MAX);
        });
        Self { raft, node, requests, blobs, deciding: Arc::default(), gateways }
    }

    /// An admitted gateway has called. It has drawn this number at its start.
    pub fn note_gateway(&self, number: u64) {
        self.gateways.lock().note(number, Instant::now());
    }

    /// How many members the cluster has. This asks none of them.
    #[must_use]
    pub fn member_count(&self) -> usize {
        self.raft.members().len()
    }

    pub async fn view(&self) -> Result<ClusterView, AskError> {
        self.requests.run(STATUS_LIMIT, view(&self.raft)).await
    }

    /// Changes the cluster. Returns the number of the member that the change concerns.
    pub async fn change(&self, wanted: ChangeCluster) -> Result<Option<NodeId>, ClusterError> {
        tracing::info!(change = ?wanted, "an operator changes the cluster");
        self.requests.run(CHANGE_LIMIT, change(self, wanted)).await?
    }

    /// Records the new address of a member. See [`RaftService::move_member`].
    pub async fn move_member(
        &self,
        member: &str,
        address: String,
        is_forced: bool,
    ) -> Result<NodeId, ClusterError> {
        tracing::info!(
            change = "Move",
            member,
            address,
            is_forced,
            "an operator changes the cluster"
        );
        let change = Administer::Move { member: find(&self.raft, member)?, address, is_forced };
        self.requests.run(CHANGE_LIMIT, self.administer(change)).await?
    }

    /// Which members lack which files.
    pub async fn files(&self) -> Result<ReplicaReport, ClusterError> {
        self.requests.run(REPLICA_REPORT_LIMIT, self.replica_report()).await?
    }

    /// Accepts the loss of the required files that no member has.
    pub async fn accept_loss(&self) -> Result<AcceptedLoss, ClusterError> {
        tracing::info!(change = "AcceptLoss", "an operator changes the cluster");
        let accept = async {
            let _deciding = self.deciding.lock().await;
            self.record_loss().await
        };
        self.requests.run(CHANGE_LIMIT, accept).await?
    }

    /// Removes a member even if files go with it, and accepts their loss.
    pub async fn remove_with_loss(&self, member: &str) -> Result<Removal, ClusterError> {
        tracing::info!(change = "RemoveAndAcceptLoss", member, "an operator changes the cluster");
        let remove = async {
            let _deciding = self.deciding.lock().await;
            let member = find(&self.raft, member)?;
            let last_copies = self.last_copies_on(member).await?;
            self.administer(Administer::Remove(member)).await?;
            let loss = match last_copies.is_empty() {
                true => Ok(AcceptedLoss::default()),
                false => self.record_loss().await,
            };
            Ok::<_, ClusterError>(Removal { member, loss })
        };
        self.requests.run(CHANGE_LIMIT, remove).await?
    }

    async fn remove(&self, name: &str) -> Result<NodeId, ClusterError> {
        let _deciding = self.deciding.lock().await;
        let member = find(&self.raft, name)?;
        let last_copies = self.last_copies_on(member).await?;
        if !last_copies.is_empty() {
            let reason = format!(
                "{name} may hold the last copy of {}. Let it run until `zkpnet cluster wait \
                 --healthy` passes. If its disk is lost, remove it with --accept-loss, which fails \
                 the tasks that need these files",
                UsedBlob::in_words(&last_copies)
            );
            return Err(AdminError::Refused(reason).into());
        }
        self.administer(Administer::Remove(member)).await?;
        Ok(member)
    }

    async fn administer(&self, change: Administer) -> Result<NodeId, ClusterError> {
        Ok(self.node.administer(change, CHANGE_LIMIT).await??)
    }

    async fn replica_report(&self) -> Result<ReplicaReport, ClusterError> {
        let members = self.raft.members();
        let responses = ask(&self.raft, members.iter().map(|member| member.id), None).await;
        let members = members
            .into_iter()
            .map(|member| (member.id, member.name, responses.contains_key(&member.id)));
        let replica_report = self.blobs.replica_report(members.collect()).await;
        let uncounted =
            |why| AdminError::Unavailable(format!("the files cannot be counted: {why}"));
        Ok(replica_report.map_err(uncounted)?)
    }

    /// A census for a change. Other nodes than the leader refuse before they ask the members.
    async fn replica_report_of_leader(&self) -> Result<ReplicaReport, ClusterError> {
        if self.raft.status().role != zkpnet_raft::Role::Leader {
            return Err(AdminError::NotLeader { leader: None }.into());
        }
        self.replica_report().await
    }

    async fn last_copies_on(&self, member: NodeId) -> Result<Vec<UsedBlob>, ClusterError> {
        let replica_report = self.replica_report_of_leader().await?;
        // Raft refuses to remove the only member.
        if replica_report.members.len() < 2 {
            return Ok(Vec::new());
        }
        let unknown = || AdminError::Unavailable("no other member lists its files".to_owned());
        Ok(replica_report.last_copies_on(member).ok_or_else(unknown)?)
    }

    async fn record_loss(&self) -> Result<AcceptedLoss, ClusterError> {
        let blobs = &self.blobs;
        let replica_report = self.replica_report_of_leader().await?;
        if let Some(member) = replica_report.members.iter().find(|member| member.error.is_some()) {
            let reason = format!(
                "{} may have copies, and has not listed its files: start it, or remove it first",
                member.name
            );
            return Err(AdminError::Refused(reason).into());
        }
        if !self.raft.with_ledger(Ledger::knows_all_blobs) {
            let reason = "the leader is still recording the files of an earlier release: try again";
            return Err(AdminError::Unavailable(reason.to_owned()).into());
        }
        let accepted = blobs.accept_loss(replica_report.nowhere()).await;
        Ok(accepted.map_err(|error| match error {
            BlobError::Propose(error) => admin_error(error),
            other => AdminError::Unavailable(other.to_string()),
        })?)
    }
}

async fn view(raft: &RaftService) -> ClusterView {
    let members = raft.members();
    let responses = ask(raft, members.iter().map(|member| member.id), None).await;
    let fresh = || responses.values().map(|(report, _)| report);
    // The newest entry that all answering members have applied. Each of them knows its state hash
    // after it.
    let compared_at = fresh().map(|report| report.applied).min();
    let newest = fresh().map(|report| report.applied).max();
    let hashes = match compared_at {
        Some(index) => ask(raft, responses.keys().copied(), Some(index)).await,
        None => BTreeMap::new(),
    };
    let hashes: BTreeMap<_, _> =
        hashes.into_iter().filter_map(|(node, (_, hash))| Some((node, hash?))).collect();
    // A deposed leader that does not know it yet has the lower term.
    let leader = fresh().filter(|report| report.role == LEADER).max_by_key(|report| report.term);
    let name_of = |id: NodeId| {
        members.iter().find(|member| member.id == id).map(|member| member.name.clone())
    };
    let mut last_said = raft.reports();
    let shown = members.iter().map(|member| {
        let response = responses.get(&member.id).map(|(report, _)| report.clone());
        let is_reachable = response.is_some();
        let report = response.or_else(|| last_said.remove(&member.id).map(|(report, _)| report));
        let applied = report.as_ref().map(|report| report.applied.0);
        MemberView {
            node: member.id,
            name: member.name.clone(),
            raft_address: member.address.clone(),
            role: member.role,
            is_reachable,
            lag: newest.zip(applied).map(|(newest, applied)| newest.0.saturating_sub(applied)),
            leader: report.as_ref().and_then(|report| name_of(report.leader?)),
            report,
            state_hash: hashes.get(&member.id).copied(),
        }
    });
    ClusterView {
        cluster: raft.cluster_id().map(|id| id.to_string()),
        node: raft.node(),
        leader: leader.and_then(|report| name_of(report.node)),
        term: raft.status().term.0,
        rules: raft.with_ledger(Ledger::rules),
        members: shown.collect(),
        states: compare(compared_at, &hashes),
    }
}

/// The role of a leader in its report.
const LEADER: &str = zkpnet_raft::Role::Leader.name();

fn compare(index: Option<LogIndex>, hashes: &BTreeMap<NodeId, Digest>) -> StateComparison {
    let mut values = hashes.values();
    match (index, values.next(), hashes.len()) {
        (Some(index), Some(first), 2..) if values.all(|hash| hash == first) => {
            StateComparison::Agree(index)
        }
        (Some(index), Some(_), 2..) => StateComparison::Differ(index),
        _ => StateComparison::Unknown,
    }
}

/// The members' current reports, and their state hashes at an entry. Members that do not answer in
/// time are left out.
async fn ask(
    raft: &RaftService,
    nodes: impl Iterator<Item = NodeId>,
    hash_at: Option<LogIndex>,
) -> BTreeMap<NodeId, (PeerReport, Option<Digest>)> {
    let own = raft.node();
    let asked = nodes.map(|node| async move {
        if node == own {
            return Some((
                node,
                (raft.report(), hash_at.and_then(|index| raft.state_hash_at(index))),
            ));
        }
        let response = tokio::time::timeout(PROBE_LIMIT, raft.report_of(node, hash_at)).await;
        Some((node, response.ok()??))
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// The member with this name or number.
fn find(raft: &RaftService, text: &str) -> Result<NodeId, ClusterError> {
    let found = raft.members().into_iter().find(|m| m.name == text || m.id.0.to_string() == text);
    found.map(|member| member.id).ok_or_else(|| ClusterError::UnknownMember(text.to_owned()))
}

async fn change(
    service: &ClusterService,
    change: ChangeCluster,
) -> Result<Option<NodeId>, ClusterError> {
    let raft = &service.raft;
    let node = &service.node;
    let change = match change {
        ChangeCluster::TransferLeader { to } => {
            Administer::TransferLeadership { to: to.map(|to| find(raft, &to)).transpose()? }
        }
        ChangeCluster::Add { member, address, aim } => {
            Administer::Add { name: member, address, role: aim }
        }
        ChangeCluster::Promote { member } => Administer::Promote(find(raft, &member)?),
        ChangeCluster::Demote { member } => Administer::Demote(find(raft, &member)?),
        ChangeCluster::Remove { member } => return service.remove(&member).await.map(Some),
        ChangeCluster::TurnArchiveOff => return turn_archive_off(raft, node).await.map(|()| None),
    };
    service.administer(change).await.map(Some)
}

/// This is refused while a member has a database. As the leader, that member would turn archiving
/// on again.
async fn turn_archive_off(raft: &RaftService, node: &RaftNodeHandle) -> Result<(), ClusterError> {
    let reports = raft.reports();
    let has_archive = |id| reports.get(&id).is_some_and(|(report, _)| report.facts.has_archive);
    if let Some(member) = raft.members().into_iter().find(|member| has_archive(member.id)) {
        let reason = format!(
            "{} still has a database.host: take it out of every coordinator's settings first",
            member.name
        );
        return Err(AdminError::Refused(reason).into());
    }
    node.propose(Command::SetArchive(None)).await.map_err(admin_error)?;
    Ok(())
}

fn admin_error(error: ProposeError) -> AdminError {
    match error {
        ProposeError::NotLeader { leader } => AdminError::NotLeader { leader },
        ProposeError::Stopped => AdminError::Stopped,
        error @ ProposeError::OutcomeUnknown { .. } => {
            AdminError::OutcomeUnknown(error.to_string())
        }
        error => AdminError::Unavailable(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_are_compared_only_where_two_members_speak_of_one_entry() {
        let hash = |byte| Digest([byte; 32]);
        let of = |hashes: &[u8]| {
            let by_node = hashes.iter().zip(1..).map(|(byte, node)| (NodeId(node), hash(*byte)));
            compare(Some(LogIndex(7)), &by_node.collect())
        };
        assert_eq!(of(&[]), StateComparison::Unknown);
        assert_eq!(of(&[1]), StateComparison::Unknown);
        assert_eq!(of(&[1, 1, 1]), StateComparison::Agree(LogIndex(7)));
        assert_eq!(of(&[1, 1, 2]), StateComparison::Differ(LogIndex(7)));
        assert_eq!(compare(None, &BTreeMap::new()), StateComparison::Unknown);
    }
}
