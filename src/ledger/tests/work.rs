//! The estimates by which workers are scaled and stopped.

use super::circuits::{file, id, user_key};
use super::outlook::start;
use super::*;

fn work_ms(world: &World) -> Vec<(u64, u64)> {
    world.ledger.open_work().values().map(|it| (it.waiting_ms, it.running_ms)).collect()
}

#[test]
fn before_its_first_proof_a_circuit_is_judged_by_its_key() {
    let mut world = circuits::world();
    let keys = vec![(user_key().proving_key, 900_000_000)];
    let note = BlobCommand::Note { inputs: Vec::new(), keys, others: Vec::new(), at: world.now };
    world.done(Command::Blob(Box::new(note)));
    let task = world.submit_with(|new| (new.circuit, new.fingerprint) = (id(), file(1).digest));
    (0..100).for_each(|_| _ = world.submit());
    assert_eq!(work_ms(&world), [(5_000, 0), (9_050, 0)]);
    world.grant(task);
    assert_eq!(world.ledger.leases_beyond(&worker(), 2, world.now, 5_000).len(), 1);
    start(&mut world, task);
    let late = |threads| world.ledger.leases_beyond(&worker(), threads, world.now, 5_000).len();
    assert_eq!([late(1), late(2)], [1, 0]);
}

#[test]
fn slow_proofs_raise_the_estimate_and_every_open_task_counts() {
    let mut world = World::with_worker(2);
    let [done, early, late] = std::array::from_fn(|_| world.submit());
    let attempt = world.grant(done);
    start(&mut world, done);
    world.now(60_000);
    // The worker's figure includes the load of the key.
    let result = Box::new(ProvenResult { proving_ms: 90_000, ..*world.proof(1) });
    world.done(Command::CompleteTask {
        task: done,
        attempt,
        worker: worker(),
        result,
        at: world.now,
    });
    assert_eq!(work_ms(&world), [(120_000, 0)]);
    for task in [early, late] {
        world.now(40_000);
        world.grant(task);
        start(&mut world, task);
    }
    let beyond = |left_ms| world.ledger.leases_beyond(&worker(), 2, world.now, left_ms);
    assert_eq!(beyond(20_000), [(late, attempt)]);
    assert_eq!([beyond(19_999).len(), beyond(60_000).len()], [2, 0]);
    world.fail(late, FailureKind::ProverError);
    assert_eq!(work_ms(&world), [(60_000, 60_000)], "a task in back-off needs a worker");
}

#[test]
fn a_fleet_that_was_just_lost_is_not_turned_off() {
    let mut world = World::with_worker(1);
    assert!(!world.ledger.is_fleet_off(START));
    world.now(10);
    world.lose(1);
    assert!(!world.ledger.is_fleet_off(START) && world.ledger.is_fleet_off(world.now));
}
