//! Read-only queries.

use super::filter::TaskFilter;
use super::history::ChangeId;
use super::ids::{CircuitId, LogIndex, TaskId, TenantId, UnixMillis, WorkerId};
use super::index::QueueKey;
use super::record::{Circuit, Counters, Policy, Worker, WorkerState};
use super::state::Ledger;
use super::task::{Lease, Task, TaskState, TaskStatus};
use super::versions::Needs;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};

/// One page of a list, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TaskPage {
    pub tasks: Vec<Task>,
    /// Where the next page begins. `None` at the end. A page may hold fewer tasks than requested
    /// and still have a next page.
    pub next_before: Option<u64>,
}

/// Why a pending task is not being proved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitingFor {
    /// The circuit does not have a key yet.
    CircuitKey(CircuitId),
    /// No active worker can prove tasks of the circuit.
    WorkerForCircuit(CircuitId),
    /// No live worker has enough memory for the circuit.
    WorkerWithMemory {
        circuit: CircuitId,
        needed_bytes: u64,
        /// The memory of the largest live worker.
        largest_bytes: u64,
    },
    Backoff {
        until: UnixMillis,
    },
    /// All suitable workers are busy, or other tasks go first.
    FreeWorker,
    /// The tenant has as many tasks with workers as its quota allows.
    Quota {
        running_max: u64,
    },
    /// The task needs a witness program that no active worker has.
    WorkerWithProgram(CircuitId),
    /// The tenant may use only workers that name it, and none of them is active for the circuit.
    DedicatedWorker(CircuitId),
}

/// How many tasks are examined for one page. A filter for a rare status must not block the ledger
/// for the time of a full scan.
const SCAN_MAX: usize = 10_000;
/// The largest queue position that is counted. No position is reported beyond it.
const POSITION_MAX: u64 = 10_000;

impl Ledger {
    /// Returns a task of any tenant.
    #[must_use]
    pub fn task(&self, id: TaskId) -> Option<&Task> {
        self.tasks.get(&id).map(Box::as_ref)
    }

    /// Returns the task only if it belongs to `tenant`.
    #[must_use]
    pub fn task_of(&self, tenant: TenantId, id: TaskId) -> Option<&Task> {
        self.task(id).filter(|task| task.tenant == tenant)
    }

    /// Lists the tenant's tasks that match `filter`, newest first. Returns at most `limit` tasks,
    /// with sequence numbers below `before`.
    #[must_use]
    pub fn list(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        before: Option<u64>,
        limit: usize,
    ) -> TaskPage {
        let mut page = TaskPage::default();
        let first = filter.since.map_or(0, |time| self.first_since(tenant, time));
        let end = filter.until.map_or(u64::MAX, |time| self.first_since(tenant, time));
        let range = first..end.min(before.unwrap_or(u64::MAX)).max(first);
        for (scanned, (sequence, id)) in self.candidates_for(tenant, filter, range).enumerate() {
            if page.tasks.len() >= limit || scanned >= SCAN_MAX {
                page.next_before = Some(sequence + 1);
                break;
            }
            if let Some(task) = self.task(id).filter(|task| filter.admits_task(task)) {
                page.tasks.push(task.clone());
            }
        }
        page
    }

    /// The tasks that a list must examine, newest first. If the filter has labels, these are only
    /// the tasks with the first one.
    pub(super) fn candidates_for<'a>(
        &'a self,
        tenant: TenantId,
        filter: &TaskFilter,
        sequences: Range<u64>,
    ) -> Box<dyn Iterator<Item = (u64, TaskId)> + 'a> {
        let start = sequences.start;
        let end = sequences.end;
        let index = &self.index;
        let Some(hash) = filter.labels.hashes().next() else {
            let all = index.by_sequence.range((tenant, start)..(tenant, end)).rev();
            return Box::new(all.map(|(&(_, sequence), id)| (sequence, *id)));
        };
        let labelled = index.labels.range((tenant, hash, start)..(tenant, hash, end)).rev();
        Box::new(labelled.filter_map(move |&(_, _, sequence)| {
            Some((sequence, *index.by_sequence.get(&(tenant, sequence))?))
        }))
    }

    /// The smallest sequence number from which on all tasks of the tenant were submitted at or
    /// after `time`. This is a binary search, because the ledger's clock never goes back behind a
    /// task.
    fn first_since(&self, tenant: TenantId, time: UnixMillis) -> u64 {
        let mut first = 0;
        let mut end = self.meta.sequence.saturating_add(1);
        while first < end {
            let middle = first + (end - first) / 2;
            let next = self.index.by_sequence.range((tenant, middle)..(tenant, end)).next();
            let is_before =
                |id: &TaskId| self.tasks.get(id).is_some_and(|task| task.created_at < time);
            match next {
                Some((&(_, sequence), id)) if is_before(id) => first = sequence + 1,
                _ => end = middle,
            }
        }
        first
    }

    /// An id between all changes until now and all later ones.
    #[must_use]
    pub const fn end_of_history(&self) -> ChangeId {
        ChangeId { index: LogIndex(self.meta.applied.0.saturating_add(1)), sequence: 0 }
    }

    /// The tenant's tasks whose latest change came after `after`, in the order of these changes.
    /// `None` if some are missing because they were deleted, or if `after` is not of this ledger.
    pub fn changes(
        &self,
        tenant: TenantId,
        after: ChangeId,
    ) -> Option<impl Iterator<Item = (ChangeId, &Task)>> {
        let is_complete = self.history.forgotten(tenant) <= Some(after);
        if !is_complete || after > self.end_of_history() {
            return None;
        }
        let changes = self.history.since(tenant, after);
        Some(changes.filter_map(|(change, id)| Some((change, self.task(id)?))))
    }

    /// The latest change of a task. If the ledger has deleted the task, the result is a change that
    /// is not earlier.
    #[must_use]
    pub fn latest_change(&self, tenant: TenantId, id: TaskId) -> ChangeId {
        let task = self.task_of(tenant, id);
        let of_task = task.and_then(Task::latest_change);
        of_task.or_else(|| self.history.forgotten(tenant)).unwrap_or_default()
    }

    /// Why the task waits. `None` if it is not pending. `memory_max` is the memory of the largest
    /// live worker, if it is known.
    #[must_use]
    pub fn waiting_for(
        &self,
        task: &Task,
        now: UnixMillis,
        memory_max: Option<u64>,
    ) -> Option<WaitingFor> {
        let TaskState::Pending { not_before } = task.state else { return None };
        Some(if !self.circuits.contains_key(&task.circuit) {
            WaitingFor::CircuitKey(task.circuit.clone())
        } else if not_before > now.max(self.meta.now) {
            WaitingFor::Backoff { until: not_before }
        } else {
            let running_max = self.running_max(task.tenant);
            let is_used_up = self.usage(task.tenant).running >= running_max;
            let quota = is_used_up.then_some(WaitingFor::Quota { running_max });
            let missing = self.missing_worker_for(task, memory_max);
            missing.or(quota).unwrap_or(WaitingFor::FreeWorker)
        })
    }

    /// Which worker the circuit lacks. `None` if some active worker can prove it. `memory_max` is
    /// the memory of the largest live worker, if it is known.
    #[must_use]
    pub fn missing_worker(
        &self,
        circuit: &CircuitId,
        memory_max: Option<u64>,
    ) -> Option<WaitingFor> {
        self.lack(circuit, self.needs_of(circuit), memory_max)
    }

    /// As [`Self::missing_worker`], for one task.
    #[must_use]
    pub fn missing_worker_for(&self, task: &Task, memory_max: Option<u64>) -> Option<WaitingFor> {
        self.lack(&task.circuit, self.needs_of_task(task), memory_max)
    }

    fn lack(
        &self,
        circuit: &CircuitId,
        needs: Needs,
        memory_max: Option<u64>,
    ) -> Option<WaitingFor> {
        let circuit = circuit.clone();
        let Some(largest_bytes) = self.largest_for(&circuit, needs, memory_max) else {
            return Some(match needs.program {
                Some(_) => WaitingFor::WorkerWithProgram(circuit),
                None if needs.allow_shared_workers() => WaitingFor::WorkerForCircuit(circuit),
                None => WaitingFor::DedicatedWorker(circuit),
            });
        };
        let needed_bytes = needs.memory_bytes;
        let lack = WaitingFor::WorkerWithMemory { circuit, needed_bytes, largest_bytes };
        (largest_bytes < needed_bytes).then_some(lack)
    }

    /// The memory of the largest active worker that suits the needs, or `u64::MAX` if that is not
    /// known. `memory_max` is that of the largest shared one. `None` if no worker suits.
    #[must_use]
    pub fn largest_for(
        &self,
        circuit: &CircuitId,
        needs: Needs,
        memory_max: Option<u64>,
    ) -> Option<u64> {
        let is_shared = |worker: &Worker| self.restriction_of(&worker.id).is_none();
        let has_shared = needs.allow_shared_workers() && self.suited(circuit, needs).any(is_shared);
        let own = self.restricted_workers().filter(|(worker, _)| needs.suit(worker, circuit));
        let shared = has_shared.then_some(memory_max.unwrap_or(u64::MAX));
        own.map(|(_, record)| record.memory_bytes).chain(shared).max()
    }

    /// The active workers that suit the needs.
    pub(super) fn suited<'a>(
        &'a self,
        circuit: &'a CircuitId,
        needs: Needs<'a>,
    ) -> impl Iterator<Item = &'a Worker> {
        let active = self.workers.values().filter(|worker| worker.state == WorkerState::Active);
        active.filter(move |worker| needs.suit(worker, circuit))
    }

    /// How many tasks of the same tenant are before this one in the queue. `None` if the task is
    /// not ready, or if there are too many to count quickly.
    #[must_use]
    pub fn queue_position(&self, task: &Task) -> Option<u64> {
        let key = QueueKey::from_task(task);
        if !self.index.ready_with(task)?.contains(&key) {
            return None;
        }
        let mut before = 0;
        // Other tenants have queues of their own.
        for ready in self.ready_of(task.tenant) {
            for _ in ready.range(..key) {
                before += 1;
                if before > POSITION_MAX {
                    return None;
                }
            }
        }
        Some(before)
    }

    /// The sets of the tenant's ready tasks, in the order of their first tasks.
    pub(super) fn ready_of(&self, tenant: TenantId) -> impl Iterator<Item = &BTreeSet<QueueKey>> {
        let heads = self.index.heads.get(&tenant).into_iter().flatten();
        heads.filter_map(|head| self.index.ready_with(self.task(head.task)?))
    }

    /// Up to `limit` open tasks with an id after `after`, in the order of their ids. Also returns
    /// the last id that was examined, where the next call continues. It is `None` if no task has an
    /// id after `after`. At most sixteen times `limit` tasks are examined, however few are open.
    #[must_use]
    pub fn open_tasks_after(
        &self,
        after: Option<TaskId>,
        limit: usize,
    ) -> (Vec<TaskId>, Option<TaskId>) {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut open = Vec::new();
        let mut last = None;
        for (id, task) in self.tasks.range((from, Bound::Unbounded)).take(limit.saturating_mul(16))
        {
            last = Some(*id);
            open.extend(task.is_open().then_some(*id));
            if open.len() >= limit {
                break;
            }
        }
        (open, last)
    }

    /// The registered circuits, ordered by name.
    pub fn circuits(&self) -> impl Iterator<Item = &Circuit> {
        self.circuits.values()
    }

    #[must_use]
    pub fn circuit(&self, id: &CircuitId) -> Option<&Circuit> {
        self.circuits.get(id)
    }

    /// The workers that have not left, ordered by name.
    pub fn workers(&self) -> impl Iterator<Item = &Worker> {
        self.workers.values().filter(|worker| !worker.has_left())
    }

    #[must_use]
    pub fn worker(&self, id: &WorkerId) -> Option<&Worker> {
        self.workers.get(id)
    }

    #[must_use]
    pub fn leases_of(&self, id: &WorkerId) -> u64 {
        self.index.leases_of(id)
    }

    /// All leases, ordered by worker.
    pub fn leases(&self) -> impl Iterator<Item = (TaskId, &Lease)> {
        let tasks = self.index.leased.values().flatten();
        tasks.filter_map(|id| Some((*id, self.tasks.get(id)?.lease()?)))
    }

    pub fn leases_held_by(&self, worker: &WorkerId) -> impl Iterator<Item = (TaskId, &Lease)> {
        let tasks = self.index.leased.get(worker).into_iter().flatten();
        tasks.filter_map(|id| Some((*id, self.tasks.get(id)?.lease()?)))
    }

    /// The circuits that need a key: those of pending tasks, and those that users added.
    pub fn wanted_circuits(&self) -> impl Iterator<Item = &CircuitId> {
        let ready = self.index.ready.keys().filter(|id| !id.conventions().has_files);
        ready.chain(self.user_circuits.keys()).filter(|id| !self.circuits.contains_key(*id))
    }

    /// The queue of each circuit that has a key or pending tasks: the number of waiting tasks, and
    /// when the first of them was submitted.
    pub fn queues(&self) -> impl Iterator<Item = (&CircuitId, u64, Option<UnixMillis>)> {
        let waiting = self.index.ready.iter().map(|(id, ready)| {
            let first = ready.values().filter_map(BTreeSet::first).min();
            let first = first.and_then(|key| self.tasks.get(&key.task));
            (id, self.index.ready_count(id), first.map(|task| task.created_at))
        });
        let empty = self.circuits.keys().filter(|id| !self.index.ready.contains_key(*id));
        waiting.chain(empty.map(|id| (id, 0, None)))
    }

    /// The waiting tasks, in groups that need the same of a worker: a task of each group, and the
    /// group's size.
    pub fn waiting_groups(&self) -> impl Iterator<Item = (&Task, u64)> {
        let apart = self.tenants_apart();
        self.index.ready.values().flat_map(move |ready| {
            let mut groups = BTreeMap::new();
            for ((tenant, program), tasks) in ready {
                let group = (program, apart.get(tenant).copied());
                groups.entry(group).or_insert((tasks.first(), 0)).1 += tasks.len() as u64;
            }
            groups.into_values().filter_map(|(key, count)| Some((self.task(key?.task)?, count)))
        })
    }

    /// How many tasks are in back-off.
    #[must_use]
    pub fn delayed_tasks(&self) -> u64 {
        self.index.delayed.len() as u64
    }

    #[must_use]
    pub fn next_backoff_end(&self) -> Option<UnixMillis> {
        self.index.delayed.first().map(|(end, _)| *end)
    }

    #[must_use]
    pub fn count(&self, status: TaskStatus) -> u64 {
        self.index.by_status.get(&status).copied().unwrap_or(0)
    }

    #[must_use]
    pub const fn open_input_bytes(&self) -> u64 {
        self.index.open_input_bytes
    }

    #[must_use]
    pub const fn counters(&self) -> &Counters {
        &self.meta.counters
    }

    #[must_use]
    pub const fn policy(&self) -> &Policy {
        &self.meta.policy
    }

    /// The ledger's clock: the largest leader's clock seen since it was last set back.
    #[must_use]
    pub const fn now(&self) -> UnixMillis {
        self.meta.now
    }

    /// The index of the last applied entry.
    #[must_use]
    pub const fn applied(&self) -> LogIndex {
        self.meta.applied
    }
}
