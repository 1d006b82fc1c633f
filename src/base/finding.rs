//! A finding: one thing that is wrong with a node or with the cluster. Coordinators report their
//! findings in `/health`. The gateway, `cluster status` and `doctor` collect them from there.

use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = HealthFinding)]
pub struct Finding {
    /// For programs: `raft_stopped`, `no_leader`, `leader_hangs`, `member_hangs`, `node_silent`,
    /// `members_missing`, `scheduler_disabled`, `no_worker`, `worker_memory`, `workers_paused`,
    /// `queue_full`, `inputs_full`, `results_full`, `archive_behind`, `storage_low`, `disk_low`,
    /// `misplaced`, `bucket` or `archive`. Later versions may add others.
    #[schema(example = "queue_full")]
    pub code: String,
    /// For people.
    pub detail: String,
    /// The coordinator that it concerns. Absent if it concerns the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub member: Option<String>,
    /// Whether requests fail or tasks stand still because of it.
    pub affects_clients: bool,
}

impl Finding {
    /// Stand for waiting tasks whose number and circuit the reader must not learn.
    pub const SOME_LACK_A_WORKER: &str = "some tasks wait, and no worker can prove them";
    pub const SOME_LACK_MEMORY: &str = "some tasks wait for a worker with more memory";

    /// A finding that affects clients.
    pub fn fault(code: &str, detail: impl Into<String>) -> Self {
        Self { code: code.to_owned(), detail: detail.into(), member: None, affects_clients: true }
    }

    /// A finding that clients do not notice.
    pub fn warning(code: &str, detail: impl Into<String>) -> Self {
        Self { affects_clients: false, ..Self::fault(code, detail) }
    }

    pub fn of(self, member: &str) -> Self {
        Self { member: Some(member.to_owned()), ..self }
    }

    /// The findings in a response of `/health`. Earlier releases send only sentences.
    pub fn reported(findings: Vec<Self>, problems: &[String], member: Option<&str>) -> Vec<Self> {
        if !findings.is_empty() {
            return findings;
        }
        let of_sentence = |text: &String| Self {
            member: member.map(str::to_owned),
            ..Self::warning("other", text.as_str())
        };
        problems.iter().map(of_sentence).collect()
    }

    /// Joins the findings of several nodes. They see the same things at different moments, so of
    /// each kind only those of the first node count.
    pub fn merge(reports: impl IntoIterator<Item = Vec<Self>>) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for mut report in reports {
            report
                .retain(|new| !all.iter().any(|it| it.code == new.code && it.member == new.member));
            all.append(&mut report);
        }
        all
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.member {
            Some(member) => write!(f, "{member}: {}", self.detail),
            None => f.write_str(&self.detail),
        }
    }
}
