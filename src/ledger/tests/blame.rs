//! Who owns a failure, and when a worker's verdict ends a task.

use super::*;
use FailureKind::{
    CircuitUnusable, FileUnavailable, GeneratorFailed, ProverError, WitnessOrKeyWrong,
    WitnessUnsatisfied,
};

const VERDICTS: [FailureKind; 4] =
    [WitnessUnsatisfied, GeneratorFailed, CircuitUnusable, WitnessOrKeyWrong];

fn other() -> WorkerId {
    WorkerId::new("other").unwrap()
}

/// The verdict of a worker that has passed its self-test, on an unchecked witness.
const fn credible(kind: FailureKind) -> Evidence {
    Evidence { kind, is_witness_checked: false, self_test: SelfTest::Passed }
}

fn failed_with(world: &World, task: TaskId, kind: FailureKind) -> bool {
    let reason = FailureReason::Permanent(FailureCause::new(kind, "because"));
    world.task(task).state == TaskState::Failed { at: world.now, reason }
}

impl World {
    /// Has two workers, and a task with a single attempt.
    fn with_two_workers() -> (Self, TaskId) {
        let mut world = Self::with_worker(1);
        world.register(other(), 1, 12, 1);
        let task = world.submit_with(|new| new.options.max_attempts = Some(1));
        (world, task)
    }

    /// Leases the task to a worker, and records its failure as the leader would.
    fn judge(
        &mut self,
        task: TaskId,
        worker: WorkerId,
        evidence: Evidence,
        fleet: &[FleetMember],
    ) -> FailureAction {
        self.done(self.grant_command(task, worker.clone(), 1));
        let failure_action = self.ledger.failure_action(self.task(task), &worker, evidence, fleet);
        let attempt = self.task(task).latest_attempt;
        let at = self.now;
        let cause = FailureCause::new(evidence.kind, "because");
        self.done(match failure_action {
            FailureAction::FailAttempt => Command::FailAttempt { task, attempt, worker, cause, at },
            FailureAction::FailTask => Command::FailTask { task, attempt, worker, cause, at },
            FailureAction::ReturnLease => Command::ReturnLease { task, attempt, worker, at },
        });
        failure_action
    }
}

#[test]
fn a_coordinators_check_speaks_for_the_witness_and_not_for_the_key() {
    let owners = |kind: FailureKind| [false, true].map(|is_checked| kind.owner(is_checked));
    assert_eq!(owners(WitnessUnsatisfied), [FaultSource::Input, FaultSource::Worker]);
    assert_eq!(owners(GeneratorFailed), [FaultSource::Circuit, FaultSource::Worker]);
    assert_eq!(owners(CircuitUnusable), [FaultSource::Circuit; 2]);
    assert_eq!(owners(WitnessOrKeyWrong), [FaultSource::Input; 2]);
    assert_eq!(owners(FileUnavailable), [FaultSource::Cluster; 2]);
    assert_eq!(owners(ProverError), [FaultSource::Worker; 2]);
}

#[test]
fn a_second_worker_confirms_a_verdict_without_a_backoff() {
    for kind in VERDICTS {
        let (mut world, task) = World::with_two_workers();
        let fleet = world.fleet();
        world.judge(task, worker(), credible(kind), &fleet);
        assert_eq!(world.task(task).state, TaskState::Pending { not_before: world.now });
        assert_eq!(world.ledger.place(&fleet, world.now, 1)[0].worker, other());
        world.judge(task, other(), credible(kind), &fleet);
        assert!(failed_with(&world, task, kind), "{:?}", world.task(task));
    }
}

#[test]
fn different_verdicts_do_not_confirm_each_other() {
    let (mut world, task) = World::with_two_workers();
    let fleet = world.fleet();
    world.judge(task, worker(), credible(WitnessUnsatisfied), &fleet);
    world.judge(task, other(), credible(CircuitUnusable), &fleet);
    assert!(world.task(task).is_open());
}

#[test]
fn a_lone_verdict_needs_a_self_test_and_must_not_contradict_a_coordinator() {
    let checked = |kind| Evidence { is_witness_checked: true, ..credible(kind) };
    let tested = |self_test| Evidence { self_test, ..credible(WitnessUnsatisfied) };
    for (evidence, expected) in [
        (credible(WitnessUnsatisfied), FailureAction::FailTask),
        (credible(GeneratorFailed), FailureAction::FailTask),
        (checked(CircuitUnusable), FailureAction::FailTask),
        (checked(WitnessUnsatisfied), FailureAction::FailAttempt),
        (checked(GeneratorFailed), FailureAction::FailAttempt),
        (tested(SelfTest::Missing), FailureAction::FailAttempt),
        (tested(SelfTest::Failed), FailureAction::ReturnLease),
    ] {
        let mut world = World::with_worker(1);
        let task = world.submit_with(|new| new.options.max_attempts = Some(1));
        assert_eq!(world.judge(task, worker(), evidence, &world.fleet()), expected, "{evidence:?}");
        assert_eq!(failed_with(&world, task, evidence.kind), expected == FailureAction::FailTask);
        assert_eq!(world.task(task).is_open(), expected != FailureAction::FailTask);
    }
}

#[test]
fn a_worker_is_alone_if_the_other_is_paused_or_leaves_or_cannot_take_the_circuit() {
    let evidence = credible(WitnessUnsatisfied);
    let (mut world, task) = World::with_two_workers();
    let mut unpaused = world.fleet();
    unpaused.retain(|member| member.worker == worker());
    assert_eq!(world.judge(task, worker(), evidence, &unpaused), FailureAction::FailTask);

    let (mut world, task) = World::with_two_workers();
    let fleet = world.fleet();
    assert_eq!(world.judge(task, worker(), evidence, &fleet), FailureAction::FailAttempt);
    world.done(Command::DrainWorker { worker: other(), incarnation: Incarnation(1) });
    assert_eq!(world.judge(task, worker(), evidence, &fleet), FailureAction::FailTask);

    let mut world = World::with_worker(1);
    let mut unsuited = world.registration(other(), 1, 12, 1);
    if let Command::RegisterWorker { circuits, .. } = &mut unsuited {
        circuits.clear();
    }
    world.done(unsuited);
    let task = world.submit();
    assert_eq!(world.judge(task, worker(), evidence, &world.fleet()), FailureAction::FailTask);
}

/// After an election, the second worker may be slower to register than the first.
#[test]
fn a_repeated_verdict_costs_no_attempt_while_another_worker_is_expected() {
    let (mut world, task) = World::with_two_workers();
    let fleet = world.fleet();
    let evidence = credible(WitnessUnsatisfied);
    world.judge(task, worker(), evidence, &fleet);
    for _ in 0..10 {
        assert_eq!(world.judge(task, worker(), evidence, &fleet), FailureAction::ReturnLease);
        world.now(60_000);
    }
    world.done(world.grant_command(task, other(), 1));
    let attempt = world.task(task).latest_attempt;
    let result = world.proof(1);
    world.done(Command::CompleteTask { task, attempt, worker: other(), result, at: world.now });
    let failures_blamed_elsewhere = |is_checked| -> Vec<_> {
        let failures_blamed_elsewhere = world.task(task).failures_blamed_elsewhere(is_checked);
        failures_blamed_elsewhere.map(|(record, kind)| (record.worker.clone(), kind)).collect()
    };
    assert_eq!(failures_blamed_elsewhere(false), [(worker(), WitnessUnsatisfied)]);
    assert_eq!(failures_blamed_elsewhere(true), [], "this was the worker's fault from the start");
}

#[test]
fn a_verdict_does_not_wait_for_a_worker_that_keeps_returning_the_task() {
    let (mut world, task) = World::with_two_workers();
    let fleet = world.fleet();
    let evidence = credible(CircuitUnusable);
    for expected in [FailureAction::FailAttempt, FailureAction::ReturnLease] {
        assert_eq!(world.judge(task, worker(), evidence, &fleet), expected);
        world.now(60_000);
        world.done(world.grant_command(task, other(), 1));
        let attempt = world.task(task).latest_attempt;
        world.done(Command::ReturnLease { task, attempt, worker: other(), at: world.now });
        world.now(60_000);
    }
    assert_eq!(world.judge(task, worker(), evidence, &fleet), FailureAction::FailTask);
}

#[test]
fn a_lost_file_uses_up_the_attempts_and_is_named_as_the_cause() {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.max_attempts = Some(2));
    for _ in 0..2 {
        assert!(world.task(task).is_open());
        world.now(60_000);
        world.judge(task, worker(), credible(FileUnavailable), &world.fleet());
    }
    assert!(failed_with(&world, task, FileUnavailable), "{:?}", world.task(task));
}

#[test]
fn earlier_rules_wait_after_a_verdict_and_accept_no_lone_one() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(4) });
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.register(worker(), 1, 11, 1);
    let task = world.submit();
    world.grant(task);
    world.fail(task, WitnessUnsatisfied);
    let state = &world.task(task).state;
    assert!(matches!(state, TaskState::Pending { not_before } if *not_before > world.now));
    world.now(60_000);
    let attempt = world.grant(task);
    let cause = FailureCause::new(WitnessUnsatisfied, "because");
    let lone = Command::FailTask { task, attempt, worker: worker(), cause, at: world.now };
    assert!(matches!(world.apply(lone).reply, Err(Rejection::Malformed(_))));
}
