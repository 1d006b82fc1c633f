//! A worker that the test controls step by step.

use crate::actors::support::{LIMIT, Rig, all_circuits, real_prover};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use zkpnet_actors::coordinator::worker_registry::{
    Assignment, AttemptUpdate, Drain, Heartbeat, Order, OrderSink, Register, Registered, Report,
    WorkerError, WorkerLink, WorkerRegistryHandle, WorkerStatus,
};
use zkpnet_actors::coordinator::worker_registry::{IdleTimes, Notice};
use zkpnet_actors::runtime::AskError;
use zkpnet_ledger::{Attempt, CircuitId, Incarnation, TaskId, WorkerId};
use zkpnet_worker::prover_pool::{ProofOutput, Prove};

/// A link to a worker that knows whether the receiver still exists.
struct Line(mpsc::UnboundedSender<Order>);

impl OrderSink for Line {
    fn push(&self, order: Order) -> Result<(), AskError> {
        self.0.send(order).map_err(|_| AskError::Stopped("the test's worker"))
    }

    fn is_open(&self) -> bool {
        !self.0.is_closed()
    }
}

/// Identifies a lease.
pub(crate) type LeaseName = (TaskId, Attempt);

static SESSIONS: AtomicU64 = AtomicU64::new(1);

pub(crate) struct Hand {
    pub(crate) name: WorkerId,
    pub(crate) session: u64,
    pub(crate) incarnation: Incarnation,
    registry: WorkerRegistryHandle,
    orders: mpsc::UnboundedReceiver<Order>,
    link: WorkerLink,
}

impl Hand {
    /// A new process with this name that makes up to `capacity` proofs at once.
    pub(crate) async fn join(rig: &Rig, name: &str, capacity: u32) -> Self {
        let (sender, orders) = mpsc::unbounded_channel();
        Self::join_by(rig, name, capacity, Arc::new(Line(sender)), orders).await
    }

    pub(crate) async fn join_by(
        rig: &Rig,
        name: &str,
        capacity: u32,
        link: WorkerLink,
        orders: mpsc::UnboundedReceiver<Order>,
    ) -> Self {
        let session = SESSIONS.fetch_add(1, Ordering::SeqCst);
        let hand = Self::stranger(rig, name, session, link, orders);
        let incarnation = hand.register(capacity).await.unwrap().incarnation;
        Self { incarnation, ..hand }
    }

    /// A new process with this name that has not registered.
    pub(crate) fn applicant(rig: &Rig, name: &str) -> Self {
        let (sender, orders) = mpsc::unbounded_channel();
        let session = SESSIONS.fetch_add(1, Ordering::SeqCst);
        Self::stranger(rig, name, session, Arc::new(Line(sender)), orders)
    }

    fn stranger(
        rig: &Rig,
        name: &str,
        session: u64,
        link: WorkerLink,
        orders: mpsc::UnboundedReceiver<Order>,
    ) -> Self {
        Self {
            name: WorkerId::new(name).unwrap(),
            session,
            incarnation: Incarnation(0),
            registry: rig.registry.clone(),
            orders,
            link,
        }
    }

    /// Simulates the end of the process, which closes its connection.
    pub(crate) fn hang_up(&mut self) {
        self.orders.close();
    }

    /// The same process, connected to another coordinator.
    pub(crate) fn at(self, rig: &Rig) -> Self {
        Self { registry: rig.registry.clone(), ..self }
    }

    /// Registers as the same process, possibly again.
    pub(crate) async fn register(&self, capacity: u32) -> Result<Registered, WorkerError> {
        self.register_holding(capacity, &[]).await
    }

    /// Registers, possibly again, and reports which leases it holds.
    pub(crate) async fn register_holding(
        &self,
        capacity: u32,
        holds: &[LeaseName],
    ) -> Result<Registered, WorkerError> {
        let request = Register {
            worker: self.name.clone(),
            session: self.session,
            capacity,
            slots: capacity,
            memory_bytes: u64::MAX,
            circuits: [all_circuits(), vec![CircuitId::new(CircuitId::USERS).unwrap()]].concat(),
            restriction: None,
            version: "0".into(),
            held_keys: BTreeSet::new(),
            gpus: Vec::new(),
            holds: holds.iter().copied().collect(),
            link: Arc::clone(&self.link),
        };
        self.registry.register(request).await
    }

    /// Waits for the next order.
    pub(crate) async fn order(&mut self) -> Order {
        tokio::time::timeout(LIMIT, self.orders.recv()).await.expect("an order").expect("a link")
    }

    /// Waits for the next task to prove. Skips other orders.
    pub(crate) async fn assignment(&mut self) -> Assignment {
        loop {
            if let Order::Assign(assignment) = self.order().await {
                return *assignment;
            }
        }
    }

    pub(crate) async fn beat(&self, holds: &[LeaseName]) -> Result<WorkerStatus, WorkerError> {
        self.beat_with(holds, IdleTimes::new()).await
    }

    pub(crate) async fn beat_with(
        &self,
        holds: &[LeaseName],
        idle: IdleTimes,
    ) -> Result<WorkerStatus, WorkerError> {
        let heartbeat = Heartbeat {
            worker: self.name.clone(),
            session: self.session,
            incarnation: self.incarnation,
            holds: holds.iter().copied().collect(),
            held_keys: BTreeSet::new(),
            gpus: Vec::new(),
            idle,
        };
        self.registry.heartbeat(heartbeat).await
    }

    pub(crate) async fn drain(&self) -> Result<(), WorkerError> {
        let worker = self.name.clone();
        let session = self.session;
        let incarnation = self.incarnation;
        self.registry.drain(Drain { worker, session, incarnation, notice: Notice::Unknown }).await
    }

    pub(crate) async fn report(
        &self,
        (task, attempt): LeaseName,
        update: AttemptUpdate,
    ) -> Result<(), WorkerError> {
        let worker = self.name.clone();
        let session = self.session;
        self.registry
            .report(Report {
                worker,
                session,
                task,
                attempt,
                update,
                cpu_ms: None,
                resource_usage: None,
                trace: None,
            })
            .await
    }
}

pub(crate) fn lease_of(assignment: &Assignment) -> LeaseName {
    (assignment.task, assignment.attempt)
}

/// A valid proof for the assignment, as it arrives over a network.
pub(crate) fn proof_of(assignment: Assignment) -> AttemptUpdate {
    AttemptUpdate::Proven {
        proof: make(assignment).bytes().to_vec(),
        proving: Duration::from_millis(1),
        checked: None,
    }
}

/// A valid proof for the assignment, with the result of its maker's own check.
pub(crate) fn checked_proof_of(assignment: Assignment) -> AttemptUpdate {
    let made = make(assignment);
    let proof = made.bytes().to_vec();
    let proving = Duration::from_millis(1);
    AttemptUpdate::Proven { proof, proving, checked: made.checked().map(Arc::new) }
}

fn make(assignment: Assignment) -> ProofOutput {
    let Assignment { circuit, proving_key, constraints, input, .. } = assignment;
    real_prover()
        .make(
            &Prove {
                circuit,
                proving_key,
                constraints,
                input,
                witness: None,
                hints: Default::default(),
                stop: zkpnet_proof::Stop::new(),
            },
            &|| {},
        )
        .unwrap()
}
