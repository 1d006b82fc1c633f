//! A node without HTTP, in a temporary folder. The test chooses the prover.

pub(crate) use crate::actors::provers::{
    Gate, Prover, Scripted, prover_elsewhere, real_prover, shared_keys,
};
pub(crate) use crate::actors::workers::Hand;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use zkpnet_actors::coordinator::archivist::{ArchiveParts, Archivist};
use zkpnet_actors::coordinator::cluster_service::ClusterService;
use zkpnet_actors::coordinator::disk_space::DiskSpace;
use zkpnet_actors::coordinator::files::{Blobs, Peers};
use zkpnet_actors::coordinator::key_keeper::KeyKeeper;
use zkpnet_actors::coordinator::raft_node::{
    Consistency, Leadership, RaftNode, RaftNodeHandle, Subscriber,
};
use zkpnet_actors::coordinator::requirements::Requirements;
use zkpnet_actors::coordinator::scheduler::{Scheduler, SchedulerHandle};
use zkpnet_actors::coordinator::tasks::{
    AwaitTask, GetTask, Statement, Submit, TaskView, Tasks, TasksHandle, TasksParts,
};
use zkpnet_actors::coordinator::verifier::{Verifier, VerifierHandle};
use zkpnet_actors::coordinator::worker_registry::{
    LeaseTimes, WorkerRegistry, WorkerRegistryHandle,
};
use zkpnet_actors::runtime::{CpuPool, GivenUp, Supervisor, SupervisorHandle};
use zkpnet_builtin::catalog;
use zkpnet_ledger::{
    CircuitId, Counters, Ledger, Policy, RulesVersion, TaskId, TaskOptions, TenantId, WorkerId,
};
use zkpnet_proof::Bytes32;
use zkpnet_raft::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use zkpnet_sealing::DataKey;
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::ProverPool;
use zkpnet_worker::session::{Session, SessionHandle, WorkerProfile};

/// The longest wait of any test. A test that reaches it has failed.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// A lease that does not expire within a test.
pub(crate) const LONG_LEASE: Duration = Duration::from_secs(600);
/// A lease that is short enough for a test to wait until it expires.
pub(crate) const SHORT_LEASE: Duration = Duration::from_millis(400);

/// Polls until `probe` returns a value. `what` names the expected state for the panic message.
pub(crate) async fn poll_until<T>(what: &str, mut probe: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + LIMIT;
    loop {
        if let Some(found) = probe().await {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain for: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Stops the actors that this test starts from here on, when it ends. `#[actix_rt::test]` never
/// stops its system, so their timers would use CPU time during all later tests.
fn stop_actors_with_test() {
    let (started, system) = std::sync::mpsc::channel();
    let (running, ended) = tokio::sync::oneshot::channel::<()>();
    std::thread::spawn(move || {
        let runner = actix_rt::System::new();
        started.send(actix_rt::System::current()).unwrap();
        let _ = runner.block_on(ended);
        actix_rt::System::current().stop();
        runner.run().unwrap();
    });
    actix_rt::System::set_current(system.recv().unwrap());
    // The test's runtime drops this task.
    tokio::spawn(async move {
        let _running = running;
        std::future::pending::<()>().await;
    });
}

/// The worker of a rig.
pub(crate) enum Worker {
    /// A session with this prover.
    Session(Prover),
    /// No worker: the test itself talks to the registry.
    None,
}

/// Settings that a test may change.
pub(crate) struct Options<'a> {
    pub(crate) lease: Duration,
    pub(crate) attempt_max: Duration,
    pub(crate) policy: Policy,
    pub(crate) keys: &'a Path,
    pub(crate) preload: &'a [&'a str],
    pub(crate) data_key: [u8; 32],
    pub(crate) reducer_queue: usize,
    pub(crate) archive: Option<ArchiveParts>,
    pub(crate) capacity: DiskSpace,
}

impl Default for Options<'_> {
    fn default() -> Self {
        Self {
            lease: LONG_LEASE,
            attempt_max: LONG_LEASE,
            policy: quick_policy(),
            keys: shared_keys(),
            preload: &["merkle-poseidon-4"],
            data_key: [7; 32],
            reducer_queue: 64,
            archive: None,
            capacity: DiskSpace::watch(0, LIMIT, Box::new(|| None)).unwrap(),
        }
    }
}

/// A policy with short backoffs.
pub(crate) fn quick_policy() -> Policy {
    Policy { retry_backoff_base_ms: 10, retry_backoff_max_ms: 50, ..Policy::default() }
}

/// The actors of one node.
pub(crate) struct Rig {
    pub(crate) raft: RaftService,
    pub(crate) supervisor: SupervisorHandle,
    pub(crate) given_up: mpsc::Receiver<GivenUp>,
    pub(crate) node: RaftNodeHandle,
    pub(crate) verifier: VerifierHandle,
    pub(crate) registry: WorkerRegistryHandle,
    pub(crate) scheduler: SchedulerHandle,
    pub(crate) tasks: TasksHandle,
    pub(crate) session: Option<SessionHandle>,
    pub(crate) reducer: CpuPool,
    pub(crate) verifier_pool: CpuPool,
    pub(crate) key_maker: CpuPool,
}

impl Rig {
    /// A node that is a cluster of its own.
    pub(crate) async fn single(folder: &Path, worker: Worker, lease: Duration) -> Self {
        Self::single_with(folder, worker, Options { lease, ..Options::default() }).await
    }

    pub(crate) async fn single_with(folder: &Path, worker: Worker, options: Options<'_>) -> Self {
        let rig = Self::lone(folder, worker, options).await;
        rig.found().await;
        if let Some(session) = &rig.session {
            session.registered().await;
        }
        rig
    }

    /// A node that has not created a cluster yet, so there is no leader.
    pub(crate) async fn lone(folder: &Path, worker: Worker, options: Options<'_>) -> Self {
        Self::member(1, folder, &InProcessNetwork::default(), worker, options).await
    }

    pub(crate) async fn found(&self) {
        self.raft.initialize(members(1)).await.unwrap();
        poll_until("this node leads", async || {
            (self.node.leadership().role == Leadership::Leading).then_some(())
        })
        .await;
        // The Raft node passes on published events between two messages. So after these messages
        // all subscribers have been notified, and nothing overrides what the test sends to the
        // scheduler later.
        for _ in 0..3 {
            let (sender, mut is_notified) = mpsc::unbounded_channel();
            let subscriber = Subscriber {
                leadership: Box::new(move |_| {
                    let _ = sender.send(());
                    Ok(())
                }),
                committed: Box::new(|_| Ok(())),
            };
            self.node.subscribe(subscriber).unwrap();
            is_notified.recv().await;
        }
        poll_until("the scheduler is enabled", async || self.scheduler.is_enabled().then_some(()))
            .await;
    }

    /// A node that is not a member of a cluster yet.
    pub(crate) async fn member(
        number: u64,
        folder: &Path,
        network: &InProcessNetwork,
        worker: Worker,
        options: Options<'_>,
    ) -> Self {
        let config = RaftConfig {
            // Some tests give commands their own times.
            clock_wait_limit: Duration::from_secs(3_600),
            ..RaftConfig::new(NodeId(number), folder.join(format!("raft-{number}")))
        };
        let (raft, events) =
            RaftService::start(config, network.transport(NodeId(number))).await.unwrap();
        // Each of the actors' threads has a few descriptors.
        rlimit::increase_nofile_limit(u64::MAX).unwrap();
        stop_actors_with_test();
        let (supervisor, given_up) = Supervisor::launch();
        let data_key = DataKey::from_bytes(&options.data_key);
        let node = RaftNode::launch(&supervisor, raft.clone(), events).await;
        let verifier_pool = CpuPool::start("verifier", 1, 4).unwrap();
        let verifier = Verifier::launch(&supervisor, verifier_pool.clone()).await;
        let times = LeaseTimes {
            lease: options.lease,
            attempt_max: options.attempt_max,
            stall_max: options.attempt_max,
        };
        let registry = WorkerRegistry::launch(
            &supervisor,
            node.clone(),
            verifier.clone(),
            data_key.clone(),
            times,
            Requirements::default(),
            false,
        )
        .await;
        let scheduler =
            Scheduler::launch(&supervisor, node.clone(), registry.clone(), options.policy).await;
        let name = format!("coordinator-{number}");
        let archivist = Archivist::launch(
            &supervisor,
            node.clone(),
            raft.clone(),
            options.archive,
            name.clone(),
        )
        .await;
        let reducer = CpuPool::start("reducer", 1, options.reducer_queue).unwrap();
        let store = Store::in_keys_dir(options.keys).unwrap();
        let key_files = CpuPool::start("key-files", 1, 16).unwrap();
        let spread = Peers::new(raft.clone(), store, key_files);
        raft.answer_key_requests(std::sync::Arc::new(spread.clone()));
        let parts = TasksParts {
            coordinator_id: name.clone(),
            node_id: name,
            raft: node.clone(),
            verifier: verifier.clone(),
            scheduler: scheduler.clone(),
            archivist,
            capacity: options.capacity,
            reducer: reducer.clone(),
            tree_builder: CpuPool::start("tree-builder", 1, 4).unwrap(),
            data_key,
            input_files: Blobs::new(node.clone(), spread.clone()),
            requirements: Requirements::default(),
        };
        let tasks = Tasks::launch(&supervisor, parts).await;
        let key_maker = CpuPool::start("key-maker", 1, 1).unwrap();
        let preload = options.preload.iter().map(|name| CircuitId::new(name).unwrap()).collect();
        KeyKeeper::launch(
            &supervisor,
            node.clone(),
            key_maker.clone(),
            spread,
            preload,
            Requirements::default(),
        )
        .await;
        let mut rig = Self {
            raft,
            supervisor,
            given_up,
            node,
            verifier,
            registry,
            scheduler,
            tasks,
            session: None,
            reducer,
            verifier_pool,
            key_maker,
        };
        if let Worker::Session(prover) = worker {
            rig.session = Some(rig.employ(&format!("worker-{number}"), prover).await);
        }
        rig
    }

    /// Makes the Raft node's actor panic. Its supervisor rebuilds it.
    pub(crate) fn break_node(&self) {
        let subscriber = Subscriber {
            leadership: Box::new(|_| panic!("as planned: the subscriber")),
            committed: Box::new(|_| Ok(())),
        };
        self.node.subscribe(subscriber).unwrap();
    }

    /// Starts a worker that makes one proof at a time.
    pub(crate) async fn employ(&self, name: &str, prover: Prover) -> SessionHandle {
        self.employ_for(profile(name), prover).await
    }

    /// Starts a worker that makes one proof at a time and holds as many leases as its profile says.
    pub(crate) async fn employ_for(&self, profile: WorkerProfile, prover: Prover) -> SessionHandle {
        let pool = CpuPool::start("prover", 1, 8).unwrap();
        let pool = ProverPool::launch(&self.supervisor, pool, prover).await;
        Session::launch(&self.supervisor, profile, self.registry.clone(), pool).await
    }

    /// Submits the task with this number.
    pub(crate) async fn submit(&self, number: u64) -> TaskId {
        self.tasks.submit(submission(number)).await.unwrap().task
    }

    /// The task, read linearizably.
    pub(crate) async fn view(&self, task: TaskId) -> TaskView {
        let request =
            GetTask { tenant: TenantId::DEFAULT, task, consistency: Consistency::Linearizable };
        self.tasks.get(request).await.unwrap()
    }

    /// Waits until the task has ended.
    pub(crate) async fn ended(&self, task: TaskId) -> TaskView {
        let view = self.tasks.wait(waiting_for(task, LIMIT)).await.unwrap();
        assert!(!view.task.is_open(), "it did not end: {:?}", view.task);
        view
    }

    /// Waits until the ledger uses the newest rules.
    pub(crate) async fn newest_rules(&self) {
        self.ledger_says("the newest rules hold", |ledger| {
            (ledger.rules() == RulesVersion::NEWEST).then_some(())
        })
        .await;
    }

    /// Polls this node's copy of the ledger.
    pub(crate) async fn ledger_says<T>(
        &self,
        what: &str,
        probe: impl Fn(&Ledger) -> Option<T>,
    ) -> T {
        poll_until(what, async || self.raft.with_ledger(&probe)).await
    }

    pub(crate) fn counters(&self) -> Counters {
        self.raft.with_ledger(|ledger| *ledger.counters())
    }

    pub(crate) async fn stop(&self) {
        self.raft.with_ledger(|ledger| ledger.check_invariants().unwrap());
        self.supervisor.retire().await;
        self.raft.shutdown().await.unwrap();
    }
}

pub(crate) const fn waiting_for(task: TaskId, limit: Duration) -> AwaitTask {
    AwaitTask { tenant: TenantId::DEFAULT, task, limit }
}

/// A worker that proves every circuit, one at a time.
pub(crate) fn profile(name: &str) -> WorkerProfile {
    WorkerProfile {
        worker: WorkerId::new(name).unwrap(),
        capacity: 1,
        memory_bytes: u64::MAX,
        circuits: all_circuits(),
        restriction: None,
    }
}

pub(crate) fn all_circuits() -> Vec<CircuitId> {
    catalog::all().iter().map(|spec| CircuitId::new(spec.name).unwrap()).collect()
}

pub(crate) fn members(count: u64) -> BTreeMap<NodeId, Member> {
    (1..=count)
        .map(|n| {
            (NodeId(n), Member::new(format!("coordinator-{n}"), format!("coordinator-{n}:7000")))
        })
        .collect()
}

/// The secret of the task with this number: a value above the field's modulus, with bytes that
/// occur nowhere else.
pub(crate) fn leaf(number: u64) -> [u8; 32] {
    let mut leaf = [0xfe; 32];
    leaf[24..].copy_from_slice(&number.to_be_bytes());
    leaf
}

/// A submission of a two-leaf tree. Different numbers give different requests.
pub(crate) fn submission(number: u64) -> Submit {
    let leaves = vec![Bytes32::new(leaf(number)), Bytes32::new([0x12; 32])];
    Submit {
        tenant: TenantId::DEFAULT,
        statement: Statement::MerkleLeaves { leaves, leaf_index: 0 },
        options: TaskOptions::default(),
        idempotency_key: None,
    }
}

/// The cluster service of a node that keeps its files in `folder`.
pub(crate) fn cluster_service(
    raft: &RaftService,
    node: &RaftNodeHandle,
    folder: &Path,
) -> ClusterService {
    let store = Store::in_keys_dir(folder).unwrap();
    let pool = CpuPool::start("files", 1, 16).unwrap();
    let blobs = Blobs::new(node.clone(), Peers::new(raft.clone(), store, pool));
    ClusterService::new(node.clone(), blobs)
}
