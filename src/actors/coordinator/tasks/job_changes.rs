//! Cancels or deletes the tasks of a job, newest first. One request works for a limited time, and
//! says where the next one continues. Repeating a request is harmless.

use super::{
    ListPosition, ListTasks, REQUEST_LIMIT, TaskError, TasksHandle, propose_error, rejection_error,
};
use crate::coordinator::raft_node::Consistency;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_ledger::{Command, Policy, Reply, TaskFilter, TenantId};

/// A request begins no further step after this time.
const WORK_LIMIT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobChange {
    Cancel,
    Delete,
}

/// What one request has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JobProgress {
    pub affected: u64,
    /// Tasks that are too late to cancel, or too early to delete.
    pub skipped: u64,
    /// Where the next request begins. `None` if all is done.
    pub next: Option<ListPosition>,
}

impl TasksHandle {
    /// The filter must have a label.
    pub async fn change_job(
        &self,
        change: JobChange,
        tenant: TenantId,
        filter: &TaskFilter,
        from: Option<ListPosition>,
    ) -> Result<JobProgress, TaskError> {
        self.run(REQUEST_LIMIT, async {
            self.require_leader()?;
            self.catch_up().await?;
            let deadline = Instant::now() + WORK_LIMIT;
            let mut progress = JobProgress { next: from, ..JobProgress::default() };
            loop {
                let step = match change {
                    JobChange::Cancel => self.cancel_step(tenant, filter, &mut progress).await,
                    JobChange::Delete => self.delete_step(tenant, filter, &mut progress).await,
                };
                match step {
                    // The caller learns what was done. The next request reports a lasting error.
                    Err(_) if progress.affected > 0 => {
                        progress.next.get_or_insert_default();
                        return Ok(progress);
                    }
                    Err(error) => return Err(error),
                    Ok(()) if progress.next.is_none() || Instant::now() >= deadline => {
                        return Ok(progress);
                    }
                    Ok(()) => tokio::task::yield_now().await,
                }
            }
        })
        .await
    }

    async fn cancel_step(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        progress: &mut JobProgress,
    ) -> Result<(), TaskError> {
        let raft = &self.parts.raft;
        let before = progress.next.and_then(|position| position.sequence);
        let step = self.job_step(tenant, filter, before).await;
        let open = step.tasks.iter().filter(|task| task.status.is_open());
        let open: Vec<_> = open.map(|task| task.id).collect();
        let earlier = progress.affected;
        for tasks in open.chunks(Policy::SWEEP_MAX) {
            let command = Command::CancelTasks { tenant, tasks: tasks.to_vec(), at: raft.now() };
            progress.affected += self.affect(command).await?;
        }
        progress.skipped += step.tasks.len() as u64 - (progress.affected - earlier);
        progress.next =
            step.next_before.map(|before| ListPosition { epoch: None, sequence: Some(before) });
        Ok(())
    }

    /// A list also has the tasks that are only in the archive.
    async fn delete_step(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        progress: &mut JobProgress,
    ) -> Result<(), TaskError> {
        let (list, _) = self
            .page(ListTasks {
                tenant,
                filter: filter.clone(),
                before: progress.next,
                limit: Policy::SWEEP_MAX as u16,
                consistency: Consistency::Stale,
            })
            .await?;
        let ended = list.tasks.iter().filter(|task| !task.is_open());
        let tasks: Vec<_> = ended.map(|task| task.id).collect();
        let skipped = list.tasks.len() - tasks.len();
        if !tasks.is_empty() {
            let labels = filter.labels.clone();
            progress.affected +=
                self.affect(Command::DeleteTasks { tenant, labels, tasks }).await?;
        }
        progress.skipped += skipped as u64;
        progress.next = list.next_before;
        Ok(())
    }

    async fn affect(&self, command: Command) -> Result<u64, TaskError> {
        let decided = self.parts.raft.propose(command).await;
        match decided.map_err(|error| propose_error(error, None))?.reply.map_err(rejection_error)? {
            Reply::Affected(count) => Ok(count),
            _ => Err(TaskError::Internal("the ledger returned no number of tasks".into())),
        }
    }
}
