//! The Raft node: proposals to the ledger, reads from it, and broadcasts of applied events and of
//! changes of leadership.
//!
//! Raft itself runs on its own thread (`zkpnet_raft`). Control commands, transfers of leadership
//! and changes of members reach it as messages to the actor (`control`). Submissions, leases,
//! results and reads are functions of [`RaftNodeHandle`] that call it directly. A caller that gives
//! up does not withdraw its proposal.

mod audit;
mod control;
mod members;
mod received;

pub(crate) use audit::current_author;
pub use audit::{audit_text, on_behalf_of};
pub(super) use control::Administer;

use super::disk_space::DiskSpace;
use crate::runtime::{Address, AskError, Supervised, SupervisorHandle};
use actix::{Actor, AsyncContext, Context, Handler, Message};
use control::{Admission, Queued};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, oneshot, watch};
use tokio::time::timeout;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{
    BodyKey, Command, Event, Ledger, LogIndex, Rejection, Reply, Term, UnixMillis,
};
use zkpnet_raft::{
    AppliedNotice, ClusterId, Deliver, EventStream, FleetFacts, ProposeError, RaftService,
    RaftStatus, ReadError, Role, StoreError, UnknownReason,
};

/// How long a proposal waits for its quorum. After that its outcome is unknown.
const PROPOSE_LIMIT: Duration = Duration::from_secs(10);
/// How long a read waits. This is longer than Raft tries to confirm the leader.
const READ_LIMIT: Duration = Duration::from_secs(5);
/// If events were dropped because a subscriber's mailbox was full, the subscriber is told to reread
/// the state at most this much later.
const GAP_DELAY: Duration = Duration::from_millis(100);

/// Receives the decision about a command.
pub type TakeDecision = Box<dyn FnOnce(Result<Decided, ProposeError>) + Send>;

/// The command is committed, and the ledger has decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decided {
    /// The log entry that holds the command.
    pub index: LogIndex,
    pub reply: Result<Reply, Rejection>,
}

/// How current an answer must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consistency {
    /// The answer reflects everything that any coordinator has acknowledged before the query.
    #[default]
    Linearizable,
    /// The answer reflects at least this log entry.
    AtLeast(LogIndex),
    /// The answer is what this node has. It needs no leader.
    Stale,
}

/// How current an answer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AsOf {
    /// The last log entry that the answer reflects.
    pub index: LogIndex,
    /// For a stale answer: how long ago this node last heard from a leader. `None` if it leads or
    /// has never heard from one.
    pub age: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct Answer<A> {
    pub value: A,
    pub as_of: AsOf,
}

#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("the disk did not answer in time")]
    TimedOut,
    #[error(transparent)]
    Store(#[from] StoreError),
}

// Broadcasts. They only save work and waiting; safety never depends on them. If a subscriber's
// mailbox was full, the next broadcast says so, and the subscriber rereads the state.

/// This node has noticed a change of leadership. This enables and disables the scheduler.
#[derive(Clone, Debug, PartialEq, Eq, Message)]
#[rtype(result = "()")]
pub struct LeadershipChanged {
    pub term: Term,
    pub role: Leadership,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leadership {
    /// This node leads and has a quorum.
    Leading,
    Following,
}

/// Log entries were applied.
#[derive(Clone, Debug, Message)]
#[rtype(result = "()")]
pub struct Committed {
    /// The last entry that caused these events.
    pub index: LogIndex,
    pub events: Arc<[Event]>,
    pub completeness: Completeness,
}

/// Whether events between this broadcast and the one before it are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    Continuous,
    /// Some events were dropped. The subscriber must reread the state.
    AfterGap,
}

/// A receiver of broadcasts.
///
/// Each function puts the message into a mailbox, and fails if that is full or closed. It uses an
/// [`Address`], which stays valid when the actor is rebuilt.
pub struct Subscriber {
    pub leadership: Box<dyn Fn(LeadershipChanged) -> Result<(), AskError> + Send>,
    pub committed: Box<dyn Fn(Committed) -> Result<(), AskError> + Send>,
}

impl Subscriber {
    /// Subscribes an actor to changes of leadership, and to those entries that have an event it
    /// `wants`. Under load most entries have none, and would wake the actor's thread for nothing.
    #[must_use]
    pub fn new<A>(address: &Address<A>, wants: fn(&Event) -> bool) -> Self
    where
        A: Actor<Context = Context<A>> + Handler<LeadershipChanged> + Handler<Committed>,
    {
        let leadership = address.clone();
        let committed = address.clone();
        Self {
            leadership: Box::new(move |message| leadership.tell(message)),
            committed: Box::new(move |message| {
                let is_gap = message.completeness == Completeness::AfterGap;
                if is_gap || message.events.iter().any(wants) {
                    committed.tell(message)
                } else {
                    Ok(())
                }
            }),
        }
    }
}

#[derive(Message)]
#[rtype(result = "()")]
struct Subscribe(Subscriber);

#[derive(Message)]
#[rtype(result = "()")]
struct Applied(AppliedNotice);

#[derive(Message)]
#[rtype(result = "()")]
struct StatusChanged(LeadershipChanged);

#[derive(Clone)]
pub struct RaftNodeHandle {
    address: Address<RaftNode>,
    status: watch::Receiver<RaftStatus>,
    service: RaftService,
    queued: Queued,
    received: received::ReceivedProofs,
    member_changes: members::MemberChanges,
}

impl RaftNodeHandle {
    /// Proposes a command and waits for the ledger's decision.
    ///
    /// # Errors
    /// After a timeout the outcome is unknown: the command may still be committed.
    pub async fn propose(&self, command: Command) -> Result<Decided, ProposeError> {
        let (sender, decided) = oneshot::channel();
        // The caller may have given up. The command remains valid.
        self.propose_together(vec![(command, Box::new(move |result| drop(sender.send(result))))]);
        match timeout(PROPOSE_LIMIT, decided).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => {
                Err(ProposeError::OutcomeUnknown { reason: UnknownReason::TimedOut })
            }
        }
    }

    /// Proposes commands that share a log entry if they fit into one. Raft's thread delivers the
    /// decisions, within Raft's own time limits. A refusal may come on this thread or the actor's.
    /// Commands reach the log in the order of the calls.
    pub fn propose_together(&self, commands: Vec<(Command, TakeDecision)>) {
        let commands = commands.into_iter().map(|(command, take)| {
            let deliver: Deliver = Box::new(move |committed| {
                if let Ok(zkpnet_raft::Committed { reply: Err(rejection), .. }) = &committed {
                    // Rejections are rare, and there are few kinds.
                    table::LEDGER_REJECTIONS.counter(&[rejection.kind()]).increment(1);
                }
                take(committed.map(|done| Decided { index: done.index, reply: done.reply }));
            });
            (self.with_author(command), deliver)
        });
        self.route(commands.collect());
    }

    /// Reads the ledger. The answer is at least as current as `consistency` demands.
    pub async fn query<A>(
        &self,
        read: impl FnOnce(&Ledger) -> A,
        consistency: Consistency,
    ) -> Result<Answer<A>, ReadError> {
        let needs_barrier = match consistency {
            Consistency::Linearizable => true,
            Consistency::AtLeast(index) => self.with_ledger(Ledger::applied) < index,
            Consistency::Stale => false,
        };
        if needs_barrier {
            let confirmed = timeout(READ_LIMIT, self.service.read_barrier()).await;
            confirmed.unwrap_or(Err(ReadError::Unconfirmed))?;
        }
        // An answer of the leader has no age. It may lack entries that are not applied yet; a
        // linearizable query has waited for them.
        let is_leader = self.service.status().role == Role::Leader;
        let age = if is_leader { None } else { self.service.leader_heard_ago() };
        Ok(self.with_ledger(|ledger| {
            let as_of = AsOf { index: ledger.applied(), age };
            Answer { value: read(ledger), as_of }
        }))
    }

    /// Reads this node's copy of the ledger, which may be stale. Applying waits for `read`, so that
    /// must be fast. It must not call this handle, which could read the ledger again.
    pub fn with_ledger<A>(&self, read: impl FnOnce(&Ledger) -> A) -> A {
        self.service.with_ledger(read)
    }

    /// Reads a body: a task's input or proof. `None` if it is deleted.
    pub async fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, BodyError> {
        let body = timeout(READ_LIMIT, self.service.body(key)).await;
        Ok(body.map_err(|_| BodyError::TimedOut)??)
    }

    /// Raft's status, as it was last published.
    #[must_use]
    pub fn status(&self) -> RaftStatus {
        self.status.borrow().clone()
    }

    /// The cluster's id. `None` until this node belongs to a cluster.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.service.cluster_id()
    }

    /// Raft itself, for reading what the members report.
    pub(super) const fn service(&self) -> &RaftService {
        &self.service
    }

    /// Publishes to all members what this node, as the leader, knows about the workers.
    pub fn set_fleet(&self, fleet: FleetFacts) {
        self.service.set_fleet(fleet);
    }

    /// What the leader knows about the workers, as last reported to this node.
    #[must_use]
    pub fn fleet(&self) -> FleetFacts {
        self.service.fleet()
    }

    /// How many other members have not answered this node's probes recently.
    #[must_use]
    pub fn members_missing(&self) -> u64 {
        let reports = self.service.peer_reports();
        let is_missing =
            |id| reports.get(&id).is_none_or(|(_, age)| *age > RaftService::REPORT_AGE_MAX);
        let own = self.service.node();
        let others =
            self.service.members().into_iter().map(|member| member.id).filter(|id| *id != own);
        others.filter(|id| is_missing(*id)).count() as u64
    }

    /// Publishes to the other members whether this node's disk has enough free space.
    pub fn tell_of_disk(&self, capacity: DiskSpace) {
        self.service.add_facts(move |facts| facts.disk_is_low = capacity.shortage().is_some());
    }

    /// See [`RaftService::voters_with_low_disks`].
    #[must_use]
    pub fn voters_with_low_disks(&self) -> Vec<String> {
        self.service.voters_with_low_disks()
    }

    /// Whether this node leads, or has heard from a leader recently.
    ///
    /// An isolated follower does not start an election and keeps the last leader's name. A known
    /// name alone therefore proves nothing.
    #[must_use]
    pub fn has_leader(&self) -> bool {
        let status = self.status.borrow();
        let heard = || {
            self.service.leader_heard_ago().is_some_and(|age| age <= RaftService::REPORT_AGE_MAX)
        };
        status.role == Role::Leader || status.leader.is_some() && heard()
    }

    /// The current term, and whether this node leads it.
    #[must_use]
    pub fn leadership(&self) -> LeadershipChanged {
        leadership(&self.status.borrow())
    }

    /// The cluster's time, with which commands are stamped.
    #[must_use]
    pub fn now(&self) -> UnixMillis {
        self.service.now()
    }
}

/// The subscribers outlive the actor. A rebuilt actor continues to broadcast to them.
type Subscribers = Arc<parking_lot::Mutex<Vec<Subscription>>>;

struct Subscription {
    subscriber: Subscriber,
    has_gap: bool,
}

pub struct RaftNode {
    service: RaftService,
    events: Arc<Mutex<EventStream>>,
    subscribers: Subscribers,
    has_gap_timer: bool,
    admission: Admission,
}

impl RaftNode {
    /// Starts the actor for a Raft instance that is already running.
    pub async fn launch(
        supervisor: &SupervisorHandle,
        service: RaftService,
        events: EventStream,
    ) -> RaftNodeHandle {
        let status = service.watch_status();
        let events = Arc::new(Mutex::new(events));
        let subscribers = Subscribers::default();
        let own_service = service.clone();
        let admission = Admission::new();
        let factory = move || Self {
            service: service.clone(),
            events: Arc::clone(&events),
            subscribers: Arc::clone(&subscribers),
            has_gap_timer: false,
            admission: admission.clone(),
        };
        let address = supervisor.supervise(factory).await;
        RaftNodeHandle {
            address,
            status,
            service: own_service,
            queued: Queued::default(),
            received: received::ReceivedProofs::default(),
            member_changes: members::MemberChanges::default(),
        }
    }

    fn broadcast(&self, index: LogIndex, events: &Arc<[Event]>, is_after_gap: bool) {
        for subscription in self.subscribers.lock().iter_mut() {
            let is_gap = is_after_gap || subscription.has_gap;
            if events.is_empty() && !is_gap {
                continue;
            }
            let completeness =
                if is_gap { Completeness::AfterGap } else { Completeness::Continuous };
            let message = Committed { index, events: Arc::clone(events), completeness };
            subscription.has_gap = (subscription.subscriber.committed)(message).is_err();
        }
    }

    /// Retries until every subscriber knows of its gap. Without gaps, no timer wakes the thread.
    fn report_gaps_soon(&mut self, context: &mut Context<Self>) {
        if !self.has_gap_timer
            && self.subscribers.lock().iter().any(|subscriber| subscriber.has_gap)
        {
            self.has_gap_timer = true;
            context.run_later(GAP_DELAY, |node, context| {
                node.has_gap_timer = false;
                node.broadcast(node.service.with_ledger(Ledger::applied), &Arc::from([]), false);
                node.report_gaps_soon(context);
            });
        }
    }
}

impl RaftNodeHandle {
    /// Adds a subscriber. Its first message is the current leadership.
    pub fn subscribe(&self, subscriber: Subscriber) -> Result<(), AskError> {
        self.address.tell(Subscribe(subscriber))
    }
}

fn leadership(status: &RaftStatus) -> LeadershipChanged {
    let role =
        if status.role == Role::Leader { Leadership::Leading } else { Leadership::Following };
    LeadershipChanged { term: status.term, role }
}

impl Supervised for RaftNode {
    const NAME: &'static str = "raft node";
    const MAILBOX_CAPACITY: usize = 4096;
}

impl Actor for RaftNode {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        // The messages in a failed predecessor's mailbox are lost. All subscribers must reread the
        // state.
        self.subscribers.lock().iter_mut().for_each(|subscription| subscription.has_gap = true);
        let address = context.address();
        let events = Arc::clone(&self.events);
        context.spawn(actix::fut::wrap_future(async move {
            let mut events = events.lock().await;
            while let Some(item) = events.recv().await {
                // Waiting for room in the mailbox delays only this stream. The stream is bounded
                // and reports a gap.
                if address.send(Applied(item)).await.is_err() {
                    return;
                }
            }
        }));
        let address = context.address();
        let mut status = self.service.watch_status();
        context.spawn(actix::fut::wrap_future(async move {
            let mut told = None;
            loop {
                let current = leadership(&status.borrow_and_update());
                if told.as_ref() != Some(&current) {
                    told = Some(current.clone());
                    if address.send(StatusChanged(current)).await.is_err() {
                        return;
                    }
                }
                if status.changed().await.is_err() {
                    return;
                }
            }
        }));
        self.report_gaps_soon(context);
    }
}

impl Handler<Subscribe> for RaftNode {
    type Result = ();

    fn handle(&mut self, message: Subscribe, context: &mut Self::Context) {
        let Subscribe(subscriber) = message;
        let has_gap = (subscriber.leadership)(leadership(&self.service.status())).is_err();
        self.subscribers.lock().push(Subscription { subscriber, has_gap });
        self.report_gaps_soon(context);
    }
}

impl Handler<StatusChanged> for RaftNode {
    type Result = ();

    fn handle(&mut self, message: StatusChanged, context: &mut Self::Context) {
        tracing::info!(term = message.0.term.0, role = ?message.0.role, "leadership changed");
        for subscription in self.subscribers.lock().iter_mut() {
            if (subscription.subscriber.leadership)(message.0.clone()).is_err() {
                // The subscriber rereads the leadership when it is notified of the gap.
                subscription.has_gap = true;
            }
        }
        self.report_gaps_soon(context);
    }
}

impl Handler<Applied> for RaftNode {
    type Result = ();

    fn handle(&mut self, message: Applied, context: &mut Self::Context) {
        match message.0 {
            AppliedNotice::Applied(applied) => {
                for event in &applied.events {
                    // All members apply the entry, and the log needs it once.
                    if let Event::Audited(entry) = event
                        && self.service.status().is_leading()
                    {
                        audit::log_entry(entry);
                    }
                }
                self.broadcast(applied.index, &Arc::from(applied.events), false)
            }
            AppliedNotice::Gap => {
                self.broadcast(self.service.with_ledger(Ledger::applied), &Arc::from([]), true);
            }
        }
        self.report_gaps_soon(context);
    }
}

/// The term that this node leads, if it does. It goes into commands that the ledger fences by term.
#[must_use]
pub fn leading_term(leadership: &LeadershipChanged) -> Option<Term> {
    (leadership.role == Leadership::Leading).then_some(leadership.term)
}
