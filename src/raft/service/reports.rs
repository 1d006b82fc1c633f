//! The part of the service handle for what the members report to each other, and for other requests
//! between them.

use super::RaftService;
use crate::elections::{SUCCESSOR_LAG_MAX, SecretHolder};
use crate::engine::{MemberStatus, PeerReports, is_majority};
use crate::hangs::Watch;
use crate::local_node::NodeAbout;
use crate::transport::{
    FleetFacts, KeyRequestHandler, PeerFacts, PeerReply, PeerReport, PeerRequest, TransportError,
};
use crate::types::{MemberRole, NodeId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::telemetry::liveness::LivenessProbes;
use zkpnet_ledger::{Digest, LogIndex};

impl RaftService {
    /// A member whose latest report is older than this counts as missing.
    pub const REPORT_AGE_MAX: Duration = PeerReports::AGE_MAX;

    /// The members as this node knows them. Only the leader knows their progress.
    #[must_use]
    pub fn members(&self) -> Vec<MemberStatus> {
        self.inner.local.members()
    }

    /// Sets what this node reports about itself besides Raft's state.
    pub fn set_about(&self, about: NodeAbout) {
        *self.inner.local.about.lock() = about;
    }

    /// Registers a function that adds facts to this node's reports. It is called often, so it must
    /// only read memory.
    pub fn add_facts(&self, source: impl Fn(&mut PeerFacts) + Send + Sync + 'static) {
        self.inner.local.fact_sources.lock().push(Box::new(source));
    }

    /// The names of the voters whose disks are nearly full, if the other reachable voters are no
    /// majority. Empty otherwise.
    ///
    /// A voter stops when its disk is full. So this is the last moment at which the cluster can
    /// refuse new work by itself.
    #[must_use]
    pub fn voters_with_low_disks(&self) -> Vec<String> {
        let local = &self.inner.local;
        let mut is_low =
            local.peers.map_reachable(Self::REPORT_AGE_MAX, |report| report.facts.disk_is_low);
        is_low.insert(local.node, local.disk_is_low());
        if is_low.values().all(|is_low| !is_low) {
            return Vec::new();
        }
        let (voters, members) = local.membership();
        if is_majority(&voters, |id| is_low.get(id) == Some(&false)) {
            return Vec::new();
        }
        let votes = |id: &NodeId| voters.iter().any(|set| set.contains(id));
        let low = members.into_iter().filter(|(id, _)| votes(id) && is_low.get(id) == Some(&true));
        low.map(|(_, member)| member.name).collect()
    }

    /// Begins to watch these threads and Raft's own parts. This node hangs while one of them has
    /// made no progress for `patience`.
    pub fn watch_for_hangs(&self, probes: LivenessProbes, wait_limit: Duration) {
        self.inner.local.elections.hangs.begin_watch(Watch { probes, wait_limit });
    }

    /// Whether this node hangs.
    #[must_use]
    pub fn is_hanging(&self) -> bool {
        self.inner.local.elections.hangs.is_own()
    }

    /// The names of the members that report that they hang, including this node.
    #[must_use]
    pub fn hanging_members(&self) -> Vec<String> {
        let hangs = &self.inner.local.elections.hangs;
        let is_hanging = |id| if id == self.node() { hangs.is_own() } else { hangs.is_hanging(id) };
        let hanging = self.members().into_iter().filter(|member| is_hanging(member.id));
        hanging.map(|member| member.name).collect()
    }

    /// For how long this node has lacked log entries without catching up.
    #[must_use]
    pub fn log_stall(&self) -> Duration {
        self.inner.local.lag.lock().stall()
    }

    /// Whether a member has nearly all that this node has applied, and could lead at once.
    #[must_use]
    pub fn has_caught_up(&self, report: &PeerReport) -> bool {
        let applied = self.status().applied.map_or(0, |index| index.0);
        report.applied.0.saturating_add(SUCCESSOR_LAG_MAX) >= applied && report.is_fit()
    }

    /// Whether another member hangs, or did so too recently to get the leadership without need.
    pub fn has_hung_recently(&self, id: NodeId) -> bool {
        self.inner.local.elections.hangs.has_hung_recently(id)
    }

    /// A voter that has an archive database, has applied nearly everything that this node has, and
    /// has not hung recently.
    #[must_use]
    pub fn voter_with_archive(&self) -> Option<NodeId> {
        let reports = self.peer_reports();
        let could_lead = |member: &MemberStatus| {
            member.role == MemberRole::Voter
                && !self.has_hung_recently(member.id)
                && reports.get(&member.id).is_some_and(|(report, age)| {
                    *age <= Self::REPORT_AGE_MAX
                        && report.facts.has_archive
                        && self.has_caught_up(report)
                })
        };
        self.members().into_iter().find(could_lead).map(|member| member.id)
    }

    /// Sets what this node knows about the workers as the leader.
    pub fn set_fleet(&self, fleet: FleetFacts) {
        *self.inner.local.fleet.lock() = fleet;
    }

    /// What the leader knows about the workers, according to its latest report.
    #[must_use]
    pub fn fleet(&self) -> FleetFacts {
        let Some((leader, _)) = self.inner.local.leader() else { return FleetFacts::default() };
        let told = self.reports().remove(&leader);
        told.map(|(report, _)| report.facts.fleet).unwrap_or_default()
    }

    /// Sets the handler for peers' requests about keys. Until then this node answers that it has
    /// none.
    pub fn answer_key_requests(&self, handler: Arc<dyn KeyRequestHandler>) {
        *self.inner.local.key_handler.lock() = Some(handler);
    }

    /// Names what this node passes on when it transfers its leadership, and takes when it gets it.
    pub fn pass_on_with_leadership(&self, holder: Arc<dyn SecretHolder>) {
        self.inner.local.elections.set_secret_holder(holder);
    }

    /// This node's report about itself.
    #[must_use]
    pub fn report(&self) -> PeerReport {
        self.inner.local.report()
    }

    /// The latest reports of the other members, and the age of the probe that each report answers.
    #[must_use]
    pub fn peer_reports(&self) -> BTreeMap<NodeId, (PeerReport, Duration)> {
        self.inner.local.peers.all()
    }

    /// The latest reports of all members, including this node, and their ages.
    #[must_use]
    pub fn reports(&self) -> BTreeMap<NodeId, (PeerReport, Duration)> {
        let mut reports = self.peer_reports();
        reports.insert(self.node(), (self.report(), Duration::ZERO));
        reports
    }

    /// The ledger's hash after an entry, if this node applied that entry recently.
    #[must_use]
    pub fn state_hash_at(&self, index: LogIndex) -> Option<Digest> {
        self.inner.local.stores.ledger.state_hash_at(index)
    }

    /// Requests another member's report, and its ledger's hash after an entry, if it still
    /// remembers that.
    ///
    /// # Errors
    /// When `id` is no member, or does not answer within an election timeout.
    pub async fn probe(
        &self,
        id: NodeId,
        state_hash_at: Option<LogIndex>,
    ) -> Result<(PeerReport, Option<Digest>), TransportError> {
        let failed =
            move |reason: &str| TransportError::Failed { to: id, reason: reason.to_owned() };
        let local = self.inner.local.clone();
        let asked = async move {
            let (_, members) = local.membership();
            let member = members.get(&id).ok_or_else(|| failed("it is no member"))?;
            let probe = PeerRequest::probe(local.report(), state_hash_at);
            match local.transport.call(id, member, probe, local.timing.election_timeout_max).await?
            {
                PeerReply::Probe(report, hash) => Ok((*report, hash)),
                _ => Err(failed("it answered another kind of request")),
            }
        };
        let stopped =
            TransportError::Unreachable { to: id, reason: "raft has stopped here".to_owned() };
        self.on_runtime(asked).await.unwrap_or(Err(stopped))
    }

    /// Sends a request to another member, for the parts of a node that use Raft's connections.
    ///
    /// # Errors
    /// When `to` is no member, or does not answer within `time_limit`.
    pub async fn call(
        &self,
        to: NodeId,
        request: PeerRequest,
        time_limit: Duration,
    ) -> Result<PeerReply, TransportError> {
        let local = self.inner.local.clone();
        let asked = async move {
            let (_, members) = local.membership();
            let Some(member) = members.get(&to) else {
                return Err(TransportError::Failed { to, reason: "it is no member".to_owned() });
            };
            local.transport.call(to, member, request, time_limit).await
        };
        let stopped =
            TransportError::Unreachable { to, reason: "raft has stopped here".to_owned() };
        self.on_runtime(asked).await.unwrap_or(Err(stopped))
    }
}
