//! How many threads a tenant's work may keep busy.
//!
//! A fair queue is not enough: while long jobs keep every core busy, each step of another tenant's
//! request waits for the operating system's scheduler. So a tenant gets all threads only while it
//! is alone. The state belongs to the process, because all its pools share the cores.

use super::shares::QuotaOwner;
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use zkpnet_proof::{Stop, wipe_stack};

/// A party counts as active for this long.
const ACTIVE_FOR: Duration = Duration::from_secs(10);

/// The tenants that have queued jobs.
static ACTIVITY: Mutex<Activity> = Mutex::new(Activity { latest: None, of_another: None });

/// Knows whether a party is alone.
#[derive(Debug, Default)]
pub(super) struct Activity {
    latest: Option<(QuotaOwner, Instant)>,
    /// When any other party than the latest was active.
    of_another: Option<Instant>,
}

impl Activity {
    pub(super) fn note(&mut self, quota_owner: QuotaOwner, now: Instant) {
        self.of_another = self.latest_except(quota_owner);
        self.latest = Some((quota_owner, now));
    }

    fn latest_except(&self, quota_owner: QuotaOwner) -> Option<Instant> {
        self.latest.filter(|(of, _)| *of != quota_owner).map(|(_, at)| at).or(self.of_another)
    }

    pub(super) fn is_alone(&self, quota_owner: QuotaOwner, now: Instant) -> bool {
        self.latest_except(quota_owner)
            .is_none_or(|at| now.saturating_duration_since(at) >= ACTIVE_FOR)
    }

    fn threads_for(&self, quota_owner: QuotaOwner, threads: usize, now: Instant) -> usize {
        if self.is_alone(quota_owner, now) { threads } else { (threads / 2).max(1) }
    }
}

pub(super) fn note_job(quota_owner: QuotaOwner) {
    if let QuotaOwner::Tenant(_) = quota_owner {
        ACTIVITY.lock().note(quota_owner, Instant::now());
    }
}

/// How many of these threads the party may use now.
pub(super) fn threads_for(quota_owner: QuotaOwner, threads: usize) -> usize {
    match quota_owner {
        QuotaOwner::Tenant(_) => ACTIVITY.lock().threads_for(quota_owner, threads, Instant::now()),
        _ => threads,
    }
}

/// Runs long parallel work on a rayon pool that ends with it, and waits for it. On the global pool
/// it would delay the checks of witnesses. If the work panics, this panics.
pub fn on_own_threads<T: Send>(
    name: &'static str,
    quota_owner: QuotaOwner,
    threads_max: usize,
    work: impl FnOnce() -> T + Send,
) -> Result<T, rayon::ThreadPoolBuildError> {
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(threads_for(quota_owner, threads_max))
        .thread_name(move |number| format!("{name}-{number}"))
        .build()?;
    let result = pool.install(work);
    pool.broadcast(|_| wipe_stack());
    Ok(result)
}

/// Runs long work on a rayon pool of one thread, and waits for it. Except on macOS, that thread has
/// the lowest priority, so it takes little from others. If the work panics, this panics.
pub fn on_idle_thread<T: Send>(
    name: &'static str,
    work: impl FnOnce() -> T + Send,
) -> Result<T, rayon::ThreadPoolBuildError> {
    on_own_threads(name, QuotaOwner::Node, 1, || {
        if let Err(error) = zkpnet_system::lower_thread_priority() {
            tracing::warn!(name, %error, "a thread keeps its usual priority");
        }
        work()
    })
}

/// Stops work on another thread when its result is not wanted any more.
pub struct StopOnDrop(pub Stop);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::TenantId;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn only_the_idle_thread_gets_the_lowest_priority() {
        let priority = || {
            let stat = std::fs::read_to_string("/proc/thread-self/stat").ok()?;
            stat.rsplit_once(") ")?.1.split(' ').nth(16)?.parse::<i32>().ok()
        };
        let before = priority();
        let inside = on_idle_thread("test", || (rayon::current_num_threads(), priority()));
        assert_eq!((inside.ok(), priority()), (Some((1, Some(19))), before));
    }

    #[test]
    fn a_tenant_has_all_threads_unless_another_one_was_active_a_moment_ago() {
        let mut activity = Activity::default();
        let now = Instant::now();
        let [busy, quiet] = [1, 2].map(TenantId).map(QuotaOwner::Tenant);
        activity.note(busy, now);
        assert_eq!(activity.threads_for(busy, 4, now), 4);
        activity.note(quiet, now);
        for later in [now, now + ACTIVE_FOR / 2] {
            activity.note(busy, later);
            assert_eq!([1, 2, 4].map(|all| activity.threads_for(busy, all, later)), [1, 1, 2]);
        }
        assert_eq!(activity.threads_for(busy, 4, now + ACTIVE_FOR), 4);
        assert_eq!(activity.threads_for(quiet, 4, now + ACTIVE_FOR), 2);
    }
}
