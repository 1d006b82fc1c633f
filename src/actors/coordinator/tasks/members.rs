//! What the members tell each other about their health, so that each of them can report on all.

use super::TasksHandle;
use crate::coordinator::handover::Isolation;
use zkpnet_base::finding::Finding;
use zkpnet_base::reload::FileChecks;
use zkpnet_config::RaftConfig;
use zkpnet_raft::{MemberRole, RaftService};

/// The members, as this node sees them. The lists have their names.
#[derive(Clone, Debug, Default)]
pub struct Members {
    pub voters: usize,
    pub learners: Vec<String>,
    /// Those that have not answered this node recently.
    pub missing: Vec<String>,
    pub without_log: Vec<String>,
    /// The others whose disks are nearly full.
    pub low_disks: Vec<String>,
    /// How many coordinators each one's configuration lists, for those that have reported it.
    pub listed: Vec<usize>,
    /// What they have found out about themselves.
    pub findings: Vec<Finding>,
    pub isolation: Isolation,
    pub lags: Vec<MemberLag>,
}

/// How far a member is behind.
#[derive(Clone, Debug)]
pub struct MemberLag {
    pub name: String,
    /// The committed entries that it has not applied. `None` if it does not answer.
    pub entries: Option<u64>,
}

impl Members {
    pub(super) fn from_raft(raft: &RaftService) -> Self {
        let mut all = Self { without_log: raft.members_without_log(), ..Self::default() };
        let mut reports = raft.reports();
        reports.retain(|_, (_, age)| *age <= RaftService::REPORT_AGE_MAX);
        if let Some(leader) = raft.status().leader {
            all.isolation = Isolation::from_reports(leader.id, &reports);
        }
        let committed = reports.values().map(|(report, _)| report.committed.0).max().unwrap_or(0);
        for member in raft.members() {
            let applied = reports.get(&member.id).map(|(report, _)| report.applied.0);
            let entries = applied.map(|applied| committed.saturating_sub(applied));
            all.lags.push(MemberLag { name: member.name.clone(), entries });
            match member.role {
                MemberRole::Voter => all.voters += 1,
                MemberRole::Learner => all.learners.push(member.name.clone()),
            }
            let Some((report, _)) = reports.remove(&member.id) else {
                all.missing.push(member.name);
                continue;
            };
            all.listed.extend(report.facts.listed_coordinators);
            all.findings
                .extend(report.facts.findings.into_iter().map(|finding| finding.of(&member.name)));
            if report.facts.disk_is_low && member.id != raft.node() {
                all.low_disks.push(member.name);
            }
        }
        // A node that is joining is not among the members yet.
        if let Some((own, _)) = reports.remove(&raft.node()) {
            all.findings
                .extend(own.facts.findings.into_iter().map(|finding| finding.of(&own.name)));
        }
        all
    }
}

impl TasksHandle {
    /// Tells all members which files this node cannot use, and how many coordinators it expects.
    pub fn announce(&self, config: &RaftConfig, files: FileChecks) {
        let others =
            config.join.iter().filter(|address| **address != config.advertise_address).count();
        let listed = config.peers.len().max(others + 1);
        self.parts.raft.service().add_facts(move |facts| {
            facts.listed_coordinators = Some(listed);
            facts.findings.extend(files.findings());
            // Such a node stops at its next snapshot, as one does whose disk fills up.
            facts.disk_is_low |= files.writes().fails("raft.data_dir");
        });
    }
}
