//! The keys of circuits, and what happens to tasks when a key is replaced.

use super::*;

fn with_key(key: u8) -> Circuit {
    Circuit {
        proving_key: Digest([key; 32]),
        verifying_key: Digest([key + 1; 32]),
        verifying_key_bytes: vec![key],
        ..circuit()
    }
}

fn replacement(key: u8) -> Command {
    Command::ReplaceKey { replaced: circuit().verifying_key, circuit: Box::new(with_key(key)) }
}

#[test]
fn a_replaced_key_costs_tasks_in_hand_no_attempt_and_finished_ones_keep_it() {
    let mut world = World::with_worker(2);
    let done = world.completed();
    let open = world.submit();
    let attempt = world.grant(open);
    let outcome = world.done(replacement(40));
    assert!(outcome.events.contains(&Event::LeaseRevoked {
        task: open,
        attempt,
        worker: worker()
    }));
    assert!(outcome.events.contains(&Event::CircuitRegistered(circuit().id)));
    let task = world.task(open);
    assert_eq!((task.status(), task.attempts_used), (TaskStatus::Pending, 0));
    let TaskState::Completed { verifying_key, .. } = world.task(done).state else {
        panic!("not completed")
    };
    assert_eq!(world.ledger.circuit_of_key(verifying_key), Some(&circuit()));
    assert_eq!(world.ledger.circuit(&circuit().id), Some(&with_key(40)));

    // The ledger rejects the proof that was in progress with the old key, and accepts the next one.
    let public_inputs = task.public_inputs.clone();
    let now = world.now;
    let new_key = with_key(40).verifying_key;
    let complete = |attempt, verifying_key| {
        let proof = vec![7];
        let public_inputs = public_inputs.clone();
        let result =
            ProvenResult { proof, public_inputs, verifying_key, proving_ms: 1, verifying_ms: 1 };
        Command::CompleteTask {
            task: open,
            attempt,
            worker: worker(),
            result: Box::new(result),
            at: now,
        }
    };
    let late = complete(attempt, circuit().verifying_key);
    assert_eq!(world.apply(late).reply, Err(Rejection::ResultMismatch(open)));
    let next = world.grant(open);
    world.done(complete(next, new_key));
}

#[test]
fn a_replacement_counts_once_and_only_for_the_key_that_it_names() {
    let mut world = World::with_worker(1);
    assert_eq!(
        world.done(replacement(40)).touched.len(),
        3,
        "meta, the circuit and the former key"
    );
    assert_eq!(world.done(replacement(40)).events, []);
    assert_eq!(
        world.apply(replacement(50)).reply,
        Err(Rejection::CircuitConflict),
        "its key is gone"
    );
    let back =
        Command::ReplaceKey { replaced: with_key(40).verifying_key, circuit: Box::new(circuit()) };
    assert_eq!(
        world.apply(back).reply,
        Err(Rejection::CircuitConflict),
        "a key that was replaced stays so"
    );
    let other = Circuit { constraint_digest: Digest([9; 32]), ..with_key(60) };
    let other =
        Command::ReplaceKey { replaced: with_key(40).verifying_key, circuit: Box::new(other) };
    assert_eq!(
        world.apply(other).reply,
        Err(Rejection::CircuitConflict),
        "it is for another circuit"
    );
}

#[test]
fn keys_stay_as_they_are_under_the_first_rules() {
    let mut ledger = Ledger::default();
    let mut apply = |index, command: &Command| {
        ledger.apply(LogPosition { term: TERM, index: LogIndex(index) }, command).reply
    };
    apply(1, &Command::RegisterCircuit(Box::new(circuit()))).unwrap();
    assert!(matches!(apply(2, &replacement(40)), Err(Rejection::Malformed(_))));
}
