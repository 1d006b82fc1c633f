//! Who owns a failure, and what the leader does with a worker's report of one. See
//! `docs/decisions/0017`.
//!
//! A *verdict* is a report that no worker can prove the task. It may be wrong, so it ends the task
//! only with a second worker's verdict, or with a passed self-test if there is no second worker.

use super::candidates::FleetMember;
use super::ids::WorkerId;
use super::state::Ledger;
use super::task::{AttemptRecord, FailureKind, Task};

/// How many attempts of other workers may end after a verdict without confirming it. Then the
/// verdict waits for them no longer.
const UNCONFIRMED_MAX: usize = 2;

/// Whose fault a failure is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultSource {
    Input,
    /// The circuit's files, including its key.
    Circuit,
    Worker,
    /// The coordinators, which have lost or damaged something that the task needs.
    Cluster,
}

impl FailureKind {
    /// Whose fault the failure is. A worker that finds no witness contradicts a coordinator that
    /// has checked it. No coordinator makes a proof, so its check says nothing about the key.
    #[must_use]
    pub const fn owner(self, is_witness_checked: bool) -> FaultSource {
        match self {
            Self::WitnessUnsatisfied | Self::GeneratorFailed if is_witness_checked => {
                FaultSource::Worker
            }
            Self::WitnessUnsatisfied | Self::WitnessOrKeyWrong => FaultSource::Input,
            Self::GeneratorFailed | Self::CircuitUnusable => FaultSource::Circuit,
            Self::InputUnreadable
            | Self::FileUnavailable
            | Self::InputsLost
            | Self::KeyWithdrawn => FaultSource::Cluster,
            Self::ProverPanicked
            | Self::ProverError
            | Self::InvalidProof
            | Self::KeyUnavailable => FaultSource::Worker,
        }
    }

    /// Whether a worker says with this that the input or the circuit is wrong.
    #[must_use]
    pub const fn blames_input_or_circuit(self) -> bool {
        matches!(self.owner(false), FaultSource::Input | FaultSource::Circuit)
    }
}

/// The result of the known-good proof that a worker sends with its verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SelfTest {
    Passed,
    Failed,
    /// The report has none.
    Missing,
}

/// What the leader knows about a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    pub kind: FailureKind,
    /// Whether a coordinator computed and checked the witness before it accepted the task.
    pub is_witness_checked: bool,
    pub self_test: SelfTest,
}

/// The command with which the leader records a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureAction {
    FailAttempt,
    /// A lone worker's verdict stands.
    FailTask,
    /// The report says nothing new about the task, which must not lose an attempt for it.
    ReturnLease,
}

impl Evidence {
    #[must_use]
    pub const fn owner(self) -> FaultSource {
        match self.self_test {
            SelfTest::Failed => FaultSource::Worker,
            SelfTest::Passed | SelfTest::Missing => self.kind.owner(self.is_witness_checked),
        }
    }
}

impl Ledger {
    /// How to record that `worker` has failed the task's current attempt. `fleet` has the workers
    /// that are not paused, including those that have yet to register with a new leader.
    #[must_use]
    pub fn failure_action(
        &self,
        task: &Task,
        worker: &WorkerId,
        evidence: Evidence,
        fleet: &[FleetMember],
    ) -> FailureAction {
        if evidence.self_test == SelfTest::Failed {
            return FailureAction::ReturnLease;
        }
        if !evidence.kind.blames_input_or_circuit() {
            return FailureAction::FailAttempt;
        }
        let mut since_verdict =
            task.attempts.iter().skip_while(|record| record.failure() != Some(evidence.kind));
        let first = since_verdict.next();
        if first.is_some_and(|first| first.worker != *worker) {
            // This is the second worker's verdict, on which the ledger ends the task.
            return FailureAction::FailAttempt;
        }
        let unconfirmed = since_verdict.filter(|record| record.worker != *worker).count();
        let candidates = self.candidates(fleet);
        let can_be_confirmed = unconfirmed < UNCONFIRMED_MAX
            && candidates
                .eligible(&task.circuit, Some(task))
                .any(|other| other.member.worker != *worker);
        let is_credible =
            evidence.self_test == SelfTest::Passed && evidence.owner() != FaultSource::Worker;
        match (can_be_confirmed, first) {
            (true, Some(_)) => FailureAction::ReturnLease,
            (false, _) if is_credible => FailureAction::FailTask,
            _ => FailureAction::FailAttempt,
        }
    }
}

impl Task {
    /// The failed attempts whose workers blamed something else than themselves. A proof of the task
    /// shows that these workers were wrong.
    pub fn failures_blamed_elsewhere(
        &self,
        is_witness_checked: bool,
    ) -> impl Iterator<Item = (&AttemptRecord, FailureKind)> {
        let failed = self.attempts.iter().filter_map(|record| Some((record, record.failure()?)));
        failed.filter(move |(_, kind)| kind.owner(is_witness_checked) != FaultSource::Worker)
    }
}
