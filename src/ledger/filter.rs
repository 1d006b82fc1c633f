//! Selects tasks for a list, a job, a stream of events or a webhook.

use super::ids::{CircuitId, UnixMillis};
use super::labels::Labels;
use super::task::{Task, TaskStatus};
use serde::{Deserialize, Serialize};

/// All conditions that are set must hold. Only lists read the times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskFilter {
    pub status: Option<TaskStatus>,
    pub circuit: Option<CircuitId>,
    /// Submitted at or after this time.
    pub since: Option<UnixMillis>,
    /// Submitted before this time.
    pub until: Option<UnixMillis>,
    /// The task has all these labels.
    pub labels: Labels,
}

impl TaskFilter {
    /// Whether a task has the filter's status, circuit and labels.
    #[must_use]
    pub fn admits(&self, status: TaskStatus, circuit: &CircuitId, labels: &Labels) -> bool {
        self.status.is_none_or(|wanted| wanted == status)
            && self.circuit.as_ref().is_none_or(|wanted| wanted == circuit)
            && labels.include(&self.labels)
    }

    pub(super) fn admits_task(&self, task: &Task) -> bool {
        self.admits(task.status(), &task.circuit, &task.labels)
    }
}
