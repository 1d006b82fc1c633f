//! What the ledger records about blobs: keys, the files of circuits, and large inputs. A blob is a
//! file that the coordinators keep outside of the log, under its digest.
//!
//! The records of circuits name their own files and keys. The records here cover the rest.

use super::digest::Digest;
use super::ids::{CircuitId, TaskId, TenantId, Term, UnixMillis, WorkerId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BlobId {
    pub digest: Digest,
    pub kind: BlobKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BlobKind {
    /// The digest is the SHA-256 hash of the content.
    File,
    /// A key in bellman's format. The digest is the BLAKE3 hash of the content.
    BellmanKey,
}

impl BlobId {
    #[must_use]
    pub const fn file(digest: Digest) -> Self {
        Self { digest, kind: BlobKind::File }
    }

    #[must_use]
    pub const fn bellman_key(digest: Digest) -> Self {
        Self { digest, kind: BlobKind::BellmanKey }
    }

    /// The proving key of a circuit.
    #[must_use]
    pub fn key_of(circuit: &CircuitId, digest: Digest) -> Self {
        Self { digest, kind: circuit.conventions().key_format }
    }
}

/// Why a blob is kept that no circuit and no open task uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Purpose {
    /// A tenant is sending it.
    Upload,
    /// A tenant has sent all of it, and so may use it in a circuit.
    Uploaded,
    /// The leader made it for a circuit.
    Made,
    /// It is the input of a task that is about to be submitted.
    Input,
    /// It is the input of a failed task, which may be submitted again.
    FailedInput,
    /// It was on the leader's disk when the ledger began to record blobs.
    Found,
    /// A circuit has taken the upload over. If that circuit is removed, the tenant can add it again
    /// without sending the file again. It does not count against the quota, but yields to it.
    Used,
}

impl Purpose {
    pub(super) const ALL: [Self; 7] = [
        Self::Upload,
        Self::Uploaded,
        Self::Made,
        Self::Input,
        Self::FailedInput,
        Self::Found,
        Self::Used,
    ];

    /// How long the blob is kept.
    pub(super) const fn kept_ms(self) -> u64 {
        match self {
            Self::Input => 3_600_000,
            _ => 24 * 3_600_000,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StagedKey {
    pub purpose: Purpose,
    pub tenant: TenantId,
    pub digest: Digest,
}

/// A blob to keep for a limited time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staging {
    pub key: StagedKey,
    pub bytes: u64,
    /// Whether it is an input that was encrypted in chunks. Such an input may be larger than a
    /// request.
    pub is_streamed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedBlob {
    pub blob: Staging,
    pub at: UnixMillis,
    /// The term in which it was staged.
    pub term: Term,
}

/// The input of an open task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskInput {
    pub task: TaskId,
    pub circuit: CircuitId,
    /// Its purpose is [`Purpose::Input`].
    pub blob: Staging,
}

/// A blob whose loss an operator has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostBlob {
    pub id: BlobId,
    pub at: UnixMillis,
    pub circuit: CircuitId,
    /// The task whose input it was. `None` for a file or key of the circuit.
    pub task: Option<TaskId>,
}

/// One attempt to prepare a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreparationJob {
    pub circuit: CircuitId,
    /// The original proving key.
    pub key: Digest,
    /// The key stands in for a missing `.r1cs`.
    pub constraints: Digest,
    /// Counts from 1.
    pub attempt: u32,
}

impl PreparationJob {
    #[must_use]
    pub fn r1cs(&self) -> Option<Digest> {
        Some(self.constraints).filter(|digest| *digest != self.key)
    }
}

/// A user has asked for the preparation of a circuit's current key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preparation {
    /// The latest attempt. Its number is 0 before the first one.
    pub job: PreparationJob,
    /// The size of the points. It counts against the tenant's quota from the request on.
    pub bytes: u64,
    /// The memory that a worker needs to compute them.
    pub memory_bytes: u64,
    pub state: PreparationState,
    /// Why the latest failed attempt failed.
    pub failure: Option<Box<str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PreparationState {
    Waiting,
    /// This process computes or sends the points, or the leader checks them.
    Running {
        worker: WorkerId,
        session: u64,
    },
    /// A leader has checked the points with this digest.
    Ready(Digest),
    Failed,
}

impl Preparation {
    /// The worker and the session of the running attempt.
    #[must_use]
    pub const fn holder(&self) -> Option<(&WorkerId, u64)> {
        match &self.state {
            PreparationState::Running { worker, session } => Some((worker, *session)),
            _ => None,
        }
    }

    #[must_use]
    pub const fn points(&self) -> Option<Digest> {
        match self.state {
            PreparationState::Ready(points) => Some(points),
            _ => None,
        }
    }

    #[must_use]
    pub fn next_job(&self) -> PreparationJob {
        PreparationJob { attempt: self.job.attempt.saturating_add(1), ..self.job.clone() }
    }
}

/// What the check of a key has found, besides its origin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyReport {
    /// Whether the file has prepared points. They have passed the check.
    pub is_prepared: bool,
    /// Why the key did not get a better origin.
    pub remark: Option<Box<str>>,
}

/// A leader has checked a circuit's current key, as `docs/decisions/0040` demands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCheck {
    pub circuit: CircuitId,
    pub key: Digest,
    pub constraints: Digest,
    pub origin: Box<str>,
    pub report: KeyReport,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobRecord {
    Staged(StagedBlob),
    Input(TaskInput),
    /// The size of the proving key of a user's circuit, for which its record has no place.
    KeyBytes(Digest, u64),
    Lost(LostBlob),
    /// The ledger names every blob that is needed. Until then, no blob counts as released.
    Complete,
    Preparation(Box<Preparation>),
    KeyCheck(Box<KeyCheck>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BlobKey {
    Staged(StagedKey),
    Input(TaskId),
    KeyBytes(Digest),
    Lost(Digest),
    Complete,
    Preparation(CircuitId),
    KeyCheck(CircuitId),
}

impl BlobRecord {
    #[must_use]
    pub fn key(&self) -> BlobKey {
        match self {
            Self::Staged(staged) => BlobKey::Staged(staged.blob.key),
            Self::Input(input) => BlobKey::Input(input.task),
            Self::KeyBytes(digest, _) => BlobKey::KeyBytes(*digest),
            Self::Lost(lost) => BlobKey::Lost(lost.id.digest),
            Self::Complete => BlobKey::Complete,
            Self::Preparation(preparation) => BlobKey::Preparation(preparation.job.circuit.clone()),
            Self::KeyCheck(preparation) => BlobKey::KeyCheck(preparation.circuit.clone()),
        }
    }
}
