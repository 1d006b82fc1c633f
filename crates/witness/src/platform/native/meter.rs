//! The CPU time of runs. Each has a thread of its own, so the caller's clock does not show it.

use std::cell::Cell;
use std::mem::DropGuard;
use std::time::Duration;

use crate::Limits;

thread_local! {
    /// The limit and the sum of this thread's runs, within [`metered`].
    static METER: Cell<Option<(Duration, Duration)>> = const { Cell::new(None) };
}

/// Calls `work`, whose runs may take at most `limit` each. Also returns the CPU time of this
/// thread, of those runs, and of the compilations that it waits for.
pub fn metered<T>(limit: Duration, work: impl FnOnce() -> T) -> (T, Duration) {
    let outer = METER.replace(Some((limit, Duration::ZERO)));
    let _restore = DropGuard::new(outer, |outer| METER.set(outer));
    let began = cpu_time();
    let result = work();
    let runs = METER.get().map_or(Duration::ZERO, |(_, sum)| sum);
    (result, runs + cpu_time().saturating_sub(began))
}

pub(super) fn limited(limits: Limits) -> Limits {
    METER.get().map_or(limits, |(limit, _)| Limits { time: limits.time.min(limit), ..limits })
}

/// Returns the limit on time once this thread has used that much more CPU time.
pub(crate) fn timer(limits: Limits) -> impl Fn() -> Option<Duration> {
    let limit = limited(limits).time;
    let began = cpu_time();
    move || (cpu_time().saturating_sub(began) > limit).then_some(limit)
}

pub(super) fn charge(time: Duration) {
    METER.set(METER.get().map(|(limit, sum)| (limit, sum + time)));
}

/// Of this thread.
pub(super) fn cpu_time() -> Duration {
    zkpnet_system::cpu_times()[0]
}
