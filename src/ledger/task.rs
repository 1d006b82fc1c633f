//! The record of a task. It is small: some 500 bytes, or a few kilobytes after sixteen failed
//! attempts. It stays in memory for as long as the ledger knows the task. The sealed input and the
//! proof are bodies, which the state machine keeps on disk.

use super::caller::CallerId;
use super::digest::Digest;
use super::ids::{
    Attempt, CircuitId, IdempotencyKey, Incarnation, LogIndex, TaskId, TenantId, UnixMillis,
    WorkerId,
};
use super::labels::Labels;
use serde::{Deserialize, Serialize};

/// `Policy::PRIORITY_HEAD_START_MS` defines the effect of a priority.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum Priority {
    Low,
    #[default]
    Normal,
    High,
}

/// The right of one worker to prove one task. `(task, attempt)` identifies it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub attempt: Attempt,
    pub worker: WorkerId,
    pub incarnation: Incarnation,
    pub granted_at: UnixMillis,
    /// When the worker started to prove, if it has.
    pub started_at: Option<UnixMillis>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureReason {
    /// Every allowed attempt was used up. The causes are in the attempts.
    AttemptsExhausted,
    DeadlinePassed,
    /// An attempt failed for a reason that another attempt cannot fix.
    Permanent(FailureCause),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskState {
    Pending {
        /// The end of the back-off. The task cannot be leased before.
        not_before: UnixMillis,
    },
    /// A worker holds the lease. The status is `assigned` until the worker reports that it has
    /// started, and `in_progress` after that.
    Leased(Lease),
    /// A verified proof is stored.
    Completed {
        /// When the proof was committed.
        at: UnixMillis,
        worker: WorkerId,
        attempt: Attempt,
        /// The digest of the verifying key that the proof was checked with.
        verifying_key: Digest,
        timings: Timings,
    },
    Failed {
        at: UnixMillis,
        reason: FailureReason,
    },
    Cancelled {
        at: UnixMillis,
    },
}

/// [`TaskState`] without its details, as the API shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TaskStatus {
    Pending,
    /// Leased, but not started.
    Assigned,
    InProgress,
    Completed,
    Failed,
    Cancelled,
}

impl TaskStatus {
    /// All statuses, in the order of a task's life.
    pub const ALL: [Self; 6] = [
        Self::Pending,
        Self::Assigned,
        Self::InProgress,
        Self::Completed,
        Self::Failed,
        Self::Cancelled,
    ];

    /// Whether a task with this status may still be proved.
    #[must_use]
    pub const fn is_open(self) -> bool {
        matches!(self, Self::Pending | Self::Assigned | Self::InProgress)
    }

    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Assigned => "assigned",
            Self::InProgress => "in_progress",
            Self::Completed => "completed",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Whether the task has ended without a proof.
    #[must_use]
    pub const fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Cancelled)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttemptEnd {
    /// Its proof completed the task.
    Completed,
    /// The worker reported a failure, or the proof did not verify.
    Failed(FailureCause),
    WorkerLost,
    /// The worker was silent for longer than the lease lasts.
    LeaseExpired,
    /// The worker returned the lease without a failure, or never started to prove. This uses up no
    /// attempt.
    Returned,
    /// The task ended while the attempt was running.
    Superseded,
    /// Another process of the same worker registered, after a crash or a restart. This says nothing
    /// about the task, and uses up no attempt. After several restarts in a row, the end is
    /// [`Self::WorkerLost`] instead, which does.
    WorkerRestarted,
}

/// The history of one attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptRecord {
    pub attempt: Attempt,
    pub worker: WorkerId,
    pub granted_at: UnixMillis,
    pub started_at: Option<UnixMillis>,
    /// When and how it ended. `None` while it runs.
    pub end: Option<(UnixMillis, AttemptEnd)>,
}

impl AttemptRecord {
    /// The kind of the attempt's failure, if it has failed.
    pub(super) const fn failure(&self) -> Option<FailureKind> {
        match &self.end {
            Some((_, AttemptEnd::Failed(cause))) => Some(cause.kind),
            _ => None,
        }
    }
}

/// A keyed hash of a request's inputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputTag {
    /// The number of the key with which it was made.
    pub key: [u8; 8],
    pub mac: Digest,
}

/// How far the leader checked a task's inputs before it accepted the task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Checked {
    /// The outputs come from the worker.
    Form,
    /// All public signals are known, and the proof must have them.
    Signals,
    /// The witness also satisfies the constraints.
    Witness,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub id: TaskId,
    pub tenant: TenantId,
    /// The order of submission in the ledger, from 1.
    pub sequence: u64,
    pub circuit: CircuitId,
    /// The statement to prove, as canonical field elements. Until a user's circuit has a proof,
    /// its outputs may be missing. They are the first of the public inputs.
    pub public_inputs: Vec<Digest>,
    /// The digest of the circuit's constraints, if the task needs a witness program for them.
    pub program: Option<Digest>,
    /// The digest of the only verifying key under which the task may be completed.
    pub pinned_key: Option<Digest>,
    /// `None` for a Merkle task, and for one that was accepted under earlier rules.
    pub checked: Option<Checked>,
    /// Whether every coordinator can open the input. Otherwise only the leader that accepted it
    /// can.
    pub keeps_inputs: bool,
    /// So many of the first public signals are outputs of inputs that are not kept. They are
    /// deleted if the task ends without a proof.
    pub secret_outputs: Option<u32>,
    /// The idempotency keys that refer to this task. Only a task of the first rules can have
    /// several.
    pub idempotency_keys: Vec<IdempotencyKey>,
    /// Stands for the inputs of the request with the idempotency key. A task that was accepted
    /// under earlier rules has none.
    pub input_tag: Option<Box<InputTag>>,
    /// How many replays of the idempotency key had other inputs.
    pub mismatches: u8,
    /// The tasks that share the idempotency key, in order, if this is the first of several.
    pub batch: Box<[TaskId]>,
    pub labels: Labels,
    /// Text for display.
    pub summary: Option<Box<str>>,
    pub priority: Priority,
    pub created_at: UnixMillis,
    pub deadline: Option<UnixMillis>,
    /// How many attempts may be used up before the task fails.
    pub max_attempts: u32,
    /// The size of the sealed input.
    pub input_bytes: u32,
    /// The blob that a failed task keeps for a retry, which then shares it. A task that failed
    /// under earlier rules does not name its blob, so that only expires.
    pub kept_input: Option<Box<Digest>>,
    pub state: TaskState,
    /// The number of the latest lease. 0 before the first one.
    pub latest_attempt: Attempt,
    /// How many attempts failed, were lost or expired.
    pub attempts_used: u32,
    /// Oldest first. Contains all attempts that were used up, and the latest few that were
    /// returned.
    pub attempts: Vec<AttemptRecord>,
    /// `None` if the task was accepted under earlier rules.
    pub submitted_by: Option<CallerId>,
    /// The CPU time of all measured attempts, in microseconds. `None` if there is none.
    pub cpu_us: Option<u64>,
    /// Their time on GPUs. `stored/gpu_time.rs` stores it.
    #[serde(skip)]
    pub gpu_us: u64,
    /// The steps of [`Self::deciding_attempt`], once its worker has reported them.
    pub steps: Option<StepTimes>,
    /// The attempts on record that are part of `cpu_us`.
    pub measured: Vec<Attempt>,
    /// The log entry of the latest change. `None` if that was under rules that did not record it.
    pub changed_in: Option<LogIndex>,
    /// Whether the task has a proof that no client, webhook or archive is known to have.
    pub is_unread: bool,
}

impl Task {
    /// A pending task without signals and options, for readers of other formats to fill in.
    #[must_use]
    pub fn new(id: TaskId, tenant: TenantId, circuit: CircuitId, created_at: UnixMillis) -> Self {
        Self {
            id,
            tenant,
            sequence: 0,
            circuit,
            public_inputs: Vec::new(),
            program: None,
            pinned_key: None,
            checked: None,
            keeps_inputs: true,
            secret_outputs: None,
            idempotency_keys: Vec::new(),
            input_tag: None,
            mismatches: 0,
            batch: Box::default(),
            labels: Labels::default(),
            summary: None,
            priority: Priority::default(),
            created_at,
            deadline: None,
            max_attempts: 1,
            input_bytes: 0,
            kept_input: None,
            state: TaskState::Pending { not_before: created_at },
            latest_attempt: Attempt(0),
            attempts_used: 0,
            attempts: Vec::new(),
            submitted_by: None,
            cpu_us: None,
            gpu_us: 0,
            steps: None,
            measured: Vec::new(),
            changed_in: None,
            is_unread: false,
        }
    }

    /// Whether these public inputs are those of the task, as far as they are known.
    #[must_use]
    pub fn is_about(&self, public_inputs: &[Digest]) -> bool {
        self.circuit.conventions().signals_match(public_inputs, &self.public_inputs)
    }

    #[must_use]
    pub const fn status(&self) -> TaskStatus {
        match &self.state {
            TaskState::Pending { .. } => TaskStatus::Pending,
            TaskState::Leased(lease) if lease.started_at.is_none() => TaskStatus::Assigned,
            TaskState::Leased(_) => TaskStatus::InProgress,
            TaskState::Completed { .. } => TaskStatus::Completed,
            TaskState::Failed { .. } => TaskStatus::Failed,
            TaskState::Cancelled { .. } => TaskStatus::Cancelled,
        }
    }

    #[must_use]
    pub const fn lease(&self) -> Option<&Lease> {
        match &self.state {
            TaskState::Leased(lease) => Some(lease),
            _ => None,
        }
    }

    #[must_use]
    pub const fn finished_at(&self) -> Option<UnixMillis> {
        match &self.state {
            TaskState::Completed { at, .. }
            | TaskState::Failed { at, .. }
            | TaskState::Cancelled { at } => Some(*at),
            TaskState::Pending { .. } | TaskState::Leased(_) => None,
        }
    }

    /// Whether the task may still be proved.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.finished_at().is_none()
    }

    /// When the task got its current status.
    #[must_use]
    pub fn changed_at(&self) -> UnixMillis {
        let latest_end = || Some(self.attempts.last()?.end.as_ref()?.0);
        let of_lease = || self.lease().map(|lease| lease.started_at.unwrap_or(lease.granted_at));
        let changed = self.finished_at().or_else(of_lease).or_else(latest_end);
        changed.unwrap_or(self.created_at)
    }
}

/// What a worker has measured of one attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// The CPU time of all its threads and programs, in microseconds.
    pub cpu_us: u64,
    /// Its share of the time in which GPUs were busy. `stored/gpu_time.rs` stores it.
    #[serde(skip)]
    pub gpu_us: u64,
    pub steps: StepTimes,
}

/// How an attempt's time on its worker is divided. The steps do not overlap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepTimes {
    /// For threads and memory that other tasks had.
    pub waiting_ms: u32,
    /// Downloading files, or waiting while another task did that for the same circuit.
    pub fetching_ms: u32,
    /// Loading the circuit into memory, or waiting while another task did that.
    pub loading_ms: u32,
    pub witness_ms: u32,
    pub proof_ms: u32,
}

/// The durations of a completed task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timings {
    /// From submission to the lease that led to the proof.
    pub queued_ms: u64,
    /// The worker's time for making and checking the proof.
    pub proving_ms: u64,
    /// The coordinator's time for checking the proof. If worker and coordinator are one process,
    /// the proof is checked only once, and this time is part of `proving_ms`.
    pub verifying_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum FailureKind {
    ProverPanicked,
    ProverError,
    InvalidProof,
    /// The worker's key for the circuit is missing or damaged.
    KeyUnavailable,
    /// The stored input cannot be decrypted or decoded.
    InputUnreadable,
    WitnessUnsatisfied,
    /// The witness generator crashed. In a stored task, this may also stand for a worker's limit.
    GeneratorFailed,
    /// The circuit's files cannot be loaded, or its key and its constraints differ.
    CircuitUnusable,
    /// The proof is false, and without the circuit's constraints the cause cannot be told.
    WitnessOrKeyWrong,
    /// A file that the task needs is lost or damaged on the coordinators.
    FileUnavailable,
    /// The inputs were not kept, and no leader holds their key any more.
    InputsLost,
    /// `replace-key` has withdrawn the verifying key that the task names.
    KeyWithdrawn,
}

impl FailureKind {
    /// The kinds that workers report.
    pub const REPORTED: [Self; 10] = [
        Self::ProverPanicked,
        Self::ProverError,
        Self::InvalidProof,
        Self::KeyUnavailable,
        Self::InputUnreadable,
        Self::WitnessUnsatisfied,
        Self::GeneratorFailed,
        Self::CircuitUnusable,
        Self::WitnessOrKeyWrong,
        Self::FileUnavailable,
    ];

    /// Whether another attempt cannot help.
    #[must_use]
    pub const fn is_permanent(self) -> bool {
        matches!(self, Self::InputUnreadable | Self::InputsLost | Self::KeyWithdrawn)
            || self.blames_input_or_circuit()
    }

    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ProverPanicked => "prover_panicked",
            Self::ProverError => "prover_error",
            Self::InvalidProof => "invalid_proof",
            Self::KeyUnavailable => "key_unavailable",
            Self::InputUnreadable => "input_unreadable",
            Self::WitnessUnsatisfied => "witness_unsatisfied",
            Self::GeneratorFailed => "generator_failed",
            Self::CircuitUnusable => "circuit_unusable",
            Self::WitnessOrKeyWrong => "witness_or_key_wrong",
            Self::FileUnavailable => "file_unavailable",
            Self::InputsLost => "inputs_lost",
            Self::KeyWithdrawn => "key_withdrawn",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureCause {
    pub kind: FailureKind,
    /// Text for display. It never contains any part of the input.
    message: Box<str>,
}

impl FailureCause {
    /// How many bytes of a message are kept: enough for the place of an assertion and several of
    /// its callers. A task's record holds the causes of up to twenty attempts.
    pub const MESSAGE_BYTES_MAX: usize = 400;

    /// Cuts the message to at most [`Self::MESSAGE_BYTES_MAX`] bytes.
    #[must_use]
    pub fn new(kind: FailureKind, message: &str) -> Self {
        let end = message.floor_char_boundary(Self::MESSAGE_BYTES_MAX);
        Self { kind, message: message.get(..end).unwrap_or_default().into() }
    }

    #[must_use]
    pub fn inputs_lost() -> Self {
        let message = "the inputs were not kept, and the leader has changed; send the task again";
        Self::new(FailureKind::InputsLost, message)
    }

    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }
}
