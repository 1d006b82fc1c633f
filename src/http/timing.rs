//! Who may learn how long a task took. That depends on its private inputs.
//!
//! Where API keys are required, only a task's submitter and admins get its exact times. Others get
//! none of its durations, and its timestamps to the minute. Every handler that shows a time of a
//! task takes a [`Precision`] from the caller's [`TimingVisibility`].
//!
//! A caller could also time a task by watching its status. So the role `read` sees changes only at
//! *ticks*, which are whole seconds. That would not stop the role `prove`, which can queue a task
//! of its own behind the other.

use crate::access::{Caller, KEY_REQUIRED_HEADER};
use crate::request::rfc3339;
use crate::state::AppState;
use actix_web::HttpRequest;
use std::time::Duration;
use zkpnet_base::common::millis;
use zkpnet_ledger::{
    CallerId, KeyRole, Ledger, LogIndex, Task, TaskId, TenantId, UnixMillis, WaitingFor,
};

const MINUTE_MS: u64 = 60_000;
const TICK_MS: u64 = 1_000;
const INDEX_STEP: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Precision {
    Exact,
    Coarse,
}

impl Precision {
    pub(crate) fn is_exact(self) -> bool {
        self == Self::Exact
    }

    /// Rounds a sum of times down to whole minutes. Two reads of an exact sum would differ by the
    /// time of one task.
    pub(crate) fn sum_ms(self, ms: u64) -> u64 {
        if self.is_exact() { ms } else { ms - ms % MINUTE_MS }
    }

    /// Rounds up to whole seconds, because an estimate is the duration of a recent proof.
    pub(crate) fn estimate_ms(self, ms: u64) -> u64 {
        if self.is_exact() { ms } else { round_up(ms, TICK_MS) }
    }

    /// Rounds down to the minute.
    pub(crate) fn time(self, at: UnixMillis) -> UnixMillis {
        UnixMillis(self.sum_ms(at.0))
    }

    /// Rounds up to the minute, for the end of a period.
    pub(crate) fn end(self, at: UnixMillis) -> UnixMillis {
        if self.is_exact() { at } else { UnixMillis(round_up(at.0, MINUTE_MS)) }
    }

    /// [`Self::time`] in the form of the API.
    pub(crate) fn text(self, at: UnixMillis) -> String {
        rfc3339(self.time(at))
    }

    /// A back-off begins when an attempt ends.
    pub(crate) fn waiting_for(self, reason: &WaitingFor) -> WaitingFor {
        match reason {
            WaitingFor::Backoff { until } => WaitingFor::Backoff { until: self.time(*until) },
            other => other.clone(),
        }
    }
}

fn round_up(value: u64, step: u64) -> u64 {
    value.div_ceil(step).saturating_mul(step)
}

/// What one caller may learn about the times of tasks.
#[derive(Clone, Debug)]
pub(crate) struct TimingVisibility {
    /// For figures that cover the tasks of several submitters.
    pub(crate) overall: Precision,
    /// The `submitted_by` of the caller's tasks, if it is no admin.
    own: Option<CallerId>,
    /// The caller's tenant, if it sees changes only at ticks.
    paced: Option<TenantId>,
}

impl TimingVisibility {
    pub(crate) fn new(request: &HttpRequest, state: &AppState, caller: Caller) -> Self {
        let requires_keys =
            state.access.requires_keys || request.headers().contains_key(KEY_REQUIRED_HEADER);
        if !requires_keys || caller.role == KeyRole::Admin {
            return Self { overall: Precision::Exact, own: None, paced: None };
        }
        // Tokens without a subject cannot be told apart.
        let own = Some(caller.id(request, state)).filter(|id| *id != CallerId::of_subject(""));
        let paced = (caller.role == KeyRole::Read).then_some(caller.tenant);
        Self { overall: Precision::Coarse, own, paced }
    }

    pub(crate) fn of(&self, task: &Task) -> Precision {
        self.of_submitter(task.submitted_by.as_ref())
    }

    pub(crate) fn of_submitter(&self, submitter: Option<&CallerId>) -> Precision {
        let is_own = submitter.is_some() && submitter == self.own.as_ref();
        if is_own { Precision::Exact } else { self.overall }
    }

    pub(crate) const fn is_paced(&self) -> bool {
        self.paced.is_some()
    }

    /// The log grows when any task starts or ends.
    pub(crate) const fn log_index(&self, index: LogIndex) -> u64 {
        if self.is_paced() { index.0 - index.0 % INDEX_STEP } else { index.0 }
    }

    /// Returns when the caller may look at this task, or with `None` at all of its tenant's. That
    /// is at the next tick, unless they ended before the last one.
    pub(crate) async fn until_tick(&self, state: &AppState, task: Option<TaskId>) {
        let Some(tenant) = self.paced else { return };
        let now = state.raft.now();
        let since_tick_ms = now.0 % TICK_MS;
        let tick = UnixMillis(now.0 - since_tick_ms);
        if !state.raft.with_ledger(|ledger| has_ended_before(ledger, tenant, task, tick)) {
            tokio::time::sleep(Duration::from_millis(TICK_MS - since_tick_ms)).await;
        }
    }

    /// Runs `read`, which waits for tasks for at most the time that it gets. Neither their end nor
    /// the caller's `limit` shows their state between two ticks.
    pub(crate) async fn wait<T>(
        &self,
        state: &AppState,
        task: Option<TaskId>,
        limit: Duration,
        read: impl AsyncFnOnce(Duration) -> T,
    ) -> T {
        if !self.is_paced() || limit.is_zero() {
            return read(limit).await;
        }
        let response = read(Duration::from_millis(round_up(millis(limit), TICK_MS))).await;
        self.until_tick(state, task).await;
        response
    }
}

fn has_ended_before(
    ledger: &Ledger,
    tenant: TenantId,
    task: Option<TaskId>,
    tick: UnixMillis,
) -> bool {
    if let Some(task) = task.and_then(|id| ledger.task_of(tenant, id)) {
        return task.finished_at().is_some_and(|at| at < tick);
    }
    ledger.usage(tenant).open_tasks == 0
        && ledger.ended_between(Some(tenant), tick, UnixMillis(u64::MAX)).0.is_empty()
}

/// The task that a request is about, if its route has one.
pub(crate) fn task_in_path(route: &str, path: &str) -> Option<TaskId> {
    let prefix = ["/api/v1/tasks/", "/api/v1/proof/", "/tasks/"]
        .into_iter()
        .find(|prefix| route.strip_prefix(prefix).is_some_and(|rest| rest.starts_with("{id}")))?;
    let id = path.strip_prefix(prefix)?.split('/').next()?;
    uuid::Uuid::try_parse(id).ok().map(TaskId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coarse_values_are_the_same_for_a_short_and_a_long_proof() {
        let shown = |precision: Precision, ms: u64| {
            let at = UnixMillis(120_000 + ms);
            let backoff = precision.waiting_for(&WaitingFor::Backoff { until: at });
            let times = [precision.time(at).0, precision.end(at).0];
            (times, [precision.sum_ms(ms), precision.estimate_ms(ms)], backoff)
        };
        let backoff = |ms| WaitingFor::Backoff { until: UnixMillis(ms) };
        for ms in [28, 115] {
            let coarse = ([120_000, 180_000], [0, 1_000], backoff(120_000));
            assert_eq!(shown(Precision::Coarse, ms), coarse);
            let exact = ([120_000 + ms; 2], [ms; 2], backoff(120_000 + ms));
            assert_eq!(shown(Precision::Exact, ms), exact);
        }
    }

    #[test]
    fn only_the_routes_of_one_task_name_it() {
        let task = TaskId(uuid::Uuid::from_u128(7));
        let named = |route: &str| task_in_path(route, &route.replace("{id}", &task.to_string()));
        for route in ["/api/v1/tasks/{id}", "/api/v1/proof/{id}/status", "/tasks/{id}/{file}"] {
            assert_eq!(named(route), Some(task), "{route}");
        }
        for route in ["/api/v1/tasks/count", "/circuits/{id}", "/api/v1/circuit/{id}/proofs"] {
            assert_eq!(named(route), None, "{route}");
        }
    }
}
