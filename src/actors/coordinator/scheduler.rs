//! The scheduler: it proposes leases for pending tasks while this node leads.
//!
//! It is driven by events. `LeadershipChanged` enables and disables it, and applied events wake it.
//! A timer covers what depends on time alone (backoffs, deadlines, retention). The scheduler keeps
//! no state that matters. The ledger checks every placement again, so a scheduler that does not
//! know of its deposition does no harm.
//!
//! While no task waits, a submission chooses its worker itself, from the fleet of the last round.
//! The submission and its lease can then share a log entry.

use super::raft_node::{
    Committed, Completeness, Decided, Leadership, LeadershipChanged, RaftNodeHandle, Subscriber,
    TakeDecision, leading_term,
};
use super::worker_registry::{Witnesses, WorkerRegistryHandle};
use crate::runtime::{Address, AskError, Supervised, SupervisorHandle};
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use futures_util::future::{join, join_all};
use metrics::Histogram;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{
    Attempt, CircuitId, Command, Event, FleetMember, Ledger, Placement, Plan, Policy, Recall,
    TaskId, TenantId, Term, UnixMillis,
};
use zkpnet_raft::ProposeError;

/// The most leases in one round. They are proposed concurrently, so that they share log entries,
/// and a round stays short.
const ROUND_MAX: usize = 256;
/// The longest time between two rounds.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// The pause after a failed round (no quorum, full mailbox).
const RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub struct SchedulerHandle {
    address: Address<Scheduler>,
    enabled: Arc<AtomicBool>,
    registry: WorkerRegistryHandle,
    vacancies: watch::Receiver<Arc<NextWorkers>>,
}

/// The workers that may get a new task, as of the last round. There are none if it left a task
/// waiting.
#[derive(Debug, Default)]
struct NextWorkers {
    term: Term,
    fleet: Vec<FleetMember>,
    /// One of these workers has been given a task. The next round must determine who comes next.
    is_used: AtomicBool,
}

impl SchedulerHandle {
    /// The lease for a task that is about to be submitted, if a worker is free for it. Proposed
    /// together, both share a log entry, which saves the task one commit. If the lease is refused,
    /// the scheduler handles the task like any other.
    pub fn lease_for_submission(
        &self,
        raft: &RaftNodeHandle,
        task: TaskId,
        tenant: TenantId,
        circuit: &CircuitId,
    ) -> Option<(Command, TakeDecision)> {
        let vacancies = Arc::clone(&self.vacancies.borrow());
        if vacancies.fleet.is_empty() || vacancies.is_used.load(Ordering::Relaxed) {
            return None;
        }
        let FleetMember { worker, incarnation, .. } =
            raft.with_ledger(|ledger| ledger.vacancy(&vacancies.fleet, tenant, circuit).cloned())?;
        if vacancies.is_used.swap(true, Ordering::Relaxed) {
            return None;
        }
        let placement = Placement { task, attempt: Attempt(1), worker, incarnation };
        let waited = Waited { circuit: circuit.clone(), time: Duration::ZERO };
        let command = lease(raft, vacancies.term, &placement);
        let registry = self.registry.clone();
        let take: TakeDecision = Box::new(move |decided| {
            hand_out(&registry, decided, placement, Some(waited));
        });
        Some((command, take))
    }

    pub(super) const fn witnesses(&self) -> &Witnesses {
        self.registry.witnesses()
    }

    /// Whether the scheduler assumes that this node leads.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.enabled.load(Ordering::Relaxed)
    }

    /// How many workers have been silent for longer than they should be.
    #[must_use]
    pub fn suspect_workers(&self) -> u64 {
        self.registry.suspect_count()
    }

    /// Notifies the scheduler of a change of leadership, as the Raft node does. This only saves
    /// work and decides nothing.
    pub fn tell_leadership(&self, message: LeadershipChanged) -> Result<(), AskError> {
        self.address.tell(message)
    }
}

#[derive(Message)]
#[rtype(result = "()")]
struct Wake;

#[derive(Message)]
#[rtype(result = "()")]
struct FleetChanged;

pub struct Scheduler {
    raft: RaftNodeHandle,
    registry: WorkerRegistryHandle,
    policy: Policy,
    enabled: Arc<AtomicBool>,
    vacancies: Arc<watch::Sender<Arc<NextWorkers>>>,
    term: Option<Term>,
    is_busy: bool,
    is_woken: bool,
    timer: Option<SpawnHandle>,
    round_seconds: Histogram,
}

impl Scheduler {
    /// Starts the actor, which waits for leadership. On the leader it also makes the ledger follow
    /// `policy`.
    pub async fn launch(
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        registry: WorkerRegistryHandle,
        policy: Policy,
    ) -> SchedulerHandle {
        let enabled = Arc::new(AtomicBool::new(false));
        let factory_raft = raft.clone();
        let factory_enabled = Arc::clone(&enabled);
        let factory_registry = registry.clone();
        let vacancies = Arc::new(watch::Sender::default());
        let vacancies_receiver = vacancies.subscribe();
        let round_seconds = table::SCHEDULER_ROUND_DURATION.histogram(&[]);
        let factory = move || Self {
            raft: factory_raft.clone(),
            registry: factory_registry.clone(),
            policy: policy.clone(),
            enabled: Arc::clone(&factory_enabled),
            vacancies: Arc::clone(&vacancies),
            term: None,
            is_busy: false,
            is_woken: false,
            timer: None,
            round_seconds: round_seconds.clone(),
        };
        let address = supervisor.supervise(factory).await;
        if let Err(error) = raft.subscribe(Subscriber::new(&address, frees_or_brings_work)) {
            tracing::error!(%error, "the scheduler will not be notified of new work");
        }
        SchedulerHandle { address, enabled, registry, vacancies: vacancies_receiver }
    }

    fn enable(&mut self, term: Option<Term>, context: &mut Context<Self>) {
        self.term = term;
        self.enabled.store(term.is_some(), Ordering::Relaxed);
        self.vacancies.send_replace(Arc::default());
        if let Some(timer) = self.timer.take() {
            context.cancel_future(timer);
        }
        self.run_round(context);
    }

    /// Runs one round at a time. A wake-up during a round starts another one after it.
    fn run_round(&mut self, context: &mut Context<Self>) {
        let Some(term) = self.term else { return };
        if self.is_busy {
            self.is_woken = true;
            return;
        }
        self.is_busy = true;
        self.is_woken = false;
        // A waiting task may be the reason for this round. It must go before new submissions, so
        // there are no vacancies for them.
        self.vacancies.send_replace(Arc::default());
        let raft = self.raft.clone();
        let registry = self.registry.clone();
        let policy = self.policy.clone();
        let began = Instant::now();
        let work =
            actix::fut::wrap_future(async move { round(&raft, &registry, policy, term).await });
        context.spawn(work.map(move |ended, scheduler: &mut Self, context| {
            scheduler.round_seconds.record(began.elapsed());
            scheduler.finish_round(ended, context);
        }));
    }

    fn finish_round(&mut self, Ended { next, vacancies }: Ended, context: &mut Context<Self>) {
        self.is_busy = false;
        if self.term == Some(vacancies.term) {
            self.vacancies.send_replace(Arc::new(vacancies));
        }
        if self.is_woken || next == Next::AtOnce {
            self.run_round(context);
            return;
        }
        let pause = match next {
            Next::AtOnce => return,
            Next::Retry => RETRY_PAUSE,
            Next::At(None) => SLEEP_MAX,
            Next::At(Some(due)) => {
                let wait_ms = due.0.saturating_sub(self.raft.now().0);
                Duration::from_millis(wait_ms).clamp(Duration::from_millis(1), SLEEP_MAX)
            }
        };
        if let Some(timer) = self.timer.take() {
            context.cancel_future(timer);
        }
        self.timer = Some(context.notify_later(Wake, pause));
    }
}

/// When to run the next round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    AtOnce,
    Retry,
    At(Option<UnixMillis>),
}

struct Ended {
    next: Next,
    vacancies: NextWorkers,
}

impl From<Next> for Ended {
    /// There are no vacancies, because tasks may still wait.
    fn from(next: Next) -> Self {
        Self { next, vacancies: NextWorkers::default() }
    }
}

/// How long a task has waited for its first lease.
struct Waited {
    circuit: CircuitId,
    time: Duration,
}

/// The state of the ledger at the start of a round.
struct RoundState {
    /// Whether the ledger follows the leader's configured limits.
    is_in_force: bool,
    /// Whether a sweep of back-offs, deadlines and retention is due.
    is_due: bool,
    placements: Vec<(Placement, Option<Waited>)>,
    recalls: Vec<Recall>,
    has_vacancy: bool,
    /// When the next round is due if no event comes.
    next: Option<UnixMillis>,
}

fn look(raft: &RaftNodeHandle, fleet: &[FleetMember], policy: &Policy) -> RoundState {
    let now = raft.now();
    raft.with_ledger(|ledger| {
        let next_sweep = ledger.next_sweep_at();
        let Plan { placements, mut recalls, gpu_wait_end, .. } = ledger.plan(fleet, now, ROUND_MAX);
        let (late, next_late) = ledger.late_leases(now);
        recalls.extend(late);
        // A round with proposals is followed by another, which determines the vacancies.
        let is_last = placements.is_empty() && recalls.is_empty();
        let has_vacancy = is_last && ledger.has_vacancy(fleet, now);
        // A task leaves its back-off only when a command moves the ledger's clock. If no worker can
        // take it, no lease does that, and the queue's health and metrics would never see it.
        let backoff_end = ledger.next_backoff_end().filter(|_| is_last);
        let events = [ledger.next_backoff_end(), next_sweep, next_late, gpu_wait_end];
        RoundState {
            is_in_force: ledger.policy() == policy,
            is_due: next_sweep.into_iter().chain(backoff_end).any(|due| due <= now),
            placements: placements
                .into_iter()
                .map(|placement| with_wait(ledger, placement, now))
                .collect(),
            recalls,
            has_vacancy,
            next: events.into_iter().flatten().min(),
        }
    })
}

fn with_wait(
    ledger: &Ledger,
    placement: Placement,
    now: UnixMillis,
) -> (Placement, Option<Waited>) {
    let task = ledger.task(placement.task).filter(|_| placement.attempt == Attempt(1));
    let waited = task.map(|task| Waited {
        circuit: task.circuit.clone(),
        time: Duration::from_millis(now.0.saturating_sub(task.created_at.0)),
    });
    (placement, waited)
}

/// Makes the ledger follow the leader's limits, sweeps what is due, and places what can be placed.
/// Returns when to run again. Most rounds query the ledger only once, because there is a round
/// after every entry that brings work.
async fn round(
    raft: &RaftNodeHandle,
    registry: &WorkerRegistryHandle,
    policy: Policy,
    term: Term,
) -> Ended {
    let Ok(fleet) = registry.fleet().await else { return Next::Retry.into() };
    let mut seen = look(raft, &fleet, &policy);
    if !seen.is_in_force && raft.propose(Command::SetPolicy(policy.clone())).await.is_err() {
        return Next::Retry.into();
    }
    if seen.is_due && raft.propose(Command::AdvanceClock { at: raft.now() }).await.is_err() {
        return Next::Retry.into();
    }
    if !seen.is_in_force || seen.is_due {
        seen = look(raft, &fleet, &policy);
    }
    let RoundState { placements, recalls, has_vacancy, next, .. } = seen;
    if placements.is_empty() && recalls.is_empty() {
        let fleet = if has_vacancy { fleet } else { Vec::new() };
        let vacancies = NextWorkers { term, fleet, is_used: AtomicBool::new(false) };
        return Ended { next: Next::At(next), vacancies };
    }
    let recalls = recalls.into_iter().take(ROUND_MAX).map(|wanted| recall(raft, term, wanted));
    let grants = placements.into_iter().map(|(placement, waited)| async move {
        let decided = raft.propose(lease(raft, term, &placement)).await;
        hand_out(registry, decided, placement, waited)
    });
    let (recalled, granted) = join(join_all(recalls), join_all(grants)).await;
    // If nothing was accepted, the state that was read is outdated, or this node does not lead. The
    // pause prevents a busy loop.
    let is_changed = recalled.contains(&true) || granted.contains(&true);
    if is_changed { Next::AtOnce.into() } else { Next::Retry.into() }
}

async fn recall(raft: &RaftNodeHandle, term: Term, Recall { task, attempt }: Recall) -> bool {
    let recall = Command::RecallLease { term, task, attempt, at: raft.now() };
    raft.propose(recall).await.is_ok_and(|decided| decided.reply.is_ok())
}

fn lease(raft: &RaftNodeHandle, term: Term, placement: &Placement) -> Command {
    Command::GrantLease {
        term,
        task: placement.task,
        attempt: placement.attempt,
        worker: placement.worker.clone(),
        incarnation: placement.incarnation,
        at: raft.now(),
    }
}

/// Sends a task to its worker if the lease was granted. Returns whether it was.
fn hand_out(
    registry: &WorkerRegistryHandle,
    decided: Result<Decided, ProposeError>,
    placement: Placement,
    waited: Option<Waited>,
) -> bool {
    match decided.map(|decided| decided.reply) {
        Ok(Ok(_)) => {
            if let Some(Waited { circuit, time }) = waited {
                table::TASK_QUEUE_TIME.histogram(&[&circuit.public_name()]).record(time);
            }
            if let Err(error) = registry.dispatch(placement) {
                tracing::warn!(
                    %error,
                    "a granted lease could not be sent to its worker and will expire"
                );
            }
            true
        }
        Ok(Err(rejection)) => {
            tracing::debug!(%rejection, "a lease was refused");
            false
        }
        Err(error) => {
            tracing::debug!(%error, "a lease was not proposed");
            false
        }
    }
}

impl Supervised for Scheduler {
    const NAME: &'static str = "scheduler";
    const MAILBOX_CAPACITY: usize = 1024;
}

impl Actor for Scheduler {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        let leadership = self.raft.leadership();
        self.enable(leading_term(&leadership), context);
        // A worker's registration is committed before the registry can reach the worker, and a
        // repeated registration causes no event. Without this, the worker's first task would wait
        // for the timer.
        let mut changes = self.registry.fleet_changes();
        let own_address = context.address();
        context.spawn(actix::fut::wrap_future(async move {
            while changes.changed().await.is_ok() {
                if own_address.send(FleetChanged).await.is_err() {
                    return;
                }
            }
        }));
    }
}

impl Handler<LeadershipChanged> for Scheduler {
    type Result = ();

    fn handle(&mut self, message: LeadershipChanged, context: &mut Self::Context) {
        if leading_term(&message) != self.term {
            let is_enabled = message.role == Leadership::Leading;
            tracing::info!(term = message.term.0, is_enabled, "scheduler");
        }
        self.enable(leading_term(&message), context);
    }
}

impl Handler<Committed> for Scheduler {
    type Result = ();

    fn handle(&mut self, message: Committed, context: &mut Self::Context) {
        if message.completeness == Completeness::AfterGap {
            self.term = leading_term(&self.raft.leadership());
            self.enabled.store(self.term.is_some(), Ordering::Relaxed);
        }
        let is_work = message.events.iter().any(frees_or_brings_work);
        if is_work || message.completeness == Completeness::AfterGap {
            self.run_round(context);
        }
    }
}

/// Whether the event may make a placement possible or a sweep necessary.
const fn frees_or_brings_work(event: &Event) -> bool {
    matches!(
        event,
        Event::TaskSubmitted { .. }
            | Event::TaskRequeued { .. }
            | Event::TaskCompleted(_)
            | Event::TaskFailed { .. }
            | Event::TaskCancelled(_)
            | Event::LeaseRevoked { .. }
            | Event::WorkerRegistered(_)
            | Event::CircuitRegistered(_)
            | Event::OutboxChanged
            | Event::BlobStaged
            | Event::TenantDeleted(_)
    )
}

impl Handler<FleetChanged> for Scheduler {
    type Result = ();

    fn handle(&mut self, _: FleetChanged, context: &mut Self::Context) {
        self.run_round(context);
    }
}

impl Handler<Wake> for Scheduler {
    type Result = ();

    fn handle(&mut self, _: Wake, context: &mut Self::Context) {
        self.timer = None;
        self.run_round(context);
    }
}
