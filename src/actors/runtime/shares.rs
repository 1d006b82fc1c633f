//! Fair shares of counted things, such as bytes of memory and slots for requests.
//!
//! A party may take a fixed fraction of what the others leave. So it never takes everything, and
//! busy parties that give back and take again end up with equal shares.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use zkpnet_ledger::TenantId;

/// The owner of a share or a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaOwner {
    /// The service's own work, such as verifying the proofs of workers.
    Node,
    /// The service's own work on large files. Its short jobs must not wait behind that.
    LargeFiles,
    Tenant(TenantId),
    /// A client whose tenant is not known, by the hash of its credential. Gateways know no tenants.
    Client(u64),
}

impl QuotaOwner {
    /// The sender of this `Authorization` header. All clients without one are one party.
    pub fn from_authorization(header: Option<&[u8]>) -> Self {
        // Another spelling of the scheme must not give another share.
        let credential =
            header.and_then(|value| value.trim_ascii().rsplit(u8::is_ascii_whitespace).next());
        let mut hasher = DefaultHasher::new();
        credential.hash(&mut hasher);
        Self::Client(hasher.finish())
    }
}

/// How much there is of something, and how much of that a lone party may take.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bound {
    pub(super) total: usize,
    pub(super) for_one: usize,
}

impl Bound {
    /// The most that a party may hold while the others hold so much.
    pub(super) fn beside(self, others: usize) -> usize {
        let left = self.total.saturating_sub(others) as u128;
        (left * self.for_one as u128).div_ceil(self.total.max(1) as u128) as usize
    }
}

/// Clones share their state.
#[derive(Clone, Debug)]
pub struct Shares(Arc<Mutex<Counts>>);

#[derive(Debug)]
struct Counts {
    bound: Bound,
    used: usize,
    held: BTreeMap<QuotaOwner, usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoShare {
    /// The party would exceed its share.
    UsedUp,
    /// The party holds nothing, and the others leave too little.
    Full,
}

/// What a party holds. It is given back on drop.
#[derive(Debug)]
pub struct Share {
    of: Shares,
    quota_owner: QuotaOwner,
    amount: usize,
}

impl Shares {
    /// All parties together may take `total`, and a lone one `for_one`.
    pub fn new(total: usize, for_one: usize) -> Self {
        let bound = Bound { total, for_one: for_one.min(total) };
        Self(Arc::new(Mutex::new(Counts { bound, used: 0, held: BTreeMap::new() })))
    }

    /// A lone party may take `for_one`, and as much again is there for the others.
    pub fn with_reserve(for_one: usize) -> Self {
        Self::new(for_one.saturating_mul(2), for_one)
    }

    /// A share that holds nothing yet.
    pub fn empty(&self, quota_owner: QuotaOwner) -> Share {
        Share { of: self.clone(), quota_owner, amount: 0 }
    }

    /// Takes one slot.
    pub fn take(&self, quota_owner: QuotaOwner) -> Result<Share, NoShare> {
        let mut share = self.empty(quota_owner);
        share.grow_to(1).map(|()| share)
    }
}

impl Share {
    /// Takes more, so that this holds `amount`. After a refusal it holds as much as before.
    pub fn grow_to(&mut self, amount: usize) -> Result<(), NoShare> {
        let more = amount.saturating_sub(self.amount);
        if more == 0 {
            return Ok(());
        }
        let mut counts = self.of.0.lock();
        let own = counts.held.get(&self.quota_owner).copied().unwrap_or(0);
        if own.saturating_add(more) > counts.bound.beside(counts.used - own) {
            return Err(if own > 0 { NoShare::UsedUp } else { NoShare::Full });
        }
        counts.held.insert(self.quota_owner, own + more);
        counts.used += more;
        self.amount = amount;
        Ok(())
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if self.amount == 0 {
            return;
        }
        let mut counts = self.of.0.lock();
        counts.used -= self.amount;
        if let Some(own) = counts.held.get_mut(&self.quota_owner) {
            *own -= self.amount;
            if *own == 0 {
                counts.held.remove(&self.quota_owner);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all_slots(shares: &Shares, tenant: u64) -> Vec<Share> {
        std::iter::from_fn(|| shares.take(QuotaOwner::Tenant(TenantId(tenant))).ok()).collect()
    }

    #[test]
    fn each_party_leaves_some_for_the_next_until_nothing_is_left() {
        let shares = Shares::with_reserve(8);
        let held: Vec<_> = (0..6).map(|tenant| all_slots(&shares, tenant)).collect();
        assert_eq!(held.iter().map(Vec::len).collect::<Vec<_>>(), [8, 4, 2, 1, 1, 0]);
        assert_eq!(shares.take(QuotaOwner::Tenant(TenantId(0))).unwrap_err(), NoShare::UsedUp);
        assert_eq!(shares.take(QuotaOwner::Node).unwrap_err(), NoShare::Full);
        drop(held);
        assert!(shares.0.lock().held.is_empty());
        assert_eq!(all_slots(&shares, 5).len(), 8);
    }

    #[test]
    fn busy_parties_end_up_with_equal_shares_and_leave_one_more() {
        let shares = Shares::with_reserve(600);
        let mut held: Vec<Vec<Share>> = (0..5).map(|_| Vec::new()).collect();
        for _ in 0..1_000 {
            for (tenant, held) in (0..).zip(&mut held) {
                held.pop();
                held.extend(all_slots(&shares, tenant));
            }
        }
        assert!(held.iter().all(|held| held.len().abs_diff(200) <= 2));
        assert!(all_slots(&shares, 5).len() >= 95);
    }

    #[test]
    fn a_share_that_cannot_grow_keeps_what_it_has() {
        let shares = Shares::with_reserve(100);
        let mut share = shares.empty(QuotaOwner::Node);
        assert_eq!((share.grow_to(60), share.grow_to(101)), (Ok(()), Err(NoShare::UsedUp)));
        assert_eq!((share.grow_to(10), shares.0.lock().used), (Ok(()), 60));
        assert_eq!((share.grow_to(100), shares.0.lock().used), (Ok(()), 100));
    }

    #[test]
    fn a_credential_is_one_party_however_its_header_is_spelled() {
        let quota_owner = |header: &str| QuotaOwner::from_authorization(Some(header.as_bytes()));
        assert_eq!(quota_owner("Bearer one"), quota_owner("bearer   one "));
        assert_ne!(quota_owner("Bearer one"), quota_owner("Bearer two"));
        assert_ne!(quota_owner("Bearer one"), QuotaOwner::from_authorization(None));
    }
}
