//! A finding: one thing that is wrong with a node or with the cluster. Every node reports its
//! findings in `/health` and `/metrics`. The gateway, `cluster status` and `doctor` collect them
//! from `/health`. [`KINDS`] decides for all of them how much a finding weighs.

use crate::telemetry::{Page, table};
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = HealthFinding)]
pub struct Finding {
    /// For programs, such as `no_leader`, `no_worker` or `file_unusable`. The manual's page on
    /// monitoring lists all codes. Later versions may add others.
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
    pub const SOME_ARE_STALLED: &str =
        "some tasks wait and are not proved, although there are workers";

    /// A finding that affects clients.
    pub fn fault(code: &str, detail: impl Into<String>) -> Self {
        debug_assert!(KINDS.iter().any(|kind| kind.0 == code), "{code} is not in KINDS");
        Self { code: code.to_owned(), detail: detail.into(), member: None, affects_clients: true }
    }

    /// A finding that clients do not notice.
    pub fn warning(code: &str, detail: impl Into<String>) -> Self {
        Self { affects_clients: false, ..Self::fault(code, detail) }
    }

    /// The finding for so many cards with a fault.
    pub fn of_faulty_gpus(count: usize) -> Option<Self> {
        let cards = match count {
            0 => return None,
            1 => "1 GPU has".to_owned(),
            _ => format!("{count} GPUs have"),
        };
        Some(Self::warning("gpu_faulty", format!("{cards} failed, and made no valid proof since")))
    }

    pub fn of(self, member: &str) -> Self {
        Self { member: Some(member.to_owned()), ..self }
    }

    /// `None` for a code of a later release.
    fn kind(&self) -> Option<&'static Kind> {
        KINDS.iter().find(|kind| kind.0 == self.code)
    }

    pub fn weight(&self) -> Weight {
        self.kind().map_or(Weight::Normal, |kind| kind.1)
    }

    /// What the operator should do.
    pub fn advice(&self) -> &'static str {
        self.kind().map_or(SEARCH, |kind| kind.2)
    }

    /// Whether `cluster status --strict` fails because of it.
    pub fn fails_strict_check(&self) -> bool {
        self.affects_clients || self.weight() >= Weight::Redundancy
    }

    /// Writes the metric that the alerts read. It has every code, so that no findings and no data
    /// look different.
    pub fn export(findings: &[Self], page: &mut Page) {
        let severity = |finding: &Self| match (finding.affects_clients, finding.weight()) {
            (true, _) | (_, Weight::Member) => 3,
            (_, Weight::Advice) => 1,
            _ => 2,
        };
        let worst =
            |code| findings.iter().filter(|finding| finding.code == code).map(severity).max();
        let values = KINDS.iter().map(|&(code, ..)| (code, worst(code).unwrap_or(0)));
        page.by_label(&table::FINDING_SEVERITY, values);
    }

    /// Removes the findings that only show an effect of another one, so that each cause has one.
    pub fn keep_causes(findings: &mut Vec<Self>) {
        let all = findings.clone();
        findings.retain(|effect| !all.iter().any(|cause| cause.explains(effect)));
    }

    fn explains(&self, effect: &Self) -> bool {
        let is_same_member = self.member == effect.member;
        match (self.code.as_str(), effect.code.as_str()) {
            ("disk_unwritable", "disk_low" | "member_hangs" | "files_missing")
            | ("log_lost", "disk_unwritable")
            | (
                "disk_unwritable" | "log_lost" | "member_hangs" | "raft_stopped" | "no_leader",
                "member_stalled",
            ) => is_same_member,
            ("leader_hangs" | "workers_paused" | "tasks_failing", "queue_stalled")
            | ("leader_hangs" | "workers_paused", "overloaded") => self.affects_clients,
            ("leader_hangs", "leader_isolated" | "webhooks_stalled") => true,
            _ => false,
        }
    }

    /// Joins the findings of several nodes. They see the same things at different moments, so of
    /// each kind only those of the first node count.
    pub fn merge(reports: impl IntoIterator<Item = Vec<Self>>) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for mut report in reports {
            report.retain(|new| {
                !all.iter().any(|finding| finding.code == new.code && finding.member == new.member)
            });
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

/// What a kind of finding causes, in addition to what the lighter ones do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// The commands and the metric show it, but the node stays healthy.
    Advice,
    /// `/health` reports it.
    Normal,
    /// `cluster status --strict` fails, even if clients notice nothing.
    Redundancy,
    /// A process would not work after a restart, so `doctor` fails.
    Restart,
    /// No other member may be stopped, so `cluster status` fails and `cluster wait` waits.
    Member,
}

/// A code, its weight, and what the operator should do.
type Kind = (&'static str, Weight, &'static str);

pub const BUCKET_ADVICE: &str =
    "check the server and the settings in `bucket`; see docs/buckets.md";
pub const NO_LEADER_ADVICE: &str = "a majority of the coordinators must run: read the logs of \
    those that are down, and see \"No leader\" in docs/troubleshooting.md";
pub const SILENT_MEMBER_ADVICE: &str = "check that it runs, and that the members reach each \
    other's Raft port; but if its log ends with lost acknowledged entries, keep its files and follow \
    \"Lost entries\" in docs/cluster.md";
pub const FILES_ADVICE: &str =
    "`zkpnet cluster files` names them, and says whether a member has a copy";
pub const GPU_ADVICE: &str = "`zkpnet worker list` shows which; read that worker's log, and run \
    `zkpnet gpu check` on its machine";
const SEARCH: &str = "search docs/troubleshooting.md for it";
const HANGS: &str = "read its log; if this lasts, restart it";
const QUEUE: &str = "add workers, cancel tasks, or raise this setting";
const DISK: &str =
    "free some space, or keep fewer tasks: see \"A full disk\" in docs/monitoring.md";

/// Every kind of finding.
pub const KINDS: &[Kind] = &[
    (
        "log_lost",
        Weight::Member,
        "keep it running, and follow \"The Raft folder was deleted\" in docs/backup.md",
    ),
    ("leader_hangs", Weight::Member, HANGS),
    ("member_hangs", Weight::Member, HANGS),
    (
        "member_stalled",
        Weight::Member,
        "check that large packets pass between it and the leader (MTU, firewall), then its disk \
         and its log; stop no other member meanwhile",
    ),
    (
        "disk_unwritable",
        Weight::Member,
        "look for a full disk with `df` and `df -i`, then for errors in the kernel's log",
    ),
    (
        "leader_unreachable",
        Weight::Member,
        "check the leader's HTTP port; restart it only if it hangs and has not lost its log",
    ),
    (
        "removed",
        Weight::Member,
        "stop it for good, and ask another coordinator; to join again, it needs an empty \
         raft.data_dir, a new raft.node_id and raft.join",
    ),
    (
        "file_unusable",
        Weight::Restart,
        "correct the file before the process restarts; its log names the cause",
    ),
    ("certificate_invalid", Weight::Restart, "check the clock, or renew it as in docs/rotation.md"),
    (
        "voters_missing",
        Weight::Redundancy,
        "read the log of the coordinator that should join, or promote a learner; if this size is \
         intended, see \"Redundancy\" in docs/monitoring.md",
    ),
    ("members_missing", Weight::Redundancy, SILENT_MEMBER_ADVICE),
    ("files_missing", Weight::Redundancy, FILES_ADVICE),
    ("no_leader", Weight::Normal, NO_LEADER_ADVICE),
    ("raft_stopped", Weight::Normal, SEARCH),
    ("node_silent", Weight::Normal, SEARCH),
    (
        "leader_isolated",
        Weight::Normal,
        "open the leader's ports for workers and gateways, and check its grpc.advertise_address \
         and http.advertise_address",
    ),
    (
        "queue_stalled",
        Weight::Normal,
        "check that large packets pass from the leader to the workers (MTU, firewall), then the \
         workers' disks and logs; `zkpnet task get` shows a waiting task's attempts",
    ),
    ("no_worker", Weight::Normal, "start a worker that proves the circuit"),
    ("worker_memory", Weight::Normal, "start a worker with more memory"),
    (
        "workers_paused",
        Weight::Normal,
        "`zkpnet worker list` shows which, and each worker's log says why",
    ),
    ("gpu_faulty", Weight::Normal, GPU_ADVICE),
    (
        "tasks_failing",
        Weight::Normal,
        "`zkpnet task list --status failed` shows which; if they expire, add workers",
    ),
    ("overloaded", Weight::Normal, "add workers, or send less; see docs/sizing.md"),
    ("not_registered", Weight::Normal, SEARCH),
    (
        "checks_slow",
        Weight::Normal,
        "choose `--check-inputs worker` for the busiest circuits, or give the coordinators more cores",
    ),
    ("queue_full", Weight::Normal, QUEUE),
    ("inputs_full", Weight::Normal, QUEUE),
    ("results_full", Weight::Normal, "raise this setting, or lower tasks.retention_min"),
    ("results_unread", Weight::Normal, "read or delete the finished tasks, or raise this setting"),
    ("storage_low", Weight::Normal, DISK),
    ("disk_low", Weight::Normal, DISK),
    ("archive_behind", Weight::Normal, SEARCH),
    (
        "archive",
        Weight::Normal,
        "check that the leader reaches the database, and see \"The archive\" in \
         docs/troubleshooting.md",
    ),
    (
        "webhooks_stalled",
        Weight::Normal,
        "repair the receiver and run `zkpnet webhook test`, or remove the webhook; the \
         coordinators' logs say which one it is",
    ),
    (
        "backup_old",
        Weight::Normal,
        "read `journalctl -u zkpnet-backup`, or the log of your own backup job; without such a \
         job, unset cluster.backup_age_max",
    ),
    ("bucket", Weight::Normal, BUCKET_ADVICE),
    (
        "inputs_unerased",
        Weight::Normal,
        "read its log, and see \"Deleted inputs\" in docs/files.md",
    ),
    (
        "key_refused",
        Weight::Normal,
        "`zkpnet circuit show` says why; replace the key, or remove the circuit",
    ),
    (
        "member_unreachable",
        Weight::Normal,
        "check that it runs and serves HTTP; if it was removed, take it out of gateway.coordinators",
    ),
    ("misplaced", Weight::Normal, SEARCH),
    ("other_cluster", Weight::Normal, SEARCH),
    ("scheduler_disabled", Weight::Normal, SEARCH),
    ("other", Weight::Normal, SEARCH),
    ("built_in_key_refused", Weight::Advice, "if you use such a circuit, see docs/ceremony.md"),
    (
        "key_unchecked",
        Weight::Advice,
        "when all coordinators are upgraded, run `zkpnet circuit check --ptau FILE` with each \
         tenant's admin key",
    ),
    (
        "inputs_unlisted",
        Weight::Advice,
        "a circuit with a witness program takes no JSON: run `zkpnet circuit add \
         --replace` with the same files and --inputs, as docs/programs.md shows",
    ),
];
