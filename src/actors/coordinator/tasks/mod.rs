//! The task service: it turns clients' requests into commands and queries for the ledger.
//!
//! Requests are functions of [`TasksHandle`]. They run on their callers' threads, and their number
//! is limited. The actor [`Tasks`] hears from the Raft node which tasks have ended, and wakes the
//! requests that wait for them.

mod activity;
mod callers;
mod capacity;
mod checked_request;
mod condition;
mod deletion;
mod demand;
mod events;
mod job_changes;
mod job_counts;
mod key_status;
mod large_inputs;
mod members;
mod pins;
mod proposal;
mod read;
mod reducer;
mod refusals;
mod replay;
mod restrictions;
mod results;
mod retry;
mod stalls;
mod submit;
mod witness;

use super::archivist::{ArchiveHealth, ArchivistHandle};
use super::circuits::{circuit_of, is_visible};
use super::disk_space::{DiskSpace, Shortage};
use super::files::{Blobs, KeyedMutex};
use super::raft_node::{
    AsOf, Committed, Completeness, Consistency, LeadershipChanged, RaftNodeHandle, Subscriber,
    leading_term,
};
use super::scheduler::SchedulerHandle;
use super::verifier::{CheckError, CheckProof, VerifierHandle};
use crate::coordinator::requirements::Requirements;
use crate::runtime::{
    AskError, CpuPool, QuotaOwner, RequestLimit, Shares, Supervised, SupervisorHandle,
};
pub use activity::{Activity, TenantActivity};
use actix::{Actor, AsyncContext as _, Context, Handler};
use callers::Callers;
pub use callers::{Admitted, CancelOnDrop};
pub(crate) use checked_request::CheckedRequest;
pub use condition::{Condition, Obstacle, Pauses, Refusal};
use demand::{Demand, ended};
use events::Streams;
pub use events::{AttemptUpdate, Changes, TaskChange};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
pub use job_changes::{JobChange, JobProgress};
pub use job_counts::JobCounts;
pub use members::{MemberLag, Members};
use parking_lot::Mutex;
use read::Waiters;
pub use read::{Explanation, read_error};
use reducer::Reducer;
pub(crate) use refusals::{BatchError, CircuitReplaced, Stored};
pub use restrictions::RestrictionView;
use restrictions::restriction_view;
pub use results::GetResults;
pub use retry::Retry;
use stalls::Watch;
pub use stalls::{Overload, Stalls, WaitLimits};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
pub use submit::Receipt;
pub(crate) use submit::traced;
use witness::Arriving;
pub use witness::{SubmitWitness, WitnessSource};
use zkpnet_base::common::millis;
use zkpnet_ledger::{
    ArchiveStatus, Circuit, CircuitId, Command, Counters, Digest, Event, IdempotencyKey, Ledger,
    LimitedResource, LogIndex, Rejection, Task, TaskFilter, TaskId, TaskOptions, TaskStatus,
    TenantId, WaitingFor, Worker, WorkerState,
};
use zkpnet_proof::{Bytes32, UserInput, catalog};
use zkpnet_raft::{FleetFacts, GpuFacts, PausedWorker, ProposeError, Role};
use zkpnet_sealing::DataKey;

/// How long a request waits for its answer. This is longer than a proposal waits for its quorum.
const REQUEST_LIMIT: Duration = Duration::from_secs(30);
/// The most requests in progress at once. Most of them wait for a quorum or a proof, and cost a few
/// hundred bytes.
const REQUESTS_MAX: usize = 16_384;
/// The most submissions of a lone tenant in progress at once, together with requests for roots.
/// Each may hold megabytes of leaves.
const SUBMISSIONS_MAX: usize = 512;

/// Wakes the requests that wait for a task, notes which tasks end unserved, and records which
/// proofs were received and how the members have changed.
pub struct Tasks {
    note_demand: Box<dyn Fn(&Committed) + Send>,
    look_for_stalls: Box<dyn Fn() + Send>,
    keep_records: Box<dyn Fn() -> BoxFuture<'static, ()> + Send>,
    waiters: Waiters,
}

/// The task service's requests. Clones share its limits.
#[derive(Clone)]
pub struct TasksHandle {
    parts: Arc<TasksParts>,
    reducer: Reducer,
    tree_builder: Reducer,
    waiters: Waiters,
    streams: Streams,
    requests: RequestLimit,
    submissions: Shares,
    /// The idempotency keys of the requests whose large inputs are being stored.
    storing: KeyedMutex<(TenantId, IdempotencyKey)>,
    /// A tenant's jobs are read one step at a time, so that they do not delay other tenants.
    job_steps: KeyedMutex<TenantId>,
    arriving: Arriving,
    /// If both are needed, lock the ledger first.
    demand: Arc<Mutex<Demand>>,
    watch: Watch,
    callers: Callers,
}

pub struct TasksParts {
    /// The coordinator's configured id, which the health answer shows.
    pub coordinator_id: String,
    /// The node's name in Raft's membership.
    pub node_id: String,
    pub raft: RaftNodeHandle,
    /// Checks proofs for clients.
    pub verifier: VerifierHandle,
    /// The health answer shows its state.
    pub scheduler: SchedulerHandle,
    /// Reads the tasks that the ledger has deleted.
    pub archivist: ArchivistHandle,
    /// Whether this node's disk has room for more tasks.
    pub capacity: DiskSpace,
    /// Threads that reduce small submissions.
    pub reducer: CpuPool,
    /// Threads that reduce large trees. These take seconds, and small submissions must not wait
    /// behind them.
    pub tree_builder: CpuPool,
    /// Seals inputs.
    pub data_key: DataKey,
    /// Stores large inputs.
    pub input_files: Blobs,
    pub requirements: Requirements,
}

impl Tasks {
    pub async fn launch(supervisor: &SupervisorHandle, parts: TasksParts) -> TasksHandle {
        parts.raft.tell_of_disk(parts.capacity.clone());
        let waiters = Waiters::default();
        let demand = Arc::<Mutex<Demand>>::default();
        let own = (parts.raft.clone(), Arc::clone(&demand), waiters.clone());
        let watch = Watch::new(parts.raft.clone());
        let watched = watch.clone();
        let factory = move || {
            let (raft, demand, waiters) = own.clone();
            let watch = watched.clone();
            let told = watched.clone();
            let recorder = raft.clone();
            Self {
                keep_records: Box::new(move || {
                    let members = recorder.clone().keep_members_recorded();
                    futures_util::future::join(recorder.clone().record_received(), members)
                        .map(drop)
                        .boxed()
                }),
                note_demand: Box::new(move |entry| {
                    demand::note(&demand, &raft, entry);
                    told.note(entry);
                }),
                waiters,
                look_for_stalls: Box::new(move || watch.look()),
            }
        };
        let address = supervisor.supervise(factory).await;
        let subscriber = Subscriber::new(&address, |event| {
            ended(event).is_some()
                || matches!(event, Event::WorkerRegistered(_) | Event::CircuitRemoved(_))
        });
        let streams = Streams::default();
        for subscriber in [subscriber, streams.subscriber()] {
            if let Err(error) = parts.raft.subscribe(subscriber) {
                tracing::error!(%error, "the task service will not be notified of changed tasks");
            }
        }
        TasksHandle {
            reducer: Reducer::new(parts.reducer.clone(), parts.data_key.clone()),
            tree_builder: Reducer::new(parts.tree_builder.clone(), parts.data_key.clone()),
            waiters,
            streams,
            requests: RequestLimit::new(Self::NAME, REQUESTS_MAX),
            submissions: Shares::with_reserve(SUBMISSIONS_MAX),
            storing: KeyedMutex::default(),
            job_steps: KeyedMutex::default(),
            arriving: Arriving::default(),
            demand,
            watch,
            callers: Callers::default(),
            parts: Arc::new(parts),
        }
    }
}

impl Supervised for Tasks {
    const NAME: &'static str = "task service";
    const MAILBOX_CAPACITY: usize = 1024;
}

impl Actor for Tasks {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        context.run_interval(stalls::LOOK_EVERY, |tasks, _| (tasks.look_for_stalls)());
        context.spawn(actix::fut::wrap_future((self.keep_records)()));
        // The waiters survive a failed predecessor, but the events in its mailbox are lost. So all
        // waiters check their tasks again.
        self.waiters.wake_all();
    }
}

impl Handler<Committed> for Tasks {
    type Result = ();

    fn handle(&mut self, message: Committed, _: &mut Self::Context) {
        if message.completeness == Completeness::AfterGap {
            self.waiters.wake_all();
        }
        message.events.iter().filter_map(ended).for_each(|task| self.waiters.wake(task));
        (self.note_demand)(&message);
    }
}

impl Handler<LeadershipChanged> for Tasks {
    type Result = ();

    /// Ignored, because each proposal and each read checks the leadership itself.
    fn handle(&mut self, _: LeadershipChanged, _: &mut Self::Context) {}
}

impl TasksHandle {
    async fn run<R>(
        &self,
        limit: Duration,
        work: impl Future<Output = Result<R, TaskError>>,
    ) -> Result<R, TaskError> {
        self.requests.run(limit, work).await?
    }

    pub async fn cancel(&self, request: Cancel) -> Result<Cancelled, TaskError> {
        self.run(REQUEST_LIMIT, async {
            let Cancel { tenant, task } = request;
            let command = Command::CancelTask { tenant, task, at: self.parts.raft.now() };
            let decided = self.parts.raft.propose(command).await;
            let decided = decided.map_err(|error| propose_error(error, None))?;
            match decided.reply {
                Ok(_) => {}
                Err(Rejection::UnknownTask(_)) => self.cancel_archived(request).await?,
                Err(rejection) => return Err(rejection_error(rejection)),
            }
            Ok(Cancelled { task, commit_index: decided.index })
        })
        .await
    }

    /// Answers the cancellation of a task that the ledger does not know. Cancelling twice is
    /// harmless here, too.
    async fn cancel_archived(&self, Cancel { tenant, task }: Cancel) -> Result<(), TaskError> {
        let view = self.view(tenant, task, Consistency::Linearizable).await?;
        match view.task.status() {
            TaskStatus::Cancelled => Ok(()),
            status if !status.is_open() => Err(TaskError::Finished { task, status }),
            _ => Err(TaskError::UnknownTask(task)),
        }
    }

    /// Returns whether a proof is valid for a registered circuit.
    pub async fn verify(&self, request: VerifyProof) -> Result<bool, TaskError> {
        self.run(REQUEST_LIMIT, self.check_proof(request)).await
    }

    /// The circuit that the tenant calls by this name, or whose verifying key has this digest.
    ///
    /// # Errors
    /// If there is no such circuit, or it has no key yet.
    pub fn circuit_with_key(&self, tenant: TenantId, name: &str) -> Result<Circuit, TaskError> {
        let find = |ledger: &Ledger| {
            let by_name = circuit_of(tenant, name).ok().and_then(|id| ledger.circuit(&id));
            let by_key = || {
                let key = name.parse::<Digest>().ok()?;
                // Another tenant may have a circuit with the same key.
                let is_wanted = |circuit: &&Circuit| {
                    circuit.verifying_key == key && is_visible(tenant, &circuit.id)
                };
                let all = ledger.circuits().chain(ledger.former_keys());
                // One circuit may have the key with its ceremony, and another without.
                all.filter(is_wanted).min_by_key(|key| !self.parts.requirements.accepts(Some(key)))
            };
            by_name.or_else(by_key).cloned()
        };
        self.parts.raft.with_ledger(find).ok_or_else(|| match CircuitId::new(name) {
            Ok(id) if catalog::find(id.as_str()).is_some() => TaskError::NoKeyYet(id),
            _ => TaskError::UnknownCircuit(name.to_owned()),
        })
    }

    /// The key with which a proof of this circuit was verified. Other circuits and other tenants
    /// may have the same key, with another name and origin.
    pub fn key_of_proof(&self, circuit: &CircuitId, key: Digest) -> Option<Circuit> {
        let distance = |candidate: &&Circuit| {
            (candidate.id != *circuit, candidate.id.tenant() != circuit.tenant())
        };
        self.parts.raft.with_ledger(|ledger| {
            let all = ledger.circuits().chain(ledger.former_keys());
            let nearest =
                all.filter(|candidate| candidate.verifying_key == key).min_by_key(distance)?;
            Some(Circuit { id: circuit.clone(), ..nearest.clone() })
        })
    }

    async fn check_proof(&self, request: VerifyProof) -> Result<bool, TaskError> {
        let circuit = self.circuit_with_key(request.tenant, &request.circuit)?;
        self.require_accepted(&circuit)?;
        let check = CheckProof {
            key: circuit.verifying_key,
            key_bytes: circuit.verifying_key_bytes,
            proof: request.proof,
            public_inputs: request.public_inputs,
        };
        match self.parts.verifier.check_for(QuotaOwner::Tenant(request.tenant), check).await {
            Ok(verdict) => Ok(verdict.is_valid),
            Err(CheckError::Refused(refused)) => Err(TaskError::BadProof(refused)),
            Err(error @ (CheckError::Job(_) | CheckError::Ask(_))) => {
                Err(TaskError::Overloaded(error.to_string()))
            }
        }
    }

    /// Every circuit that this version knows.
    pub async fn circuits(&self) -> Result<Vec<CircuitView>, TaskError> {
        self.read(|ledger| {
            let views = catalog::all().iter().filter_map(|spec| {
                let id = CircuitId::new(spec.name).ok()?;
                let registered = ledger.circuit(&id).cloned();
                let former = ledger.former_keys().filter(|circuit| circuit.id == id).cloned();
                let former = former.collect();
                Some(CircuitView { id, spec, registered, former })
            });
            views.collect()
        })
        .await
    }

    pub async fn workers(&self) -> Result<Vec<WorkerView>, TaskError> {
        let mut paused = self.paused_workers();
        let FleetFacts { paused_circuits: mut circuits, mut gpus, .. } = self.parts.raft.fleet();
        gpus.sort_by_key(|(_, gpu)| gpu.index);
        let now = self.parts.raft.now();
        circuits.retain(|(_, paused)| paused.until > now);
        self.read(|ledger| {
            let view = |worker: &Worker| {
                let is_this = |paused: &PausedWorker| paused.worker == worker.id;
                WorkerView {
                    worker: worker.clone(),
                    restriction: restriction_view(ledger, worker),
                    held: ledger.leases_of(&worker.id),
                    paused: paused
                        .iter()
                        .position(is_this)
                        .map(|position| paused.swap_remove(position)),
                    paused_circuits: circuits.extract_if(.., |(_, pause)| is_this(pause)).collect(),
                    gpus: gpus
                        .extract_if(.., |(id, _)| *id == worker.id)
                        .map(|(_, gpu)| gpu)
                        .collect(),
                }
            };
            ledger.workers().map(view).collect()
        })
        .await
    }

    /// Begins to watch whether waiting work advances.
    pub fn watching(self, wait_limit: WaitLimits) -> Self {
        self.watch.begin(wait_limit);
        self.callers.announce(&self.parts.raft, wait_limit.for_work());
        self.demand.lock().wait_ms = millis(wait_limit.wait);
        self
    }

    /// The node's health. This is answered without a leader, too.
    pub async fn health(&self) -> Result<HealthView, TaskError> {
        let TasksParts { raft, scheduler, archivist, capacity: space, .. } = &*self.parts;
        // The Raft node must not be asked while the ledger is locked.
        let raft_view = raft_view(raft, &self.parts.node_id);
        let fleet = raft.fleet();
        let archive = archivist.health();
        let shortage = space.shortage();
        let paused = self.paused_workers();
        let now = raft.now();
        self.read(|ledger| {
            let (mut workers, capacity) = count_workers(ledger);
            workers.suspect = scheduler.suspect_workers();
            // A pause outlasts its worker.
            let paused = paused.iter().filter_map(|pause| ledger.worker(&pause.worker));
            workers.paused =
                paused.filter(|worker| worker.state == WorkerState::Active).count() as u64;
            HealthView {
                coordinator_id: self.parts.coordinator_id.clone(),
                raft: raft_view,
                workers,
                capacity,
                scheduler_enabled: scheduler.is_enabled(),
                counters: *ledger.counters(),
                tasks: TaskStatus::ALL.iter().map(|s| (*s, ledger.count(*s))).collect(),
                open_input_bytes: ledger.open_input_bytes(),
                archive: archive_view(&ledger.archive(), archive),
                shortage,
                unserved: self.demand.lock().unserved(ledger, fleet.worker_memory_max, now),
            }
        })
        .await
    }

    pub(crate) fn require_leader(&self) -> Result<(), TaskError> {
        let raft = &self.parts.raft;
        if leading_term(&raft.leadership()).is_none() {
            let leader = raft.status().leader;
            return Err(propose_error(ProposeError::NotLeader { leader }, None));
        }
        Ok(())
    }

    /// Reads this node's copy of the ledger.
    async fn read<R>(&self, read: impl FnOnce(&Ledger) -> R) -> Result<R, TaskError> {
        self.run(REQUEST_LIMIT, async { Ok(self.parts.raft.with_ledger(read)) }).await
    }
}

impl From<AskError> for TaskError {
    fn from(error: AskError) -> Self {
        let reason = error.to_string();
        match error {
            AskError::Full(_) => Self::Overloaded(reason),
            AskError::Stopped(_) => Self::Unavailable(reason),
            AskError::NoReply(_) => Self::OutcomeUnknown { task: None, reason },
        }
    }
}

pub(crate) fn propose_error(error: ProposeError, task: Option<TaskId>) -> TaskError {
    match error {
        ProposeError::NotLeader { leader } => {
            TaskError::NoLeader { leader_address: leader.map(|leader| leader.address) }
        }
        ProposeError::Overloaded => TaskError::Overloaded("too many proposals are waiting".into()),
        ProposeError::TooLarge { bytes, bytes_max } => TaskError::Invalid {
            field: "body".into(),
            reason: format!("takes {bytes} bytes in the log, at most {bytes_max} fit"),
        },
        ProposeError::Stopped => TaskError::Unavailable("the node is stopping".into()),
        ProposeError::OutcomeUnknown { reason } => {
            TaskError::OutcomeUnknown { task, reason: reason.to_string() }
        }
    }
}

fn rejection_error(rejection: Rejection) -> TaskError {
    match rejection {
        Rejection::UnknownTask(task) => TaskError::UnknownTask(task),
        Rejection::TaskFinished { task, status } => TaskError::Finished { task, status },
        Rejection::IdempotencyConflict => TaskError::IdempotencyConflict,
        Rejection::LimitReached { what, .. } => {
            let set_by = |setting| TaskError::LimitReached(format!("{rejection} ({setting})"));
            match what {
                LimitedResource::OpenTasks => set_by("tasks.queued_tasks_max"),
                LimitedResource::OpenInputBytes => set_by("tasks.queued_input_bytes_max"),
                LimitedResource::TenantInputBytes => set_by("tasks.tenant_input_bytes_max"),
                LimitedResource::RecentResults
                | LimitedResource::LabelBytes
                | LimitedResource::SignalBytes => TaskError::LimitReached(rejection.to_string()),
                LimitedResource::UnreadProofs => {
                    TaskError::ResultsUnread(format!("{rejection} (tasks.retention_count)"))
                }
                LimitedResource::UnreadSignalBytes => {
                    TaskError::ResultsUnread(rejection.to_string())
                }
                LimitedResource::TenantTasks | LimitedResource::TenantBytes => {
                    TaskError::QuotaExceeded(rejection.to_string())
                }
                LimitedResource::ArchiveBacklog => TaskError::ArchiveBehind(rejection.to_string()),
                _ => TaskError::Internal(rejection.to_string()),
            }
        }
        Rejection::OtherKey { .. } | Rejection::NoKeyToPin(_) => TaskError::KeyMismatch(rejection),
        Rejection::BlobUnknown => {
            TaskError::Unavailable("the input was released before its task was stored".into())
        }
        Rejection::BlobLost(_) => {
            TaskError::Invalid { field: "circuit".into(), reason: rejection.to_string() }
        }
        other => TaskError::Internal(other.to_string()),
    }
}

/// The archive, as the ledger and this node see it.
fn archive_view(status: &ArchiveStatus, health: ArchiveHealth) -> ArchiveView {
    let is_unwanted = health.is_configured && status.policy.is_none();
    let unwanted =
        is_unwanted.then(|| "the leader does not archive: it may lack a database".to_owned());
    let is_missing = !health.is_configured && status.policy.is_some();
    let missing = is_missing.then(|| ArchiveHealth::NO_DATABASE.to_owned());
    // Without a database, the archivist may not have noticed yet that the archive was turned off.
    let blocker = health.blocker.filter(|_| health.is_configured || status.policy.is_some());
    ArchiveView {
        is_configured: health.is_configured,
        lag: status.lag,
        lag_max: status.policy.map_or(0, |policy| policy.backlog_max),
        is_up: health.error.is_none(),
        error: missing.or(blocker).or(health.error).or(unwanted),
        maintenance_error: health.maintenance_error,
    }
}

/// Counts the workers by state, the leases that active workers may hold, and the leases that are
/// held.
fn count_workers(ledger: &Ledger) -> (WorkersView, CapacityView) {
    let mut workers = WorkersView::default();
    let mut capacity = CapacityView::default();
    for worker in ledger.workers() {
        workers.total += 1;
        match worker.state {
            WorkerState::Active => {
                workers.active += 1;
                capacity.total += u64::from(worker.capacity);
            }
            WorkerState::Draining => workers.draining += 1,
            WorkerState::Lost | WorkerState::Left => workers.dead += 1,
        }
        capacity.used += ledger.leases_of(&worker.id);
    }
    (workers, capacity)
}

fn raft_view(raft: &RaftNodeHandle, node_id: &str) -> RaftView {
    let status = raft.status();
    RaftView {
        state: status.role.name(),
        is_leader: status.role == Role::Leader,
        leader_address: status.leader.filter(|_| raft.has_leader()).map(|leader| leader.address),
        node_id: node_id.to_owned(),
        cluster_id: raft.cluster_id().map(|id| id.to_string()),
        term: status.term.0,
        commit_index: status.committed.map_or(0, |index| index.0),
        applied_index: status.applied.map_or(0, |index| index.0),
        members_missing: raft.members_missing(),
        fatal_error: status.fatal,
        is_hanging: raft.service().is_hanging(),
    }
}

/// A submission. So far only its syntax is checked.
pub struct Submit {
    pub tenant: TenantId,
    pub statement: Statement,
    pub options: TaskOptions,
    pub idempotency_key: Option<IdempotencyKey>,
}

/// What to prove, as the client sent it. It contains secrets.
pub enum Statement {
    /// Knowledge of one of these leaves. The coordinator builds the tree.
    MerkleLeaves {
        leaves: Vec<Bytes32>,
        /// The position of the leaf to prove.
        leaf_index: u64,
    },
    /// Knowledge of a leaf in a tree that was built elsewhere.
    MerklePath {
        leaf: Bytes32,
        leaf_index: u64,
        /// The siblings, from the level of the leaf upwards.
        path: Vec<Bytes32>,
        /// The root to which the path leads.
        root: Bytes32,
    },
    /// Inputs for a circuit that a user added. They have been checked.
    User {
        circuit: CircuitId,
        input: UserInput,
        /// The public inputs, as far as they are known.
        public_inputs: Vec<Digest>,
    },
}

impl Statement {
    /// What the ledger needs to compare a request with an earlier task. It names no files, so it
    /// cannot become a task.
    pub(crate) fn repeating(circuit: CircuitId, public_inputs: Vec<Digest>) -> Self {
        let constraints = Digest([0; 32]);
        let inputs = Vec::new();
        let input = UserInput { constraints, generator: None, symbols: None, inputs };
        Self::User { circuit, input, public_inputs }
    }

    pub(crate) fn is_repeating(&self) -> bool {
        matches!(self, Self::User { input, .. } if input.constraints == Digest([0; 32]))
    }
}

impl fmt::Debug for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MerkleLeaves { .. } => "MerkleLeaves(redacted)",
            Self::MerklePath { .. } => "MerklePath(redacted)",
            Self::User { .. } => "User(redacted)",
        })
    }
}

/// The submission is stored durably, now or since its idempotency key was first used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// The task that answers the submission.
    pub task: TaskId,
    /// The log entry that decided it.
    pub commit_index: LogIndex,
}

/// The same for several submissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedBatch {
    /// In the order of the submissions.
    pub tasks: Vec<TaskId>,
    pub commit_index: LogIndex,
}

/// The root of a client's tree.
#[derive(Clone, Debug)]
pub struct MerkleRoot {
    pub root: Bytes32,
    pub depth: usize,
    /// The siblings of the requested leaf, from its level upwards.
    pub path: Option<Vec<Bytes32>>,
}

#[derive(Clone, Copy, Debug)]
pub struct GetTask {
    pub tenant: TenantId,
    pub task: TaskId,
    pub consistency: Consistency,
}

/// Asks for a task. The answer comes when the task has ended, or after `limit`.
#[derive(Clone, Copy, Debug)]
pub struct AwaitTask {
    pub tenant: TenantId,
    pub task: TaskId,
    pub limit: Duration,
}

/// A task with everything that clients can see of it.
#[derive(Clone, Debug)]
pub struct TaskView {
    pub task: Task,
    /// The proof's compressed encoding, if the task is completed.
    pub proof: Option<Vec<u8>>,
    /// Why the task waits, if it is pending.
    pub waiting_for: Option<WaitingFor>,
    /// How many tasks are before it in the queue, if that is known.
    pub queue_position: Option<u64>,
    pub as_of: AsOf,
}

#[derive(Clone, Debug)]
pub struct ListTasks {
    pub tenant: TenantId,
    pub filter: TaskFilter,
    /// Where the previous page ended.
    pub before: Option<ListPosition>,
    pub limit: u16,
    pub consistency: Consistency,
}

/// Where a page of a list begins. The task at this position is not part of the page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListPosition {
    /// The epoch of an earlier cluster whose tasks are in the same archive. `None` means this
    /// cluster.
    pub epoch: Option<i64>,
    /// `None` begins with the newest task.
    pub sequence: Option<u64>,
}

/// A page of a list, newest first.
#[derive(Clone, Debug)]
pub struct TaskList {
    pub tasks: Vec<Task>,
    /// Where the next page begins. `None` on the last page.
    pub next_before: Option<ListPosition>,
    pub as_of: AsOf,
}

/// Cancels a task. Cancelling it twice is harmless.
#[derive(Clone, Copy, Debug)]
pub struct Cancel {
    pub tenant: TenantId,
    pub task: TaskId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cancelled {
    pub task: TaskId,
    /// The log entry that decided it.
    pub commit_index: LogIndex,
}

/// Asks whether a proof is valid for a registered circuit.
#[derive(Clone, Debug)]
pub struct VerifyProof {
    pub tenant: TenantId,
    /// The circuit's name, or the digest of its verifying key in hexadecimal.
    pub circuit: String,
    /// The proof's compressed encoding.
    pub proof: Vec<u8>,
    pub public_inputs: Vec<Bytes32>,
}

/// A circuit of the catalog, with its key once it has one.
#[derive(Clone, Debug)]
pub struct CircuitView {
    pub id: CircuitId,
    pub spec: &'static zkpnet_proof::CircuitSpec,
    /// Its registration, with the verifying key.
    pub registered: Option<Circuit>,
    /// Its earlier registrations, with the keys that were replaced.
    pub former: Vec<Circuit>,
}

#[derive(Clone, Debug)]
pub struct WorkerView {
    pub worker: Worker,
    pub restriction: Option<RestrictionView>,
    /// How many leases it holds.
    pub held: u64,
    /// Why and for how long the leader has paused the worker, if it has.
    pub paused: Option<PausedWorker>,
    /// The same for single circuits.
    pub paused_circuits: Vec<(CircuitId, PausedWorker)>,
    pub gpus: Vec<GpuFacts>,
}

#[derive(Clone, Debug)]
pub struct HealthView {
    /// The coordinator's configured id.
    pub coordinator_id: String,
    pub raft: RaftView,
    pub workers: WorkersView,
    pub capacity: CapacityView,
    pub scheduler_enabled: bool,
    /// Running totals, the same on every coordinator.
    pub counters: Counters,
    /// How many tasks have each status.
    pub tasks: Vec<(TaskStatus, u64)>,
    pub open_input_bytes: u64,
    pub archive: ArchiveView,
    /// Set if this node's disk has too little free space.
    pub shortage: Option<Shortage>,
    /// The workers that circuits lack, and how many tasks wait for each. That is 0 if they have all
    /// failed meanwhile.
    pub unserved: Vec<(WaitingFor, u64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveView {
    /// Whether this node has a database for the archive.
    pub is_configured: bool,
    /// How many records are not archived yet. This is the same on every coordinator.
    pub lag: u64,
    /// At this lag no more tasks are accepted.
    pub lag_max: u64,
    /// Whether the database answered when this node last used it.
    pub is_up: bool,
    /// Why this node cannot use the archive, or cannot write the waiting records to it.
    pub error: Option<String>,
    /// Why old tasks are not deleted from the archive, or the coordinators not recorded in it,
    /// although it accepts finished tasks.
    pub maintenance_error: Option<String>,
}

/// Raft's state, as this node sees it.
#[derive(Clone, Debug)]
pub struct RaftView {
    /// `Leader`, `Follower`, `Candidate`, `Learner` or `Stopped`.
    pub state: &'static str,
    /// Whether this node leads and has a quorum.
    pub is_leader: bool,
    /// `None` while no leader is known.
    pub leader_address: Option<String>,
    /// This node's name in Raft's membership.
    pub node_id: String,
    /// `None` until this node belongs to a cluster.
    pub cluster_id: Option<String>,
    pub term: u64,
    /// The last log entry that this node knows to be committed.
    pub commit_index: u64,
    pub applied_index: u64,
    /// How many other members have not answered this node recently.
    pub members_missing: u64,
    /// The error that stopped Raft on this node, if any.
    pub fatal_error: Option<String>,
    /// Whether a part of this node makes no progress.
    pub is_hanging: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkersView {
    /// All workers in the ledger, whatever their state.
    pub total: u64,
    /// Workers that accept tasks.
    pub active: u64,
    /// Workers that have been silent for more than half their lease. Only the leader knows them; on
    /// other nodes this is 0.
    pub suspect: u64,
    /// Workers that would accept tasks, but get none for a while because their attempts fail.
    pub paused: u64,
    /// Workers that finish what they hold and accept no new tasks.
    pub draining: u64,
    /// Workers that are lost.
    pub dead: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CapacityView {
    /// Leases that active workers may hold.
    pub total: u64,
    /// Leases that workers hold now.
    pub used: u64,
}

#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum TaskError {
    /// *Refused*: a field of the request is invalid. The error never contains the field's value.
    #[error("{field}: {reason}")]
    Invalid {
        /// The path of the field.
        field: String,
        reason: String,
    },
    /// *Refused*: there is no such task.
    #[error("task {0} is not known")]
    UnknownTask(TaskId),
    /// *Refused*: there is no such circuit.
    #[error("circuit {0:?} is not known")]
    UnknownCircuit(String),
    /// *Refused*: a built-in circuit has no key yet, so nothing can be proved or verified with it.
    #[error(
        "circuit {} has no key yet: an operator can install one with `zkpnet circuit replace-key`, \
         or allow development keys with the setting `keys.built_in_dev_keys`; see docs/built-in.md",
        .0.name()
    )]
    NoKeyYet(CircuitId),
    /// *Refused*: the origin of the circuit's key does not suffice.
    #[error(
        "the key of circuit {} is not of the origin that this service demands (keys.require): \
         `zkpnet circuit show` says more; to change the key, add all of its files again with \
         `zkpnet circuit add --replace`, including the .r1cs and a ceremony's .zkey and .ptau; for \
         a built-in circuit, see docs/ceremony.md",
        .0.name()
    )]
    KeyNotAccepted(CircuitId),
    /// *Refused*: the circuit does not have the verifying key that the request names.
    #[error("{0}; nothing was stored")]
    KeyMismatch(Rejection),
    /// *Refused*: the task has already ended in another way.
    #[error("task {task} is already {}", status.as_str())]
    Finished { task: TaskId, status: TaskStatus },
    /// *Refused*: the task cannot be submitted again.
    #[error("the task cannot be submitted again: {0}")]
    NotRetryable(String),
    /// *Refused*: the idempotency key was used for another request.
    #[error(
        "the idempotency key was used for another request, or too often with other inputs; use a \
         new key for each request"
    )]
    IdempotencyConflict,
    /// *Refused*: the request cannot be compared with the one that has used its idempotency key.
    #[error(
        "the idempotency key belongs to task {0}, whose inputs cannot be compared any more; read \
         that task if this is a retry, and otherwise use another key"
    )]
    NotComparable(TaskId),
    /// *Refused*: the task cannot be deleted yet.
    #[error("task {0} has not ended; cancel it first")]
    NotFinished(TaskId),
    /// *Refused*: the proof or its inputs are not encoded correctly.
    #[error(transparent)]
    BadProof(#[from] zkpnet_proof::VerifyError),
    /// *Unavailable*: a limit is reached; nothing was stored.
    #[error("{0}")]
    LimitReached(String),
    /// *Unavailable*: the tenant's unread proofs fill its share; nothing was stored.
    #[error(
        "{0}, and this tenant's share is full. They stay for tasks.retention_age: read \
         the finished tasks, delete them (`zkpnet task delete`), or add a webhook or an archive"
    )]
    ResultsUnread(String),
    /// *Unavailable*: the tenant's quota is used up; nothing was stored.
    #[error("{0}")]
    QuotaExceeded(String),
    /// *Unavailable*: the archive has fallen too far behind; nothing was stored.
    #[error("{0}")]
    ArchiveBehind(String),
    /// *Unavailable*: too many coordinators have too little free disk space; nothing was stored.
    #[error(
        "the disks of {0} have less free than storage.free_bytes_min, and without them there is no \
         majority with room"
    )]
    StorageLow(String),
    /// *Unavailable*: the answer may be in the archive, which cannot be read.
    #[error("{0}")]
    ArchiveUnavailable(String),
    /// *Unavailable*: there are too many requests; nothing was stored.
    #[error("{0}")]
    Overloaded(String),
    /// *Unavailable*: the caller would get no proof in time; nothing was stored.
    #[error("{reason}; nothing was stored")]
    NotInTime { reason: &'static str, retry_in: Duration },
    /// *Unavailable*: this node does not lead; nothing was stored.
    #[error("this coordinator does not lead, or reaches no leader")]
    NoLeader {
        /// The leader's address, if known.
        leader_address: Option<String>,
    },
    /// *Unavailable*: the node is shutting down or starting.
    #[error("{0}")]
    Unavailable(String),
    /// *Outcome unknown*: the request may have been executed.
    #[error("the outcome is not known: {reason}")]
    OutcomeUnknown {
        /// For a submission: the id of its task, if that was stored.
        task: Option<TaskId>,
        reason: String,
    },
    /// A defect or a damaged file of this node.
    #[error("{0}")]
    Internal(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_that_was_turned_off_reports_no_earlier_hindrance() {
        let hindered = ArchiveHealth {
            blocker: Some(ArchiveHealth::NO_DATABASE.to_owned()),
            ..ArchiveHealth::default()
        };
        let mut status = Ledger::default().archive();
        assert_eq!(archive_view(&status, hindered.clone()).error, None);
        status.policy = Some(zkpnet_ledger::ArchivePolicy { backlog_max: 1 });
        assert!(archive_view(&status, hindered).error.is_some());
    }
}
