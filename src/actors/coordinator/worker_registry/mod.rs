//! The worker registry: it knows which workers are alive, which keys they have in memory, and how
//! to reach them. Only the leader knows about liveness. Only transitions (joined, draining, lost)
//! are replicated.
//!
//! [`fleet::Fleet`] decides what follows from workers' messages and from the time. The actor
//! carries that out. It also turns reports into commands, and the ledger decides on them.

mod access;
mod dispatch;
mod failures;
mod fleet;
mod messages;
mod pauses;
mod results;
mod shutdowns;
mod witnesses;
mod workload;

pub use access::Requester;
pub use access::is_built_in;
pub use messages::{
    Assignment, AttemptUpdate, Dispatch, Drain, FetchWitness, GetFleet, Heartbeat, Hints, Idle,
    IdleTimes, LeadersWitness, LeaseName, LeaseTimes, Notice, Order, OrderSink, Register,
    Registered, Report, WorkerError, WorkerLink, WorkerStatus,
};
pub use witnesses::HeldWitness;
pub(crate) use witnesses::{PendingWitness, Witnesses};

use super::raft_node::{
    Committed, Completeness, Consistency, Decided, LeadershipChanged, RaftNodeHandle, Subscriber,
    leading_term,
};
use super::verifier::VerifierHandle;
use super::visitors::Visitors;
use crate::coordinator::requirements::Requirements;
use crate::runtime::{Address, Ask, AskError, Supervised, SupervisorHandle, Thread};
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message};
use fleet::{
    Action, Ended, Fleet, Leased, Life, ORDER_LOST, Process, Recorded, Scope, Sender, Stage,
};
use futures_util::future::join_all;
use parking_lot::Mutex;
use results::Meters;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};
pub use workload::PROOFS_PER_SUM;
use workload::Workload;
use zkpnet_base::telemetry::Source;
use zkpnet_ledger::{
    Command, Event, FleetMember, Incarnation, Ledger, Placement, Rejection, RestrictedWorker, Task,
    TaskId, UnixMillis, Worker, WorkerId, WorkerState,
};
use zkpnet_raft::{FleetFacts, ProposeError, ReachFacts, ReadError};
use zkpnet_sealing::DataKey;

/// How long a worker's request may take, including a proposal's quorum and the check of a proof.
const REQUEST_LIMIT: Duration = Duration::from_secs(40);
/// A worker that keeps coming to a follower for this long does not reach the leader.
const RETURNING_MIN: Duration = Duration::from_secs(3);
/// Such a worker is back within this time, because it waits five seconds for a leader at most.
const RETURNING_GAP_MAX: Duration = Duration::from_secs(7);

#[derive(Clone)]
pub struct WorkerRegistryHandle {
    address: Address<WorkerRegistry>,
    raft: RaftNodeHandle,
    fleet_changes: watch::Receiver<u64>,
    suspect_count: watch::Receiver<u64>,
    witnesses: Witnesses,
    workload: Workload,
}

impl WorkerRegistryHandle {
    pub async fn register(&self, request: Register) -> Result<Registered, WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Records a heartbeat. Returns how the worker is treated.
    pub async fn heartbeat(&self, request: Heartbeat) -> Result<WorkerStatus, WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Handles a worker's report about a lease.
    pub async fn report(&self, request: Report) -> Result<(), WorkerError> {
        let Report { task, cpu_ms, resource_usage, .. } = request;
        self.address.ask(request, REQUEST_LIMIT).await??;
        if let Some(cpu_ms) = cpu_ms {
            self.workload.record(
                task,
                cpu_ms,
                resource_usage.map_or(0, |resource_usage| resource_usage.gpu_us),
            );
        }
        Ok(())
    }

    /// Gives the leader's witness to the worker of the task's lease, once.
    #[must_use]
    pub fn take_witness(&self, request: &FetchWitness) -> Option<HeldWitness> {
        self.raft.with_ledger(|ledger| self.witnesses.give(ledger, request))
    }

    pub(super) const fn witnesses(&self) -> &Witnesses {
        &self.witnesses
    }

    /// Whether the API requires keys. Strangers must then not learn how long a proof took.
    #[must_use]
    pub const fn requires_keys(&self) -> bool {
        self.workload.requires_keys
    }

    /// Writes the metric by which workers are scaled.
    pub fn workload(&self) -> impl Source + use<> {
        self.workload.clone()
    }

    /// Stops giving work to a worker.
    pub async fn drain(&self, request: Drain) -> Result<(), WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Reads this node's ledger, for the questions of workers.
    pub fn with_ledger<T>(&self, read: impl FnOnce(&Ledger) -> T) -> T {
        self.raft.with_ledger(read)
    }

    /// The id of this node's cluster, if it belongs to one.
    #[must_use]
    pub fn cluster_id(&self) -> Option<String> {
        self.raft.cluster_id().map(|id| id.to_string())
    }

    /// The live workers that are not paused.
    pub async fn fleet(&self) -> Result<Vec<FleetMember>, AskError> {
        self.address.ask(GetFleet, REQUEST_LIMIT).await
    }

    /// Changes whenever a worker has registered, holds other keys, has lost or regained its GPUs,
    /// or its pause has begun or ended.
    #[must_use]
    pub fn fleet_changes(&self) -> watch::Receiver<u64> {
        self.fleet_changes.clone()
    }

    /// How many workers have been silent for more than half their lease. This is 0 on a node that
    /// does not lead, because it receives no heartbeats.
    #[must_use]
    pub fn suspect_count(&self) -> u64 {
        *self.suspect_count.borrow()
    }

    /// Sends a granted lease's task to its worker. If that fails, the task returns to the queue.
    ///
    /// # Errors
    /// When the actor does not accept the message. The lease then ends when it expires.
    pub fn dispatch(&self, placement: Placement) -> Result<(), AskError> {
        self.address.tell(Dispatch(placement))
    }
}

pub struct WorkerRegistry {
    parts: Parts,
    fleet: Fleet,
    /// Counts the changes that concern the scheduler.
    changes: Arc<watch::Sender<u64>>,
    /// How many workers have been silent for longer than they should be.
    suspects: Arc<watch::Sender<u64>>,
    /// Closes when the latest order has been sent.
    latest_dispatch: Option<oneshot::Receiver<()>>,
    /// The workers that this node has sent to the current leader.
    redirected: Visitors<WorkerId>,
    /// Their number, and that of the connected workers, for the other members.
    reach: Arc<Mutex<ReachFacts>>,
}

#[derive(Clone)]
struct Parts {
    raft: RaftNodeHandle,
    verifier: VerifierHandle,
    data_key: DataKey,
    times: LeaseTimes,
    requirements: Requirements,
    meters: Meters,
    witnesses: Witnesses,
    workload: Workload,
}

impl WorkerRegistry {
    pub async fn launch(
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        verifier: VerifierHandle,
        data_key: DataKey,
        times: LeaseTimes,
        requirements: Requirements,
        requires_keys: bool,
    ) -> WorkerRegistryHandle {
        let reach = Arc::<Mutex<ReachFacts>>::default();
        let told = Arc::clone(&reach);
        raft.service().add_facts(move |facts| {
            let told = told.lock();
            facts.reach.workers = told.workers;
            facts.reach.returning_workers = told.returning_workers;
        });
        let meters = Meters::new();
        let workload = Workload::new(raft.clone(), requires_keys);
        let witnesses = Witnesses::new();
        let parts = Parts {
            raft: raft.clone(),
            verifier,
            data_key,
            times,
            requirements,
            meters,
            witnesses: witnesses.clone(),
            workload,
        };
        let workload = parts.workload.clone();
        let changes = Arc::new(watch::Sender::new(0));
        let suspects = Arc::new(watch::Sender::new(0));
        let fleet_changes = changes.subscribe();
        let suspect_count = suspects.subscribe();
        let factory = move || Self {
            parts: parts.clone(),
            fleet: Fleet::new(times, leading_term(&parts.raft.leadership()), Instant::now()),
            changes: Arc::clone(&changes),
            suspects: Arc::clone(&suspects),
            latest_dispatch: None,
            redirected: Visitors::new(RETURNING_GAP_MAX),
            reach: Arc::clone(&reach),
        };
        let address = supervisor.supervise(factory).await;
        let concerns_workers = |event: &Event| {
            matches!(
                event,
                Event::LeaseRevoked { .. } | Event::LeaseRecalled { .. } | Event::WorkerLost { .. }
            )
        };
        if let Err(error) = raft.subscribe(Subscriber::new(&address, concerns_workers)) {
            tracing::error!(%error, "the worker registry will not be notified of revoked leases");
        }
        WorkerRegistryHandle { address, raft, fleet_changes, suspect_count, witnesses, workload }
    }

    /// The workers that the ledger does not count as lost.
    fn there(&self) -> BTreeSet<Life> {
        self.parts.raft.with_ledger(|ledger| {
            let there = ledger.workers().filter(|worker| worker.state != WorkerState::Lost);
            there.map(|worker| (worker.id.clone(), worker.incarnation)).collect()
        })
    }

    fn tick(&mut self, context: &mut Context<Self>) {
        let actions = self.fleet.tick(&self.there(), Instant::now());
        self.perform(actions, context);
        self.publish();
        self.parts.workload.follow_leader();
        self.wipe_unneeded_witnesses();
    }

    fn wipe_unneeded_witnesses(&self) {
        let Parts { raft, witnesses, .. } = &self.parts;
        let is_leading = leading_term(&raft.leadership()).is_some();
        let unneeded = raft.with_ledger(|ledger| {
            let is_open = |task| ledger.task(task).is_some_and(Task::is_open);
            witnesses.remove_unneeded(is_leading, is_open, Instant::now())
        });
        if !unneeded.is_empty() {
            // They can take hundreds of megabytes.
            tokio::task::spawn_blocking(move || drop(unneeded));
        }
    }

    fn set_term(&mut self, leadership: &LeadershipChanged, context: &mut Context<Self>) {
        self.redirected.clear();
        self.wipe_unneeded_witnesses();
        let actions = self.fleet.set_term(leading_term(leadership), Instant::now());
        self.perform(actions, context);
        self.publish();
    }

    fn perform(
        &mut self,
        actions: impl IntoIterator<Item = Action<WorkerLink>>,
        context: &mut Context<Self>,
    ) {
        let raft = self.parts.raft.clone();
        for action in actions {
            match action {
                // A worker that does not receive an order learns it from its next heartbeat, or
                // proves in vain.
                Action::Reregister(link) => {
                    let _ = link.push(Order::Reregister);
                }
                Action::Revoke(link, (task, attempt)) => {
                    let _ = link.push(Order::Revoke { task, attempt });
                }
                Action::FleetChanged => {
                    self.changes.send_modify(|changes| *changes += 1);
                    self.publish();
                }
                Action::Expire(term, worker, leases) => {
                    let raft = raft.clone();
                    actix_rt::spawn(async move {
                        for (task, attempt) in leases {
                            tracing::warn!(
                                %task,
                                attempt = attempt.0,
                                %worker,
                                "a lease was lost on its way, stands still, or takes too long"
                            );
                            let expire =
                                Command::ExpireLease { term, task, attempt, at: raft.now() };
                            log_refusal("expire a lease", raft.propose(expire).await);
                        }
                    });
                }
                Action::Move(worker, leases) => {
                    let raft = raft.clone();
                    actix_rt::spawn(async move {
                        return_leases(&raft, &worker, leases, "its worker is slow or stuck").await;
                    });
                }
                Action::Lose(term, workers) => {
                    let raft = raft.clone();
                    let lose = async move {
                        join_all(
                            workers.into_iter().map(|life| shutdowns::lose(&raft, term, life)),
                        )
                        .await;
                    };
                    let lose = actix::fut::wrap_future(lose);
                    context.spawn(lose.map(|(), registry: &mut Self, _| {
                        registry.fleet.losses_decided();
                    }));
                }
            }
        }
    }

    /// Publishes how many workers are silent. Also tells all members which workers are paused, and
    /// how much memory the largest shared worker has.
    fn publish(&self) {
        let now = Instant::now();
        let count = self.fleet.suspects(now);
        self.suspects.send_if_modified(|noted| std::mem::replace(noted, count) != count);
        *self.reach.lock() = ReachFacts {
            workers: Some(self.fleet.connected(|link| link.is_open(), now)),
            returning_workers: self.redirected.count(RETURNING_MIN, RETURNING_GAP_MAX, now),
            ..ReachFacts::default()
        };
        let mut facts = FleetFacts {
            worker_memory_max: self.parts.raft.with_ledger(|ledger| {
                self.fleet.memory_max(|worker| ledger.restriction_of(worker).is_none())
            }),
            slots: self.fleet.slots(now),
            gpus: self.fleet.gpus(),
            ..FleetFacts::default()
        };
        let paused = self.fleet.pauses(now);
        if !paused.is_empty() {
            let at = self.parts.raft.now();
            let members = self.fleet.members(now);
            self.parts
                .raft
                .with_ledger(|ledger| pauses::tell(&mut facts, ledger, &paused, &members, at));
        }
        self.parts.raft.set_fleet(facts);
    }
}

impl Supervised for WorkerRegistry {
    const NAME: &'static str = "worker registry";
    const MAILBOX_CAPACITY: usize = 4096;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for WorkerRegistry {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        context.run_interval(self.parts.times.liveness_tick(), Self::tick);
    }
}

impl Handler<LeadershipChanged> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: LeadershipChanged, context: &mut Self::Context) {
        self.set_term(&message, context);
    }
}

impl Handler<Committed> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Committed, context: &mut Self::Context) {
        if message.completeness == Completeness::AfterGap {
            self.set_term(&self.parts.raft.leadership(), context);
        }
        let actions = self.fleet.committed(&message.events);
        self.perform(actions, context);
    }
}

impl Handler<Ask<Register>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Register>, context: &mut Self::Context) {
        let is_open = |link: &WorkerLink| link.is_open();
        let begun = self.fleet.begin_registration(
            &message.worker,
            message.session,
            is_open,
            Instant::now(),
        );
        if let Err(error) = begun {
            return reply.send(Err(error));
        }
        let raft = self.parts.raft.clone();
        let work = async move {
            let registered = register(&raft, &message).await;
            let has_lost_order =
                registered.is_ok() && return_unheld(&raft, &message.worker, &message.holds).await;
            (registered, has_lost_order, message)
        };
        let work = actix::fut::wrap_future::<_, Self>(work);
        context.spawn(work.map(|(registered, has_lost_order, message), registry, context| {
            let now = Instant::now();
            if let Err(WorkerError::NotLeader { leader_address: Some(_) }) = &registered {
                registry.redirected.note(message.worker.clone(), now);
            }
            if has_lost_order {
                // The registration below tells the scheduler of a pause.
                let scope = Scope::Worker;
                let ended = Ended::Badly(ORDER_LOST);
                registry.fleet.attempt_ended(&message.worker, message.session, &scope, ended, now);
            }
            let lease = registry.parts.times.lease;
            reply.send(registered.map(|incarnation| {
                let Register {
                    worker, session, slots, memory_bytes, link, held_keys, gpus, ..
                } = message;
                let held_keys = Arc::new(held_keys);
                let process =
                    Process { incarnation, session, slots, memory_bytes, link, held_keys, gpus };
                let actions = registry.fleet.registered(worker, process, now);
                registry.perform(actions, context);
                Registered { incarnation, lease }
            }));
        }));
    }
}

impl Handler<Ask<Heartbeat>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Heartbeat>, context: &mut Self::Context) {
        let raft = &self.parts.raft;
        let recorded = raft.with_ledger(|ledger| recorded(ledger, &message));
        let can_relieve = |others: &[FleetMember], task: TaskId| {
            raft.with_ledger(|ledger| {
                let task = ledger.task(task).filter(|task| task.keeps_attempts_if_returned());
                task.is_some_and(|task| ledger.has_worker_for(others, task))
            })
        };
        let heard = self.fleet.heartbeat(message, &recorded, &can_relieve, Instant::now());
        reply.send(heard.map(|(status, actions)| {
            self.perform(actions, context);
            status
        }));
    }
}

impl Handler<Ask<GetFleet>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, ask: Ask<GetFleet>, _: &mut Self::Context) {
        ask.reply.send(self.fleet.members(Instant::now()));
    }
}

fn recorded(ledger: &Ledger, Heartbeat { worker, holds, .. }: &Heartbeat) -> Recorded {
    let has_ended =
        |(task, _): &LeaseName| ledger.task(*task).is_none_or(|record| !record.is_open());
    Recorded {
        leases: leases_of(ledger, worker),
        ended: holds.iter().copied().filter(has_ended).collect(),
        is_draining: ledger
            .worker(worker)
            .is_some_and(|record| record.state == WorkerState::Draining),
    }
}

fn leases_of(ledger: &Ledger, worker: &WorkerId) -> BTreeMap<LeaseName, Leased> {
    let leases = ledger.leases_held_by(worker).filter_map(|(task, lease)| {
        let circuit = ledger.task(task)?.circuit.clone();
        let usual = ledger.usual_proof_ms_on(&circuit, worker).map(Duration::from_millis);
        let stage = lease.started_at.map_or(Stage::Waiting, |_| Stage::Proving);
        Some(((task, lease.attempt), Leased { stage, circuit, usual }))
    });
    leases.collect()
}

async fn register(raft: &RaftNodeHandle, request: &Register) -> Result<Incarnation, WorkerError> {
    let known = raft.with_ledger(|ledger| {
        ledger.worker(&request.worker).map(|w| (w.incarnation, w.session, w.state))
    });
    let incarnation = match known {
        Some((incarnation, session, state))
            if session == request.session && state != WorkerState::Lost =>
        {
            incarnation
        }
        Some((incarnation, _, _)) => Incarnation(incarnation.0.saturating_add(1)),
        None => Incarnation(1),
    };
    match propose(raft, registration(request, incarnation, raft.now())).await {
        // Another registration came in between, so the worker must retry.
        Err(WorkerError::Refused(Rejection::StaleIncarnation(_))) => {
            Err(WorkerError::TryAgain("another process registers under this name".into()))
        }
        Err(error) => Err(error),
        Ok(()) => Ok(incarnation),
    }
}

fn registration(request: &Register, incarnation: Incarnation, at: UnixMillis) -> Command {
    let Register { session, capacity, memory_bytes, .. } = *request;
    let worker = request.worker.clone();
    let circuits = request.circuits.clone();
    let version = request.version.clone();
    let Some(restriction) = request.restriction.clone() else {
        return Command::RegisterWorker {
            worker,
            incarnation,
            session,
            capacity,
            circuits,
            version,
            at,
        };
    };
    let worker = Worker {
        id: worker,
        incarnation,
        session,
        capacity,
        circuits,
        version,
        state: WorkerState::Active,
        registered_at: at,
        lost_at: None,
    };
    Command::RegisterRestricted(Box::new(RestrictedWorker { worker, restriction, memory_bytes }))
}

async fn propose(raft: &RaftNodeHandle, command: Command) -> Result<(), WorkerError> {
    match raft.propose(command).await {
        Ok(decided) => Ok(decided.reply.map(|_| ())?),
        Err(ProposeError::NotLeader { leader }) => {
            Err(WorkerError::NotLeader { leader_address: leader.map(|leader| leader.address) })
        }
        Err(error) => Err(WorkerError::TryAgain(error.to_string())),
    }
}

/// Returns the ledger's leases that a worker does not hold when it registers. At that moment no
/// order can be on its way to the worker. Without this, a task whose order was lost with the last
/// leader would wait until its lease expires. Returns whether there were any.
async fn return_unheld(
    raft: &RaftNodeHandle,
    worker: &WorkerId,
    holds: &BTreeSet<LeaseName>,
) -> bool {
    let leases = raft.with_ledger(|ledger| leases_of(ledger, worker));
    let unheld: Vec<_> = leases.into_keys().filter(|lease| !holds.contains(lease)).collect();
    let has_any = !unheld.is_empty();
    return_leases(raft, worker, unheld, "an order never reached its worker").await;
    has_any
}

async fn return_leases(
    raft: &RaftNodeHandle,
    worker: &WorkerId,
    leases: Vec<LeaseName>,
    why: &str,
) {
    let returned = leases.into_iter().map(|(task, attempt)| {
        tracing::info!(%task, attempt = attempt.0, %worker, "{why}: the task goes back");
        let give_back =
            Command::ReturnLease { task, attempt, worker: worker.clone(), at: raft.now() };
        async { log_refusal("return a lease", raft.propose(give_back).await) }
    });
    join_all(returned).await;
}

/// Refuses every process except the one that is registered under the worker's name.
async fn check_speaker(
    raft: &RaftNodeHandle,
    sender: Sender,
    worker: &WorkerId,
    session: u64,
) -> Result<(), WorkerError> {
    let stale = || Rejection::StaleIncarnation(worker.clone());
    match sender {
        Sender::Registered(_) => Ok(()),
        Sender::OtherProcess => Err(stale().into()),
        Sender::Unknown => {
            let status = raft.status();
            if !status.is_leading() {
                let leader_address = status.leader.map(|leader| leader.address);
                return Err(WorkerError::NotLeader { leader_address });
            }
            let is_known = |ledger: &Ledger| match ledger.worker(worker) {
                Some(known) if known.session == session => Ok(()),
                _ => Err(stale()),
            };
            settled(raft, is_known).await
        }
    }
}

/// Queries the ledger. This node's copy is enough for a positive answer, because the ledger checks
/// again when it applies the command. It is not enough to refuse a report, because a new leader's
/// copy may still lack committed entries, and the worker would discard the report.
async fn settled<T>(
    raft: &RaftNodeHandle,
    question: impl Fn(&Ledger) -> Result<T, Rejection>,
) -> Result<T, WorkerError> {
    if let Ok(found) = raft.with_ledger(&question) {
        return Ok(found);
    }
    match raft.query(question, Consistency::Linearizable).await {
        Ok(response) => Ok(response.value?),
        Err(ReadError::NotLeader { leader }) => {
            Err(WorkerError::NotLeader { leader_address: leader.map(|leader| leader.address) })
        }
        Err(error) => Err(WorkerError::TryAgain(error.to_string())),
    }
}

/// Only logs a refusal. It is normal that the ledger refuses outdated commands, and nothing has to
/// be done.
fn log_refusal(what: &str, decided: Result<Decided, ProposeError>) {
    match decided.map(|decided| decided.reply) {
        Ok(Ok(_)) => {}
        Ok(Err(rejection)) => tracing::debug!(what, %rejection, "the ledger refused"),
        Err(error) => tracing::debug!(what, %error, "not proposed"),
    }
}

/// An attempt of a worker has ended, and the ledger has recorded it.
#[derive(Message)]
#[rtype(result = "()")]
struct Counted {
    worker: WorkerId,
    session: u64,
    scope: Scope,
    ended: Ended,
}

impl Handler<Counted> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Counted, context: &mut Self::Context) {
        let Counted { worker, session, scope, ended } = message;
        let actions = self.fleet.attempt_ended(&worker, session, &scope, ended, Instant::now());
        self.perform(actions, context);
    }
}
