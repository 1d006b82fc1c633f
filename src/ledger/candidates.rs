//! The workers that can get a task in one round of placement, and the best of them for each
//! circuit.

use super::digest::Digest;
use super::ids::{CircuitId, Incarnation, TenantId, WorkerId};
use super::index::QueueKey;
use super::record::{Worker, WorkerState};
use super::shares::Side;
use super::state::Ledger;
use super::task::{AttemptEnd, AttemptRecord, Task};
use super::versions::Needs;
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;

/// How far a circuit's trial looks ahead in the queue for a task that has had no attempt.
const UNTRIED_WITHIN: usize = 32;

/// A worker that the leader considers alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FleetMember {
    pub worker: WorkerId,
    pub incarnation: Incarnation,
    /// How many tasks it proves at once. Further tasks that it holds wait in its queue.
    pub slots: u32,
    /// Whether it failed recently. It then gets a single task, to show that it can prove.
    pub is_on_trial: bool,
    /// The circuits whose proving key it has loaded.
    pub held_keys: Arc<BTreeSet<CircuitId>>,
    /// The circuits whose attempts fail on it.
    pub pauses: Arc<BTreeMap<CircuitId, CircuitPause>>,
    /// The memory that it can use for a key and a proof. `u64::MAX` if the worker does not say.
    pub memory_bytes: u64,
    /// Whether it has a GPU that takes proofs.
    pub has_gpu: bool,
}

/// Which tasks of a circuit a worker gets after it has failed some.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CircuitPause {
    /// No tasks.
    Paused,
    /// One task at a time.
    OnTrial,
}

/// A fleet member with its record in the ledger.
pub(super) struct Candidate<'a> {
    pub(super) member: &'a FleetMember,
    pub(super) record: &'a Worker,
    pub(super) side: Side,
    leases: u64,
    /// The expected times of the leases of this round.
    pub(super) placed_ms: Vec<u64>,
    /// Whether its next free slot is kept for an idle tenant's task.
    is_reserved: bool,
    /// The circuits on trial of which it has a lease.
    trials: Vec<&'a CircuitId>,
}

impl Candidate<'_> {
    fn can_prove(&self, circuit: &CircuitId, needs: Needs) -> bool {
        self.member.memory_bytes >= needs.memory_bytes
            && needs.suit(self.record, circuit)
            && self.member.pauses.get(circuit) != Some(&CircuitPause::Paused)
    }

    const fn may_be_claimed(&self) -> bool {
        !self.is_reserved && !self.member.is_on_trial
    }

    pub(super) fn has_capacity(&self) -> bool {
        self.leases < u64::from(self.record.capacity)
            && !(self.member.is_on_trial && self.leases > 0)
            && !self.is_reserved
    }

    pub(super) fn slots(&self) -> u64 {
        u64::from(self.member.slots.min(self.record.capacity).max(1))
    }

    pub(super) fn has_free_slot(&self) -> bool {
        self.leases < self.slots()
    }

    /// `place` is the candidate's place in the order of names.
    fn cost(&self, circuit: &CircuitId, prefers_gpu: bool, position: usize) -> Cost {
        Cost {
            is_busy: !self.has_free_slot(),
            is_other_kind: self.member.has_gpu != prefers_gpu,
            lacks_key: !self.member.held_keys.contains(circuit),
            load_per_mille: self.leases * 1000 / self.slots(),
            position,
        }
    }
}

/// The candidate with the smallest cost is preferred. The fields count in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    is_busy: bool,
    /// It has a GPU and the circuit is small, or the reverse.
    is_other_kind: bool,
    lacks_key: bool,
    load_per_mille: u64,
    /// The name breaks ties, so that equal states give equal placements.
    position: usize,
}

/// How many attempts of this worker at the task ended without a proof, except by a recall.
fn failures(ledger: &Ledger, task: &Task, worker: &WorkerId) -> usize {
    let is_failure =
        |end: &AttemptEnd| !matches!(end, AttemptEnd::Completed | AttemptEnd::Superseded);
    let is_own = |record: &&AttemptRecord| {
        record.worker == *worker && !ledger.shares.was_recalled(task.id, record.attempt)
    };
    let ended = task.attempts.iter().filter(is_own);
    ended.filter(|record| record.end.as_ref().is_some_and(|(_, end)| is_failure(end))).count()
}

/// The live workers, including those without room, and the counts for this round.
pub(super) struct Candidates<'a> {
    /// Ordered by name.
    pub(super) all: Vec<Candidate<'a>>,
    /// Only the workers of this side get tasks. The others still count as workers for a task.
    pub(super) side: Side,
    /// The places of those that had room at the beginning of the round.
    with_capacity: Vec<usize>,
    /// How many have room now.
    capacity: usize,
    /// The slots of all candidates.
    slots: u64,
    /// By circuit and witness program. For restricted workers, also by tenant.
    eligible: BTreeMap<(&'a CircuitId, Option<Digest>, Option<TenantId>), Eligible>,
    ledger: &'a Ledger,
    /// Pending tasks that are not placed yet, of all circuits that have a key. See
    /// [`Self::count_waiting`].
    waiting: u64,
    /// Whether a worker on trial may be given a task that it has failed before.
    pub(super) may_repeat: bool,
    pub(super) have_gpus: bool,
}

/// The candidates that can prove a circuit.
struct Eligible {
    /// Their slots, if these were counted.
    slots: Option<u64>,
    prefers_gpu: bool,
    /// Those with room, the best first. During a round a cost can only grow, so an outdated one is
    /// corrected when it comes first.
    queue: BinaryHeap<Reverse<Cost>>,
}

impl<'a> Candidates<'a> {
    pub(super) const fn have_capacity(&self) -> bool {
        self.capacity > 0
    }

    pub(super) fn may_be_claimed(&self) -> bool {
        self.all.iter().any(|candidate| candidate.side == self.side && candidate.may_be_claimed())
    }

    /// Begins to give tasks to the workers of this side.
    pub(super) fn turn_to(&mut self, side: Side) {
        let is_open = |candidate: &Candidate| candidate.side == side && candidate.has_capacity();
        let with_capacity = self.all.iter().enumerate().filter(|(_, candidate)| is_open(candidate));
        self.with_capacity = with_capacity.map(|(position, _)| position).collect();
        self.capacity = self.with_capacity.len();
        self.side = side;
        self.waiting = 0;
        self.may_repeat = false;
    }

    /// The tenants that may get a restricted worker in this round: one of theirs has room, or they
    /// may be idle.
    pub(super) fn clients(&self) -> BTreeSet<TenantId> {
        let ledger = self.ledger;
        let restricted = self.all.iter().filter(|candidate| candidate.side == Side::Restricted);
        let clients = restricted.flat_map(|candidate| {
            let may_get =
                |id: &TenantId| candidate.has_capacity() || ledger.usage(*id).running == 0;
            ledger.clients_of(&candidate.member.worker).filter(may_get)
        });
        clients.filter(|tenant| ledger.usage(*tenant).open_tasks > 0).collect()
    }

    /// Counts the waiting tasks, for a round of at most `limit` leases. It only matters whether
    /// more are left than there are slots, so the count stops when that is certain.
    pub(super) fn count_waiting(&mut self, limit: usize) {
        let capacity = self.with_capacity.iter().filter_map(|position| self.all.get(*position));
        let capacity: u64 =
            capacity.map(|candidate| u64::from(candidate.record.capacity) - candidate.leases).sum();
        let enough = self.slots + capacity.min(limit as u64);
        let ledger = self.ledger;
        let with_key = ledger.index.ready.iter().filter(|(id, _)| ledger.circuits.contains_key(id));
        for tasks in with_key.flat_map(|(_, sets)| sets.values()) {
            self.waiting += tasks.len() as u64;
            if self.waiting > enough {
                break;
            }
        }
    }

    /// Counts another lease of the candidate at this place.
    pub(super) fn lease_to(
        &mut self,
        position: usize,
        circuit: &CircuitId,
    ) -> Option<&'a FleetMember> {
        let candidate = self.all.get_mut(position)?;
        candidate.leases += 1;
        candidate.trials.extend(candidate.member.pauses.get_key_value(circuit).map(|(id, _)| id));
        candidate.placed_ms.push(self.ledger.shares.expected_ms(circuit));
        self.capacity -= usize::from(!candidate.has_capacity());
        self.waiting = self.waiting.saturating_sub(1);
        Some(candidate.member)
    }

    /// Gives the candidate at this place no more tasks in this round.
    pub(super) fn reserve(&mut self, position: usize) {
        if let Some(candidate) = self.all.get_mut(position) {
            self.capacity -= usize::from(candidate.has_capacity());
            candidate.is_reserved = true;
        }
    }

    pub(super) fn named(&self, worker: &WorkerId) -> Option<&Candidate<'a>> {
        self.all
            .get(self.all.binary_search_by(|candidate| candidate.member.worker.cmp(worker)).ok()?)
    }

    /// What a worker needs for the task, or else for a usual task of the circuit.
    fn needs(&self, circuit: &CircuitId, task: Option<&Task>) -> Needs<'a> {
        task.map_or_else(|| self.ledger.needs_of(circuit), |task| self.ledger.needs_of_task(task))
    }

    /// The places of the candidates that this task may wait for.
    pub(super) fn claimable(&self, task: &Task) -> impl Iterator<Item = usize> {
        let circuit = &task.circuit;
        let needed = self.ledger.needs_of_task(task);
        let is_claimable = move |candidate: &Candidate| {
            candidate.side == self.side
                && candidate.may_be_claimed()
                && !candidate.member.pauses.contains_key(circuit)
                && candidate.can_prove(circuit, needed)
        };
        self.all
            .iter()
            .enumerate()
            .filter_map(move |(position, candidate)| is_claimable(candidate).then_some(position))
    }

    /// All candidates that can prove the circuit, and its task if there is one.
    pub(super) fn eligible(
        &self,
        circuit: &CircuitId,
        task: Option<&Task>,
    ) -> impl Iterator<Item = &Candidate<'a>> {
        let needed = self.needs(circuit, task);
        self.all.iter().filter(move |candidate| candidate.can_prove(circuit, needed))
    }

    /// The place of the best worker for the next task of a circuit. `task` is the task's record, if
    /// it has one.
    ///
    /// A task that was tried before goes to the workers that failed it the least often. It waits
    /// for them while they are busy. Otherwise a worker that fails immediately would get every
    /// task, because it always has room.
    ///
    /// A worker gets more tasks than it has free slots only if enough tasks wait to keep all other
    /// workers busy. Tasks of all circuits count: while many tasks of one circuit fill the workers,
    /// no slot becomes free, and a single task of another circuit would wait for ever.
    ///
    /// A worker on trial gets a task that it has failed before only if no other task waits.
    /// Otherwise one task that cannot be proved would keep the worker from all others, after every
    /// pause. On a circuit's trial, such a task waits only for untried tasks of that circuit.
    pub(super) fn best(&mut self, circuit: &'a CircuitId, task: Option<&Task>) -> Option<usize> {
        if !self.have_capacity() {
            return None;
        }
        let tenant = task.map(|task| task.tenant).filter(|_| self.side == Side::Restricted);
        let group = (circuit, task.and_then(|task| task.program), tenant);
        let mut eligible = match self.eligible.remove(&group) {
            Some(eligible) => eligible,
            None => self.sort(circuit, self.needs(circuit, task)),
        };
        let best = self.first_in(&mut eligible, circuit, task);
        self.eligible.insert(group, eligible);
        best
    }

    /// As [`Self::best`] among the shared workers, for a task that is about to be submitted. `None`
    /// if restricted workers may get it, because other tasks may wait for these.
    pub(super) fn best_for_new(&self, tenant: TenantId, circuit: &CircuitId) -> Option<usize> {
        let needed = self.ledger.needs_for(tenant, circuit);
        let is_own = |candidate: &Candidate| {
            candidate.side == Side::Restricted && candidate.can_prove(circuit, needed)
        };
        if self.all.iter().any(is_own) {
            return None;
        }
        let best = self.first_in(&mut self.sort(circuit, needed), circuit, None)?;
        self.ledger.gpu_wait_ms(circuit, None, self, self.all.get(best)?).is_none().then_some(best)
    }

    fn sort(&self, circuit: &CircuitId, needed: Needs) -> Eligible {
        let prefers_gpu = self.have_gpus && self.ledger.prefers_gpu(circuit);
        let cost = |position: &usize| {
            let candidate =
                self.all.get(*position).filter(|candidate| candidate.can_prove(circuit, needed))?;
            Some(Reverse(candidate.cost(circuit, prefers_gpu, *position)))
        };
        Eligible {
            slots: None,
            prefers_gpu,
            queue: self.with_capacity.iter().filter_map(cost).collect(),
        }
    }

    /// Whether enough tasks wait to keep all other workers busy.
    fn are_others_busy(
        &self,
        candidate: &Candidate,
        eligible: &mut Eligible,
        circuit: &CircuitId,
        task: Option<&Task>,
    ) -> bool {
        let is_more = |slots: u64| self.waiting.max(1) > slots.saturating_sub(candidate.slots());
        // If the tasks suffice for the slots of all workers, those of the circuit need no counting.
        is_more(self.slots)
            || is_more(
                *eligible.slots.get_or_insert_with(|| {
                    self.eligible(circuit, task).map(Candidate::slots).sum()
                }),
            )
    }

    fn first_in(
        &self,
        eligible: &mut Eligible,
        circuit: &CircuitId,
        task: Option<&Task>,
    ) -> Option<usize> {
        let tried = task.filter(|task| !task.attempts.is_empty());
        let fewest = tried.map_or(0, |task| self.fewest_failures(circuit, task));
        let mut passed = Vec::new();
        let best = loop {
            let Some(Reverse(cost)) = eligible.queue.pop() else { break None };
            let Some(candidate) = self.all.get(cost.position) else { break None };
            let may_take = candidate.has_capacity()
                && !candidate.trials.contains(&circuit)
                && (candidate.has_free_slot()
                    || self.are_others_busy(candidate, eligible, circuit, task));
            if !may_take {
                // It does not become possible in this round, because fewer and fewer tasks wait.
                continue;
            }
            let current = candidate.cost(circuit, eligible.prefers_gpu, cost.position);
            if current != cost {
                eligible.queue.push(Reverse(current));
                continue;
            }
            passed.push(Reverse(cost));
            let failed =
                tried.map_or(0, |task| failures(self.ledger, task, &candidate.member.worker));
            let yields = |task| {
                candidate.member.is_on_trial
                    || (candidate.member.pauses.contains_key(circuit) && self.has_untried(task))
            };
            let may_try = self.may_repeat || failed == 0 || !tried.is_some_and(yields);
            if may_try && failed == fewest {
                break Some(cost.position);
            }
        };
        eligible.queue.extend(passed);
        best
    }

    /// Whether a task without attempts follows closely in this task's queue.
    fn has_untried(&self, task: &Task) -> bool {
        let queue = self.ledger.index.ready_with(task).into_iter();
        let next =
            queue.flat_map(|keys| keys.range(QueueKey::from_task(task)..)).take(UNTRIED_WITHIN);
        next.filter_map(|key| self.ledger.task(key.task))
            .any(|next_task| next_task.attempts.is_empty())
    }

    /// How often the task has failed on the suited worker that failed it the least often.
    fn fewest_failures(&self, circuit: &CircuitId, task: &Task) -> usize {
        let mut fewest = usize::MAX;
        for candidate in self.eligible(circuit, Some(task)) {
            fewest = fewest.min(failures(self.ledger, task, &candidate.member.worker));
            // Most workers have never had the task, so few are examined.
            if fewest == 0 {
                break;
            }
        }
        fewest
    }
}

impl Ledger {
    pub(super) fn candidates<'a>(&'a self, fleet: &'a [FleetMember]) -> Candidates<'a> {
        let mut members: Vec<&FleetMember> = fleet.iter().collect();
        members.sort_by_key(|member| (&member.worker, member.incarnation));
        // A worker that is listed twice still has its capacity only once.
        members.dedup_by_key(|member| (&member.worker, member.incarnation));
        let mut records = self.workers.iter();
        let mut leased = self.index.leased.iter();
        let mut record = records.next();
        let mut held = leased.next();
        let mut all = Vec::with_capacity(members.len());
        for member in members {
            let leases = find(&mut leased, &mut held, &member.worker);
            let tried = leases.filter(|_| !member.pauses.is_empty()).into_iter().flatten();
            let tried = tried.filter_map(|id| Some(&self.task(*id)?.circuit));
            let record = find(&mut records, &mut record, &member.worker).filter(|record| {
                record.state == WorkerState::Active && record.incarnation == member.incarnation
            });
            all.extend(record.map(|record| Candidate {
                member,
                record,
                side: self.side_of(&member.worker),
                leases: leases.map_or(0, BTreeSet::len) as u64,
                placed_ms: Vec::new(),
                is_reserved: false,
                trials: tried.filter(|circuit| member.pauses.contains_key(*circuit)).collect(),
            }));
        }
        let mut candidates = Candidates {
            side: Side::Shared,
            capacity: 0,
            with_capacity: Vec::new(),
            slots: all.iter().map(Candidate::slots).sum(),
            have_gpus: all.iter().any(|candidate| candidate.member.has_gpu),
            all,
            eligible: BTreeMap::new(),
            ledger: self,
            waiting: 0,
            may_repeat: false,
        };
        candidates.turn_to(Side::Shared);
        candidates
    }
}

/// Finds a worker's entry. `next` is the first entry that is left. The workers must be looked up in
/// the order of their names, which is faster than a search for each of them.
fn find<'a, T>(
    rest: &mut impl Iterator<Item = (&'a WorkerId, &'a T)>,
    next: &mut Option<(&'a WorkerId, &'a T)>,
    worker: &WorkerId,
) -> Option<&'a T> {
    while let Some((id, entry)) = *next {
        match id.cmp(worker) {
            Ordering::Less => *next = rest.next(),
            Ordering::Equal => return Some(entry),
            Ordering::Greater => return None,
        }
    }
    None
}
