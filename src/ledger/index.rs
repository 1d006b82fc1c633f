//! The indices of the tasks. They depend only on the records and on the ledger's clock. A replica
//! that was restored from a snapshot must decide exactly like one that applied every command.

use super::ageing::Ageing;
use super::digest::Digest;
use super::ids::{CircuitId, IdempotencyKey, TaskId, TenantId, UnixMillis, WebhookId, WorkerId};
use super::record::{Policy, Retention};
use super::task::{FailureReason, Priority, Task, TaskState, TaskStatus};
use super::webhooks::{Delivery, DeliveryId, MessageId};
use std::collections::{BTreeMap, BTreeSet};

/// A task's position in the queue. The smallest key is served first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueKey {
    /// The submission time, plus [`Policy::PRIORITY_HEAD_START_MS`] for each step below high
    /// priority. Old tasks therefore overtake newer ones of higher priority, and no task starves.
    pub(super) rank: u64,
    pub(super) sequence: u64,
    pub(super) task: TaskId,
}

impl QueueKey {
    pub(super) fn from_task(task: &Task) -> Self {
        let steps_behind = match task.priority {
            Priority::High => 0,
            Priority::Normal => 1,
            Priority::Low => 2,
        };
        Self {
            rank: task.created_at.0.saturating_add(steps_behind * Policy::PRIORITY_HEAD_START_MS),
            sequence: task.sequence,
            task: task.id,
        }
    }
}

/// Finished tasks of each tenant, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Finished {
    pub(super) by_tenant: BTreeMap<TenantId, BTreeSet<(UnixMillis, TaskId)>>,
    pub(super) count: u64,
    /// The tenants, by their number of tasks.
    by_count: BTreeSet<(u64, TenantId)>,
}

impl Finished {
    fn insert(&mut self, tenant: TenantId, task: (UnixMillis, TaskId)) {
        self.by_count.remove(&(self.count_of(tenant), tenant));
        self.by_tenant.entry(tenant).or_default().insert(task);
        self.by_count.insert((self.count_of(tenant), tenant));
        self.count += 1;
    }

    fn remove(&mut self, tenant: TenantId, task: (UnixMillis, TaskId)) {
        self.by_count.remove(&(self.count_of(tenant), tenant));
        remove_from_set(&mut self.by_tenant, &tenant, &task);
        let left = self.count_of(tenant);
        self.by_count.extend((left > 0).then_some((left, tenant)));
        self.count -= 1;
    }

    pub(super) fn oldest(&self) -> Option<(UnixMillis, TaskId)> {
        self.by_tenant.values().filter_map(BTreeSet::first).min().copied()
    }

    /// The oldest task of the tenant that has the most.
    pub(super) fn oldest_of_largest(&self) -> Option<(UnixMillis, TaskId)> {
        let (_, largest) = self.by_count.last()?;
        self.by_tenant.get(largest)?.first().copied()
    }

    /// The oldest task of each tenant that has at least so many. The largest tenant comes first.
    pub(super) fn oldest_of_each(&self, least: u64) -> impl Iterator<Item = (UnixMillis, TaskId)> {
        let large = self.by_count.iter().rev().take_while(move |(count, _)| *count >= least);
        large.filter_map(|(_, tenant)| self.by_tenant.get(tenant)?.first().copied())
    }

    pub(super) fn count_of(&self, tenant: TenantId) -> u64 {
        self.by_tenant.get(&tenant).map_or(0, |tasks| tasks.len() as u64)
    }
}

/// Up to this many public signals, the limits on the number of tasks bound their memory.
pub(super) const USUAL_SIGNALS_MAX: usize = 128;
pub(super) const SIGNAL_BYTES: u64 = size_of::<Digest>() as u64;

/// Finished tasks with more than [`USUAL_SIGNALS_MAX`] public signals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct WideTasks {
    tasks: Finished,
    bytes: BTreeMap<TenantId, u64>,
}

impl WideTasks {
    fn insert(&mut self, task: &Task, at: UnixMillis) {
        if task.public_inputs.len() > USUAL_SIGNALS_MAX {
            self.tasks.insert(task.tenant, (at, task.id));
            *self.bytes.entry(task.tenant).or_default() +=
                task.public_inputs.len() as u64 * SIGNAL_BYTES;
        }
    }

    fn remove(&mut self, task: &Task, at: UnixMillis) {
        if task.public_inputs.len() > USUAL_SIGNALS_MAX {
            self.tasks.remove(task.tenant, (at, task.id));
            match self.bytes_of(task.tenant) - task.public_inputs.len() as u64 * SIGNAL_BYTES {
                0 => self.bytes.remove(&task.tenant),
                rest => self.bytes.insert(task.tenant, rest),
            };
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.values().sum()
    }

    pub(super) fn bytes_of(&self, tenant: TenantId) -> u64 {
        self.bytes.get(&tenant).copied().unwrap_or(0)
    }

    /// The oldest task of the tenant whose tasks take the most memory.
    pub(super) fn next(&self) -> Option<(UnixMillis, TaskId)> {
        let (tenant, _) = self.bytes.iter().max_by_key(|(_, bytes)| **bytes)?;
        self.tasks.by_tenant.get(tenant)?.first().copied()
    }
}

/// The sequence numbers of the tasks of circuits that have versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sequences(BTreeMap<CircuitId, BTreeSet<u64>>);

impl Sequences {
    fn insert(&mut self, task: &Task) {
        if task.circuit.conventions().has_files {
            self.0.entry(task.circuit.clone()).or_default().insert(task.sequence);
        }
    }

    fn remove(&mut self, task: &Task) {
        remove_from_set(&mut self.0, &task.circuit, &task.sequence);
    }

    /// Whether the circuit has a task after `after`, up to `until`.
    pub(super) fn has(&self, circuit: &CircuitId, after: u64, until: u64) -> bool {
        let next = self.0.get(circuit).and_then(|all| all.range(after.saturating_add(1)..).next());
        next.is_some_and(|next| *next <= until)
    }

    pub(super) fn counts(&self) -> impl Iterator<Item = (&CircuitId, u64)> {
        self.0.iter().map(|(circuit, all)| (circuit, all.len() as u64))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CircuitTasks {
    pub(super) all: Sequences,
    pub(super) open: Sequences,
}

/// The messages to webhooks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DeliveryIndex {
    /// Waiting messages of each webhook, by the time of the next attempt.
    pub(super) pending: BTreeMap<(TenantId, WebhookId), BTreeSet<(UnixMillis, MessageId)>>,
    pub(super) pending_count: u64,
    /// Delivered and given up messages of each tenant, by the time of the last attempt.
    pub(super) ended: BTreeMap<TenantId, BTreeSet<(UnixMillis, DeliveryId)>>,
}

impl DeliveryIndex {
    pub(super) fn insert(&mut self, delivery: &Delivery) {
        let DeliveryId { tenant, webhook, message } = delivery.id;
        if let Some(next_at) = delivery.next_at {
            self.pending.entry((tenant, webhook)).or_default().insert((next_at, message));
            self.pending_count += 1;
        } else {
            self.ended.entry(tenant).or_default().insert((delivery.latest(), delivery.id));
        }
    }

    pub(super) fn remove(&mut self, delivery: &Delivery) {
        let DeliveryId { tenant, webhook, message } = delivery.id;
        if let Some(next_at) = delivery.next_at {
            remove_from_set(&mut self.pending, &(tenant, webhook), &(next_at, message));
            self.pending_count -= 1;
        } else {
            remove_from_set(&mut self.ended, &tenant, &(delivery.latest(), delivery.id));
        }
    }

    pub(super) fn pending_of(&self, tenant: TenantId) -> u64 {
        let webhooks = (tenant, WebhookId(0))..=(tenant, WebhookId(u64::MAX));
        self.pending.range(webhooks).map(|(_, messages)| messages.len() as u64).sum()
    }

    /// The oldest ended message of a tenant, if more are kept than allowed.
    pub(super) fn surplus_of(&self, tenant: TenantId) -> Option<DeliveryId> {
        let ended = self.ended.get(&tenant)?;
        let is_surplus = ended.len() > Delivery::ENDED_PER_TENANT_MAX;
        ended.first().filter(|_| is_surplus).map(|(_, id)| *id)
    }
}

/// What the open tasks of a tenant use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub open_tasks: u64,
    /// Leased tasks.
    pub running: u64,
    /// The total size of the sealed inputs.
    pub input_bytes: u64,
}

/// The ready tasks of a circuit, each set in the order of the queue. A set has the tasks of one
/// tenant that need the same witness program, or none. A missing program so delays no other task.
pub(super) type Ready = BTreeMap<(TenantId, Option<Digest>), BTreeSet<QueueKey>>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Indices {
    /// Pending tasks whose back-off has ended.
    pub(super) ready: BTreeMap<CircuitId, Ready>,
    /// The first task of each set in `ready`, by tenant.
    pub(super) heads: BTreeMap<TenantId, BTreeSet<QueueKey>>,
    /// Pending tasks in back-off, by the end of the back-off.
    pub(super) delayed: BTreeSet<(UnixMillis, TaskId)>,
    /// Leased tasks by worker.
    pub(super) leased: BTreeMap<WorkerId, BTreeSet<TaskId>>,
    /// Open tasks that have a deadline.
    pub(super) deadlines: BTreeSet<(UnixMillis, TaskId)>,
    /// Open tasks that name a verifying key, by circuit and that key, with their sequence numbers.
    pub(super) pinned: BTreeMap<(CircuitId, Digest), BTreeSet<(u64, TaskId)>>,
    /// Finished tasks, oldest first.
    pub(super) finished: BTreeSet<(UnixMillis, TaskId)>,
    pub(super) ageing: Ageing,
    /// Finished tasks that were cancelled, or failed because their deadline passed.
    pub(super) abandoned: Finished,
    /// Tasks whose proofs or failures are unread. They are in neither of the other two.
    pub(super) unread: Finished,
    /// All other finished tasks: completed, or failed for a reason that the client must learn.
    pub(super) results: Finished,
    /// All tasks, by tenant and order of submission.
    pub(super) by_sequence: BTreeMap<(TenantId, u64), TaskId>,
    /// By the [hashed](IdempotencyKey::hashed) key.
    pub(super) keys: BTreeMap<(TenantId, IdempotencyKey), TaskId>,
    pub(super) by_status: BTreeMap<TaskStatus, u64>,
    pub(super) open_tasks: u64,
    pub(super) open_input_bytes: u64,
    /// Tenants without open tasks are not here.
    pub(super) usage: BTreeMap<TenantId, Usage>,
    pub(super) deliveries: DeliveryIndex,
    /// For the hash of each label, the sequence numbers of the tasks that have it. Two labels may
    /// have the same hash.
    pub(super) labels: BTreeSet<(TenantId, u64, u64)>,
    /// About how much memory the labels of each tenant take.
    pub(super) label_bytes: BTreeMap<TenantId, u64>,
    /// The failed tasks that keep each blob.
    pub(super) kept_inputs: BTreeMap<(TenantId, Digest), BTreeSet<TaskId>>,
    pub(super) of_circuits: CircuitTasks,
    /// Without those in `unread_wide`.
    pub(super) wide: WideTasks,
    pub(super) unread_wide: WideTasks,
}

impl Indices {
    /// Adds a task to all indices.
    pub(super) fn insert(&mut self, task: &Task, now: UnixMillis) {
        self.by_sequence.insert((task.tenant, task.sequence), task.id);
        self.of_circuits.all.insert(task);
        self.insert_labels(task);
        for key in &task.idempotency_keys {
            self.keys.insert((task.tenant, key.hashed()), task.id);
        }
        self.insert_state(task, now);
    }

    /// Removes a task from all indices. `task` must be as it was when it was inserted.
    pub(super) fn remove(&mut self, task: &Task) {
        self.by_sequence.remove(&(task.tenant, task.sequence));
        self.of_circuits.all.remove(task);
        self.remove_labels(task);
        for key in &task.idempotency_keys {
            self.keys.remove(&(task.tenant, key.hashed()));
        }
        self.remove_state(task);
    }

    /// Adds a task to the indices that depend on its state. The others are large, and need no
    /// update when only the state changes.
    pub(super) fn insert_state(&mut self, task: &Task, now: UnixMillis) {
        *self.by_status.entry(task.status()).or_default() += 1;
        if let Some(digest) = &task.kept_input {
            self.kept_inputs.entry((task.tenant, **digest)).or_default().insert(task.id);
        }
        match &task.state {
            TaskState::Pending { not_before } if *not_before > now => {
                self.delayed.insert((*not_before, task.id));
            }
            TaskState::Pending { .. } => {
                self.insert_ready(task);
            }
            TaskState::Leased(lease) => {
                self.leased.entry(lease.worker.clone()).or_default().insert(task.id);
            }
            TaskState::Completed { at, .. }
            | TaskState::Failed { at, .. }
            | TaskState::Cancelled { at } => {
                self.finished.insert((*at, task.id));
                self.wide_of(task).insert(task, *at);
                self.by_end(task).insert(task.tenant, (*at, task.id));
                self.note_oldest(task.tenant);
            }
        }
        if task.is_open() {
            self.open_tasks += 1;
            self.of_circuits.open.insert(task);
            if let Some(key) = task.pinned_key {
                let pinned = self.pinned.entry((task.circuit.clone(), key)).or_default();
                pinned.insert((task.sequence, task.id));
            }
            self.open_input_bytes += u64::from(task.input_bytes);
            let usage = self.usage.entry(task.tenant).or_default();
            usage.open_tasks += 1;
            usage.running += u64::from(task.lease().is_some());
            usage.input_bytes += u64::from(task.input_bytes);
            if let Some(deadline) = task.deadline {
                self.deadlines.insert((deadline, task.id));
            }
        }
    }

    /// Reverts [`Self::insert_state`].
    pub(super) fn remove_state(&mut self, task: &Task) {
        if let Some(digest) = &task.kept_input {
            remove_from_set(&mut self.kept_inputs, &(task.tenant, **digest), &task.id);
        }
        if let Some(count) = self.by_status.get_mut(&task.status()) {
            *count -= 1;
            if *count == 0 {
                self.by_status.remove(&task.status());
            }
        }
        match &task.state {
            TaskState::Pending { not_before } => {
                self.delayed.remove(&(*not_before, task.id));
                self.remove_ready(task);
            }
            TaskState::Leased(lease) => remove_from_set(&mut self.leased, &lease.worker, &task.id),
            TaskState::Completed { at, .. }
            | TaskState::Failed { at, .. }
            | TaskState::Cancelled { at } => {
                self.finished.remove(&(*at, task.id));
                self.wide_of(task).remove(task, *at);
                self.by_end(task).remove(task.tenant, (*at, task.id));
                self.note_oldest(task.tenant);
            }
        }
        if task.is_open() {
            self.open_tasks -= 1;
            self.of_circuits.open.remove(task);
            if let Some(key) = task.pinned_key {
                let group = (task.circuit.clone(), key);
                remove_from_set(&mut self.pinned, &group, &(task.sequence, task.id));
            }
            self.open_input_bytes -= u64::from(task.input_bytes);
            if let Some(usage) = self.usage.get_mut(&task.tenant) {
                usage.open_tasks -= 1;
                usage.running -= u64::from(task.lease().is_some());
                usage.input_bytes -= u64::from(task.input_bytes);
                if usage.open_tasks == 0 {
                    self.usage.remove(&task.tenant);
                }
            }
            if let Some(deadline) = task.deadline {
                self.deadlines.remove(&(deadline, task.id));
            }
        }
    }

    /// Adds the labels of a task. They never change.
    fn insert_labels(&mut self, task: &Task) {
        let labels = &task.labels;
        if labels.is_empty() {
            return;
        }
        self.labels.extend(labels.hashes().map(|hash| (task.tenant, hash, task.sequence)));
        *self.label_bytes.entry(task.tenant).or_default() += labels.bytes();
    }

    fn remove_labels(&mut self, task: &Task) {
        let labels = &task.labels;
        for hash in labels.hashes() {
            self.labels.remove(&(task.tenant, hash, task.sequence));
        }
        if let Some(bytes) = self.label_bytes.get_mut(&task.tenant) {
            *bytes -= labels.bytes();
            if *bytes == 0 {
                self.label_bytes.remove(&task.tenant);
            }
        }
    }

    /// Adds a pending task whose back-off has ended.
    pub(super) fn insert_ready(&mut self, task: &Task) {
        let key = QueueKey::from_task(task);
        let ready = self.ready.entry(task.circuit.clone()).or_default();
        let tasks = ready.entry((task.tenant, task.program)).or_default();
        let head = tasks.first().copied();
        tasks.insert(key);
        if head.is_none_or(|head| key < head) {
            let heads = self.heads.entry(task.tenant).or_default();
            if let Some(head) = head {
                heads.remove(&head);
            }
            heads.insert(key);
        }
    }

    /// Removes a pending task, if it is ready.
    fn remove_ready(&mut self, task: &Task) {
        let key = QueueKey::from_task(task);
        let group = (task.tenant, task.program);
        let Some(ready) = self.ready.get_mut(&task.circuit) else { return };
        remove_from_set(ready, &group, &key);
        if let Some(head) = ready.get(&group).and_then(BTreeSet::first) {
            self.heads.entry(task.tenant).or_default().insert(*head);
        }
        remove_from_set(&mut self.heads, &task.tenant, &key);
        if ready.is_empty() {
            self.ready.remove(&task.circuit);
        }
    }

    /// The set in which the task is when it is ready.
    pub(super) fn ready_with(&self, task: &Task) -> Option<&BTreeSet<QueueKey>> {
        self.ready.get(&task.circuit)?.get(&(task.tenant, task.program))
    }

    /// How many tasks of the circuit are ready.
    pub(super) fn ready_count(&self, circuit: &CircuitId) -> u64 {
        let ready = self.ready.get(circuit).into_iter().flat_map(BTreeMap::values);
        ready.map(|tasks| tasks.len() as u64).sum()
    }

    /// Each finished task is in one of these.
    pub(super) const fn finished_by_tenant(&self) -> [&Finished; 3] {
        [&self.unread, &self.results, &self.abandoned]
    }

    fn note_oldest(&mut self, tenant: TenantId) {
        let firsts = self.finished_by_tenant().map(|kind| kind.by_tenant.get(&tenant)?.first());
        let oldest = firsts.into_iter().flatten().min().copied();
        self.ageing.set_oldest(tenant, oldest);
    }

    pub(super) fn set_retention(&mut self, tenant: TenantId, retention: Retention) {
        self.ageing.set_retention(tenant, retention);
    }

    fn by_end(&mut self, task: &Task) -> &mut Finished {
        match &task.state {
            _ if task.is_unread => &mut self.unread,
            TaskState::Cancelled { .. }
            | TaskState::Failed { reason: FailureReason::DeadlinePassed, .. } => {
                &mut self.abandoned
            }
            _ => &mut self.results,
        }
    }

    const fn wide_of(&mut self, task: &Task) -> &mut WideTasks {
        if task.is_unread { &mut self.unread_wide } else { &mut self.wide }
    }

    pub(super) fn leases_of(&self, worker: &WorkerId) -> u64 {
        self.leased.get(worker).map_or(0, |tasks| tasks.len() as u64)
    }
}

/// Also removes empty sets, so that equal records always give equal indices.
fn remove_from_set<K: Ord, V: Ord>(sets: &mut BTreeMap<K, BTreeSet<V>>, key: &K, value: &V) {
    if let Some(set) = sets.get_mut(key) {
        set.remove(value);
        if set.is_empty() {
            sets.remove(key);
        }
    }
}
