//! The state that the handlers share: handles of the actors, the node's phase, the metrics, and the
//! limits of a request.

use super::auth::clients::Access;
use super::problem::Problem;
use super::sent_keys::SentKeys;
use metrics_exporter_prometheus::PrometheusHandle;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use zkpnet_actors::coordinator::circuits::CircuitService;
use zkpnet_actors::coordinator::cluster_service::ClusterService;
use zkpnet_actors::coordinator::intake::Intake;
use zkpnet_actors::coordinator::key_keeper::KeyKeeperHandle;
use zkpnet_actors::coordinator::raft_node::RaftNodeHandle;
use zkpnet_actors::coordinator::tasks::{Condition, TaskError, TasksHandle};
use zkpnet_actors::coordinator::webhooks::WebhooksHandle;
use zkpnet_actors::coordinator::worker_registry::WorkerRegistryHandle;
use zkpnet_actors::runtime::{CpuPool, Shares, Throttle};
use zkpnet_backup::BackupService;
use zkpnet_base::reload::FileChecks;
use zkpnet_base::telemetry::{Source, cores};

/// The state of the handlers. Cheap to clone.
#[derive(Clone)]
pub struct AppState {
    pub tasks: TasksHandle,
    /// The cluster service: reads and changes the cluster's members.
    pub cluster: ClusterService,
    /// Decides which requests may change the cluster.
    pub admin: AdminGate,
    /// Decides whether requests need an API key.
    pub access: Access,
    /// The node's phase.
    pub readiness: Readiness,
    /// The metrics recorder of this process.
    pub metrics: PrometheusHandle,
    /// Replaces the keys of circuits.
    pub keys: KeyKeeperHandle,
    /// Stores and checks the circuits of users.
    pub circuits: CircuitService,
    /// Makes the secrets of webhooks.
    pub webhooks: WebhooksHandle,
    /// Knows which keys the workers have in memory. Only the leader's does.
    pub workers: WorkerRegistryHandle,
    /// Takes backups.
    pub backups: BackupService,
    /// Knows the cluster that this node belongs to. Requests for another cluster are refused.
    pub raft: RaftNodeHandle,
    /// Other parts that write values to `/metrics`.
    pub sources: Arc<[Box<dyn Source>]>,
}

impl AppState {
    pub(crate) fn intake(
        &self,
        tenant: zkpnet_ledger::TenantId,
        api_key: Option<zkpnet_ledger::KeyId>,
    ) -> Intake<'_> {
        Intake {
            tasks: &self.tasks,
            circuits: &self.circuits,
            raft: &self.raft,
            catch_up: &self.access.catch_up,
            tenant,
            api_key,
        }
    }

    /// The node's condition, with the finding about its checks of inputs.
    pub(crate) async fn condition(&self) -> Result<Condition, TaskError> {
        let mut condition = self.tasks.condition().await?;
        let finding = self.circuits.finding();
        condition
            .members
            .findings
            .extend(finding.map(|finding| finding.of(&condition.view.raft.node_id)));
        Ok(condition)
    }

    /// Runs `read` on a current copy of the ledger, if there is a leader.
    pub(crate) async fn read_current<T>(
        &self,
        read: impl AsyncFn() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        self.access.catch_up.read(&self.raft, read).await
    }
}

/// Decides whether a token is right. The composition root supplies it.
type TokenJudge = dyn Fn(&str) -> bool + Send + Sync;

/// Decides which requests may change the cluster. Clones share the same check.
#[derive(Clone)]
pub struct AdminGate(Option<Arc<TokenJudge>>);

impl AdminGate {
    /// Allows every request that reaches the port.
    #[must_use]
    pub const fn open() -> Self {
        Self(None)
    }

    /// Allows only requests with a token that `judge` accepts.
    #[must_use]
    pub fn for_holders_of(judge: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(judge)))
    }

    /// Whether it demands a token.
    pub(super) const fn has_token(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn allows(&self, token: Option<&str>) -> bool {
        self.0.as_ref().is_none_or(|judge| token.is_some_and(|token| judge(token)))
    }
}

/// The phase of the node's life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Starting,
    Ready,
    /// The node shuts down: it finishes its current requests and takes no new ones.
    Draining,
}

/// The node's phase, which `/readyz` reports. It also stores the last answer of `/readyz`, so that
/// only changes are logged: load balancers ask every second. Clones share the state.
#[derive(Clone, Debug)]
pub struct Readiness {
    phase: Arc<watch::Sender<Phase>>,
    was_ready: Arc<AtomicBool>,
    files: FileChecks,
}

impl Readiness {
    #[must_use]
    pub fn starting() -> Self {
        let phase = Arc::new(watch::Sender::new(Phase::Starting));
        // Starts with `true`, so that a first answer of "not ready" is logged.
        Self { phase, was_ready: Arc::new(AtomicBool::new(true)), files: FileChecks::default() }
    }

    /// The condition of the node's files. It has no influence on `/readyz`.
    pub const fn files(&self) -> &FileChecks {
        &self.files
    }

    /// Logs the next answer of `/readyz` if it differs from the last one. `failures` are the
    /// reasons why the node is not ready, and empty when it is.
    pub fn tell(&self, failures: &[String]) {
        match (self.was_ready.swap(failures.is_empty(), Ordering::AcqRel), failures.is_empty()) {
            (true, false) => tracing::warn!(reason = failures.join("; "), "not ready for requests"),
            (false, true) => tracing::info!("ready for requests again"),
            (true, true) | (false, false) => {}
        }
    }

    /// Marks the node as ready, unless it already shuts down.
    pub fn set_ready(&self) {
        self.phase.send_if_modified(|phase| {
            let turns = *phase == Phase::Starting;
            if turns {
                *phase = Phase::Ready;
            }
            turns
        });
    }

    /// Marks the node as shutting down. It never becomes ready again.
    pub fn set_draining(&self) {
        self.phase.send_replace(Phase::Draining);
    }

    #[must_use]
    pub fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Waits until the node begins to shut down.
    pub async fn until_draining(&self) {
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = self.phase.subscribe().wait_for(|phase| *phase == Phase::Draining).await;
    }
}

#[derive(Clone, Debug)]
pub struct Limits {
    pub(super) body_bytes_max: usize,
    /// The largest witness that is sent as binary.
    pub(super) witness_bytes_max: u64,
    pub(super) wait_max: Duration,
    pub(super) request_timeout: Duration,
    /// Extra time for the task service beyond the request's time limit. The task service ends its
    /// own work in time, and its errors say more than a timeout here.
    pub(super) answer_grace: Duration,
    /// The bytes of memory that the bodies of all requests share. The first
    /// [`BODY_UNMETERED_BYTES`] of
    /// each body do not count.
    pub(super) body_capacity: Shares,
    /// The requests in progress.
    pub(super) requests: Shares,
    /// Those of them that propose a command other than a submission.
    pub(super) changes: Shares,
    /// Threads for what would delay the other clients of a serving thread, such as parsing a large
    /// body. Their number bounds the memory of parsed bodies.
    pub(super) threads: CpuPool,
    pub(super) sent_keys: Arc<SentKeys>,
    pub throttle: Throttle,
}

/// The default of `http.witness_bytes_max`.
const WITNESS_BYTES_MAX: u64 = 1 << 30;
const ANSWER_GRACE: Duration = Duration::from_secs(5);
/// The first bytes of each body that do not count against the shared memory. A few slow clients
/// with large bodies must not block the usual small ones. The number of connections limits the
/// total.
pub(super) const BODY_UNMETERED_BYTES: usize = 16 * 1024;
/// Memory for all bodies together. A lone tenant gets half of it: six bodies of the default limit.
const BODIES_BYTES_MAX: usize = 128 << 20;
/// The most requests in progress that the task service takes.
const REQUESTS_MAX: usize = 16_384;
/// Half of the commands that may wait in the Raft node. The scheduler and inputs need the rest.
const CHANGES_MAX: usize = 512;
/// The threads of a lone tenant, and the length of its queue.
const THREADS_MAX: usize = 4;
const QUEUE: usize = 1_024;

/// Slots of which a lone tenant gets three quarters.
fn slots(total: usize) -> Shares {
    Shares::new(total, total - total / 4)
}

impl Limits {
    pub(crate) fn new(
        body_bytes_max: usize,
        wait_max: Duration,
        request_timeout: Duration,
    ) -> Self {
        // A second tenant gets a quarter, which must be enough for its largest body.
        let capacity = BODIES_BYTES_MAX.max(body_bytes_max.saturating_mul(4));
        Self {
            body_bytes_max,
            witness_bytes_max: WITNESS_BYTES_MAX,
            wait_max,
            request_timeout,
            answer_grace: ANSWER_GRACE,
            body_capacity: Shares::with_reserve(capacity / 2),
            requests: slots(REQUESTS_MAX),
            changes: slots(CHANGES_MAX),
            threads: CpuPool::fair("requests", cores().min(THREADS_MAX), QUEUE),
            sent_keys: Arc::default(),
            throttle: Throttle::default(),
        }
    }

    /// Fits the requests in progress to the server's number of connections.
    pub(super) fn with_connections(self, connections: usize) -> Self {
        Self { requests: slots(connections.min(REQUESTS_MAX)), ..self }
    }

    /// Extends the grace time of answers by `more`.
    pub fn with_wait_limit(mut self, more: Duration) -> Self {
        self.answer_grace = self.answer_grace.saturating_add(more);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_draining_node_never_becomes_ready_again() {
        let readiness = Readiness::starting();
        assert_eq!(readiness.phase(), Phase::Starting);
        readiness.set_ready();
        assert_eq!(readiness.phase(), Phase::Ready);
        readiness.clone().set_draining();
        readiness.set_ready();
        assert_eq!(readiness.phase(), Phase::Draining);
    }
}
