//! Workers that fail, hang, or impersonate others. No task may fail because of them.

use crate::actors::provers::Prover;
use crate::actors::support::{
    LONG_LEASE, Options, Rig, SHORT_LEASE, Scripted, Worker, members, poll_until, profile,
    real_prover,
};
use crate::actors::workers::{Hand, lease_of, proof_of};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc;
use zkpnet_actors::coordinator::worker_registry::{
    AttemptUpdate, Idle, Order, WorkerError, WorkerLink, WorkerStatus,
};
use zkpnet_ledger::{
    Attempt, Command, FailureCause, FailureKind, Incarnation, Rejection, TaskStatus, WorkerId,
    WorkerState,
};
use zkpnet_proof::ProofBytes;
use zkpnet_raft::{InProcessNetwork, NodeId};
use zkpnet_worker::prover_pool::ProofOutput;
use zkpnet_worker::session::WorkerProfile;

/// A prover that always fails with this kind of failure.
fn failing(kind: FailureKind) -> Prover {
    Scripted::prover(move |_, _, _| Err(FailureCause::new(kind, "as planned")))
}

/// A prover that returns the proof of its first task for every task.
fn repeating() -> Prover {
    let first: OnceLock<ProofBytes> = OnceLock::new();
    Scripted::prover(move |_, request, real| {
        let made = real.make(request, &|| {})?;
        let own = made.checked().map(|proof| *proof.proof()).unwrap();
        Ok(ProofOutput::Unchecked(*first.get_or_init(|| own)))
    })
}

async fn all_complete_beside(broken: Prover, capacity: u32) {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    rig.newest_rules().await;
    let broken_profile = WorkerProfile { capacity, ..profile("a-broken-one") };
    let broken = rig.employ_for(broken_profile, broken).await;
    let healthy = rig.employ("healthy", real_prover()).await;
    tokio::join!(broken.registered(), healthy.registered());
    let mut tasks = Vec::new();
    for number in 1..=40 {
        tasks.push(rig.submit(number).await);
    }
    for task in tasks {
        let view = rig.ended(task).await;
        assert_eq!(view.task.status(), TaskStatus::Completed, "{:?}", view.task);
    }
    rig.stop().await;
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn all_tasks_complete_beside_a_worker_that_fails_at_once() {
    for capacity in [1, 64] {
        all_complete_beside(failing(FailureKind::ProverError), capacity).await;
    }
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn all_tasks_complete_beside_a_worker_that_finds_every_witness_wrong() {
    for capacity in [1, 64] {
        all_complete_beside(failing(FailureKind::WitnessUnsatisfied), capacity).await;
        all_complete_beside(failing(FailureKind::InputUnreadable), capacity).await;
    }
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn all_tasks_complete_beside_a_worker_whose_proofs_do_not_hold() {
    for capacity in [1, 64] {
        all_complete_beside(repeating(), capacity).await;
    }
}

#[actix_rt::test]
async fn a_worker_that_fails_again_and_again_is_paused_and_every_node_can_tell() {
    let folder = tempfile::tempdir().unwrap();
    let rig =
        Rig::single(folder.path(), Worker::Session(failing(FailureKind::ProverError)), SHORT_LEASE)
            .await;
    let mut fleet_changes = rig.registry.fleet_changes();
    fleet_changes.mark_unchanged();
    let mut numbers = 1..;
    rig.submit(numbers.next().unwrap()).await;
    loop {
        let paused = poll_until("it is paused", async || {
            rig.tasks.workers().await.unwrap().remove(0).paused
        })
        .await;
        assert_eq!((paused.worker.as_str(), paused.reason.as_str()), ("worker-1", "prover_error"));
        assert!(paused.failures >= 3);
        assert!(fleet_changes.has_changed().unwrap(), "the scheduler is not told of the pause");
        let counted = rig.tasks.health().await.unwrap().workers.paused;
        // A lease that was planned just before the pause reaches the log during these submissions.
        for number in numbers.by_ref().take(4) {
            rig.submit(number).await;
        }
        let granted = rig.counters().leases_granted;
        for number in numbers.by_ref().take(8) {
            rig.submit(number).await;
        }
        let granted_since = rig.counters().leases_granted - granted;
        // On a busy machine the pause may have ended meanwhile. The next one is longer.
        if rig.node.now() < paused.until {
            assert_eq!((counted, granted_since), (1, 0), "a paused worker was given a task");
            break;
        }
    }
    rig.stop().await;
}

#[actix_rt::test]
async fn a_task_that_is_held_for_too_long_goes_to_another_worker_though_its_holder_lives() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options {
        lease: Duration::from_secs(2),
        attempt_max: Duration::from_millis(300),
        ..Options::default()
    };
    let rig = Rig::single_with(folder.path(), Worker::None, options).await;
    let mut stuck = Hand::join(&rig, "stuck", 2).await;
    let task = rig.submit(1).await;
    let lease = lease_of(&stuck.assignment().await);
    stuck.report(lease, AttemptUpdate::Started).await.unwrap();
    poll_until("the lease ends", async || {
        stuck.beat(&[lease]).await.unwrap();
        rig.view(task).await.task.lease().is_none().then_some(())
    })
    .await;
    assert_eq!(rig.view(task).await.task.attempts_used, 1);
    // A worker that still reports the expired lease has a prover that hangs.
    poll_until("the worker is paused", async || {
        (stuck.beat(&[lease]).await.unwrap() == WorkerStatus::Paused).then_some(())
    })
    .await;
    let healthy = rig.employ("healthy", real_prover()).await;
    healthy.registered().await;
    let view = rig.ended(task).await;
    assert_eq!((view.task.status(), view.task.attempts.len()), (TaskStatus::Completed, 2));
    rig.stop().await;
}

#[actix_rt::test]
async fn the_task_of_a_starved_worker_goes_to_another_as_well_and_the_first_proof_wins() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let mut starved = Hand::join(&rig, "starved", 1).await;
    let task = rig.submit(1).await;
    let assignment = starved.assignment().await;
    let lease = lease_of(&assignment);
    starved.report(lease, AttemptUpdate::Started).await.unwrap();
    let idle = [(lease, Idle { still: Duration::ZERO, starved: LONG_LEASE * 2 })];
    let alone = starved.beat_with(&[lease], idle.into()).await;
    assert_eq!(alone, Ok(WorkerStatus::Active));

    let mut second = Hand::join(&rig, "second", 1).await;
    assert_eq!(starved.beat_with(&[lease], idle.into()).await, Ok(WorkerStatus::Paused));
    assert_eq!(second.assignment().await.task, task);
    starved.report(lease, proof_of(assignment)).await.unwrap();
    let record = rig.ended(task).await.task;
    assert_eq!((record.status(), record.attempts_used), (TaskStatus::Completed, 0));
    rig.stop().await;
}

#[actix_rt::test]
async fn a_worker_cannot_speak_for_another_one() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let mut victim = Hand::join(&rig, "victim", 1).await;
    let task = rig.submit(1).await;
    let assignment = victim.assignment().await;
    let lease = lease_of(&assignment);
    // The impostor knows all that others can read over HTTP: the name, the attempt and the task.
    let mut impostor = Hand::applicant(&rig, "victim");
    impostor.incarnation = victim.incarnation;
    let refused = Err(WorkerError::Refused(Rejection::StaleIncarnation(victim.name.clone())));
    let failure = AttemptUpdate::Failed(FailureCause::new(FailureKind::ProverError, "forged"));
    let bad_proof =
        AttemptUpdate::Proven { proof: vec![1; 192], proving: Duration::ZERO, checked: None };
    for forged in [AttemptUpdate::Started, AttemptUpdate::GivenBack, failure, bad_proof] {
        assert_eq!(impostor.report(lease, forged).await, refused);
    }
    assert_eq!(impostor.drain().await, refused);
    assert!(impostor.beat(&[]).await.is_err());
    let record = rig.view(task).await.task;
    assert_eq!((record.status(), record.attempts_used), (TaskStatus::Assigned, 0));
    let state = rig.raft.with_ledger(|ledger| ledger.worker(&victim.name).unwrap().state);
    assert_eq!(state, WorkerState::Active);
    victim.report(lease, proof_of(assignment)).await.unwrap();
    assert_eq!(rig.view(task).await.task.status(), TaskStatus::Completed);
    rig.stop().await;
}

/// This must also work before the worker has registered with the new leader.
#[actix_rt::test]
async fn a_new_leader_knows_who_speaks_for_a_worker() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let mut worker = Hand::join(&rig, "worker", 1).await;
    let task = rig.submit(1).await;
    let assignment = worker.assignment().await;
    let lease = lease_of(&assignment);
    rig.stop().await;
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let worker = worker.at(&rig);
    let failure = || AttemptUpdate::Failed(FailureCause::new(FailureKind::ProverError, "forged"));
    let refused = Err(WorkerError::Refused(Rejection::StaleIncarnation(worker.name.clone())));
    assert_eq!(Hand::applicant(&rig, "worker").report(lease, failure()).await, refused);
    worker.report(lease, AttemptUpdate::Started).await.unwrap();
    worker.report(lease, proof_of(assignment)).await.unwrap();
    assert_eq!(rig.view(task).await.task.status(), TaskStatus::Completed);
    rig.stop().await;
}

/// The leader commits a lease and dies before it sends the order.
#[actix_rt::test]
async fn an_order_that_was_lost_with_the_leader_costs_neither_time_nor_an_attempt() {
    let folder = tempfile::tempdir().unwrap();
    let network = InProcessNetwork::default();
    let mut rigs = Vec::new();
    for number in 1..=3 {
        rigs.push(
            Rig::member(number, folder.path(), &network, Worker::None, Options::default()).await,
        );
    }
    rigs[0].raft.initialize(members(3)).await.unwrap();
    let leader = async |may: &dyn Fn(usize) -> bool| {
        poll_until("one leads", async || {
            rigs.iter()
                .enumerate()
                .position(|(position, rig)| may(position) && rig.scheduler.is_enabled())
        })
        .await
    };
    let old = leader(&|_| true).await;
    let (sender, orders) = mpsc::unbounded_channel();
    let is_cut = Arc::new(AtomicBool::new(true));
    let is_lost = Arc::new(AtomicBool::new(false));
    let cut = Arc::clone(&is_cut);
    let lost = Arc::clone(&is_lost);
    let link: WorkerLink = Arc::new(move |order: Order| {
        if !cut.load(Ordering::SeqCst) {
            let _ = sender.send(order);
        } else if matches!(order, Order::Assign(_)) {
            lost.store(true, Ordering::SeqCst);
        }
        Ok(())
    });
    let hand = Hand::join_by(&rigs[old], "hand", 1, link, orders).await;
    let task = rigs[old].submit(1).await;
    rigs[old].ledger_says("it is leased", |ledger| ledger.task(task)?.lease().map(drop)).await;
    poll_until("the order is lost", async || is_lost.load(Ordering::SeqCst).then_some(())).await;
    network.isolate(NodeId(old as u64 + 1), (1..=3).map(NodeId));
    is_cut.store(false, Ordering::SeqCst);
    let new = leader(&|position| position != old).await;
    let mut hand = hand.at(&rigs[new]);
    poll_until("it registers", async || hand.register(1).await.ok()).await;
    // The lease lasts for ten minutes, so it has not expired.
    let assignment = hand.assignment().await;
    assert_eq!(lease_of(&assignment), (task, Attempt(2)));
    assert_eq!(rigs[new].view(task).await.task.attempts_used, 0);
    // The worker keeps a lease that it reports as held.
    hand.register_holding(1, &[(task, Attempt(2))]).await.unwrap();
    assert_eq!(rigs[new].view(task).await.task.latest_attempt, Attempt(2));
    for rig in &rigs {
        rig.supervisor.retire().await;
        rig.raft.shutdown().await.unwrap();
    }
}

#[actix_rt::test]
async fn a_worker_that_counts_as_draining_and_does_not_drain_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::Session(real_prover()), SHORT_LEASE).await;
    let worker = WorkerId::new("worker-1").unwrap();
    rig.newest_rules().await;
    let drain = Command::DrainWorker { worker: worker.clone(), incarnation: Incarnation(1) };
    rig.node.propose(drain).await.unwrap().reply.unwrap();
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    let life = rig.raft.with_ledger(|ledger| ledger.worker(&worker).unwrap().incarnation);
    assert_eq!(life, Incarnation(1), "it lost what it held");
    rig.stop().await;
}
