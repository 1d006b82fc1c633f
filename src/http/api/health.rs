//! The node's health: `/health` for people and tests, `/livez` and `/readyz` for orchestrators and
//! load balancers.
//!
//! `/health` answers 200 whenever the process serves, and reports the node's condition in `status`.
//! Only `/readyz` answers with an error when the node cannot take requests. `/livez` checks nothing
//! but the process: a node without a leader must not be restarted.

use super::tasks::read::waiting_for_text;
use crate::actors::tasks::HealthView;
use crate::backup::BackupService;
use crate::http::problem::{Problem, ProblemCode};
use crate::http::state::{AppState, Phase, Readiness};
use crate::ledger::{TenantId, WaitingFor};
use crate::telemetry::{self, Page, table};
use actix_web::http::header::ContentType;
use actix_web::{HttpRequest, HttpResponse, web};
use serde::Serialize;
use utoipa::ToSchema;

/// The health of a coordinator.
#[derive(Serialize, ToSchema)]
#[schema(as = Health)]
pub(super) struct HealthDocument {
    /// The overall condition of the node.
    status: HealthStatus,
    /// Why the node is not healthy, one sentence for each problem. Absent when it is healthy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    problems: Vec<String>,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    storage: Option<StorageDocument>,
}

/// The overall condition of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(in crate::http) enum HealthStatus {
    /// Everything works.
    Healthy,
    /// The node works, but it reports at least one problem.
    Degraded,
    /// The node cannot take tasks.
    Unhealthy,
}

/// The state of Raft on one node.
#[derive(Serialize, ToSchema)]
#[schema(as = RaftHealth)]
pub(super) struct RaftDocument {
    /// `Leader`, `Follower`, `Candidate`, `Learner` or `Stopped`.
    state: &'static str,
    /// Whether this node is the leader.
    is_leader: bool,
    /// The leader's address. Null when no leader is known.
    leader_address: Option<String>,
    /// This node's name.
    node_id: String,
    /// The node's current Raft term.
    term: u64,
    /// The index of the last log entry that this node knows to be committed.
    commit_index: u64,
    /// The index of the last log entry that this node has applied.
    applied_index: u64,
    /// The id of the node's cluster. Absent until the node belongs to one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    cluster_id: Option<String>,
    /// The error that stopped Raft on this node. Absent while Raft runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    error: Option<String>,
}

/// How many workers there are.
#[derive(Serialize, ToSchema)]
#[schema(as = WorkersHealth)]
pub(super) struct WorkersDocument {
    /// All registered workers, in any state.
    total: u64,
    /// Workers that take tasks.
    active: u64,
    /// Workers that have been silent for more than half of their lease. Only the leader can tell,
    /// so other nodes report 0.
    suspect: u64,
    /// Workers that finish their current tasks and take no new ones.
    draining: u64,
    /// Workers that are lost.
    dead: u64,
}

/// How many leases the workers can hold.
#[derive(Serialize, ToSchema)]
#[schema(as = CapacityHealth)]
pub(super) struct CapacityDocument {
    /// Leases that the active workers can hold in total.
    total: u64,
    /// Leases that workers hold now.
    used: u64,
    /// `total` minus `used`.
    available: u64,
}

/// The scheduler's counters. They are the same on every coordinator.
#[derive(Serialize, ToSchema)]
#[schema(as = SchedulerHealth)]
pub(super) struct SchedulerDocument {
    /// Whether the scheduler runs on this node. It runs on the leader only.
    enabled: bool,
    /// Total number of granted leases.
    tasks_assigned: u64,
    /// Total number of failed attempts and lost leases.
    assignments_failed: u64,
}

/// The state of the archive.
#[derive(Serialize, ToSchema)]
#[schema(as = ArchiveHealth)]
pub(super) struct ArchiveDocument {
    /// `postgres`, or `none`. Without an archive, finished tasks stay in the ledger.
    kind: &'static str,
    /// Finished tasks, circuits and workers that are not archived yet. The same on every
    /// coordinator.
    lag: u64,
    /// Why this node cannot use the archive or write to it. Absent when it can.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    error: Option<String>,
    /// Why the archive's upkeep fails: old tasks are not removed, or the coordinators are not
    /// recorded. Absent when it works. Finished tasks are still archived meanwhile.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    upkeep_error: Option<String>,
}

/// This node's disk.
#[derive(Serialize, ToSchema)]
#[schema(as = StorageHealth)]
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
}

impl From<HealthView> for HealthDocument {
    fn from(view: HealthView) -> Self {
        let (workers, capacity, counters) = (view.workers, view.capacity, view.counters);
        let (status, problems) = judge(&view);
        Self {
            status,
            problems,
            coordinator_id: view.coordinator_id,
            raft: RaftDocument {
                state: view.raft.state,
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
            },
            capacity: CapacityDocument {
                total: capacity.total,
                used: capacity.used,
                available: capacity.total.saturating_sub(capacity.used),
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
                upkeep_error: view.archive.upkeep_error,
            },
            storage: view.shortage.map(|shortage| StorageDocument { error: shortage.to_string() }),
        }
    }
}

/// The node's condition, and why it is not healthy.
pub(in crate::http) fn judge(view: &HealthView) -> (HealthStatus, Vec<String>) {
    let (raft, archive) = (&view.raft, &view.archive);
    let mut severe = Vec::from_iter(raft.fatal_error.clone());
    if raft.leader_address.is_none() {
        severe.push("no leader is known".to_owned());
    }
    let mut others = Vec::new();
    if raft.members_missing > 0 {
        others.push(format!("{} other members do not answer", raft.members_missing));
    }
    if raft.is_leader && !view.scheduler_enabled {
        others.push("this node leads, and its scheduler is not enabled yet".to_owned());
    }
    others.extend(view.unserved.iter().map(|(missing, tasks)| match missing {
        // Every client can read this, so it must not name the circuits of a tenant.
        WaitingFor::WorkerForCircuit(circuit) | WaitingFor::WorkerWithMemory { circuit, .. }
            if circuit.tenant() != TenantId::DEFAULT =>
        {
            format!("{tasks} tasks of {} wait, and no worker can prove them", circuit.public_name())
        }
        WaitingFor::WorkerForCircuit(circuit) => {
            format!("{tasks} tasks wait, and no active worker proves {circuit}")
        }
        missing => format!("{tasks} tasks wait for {}", waiting_for_text(missing)),
    }));
    others.extend(view.shortage.map(|shortage| shortage.to_string()));
    let archive_errors = [&archive.error, &archive.upkeep_error].into_iter().flatten();
    others.extend(archive_errors.map(|error| format!("archive: {error}")));
    if archive.is_configured && archive.lag > archive.lag_max / 2 {
        others.push(format!(
            "archive: {} items wait, and the limit is {}",
            archive.lag, archive.lag_max
        ));
    }
    let status = match (severe.is_empty(), others.is_empty()) {
        (false, _) => HealthStatus::Unhealthy,
        (true, false) => HealthStatus::Degraded,
        (true, true) => HealthStatus::Healthy,
    };
    severe.append(&mut others);
    (status, severe)
}

/// Get the node's health
///
/// Answers 200 whenever the process serves. `status` reports the node's condition.
#[utoipa::path(
    get, path = "/health", tag = "node", operation_id = "getHealth",
    responses((status = 200, description = "How the node does", body = HealthDocument))
)]
pub(in crate::http) async fn health(state: web::Data<AppState>) -> HttpResponse {
    match state.tasks.health().await {
        Ok(view) => {
            let mut health = HealthDocument::from(view);
            health.problems.extend(state.cluster.advice_to_move());
            if health.status == HealthStatus::Healthy && !health.problems.is_empty() {
                health.status = HealthStatus::Degraded;
            }
            HttpResponse::Ok().json(health)
        }
        Err(error) => HttpResponse::Ok()
            .json(Silent { status: HealthStatus::Unhealthy, error: error.to_string() }),
    }
}

/// Check that the process answers
#[utoipa::path(
    get, path = "/livez", tag = "node", operation_id = "getLiveness",
    responses((status = 200, description = "It does", body = String, content_type = "text/plain"))
)]
pub(crate) async fn livez() -> HttpResponse {
    HttpResponse::Ok().content_type(ContentType::plaintext()).body("ok\n")
}

/// A condition that must hold before the node takes requests.
pub(crate) struct Check {
    pub(crate) name: &'static str,
    /// Why the condition does not hold.
    pub(crate) failure: Option<String>,
}

impl Check {
    fn new(name: &'static str, is_good: bool, failure: impl FnOnce() -> String) -> Self {
        Self { name, failure: (!is_good).then(failure) }
    }

    fn line(&self) -> String {
        match &self.failure {
            None => format!("[+]{} ok\n", self.name),
            Some(failure) => format!("[-]{} failed: {failure}\n", self.name),
        }
    }
}

/// Check that the node takes requests
///
/// With `?verbose` the answer has one line for each check. `/ready` is the same.
#[utoipa::path(
    get, path = "/readyz", tag = "node", operation_id = "getReadiness",
    params(
        ("verbose" = Option<String>, Query,
            description = "One line a check, also when not ready")
    ),
    responses(
        (status = 200, description = "It does", body = String, content_type = "text/plain"),
        (status = 503, description = "It does not; with `verbose` as text")
    )
)]
pub(in crate::http) async fn readyz(
    request: HttpRequest,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    answer_readiness(&request, &state.readiness, &checks(&state).await)
}

/// The answer to a request for `/readyz`. With `?verbose` it has one line for each check.
pub(crate) fn answer_readiness(
    request: &HttpRequest,
    readiness: &Readiness,
    checks: &[Check],
) -> Result<HttpResponse, Problem> {
    let is_verbose =
        request.query_string().split('&').any(|pair| pair.split('=').next() == Some("verbose"));
    let failures: Vec<String> = checks
        .iter()
        .filter_map(|check| Some(format!("{}: {}", check.name, check.failure.as_ref()?)))
        .collect();
    readiness.tell(&failures);
    if is_verbose {
        let mut answer = if failures.is_empty() {
            HttpResponse::Ok()
        } else {
            HttpResponse::ServiceUnavailable()
        };
        let mut text: String = checks.iter().map(Check::line).collect();
        text.push_str(if failures.is_empty() { "ready\n" } else { "not ready\n" });
        return Ok(answer.content_type(ContentType::plaintext()).body(text));
    }
    if failures.is_empty() {
        return Ok(HttpResponse::Ok().content_type(ContentType::plaintext()).body("ok\n"));
    }
    Err(Problem::new(ProblemCode::Unavailable, failures.join("; ")))
}

async fn checks(state: &AppState) -> Vec<Check> {
    let phase = state.readiness.phase();
    let life = Check::new("life", phase == Phase::Ready, || {
        match phase {
            Phase::Draining => "the node is shutting down",
            Phase::Starting | Phase::Ready => "the node is starting",
        }
        .to_owned()
    });
    match state.tasks.health().await {
        Ok(view) => {
            let mut checks = vec![life, Check { name: "front-desk", failure: None }];
            checks.extend(view_checks(&view));
            checks
        }
        Err(error) => vec![life, Check { name: "front-desk", failure: Some(error.to_string()) }],
    }
}

fn view_checks(view: &HealthView) -> [Check; 3] {
    let raft = &view.raft;
    [
        Check::new("raft", raft.fatal_error.is_none(), || {
            raft.fatal_error.clone().unwrap_or_default()
        }),
        Check::new("leader", raft.leader_address.is_some(), || "no leader is known".to_owned()),
        Check::new("scheduler", !raft.is_leader || view.scheduler_enabled, || {
            "this node leads and its scheduler is not enabled yet".to_owned()
        }),
    ]
}

// `GET /metrics` in Prometheus' text format.
//
// The page has two sources: the recorder of this process, and current values (the node's health,
// its parts, the process). The current values are written directly to the page. The recorder
// exists once per process, so values of the ledger in it would outlive the request and mix with
// those of another node in the same process.

/// Get metrics in Prometheus' text format
#[utoipa::path(
    get, path = "/metrics", tag = "node", operation_id = "getMetrics",
    responses((status = 200, description = "Metrics", body = String, content_type = "text/plain"))
)]
pub(in crate::http) async fn metrics(state: web::Data<AppState>) -> HttpResponse {
    let recorded = state.metrics.render();
    let backup_taken = state.backups.as_ref().map_or(0, BackupService::latest_unix_seconds);
    let health = state.tasks.health().await;
    metrics_page(recorded, move |page| {
        page.value(&table::UP, u64::from(health.is_ok()));
        page.value(&table::BACKUP_TAKEN, backup_taken);
        if let Ok(view) = &health {
            write_node(page, view);
        }
        for source in state.sources.iter() {
            source.write(page);
        }
    })
    .await
}

/// Answers with a page of metrics: `recorded`, what `write` adds, and the values that every process
/// has. `write` may block.
pub(crate) async fn metrics_page(
    recorded: String,
    write: impl FnOnce(&mut Page) + Send + 'static,
) -> HttpResponse {
    let written = web::block(move || {
        let mut page = Page::after(recorded);
        write(&mut page);
        page.by_label(&table::BUILD_INFO, [(env!("CARGO_PKG_VERSION"), 1)]);
        telemetry::write_process(&mut page);
        page.into_text()
    });
    match written.await {
        Ok(text) => HttpResponse::Ok().content_type(telemetry::CONTENT_TYPE).body(text),
        // The pool for blocking work is gone, because the process ends.
        Err(_) => HttpResponse::ServiceUnavailable().finish(),
    }
}

fn write_node(page: &mut Page, view: &HealthView) {
    let counters = &view.counters;
    page.by_label(
        &table::TASKS,
        view.tasks.iter().map(|(status, count)| (status.as_str(), *count)),
    );
    let outcomes = [
        ("submitted", counters.tasks_submitted),
        ("completed", counters.tasks_completed),
        ("failed", counters.tasks_failed),
        ("cancelled", counters.tasks_cancelled),
        ("forgotten", counters.tasks_forgotten),
    ];
    page.by_label(&table::TASKS_TOTAL, outcomes);
    page.value(&table::OPEN_INPUT_BYTES, view.open_input_bytes);
    write_scheduler(page, view);
    write_raft(page, view);
    if view.archive.is_configured {
        page.value(&table::ARCHIVE_UP, u64::from(view.archive.is_up));
        page.value(&table::ARCHIVE_LAG, view.archive.lag);
    }
    let workers = &view.workers;
    let states = [
        ("active", workers.active),
        ("suspect", workers.suspect),
        ("paused", workers.paused),
        ("draining", workers.draining),
        ("dead", workers.dead),
    ];
    page.by_label(&table::WORKERS, states);
    page.value(&table::CAPACITY_LEASES, view.capacity.total);
    page.value(&table::CAPACITY_LEASES_USED, view.capacity.used);
}

fn write_scheduler(page: &mut Page, view: &HealthView) {
    let counters = &view.counters;
    page.value(&table::SCHEDULER_ENABLED, u64::from(view.scheduler_enabled));
    page.value(&table::SCHEDULER_TASKS_ASSIGNED, counters.leases_granted);
    let reasons = [
        ("failed", counters.attempts_failed),
        ("lost", counters.leases_lost),
        ("returned", counters.leases_returned),
    ];
    page.by_label(&table::SCHEDULER_ENDED, reasons);
}

fn write_raft(page: &mut Page, view: &HealthView) {
    let raft = &view.raft;
    page.value(&table::RAFT_IS_LEADER, u64::from(raft.is_leader));
    page.value(&table::RAFT_HAS_LEADER, u64::from(raft.leader_address.is_some()));
    page.value(&table::RAFT_TERM, raft.term);
    page.value(&table::RAFT_COMMIT_INDEX, raft.commit_index);
    page.value(&table::RAFT_APPLIED_INDEX, raft.applied_index);
}

#[cfg(test)]
mod metrics_tests {
    use super::tests::healthy;
    use super::*;
    use std::collections::BTreeSet;

    fn page() -> String {
        let mut page = Page::default();
        write_node(&mut page, &healthy());
        page.into_text()
    }

    #[test]
    fn what_the_quick_start_greps_for_is_there() {
        let page = page();
        let found: Vec<&str> = page
            .lines()
            .filter(|line| line.contains("tasks_assigned") && !line.starts_with('#'))
            .collect();
        assert_eq!(found, ["zkpnet_scheduler_tasks_assigned_total 41"]);
        assert!(page.contains("zkpnet_tasks{status=\"in_progress\"} 1\n"));
        assert!(page.contains("zkpnet_raft_term 3\n"));
    }

    #[test]
    fn every_metric_is_described_once_and_counters_end_in_total() {
        let page = page();
        let mut described = BTreeSet::new();
        for line in page.lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
            let (name, kind) = line.split_once(' ').unwrap_or_default();
            assert!(described.insert(name.to_owned()), "{name} twice");
            assert_eq!(name.ends_with("_total"), kind == "counter", "{name}");
        }
        for line in page.lines().filter(|line| !line.starts_with('#')) {
            let name = line.split(['{', ' ']).next().unwrap_or_default();
            assert!(described.contains(name), "{name} is not described");
        }
    }
}

#[cfg(test)]
#[path = "health_tests.rs"]
pub(in crate::http) mod tests;
