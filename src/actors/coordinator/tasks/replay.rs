//! Compares the inputs of a replay with those of the request that has used its idempotency key
//! (`docs/decisions/0019`). The ledger compares all that is public.

use super::checked_request::CheckedRequest;
use super::refusals::{BatchError, Stored};
use super::{AcceptedBatch, TaskError, TasksHandle, propose_error, rejection_error};
use zkpnet_ledger::{
    Command, IdempotencyKey, MISMATCHES_MAX, RETRY_KEY_PREFIX, Rejection, Task, TaskId, TenantId,
};
use zkpnet_sealing::InputDigest;

/// What an idempotency key stands for in one request.
#[derive(Clone)]
pub(super) struct KeyedInputs {
    /// The id that the key's first task gets if it is new.
    task: TaskId,
    /// The place of that task in its request.
    pub(super) position: usize,
    /// The earlier task that was found to have the same inputs.
    confirmed: Option<TaskId>,
    pub(super) digest: InputDigest,
    key: IdempotencyKey,
    /// Whether the request can only be a replay. Its inputs must then leave no tag in the log.
    pub(super) is_replay: bool,
}

impl KeyedInputs {
    pub(super) fn new(task: TaskId, key: &IdempotencyKey, inputs: &[InputDigest]) -> Self {
        let digest = InputDigest::under_key(key, inputs.iter());
        Self { task, position: 0, confirmed: None, digest, key: key.clone(), is_replay: false }
    }

    /// One for each idempotency key, which also covers the following requests that have none.
    pub(super) fn of_all(all: &[CheckedRequest]) -> Vec<Self> {
        let mut next_position = 0;
        let of_group = |group: &[CheckedRequest]| {
            let position = next_position;
            next_position += group.len();
            let first = group.first()?;
            let key = first.key.as_ref()?;
            let inputs: Vec<_> = group.iter().map(CheckedRequest::input_digest).collect();
            let is_replay = group.iter().any(|new| new.statement.is_repeating());
            Some(Self { position, is_replay, ..Self::new(first.id, key, &inputs) })
        };
        all.chunk_by(|_, next| next.key.is_none()).filter_map(of_group).collect()
    }
}

/// Whether our gateway or a client has made up the key, as far as its form tells.
fn is_generated(key: &IdempotencyKey) -> bool {
    key.as_str().strip_prefix(RETRY_KEY_PREFIX).is_some_and(|id| uuid::Uuid::try_parse(id).is_ok())
}

impl TasksHandle {
    /// Fails if the key is in use for other inputs.
    pub(super) async fn check_key(
        &self,
        tenant: TenantId,
        inputs: &mut KeyedInputs,
    ) -> Result<(), TaskError> {
        let earlier =
            self.parts.raft.with_ledger(|ledger| ledger.tasks_of_key(tenant, &inputs.key));
        if let Some(earlier) = earlier.and_then(|tasks| tasks.first().copied()) {
            self.require_leader()?;
            self.confirm_inputs(tenant, inputs, earlier).await?;
            inputs.confirmed = Some(earlier);
            inputs.is_replay = true;
        }
        Ok(())
    }

    /// Fails unless the tasks that the ledger has named for the keys have these inputs. Another
    /// request may have taken a key since [`Self::check_key`].
    pub(super) async fn confirm_all(
        &self,
        tenant: TenantId,
        keyed: &[KeyedInputs],
        stored: &Stored<AcceptedBatch>,
    ) -> Result<(), BatchError> {
        let Ok(AcceptedBatch { tasks, .. }) = stored else { return Ok(()) };
        for inputs in keyed {
            let Some(&response) = tasks.get(inputs.position) else { continue };
            self.confirm_inputs(tenant, inputs, response)
                .await
                .map_err(BatchError::at(inputs.position))?;
        }
        Ok(())
    }

    async fn confirm_inputs(
        &self,
        tenant: TenantId,
        inputs: &KeyedInputs,
        response: TaskId,
    ) -> Result<(), TaskError> {
        if response == inputs.task || inputs.confirmed == Some(response) {
            return Ok(());
        }
        let raft = &self.parts.raft;
        let of_task = |task: &Task| (task.input_tag.clone(), task.mismatches);
        let (tag, mismatches) =
            raft.with_ledger(|ledger| ledger.task(response).map(of_task)).unwrap_or_default();
        if mismatches >= MISMATCHES_MAX {
            return Err(TaskError::IdempotencyConflict);
        }
        let verdict = tag.and_then(|tag| self.parts.data_key.matches(&tag, tenant, &inputs.digest));
        let Some(has_same_inputs) = verdict else {
            // Such a key is sent again only with the very same request.
            return if is_generated(&inputs.key) {
                Ok(())
            } else {
                Err(TaskError::NotComparable(response))
            };
        };
        // A match takes the same path as a mismatch. Otherwise a guess that the ledger has not
        // counted could be told right or wrong by its error or its duration.
        let decided = raft.propose(Command::Replay { task: response, has_same_inputs });
        match decided.await.map_err(|error| propose_error(error, None))?.reply {
            Ok(_) => Ok(()),
            Err(Rejection::UnknownTask(_)) => {
                Err(TaskError::Unavailable("the earlier task was just deleted".to_owned()))
            }
            Err(rejection) => Err(rejection_error(rejection)),
        }
    }
}
