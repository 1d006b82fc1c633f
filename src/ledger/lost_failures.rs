//! Jobs that have lost a failed or cancelled task, so that the rest cannot pass for a success.
//!
//! A label keeps its mark while a task has the label. That bounds the marks, and lets a job begin
//! anew under the same label.

use super::ids::TenantId;
use super::labels::{Label, Labels};
use super::outcome::Effects;
use super::record::RecordKey;
use super::state::Ledger;
use super::task::Task;

impl Ledger {
    /// Whether a deleted task that failed or was cancelled may have had all these labels.
    #[must_use]
    pub fn may_have_lost_failure(&self, tenant: TenantId, job: &Labels) -> bool {
        let is_marked = |label: &Label| self.lost_failures.contains(&(tenant, label.clone()));
        !job.is_empty() && job.all().iter().all(is_marked)
    }

    /// Updates the marks after `task` has left the indices.
    pub(super) fn mark_jobs_of(&mut self, task: &Task, effects: &mut Effects) {
        let is_failure = self.rules.keeps_failures() && task.status().is_failure();
        if !is_failure && self.lost_failures.is_empty() {
            return;
        }
        for (label, hash) in task.labels.all().iter().zip(task.labels.hashes()) {
            let mark = (task.tenant, label.clone());
            let is_changed = if self.has_task_with(task.tenant, label, hash) {
                is_failure && self.lost_failures.insert(mark)
            } else {
                self.lost_failures.remove(&mark)
            };
            if is_changed {
                effects.touched.insert(RecordKey::LostFailure(task.tenant, label.clone()));
            }
        }
    }

    /// Hashes differ between builds, so the texts decide.
    fn has_task_with(&self, tenant: TenantId, label: &Label, hash: u64) -> bool {
        let positions = self.index.labels.range((tenant, hash, 0)..=(tenant, hash, u64::MAX));
        positions
            .filter_map(|(_, _, sequence)| self.index.by_sequence.get(&(tenant, *sequence)))
            .filter_map(|id| self.task(*id))
            .any(|task| task.labels.all().contains(label))
    }
}
