//! The ledger: the replicated state machine. It alone decides what happens to a task.
//!
//! The ledger is pure: it reads no clock, uses no randomness and does no I/O. The leader puts times
//! and ids into the `Command`s.
//!
//! `Ledger::apply` is total and deterministic, so all replicas that apply the same log have the
//! same state. A rejected command returns a `Rejection` as a value. The `Outcome` lists what must
//! be written to disk: the small records that changed, and the bodies (sealed inputs and proofs) to
//! write or delete.
//!
//! The ledger has one `Task` and one `Command`. `stored` has their bytes and all older layouts, and
//! `rules` names the decisions that old logs keep.
//!
//! Safety does not depend on which node believes that it is the leader. The ledger checks the term,
//! lease and attempt of a command when it applies it, and rejects outdated ones.

mod activity;
mod admission;
mod ageing;
mod apply;
mod archive;
mod audit;
mod audit_record;
mod blame;
mod blob_records;
mod blob_table;
mod caller;
mod candidates;
mod capacity;
mod circuit_fields;
mod circuits;
mod claims;
mod command;
mod conventions;
mod deadlines;
mod deleted;
mod deliveries;
mod digest;
mod eta;
mod fair_queue;
mod filter;
mod first_rules;
mod gpus;
mod history;
mod ids;
mod index;
mod invariants;
mod jobs;
mod kept_versions;
mod key_checks;
mod labels;
mod loss;
mod lost_failures;
mod metering;
mod needed;
mod not_kept;
mod outcome;
mod pace;
mod pacing;
mod pins;
mod placement;
mod preparations;
mod programs;
mod query;
mod record;
mod replays;
mod resource_usage;
mod restore;
mod restricted;
mod restriction;
mod retry;
mod revisions;
mod rollback;
mod rules;
mod shares;
mod shutdowns;
mod sign_outs;
mod signals;
mod staging;
mod state;
pub mod stored;
mod submit;
mod task;
mod tenant_deletion;
mod tenant_settings;
mod tenants;
mod time;
mod turns;
mod unread;
mod usage;
mod usage_table;
mod used_blob;
mod version_name;
mod versions;
mod webhooks;
mod work;
mod workers;

pub use activity::Queue;
pub use admission::{Arrival, TooLate};
pub use archive::{ArchiveStatus, OutboxContent};
pub use audit::AuditFilter;
pub use audit_record::{
    AuditAction, AuditEntry, AuditValue, AuditedObject, Author, FieldChange, KnownMember,
    ObjectKind,
};
pub use blame::{Evidence, FailureAction, FaultSource, SelfTest};
pub use blob_records::{
    BlobId, BlobKey, BlobKind, BlobRecord, KeyCheck, KeyReport, LostBlob, Preparation,
    PreparationJob, PreparationState, Purpose, StagedBlob, StagedKey, Staging, TaskInput,
};
pub use caller::CallerId;
pub use candidates::{CircuitPause, FleetMember};
pub use capacity::InputBytes;
pub use claims::Recall;
pub use command::{
    AttemptReport, BlobCommand, CheckedKey, Command, KeyChange, NewTask, PreparationCommand,
    ProvenResult, PutCircuit, Reported, Rollback, TaskOptions,
};
pub use command::{RestrictedWorker, SettingsChange};
pub use conventions::Conventions;
pub use digest::{Digest, DigestError};
pub use eta::Forecast;
pub use filter::TaskFilter;
pub use history::ChangeId;
pub use ids::{
    Attempt, CircuitId, IdError, IdempotencyKey, Incarnation, KeyId, LogIndex, LogPosition,
    RETRY_KEY_PREFIX, TaskId, TenantId, TenantName, Term, UnixMillis, WebhookId, WorkerId,
};
pub use index::Usage;
pub use invariants::InvariantViolation;
pub use jobs::{JobStep, JobTask};
pub use labels::{Label, Labels};
pub use needed::{Need, NeededBlob};
pub use outcome::{BodyKey, BodyOp, Event, LimitedResource, Outcome, Rejection, Reply};
pub use pace::Pace;
pub use placement::{Placement, Plan};
pub use programs::WitnessProgram;
pub use query::{TaskPage, WaitingFor};
pub use record::{
    ApiKey, ArchivePolicy, ArchiveState, CheckInputs, Circuit, CircuitField, CircuitVersion,
    Counters, DeletedTenant, FileRef, FormerVersion, KeyRole, Meta, OutboxEntry, OutboxItem,
    Policy, Quota, Record, RecordKey, SignOuts, Tenant, TimeGap, UnmeasuredAttempt, UserCircuit,
    WORKER_CAPACITY_MAX, Worker, WorkerState,
};
pub use record::{Gone, KeptVersion, KeyLabel, Revision, RevisionState};
pub use record::{Retention, SettingsRecord, TenantSettings, WorkerRestriction};
pub use replays::MISMATCHES_MAX;
pub use restore::RestoreError;
pub use restriction::{CircuitPattern, Restriction};
pub use rules::RulesVersion;
pub use state::Ledger;
pub use submit::{PUBLIC_SIGNALS_CEILING, USERS_PUBLIC_INPUTS_MAX};
pub use task::{
    AttemptEnd, AttemptRecord, Checked, FailureCause, FailureKind, FailureReason, InputTag, Lease,
    Priority, ResourceUsage, StepTimes, Task, TaskState, TaskStatus, Timings,
};
pub use usage::USAGE_DAYS_MAX;
pub use usage_table::{Day, UsageKey, UsageRow, UsageTotals};
pub use used_blob::UsedBlob;
pub use version_name::{VersionName, VersionNameError};
pub use versions::Needs;
pub use webhooks::{
    Delivery, DeliveryId, MessageId, SendReport, SendResult, SigningSecret, TaskEnd, Webhook,
    WebhookCommand,
};
pub use work::{Work, WorkByPool};
