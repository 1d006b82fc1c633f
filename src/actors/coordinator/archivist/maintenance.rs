//! The archive's upkeep, which the leader does besides writing batches: it records the
//! coordinators, and deletes old tasks.
//!
//! Both can fail or take long while batches work. The database role may lack the right to delete,
//! or the old rows are on a slow disk. So the upkeep runs beside the rounds, with its own
//! connection, interval and error. Batches neither wait for it nor shrink when it fails.

use super::{ArchiveParts, Parts};
use crate::coordinator::raft_node::Consistency;
use std::time::{Duration, Instant};
use zkpnet_archive::{ArchiveError, ArchiveStore, CoordinatorRow, TenantRetention};
use zkpnet_ledger::{Ledger, SettingsRecord, Term};
use zkpnet_raft::MemberRole;

/// How often the upkeep runs.
const EVERY: Duration = Duration::from_secs(10);
/// The same while more old tasks remain than one call deletes.
const AGAIN: Duration = Duration::from_millis(500);
/// The first pause after a failure. Each further failure doubles it.
const MAINTENANCE_BACKOFF_MIN: Duration = Duration::from_secs(1);
/// The longest pause. A right that was granted to the role takes effect within this time.
const MAINTENANCE_BACKOFF_MAX: Duration = Duration::from_secs(60);
/// By how much each success raises the limit of rows again, after a slow server has lowered it.
const ROWS_STEP: u32 = ArchiveStore::RETENTION_ROWS_MAX / 20;

/// When the upkeep is due, and how many rows it may delete at once.
#[derive(Debug)]
pub(super) struct MaintenanceSchedule {
    due_at: Instant,
    is_busy: bool,
    failures: u32,
    rows_max: u32,
}

impl MaintenanceSchedule {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            due_at: now,
            is_busy: false,
            failures: 0,
            rows_max: ArchiveStore::RETENTION_ROWS_MAX,
        }
    }

    /// Starts the upkeep if it is due. Returns how many rows it may delete.
    pub(super) fn begin(&mut self, now: Instant) -> Option<u32> {
        let is_due = !self.is_busy && self.due_at <= now;
        self.is_busy |= is_due;
        is_due.then_some(self.rows_max)
    }

    pub(super) fn end(&mut self, now: Instant, result: &Result<u64, ArchiveError>) {
        self.is_busy = false;
        let pause = match result {
            Ok(removed) => {
                self.failures = 0;
                let grown = self.rows_max.saturating_add(ROWS_STEP);
                self.rows_max = grown.min(ArchiveStore::RETENTION_ROWS_MAX);
                if *removed > 0 { AGAIN } else { EVERY }
            }
            Err(error) => {
                if matches!(error, ArchiveError::TooSlow { .. }) {
                    self.rows_max = (self.rows_max / 2).max(1);
                }
                self.failures = self.failures.saturating_add(1);
                MAINTENANCE_BACKOFF_MIN
                    .saturating_mul(1 << self.failures.min(8).saturating_sub(1))
                    .min(MAINTENANCE_BACKOFF_MAX)
            }
        };
        self.due_at = now + pause;
    }

    /// Makes the upkeep due now, because the cause of its failures may be gone.
    pub(super) fn hurry(&mut self, now: Instant) {
        self.failures = 0;
        self.due_at = now;
    }

    /// The time until the upkeep is due. `None` while it runs.
    pub(super) fn due_in(&self, now: Instant) -> Option<Duration> {
        (!self.is_busy).then(|| self.due_at.saturating_duration_since(now))
    }
}

impl Parts {
    /// Records the coordinators, and deletes old tasks even if that failed. Returns how many tasks
    /// were deleted.
    pub(super) async fn keep_up(
        &self,
        archive: &ArchiveParts,
        term: Term,
        rows_max: u32,
    ) -> Result<u64, ArchiveError> {
        let recorded = match self.service.cluster_id() {
            Some(cluster) => {
                archive
                    .store
                    .record_coordinators(&cluster.to_string(), &self.coordinators(term))
                    .await
            }
            None => Ok(()),
        };
        // A new leader's copy of the ledger may lack a longer retention that was just set.
        let current = self.raft.query(own_retentions, Consistency::Linearizable).await;
        let Ok(own) = current else { return recorded.map(|()| 0) };
        let rules = &archive.retention;
        let now = self.raft.now();
        let removed = archive.store.enforce_retention(rules, &own.value, now, rows_max).await?;
        if removed > 0 {
            tracing::info!(removed, "deleted old tasks from the archive");
        }
        recorded.map(|()| removed)
    }

    /// The members, with what they last reported about themselves.
    fn coordinators(&self, term: Term) -> Vec<CoordinatorRow> {
        let leader = self.service.status().leader.map(|leader| leader.id);
        let reports = self.service.reports();
        let rows = self.service.members().into_iter().map(|member| {
            let report = reports.get(&member.id).map(|(report, _)| report);
            CoordinatorRow {
                node: member.id.0,
                http_address: report.map(|report| report.http_address.clone()).unwrap_or_default(),
                version: report.map(|report| report.version.clone()).unwrap_or_default(),
                name: member.name,
                raft_address: member.address,
                role: if member.role == MemberRole::Voter { "voter" } else { "learner" }.to_owned(),
                is_leader: leader == Some(member.id),
                term,
            }
        });
        rows.collect()
    }
}

fn own_retentions(ledger: &Ledger) -> Vec<TenantRetention> {
    let own = |record: &SettingsRecord| {
        let age = Duration::from_millis(record.settings.archive_age_ms?);
        Some(TenantRetention { tenant: record.tenant, since: record.created_at, age })
    };
    ledger.all_settings().filter_map(own).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn too_slow() -> Result<u64, ArchiveError> {
        Err(ArchiveError::TooSlow { operation: "x", detail: String::new() })
    }

    #[test]
    fn a_server_that_is_too_slow_is_asked_for_fewer_rows_until_it_is_not() {
        let now = Instant::now();
        let mut schedule = MaintenanceSchedule::new(now);
        let mut asked = Vec::new();
        let mut at = now;
        for _ in 0..12 {
            asked.push(schedule.begin(at).unwrap());
            schedule.end(at, &too_slow());
            at += MAINTENANCE_BACKOFF_MAX;
        }
        assert_eq!(asked[..3], [1_000, 500, 250]);
        assert_eq!(asked.last(), Some(&1), "one row is always asked for");
        for _ in 0..25 {
            schedule.begin(at).unwrap();
            schedule.end(at, &Ok(1));
            at += EVERY;
        }
        assert_eq!(schedule.begin(at), Some(1_000));
    }

    #[test]
    fn failures_make_the_pauses_longer_and_a_success_ends_that() {
        let now = Instant::now();
        let mut schedule = MaintenanceSchedule::new(now);
        let refused = Err(ArchiveError::Rejected { operation: "x", detail: String::new() });
        let mut pauses = Vec::new();
        for _ in 0..8 {
            schedule.hurry_for_test(now);
            assert_eq!(
                schedule.begin(now),
                Some(1_000),
                "a refusal says nothing of the number of rows"
            );
            assert_eq!((schedule.begin(now), schedule.due_in(now)), (None, None), "one at a time");
            schedule.end(now, &refused);
            pauses.push(schedule.due_in(now).unwrap().as_secs());
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        for (removed, expected) in [(3, AGAIN), (0, EVERY)] {
            schedule.hurry_for_test(now);
            schedule.begin(now).unwrap();
            schedule.end(now, &Ok(removed));
            assert_eq!(schedule.due_in(now), Some(expected));
        }
        schedule.hurry_for_test(now);
        schedule.begin(now).unwrap();
        schedule.end(now, &refused);
        assert_eq!(schedule.due_in(now), Some(MAINTENANCE_BACKOFF_MIN));
    }

    impl MaintenanceSchedule {
        /// Pretends that the pause has passed.
        fn hurry_for_test(&mut self, now: Instant) {
            self.due_at = now;
        }
    }
}
