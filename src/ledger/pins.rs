//! Tasks that name the verifying key which their caller expects. Such a task is accepted only while
//! its circuit has that key, and is never completed under another.

use super::digest::Digest;
use super::ids::{CircuitId, TaskId};
use super::outcome::{Effects, Rejection};
use super::record::Policy;
use super::state::Ledger;
use super::task::{FailureCause, FailureKind, FailureReason};
use std::collections::BTreeSet;

impl Ledger {
    /// Rejects a new task that names another key than its circuit's. A key that is yet to be made
    /// is random, so no caller can know it.
    ///
    /// # Errors
    /// Names the circuit's key.
    pub fn check_pin(&self, circuit: &CircuitId, pin: Option<Digest>) -> Result<(), Rejection> {
        let Some(pin) = pin else { return Ok(()) };
        let circuit = circuit.clone();
        match self.circuits.get(&circuit).map(|key| key.verifying_key) {
            Some(present) if present == pin => Ok(()),
            Some(present) => Err(Rejection::OtherKey { circuit, present }),
            None => Err(Rejection::NoKeyToPin(circuit)),
        }
    }

    /// Fails open tasks whose key was withdrawn. Sweeps go on if there are very many.
    pub(super) fn fail_withdrawn(&mut self, effects: &mut Effects) {
        for _ in 0..Policy::SWEEP_MAX {
            let Some((id, pin)) = self.task_without_its_key() else { return };
            let message = format!(
                "the task names the verifying key {pin}, which `replace-key` has withdrawn"
            );
            let cause = FailureCause::new(FailureKind::KeyWithdrawn, &message);
            self.revoke_lease(id, effects);
            self.fail_task(id, FailureReason::Permanent(cause), effects);
        }
    }

    /// An open task that would be proved with another key than the one that it names, and that one.
    pub(super) fn task_without_its_key(&self) -> Option<(TaskId, Digest)> {
        let mut groups = self.index.pinned.iter();
        groups.find_map(|((_, pin), tasks)| Some((self.first_without(*pin, tasks)?, *pin)))
    }

    /// All tasks of a version have the same key, so this looks at one of each version.
    fn first_without(&self, pin: Digest, tasks: &BTreeSet<(u64, TaskId)>) -> Option<TaskId> {
        let mut next = tasks.first();
        loop {
            let task = self.task(next?.1)?;
            if self.key_of(task).is_none_or(|key| key.verifying_key != pin) {
                return Some(task.id);
            }
            let later = self.version_end(task)?.checked_add(1)?;
            next = tasks.range((later, TaskId(uuid::Uuid::nil()))..).next();
        }
    }
}
