//! The node's health. `/health` answers 200 whenever the process serves, and reports the node's
//! condition in `status`, `problems` and `findings`.
//!
//! `rules` decides what is wrong, `probes` has `/livez` and `/readyz`, and `exposition` has
//! `/metrics`.

mod exposition;
pub(crate) mod gateway;
mod probes;
mod rules;

pub(crate) use exposition::{__path_metrics, metrics};
pub use exposition::{metrics_page, metrics_response};
pub(crate) use probes::{__path_livez, __path_readyz, readyz};
pub use probes::{Check, livez, readiness_response};
pub(crate) use rules::{judge, problems};
use serde::Serialize;
use zkpnet_api::{HealthStatus, RaftDocument};
use zkpnet_base::finding::Finding;
use zkpnet_macros::api_object;

use crate::access::hides_work;
use crate::request::forwarded::is_from_proxy_itself;
use crate::sampled::WorkFigures;
use crate::state::AppState;
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_actors::coordinator::tasks::Condition;

/// The health of a coordinator.
#[api_object(as = Health)]
pub(super) struct HealthDocument {
    /// The overall condition of the node.
    status: HealthStatus,
    /// Why the node is not healthy, one sentence for each problem. Absent when it is healthy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    problems: Vec<String>,
    /// The same problems, for programs. Absent when the node is healthy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<Finding>,
    /// The node's configured id.
    coordinator_id: String,
    /// The state of Raft on this node.
    raft: RaftDocument,
    /// Counts of the workers.
    workers: WorkersDocument,
    /// How many leases the workers can hold.
    capacity: CapacityDocument,
    /// The scheduler.
    scheduler: SchedulerDocument,
    /// The archive of finished tasks.
    archive: ArchiveDocument,
    /// This node's disk. Present only when it has less free space than `storage.free_bytes_min`.
    storage: Option<StorageDocument>,
    /// Every change of the node's files that is older than this is in use, or is a finding.
    #[schema(required = false)]
    files_checked_ms_ago: u64,
    /// Present where API keys are required, if the caller is no operator. The figures that
    /// could time a proof are then up to a minute old.
    sampled: Option<bool>,
}

/// How many workers there are.
#[api_object(as = WorkersHealth)]
pub(super) struct WorkersDocument {
    /// All registered workers, in any state.
    total: u64,
    /// Workers that take tasks, or would without a pause.
    active: u64,
    /// Workers that have been silent for more than half of their lease. Only the leader can tell,
    /// so other nodes report 0.
    suspect: u64,
    /// Workers that finish their current tasks and take no new ones.
    draining: u64,
    /// Workers that are lost.
    dead: u64,
    /// Active workers that get no tasks for a while, because they fail or return them.
    paused: u64,
}

/// How many leases the workers can hold.
#[api_object(as = CapacityHealth)]
pub(super) struct CapacityDocument {
    /// Leases that the active workers can hold in total.
    total: u64,
    /// Leases that workers hold now.
    used: u64,
    /// `total` minus `used`.
    available: u64,
    /// Leases that can be granted now: `available` without paused and restricted workers.
    usable: u64,
}

/// The scheduler's counters. They are the same on every coordinator.
#[api_object(as = SchedulerHealth)]
pub(super) struct SchedulerDocument {
    /// Whether the scheduler runs on this node. It runs on the leader only.
    enabled: bool,
    /// Total number of granted leases.
    tasks_assigned: u64,
    /// Total number of failed attempts and lost leases.
    assignments_failed: u64,
}

/// The state of the archive.
#[api_object(as = ArchiveHealth)]
pub(super) struct ArchiveDocument {
    /// `postgres`, or `none`. Without an archive, finished tasks stay in the ledger.
    kind: &'static str,
    /// Finished tasks, circuits and workers that are not archived yet. The same on every
    /// coordinator.
    lag: u64,
    /// Why this node cannot use the archive or write to it. Absent when it can.
    error: Option<String>,
    /// Why the archive's upkeep fails: old tasks are not removed, or the coordinators are not
    /// recorded. Absent when it works. Finished tasks are still archived meanwhile.
    upkeep_error: Option<String>,
}

/// This node's disk.
#[api_object(as = StorageHealth)]
pub(super) struct StorageDocument {
    /// How much space is missing. While a majority of the coordinators lacks space, the cluster
    /// accepts no tasks.
    error: String,
}

/// The answer of `/health` when the task service does not respond.
#[derive(Serialize)]
struct Silent {
    status: HealthStatus,
    error: String,
    findings: [Finding; 1],
}

impl HealthDocument {
    fn new(condition: Condition, files_checked_ms_ago: u64) -> Self {
        let (status, findings) = judge(&condition);
        let Condition { view, pauses, .. } = condition;
        let workers = view.workers;
        let capacity = view.capacity;
        let counters = view.counters;
        Self {
            status,
            problems: problems(&view, &findings),
            findings,
            coordinator_id: view.coordinator_id,
            raft: RaftDocument {
                state: view.raft.state.to_owned(),
                is_leader: view.raft.is_leader,
                leader_address: view.raft.leader_address,
                node_id: view.raft.node_id,
                term: view.raft.term,
                commit_index: view.raft.commit_index,
                applied_index: view.raft.applied_index,
                cluster_id: view.raft.cluster_id,
                error: view.raft.fatal_error,
            },
            workers: WorkersDocument {
                total: workers.total,
                active: workers.active,
                suspect: workers.suspect,
                draining: workers.draining,
                dead: workers.dead,
                paused: pauses.workers,
            },
            capacity: CapacityDocument {
                total: capacity.total,
                used: capacity.used,
                available: capacity.total.saturating_sub(capacity.used),
                usable: pauses.usable_leases,
            },
            scheduler: SchedulerDocument {
                enabled: view.scheduler_enabled,
                tasks_assigned: counters.leases_granted,
                assignments_failed: counters.leases_lost.saturating_add(counters.attempts_failed),
            },
            archive: ArchiveDocument {
                kind: if view.archive.is_configured { "postgres" } else { "none" },
                lag: view.archive.lag,
                error: view.archive.error,
                upkeep_error: view.archive.maintenance_error,
            },
            storage: view.shortage.map(|shortage| StorageDocument { error: shortage.to_string() }),
            files_checked_ms_ago,
            sampled: None,
        }
    }

    const fn work(&self) -> WorkFigures {
        WorkFigures {
            commit_index: self.raft.commit_index,
            applied_index: self.raft.applied_index,
            leases_used: self.capacity.used,
            leases_paused: self.capacity.available.saturating_sub(self.capacity.usable),
            tasks_assigned: self.scheduler.tasks_assigned,
            assignments_failed: self.scheduler.assignments_failed,
            archive_lag: self.archive.lag,
        }
    }

    /// Replaces the current figures with those of the latest sample.
    async fn sample(&mut self, state: &web::Data<AppState>) {
        let source = state.clone();
        let mut latest = WorkFigures::default();
        let take = async move || {
            if let Ok(condition) = source.condition().await {
                latest = Self::new(condition, 0).work();
            }
            latest
        };
        let work = state.access.public_work.latest(take).await;
        self.raft.commit_index = work.commit_index;
        self.raft.applied_index = work.applied_index;
        self.capacity.used = work.leases_used;
        self.capacity.available = self.capacity.total.saturating_sub(work.leases_used);
        self.capacity.usable = self.capacity.available.saturating_sub(work.leases_paused);
        self.scheduler.tasks_assigned = work.tasks_assigned;
        self.scheduler.assignments_failed = work.assignments_failed;
        self.archive.lag = work.archive_lag;
        self.sampled = Some(true);
    }
}

/// Get the node's health
///
/// Answers 200 whenever the process serves. `status` reports the node's condition.
#[utoipa::path(
    get, path = "/health", tag = "node", operation_id = "getHealth",
    responses((status = 200, description = "How the node does", body = HealthDocument))
)]
pub(crate) async fn health(request: HttpRequest, state: web::Data<AppState>) -> HttpResponse {
    let mut response = HttpResponse::Ok();
    if let Some(number) = gateway::number_of(&request) {
        response.insert_header((gateway::GATEWAY_HEADER, gateway::padded(number)));
        // Without a token, everyone who reaches this port may transfer the leadership anyway.
        if !state.admin.has_token() || is_from_proxy_itself(&request) {
            state.cluster.note_gateway(number);
        }
    }
    // This is read first, so that the findings are not older.
    let checked = state.readiness.files().age_ms();
    match state.condition().await {
        Ok(condition) => {
            let mut document = HealthDocument::new(condition, checked);
            if hides_work(&state, &request).await {
                document.sample(&state).await;
            }
            response.json(document)
        }
        Err(error) => {
            let status = HealthStatus::Unhealthy;
            let error = error.to_string();
            let findings = [Finding::fault("node_silent", error.as_str())];
            response.json(Silent { status, error, findings })
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
