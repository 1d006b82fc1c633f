//! The prover pool: what happens when a prover fails.

use crate::actors::provers::shared_key;
use crate::actors::support::{
    Gate, LONG_LEASE, Options, Rig, Scripted, Worker, poll_until, quick_policy, submission,
};
use bellman_groth16::Parameters;
use std::path::Path;
use std::sync::Arc;
use zkpnet_actors::runtime::{CpuPool, Supervisor};
use zkpnet_ledger::{
    AttemptEnd, CircuitId, Digest, FailureCause, FailureKind, FailureReason, Policy, Task,
    TaskState, TaskStatus,
};
use zkpnet_proof::{Bytes32, CircuitInput, KeyOrigin, MerkleWitness, ProvingKey, Stop};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::{Groth16Prover, NoProof, Prove, ProverPool};

fn causes(task: &Task) -> Vec<FailureKind> {
    let ends = task.attempts.iter().filter_map(|record| record.end.as_ref());
    ends.filter_map(|(_, end)| match end {
        AttemptEnd::Failed(cause) => Some(cause.kind),
        _ => None,
    })
    .collect()
}

#[actix_rt::test]
async fn a_panicking_prover_fails_one_attempt_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let prover = Scripted::prover(|call, request, real| {
        assert!(call != 1, "as planned: the prover");
        real.make(request, &|| {})
    });
    let rig = Rig::single(folder.path(), Worker::Session(prover), LONG_LEASE).await;
    let mut tasks = Vec::new();
    for number in 1..=3 {
        tasks.push(rig.submit(number).await);
    }
    let mut failed = Vec::new();
    for task in tasks {
        let view = rig.ended(task).await;
        assert_eq!(view.task.status(), TaskStatus::Completed);
        assert_eq!(view.task.attempts_used as usize, causes(&view.task).len());
        failed.extend(causes(&view.task));
    }
    assert_eq!(failed, [FailureKind::ProverPanicked]);
    let counters = rig.counters();
    assert_eq!(
        (counters.tasks_completed, counters.attempts_failed, counters.leases_lost),
        (3, 1, 0)
    );
    rig.stop().await;
}

#[actix_rt::test]
async fn a_task_whose_every_attempt_fails_keeps_every_cause() {
    let folder = tempfile::tempdir().unwrap();
    let prover = Scripted::prover(|call, _, _| match call {
        1 => panic!("as planned: the prover"),
        call => Err(FailureCause::new(FailureKind::ProverError, &format!("call {call}"))),
    });
    let policy = Policy { max_attempts_default: 3, ..quick_policy() };
    let options = Options { policy, ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::Session(prover), options).await;
    rig.ledger_says("the limits hold", |ledger| {
        (ledger.policy().max_attempts_default == 3).then_some(())
    })
    .await;
    let task = rig.submit(1).await;
    let view = rig.ended(task).await;
    assert!(matches!(
        view.task.state,
        TaskState::Failed { reason: FailureReason::AttemptsExhausted, .. }
    ));
    let expected =
        [FailureKind::ProverError, FailureKind::ProverPanicked, FailureKind::ProverError];
    assert_eq!(causes(&view.task), expected);
    rig.stop().await;
}

fn prove_request() -> Prove {
    let leaves = [Bytes32::new([1; 32]), Bytes32::new([2; 32])];
    let input = CircuitInput::MerklePoseidon(MerkleWitness::open(&leaves, 0).unwrap());
    Prove {
        circuit: CircuitId::new("merkle-poseidon-4").unwrap(),
        proving_key: Digest([9; 32]),
        constraints: None,
        input,
        witness: None,
        hints: Default::default(),
        stop: Stop::new(),
    }
}

#[actix_rt::test]
async fn a_key_that_is_not_there_leaves_the_task_untried() {
    let folder = tempfile::tempdir().unwrap();
    let (supervisor, _given_up) = Supervisor::launch();
    let prover = Arc::new(Groth16Prover::new(Store::in_keys_dir(folder.path()).unwrap()));
    let pool =
        ProverPool::launch(&supervisor, CpuPool::start("prover", 1, 1).unwrap(), prover).await;
    let NoProof::NotTried(reason) = pool
        .prove(prove_request(), std::time::Instant::now(), &Default::default(), || {})
        .await
        .result
        .unwrap_err()
    else {
        panic!("it was tried without a key");
    };
    assert!(reason.contains(&Digest([9; 32]).to_string()), "{reason}");
    assert_eq!(pool.held_keys(), std::collections::BTreeSet::new());
    supervisor.retire().await;
}

#[actix_rt::test]
async fn a_full_prover_queue_says_so_and_loses_nothing_that_it_took() {
    let (supervisor, _given_up) = Supervisor::launch();
    let gate = Gate::closed();
    let pass = gate.pass();
    let prover = Scripted::prover(move |_, _, _| {
        pass();
        Err(FailureCause::new(FailureKind::ProverError, "taken"))
    });
    let pool =
        ProverPool::launch(&supervisor, CpuPool::start("prover", 1, 1).unwrap(), prover).await;
    let asked: Vec<_> = (0..5)
        .map(|_| {
            let pool = pool.clone();
            actix_rt::spawn(async move {
                pool.prove(prove_request(), std::time::Instant::now(), &Default::default(), || {})
                    .await
                    .result
            })
        })
        .collect();
    // One proof is being made and at most one waits. So three are answered while the gate is
    // closed.
    poll_until("what finds no room is answered", async || {
        (asked.iter().filter(|asked| asked.is_finished()).count() >= 3).then_some(())
    })
    .await;
    gate.open();
    let responses = futures_util::future::join_all(asked).await;
    let responses: Vec<_> =
        responses.into_iter().map(|response| response.unwrap().unwrap_err()).collect();
    let is_taken = |response: &&NoProof| matches!(response, NoProof::Failed(cause) if cause.message() == "taken");
    let is_refused = |response: &&NoProof| matches!(response, NoProof::NotTried(why) if why.contains("queue is full"));
    let taken = responses.iter().filter(is_taken).count();
    let refused = responses.iter().filter(is_refused).count();
    assert!(taken >= 1 && taken + refused == 5, "{responses:?}");
    supervisor.retire().await;
}

#[actix_rt::test]
async fn a_witness_that_two_workers_find_wrong_fails_the_task() {
    let folder = tempfile::tempdir().unwrap();
    let prover = || {
        Scripted::prover(|_, _, _| {
            Err(FailureCause::new(FailureKind::WitnessUnsatisfied, "as planned"))
        })
    };
    let rig = Rig::single(folder.path(), Worker::Session(prover()), LONG_LEASE).await;
    rig.newest_rules().await;
    rig.employ("worker-2", prover()).await.registered().await;
    let task = rig.tasks.submit(submission(1)).await.unwrap().task;
    let view = rig.ended(task).await;
    assert!(matches!(
        view.task.state,
        TaskState::Failed { reason: FailureReason::Permanent(_), .. }
    ));
    assert_eq!((view.task.attempts.len(), view.task.attempts_used), (2, 1));
    rig.stop().await;
}

/// Stores a key in which one point is replaced by another. The file matches its digest, so only a
/// proof can show that the key is wrong.
fn store_altered_key(folder: &Path) -> Store {
    let mut bytes = Vec::new();
    shared_key().write(&mut bytes).unwrap();
    let mut parameters = Parameters::<blstrs::Bls12>::read(&bytes[..], false).unwrap();
    let other = parameters.h[1];
    Arc::make_mut(&mut parameters.h)[0] = other;
    let key = ProvingKey::new(shared_key().circuit(), KeyOrigin::Dev, parameters).unwrap();
    super::provers::put_pair(folder, &key);
    Store::in_keys_dir(folder).unwrap()
}

#[actix_rt::test]
async fn a_proof_that_came_out_false_is_never_reported() {
    let folder = tempfile::tempdir().unwrap();
    let keys = tempfile::tempdir().unwrap();
    let prover = Groth16Prover::new(store_altered_key(keys.path()));
    let policy = Policy { max_attempts_default: 2, ..quick_policy() };
    let options = Options { policy, keys: keys.path(), ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::Session(Arc::new(prover)), options).await;
    rig.ledger_says("the limits hold", |ledger| {
        (ledger.policy().max_attempts_default == 2).then_some(())
    })
    .await;
    let task = rig.submit(1).await;
    let view = rig.ended(task).await;
    assert_eq!(view.proof, None, "a false proof got through");
    assert!(matches!(
        view.task.state,
        TaskState::Failed { reason: FailureReason::AttemptsExhausted, .. }
    ));
    assert_eq!(causes(&view.task), [FailureKind::InvalidProof; 2]);
    // The worker found the wrong proof itself and sent nothing to the coordinator, which would give
    // another message.
    for record in &view.task.attempts {
        let Some((_, AttemptEnd::Failed(cause))) = &record.end else { panic!("{record:?}") };
        assert_eq!(cause.message(), zkpnet_proof::loaded::AttemptError::WrongProof.to_string());
    }
    rig.stop().await;
}
