//! Handles failed attempts: gathers the evidence, lets the ledger rule on it, and finds the workers
//! that were wrong about a task. See `docs/decisions/0017`.

use super::fleet::{Ended, SELF_TEST_FAILED, Scope};
use super::{Counted, Parts, WorkerError, propose, settled};
use crate::coordinator::circuits::{big_endian, is_witness_checked, replaces_generator};
use crate::coordinator::verifier::{CheckError, CheckProof};
use crate::self_test::SelfTestProof;
use crate::self_test::{CURVES, challenge, element};
use zkpnet_ledger::{
    Attempt, Command, Digest, Evidence, FailureAction, FailureCause, FailureKind, FaultSource,
    FleetMember, Ledger, Rejection, ResourceUsage, SelfTest, Task, TaskId, WorkerId,
};
use zkpnet_proof::Bytes32;

/// A worker's report of a failed attempt.
pub(super) struct Failure {
    pub(super) worker: WorkerId,
    pub(super) task: TaskId,
    pub(super) attempt: Attempt,
    pub(super) cause: FailureCause,
    pub(super) self_test: Option<Vec<SelfTestProof>>,
    pub(super) resource_usage: Option<ResourceUsage>,
}

/// Records a failure in the ledger. Returns how the attempt has ended if the worker is to blame.
/// `fleet` has the workers that might confirm a verdict.
pub(super) async fn record(
    parts: &Parts,
    failure: Failure,
    fleet: Vec<FleetMember>,
) -> Result<Option<Ended>, WorkerError> {
    let Failure { worker, task, attempt, cause, self_test, resource_usage } = failure;
    let self_test = match self_test {
        Some(proofs) => check_self_test(parts, proofs, challenge(task, attempt)).await?,
        None => SelfTest::Missing,
    };
    let rule = |ledger: &Ledger| {
        let record = ledger.task(task).ok_or(Rejection::UnknownTask(task))?;
        let kind = meant(cause.kind, record);
        let is_witness_checked = is_witness_checked(ledger, record, &worker);
        let evidence = Evidence { kind, is_witness_checked, self_test };
        Ok((evidence, ledger.failure_action(record, &worker, evidence, &fleet)))
    };
    let (evidence, failure_action) = settled(&parts.raft, rule).await?;
    let reason = if self_test == SelfTest::Failed {
        tracing::error!(%task, %worker, "a worker has failed its self-test");
        SELF_TEST_FAILED
    } else {
        evidence.kind.as_str()
    };
    let cause = FailureCause::new(evidence.kind, cause.message());
    let at = parts.raft.now();
    let command = match failure_action {
        FailureAction::FailAttempt => Command::FailAttempt { task, attempt, worker, cause, at },
        FailureAction::FailTask => Command::FailTask { task, attempt, worker, cause, at },
        FailureAction::ReturnLease => Command::ReturnLease { task, attempt, worker, at },
    };
    propose(&parts.raft, command.with_resource_usage(resource_usage)).await?;
    Ok((evidence.owner() == FaultSource::Worker).then_some(Ended::Badly(reason)))
}

/// What a worker's report means.
fn meant(reported: FailureKind, task: &Task) -> FailureKind {
    match reported {
        // The coordinator has opened the input before it sent it. So this must not be final unless
        // a second worker agrees.
        FailureKind::InputUnreadable => FailureKind::WitnessUnsatisfied,
        // A worker may say this when a user's key does not fit its constraints.
        FailureKind::InvalidProof if task.circuit.conventions().has_files => {
            FailureKind::CircuitUnusable
        }
        other => other,
    }
}

async fn check_self_test(
    parts: &Parts,
    proofs: Vec<SelfTestProof>,
    challenge: u64,
) -> Result<SelfTest, WorkerError> {
    if proofs.len() != CURVES.len() {
        return Ok(SelfTest::Failed);
    }
    let signal = Bytes32::new(big_endian(&element(challenge.into())).0);
    for SelfTestProof { key: key_bytes, proof } in proofs {
        let key = Digest::of(&key_bytes);
        let check = CheckProof { key, key_bytes, proof, public_inputs: vec![signal] };
        match parts.verifier.check(check).await {
            Ok(verdict) if verdict.is_valid => {}
            Ok(_) | Err(CheckError::Refused(_)) => return Ok(SelfTest::Failed),
            Err(error) => return Err(WorkerError::TryAgain(error.to_string())),
        }
    }
    Ok(SelfTest::Passed)
}

/// What the worker's failure at this task may be tied to.
pub(super) fn scope(ledger: &Ledger, task: TaskId, worker: &WorkerId) -> Scope {
    match ledger.task(task) {
        Some(task) if task.program.is_some() || replaces_generator(ledger, task, worker) => {
            Scope::Program(task.circuit.clone())
        }
        Some(task) => Scope::Circuit(task.circuit.clone()),
        None => Scope::Worker,
    }
}

/// The failures that count against other workers, now that `prover` has proved the task.
pub(super) fn disproved(ledger: &Ledger, task: TaskId, prover: &WorkerId) -> Vec<Counted> {
    let failed = |record: &&Task| record.attempts.len() > 1;
    let Some(record) = ledger.task(task).filter(failed) else { return Vec::new() };
    let has_program = |worker: &WorkerId| replaces_generator(ledger, record, worker);
    // A proof refutes only the verdicts of workers that compute the witness in the same way.
    let failures_blamed_elsewhere = record
        .failures_blamed_elsewhere(is_witness_checked(ledger, record, prover))
        .filter(|(prover_id, kind)| {
            !kind.blames_input_or_circuit() || has_program(&prover_id.worker) == has_program(prover)
        });
    let blamed = failures_blamed_elsewhere.filter_map(|(attempt, kind)| {
        // A process that has started since then is not to blame.
        let worker = ledger.worker(&attempt.worker)?;
        (worker.id != *prover && worker.registered_at <= attempt.granted_at).then(|| Counted {
            worker: worker.id.clone(),
            session: worker.session,
            scope: scope(ledger, task, &worker.id),
            ended: Ended::Badly(kind.as_str()),
        })
    });
    blamed.collect()
}
