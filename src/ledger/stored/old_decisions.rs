//! Decides on old commands exactly as the releases did. `tests/fixtures/rules-N.txt` pin that.

use super::old_commands::{Extended, OldCommand, OldNewTask, OldTaskField, inverted};
use crate::blob_records::BlobRecord;
use crate::command::{NewTask, PutCircuit, TaskOptions};
use crate::digest::Digest;
use crate::first_rules::Request;
use crate::ids::{TaskId, Term, UnixMillis};
use crate::labels::Labels;
use crate::outcome::{Decision, Effects, Event, Rejection, Reply, require};
use crate::record::{Circuit, CircuitField, Policy, RecordKey, UserCircuit, Worker};
use crate::state::Ledger;
use crate::submit::check_group;
use crate::task::{Task, TaskState};

/// How many idempotency keys may refer to one task. A request with a further key gets its own task.
const KEYS_PER_TASK_MAX: usize = 8;

/// A worker with this capability proves circuits without `.r1cs` or `.sym`, with generators of
/// every circom 2, with test keys, and from streamed witnesses.
const AS_SHIPPED: &str = "circom-2";
/// A worker with this one also takes witness graphs, inputs for a program without a `.sym`, and
/// circuits beyond the default limits.
const EXTENDED: &str = "circom-3";
/// Until the rules are raised, a worker gets all circuits only if it names these. Every worker
/// since the last release does.
pub const CAPABILITIES_FOR_OLD_RULES: [&str; 2] = [AS_SHIPPED, EXTENDED];

impl Ledger {
    pub(super) fn execute_old(
        &mut self,
        term: Term,
        command: &OldCommand,
        effects: &mut Effects,
    ) -> Decision {
        match command {
            OldCommand::SubmitTask(old) => {
                self.require_tenant(old.tenant)?;
                self.advance_now(old.at);
                self.submit_alone(old, effects)
            }
            OldCommand::SubmitTasks(all) => {
                all.first().map_or(Ok(()), |(first, _)| self.require_tenant(first.tenant))?;
                self.advance_now(all.first().map_or(UnixMillis(0), |(first, _)| first.at));
                self.submit_together(all, effects)
            }
            OldCommand::SubmitWithInputs { all, inputs } => self.submit_with(all, inputs, effects),
            OldCommand::SubmitGroups { groups, fields, inputs } => {
                require(self.rules.has_fields_and_groups())?;
                let groups = groups.iter().map(|group| self.new_tasks(group, fields));
                self.submit(term, &groups.collect::<Vec<_>>(), inputs, effects)
            }
            OldCommand::AddCircuit { circuit, key } => {
                self.require_tenant(circuit.id.tenant())?;
                self.add_circuit(circuit, key.as_deref(), effects)?;
                self.take_over_blobs(&circuit.id, effects);
                Ok(Reply::Done)
            }
            OldCommand::Extend(change) => self.extend(term, change, effects),
        }
    }

    fn new_tasks(
        &self,
        all: &[(OldNewTask, Labels)],
        fields: &[(TaskId, OldTaskField)],
    ) -> Vec<NewTask> {
        let convert = |(old, labels): &(OldNewTask, Labels)| {
            let mut new = self.new_task(old);
            new.options.labels.clone_from(labels);
            for (_, field) in fields.iter().filter(|(task, _)| *task == old.id) {
                field.set(&mut new.checked, &mut new.options.keeps_inputs);
            }
            new
        };
        all.iter().map(convert).collect()
    }

    fn new_task(&self, old: &OldNewTask) -> NewTask {
        let circuit = self.user_circuit(&old.circuit);
        let needs_program = circuit.is_some_and(|circuit| {
            let is_known = match circuit.symbols {
                Some(_) => self.rules.has_witness_programs(),
                None => self.rules.has_programs_without_names(),
            };
            is_known
                && circuit.generator.is_none()
                && old.fingerprint == inverted(circuit.fingerprint())
        });
        let is_same = |circuit: &&UserCircuit| {
            needs_program
                || circuit.constraints.digest == old.fingerprint
                || self.rules.has_circuit_versions() && circuit.fingerprint() == old.fingerprint
        };
        let OldNewTask { priority, deadline_ms, max_attempts, .. } = *old;
        let summary = old.summary.clone();
        NewTask {
            public_inputs: old.public_inputs.clone(),
            sealed_input: old.sealed_input.clone(),
            files: circuit.filter(is_same).map(UserCircuit::fingerprint),
            needs_program,
            idempotency_key: old.idempotency_key.clone(),
            options: TaskOptions {
                priority,
                deadline_ms,
                max_attempts,
                summary,
                ..TaskOptions::default()
            },
            ..NewTask::new(old.id, old.tenant, old.circuit.clone(), old.at)
        }
    }

    fn submit_alone(&mut self, old: &OldNewTask, effects: &mut Effects) -> Decision {
        let new = self.new_task(old);
        let has_cache = !self.rules.has_no_request_cache();
        let group = std::slice::from_ref(&new);
        check_group(group, self.rules)?;
        let is_same = |task: &Task| match has_cache {
            true => {
                task.tenant == old.tenant
                    && self.first_rules.request(task.id).hash == old.fingerprint
            }
            false => self.is_same(task, &new) && task.batch.is_empty(),
        };
        if let Some(known) = self.task(new.id) {
            // The same command was proposed twice, because the first reply was lost.
            let key = new.idempotency_key.as_ref();
            return match is_same(known)
                && key.is_none_or(|key| known.idempotency_keys.contains(key))
            {
                true => Ok(Reply::Submitted(vec![known.id])),
                false => Err(Rejection::Malformed("the task id is taken".into())),
            };
        }
        if let Some(earlier) = self.task_of_key(old) {
            let replayed = is_same(earlier).then(|| Reply::Submitted(vec![earlier.id]));
            return replayed.ok_or(Rejection::IdempotencyConflict);
        }
        if has_cache
            && !old.bypasses_cache
            && let Some(task) = self.cached(old)
            && self.bind_key(task, old, effects)
        {
            self.meta.counters.tasks_cached += 1;
            return Ok(Reply::Submitted(vec![task]));
        }
        self.check_new(&[&new])?;
        self.take_group(group, effects);
        if let Some(task) = self.tasks.get(&new.id).filter(|_| has_cache) {
            let request = Request { hash: old.fingerprint, is_first_key_cached: false };
            self.first_rules.set_request(task.id, request);
            self.first_rules.add_to_cache(task);
        }
        Ok(Reply::Submitted(vec![new.id]))
    }

    fn task_of_key(&self, old: &OldNewTask) -> Option<&Task> {
        self.task(*self.tasks_of_key(old.tenant, old.idempotency_key.as_ref()?)?.first()?)
    }

    /// The latest equal task, if it is open or was completed recently.
    fn cached(&self, old: &OldNewTask) -> Option<TaskId> {
        let task = self.task(self.first_rules.cached(old.tenant, old.fingerprint)?)?;
        let is_good = match task.state {
            // An overdue task fails with the next sweep. A new request must not fail with it.
            TaskState::Pending { .. } | TaskState::Leased(_) => {
                task.deadline.is_none_or(|deadline| deadline > self.meta.now)
            }
            TaskState::Completed { at, .. } => {
                at.plus(self.meta.policy.retention_min_ms) > self.meta.now
            }
            TaskState::Failed { .. } | TaskState::Cancelled { .. } => false,
        };
        is_good.then_some(task.id)
    }

    /// Makes the request's idempotency key refer to a cached task, unless a gateway has made the
    /// key up. Returns false if the task has no room for another key.
    fn bind_key(&mut self, id: TaskId, old: &OldNewTask, effects: &mut Effects) -> bool {
        let key = old.idempotency_key.as_ref().filter(|key| !key.is_for_repetition());
        let Some(key) = key else { return true };
        match self.task(id).map(|task| task.idempotency_keys.len()) {
            None | Some(KEYS_PER_TASK_MAX..) => return false,
            Some(0) => {
                let request = Request { is_first_key_cached: true, ..self.first_rules.request(id) };
                self.first_rules.set_request(id, request);
            }
            Some(_) => {}
        }
        self.change_task(id, effects, |task| task.idempotency_keys.push(key.clone()));
        self.index.keys.insert((old.tenant, key.hashed()), id);
        true
    }

    fn submit_together(&mut self, all: &[(OldNewTask, Labels)], effects: &mut Effects) -> Decision {
        require(self.rules.has_labels_and_batches())?;
        let group = self.new_tasks(all, &[]);
        check_group(&group, self.rules)?;
        if let Some(tasks) = self.earlier(&group)? {
            return Ok(Reply::Submitted(tasks));
        }
        self.check_new(&Vec::from_iter(&group))?;
        self.take_group(&group, effects);
        Ok(Reply::Submitted(group.iter().map(|new| new.id).collect()))
    }

    fn submit_with(
        &mut self,
        all: &[(OldNewTask, Labels)],
        inputs: &[(TaskId, Digest)],
        effects: &mut Effects,
    ) -> Decision {
        let (first, labels) = all.first().ok_or(Rejection::Malformed("there is no task".into()))?;
        self.require_tenant(first.tenant)?;
        require(self.rules.records_blobs())?;
        self.advance_now(first.at);
        let is_new = self.task(first.id).or_else(|| self.task_of_key(first)).is_none();
        let group = self.new_tasks(all, &[]);
        let of_new = inputs.iter().filter(|_| is_new);
        let taken = self.staged_inputs(first.tenant, &Vec::from_iter(&group), of_new)?;
        let reply = match all.len() == 1 && labels.is_empty() {
            true => self.submit_alone(first, effects)?,
            false => self.submit_together(all, effects)?,
        };
        self.end_staging(first.tenant, inputs, effects);
        taken.into_iter().for_each(|input| self.put_blob(BlobRecord::Input(input), effects));
        Ok(reply)
    }

    /// Adds a user's circuit, with its key if it has one.
    fn add_circuit(
        &mut self,
        new: &UserCircuit,
        key: Option<&Circuit>,
        effects: &mut Effects,
    ) -> Decision {
        let is_key_right = key
            .is_none_or(|key| key.id == new.id && key.constraint_digest == new.constraints.digest);
        if !self.rules.has_user_circuits()
            || !new.id.conventions().has_files
            || !is_key_right
            || new.details.len() > UserCircuit::DETAILS_BYTES_MAX
        {
            return Err(Rejection::Malformed("this is no circuit of a user".into()));
        }
        if self.rules.has_circuit_versions() {
            // A leader proposed this just before the rules were raised.
            let put = PutCircuit {
                circuit: new.clone(),
                key: key.cloned(),
                public_signals: key.map_or(0, |key| key.public_inputs),
                needs_newer_worker: false,
                replace: false,
            };
            return self.put_circuit(&put, effects);
        }
        match self.user_circuits.get(&new.id) {
            Some(known) if known != new => return Err(Rejection::CircuitConflict),
            Some(_) => {}
            None => {
                self.check_count(self.user_circuits.keys(), &new.id, Policy::USER_CIRCUITS_MAX)?;
                self.check_stored_bytes(new.id.tenant(), new.files().map(|file| file.bytes).sum())?;
            }
        }
        if let Some(key) = key {
            self.register_circuit(key, effects)?;
        }
        if self.user_circuits.insert(new.id.clone(), new.clone()).is_none() {
            effects.touched.insert(RecordKey::UserCircuit(new.id.clone()));
            effects.events.push(Event::CircuitAdded(new.id.clone()));
        }
        Ok(Reply::Done)
    }

    fn extend(&mut self, term: Term, change: &Extended, effects: &mut Effects) -> Decision {
        require(self.rules.has_fields_and_groups())?;
        let id = match change {
            Extended::Current(command) => command.changed_circuit(),
            Extended::AddCircuit(circuit, _) => Some(&circuit.id),
        };
        let id = id.filter(|id| id.conventions().has_files).ok_or(Rejection::CircuitUnknown)?;
        let reply = match change.clone() {
            Extended::Current(command) => self.execute(term, &command, effects)?,
            Extended::AddCircuit(circuit, key) => {
                self.execute_old(term, &OldCommand::AddCircuit { circuit, key }, effects)?
            }
        };
        // Only a removed circuit takes no field.
        let _ = self.set_circuit_field(id, &CircuitField::Extended, effects);
        Ok(reply)
    }

    /// Whether old rules keep a task from a worker that could not read its files.
    pub(crate) fn is_too_old(&self, worker: &Worker, task: &Task) -> bool {
        if self.rules.has_no_old_workers() {
            return false;
        }
        let id = &task.circuit;
        let lacks = |name| worker.circuits.iter().all(|own| own.as_str() != name);
        let is_as_shipped = self.blobs.has_streamed_input(id)
            || self.versions_in_use(id).any(|version| version.needs_newer_worker);
        let lacks_names = || self.circuit_of(task).is_some_and(|circuit| circuit.symbols.is_none());
        let is_extended = self.has_circuit_field(id, &CircuitField::Extended)
            || self.witness_program(task).is_some() && lacks_names();
        is_as_shipped && lacks(AS_SHIPPED) || is_extended && lacks(EXTENDED)
    }
}
