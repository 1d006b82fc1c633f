//! Watches whether waiting work advances: the queues, the webhooks, the archive and the backups.
//!
//! This knows no causes, so it also finds those that nobody has thought of. Every coordinator
//! watches its own copy of the ledger, so a new leader continues the measurement.

mod overload;
mod queues;

use super::demand::{ended, has_expired_in_queue};
use crate::coordinator::raft_node::{Committed, Completeness, RaftNodeHandle};
use overload::Backlog;
pub(super) use overload::Episode;
use parking_lot::Mutex;
use queues::{Limits, Queues};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::common::millis;
use zkpnet_base::stall::{Stall, Steps};
use zkpnet_ledger::{CircuitId, Ledger, TenantId, UnixMillis, WebhookId};
use zkpnet_raft::RaftService;

pub(super) const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A shorter wait would report the time that a working cluster needs to react.
const WAIT_MIN: Duration = Duration::from_secs(3);

/// The settings that say how long work may wait.
#[derive(Clone, Copy, Debug)]
pub struct WaitLimits {
    /// `cluster.worker_wait`.
    pub wait: Duration,
    /// `tasks.lease_duration`.
    pub lease: Duration,
    /// `cluster.backup_age_max`.
    pub backup_age_max: Option<Duration>,
}

impl WaitLimits {
    /// How long a lease may make no progress. Another worker then has the rest of the wait.
    #[must_use]
    pub fn stall_max(self) -> Duration {
        (self.wait / 2).max(self.lease)
    }

    /// How long work may wait without advancing.
    pub(super) fn for_work(self) -> Duration {
        self.wait.max(WAIT_MIN)
    }

    fn limits(self) -> Limits {
        // The registry needs some heartbeats and a commit to end a lease.
        let lease_age = self.stall_max() + self.lease + WAIT_MIN;
        Limits { wait: self.for_work(), lease_age }
    }
}

/// What has not advanced for longer than it should.
#[derive(Clone, Debug, Default)]
pub struct Stalls {
    pub queues: Vec<CircuitId>,
    /// How many webhooks.
    pub webhooks: usize,
    pub is_archive_stalled: bool,
    pub is_backup_old: bool,
    pub overload: Option<Overload>,
}

/// How a lack of workers shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overload {
    /// Blocking calls are refused, or tasks miss their deadlines in the queue.
    Shedding,
    /// A circuit gets no proof, because the workers are busy with others.
    Starving,
    /// The queue keeps growing.
    Growing,
}

#[derive(Default)]
struct State {
    wait_limit: Option<WaitLimits>,
    steps: Steps,
    queues: Queues,
    webhooks: BTreeMap<(TenantId, WebhookId), Stall<Option<UnixMillis>>>,
    archive: Stall<u64>,
    expiries: Episode,
    backlog: Backlog,
    found: Stalls,
}

/// The age of the newest backup when a member told of it, and when that was.
type Backup = Option<(Duration, Instant)>;

/// Clones share their state.
#[derive(Clone)]
pub(super) struct Watch {
    raft: RaftNodeHandle,
    state: Arc<Mutex<State>>,
    started: Instant,
    backup: Arc<Mutex<Backup>>,
}

impl Watch {
    pub(super) fn new(raft: RaftNodeHandle) -> Self {
        let backup = Arc::<Mutex<Backup>>::default();
        let told = Arc::clone(&backup);
        // The members remind each other, because each forgets its backups when it restarts.
        raft.service().add_facts(move |facts| {
            let known = told.lock().map(|(age, at)| millis(age + at.elapsed()));
            facts.backup_age_ms = known.into_iter().chain(facts.backup_age_ms).min();
        });
        Self { raft, state: Arc::default(), started: Instant::now(), backup }
    }

    /// Nothing is watched before this.
    pub(super) fn begin(&self, wait_limit: WaitLimits) {
        self.state.lock().wait_limit = Some(wait_limit);
    }

    pub(super) fn found(&self) -> Stalls {
        self.state.lock().found.clone()
    }

    /// Takes in the events of a log entry.
    pub(super) fn note(&self, entry: &Committed) {
        if entry.completeness == Completeness::AfterGap {
            // A missed event may have been progress.
            self.state.lock().queues = Queues::default();
        }
        if self.state.lock().queues.is_empty() {
            return;
        }
        self.raft.with_ledger(|ledger| {
            let mut state = self.state.lock();
            let tasks = entry.events.iter().filter_map(|event| ledger.task(ended(event)?));
            let period = Episode::brief(state.wait_limit.map_or(WAIT_MIN, WaitLimits::for_work));
            for task in tasks {
                state.queues.note_end(task);
                if has_expired_in_queue(task) && ledger.missing_worker_for(task, None).is_none() {
                    state.expiries.note(period, Instant::now());
                }
            }
        });
    }

    pub(super) fn look(&self) {
        let raft = &self.raft;
        let Some(wait_limit) = self.state.lock().wait_limit else { return };
        let backup_age = self.backup_age();
        // The Raft node must not be asked while the ledger is locked.
        let is_current = raft.has_leader() && raft.service().log_stall() < LOOK_EVERY * 2;
        let memory_max = raft.fleet().worker_memory_max;
        let now = raft.now();
        let turns_callers_away = self.turns_callers_away();
        raft.with_ledger(|ledger| {
            let mut state = self.state.lock();
            // An outdated ledger shows no progress, and has a finding of its own.
            let step = state.steps.take() * u32::from(is_current);
            let limits = wait_limit.limits();
            let seen = queues::look(ledger, now, memory_max);
            let archive = ledger.archive();
            let is_waiting = archive.policy.is_some() && archive.lag > 0;
            state.archive.note(is_waiting.then_some(archive.archived), step);
            let crowded = seen.values().map(|queue| queue.crowded).sum();
            let queues = state.queues.note(ledger, seen, step, limits);
            let expires = state.expiries.lasts(Episode::brief(limits.wait), Instant::now());
            let signs = [
                (turns_callers_away || expires, Overload::Shedding),
                (state.queues.is_any_starved(limits), Overload::Starving),
                (state.backlog.grows(crowded, step, limits.wait), Overload::Growing),
            ];
            state.found = Stalls {
                queues,
                overload: signs.into_iter().find_map(|(is_seen, sign)| is_seen.then_some(sign)),
                webhooks: state.stalled_webhooks(ledger, step, limits.wait),
                is_archive_stalled: state.archive.time() >= limits.wait,
                is_backup_old: wait_limit.backup_age_max.is_some_and(|most| backup_age > most),
            };
        });
    }

    fn turns_callers_away(&self) -> bool {
        self.raft.service().reports().values().any(|(report, age)| {
            report.facts.turns_callers_away && *age <= RaftService::REPORT_AGE_MAX
        })
    }

    /// If no member knows of a backup, this is the time since this node's start.
    fn backup_age(&self) -> Duration {
        let reports = self.raft.service().reports().into_values();
        let ages = reports.filter_map(|(report, age)| {
            Some(Duration::from_millis(report.facts.backup_age_ms?) + age)
        });
        let Some(newest) = ages.min() else { return self.started.elapsed() };
        *self.backup.lock() = Some((newest, Instant::now()));
        newest
    }
}

impl State {
    fn stalled_webhooks(&mut self, ledger: &Ledger, step: Duration, wait: Duration) -> usize {
        let mut before = std::mem::take(&mut self.webhooks);
        for (webhook, delivered_at) in ledger.waiting_webhooks() {
            let key = (webhook.tenant, webhook.id);
            let mut stall = before.remove(&key).unwrap_or_default();
            let was_stalled = stall.time() >= wait;
            stall.note(Some(delivered_at), step);
            if !was_stalled && stall.time() >= wait {
                // The finding is public, and cannot say which one it is.
                tracing::warn!(tenant = webhook.tenant.0, webhook = %webhook.id, "a webhook delivers nothing");
            }
            self.webhooks.insert(key, stall);
        }
        self.webhooks.values().filter(|stall| stall.time() >= wait).count()
    }
}
