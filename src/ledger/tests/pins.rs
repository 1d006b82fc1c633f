//! Tasks that name their verifying key.

use super::circuits::{id, user_circuit, user_key, world};
use super::versions::{NEW_KEY, REPLACED_KEY, completion, put, second, submit};
use super::*;

const THIRD_KEY: Digest = Digest([33; 32]);

fn pinned(world: &mut World, pin: Digest) -> NewTask {
    let task = world.fresh_id();
    NewTask {
        circuit: id(),
        files: world.ledger.user_circuit(&id()).map(UserCircuit::fingerprint),
        public_inputs: Vec::new(),
        options: TaskOptions { pinned_key: Some(pin), ..TaskOptions::default() },
        ..world.new_task(task)
    }
}

fn submit_pinned(world: &mut World, pin: Digest) -> Result<Reply, Rejection> {
    let new = pinned(world, pin);
    world.apply_submit(new).reply
}

fn withdraw(replaced: Digest) -> Command {
    let circuit = Box::new(Circuit { verifying_key: THIRD_KEY, ..user_key() });
    Command::ReplaceKey { replaced, circuit }
}

fn is_withdrawn(task: &Task) -> bool {
    matches!(&task.state, TaskState::Failed { reason: FailureReason::Permanent(cause), .. }
        if cause.kind == FailureKind::KeyWithdrawn)
}

#[test]
fn a_task_is_refused_unless_its_circuit_has_the_key_that_it_names() {
    let mut world = world();
    let other = Rejection::OtherKey { circuit: id(), present: REPLACED_KEY };
    assert_eq!(submit_pinned(&mut world, NEW_KEY), Err(other));
    world.done(put(PutCircuit { key: None, ..second() }));
    assert_eq!(submit_pinned(&mut world, REPLACED_KEY), Err(Rejection::NoKeyToPin(id())));
    assert_eq!(world.ledger.usage(TenantId::DEFAULT).open_tasks, 0);
}

#[test]
fn a_replay_must_name_the_same_key_and_outlasts_a_replacement() {
    let mut world = world();
    let replay = |world: &mut World, pinned_key| {
        let mut new = pinned(world, REPLACED_KEY);
        new.idempotency_key = Some(key("once"));
        new.options.pinned_key = pinned_key;
        world.apply_submit(new).reply
    };
    let task = only_task(replay(&mut world, Some(REPLACED_KEY)));
    world.done(put(second()));
    assert_eq!(only_task(replay(&mut world, Some(REPLACED_KEY))), task);
    for pin in [None, Some(NEW_KEY)] {
        assert_eq!(replay(&mut world, pin), Err(Rejection::IdempotencyConflict));
    }
}

#[test]
fn a_withdrawn_key_fails_the_tasks_that_name_it_and_no_proof_in_flight_completes_them() {
    let mut world = world();
    let [leased, pending] = [(); 2].map(|()| only_task(submit_pinned(&mut world, REPLACED_KEY)));
    let unpinned = submit(&mut world, &user_circuit());
    let attempt = world.grant(leased);
    let events = world.done(withdraw(REPLACED_KEY)).events;
    assert!(events.contains(&Event::LeaseRevoked { task: leased, attempt, worker: worker() }));
    assert!(is_withdrawn(world.task(leased)) && is_withdrawn(world.task(pending)));
    assert!(world.task(unpinned).is_open());
    for key in [REPLACED_KEY, THIRD_KEY] {
        assert!(world.apply(completion(&world, leased, key, 3)).reply.is_err());
    }
    assert_eq!(world.restored().unwrap(), world.ledger);
}

#[test]
fn sweeps_fail_the_rest_of_many_and_spare_a_former_version_that_still_has_the_key() {
    let mut world = world();
    let former = only_task(submit_pinned(&mut world, REPLACED_KEY));
    world.done(put(PutCircuit { key: Some(user_key()), ..second() }));
    let tasks: Vec<TaskId> = (0..=Policy::SWEEP_MAX)
        .map(|_| {
            let new = pinned(&mut world, REPLACED_KEY);
            only_task(world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply)
        })
        .collect();
    world.done(withdraw(REPLACED_KEY));
    let last = tasks[Policy::SWEEP_MAX];
    world.grant(last);
    let early = world.apply(completion(&world, last, THIRD_KEY, 3));
    assert_eq!(early.reply, Err(Rejection::ResultMismatch(last)));
    assert_eq!(world.restored().unwrap().next_sweep_at(), Some(UnixMillis(0)));
    world.sweep();
    assert!(tasks.iter().all(|task| is_withdrawn(world.task(*task))));
    assert_ne!(world.ledger.next_sweep_at(), Some(UnixMillis(0)));
    world.grant(former);
    world.done(completion(&world, former, REPLACED_KEY, 3));
}
