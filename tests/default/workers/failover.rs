//! Three coordinators. A worker that is configured with one of them finds the leader, and loses
//! nothing when the leader changes.

use crate::actors::provers::{Gate, Scripted, real_prover, shared_keys};
use crate::actors::support::{LONG_LEASE, Options, Rig, Worker, members, poll_until};
use crate::workers::remote::{Guards, Remote, listener, open, reach};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use zkpnet_actors::coordinator::tasks::Cancel;
use zkpnet_actors::coordinator::worker_registry::{AttemptUpdate, Report};
use zkpnet_base::telemetry::{Page, Source};
use zkpnet_ledger::{
    Attempt, Day, FailureCause, FailureKind, Ledger, TaskId, TaskStatus, TenantId, UsageTotals,
    WorkerId,
};
use zkpnet_raft::{InProcessNetwork, NodeId};
use zkpnet_rpc::RunningRpc;
use zkpnet_worker::session::{CallError, Coordinator};

struct Three {
    network: InProcessNetwork,
    rigs: Vec<Rig>,
    ports: Vec<Option<RunningRpc>>,
    addresses: BTreeMap<u64, SocketAddr>,
}

impl Three {
    async fn start(folder: &Path, lease: Duration) -> Self {
        let network = InProcessNetwork::default();
        let mut rigs = Vec::new();
        let mut listeners = Vec::new();
        for number in 1..=3 {
            let options = Options { lease, ..Options::default() };
            rigs.push(Rig::member(number, folder, &network, Worker::None, options).await);
            listeners.push(listener().await);
        }
        let addresses: BTreeMap<u64, SocketAddr> =
            (1..).zip(listeners.iter().map(|l| l.1)).collect();
        let served = rigs.iter().zip(listeners);
        let ports = served.map(|(rig, (listener, _))| {
            Some(open(rig, listener, &addresses, shared_keys(), Guards::default()))
        });
        let ports = ports.collect();
        rigs[0].raft.initialize(members(3)).await.unwrap();
        Self { network, rigs, ports, addresses }
    }

    async fn leader(&self, may: impl Fn(usize) -> bool) -> usize {
        poll_until("a node leads", async || {
            self.rigs
                .iter()
                .enumerate()
                .position(|(position, rig)| may(position) && rig.scheduler.is_enabled())
        })
        .await
    }

    fn address(&self, position: usize) -> SocketAddr {
        self.addresses[&(position as u64 + 1)]
    }

    /// Simulates a crash: neither the other coordinators nor workers can reach this one.
    async fn crash(&mut self, position: usize) {
        self.network.isolate(NodeId(position as u64 + 1), (1..=3).map(NodeId));
        self.ports[position].take().unwrap().stop(Duration::ZERO).await;
    }

    async fn end(self) {
        for port in self.ports.into_iter().flatten() {
            port.stop(Duration::ZERO).await;
        }
        for rig in &self.rigs {
            rig.supervisor.retire().await;
            rig.raft.shutdown().await.unwrap();
        }
    }
}

#[actix_rt::test]
async fn a_worker_that_was_told_of_a_follower_finds_the_leader() {
    let folder = tempfile::tempdir().unwrap();
    let three = Three::start(folder.path(), LONG_LEASE).await;
    let leader = three.leader(|_| true).await;
    let follower = three.address((leader + 1) % 3);
    poll_until("the follower knows the leader", async || {
        three.rigs[(leader + 1) % 3].raft.status().leader
    })
    .await;
    // The answer has the wording of the first releases, which the client uses to find the leader.
    let coordinator = reach(&follower, Guards::default());
    let report = Report {
        worker: WorkerId::new("worker-1").unwrap(),
        session: 1,
        task: TaskId(uuid::Uuid::from_u128(1)),
        attempt: Attempt(1),
        update: AttemptUpdate::Started,
        cpu_ms: None,
        resource_usage: None,
        trace: None,
    };
    match Coordinator::report(&coordinator, report).await {
        Err(CallError::Unavailable(text)) => {
            let leader = three.address(leader);
            assert_eq!(text, format!("{follower}: not leader, connect to: {leader}"));
        }
        other => panic!("{other:?}"),
    }
    let remote =
        Remote::start("worker-1", reach(&follower, Guards::default()), real_prover()).await;
    remote.session.registered().await;
    assert_eq!(remote.coordinator.registered_with(), Some(three.address(leader).to_string()));
    let task = three.rigs[leader].submit(1).await;
    assert_eq!(three.rigs[leader].ended(task).await.task.status(), TaskStatus::Completed);
    three.end().await;
}

/// The proof is finished while there is no leader. The worker is not restarted, and the only
/// coordinator in its configuration is the one that has crashed.
#[actix_rt::test]
async fn a_proof_that_is_finished_during_a_failover_is_taken_by_the_next_leader() {
    let folder = tempfile::tempdir().unwrap();
    let mut three = Three::start(folder.path(), LONG_LEASE).await;
    let old = three.leader(|_| true).await;
    let gate = Gate::closed();
    let coordinator = reach(&three.address(old), Guards::default());
    let remote = Remote::start("worker-1", coordinator, gate.prover()).await;
    let task = three.rigs[old].submit(1).await;
    three.rigs[old]
        .ledger_says("it has begun", |ledger| {
            (ledger.task(task)?.status() == TaskStatus::InProgress).then_some(())
        })
        .await;
    three.crash(old).await;
    gate.open();
    let new = three.leader(|position| position != old).await;
    let view = three.rigs[new].ended(task).await;
    assert_eq!((view.task.status(), view.task.attempts.len()), (TaskStatus::Completed, 1));
    poll_until("the worker follows", async || {
        (remote.coordinator.registered_with() == Some(three.address(new).to_string())).then_some(())
    })
    .await;
    let another = three.rigs[new].submit(2).await;
    assert_eq!(three.rigs[new].ended(another).await.task.status(), TaskStatus::Completed);
    three.end().await;
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn failed_and_cancelled_attempts_are_charged_once_across_a_failover() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let folder = tempfile::tempdir().unwrap();
    let mut three = Three::start(folder.path(), LONG_LEASE).await;
    let old = three.leader(|_| true).await;
    let gate = Gate::closed();
    let pass = gate.pass();
    let prover = Scripted::prover(move |call, request, real| {
        zkpnet_programs::cpu_time::add(HOUR);
        if call == 2 {
            pass();
        }
        match call {
            1 => real.make(request, &|| {}),
            _ => Err(FailureCause::new(FailureKind::ProverError, "as planned")),
        }
    });
    let coordinator = reach(&three.address(old), Guards::default());
    let remote = Remote::start("worker-1", coordinator, prover).await;
    let rig = &three.rigs[old];
    let hours = |cpu_us: u64| u128::from(cpu_us) / HOUR.as_micros();
    let completed = rig.ended(rig.submit(1).await).await.task;
    assert_eq!(completed.cpu_us.map(hours), Some(2));
    let task = rig.submit(2).await;
    let has_begun = async || rig.view(task).await.task.status() == TaskStatus::InProgress;
    poll_until("the proof begins", async || has_begun().await.then_some(())).await;
    rig.tasks.cancel(Cancel { tenant: TenantId::DEFAULT, task }).await.unwrap();
    three.crash(old).await;
    gate.open();

    let new = three.leader(|position| position != old).await;
    poll_until("the worker has reported", async || {
        (remote.session.status().leases == 0).then_some(())
    })
    .await;
    let sum = three.rigs[new].raft.with_ledger(|ledger: &Ledger| {
        let mut sum = UsageTotals::default();
        ledger.usage_rows(Day(0)..=Day(u64::MAX), None).for_each(|row| sum += row.totals);
        sum
    });
    assert_eq!([sum.completed, sum.cancelled, sum.attempts, sum.failed_attempts], [1, 1, 3, 1]);
    assert_eq!(hours(sum.cpu_us), 3);
    remote.end().await;
    three.end().await;
}

/// The seconds of work in this state that a member exports, if it exports any.
fn work(rig: &Rig, state: &str) -> Option<f64> {
    let mut page = Page::default();
    rig.registry.workload().write(&mut page);
    let series = format!(r#"zkpnet_work_cpu_seconds{{state="{state}",memory_gib="1"}} "#);
    page.into_text().lines().find_map(|line| line.strip_prefix(&series)?.parse().ok())
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn members_export_the_measured_work_across_a_failover_unless_they_are_cut_off() {
    let folder = tempfile::tempdir().unwrap();
    let three = Three::start(folder.path(), LONG_LEASE).await;
    let old = three.leader(|_| true).await;
    let minute = Scripted::prover(|_, request, real| {
        zkpnet_programs::cpu_time::add(Duration::from_secs(60));
        real.make(request, &|| {})
    });
    let coordinator = reach(&three.address(old), Guards::default());
    let remote = Remote::start("worker-1", coordinator, minute).await;
    three.rigs[old].ended(three.rigs[old].submit(1).await).await;
    remote.end().await;
    let finished =
        async || work(&three.rigs[old], "finished").filter(|seconds| (1.0..2.0).contains(seconds));
    poll_until("the finished task counts", finished).await;
    three.rigs[old].submit(2).await;
    let measured = work(&three.rigs[old], "waiting");
    assert!(measured >= Some(60.0), "{measured:?}");
    let all_export_it_but = async |cut_off: Option<usize>| {
        let expected = |position| measured.filter(|_| Some(position) != cut_off);
        let is_right =
            |position: usize| work(&three.rigs[position], "waiting") == expected(position);
        poll_until("the members' work", async || (0..3).all(is_right).then_some(())).await;
    };
    for position in [(old + 1) % 3, old] {
        three.network.heal();
        all_export_it_but(None).await;
        three.network.isolate(NodeId(position as u64 + 1), (1..=3).map(NodeId));
        three.leader(|other| other != position).await;
        all_export_it_but(Some(position)).await;
    }
    three.end().await;
}
