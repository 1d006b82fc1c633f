//! The tasks that ended within a time range, and how far back they are complete.

use super::plot::TimeAxis;
use super::time_range::TimeRange;
use super::timeline::{Timeline, Times};
use crate::problem::Problem;
use crate::state::AppState;
use crate::timing::{Precision, TimingVisibility};
use std::sync::LazyLock;
use std::time::Duration;
use zkpnet_actors::coordinator::files::{KeyedGuard, KeyedMutex};
use zkpnet_actors::coordinator::tasks::Activity;
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, CircuitId, FailureReason, Task, TaskState, TenantId, UnixMillis,
};

/// A tenant's pages read its tasks one after the other. So many requests at once take no more
/// memory than one, and do not delay the pages of other tenants.
static READERS: LazyLock<KeyedMutex<TenantId>> = LazyLock::new(KeyedMutex::default);

/// What the pages need of an ended task.
#[derive(Clone, Debug)]
pub(super) struct Ending {
    pub(super) at: UnixMillis,
    pub(super) tenant: TenantId,
    pub(super) circuit: CircuitId,
    pub(super) end: End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// Without times if the viewer may not see them.
    Proved(Option<Times>),
    /// The kind of failure.
    Failed(&'static str),
    Cancelled,
}

/// Why tasks that ended before this time may be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gap {
    Deleted(UnixMillis),
    TooMany(UnixMillis),
}

pub(super) struct History {
    pub(super) range: TimeRange,
    pub(super) activity: Activity<Ending>,
    /// `None` if no task of the range is missing.
    pub(super) gap: Option<Gap>,
    /// Of the times at which the tasks ended.
    precision: Precision,
}

impl History {
    /// Without a tenant, it reads the tasks of all. Keep the guard for as long as the history.
    pub(super) async fn read(
        state: &AppState,
        timing_visibility: &TimingVisibility,
        tenant: Option<TenantId>,
        range: TimeRange,
    ) -> Result<(Self, KeyedGuard), Problem> {
        let guard = READERS.lock(tenant.unwrap_or(TenantId::DEFAULT)).await;
        let period = Duration::from_millis(range.length_ms);
        let activity =
            state.tasks.activity(tenant, period, |task| ending(task, timing_visibility)).await?;
        let deleted = state.tasks.deleted_until(tenant).await?;
        Ok((Self::new(range, activity, deleted).rounded(timing_visibility.overall), guard))
    }

    fn rounded(mut self, precision: Precision) -> Self {
        let activity = &mut self.activity;
        for ending in &mut activity.ended {
            ending.at = precision.time(ending.at);
        }
        // The moment at which a task leaves the range would otherwise show when it ended.
        activity.ended.retain(|ending| ending.at >= activity.since);
        for queue in &mut activity.queues {
            queue.since = precision.time(queue.since);
        }
        activity.queue_ends_in_ms = activity.queue_ends_in_ms.map(|ms| precision.estimate_ms(ms));
        if let Some(Gap::Deleted(at) | Gap::TooMany(at)) = &mut self.gap {
            *at = precision.end(*at).min(activity.now);
        }
        Self { precision, ..self }
    }

    pub(super) fn new(
        range: TimeRange,
        activity: Activity<Ending>,
        deleted_until: Option<UnixMillis>,
    ) -> Self {
        let begin = UnixMillis(activity.now.0.saturating_sub(range.length_ms));
        let deleted = deleted_until.filter(|until| *until > activity.since).map(Gap::Deleted);
        let unread = (activity.since > begin).then_some(Gap::TooMany(activity.since));
        Self { range, gap: deleted.or(unread), activity, precision: Precision::Exact }
    }

    pub(super) fn axis(&self) -> TimeAxis {
        let complete_since = self.gap.map(|(Gap::Deleted(at) | Gap::TooMany(at))| at);
        TimeAxis { now: self.activity.now, range: self.range, complete_since }
    }

    pub(super) fn proofs(&self) -> impl Iterator<Item = (&Ending, Option<Times>)> {
        self.activity.ended.iter().filter_map(|ending| match ending.end {
            End::Proved(times) => Some((ending, times)),
            End::Failed(_) | End::Cancelled => None,
        })
    }

    /// The failed tasks, with the kinds of their failures.
    pub(super) fn failures(&self) -> impl Iterator<Item = (&Ending, &'static str)> {
        self.activity.ended.iter().filter_map(|ending| match ending.end {
            End::Failed(cause) => Some((ending, cause)),
            End::Proved(_) | End::Cancelled => None,
        })
    }

    /// With coarse times, that is the last whole minute.
    pub(super) fn proofs_of_last_minute(&self) -> u64 {
        let end = self.precision.time(self.activity.now.plus(1)).0;
        let minute = end.saturating_sub(60_000)..end;
        self.proofs().filter(|(ending, _)| minute.contains(&ending.at.0)).count() as u64
    }
}

fn ending(task: &Task, timing_visibility: &TimingVisibility) -> Ending {
    let at = task.finished_at().unwrap_or(task.created_at);
    let end = match &task.state {
        TaskState::Completed { .. } => End::Proved(
            timing_visibility.of(task).is_exact().then(|| Timeline::from_task(task, at).times()),
        ),
        TaskState::Failed { reason, .. } => End::Failed(cause(reason, &task.attempts)),
        _ => End::Cancelled,
    };
    Ending { at, tenant: task.tenant, circuit: task.circuit.clone(), end }
}

/// The kind of a failure. If all attempts failed, that of the latest.
fn cause(reason: &FailureReason, attempts: &[AttemptRecord]) -> &'static str {
    let from_attempt = |attempt: &AttemptRecord| match &attempt.end {
        Some((_, AttemptEnd::Failed(cause))) => Some(cause.kind.as_str()),
        Some((_, AttemptEnd::WorkerLost)) => Some("worker_lost"),
        Some((_, AttemptEnd::LeaseExpired)) => Some("lease_expired"),
        _ => None,
    };
    match reason {
        FailureReason::Permanent(cause) => cause.kind.as_str(),
        FailureReason::DeadlinePassed => "deadline_passed",
        FailureReason::AttemptsExhausted => {
            attempts.iter().rev().find_map(from_attempt).unwrap_or("attempts_exhausted")
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use zkpnet_ledger::Usage;

    pub(in crate::dashboard) const NOW: UnixMillis = UnixMillis(36_000_000);

    pub(in crate::dashboard) fn proof(circuit: &str, age_ms: u64, proving_ms: u64) -> Ending {
        let end = End::Proved(Some(Times([7, 0, proving_ms])));
        let circuit = CircuitId::stored(circuit).unwrap();
        Ending { at: UnixMillis(NOW.0 - age_ms), tenant: circuit.tenant(), circuit, end }
    }

    /// The whole last hour of a tenant without open tasks.
    pub(in crate::dashboard) fn hour_with(ended: Vec<Ending>) -> History {
        let activity = Activity {
            now: NOW,
            since: UnixMillis(NOW.0 - TimeRange::DEFAULT.length_ms),
            ended,
            queues: Vec::new(),
            usage: Usage::default(),
            queue_ends_in_ms: None,
            tenants: Vec::new(),
        };
        History::new(TimeRange::DEFAULT, activity, None)
    }

    #[test]
    fn coarse_tasks_end_and_leave_the_range_at_whole_minutes() {
        let ended = [500, 59_000, 61_000, 3_599_000].map(|age_ms| proof("a:b", age_ms, 5));
        let mut history = hour_with(ended.to_vec());
        history.activity.since = history.activity.since.plus(1);
        let history = history.rounded(Precision::Coarse);
        let ages = Vec::from_iter(history.proofs().map(|(ending, _)| NOW.0 - ending.at.0));
        assert_eq!(ages, [60_000, 60_000, 120_000]);
        assert_eq!(history.proofs_of_last_minute(), 2);
    }

    #[test]
    fn the_later_of_both_limits_says_how_far_the_data_reaches() {
        let ago = |minutes: u64| UnixMillis(NOW.0 - minutes * 60_000);
        let gap = |read: u64, deleted: Option<u64>| {
            let activity = Activity { since: ago(read), ..hour_with(Vec::new()).activity };
            History::new(TimeRange::DEFAULT, activity, deleted.map(ago)).gap
        };
        assert_eq!([gap(60, None), gap(60, Some(61))], [None, None]);
        assert_eq!(gap(60, Some(20)), Some(Gap::Deleted(ago(20))));
        assert_eq!(gap(10, Some(20)), Some(Gap::TooMany(ago(10))));
        assert_eq!(gap(30, Some(20)), Some(Gap::Deleted(ago(20))));
    }
}
