//! `Ledger::apply`: takes one command and returns one outcome. This file handles workers, leases
//! and results. Submission is in `submit.rs`, and time is in `time.rs`.

use super::command::{Command, ProvenResult};
use super::ids::{Attempt, Incarnation, LogPosition, TaskId, TenantId, Term, UnixMillis, WorkerId};
use super::outcome::{
    BodyKey, BodyOp, Decision, Effects, Event, Outcome, Rejection, Reply, check_term, require,
};
use super::record::{Circuit, OutboxItem, Policy, RecordKey, Worker, WorkerState};
use super::retry::{Consequence, backoff_ms};
use super::state::Ledger;
use super::task::{
    AttemptEnd, AttemptRecord, FailureCause, FailureReason, Lease, Task, TaskState, TaskStatus,
    Timings,
};
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};

/// How many returned attempts a task's record keeps. The limit stops the record from growing when a
/// worker returns the same lease again and again.
const RETURNED_ATTEMPTS_KEPT: usize = 4;

impl Ledger {
    /// Applies the command at position `at` of the log. It is total and deterministic. A rejected
    /// command changes only the ledger's clock and its applied index.
    pub fn apply(&mut self, at: LogPosition, command: &Command) -> Outcome {
        self.apply_with(at, |ledger, effects| ledger.execute(at.term, command, effects))
    }

    pub(super) fn apply_with(
        &mut self,
        at: LogPosition,
        decide: impl FnOnce(&mut Self, &mut Effects) -> Decision,
    ) -> Outcome {
        let mut effects = Effects::default();
        self.meta.applied = at.index;
        effects.touched.insert(RecordKey::Meta);
        let latest_gap = self.gaps.last().copied();
        let reply = decide(self, &mut effects);
        if self.gaps.last().copied() != latest_gap {
            effects.touched.insert(RecordKey::Gaps);
        }
        let Effects { events, touched, bodies } = effects;
        Outcome { reply, events, touched, bodies }
    }

    pub(super) fn execute(
        &mut self,
        term: Term,
        command: &Command,
        effects: &mut Effects,
    ) -> Decision {
        self.check_owner(command)?;
        let reply = self.decide(term, command, effects)?;
        if let Some(circuit) = command.changed_circuit() {
            self.take_over_blobs(circuit, effects);
        }
        self.yield_to(command, effects);
        Ok(reply)
    }

    fn decide(&mut self, term: Term, command: &Command, effects: &mut Effects) -> Decision {
        match command {
            Command::SetPolicy(policy) => {
                if !(1..=Policy::MAX_ATTEMPTS_LIMIT).contains(&policy.max_attempts_default) {
                    return Err(Rejection::Malformed(
                        "max_attempts_default is out of range".into(),
                    ));
                }
                self.meta.policy = policy.clone();
                Ok(Reply::Done)
            }
            Command::RegisterCircuit(circuit) => self.give_first_key(circuit, effects),
            Command::Submit(groups) => {
                require(self.rules.has_one_task_record())?;
                let tasks = groups.iter().flatten();
                let inputs = tasks.filter_map(|new| Some((new.id, new.staged_input?)));
                self.submit(term, groups, &inputs.collect::<Vec<_>>(), effects)
            }
            Command::Replay { task, has_same_inputs } => {
                require(self.rules.compares_inputs())?;
                self.decide_replay(*task, *has_same_inputs, effects)
            }
            Command::Received(tasks) => {
                require(self.rules.keeps_unread_proofs())?;
                tasks.iter().for_each(|task| self.note_received(*task, effects));
                self.forget_finished(effects);
                Ok(Reply::Done)
            }
            Command::DeleteTask { tenant, task } => {
                require(self.rules.keeps_unread_proofs())?;
                self.delete_task(*tenant, *task, effects)
            }
            Command::DeleteTasks { tenant, labels, tasks } => {
                self.delete_tasks(*tenant, labels, tasks, effects)
            }
            Command::CancelTasks { tenant, tasks, at } => {
                self.advance_now(*at);
                self.cancel_tasks(*tenant, tasks, effects)
            }
            Command::LoseInputs { tasks, at } => {
                require(self.rules.has_fields_and_groups())?;
                self.advance_now(*at);
                tasks.iter().for_each(|task| self.lose_inputs(*task, effects));
                Ok(Reply::Done)
            }
            Command::CancelTask { tenant, task, at } => {
                self.advance_now(*at);
                self.cancel(*tenant, *task, effects)
            }
            Command::RegisterWorker {
                worker,
                incarnation,
                session,
                capacity,
                circuits,
                version,
                at,
            } => {
                self.advance_now(*at);
                let record = Worker {
                    id: worker.clone(),
                    incarnation: *incarnation,
                    session: *session,
                    capacity: *capacity,
                    circuits: circuits.clone(),
                    version: version.clone(),
                    state: WorkerState::Active,
                    registered_at: self.meta.now,
                    lost_at: None,
                };
                self.register_process(record, None, effects)
            }
            Command::RegisterRestricted(restricted) => {
                require(self.rules.keeps_tenants_apart())?;
                self.advance_now(restricted.worker.registered_at);
                let record = Worker {
                    state: WorkerState::Active,
                    registered_at: self.meta.now,
                    lost_at: None,
                    ..restricted.worker.clone()
                };
                self.register_process(record, Some(restricted), effects)
            }
            Command::ChangeTenant { tenant, change, at } => {
                require(self.rules.keeps_tenants_apart())?;
                self.advance_now(*at);
                self.change_tenant(*tenant, *change, effects)
            }
            Command::DrainWorker { worker, incarnation } => {
                self.drain_worker(worker, *incarnation, effects)
            }
            Command::LoseWorker { term: proposed, worker, incarnation, at } => {
                check_term(*proposed, term)?;
                self.advance_now(*at);
                self.lose_worker(worker, *incarnation, effects)
            }
            Command::RetireWorker { worker, session, at } => {
                self.advance_now(*at);
                self.retire_worker(worker, *session, effects)
            }
            Command::GrantLease { term: proposed, task, attempt, worker, incarnation, at } => {
                check_term(*proposed, term)?;
                self.advance_now(*at);
                self.grant_lease(*task, *attempt, worker, *incarnation, effects)
            }
            Command::StartAttempt { task, attempt, worker, at } => {
                self.advance_now(*at);
                self.start_attempt(*task, *attempt, worker, effects)
            }
            Command::CompleteTask { task, attempt, worker, result, at } => {
                self.advance_now(*at);
                self.complete(*task, *attempt, worker, result, effects)
            }
            Command::FailAttempt { task, attempt, worker, cause, at } => {
                self.advance_now(*at);
                self.check_lease(*task, *attempt, Some(worker))?;
                self.fail_attempt(*task, cause, self.consequence(*task, cause), effects);
                Ok(Reply::Done)
            }
            Command::FailTask { task, attempt, worker, cause, at } => {
                self.advance_now(*at);
                if !self.rules.has_lone_verdicts() || !cause.kind.blames_input_or_circuit() {
                    return Err(Rejection::Malformed("this is no verdict on a task".into()));
                }
                self.check_lease(*task, *attempt, Some(worker))?;
                self.fail_attempt(*task, cause, Consequence::Final, effects);
                Ok(Reply::Done)
            }
            Command::ReturnLease { task, attempt, worker, at } => {
                self.advance_now(*at);
                self.check_lease(*task, *attempt, Some(worker))?;
                self.meta.counters.leases_returned += 1;
                self.put_back(*task, AttemptEnd::Returned, effects);
                Ok(Reply::Done)
            }
            Command::Report(report) => self.take_report(term, report, effects),
            Command::RecallLease { term: proposed, task, attempt, at } => {
                check_term(*proposed, term)?;
                self.advance_now(*at);
                self.recall_lease(*task, *attempt, effects)
            }
            Command::ExpireLease { term: proposed, task, attempt, at } => {
                check_term(*proposed, term)?;
                self.advance_now(*at);
                self.check_lease(*task, *attempt, None)?;
                self.revoke_lease(*task, effects);
                self.meta.counters.leases_lost += 1;
                self.lose_lease(*task, AttemptEnd::LeaseExpired, false, effects);
                Ok(Reply::Done)
            }
            Command::AdvanceClock { at } => {
                self.advance_now(*at);
                self.sweep(effects);
                Ok(Reply::Done)
            }
            Command::SetArchive(policy) => self.set_archive(*policy, effects),
            Command::Archived { term: proposed, position } => {
                self.archived(*proposed, term, *position, effects)?;
                self.forget_finished(effects);
                self.forget_departed(effects);
                if self.next_sweep_at() == Some(UnixMillis(0)) {
                    effects.events.push(Event::OutboxChanged);
                }
                Ok(Reply::Done)
            }
            Command::Rearchive { term: proposed } => {
                check_term(*proposed, term)?;
                self.rearchive(effects)
            }
            Command::RaiseRules { to } => self.raise_rules(*to, effects),
            Command::SetClockBack { term: proposed, to } => {
                check_term(*proposed, term)?;
                self.set_clock_back(*to, effects)
            }
            Command::ReplaceKey { replaced, circuit } => {
                self.replace_key(*replaced, circuit, effects)
            }
            Command::ResealInput { task, sealed_input } => {
                self.reseal_input(*task, sealed_input, effects)
            }
            Command::SetCircuitField(id, field) => {
                require(self.rules.has_fields_and_groups())?;
                self.set_circuit_field(id, field, effects)
            }
            Command::PutCircuit(put) => self.put_circuit(put, effects),
            Command::RollBack(rollback) => {
                self.advance_now(rollback.at);
                self.roll_back(rollback, effects)
            }
            Command::CheckedKey(checked) => self.take_checked_key(checked, effects),
            Command::DemoteKey { verifying_key } => self.demote_key(*verifying_key, effects),
            Command::RemoveCircuit(circuit) => self.remove_circuit(circuit, effects),
            Command::AddTenant { name, quota, at } => {
                self.advance_now(*at);
                self.add_tenant(name, quota, effects)
            }
            Command::SetQuota { tenant, quota } => self.set_quota(*tenant, quota, effects),
            Command::AddKey(key) => {
                self.advance_now(key.created_at);
                self.add_key(key, effects)
            }
            Command::AddCircuitKey(key, circuit) => {
                require(self.rules.has_fields_and_groups())?;
                self.advance_now(key.created_at);
                self.add_circuit_key(key, circuit, effects)
            }
            Command::EndKey { tenant, key, at } => self.end_key(*tenant, *key, *at, effects),
            Command::Webhook(command) => self.change_webhooks(command, effects),
            Command::Blob(command) => self.change_blobs(term, command, effects),
            Command::Audited { author, at, command } => {
                self.execute_audited(term, author.as_deref(), *at, command, effects)
            }
            Command::NoteMember { number, member } => {
                self.note_member(*number, member.as_deref(), effects)
            }
            Command::NoteKeyUses(uses) => {
                self.note_key_uses(uses, effects);
                Ok(Reply::Done)
            }
            Command::DeleteTenant { tenant, cancel_tasks, at } => {
                self.advance_now(*at);
                self.delete_tenant(*tenant, *cancel_tasks, effects)
            }
            Command::SignOut { key, ends_at } => self.sign_out(*key, *ends_at, effects),
        }
    }

    /// Changes a task's record and the index entries that depend on its state together. Every
    /// change of a single task must go through here.
    pub(super) fn change_task(
        &mut self,
        id: TaskId,
        effects: &mut Effects,
        change: impl FnOnce(&mut Task),
    ) {
        let Some(task) = self.tasks.get_mut(&id) else { return };
        let was_open = task.is_open();
        let before = (task.status(), task.latest_attempt);
        self.index.remove_state(task);
        change(task);
        self.index.insert_state(task, self.meta.now);
        if self.rules.orders_changes() && before != (task.status(), task.latest_attempt) {
            self.history.note(task, self.meta.applied);
        }
        effects.touched.insert(RecordKey::Task(id));
        let has_ended = was_open && !task.is_open();
        let is_leased = before.1 != task.latest_attempt;
        if has_ended {
            if self.versions.contains_key(&task.circuit) {
                let circuit = task.circuit.clone();
                let sequence = task.sequence;
                self.note_ended(&circuit, sequence, effects);
            }
            self.release_input(id, effects);
            self.count_ended(id, effects);
            self.forget_secret_outputs(id, effects);
            self.tell_archive(OutboxItem::Task(id), effects);
            self.tell_webhooks(id, effects);
        }
        if has_ended || is_leased {
            self.note_pace(id);
        }
        self.meter(id);
    }

    fn cancel(&mut self, tenant: TenantId, id: TaskId, effects: &mut Effects) -> Decision {
        let task = self
            .tasks
            .get(&id)
            .filter(|task| task.tenant == tenant)
            .ok_or(Rejection::UnknownTask(id))?;
        match task.status() {
            TaskStatus::Cancelled => return Ok(Reply::Done),
            status @ (TaskStatus::Completed | TaskStatus::Failed) => {
                return Err(Rejection::TaskFinished { task: id, status });
            }
            TaskStatus::Pending | TaskStatus::Assigned | TaskStatus::InProgress => {}
        }
        self.cancel_open(id, effects);
        Ok(Reply::Done)
    }

    pub(super) fn cancel_open(&mut self, id: TaskId, effects: &mut Effects) {
        self.revoke_lease(id, effects);
        self.meta.counters.tasks_cancelled += 1;
        let now = self.meta.now;
        self.change_task(id, effects, |task| {
            end_attempt(task, now, AttemptEnd::Superseded);
            task.state = TaskState::Cancelled { at: now };
        });
        effects.bodies.push(BodyOp::Drop(BodyKey::Input(id)));
        effects.events.push(Event::TaskCancelled(id));
    }

    fn grant_lease(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker_id: &WorkerId,
        incarnation: Incarnation,
        effects: &mut Effects,
    ) -> Decision {
        let now = self.meta.now;
        let task = self.tasks.get(&id).ok_or(Rejection::UnknownTask(id))?;
        if attempt.0 != task.latest_attempt.0.saturating_add(1) {
            return Err(Rejection::StaleAttempt { task: id, attempt });
        }
        match &task.state {
            TaskState::Pending { not_before } if *not_before > now => {
                return Err(Rejection::TaskBackingOff { task: id, not_before: *not_before });
            }
            TaskState::Pending { .. } if task.deadline.is_none_or(|deadline| deadline > now) => {}
            TaskState::Leased(_) if is_failpoint_enabled(Failpoint::DoubleLease) => {}
            _ => return Err(Rejection::TaskNotPending(id)),
        }
        if !self.circuits.contains_key(&task.circuit) {
            return Err(Rejection::CircuitUnknown);
        }
        self.check_running(task.tenant)?;
        self.check_worker_can_take(worker_id, incarnation, task)?;
        self.meta.counters.leases_granted += 1;
        self.change_task(id, effects, |task| {
            task.latest_attempt = attempt;
            task.steps = None;
            // Most tasks have one attempt. Without this, there would be room for four.
            task.attempts.reserve_exact(1);
            task.attempts.push(AttemptRecord {
                attempt,
                worker: worker_id.clone(),
                granted_at: now,
                started_at: None,
                end: None,
            });
            task.state = TaskState::Leased(Lease {
                attempt,
                worker: worker_id.clone(),
                incarnation,
                granted_at: now,
                started_at: None,
            });
        });
        effects.events.push(Event::LeaseGranted { task: id, attempt, worker: worker_id.clone() });
        Ok(Reply::Done)
    }

    /// Takes back a lease before its worker has started to prove. This uses up no attempt.
    fn recall_lease(&mut self, id: TaskId, attempt: Attempt, effects: &mut Effects) -> Decision {
        let lease = self.check_lease(id, attempt, None)?;
        if !self.rules.has_tenants() || lease.started_at.is_some() {
            return Err(Rejection::StaleAttempt { task: id, attempt });
        }
        self.take_back(id, effects);
        Ok(Reply::Done)
    }

    /// Ends the task's lease, and stops its worker. This counts against neither of them.
    pub(super) fn take_back(&mut self, id: TaskId, effects: &mut Effects) {
        let Some(Lease { attempt, worker, .. }) = self.task(id).and_then(Task::lease).cloned()
        else {
            return;
        };
        effects.events.push(Event::LeaseRecalled { task: id, attempt, worker });
        self.shares.note_recall(id, attempt);
        self.meta.counters.leases_returned += 1;
        self.put_back(id, AttemptEnd::Returned, effects);
    }

    fn check_worker_can_take(
        &self,
        id: &WorkerId,
        incarnation: Incarnation,
        task: &Task,
    ) -> Result<(), Rejection> {
        let leases = self.index.leases_of(id);
        let worker = self.workers.get(id).ok_or_else(|| Rejection::UnknownWorker(id.clone()))?;
        if worker.incarnation != incarnation {
            return Err(Rejection::StaleIncarnation(id.clone()));
        }
        if worker.state != WorkerState::Active {
            return Err(Rejection::WorkerUnavailable(id.clone()));
        }
        if !self.needs_of_task(task).suit(worker, &task.circuit) || self.is_too_old(worker, task) {
            return Err(Rejection::WorkerUnsuited(id.clone()));
        }
        if leases >= u64::from(worker.capacity) {
            return Err(Rejection::WorkerFull(id.clone()));
        }
        Ok(())
    }

    fn start_attempt(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: &WorkerId,
        effects: &mut Effects,
    ) -> Decision {
        let lease = self.check_lease(id, attempt, Some(worker))?;
        if lease.started_at.is_some() {
            return Ok(Reply::Done);
        }
        let now = self.meta.now;
        self.change_task(id, effects, |task| {
            if let TaskState::Leased(lease) = &mut task.state {
                lease.started_at = Some(now);
            }
            if let Some(record) = task.attempts.last_mut() {
                record.started_at = Some(now);
            }
        });
        effects.events.push(Event::AttemptStarted { task: id, attempt });
        Ok(Reply::Done)
    }

    pub(super) fn open_task(&self, id: TaskId) -> Result<&Task, Rejection> {
        let task = self.tasks.get(&id).ok_or(Rejection::UnknownTask(id))?;
        if !task.is_open() {
            return Err(Rejection::TaskFinished { task: id, status: task.status() });
        }
        Ok(task)
    }

    /// Returns the task's lease if `attempt` holds it. If `worker` is given, it must hold the lease
    /// too.
    fn check_lease(
        &self,
        id: TaskId,
        attempt: Attempt,
        worker: Option<&WorkerId>,
    ) -> Result<&Lease, Rejection> {
        let task = self.open_task(id)?;
        task.lease()
            .filter(|lease| {
                lease.attempt == attempt || is_failpoint_enabled(Failpoint::NoAttemptFence)
            })
            .filter(|lease| worker.is_none_or(|worker| lease.worker == *worker))
            .ok_or(Rejection::StaleAttempt { task: id, attempt })
    }

    fn complete(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: &WorkerId,
        result: &ProvenResult,
        effects: &mut Effects,
    ) -> Decision {
        let task = self.open_task(id)?;
        // An older attempt than the latest is accepted. The proof was verified, and the first
        // verified proof wins.
        let record = task
            .attempts
            .iter()
            .find(|record| record.attempt == attempt && record.worker == *worker)
            .ok_or(Rejection::StaleAttempt { task: id, attempt })?;
        // Unless the signals come with the proof, the task has fixed their number.
        let is_right = |key: &Circuit| {
            key.verifying_key == result.verifying_key
                && task.pinned_key.is_none_or(|pinned| pinned == result.verifying_key)
                && (key.public_inputs as usize == result.public_inputs.len()
                    || !task.circuit.conventions().proof_has_signals)
        };
        if !self.key_of(task).is_some_and(is_right) || !task.is_about(&result.public_inputs) {
            return Err(Rejection::ResultMismatch(id));
        }
        let timings = Timings {
            queued_ms: record.granted_at.0.saturating_sub(task.created_at.0),
            proving_ms: result.proving_ms,
            verifying_ms: result.verifying_ms,
        };
        if task.lease().is_some_and(|lease| lease.attempt != attempt) {
            self.revoke_lease(id, effects);
        }
        self.meta.counters.tasks_completed += 1;
        let now = self.meta.now;
        let is_unread = self.rules.keeps_unread_proofs();
        self.change_task(id, effects, |task| {
            task.is_unread = is_unread;
            task.steps = None;
            end_attempt(task, now, AttemptEnd::Superseded);
            if let Some(record) = task.attempts.iter_mut().find(|record| record.attempt == attempt)
            {
                record.end = Some((now, AttemptEnd::Completed));
            }
            // Before the proof, the outputs of a user's circuit may be unknown.
            task.public_inputs.clone_from(&result.public_inputs);
            task.state = TaskState::Completed {
                at: now,
                worker: worker.clone(),
                attempt,
                verifying_key: result.verifying_key,
                timings,
            };
        });
        effects.bodies.push(BodyOp::Drop(BodyKey::Input(id)));
        effects.bodies.push(BodyOp::Put(BodyKey::Proof(id), result.proof.clone()));
        effects.events.push(Event::TaskCompleted(id));
        Ok(Reply::Done)
    }

    fn fail_attempt(
        &mut self,
        id: TaskId,
        cause: &FailureCause,
        consequence: Consequence,
        effects: &mut Effects,
    ) {
        self.meta.counters.attempts_failed += 1;
        let end = AttemptEnd::Failed(cause.clone());
        match consequence {
            Consequence::Final => {
                let now = self.meta.now;
                self.change_task(id, effects, |task| {
                    task.attempts_used += 1;
                    end_attempt(task, now, end);
                });
                self.fail_task(id, FailureReason::Permanent(cause.clone()), effects);
            }
            Consequence::UsesUpAttempt => self.use_up_attempt(id, end, effects),
            Consequence::Free => self.try_again(id, end, 0, effects),
        }
    }

    /// How many attempts in a row, directly before the current one, ended without being counted as
    /// used.
    pub(super) fn put_back_in_a_row(&self, id: TaskId) -> usize {
        let attempts =
            self.tasks.get(&id).into_iter().flat_map(|task| task.attempts.iter().rev().skip(1));
        attempts.take_while(|record| is_put_back(record)).count()
    }

    /// Requeues a task without counting the attempt as used. The first time, the task is ready at
    /// once. A task that returns repeatedly must wait like one that fails. Otherwise it would cycle
    /// between scheduler and worker as fast as the log allows.
    pub(super) fn put_back(&mut self, id: TaskId, end: AttemptEnd, effects: &mut Effects) {
        let now = self.meta.now;
        let not_before = match u32::try_from(self.put_back_in_a_row(id)).unwrap_or(u32::MAX) {
            0 => now,
            before => now.plus(backoff_ms(&self.meta.policy, id, before)),
        };
        self.change_task(id, effects, |task| {
            end_attempt(task, now, end);
            trim_put_back(task);
            task.state = TaskState::Pending { not_before };
        });
        effects.events.push(Event::TaskRequeued { task: id, not_before });
    }

    /// Ends the current attempt and counts it as used. The task is requeued, or fails if it has no
    /// attempts left.
    pub(super) fn use_up_attempt(&mut self, id: TaskId, end: AttemptEnd, effects: &mut Effects) {
        self.try_again(id, end, 1, effects);
    }

    fn try_again(&mut self, id: TaskId, end: AttemptEnd, cost: u32, effects: &mut Effects) {
        let now = self.meta.now;
        let Some(task) = self.tasks.get(&id) else { return };
        let used = task.attempts_used + cost;
        let is_exhausted = used >= task.max_attempts;
        // A verdict waits for another worker, and not for a fault to pass.
        let not_before = if cost == 0 && self.rules.has_lone_verdicts() {
            now
        } else {
            now.plus(backoff_ms(&self.meta.policy, id, used.max(1)))
        };
        self.change_task(id, effects, |task| {
            task.attempts_used = used;
            end_attempt(task, now, end);
            task.state = TaskState::Pending { not_before };
        });
        if is_exhausted {
            self.fail_task(id, FailureReason::AttemptsExhausted, effects);
        } else {
            effects.events.push(Event::TaskRequeued { task: id, not_before });
        }
    }

    /// Fails an open task permanently. Its input is kept until retention deletes the task, so that
    /// it can be examined and tried again.
    pub(super) fn fail_task(&mut self, id: TaskId, reason: FailureReason, effects: &mut Effects) {
        self.meta.counters.tasks_failed += 1;
        let now = self.meta.now;
        let is_unread = self.rules.keeps_failures();
        self.change_task(id, effects, |task| {
            task.is_unread = is_unread;
            end_attempt(task, now, AttemptEnd::Superseded);
            task.state = TaskState::Failed { at: now, reason: reason.clone() };
        });
        effects.events.push(Event::TaskFailed { task: id, reason });
    }

    /// Emits [`Event::LeaseRevoked`] for the task's lease, if it has one. The caller ends the lease
    /// itself.
    pub(super) fn revoke_lease(&self, id: TaskId, effects: &mut Effects) {
        if let Some(lease) = self.task(id).and_then(Task::lease) {
            effects.events.push(Event::LeaseRevoked {
                task: id,
                attempt: lease.attempt,
                worker: lease.worker.clone(),
            });
        }
    }

    /// Moves the ledger's clock forward, and makes tasks ready whose back-off has ended. A leader
    /// whose clock is behind does not set the ledger's clock back.
    pub(super) fn advance_now(&mut self, at: UnixMillis) {
        if at <= self.meta.now {
            return;
        }
        self.note_gap(at);
        self.meta.now = at;
        while let Some(&(due, id)) = self.index.delayed.first().filter(|(due, _)| *due <= at) {
            self.index.delayed.remove(&(due, id));
            if let Some(task) = self.tasks.get(&id) {
                self.index.insert_ready(task);
                self.update_turn(task.tenant);
            }
        }
    }
}

/// Ends the record of the latest attempt, if that is still running.
fn end_attempt(task: &mut Task, now: UnixMillis, end: AttemptEnd) {
    if let Some(record) = task.attempts.last_mut().filter(|record| record.end.is_none()) {
        record.end = Some((now, end));
    }
}

impl Task {
    /// Whether all its attempts stay on record if its lease is returned. The proof of an attempt
    /// that is not on record is refused.
    #[must_use]
    pub fn keeps_attempts_if_returned(&self) -> bool {
        self.attempts.iter().filter(|record| is_put_back(record)).count() < RETURNED_ATTEMPTS_KEPT
    }
}

fn is_put_back(record: &AttemptRecord) -> bool {
    matches!(record.end, Some((_, AttemptEnd::Returned | AttemptEnd::WorkerRestarted)))
}

/// Deletes the oldest returned attempts above [`RETURNED_ATTEMPTS_KEPT`].
fn trim_put_back(task: &mut Task) {
    let returned = task.attempts.iter().filter(|record| is_put_back(record)).count();
    let mut excess = returned.saturating_sub(RETURNED_ATTEMPTS_KEPT);
    task.attempts.retain(|record| {
        let drop = excess > 0 && is_put_back(record);
        excess -= usize::from(drop);
        !drop
    });
}
