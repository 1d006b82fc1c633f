//! Compares the model with the ledger: they must agree on everything that both know.

use super::{Checked, Model, ModelTask, State, Wait};
use crate::sim::ops::{LOGINS, TENANTS};
use proptest::prelude::*;
use proptest::test_runner::TestCaseError;
use zkpnet_ledger::*;

impl Model {
    /// Compares everything that the model knows with the ledger, and adopts the times that only the
    /// ledger decides.
    pub(crate) fn compare(&mut self, ledger: &Ledger) -> Checked {
        prop_assert_eq!(ledger.now(), self.now, "the clock");
        prop_assert_eq!(ledger.counters(), &self.counters, "the counters");
        prop_assert_eq!(ledger.policy(), &self.policy, "the policy");
        prop_assert_eq!(ledger.circuits().count(), self.circuits.len());
        prop_assert_eq!(ledger.workers().count(), self.workers.len());
        for worker in &self.workers {
            let known = ledger.worker(&worker.id);
            prop_assert!(
                known.is_some_and(|k| k.state == worker.state
                    && k.incarnation == worker.incarnation
                    && k.session == worker.session
                    && k.capacity == worker.capacity
                    && k.circuits == worker.circuits),
                "{:?} is known as {:?}",
                worker,
                known
            );
            prop_assert_eq!(ledger.leases_of(&worker.id), self.leases_of(&worker.id) as u64);
            prop_assert!(
                self.leases_of(&worker.id) <= worker.capacity as usize,
                "{:?} is overloaded",
                worker
            );
        }
        self.compare_tenants(ledger)?;
        self.compare_usage(ledger)?;
        let policy = self.policy.clone();
        for task in &mut self.tasks {
            compare_task(task, ledger, &policy)?;
        }
        for status in TaskStatus::ALL {
            let counted =
                self.tasks.iter().filter(|t| !t.is_forgotten && t.status() == status).count();
            prop_assert_eq!(ledger.count(status), counted as u64, "{:?}", status);
        }
        Ok(())
    }
}

impl Model {
    /// Every task that has ended counts once for its tenant, even after it is forgotten.
    fn compare_usage(&self, ledger: &Ledger) -> Checked {
        for tenant in (0..u64::from(TENANTS)).map(TenantId) {
            let mut sum = UsageTotals::default();
            let rows = ledger.usage_rows(Day(0)..=Day(u64::MAX), Some(tenant));
            rows.for_each(|row| sum += row.totals);
            let ended =
                || self.tasks.iter().filter(|task| task.tenant == tenant && !task.is_open());
            let count = |status| ended().filter(|task| task.status() == status).count() as u64;
            let ends = [TaskStatus::Completed, TaskStatus::Failed, TaskStatus::Cancelled];
            prop_assert_eq!([sum.completed, sum.failed, sum.cancelled], ends.map(count));
            prop_assert_eq!(sum.attempts, ended().map(|task| u64::from(task.latest)).sum::<u64>());
        }
        Ok(())
    }

    fn compare_tenants(&self, ledger: &Ledger) -> Checked {
        let numbers = || (0..=self.tenants.len() as u64).map(TenantId);
        let known: Vec<_> =
            ledger.all_tenants().into_iter().map(|tenant| (tenant.id, tenant.quota)).collect();
        let live = numbers().filter(|id| self.is_tenant(*id)).map(|id| (id, self.quota(id)));
        prop_assert_eq!(known, live.collect::<Vec<_>>());
        let known: Vec<_> =
            ledger.deleted_tenants().map(|tenant| (tenant.id, tenant.is_cleared())).collect();
        let deleted = numbers().filter(|id| self.is_deleted(*id)).map(|id| (id, true));
        prop_assert_eq!(known, deleted.collect::<Vec<_>>());
        // Tasks may belong to tenants that do not exist yet.
        for tenant in (0..u64::from(TENANTS)).map(TenantId) {
            prop_assert_eq!(ledger.usage(tenant), self.usage(tenant), "tenant {}", tenant);
            let of_tenant = self.api_keys.iter().filter(|key| key.tenant == tenant);
            prop_assert_eq!(ledger.api_keys_of(tenant).count(), of_tenant.count());
        }
        for key in &self.api_keys {
            prop_assert_eq!(ledger.api_key(key.id), Some(key));
            for ends_at in (0..u64::from(LOGINS)).map(UnixMillis) {
                let has_ended = self.sign_outs.contains(&(key.id, ends_at));
                prop_assert_eq!(ledger.is_signed_out(key.id, ends_at), has_ended);
            }
        }
        Ok(())
    }
}

fn compare_task(task: &mut ModelTask, ledger: &Ledger, policy: &Policy) -> Checked {
    let known = ledger.task(task.id);
    if task.is_forgotten {
        // A faulty proposer may reuse a forgotten id. That is then another task.
        prop_assert!(known.is_none_or(|k| k.final_is_other(task)), "{:?} came back", task.id);
        return Ok(());
    }
    let Some(known) = known else {
        return Err(TestCaseError::fail(format!("the acknowledged task {} has vanished", task.id)));
    };
    prop_assert_eq!(known.status(), task.status(), "status of {:?}", task);
    prop_assert_eq!(known.attempts_used, task.used, "attempts used of {:?}", task);
    prop_assert!(known.attempts_used <= known.max_attempts);
    prop_assert_eq!(known.latest_attempt.0, task.latest);
    prop_assert_eq!(known.created_at, task.created);
    prop_assert_eq!(known.deadline, task.deadline);
    prop_assert_eq!(known.attempts.len(), task.leases.len());
    prop_assert_eq!(&known.idempotency_keys, &task.keys);
    match (&known.state, &mut task.state) {
        (TaskState::Pending { not_before }, State::Waiting(wait)) => {
            if let Wait::Backoff { from, number } = *wait {
                let full = u128::from(policy.retry_backoff_base_ms) << (number - 1).min(40);
                let full = full
                    .min(u128::from(policy.retry_backoff_max_ms.max(policy.retry_backoff_base_ms)));
                let full = u64::try_from(full).unwrap_or(u64::MAX);
                let range = from.plus(full / 2)..=from.plus(full);
                prop_assert!(
                    range.contains(not_before),
                    "waits until {}, not in {:?}",
                    not_before,
                    range
                );
                *wait = Wait::Until(*not_before);
            }
            prop_assert_eq!(*wait, Wait::Until(*not_before));
        }
        (TaskState::Leased(lease), State::Leased) => {
            let held = task.leases.last().unwrap();
            prop_assert_eq!((&lease.worker, lease.attempt), (&held.worker, held.attempt));
            prop_assert_eq!(lease.incarnation, held.incarnation);
            prop_assert_eq!(lease.started_at.is_some(), held.is_started);
        }
        (TaskState::Completed { attempt, .. }, State::Completed { attempt: by, .. }) => {
            prop_assert_eq!(attempt, &*by);
        }
        (TaskState::Failed { reason, .. }, State::Failed { reason: why, .. }) => {
            prop_assert_eq!(reason, &*why);
        }
        (TaskState::Cancelled { .. }, State::Cancelled { .. }) => {}
        (found, expected) => {
            return Err(TestCaseError::fail(format!("{found:?} instead of {expected:?}")));
        }
    }
    prop_assert_eq!(known.finished_at(), task.finished_at());
    if known.finished_at().is_some() {
        // After a task's end, its proof can only be read.
        let as_read = Task { is_unread: false, ..known.clone() };
        let first = task.final_record.get_or_insert_with(|| as_read.clone());
        prop_assert_eq!(&as_read, &*first, "an ended task changed");
    }
    Ok(())
}

trait Reused {
    fn final_is_other(&self, forgotten: &ModelTask) -> bool;
}

impl Reused for Task {
    fn final_is_other(&self, forgotten: &ModelTask) -> bool {
        forgotten.final_record.as_ref().is_none_or(|record| record.sequence < self.sequence)
    }
}
