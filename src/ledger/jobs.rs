//! A job is the tasks that share a label. The leader finds them in steps, and each log entry
//! cancels or deletes a bounded number of them.

use super::filter::TaskFilter;
use super::ids::{TaskId, TenantId};
use super::labels::Labels;
use super::outcome::{Decision, Effects, LimitedResource, Rejection, Reply, require};
use super::record::{OutboxItem, Policy};
use super::state::Ledger;
use super::task::{Task, TaskStatus};
use uuid::Uuid;

/// How many tasks one step examines. Applying waits meanwhile.
const STEP_TASKS: usize = 8 * Policy::SWEEP_MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobTask {
    pub id: TaskId,
    pub status: TaskStatus,
}

/// Some tasks of a job, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobStep {
    pub tasks: Vec<JobTask>,
    /// Where the next step begins. `None` after the last one.
    pub next_before: Option<u64>,
}

impl Ledger {
    /// Like [`Self::list`], but it copies no task, and ignores the filter's times.
    #[must_use]
    pub fn job_step(&self, tenant: TenantId, filter: &TaskFilter, before: Option<u64>) -> JobStep {
        let mut candidates = self.candidates_for(tenant, filter, 0..before.unwrap_or(u64::MAX));
        let examined = candidates.by_ref().take(STEP_TASKS).filter_map(|(_, id)| self.task(id));
        let found = examined.filter(|task| filter.admits_task(task));
        let tasks = found.map(|task| JobTask { id: task.id, status: task.status() }).collect();
        JobStep { tasks, next_before: candidates.next().map(|(sequence, _)| sequence + 1) }
    }

    /// The tenant's tasks that were deleted, although the archive may still have them.
    pub fn being_deleted(&self, tenant: TenantId) -> impl Iterator<Item = TaskId> {
        let item = |id| OutboxItem::DeletedTask(tenant, TaskId(id));
        let items = self.outbox.positions.range(item(Uuid::nil())..=item(Uuid::max()));
        items.filter_map(|(item, _)| match item {
            OutboxItem::DeletedTask(_, id) => Some(*id),
            _ => None,
        })
    }

    pub(super) fn cancel_tasks(
        &mut self,
        tenant: TenantId,
        tasks: &[TaskId],
        effects: &mut Effects,
    ) -> Decision {
        self.check_job_command(tasks)?;
        let mut cancelled = 0;
        for &id in tasks {
            if self.task_of(tenant, id).is_some_and(Task::is_open) {
                self.cancel_open(id, effects);
                cancelled += 1;
            }
        }
        Ok(Reply::Affected(cancelled))
    }

    pub(super) fn delete_tasks(
        &mut self,
        tenant: TenantId,
        labels: &Labels,
        tasks: &[TaskId],
        effects: &mut Effects,
    ) -> Decision {
        self.check_job_command(tasks)?;
        if labels.is_empty() {
            return Err(Rejection::Malformed("a job has a label".into()));
        }
        self.check_capacity_for_deletions()?;
        let mut deleted = 0;
        for &id in tasks {
            let is_left = match self.task(id) {
                Some(task) => task.labels.include(labels),
                None => self.archive().policy.is_some() && !self.is_being_deleted(tenant, id),
            };
            deleted += u64::from(is_left && self.delete_task(tenant, id, effects).is_ok());
        }
        Ok(Reply::Affected(deleted))
    }

    fn check_job_command(&self, tasks: &[TaskId]) -> Result<(), Rejection> {
        require(self.rules.has_jobs())?;
        if tasks.len() > Policy::SWEEP_MAX {
            return Err(Rejection::Malformed("the command names too many tasks".into()));
        }
        Ok(())
    }

    /// Each deletion waits for the archive. A full backlog would stop all tenants' submissions.
    fn check_capacity_for_deletions(&self) -> Result<(), Rejection> {
        let archive = self.archive();
        match archive.policy.map(|policy| policy.backlog_max / 2) {
            Some(limit) if archive.lag > limit => {
                Err(Rejection::LimitReached { what: LimitedResource::ArchiveBacklog, limit })
            }
            _ => Ok(()),
        }
    }
}
