//! The last answers of all coordinators. From them the gateway derives which cluster it serves and
//! which coordinator leads.
//!
//! Two clusters are never mixed. A coordinator that lost its disk may create a new cluster at an
//! address that the gateway knows. Its answers would come from a different ledger. The gateway
//! serves the cluster that a majority of the coordinators named in their last answers. Until a
//! majority has named one, it serves a cluster only if no other is named.
//!
//! A restored coordinator is such a stranger, too. The gateway cannot know that the old cluster is
//! gone for good, so it follows the restored one only after a restart, or with a majority.

use super::members::Coordinator;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::Instant;
use zkpnet_base::client::choose_cluster;
use zkpnet_base::finding::Finding;

/// Longest id of a cluster, in characters.
const CLUSTER_ID_LENGTH_MAX: usize = 64;

/// A coordinator's answer to `/health`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct HealthReport {
    pub(crate) status: String,
    /// Why the coordinator is not healthy.
    #[serde(default)]
    pub(crate) problems: Vec<String>,
    #[serde(default)]
    pub(crate) findings: Vec<Finding>,
    #[serde(default)]
    pub(crate) coordinator_id: Option<String>,
    #[serde(default)]
    pub(crate) raft: Option<RaftReport>,
    /// Whether the coordinator hides its work from strangers, because it requires API keys.
    #[serde(default)]
    pub(crate) sampled: bool,
}

/// The Raft part of the answer.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct RaftReport {
    pub(crate) is_leader: bool,
    pub(crate) leader_address: Option<String>,
    /// The coordinator's name among the members.
    #[serde(default)]
    pub(crate) node_id: Option<String>,
    pub(crate) term: u64,
    pub(crate) commit_index: u64,
    /// The coordinator's cluster, if it belongs to one.
    #[serde(default)]
    pub(crate) cluster_id: Option<String>,
}

impl HealthReport {
    /// Removes what the coordinator says about circuits and tenants, because the gateway's
    /// `/health` is public.
    pub(super) fn redacted(mut self) -> Self {
        for finding in &mut self.findings {
            let public = match finding.code.as_str() {
                "no_worker" => Finding::SOME_LACK_A_WORKER,
                "worker_memory" => Finding::SOME_LACK_MEMORY,
                "queue_stalled" => Finding::SOME_ARE_STALLED,
                _ => continue,
            };
            let private = std::mem::replace(&mut finding.detail, public.to_owned());
            for problem in self.problems.iter_mut().filter(|problem| **problem == private) {
                public.clone_into(problem);
            }
        }
        let mut findings = BTreeSet::new();
        let mut problems = BTreeSet::new();
        self.findings.retain(|finding| findings.insert(finding.to_string()));
        self.problems.retain(|problem| problems.insert(problem.clone()));
        self
    }

    /// Returns the coordinator's cluster if it reported a valid id.
    pub(crate) fn cluster(&self) -> Option<&str> {
        let cluster = self.raft.as_ref()?.cluster_id.as_deref()?;
        let is_id = (1..=CLUSTER_ID_LENGTH_MAX).contains(&cluster.len())
            && cluster.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_id.then_some(cluster)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Probe {
    pub(crate) of: Arc<Coordinator>,
    /// When the last answer arrived. `None` before the first.
    heard: Option<Instant>,
    /// The last answer, or why there was none.
    pub(crate) report: Result<HealthReport, String>,
}

impl Probe {
    fn none(of: Arc<Coordinator>) -> Self {
        Self { of, heard: None, report: Err("it has not answered yet".to_owned()) }
    }

    /// Returns the Raft part of the answer if the coordinator knows a leader. Without a leader it
    /// cannot serve linearizable reads, and it may not be a member.
    pub(super) fn following(&self) -> Option<&RaftReport> {
        let raft = self.report.as_ref().ok()?.raft.as_ref()?;
        (raft.is_leader || raft.leader_address.is_some()).then_some(raft)
    }

    fn is_leader(&self) -> bool {
        self.following().is_some_and(|raft| raft.is_leader)
    }
}

/// The last answers of all coordinators, and the conclusions from them.
#[derive(Clone, Debug, Default)]
pub(crate) struct View {
    /// The configured coordinators come first.
    pub(crate) probes: Vec<Probe>,
    /// The cluster that is served. `None` while no id is known or the answers are ambiguous.
    pub(crate) cluster: Option<String>,
    pub(crate) leader: Option<Arc<Coordinator>>,
    /// Coordinators of other clusters that were already logged.
    strangers: BTreeSet<String>,
}

impl View {
    pub(crate) fn new(known: impl IntoIterator<Item = Arc<Coordinator>>) -> Self {
        Self { probes: known.into_iter().map(Probe::none).collect(), ..Self::default() }
    }

    /// Whether every coordinator has answered or failed since `since`.
    pub(crate) fn is_complete(&self, since: Instant) -> bool {
        self.probes.iter().all(|probe| probe.heard.is_some_and(|heard| heard >= since))
    }

    /// Records an answer. Ignores it if the coordinator was removed meanwhile.
    pub(crate) fn note(&mut self, of: &Arc<Coordinator>, report: Result<HealthReport, String>) {
        let known = self.probes.iter_mut().find(|probe| Arc::ptr_eq(&probe.of, of));
        let Some(probe) = known else { return };
        (probe.heard, probe.report) = (Some(Instant::now()), report);
        of.is_healthy.store(probe.following().is_some(), Ordering::Relaxed);
        self.judge();
    }

    /// Replaces the list of coordinators. Answers of those that stay are kept.
    pub(super) fn replace_known(&mut self, known: Vec<Arc<Coordinator>>) {
        let mut before = std::mem::take(&mut self.probes);
        let keep = |of: Arc<Coordinator>| {
            let position = before.iter().position(|probe| Arc::ptr_eq(&probe.of, &of));
            position.map_or_else(|| Probe::none(of), |position| before.swap_remove(position))
        };
        self.probes = known.into_iter().map(keep).collect();
        self.judge();
    }

    /// Records that this coordinator does not lead. Returns whether it was considered the leader.
    pub(super) fn is_no_leader(&mut self, coordinator: &Arc<Coordinator>) -> bool {
        let was = self.leader.as_ref().is_some_and(|leader| Arc::ptr_eq(leader, coordinator));
        if was {
            let probe = self.probes.iter_mut().find(|probe| Arc::ptr_eq(&probe.of, coordinator));
            if let Some(raft) = probe.and_then(|probe| probe.report.as_mut().ok()?.raft.as_mut()) {
                raft.is_leader = false;
            }
            self.judge();
        }
        was
    }

    /// The answers of all coordinators except those of other clusters.
    pub(crate) fn ours(&self) -> impl Iterator<Item = &Probe> {
        self.probes.iter().filter(|probe| !self.is_foreign(probe))
    }

    /// Whether the coordinator reported another cluster than the one that is served.
    pub(crate) fn is_foreign(&self, probe: &Probe) -> bool {
        let theirs = probe.report.as_ref().ok().and_then(HealthReport::cluster);
        theirs.is_some() && theirs != self.cluster.as_deref()
    }

    /// Whether the coordinator has failed to answer `/health` since `since`.
    pub(super) fn is_silent(&self, coordinator: &Arc<Coordinator>, since: Instant) -> bool {
        let probe = self.probes.iter().find(|probe| Arc::ptr_eq(&probe.of, coordinator));
        probe.is_some_and(|probe| {
            probe.report.is_err() && probe.heard.is_some_and(|heard| heard >= since)
        })
    }

    /// Whether it is decided which cluster is served, or all coordinators were asked without a
    /// decision.
    pub(crate) fn is_settled(&self) -> bool {
        self.cluster.is_some() || self.probes.iter().all(|probe| probe.heard.is_some())
    }

    fn judge(&mut self) {
        self.cluster = self.served_cluster();
        self.leader = self.elected();
        if self.is_settled() {
            self.tell_of_strangers();
        }
    }

    fn served_cluster(&self) -> Option<String> {
        let named: Vec<&str> =
            self.probes.iter().filter_map(|probe| probe.report.as_ref().ok()?.cluster()).collect();
        choose_cluster(&named, self.probes.len(), self.cluster.as_deref(), self.is_settled())
            .map(str::to_owned)
    }

    /// Returns the current leader. A former leader that does not know about its successor has a
    /// lower term. Two coordinators can also report leadership in the same term for a moment. Then
    /// the one with more followers is the newer leader.
    fn elected(&self) -> Option<Arc<Coordinator>> {
        let followers = |leader: &RaftReport| {
            let follows = |raft: &&RaftReport| {
                raft.term == leader.term && raft.leader_address == leader.leader_address
            };
            self.ours().filter_map(Probe::following).filter(follows).count()
        };
        let leaders = self.ours().filter(|probe| probe.is_leader()).filter_map(|probe| {
            let raft = probe.following()?;
            Some(((raft.term, followers(raft)), &probe.of))
        });
        leaders.max_by_key(|(rank, _)| *rank).map(|(_, leader)| leader.clone())
    }

    fn tell_of_strangers(&mut self) {
        let mut strangers = BTreeSet::new();
        for probe in self.probes.iter().filter(|probe| self.is_foreign(probe)) {
            let theirs =
                probe.report.as_ref().ok().and_then(HealthReport::cluster).unwrap_or_default();
            let address = probe.of.address();
            let serves = self.cluster.as_deref().unwrap_or("none yet");
            let stranger = format!("{address} {theirs} {serves}");
            if !self.strangers.contains(&stranger) {
                tracing::error!(
                    coordinator = address,
                    cluster = theirs,
                    serves,
                    "this coordinator belongs to another cluster and gets no request: it may have \
                     lost its disk and founded a new one. If it was restored from a backup, \
                     restart this gateway"
                );
            }
            strangers.insert(stranger);
        }
        self.strangers = strangers;
    }
}

#[cfg(test)]
mod tests;
