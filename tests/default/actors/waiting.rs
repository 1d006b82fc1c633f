//! Tasks that wait inside a worker: they lose no attempt, and they make way for a quiet tenant.

use crate::actors::support::{
    Gate, LONG_LEASE, Options, Prover, Rig, Scripted, Worker, poll_until, profile, real_prover,
    submission,
};
use crate::actors::workers::{Hand, lease_of, proof_of};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::tasks::Submit;
use zkpnet_actors::coordinator::worker_registry::WorkerStatus;
use zkpnet_ledger::{
    CircuitId, Command, FailureCause, Ledger, Quota, Reply, TaskStatus, TenantId, TenantName,
};
use zkpnet_worker::prover_pool::{ProofMaker, ProofOutput, Prove};
use zkpnet_worker::session::WorkerProfile;

#[actix_rt::test]
async fn a_task_that_waits_in_a_worker_for_longer_than_an_attempt_may_take_loses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let attempt_max = Duration::from_millis(50);
    let options = Options { attempt_max, ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::None, options).await;
    let mut hand = Hand::join(&rig, "hand", 1).await;
    let task = rig.submit(1).await;
    let assignment = hand.assignment().await;
    let lease = lease_of(&assignment);
    hand.beat(&[lease]).await.unwrap();
    let began = Instant::now();
    poll_until("the time of several attempts has passed", async || {
        let has_passed = began.elapsed() > 4 * attempt_max;
        assert_eq!(hand.beat(&[lease]).await, Ok(WorkerStatus::Active));
        has_passed.then_some(())
    })
    .await;
    hand.report(lease, proof_of(assignment)).await.unwrap();
    let task = rig.ended(task).await.task;
    assert_eq!((task.status(), task.attempts.len()), (TaskStatus::Completed, 1));
    rig.stop().await;
}

/// A prover that waits before each proof, as for a key that is being fetched.
struct Loading<F> {
    wait: F,
    real: Prover,
}

impl<F: Fn() + Send + Sync + 'static> ProofMaker for Loading<F> {
    fn make(&self, request: &Prove, started: &dyn Fn()) -> Result<ProofOutput, FailureCause> {
        (self.wait)();
        self.real.make(request, started)
    }

    fn held_keys(&self) -> BTreeSet<CircuitId> {
        BTreeSet::new()
    }
}

#[actix_rt::test]
async fn a_worker_reports_the_start_only_after_its_wait() {
    let folder = tempfile::tempdir().unwrap();
    let gate = Gate::closed();
    let prover = Arc::new(Loading { wait: gate.pass(), real: real_prover() });
    let rig = Rig::single(folder.path(), Worker::Session(prover), LONG_LEASE).await;
    let task = rig.submit(1).await;
    let session = rig.session.clone().unwrap();
    poll_until("the worker holds it", async || (session.status().leases == 1).then_some(())).await;
    // Each submission is a log entry. An early report of the start would be committed by then.
    for number in 2..10 {
        rig.submit(number).await;
    }
    assert_eq!(rig.view(task).await.task.status(), TaskStatus::Assigned);
    gate.open();
    assert!(rig.ended(task).await.task.attempts[0].started_at.is_some());
    rig.stop().await;
}

async fn add_tenant(rig: &Rig, name: &str) -> TenantId {
    let name = TenantName::new(name).unwrap();
    let quota = Quota::default();
    let added = rig.node.propose(Command::AddTenant { name, quota, at: rig.node.now() }).await;
    let Ok(Reply::TenantAdded(tenant)) = added.unwrap().reply else { panic!("no tenant") };
    tenant
}

#[actix_rt::test]
async fn a_quiet_tenants_task_is_proved_before_those_that_the_worker_held() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    rig.newest_rules().await;
    let tenant = add_tenant(&rig, "quiet").await;
    for _ in 0..5 {
        rig.submit(1).await;
    }
    let gate = Gate::closed();
    let statements = Arc::new(Mutex::new(Vec::new()));
    let pass = gate.pass();
    let noted = Arc::clone(&statements);
    let prover = Scripted::prover(move |_, request, real| {
        noted.lock().unwrap().push(request.input.public_inputs().unwrap());
        pass();
        real.make(request, &|| {})
    });
    let session = rig.employ_for(WorkerProfile { capacity: 3, ..profile("worker") }, prover).await;
    let holds = async |leases: usize| (session.status().leases == leases).then_some(());
    poll_until("the worker is full", async || holds(3).await).await;
    let is_proving = |ledger: &Ledger| (ledger.count(TaskStatus::InProgress) == 1).then_some(());
    rig.ledger_says("it proves", is_proving).await;
    rig.tasks.submit(Submit { tenant, ..submission(2) }).await.unwrap();
    // The running proof is of unknown length, so the slot is reserved and the task stays pending.
    poll_until("the worker has dropped the others", async || holds(1).await).await;
    gate.open();
    let is_done = |ledger: &Ledger| (ledger.count(TaskStatus::Completed) == 6).then_some(());
    rig.ledger_says("all are proved", is_done).await;
    let statements = statements.lock().unwrap().clone();
    let position = statements.iter().position(|statement| *statement != statements[0]);
    assert_eq!(position, Some(1));
    rig.stop().await;
}
