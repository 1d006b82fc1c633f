//! How a cluster is created by its initial members.
//!
//! Several nodes with the same list of initial members may be allowed to create the cluster. To get
//! only one cluster, the first node by name creates it. Another node does so only if every peer
//! before it has reported that it will not. A node that finds an existing cluster does not create
//! one. It identifies itself to that cluster's members and waits to be contacted. If another
//! storage has its node id there, the members refuse the node and report the reason.
//!
//! **No second cluster.** A node that has lost its disk looks like one that starts for the first
//! time. If it created a new cluster next to its old one, each of the two would lack the tasks that
//! the other one acknowledges. So a node writes the id of its cluster to a file outside of its data
//! directory, and never creates another cluster while that file exists.

use super::super::FOUNDERS_MAX;
use super::{MemberSettings, PAUSE, TELL_EVERY};
use crate::log::LogStore;
use crate::service::RaftService;
use crate::transport::{PeerReply, PeerReport, PeerRequest, PeerTransport as _, TcpTransport};
use crate::types::{AdminError, ClusterId, Member, NodeId, Raft};
use openraft::error::{InitializeError, RaftError};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_ledger::Digest;

/// Time limit for a peer's answer. After it the peer counts as unreachable.
const ASK_LIMIT: Duration = Duration::from_secs(2);
/// Members of a running cluster contact this node within this time. Only later is it worth a
/// warning.
const CALL_LIMIT: Duration = Duration::from_secs(3);
/// Members of a running cluster contact a node that they know within this time after its port
/// opens. If no peer answers, a node with an empty disk waits this long before it creates a
/// cluster.
const FIRST_CALL_LIMIT: Duration = Duration::from_secs(1);

/// Makes sure that the node belongs to a cluster. Creates the cluster if it is this node's turn,
/// otherwise waits to be contacted.
pub async fn create_or_await_cluster(
    settings: Arc<MemberSettings>,
    raft: RaftService,
    transport: Arc<TcpTransport>,
) {
    let mut members = settings.initial_members.clone();
    if members.0.is_empty() && settings.join.is_empty() {
        let own = Member::new(settings.name.as_str(), settings.address.as_str());
        members.0.insert(raft.node(), own);
    }
    let own_list = members.digest();
    let members = members.0;
    let mut lists = OtherLists::default();
    let began = Instant::now();
    let mut throttle = LogThrottle::default();
    loop {
        match raft.is_initialized().await {
            Ok(false) => {}
            // The cluster existed before, or has contacted this node by now. An error means that
            // Raft has stopped, which is reported elsewhere.
            Ok(true) | Err(_) => return note_cluster(&settings.cluster_file, &raft).await,
        }
        let answers = ask_all(&raft, &members, &transport).await;
        let name_of = |id: &NodeId| members.get(id).map_or("", |member| member.name.as_str());
        for (id, report) in &answers {
            lists.tell(name_of(id), own_list, report.first_members);
        }
        if settings.may_create_cluster && is_turn(raft.node(), &members, &answers) {
            let was_refused = transport.refusals().borrow().is_some();
            let may_be_called = answers.is_empty() && began.elapsed() < FIRST_CALL_LIMIT;
            let earlier = earlier_cluster(&settings.cluster_file).await;
            match may_create(earlier, was_refused, may_be_called) {
                MayCreate::Now => match raft.initialize(members.clone()).await {
                    Ok(_) => return note_cluster(&settings.cluster_file, &raft).await,
                    Err(error) => tracing::error!(%error, "the cluster could not be founded"),
                },
                MayCreate::Never(cluster) if throttle.is_due() => {
                    tell_of_earlier_cluster(&cluster, &settings.cluster_file);
                }
                MayCreate::NotYet | MayCreate::Never(_) => {}
            }
        }
        let cluster = answers.values().find_map(|report| report.cluster);
        if cluster.is_some() {
            show(&raft, &members, &answers, &transport).await;
        }
        // At first it is normal that the cluster has not contacted this node yet.
        let is_late = cluster.is_none() || began.elapsed() >= CALL_LIMIT;
        if is_late && throttle.is_due() {
            tell(&settings, cluster, &members, &answers);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Limits how often the node logs what it waits for.
#[derive(Default)]
struct LogThrottle(Option<Instant>);

impl LogThrottle {
    /// Whether it is time for the next message, which then counts as logged.
    fn is_due(&mut self) -> bool {
        let is_due = self.0.is_none_or(|told| told.elapsed() >= TELL_EVERY);
        if is_due {
            self.0 = Some(Instant::now());
        }
        is_due
    }
}

fn tell_of_earlier_cluster(cluster: &str, file: &Path) {
    tracing::error!(
        %cluster,
        "this node belonged to a cluster, its raft.data_dir is empty now, and it founds no second \
         cluster: if other members are left, remove this one there and let it join (raft.join); to \
         give that cluster up, delete {}",
        file.display()
    );
}

/// Logs what the node waits for.
fn tell(
    settings: &MemberSettings,
    cluster: Option<ClusterId>,
    members: &BTreeMap<NodeId, Member>,
    answers: &Responses,
) {
    if let Some(cluster) = cluster {
        tracing::warn!(
            %cluster,
            "the nodes of raft.peers belong to a cluster that does not call this one: if it was \
             removed, or is new, give it an empty raft.data_dir, a new raft.node_id and raft.join \
             instead of raft.peers"
        );
        return;
    }
    let silent: Vec<&str> = members
        .iter()
        .filter(|(id, _)| !answers.contains_key(id))
        .map(|(_, m)| m.name.as_str())
        .collect();
    let silent: Vec<&&str> = silent.iter().filter(|name| **name != settings.name).collect();
    if settings.may_create_cluster {
        tracing::info!(
            ?silent,
            "waits for an earlier member of raft.peers, which founds the cluster"
        );
    } else {
        tracing::info!(
            ?silent,
            "waits for a member that founds the cluster (raft.bootstrap) and calls this one"
        );
    }
}

/// Identifies this node to the members of an existing cluster. They check whether it is the node
/// that they know by this number. If not, they refuse it, which ends the process.
async fn show(
    raft: &RaftService,
    members: &BTreeMap<NodeId, Member>,
    answers: &Responses,
    transport: &TcpTransport,
) {
    let with_cluster =
        members.iter().filter(|(id, _)| answers.get(id).is_some_and(|r| r.cluster.is_some()));
    let shown = with_cluster.map(|(&id, member)| {
        let probe = PeerRequest::probe(raft.report(), None);
        transport.call(id, member, probe, ASK_LIMIT)
    });
    for refused in futures_util::future::join_all(shown).await.into_iter().filter_map(Result::err) {
        tracing::debug!(error = %refused, "a member of the cluster does not recognise this node");
    }
}

type Responses = BTreeMap<NodeId, PeerReport>;

async fn ask_all(
    raft: &RaftService,
    members: &BTreeMap<NodeId, Member>,
    transport: &TcpTransport,
) -> Responses {
    let own = raft.node();
    let report = raft.report();
    let asked = members.iter().filter(|(id, _)| **id != own).map(|(&id, member)| {
        let probe = PeerRequest::probe(report.clone(), None);
        async move {
            match transport.call_address(&member.address, probe, ASK_LIMIT).await {
                Ok(PeerReply::Probe(report, _)) => Some((id, *report)),
                _ => None,
            }
        }
    });
    futures_util::future::join_all(asked).await.into_iter().flatten().collect()
}

/// Whether this node is the one to create the cluster.
fn is_turn(own: NodeId, members: &BTreeMap<NodeId, Member>, answers: &Responses) -> bool {
    let somebody_has_a_cluster = answers.values().any(|report| report.cluster.is_some());
    let earlier_ones_leave_it = members
        .keys()
        .filter(|id| **id < own)
        .all(|id| answers.get(id).is_some_and(|report| !report.will_found));
    !somebody_has_a_cluster && earlier_ones_leave_it
}

async fn earlier_cluster(file: &Path) -> Option<String> {
    tokio::fs::read_to_string(file).await.ok().map(|text| text.trim().to_owned())
}

async fn note_cluster(file: &Path, raft: &RaftService) {
    let Some(cluster) = raft.cluster_id().map(|cluster| cluster.to_string()) else { return };
    if earlier_cluster(file).await.as_ref() != Some(&cluster)
        && let Err(error) = tokio::fs::write(file, format!("{cluster}\n")).await
    {
        tracing::warn!(%error, file = %file.display(), "the cluster's id was not noted");
    }
}

/// Whether a node whose turn it is may create the cluster now.
#[derive(Debug, PartialEq, Eq)]
enum MayCreate {
    Now,
    /// Members of an existing cluster may still contact this node.
    NotYet,
    /// This node belonged to the named cluster.
    Never(String),
}

fn may_create(earlier: Option<String>, was_refused: bool, may_be_called: bool) -> MayCreate {
    match earlier {
        Some(cluster) => MayCreate::Never(cluster),
        // A refusal ends the process and is reported there.
        None if was_refused || may_be_called => MayCreate::NotYet,
        None => MayCreate::Now,
    }
}

/// Peers whose list of first members is known to differ from this node's.
#[derive(Debug, Default)]
pub(super) struct OtherLists(BTreeSet<String>);

impl OtherLists {
    /// Logs an error, once per peer, if the peer's list differs. Returns whether it was logged now.
    pub(super) fn tell(&mut self, peer: &str, own: Option<Digest>, theirs: Option<Digest>) -> bool {
        let differ = own.is_some() && theirs.is_some() && own != theirs;
        if !differ {
            self.0.remove(peer);
            return false;
        }
        let is_notable = self.0.insert(peer.to_owned());
        if is_notable {
            tracing::error!(
                peer,
                "raft.peers of this node and of the peer differ: write the same list on all first \
                 members, or they may not form one cluster"
            );
        }
        is_notable
    }
}

/// Creates the cluster, if there is none yet.
pub(crate) async fn initialize(
    raft: &Raft,
    log: &LogStore,
    node: NodeId,
    mut members: BTreeMap<NodeId, Member>,
) -> Result<ClusterId, AdminError> {
    let is_initialized = raft.is_initialized().await.map_err(|_| AdminError::Stopped)?;
    let cluster = match log.progress().cluster() {
        Some(cluster) => cluster,
        None if is_initialized => {
            return Err(AdminError::Refused("this node is already joining a cluster".to_owned()));
        }
        None => ClusterId::random().map_err(|error| AdminError::Store(error.to_string()))?,
    };
    if is_initialized {
        return Ok(cluster);
    }
    if let Some(id) = members.keys().find(|id| id.0 > FOUNDERS_MAX) {
        return Err(AdminError::Refused(format!(
            "a founder's number is at most {FOUNDERS_MAX}, and not {id}"
        )));
    }
    // This comes before the first entry, so that an interrupted creation continues with the same
    // cluster id.
    log.join_cluster(cluster).await.map_err(|error| AdminError::Store(error.to_string()))?;
    for (&id, member) in &mut members {
        member.cluster = Some(cluster);
        if id == node {
            member.store = Some(log.store_id());
        }
    }
    match raft.initialize(members).await {
        Ok(()) => {
            tracing::info!(%cluster, "Raft cluster bootstrapped successfully");
            Ok(cluster)
        }
        Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(cluster),
        Err(RaftError::APIError(error)) => Err(AdminError::Refused(error.to_string())),
        Err(RaftError::Fatal(_)) => Err(AdminError::Stopped),
    }
}

/// Records the cluster that the membership names. A node whose files belong to another cluster
/// stops.
pub(crate) async fn learn_cluster(raft: Raft, log: LogStore) {
    let mut metrics = raft.server_metrics();
    loop {
        let named = metrics
            .borrow_and_update()
            .membership_config
            .nodes()
            .find_map(|(_, member)| member.cluster);
        if let Some(cluster) = named
            && let Err(error) = log.join_cluster(cluster).await
        {
            tracing::error!(%error, "raft stops: this node's store is of another cluster");
            log.progress().fail(&error);
            let _ = raft.shutdown().await;
            return;
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests;
