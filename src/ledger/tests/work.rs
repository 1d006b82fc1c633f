//! The estimates by which workers are scaled and stopped.

use super::circuits::{id, user_circuit, user_key};
use super::eta::start;
use super::*;

/// The work if each task takes a second, with the tasks that have ended in the last minute.
fn work_seconds(world: &World) -> Vec<[u64; 3]> {
    let work = world.ledger.work(UnixMillis(world.now.0.saturating_sub(60_000)), &|_| 1_000);
    let work =
        work.shared.values().map(|work| [work.waiting_ms, work.running_ms, work.finished_ms]);
    work.map(|times| times.map(|ms| ms / 1_000)).filter(|times| *times != [0; 3]).collect()
}

fn beyond(world: &World, threads: u32, left_ms: u64) -> Vec<(TaskId, Attempt)> {
    world.ledger.leases_beyond(&worker(), threads, world.now, left_ms, &|_| 9_000)
}

#[test]
fn before_its_first_proof_a_circuit_is_judged_by_its_estimate() {
    let mut world = circuits::world();
    let keys = vec![(user_key().proving_key, 900_000_000)];
    let note = BlobCommand::Note { inputs: Vec::new(), keys, others: Vec::new(), at: world.now };
    world.done(Command::Blob(Box::new(note)));
    let task = world
        .submit_with(|new| (new.circuit, new.files) = (id(), Some(user_circuit().fingerprint())));
    (0..100).for_each(|_| _ = world.submit());
    assert_eq!(world.ledger.proving_key_bytes(&id()), 900_000_000);
    assert_eq!(work_seconds(&world), [[100, 0, 0], [1, 0, 0]]);
    world.grant(task);
    assert_eq!(beyond(&world, 2, 5_000).len(), 1);
    start(&mut world, task);
    let late = |threads| beyond(&world, threads, 5_000).len();
    assert_eq!([late(1), late(2)], [1, 0]);
}

#[test]
fn slow_proofs_make_leases_late_and_every_open_or_recent_task_counts() {
    let mut world = World::with_worker(2);
    let [done, early, late] = std::array::from_fn(|_| world.submit());
    let attempt = world.grant(done);
    start(&mut world, done);
    world.now(60_000);
    // The worker's timing includes the load of the key.
    let result = Box::new(ProvenResult { proving_ms: 90_000, ..*world.proof(1) });
    world.done(Command::CompleteTask {
        task: done,
        attempt,
        worker: worker(),
        result,
        at: world.now,
    });
    assert_eq!(work_seconds(&world), [[2, 0, 1]]);
    for task in [early, late] {
        world.now(40_000);
        world.grant(task);
        start(&mut world, task);
    }
    let beyond = |left_ms| beyond(&world, 2, left_ms);
    assert_eq!(beyond(20_000), [(late, attempt)]);
    assert_eq!([beyond(19_999).len(), beyond(60_000).len()], [2, 0]);
    world.fail(late, FailureKind::ProverError);
    assert_eq!(work_seconds(&world), [[1, 1, 0]], "a task in back-off needs a worker");
}

#[test]
fn an_ended_task_counts_for_a_while_if_it_needed_a_worker() {
    let mut world = World::with_worker(2);
    let [tried, withdrawn] = std::array::from_fn(|_| world.submit());
    world.grant(tried);
    world.cancel(tried);
    world.cancel(withdrawn);
    world.now(59_999);
    assert_eq!(work_seconds(&world), [[0, 0, 1]]);
    world.now(1);
    assert!(work_seconds(&world).is_empty());
}

#[test]
fn a_fleet_that_was_just_lost_is_not_turned_off() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    let is_off = |world: &World, since| world.ledger.is_fleet_off(world.task(task), since);
    assert!(!is_off(&world, START));
    world.now(10);
    world.lose(1);
    assert!(!is_off(&world, START) && is_off(&world, world.now));
}
