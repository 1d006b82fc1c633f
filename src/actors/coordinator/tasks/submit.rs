//! The path of every submission, from checked requests to the ledger's decision. A single task is a
//! batch of one.
//!
//! 1. A request whose idempotency key is in use is compared with the earlier one (`replay`).
//! 2. Trees are reduced (`reducer`), large inputs are stored (`large_inputs`), and all are sealed.
//! 3. The tasks are proposed in one command (`proposal`).
//!
//! A client that disconnects leaves either all of its tasks or none.

use super::capacity::groups;
use super::checked_request::CheckedRequest;
use super::large_inputs::{Next, Staged, log_input_bytes_max};
use super::reducer::{MerkleSubmission, Reduced};
use super::refusals::{BatchError, Stored, internal};
use super::replay::KeyedInputs;
use super::{Accepted, AcceptedBatch, Statement, Submit, TaskError, TasksHandle};
use crate::coordinator::worker_registry::Witnesses;
use crate::runtime::{QuotaOwner, Share};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use zeroize::Zeroizing;
use zkpnet_base::telemetry::trace::{self, Span, SpanKind, TraceContext};
use zkpnet_ledger::{Digest, IdempotencyKey, NewTask, TaskId, TenantId, UserCircuit};
use zkpnet_proof::circom::is_witness;
use zkpnet_proof::{CircuitInput, UserInput};
use zkpnet_sealing::InputFile;

/// How many large inputs of one batch are stored at once.
const STORED_AT_ONCE: usize = 4;

/// The answer to a submission.
#[derive(Clone, Copy, Debug)]
pub struct Receipt {
    pub accepted: Accepted,
    /// Whether an earlier request has created the task.
    pub is_replay: bool,
}

impl Receipt {
    /// `id` is the one that the task has if it is new.
    pub(super) fn of(id: TaskId, stored: Stored<AcceptedBatch>) -> Result<Self, TaskError> {
        let AcceptedBatch { tasks, commit_index } = stored?;
        let task = *tasks.first().ok_or_else(|| internal("the ledger returned no task id"))?;
        Ok(Self { accepted: Accepted { task, commit_index }, is_replay: task != id })
    }

    /// A client does not learn that a gateway has repeated its request.
    #[must_use]
    pub fn for_key(self, key: Option<&IdempotencyKey>) -> Self {
        Self {
            is_replay: self.is_replay && key.is_some_and(|key| !key.is_for_repetition()),
            ..self
        }
    }
}

impl TasksHandle {
    pub(super) fn submission_slot(&self, quota_owner: QuotaOwner) -> Result<Share, TaskError> {
        let busy = |_| TaskError::Overloaded("too many submissions are in progress".into());
        self.submissions.take(quota_owner).map_err(busy)
    }

    /// Where the witnesses of checked inputs wait for their workers.
    pub(crate) fn witnesses(&self) -> &Witnesses {
        self.parts.scheduler.witnesses()
    }

    /// Submits a task whose inputs need no check. The answer comes when the task is durable.
    pub async fn submit(&self, request: Submit) -> Result<Accepted, TaskError> {
        let Submit { tenant, statement, options, idempotency_key } = request;
        let request = CheckedRequest::new(statement, options, idempotency_key);
        let id = request.id;
        Ok(Receipt::of(id, self.submit_all(tenant, vec![request]).await?)?.accepted)
    }

    /// Accepts all tasks, or none.
    pub(crate) async fn submit_all(
        &self,
        tenant: TenantId,
        requests: Vec<CheckedRequest>,
    ) -> Result<Stored<AcceptedBatch>, BatchError> {
        let _slot = self.submission_slot(QuotaOwner::Tenant(tenant))?;
        let mut keyed = KeyedInputs::of_all(&requests);
        for inputs in &mut keyed {
            let at = BatchError::at(inputs.position);
            self.check_key(tenant, inputs).await.map_err(at)?;
        }
        let (mut all, inputs) = self.new_tasks(tenant, requests).await?;
        self.find_conflict(&all)?;
        let stored = match self.seal_user_inputs(&mut all, inputs).await? {
            Next::Repeat(accepted) => Ok(accepted),
            Next::Store(staged) => self.propose(all, &keyed, staged).await?,
        };
        self.confirm_all(tenant, &keyed, &stored).await?;
        Ok(stored)
    }

    /// The tasks in the order of the requests. Also returns the inputs of users' circuits, which
    /// are not sealed yet, each with its task's place.
    async fn new_tasks(
        &self,
        tenant: TenantId,
        requests: Vec<CheckedRequest>,
    ) -> Result<(Vec<NewTask>, Vec<(usize, UserInput)>), BatchError> {
        let mut trees = Vec::new();
        let mut inputs = Vec::new();
        let mut parts = Vec::new();
        let now = self.parts.raft.now();
        for (position, request) in requests.into_iter().enumerate() {
            let CheckedRequest { id, statement, options, key, checked, .. } = request;
            let of_user = match statement {
                Statement::User { circuit, input, public_inputs } => {
                    let new = NewTask { public_inputs, ..NewTask::new(id, tenant, circuit, now) };
                    let new = for_input(new, &input);
                    inputs.push((position, input));
                    Some(new)
                }
                statement => {
                    trees.push(MerkleSubmission { task: id, statement, options: options.clone() });
                    None
                }
            };
            parts.push((id, of_user, options, key, checked));
        }
        let reduced =
            if trees.is_empty() { Vec::new() } else { self.reduce(tenant, trees).await? };
        let mut reduced = reduced.into_iter();
        let mut all = Vec::with_capacity(parts.len());
        for (id, of_user, options, idempotency_key, checked) in parts {
            let new = match of_user {
                Some(new) => new,
                None => {
                    let next = reduced.next().ok_or_else(|| internal("a tree was not reduced"))?;
                    let Reduced { circuit, root, sealed_input } =
                        next.map_err(BatchError::at(all.len()))?;
                    let new = NewTask::new(id, tenant, circuit, now);
                    NewTask { public_inputs: vec![root], sealed_input, ..new }
                }
            };
            all.push(NewTask { options, idempotency_key, checked, ..new });
        }
        Ok((all, inputs))
    }

    /// The ledger would find a conflict too, but would not say which key has it.
    fn find_conflict(&self, all: &[NewTask]) -> Result<(), BatchError> {
        let mut position = 0;
        for group in groups(all) {
            let has_key = group.first().is_some_and(|first| first.idempotency_key.is_some());
            if has_key
                && let Some(Err(_)) = self.parts.raft.with_ledger(|ledger| ledger.repetition(group))
            {
                return Err(BatchError::at(position)(TaskError::IdempotencyConflict));
            }
            position += group.len();
        }
        Ok(())
    }

    /// Seals the inputs of users' circuits into their tasks. Large ones are stored as blobs first.
    async fn seal_user_inputs(
        &self,
        all: &mut [NewTask],
        mut inputs: Vec<(usize, UserInput)>,
    ) -> Result<Next, BatchError> {
        let capacity = log_input_bytes_max(all.len());
        let is_large = |input: &UserInput| {
            input.inputs.len() > capacity || InputFile::referred_to(&input.inputs).is_some()
        };
        let mut staged = Staged::default();
        if inputs.iter().any(|(_, input)| is_large(input)) {
            staged = match self.before_storing(all).await? {
                Next::Store(staged) => staged,
                repeat @ Next::Repeat(_) => return Ok(repeat),
            };
            let mut stores = Vec::new();
            for (position, input) in inputs.iter_mut().filter(|(_, input)| is_large(input)) {
                let position = *position;
                let task = &all[position];
                stores.push(async move {
                    let stored = self.replace_by_reference(task, &mut input.inputs).await;
                    stored.map(|blob| (task.id, blob)).map_err(BatchError::at(position))
                });
            }
            staged.inputs = stream::iter(stores).buffered(STORED_AT_ONCE).try_collect().await?;
        }
        for (position, input) in inputs {
            self.seal_user_input(&mut all[position], input).map_err(BatchError::at(position))?;
        }
        Ok(Next::Store(staged))
    }

    /// Seals the input of a user's circuit. Its length is rounded up, because it could tell
    /// something about the values.
    pub(super) fn seal_user_input(
        &self,
        new: &mut NewTask,
        input: UserInput,
    ) -> Result<(), TaskError> {
        new.options.keeps_inputs &=
            self.parts.raft.with_ledger(|ledger| ledger.keeps_inputs_of(&new.circuit));
        if !new.options.keeps_inputs {
            self.require_leader()?;
        }
        let encoded = zkpnet_base::codec::encode(&CircuitInput::User(input));
        let encoded = Zeroizing::new(encoded.map_err(internal)?);
        let capacity = encoded.len().next_power_of_two().max(1024);
        new.sealed_input = self
            .parts
            .data_key
            .seal_input(new.id, &encoded, capacity, &new.options)
            .map_err(internal)?;
        Ok(())
    }
}

/// Runs the submission of tasks within a span, which they continue.
pub(crate) async fn traced(
    ids: &[TaskId],
    request_span: TraceContext,
    submit: impl Future<Output = Result<Stored<AcceptedBatch>, BatchError>>,
) -> Result<Stored<AcceptedBatch>, BatchError> {
    let mut span = Span::begin("submit", SpanKind::Internal, &request_span);
    // This comes before the proposal, because a lease may be granted before the client is answered.
    ids.iter().for_each(|id| trace::remember_task(id.0.as_u128(), span.context()));
    let result = submit.await;
    let accepted = result.as_ref().ok().and_then(|stored| stored.as_ref().ok());
    let tasks = accepted.map_or(&[][..], |accepted| &accepted.tasks);
    match tasks {
        [] => span.fail(),
        [task] => span.tell_text("zkpnet.task_id", task),
        _ => span.tell("zkpnet.tasks", || trace::Attribute::Count(tasks.len() as u64)),
    }
    if !matches!(result, Err(BatchError { error: TaskError::OutcomeUnknown { .. }, .. })) {
        let unused = ids.iter().filter(|id| !tasks.contains(id));
        unused.for_each(|id| trace::forget_task(id.0.as_u128()));
    }
    result
}

/// Ties a task of a user's circuit to the files for which its input was checked.
pub(super) fn for_input(new: NewTask, input: &UserInput) -> NewTask {
    // A streamed witness has no inputs yet. A reference is never that of JSON (see `retry`).
    let is_json = !input.inputs.is_empty()
        && !is_witness(&input.inputs)
        && InputFile::referred_to(&input.inputs).is_none();
    let needs_program = is_json && input.generator.is_none();
    NewTask { files: Some(fingerprint_of_files(input)), needs_program, ..new }
}

/// Stands for the version of a circuit for which these inputs were checked.
pub(super) fn fingerprint_of_files(input: &UserInput) -> Digest {
    UserCircuit::fingerprint_of(input.constraints, input.generator, input.symbols)
}
