//! The worker registry: it knows which workers are alive, which keys they have in memory, and how
//! to reach them. Only the leader knows about liveness. Only transitions (joined, draining, lost)
//! are replicated.
//!
//! [`fleet::Fleet`] decides what follows from workers' messages and from the time. The actor
//! carries that out. It also turns reports into commands, and the ledger decides on them.

mod failures;
mod fleet;

pub use fleet::{
    Assignment, Dispatch, Drain, GetFleet, Heartbeat, LeaseName, LeaseTimes, News, Order,
    OrderSink, Register, Registered, Report, WorkerError, WorkerLink, WorkerStanding,
};

use super::circuits::big_endian;
use super::raft_node::{
    Committed, Completeness, Consistency, Decided, LeadershipChanged, RaftNodeHandle, Subscriber,
    leading_term,
};
use super::runtime::{Address, Ask, AskError, GuardianHandle, ReplyTo, Supervised, Thread};
use super::verifier::{CheckError, CheckProof, Verdict, VerifierHandle};
use crate::common::{millis, nearest_millis};
use crate::ledger::{
    Attempt, BodyKey, Circuit, CircuitId, Command, Digest, Event, FailureCause, FailureKind,
    FleetMember, Incarnation, Ledger, Placement, ProvenResult, Rejection, TaskId, UnixMillis,
    WorkerId, WorkerState,
};
use crate::proof::{Bytes32, CheckedProof, Digest32};
use crate::raft::{FleetFacts, PausedWorker, ProposeError, ReadError};
use crate::sealing::{DataKey, OpenError, OpenInputError};
use crate::telemetry::table;
use crate::telemetry::trace::{self, Span, SpanKind, TraceContext};
use actix::{Actor, ActorFutureExt, Addr, AsyncContext, Context, Handler, Message};
use failures::Failure;
use fleet::{Action, Ended, Fleet, GIVEN_BACK, Life, Process, Speaker};
use futures_util::future::join_all;
use metrics::Counter;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a worker's request may take, including a proposal's quorum and the check of a proof.
const REQUEST_LIMIT: Duration = Duration::from_secs(40);
/// The most paused workers that are reported to the other members. The report is sent ten times a
/// second.
const PAUSED_TOLD_MAX: usize = 32;

#[derive(Clone)]
pub struct WorkerRegistryHandle {
    address: Address<WorkerRegistry>,
    fleet_changes: watch::Receiver<u64>,
    suspect_count: watch::Receiver<u64>,
}

impl WorkerRegistryHandle {
    pub async fn register(&self, request: Register) -> Result<Registered, WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Records a heartbeat. Returns how the worker is treated.
    pub async fn heartbeat(&self, request: Heartbeat) -> Result<WorkerStanding, WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Handles a worker's report about a lease.
    pub async fn report(&self, request: Report) -> Result<(), WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// Stops giving work to a worker.
    pub async fn drain(&self, request: Drain) -> Result<(), WorkerError> {
        self.address.ask(request, REQUEST_LIMIT).await?
    }

    /// The live workers that are not paused.
    pub async fn fleet(&self) -> Result<Vec<FleetMember>, AskError> {
        self.address.ask(GetFleet, REQUEST_LIMIT).await
    }

    /// Changes whenever a worker has registered, or its pause has begun or ended.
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
    /// Counts registrations, and pauses that begin or end, for the scheduler.
    changes: Arc<watch::Sender<u64>>,
    /// How many workers have been silent for longer than they should be.
    suspects: Arc<watch::Sender<u64>>,
}

#[derive(Clone)]
struct Parts {
    raft: RaftNodeHandle,
    verifier: VerifierHandle,
    data_key: DataKey,
    times: LeaseTimes,
    meters: Meters,
}

impl WorkerRegistry {
    pub async fn launch(
        guardian: &GuardianHandle,
        raft: RaftNodeHandle,
        verifier: VerifierHandle,
        data_key: DataKey,
        times: LeaseTimes,
    ) -> WorkerRegistryHandle {
        let parts = Parts { raft: raft.clone(), verifier, data_key, times, meters: Meters::new() };
        let (changes, suspects) =
            (Arc::new(watch::Sender::new(0)), Arc::new(watch::Sender::new(0)));
        let (fleet_changes, suspect_count) = (changes.subscribe(), suspects.subscribe());
        let factory = move || Self {
            parts: parts.clone(),
            fleet: Fleet::new(times, leading_term(&parts.raft.leadership()), Instant::now()),
            changes: Arc::clone(&changes),
            suspects: Arc::clone(&suspects),
        };
        let address = guardian.supervise(factory).await;
        let concerns_workers = |event: &Event| {
            matches!(
                event,
                Event::LeaseRevoked { .. } | Event::LeaseRecalled { .. } | Event::WorkerLost { .. }
            )
        };
        if let Err(error) = raft.subscribe(Subscriber::new(&address, concerns_workers)) {
            tracing::error!(%error, "the worker registry will not be notified of revoked leases");
        }
        WorkerRegistryHandle { address, fleet_changes, suspect_count }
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
    }

    fn set_term(&mut self, leadership: &LeadershipChanged, context: &mut Context<Self>) {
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
                                "a lease was lost on its way, or takes too long"
                            );
                            let expire =
                                Command::ExpireLease { term, task, attempt, at: raft.now() };
                            log_refusal("expire a lease", raft.propose(expire).await);
                        }
                    });
                }
                Action::Lose(term, workers) => {
                    let raft = raft.clone();
                    let lose = async move {
                        join_all(workers.into_iter().map(|(worker, incarnation)| {
                            tracing::warn!(%worker, "worker kept silent past its lease");
                            let at = raft.now();
                            let lose = Command::LoseWorker { term, worker, incarnation, at };
                            async { log_refusal("lose a worker", raft.propose(lose).await) }
                        }))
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
    /// how much memory the largest worker has.
    fn publish(&self) {
        let now = Instant::now();
        let count = self.fleet.suspects(now);
        self.suspects.send_if_modified(|noted| std::mem::replace(noted, count) != count);
        let at = self.parts.raft.now();
        let paused = self.fleet.paused(now).take(PAUSED_TOLD_MAX);
        let paused = paused.map(|(worker, failures, rest)| PausedWorker {
            worker: worker.clone(),
            failures: failures.count,
            reason: failures.latest.to_owned(),
            until: at.plus(millis(rest)),
        });
        self.parts.raft.set_fleet(FleetFacts {
            paused_workers: paused.collect(),
            worker_memory_max: self.fleet.memory_max(),
            slots: self.fleet.slots(),
        });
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

    fn handle(&mut self, ask: Ask<Register>, context: &mut Self::Context) {
        let Ask { message, reply } = ask;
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
            if let Some(holds) = message.holds.as_ref().filter(|_| registered.is_ok()) {
                return_unheld(&raft, &message.worker, holds).await;
            }
            (registered, message, reply)
        };
        type Done =
            (Result<Incarnation, WorkerError>, Register, ReplyTo<Result<Registered, WorkerError>>);
        let record = |(registered, message, reply): Done,
                      registry: &mut Self,
                      context: &mut Context<Self>| {
            let lease = registry.parts.times.lease;
            reply.send(registered.map(|incarnation| {
                let Register {
                    worker, session, slots, memory_bytes, holds, link, held_keys, ..
                } = message;
                let names_session = holds.is_some();
                let process = Process {
                    incarnation,
                    session,
                    names_session,
                    slots,
                    memory_bytes,
                    link,
                    held_keys,
                };
                let actions = registry.fleet.registered(worker, process, Instant::now());
                registry.perform(actions, context);
                Registered { incarnation, lease }
            }));
        };
        context.spawn(actix::fut::wrap_future(work).map(record));
    }
}

impl Handler<Ask<Heartbeat>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, ask: Ask<Heartbeat>, context: &mut Self::Context) {
        let Ask { message, reply } = ask;
        let (leases, is_draining) = self.parts.raft.with_ledger(|ledger| {
            let state = ledger.worker(&message.worker).map(|worker| worker.state);
            (leases_of(ledger, &message.worker), state == Some(WorkerState::Draining))
        });
        let heard = self.fleet.heartbeat(message, &leases, is_draining, Instant::now());
        reply.send(heard.map(|(standing, actions)| {
            self.perform(actions, context);
            standing
        }));
    }
}

impl Handler<Ask<GetFleet>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, ask: Ask<GetFleet>, _: &mut Self::Context) {
        ask.reply.send(self.fleet.members(Instant::now()));
    }
}

impl Handler<Ask<Drain>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, ask: Ask<Drain>, _: &mut Self::Context) {
        let Ask { message: Drain { worker, session, incarnation }, reply } = ask;
        let speaker = self.fleet.drain(&worker, session);
        let raft = self.parts.raft.clone();
        actix_rt::spawn(async move {
            let drained = match check_speaker(&raft, speaker, &worker, session).await {
                Ok(()) => propose(&raft, Command::DrainWorker { worker, incarnation }).await,
                Err(error) => Err(error),
            };
            reply.send(drained);
        });
    }
}

fn leases_of(ledger: &Ledger, worker: &WorkerId) -> BTreeSet<LeaseName> {
    ledger.leases_held_by(worker).map(|(task, lease)| (task, lease.attempt)).collect()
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
    let command = Command::RegisterWorker {
        worker: request.worker.clone(),
        incarnation,
        session: request.session,
        capacity: request.capacity,
        circuits: request.circuits.clone(),
        version: request.version.clone(),
        at: raft.now(),
    };
    match propose(raft, command).await {
        // Another registration came in between, so the worker must retry.
        Err(WorkerError::Refused(Rejection::StaleIncarnation(_))) => {
            Err(WorkerError::TryAgain("another process registers under this name".into()))
        }
        Err(error) => Err(error),
        Ok(()) => Ok(incarnation),
    }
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
/// leader would wait until its lease expires.
async fn return_unheld(raft: &RaftNodeHandle, worker: &WorkerId, holds: &BTreeSet<LeaseName>) {
    let leases = raft.with_ledger(|ledger| leases_of(ledger, worker));
    let returned = leases.difference(holds).map(|&(task, attempt)| {
        tracing::info!(
            %task,
            attempt = attempt.0,
            %worker,
            "an order never reached its worker: the task goes back"
        );
        let give_back =
            Command::ReturnLease { task, attempt, worker: worker.clone(), at: raft.now() };
        async { log_refusal("return a lease", raft.propose(give_back).await) }
    });
    join_all(returned).await;
}

/// Refuses every process except the one that is registered under the worker's name.
async fn check_speaker(
    raft: &RaftNodeHandle,
    speaker: Speaker,
    worker: &WorkerId,
    session: Option<u64>,
) -> Result<(), WorkerError> {
    let stranger = || Rejection::StaleIncarnation(worker.clone());
    match speaker {
        Speaker::Registered(_) => Ok(()),
        Speaker::Stranger => Err(stranger().into()),
        Speaker::Unknown => {
            let status = raft.status();
            if !status.is_leading() {
                let leader_address = status.leader.map(|leader| leader.address);
                return Err(WorkerError::NotLeader { leader_address });
            }
            let Some(session) = session else {
                return Err(WorkerError::TryAgain("the worker is not registered here yet".into()));
            };
            let is_known = |ledger: &Ledger| match ledger.worker(worker) {
                Some(known) if known.session == session => Ok(()),
                _ => Err(stranger()),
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
        Ok(answer) => Ok(answer.value?),
        Err(ReadError::NotLeader { leader }) => {
            Err(WorkerError::NotLeader { leader_address: leader.map(|leader| leader.address) })
        }
        Err(error) => Err(WorkerError::TryAgain(error.to_string())),
    }
}

/// Only logs a refusal. It is normal that the ledger refuses outdated commands, and nothing has to
/// be done.
fn log_refusal(what: &str, decided: Result<Decided, ProposeError>) {
    match decided {
        Ok(decided) => {
            if let Err(rejection) = decided.reply {
                tracing::debug!(what, %rejection, "the ledger refused");
            }
        }
        Err(error) => tracing::debug!(what, %error, "not proposed"),
    }
}

// Sends the task of a granted lease to its worker. The sealed input is read, opened, and sent with
// the order.

/// The pause before a task whose input could not be read now returns to the queue.
const DISPATCH_PAUSE: Duration = Duration::from_secs(1);

impl Handler<Dispatch> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Dispatch, context: &mut Self::Context) {
        let Dispatch(placement) = message;
        let link = self.fleet.link(&placement);
        let (parts, own_address) = (self.parts.clone(), context.address());
        actix_rt::spawn(async move { dispatch(&parts, &own_address, link, placement).await });
    }
}

/// An order could not be sent to this worker.
#[derive(Message)]
#[rtype(result = "()")]
struct Unreachable(Life);

impl Handler<Unreachable> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Unreachable, context: &mut Self::Context) {
        tracing::warn!(
            worker = %message.0.0,
            "a worker accepts no orders and gets none until it registers"
        );
        let action = self.fleet.forget(&message.0);
        self.perform(action, context);
    }
}

/// Sends the order. If that fails, the ledger records why.
async fn dispatch(
    parts: &Parts,
    registry: &Addr<WorkerRegistry>,
    link: Option<WorkerLink>,
    placement: Placement,
) {
    let Placement { task, attempt, worker, incarnation } = placement;
    let mut span = Span::begin("lease", SpanKind::Producer, &trace::of_task(task.0.as_u128()));
    span.tell_text("zkpnet.task_id", task);
    span.tell_text("zkpnet.worker_id", &worker);
    span.tell("zkpnet.attempt", || trace::Attribute::Count(u64::from(attempt.0)));
    tracing::info!(
        %task,
        attempt = attempt.0,
        %worker,
        trace_id = %span.context().trace(),
        "leased a task"
    );
    let give_back = |worker| Command::ReturnLease { task, attempt, worker, at: parts.raft.now() };
    let command = match assignment(parts, task, attempt, span.context()).await {
        Ok(Some(assignment)) => {
            match link.map(|link| link.push(Order::Assign(Box::new(assignment)))) {
                Some(Ok(())) => return,
                Some(Err(_)) => {
                    // The registry must know this first. Otherwise the returned lease would go to
                    // the same worker again, in a loop without a pause. There is at most one such
                    // message for each order, so it may exceed the mailbox's limit.
                    registry.do_send(Unreachable((worker.clone(), incarnation)));
                    give_back(worker)
                }
                None => give_back(worker),
            }
        }
        // The task has ended in the meantime.
        Ok(None) => return,
        Err(DispatchError::Unreadable(reason)) => {
            let cause = FailureCause::new(FailureKind::InputUnreadable, &reason);
            Command::FailAttempt { task, attempt, worker, cause, at: parts.raft.now() }
        }
        Err(DispatchError::NotNow(reason)) => {
            tracing::warn!(%task, reason, "a task could not be sent to its worker");
            // The cause will not be gone at once. While the lease lasts, the task is not assigned
            // again.
            tokio::time::sleep(DISPATCH_PAUSE).await;
            give_back(worker)
        }
    };
    span.fail();
    log_refusal("take back an order", parts.raft.propose(command).await);
}

enum DispatchError {
    Unreadable(String),
    NotNow(String),
}

async fn assignment(
    parts: &Parts,
    task: TaskId,
    attempt: Attempt,
    span: TraceContext,
) -> Result<Option<Assignment>, DispatchError> {
    let find = |ledger: &Ledger| {
        let record = ledger
            .task(task)
            .filter(|t| t.lease().is_some_and(|lease| lease.attempt == attempt))?;
        let circuit = ledger.key_of(record)?;
        Some((record.circuit.clone(), circuit.proving_key))
    };
    let Some((circuit, proving_key)) = parts.raft.with_ledger(find) else { return Ok(None) };
    let not_now = |error: &dyn std::error::Error| DispatchError::NotNow(error.to_string());
    let sealed = parts.raft.body(BodyKey::Input(task)).await.map_err(|error| not_now(&error))?;
    let Some(sealed) = sealed else { return Ok(None) };
    let input = parts.data_key.open_input(task, &sealed).map_err(|error| match error {
        // Another coordinator has the data key, or this one will get it. The task must not fail
        // because of that.
        OpenInputError::Sealed(OpenError::UnknownKey) => not_now(&error),
        _ => DispatchError::Unreadable(error.to_string()),
    })?;
    Ok(Some(Assignment { task, attempt, circuit, proving_key, input, trace: Some(span) }))
}

// Turns workers' reports into commands. A proof from another process is verified first. The ledger
// decides on every command.

impl Handler<Ask<Report>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, ask: Ask<Report>, context: &mut Self::Context) {
        let parts = self.parts.clone();
        let Ask { message, reply } = ask;
        let speaker = self.fleet.hear(&message.worker, message.session, Instant::now());
        let (own_address, worker) = (context.address(), message.worker.clone());
        let fleet = match message.news {
            News::Failed(_) | News::Verdict { .. } => {
                self.fleet.expected_members(self.there(), Instant::now())
            }
            News::Started | News::Proven { .. } | News::GivenBack => Vec::new(),
        };
        actix_rt::spawn(async move {
            let task = message.task;
            let counted = report(&parts, message, speaker, fleet).await;
            // There are only a few such messages for each report in progress, so they may exceed
            // the mailbox's limit.
            if counted == Ok(Some(Ended::Well)) {
                let wrong = |ledger: &Ledger| failures::disproved(ledger, task, &worker);
                parts.raft.with_ledger(wrong).into_iter().for_each(|it| own_address.do_send(it));
            }
            if let (Ok(Some(ended)), Speaker::Registered(session)) = (&counted, speaker) {
                own_address.do_send(Counted { worker, session, ended: *ended });
            }
            reply.send(counted.map(drop));
        });
    }
}

/// An attempt of a worker has ended, and the ledger has recorded it.
#[derive(Message)]
#[rtype(result = "()")]
struct Counted {
    worker: WorkerId,
    session: u64,
    ended: Ended,
}

impl Handler<Counted> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, message: Counted, context: &mut Self::Context) {
        let Counted { worker, session, ended } = message;
        let actions = self.fleet.attempt_ended(&worker, session, ended, Instant::now());
        self.perform(actions, context);
    }
}

/// Records a worker's report in the ledger. Returns how the attempt has ended, if that says
/// something about the worker.
async fn report(
    parts: &Parts,
    report: Report,
    speaker: Speaker,
    fleet: Vec<FleetMember>,
) -> Result<Option<Ended>, WorkerError> {
    let Report { worker, session, task, attempt, news, trace } = report;
    parts.meters.count(&news);
    let checked = check_speaker(&parts.raft, speaker, &worker, session).await;
    let at = parts.raft.now();
    let (command, ended) = match news {
        _ if matches!(checked, Err(WorkerError::NotLeader { .. })) => {
            return checked.map(|()| None);
        }
        News::Proven { proof, proving, checked: by_maker } => {
            let proven = Proven { worker, task, attempt, proof, proving, checked: by_maker };
            let parent = trace.unwrap_or_else(|| trace::of_task(task.0.as_u128()));
            return complete(parts, proven, checked, &parent).await.map(Some);
        }
        _ if checked.is_err() => return checked.map(|()| None),
        News::Started => (Command::StartAttempt { task, attempt, worker, at }, None),
        News::GivenBack => {
            (Command::ReturnLease { task, attempt, worker, at }, Some(Ended::Badly(GIVEN_BACK)))
        }
        News::Failed(cause) => {
            let failure = Failure { worker, task, attempt, cause, self_test: None };
            return failures::record(parts, failure, fleet).await;
        }
        News::Verdict { cause, self_test } => {
            let failure = Failure { worker, task, attempt, cause, self_test: Some(self_test) };
            return failures::record(parts, failure, fleet).await;
        }
    };
    propose(&parts.raft, command).await.map(|()| ended)
}

/// A proof that a worker has sent.
struct Proven {
    worker: WorkerId,
    task: TaskId,
    attempt: Attempt,
    proof: Vec<u8>,
    proving: Duration,
    checked: Option<Arc<CheckedProof>>,
}

/// What a proof for an open task must prove.
struct Statement {
    circuit: Circuit,
    public_inputs: Vec<Digest>,
    submitted_at: UnixMillis,
    /// Whether the proof's attempt still holds the lease.
    is_leased: bool,
}

/// Verifies a proof, and records the result in the ledger. A valid proof counts even if an earlier
/// process of the worker made it. An invalid proof counts as the worker's failure only if its
/// current process made it.
async fn complete(
    parts: &Parts,
    proven: Proven,
    is_own: Result<(), WorkerError>,
    parent: &TraceContext,
) -> Result<Ended, WorkerError> {
    let (task, attempt, worker) = (proven.task, proven.attempt, proven.worker.clone());
    let statement = statement(&parts.raft, task, attempt).await?;
    let (circuit, submitted_at) = (statement.circuit.id.clone(), statement.submitted_at);
    let mut verifying = Span::begin("verify", SpanKind::Internal, parent);
    verifying.tell_text("zkpnet.task_id", task);
    verifying.tell_text("zkpnet.worker_id", &worker);
    let command = judge(parts, statement, proven).await.inspect_err(|_| verifying.fail())?;
    let completes = matches!(command, Command::CompleteTask { .. });
    drop(verifying);
    if !completes {
        is_own?;
    }
    let mut completing =
        Span::begin(if completes { "complete" } else { "reject" }, SpanKind::Internal, parent);
    completing.tell_text("zkpnet.task_id", task);
    propose(&parts.raft, command).await.inspect_err(|_| completing.fail())?;
    if completes {
        let age_ms = parts.raft.now().0.saturating_sub(submitted_at.0);
        record_completed(&circuit, Duration::from_millis(age_ms));
        trace::forget_task(task.0.as_u128());
        tracing::info!(
            %task,
            attempt = attempt.0,
            %worker,
            trace_id = %parent.trace(),
            age_ms,
            "completed a task"
        );
    }
    Ok(if completes { Ended::Well } else { Ended::Badly(FailureKind::InvalidProof.as_str()) })
}

/// The key and the public inputs of an open task.
async fn statement(
    raft: &RaftNodeHandle,
    task: TaskId,
    attempt: Attempt,
) -> Result<Statement, WorkerError> {
    let question = move |ledger: &Ledger| -> Result<Statement, Rejection> {
        let record = ledger.task(task).ok_or(Rejection::UnknownTask(task))?;
        if !record.is_open() {
            return Err(Rejection::TaskFinished { task, status: record.status() });
        }
        let circuit = ledger.key_of(record).ok_or(Rejection::CircuitUnknown)?;
        let (public_inputs, submitted_at) = (record.public_inputs.clone(), record.created_at);
        let is_leased = record.lease().is_some_and(|lease| lease.attempt == attempt);
        Ok(Statement { circuit: circuit.clone(), public_inputs, submitted_at, is_leased })
    };
    settled(raft, question).await
}

/// Verifies a proof. Returns the command that records the result in the ledger.
async fn judge(
    parts: &Parts,
    statement: Statement,
    proven: Proven,
) -> Result<Command, WorkerError> {
    let Statement { circuit, public_inputs, is_leased, .. } = statement;
    let Proven { worker, task, attempt, mut proof, proving, checked } = proven;
    let public_inputs = if circuit.id.is_users() {
        let claimed = split_signals(&mut proof, circuit.public_inputs as usize);
        // Before the proof, the outputs of a user's circuit may be unknown.
        claimed.filter(|claimed| claimed.ends_with(&public_inputs)).unwrap_or(public_inputs)
    } else {
        public_inputs
    };
    let check = CheckProof {
        key: circuit.verifying_key,
        key_bytes: circuit.verifying_key_bytes,
        proof: proof.clone(),
        public_inputs: public_inputs.iter().map(|input| Bytes32::new(input.0)).collect(),
    };
    let verdict = verify(parts, check, checked.as_deref()).await;
    let at = parts.raft.now();
    let invalid = |reason: &str| {
        let cause = FailureCause::new(FailureKind::InvalidProof, reason);
        Command::FailAttempt { task, attempt, worker: worker.clone(), cause, at }
    };
    match verdict {
        Ok(verdict) if verdict.is_valid => {
            let result = ProvenResult {
                proof,
                public_inputs,
                verifying_key: circuit.verifying_key,
                proving_ms: nearest_millis(proving),
                verifying_ms: nearest_millis(verdict.took),
            };
            Ok(Command::CompleteTask { task, attempt, worker, result: Box::new(result), at })
        }
        // This includes proofs made with a key that was replaced in the meantime. The worker is not
        // at fault, and the task waits again.
        Ok(_) if !is_leased => Err(Rejection::StaleAttempt { task, attempt }.into()),
        Ok(_) => {
            tracing::error!(%task, %worker, "a worker sent a proof that does not verify");
            Ok(invalid("the proof does not verify"))
        }
        Err(CheckError::Refused(refused)) => {
            tracing::error!(%task, %worker, %refused, "a worker sent something that is no proof");
            Ok(invalid(&refused.to_string()))
        }
        Err(error @ (CheckError::Job(_) | CheckError::Ask(_))) => {
            Err(WorkerError::TryAgain(error.to_string()))
        }
    }
}

/// Splits the public signals from a user circuit's proof, after which the worker reports them.
fn split_signals(proof: &mut Vec<u8>, count: usize) -> Option<Vec<Digest>> {
    let signals = proof.split_off(proof.len().checked_sub(32 * count)?);
    Some(signals.as_chunks::<32>().0.iter().map(big_endian).collect())
}

/// Returns the verdict on a proof. If this process made the proof, it has already computed the same
/// pairing, which is not repeated. `checked` then names the bytes and the statement that were
/// verified. A proof that came over a network has no such value.
async fn verify(
    parts: &Parts,
    check: CheckProof,
    checked: Option<&CheckedProof>,
) -> Result<Verdict, CheckError> {
    let key = Digest32::new(check.key.0);
    match checked {
        Some(checked) if checked.shows(&check.proof, &key, &check.public_inputs) => {
            Ok(Verdict { is_valid: true, took: checked.took() })
        }
        _ => parts.verifier.check(check).await,
    }
}

#[derive(Clone)]
struct Meters(Arc<Counters>);

struct Counters {
    started: Counter,
    proven: Counter,
    failed: Counter,
    given_back: Counter,
}

impl Meters {
    fn new() -> Self {
        let counter = |news| table::REGISTRY_REPORTS.counter(&[news]);
        Self(Arc::new(Counters {
            started: counter("started"),
            proven: counter("proven"),
            failed: counter("failed"),
            given_back: counter("given_back"),
        }))
    }

    fn count(&self, news: &News) {
        let counter = match news {
            News::Started => &self.0.started,
            News::Proven { .. } => &self.0.proven,
            News::Failed(_) | News::Verdict { .. } => &self.0.failed,
            News::GivenBack => &self.0.given_back,
        };
        counter.increment(1);
    }
}

/// Records how long a completed task took. Its circuit is registered, which bounds the number of
/// labels.
fn record_completed(circuit: &CircuitId, age: Duration) {
    table::TASK_DURATION.histogram(&[&circuit.public_name()]).record(age);
}
