//! What workers measure of their attempts, and how the ledger charges it once.
//!
//! A measurement travels in the command that ends its attempt, so it costs no log entry. An attempt
//! that the ledger has ended already, as by a cancellation, gets an entry of its own.

use super::command::{AttemptReport, Reported};
use super::ids::{Attempt, CircuitId, TaskId, TenantId, Term, WorkerId};
use super::outcome::{Decision, Effects, Reply, require};
use super::record::{OutboxItem, RecordKey, UnmeasuredAttempt};
use super::state::Ledger;
use super::task::{AttemptEnd, AttemptRecord, ResourceUsage, Task, TaskState};
use super::usage_table::UsageTotals;

/// A worker stops within seconds when its task has ended. It may then have to wait for a leader.
const REPORT_WAIT_MS: u64 = 600_000;
/// How many attempts of deleted tasks can wait for their measurement.
const UNMEASURED_MAX: usize = 4_096;

impl Task {
    /// The attempt that made the proof, or else the latest one. [`Task::steps`] are its steps.
    #[must_use]
    pub fn deciding_attempt(&self) -> Option<&AttemptRecord> {
        match &self.state {
            TaskState::Completed { attempt, .. } => {
                self.attempts.iter().find(|record| record.attempt == *attempt)
            }
            _ => self.attempts.last(),
        }
    }
}

impl Ledger {
    /// Decides on the end of the attempt, and charges its effort. A rejected end charges nothing,
    /// and the leader then proposes the effort alone.
    pub(super) fn take_report(
        &mut self,
        term: Term,
        report: &AttemptReport,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.records_usage())?;
        self.note_device(report);
        match report.end {
            Reported::Nothing => self.advance_now(report.at),
            _ => _ = self.execute(term, &report.without_resource_usage(), effects)?,
        }
        let AttemptReport { task, attempt, worker, resource_usage, .. } = report;
        let payer = match self.tasks.contains_key(task) {
            true => self.charge_task(*task, *attempt, worker, *resource_usage, effects),
            false => self.settle_deleted(*task, *attempt, worker, effects),
        };
        if let Some((tenant, circuit)) = payer {
            let ResourceUsage { cpu_us, gpu_us, .. } = *resource_usage;
            let totals = UsageTotals { cpu_us, gpu_us, ..UsageTotals::default() };
            self.add_usage(tenant, circuit, totals, effects);
        }
        Ok(Reply::Done)
    }

    /// Returns who pays. `None` if the attempt has been charged, or is not this worker's.
    fn charge_task(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: &WorkerId,
        resource_usage: ResourceUsage,
        effects: &mut Effects,
    ) -> Option<(TenantId, CircuitId)> {
        // No index depends on these fields.
        let task = &mut **self.tasks.get_mut(&id)?;
        let is_wanted =
            |record: &AttemptRecord| record.attempt == attempt && record.worker == *worker;
        if !task.attempts.iter().any(is_wanted) || task.measured.contains(&attempt) {
            return None;
        }
        task.measured.retain(|known| task.attempts.iter().any(|record| record.attempt == *known));
        task.measured.reserve_exact(1);
        task.measured.push(attempt);
        task.cpu_us = Some(task.cpu_us.unwrap_or(0).saturating_add(resource_usage.cpu_us));
        task.gpu_us = task.gpu_us.saturating_add(resource_usage.gpu_us);
        if task.deciding_attempt().is_some_and(is_wanted) {
            task.steps = Some(resource_usage.steps);
        }
        effects.touched.insert(RecordKey::Task(id));
        let payer = (task.tenant, task.circuit.clone());
        if !task.is_open() {
            self.tell_archive_again(OutboxItem::Task(id), effects);
        }
        Some(payer)
    }

    fn settle_deleted(
        &mut self,
        id: TaskId,
        attempt: Attempt,
        worker: &WorkerId,
        effects: &mut Effects,
    ) -> Option<(TenantId, CircuitId)> {
        self.unmeasured.get(&id).filter(|due| due.attempt == attempt && due.worker == *worker)?;
        effects.touched.insert(RecordKey::Unmeasured(id));
        self.unmeasured.remove(&id).map(|due| (due.tenant, due.circuit))
    }

    /// Remembers who pays if a worker may still be stopping its work on a task that is deleted.
    /// Otherwise the work on a task that is cancelled and deleted at once would be free.
    pub(super) fn await_measurement(&mut self, task: &Task, effects: &mut Effects) {
        let Some(record) = task.attempts.last().filter(|_| self.rules.records_usage()) else {
            return;
        };
        let Some((ended_at, AttemptEnd::Superseded)) = record.end else { return };
        let now = self.meta.now;
        if task.measured.contains(&record.attempt) || ended_at.plus(REPORT_WAIT_MS) < now {
            return;
        }
        let is_outdated = |due: &UnmeasuredAttempt| due.ended_at.plus(REPORT_WAIT_MS) < now;
        while let Some((&oldest, due)) = self.unmeasured.first_key_value()
            && (self.unmeasured.len() >= UNMEASURED_MAX || is_outdated(due))
        {
            self.unmeasured.remove(&oldest);
            effects.touched.insert(RecordKey::Unmeasured(oldest));
        }
        let due = UnmeasuredAttempt {
            task: task.id,
            tenant: task.tenant,
            circuit: task.circuit.clone(),
            attempt: record.attempt,
            worker: record.worker.clone(),
            ended_at,
        };
        self.unmeasured.insert(task.id, due);
        effects.touched.insert(RecordKey::Unmeasured(task.id));
    }
}
