//! The registry's messages: what workers and the scheduler send to it, and the orders for workers.

use crate::runtime::AskError;
use crate::self_test::SelfTestProof;
use actix::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::{
    Attempt, CircuitId, Digest, FailureCause, FleetMember, Incarnation, Placement, Rejection,
    ResourceUsage, Restriction, TaskId, TenantName, WorkerId,
};
use zkpnet_proof::circuit::{Shortcuts, Witness};
use zkpnet_proof::{CheckedProof, CircuitInput};
use zkpnet_raft::GpuFacts;

/// Identifies a lease.
pub type LeaseName = (TaskId, Attempt);

#[derive(Message)]
#[rtype(result = "Result<Registered, WorkerError>")]
pub struct Register {
    pub worker: WorkerId,
    /// A random number that the process has drawn. A process that knows it can act for the worker.
    pub session: u64,
    /// How many leases it accepts.
    pub capacity: u32,
    /// How many tasks it proves at once. The other leases wait in the worker.
    pub slots: u32,
    /// The memory that it can use. `u64::MAX` if it does not say.
    pub memory_bytes: u64,
    /// The circuits it can prove.
    pub circuits: Vec<CircuitId>,
    pub restriction: Option<Restriction>,
    pub version: Box<str>,
    /// The circuits whose key it has in memory.
    pub held_keys: BTreeSet<CircuitId>,
    pub gpus: Vec<GpuFacts>,
    /// The leases that it works on or has results for.
    pub holds: BTreeSet<LeaseName>,
    pub link: WorkerLink,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registered {
    /// The worker's incarnation. The worker names it in its later messages.
    pub incarnation: Incarnation,
    /// If the worker is silent for longer than this, it loses its leases.
    pub lease: Duration,
}

/// The link to a worker. The registry drops it when the worker gets no more orders. This closes the
/// worker's stream, so that the worker looks for its coordinator again.
pub type WorkerLink = Arc<dyn OrderSink>;

pub trait OrderSink: Send + Sync {
    /// Puts an order into the worker's bounded queue, or fails at once.
    fn push(&self, order: Order) -> Result<(), AskError>;

    /// Whether the worker is still connected, as far as this node knows.
    fn is_open(&self) -> bool {
        true
    }
}

impl<F: Fn(Order) -> Result<(), AskError> + Send + Sync> OrderSink for F {
    fn push(&self, order: Order) -> Result<(), AskError> {
        self(order)
    }
}

#[derive(Debug, Message)]
#[rtype(result = "()")]
pub enum Order {
    /// Prove this task.
    Assign(Box<Assignment>),
    /// The worker no longer holds this lease.
    Revoke { task: TaskId, attempt: Attempt },
    /// This coordinator does not know the worker any more. It must register again.
    Reregister,
}

#[derive(Debug)]
pub struct Assignment {
    pub task: TaskId,
    pub attempt: Attempt,
    pub circuit: CircuitId,
    /// The task's tenant, for a restricted worker.
    pub tenant: Option<TenantName>,
    pub proving_key: Digest,
    /// The digest of the constraints that the key was made for. A leader that is not upgraded yet
    /// sends none.
    pub constraints: Option<Digest>,
    pub input: CircuitInput,
    pub witness: Option<LeadersWitness>,
    pub hints: Hints,
    /// The parent of the proof's span, if it is known.
    pub trace: Option<TraceContext>,
}

/// The witness that the leader has computed to check a task's inputs.
#[derive(Debug)]
pub enum LeadersWitness {
    Attached(Arc<Witness>),
    /// The worker gets it with [`FetchWitness`].
    OnRequest,
}

/// Asks for the witness of a lease.
#[derive(Clone, Debug)]
pub struct FetchWitness {
    pub worker: WorkerId,
    /// The session with which it has registered.
    pub session: u64,
    pub task: TaskId,
    pub attempt: Attempt,
}

/// How the coordinator treats a worker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WorkerStatus {
    #[default]
    Active,
    /// It finishes what it holds and gets no new tasks.
    Draining,
    /// It gets no tasks for a while, because its attempts fail.
    Paused,
}

#[derive(Clone, Debug, Message)]
#[rtype(result = "Result<WorkerStatus, WorkerError>")]
pub struct Heartbeat {
    pub worker: WorkerId,
    /// The session with which it has registered.
    pub session: u64,
    pub incarnation: Incarnation,
    /// The leases that it works on or has results for.
    pub holds: BTreeSet<LeaseName>,
    /// The circuits whose key it has in memory.
    pub held_keys: BTreeSet<CircuitId>,
    pub gpus: Vec<GpuFacts>,
    pub idle: IdleTimes,
}

/// It lacks the leases that the worker cannot measure.
pub type IdleTimes = BTreeMap<LeaseName, Idle>;

/// For how long a lease has made no progress, or hardly any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Idle {
    /// None of its threads has run or waited for a CPU.
    pub still: Duration,
    /// Its threads have waited for a CPU, and got little of one.
    pub starved: Duration,
}

/// A worker's report about a lease.
#[derive(Clone, Debug, Message)]
#[rtype(result = "Result<(), WorkerError>")]
pub struct Report {
    pub worker: WorkerId,
    /// The session with which it has registered.
    pub session: u64,
    pub task: TaskId,
    pub attempt: Attempt,
    pub update: AttemptUpdate,
    /// The CPU time of its proof, if the worker has measured it.
    pub cpu_ms: Option<u64>,
    /// What the attempt has cost, if it has ended. Workers of the last release do not say.
    pub resource_usage: Option<ResourceUsage>,
    /// The worker's span, if there is one.
    pub trace: Option<TraceContext>,
}

/// What a worker reports about a lease.
#[derive(Clone, Debug)]
pub enum AttemptUpdate {
    /// The worker has begun to prove.
    Started,
    /// The worker has made a proof.
    Proven {
        /// The proof's compressed encoding.
        proof: Vec<u8>,
        /// How long proving took.
        proving: Duration,
        /// Shows that this process has already verified the proof, if it was made here. It is then
        /// not verified again.
        checked: Option<Arc<CheckedProof>>,
    },
    /// The attempt has failed.
    Failed(FailureCause),
    /// The worker returns the lease. The task does not lose an attempt.
    GivenBack,
    /// The worker has stopped its work, because the lease was revoked.
    Stopped,
    /// The attempt has failed, and the worker blames the input or the circuit.
    Verdict {
        cause: FailureCause,
        /// Shows that the worker can prove. Empty if it could not.
        self_test: Vec<SelfTestProof>,
    },
}

/// The worker accepts no new tasks from now on.
#[derive(Clone, Debug, Message)]
#[rtype(result = "Result<(), WorkerError>")]
pub struct Drain {
    pub worker: WorkerId,
    /// The session with which it has registered.
    pub session: u64,
    pub incarnation: Incarnation,
    /// When the worker ends.
    pub notice: Notice,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    Unknown,
    /// Its proofs have this much time left.
    Within(Duration),
    /// This is its last message.
    Gone,
}

#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum WorkerError {
    /// *Refused*: the ledger has refused. A retry does not help.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// *Unavailable* or *outcome unknown*: the worker must retry. The message takes effect only
    /// once.
    #[error("{0}")]
    TryAgain(String),
    /// *Unavailable*: another process is working under this name.
    #[error(
        "worker name {0} is in use by another running process; give each worker its own worker.id"
    )]
    NameInUse(WorkerId),
    /// *Unavailable*: this coordinator does not lead.
    #[error(
        "not leader{}",
        leader_address.as_ref().map(|a| format!(", connect to: {a}")).unwrap_or_default()
    )]
    NotLeader {
        /// The leader's address, if it is known.
        leader_address: Option<String>,
    },
}

impl From<AskError> for WorkerError {
    fn from(error: AskError) -> Self {
        Self::TryAgain(error.to_string())
    }
}

/// Asks for the live workers that are not paused.
#[derive(Clone, Copy, Debug, Message)]
#[rtype(result = "Vec<FleetMember>")]
pub struct GetFleet;

/// Sends a granted lease's task to its worker.
#[derive(Clone, Debug, Message)]
#[rtype(result = "()")]
pub struct Dispatch(pub Placement);

/// The time limits for workers.
#[derive(Clone, Copy, Debug)]
pub struct LeaseTimes {
    /// A worker that is silent for this long loses its leases.
    pub lease: Duration,
    /// A worker that proves a task for longer than this loses it, unless it reports progress.
    pub attempt_max: Duration,
    /// A worker loses a lease that makes no progress for this long, or for `attempt_max`. The
    /// same limit holds for starving, and for the sum over leases that were cut short.
    pub stall_max: Duration,
}

impl LeaseTimes {
    /// How often liveness is checked. A lease ends at most this much late.
    pub(super) fn liveness_tick(self) -> Duration {
        (self.lease / 8).clamp(Duration::from_millis(20), Duration::from_secs(1))
    }
}

/// What saves a proof time, and never changes its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// A file of prepared points of the key.
    pub points: Option<Digest>,
    pub shortcuts: Shortcuts,
}
