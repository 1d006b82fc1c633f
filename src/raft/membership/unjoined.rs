//! How a process without a node id joins a cluster.
//!
//! The process finds its node id and its cluster on its disk, or in the list of initial members.
//! Otherwise it asks a cluster to join, or waits until an operator tells the leader its address.

use super::FOUNDERS_MAX;
use crate::log::{LogStore, StoreIdentity};
use crate::service::RaftService;
use crate::transport::{
    AddressError, BindError, Identity, JoinReply, JoinRequest, PeerReply, PeerReport, PeerRequest,
    PeerTransport as _, Probe, TcpTransport,
};
use crate::types::{AdminError, ClusterId, Member, MemberRole, NodeId, Raft, StartError, StoreId};
use openraft::error::{InitializeError, RaftError};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::log;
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
        Some(Digest(*blake3::hash(lines.concat().as_bytes()).as_bytes()))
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
            log::warn!(reason, "waits to join the cluster");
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
                    log::info!(%node, %cluster, "joined the cluster");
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
            log::warn!(
                %store,
                "this node belongs to no cluster, and waits to be added to one that runs: `zkpnet \
                 cluster add {name} {address}`; or set raft.bootstrap for a cluster of its own, \
                 raft.peers for the list of the first members, or raft.join"
            );
            tokio::time::sleep(TELL_OPERATOR_EVERY).await;
        }
    };
    let (name, address) = (name.clone(), address.clone());
    let identity = Identity { name, address, store, node: None, cluster: None };
    let assigned = tokio::select! {
        assigned = transport.wait_to_join(identity) => assigned?,
        never = tell => never,
    };
    log::info!(node = %assigned.node, cluster = %assigned.cluster, "joined the cluster");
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
    let own = raft.node();
    loop {
        tokio::time::sleep(VOTER_EVERY).await;
        let is_voter = raft
            .members()
            .iter()
            .any(|member| member.id == own && member.standing == MemberRole::Voter);
        if is_voter {
            return;
        }
        let Some(leader) = raft.status().leader else { continue };
        let asked = PeerRequest::Join(request.clone());
        if let Err(error) = transport.call_address(&leader.address, asked, JOIN_LIMIT).await {
            log::debug!(%error, "not a voter yet");
        }
    }
}

impl MemberSettings {
    fn request(&self, store: StoreId) -> JoinRequest {
        JoinRequest { name: self.name.clone(), address: self.address.clone(), store }
    }
}

// How a cluster is created by its initial members.
//
// Several nodes with the same list of initial members may be allowed to create the cluster. To get
// only one cluster, the first node by name creates it. Another node does so only if every peer
// before it has reported that it will not. A node that finds an existing cluster does not create
// one. It identifies itself to that cluster's members and waits to be contacted. If another
// storage has its node id there, the members refuse the node and report the reason.
//
// **No second cluster.** A node that has lost its disk looks like one that starts for the first
// time. If it created a new cluster next to its old one, each of the two would lack the tasks that
// the other one acknowledges. So a node writes the id of its cluster to a file outside of its data
// directory, and never creates another cluster while that file exists.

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
    let mut pace = Pace::default();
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
                Turn::Now => match raft.initialize(members.clone()).await {
                    Ok(_) => return note_cluster(&settings.cluster_file, &raft).await,
                    Err(error) => log::error!(%error, "the cluster could not be founded"),
                },
                Turn::Never(cluster) if pace.is_due() => {
                    tell_of_earlier_cluster(&cluster, &settings.cluster_file);
                }
                Turn::NotYet | Turn::Never(_) => {}
            }
        }
        let cluster = answers.values().find_map(|report| report.cluster);
        if cluster.is_some() {
            show(&raft, &members, &answers, &transport).await;
        }
        // At first it is normal that the cluster has not contacted this node yet.
        let is_late = cluster.is_none() || began.elapsed() >= CALL_LIMIT;
        if is_late && pace.is_due() {
            tell(&settings, cluster, &members, &answers);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Limits how often the node logs what it waits for.
#[derive(Default)]
struct Pace(Option<Instant>);

impl Pace {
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
    log::error!(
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
    answers: &Answers,
) {
    if let Some(cluster) = cluster {
        log::warn!(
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
        log::info!(?silent, "waits for an earlier member of raft.peers, which founds the cluster");
    } else {
        log::info!(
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
    answers: &Answers,
    transport: &TcpTransport,
) {
    let with_cluster =
        members.iter().filter(|(id, _)| answers.get(id).is_some_and(|r| r.cluster.is_some()));
    let shown = with_cluster.map(|(&id, member)| {
        let probe =
            PeerRequest::Probe(Box::new(Probe { sender: raft.report(), state_hash_at: None }));
        transport.call(id, member, probe, ASK_LIMIT)
    });
    for refused in futures_util::future::join_all(shown).await.into_iter().filter_map(Result::err) {
        log::debug!(error = %refused, "a member of the cluster does not recognise this node");
    }
}

type Answers = BTreeMap<NodeId, PeerReport>;

async fn ask_all(
    raft: &RaftService,
    members: &BTreeMap<NodeId, Member>,
    transport: &TcpTransport,
) -> Answers {
    let own = raft.node();
    let report = raft.report();
    let asked = members.iter().filter(|(id, _)| **id != own).map(|(&id, member)| {
        let probe =
            PeerRequest::Probe(Box::new(Probe { sender: report.clone(), state_hash_at: None }));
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
fn is_turn(own: NodeId, members: &BTreeMap<NodeId, Member>, answers: &Answers) -> bool {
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
        log::warn!(%error, file = %file.display(), "the cluster's id was not noted");
    }
}

/// Whether a node whose turn it is may create the cluster now.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    Now,
    /// Members of an existing cluster may still contact this node.
    NotYet,
    /// This node belonged to the named cluster.
    Never(String),
}

fn may_create(earlier: Option<String>, was_refused: bool, may_be_called: bool) -> Turn {
    match earlier {
        Some(cluster) => Turn::Never(cluster),
        // A refusal ends the process and is reported there.
        None if was_refused || may_be_called => Turn::NotYet,
        None => Turn::Now,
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
        let is_news = self.0.insert(peer.to_owned());
        if is_news {
            log::error!(
                peer,
                "raft.peers of this node and of the peer differ: write the same list on all first \
                 members, or they may not form one cluster"
            );
        }
        is_news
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
            log::info!(%cluster, "Raft cluster bootstrapped successfully");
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
            log::error!(%error, "raft stops: this node's store is of another cluster");
            log.progress().fail(&error);
            let _ = raft.shutdown().await;
            return;
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

// Warns the operator about problems that a running member notices: peers with a different list of
// first members, a name or address in the cluster that differs from this node's settings, and
// members that continue without this node. It only logs. The cluster itself decides about its
// members.

/// The interval between checks.
const LOOK_EVERY: Duration = Duration::from_secs(3);
/// A member may be without contact to a leader for this long although others have one. A snapshot
/// or an election is over by then.
const MISSED_MAX: Duration = Duration::from_secs(10);

/// Checks until the task is aborted.
pub async fn warn_of_differences(settings: Arc<MemberSettings>, raft: RaftService) {
    let own_list = settings.initial_members.digest();
    let mut lists = OtherLists::default();
    let mut led_or_followed = tokio::time::Instant::now();
    let mut is_told = false;
    let mut known_as = None;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let reports: Vec<PeerReport> = raft
            .peer_reports()
            .into_values()
            .filter_map(|(report, age)| (age <= RaftService::REPORT_AGE_MAX).then_some(report))
            .collect();
        for report in &reports {
            lists.tell(&report.name, own_list, report.first_members);
        }
        let recorded = raft.members().into_iter().find(|member| member.id == raft.node());
        let recorded = recorded.map(|member| (member.name, member.address));
        // A misplaced node logs its own advice.
        if recorded != known_as && raft.advice_to_move().is_none() {
            tell_of_other_name(&settings, recorded.as_ref());
            known_as = recorded;
        }
        // A leader has no contact to another leader, so it must count as well.
        if raft.status().is_leading()
            || raft.leader_heard_ago().is_some_and(|ago| ago <= LOOK_EVERY)
        {
            led_or_followed = tokio::time::Instant::now();
        }
        let is_left_out = is_left_out(led_or_followed.elapsed(), &reports);
        if is_left_out && !is_told {
            log::warn!(
                "the other members follow a leader that does not contact this node: see \
                 `zkpnet cluster status` of another node. If this node has moved, set its \
                 raft.advertise_address, and use `zkpnet cluster move`. If it was removed, stop it"
            );
        }
        is_told = is_left_out;
    }
}

fn tell_of_other_name(settings: &MemberSettings, recorded: Option<&(String, String)>) {
    let Some((name, address)) = recorded else { return };
    if *name != settings.name {
        log::warn!(
            recorded = name,
            configured = settings.name,
            "the cluster knows this node's storage by another name: correct raft.node_id or \
             raft.data_dir"
        );
    }
    if *address != settings.address {
        log::warn!(
            recorded = address,
            configured = %settings.address,
            "the other members reach this node under another address than raft.advertise_address: \
             correct it, or record it with `zkpnet cluster move {name} {}`",
            settings.address
        );
    }
}

/// Whether others have a leader while this node has been without one for too long.
fn is_left_out(missed: Duration, reports: &[PeerReport]) -> bool {
    missed > MISSED_MAX && reports.iter().any(|report| report.leader.is_some())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
#[path = "unjoined_tests.rs"]
mod tests;

#[cfg(test)]
#[allow(clippy::unwrap_used)]
#[path = "unjoined_founder_tests.rs"]
mod founder_tests;
