//! What authentication remembers of clients: which API keys they used, and how much they submitted.

use super::jwt::IdentityProvider;
use crate::rate_limit::{RateLimit, WINDOW};
use rand_core::{OsRng, RngCore as _};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use zeroize::Zeroizing;
use zkpnet_actors::raft_node::{Consistency, RaftNodeHandle, leading_term};
use zkpnet_base::common::lock;
use zkpnet_base::log;
use zkpnet_ledger::{ApiKey, Command, KeyId, Policy, Quota, Tenant, TenantId, UnixMillis};

/// The greatest number of requests with unknown keys that ask the leader at once.
const UNKNOWN_KEYS_MAX: usize = 32;
const HOUR_MS: u64 = 3_600_000;
/// How often the leader stores when keys were used.
const STORE_USES_EVERY: Duration = Duration::from_secs(60);
/// The most keys whose use one command notes.
const USES_MAX: usize = 1000;

/// What authentication needs besides the ledger. Clones share it.
#[derive(Clone)]
pub struct Access {
    pub(crate) requires_keys: bool,
    /// Places for requests with unknown keys that ask the leader.
    pub(crate) unknown_keys: Arc<Semaphore>,
    /// Checks tokens, if there is an identity provider.
    pub(crate) identity_provider: Option<IdentityProvider>,
    /// Seals the logins of people. All coordinators of a cluster have the same.
    pub(crate) login_secret: Arc<Zeroizing<[u8; 32]>>,
    /// Keys that were used in this hour for the first time.
    uses: Arc<Mutex<BTreeMap<KeyId, UnixMillis>>>,
    submissions: Arc<Mutex<BTreeMap<TenantId, Window>>>,
    /// The latest term in which this node has led, and has applied all entries of earlier leaders.
    current_term: Arc<AtomicU64>,
}

struct Window {
    began: Instant,
    submissions: u64,
}

impl Access {
    #[must_use]
    pub fn new(requires_keys: bool, identity_provider: Option<IdentityProvider>) -> Self {
        let unknown_keys = Arc::new(Semaphore::new(UNKNOWN_KEYS_MAX));
        let (uses, submissions) = (Arc::default(), Arc::default());
        let mut login_secret = Zeroizing::new([0; 32]);
        OsRng.fill_bytes(login_secret.as_mut());
        let login_secret = Arc::new(login_secret);
        Self {
            requires_keys,
            unknown_keys,
            identity_provider,
            login_secret,
            uses,
            submissions,
            current_term: Arc::default(),
        }
    }

    /// Without this, logins end when the process does, and count for this node only.
    #[must_use]
    pub fn with_login_secret(self, secret: [u8; 32]) -> Self {
        Self { login_secret: Arc::new(Zeroizing::new(secret)), ..self }
    }

    /// Whether this node's ledger has everything that any coordinator has acknowledged. A new
    /// leader may not have applied its predecessor's last entries yet.
    pub(crate) fn is_current(&self, raft: &RaftNodeHandle) -> bool {
        let current = self.current_term.load(Ordering::Acquire);
        leading_term(&raft.leadership()).is_some_and(|term| term.0 == current)
    }

    /// Waits until this node's ledger has all that is acknowledged. Returns false without a leader.
    pub(crate) async fn catch_up(&self, raft: &RaftNodeHandle) -> bool {
        let led = leading_term(&raft.leadership());
        // The box keeps this rare path out of the future of every request.
        let is_done = Box::pin(raft.query(|_| (), Consistency::Linearizable)).await.is_ok();
        if let Some(term) = led.filter(|_| is_done) {
            self.current_term.fetch_max(term.0, Ordering::Release);
        }
        is_done
    }

    pub(crate) fn note_use(&self, key: &ApiKey, now: UnixMillis) {
        let hour = UnixMillis(now.0 - now.0 % HOUR_MS);
        if key.last_used_at < Some(hour) {
            lock(&self.uses).insert(key.id, hour);
        }
    }

    /// Stores when keys were used, while this node leads. Other nodes forget it: every key that is
    /// in use reaches the leader soon. Runs until it is aborted.
    pub async fn store_uses(self, raft: RaftNodeHandle) {
        loop {
            tokio::time::sleep(STORE_USES_EVERY).await;
            let uses: Vec<_> =
                std::mem::take(&mut *lock(&self.uses)).into_iter().take(USES_MAX).collect();
            if uses.is_empty() || leading_term(&raft.leadership()).is_none() {
                continue;
            }
            if let Err(error) = raft.propose(Command::NoteKeyUses(uses)).await {
                log::debug!(%error, "the use of API keys is not stored");
            }
        }
    }

    /// Counts submissions against the tenant's quota. The error says when there is room again.
    pub(crate) fn count(
        &self,
        tenant: &Tenant,
        count: u64,
    ) -> Result<Option<RateLimit>, RateLimit> {
        let Quota { submissions_per_minute_max: Some(per_minute), .. } = tenant.quota else {
            return Ok(None);
        };
        let (now, mut windows) = (Instant::now(), lock(&self.submissions));
        if windows.len() > 2 * Policy::TENANTS_MAX {
            // At least half of them belong to deleted tenants.
            windows.retain(|_, window| window.began.elapsed() < WINDOW);
        }
        let window = windows.entry(tenant.id).or_insert(Window { began: now, submissions: 0 });
        if window.began.elapsed() >= WINDOW {
            *window = Window { began: now, submissions: 0 };
        }
        let resets_in = WINDOW.saturating_sub(window.began.elapsed());
        let submissions = window.submissions.saturating_add(count);
        if submissions > per_minute {
            let left = per_minute.saturating_sub(window.submissions);
            return Err(RateLimit { per_minute, left, resets_in });
        }
        window.submissions = submissions;
        Ok(Some(RateLimit { per_minute, left: per_minute - submissions, resets_in }))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use zkpnet_ledger::TenantName;

    #[test]
    fn a_tenant_can_submit_as_much_as_its_quota_allows() {
        let quota = Quota { submissions_per_minute_max: Some(3), ..Quota::default() };
        let tenant = |id| Tenant {
            id: TenantId(id),
            name: TenantName::new("shop").unwrap(),
            quota: quota.clone(),
            created_at: UnixMillis(0),
        };
        let access = Access::new(true, None);
        let left = |id, count| access.count(&tenant(id), count).map(|limit| limit.unwrap().left);
        assert_eq!(left(1, 2).ok(), Some(1));
        assert_eq!(left(1, 2).unwrap_err().left, 1);
        assert_eq!(left(1, 1).ok(), Some(0), "a refused request does not count");
        assert_eq!(left(2, 3).ok(), Some(0), "another tenant has its own quota");
        let unlimited = Tenant { quota: Quota::default(), ..tenant(3) };
        assert!(access.count(&unlimited, 1000).is_ok_and(|limit| limit.is_none()));
        let quota = Quota { submissions_per_minute_max: Some(1), ..Quota::default() };
        let refused = access.count(&Tenant { quota, ..tenant(1) }, 1).unwrap_err();
        assert_eq!(refused.left, 0, "the quota was reduced meanwhile");
    }
}
