//! Sends the task of a granted lease to its worker. The sealed input is read, opened, and sent with
//! the order, which also offers the witness if the leader has it.

use super::Hints;
use super::fleet::Life;
use super::{Assignment, Dispatch, Order, Parts, WorkerLink, WorkerRegistry, log_refusal};
use actix::{Addr, AsyncContext, Handler, Message};
use std::time::Duration;
use tokio::sync::oneshot;
use zkpnet_base::telemetry::trace::{self, Span, SpanKind, TraceContext};
use zkpnet_ledger::{
    Attempt, BodyKey, Circuit, Command, FailureCause, FailureKind, Ledger, Placement, Task, TaskId,
};
use zkpnet_proof::KeyOrigin;
use zkpnet_proof::circuit::Shortcuts;
use zkpnet_sealing::{DataKey, OpenError, OpenInputError};

/// The pause before a task whose input could not be read now returns to the queue.
const DISPATCH_PAUSE: Duration = Duration::from_secs(1);

impl Handler<Dispatch> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Dispatch, context: &mut Self::Context) {
        let Dispatch(placement) = message;
        let link = self.fleet.link(&placement);
        let parts = self.parts.clone();
        let own_address = context.address();
        let (ends, ended) = oneshot::channel();
        let turn = Sequencer { earlier: self.latest_dispatch.replace(ended), _ends: ends };
        actix_rt::spawn(async move { dispatch(&parts, &own_address, link, placement, turn).await });
    }
}

/// Keeps orders in the sequence of their leases, although their inputs are read concurrently. A
/// worker starts its tasks as they arrive, and the shares of tenants depend on that.
struct Sequencer {
    earlier: Option<oneshot::Receiver<()>>,
    /// Dropping it lets the next order go.
    _ends: oneshot::Sender<()>,
}

impl Sequencer {
    /// Waits for the earlier orders, whose reads have a time limit. The next order goes when the
    /// caller yields, because all run on one thread.
    async fn take(self) {
        if let Some(earlier) = self.earlier {
            let _ = earlier.await;
        }
    }
}

/// An order could not be sent to this worker.
#[derive(Message)]
#[rtype(result = "()")]
struct Unreachable(Life);

impl Handler<Unreachable> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Unreachable, context: &mut Self::Context) {
        tracing::warn!(
            worker = %message.0.0,
            "a worker accepts no orders and gets none until it registers"
        );
        let action = self.fleet.forget(&message.0);
        self.perform(action, context);
    }
}

/// Sends the order. If that fails, the ledger records why.
async fn dispatch(
    parts: &Parts,
    registry: &Addr<WorkerRegistry>,
    link: Option<WorkerLink>,
    placement: Placement,
    turn: Sequencer,
) {
    let Placement { task, attempt, worker, incarnation } = placement;
    let mut span = Span::begin("lease", SpanKind::Producer, &trace::of_task(task.0.as_u128()));
    span.tell_text("zkpnet.task_id", task);
    span.tell_text("zkpnet.worker_id", &worker);
    span.tell("zkpnet.attempt", || trace::Attribute::Count(u64::from(attempt.0)));
    tracing::info!(
        %task,
        attempt = attempt.0,
        %worker,
        trace_id = %span.context().trace(),
        "leased a task"
    );
    let give_back = |worker| Command::ReturnLease { task, attempt, worker, at: parts.raft.now() };
    let order = order(parts, task, attempt, span.context()).await;
    turn.take().await;
    let command = match order {
        Ok(Some(order)) => {
            match link.map(|link| link.push(order)) {
                Some(Ok(())) => return,
                Some(Err(_)) => {
                    // The registry must know this first. Otherwise the returned lease would go to
                    // the same worker again, in a loop without a pause. There is at most one such
                    // message for each order, so it may exceed the mailbox's limit.
                    registry.do_send(Unreachable((worker.clone(), incarnation)));
                    give_back(worker)
                }
                None => give_back(worker),
            }
        }
        // The task has ended in the meantime.
        Ok(None) => return,
        Err(DispatchError::Unreadable(cause)) => {
            Command::FailAttempt { task, attempt, worker, cause, at: parts.raft.now() }
        }
        Err(DispatchError::KeyNotAccepted) => {
            let reason = "the circuit's key is not of the origin that keys.require demands";
            let cause = FailureCause::new(FailureKind::CircuitUnusable, reason);
            Command::FailTask { task, attempt, worker, cause, at: parts.raft.now() }
        }
        Err(DispatchError::NotNow(reason)) => {
            tracing::warn!(%task, reason, "a task could not be sent to its worker");
            // The cause will not be gone at once. While the lease lasts, the task is not assigned
            // again.
            tokio::time::sleep(DISPATCH_PAUSE).await;
            give_back(worker)
        }
    };
    span.fail();
    log_refusal("take back an order", parts.raft.propose(command).await);
}

enum DispatchError {
    Unreadable(FailureCause),
    /// The key or the setting has changed since the submission.
    KeyNotAccepted,
    NotNow(String),
}

async fn order(
    parts: &Parts,
    task: TaskId,
    attempt: Attempt,
    span: TraceContext,
) -> Result<Option<Order>, DispatchError> {
    let find = |ledger: &Ledger| {
        let record = leased(ledger, task, attempt)?;
        let circuit = ledger.key_of(record)?;
        if !parts.requirements.accepts(Some(circuit)) {
            return Some(Err(DispatchError::KeyNotAccepted));
        }
        let hints =
            Hints { points: ledger.points_for(record), shortcuts: shortcuts(ledger, circuit) };
        Some(Ok((
            record.circuit.clone(),
            ledger.name_for(&record.lease()?.worker, record.tenant),
            circuit.proving_key,
            Some(circuit.constraint_digest),
            hints,
        )))
    };
    let Some((circuit, tenant, proving_key, constraints, hints)) =
        parts.raft.with_ledger(find).transpose()?
    else {
        return Ok(None);
    };
    let not_now = |error: &dyn std::error::Error| DispatchError::NotNow(error.to_string());
    let sealed = parts.raft.body(BodyKey::Input(task)).await.map_err(|error| not_now(&error))?;
    let Some(sealed) = sealed else { return Ok(None) };
    let input = parts.data_key.open_input(task, &sealed).map_err(|error| match error {
        // Another coordinator has the data key, or this one will get it. The task must not fail
        // because of that.
        OpenInputError::Sealed(OpenError::UnknownKey) => not_now(&error),
        _ if DataKey::is_not_kept(&sealed) => {
            DispatchError::Unreadable(FailureCause::inputs_lost())
        }
        _ => DispatchError::Unreadable(FailureCause::new(
            FailureKind::InputUnreadable,
            &error.to_string(),
        )),
    })?;
    let witness = parts
        .raft
        .with_ledger(|ledger| parts.witnesses.offer(ledger, leased(ledger, task, attempt)?));
    let assignment = Assignment {
        task,
        attempt,
        circuit,
        tenant,
        proving_key,
        constraints,
        input,
        witness,
        hints,
        trace: Some(span),
    };
    Ok(Some(Order::Assign(Box::new(assignment))))
}

/// The task, if this attempt has its lease.
fn leased(ledger: &Ledger, task: TaskId, attempt: Attempt) -> Option<&Task> {
    ledger.task(task).filter(|task| task.lease().is_some_and(|lease| lease.attempt == attempt))
}

fn shortcuts(ledger: &Ledger, key: &Circuit) -> Shortcuts {
    // Only the check of a ceremony compares the key with matrix C. Keys that the service made have
    // the origin of any test key.
    let is_of_ceremony = &*key.key_origin == KeyOrigin::Ceremony.as_str();
    Shortcuts {
        defers_check: is_of_ceremony && ledger.key_report(key).is_some(),
        merges_equal_values: ledger.merges_equal_values(&key.id),
    }
}
