//! The results of many tasks in one request.

use super::{AwaitTask, REQUEST_LIMIT, TaskError, TaskView, TasksHandle};
use crate::coordinator::raft_node::Consistency;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_ledger::{TaskId, TenantId};

/// Asks for several tasks. The answer comes when all of them have ended, or after `limit`.
#[derive(Clone, Debug)]
pub struct GetResults {
    pub tenant: TenantId,
    pub tasks: Vec<TaskId>,
    pub limit: Duration,
}

impl TasksHandle {
    /// The tenant's tasks with these ids. Unknown ones are missing.
    pub async fn results(&self, request: GetResults) -> Result<Vec<TaskView>, TaskError> {
        let limit = request.limit.saturating_add(REQUEST_LIMIT);
        self.run(limit, async {
            let GetResults { tenant, tasks, limit } = request;
            let deadline = Instant::now() + limit;
            let mut views = Vec::new();
            let mut consistency = Consistency::Linearizable;
            // The tasks are read one after the other. Those that have ended meanwhile need no wait.
            for task in tasks {
                let limit = deadline.saturating_duration_since(Instant::now());
                let view = if limit.is_zero() {
                    self.view(tenant, task, consistency).await
                } else {
                    self.ended(AwaitTask { tenant, task, limit }, consistency).await
                };
                match view {
                    Ok(view) => {
                        consistency = Consistency::AtLeast(view.as_of.index);
                        views.push(view);
                    }
                    Err(TaskError::UnknownTask(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(views)
        })
        .await
    }
}
