//! The account of the worker time that tenants have used. The tenant that has used the least gets
//! the next worker (start-time fair queueing).
//!
//! A lease counts from its grant, with the time that the circuit's latest proof took. It counts
//! with its real time once it runs longer, and when it ends in any way. The account has a floor,
//! which follows the tenants that are served. A tenant below the floor is raised to it with its
//! next lease. So idle time earns little credit, and a tenant is never far ahead of the others.
//!
//! Time on restricted workers has an account and a floor of its own. So it neither costs a tenant
//! its share of the shared workers, nor levels the differences between the others.
//!
//! The account is not replicated state. No command reads it, and it is not stored. Every replica
//! keeps it while it applies the log, so a new leader has it. After a restart it begins with the
//! current leases.

use super::ids::{Attempt, CircuitId, TaskId, TenantId, UnixMillis, WorkerId};
use super::task::{Lease, Task, TaskState};
use super::turns::Turns;
use std::collections::{BTreeMap, BTreeSet};

/// How far the floor is below the tenant that is served. A tenant that was idle goes first for this
/// much worker time, so a few short proofs do not wait for a round of long ones.
const CREDIT_MS: u64 = 2_000;
/// The time of a proof whose circuit has not been proved yet.
pub(super) const UNKNOWN_MS: u64 = 1_000;

/// The workers of one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Shared,
    Restricted,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Shares {
    accounts: BTreeMap<(TenantId, Side), Account>,
    floors_ms: BTreeMap<Side, u64>,
    charges: BTreeMap<TaskId, Charge>,
    /// The tasks of idle tenants that workers hold and have not started.
    idle: BTreeSet<TaskId>,
    /// The attempts of open tasks that the leader has taken back. Their workers have not failed.
    recalled: BTreeSet<(TaskId, Attempt)>,
    /// How long the latest proof of each circuit took.
    usual_ms: BTreeMap<CircuitId, u64>,
    /// Only workers that hold leases are here.
    workers: BTreeMap<WorkerId, Occupancy>,
    /// How many leases were counted.
    grants: u64,
    /// The sequence number of the latest task when the account began.
    began_after: u64,
    /// The account's own clock, which never jumps, and the ledger's time at that moment.
    pub(super) clock: (u64, UnixMillis),
    pub(super) turns: Turns,
}

/// Ledgers with equal records are equal, whatever their accounts say.
impl PartialEq for Shares {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Shares {}

#[derive(Clone, Debug, Default)]
struct Account {
    /// The time of ended leases, and all that was added to reach the floor.
    ended_ms: u64,
    /// The expected time of the leases that have not started.
    held_ms: u64,
    /// The number of started leases, their expected time, and the sum of their starts.
    proving: u64,
    proving_ms: u64,
    starts_ms: u64,
    /// The sequence number of the ledger's latest task when the tenant's latest lease ended. Only
    /// the shared side has it.
    idle_after_sequence: u64,
}

impl Account {
    fn used_ms(&self, clock_ms: u64) -> u64 {
        let elapsed_ms = (self.proving * clock_ms).saturating_sub(self.starts_ms);
        self.ended_ms + self.held_ms + self.proving_ms.max(elapsed_ms)
    }
}

/// A lease in the account.
#[derive(Clone, Debug)]
pub(super) struct Charge {
    pub(super) attempt: Attempt,
    worker: WorkerId,
    side: Side,
    /// Workers start their leases in this order.
    pub(super) order: u64,
    pub(super) granted_ms: u64,
    pub(super) started_ms: Option<u64>,
    expected_ms: u64,
    /// What the tenant had used before this lease.
    pub(super) used_before_ms: u64,
    /// Whether the tenant was idle, and had used no more than the floor.
    is_owed: bool,
}

impl Charge {
    /// Whether the lease must make way for an idle tenant that has used this much.
    pub(super) const fn yields_to(&self, used_ms: u64) -> bool {
        self.started_ms.is_none() && !self.is_owed && self.used_before_ms > used_ms
    }
}

#[derive(Clone, Debug, Default)]
struct Occupancy {
    proving: u64,
    /// Since when the worker's time is charged to no tenant, if it proves nothing.
    idle_since_ms: u64,
}

impl Shares {
    /// An account without history. `sequence` is the number of the ledger's latest task.
    pub(super) fn begin(now: UnixMillis, sequence: u64) -> Self {
        Self { clock: (0, now), began_after: sequence, ..Self::default() }
    }

    pub(super) fn used_ms(&self, tenant: TenantId, side: Side, clock_ms: u64) -> u64 {
        self.accounts.get(&(tenant, side)).map_or(0, |account| account.used_ms(clock_ms))
    }

    /// What a tenant that has used this much will have used with a lease of this circuit.
    pub(super) fn used_with(&self, used_ms: u64, side: Side, circuit: &CircuitId) -> u64 {
        used_ms.max(self.floor_ms(side)) + self.expected_ms(circuit)
    }

    fn floor_ms(&self, side: Side) -> u64 {
        self.floors_ms.get(&side).copied().unwrap_or(0)
    }

    fn raise_floor(&mut self, side: Side, to_ms: u64) {
        self.floors_ms.insert(side, self.floor_ms(side).max(to_ms));
    }

    pub(super) fn usual_ms(&self, circuit: &CircuitId) -> Option<u64> {
        self.usual_ms.get(circuit).copied()
    }

    pub(super) fn expected_ms(&self, circuit: &CircuitId) -> u64 {
        self.usual_ms(circuit).unwrap_or(UNKNOWN_MS)
    }

    /// A tenant without leases is *idle* for its tasks with a greater sequence number. They were
    /// submitted after its latest lease had ended, so they are no part of a backlog.
    pub(super) fn idle_after_sequence(&self, tenant: TenantId) -> u64 {
        let account = self.accounts.get(&(tenant, Side::Shared));
        account.map_or(0, |account| account.idle_after_sequence).max(self.began_after)
    }

    pub(super) fn charge(&self, task: TaskId) -> Option<&Charge> {
        self.charges.get(&task)
    }

    pub(super) fn leases_of_idle_tenants(&self) -> impl Iterator<Item = TaskId> {
        self.idle.iter().copied()
    }

    pub(super) fn was_recalled(&self, task: TaskId, attempt: Attempt) -> bool {
        self.recalled.contains(&(task, attempt))
    }

    pub(super) fn note_recall(&mut self, task: TaskId, attempt: Attempt) {
        self.recalled.insert((task, attempt));
    }

    /// Counts a new lease. `is_only` says that the tenant has no other.
    pub(super) fn grant(&mut self, task: &Task, lease: &Lease, side: Side, is_only: bool) {
        let used_ms = self.used_ms(task.tenant, side, self.clock.0);
        let floor_ms = self.floor_ms(side);
        let is_idle = is_only && task.sequence > self.idle_after_sequence(task.tenant);
        if is_idle {
            self.idle.insert(task.id);
        }
        self.hold(task, lease, side, is_idle && used_ms <= floor_ms);
        self.accounts.entry((task.tenant, side)).or_default().ended_ms +=
            floor_ms.saturating_sub(used_ms);
        self.raise_floor(side, used_ms.saturating_sub(CREDIT_MS));
    }

    /// Counts a lease, and leaves the floor out.
    pub(super) fn hold(&mut self, task: &Task, lease: &Lease, side: Side, is_owed: bool) {
        let clock_ms = self.clock.0;
        let expected_ms = self.expected_ms(&task.circuit);
        let account = self.accounts.entry((task.tenant, side)).or_default();
        self.grants += 1;
        let charge = Charge {
            attempt: lease.attempt,
            worker: lease.worker.clone(),
            side,
            order: self.grants,
            granted_ms: clock_ms,
            started_ms: None,
            expected_ms,
            used_before_ms: account.used_ms(clock_ms),
            is_owed,
        };
        account.held_ms += expected_ms;
        self.charges.insert(task.id, charge);
    }

    /// The worker has started to prove the task. A repeated call changes nothing.
    pub(super) fn start(&mut self, task: &Task) {
        let clock_ms = self.clock.0;
        let Some(charge) = self.charges.get_mut(&task.id) else { return };
        if charge.started_ms.is_some() {
            return;
        }
        charge.started_ms = Some(clock_ms);
        self.idle.remove(&task.id);
        let worker = self.workers.entry(charge.worker.clone()).or_default();
        let account = self.accounts.entry((task.tenant, charge.side)).or_default();
        account.ended_ms += worker.take_idle_ms(charge, clock_ms);
        worker.proving += 1;
        account.held_ms -= charge.expected_ms;
        account.proving += 1;
        account.proving_ms += charge.expected_ms;
        account.starts_ms += clock_ms;
    }

    /// Replaces the expected time of the task's lease by its real time. `sequence` is the number of
    /// the ledger's latest task.
    pub(super) fn end(&mut self, task: &Task, sequence: u64, is_idle: impl Fn(&WorkerId) -> bool) {
        let Some(charge) = self.charges.remove(&task.id) else { return };
        let clock_ms = self.clock.0;
        let is_recalled = self.was_recalled(task.id, charge.attempt);
        let reported_ms = match &task.state {
            TaskState::Completed { attempt, timings, .. } if *attempt == charge.attempt => {
                Some(timings.proving_ms)
            }
            _ => None,
        };
        let worker = self.workers.entry(charge.worker.clone()).or_default();
        self.accounts.entry((task.tenant, Side::Shared)).or_default().idle_after_sequence =
            sequence;
        let account = self.accounts.entry((task.tenant, charge.side)).or_default();
        if let Some(started_ms) = charge.started_ms {
            // Proofs that take no measurable time must not be free.
            let took_ms = (clock_ms - started_ms).max(1);
            (worker.proving, worker.idle_since_ms) = (worker.proving - 1, clock_ms);
            account.proving -= 1;
            account.proving_ms -= charge.expected_ms;
            account.starts_ms -= started_ms;
            account.ended_ms += took_ms;
            // An attempt without a proof is a poor estimate, but better than none.
            let usual_ms = self.usual_ms.entry(task.circuit.clone()).or_insert(took_ms);
            if reported_ms.is_some() {
                *usual_ms = took_ms;
            }
        } else {
            self.idle.remove(&task.id);
            account.held_ms -= charge.expected_ms;
            if !is_recalled {
                // The report of the start may have been lost.
                let reported_ms = reported_ms.unwrap_or(0).min(clock_ms - charge.granted_ms);
                account.ended_ms += worker.take_idle_ms(&charge, clock_ms).max(reported_ms).max(1);
            }
        }
        if is_idle(&charge.worker) {
            self.workers.remove(&charge.worker);
        }
    }

    /// Raises the floor to the tenant. Time for which no other task has waited is no debt.
    pub(super) fn forgive(&mut self, tenant: TenantId, side: Side) {
        self.raise_floor(side, self.used_ms(tenant, side, self.clock.0));
    }

    pub(super) fn forget_task(&mut self, task: TaskId) {
        let attempts = (task, Attempt(0))..=(task, Attempt(u32::MAX));
        self.recalled.extract_if(attempts, |_| true).for_each(drop);
    }

    /// Keeps only the wanted tenants, if there are more than `count_max`.
    pub(super) fn trim_tenants(&mut self, count_max: usize, is_wanted: impl Fn(&TenantId) -> bool) {
        if self.accounts.len() > count_max {
            self.accounts.retain(|(tenant, _), _| is_wanted(tenant));
        }
    }

    /// Keeps only the wanted circuits, if there are more than `count_max`.
    pub(super) fn trim_circuits(
        &mut self,
        count_max: usize,
        is_wanted: impl Fn(&CircuitId) -> bool,
    ) {
        if self.usual_ms.len() > count_max {
            self.usual_ms.retain(|circuit, _| is_wanted(circuit));
        }
    }
}

impl Occupancy {
    /// How long the worker has held the lease and proved nothing. It fetches and loads the circuit
    /// in that time, which is charged like a proof.
    fn take_idle_ms(&mut self, charge: &Charge, clock_ms: u64) -> u64 {
        if self.proving > 0 {
            return 0;
        }
        clock_ms - std::mem::replace(&mut self.idle_since_ms, clock_ms).max(charge.granted_ms)
    }
}
