//! Early refusals of tasks that name a verifying key. The ledger has the last word.

use super::{TaskError, TasksHandle, rejection_error};
use zkpnet_ledger::{CircuitId, NewTask, TaskOptions};

impl TasksHandle {
    /// The command of earlier rules has no place for the key, so the ledger would not see it.
    pub(super) async fn require_pins_known(&self, all: &[NewTask]) -> Result<(), TaskError> {
        let has_pin = all.iter().any(|new| new.options.pinned_key.is_some());
        if has_pin && !self.parts.raft.is_upgraded().await {
            self.require_leader()?;
            let reason = "not all coordinators run a version that takes `verifying_key`";
            return Err(TaskError::Unavailable(reason.to_owned()));
        }
        Ok(())
    }

    /// Inputs for another version of the circuit would otherwise be blamed, or be stored in vain.
    pub(crate) fn check_pin(
        &self,
        circuit: &CircuitId,
        options: &TaskOptions,
    ) -> Result<(), TaskError> {
        let Some(pin) = options.pinned_key else { return Ok(()) };
        // A follower may not have the circuit's latest key.
        self.require_leader()?;
        let checked = self.parts.raft.with_ledger(|ledger| ledger.check_pin(circuit, Some(pin)));
        checked.map_err(rejection_error)
    }
}
