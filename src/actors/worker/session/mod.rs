//! A worker's session with a coordinator: it registers, accepts orders, has them proved, and
//! repeats its reports until they are acknowledged.
//!
//! A finished proof is kept until a coordinator acknowledges or refuses it, however often the
//! coordinator changes. A report that may have been lost is repeated, and the ledger counts it only
//! once. The session knows neither the network nor the leader. That is the task of the
//! [`Coordinator`].

mod leases;
mod shutdown;
mod spool;

pub use spool::{Spool, SpoolError, UnreportedProof};

use super::prover_pool::ProverPoolHandle;
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use futures_util::future::BoxFuture;
use getrandom::SysRng;
use leases::{Held, ProofJob};
use rand_core::{Rng, UnwrapErr};
use shutdown::Shutdown;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, watch};
use zkpnet_actors::coordinator::worker_registry::{
    Assignment, Drain, FetchWitness, Heartbeat, LeaseName, Order, OrderSink, Register, Registered,
    Report, WorkerError, WorkerLink, WorkerRegistryHandle, WorkerStatus,
};
use zkpnet_actors::runtime::{Address, AskError, Supervised, SupervisorHandle, Thread};
use zkpnet_base::common::Pause;
use zkpnet_ledger::{CircuitId, Incarnation, Rejection, Restriction, WorkerId};
use zkpnet_proof::circuit::Witness;

/// The pause before a retry. An election takes a few seconds, and the worker should find the new
/// leader soon after it.
const RETRY_PAUSE: Pause = Pause::new(Duration::from_millis(50), Duration::from_millis(500));
/// Heartbeats during one lease, so that a few may be lost.
const HEARTBEATS_PER_LEASE: u32 = 5;

#[derive(Clone, Debug)]
pub struct WorkerProfile {
    /// The worker's configured name.
    pub worker: WorkerId,
    /// How many leases it accepts.
    pub capacity: u32,
    /// The memory that it can use. `u64::MAX` if it is not known.
    pub memory_bytes: u64,
    /// The circuits it can prove.
    pub circuits: Vec<CircuitId>,
    pub restriction: Option<Restriction>,
}

#[derive(Clone)]
pub struct SessionHandle {
    address: Address<Session>,
    number: u64,
    held: Held,
    slots: Arc<Semaphore>,
    state: watch::Receiver<Option<Incarnation>>,
    problem: watch::Receiver<Option<String>>,
    shutdown: Shutdown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionStatus {
    /// The incarnation under which the coordinator knows the worker. `None` while the worker looks
    /// for a coordinator.
    pub incarnation: Option<Incarnation>,
    /// How many leases the worker holds, including finished ones.
    pub leases: usize,
    /// How many finished proofs no coordinator has acknowledged.
    pub unacknowledged: usize,
    /// Why the last registration failed. `None` while the worker is registered.
    pub problem: Option<String>,
}

impl SessionHandle {
    /// The random number by which coordinators know this process.
    pub(super) const fn number(&self) -> u64 {
        self.number
    }

    /// Waits until the worker is registered.
    pub async fn registered(&self) {
        // The sender lives as long as the session's factory, and so longer than any caller.
        let _ = self.state.clone().wait_for(Option::is_some).await;
    }

    /// The finished proofs that no coordinator has acknowledged.
    #[must_use]
    pub fn unreported(&self) -> Vec<UnreportedProof> {
        self.held.unreported()
    }

    /// Reports the proofs that an earlier process of this worker has left.
    pub fn resume(&self, proofs: Vec<UnreportedProof>) {
        // One message carries all proofs, because a spool can hold more proofs than a mailbox can
        // hold messages.
        if let Err(error) = self.address.tell(Deliver(proofs)) {
            tracing::error!(%error, "the proofs of an earlier process are not reported");
        }
    }

    #[must_use]
    pub fn status(&self) -> SessionStatus {
        SessionStatus {
            incarnation: *self.state.borrow(),
            leases: self.held.count(),
            unacknowledged: self.held.unreported().len(),
            problem: self.problem.borrow().clone(),
        }
    }
}

/// The most leases that the worker holds, as a multiple of its capacity. They include results that
/// wait for a coordinator, and leases whose revocation has not arrived yet. Any more are returned.
const HELD_PER_CAPACITY: usize = 4;

#[derive(Message)]
#[rtype(result = "()")]
struct Deliver(Vec<UnreportedProof>);

pub struct Session {
    profile: WorkerProfile,
    number: u64,
    coordinator: Arc<dyn Coordinator>,
    pool: ProverPoolHandle,
    held: Held,
    /// As many leases are proved at once as the pool has threads. The others wait here, where they
    /// can be revoked.
    slots: Arc<Semaphore>,
    state: Arc<watch::Sender<Option<Incarnation>>>,
    own_address: watch::Receiver<Option<Address<Self>>>,
    /// Survives the actor, because a rebuilt one must not accept work again.
    shutdown: Shutdown,
    problem: Arc<watch::Sender<Option<String>>>,
    is_registering: bool,
    /// Another registration must follow the current one.
    is_wanted_again: bool,
    beating: Option<SpawnHandle>,
}

impl Session {
    /// Starts the actor. It registers by itself, and again whenever the coordinator does not know
    /// the worker.
    pub async fn launch(
        supervisor: &SupervisorHandle,
        profile: WorkerProfile,
        coordinator: impl Coordinator,
        pool: ProverPoolHandle,
    ) -> SessionHandle {
        let coordinator: Arc<dyn Coordinator> = Arc::new(coordinator);
        let held = Held::default();
        let slots = Arc::new(Semaphore::new(pool.slots()));
        let state = Arc::new(watch::Sender::new(None));
        let (address_sender, own_address) = watch::channel(None);
        let number = UnwrapErr(SysRng).next_u64();
        let factory_slots = Arc::clone(&slots);
        let factory_held = held.clone();
        let factory_state = Arc::clone(&state);
        let shutdown = Shutdown::default();
        let factory_shutdown = shutdown.clone();
        let problem = Arc::new(watch::Sender::new(None));
        let factory_problem = Arc::clone(&problem);
        let factory = move || Self {
            profile: profile.clone(),
            number,
            coordinator: Arc::clone(&coordinator),
            pool: pool.clone(),
            held: factory_held.clone(),
            slots: Arc::clone(&factory_slots),
            state: Arc::clone(&factory_state),
            own_address: own_address.clone(),
            shutdown: factory_shutdown.clone(),
            problem: Arc::clone(&factory_problem),
            is_registering: false,
            is_wanted_again: false,
            beating: None,
        };
        let address = supervisor.supervise(factory).await;
        address_sender.send_replace(Some(address.clone()));
        SessionHandle {
            address,
            number,
            held,
            slots,
            state: state.subscribe(),
            problem: problem.subscribe(),
            shutdown,
        }
    }

    fn register(&mut self, context: &mut Context<Self>) {
        if self.shutdown.is_over() {
            return;
        }
        if self.is_registering {
            self.is_wanted_again = true;
            return;
        }
        self.is_registering = true;
        self.is_wanted_again = false;
        self.state.send_replace(None);
        let profile = self.profile.clone();
        let number = self.number;
        let coordinator = Arc::clone(&self.coordinator);
        let pool = self.pool.clone();
        let mut own_address = self.own_address.clone();
        let held = self.held.clone();
        let problem = Arc::clone(&self.problem);
        let work = async move {
            // The address is published right after the actor's start.
            let address = own_address.wait_for(Option::is_some).await.ok()?.clone()?;
            let link: WorkerLink = Arc::new(Link(address));
            let mut pause = RETRY_PAUSE;
            loop {
                let request = Register {
                    worker: profile.worker.clone(),
                    session: number,
                    capacity: profile.capacity,
                    slots: u32::try_from(pool.slots()).unwrap_or(u32::MAX),
                    memory_bytes: profile.memory_bytes,
                    circuits: profile.circuits.clone(),
                    restriction: profile.restriction.clone(),
                    version: env!("CARGO_PKG_VERSION").into(),
                    held_keys: pool.held_keys(),
                    gpus: pool.gpus(),
                    holds: held.leases(),
                    link: Arc::clone(&link),
                };
                match coordinator.register(request).await {
                    Ok(registered) => {
                        problem.send_replace(None);
                        return Some(registered);
                    }
                    Err(error) => note(&problem, &error),
                }
                tokio::time::sleep(pause.next_length()).await;
            }
        };
        let record =
            |registered: Option<Registered>, session: &mut Self, context: &mut Context<Self>| {
                session.is_registering = false;
                if let Some(registered) = registered {
                    tracing::info!(
                        worker = %session.profile.worker,
                        incarnation = registered.incarnation.0,
                        "registered"
                    );
                    session.state.send_replace(Some(registered.incarnation));
                    session.beat(registered, context);
                    session.announce_shutdown();
                }
                if session.is_wanted_again {
                    session.register(context);
                }
            };
        context.spawn(actix::fut::wrap_future(work).map(record));
    }

    /// Sends heartbeats while the registration is valid.
    fn beat(&mut self, registered: Registered, context: &mut Context<Self>) {
        // There must be only one loop of heartbeats, and a repeated registration may return the
        // same incarnation.
        if let Some(beating) = self.beating.take() {
            context.cancel_future(beating);
        }
        let coordinator = Arc::clone(&self.coordinator);
        let pool = self.pool.clone();
        let held = self.held.clone();
        let worker = self.profile.worker.clone();
        let session = self.number;
        let shutdown = self.shutdown.clone();
        let work = async move {
            let interval = registered.lease / HEARTBEATS_PER_LEASE;
            let mut status = WorkerStatus::Active;
            loop {
                tokio::time::sleep(interval).await;
                let idle = held.idle_times().await;
                let heartbeat = Heartbeat {
                    worker: worker.clone(),
                    session,
                    incarnation: registered.incarnation,
                    holds: held.leases(),
                    held_keys: pool.held_keys(),
                    gpus: pool.gpus(),
                    idle,
                };
                match coordinator.heartbeat(heartbeat).await {
                    Err(CallError::UnknownWorker) => return,
                    Err(error) => tracing::debug!(%error, "a heartbeat was not taken"),
                    Ok(WorkerStatus::Draining) if !shutdown.has_begun() => {
                        tracing::warn!("registers again: it counts as draining and does not drain");
                        return;
                    }
                    Ok(now) => {
                        if now == WorkerStatus::Paused && now != status {
                            tracing::warn!(
                                "gets no tasks for a while: too many of its attempts have failed"
                            );
                        }
                        status = now;
                    }
                }
            }
        };
        let again = move |(): (), session: &mut Self, context: &mut Context<Self>| {
            if *session.state.borrow() == Some(registered.incarnation) {
                session.register(context);
            }
        };
        self.beating = Some(context.spawn(actix::fut::wrap_future(work).map(again)));
    }

    fn proof_job(&self, lease: LeaseName) -> ProofJob {
        ProofJob {
            worker: self.profile.worker.clone(),
            session: self.number,
            lease,
            coordinator: Arc::clone(&self.coordinator),
            held: self.held.clone(),
            cpu_ms: None,
            resource_usage: None,
        }
    }

    fn take(&self, assignment: Assignment) {
        let lease = (assignment.task, assignment.attempt);
        let Some(revoked) = self.held.add(lease) else { return };
        let proof_job = self.proof_job(lease);
        let received = Instant::now();
        let held_max = (self.profile.capacity as usize).saturating_mul(HELD_PER_CAPACITY);
        let is_foreign = !self.profile.accepts(assignment.tenant.as_ref(), &assignment.circuit);
        if is_foreign {
            tracing::error!(task = %lease.0, "returns a task that its restriction does not allow");
        }
        if is_foreign || self.shutdown.has_begun() || self.held.count() > held_max {
            // The lease counts as held until it is returned, so the drain waits for it.
            actix_rt::spawn(proof_job.give_back());
        } else {
            let pool = self.pool.clone();
            let slots = Arc::clone(&self.slots);
            actix_rt::spawn(async move {
                // A lease that is revoked while it waits for a thread is dropped at once.
                let slot = tokio::select! {
                    biased;
                    () = revoked.notified() => return proof_job.drop_unreported(),
                    slot = slots.acquire_owned() => slot,
                };
                match slot {
                    Ok(slot) => proof_job.run(pool, assignment, received, slot, revoked).await,
                    // The drain has begun, so a lease that was not begun is returned.
                    Err(_) => proof_job.give_back().await,
                }
            });
        }
    }
}

impl Supervised for Session {
    const NAME: &'static str = "worker session";
    const MAILBOX_CAPACITY: usize = 1024;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for Session {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.register(context);
    }
}

/// The session's end of the link to its coordinator.
struct Link(Address<Session>);

impl OrderSink for Link {
    fn push(&self, order: Order) -> Result<(), AskError> {
        self.0.tell(order)
    }
}

impl Handler<Order> for Session {
    type Result = ();

    fn handle(&mut self, order: Order, context: &mut Self::Context) {
        match order {
            Order::Assign(assignment) => self.take(*assignment),
            Order::Revoke { task, attempt } => {
                // A witness stops within a second, and a proof between two of its phases.
                self.held.revoke((task, attempt));
            }
            Order::Reregister => self.register(context),
        }
    }
}

impl Handler<Deliver> for Session {
    type Result = ();

    fn handle(&mut self, message: Deliver, _: &mut Self::Context) {
        for proof in message.0 {
            let lease = (proof.task, proof.attempt);
            if self.held.add(lease).is_some() {
                self.held.finish(proof.clone());
                actix_rt::spawn(self.proof_job(lease).deliver(proof));
            }
        }
    }
}

/// Stores why a registration failed. Each new reason is logged once.
fn note(problem: &watch::Sender<Option<String>>, error: &CallError) {
    let text = error.to_string();
    let is_notable = problem.send_if_modified(|noted| {
        let is_notable = noted.as_ref() != Some(&text);
        *noted = Some(text.clone());
        is_notable
    });
    match error {
        CallError::NameInUse(_) | CallError::Refused(_) if is_notable => {
            tracing::error!(%error, "the worker cannot register");
        }
        _ if is_notable => tracing::info!(%error, "the worker is not registered and tries again"),
        _ => tracing::debug!(%error, "registers again"),
    }
}

/// What a session needs from the coordinator. That is either an actor in the same process, or a
/// leader somewhere on the network.
///
/// Every call may be repeated, and takes effect only once. An implementation must distinguish three
/// errors: a rule refuses for good, the worker is unknown (or no longer known), or the caller
/// should retry.
pub trait Coordinator: Send + Sync + 'static {
    /// Registers the worker. From now on orders come through the request's link. When no more
    /// orders can come, the link carries `Order::Reregister`.
    fn register(&self, request: Register) -> BoxFuture<'_, Result<Registered, CallError>>;
    /// Sends a heartbeat. Returns how the coordinator treats the worker.
    fn heartbeat(&self, heartbeat: Heartbeat) -> BoxFuture<'_, Result<WorkerStatus, CallError>>;
    /// Reports the progress or the result of a lease.
    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), CallError>>;
    /// Asks for the witness that an order has announced. `None` if it does not come soon.
    fn witness(&self, request: FetchWitness) -> BoxFuture<'_, Option<Arc<Witness>>>;
    /// Announces that the worker accepts no new tasks.
    fn drain(&self, drain: Drain) -> BoxFuture<'_, Result<(), CallError>>;
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// *Refused*: a retry does not help.
    #[error("{0}")]
    Refused(String),
    /// *Refused*: the coordinator does not know this incarnation of the worker. The worker must
    /// register again.
    #[error("the coordinator does not know this worker")]
    UnknownWorker,
    /// *Unavailable*: another process works under this name. An operator must resolve this.
    #[error("{0}")]
    NameInUse(String),
    /// *Unavailable* or *outcome unknown*: retry.
    #[error("{0}")]
    Unavailable(String),
}

impl From<WorkerError> for CallError {
    fn from(error: WorkerError) -> Self {
        match error {
            WorkerError::Refused(Rejection::UnknownWorker(_)) => Self::UnknownWorker,
            WorkerError::Refused(rejection) => Self::Refused(rejection.to_string()),
            WorkerError::NameInUse(_) => Self::NameInUse(error.to_string()),
            WorkerError::TryAgain(_) | WorkerError::NotLeader { .. } => {
                Self::Unavailable(error.to_string())
            }
        }
    }
}

impl Coordinator for WorkerRegistryHandle {
    fn register(&self, request: Register) -> BoxFuture<'_, Result<Registered, CallError>> {
        Box::pin(async move { Ok(Self::register(self, request).await?) })
    }

    fn heartbeat(&self, heartbeat: Heartbeat) -> BoxFuture<'_, Result<WorkerStatus, CallError>> {
        Box::pin(async move { Ok(Self::heartbeat(self, heartbeat).await?) })
    }

    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { Ok(Self::report(self, report).await?) })
    }

    fn witness(&self, request: FetchWitness) -> BoxFuture<'_, Option<Arc<Witness>>> {
        Box::pin(async move { Some(self.take_witness(&request)?.witness) })
    }

    fn drain(&self, drain: Drain) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { Ok(Self::drain(self, drain).await?) })
    }
}
