//! Submits a failed task again, as a new task with the same input, options and labels.
//!
//! The cluster keeps the sealed input of a failed task until retention deletes the task. An input
//! in a blob is kept for a day. The input of a completed or cancelled task is
//! deleted at once.

use super::checked_request::CheckedRequest;
use super::large_inputs::INPUT_GONE;
use super::submit::{Receipt, fingerprint_of_files, traced};
use super::{GetTask, REQUEST_LIMIT, Statement, TaskError, TaskOptions, TasksHandle};
use crate::coordinator::circuits::{check_listed, needs_input_list};
use crate::coordinator::files::{BlobError, SpreadError};
use crate::coordinator::raft_node::Consistency;
use crate::runtime::QuotaOwner;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::{
    BodyKey, CallerId, CheckInputs, Checked, IdempotencyKey, Ledger, Task, TaskId, TaskStatus,
    TenantId,
};
use zkpnet_proof::{Bytes32, CircuitInput, UserInput};
use zkpnet_sealing::{InputDigest, InputFile};

/// Asks to submit a failed task again.
pub struct Retry {
    pub tenant: TenantId,
    pub task: TaskId,
    pub idempotency_key: Option<IdempotencyKey>,
    /// The sender of the request. The new task records this caller, and not that of the failed one.
    pub submitted_by: CallerId,
    /// Whether the sender may retry only its own tasks. A retry shows it the times of the inputs.
    pub only_own: bool,
}

impl TasksHandle {
    /// Submits a failed task again. The answer has the id of the new task.
    pub async fn retry(
        &self,
        request: Retry,
        request_span: TraceContext,
    ) -> Result<Receipt, TaskError> {
        let Retry { tenant, task: id, idempotency_key, submitted_by, only_own } = request;
        let get = GetTask { tenant, task: id, consistency: Consistency::Linearizable };
        let view = self.get(get).await?;
        let raft = &self.parts.raft;
        // A view lacks the outputs, which bind the new task too.
        let task = raft.with_ledger(|ledger| ledger.task(id).cloned()).unwrap_or(view.task);
        if only_own && task.submitted_by.as_ref() != Some(&submitted_by) {
            let reason = "only its submitter and admins may use its inputs";
            return Err(TaskError::NotRetryable(reason.to_owned()));
        }
        let checked = task.checked;
        let (is_known, choice) = raft.with_ledger(|ledger| {
            let earlier = idempotency_key.as_ref().and_then(|key| ledger.tasks_of_key(tenant, key));
            (earlier.is_some(), self.parts.requirements.check_inputs(ledger, &task.circuit))
        });
        let statement = if is_known && task.circuit.conventions().has_files {
            Statement::repeating(task.circuit.clone(), task.public_inputs.clone())
        } else {
            self.run(REQUEST_LIMIT, self.statement_of(&task)).await?
        };
        let signals = |ledger: &Ledger| Some(ledger.circuit(&task.circuit)?.public_inputs as usize);
        let lacks_outputs = checked == Some(Checked::Form)
            || raft.with_ledger(signals).is_some_and(|all| task.public_inputs.len() < all);
        if !is_known && lacks_outputs && choice == CheckInputs::Coordinator {
            let reason = "the leader must now check its outputs; submit it anew with its input";
            return Err(TaskError::NotRetryable(reason.to_owned()));
        }
        let deadline_ms = task.deadline.map(|at| at.0.saturating_sub(task.created_at.0));
        let options = TaskOptions {
            priority: task.priority,
            deadline_ms,
            max_attempts: Some(task.max_attempts),
            summary: task.summary,
            labels: task.labels,
            pinned_key: task.pinned_key,
            submitted_by: Some(submitted_by),
            ..TaskOptions::default()
        };
        let digest = Some(InputDigest::of_task(id));
        let new = CheckedRequest::new(statement, options, idempotency_key);
        let new_id = new.id;
        let new = CheckedRequest { checked, digest, ..new };
        let stored = traced(&[new_id], request_span, self.submit_all(tenant, vec![new])).await?;
        let receipt = Receipt::of(new_id, stored)?;
        if receipt.accepted.task == id {
            // The key is that of the failed task's own submission.
            return Err(TaskError::IdempotencyConflict);
        }
        Ok(receipt)
    }

    /// What a failed task had to prove.
    async fn statement_of(&self, task: &Task) -> Result<Statement, TaskError> {
        let refused = |reason: &str| TaskError::NotRetryable(reason.to_owned());
        match task.status() {
            TaskStatus::Failed => {}
            TaskStatus::Completed => return Err(refused("it is completed, and has a proof")),
            TaskStatus::Cancelled => {
                let reason = "the input of a cancelled task is deleted at once; submit it anew \
                              with its input";
                return Err(refused(reason));
            }
            TaskStatus::Pending | TaskStatus::Assigned | TaskStatus::InProgress => {
                return Err(refused("it has not ended"));
            }
        }
        if !task.keeps_inputs {
            return Err(refused("its inputs were not kept; submit it anew with its input"));
        }
        let gone = || refused(INPUT_GONE);
        let sealed = self.parts.raft.body(BodyKey::Input(task.id)).await;
        let sealed = sealed.map_err(|error| TaskError::Unavailable(error.to_string()))?;
        let input = self.parts.data_key.open_input(task.id, &sealed.ok_or_else(gone)?);
        let root = task.public_inputs.first().map(|root| Bytes32::new(root.0));
        match &input.map_err(|error| refused(&error.to_string()))? {
            CircuitInput::MerklePoseidon(witness) => Ok(Statement::MerklePath {
                leaf: witness.leaf,
                leaf_index: witness.index,
                path: witness.path.clone(),
                root: root.ok_or_else(gone)?,
            }),
            CircuitInput::User(input) => self.user_statement_of(task, input).await,
        }
    }

    async fn user_statement_of(
        &self,
        task: &Task,
        input: &UserInput,
    ) -> Result<Statement, TaskError> {
        let circuit = task.circuit.clone();
        let current = self.parts.raft.with_ledger(|ledger| ledger.user_circuit(&circuit).cloned());
        let Some(current) =
            current.filter(|version| version.fingerprint() == fingerprint_of_files(input))
        else {
            let reason = "its circuit was removed or replaced; submit it anew with its input";
            return Err(TaskError::NotRetryable(reason.to_owned()));
        };
        let mut input = input.clone();
        // Earlier rules tie a blob to one task, so the new task needs a blob of its own. And
        // only the content of an input shows that it needs a witness program.
        if (!self.parts.raft.with_ledger(Ledger::knows_all_blobs) || task.program.is_some())
            && let Some(file) = InputFile::referred_to(&input.inputs)
        {
            let read =
                self.parts.input_files.read_input(file).await.map_err(|error| match error {
                    BlobError::Job(_) | BlobError::Spread(SpreadError::Job(_)) => error.into(),
                    _ => TaskError::NotRetryable(format!(
                        "its input cannot be read any more: {error}"
                    )),
                })?;
            input.inputs = read.to_vec();
        }
        if task.program.is_some() {
            let pool = self.parts.tree_builder.acting_for(QuotaOwner::Tenant(task.tenant));
            if self.parts.raft.with_ledger(|ledger| needs_input_list(ledger, &circuit)) {
                let reason = "its circuit takes no JSON until its inputs are listed (--inputs)";
                return Err(TaskError::NotRetryable(reason.to_owned()));
            }
            let public = task.public_inputs.clone();
            let check = move || check_listed(&current, &input.inputs, &public).map(|()| input);
            let checked = pool.run(check).await;
            let checked = checked.map_err(|error| TaskError::Unavailable(error.to_string()))?;
            input = checked.map_err(TaskError::NotRetryable)?;
        }
        Ok(Statement::User { circuit, input, public_inputs: task.public_inputs.clone() })
    }
}
