//! Turns workers' reports into commands. A proof from another process is verified first. The ledger
//! decides on every command.

use super::failures::{self, Failure};
use super::fleet::{Ended, GIVEN_BACK, Scope, Sender};
use super::{
    AttemptUpdate, Counted, Parts, Report, WorkerError, WorkerRegistry, check_speaker, propose,
    settled,
};
use crate::coordinator::circuits::{big_endian, excuse_for_other_signals};
use crate::coordinator::raft_node::RaftNodeHandle;
use crate::coordinator::verifier::{CheckError, CheckProof, Verdict};
use crate::runtime::Ask;
use actix::{AsyncContext, Handler};
use metrics::Counter;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::common::nearest_millis;
use zkpnet_base::telemetry::table;
use zkpnet_base::telemetry::trace::{self, Span, SpanKind, TraceContext};
use zkpnet_ledger::{
    Attempt, AttemptReport, Circuit, Command, Digest, FailureCause, FailureKind, FleetMember,
    Ledger, ProvenResult, Rejection, Reported, ResourceUsage, TaskId, UnixMillis, WorkerId,
};
use zkpnet_proof::{Bytes32, CheckedProof};

impl Handler<Ask<Report>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Report>, context: &mut Self::Context) {
        let parts = self.parts.clone();
        let sender = self.fleet.hear(&message.worker, message.session, Instant::now());
        let own_address = context.address();
        let worker = message.worker.clone();
        let mut scope = Scope::Worker;
        if matches!(sender, Sender::Registered(_))
            && !matches!(message.update, AttemptUpdate::Started | AttemptUpdate::Stopped)
        {
            scope = parts.raft.with_ledger(|ledger| failures::scope(ledger, message.task, &worker));
            let result = (!matches!(message.update, AttemptUpdate::GivenBack)).then_some(&scope);
            self.fleet.answered(&worker, (message.task, message.attempt), result);
        }
        let fleet = match message.update {
            AttemptUpdate::Failed(_) | AttemptUpdate::Verdict { .. } => {
                self.fleet.expected_members(self.there(), Instant::now())
            }
            AttemptUpdate::Started
            | AttemptUpdate::Proven { .. }
            | AttemptUpdate::GivenBack
            | AttemptUpdate::Stopped => Vec::new(),
        };
        actix_rt::spawn(async move {
            let task = message.task;
            let counted = report(&parts, message, sender, fleet).await;
            // There are only a few such messages for each report in progress, so they may exceed
            // the mailbox's limit.
            if counted == Ok(Some(Ended::Well)) {
                let wrong = |ledger: &Ledger| failures::disproved(ledger, task, &worker);
                parts
                    .raft
                    .with_ledger(wrong)
                    .into_iter()
                    .for_each(|message| own_address.do_send(message));
            }
            if let (Ok(Some(ended)), Sender::Registered(session)) = (&counted, sender) {
                own_address.do_send(Counted { worker, session, scope, ended: *ended });
            }
            reply.send(counted.map(drop));
        });
    }
}

/// Records a worker's report in the ledger. Returns how the attempt has ended, if that says
/// something about the worker.
async fn report(
    parts: &Parts,
    report: Report,
    sender: Sender,
    fleet: Vec<FleetMember>,
) -> Result<Option<Ended>, WorkerError> {
    parts.meters.count(&report.update);
    let checked = check_speaker(&parts.raft, sender, &report.worker, report.session).await;
    let Report { task, attempt, resource_usage, .. } = report;
    let worker = report.worker.clone();
    let is_stopped = matches!(report.update, AttemptUpdate::Stopped);
    let resource_usage = resource_usage.filter(|_| checked.is_ok());
    let recorded = record(parts, report, checked, fleet).await;
    // The attempt was over before its report came, and has cost its CPU time all the same.
    if let Some(resource_usage) = resource_usage
        && (is_stopped || matches!(recorded, Err(WorkerError::Refused(_))))
    {
        let end = Reported::Nothing;
        let at = parts.raft.now();
        let late = AttemptReport { task, attempt, worker, end, resource_usage, at };
        propose(&parts.raft, Command::Report(Box::new(late))).await?;
    }
    recorded
}

/// Proposes what follows from a report. `checked` says whether the registered process has sent it.
async fn record(
    parts: &Parts,
    report: Report,
    checked: Result<(), WorkerError>,
    fleet: Vec<FleetMember>,
) -> Result<Option<Ended>, WorkerError> {
    let Report { worker, task, attempt, update, resource_usage, trace, .. } = report;
    let at = parts.raft.now();
    let (command, ended) = match update {
        _ if matches!(checked, Err(WorkerError::NotLeader { .. })) => {
            return checked.map(|()| None);
        }
        AttemptUpdate::Proven { proof, proving, checked: by_maker } => {
            let proven = ReportedProof { worker, task, attempt, proof, proving, checked: by_maker };
            let parent = trace.unwrap_or_else(|| trace::of_task(task.0.as_u128()));
            return complete(parts, proven, resource_usage, checked, &parent).await;
        }
        _ if checked.is_err() => return checked.map(|()| None),
        AttemptUpdate::Stopped => return Ok(None),
        AttemptUpdate::Started => (Command::StartAttempt { task, attempt, worker, at }, None),
        AttemptUpdate::GivenBack => {
            (Command::ReturnLease { task, attempt, worker, at }, Some(Ended::Badly(GIVEN_BACK)))
        }
        AttemptUpdate::Failed(cause) => {
            let failure = Failure { worker, task, attempt, cause, self_test: None, resource_usage };
            return failures::record(parts, failure, fleet).await;
        }
        AttemptUpdate::Verdict { cause, self_test } => {
            let failure = Failure {
                worker,
                task,
                attempt,
                cause,
                self_test: Some(self_test),
                resource_usage,
            };
            return failures::record(parts, failure, fleet).await;
        }
    };
    propose(&parts.raft, command.with_resource_usage(resource_usage)).await.map(|()| ended)
}

/// A proof that a worker has sent.
struct ReportedProof {
    worker: WorkerId,
    task: TaskId,
    attempt: Attempt,
    proof: Vec<u8>,
    proving: Duration,
    checked: Option<Arc<CheckedProof>>,
}

/// What a proof for an open task must prove.
struct Statement {
    circuit: Circuit,
    public_inputs: Vec<Digest>,
    submitted_at: UnixMillis,
    /// Whether the proof's attempt still holds the lease.
    is_leased: bool,
    /// Why a witness program, and not the worker, would be the cause of other public signals.
    excuse: Option<&'static str>,
}

/// Verifies a proof, and records the result in the ledger. A valid proof counts even if an earlier
/// process of the worker made it. An invalid proof counts as the worker's failure only if its
/// current process made it.
async fn complete(
    parts: &Parts,
    proven: ReportedProof,
    resource_usage: Option<ResourceUsage>,
    is_own: Result<(), WorkerError>,
    parent: &TraceContext,
) -> Result<Option<Ended>, WorkerError> {
    let task = proven.task;
    let attempt = proven.attempt;
    let worker = proven.worker.clone();
    let statement = statement(&parts.raft, task, attempt, &worker).await?;
    let circuit = statement.circuit.id.clone();
    let submitted_at = statement.submitted_at;
    let mut verifying = Span::begin("verify", SpanKind::Internal, parent);
    verifying.tell_text("zkpnet.task_id", task);
    verifying.tell_text("zkpnet.worker_id", &worker);
    let command = judge(parts, statement, proven).await.inspect_err(|_| verifying.fail())?;
    let ended = match &command {
        Command::FailAttempt { cause, .. } if cause.kind.blames_input_or_circuit() => None,
        Command::FailAttempt { cause, .. } => Some(Ended::Badly(cause.kind.as_str())),
        _ => Some(Ended::Well),
    };
    let completes = ended == Some(Ended::Well);
    drop(verifying);
    if !completes {
        is_own?;
    }
    let mut completing =
        Span::begin(if completes { "complete" } else { "reject" }, SpanKind::Internal, parent);
    completing.tell_text("zkpnet.task_id", task);
    propose(&parts.raft, command.with_resource_usage(resource_usage))
        .await
        .inspect_err(|_| completing.fail())?;
    if completes {
        let age_ms = parts.raft.now().0.saturating_sub(submitted_at.0);
        // The circuit is registered, which bounds the number of labels.
        let durations = table::TASK_DURATION.histogram(&[&circuit.public_name()]);
        durations.record(Duration::from_millis(age_ms));
        trace::forget_task(task.0.as_u128());
        tracing::info!(
            %task,
            attempt = attempt.0,
            %worker,
            trace_id = %parent.trace(),
            age_ms,
            "completed a task"
        );
    }
    Ok(ended)
}

/// The key and the public inputs of an open task.
async fn statement(
    raft: &RaftNodeHandle,
    task: TaskId,
    attempt: Attempt,
    worker: &WorkerId,
) -> Result<Statement, WorkerError> {
    let question = move |ledger: &Ledger| -> Result<Statement, Rejection> {
        let record = ledger.task(task).ok_or(Rejection::UnknownTask(task))?;
        if !record.is_open() {
            return Err(Rejection::TaskFinished { task, status: record.status() });
        }
        let circuit = ledger.key_of(record).ok_or(Rejection::CircuitUnknown)?;
        let public_inputs = record.public_inputs.clone();
        let submitted_at = record.created_at;
        let is_leased = record.lease().is_some_and(|lease| lease.attempt == attempt);
        let excuse = excuse_for_other_signals(ledger, record, worker);
        Ok(Statement { circuit: circuit.clone(), public_inputs, submitted_at, is_leased, excuse })
    };
    settled(raft, question).await
}

/// Verifies a proof. Returns the command that records the result in the ledger.
async fn judge(
    parts: &Parts,
    statement: Statement,
    proven: ReportedProof,
) -> Result<Command, WorkerError> {
    let Statement { circuit, public_inputs, is_leased, excuse, .. } = statement;
    let ReportedProof { worker, task, attempt, mut proof, proving, checked } = proven;
    let public_inputs = if circuit.id.conventions().proof_has_signals {
        let claimed = split_signals(&mut proof, circuit.public_inputs as usize);
        if let Some(reason) = excuse
            && claimed.as_ref().is_some_and(|signals| !signals.ends_with(&public_inputs))
        {
            let cause = FailureCause::new(FailureKind::GeneratorFailed, reason);
            return Ok(Command::FailAttempt { task, attempt, worker, cause, at: parts.raft.now() });
        }
        // Before the proof, the outputs may be unknown.
        claimed.filter(|claimed| claimed.ends_with(&public_inputs)).unwrap_or(public_inputs)
    } else {
        public_inputs
    };
    let check = CheckProof {
        key: circuit.verifying_key,
        key_bytes: circuit.verifying_key_bytes,
        proof: proof.clone(),
        public_inputs: public_inputs.iter().map(|input| Bytes32::new(input.0)).collect(),
    };
    let verdict = verify(parts, check, checked.as_deref()).await;
    let at = parts.raft.now();
    let invalid = |reason: &str| {
        let cause = FailureCause::new(FailureKind::InvalidProof, reason);
        Command::FailAttempt { task, attempt, worker: worker.clone(), cause, at }
    };
    match verdict {
        Ok(verdict) if verdict.is_valid => {
            let result = ProvenResult {
                proof,
                public_inputs,
                verifying_key: circuit.verifying_key,
                proving_ms: nearest_millis(proving),
                verifying_ms: nearest_millis(verdict.took),
            };
            Ok(Command::CompleteTask { task, attempt, worker, result: Box::new(result), at })
        }
        // This includes proofs made with a key that was replaced in the meantime. The worker is not
        // at fault, and the task waits again.
        Ok(_) if !is_leased => Err(Rejection::StaleAttempt { task, attempt }.into()),
        Ok(_) => {
            tracing::error!(%task, %worker, "a worker sent a proof that does not verify");
            Ok(invalid("the proof does not verify"))
        }
        Err(CheckError::Refused(refused)) => {
            tracing::error!(%task, %worker, %refused, "a worker sent something that is no proof");
            Ok(invalid(&refused.to_string()))
        }
        Err(error @ (CheckError::Job(_) | CheckError::Ask(_))) => {
            Err(WorkerError::TryAgain(error.to_string()))
        }
    }
}

/// Splits the public signals from a user circuit's proof, after which the worker reports them.
fn split_signals(proof: &mut Vec<u8>, count: usize) -> Option<Vec<Digest>> {
    let signals = proof.split_off(proof.len().checked_sub(32 * count)?);
    Some(signals.as_chunks::<32>().0.iter().map(big_endian).collect())
}

/// Returns the verdict on a proof. If this process made the proof, it has already computed the same
/// pairing, which is not repeated. `checked` then names the bytes and the statement that were
/// verified. A proof that came over a network has no such value.
async fn verify(
    parts: &Parts,
    check: CheckProof,
    checked: Option<&CheckedProof>,
) -> Result<Verdict, CheckError> {
    let key = Digest(check.key.0);
    match checked {
        Some(checked) if checked.shows(&check.proof, &key, &check.public_inputs) => {
            Ok(Verdict { is_valid: true, took: checked.took() })
        }
        _ => parts.verifier.check(check).await,
    }
}

#[derive(Clone)]
pub(super) struct Meters {
    started: Counter,
    proven: Counter,
    failed: Counter,
    given_back: Counter,
}

impl Meters {
    pub(super) fn new() -> Self {
        let counter = |update| table::REGISTRY_REPORTS.counter(&[update]);
        Self {
            started: counter("started"),
            proven: counter("proven"),
            failed: counter("failed"),
            given_back: counter("given_back"),
        }
    }

    fn count(&self, update: &AttemptUpdate) {
        let counter = match update {
            AttemptUpdate::Started => &self.started,
            AttemptUpdate::Proven { .. } => &self.proven,
            AttemptUpdate::Failed(_) | AttemptUpdate::Verdict { .. } => &self.failed,
            AttemptUpdate::GivenBack => &self.given_back,
            AttemptUpdate::Stopped => return,
        };
        counter.increment(1);
    }
}
