//! The order in which pending tasks get workers. Placement and its forecast both read it from here.

use super::digest::Digest;
use super::ids::{CircuitId, TaskId, TenantId, UnixMillis};
use super::index::{QueueKey, Ready};
use super::shares::Side;
use super::state::Ledger;
use super::task::{Task, TaskState};
use super::turns::Turn;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, btree_set};
use std::iter::Peekable;

/// The queues of all tenants, for circuits that have a key. The next task is always one of the
/// tenant that has used the least worker time. They include tasks whose back-off ended after the
/// ledger's clock last moved.
///
/// A tenant or a circuit is examined only when it may have the next task.
pub(super) struct FairQueue<'a> {
    ledger: &'a Ledger,
    side: Side,
    /// The tasks that the other side has taken in this round.
    taken: BTreeSet<TaskId>,
    /// The tenants that were examined.
    tenants: BTreeMap<TenantId, TenantQueue<'a>>,
    /// The turns of the others.
    unexamined: Peekable<btree_set::Iter<'a, Turn>>,
    /// No further tenant is examined when `tenants` has this many.
    examined_max: usize,
    /// The examined tenants that may get a task.
    turns: BinaryHeap<Reverse<Turn>>,
    /// The tenants that enter `turns` before the next task is taken. They may change until then.
    unsorted: Vec<TenantId>,
    /// Circuits that are skipped for one tenant, or for all, each with a witness program or none.
    skipped: BTreeSet<(&'a CircuitId, Option<Digest>, Option<TenantId>)>,
    now: UnixMillis,
    clock_ms: u64,
}

/// A tenant's first queue has the first task of each of its circuits. The other tasks of a circuit
/// become a queue of their own when that task is taken.
const HEADS: usize = 0;

/// The queues of a tenant for each circuit, merged in order.
#[derive(Default)]
struct TenantQueue<'a> {
    used_ms: u64,
    idle_after_sequence: u64,
    running: u64,
    running_max: u64,
    queues: Vec<Box<dyn Iterator<Item = QueueKey> + 'a>>,
    heads: BinaryHeap<Reverse<(QueueKey, usize)>>,
}

impl<'a> TenantQueue<'a> {
    const fn may_run_more(&self) -> bool {
        self.running < self.running_max
    }

    const fn is_idle_for(&self, sequence: u64) -> bool {
        self.running == 0 && sequence > self.idle_after_sequence
    }

    fn add(&mut self, queue: impl Iterator<Item = QueueKey> + 'a) {
        self.queues.push(Box::new(queue));
        self.refill(self.queues.len() - 1);
    }

    fn refill(&mut self, queue: usize) {
        if let Some(key) = self.queues.get_mut(queue).and_then(Iterator::next) {
            self.heads.push(Reverse((key, queue)));
        }
    }
}

impl<'a> FairQueue<'a> {
    /// The queues for the shared workers.
    pub(super) fn new(ledger: &'a Ledger, now: UnixMillis) -> Self {
        let mut fair = Self::with_due(ledger, now, Side::Shared, |id| !ledger.is_dedicated(id));
        fair.unexamined = ledger.shares.turns.in_order().peekable();
        fair
    }

    /// The queues of these tenants, for restricted workers.
    pub(super) fn restricted(
        ledger: &'a Ledger,
        now: UnixMillis,
        tenants: &BTreeSet<TenantId>,
    ) -> Self {
        let mut fair = Self::with_due(ledger, now, Side::Restricted, |id| tenants.contains(&id));
        for tenant in tenants.iter().filter(|tenant| ledger.index.heads.contains_key(tenant)) {
            fair.tenant(*tenant);
        }
        fair
    }

    /// A queue that has only the tasks whose back-off has just ended, and their tenants.
    fn with_due(
        ledger: &'a Ledger,
        now: UnixMillis,
        side: Side,
        is_served: impl Fn(TenantId) -> bool,
    ) -> Self {
        // The leader's clock may be behind the ledger's, which decides about leases. Without this
        // line, a task that is overdue by the ledger's clock would be proposed and rejected again
        // and again, in the place of other tasks.
        let now = now.max(ledger.meta.now);
        let mut fair = Self {
            ledger,
            side,
            taken: BTreeSet::new(),
            tenants: BTreeMap::new(),
            unexamined: btree_set::Iter::default().peekable(),
            examined_max: usize::MAX,
            turns: BinaryHeap::new(),
            unsorted: Vec::new(),
            skipped: BTreeSet::new(),
            now,
            clock_ms: ledger.share_clock_ms(now),
        };
        let due = ledger
            .index
            .delayed
            .iter()
            .take_while(|(not_before, _)| *not_before <= now)
            .filter_map(|(_, id)| ledger.tasks.get(id))
            .filter(|task| is_served(task.tenant) && ledger.circuits.contains_key(&task.circuit));
        let mut due_by_tenant: BTreeMap<TenantId, Vec<QueueKey>> = BTreeMap::new();
        for task in due {
            due_by_tenant.entry(task.tenant).or_default().push(QueueKey::from_task(task));
        }
        for (tenant, mut due) in due_by_tenant {
            due.sort_unstable();
            fair.tenant(tenant).add(due.into_iter());
        }
        fair
    }

    fn tenant(&mut self, id: TenantId) -> &mut TenantQueue<'a> {
        let ledger = self.ledger;
        let clock_ms = self.clock_ms;
        let unsorted = &mut self.unsorted;
        let side = self.side;
        self.tenants.entry(id).or_insert_with(|| {
            let mut tenant = TenantQueue {
                used_ms: ledger.shares.used_ms(id, side, clock_ms),
                idle_after_sequence: ledger.shares.idle_after_sequence(id),
                running: ledger.usage(id).running,
                running_max: ledger.running_max(id),
                ..TenantQueue::default()
            };
            let has_key = move |head: &QueueKey| {
                ledger
                    .task(head.task)
                    .is_some_and(|task| ledger.circuits.contains_key(&task.circuit))
            };
            tenant.add(ledger.index.heads.get(&id).into_iter().flatten().copied().filter(has_key));
            unsorted.push(id);
            tenant
        })
    }

    /// How many tenants were examined.
    pub(super) fn examined(&self) -> usize {
        self.tenants.len()
    }

    /// Ends the queue after so many further tenants, unless it ends earlier already.
    pub(super) fn end_after(&mut self, tenants: usize) {
        self.examined_max = self.examined_max.min(self.tenants.len() + tenants);
    }

    /// Lifts the quota of a tenant. `None` if no task of the tenant is in the queue.
    pub(super) fn ignore_quota(&mut self, tenant: TenantId) -> Option<()> {
        let tenant = self.tenant(tenant);
        tenant.running_max = u64::MAX;
        tenant.heads.peek().map(drop)
    }

    pub(super) fn may_run_more(&self, tenant: TenantId) -> bool {
        self.tenants.get(&tenant).is_some_and(TenantQueue::may_run_more)
    }

    /// Whether the task is one of an idle tenant (see `Shares::idle_after_sequence`).
    pub(super) fn is_from_idle_tenant(&self, task: &Task) -> bool {
        self.tenants.get(&task.tenant).is_some_and(|tenant| tenant.is_idle_for(task.sequence))
    }

    /// Whether the first task of some queue is one of an idle tenant.
    pub(super) fn has_idle_tenant(&self) -> bool {
        // The ledger's turns lack the tasks whose back-off has just ended.
        self.side == Side::Shared && self.ledger.shares.turns.has_idle_tenant()
            || self.tenants.values().any(|tenant| {
                tenant.heads.iter().any(|Reverse((key, _))| tenant.is_idle_for(key.sequence))
            })
    }

    /// Skips all other tasks that need the same of a worker, or only those of one tenant.
    pub(super) fn skip(&mut self, task: &'a Task, tenant: Option<TenantId>) {
        // Each tenant has other restricted workers.
        let tenant = if self.side == Side::Restricted { Some(task.tenant) } else { tenant };
        self.skipped.insert((&task.circuit, task.program, tenant));
        let is_skipped = |(circuit, sets): (&'a CircuitId, &Ready)| {
            // Only a user's circuit has programs, and only the others have many tenants.
            let count = if circuit.conventions().has_files { sets.len() } else { 1 };
            sets.keys()
                .take(count)
                .all(|(_, needs)| self.skipped.contains(&(circuit, *needs, None)))
        };
        let ready = &self.ledger.index.ready;
        if self.skipped.len() >= ready.len() && ready.iter().all(is_skipped) {
            self.end_after(0);
        }
    }

    /// Counts the task as leased. It must be the latest one that was taken, unless the queue is
    /// empty.
    pub(super) fn placed(&mut self, task: &Task) {
        let shares = &self.ledger.shares;
        let side = self.side;
        let tenant = self.tenant(task.tenant);
        tenant.running += 1;
        tenant.used_ms = shares.used_with(tenant.used_ms, side, &task.circuit);
    }

    /// Leaves out a task that a restricted worker gets in this round. It counts for the quota.
    pub(super) fn leave_out(&mut self, task: &Task) {
        if !self.ledger.is_dedicated(task.tenant) {
            self.taken.insert(task.id);
            self.tenant(task.tenant).running += 1;
        }
    }

    /// Takes the tenant whose turn it is.
    fn next_tenant(&mut self) -> Option<TenantId> {
        loop {
            let turn = |id| {
                let tenant = self.tenants.get(&id).filter(|tenant| tenant.may_run_more())?;
                let Reverse((first, _)) = tenant.heads.peek()?;
                Some(Reverse((tenant.used_ms, *first, id)))
            };
            self.turns.extend(self.unsorted.drain(..).filter_map(turn));
            let first = self.turns.peek();
            let may_examine = self.tenants.len() < self.examined_max;
            let may_be_next =
                |turn: &&Turn| may_examine && first.is_none_or(|first| **turn < first.0);
            let Some((_, _, id)) = self.unexamined.next_if(may_be_next) else { break };
            self.tenant(*id);
        }
        let Reverse((_, _, id)) = self.turns.pop()?;
        self.unsorted.push(id);
        Some(id)
    }

    pub(super) fn next(&mut self) -> Option<&'a Task> {
        loop {
            let id = self.next_tenant()?;
            let tenant = self.tenants.get_mut(&id)?;
            let Reverse((key, queue)) = tenant.heads.pop()?;
            let task = self.ledger.task(key.task)?;
            // Tasks whose back-off has just ended are in one queue for all circuits. So are the
            // heads. Each other queue has a single circuit, and ends when that circuit is skipped.
            let is_skipped = [None, Some(id)]
                .iter()
                .any(|of| self.skipped.contains(&(&task.circuit, task.program, *of)));
            let has_just_ended = |not_before| not_before > self.ledger.meta.now;
            if queue == HEADS && !is_skipped {
                tenant.add(self.ledger.index.ready_with(task)?.iter().skip(1).copied());
            }
            if !is_skipped
                || queue == HEADS
                || matches!(task.state, TaskState::Pending { not_before } if has_just_ended(not_before))
            {
                tenant.refill(queue);
            }
            let is_overdue = task.deadline.is_some_and(|deadline| deadline <= self.now);
            if !is_skipped && !is_overdue && !self.taken.contains(&task.id) {
                return Some(task);
            }
        }
    }
}
