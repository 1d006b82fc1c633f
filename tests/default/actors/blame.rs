//! The owners of failures in tasks of a user's circuit. No coordinator checks these witnesses.

use crate::actors::support::{Hand, LONG_LEASE, Rig, Worker, poll_until, submission};
use crate::actors::workers::{lease_of, proof_of};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;
use zkpnet_actors::coordinator::circuits::{big_endian, registration};
use zkpnet_actors::coordinator::tasks::Statement;
use zkpnet_actors::coordinator::worker_registry::{Assignment, AttemptUpdate, WorkerStatus};
use zkpnet_ledger::{
    AttemptEnd, CircuitId, Command, Digest, FailureCause, FailureKind, FailureReason, FileRef,
    Ledger, TaskId, TaskState, TaskStatus, UserCircuit,
};
use zkpnet_proof::circom::verifier_of_key;
use zkpnet_proof::{KeyOrigin, Stop, UserInput};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::ProofMaker;
use zkpnet_worker::prover_pool::{Groth16Prover, Prove};

fn age_check(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom/bn128/age_check").join(file)
}

fn circuit() -> CircuitId {
    CircuitId::users("age-check").unwrap()
}

/// A public signal as the ledger has it.
fn signal(value: u32) -> Digest {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&value.to_le_bytes());
    big_endian(&bytes)
}

/// A node with the circuit `age_check`, and a real prover for the test's workers.
struct CircuitNode {
    rig: Rig,
    prover: Groth16Prover,
    /// The constraints, the generator and the names.
    files: [Digest; 3],
    folder: TempDir,
}

impl CircuitNode {
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::in_keys_dir(folder.path().join("keys")).unwrap();
        let stored = |file| store.put(&mut File::open(age_check(file)).unwrap()).unwrap();
        let files = ["circuit.r1cs", "own.wasm", "circuit.sym"].map(stored);
        let [constraints, generator, symbols, key] =
            [files[0], files[1], files[2], stored("circuit.zkey")]
                .map(|file| FileRef { digest: file, bytes: 1 });
        let verifier = verifier_of_key(&age_check("circuit.zkey")).unwrap();
        let origin = KeyOrigin::Imported;
        let key = registration(&circuit(), constraints.digest, key.digest, &verifier, origin);
        let circuit = UserCircuit {
            id: circuit(),
            constraints,
            generator: Some(generator),
            symbols: Some(symbols),
            memory_bytes: 0,
            // Without its details, a circuit does not count as one that coordinators check.
            details: Vec::new(),
        };
        let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
        rig.newest_rules().await;
        let add = Command::PutCircuit(Box::new(zkpnet_ledger::PutCircuit {
            circuit,
            public_signals: key.public_inputs,
            key: Some(key),
            needs_newer_worker: false,
            replace: false,
        }));
        rig.node.propose(add).await.unwrap().reply.unwrap();
        Self { rig, prover: Groth16Prover::new(store), files, folder }
    }

    /// Submits a true statement about this age. The task knows `outputs` and its public inputs.
    async fn submit(&self, years: u32, outputs: &[Digest], max_attempts: u32) -> TaskId {
        let inputs = format!(r#"{{"birth":[2000,1,2],"salt":7,"today":20261217,"years":{years}}}"#);
        let [constraints, generator, symbols] = self.files;
        let input = UserInput {
            constraints,
            generator: Some(generator),
            symbols: Some(symbols),
            inputs: inputs.into_bytes(),
        };
        let public_inputs = [outputs, &[signal(20_261_217), signal(years)]].concat();
        let mut request = submission(0);
        request.statement = Statement::User { circuit: circuit(), input, public_inputs };
        request.options.max_attempts = Some(max_attempts);
        self.rig.tasks.submit(request).await.unwrap().task
    }

    /// A valid proof, followed by its public signals.
    fn proof(&self, assignment: Assignment) -> Vec<u8> {
        let Assignment { circuit, proving_key, constraints, input, .. } = assignment;
        let request = Prove {
            circuit,
            proving_key,
            constraints,
            input,
            witness: None,
            hints: Default::default(),
            stop: Stop::new(),
        };
        self.prover.make(&request, &|| {}).unwrap().bytes().to_vec()
    }

    /// Says that the input is wrong, with the self-test that the protocol prescribes.
    fn verdict(&self, assignment: &Assignment) -> AttemptUpdate {
        let challenge = (assignment.task.0.as_u64_pair().1 / 2) ^ u64::from(assignment.attempt.0);
        let cause = FailureCause::new(FailureKind::WitnessUnsatisfied, "as planned");
        AttemptUpdate::Verdict { cause, self_test: self.prover.self_test(challenge).unwrap() }
    }

    /// Waits until the worker is paused. Returns the reason.
    async fn paused(&self, hand: &Hand) -> String {
        poll_until("the worker is paused", async || {
            let workers = self.rig.tasks.workers().await.unwrap();
            workers.into_iter().find(|view| view.worker.id == hand.name)?.paused
        })
        .await
        .reason
    }
}

fn proven(proof: Vec<u8>) -> AttemptUpdate {
    AttemptUpdate::Proven { proof, proving: Duration::from_millis(1), checked: None }
}

#[actix_rt::test]
async fn the_valid_proof_of_another_task_is_refused_and_its_worker_is_blamed() {
    let node = CircuitNode::start().await;
    let mut cheat = Hand::join(&node.rig, "cheat", 1).await;
    let first = node.submit(18, &[], 1).await;
    let assignment = cheat.assignment().await;
    let lease = lease_of(&assignment);
    let other_proof = node.proof(assignment);
    cheat.report(lease, proven(other_proof.clone())).await.unwrap();
    let output = node.rig.ended(first).await.task.public_inputs[0];
    let mut relabelled = other_proof.clone();
    let years = relabelled.len() - 32;
    relabelled[years] = 21;
    let without_signals = other_proof[..other_proof.len() - 3 * 32].to_vec();
    for outputs in [&[output][..], &[]] {
        let task = node.submit(21, outputs, 4).await;
        for forged in [&other_proof, &relabelled, &without_signals] {
            let lease = lease_of(&cheat.assignment().await);
            cheat.report(lease, proven(forged.clone())).await.unwrap();
            let record = node.rig.view(task).await.task;
            let attempt =
                record.attempts.iter().find(|attempt| attempt.attempt == lease.1).unwrap();
            let Some((_, AttemptEnd::Failed(cause))) = &attempt.end else { panic!("{record:?}") };
            assert_eq!(cause.kind, FailureKind::InvalidProof);
        }
        assert_eq!(node.paused(&cheat).await, "invalid_proof");
        cheat.drain().await.unwrap();
        // The pause follows the failure's commit, so another lease can come between them.
        if let Some(lease) = node.rig.view(task).await.task.lease() {
            cheat.report((task, lease.attempt), AttemptUpdate::GivenBack).await.unwrap();
        }
        // This worker proves the task, and cheats in the next round.
        cheat = Hand::join(&node.rig, &format!("next-{}", outputs.len()), 1).await;
        let assignment = cheat.assignment().await;
        cheat.report(lease_of(&assignment), proven(node.proof(assignment))).await.unwrap();
        let proved = node.rig.ended(task).await.task.public_inputs;
        assert_eq!(proved, [output, signal(20_261_217), signal(21)]);
    }
    node.rig.stop().await;
}

#[actix_rt::test]
async fn a_worker_is_blamed_when_another_proves_the_tasks_that_it_has_condemned() {
    let node = CircuitNode::start().await;
    let mut liar = Hand::join(&node.rig, "a-liar", 1).await;
    let mut healthy = Hand::join(&node.rig, "healthy", 1).await;
    for years in 1..=3 {
        assert_eq!(liar.beat(&[]).await.unwrap(), WorkerStatus::Active);
        let task = node.submit(years, &[], 1).await;
        let assignment = liar.assignment().await;
        liar.report(lease_of(&assignment), node.verdict(&assignment)).await.unwrap();
        let assignment = healthy.assignment().await;
        healthy.report(lease_of(&assignment), proven(node.proof(assignment))).await.unwrap();
        assert_eq!(node.rig.ended(task).await.task.status(), TaskStatus::Completed);
    }
    assert_eq!(node.paused(&liar).await, "witness_unsatisfied");
    node.rig.stop().await;
}

#[actix_rt::test]
async fn a_circuit_that_fails_on_the_only_worker_is_paused_there_and_holds_up_no_other() {
    let node = CircuitNode::start().await;
    let mut only = Hand::join(&node.rig, "only", 1).await;
    for years in 1..=20 {
        node.submit(years, &[], 9).await;
    }
    let healthy = node.rig.submit(1).await;
    // Its key is made on demand. Without it the worker has one circuit, and is paused as a whole.
    let both = |ledger: &Ledger| (ledger.circuits().count() == 2).then_some(());
    node.rig.ledger_says("both circuits have keys", both).await;
    let mut failures = 0;
    let assignment = loop {
        let assignment = only.assignment().await;
        if assignment.task == healthy {
            break assignment;
        }
        let cause = FailureCause::new(FailureKind::ProverError, "as planned");
        only.report(lease_of(&assignment), AttemptUpdate::Failed(cause)).await.unwrap();
        failures += 1;
    };
    // The pause follows the failure's commit, so other leases can come between them.
    assert!((3..10).contains(&failures), "{failures}");
    let view = node.rig.tasks.workers().await.unwrap().remove(0);
    assert!(view.paused.is_none(), "{view:?}");
    let (paused, pause) = &view.paused_circuits[0];
    assert_eq!((paused, pause.reason.as_str()), (&circuit(), "prover_error"));
    let pauses = node.rig.tasks.condition().await.unwrap().pauses;
    assert_eq!((pauses.workers, pauses.partly, pauses.stalls_tasks), (0, 1, true));
    only.report(lease_of(&assignment), proof_of(assignment)).await.unwrap();
    assert_eq!(node.rig.ended(healthy).await.task.status(), TaskStatus::Completed);
    node.rig.stop().await;
}

#[actix_rt::test]
async fn a_lone_verdict_stands_only_with_a_self_test_for_its_own_lease() {
    let node = CircuitNode::start().await;
    let mut lone = Hand::join(&node.rig, "lone", 1).await;
    let task = node.submit(1, &[], 1).await;
    let assignment = lone.assignment().await;
    let verdict = node.verdict(&assignment);
    lone.report(lease_of(&assignment), verdict.clone()).await.unwrap();
    let state = node.rig.view(task).await.task.state;
    assert!(matches!(state, TaskState::Failed { reason: FailureReason::Permanent(_), .. }));

    let task = node.submit(2, &[], 1).await;
    let cause = FailureCause::new(FailureKind::CircuitUnusable, "as planned");
    let untested = AttemptUpdate::Verdict { cause, self_test: Vec::new() };
    for update in [verdict.clone(), untested, verdict] {
        let lease = lease_of(&lone.assignment().await);
        lone.report(lease, update).await.unwrap();
    }
    assert_eq!(node.paused(&lone).await, "self_test_failed");
    let record = node.rig.view(task).await.task;
    assert_eq!((record.is_open(), record.attempts_used), (true, 0));
    node.rig.stop().await;
}

#[actix_rt::test]
async fn a_new_leader_waits_for_the_second_worker_to_register() {
    let mut node = CircuitNode::start().await;
    let liar = Hand::join(&node.rig, "a-liar", 1).await;
    let healthy = Hand::join(&node.rig, "healthy", 1).await;
    node.rig.stop().await;
    node.rig = Rig::single(node.folder.path(), Worker::None, LONG_LEASE).await;
    let mut liar = liar.at(&node.rig);
    let mut healthy = healthy.at(&node.rig);
    liar.register(1).await.unwrap();
    let task = node.submit(1, &[], 1).await;
    for round in 1..=3 {
        let assignment = liar.assignment().await;
        if round == 3 {
            healthy.register(1).await.unwrap();
        }
        liar.report(lease_of(&assignment), node.verdict(&assignment)).await.unwrap();
    }
    let assignment = healthy.assignment().await;
    healthy.report(lease_of(&assignment), proven(node.proof(assignment))).await.unwrap();
    assert_eq!(node.rig.ended(task).await.task.status(), TaskStatus::Completed);
    node.rig.stop().await;
}

/// They send no self-test, and report a stale key as an invalid proof.
#[actix_rt::test]
async fn older_workers_confirm_each_other_and_are_not_paused() {
    let node = CircuitNode::start().await;
    let mut hands = [Hand::join(&node.rig, "a", 1).await, Hand::join(&node.rig, "b", 1).await];
    let kinds = [
        (FailureKind::WitnessUnsatisfied, FailureKind::WitnessUnsatisfied),
        (FailureKind::InvalidProof, FailureKind::CircuitUnusable),
    ];
    for (reported, recorded) in kinds.repeat(3) {
        let task = node.submit(1, &[], 1).await;
        for hand in &mut hands {
            let lease = lease_of(&hand.assignment().await);
            hand.report(lease, AttemptUpdate::Failed(FailureCause::new(reported, "why")))
                .await
                .unwrap();
            assert_eq!(hand.beat(&[]).await.unwrap(), WorkerStatus::Active);
        }
        let expected = FailureReason::Permanent(FailureCause::new(recorded, "why"));
        let state = node.rig.view(task).await.task.state;
        assert!(matches!(&state, TaskState::Failed { reason, .. } if *reason == expected));
    }
    node.rig.stop().await;
}
