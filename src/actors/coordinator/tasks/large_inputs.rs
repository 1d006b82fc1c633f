//! Inputs that are too large for the log. A long entry would delay the heartbeats behind it, so
//! such an input is encrypted with a key of its own and stored as a blob. The task's sealed input
//! has that key.

use super::capacity::{Capacity, groups};
use super::{AcceptedBatch, REQUEST_LIMIT, TaskError, TasksHandle, propose_error, rejection_error};
use crate::coordinator::files::{BlobError, KeyedGuard, SpreadError, StagedInput};
use crate::runtime::QuotaOwner;
use zeroize::Zeroizing;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{CircuitId, IdempotencyKey, NewTask, TaskId, TenantId};
use zkpnet_sealing::InputFile;
use zkpnet_store::{FileError, Store};

/// Longer inputs are stored as blobs.
const LOG_INPUT_BYTES_MAX: usize = 64 << 10;
/// The same for all inputs of a batch together. Sealing can double their size, and the batch must
/// fit into one log entry.
const LOG_BATCH_BYTES_MAX: usize = 512 << 10;

pub(super) const INPUT_GONE: &str = "its input is deleted; submit it anew with its input";

/// The longest input that is stored in the log, if this many tasks share a command.
pub(super) fn log_input_bytes_max(tasks: usize) -> usize {
    LOG_INPUT_BYTES_MAX.min(LOG_BATCH_BYTES_MAX / tasks.max(1))
}

/// The blobs of a request, until the ledger has decided on it.
#[derive(Default)]
pub(super) struct Staged {
    pub(super) inputs: Vec<(TaskId, StagedInput)>,
    /// A retry with the same idempotency key waits for this.
    _guard: Option<KeyedGuard>,
}

/// What a request with large inputs does next.
pub(super) enum Next {
    /// An earlier request with the same idempotency key has created these tasks.
    Repeat(AcceptedBatch),
    Store(Staged),
}

impl TasksHandle {
    /// Finds out whether a request is a retry, before its inputs are stored. If the first request
    /// is still running, this waits for its end. The submissions need no inputs.
    pub(super) async fn before_storing(&self, all: &[NewTask]) -> Result<Next, TaskError> {
        self.require_leader()?;
        let key = |new: &NewTask| -> Option<(TenantId, IdempotencyKey)> {
            Some((new.tenant, new.idempotency_key.clone()?))
        };
        let Some(key) = all.first().and_then(key).filter(|_| groups(all).count() == 1) else {
            return Ok(Next::Store(Staged::default()));
        };
        let guard = tokio::time::timeout(REQUEST_LIMIT, self.storing.lock(key)).await;
        let busy =
            |_| TaskError::Overloaded("a request with this idempotency key is running".into());
        let guard = guard.map_err(busy)?;
        let known =
            self.parts.raft.with_ledger(|ledger| Some((ledger.repetition(all)?, ledger.applied())));
        match known {
            Some((tasks, commit_index)) => {
                let tasks = tasks.map_err(rejection_error)?;
                Ok(Next::Repeat(AcceptedBatch { tasks, commit_index }))
            }
            None => Ok(Next::Store(Staged { inputs: Vec::new(), _guard: Some(guard) })),
        }
    }

    /// Refuses an input of this size that the ledger or the disks would refuse later.
    pub(super) fn check_large_input(
        &self,
        tenant: TenantId,
        circuit: &CircuitId,
        bytes: u64,
        is_streamed: bool,
    ) -> Result<(), TaskError> {
        let raft = &self.parts.raft;
        let low = raft.voters_with_low_disks();
        if !low.is_empty() {
            table::STORAGE_REFUSALS.counter(&[]).increment(1);
            return Err(TaskError::StorageLow(low.join(", ")));
        }
        self.require_usable_key(circuit)?;
        raft.with_ledger(|ledger| ledger.check_not_lost(circuit)).map_err(rejection_error)?;
        let checked = self.parts.input_files.check_input(tenant, bytes, is_streamed);
        checked.map_err(|rejection| Capacity { tasks: 1, input_bytes: bytes }.error(rejection))
    }

    /// Stores an input on a majority of the coordinators, and replaces it by a reference. An input
    /// that is a reference already is that of a failed task, whose blob serves again.
    pub(super) async fn replace_by_reference(
        &self,
        new: &NewTask,
        input: &mut Vec<u8>,
    ) -> Result<StagedInput, TaskError> {
        let blobs = &self.parts.input_files;
        let tenant = new.tenant;
        let task = new.id;
        if let Some(file) = InputFile::referred_to(input) {
            let staged = blobs.stage_again(tenant, *file.digest()).await;
            return match staged {
                Ok(Some(staged)) => Ok(staged),
                Ok(None) => Err(TaskError::NotRetryable(INPUT_GONE.to_owned())),
                Err(BlobError::Spread(error @ SpreadError::Nowhere { .. })) => {
                    Err(TaskError::NotRetryable(format!("its input cannot be read: {error}")))
                }
                Err(error) => Err(error.into()),
            };
        }
        self.check_large_input(tenant, &new.circuit, input.len() as u64, false)?;
        let mut plain = Zeroizing::new(std::mem::take(input));
        let write = move |store: &Store| {
            let sealed = InputFile::seal(task, &plain);
            // `zeroize` wipes spare capacity at once, but elements one by one.
            plain.clear();
            let (key, content) = sealed.map_err(|error| TaskError::Internal(error.to_string()))?;
            let mut draft = store.begin(content.len() as u64).map_err(BlobError::from)?;
            draft.append(&content).map_err(BlobError::from)?;
            Ok::<_, TaskError>((key, draft))
        };
        let peers = blobs.peers().acting_for(QuotaOwner::Tenant(tenant));
        let (key, draft) = peers.with_store(write).await.map_err(BlobError::from)??;
        let staged = blobs.store_input(tenant, draft, false).await?;
        *input = InputFile::new(staged.digest(), key).reference();
        Ok(staged)
    }
}

impl From<BlobError> for TaskError {
    /// No task was proposed yet, so the outcome is never unknown.
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::Rejected(rejection) => rejection_error(rejection),
            BlobError::Propose(error) => match propose_error(error, None) {
                Self::OutcomeUnknown { reason, .. } => {
                    Self::Unavailable(format!("the input was not stored: {reason}"))
                }
                other => other,
            },
            BlobError::File(error @ FileError::NoSpace { .. }) => {
                table::STORAGE_REFUSALS.counter(&[]).increment(1);
                Self::LimitReached(format!("the input does not fit on the leader's disk: {error}"))
            }
            BlobError::Job(error) | BlobError::Spread(SpreadError::Job(error)) => {
                Self::Overloaded(error.to_string())
            }
            _ => Self::Unavailable(error.to_string()),
        }
    }
}
