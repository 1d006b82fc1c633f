//! Workers that stop in order, and the programs that they leave behind.

use super::circuits::file;
use super::eta::start;
use super::*;

fn retire(world: &mut World, worker: WorkerId, session: u64) -> Result<Reply, Rejection> {
    world.apply(Command::RetireWorker { worker, session, at: world.now }).reply
}

fn proving() -> (World, TaskId) {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.max_attempts = Some(1));
    world.grant(task);
    start(&mut world, task);
    (world, task)
}

#[test]
fn a_worker_that_stops_leaves_no_record_and_costs_its_task_nothing() {
    let (mut world, task) = proving();
    assert_eq!(retire(&mut world, worker(), 12), Err(Rejection::StaleIncarnation(worker())));
    for _ in 0..2 {
        retire(&mut world, worker(), 11).unwrap();
        assert_eq!(world.ledger.worker(&worker()), None);
        assert_eq!(world.task(task).state, TaskState::Pending { not_before: world.now });
        assert_eq!((world.task(task).attempts_used, world.ledger.counters().leases_lost), (0, 0));
    }
    world.register(worker(), 1, 12, 1);
    assert!(retire(&mut world, worker(), 11).is_err(), "a late message ends no later process");
}

#[test]
fn a_worker_that_is_killed_during_its_notice_costs_its_task_nothing() {
    let (mut world, task) = proving();
    world.done(Command::DrainWorker { worker: worker(), incarnation: Incarnation(1) });
    world.lose(1);
    assert_eq!(
        (world.task(task).status(), world.task(task).attempts_used),
        (TaskStatus::Pending, 0)
    );
    assert_eq!(world.ledger.workers().count(), 1, "it is listed as lost");
}

#[test]
fn the_archive_learns_of_the_end_before_the_record_is_deleted() {
    let mut world = World::with_worker(1);
    world.done(Command::SetArchive(Some(ArchivePolicy { backlog_max: 9 })));
    retire(&mut world, worker(), 11).unwrap();
    assert_eq!(world.ledger.workers().count(), 0);
    let (position, last) = world.ledger.outbox(9).pop().unwrap();
    assert!(matches!(last, OutboxContent::Worker(record) if record.state == WorkerState::Left));
    world.done(Command::Archived { term: TERM, position });
    assert_eq!(world.ledger.worker(&worker()), None);
}

#[test]
fn a_program_outlasts_its_workers_in_one_record() {
    let mut world = programs::world(RulesVersion::NEWEST);
    for name in ["pod-1", "pod-2", "pod-3"] {
        let pod = programs::register(&mut world, name, Some(("default", file(1))));
        retire(&mut world, pod, 11).unwrap();
    }
    programs::register(&mut world, "worker", Some(("default", file(2))));
    world.lose(1);
    world.live(world.ledger.policy().retention_age_ms + 1);
    let ledger = world.restored().unwrap();
    let stored = ledger.records().filter(|record| matches!(record, Record::Worker(_)));
    assert_eq!((ledger.workers().count(), stored.count()), (0, 2));
    assert_eq!(ledger.next_sweep_at(), None);
    let tenant = TenantName::new("default").unwrap();
    let program = |byte| WitnessProgram::new(&tenant, file(byte).digest).capability().unwrap();
    assert_eq!([1, 2, 3].map(|byte| ledger.knows_program(&program(byte))), [true, true, false]);
}

#[test]
fn earlier_rules_let_no_worker_leave() {
    let mut world = programs::world(RulesVersion(6));
    world.register(worker(), 1, 11, 1);
    assert!(matches!(retire(&mut world, worker(), 11), Err(Rejection::Malformed(_))));
}
