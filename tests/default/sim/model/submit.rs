//! The model of submissions: repetition and limits.

use super::{Decision, Model, ModelTask, State, Wait};
use zkpnet_ledger::*;

impl Model {
    pub(super) fn submit(&mut self, new: &NewTask) -> Decision {
        let is_flawed = new.public_inputs.is_empty()
            || new.public_inputs.len() > 16
            || new.sealed_input.is_empty()
            || new
                .options
                .max_attempts
                .is_some_and(|n| !(1..=Policy::MAX_ATTEMPTS_LIMIT).contains(&n))
            || new.options.deadline_ms == Some(0)
            || new.options.summary.as_ref().is_some_and(|text| text.len() > 200);
        if is_flawed {
            return Err(Rejection::Malformed("".into()));
        }
        if self.is_deleted(new.tenant) {
            return Err(Rejection::UnknownTenant);
        }
        self.pass(new.at);
        if let Some(known) = self.known(new.id) {
            return if known.tenant == new.tenant && is_same(known, new) {
                Ok(Reply::Submitted(vec![new.id]))
            } else {
                Err(Rejection::Malformed("".into()))
            };
        }
        let mine = |task: &&ModelTask| task.tenant == new.tenant && !task.is_forgotten;
        if let Some(key) = &new.idempotency_key {
            for task in self.tasks.iter().filter(mine) {
                if task.keys.contains(key) {
                    return if is_same(task, new) {
                        Ok(Reply::Submitted(vec![task.id]))
                    } else {
                        Err(Rejection::IdempotencyConflict)
                    };
                }
            }
        }
        self.take(new)
    }

    pub(super) fn reseal(&mut self, id: TaskId, sealed_input: &[u8]) -> Decision {
        if sealed_input.is_empty() {
            return Err(Rejection::Malformed("".into()));
        }
        sealed_input.clone_into(&mut self.open_mut(id)?.sealed);
        Ok(Reply::Done)
    }

    fn take(&mut self, new: &NewTask) -> Decision {
        self.check_capacity(new.tenant, new.sealed_input.len() as u64)?;
        self.counters.tasks_submitted += 1;
        self.tasks.push(ModelTask {
            id: new.id,
            tenant: new.tenant,
            circuit: new.circuit.clone(),
            sealed: new.sealed_input.clone(),
            state: State::Waiting(Wait::Until(self.now)),
            leases: Vec::new(),
            is_forgotten: false,
            is_received: false,
            request: new.clone(),
            keys: new.idempotency_key.iter().cloned().collect(),
            created: self.now,
            deadline: new.options.deadline_ms.map(|ms| self.now.plus(ms)),
            max_attempts: new.options.max_attempts.unwrap_or(self.policy.max_attempts_default),
            used: 0,
            latest: 0,
            final_record: None,
        });
        Ok(Reply::Submitted(vec![new.id]))
    }
}

/// Compares only what the task's list entry shows: a guess at the input must not change an answer.
fn is_same(task: &ModelTask, new: &NewTask) -> bool {
    let asked = |of: &NewTask| {
        (
            of.circuit.clone(),
            of.public_inputs.clone(),
            of.options.summary.clone(),
            of.options.priority,
        )
    };
    asked(&task.request) == asked(new)
        && task.deadline == new.options.deadline_ms.map(|ms| task.created.plus(ms))
        && new.options.max_attempts.unwrap_or(task.max_attempts) == task.max_attempts
}
