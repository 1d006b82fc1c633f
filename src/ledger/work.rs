//! How much work the tasks are, and whether workers can do it in time. No command reads these
//! estimates. The caller says how much time of a CPU or a GPU a task of each circuit takes.

use super::blob_records::PreparationState;
use super::ids::{Attempt, CircuitId, TaskId, TenantId, UnixMillis, WorkerId};
use super::record::{Worker, WorkerState};
use super::state::Ledger;
use super::task::{Task, TaskState};
use std::collections::BTreeMap;

/// How many finished tasks are examined. Reading more would block the ledger for too long.
const EXAMINED_MAX: usize = 10_000;

/// The estimated time of tasks. A running task counts whole until it ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    pub waiting_ms: u64,
    pub running_ms: u64,
    pub finished_ms: u64,
}

/// The work for each kind of worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkByPool {
    /// What shared workers may take or have taken, by the bytes of memory that they need for it.
    pub shared: BTreeMap<u64, Work>,
    /// That of each tenant with dedicated workers, even if it has none.
    pub dedicated: BTreeMap<TenantId, Work>,
}

/// How many of a tenant's tasks of a circuit wait, run, and have finished.
type Counts<'a> = BTreeMap<(&'a CircuitId, TenantId), [u64; 3]>;

impl Ledger {
    /// The open work, and the work that has ended after `since`. The preparation of a key counts as
    /// one proof: it needs a worker, but only one thread.
    pub fn work(&self, since: UnixMillis, task_ms: &dyn Fn(&CircuitId) -> u64) -> WorkByPool {
        let dedicated = self.dedicated_tenants().filter(|tenant| !self.is_deleted(*tenant));
        let dedicated = dedicated.map(|tenant| (tenant, Work::default())).collect();
        let mut all = WorkByPool { shared: BTreeMap::new(), dedicated };
        let mut add = |circuit, tenant, memory: Option<u64>, counts: [u64; 3]| {
            let each = task_ms(circuit);
            let memory = memory.unwrap_or_else(|| self.needs_of(circuit).memory_bytes);
            let Work { waiting_ms, running_ms, finished_ms } = match self.is_dedicated(tenant) {
                true => all.dedicated.entry(tenant).or_default(),
                false => all.shared.entry(memory).or_default(),
            };
            for (sum, count) in [waiting_ms, running_ms, finished_ms].into_iter().zip(counts) {
                *sum = sum.saturating_add(each.saturating_mul(count));
            }
        };
        for ((circuit, tenant), counts) in self.count_tasks(since) {
            add(circuit, tenant, None, counts);
        }
        for preparation in self.preparations() {
            let circuit = &preparation.job.circuit;
            let memory = Some(preparation.memory_bytes);
            let tenant = circuit.tenant();
            match &preparation.state {
                PreparationState::Waiting => add(circuit, tenant, memory, [1, 0, 0]),
                PreparationState::Running { worker, .. } if self.counts_on(worker, tenant) => {
                    add(circuit, tenant, memory, [0, 1, 0]);
                }
                _ => {}
            }
        }
        all
    }

    /// Every scrape does this while the ledger is locked, so each queue is estimated once.
    fn count_tasks(&self, since: UnixMillis) -> Counts<'_> {
        let mut counts = Counts::new();
        for (circuit, sets) in &self.index.ready {
            for ((tenant, _), tasks) in sets {
                counts.entry((circuit, *tenant)).or_default()[0] += tasks.len() as u64;
            }
        }
        for task in self.index.delayed.iter().filter_map(|(_, id)| self.task(*id)) {
            counts.entry((&task.circuit, task.tenant)).or_default()[0] += 1;
        }
        let is_counted = |task: &&Task| {
            task.attempts.last().is_none_or(|latest| self.counts_on(&latest.worker, task.tenant))
        };
        for task in self.leases().filter_map(|(id, _)| self.task(id)).filter(is_counted) {
            counts.entry((&task.circuit, task.tenant)).or_default()[1] += 1;
        }
        let recent = self.index.finished.iter().rev().take_while(|(at, _)| *at > since);
        let recent = recent.take(EXAMINED_MAX).filter_map(|(_, id)| self.task(*id));
        for task in recent.filter(is_counted) {
            // A task that has missed its deadline needed a worker, too.
            if !task.attempts.is_empty() || matches!(task.state, TaskState::Failed { .. }) {
                counts.entry((&task.circuit, task.tenant)).or_default()[2] += 1;
            }
        }
        counts
    }

    /// What restricted workers do must keep no shared worker running.
    fn counts_on(&self, worker: &WorkerId, tenant: TenantId) -> bool {
        self.is_dedicated(tenant) || self.restriction_of(worker).is_none()
    }

    /// The leases that a worker with so many threads will probably not finish within `left_ms`.
    /// They include all that have not started, because their wait cannot be estimated.
    pub fn leases_beyond(
        &self,
        worker: &WorkerId,
        threads: u32,
        now: UnixMillis,
        left_ms: u64,
        cpu_ms: &dyn Fn(&CircuitId) -> u64,
    ) -> Vec<(TaskId, Attempt)> {
        let too_long = self.leases_held_by(worker).filter_map(|(id, lease)| {
            let circuit = &self.task(id)?.circuit;
            let at_best = cpu_ms(circuit) / u64::from(threads.max(1));
            let takes_ms = self.usual_proof_ms_on(circuit, worker).unwrap_or(at_best);
            let is_late = lease.started_at.is_none_or(|at| at.plus(takes_ms) > now.plus(left_ms));
            is_late.then_some((id, lease.attempt))
        });
        too_long.collect()
    }

    /// Whether no worker that may get the task is active, although none was lost after this time.
    pub fn is_fleet_off(&self, task: &Task, since: UnixMillis) -> bool {
        let access = self.access(task.tenant);
        let is_off =
            |worker: &Worker| worker.state != WorkerState::Active && worker.lost_at <= Some(since);
        self.workers.values().filter(|worker| access.admits(&worker.id, &task.circuit)).all(is_off)
    }

    /// About the size of a circuit's proving key. 0 if nothing tells it.
    pub fn proving_key_bytes(&self, id: &CircuitId) -> u64 {
        let bytes = self.circuits.get(id).and_then(|key| self.blobs.key_bytes(key.proving_key));
        // The key takes about half of the memory that a worker needs.
        bytes.or_else(|| Some(self.user_circuits.get(id)?.memory_bytes / 2)).unwrap_or(0)
    }
}
