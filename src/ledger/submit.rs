//! Submission of tasks, in groups that each have one idempotency key at most. Some groups may
//! repeat earlier requests while the others are new.

use super::blob_records::BlobRecord;
use super::command::NewTask;
use super::digest::Digest;
use super::ids::{IdempotencyKey, TaskId, TenantId, Term};
use super::index::USUAL_SIGNALS_MAX;
use super::outcome::{BodyKey, BodyOp, Decision, Effects, Event, Rejection, Reply, require};
use super::record::{CheckInputs, Policy, RecordKey, UserCircuit};
use super::rules::RulesVersion;
use super::state::Ledger;
use super::task::{Checked, Task};
use std::collections::BTreeSet;
use zkpnet_failpoints::{Failpoint, is_another_term, is_failpoint_enabled};

/// In characters.
const SUMMARY_LENGTH_MAX: usize = 200;
/// A task's public inputs are in its record, which is kept in memory.
const PUBLIC_INPUTS_MAX: usize = 16;
/// The same for a user's circuit, unless the operator allows more.
pub const USERS_PUBLIC_INPUTS_MAX: usize = 2048;
/// The most that an operator can allow. The verifying key must fit into one entry of the log.
pub const PUBLIC_SIGNALS_CEILING: usize = 8192;

pub(super) const fn public_signals_max(rules: RulesVersion) -> usize {
    match rules {
        _ if rules.has_widest_tasks() => PUBLIC_SIGNALS_CEILING,
        _ if rules.has_wide_tasks() => USERS_PUBLIC_INPUTS_MAX,
        _ => USUAL_SIGNALS_MAX,
    }
}

impl Ledger {
    /// `inputs` names the staged blobs that the tasks take over.
    pub(super) fn submit(
        &mut self,
        term: Term,
        groups: &[Vec<NewTask>],
        inputs: &[(TaskId, Digest)],
        effects: &mut Effects,
    ) -> Decision {
        groups.iter().try_for_each(|group| check_group(group, self.rules))?;
        let first = check_groups(groups)?;
        self.require_tenant(first.tenant)?;
        self.advance_now(first.at);
        if is_failpoint_enabled(Failpoint::ForgottenKey) && is_another_term(term.0) {
            self.index.keys.clear();
        }
        let mut ids = Vec::new();
        let mut new_groups = Vec::new();
        for group in groups {
            match self.earlier(group)? {
                // The leader took the key for a new one. It must compare the inputs before the
                // other groups are accepted, and checks again after this rejection.
                Some(earlier) if groups.len() > 1 && is_taken_meanwhile(group, &earlier) => {
                    return Err(Rejection::CircuitUnknown);
                }
                Some(earlier) => ids.extend(earlier),
                None => {
                    ids.extend(group.iter().map(|new| new.id));
                    new_groups.push(group);
                }
            }
        }
        let new: Vec<&NewTask> = new_groups.iter().copied().flatten().collect();
        let is_repeated = |id: TaskId| {
            new.iter().all(|new| new.id != id) && groups.iter().flatten().any(|any| any.id == id)
        };
        let of_new = inputs.iter().filter(|(id, _)| !is_repeated(*id));
        let taken = self.staged_inputs(first.tenant, &new, of_new)?;
        // The owner's choice may have changed since the leader checked the inputs.
        let is_unchecked = |new: &&NewTask| {
            new.checked == Some(Checked::Form)
                && self.check_inputs(&new.circuit) == Some(CheckInputs::Coordinator)
        };
        if new.iter().any(is_unchecked) {
            return Err(Rejection::CircuitUnknown);
        }
        self.check_new(&new)?;
        new_groups.iter().for_each(|group| self.take_group(group, effects));
        self.end_staging(first.tenant, inputs, effects);
        taken.into_iter().for_each(|input| self.put_blob(BlobRecord::Input(input), effects));
        Ok(Reply::Submitted(ids))
    }

    /// The tasks that an earlier command has created for this group.
    pub(super) fn earlier(&self, group: &[NewTask]) -> Result<Option<Vec<TaskId>>, Rejection> {
        if !group.iter().any(|new| self.tasks.contains_key(&new.id)) {
            return self.repetition(group).transpose();
        }
        // The same command was proposed twice, because the first reply was lost.
        if group.iter().all(|new| self.task(new.id).is_some_and(|task| self.is_same(task, new))) {
            Ok(Some(group.iter().map(|new| new.id).collect()))
        } else {
            Err(Rejection::Malformed("a task id is taken".into()))
        }
    }

    /// The answer to a group whose idempotency key is in use: its tasks, or a conflict. Only what
    /// is public is compared, so the inputs need not be sealed or stored for this.
    #[must_use]
    pub fn repetition(&self, group: &[NewTask]) -> Option<Result<Vec<TaskId>, Rejection>> {
        let first = group.first()?;
        let earlier = self.tasks_of_key(first.tenant, first.idempotency_key.as_ref()?)?;
        // A task that retention has deleted cannot be compared.
        let is_same = |(id, new): (&TaskId, &NewTask)| {
            self.task(*id).is_none_or(|task| self.is_same(task, new))
        };
        let is_repeated = earlier.len() == group.len() && earlier.iter().zip(group).all(is_same);
        Some(if is_repeated { Ok(earlier) } else { Err(Rejection::IdempotencyConflict) })
    }

    /// The tasks of the request that has used an idempotency key, in its order.
    #[must_use]
    pub fn tasks_of_key(&self, tenant: TenantId, key: &IdempotencyKey) -> Option<Vec<TaskId>> {
        let first = self.task(*self.index.keys.get(&(tenant, key.hashed()))?)?;
        Some(if first.batch.is_empty() { vec![first.id] } else { first.batch.to_vec() })
    }

    /// Whether `new` matches everything that the list of tasks shows about `task`. `replays.rs`
    /// decides on the inputs.
    pub(super) fn is_same(&self, task: &Task, new: &NewTask) -> bool {
        let includes = |all, some| new.circuit.conventions().signals_match(all, some);
        // The leader may have computed the outputs for only one of the two requests.
        let knows_more = || {
            self.rules.has_fields_and_groups() && includes(&new.public_inputs, &task.public_inputs)
        };
        let options = &new.options;
        task.tenant == new.tenant
            && task.circuit == new.circuit
            && (includes(&task.public_inputs, &new.public_inputs) || knows_more())
            && task.summary == options.summary
            && task.priority == options.priority
            && task.labels == options.labels
            && task.pinned_key == options.pinned_key
            && task.deadline == options.deadline_ms.map(|after| task.created_at.plus(after))
            && options.max_attempts.is_none_or(|max_attempts| max_attempts == task.max_attempts)
    }

    pub(super) fn check_new(&self, all: &[&NewTask]) -> Result<(), Rejection> {
        all.iter().try_for_each(|new| self.check_circuit(new))?;
        self.check_signals(all.iter().copied())?;
        self.check_capacity_for(all)
    }

    fn check_circuit(&self, new: &NewTask) -> Result<(), Rejection> {
        // Since the coordinator checked the inputs, the circuit may have been removed, and another
        // one added with the same name.
        let is_same = |circuit: &UserCircuit| {
            new.files == Some(circuit.fingerprint())
                && (!new.needs_program || circuit.generator.is_none())
        };
        let is_changed = new.circuit.conventions().has_files
            && !self.user_circuit(&new.circuit).is_some_and(is_same);
        // The operators' circuits include the built-in ones, which every tenant can use.
        let is_visible = [TenantId::DEFAULT, new.tenant].contains(&new.circuit.tenant());
        if is_changed || !is_visible {
            return Err(Rejection::CircuitUnknown);
        }
        self.check_pin(&new.circuit, new.options.pinned_key)?;
        self.check_not_lost(&new.circuit)
    }

    pub(super) fn take_group(&mut self, group: &[NewTask], effects: &mut Effects) {
        for new in group {
            let names_batch = group.len() > 1 && new.idempotency_key.is_some();
            let batch = group.iter().filter(|_| names_batch).map(|new| new.id).collect();
            self.take(new, batch, effects);
        }
    }

    fn take(&mut self, new: &NewTask, batch: Box<[TaskId]>, effects: &mut Effects) {
        let now = self.meta.now;
        self.meta.sequence += 1;
        self.meta.counters.tasks_submitted += 1;
        let options = new.options.clone();
        let with_program = self.user_circuit(&new.circuit).filter(|_| new.needs_program);
        let mut task = Box::new(Task {
            sequence: self.meta.sequence,
            public_inputs: new.public_inputs.clone(),
            program: with_program.map(|circuit| circuit.constraints.digest),
            pinned_key: options.pinned_key,
            checked: new.checked,
            keeps_inputs: options.keeps_inputs,
            secret_outputs: new.secret_outputs,
            idempotency_keys: new.idempotency_key.iter().cloned().collect(),
            input_tag: new.input_tag.clone(),
            batch,
            labels: options.labels,
            submitted_by: options.submitted_by,
            summary: options.summary,
            priority: options.priority,
            deadline: options.deadline_ms.map(|after| now.plus(after)),
            max_attempts: options.max_attempts.unwrap_or(self.meta.policy.max_attempts_default),
            input_bytes: u32::try_from(new.sealed_input.len()).unwrap_or(u32::MAX),
            ..Task::new(new.id, new.tenant, new.circuit.clone(), now)
        });
        self.index.insert(&task, now);
        if self.rules.orders_changes() {
            self.history.note(&mut task, self.meta.applied);
        }
        effects.touched.insert(RecordKey::Task(new.id));
        effects.bodies.push(BodyOp::Put(BodyKey::Input(new.id), new.sealed_input.clone()));
        effects.events.push(Event::TaskSubmitted { task: new.id, circuit: new.circuit.clone() });
        self.tasks.insert(new.id, task);
        self.update_turn(new.tenant);
    }

    pub(super) fn reseal_input(
        &mut self,
        id: TaskId,
        sealed: &[u8],
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.replaces_keys())?;
        if sealed.is_empty() {
            return Err(Rejection::Malformed("the input is empty".into()));
        }
        self.open_task(id)?;
        let input_bytes = u32::try_from(sealed.len()).unwrap_or(u32::MAX);
        self.change_task(id, effects, |task| task.input_bytes = input_bytes);
        effects.bodies.push(BodyOp::Put(BodyKey::Input(id), sealed.to_vec()));
        Ok(Reply::Done)
    }
}

fn is_taken_meanwhile(group: &[NewTask], earlier: &[TaskId]) -> bool {
    group.first().is_some_and(|new| new.input_tag.is_some() && !earlier.contains(&new.id))
}

/// Returns the first task. The APIs check all this too, and name the wrong field. These checks stop
/// a faulty proposer from exceeding a limit.
fn check_groups(groups: &[Vec<NewTask>]) -> Result<&NewTask, Rejection> {
    let all = || groups.iter().flatten();
    let mut ids = BTreeSet::new();
    let mut keys = BTreeSet::new();
    let is_valid = |first: &&NewTask| {
        all().count() <= Policy::BATCH_MAX
            && all().all(|new| new.tenant == first.tenant && ids.insert(new.id))
            && all().filter_map(|new| new.idempotency_key.as_ref()).all(|key| keys.insert(key))
    };
    let problem = "a batch has 1 to 100 tasks of one tenant, with different ids and keys";
    all().next().filter(is_valid).ok_or_else(|| Rejection::Malformed(problem.into()))
}

pub(super) fn check_group(group: &[NewTask], rules: RulesVersion) -> Result<(), Rejection> {
    group.iter().try_for_each(|new| check_form(new, rules))?;
    let ids: BTreeSet<TaskId> = group.iter().map(|new| new.id).collect();
    let problem = if !(1..=Policy::BATCH_MAX).contains(&group.len()) {
        "a batch has 1 to 100 tasks"
    } else if ids.len() < group.len() {
        "two tasks have the same id"
    } else if group.windows(2).any(|pair| pair[0].tenant != pair[1].tenant) {
        "the tasks belong to several tenants"
    } else if group.iter().skip(1).any(|new| new.idempotency_key.is_some()) {
        "only the first task of a batch may have an idempotency key"
    } else if !group.iter().all(|new| new.options.labels.are_valid()) {
        "a label is not allowed"
    } else {
        return Ok(());
    };
    Err(Rejection::Malformed(problem.into()))
}

fn check_form(new: &NewTask, rules: RulesVersion) -> Result<(), Rejection> {
    let options = &new.options;
    let most = public_signals_max(rules);
    let public_inputs =
        if new.circuit.conventions().proof_has_signals { 0..=most } else { 1..=PUBLIC_INPUTS_MAX };
    let problem = if !public_inputs.contains(&new.public_inputs.len()) {
        "a task has 1 to 16 public inputs"
    } else if new.sealed_input.is_empty() || u32::try_from(new.sealed_input.len()).is_err() {
        "a task's input is empty or too large"
    } else if options.max_attempts.is_some_and(|n| n == 0 || n > Policy::MAX_ATTEMPTS_LIMIT) {
        "max_attempts is out of range"
    } else if options.deadline_ms == Some(0) {
        "the deadline is zero"
    } else if options.summary.as_ref().is_some_and(|text| text.chars().count() > SUMMARY_LENGTH_MAX)
    {
        "the summary is too long"
    } else {
        return Ok(());
    };
    Err(Rejection::Malformed(problem.into()))
}
