//! Deletes a finished task on request, with its proof, its kept inputs and its row in the archive.

use super::{REQUEST_LIMIT, TaskError, TasksHandle, propose_error, rejection_error};
use crate::coordinator::raft_node::Consistency;
use zkpnet_ledger::{Command, LogIndex, TaskId, TenantId};

impl TasksHandle {
    /// Returns the log entry that decided it.
    pub async fn delete(&self, tenant: TenantId, task: TaskId) -> Result<LogIndex, TaskError> {
        self.run(REQUEST_LIMIT, async {
            self.require_leader()?;
            if self.view(tenant, task, Consistency::Linearizable).await?.task.is_open() {
                return Err(TaskError::NotFinished(task));
            }
            let decided = self.parts.raft.propose(Command::DeleteTask { tenant, task }).await;
            let decided = decided.map_err(|error| propose_error(error, None))?;
            decided.reply.map(|_| decided.index).map_err(rejection_error)
        })
        .await
    }
}
