//! The normal work of a worker, its drain, and two processes with the same name.

use crate::actors::provers::{Gate, Scripted, real_prover, shared_keys};
use crate::actors::support::{LIMIT, LONG_LEASE, Rig, Worker, poll_until, profile};
use crate::workers::remote::{Guards, Remote, open_one, reach};
use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::tasks::Cancel;
use zkpnet_ledger::{Incarnation, TaskStatus, TenantId, WorkerId, WorkerState};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::{Groth16Prover, ProofMaker as _};
use zkpnet_worker::session::{Spool, WorkerProfile};

async fn in_progress(rig: &Rig, task: zkpnet_ledger::TaskId) {
    rig.ledger_says("it has begun", |ledger| {
        (ledger.task(task)?.status() == TaskStatus::InProgress).then_some(())
    })
    .await;
}

#[actix_rt::test]
async fn a_worker_proves_what_the_leader_hands_out_over_the_network() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let remote =
        Remote::start("worker-1", reach(&port.addr(), Guards::default()), real_prover()).await;
    remote.session.registered().await;
    assert_eq!(remote.coordinator.registered_with(), Some(port.addr().to_string()));
    for number in 1..=3 {
        let task = rig.submit(number).await;
        let view = rig.ended(task).await;
        assert_eq!((view.task.status(), view.task.attempts.len()), (TaskStatus::Completed, 1));
        assert_eq!(view.task.attempts[0].worker.as_str(), "worker-1");
    }
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

/// While the first proof is made, the worker already has the next task. So it makes the next proof
/// although it cannot reach a coordinator, not even to report the first one.
#[actix_rt::test]
async fn a_worker_holds_its_next_task_while_it_proves() {
    let folder = tempfile::tempdir().unwrap();
    let gate = Gate::closed();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let coordinator = reach(&port.addr(), Guards::default());
    let profile = WorkerProfile { capacity: 2, ..profile("worker-1") };
    let remote = Remote::with_profile(profile, coordinator, gate.prover()).await;
    remote.session.registered().await;
    for number in 1..=3 {
        rig.submit(number).await;
    }
    poll_until("it holds two tasks", async || (remote.session.status().leases == 2).then_some(()))
        .await;
    port.stop(Duration::ZERO).await;
    poll_until("it notices", async || remote.coordinator.registered_with().is_none().then_some(()))
        .await;
    assert_eq!(remote.session.unreported(), []);
    gate.open();
    poll_until("both are proved", async || (remote.session.unreported().len() == 2).then_some(()))
        .await;
    assert_eq!(rig.counters().tasks_completed, 0);
    rig.stop().await;
}

#[actix_rt::test]
async fn a_draining_worker_finishes_what_it_holds_and_is_given_nothing_new() {
    let folder = tempfile::tempdir().unwrap();
    let gate = Gate::closed();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let remote =
        Remote::start("worker-1", reach(&port.addr(), Guards::default()), gate.prover()).await;
    let held = rig.submit(1).await;
    in_progress(&rig, held).await;
    let session = remote.session.clone();
    let drain = actix_rt::spawn(async move { session.drain(LIMIT).await });
    rig.ledger_says("it drains", |ledger| {
        let worker = ledger.worker(&WorkerId::new("worker-1").unwrap())?;
        (worker.state == WorkerState::Draining).then_some(())
    })
    .await;
    let new = rig.submit(2).await;
    gate.open();
    drain.await.unwrap();
    assert_eq!(rig.view(held).await.task.status(), TaskStatus::Completed);
    let view = rig.view(new).await;
    assert_eq!((view.task.status(), view.task.attempts.len()), (TaskStatus::Pending, 0));
    assert_eq!(remote.session.unreported(), []);
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
async fn an_idle_worker_is_known_to_drain_when_its_drain_ends() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let coordinator = reach(&port.addr(), Guards::default());
    let remote = Remote::start("worker-1", coordinator, Gate::closed().prover()).await;
    remote.session.registered().await;
    remote.session.drain(LIMIT).await;
    // No polling: the process would exit now.
    let worker = WorkerId::new("worker-1").unwrap();
    let state = rig.raft.with_ledger(|ledger| ledger.worker(&worker).unwrap().state);
    assert_eq!(state, WorkerState::Draining);
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

/// The coordinator stops while the proof is being made. The worker finishes the proof, is stopped,
/// and starts again when the coordinator is back. The proof must count.
#[actix_rt::test]
async fn a_proof_that_nobody_acknowledged_is_reported_by_the_workers_next_life() {
    let folder = tempfile::tempdir().unwrap();
    let gate = Gate::closed();
    let never = Gate::closed();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let remote =
        Remote::start("worker-1", reach(&port.addr(), Guards::default()), gate.prover()).await;
    let task = rig.submit(1).await;
    in_progress(&rig, task).await;
    port.stop(Duration::ZERO).await;
    poll_until("it notices", async || remote.coordinator.registered_with().is_none().then_some(()))
        .await;
    gate.open();
    poll_until("the proof is made", async || {
        (remote.session.unreported().len() == 1).then_some(())
    })
    .await;
    remote.session.drain(Duration::from_millis(100)).await;
    assert_eq!(remote.session.status().unacknowledged, 1, "the drain lost a proof");
    let spool = Spool::of(folder.path(), &WorkerId::new("worker-1").unwrap());
    spool.write(&remote.session.unreported()).unwrap();
    assert!(rig.view(task).await.task.is_open());

    // The port is a new one, so reports of the first process do not arrive.
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let next =
        Remote::start("worker-1", reach(&port.addr(), Guards::default()), never.prover()).await;
    next.session.resume(spool.read().unwrap());
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    poll_until("it is acknowledged", async || next.session.unreported().is_empty().then_some(()))
        .await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
async fn a_second_running_process_of_a_name_is_told_to_take_another_one() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let start = async |addr: SocketAddr| {
        Remote::start("worker-1", reach(&addr, Guards::default()), real_prover()).await
    };
    let first = start(port.addr()).await;
    first.session.registered().await;
    let second = start(port.addr()).await;
    let problem = poll_until("it is refused", async || second.session.status().problem).await;
    assert_eq!(
        problem,
        "worker name worker-1 is in use by another running process; \
         give each worker its own worker.id"
    );
    let status = first.session.status();
    assert_eq!((status.incarnation, status.problem), (Some(Incarnation(1)), None));
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

/// The task is cancelled while its proof is being made. The prover is notified over the network and
/// ends between two phases. Nothing is reported, and the worker's only thread is free for the next
/// task.
#[actix_rt::test]
async fn a_proof_that_nobody_wants_any_more_ends_while_it_is_under_way() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    // This prover remembers no earlier proofs, so it has to make this one.
    let forgetful = Groth16Prover::new(Store::in_keys_dir(shared_keys()).unwrap());
    let (sender, outcome) = mpsc::channel();
    let prover = Scripted::prover(move |call, request, real| {
        if call > 0 {
            return real.make(request, &|| {});
        }
        let began = Instant::now();
        while !request.stop.is_stopped() && began.elapsed() < LIMIT {
            std::thread::yield_now();
        }
        let made = forgetful.make(request, &|| {});
        sender.send(made.as_ref().map(drop).map_err(|cause| cause.message().to_owned())).unwrap();
        made
    });
    let remote = Remote::start("worker-1", reach(&port.addr(), Guards::default()), prover).await;
    let unwanted = rig.submit(1).await;
    in_progress(&rig, unwanted).await;
    rig.tasks.cancel(Cancel { tenant: TenantId::DEFAULT, task: unwanted }).await.unwrap();
    let next = rig.submit(2).await;
    assert_eq!(rig.ended(next).await.task.status(), TaskStatus::Completed);
    assert_eq!(outcome.try_recv().unwrap(), Err("the proof was given up".to_owned()));
    assert_eq!(rig.view(unwanted).await.task.status(), TaskStatus::Cancelled);
    poll_until("it has no lease", async || (remote.session.status().leases == 0).then_some(()))
        .await;
    assert_eq!((rig.counters().tasks_completed, remote.session.unreported()), (1, vec![]));
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}
