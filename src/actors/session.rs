//! A worker's session with a coordinator: it registers, accepts orders, has them proved, and
//! repeats its reports until they are acknowledged.
//!
//! A finished proof is kept until a coordinator acknowledges or refuses it, however often the
//! coordinator changes. A report that may have been lost is repeated, and the ledger counts it only
//! once. The session knows neither the network nor the leader. That is the task of the
//! [`Coordinator`].

use super::prover_pool::self_test::challenge;
use super::prover_pool::{NoProof, Prove, Proven, ProverPoolHandle};
use super::runtime::{Address, Ask, GuardianHandle, Supervised, Thread};
use super::worker_registry::{
    Assignment, Drain, Heartbeat, LeaseName, News, Order, Register, Registered, Report,
    WorkerError, WorkerLink, WorkerRegistryHandle, WorkerStanding,
};
use crate::codec;
use crate::common::{Pause, lock};
use crate::ledger::{Attempt, CircuitId, Incarnation, Rejection, TaskId, WorkerId};
use crate::planted::{Defect, is_planted};
use crate::proof::Stop;
use crate::telemetry::trace::{self, Span, SpanKind, TraceContext};
use crate::tls::write_private;
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use futures_util::future::BoxFuture;
use rand_core::{OsRng, RngCore};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};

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
}

#[derive(Clone)]
pub struct SessionHandle {
    address: Address<Session>,
    held: Held,
    slots: Arc<Semaphore>,
    state: watch::Receiver<Option<Incarnation>>,
    problem: watch::Receiver<Option<String>>,
    is_draining: Arc<AtomicBool>,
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
    /// Waits until the worker is registered.
    pub async fn registered(&self) {
        // The sender lives as long as the session's factory, and so longer than any caller.
        let _ = self.state.clone().wait_for(Option::is_some).await;
    }

    /// Accepts no more orders, and waits for at most `grace` until the current ones are proved and
    /// acknowledged. What is left then is returned.
    pub async fn drain(&self, grace: Duration) {
        // This is set here, so that an actor that is just being rebuilt sees it, too. The answer
        // means that all earlier orders are in the list of held leases, and will be waited for.
        self.is_draining.store(true, Ordering::SeqCst);
        if let Err(error) = self.address.ask(StartDrain, GIVE_BACK_LIMIT).await {
            tracing::debug!(%error, "the drain is announced by the rebuilt session");
        }
        // This comes after the announcement, because a worker that returns its tasks without a
        // reason is treated as faulty.
        self.slots.close();
        if tokio::time::timeout(grace, self.held.emptied()).await.is_err() {
            tracing::warn!(left = self.held.count(), "returns what could not be finished in time");
            let _ = self.address.ask(GiveBackAll, GIVE_BACK_LIMIT).await;
        }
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

/// How long it may take to return all leases. Each takes one proposal.
const GIVE_BACK_LIMIT: Duration = Duration::from_secs(3);
/// The most leases that the worker holds, as a multiple of its capacity. They include results that
/// wait for a coordinator, and leases whose revocation has not arrived yet. Any more are returned.
const HELD_PER_CAPACITY: usize = 4;

#[derive(Message)]
#[rtype(result = "()")]
struct StartDrain;

#[derive(Message)]
#[rtype(result = "()")]
struct GiveBackAll;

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
    is_draining: Arc<AtomicBool>,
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
        guardian: &GuardianHandle,
        profile: WorkerProfile,
        coordinator: impl Coordinator,
        pool: ProverPoolHandle,
    ) -> SessionHandle {
        let coordinator: Arc<dyn Coordinator> = Arc::new(coordinator);
        let held = Held::new();
        let slots = Arc::new(Semaphore::new(pool.slots()));
        let state = Arc::new(watch::Sender::new(None));
        let (address_sender, own_address) = watch::channel(None);
        let number = OsRng.next_u64();
        let factory_slots = Arc::clone(&slots);
        let (factory_held, factory_state) = (held.clone(), Arc::clone(&state));
        let is_draining = Arc::new(AtomicBool::new(false));
        let factory_is_draining = Arc::clone(&is_draining);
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
            is_draining: Arc::clone(&factory_is_draining),
            problem: Arc::clone(&factory_problem),
            is_registering: false,
            is_wanted_again: false,
            beating: None,
        };
        let address = guardian.supervise(factory).await;
        address_sender.send_replace(Some(address.clone()));
        SessionHandle {
            address,
            held,
            slots,
            state: state.subscribe(),
            problem: problem.subscribe(),
            is_draining,
        }
    }

    fn register(&mut self, context: &mut Context<Self>) {
        if self.is_registering {
            self.is_wanted_again = true;
            return;
        }
        self.is_registering = true;
        self.is_wanted_again = false;
        self.state.send_replace(None);
        let (profile, number) = (self.profile.clone(), self.number);
        let (coordinator, pool, mut own_address) =
            (Arc::clone(&self.coordinator), self.pool.clone(), self.own_address.clone());
        let held = self.held.clone();
        let problem = Arc::clone(&self.problem);
        let work = async move {
            // The address is published right after the actor's start.
            let address = own_address.wait_for(Option::is_some).await.ok()?.clone()?;
            let link: WorkerLink = Arc::new(move |order: Order| address.tell(order));
            let mut pause = RETRY_PAUSE;
            loop {
                let request = Register {
                    worker: profile.worker.clone(),
                    session: number,
                    capacity: profile.capacity,
                    slots: u32::try_from(pool.slots()).unwrap_or(u32::MAX),
                    memory_bytes: profile.memory_bytes,
                    circuits: profile.circuits.clone(),
                    version: env!("CARGO_PKG_VERSION").into(),
                    held_keys: pool.held_keys(),
                    holds: Some(held.leases()),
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
                    session.announce_drain();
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
        let (coordinator, pool, held) =
            (Arc::clone(&self.coordinator), self.pool.clone(), self.held.clone());
        let (worker, session, is_draining) =
            (self.profile.worker.clone(), self.number, Arc::clone(&self.is_draining));
        let work = async move {
            let interval = registered.lease / HEARTBEATS_PER_LEASE;
            let mut standing = WorkerStanding::Active;
            loop {
                tokio::time::sleep(interval).await;
                let heartbeat = Heartbeat {
                    worker: worker.clone(),
                    session: Some(session),
                    incarnation: registered.incarnation,
                    holds: held.leases(),
                    held_keys: pool.held_keys(),
                };
                match coordinator.heartbeat(heartbeat).await {
                    Err(CallError::UnknownWorker) => return,
                    Err(error) => tracing::debug!(%error, "a heartbeat was not taken"),
                    Ok(WorkerStanding::Draining) if !is_draining.load(Ordering::SeqCst) => {
                        tracing::warn!("registers again: it counts as draining and does not drain");
                        return;
                    }
                    Ok(now) => {
                        if now == WorkerStanding::Paused && now != standing {
                            tracing::warn!(
                                "gets no tasks for a while: too many of its attempts have failed"
                            );
                        }
                        standing = now;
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

    /// If this worker is draining, announces that until the coordinator accepts or refuses it. A
    /// later registration repeats the announcement.
    fn announce_drain(&self) {
        let Some(incarnation) = *self.state.borrow() else { return };
        if !self.is_draining.load(Ordering::SeqCst) {
            return;
        }
        let (coordinator, worker) = (Arc::clone(&self.coordinator), self.profile.worker.clone());
        let session = Some(self.number);
        actix_rt::spawn(async move {
            let mut pause = RETRY_PAUSE;
            loop {
                let drain = Drain { worker: worker.clone(), session, incarnation };
                match coordinator.drain(drain).await {
                    Ok(()) | Err(CallError::Refused(_) | CallError::UnknownWorker) => return,
                    Err(error) => tracing::debug!(%error, "announces the drain again"),
                }
                tokio::time::sleep(pause.next_length()).await;
            }
        });
    }

    fn proof_job(&self, lease: LeaseName) -> ProofJob {
        ProofJob {
            worker: self.profile.worker.clone(),
            session: self.number,
            lease,
            coordinator: Arc::clone(&self.coordinator),
            held: self.held.clone(),
        }
    }

    fn take(&self, assignment: Assignment) {
        let lease = (assignment.task, assignment.attempt);
        let Some(revoked) = self.held.add(lease) else { return };
        let proof_job = self.proof_job(lease);
        let held_max = (self.profile.capacity as usize).saturating_mul(HELD_PER_CAPACITY);
        if self.is_draining.load(Ordering::SeqCst) || self.held.count() > held_max {
            // The lease counts as held until it is returned, so the drain waits for it.
            actix_rt::spawn(proof_job.give_back());
        } else {
            let (pool, slots) = (self.pool.clone(), Arc::clone(&self.slots));
            actix_rt::spawn(async move {
                // A lease that is revoked while it waits for a thread is dropped at once.
                let slot = tokio::select! {
                    biased;
                    () = revoked.notified() => return proof_job.drop_unreported(),
                    slot = slots.acquire_owned() => slot,
                };
                match slot {
                    Ok(slot) => proof_job.run(pool, assignment, slot, revoked).await,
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

impl Handler<Order> for Session {
    type Result = ();

    fn handle(&mut self, order: Order, context: &mut Self::Context) {
        match order {
            Order::Assign(assignment) => self.take(*assignment),
            Order::Revoke { task, attempt } => {
                // A proof in progress stops between two of its phases.
                self.held.revoke((task, attempt));
            }
            Order::Reregister => self.register(context),
        }
    }
}

impl Handler<Ask<StartDrain>> for Session {
    type Result = ();

    fn handle(&mut self, ask: Ask<StartDrain>, _: &mut Self::Context) {
        self.announce_drain();
        ask.reply.send(());
    }
}

impl Handler<Ask<GiveBackAll>> for Session {
    type Result = ();

    fn handle(&mut self, ask: Ask<GiveBackAll>, _: &mut Self::Context) {
        // A finished proof is not returned, because it is still being reported.
        let unfinished: Vec<ProofJob> =
            self.held.unfinished().into_iter().map(|lease| self.proof_job(lease)).collect();
        actix_rt::spawn(async move {
            futures_util::future::join_all(unfinished.iter().map(ProofJob::offer_back)).await;
            ask.reply.send(());
        });
    }
}

impl Handler<Deliver> for Session {
    type Result = ();

    fn handle(&mut self, message: Deliver, _: &mut Self::Context) {
        for proof in message.0 {
            let lease = (proof.task, proof.attempt);
            if self.held.add(lease).is_some() {
                self.held.finish(lease, &proof.proof, proof.proving);
                actix_rt::spawn(self.proof_job(lease).deliver(proof));
            }
        }
    }
}

/// Stores why a registration failed. Each new reason is logged once.
fn note(problem: &watch::Sender<Option<String>>, error: &CallError) {
    let text = error.to_string();
    let is_news = problem.send_if_modified(|noted| {
        let is_news = noted.as_ref() != Some(&text);
        *noted = Some(text.clone());
        is_news
    });
    match error {
        CallError::NameInUse(_) | CallError::Refused(_) if is_news => {
            tracing::error!(%error, "the worker cannot register");
        }
        _ if is_news => tracing::info!(%error, "the worker is not registered and tries again"),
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
    fn heartbeat(&self, heartbeat: Heartbeat) -> BoxFuture<'_, Result<WorkerStanding, CallError>>;
    /// Reports the progress or the result of a lease.
    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), CallError>>;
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

    fn heartbeat(&self, heartbeat: Heartbeat) -> BoxFuture<'_, Result<WorkerStanding, CallError>> {
        Box::pin(async move { Ok(Self::heartbeat(self, heartbeat).await?) })
    }

    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { Ok(Self::report(self, report).await?) })
    }

    fn drain(&self, drain: Drain) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move { Ok(Self::drain(self, drain).await?) })
    }
}

// The leases that a worker holds. A proof job handles one of them, from the order to the
// acknowledgement of its result.

struct ProofJob {
    worker: WorkerId,
    /// The session with which the worker registers.
    session: u64,
    lease: LeaseName,
    coordinator: Arc<dyn Coordinator>,
    held: Held,
}

impl ProofJob {
    /// Drops a lease whose result is not wanted any more.
    fn drop_unreported(self) {
        self.held.remove(self.lease);
    }

    /// Reports once that the lease is returned, although its proof may still be in progress.
    async fn offer_back(&self) {
        let _ = self.coordinator.report(self.told(News::GivenBack, None)).await;
    }

    async fn give_back(self) {
        self.report(News::GivenBack, None).await;
        self.held.remove(self.lease);
    }

    /// Reports a proof that an earlier process of this worker has made.
    async fn deliver(self, proof: UnreportedProof) {
        self.report(
            News::Proven { proof: proof.proof, proving: proof.proving, checked: None },
            None,
        )
        .await;
        self.held.remove(self.lease);
    }

    async fn run(
        self,
        pool: ProverPoolHandle,
        assignment: Assignment,
        slot: OwnedSemaphorePermit,
        revoked: Arc<Notify>,
    ) {
        let (task, attempt) = self.lease;
        let parent = assignment.trace.unwrap_or_else(|| trace::of_task(task.0.as_u128()));
        let mut span = Span::begin("prove", SpanKind::Consumer, &parent);
        span.tell_text("zkpnet.task_id", task);
        span.tell_text("zkpnet.circuit", &assignment.circuit);
        span.tell("zkpnet.attempt", || trace::Attribute::Count(u64::from(attempt.0)));
        let trace = Some(span.context());
        let started = self.told(News::Started, trace);
        let coordinator = Arc::clone(&self.coordinator);
        // Proving does not wait until a quorum has recorded its start.
        let notes_start = actix_rt::spawn(async move {
            let _ = coordinator.report(started).await;
        });
        let proven = prove(&pool, assignment, &revoked).await;
        let self_test = match &proven {
            Err(NoProof::Failed(cause)) if cause.kind.is_verdict() => {
                pool.self_test(challenge(task, attempt)).await
            }
            _ => None,
        };
        drop(slot);
        // A proof that was finished in spite of the revocation is reported, too. The ledger accepts
        // it if the task is still open.
        let news = match proven {
            Ok(proven) => {
                let proof = proven.proof.bytes().to_vec();
                self.held.finish(self.lease, &proof, proven.took);
                let (ms, trace_id) = (proven.took.as_secs_f64() * 1e3, span.context().trace());
                tracing::info!(%task, attempt = attempt.0, %trace_id, ms, "made a proof");
                let checked = proven.proof.checked().map(Arc::new);
                News::Proven { proof, proving: proven.took, checked }
            }
            Err(NoProof::Failed(cause)) => {
                span.fail();
                match self_test {
                    Some(self_test) => News::Verdict { cause, self_test },
                    None => News::Failed(cause),
                }
            }
            Err(NoProof::Stopped) => {
                span.fail();
                tracing::info!(%task, attempt = attempt.0, "stopped proving: the task is over");
                let _ = notes_start.await;
                return self.drop_unreported();
            }
            Err(NoProof::NotTried(reason)) => {
                span.fail();
                tracing::error!(
                    %task,
                    reason,
                    "the worker cannot prove this task now and returns it"
                );
                News::GivenBack
            }
        };
        // The span covers the proof, but not its report.
        drop(span);
        let _ = notes_start.await;
        self.report(news, trace).await;
        self.held.remove(self.lease);
    }

    fn told(&self, news: News, trace: Option<TraceContext>) -> Report {
        let (task, attempt) = self.lease;
        Report {
            worker: self.worker.clone(),
            session: Some(self.session),
            task,
            attempt,
            news,
            trace,
        }
    }

    /// Repeats the report until it is acknowledged or refused.
    async fn report(&self, news: News, trace: Option<TraceContext>) {
        let (task, attempt) = self.lease;
        let mut pause = RETRY_PAUSE;
        loop {
            match self.coordinator.report(self.told(news.clone(), trace)).await {
                Ok(()) => return,
                Err(refused @ (CallError::Refused(_) | CallError::UnknownWorker)) => {
                    tracing::debug!(%task, attempt = attempt.0, %refused, "a report was refused");
                    return;
                }
                Err(_) if is_planted(Defect::LostResult) => return,
                Err(error) => tracing::debug!(%task, attempt = attempt.0, %error, "reports again"),
            }
            tokio::time::sleep(pause.next_length()).await;
        }
    }
}

/// Proves a task, and stops early if its lease is revoked.
async fn prove(
    pool: &ProverPoolHandle,
    assignment: Assignment,
    revoked: &Notify,
) -> Result<Proven, NoProof> {
    let Assignment { circuit, proving_key, input, .. } = assignment;
    let stop = Stop::new();
    let mut proving = pin!(pool.prove(Prove { circuit, proving_key, input, stop: stop.clone() }));
    tokio::select! {
        biased;
        proven = &mut proving => proven,
        () = revoked.notified() => {
            stop.stop();
            proving.await
        }
    }
}

struct Entry {
    /// Notified when the lease is revoked.
    revoked: Arc<Notify>,
    /// The proof and the time it took, once it is made.
    finished: Option<(Vec<u8>, Duration)>,
}

/// The leases that a worker holds: those that are being proved, those that wait for a free thread,
/// and those whose proof is finished but not acknowledged.
///
/// This state survives the session's actor, so that a rebuilt actor reports the leases in its
/// heartbeats. It also survives the connection, so that a finished proof can go to the next leader.
#[derive(Clone)]
struct Held {
    leases: Arc<Mutex<BTreeMap<LeaseName, Entry>>>,
    count: Arc<watch::Sender<usize>>,
}

impl Held {
    fn new() -> Self {
        Self { leases: Arc::default(), count: Arc::new(watch::Sender::new(0)) }
    }

    fn leases(&self) -> BTreeSet<LeaseName> {
        lock(&self.leases).keys().copied().collect()
    }

    fn count(&self) -> usize {
        lock(&self.leases).len()
    }

    /// Adds a lease, unless the worker already holds it. The result is notified when the lease is
    /// revoked.
    fn add(&self, lease: LeaseName) -> Option<Arc<Notify>> {
        let mut leases = lock(&self.leases);
        if leases.contains_key(&lease) {
            return None;
        }
        let revoked = Arc::new(Notify::new());
        leases.insert(lease, Entry { revoked: Arc::clone(&revoked), finished: None });
        self.count.send_replace(leases.len());
        Some(revoked)
    }

    /// Stores the lease's finished proof.
    fn finish(&self, lease: LeaseName, proof: &[u8], proving: Duration) {
        if let Some(entry) = lock(&self.leases).get_mut(&lease) {
            entry.finished = Some((proof.to_vec(), proving));
        }
    }

    fn remove(&self, lease: LeaseName) {
        let mut leases = lock(&self.leases);
        leases.remove(&lease);
        self.count.send_replace(leases.len());
    }

    fn revoke(&self, lease: LeaseName) {
        if let Some(entry) = lock(&self.leases).get(&lease) {
            entry.revoked.notify_one();
        }
    }

    /// The leases without a proof.
    fn unfinished(&self) -> Vec<LeaseName> {
        lock(&self.leases)
            .iter()
            .filter(|(_, entry)| entry.finished.is_none())
            .map(|(lease, _)| *lease)
            .collect()
    }

    /// The finished proofs that no coordinator has acknowledged.
    fn unreported(&self) -> Vec<UnreportedProof> {
        let leases = lock(&self.leases);
        let finished = leases.iter().filter_map(|((task, attempt), entry)| {
            let (proof, proving) = entry.finished.clone()?;
            Some(UnreportedProof { task: *task, attempt: *attempt, proof, proving })
        });
        finished.collect()
    }

    /// Returns when the worker holds no leases.
    async fn emptied(&self) {
        let _ = self.count.subscribe().wait_for(|count| *count == 0).await;
    }
}

// Stores finished proofs that no coordinator acknowledged before the process ended. They are in
// one small file, for the next start.
//
// The file is first written completely under another name. Only its owner may read it, although
// proofs are no secrets. A proof that is reported twice counts once, so the file may be outdated.

/// The largest file. A thousand proofs take half a megabyte, and their public signals may take a
/// hundred times as much.
const BYTES_MAX: u64 = 256 << 20;

/// A finished proof that is not yet acknowledged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreportedProof {
    pub task: TaskId,
    pub attempt: Attempt,
    /// Its compressed encoding.
    pub proof: Vec<u8>,
    /// How long proving took.
    pub proving: Duration,
}

impl std::fmt::Debug for UnreportedProof {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "UnreportedProof({}, attempt {})", self.task, self.attempt)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {path}: {reason}")]
pub struct SpoolError {
    operation: &'static str,
    path: PathBuf,
    reason: String,
}

/// The file that keeps unreported proofs while the process is down.
#[derive(Clone, Debug)]
pub struct Spool {
    path: PathBuf,
}

impl Spool {
    /// A worker's spool in its data folder. Several workers may share the folder.
    #[must_use]
    pub fn of(data_dir: &Path, worker: &WorkerId) -> Self {
        Self { path: data_dir.join(format!("unreported-proofs-{worker}")) }
    }

    /// Reads the stored proofs. Blocks.
    ///
    /// # Errors
    /// When the file exists but cannot be read, or is not a valid spool.
    pub fn read(&self) -> Result<Vec<UnreportedProof>, SpoolError> {
        let bytes = match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Ok(metadata) if metadata.len() > BYTES_MAX => {
                return Err(self.error("read", "it is larger than any that was written"));
            }
            _ => fs::read(&self.path).map_err(|error| self.error("read", error))?,
        };
        codec::decode(&bytes).map_err(|error| self.error("read", error))
    }

    /// Stores these proofs and no others. Without any proofs, the file is removed. Blocks.
    pub fn write(&self, proofs: &[UnreportedProof]) -> Result<(), SpoolError> {
        if proofs.is_empty() {
            return match fs::remove_file(&self.path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(self.error("remove", error))
                }
                _ => Ok(()),
            };
        }
        let bytes = codec::encode(&proofs.to_vec()).map_err(|error| self.error("write", error))?;
        write_private(&self.path, &bytes).map_err(|error| self.error("write", error))
    }

    fn error(&self, operation: &'static str, reason: impl ToString) -> SpoolError {
        SpoolError { operation, path: self.path.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn proof(number: u128) -> UnreportedProof {
        let task = TaskId(uuid::Uuid::from_u128(number));
        let proving = Duration::from_millis(7);
        UnreportedProof { task, attempt: Attempt(3), proof: vec![1, 2, 3], proving }
    }

    #[test]
    fn what_is_written_is_read_and_an_empty_spool_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::of(folder.path(), &WorkerId::new("worker-1.a").unwrap());
        assert_eq!(spool.read().unwrap(), []);
        spool.write(&[proof(1), proof(2)]).unwrap();
        assert_eq!(spool.read().unwrap(), [proof(1), proof(2)]);
        #[cfg(unix)]
        {
            use std::os::unix::fs::PermissionsExt as _;
            assert_eq!(fs::metadata(&spool.path).unwrap().permissions().mode() & 0o777, 0o600);
        }
        spool.write(&[]).unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        spool.write(&[]).unwrap();
    }

    #[test]
    fn a_damaged_spool_is_an_error_that_names_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::of(folder.path(), &WorkerId::new("worker-1.a").unwrap());
        spool.write(&[proof(1)]).unwrap();
        let mut bytes = fs::read(&spool.path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(&spool.path, bytes).unwrap();
        let error = spool.read().unwrap_err().to_string();
        assert!(error.contains("unreported-proofs") && error.contains("checksum"), "{error}");
    }
}
