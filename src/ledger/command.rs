//! The commands of the ledger. The Raft log contains them, in the encoding of `stored`.
//!
//! `at` is the leader's clock when it proposed the command. `term`, where present, is the term in
//! which the proposer decided. The ledger rejects the command if its log entry is of another term.

use super::audit_record::{Author, KnownMember};
use super::blob_records::{KeyReport, PreparationJob, StagedKey, Staging};
use super::caller::CallerId;
use super::digest::Digest;
use super::ids::{
    Attempt, CircuitId, IdempotencyKey, Incarnation, KeyId, TaskId, TenantId, TenantName, Term,
    UnixMillis, WorkerId,
};
use super::labels::Labels;
use super::record::{
    ApiKey, ArchivePolicy, Circuit, CircuitField, KeyLabel, Policy, Quota, UserCircuit, Worker,
};
use super::restriction::Restriction;
use super::rules::RulesVersion;
use super::task::{Checked, FailureCause, InputTag, Priority, ResourceUsage};
use super::version_name::VersionName;
use super::webhooks::WebhookCommand;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    SetPolicy(Policy),
    /// Registers a circuit and its key. The first registration of a name wins.
    RegisterCircuit(Box<Circuit>),
    /// Submits groups of one tenant's tasks. A group whose first task has a known idempotency key
    /// is answered with the earlier tasks. The other groups are all accepted, or none of them.
    /// Repeating the command is harmless.
    Submit(Vec<Vec<NewTask>>),
    /// Decides on a replay of the task's idempotency key, whose inputs the leader has compared with
    /// the task's [`InputTag`].
    Replay {
        task: TaskId,
        has_same_inputs: bool,
    },
    /// These proofs have reached a client.
    Received(Vec<TaskId>),
    /// Deletes a finished task, here and in the archive.
    DeleteTask {
        tenant: TenantId,
        task: TaskId,
    },
    /// The same for those of the tasks that have ended and have these labels. The leader vouches
    /// for the labels of those that only the archive has.
    DeleteTasks {
        tenant: TenantId,
        labels: Labels,
        tasks: Vec<TaskId>,
    },
    /// Cancels those of the tenant's tasks that are open.
    CancelTasks {
        tenant: TenantId,
        tasks: Vec<TaskId>,
        at: UnixMillis,
    },
    /// Fails those of the tasks that wait and keep no inputs. A new leader cannot open these.
    LoseInputs {
        tasks: Vec<TaskId>,
        at: UnixMillis,
    },
    CancelTask {
        /// A task of another tenant counts as unknown.
        tenant: TenantId,
        task: TaskId,
        at: UnixMillis,
    },
    /// Registers a worker, or a new process of a known worker. Leases of the previous process
    /// return to the queue.
    RegisterWorker {
        worker: WorkerId,
        /// One more than the recorded incarnation, or equal to it with the same `session`.
        incarnation: Incarnation,
        /// A random number that the worker's process drew.
        session: u64,
        /// How many leases it may hold at once.
        capacity: u32,
        circuits: Vec<CircuitId>,
        version: Box<str>,
        at: UnixMillis,
    },
    /// As [`Self::RegisterWorker`], for a worker that takes only some tasks.
    RegisterRestricted(Box<RestrictedWorker>),
    /// Stops giving new tasks to a worker.
    DrainWorker {
        worker: WorkerId,
        incarnation: Incarnation,
    },
    /// Declares a worker lost. Its leases return to the queue.
    LoseWorker {
        term: Term,
        worker: WorkerId,
        incarnation: Incarnation,
        at: UnixMillis,
    },
    /// Leases a pending task to a worker.
    GrantLease {
        term: Term,
        task: TaskId,
        /// One more than the task's latest attempt.
        attempt: Attempt,
        worker: WorkerId,
        incarnation: Incarnation,
        at: UnixMillis,
    },
    /// The worker has started to prove the task.
    StartAttempt {
        task: TaskId,
        attempt: Attempt,
        worker: WorkerId,
        at: UnixMillis,
    },
    /// Completes a task with a proof that was already verified against the circuit's registered
    /// key.
    CompleteTask {
        task: TaskId,
        /// The lease under which the proof was made. An older lease than the latest is accepted
        /// while the task is open.
        attempt: Attempt,
        worker: WorkerId,
        result: Box<ProvenResult>,
        at: UnixMillis,
    },
    FailAttempt {
        task: TaskId,
        attempt: Attempt,
        worker: WorkerId,
        cause: FailureCause,
        at: UnixMillis,
    },
    /// The worker returns the lease without having failed. This uses up no attempt, but a task that
    /// is returned several times in a row must wait.
    ReturnLease {
        task: TaskId,
        attempt: Attempt,
        worker: WorkerId,
        at: UnixMillis,
    },
    /// The end of an attempt with what its worker has measured. Repeating it charges nothing more.
    Report(Box<AttemptReport>),
    /// The worker was silent for longer than the lease lasts, by the leader's monotonic clock.
    ExpireLease {
        /// The term in which the leader started the timer of the lease.
        term: Term,
        task: TaskId,
        attempt: Attempt,
        at: UnixMillis,
    },
    /// Advances the ledger's clock: back-offs end, overdue tasks fail, and old tasks are deleted.
    AdvanceClock {
        at: UnixMillis,
    },
    /// Enables the archive, changes its limits, or disables it with `None`.
    SetArchive(Option<ArchivePolicy>),
    /// The archive holds everything up to this position of the outbox.
    Archived {
        term: Term,
        position: u64,
    },
    /// The archive has lost data. Puts everything into the outbox again.
    Rearchive {
        term: Term,
    },
    /// Changes the version of the ledger's rules.
    RaiseRules {
        /// An older version than the current one changes nothing.
        to: RulesVersion,
    },
    /// Sets back a ledger clock that is ahead of the real time. Later dates become the new time,
    /// and future events keep their distance from it.
    SetClockBack {
        term: Term,
        to: UnixMillis,
    },
    /// Replaces a circuit's key. Open tasks are then proved and verified with the new key.
    ReplaceKey {
        /// The digest of the verifying key to be replaced. It stops a repeated command from
        /// replacing a newer key.
        replaced: Digest,
        /// The circuit with its new key.
        circuit: Box<Circuit>,
    },
    /// Replaces the sealed input of an open task by the same input, sealed with another data key.
    ResealInput {
        task: TaskId,
        sealed_input: Vec<u8>,
    },
    /// Removes a user's circuit that no open task needs.
    RemoveCircuit(CircuitId),
    /// Replaces the field of the same kind.
    SetCircuitField(CircuitId, CircuitField),
    /// Creates a tenant. The reply has its number.
    AddTenant {
        name: TenantName,
        quota: Quota,
        at: UnixMillis,
    },
    SetQuota {
        tenant: TenantId,
        quota: Quota,
    },
    /// Changes some of a tenant's settings. Workers lose the work that they may no longer have.
    ChangeTenant {
        tenant: TenantId,
        change: SettingsChange,
        at: UnixMillis,
    },
    AddKey(Box<ApiKey>),
    /// Adds an API key that can only prove this circuit.
    AddCircuitKey(Box<ApiKey>, CircuitId),
    /// Lets an API key expire at a time, or revokes it at once.
    EndKey {
        tenant: TenantId,
        key: KeyId,
        /// `None` revokes the key.
        at: Option<UnixMillis>,
    },
    /// When API keys were last used, to the hour.
    NoteKeyUses(Vec<(KeyId, UnixMillis)>),
    /// Takes back a lease whose worker has not started to prove. Another tenant needs the worker.
    RecallLease {
        term: Term,
        task: TaskId,
        attempt: Attempt,
        at: UnixMillis,
    },
    Webhook(Box<WebhookCommand>),
    /// Fails a task on the verdict of the worker that holds its lease, because no other worker can
    /// confirm it. The leader has verified the worker's self-test.
    FailTask {
        task: TaskId,
        attempt: Attempt,
        worker: WorkerId,
        cause: FailureCause,
        at: UnixMillis,
    },
    /// Adds a user's circuit, or moves its name to a new version. A majority of the coordinators
    /// has its files. Repeating it is harmless.
    PutCircuit(Box<PutCircuit>),
    /// Returns a user's circuit to a kept version. Repeating it is harmless.
    RollBack(Box<Rollback>),
    /// Gives the origin `dev` to a key with which anyone can forge proofs.
    DemoteKey {
        verifying_key: Digest,
    },
    Blob(Box<BlobCommand>),
    /// Deletes a tenant with all that it owns. Repeating it is harmless.
    DeleteTenant {
        tenant: TenantId,
        /// Without this, a tenant that has open tasks stays.
        cancel_tasks: bool,
        at: UnixMillis,
    },
    /// Applies an administrative command, and adds what it has changed to the audit record.
    Audited {
        /// `None` if the cluster acts by itself.
        author: Option<Box<Author>>,
        at: UnixMillis,
        command: Box<Command>,
    },
    /// Raft has added or changed this member, or with `None` removed it.
    NoteMember {
        number: u64,
        member: Option<Box<KnownMember>>,
    },
    /// Ends a login to the dashboard.
    SignOut {
        key: KeyId,
        /// When the login expires. This tells it from the key's other logins.
        ends_at: UnixMillis,
    },
    /// Changes a circuit's key, and records that the leader has checked it.
    CheckedKey(Box<CheckedKey>),
    /// A worker has stopped in order, and leaves the list. Its leases return to the queue, and use
    /// up no attempt.
    RetireWorker {
        worker: WorkerId,
        /// Names the process. Incarnations begin again when a worker's record is deleted.
        session: u64,
        at: UnixMillis,
    },
}

impl Command {
    /// Whether the command touches one task at most. One that checks deadlines, takes all leases of
    /// a worker or starts an archive may touch thousands.
    #[must_use]
    pub fn touches_one_task(&self) -> bool {
        match self {
            Self::Submit(groups) => matches!(groups.as_slice(), [only] if only.len() == 1),
            Self::Blob(command) => matches!(**command, BlobCommand::Stage { .. }),
            Self::CancelTask { .. } | Self::ResealInput { .. } => true,
            _ => self.is_about_lease(),
        }
    }

    /// Whether the command controls the cluster, and is not on the path of every task.
    #[must_use]
    pub const fn is_control(&self) -> bool {
        !(matches!(self, Self::Submit(_) | Self::Blob(_)) || self.is_about_lease())
    }

    const fn is_about_lease(&self) -> bool {
        matches!(
            self,
            Self::GrantLease { .. }
                | Self::StartAttempt { .. }
                | Self::CompleteTask { .. }
                | Self::FailAttempt { .. }
                | Self::FailTask { .. }
                | Self::ReturnLease { .. }
                | Self::Report(_)
                | Self::ExpireLease { .. }
                | Self::RecallLease { .. }
        )
    }

    /// Adds a measurement to a command with which a worker ends its attempt.
    #[must_use]
    pub fn with_resource_usage(self, resource_usage: Option<ResourceUsage>) -> Self {
        let Some(resource_usage) = resource_usage else { return self };
        let report = |task, attempt, worker, end, at| {
            Self::Report(Box::new(AttemptReport { task, attempt, worker, end, resource_usage, at }))
        };
        match self {
            Self::CompleteTask { task, attempt, worker, result, at } => {
                report(task, attempt, worker, Reported::Proof(result), at)
            }
            Self::FailAttempt { task, attempt, worker, cause, at } => {
                report(task, attempt, worker, Reported::Failure(cause), at)
            }
            Self::FailTask { task, attempt, worker, cause, at } => {
                report(task, attempt, worker, Reported::LoneVerdict(cause), at)
            }
            Self::ReturnLease { task, attempt, worker, at } => {
                report(task, attempt, worker, Reported::Return, at)
            }
            other => other,
        }
    }

    /// The circuit whose files or key the command changes.
    pub(super) fn changed_circuit(&self) -> Option<&CircuitId> {
        match self {
            Self::RegisterCircuit(circuit) | Self::ReplaceKey { circuit, .. } => Some(&circuit.id),
            Self::PutCircuit(put) => Some(&put.circuit.id),
            Self::CheckedKey(checked) => Some(&checked.change.key()?.id),
            Self::RollBack(rollback) => Some(&rollback.circuit),
            Self::RemoveCircuit(id) => Some(id),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptReport {
    pub task: TaskId,
    pub attempt: Attempt,
    pub worker: WorkerId,
    pub end: Reported,
    pub resource_usage: ResourceUsage,
    pub at: UnixMillis,
}

/// How a measured attempt ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reported {
    /// As [`Command::CompleteTask`].
    Proof(Box<ProvenResult>),
    /// As [`Command::FailAttempt`].
    Failure(FailureCause),
    /// As [`Command::FailTask`].
    LoneVerdict(FailureCause),
    /// As [`Command::ReturnLease`].
    Return,
    /// The ledger has ended it already.
    Nothing,
}

impl AttemptReport {
    /// The command that does the same, but charges nothing.
    pub fn without_resource_usage(&self) -> Command {
        let Self { task, attempt, worker, end, at, .. } = self.clone();
        match end {
            Reported::Proof(result) => Command::CompleteTask { task, attempt, worker, result, at },
            Reported::Failure(cause) => Command::FailAttempt { task, attempt, worker, cause, at },
            Reported::LoneVerdict(cause) => Command::FailTask { task, attempt, worker, cause, at },
            Reported::Return => Command::ReturnLease { task, attempt, worker, at },
            Reported::Nothing => Command::AdvanceClock { at },
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedKey {
    pub change: KeyChange,
    pub report: KeyReport,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestrictedWorker {
    /// Its `registered_at` is the leader's clock.
    pub worker: Worker,
    pub restriction: Restriction,
    pub memory_bytes: u64,
}

/// A setting that is `None` stays. With `Some(None)`, that of the cluster applies again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsChange {
    pub has_dedicated_workers: Option<bool>,
    pub retention_age_ms: Option<Option<u64>>,
    pub retention_min_ms: Option<Option<u64>>,
    pub archive_age_ms: Option<Option<u64>>,
}

/// What happens with a key that was checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyChange {
    /// As [`Command::RegisterCircuit`].
    Register(Box<Circuit>),
    /// As [`Command::PutCircuit`], with a key.
    Put(Box<PutCircuit>),
    /// As [`Command::ReplaceKey`].
    Replace { replaced: Digest, circuit: Box<Circuit> },
    /// The circuit has this key already, and it gets this origin.
    Relabel(Box<Circuit>),
}

/// A command about blobs: keys, the files of circuits, and large inputs. Repeating one is harmless.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlobCommand {
    /// Keeps a blob for a limited time, within its tenant's limits. No blob is copied to another
    /// coordinator before it is staged.
    Stage {
        blob: Staging,
        /// The most bytes of large inputs that one tenant may have queued.
        tenant_input_bytes_max: u64,
        at: UnixMillis,
    },
    /// Ends the staging of blobs. One that a task or a circuit has taken over stays.
    Release(Vec<StagedKey>),
    /// Records blobs that were stored under earlier rules.
    Note {
        inputs: Vec<(TaskId, Staging)>,
        /// The sizes of proving keys.
        keys: Vec<(Digest, u64)>,
        others: Vec<Staging>,
        at: UnixMillis,
    },
    /// All blobs of earlier rules are noted.
    Complete,
    /// Fails the tasks that need one of these blobs, and lists the blobs as lost.
    AcceptLoss {
        blobs: Vec<Digest>,
        at: UnixMillis,
    },
    /// The leader has a lost blob again.
    Regain(Digest),
    Prepare(PreparationCommand),
}

/// A step in the preparation of a circuit's key. One that is outdated changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PreparationCommand {
    /// Asks for the preparation, or starts a failed one again. The job's attempt does not count.
    Request { job: PreparationJob, bytes: u64, memory_bytes: u64 },
    /// Ends the preparation in any state, and releases its points.
    Cancel(CircuitId),
    /// Gives the next attempt to a worker's process.
    Begin { job: PreparationJob, worker: WorkerId, session: u64 },
    /// With `is_final`, no further attempt follows.
    Fail { job: PreparationJob, cause: Box<str>, is_final: bool },
    /// The leader has the points, and has checked them against the job's key.
    Finish { job: PreparationJob, points: Digest },
    /// No coordinator has the points, so they are made again.
    Lose { circuit: CircuitId, points: Digest },
}

/// The leader has judged the two keys, so the ledger refuses if either has changed since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollback {
    pub circuit: CircuitId,
    pub from: VersionName,
    pub from_key: Option<KeyLabel>,
    pub to: VersionName,
    pub to_key: KeyLabel,
    pub at: UnixMillis,
}

/// A version of a user's circuit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutCircuit {
    pub circuit: UserCircuit,
    /// The circuit with its key. The leader makes a key for a circuit without one.
    pub key: Option<Circuit>,
    pub public_signals: u32,
    /// Whether the oldest workers cannot prove it. Only old logs set and read this.
    pub needs_newer_worker: bool,
    /// Whether it may take the name of another version. Open tasks keep their version.
    pub replace: bool,
}

impl PutCircuit {
    /// The size of the largest [`UserCircuit::details`] in this command.
    pub const DETAILS_BYTES_MAX: usize = 640 << 10;
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTask {
    /// Generated by the proposer.
    pub id: TaskId,
    pub tenant: TenantId,
    pub circuit: CircuitId,
    /// The statement to prove, as canonical field elements.
    pub public_inputs: Vec<Digest>,
    /// The encrypted input.
    #[serde(with = "serde_bytes")]
    pub sealed_input: Vec<u8>,
    /// The staged blob to which the input refers. A majority of the coordinators has it.
    pub staged_input: Option<Digest>,
    /// For a user's circuit, the [`UserCircuit::fingerprint`] of the files for which the inputs
    /// were checked.
    pub files: Option<Digest>,
    /// Whether the input is JSON for a circuit without a generator.
    pub needs_program: bool,
    pub checked: Option<Checked>,
    /// See [`Task::secret_outputs`](super::Task::secret_outputs).
    pub secret_outputs: Option<u32>,
    pub idempotency_key: Option<IdempotencyKey>,
    pub input_tag: Option<Box<InputTag>>,
    pub options: TaskOptions,
    pub at: UnixMillis,
}

impl NewTask {
    /// A task without signals, input and options, for its proposer to fill in.
    #[must_use]
    pub fn new(id: TaskId, tenant: TenantId, circuit: CircuitId, at: UnixMillis) -> Self {
        Self {
            id,
            tenant,
            circuit,
            public_inputs: Vec::new(),
            sealed_input: Vec::new(),
            staged_input: None,
            files: None,
            needs_program: false,
            checked: None,
            secret_outputs: None,
            idempotency_key: None,
            input_tag: None,
            options: TaskOptions::default(),
            at,
        }
    }
}

impl fmt::Debug for NewTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NewTask")
            .field("id", &self.id)
            .field("tenant", &self.tenant)
            .field("circuit", &self.circuit)
            .field("sealed_input_bytes", &self.sealed_input.len())
            .finish_non_exhaustive()
    }
}

/// What a client chooses for a task. The options travel in this one type from the API to the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskOptions {
    pub priority: Priority,
    /// The time from submission until the task is no longer wanted.
    pub deadline_ms: Option<u64>,
    /// The policy's default applies if absent.
    pub max_attempts: Option<u32>,
    /// Text for display.
    pub summary: Option<Box<str>>,
    pub labels: Labels,
    /// See [`Task::keeps_inputs`](super::Task::keeps_inputs). The leader clears this if the
    /// circuit's owner has chosen so.
    pub keeps_inputs: bool,
    /// See [`Task::pinned_key`](super::Task::pinned_key).
    pub pinned_key: Option<Digest>,
    /// The API sets this. A replay by another caller gets the task as it is.
    pub submitted_by: Option<CallerId>,
}

impl Default for TaskOptions {
    fn default() -> Self {
        Self {
            priority: Priority::default(),
            deadline_ms: None,
            max_attempts: None,
            summary: None,
            labels: Labels::default(),
            keeps_inputs: true,
            pinned_key: None,
            submitted_by: None,
        }
    }
}

/// A verified proof.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvenResult {
    /// In the compressed encoding.
    #[serde(with = "serde_bytes")]
    pub proof: Vec<u8>,
    /// The public inputs that it was verified for.
    pub public_inputs: Vec<Digest>,
    /// The digest of the key that it was verified with.
    pub verifying_key: Digest,
    /// How long the worker took to make and to check the proof.
    pub proving_ms: u64,
    /// How long the coordinator's check took. See
    /// [`Timings::verifying_ms`](super::Timings::verifying_ms).
    pub verifying_ms: u64,
}

impl fmt::Debug for ProvenResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProvenResult")
            .field("proof_bytes", &self.proof.len())
            .field("verifying_key", &self.verifying_key)
            .finish_non_exhaustive()
    }
}
