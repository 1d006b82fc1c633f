//! Decides which pending task goes to which worker next. The result is only a proposal. The ledger
//! checks every lease again when it applies the command.

use super::candidates::{Candidate, Candidates, FleetMember};
use super::claims::{CLAIMS_MAX, Recall, WorkerClaim};
use super::deadlines::Lateness;
use super::fair_queue::FairQueue;
use super::ids::{Attempt, CircuitId, Incarnation, TaskId, TenantId, UnixMillis, WorkerId};
use super::record::Worker;
use super::shares::Side;
use super::state::Ledger;
use super::task::Task;
use std::collections::{BTreeSet, VecDeque};

/// How many tasks [`Ledger::place`] may skip in one round because the workers with room have failed
/// them before. The limit keeps a round short.
const PASSED_OVER_MAX: usize = 256;
/// Among how many further tenants a round looks for an idle one when no worker has room. One that
/// comes after so many others has no claim to go first.
const RIVALS_MAX: usize = 16;
/// How many tasks [`Ledger::ahead_of`] returns at most.
const AHEAD_MAX: usize = 5_000;

/// A lease to propose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    pub task: TaskId,
    pub attempt: Attempt,
    pub worker: WorkerId,
    pub incarnation: Incarnation,
}

/// What to propose in one round. No part depends on another, so all can be proposed at once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub placements: Vec<Placement>,
    /// Leases that have not started, and that the task of an idle tenant would have to wait for.
    pub recalls: Vec<Recall>,
    /// How many tenants' queues were read. This is the measure of the round's cost.
    pub tenants_examined: usize,
    /// When the first task stops waiting for a GPU.
    pub gpu_wait_end: Option<UnixMillis>,
}

impl Plan {
    /// Whether the task waits for a GPU until `end`. The later tasks of its queue then wait too.
    fn waits<'a>(
        &mut self,
        task: &'a Task,
        end: Option<UnixMillis>,
        queue: &mut FairQueue<'a>,
    ) -> bool {
        self.gpu_wait_end = self.gpu_wait_end.into_iter().chain(end).min();
        end.inspect(|_| queue.skip(task, Some(task.tenant))).is_some()
    }

    /// Gives the slots that nothing else wants to tasks that will probably be late.
    fn fill_idle_slots<'a>(
        &mut self,
        tasks: Vec<&'a Task>,
        candidates: &mut Candidates<'a>,
        queue: &mut FairQueue<'a>,
        is_hopeless: impl Fn(&Task, &FleetMember) -> bool,
        limit: usize,
    ) {
        for task in tasks {
            if self.placements.len() >= limit || !queue.may_run_more(task.tenant) {
                continue;
            }
            let best = candidates.best(&task.circuit, Some(task));
            let is_of_use = |own: &Candidate| own.has_free_slot() && !is_hopeless(task, own.member);
            let idle = best.filter(|position| candidates.all.get(*position).is_some_and(is_of_use));
            if let Some(placement) = idle.and_then(|position| lease(candidates, position, task)) {
                queue.placed(task);
                self.placements.push(placement);
            }
        }
    }
}

impl Ledger {
    /// Places up to `limit` tasks from the heads of the queues. Tenants share the time of the
    /// workers equally. Among the tasks of one tenant, priority and age decide. Only live workers
    /// of `fleet` that have room get tasks.
    #[must_use]
    pub fn plan(&self, fleet: &[FleetMember], now: UnixMillis, limit: usize) -> Plan {
        let mut candidates = self.candidates(fleet);
        let mut plan = Plan::default();
        if self.has_rivals() {
            plan.recalls = self.recalls_for_held(&candidates, self.share_clock_ms(now));
        }
        // Restricted workers choose first, which leaves the shared ones to tenants without any.
        let clients = candidates.clients();
        if !clients.is_empty() {
            candidates.turn_to(Side::Restricted);
            let queue = FairQueue::restricted(self, now, &clients);
            self.fill(&mut plan, &mut candidates, queue, now, limit);
            candidates.turn_to(Side::Shared);
        }
        if self.has_rivals() || candidates.have_capacity() {
            let mut queue = FairQueue::new(self, now);
            let taken = plan.placements.iter().filter_map(|placement| self.task(placement.task));
            taken.for_each(|task| queue.leave_out(task));
            self.fill(&mut plan, &mut candidates, queue, now, limit);
        }
        plan.recalls.sort_by_key(|recall| recall.task);
        plan.recalls.dedup();
        plan
    }

    /// Adds the leases and recalls for the workers of one side.
    fn fill<'a>(
        &'a self,
        plan: &mut Plan,
        candidates: &mut Candidates<'a>,
        mut queue: FairQueue<'a>,
        now: UnixMillis,
        limit: usize,
    ) {
        let clock_ms = self.share_clock_ms(now);
        candidates.count_waiting(limit);
        let mut passed_over = VecDeque::new();
        let mut lateness = Lateness::new(self, now);
        let mut claims_left =
            if self.has_rivals() && queue.has_idle_tenant() { CLAIMS_MAX } else { 0 };
        while plan.placements.len() < limit {
            if !candidates.have_capacity() {
                if claims_left == 0 || !candidates.may_be_claimed() {
                    break;
                }
                queue.end_after(RIVALS_MAX);
            }
            let next = queue.next().or_else(|| {
                candidates.may_repeat = true;
                passed_over.pop_front()
            });
            let Some(task) = next else { break };
            // Since the task was passed over, its tenant may have reached its quota.
            if !queue.may_run_more(task.tenant) || lateness.passes_over(task, None, &mut queue) {
                continue;
            }
            let mut best = candidates.best(&task.circuit, Some(task));
            if claims_left > 0 && queue.is_from_idle_tenant(task) {
                match self.claim(task, candidates, best, clock_ms) {
                    Some(WorkerClaim::Lease(position)) => best = Some(position),
                    Some(WorkerClaim::Reserve(position, recalls)) => {
                        claims_left -= 1;
                        candidates.reserve(position);
                        queue.skip(task, Some(task.tenant));
                        plan.recalls.extend(recalls);
                        continue;
                    }
                    None => {}
                }
            }
            if let Some(worker) = best.and_then(|position| candidates.all.get(position))
                && (plan.waits(task, self.gpu_wait_end(task, candidates, worker, now), &mut queue)
                    || lateness.passes_over(task, Some(worker), &mut queue))
            {
                continue;
            }
            if let Some(placement) = best.and_then(|position| lease(candidates, position, task)) {
                queue.placed(task);
                plan.placements.push(placement);
            } else if !candidates.may_repeat {
                // A task that was tried before may have to wait for certain workers. Other tasks of
                // its circuit may still find a worker.
                let is_full = passed_over.len() == PASSED_OVER_MAX || !candidates.have_capacity();
                if task.attempts.is_empty() || is_full {
                    queue.skip(task, None);
                } else {
                    passed_over.push_back(task);
                }
            }
        }
        let is_hopeless = |task: &Task, on: &FleetMember| self.is_hopeless(task, Some(on), now);
        plan.fill_idle_slots(lateness.into_doubtful(), candidates, &mut queue, is_hopeless, limit);
        plan.tenants_examined += queue.examined();
    }

    /// The leases of [`Self::plan`].
    #[must_use]
    pub fn place(&self, fleet: &[FleetMember], now: UnixMillis, limit: usize) -> Vec<Placement> {
        self.plan(fleet, now, limit).placements
    }

    /// One of the recalls of [`Self::plan`].
    #[must_use]
    pub fn recall(&self, fleet: &[FleetMember], now: UnixMillis) -> Option<Recall> {
        self.plan(fleet, now, usize::MAX).recalls.pop()
    }

    /// Whether a task that is submitted now may get a shared worker at once. It may not while
    /// another task waits that could go first, because the tenants' used time must decide.
    #[must_use]
    pub fn has_vacancy(&self, fleet: &[FleetMember], now: UnixMillis) -> bool {
        self.candidates(fleet).have_capacity() && FairQueue::new(self, now).next().is_none()
    }

    /// The worker that would get a new task of the circuit, given [`Self::has_vacancy`].
    #[must_use]
    pub fn vacancy<'a>(
        &'a self,
        fleet: &'a [FleetMember],
        tenant: TenantId,
        circuit: &CircuitId,
    ) -> Option<&'a FleetMember> {
        let candidates = self.candidates(fleet);
        let best = candidates.best_for_new(tenant, &self.circuits.get(circuit)?.id)?;
        Some(candidates.all.get(best)?.member)
    }

    /// Whether one of these workers could get the task, now or when it has room.
    #[must_use]
    pub fn has_worker_for(&self, fleet: &[FleetMember], task: &Task) -> bool {
        self.candidates(fleet).eligible(&task.circuit, Some(task)).next().is_some()
    }

    /// The circuits that some of these workers have paused, and that no other can prove.
    #[must_use]
    pub fn stopped_circuits(&self, fleet: &[FleetMember]) -> Vec<CircuitId> {
        let candidates = self.candidates(fleet);
        let is_stopped = |circuit: &&CircuitId| {
            let sets =
                self.index.ready.get(*circuit).into_iter().flat_map(|groups| groups.values());
            let mut tasks = sets.filter_map(|tasks| self.task(tasks.first()?.task)).peekable();
            let has_none = |task| candidates.eligible(circuit, task).next().is_none();
            if tasks.peek().is_none() { has_none(None) } else { tasks.map(Some).all(has_none) }
        };
        let paused: BTreeSet<_> = fleet.iter().flat_map(|member| member.pauses.keys()).collect();
        paused.into_iter().filter(is_stopped).cloned().collect()
    }

    /// The tasks that workers get before this one, in their order. `None` if the task is not in the
    /// queue, or if there are too many to go through quickly. `memory_max` is the memory of the
    /// largest live worker, if it is known. `stopped` are the [`Self::stopped_circuits`].
    pub(super) fn ahead_of(
        &self,
        task: &Task,
        now: UnixMillis,
        memory_max: Option<u64>,
        stopped: &[CircuitId],
    ) -> Option<Vec<&Task>> {
        let own = self.only_restricted_for(task);
        let mut queue = match &own {
            Some(own) => {
                let clients = own.iter().flat_map(|worker| self.clients_of(&worker.id));
                FairQueue::restricted(self, now, &clients.collect())
            }
            None => FairQueue::new(self, now),
        };
        // The tenant's quota does not change the order of its tasks.
        queue.ignore_quota(task.tenant)?;
        let group = |task: &Task| {
            (task.circuit.clone(), task.program, own.is_some().then_some(task.tenant))
        };
        let goes_elsewhere = |next: &Task| {
            let suits = |worker: &&Worker| self.needs_of_task(next).suit(worker, &next.circuit);
            own.as_ref().is_some_and(|own| !own.iter().any(suits))
        };
        let mut ahead = Vec::new();
        let mut seen = BTreeSet::from([group(task)]);
        while ahead.len() <= AHEAD_MAX {
            let next = queue.next()?;
            if next.id == task.id {
                return Some(ahead);
            }
            if seen.insert(group(next))
                && (stopped.contains(&next.circuit)
                    || goes_elsewhere(next)
                    || self.missing_worker_for(next, memory_max).is_some())
            {
                queue.skip(next, None);
            } else {
                queue.placed(next);
                ahead.push(next);
            }
        }
        None
    }

    /// The workers for a task that no shared worker will get. `None` for any other task.
    pub(super) fn only_restricted_for<'a>(&'a self, task: &'a Task) -> Option<Vec<&'a Worker>> {
        let needs = self.needs_of_task(task);
        let restricted = |worker: &'a Worker| self.restriction_of(&worker.id).map(|_| worker);
        let own: Vec<_> =
            self.suited(&task.circuit, needs).map(restricted).collect::<Option<_>>()?;
        (!own.is_empty() || !needs.allow_shared_workers()).then_some(own)
    }
}

fn lease(candidates: &mut Candidates, position: usize, task: &Task) -> Option<Placement> {
    let member = candidates.lease_to(position, &task.circuit)?;
    Some(Placement {
        task: task.id,
        attempt: Attempt(task.latest_attempt.0.saturating_add(1)),
        worker: member.worker.clone(),
        incarnation: member.incarnation,
    })
}
