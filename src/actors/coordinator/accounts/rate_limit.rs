//! Counts each tenant's submissions against its quota for a minute.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_ledger::{Policy, Quota, Tenant, TenantId};

/// How many submissions a tenant has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateLimit {
    pub per_minute: u64,
    pub left: u64,
    pub resets_in: Duration,
}

impl RateLimit {
    /// The time for which submissions are counted.
    pub const WINDOW: Duration = Duration::from_secs(60);
}

/// Clones share their state.
#[derive(Clone, Default)]
pub struct SubmissionCounts(Arc<Mutex<BTreeMap<TenantId, Window>>>);

struct Window {
    began: Instant,
    submissions: u64,
}

impl SubmissionCounts {
    /// Counts submissions against the tenant's quota. The error says when there is room again.
    pub fn count(&self, tenant: &Tenant, count: u64) -> Result<Option<RateLimit>, RateLimit> {
        let Quota { submissions_per_minute_max: Some(per_minute), .. } = tenant.quota else {
            return Ok(None);
        };
        let now = Instant::now();
        let mut windows = self.0.lock();
        if windows.len() > 2 * Policy::TENANTS_MAX {
            // At least half of them belong to deleted tenants.
            windows.retain(|_, window| window.began.elapsed() < RateLimit::WINDOW);
        }
        let window = windows.entry(tenant.id).or_insert(Window { began: now, submissions: 0 });
        if window.began.elapsed() >= RateLimit::WINDOW {
            *window = Window { began: now, submissions: 0 };
        }
        let resets_in = RateLimit::WINDOW.saturating_sub(window.began.elapsed());
        let submissions = window.submissions.saturating_add(count);
        if count > 0 && submissions > per_minute {
            let left = per_minute.saturating_sub(window.submissions);
            return Err(RateLimit { per_minute, left, resets_in });
        }
        window.submissions = submissions;
        Ok(Some(RateLimit { per_minute, left: per_minute.saturating_sub(submissions), resets_in }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::{TenantName, UnixMillis};

    #[test]
    fn a_tenant_can_submit_as_much_as_its_quota_allows() {
        let quota = Quota { submissions_per_minute_max: Some(3), ..Quota::default() };
        let tenant = |id| Tenant {
            id: TenantId(id),
            name: TenantName::new("shop").unwrap(),
            quota: quota.clone(),
            created_at: UnixMillis(0),
        };
        let counts = SubmissionCounts::default();
        let left = |id, count| counts.count(&tenant(id), count).map(|limit| limit.unwrap().left);
        assert_eq!(left(1, 2).ok(), Some(1));
        assert_eq!(left(1, 2).unwrap_err().left, 1);
        assert_eq!(left(1, 1).ok(), Some(0), "a refused request does not count");
        assert_eq!(left(2, 3).ok(), Some(0), "another tenant has its own quota");
        let unlimited = Tenant { quota: Quota::default(), ..tenant(3) };
        assert!(counts.count(&unlimited, 1000).is_ok_and(|limit| limit.is_none()));
        let quota = Quota { submissions_per_minute_max: Some(1), ..Quota::default() };
        let refused = counts.count(&Tenant { quota, ..tenant(1) }, 1).unwrap_err();
        assert_eq!(refused.left, 0, "the quota was reduced meanwhile");
    }
}
