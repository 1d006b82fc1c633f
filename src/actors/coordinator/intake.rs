//! Takes submissions whose inputs are not checked yet. `Circuits` checks them, and `Tasks` stores
//! them for the version that they were checked with. If that version was replaced in between, both
//! steps run again.
//!
//! The idempotency key is looked up first. A retry is compared with the request that has used its
//! key, so nothing that has happened to the circuit since then matters.

use crate::coordinator::catch_up::CatchUp;
use crate::coordinator::circuits::{
    CircuitError, CircuitService, USE_WORKERS, UserCircuitView, WaitingClient, circuit_of,
};
use crate::coordinator::raft_node::{RaftNodeHandle, leading_term};
use crate::coordinator::request_error::RequestError;
use crate::coordinator::tasks::{
    Accepted, BatchError, CheckedRequest, CircuitReplaced, Receipt, Statement, Stored, TaskError,
    TasksHandle, traced,
};
use crate::runtime::QuotaOwner;
use futures_util::stream::{self, StreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use zeroize::Zeroizing;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::{CircuitId, IdempotencyKey, KeyId, LogIndex, TaskId, TaskOptions, TenantId};

/// How often one request is checked and submitted while its circuit is being replaced.
const SUBMISSIONS_MAX: usize = 4;
/// So many checks of a batch tell how long all of them take.
const SAMPLE: u32 = 4;
/// They may be wrong by this factor, so a batch that is closer to the limit gets its full time.
const SAMPLE_ERROR: f64 = 2.0;

/// JSON as the client wrote it, or a finished witness.
pub type Inputs = Zeroizing<Vec<u8>>;

/// A request for one proof.
pub struct ProofRequest {
    pub input: RequestInput,
    pub options: TaskOptions,
    pub idempotency_key: Option<IdempotencyKey>,
}

/// What to prove. The inputs of a circuit have not been checked yet.
pub enum RequestInput {
    Merkle(Statement),
    Circuit { name: String, inputs: Arc<Inputs> },
}

/// Requests that are accepted together or not at all.
pub struct Batch {
    pub requests: Vec<ProofRequest>,
    /// For all requests without a key of their own.
    pub idempotency_key: Option<IdempotencyKey>,
}

pub struct BatchReceipt {
    /// In the order of the request, each with whether an earlier request has created it.
    pub tasks: Vec<(TaskId, bool)>,
    pub commit_index: LogIndex,
}

/// Why a batch was not accepted.
pub enum BatchRefusal {
    Whole(RequestError),
    /// The requests that are refused, from 0. There is at least one.
    Requests(Vec<(usize, RequestError)>),
}

impl BatchRefusal {
    fn is_for_missing_key(&self) -> bool {
        let is_wanted =
            |error: &RequestError| matches!(error, RequestError::Task(TaskError::NoKeyYet(_)));
        match self {
            Self::Whole(error) => is_wanted(error),
            Self::Requests(all) => all.iter().any(|(_, error)| is_wanted(error)),
        }
    }
}

impl From<TaskError> for BatchRefusal {
    fn from(error: TaskError) -> Self {
        Self::Whole(error.into())
    }
}

#[derive(Clone, Copy)]
pub struct Intake<'a> {
    pub tasks: &'a TasksHandle,
    pub circuits: &'a CircuitService,
    pub raft: &'a RaftNodeHandle,
    pub catch_up: &'a CatchUp,
    pub tenant: TenantId,
    pub api_key: Option<KeyId>,
}

impl Intake<'_> {
    /// The tasks of the request that has used an idempotency key.
    pub async fn earlier(self, key: Option<&IdempotencyKey>) -> Option<Vec<TaskId>> {
        let key = key?;
        let raft = self.raft;
        // A new leader may not have applied its predecessor's last tasks yet.
        if !self.catch_up.is_current(raft) && leading_term(&raft.leadership()).is_some() {
            self.catch_up.wait(raft).await;
        }
        raft.with_ledger(|ledger| ledger.tasks_of_key(self.tenant, key))
    }

    /// The version of a circuit that a request is for: that of its earlier task, or the current
    /// one.
    pub async fn circuit(
        self,
        id: &CircuitId,
        key: Option<&IdempotencyKey>,
    ) -> Result<UserCircuitView, RequestError> {
        let of_task = |all: Vec<TaskId>| self.circuits.version_of(*all.first()?);
        if let Some(view) =
            self.earlier(key).await.and_then(of_task).filter(|details| details.circuit.id == *id)
        {
            return Ok(view);
        }
        let find = || self.circuits.find(id);
        self.catch_up.read(self.raft, async || find().ok_or_else(|| unknown(id))).await
    }

    /// Fails if the request is no retry, and there is no such circuit.
    pub async fn require(
        self,
        id: &CircuitId,
        key: Option<&IdempotencyKey>,
    ) -> Result<(), RequestError> {
        if self.earlier(key).await.is_some() {
            return Ok(());
        }
        let find = || self.circuits.knows(id).then_some(());
        self.catch_up.read(self.raft, async || find().ok_or_else(|| unknown(id))).await
    }

    /// Submits a batch of one.
    pub async fn submit_one(
        self,
        request: ProofRequest,
        span: TraceContext,
    ) -> Result<Receipt, RequestError> {
        let batch = Batch { requests: vec![request], idempotency_key: None };
        let missing = || TaskError::Internal("a batch of one has no answer".into()).into();
        match self.submit(&batch, span).await {
            Ok(BatchReceipt { tasks, commit_index }) => {
                let &(task, is_replay) = tasks.first().ok_or_else(missing)?;
                Ok(Receipt { accepted: Accepted { task, commit_index }, is_replay })
            }
            Err(BatchRefusal::Whole(error)) => Err(error),
            Err(BatchRefusal::Requests(mut all)) => {
                Err(all.pop().map_or_else(missing, |(_, error)| error))
            }
        }
    }

    /// The earlier task of each request.
    pub async fn earlier_of(self, batch: &Batch) -> Vec<Option<TaskId>> {
        let of_batch = self.earlier(batch.idempotency_key.as_ref()).await.unwrap_or_default();
        // A further request only has to reach the ledger, which finds the conflict.
        let mut of_batch = of_batch.into_iter().cycle();
        let mut all = Vec::new();
        for request in &batch.requests {
            all.push(match &request.idempotency_key {
                Some(key) => self.earlier(Some(key)).await.and_then(|tasks| tasks.first().copied()),
                None => of_batch.next(),
            });
        }
        all
    }

    /// Accepts all tasks, or none. The answer comes when they are durable. The tasks continue the
    /// request's trace.
    pub async fn submit(
        self,
        batch: &Batch,
        span: TraceContext,
    ) -> Result<BatchReceipt, BatchRefusal> {
        let have_own_keys = batch.requests.iter().all(|request| request.idempotency_key.is_some());
        if have_own_keys && self.knows(batch.idempotency_key.as_ref()) {
            return Err(TaskError::IdempotencyConflict.into());
        }
        while_replaced(async || {
            let earlier = self.earlier_of(batch).await;
            let was_current = self.catch_up.is_current(self.raft);
            let submitted = self.check_and_submit(batch, earlier.clone(), span).await;
            // A new leader may not have applied the registration of the circuit's key yet.
            if !was_current && submitted.as_ref().is_err_and(BatchRefusal::is_for_missing_key) {
                self.require_current().await.map_err(BatchRefusal::Whole)?;
                return Ok(Err(CircuitReplaced));
            }
            // A key was taken meanwhile, maybe for another version of the circuit. Only a
            // comparison that the ledger counts may refuse this.
            if submitted.is_err() && self.earlier_of(batch).await != earlier {
                return Ok(Err(CircuitReplaced));
            }
            submitted
        })
        .await
    }

    async fn check_and_submit(
        self,
        batch: &Batch,
        earlier: Vec<Option<TaskId>>,
        span: TraceContext,
    ) -> Result<Stored<BatchReceipt>, BatchRefusal> {
        let has_key = |position: usize| batch.requests[position].idempotency_key.is_some();
        let mut all = self.check_all(self.client(batch.requests.len() > 1), batch, earlier).await?;
        let witnesses: Vec<_> = all.iter_mut().filter_map(|new| new.witness.take()).collect();
        // The requests that share the key of the batch come first, and the first one holds it.
        let mut all: Vec<(usize, CheckedRequest)> = all.into_iter().enumerate().collect();
        all.sort_by_key(|(position, _)| has_key(*position));
        if let Some((_, first)) = all.first_mut().filter(|(position, _)| !has_key(*position)) {
            first.key.clone_from(&batch.idempotency_key);
        }
        let sent: Vec<(usize, TaskId)> =
            all.iter().map(|(position, new)| (*position, new.id)).collect();
        let refusal = |BatchError { position, error }| {
            let is_of_key =
                matches!(error, TaskError::IdempotencyConflict | TaskError::NotComparable(_));
            let is_own = |position: &usize| !is_of_key || has_key(*position);
            match position.map(|position| sent[position].0).filter(is_own) {
                Some(position) => BatchRefusal::Requests(vec![(position, error.into())]),
                None => error.into(),
            }
        };
        let submit =
            self.tasks.submit_all(self.tenant, all.into_iter().map(|(_, new)| new).collect());
        let ids: Vec<TaskId> = sent.iter().map(|(_, id)| *id).collect();
        let stored = traced(&ids, span, submit).await;
        Ok(stored.map_err(refusal)?.map(|accepted| {
            witnesses.into_iter().for_each(|witness| witness.keep_if_among(&accepted.tasks));
            let mut tasks: Vec<_> = sent.iter().zip(accepted.tasks).collect();
            tasks.sort();
            let tasks = tasks.into_iter().map(|((_, id), task)| (task, task != *id)).collect();
            BatchReceipt { tasks, commit_index: accepted.commit_index }
        }))
    }

    /// Checks all requests, so that the refusal can name every wrong one.
    async fn check_all(
        self,
        client: WaitingClient,
        Batch { requests, idempotency_key }: &Batch,
        earlier: Vec<Option<TaskId>>,
    ) -> Result<Vec<CheckedRequest>, BatchRefusal> {
        let threads = self.circuits.checks_at_once();
        let time = self.circuits.time_for_checks();
        let checks = stream::iter(requests.iter().zip(earlier));
        let checks = checks.map(|(request, earlier)| {
            self.check(client, request, earlier, idempotency_key.is_some())
        });
        let mut checks = std::pin::pin!(checks.buffered(threads).enumerate());
        let mut all = Vec::new();
        let mut wrong = Vec::new();
        let mut used = Duration::ZERO;
        while let Some((position, checked)) = checks.next().await {
            let mut is_late = false;
            match checked {
                Ok((new, cpu_time)) => {
                    used += cpu_time;
                    all.push(new);
                }
                Err(error) if is_of_request(&error) => wrong.push((position, error)),
                Err(RequestError::Circuit(CircuitError::Overloaded(_))) if !used.is_zero() => {
                    is_late = true;
                }
                Err(error) if wrong.is_empty() => {
                    return Err(BatchRefusal::Requests(vec![(position, error)]));
                }
                Err(_) => break,
            }
            // CPU time does not depend on the load, so no retry would fare better.
            let done = position as u32 + u32::from(!is_late);
            let fitting = time.div_duration_f64(used / done.max(1)) * threads as f64;
            let needed = requests.len() as f64 / if is_late { 1.0 } else { SAMPLE_ERROR };
            let is_too_long = (done >= SAMPLE || is_late) && fitting < needed;
            if (is_late || is_too_long && (done as usize) < requests.len()) && wrong.is_empty() {
                return Err(BatchRefusal::Whole(
                    late(is_too_long.then_some(fitting as usize)).into(),
                ));
            }
            if is_late {
                break;
            }
        }
        if wrong.is_empty() { Ok(all) } else { Err(BatchRefusal::Requests(wrong)) }
    }

    /// Also returns the CPU time that the check had to take.
    async fn check(
        self,
        client: WaitingClient,
        ProofRequest { input, options, idempotency_key }: &ProofRequest,
        earlier: Option<TaskId>,
        has_key_of_batch: bool,
    ) -> Result<(CheckedRequest, Duration), RequestError> {
        let new =
            |statement| CheckedRequest::new(statement, options.clone(), idempotency_key.clone());
        let (name, inputs) = match input {
            RequestInput::Merkle(statement) => return Ok((new(copy(statement)), Duration::ZERO)),
            RequestInput::Circuit { name, inputs } => (name, inputs),
        };
        let circuit = circuit_of(self.tenant, name);
        let circuit =
            circuit.map_err(|error| RequestError::invalid("circuit", error.to_string()))?;
        let circuits = self.circuits;
        let digest = match idempotency_key.is_some() || has_key_of_batch {
            true => Some(circuits.digest_of(client, inputs, options.clone()).await?),
            false => None,
        };
        if earlier.is_some() {
            let new = new(Statement::repeating(circuit, Vec::new()));
            return Ok((CheckedRequest { digest, ..new }, Duration::ZERO));
        }
        self.require(&circuit, None).await?;
        // A follower can store no task, so the leader would compute its witness again.
        self.tasks.require_leader()?;
        // The check of the inputs adds a built-in circuit, which then gets a key.
        self.tasks.require_key_or_permission(&circuit)?;
        if options.pinned_key.is_some() {
            self.require_current().await?;
            self.tasks.check_pin(&circuit, options)?;
        }
        let (found, cpu_time) = circuits.check_for(client, &circuit, inputs).await?;
        self.require_current().await?;
        let input = found.input;
        let public_inputs = found.public_inputs;
        let new = new(Statement::User { circuit, input, public_inputs });
        let hold = |witness| self.tasks.witnesses().hold(self.tenant, new.id, witness);
        let witness = found.witness.and_then(hold);
        Ok((CheckedRequest { checked: Some(found.checked), digest, witness, ..new }, cpu_time))
    }

    /// An outdated ledger may not tell that a circuit keeps no inputs, and the log would get them.
    async fn require_current(self) -> Result<(), RequestError> {
        if self.catch_up.is_current(self.raft) {
            return Ok(());
        }
        self.tasks.require_leader()?;
        match self.catch_up.wait(self.raft).await {
            true => Ok(()),
            false => Err(TaskError::Unavailable("the leader has not caught up".to_owned()).into()),
        }
    }

    fn knows(self, key: Option<&IdempotencyKey>) -> bool {
        let read = |key| self.raft.with_ledger(|ledger| ledger.tasks_of_key(self.tenant, key));
        key.and_then(read).is_some()
    }

    fn client(self, is_batch: bool) -> WaitingClient {
        WaitingClient {
            key: self.api_key,
            is_batch,
            ..WaitingClient::new(QuotaOwner::Tenant(self.tenant))
        }
    }
}

fn unknown(circuit: &CircuitId) -> RequestError {
    CircuitError::Unknown(circuit.clone()).into()
}

/// Whether the request itself is wrong, whatever the others are.
const fn is_of_request(error: &RequestError) -> bool {
    matches!(
        error,
        RequestError::Circuit(CircuitError::Inputs { .. } | CircuitError::Unknown(_))
            | RequestError::Task(
                TaskError::Invalid { .. }
                    | TaskError::KeyMismatch(_)
                    | TaskError::IdempotencyConflict
            )
    )
}

/// The error of a batch whose checks take too long. `fitting` is set if they always will.
fn late(fitting: Option<usize>) -> CircuitError {
    match fitting {
        Some(fitting) => CircuitError::Conflict(format!(
            "the leader can check only about {} of these inputs within one request: send smaller \
             batches; {USE_WORKERS}",
            fitting.max(1)
        )),
        None => CircuitError::Overloaded(format!(
            "the leader has no time to check the batch now ({USE_WORKERS})"
        )),
    }
}

/// Repeats `check_and_submit` if a tag moved between its check and the ledger's decision. If the
/// circuit was removed instead, the next check says so.
async fn while_replaced<T, E: From<TaskError>>(
    check_and_submit: impl AsyncFn() -> Result<Stored<T>, E>,
) -> Result<T, E> {
    for _ in 0..SUBMISSIONS_MAX {
        if let Ok(accepted) = check_and_submit().await? {
            return Ok(accepted);
        }
    }
    Err(TaskError::from(CircuitReplaced).into())
}

/// A batch is submitted again if one of its circuits is replaced meanwhile.
fn copy(statement: &Statement) -> Statement {
    match *statement {
        Statement::MerkleLeaves { ref leaves, leaf_index } => {
            Statement::MerkleLeaves { leaves: leaves.clone(), leaf_index }
        }
        Statement::MerklePath { leaf, leaf_index, ref path, root } => {
            Statement::MerklePath { leaf, leaf_index, path: path.clone(), root }
        }
        Statement::User { ref circuit, ref input, ref public_inputs } => Statement::User {
            circuit: circuit.clone(),
            input: input.clone(),
            public_inputs: public_inputs.clone(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[actix_rt::test]
    async fn only_a_replaced_circuit_leads_to_another_submission_and_not_without_end() {
        let submit = async |answer: fn() -> Result<Stored<()>, TaskError>| {
            let count = Cell::new(0);
            let counted = async || {
                count.set(count.get() + 1);
                answer()
            };
            (while_replaced(counted).await, count.get())
        };
        let refusal = Err(TaskError::from(CircuitReplaced));
        assert_eq!(submit(|| Ok(Ok(()))).await, (Ok(()), 1));
        assert_eq!(submit(|| Ok(Err(CircuitReplaced))).await, (refusal.clone(), SUBMISSIONS_MAX));
        assert_eq!(submit(|| Err(CircuitReplaced.into())).await, (refusal, 1), "no text decides");
    }
}
