//! Early refusals of tasks that name a verifying key. The ledger has the last word.

use super::{TaskError, TasksHandle, rejection_error};
use zkpnet_ledger::{CircuitId, TaskOptions};

impl TasksHandle {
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
