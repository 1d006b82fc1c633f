//! Takes submissions whose inputs are not checked yet. `Circuits` checks them, and `Tasks` stores
//! them for the version that they were checked with. If that version was replaced in between, both
//! steps run again.

use crate::catch_up::CatchUp;
use crate::circuits::{CircuitError, CircuitService, UserCircuitView, circuit_of};
use crate::raft_node::RaftNodeHandle;
use crate::request_error::RequestError;
use crate::runtime::Party;
use crate::tasks::{
    Accepted, AcceptedBatch, BatchError, CircuitReplaced, Statement, Stored, Submit, SubmitBatch,
    TaskError, TaskOptions, TasksHandle,
};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::{CircuitId, IdempotencyKey, TenantId};

/// How often one request is checked and submitted while its circuit is being replaced.
const SUBMISSIONS_MAX: usize = 4;
/// How many inputs of a batch are checked at once. Other requests need the threads too.
const CHECKS_AT_ONCE: usize = 4;

/// JSON as the client wrote it, or a finished witness.
pub type Inputs = Zeroizing<Vec<u8>>;

/// A request for one proof. Its inputs have not been checked yet.
pub struct Order {
    pub circuit: CircuitId,
    pub inputs: Inputs,
    pub options: TaskOptions,
    pub idempotency_key: Option<IdempotencyKey>,
}

/// What to prove. The inputs of a circuit have not been checked yet.
pub enum Wanted {
    Merkle(Statement),
    Circuit { name: String, inputs: Arc<Inputs> },
}

/// Why a batch was not accepted.
pub struct BatchRefusal {
    /// The submission that is wrong, from 0. `None` if the reason is the batch as a whole.
    pub place: Option<usize>,
    pub error: RequestError,
}

impl From<TaskError> for BatchRefusal {
    fn from(error: TaskError) -> Self {
        Self { place: None, error: error.into() }
    }
}

#[derive(Clone, Copy)]
pub struct Intake<'a> {
    pub tasks: &'a TasksHandle,
    /// `None` if the node has no files.
    pub circuits: Option<&'a CircuitService>,
    pub raft: Option<&'a RaftNodeHandle>,
    pub catch_up: &'a CatchUp,
}

impl Intake<'_> {
    /// A circuit that takes inputs, in its current version.
    pub async fn circuit(self, id: &CircuitId) -> Result<UserCircuitView, RequestError> {
        let unknown = || RequestError::from(CircuitError::Unknown(id.clone()));
        let find = || self.circuits?.find(id);
        self.catch_up.read(self.raft, async || find().ok_or_else(unknown)).await
    }

    /// The answer comes when the task is durable.
    pub async fn submit(
        self,
        tenant: TenantId,
        order: Order,
        request_span: TraceContext,
    ) -> Result<Accepted, RequestError> {
        let inputs = Arc::new(order.inputs);
        while_replaced(async || {
            let submit = Submit {
                tenant,
                statement: self.check(tenant, order.circuit.clone(), &inputs).await?,
                options: order.options.clone(),
                idempotency_key: order.idempotency_key.clone(),
            };
            Ok(self.tasks.try_submit(submit, request_span).await?)
        })
        .await
    }

    /// Accepts all tasks, or none.
    pub async fn submit_batch(
        self,
        tenant: TenantId,
        all: &[(Wanted, TaskOptions)],
        idempotency_key: Option<IdempotencyKey>,
    ) -> Result<AcceptedBatch, BatchRefusal> {
        while_replaced(async || {
            let checked =
                stream::iter((0..).zip(all)).map(|(place, (wanted, options))| async move {
                    match self.statement(tenant, wanted).await {
                        Ok(statement) => Ok((statement, options.clone())),
                        Err(error) => Err(BatchRefusal { place: Some(place), error }),
                    }
                });
            let tasks = checked.buffered(CHECKS_AT_ONCE).try_collect().await?;
            let batch = SubmitBatch { tenant, tasks, idempotency_key: idempotency_key.clone() };
            let refusal = |BatchError { place, error }| BatchRefusal { place, error: error.into() };
            self.tasks.try_submit_batch(batch).await.map_err(refusal)
        })
        .await
    }

    async fn statement(self, tenant: TenantId, wanted: &Wanted) -> Result<Statement, RequestError> {
        let (name, inputs) = match wanted {
            Wanted::Merkle(statement) => return Ok(copy(statement)),
            Wanted::Circuit { name, inputs } => (name, inputs),
        };
        let id = circuit_of(tenant, name);
        let id = id.map_err(|error| RequestError::invalid("circuit", error.to_string()))?;
        self.circuit(&id).await?;
        Ok(self.check(tenant, id, inputs).await?)
    }

    async fn check(
        self,
        tenant: TenantId,
        circuit: CircuitId,
        inputs: &Arc<Inputs>,
    ) -> Result<Statement, CircuitError> {
        let Some(circuits) = self.circuits else { return Err(CircuitError::Unknown(circuit)) };
        let (input, public_inputs) =
            circuits.check_for(Party::Tenant(tenant), &circuit, Arc::clone(inputs)).await?;
        Ok(Statement::User { circuit, input, public_inputs })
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
