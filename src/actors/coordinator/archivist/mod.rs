//! The archivist: while this node leads, it writes the ledger's outbox to PostgreSQL.
//!
//! One transaction writes a batch and moves the archive's cursor from the batch's start to its end.
//! Then `Archived` is committed through Raft. Only after that may the ledger delete the records.
//!
//! Either step can be lost. If `Archived` was not committed, the next claim finds that the cursor
//! is ahead of the ledger. If the transaction was rolled back, the batch is still in the outbox.
//!
//! A leader may not know that it was deposed. It then finds that its claim is gone or that the
//! cursor has moved, and its `Archived` carries an old term. The archive is correct without these
//! checks, because Raft has committed everything before it is written. They only keep two leaders
//! from doing the same work.
//!
//! PostgreSQL may be unreachable, slow, full or read-only at any time. The archivist retries with a
//! backoff, and the rest of the node does not wait for it.

mod batches;
mod handle;
mod maintenance;

pub use handle::{ArchiveHealth, ArchivistHandle, ReadingError};

use super::raft_node::{
    Committed, Completeness, LeadershipChanged, RaftNodeHandle, Subscriber, leading_term,
};
use crate::runtime::{Supervised, SupervisorHandle};
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use batches::{BATCH_MAX, Change, End, LocalFailures, Round, Rounded};
use handle::Epoch;
use maintenance::MaintenanceSchedule;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zkpnet_archive::{ArchiveError, ArchiveStore, CursorClaim, RetentionRules};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{ArchivePolicy, Event, Term};
use zkpnet_raft::RaftService;

/// The first pause after a failure. Each further failure doubles it.
const BACKOFF_MIN: Duration = Duration::from_millis(200);
/// The longest pause. The archivist notices within this time that PostgreSQL works again.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct ArchiveParts {
    pub store: ArchiveStore,
    /// The limits that this node, as the leader, sets in the ledger.
    pub policy: ArchivePolicy,
    /// What is deleted from the archive, and when.
    pub retention: RetentionRules,
}

#[derive(Clone)]
struct Parts {
    raft: RaftNodeHandle,
    service: RaftService,
    archive: Option<ArchiveParts>,
    /// This node's name, which is stored with the claim.
    coordinator: String,
    /// The version of the rules for which the schema was migrated since the last failure, or 0.
    migrated_for: Arc<AtomicU32>,
    epoch: Epoch,
}

pub struct Archivist {
    parts: Parts,
    health: watch::Sender<ArchiveHealth>,
    term: Option<Term>,
    /// The claim on the archive's cursor in `term`.
    claimed: Option<CursorClaim>,
    is_busy: bool,
    is_woken: bool,
    failures: u32,
    /// The most records in the next batch. Each failure halves it. A slow server thus gets what it
    /// can handle, and a record that the server refuses ends up in a batch of its own.
    batch_max: usize,
    /// Counts the rounds that failed because of this node itself.
    local_failures: LocalFailures,
    /// When to claim the archive again, or to check it if this node does not lead.
    look_at: Instant,
    maintenance: MaintenanceSchedule,
    timer: Option<SpawnHandle>,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Wake;

impl Archivist {
    /// Starts the actor. Without an archive it only transfers the leadership to a node that has
    /// one, while the ledger keeps tasks for it.
    pub async fn launch(
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        service: RaftService,
        archive: Option<ArchiveParts>,
        coordinator: String,
    ) -> ArchivistHandle {
        if archive.is_some() {
            // Exported from the start, so that monitoring sees the first error as an increase.
            table::ARCHIVE_ERRORS.counter(&[]).increment(0);
            table::ARCHIVE_BATCHES.counter(&[]).increment(0);
            table::ARCHIVE_MAINTENANCE_ERRORS.counter(&[]).increment(0);
        }
        let (health, watched) = watch::channel(ArchiveHealth::at_first(archive.is_some()));
        let has_archive = archive.is_some();
        service.add_facts(move |facts| facts.has_archive = has_archive);
        let epoch = Epoch::default();
        let store = archive.as_ref().map(|archive| archive.store.clone());
        let handle = ArchivistHandle::new(store, service.clone(), watched, epoch.clone());
        let migrated_for = Arc::default();
        let parts =
            Parts { raft: raft.clone(), service, archive, coordinator, migrated_for, epoch };
        let factory = move || Self {
            parts: parts.clone(),
            health: health.clone(),
            term: None,
            claimed: None,
            is_busy: false,
            is_woken: false,
            failures: 0,
            batch_max: BATCH_MAX,
            local_failures: LocalFailures::default(),
            look_at: Instant::now(),
            maintenance: MaintenanceSchedule::new(Instant::now()),
            timer: None,
        };
        let address = supervisor.supervise(factory).await;
        if let Err(error) = raft.subscribe(Subscriber::new(&address, is_for_the_archive)) {
            tracing::error!(%error, "the archivist will not be notified of finished tasks");
        }
        handle
    }

    /// Runs one round at a time. A wake-up during a round starts another one after it.
    fn run(&mut self, context: &mut Context<Self>) {
        if self.is_busy {
            self.is_woken = true;
            return;
        }
        self.is_busy = true;
        self.is_woken = false;
        if let Some(timer) = self.timer.take() {
            context.cancel_future(timer);
        }
        let now = Instant::now();
        // Claim again from time to time, even if nothing is written. If the database was restored
        // to an earlier state, its cursor shows that, and the ledger may still have what the
        // database lost.
        let is_look_due = self.look_at <= now;
        let claimed = self.claimed.take().filter(|_| !is_look_due);
        let round = Round { term: self.term, claimed, is_look_due, batch_max: self.batch_max };
        let parts = self.parts.clone();
        let term = self.term;
        let work = actix::fut::wrap_future(async move { parts.round(round).await });
        context.spawn(work.map(move |rounded, archivist: &mut Self, context| {
            archivist.finish(term, rounded, context);
        }));
    }

    fn finish(&mut self, term: Option<Term>, rounded: Rounded, context: &mut Context<Self>) {
        self.is_busy = false;
        let now = Instant::now();
        // After a change of leadership the claim of the old term is useless.
        if term == self.term {
            self.claimed = rounded.claimed;
        }
        if let Some(look_in) = rounded.look_in {
            self.look_at = now + look_in;
        }
        let is_reached = rounded.was_claimed && matches!(rounded.end, End::Hindered(_));
        self.tell(if is_reached { &End::Good } else { &rounded.end });
        if term == self.term {
            self.tell_blocker(&rounded.end);
        }
        match rounded.end {
            End::Failed(_) | End::Quiet | End::Hindered(_) => {
                self.failures = self.failures.saturating_add(1);
                self.batch_max = (self.batch_max / 2).max(1);
                let doubled =
                    BACKOFF_MIN.saturating_mul(1 << self.failures.min(6).saturating_sub(1));
                self.timer = Some(context.notify_later(Wake, doubled.min(BACKOFF_MAX)));
            }
            End::Good | End::Idle => {
                self.failures = 0;
                self.batch_max = self.batch_max.saturating_mul(2).min(BATCH_MAX);
                if self.claimed.is_some() {
                    self.keep_up(context);
                }
                if rounded.has_more || self.is_woken || term != self.term {
                    return self.run(context);
                }
                self.rest(context);
            }
        }
    }

    /// Waits until the next step is due, or until a message arrives.
    fn rest(&mut self, context: &mut Context<Self>) {
        let now = Instant::now();
        let look_in = self.look_at.saturating_duration_since(now);
        let maintenance_in = self.maintenance.due_in(now).filter(|_| self.claimed.is_some());
        let pause = maintenance_in
            .map_or(look_in, |maintenance_in| maintenance_in.min(look_in))
            .max(BACKOFF_MIN);
        if let Some(timer) = self.timer.replace(context.notify_later(Wake, pause)) {
            context.cancel_future(timer);
        }
    }

    /// Starts the archive's upkeep if it is due. It needs a claim, which proves that the server
    /// answers and has a schema.
    fn keep_up(&mut self, context: &mut Context<Self>) {
        let (Some(term), Some(archive)) = (self.term, self.parts.archive.clone()) else { return };
        let Some(rows_max) = self.maintenance.begin(Instant::now()) else { return };
        let parts = self.parts.clone();
        let work =
            actix::fut::wrap_future(async move { parts.keep_up(&archive, term, rows_max).await });
        context.spawn(work.map(move |result, archivist: &mut Self, context| {
            archivist.maintenance.end(Instant::now(), &result);
            if Some(term) == archivist.term {
                archivist.tell_maintenance(result.err());
            }
            if !archivist.is_busy && archivist.failures == 0 {
                archivist.rest(context);
            }
        }));
    }

    /// Publishes the result of the upkeep. A change of it is logged once.
    fn tell_maintenance(&self, error: Option<ArchiveError>) {
        if error.is_some() {
            table::ARCHIVE_MAINTENANCE_ERRORS.counter(&[]).increment(1);
        }
        let error = error.map(|error| error.to_string());
        let before = self.health.borrow().maintenance_error.clone();
        match &error {
            Some(error) if before.as_ref() != Some(error) => {
                tracing::warn!(
                    %error,
                    "finished tasks are archived, but the archive's upkeep fails: old tasks stay \
                     in it"
                );
            }
            None if before.is_some() => tracing::info!("the archive's upkeep works again"),
            _ => {}
        }
        if error != before {
            self.health.send_modify(|health| health.maintenance_error = error);
        }
    }

    /// Publishes why this node itself cannot archive finished tasks, if that lasts.
    fn tell_blocker(&mut self, end: &End) {
        match self.local_failures.after(end) {
            Change::None => {}
            Change::Begun(reason) => {
                tracing::warn!(
                    error = reason,
                    "this node leads and cannot archive; finished tasks wait in the ledger"
                );
            }
            Change::Ended => tracing::info!("this node can archive again"),
        }
        let reason = self.local_failures.reason().map(str::to_owned);
        self.health.send_if_modified(|health| {
            let is_changed = health.blocker != reason;
            health.blocker = reason;
            is_changed
        });
    }

    /// Sets the term that this node leads, if any. If the term is new, this discards the claim and
    /// the errors of the old one, and returns `true`.
    fn lead_in(&mut self, term: Option<Term>) -> bool {
        if term == self.term {
            return false;
        }
        self.term = term;
        self.claimed = None;
        self.failures = 0;
        self.local_failures = LocalFailures::default();
        self.health.send_modify(|health| {
            health.blocker = None;
            health.maintenance_error = None;
        });
        true
    }

    /// Publishes whether PostgreSQL works, if the round has found out. A change of it is logged
    /// once.
    fn tell(&mut self, end: &End) {
        let error = match end {
            End::Good => None,
            End::Failed(error) => Some(error.clone()),
            End::Idle | End::Quiet | End::Hindered(_) => return,
        };
        let before = self.health.borrow().error.clone();
        if before == error {
            return;
        }
        match &error {
            Some(error) => {
                tracing::warn!(
                    %error,
                    "the archive does not take anything; finished tasks wait in the ledger"
                );
            }
            None => {
                if before.as_deref() != Some(ArchiveHealth::NOT_REACHED) {
                    tracing::info!("the archive works again");
                }
                // The upkeep may have failed for the same reason, so it runs again now.
                self.maintenance.hurry(Instant::now());
            }
        }
        self.health.send_modify(|health| health.error = error);
    }
}

impl Supervised for Archivist {
    const NAME: &'static str = "archivist";
    const MAILBOX_CAPACITY: usize = 1024;
}

impl Actor for Archivist {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.term = leading_term(&self.parts.raft.leadership());
        self.run(context);
    }
}

impl Handler<LeadershipChanged> for Archivist {
    type Result = ();

    fn handle(&mut self, message: LeadershipChanged, context: &mut Self::Context) {
        if self.lead_in(leading_term(&message)) {
            self.run(context);
        }
    }
}

impl Handler<Committed> for Archivist {
    type Result = ();

    fn handle(&mut self, message: Committed, context: &mut Self::Context) {
        if message.completeness == Completeness::AfterGap {
            self.lead_in(leading_term(&self.parts.raft.leadership()));
        }
        // While PostgreSQL is down, only the timer retries. Otherwise every finished task would
        // cause an attempt.
        if self.term.is_some() && self.failures == 0 {
            self.run(context);
        }
    }
}

impl Handler<Wake> for Archivist {
    type Result = ();

    fn handle(&mut self, _: Wake, context: &mut Self::Context) {
        self.timer = None;
        self.run(context);
    }
}

/// Whether the event may have added something to the outbox.
const fn is_for_the_archive(event: &Event) -> bool {
    matches!(
        event,
        Event::TaskCompleted(_)
            | Event::TaskFailed { .. }
            | Event::TaskCancelled(_)
            | Event::CircuitRegistered(_)
            | Event::WorkerRegistered(_)
            | Event::WorkerDraining(_)
            | Event::WorkerLost { .. }
            | Event::OutboxChanged
    )
}
