//! The reference model: the ledger's guarantees, written a second time, without indices or queues
//! and only with linear search. It predicts every answer, and remembers of every task what a client
//! was told about it.
//!
//! It cannot predict the jitter of a back-off. It checks that against the guaranteed range, and
//! then adopts the ledger's value.

use proptest::test_runner::TestCaseError;
use std::collections::BTreeMap;
use zkpnet_ledger::*;

mod attempts;
mod compare;
mod keys;
mod submit;
mod tenants;
mod time;

pub(crate) type Checked<T = ()> = Result<T, TestCaseError>;

const RETURNED_KEPT: usize = 4;

#[derive(Clone, Debug)]
pub(crate) struct ModelTask {
    pub(crate) id: TaskId,
    pub(crate) tenant: TenantId,
    pub(crate) circuit: CircuitId,
    pub(crate) sealed: Vec<u8>,
    pub(crate) state: State,
    pub(crate) leases: Vec<ModelLease>,
    pub(crate) is_forgotten: bool,
    is_received: bool,
    request: NewTask,
    keys: Vec<IdempotencyKey>,
    created: UnixMillis,
    pub(crate) deadline: Option<UnixMillis>,
    max_attempts: u32,
    used: u32,
    latest: u32,
    /// The task's record at its end.
    final_record: Option<Task>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Until this time, once it is known.
    Waiting(Wait),
    Leased,
    Completed {
        at: UnixMillis,
        proof: Vec<u8>,
        attempt: Attempt,
    },
    Failed {
        at: UnixMillis,
        reason: FailureReason,
    },
    Cancelled {
        at: UnixMillis,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    Until(UnixMillis),
    /// The back-off of this number, which begins at `from`. The ledger chooses the jitter.
    Backoff {
        from: UnixMillis,
        number: u32,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct ModelLease {
    pub(crate) attempt: Attempt,
    pub(crate) worker: WorkerId,
    incarnation: Incarnation,
    is_started: bool,
    is_returned: bool,
    failure: Option<FailureKind>,
}

#[derive(Clone, Debug)]
struct ModelWorker {
    id: WorkerId,
    incarnation: Incarnation,
    session: u64,
    capacity: u32,
    circuits: Vec<CircuitId>,
    state: WorkerState,
    lost_at: UnixMillis,
}

impl ModelTask {
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.state, State::Waiting(_) | State::Leased)
    }

    fn finished_at(&self) -> Option<UnixMillis> {
        match self.state {
            State::Completed { at, .. } | State::Failed { at, .. } | State::Cancelled { at } => {
                Some(at)
            }
            State::Waiting(_) | State::Leased => None,
        }
    }

    fn status(&self) -> TaskStatus {
        match &self.state {
            State::Waiting(_) => TaskStatus::Pending,
            State::Leased if self.leases.last().is_some_and(|lease| lease.is_started) => {
                TaskStatus::InProgress
            }
            State::Leased => TaskStatus::Assigned,
            State::Completed { .. } => TaskStatus::Completed,
            State::Failed { .. } => TaskStatus::Failed,
            State::Cancelled { .. } => TaskStatus::Cancelled,
        }
    }

    fn is_held_by(&self, attempt: Attempt, worker: Option<&WorkerId>) -> bool {
        self.state == State::Leased
            && self.leases.last().is_some_and(|l| {
                l.attempt == attempt && worker.is_none_or(|worker| l.worker == *worker)
            })
    }

    /// Uses up the current attempt at the time `from`.
    fn use_up(&mut self, from: UnixMillis) {
        self.used += 1;
        self.state = if self.used >= self.max_attempts {
            State::Failed { at: from, reason: FailureReason::AttemptsExhausted }
        } else {
            State::Waiting(Wait::Backoff { from, number: self.used })
        };
    }
}

/// How many restarts of its worker in a row cost a task no attempt.
const RESTARTS_FREE: usize = 3;

#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(crate) tasks: Vec<ModelTask>,
    pub(crate) now: UnixMillis,
    policy: Policy,
    circuits: Vec<Circuit>,
    former_keys: Vec<Circuit>,
    workers: Vec<ModelWorker>,
    counters: Counters,
    /// Steps of the clock that do not count for any age: the time before each step, and its length.
    gaps: Vec<(UnixMillis, u64)>,
    /// The names of the tenants that were added. The first one has number 1. A deleted one keeps
    /// its place as `None`.
    tenants: Vec<Option<TenantName>>,
    quotas: BTreeMap<TenantId, Quota>,
    api_keys: Vec<ApiKey>,
    sign_outs: Vec<(KeyId, UnixMillis)>,
}

type Decision = Result<Reply, Rejection>;

impl Model {
    /// The task with this id, unless it is forgotten.
    pub(crate) fn known(&self, id: TaskId) -> Option<&ModelTask> {
        self.tasks.iter().find(|task| task.id == id && !task.is_forgotten)
    }

    fn known_mut(&mut self, id: TaskId) -> Result<&mut ModelTask, Rejection> {
        self.tasks
            .iter_mut()
            .find(|task| task.id == id && !task.is_forgotten)
            .ok_or(Rejection::UnknownTask(id))
    }

    fn open_mut(&mut self, id: TaskId) -> Result<&mut ModelTask, Rejection> {
        let task = self.known_mut(id)?;
        if task.is_open() {
            Ok(task)
        } else {
            Err(Rejection::TaskFinished { task: id, status: task.status() })
        }
    }

    fn held_mut(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: Option<&WorkerId>,
    ) -> Result<&mut ModelTask, Rejection> {
        let task = self.open_mut(id)?;
        if task.is_held_by(attempt, worker) {
            Ok(task)
        } else {
            Err(Rejection::StaleAttempt { task: id, attempt })
        }
    }

    fn check_term(proposed: Term, current: Term) -> Result<(), Rejection> {
        if proposed == current { Ok(()) } else { Err(Rejection::StaleTerm { proposed, current }) }
    }

    /// The answer that the ledger must give to a command that is in the log in `term`.
    pub(crate) fn apply(&mut self, term: Term, command: &Command) -> Decision {
        match command {
            Command::SetPolicy(policy) => {
                if !(1..=Policy::MAX_ATTEMPTS_LIMIT).contains(&policy.max_attempts_default) {
                    return Err(Rejection::Malformed("".into()));
                }
                self.policy = policy.clone();
                Ok(Reply::Done)
            }
            Command::RegisterCircuit(circuit) => self.register_circuit(circuit),
            Command::ReplaceKey { replaced, circuit } => self.replace_key(*replaced, circuit),
            Command::Submit(groups) => self.submit(&groups[0][0]),
            Command::Received(tasks) => {
                self.note_received(tasks);
                Ok(Reply::Done)
            }
            Command::CancelTask { tenant, task, at } => {
                self.pass(*at);
                let now = self.now;
                let known = self.known_mut(*task)?;
                if known.tenant != *tenant {
                    return Err(Rejection::UnknownTask(*task));
                }
                match known.status() {
                    TaskStatus::Cancelled => return Ok(Reply::Done),
                    status @ (TaskStatus::Completed | TaskStatus::Failed) => {
                        return Err(Rejection::TaskFinished { task: *task, status });
                    }
                    _ => known.state = State::Cancelled { at: now },
                }
                self.counters.tasks_cancelled += 1;
                Ok(Reply::Done)
            }
            Command::RegisterWorker { at, .. } => {
                self.pass(*at);
                self.register(command)
            }
            Command::DrainWorker { worker, incarnation } => {
                let worker = self.worker_mut(worker, *incarnation)?;
                if worker.state == WorkerState::Lost {
                    return Err(Rejection::WorkerUnavailable(worker.id.clone()));
                }
                worker.state = WorkerState::Draining;
                Ok(Reply::Done)
            }
            Command::LoseWorker { term: proposed, worker, incarnation, at } => {
                Self::check_term(*proposed, term)?;
                self.pass(*at);
                let now = self.now;
                let known = self.worker_mut(worker, *incarnation)?;
                if known.state != WorkerState::Lost {
                    let was_draining = known.state == WorkerState::Draining;
                    known.state = WorkerState::Lost;
                    known.lost_at = now;
                    self.lose_leases_of(worker, was_draining);
                }
                Ok(Reply::Done)
            }
            Command::GrantLease { term: proposed, at, .. } => {
                Self::check_term(*proposed, term)?;
                self.pass(*at);
                self.grant(command)
            }
            Command::StartAttempt { task, attempt, worker, at } => {
                self.pass(*at);
                if let Some(lease) = self.held_mut(*task, *attempt, Some(worker))?.leases.last_mut()
                {
                    lease.is_started = true;
                }
                Ok(Reply::Done)
            }
            Command::CompleteTask { task, attempt, worker, result, at } => {
                self.pass(*at);
                self.complete(*task, *attempt, worker, result)
            }
            Command::FailAttempt { task, attempt, worker, cause, at } => {
                self.pass(*at);
                let now = self.now;
                let held = self.held_mut(*task, *attempt, Some(worker))?;
                held.fail(now, worker, cause);
                let is_over = !held.is_open();
                self.counters.attempts_failed += 1;
                self.counters.tasks_failed += u64::from(is_over);
                Ok(Reply::Done)
            }
            Command::FailTask { task, attempt, worker, cause, at } => {
                self.pass(*at);
                if !attempts::VERDICTS.contains(&cause.kind) {
                    return Err(Rejection::Malformed("".into()));
                }
                let now = self.now;
                self.held_mut(*task, *attempt, Some(worker))?.fail_for_good(now, cause);
                self.counters.attempts_failed += 1;
                self.counters.tasks_failed += 1;
                Ok(Reply::Done)
            }
            Command::ReturnLease { task, attempt, worker, at } => {
                self.pass(*at);
                let now = self.now;
                self.held_mut(*task, *attempt, Some(worker))?.give_back(now);
                self.counters.leases_returned += 1;
                Ok(Reply::Done)
            }
            Command::ExpireLease { term: proposed, task, attempt, at } => {
                Self::check_term(*proposed, term)?;
                self.pass(*at);
                let now = self.now;
                let held = self.held_mut(*task, *attempt, None)?;
                held.lose_lease(now, false);
                let is_over = !held.is_open();
                self.counters.leases_lost += 1;
                self.counters.tasks_failed += u64::from(is_over);
                Ok(Reply::Done)
            }
            Command::RecallLease { term: proposed, task, attempt, at } => {
                Self::check_term(*proposed, term)?;
                self.pass(*at);
                let now = self.now;
                let held = self.held_mut(*task, *attempt, None)?;
                if held.status() == TaskStatus::InProgress {
                    return Err(Rejection::StaleAttempt { task: *task, attempt: *attempt });
                }
                held.give_back(now);
                self.counters.leases_returned += 1;
                Ok(Reply::Done)
            }
            Command::AdvanceClock { at } => {
                self.pass(*at);
                self.sweep();
                Ok(Reply::Done)
            }
            Command::RaiseRules { .. } => Ok(Reply::Done),
            Command::SetClockBack { term: proposed, to } => {
                Self::check_term(*proposed, term)?;
                self.set_clock_back(*to);
                Ok(Reply::Done)
            }
            Command::ResealInput { task, sealed_input } => self.reseal(*task, sealed_input),
            Command::AddTenant { name, quota, at } => {
                self.pass(*at);
                self.add_tenant(name, quota)
            }
            Command::SetQuota { tenant, quota } => self.set_quota(*tenant, quota),
            Command::AddKey(key) => {
                self.pass(key.created_at);
                self.add_key(key)
            }
            Command::EndKey { tenant, key, at } => self.end_key(*tenant, *key, *at),
            Command::NoteKeyUses(uses) => {
                self.note_key_uses(uses);
                Ok(Reply::Done)
            }
            Command::DeleteTenant { tenant, cancel_tasks, at } => {
                self.pass(*at);
                self.delete_tenant(*tenant, *cancel_tasks)
            }
            Command::SignOut { key, ends_at } => self.sign_out(*key, *ends_at),
            // No history here has them. `src/ledger/tests/circuits.rs` tests them.
            Command::RemoveCircuit(_) => Err(Rejection::CircuitUnknown),
            // The histories in `archive.rs` test these.
            Command::SetArchive(_) | Command::Archived { .. } | Command::Rearchive { .. } => {
                Err(Rejection::NoArchive)
            }
            // No history here has the others. The ledger's own tests test them.
            _ => Err(Rejection::Malformed("".into())),
        }
    }

    fn worker_mut(
        &mut self,
        id: &WorkerId,
        incarnation: Incarnation,
    ) -> Result<&mut ModelWorker, Rejection> {
        let worker = self
            .workers
            .iter_mut()
            .find(|worker| worker.id == *id)
            .ok_or_else(|| Rejection::UnknownWorker(id.clone()))?;
        if worker.incarnation == incarnation {
            Ok(worker)
        } else {
            Err(Rejection::StaleIncarnation(id.clone()))
        }
    }

    fn register(&mut self, command: &Command) -> Decision {
        let Command::RegisterWorker { worker, incarnation, session, capacity, circuits, .. } =
            command
        else {
            panic!("not a registration")
        };
        if *capacity == 0 {
            return Err(Rejection::Malformed("".into()));
        }
        let latest = match self.workers.iter_mut().find(|known| known.id == *worker) {
            Some(known) if known.incarnation == *incarnation && known.session == *session => {
                if known.state == WorkerState::Lost {
                    return Err(Rejection::StaleIncarnation(worker.clone()));
                }
                known.state = WorkerState::Active;
                return Ok(Reply::Done);
            }
            Some(known) => known.incarnation.0,
            None => 0,
        };
        if incarnation.0 != latest + 1 {
            return Err(Rejection::StaleIncarnation(worker.clone()));
        }
        self.take_back_from_earlier_life(worker);
        self.workers.retain(|known| known.id != *worker);
        self.workers.push(ModelWorker {
            id: worker.clone(),
            incarnation: *incarnation,
            session: *session,
            capacity: *capacity,
            circuits: circuits.clone(),
            state: WorkerState::Active,
            lost_at: UnixMillis(0),
        });
        Ok(Reply::Done)
    }

    fn take_back_from_earlier_life(&mut self, worker: &WorkerId) {
        let now = self.now;
        for task in
            self.tasks.iter_mut().filter(|task| !task.is_forgotten && task.state == State::Leased)
        {
            if task.leases.last().is_none_or(|lease| lease.worker != *worker) {
                continue;
            }
            self.counters.leases_lost += 1;
            if task.returned_in_a_row() < RESTARTS_FREE {
                task.give_back(now);
            } else {
                task.use_up(now);
                self.counters.tasks_failed += u64::from(!task.is_open());
            }
        }
    }

    fn lose_leases_of(&mut self, worker: &WorkerId, was_draining: bool) {
        let now = self.now;
        for task in
            self.tasks.iter_mut().filter(|task| !task.is_forgotten && task.state == State::Leased)
        {
            if task.leases.last().is_some_and(|lease| lease.worker == *worker) {
                task.lose_lease(now, was_draining);
                self.counters.leases_lost += 1;
                self.counters.tasks_failed += u64::from(!task.is_open());
            }
        }
    }

    fn leases_of(&self, worker: &WorkerId) -> usize {
        let holds = |task: &&ModelTask| {
            !task.is_forgotten
                && task.state == State::Leased
                && task.leases.last().is_some_and(|lease| lease.worker == *worker)
        };
        self.tasks.iter().filter(holds).count()
    }

    fn grant(&mut self, command: &Command) -> Decision {
        let Command::GrantLease { task: id, attempt, worker, incarnation, .. } = command else {
            panic!("not a grant")
        };
        let now = self.now;
        let task = self.known_mut(*id)?.clone();
        if u64::from(attempt.0) != u64::from(task.latest) + 1 {
            return Err(Rejection::StaleAttempt { task: *id, attempt: *attempt });
        }
        match task.state {
            State::Waiting(Wait::Until(not_before)) if not_before > now => {
                return Err(Rejection::TaskBackingOff { task: *id, not_before });
            }
            State::Waiting(Wait::Until(_))
                if task.deadline.is_none_or(|deadline| deadline > now) => {}
            State::Waiting(Wait::Backoff { .. }) => panic!("the wait was not taken over"),
            _ => return Err(Rejection::TaskNotPending(*id)),
        }
        if !self.circuits.iter().any(|circuit| circuit.id == task.circuit) {
            return Err(Rejection::CircuitUnknown);
        }
        self.check_running(task.tenant)?;
        let held = self.leases_of(worker);
        let holder = self.worker_mut(worker, *incarnation)?;
        if holder.state != WorkerState::Active {
            return Err(Rejection::WorkerUnavailable(worker.clone()));
        }
        if !holder.circuits.contains(&task.circuit) {
            return Err(Rejection::WorkerUnsuited(worker.clone()));
        }
        if held >= holder.capacity as usize {
            return Err(Rejection::WorkerFull(worker.clone()));
        }
        let task = self.known_mut(*id)?;
        task.latest = attempt.0;
        task.state = State::Leased;
        task.leases.push(ModelLease {
            attempt: *attempt,
            worker: worker.clone(),
            incarnation: *incarnation,
            is_started: false,
            is_returned: false,
            failure: None,
        });
        self.counters.leases_granted += 1;
        Ok(Reply::Done)
    }

    fn complete(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: &WorkerId,
        result: &ProvenResult,
    ) -> Decision {
        let now = self.now;
        let circuits = self.circuits.clone();
        let task = self.open_mut(id)?;
        if !task.leases.iter().any(|lease| lease.attempt == attempt && lease.worker == *worker) {
            return Err(Rejection::StaleAttempt { task: id, attempt });
        }
        let is_right_key = circuits.iter().any(|circuit| {
            circuit.id == task.circuit && circuit.verifying_key == result.verifying_key
        });
        if !is_right_key || task.request.public_inputs != result.public_inputs {
            return Err(Rejection::ResultMismatch(id));
        }
        task.state = State::Completed { at: now, proof: result.proof.clone(), attempt };
        self.counters.tasks_completed += 1;
        Ok(Reply::Done)
    }
}
