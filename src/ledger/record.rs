//! The records of which the ledger consists on disk and in snapshots, and the data in them.

use super::audit_record::{AuditEntry, KnownMember};
use super::blob_records::{BlobKey, BlobRecord, KeyReport, Preparation};
use super::digest::Digest;
use super::filter::TaskFilter;
use super::history::ChangeId;
use super::ids::{
    Attempt, CircuitId, Incarnation, KeyId, LogIndex, TaskId, TenantId, TenantName, UnixMillis,
    WebhookId, WorkerId,
};
use super::restriction::Restriction;
use super::rules::RulesVersion;
use super::task::Task;
use super::usage_table::{UsageKey, UsageRow};
use super::version_name::VersionName;
use super::webhooks::{Delivery, DeliveryId, Webhook};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A circuit and the one key pair that its proofs are made and verified with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Circuit {
    pub id: CircuitId,
    /// The digest of the circuit's constraints. A build with other constraints has a different
    /// circuit.
    pub constraint_digest: Digest,
    /// The digest that names the proving key's file.
    pub proving_key: Digest,
    /// The digest of `verifying_key_bytes`.
    pub verifying_key: Digest,
    /// The verifying key in its compressed encoding.
    pub verifying_key_bytes: Vec<u8>,
    /// The number of public inputs of a proof.
    pub public_inputs: u32,
    /// How the key was made. `dev` means with the randomness of a single machine.
    pub key_origin: Box<str>,
}

impl Circuit {
    /// The origin of a key with which its maker, or anyone, can forge proofs.
    pub(super) const DEV: &str = "dev";

    #[must_use]
    pub fn label(&self) -> KeyLabel {
        KeyLabel { verifying_key: self.verifying_key, origin: self.key_origin.clone() }
    }

    /// Where the ledger keeps the circuit after its key was replaced: the digest of the verifying
    /// key, with the tenant's number added. Two tenants can have the same key.
    pub(super) fn former_key_id(&self) -> Digest {
        Self::position_of(self.verifying_key, &self.id)
    }

    pub(super) fn position_of(verifying_key: Digest, circuit: &CircuitId) -> Digest {
        let mut position = verifying_key;
        let number = circuit.tenant().0.to_le_bytes();
        position.0.iter_mut().zip(number).for_each(|(byte, of_number)| *byte ^= of_number);
        position
    }
}

/// A circuit that a user added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserCircuit {
    pub id: CircuitId,
    /// The file with the constraints. For a circuit without an `.r1cs`, this is its key.
    pub constraints: FileRef,
    /// The program that computes a witness from a client's inputs.
    pub generator: Option<FileRef>,
    /// The file with the names of the signals.
    pub symbols: Option<FileRef>,
    /// How much memory a worker needs for the key and one proof.
    pub memory_bytes: u64,
    /// What else the service knows about the circuit, in its own encoding.
    #[serde(with = "serde_bytes")]
    pub details: Vec<u8>,
}

/// A setting of one tag of a user's circuit. It outlasts the tag's versions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CircuitField {
    /// The owner's choice. Making it again undoes [`Self::Costly`].
    CheckInputs(CheckInputs),
    /// The witnesses of the files with this fingerprint take the leader too long.
    Costly(Digest),
    /// A version has had files that the oldest workers do not read. Only old logs set and read it.
    Extended,
    /// The owner's choice. With `false`, no new task keeps its inputs.
    KeepInputs(bool),
    /// The owner's choice. With `true`, a proof's duration may reveal how many wires are equal.
    MergeEqualValues(bool),
    /// A version without a generator takes JSON only if its inputs are known. One that was added
    /// under earlier rules lacks this field.
    NeedsKnownInputs,
}

impl CircuitField {
    /// Whether the owner sets it. It then holds for all tags.
    pub(super) const fn is_choice(&self) -> bool {
        matches!(self, Self::CheckInputs(_) | Self::KeepInputs(_) | Self::MergeEqualValues(_))
    }
}

/// Who computes the witnesses with which a circuit's inputs are checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CheckInputs {
    #[default]
    Auto,
    Coordinator,
    Worker,
}

impl CheckInputs {
    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
        }
    }

    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Auto, Self::Coordinator, Self::Worker].into_iter().find(|kind| kind.as_str() == name)
    }
}

/// A file that the coordinators store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileRef {
    pub digest: Digest,
    pub bytes: u64,
}

impl UserCircuit {
    /// The size of the largest `details`. All coordinators keep them in memory.
    pub const DETAILS_BYTES_MAX: usize = 1 << 16;

    /// All files of the circuit, without its key.
    pub fn files(&self) -> impl Iterator<Item = FileRef> {
        [Some(self.constraints), self.generator, self.symbols].into_iter().flatten()
    }

    /// Stands for all files of the circuit, without its key.
    #[must_use]
    pub fn fingerprint(&self) -> Digest {
        let digest = |file: Option<FileRef>| file.map(|file| file.digest);
        Self::fingerprint_of(self.constraints.digest, digest(self.generator), digest(self.symbols))
    }

    /// The fingerprint of a circuit with these files.
    #[must_use]
    pub fn fingerprint_of(
        constraints: Digest,
        generator: Option<Digest>,
        symbols: Option<Digest>,
    ) -> Digest {
        // The digests are hashes already. The rotation keeps equal ones from cancelling out.
        let mut all = constraints;
        for (turn, Digest(mut file)) in
            [(1, generator), (2, symbols)].map(|(turn, file)| (turn, file.unwrap_or(Digest::ZERO)))
        {
            file.rotate_left(turn);
            all.0.iter_mut().zip(file).for_each(|(byte, of_file)| *byte ^= of_file);
        }
        all
    }
}

/// Which tasks of a user's circuit belong to one of its versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CircuitVersion {
    pub id: CircuitId,
    /// Its tasks have greater sequence numbers than this.
    pub after: u64,
    pub public_signals: u32,
    /// Whether the oldest workers cannot prove it. Only old logs set and read this.
    pub needs_newer_worker: bool,
    /// `None` for the current version, whose files and key have records of their own.
    pub former: Option<FormerVersion>,
}

/// A version of a circuit that was replaced or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerVersion {
    pub circuit: UserCircuit,
    pub key: Option<Circuit>,
    /// No task of this version has a greater sequence number.
    pub until: u64,
    /// The coordinators keep the files and the key while this is set.
    pub has_open_tasks: bool,
}

impl FormerVersion {
    /// The digests of its files and its key.
    pub fn digests(&self) -> impl Iterator<Item = Digest> {
        let key = self.key.as_ref().map(|key| key.proving_key);
        self.circuit.files().map(|file| file.digest).chain(key)
    }
}

/// An entry in the history of a user's circuit: one version with one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub circuit: CircuitId,
    /// The order of the circuit's entries.
    pub number: u64,
    pub version: VersionName,
    /// The version that this one followed when it was added. After `replace-key`, it is its own.
    pub previous: Option<VersionName>,
    /// The verifying key that the circuit had before this entry.
    pub replaced_key: Option<Digest>,
    /// When it became the current one. `None` if that was under earlier rules.
    pub at: Option<UnixMillis>,
    pub state: RevisionState,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RevisionState {
    Current,
    Kept(Box<KeptVersion>),
    Gone(KeyLabel, Gone),
}

/// Why a circuit cannot go back to a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gone {
    /// `replace-key` has withdrawn its key, from this circuit or from another of its tenant.
    Withdrawn,
    /// The loss of one of its files was accepted.
    Lost,
    /// Its files have made room.
    Displaced,
}

/// All that a circuit needs to go back to a version. The coordinators keep its files and its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptVersion {
    pub circuit: UserCircuit,
    pub key: Circuit,
    /// What the check of the key has found, if one was recorded.
    pub report: Option<KeyReport>,
    /// Whether it had [`CircuitField::NeedsKnownInputs`].
    pub needs_known_inputs: bool,
    /// The points are not kept, but made again.
    pub preparation: Option<Preparation>,
}

/// Which key a circuit has, and how far it can be trusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyLabel {
    pub verifying_key: Digest,
    pub origin: Box<str>,
}

/// The most leases that a worker may hold.
pub const WORKER_CAPACITY_MAX: u32 = 1024;

impl Worker {
    pub(super) fn has_left(&self) -> bool {
        self.state == WorkerState::Left
    }

    /// Whether its process has ended, in order or not.
    pub(super) const fn is_gone(&self) -> bool {
        matches!(self.state, WorkerState::Lost | WorkerState::Left)
    }

    /// Whether the worker can prove tasks of this circuit.
    #[must_use]
    pub fn can_prove(&self, circuit: &CircuitId) -> bool {
        let capability = circuit.conventions().capability;
        self.circuits.iter().any(|known| known.as_str() == capability)
    }
}

/// Whether a worker accepts tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerState {
    Active,
    /// It finishes the tasks that it holds, and accepts no new ones.
    Draining,
    /// It is gone. Its leases have returned to the queue.
    Lost,
    /// It has stopped in order, or was lost long ago. No list shows it.
    Left,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    pub id: WorkerId,
    pub incarnation: Incarnation,
    /// A random number that the process drew. It distinguishes a repeated registration from another
    /// process with the same name.
    pub session: u64,
    /// How many leases it may hold at once.
    pub capacity: u32,
    pub circuits: Vec<CircuitId>,
    pub version: Box<str>,
    pub state: WorkerState,
    pub registered_at: UnixMillis,
    /// Only in the state `Lost`.
    pub lost_at: Option<UnixMillis>,
}

/// What a worker's process is restricted to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerRestriction {
    pub worker: WorkerId,
    pub restriction: Restriction,
    /// The first tenant that had each name since the process registered. A later one is another
    /// party, which must not inherit the worker.
    pub tenants: BTreeMap<TenantId, TenantName>,
    /// The leader reports only the memory of the largest shared worker.
    pub memory_bytes: u64,
}

/// The limits of an enabled archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivePolicy {
    /// With this many entries in the outbox, no further tasks are accepted. Every coordinator keeps
    /// the entries on disk and in memory until the archive has them.
    pub backlog_max: u64,
}

/// Something that the archive stores.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OutboxItem {
    Task(TaskId),
    Circuit(CircuitId),
    /// A worker in its current state.
    Worker(WorkerId),
    /// A task that the archive must delete.
    DeletedTask(TenantId, TaskId),
}

/// The progress of the archive: the record [`RecordKey::Archive`](super::RecordKey::Archive).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveState {
    /// `None` if there is no archive. Retention alone then decides what is deleted.
    pub(crate) policy: Option<ArchivePolicy>,
    /// The latest position that was assigned.
    pub(crate) last: u64,
    /// Everything up to this position is in the archive.
    pub(crate) archived: u64,
    /// Finished tasks that still have to be added to the outbox, because they ended before the
    /// archive was enabled.
    pub(crate) backfill: Option<Backfill>,
    /// The largest sequence number of a task that was deleted while there was an archive. A list
    /// that contains only newer tasks does not need the archive.
    pub(crate) newest_forgotten: u64,
}

/// Finished tasks are added to the outbox in batches. This stores which ones remain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backfill {
    /// Tasks up to this one are done.
    pub(super) after: Option<(UnixMillis, TaskId)>,
    /// Tasks that finished later were added when they finished.
    pub(super) until: UnixMillis,
}

impl Backfill {
    pub(super) fn covers(&self, finished: (UnixMillis, TaskId)) -> bool {
        self.after.is_none_or(|after| finished > after) && finished.0 <= self.until
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxEntry {
    /// Counts from 1.
    pub position: u64,
    pub item: OutboxItem,
}

/// The entries of the outbox by position. `places` is the inverse of `entries`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Outbox {
    pub(super) state: ArchiveState,
    pub(super) entries: BTreeMap<u64, OutboxItem>,
    pub(super) positions: BTreeMap<OutboxItem, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordKey {
    /// The only record of its kind: policy, clock and counters.
    Meta,
    Circuit(CircuitId),
    Worker(WorkerId),
    Task(TaskId),
    /// The progress of the archive. It does not exist before an archive is first enabled.
    Archive,
    /// The outbox entry at this position.
    Outbox(u64),
    /// The version of the rules. It does not exist while the version is 1.
    Rules,
    /// The gaps in the ledger's time. It does not exist while there are none.
    Gaps,
    /// A replaced key, by the digest of its verifying key and its tenant.
    FormerKey(Digest),
    UserCircuit(CircuitId),
    Tenant(TenantId),
    ApiKey(KeyId),
    /// Up to which change the history of a tenant's tasks is incomplete.
    Forgotten(TenantId),
    Webhook(TenantId, WebhookId),
    /// A message to a webhook.
    Delivery(DeliveryId),
    /// A version of a user's circuit, by [`CircuitVersion::after`].
    CircuitVersion(CircuitId, u64),
    Blob(BlobKey),
    DeletedTenant(TenantId),
    /// The ended logins of an API key.
    SignOuts(KeyId),
    CircuitFields(CircuitId),
    CircuitOfKey(KeyId),
    Usage(UsageKey),
    Unmeasured(TaskId),
    /// An entry of a circuit's history, by [`Revision::number`].
    Revision(CircuitId, u64),
    /// The name of a [`Self::CircuitVersion`].
    VersionName(CircuitId, u64),
    /// A [`Self::FormerKey`] that `replace-key` has withdrawn.
    WithdrawnKey(Digest),
    /// An entry of the audit record, by its number.
    Audit(u64),
    KnownMember(u64),
    WebhookFilter(TenantId, WebhookId),
    WorkerRestriction(WorkerId),
    TenantSettings(TenantId),
    LostFailure(TenantId, crate::Label),
}

/// See [`RecordKey::Meta`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    pub(crate) policy: Policy,
    /// The ledger's clock: the largest leader's clock seen since it was last set back.
    pub(crate) now: UnixMillis,
    /// The index of the last applied entry.
    pub(crate) applied: LogIndex,
    /// The sequence number of the latest submission.
    pub(crate) sequence: u64,
    pub(crate) counters: Counters,
}

/// Totals since the cluster was created. They are replicated, so that every coordinator shows the
/// same numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    pub tasks_submitted: u64,
    /// Submissions answered with an earlier task. Only version 1 of the rules does that.
    pub tasks_cached: u64,
    pub tasks_completed: u64,
    pub tasks_failed: u64,
    pub tasks_cancelled: u64,
    /// Finished tasks that retention deleted.
    pub tasks_forgotten: u64,
    pub leases_granted: u64,
    pub attempts_failed: u64,
    /// Leases that expired, or whose worker was lost or restarted.
    pub leases_lost: u64,
    /// Leases that ended without a failure: the worker returned them, or the circuit's key was
    /// replaced.
    pub leases_returned: u64,
}

/// Time that the ledger's clock skipped in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeGap {
    /// The ledger's clock before the step.
    pub(super) after: UnixMillis,
    pub(super) length_ms: u64,
}

/// `stored` has their encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    Meta(Meta),
    Circuit(Circuit),
    Worker(Worker),
    Task(Box<Task>),
    Archive(ArchiveState),
    Outbox(OutboxEntry),
    Rules(RulesVersion),
    Gaps(Vec<TimeGap>),
    /// A circuit as it was registered with a key that has been replaced.
    FormerKey(Circuit),
    UserCircuit(Box<UserCircuit>),
    Tenant(Tenant),
    ApiKey(ApiKey),
    /// The greatest change of the tenant's deleted tasks.
    Forgotten(TenantId, ChangeId),
    Webhook(Webhook),
    /// The tasks of which a webhook is told, unless these are all.
    WebhookFilter(TenantId, WebhookId, TaskFilter),
    Delivery(Delivery),
    CircuitVersion(Box<CircuitVersion>),
    Blob(BlobRecord),
    DeletedTenant(DeletedTenant),
    SignOuts(SignOuts),
    CircuitFields(CircuitId, Vec<CircuitField>),
    /// The only circuit that an API key can prove. This stays if the circuit is removed.
    CircuitOfKey(KeyId, CircuitId),
    Usage(UsageRow),
    Unmeasured(UnmeasuredAttempt),
    Revision(Revision),
    /// The name of a version of earlier rules is not stored, but follows from its record.
    VersionName(CircuitId, u64, VersionName),
    WithdrawnKey(Digest),
    Audit(Box<AuditEntry>),
    KnownMember(u64, KnownMember),
    WorkerRestriction(Box<WorkerRestriction>),
    TenantSettings(SettingsRecord),
    /// A failed or cancelled task with this label was deleted, and others with it remain.
    LostFailure(TenantId, crate::Label),
}

impl Record {
    #[must_use]
    pub fn key(&self) -> RecordKey {
        match self {
            Self::Meta(_) => RecordKey::Meta,
            Self::Circuit(circuit) => RecordKey::Circuit(circuit.id.clone()),
            Self::Worker(worker) => RecordKey::Worker(worker.id.clone()),
            Self::Task(task) => RecordKey::Task(task.id),
            Self::Archive(_) => RecordKey::Archive,
            Self::Outbox(entry) => RecordKey::Outbox(entry.position),
            Self::Rules(_) => RecordKey::Rules,
            Self::Gaps(_) => RecordKey::Gaps,
            Self::FormerKey(circuit) => RecordKey::FormerKey(circuit.former_key_id()),
            Self::UserCircuit(circuit) => RecordKey::UserCircuit(circuit.id.clone()),
            Self::Tenant(tenant) => RecordKey::Tenant(tenant.id),
            Self::ApiKey(key) => RecordKey::ApiKey(key.id),
            Self::Forgotten(tenant, _) => RecordKey::Forgotten(*tenant),
            Self::Webhook(webhook) => RecordKey::Webhook(webhook.tenant, webhook.id),
            Self::WebhookFilter(tenant, id, _) => RecordKey::WebhookFilter(*tenant, *id),
            Self::Delivery(delivery) => RecordKey::Delivery(delivery.id),
            Self::CircuitVersion(version) => {
                RecordKey::CircuitVersion(version.id.clone(), version.after)
            }
            Self::Blob(record) => RecordKey::Blob(record.key()),
            Self::DeletedTenant(tenant) => RecordKey::DeletedTenant(tenant.id),
            Self::SignOuts(ended) => RecordKey::SignOuts(ended.key),
            Self::CircuitFields(id, _) => RecordKey::CircuitFields(id.clone()),
            Self::CircuitOfKey(key, _) => RecordKey::CircuitOfKey(*key),
            Self::Revision(revision) => {
                RecordKey::Revision(revision.circuit.clone(), revision.number)
            }
            Self::VersionName(id, after, _) => RecordKey::VersionName(id.clone(), *after),
            Self::WithdrawnKey(position) => RecordKey::WithdrawnKey(*position),
            Self::Usage(row) => RecordKey::Usage(row.key.clone()),
            Self::Unmeasured(attempt) => RecordKey::Unmeasured(attempt.task),
            Self::Audit(entry) => RecordKey::Audit(entry.number),
            Self::KnownMember(number, _) => RecordKey::KnownMember(*number),
            Self::WorkerRestriction(own) => RecordKey::WorkerRestriction(own.worker.clone()),
            Self::TenantSettings(own) => RecordKey::TenantSettings(own.tenant),
            Self::LostFailure(tenant, label) => RecordKey::LostFailure(*tenant, label.clone()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenant {
    pub id: TenantId,
    pub name: TenantName,
    pub quota: Quota,
    pub created_at: UnixMillis,
}

/// An attempt of a deleted task whose worker has not reported its CPU time yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnmeasuredAttempt {
    pub task: TaskId,
    pub tenant: TenantId,
    pub circuit: CircuitId,
    pub attempt: Attempt,
    pub worker: WorkerId,
    pub ended_at: UnixMillis,
}

/// What is set for one tenant, besides its quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantSettings {
    /// Whether only workers that name the tenant get its work.
    pub has_dedicated_workers: bool,
    pub retention: Retention,
    /// How long the archive keeps its tasks of every status.
    pub archive_age_ms: Option<u64>,
}

/// What replaces the times of the [`Policy`] for one tenant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Retention {
    pub age_ms: Option<u64>,
    pub min_ms: Option<u64>,
}

/// It stays as long as the record of its tenant's deletion, because the archive keeps the tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsRecord {
    pub tenant: TenantId,
    /// When the tenant was created. Older rows of the archive with its number are not its own.
    pub created_at: UnixMillis,
    pub settings: TenantSettings,
}

/// What stays of a deleted tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTenant {
    pub id: TenantId,
    pub name: TenantName,
    pub deleted_at: UnixMillis,
    /// Its open tasks have smaller sequence numbers than this. `None` when it is cleared.
    pub open_before: Option<u64>,
}

impl DeletedTenant {
    /// Whether the ledger has nothing else of the tenant.
    #[must_use]
    pub const fn is_cleared(&self) -> bool {
        self.open_before.is_none()
    }
}

/// What a tenant may use. Without a number, only the limits of the cluster apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    pub open_tasks_max: Option<u64>,
    /// Tasks that workers hold.
    pub running_tasks_max: Option<u64>,
    /// Submissions in a minute. The leader counts them.
    pub submissions_per_minute_max: Option<u64>,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    pub stored_bytes_max: Option<u64>,
}

/// What an API key permits. Each role includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum KeyRole {
    /// To see tasks and circuits.
    Read,
    /// To submit and to cancel tasks.
    Prove,
    /// To change circuits and API keys. For the operators' tenant, also the cluster.
    Admin,
}

impl KeyRole {
    pub const ALL: [Self; 3] = [Self::Read, Self::Prove, Self::Admin];

    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Prove => "prove",
            Self::Admin => "admin",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    pub id: KeyId,
    pub tenant: TenantId,
    /// Text for display.
    pub name: Box<str>,
    pub role: KeyRole,
    /// The BLAKE3 hash of the whole key. The key itself is stored nowhere.
    pub digest: Digest,
    pub created_at: UnixMillis,
    pub expires_at: Option<UnixMillis>,
    pub is_revoked: bool,
    /// When the key was last used, to the hour.
    pub last_used_at: Option<UnixMillis>,
}

impl ApiKey {
    /// In characters.
    pub const NAME_LENGTH_MAX: usize = 100;

    #[must_use]
    pub fn is_valid(&self, now: UnixMillis) -> bool {
        !self.is_revoked && self.expires_at.is_none_or(|end| end > now)
    }
}

/// The ended logins of an API key, each named by the time at which it expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignOuts {
    pub key: KeyId,
    /// The latest [`Self::LOGINS_MAX`].
    pub logins: BTreeSet<UnixMillis>,
    /// Every login that expires at this time or earlier has ended, too.
    pub all_until: Option<UnixMillis>,
}

impl SignOuts {
    pub const LOGINS_MAX: usize = 64;
}

/// Limits and times of the ledger. `Command::SetPolicy` replaces them as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The number of attempts of a task whose submission does not specify it.
    pub max_attempts_default: u32,
    /// The wait after the first failed attempt. Each further attempt doubles it.
    pub retry_backoff_base_ms: u64,
    /// The longest wait between attempts.
    pub retry_backoff_max_ms: u64,
    /// The maximum number of open (pending or leased) tasks.
    pub open_tasks_max: u64,
    /// The maximum total size of the inputs of open tasks, without streamed ones.
    pub open_input_bytes_max: u64,
    /// A result (a task that completed, or failed for another reason than its deadline) is kept at
    /// least this long, however many there are.
    pub retention_min_ms: u64,
    /// Finished tasks are deleted after this time.
    pub retention_age_ms: u64,
    /// The number of finished tasks to keep. Above it, cancelled and overdue tasks are deleted
    /// first, then the oldest results that were kept for `retention_min_ms`. While no result may be
    /// deleted, no task is accepted. An unread proof may never be.
    pub retention_count: u64,
}

impl Policy {
    /// The most attempts that a submission may ask for. The task's record keeps the cause of every
    /// attempt in memory.
    pub const MAX_ATTEMPTS_LIMIT: u32 = 16;
    /// A task overtakes one of the next lower priority that was submitted up to this much earlier,
    /// and no more. So a task of low priority waits for later ones at most twice this time.
    pub const PRIORITY_HEAD_START_MS: u64 = 120_000;
    /// How many finished tasks one command may delete, and how many overdue tasks it may fail. The
    /// limit keeps commands short.
    pub const SWEEP_MAX: usize = 256;
    /// Cancelled and overdue tasks are kept in addition to the `retention_count` results, up to
    /// `retention_count / ABANDONED_SHARE` of them.
    pub const ABANDONED_SHARE: u64 = 16;
    /// The maximum number of registered workers. Lost workers are deleted to make room for new
    /// ones.
    pub const WORKERS_MAX: usize = 10_000;
    /// The maximum number of registered circuits. When a key is replaced, replaced keys count too.
    pub const CIRCUITS_MAX: usize = 10_000;
    /// The maximum number of circuits that users added.
    pub const USER_CIRCUITS_MAX: usize = 1_000;
    /// A deleted tenant counts until it is cleared.
    pub const TENANTS_MAX: usize = 1_000;
    /// The maximum number of API keys of a tenant. Keys that have ended are deleted to make room.
    pub const KEYS_PER_TENANT_MAX: usize = 100;
    /// How many tasks one command may submit.
    pub const BATCH_MAX: usize = 100;
    /// The most memory for the labels of all tasks, in bytes.
    pub const LABEL_BYTES_MAX: u64 = 256 << 20;
    /// The most memory for the public signals of all tasks that have more than 128, in bytes.
    pub const SIGNAL_BYTES_MAX: u64 = 512 << 20;
}

/// The policy before the first `Command::SetPolicy`. Old logs depend on it, so it cannot follow the
/// configuration's defaults.
impl Default for Policy {
    fn default() -> Self {
        Self {
            max_attempts_default: 5,
            retry_backoff_base_ms: 500,
            retry_backoff_max_ms: 60_000,
            open_tasks_max: 100_000,
            open_input_bytes_max: 1 << 30,
            retention_min_ms: 600_000,
            retention_age_ms: 7 * 24 * 3_600_000,
            retention_count: 100_000,
        }
    }
}
